//! Exactly once (thesis §6.3): a retried request may be in the log twice. The second entry must not
//! change the state, and must return the same result as the first.
//!
//! The history holds the index at which each command was first applied, and the State Machine Safety checker holds the
//! result and the state after each index. This checker only compares the two entries.

use crate::checkers::state_machine_safety::Application;
use crate::finding::Findings;
use crate::finding::statement::{Effect, Evidence, Statement};
use crate::property::Property;
use crate::types::Index;

/// Checks the first application of a duplicate entry, whose command took effect at a lower index.
/// `before` is the application of the preceding index. `is_latest` is false if the session has sent a newer
/// command since: the state machine has then dropped the cached result, so the results may differ.
#[inline]
pub(crate) fn check_duplicate(
    (first_index, first): (Index, &Application),
    before: &Application,
    (index, duplicate): (Index, &Application),
    is_latest: bool,
    findings: &mut Findings,
) {
    findings.observe(Property::ExactlyOnce);
    let state_changed = duplicate.state_hash != before.state_hash;
    // A session caches only its latest result, so an older duplicate may return a different one.
    if !state_changed && (duplicate.result == first.result || !is_latest) {
        return;
    }
    findings.report(Property::ExactlyOnce, duplicate.at, || {
        let evidence = |index: Index, applied: &Application, effect| {
            Evidence::new(applied.at, Statement::Applied { index, command: applied.command, then: effect })
        };
        let duplicate_effect = if state_changed {
            Effect::ChangedAgain(duplicate.result)
        } else {
            Effect::Result(duplicate.result)
        };
        vec![
            evidence(first_index, first, Effect::Result(first.result)),
            evidence(index, duplicate, duplicate_effect),
        ]
    });
}

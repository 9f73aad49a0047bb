//! Exactly once (thesis §6.3): a retried request may be in the log twice. The second entry must not
//! change the state, and must return the same result as the first.
//!
//! The client history stores the index at which each command was first applied. The State Machine
//! Safety checker stores the result and state hash of each index. This checker only compares the
//! original entry with its duplicate.

use crate::checkers::state_machine_safety::AppliedEntry;
use crate::finding::Findings;
use crate::finding::statement::{Effect, Evidence, Statement};
use crate::property::Property;
use crate::types::Index;

/// Checks the application of a duplicate entry, whose command already took effect at a lower index.
/// `previous_applied` is the application of the entry just before the duplicate. `is_latest_in_session` is false if the
/// session has since sent a newer command. The state machine has then dropped its cached result, so
/// the duplicate may return a different result.
#[inline]
pub(crate) fn check_duplicate(
    (first_index, original): (Index, &AppliedEntry),
    previous_applied: &AppliedEntry,
    (index, duplicate_applied): (Index, &AppliedEntry),
    is_latest_in_session: bool,
    violations: &mut Findings,
) {
    violations.mark_checked(Property::ExactlyOnce);
    let state_changed = duplicate_applied.state_hash != previous_applied.state_hash;
    // A session caches only its latest result, so an older duplicate may return a different one.
    if !state_changed && (duplicate_applied.result == original.result || !is_latest_in_session) {
        return;
    }
    violations.report(Property::ExactlyOnce, duplicate_applied.at, || {
        let apply_evidence = |index: Index, applied_entry: &AppliedEntry, effect| {
            Evidence::new(
                applied_entry.at,
                Statement::Applied { index, command: applied_entry.command, then: effect },
            )
        };
        let duplicate_effect = if state_changed {
            Effect::ChangedAgain(duplicate_applied.result)
        } else {
            Effect::Result(duplicate_applied.result)
        };
        vec![
            apply_evidence(first_index, original, Effect::Result(original.result)),
            apply_evidence(index, duplicate_applied, duplicate_effect),
        ]
    });
}

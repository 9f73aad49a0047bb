//! Compares what the old and the new build make of one entry.
//!
//! Their states are not compared as a whole, because the new build may have other fields. A replica that carries its
//! state from one build to the other shows whether they agree.

use crate::engine::outcome::Symptom;
use crate::engine::session::{RunResult, Session};
use crate::engine::state::diff::{Difference, differences};
use crate::engine::state::is_rejection;
use crate::engine::state::tree::canonical_text;

/// The max number of characters of a result in a note.
const MAX_EXAMPLE_CHARS: usize = 60;

pub(super) fn compare_results(session: &mut Session<'_, '_>, old: &str, new: &str) -> RunResult {
    let changes = if old == new { Vec::new() } else { differences(old, new, "") };
    if changes.is_empty() {
        return Ok(());
    }
    let is_new_field = |change: &Difference| change.left.is_none() && !change.path.ends_with(']');
    if is_rejection(old) == is_rejection(new) && (is_rejection(old) || changes.iter().all(is_new_field)) {
        let [old, new] =
            [old, new].map(|text| String::from_iter(canonical_text(text).chars().take(MAX_EXAMPLE_CHARS)));
        session.evidence.reworded_result.get_or_insert(format!("{old} is now {new}"));
    } else if session.conditions.stops_at_changed_result {
        return Err(session.fail(Symptom::Result { expected: old.to_owned(), found: new.to_owned() }));
    } else {
        session.has_changed_result = true;
    }
    Ok(())
}

/// Compares the plain values that both builds have, if no replica carries state over. Nothing else would then show
/// that the new build gives an entry another meaning.
pub(super) fn compare_states(session: &Session<'_, '_>, old: &str, new: &str) -> RunResult {
    let carries_state_over = session.all_declarations().all(|build| !build.no_snapshots)
        || session.all_declarations().all(|build| build.durable);
    if !carries_state_over && differences(old, new, "").iter().any(Difference::is_changed_value) {
        return Err(session.fail(Symptom::State { expected: old.to_owned(), found: new.to_owned() }));
    }
    Ok(())
}

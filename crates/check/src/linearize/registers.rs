//! Rewrites a history for checkers that support only reads, writes and compare-and-sets.
//!
//! An append's response reveals the previous value, so it is equivalent to a successful compare-and-set. An
//! append without a response may have read any value. If another response shows its result, that determines
//! what it read. Otherwise it is left out, because the history is then also legal if it never took effect.

use super::{Call, HistoryVerdict, check_history, observed_values};
use crate::operation::{Operation, undo_append};
use std::collections::BTreeMap;

/// The same history without appends; `None` stands for a call that is left out. The new history is legal exactly if
/// the given one is.
///
/// # Errors
///
/// Returns a key if `budget` steps are not enough to be sure of that.
///
/// # Panics
///
/// If a call completes before it is invoked.
pub fn without_appends(calls: &[Call], budget: u64) -> Result<Vec<Option<Call>>, u32> {
    let mut rewritten: Vec<Option<Call>> = calls.iter().map(|call| Some(append_to_cas(*call))).collect();
    let mut keys: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
    for (position, call) in calls.iter().enumerate() {
        keys.entry(call.operation.key()).or_default().push(position);
    }
    for (key, positions) in keys {
        if positions.iter().any(|&position| is_pending_append(&calls[position])) {
            rewrite_pending_appends(calls, &positions, budget, &mut rewritten).ok_or(key)?;
        }
    }
    Ok(rewritten)
}

pub(super) fn is_pending_append(call: &Call) -> bool {
    call.answered.is_none() && matches!(call.operation, Operation::Append { .. })
}

/// Converts a completed append to a compare-and-set. Other calls are unchanged.
pub(super) fn append_to_cas(call: Call) -> Call {
    match (call.operation, call.answered) {
        (Operation::Append { key, value }, Some((time, result))) => {
            let expected = undo_append(result, value);
            let operation = Operation::CompareAndSet { key, expected, value: result };
            Call { operation, answered: Some((time, expected)), ..call }
        }
        _ => call,
    }
}

/// Rewrites the appends without a response on one key. Returns `None` if that may change whether the
/// history is linearizable.
fn rewrite_pending_appends(
    calls: &[Call],
    positions: &[usize],
    mut budget: u64,
    rewritten: &mut [Option<Call>],
) -> Option<()> {
    let steps = budget;
    let inferred = observed_values::infer_accesses(calls, positions, &mut budget)?;
    for &position in positions.iter().filter(|&&position| is_pending_append(&calls[position])) {
        let access = inferred.accesses.iter().find(|access| access.position == position);
        rewritten[position] = access.and_then(|access| {
            let (key, expected, value) = (calls[position].operation.key(), access.reads?, access.writes?);
            Some(Call { operation: Operation::CompareAndSet { key, expected, value }, ..calls[position] })
        });
    }
    // Each new call is more constrained than the old one, so if the new history is legal, so is the old.
    let new_calls: Vec<Call> = positions.iter().filter_map(|&position| rewritten[position]).collect();
    match check_history(&new_calls, steps) {
        HistoryVerdict::Legal => Some(()),
        HistoryVerdict::Undecided => None,
        HistoryVerdict::Illegal { .. } => {
            // The rewrite may have guessed wrong, so this verdict stands only if the original agrees.
            let old_calls: Vec<Call> = positions.iter().map(|&position| calls[position]).collect();
            matches!(check_history(&old_calls, steps), HistoryVerdict::Illegal { .. }).then_some(())
        }
    }
}

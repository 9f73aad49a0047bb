//! Rewrites a history for checkers that support only reads, writes and compare-and-sets.
//!
//! An append's response reveals the previous value, so it is equivalent to a successful
//! compare-and-set. An append without a response may have read any value. If another response shows
//! the append's result, that determines what the append read. Otherwise the append is left out,
//! because the history is then also linearizable if the append never took effect.

use super::{Call, HistoryVerdict, check_history, observed_values};
use crate::operation::{Operation, undo_append};
use std::collections::BTreeMap;

/// Rewrites a history without appends. `None` stands for a call that is left out. The new history
/// is linearizable if and only if the given history is.
///
/// # Errors
///
/// Returns the key for which the rewrite could not be verified within `step_budget` steps.
///
/// # Panics
///
/// If a call completes before it is invoked.
pub fn without_appends(calls: &[Call], step_budget: u64) -> Result<Vec<Option<Call>>, u32> {
    let mut rewritten_calls: Vec<Option<Call>> =
        calls.iter().map(|call| Some(append_to_cas(*call))).collect();
    let mut positions_by_key: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
    for (position, call) in calls.iter().enumerate() {
        positions_by_key.entry(call.operation.key()).or_default().push(position);
    }
    for (key, positions) in positions_by_key {
        if positions.iter().any(|&position| is_unanswered_append(&calls[position])) {
            rewrite_unanswered_appends(calls, &positions, step_budget, &mut rewritten_calls).ok_or(key)?;
        }
    }
    Ok(rewritten_calls)
}

pub(super) fn is_unanswered_append(call: &Call) -> bool {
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
fn rewrite_unanswered_appends(
    calls: &[Call],
    positions: &[usize],
    mut step_budget: u64,
    rewritten_calls: &mut [Option<Call>],
) -> Option<()> {
    let full_step_budget = step_budget;
    let inferred = observed_values::infer_accesses(calls, positions, &mut step_budget)?;
    for &position in positions.iter().filter(|&&position| is_unanswered_append(&calls[position])) {
        let access = inferred.accesses.iter().find(|access| access.position == position);
        rewritten_calls[position] = access.and_then(|access| {
            let (key, expected, value) =
                (calls[position].operation.key(), access.read_value?, access.written_value?);
            Some(Call { operation: Operation::CompareAndSet { key, expected, value }, ..calls[position] })
        });
    }
    // Each rewritten call is more constrained than the original, so if the rewritten history is
    // linearizable, so is the original history.
    let new_calls: Vec<Call> = positions.iter().filter_map(|&position| rewritten_calls[position]).collect();
    match check_history(&new_calls, full_step_budget) {
        HistoryVerdict::Legal => Some(()),
        HistoryVerdict::Undecided => None,
        HistoryVerdict::Illegal { .. } => {
            // The rewrite may have guessed an append's value wrongly, so accept it only if the original history
            // is not linearizable either.
            let old_calls: Vec<Call> = positions.iter().map(|&position| calls[position]).collect();
            matches!(check_history(&old_calls, full_step_budget), HistoryVerdict::Illegal { .. })
                .then_some(())
        }
    }
}

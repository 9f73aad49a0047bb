//! Rewrites a history for judges that know only reads, writes and compare-and-sets.
//!
//! An append with an answer shows the value before it, so it is the same as a compare-and-set that succeeded. An append
//! without an answer may have found any value. If another answer shows its result, that result shows what it found. If
//! no answer does, it is left out: a history in which it never took effect is legal as well then.

use super::{Call, Judgement, judge, observed_values};
use crate::operation::{Operation, appended_to};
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
/// If a call is answered before it is invoked.
pub fn without_appends(calls: &[Call], budget: u64) -> Result<Vec<Option<Call>>, u32> {
    let mut rewritten: Vec<Option<Call>> = calls.iter().map(|call| Some(answered(*call))).collect();
    let mut keys: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
    for (position, call) in calls.iter().enumerate() {
        keys.entry(call.operation.key()).or_default().push(position);
    }
    for (key, positions) in keys {
        if positions.iter().any(|&position| is_open_append(&calls[position])) {
            settle(calls, &positions, budget, &mut rewritten).ok_or(key)?;
        }
    }
    Ok(rewritten)
}

pub(super) fn is_open_append(call: &Call) -> bool {
    call.answered.is_none() && matches!(call.operation, Operation::Append { .. })
}

/// An append with its answer as a compare-and-set; any other call as it is.
pub(super) fn answered(call: Call) -> Call {
    match (call.operation, call.answered) {
        (Operation::Append { key, value }, Some((time, result))) => {
            let expected = appended_to(result, value);
            let operation = Operation::CompareAndSet { key, expected, value: result };
            Call { operation, answered: Some((time, expected)), ..call }
        }
        _ => call,
    }
}

/// Rewrites the appends on one key that have no answer. Returns `None` if the result may be legal and the given history
/// not, or the reverse.
fn settle(
    calls: &[Call],
    positions: &[usize],
    mut budget: u64,
    rewritten: &mut [Option<Call>],
) -> Option<()> {
    let steps = budget;
    let told = observed_values::told(calls, positions, &mut budget)?;
    for &position in positions.iter().filter(|&&position| is_open_append(&calls[position])) {
        let part = told.parts.iter().find(|part| part.position == position);
        rewritten[position] = part.and_then(|part| {
            let (key, expected, value) = (calls[position].operation.key(), part.finds?, part.makes?);
            Some(Call { operation: Operation::CompareAndSet { key, expected, value }, ..calls[position] })
        });
    }
    // Each new call can do less than the old one. So a legal new history proves that the given one is legal.
    let new: Vec<Call> = positions.iter().filter_map(|&position| rewritten[position]).collect();
    match judge(&new, steps) {
        Judgement::Legal => Some(()),
        Judgement::Undecided => None,
        Judgement::Illegal { .. } => {
            let old: Vec<Call> = positions.iter().map(|&position| calls[position]).collect();
            matches!(judge(&old, steps), Judgement::Illegal { .. }).then_some(())
        }
    }
}

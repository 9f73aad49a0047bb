//! Shrinks a non-linearizable history to a few calls that contradict each other.
//!
//! A call is *weakened* by forgetting what its client saw: it may have taken effect at any time, or never. Every order
//! that is legal for some calls is still legal after one of them is weakened. So if the history stays illegal, this call
//! is not needed for the contradiction. What remains are calls of which none can be weakened.

use super::{Call, HistoryVerdict, check_history};
use crate::operation::{Operation, undo_append};

/// A few calls on one key that contradict each other, as positions in `calls`, in the order of their invocations.
///
/// These calls suffice to show the violation at the first response that cannot be linearized: all other
/// calls invoked by then may have taken effect at any time, or never. Only an append keeps the value that
/// it read. The result is empty if the key's history is linearizable, or if `budget` steps cannot show that
/// it is not. If later searches run out of steps, the result has more calls than necessary.
///
/// # Panics
///
/// If a call completes before it is invoked.
#[must_use]
pub fn contradiction(calls: &[Call], key: u32, budget: u64) -> Vec<usize> {
    let mut on_key: Vec<usize> = (0..calls.len()).filter(|&n| calls[n].operation.key() == key).collect();
    on_key.sort_by_key(|&position| calls[position].invoked);
    let key_calls: Vec<Call> = on_key.iter().map(|&position| calls[position]).collect();
    if !is_illegal(&key_calls, budget) {
        return Vec::new();
    }
    // Cut the history at the first illegal response, because later calls are not needed to show it.
    let prefix = history_until(&key_calls, first_illegal_response(&key_calls, budget).0);
    let required =
        minimize((0..prefix.len()).collect(), |kept| Some(is_illegal(&weaken_except(&prefix, kept), budget)));
    required.into_iter().map(|i| on_key[i]).collect()
}

/// The time of the first response that makes the history non-linearizable, and the position of its call.
pub(super) fn first_illegal_response(calls: &[Call], budget: u64) -> (u64, usize) {
    let response_of = |(position, call): (usize, &Call)| Some((call.answered?.0, position));
    let mut responses: Vec<(u64, usize)> = calls.iter().enumerate().filter_map(response_of).collect();
    responses.sort_unstable();
    // Once a prefix of the history is illegal, so is every longer one: use a binary search.
    let legal_count =
        responses.partition_point(|&(time, _)| !is_illegal(&history_until(calls, time), budget));
    *responses.get(legal_count).or(responses.last()).expect("an illegal history has an answer")
}

pub(super) fn is_illegal(calls: &[Call], budget: u64) -> bool {
    matches!(check_history(calls, budget), HistoryVerdict::Illegal { .. })
}

/// The history as of time `last`, without later invocations and responses.
pub(super) fn history_until(calls: &[Call], last: u64) -> Vec<Call> {
    let invoked = calls.iter().filter(|call| call.invoked < last);
    invoked
        .map(|call| Call { answered: call.answered.filter(|&(order, _)| order <= last), ..*call })
        .collect()
}

/// The calls that cannot be weakened. Tries large groups first, because most calls are not needed.
/// `is_sufficient` returns whether a subset still shows the contradiction, or `None` to stop early.
pub(super) fn minimize(
    mut required: Vec<usize>,
    mut is_sufficient: impl FnMut(&[usize]) -> Option<bool>,
) -> Vec<usize> {
    let mut group_size = required.len().next_power_of_two();
    while group_size > 0 {
        let mut i = 0;
        while i < required.len() {
            let end = required.len().min(i + group_size);
            let candidate = [&required[..i], &required[end..]].concat();
            match is_sufficient(&candidate) {
                // The group is not needed. The next group has moved to position `i`, so do not advance.
                Some(true) => required = candidate,
                Some(false) => i = end,
                None => return required,
            }
        }
        group_size /= 2;
    }
    required
}

/// The calls, with all but the `kept` ones weakened. `kept` is sorted.
pub(super) fn weaken_except(calls: &[Call], kept: &[usize]) -> Vec<Call> {
    let keep_or_weaken = |(i, call): (usize, &Call)| match kept.binary_search(&i) {
        Ok(_) => Some(*call),
        Err(_) => weaken(call),
    };
    calls.iter().enumerate().filter_map(keep_or_weaken).collect()
}

/// The same call without a response, invoked at time 0; `None` for a get, which then has no effect.
fn weaken(call: &Call) -> Option<Call> {
    let operation = match (call.operation, call.answered) {
        (Operation::Get { .. }, _) => return None,
        // An append can write any value, but its response shows which one it read.
        (Operation::Append { key, value }, Some((_, result))) => {
            Operation::CompareAndSet { key, expected: undo_append(result, value), value: result }
        }
        (operation, _) => operation,
    };
    Some(Call { operation, invoked: 0, answered: None })
}

//! Shrinks a non-linearizable history to a few calls that contradict each other.
//!
//! A call is *made optional* by forgetting what its client saw: it may then have taken effect at
//! any time, or never. That only adds linearizations. So if the history is still not linearizable,
//! the call is not needed for the contradiction. Shrinking ends when no remaining call can be made
//! optional.

use super::{Call, HistoryVerdict, check_history};
use crate::operation::{Operation, undo_append};

/// Finds a few calls on one key that contradict each other. Returns their positions in `calls`, in
/// invocation order.
///
/// These calls suffice to show the violation at the first response that cannot be linearized: all
/// other calls invoked by then may have taken effect at any time, or never, although an append
/// keeps the value that it read. The result is empty if the key's history is linearizable, or if
/// `step_budget` steps cannot show that it is not. If later searches run out of steps, the result has
/// more calls than necessary.
///
/// # Panics
///
/// If a call completes before it is invoked.
#[must_use]
pub fn minimal_contradiction(calls: &[Call], key: u32, step_budget: u64) -> Vec<usize> {
    let mut positions_on_key: Vec<usize> =
        (0..calls.len()).filter(|&position| calls[position].operation.key() == key).collect();
    positions_on_key.sort_by_key(|&position| calls[position].invoked);
    let key_calls: Vec<Call> = positions_on_key.iter().map(|&position| calls[position]).collect();
    if !is_non_linearizable(&key_calls, step_budget) {
        return Vec::new();
    }
    // Cut the history at the first response that cannot be linearized. Later calls are not needed to
    // show the violation.
    let prefix = history_until(&key_calls, first_non_linearizable_response(&key_calls, step_budget).0);
    let required_calls = shrink_required_calls((0..prefix.len()).collect(), |kept_positions| {
        Some(is_non_linearizable(&make_optional_except(&prefix, kept_positions), step_budget))
    });
    required_calls.into_iter().map(|i| positions_on_key[i]).collect()
}

/// The time of the first response that makes the history non-linearizable, and the position of its call.
pub(super) fn first_non_linearizable_response(calls: &[Call], step_budget: u64) -> (u64, usize) {
    let response_of = |(position, call): (usize, &Call)| Some((call.answered?.0, position));
    let mut responses: Vec<(u64, usize)> = calls.iter().enumerate().filter_map(response_of).collect();
    responses.sort_unstable();
    // Once a prefix of the history is not linearizable, neither is any longer prefix, so use a binary
    // search.
    let linearizable_count = responses
        .partition_point(|&(time, _)| !is_non_linearizable(&history_until(calls, time), step_budget));
    *responses.get(linearizable_count).or(responses.last()).expect("an illegal history has an answer")
}

pub(super) fn is_non_linearizable(calls: &[Call], step_budget: u64) -> bool {
    matches!(check_history(calls, step_budget), HistoryVerdict::Illegal { .. })
}

/// The history as of time `cutoff_time`, without later invocations and responses.
pub(super) fn history_until(calls: &[Call], cutoff_time: u64) -> Vec<Call> {
    let invoked_calls = calls.iter().filter(|call| call.invoked < cutoff_time);
    invoked_calls
        .map(|call| Call {
            answered: call.answered.filter(|&(response_time, _)| response_time <= cutoff_time),
            ..*call
        })
        .collect()
}

/// Shrinks a set of calls to those needed for the violation. Tries to remove large groups first,
/// because most calls are not needed. `still_fails` returns whether a subset still shows the
/// violation, or `None` to stop early.
pub(super) fn shrink_required_calls(
    mut required_calls: Vec<usize>,
    mut still_fails: impl FnMut(&[usize]) -> Option<bool>,
) -> Vec<usize> {
    let mut group_size = required_calls.len().next_power_of_two();
    while group_size > 0 {
        let mut i = 0;
        while i < required_calls.len() {
            let group_end = required_calls.len().min(i + group_size);
            let remaining_calls = [&required_calls[..i], &required_calls[group_end..]].concat();
            match still_fails(&remaining_calls) {
                // The violation still shows without this group of calls. Removing the group moves the
                // next one to the same position, so do not advance.
                Some(true) => required_calls = remaining_calls,
                Some(false) => i = group_end,
                None => return required_calls,
            }
        }
        group_size /= 2;
    }
    required_calls
}

/// Returns the history with every call made optional, except those at the sorted positions in
/// `kept_positions`.
pub(super) fn make_optional_except(calls: &[Call], kept_positions: &[usize]) -> Vec<Call> {
    let keep_or_make_optional = |(i, call): (usize, &Call)| match kept_positions.binary_search(&i) {
        Ok(_) => Some(*call),
        Err(_) => make_optional(call),
    };
    calls.iter().enumerate().filter_map(keep_or_make_optional).collect()
}

/// Makes a call optional: it loses its response and counts as invoked at time 0. Returns `None` for
/// a get, which has no effect without its response.
fn make_optional(call: &Call) -> Option<Call> {
    let operation = match (call.operation, call.answered) {
        (Operation::Get { .. }, _) => return None,
        // An append without a response could write any value. Its response shows which value it read, so
        // convert it to the equivalent compare-and-set.
        (Operation::Append { key, value }, Some((_, result))) => {
            Operation::CompareAndSet { key, expected: undo_append(result, value), value: result }
        }
        (operation, _) => operation,
    };
    Some(Call { operation, invoked: 0, answered: None })
}

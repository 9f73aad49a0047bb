//! Finds a few calls of an illegal history that contradict each other, for people who have to find out what went wrong.
//!
//! A call is *weakened* by forgetting what its client saw: it may have taken effect at any time, or never. Every order
//! that is legal for some calls is still legal after one of them is weakened. So if the history stays illegal, this call
//! is not needed for the contradiction. What remains are calls of which none can be weakened.

use super::{Call, Judgement, judge};
use crate::operation::{Operation, appended_to};

/// A few calls on one key that contradict each other, as positions in `calls`, in the order of their invocations.
///
/// At the first answer that no order explains, these calls are enough to see it: the other calls that had been invoked by
/// then may have taken effect at any time, or never. Only of an append it is still known what it found. Returns nothing if the history of the key is
/// legal, or if `budget` steps are not enough to see that it is not. If later searches run out of steps, the result
/// has more calls than necessary.
///
/// # Panics
///
/// If a call is answered before it is invoked.
#[must_use]
pub fn contradiction(calls: &[Call], key: u32, budget: u64) -> Vec<usize> {
    let mut on_key: Vec<usize> = (0..calls.len()).filter(|&n| calls[n].operation.key() == key).collect();
    on_key.sort_by_key(|&position| calls[position].invoked);
    let all: Vec<Call> = on_key.iter().map(|&position| calls[position]).collect();
    if !is_illegal(&all, budget) {
        return Vec::new();
    }
    let first = until(&all, first_illegal_answer(&all, budget).0);
    let needed = needed((0..first.len()).collect(), |kept| Some(is_illegal(&weakened(&first, kept), budget)));
    needed.into_iter().map(|place| on_key[place]).collect()
}

/// The time of the first answer that makes an illegal history illegal, and the position of its call.
pub(super) fn first_illegal_answer(calls: &[Call], budget: u64) -> (u64, usize) {
    let answer = |(position, call): (usize, &Call)| Some((call.answered?.0, position));
    let mut answers: Vec<(u64, usize)> = calls.iter().enumerate().filter_map(answer).collect();
    answers.sort_unstable();
    let legal = answers.partition_point(|&(time, _)| !is_illegal(&until(calls, time), budget));
    *answers.get(legal).or(answers.last()).expect("an illegal history has an answer")
}

pub(super) fn is_illegal(calls: &[Call], budget: u64) -> bool {
    matches!(judge(calls, budget), Judgement::Illegal { .. })
}

/// What was known when this answer arrived.
pub(super) fn until(calls: &[Call], last: u64) -> Vec<Call> {
    let known = calls.iter().filter(|call| call.invoked < last);
    known.map(|call| Call { answered: call.answered.filter(|&(order, _)| order <= last), ..*call }).collect()
}

/// The calls that cannot be weakened. Tries large groups first, because most calls are not needed.
/// `suffice` says whether some calls are enough for the contradiction, or returns `None` to stop early.
pub(super) fn needed(
    mut needed: Vec<usize>,
    mut suffice: impl FnMut(&[usize]) -> Option<bool>,
) -> Vec<usize> {
    let mut size = needed.len().next_power_of_two();
    while size > 0 {
        let mut place = 0;
        while place < needed.len() {
            let end = needed.len().min(place + size);
            let fewer = [&needed[..place], &needed[end..]].concat();
            match suffice(&fewer) {
                Some(true) => needed = fewer,
                Some(false) => place = end,
                None => return needed,
            }
        }
        size /= 2;
    }
    needed
}

/// The calls, with all but the `kept` ones weakened. `kept` is sorted.
pub(super) fn weakened(calls: &[Call], kept: &[usize]) -> Vec<Call> {
    let weaker = |(place, call): (usize, &Call)| match kept.binary_search(&place) {
        Ok(_) => Some(*call),
        Err(_) => weaker(call),
    };
    calls.iter().enumerate().filter_map(weaker).collect()
}

/// The same call if its client never got an answer, and asked at any time; `None` if it is a get.
fn weaker(call: &Call) -> Option<Call> {
    let operation = match (call.operation, call.answered) {
        (Operation::Get { .. }, _) => return None,
        // An append can make any value, but this answer shows which one it found.
        (Operation::Append { key, value }, Some((_, result))) => {
            Operation::CompareAndSet { key, expected: appended_to(result, value), value: result }
        }
        (operation, _) => operation,
    };
    Some(Call { operation, invoked: 0, answered: None })
}

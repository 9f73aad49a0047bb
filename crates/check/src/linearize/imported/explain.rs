//! Shrinks a violation to a few operations.
//!
//! An operation is left out by making it optional: it took effect within its interval, or not at all. That
//! only adds linearizations, so if there is still none, the remaining operations contradict each other.

use super::frontier::Budget;
use super::{Action, Op, Text, sweep};
use crate::linearize::Call;
use crate::linearize::contradiction::{history_until, is_illegal, minimize, weaken_except};

/// The factor by which each tried suffix of the history is longer than the one before.
const SUFFIX_GROWTH: usize = 4;

/// One trial may use this fraction of the budget, so that a hard one does not end the shrinking.
const TRIAL_BUDGET_DIVISOR: u64 = 8;

/// The max number of trials for a history with arithmetic appends, and the max steps of each.
const MAX_CALL_TRIALS: u32 = 256;
const CALL_TRIAL_STEPS: u64 = 1 << 17;

/// Shrinks a history that is not linearizable once `offender` completes, within `budget` steps in total.
pub(super) fn shrink(initial: Text<'_>, ops: &[Op<'_>], offender: usize, budget: u64) -> Vec<usize> {
    let mut kept = minimal_core(initial, ops, offender, budget);
    let offender = kept.pop().expect("a history without required operations is linearizable");
    // Include the write of the value that was read, which helps the reader even if it is not needed.
    kept.extend(source_write(ops, offender).filter(|source| !kept.contains(source)));
    kept.sort_by_key(|&position| ops[position].invoked);
    kept.push(offender);
    kept
}

/// The operations that cannot be made optional, in completion order.
pub(super) fn minimal_core(initial: Text<'_>, ops: &[Op<'_>], offender: usize, budget: u64) -> Vec<usize> {
    let mut remaining = budget;
    let mut is_sufficient = |kept: &[usize]| {
        let steps = remaining.min(budget / TRIAL_BUDGET_DIVISOR);
        // A sweep costs at least one step per operation, so a smaller budget cannot decide anything.
        if steps <= ops.len() as u64 {
            return None;
        }
        let mut trial = Budget::new(steps);
        let result = sweep::find_offender(initial, &require_only(ops, kept), &mut trial);
        remaining -= steps - trial.steps();
        // An undecided trial counts as insufficient, so the result is always a real contradiction.
        Some(matches!(result, Ok(Some(_))))
    };
    let end = ops[offender].deadline();
    // Operations that complete after the offender are not needed for the violation.
    let mut candidates: Vec<usize> =
        (0..ops.len()).filter(|&position| ops[position].deadline() <= end).collect();
    candidates.sort_by_key(|&position| ops[position].completed);
    // The cause is usually recent, so try short suffixes first.
    let lengths = std::iter::successors(Some(1), |length| Some(length * SUFFIX_GROWTH));
    let suffixes = lengths
        .take_while(|&length| length < candidates.len())
        .map(|length| &candidates[candidates.len() - length..]);
    let anchored = suffixes.clone().filter_map(|suffix| from_first_write(ops, suffix));
    let found =
        anchored.chain(suffixes.map(<[usize]>::to_vec)).find(|kept| is_sufficient(kept) == Some(true));
    let mut kept = found.unwrap_or(candidates);
    // Reads are removed first: a write explains more than a read of its value.
    kept.sort_by_key(|&position| position == offender || ops[position].action.written().is_some());
    let mut kept = minimize(kept, is_sufficient);
    kept.sort_by_key(|&position| ops[position].completed);
    kept
}

/// The first write and what follows it. Such a trial is cheap, because the earlier history cannot matter.
fn from_first_write(ops: &[Op<'_>], positions: &[usize]) -> Option<Vec<usize>> {
    let write = *positions.iter().find(|&&position| matches!(ops[position].action, Action::Write(_)))?;
    let follows = |&position: &usize| position == write || ops[position].invoked > ops[write].deadline();
    Some(positions.iter().copied().filter(follows).collect())
}

/// The history with all operations optional except `kept`.
pub(super) fn require_only<'a>(ops: &[Op<'a>], kept: &[usize]) -> Vec<Op<'a>> {
    let mut ops: Vec<Op<'a>> = ops.iter().map(|&op| Op { required: false, ..op }).collect();
    kept.iter().for_each(|&position| ops[position].required = true);
    ops
}

/// The last write of the value that the offender read, or the first one if all were invoked too late.
fn source_write(ops: &[Op<'_>], offender: usize) -> Option<usize> {
    let value = ops[offender].action.observed()?;
    let writes =
        (0..ops.len()).filter(|&other| other != offender && ops[other].action.written() == Some(value));
    let in_time = writes.clone().filter(|&write| ops[write].invoked < ops[offender].deadline());
    in_time.max_by_key(|&write| ops[write].deadline()).or(writes.min_by_key(|&write| ops[write].invoked))
}

/// The same as [`shrink`] for calls with indeterminate arithmetic appends, which the sweep cannot model.
pub(super) fn shrink_calls(calls: &[Call], offender: usize, budget: u64) -> Vec<usize> {
    let (end, _) = calls[offender].answered.expect("the offender completed");
    let positions: Vec<usize> = (0..calls.len()).filter(|&position| calls[position].invoked < end).collect();
    let (prefix, mut trials) = (history_until(calls, end), 0..MAX_CALL_TRIALS);
    let kept = minimize((0..prefix.len()).collect(), |kept| {
        trials.next().map(|_| is_illegal(&weaken_except(&prefix, kept), budget.min(CALL_TRIAL_STEPS)))
    });
    let mut kept: Vec<usize> =
        kept.iter().map(|&row| positions[row]).filter(|&call| call != offender).collect();
    kept.sort_by_key(|&position| calls[position].invoked);
    kept.push(offender);
    kept
}

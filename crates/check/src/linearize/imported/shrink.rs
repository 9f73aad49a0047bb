//! Shrinks a violation to a few operations.
//!
//! An operation is left out by making it optional: it took effect within its interval, or not at all. That
//! only adds linearizations, so if there is still none, the remaining operations contradict each other.

use super::frontier::WorkBudget;
use super::{RegisterAction, RegisterValue, TimedOp, sweep};
use crate::linearize::Call;
use crate::linearize::contradiction::{
    history_until, is_non_linearizable, make_optional_except, shrink_required_calls,
};

/// The factor by which each tried suffix of the history is longer than the one before.
const SUFFIX_GROWTH_FACTOR: usize = 4;

/// Each shrink attempt may use at most the step budget divided by this, so that one hard attempt
/// does not use up the whole budget.
const ATTEMPT_BUDGET_DIVISOR: u64 = 8;

/// The max number of shrink attempts for a history with arithmetic appends, and the max steps per
/// attempt.
const MAX_SHRINK_ATTEMPTS: u32 = 256;
const MAX_STEPS_PER_ATTEMPT: u64 = 1 << 17;

/// Shrinks a history that stops being linearizable when the operation at `failing_op` completes. Uses
/// at most `step_budget` search steps in total.
pub(super) fn shrink_ops(
    initial_value: RegisterValue<'_>,
    ops: &[TimedOp<'_>],
    failing_op: usize,
    step_budget: u64,
) -> Vec<usize> {
    let mut kept_ops = minimal_required_ops(initial_value, ops, failing_op, step_budget);
    let failing_op = kept_ops.pop().expect("a history without required operations is linearizable");
    // Also include the write of the value that was read. It makes the report easier to understand, even
    // if the violation does not depend on it.
    kept_ops.extend(
        write_of_observed_value(ops, failing_op).filter(|write_position| !kept_ops.contains(write_position)),
    );
    kept_ops.sort_by_key(|&position| ops[position].invoked_at);
    kept_ops.push(failing_op);
    kept_ops
}

/// Returns the positions of the operations that are needed to show the violation, in completion
/// order.
pub(super) fn minimal_required_ops(
    initial_value: RegisterValue<'_>,
    ops: &[TimedOp<'_>],
    failing_op: usize,
    step_budget: u64,
) -> Vec<usize> {
    let mut remaining_steps = step_budget;
    let mut still_fails = |kept_ops: &[usize]| {
        let attempt_steps = remaining_steps.min(step_budget / ATTEMPT_BUDGET_DIVISOR);
        // A linearizability check costs at least one step per operation, so a smaller budget decides
        // nothing.
        if attempt_steps <= ops.len() as u64 {
            return None;
        }
        let mut attempt_budget = WorkBudget::new(attempt_steps);
        let result = sweep::find_failing_op(
            initial_value,
            &make_other_ops_optional(ops, kept_ops),
            &mut attempt_budget,
        );
        remaining_steps -= attempt_steps - attempt_budget.remaining_steps();
        // Treat an attempt that ran out of steps as linearizable, so that the result is always a real
        // violation.
        Some(matches!(result, Ok(Some(_))))
    };
    let failure_time = ops[failing_op].deadline();
    // Operations that complete after the failing operation are not needed to show the violation.
    let mut candidates: Vec<usize> =
        (0..ops.len()).filter(|&position| ops[position].deadline() <= failure_time).collect();
    candidates.sort_by_key(|&position| ops[position].completed_at);
    // The violation usually involves only recent operations, so try short suffixes of the history
    // first.
    let suffix_lengths = std::iter::successors(Some(1), |length| Some(length * SUFFIX_GROWTH_FACTOR));
    let suffixes = suffix_lengths
        .take_while(|&length| length < candidates.len())
        .map(|length| &candidates[candidates.len() - length..]);
    let suffixes_from_write = suffixes.clone().filter_map(|suffix| ops_from_first_write(ops, suffix));
    let failing_suffix = suffixes_from_write
        .chain(suffixes.map(<[usize]>::to_vec))
        .find(|kept_ops| still_fails(kept_ops) == Some(true));
    let mut kept_ops = failing_suffix.unwrap_or(candidates);
    // Try to remove reads first, because a write tells the user more than a read of its value does.
    kept_ops
        .sort_by_key(|&position| position == failing_op || ops[position].action.written_value().is_some());
    let mut kept_ops = shrink_required_calls(kept_ops, still_fails);
    kept_ops.sort_by_key(|&position| ops[position].completed_at);
    kept_ops
}

/// Returns the first write among `positions`, and the operations invoked after it completed.
/// Checking these is cheap, because the write hides all earlier history.
fn ops_from_first_write(ops: &[TimedOp<'_>], positions: &[usize]) -> Option<Vec<usize>> {
    let write_position =
        *positions.iter().find(|&&position| matches!(ops[position].action, RegisterAction::Write(_)))?;
    let follows_write = |&position: &usize| {
        position == write_position || ops[position].invoked_at > ops[write_position].deadline()
    };
    Some(positions.iter().copied().filter(follows_write).collect())
}

/// The history with all operations optional except `kept_ops`.
pub(super) fn make_other_ops_optional<'a>(ops: &[TimedOp<'a>], kept_ops: &[usize]) -> Vec<TimedOp<'a>> {
    let mut ops: Vec<TimedOp<'a>> = ops.iter().map(|&op| TimedOp { is_required: false, ..op }).collect();
    kept_ops.iter().for_each(|&position| ops[position].is_required = true);
    ops
}

/// Finds the last write of the value that the failing operation read. If every such write was
/// invoked after that operation completed, returns the earliest write instead.
fn write_of_observed_value(ops: &[TimedOp<'_>], failing_op: usize) -> Option<usize> {
    let value = ops[failing_op].action.observed_value()?;
    let writes = (0..ops.len())
        .filter(|&position| position != failing_op && ops[position].action.written_value() == Some(value));
    let writes_invoked_before_failure =
        writes.clone().filter(|&write_position| ops[write_position].invoked_at < ops[failing_op].deadline());
    writes_invoked_before_failure
        .max_by_key(|&write_position| ops[write_position].deadline())
        .or(writes.min_by_key(|&write_position| ops[write_position].invoked_at))
}

/// Like [`shrink_ops`], for a history in which some arithmetic appends have no response. The search in
/// `sweep.rs` cannot model such appends.
pub(super) fn shrink_calls(calls: &[Call], failing_op: usize, step_budget: u64) -> Vec<usize> {
    let (failure_time, _) = calls[failing_op].answered.expect("the offender completed");
    let positions: Vec<usize> =
        (0..calls.len()).filter(|&position| calls[position].invoked < failure_time).collect();
    let (prefix, mut attempts) = (history_until(calls, failure_time), 0..MAX_SHRINK_ATTEMPTS);
    let kept_ops = shrink_required_calls((0..prefix.len()).collect(), |kept_ops| {
        attempts.next().map(|_| {
            is_non_linearizable(
                &make_optional_except(&prefix, kept_ops),
                step_budget.min(MAX_STEPS_PER_ATTEMPT),
            )
        })
    });
    let mut kept_ops: Vec<usize> = kept_ops
        .iter()
        .map(|&prefix_position| positions[prefix_position])
        .filter(|&position| position != failing_op)
        .collect();
    kept_ops.sort_by_key(|&position| calls[position].invoked);
    kept_ops.push(failing_op);
    kept_ops
}

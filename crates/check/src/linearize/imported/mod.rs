//! Checks the history of one key that was recorded outside the simulator.
//!
//! The simulator's clients write every value once, which [`check_history`] exploits. Other clients repeat a few
//! values, append to strings without seeing the result, and time out often.
//!
//! | file | task |
//! |---|---|
//! | `states.rs` | reduces values to the states that the history can tell apart |
//! | `frontier.rs` | a bounded set of partial linearizations |
//! | `sweep.rs` | advances that set through the history, one event at a time |
//! | `shrink.rs` | shrinks a violation to a few operations |

mod frontier;
mod shrink;
mod states;
mod sweep;
#[cfg(test)]
mod tests;

use super::contradiction::first_non_linearizable_response;
use super::{Call, HistoryVerdict, check_history, registers};
use crate::operation::Operation;
use frontier::WorkBudget;
use std::collections::BTreeMap;

/// The step budget per operation for the first, quick search, which accepts most linearizable
/// histories.
const QUICK_SEARCH_STEPS_PER_OP: u64 = 16;

/// The value of a key; `None` is nil.
pub type RegisterValue<'a> = Option<&'a str>;

/// What an operation does if it takes effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum RegisterAction<'a, V = RegisterValue<'a>> {
    /// Reads the key and returns this value.
    Read(V),
    /// Stores this value.
    Write(V),
    /// A successful compare-and-set: reads the first value and stores the second.
    Swap(V, V),
    /// Appends a suffix; nil counts as empty. The second field is the new value, if the client saw it.
    Append(&'a str, Option<V>),
}

impl<V> RegisterAction<'_, V> {
    /// The value of the key that the client saw in the operation's response, if any.
    fn observed_value(self) -> Option<V> {
        match self {
            Self::Read(value) | Self::Swap(value, _) => Some(value),
            Self::Append(_, result) => result,
            Self::Write(_) => None,
        }
    }

    /// The value that the operation stores, if that is known.
    fn written_value(self) -> Option<V> {
        match self {
            Self::Write(value) | Self::Swap(_, value) => Some(value),
            Self::Append(_, result) => result,
            Self::Read(_) => None,
        }
    }
}

/// An operation on one key, with its invocation and completion times.
#[derive(Clone, Copy, Debug)]
pub struct TimedOp<'a> {
    action: RegisterAction<'a>,
    invoked_at: u64,
    completed_at: Option<u64>,
    /// Whether a linearization must contain the operation.
    is_required: bool,
}

impl<'a> TimedOp<'a> {
    /// Creates an operation. If it never completed, it may take effect at any time after its
    /// invocation, or never.
    ///
    /// # Panics
    ///
    /// If the completion is not later than the invocation.
    #[must_use]
    pub fn new(action: RegisterAction<'a>, invoked_at: u64, completed_at: Option<u64>) -> Self {
        assert!(
            completed_at.is_none_or(|end_time| end_time > invoked_at),
            "invoked at {invoked_at}, completed at {completed_at:?}"
        );
        Self { action, invoked_at, completed_at, is_required: completed_at.is_some() }
    }

    fn deadline(&self) -> u64 {
        self.completed_at.unwrap_or(u64::MAX)
    }
}

/// The error returned when the linearizability search reaches its step limit without a verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BudgetExhausted;

impl std::fmt::Display for BudgetExhausted {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("the search ran out of steps")
    }
}

impl std::error::Error for BudgetExhausted {}

/// Returns `None` if the operations are linearizable. Otherwise returns the positions of a few
/// operations that contradict each other, in invocation order, except that the operation that
/// cannot be linearized is last. An operation that is invoked exactly when another completes is
/// concurrent with it.
///
/// # Errors
///
/// If no search reaches a verdict within `step_budget` steps.
pub fn find_violation(
    initial_value: RegisterValue<'_>,
    ops: &[TimedOp<'_>],
    step_budget: u64,
) -> Result<Option<Vec<usize>>, BudgetExhausted> {
    let calls = to_numeric_calls(initial_value, ops);
    let quick_search_budget = step_budget.min(QUICK_SEARCH_STEPS_PER_OP * ops.len() as u64);
    // Most histories are linearizable, and a short search accepts them without the slower frontier
    // search.
    if calls.as_ref().is_some_and(|calls| check_history(calls, quick_search_budget) == HistoryVerdict::Legal)
    {
        return Ok(None);
    }
    let failing_op = match sweep::find_failing_op(initial_value, ops, &mut WorkBudget::new(step_budget)) {
        Ok(failing_op) => failing_op,
        // The frontier search ran out of steps. The simulator's own checker may still decide a highly
        // concurrent history, because it searches depth-first and exploits unique values.
        Err(BudgetExhausted) => find_failing_call(&calls.ok_or(BudgetExhausted)?, step_budget)?,
    };
    Ok(failing_op.map(|failing_op| shrink::shrink_ops(initial_value, ops, failing_op, step_budget)))
}

/// The same as [`find_violation`] for calls on one key of the simulator's state machine, whose appends are
/// arithmetic. Every completed put must have the result 0.
///
/// # Errors
///
/// If no search reaches a verdict within `step_budget` steps.
pub fn find_violation_in_calls(
    calls: &[Call],
    step_budget: u64,
) -> Result<Option<Vec<usize>>, BudgetExhausted> {
    // An append without a response can write any value, which the frontier search cannot model.
    if calls.iter().any(registers::is_unanswered_append) {
        let failing_op = find_failing_call(calls, step_budget)?;
        return Ok(failing_op.map(|failing_op| shrink::shrink_calls(calls, failing_op, step_budget)));
    }
    let read_and_written_values = |call: &Call| {
        let Call { operation, answered: response, .. } = registers::append_to_cas(*call);
        let result = response.map(|(_, result)| result);
        let values = match operation {
            Operation::Put { value, .. } => [None, Some(value)],
            // A compare-and-set without a response matters only if it succeeded. A failed compare-and-set is a
            // read.
            Operation::CompareAndSet { expected, value, .. } if result.unwrap_or(expected) == expected => {
                [Some(expected), Some(value)]
            }
            Operation::Get { .. } | Operation::CompareAndSet { .. } | Operation::Append { .. } => {
                [result, None]
            }
        };
        values.map(|value| value.map(|value| value.to_string()))
    };
    let values: Vec<_> = calls.iter().map(read_and_written_values).collect();
    let ops = calls.iter().zip(&values).map(|(call, [read_value, written_value])| {
        let action = match (read_value.as_deref(), written_value.as_deref()) {
            (read_value, None) => RegisterAction::Read(read_value),
            (None, written_value) => RegisterAction::Write(written_value),
            (read_value, written_value) => RegisterAction::Swap(read_value, written_value),
        };
        TimedOp::new(action, call.invoked, call.answered.map(|(time, _)| time))
    });
    find_violation(Some("0"), &ops.collect::<Vec<_>>(), step_budget)
}

fn find_failing_call(calls: &[Call], step_budget: u64) -> Result<Option<usize>, BudgetExhausted> {
    match check_history(calls, step_budget) {
        HistoryVerdict::Legal => Ok(None),
        HistoryVerdict::Illegal { .. } => Ok(Some(first_non_linearizable_response(calls, step_budget).1)),
        HistoryVerdict::Undecided => Err(BudgetExhausted),
    }
}

/// Converts the operations to calls with a distinct number for each value; `None` if there is an
/// append.
fn to_numeric_calls<'a>(initial_value: RegisterValue<'a>, ops: &[TimedOp<'a>]) -> Option<Vec<Call>> {
    let mut value_ids = BTreeMap::from([(initial_value, 0)]);
    let mut id_of_value = |value| {
        let next_id = value_ids.len() as u64;
        *value_ids.entry(value).or_insert(next_id)
    };
    let to_call = |op: &TimedOp<'a>| {
        let result = op.action.observed_value().map_or(0, &mut id_of_value);
        let operation = match op.action {
            RegisterAction::Read(_) => Operation::Get { key: 0 },
            RegisterAction::Write(new_value) => Operation::Put { key: 0, value: id_of_value(new_value) },
            RegisterAction::Swap(_, new_value) => {
                Operation::CompareAndSet { key: 0, expected: result, value: id_of_value(new_value) }
            }
            RegisterAction::Append(..) => return None,
        };
        Some(Call { operation, invoked: op.invoked_at, answered: op.completed_at.map(|time| (time, result)) })
    };
    ops.iter().map(to_call).collect()
}

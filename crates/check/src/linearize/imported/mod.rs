//! Checks the history of one key that was recorded outside the simulator.
//!
//! The simulator's clients write every value once, which [`check_history`] exploits. Other clients repeat a few
//! values, append to strings without seeing the result, and time out often.
//!
//! | file | task |
//! |---|---|
//! | `states.rs` | reduces values to the states that the history can tell apart |
//! | `frontier.rs` | a bounded set of partial linearizations |
//! | `sweep.rs` | moves a frontier through the history |
//! | `explain.rs` | shrinks a violation to a few operations |

mod explain;
mod frontier;
mod states;
mod sweep;
#[cfg(test)]
mod tests;

use super::contradiction::first_illegal_response;
use super::{Call, HistoryVerdict, check_history, registers};
use crate::operation::Operation;
use frontier::Budget;
use std::collections::BTreeMap;

/// The steps per operation of the first attempt, which accepts most linearizable histories.
const QUICK_STEPS: u64 = 16;

/// The value of a key; `None` is nil.
pub type Text<'a> = Option<&'a str>;

/// What an operation does if it takes effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Action<'a, V = Text<'a>> {
    /// Finds this value.
    Read(V),
    /// Stores this value.
    Write(V),
    /// Finds the first value and stores the second.
    Swap(V, V),
    /// Appends a suffix; nil counts as empty. The second field is the new value, if the client saw it.
    Append(&'a str, Option<V>),
}

impl<V> Action<'_, V> {
    /// The value that the operation reveals.
    fn observed(self) -> Option<V> {
        match self {
            Self::Read(value) | Self::Swap(value, _) => Some(value),
            Self::Append(_, result) => result,
            Self::Write(_) => None,
        }
    }

    /// The value that the operation stores, if that is known.
    fn written(self) -> Option<V> {
        match self {
            Self::Write(value) | Self::Swap(_, value) => Some(value),
            Self::Append(_, result) => result,
            Self::Read(_) => None,
        }
    }
}

/// An action and the interval in which it took effect.
#[derive(Clone, Copy, Debug)]
pub struct Op<'a> {
    action: Action<'a>,
    invoked: u64,
    completed: Option<u64>,
    /// Whether a linearization must contain the operation.
    required: bool,
}

impl<'a> Op<'a> {
    /// An operation without a completion may take effect at any time after its invocation, or never.
    ///
    /// # Panics
    ///
    /// If the completion is not later than the invocation.
    #[must_use]
    pub fn new(action: Action<'a>, invoked: u64, completed: Option<u64>) -> Self {
        assert!(
            completed.is_none_or(|end| end > invoked),
            "invoked at {invoked}, completed at {completed:?}"
        );
        Self { action, invoked, completed, required: completed.is_some() }
    }

    fn deadline(&self) -> u64 {
        self.completed.unwrap_or(u64::MAX)
    }
}

/// The search ran out of steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Undecided;

impl std::fmt::Display for Undecided {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("the search ran out of steps")
    }
}

impl std::error::Error for Undecided {}

/// Returns `None` if the operations are linearizable. Otherwise returns the positions of a few that
/// contradict each other, in invocation order except that the offending one is last. Intervals that touch
/// are concurrent.
///
/// # Errors
///
/// If no search reaches a verdict within `budget` steps.
pub fn violation(initial: Text<'_>, ops: &[Op<'_>], budget: u64) -> Result<Option<Vec<usize>>, Undecided> {
    let calls = to_numeric_calls(initial, ops);
    let quick_budget = budget.min(QUICK_STEPS * ops.len() as u64);
    // Most histories are linearizable, and a short search accepts them without a sweep.
    if calls.as_ref().is_some_and(|calls| check_history(calls, quick_budget) == HistoryVerdict::Legal) {
        return Ok(None);
    }
    let offender = match sweep::find_offender(initial, ops, &mut Budget::new(budget)) {
        Ok(offender) => offender,
        // A depth-first search, or unique values, may still decide a highly concurrent history.
        Err(Undecided) => offending_call(&calls.ok_or(Undecided)?, budget)?,
    };
    Ok(offender.map(|offender| explain::shrink(initial, ops, offender, budget)))
}

/// The same as [`violation`] for calls on one key of the simulator's state machine, whose appends are
/// arithmetic. Every completed put must have the result 0.
///
/// # Errors
///
/// If no search reaches a verdict within `budget` steps.
pub fn arithmetic_violation(calls: &[Call], budget: u64) -> Result<Option<Vec<usize>>, Undecided> {
    // An append without a response can write any value, which the sweep cannot model.
    if calls.iter().any(registers::is_pending_append) {
        let offender = offending_call(calls, budget)?;
        return Ok(offender.map(|offender| explain::shrink_calls(calls, offender, budget)));
    }
    let read_and_written = |call: &Call| {
        let Call { operation, answered, .. } = registers::append_to_cas(*call);
        let result = answered.map(|(_, result)| result);
        let values = match operation {
            Operation::Put { value, .. } => [None, Some(value)],
            // A compare-and-set without a response matters only if it succeeded. A failed one is a read.
            Operation::CompareAndSet { expected, value, .. } if result.unwrap_or(expected) == expected => {
                [Some(expected), Some(value)]
            }
            Operation::Get { .. } | Operation::CompareAndSet { .. } | Operation::Append { .. } => {
                [result, None]
            }
        };
        values.map(|value| value.map(|value| value.to_string()))
    };
    let values: Vec<_> = calls.iter().map(read_and_written).collect();
    let ops = calls.iter().zip(&values).map(|(call, [read, stored])| {
        let action = match (read.as_deref(), stored.as_deref()) {
            (read, None) => Action::Read(read),
            (None, stored) => Action::Write(stored),
            (read, stored) => Action::Swap(read, stored),
        };
        Op::new(action, call.invoked, call.answered.map(|(time, _)| time))
    });
    violation(Some("0"), &ops.collect::<Vec<_>>(), budget)
}

fn offending_call(calls: &[Call], budget: u64) -> Result<Option<usize>, Undecided> {
    match check_history(calls, budget) {
        HistoryVerdict::Legal => Ok(None),
        HistoryVerdict::Illegal { .. } => Ok(Some(first_illegal_response(calls, budget).1)),
        HistoryVerdict::Undecided => Err(Undecided),
    }
}

/// The operations with a number for each value; `None` if there is an append.
fn to_numeric_calls<'a>(initial: Text<'a>, ops: &[Op<'a>]) -> Option<Vec<Call>> {
    let mut numbers = BTreeMap::from([(initial, 0)]);
    let mut number_of = |value| {
        let next = numbers.len() as u64;
        *numbers.entry(value).or_insert(next)
    };
    let call = |op: &Op<'a>| {
        let result = op.action.observed().map_or(0, &mut number_of);
        let operation = match op.action {
            Action::Read(_) => Operation::Get { key: 0 },
            Action::Write(new) => Operation::Put { key: 0, value: number_of(new) },
            Action::Swap(_, new) => {
                Operation::CompareAndSet { key: 0, expected: result, value: number_of(new) }
            }
            Action::Append(..) => return None,
        };
        Some(Call { operation, invoked: op.invoked, answered: op.completed.map(|time| (time, result)) })
    };
    ops.iter().map(call).collect()
}

//! Searches for a linearization (a legal order) of a client history.
//!
//! Its input is only what the clients know: each operation, its invocation and response times, and its
//! result. It does not use the log, so it can test the checker in `checkers/linearizability.rs`: a history
//! that the checker accepts must be linearizable.
//!
//! Linearizability is local (Herlihy and Wing), so each key is checked separately. Finding an order is hard
//! in general, but easy if it is known which write each response refers to (Gibbons and Korach). Here the
//! responses usually show that, because no two commands write the same value.
//!
//! | file | task |
//! |---|---|
//! | `observed_values.rs` | infers the value that each call read, its writer, and whether this is certain |
//! | `chains.rs` | builds the one order that is legal if any order is, without a search |
//! | `search.rs` | searches all orders, if `observed_values.rs` is not certain and the order of `chains.rs` is not legal |
//! | `contradiction.rs` | picks the few calls of an illegal history that contradict each other |
//! | `registers.rs` | rewrites a history for checkers that do not support appends |
//! | `imported/` | checks histories from outside the simulator, in which values repeat and may be strings |

mod observed_values;

mod chains;
mod contradiction;
pub mod imported;
mod registers;
mod search;
#[cfg(test)]
mod tests;

pub use contradiction::contradiction;
pub use registers::without_appends;

use crate::operation::{Operation, Value};
use std::collections::BTreeMap;

#[doc(hidden)]
pub use crate::compat::linearize::*;

/// The max length of `before` in [`HistoryVerdict::Illegal`].
const CONTEXT_CALLS: usize = 4;

/// An operation as its client saw it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Call {
    /// The requested operation.
    pub operation: Operation,
    /// The sequence number of the invocation among all invocations and responses.
    pub invoked: u64,
    /// The sequence number of the response, and its result; `None` if the client got no response.
    pub answered: Option<(u64, Value)>,
}

/// The result of a linearizability check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HistoryVerdict {
    /// The history is linearizable.
    Legal,
    /// The calls on one key are not linearizable. Calls are given as positions in the history.
    Illegal {
        /// The key.
        key: u32,
        /// The value of the key at the furthest point of the search.
        stored: Value,
        /// The last calls before that point, in order; at most four.
        before: Vec<usize>,
        /// The completed calls that could be next at that point. None of their results matches.
        stuck: Vec<usize>,
    },
    /// The search of some key ran out of steps, and no other key is illegal.
    Undecided,
}

/// Checks a history for linearizability, with at most `budget` steps for each key.
///
/// One step tries one call at one position. If the responses identify the writer of every observed value,
/// a key needs about one step per call. Otherwise all orders are searched, which is slow if many calls
/// overlap.
///
/// # Panics
///
/// If a call completes before it is invoked.
#[must_use]
pub fn check_history(calls: &[Call], budget: u64) -> HistoryVerdict {
    // Linearizability is local (Herlihy and Wing), so each key is checked on its own.
    let mut keys: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
    for (position, call) in calls.iter().enumerate() {
        if let Call { invoked, answered: Some((answered, _)), .. } = *call {
            assert!(answered > invoked, "a call completed at {answered} but was invoked at {invoked}");
        }
        keys.entry(call.operation.key()).or_default().push(position);
    }
    let mut verdict = HistoryVerdict::Legal;
    for (key, positions) in keys {
        match check_key(calls, &positions, budget) {
            KeyResult::Linearizable => {}
            KeyResult::NotLinearizable(DeadEnd { stored, before, stuck }) => {
                return HistoryVerdict::Illegal { key, stored, before, stuck };
            }
            // Keep checking: another key may still prove a violation.
            KeyResult::OutOfSteps => verdict = HistoryVerdict::Undecided,
        }
    }
    verdict
}

fn check_key(calls: &[Call], positions: &[usize], budget: u64) -> KeyResult {
    // Every call costs at least one step, even without a search.
    let Some(mut steps) = budget.checked_sub(positions.len() as u64) else { return KeyResult::OutOfSteps };
    let Some(inferred) = observed_values::infer_accesses(calls, positions, &mut steps) else {
        return KeyResult::OutOfSteps;
    };
    let result = chains::linearize(calls, &inferred.accesses);
    // A failure based on guessed writers proves nothing, so fall back to the full search.
    if inferred.is_certain || result == KeyResult::Linearizable {
        result
    } else {
        search::search(calls, positions, steps)
    }
}

/// The result for one key.
#[derive(Clone, Debug, PartialEq, Eq)]
enum KeyResult {
    Linearizable,
    NotLinearizable(DeadEnd),
    OutOfSteps,
}

/// The furthest point of a search that found no legal order. The fields are those of [`HistoryVerdict::Illegal`].
#[derive(Clone, Debug, PartialEq, Eq)]
struct DeadEnd {
    stored: Value,
    before: Vec<usize>,
    stuck: Vec<usize>,
}

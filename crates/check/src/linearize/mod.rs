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

pub use contradiction::minimal_contradiction;
pub use registers::without_appends;

use crate::operation::{Operation, Value};
use std::collections::BTreeMap;

/// The max number of already linearized calls that [`HistoryVerdict::Illegal`] reports as context.
const MAX_PRECEDING_CALLS: usize = 4;

/// A client operation with its invocation and response, as input to the linearizability check.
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
        /// The key whose operations are not linearizable.
        key: u32,
        /// The value of the key after the longest prefix of calls that could be linearized.
        stored: Value,
        /// The last calls of the longest prefix that could be linearized, in order; at most four.
        before: Vec<usize>,
        /// The completed calls that could follow the longest linearizable prefix in real-time order. None
        /// of them returned a result that fits there.
        stuck: Vec<usize>,
    },
    /// The search ran out of steps on some key, and found no violation on any other key.
    Undecided,
}

/// Checks a history for linearizability, with at most `step_budget` steps for each key.
///
/// One step tries one call at one position. If the responses identify the writer of every observed
/// value, a key needs about one step per call. Otherwise all orders are searched, which is slow if
/// many calls overlap.
///
/// # Panics
///
/// If a call completes before it is invoked.
#[must_use]
pub fn check_history(calls: &[Call], step_budget: u64) -> HistoryVerdict {
    // Linearizability is local (Herlihy and Wing), so each key is checked on its own.
    let mut positions_by_key: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
    for (position, call) in calls.iter().enumerate() {
        if let Call { invoked: invoked_at, answered: Some((responded_at, _)), .. } = *call {
            assert!(
                responded_at > invoked_at,
                "a call completed at {responded_at} but was invoked at {invoked_at}"
            );
        }
        positions_by_key.entry(call.operation.key()).or_default().push(position);
    }
    let mut verdict = HistoryVerdict::Legal;
    for (key, positions) in positions_by_key {
        match check_key(calls, &positions, step_budget) {
            KeyVerdict::Linearizable => {}
            KeyVerdict::NotLinearizable(SearchDeadEnd { stored_value, preceding_calls, blocked_calls }) => {
                return HistoryVerdict::Illegal {
                    key,
                    stored: stored_value,
                    before: preceding_calls,
                    stuck: blocked_calls,
                };
            }
            // Keep checking: another key may still prove a violation.
            KeyVerdict::OutOfSteps => verdict = HistoryVerdict::Undecided,
        }
    }
    verdict
}

fn check_key(calls: &[Call], positions: &[usize], step_budget: u64) -> KeyVerdict {
    // Every call costs at least one step, even without a search.
    let Some(mut remaining_steps) = step_budget.checked_sub(positions.len() as u64) else {
        return KeyVerdict::OutOfSteps;
    };
    let Some(inferred_values) = observed_values::infer_accesses(calls, positions, &mut remaining_steps)
    else {
        return KeyVerdict::OutOfSteps;
    };
    let result = chains::linearize_by_chains(calls, &inferred_values.accesses);
    // If the writer of some value was only guessed, a failure proves nothing, so fall back to the full
    // search.
    if inferred_values.is_unambiguous || result == KeyVerdict::Linearizable {
        result
    } else {
        search::search_all_orders(calls, positions, remaining_steps)
    }
}

/// The result of the linearizability check for one key.
#[derive(Clone, Debug, PartialEq, Eq)]
enum KeyVerdict {
    Linearizable,
    NotLinearizable(SearchDeadEnd),
    OutOfSteps,
}

/// The furthest point that a failed linearization search reached. The fields correspond to those of
/// [`HistoryVerdict::Illegal`].
#[derive(Clone, Debug, PartialEq, Eq)]
struct SearchDeadEnd {
    stored_value: Value,
    preceding_calls: Vec<usize>,
    blocked_calls: Vec<usize>,
}

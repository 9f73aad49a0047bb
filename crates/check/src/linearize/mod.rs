//! The judge: searches for a legal order of the operations that clients saw.
//!
//! Its input is what the clients know: each operation, when it was invoked and answered, and the result. It does not
//! use the log, so it can test the checker in `checkers/linearizability.rs`: a history that the checker accepts must
//! have a legal order.
//!
//! Linearizability is local (Herlihy and Wing): a history is legal if the history of each key is, so each key is judged
//! alone. Finding an order is hard in general, but easy if it is known which write each answer refers to (Gibbons and
//! Korach). Here the answers mostly show it, because no two commands write the same value.
//!
//! | file | task |
//! |---|---|
//! | `observed_values.rs` | finds the value that each call found, the call that wrote it, and whether this is certain |
//! | `chains.rs` | builds the one order that is legal if any order is, without a search |
//! | `plain.rs` | searches all orders, if `observed_values.rs` is not certain and the order of `chains.rs` is not legal |
//! | `contradiction.rs` | picks the few calls of an illegal history that contradict each other |
//! | `registers.rs` | rewrites a history for judges that do not know appends |
//! | `imported/` | checks histories from outside the simulator, in which values repeat and may be strings |

mod observed_values;

mod chains;
mod contradiction;
pub mod imported;
mod plain;
mod registers;
#[cfg(test)]
mod tests;

pub use contradiction::contradiction;
pub use registers::without_appends;

use crate::operation::{Operation, Value};
use std::collections::BTreeMap;

/// The max length of `before` in [`Judgement::Illegal`].
const CONTEXT_CALLS: usize = 4;

/// An operation as its client saw it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Call {
    /// The operation that the client asked for.
    pub operation: Operation,
    /// The position of the invocation among all invocations and answers.
    pub invoked: u64,
    /// The position of the answer among all invocations and answers, and the result; `None` if the client got no
    /// answer.
    pub answered: Option<(u64, Value)>,
}

/// The result of the judge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Judgement {
    /// There is a legal order.
    Legal,
    /// The calls on one key have no legal order. Calls are given as positions in the judged history.
    Illegal {
        /// The key.
        key: u32,
        /// The value of the key at the furthest point of the search.
        stored: Value,
        /// The last calls before that point, in order; at most four.
        before: Vec<usize>,
        /// The answered calls that could come next at that point. None of them fits.
        stuck: Vec<usize>,
    },
    /// The search of some key ran out of steps, and no other key is illegal.
    Undecided,
}

/// Judges a history with at most `budget` steps for each key.
///
/// One step tries one call at one place. If the answers show which call wrote every found value, a key needs little
/// more than one step for each call. Otherwise the judge searches all orders, which takes long if many calls overlap.
///
/// # Panics
///
/// If a call is answered before it is invoked.
#[must_use]
pub fn judge(calls: &[Call], budget: u64) -> Judgement {
    let mut keys: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
    for (position, call) in calls.iter().enumerate() {
        if let Call { invoked, answered: Some((answered, _)), .. } = *call {
            assert!(answered > invoked, "a call completed at {answered} but was invoked at {invoked}");
        }
        keys.entry(call.operation.key()).or_default().push(position);
    }
    let mut judgement = Judgement::Legal;
    for (key, positions) in keys {
        match judge_key(calls, &positions, budget) {
            Found::Order => {}
            Found::None(Impasse { stored, before, stuck }) => {
                return Judgement::Illegal { key, stored, before, stuck };
            }
            Found::OutOfSteps => judgement = Judgement::Undecided,
        }
    }
    judgement
}

fn judge_key(calls: &[Call], positions: &[usize], budget: u64) -> Found {
    let Some(mut steps) = budget.checked_sub(positions.len() as u64) else { return Found::OutOfSteps };
    let Some(told) = observed_values::told(calls, positions, &mut steps) else { return Found::OutOfSteps };
    let found = chains::order(calls, &told.parts);
    if told.sure || found == Found::Order { found } else { plain::search(calls, positions, steps) }
}

/// The result for one key.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Found {
    Order,
    None(Impasse),
    OutOfSteps,
}

/// The furthest point of a search that found no legal order. The fields are those of [`Judgement::Illegal`].
#[derive(Clone, Debug, PartialEq, Eq)]
struct Impasse {
    stored: Value,
    before: Vec<usize>,
    stuck: Vec<usize>,
}

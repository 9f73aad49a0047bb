//! Writes the requests of clients as operations of Jepsen, in EDN. Knossos reads them, and so does anything that knows
//! Jepsen's histories.
//!
//! These checkers know registers with the operations `:read`, `:write` and `:cas`. The new history is linearizable
//! exactly if the clients' history is:
//!
//! - A compare-and-set that found another value is a read of that value.
//! - An append is a compare-and-set from the value that it found to its result; see [`without_appends`].
//! - A read without an answer says nothing, so it is left out.
//! - Every key begins with a write of 0, because checkers do not agree on what a new register holds.
//!
//! Values are numbered in the order in which they appear. Many readers cannot hold a number of 64 bits.

use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::history::{History, Recorded};
use whitewater_check::judge::{Call, without_appends};
use whitewater_check::operation::{Operation, Value};
use whitewater_check::types::Nanos;

/// How many steps may be taken for each key to find out what an append without an answer did.
const STEPS: u64 = 1 << 22;

/// When something stands in the history. What has no time of its own comes last.
type Order = u64;

/// An operation of Jepsen, without its number.
struct Line {
    process: u32,
    kind: &'static str,
    name: &'static str,
    key: u32,
    value: What,
    time: Nanos,
}

/// The value of an operation.
#[derive(Clone, Copy)]
enum What {
    Nil,
    One(Value),
    Two(Value, Value),
}

/// The lines of a history, each with its newline.
///
/// # Errors
///
/// Returns a key if it cannot be decided what an append on it did that was never answered.
pub fn lines(history: &History) -> Result<impl Iterator<Item = String> + use<>, u32> {
    let recorded: Vec<Recorded> = history.operations().collect();
    let calls: Vec<Call> = recorded.iter().map(call).collect();
    let rewritten = without_appends(&calls, STEPS)?;
    let last = recorded.iter().filter_map(|one| Some(one.answer?.at.time)).max().unwrap_or(0);
    let mut lines: Vec<(Order, Line)> = Vec::new();
    for (one, call) in recorded.iter().zip(rewritten) {
        let Some(call) = call.filter(|call| call.answered.is_some() || !call.operation.is_read()) else {
            continue;
        };
        let (name, asked, told) = words(&call);
        let process = one.command.client() + 1;
        let line = |kind, value, time| Line { process, kind, name, key: call.operation.key(), value, time };
        lines.push((call.invoked, line(":invoke", asked, one.invoked.time)));
        lines.push(match (call.answered, one.answer) {
            (Some((order, _)), Some(answer)) => (order, line(":ok", told, answer.at.time)),
            _ => (Order::MAX, line(":info", asked, last.max(one.invoked.time))),
        });
    }
    lines.sort_by_key(|(order, _)| *order);
    let keys: BTreeSet<u32> = lines.iter().map(|(_, line)| line.key).collect();
    let begin = keys.into_iter().flat_map(|key| {
        let line = |kind| Line { process: 0, kind, name: ":write", key, value: What::One(0), time: 0 };
        [line(":invoke"), line(":ok")]
    });
    let lines: Vec<Line> = begin.chain(lines.into_iter().map(|(_, line)| line)).collect();
    let mut numbers = BTreeMap::from([(0, 0)]);
    Ok(lines.into_iter().enumerate().map(move |(index, line)| text(index, &line, &mut numbers)))
}

/// What the clients know of an operation.
fn call(recorded: &Recorded) -> Call {
    let answered = recorded.answer.map(|answer| (answer.order, answer.result));
    Call { operation: recorded.operation, invoked: recorded.invoked_order, answered }
}

/// The name of an operation, what was asked for, and what was answered.
fn words(call: &Call) -> (&'static str, What, What) {
    match (call.operation, call.answered) {
        (Operation::Put { value, .. }, _) => (":write", What::One(value), What::One(value)),
        (Operation::CompareAndSet { expected, value, .. }, answered)
            if answered.is_none_or(|(_, found)| found == expected) =>
        {
            (":cas", What::Two(expected, value), What::Two(expected, value))
        }
        (_, answered) => (":read", What::Nil, answered.map_or(What::Nil, |(_, found)| What::One(found))),
    }
}

fn text(index: usize, line: &Line, numbers: &mut BTreeMap<Value, usize>) -> String {
    let mut number = |value: Value| {
        let next = numbers.len();
        *numbers.entry(value).or_insert(next)
    };
    let value = match line.value {
        What::Nil => "nil".to_owned(),
        What::One(value) => number(value).to_string(),
        What::Two(old, new) => format!("[{} {}]", number(old), number(new)),
    };
    let Line { process, kind, name, key, time, .. } = line;
    format!(
        "{{:process {process}, :type {kind}, :f {name}, :key {key}, :value {value}, :time {time}, :index {index}}}\n"
    )
}

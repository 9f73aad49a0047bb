//! Writes a client history as Jepsen operations in EDN, for Knossos and other tools that read Jepsen
//! histories.
//!
//! These checkers model registers with `:read`, `:write` and `:cas`. The translated history is
//! linearizable if and only if the original is:
//!
//! - A compare-and-set that found another value is a read of that value.
//! - An append is a compare-and-set from the value that it found to its result; see [`without_appends`].
//! - An unanswered read constrains nothing, so it is omitted.
//! - Every key begins with a write of 0, because checkers do not agree on what a new register holds.
//!
//! Values are renumbered in order of appearance, because many readers cannot hold 64-bit integers.

use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::history::{History, OperationRecord};
use whitewater_check::linearize::{Call, without_appends};
use whitewater_check::operation::{Operation, Value};
use whitewater_check::types::Nanos;

/// The search budget per key for determining the effect of unanswered appends.
const MAX_SEARCH_STEPS: u64 = 1 << 22;

/// The position of an event in the history. Events without a time of their own sort last.
type EventOrder = u64;

/// A Jepsen invocation or completion, without its `:index`.
struct Event {
    process: u32,
    kind: &'static str,
    function: &'static str,
    key: u32,
    value: EventValue,
    time: Nanos,
}

/// The value of an operation.
#[derive(Clone, Copy)]
enum EventValue {
    Nil,
    Single(Value),
    Pair(Value, Value),
}

/// The lines of a history, each with its newline.
///
/// # Errors
///
/// Returns the key for which the effect of an unanswered append cannot be determined.
pub fn lines(history: &History) -> Result<impl Iterator<Item = String> + use<>, u32> {
    let recorded: Vec<OperationRecord> = history.operations().collect();
    let calls: Vec<Call> = recorded.iter().map(to_call).collect();
    let rewritten = without_appends(&calls, MAX_SEARCH_STEPS)?;
    let end_time = recorded.iter().filter_map(|op| Some(op.answer?.at.time)).max().unwrap_or(0);
    let mut lines: Vec<(EventOrder, Event)> = Vec::new();
    for (op, call) in recorded.iter().zip(rewritten) {
        let Some(call) = call.filter(|call| call.answered.is_some() || !call.operation.is_read()) else {
            continue;
        };
        let (function, argument, result) = jepsen_fields(&call);
        let process = op.command.client() + 1;
        let line =
            |kind, value, time| Event { process, kind, function, key: call.operation.key(), value, time };
        lines.push((call.invoked, line(":invoke", argument, op.invoked.time)));
        lines.push(match (call.answered, op.answer) {
            (Some((order, _)), Some(answer)) => (order, line(":ok", result, answer.at.time)),
            _ => (EventOrder::MAX, line(":info", argument, end_time.max(op.invoked.time))),
        });
    }
    lines.sort_by_key(|(order, _)| *order);
    let keys: BTreeSet<u32> = lines.iter().map(|(_, line)| line.key).collect();
    let initial_writes = keys.into_iter().flat_map(|key| {
        let line =
            |kind| Event { process: 0, kind, function: ":write", key, value: EventValue::Single(0), time: 0 };
        [line(":invoke"), line(":ok")]
    });
    let lines: Vec<Event> = initial_writes.chain(lines.into_iter().map(|(_, line)| line)).collect();
    let mut value_ids = BTreeMap::from([(0, 0)]);
    Ok(lines.into_iter().enumerate().map(move |(index, line)| format_event(index, &line, &mut value_ids)))
}

/// Converts a recorded operation to the call that its client observed.
fn to_call(recorded: &OperationRecord) -> Call {
    let answered = recorded.answer.map(|answer| (answer.order, answer.result));
    Call { operation: recorded.operation, invoked: recorded.invoked_order, answered }
}

/// Returns the Jepsen `:f` of a call and the values of its invocation and completion.
fn jepsen_fields(call: &Call) -> (&'static str, EventValue, EventValue) {
    match (call.operation, call.answered) {
        (Operation::Put { value, .. }, _) => (":write", EventValue::Single(value), EventValue::Single(value)),
        (Operation::CompareAndSet { expected, value, .. }, answered)
            if answered.is_none_or(|(_, found)| found == expected) =>
        {
            (":cas", EventValue::Pair(expected, value), EventValue::Pair(expected, value))
        }
        (_, answered) => (
            ":read",
            EventValue::Nil,
            answered.map_or(EventValue::Nil, |(_, found)| EventValue::Single(found)),
        ),
    }
}

fn format_event(index: usize, line: &Event, value_ids: &mut BTreeMap<Value, usize>) -> String {
    let mut value_id = |value: Value| {
        let next = value_ids.len();
        *value_ids.entry(value).or_insert(next)
    };
    let value = match line.value {
        EventValue::Nil => "nil".to_owned(),
        EventValue::Single(value) => value_id(value).to_string(),
        EventValue::Pair(old, new) => format!("[{} {}]", value_id(old), value_id(new)),
    };
    let Event { process, kind, function, key, time, .. } = line;
    format!(
        "{{:process {process}, :type {kind}, :f {function}, :key {key}, :value {value}, :time {time}, :index {index}}}\n"
    )
}

//! Writes a client history as Jepsen operations in EDN, for Knossos and other tools that read Jepsen
//! histories.
//!
//! Those checkers model registers with `:read`, `:write` and `:cas`. The following translation
//! preserves linearizability in both directions:
//!
//! - A failed compare-and-set becomes a read of the value that it observed.
//! - An append becomes a compare-and-set from the old value to the new; see [`without_appends`].
//! - A read without a response constrains nothing and is omitted.
//! - Every key begins with a write of 0, because checkers disagree on a register's initial value.
//!
//! Values are renumbered in order of appearance, because many readers cannot hold 64-bit integers.

use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::history::{History, OperationRecord};
use whitewater_check::linearize::{Call, without_appends};
use whitewater_check::operation::{Operation, Value};
use whitewater_check::types::Nanos;

/// The maximum number of search steps per key for deciding whether appends without a response took
/// effect.
const MAX_SEARCH_STEPS: u64 = 1 << 22;

/// The sort key of an event in the history. The `:info` completion of an operation without a response
/// has the maximum value and sorts last.
type EventSortKey = u64;

/// A Jepsen invocation or completion, without its `:index`.
struct JepsenEvent {
    process: u32,
    event_type: &'static str,
    function: &'static str,
    key: u32,
    value: EventValue,
    time: Nanos,
}

/// The `:value` field of a Jepsen event.
#[derive(Clone, Copy)]
enum EventValue {
    Nil,
    Single(Value),
    Pair(Value, Value),
}

/// Formats a client history as Jepsen events in EDN, one newline-terminated line per event.
///
/// # Errors
///
/// Returns the key for which the effect of an unanswered append cannot be determined.
pub fn lines(history: &History) -> Result<impl Iterator<Item = String> + use<>, u32> {
    let operations: Vec<OperationRecord> = history.operations().collect();
    let calls: Vec<Call> = operations.iter().map(to_call).collect();
    let calls_without_appends = without_appends(&calls, MAX_SEARCH_STEPS)?;
    let end_time = operations.iter().filter_map(|op| Some(op.answer?.at.time)).max().unwrap_or(0);
    let mut events: Vec<(EventSortKey, JepsenEvent)> = Vec::new();
    for (op, call) in operations.iter().zip(calls_without_appends) {
        let Some(call) = call.filter(|call| call.answered.is_some() || !call.operation.is_read()) else {
            continue;
        };
        let (function, argument, result) = function_and_values(&call);
        let process = op.command.client() + 1;
        let make_event = |event_type, value, time| JepsenEvent {
            process,
            event_type,
            function,
            key: call.operation.key(),
            value,
            time,
        };
        events.push((call.invoked, make_event(":invoke", argument, op.invoked.time)));
        events.push(match (call.answered, op.answer) {
            (Some((order, _)), Some(response)) => (order, make_event(":ok", result, response.at.time)),
            _ => (EventSortKey::MAX, make_event(":info", argument, end_time.max(op.invoked.time))),
        });
    }
    events.sort_by_key(|(order, _)| *order);
    let keys: BTreeSet<u32> = events.iter().map(|(_, event)| event.key).collect();
    let initial_writes = keys.into_iter().flat_map(|key| {
        let make_event = |event_type| JepsenEvent {
            process: 0,
            event_type,
            function: ":write",
            key,
            value: EventValue::Single(0),
            time: 0,
        };
        [make_event(":invoke"), make_event(":ok")]
    });
    let events: Vec<JepsenEvent> = initial_writes.chain(events.into_iter().map(|(_, event)| event)).collect();
    let mut value_ids = BTreeMap::from([(0, 0)]);
    Ok(events
        .into_iter()
        .enumerate()
        .map(move |(event_index, event)| format_event(event_index, &event, &mut value_ids)))
}

/// Converts a recorded operation to a `Call`, which holds only the client's view: the invocation and
/// the response.
fn to_call(record: &OperationRecord) -> Call {
    let response = record.answer.map(|response| (response.order, response.result));
    Call { operation: record.operation, invoked: record.invoked_order, answered: response }
}

/// Returns the Jepsen `:f` of a call and the values of its invocation and completion.
fn function_and_values(call: &Call) -> (&'static str, EventValue, EventValue) {
    match (call.operation, call.answered) {
        (Operation::Put { value, .. }, _) => (":write", EventValue::Single(value), EventValue::Single(value)),
        (Operation::CompareAndSet { expected, value, .. }, response)
            if response.is_none_or(|(_, observed_value)| observed_value == expected) =>
        {
            (":cas", EventValue::Pair(expected, value), EventValue::Pair(expected, value))
        }
        (_, response) => (
            ":read",
            EventValue::Nil,
            response.map_or(EventValue::Nil, |(_, observed_value)| EventValue::Single(observed_value)),
        ),
    }
}

fn format_event(event_index: usize, event: &JepsenEvent, value_ids: &mut BTreeMap<Value, usize>) -> String {
    let mut value_id = |value: Value| {
        let next_id = value_ids.len();
        *value_ids.entry(value).or_insert(next_id)
    };
    let value = match event.value {
        EventValue::Nil => "nil".to_owned(),
        EventValue::Single(value) => value_id(value).to_string(),
        EventValue::Pair(old_value, new_value) => {
            format!("[{} {}]", value_id(old_value), value_id(new_value))
        }
    };
    let JepsenEvent { process, event_type, function, key, time, .. } = event;
    format!(
        "{{:process {process}, :type {event_type}, :f {function}, :key {key}, :value {value}, :time {time}, :index {event_index}}}\n"
    )
}

//! Reads Jepsen histories, in which an operation is two events: an invocation and a completion.
//!
//! A completion of type `:ok` means that the operation took effect, `:fail` that it did not, and
//! `:info` that it may take effect at any later time. This module pairs invocations with completions.
//! `log.rs` extracts events from a text log, `keys.rs` determines each operation's key, `order.rs`
//! validates the event order, and `values.rs` extracts arguments and results.

mod keys;
mod log;
mod order;
mod values;

pub(super) use log::read_log;

use super::form::ParsedValue;
use super::model::RegisterModel;
use super::notes::ImportNotes;
use super::{ImportedHistory, Options, ParseError, Position};
use std::collections::BTreeMap;

/// The event fields that Jepsen itself writes. The importer reports any other field as ignored.
const KNOWN_FIELDS: [&str; 9] =
    ["process", "type", "f", "value", "key", "time", "index", "error", "exception"];

#[derive(Clone, Copy, PartialEq, Eq)]
enum EventType {
    Invoke,
    Ok,
    Fail,
    Info,
}

impl EventType {
    fn from_name(name: &str) -> Option<Self> {
        match name {
            "invoke" => Some(Self::Invoke),
            "ok" => Some(Self::Ok),
            "fail" => Some(Self::Fail),
            "info" => Some(Self::Info),
            _ => None,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum OperationKind {
    Read,
    Write,
    Cas,
    Append,
    Delete,
}

impl OperationKind {
    fn from_name(name: &str) -> Option<Self> {
        match name {
            "read" | "get" => Some(Self::Read),
            "write" | "put" => Some(Self::Write),
            "cas" | "compare-and-set" | "compare_and_set" => Some(Self::Cas),
            "append" => Some(Self::Append),
            "delete" => Some(Self::Delete),
            _ => None,
        }
    }
}

/// An invocation or a completion.
struct Event {
    position: Position,
    event_type: EventType,
    /// The 1-based position of this event among all client events in the file.
    sequence_number: u64,
    /// The values of the event's `:index` and `:time` fields, in the order of [`order::TIMESTAMP_FIELDS`].
    timestamps: [Option<u64>; 2],
    key: Option<ParsedValue>,
    value: Option<ParsedValue>,
    has_unknown_fields: bool,
}

/// An invocation and its completion.
struct Operation {
    process: ParsedValue,
    function: OperationKind,
    invocation: Event,
    completion: Option<Event>,
}

impl Operation {
    fn completion_of_type(&self, event_type: EventType) -> Option<&Event> {
        self.completion.as_ref().filter(|event| event.event_type == event_type)
    }
}

/// Pairs invocations with completions as events are read.
#[derive(Default)]
pub(super) struct HistoryBuilder {
    operations: Vec<Operation>,
    /// The index in `operations` of each process's latest operation.
    last_operation_by_process: BTreeMap<ParsedValue, usize>,
    notes: ImportNotes,
    event_count: u64,
}

impl HistoryBuilder {
    pub(super) fn add_event(
        &mut self,
        position: Position,
        event_map: &ParsedValue,
    ) -> Result<(), ParseError> {
        let required_field = |name: &str| {
            let help = "an event is a map such as {:process 0, :type :invoke, :f :read, :value nil}";
            event_map
                .get_non_nil(name)
                .ok_or_else(|| ParseError::new(position, format!("the field `{name}` is missing"), help))
        };
        let (event_type, process) =
            (required_field("type")?, event_map.get("process").unwrap_or(&ParsedValue::Nil));
        let Some(event_type) = event_type.as_name().and_then(EventType::from_name) else {
            let help = "`:type` is `:invoke`, `:ok`, `:fail` or `:info`";
            return Err(ParseError::new(position, format!("unknown event type `{event_type}`"), help));
        };
        let function = event_map.get("f").and_then(ParsedValue::as_name).and_then(OperationKind::from_name);
        let last_operation =
            self.last_operation_by_process.get(process).map(|&index| &self.operations[index]);
        let is_pending = last_operation.is_some_and(|operation| operation.completion.is_none());
        let is_nemesis = process.as_name().is_some_and(|name| name.contains("nemesis"));
        let is_skipped = match event_type {
            EventType::Info => is_nemesis || function.is_none(),
            EventType::Invoke | EventType::Ok | EventType::Fail => is_nemesis && function.is_none(),
        };
        if is_skipped && !is_pending {
            self.notes.add_counted_note("nemesis and other non-client events, skipped", position);
            return Ok(());
        }
        required_field("process")?;
        let event = self.parse_event(position, event_type, event_map);
        match (event_type, function) {
            (EventType::Invoke, Some(function)) => self.add_invocation(process, function, event),
            (EventType::Invoke, None) => {
                let message = format!("`:f {}` is not a register operation", required_field("f")?);
                let help = "use `:read`, `:write`, `:cas`, `:append` or `:delete`; Elle checks transactions";
                Err(ParseError::new(position, message, help))
            }
            _ => self.add_completion(process, event_map.get_non_nil("f"), event),
        }
    }

    fn parse_event(&mut self, position: Position, event_type: EventType, event_map: &ParsedValue) -> Event {
        let mut has_unknown_fields = false;
        for (name, _) in event_map.fields().filter(|(name, _)| !KNOWN_FIELDS.contains(name)) {
            self.notes.record_ignored_field(name);
            has_unknown_fields = true;
        }
        let timestamps = order::TIMESTAMP_FIELDS
            .map(|name| event_map.get(name).and_then(ParsedValue::as_name)?.parse().ok());
        self.event_count += 1;
        let (key, value) = (event_map.get_non_nil("key").cloned(), event_map.get("value").cloned());
        Event {
            position,
            event_type,
            sequence_number: self.event_count,
            timestamps,
            key,
            value,
            has_unknown_fields,
        }
    }

    fn add_invocation(
        &mut self,
        process: &ParsedValue,
        function: OperationKind,
        invocation: Event,
    ) -> Result<(), ParseError> {
        if let Some(last_index) =
            self.last_operation_by_process.insert(process.clone(), self.operations.len())
        {
            let (previous, position) = (&self.operations[last_index], invocation.position);
            let previous_line = previous.invocation.position.line;
            if previous.completion.is_none() {
                let message = format!(
                    "process {process} invokes again before its operation on line {previous_line} completes"
                );
                return Err(ParseError::new(
                    position,
                    message,
                    "give concurrent operations different processes",
                ));
            }
            if previous.completion_of_type(EventType::Info).is_some() {
                let help =
                    format!("its operation on line {previous_line} may still take effect: use a new process");
                return Err(ParseError::new(
                    position,
                    format!("process {process} continues after `:info`"),
                    help,
                ));
            }
        }
        self.operations.push(Operation { process: process.clone(), function, invocation, completion: None });
        Ok(())
    }

    fn add_completion(
        &mut self,
        process: &ParsedValue,
        function_name: Option<&ParsedValue>,
        event: Event,
    ) -> Result<(), ParseError> {
        let last_operation =
            self.last_operation_by_process.get(process).map(|&index| &mut self.operations[index]);
        let Some(operation) = last_operation.filter(|operation| operation.completion.is_none()) else {
            let message = format!("process {process} has no pending invocation");
            return Err(ParseError::new(
                event.position,
                message,
                "each completion follows its own `:invoke`",
            ));
        };
        if let Some(function_name) = function_name.filter(|function_name| {
            function_name.as_name().and_then(OperationKind::from_name) != Some(operation.function)
        }) {
            return Err(mismatch_error("`:f`", function_name, operation.invocation.position, event.position));
        }
        operation.completion = Some(event);
        Ok(())
    }

    pub(super) fn finish(self, options: &Options) -> Result<ImportedHistory, ParseError> {
        let Self { mut operations, mut notes, .. } = self;
        let ambiguous_write_position = keys::assign_keys(&mut operations, options.independent, &mut notes)?;
        order::check_event_order(&operations, &mut notes)?;
        let failed_writes = values::failed_writes(&operations);
        let requests = values::to_requests(operations, &mut notes)?;
        let model = RegisterModel::infer(&requests, ParsedValue::Nil, options, &mut notes);
        Ok(ImportedHistory {
            ambiguous_write_position,
            failed_writes,
            ..ImportedHistory::new(requests, model, notes)?
        })
    }
}

fn mismatch_error(
    field: &str,
    found_value: &ParsedValue,
    invocation_position: Position,
    completion_position: Position,
) -> ParseError {
    let message = format!(
        "{field} {} differs from the invocation on line {}",
        found_value.abbreviated(),
        invocation_position.line
    );
    ParseError::new(
        completion_position,
        message,
        "a completion repeats the function, key and argument of its invocation",
    )
}

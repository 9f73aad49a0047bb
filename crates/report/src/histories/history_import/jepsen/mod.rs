//! Reads Jepsen histories, in which an operation is two events: an invocation and a completion.
//!
//! After `:ok` the operation took effect, after `:fail` it did not, and after `:info` it may at any time.
//! This module pairs the events. `log.rs` finds them in a text log, `keys.rs` finds their keys,
//! `order.rs` checks their order, and `values.rs` interprets their values.

mod keys;
mod log;
mod order;
mod values;

pub(super) use log::read_log;

use super::form::Form;
use super::model::Model;
use super::notes::Notes;
use super::{ImportedHistory, Options, ParseError, Position};
use std::collections::BTreeMap;

/// The fields that Jepsen itself writes.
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
enum Function {
    Read,
    Write,
    Cas,
    Append,
    Delete,
}

impl Function {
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
    kind: EventType,
    /// The position among the events of clients.
    sequence: u64,
    /// The values of [`order::CLOCKS`].
    clocks: [Option<u64>; 2],
    key: Option<Form>,
    value: Option<Form>,
    has_unknown_fields: bool,
}

/// An invocation and its completion.
struct Operation {
    process: Form,
    function: Function,
    invocation: Event,
    completion: Option<Event>,
}

impl Operation {
    fn completed_as(&self, kind: EventType) -> Option<&Event> {
        self.completion.as_ref().filter(|event| event.kind == kind)
    }
}

/// Pairs invocations with completions as events are read.
#[derive(Default)]
pub(super) struct HistoryBuilder {
    operations: Vec<Operation>,
    /// The index in `operations` of each process's latest operation.
    last_by_process: BTreeMap<Form, usize>,
    notes: Notes,
    count: u64,
}

impl HistoryBuilder {
    pub(super) fn add(&mut self, position: Position, form: &Form) -> Result<(), ParseError> {
        let field = |name: &str| {
            let help = "an event is a map such as {:process 0, :type :invoke, :f :read, :value nil}";
            form.get_non_nil(name)
                .ok_or_else(|| ParseError::new(position, format!("the field `{name}` is missing"), help))
        };
        let (kind, process) = (field("type")?, form.get("process").unwrap_or(&Form::Nil));
        let Some(kind) = kind.name().and_then(EventType::from_name) else {
            let help = "`:type` is `:invoke`, `:ok`, `:fail` or `:info`";
            return Err(ParseError::new(position, format!("unknown event type `{kind}`"), help));
        };
        let function = form.get("f").and_then(Form::name).and_then(Function::from_name);
        let last = self.last_by_process.get(process).map(|&last| &self.operations[last]);
        let is_pending = last.is_some_and(|operation| operation.completion.is_none());
        let is_nemesis = process.name().is_some_and(|name| name.contains("nemesis"));
        let is_skipped = match kind {
            EventType::Info => is_nemesis || function.is_none(),
            EventType::Invoke | EventType::Ok | EventType::Fail => is_nemesis && function.is_none(),
        };
        if is_skipped && !is_pending {
            self.notes.count("nemesis and other non-client events, skipped", position);
            return Ok(());
        }
        field("process")?;
        let event = self.parse_event(position, kind, form);
        match (kind, function) {
            (EventType::Invoke, Some(function)) => self.invoke(process, function, event),
            (EventType::Invoke, None) => {
                let message = format!("`:f {}` is not a register operation", field("f")?);
                let help = "use `:read`, `:write`, `:cas`, `:append` or `:delete`; Elle checks transactions";
                Err(ParseError::new(position, message, help))
            }
            _ => self.complete(process, form.get_non_nil("f"), event),
        }
    }

    fn parse_event(&mut self, position: Position, kind: EventType, form: &Form) -> Event {
        let mut has_unknown_fields = false;
        for (name, _) in form.fields().filter(|(name, _)| !KNOWN_FIELDS.contains(name)) {
            self.notes.ignore_field(name);
            has_unknown_fields = true;
        }
        let clocks = order::CLOCKS.map(|name| form.get(name).and_then(Form::name)?.parse().ok());
        self.count += 1;
        let (key, value) = (form.get_non_nil("key").cloned(), form.get("value").cloned());
        Event { position, kind, sequence: self.count, clocks, key, value, has_unknown_fields }
    }

    fn invoke(&mut self, process: &Form, function: Function, invocation: Event) -> Result<(), ParseError> {
        if let Some(last) = self.last_by_process.insert(process.clone(), self.operations.len()) {
            let (last, position) = (&self.operations[last], invocation.position);
            let line = last.invocation.position.line;
            if last.completion.is_none() {
                let message =
                    format!("process {process} invokes again before its operation on line {line} completes");
                return Err(ParseError::new(
                    position,
                    message,
                    "give concurrent operations different processes",
                ));
            }
            if last.completed_as(EventType::Info).is_some() {
                let help = format!("its operation on line {line} may still take effect: use a new process");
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

    fn complete(&mut self, process: &Form, f: Option<&Form>, event: Event) -> Result<(), ParseError> {
        let last = self.last_by_process.get(process).map(|&last| &mut self.operations[last]);
        let Some(operation) = last.filter(|operation| operation.completion.is_none()) else {
            let message = format!("process {process} has no pending invocation");
            return Err(ParseError::new(
                event.position,
                message,
                "each completion follows its own `:invoke`",
            ));
        };
        if let Some(f) = f.filter(|f| f.name().and_then(Function::from_name) != Some(operation.function)) {
            return Err(mismatch_error("`:f`", f, operation.invocation.position, event.position));
        }
        operation.completion = Some(event);
        Ok(())
    }

    pub(super) fn finish(self, options: &Options) -> Result<ImportedHistory, ParseError> {
        let Self { mut operations, mut notes, .. } = self;
        let ambiguous = keys::assign_keys(&mut operations, options.independent, &mut notes)?;
        order::check(&operations, &mut notes)?;
        let requests = values::to_requests(operations, &mut notes)?;
        let model = Model::infer(&requests, Form::Nil, options, &mut notes);
        Ok(ImportedHistory { ambiguous, ..ImportedHistory::new(requests, model, notes)? })
    }
}

fn mismatch_error(field: &str, found: &Form, invocation: Position, completion: Position) -> ParseError {
    let message =
        format!("{field} {} differs from the invocation on line {}", found.abbreviated(), invocation.line);
    ParseError::new(
        completion,
        message,
        "a completion repeats the function, key and argument of its invocation",
    )
}

//! Extracts the argument and the result of each Jepsen operation from its invocation and completion.

use super::{Event, EventType, Operation, OperationKind, mismatch_error};
use crate::histories::history_import::ParseError;
use crate::histories::history_import::form::ParsedValue;
use crate::histories::history_import::notes::ImportNotes;
use crate::histories::history_import::request::{FailedWrite, RegisterCommand, Request};

/// Converts Jepsen operations to the importer's format-independent `Request` type. Drops `:fail`
/// operations, which had no effect.
pub(super) fn to_requests(
    operations: Vec<Operation>,
    notes: &mut ImportNotes,
) -> Result<Vec<Request>, ParseError> {
    let has_args_in_completion = operations.iter().any(|operation| {
        let is_only_in_completion =
            non_nil_value(&operation.invocation).is_none() && returned_value(operation).is_some();
        operation.function == OperationKind::Write && is_only_in_completion
    });
    let mut requests = Vec::new();
    for operation in operations {
        let Event { position, sequence_number: invoked_at, .. } = operation.invocation;
        if operation.completion_of_type(EventType::Fail).is_some() {
            notes.add_counted_note("failed operations, which had no effect", position);
            continue;
        }
        if operation.completion.is_none() {
            notes.add_counted_note(
                "operations still pending at the end of the file, treated as `:info`",
                position,
            );
        }
        let (command, result) = command_and_result(&operation, has_args_in_completion, notes)?;
        let (completed_at, completion_line) = operation
            .completion_of_type(EventType::Ok)
            .map(|ok_event| (ok_event.sequence_number, ok_event.position.line))
            .unzip();
        let client = format!("process {}", operation.process);
        let key = operation.invocation.key.unwrap_or(ParsedValue::Nil);
        requests.push(Request {
            position,
            completion_line,
            client,
            key,
            command,
            invoked_at,
            completed_at,
            result,
        });
    }
    Ok(requests)
}

pub(super) fn failed_writes(operations: &[Operation]) -> Vec<FailedWrite> {
    let writes = operations.iter().filter(|operation| operation.function == OperationKind::Write);
    let failed = writes.filter(|operation| operation.completion_of_type(EventType::Fail).is_some());
    let to_failed_write = |Operation { invocation, .. }: &Operation| {
        let key = invocation.key.clone().unwrap_or(ParsedValue::Nil);
        Some(FailedWrite { line: invocation.position.line, key, value: non_nil_value(invocation)?.clone() })
    };
    failed.filter_map(to_failed_write).collect()
}

fn non_nil_value(event: &Event) -> Option<&ParsedValue> {
    event.value.as_ref().filter(|value| !value.is_nil())
}

fn returned_value(operation: &Operation) -> Option<&ParsedValue> {
    operation.completion_of_type(EventType::Ok).and_then(non_nil_value)
}

fn command_and_result(
    operation: &Operation,
    has_args_in_completion: bool,
    notes: &mut ImportNotes,
) -> Result<(RegisterCommand, Option<ParsedValue>), ParseError> {
    let position = operation.invocation.position;
    match operation.function {
        OperationKind::Read => Ok((RegisterCommand::Get, read_result(operation, notes)?)),
        OperationKind::Write => {
            Ok((RegisterCommand::Put(written_value(operation, has_args_in_completion, notes)?), None))
        }
        OperationKind::Append => {
            Ok((RegisterCommand::Append(written_value(operation, has_args_in_completion, notes)?), None))
        }
        OperationKind::Cas => {
            let value = written_value(operation, has_args_in_completion, notes)?;
            let Some((old_value, new_value)) = value.as_pair() else {
                let message = format!("the value of `:cas` is {}", value.abbreviated());
                return Err(ParseError::new(position, message, "give the old and the new value: [3 4]"));
            };
            Ok((
                RegisterCommand::Cas(old_value.clone(), new_value.clone()),
                operation.completion_of_type(EventType::Ok).map(|_| old_value.clone()),
            ))
        }
        OperationKind::Delete => {
            if let Some(value) =
                non_nil_value(&operation.invocation).filter(|value| value.as_name() != Some(""))
            {
                let message = format!("`:delete` takes no value, but has {}", value.abbreviated());
                let help = "put a key under `:key`; a conditional delete is `:cas` with [old nil]";
                return Err(ParseError::new(position, message, help));
            }
            if returned_value(operation).is_some() {
                notes.add_counted_note("results of deletes, not checked", position);
            }
            Ok((RegisterCommand::Delete, None))
        }
    }
}

fn read_result(operation: &Operation, notes: &mut ImportNotes) -> Result<Option<ParsedValue>, ParseError> {
    let Some(ok_event) = operation.completion_of_type(EventType::Ok) else { return Ok(None) };
    if non_nil_value(&operation.invocation).is_some_and(|value| Some(value) != non_nil_value(ok_event)) {
        notes.add_counted_note("values in read invocations, ignored", operation.invocation.position);
    }
    if ok_event.value.is_none() {
        if ok_event.has_unknown_fields {
            let help = "put the result under `value`; use nil if the key was not found";
            return Err(ParseError::new(ok_event.position, "this read has no `value`", help));
        }
        notes.add_counted_note("completed reads without a `value`, read as nil", ok_event.position);
    }
    Ok(Some(ok_event.value.clone().unwrap_or(ParsedValue::Nil)))
}

/// Returns the value that a write, append or cas stores. `has_args_in_completion` is true if some writes in
/// the history have their value only in the completion.
fn written_value(
    operation: &Operation,
    has_args_in_completion: bool,
    notes: &mut ImportNotes,
) -> Result<ParsedValue, ParseError> {
    let (invocation, ok_event) = (&operation.invocation, operation.completion_of_type(EventType::Ok));
    match (non_nil_value(invocation), returned_value(operation).zip(ok_event)) {
        (Some(value), Some((completion_value, ok_event))) if value != completion_value => {
            Err(mismatch_error("the value", completion_value, invocation.position, ok_event.position))
        }
        (Some(value), _) => Ok(value.clone()),
        (None, Some((value, ok_event))) => {
            notes.add_counted_note("arguments taken from the completion", ok_event.position);
            Ok(value.clone())
        }
        (None, None) => {
            // In an `:info` event, a keyword such as `:timed-out` names an error and is not a written value.
            let is_data_value = |value: &ParsedValue| {
                let value = value.as_pair().map_or(value, |(_, value)| value);
                !value.is_nil() && !value.to_string().starts_with(':')
            };
            let has_value_in_info = operation
                .completion_of_type(EventType::Info)
                .and_then(non_nil_value)
                .is_some_and(is_data_value);
            let is_value_unknown = invocation.value.is_none()
                || has_value_in_info
                || ok_event.is_none() && has_args_in_completion;
            if is_value_unknown || operation.function != OperationKind::Write {
                let message = "the value that this operation writes is unknown";
                return Err(ParseError::new(invocation.position, message, "give its invocation a `value`"));
            }
            Ok(ParsedValue::Nil)
        }
    }
}

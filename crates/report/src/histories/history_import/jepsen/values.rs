//! Takes the argument and the result of each operation from its two events.

use super::{Event, EventType, Function, Operation, mismatch_error};
use crate::histories::history_import::ParseError;
use crate::histories::history_import::form::Form;
use crate::histories::history_import::notes::Notes;
use crate::histories::history_import::request::{Command, Request};

/// Converts the operations to requests. Failed operations had no effect and are dropped.
pub(super) fn to_requests(operations: Vec<Operation>, notes: &mut Notes) -> Result<Vec<Request>, ParseError> {
    let has_late_args = operations.iter().any(|operation| {
        let is_late = non_nil_value(&operation.invocation).is_none() && returned_value(operation).is_some();
        operation.function == Function::Write && is_late
    });
    let mut requests = Vec::new();
    for operation in operations {
        let Event { position, sequence: invoked, .. } = operation.invocation;
        if operation.completed_as(EventType::Fail).is_some() {
            notes.count("failed operations, which had no effect", position);
            continue;
        }
        if operation.completion.is_none() {
            notes.count("operations still pending at the end of the file, treated as `:info`", position);
        }
        let (command, result) = command_and_result(&operation, has_late_args, notes)?;
        let (completed, completion_line) =
            operation.completed_as(EventType::Ok).map(|ok| (ok.sequence, ok.position.line)).unzip();
        let client = format!("process {}", operation.process);
        let key = operation.invocation.key.unwrap_or(Form::Nil);
        requests.push(Request {
            position,
            completion_line,
            client,
            key,
            command,
            invoked,
            completed,
            result,
        });
    }
    Ok(requests)
}

fn non_nil_value(event: &Event) -> Option<&Form> {
    event.value.as_ref().filter(|value| !value.is_nil())
}

fn returned_value(operation: &Operation) -> Option<&Form> {
    operation.completed_as(EventType::Ok).and_then(non_nil_value)
}

fn command_and_result(
    operation: &Operation,
    has_late_args: bool,
    notes: &mut Notes,
) -> Result<(Command, Option<Form>), ParseError> {
    let position = operation.invocation.position;
    match operation.function {
        Function::Read => Ok((Command::Get, read_result(operation, notes)?)),
        Function::Write => Ok((Command::Put(argument(operation, has_late_args, notes)?), None)),
        Function::Append => Ok((Command::Append(argument(operation, has_late_args, notes)?), None)),
        Function::Cas => {
            let value = argument(operation, has_late_args, notes)?;
            let Some((old, new)) = value.pair() else {
                let message = format!("the value of `:cas` is {}", value.abbreviated());
                return Err(ParseError::new(position, message, "give the old and the new value: [3 4]"));
            };
            Ok((
                Command::Cas(old.clone(), new.clone()),
                operation.completed_as(EventType::Ok).map(|_| old.clone()),
            ))
        }
        Function::Delete => {
            if let Some(value) = non_nil_value(&operation.invocation).filter(|value| value.name() != Some(""))
            {
                let message = format!("`:delete` takes no value, but has {}", value.abbreviated());
                let help = "put a key under `:key`; a conditional delete is `:cas` with [old nil]";
                return Err(ParseError::new(position, message, help));
            }
            if returned_value(operation).is_some() {
                notes.count("results of deletes, not checked", position);
            }
            Ok((Command::Delete, None))
        }
    }
}

fn read_result(operation: &Operation, notes: &mut Notes) -> Result<Option<Form>, ParseError> {
    let Some(ok) = operation.completed_as(EventType::Ok) else { return Ok(None) };
    if non_nil_value(&operation.invocation).is_some_and(|value| Some(value) != non_nil_value(ok)) {
        notes.count("values in read invocations, ignored", operation.invocation.position);
    }
    if ok.value.is_none() {
        if ok.has_unknown_fields {
            let help = "put the result under `value`; use nil if the key was not found";
            return Err(ParseError::new(ok.position, "this read has no `value`", help));
        }
        notes.count("completed reads without a `value`, read as nil", ok.position);
    }
    Ok(Some(ok.value.clone().unwrap_or(Form::Nil)))
}

/// Returns the value that a write, append or cas stores. `has_late_args` is true if some writes in
/// the history have their value only in the completion.
fn argument(operation: &Operation, has_late_args: bool, notes: &mut Notes) -> Result<Form, ParseError> {
    let (invocation, ok) = (&operation.invocation, operation.completed_as(EventType::Ok));
    match (non_nil_value(invocation), returned_value(operation).zip(ok)) {
        (Some(value), Some((completion_value, ok))) if value != completion_value => {
            Err(mismatch_error("the value", completion_value, invocation.position, ok.position))
        }
        (Some(value), _) => Ok(value.clone()),
        (None, Some((value, ok))) => {
            notes.count("arguments taken from the completion", ok.position);
            Ok(value.clone())
        }
        (None, None) => {
            // A keyword is an error, such as `:timed-out`.
            let is_value = |value: &Form| {
                let value = value.pair().map_or(value, |(_, value)| value);
                !value.is_nil() && !value.to_string().starts_with(':')
            };
            let is_in_info =
                operation.completed_as(EventType::Info).and_then(non_nil_value).is_some_and(is_value);
            let is_unknown = invocation.value.is_none() || is_in_info || ok.is_none() && has_late_args;
            if is_unknown || operation.function != Function::Write {
                let message = "the value that this operation writes is unknown";
                return Err(ParseError::new(invocation.position, message, "give its invocation a `value`"));
            }
            Ok(Form::Nil)
        }
    }
}

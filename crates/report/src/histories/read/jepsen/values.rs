//! Takes the argument and the result of each operation from its two events.

use super::{Event, Function, Operation, Type, mismatch};
use crate::histories::read::Unreadable;
use crate::histories::read::form::Form;
use crate::histories::read::notes::Notes;
use crate::histories::read::request::{Command, Request};

/// The operations that did not fail.
pub(super) fn requests(operations: Vec<Operation>, notes: &mut Notes) -> Result<Vec<Request>, Unreadable> {
    let late_arguments = operations.iter().any(|operation| {
        let is_late = given(&operation.invocation).is_none() && returned(operation).is_some();
        operation.function == Function::Write && is_late
    });
    let mut requests = Vec::new();
    for operation in operations {
        let Event { place, order: invoked, .. } = operation.invocation;
        if operation.ended(Type::Fail).is_some() {
            notes.count("failed operations, which had no effect", place);
            continue;
        }
        if operation.completion.is_none() {
            notes.count("operations still pending at the end of the file, treated as `:info`", place);
        }
        let (command, result) = command(&operation, late_arguments, notes)?;
        let (completed, completion_line) =
            operation.ended(Type::Ok).map(|ok| (ok.order, ok.place.line)).unzip();
        let client = format!("process {}", operation.process);
        let key = operation.invocation.key.unwrap_or(Form::Nil);
        requests.push(Request { place, completion_line, client, key, command, invoked, completed, result });
    }
    Ok(requests)
}

fn given(event: &Event) -> Option<&Form> {
    event.value.as_ref().filter(|value| !value.is_nil())
}

fn returned(operation: &Operation) -> Option<&Form> {
    operation.ended(Type::Ok).and_then(given)
}

fn command(
    operation: &Operation,
    late_arguments: bool,
    notes: &mut Notes,
) -> Result<(Command, Option<Form>), Unreadable> {
    let place = operation.invocation.place;
    match operation.function {
        Function::Read => Ok((Command::Get, read(operation, notes)?)),
        Function::Write => Ok((Command::Put(argument(operation, late_arguments, notes)?), None)),
        Function::Append => Ok((Command::Append(argument(operation, late_arguments, notes)?), None)),
        Function::Cas => {
            let value = argument(operation, late_arguments, notes)?;
            let Some((old, new)) = value.pair() else {
                let message = format!("the value of `:cas` is {}", value.brief());
                return Err(Unreadable::new(place, message, "give the old and the new value: [3 4]"));
            };
            Ok((Command::Cas(old.clone(), new.clone()), operation.ended(Type::Ok).map(|_| old.clone())))
        }
        Function::Delete => {
            if let Some(value) = given(&operation.invocation).filter(|value| value.name() != Some("")) {
                let message = format!("`:delete` takes no value, but has {}", value.brief());
                let help = "put a key under `:key`; a conditional delete is `:cas` with [old nil]";
                return Err(Unreadable::new(place, message, help));
            }
            if returned(operation).is_some() {
                notes.count("results of deletes, not checked", place);
            }
            Ok((Command::Delete, None))
        }
    }
}

fn read(operation: &Operation, notes: &mut Notes) -> Result<Option<Form>, Unreadable> {
    let Some(ok) = operation.ended(Type::Ok) else { return Ok(None) };
    if given(&operation.invocation).is_some_and(|value| Some(value) != given(ok)) {
        notes.count("values in read invocations, ignored", operation.invocation.place);
    }
    if ok.value.is_none() {
        if ok.has_unknown_fields {
            let help = "put the result under `value`; use nil if the key was not found";
            return Err(Unreadable::new(ok.place, "this read has no `value`", help));
        }
        notes.count("completed reads without a `value`, read as nil", ok.place);
    }
    Ok(Some(ok.value.clone().unwrap_or(Form::Nil)))
}

/// `late_arguments` says that some writes of the history have their value only in the completion.
fn argument(operation: &Operation, late_arguments: bool, notes: &mut Notes) -> Result<Form, Unreadable> {
    let (invocation, ok) = (&operation.invocation, operation.ended(Type::Ok));
    match (given(invocation), returned(operation).zip(ok)) {
        (Some(value), Some((other, ok))) if value != other => {
            Err(mismatch("the value", other, invocation.place, ok.place))
        }
        (Some(value), _) => Ok(value.clone()),
        (None, Some((value, ok))) => {
            notes.count("arguments taken from the completion", ok.place);
            Ok(value.clone())
        }
        (None, None) => {
            // A keyword is an error, such as `:timed-out`.
            let is_value = |value: &Form| {
                let value = value.pair().map_or(value, |(_, value)| value);
                !value.is_nil() && !value.to_string().starts_with(':')
            };
            let in_info = operation.ended(Type::Info).and_then(given).is_some_and(is_value);
            let is_unknown = invocation.value.is_none() || in_info || ok.is_none() && late_arguments;
            if is_unknown || operation.function != Function::Write {
                let message = "the value that this operation writes is unknown";
                return Err(Unreadable::new(invocation.place, message, "give its invocation a `value`"));
            }
            Ok(Form::Nil)
        }
    }
}

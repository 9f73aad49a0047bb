//! Finds the key of each operation: under `:key`, or in a `[key value]` pair of `jepsen.independent`.

use super::{Event, EventType, Function, Operation, mismatch_error};
use crate::histories::history_import::form::Form;
use crate::histories::history_import::notes::Notes;
use crate::histories::history_import::{ParseError, Position};

/// Sets the key of each invocation. Returns the position of the first write if pairs were read as
/// plain values but could also be `[key value]`.
pub(super) fn assign_keys(
    operations: &mut [Operation],
    independent: Option<bool>,
    notes: &mut Notes,
) -> Result<Option<Position>, ParseError> {
    let has_key_field = operations.iter().flat_map(relevant_events).any(|event| event.key.is_some());
    let in_pairs = independent.unwrap_or_else(|| !has_key_field && operations.iter().any(implies_pairs));
    if !has_key_field && !in_pairs {
        let has_pair = |operation| {
            relevant_events(operation).any(|event| key_value_pair(event, operation.function).is_some())
        };
        let mut writes = operations.iter().filter(|op| op.function != Function::Read && affects_verdict(op));
        let first = writes.clone().next().filter(|_| independent.is_none() && writes.all(has_pair));
        if first.is_some() {
            notes.add("pairs are read as values of one register; --independent true reads [key value]");
        }
        return Ok(first.map(|operation| operation.invocation.position));
    }
    for operation in operations {
        let is_relevant = affects_verdict(operation);
        let Operation { function, invocation, completion, .. } = operation;
        for event in [Some(&mut *invocation), completion.as_mut()].into_iter().flatten().filter(|_| in_pairs)
        {
            extract_key(event, *function, is_relevant)?;
        }
        if let Some(Event { key: Some(key), position, .. }) = completion
            && invocation.key.get_or_insert_with(|| key.clone()) != key
        {
            return Err(mismatch_error("the key", key, invocation.position, *position));
        }
        if is_relevant && invocation.key.is_none() {
            let message = "this operation has no key, but others do";
            return Err(ParseError::new(invocation.position, message, "give every operation a key"));
        }
    }
    Ok(None)
}

fn relevant_events(operation: &Operation) -> impl Iterator<Item = &Event> {
    std::iter::once(&operation.invocation).chain(operation.completed_as(EventType::Ok))
}

/// Returns true if the operation can affect the verdict.
fn affects_verdict(operation: &Operation) -> bool {
    match operation.function == Function::Read {
        true => operation.completed_as(EventType::Ok).is_some(),
        false => operation.completed_as(EventType::Fail).is_none(),
    }
}

/// The key and the value, if the event's value has the shape for them.
fn key_value_pair(event: &Event, function: Function) -> Option<(&Form, &Form)> {
    let (key, value) = event.value.as_ref()?.pair()?;
    (!key.is_nil() && (function != Function::Cas || value.pair().is_some())).then_some((key, value))
}

/// Returns true if the invocation makes sense only with a key: `[k nil]` for a read, `[k [a b]]` for a cas.
fn implies_pairs(operation: &Operation) -> bool {
    key_value_pair(&operation.invocation, operation.function).is_some_and(|(key, value)| {
        match operation.function {
            Function::Read | Function::Delete => value.is_nil(),
            Function::Cas => key.name().is_some(),
            Function::Write | Function::Append => false,
        }
    })
}

/// Moves the key out of the event's value.
fn extract_key(event: &mut Event, function: Function, is_relevant: bool) -> Result<(), ParseError> {
    // `:fail` and `:info` events may carry an error instead of the value.
    if matches!(event.kind, EventType::Fail | EventType::Info) {
        return Ok(());
    }
    if let Some((key, value)) = key_value_pair(event, function).filter(|_| event.key.is_none()) {
        (event.key, event.value) = (Some(key.clone()), Some(value.clone()));
    } else if let Some(value) = event.value.as_ref().filter(|value| is_relevant && !value.is_nil()) {
        let message = format!("expected a [key value] pair and no `:key`, found {}", value.abbreviated());
        let help = "give every operation a pair, or pass --independent false if pairs are plain values";
        return Err(ParseError::new(event.position, message, help));
    }
    Ok(())
}

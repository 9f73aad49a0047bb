//! Finds the key of each operation, either in the `:key` field or in a `[key value]` pair as written
//! by `jepsen.independent`.

use super::{Event, EventType, Operation, OperationKind, mismatch_error};
use crate::histories::history_import::form::ParsedValue;
use crate::histories::history_import::notes::ImportNotes;
use crate::histories::history_import::{ParseError, Position};

/// Sets the key of each invocation. If every written value is a pair that was read as a plain value
/// but could also mean `[key value]`, returns the file position of the first such write.
pub(super) fn assign_keys(
    operations: &mut [Operation],
    key_pairs_override: Option<bool>,
    notes: &mut ImportNotes,
) -> Result<Option<Position>, ParseError> {
    let has_key_field = operations.iter().flat_map(invocation_and_ok_events).any(|event| event.key.is_some());
    let has_key_value_pairs = key_pairs_override
        .unwrap_or_else(|| !has_key_field && operations.iter().any(implies_key_value_pairs));
    if !has_key_field && !has_key_value_pairs {
        let has_pair_value = |operation| {
            invocation_and_ok_events(operation)
                .any(|event| key_value_pair(event, operation.function).is_some())
        };
        let mut writes =
            operations.iter().filter(|op| op.function != OperationKind::Read && affects_linearizability(op));
        let ambiguous_write =
            writes.clone().next().filter(|_| key_pairs_override.is_none() && writes.all(has_pair_value));
        if ambiguous_write.is_some() {
            notes.add("pairs are read as values of one register; --independent true reads [key value]");
        }
        return Ok(ambiguous_write.map(|operation| operation.invocation.position));
    }
    for operation in operations {
        let affects_check_result = affects_linearizability(operation);
        let Operation { function, invocation, completion, .. } = operation;
        for event in [Some(&mut *invocation), completion.as_mut()]
            .into_iter()
            .flatten()
            .filter(|_| has_key_value_pairs)
        {
            extract_key(event, *function, affects_check_result)?;
        }
        if let Some(Event { key: Some(key), position, .. }) = completion
            && invocation.key.get_or_insert_with(|| key.clone()) != key
        {
            return Err(mismatch_error("the key", key, invocation.position, *position));
        }
        if affects_check_result && invocation.key.is_none() {
            let message = "this operation has no key, but others do";
            return Err(ParseError::new(invocation.position, message, "give every operation a key"));
        }
    }
    Ok(None)
}

fn invocation_and_ok_events(operation: &Operation) -> impl Iterator<Item = &Event> {
    std::iter::once(&operation.invocation).chain(operation.completion_of_type(EventType::Ok))
}

/// Returns true if the operation matters to the linearizability check: a read that succeeded, or a
/// write that did not definitely fail.
fn affects_linearizability(operation: &Operation) -> bool {
    match operation.function == OperationKind::Read {
        true => operation.completion_of_type(EventType::Ok).is_some(),
        false => operation.completion_of_type(EventType::Fail).is_none(),
    }
}

/// Splits the event's value into a key and a value, if the value has the shape `[key value]`.
fn key_value_pair(event: &Event, function: OperationKind) -> Option<(&ParsedValue, &ParsedValue)> {
    let (key, value) = event.value.as_ref()?.as_pair()?;
    (!key.is_nil() && (function != OperationKind::Cas || value.as_pair().is_some())).then_some((key, value))
}

/// Returns true if the invocation's value can only be a `[key value]` pair: `[k nil]` for a read or
/// delete, or `[k [old new]]` for a compare-and-set.
fn implies_key_value_pairs(operation: &Operation) -> bool {
    key_value_pair(&operation.invocation, operation.function).is_some_and(|(key, value)| {
        match operation.function {
            OperationKind::Read | OperationKind::Delete => value.is_nil(),
            OperationKind::Cas => key.as_name().is_some(),
            OperationKind::Write | OperationKind::Append => false,
        }
    })
}

/// Splits an event's `[key value]` pair into the event's `key` and `value` fields.
fn extract_key(
    event: &mut Event,
    function: OperationKind,
    affects_check_result: bool,
) -> Result<(), ParseError> {
    // `:fail` and `:info` events may carry an error instead of the value.
    if matches!(event.event_type, EventType::Fail | EventType::Info) {
        return Ok(());
    }
    if let Some((key, value)) = key_value_pair(event, function).filter(|_| event.key.is_none()) {
        (event.key, event.value) = (Some(key.clone()), Some(value.clone()));
    } else if let Some(value) = event.value.as_ref().filter(|value| affects_check_result && !value.is_nil()) {
        let message = format!("expected a [key value] pair and no `:key`, found {}", value.abbreviated());
        let help = "give every operation a pair, or pass --independent false if pairs are plain values";
        return Err(ParseError::new(event.position, message, help));
    }
    Ok(())
}

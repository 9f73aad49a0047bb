//! Finds the key of each operation: under `:key`, or in a `[key value]` pair of `jepsen.independent`.

use super::{Event, Function, Operation, Type, mismatch};
use crate::histories::read::form::Form;
use crate::histories::read::notes::Notes;
use crate::histories::read::{Place, Unreadable};

/// Sets the key of each invocation. Returns a place if pairs were left as values but could also hold keys.
pub(super) fn assign(
    operations: &mut [Operation],
    independent: Option<bool>,
    notes: &mut Notes,
) -> Result<Option<Place>, Unreadable> {
    let has_field = operations.iter().flat_map(events).any(|event| event.key.is_some());
    let in_pairs = independent.unwrap_or_else(|| !has_field && operations.iter().any(implies_pairs));
    if !has_field && !in_pairs {
        let has_pair = |operation| events(operation).any(|event| pair(event, operation.function).is_some());
        let mut writes = operations.iter().filter(|one| one.function != Function::Read && matters(one));
        let first = writes.clone().next().filter(|_| independent.is_none() && writes.all(has_pair));
        if first.is_some() {
            notes.add("pairs are read as values of one register; --independent true reads [key value]");
        }
        return Ok(first.map(|operation| operation.invocation.place));
    }
    for operation in operations {
        let matters = matters(operation);
        let Operation { function, invocation, completion, .. } = operation;
        for event in [Some(&mut *invocation), completion.as_mut()].into_iter().flatten().filter(|_| in_pairs)
        {
            split(event, *function, matters)?;
        }
        if let Some(Event { key: Some(key), place, .. }) = completion
            && invocation.key.get_or_insert_with(|| key.clone()) != key
        {
            return Err(mismatch("the key", key, invocation.place, *place));
        }
        if matters && invocation.key.is_none() {
            let message = "this operation has no key, but others do";
            return Err(Unreadable::new(invocation.place, message, "give every operation a key"));
        }
    }
    Ok(None)
}

fn events(operation: &Operation) -> impl Iterator<Item = &Event> {
    std::iter::once(&operation.invocation).chain(operation.ended(Type::Ok))
}

/// Returns true if the operation can affect the verdict.
fn matters(operation: &Operation) -> bool {
    match operation.function == Function::Read {
        true => operation.ended(Type::Ok).is_some(),
        false => operation.ended(Type::Fail).is_none(),
    }
}

/// The key and the value, if the event's value has the shape for them.
fn pair(event: &Event, function: Function) -> Option<(&Form, &Form)> {
    let (key, value) = event.value.as_ref()?.pair()?;
    (!key.is_nil() && (function != Function::Cas || value.pair().is_some())).then_some((key, value))
}

/// Returns true if the invocation makes sense only with a key: `[k nil]` for a read, `[k [a b]]` for a cas.
fn implies_pairs(operation: &Operation) -> bool {
    pair(&operation.invocation, operation.function).is_some_and(|(key, value)| match operation.function {
        Function::Read | Function::Delete => value.is_nil(),
        Function::Cas => key.name().is_some(),
        Function::Write | Function::Append => false,
    })
}

/// Moves the key out of the event's value.
fn split(event: &mut Event, function: Function, matters: bool) -> Result<(), Unreadable> {
    // These may carry an error in place of the value.
    if matches!(event.kind, Type::Fail | Type::Info) {
        return Ok(());
    }
    if let Some((key, value)) = pair(event, function).filter(|_| event.key.is_none()) {
        (event.key, event.value) = (Some(key.clone()), Some(value.clone()));
    } else if let Some(value) = event.value.as_ref().filter(|value| matters && !value.is_nil()) {
        let message = format!("expected a [key value] pair and no `:key`, found {}", value.brief());
        let help = "give every operation a pair, or pass --independent false if pairs are plain values";
        return Err(Unreadable::new(event.place, message, help));
    }
    Ok(())
}

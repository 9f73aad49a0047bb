//! Tells a violation from a wrong guess about the value with which keys start.

use super::form::ParsedValue;
use super::model::RegisterModel;
use super::request::{RegisterCommand, Request};
use super::{CheckResult, ImportedHistory, ParseError, Position};
use crate::subject::shell_quote;
use crate::text::format::printable;

/// Each initial value that is tried costs a search.
const MAX_CANDIDATES: usize = 32;

/// Like [`ImportedHistory::check`], but reports no violation that rests on a guess about the initial value. If the
/// history fails with a likelier value too, it gets that value, so that the reported operations are the faulty ones.
///
/// # Errors
///
/// Returns an error if the verdict depends on the initial value, and neither the file nor the options give it.
pub fn judge_history(history: &mut ImportedHistory, budget: u64) -> Result<CheckResult, ParseError> {
    let verdict = history.check(budget);
    let CheckResult::Violated { contradiction } = &verdict else { return Ok(verdict) };
    // Arithmetic appends exist only on keys that start as 0.
    if history.model.is_initial_given || history.model.has_arithmetic_append {
        return Ok(verdict);
    }
    let keys = Vec::from_iter(history.request_indexes_by_key.iter().map(|key| history.requests_at(key)));
    let offender = &history.requests[*contradiction.last().expect("a violation has an offender")];
    let failed_key = keys.iter().find(|key| key[0].key == offender.key).expect("each request has a key");
    let repairs = repairs(&history.model, failed_key, budget);
    for (position, model) in &repairs {
        if !keys.iter().all(|key| may_hold(model, key, budget)) {
            continue;
        }
        // A failed write that took effect is a common bug, and needs no coincidence to explain the value.
        let Some(line) = failed_write_seen_by(history, offender) else {
            return Err(common_value_error(*position, &history.model, model));
        };
        let flag = flag(&model.initial_value);
        history.notes.add(format!(
            "the write on line {line} had that value, but failed; if keys start with it, pass {flag}"
        ));
        return Ok(verdict);
    }
    // A key that was seen with the assumed value confirms it.
    let assumed = &history.model.initial_value;
    if keys.iter().any(|key| first_values(key).iter().any(|(_, value)| value == assumed)) {
        return Ok(verdict);
    }
    let is_repairable = |key: &Vec<&Request>| {
        may_hold(&history.model, key, budget) || !self::repairs(&history.model, key, budget).is_empty()
    };
    if let Some((position, _)) = repairs.first().filter(|_| keys.iter().all(is_repairable)) {
        return Err(ParseError::new(
            *position,
            "the verdict depends on whether each key starts with a value of its own",
            format!("if so, begin the history with a write of each; if not, pass {}", flag(assumed)),
        ));
    }
    // What a delete leaves would be a second guess.
    let has_deletes = history.requests.iter().any(|request| request.command == RegisterCommand::Delete);
    let [(_, value)] = &first_values(failed_key)[..] else { return Ok(verdict) };
    let model = RegisterModel { initial_value: value.clone(), ..history.model.clone() };
    if has_deletes || offender.result.as_ref() != Some(value) || !keys.iter().all(|key| fits(&model, key)) {
        return Ok(verdict);
    }
    let (likelier, assumed) = (value.abbreviated(), assumed.abbreviated());
    let note = format!("keys start as {likelier}, inferred from the reads; it also fails with {assumed}");
    let assumed_model = std::mem::replace(&mut history.model, model);
    let likelier_verdict = history.check(budget);
    if !matches!(likelier_verdict, CheckResult::Violated { .. }) {
        history.model = assumed_model;
        return Ok(verdict);
    }
    history.notes.add(note);
    Ok(likelier_verdict)
}

/// The line of a failed write that has the value which a request saw, and began before it completed.
fn failed_write_seen_by(history: &ImportedHistory, request: &Request) -> Option<usize> {
    let writes = history.failed_writes.iter().filter(|write| Some(write.line) <= request.completion_line);
    let mut writes = writes.filter(|write| write.key == request.key);
    writes.find(|write| request.result.as_ref() == Some(&write.value)).map(|write| write.line)
}

fn fits(model: &RegisterModel, key: &[&Request]) -> bool {
    model.validate_appends(key).is_ok()
}

/// An undecided search counts, because it has not shown a violation either.
fn may_hold(model: &RegisterModel, key: &[&Request], budget: u64) -> bool {
    fits(model, key) && !matches!(model.check_linearizability(key, budget), Ok(Some(_)))
}

/// The models with another initial value under which a key may hold, each with the operation that suggests it.
fn repairs(assumed: &RegisterModel, key: &[&Request], budget: u64) -> Vec<(Position, RegisterModel)> {
    let has_deletes = key.iter().any(|request| request.command == RegisterCommand::Delete);
    let mut models = Vec::new();
    for (position, value) in first_values(key).into_iter().filter(|(_, v)| *v != assumed.initial_value) {
        let model = RegisterModel { initial_value: value.clone(), ..assumed.clone() };
        if !assumed.is_deleted_given {
            models.push((position, RegisterModel { deleted_value: value, ..model.clone() }));
        }
        if assumed.is_deleted_given || has_deletes {
            models.push((position, model));
        }
    }
    models.retain(|(_, model)| may_hold(model, key, budget));
    models
}

/// The values that a key may have had before its first change, if any operation depends on that.
fn first_values(key: &[&Request]) -> Vec<(Position, ParsedValue)> {
    // An operation that starts later than this follows one that has seen or replaced the initial value.
    let first_completion =
        key.iter().filter(|request| !request.is_append()).filter_map(|request| request.completed_at).min();
    let early = key.iter().filter(|request| first_completion.is_none_or(|time| request.invoked_at < time));
    let mut values: Vec<(Position, ParsedValue)> = Vec::new();
    for request in early.clone() {
        let expected = match &request.command {
            RegisterCommand::Cas(expected, _) if request.completed_at.is_none() => Some(expected),
            RegisterCommand::Cas(..)
            | RegisterCommand::Get
            | RegisterCommand::Put(_)
            | RegisterCommand::Append(_)
            | RegisterCommand::Delete => None,
        };
        let Some(mut value) = request.result.as_ref().or(expected).cloned() else { continue };
        let mut suffixes = Vec::from_iter(early.clone().filter(|other| other.is_append()));
        suffixes.reverse();
        // An append that took effect twice must not pass for a part of the initial value.
        while let Some(rest) = suffixes.iter().find_map(|other| strip(&value, other.written_value()?)) {
            value = rest;
        }
        if values.iter().all(|(_, other)| *other != value) {
            values.push((request.position, value));
        }
        if values.len() == MAX_CANDIDATES {
            break;
        }
    }
    values
}

/// The value before an append of `suffix`, if it ends with that.
fn strip(value: &ParsedValue, suffix: &ParsedValue) -> Option<ParsedValue> {
    match (value, suffix) {
        (ParsedValue::String(text), ParsedValue::String(end)) if !end.is_empty() => {
            Some(ParsedValue::String(text.strip_suffix(&**end)?.into()))
        }
        (ParsedValue::List(items), _) => {
            Some(ParsedValue::List(items.strip_suffix(std::slice::from_ref(suffix))?.into()))
        }
        (_, _) => None,
    }
}

fn argument(value: &ParsedValue) -> String {
    printable(&shell_quote(&value.abbreviated()))
}

fn flag(initial_value: &ParsedValue) -> String {
    format!("--initial {}", argument(initial_value))
}

fn common_value_error(position: Position, assumed: &RegisterModel, other: &RegisterModel) -> ParseError {
    let message = format!(
        "no violation was found if keys start as {}, but there is one if they start as {}",
        other.initial_value.abbreviated(),
        assumed.initial_value.abbreviated()
    );
    let mut flags = flag(&other.initial_value);
    if other.deleted_value != other.initial_value {
        flags += &format!(" --deleted {}", argument(&other.deleted_value));
    }
    let help = format!("the verdict depends on that; pass {flags}, or {}", flag(&assumed.initial_value));
    ParseError::new(position, message, help)
}

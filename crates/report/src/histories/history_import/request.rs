//! One operation of a history, independent of the file format.

use super::Position;
use super::form::ParsedValue;
use crate::text::format::printable;

/// The operation that a client requested, with its arguments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RegisterCommand {
    Get,
    Put(ParsedValue),
    Append(ParsedValue),
    Cas(ParsedValue, ParsedValue),
    Delete,
}

/// A client operation from an imported history. Operations that definitely failed are not included.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub(super) position: Position,
    /// The line number of the operation's completion, if the file has a separate completion event.
    pub(super) completion_line: Option<usize>,
    /// The name of the client. Empty if the history does not name the client.
    pub(super) client: String,
    /// The key. Nil if the history has a single register.
    pub(super) key: ParsedValue,
    pub(super) command: RegisterCommand,
    pub(super) invoked_at: u64,
    pub(super) completed_at: Option<u64>,
    /// The value that a get or compare-and-set observed, or that an append produced. A put should return
    /// nothing, so a put with a result makes the history non-linearizable.
    pub(super) result: Option<ParsedValue>,
}

/// A write that definitely failed, so that no operation may see its value.
#[derive(Clone, Debug)]
pub(super) struct FailedWrite {
    pub(super) line: usize,
    pub(super) key: ParsedValue,
    pub(super) value: ParsedValue,
}

impl Request {
    /// The value that the operation stores or appends.
    pub(super) fn written_value(&self) -> Option<&ParsedValue> {
        match &self.command {
            RegisterCommand::Put(value) | RegisterCommand::Append(value) | RegisterCommand::Cas(_, value) => {
                Some(value)
            }
            RegisterCommand::Get | RegisterCommand::Delete => None,
        }
    }

    pub(super) fn is_append(&self) -> bool {
        matches!(self.command, RegisterCommand::Append(_))
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut ParsedValue> {
        let arguments = match &mut self.command {
            RegisterCommand::Get | RegisterCommand::Delete => [None, None],
            RegisterCommand::Put(value) | RegisterCommand::Append(value) => [Some(value), None],
            RegisterCommand::Cas(old_value, new_value) => [Some(old_value), Some(new_value)],
        };
        arguments.into_iter().flatten().chain(&mut self.result)
    }

    pub(super) fn key_name(&self) -> String {
        match &self.key {
            ParsedValue::Nil => "register".to_owned(),
            ParsedValue::String(text) if !text.is_empty() => printable(text),
            ParsedValue::Atom(word) if word.parse::<f64>().is_ok() => format!("k{word}"),
            ParsedValue::String(_)
            | ParsedValue::Atom(_)
            | ParsedValue::List(_)
            | ParsedValue::Map(_)
            | ParsedValue::Set(_)
            | ParsedValue::Tagged(_) => printable(&self.key.abbreviated()),
        }
    }

    /// Describes the operation and its outcome in one line.
    pub(super) fn describe(&self) -> String {
        let key = self.key_name();
        let command = match &self.command {
            RegisterCommand::Get => format!("get {key:.200}"),
            RegisterCommand::Put(new_value) => format!("put {key:.200} = {}", new_value.abbreviated()),
            RegisterCommand::Append(suffix) => format!("append {key:.200} + {}", suffix.abbreviated()),
            RegisterCommand::Cas(old_value, new_value) => {
                format!("cas {key:.200} {} -> {}", old_value.abbreviated(), new_value.abbreviated())
            }
            RegisterCommand::Delete => format!("delete {key:.200}"),
        };
        let outcome = match (&self.result, &self.command) {
            (None, _) if self.completed_at.is_none() => "outcome unknown".to_owned(),
            (None, _) => "ok".to_owned(),
            (Some(result), RegisterCommand::Cas(..)) => format!("found {}", result.abbreviated()),
            (Some(result), _) => format!("returned {}", result.abbreviated()),
        };
        printable(format!("{:.200} {command}, {outcome}", self.client).trim_start())
    }
}

/// Replaces each invocation and completion time with its rank among all events. At equal times,
/// invocations rank first, so that operations whose order is unknown count as concurrent.
pub(super) fn replace_times_with_ranks(requests: &mut [Request]) {
    let mut events: Vec<(bool, &mut u64)> = Vec::with_capacity(2 * requests.len());
    for Request { invoked_at, completed_at, .. } in requests {
        events.push((false, invoked_at));
        events.extend(completed_at.as_mut().map(|time| (true, time)));
    }
    events.sort_by_key(|(is_completion, time)| (**time, *is_completion));
    (1..).zip(events).for_each(|(rank, (_, time))| *time = rank);
}

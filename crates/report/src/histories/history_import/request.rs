//! One operation of a history, independent of the file format.

use super::Position;
use super::form::Form;
use crate::text::format::printable;

/// The operation that a client requested, with its arguments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Command {
    Get,
    Put(Form),
    Append(Form),
    Cas(Form, Form),
    Delete,
}

/// An operation that took effect, or may have.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub(super) position: Position,
    /// The line number of the completion, if it is a separate event.
    pub(super) completion_line: Option<usize>,
    /// The name of the client; empty if it is unknown.
    pub(super) client: String,
    /// The key. Nil if the history has a single register.
    pub(super) key: Form,
    pub(super) command: Command,
    pub(super) invoked: u64,
    pub(super) completed: Option<u64>,
    /// The value that a get or compare-and-set read, or that an append produced. A put has a result only
    /// if it returned an invalid one.
    pub(super) result: Option<Form>,
}

impl Request {
    /// The value that the operation stores or appends.
    pub(super) fn argument(&self) -> Option<&Form> {
        match &self.command {
            Command::Put(value) | Command::Append(value) | Command::Cas(_, value) => Some(value),
            Command::Get | Command::Delete => None,
        }
    }

    pub(super) fn is_append(&self) -> bool {
        matches!(self.command, Command::Append(_))
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut Form> {
        let arguments = match &mut self.command {
            Command::Get | Command::Delete => [None, None],
            Command::Put(value) | Command::Append(value) => [Some(value), None],
            Command::Cas(old, new) => [Some(old), Some(new)],
        };
        arguments.into_iter().flatten().chain(&mut self.result)
    }

    pub(super) fn key_name(&self) -> String {
        match &self.key {
            Form::Nil => "register".to_owned(),
            Form::Text(text) if !text.is_empty() => printable(text),
            Form::Atom(word) if word.parse::<f64>().is_ok() => format!("k{word}"),
            Form::Text(_) | Form::Atom(_) | Form::List(_) | Form::Map(_) | Form::Set(_) | Form::Tagged(_) => {
                printable(&self.key.abbreviated())
            }
        }
    }

    /// The operation and its outcome on one line.
    pub(super) fn describe(&self) -> String {
        let key = self.key_name();
        let command = match &self.command {
            Command::Get => format!("get {key:.200}"),
            Command::Put(new) => format!("put {key:.200} = {}", new.abbreviated()),
            Command::Append(suffix) => format!("append {key:.200} + {}", suffix.abbreviated()),
            Command::Cas(old, new) => {
                format!("cas {key:.200} {} -> {}", old.abbreviated(), new.abbreviated())
            }
            Command::Delete => format!("delete {key:.200}"),
        };
        let outcome = match (&self.result, &self.command) {
            (None, _) if self.completed.is_none() => "outcome unknown".to_owned(),
            (None, _) => "ok".to_owned(),
            (Some(result), Command::Cas(..)) => format!("found {}", result.abbreviated()),
            (Some(result), _) => format!("returned {}", result.abbreviated()),
        };
        printable(format!("{:.200} {command}, {outcome}", self.client).trim_start())
    }
}

/// Replaces times by positions among all events. At equal times invocations come first, so that operations
/// overlap if their order is unknown.
pub(super) fn rank_times(requests: &mut [Request]) {
    let mut events: Vec<(bool, &mut u64)> = Vec::with_capacity(2 * requests.len());
    for Request { invoked, completed, .. } in requests {
        events.push((false, invoked));
        events.extend(completed.as_mut().map(|time| (true, time)));
    }
    events.sort_by_key(|(is_completion, time)| (**time, *is_completion));
    (1..).zip(events).for_each(|(rank, (_, time))| *time = rank);
}

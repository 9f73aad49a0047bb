//! Defines the semantics of operations, and translates each key's operations for the
//! linearizability search.

use super::form::Form;
use super::notes::Notes;
use super::request::{Command, Request};
use super::{Options, ParseError};
use whitewater_check::linearize::Call;
use whitewater_check::linearize::imported::{Action, Op, Undecided, arithmetic_violation, violation};
use whitewater_check::operation::Operation;

/// The semantics of a history.
#[derive(Clone, Debug)]
pub(super) struct Model {
    pub(super) initial: Form,
    pub(super) deleted: Form,
    /// Whether append is the simulator's arithmetic append, in which case every value is a number.
    pub(super) arithmetic: bool,
}

impl Model {
    /// Takes the initial and deleted values from `options`, or infers them from the reads. `default` is
    /// the initial value of the file format.
    pub(super) fn infer(requests: &[Request], default: Form, options: &Options, notes: &mut Notes) -> Self {
        let initial = options.initial.clone().map(|literal| literal.0).unwrap_or_else(|| {
            let empty = [Form::Nil, Form::Text("".into()), Form::List([].into())];
            let candidates = if requests.iter().any(Request::is_append) { &empty[..] } else { &empty[..1] };
            let is_read =
                |value: &&Form| requests.iter().any(|request| request.result.as_ref() == Some(value));
            let initial = candidates.iter().find(is_read).unwrap_or(&default);
            if *initial != default {
                notes.add(format!(
                    "keys start as {initial}, inferred from the reads; --initial overrides this"
                ));
            }
            initial.clone()
        });
        let deleted = options.deleted.clone().map(|literal| literal.0).unwrap_or_else(|| {
            if !initial.is_nil() && requests.iter().any(|request| request.command == Command::Delete) {
                notes.add(format!(
                    "a deleted key reads as {}; --deleted overrides this",
                    initial.abbreviated()
                ));
            }
            initial.clone()
        });
        Self { initial, deleted, arithmetic: false }
    }

    /// Checks that the appends to a key can be applied to every value that it may hold.
    pub(super) fn validate(&self, requests: &[&Request]) -> Result<(), ParseError> {
        let encoding = self.encoding(requests);
        if self.arithmetic || encoding == Encoding::Opaque {
            return Ok(());
        }
        let matches_encoding = |value: &Form| {
            matches!(
                (value, encoding),
                (Form::Nil, _) | (Form::Text(_), Encoding::String) | (Form::List(_), Encoding::List)
            )
        };
        for request in requests {
            if let Some(value) = self.values(request).find(|value| !matches_encoding(value)) {
                let kind = if encoding == Encoding::List { "list" } else { "string" };
                let message = format!(
                    "{} has appends, but its value {} is not a {kind}",
                    request.key_name(),
                    value.abbreviated()
                );
                let help = "append adds a string to a string, or an element to a list";
                return Err(ParseError::new(request.position, message, help));
            }
        }
        Ok(())
    }

    /// Checks the operations of one key for linearizability; see [`violation`].
    pub(super) fn check(&self, requests: &[&Request], budget: u64) -> Result<Option<Vec<usize>>, Undecided> {
        let is_impossible =
            |request: &&Request| matches!(request.command, Command::Put(_)) && request.result.is_some();
        if let Some(put) = requests.iter().position(is_impossible) {
            return Ok(Some(vec![put]));
        }
        if self.arithmetic {
            let calls: Vec<Call> = requests.iter().map(|request| to_call(request)).collect();
            return arithmetic_violation(&calls, budget);
        }
        let encoding = self.encoding(requests);
        let operands = |request: &&Request| {
            let result = request.result.as_ref().and_then(|result| encoding.value(result));
            match &request.command {
                Command::Get => [result, None, None],
                Command::Put(new) => [result, encoding.value(new), None],
                Command::Delete => [result, encoding.value(&self.deleted), None],
                Command::Append(suffix) => [result, encoding.suffix(suffix), None],
                Command::Cas(old, new) => [result, encoding.value(new), encoding.value(old)],
            }
        };
        let operands: Vec<_> = requests.iter().map(operands).collect();
        let ops = requests.iter().zip(&operands).map(|(request, operands)| {
            let [result, new, old] = operands.each_ref().map(Option::as_deref);
            let action = match request.command {
                Command::Cas(..) if request.result.is_none() || result == old => Action::Swap(old, new),
                Command::Get | Command::Cas(..) => Action::Read(result),
                Command::Put(_) | Command::Delete => Action::Write(new),
                Command::Append(_) => Action::Append(new.unwrap_or(""), result.map(Some)),
            };
            Op::new(action, request.invoked, request.completed)
        });
        violation(encoding.value(&self.initial).as_deref(), &ops.collect::<Vec<_>>(), budget)
    }

    /// The values of the key that an operation refers to.
    fn values<'a>(&'a self, request: &'a Request) -> impl Iterator<Item = &'a Form> {
        let values = match &request.command {
            Command::Get => [None, None],
            Command::Put(new) => [Some(new), None],
            Command::Delete => [Some(&self.deleted), None],
            Command::Append(_) => [Some(&self.initial), None],
            Command::Cas(old, new) => [Some(old), Some(new)],
        };
        values.into_iter().flatten().chain(&request.result)
    }

    fn encoding(&self, requests: &[&Request]) -> Encoding {
        let implies_list = |request: &&Request| {
            request.is_append() && !matches!(request.command, Command::Append(Form::Text(_)))
                || self.values(request).any(|value| matches!(value, Form::List(_)))
        };
        match requests.iter().any(|request| request.is_append()) {
            false => Encoding::Opaque,
            true if requests.iter().any(implies_list) => Encoding::List,
            true => Encoding::String,
        }
    }
}

/// How the values of a key are encoded as strings, so that append is concatenation.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Encoding {
    /// The key has no appends.
    Opaque,
    String,
    List,
}

impl Encoding {
    fn value(self, value: &Form) -> Option<String> {
        match (self, value) {
            (_, Form::Nil) => None,
            (Self::String, Form::Text(text)) => Some(text.to_string()),
            (Self::List, Form::List(elements)) => {
                elements.iter().map(|element| self.suffix(element)).collect()
            }
            _ => Some(value.to_string()),
        }
    }

    fn suffix(self, value: &Form) -> Option<String> {
        if self == Self::List { Some(format!("{value} ")) } else { self.value(value) }
    }
}

fn to_call(request: &Request) -> Call {
    let number = |value: &Form| value.number().expect("an arithmetic history has only numbers");
    let (key, value) = (0, request.argument().map_or(0, number));
    let operation = match &request.command {
        Command::Get => Operation::Get { key },
        Command::Put(_) | Command::Delete => Operation::Put { key, value },
        Command::Append(_) => Operation::Append { key, value },
        Command::Cas(old, _) => Operation::CompareAndSet { key, expected: number(old), value },
    };
    let result = request.result.as_ref().map_or(0, number);
    Call { operation, invoked: request.invoked, answered: request.completed.map(|time| (time, result)) }
}

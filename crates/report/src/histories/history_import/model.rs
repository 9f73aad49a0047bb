//! Defines the semantics of operations, and translates each key's operations for the
//! linearizability search.

use super::form::ParsedValue;
use super::notes::ImportNotes;
use super::request::{RegisterCommand, Request};
use super::{Options, ParseError};
use whitewater_check::linearize::Call;
use whitewater_check::linearize::imported::{
    BudgetExhausted, RegisterAction, TimedOp, find_violation, find_violation_in_calls,
};
use whitewater_check::operation::Operation;

/// The semantics of the registers in a history: the initial value, the value after a delete, and the
/// meaning of append.
#[derive(Clone, Debug)]
pub(super) struct RegisterModel {
    pub(super) initial_value: ParsedValue,
    pub(super) deleted_value: ParsedValue,
    /// False if the initial value is a default, or was inferred.
    pub(super) is_initial_given: bool,
    pub(super) is_deleted_given: bool,
    /// Whether append computes `stored * constant + value`, as in the simulator, rather than
    /// concatenating. If true, every value is a number.
    pub(super) has_arithmetic_append: bool,
}

impl RegisterModel {
    /// Takes the initial and deleted values from `options`, or infers them from the reads. `format_initial_value` is
    /// the initial value of the file format.
    pub(super) fn infer(
        requests: &[Request],
        format_initial_value: ParsedValue,
        options: &Options,
        notes: &mut ImportNotes,
    ) -> Self {
        let initial_value = options.initial.clone().map(|literal| literal.0).unwrap_or_else(|| {
            let empty_values =
                [ParsedValue::Nil, ParsedValue::String("".into()), ParsedValue::List([].into())];
            let candidates =
                if requests.iter().any(Request::is_append) { &empty_values[..] } else { &empty_values[..1] };
            let is_returned_by_read =
                |value: &&ParsedValue| requests.iter().any(|request| request.result.as_ref() == Some(value));
            let initial_value = candidates.iter().find(is_returned_by_read).unwrap_or(&format_initial_value);
            if *initial_value != format_initial_value {
                notes.add(format!(
                    "keys start as {initial_value}, inferred from the reads; --initial overrides this"
                ));
            }
            initial_value.clone()
        });
        let deleted_value = options.deleted.clone().map(|literal| literal.0).unwrap_or_else(|| {
            if !initial_value.is_nil()
                && requests.iter().any(|request| request.command == RegisterCommand::Delete)
            {
                notes.add(format!(
                    "a deleted key reads as {}; --deleted overrides this",
                    initial_value.abbreviated()
                ));
            }
            initial_value.clone()
        });
        Self {
            initial_value,
            deleted_value,
            is_initial_given: options.initial.is_some(),
            is_deleted_given: options.deleted.is_some(),
            has_arithmetic_append: false,
        }
    }

    /// Checks that, if a key has appends, all values of the key have the type (string or list) that the
    /// appends require.
    pub(super) fn validate_appends(&self, requests: &[&Request]) -> Result<(), ParseError> {
        let encoding = self.choose_encoding(requests);
        if self.has_arithmetic_append || encoding == ValueEncoding::Opaque {
            return Ok(());
        }
        let matches_encoding = |value: &ParsedValue| {
            matches!(
                (value, encoding),
                (ParsedValue::Nil, _)
                    | (ParsedValue::String(_), ValueEncoding::String)
                    | (ParsedValue::List(_), ValueEncoding::List)
            )
        };
        for request in requests {
            if let Some(value) = self.referenced_values(request).find(|value| !matches_encoding(value)) {
                let expected_type = if encoding == ValueEncoding::List { "list" } else { "string" };
                let message = format!(
                    "{} has appends, but its value {} is not a {expected_type}",
                    request.key_name(),
                    value.abbreviated()
                );
                let help = "append adds a string to a string, or an element to a list";
                return Err(ParseError::new(request.position, message, help));
            }
        }
        Ok(())
    }

    /// Checks the operations of one key for linearizability; see [`find_violation`].
    pub(super) fn check_linearizability(
        &self,
        requests: &[&Request],
        max_search_steps: u64,
    ) -> Result<Option<Vec<usize>>, BudgetExhausted> {
        let is_put_with_result = |request: &&Request| {
            matches!(request.command, RegisterCommand::Put(_)) && request.result.is_some()
        };
        if let Some(put_index) = requests.iter().position(is_put_with_result) {
            return Ok(Some(vec![put_index]));
        }
        if self.has_arithmetic_append {
            let calls: Vec<Call> = requests.iter().map(|request| to_call(request)).collect();
            return find_violation_in_calls(&calls, max_search_steps);
        }
        let encoding = self.choose_encoding(requests);
        let encode_operands = |request: &&Request| {
            let result = request.result.as_ref().and_then(|result| encoding.encode_value(result));
            match &request.command {
                RegisterCommand::Get => [result, None, None],
                RegisterCommand::Put(new_value) => [result, encoding.encode_value(new_value), None],
                RegisterCommand::Delete => [result, encoding.encode_value(&self.deleted_value), None],
                RegisterCommand::Append(suffix) => [result, encoding.encode_suffix(suffix), None],
                RegisterCommand::Cas(old_value, new_value) => {
                    [result, encoding.encode_value(new_value), encoding.encode_value(old_value)]
                }
            }
        };
        let operands: Vec<_> = requests.iter().map(encode_operands).collect();
        let ops = requests.iter().zip(&operands).map(|(request, operands)| {
            let [result, new_value, old_value] = operands.each_ref().map(Option::as_deref);
            let action = match request.command {
                RegisterCommand::Cas(..) if request.result.is_none() || result == old_value => {
                    RegisterAction::Swap(old_value, new_value)
                }
                RegisterCommand::Get | RegisterCommand::Cas(..) => RegisterAction::Read(result),
                RegisterCommand::Put(_) | RegisterCommand::Delete => RegisterAction::Write(new_value),
                RegisterCommand::Append(_) => {
                    RegisterAction::Append(new_value.unwrap_or(""), result.map(Some))
                }
            };
            TimedOp::new(action, request.invoked_at, request.completed_at)
        });
        find_violation(
            encoding.encode_value(&self.initial_value).as_deref(),
            &ops.collect::<Vec<_>>(),
            max_search_steps,
        )
    }

    /// Returns the register values that an operation writes, expects or returns. For an append, these
    /// include the initial value but not the appended suffix.
    fn referenced_values<'a>(&'a self, request: &'a Request) -> impl Iterator<Item = &'a ParsedValue> {
        let values = match &request.command {
            RegisterCommand::Get => [None, None],
            RegisterCommand::Put(new_value) => [Some(new_value), None],
            RegisterCommand::Delete => [Some(&self.deleted_value), None],
            RegisterCommand::Append(_) => [Some(&self.initial_value), None],
            RegisterCommand::Cas(old_value, new_value) => [Some(old_value), Some(new_value)],
        };
        values.into_iter().flatten().chain(&request.result)
    }

    fn choose_encoding(&self, requests: &[&Request]) -> ValueEncoding {
        let uses_list_values = |request: &&Request| {
            request.is_append() && !matches!(request.command, RegisterCommand::Append(ParsedValue::String(_)))
                || self.referenced_values(request).any(|value| matches!(value, ParsedValue::List(_)))
        };
        match requests.iter().any(|request| request.is_append()) {
            false => ValueEncoding::Opaque,
            true if requests.iter().any(uses_list_values) => ValueEncoding::List,
            true => ValueEncoding::String,
        }
    }
}

/// How the values of one key are converted to strings for the linearizability checker, which
/// models an append as string concatenation.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ValueEncoding {
    /// The key has no appends, so values are only compared for equality.
    Opaque,
    String,
    List,
}

impl ValueEncoding {
    fn encode_value(self, value: &ParsedValue) -> Option<String> {
        match (self, value) {
            (_, ParsedValue::Nil) => None,
            (Self::String, ParsedValue::String(text)) => Some(text.to_string()),
            (Self::List, ParsedValue::List(elements)) => {
                elements.iter().map(|element| self.encode_suffix(element)).collect()
            }
            _ => Some(value.to_string()),
        }
    }

    fn encode_suffix(self, value: &ParsedValue) -> Option<String> {
        if self == Self::List { Some(format!("{value} ")) } else { self.encode_value(value) }
    }
}

fn to_call(request: &Request) -> Call {
    let to_number = |value: &ParsedValue| value.as_u64().expect("an arithmetic history has only numbers");
    let (key, value) = (0, request.written_value().map_or(0, to_number));
    let operation = match &request.command {
        RegisterCommand::Get => Operation::Get { key },
        RegisterCommand::Put(_) | RegisterCommand::Delete => Operation::Put { key, value },
        RegisterCommand::Append(_) => Operation::Append { key, value },
        RegisterCommand::Cas(old_value, _) => {
            Operation::CompareAndSet { key, expected: to_number(old_value), value }
        }
    };
    let result = request.result.as_ref().map_or(0, to_number);
    Call { operation, invoked: request.invoked_at, answered: request.completed_at.map(|time| (time, result)) }
}

//! Reads the format `whitewater/history`: a header, then one JSON object for each operation.

use super::form::Form;
use super::model::Model;
use super::notes::Notes;
use super::request::{Command, Request};
use super::{ImportedHistory, Options, ParseError, Position};
use crate::histories::history_export::{FORMAT, VERSION};
use std::collections::{BTreeMap, BTreeSet};

const HEADER_HELP: &str =
    r#"begin with the line {"format": "whitewater/history", "version": 1, "line": "header"}"#;

/// The fields of an operation.
const KNOWN_FIELDS: [&str; 15] = [
    "line",
    "client",
    "serial",
    "operation",
    "key",
    "expected",
    "value",
    "invoked_ns",
    "invoked_order",
    "answered_ns",
    "answered_order",
    "result",
    "node",
    "index",
    "read_at",
];

/// Accumulates a history in the native format, line by line.
#[derive(Default)]
pub(super) struct HistoryBuilder {
    requests: Vec<Request>,
    notes: Notes,
    /// The position of the last line read.
    last_position: Option<Position>,
    /// Whether `--history` wrote the file.
    is_simulated: bool,
    has_verdict: bool,
    /// Whether times are given as `invoked_order`.
    ordered: Option<bool>,
    /// Unknown fields seen on operations that have a completion field.
    metadata_fields: BTreeSet<String>,
    /// Unknown fields seen on operations without a completion field, with their first position. Each
    /// could be a misspelled completion field.
    suspect_fields: BTreeMap<String, Position>,
}

impl HistoryBuilder {
    pub(super) fn add(&mut self, position: Position, line: &Form) -> Result<(), ParseError> {
        let error = |message: &str, help: &str| Err(ParseError::new(position, message, help));
        let is_first = self.last_position.replace(position).is_none();
        if is_first {
            check_header(line, position)?;
            self.is_simulated =
                ["scenario", "seed", "operations"].iter().all(|name| line.get(name).is_some());
        }
        let label_help = r#"give each operation the field "line": "operation""#;
        match line.get("line").and_then(Form::name) {
            Some("operation") => return self.add_operation(position, line),
            None => return error("the field `line` is missing", label_help),
            Some(kind) if line.get("operation").is_some() => {
                return error(&format!("this operation is labelled `{kind}`"), label_help);
            }
            Some("header") if is_first => {}
            Some("header") if self.is_simulated => {
                return error("a second history begins here", "judge each run separately");
            }
            Some("header") => {
                check_header(line, position)?;
                self.notes.count("further headers, read as parts of one history", position);
            }
            Some("verdict") => self.has_verdict = true,
            Some(other) => {
                let help = "`line` is `header`, `operation` or `verdict`";
                return error(&format!("unknown line type `{other}`"), help);
            }
        }
        Ok(())
    }

    fn add_operation(&mut self, position: Position, line: &Form) -> Result<(), ParseError> {
        let ordered = line.get_non_nil("invoked_order").is_some();
        if *self.ordered.get_or_insert(ordered) != ordered {
            let message = "some operations have `invoked_order` and others do not";
            return Err(ParseError::new(position, message, "give it for all operations, or for none"));
        }
        let has_completion = line.get("answered_order").or(line.get("answered_ns")).is_some();
        for (name, _) in line.fields().filter(|(name, _)| !KNOWN_FIELDS.contains(name)) {
            self.notes.ignore_field(name);
            match has_completion {
                true => _ = self.metadata_fields.insert(name.to_owned()),
                false => _ = self.suspect_fields.entry(name.to_owned()).or_insert(position),
            }
        }
        let key = line
            .get_non_nil("key")
            .ok_or_else(|| missing_field(position, "key", "a key is a number or a string"))?;
        let command = parse_command(line, position)?;
        let (invoked, completed) = parse_times(line, position, ordered)?;
        let result = if completed.is_some() { self.parse_result(line, position, &command)? } else { None };
        let client = match ["client", "serial"].map(|name| line.get(name).and_then(Form::name)) {
            [None, _] => String::new(),
            [Some(client), _] if client.parse::<u64>().is_err() => client.to_owned(),
            [Some(client), None] => format!("c{client}"),
            [Some(client), Some(serial)] => format!("c{client}#{serial}"),
        };
        let key = key.clone();
        self.requests.push(Request {
            position,
            completion_line: None,
            client,
            key,
            command,
            invoked,
            completed,
            result,
        });
        Ok(())
    }

    /// The result of a completed operation.
    fn parse_result(
        &self,
        line: &Form,
        position: Position,
        command: &Command,
    ) -> Result<Option<Form>, ParseError> {
        // The result of a compare-and-set already says whether it succeeded.
        let has_outcome = matches!(command, Command::Cas(..)) && line.get_non_nil("result").is_some();
        let failure = line.fields().find(|&(name, value)| reports_failure(name, value));
        if let Some((name, value)) = failure.filter(|_| !has_outcome) {
            let message = format!("`{name}` is {}, but a completion time means success", value.abbreviated());
            let help = "omit an operation that failed; if its outcome is unknown, set the time to null";
            return Err(ParseError::new(position, message, help));
        }
        let is_flag = |value: &Form| matches!(value, Form::Atom(word) if matches!(&**word, "true" | "false"));
        let result_help = "`result` is the value that the operation found";
        let invalid =
            |result: &Form, help| Err(ParseError::new(position, format!("`result` is {result}"), help));
        match (command, line.get("result")) {
            (Command::Get | Command::Cas(..), None) => Err(missing_field(position, "result", result_help)),
            (Command::Cas(_, new), Some(result)) if is_flag(result) && !is_flag(new) => {
                invalid(result, result_help)
            }
            (Command::Get | Command::Cas(..), result) => Ok(result.cloned()),
            (_, None | Some(Form::Nil)) => Ok(None),
            (Command::Append(_), result) => Ok(result.cloned()),
            (_, Some(result)) if result.number() == Some(0) => Ok(None),
            (Command::Put(_), result) if self.is_simulated => Ok(result.cloned()),
            (_, Some(result)) => invalid(result, "a put or delete returns nothing: omit `result`"),
        }
    }

    pub(super) fn finish(mut self, options: &Options) -> Result<ImportedHistory, ParseError> {
        self.check_complete()?;
        let Self { mut requests, mut notes, is_simulated, .. } = self;
        let (mut options, zero) = (options.clone(), Form::Atom("0".into()));
        let has_appends = requests.iter().any(Request::is_append);
        let numeric = requests.iter_mut().all(|request| {
            let lacks_result = request.is_append() && request.completed.is_some() && request.result.is_none();
            let is_numeric = |value: &mut Form| value.number().is_some() || value.is_nil() && !has_appends;
            !lacks_result && request.values_mut().all(is_numeric)
        });
        let overrides = [&mut options.initial, &mut options.deleted]
            .into_iter()
            .flatten()
            .map(|value| &mut value.0)
            .collect::<Vec<_>>();
        let arithmetic = numeric && has_appends && overrides.iter().all(|value| value.number() == Some(0));
        let numeric = numeric && (!has_appends || arithmetic);
        if numeric {
            // Writers quote numbers that a float cannot hold.
            for value in requests.iter_mut().flat_map(Request::values_mut).chain(overrides) {
                if let Some(number) = value.number() {
                    *value = Form::Atom(number.to_string().into());
                }
            }
        }
        if arithmetic && !is_simulated {
            notes.add(
                "all values are numbers, so append is the simulator's arithmetic; --initial '' concatenates",
            );
        }
        let model = Model::infer(&requests, if numeric { zero } else { Form::Nil }, &options, &mut notes);
        ImportedHistory::new(requests, Model { arithmetic, ..model }, notes)
    }

    /// Checks that the file is not truncated and that no completion field is misspelled.
    fn check_complete(&mut self) -> Result<(), ParseError> {
        let suspect_fields =
            self.suspect_fields.iter().filter(|(name, _)| !self.metadata_fields.contains(*name));
        if let Some((name, &position)) = suspect_fields.min_by_key(|&(_, position)| position) {
            let message = format!("unknown field `{name}` in an operation without a completion time");
            let help =
                "the completion is `answered_ns` or `answered_order`; set it to null if there was none";
            return Err(ParseError::new(position, message, help));
        }
        let Some(last) = self.last_position.filter(|_| self.is_simulated) else { return Ok(()) };
        if !self.has_verdict {
            let message = "the file is truncated: a history from `--history` ends with a `verdict` line";
            return Err(ParseError::new(last, message, "write or copy the file again"));
        }
        let event_numbers =
            self.requests.iter().flat_map(|request| [Some(request.invoked), request.completed]).flatten();
        if let lost @ 1.. =
            event_numbers.clone().max().unwrap_or(0).saturating_sub(event_numbers.count() as u64)
        {
            self.notes.add(format!(
                "invocations and completions of the run that are missing from the file: {lost}"
            ));
        }
        Ok(())
    }
}

/// Returns true if a field outside the format says that the operation did not succeed.
fn reports_failure(name: &str, value: &Form) -> bool {
    let text = || value.name().unwrap_or("error").to_ascii_lowercase();
    let failure_prefixes = ["false", "fail", "err", "time", "unknown", "info"];
    match name {
        _ if value.is_nil() => false,
        "error" | "err" | "failed" | "timed_out" => !matches!(&*text(), "" | "false" | "0" | "ok" | "none"),
        "ok" | "success" | "status" | "outcome" | "type" => {
            failure_prefixes.iter().any(|word| text().starts_with(word))
        }
        _ => false,
    }
}

fn missing_field(position: Position, field: &str, help: &str) -> ParseError {
    ParseError::new(position, format!("the field `{field}` is missing"), help)
}

fn check_header(line: &Form, position: Position) -> Result<(), ParseError> {
    match (line.get("format").and_then(Form::name), line.get_non_nil("version")) {
        (Some(FORMAT), Some(version)) if version.number() == Some(VERSION.into()) => Ok(()),
        (Some(FORMAT), Some(version)) => {
            let message = format!("unsupported format version {version}");
            Err(ParseError::new(position, message, format!("this whitewater reads version {VERSION}")))
        }
        (Some(FORMAT), None) => Err(missing_field(position, "version", HEADER_HELP)),
        (Some(other), _) => {
            Err(ParseError::new(position, format!("`{other}` is not a history"), HEADER_HELP))
        }
        (None, _) => {
            let help = format!("{HEADER_HELP}, or use Jepsen's fields `process`, `type`, `f` and `value`");
            Err(ParseError::new(position, "the file does not begin with a header", help))
        }
    }
}

fn parse_command(line: &Form, position: Position) -> Result<Command, ParseError> {
    let help = "`operation` is `get`, `put`, `append`, `compare_and_set` or `delete`";
    let name = line
        .get("operation")
        .and_then(Form::name)
        .ok_or_else(|| missing_field(position, "operation", help))?;
    let value = || {
        line.get_non_nil("value")
            .cloned()
            .ok_or_else(|| missing_field(position, "value", "give the value to write"))
    };
    let expected = || {
        line.get("expected").cloned().ok_or_else(|| missing_field(position, "expected", "give the old value"))
    };
    let (command, unused): (_, &[&str]) = match name {
        "get" if line.get("value") == line.get("result") => (Command::Get, &["expected"]),
        "get" => (Command::Get, &["expected", "value"]),
        "delete" => (Command::Delete, &["expected", "value"]),
        "put" => (Command::Put(value()?), &["expected"]),
        "append" => (Command::Append(value()?), &["expected"]),
        "compare_and_set" => (Command::Cas(expected()?, value()?), &[]),
        _ => return Err(ParseError::new(position, format!("`{name}` is not an operation"), help)),
    };
    // A writer that serializes one struct for all operations leaves zeros in the unused fields.
    let is_set = |value: &Form| !matches!(value.name(), Some("" | "0"));
    match unused.iter().find(|field| line.get_non_nil(field).is_some_and(is_set)) {
        None => Ok(command),
        Some(field) => {
            let help = "a get returns its value in `result`; a conditional write is `compare_and_set`";
            Err(ParseError::new(position, format!("`{name}` takes no `{field}`"), help))
        }
    }
}

/// Parses the invocation time and, if there is one, the completion time of an operation.
fn parse_times(line: &Form, position: Position, ordered: bool) -> Result<(u64, Option<u64>), ParseError> {
    let [start, end] =
        if ordered { ["invoked_order", "answered_order"] } else { ["invoked_ns", "answered_ns"] };
    let time = |name| {
        let invalid = |time| {
            ParseError::new(position, format!("`{name}` is {time}"), "use an integer from 0 to 2^64 - 1")
        };
        line.get_non_nil(name).map(|time| time.number().ok_or_else(|| invalid(time))).transpose()
    };
    let help = "give the time of the invocation, or `invoked_order`, its position among all events";
    let invoked = time(start)?.ok_or_else(|| missing_field(position, start, help))?;
    match time(end)? {
        None if ["result", "answered_ns", "answered_order"]
            .iter()
            .any(|name| line.get_non_nil(name).is_some()) =>
        {
            Err(missing_field(position, end, &format!("a completed operation with `{start}` needs `{end}`")))
        }
        Some(completed) if completed < invoked || ordered && completed == invoked => {
            let message = format!("`{end}` is {completed}, and `{start}` is {invoked}");
            Err(ParseError::new(position, message, "an operation completes after it is invoked"))
        }
        completed => Ok((invoked, completed)),
    }
}

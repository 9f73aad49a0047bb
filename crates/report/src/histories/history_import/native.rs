//! Reads the format `whitewater/history`: a header, then one JSON object for each operation.

use super::form::ParsedValue;
use super::model::RegisterModel;
use super::notes::ImportNotes;
use super::request::{RegisterCommand, Request};
use super::{ImportedHistory, Options, ParseError, Position};
use crate::histories::history_export::{FORMAT_NAME, FORMAT_VERSION};
use std::collections::{BTreeMap, BTreeSet};

const HEADER_HELP: &str =
    r#"begin with the line {"format": "whitewater/history", "version": 1, "line": "header"}"#;

/// The JSON fields that the `whitewater/history` format defines for an operation.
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

/// Builds a history from the lines of a file in the `whitewater/history` format.
#[derive(Default)]
pub(super) struct HistoryBuilder {
    requests: Vec<Request>,
    notes: ImportNotes,
    /// The position of the last line read.
    last_position: Option<Position>,
    /// Whether the simulator wrote the file (with `--history`), as opposed to an external tool.
    is_from_simulator: bool,
    has_verdict_line: bool,
    /// Whether the file orders operations by sequence number (`invoked_order`) rather than by
    /// timestamp (`invoked_ns`). `None` until the first operation is read.
    uses_sequence_numbers: Option<bool>,
    /// Unknown fields seen on operations that have a completion field.
    metadata_fields: BTreeSet<String>,
    /// Unknown fields of operations that have no completion time, each with its first position in the
    /// file. Such a field could be a misspelling of `answered_ns` or `answered_order`.
    possibly_misspelled_fields: BTreeMap<String, Position>,
}

impl HistoryBuilder {
    pub(super) fn add_line(&mut self, position: Position, line: &ParsedValue) -> Result<(), ParseError> {
        let line_error = |message: &str, help: &str| Err(ParseError::new(position, message, help));
        let is_first_line = self.last_position.replace(position).is_none();
        if is_first_line {
            check_header(line, position)?;
            self.is_from_simulator =
                ["scenario", "seed", "operations"].iter().all(|name| line.get(name).is_some());
        }
        let line_type_help = r#"give each operation the field "line": "operation""#;
        match line.get("line").and_then(ParsedValue::as_name) {
            Some("operation") => return self.add_operation(position, line),
            None => return line_error("the field `line` is missing", line_type_help),
            Some(line_type) if line.get("operation").is_some() => {
                return line_error(&format!("this operation is labelled `{line_type}`"), line_type_help);
            }
            Some("header") if is_first_line => {}
            Some("header") if self.is_from_simulator => {
                return line_error("a second history begins here", "judge each run separately");
            }
            Some("header") => {
                check_header(line, position)?;
                self.notes.add_counted_note("further headers, read as parts of one history", position);
            }
            Some("verdict") => self.has_verdict_line = true,
            Some(line_type) => {
                let help = "`line` is `header`, `operation` or `verdict`";
                return line_error(&format!("unknown line type `{line_type}`"), help);
            }
        }
        Ok(())
    }

    fn add_operation(&mut self, position: Position, line: &ParsedValue) -> Result<(), ParseError> {
        let uses_sequence_numbers = line.get_non_nil("invoked_order").is_some();
        if *self.uses_sequence_numbers.get_or_insert(uses_sequence_numbers) != uses_sequence_numbers {
            let message = "some operations have `invoked_order` and others do not";
            return Err(ParseError::new(position, message, "give it for all operations, or for none"));
        }
        let has_completion = line.get("answered_order").or(line.get("answered_ns")).is_some();
        for (name, _) in line.fields().filter(|(name, _)| !KNOWN_FIELDS.contains(name)) {
            self.notes.record_ignored_field(name);
            match has_completion {
                true => _ = self.metadata_fields.insert(name.to_owned()),
                false => _ = self.possibly_misspelled_fields.entry(name.to_owned()).or_insert(position),
            }
        }
        let key = line
            .get_non_nil("key")
            .ok_or_else(|| missing_field_error(position, "key", "a key is a number or a string"))?;
        let command = parse_command(line, position)?;
        let (invoked_at, completed_at) = parse_times(line, position, uses_sequence_numbers)?;
        let result = if completed_at.is_some() { self.parse_result(line, position, &command)? } else { None };
        let client = match ["client", "serial"].map(|name| line.get(name).and_then(ParsedValue::as_name)) {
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
            invoked_at,
            completed_at,
            result,
        });
        Ok(())
    }

    /// Parses and validates the `result` field of a completed operation.
    fn parse_result(
        &self,
        line: &ParsedValue,
        position: Position,
        command: &RegisterCommand,
    ) -> Result<Option<ParsedValue>, ParseError> {
        // The result of a compare-and-set already says whether it succeeded.
        let is_cas_with_result =
            matches!(command, RegisterCommand::Cas(..)) && line.get_non_nil("result").is_some();
        let failure_field = line.fields().find(|&(name, value)| reports_failure(name, value));
        if let Some((name, value)) = failure_field.filter(|_| !is_cas_with_result) {
            let message = format!("`{name}` is {}, but a completion time means success", value.abbreviated());
            let help = "omit an operation that failed; if its outcome is unknown, set the time to null";
            return Err(ParseError::new(position, message, help));
        }
        let is_boolean = |value: &ParsedValue| matches!(value, ParsedValue::Atom(word) if matches!(&**word, "true" | "false"));
        let result_help = "`result` is the value that the operation found";
        let invalid_result = |result: &ParsedValue, help| {
            Err(ParseError::new(position, format!("`result` is {result}"), help))
        };
        match (command, line.get("result")) {
            (RegisterCommand::Get | RegisterCommand::Cas(..), None) => {
                Err(missing_field_error(position, "result", result_help))
            }
            (RegisterCommand::Cas(_, new_value), Some(result))
                if is_boolean(result) && !is_boolean(new_value) =>
            {
                invalid_result(result, result_help)
            }
            (RegisterCommand::Get | RegisterCommand::Cas(..), result) => Ok(result.cloned()),
            (_, None | Some(ParsedValue::Nil)) => Ok(None),
            (RegisterCommand::Append(_), result) => Ok(result.cloned()),
            (_, Some(result)) if result.as_u64() == Some(0) => Ok(None),
            (RegisterCommand::Put(_), result) if self.is_from_simulator => Ok(result.cloned()),
            (_, Some(result)) => invalid_result(result, "a put or delete returns nothing: omit `result`"),
        }
    }

    pub(super) fn finish(mut self, options: &Options) -> Result<ImportedHistory, ParseError> {
        self.check_file_complete()?;
        let Self { mut requests, mut notes, is_from_simulator, .. } = self;
        let (mut options, zero) = (options.clone(), ParsedValue::Atom("0".into()));
        let has_appends = requests.iter().any(Request::is_append);
        let all_numeric = requests.iter_mut().all(|request| {
            let lacks_result =
                request.is_append() && request.completed_at.is_some() && request.result.is_none();
            let is_numeric =
                |value: &mut ParsedValue| value.as_u64().is_some() || value.is_nil() && !has_appends;
            !lacks_result && request.values_mut().all(is_numeric)
        });
        let initial_and_deleted = [&mut options.initial, &mut options.deleted]
            .into_iter()
            .flatten()
            .map(|value| &mut value.0)
            .collect::<Vec<_>>();
        let uses_arithmetic_append =
            all_numeric && has_appends && initial_and_deleted.iter().all(|value| value.as_u64() == Some(0));
        let all_numeric = all_numeric && (!has_appends || uses_arithmetic_append);
        if all_numeric {
            // JSON writers quote integers that are too large for a float, so treat "7" and 7 as the same value.
            for value in requests.iter_mut().flat_map(Request::values_mut).chain(initial_and_deleted) {
                if let Some(number) = value.as_u64() {
                    *value = ParsedValue::Atom(number.to_string().into());
                }
            }
        }
        if uses_arithmetic_append && !is_from_simulator {
            notes.add(
                "all values are numbers, so append is the simulator's arithmetic; --initial '' concatenates",
            );
        }
        let model = RegisterModel::infer(
            &requests,
            if all_numeric { zero } else { ParsedValue::Nil },
            &options,
            &mut notes,
        );
        ImportedHistory::new(
            requests,
            RegisterModel {
                has_arithmetic_append: uses_arithmetic_append,
                is_initial_given: model.is_initial_given || is_from_simulator,
                ..model
            },
            notes,
        )
    }

    /// Checks that the file is not truncated and that no completion field is misspelled.
    fn check_file_complete(&mut self) -> Result<(), ParseError> {
        let misspelled_fields =
            self.possibly_misspelled_fields.iter().filter(|(name, _)| !self.metadata_fields.contains(*name));
        if let Some((name, &position)) = misspelled_fields.min_by_key(|&(_, position)| position) {
            let message = format!("unknown field `{name}` in an operation without a completion time");
            let help =
                "the completion is `answered_ns` or `answered_order`; set it to null if there was none";
            return Err(ParseError::new(position, message, help));
        }
        let Some(last_position) = self.last_position.filter(|_| self.is_from_simulator) else {
            return Ok(());
        };
        if !self.has_verdict_line {
            let message = "the file is truncated: a history from `--history` ends with a `verdict` line";
            return Err(ParseError::new(last_position, message, "write or copy the file again"));
        }
        let sequence_numbers = self
            .requests
            .iter()
            .flat_map(|request| [Some(request.invoked_at), request.completed_at])
            .flatten();
        if let missing_event_count @ 1.. =
            sequence_numbers.clone().max().unwrap_or(0).saturating_sub(sequence_numbers.count() as u64)
        {
            self.notes.add(format!(
                "invocations and completions of the run that are missing from the file: {missing_event_count}"
            ));
        }
        Ok(())
    }
}

/// Returns true if a nonstandard field, such as `error` or `status`, says that the operation failed.
fn reports_failure(name: &str, value: &ParsedValue) -> bool {
    let lowercase_value = || value.as_name().unwrap_or("error").to_ascii_lowercase();
    let failure_prefixes = ["false", "fail", "err", "time", "unknown", "info"];
    match name {
        _ if value.is_nil() => false,
        "error" | "err" | "failed" | "timed_out" => {
            !matches!(&*lowercase_value(), "" | "false" | "0" | "ok" | "none")
        }
        "ok" | "success" | "status" | "outcome" | "type" => {
            failure_prefixes.iter().any(|prefix| lowercase_value().starts_with(prefix))
        }
        _ => false,
    }
}

fn missing_field_error(position: Position, field: &str, help: &str) -> ParseError {
    ParseError::new(position, format!("the field `{field}` is missing"), help)
}

fn check_header(line: &ParsedValue, position: Position) -> Result<(), ParseError> {
    match (line.get("format").and_then(ParsedValue::as_name), line.get_non_nil("version")) {
        (Some(FORMAT_NAME), Some(version)) if version.as_u64() == Some(FORMAT_VERSION.into()) => Ok(()),
        (Some(FORMAT_NAME), Some(version)) => {
            let message = format!("unsupported format version {version}");
            Err(ParseError::new(position, message, format!("this whitewater reads version {FORMAT_VERSION}")))
        }
        (Some(FORMAT_NAME), None) => Err(missing_field_error(position, "version", HEADER_HELP)),
        (Some(other_format), _) => {
            Err(ParseError::new(position, format!("`{other_format}` is not a history"), HEADER_HELP))
        }
        (None, _) => {
            let help = format!("{HEADER_HELP}, or use Jepsen's fields `process`, `type`, `f` and `value`");
            Err(ParseError::new(position, "the file does not begin with a header", help))
        }
    }
}

fn parse_command(line: &ParsedValue, position: Position) -> Result<RegisterCommand, ParseError> {
    let help = "`operation` is `get`, `put`, `append`, `compare_and_set` or `delete`";
    let name = line
        .get("operation")
        .and_then(ParsedValue::as_name)
        .ok_or_else(|| missing_field_error(position, "operation", help))?;
    let parse_value = || {
        line.get_non_nil("value")
            .cloned()
            .ok_or_else(|| missing_field_error(position, "value", "give the value to write"))
    };
    let parse_expected = || {
        line.get("expected")
            .cloned()
            .ok_or_else(|| missing_field_error(position, "expected", "give the old value"))
    };
    let (command, unused_fields): (_, &[&str]) = match name {
        "get" if line.get("value") == line.get("result") => (RegisterCommand::Get, &["expected"]),
        "get" => (RegisterCommand::Get, &["expected", "value"]),
        "delete" => (RegisterCommand::Delete, &["expected", "value"]),
        "put" => (RegisterCommand::Put(parse_value()?), &["expected"]),
        "append" => (RegisterCommand::Append(parse_value()?), &["expected"]),
        "compare_and_set" => (RegisterCommand::Cas(parse_expected()?, parse_value()?), &[]),
        _ => return Err(ParseError::new(position, format!("`{name}` is not an operation"), help)),
    };
    // A tool that serializes all operations from one struct leaves zeros or empty strings in the unused
    // fields, so such values count as unset.
    let is_set = |value: &ParsedValue| !matches!(value.as_name(), Some("" | "0"));
    match unused_fields.iter().find(|field| line.get_non_nil(field).is_some_and(is_set)) {
        None => Ok(command),
        Some(field) => {
            let help = "a get returns its value in `result`; a conditional write is `compare_and_set`";
            Err(ParseError::new(position, format!("`{name}` takes no `{field}`"), help))
        }
    }
}

/// Parses the invocation time and, if there is one, the completion time of an operation.
fn parse_times(
    line: &ParsedValue,
    position: Position,
    uses_sequence_numbers: bool,
) -> Result<(u64, Option<u64>), ParseError> {
    let [start_field, end_field] = if uses_sequence_numbers {
        ["invoked_order", "answered_order"]
    } else {
        ["invoked_ns", "answered_ns"]
    };
    let parse_time = |name| {
        let invalid_time = |time| {
            ParseError::new(position, format!("`{name}` is {time}"), "use an integer from 0 to 2^64 - 1")
        };
        line.get_non_nil(name).map(|time| time.as_u64().ok_or_else(|| invalid_time(time))).transpose()
    };
    let help = "give the time of the invocation, or `invoked_order`, its position among all events";
    let invoked_at =
        parse_time(start_field)?.ok_or_else(|| missing_field_error(position, start_field, help))?;
    match parse_time(end_field)? {
        None if ["result", "answered_ns", "answered_order"]
            .iter()
            .any(|name| line.get_non_nil(name).is_some()) =>
        {
            Err(missing_field_error(
                position,
                end_field,
                &format!("a completed operation with `{start_field}` needs `{end_field}`"),
            ))
        }
        Some(completed_at)
            if completed_at < invoked_at || uses_sequence_numbers && completed_at == invoked_at =>
        {
            let message = format!("`{end_field}` is {completed_at}, and `{start_field}` is {invoked_at}");
            Err(ParseError::new(position, message, "an operation completes after it is invoked"))
        }
        completed_at => Ok((invoked_at, completed_at)),
    }
}

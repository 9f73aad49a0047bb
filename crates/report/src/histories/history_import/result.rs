//! Formats the result of a linearizability check as text and as JSON.

use super::request::Request;
use super::{CheckResult, ImportedHistory, Position};
use crate::encoding::tagged::{TaggedLine, json_document, json_line};
use crate::sections::headline::property_heading;
use crate::text::format::{format_number, pad_to_width, pluralize};
use crate::text::styled::{Style, StyledText, Wrap};
use serde::Serialize;
use std::collections::BTreeSet;
use unicode_width::UnicodeWidthStr;
use whitewater_check::property::Property;

/// The value of the `format` field in the JSON output of `whitewater judge`.
const FORMAT_NAME: &str = "whitewater/judge";

/// The value of the `version` field in the JSON output of `whitewater judge`.
const FORMAT_VERSION: u32 = 1;

/// The maximum number of conflicting operations in the text output.
const MAX_SHOWN_OPERATIONS: usize = 12;

/// An imported client history and the result of its linearizability check.
#[derive(Clone, Copy, Debug)]
pub struct Report<'a> {
    /// The name of the file.
    pub file: &'a str,
    /// The history read from the file.
    pub history: &'a ImportedHistory,
    /// Whether the history passed or failed the linearizability check, or was left undecided.
    pub judged: &'a CheckResult,
    /// The maximum number of search steps per key.
    pub budget: u64,
}

/// One of a set of operations that together have no valid linearization.
#[derive(Debug, Serialize)]
struct ConflictingOperationJson {
    line: usize,
    column: usize,
    text: String,
    /// The line numbers of the operations that completed before this one was invoked. Only direct
    /// predecessors are listed.
    after: Vec<usize>,
    completion_line: Option<usize>,
    offending: bool,
}

#[derive(Serialize)]
struct ResultJson<'a> {
    file: &'a str,
    operations: usize,
    unanswered: usize,
    keys: usize,
    result: &'static str,
    property: Option<&'static str>,
    contradiction: Vec<ConflictingOperationJson>,
    undecided: &'a [String],
    notes: Vec<String>,
    budget: u64,
    exit: u8,
}

impl Report<'_> {
    /// Formats the result as human-readable text.
    #[must_use]
    pub fn render(&self) -> StyledText {
        let mut output = StyledText::new();
        let (label, style) = match self.judged {
            CheckResult::Held if self.history.is_empty() => ("SKIP", Style::Notice),
            CheckResult::Held => ("PASS", Style::Good),
            CheckResult::Violated { .. } => ("FAIL", Style::Bad),
            CheckResult::Undecided { .. } => ("?   ", Style::Notice),
        };
        output.plain("  ").add(style, label).plain(format!(" {}  ", self.file));
        output.add(Style::Dim, self.describe_history_size()).end_line();
        match self.judged {
            CheckResult::Held => {}
            CheckResult::Violated { .. } => _ = output.append(self.describe_violation()),
            CheckResult::Undecided { keys } => {
                let step_limit = pluralize(self.budget, "step");
                let text =
                    format!("       undecided: search limit of {step_limit} reached for {}", keys.join(", "));
                output.plain(text).end_line();
                output.add(Style::Dim, "       raise the limit with --budget").end_line();
            }
        }
        for note in self.notes() {
            output.add(Style::Dim, format!("       note: {note}")).end_line();
        }
        output
    }

    /// Formats the result of the linearizability check as one JSON document.
    #[must_use]
    pub fn document(&self, exit_code: u8) -> String {
        #[derive(Serialize)]
        struct VersionedJson<'a> {
            format: &'static str,
            version: u32,
            #[serde(flatten)]
            rest: ResultJson<'a>,
        }
        json_document(&VersionedJson {
            format: FORMAT_NAME,
            version: FORMAT_VERSION,
            rest: self.json_fields(exit_code),
        })
    }

    /// Formats the result as one line of JSON.
    #[must_use]
    pub fn line(&self, exit_code: u8) -> String {
        json_line(&TaggedLine {
            format: FORMAT_NAME,
            version: FORMAT_VERSION,
            line: "judge",
            rest: self.json_fields(exit_code),
        })
    }

    fn json_fields(&self, exit_code: u8) -> ResultJson<'_> {
        let (result, undecided_keys) = match self.judged {
            CheckResult::Held if self.history.is_empty() => ("empty", &[][..]),
            CheckResult::Held => ("held", &[][..]),
            CheckResult::Violated { .. } => ("violated", &[][..]),
            CheckResult::Undecided { keys } => ("undecided", keys.as_slice()),
        };
        let conflicting_operations = self.conflicting_operations();
        let property = (!conflicting_operations.is_empty()).then_some(Property::Linearizability.name());
        ResultJson {
            file: self.file,
            operations: self.history.requests.len(),
            unanswered: self.unanswered_count(),
            keys: self.history.request_indexes_by_key.len(),
            result,
            property,
            contradiction: conflicting_operations,
            undecided: undecided_keys,
            notes: self.notes(),
            budget: self.budget,
            exit: exit_code,
        }
    }

    fn unanswered_count(&self) -> usize {
        self.history.requests.iter().filter(|request| request.completed_at.is_none()).count()
    }

    fn describe_history_size(&self) -> String {
        let (operations, keys) =
            (self.history.requests.len() as u64, self.history.request_indexes_by_key.len() as u64);
        let size = format!("{} on {}", pluralize(operations, "operation"), pluralize(keys, "key"));
        match self.unanswered_count() {
            0 => size,
            count => format!("{size}, {} with unknown outcome", format_number(count as u64)),
        }
    }

    fn describe_violation(&self) -> StyledText {
        let conflicting_operations = self.conflicting_operations();
        let (omitted_operations, operations) = conflicting_operations
            .split_at(conflicting_operations.len().saturating_sub(MAX_SHOWN_OPERATIONS));
        let line_numbers: BTreeSet<usize> = operations.iter().map(|operation| operation.line).collect();
        let format_location =
            |operation: &ConflictingOperationJson| match line_numbers.len() == operations.len() {
                true => format!("line {}", operation.line),
                false => format!("line {}:{}", operation.line, operation.column),
            };
        let format_predecessors = |operation: &ConflictingOperationJson| match operation.after.as_slice() {
            [] => String::new(),
            _ if line_numbers.len() < operations.len() => String::new(),
            [line] => format!("after line {line}"),
            lines => {
                let lines: Vec<String> = lines.iter().map(usize::to_string).collect();
                format!("after lines {}", lines.join(", "))
            }
        };
        let location_width =
            operations.iter().map(|operation| format_location(operation).width()).max().unwrap_or(0);
        let text_width = operations.iter().map(|operation| operation.text.width()).max().unwrap_or(0);
        let mut output = StyledText::new();
        output.plain("       ").add(Style::Strong, property_heading(Property::Linearizability)).end_line();
        let summary = match conflicting_operations.len() {
            1 => "no valid order produces this result".to_owned(),
            count => format!("these {count} operations have no valid order"),
        };
        output.plain(format!("       {summary}:")).end_line();
        if !omitted_operations.is_empty() {
            let text =
                format!("       ({} earlier omitted; --format json lists all)", omitted_operations.len());
            output.add(Style::Dim, text).end_line();
        }
        for operation in operations {
            let (location, predecessors) = (format_location(operation), format_predecessors(operation));
            output.plain("     ").add(Style::Bad, if operation.offending { ">" } else { " " });
            output.add(Style::Dim, format!(" {location:<location_width$}  "));
            let text = if predecessors.is_empty() {
                operation.text.clone()
            } else {
                pad_to_width(&operation.text, text_width + 2)
            };
            output.plain(text).add_with_wrap(Style::Dim, Wrap::Spare, predecessors).end_line();
        }
        output
    }

    fn notes(&self) -> Vec<String> {
        let has_no_results = self.history.requests.iter().all(|request| request.result.is_none());
        let no_results_note =
            has_no_results.then(|| "no operation returned a value, so every order is legal".to_owned());
        no_results_note.into_iter().chain(self.history.notes.lines()).collect()
    }

    /// Returns the operations that together have no valid linearization. Empty if there is no violation.
    fn conflicting_operations(&self) -> Vec<ConflictingOperationJson> {
        let CheckResult::Violated { contradiction: conflicting_indexes } = self.judged else {
            return Vec::new();
        };
        let requests = self.history.requests_at(conflicting_indexes);
        let mut completed_requests: Vec<&Request> =
            requests.iter().copied().filter(|other| other.completed_at.is_some()).collect();
        completed_requests.sort_by_key(|request| request.completed_at);
        let to_operation_json = |(i, request): (usize, &&Request)| {
            let predecessors = &completed_requests
                [..completed_requests.partition_point(|other| other.completed_at < Some(request.invoked_at))];
            let mut latest_invocation_time = 0;
            let direct_predecessors = predecessors.iter().rev().take_while(|other| {
                latest_invocation_time = other.invoked_at.max(latest_invocation_time);
                other.completed_at > Some(latest_invocation_time)
            });
            let mut predecessor_lines: Vec<usize> =
                direct_predecessors.map(|other| other.position.line).collect();
            predecessor_lines.sort_unstable();
            let Request { position: Position { line, column }, completion_line, .. } = **request;
            let is_offending = i + 1 == requests.len();
            ConflictingOperationJson {
                line,
                column,
                text: request.describe(),
                after: predecessor_lines,
                completion_line,
                offending: is_offending,
            }
        };
        requests.iter().enumerate().map(to_operation_json).collect()
    }
}

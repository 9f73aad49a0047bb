//! Formats the result of a linearizability check as text and as JSON.

use super::request::Request;
use super::{CheckResult, ImportedHistory, Position};
use crate::encoding::tagged::{TaggedLine, document, json_line};
use crate::sections::headline::heading;
use crate::text::format::{format_number, pad_to_width, pluralize, printable};
use crate::text::styled::{Style, StyledText, Wrap};
use serde::Serialize;
use std::collections::BTreeSet;
use unicode_width::UnicodeWidthStr;
use whitewater_check::property::Property;

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/judge";

/// The version of this format.
const VERSION: u32 = 1;

/// The maximum number of conflicting operations in the text output.
const MAX_SHOWN: usize = 12;

/// A history and the result of checking it.
#[derive(Clone, Copy, Debug)]
pub struct Report<'a> {
    /// The name of the file.
    pub file: &'a str,
    /// The history read from the file.
    pub history: &'a ImportedHistory,
    /// The result of the linearizability check.
    pub judged: &'a CheckResult,
    /// The maximum number of search steps per key.
    pub budget: u64,
}

/// An operation that contradicts others.
#[derive(Debug, Serialize)]
struct OperationJson {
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
    contradiction: Vec<OperationJson>,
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
        output.add(Style::Dim, self.describe_size()).end_line();
        match self.judged {
            CheckResult::Held => {}
            CheckResult::Violated { .. } => _ = output.append(self.describe_violation()),
            CheckResult::Undecided { keys } => {
                let steps = pluralize(self.budget, "step");
                let text =
                    format!("       undecided: search limit of {steps} reached for {}", keys.join(", "));
                output.plain(text).end_line();
                output.add(Style::Dim, "       raise the limit with --budget").end_line();
            }
        }
        for note in self.notes() {
            output.add(Style::Dim, format!("       note: {note}")).end_line();
        }
        output
    }

    /// The result as one JSON document.
    #[must_use]
    pub fn document(&self, exit: u8) -> String {
        #[derive(Serialize)]
        struct VersionedJson<'a> {
            format: &'static str,
            version: u32,
            #[serde(flatten)]
            rest: ResultJson<'a>,
        }
        document(&VersionedJson { format: FORMAT, version: VERSION, rest: self.json_document(exit) })
    }

    /// Formats the result as one line of JSON.
    #[must_use]
    pub fn line(&self, exit: u8) -> String {
        json_line(&TaggedLine {
            format: FORMAT,
            version: VERSION,
            line: "judge",
            rest: self.json_document(exit),
        })
    }

    fn json_document(&self, exit: u8) -> ResultJson<'_> {
        let (result, undecided) = match self.judged {
            CheckResult::Held if self.history.is_empty() => ("empty", &[][..]),
            CheckResult::Held => ("held", &[][..]),
            CheckResult::Violated { .. } => ("violated", &[][..]),
            CheckResult::Undecided { keys } => ("undecided", keys.as_slice()),
        };
        let contradiction = self.contradiction();
        let property = (!contradiction.is_empty()).then_some(Property::Linearizability.name());
        ResultJson {
            file: self.file,
            operations: self.history.requests.len(),
            unanswered: self.unanswered_count(),
            keys: self.history.indexes_by_key.len(),
            result,
            property,
            contradiction,
            undecided,
            notes: self.notes(),
            budget: self.budget,
            exit,
        }
    }

    fn unanswered_count(&self) -> usize {
        self.history.requests.iter().filter(|request| request.completed.is_none()).count()
    }

    fn describe_size(&self) -> String {
        let (operations, keys) =
            (self.history.requests.len() as u64, self.history.indexes_by_key.len() as u64);
        let size = format!("{} on {}", pluralize(operations, "operation"), pluralize(keys, "key"));
        match self.unanswered_count() {
            0 => size,
            count => format!("{size}, {} with unknown outcome", format_number(count as u64)),
        }
    }

    fn describe_violation(&self) -> StyledText {
        let conflict = self.contradiction();
        let (omitted, operations) = conflict.split_at(conflict.len().saturating_sub(MAX_SHOWN));
        let lines: BTreeSet<usize> = operations.iter().map(|operation| operation.line).collect();
        let location = |operation: &OperationJson| match lines.len() == operations.len() {
            true => format!("line {}", operation.line),
            false => format!("line {}:{}", operation.line, operation.column),
        };
        let after = |operation: &OperationJson| match operation.after.as_slice() {
            [] => String::new(),
            _ if lines.len() < operations.len() => String::new(),
            [line] => format!("after line {line}"),
            lines => {
                let lines: Vec<String> = lines.iter().map(usize::to_string).collect();
                format!("after lines {}", lines.join(", "))
            }
        };
        let location_width =
            operations.iter().map(|operation| location(operation).width()).max().unwrap_or(0);
        let text_width = operations.iter().map(|operation| operation.text.width()).max().unwrap_or(0);
        let mut output = StyledText::new();
        output.plain("       ").add(Style::Strong, heading(Property::Linearizability)).end_line();
        let summary = match conflict.len() {
            1 => "no valid order produces this result".to_owned(),
            count => format!("these {count} operations have no valid order"),
        };
        output.plain(format!("       {summary}:")).end_line();
        if !omitted.is_empty() {
            let text = format!("       ({} earlier omitted; --format json lists all)", omitted.len());
            output.add(Style::Dim, text).end_line();
        }
        for operation in operations {
            let (location, after) = (location(operation), after(operation));
            output.plain("     ").add(Style::Bad, if operation.offending { ">" } else { " " });
            output.add(Style::Dim, format!(" {location:<location_width$}  "));
            let text = if after.is_empty() {
                operation.text.clone()
            } else {
                pad_to_width(&operation.text, text_width + 2)
            };
            output.plain(text).add_with_wrap(Style::Dim, Wrap::Spare, after).end_line();
        }
        output
    }

    fn notes(&self) -> Vec<String> {
        let has_no_results = self.history.requests.iter().all(|request| request.result.is_none());
        let no_results_note =
            has_no_results.then(|| "no operation returned a value, so every order is legal".to_owned());
        self.initial_hint().into_iter().chain(no_results_note).chain(self.history.notes.lines()).collect()
    }

    /// A hint if the offending operation preceded all writes, so that the initial value may be wrong.
    fn initial_hint(&self) -> Option<String> {
        let CheckResult::Violated { contradiction } = self.judged else { return None };
        let ImportedHistory { requests, model, .. } = self.history;
        let offender = &requests[*contradiction.last()?];
        let value = offender.result.as_ref().filter(|&value| *value != model.initial)?;
        let is_first = requests.iter().filter(|other| other.key == offender.key).all(|other| {
            other.argument().is_none() || other.completed.is_none_or(|time| time > offender.invoked)
        });
        let (initial, value) = (model.initial.abbreviated(), value.abbreviated());
        let hint = format!("keys start as {initial}; if yours start as {value}, set --initial");
        (is_first && !model.arithmetic && !offender.is_append()).then(|| printable(&hint))
    }

    /// The operations that contradict each other.
    fn contradiction(&self) -> Vec<OperationJson> {
        let CheckResult::Violated { contradiction } = self.judged else { return Vec::new() };
        let requests = self.history.select(contradiction);
        let mut completed: Vec<&Request> =
            requests.iter().copied().filter(|other| other.completed.is_some()).collect();
        completed.sort_by_key(|request| request.completed);
        let operation = |(i, request): (usize, &&Request)| {
            let before =
                &completed[..completed.partition_point(|other| other.completed < Some(request.invoked))];
            let mut last_invoked = 0;
            let direct_predecessors = before.iter().rev().take_while(|other| {
                last_invoked = other.invoked.max(last_invoked);
                other.completed > Some(last_invoked)
            });
            let mut after: Vec<usize> = direct_predecessors.map(|other| other.position.line).collect();
            after.sort_unstable();
            let Request { position: Position { line, column }, completion_line, .. } = **request;
            let offending = i + 1 == requests.len();
            OperationJson { line, column, text: request.describe(), after, completion_line, offending }
        };
        requests.iter().enumerate().map(operation).collect()
    }
}

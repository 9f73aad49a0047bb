//! Formats the failures of a state machine or a log store.

use crate::encoding::tagged::{TaggedDocument, TaggedLine, json_document, json_line};
use crate::sections::headline::{FailureSection, Severity, detail_line, fail_line, replay_line};
use crate::subject::shell_quote;
use crate::text::format::{pluralize, printable};
use crate::text::styled::{Style, StyledText};
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use unicode_width::UnicodeWidthChar;
use whitewater_components::{ComponentFailure, ComponentKind, ComponentResults};

/// The columns of a small terminal, less the indentation of a failure's details.
const TEXT_COLUMNS: usize = 78;

/// The rows between a failure's heading and its command. The rest of 24 is for those two, an empty line,
/// the result and the prompt.
const DETAIL_ROWS: usize = 19;

/// A long list of steps leaves this many rows for the difference.
const MIN_FACT_ROWS: usize = 5;

const MAX_ROWS_PER_STEP: usize = 3;
const MAX_ROWS_PER_FACT: usize = 4;

/// The failures of a campaign, worst last. Symptoms with the same likely cause count as one failure. One cause
/// can also cover several bugs of a store, so `is_complete` keeps its symptoms apart.
pub(crate) fn distinct_failures(results: &ComponentResults, is_complete: bool) -> Vec<ComponentFailure> {
    let mut failures = results.failures.clone();
    let overlaps = results.kind().has_overlapping_failures;
    let identity = |failure: &ComponentFailure| {
        // Shrinking may have given several groups of a store the same heading.
        let symptom = if overlaps { &failure.explanation.heading } else { &failure.symptom };
        let cause =
            failure.explanation.cause.as_ref().filter(|_| !(overlaps && is_complete)).unwrap_or(symptom);
        ((!overlaps).then(|| failure.property.clone()), cause.clone())
    };
    failures.sort_by_key(|failure| {
        (identity(failure), Reverse(severity(failure)), failure.rank, failure.steps, Reverse(failure.runs))
    });
    failures.dedup_by(|later, first| {
        let is_same = identity(later) == identity(first);
        if is_same {
            first.runs =
                if overlaps { first.runs.max(later.runs) } else { first.runs.saturating_add(later.runs) };
        }
        is_same
    });
    // A store's failure without any fault must be fixed first, and may explain the others.
    failures.sort_by_key(|failure| (failure.reproduces, failure.rank == 0, severity(failure), failure.runs));
    failures
}

fn severity(failure: &ComponentFailure) -> Severity {
    failure.property.parse().map_or(Severity::Panic, Severity::from_property)
}

/// The name by which every output calls the failure.
#[must_use]
pub fn component_failure_name(failure: &ComponentFailure) -> String {
    format!("{} ({})", failure.explanation.heading, failure.property)
}

/// The command that runs a failure's example with `subcommand`.
pub(crate) fn rerun_command(prefix: &str, subcommand: &str, failure: &ComponentFailure) -> String {
    match &failure.capsule {
        Some(path) => format!("{prefix} {subcommand} {}", shell_quote(path)),
        None => format!("{prefix} {subcommand} {} --seed {}", failure.scenario.name(), failure.seed),
    }
}

/// One section for each failure. Only the worst is explained, unless `verbose` is set.
pub(crate) fn failure_sections(results: &ComponentResults, verbose: bool) -> Vec<FailureSection> {
    let failures = distinct_failures(results, verbose);
    let section = |(position, failure): (usize, &ComponentFailure)| {
        let mut text = fail_line(&component_failure_name(failure), &pluralize(failure.runs, "run"));
        let (lines, subcommand) = match verbose || position + 1 == failures.len() {
            true => (detail_lines(failure, verbose), "replay"),
            false => (summary_lines(failure), "why"),
        };
        lines.into_iter().for_each(|line| _ = text.append(detail_line(line)));
        text.append(replay_line(&rerun_command(&results.command, subcommand, failure)));
        // The sections of all failures are sorted by severity, which must not move the explained one up.
        let severity = failures[..=position].iter().map(severity).max().unwrap_or(Severity::Panic);
        FailureSection { severity, text, capsule: failure.capsule.clone() }
    };
    let hidden_count = distinct_failures(results, true).len().saturating_sub(failures.len());
    let hidden_note = (hidden_count > 0).then(|| {
        let mut text = StyledText::new();
        let symptoms = pluralize(hidden_count as u64, "more symptom");
        text.plain(format!("-v also lists {symptoms} of the likely causes below.")).end_line();
        (Severity::Expectation, text).into()
    });
    hidden_note.into_iter().chain(failures.iter().enumerate().map(section)).collect()
}

fn cause_line(failure: &ComponentFailure) -> Option<String> {
    failure.explanation.cause.as_ref().map(|cause| format!("Likely cause: {cause}."))
}

/// The cause, and the first line of the difference or of the component's message.
fn summary_lines(failure: &ComponentFailure) -> Vec<String> {
    let first_fact =
        failure.explanation.facts.iter().skip(1).take(1).flat_map(|fact| wrap(&printable(fact), 1));
    let is_comparison = !failure.scenario.kind.has_standalone_facts && severity(failure) > Severity::Panic;
    cause_line(failure).into_iter().chain(first_fact.filter(|_| !is_comparison)).collect()
}

/// The cause, the steps and the difference. Unless `is_complete` is set, they are cut to fit 80x24.
pub(crate) fn detail_lines(failure: &ComponentFailure, is_complete: bool) -> Vec<String> {
    let explanation = &failure.explanation;
    let mut lines = Vec::from_iter(cause_line(failure).into_iter().chain(explanation.remedy.clone()));
    let scenario = (!failure.scenario.is_main()).then(|| format!(" of {}", failure.scenario.name()));
    let size = match failure.shrunk_from {
        Some(original) if original > failure.steps => {
            format!(", shrunk from {} to {}", pluralize(original as u64, "step"), failure.steps)
        }
        Some(_) => String::new(),
        None => format!(", not shrunk, {}", pluralize(failure.steps as u64, "step")),
    };
    lines.extend(failure.model.iter().map(|model| format!("Weakest model that fails: {}", printable(model))));
    lines.push(format!("Seed {}{}{size}:", failure.seed, scenario.unwrap_or_default()));
    let step_texts = if is_complete && !failure.trace.is_empty() { &failure.trace } else { &explanation.why };
    let steps = step_texts.iter().map(|step| format!("  {}", printable(step)));
    let folder_line =
        Vec::from_iter(failure.crashed_folder.iter().map(|path| format!("Crashed folder: {path}")));
    if is_complete {
        lines.extend(steps.chain(explanation.facts.iter().map(|fact| printable(fact))).chain(folder_line));
        return lines;
    }
    let mut facts: Vec<String> =
        explanation.facts.iter().flat_map(|fact| wrap(&printable(fact), MAX_ROWS_PER_FACT)).collect();
    let free_rows = DETAIL_ROWS - lines.len() - folder_line.len();
    // Long commands continue on further rows if the screen has room for all of them.
    let wrap_steps = |max_rows| Vec::from_iter(steps.clone().flat_map(|step| wrap(&step, max_rows)));
    let wrapped_steps =
        (2..=MAX_ROWS_PER_STEP).rev().map(wrap_steps).find(|steps| steps.len() + facts.len() <= free_rows);
    let mut steps = wrapped_steps.unwrap_or_else(|| wrap_steps(1));
    let step_rows = free_rows - facts.len().min(MIN_FACT_ROWS);
    if steps.len() > step_rows {
        // The last steps lead to the failure, so most rows go to them.
        let omitted = 2..steps.len() + 3 - step_rows;
        steps.splice(omitted.clone(), [format!("  … {} more lines; -v shows all", omitted.len())]);
    }
    let fact_rows = free_rows - steps.len();
    if facts.len() > fact_rows {
        let omitted = fact_rows - 1..facts.len();
        facts.splice(omitted.clone(), [format!("  … {} more lines; -v shows all", omitted.len())]);
    }
    [lines, steps, facts, folder_line].concat()
}

/// Breaks a line into at most `max_rows` rows that fit the terminal, and cuts off the rest.
fn wrap(line: &str, max_rows: usize) -> Vec<String> {
    const CONTINUATION_INDENT: &str = "      ";
    let mut columns = 0;
    let mut is_past_limit = |c: char| {
        columns += c.width().unwrap_or(0);
        columns >= TEXT_COLUMNS
    };
    let Some(limit) = line.find(&mut is_past_limit) else { return vec![line.to_owned()] };
    if max_rows == 1 {
        return vec![format!("{}…", &line[..limit])];
    }
    let end = line[..limit].rfind(' ').filter(|space| *space > TEXT_COLUMNS / 2).unwrap_or(limit);
    let rest = wrap(&format!("{CONTINUATION_INDENT}{}", line[end..].trim_start()), max_rows - 1);
    [vec![line[..end].to_owned()], rest].concat()
}

/// The result of running one script of a component, for `why`, `replay` and `shrink`.
#[derive(Debug, Serialize)]
pub struct ComponentRunReport {
    /// Which component ran.
    #[serde(skip)]
    pub kind: ComponentKind,
    /// The name that it declares.
    #[serde(skip)]
    pub name: String,
    /// The failure, if the run had one.
    pub failure: Option<ComponentFailure>,
    /// Whether that failure is only a warning, which does not fail a test.
    #[serde(rename = "warning", skip_serializing_if = "std::ops::Not::not")]
    pub is_warning: bool,
    /// How often the script ran.
    pub attempts: u32,
    /// Every event with its effects. Only `replay` fills it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub trace: Vec<String>,
    /// The exit code of the command.
    pub exit: u8,
}

impl ComponentRunReport {
    /// Formats the run. `prefix` starts the command that ends a failure.
    #[must_use]
    pub fn render(&self, prefix: &str, verbose: bool) -> StyledText {
        let mut text = StyledText::new();
        self.trace.iter().for_each(|line| _ = text.plain(printable(line)).end_line());
        if !self.trace.is_empty() {
            text.end_line();
        }
        let Some(failure) = &self.failure else {
            let runs = pluralize(self.attempts, "run");
            text.plain(format!(
                "{} {}: no failure in {runs} of these steps",
                self.kind.noun,
                printable(&self.name)
            ))
            .end_line();
            return text;
        };
        match self.is_warning {
            true => text
                .add(Style::Notice, "WARN ")
                .add(Style::Strong, component_failure_name(failure))
                .end_line(),
            false => text.append(fail_line(&component_failure_name(failure), "")),
        };
        detail_lines(failure, verbose).into_iter().for_each(|line| _ = text.append(detail_line(line)));
        text.append(replay_line(&rerun_command(prefix, "replay", failure)));
        text
    }

    /// The run as one JSON document.
    #[must_use]
    pub fn document(&self) -> String {
        let (format, rest) = self.json_parts();
        json_document(&TaggedDocument { format, version: 1, rest })
    }

    /// The run as one line of JSON.
    #[must_use]
    pub fn line(&self) -> String {
        let (format, rest) = self.json_parts();
        json_line(&TaggedLine { format, version: 1, line: "run", rest })
    }

    /// The value of `format`, and the other fields.
    fn json_parts(&self) -> (&'static str, RunJson<'_>) {
        (self.kind.run_format, RunJson { name: [(self.kind.key, &self.name[..])].into(), report: self })
    }
}

#[derive(Serialize)]
struct RunJson<'a> {
    /// The declared name, under the key of the kind.
    #[serde(flatten)]
    name: BTreeMap<&'a str, &'a str>,
    #[serde(flatten)]
    report: &'a ComponentRunReport,
}

//! Formats the report section of one scenario: its trace if requested, its result line, its
//! measurements and its failures.

use crate::sections::failure::{TraceMode, drawn_values_with_label, failure_sections};
use crate::sections::measures;
use crate::sections::scenario_line::{Columns, counters, has_failed};
use crate::sections::totals::faults;
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize};
use crate::text::styled::{Style, StyledText, labeled_list};
use crate::timeline::trace::{LogSource, styled_trace};
use std::collections::BTreeMap;
use whitewater_campaign::summary::{ScenarioStatus, Summary};
use whitewater_sim::internal::ExpectationKind;
use whitewater_sim::trace::NodeLog;
use whitewater_sim::verdict::{ExpectationResult, Verdict};

#[doc(hidden)]
pub use crate::compat::scenario::*;

/// The verbosity of the text output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verbosity {
    /// Only failures.
    Quiet,
    /// Also a line for each scenario.
    #[default]
    Normal,
    /// Like `Normal`, for a single scenario: its failure needs no line of its own.
    Alone,
    /// Also counters, measurements, drawn values, expectations, unchecked properties and the digest.
    Verbose,
}

impl Verbosity {
    /// The level for the flags `--quiet` and `--verbose`, and this number of scenarios.
    #[must_use]
    pub fn from_flags(quiet: bool, verbose: bool, scenarios: usize) -> Self {
        match (quiet, verbose, scenarios) {
            (true, _, _) => Self::Quiet,
            (false, true, _) => Self::Verbose,
            (false, false, 1) => Self::Alone,
            (false, false, _) => Self::Normal,
        }
    }
}

/// Formats the whole report section of a scenario, as `trace_mode` and `verbosity` specify.
#[must_use]
pub fn scenario_section(
    subject: &Subject,
    summary: &Summary,
    columns: Columns,
    trace_mode: TraceMode,
    verbosity: Verbosity,
) -> StyledText {
    let mut output = result(subject, summary, columns, trace_mode, verbosity);
    output.append(failure_sections(subject, summary, trace_mode));
    output
}

/// Like [`scenario_section`], without the failures.
#[must_use]
pub fn result(
    subject: &Subject,
    summary: &Summary,
    columns: Columns,
    trace_mode: TraceMode,
    verbosity: Verbosity,
) -> StyledText {
    result_with_logs(subject, summary, columns, trace_mode, verbosity, &|_, _| NodeLog::default())
}

/// Like [`result`], with the nodes' log lines in the trace.
#[must_use]
pub fn result_with_logs(
    subject: &Subject,
    summary: &Summary,
    columns: Columns,
    trace_mode: TraceMode,
    verbosity: Verbosity,
    logs: LogSource<'_>,
) -> StyledText {
    let mut output = StyledText::new();
    if let (ScenarioStatus::Held, Some(verdict)) =
        (summary.evaluate(&subject.scenario).status(), &summary.only)
    {
        output.append(trace(subject, verdict, trace_mode, logs));
    }
    let has_line = match verbosity {
        Verbosity::Quiet => summary.status() == ScenarioStatus::Refused,
        Verbosity::Alone => !has_failed(subject, summary),
        Verbosity::Normal | Verbosity::Verbose => true,
    };
    if has_line {
        output.append(columns.line(subject, summary));
    }
    if verbosity == Verbosity::Verbose && summary.totals.runs > 0 {
        output.append(counters(summary)).append(faults("     faults: ", &summary.totals));
        output.append(measures::measure_lines(&summary.measures));
        // A failure shows its own drawn values.
        let passed_run =
            summary.only.iter().filter(|_| summary.violation.is_none() && summary.missed.is_none());
        passed_run
            .for_each(|verdict| _ = output.append(drawn_values_with_label("     drawn values: ", verdict)));
        output.append(expectation_lines(subject, summary));
    }
    output
}

/// The trace of a run that passed.
fn trace(subject: &Subject, verdict: &Verdict, trace_mode: TraceMode, logs: LogSource<'_>) -> StyledText {
    match trace_mode {
        TraceMode::All(style) => {
            styled_trace(&verdict.trace, &subject.timeline(verdict.seed), &logs(subject, verdict), style, "")
                .1
        }
        TraceMode::LastLines | TraceMode::Story | TraceMode::Nothing => StyledText::new(),
    }
}

fn expectation_label(expectation: &str) -> String {
    // A verdict lists an omitted probe among its expectations, although no scenario expects one.
    let verb = if ExpectationKind::of(expectation) == ExpectationKind::ProbeOmitted { "" } else { "expect " };
    format!("{verb}{}", ExpectationResult::title_of(expectation))
}

/// The expectations with their results, the properties that could not be observed or are waived, and the digest.
fn expectation_lines(subject: &Subject, summary: &Summary) -> StyledText {
    let mut output = StyledText::new();
    let mut line = |text: String| _ = output.plain(format!("     {text}")).end_line();
    let bounds: BTreeMap<usize, ExpectationResult> = summary.bound_results().collect();
    match &summary.only {
        Some(verdict) => verdict.expected.iter().enumerate().for_each(|(index, expected)| {
            let is_decidable =
                !expected.over_seeds || bounds.contains_key(&index) || subject.scenario.single_run_can_fail();
            let suffix = if is_decidable { "" } else { " (needs more seeds)" };
            line(format!("{}: {}{suffix}", expectation_label(&expected.what), expected.measured));
        }),
        None => summary.expectations.iter().for_each(|((index, name), counts)| match bounds.get(index) {
            Some(bound) => line(format!("expect {name}: {}", bound.measured)),
            None if ExpectationKind::of(name) == ExpectationKind::ProbeOmitted => {
                line(format!("{} in {}", expectation_label(name), pluralize(counts.met, "run")));
            }
            None => {
                let (met, total) = (format_number(counts.met), format_number(counts.met + counts.unmet));
                line(format!("{}: met in {met} of {total}", expectation_label(name)));
            }
        }),
    }
    for (label, properties) in [("not observed", &summary.not_observed), ("waived", &summary.waived)] {
        let titles = properties.iter().map(|property| property.name().to_owned());
        output.append(labeled_list(&format!("     {label}: "), titles));
    }
    output.add(Style::Dim, format!("     digest {:#018x}", summary.digest)).end_line();
    output
}

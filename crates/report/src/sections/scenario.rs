//! Formats the report section of one scenario: its trace if requested, its result line, its
//! measurements and its failures.

use crate::sections::activity::checked_properties;
use crate::sections::failure::{TraceMode, failure_sections, random_parameters_with_label};
use crate::sections::measures;
use crate::sections::scenario_line::{Columns, counters_line, has_failed};
use crate::sections::totals::fault_counts_line;
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize};
use crate::text::styled::{Style, StyledText, labeled_list};
use crate::timeline::trace::{LogSource, styled_trace};
use std::collections::BTreeMap;
use whitewater_campaign::summary::{ScenarioStatus, Summary};
use whitewater_check::property::Property;
use whitewater_sim::trace::NodeLog;
use whitewater_sim::verdict::{ExpectationKey, ExpectationKind, ExpectationResult, Outcome, Verdict};

/// The verbosity of the text output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verbosity {
    /// Prints only failures.
    Quiet,
    /// Prints failures, and each scenario's result line and requested measures.
    #[default]
    Normal,
    /// `Normal` output for a command that runs a single scenario. If the scenario fails, its result
    /// line is omitted, because the failure section repeats it.
    Alone,
    /// Also prints counters, randomly drawn parameters, expectations, unchecked properties and
    /// the digest (hash) of the runs.
    Verbose,
}

impl Verbosity {
    /// Chooses the verbosity from the `--quiet` and `--verbose` flags and the number of scenarios.
    #[must_use]
    pub fn from_flags(quiet: bool, verbose: bool, scenario_count: usize) -> Self {
        match (quiet, verbose, scenario_count) {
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
    let mut output = scenario_result(subject, summary, columns, trace_mode, verbosity);
    output.append(failure_sections(subject, summary, trace_mode));
    output
}

/// Like [`scenario_section`], without the failures.
#[must_use]
pub fn scenario_result(
    subject: &Subject,
    summary: &Summary,
    columns: Columns,
    trace_mode: TraceMode,
    verbosity: Verbosity,
) -> StyledText {
    scenario_result_with_logs(subject, summary, columns, trace_mode, verbosity, &|_, _| NodeLog::default())
}

/// Like [`scenario_result`], with the nodes' log lines in the trace.
#[must_use]
pub fn scenario_result_with_logs(
    subject: &Subject,
    summary: &Summary,
    columns: Columns,
    trace_mode: TraceMode,
    verbosity: Verbosity,
    log_source: LogSource<'_>,
) -> StyledText {
    let mut output = StyledText::new();
    // A failed run's trace is in its failure section.
    if let Some(verdict) = summary.only.as_ref().filter(|verdict| verdict.outcome() == Outcome::Held) {
        output.append(passed_run_trace(subject, verdict, trace_mode, log_source));
    }
    let shows_result_line = match verbosity {
        Verbosity::Quiet => summary.status() == ScenarioStatus::Refused,
        Verbosity::Alone => !has_failed(subject, summary),
        Verbosity::Normal | Verbosity::Verbose => true,
    };
    if shows_result_line {
        output.append(columns.line(subject, summary));
    }
    // A violation ends its run early, so the measures would describe only a part of the scenario.
    if matches!(verbosity, Verbosity::Normal | Verbosity::Alone)
        && summary.violated == 0
        && summary.totals.runs > 0
    {
        output.append(measures::measure_lines(subject, summary));
    }
    if verbosity == Verbosity::Verbose && summary.totals.runs > 0 {
        output.append(counters_line(summary)).append(fault_counts_line(
            "     faults: ",
            &summary.totals,
            std::slice::from_ref(subject),
        ));
        output.append(measures::measure_lines(subject, summary));
        // Print the randomly drawn parameters only for a passing run. A failure section includes them.
        let passed_run =
            summary.only.iter().filter(|_| summary.violation.is_none() && summary.missed.is_none());
        passed_run.for_each(|verdict| {
            _ = output.append(random_parameters_with_label("     drawn values: ", verdict))
        });
        output.append(expectation_lines(summary));
    }
    output
}

/// Formats the trace of a run that passed. Empty unless `trace_mode` asks for the whole trace.
fn passed_run_trace(
    subject: &Subject,
    verdict: &Verdict,
    trace_mode: TraceMode,
    log_source: LogSource<'_>,
) -> StyledText {
    match trace_mode {
        TraceMode::All(style) => {
            styled_trace(
                &verdict.trace,
                &subject.timeline(verdict.seed),
                &log_source(subject, verdict),
                style,
                "",
            )
            .1
        }
        TraceMode::LastLines | TraceMode::Story | TraceMode::Nothing => StyledText::new(),
    }
}

/// A skipped recovery check is recorded among the results of the expectations, although the scenario did not declare it.
fn is_skipped_check(key: &ExpectationKey) -> bool {
    matches!(key.kind(), ExpectationKind::ProbeOmitted | ExpectationKind::RecoverySkipped)
}

fn expectation_label(expectation: &ExpectationKey) -> String {
    let prefix = if is_skipped_check(expectation) { "" } else { "expect " };
    format!("{prefix}{}", expectation.title())
}

/// Formats the verbose details of a scenario: the result of each expectation, the properties that
/// were waived or had nothing to check, and the digest (hash) of the runs.
fn expectation_lines(summary: &Summary) -> StyledText {
    let mut output = StyledText::new();
    let mut add_line = |text: String| _ = output.plain(format!("     {text}")).end_line();
    let bound_results: BTreeMap<usize, ExpectationResult> = summary.bound_results().collect();
    let is_measure = |key: &ExpectationKey| matches!(key.kind(), ExpectationKind::Measurement(_));
    match &summary.only {
        Some(verdict) => {
            verdict.expected.iter().filter(|result| !is_measure(&result.what)).for_each(|result| {
                let suffix = if result.over_seeds && !result.held { " (needs more seeds)" } else { "" };
                add_line(format!("{}: {}{suffix}", expectation_label(&result.what), result.measured));
            })
        }
        None => summary.expectations.iter().filter(|((_, key), _)| !is_measure(key)).for_each(
            |((expectation_index, name), counts)| match bound_results.get(expectation_index) {
                Some(bound) => add_line(format!("{}: {}", expectation_label(name), bound.measured)),
                None if is_skipped_check(name) => {
                    add_line(format!("{} in {}", expectation_label(name), pluralize(counts.met, "run")));
                }
                None => {
                    let (runs_meeting_expectation, total_runs) =
                        (format_number(counts.met), format_number(counts.met + counts.unmet));
                    add_line(format!(
                        "{}: met in {runs_meeting_expectation} of {total_runs}",
                        expectation_label(name)
                    ));
                }
            },
        ),
    }
    let name = |property: Property| property.name().to_owned();
    // The timers of figure 2 are checked under this property even if its rule on votes is not.
    let unobserved_name =
        |property| name(property) + if property == Property::StaysWithLeader { " for votes" } else { "" };
    output
        .append(labeled_list("     checked: ", checked_properties(std::slice::from_ref(summary)).map(name)));
    output.append(labeled_list(
        "     not observed: ",
        summary.not_observed.iter().copied().map(unobserved_name),
    ));
    output.append(labeled_list("     waived: ", summary.waived.iter().copied().map(name)));
    output.add(Style::Dim, format!("     digest {:#018x}", summary.digest)).end_line();
    output
}

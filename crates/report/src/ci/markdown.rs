//! Writes results as Markdown for a GitHub job summary or a comment: the failures with the commands
//! that reproduce them, then the scenarios, then the measurements.
//!
//! GitHub drops a summary completely if it is too large. So each list has a limited size, starts with the failures, and
//! says how many items were left out.

use crate::outcome::failure_items::{FailureItem, failure_items};
use crate::outcome::test_report::{Conclusion, TestReport};
use crate::sections::scenario_line::{has_failed, status_label};
use crate::sections::totals::Tally;
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize, printable};
use crate::text::markdown_table::{self, Align};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::summary::{PerRunHistograms, Summary};
use whitewater_scenario::measure::Histogram;
use whitewater_sim::expectations::format_measure;

#[doc(hidden)]
pub use crate::compat::markdown::*;

/// The largest job summary that GitHub shows, in bytes.
pub const MAX_SUMMARY_BYTES: usize = 1 << 20;

/// The maximum number of failures to list.
const MAX_FAILURES: usize = 50;

/// The summary of these scenarios. Without `groups`, a scenario has at most one kind of violation.
#[must_use]
pub fn campaign(scenarios: &[(&Subject, &Summary)], groups: &[FailureGroup]) -> String {
    campaign_within(scenarios, groups, MAX_SUMMARY_BYTES)
}

/// Like [`campaign`], in at most `max_bytes` bytes. Returns an empty string if that is too small for any summary.
#[must_use]
pub fn campaign_within(
    scenarios: &[(&Subject, &Summary)],
    groups: &[FailureGroup],
    max_bytes: usize,
) -> String {
    let tally = Tally::of_results(scenarios);
    document(tally.line().to_string().trim(), Vec::new(), scenarios, groups, max_bytes)
}

/// The summary of a command in at most `max_bytes` bytes, or an empty string if that is too small.
#[must_use]
pub fn report_within(report: &TestReport, max_bytes: usize) -> String {
    let Conclusion { text, notes, .. } = report.conclusion();
    let (notes, omitted) =
        take_within(notes.iter().map(|note| format!("\n- {}", escape_markdown(note))), max_bytes / 10);
    let headline = format!("{}{notes}{}", escape_markdown(&text), omitted_note(omitted, "note"));
    document(&headline, report.problems(), &report.record.results(), &report.record.groups, max_bytes)
}

fn document(
    headline: &str,
    problems: Vec<FailureItem>,
    scenarios: &[(&Subject, &Summary)],
    groups: &[FailureGroup],
    max_bytes: usize,
) -> String {
    let mut scenarios = scenarios.to_vec();
    scenarios.sort_by_key(|(subject, summary)| !has_failed(subject, summary));
    // Split the size limit into five: one share for each of the four lists, one for the rest.
    let bytes_per_list = max_bytes / 5;
    let mut text = format!("## whitewater: {headline}\n");
    text += &failures_section(problems, &scenarios, groups, bytes_per_list);
    if !scenarios.is_empty() {
        text += &scenario_table(&scenarios, bytes_per_list);
    }
    text += &measurements_section(&scenarios, bytes_per_list);
    if text.len() <= max_bytes { text } else { String::new() }
}

fn scenario_table(scenarios: &[(&Subject, &Summary)], max_bytes: usize) -> String {
    let headings =
        ["", "scenario", "seeds", "runs", "passed", "failed", "steps", "faults", "client commands"];
    let row = |(subject, summary): &(&Subject, &Summary)| {
        let totals = &summary.totals;
        let numbers = [
            totals.runs,
            summary.held,
            summary.violated + summary.unmet,
            totals.steps,
            totals.faults,
            totals.commits,
        ];
        let skip_reason = summary.refused.iter().map(|skip_reason| format!(" ({skip_reason})"));
        let name = subject.name.clone() + &skip_reason.collect::<String>();
        let mut cells = vec![
            status_label(summary.evaluate(&subject.scenario).status()).1.to_owned(),
            name,
            subject.seeds(),
        ];
        cells.extend(numbers.map(format_number));
        cells
    };
    let (table, omitted) = table(&headings, scenarios.iter().map(row), max_bytes);
    format!("\n### Scenarios\n\n{table}{}", omitted_note(omitted, "scenario"))
}

fn failures_section(
    problems: Vec<FailureItem>,
    scenarios: &[(&Subject, &Summary)],
    groups: &[FailureGroup],
    max_bytes: usize,
) -> String {
    let scenario_failures = |(subject, summary): &(&Subject, &Summary)| {
        let kinds = failure_items(subject, summary, groups).into_iter();
        kinds.map(|kind| (subject.name.clone(), kind)).collect::<Vec<(String, FailureItem)>>()
    };
    let problems = problems.into_iter().map(|problem| (String::new(), problem));
    let all_failures: Vec<(String, FailureItem)> =
        scenarios.iter().flat_map(scenario_failures).chain(problems).collect();
    if all_failures.is_empty() {
        return String::new();
    }
    let shown = &all_failures[..all_failures.len().min(MAX_FAILURES)];
    let headings = ["failure", "scenario", "runs", "example", "details", "capsule"];
    let row = |(scenario, kind): &(String, FailureItem)| {
        let capsule = kind.capsule.clone().unwrap_or_default();
        let (rate, example) = (kind.rate.clone(), kind.example.clone());
        vec![kind.name(), scenario.clone(), rate, example, kind.facts.join("; "), capsule]
    };
    let (table, omitted) = table(&headings, shown.iter().map(row), max_bytes);
    let omitted = omitted_note(omitted + all_failures.len() - shown.len(), "failure");
    let commands = shown.iter().filter_map(|(_, kind)| kind.replay.as_ref());
    let (lines, omitted_commands) = take_within(commands.map(|command| printable(command) + "\n"), max_bytes);
    let lines = if lines.is_empty() { lines } else { format!("\nTo reproduce:\n\n```sh\n{lines}```\n") };
    let omitted_commands = omitted_note(omitted_commands, "command");
    format!("\n### Failures\n\n{table}{omitted}{lines}{omitted_commands}")
}

fn measurements_section(scenarios: &[(&Subject, &Summary)], max_bytes: usize) -> String {
    let headings = ["scenario", "measure", "p50", "p90", "p99", "max", "mean", "samples"];
    let scenario_rows = |(subject, summary): &(&Subject, &Summary)| {
        let PerRunHistograms { steps, commits } = &summary.per_run;
        let per_run = [("steps per run", steps), ("client commands per run", commits)].into_iter();
        let per_run = per_run.filter(|(_, values)| values.count() > 1);
        let per_run = per_run.map(|(label, values)| distribution_row(subject, label, values, format_number));
        let measurement_rows = summary.measures.iter().map(|(measure, values)| {
            distribution_row(subject, &measure.to_string(), values, |value| format_measure(*measure, value))
        });
        per_run.chain(measurement_rows).collect::<Vec<_>>()
    };
    let rows: Vec<Vec<String>> = scenarios.iter().flat_map(scenario_rows).collect();
    if rows.is_empty() {
        return String::new();
    }
    let (table, omitted) = table(&headings, rows.into_iter(), max_bytes);
    format!("\n### Measurements\n\n{table}{}", omitted_note(omitted, "row"))
}

/// Builds a table row with the quantiles, max and mean of `values`, each formatted by `format_value`.
fn distribution_row(
    subject: &Subject,
    label: &str,
    values: &Histogram,
    format_value: impl Fn(u64) -> String,
) -> Vec<String> {
    let quantile = |percent| values.quantile(percent);
    let numbers = [quantile(50), quantile(90), quantile(99), values.max(), values.mean()];
    let mut cells = vec![subject.name.clone(), label.to_owned()];
    cells.extend(numbers.map(|number| number.map_or(String::new(), &format_value)));
    cells.push(format_number(values.count()));
    cells
}

/// A table with a header and the rows that fit into `max_bytes` bytes. Also returns how many rows do not fit.
fn table(headings: &[&str], rows: impl Iterator<Item = Vec<String>>, max_bytes: usize) -> (String, usize) {
    let line = |cells: Vec<String>| markdown_table::row(cells.iter().map(|cell| escape_markdown(cell)));
    let (rows, omitted) = take_within(rows.map(line), max_bytes);
    (markdown_table::header(headings.iter().map(|title| (*title, Align::Left))) + &rows, omitted)
}

/// Joins the lines that fit into `max_bytes` bytes. Also returns the number of omitted lines.
fn take_within(lines: impl Iterator<Item = String>, max_bytes: usize) -> (String, usize) {
    let (mut text, mut omitted) = (String::new(), 0);
    for line in lines {
        match text.len() + line.len() <= max_bytes {
            true => text += &line,
            false => omitted += 1,
        }
    }
    (text, omitted)
}

/// Formats "and N more ...". Empty if `count` is 0.
fn omitted_note(count: usize, noun: &str) -> String {
    match count {
        0 => String::new(),
        _ => format!("\nand {}\n", pluralize(count as u64, &format!("more {noun}"))),
    }
}

/// Escapes inline Markdown. The table writer escapes `|`.
fn escape_markdown(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in printable(text).chars() {
        if "\\`*_[]<>&~#!$".contains(c) {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}

//! Writes results as Markdown for a GitHub job summary or a comment: the failures with the commands
//! that reproduce them, then the scenarios, then the measurements.
//!
//! GitHub discards a job summary that exceeds the size limit. Each list in the summary therefore has
//! a byte limit, puts failures first, and reports how many items were omitted.

use crate::outcome::failure_items::{FailureItem, failure_items};
use crate::outcome::test_report::{Conclusion, TestReport};
use crate::sections::component::scenario_status;
use crate::sections::scenario_line::{has_failed, status_label};
use crate::sections::totals::Tally;
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize, printable};
use crate::text::markdown_table::{self, Align};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::summary::{PerRunHistograms, Summary};
use whitewater_components::internal::{ComponentResults, ScenarioResults};
use whitewater_scenario::internal::Measurements;
use whitewater_scenario::measure::Histogram;

/// The largest job summary that GitHub shows, in bytes.
pub const MAX_SUMMARY_BYTES: usize = 1 << 20;

/// The maximum number of failures to list.
const MAX_FAILURES: usize = 50;

/// Formats the results of the scenarios as a Markdown summary. If `groups` (the failure groups of
/// the campaign) is empty, each violated property is listed at most once per scenario.
#[must_use]
pub fn campaign(scenarios: &[(&Subject, &Summary)], groups: &[FailureGroup]) -> String {
    campaign_within(scenarios, groups, MAX_SUMMARY_BYTES)
}

/// Like [`campaign`], but limits the output to `max_bytes` bytes. Returns an empty string if no
/// summary fits into `max_bytes`.
#[must_use]
pub fn campaign_within(
    scenarios: &[(&Subject, &Summary)],
    groups: &[FailureGroup],
    max_bytes: usize,
) -> String {
    let scenario_counts = Tally::from_scenario_results(scenarios);
    format_summary(scenario_counts.line().to_string().trim(), Vec::new(), scenarios, &[], groups, max_bytes)
}

/// Formats a test report as a Markdown summary of at most `max_bytes` bytes. Returns an empty string
/// if no summary fits.
#[must_use]
pub fn report_within(report: &TestReport, max_bytes: usize) -> String {
    let Conclusion { text, notes, warnings, .. } = report.conclusion();
    let notes = Vec::from_iter(warnings.iter().map(|text| format!("warning: {text}")).chain(notes));
    let (notes, omitted_note_count) =
        join_lines_within(notes.iter().map(|note| format!("\n- {}", escape_markdown(note))), max_bytes / 10);
    let headline =
        format!("{}{notes}{}", escape_markdown(&text), format_omitted_count(omitted_note_count, "note"));
    format_summary(
        &headline,
        report.problems(),
        &report.record.results(),
        &report.components,
        &report.record.groups,
        max_bytes,
    )
}

fn format_summary(
    headline: &str,
    problems: Vec<FailureItem>,
    scenarios: &[(&Subject, &Summary)],
    components: &[ComponentResults],
    groups: &[FailureGroup],
    max_bytes: usize,
) -> String {
    let mut scenarios = scenarios.to_vec();
    scenarios.sort_by_key(|(subject, summary)| !has_failed(subject, summary));
    // The failures, the replay commands, the scenarios and the measurements each get a fifth of the size
    // limit. The last fifth is for the headline and the section headings.
    let bytes_per_list = max_bytes / 5;
    let mut text = format!("## whitewater: {headline}\n");
    text += &failures_section(problems, &scenarios, groups, bytes_per_list);
    if !scenarios.is_empty() || components.iter().any(|results| !results.scenarios.is_empty()) {
        text += &scenario_table(&scenarios, components, bytes_per_list);
    }
    text += &measurements_section(&scenarios, bytes_per_list);
    if text.len() <= max_bytes { text } else { String::new() }
}

fn scenario_table(
    scenarios: &[(&Subject, &Summary)],
    components: &[ComponentResults],
    max_bytes: usize,
) -> String {
    let headings =
        ["", "scenario", "seeds", "runs", "passed", "failed", "steps", "faults", "client commands"];
    let scenario_row = |(subject, summary): &(&Subject, &Summary)| {
        let totals = &summary.totals;
        let counts = [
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
        cells.extend(counts.map(format_number));
        cells
    };
    // The last three columns apply only to clusters.
    let headings = &headings[..headings.len() - if scenarios.is_empty() { 3 } else { 0 }];
    let component_rows = components.iter().flat_map(|results| {
        results.scenarios.iter().map(|ScenarioResults { scenario, runs }| {
            let mut cells = vec![
                status_label(scenario_status(*runs)).1.to_owned(),
                scenario.name().to_owned(),
                format!("from seed {}", results.first_seed),
            ];
            cells.extend([runs.finished(), runs.passed, runs.failed].map(format_number));
            cells.resize(headings.len(), String::new());
            cells
        })
    });
    let (table, omitted_row_count) =
        table_within_limit(headings, component_rows.chain(scenarios.iter().map(scenario_row)), max_bytes);
    format!("\n### Scenarios\n\n{table}{}", format_omitted_count(omitted_row_count, "scenario"))
}

fn failures_section(
    problems: Vec<FailureItem>,
    scenarios: &[(&Subject, &Summary)],
    groups: &[FailureGroup],
    max_bytes: usize,
) -> String {
    let scenario_failures = |(subject, summary): &(&Subject, &Summary)| {
        let failures = failure_items(subject, summary, groups).into_iter();
        failures.map(|failure| (subject.name.clone(), failure)).collect::<Vec<(String, FailureItem)>>()
    };
    let problems = problems.into_iter().map(|problem| (String::new(), problem));
    let all_failures: Vec<(String, FailureItem)> =
        scenarios.iter().flat_map(scenario_failures).chain(problems).collect();
    if all_failures.is_empty() {
        return String::new();
    }
    let listed_failures = &all_failures[..all_failures.len().min(MAX_FAILURES)];
    let headings = ["failure", "scenario", "runs", "example", "details", "capsule"];
    let failure_row = |(scenario, failure): &(String, FailureItem)| {
        let capsule_path = failure.capsule_path.clone().unwrap_or_default();
        let (failure_rate, example_run) = (failure.failure_rate.clone(), failure.example_run.clone());
        let (scenario, details) = match failure.component_scenario {
            Some(scenario) => (scenario.name().to_owned(), "see below".to_owned()),
            None => (scenario.clone(), failure.details.join("; ")),
        };
        vec![failure.name(), scenario, failure_rate, example_run, details, capsule_path]
    };
    let (table, omitted_row_count) =
        table_within_limit(&headings, listed_failures.iter().map(failure_row), max_bytes);
    let omitted_failures =
        format_omitted_count(omitted_row_count + all_failures.len() - listed_failures.len(), "failure");
    let replay_commands = listed_failures.iter().filter_map(|(_, failure)| failure.replay_command.as_ref());
    let (replay_block, omitted_commands) =
        join_lines_within(replay_commands.map(|command| printable(command) + "\n"), max_bytes);
    let replay_block = if replay_block.is_empty() {
        replay_block
    } else {
        format!("\nTo reproduce:\n\n```sh\n{replay_block}```\n")
    };
    let omitted_commands = format_omitted_count(omitted_commands, "command");
    let blocks = listed_failures.iter().filter_map(|(_, failure)| details_block(failure));
    let (blocks, omitted_blocks) = join_lines_within(blocks, max_bytes.saturating_sub(table.len()));
    let omitted_blocks = format_omitted_count(omitted_blocks, "explanation");
    format!(
        "\n### Failures\n\n{table}{omitted_failures}{blocks}{omitted_blocks}{replay_block}{omitted_commands}"
    )
}

/// The steps of a component's failure, as a code block.
fn details_block(failure: &FailureItem) -> Option<String> {
    failure.component_scenario?;
    let lines: String = failure.details.iter().map(|line| printable(line) + "\n").collect();
    // The steps contain the user's data, which must not end the block.
    let longest_run = lines.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(longest_run.max(2) + 1);
    let caption = escape_markdown(&format!("{}, {}", failure.title, failure.example_run));
    Some(format!("\n{caption}:\n\n{fence}text\n{lines}{fence}\n"))
}

fn measurements_section(scenarios: &[(&Subject, &Summary)], max_bytes: usize) -> String {
    let headings = ["scenario", "measure", "p50", "p90", "p99", "max", "mean", "samples"];
    let scenario_rows = |(subject, summary): &(&Subject, &Summary)| {
        let PerRunHistograms { steps, commits } = &summary.per_run;
        let per_run_histograms = [("steps per run", steps), ("client commands per run", commits)].into_iter();
        let per_run_histograms = per_run_histograms.filter(|(_, histogram)| histogram.count() > 1);
        let per_run_rows = per_run_histograms
            .map(|(label, histogram)| distribution_row(subject, label, histogram, format_number));
        let measurement_rows =
            Measurements::new(&summary.measures).histograms.into_iter().map(|(measure, histogram)| {
                distribution_row(subject, &measure.to_string(), histogram, |value| {
                    measure.format_value(value)
                })
            });
        per_run_rows.chain(measurement_rows).collect::<Vec<_>>()
    };
    let rows: Vec<Vec<String>> = scenarios.iter().flat_map(scenario_rows).collect();
    if rows.is_empty() {
        return String::new();
    }
    let (table, omitted_row_count) = table_within_limit(&headings, rows.into_iter(), max_bytes);
    format!("\n### Measurements\n\n{table}{}", format_omitted_count(omitted_row_count, "row"))
}

/// Builds a table row with the quantiles, max and mean of `histogram`, each formatted by `format_value`.
fn distribution_row(
    subject: &Subject,
    label: &str,
    histogram: &Histogram,
    format_value: impl Fn(u64) -> String,
) -> Vec<String> {
    let quantile = |percent| histogram.quantile(percent);
    let mean =
        (histogram.count() > 0).then(|| (histogram.sum() as f64 / histogram.count() as f64).round() as u64);
    let statistics = [quantile(50), quantile(90), quantile(99), histogram.max(), mean];
    let mut cells = vec![subject.name.clone(), label.to_owned()];
    cells.extend(statistics.map(|statistic| statistic.map_or(String::new(), &format_value)));
    cells.push(format_number(histogram.count()));
    cells
}

/// Formats a Markdown table with as many rows as fit into `max_bytes` bytes. Returns the table and
/// the number of omitted rows.
fn table_within_limit(
    headings: &[&str],
    rows: impl Iterator<Item = Vec<String>>,
    max_bytes: usize,
) -> (String, usize) {
    let format_row = |cells: Vec<String>| markdown_table::row(cells.iter().map(|cell| escape_markdown(cell)));
    let (rows, omitted_row_count) = join_lines_within(rows.map(format_row), max_bytes);
    (markdown_table::header(headings.iter().map(|title| (*title, Align::Left))) + &rows, omitted_row_count)
}

/// Joins the lines that fit into `max_bytes` bytes. Also returns the number of omitted lines.
fn join_lines_within(lines: impl Iterator<Item = String>, max_bytes: usize) -> (String, usize) {
    let (mut text, mut omitted_line_count) = (String::new(), 0);
    for line in lines {
        match text.len() + line.len() <= max_bytes {
            true => text += &line,
            false => omitted_line_count += 1,
        }
    }
    (text, omitted_line_count)
}

/// Formats the "and N more ..." line that ends a truncated list. Empty if `count` is 0.
fn format_omitted_count(count: usize, noun: &str) -> String {
    match count {
        0 => String::new(),
        _ => format!("\nand {}\n", pluralize(count as u64, &format!("more {noun}"))),
    }
}

/// Escapes the characters that Markdown treats as inline formatting. `|` is left to the code that
/// formats table rows.
pub(crate) fn escape_markdown(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in printable(text).chars() {
        if "\\`*_[]<>&~#!$".contains(c) {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}

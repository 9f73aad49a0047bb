//! Writes results as Markdown for a GitHub job summary or a comment: the failures with the commands
//! that reproduce them, then the scenarios, then the measurements.
//!
//! GitHub discards a job summary that exceeds the size limit. Each list in the summary therefore has
//! a byte limit, puts failures first, and reports how many items were omitted.

use crate::outcome::failure_items::FailureItem;
use crate::outcome::items::{Item, ItemKind, ItemPlace, ItemVerdict};
use crate::outcome::test_report::{Conclusion, Status, TestReport};
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize, printable};
use crate::text::markdown_table::{self, Align};
use whitewater_campaign::summary::{PerRunHistograms, Summary, Totals};
use whitewater_scenario::measure::Histogram;

/// The largest job summary that GitHub shows, in bytes.
pub const MAX_SUMMARY_BYTES: usize = 1 << 20;

/// The maximum number of failures to list.
const MAX_FAILURES: usize = 50;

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
    // The failures, the replay commands, the scenarios and the measurements each get a fifth of the size
    // limit. The last fifth is for the headline, the section headings and the other items.
    let bytes_per_list = max_bytes / 5;
    let items = report.items();
    let mut text = format!("## whitewater: {headline}\n");
    text += &failures_section(report, &items, bytes_per_list);
    text += &scenario_table(report, &items, bytes_per_list);
    text += &other_items_section(&items, max_bytes / 20);
    text += &measurements_section(&report.record.results(), bytes_per_list);
    if text.len() <= max_bytes { text } else { String::new() }
}

/// The label of an item in a table.
pub(crate) fn label(item: &Item) -> &'static str {
    match item.verdict {
        ItemVerdict::Passed => "PASS",
        ItemVerdict::Failed => "FAIL",
        ItemVerdict::Undecided if item.problems.is_empty() => "PART",
        ItemVerdict::Undecided => "UNDECIDED",
        ItemVerdict::SetAside => "SKIP",
    }
}

fn is_scenario_row(item: &Item) -> bool {
    matches!(item.kind, ItemKind::Scenario | ItemKind::Variant) && item.place != ItemPlace::Command
}

/// Lists the items that the table of scenarios does not, those that passed last.
fn other_items_section(items: &[Item], max_bytes: usize) -> String {
    let mut items =
        Vec::from_iter(items.iter().filter(|item| !is_scenario_row(item) && item.problems.is_empty()));
    if items.is_empty() {
        return String::new();
    }
    items.sort_by_key(|item| item.verdict == ItemVerdict::Passed);
    let rows = items.iter().map(|item| vec![label(item).to_owned(), item.name.clone(), item.message.clone()]);
    let (table, omitted_row_count) = table_within_limit(&["", "item", "details"], rows, max_bytes);
    format!("\n### Other items\n\n{table}{}", format_omitted_count(omitted_row_count, "item"))
}

fn scenario_table(report: &TestReport, items: &[Item], max_bytes: usize) -> String {
    let mut items = Vec::from_iter(items.iter().filter(|item| is_scenario_row(item)));
    if items.is_empty() {
        return String::new();
    }
    items.sort_by_key(|item| (report.subject_of(item).is_some(), item.problems.is_empty()));
    let headings =
        ["", "scenario", "seeds", "runs", "passed", "failed", "steps", "faults", "client commands"];
    // The last three columns apply only to clusters.
    let headings = &headings[..headings.len() - if report.record.subjects.is_empty() { 3 } else { 0 }];
    let row = |item: &Item| {
        let mut cells = vec![label(item).to_owned(), item.name.clone()];
        match item.place {
            ItemPlace::Scenario(position) => {
                let summary = &report.record.summaries[position];
                let Totals { runs, steps, faults, commits, .. } = summary.totals;
                cells[1].extend(summary.refused.iter().map(|reason| format!(" ({reason})")));
                cells.push(report.record.subjects[position].seeds());
                let failed = summary.violated + summary.unmet;
                cells.extend([runs, summary.held, failed, steps, faults, commits].map(format_number));
            }
            ItemPlace::Component(kind) => {
                let results = report.component(kind).expect("the item comes from these results");
                let scenario = results.scenarios.iter().find(|row| row.scenario.name() == item.name);
                let runs = scenario.expect("the item is named after its scenario").runs;
                cells.push(format!("from seed {}", results.first_seed));
                cells.extend([runs.finished(), runs.passed, runs.failed].map(format_number));
            }
            ItemPlace::Command => unreachable!("a skipped scenario has no row"),
        }
        cells.resize(headings.len(), String::new());
        cells
    };
    let (table, omitted_row_count) = table_within_limit(headings, items.into_iter().map(row), max_bytes);
    format!("\n### Scenarios\n\n{table}{}", format_omitted_count(omitted_row_count, "scenario"))
}

fn failures_section(report: &TestReport, items: &[Item], max_bytes: usize) -> String {
    let mut all_failures: Vec<(String, FailureItem)> = Vec::new();
    for item in items {
        let scenario = report.subject_of(item).map_or_else(String::new, |subject| subject.name.clone());
        all_failures.extend(item.problems.iter().map(|problem| (scenario.clone(), problem.clone())));
    }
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
        let prefix = if failure.status == Status::Incomplete { "undecided: " } else { "" };
        vec![
            format!("{prefix}{}", failure.name()),
            scenario,
            failure_rate,
            example_run,
            details,
            capsule_path,
        ]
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
        let measurement_rows = summary.measures.histograms.iter().map(|(measure, histogram)| {
            distribution_row(subject, &measure.to_string(), histogram, |value| measure.format_value(value))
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

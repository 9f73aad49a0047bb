//! Writes results as Markdown, for the summary of a GitHub job or a comment: failures with the command to repeat them,
//! then the scenarios, then the measured values.
//!
//! GitHub drops a summary completely if it is too large. So each list has a limited size, starts with the failures, and
//! says how many items were left out.

use crate::outcome::failure_kinds::{Kind, kinds};
use crate::outcome::test_report::{Conclusion, TestReport};
use crate::sections::scenario_line::{has_failed, sign};
use crate::sections::totals::Tally;
use crate::subject::Subject;
use crate::text::format::{counted, grouped, printable};
use crate::text::markdown_table::{self, Align};
use whitewater_campaign::group::Group;
use whitewater_campaign::summary::{PerRun, Summary};
use whitewater_scenario::measure::Histogram;
use whitewater_sim::expectations::amount;

/// The largest job summary that GitHub shows, in bytes.
pub const LARGEST: usize = 1 << 20;

/// The largest number of failures to show.
const MOST: usize = 50;

/// The summary of these scenarios. Without `groups`, a scenario has at most one kind of violation.
#[must_use]
pub fn campaign(scenarios: &[(&Subject, &Summary)], groups: &[Group]) -> String {
    campaign_within(scenarios, groups, LARGEST)
}

/// Like [`campaign`], in at most `room` bytes. Returns an empty string if that is too small for any summary.
#[must_use]
pub fn campaign_within(scenarios: &[(&Subject, &Summary)], groups: &[Group], room: usize) -> String {
    let tally = Tally::of_results(scenarios);
    document(tally.line().to_string().trim(), Vec::new(), scenarios, groups, room)
}

/// The summary of a command in at most `room` bytes, or an empty string if that is too small.
#[must_use]
pub fn report_within(report: &TestReport, room: usize) -> String {
    let Conclusion { text, notes, .. } = report.conclusion();
    let (notes, left) = fitting(notes.iter().map(|note| format!("\n- {}", escaped(note))), room / 10);
    let head = format!("{}{notes}{}", escaped(&text), more(left, "note"));
    document(&head, report.problems(), &report.record.results(), &report.record.groups, room)
}

fn document(
    head: &str,
    problems: Vec<Kind>,
    scenarios: &[(&Subject, &Summary)],
    groups: &[Group],
    room: usize,
) -> String {
    let mut scenarios = scenarios.to_vec();
    scenarios.sort_by_key(|(subject, summary)| !has_failed(subject, summary));
    // There are four lists. The fifth share is for the text around them.
    let share = room / 5;
    let mut text = format!("## whitewater: {head}\n");
    text += &failures(problems, &scenarios, groups, share);
    if !scenarios.is_empty() {
        text += &scenario_table(&scenarios, share);
    }
    text += &measures(&scenarios, share);
    if text.len() <= room { text } else { String::new() }
}

fn scenario_table(scenarios: &[(&Subject, &Summary)], room: usize) -> String {
    let head = ["", "scenario", "seeds", "runs", "passed", "failed", "steps", "faults", "client commands"];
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
        let why = summary.refused.iter().map(|why| format!(" ({why})"));
        let name = subject.name.clone() + &why.collect::<String>();
        let mut cells =
            vec![sign(summary.judged(&subject.scenario).standing()).1.to_owned(), name, subject.seeds()];
        cells.extend(numbers.map(grouped));
        cells
    };
    let (table, left) = table(&head, scenarios.iter().map(row), room);
    format!("\n### Scenarios\n\n{table}{}", more(left, "scenario"))
}

fn failures(
    problems: Vec<Kind>,
    scenarios: &[(&Subject, &Summary)],
    groups: &[Group],
    room: usize,
) -> String {
    let of = |(subject, summary): &(&Subject, &Summary)| {
        let kinds = kinds(subject, summary, groups).into_iter();
        kinds.map(|kind| (subject.name.clone(), kind)).collect::<Vec<(String, Kind)>>()
    };
    let problems = problems.into_iter().map(|problem| (String::new(), problem));
    let all: Vec<(String, Kind)> = scenarios.iter().flat_map(of).chain(problems).collect();
    if all.is_empty() {
        return String::new();
    }
    let told = &all[..all.len().min(MOST)];
    let head = ["failure", "scenario", "runs", "example", "details", "capsule"];
    let row = |(scenario, kind): &(String, Kind)| {
        let capsule = kind.capsule.clone().unwrap_or_default();
        let (rate, shown_by) = (kind.rate.clone(), kind.shown_by.clone());
        vec![kind.name(), scenario.clone(), rate, shown_by, kind.facts.join("; "), capsule]
    };
    let (table, left) = table(&head, told.iter().map(row), room);
    let left = more(left + all.len() - told.len(), "failure");
    let commands = told.iter().filter_map(|(_, kind)| kind.replay.as_ref());
    let (lines, unsaid) = fitting(commands.map(|command| printable(command) + "\n"), room);
    let lines = if lines.is_empty() { lines } else { format!("\nTo reproduce:\n\n```sh\n{lines}```\n") };
    let unsaid = more(unsaid, "command");
    format!("\n### Failures\n\n{table}{left}{lines}{unsaid}")
}

fn measures(scenarios: &[(&Subject, &Summary)], room: usize) -> String {
    let head = ["scenario", "measure", "p50", "p90", "p99", "max", "mean", "samples"];
    let of = |(subject, summary): &(&Subject, &Summary)| {
        let PerRun { steps, commits } = &summary.per_run;
        let counted = [("steps per run", steps), ("client commands per run", commits)].into_iter();
        let counted = counted.filter(|(_, values)| values.count() > 1);
        let counted = counted.map(|(what, values)| row(subject, what, values, grouped));
        let measured = summary.measures.iter().map(|(measure, values)| {
            row(subject, &measure.to_string(), values, |value| amount(*measure, value))
        });
        counted.chain(measured).collect::<Vec<_>>()
    };
    let rows: Vec<Vec<String>> = scenarios.iter().flat_map(of).collect();
    if rows.is_empty() {
        return String::new();
    }
    let (table, left) = table(&head, rows.into_iter(), room);
    format!("\n### Measurements\n\n{table}{}", more(left, "row"))
}

/// A table row about the distribution of some values. `shown` formats a value.
fn row(subject: &Subject, what: &str, values: &Histogram, shown: impl Fn(u64) -> String) -> Vec<String> {
    let quantile = |percent| values.quantile(percent);
    let numbers = [quantile(50), quantile(90), quantile(99), values.greatest(), values.mean()];
    let mut cells = vec![subject.name.clone(), what.to_owned()];
    cells.extend(numbers.map(|number| number.map_or(String::new(), &shown)));
    cells.push(grouped(values.count()));
    cells
}

/// A table with a header and the rows that fit into `room` bytes. Also returns how many rows do not fit.
fn table(head: &[&str], rows: impl Iterator<Item = Vec<String>>, room: usize) -> (String, usize) {
    let line = |cells: Vec<String>| markdown_table::row(cells.iter().map(|cell| escaped(cell)));
    let (rows, left) = fitting(rows.map(line), room);
    (markdown_table::header(head.iter().map(|title| (*title, Align::Left))) + &rows, left)
}

/// The lines that fit into `room` bytes, and how many do not.
fn fitting(lines: impl Iterator<Item = String>, room: usize) -> (String, usize) {
    let (mut text, mut left) = (String::new(), 0);
    for line in lines {
        match text.len() + line.len() <= room {
            true => text += &line,
            false => left += 1,
        }
    }
    (text, left)
}

/// Text that says how many items were left out. Empty if there are none.
fn more(count: usize, noun: &str) -> String {
    match count {
        0 => String::new(),
        _ => format!("\nand {}\n", counted(count as u64, &format!("more {noun}"))),
    }
}

/// Escapes inline Markdown. The table writer escapes `|`.
fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in printable(text).chars() {
        if "\\`*_[]<>&~#!$".contains(c) {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}

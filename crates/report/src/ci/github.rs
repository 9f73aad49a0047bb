//! Writes results as workflow commands of GitHub Actions, which shows them as annotations.
//!
//! There is one annotation for each group of failures, and at most ten, because GitHub shows only ten of one level for
//! a step. A notice then says how many more there are.

use crate::outcome::failure_items::{FailureItem, failure_items};
use crate::outcome::test_report::{Conclusion, TestReport};
use crate::subject::Subject;
use crate::text::format::pluralize;
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::summary::Summary;

/// The maximum number of error annotations.
const MAX_ANNOTATIONS: usize = 10;

/// Formats the workflow commands for these scenarios. Without `groups`, a scenario has at most one
/// annotation for a violation.
#[must_use]
pub fn campaign(scenarios: &[(&Subject, &Summary)], groups: &[FailureGroup]) -> String {
    campaign_at(scenarios, groups, str::to_owned)
}

/// Like [`campaign`], for files whose path on GitHub differs from the one on the command line.
/// `map_path` returns the path on GitHub.
#[must_use]
pub fn campaign_at(
    scenarios: &[(&Subject, &Summary)],
    groups: &[FailureGroup],
    map_path: impl Fn(&str) -> String,
) -> String {
    annotations(&[], scenarios, groups, map_path)
}

/// Formats the annotations for a report. They include an error if and only if it did not pass.
#[must_use]
pub fn report_at(report: &TestReport, map_path: impl Fn(&str) -> String) -> String {
    annotations(&report.problems(), &report.record.results(), &report.record.groups, map_path)
}

/// A notice with the result of a command and the system that it tested.
#[must_use]
pub fn result_notice(report: &TestReport) -> String {
    let Conclusion { text, notes, .. } = report.conclusion();
    format!("::notice title=whitewater::{}\n", escape_data(&[vec![text], notes].concat().join("\n")))
}

fn annotations(
    problems: &[FailureItem],
    scenarios: &[(&Subject, &Summary)],
    groups: &[FailureGroup],
    map_path: impl Fn(&str) -> String,
) -> String {
    let scenario_errors = |(subject, summary): &(&Subject, &Summary)| {
        let (kinds, file) = (failure_items(subject, summary, groups), map_path(&subject.file));
        kinds.iter().map(|kind| error_annotation(&subject.name, Some(&file), kind)).collect::<Vec<String>>()
    };
    let problems = problems.iter().map(|problem| error_annotation("whitewater", None, problem));
    let errors: Vec<String> = scenarios.iter().flat_map(scenario_errors).chain(problems).collect();
    let mut text: String = errors.iter().take(MAX_ANNOTATIONS).map(String::as_str).collect();
    if let Some(omitted) = errors.len().checked_sub(MAX_ANNOTATIONS).filter(|omitted| *omitted > 0) {
        text +=
            &format!("::notice title=whitewater::{} not shown\n", pluralize(omitted as u64, "more failure"));
    }
    text
}

fn error_annotation(scenario: &str, file: Option<&str>, kind: &FailureItem) -> String {
    let title = format!("{scenario}: {}", kind.headline());
    let mut lines: Vec<String> = kind.lines().collect();
    // GitHub truncates messages at 4,096 characters, so move the last line, the command that
    // reproduces the failure, to the front.
    lines.rotate_right(1);
    let file = file.map_or_else(String::new, |file| format!("file={},", escape_property(file)));
    let (title, message) = (escape_property(&title), escape_data(&lines.join("\n")));
    format!("::error {file}title={title}::{message}\n")
}

/// Escapes the message of a workflow command.
fn escape_data(text: &str) -> String {
    text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}

/// Escapes a property value of a workflow command.
fn escape_property(text: &str) -> String {
    escape_data(text).replace(':', "%3A").replace(',', "%2C")
}

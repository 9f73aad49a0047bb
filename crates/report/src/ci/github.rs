//! Writes results as workflow commands of GitHub Actions, which shows them as annotations.
//!
//! There is one annotation for each group of failures, and at most ten, because GitHub shows only
//! ten annotations of one severity per workflow step. A final notice counts the omitted failures.

use crate::outcome::failure_items::{FailureItem, failure_items};
use crate::outcome::test_report::{Conclusion, TestReport};
use crate::subject::Subject;
use crate::text::format::pluralize;
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::summary::Summary;

/// The maximum number of errors to report, because GitHub shows only ten per workflow step.
const MAX_ANNOTATIONS: usize = 10;

/// Formats the results of the scenarios as GitHub Actions annotations. If `groups` (the failure
/// groups of the campaign) is empty, each violated property gets at most one annotation.
#[must_use]
pub fn campaign(scenarios: &[(&Subject, &Summary)], groups: &[FailureGroup]) -> String {
    campaign_with_paths(scenarios, groups, str::to_owned)
}

/// Like [`campaign`], for scenario files whose path in the GitHub repository differs from the path
/// on the command line. `to_github_path` converts a command-line path to a repository path.
#[must_use]
pub fn campaign_with_paths(
    scenarios: &[(&Subject, &Summary)],
    groups: &[FailureGroup],
    to_github_path: impl Fn(&str) -> String,
) -> String {
    format_annotations(&[], scenarios, groups, to_github_path)
}

/// Formats a test report as GitHub Actions annotations. The output contains an error annotation if
/// and only if the report did not pass.
#[must_use]
pub fn report_with_paths(report: &TestReport, to_github_path: impl Fn(&str) -> String) -> String {
    format_annotations(&report.problems(), &report.record.results(), &report.record.groups, to_github_path)
}

/// Formats a GitHub Actions notice with the overall test result and the system under test.
#[must_use]
pub fn result_notice(report: &TestReport) -> String {
    let Conclusion { text, notes, warnings, .. } = report.conclusion();
    let warnings = String::from_iter(
        warnings.iter().map(|text| format!("::warning title=whitewater::{}\n", escape_message(text))),
    );
    format!(
        "{warnings}::notice title=whitewater::{}\n",
        escape_message(&[vec![text], notes].concat().join("\n"))
    )
}

fn format_annotations(
    non_scenario_failures: &[FailureItem],
    scenarios: &[(&Subject, &Summary)],
    groups: &[FailureGroup],
    to_github_path: impl Fn(&str) -> String,
) -> String {
    let scenario_errors = |(subject, summary): &(&Subject, &Summary)| {
        let (failures, file) = (failure_items(subject, summary, groups), to_github_path(&subject.file));
        failures
            .iter()
            .map(|failure| error_annotation(&subject.name, Some(&file), failure))
            .collect::<Vec<String>>()
    };
    let non_scenario_errors =
        non_scenario_failures.iter().map(|problem| error_annotation("whitewater", None, problem));
    let errors: Vec<String> = scenarios.iter().flat_map(scenario_errors).chain(non_scenario_errors).collect();
    let mut text: String = errors.iter().take(MAX_ANNOTATIONS).map(String::as_str).collect();
    if let Some(omitted_count) =
        errors.len().checked_sub(MAX_ANNOTATIONS).filter(|omitted_count| *omitted_count > 0)
    {
        text += &format!(
            "::notice title=whitewater::{} not shown\n",
            pluralize(omitted_count as u64, "more failure")
        );
    }
    text
}

fn error_annotation(scenario_name: &str, file: Option<&str>, failure: &FailureItem) -> String {
    let title = format!("{scenario_name}: {}", failure.headline());
    let mut lines: Vec<String> = failure.lines().collect();
    // GitHub truncates messages at 4,096 characters, so move the last line, the command that
    // reproduces the failure, to the front.
    lines.rotate_right(1);
    let file = file.map_or_else(String::new, |file| format!("file={},", escape_property(file)));
    let (title, message) = (escape_property(&title), escape_message(&lines.join("\n")));
    format!("::error {file}title={title}::{message}\n")
}

/// Escapes the message text of a GitHub Actions workflow command, such as `::error::`.
fn escape_message(text: &str) -> String {
    text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}

/// Escapes the value of a parameter, such as the file or title, of a GitHub Actions workflow command.
fn escape_property(text: &str) -> String {
    escape_message(text).replace(':', "%3A").replace(',', "%2C")
}

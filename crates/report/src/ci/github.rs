//! Writes results as workflow commands of GitHub Actions, which shows them as annotations.
//!
//! There is one annotation for each group of failures, and at most ten, because GitHub shows only
//! ten annotations of one severity per workflow step. A final notice counts the omitted failures.

use crate::outcome::failure_items::FailureItem;
use crate::outcome::test_report::{Conclusion, TestReport};
use crate::text::format::{pluralize, printable};

/// The maximum number of errors to report, because GitHub shows only ten per workflow step.
const MAX_ANNOTATIONS: usize = 10;

/// Formats a test report as GitHub Actions annotations. The output contains an error annotation if and only if the report
/// did not pass. `to_github_path` converts a command-line path to a path in the repository.
#[must_use]
pub fn report_with_paths(report: &TestReport, to_github_path: impl Fn(&str) -> String) -> String {
    let mut errors = Vec::new();
    for item in report.items() {
        let subject = report.subject_of(&item);
        let name = subject.map_or("whitewater", |subject| &subject.name);
        let file = subject.map(|subject| to_github_path(&subject.file));
        errors.extend(item.problems.iter().map(|problem| error_annotation(name, file.as_deref(), problem)));
    }
    let mut text: String = errors.iter().take(MAX_ANNOTATIONS).map(String::as_str).collect();
    if errors.len() > MAX_ANNOTATIONS {
        let omitted = pluralize((errors.len() - MAX_ANNOTATIONS) as u64, "more failure");
        text += &format!("::notice title=whitewater::{omitted} not shown\n");
    }
    text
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

fn error_annotation(scenario_name: &str, file: Option<&str>, failure: &FailureItem) -> String {
    let title = format!("{scenario_name}: {}", failure.headline());
    let mut lines: Vec<String> = failure.lines().collect();
    // GitHub truncates messages at 4,096 characters, so move the last line, the command that
    // reproduces the failure, to the front.
    lines.rotate_right(failure.replay_command.is_some().into());
    let file = file.map_or_else(String::new, |file| format!("file={},", escape_property(file)));
    let (title, message) = (escape_property(&title), escape_message(&lines.join("\n")));
    format!("::error {file}title={title}::{message}\n")
}

/// Escapes the message text of a GitHub Actions workflow command, such as `::error::`.
fn escape_message(text: &str) -> String {
    Vec::from_iter(text.split('\n').map(printable)).join("\n").replace('%', "%25").replace('\n', "%0A")
}

/// Escapes the value of a parameter, such as the file or title, of a GitHub Actions workflow command.
fn escape_property(text: &str) -> String {
    escape_message(text).replace(':', "%3A").replace(',', "%2C")
}

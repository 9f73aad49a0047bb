//! Writes results as JUnit XML, which most CI services can show.
//!
//! Each scenario is a test suite. Each failure group is a test case, and one more case represents
//! the passing runs. Case names do not depend on the seeds or on other failures, so a CI service
//! can track a case across builds.

use crate::outcome::failure_items::{FailureItem, failure_items};
use crate::outcome::test_report::{Conclusion, Regression, RegressionStatus, TestReport};
use crate::subject::{Subject, SystemUnderTest};
use crate::text::format::{escape_xml, format_number, pluralize};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::summary::Summary;

/// The duration of a test, in seconds. It is always 0, because results must not contain real time, and virtual time
/// would mislead services that look for slow tests. The attribute must exist, because some services show `NaN` without
/// it.
const TIME_ATTRIBUTE: &str = "time=\"0\"";

/// Formats the JUnit document for these scenarios. Without `groups`, a scenario has at most one test
/// case for a violation.
#[must_use]
pub fn campaign(scenarios: &[(&Subject, &Summary)], groups: &[FailureGroup]) -> String {
    document(&suites(scenarios, groups))
}

/// Formats the JUnit document for a report. It contains a failure if and only if the report did not
/// pass.
#[must_use]
pub fn report(report: &TestReport) -> String {
    let mut suites = suites(&report.record.results(), &report.record.groups);
    for (suite, subject) in suites.iter_mut().zip(&report.record.subjects) {
        let SystemUnderTest { system, bug, .. } = subject.tested_system();
        suite.properties.push(("system", system));
        suite.properties.extend(bug.map(|bug| ("bug", bug)));
    }
    let mut cases: Vec<Case> = report.problems().into_iter().map(Case::failed).collect();
    cases.extend(
        report
            .regressions
            .iter()
            .flat_map(|regressions| &regressions.results)
            .filter_map(Case::from_regression),
    );
    if !cases.is_empty() || suites.is_empty() {
        suites.push(Suite {
            name: "whitewater".to_owned(),
            file: String::new(),
            properties: Vec::new(),
            cases,
        });
    }
    let Conclusion { text, notes, .. } = report.conclusion();
    // The schema allows properties only in a suite.
    if let Some(last) = suites.last_mut() {
        last.properties.push(("result", text));
        last.properties.extend(notes.into_iter().map(|note| ("note", note)));
    }
    document(&suites)
}

fn suites(scenarios: &[(&Subject, &Summary)], groups: &[FailureGroup]) -> Vec<Suite> {
    scenarios.iter().map(|(subject, summary)| Suite::from_summary(subject, summary, groups)).collect()
}

fn document(suites: &[Suite]) -> String {
    let sum = |count: fn(&Suite) -> usize| suites.iter().map(count).sum::<usize>();
    let mut text = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n".to_owned();
    text += &format!(
        "<testsuites name=\"whitewater\" tests=\"{}\" failures=\"{}\" errors=\"0\" {TIME_ATTRIBUTE}>\n",
        sum(|suite| suite.cases.len()),
        sum(Suite::failure_count),
    );
    suites.iter().for_each(|suite| text += &suite.to_xml());
    text + "</testsuites>\n"
}

/// A scenario as a test suite.
struct Suite {
    name: String,
    file: String,
    properties: Vec<(&'static str, String)>,
    cases: Vec<Case>,
}

struct Case {
    name: String,
    result: CaseResult,
}

/// The result of a test case.
enum CaseResult {
    /// The case passed. The text gives the totals of its runs.
    Passed(String),
    Failed(FailureItem),
    /// The case was skipped for the given reason.
    Skipped(String),
}

impl Suite {
    fn from_summary(subject: &Subject, summary: &Summary, groups: &[FailureGroup]) -> Self {
        let mut cases: Vec<Case> =
            failure_items(subject, summary, groups).into_iter().map(Case::failed).collect();
        let mut add_case = |name: &str, result| cases.push(Case { name: name.to_owned(), result });
        match &summary.refused {
            Some(reason) => add_case("runs", CaseResult::Skipped(reason.clone())),
            None if !summary.is_complete() => {
                let (done, planned) = (format_number(summary.totals.runs), pluralize(summary.wanted, "run"));
                add_case("all runs", CaseResult::Skipped(format!("{done} of {planned} finished")));
            }
            None => {}
        }
        if summary.held > 0 {
            add_case(
                "passing runs",
                CaseResult::Passed(format!("{}: {}", subject.seeds, activity_summary(summary))),
            );
        }
        Self { name: subject.name.clone(), file: subject.file.clone(), properties: Vec::new(), cases }
    }

    fn failure_count(&self) -> usize {
        self.cases.iter().filter(|case| matches!(case.result, CaseResult::Failed(_))).count()
    }

    fn skipped_count(&self) -> usize {
        self.cases.iter().filter(|case| matches!(case.result, CaseResult::Skipped(_))).count()
    }

    fn to_xml(&self) -> String {
        let mut text = format!(
            "  <testsuite name=\"{}\" file=\"{}\" tests=\"{}\" failures=\"{}\" errors=\"0\" skipped=\"{}\" {TIME_ATTRIBUTE}>\n",
            escape_xml(&self.name),
            escape_xml(&self.file),
            self.cases.len(),
            self.failure_count(),
            self.skipped_count(),
        );
        if !self.properties.is_empty() {
            text += "    <properties>\n";
            for (name, value) in &self.properties {
                text += &format!("      <property name=\"{name}\" value=\"{}\"/>\n", escape_xml(value));
            }
            text += "    </properties>\n";
        }
        self.cases.iter().for_each(|case| text += &case.to_xml(&self.name));
        text + "  </testsuite>\n"
    }
}

impl Case {
    /// Converts a regression test. Returns `None` for failures, which the report lists as problems.
    fn from_regression(regression: &Regression) -> Option<Self> {
        let result = match regression.status {
            RegressionStatus::Passed => CaseResult::Passed(regression.evidence.clone()),
            RegressionStatus::Skipped | RegressionStatus::Inconclusive => {
                CaseResult::Skipped(regression.evidence.clone())
            }
            RegressionStatus::Failed | RegressionStatus::Nondeterministic | RegressionStatus::CannotRun => {
                return None;
            }
        };
        Some(Self { name: regression.title(), result })
    }

    fn failed(kind: FailureItem) -> Self {
        Self { name: kind.name(), result: CaseResult::Failed(kind) }
    }

    fn to_xml(&self, suite: &str) -> String {
        let inner = match &self.result {
            CaseResult::Passed(details) => format!("<system-out>{}</system-out>", escape_xml(details)),
            CaseResult::Skipped(reason) => format!("<skipped message=\"{}\"/>", escape_xml(reason)),
            CaseResult::Failed(kind) => {
                let lines: Vec<String> = kind.lines().map(|line| escape_xml(&line)).collect();
                let message = escape_xml(&kind.headline());
                let failure_type = kind.status.name();
                format!(
                    "<failure type=\"{failure_type}\" message=\"{message}\">{}</failure>",
                    lines.join("\n")
                )
            }
        };
        let (suite, name) = (escape_xml(suite), escape_xml(&self.name));
        format!(
            "    <testcase classname=\"{suite}\" name=\"{name}\" {TIME_ATTRIBUTE}>\n      {inner}\n    </testcase>\n"
        )
    }
}

/// Summarizes the runs: how many passed, and the total steps, faults and client commands.
fn activity_summary(summary: &Summary) -> String {
    let totals = &summary.totals;
    let numbers = [
        pluralize(totals.steps, "step"),
        pluralize(totals.faults, "fault"),
        pluralize(totals.commits, "client command"),
    ];
    let runs = pluralize(totals.runs, "run");
    format!("{} of {runs} passed; total: {}", format_number(summary.held), numbers.join(", "))
}

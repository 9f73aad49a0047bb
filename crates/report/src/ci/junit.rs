//! Writes results as JUnit XML, which most CI services can show.
//!
//! A test suite is a scenario. Each group of failures is a test case, and one more case stands for the passing runs.
//! The name of a case does not depend on the seeds or on other failures, so a service can follow a case from day to
//! day.

use crate::outcome::failure_kinds::{Kind, kinds};
use crate::outcome::test_report::{Conclusion, Regression, RegressionStatus, TestReport};
use crate::subject::{Subject, Tested};
use crate::text::format::{counted, escaped, grouped};
use whitewater_campaign::group::Group;
use whitewater_campaign::summary::Summary;

/// The duration of a test, in seconds. It is always 0, because results must not contain real time, and virtual time
/// would mislead services that look for slow tests. The attribute must exist, because some services show `NaN` without
/// it.
const TIME: &str = "time=\"0\"";

/// The document for these scenarios. Without `groups`, a scenario has at most one test case for a violation.
#[must_use]
pub fn campaign(scenarios: &[(&Subject, &Summary)], groups: &[Group]) -> String {
    document(&suites(scenarios, groups))
}

/// The document for a command. It has a failure exactly if the command did not pass.
#[must_use]
pub fn report(report: &TestReport) -> String {
    let mut suites = suites(&report.record.results(), &report.record.groups);
    for (suite, subject) in suites.iter_mut().zip(&report.record.subjects) {
        let Tested { system, bug, .. } = subject.tested();
        suite.properties.push(("system", system));
        suite.properties.extend(bug.map(|bug| ("bug", bug)));
    }
    let mut cases: Vec<Case> = report.problems().into_iter().map(Case::failed).collect();
    cases.extend(report.regressions.iter().flat_map(|all| &all.results).filter_map(Case::of_regression));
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

fn suites(scenarios: &[(&Subject, &Summary)], groups: &[Group]) -> Vec<Suite> {
    scenarios.iter().map(|(subject, summary)| Suite::of(subject, summary, groups)).collect()
}

fn document(suites: &[Suite]) -> String {
    let sum = |count: fn(&Suite) -> usize| suites.iter().map(count).sum::<usize>();
    let mut text = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n".to_owned();
    text += &format!(
        "<testsuites name=\"whitewater\" tests=\"{}\" failures=\"{}\" errors=\"0\" {TIME}>\n",
        sum(|suite| suite.cases.len()),
        sum(Suite::failures),
    );
    suites.iter().for_each(|suite| text += &suite.xml());
    text + "</testsuites>\n"
}

/// A scenario as a test suite.
struct Suite {
    name: String,
    file: String,
    properties: Vec<(&'static str, String)>,
    cases: Vec<Case>,
}

/// A test case.
struct Case {
    name: String,
    end: End,
}

/// The result of a test case.
enum End {
    /// It passed. The text says how much happened in the runs.
    Held(String),
    /// It failed.
    Failed(Kind),
    /// It was skipped, for this reason.
    Skipped(String),
}

impl Suite {
    fn of(subject: &Subject, summary: &Summary, groups: &[Group]) -> Self {
        let mut cases: Vec<Case> = kinds(subject, summary, groups).into_iter().map(Case::failed).collect();
        let mut add = |name: &str, end| cases.push(Case { name: name.to_owned(), end });
        match &summary.refused {
            Some(why) => add("runs", End::Skipped(why.clone())),
            None if !summary.is_complete() => {
                let (done, wanted) = (grouped(summary.totals.runs), counted(summary.wanted, "run"));
                add("all runs", End::Skipped(format!("{done} of {wanted} finished")));
            }
            None => {}
        }
        if summary.held > 0 {
            add("passing runs", End::Held(format!("{}: {}", subject.seeds, happened(summary))));
        }
        Self { name: subject.name.clone(), file: subject.file.clone(), properties: Vec::new(), cases }
    }

    fn failures(&self) -> usize {
        self.cases.iter().filter(|case| matches!(case.end, End::Failed(_))).count()
    }

    fn skipped(&self) -> usize {
        self.cases.iter().filter(|case| matches!(case.end, End::Skipped(_))).count()
    }

    fn xml(&self) -> String {
        let mut text = format!(
            "  <testsuite name=\"{}\" file=\"{}\" tests=\"{}\" failures=\"{}\" errors=\"0\" skipped=\"{}\" {TIME}>\n",
            escaped(&self.name),
            escaped(&self.file),
            self.cases.len(),
            self.failures(),
            self.skipped(),
        );
        if !self.properties.is_empty() {
            text += "    <properties>\n";
            for (name, value) in &self.properties {
                text += &format!("      <property name=\"{name}\" value=\"{}\"/>\n", escaped(value));
            }
            text += "    </properties>\n";
        }
        self.cases.iter().for_each(|case| text += &case.xml(&self.name));
        text + "  </testsuite>\n"
    }
}

impl Case {
    /// The case for a regression test, unless it is among the problems of the report.
    fn of_regression(regression: &Regression) -> Option<Self> {
        let end = match regression.status {
            RegressionStatus::Passed => End::Held(regression.evidence.clone()),
            RegressionStatus::Skipped | RegressionStatus::Inconclusive => {
                End::Skipped(regression.evidence.clone())
            }
            RegressionStatus::Failed | RegressionStatus::Nondeterministic | RegressionStatus::CannotRun => {
                return None;
            }
        };
        Some(Self { name: regression.title(), end })
    }

    fn failed(kind: Kind) -> Self {
        Self { name: kind.name(), end: End::Failed(kind) }
    }

    fn xml(&self, suite: &str) -> String {
        let inner = match &self.end {
            End::Held(happened) => format!("<system-out>{}</system-out>", escaped(happened)),
            End::Skipped(why) => format!("<skipped message=\"{}\"/>", escaped(why)),
            End::Failed(kind) => {
                let lines: Vec<String> = kind.lines().map(|line| escaped(&line)).collect();
                let message = escaped(&kind.headline());
                let sort = kind.status.name();
                format!("<failure type=\"{sort}\" message=\"{message}\">{}</failure>", lines.join("\n"))
            }
        };
        let (suite, name) = (escaped(suite), escaped(&self.name));
        format!(
            "    <testcase classname=\"{suite}\" name=\"{name}\" {TIME}>\n      {inner}\n    </testcase>\n"
        )
    }
}

/// Text that says how many runs passed, and how much happened in all runs.
fn happened(summary: &Summary) -> String {
    let totals = &summary.totals;
    let numbers = [
        counted(totals.steps, "step"),
        counted(totals.faults, "fault"),
        counted(totals.commits, "client command"),
    ];
    let of = counted(totals.runs, "run");
    format!("{} of {of} passed; total: {}", grouped(summary.held), numbers.join(", "))
}

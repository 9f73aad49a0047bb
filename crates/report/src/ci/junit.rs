//! Writes results as JUnit XML, which most CI services can show.
//!
//! Each scenario or component is a test suite. Each failure group is a test case, one more case represents
//! the passing runs, and every other item of the result has its own. Case names do not depend on the seeds or on other failures, so a CI service
//! can track a case across builds.

use crate::outcome::failure_items::FailureItem;
use crate::outcome::items::{Item, ItemKind, ItemPlace, ItemVerdict};
use crate::outcome::test_report::component::component_failure_item;
use crate::outcome::test_report::{Conclusion, TestReport};
use crate::subject::{Subject, SystemUnderTest};
use crate::text::format::{escape_xml, format_number, pluralize};
use whitewater_campaign::summary::Summary;
use whitewater_components::{ComponentFailure, ComponentResults, ScenarioResults};

/// The JUnit `time` attribute, in seconds. The value is always 0: reports must not depend on real
/// time, and virtual time would mislead CI services that look for slow tests. The attribute cannot
/// be omitted, because some services then show `NaN`.
const TIME_ATTRIBUTE: &str = "time=\"0\"";

/// Formats a test report as JUnit XML. The XML contains a `<failure>` element if and only if the
/// report did not pass.
#[must_use]
pub fn report(test_report: &TestReport) -> String {
    let results = test_report.record.results();
    let mut suites = Vec::from_iter(results.iter().map(|(subject, _)| TestSuite::for_scenario(subject)));
    let mut cases = Vec::new();
    for item in test_report.items() {
        match (item.place, item.kind) {
            (ItemPlace::Scenario(position), ItemKind::Scenario | ItemKind::Variant) => {
                suites[position].cases.extend(TestCase::from_scenario(item, results[position]));
            }
            (ItemPlace::Scenario(position), _) => suites[position].cases.extend(TestCase::from_item(item)),
            // A component's cases are named after the symptoms of its failures, which an item does not keep apart.
            (ItemPlace::Component(_), _) => {}
            (ItemPlace::Command, _) => cases.extend(TestCase::from_item(item)),
        }
    }
    let components = test_report.components.iter().filter(|results| !results.scenarios.is_empty());
    suites.extend(components.map(TestSuite::from_component));
    if !cases.is_empty() || suites.is_empty() {
        suites.push(TestSuite {
            name: "whitewater".to_owned(),
            file: String::new(),
            properties: Vec::new(),
            cases,
        });
    }
    let Conclusion { text, notes, warnings, .. } = test_report.conclusion();
    // The JUnit schema allows properties only inside a test suite, so attach the overall result to the
    // last suite.
    if let Some(last_suite) = suites.last_mut() {
        last_suite.properties.push(("result", text));
        last_suite.properties.extend(notes.into_iter().map(|note| ("note", note)));
        last_suite.properties.extend(warnings.into_iter().map(|warning| ("warning", warning)));
    }
    format_document(&suites)
}

fn format_document(suites: &[TestSuite]) -> String {
    let sum_over_suites =
        |count_in_suite: fn(&TestSuite) -> usize| suites.iter().map(count_in_suite).sum::<usize>();
    let mut text = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n".to_owned();
    text += &format!(
        "<testsuites name=\"whitewater\" tests=\"{}\" failures=\"{}\" errors=\"0\" {TIME_ATTRIBUTE}>\n",
        sum_over_suites(|suite| suite.cases.len()),
        sum_over_suites(TestSuite::failure_count),
    );
    suites.iter().for_each(|suite| text += &suite.to_xml());
    text + "</testsuites>\n"
}

/// A JUnit `<testsuite>` element, which represents one scenario.
struct TestSuite {
    name: String,
    file: String,
    properties: Vec<(&'static str, String)>,
    cases: Vec<TestCase>,
}

struct TestCase {
    name: String,
    result: TestCaseResult,
}

/// The result of a test case.
enum TestCaseResult {
    /// The test case passed. The string summarizes the passing runs.
    Passed(String),
    Failed(FailureItem),
    /// The case was skipped for the given reason.
    Skipped(String),
}

impl TestSuite {
    fn for_scenario(subject: &Subject) -> Self {
        let SystemUnderTest { system, bug, .. } = subject.tested_system();
        let properties = [("system", system)].into_iter().chain(bug.map(|bug| ("bug", bug))).collect();
        Self { name: subject.name.clone(), file: subject.file.clone(), properties, cases: Vec::new() }
    }

    fn from_component(results: &ComponentResults) -> Self {
        // The heading and the likely cause depend on shrinking, but the symptom does not.
        let failed_case = |failure: &ComponentFailure| TestCase {
            name: failure.symptom.clone(),
            result: TestCaseResult::Failed(component_failure_item(results, failure)),
        };
        let mut cases = Vec::from_iter(results.failures.iter().map(failed_case));
        for ScenarioResults { scenario, runs } in &results.scenarios {
            let case = |name, result| TestCase { name: format!("{}: {name}", scenario.name()), result };
            let share = |count: u64, verb| {
                format!("{} of {} {verb}", format_number(count), pluralize(runs.wanted, "run"))
            };
            if runs.unfinished() > 0 {
                cases.push(case("all runs", TestCaseResult::Skipped(share(runs.finished(), "finished"))));
            }
            if runs.passed > 0 {
                cases.push(case("passing runs", TestCaseResult::Passed(share(runs.passed, "passed"))));
            } else if runs.known > 0 {
                cases.push(case(
                    "passing runs",
                    TestCaseResult::Skipped(share(runs.known, "had known failures")),
                ));
            }
        }
        let properties = vec![("system", results.details.label())];
        Self { name: results.kind().key.to_owned(), file: String::new(), properties, cases }
    }

    fn failure_count(&self) -> usize {
        self.cases.iter().filter(|case| matches!(case.result, TestCaseResult::Failed(_))).count()
    }

    fn skipped_count(&self) -> usize {
        self.cases.iter().filter(|case| matches!(case.result, TestCaseResult::Skipped(_))).count()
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

impl TestCase {
    /// One case for each problem of the item, or else one with its verdict.
    fn from_item(Item { name, verdict, message, problems, .. }: Item) -> Vec<Self> {
        let result = match verdict {
            ItemVerdict::Passed => TestCaseResult::Passed(message),
            ItemVerdict::SetAside => TestCaseResult::Skipped(message),
            ItemVerdict::Failed | ItemVerdict::Undecided => {
                return problems.into_iter().map(Self::from_failure).collect();
            }
        };
        vec![Self { name, result }]
    }

    /// The cases for the runs of a scenario.
    fn from_scenario(item: Item, (subject, summary): (&Subject, &Summary)) -> Vec<Self> {
        let case = |name: &str, result| Self { name: name.to_owned(), result };
        let mut cases = match item.verdict {
            ItemVerdict::Passed => Vec::new(),
            ItemVerdict::SetAside => vec![case("runs", TestCaseResult::Skipped(item.message))],
            // The command's own item fails because of the missing runs.
            ItemVerdict::Undecided if item.problems.is_empty() => {
                vec![case("all runs", TestCaseResult::Skipped(item.message))]
            }
            ItemVerdict::Failed | ItemVerdict::Undecided => Self::from_item(item),
        };
        if summary.held > 0 {
            let totals = format!("{}: {}", subject.seeds, describe_run_totals(summary));
            cases.push(case("passing runs", TestCaseResult::Passed(totals)));
        }
        cases
    }

    fn from_failure(failure: FailureItem) -> Self {
        Self { name: failure.name(), result: TestCaseResult::Failed(failure) }
    }

    fn to_xml(&self, suite_name: &str) -> String {
        let result_xml = match &self.result {
            TestCaseResult::Passed(details) => format!("<system-out>{}</system-out>", escape_xml(details)),
            TestCaseResult::Skipped(reason) => format!("<skipped message=\"{}\"/>", escape_xml(reason)),
            TestCaseResult::Failed(failure) => {
                let lines: Vec<String> = failure.lines().map(|line| escape_xml(&line)).collect();
                let message = escape_xml(&failure.headline());
                let failure_type = failure.status.name();
                format!(
                    "<failure type=\"{failure_type}\" message=\"{message}\">{}</failure>",
                    lines.join("\n")
                )
            }
        };
        let (suite_name, name) = (escape_xml(suite_name), escape_xml(&self.name));
        format!(
            "    <testcase classname=\"{suite_name}\" name=\"{name}\" {TIME_ATTRIBUTE}>\n      {result_xml}\n    </testcase>\n"
        )
    }
}

/// Summarizes the runs: how many passed, and the total steps, faults and client commands.
fn describe_run_totals(summary: &Summary) -> String {
    let totals = &summary.totals;
    let total_counts = [
        pluralize(totals.steps, "step"),
        pluralize(totals.faults, "fault"),
        pluralize(totals.commits, "client command"),
    ];
    let runs = pluralize(totals.runs, "run");
    format!("{} of {runs} passed; total: {}", format_number(summary.held), total_counts.join(", "))
}

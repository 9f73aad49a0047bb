//! The parts of a result: the cluster, the regression tests and each component. The status, the result line and the
//! CI formats combine what the parts supply.

use crate::outcome::items::Item;
use crate::outcome::test_report::{Regression, Regressions, Status, TestReport};
use crate::subject::SystemUnderTest;
use crate::text::format::pluralize;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::{ScenarioStatus, Summary};

/// One thing that a command has tested.
pub(crate) trait Part {
    fn labels(&self, report: &TestReport) -> Vec<Label>;

    /// `None` if it has no seeds.
    fn run_counts(&self, _report: &TestReport) -> Option<PartRuns> {
        None
    }

    /// What the user asked of it, with the verdicts.
    fn items(&self, report: &TestReport) -> Vec<Item>;

    /// The lines `tested`, `not reached` and `not tested`, as pairs of label and text.
    fn coverage_lines(&self, _report: &TestReport) -> Vec<(&'static str, String)> {
        Vec::new()
    }

    /// Returns why it cannot pass, although it may have no failure.
    fn missing_evidence(&self, report: &TestReport) -> Option<(Status, String)>;
}

/// The name of something under test.
#[derive(PartialEq)]
pub(crate) struct Label {
    /// For JSON.
    pub(super) name: String,
    /// For the result line.
    pub(super) text: String,
}

impl From<SystemUnderTest> for Label {
    fn from(system: SystemUnderTest) -> Self {
        Self { text: system.to_string(), name: system.system }
    }
}

impl From<String> for Label {
    fn from(name: String) -> Self {
        Self { text: name.clone(), name }
    }
}

/// Every requested run is counted in exactly one field.
pub(crate) struct PartRuns {
    pub(super) passed: u64,
    pub(super) failed: u64,
    pub(super) known: u64,
    pub(super) undecided: u64,
    pub(super) skipped: u64,
    pub(super) unfinished: u64,
}

/// Sums the counts, saturating at `u64::MAX`, the largest number that JSON readers accept.
pub(super) fn saturating_sum(counts: impl Iterator<Item = u128>) -> u64 {
    u64::try_from(counts.fold(0, u128::saturating_add)).unwrap_or(u64::MAX)
}

impl TestReport {
    pub(crate) fn parts(&self) -> Vec<&dyn Part> {
        let mut parts = Vec::from_iter(self.regressions.iter().map(|regressions| regressions as &dyn Part));
        parts.extend(self.components.iter().map(|results| results as &dyn Part));
        // A report with nothing in it is that of a cluster without scenarios, which does not pass.
        if !self.record.subjects.is_empty() || (self.components.is_empty() && !self.has_only_regressions()) {
            parts.insert(0, &Cluster);
        }
        parts
    }

    pub(super) fn sum_over_scenarios(&self, count_of: impl Fn(&Summary) -> u64) -> u64 {
        saturating_sum(self.record.summaries.iter().map(|summary| count_of(summary).into()))
    }
}

/// Its results are the report's `record`.
struct Cluster;

impl Part for Cluster {
    /// The systems that had at least one run or, if nothing ran, all requested systems.
    fn labels(&self, report: &TestReport) -> Vec<Label> {
        let nothing_ran = report.sum_over_scenarios(|summary| summary.totals.runs) == 0;
        let scenarios =
            report.record.results().into_iter().filter(|(_, summary)| nothing_ran || summary.totals.runs > 0);
        SystemUnderTest::distinct_systems(scenarios.map(|(subject, _)| subject))
            .into_iter()
            .map(Label::from)
            .collect()
    }

    fn run_counts(&self, report: &TestReport) -> Option<PartRuns> {
        let (undecided, hung) =
            (report.sum_over_scenarios(Summary::undecided_runs), report.record.hung.len() as u64);
        let failed_or_undecided =
            report.sum_over_scenarios(|summary| summary.violated.saturating_add(summary.unmet));
        Some(PartRuns {
            passed: report
                .sum_over_scenarios(|summary| summary.held)
                .saturating_sub(report.causes.known_runs),
            failed: failed_or_undecided.saturating_add(hung).saturating_sub(undecided),
            known: report.causes.known_runs,
            undecided,
            skipped: saturating_sum(report.skipped_runs.iter().copied()),
            unfinished: saturating_sum(report.unfinished_runs()).saturating_sub(hung),
        })
    }

    fn items(&self, report: &TestReport) -> Vec<Item> {
        let mut items = Vec::from_iter(report.scenario_results().flat_map(|result| result.items()));
        items.extend(report.skipped_scenario_items());
        items.extend(report.feature_items());
        items.extend(report.old_release_item());
        items.extend(report.saved_and_hung_items());
        items
    }

    fn coverage_lines(&self, report: &TestReport) -> Vec<(&'static str, String)> {
        report.suite_coverage_lines()
    }

    fn missing_evidence(&self, report: &TestReport) -> Option<(Status, String)> {
        let unfinished_count = report.unfinished_runs().filter(|runs| *runs > 0).count() as u64;
        let scenarios = pluralize(unfinished_count, "scenario");
        Some(if unfinished_count > 0 && report.record.timed && report.record.hung.is_empty() {
            (Status::Incomplete, format!("{scenarios} did not run within the time limit (--for)"))
        } else if unfinished_count > 0 {
            (Status::Incomplete, format!("{scenarios} did not finish"))
        } else if report.record.summaries.iter().all(|summary| summary.status() == ScenarioStatus::Refused) {
            (Status::NothingRan, "every scenario was skipped".to_owned())
        } else {
            (Status::Incomplete, report.insufficient_coverage_reason()?)
        })
    }
}

impl Part for Regressions {
    /// A failing test names what it has tested, even if `--only` left out the scenarios of that.
    fn labels(&self, report: &TestReport) -> Vec<Label> {
        let is_cluster_failure = |test: &Regression| test.has_failed() && test.heading.is_none();
        let names_system =
            report.record.subjects.is_empty() && (self.only || self.results.iter().any(is_cluster_failure));
        // A project that has only a state machine or a log store names no system.
        let system = Some(self.tested_system()).filter(|tested| names_system && !tested.system.is_empty());
        let components = self.results.iter().filter_map(|test| test.component.clone());
        system.map(Label::from).into_iter().chain(components.map(Label::from)).collect()
    }

    fn items(&self, _: &TestReport) -> Vec<Item> {
        self.results.iter().map(|test| test.item(&self.command)).collect()
    }

    fn missing_evidence(&self, report: &TestReport) -> Option<(Status, String)> {
        self.too_few_tests_status(report.assigned_shard == Shard::WHOLE)
    }
}

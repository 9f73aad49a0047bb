//! The part of a test's result that concerns the user's state machine and log store: what was tested, and
//! whether that is enough to pass.

use crate::outcome::failure_items::FailureItem;
use crate::outcome::items::{Item, ItemKind, ItemPlace};
use crate::outcome::test_report::parts::{Label, Part, PartRuns};
use crate::outcome::test_report::suite_version::SUITE_VERSION;
use crate::outcome::test_report::{Status, TestReport};
use crate::sections::component::{component_failure_name, detail_lines, distinct_failures, rerun_command};
use crate::subject::{CommandOptions, with_project_flags};
use crate::text::format::{format_number, pluralize, printable};
use whitewater_campaign::shard::Shard;
use whitewater_check::exemptions::{Cause, FailureFrequency};
use whitewater_components::{
    ComponentFailure, ComponentKind, ComponentResults, RunCounts, ScenarioResults, kind_of_cause,
};

impl TestReport {
    /// The results of each component that was tested.
    #[must_use]
    pub fn components(&self) -> &[ComponentResults] {
        &self.components
    }

    /// Replaces the path of each of the components' capsules.
    pub fn map_component_capsules(&mut self, mut map: impl FnMut(&str) -> Option<String>) {
        self.components = self.components.drain(..).map(|results| results.map_capsules(&mut map)).collect();
    }

    /// Adds the results of a component. `command_prefix` starts the commands that reproduce failures.
    pub fn add_component(&mut self, results: ComponentResults, command_prefix: &str) {
        let flags = CommandOptions { program: command_prefix.to_owned(), ..CommandOptions::default() }
            .project_flags();
        let command = with_project_flags(command_prefix, &flags);
        self.components.push(ComponentResults { command, flags, ..results });
    }

    /// How `runs` runs with this cause are recorded in a known failure, if the command has a step budget.
    #[must_use]
    pub fn frequency_of(&self, cause: &Cause, runs: u64) -> Option<FailureFrequency> {
        match kind_of_cause(cause) {
            Some(kind) => self
                .component(kind)
                .filter(|results| !results.scenarios.is_empty())
                .and_then(|results| Some(FailureFrequency::new(runs, results.budget?))),
            None => self.suite.as_ref().map(|suite| {
                FailureFrequency::new(runs, suite.budget()).with_suite_version(Some(SUITE_VERSION))
            }),
        }
    }
}

/// A failure for JUnit, GitHub and Markdown.
pub(crate) fn component_failure_item(results: &ComponentResults, failure: &ComponentFailure) -> FailureItem {
    FailureItem {
        status: Status::Violated,
        title: format!("{}: {}", results.kind().noun, component_failure_name(failure)),
        component_scenario: Some(failure.scenario),
        qualifier: String::new(),
        failure_rate: format!(
            "{} of {}",
            format_number(failure.runs),
            pluralize(results.total_runs().finished(), "run")
        ),
        example_run: format!("seed {} of {}", failure.seed, failure.scenario.name()),
        // These files must not depend on where the campaign ran.
        details: detail_lines(&ComponentFailure { crashed_folder: None, ..failure.clone() }, false),
        replay_command: Some(rerun_command(&results.command, "replay", failure)),
        capsule_path: failure.capsule.clone(),
    }
}

/// The notes on what the runs of a component do not show.
pub(super) fn component_notes(results: &ComponentResults) -> Vec<String> {
    let mut notes = results.details.notes(results);
    let rows =
        results.scenarios.iter().filter(|row| row.runs.known > 0 && row.runs.known == row.runs.finished());
    let names = Vec::from_iter(rows.map(|row| row.scenario.name())).join(", ");
    notes.extend(
        (!names.is_empty())
            .then(|| format!("every run of {names} had a known failure, which may hide others")),
    );
    notes.extend(results.resumed_runs.map(|runs| {
let (runs, noun) = (pluralize(runs, "run"), results.kind().noun);
format!("{runs} of the {noun} came from a checkpoint; if its libraries or environment have changed since, run without --resume")
}));
    notes
}

/// The profile and the seeds, for the end of the line `tested`.
fn settings_text(results: &ComponentResults) -> String {
    let first_seed = results.first_seed;
    match &results.profile {
        Some(profile) if first_seed == 1 => format!("(profile {})", printable(profile)),
        Some(profile) => format!("(profile {}, --first-seed {first_seed})", printable(profile)),
        None => format!("(from seed {first_seed})"),
    }
}

impl TestReport {
    pub(crate) fn component(&self, kind: ComponentKind) -> Option<&ComponentResults> {
        self.components.iter().find(|results| results.kind() == kind)
    }

    /// The results of the component whose failures have this cause, if it was tested.
    pub(super) fn component_of(&self, cause: &Cause) -> Option<&ComponentResults> {
        self.component(kind_of_cause(cause)?)
    }

    /// A failure must stay on the screen, and what is untested does not matter until it is fixed.
    fn shows_coverage_of(&self, results: &ComponentResults) -> bool {
        !results.scenarios.is_empty() && self.components.iter().all(|results| results.failures.is_empty())
    }

    pub(super) fn filtered_components_line(&self) -> Option<(&'static str, String)> {
        let results =
            self.components.iter().find(|results| results.filtered && self.shows_coverage_of(results))?;
        let remedy =
            if results.profile.is_some() { "run without --only and `skip`" } else { "`fuzz suite` runs all" };
        Some(("not tested", format!("other scenarios; {remedy}")))
    }
}

impl Part for ComponentResults {
    fn labels(&self, _: &TestReport) -> Vec<Label> {
        vec![self.details.label().into()]
    }

    fn run_counts(&self, _: &TestReport) -> Option<PartRuns> {
        let runs @ RunCounts { passed, failed, known, skipped, .. } = self.total_runs();
        Some(PartRuns { passed, failed, known, undecided: 0, skipped, unfinished: runs.unfinished() })
    }

    fn items(&self, _: &TestReport) -> Vec<Item> {
        let failures = distinct_failures(self, false);
        let to_item = |ScenarioResults { scenario, runs }: &ScenarioResults| {
            let request = ItemKind::Scenario.named(scenario.name()).at(ItemPlace::Component(self.kind()));
            let share =
                |count, verb| format!("{} of {} {verb}", format_number(count), pluralize(runs.wanted, "run"));
            // Each failure is listed once, with the scenario of its example.
            let own_failures = failures.iter().filter(|failure| failure.scenario == *scenario);
            let problems = Vec::from_iter(own_failures.map(|failure| component_failure_item(self, failure)));
            if runs.failed > 0 || !problems.is_empty() {
                Item { problems, ..request.with_status(Status::Violated, share(runs.failed, "failed")) }
            } else if runs.unfinished() > 0 {
                request.with_status(Status::Incomplete, share(runs.finished(), "finished"))
            } else if runs.passed > 0 {
                request.passed(share(runs.passed, "passed"))
            } else if runs.known > 0 {
                request.set_aside(share(runs.known, "had known failures"))
            } else {
                request.set_aside(share(runs.skipped, "did not apply"))
            }
        };
        self.scenarios.iter().map(to_item).collect()
    }

    fn coverage_lines(&self, report: &TestReport) -> Vec<(&'static str, String)> {
        if !report.shows_coverage_of(self) {
            return Vec::new();
        }
        let tested =
            format!("{} with {} {}", self.kind().noun, self.details.describe_evidence(), settings_text(self));
        [vec![("tested", tested)], self.details.coverage_lines(self, report.assigned_shard == Shard::WHOLE)]
            .concat()
    }

    fn missing_evidence(&self, report: &TestReport) -> Option<(Status, String)> {
        let runs = self.total_runs();
        let reason = if runs.unfinished() > 0 {
            let unknown_reason = || format!("the {}'s runs did not finish", self.kind().noun);
            self.stop_reason.as_deref().map_or_else(unknown_reason, printable)
        } else if runs.failed == 0 && !self.scenarios.is_empty() && report.assigned_shard == Shard::WHOLE {
            self.details.missing_evidence(self)?
        } else {
            // One shard may lack evidence that another has, so `merge` decides.
            return None;
        };
        Some((Status::Incomplete, reason))
    }
}

//! The part of a test's result that concerns the user's state machine and log store: what was tested, and
//! whether that is enough to pass.

mod machine;
mod store;

use crate::outcome::failure_items::FailureItem;
use crate::outcome::test_report::{Status, TestReport};
use crate::sections::component::{component_failure_name, detail_lines, distinct_failures, rerun_command};
use crate::subject::{CommandOptions, with_project_flags};
use crate::text::format::{format_number, pluralize, printable};
use whitewater_campaign::internal::{
    ComponentDetails, ComponentFailure, ComponentKind, ComponentResults, RunCounts,
};
use whitewater_campaign::shard::Shard;
use whitewater_check::exemptions::{Cause, FailureFrequency};

/// Access to the components' results for the `whitewater` command, kept out of the stable API.
pub trait ComponentReportExt {
    /// The results of each component that was tested.
    fn components(&self) -> &[ComponentResults];

    /// Replaces the path of each of the components' capsules.
    fn map_component_capsules(&mut self, map: impl FnMut(&str) -> Option<String>);

    /// Adds the results of a component. `command_prefix` starts the commands that reproduce failures.
    fn add_component(&mut self, results: ComponentResults, command_prefix: &str);

    /// How `runs` runs with this cause are recorded in a known failure, if the command has a step budget.
    fn frequency_of(&self, cause: &Cause, runs: u64) -> Option<FailureFrequency>;
}

impl ComponentReportExt for TestReport {
    fn components(&self) -> &[ComponentResults] {
        &self.components
    }

    fn map_component_capsules(&mut self, mut map: impl FnMut(&str) -> Option<String>) {
        self.components = self.components.drain(..).map(|results| results.map_capsules(&mut map)).collect();
    }

    fn add_component(&mut self, results: ComponentResults, command_prefix: &str) {
        let flags = CommandOptions { program: command_prefix.to_owned(), ..CommandOptions::default() }
            .project_flags();
        let command = with_project_flags(command_prefix, &flags);
        self.components.push(ComponentResults { command, flags, ..results });
    }

    fn frequency_of(&self, cause: &Cause, runs: u64) -> Option<FailureFrequency> {
        match ComponentKind::of_cause(cause) {
            Some(kind) => self
                .component(kind)
                .filter(|results| !results.scenarios.is_empty())
                .map(|results| FailureFrequency::new(runs, results.budget)),
            None => self.suite.as_ref().map(|suite| {
                FailureFrequency::new(runs, suite.budget()).with_suite_version(self.program_suite_version())
            }),
        }
    }
}

/// The name of a component in the result line.
pub(crate) fn component_label(results: &ComponentResults) -> String {
    format!("{} {}", results.kind().noun(), printable(results.details.name())).trim_end().to_owned()
}

/// The failures for JUnit, GitHub and Markdown.
pub(super) fn component_failure_items(results: &ComponentResults) -> Vec<FailureItem> {
    let failures = distinct_failures(results, false);
    let title = |failure: &ComponentFailure| {
        let name = component_failure_name(failure);
        let title = format!("{}: {name}", results.kind().noun());
        // JUnit needs a different title for each failure.
        match failures.iter().filter(|other| component_failure_name(other) == name).count() {
            1 => title,
            _ => format!("{title}: {}", failure.explanation.cause.as_ref().unwrap_or(&failure.symptom)),
        }
    };
    let item = |failure: ComponentFailure| FailureItem {
        status: Status::Violated,
        title: title(&failure),
        causal_events: String::new(),
        failure_rate: format!(
            "{} of {}",
            format_number(failure.runs),
            pluralize(results.total_runs().wanted, "run")
        ),
        example_run: format!("seed {} of {}", failure.seed, failure.scenario.name()),
        // These files must not depend on where the campaign ran.
        details: detail_lines(&ComponentFailure { crashed_folder: None, ..failure.clone() }, false),
        replay_command: Some(rerun_command(&results.command, "replay", &failure)),
        capsule_path: failure.capsule,
    };
    failures.iter().cloned().map(item).collect()
}

/// The profile and the seeds, for the end of the line `tested`.
fn settings_text(results: &ComponentResults) -> String {
    let seed = (results.first_seed != 1).then(|| format!(", --first-seed {}", results.first_seed));
    format!("(profile {}{})", printable(&results.profile), seed.unwrap_or_default())
}

impl TestReport {
    pub(crate) fn component(&self, kind: ComponentKind) -> Option<&ComponentResults> {
        self.components.iter().find(|results| results.kind() == kind)
    }

    /// The results of the component whose failures have this cause, if it was tested.
    pub(super) fn component_of(&self, cause: &Cause) -> Option<&ComponentResults> {
        self.component(ComponentKind::of_cause(cause)?)
    }

    /// Returns true if the command tested a component and no cluster scenario.
    pub(super) fn has_only_components(&self) -> bool {
        self.record.subjects.is_empty() && !self.components.is_empty()
    }

    pub(super) fn component_runs(&self) -> RunCounts {
        self.components.iter().map(ComponentResults::total_runs).fold(RunCounts::default(), RunCounts::plus)
    }

    fn components_with_runs(&self) -> impl Iterator<Item = &ComponentResults> {
        self.components.iter().filter(|results| !results.scenarios.is_empty())
    }

    /// Returns why a component cannot pass, although it may have no failure.
    pub(super) fn component_shortfall(&self) -> Option<String> {
        self.components_with_runs().find_map(|results| {
            let runs = results.total_runs();
            if runs.unfinished() > 0 {
                let unknown_reason = || format!("the {}'s runs did not finish", results.kind().noun());
                return Some(results.stop_reason.as_deref().map_or_else(unknown_reason, printable));
            }
            // One shard may lack evidence that another has, so `merge` decides.
            (runs.failed == 0 && self.assigned_shard == Shard::WHOLE).then(|| match &results.details {
                ComponentDetails::Machine(details) => machine::missing_evidence(results, details),
                ComponentDetails::Store(details) => store::missing_evidence(results, details),
            })?
        })
    }

    /// The components' lines `tested`, `not reached` and `not tested`, as pairs of label and text.
    pub(super) fn component_coverage_lines(&self) -> Vec<(&'static str, String)> {
        // A failure must stay on the screen, and what is untested does not matter until it is fixed.
        if self.components.iter().any(|results| !results.failures.is_empty()) {
            return Vec::new();
        }
        let (mut lines, is_whole) = (Vec::new(), self.assigned_shard == Shard::WHOLE);
        for results in self.components_with_runs() {
            let (evidence, other_lines) = match &results.details {
                ComponentDetails::Machine(details) => {
                    (machine::describe_evidence(details), machine::coverage_lines(details, is_whole))
                }
                ComponentDetails::Store(details) => {
                    (store::describe_evidence(details), store::coverage_lines(results, details, is_whole))
                }
            };
            lines.push((
                "tested",
                format!("{} with {evidence} {}", results.kind().noun(), settings_text(results)),
            ));
            lines.extend(other_lines);
        }
        if self.components_with_runs().any(|results| results.filtered) {
            lines.push(("not tested", "other scenarios; run without --only and `skip`".to_owned()));
        }
        lines
    }

    pub(super) fn component_notes(&self) -> Vec<String> {
        let notes = |results: &ComponentResults| match &results.details {
            ComponentDetails::Machine(details) => machine::notes(results, details),
            ComponentDetails::Store(_) => Vec::new(),
        };
        self.components.iter().flat_map(notes).collect()
    }
}

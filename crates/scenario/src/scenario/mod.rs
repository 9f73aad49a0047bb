//! Parses and validates scenario files, and builds the plan for each seed.
//!
//! A file is JSON with comments and trailing commas, or JSON5. [`Scenario::parse`] validates it and
//! reports every error with its position. [`Scenario::plan`] samples the file's random values for
//! one seed and returns the [`Plan`] that the simulator runs. One file can therefore describe a
//! single run or a whole campaign.

pub(crate) mod from_plan;
mod parse;
mod recover;
pub mod system_config;

pub use crate::file::capsule;
pub use crate::syntax::encoding;
pub use crate::syntax::setting;

pub use crate::duration;
pub use crate::file::action::EXAMPLES;
pub use crate::file::condition::marker_names;
pub use crate::file::schema::schema;
pub use crate::syntax::diagnostic::{Diagnostic, Severity, is_terminal_control};
pub use parse::{Field, fields};

use crate::file::capsule::RecordedFailure;
use crate::file::expect::Expectation;
use crate::file::names::PropertyName;
use crate::file::{ScenarioFile, SeedsMode};
use crate::model::plan::Plan;
use crate::scenario::parse::ParsedFile;
use crate::scenario::system_config::ConfigPart;
use crate::syntax::diagnostic::Source;
use crate::syntax::setting::Setting;
use std::collections::BTreeMap;
use whitewater_check::exemptions::Exemptions;

#[doc(hidden)]
pub use crate::compat::scenario::*;

/// The default `min_runs` of a scenario with random faults.
const MIN_RUNS_WITH_CHAOS: u64 = 20;

/// A validated scenario, which has a plan for every seed.
#[derive(Clone, Debug)]
pub struct Scenario {
    file: ScenarioFile,
    /// The source text, with `--set` overrides applied and comments removed.
    text: String,
    warnings: Vec<Diagnostic>,
    timeline_lines: Vec<Option<usize>>,
    /// The positions of the system, its options and its bugs, as diagnostics without a message.
    config_locations: BTreeMap<ConfigPart, Diagnostic>,
    project_program: Option<String>,
    exemptions: Exemptions,
}

/// The seeds that a scenario runs with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seeds {
    /// Run once with this seed, regardless of which seeds the caller requests.
    Fixed(u64),
    /// Run with any seed. The file may specify a default.
    Free(Option<u64>),
}

impl Scenario {
    /// Parses and validates the scenario in `text`. Diagnostics show `file_name`.
    ///
    /// # Errors
    ///
    /// Every error in the text, in order. A syntax error is reported alone.
    pub fn parse(file_name: &str, text: &str) -> Result<Self, Vec<Diagnostic>> {
        Self::parse_with(file_name, text, &[])
    }

    /// Like [`Scenario::parse`], but first applies the `--set` overrides in order. An error in an
    /// override is reported at its position in that argument.
    ///
    /// # Errors
    ///
    /// As [`Scenario::parse`].
    pub fn parse_with(file_name: &str, text: &str, settings: &[Setting]) -> Result<Self, Vec<Diagnostic>> {
        let source = Source { file: file_name, text };
        let ParsedFile { file, text, warnings, timeline_lines, config_locations } =
            parse::parse(source, settings)?;
        let exemptions = Exemptions::new(
            file.waivers.iter().filter_map(|waiver| waiver.resolve().ok()),
            file.known_failures.iter().filter_map(|failure| failure.resolve().ok()),
        );
        Ok(Self { file, text, warnings, timeline_lines, config_locations, project_program: None, exemptions })
    }

    /// The waivers and known failures. They are not part of a plan: pass them to the runner.
    #[must_use]
    pub fn exemptions(&self) -> &Exemptions {
        &self.exemptions
    }

    /// Adds waivers and known failures. They appear in [`Scenario::resolved_text`], but not in [`Scenario::text`].
    #[must_use]
    pub fn with_exemptions(self, extra: &Exemptions) -> Self {
        Self { exemptions: self.exemptions.union(extra), ..self }
    }

    /// The warnings, in source order. The scenario can run, but probably not as intended.
    #[must_use]
    pub fn warnings(&self) -> &[Diagnostic] {
        &self.warnings
    }

    /// Records the command of the external program that a project file runs this scenario on. Reports show
    /// it; it is not part of the text, and nothing starts it.
    #[must_use]
    pub fn with_project_program(self, command: Option<String>) -> Self {
        Self { project_program: command, ..self }
    }

    /// The command given to [`Scenario::with_project_program`].
    #[must_use]
    pub fn project_program(&self) -> Option<&str> {
        self.project_program.as_deref()
    }

    /// The name of the scenario.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.file.name
    }

    /// The description of what the scenario tests.
    #[must_use]
    pub fn about(&self) -> &str {
        &self.file.about
    }

    /// The source text with overrides applied and comments removed. It parses to the same scenario.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The path of the schema that the file names, relative to the file.
    #[must_use]
    pub fn schema(&self) -> Option<&str> {
        self.file.schema.as_deref()
    }

    /// The seeds that the scenario runs with.
    #[must_use]
    pub fn seeds(&self) -> Seeds {
        match (self.file.seeds, self.file.seed) {
            (SeedsMode::Fixed, Some(seed)) => Seeds::Fixed(seed),
            (SeedsMode::Fixed, None) | (SeedsMode::Free, _) => Seeds::Free(self.file.seed),
        }
    }

    /// The number of runs needed before an expectation that spans all seeds can fail the scenario.
    #[must_use]
    pub fn min_runs(&self) -> u64 {
        self.file.min_runs.unwrap_or(if self.file.chaos.is_empty() { 1 } else { MIN_RUNS_WITH_CHAOS })
    }

    /// Whether a single run can fail a `sometimes`. That takes an explicit `min_runs` of 1.
    #[must_use]
    pub fn single_run_can_fail(&self) -> bool {
        self.file.min_runs == Some(1)
    }

    /// The 1-based line on which the nth timeline entry (also 1-based) starts. Returns `None` for an
    /// entry that comes from a `--set` override.
    #[must_use]
    pub fn timeline_entry_line(&self, entry_number: usize) -> Option<usize> {
        self.timeline_lines.get(entry_number.checked_sub(1)?).copied().flatten()
    }

    /// The plan for this seed. Equal seeds give equal plans.
    #[must_use]
    pub fn plan(&self, seed: u64) -> Plan {
        self.file.plan(seed)
    }

    /// The recorded failure, if the scenario is a capsule.
    #[must_use]
    pub fn recorded_failure(&self) -> Option<&RecordedFailure> {
        self.file.found.as_ref()
    }

    /// Turns a capsule into an ordinary scenario that expects the recorded property to be violated at
    /// any step. Other expectations are dropped, because the violation ends the run before they can be
    /// evaluated. A capsule of an unmet expectation keeps its expectations, and a scenario that is not
    /// a capsule is unchanged.
    #[must_use]
    pub fn expect_recorded_failure(mut self) -> Self {
        if let Some(failure) = self.file.found.take().filter(|failure| !failure.is_unmet_expectation()) {
            self.file.expect = vec![Expectation::Violates(PropertyName(failure.property))];
        }
        self
    }

    /// Returns the scenario's text for one run: random values are replaced by their samples, faults
    /// disabled by swarm testing have weight 0, and the seed is fixed. `plan` must be this scenario's
    /// plan for some seed, possibly with another system. The text includes the overrides and the given
    /// failure, but no comments. It yields `plan` again, except for the fields `drawn` and `free`.
    #[must_use]
    pub fn resolved_text(&self, plan: &Plan, failure: Option<&RecordedFailure>) -> String {
        crate::file::write_resolved::resolved_text(
            &self.text,
            &self.plan(plan.seed),
            &plan.system,
            failure,
            &self.exemptions,
        )
    }

    /// Serializes a plan as a scenario file with the plan's seed and the description `about`, omitting
    /// defaults. For that seed the text yields `plan` again, except for the field `drawn`, because a
    /// plan does not record which values were random.
    #[must_use]
    pub fn format_plan(plan: &Plan, failure: Option<&RecordedFailure>, about: &str) -> String {
        Self::format_plan_with(plan, failure, about, &Exemptions::default())
    }

    /// Like [`Scenario::format_plan`], with waivers and known failures.
    #[must_use]
    pub fn format_plan_with(
        plan: &Plan,
        failure: Option<&RecordedFailure>,
        about: &str,
        exemptions: &Exemptions,
    ) -> String {
        crate::write::format_plan(plan, failure, about, exemptions)
    }
}

//! Parses and validates scenario files, and builds the plan for each seed.
//!
//! A file is JSON with comments and trailing commas, or JSON5. [`Scenario::parse`] validates it and
//! reports every error with its position. [`Scenario::plan`] samples the file's random values for
//! one seed and returns the [`Plan`] that the simulator runs. One file can therefore describe a
//! single run or a whole campaign.

pub(crate) mod digest;
mod entries;
pub(crate) mod from_plan;
pub(crate) mod overrides;
pub(crate) mod parse;
mod queries;
mod recover;
mod shorthands;
pub mod system_config;

pub use crate::file::capsule;
pub use crate::syntax::encoding;
pub use crate::syntax::setting;

pub use crate::duration;
pub use crate::file::action::EXAMPLES;
pub use crate::file::condition::coverage_marker_names;
pub use crate::file::schema::schema;
pub use crate::syntax::diagnostic::{Diagnostic, Severity, is_terminal_control};
pub use parse::{TopLevelField, top_level_fields};

use crate::file::capsule::RecordedFailure;
use crate::file::expect::Expectation;
use crate::file::names::PropertyName;
use crate::file::{ScenarioFile, SeedMode};
use crate::model::plan::Plan;
use crate::scenario::parse::ParsedFile;
use crate::scenario::system_config::ConfigPart;
use crate::syntax::diagnostic::Source;
use crate::syntax::setting::Setting;
use std::collections::BTreeMap;
use whitewater_check::exemptions::Exemptions;

/// For a scenario with random faults, the default number of runs needed before an unmet `sometimes`
/// or `measured` expectation fails the scenario.
const MIN_RUNS_WITH_CHAOS: u64 = 20;

/// A validated scenario, which has a plan for every seed.
#[derive(Clone, Debug)]
pub struct Scenario {
    pub(crate) file: ScenarioFile,
    /// The source text, with `--set` overrides applied and comments removed.
    text: String,
    /// The same with its shorthands expanded.
    expanded_text: String,
    warnings: Vec<Diagnostic>,
    timeline_entry_lines: Vec<Option<usize>>,
    /// The source positions of the system's name, options and bugs. Each is stored as a diagnostic with
    /// an empty message, which `diagnostic_at` fills in.
    system_config_locations: BTreeMap<ConfigPart, Diagnostic>,
    pub(crate) variants: Vec<String>,
    pub(crate) has_short_options: bool,
    project_program: Option<String>,
    exemptions: Exemptions,
}

/// The seeds that a scenario runs with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seeds {
    /// Run once with this seed, regardless of which seeds the caller requests.
    Fixed(u64),
    /// Run with the seeds that the caller requests. Holds the file's default seed, if it gives one.
    Free(Option<u64>),
}

impl Scenario {
    /// Parses and validates the scenario in `text`. Diagnostics show `file_name`.
    ///
    /// # Errors
    ///
    /// Returns every error in the text, in source order. A JSON syntax error stops parsing, and is then
    /// the only error returned.
    pub fn parse(file_name: &str, text: &str) -> Result<Self, Vec<Diagnostic>> {
        Self::parse_with(file_name, text, &[])
    }

    /// Like [`Scenario::parse`], but first applies the `--set` overrides in order. An error in an
    /// override is reported at its position in the command-line argument.
    ///
    /// # Errors
    ///
    /// The same errors as [`Scenario::parse`], and any errors in the overrides.
    pub fn parse_with(file_name: &str, text: &str, overrides: &[Setting]) -> Result<Self, Vec<Diagnostic>> {
        let source = Source { file_name, text };
        let ParsedFile {
            file,
            text,
            expanded_text,
            warnings,
            timeline_entry_lines,
            system_config_locations,
            variants,
            has_short_options,
        } = parse::parse(source, overrides)?;
        let exemptions = Exemptions::new(
            file.waivers.iter().filter_map(|waiver| waiver.resolve().ok()),
            file.known_failures.iter().filter_map(|failure| failure.resolve().ok()),
        )
        .with_saved_stall(file.found.as_ref().and_then(RecordedFailure::stall));
        Ok(Self {
            file,
            text,
            expanded_text,
            warnings,
            timeline_entry_lines,
            system_config_locations,
            variants,
            has_short_options,
            project_program: None,
            exemptions,
        })
    }

    /// The scenario's waivers (unchecked properties) and known failures. A plan does not include these
    /// exemptions, so the caller must pass them to the runner separately.
    #[must_use]
    pub fn exemptions(&self) -> &Exemptions {
        &self.exemptions
    }

    /// Adds waivers (unchecked properties) and known failures. The added exemptions appear in
    /// [`Scenario::resolved_text`], but not in [`Scenario::text`].
    #[must_use]
    pub fn with_exemptions(self, extra_exemptions: &Exemptions) -> Self {
        Self { exemptions: self.exemptions.union(extra_exemptions), ..self }
    }

    /// The validation warnings, in source order. A scenario with warnings can run, but probably does not
    /// do what its author intended.
    #[must_use]
    pub fn warnings(&self) -> &[Diagnostic] {
        &self.warnings
    }

    /// Records the command line of the external program that the project file selects as the system under
    /// test. The command is only displayed in reports. It is not added to the scenario's text, and this
    /// crate never runs it.
    #[must_use]
    pub fn with_project_program(self, program_command: Option<String>) -> Self {
        Self { project_program: program_command, ..self }
    }

    /// The command line of the external program that the project file selects as the system under
    /// test, as set by [`Scenario::with_project_program`].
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
        self.file.about.as_ref().unwrap_or(&self.file.name)
    }

    /// The source text with `--set` overrides applied and comments removed. Parsing this text gives the
    /// same scenario again.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The path in the file's `$schema` field, relative to the scenario file.
    #[must_use]
    pub fn schema(&self) -> Option<&str> {
        self.file.schema.as_deref()
    }

    /// The seeds that the scenario runs with.
    #[must_use]
    pub fn seeds(&self) -> Seeds {
        match (self.file.seeds, self.file.seed) {
            (SeedMode::Fixed, Some(seed)) => Seeds::Fixed(seed),
            (SeedMode::Fixed, None) | (SeedMode::Free, _) => Seeds::Free(self.file.seed),
        }
    }

    /// The number of runs needed before an unmet expectation that is evaluated over all seeds (`sometimes`
    /// or `measured`) fails the scenario.
    #[must_use]
    pub fn min_runs(&self) -> u64 {
        self.file.min_runs.unwrap_or(if self.file.chaos.is_empty() { 1 } else { MIN_RUNS_WITH_CHAOS })
    }

    /// Returns true if one run is enough for an unmet `sometimes` expectation to fail the scenario. This
    /// is the case only if the file explicitly sets `"min_runs": 1`.
    #[must_use]
    pub fn single_run_can_fail(&self) -> bool {
        self.file.min_runs == Some(1)
    }

    /// The 1-based line on which the nth timeline entry (also 1-based) starts. Returns `None` for an
    /// entry that comes from a `--set` override.
    #[must_use]
    pub fn timeline_entry_line(&self, entry_number: usize) -> Option<usize> {
        self.timeline_entry_lines.get(entry_number.checked_sub(1)?).copied().flatten()
    }

    /// The plan for this seed. Equal seeds give equal plans.
    #[must_use]
    pub fn plan(&self, seed: u64) -> Plan {
        self.file.build_plan(seed)
    }

    /// The recorded failure if the scenario is a capsule (a saved failing run), otherwise `None`.
    #[must_use]
    pub fn recorded_failure(&self) -> Option<&RecordedFailure> {
        self.file.found.as_ref()
    }

    /// Turns a capsule (a saved failing run) into an ordinary scenario that expects the recorded property
    /// to be violated at any step. Other expectations are dropped, because the violation ends the run
    /// before they can be evaluated. If the recorded failure is an unmet expectation, the expectations
    /// are kept instead. A scenario that is not a capsule is unchanged.
    #[must_use]
    pub fn expect_recorded_failure(mut self) -> Self {
        if let Some(failure) = self.file.found.take().filter(|failure| !failure.is_unmet_expectation()) {
            self.file.expect = vec![Expectation::Violates(PropertyName(failure.property))];
        }
        self
    }

    /// Returns the scenario's text for one run: random values are replaced by their samples, faults
    /// disabled by swarm testing have weight 0, and the seed is fixed. `plan` must be this scenario's
    /// plan for some seed, although its system under test may differ. The text includes the `--set`
    /// overrides and the given failure, but no comments. Parsing the text gives a plan equal to `plan`,
    /// except for [`Plan::drawn`] and [`Plan::free`].
    #[must_use]
    pub fn resolved_text(&self, plan: &Plan, failure: Option<&RecordedFailure>) -> String {
        crate::file::write_resolved::text_with_sampled_values(
            &self.expanded_text,
            &self.file.timeline,
            &self.plan(plan.seed),
            &plan.system,
            failure,
            &self.exemptions,
        )
    }

    /// Serializes a plan as a scenario file with the plan's seed and the description `description`, omitting
    /// default values. Parsing the text and using that seed gives a plan equal to `plan`, except for
    /// [`Plan::drawn`], because the text contains no random values.
    #[must_use]
    pub fn format_plan(plan: &Plan, failure: Option<&RecordedFailure>, description: &str) -> String {
        Self::format_plan_with(plan, failure, description, &Exemptions::default())
    }

    /// Like [`Scenario::format_plan`], with waivers and known failures.
    #[must_use]
    pub fn format_plan_with(
        plan: &Plan,
        failure: Option<&RecordedFailure>,
        description: &str,
        exemptions: &Exemptions,
    ) -> String {
        crate::write::format_plan(plan, failure, description, exemptions)
    }
}

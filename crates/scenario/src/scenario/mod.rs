//! Scenario files: reads and checks them, and makes the plan for each seed.
//!
//! A file is JSON with comments and trailing commas, or JSON5. [`Scenario::parse`] reads and checks it, and reports
//! every mistake at its place. [`Scenario::plan`] draws the values that the file leaves open for one seed, and returns
//! the [`Plan`] that the world runs. So one file can describe a single run or a whole campaign.

pub mod asked;
pub(crate) mod from_plan;
mod parse;
mod recover;

pub use crate::file::capsule as found;
pub use crate::syntax::encoding;
pub use crate::syntax::setting as set;

pub use crate::duration;
pub use crate::file::action::EXAMPLES;
pub use crate::file::condition::marker_names;
pub use crate::file::schema::schema;
pub use crate::syntax::diagnostic::{Diagnostic, Severity, steers};
pub use parse::{Field, fields};

use crate::file::capsule::Found;
use crate::file::expect::Expect;
use crate::file::names::PropertyName;
use crate::file::{File, SeedsMode};
use crate::model::plan::Plan;
use crate::scenario::asked::Part;
use crate::scenario::parse::Parsed;
use crate::syntax::diagnostic::Source;
use crate::syntax::setting::Setting;
use std::collections::BTreeMap;
use whitewater_check::exemptions::Exemptions;

/// The default `min_runs` of a scenario with random faults.
const MIN_RUNS_WITH_CHAOS: u64 = 20;

/// A scenario that can run with every seed.
#[derive(Clone, Debug)]
pub struct Scenario {
    file: File,
    /// The text that was read, with settings and without comments.
    text: String,
    warnings: Vec<Diagnostic>,
    lines: Vec<Option<usize>>,
    /// The places where the file asks something of its system, as diagnostics without a message.
    asked: BTreeMap<Part, Diagnostic>,
    project_program: Option<String>,
    exemptions: Exemptions,
}

/// The seeds that a scenario runs with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seeds {
    /// Only this seed, once, whatever the caller asks for. It is part of the scenario.
    Fixed(u64),
    /// Any seed. The file may name the default.
    Free(Option<u64>),
}

impl Scenario {
    /// Reads the scenario in `text`. `name_of_file` is the name that diagnostics show.
    ///
    /// # Errors
    ///
    /// Every mistake in the text, in order, and at least one. A syntax error is reported alone.
    pub fn parse(name_of_file: &str, text: &str) -> Result<Self, Vec<Diagnostic>> {
        Self::parse_with(name_of_file, text, &[])
    }

    /// Does the same with settings, which are put into the text in order. A mistake in a setting is shown in its
    /// argument.
    ///
    /// # Errors
    ///
    /// As [`Scenario::parse`].
    pub fn parse_with(name_of_file: &str, text: &str, settings: &[Setting]) -> Result<Self, Vec<Diagnostic>> {
        let source = Source { file: name_of_file, text };
        let Parsed { file, text, warnings, lines, asked } = parse::parse(source, settings)?;
        let exemptions = Exemptions::new(
            file.waivers.iter().filter_map(|one| one.resolve().ok()),
            file.known_failures.iter().filter_map(|one| one.resolve().ok()),
        );
        Ok(Self { file, text, warnings, lines, asked, project_program: None, exemptions })
    }

    /// The waivers and known failures. They are not part of a plan: pass them to the runner.
    #[must_use]
    pub fn exemptions(&self) -> &Exemptions {
        &self.exemptions
    }

    /// Adds waivers and known failures. They appear in [`Scenario::resolved`], but not in [`Scenario::text`].
    #[must_use]
    pub fn with_exemptions(self, more: &Exemptions) -> Self {
        Self { exemptions: self.exemptions.with(more), ..self }
    }

    /// Warnings, in the order of the text. The scenario runs, but probably not as it was meant.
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

    /// What the scenario shows, for a reader.
    #[must_use]
    pub fn about(&self) -> &str {
        &self.file.about
    }

    /// The text of the scenario, with settings and without comments. Parsing it gives the same scenario.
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

    /// How many runs it takes for a missed expectation over all seeds to fail the scenario.
    #[must_use]
    pub fn min_runs(&self) -> u64 {
        self.file.min_runs.unwrap_or(if self.file.chaos.is_empty() { 1 } else { MIN_RUNS_WITH_CHAOS })
    }

    /// Whether a single run can fail a `sometimes`. That takes an explicit `min_runs` of 1.
    #[must_use]
    pub fn judges_single_run(&self) -> bool {
        self.file.min_runs == Some(1)
    }

    /// The line on which the n-th entry of the timeline begins. Both are counted from 1. `None` for an entry that comes
    /// from a setting.
    #[must_use]
    pub fn line_of_act(&self, n: usize) -> Option<usize> {
        self.lines.get(n.checked_sub(1)?).copied().flatten()
    }

    /// The plan for this seed. Equal seeds give equal plans.
    #[must_use]
    pub fn plan(&self, seed: u64) -> Plan {
        self.file.plan(seed)
    }

    /// What a run of this scenario found, if the scenario is a capsule.
    #[must_use]
    pub fn found(&self) -> Option<&Found> {
        self.file.found.as_ref()
    }

    /// Turns a capsule into an ordinary scenario. It expects only that the property that was found is violated, at
    /// whatever step, because a violation ends the run before anything else can be judged. The capsule of an unmet
    /// expectation keeps its expectations, and a scenario that is not a capsule stays as it is.
    #[must_use]
    pub fn expecting_what_was_found(mut self) -> Self {
        if let Some(found) = self.file.found.take().filter(|found| !found.is_unmet_expectation()) {
            self.file.expect = vec![Expect::Violates(PropertyName(found.property))];
        }
        self
    }

    /// The text of the scenario for one run: every open value has the value that was drawn, kinds of faults that swarm
    /// mode switched off have weight 0, and the seed is fixed. `plan` is the plan of this scenario for some seed,
    /// perhaps with another system. The text contains settings but no comments, and `found` as it is given here. The
    /// plan of the text is equal to `plan`, except for `drawn` and `free`.
    #[must_use]
    pub fn resolved(&self, plan: &Plan, found: Option<&Found>) -> String {
        crate::file::resolved::resolved(
            &self.text,
            &self.plan(plan.seed),
            &plan.system,
            found,
            &self.exemptions,
        )
    }

    /// The text of a scenario with this plan: an ordinary file with the plan's seed, which lists only what differs from
    /// the defaults. `about` says what the scenario shows. The plan of the text for that seed is equal to `plan`,
    /// except for `drawn`, because a plan does not record which values were open.
    #[must_use]
    pub fn written(plan: &Plan, found: Option<&Found>, about: &str) -> String {
        Self::written_with(plan, found, about, &Exemptions::default())
    }

    /// Like [`Scenario::written`], with waivers and known failures.
    #[must_use]
    pub fn written_with(plan: &Plan, found: Option<&Found>, about: &str, exemptions: &Exemptions) -> String {
        crate::write::written(plan, found, about, exemptions)
    }
}

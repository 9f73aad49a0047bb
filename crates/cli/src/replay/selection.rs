//! Resolves `CAPSULE|SCENARIO`, `--seed` and the overrides to a single run.

use crate::args::RunSelector;
use crate::error::Error;
use crate::exit::Exit;
use crate::input::load::{LoadedScenario, load_file};
use crate::input::overrides::ScenarioOverrides;
use crate::input::single_run;
use crate::input::systems::unsupported_message;
use crate::output::eprint;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_report::exemptions::notes;
use whitewater_report::styled::{Style, StyledText};
use whitewater_sim::replica::Unsupported;
use whitewater_sim::verdict::{Outcome, Verdict};
use whitewater_systems::SystemEntry;

/// The run of a capsule, or one seed of a scenario.
pub(crate) struct Selection {
    pub(crate) loaded: LoadedScenario,
    pub(crate) seed: u64,
    overrides: Overrides,
}

impl Selection {
    /// Loads the file and prints its warnings.
    ///
    /// # Errors
    ///
    /// Returns an error if the file is invalid, or an option would change a capsule.
    pub(crate) fn load(selector: &RunSelector, quiet: bool, systems: &[SystemEntry]) -> Result<Self, Error> {
        let loaded =
            load_file(&selector.file, Some(&ScenarioOverrides::from_args(&selector.changes, systems)?))?;
        let is_capsule = loaded.scenario.recorded_failure().is_some();
        if is_capsule && selector.has_overrides() {
            let message =
                "a capsule records one run; remove --seed, --system, --bug, --set and any waiver options";
            return Err(single_run::usage_error(&loaded, message));
        }
        let seed = single_run::seed(&loaded, selector.seed);
        if selector.seed.is_some_and(|requested| requested != seed) {
            eprint(format_args!("note: {} has the fixed seed {seed}, so --seed is ignored", loaded.file));
        }
        if !quiet {
            loaded.warnings().for_each(eprint);
        }
        let overrides = if is_capsule { Overrides::default() } else { selector.changes.overrides() };
        Ok(Self { loaded, seed, overrides })
    }

    pub(crate) fn is_capsule(&self) -> bool {
        self.loaded.scenario.recorded_failure().is_some()
    }

    /// The run with its system, ready to start.
    pub(crate) fn batch(&self, program: &str, systems: &[SystemEntry]) -> Result<Batch<'_>, Error> {
        single_run::batch(&self.loaded, self.seed, &self.overrides, program, systems)
    }

    /// The error that says why the system cannot do this run.
    pub(crate) fn report_unsupported(&self, refusal: Unsupported, batch: &Batch<'_>, program: &str) -> Error {
        single_run::usage_error(&self.loaded, &unsupported_message(refusal, batch, program))
    }
}

/// The exit code for the run of a scenario.
pub(crate) fn verdict_exit(verdict: &Verdict) -> Exit {
    match verdict.outcome() {
        Outcome::Held => Exit::Held,
        Outcome::Unmet => Exit::Unmet,
        Outcome::Violated => Exit::Violated,
    }
}

/// A `note:` line for each waiver and known failure that applies to a run.
pub(crate) fn exemption_notes(batch: &Batch<'_>) -> StyledText {
    let mut text = StyledText::new();
    for note in notes(&batch.exemptions()) {
        text.add(Style::Notice, "note: ").plain(note).end_line();
    }
    text
}

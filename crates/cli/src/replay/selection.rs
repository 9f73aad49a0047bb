//! Resolves `CAPSULE|SCENARIO`, `--seed` and the overrides to a single run.

use crate::args::{OverrideArgs, RunSelector};
use crate::error::CliError;
use crate::exit::Exit;
use crate::input::load::{LoadedScenario, load_file};
use crate::input::overrides::ScenarioOverrides;
use crate::input::single_run;
use crate::input::systems::unsupported_message;
use crate::output::eprint;
use crate::replay::variant::select_variant;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::{SeedRequest, SeedRun, run_seed};
use whitewater_report::exemptions::notes;
use whitewater_report::styled::{Style, StyledText};
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::{Outcome, Verdict};
use whitewater_systems::SystemEntry;

/// The single run that the command line selects: a saved failing run, or one seed of a scenario.
pub(crate) struct SelectedRun {
    pub(crate) loaded_scenario: LoadedScenario,
    pub(crate) seed: u64,
    /// The user's overrides, and the one that selects a variant.
    pub(crate) changes: OverrideArgs,
    overrides: Overrides,
}

impl SelectedRun {
    /// Loads the selected file and prints its warnings.
    ///
    /// # Errors
    ///
    /// Returns an error if the file is invalid, or if it is a saved failing run and an option would
    /// change it.
    pub(crate) fn load(
        selector: &RunSelector,
        settings: Settings,
        quiet: bool,
        program: &str,
        systems: &[SystemEntry],
    ) -> Result<Self, CliError> {
        let loaded_scenario =
            load_file(&selector.file, Some(&ScenarioOverrides::from_args(&selector.changes, systems)?))?;
        let is_capsule = loaded_scenario.scenario.recorded_failure().is_some();
        if is_capsule && selector.has_overrides() {
            let message =
                "a capsule records one run; remove --seed, --system, --bug, --set and any waiver options";
            return Err(single_run::usage_error(&loaded_scenario, message));
        }
        let (loaded_scenario, changes) =
            select_variant(loaded_scenario, selector, settings, program, systems)?;
        let seed = single_run::select_seed(&loaded_scenario, selector.seed);
        if selector.seed.is_some_and(|requested_seed| requested_seed != seed) {
            eprint(format_args!(
                "note: {} has the fixed seed {seed}, so --seed is ignored",
                loaded_scenario.file
            ));
        }
        if !quiet {
            loaded_scenario.warnings().for_each(eprint);
        }
        let overrides = if is_capsule { Overrides::default() } else { selector.changes.overrides() };
        Ok(Self { loaded_scenario, seed, changes, overrides })
    }

    pub(crate) fn is_capsule(&self) -> bool {
        self.loaded_scenario.scenario.recorded_failure().is_some()
    }

    /// Pairs the selected scenario and seed with the system under test, ready to run.
    pub(crate) fn prepare_run(&self, program: &str, systems: &[SystemEntry]) -> Result<Batch<'_>, CliError> {
        single_run::prepare_run(&self.loaded_scenario, self.seed, &self.overrides, program, systems)
    }

    /// Runs the selected seed of `batch`, which comes from [`Self::prepare_run`].
    pub(crate) fn run(
        &self,
        batch: &Batch<'_>,
        request: SeedRequest<'_>,
        program: &str,
    ) -> Result<Verdict, CliError> {
        let run = run_seed(batch, self.seed, request);
        run.map(SeedRun::into_verdict)
            .map_err(|unsupported| self.unsupported_error(unsupported, batch, program))
    }

    /// Returns the usage error for a run that the system under test does not support.
    pub(crate) fn unsupported_error(
        &self,
        unsupported: Unsupported,
        batch: &Batch<'_>,
        program: &str,
    ) -> CliError {
        single_run::usage_error(&self.loaded_scenario, &unsupported_message(unsupported, batch, program))
    }
}

/// The exit code for the run of a scenario.
pub(crate) fn exit_code_for_verdict(verdict: &Verdict) -> Exit {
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

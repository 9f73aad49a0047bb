//! The user's choices in the playground, and the limits on running them.

use crate::edit::Edit;
use serde::Deserialize;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::seeds::{SeedRange, parse_seed};
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::Verdict;
use whitewater_systems::bugs::SYSTEM;
use whitewater_systems::whitewater::Whitewater;

/// A longer run would take many seconds to record, and hundreds of megabytes.
const MAX_EVENTS: u64 = 400_000;

/// The name of the scenario in diagnostics and commands.
pub(crate) const FILE_NAME: &str = "scenario.json";

/// Everything that determines a run. A shared link holds exactly this.
#[derive(Deserialize)]
pub(crate) struct Setup {
    text: String,
    /// The seed, or empty for the scenario's default. A string, because JavaScript numbers have only 53 bits.
    seed: String,
    /// The bug to plant, or empty for the scenario's default.
    bug: String,
    pub(crate) edits: Vec<Edit>,
}

/// A setup that the built-in Raft can run.
pub(crate) struct LoadedSetup {
    pub(crate) scenario: Scenario,
    pub(crate) overrides: Overrides,
    pub(crate) seed: u64,
}

pub(crate) fn runner() -> Box<dyn Runner> {
    Box::new(Simulation::<Whitewater>::new())
}

impl Setup {
    pub(crate) fn load(&self) -> Result<LoadedSetup, String> {
        LoadedSetup::new(&self.text, &self.seed, &self.bug)
    }
}

impl LoadedSetup {
    pub(crate) fn new(text: &str, seed: &str, bug: &str) -> Result<Self, String> {
        let scenario = Scenario::parse(FILE_NAME, text).map_err(|errors| join_lines(&errors))?;
        let seed = match (scenario.seeds(), seed.trim()) {
            (Seeds::Fixed(scenario_seed), _) | (Seeds::Free(Some(scenario_seed)), "") => scenario_seed,
            (Seeds::Free(None), "") => 1,
            (Seeds::Free(_), seed) => parse_seed(seed)
                .map_err(|_| format!("The seed is `{seed}`; enter a whole number, or nothing."))?,
        };
        // A capsule records one exact run, with its own bug.
        let bug = Some(bug.to_owned()).filter(|bug| !bug.is_empty() && scenario.recorded_failure().is_none());
        let loaded = Self { scenario, overrides: Overrides { system: None, bug }, seed };
        let system = loaded.batch().plan(seed).system.name;
        if system != SYSTEM {
            return Err(format!(
                "This scenario is for the system `{system}`. The playground has only the built-in Raft; use the `whitewater` command."
            ));
        }
        loaded
            .batch()
            .unsupported_reason()
            .map_or(Ok(()), |error| Err(format!("The built-in Raft cannot run this scenario: {error}")))?;
        Ok(loaded)
    }

    pub(crate) fn batch(&self) -> Batch<'_> {
        Batch {
            scenario: &self.scenario,
            seeds: SeedRange::single(self.seed),
            overrides: &self.overrides,
            runner,
        }
    }

    /// Runs a seed without recording it.
    pub(crate) fn run_seed(&self, runner: &mut dyn Runner, seed: u64) -> Result<Verdict, String> {
        let settings = Settings { max_events: MAX_EVENTS, ..Settings::default() };
        let verdict = runner.run(self.batch().plan(seed), &settings).map_err(|error| error.to_string())?;
        if verdict.events >= MAX_EVENTS {
            return Err(format!(
                "Seed {seed} is too long for the playground: it has more than {MAX_EVENTS} events. Shorten `run_for`, or \
                 download the scenario and use the `whitewater` command."
            ));
        }
        Ok(verdict)
    }
}

pub(crate) fn join_lines(diagnostics: &[impl ToString]) -> String {
    diagnostics.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

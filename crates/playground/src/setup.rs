//! The scenario, seed, planted bug and edits that the user chose, and the limit on a run's length.

use crate::edit::Edit;
use serde::Deserialize;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::seeds::{SeedRange, parse_seed};
use whitewater_campaign::{Keep, SeedRequest, run_seed_on};
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::Verdict;
use whitewater_systems::bugs::SYSTEM;
use whitewater_systems::whitewater::Whitewater;

/// The event limit for one run. Recording a longer run would take many seconds and hundreds of
/// megabytes.
const MAX_EVENTS: u64 = 400_000;

/// The file name that error messages and suggested CLI commands use for the user's scenario.
pub(crate) const SCENARIO_FILE_NAME: &str = "scenario.json";

/// The inputs that determine a playground run. A shareable playground URL encodes these fields.
#[derive(Deserialize)]
pub(crate) struct RunSetup {
    text: String,
    /// The seed, or empty for the scenario's default. A string, because JavaScript numbers have only 53 bits.
    seed: String,
    /// The bug to plant, or empty for the scenario's default.
    bug: String,
    pub(crate) edits: Vec<Edit>,
}

/// A parsed scenario with the seed and planted bug to use, checked to be runnable on the built-in
/// Raft.
pub(crate) struct LoadedSetup {
    pub(crate) scenario: Scenario,
    pub(crate) overrides: Overrides,
    pub(crate) seed: u64,
}

pub(crate) fn new_built_in_runner() -> Box<dyn Runner> {
    Box::new(Simulation::<Whitewater>::new())
}

impl RunSetup {
    pub(crate) fn load(&self) -> Result<LoadedSetup, String> {
        LoadedSetup::new(&self.text, &self.seed, &self.bug)
    }
}

impl LoadedSetup {
    pub(crate) fn new(scenario_text: &str, seed: &str, bug: &str) -> Result<Self, String> {
        let scenario =
            Scenario::parse(SCENARIO_FILE_NAME, scenario_text).map_err(|errors| join_lines(&errors))?;
        let seed = match (scenario.seeds(), seed.trim()) {
            (Seeds::Fixed(scenario_seed), _) | (Seeds::Free(Some(scenario_seed)), "") => scenario_seed,
            (Seeds::Free(None), "") => 1,
            (Seeds::Free(_), seed) => parse_seed(seed)
                .map_err(|_| format!("The seed is `{seed}`; enter a whole number, or nothing."))?,
        };
        // A capsule (saved failing run) already names its planted bug, so ignore the user's choice.
        let bug = Some(bug.to_owned()).filter(|bug| !bug.is_empty() && scenario.recorded_failure().is_none());
        let loaded_setup = Self { scenario, overrides: Overrides { system: None, bug }, seed };
        let system_name = loaded_setup.batch().plan(seed).system.name;
        if system_name != SYSTEM {
            return Err(format!(
                "This scenario is for the system `{system_name}`. The playground has only the built-in Raft; use the `whitewater` command."
            ));
        }
        loaded_setup
            .batch()
            .unsupported_reason()
            .map_or(Ok(()), |error| Err(format!("The built-in Raft cannot run this scenario: {error}")))?;
        Ok(loaded_setup)
    }

    pub(crate) fn batch(&self) -> Batch<'_> {
        Batch {
            scenario: &self.scenario,
            seeds: SeedRange::single(self.seed),
            overrides: &self.overrides,
            runner: new_built_in_runner,
        }
    }

    /// Runs the seed without recording a trace. Fails if the run reaches `MAX_EVENTS`.
    pub(crate) fn run(&self) -> Result<Verdict, String> {
        let seed = self.seed;
        let mut runner = self.batch().new_runner();
        let settings = Settings { max_events: MAX_EVENTS, ..Settings::default() };
        // One seed among many decides no expectation over all seeds.
        let batch =
            Batch { seeds: SeedRange::new(0, u64::MAX).expect("the range is not empty"), ..self.batch() };
        let run = run_seed_on(runner.as_mut(), &batch, seed, SeedRequest::new(settings, Keep::Verdict));
        let verdict = run.map_err(|error| error.to_string())?.into_verdict();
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

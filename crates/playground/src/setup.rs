//! What the visitor has chosen, and the limits within which the playground runs it.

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
pub(crate) const FILE: &str = "scenario.json";

/// Everything that determines a run. A shared link holds exactly this.
#[derive(Deserialize)]
pub(crate) struct Setup {
    text: String,
    /// Empty for the scenario's own. It is text, because JavaScript's numbers have only 53 bits.
    seed: String,
    /// Empty for the scenario's own.
    bug: String,
    pub(crate) edits: Vec<Edit>,
}

/// A setup that the built-in Raft can run.
pub(crate) struct Loaded {
    pub(crate) scenario: Scenario,
    pub(crate) overrides: Overrides,
    pub(crate) seed: u64,
}

pub(crate) fn runner() -> Box<dyn Runner> {
    Box::new(Simulation::<Whitewater>::new())
}

impl Setup {
    pub(crate) fn load(&self) -> Result<Loaded, String> {
        Loaded::new(&self.text, &self.seed, &self.bug)
    }
}

impl Loaded {
    pub(crate) fn new(text: &str, seed: &str, bug: &str) -> Result<Self, String> {
        let scenario = Scenario::parse(FILE, text).map_err(|errors| lines(&errors))?;
        let seed = match (scenario.seeds(), seed.trim()) {
            (Seeds::Fixed(own), _) | (Seeds::Free(Some(own)), "") => own,
            (Seeds::Free(None), "") => 1,
            (Seeds::Free(_), seed) => parse_seed(seed)
                .map_err(|_| format!("The seed is `{seed}`; enter a whole number, or nothing."))?,
        };
        // A capsule records one exact run, with its own bug.
        let bug = Some(bug.to_owned()).filter(|bug| !bug.is_empty() && scenario.found().is_none());
        let loaded = Self { scenario, overrides: Overrides { system: None, bug }, seed };
        let system = loaded.batch().plan(seed).system.name;
        if system != SYSTEM {
            return Err(format!(
                "This scenario is for the system `{system}`. The playground has only the built-in Raft; use the `whitewater` command."
            ));
        }
        loaded
            .batch()
            .refusal()
            .map_or(Ok(()), |why| Err(format!("The built-in Raft cannot run this scenario: {why}")))?;
        Ok(loaded)
    }

    pub(crate) fn batch(&self) -> Batch<'_> {
        Batch {
            scenario: &self.scenario,
            seeds: SeedRange::one(self.seed),
            overrides: &self.overrides,
            runner,
        }
    }

    /// Runs a seed without recording it.
    pub(crate) fn try_seed(&self, runner: &mut dyn Runner, seed: u64) -> Result<Verdict, String> {
        let settings = Settings { max_events: MAX_EVENTS, ..Settings::default() };
        let verdict = runner.run(self.batch().plan(seed), &settings).map_err(|why| why.to_string())?;
        if verdict.events >= MAX_EVENTS {
            return Err(format!(
                "Seed {seed} is too long for the playground: it has more than {MAX_EVENTS} events. Shorten `run_for`, or \
                 download the scenario and use the `whitewater` command."
            ));
        }
        Ok(verdict)
    }
}

pub(crate) fn lines(diagnostics: &[impl ToString]) -> String {
    diagnostics.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

//! Turns a profile into seeds. The result depends only on the profile and the scenarios, never on time.

use crate::args::Test;
use crate::error::Error;
use crate::project::{Profile, Project};
use std::collections::BTreeSet;
use whitewater_campaign::seeds::SeedRange;
use whitewater_scenario::plan::{EXTERNAL_SYSTEM, Expect};
use whitewater_scenario::scenario::Scenario;

/// The default budget in steps.
const DEFAULT_STEPS: u64 = 28_000_000;

/// The default budget for an external program, where every step is a round trip to another process.
const DEFAULT_PROGRAM_STEPS: u64 = 900_000;

/// The built-in profiles, with their budgets as multiples of the default.
const PROFILES: [(&str, u64); 3] = [("default", 1), ("ci", 10), ("nightly", 200)];

/// The project's scenarios share an extra budget: the suite's budget divided by this.
const PROJECT_BUDGET_DIVISOR: u64 = 4;

/// The cost that is assumed for the project's scenarios, per node and simulated second.
const STEPS_PER_NODE_SECOND: u64 = 200;

/// With fewer seeds, a correct system could miss a bound on a quantile by chance.
const MIN_SEEDS_FOR_BOUNDS: u64 = 60;

/// A profile with the command line applied.
#[derive(Debug)]
pub(super) struct Budget {
    pub(super) system: &'static str,
    pub(super) steps: u64,
    pub(super) first_seed: u64,
    pub(super) is_random: bool,
    /// The names of the scenarios to leave out.
    pub(super) skip: Vec<String>,
}

impl Budget {
    pub(super) fn new(test: &Test, project: Option<&Project>, system: &'static str) -> Result<Self, Error> {
        let find_profile = |name: &str| project?.profiles.get(name);
        let name = test.profile.as_str();
        let factor = PROFILES.iter().find(|(built_in, _)| *built_in == name).map(|(_, factor)| *factor);
        if factor.is_none() && find_profile(name).is_none() {
            return Err(unknown_profile(name, project));
        }
        let Profile { budget, new_seeds, skip } = find_profile(name).cloned().unwrap_or_default();
        let default = if system == EXTERNAL_SYSTEM { DEFAULT_PROGRAM_STEPS } else { DEFAULT_STEPS };
        let default = find_profile("default").and_then(|profile| profile.budget).unwrap_or(default);
        let steps = test.budget.or(budget).unwrap_or(default.saturating_mul(factor.unwrap_or(1)));
        let random_by_default = new_seeds.unwrap_or(name == "nightly") && !test.regressions;
        let (first_seed, is_random) = test.first_seed(random_by_default);
        if is_random && (test.resume || test.shard.is_some_and(|shard| shard.total() > 1)) {
            let message = "--shard and --resume need the same seeds in every process, but these are random";
            let help = "pass the same --first-seed to each, such as the build number times 1000000";
            return Err(Error::usage(message).with_help(help));
        }
        Ok(Self { system, steps, first_seed, is_random, skip })
    }

    /// The number of runs of `cost` steps that fit into the fraction `share` / `total_shares` of the budget.
    pub(super) fn runs(&self, cost: u64, share: u64, total_shares: u64) -> u64 {
        self.steps / total_shares * share / cost
    }

    /// The seeds for this many runs, or for the fewest that the scenario needs.
    pub(super) fn seeds(&self, scenario: &Scenario, runs: u64) -> SeedRange {
        let has_bounds =
            scenario.plan(1).expect.iter().any(|expectation| matches!(expectation, Expect::Measured { .. }));
        let runs = runs.max(if has_bounds { MIN_SEEDS_FOR_BOUNDS } else { 1 });
        let first = self.first_seed.min(u64::MAX - (runs - 1));
        SeedRange::new(first, first + (runs - 1)).expect("there is at least one run")
    }

    /// The seeds of one of the project's `count` scenarios.
    pub(super) fn project_seeds(&self, scenario: &Scenario, count: u64) -> SeedRange {
        let plan = scenario.plan(1);
        let seconds = plan.run_for / 1_000_000_000 + 1;
        let cost = seconds * u64::from(plan.nodes) * STEPS_PER_NODE_SECOND;
        self.seeds(scenario, self.runs(cost, 1, PROJECT_BUDGET_DIVISOR * count))
    }
}

fn unknown_profile(name: &str, project: Option<&Project>) -> Error {
    let project_profiles =
        project.into_iter().flat_map(|project| project.profiles.keys().map(String::as_str));
    let names: BTreeSet<&str> = PROFILES.iter().map(|(name, _)| *name).chain(project_profiles).collect();
    let names = Vec::from_iter(names).join(", ");
    Error::usage(format!("unknown profile `{name}`; available: {names}"))
        .with_help(format!("define [profile.{name}] in whitewater.toml"))
}

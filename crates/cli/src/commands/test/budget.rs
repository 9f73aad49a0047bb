//! Converts the step budget of a `test` profile into a seed range for each scenario. The result
//! depends only on the profile and the scenarios, never on wall-clock time.

use crate::args::TestArgs;
use crate::campaign::component::{ComponentPart, first_seeds};
use crate::error::CliError;
use crate::project::{Project, TestProfile};
use crate::suite;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_campaign::fuzz::Job;
use whitewater_campaign::seeds::SeedRange;
use whitewater_components::{ComponentKind, Target, kinds};
use whitewater_scenario::plan::{Claim, EXTERNAL_SYSTEM, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_systems::program;

/// The number of simulated steps that `test` runs with the default profile.
const DEFAULT_STEP_BUDGET: u64 = 28_000_000;

/// The default budget for an external program, where every step is a round trip to another process.
const DEFAULT_EXTERNAL_STEP_BUDGET: u64 = 900_000;

/// The default budget for a compiled program that interleaves its runs.
const DEFAULT_COMPILED_STEP_BUDGET: u64 = 4_000_000;

/// What one run of a component counts as in a budget.
fn steps_per_run(kind: ComponentKind) -> u64 {
    DEFAULT_EXTERNAL_STEP_BUDGET / kind.default_runs
}

/// The built-in profiles, with their budgets as multiples of the default.
const PROFILE_BUDGET_FACTORS: [(&str, u64); 3] = [("default", 1), ("ci", 10), ("nightly", 200)];

/// The user's own scenarios share an extra step budget, equal to the built-in suite's budget
/// divided by this value.
const PROJECT_BUDGET_DIVISOR: u64 = 4;

/// The same for the scenarios that upgrade from an old release, which should add under a third to the time. Their
/// steps cost more than others in a compiled program, whose batches they split, and in one that must serialize for them.
pub(super) fn upgrade_budget_divisor() -> u64 {
    if program::has_fast_steps() || program::has_message_references() { 10 } else { 6 }
}

/// The estimated number of steps per node and simulated second in a user-written scenario.
const STEPS_PER_NODE_SECOND: u64 = 200;

/// The minimum number of seeds for a scenario that sets a limit on a percentile, such as p99
/// latency, or expects something `sometimes`. With fewer seeds, a correct system could miss that by chance.
const MIN_SEEDS_FOR_STATISTICS: u64 = 60;

/// The step budget and seed settings of `test`: the chosen profile, overridden by command-line
/// options.
#[derive(Debug)]
pub(super) struct TestBudget {
    pub(super) system: &'static str,
    pub(super) steps: u64,
    /// By the key of the kind.
    component_runs: BTreeMap<&'static str, u64>,
    /// With `--for`: the seeds of every scenario, in place of its share of the steps.
    pub(super) timed_seeds: Option<SeedRange>,
    pub(super) first_seed: u64,
    pub(super) has_random_seeds: bool,
    /// The names of the scenarios to leave out.
    pub(super) skipped_scenarios: Vec<String>,
}

impl TestBudget {
    pub(super) fn new(
        args: &TestArgs,
        project: Option<&Project>,
        system: &'static str,
    ) -> Result<Self, CliError> {
        let find_profile = |name: &str| project?.profiles.get(name);
        let name = args.profile.as_str();
        let budget_factor = PROFILE_BUDGET_FACTORS
            .iter()
            .find(|(built_in_name, _)| *built_in_name == name)
            .map(|(_, budget_factor)| *budget_factor);
        if budget_factor.is_none() && find_profile(name).is_none() {
            return Err(unknown_profile_error(name, project));
        }
        let TestProfile { step_budget: budget, component_runs, uses_random_seeds, skipped_scenarios } =
            find_profile(name).cloned().unwrap_or_default();
        let built_in_steps = match system {
            EXTERNAL_SYSTEM if program::has_fast_steps() => DEFAULT_COMPILED_STEP_BUDGET,
            EXTERNAL_SYSTEM => DEFAULT_EXTERNAL_STEP_BUDGET,
            _ => DEFAULT_STEP_BUDGET,
        };
        let default_steps =
            find_profile("default").and_then(|profile| profile.step_budget).unwrap_or(built_in_steps);
        let steps =
            args.budget.or(budget).unwrap_or(default_steps.saturating_mul(budget_factor.unwrap_or(1)));
        // A component's runs grow with the budget, from the default profile's count or else the built-in one.
        let component_runs = kinds().map(|kind| {
            let default_profile_runs =
                find_profile("default").and_then(|profile| profile.component_runs.get(kind.key).copied());
            let (base_runs, base_steps) = default_profile_runs
                .map_or((kind.default_runs, built_in_steps), |runs| (runs, default_steps));
            let scaled_runs = (u128::from(base_runs) * u128::from(steps)).div_ceil(base_steps.into());
            let own_runs = component_runs.get(kind.key).copied().filter(|_| args.budget.is_none());
            (kind.key, own_runs.unwrap_or(scaled_runs.try_into().unwrap_or(u64::MAX)))
        });
        let random_by_default = uses_random_seeds.unwrap_or(name == "nightly") && !args.regressions;
        let (first_seed, has_random_seeds) = args.first_seed(random_by_default);
        if has_random_seeds && (args.resume || args.shard.is_some_and(|shard| shard.total() > 1)) {
            let message = "--shard and --resume need the same seeds in every process, but these are random";
            let help = "pass the same --first-seed to each, such as the build number times 1000000";
            return Err(CliError::usage(message).with_help(help));
        }
        let (component_runs, timed_seeds) =
            (component_runs.collect(), args.limit.and(SeedRange::new(first_seed, u64::MAX)));
        Ok(Self {
            system,
            steps,
            component_runs,
            timed_seeds,
            first_seed,
            has_random_seeds,
            skipped_scenarios,
        })
    }

    /// Chooses the scenarios of a component, and their seeds.
    pub(super) fn component_part<'a>(&self, target: &'a dyn Target, args: &TestArgs) -> ComponentPart<'a> {
        let runs = self.component_runs[target.kind().key];
        let mut part = ComponentPart::new(
            target,
            (self.first_seed, if self.timed_seeds.is_some() { u64::MAX } else { runs }),
            args.shard,
            |scenario, runs| {
                let is_skipped = self.skipped_scenarios.iter().any(|name| name == scenario.name());
                let seeds =
                    self.timed_seeds.map_or_else(|| self.seeds_for(runs), |seeds| first_seeds(seeds, runs));
                (!args.regressions && !is_skipped && args.selects(scenario.name())).then_some(seeds)
            },
        );
        part.empty_results.profile = Some(args.profile.clone());
        part.empty_results.budget = Some(runs.saturating_mul(steps_per_run(target.kind())));
        if self.timed_seeds.is_some() {
            let mut shares = target.scenarios(runs);
            shares.retain(|(scenario, _)| part.empty_results.runs_of(*scenario).is_some());
            part.empty_results.budgeted_runs = Some(shares.iter().map(|(_, runs)| runs).sum());
        }
        part
    }

    /// Returns how many runs of `steps_per_run` steps each fit into `share / total_shares` of the step budget.
    pub(super) fn runs_within_budget_share(&self, steps_per_run: u64, share: u64, total_shares: u64) -> u64 {
        self.steps / total_shares * share / steps_per_run
    }

    /// Returns a range of `runs` seeds, extended if necessary to the minimum that the scenario needs.
    pub(super) fn seed_range(&self, scenario: &Scenario, runs: u64) -> SeedRange {
        let plan = scenario.plan(1);
        let has_metric_bounds = plan.bounds().any(|bound| !bound.measure.needs_capacity());
        self.seeds_for(runs.max(if has_metric_bounds { MIN_SEEDS_FOR_STATISTICS } else { 1 }))
    }

    /// Returns true if the profile's `skip` has this scenario, or the one of which it is a variant.
    pub(super) fn skips(&self, name: &str) -> bool {
        let base_name = name.rsplit_once(" (").map(|(base_name, _)| base_name);
        let names = [Some(name), name.strip_prefix("suite/"), base_name];
        self.skipped_scenarios.iter().any(|skipped_name| names.contains(&Some(skipped_name)))
    }

    /// The steps of one run of a job. `None` with `--for`, which must start every scenario early, and has no last run.
    pub(super) fn estimated_steps(&self, job: &Job) -> Option<u64> {
        self.timed_seeds.is_none().then(|| match suite::find_scenario(&job.file) {
            Some(suite_entry) => suite_entry.estimated_steps(self.system),
            None => project_steps_per_run(&job.scenario.plan(1)),
        })
    }

    /// Returns the first `runs` seeds, of which there must be at least one.
    fn seeds_for(&self, runs: u64) -> SeedRange {
        let first_seed = self.first_seed.min(u64::MAX - (runs - 1));
        SeedRange::new(first_seed, first_seed + (runs - 1)).expect("there is at least one run")
    }

    /// Returns the number of runs of a user-written scenario, one of `scenario_count` that share a budget equally.
    pub(super) fn project_scenario_runs(&self, scenario: &Scenario, scenario_count: u64) -> u64 {
        let plan = scenario.plan(1);
        let share = self.runs_within_budget_share(
            project_steps_per_run(&plan),
            1,
            PROJECT_BUDGET_DIVISOR * scenario_count,
        );
        // Whatever the budget, the runs must decide each expectation and each fault.
        let spans_seeds = plan.expect.iter().any(Claim::spans_seeds);
        share.max(scenario.min_runs()).max(if spans_seeds { MIN_SEEDS_FOR_STATISTICS } else { 1 })
    }
}

fn project_steps_per_run(plan: &Plan) -> u64 {
    let run_seconds = plan.run_for / 1_000_000_000 + 1;
    run_seconds * u64::from(plan.nodes) * STEPS_PER_NODE_SECOND
}

fn unknown_profile_error(name: &str, project: Option<&Project>) -> CliError {
    let project_profiles =
        project.into_iter().flat_map(|project| project.profiles.keys().map(String::as_str));
    let names: BTreeSet<&str> =
        PROFILE_BUDGET_FACTORS.iter().map(|(name, _)| *name).chain(project_profiles).collect();
    let names = Vec::from_iter(names).join(", ");
    CliError::usage(format!("unknown profile `{name}`; available: {names}"))
        .with_help(format!("define [profile.{name}] in whitewater.toml"))
}

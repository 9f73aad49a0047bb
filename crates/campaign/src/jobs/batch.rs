//! A batch: a scenario, its seeds, the system that runs it, and the user's overrides.

use crate::jobs::seeds::SeedRange;
use std::ops::RangeInclusive;
use whitewater_scenario::plan::{Action, AdminRequest, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::replica::{Limitation, Unsupported};
use whitewater_sim::run::Runner;

/// The number of seeds whose `restart` options are validated before a scenario runs.
const RESTART_OPTION_SAMPLES: u64 = 64;

/// Creates a runner for one system. Each thread creates its own runner.
pub type RunnerFactory = fn() -> Box<dyn Runner>;

/// The user's overrides, applied to every scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Overrides {
    /// The system to use instead of the one in the scenario.
    pub system: Option<String>,
    /// The bug to inject into the system, instead of the bug that the scenario names.
    pub bug: Option<String>,
}

impl Overrides {
    /// Applies the overrides to a plan.
    ///
    /// Overriding the system keeps the scenario's features and injected bug, because those are what the
    /// scenario tests. If the new system does not support them, it rejects the plan.
    pub fn apply(&self, plan: &mut Plan) {
        // If the override names the system that the scenario already uses, keep the scenario's
        // options for that system.
        if let Some(system_name) =
            self.system.as_ref().filter(|system_name| **system_name != plan.system.name)
        {
            plan.system = plan.system.for_system(system_name);
            plan.drawn.retain(|(setting_path, _)| !setting_path.starts_with("system"));
        }
        if self.bug.is_some() {
            plan.system.bug.clone_from(&self.bug);
        }
    }
}

/// A scenario together with the seeds to run, the user's overrides and the system under test.
#[derive(Clone, Copy, Debug)]
pub struct Batch<'a> {
    /// The scenario that is run once for each seed.
    pub scenario: &'a Scenario,
    /// The seeds to run.
    pub seeds: SeedRange,
    /// The user's overrides for each plan.
    pub overrides: &'a Overrides,
    /// Creates runners for the system that the plan names.
    pub runner: RunnerFactory,
}

impl Batch<'_> {
    /// Returns the scenario's plan for a seed, with the user's overrides applied.
    #[must_use]
    pub fn plan(&self, seed: u64) -> Plan {
        let mut plan = self.scenario.plan(seed);
        self.overrides.apply(&mut plan);
        plan
    }

    /// Returns why the system cannot run the scenario, if it rejects any system configuration that the
    /// scenario's seeds can select.
    #[must_use]
    pub fn unsupported_reason(&self) -> Option<Unsupported> {
        let mut runner = (self.runner)();
        let base_plan =
            plan_with_enough_nodes(self.scenario, self.seeds.first()..=self.seeds.last(), runner.as_ref());
        if let Some(system_name) =
            self.overrides.system.as_ref().filter(|system_name| **system_name != base_plan.system.name)
            && let Some(reason) = why_plan_not_portable(&base_plan, system_name)
        {
            return Some(Unsupported(reason));
        }
        let mut system_configs = self.scenario.system_configs();
        if self.overrides.system.as_ref().is_some_and(|system_name| *system_name != base_plan.system.name) {
            system_configs.truncate(1);
        }
        let config_refusal = system_configs.into_iter().find_map(|system_config| {
            let mut plan = Plan { system: system_config, ..base_plan.clone() };
            self.overrides.apply(&mut plan);
            runner.refusal(&plan)
        });
        // The options of a `restart` may be random too, and only a plan has their values.
        let has_random_restart_options =
            base_plan.drawn.iter().any(|(path, _)| path.contains("restart.options."));
        let mut other_seeds = (0..RESTART_OPTION_SAMPLES).filter(|_| has_random_restart_options);
        config_refusal.or_else(|| other_seeds.find_map(|seed| runner.refusal(&self.plan(seed))))
    }
}

/// The plan of the first of `seeds` whose cluster is large enough for the system, or else that of the first seed. If the size is
/// random, one small cluster must not rule out the other seeds.
pub(super) fn plan_with_enough_nodes(
    scenario: &Scenario,
    seeds: RangeInclusive<u64>,
    runner: &dyn Runner,
) -> Plan {
    const MAX_TRIED_SEEDS: usize = 64;
    let min_nodes = Limitation::min_nodes(runner.limitations());
    let mut plans = seeds.clone().take(MAX_TRIED_SEEDS).map(|seed| scenario.plan(seed));
    plans.find(|plan| plan.nodes >= min_nodes).unwrap_or_else(|| scenario.plan(*seeds.start()))
}

/// Returns why the plan cannot run on `other_system`, if the plan depends on its original system's
/// message order or snapshot options.
fn why_plan_not_portable(plan: &Plan, other_system: &str) -> Option<String> {
    let system_name = &plan.system.name;
    // Snapshots on request do not depend on an option of the original system.
    let requests_snapshots = plan
        .timeline
        .iter()
        .any(|entry| matches!(entry.action, Action::Administer(_, AdminRequest::Snapshot)));
    if plan.selects_nth_message() {
        Some(match system_name.as_str() {
            "whitewater" => "this scenario depends on the built-in Raft's message order".to_owned(),
            _ => format!("this scenario depends on the message order of the system `{system_name}`"),
        })
    } else if plan.expects_snapshots() && !requests_snapshots {
        Some(format!(
            "this scenario needs snapshots; enable them with the system's own option, such as \
             `--set 'system={{\"{other_system}\":{{\"snapshot_every\":5}}}}'`"
        ))
    } else {
        None
    }
}

//! A batch: a scenario, its seeds, the system that runs it, and the user's overrides.

use crate::jobs::seeds::SeedRange;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Runner;

#[doc(hidden)]
pub use crate::compat::batch::*;

/// Creates a runner for one system. Each thread creates its own runner.
pub type RunnerFactory = fn() -> Box<dyn Runner>;

/// The user's overrides, applied to every scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Overrides {
    /// The system to use instead of the one in the scenario.
    pub system: Option<String>,
    /// The bug to plant instead of the one in the scenario.
    pub bug: Option<String>,
}

impl Overrides {
    /// Applies the overrides to a plan.
    ///
    /// Overriding the system keeps the scenario's features and planted bug, because they are what the
    /// scenario tests. A system that does not support them rejects the plan.
    pub fn apply(&self, plan: &mut Plan) {
        // Naming the scenario's own system must not drop the options that the scenario sets for it.
        if let Some(name) = self.system.as_ref().filter(|name| **name != plan.system.name) {
            plan.system = plan.system.for_system(name);
            plan.drawn.retain(|(path, _)| !path.starts_with("system"));
        }
        if self.bug.is_some() {
            plan.system.bug.clone_from(&self.bug);
        }
    }
}

/// One scenario and its seeds.
#[derive(Clone, Copy, Debug)]
pub struct Batch<'a> {
    /// The scenario.
    pub scenario: &'a Scenario,
    /// The seeds to run.
    pub seeds: SeedRange,
    /// The user's overrides for each plan.
    pub overrides: &'a Overrides,
    /// Creates runners for the system that the plan names.
    pub runner: RunnerFactory,
}

/// A deprecated alias of [`Batch`].
#[deprecated(note = "use `Batch`")]
pub type Leg<'a> = Batch<'a>;

impl Batch<'_> {
    /// The plan for a seed.
    #[must_use]
    pub fn plan(&self, seed: u64) -> Plan {
        let mut plan = self.scenario.plan(seed);
        self.overrides.apply(&mut plan);
        plan
    }

    /// Returns the reason why the system cannot run the scenario with every seed, if there is one.
    #[must_use]
    pub fn unsupported_reason(&self) -> Option<Unsupported> {
        let base_plan = self.scenario.plan(self.seeds.first());
        if let Some(name) = self.overrides.system.as_ref().filter(|name| **name != base_plan.system.name)
            && let Some(reason) = system_dependency(&base_plan, name)
        {
            return Some(Unsupported(reason));
        }
        let mut runner = (self.runner)();
        let mut configs = self.scenario.system_configs();
        if self.overrides.system.as_ref().is_some_and(|name| *name != base_plan.system.name) {
            configs.truncate(1);
        }
        configs.into_iter().find_map(|system| {
            let mut plan = Plan { system, ..base_plan.clone() };
            self.overrides.apply(&mut plan);
            runner.refusal(&plan)
        })
    }
}

/// Returns why a plan depends on the system that it names and cannot run on another, if it does.
fn system_dependency(plan: &Plan, other_system: &str) -> Option<String> {
    let name = &plan.system.name;
    if plan.selects_nth_message() {
        Some(match name.as_str() {
            "whitewater" => "this scenario depends on the built-in Raft's message order".to_owned(),
            _ => format!("this scenario depends on the message order of the system `{name}`"),
        })
    } else if plan.expects_snapshots() {
        Some(format!(
            "this scenario needs snapshots; enable them with the system's own option, such as \
             `--set 'system={{\"{other_system}\":{{\"snapshot_every\":5}}}}'`"
        ))
    } else {
        None
    }
}

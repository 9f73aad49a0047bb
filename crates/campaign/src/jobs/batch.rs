//! One part of a campaign: a scenario, its seeds, the system that runs it, and the changes that the user asked for.

use crate::jobs::seeds::SeedRange;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Runner;

/// A function that makes a runner of one system. Each thread makes its own runner.
pub type MakeRunner = fn() -> Box<dyn Runner>;

/// The changes that the user makes to every scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Overrides {
    /// The system to use instead of the one in the scenario.
    pub system: Option<String>,
    /// The bug to plant instead of the one in the scenario.
    pub bug: Option<String>,
}

impl Overrides {
    /// Applies the changes to a plan.
    ///
    /// Another system replaces the one in the scenario. The features and the planted bug stay, because the scenario is about
    /// them. A system that does not know them refuses the plan.
    pub fn apply(&self, plan: &mut Plan) {
        // Naming the scenario's own system must not drop the options that the scenario sets for it.
        if let Some(name) = self.system.as_ref().filter(|name| **name != plan.system.name) {
            plan.system = plan.system.moved_to(name);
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
    /// What the user changes in the plan.
    pub overrides: &'a Overrides,
    /// Makes runners of the system that the plan names.
    pub runner: MakeRunner,
}

/// The former name of [`Batch`].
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
    pub fn refusal(&self) -> Option<Unsupported> {
        let own = self.scenario.plan(self.seeds.first());
        if let Some(other) = self.overrides.system.as_ref().filter(|other| **other != own.system.name)
            && let Some(why) = about_its_system(&own, other)
        {
            return Some(Unsupported(why));
        }
        let mut runner = (self.runner)();
        let mut choices = self.scenario.choices();
        if self.overrides.system.as_ref().is_some_and(|name| *name != own.system.name) {
            choices.truncate(1);
        }
        choices.into_iter().find_map(|system| {
            let mut plan = Plan { system, ..own.clone() };
            self.overrides.apply(&mut plan);
            runner.refusal(&plan)
        })
    }
}

/// Returns the reason why a plan only makes sense on the system that it names, if there is one.
fn about_its_system(plan: &Plan, other: &str) -> Option<String> {
    let name = &plan.system.name;
    if plan.counts_messages() {
        Some(match name.as_str() {
            "whitewater" => "this scenario depends on the built-in Raft's message order".to_owned(),
            _ => format!("this scenario depends on the message order of the system `{name}`"),
        })
    } else if plan.expects_snapshots() {
        Some(format!(
            "this scenario needs snapshots; enable them with the system's own option, such as \
             `--set 'system={{\"{other}\":{{\"snapshot_every\":5}}}}'`"
        ))
    } else {
        None
    }
}

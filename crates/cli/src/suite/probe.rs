//! Finds out which options and actions a system supports, by offering it small run plans that use
//! them and seeing which it rejects.

use serde_json::{Value, json};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{MEMBERS_OPTION, Plan, Release, ReleasePlan};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::replica::{Ability, DrawnOption, Limitation};
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::ClusterState;
use whitewater_systems::SystemEntry;

/// Option values by name.
pub(super) type OptionValues = BTreeMap<String, u64>;

/// Asks one system whether it supports an option or an action.
pub(crate) struct FeatureProbe {
    pub(crate) system_name: &'static str,
    runner: Box<dyn Runner>,
    plan: Plan,
    /// Whether the system accepts even a made-up option. If so, acceptance does not show that an
    /// option is supported.
    pub(crate) accepts_unknown_options: bool,
}

impl FeatureProbe {
    pub(crate) fn new(system: &SystemEntry) -> Self {
        let (runner, plan) = ((system.runner)(), minimal_plan(system.name, &[]));
        let mut probe = Self { system_name: system.name, runner, plan, accepts_unknown_options: false };
        probe.accepts_unknown_options = probe.supports_option("no_such_option");
        probe
    }

    /// A probe for the scenarios with two releases. It accepts only what a mixed cluster can do.
    pub(crate) fn for_upgrades(system: &SystemEntry) -> Self {
        let mut probe = Self::new(system);
        probe.plan.releases.old_nodes = NodeId(0).bit();
        probe
    }

    pub(super) fn limitations(&self) -> &'static [Limitation] {
        self.runner.limitations()
    }

    pub(super) fn drawn_options(&self) -> &'static [DrawnOption] {
        self.runner.drawn_options()
    }

    pub(super) fn min_nodes(&self) -> u8 {
        Limitation::min_nodes(self.limitations())
    }

    /// Returns true if the system accepts these options together.
    pub(super) fn accepts_options(&mut self, options: OptionValues) -> bool {
        self.plan.system.options = options;
        !self.accepts_unknown_options && self.runner.refusal(&self.plan).is_none()
    }

    /// Returns true if the system accepts a nonzero value for the option, either alone or together
    /// with a common prerequisite (`check_quorum` or `members`).
    pub(crate) fn supports_option(&mut self, name: &str) -> bool {
        let voters = self.min_nodes().max(3).into();
        let prerequisite_sets: [&[(&str, u64)]; 3] =
            [&[], &[("check_quorum", 1)], &[(MEMBERS_OPTION, voters)]];
        prerequisite_sets.into_iter().any(|prerequisites| {
            [1, voters, 10].into_iter().any(|value| {
                let options = prerequisites.iter().copied().chain([(name, value)]);
                self.accepts_options(options.map(|(name, value)| (name.to_owned(), value)).collect())
            })
        })
    }

    /// Starts a cluster, and returns the longer of a node's CheckQuorum limit and its first timer, up to `max`.
    #[expect(clippy::disallowed_methods, reason = "it only starts a node")]
    pub(super) fn longest_timeout(&mut self, max: Nanos) -> Nanos {
        let mut plan = minimal_plan(self.system_name, &[]);
        plan.nodes = self.min_nodes().max(3);
        plan.system
            .options
            .extend(self.supports_option("check_quorum").then(|| ("check_quorum".to_owned(), 1)));
        let longest = Rc::new(Cell::new(0));
        let seen = Rc::clone(&longest);
        let observer = move |cluster: &dyn ClusterState| {
            let first_timer = cluster.server(NodeId(0)).interval.filter(|deadline| *deadline <= max);
            seen.set(first_timer.max(cluster.step_down_limit(NodeId(0))).unwrap_or(0).min(max));
            ControlFlow::Continue(())
        };
        // If the system cannot even start, the runs of the suite report that.
        _ = self.runner.watched(plan, &Settings { max_events: 0, ..Settings::default() }, Box::new(observer));
        longest.get()
    }

    /// Returns true if the system rejects a scenario solely because the scenario forces an election
    /// timeout.
    pub(crate) fn rejects_forced_timeouts(&mut self) -> bool {
        !self.supports_action("timeout")
            && self.runner.refusal(&minimal_plan(self.system_name, &[])).is_none()
    }

    /// Returns true if the system supports the action `transfer`, `snapshot` or `timeout`.
    pub(crate) fn supports_action(&mut self, name: &str) -> bool {
        let action = json!({ "at": "1ms", "do": { name: { "node": "n1" } } });
        let plan = minimal_plan(self.system_name, &[action]);
        // A mixed cluster is accepted if either release has the feature, so ask each alone.
        Release::ALL.into_iter().all(|release| {
            let releases = ReleasePlan { control: Some(release), ..self.plan.releases };
            self.runner.refusal(&Plan { releases, ..plan.clone() }).is_none()
        })
    }

    pub(crate) fn reuses_ids(&self) -> bool {
        let mut plan = minimal_plan(self.system_name, &[]);
        plan.system.options.insert(MEMBERS_OPTION.to_owned(), self.min_nodes().max(3).into());
        self.runner.declares(&plan, Ability::ReusesIds)
    }

    /// Returns true if the system detects the loss of state that the action `wipe` or `restore` causes,
    /// at least with membership changes enabled.
    pub(crate) fn detects_loss(&mut self, name: &str) -> bool {
        let action = json!({ "at": "1ms", "do": { name: { "node": "n1" } } });
        let mut plan = minimal_plan(self.system_name, &[action]);
        if self.supports_option(MEMBERS_OPTION) {
            plan.system.options.insert(MEMBERS_OPTION.to_owned(), self.min_nodes().max(3).into());
        }
        self.runner.refusal(&plan).is_none()
    }
}

fn minimal_plan(system: &str, timeline: &[Value]) -> Plan {
    let scenario_json = json!({
        "version": 1, "name": "probe", "about": "A probe.", "nodes": 7, "run_for": "1s", "timeline": timeline,
    });
    let mut plan = Scenario::parse("probe", &scenario_json.to_string()).expect("the probe is valid").plan(1);
    system.clone_into(&mut plan.system.name);
    plan
}

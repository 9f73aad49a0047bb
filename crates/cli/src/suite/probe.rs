//! Discovers what a system supports by checking which plans it rejects.

use serde_json::{Value, json};
use std::collections::BTreeMap;
use whitewater_scenario::plan::{MEMBERS_OPTION, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Runner;
use whitewater_systems::SystemEntry;

/// Option values by name.
pub(super) type Options = BTreeMap<String, u64>;

/// Queries the features that one system supports.
pub(crate) struct Probe {
    pub(super) system: &'static str,
    runner: Box<dyn Runner>,
    plan: Plan,
    /// Whether the system accepts options that do not exist, so that accepting one proves nothing.
    pub(crate) ignores_options: bool,
}

impl Probe {
    pub(crate) fn new(system: &SystemEntry) -> Self {
        let (runner, plan) = ((system.runner)(), probe_plan(system.name, &[]));
        let mut probe = Self { system: system.name, runner, plan, ignores_options: false };
        probe.ignores_options = probe.has_option("no_such_option");
        probe
    }

    /// Returns true if the system accepts these options together.
    pub(super) fn accepts(&mut self, options: Options) -> bool {
        self.plan.system.options = options;
        !self.ignores_options && self.runner.refusal(&self.plan).is_none()
    }

    /// Returns true if an option can be enabled, alone or with those that it usually depends on.
    pub(crate) fn has_option(&mut self, name: &str) -> bool {
        let contexts: [&[(&str, u64)]; 3] = [&[], &[("check_quorum", 1)], &[(MEMBERS_OPTION, 3)]];
        contexts.into_iter().any(|context| {
            [1, 3, 10].into_iter().any(|value| {
                let options = context.iter().copied().chain([(name, value)]);
                self.accepts(options.map(|(name, value)| (name.to_owned(), value)).collect())
            })
        })
    }

    /// Returns true if the action `timeout` alone makes the system refuse a scenario.
    pub(crate) fn refuses_timeout(&mut self) -> bool {
        !self.has_action("timeout") && self.runner.refusal(&probe_plan(self.system, &[])).is_none()
    }

    /// Returns true if the system supports the action `transfer`, `snapshot` or `timeout`.
    pub(crate) fn has_action(&mut self, name: &str) -> bool {
        let action = json!({ "at": "1ms", "do": { name: { "node": "n1" } } });
        self.runner.refusal(&probe_plan(self.system, &[action])).is_none()
    }
}

fn probe_plan(system: &str, timeline: &[Value]) -> Plan {
    let file = json!({
        "version": 1, "name": "probe", "about": "A probe.", "nodes": 7, "run_for": "1s", "timeline": timeline,
    });
    let mut plan = Scenario::parse("probe", &file.to_string()).expect("the probe is valid").plan(1);
    system.clone_into(&mut plan.system.name);
    plan
}

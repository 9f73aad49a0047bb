//! Tests that the simulator requests only the membership changes that a system supports.

use super::node::{Node, VariantSystem};
use crate::runs::load_scenario;
use whitewater_scenario::plan::{Plan, SystemConfig};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::UnsupportedChange::{AddLearner, AddVoter, Demote, ReuseId};
use whitewater_sim::replica::{Ability, StartState, System, Unsupported, UnsupportedChange};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::Outcome;

const CHANGES: [UnsupportedChange; 4] = [AddVoter, AddLearner, Demote, ReuseId];

/// A correct Raft that declares the changes in the bitmask option `unsupported`.
struct LimitedSystem(VariantSystem, Vec<UnsupportedChange>);

impl System for LimitedSystem {
    type Replica = Node;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let changes = (0..).zip(CHANGES).filter(|(bit, _)| config.options["unsupported"] >> bit & 1 == 1);
        Ok(Self(VariantSystem::configure(config)?, changes.map(|(_, change)| change).collect()))
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Node>) -> Node {
        self.0.start(start_state, effects)
    }

    fn abilities(&self) -> &[Ability] {
        self.0.abilities()
    }

    fn unsupported_changes(&self) -> &[UnsupportedChange] {
        &self.1
    }
}

fn passes(mut plan: Plan, unsupported_mask: u64) -> bool {
    plan.system.options.insert("unsupported".into(), unsupported_mask);
    Simulation::<LimitedSystem>::new()
        .run(plan, &Settings::default())
        .expect("the plan is supported")
        .outcome()
        == Outcome::Held
}

#[test]
fn each_declaration_changes_what_is_requested() {
    let cases = [
        (
            r#"{ at: "1s", do: { add: { node: "n4" } } }, { when: "n4.role == learner", note: "First." }"#,
            "n4.role == voter",
        ),
        (
            r#"{ at: "1s", id: "a", do: { add: { node: "n4", learner: true } } }"#,
            "answered(a) and n4.role == outsider",
        ),
        (
            r#"{ at: "1s", id: "a", do: { add: { node: "n2", learner: true } } }"#,
            "answered(a) and n2.role == voter",
        ),
        (
            r#"{ at: "1s", do: { remove: { node: "n2" } } }, { at: "2s", do: { add: { node: "n2" } } }"#,
            "n2.role == outsider",
        ),
    ];
    for (bit, (timeline, outcome)) in (0..).zip(cases) {
        let text = format!(
            r#"{{ version: 1, name: "a", about: "A.", nodes: 4, run_for: "4s", system: {{ variants: {{ members: 3 }} }},
                  timeline: [{timeline}], expect: [{{ finally: "{outcome}" }}] }}"#
        );
        let plan = Scenario::parse("a.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0])).plan(1);
        assert!(passes(plan.clone(), 1 << bit) && !passes(plan, 0), "{:?}", CHANGES[bit]);
    }
}

#[test]
fn liveness_probes_respect_the_declarations() {
    let scenario = load_scenario("campaign/lost-node.json");
    for seed in 1..=200 {
        // No system lacks both ways of adding a node.
        let mask = Some(seed % 16).filter(|mask| mask & 3 != 3).unwrap_or(0b1101);
        let mut plan = scenario.plan(seed);
        plan.system.options.remove("lease_reads");
        // Without the permanent fault, a quorum remains and the probes run.
        plan.timeline.clear();
        assert!(passes(plan, mask), "seed {seed}");
    }
}

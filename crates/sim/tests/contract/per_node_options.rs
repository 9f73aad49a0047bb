//! Options that apply to a single node.

use crate::{Probe, ProbeSystem, SENT, plan, times};
use std::cell::Cell;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Plan, SystemConfig};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::Keep;

thread_local! {
    /// How many systems this thread has configured.
    static CONFIGURE_CALLS: Cell<u32> = const { Cell::new(0) };
}

/// At startup, sends as many messages as the node's `case` option specifies.
#[inline(never)]
pub(super) fn sends_by_option(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if event.is_none() {
        (0..probe.case).for_each(|_| effects.send(NodeId((probe.node.0 + 1) % 3), &0));
    }
}

/// Probes that count how often they are configured.
struct CountingSystem(ProbeSystem);

impl System for CountingSystem {
    type Replica = Probe;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        CONFIGURE_CALLS.set(CONFIGURE_CALLS.get() + 1);
        ProbeSystem::configure(config).map(Self)
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Probe>) -> Probe {
        self.0.start(boot, effects)
    }
}

fn plan_with(options: &[(&str, u64)]) -> Plan {
    let mut plan = plan(sends_by_option, &[]);
    plan.system.options.extend(options.iter().map(|(name, value)| ((*name).to_owned(), *value)));
    plan
}

/// How many messages each node sends at its start, and how many systems were configured.
fn run(options: &[(&str, u64)]) -> ([usize; 3], u32) {
    CONFIGURE_CALLS.set(0);
    let settings = Settings { keep: Keep::All, ..Settings::default() };
    let verdict = Simulation::<CountingSystem>::new().run(plan_with(options), &settings);
    let verdict = verdict.expect("a probe has what is asked for");
    ([0, 1, 2].map(|node| times(&verdict, node, SENT).len()), CONFIGURE_CALLS.get())
}

#[test]
fn per_node_option_overrides_the_cluster_option() {
    assert_eq!(run(&[("case", 1)]), ([1, 1, 1], 1));
    assert_eq!(run(&[("case", 1), ("n2.case", 3)]), ([1, 3, 1], 2));
    assert_eq!(run(&[("n1.case", 2), ("n3.case", 2)]), ([2, 0, 2], 2), "n1 and n3 share a system");
}

#[test]
fn option_for_a_nonexistent_node_is_rejected() {
    let refusal = Simulation::<CountingSystem>::new().refusal(&plan_with(&[("n4.case", 1)]));
    let reason = "`n4.case` refers to a node outside this 3-node cluster";
    assert_eq!(refusal, Some(Unsupported(reason.to_owned())));
}

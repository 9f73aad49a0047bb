//! Tests of system options that apply to a single node, such as `n2.case`.

use crate::{SENT_RECORD, ScriptedNode, ScriptedSystem, script_plan, trace_times_ms};
use std::cell::Cell;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Plan, SystemConfig};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::TraceRetention;

thread_local! {
    /// The number of calls to `System::configure` on this thread.
    static CONFIGURE_CALLS: Cell<u32> = const { Cell::new(0) };
}

/// At startup, sends as many messages as the node's `case` option specifies.
#[inline(never)]
pub(super) fn sends_configured_message_count(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if event.is_none() {
        (0..node.script_case).for_each(|_| effects.send(NodeId((node.id.0 + 1) % 3), &0));
    }
}

/// A `ScriptedSystem` that counts the calls to `System::configure`.
struct ConfigureCountingSystem(ScriptedSystem);

impl System for ConfigureCountingSystem {
    type Replica = ScriptedNode;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        CONFIGURE_CALLS.set(CONFIGURE_CALLS.get() + 1);
        ScriptedSystem::configure(config).map(Self)
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, ScriptedNode>) -> ScriptedNode {
        self.0.start(start_state, effects)
    }
}

fn plan_with_options(options: &[(&str, u64)]) -> Plan {
    let mut plan = script_plan(sends_configured_message_count, &[]);
    plan.system.options.extend(options.iter().map(|(name, value)| ((*name).to_owned(), *value)));
    plan
}

/// Runs a cluster with the given options. Returns the number of messages that each node sent at
/// startup, and the number of calls to `System::configure`.
fn count_sends_and_configures(options: &[(&str, u64)]) -> ([usize; 3], u32) {
    CONFIGURE_CALLS.set(0);
    let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
    let verdict = Simulation::<ConfigureCountingSystem>::new().run(plan_with_options(options), &settings);
    let verdict = verdict.expect("a probe has what is asked for");
    ([0, 1, 2].map(|node| trace_times_ms(&verdict, node, SENT_RECORD).len()), CONFIGURE_CALLS.get())
}

#[test]
fn per_node_option_overrides_the_cluster_option() {
    assert_eq!(count_sends_and_configures(&[("case", 1)]), ([1, 1, 1], 1));
    assert_eq!(count_sends_and_configures(&[("case", 1), ("n2.case", 3)]), ([1, 3, 1], 2));
    assert_eq!(
        count_sends_and_configures(&[("n1.case", 2), ("n3.case", 2)]),
        ([2, 0, 2], 2),
        "n1 and n3 share a system"
    );
}

#[test]
fn option_for_a_nonexistent_node_is_rejected() {
    let rejection =
        Simulation::<ConfigureCountingSystem>::new().refusal(&plan_with_options(&[("n4.case", 1)]));
    let expected_reason = "`n4.case` refers to a node outside this 3-node cluster";
    assert_eq!(rejection, Some(Unsupported(expected_reason.to_owned())));
}

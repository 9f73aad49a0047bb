//! Tests of snapshots whose last included index is below the applied index, where the entries in
//! between are all no-ops.

use crate::{ScriptedNode, ScriptedSystem, script_plan};
use whitewater_check::property::Property;
use whitewater_sim::contract_types::Snapshot;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};

/// Applies no-ops at indexes 1 and 2, captures the state machine, restores the captured state as a
/// snapshot at index 1, and applies index 2 again.
fn restores_snapshot_before_no_op(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if event.is_some() {
        return;
    }
    effects.apply_all(1, [None, None]);
    let captured_state =
        if node.script_case == 1 { effects.capture_ignoring_no_ops() } else { effects.capture() };
    effects.restore(Snapshot { last_index: 1, last_term: 1, state: captured_state });
    effects.apply(2, None);
}

#[test]
fn snapshot_may_end_before_applied_no_ops_only_if_its_state_ignores_no_ops() {
    for (script_case, should_fail) in [(0, true), (1, false)] {
        let mut plan = script_plan(restores_snapshot_before_no_op, &[]);
        plan.system.options.insert("case".to_owned(), script_case);
        let verdict = Simulation::<ScriptedSystem>::new().run(plan, &Settings::default()).unwrap();
        assert_eq!(
            verdict.failure_of(Property::StateMachineSafety).is_some(),
            should_fail,
            "{:?}",
            verdict.violation
        );
    }
}

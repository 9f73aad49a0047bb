//! Tests of the effects that apply log entries to the state machine.

use crate::{MS, NODE_1, NodeScript, ScriptedNode, run_script, trace_times_ms};
use whitewater_check::property::Property;
use whitewater_check::types::{Command, Index, NodeId};
use whitewater_scenario::plan::{Action, Target};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::trace::RecordKind;

/// The number of log entries that each node writes and then applies.
const ENTRIES_TO_APPLY: Index = 5;

/// A deliberately buggy node: applies log index 2 without first applying log index 1.
pub(super) fn applies_with_gap(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if node.id.0 == 0 && matches!(event, Some(Event::Request { .. })) || event.is_none() {
        effects.apply(2, Some(Command::new(0, 1)));
    }
}

#[test]
fn skipping_a_log_index_when_applying_violates_state_machine_safety() {
    let verdict = run_script(applies_with_gap, &[]);
    assert_eq!(verdict.violation.unwrap().property, Property::StateMachineSafety);
}

/// Writes and syncs the node's log at startup, which takes 5 ms. Returns true when the node should
/// apply the log: 20 ms later on n1, 40 ms later on n2, and on n3 after 60 ms and another 5 ms sync.
fn write_log_then_wait(
    node: &mut ScriptedNode,
    event: Option<&Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) -> bool {
    match event {
        None => {
            (0..ENTRIES_TO_APPLY).for_each(|_| node.append_entry(effects));
            effects.sync();
            effects.set_interval_timer(20 * MS * u64::from(node.id.0 + 1));
        }
        Some(Event::Timer(_)) => {
            if node.id == NodeId(2) {
                effects.sync();
            }
            node.last_applied = ENTRIES_TO_APPLY;
            return true;
        }
        _ => {}
    }
    false
}

pub(super) fn applies_entries_one_by_one(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if write_log_then_wait(node, event.as_ref(), effects) {
        (1..=ENTRIES_TO_APPLY).for_each(|index| effects.apply(index, None));
    }
}

pub(super) fn applies_entries_in_one_batch(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if write_log_then_wait(node, event.as_ref(), effects) {
        effects.apply_all(1, (1..=ENTRIES_TO_APPLY).map(|_| None));
    }
}

#[test]
fn applying_entries_in_a_batch_equals_applying_them_one_by_one() {
    let (n1, n2) = (NODE_1, Target::node(NodeId(1)));
    let cases = [
        (vec![], [5, 5, 5]),
        (vec![(10, Action::CrashAfterEffects(n1, 2))], [2, 5, 5]),
        (vec![(30, Action::CrashAfterEffects(n2, 3))], [5, 3, 5]),
        (vec![(67, Action::Crash(Target::node(NodeId(2))))], [5, 5, 0]),
        (vec![(10, Action::CrashAfterEffects(n1, 2)), (30, Action::Restart(n1))], [7, 5, 5]),
    ];
    for (actions, applied_counts) in cases {
        let run_with_faults = |script: NodeScript| run_script(script, &actions);
        let (one_by_one_run, batched_run) =
            (run_with_faults(applies_entries_one_by_one), run_with_faults(applies_entries_in_one_batch));
        assert_eq!(one_by_one_run.trace, batched_run.trace, "{actions:?}");
        assert_eq!(one_by_one_run.digest, batched_run.digest, "{actions:?}");
        for (node, applied_count) in (0..3).zip(applied_counts) {
            assert_eq!(
                trace_times_ms(&batched_run, node, RecordKind::Applied).len(),
                applied_count,
                "n{} of {actions:?}",
                node + 1
            );
        }
        assert_eq!(trace_times_ms(&batched_run, 1, RecordKind::Applied).first(), Some(&45));
    }
}

//! Applying entries to the state machine.

use crate::{MS, N1, Probe, Script, run, times};
use whitewater_check::property::Property;
use whitewater_check::types::{Command, Index, NodeId};
use whitewater_scenario::plan::{Action, Target};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::trace::RecordKind;

/// How many entries the probes apply.
const ENTRY_COUNT: Index = 5;

/// Applies index 2 without applying index 1.
pub(super) fn applies_with_gap(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if probe.node.0 == 0 && matches!(event, Some(Event::Request { .. })) || event.is_none() {
        effects.apply(2, Some(Command::new(0, 1)));
    }
}

#[test]
fn applying_with_a_gap_violates_state_machine_safety() {
    let verdict = run(applies_with_gap, &[]);
    assert_eq!(verdict.violation.unwrap().property, Property::StateMachineSafety);
}

/// Every probe writes its log at startup, which takes 5 ms. Returns true when it is time to apply it:
/// 20 ms later on n1, 40 ms on n2, and on n3 60 ms plus another 5 ms sync.
fn is_time_to_apply(
    probe: &mut Probe,
    event: Option<&Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) -> bool {
    match event {
        None => {
            (0..ENTRY_COUNT).for_each(|_| probe.append(effects));
            effects.sync();
            effects.set_interval_timer(20 * MS * u64::from(probe.node.0 + 1));
        }
        Some(Event::Timer(_)) => {
            if probe.node == NodeId(2) {
                effects.sync();
            }
            probe.last_applied = ENTRY_COUNT;
            return true;
        }
        _ => {}
    }
    false
}

pub(super) fn applies_singly(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if is_time_to_apply(probe, event.as_ref(), effects) {
        (1..=ENTRY_COUNT).for_each(|index| effects.apply(index, None));
    }
}

pub(super) fn applies_batch(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if is_time_to_apply(probe, event.as_ref(), effects) {
        effects.apply_all(1, (1..=ENTRY_COUNT).map(|_| None));
    }
}

#[test]
fn apply_all_is_equivalent_to_repeated_apply() {
    let (n1, n2) = (N1, Target::node(NodeId(1)));
    let cases = [
        (vec![], [5, 5, 5]),
        (vec![(10, Action::CrashAfterEffects(n1, 2))], [2, 5, 5]),
        (vec![(30, Action::CrashAfterEffects(n2, 3))], [5, 3, 5]),
        (vec![(67, Action::Crash(Target::node(NodeId(2))))], [5, 5, 0]),
        (vec![(10, Action::CrashAfterEffects(n1, 2)), (30, Action::Restart(n1))], [7, 5, 5]),
    ];
    for (actions, counts) in cases {
        let run = |script: Script| run(script, &actions);
        let (single, batched) = (run(applies_singly), run(applies_batch));
        assert_eq!(single.trace, batched.trace, "{actions:?}");
        assert_eq!(single.digest, batched.digest, "{actions:?}");
        for (node, count) in (0..3).zip(counts) {
            assert_eq!(
                times(&batched, node, RecordKind::Applied).len(),
                count,
                "n{} of {actions:?}",
                node + 1
            );
        }
        assert_eq!(times(&batched, 1, RecordKind::Applied).first(), Some(&45));
    }
}

//! Snapshots whose last index precedes trailing no-op entries that were already applied.

use crate::{Probe, ProbeSystem, plan};
use whitewater_check::property::Property;
use whitewater_sim::contract_types::Snapshot;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};

/// Applies two no-ops, restores their state as a snapshot at index 1, and applies entry 2 again.
fn restores_before_no_op(probe: &mut Probe, event: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    if event.is_some() {
        return;
    }
    effects.apply_all(1, [None, None]);
    let state = if probe.case == 1 { effects.capture_ignoring_no_ops() } else { effects.capture() };
    effects.restore(Snapshot { last_index: 1, last_term: 1, state });
    effects.apply(2, None);
}

#[test]
fn snapshot_may_omit_applied_no_ops_only_if_captured_ignoring_them() {
    for (case, should_fail) in [(0, true), (1, false)] {
        let mut plan = plan(restores_before_no_op, &[]);
        plan.system.options.insert("case".to_owned(), case);
        let verdict = Simulation::<ProbeSystem>::new().run(plan, &Settings::default()).unwrap();
        assert_eq!(
            verdict.failure_of(Property::StateMachineSafety).is_some(),
            should_fail,
            "{:?}",
            verdict.violation
        );
    }
}

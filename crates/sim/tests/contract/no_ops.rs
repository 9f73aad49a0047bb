//! Snapshots that end before the no-ops that were applied last.

use crate::{Probe, Probing, plan};
use whitewater_check::property::Property;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::words::Snapshot;

/// Applies two no-ops, restores their state as a snapshot at index 1, and applies entry 2 again.
fn rewinds(probe: &mut Probe, event: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    if event.is_some() {
        return;
    }
    effects.apply_all(1, [None, None]);
    let state = if probe.case == 1 { effects.capture_ignoring_no_ops() } else { effects.capture() };
    effects.restore(Snapshot { last_index: 1, last_term: 1, state });
    effects.apply(2, None);
}

#[test]
fn only_a_capture_that_ignores_no_ops_may_end_before_them() {
    for (case, fails) in [(0, true), (1, false)] {
        let mut plan = plan(rewinds, &[]);
        plan.system.options.insert("case".to_owned(), case);
        let verdict = Simulation::<Probing>::new().run(plan, &Settings::default()).unwrap();
        assert_eq!(
            verdict.found_of(Property::StateMachineSafety).is_some(),
            fails,
            "{:?}",
            verdict.violation
        );
    }
}

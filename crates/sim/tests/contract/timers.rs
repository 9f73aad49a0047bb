//! Timers, and the random seed and election timeouts that tick-based systems receive.

use crate::{MS, Probe, SENT, records, run, times};
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_scenario::draws::between;
use whitewater_scenario::plan::{Action, Target};
use whitewater_sim::contract_types::Timer;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::trace::RecordKind;
use whitewater_sim::verdict::Verdict;

/// n1 sets its interval timer twice, n2 sets and cancels it, and n3 sets its election timer.
pub(super) fn sets_and_cancels_timers(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if event.is_none() {
        match probe.node.0 {
            0 => [20, 70].into_iter().for_each(|delay| effects.set_interval_timer(delay * MS)),
            1 => {
                effects.set_interval_timer(20 * MS);
                effects.cancel_timer(Timer::Interval);
            }
            _ => effects.set_election_timer(),
        }
    }
}

#[test]
fn replaced_or_cancelled_timer_does_not_fire() {
    let verdict = run(sets_and_cancels_timers, &[]);
    assert_eq!(times(&verdict, 0, RecordKind::Interval), [70]);
    assert!(times(&verdict, 1, RecordKind::Interval).is_empty());
}

#[test]
fn simulator_draws_the_election_timeout_from_its_range() {
    let verdict = run(sets_and_cancels_timers, &[]);
    let fired = times(&verdict, 2, RecordKind::ElectionTimeout);
    assert!(matches!(fired[..], [150..=300]), "{fired:?}");
}

#[test]
fn timers_do_not_outlive_a_crash() {
    let n1 = Target::node(NodeId(0));
    let verdict = run(sets_and_cancels_timers, &[(10, Action::Crash(n1)), (60, Action::Restart(n1))]);
    assert_eq!(times(&verdict, 0, RecordKind::Interval), [130], "only the timer of the second life");
}

/// Every node draws an election timeout from its own random seed, and sets its interval timer to it.
pub(super) fn waits_random_timeout(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if event.is_none() {
        let (min, max) = probe.election_timeout;
        effects.set_interval_timer(between(probe.random_seed, min, max));
    }
}

#[test]
fn random_seed_differs_per_node_and_survives_restarts() {
    let verdict = run(waits_random_timeout, &[]);
    let timeouts = [0, 1, 2].map(|node| times(&verdict, node, RecordKind::Interval)[0]);
    assert!(timeouts.iter().all(|timeout| (150..=300).contains(timeout)), "{timeouts:?}");
    assert!(timeouts[0] != timeouts[1] && timeouts[1] != timeouts[2], "{timeouts:?}");
    let n1 = Target::node(NodeId(0));
    let verdict = run(waits_random_timeout, &[(20, Action::Crash(n1)), (50, Action::Restart(n1))]);
    assert_eq!(times(&verdict, 0, RecordKind::Interval), [50 + timeouts[0]]);
}

/// Every node ticks without setting the election timer, and n2 is leader. A node sends a message when
/// it gets an election timeout.
pub(super) fn ticks(probe: &mut Probe, event: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    probe.role = if probe.node.0 == 1 { Role::Leader } else { Role::Follower };
    match event {
        Some(Event::Timer(Timer::Election)) => effects.send(NodeId((probe.node.0 + 1) % 3), &0),
        _ => effects.set_interval_timer(10 * MS),
    }
}

#[test]
fn forced_timeout_reaches_a_follower_without_an_election_timer() {
    let timeout = |node| Action::Timeout(Target::node(NodeId(node)));
    let verdict = run(ticks, &[(25, timeout(0)), (25, timeout(1))]);
    assert_eq!(times(&verdict, 0, SENT), [25]);
    assert!(times(&verdict, 1, SENT).is_empty(), "a leader has no election timer");
    assert!(times(&verdict, 0, RecordKind::Interval).starts_with(&[10, 20, 30]));
}

/// n1 sets its interval timer and three numbered timers, then resets one of them and cancels another.
#[inline(never)]
pub(super) fn sets_numbered_timers(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if probe.node.0 == 0 && event.is_none() {
        effects.set_interval_timer(30 * MS);
        for (id, delay) in [(0, 10), (7, 20), (u8::MAX, 50), (0, 40)] {
            effects.set_timer(id, delay * MS);
        }
        effects.stop_timer(7);
    }
}

#[test]
fn numbered_timers_fire_independently() {
    let fired = |verdict: &Verdict| -> Vec<(u64, u32)> {
        let timers = records(verdict, 0).filter(|record| record.what == RecordKind::Interval);
        timers.map(|record| (record.time / MS, record.a)).collect()
    };
    let trace_id = |id: u8| u32::from(id) + 1;
    assert_eq!(fired(&run(sets_numbered_timers, &[])), [(30, 0), (40, trace_id(0)), (50, trace_id(u8::MAX))]);
    let n1 = Target::node(NodeId(0));
    let verdict = run(sets_numbered_timers, &[(35, Action::Crash(n1)), (36, Action::Restart(n1))]);
    assert_eq!(fired(&verdict), [(30, 0), (66, 0), (76, trace_id(0)), (86, trace_id(u8::MAX))]);
}

//! Tests of timers, and of the random seed and election timeout range that the simulator passes to
//! systems that count ticks themselves.

use crate::{MS, SENT_RECORD, ScriptedNode, node_records, run_script, trace_times_ms};
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_scenario::draws::uniform_between;
use whitewater_scenario::plan::{Action, Target};
use whitewater_sim::contract_types::Timer;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::trace::RecordKind;
use whitewater_sim::verdict::Verdict;

/// n1 sets its interval timer twice, n2 sets and then cancels its interval timer, and n3 sets its
/// election timer.
pub(super) fn sets_and_cancels_timers(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if event.is_none() {
        match node.id.0 {
            0 => [20, 70].into_iter().for_each(|delay_ms| effects.set_interval_timer(delay_ms * MS)),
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
    let verdict = run_script(sets_and_cancels_timers, &[]);
    assert_eq!(trace_times_ms(&verdict, 0, RecordKind::Interval), [70]);
    assert!(trace_times_ms(&verdict, 1, RecordKind::Interval).is_empty());
}

#[test]
fn simulator_draws_the_election_timeout_from_its_range() {
    let verdict = run_script(sets_and_cancels_timers, &[]);
    let timeout_times = trace_times_ms(&verdict, 2, RecordKind::ElectionTimeout);
    assert!(matches!(timeout_times[..], [150..=300]), "{timeout_times:?}");
}

#[test]
fn timers_do_not_outlive_a_crash() {
    let n1 = Target::node(NodeId(0));
    let verdict = run_script(sets_and_cancels_timers, &[(10, Action::Crash(n1)), (60, Action::Restart(n1))]);
    assert_eq!(trace_times_ms(&verdict, 0, RecordKind::Interval), [130], "only the timer of the second life");
}

/// Each node draws an election timeout from its own random seed, and uses that timeout as the delay of
/// its interval timer.
pub(super) fn waits_random_timeout(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if event.is_none() {
        let (min_timeout, max_timeout) = node.election_timeout;
        effects.set_interval_timer(uniform_between(node.random_seed, min_timeout, max_timeout));
    }
}

#[test]
fn each_node_keeps_its_own_random_seed_across_restarts() {
    let verdict = run_script(waits_random_timeout, &[]);
    let timeouts = [0, 1, 2].map(|node| trace_times_ms(&verdict, node, RecordKind::Interval)[0]);
    assert!(timeouts.iter().all(|timeout| (150..=300).contains(timeout)), "{timeouts:?}");
    assert!(timeouts[0] != timeouts[1] && timeouts[1] != timeouts[2], "{timeouts:?}");
    let n1 = Target::node(NodeId(0));
    let verdict = run_script(waits_random_timeout, &[(20, Action::Crash(n1)), (50, Action::Restart(n1))]);
    assert_eq!(trace_times_ms(&verdict, 0, RecordKind::Interval), [50 + timeouts[0]]);
}

/// Every node ticks on its interval timer and never sets its election timer. n2 is leader. A node that
/// is forced to time out sends a message to the next node.
pub(super) fn ticks_without_election_timer(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    node.role = if node.id.0 == 1 { Role::Leader } else { Role::Follower };
    match event {
        Some(Event::Timer(Timer::Election)) => effects.send(NodeId((node.id.0 + 1) % 3), &0),
        _ => effects.set_interval_timer(10 * MS),
    }
}

#[test]
fn forced_timeout_reaches_a_follower_without_an_election_timer() {
    let force_timeout = |node| Action::Timeout(Target::node(NodeId(node)));
    let verdict = run_script(ticks_without_election_timer, &[(25, force_timeout(0)), (25, force_timeout(1))]);
    assert_eq!(trace_times_ms(&verdict, 0, SENT_RECORD), [25]);
    assert!(trace_times_ms(&verdict, 1, SENT_RECORD).is_empty(), "a leader has no election timer");
    assert!(trace_times_ms(&verdict, 0, RecordKind::Interval).starts_with(&[10, 20, 30]));
}

/// n1 sets its interval timer and the numbered timers 0, 7 and 255. It then resets timer 0 and cancels
/// timer 7.
#[inline(never)]
pub(super) fn sets_numbered_timers(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if node.id.0 == 0 && event.is_none() {
        effects.set_interval_timer(30 * MS);
        for (timer_id, delay_ms) in [(0, 10), (7, 20), (u8::MAX, 50), (0, 40)] {
            effects.set_timer(timer_id, delay_ms * MS);
        }
        effects.stop_timer(7);
    }
}

#[test]
fn numbered_timers_fire_independently() {
    let fired_timers = |verdict: &Verdict| -> Vec<(u64, u32)> {
        let timer_records = node_records(verdict, 0).filter(|record| record.what == RecordKind::Interval);
        timer_records.map(|record| (record.time / MS, record.a)).collect()
    };
    let timer_id_in_trace = |timer_id: u8| u32::from(timer_id) + 1;
    assert_eq!(
        fired_timers(&run_script(sets_numbered_timers, &[])),
        [(30, 0), (40, timer_id_in_trace(0)), (50, timer_id_in_trace(u8::MAX))]
    );
    let n1 = Target::node(NodeId(0));
    let verdict = run_script(sets_numbered_timers, &[(35, Action::Crash(n1)), (36, Action::Restart(n1))]);
    assert_eq!(
        fired_timers(&verdict),
        [(30, 0), (66, 0), (76, timer_id_in_trace(0)), (86, timer_id_in_trace(u8::MAX))]
    );
}

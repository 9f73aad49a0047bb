//! Disk, clock and link faults, limits on runaway systems, reads that bypass the log, and stalls.

use crate::{
    MS, N1, Probe, ProbeSystem, RECEIVED, SENT, Script, idle, plan, records, run, run_with_durations,
    sync_then_send, times,
};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, NodeId};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{Action, Direction, Expect, LinkPlan, Plan, Target};
use whitewater_sim::contract_types::Timer;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{DiskState, Keep, RecordKind};
use whitewater_sim::verdict::{Outcome, RecoveryOutcome, Verdict};

fn run_with_fault(script: Script, at: u64, action: Action, duration: u64) -> Verdict {
    run_with_durations(&mut Simulation::new(), script, &[(at, action, Some(duration))])
}

/// Every 20 ms n1 writes, syncs for 5 ms, and sends. It halts when its disk fails.
pub(super) fn syncs_and_sends(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    match event {
        Some(Event::DiskFailed) => effects.halt(),
        event => ignores_disk_failures(probe, event, effects),
    }
}

/// Like `syncs_and_sends`, but ignores disk failures.
pub(super) fn ignores_disk_failures(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if probe.node.0 != 0 || !matches!(event, None | Some(Event::Timer(_))) {
        return;
    }
    effects.set_interval_timer(20 * MS);
    if event.is_some() {
        effects.write(None, None);
        effects.sync();
        effects.send(NodeId(1), &0);
    }
}

#[test]
fn node_halts_on_failed_write_and_restarts_when_disk_recovers() {
    let verdict = run_with_fault(syncs_and_sends, 50, Action::FailDisk(N1), 100);
    assert_eq!(times(&verdict, 0, SENT)[..2], [25, 45]);
    assert_eq!(
        (times(&verdict, 0, RecordKind::Failed), times(&verdict, 0, RecordKind::Halted)),
        (vec![60], vec![60])
    );
    assert_eq!(times(&verdict, 0, RecordKind::Started), [0, 150], "it is started when its disk works again");
    assert_eq!(times(&verdict, 0, SENT)[2], 175);
}

#[test]
fn effects_after_a_failed_write_are_dropped() {
    let verdict = run_with_fault(ignores_disk_failures, 50, Action::FailDisk(N1), 100);
    assert_eq!(times(&verdict, 0, SENT)[..3], [25, 45, 165]);
    // n1 sees the first failure at 60 ms and sets no timer in response, but the earlier timer still fires.
    assert_eq!(times(&verdict, 0, RecordKind::Failed), [60, 80, 100, 120, 140]);
}

#[test]
fn in_flight_sync_fails_when_the_disk_fails() {
    let verdict = run_with_fault(syncs_and_sends, 42, Action::FailDisk(N1), 100);
    assert_eq!((times(&verdict, 0, SENT)[0], times(&verdict, 0, RecordKind::Failed)), (25, vec![45]));
    assert!(times(&verdict, 0, RecordKind::Synced).iter().all(|&time| time != 45));
}

#[test]
fn each_restart_on_a_failed_disk_gets_its_own_error() {
    let actions = [
        (50, Action::FailDisk(N1), Some(100)),
        (60, Action::Crash(N1), None),
        (80, Action::Restart(N1), None),
        (90, Action::Crash(N1), None),
        (100, Action::Restart(N1), None),
    ];
    let verdict = run_with_durations(&mut Simulation::new(), sync_then_send, &actions);
    assert_eq!(times(&verdict, 0, RecordKind::Failed), [80, 100]);
}

#[test]
fn full_disk_rejects_writes_but_completes_pending_syncs() {
    let verdict = run_with_fault(syncs_and_sends, 42, Action::FillDisk(N1), 100);
    assert_eq!(times(&verdict, 0, SENT)[..2], [25, 45]);
    assert_eq!(times(&verdict, 0, RecordKind::Failed), [60]);
}

#[test]
fn stalled_disk_delays_syncs_until_it_recovers() {
    let verdict = run_with_fault(syncs_and_sends, 42, Action::StallDisk(N1), 100);
    // The timer events from 60 to 140 ms waited in the inbox. One of them is due, and writes again.
    assert_eq!(times(&verdict, 0, SENT)[..3], [25, 142, 147]);
    let states =
        [DiskState::Stalled, DiskState::Works].map(|state| times(&verdict, 0, RecordKind::Disk(state)));
    assert_eq!(states, [vec![42], vec![142]]);
}

#[test]
fn crash_discards_syncs_pending_on_a_stalled_disk() {
    let actions = [
        (42, Action::StallDisk(N1), Some(100)),
        (60, Action::Crash(N1), None),
        (70, Action::Restart(N1), None),
    ];
    let verdict = run_with_durations(&mut Simulation::new(), syncs_and_sends, &actions);
    assert_eq!(
        times(&verdict, 0, SENT)[..3],
        [25, 142, 147],
        "one sync of the second life, and no older one"
    );
}

#[test]
fn node_with_damaged_records_does_not_restart() {
    let actions =
        [(30, Action::Damage(N1), None), (60, Action::Crash(N1), None), (70, Action::Restart(N1), None)];
    let verdict = run_with_durations(&mut Simulation::new(), syncs_and_sends, &actions);
    assert_eq!(times(&verdict, 0, SENT), [25, 45], "damage is found at a start and not before");
    assert_eq!(
        (times(&verdict, 0, RecordKind::DidNotStart), times(&verdict, 0, RecordKind::Started)),
        (vec![70], vec![0])
    );
    assert!(
        verdict
            .trace
            .iter()
            .filter(|record| record.what == RecordKind::Started)
            .all(|record| record.node.0 != 0 || record.step < 4)
    );
}

#[test]
fn liveness_is_excused_if_a_majority_cannot_restart() {
    let n1_and_n2 = Target::Nodes(0b11);
    let actions = [(30, Action::Damage(n1_and_n2), None), (60, Action::Crash(n1_and_n2), None)];
    let verdict = run_with_durations(&mut Simulation::new(), syncs_and_sends, &actions);
    assert_eq!(verdict.settling, RecoveryOutcome::Impossible);
    let [expected] = &verdict.expected[..] else { panic!("{:?}", verdict.expected) };
    let reason = "no quorum of voters {n1, n2, n3} is healthy and fully connected: \
                  n1 has a damaged disk, n2 has a damaged disk";
    assert!(expected.held && expected.measured == reason, "{expected:?}");
    let verdict = run(syncs_and_sends, &[]);
    assert_eq!(verdict.settling, RecoveryOutcome::Stalled, "nobody leads although everybody could");
}

/// n1 sends a message to n2 every 20 ms, using its interval timer.
pub(super) fn ticks(probe: &mut Probe, event: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    if probe.node.0 == 0 && matches!(event, None | Some(Event::Timer(Timer::Interval))) {
        effects.set_interval_timer(20 * MS);
        effects.send(NodeId(1), &effects.clock());
    }
}

#[test]
fn timers_run_on_the_clock_of_their_node() {
    let verdict = run_with_fault(ticks, 50, Action::Drift(N1, 500_000), 100);
    // The timer for 60 ms was set at the old rate. After it, 20 ms take 40 ms until the drift ends.
    assert_eq!(times(&verdict, 0, SENT)[..7], [0, 20, 40, 60, 100, 140, 180]);
    assert_eq!(times(&verdict, 0, RecordKind::ClockRate), [50, 150]);
}

/// Every 20 ms n1 sends its clock reading in milliseconds.
pub(super) fn sends_clock(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if probe.node.0 == 0 && matches!(event, None | Some(Event::Timer(Timer::Interval))) {
        effects.set_interval_timer(20 * MS);
        effects.send(NodeId(1), &((effects.clock() / MS) << 32));
    }
}

#[test]
fn clock_jump_changes_the_time_but_not_the_timers() {
    let verdict = run_with_durations(
        &mut Simulation::new(),
        sends_clock,
        &[(50, Action::Jump(N1, 600_000 * MS), None)],
    );
    let payloads = |kind| {
        records(&verdict, 0).filter(|record| record.what == kind).map(|record| record.b).collect::<Vec<_>>()
    };
    assert_eq!(times(&verdict, 0, SENT)[..5], [0, 20, 40, 60, 80]);
    assert_eq!(payloads(SENT)[..5], [0, 20, 40, 600_060, 600_080]);
    assert_eq!(payloads(RecordKind::ClockRate), [600_000]);
}

#[test]
fn clogged_messages_arrive_when_the_clog_ends() {
    let received = |clogged: u8, direction| {
        let verdict = run_with_fault(ticks, 45, Action::Clog(Target::node(NodeId(clogged)), direction), 100);
        times(&verdict, 1, RECEIVED)
    };
    // The message sent at 40 ms is in flight at 45 and arrives when the clog ends, at 145. Those sent
    // from 60 to 140 ms leave only then.
    let clogged = [10, 30, 145, 155, 155, 155, 155, 155, 170];
    let unclogged = [10, 30, 50, 70, 90, 110, 130, 150, 170];
    for (sender, receiver, direction) in [
        (clogged, clogged, Direction::Both),
        (clogged, unclogged, Direction::Out),
        (unclogged, clogged, Direction::In),
    ] {
        assert_eq!(
            (&received(0, direction)[..9], &received(1, direction)[..9]),
            (&sender[..], &receiver[..])
        );
    }
}

#[test]
fn swizzle_clogs_nodes_at_random_times_and_unclogs_them_all() {
    let verdict = run_with_fault(ticks, 50, Action::Swizzle(Target::All), 200);
    let clogs =
        verdict.trace.iter().filter(|record| matches!(record.what, RecordKind::Clogged(Direction::Both)));
    let clogged: Vec<(u64, NodeId)> = clogs.map(|record| (record.time / MS, record.node)).collect();
    let releases: Vec<(u64, NodeId)> = verdict
        .trace
        .iter()
        .filter(|record| record.what == RecordKind::Unclogged)
        .map(|record| (record.time / MS, record.node))
        .collect();
    assert!(!clogged.is_empty() && clogged.len() == releases.len(), "{clogged:?} {releases:?}");
    assert!(clogged.iter().all(|(time, _)| (50..=150).contains(time)), "{clogged:?}");
    assert!(releases.iter().all(|(time, _)| (150..=250).contains(time)), "{releases:?}");
}

#[test]
fn flapping_node_alternates_between_isolated_and_connected() {
    let verdict = run_with_fault(ticks, 45, Action::Flap(N1, 40 * MS), 110);
    // The link is cut from 45 to 85 and from 125 to 155 ms. Messages sent at 60, 80 and 140 are lost,
    // and those sent at 40 and 120 arrive during a cut.
    assert_eq!(times(&verdict, 1, RECEIVED)[..6], [10, 30, 110, 170, 190, 210]);
}

/// n1 sends a message that claims more entries than the simulator's memory limit allows.
pub(super) fn sends_oversized_message(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if event.is_none() && probe.node.0 == 0 {
        effects.send(NodeId(1), &(1 << (32 + 25)));
    }
}

#[test]
fn run_over_the_entry_limit_is_aborted_with_a_reason() {
    let mut simulation = Simulation::new();
    let abort_result = |verdict: &Verdict| {
        let end = verdict.expected.iter().find(|expected| expected.what == "comes to an end");
        end.map(|end| (end.held, end.measured.contains("entries in logs and messages")))
    };
    let verdict = run_with_durations(&mut simulation, sends_oversized_message, &[]);
    assert_eq!((abort_result(&verdict), verdict.time), (Some((false, true)), 0));
    // The next run reuses the message slot, and must not inherit its entry count.
    assert_eq!(abort_result(&run_with_durations(&mut simulation, ticks, &[])), None);
}

/// n1 and n2 reply to every message with another one, forever.
pub(super) fn ping_pongs(probe: &mut Probe, event: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    match event {
        None if probe.node == NodeId(0) => effects.send(NodeId(1), &1),
        Some(Event::Message { from, .. }) => effects.send(from, &1),
        None | Some(_) => {}
    }
}

#[test]
fn message_storm_and_livelock_abort_the_run() {
    let mut plan = plan(ping_pongs, &[(100, Action::Ring, None)]);
    let mut run_until_abort = |latency| {
        plan.network.all = LinkPlan::reliable(Distribution::constant(latency));
        let settings = Settings { checks: false, keep: Keep::Nothing, ..Settings::default() };
        let verdict = Simulation::<ProbeSystem>::new().run(plan.clone(), &settings);
        let Verdict { expected, trace, steps, .. } = verdict.expect("a probe has what is asked for");
        assert!(trace.is_empty(), "nobody has asked for it");
        let [end] = &expected[..] else { panic!("an act after that is not missed: {expected:?}") };
        assert_eq!((end.held, end.what.as_str()), (false, "comes to an end"));
        (steps, end.measured.clone())
    };
    assert_eq!(
        run_until_abort(1).1,
        "message storm: 10158730 events within 10 ms; busiest links: 1 from n1 to n2"
    );
    let (steps, measured) = run_until_abort(0);
    assert!((100_000..102_000).contains(&steps), "{steps}");
    let message = "livelock: virtual time stayed at 0.0ms for more than 100000 steps; in 500 of the last 1000 \
         steps, n2 receives a message from n1";
    assert_eq!(measured, message);
}

/// n1 sends 60,000 messages, and n2 replies to each.
pub(super) fn sends_burst(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    match event {
        None if probe.node == NodeId(0) => (0..60_000).for_each(|n| effects.send(NodeId(1), &n)),
        Some(Event::Message { from, .. }) if probe.node == NodeId(1) => effects.send(from, &0),
        None | Some(_) => {}
    }
}

#[test]
fn finite_burst_at_one_instant_is_not_a_livelock() {
    let mut plan = plan(sends_burst, &[]);
    plan.network.all = LinkPlan::reliable(Distribution::constant(0));
    let verdict =
        Simulation::<ProbeSystem>::new().run(plan, &Settings::default()).expect("a probe has all of it");
    assert!(verdict.steps > 120_000 && verdict.settling == RecoveryOutcome::Stalled, "{verdict:?}");
}

/// n1 syncs, and then writes an entry far beyond the end of its log.
pub(super) fn leaves_a_gap_after_a_sync(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if event.is_none() && probe.node.0 == 0 {
        effects.sync();
        effects.write(None, Some((7, &[Entry { term: 1, command: None }])));
    }
}

#[test]
fn invalid_effect_after_a_sync_is_blamed_on_the_node() {
    let verdict = run_with_durations(&mut Simulation::new(), leaves_a_gap_after_a_sync, &[]);
    let violation = verdict.violation.expect("it is a finding");
    assert_eq!((violation.property, violation.at.node), (Property::Panicked, NodeId(0)));
    assert!(violation.facts[0].text.contains("leaves a gap"), "{:?}", violation.facts);
}

/// Sends messages in an endless loop; in case 1, after a sync.
pub(super) fn sends_forever(probe: &mut Probe, _: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    if probe.case == 1 {
        probe.append(effects);
        effects.sync();
    }
    (0..1_u64 << 32).for_each(|n| effects.send(NodeId(u8::from(probe.node == NodeId(0))), &n));
}

/// Applies entries in an endless loop after a sync.
pub(super) fn applies_forever(
    probe: &mut Probe,
    _: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    probe.append(effects);
    effects.sync();
    (1..1 << 32).for_each(|index| effects.apply(index, None));
}

#[test]
fn endless_step_is_stopped_by_the_effect_limits() {
    let cases: [(Script, u64, &str); 3] = [
        (sends_forever, 0, "contract: more than 1048576 messages are in flight"),
        (sends_forever, 1, "contract: more than 1048576 messages are in flight"),
        (applies_forever, 0, "one step queued more than 16777216 effects behind a sync"),
    ];
    for (script, case, message) in cases {
        let mut plan = plan(script, &[]);
        plan.system.options.insert("case".to_owned(), case);
        let verdict = Simulation::<ProbeSystem>::new().run(plan, &Settings::default());
        let violation = verdict.expect("a probe has what is asked for").violation.expect("it is a finding");
        assert_eq!((violation.property, violation.at.node), (Property::Panicked, NodeId(0)));
        assert!(violation.facts[0].text.contains(message), "{:?}", violation.facts);
    }
}

/// Answers every read immediately from its local, empty state.
pub(super) fn answers_reads_at_once(
    _: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if let Some(Event::Request { command, read_only: true }) = event {
        effects.answer(command);
    }
}

#[test]
fn a_read_may_be_answered_without_the_log() {
    let verdict = run(answers_reads_at_once, &[]);
    let history = verdict.history.as_ref().expect("it was asked for");
    let first = history.operations().next().expect("it was asked for");
    let answer = first.answer.expect("nothing is lost");
    assert_eq!((answer.result, answer.read_at), (0, Some(0)));
    assert_eq!(answer.at.time - first.invoked.time, 20 * MS, "there and back");
    assert!(verdict.violation.is_none(), "{:?}", verdict.violation);
    assert!(records(&verdict, answer.at.node.0).any(|record| record.what == RecordKind::Answered));
}

/// Answers every request immediately, including writes.
pub(super) fn answers_writes_at_once(
    _: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if let Some(Event::Request { command, .. }) = event {
        effects.answer(command);
    }
}

#[test]
fn a_write_may_not_be_answered_without_the_log() {
    // The clients only read, so the first write is the request of the recovery phase.
    let violation = run(answers_writes_at_once, &[]).violation.expect("the replica is refused");
    assert_eq!(violation.property, Property::Panicked);
    assert!(violation.facts[0].text.contains("contract: `answer` is only for reads"), "{violation:?}");
}

#[test]
fn settle_within_sets_the_recovery_deadline() {
    let recovery_time = |settle_within| {
        let mut simulation = Simulation::<ProbeSystem>::new();
        let plan = Plan { settle_within, ..plan(idle, &[]) };
        let verdict = simulation.run(plan, &Settings::default()).expect("a probe has what is asked for");
        assert_eq!(verdict.settling, RecoveryOutcome::Stalled);
        verdict.time - 400 * MS
    };
    assert_eq!(recovery_time(Some(7_000 * MS)), 7_000 * MS);
    assert_eq!(recovery_time(None), 20 * 300 * MS);
}

#[test]
fn stall_is_a_progress_failure_dated_when_faults_end() {
    let run = |expect| {
        let plan = Plan { expect, ..plan(idle, &[]) };
        Simulation::<ProbeSystem>::new()
            .run(plan, &Settings::default())
            .expect("a probe has what is asked for")
    };
    let verdict = run(Vec::new());
    let stalled = verdict.failure_of(Property::Progress).expect("there is no leader");
    assert_eq!((stalled.at.time, verdict.violations().next()), (400 * MS, None));
    assert!(
        stalled.facts[0]
            .text
            .starts_with("cluster did not recover within 6.000s: there is no leader, although"),
        "{stalled:?}"
    );
    assert_eq!(verdict.outcome(), Outcome::Unmet);
    let expected = run(vec![Expect::Violates(Property::Progress)]);
    assert_eq!(expected.outcome(), Outcome::Held, "{:?}", expected.expected);
    let other = run(vec![Expect::Violates(Property::LogMatching)]);
    assert_eq!((other.outcome(), &other.expected[0].measured[..]), (Outcome::Unmet, "progress"));
}

/// With this script there is no leader, and n1 sends before its write is durable.
#[test]
fn invariant_violation_passes_only_if_the_expected_violation_occurs() {
    let run = |property, settles| {
        let plan = Plan { expect: vec![Expect::Violates(property)], settles, ..plan(sync_then_send, &[]) };
        let verdict =
            Simulation::<ProbeSystem>::new().run(plan, &Settings::default()).expect("a probe has all of it");
        assert_eq!(verdict.early.len(), 1, "{:?}", verdict.early);
        (verdict.outcome(), verdict.expected[0].measured.clone())
    };
    let invariant = "persist_before_send".to_owned();
    assert_eq!(run(Property::LogMatching, false), (Outcome::Violated, invariant.clone()));
    assert_eq!(run(Property::PersistBeforeSend, false), (Outcome::Held, invariant));
    assert_eq!(run(Property::Progress, true), (Outcome::Held, "progress".to_owned()));
    assert_eq!(run(Property::LogMatching, true), (Outcome::Violated, "progress".to_owned()));
}

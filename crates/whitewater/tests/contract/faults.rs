//! Tests of disk, clock and link faults, of the limits that stop a runaway system, of reads that bypass
//! the log, and of clusters that stop making progress.

use crate::{
    MS, NODE_1, NodeScript, RECEIVED_RECORD, SENT_RECORD, ScriptedNode, ScriptedSystem, does_nothing,
    node_records, run_script, run_with_durations, script_plan, sync_then_send, trace_times_ms,
};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, NodeId};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{Action, Claim, Direction, LinkPlan, Plan, Target};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::contract_types::Timer;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{DiskState, RecordKind, TraceRetention};
use whitewater_sim::verdict::{EarlyEnd, ExpectationResult, Outcome, RecoveryOutcome, Verdict};

fn run_with_fault(script: NodeScript, start_ms: u64, fault: Action, duration_ms: u64) -> Verdict {
    run_with_durations(&mut Simulation::new(), script, &[(start_ms, fault, Some(duration_ms))])
}

/// Every 20 ms, n1 writes a record, waits 5 ms for a sync, and sends a message to n2. A node halts when
/// its disk fails.
pub(super) fn syncs_and_sends(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    match event {
        Some(Event::DiskFailed) => effects.halt(),
        event => ignores_disk_failures(node, event, effects),
    }
}

/// Like `syncs_and_sends`, but ignores disk failures.
pub(super) fn ignores_disk_failures(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if node.id.0 != 0 || !matches!(event, None | Some(Event::Timer(_))) {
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
fn node_halted_by_a_disk_failure_restarts_when_the_disk_recovers() {
    let verdict = run_with_fault(syncs_and_sends, 50, Action::FailDisk(NODE_1), 100);
    assert_eq!(trace_times_ms(&verdict, 0, SENT_RECORD)[..2], [25, 45]);
    assert_eq!(
        (trace_times_ms(&verdict, 0, RecordKind::Failed), trace_times_ms(&verdict, 0, RecordKind::Halted)),
        (vec![60], vec![60])
    );
    assert_eq!(
        trace_times_ms(&verdict, 0, RecordKind::Started),
        [0, 150],
        "it is started when its disk works again"
    );
    assert_eq!(trace_times_ms(&verdict, 0, SENT_RECORD)[2], 175);
}

#[test]
fn rest_of_a_step_is_dropped_after_a_failed_write() {
    let verdict = run_with_fault(ignores_disk_failures, 50, Action::FailDisk(NODE_1), 100);
    assert_eq!(trace_times_ms(&verdict, 0, SENT_RECORD)[..3], [25, 45, 165]);
    // n1 sees the first disk failure at 60 ms and sets no timer in response. The timer that n1 set
    // before the failed write still fires, so n1 keeps retrying every 20 ms.
    assert_eq!(trace_times_ms(&verdict, 0, RecordKind::Failed), [60, 80, 100, 120, 140]);
}

#[test]
fn in_flight_sync_fails_when_the_disk_fails() {
    let verdict = run_with_fault(syncs_and_sends, 42, Action::FailDisk(NODE_1), 100);
    assert_eq!(
        (trace_times_ms(&verdict, 0, SENT_RECORD)[0], trace_times_ms(&verdict, 0, RecordKind::Failed)),
        (25, vec![45])
    );
    assert!(trace_times_ms(&verdict, 0, RecordKind::Synced).iter().all(|&time_ms| time_ms != 45));
}

#[test]
fn each_restart_on_a_failed_disk_gets_its_own_error() {
    let actions = [
        (50, Action::FailDisk(NODE_1), Some(100)),
        (60, Action::Crash(NODE_1), None),
        (80, Action::Restart(NODE_1), None),
        (90, Action::Crash(NODE_1), None),
        (100, Action::Restart(NODE_1), None),
    ];
    let verdict = run_with_durations(&mut Simulation::new(), sync_then_send, &actions);
    assert_eq!(trace_times_ms(&verdict, 0, RecordKind::Failed), [80, 100]);
}

#[test]
fn full_disk_rejects_writes_but_completes_pending_syncs() {
    let verdict = run_with_fault(syncs_and_sends, 42, Action::FillDisk(NODE_1), 100);
    assert_eq!(trace_times_ms(&verdict, 0, SENT_RECORD)[..2], [25, 45]);
    assert_eq!(trace_times_ms(&verdict, 0, RecordKind::Failed), [60]);
}

#[test]
fn stalled_disk_delays_syncs_until_it_recovers() {
    let verdict = run_with_fault(syncs_and_sends, 42, Action::StallDisk(NODE_1), 100);
    // n1 was blocked on the stalled sync, so its timer event waited in its inbox. n1 handles the event
    // when the disk recovers at 142 ms, and completes another write and sync at 147 ms.
    assert_eq!(trace_times_ms(&verdict, 0, SENT_RECORD)[..3], [25, 142, 147]);
    let state_change_times = [DiskState::Stalled, DiskState::Works]
        .map(|disk_state| trace_times_ms(&verdict, 0, RecordKind::Disk(disk_state)));
    assert_eq!(state_change_times, [vec![42], vec![142]]);
}

#[test]
fn crash_discards_syncs_pending_on_a_stalled_disk() {
    let actions = [
        (42, Action::StallDisk(NODE_1), Some(100)),
        (60, Action::Crash(NODE_1), None),
        (70, Action::Restart(NODE_1), None),
    ];
    let verdict = run_with_durations(&mut Simulation::new(), syncs_and_sends, &actions);
    assert_eq!(
        trace_times_ms(&verdict, 0, SENT_RECORD)[..3],
        [25, 142, 147],
        "one sync of the second life, and no older one"
    );
}

#[test]
fn node_with_corrupted_disk_records_does_not_restart() {
    let actions = [
        (30, Action::Damage(NODE_1), None),
        (60, Action::Crash(NODE_1), None),
        (70, Action::Restart(NODE_1), None),
    ];
    let verdict = run_with_durations(&mut Simulation::new(), syncs_and_sends, &actions);
    assert_eq!(
        trace_times_ms(&verdict, 0, SENT_RECORD),
        [25, 45],
        "damage is found at a start and not before"
    );
    assert_eq!(
        (
            trace_times_ms(&verdict, 0, RecordKind::DidNotStart),
            trace_times_ms(&verdict, 0, RecordKind::Started)
        ),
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
fn liveness_is_not_required_if_a_majority_cannot_restart() {
    let n1_and_n2 = Target::Nodes(0b11);
    let actions = [(30, Action::Damage(n1_and_n2), None), (60, Action::Crash(n1_and_n2), None)];
    let verdict = run_with_durations(&mut Simulation::new(), syncs_and_sends, &actions);
    assert_eq!(verdict.settling, RecoveryOutcome::Impossible);
    let [expectation] = &verdict.expected[..] else { panic!("{:?}", verdict.expected) };
    let expected_reason = "no quorum of voters {n1, n2, n3} is healthy and fully connected: \
                  n1 has a damaged disk, n2 has a damaged disk";
    assert!(expectation.held && expectation.measured == expected_reason, "{expectation:?}");
    let verdict = run_script(syncs_and_sends, &[]);
    assert_eq!(verdict.settling, RecoveryOutcome::Stalled, "nobody leads although everybody could");
}

/// n1 sends a message to n2 every 20 ms, using its interval timer.
pub(super) fn sends_on_every_tick(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if node.id.0 == 0 && matches!(event, None | Some(Event::Timer(Timer::Interval))) {
        effects.set_interval_timer(20 * MS);
        effects.send(NodeId(1), &effects.clock());
    }
}

#[test]
fn timers_run_on_the_clock_of_their_node() {
    let verdict = run_with_fault(sends_on_every_tick, 50, Action::Drift(NODE_1, 500_000), 100);
    // The timer that fires at 60 ms was set before the clock slowed to half speed. Each later 20 ms
    // timer takes 40 ms of simulated time, until the clock drift ends.
    assert_eq!(trace_times_ms(&verdict, 0, SENT_RECORD)[..7], [0, 20, 40, 60, 100, 140, 180]);
    assert_eq!(trace_times_ms(&verdict, 0, RecordKind::ClockRate), [50, 150]);
}

/// Every 20 ms n1 sends its clock reading in milliseconds.
pub(super) fn sends_clock_reading(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if node.id.0 == 0 && matches!(event, None | Some(Event::Timer(Timer::Interval))) {
        effects.set_interval_timer(20 * MS);
        effects.send(NodeId(1), &((effects.clock() / MS) << 32));
    }
}

#[test]
fn clock_jump_changes_the_time_but_not_the_timers() {
    let verdict = run_with_durations(
        &mut Simulation::new(),
        sends_clock_reading,
        &[(50, Action::Jump(NODE_1, 600_000 * MS), None)],
    );
    let traced_clock_values = |kind| {
        node_records(&verdict, 0)
            .filter(|record| record.what == kind)
            .map(|record| record.b)
            .collect::<Vec<_>>()
    };
    assert_eq!(trace_times_ms(&verdict, 0, SENT_RECORD)[..5], [0, 20, 40, 60, 80]);
    assert_eq!(traced_clock_values(SENT_RECORD)[..5], [0, 20, 40, 600_060, 600_080]);
    assert_eq!(traced_clock_values(RecordKind::ClockRate), [600_000]);
}

#[test]
fn messages_held_on_a_clogged_link_arrive_when_it_unclogs() {
    let receive_times = |clogged_node: u8, direction| {
        let verdict = run_with_fault(
            sends_on_every_tick,
            45,
            Action::Clog(Target::node(NodeId(clogged_node)), direction),
            100,
        );
        trace_times_ms(&verdict, 1, RECEIVED_RECORD)
    };
    // The message sent at 40 ms is still in flight when the clog (a blocked link that holds messages)
    // starts at 45 ms, so it arrives when the clog ends at 145 ms. Messages sent from 60 to 140 ms
    // leave the sender only at 145 ms.
    let clogged_times = [10, 30, 145, 155, 155, 155, 155, 155, 170];
    let unclogged_times = [10, 30, 50, 70, 90, 110, 130, 150, 170];
    for (times_if_sender_clogged, times_if_receiver_clogged, direction) in [
        (clogged_times, clogged_times, Direction::Both),
        (clogged_times, unclogged_times, Direction::Out),
        (unclogged_times, clogged_times, Direction::In),
    ] {
        assert_eq!(
            (&receive_times(0, direction)[..9], &receive_times(1, direction)[..9]),
            (&times_if_sender_clogged[..], &times_if_receiver_clogged[..])
        );
    }
}

#[test]
fn staggered_clog_fault_blocks_and_unblocks_nodes_at_random_times() {
    let verdict = run_with_fault(sends_on_every_tick, 50, Action::Swizzle(Target::All), 200);
    let clog_records =
        verdict.trace.iter().filter(|record| matches!(record.what, RecordKind::Clogged(Direction::Both)));
    let clog_starts: Vec<(u64, NodeId)> =
        clog_records.map(|record| (record.time / MS, record.node)).collect();
    let clog_ends: Vec<(u64, NodeId)> = verdict
        .trace
        .iter()
        .filter(|record| record.what == RecordKind::Unclogged)
        .map(|record| (record.time / MS, record.node))
        .collect();
    assert!(!clog_starts.is_empty() && clog_starts.len() == clog_ends.len(), "{clog_starts:?} {clog_ends:?}");
    assert!(clog_starts.iter().all(|(time, _)| (50..=150).contains(time)), "{clog_starts:?}");
    assert!(clog_ends.iter().all(|(time, _)| (150..=250).contains(time)), "{clog_ends:?}");
}

#[test]
fn flapping_node_alternates_between_isolated_and_connected() {
    let verdict = run_with_fault(sends_on_every_tick, 45, Action::Flap(NODE_1, 40 * MS), 110);
    // The link is cut from 45 to 85 and from 125 to 155 ms. Messages sent at 60, 80 and 140 are lost,
    // and those sent at 40 and 120 arrive during a cut.
    assert_eq!(trace_times_ms(&verdict, 1, RECEIVED_RECORD)[..6], [10, 30, 110, 170, 190, 210]);
}

/// n1 sends a message whose declared number of log entries exceeds the simulator's memory limit.
pub(super) fn sends_oversized_message(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if event.is_none() && node.id.0 == 0 {
        effects.send(NodeId(1), &(1 << (32 + 25)));
    }
}

#[test]
fn run_that_holds_too_many_log_entries_is_aborted_with_a_reason() {
    let mut simulation = Simulation::new();
    let termination_result = |verdict: &Verdict| {
        let termination_check =
            verdict.expected.iter().find(|expectation| expectation.what == "comes to an end");
        termination_check.map(|termination_check| {
            (termination_check.held, termination_check.measured.contains("entries in logs and messages"))
        })
    };
    let verdict = run_with_durations(&mut simulation, sends_oversized_message, &[]);
    assert_eq!((termination_result(&verdict), verdict.time), (Some((false, true)), 0));
    // The next run reuses the oversized message's buffer, and must not inherit that message's count of
    // log entries.
    assert_eq!(termination_result(&run_with_durations(&mut simulation, sends_on_every_tick, &[])), None);
}

/// n1 and n2 answer each other's messages forever.
pub(super) fn replies_forever(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    match event {
        None if node.id == NodeId(0) => effects.send(NodeId(1), &1),
        Some(Event::Message { from, .. }) => effects.send(from, &1),
        None | Some(_) => {}
    }
}

/// Like `replies_forever`, but n1 begins again at each election timeout.
fn keeps_calling(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    match event {
        None => effects.set_election_timer(),
        Some(Event::Timer(_)) => {
            effects.set_election_timer();
            replies_forever(node, None, effects);
        }
        Some(_) => replies_forever(node, event, effects),
    }
}

#[test]
fn control_run_that_does_not_terminate_excuses_nothing() {
    let text = r#"{ version: 1, name: "lost", nodes: 3, run_for: "1s", timeline: [{ at: "0s", do: { drop: {} }, standing: true }] }"#;
    let mut plan = script_plan(keeps_calling, &[]);
    plan.timeline = Scenario::parse("lost.json", text).unwrap().plan(1).timeline;
    plan.network.all = LinkPlan::reliable(Distribution::constant(0));
    // The scripted messages carry a term that no node has stored.
    let settings = Settings { checks: false, ..Settings::default() };
    let verdict = Simulation::<ScriptedSystem>::new().run(plan, &settings).unwrap();
    assert_eq!(verdict.early_end(), Some(EarlyEnd::Livelock), "{verdict:?}");
}

#[test]
#[ignore = "slow"]
fn message_storm_and_livelock_abort_the_run() {
    let mut plan = script_plan(replies_forever, &[(100, Action::Ring, None)]);
    let mut run_until_abort = |latency| {
        plan.network.all = LinkPlan::reliable(Distribution::constant(latency));
        let settings = Settings { checks: false, keep: TraceRetention::Nothing, ..Settings::default() };
        let verdict = Simulation::<ScriptedSystem>::new().run(plan.clone(), &settings);
        let Verdict { expected: expectations, trace, steps: step_count, .. } =
            verdict.expect("a probe has what is asked for");
        assert!(trace.is_empty(), "nobody has asked for it");
        let [termination_check] = &expectations[..] else {
            panic!("an act after that is not missed: {expectations:?}")
        };
        assert_eq!((termination_check.held, termination_check.what.as_str()), (false, "comes to an end"));
        (step_count, termination_check.measured.clone())
    };
    assert_eq!(
        run_until_abort(1).1,
        "message storm: 10158730 events within 10 ms; busiest links: 1 from n1 to n2"
    );
    let (step_count, abort_reason) = run_until_abort(0);
    assert!((100_000..102_000).contains(&step_count), "{step_count}");
    let expected_reason = "livelock: virtual time stayed at 0.0ms for more than 100000 steps; in 500 of the last 1000 \
         steps, n2 receives a message from n1";
    assert_eq!(abort_reason, expected_reason);
    assert_eq!(
        ExpectationResult::from_stored("comes to an end", false, abort_reason).early_end(),
        Some(EarlyEnd::Livelock)
    );
}

/// n1 sends 60,000 messages, and n2 replies to each.
pub(super) fn sends_message_burst(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    match event {
        None if node.id == NodeId(0) => (0..60_000).for_each(|payload| effects.send(NodeId(1), &payload)),
        Some(Event::Message { from, .. }) if node.id == NodeId(1) => effects.send(from, &0),
        None | Some(_) => {}
    }
}

#[test]
fn finite_message_burst_at_one_instant_is_not_a_livelock() {
    let mut plan = script_plan(sends_message_burst, &[]);
    plan.network.all = LinkPlan::reliable(Distribution::constant(0));
    let verdict =
        Simulation::<ScriptedSystem>::new().run(plan, &Settings::default()).expect("a probe has all of it");
    assert!(verdict.steps > 120_000 && verdict.settling == RecoveryOutcome::Stalled, "{verdict:?}");
}

/// n1 syncs, and then writes an entry far beyond the end of its log.
pub(super) fn leaves_log_gap_after_sync(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if event.is_none() && node.id.0 == 0 {
        effects.sync();
        effects.write(None, Some((7, &[Entry { term: 1, command: None }])));
    }
}

#[test]
fn invalid_log_write_after_a_sync_is_reported_as_a_node_panic() {
    let verdict = run_with_durations(&mut Simulation::new(), leaves_log_gap_after_sync, &[]);
    let violation = verdict.violation.expect("it is a finding");
    assert_eq!((violation.property, violation.at.node), (Property::Panicked, NodeId(0)));
    assert!(violation.facts[0].text.contains("leaves a gap"), "{:?}", violation.facts);
}

/// Sends messages in a practically endless loop. With a "case" option of 1, syncs the disk first.
pub(super) fn sends_forever(
    node: &mut ScriptedNode,
    _: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if node.script_case == 1 {
        node.append_entry(effects);
        effects.sync();
    }
    (0..1_u64 << 32).for_each(|payload| effects.send(NodeId(u8::from(node.id == NodeId(0))), &payload));
}

/// Syncs the disk, and then applies log entries in a practically endless loop.
pub(super) fn applies_forever(
    node: &mut ScriptedNode,
    _: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    node.append_entry(effects);
    effects.sync();
    (1..1 << 32).for_each(|index| effects.apply(index, None));
}

#[test]
fn handler_that_emits_effects_forever_is_stopped_by_a_limit() {
    let cases: [(NodeScript, u64, &str); 3] = [
        (sends_forever, 0, "contract: more than 1048576 messages are in flight"),
        (sends_forever, 1, "contract: more than 1048576 messages are in flight"),
        (applies_forever, 0, "one step queued more than 16777216 effects behind a sync"),
    ];
    for (script, script_case, expected_error) in cases {
        let mut plan = script_plan(script, &[]);
        plan.system.options.insert("case".to_owned(), script_case);
        let verdict = Simulation::<ScriptedSystem>::new().run(plan, &Settings::default());
        let violation = verdict.expect("a probe has what is asked for").violation.expect("it is a finding");
        assert_eq!((violation.property, violation.at.node), (Property::Panicked, NodeId(0)));
        assert!(violation.facts[0].text.contains(expected_error), "{:?}", violation.facts);
    }
}

/// Answers every client read immediately from the node's local state machine, which is empty.
pub(super) fn answers_reads_at_once(
    _: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if let Some(Event::Request { command, read_only: true }) = event {
        effects.answer(command);
    }
}

#[test]
fn client_read_may_be_answered_without_a_log_entry() {
    let verdict = run_script(answers_reads_at_once, &[]);
    let history = verdict.history.as_ref().expect("it was asked for");
    let first_operation = history.operations().next().expect("it was asked for");
    let answer = first_operation.answer.expect("nothing is lost");
    assert_eq!((answer.result, answer.read_at), (0, Some(0)));
    assert_eq!(answer.at.time - first_operation.invoked.time, 20 * MS, "there and back");
    assert!(verdict.violation.is_none(), "{:?}", verdict.violation);
    assert!(node_records(&verdict, answer.at.node.0).any(|record| record.what == RecordKind::Answered));
}

/// A deliberately buggy node: answers every client request, including writes, without using the log.
pub(super) fn answers_writes_at_once(
    _: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if let Some(Event::Request { command, .. }) = event {
        effects.answer(command);
    }
}

#[test]
fn answering_a_client_write_without_a_log_entry_is_a_violation() {
    // The scenario's clients only read. The first write is the one that the simulator submits after
    // the faults end, to check that the cluster has recovered.
    let violation = run_script(answers_writes_at_once, &[]).violation.expect("the replica is refused");
    assert_eq!(violation.property, Property::Panicked);
    assert!(violation.facts[0].text.contains("contract: `answer` is only for reads"), "{violation:?}");
}

#[test]
fn recovery_phase_lasts_as_long_as_the_configured_timeout() {
    let recovery_phase_length = |recovery_timeout| {
        let mut simulation = Simulation::<ScriptedSystem>::new();
        let plan = Plan { settle_within: recovery_timeout, ..script_plan(does_nothing, &[]) };
        let verdict = simulation.run(plan, &Settings::default()).expect("a probe has what is asked for");
        assert_eq!(verdict.settling, RecoveryOutcome::Stalled);
        verdict.time - 400 * MS
    };
    assert_eq!(recovery_phase_length(Some(7_000 * MS)), 7_000 * MS);
    assert_eq!(recovery_phase_length(None), 20 * 300 * MS);
}

#[test]
fn liveness_failure_is_reported_at_the_time_when_faults_ended() {
    let run_expecting = |expectations| {
        let plan = Plan { expect: expectations, ..script_plan(does_nothing, &[]) };
        Simulation::<ScriptedSystem>::new()
            .run(plan, &Settings::default())
            .expect("a probe has what is asked for")
    };
    let verdict = run_expecting(Vec::new());
    let stall_violation = verdict.failure_of(Property::Progress).expect("there is no leader");
    assert_eq!((stall_violation.at.time, verdict.violations().next()), (400 * MS, None));
    assert!(
        stall_violation.facts[0]
            .text
            .starts_with("cluster did not recover within 6.000s: there is no leader, although"),
        "{stall_violation:?}"
    );
    assert_eq!(verdict.outcome(), Outcome::Unmet);
    let run_expecting_stall = run_expecting(vec![Claim::Violates(Property::Progress)]);
    assert_eq!(run_expecting_stall.outcome(), Outcome::Held, "{:?}", run_expecting_stall.expected);
    let run_expecting_other_violation = run_expecting(vec![Claim::Violates(Property::LogMatching)]);
    assert_eq!(
        (run_expecting_other_violation.outcome(), &run_expecting_other_violation.expected[0].measured[..]),
        (Outcome::Unmet, "progress")
    );
}

/// Under `sync_then_send`, the cluster never has a leader (a liveness failure), and n1 sends a message
/// before its write is durable (a protocol invariant violation).
#[test]
fn run_that_breaks_an_invariant_passes_only_if_the_expected_violation_occurs() {
    let outcome_when_expecting = |property, checks_recovery| {
        let plan = Plan {
            expect: vec![Claim::Violates(property)],
            settles: checks_recovery,
            ..script_plan(sync_then_send, &[])
        };
        let verdict = Simulation::<ScriptedSystem>::new()
            .run(plan, &Settings::default())
            .expect("a probe has all of it");
        assert_eq!(verdict.invariant_violations.len(), 1, "{:?}", verdict.invariant_violations);
        (verdict.outcome(), verdict.expected[0].measured.clone())
    };
    let invariant_name = "persist_before_send".to_owned();
    assert_eq!(
        outcome_when_expecting(Property::LogMatching, false),
        (Outcome::Violated, invariant_name.clone())
    );
    assert_eq!(outcome_when_expecting(Property::PersistBeforeSend, false), (Outcome::Held, invariant_name));
    assert_eq!(outcome_when_expecting(Property::Progress, true), (Outcome::Held, "progress".to_owned()));
    assert_eq!(
        outcome_when_expecting(Property::LogMatching, true),
        (Outcome::Violated, "progress".to_owned())
    );
}

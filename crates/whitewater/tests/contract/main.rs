//! Tests of the contract between a simulated system and the simulator, one guarantee at a time.
//!
//! The system under test, named "probe" in plans, is a cluster of three scripted nodes. Each node only
//! calls a test-supplied function (its script) on every event. Tests read from the trace what the nodes
//! did, and when.
//!
//! Each system instantiates the simulator, so these tests are in a package that is not optimised.

mod admin_requests;
mod apply;
mod check_quorum;
mod combined_faults;
mod connections;
mod digest;
mod documented_names;
mod explore;
mod faults;
mod liveness_probes;
mod logs;
mod message_names;
mod messages;
mod no_ops;
mod operators;
mod partial_writes;
mod per_node_options;
mod persisted_bytes;
mod pre_votes;
mod skipped_actions;
mod snapshots;
mod stored_values;
mod timers;
mod tolerated_stalls;
mod traffic;
mod waivers;

use std::collections::BTreeMap;
use std::sync::RwLock;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::Chance;
use whitewater_scenario::plan::{
    Action, Claim, ClientPlan, ClientRetries, ClockPlan, CrashMode, DEFAULT_OUTAGE_THRESHOLD, DiskPlan,
    Geography, LinkPlan, NetworkPlan, Plan, SystemConfig, Target, TimelineEntry, Timing, Trigger,
};
use whitewater_sim::contract_types::{HardState, Snapshot};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{Record, RecordKind, TraceRetention};
use whitewater_sim::verdict::{Outcome, Verdict};

const MS: u64 = 1_000_000;
const NODE_1: Target = Target::Nodes(1);

/// The event handler that a test supplies for its nodes. At startup the event is `None`.
type NodeScript = fn(&mut ScriptedNode, Option<Event<'_, u64>>, &mut Effects<'_, ScriptedNode>);

/// A system whose nodes all run one script. The number is the "case" option, which a script can read
/// to choose between variants of its behaviour.
struct ScriptedSystem(NodeScript, u64);

#[derive(Clone)]
struct ScriptedNode {
    script: NodeScript,
    script_case: u64,
    id: NodeId,
    random_seed: u64,
    election_timeout: (u64, u64),
    role: Role,
    /// The snapshot that replaces a prefix of the log. `log` holds the entries that follow the snapshot.
    snapshot: Snapshot,
    log: Vec<Entry>,
    first_changed_index: Option<Index>,
    last_applied: Index,
    /// The CheckQuorum time limit that this node declares, in nanoseconds.
    check_quorum_limit: Option<u64>,
    /// The node's clock reading when it last received a message from a peer.
    last_contact: u64,
}

impl System for ScriptedSystem {
    type Replica = ScriptedNode;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let script_index =
            config.options.get("script").copied().ok_or(Unsupported("which script?".into()))?;
        let script = REGISTERED_SCRIPTS.read().expect("no writer panics")[script_index as usize];
        Ok(Self(script, config.options.get("case").copied().unwrap_or(0)))
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, ScriptedNode>) -> ScriptedNode {
        let mut node = ScriptedNode {
            script: self.0,
            script_case: self.1,
            id: start_state.node,
            random_seed: start_state.luck,
            election_timeout: start_state.election_timeout,
            role: Role::Follower,
            snapshot: start_state.snapshot,
            log: start_state.log.to_vec(),
            first_changed_index: None,
            last_applied: 0,
            check_quorum_limit: None,
            last_contact: 0,
        };
        (self.0)(&mut node, None, effects);
        node
    }
}

impl ScriptedNode {
    fn last_index(&self) -> Index {
        self.snapshot.last_index + self.log.len() as Index
    }

    fn append_entry(&mut self, effects: &mut Effects<'_, Self>) {
        let index = self.last_index() + 1;
        let entry = Entry { term: 1, command: None };
        effects.write(Some(HardState { term: 1, vote: None }), Some((index, &[entry])));
        self.log.push(entry);
        self.first_changed_index.get_or_insert(index);
    }
}

impl Observe for ScriptedNode {
    fn look(&self) -> Observation {
        let Self { role, first_changed_index: changed_from, last_applied, .. } = *self;
        let last_index = self.last_index();
        Observation { role, term: 1, commit_index: last_applied, last_applied, last_index, changed_from }
    }

    fn entry(&self, index: Index) -> Entry {
        self.log[(index - self.snapshot.last_index) as usize - 1]
    }

    fn snapshot(&self) -> (Index, Term) {
        (self.snapshot.last_index, self.snapshot.last_term)
    }

    fn seen(&mut self) {
        self.first_changed_index = None;
    }

    fn leads_unheard(&self) -> Option<u64> {
        self.check_quorum_limit
    }
}

impl Replica for ScriptedNode {
    type Message = u64;

    fn handle(&mut self, event: Event<'_, u64>, effects: &mut Effects<'_, Self>) {
        (self.script)(self, Some(event), effects);
    }

    /// Reports the upper 32 bits of the message as the number of log entries that the message carries.
    fn describe(message: &u64) -> MessageInfo {
        MessageInfo { term: 1, entries: (*message >> 32) as u32, ..MessageInfo::default() }
    }

    fn called(message: &u64) -> Option<&'static str> {
        message_names::MESSAGE_NAMES
            .get((*message).checked_sub(message_names::FIRST_NAMED_MESSAGE)? as usize)
            .copied()
    }
}

/// The node script of every plan built so far. System options can only be numbers, so a plan refers to
/// its script by position in this list.
static REGISTERED_SCRIPTS: RwLock<Vec<NodeScript>> = RwLock::new(Vec::new());

/// Runs a node script for 400 ms with constant network and disk latency. Each action comes with its
/// start time in milliseconds.
fn run_script(script: NodeScript, actions: &[(u64, Action)]) -> Verdict {
    run_script_in_simulation(&mut Simulation::<ScriptedSystem>::new(), script, actions)
}

fn run_script_in_simulation(
    simulation: &mut Simulation<ScriptedSystem>,
    script: NodeScript,
    actions: &[(u64, Action)],
) -> Verdict {
    let without_duration = |(time_ms, action): &(u64, Action)| (*time_ms, action.clone(), None);
    run_with_durations(simulation, script, &actions.iter().map(without_duration).collect::<Vec<_>>())
}

/// Like `run_script_in_simulation`, but each action may have a duration in milliseconds.
fn run_with_durations(
    simulation: &mut Simulation<ScriptedSystem>,
    script: NodeScript,
    actions: &[(u64, Action, Option<u64>)],
) -> Verdict {
    let settings =
        Settings { keep: TraceRetention::All, max_events: 100_000, history: true, ..Settings::default() };
    simulation.run(script_plan(script, actions), &settings).expect("a probe has what is asked for")
}

fn script_plan(script: NodeScript, actions: &[(u64, Action, Option<u64>)]) -> Plan {
    let mut scripts = REGISTERED_SCRIPTS.write().expect("no writer panics");
    let script_index = scripts.len() as u64;
    scripts.push(script);
    drop(scripts);
    let to_timeline_entry = |(time_ms, action, duration_ms): &(u64, Action, Option<u64>)| TimelineEntry {
        duration: duration_ms.map(|duration_ms| duration_ms * MS),
        ..TimelineEntry::new(Trigger::At(time_ms * MS), action.clone())
    };
    Plan {
        name: "contract".into(),
        seed: 1,
        nodes: 3,
        run_for: 400 * MS,
        settle_within: None,
        settles: true,
        system: SystemConfig {
            name: "probe".into(),
            options: BTreeMap::from([("script".to_owned(), script_index)]),
            bug: None,
        },
        timing: Timing::DEFAULT,
        network: NetworkPlan {
            all: LinkPlan::reliable(Distribution::constant(10 * MS)),
            links: Vec::new(),
            asymmetry: Chance::NEVER,
        },
        disk: DiskPlan {
            sync: Distribution::constant(5 * MS),
            crash_leaves: CrashMode::Some,
            partial_writes: false,
        },
        client_retries: ClientRetries::default(),
        geography: Geography::default(),
        capacity: None,
        compose_faults: true,
        allow_stale_reads: false,
        releases: Default::default(),
        outage_threshold: DEFAULT_OUTAGE_THRESHOLD,
        clock: ClockPlan::default(),
        stored: Vec::new(),
        clients: vec![ClientPlan { reads: Chance::ALWAYS, ..ClientPlan::writers(1, 100 * MS) }],
        timeline: actions.iter().map(to_timeline_entry).collect(),
        chaos: Vec::new(),
        measures: Vec::new(),
        expect: Vec::new(),
        free: false,
        drawn: Vec::new(),
    }
}

/// The times, in milliseconds, of a node's trace records of the given kind during the first 400 ms
/// (before the simulator's final recovery phase).
fn trace_times_ms(verdict: &Verdict, node: u8, kind: RecordKind) -> Vec<u64> {
    node_records(verdict, node).filter(|record| record.what == kind).map(|record| record.time / MS).collect()
}

fn node_records(verdict: &Verdict, node: u8) -> impl Iterator<Item = &Record> {
    verdict.trace.iter().filter(move |record| record.node == NodeId(node) && record.time < 400 * MS)
}

const SENT_RECORD: RecordKind = RecordKind::Sent(whitewater_check::observe::Kind::Other);
const RECEIVED_RECORD: RecordKind = RecordKind::Received(whitewater_check::observe::Kind::Other);

#[inline(never)]
fn does_nothing(_: &mut ScriptedNode, _: Option<Event<'_, u64>>, _: &mut Effects<'_, ScriptedNode>) {}

/// At startup, n1 sends a message to n2, writes, syncs, and sends a second message. For each message
/// that n2 receives, n2 runs the same sequence with n3 as the receiver.
fn sync_then_send(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    let to = match (node.id.0, event) {
        (0, None) => NodeId(1),
        (1, Some(Event::Message { .. })) => NodeId(2),
        _ => return,
    };
    effects.send(to, &1);
    node.append_entry(effects);
    effects.sync();
    effects.send(to, &2);
}

#[test]
fn effects_after_a_sync_wait_for_it_to_complete() {
    let verdict = run_script(sync_then_send, &[]);
    assert_eq!(trace_times_ms(&verdict, 0, SENT_RECORD), [0, 5]);
}

#[test]
fn events_that_arrive_during_a_sync_wait_in_the_inbox() {
    let verdict = run_script(sync_then_send, &[]);
    // Messages reach n2 at 10 and 15 ms. The second one arrives just as n2's sync ends, and is handled
    // right after the sync.
    assert_eq!(trace_times_ms(&verdict, 1, RECEIVED_RECORD), [10, 15]);
    assert_eq!(trace_times_ms(&verdict, 1, SENT_RECORD), [10, 15, 15, 20]);
}

/// n1 twice writes an entry and starts an asynchronous sync. When a sync completes, n1 sends that
/// sync's token to n2.
fn starts_two_async_syncs(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    match event {
        None if node.id.0 == 0 => {
            for sync_token in [7, 8] {
                node.append_entry(effects);
                effects.sync_async(sync_token);
                effects.send(NodeId(1), &0);
            }
        }
        Some(Event::Durable(sync_token)) => effects.send(NodeId(1), &sync_token),
        _ => {}
    }
}

#[test]
fn async_syncs_do_not_block_and_complete_in_order() {
    let verdict = run_script(starts_two_async_syncs, &[]);
    assert_eq!(trace_times_ms(&verdict, 0, SENT_RECORD), [0, 0, 5, 10]);
    let sync_tokens: Vec<u32> = node_records(&verdict, 0)
        .filter(|record| record.what == RecordKind::Durable)
        .map(|record| record.a)
        .collect();
    assert_eq!(sync_tokens, [7, 8]);
}

/// n1 writes and syncs one log entry, and then writes three more entries without syncing.
fn writes_without_sync(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if event.is_none() && node.id.0 == 0 && node.log.is_empty() {
        node.append_entry(effects);
        effects.sync();
        (0..3).for_each(|_| node.append_entry(effects));
    }
}

#[test]
fn crash_keeps_synced_writes_and_a_prefix_of_unsynced_ones() {
    let n1 = Target::node(NodeId(0));
    let verdict = run_script(writes_without_sync, &[(20, Action::Crash(n1)), (30, Action::Restart(n1))]);
    let recovered_log_lengths: Vec<u32> = node_records(&verdict, 0)
        .filter(|record| record.what == RecordKind::Started)
        .map(|record| record.a)
        .collect();
    assert_eq!(recovered_log_lengths[0], 0);
    assert!((1..=4).contains(&recovered_log_lengths[1]), "{recovered_log_lengths:?}");
    let crash_record = node_records(&verdict, 0).find(|record| record.what == RecordKind::Crashed).unwrap();
    assert_eq!(
        (crash_record.a + crash_record.b, crash_record.a + 1),
        (3, recovered_log_lengths[1]),
        "some survive, the rest is lost, in order"
    );
}

#[test]
fn crash_during_a_sync_drops_the_pending_effects() {
    let verdict = run_script(sync_then_send, &[(3, Action::Crash(Target::node(NodeId(0))))]);
    assert_eq!(
        trace_times_ms(&verdict, 0, SENT_RECORD),
        [0],
        "what was sent stays sent, what was not is gone"
    );
    assert_eq!(trace_times_ms(&verdict, 1, RECEIVED_RECORD), [10]);
}

/// n1 becomes leader, and then blocks on a sync.
fn leads_after_sync(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if event.is_none() && node.id.0 == 0 {
        node.role = Role::Leader;
        node.append_entry(effects);
        effects.sync();
        effects.send(NodeId(1), &0);
    }
}

#[test]
fn role_change_is_observed_only_after_the_pending_sync_completes() {
    let verdict = run_script(leads_after_sync, &[]);
    assert_eq!(trace_times_ms(&verdict, 0, RecordKind::Became(Role::Leader)), [5]);
}

/// n1 sends three messages on every timer event.
fn sends_three_messages(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if node.id.0 == 0 && matches!(event, Some(Event::Timer(_))) {
        (0..3).for_each(|payload| effects.send(NodeId(1), &payload));
    }
    effects.set_interval_timer(50 * MS);
}

/// Runs [`sends_three_messages`] with a client that rarely sends requests, because every request that a node
/// handles restarts the node's timer.
fn run_three_message_sender(actions: &[(u64, Action)]) -> Verdict {
    let actions: Vec<_> = actions.iter().map(|(time_ms, action)| (*time_ms, action.clone(), None)).collect();
    let clients = vec![ClientPlan { reads: Chance::ALWAYS, ..ClientPlan::writers(1, 1_000 * MS) }];
    let plan = Plan { clients, ..script_plan(sends_three_messages, &actions) };
    let settings = Settings { keep: TraceRetention::All, max_events: 100_000, ..Settings::default() };
    Simulation::<ScriptedSystem>::new().run(plan, &settings).expect("a probe has what is asked for")
}

#[test]
fn crash_in_the_middle_of_a_handler_executes_only_its_first_effects() {
    let crash_action = Action::CrashAfterEffects(Target::node(NodeId(0)), 2);
    let verdict = run_three_message_sender(&[(60, crash_action)]);
    assert_eq!(trace_times_ms(&verdict, 0, SENT_RECORD), [50, 50, 50, 100, 100]);
    assert_eq!(trace_times_ms(&verdict, 0, RecordKind::Crashed), [100]);
    assert_eq!(trace_times_ms(&verdict, 1, RECEIVED_RECORD), [60, 60, 60, 110, 110]);
}

#[test]
fn crash_scheduled_after_the_last_effect_happens_at_the_end_of_the_step() {
    let crash_action = Action::CrashAfterEffects(Target::node(NodeId(0)), 30);
    let verdict = run_three_message_sender(&[(60, crash_action)]);
    assert_eq!(trace_times_ms(&verdict, 0, SENT_RECORD), [50, 50, 50, 100, 100, 100]);
    assert_eq!(trace_times_ms(&verdict, 0, RecordKind::Crashed), [100]);
}

#[test]
fn paused_node_receives_queued_messages_on_resume() {
    let n2 = Target::node(NodeId(1));
    let verdict = run_three_message_sender(&[(55, Action::Pause(n2)), (215, Action::Resume(n2))]);
    assert_eq!(
        trace_times_ms(&verdict, 1, RECEIVED_RECORD)[..9],
        [215; 9],
        "three of 60, 110 and 160, and then three of 210"
    );
}

#[test]
fn messages_to_a_crashed_node_are_lost() {
    let n2 = Target::node(NodeId(1));
    let verdict = run_three_message_sender(&[(55, Action::Crash(n2)), (90, Action::Restart(n2))]);
    assert_eq!(trace_times_ms(&verdict, 1, RECEIVED_RECORD)[..3], [110; 3]);
}

fn panics_on_n2(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    assert!(event.is_none() || node.id.0 != 1, "the probe of n2 gives up");
    effects.set_interval_timer(20 * MS);
}

#[test]
fn node_panic_is_reported_as_a_violation_without_affecting_the_next_run() {
    let mut simulation = Simulation::new();
    let violation = run_script_in_simulation(&mut simulation, panics_on_n2, &[]).violation.unwrap();
    assert_eq!(
        (violation.property, violation.at.time, violation.at.node),
        (Property::Panicked, 20 * MS, NodeId(1))
    );
    assert!(violation.facts[0].text.contains("the probe of n2 gives up"), "{violation:?}");
    let rerun = run_script_in_simulation(&mut simulation, sync_then_send, &[]);
    assert_eq!(rerun.digest, run_script(sync_then_send, &[]).digest);
}

#[test]
fn plan_is_rejected_if_configuring_the_system_panics() {
    let mut plan = script_plan(panics_on_n2, &[]);
    plan.system.options.insert("script".to_owned(), 1 << 20);
    let rejection_reason = Simulation::<ScriptedSystem>::new().run(plan, &Settings::default()).unwrap_err().0;
    assert!(
        rejection_reason.contains("`System::configure` panicked")
            && rejection_reason.contains("out of bounds"),
        "{rejection_reason}"
    );
}

#[test]
fn run_passes_if_the_scenario_expects_the_node_panic() {
    let plan = Plan { expect: vec![Claim::Violates(Property::Panicked)], ..script_plan(panics_on_n2, &[]) };
    let verdict = Simulation::<ScriptedSystem>::new().run(plan, &Settings::default()).unwrap();
    assert_eq!(verdict.outcome(), Outcome::Held, "{:?}", verdict.expected);
}

fn leaves_a_gap_in_the_log(
    node: &mut ScriptedNode,
    _: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    effects.write(None, Some((node.log.len() as Index + 2, &[Entry { term: 1, command: None }])));
}

fn sends_to_itself(
    node: &mut ScriptedNode,
    _: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    effects.send(node.id, &0);
}

#[test]
fn invalid_effects_are_reported_as_contract_violations() {
    for (script, expected_error) in [
        (leaves_a_gap_in_the_log as NodeScript, "leaves a gap"),
        (sends_to_itself as NodeScript, "not one of its peers"),
    ] {
        let violation = run_script(script, &[]).violation.unwrap();
        assert!(violation.facts[0].text.contains(expected_error), "{violation:?}");
        assert!(violation.facts[0].text.starts_with("n1 broke the simulator contract: "), "{violation:?}");
    }
}

#[test]
fn idle_cluster_fails_liveness_for_lack_of_a_leader() {
    let verdict = run_script(does_nothing, &[]);
    let recovery_result =
        verdict.expected.iter().find(|expectation| expectation.what.contains("settles")).unwrap();
    assert!(
        !recovery_result.held && recovery_result.measured.contains("there is no leader"),
        "{recovery_result:?}"
    );
}

//! Tests of the contract between a system and the simulator, one guarantee at a time.
//!
//! The system under test is a probe: a node that only runs a script on each event. A cluster has three
//! probes. Tests read from the trace what they did, and when.

mod admin_requests;
mod apply;
mod check_quorum;
mod combined_faults;
mod connections;
mod explore;
mod faults;
mod liveness_probes;
mod logs;
mod message_names;
mod no_ops;
mod per_node_options;
mod persisted_bytes;
mod pre_votes;
mod skipped_actions;
mod snapshots;
mod stall_excuses;
mod stored_values;
mod timers;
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
    Action, ClientPlan, ClockPlan, CrashMode, DiskPlan, Expect, LinkPlan, NetworkPlan, Plan, SystemConfig,
    Target, TimelineEntry, Timing, Trigger,
};
use whitewater_sim::contract_types::{HardState, Snapshot};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{Keep, Record, RecordKind};
use whitewater_sim::verdict::{Outcome, Verdict};

const MS: u64 = 1_000_000;
const N1: Target = Target::Nodes(1);

/// A probe's event handler. The event is `None` at startup.
type Script = fn(&mut Probe, Option<Event<'_, u64>>, &mut Effects<'_, Probe>);

/// The system of probes: a script, and a case number that selects a variant of it.
struct ProbeSystem(Script, u64);

#[derive(Clone)]
struct Probe {
    script: Script,
    case: u64,
    node: NodeId,
    random_seed: u64,
    election_timeout: (u64, u64),
    role: Role,
    /// The snapshot that replaces a prefix of the log. `log` holds the entries after it.
    snapshot: Snapshot,
    log: Vec<Entry>,
    changed_from: Option<Index>,
    last_applied: Index,
    /// The declared CheckQuorum limit, and the time of the last message from another node.
    check_quorum_limit: Option<u64>,
    last_contact: u64,
}

impl System for ProbeSystem {
    type Replica = Probe;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let index = config.options.get("script").copied().ok_or(Unsupported("which script?".into()))?;
        let script = SCRIPTS.read().expect("no writer panics")[index as usize];
        Ok(Self(script, config.options.get("case").copied().unwrap_or(0)))
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Probe>) -> Probe {
        let mut probe = Probe {
            script: self.0,
            case: self.1,
            node: boot.node,
            random_seed: boot.luck,
            election_timeout: boot.election_timeout,
            role: Role::Follower,
            snapshot: boot.snapshot,
            log: boot.log.to_vec(),
            changed_from: None,
            last_applied: 0,
            check_quorum_limit: None,
            last_contact: 0,
        };
        (self.0)(&mut probe, None, effects);
        probe
    }
}

impl Probe {
    fn last_index(&self) -> Index {
        self.snapshot.last_index + self.log.len() as Index
    }

    fn append(&mut self, effects: &mut Effects<'_, Self>) {
        let index = self.last_index() + 1;
        let entry = Entry { term: 1, command: None };
        effects.write(Some(HardState { term: 1, vote: None }), Some((index, &[entry])));
        self.log.push(entry);
        self.changed_from.get_or_insert(index);
    }
}

impl Observe for Probe {
    fn look(&self) -> Observation {
        let Self { role, changed_from, last_applied, .. } = *self;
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
        self.changed_from = None;
    }

    fn leads_unheard(&self) -> Option<u64> {
        self.check_quorum_limit
    }
}

impl Replica for Probe {
    type Message = u64;

    fn handle(&mut self, event: Event<'_, u64>, effects: &mut Effects<'_, Self>) {
        (self.script)(self, Some(event), effects);
    }

    /// The upper 32 bits of a message are the number of entries that it claims to carry.
    fn describe(message: &u64) -> MessageInfo {
        MessageInfo { term: 1, entries: (*message >> 32) as u32, ..MessageInfo::default() }
    }

    fn called(message: &u64) -> Option<&'static str> {
        message_names::NAMES.get((*message).checked_sub(message_names::FIRST_NAMED)? as usize).copied()
    }
}

/// The script of each plan made so far. Options are numbers, so a plan holds an index into this list.
static SCRIPTS: RwLock<Vec<Script>> = RwLock::new(Vec::new());

/// Runs a script for 400 ms with actions at fixed times, and constant network and disk latency.
fn run(script: Script, actions: &[(u64, Action)]) -> Verdict {
    run_on(&mut Simulation::<ProbeSystem>::new(), script, actions)
}

fn run_on(simulation: &mut Simulation<ProbeSystem>, script: Script, actions: &[(u64, Action)]) -> Verdict {
    let without_duration = |(time, action): &(u64, Action)| (*time, action.clone(), None);
    run_with_durations(simulation, script, &actions.iter().map(without_duration).collect::<Vec<_>>())
}

/// Like `run_on`, but each action may have a duration in milliseconds.
fn run_with_durations(
    simulation: &mut Simulation<ProbeSystem>,
    script: Script,
    actions: &[(u64, Action, Option<u64>)],
) -> Verdict {
    let settings = Settings { keep: Keep::All, max_events: 100_000, history: true, ..Settings::default() };
    simulation.run(plan(script, actions), &settings).expect("a probe has what is asked for")
}

fn plan(script: Script, actions: &[(u64, Action, Option<u64>)]) -> Plan {
    let mut scripts = SCRIPTS.write().expect("no writer panics");
    let index = scripts.len() as u64;
    scripts.push(script);
    drop(scripts);
    let to_entry = |(time, action, duration): &(u64, Action, Option<u64>)| TimelineEntry {
        due: Trigger::At(time * MS),
        act: action.clone(),
        lasts: duration.map(|duration| duration * MS),
        standing: false,
        note: None,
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
            options: BTreeMap::from([("script".to_owned(), index)]),
            bug: None,
        },
        timing: Timing { election_timeout_min: 150 * MS, election_timeout_max: 300 * MS, heartbeat: 50 * MS },
        network: NetworkPlan {
            all: LinkPlan::reliable(Distribution::constant(10 * MS)),
            links: Vec::new(),
            asymmetry: Chance::NEVER,
        },
        disk: DiskPlan { sync: Distribution::constant(5 * MS), crash_leaves: CrashMode::Some },
        clock: ClockPlan::default(),
        stored: Vec::new(),
        clients: vec![ClientPlan { reads: Chance::ALWAYS, ..ClientPlan::writers(1, 100 * MS) }],
        timeline: actions.iter().map(to_entry).collect(),
        chaos: Vec::new(),
        measures: Vec::new(),
        expect: Vec::new(),
        free: false,
        drawn: Vec::new(),
    }
}

/// The times in milliseconds of a node's trace records of kind `kind`, before the recovery phase.
fn times(verdict: &Verdict, node: u8, kind: RecordKind) -> Vec<u64> {
    records(verdict, node).filter(|record| record.what == kind).map(|record| record.time / MS).collect()
}

fn records(verdict: &Verdict, node: u8) -> impl Iterator<Item = &Record> {
    verdict.trace.iter().filter(move |record| record.node == NodeId(node) && record.time < 400 * MS)
}

const SENT: RecordKind = RecordKind::Sent(whitewater_check::observe::Kind::Other);
const RECEIVED: RecordKind = RecordKind::Received(whitewater_check::observe::Kind::Other);

/// A script that does nothing.
#[inline(never)]
fn idle(_: &mut Probe, _: Option<Event<'_, u64>>, _: &mut Effects<'_, Probe>) {}

/// n1 sends to n2, writes, syncs and sends again. On each message, n2 does the same towards n3.
fn sync_then_send(probe: &mut Probe, event: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    let to = match (probe.node.0, event) {
        (0, None) => NodeId(1),
        (1, Some(Event::Message { .. })) => NodeId(2),
        _ => return,
    };
    effects.send(to, &1);
    probe.append(effects);
    effects.sync();
    effects.send(to, &2);
}

#[test]
fn effects_after_a_sync_wait_for_it_to_complete() {
    let verdict = run(sync_then_send, &[]);
    assert_eq!(times(&verdict, 0, SENT), [0, 5]);
}

#[test]
fn events_that_arrive_during_a_sync_wait_in_the_inbox() {
    let verdict = run(sync_then_send, &[]);
    // n2 hears at 10 and at 15; the second message arrives as its sync ends and is handled right after.
    assert_eq!(times(&verdict, 1, RECEIVED), [10, 15]);
    assert_eq!(times(&verdict, 1, SENT), [10, 15, 15, 20]);
}

/// n1 writes and starts an async sync, twice. It sends n2 the token of each sync that completes.
fn two_async_syncs(probe: &mut Probe, event: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    match event {
        None if probe.node.0 == 0 => {
            for token in [7, 8] {
                probe.append(effects);
                effects.sync_async(token);
                effects.send(NodeId(1), &0);
            }
        }
        Some(Event::Durable(token)) => effects.send(NodeId(1), &token),
        _ => {}
    }
}

#[test]
fn async_syncs_do_not_block_and_complete_in_order() {
    let verdict = run(two_async_syncs, &[]);
    assert_eq!(times(&verdict, 0, SENT), [0, 0, 5, 10]);
    let tokens: Vec<u32> = records(&verdict, 0)
        .filter(|record| record.what == RecordKind::Durable)
        .map(|record| record.a)
        .collect();
    assert_eq!(tokens, [7, 8]);
}

/// n1 writes one record and syncs, and then three that it does not sync.
fn writes_without_sync(probe: &mut Probe, event: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    if event.is_none() && probe.node.0 == 0 && probe.log.is_empty() {
        probe.append(effects);
        effects.sync();
        (0..3).for_each(|_| probe.append(effects));
    }
}

#[test]
fn crash_keeps_synced_writes_and_a_prefix_of_unsynced_ones() {
    let n1 = Target::node(NodeId(0));
    let verdict = run(writes_without_sync, &[(20, Action::Crash(n1)), (30, Action::Restart(n1))]);
    let recovered_lengths: Vec<u32> = records(&verdict, 0)
        .filter(|record| record.what == RecordKind::Started)
        .map(|record| record.a)
        .collect();
    assert_eq!(recovered_lengths[0], 0);
    assert!((1..=4).contains(&recovered_lengths[1]), "{recovered_lengths:?}");
    let crash = records(&verdict, 0).find(|record| record.what == RecordKind::Crashed).unwrap();
    assert_eq!(
        (crash.a + crash.b, crash.a + 1),
        (3, recovered_lengths[1]),
        "some survive, the rest is lost, in order"
    );
}

#[test]
fn crash_during_a_sync_drops_the_pending_effects() {
    let verdict = run(sync_then_send, &[(3, Action::Crash(Target::node(NodeId(0))))]);
    assert_eq!(times(&verdict, 0, SENT), [0], "what was sent stays sent, what was not is gone");
    assert_eq!(times(&verdict, 1, RECEIVED), [10]);
}

/// n1 becomes leader, and then blocks on a sync.
fn leads_after_sync(probe: &mut Probe, event: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    if event.is_none() && probe.node.0 == 0 {
        probe.role = Role::Leader;
        probe.append(effects);
        effects.sync();
        effects.send(NodeId(1), &0);
    }
}

#[test]
fn step_is_observed_after_its_last_effect() {
    let verdict = run(leads_after_sync, &[]);
    assert_eq!(times(&verdict, 0, RecordKind::Became(Role::Leader)), [5]);
}

/// n1 sends three messages on every timer event.
fn sends_three(probe: &mut Probe, event: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    if probe.node.0 == 0 && matches!(event, Some(Event::Timer(_))) {
        (0..3).for_each(|n| effects.send(NodeId(1), &n));
    }
    effects.set_interval_timer(50 * MS);
}

/// Runs [`sends_three`] with a slow client, because each request is a step and restarts the timer.
fn run_sends_three(actions: &[(u64, Action)]) -> Verdict {
    let actions: Vec<_> = actions.iter().map(|(time, action)| (*time, action.clone(), None)).collect();
    let clients = vec![ClientPlan { reads: Chance::ALWAYS, ..ClientPlan::writers(1, 1_000 * MS) }];
    let plan = Plan { clients, ..plan(sends_three, &actions) };
    let settings = Settings { keep: Keep::All, max_events: 100_000, ..Settings::default() };
    Simulation::<ProbeSystem>::new().run(plan, &settings).expect("a probe has what is asked for")
}

#[test]
fn mid_step_crash_executes_only_the_first_effects() {
    let crash = Action::CrashAfterEffects(Target::node(NodeId(0)), 2);
    let verdict = run_sends_three(&[(60, crash)]);
    assert_eq!(times(&verdict, 0, SENT), [50, 50, 50, 100, 100]);
    assert_eq!(times(&verdict, 0, RecordKind::Crashed), [100]);
    assert_eq!(times(&verdict, 1, RECEIVED), [60, 60, 60, 110, 110]);
}

#[test]
fn crash_after_more_effects_than_a_step_has_occurs_at_its_end() {
    let crash = Action::CrashAfterEffects(Target::node(NodeId(0)), 30);
    let verdict = run_sends_three(&[(60, crash)]);
    assert_eq!(times(&verdict, 0, SENT), [50, 50, 50, 100, 100, 100]);
    assert_eq!(times(&verdict, 0, RecordKind::Crashed), [100]);
}

#[test]
fn paused_node_receives_queued_messages_on_resume() {
    let n2 = Target::node(NodeId(1));
    let verdict = run_sends_three(&[(55, Action::Pause(n2)), (215, Action::Resume(n2))]);
    assert_eq!(
        times(&verdict, 1, RECEIVED)[..9],
        [215; 9],
        "three of 60, 110 and 160, and then three of 210"
    );
}

#[test]
fn messages_to_a_crashed_node_are_lost() {
    let n2 = Target::node(NodeId(1));
    let verdict = run_sends_three(&[(55, Action::Crash(n2)), (90, Action::Restart(n2))]);
    assert_eq!(times(&verdict, 1, RECEIVED)[..3], [110; 3]);
}

fn panics(probe: &mut Probe, event: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    assert!(event.is_none() || probe.node.0 != 1, "the probe of n2 gives up");
    effects.set_interval_timer(20 * MS);
}

#[test]
fn system_panic_is_a_violation_and_the_runner_stays_usable() {
    let mut simulation = Simulation::new();
    let violation = run_on(&mut simulation, panics, &[]).violation.unwrap();
    assert_eq!(
        (violation.property, violation.at.time, violation.at.node),
        (Property::Panicked, 20 * MS, NodeId(1))
    );
    assert!(violation.facts[0].text.contains("the probe of n2 gives up"), "{violation:?}");
    let rerun = run_on(&mut simulation, sync_then_send, &[]);
    assert_eq!(rerun.digest, run(sync_then_send, &[]).digest);
}

#[test]
fn panic_in_configure_rejects_the_plan() {
    let mut plan = plan(panics, &[]);
    plan.system.options.insert("script".to_owned(), 1 << 20);
    let refusal = Simulation::<ProbeSystem>::new().run(plan, &Settings::default()).unwrap_err().0;
    assert!(
        refusal.contains("`System::configure` panicked") && refusal.contains("out of bounds"),
        "{refusal}"
    );
}

#[test]
fn expected_panic_passes() {
    let plan = Plan { expect: vec![Expect::Violates(Property::Panicked)], ..plan(panics, &[]) };
    let verdict = Simulation::<ProbeSystem>::new().run(plan, &Settings::default()).unwrap();
    assert_eq!(verdict.outcome(), Outcome::Held, "{:?}", verdict.expected);
}

fn leaves_a_gap_in_the_log(probe: &mut Probe, _: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    effects.write(None, Some((probe.log.len() as Index + 2, &[Entry { term: 1, command: None }])));
}

fn sends_to_itself(probe: &mut Probe, _: Option<Event<'_, u64>>, effects: &mut Effects<'_, Probe>) {
    effects.send(probe.node, &0);
}

#[test]
fn invalid_effects_are_reported_as_contract_violations() {
    for (script, expected) in [
        (leaves_a_gap_in_the_log as Script, "leaves a gap"),
        (sends_to_itself as Script, "not one of its peers"),
    ] {
        let violation = run(script, &[]).violation.unwrap();
        assert!(violation.facts[0].text.contains(expected), "{violation:?}");
        assert!(violation.facts[0].text.starts_with("n1 broke the simulator contract: "), "{violation:?}");
    }
}

#[test]
fn idle_cluster_fails_liveness_for_lack_of_a_leader() {
    let verdict = run(idle, &[]);
    let recovery = verdict.expected.iter().find(|expected| expected.what.contains("settles")).unwrap();
    assert!(!recovery.held && recovery.measured.contains("there is no leader"), "{recovery:?}");
}

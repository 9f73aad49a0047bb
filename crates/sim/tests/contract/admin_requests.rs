//! Admin requests (leadership transfer and on-demand snapshots), and the outcomes that nodes report.

use crate::{MS, N1, ProbeSystem, idle, plan};
use std::collections::BTreeSet;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{
    Action, AdminRequest, Chaos, ChaosTrigger, FaultChoice, Plan, SystemConfig, Target,
};
use whitewater_sim::admin_requests::{AdminEvent, AdminOutcomes};
use whitewater_sim::contract_types::Transferred;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{Keep, RecordKind};
use whitewater_sim::verdict::Verdict;

struct TransferSystem;

/// A node that contacts the transfer target before it steps down. n1 is the initial leader.
struct Node(Role);

/// The message to the transfer target, and its reply.
const TAKE_OVER: u8 = 1;
const TOOK_OVER: u8 = 2;

impl System for TransferSystem {
    type Replica = Node;

    fn configure(_: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self)
    }

    fn start(&self, boot: StartState<'_>, _: &mut Effects<'_, Node>) -> Node {
        Node(if boot.node == NodeId(0) { Role::Leader } else { Role::Follower })
    }

    fn abilities(&self) -> &'static [Ability] {
        &[Ability::Transfer, Ability::Snapshots]
    }
}

impl Observe for Node {
    fn look(&self) -> Observation {
        Observation { role: self.0, term: 1, ..Observation::default() }
    }

    fn entry(&self, _: Index) -> Entry {
        unreachable!("the log is empty")
    }

    fn seen(&mut self) {}
}

impl Replica for Node {
    type Message = u8;

    fn handle(&mut self, event: Event<'_, u8>, effects: &mut Effects<'_, Self>) {
        let Event::Message { from, message } = event else { return };
        if *message == TAKE_OVER {
            effects.send(from, &TOOK_OVER);
        } else {
            self.0 = Role::Follower;
            effects.stop_timer(from.0);
            effects.transferred(from, Transferred::Done);
        }
    }

    fn describe(_: &u8) -> MessageInfo {
        MessageInfo::default()
    }

    fn timer(&mut self, id: u8, effects: &mut Effects<'_, Self>) {
        effects.transferred(NodeId(id), Transferred::GaveUp);
    }

    /// Sends a message, so that a test can see that the snapshot request arrived.
    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        effects.send(NodeId(2), &0);
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        if self.0 == Role::Leader {
            effects.send(to, &TAKE_OVER);
            effects.set_timer(to.0, 50 * MS);
        } else {
            effects.sync();
            effects.transferred(to, Transferred::Refused);
        }
    }
}

fn transfer(node: Target, to: Target) -> Action {
    Action::Administer(node, AdminRequest::Transfer(to))
}

const N2: Target = Target::Nodes(0b010);
const N3: Target = Target::Nodes(0b100);

/// A trace record of an admin request: the time in milliseconds, the node, the target and the event.
type AdminRecord = (u64, u8, u8, AdminEvent);

/// Runs a plan, and returns the verdict, the transfer counts and the admin records in the trace.
fn run(plan: Plan) -> (Verdict, AdminOutcomes, Vec<AdminRecord>) {
    let mut simulation = Simulation::<TransferSystem>::new();
    let settings = Settings { keep: Keep::All, story: true, ..Settings::default() };
    let verdict = simulation.run(plan, &settings).expect("the system can do it");
    let events = verdict
        .trace
        .iter()
        .filter_map(|record| Some((record.time / MS, record.node.0, record.peer.0, AdminEvent::of(record)?)));
    let events = events.collect();
    (verdict, simulation.orders().transfers, events)
}

fn plan_with(actions: &[(u64, Action)]) -> Plan {
    let actions: Vec<_> = actions.iter().map(|(time, action)| (*time, action.clone(), None)).collect();
    Plan { clients: Vec::new(), ..plan(idle, &actions) }
}

const DONE: AdminEvent = AdminEvent::TransferEnded(Transferred::Done);
const GAVE_UP: AdminEvent = AdminEvent::TransferEnded(Transferred::GaveUp);
const REFUSED: AdminEvent = AdminEvent::TransferEnded(Transferred::Refused);

#[test]
fn transfer_request_and_its_outcome_are_traced() {
    let (_, transfers, events) =
        run(plan_with(&[(50, transfer(Target::Leader, N2)), (90, transfer(N1, N3))]));
    let refused = [(90, 0, 2, AdminEvent::TransferAsked), (95, 0, 2, REFUSED)];
    assert_eq!(events, [&[(50, 0, 1, AdminEvent::TransferAsked), (70, 0, 1, DONE)], &refused[..]].concat());
    assert_eq!(transfers, AdminOutcomes { asked: 2, done: 1, gave_up: 0, refused: 1 });
}

#[test]
fn transfer_waits_for_paused_node_and_skips_crashed_node() {
    let actions = [
        (10, Action::Crash(N2)),
        (20, Action::Pause(N1)),
        (30, transfer(N1, N2)),
        (40, Action::Resume(N1)),
        (45, transfer(N2, N3)),
    ];
    let (_, transfers, events) = run(plan_with(&actions));
    assert_eq!(events, [(40, 0, 1, AdminEvent::TransferAsked), (90, 0, 1, GAVE_UP)]);
    assert_eq!(transfers, AdminOutcomes { asked: 1, done: 0, gave_up: 1, refused: 0 });
}

#[test]
fn transfer_never_targets_the_requested_node_itself() {
    let target_of = |to, seed| {
        let (verdict, _, events) = run(Plan { seed, ..plan_with(&[(50, transfer(N1, to))]) });
        assert!(verdict.expected.iter().all(|result| !result.what.contains("act")), "{:?}", verdict.expected);
        events.first().map(|(_, _, target, _)| *target)
    };
    let targets = |to| (1..20).map(|seed| target_of(to, seed)).collect::<BTreeSet<_>>();
    assert_eq!(targets(Target::All), [Some(1), Some(2)].into());
    assert_eq!(targets(Target::Follower), [Some(1), Some(2)].into());
    assert_eq!(targets(N1), [None].into(), "nothing happens");
}

#[test]
fn transfer_waits_until_a_node_matches_the_target() {
    let unmatched = transfer(N1, Target::Candidate);
    let (verdict, transfers, _) = run(plan_with(&[(50, unmatched)]));
    assert_eq!(transfers, AdminOutcomes::default());
    let unmet = verdict.expected.iter().find(|result| result.measured.contains("no node matched the role"));
    assert!(unmet.is_some_and(|result| !result.held), "{:?}", verdict.expected);
    let crashed = transfer(N1, Target::Crashed);
    let (_, _, events) = run(plan_with(&[(50, crashed), (70, Action::Crash(N3))]));
    assert_eq!(events, [(70, 0, 2, AdminEvent::TransferAsked), (120, 0, 2, GAVE_UP)]);
}

fn chaos_plan() -> Plan {
    let pick = FaultChoice { weight: 1, act: transfer(Target::Random, Target::Random), lasts: None };
    let trigger = ChaosTrigger::Every(Distribution::constant(30 * MS));
    Plan { chaos: vec![Chaos { pace: trigger, pick: vec![pick] }], ..plan_with(&[]) }
}

#[test]
fn chaos_transfers_replay_from_the_action_log() {
    let (verdict, transfers, events) = run(chaos_plan());
    assert!(transfers.asked >= 10 && transfers.refused > 5, "{transfers:?}");
    let requested = events.iter().filter(|(.., event)| *event == AdminEvent::TransferAsked).count() as u64;
    assert_eq!((transfers.asked, verdict.faults), (requested, 0));
    let action_log = verdict.story.expect("it was asked for");
    let replay = Plan { timeline: action_log.acts, chaos: Vec::new(), ..chaos_plan() };
    assert_eq!(run(replay).2, events);
}

#[test]
fn snapshot_request_reaches_only_running_nodes() {
    let actions =
        [(10, Action::Crash(N2)), (50, Action::Administer(Target::Nodes(0b011), AdminRequest::Snapshot))];
    let (verdict, _, events) = run(plan_with(&actions));
    assert_eq!(events[0], (50, 0, 0, AdminEvent::SnapshotAsked));
    let sent = verdict.trace.iter().find(|record| record.what == RecordKind::Sent(Kind::Other)).unwrap();
    assert_eq!((sent.time / MS, sent.node, sent.peer), (50, NodeId(0), NodeId(2)));
    assert_eq!(verdict.story.unwrap().acts[1].act, Action::Administer(N1, AdminRequest::Snapshot));
}

#[test]
fn unsupported_admin_request_rejects_the_plan() {
    let refusal =
        |plan: &Plan| Simulation::<ProbeSystem>::new().refusal(plan).map(|Unsupported(reason)| reason);
    let expected_error =
        |origin| Some(format!("probe does not support leadership transfer (required by {origin})"));
    let actions = [(1, Action::Heal), (2, transfer(N1, N2))];
    assert_eq!(refusal(&plan_with(&actions)), expected_error("timeline action 2"));
    assert_eq!(refusal(&chaos_plan()), expected_error("`chaos`"));
    assert_eq!(refusal(&plan_with(&actions[..1])), None);
    let snapshot = plan_with(&[(1, Action::Administer(N1, AdminRequest::Snapshot))]);
    let reason = "probe does not support on-demand snapshots (required by timeline action 1)";
    assert_eq!(refusal(&snapshot).as_deref(), Some(reason));
    assert!(Simulation::<ProbeSystem>::new().run(plan_with(&actions), &Settings::default()).is_err());
}

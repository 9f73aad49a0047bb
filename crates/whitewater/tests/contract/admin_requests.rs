//! Admin requests (leadership transfer and on-demand snapshots), and the outcomes that nodes report.

use crate::{MS, NODE_1, ScriptedSystem, does_nothing, script_plan};
use std::collections::BTreeSet;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{
    Action, AdminRequest, Chaos, ChaosTrigger, FaultChoice, NodeNames, Plan, SystemConfig, Target,
};
use whitewater_sim::admin_requests::{AdminEvent, AdminOutcomes};
use whitewater_sim::contract_types::Transferred;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::Verdict;

struct TransferSystem;

/// A node that notifies the target of a leadership transfer, and steps down when the target replies.
/// Node n1 is the initial leader.
struct TransferNode(Role);

/// The leader's message to the target of a leadership transfer, and the target's reply.
const TRANSFER_REQUEST: u8 = 1;
const TRANSFER_ACK: u8 = 2;

impl System for TransferSystem {
    type Replica = TransferNode;

    fn configure(_: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self)
    }

    fn start(&self, start_state: StartState<'_>, _: &mut Effects<'_, TransferNode>) -> TransferNode {
        TransferNode(if start_state.node == NodeId(0) { Role::Leader } else { Role::Follower })
    }

    fn abilities(&self) -> &'static [Ability] {
        &[Ability::Transfer, Ability::Snapshots]
    }
}

impl Observe for TransferNode {
    fn look(&self) -> Observation {
        Observation { role: self.0, term: 1, ..Observation::default() }
    }

    fn entry(&self, _: Index) -> Entry {
        unreachable!("the log is empty")
    }

    fn seen(&mut self) {}
}

impl Replica for TransferNode {
    type Message = u8;

    fn handle(&mut self, event: Event<'_, u8>, effects: &mut Effects<'_, Self>) {
        let Event::Message { from, message } = event else { return };
        if *message == TRANSFER_REQUEST {
            effects.send(from, &TRANSFER_ACK);
        } else {
            self.0 = Role::Follower;
            effects.stop_timer(from.0);
            effects.transferred(from, Transferred::Done);
        }
    }

    fn describe(_: &u8) -> MessageInfo {
        MessageInfo::default()
    }

    fn timer(&mut self, timer_id: u8, effects: &mut Effects<'_, Self>) {
        effects.transferred(NodeId(timer_id), Transferred::GaveUp);
    }

    /// Sends a message to n3, so that the trace shows that the snapshot request reached this node.
    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        effects.send(NodeId(2), &0);
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        if self.0 == Role::Leader {
            effects.send(to, &TRANSFER_REQUEST);
            effects.set_timer(to.0, 50 * MS);
        } else {
            effects.sync();
            effects.transferred(to, Transferred::Refused);
        }
    }
}

fn transfer_action(node: Target, to: Target) -> Action {
    Action::Administer(node, AdminRequest::Transfer(to))
}

const NODE_2: Target = Target::Nodes(0b010);
const NODE_3: Target = Target::Nodes(0b100);

/// A trace record of an admin request: the time in milliseconds, the node that was asked, the
/// transfer target, and the request or its outcome.
type AdminTraceRecord = (u64, u8, u8, AdminEvent);

/// Runs a plan, and returns the verdict, the transfer counts and the admin records in the trace.
fn run_transfers(plan: Plan) -> (Verdict, AdminOutcomes, Vec<AdminTraceRecord>) {
    let mut simulation = Simulation::<TransferSystem>::new();
    let settings = Settings { keep: TraceRetention::All, action_log: true, ..Settings::default() };
    let verdict = simulation.run(plan, &settings).expect("the system can do it");
    let admin_events = verdict.trace.iter().filter_map(|record| {
        Some((record.time / MS, record.node.0, record.peer.0, AdminEvent::from_record(record)?))
    });
    let admin_events = admin_events.collect();
    let transfers = verdict.details.admin_counts.transfers;
    (verdict, transfers, admin_events)
}

fn plan_with_actions(actions: &[(u64, Action)]) -> Plan {
    let actions: Vec<_> = actions.iter().map(|(time_ms, action)| (*time_ms, action.clone(), None)).collect();
    Plan { clients: Vec::new(), ..script_plan(does_nothing, &actions) }
}

const TRANSFER_DONE: AdminEvent = AdminEvent::TransferEnded(Transferred::Done);
const TRANSFER_ABORTED: AdminEvent = AdminEvent::TransferEnded(Transferred::GaveUp);
const TRANSFER_REFUSED: AdminEvent = AdminEvent::TransferEnded(Transferred::Refused);

#[test]
fn transfer_request_and_its_outcome_are_traced() {
    let (_, transfer_counts, admin_events) = run_transfers(plan_with_actions(&[
        (50, transfer_action(Target::Leader, NODE_2)),
        (90, transfer_action(NODE_1, NODE_3)),
    ]));
    let refusal_events = [(90, 0, 2, AdminEvent::TransferAsked), (95, 0, 2, TRANSFER_REFUSED)];
    assert_eq!(
        admin_events,
        [&[(50, 0, 1, AdminEvent::TransferAsked), (70, 0, 1, TRANSFER_DONE)], &refusal_events[..]].concat()
    );
    assert_eq!(transfer_counts, AdminOutcomes { asked: 2, done: 1, gave_up: 0, refused: 1 });
}

#[test]
fn transfer_request_is_handled_only_while_its_node_is_running() {
    let actions = [
        (10, Action::Crash(NODE_2)),
        (20, Action::Pause(NODE_1)),
        (30, transfer_action(NODE_1, NODE_2)),
        (40, Action::Resume(NODE_1)),
        (45, transfer_action(NODE_2, NODE_3)),
    ];
    let (_, transfer_counts, admin_events) = run_transfers(plan_with_actions(&actions));
    assert_eq!(admin_events, [(40, 0, 1, AdminEvent::TransferAsked), (90, 0, 1, TRANSFER_ABORTED)]);
    assert_eq!(transfer_counts, AdminOutcomes { asked: 1, done: 0, gave_up: 1, refused: 0 });
}

#[test]
fn node_is_never_asked_to_transfer_leadership_to_itself() {
    let chosen_target = |to, seed| {
        let (verdict, _, admin_events) =
            run_transfers(Plan { seed, ..plan_with_actions(&[(50, transfer_action(NODE_1, to))]) });
        assert!(verdict.expected.iter().all(|result| !result.what.contains("act")), "{:?}", verdict.expected);
        admin_events.first().map(|(_, _, target, _)| *target)
    };
    let targets_over_seeds = |to| (1..20).map(|seed| chosen_target(to, seed)).collect::<BTreeSet<_>>();
    assert_eq!(targets_over_seeds(Target::All), [Some(1), Some(2)].into());
    assert_eq!(targets_over_seeds(Target::Follower), [Some(1), Some(2)].into());
    assert_eq!(targets_over_seeds(NODE_1), [None].into(), "nothing happens");
}

#[test]
fn leadership_transfer_waits_until_a_node_matches_its_target_role() {
    let transfer_to_candidate = transfer_action(NODE_1, Target::Candidate);
    let (verdict, transfer_counts, _) = run_transfers(plan_with_actions(&[(50, transfer_to_candidate)]));
    assert_eq!(transfer_counts, AdminOutcomes::default());
    let unmet_expectation =
        verdict.expected.iter().find(|result| result.measured.contains("no node matched the role"));
    assert!(unmet_expectation.is_some_and(|result| !result.held), "{:?}", verdict.expected);
    let transfer_to_crashed = transfer_action(NODE_1, Target::Crashed);
    let (_, _, admin_events) =
        run_transfers(plan_with_actions(&[(50, transfer_to_crashed), (70, Action::Crash(NODE_3))]));
    assert_eq!(admin_events, [(70, 0, 2, AdminEvent::TransferAsked), (120, 0, 2, TRANSFER_ABORTED)]);
}

fn random_transfers_plan() -> Plan {
    let transfer_choice = FaultChoice {
        weight: 1,
        action: transfer_action(Target::Random, Target::Random),
        duration: None,
        names: NodeNames::default(),
    };
    let trigger = ChaosTrigger::Every(Distribution::constant(30 * MS));
    Plan { chaos: vec![Chaos { pace: trigger, pick: vec![transfer_choice] }], ..plan_with_actions(&[]) }
}

#[test]
fn random_leadership_transfers_replay_identically_from_recorded_actions() {
    let (verdict, transfer_counts, admin_events) = run_transfers(random_transfers_plan());
    assert!(transfer_counts.asked >= 10 && transfer_counts.refused > 5, "{transfer_counts:?}");
    let request_count =
        admin_events.iter().filter(|(.., event)| *event == AdminEvent::TransferAsked).count() as u64;
    assert_eq!((transfer_counts.asked, verdict.faults), (request_count, 0));
    let action_log = verdict.action_log.expect("it was asked for");
    let replay_plan = Plan { timeline: action_log.actions, chaos: Vec::new(), ..random_transfers_plan() };
    assert_eq!(run_transfers(replay_plan).2, admin_events);
}

#[test]
fn snapshot_request_reaches_only_running_nodes() {
    let actions =
        [(10, Action::Crash(NODE_2)), (50, Action::Administer(Target::Nodes(0b011), AdminRequest::Snapshot))];
    let (verdict, _, admin_events) = run_transfers(plan_with_actions(&actions));
    assert_eq!(admin_events[0], (50, 0, 0, AdminEvent::SnapshotAsked));
    let sent_record =
        verdict.trace.iter().find(|record| record.what == RecordKind::Sent(Kind::Other)).unwrap();
    assert_eq!((sent_record.time / MS, sent_record.node, sent_record.peer), (50, NodeId(0), NodeId(2)));
    assert_eq!(
        verdict.action_log.unwrap().actions[1].action,
        Action::Administer(NODE_1, AdminRequest::Snapshot)
    );
}

#[test]
fn plan_with_an_unsupported_admin_request_is_rejected() {
    let rejection_reason =
        |plan: &Plan| Simulation::<ScriptedSystem>::new().refusal(plan).map(|Unsupported(reason)| reason);
    let expected_error =
        |required_by| Some(format!("probe does not support leadership transfer (required by {required_by})"));
    let actions = [(1, Action::Heal), (2, transfer_action(NODE_1, NODE_2))];
    assert_eq!(rejection_reason(&plan_with_actions(&actions)), expected_error("timeline action 2"));
    assert_eq!(rejection_reason(&random_transfers_plan()), expected_error("`chaos`"));
    assert_eq!(rejection_reason(&plan_with_actions(&actions[..1])), None);
    let snapshot_plan = plan_with_actions(&[(1, Action::Administer(NODE_1, AdminRequest::Snapshot))]);
    let reason = "probe does not support on-demand snapshots (required by timeline action 1)";
    assert_eq!(rejection_reason(&snapshot_plan).as_deref(), Some(reason));
    assert!(
        Simulation::<ScriptedSystem>::new().run(plan_with_actions(&actions), &Settings::default()).is_err()
    );
}

//! Tests of ordered (TCP-like) links. Each node numbers the messages that it sends on a link, and the
//! receiver asserts that the numbers arrive in sequence.

use crate::MS;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Observation, Observe, Role};
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::Chance;
use whitewater_scenario::plan::{
    Action, Direction, Interference, LinkPlan, MessageFilter, NetworkPlan, Plan, SystemConfig, Target,
    TimelineEntry, Trigger,
};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::Verdict;

/// The message that a node expects next from a peer.
#[derive(Clone, Copy, Debug, PartialEq)]
enum ExpectedMessage {
    /// No message is expected, because the peer is not connected.
    Disconnected,
    /// Any sequence number is accepted, because the connection to the peer is new.
    AnySequenceNumber,
    /// Only the message with this sequence number is accepted.
    SequenceNumber(u64),
}

struct SequenceCheckingSystem;

/// A node that sends the next sequence number to each peer every 10 ms.
struct SequenceCheckingNode {
    node: NodeId,
    sent_counts: [u64; 3],
    next_expected: [ExpectedMessage; 3],
}

impl System for SequenceCheckingSystem {
    type Replica = SequenceCheckingNode;

    fn configure(_: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self)
    }

    fn start(
        &self,
        start_state: StartState<'_>,
        effects: &mut Effects<'_, SequenceCheckingNode>,
    ) -> SequenceCheckingNode {
        let next_expected = if effects.kept().is_empty() {
            ExpectedMessage::SequenceNumber(1)
        } else {
            ExpectedMessage::Disconnected
        };
        effects.keep(b"started before");
        effects.sync();
        effects.set_interval_timer(10 * MS);
        SequenceCheckingNode {
            node: start_state.node,
            sent_counts: [0; 3],
            next_expected: [next_expected; 3],
        }
    }
}

impl Observe for SequenceCheckingNode {
    fn look(&self) -> Observation {
        let (term, commit_index, last_applied, last_index) = (0, 0, 0, 0);
        Observation { role: Role::Follower, term, commit_index, last_applied, last_index, changed_from: None }
    }

    fn entry(&self, _: Index) -> Entry {
        unreachable!("the log is empty")
    }

    fn snapshot(&self) -> (Index, Term) {
        (0, 0)
    }

    fn seen(&mut self) {}
}

impl Replica for SequenceCheckingNode {
    type Message = u64;

    fn handle(&mut self, event: Event<'_, u64>, effects: &mut Effects<'_, Self>) {
        match event {
            Event::Timer(_) => {
                for peer in (0..3).filter(|peer| NodeId(*peer) != self.node) {
                    self.sent_counts[peer as usize] += 1;
                    effects.send(NodeId(peer), &self.sent_counts[peer as usize]);
                }
                effects.set_interval_timer(10 * MS);
            }
            Event::Message { from, message } => {
                let next_expected = &mut self.next_expected[from.slot()];
                assert!(
                    [ExpectedMessage::AnySequenceNumber, ExpectedMessage::SequenceNumber(*message)]
                        .contains(next_expected),
                    "{message} instead of {next_expected:?}"
                );
                *next_expected = ExpectedMessage::SequenceNumber(message + 1);
            }
            Event::Request { .. } | Event::Durable(_) | Event::DiskFailed => {}
        }
    }

    fn reconnected(&mut self, peer: NodeId, _: &mut Effects<'_, Self>) {
        self.next_expected[peer.slot()] = ExpectedMessage::AnySequenceNumber;
    }

    fn describe(_: &u64) -> MessageInfo {
        MessageInfo::default()
    }
}

fn ordered_links_plan(actions: Vec<(u64, Action, u64)>, seed: u64) -> Plan {
    let fault_probability = Chance::per_billion(100_000_000);
    let latency = Distribution::uniform(MS, 30 * MS);
    let link = LinkPlan {
        latency,
        loss: fault_probability,
        duplicate: fault_probability,
        reorder: fault_probability,
    };
    let to_timeline_entry = |(start_ms, action, duration_ms): (u64, Action, u64)| TimelineEntry {
        duration: Some(duration_ms * MS),
        ..TimelineEntry::new(Trigger::At(start_ms * MS), action)
    };
    Plan {
        seed,
        run_for: 1_000 * MS,
        network: NetworkPlan { all: link, links: Vec::new(), asymmetry: Chance::NEVER }.in_order(),
        clients: Vec::new(),
        timeline: actions.into_iter().map(to_timeline_entry).collect(),
        ..crate::script_plan(crate::does_nothing, &[])
    }
}

fn run_sequence_check(plan: Plan) -> Verdict {
    let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
    Simulation::<SequenceCheckingSystem>::new().run(plan, &settings).expect("it is asked for nothing special")
}

/// Generates every kind of action that disturbs message delivery.
fn any_delivery_fault() -> impl Strategy<Value = Action> {
    let target = (0..3u8).prop_map(|node| Target::node(NodeId(node)));
    let direction = prop_oneof![Just(Direction::Both), Just(Direction::In), Just(Direction::Out)];
    let interference = prop_oneof![
        Just(Interference::Drop),
        Just(Interference::Hold),
        Just(Interference::Delay(70 * MS)),
        Just(Interference::Duplicate(5 * MS)),
    ];
    (0..7, target, direction, interference, 0..7u64).prop_map(
        |(action_kind, target, direction, interference, sender_mask)| match action_kind {
            0 => Action::Crash(target),
            1 => Action::Pause(target),
            2 => Action::Isolate(target, direction),
            3 => Action::Clog(target, direction),
            4 => Action::Swizzle(Target::All),
            5 => Action::Flap(target, 20 * MS),
            _ => Action::Intercept(
                MessageFilter { kind: None, from: sender_mask, to: 7, term: None, nth: None }.into(),
                interference,
            ),
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: if std::env::var_os("LARGE_SAMPLES").is_some() { 300 } else { 60 },
        rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    #[test]
    fn ordered_links_deliver_in_sequence_within_a_connection(
        actions in prop::collection::vec((0..900u64, any_delivery_fault(), 1..200u64), 0..8), seed: u64,
    ) {
        let verdict = run_sequence_check(ordered_links_plan(actions, seed));
        prop_assert!(verdict.violation.is_none(), "{:?}", verdict.violation);
    }
}

#[test]
fn link_that_reorders_messages_delivers_them_out_of_sequence() {
    let mut plan = ordered_links_plan(Vec::new(), 1);
    plan.network.all.reorder = Chance::per_billion(100_000_000);
    assert!(run_sequence_check(plan).violation.is_some());
}

#[test]
fn both_ends_are_notified_when_a_cut_link_reconnects() {
    let verdict = run_sequence_check(ordered_links_plan(
        vec![(300, Action::Isolate(Target::node(NodeId(0)), Direction::Out), 200)],
        1,
    ));
    let connected_record_kind = RecordKind::Received(Kind::Named(MessageName::new("Connected").unwrap()));
    let reconnects = verdict.trace.iter().filter(|record| record.what == connected_record_kind);
    let reconnects: Vec<(u8, u8, bool)> =
        reconnects.map(|record| (record.node.0, record.peer.0, record.time >= 500 * MS)).collect();
    assert_eq!(reconnects.len(), 4, "{reconnects:?}");
    for node_pair in [(0, 1), (1, 0), (0, 2), (2, 0)] {
        assert!(reconnects.contains(&(node_pair.0, node_pair.1, true)), "{reconnects:?}");
    }
}

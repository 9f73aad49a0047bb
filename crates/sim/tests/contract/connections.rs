//! Ordered links. Nodes number the messages on each link, and assert that they arrive in sequence.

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
use whitewater_sim::trace::{Keep, RecordKind};
use whitewater_sim::verdict::Verdict;

/// The message that a node expects next from a peer.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Expected {
    /// Nothing, because the peer is not connected.
    Nothing,
    /// Any message, because the connection is new.
    Any,
    /// The message with this number.
    Number(u64),
}

struct SequenceSystem;

/// A node that sends the next sequence number to each peer every 10 ms.
struct SequenceNode {
    node: NodeId,
    sent: [u64; 3],
    next: [Expected; 3],
}

impl System for SequenceSystem {
    type Replica = SequenceNode;

    fn configure(_: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self)
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, SequenceNode>) -> SequenceNode {
        let next = if effects.kept().is_empty() { Expected::Number(1) } else { Expected::Nothing };
        effects.keep(b"started before");
        effects.sync();
        effects.set_interval_timer(10 * MS);
        SequenceNode { node: boot.node, sent: [0; 3], next: [next; 3] }
    }
}

impl Observe for SequenceNode {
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

impl Replica for SequenceNode {
    type Message = u64;

    fn handle(&mut self, event: Event<'_, u64>, effects: &mut Effects<'_, Self>) {
        match event {
            Event::Timer(_) => {
                for peer in (0..3).filter(|peer| NodeId(*peer) != self.node) {
                    self.sent[peer as usize] += 1;
                    effects.send(NodeId(peer), &self.sent[peer as usize]);
                }
                effects.set_interval_timer(10 * MS);
            }
            Event::Message { from, message } => {
                let next = &mut self.next[from.slot()];
                assert!(
                    [Expected::Any, Expected::Number(*message)].contains(next),
                    "{message} instead of {next:?}"
                );
                *next = Expected::Number(message + 1);
            }
            Event::Request { .. } | Event::Durable(_) | Event::DiskFailed => {}
        }
    }

    fn reconnected(&mut self, peer: NodeId, _: &mut Effects<'_, Self>) {
        self.next[peer.slot()] = Expected::Any;
    }

    fn describe(_: &u64) -> MessageInfo {
        MessageInfo::default()
    }
}

fn plan(actions: Vec<(u64, Action, u64)>, seed: u64) -> Plan {
    let probability = Chance::per_billion(100_000_000);
    let latency = Distribution::uniform(MS, 30 * MS);
    let link = LinkPlan { latency, loss: probability, duplicate: probability, reorder: probability };
    let to_entry = |(to_entry, action, duration): (u64, Action, u64)| TimelineEntry {
        due: Trigger::At(to_entry * MS),
        act: action,
        lasts: Some(duration * MS),
        standing: false,
        note: None,
    };
    Plan {
        seed,
        run_for: 1_000 * MS,
        network: NetworkPlan { all: link, links: Vec::new(), asymmetry: Chance::NEVER }.in_order(),
        clients: Vec::new(),
        timeline: actions.into_iter().map(to_entry).collect(),
        ..crate::plan(crate::idle, &[])
    }
}

fn run(plan: Plan) -> Verdict {
    let settings = Settings { keep: Keep::All, ..Settings::default() };
    Simulation::<SequenceSystem>::new().run(plan, &settings).expect("it is asked for nothing special")
}

/// Generates every kind of action that disturbs message delivery.
fn any_action() -> impl Strategy<Value = Action> {
    let target = (0..3u8).prop_map(|node| Target::node(NodeId(node)));
    let direction = prop_oneof![Just(Direction::Both), Just(Direction::In), Just(Direction::Out)];
    let interference = prop_oneof![
        Just(Interference::Drop),
        Just(Interference::Hold),
        Just(Interference::Delay(70 * MS)),
        Just(Interference::Duplicate(5 * MS)),
    ];
    (0..7, target, direction, interference, 0..7u64).prop_map(
        |(kind, target, direction, interference, from)| match kind {
            0 => Action::Crash(target),
            1 => Action::Pause(target),
            2 => Action::Isolate(target, direction),
            3 => Action::Clog(target, direction),
            4 => Action::Swizzle(Target::All),
            5 => Action::Flap(target, 20 * MS),
            _ => Action::Intercept(
                MessageFilter { kind: None, from, to: 7, term: None, nth: None },
                interference,
            ),
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 300, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    #[test]
    fn ordered_links_deliver_in_sequence_within_a_connection(
        actions in prop::collection::vec((0..900u64, any_action(), 1..200u64), 0..8), seed: u64,
    ) {
        let verdict = run(plan(actions, seed));
        prop_assert!(verdict.violation.is_none(), "{:?}", verdict.violation);
    }
}

#[test]
fn reordering_link_fails_the_sequence_check() {
    let mut plan = plan(Vec::new(), 1);
    plan.network.all.reorder = Chance::per_billion(100_000_000);
    assert!(run(plan).violation.is_some());
}

#[test]
fn both_ends_are_notified_when_a_cut_link_reconnects() {
    let verdict = run(plan(vec![(300, Action::Isolate(Target::node(NodeId(0)), Direction::Out), 200)], 1));
    let connected = RecordKind::Received(Kind::Named(MessageName::new("Connected").unwrap()));
    let reconnects = verdict.trace.iter().filter(|record| record.what == connected);
    let reconnects: Vec<(u8, u8, bool)> =
        reconnects.map(|record| (record.node.0, record.peer.0, record.time >= 500 * MS)).collect();
    assert_eq!(reconnects.len(), 4, "{reconnects:?}");
    for pair in [(0, 1), (1, 0), (0, 2), (2, 0)] {
        assert!(reconnects.contains(&(pair.0, pair.1, true)), "{reconnects:?}");
    }
}

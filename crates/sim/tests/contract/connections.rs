//! Links that keep order. The replicas count what they send on each link, and judge what arrives.

use crate::MS;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Observation, Observe, Role};
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_scenario::chance::Chance;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{
    Act, Direction, Due, Interference, LinkPlan, MessagePick, NetworkPlan, Plan, SystemConfig, Target,
    TimelineAct,
};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{Keep, What};
use whitewater_sim::verdict::Verdict;

/// What a node may hear next from a peer.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Next {
    /// Nothing, because the peer is not connected.
    Nothing,
    /// Any message, because the connection is new.
    Any,
    /// The message with this number.
    Number(u64),
}

struct Counting;

/// A node that sends a number to each peer every 10 ms.
struct Counter {
    node: NodeId,
    sent: [u64; 3],
    next: [Next; 3],
}

impl System for Counting {
    type Replica = Counter;

    fn configure(_: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self)
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Counter>) -> Counter {
        let next = if effects.kept().is_empty() { Next::Number(1) } else { Next::Nothing };
        effects.keep(b"started before");
        effects.sync();
        effects.set_interval_timer(10 * MS);
        Counter { node: boot.node, sent: [0; 3], next: [next; 3] }
    }
}

impl Observe for Counter {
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

impl Replica for Counter {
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
                assert!([Next::Any, Next::Number(*message)].contains(next), "{message} instead of {next:?}");
                *next = Next::Number(message + 1);
            }
            Event::Request { .. } | Event::Durable(_) | Event::DiskFailed => {}
        }
    }

    fn reconnected(&mut self, peer: NodeId, _: &mut Effects<'_, Self>) {
        self.next[peer.slot()] = Next::Any;
    }

    fn describe(_: &u64) -> MessageInfo {
        MessageInfo::default()
    }
}

fn plan(acts: Vec<(u64, Act, u64)>, seed: u64) -> Plan {
    let share = Chance::per_billion(100_000_000);
    let latency = Distribution::uniform(MS, 30 * MS);
    let all = LinkPlan { latency, loss: share, duplicate: share, reorder: share };
    let at = |(at, act, lasts): (u64, Act, u64)| TimelineAct {
        due: Due::At(at * MS),
        act,
        lasts: Some(lasts * MS),
        standing: false,
        note: None,
    };
    Plan {
        seed,
        run_for: 1_000 * MS,
        network: NetworkPlan { all, links: Vec::new(), asymmetry: Chance::NEVER }.in_order(),
        clients: Vec::new(),
        timeline: acts.into_iter().map(at).collect(),
        ..crate::plan(crate::idle, &[])
    }
}

fn run(plan: Plan) -> Verdict {
    let settings = Settings { keep: Keep::All, ..Settings::default() };
    Simulation::<Counting>::new().run(plan, &settings).expect("it is asked for nothing special")
}

/// Acts that disturb messages in every way.
fn act() -> impl Strategy<Value = Act> {
    let target = (0..3u8).prop_map(|node| Target::node(NodeId(node)));
    let direction = prop_oneof![Just(Direction::Both), Just(Direction::In), Just(Direction::Out)];
    let how = prop_oneof![
        Just(Interference::Drop),
        Just(Interference::Hold),
        Just(Interference::Delay(70 * MS)),
        Just(Interference::Duplicate(5 * MS)),
    ];
    (0..7, target, direction, how, 0..7u64).prop_map(|(number, target, direction, how, from)| match number {
        0 => Act::Crash(target),
        1 => Act::Pause(target),
        2 => Act::Isolate(target, direction),
        3 => Act::Clog(target, direction),
        4 => Act::Swizzle(Target::All),
        5 => Act::Flap(target, 20 * MS),
        _ => Act::Intercept(MessagePick { kind: None, from, to: 7, term: None, nth: None }, how),
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 300, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    #[test]
    fn whatever_happens_messages_arrive_in_order_and_without_gaps_until_the_connection_breaks(
        acts in prop::collection::vec((0..900u64, act(), 1..200u64), 0..8), seed: u64,
    ) {
        let verdict = run(plan(acts, seed));
        prop_assert!(verdict.violation.is_none(), "{:?}", verdict.violation);
    }
}

#[test]
fn links_that_do_not_keep_order_are_found_out() {
    let mut plan = plan(Vec::new(), 1);
    plan.network.all.reorder = Chance::per_billion(100_000_000);
    assert!(run(plan).violation.is_some());
}

#[test]
fn a_cut_breaks_the_connection_and_both_hear_when_it_is_back() {
    let verdict = run(plan(vec![(300, Act::Isolate(Target::node(NodeId(0)), Direction::Out), 200)], 1));
    let connected = What::Received(Kind::Named(MessageName::new("Connected").unwrap()));
    let news = verdict.trace.iter().filter(|record| record.what == connected);
    let news: Vec<(u8, u8, bool)> =
        news.map(|record| (record.node.0, record.peer.0, record.time >= 500 * MS)).collect();
    assert_eq!(news.len(), 4, "{news:?}");
    for both in [(0, 1), (1, 0), (0, 2), (2, 0)] {
        assert!(news.contains(&(both.0, both.1, true)), "{news:?}");
    }
}

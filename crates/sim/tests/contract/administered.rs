//! Outcomes of leadership: what an administrator asks nodes for, and what they report.

use crate::{MS, N1, Probing, idle, plan};
use std::collections::BTreeSet;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Role};
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{Act, Chaos, Order, Pick, Plan, Strikes, SystemConfig, Target};
use whitewater_sim::administered::{Administered, Outcomes};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{Keep, What};
use whitewater_sim::verdict::Verdict;
use whitewater_sim::words::Transferred;

struct Handing;

/// A node that asks its heir before it steps down. n1 leads at first.
struct Node(Role);

/// A message to the heir, and the answer.
const TAKE: u8 = 1;
const TAKEN: u8 = 2;

impl System for Handing {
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
        if *message == TAKE {
            effects.send(from, &TAKEN);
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

    /// It sends a message, so that a test can see that it was asked.
    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        effects.send(NodeId(2), &0);
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        if self.0 == Role::Leader {
            effects.send(to, &TAKE);
            effects.set_timer(to.0, 50 * MS);
        } else {
            effects.sync();
            effects.transferred(to, Transferred::Refused);
        }
    }
}

fn transfer(asked: Target, to: Target) -> Act {
    Act::Administer(asked, Order::Transfer(to))
}

const N2: Target = Target::Nodes(0b010);
const N3: Target = Target::Nodes(0b100);

/// What was recorded of a transfer: the time in milliseconds, the node, its heir, and what it says.
type Told = (u64, u8, u8, Administered);

/// Runs a plan, and returns what was recorded of transfers.
fn run(plan: Plan) -> (Verdict, Outcomes, Vec<Told>) {
    let mut simulation = Simulation::<Handing>::new();
    let settings = Settings { keep: Keep::All, story: true, ..Settings::default() };
    let verdict = simulation.run(plan, &settings).expect("the system can do it");
    let told = verdict.trace.iter().filter_map(|record| {
        Some((record.time / MS, record.node.0, record.peer.0, Administered::of(record)?))
    });
    let told = told.collect();
    (verdict, simulation.orders().transfers, told)
}

fn with(acts: &[(u64, Act)]) -> Plan {
    let acts: Vec<_> = acts.iter().map(|(time, act)| (*time, act.clone(), None)).collect();
    Plan { clients: Vec::new(), ..plan(idle, &acts) }
}

const DONE: Administered = Administered::TransferEnded(Transferred::Done);
const GAVE_UP: Administered = Administered::TransferEnded(Transferred::GaveUp);
const REFUSED: Administered = Administered::TransferEnded(Transferred::Refused);

#[test]
fn a_node_is_asked_in_a_step_and_reports_the_outcome_when_it_is_known() {
    let (_, transfers, told) = run(with(&[(50, transfer(Target::Leader, N2)), (90, transfer(N1, N3))]));
    let refused = [(90, 0, 2, Administered::TransferAsked), (95, 0, 2, REFUSED)];
    assert_eq!(told, [&[(50, 0, 1, Administered::TransferAsked), (70, 0, 1, DONE)], &refused[..]].concat());
    assert_eq!(transfers, Outcomes { asked: 2, done: 1, gave_up: 0, refused: 1 });
}

#[test]
fn a_request_waits_for_a_paused_node_and_does_not_reach_one_that_is_down() {
    let acts = [
        (10, Act::Crash(N2)),
        (20, Act::Pause(N1)),
        (30, transfer(N1, N2)),
        (40, Act::Resume(N1)),
        (45, transfer(N2, N3)),
    ];
    let (_, transfers, told) = run(with(&acts));
    assert_eq!(told, [(40, 0, 1, Administered::TransferAsked), (90, 0, 1, GAVE_UP)]);
    assert_eq!(transfers, Outcomes { asked: 1, done: 0, gave_up: 1, refused: 0 });
}

#[test]
fn a_node_is_never_its_own_heir() {
    let heir = |to, seed| {
        let (verdict, _, told) = run(Plan { seed, ..with(&[(50, transfer(N1, to))]) });
        assert!(verdict.expected.iter().all(|one| !one.what.contains("act")), "{:?}", verdict.expected);
        told.first().map(|(_, _, heir, _)| *heir)
    };
    let heirs = |to| (1..20).map(|seed| heir(to, seed)).collect::<BTreeSet<_>>();
    assert_eq!(heirs(Target::All), [Some(1), Some(2)].into());
    assert_eq!(heirs(Target::Follower), [Some(1), Some(2)].into());
    assert_eq!(heirs(N1), [None].into(), "nothing happens");
}

#[test]
fn a_transfer_waits_until_a_node_fits() {
    let never = transfer(N1, Target::Candidate);
    let (verdict, transfers, _) = run(with(&[(50, never)]));
    assert_eq!(transfers, Outcomes::default());
    let undone = verdict.expected.iter().find(|one| one.measured.contains("no node matched the role"));
    assert!(undone.is_some_and(|one| !one.held), "{:?}", verdict.expected);
    let crashed = transfer(N1, Target::Crashed);
    let (_, _, told) = run(with(&[(50, crashed), (70, Act::Crash(N3))]));
    assert_eq!(told, [(70, 0, 2, Administered::TransferAsked), (120, 0, 2, GAVE_UP)]);
}

fn with_chaos() -> Plan {
    let pick = Pick { weight: 1, act: transfer(Target::Random, Target::Random), lasts: None };
    let pace = Strikes::Every(Distribution::constant(30 * MS));
    Plan { chaos: vec![Chaos { pace, pick: vec![pick] }], ..with(&[]) }
}

#[test]
fn chaos_asks_for_transfers_and_its_story_repeats_them() {
    let (verdict, transfers, told) = run(with_chaos());
    assert!(transfers.asked >= 10 && transfers.refused > 5, "{transfers:?}");
    let asked = told.iter().filter(|(.., what)| *what == Administered::TransferAsked).count() as u64;
    assert_eq!((transfers.asked, verdict.faults), (asked, 0));
    let story = verdict.story.expect("it was asked for");
    let again = Plan { timeline: story.acts, chaos: Vec::new(), ..with_chaos() };
    assert_eq!(run(again).2, told);
}

#[test]
fn live_nodes_are_asked_for_a_snapshot_in_a_step_of_their_own() {
    let acts = [(10, Act::Crash(N2)), (50, Act::Administer(Target::Nodes(0b011), Order::Snapshot))];
    let (verdict, _, told) = run(with(&acts));
    assert_eq!(told[0], (50, 0, 0, Administered::SnapshotAsked));
    let sent = verdict.trace.iter().find(|record| record.what == What::Sent(Kind::Other)).unwrap();
    assert_eq!((sent.time / MS, sent.node, sent.peer), (50, NodeId(0), NodeId(2)));
    assert_eq!(verdict.story.unwrap().acts[1].act, Act::Administer(N1, Order::Snapshot));
}

#[test]
fn a_system_that_cannot_do_it_refuses_the_scenario() {
    let refusal = |plan: &Plan| Simulation::<Probing>::new().refusal(plan).map(|Unsupported(why)| why);
    let said = |place| Some(format!("probe does not support leadership transfer (required by {place})"));
    let acts = [(1, Act::Heal), (2, transfer(N1, N2))];
    assert_eq!(refusal(&with(&acts)), said("timeline action 2"));
    assert_eq!(refusal(&with_chaos()), said("`chaos`"));
    assert_eq!(refusal(&with(&acts[..1])), None);
    let snapshot = with(&[(1, Act::Administer(N1, Order::Snapshot))]);
    let why = "probe does not support on-demand snapshots (required by timeline action 1)";
    assert_eq!(refusal(&snapshot).as_deref(), Some(why));
    assert!(Simulation::<Probing>::new().run(with(&acts), &Settings::default()).is_err());
}

//! Acts on the traffic between nodes: by role, by number and by chance.

use crate::{MS, N1, Probe, Probing, RECEIVED, plan, run, run_for, times};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{
    Act, Direction, Interference, MessagePick, Messages, Nth, Plan, Target, Traffic,
};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{Keep, Shape, What};

/// From 20 ms on n1 leads, and sends to n2 and n3 every 20 ms.
pub(super) fn leads_and_sends(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if probe.node.0 != 0 || !matches!(event, None | Some(Event::Timer(_))) {
        return;
    }
    effects.set_interval_timer(20 * MS);
    if event.is_some() {
        probe.role = Role::Leader;
        effects.send(NodeId(1), &0);
        effects.send(NodeId(2), &0);
    }
}

/// The messages between these nodes.
fn between(from: Target, to: Target, nth: Nth) -> Messages {
    let mut messages = Messages::default();
    (messages.from, messages.to, messages.nth) = (from, to, nth);
    messages
}

fn dropped(messages: Messages) -> Act {
    Act::Traffic(Traffic::Intercept(messages, Interference::Drop))
}

const N2: Target = Target::Nodes(0b010);
const DROPPED: What = What::Dropped(Kind::Other);

#[test]
fn messages_are_picked_by_the_roles_that_nodes_have_at_the_time_of_the_act() {
    let late = run(leads_and_sends, &[(50, dropped(between(Target::Leader, N2, Nth::Every)))]);
    assert_eq!(times(&late, 1, RECEIVED)[..2], [30, 50], "those that were sent before still arrive");
    assert_eq!((times(&late, 1, RECEIVED).len(), times(&late, 0, DROPPED)[0]), (2, 60));
    assert!(times(&late, 2, RECEIVED).len() > 10, "the others get all of them");
    let follower = run(leads_and_sends, &[(50, dropped(between(N2, Target::All, Nth::Every)))]);
    assert!(times(&follower, 0, DROPPED).is_empty(), "n2 sends nothing");
}

#[test]
fn a_copy_can_arrive_while_the_message_stays() {
    let mut first = between(Target::All, N2, Nth::Only(1));
    first.kind = None;
    let hold = Act::Intercept(
        MessagePick { kind: None, from: u64::MAX, to: 0b010, term: None, nth: None },
        Interference::Hold,
    );
    let verdict = run(
        leads_and_sends,
        &[
            (5, hold),
            (50, Act::Traffic(Traffic::DeliverCopy(first))),
            (60, Act::Traffic(Traffic::Deliver(first))),
        ],
    );
    assert_eq!(times(&verdict, 1, RECEIVED), [50, 60]);
}

#[test]
fn an_interval_timer_can_run_out_early() {
    let early = run(leads_and_sends, &[(7, Act::Traffic(Traffic::Heartbeat(N1)))]);
    assert_eq!(times(&early, 1, RECEIVED)[..2], [17, 37]);
    let not_set = run(leads_and_sends, &[(7, Act::Traffic(Traffic::Heartbeat(N2)))]);
    assert_eq!(times(&not_set, 1, RECEIVED)[..2], [30, 50]);
}

#[test]
fn an_act_on_messages_waits_until_a_node_has_the_role() {
    let early = run(leads_and_sends, &[(5, dropped(between(Target::Leader, Target::All, Nth::Every)))]);
    // n1 leads from its first messages on, and these are sent before anything can be done to them.
    assert_eq!((times(&early, 1, RECEIVED), times(&early, 0, DROPPED)[0]), (vec![30], 40));
    let never = run(leads_and_sends, &[(5, dropped(between(Target::Candidate, Target::All, Nth::Every)))]);
    let undone = never.expected.iter().find(|expected| expected.what.contains("timeline")).unwrap();
    assert!(
        !undone.held && undone.measured.starts_with("timeline action 1 never ran: no node or message"),
        "{undone:?}"
    );
}

#[test]
fn all_messages_from_a_certain_one_on_can_be_picked() {
    let acts = [(0, dropped(between(Target::All, N2, Nth::From(3))), Some(130))];
    let verdict = run_for(&mut Simulation::<Probing>::new(), leads_and_sends, &acts);
    assert_eq!(times(&verdict, 1, RECEIVED)[..3], [30, 50, 150]);
}

fn delivered(to: Target, nth: Nth) -> Act {
    Act::Traffic(Traffic::Deliver(between(Target::All, to, nth)))
}

/// When n2 and n3 receive messages before 130 ms.
fn received(acts: &[(u64, Act)]) -> [Vec<u64>; 2] {
    let verdict = run(leads_and_sends, acts);
    [1, 2].map(|node| times(&verdict, node, RECEIVED).into_iter().filter(|time| *time < 130).collect())
}

#[test]
fn one_of_the_held_messages_can_be_delivered_before_the_others() {
    let hold = Act::Intercept(
        MessagePick { kind: None, from: u64::MAX, to: 0b010, term: None, nth: None },
        Interference::Hold,
    );
    let clog = Act::Clog(N2, Direction::In);
    for holds in [hold, clog] {
        let acts = [
            (5, holds),
            (65, delivered(N2, Nth::Only(2))),
            (66, delivered(N2, Nth::From(2))),
            (90, Act::Release),
        ];
        // Those of 20, 40 and 60 ms are held. The second one comes first, then the last, and then the first.
        let [n2, n3] = received(&acts);
        assert_eq!(n2[..2], [65, 66], "{n2:?}");
        assert!(n2[2..].iter().all(|time| *time >= 90), "{n2:?}");
        assert_eq!((n2.len(), n3), (5, vec![30, 50, 70, 90, 110]), "each of them comes once");
    }
}

#[test]
fn a_message_on_its_way_can_be_delivered_at_once() {
    assert_eq!(
        received(&[(43, delivered(N2, Nth::Every))]),
        [vec![30, 43, 70, 90, 110], vec![30, 50, 70, 90, 110]]
    );
    let waits = received(&[(3, delivered(Target::Nodes(0b100), Nth::Every))]);
    assert_eq!(waits, [vec![30, 50, 70, 90, 110], vec![20, 50, 70, 90, 110]], "it waits until there is one");
}

#[test]
fn halves_are_drawn_for_each_seed_and_reach_only_themselves() {
    let mut halves = Vec::new();
    for seed in 0..20 {
        let plan = Plan {
            seed,
            nodes: 5,
            ..plan(leads_and_sends, &[(50, Act::Traffic(Traffic::Halve), Some(100))])
        };
        let settings = Settings { keep: Keep::All, max_events: 100_000, ..Settings::default() };
        let verdict = Simulation::<Probing>::new().run(plan, &settings).unwrap();
        let cut =
            verdict.trace.iter().find(|record| record.what == What::Partitioned(Shape::Groups)).unwrap();
        let half = |node: u32| cut.a >> node & 1;
        assert_eq!(cut.a.count_ones(), 2, "two of five, and the rest");
        for node in [1, 2] {
            let heard = times(&verdict, node, RECEIVED).contains(&90);
            assert_eq!(heard, half(0) == half(node.into()), "n1 reaches its own half: {:b}", cut.a);
        }
        assert!(times(&verdict, 1, RECEIVED).contains(&170), "the partition ends");
        halves.push(cut.a);
    }
    halves.sort_unstable();
    halves.dedup();
    assert!(halves.len() > 5, "{halves:?}");
}

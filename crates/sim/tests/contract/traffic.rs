//! Actions that select messages by node role, by position or at random.

use crate::{MS, N1, Probe, ProbeSystem, RECEIVED, plan, run, run_with_durations, times};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{
    Action, Direction, Interference, MessageFilter, MessageSelector, Nth, Plan, Target, TrafficAction,
};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{Keep, RecordKind, Shape};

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

/// Selects the messages between these nodes.
fn messages_between(from: Target, to: Target, nth: Nth) -> MessageSelector {
    let mut messages = MessageSelector::default();
    (messages.from, messages.to, messages.nth) = (from, to, nth);
    messages
}

fn drop_action(messages: MessageSelector) -> Action {
    Action::Traffic(TrafficAction::Intercept(messages, Interference::Drop))
}

const N2: Target = Target::Nodes(0b010);
const DROPPED: RecordKind = RecordKind::Dropped(Kind::Other);

#[test]
fn intercept_resolves_node_roles_when_the_action_runs() {
    let after_election =
        run(leads_and_sends, &[(50, drop_action(messages_between(Target::Leader, N2, Nth::Every)))]);
    assert_eq!(
        times(&after_election, 1, RECEIVED)[..2],
        [30, 50],
        "those that were sent before still arrive"
    );
    assert_eq!((times(&after_election, 1, RECEIVED).len(), times(&after_election, 0, DROPPED)[0]), (2, 60));
    assert!(times(&after_election, 2, RECEIVED).len() > 10, "the others get all of them");
    let follower = run(leads_and_sends, &[(50, drop_action(messages_between(N2, Target::All, Nth::Every)))]);
    assert!(times(&follower, 0, DROPPED).is_empty(), "n2 sends nothing");
}

#[test]
fn deliver_copy_leaves_the_original_message_held() {
    let mut first = messages_between(Target::All, N2, Nth::Only(1));
    first.kind = None;
    let hold = Action::Intercept(
        MessageFilter { kind: None, from: u64::MAX, to: 0b010, term: None, nth: None },
        Interference::Hold,
    );
    let verdict = run(
        leads_and_sends,
        &[
            (5, hold),
            (50, Action::Traffic(TrafficAction::DeliverCopy(first))),
            (60, Action::Traffic(TrafficAction::Deliver(first))),
        ],
    );
    assert_eq!(times(&verdict, 1, RECEIVED), [50, 60]);
}

#[test]
fn heartbeat_action_fires_a_pending_interval_timer_early() {
    let early = run(leads_and_sends, &[(7, Action::Traffic(TrafficAction::Heartbeat(N1)))]);
    assert_eq!(times(&early, 1, RECEIVED)[..2], [17, 37]);
    let not_set = run(leads_and_sends, &[(7, Action::Traffic(TrafficAction::Heartbeat(N2)))]);
    assert_eq!(times(&not_set, 1, RECEIVED)[..2], [30, 50]);
}

#[test]
fn intercept_waits_until_a_node_has_the_role() {
    let early =
        run(leads_and_sends, &[(5, drop_action(messages_between(Target::Leader, Target::All, Nth::Every)))]);
    // n1 becomes leader in the step that sends its first messages, so the action cannot affect those.
    assert_eq!((times(&early, 1, RECEIVED), times(&early, 0, DROPPED)[0]), (vec![30], 40));
    let unmatched = run(
        leads_and_sends,
        &[(5, drop_action(messages_between(Target::Candidate, Target::All, Nth::Every)))],
    );
    let unmet = unmatched.expected.iter().find(|expected| expected.what.contains("timeline")).unwrap();
    assert!(
        !unmet.held && unmet.measured.starts_with("timeline action 1 never ran: no node or message"),
        "{unmet:?}"
    );
}

#[test]
fn intercept_can_select_all_messages_from_the_nth() {
    let actions = [(0, drop_action(messages_between(Target::All, N2, Nth::From(3))), Some(130))];
    let verdict = run_with_durations(&mut Simulation::<ProbeSystem>::new(), leads_and_sends, &actions);
    assert_eq!(times(&verdict, 1, RECEIVED)[..3], [30, 50, 150]);
}

fn deliver_action(to: Target, nth: Nth) -> Action {
    Action::Traffic(TrafficAction::Deliver(messages_between(Target::All, to, nth)))
}

/// When n2 and n3 receive messages before 130 ms.
fn receive_times(actions: &[(u64, Action)]) -> [Vec<u64>; 2] {
    let verdict = run(leads_and_sends, actions);
    [1, 2].map(|node| times(&verdict, node, RECEIVED).into_iter().filter(|time| *time < 130).collect())
}

#[test]
fn one_of_the_held_messages_can_be_delivered_before_the_others() {
    let hold = Action::Intercept(
        MessageFilter { kind: None, from: u64::MAX, to: 0b010, term: None, nth: None },
        Interference::Hold,
    );
    let clog = Action::Clog(N2, Direction::In);
    for blocker in [hold, clog] {
        let actions = [
            (5, blocker),
            (65, deliver_action(N2, Nth::Only(2))),
            (66, deliver_action(N2, Nth::From(2))),
            (90, Action::Release),
        ];
        // The messages sent at 20, 40 and 60 ms are held. They arrive in the order second, third, first.
        let [n2, n3] = receive_times(&actions);
        assert_eq!(n2[..2], [65, 66], "{n2:?}");
        assert!(n2[2..].iter().all(|time| *time >= 90), "{n2:?}");
        assert_eq!((n2.len(), n3), (5, vec![30, 50, 70, 90, 110]), "each of them comes once");
    }
}

#[test]
fn in_flight_message_can_be_delivered_immediately() {
    assert_eq!(
        receive_times(&[(43, deliver_action(N2, Nth::Every))]),
        [vec![30, 43, 70, 90, 110], vec![30, 50, 70, 90, 110]]
    );
    let deferred = receive_times(&[(3, deliver_action(Target::Nodes(0b100), Nth::Every))]);
    assert_eq!(
        deferred,
        [vec![30, 50, 70, 90, 110], vec![20, 50, 70, 90, 110]],
        "it waits until there is one"
    );
}

#[test]
fn halve_partitions_the_cluster_differently_per_seed() {
    let mut halves = Vec::new();
    for seed in 0..20 {
        let plan = Plan {
            seed,
            nodes: 5,
            ..plan(leads_and_sends, &[(50, Action::Traffic(TrafficAction::Halve), Some(100))])
        };
        let settings = Settings { keep: Keep::All, max_events: 100_000, ..Settings::default() };
        let verdict = Simulation::<ProbeSystem>::new().run(plan, &settings).unwrap();
        let cut = verdict
            .trace
            .iter()
            .find(|record| record.what == RecordKind::Partitioned(Shape::Groups))
            .unwrap();
        let side = |node: u32| cut.a >> node & 1;
        assert_eq!(cut.a.count_ones(), 2, "two of five, and the rest");
        for node in [1, 2] {
            let was_received = times(&verdict, node, RECEIVED).contains(&90);
            assert_eq!(was_received, side(0) == side(node.into()), "n1 reaches its own half: {:b}", cut.a);
        }
        assert!(times(&verdict, 1, RECEIVED).contains(&170), "the partition ends");
        halves.push(cut.a);
    }
    halves.sort_unstable();
    halves.dedup();
    assert!(halves.len() > 5, "{halves:?}");
}

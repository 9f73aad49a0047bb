//! Tests of scenario actions that select messages by the role of a node, by their position in the
//! order of sending, or at random.

use crate::{
    MS, NODE_1, RECEIVED_RECORD, ScriptedNode, ScriptedSystem, run_script, run_with_durations, script_plan,
    trace_times_ms,
};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{
    Action, Direction, Interference, MessageFilter, MessageSelector, Nth, Plan, Target,
};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{PartitionShape, RecordKind, TraceRetention};

/// From 20 ms on, n1 is leader and sends a message to n2 and to n3 every 20 ms.
pub(super) fn leads_and_sends(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if node.id.0 != 0 || !matches!(event, None | Some(Event::Timer(_))) {
        return;
    }
    effects.set_interval_timer(20 * MS);
    if event.is_some() {
        node.role = Role::Leader;
        effects.send(NodeId(1), &0);
        effects.send(NodeId(2), &0);
    }
}

/// Builds a selector for the `nth` messages that are sent from `from` to `to`.
fn messages_between(from: Target, to: Target, nth: Nth) -> MessageSelector {
    let mut selector = MessageSelector::default();
    (selector.from, selector.to, selector.nth) = (from, to, nth);
    selector
}

fn drop_action(selector: MessageSelector) -> Action {
    Action::Intercept(selector, Interference::Drop)
}

const NODE_2: Target = Target::Nodes(0b010);
const DROPPED_RECORD: RecordKind = RecordKind::Dropped(Kind::Other);

#[test]
fn message_filter_resolves_node_roles_when_the_fault_is_injected() {
    let leader_drop_run = run_script(
        leads_and_sends,
        &[(50, drop_action(messages_between(Target::Leader, NODE_2, Nth::Every)))],
    );
    assert_eq!(
        trace_times_ms(&leader_drop_run, 1, RECEIVED_RECORD)[..2],
        [30, 50],
        "those that were sent before still arrive"
    );
    assert_eq!(
        (
            trace_times_ms(&leader_drop_run, 1, RECEIVED_RECORD).len(),
            trace_times_ms(&leader_drop_run, 0, DROPPED_RECORD)[0]
        ),
        (2, 60)
    );
    assert!(trace_times_ms(&leader_drop_run, 2, RECEIVED_RECORD).len() > 10, "the others get all of them");
    let follower_drop_run =
        run_script(leads_and_sends, &[(50, drop_action(messages_between(NODE_2, Target::All, Nth::Every)))]);
    assert!(trace_times_ms(&follower_drop_run, 0, DROPPED_RECORD).is_empty(), "n2 sends nothing");
}

#[test]
fn delivering_a_copy_of_a_held_message_leaves_the_original_held() {
    let mut first_message = messages_between(Target::All, NODE_2, Nth::Only(1));
    first_message.kind = None;
    let hold_action = Action::Intercept(
        MessageFilter { kind: None, from: u64::MAX, to: 0b010, term: None, nth: None }.into(),
        Interference::Hold,
    );
    let verdict = run_script(
        leads_and_sends,
        &[(5, hold_action), (50, Action::DeliverCopy(first_message)), (60, Action::Deliver(first_message))],
    );
    assert_eq!(trace_times_ms(&verdict, 1, RECEIVED_RECORD), [50, 60]);
}

#[test]
fn forced_heartbeat_fires_the_nodes_interval_timer_early() {
    let early_heartbeat_run = run_script(leads_and_sends, &[(7, Action::Heartbeat(NODE_1))]);
    assert_eq!(trace_times_ms(&early_heartbeat_run, 1, RECEIVED_RECORD)[..2], [17, 37]);
    let no_timer_run = run_script(leads_and_sends, &[(7, Action::Heartbeat(NODE_2))]);
    assert_eq!(trace_times_ms(&no_timer_run, 1, RECEIVED_RECORD)[..2], [30, 50]);
}

#[test]
fn message_drop_fault_waits_until_a_node_has_the_selected_role() {
    let before_election_run = run_script(
        leads_and_sends,
        &[(5, drop_action(messages_between(Target::Leader, Target::All, Nth::Every)))],
    );
    // n1 becomes leader in the same step in which it sends its first messages. The drop fault starts
    // after that step, so those first messages are delivered.
    assert_eq!(
        (
            trace_times_ms(&before_election_run, 1, RECEIVED_RECORD),
            trace_times_ms(&before_election_run, 0, DROPPED_RECORD)[0]
        ),
        (vec![30], 40)
    );
    let no_candidate_run = run_script(
        leads_and_sends,
        &[(5, drop_action(messages_between(Target::Candidate, Target::All, Nth::Every)))],
    );
    let unmet_expectation =
        no_candidate_run.expected.iter().find(|expectation| expectation.what.contains("timeline")).unwrap();
    assert!(
        !unmet_expectation.held
            && unmet_expectation.measured.starts_with("timeline action 1 never ran: no node or message"),
        "{unmet_expectation:?}"
    );
}

#[test]
fn message_drop_fault_can_start_at_the_nth_matching_message() {
    let actions = [(0, drop_action(messages_between(Target::All, NODE_2, Nth::From(3))), Some(130))];
    let verdict = run_with_durations(&mut Simulation::<ScriptedSystem>::new(), leads_and_sends, &actions);
    assert_eq!(trace_times_ms(&verdict, 1, RECEIVED_RECORD)[..3], [30, 50, 150]);
}

fn deliver_action(to: Target, nth: Nth) -> Action {
    Action::Deliver(messages_between(Target::All, to, nth))
}

/// The times in milliseconds at which n2 and n3 receive messages, up to 130 ms.
fn receive_times(actions: &[(u64, Action)]) -> [Vec<u64>; 2] {
    let verdict = run_script(leads_and_sends, actions);
    [1, 2].map(|node| {
        trace_times_ms(&verdict, node, RECEIVED_RECORD).into_iter().filter(|time_ms| *time_ms < 130).collect()
    })
}

#[test]
fn held_messages_can_be_delivered_out_of_order() {
    let hold_action = Action::Intercept(
        MessageFilter { kind: None, from: u64::MAX, to: 0b010, term: None, nth: None }.into(),
        Interference::Hold,
    );
    let clog_action = Action::Clog(NODE_2, Direction::In);
    for blocking_action in [hold_action, clog_action] {
        let actions = [
            (5, blocking_action),
            (65, deliver_action(NODE_2, Nth::Only(2))),
            (66, deliver_action(NODE_2, Nth::From(2))),
            (90, Action::Release),
        ];
        // The messages sent at 20, 40 and 60 ms are held. They arrive in the order second, third, first.
        let [n2_times, n3_times] = receive_times(&actions);
        assert_eq!(n2_times[..2], [65, 66], "{n2_times:?}");
        assert!(n2_times[2..].iter().all(|time_ms| *time_ms >= 90), "{n2_times:?}");
        assert_eq!((n2_times.len(), n3_times), (5, vec![30, 50, 70, 90, 110]), "each of them comes once");
    }
}

#[test]
fn in_flight_message_can_be_delivered_immediately() {
    assert_eq!(
        receive_times(&[(43, deliver_action(NODE_2, Nth::Every))]),
        [vec![30, 43, 70, 90, 110], vec![30, 50, 70, 90, 110]]
    );
    let deferred_delivery_times = receive_times(&[(3, deliver_action(Target::Nodes(0b100), Nth::Every))]);
    assert_eq!(
        deferred_delivery_times,
        [vec![30, 50, 70, 90, 110], vec![20, 50, 70, 90, 110]],
        "it waits until there is one"
    );
}

#[test]
fn partition_into_random_halves_differs_between_seeds() {
    let mut partition_masks = Vec::new();
    for seed in 0..20 {
        let plan = Plan { seed, nodes: 5, ..script_plan(leads_and_sends, &[(50, Action::Halve, Some(100))]) };
        let settings = Settings { keep: TraceRetention::All, max_events: 100_000, ..Settings::default() };
        let verdict = Simulation::<ScriptedSystem>::new().run(plan, &settings).unwrap();
        let partition_record = verdict
            .trace
            .iter()
            .find(|record| record.what == RecordKind::Partitioned(PartitionShape::Groups))
            .unwrap();
        let partition_side = |node: u32| partition_record.a >> node & 1;
        assert_eq!(partition_record.a.count_ones(), 2, "two of five, and the rest");
        for node in [1, 2] {
            let was_received = trace_times_ms(&verdict, node, RECEIVED_RECORD).contains(&90);
            assert_eq!(
                was_received,
                partition_side(0) == partition_side(node.into()),
                "n1 reaches its own half: {:b}",
                partition_record.a
            );
        }
        assert!(trace_times_ms(&verdict, 1, RECEIVED_RECORD).contains(&170), "the partition ends");
        partition_masks.push(partition_record.a);
    }
    partition_masks.sort_unstable();
    partition_masks.dedup();
    assert!(partition_masks.len() > 5, "{partition_masks:?}");
}

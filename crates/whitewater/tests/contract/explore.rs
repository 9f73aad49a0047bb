//! Tests of exhaustive state exploration for a system that provides no state fingerprints. The explorer
//! then identifies a node's state by the events that the node has handled.

use crate::{ScriptedNode, ScriptedSystem, script_plan};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use whitewater_check::types::NodeId;
use whitewater_sim::effects::Effects;
use whitewater_sim::explore::{Bounds, Choice, ExploreEvent, Explorer, Granularity};
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Simulation};

/// On an election timeout, a node sends a message to the next node in the ring. The receiver forwards
/// the message one more hop.
pub(super) fn forwards_once(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    let next_node = NodeId((node.id.0 + 1) % 3);
    match event {
        None => effects.set_election_timer(),
        Some(Event::Timer(_)) => effects.send(next_node, &1),
        Some(Event::Message { message: 1, .. }) => effects.send(next_node, &2),
        Some(_) => {}
    }
}

static GLOBAL_EVENT_COUNT: AtomicU64 = AtomicU64::new(0);

/// A nondeterministic version of `forwards_once`: uses a global counter to ignore every second event.
pub(super) fn forwards_nondeterministically(
    node: &mut ScriptedNode,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, ScriptedNode>,
) {
    if event.is_none() || GLOBAL_EVENT_COUNT.fetch_add(1, Ordering::Relaxed).is_multiple_of(2) {
        forwards_once(node, event, effects);
    }
}

const EXPLORATION_BOUNDS: Bounds =
    Bounds { timeouts: 2, heartbeats: 0, requests: 0, crashes: 0, copies: None };

/// Counts the cluster states that the explorer can reach, by depth-first search.
fn count_reachable_states(explorer: &mut dyn Explorer) -> Result<usize, String> {
    let (mut visited_states, mut paths_to_explore) =
        (BTreeSet::from([explorer.fingerprint()]), vec![Vec::<Choice>::new()]);
    while let Some(path) = paths_to_explore.pop() {
        explorer.go(0, &path);
        explorer.judge().map_err(|explore_error| explore_error.0)?;
        let mut visit_successor = |choice, fingerprint| {
            if visited_states.insert(fingerprint) {
                paths_to_explore.push([&path[..], &[choice]].concat());
            }
        };
        explorer.look_ahead(&mut visit_successor).map_err(|explore_error| explore_error.0)?;
    }
    Ok(visited_states.len())
}

#[test]
fn equivalent_interleavings_count_as_one_state() {
    let simulation = Simulation::<ScriptedSystem>::new();
    let mut explorer = simulation
        .explorer(&script_plan(forwards_once, &[]), EXPLORATION_BOUNDS, Granularity::Changes)
        .unwrap()
        .unwrap();
    assert!(!explorer.repeats_messages(), "without fingerprints each message comes once");
    assert_eq!(count_reachable_states(explorer.as_mut()), Ok(reference_state_count()));
}

/// Counts the reachable states with a reference model, in which a node's state is its event history
/// as a string (`t` stands for the node's own election timeout). A message in flight is a pair of the
/// receiver and a string, which holds the sender's history followed by the payload.
fn reference_state_count() -> usize {
    type ModelState = ([String; 3], Vec<(usize, String)>);
    let initial_state: ModelState = Default::default();
    let (mut visited_states, mut frontier) = (BTreeSet::from([initial_state.clone()]), vec![initial_state]);
    while let Some((node_histories, in_flight)) = frontier.pop() {
        let fired_timer_count = node_histories.iter().filter(|history| history.contains('t')).count();
        let timeout_events = (0..3)
            .filter(|node| fired_timer_count < 2 && !node_histories[*node].contains('t'))
            .map(|node| (node, "t".to_owned(), None));
        let arrival_events = in_flight
            .iter()
            .enumerate()
            .map(|(position, (to, message_text))| (*to, format!("({message_text})"), Some(position)));
        for (node, event, delivered_message_index) in timeout_events.chain(arrival_events) {
            let (mut node_histories, mut in_flight) = (node_histories.clone(), in_flight.clone());
            node_histories[node] += &event;
            delivered_message_index.map(|position| in_flight.remove(position));
            let payload = if event == "t" { Some(1) } else { event.ends_with("1)").then_some(2) };
            in_flight.extend(payload.map(|payload| {
                ((node + 1) % 3, format!("{node}{}{payload}", node_histories[node].replace('t', "T")))
            }));
            in_flight.sort();
            if visited_states.insert((node_histories.clone(), in_flight.clone())) {
                frontier.push((node_histories, in_flight));
            }
        }
    }
    visited_states.len()
}

#[test]
fn explored_event_sequence_converts_to_a_scenario_timeline() {
    let simulation = Simulation::<ScriptedSystem>::new();
    let mut explorer = simulation
        .explorer(&script_plan(forwards_once, &[]), EXPLORATION_BOUNDS, Granularity::Events)
        .unwrap()
        .unwrap();
    let choice_without_crash = |event| Choice { happens: event, crash_after: 0 };
    explorer.go(
        0,
        &[
            choice_without_crash(ExploreEvent::Timeout(NodeId(2))),
            choice_without_crash(ExploreEvent::Arrives(0)),
        ],
    );
    let action_descriptions: Vec<String> =
        explorer.scenario().timeline.iter().map(|timeline_entry| timeline_entry.action.describe(0)).collect();
    assert_eq!(
        action_descriptions,
        [
            "hold every message",
            "trigger an election timeout on n3",
            "deliver every message from n3 to n1 of term 1 now"
        ]
    );
}

#[test]
fn explorer_rejects_a_nondeterministic_node() {
    let simulation = Simulation::<ScriptedSystem>::new();
    let mut explorer = simulation
        .explorer(&script_plan(forwards_nondeterministically, &[]), EXPLORATION_BOUNDS, Granularity::Events)
        .unwrap()
        .unwrap();
    let explore_error = count_reachable_states(explorer.as_mut()).expect_err("it does not do the same twice");
    assert!(explore_error.contains("not always in the same state"), "{explore_error}");
}

//! Exploring a system without state fingerprints: a node's state is identified by the events it has handled.

use crate::{Probe, ProbeSystem, plan};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use whitewater_check::types::NodeId;
use whitewater_sim::effects::Effects;
use whitewater_sim::explore::{Bounds, Choice, ExploreEvent, Explorer, Granularity};
use whitewater_sim::replica::Event;
use whitewater_sim::run::{Runner, Simulation};

/// On an election timeout, each node sends a message to the next node, which forwards it once.
pub(super) fn forwards_once(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    let next = NodeId((probe.node.0 + 1) % 3);
    match event {
        None => effects.set_election_timer(),
        Some(Event::Timer(_)) => effects.send(next, &1),
        Some(Event::Message { message: 1, .. }) => effects.send(next, &2),
        Some(_) => {}
    }
}

static EVENT_COUNT: AtomicU64 = AtomicU64::new(0);

/// Like `forwards_once`, but nondeterministic: it ignores every other event, using a global counter.
pub(super) fn nondeterministic(
    probe: &mut Probe,
    event: Option<Event<'_, u64>>,
    effects: &mut Effects<'_, Probe>,
) {
    if event.is_none() || EVENT_COUNT.fetch_add(1, Ordering::Relaxed).is_multiple_of(2) {
        forwards_once(probe, event, effects);
    }
}

const BOUNDS: Bounds = Bounds { timeouts: 2, heartbeats: 0, requests: 0, crashes: 0, copies: None };

/// Counts the reachable states.
fn count_states(explorer: &mut dyn Explorer) -> Result<usize, String> {
    let (mut visited, mut paths) = (BTreeSet::from([explorer.fingerprint()]), vec![Vec::<Choice>::new()]);
    while let Some(path) = paths.pop() {
        explorer.go(0, &path);
        explorer.judge().map_err(|refusal| refusal.0)?;
        let mut visit = |choice, fingerprint| {
            if visited.insert(fingerprint) {
                paths.push([&path[..], &[choice]].concat());
            }
        };
        explorer.look_ahead(&mut visit).map_err(|refusal| refusal.0)?;
    }
    Ok(visited.len())
}

#[test]
fn equivalent_interleavings_count_as_one_state() {
    let simulation = Simulation::<ProbeSystem>::new();
    let mut explorer =
        simulation.explorer(&plan(forwards_once, &[]), BOUNDS, Granularity::Changes).unwrap().unwrap();
    assert!(!explorer.repeats_messages(), "without fingerprints each message comes once");
    assert_eq!(count_states(explorer.as_mut()), Ok(reference_state_count()));
}

/// Counts the states with a reference model that stores each node's full event history. A message is
/// a receiver and a text: the sender's history followed by the value. `t` is the node's own timeout.
fn reference_state_count() -> usize {
    type State = ([String; 3], Vec<(usize, String)>);
    let initial: State = Default::default();
    let (mut visited, mut frontier) = (BTreeSet::from([initial.clone()]), vec![initial]);
    while let Some((nodes, in_flight)) = frontier.pop() {
        let timers = nodes.iter().filter(|history| history.contains('t')).count();
        let timeouts = (0..3)
            .filter(|node| timers < 2 && !nodes[*node].contains('t'))
            .map(|node| (node, "t".to_owned(), None));
        let arrivals =
            in_flight.iter().enumerate().map(|(index, (to, text))| (*to, format!("({text})"), Some(index)));
        for (node, event, arrived) in timeouts.chain(arrivals) {
            let (mut nodes, mut in_flight) = (nodes.clone(), in_flight.clone());
            nodes[node] += &event;
            arrived.map(|index| in_flight.remove(index));
            let value = if event == "t" { Some(1) } else { event.ends_with("1)").then_some(2) };
            in_flight
                .extend(value.map(|value| {
                    ((node + 1) % 3, format!("{node}{}{value}", nodes[node].replace('t', "T")))
                }));
            in_flight.sort();
            if visited.insert((nodes.clone(), in_flight.clone())) {
                frontier.push((nodes, in_flight));
            }
        }
    }
    visited.len()
}

#[test]
fn explored_path_converts_to_a_scenario() {
    let simulation = Simulation::<ProbeSystem>::new();
    let mut explorer =
        simulation.explorer(&plan(forwards_once, &[]), BOUNDS, Granularity::Events).unwrap().unwrap();
    let choice = |event| Choice { happens: event, crash_after: 0 };
    explorer.go(0, &[choice(ExploreEvent::Timeout(NodeId(2))), choice(ExploreEvent::Arrives(0))]);
    let actions: Vec<String> =
        explorer.scenario().timeline.iter().map(|entry| entry.act.describe(0)).collect();
    assert_eq!(
        actions,
        [
            "hold every message",
            "trigger an election timeout on n3",
            "deliver every message from n3 to n1 of term 1 now"
        ]
    );
}

#[test]
fn explorer_rejects_a_nondeterministic_node() {
    let simulation = Simulation::<ProbeSystem>::new();
    let mut explorer =
        simulation.explorer(&plan(nondeterministic, &[]), BOUNDS, Granularity::Events).unwrap().unwrap();
    let refusal = count_states(explorer.as_mut()).expect_err("it does not do the same twice");
    assert!(refusal.contains("not always in the same state"), "{refusal}");
}

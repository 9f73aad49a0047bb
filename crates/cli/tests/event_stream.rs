//! Tests that the `--events` export is complete. Every node's term, vote, log, commit index and role
//! are rebuilt from the events alone, and compared with the simulator's state throughout the run.

#![expect(clippy::disallowed_methods, reason = "tests compare the commands with plain runs")]

use serde_json::Value;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_campaign::batch::Overrides;
use whitewater_campaign::recording::record_with_contents;
use whitewater_campaign::seeds::SeedRange;
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::{Command, Entry, Index, NodeId, Term};
use whitewater_report::events::lines_with_state;
use whitewater_report::subject::{CommandOptions, Subject};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::{ClusterState, ProcessState};
use whitewater_sim::trace::TraceRetention;
use whitewater_systems::SYSTEMS;

/// A node's state, either reconstructed from the events or observed in the simulator.
#[derive(Clone, Debug, Default, PartialEq)]
struct NodeState {
    role: Role,
    term: Term,
    vote: Option<NodeId>,
    commit_index: Index,
    log: BTreeMap<Index, Entry>,
}

/// The state of each node in the simulator after `record_count` trace records. Nodes that are down
/// or in the middle of a step are omitted.
struct StateSample {
    record_count: usize,
    nodes: Vec<(NodeId, NodeState)>,
}

fn load_scenario(scenario_name: &str) -> Scenario {
    let path = format!("{}/../../scenarios/{scenario_name}.json", env!("CARGO_MANIFEST_DIR"));
    Scenario::parse(&path, &fs::read_to_string(&path).expect("it is there")).expect("it is a scenario")
}

fn built_in_runner() -> Box<dyn Runner> {
    let system = SYSTEMS.iter().find(|system| system.name == "whitewater").expect("it is listed");
    (system.runner)()
}

/// Simulates `plan` and samples the nodes' states directly from the simulator during the run. The
/// samples do not depend on the exported events, so they serve as the expected values.
fn sample_node_states(plan: Plan) -> Vec<StateSample> {
    let samples = Rc::new(RefCell::new(Vec::new()));
    let observer_samples = Rc::clone(&samples);
    let observer = move |cluster: &dyn ClusterState| {
        let nodes = (0..cluster.nodes()).map(NodeId);
        let is_between_steps = |node: &NodeId| {
            let ProcessState { up, blocked, step, .. } = cluster.server(*node);
            up && !blocked && step > 0
        };
        let sampled_nodes = nodes.filter(is_between_steps);
        let nodes = sampled_nodes.map(|node| (node, observed_state(cluster, node))).collect();
        observer_samples.borrow_mut().push(StateSample { record_count: cluster.noted(), nodes });
        ControlFlow::Continue(())
    };
    let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
    built_in_runner().watched(plan, &settings, Box::new(observer)).expect("it runs");
    samples.take()
}

fn observed_state(cluster: &dyn ClusterState, node: NodeId) -> NodeState {
    let Observation { role, term, commit_index, last_index, .. } = cluster.look(node);
    let indexed_entry = |index| (index, cluster.entry(node, index).expect("it is in the log"));
    // The built-in Raft node persists its vote in the step that grants it, and blocks until the write
    // is durable. The vote on disk is therefore the node's current vote.
    let hard_state = cluster.stored(node).hard_state;
    let vote = hard_state.vote.filter(|_| hard_state.term == term);
    NodeState {
        role,
        term,
        vote,
        commit_index,
        log: (cluster.covered(node) + 1..=last_index).map(indexed_entry).collect(),
    }
}

fn parse_u64(value: &Value) -> u64 {
    value.as_u64().unwrap_or_else(|| panic!("{value} is not a number"))
}

fn parse_node_id(value: &Value) -> Option<NodeId> {
    let node_number: u8 = value.as_str()?.strip_prefix('n')?.parse().expect("it is a node");
    Some(NodeId(node_number - 1))
}

fn parse_entry(value: &Value) -> Entry {
    let command = value.get("client").map(|client| {
        let client = u32::try_from(parse_u64(client)).expect("it is a client");
        Command::new(client - 1, parse_u64(&value["serial"]))
    });
    Entry { term: parse_u64(&value["term"]), command }
}

/// Applies an event to the reconstructed node states.
fn apply_event(nodes: &mut BTreeMap<NodeId, NodeState>, event: &Value) {
    let Some(id) = parse_node_id(&event["node"]) else { return };
    let Some(state_after) = event.get("after") else { return };
    let state = nodes.entry(id).or_default();
    state.role = match state_after["role"].as_str() {
        Some("leader") => Role::Leader,
        Some("candidate") => Role::Candidate,
        Some("follower") => Role::Follower,
        other => panic!("{other:?} is not a role"),
    };
    (state.term, state.vote) = (parse_u64(&state_after["term"]), parse_node_id(&state_after["voted_for"]));
    state.commit_index = parse_u64(&state_after["commit_index"]);
    if let Some(first_index) = state_after.get("log_from") {
        state.log.split_off(&parse_u64(first_index));
        let entries = state_after["log"].as_array().expect("it goes with `log_from`");
        state.log.extend((parse_u64(first_index)..).zip(entries.iter().map(parse_entry)));
    }
    state.log = state.log.split_off(&(parse_u64(&state_after["snapshot_index"]) + 1));
}

/// Asserts that the states reconstructed from a run's events match the simulator's. Returns the
/// number of events of each kind.
fn assert_events_reconstruct_state(scenario_name: &str, seed: u64) -> BTreeMap<String, usize> {
    let scenario = load_scenario(scenario_name);
    let plan = scenario.plan(seed);
    let (verdict, recording) =
        record_with_contents(built_in_runner().as_mut(), plan.clone(), &Settings::default())
            .expect("it runs");
    let options = CommandOptions {
        program: "whitewater".to_owned(),
        overrides: Overrides::default(),
        settings: Vec::new(),
        stop_early: false,
        judge: false,
    };
    let file = scenario_name.to_owned();
    let run_subject = Subject {
        name: file.clone(),
        file,
        scenario,
        seeds: SeedRange::single(seed),
        variant: None,
        is_required: false,
        fixed: false,
        asked: options,
    };
    let lines = lines_with_state(&run_subject, &verdict, &recording);
    let lines: Vec<Value> = lines.map(|line| serde_json::from_str(&line).expect("it is JSON")).collect();
    assert_eq!(lines[0]["not_observed"], Value::Array(Vec::new()));
    let events: Vec<&Value> = lines.iter().filter(|line| line["line"] == "event").collect();
    let (mut nodes, mut record_count, mut counts_by_kind) = (BTreeMap::new(), 0, BTreeMap::new());
    for sample in sample_node_states(plan) {
        for event in &events[record_count..sample.record_count] {
            apply_event(&mut nodes, event);
            *counts_by_kind.entry(event["what"].as_str().expect("it is a word").to_owned()).or_insert(0) += 1;
        }
        record_count = sample.record_count;
        for (node, simulator_state) in sample.nodes {
            assert_eq!(
                nodes[&node], simulator_state,
                "{scenario_name}, seed {seed}: {node} after {record_count} events"
            );
        }
    }
    counts_by_kind
}

#[test]
fn every_node_state_can_be_reconstructed_from_the_events() {
    let mut counts_by_kind: BTreeMap<String, usize> = BTreeMap::new();
    for (scenario_name, seeds) in [("campaign/small", 1..=12), ("campaign/snapshots", 1..=8)] {
        for (event_kind, count) in seeds.flat_map(|seed| assert_events_reconstruct_state(scenario_name, seed))
        {
            *counts_by_kind.entry(event_kind).or_default() += count;
        }
    }
    for event_kind in ["crashed", "truncated", "wrote_snapshot", "restored", "committed", "became"] {
        assert!(
            counts_by_kind.get(event_kind).is_some_and(|&count| count >= 10),
            "{event_kind} is too rare: {counts_by_kind:?}"
        );
    }
}

#[test]
fn recorded_messages_include_their_entries_and_commit_index() {
    let scenario = load_scenario("campaign/small");
    let (_, recording) =
        record_with_contents(built_in_runner().as_mut(), scenario.plan(3), &Settings::default())
            .expect("it runs");
    let (mut entry_count, mut commit_index_count) = (0, 0);
    for (index, record) in recording.trace().records().iter().enumerate() {
        let Some(message_content) = recording.content(index) else { continue };
        if let Some(entries) = &message_content.carries {
            assert_eq!(entries.len(), record.b as usize);
            entry_count += entries.len();
        }
        commit_index_count += usize::from(message_content.commit_index.is_some_and(|index| index > 0));
    }
    assert!(
        entry_count > 20 && commit_index_count > 20,
        "{entry_count} entries and {commit_index_count} commit indexes"
    );
}

//! `--events` says everything: from its lines alone, the term, the vote, the log, the commit index and the role of every
//! node are followed, and compared with what the world shows at each moment of the same run.

use serde_json::Value;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::ops::ControlFlow;
use std::rc::Rc;
use whitewater_campaign::batch::Overrides;
use whitewater_campaign::film::film_in_full;
use whitewater_campaign::seeds::SeedRange;
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::{Command, Entry, Index, NodeId, Term};
use whitewater_report::events::lines_in_full;
use whitewater_report::subject::{Asked, Subject};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::{Scene, Server};
use whitewater_sim::trace::Keep;
use whitewater_systems::SYSTEMS;

/// A node as the events tell it, or as the world shows it.
#[derive(Clone, Debug, Default, PartialEq)]
struct Node {
    role: Role,
    term: Term,
    vote: Option<NodeId>,
    commit_index: Index,
    log: BTreeMap<Index, Entry>,
}

/// What the world shows of the nodes after so many records. A node that is down or in the middle of a step is missing.
struct Sight {
    noted: usize,
    nodes: Vec<(NodeId, Node)>,
}

fn scenario(name: &str) -> Scenario {
    let path = format!("{}/../../scenarios/{name}.json", env!("CARGO_MANIFEST_DIR"));
    Scenario::parse(&path, &fs::read_to_string(&path).expect("it is there")).expect("it is a scenario")
}

fn runner() -> Box<dyn Runner> {
    let listed = SYSTEMS.iter().find(|listed| listed.name == "whitewater").expect("it is listed");
    (listed.runner)()
}

/// What a spectator sees, without any film.
fn sights(plan: Plan) -> Vec<Sight> {
    let sights = Rc::new(RefCell::new(Vec::new()));
    let seen = Rc::clone(&sights);
    let spectator = move |scene: &dyn Scene| {
        let nodes = (0..scene.nodes()).map(NodeId);
        let is_live = |node: &NodeId| {
            let Server { up, blocked, step, .. } = scene.server(*node);
            up && !blocked && step > 0
        };
        let live = nodes.filter(is_live);
        let nodes = live.map(|node| (node, shown(scene, node))).collect();
        seen.borrow_mut().push(Sight { noted: scene.noted(), nodes });
        ControlFlow::Continue(())
    };
    let settings = Settings { keep: Keep::All, ..Settings::default() };
    runner().watched(plan, &settings, Box::new(spectator)).expect("it runs");
    sights.take()
}

fn shown(scene: &dyn Scene, node: NodeId) -> Node {
    let Observation { role, term, commit_index, last_index, .. } = scene.look(node);
    let entry = |index| (index, scene.entry(node, index).expect("it is in the log"));
    // This node writes its vote in the step that gives it, and waits for the disk.
    let stored = scene.stored(node).hard_state;
    let vote = stored.vote.filter(|_| stored.term == term);
    Node { role, term, vote, commit_index, log: (scene.covered(node) + 1..=last_index).map(entry).collect() }
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_else(|| panic!("{value} is not a number"))
}

fn node(value: &Value) -> Option<NodeId> {
    let number: u8 = value.as_str()?.strip_prefix('n')?.parse().expect("it is a node");
    Some(NodeId(number - 1))
}

fn entry(value: &Value) -> Entry {
    let command = value.get("client").map(|client| {
        let client = u32::try_from(number(client)).expect("it is a client");
        Command::new(client - 1, number(&value["serial"]))
    });
    Entry { term: number(&value["term"]), command }
}

/// Follows an event.
fn follow(nodes: &mut BTreeMap<NodeId, Node>, event: &Value) {
    let Some(id) = node(&event["node"]) else { return };
    let Some(after) = event.get("after") else { return };
    let known = nodes.entry(id).or_default();
    known.role = match after["role"].as_str() {
        Some("leader") => Role::Leader,
        Some("candidate") => Role::Candidate,
        Some("follower") => Role::Follower,
        other => panic!("{other:?} is not a role"),
    };
    (known.term, known.vote) = (number(&after["term"]), node(&after["voted_for"]));
    known.commit_index = number(&after["commit_index"]);
    if let Some(from) = after.get("log_from") {
        known.log.split_off(&number(from));
        let entries = after["log"].as_array().expect("it goes with `log_from`");
        known.log.extend((number(from)..).zip(entries.iter().map(entry)));
    }
    known.log = known.log.split_off(&(number(&after["snapshot_index"]) + 1));
}

/// Follows a run and returns how many events there were of each kind.
fn followed(name: &str, seed: u64) -> BTreeMap<String, usize> {
    let scenario = scenario(name);
    let plan = scenario.plan(seed);
    let (verdict, film) =
        film_in_full(runner().as_mut(), plan.clone(), &Settings::default()).expect("it runs");
    let asked = Asked {
        program: "whitewater".to_owned(),
        overrides: Overrides::default(),
        settings: Vec::new(),
        stop_early: false,
        judge: false,
    };
    let file = name.to_owned();
    let subject =
        Subject { name: file.clone(), file, scenario, seeds: SeedRange::one(seed), fixed: false, asked };
    let lines = lines_in_full(&subject, &verdict, &film);
    let lines: Vec<Value> = lines.map(|line| serde_json::from_str(&line).expect("it is JSON")).collect();
    assert_eq!(lines[0]["not_observed"], Value::Array(Vec::new()));
    let events: Vec<&Value> = lines.iter().filter(|line| line["line"] == "event").collect();
    let (mut nodes, mut noted, mut kinds) = (BTreeMap::new(), 0, BTreeMap::new());
    for sight in sights(plan) {
        for event in &events[noted..sight.noted] {
            follow(&mut nodes, event);
            *kinds.entry(event["what"].as_str().expect("it is a word").to_owned()).or_insert(0) += 1;
        }
        noted = sight.noted;
        for (node, shown) in sight.nodes {
            assert_eq!(nodes[&node], shown, "{name}, seed {seed}: {node} after {noted} events");
        }
    }
    kinds
}

#[test]
fn every_state_of_every_node_follows_from_the_events() {
    let mut kinds: BTreeMap<String, usize> = BTreeMap::new();
    for (name, seeds) in [("campaign/small", 1..=12), ("campaign/snapshots", 1..=8)] {
        for (kind, count) in seeds.flat_map(|seed| followed(name, seed)) {
            *kinds.entry(kind).or_default() += count;
        }
    }
    for kind in ["crashed", "truncated", "wrote_snapshot", "restored", "committed", "became"] {
        assert!(kinds.get(kind).is_some_and(|&count| count >= 10), "{kind} is too rare: {kinds:?}");
    }
}

#[test]
fn messages_say_which_entries_they_carry_and_what_is_committed() {
    let scenario = scenario("campaign/small");
    let (_, film) = film_in_full(runner().as_mut(), scenario.plan(3), &Settings::default()).expect("it runs");
    let (mut carried, mut told) = (0, 0);
    for (place, record) in film.tape().records().iter().enumerate() {
        let Some(content) = film.content(place) else { continue };
        if let Some(entries) = &content.carries {
            assert_eq!(entries.len(), record.b as usize);
            carried += entries.len();
        }
        told += usize::from(content.commit_index.is_some_and(|index| index > 0));
    }
    assert!(carried > 20 && told > 20, "{carried} entries and {told} commit indexes");
}

//! Compares the search with random schedules within the same bounds and model. The schedules are ordinary
//! scenarios, built from the trace of their own run, so they share no code with the explorer.

use crate::explore::{LIMITS, search};
use whitewater_campaign::explore::{End, Limits, Search, explore};
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::chance::{Key, Purpose};
use whitewater_scenario::plan::{
    Act, Ask, CrashLeaves, Due, MessagePick, Plan, Target, TimelineAct, Timing, Traffic,
};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::explore::{Bounds, Grain};
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::{Keep, Record, What};
use whitewater_systems::bugs::BUGS;

const MS: Nanos = 1_000_000;
const SECOND: Nanos = 1_000 * MS;
const MAX_EVENTS: usize = 24;

/// A cluster in which nothing happens by itself.
fn quiet(search: &Search) -> Plan {
    let text = r#"{ "version": 1, "name": "quiet", "about": "Quiet.", "nodes": 3, "run_for": "1s",
        "settle": false, "network": { "latency": "0ms" }, "disk": { "sync": "0ms" },
        "timeline": [{ "at": "0ms", "do": { "hold": {} } }] }"#;
    let mut plan = Scenario::parse("quiet", text).expect("it is a scenario").plan(1);
    plan.disk.crash_leaves = CrashLeaves::Nothing;
    let timeout = 600 * SECOND;
    let timing =
        Timing { election_timeout_min: timeout, election_timeout_max: timeout, heartbeat: 60 * SECOND };
    Plan { nodes: search.plan.nodes, system: search.plan.system.clone(), timing, ..plan }
}

/// The events that can follow a trace, each with its node.
fn enabled(plan: &Plan, trace: &[Record], left: Bounds) -> Vec<(Target, Act)> {
    let mut events = Vec::new();
    for node in (0..plan.nodes).map(NodeId) {
        let own = trace.iter().filter(|record| record.node == node).map(|record| record.what);
        let last = own.rev().find(|what| matches!(what, What::Started | What::Crashed | What::Became(_)));
        let (is_up, leads) = (last != Some(What::Crashed), last == Some(What::Became(Role::Leader)));
        let target = Target::node(node);
        let mut add = |act, can: bool| events.extend(can.then_some((target, act)));
        add(Act::Restart(target), !is_up);
        add(Act::Crash(target), is_up && left.crashes > 0);
        add(Act::Timeout(target), is_up && !leads && left.timeouts > 0);
        add(Act::Traffic(Traffic::Heartbeat(target)), leads && left.heartbeats > 0);
        add(Act::Ask(target, 1, Ask::Put(0)), leads && left.requests > 0);
        let held = trace.iter().filter(|record| matches!(record.what, What::Held(_)) && record.peer == node);
        for nth in 1..=held.count() as u32 {
            let pick = MessagePick { kind: None, from: u64::MAX, to: node.bit(), term: None, nth: Some(nth) };
            add(Act::Traffic(Traffic::DeliverCopy(pick.into())), is_up);
        }
    }
    events
}

/// The number of events after which the schedule of this seed violates a safety property, if it does.
fn random_schedule(runner: &mut dyn Runner, mut plan: Plan, mut left: Bounds, seed: u64) -> Option<usize> {
    let (key, everyone) = (Key::new(seed, Purpose::Timeline, 0), Target::Nodes((1 << plan.nodes) - 1));
    for length in 0..=MAX_EVENTS {
        let verdict =
            runner.run(plan.clone(), &Settings { keep: Keep::All, ..Settings::default() }).expect("it runs");
        if verdict.violation.is_some() {
            return Some(length);
        }
        let draw = |address, limit: usize| key.draw2(length as u64, address) as usize % limit.max(1);
        let events = enabled(&plan, &verdict.trace, left);
        // Up to three draws favour new deliveries, which get a schedule further.
        let is_dull = |act: &Act| {
            matches!(act, Act::Crash(_) | Act::Timeout(_))
                || plan.timeline.iter().any(|done| done.act == *act)
        };
        let drawn = (0..=seed % 3).filter_map(|address| events.get(draw(address, events.len())));
        let (target, act) = drawn.min_by_key(|(_, act)| is_dull(act))?.clone();
        let mut acts = Vec::new();
        if matches!(act, Act::Timeout(_)) {
            left.timeouts -= 1;
            acts.push(Act::Jump(everyone, 601 * SECOND));
        } else if matches!(act, Act::Traffic(Traffic::Heartbeat(_))) {
            left.heartbeats -= 1;
            acts.push(Act::Jump(everyone, 61 * SECOND));
        }
        left.requests -= u8::from(matches!(act, Act::Ask(..)));
        left.crashes -= u8::from(matches!(act, Act::Crash(_)));
        if left.crashes > 0 && !matches!(act, Act::Crash(_) | Act::Restart(_)) && draw(8, 12) == 0 {
            left.crashes -= 1;
            acts.push(Act::CrashAfterEffects(target, 1 + draw(9, 4) as u32));
        }
        let due = Due::At((length as Nanos + 1) * MS);
        let timed = |act| TimelineAct { due: due.clone(), act, lasts: None, standing: false, note: None };
        plan.timeline.extend(acts.into_iter().chain([act]).map(timed));
    }
    None
}

/// Asserts that the search finds each bug that a random schedule finds, in no more events. Returns them.
fn cross_check(nodes: u8, bounds: [u8; 4], option: Option<&str>, seeds: u64) -> Vec<&'static str> {
    let mut found = Vec::new();
    for bug in BUGS.iter().filter(|bug| bug.properties != [Property::Progress]) {
        let mut search = search(Some(bug.name), bounds, Grain::Changes);
        search.plan.nodes = nodes;
        search.plan.system.options.extend(option.map(|name| (name.to_owned(), 1)));
        let (plan, mut runner) = (quiet(&search), (search.runner)());
        let run = |seed| random_schedule(runner.as_mut(), plan.clone(), search.bounds, seed);
        search.most = (0..seeds).filter_map(run).min();
        if let Some(length) = search.most {
            let (explored, _) = explore(&search, Limits { threads: 1, ..LIMITS }, None, &mut |_| true)
                .expect("it can be explored");
            assert_eq!(explored.end, End::Violated, "{} fails after {length} random events", bug.name);
            found.push(bug.name);
        }
    }
    found
}

#[test]
fn random_schedules_find_no_bug_that_the_search_misses() {
    let found = cross_check(3, [2, 0, 1, 1], None, 12);
    assert!(found.len() >= 5, "the random schedules are too weak to compare with: {found:?}");
}

#[test]
#[ignore = "takes minutes"]
#[expect(clippy::print_stdout, reason = "the result is a measurement")]
fn many_random_schedules_find_no_bug_that_the_search_misses() {
    for (nodes, bounds, option) in [
        (3, [2, 1, 1, 1], None),
        (3, [2, 0, 1, 1], Some("lease_reads")),
        (3, [2, 0, 1, 1], Some("snapshot_every")),
        (2, [3, 0, 1, 1], None),
        (3, [2, 0, 0, 1], Some("pre_vote")),
    ] {
        let found = cross_check(nodes, bounds, option, 400);
        println!("{nodes} nodes, {bounds:?}, {option:?}: both find {}: {found:?}", found.len());
    }
}

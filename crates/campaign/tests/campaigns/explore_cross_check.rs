//! Compares the search with random schedules within the same bounds and model. The schedules are ordinary
//! scenarios, built from the trace of their own run, so they share no code with the explorer.

use crate::explore::{LIMITS, new_search};
use whitewater_campaign::explore::{EndReason, Limits, Search, explore};
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::draws::{Key, Purpose};
use whitewater_scenario::plan::{
    Action, CrashMode, MessageFilter, Plan, ScriptedRequest, Target, TimelineEntry, Timing, TrafficAction,
    Trigger,
};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::explore::{Bounds, Granularity};
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::{Keep, Record, RecordKind};
use whitewater_systems::bugs::BUGS;

const MS: Nanos = 1_000_000;
const SECOND: Nanos = 1_000 * MS;
const MAX_EVENTS: usize = 24;

/// A plan in which no timer fires and no message is delivered unless the timeline says so.
fn scripted_plan(search: &Search) -> Plan {
    let text = r#"{ "version": 1, "name": "quiet", "about": "Quiet.", "nodes": 3, "run_for": "1s",
        "settle": false, "network": { "latency": "0ms" }, "disk": { "sync": "0ms" },
        "timeline": [{ "at": "0ms", "do": { "hold": {} } }] }"#;
    let mut plan = Scenario::parse("quiet", text).expect("it is a scenario").plan(1);
    plan.disk.crash_leaves = CrashMode::Nothing;
    let timeout = 600 * SECOND;
    let timing =
        Timing { election_timeout_min: timeout, election_timeout_max: timeout, heartbeat: 60 * SECOND };
    Plan { nodes: search.plan.nodes, system: search.plan.system.clone(), timing, ..plan }
}

/// The events that can follow a trace, each with its node.
fn enabled_events(plan: &Plan, trace: &[Record], remaining: Bounds) -> Vec<(Target, Action)> {
    let mut events = Vec::new();
    for node in (0..plan.nodes).map(NodeId) {
        let node_records = trace.iter().filter(|record| record.node == node).map(|record| record.what);
        let last_transition = node_records
            .rev()
            .find(|kind| matches!(kind, RecordKind::Started | RecordKind::Crashed | RecordKind::Became(_)));
        let (is_up, is_leader) = (
            last_transition != Some(RecordKind::Crashed),
            last_transition == Some(RecordKind::Became(Role::Leader)),
        );
        let target = Target::node(node);
        let mut add = |action, is_enabled: bool| events.extend(is_enabled.then_some((target, action)));
        add(Action::Restart(target), !is_up);
        add(Action::Crash(target), is_up && remaining.crashes > 0);
        add(Action::Timeout(target), is_up && !is_leader && remaining.timeouts > 0);
        add(Action::Traffic(TrafficAction::Heartbeat(target)), is_leader && remaining.heartbeats > 0);
        add(Action::Ask(target, 1, ScriptedRequest::Put(0)), is_leader && remaining.requests > 0);
        let held =
            trace.iter().filter(|record| matches!(record.what, RecordKind::Held(_)) && record.peer == node);
        for nth in 1..=held.count() as u32 {
            let selector =
                MessageFilter { kind: None, from: u64::MAX, to: node.bit(), term: None, nth: Some(nth) };
            add(Action::Traffic(TrafficAction::DeliverCopy(selector.into())), is_up);
        }
    }
    events
}

/// The number of events after which the schedule of this seed violates a safety property, if it does.
fn random_schedule(
    runner: &mut dyn Runner,
    mut plan: Plan,
    mut remaining: Bounds,
    seed: u64,
) -> Option<usize> {
    let (key, all_nodes) = (Key::new(seed, Purpose::Timeline, 0), Target::Nodes((1 << plan.nodes) - 1));
    for length in 0..=MAX_EVENTS {
        let verdict =
            runner.run(plan.clone(), &Settings { keep: Keep::All, ..Settings::default() }).expect("it runs");
        if verdict.violation.is_some() {
            return Some(length);
        }
        let draw = |address, limit: usize| key.draw_pair(length as u64, address) as usize % limit.max(1);
        let events = enabled_events(&plan, &verdict.trace, remaining);
        // Draw up to three events and prefer a new delivery, which is more likely to make progress.
        let is_low_priority = |action: &Action| {
            matches!(action, Action::Crash(_) | Action::Timeout(_))
                || plan.timeline.iter().any(|entry| entry.act == *action)
        };
        let candidates = (0..=seed % 3).filter_map(|address| events.get(draw(address, events.len())));
        let (target, action) = candidates.min_by_key(|(_, action)| is_low_priority(action))?.clone();
        let mut actions = Vec::new();
        if matches!(action, Action::Timeout(_)) {
            remaining.timeouts -= 1;
            actions.push(Action::Jump(all_nodes, 601 * SECOND));
        } else if matches!(action, Action::Traffic(TrafficAction::Heartbeat(_))) {
            remaining.heartbeats -= 1;
            actions.push(Action::Jump(all_nodes, 61 * SECOND));
        }
        remaining.requests -= u8::from(matches!(action, Action::Ask(..)));
        remaining.crashes -= u8::from(matches!(action, Action::Crash(_)));
        if remaining.crashes > 0
            && !matches!(action, Action::Crash(_) | Action::Restart(_))
            && draw(8, 12) == 0
        {
            remaining.crashes -= 1;
            actions.push(Action::CrashAfterEffects(target, 1 + draw(9, 4) as u32));
        }
        let due = Trigger::At((length as Nanos + 1) * MS);
        let to_entry = |action| TimelineEntry {
            due: due.clone(),
            act: action,
            lasts: None,
            standing: false,
            note: None,
        };
        plan.timeline.extend(actions.into_iter().chain([action]).map(to_entry));
    }
    None
}

/// Asserts that the search finds each bug that a random schedule finds, in no more events.
/// Returns the names of those bugs.
fn cross_check(nodes: u8, bounds: [u8; 4], option: Option<&str>, seeds: u64) -> Vec<&'static str> {
    let mut found_bugs = Vec::new();
    for bug in BUGS.iter().filter(|bug| bug.properties != [Property::Progress]) {
        let mut search = new_search(Some(bug.name), bounds, Granularity::Changes);
        search.plan.nodes = nodes;
        search.plan.system.options.extend(option.map(|name| (name.to_owned(), 1)));
        let (plan, mut runner) = (scripted_plan(&search), (search.runner)());
        let run = |seed| random_schedule(runner.as_mut(), plan.clone(), search.bounds, seed);
        search.most = (0..seeds).filter_map(run).min();
        if let Some(length) = search.most {
            let (result, _) = explore(&search, Limits { threads: 1, ..LIMITS }, None, &mut |_| true)
                .expect("it can be explored");
            assert_eq!(result.end, EndReason::Violated, "{} fails after {length} random events", bug.name);
            found_bugs.push(bug.name);
        }
    }
    found_bugs
}

#[test]
fn random_schedules_find_no_bug_that_the_search_misses() {
    let found_bugs = cross_check(3, [2, 0, 1, 1], None, 12);
    assert!(found_bugs.len() >= 5, "the random schedules are too weak to compare with: {found_bugs:?}");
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
        let found_bugs = cross_check(nodes, bounds, option, 400);
        println!("{nodes} nodes, {bounds:?}, {option:?}: both find {}: {found_bugs:?}", found_bugs.len());
    }
}

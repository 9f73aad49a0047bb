//! Cross-checks the exhaustive search against random schedules with the same bounds and fault model.
//! Each random schedule is an ordinary scenario, extended one event at a time from the trace of its
//! own run, so it shares no code with the search.

use crate::explore::{SEARCH_LIMITS, new_search};
use whitewater_campaign::explore::{EndReason, Limits, Search, explore};
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::draws::{Key, KeyPurpose};
use whitewater_scenario::plan::{
    Action, CrashMode, MessageFilter, Plan, ScriptedRequest, Target, TimelineEntry, Timing, Trigger,
};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::explore::{Bounds, Granularity};
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::{Record, RecordKind, TraceRetention};
use whitewater_systems::bugs::BUGS;

const MS: Nanos = 1_000_000;
const SECOND: Nanos = 1_000 * MS;
const MAX_EVENTS: usize = 24;

/// Creates a plan in which timers fire and messages are delivered only when a scripted action says
/// so.
fn scripted_plan(search: &Search) -> Plan {
    let text = r#"{ "version": 1, "name": "quiet", "about": "Quiet.", "nodes": 3, "run_for": "1s",
        "settle": false, "network": { "latency": "0ms" }, "disk": { "sync": "0ms" },
        "timeline": [{ "at": "0ms", "do": { "hold": {} } }] }"#;
    let mut plan = Scenario::parse("quiet", text).expect("it is a scenario").plan(1);
    plan.disk.crash_leaves = CrashMode::Nothing;
    let timeout = 600 * SECOND;
    let timing = Timing {
        election_timeout_min: timeout,
        election_timeout_max: timeout,
        heartbeat: 60 * SECOND,
        real_time: None,
    };
    Plan { nodes: search.plan.nodes, system: search.plan.system.clone(), timing, ..plan }
}

/// Returns the events that can happen next after this trace, each with the node that it affects.
fn enabled_events(plan: &Plan, trace: &[Record], remaining_budget: Bounds) -> Vec<(Target, Action)> {
    let mut events = Vec::new();
    for node in (0..plan.nodes).map(NodeId) {
        let node_records = trace.iter().filter(|record| record.node == node).map(|record| record.what);
        let last_status_change = node_records
            .rev()
            .find(|kind| matches!(kind, RecordKind::Started | RecordKind::Crashed | RecordKind::Became(_)));
        let (is_up, is_leader) = (
            last_status_change != Some(RecordKind::Crashed),
            last_status_change == Some(RecordKind::Became(Role::Leader)),
        );
        let target = Target::node(node);
        let mut add_if_enabled =
            |action, is_enabled: bool| events.extend(is_enabled.then_some((target, action)));
        add_if_enabled(Action::Restart(target), !is_up);
        add_if_enabled(Action::Crash(target), is_up && remaining_budget.crashes > 0);
        add_if_enabled(Action::Timeout(target), is_up && !is_leader && remaining_budget.timeouts > 0);
        add_if_enabled(Action::Heartbeat(target), is_leader && remaining_budget.heartbeats > 0);
        add_if_enabled(
            Action::Ask(target, 1, ScriptedRequest::Put(0)),
            is_leader && remaining_budget.requests > 0,
        );
        let held_messages =
            trace.iter().filter(|record| matches!(record.what, RecordKind::Held(_)) && record.peer == node);
        for nth in 1..=held_messages.count() as u32 {
            let message_filter =
                MessageFilter { kind: None, from: u64::MAX, to: node.bit(), term: None, nth: Some(nth) };
            add_if_enabled(Action::DeliverCopy(message_filter.into()), is_up);
        }
    }
    events
}

/// Runs the random schedule for this seed. Returns the number of events after which a safety
/// property is violated, or `None` if there is no violation.
fn run_random_schedule(
    runner: &mut dyn Runner,
    mut plan: Plan,
    mut remaining_budget: Bounds,
    seed: u64,
) -> Option<usize> {
    let (random_key, all_nodes) =
        (Key::new(seed, KeyPurpose::Timeline, 0), Target::Nodes((1 << plan.nodes) - 1));
    for schedule_length in 0..=MAX_EVENTS {
        let verdict = runner
            .run(plan.clone(), &Settings { keep: TraceRetention::All, ..Settings::default() })
            .expect("it runs");
        if verdict.violation.is_some() {
            return Some(schedule_length);
        }
        let random_index_below = |draw_id, limit: usize| {
            random_key.draw_pair(schedule_length as u64, draw_id) as usize % limit.max(1)
        };
        let events = enabled_events(&plan, &verdict.trace, remaining_budget);
        // Draw up to three events, and prefer one that is likely to make progress, such as the first
        // delivery of a message, over a crash, a timeout or a repeated action.
        let is_unlikely_to_progress = |action: &Action| {
            matches!(action, Action::Crash(_) | Action::Timeout(_))
                || plan.timeline.iter().any(|timeline_entry| timeline_entry.action == *action)
        };
        let candidate_events =
            (0..=seed % 3).filter_map(|draw_id| events.get(random_index_below(draw_id, events.len())));
        let (target, action) =
            candidate_events.min_by_key(|(_, action)| is_unlikely_to_progress(action))?.clone();
        let mut actions = Vec::new();
        if matches!(action, Action::Timeout(_)) {
            remaining_budget.timeouts -= 1;
            actions.push(Action::Jump(all_nodes, 601 * SECOND));
        } else if matches!(action, Action::Heartbeat(_)) {
            remaining_budget.heartbeats -= 1;
            actions.push(Action::Jump(all_nodes, 61 * SECOND));
        }
        remaining_budget.requests -= u8::from(matches!(action, Action::Ask(..)));
        remaining_budget.crashes -= u8::from(matches!(action, Action::Crash(_)));
        if remaining_budget.crashes > 0
            && !matches!(action, Action::Crash(_) | Action::Restart(_))
            && random_index_below(8, 12) == 0
        {
            remaining_budget.crashes -= 1;
            actions.push(Action::CrashAfterEffects(target, 1 + random_index_below(9, 4) as u32));
        }
        let trigger = Trigger::At((schedule_length as Nanos + 1) * MS);
        let to_timeline_entry = |action| TimelineEntry::new(trigger.clone(), action);
        plan.timeline.extend(actions.into_iter().chain([action]).map(to_timeline_entry));
    }
    None
}

/// Asserts that the search finds each bug that a random schedule finds, in no more events.
/// Returns the names of those bugs.
fn assert_search_finds_random_failures(
    node_count: u8,
    bounds: [u8; 4],
    system_option: Option<&str>,
    seed_count: u64,
) -> Vec<&'static str> {
    let mut found_bugs = Vec::new();
    for bug in BUGS.iter().filter(|bug| bug.properties != [Property::Progress]) {
        let mut search = new_search(Some(bug.name), bounds, Granularity::Changes);
        search.plan.nodes = node_count;
        search.plan.system.options.extend(system_option.map(|name| (name.to_owned(), 1)));
        let (plan, mut runner) = (scripted_plan(&search), (search.runner)());
        let run_seed = |seed| run_random_schedule(runner.as_mut(), plan.clone(), search.bounds, seed);
        search.most = (0..seed_count).filter_map(run_seed).min();
        if let Some(schedule_length) = search.most {
            let (result, _) = explore(&search, Limits { threads: 1, ..SEARCH_LIMITS }, None, &mut |_| true)
                .expect("it can be explored");
            assert_eq!(
                result.end,
                EndReason::Violated,
                "{} fails after {schedule_length} random events",
                bug.name
            );
            found_bugs.push(bug.name);
        }
    }
    found_bugs
}

#[test]
fn random_schedules_find_no_bug_that_the_search_misses() {
    let found_bugs = assert_search_finds_random_failures(3, [2, 0, 1, 1], None, 12);
    assert!(found_bugs.len() >= 5, "the random schedules are too weak to compare with: {found_bugs:?}");
}

#[test]
#[ignore = "takes minutes"]
fn search_finds_every_bug_that_random_schedules_find_across_configs() {
    for (node_count, bounds, system_option) in [
        (3, [2, 1, 1, 1], None),
        (3, [2, 0, 1, 1], Some("lease_reads")),
        (3, [2, 0, 1, 1], Some("snapshot_every")),
        (2, [3, 0, 1, 1], None),
        (3, [2, 0, 0, 1], Some("pre_vote")),
    ] {
        let found_bugs = assert_search_finds_random_failures(node_count, bounds, system_option, 400);
        assert!(!found_bugs.is_empty(), "nothing to compare with: {bounds:?}, {system_option:?}");
    }
}

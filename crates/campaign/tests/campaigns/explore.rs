//! Tests of exhaustive search on small clusters: bugs are found by their shortest schedules, the
//! correct node passes, and neither thread count nor checkpointing changes the result.

use std::io::Cursor;
use whitewater_campaign::capsule::explored_capsule;
use whitewater_campaign::explore::{
    EndReason, ExploreResult, Limits, Search, SearchCheckpoint, SearchIdentity, estimate_remaining_states,
    explore,
};
use whitewater_check::property::Property;
use whitewater_scenario::plan::{InitialState, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::explore::{Bounds, Choice, Explorer, Granularity};
use whitewater_sim::run::{Runner, Simulation};
use whitewater_systems::whitewater::Whitewater;

pub(crate) const LIMITS: Limits = Limits { threads: 2, memory: 1 << 30 };

fn runner() -> Box<dyn Runner> {
    Box::new(Simulation::<Whitewater>::new())
}

/// A search over three nodes with at most this many timeouts, heartbeats, requests and crashes.
pub(crate) fn new_search(
    bug: Option<&str>,
    [timeouts, heartbeats, requests, crashes]: [u8; 4],
    granularity: Granularity,
) -> Search {
    let text =
        r#"{ "version": 1, "name": "explored", "about": "A small cluster.", "nodes": 3, "run_for": "1s" }"#;
    let mut plan = Scenario::parse("explored", text).expect("it is a scenario").plan(1);
    plan.system.bug = bug.map(str::to_owned);
    let bounds = Bounds { timeouts, heartbeats, requests, crashes, copies: None };
    Search { plan, bounds, grain: granularity, most: None, runner }
}

fn explore_fully(search: &Search) -> ExploreResult {
    explore(search, LIMITS, None, &mut |_| true).expect("it can be explored").0
}

#[test]
fn correct_node_passes_every_schedule() {
    for bounds in [[2, 0, 1, 0], [1, 1, 1, 1], [2, 1, 0, 0]] {
        let result = explore_fully(&new_search(None, bounds, Granularity::Changes));
        assert_eq!((result.end, result.violations.len()), (EndReason::Complete, 0), "{bounds:?}");
        assert!(result.states > 500, "{bounds:?}: {result:?}");
    }
}

/// The last column is the number of events in the bug's shortest failing schedule.
#[test]
fn search_finds_shortest_failing_schedule_of_each_bug() {
    for (bug, bounds, property, events) in [
        ("votes-twice", [2, 0, 0, 0], Property::ElectionSafety, 6),
        ("n3.votes-twice", [2, 0, 0, 0], Property::ElectionSafety, 6),
        ("forgets-vote", [2, 0, 0, 1], Property::ElectionSafety, 7),
        ("votes-without-log-check", [2, 0, 0, 0], Property::LeaderCompleteness, 8),
        ("half-is-a-majority-of-votes", [2, 0, 0, 0], Property::ElectionSafety, 2),
        ("counts-refusals", [2, 0, 0, 0], Property::ElectionSafety, 6),
    ] {
        let shortest = explore_fully(&new_search(Some(bug), bounds, Granularity::Events));
        assert_eq!((shortest.end, shortest.depth()), (EndReason::Violated, events), "{bug}");
        let properties: Vec<Property> =
            shortest.violations.iter().map(|violation| violation.finding.property).collect();
        assert!(properties.contains(&property), "{bug}: {properties:?}");
        let reduced = explore_fully(&new_search(Some(bug), bounds, Granularity::Changes));
        assert!(reduced.end == EndReason::Violated && reduced.depth() <= events, "{bug}: {reduced:?}");
        for violation in shortest.violations.iter().chain(&reduced.violations) {
            let property = violation.finding.property;
            let capsule = explored_capsule(&violation.plan, property, runner, "It was found.");
            let (text, step) =
                capsule.unwrap_or_else(|| panic!("{bug}: the scenario does not violate {property}"));
            let parsed = Scenario::parse("capsule", &text).expect("it is a scenario");
            assert_eq!(
                (parsed.recorded_failure().map(|found| found.step), parsed.plan(1).nodes),
                (Some(step), 3),
                "{bug}"
            );
        }
    }
}

/// The reduced search skips events that change nothing, does not count message copies, and merges
/// symmetric nodes. It must reach the same verdict as the finer searches.
#[test]
fn state_space_reductions_hide_no_bug() {
    for bug in
        ["votes-twice", "never-stores-vote", "counts-stale-votes", "takes-any-term", "votes-by-index-only"]
    {
        let verdicts =
            [(Granularity::Changes, None), (Granularity::Events, None), (Granularity::Events, Some(1))].map(
                |(granularity, copies)| {
                    let mut search = new_search(Some(bug), [2, 0, 0, 1], granularity);
                    (search.bounds.copies, search.most) = (copies, Some(9));
                    explore_fully(&search).end == EndReason::Violated
                },
            );
        assert!(verdicts.iter().all(|violated| *violated == verdicts[0]), "{bug}: {verdicts:?}");
    }
}

#[test]
fn search_result_is_independent_of_threads_and_checkpoints() {
    for bug in [None, Some("forgets-vote")] {
        let search = new_search(bug, [2, 0, 0, 1], Granularity::Changes);
        let uninterrupted = explore_fully(&search);
        let single_threaded =
            explore(&search, Limits { threads: 1, ..LIMITS }, None, &mut |_| true).expect("it can").0;
        assert_eq!(comparable(&single_threaded), comparable(&uninterrupted));
        let (identity, mut checkpoint) = (SearchIdentity::of(&search, 0), None);
        let resumed = loop {
            let (partial, saved) = explore(&search, LIMITS, checkpoint, &mut |_| false).expect("it can");
            let Some(saved) = saved else { break partial };
            let mut file = Vec::new();
            saved.write_for(identity, &mut file).expect("memory can be written");
            checkpoint = Some(
                SearchCheckpoint::read_for(identity, &mut Cursor::new(&file))
                    .unwrap()
                    .expect("nothing has changed"),
            );
        };
        assert_eq!(comparable(&resumed), comparable(&uninterrupted));
    }
}

#[test]
fn checkpoint_of_a_different_search_is_rejected() {
    let (search, mut file) = (new_search(None, [2, 0, 0, 0], Granularity::Changes), Vec::new());
    let (_, saved) = explore(&search, LIMITS, None, &mut |_| false).expect("it can");
    saved.expect("it was stopped").write(&search, &mut file).expect("memory can be written");
    for file in [&file[..], b"whitewater exploration 1, version 0.1.0, 0123456789abcdef\n"] {
        let checkpoint = SearchCheckpoint::read(&search, &mut Cursor::new(file)).expect("it opens");
        let (resumed, _) = explore(&search, LIMITS, Some(checkpoint), &mut |_| true).expect("it can");
        assert_eq!(comparable(&resumed), comparable(&explore_fully(&search)));
    }
    let other = Search { bounds: Bounds { copies: Some(3), ..search.bounds }, ..search };
    let error = SearchCheckpoint::read(&other, &mut Cursor::new(&file)).expect_err("it has other bounds");
    assert!(error.to_string().contains("a different cluster, bounds or system"), "{error}");
}

fn comparable(result: &ExploreResult) -> (EndReason, Vec<u64>, u64, Vec<String>) {
    let violations = result.violations.iter().map(|violation| format!("{violation:?}")).collect();
    (result.end, result.levels.clone(), result.steps, violations)
}

#[test]
fn search_stops_at_depth_and_memory_limits() {
    let mut search = new_search(None, [2, 0, 1, 1], Granularity::Events);
    search.most = Some(4);
    let result = explore_fully(&search);
    assert_eq!((result.end, result.depth()), (EndReason::Longest, 4));
    let tiny_memory = Limits { memory: 1, ..LIMITS };
    let (result, saved) = explore(&search, tiny_memory, None, &mut |_| true).expect("it can");
    assert!(result.end == EndReason::Memory && saved.is_some());
}

/// The estimate is for progress output. After the largest level, it is within a factor of three.
#[test]
fn remaining_state_estimate_is_within_3x_after_largest_level() {
    let result = explore_fully(&new_search(None, [2, 1, 1, 0], Granularity::Changes));
    let levels = &result.levels;
    let peak = levels.iter().enumerate().max_by_key(|(_, states)| **states).map_or(0, |(level, _)| level);
    assert_eq!(estimate_remaining_states(&levels[..4]), None, "it is too soon to say");
    for levels_done in peak + 1..levels.len() - 4 {
        let actual = levels[levels_done..].iter().sum::<u64>();
        let estimate = estimate_remaining_states(&levels[..levels_done]).expect("the end is in sight");
        assert!(
            estimate / 3 <= actual && actual <= 3 * estimate + 100,
            "after {levels_done} levels: {estimate}, not {actual}"
        );
    }
}

/// An empty disk. A plan that specifies disk contents disables symmetry reduction.
const EMPTY_DISK: InitialState = InitialState { nodes: 1, term: 0, log: Vec::new() };

/// The brute-force reference: tries every schedule, without state caching or symmetry reduction.
/// Returns the minimum number of events that lead to a violation, up to `max_events`.
fn brute_force_shortest(search: &Search, max_events: usize) -> Option<usize> {
    let plan = Plan { stored: vec![EMPTY_DISK], ..search.plan.clone() };
    let simulation = Simulation::<Whitewater>::new();
    let explorer = simulation.explorer(&plan, search.bounds, Granularity::Events);
    let mut explorer = explorer.expect("it is supported").expect("it can be explored");
    (0..=max_events).find(|length| is_violated_after(explorer.as_mut(), &mut Vec::new(), *length))
}

fn is_violated_after(explorer: &mut dyn Explorer, schedule: &mut Vec<Choice>, events: usize) -> bool {
    explorer.go(0, schedule);
    if events == 0 {
        return explorer.judge().expect("it can be judged").is_some();
    }
    let mut choices = Vec::new();
    explorer.look_ahead(&mut |choice, _| choices.push(choice)).expect("few messages are on their way");
    choices.into_iter().any(|choice| {
        schedule.push(choice);
        let is_violated = is_violated_after(explorer, schedule, events - 1);
        schedule.pop();
        is_violated
    })
}

#[test]
fn search_with_state_caching_matches_brute_force() {
    for (bug, nodes, bounds, length) in [
        (None, 3, [1, 0, 1, 0], None),
        (None, 2, [2, 0, 2, 0], None),
        (Some("votes-twice"), 3, [2, 0, 0, 0], Some(6)),
        (Some("forgets-vote"), 3, [2, 0, 0, 1], Some(7)),
        (Some("half-is-a-majority-of-copies"), 2, [1, 0, 1, 1], Some(4)),
        (Some("half-is-a-majority-of-copies"), 3, [2, 0, 0, 0], Some(6)),
        (Some("counts-refusals"), 2, [2, 0, 0, 0], Some(6)),
    ] {
        let mut search = new_search(bug, bounds, Granularity::Events);
        (search.plan.nodes, search.bounds.copies) = (nodes, Some(0));
        let result = explore_fully(&search);
        let shortest = (result.end == EndReason::Violated).then(|| result.depth());
        assert_eq!((shortest, brute_force_shortest(&search, 7)), (length, length), "{bug:?} {bounds:?}");
    }
}

/// Three nodes have six permutations, so symmetry reduction merges at most six states into one.
#[test]
fn symmetry_reduction_merges_at_most_six_states_of_three_nodes() {
    for bounds in [[1, 0, 0, 1], [1, 0, 1, 0]] {
        let mut search = new_search(None, bounds, Granularity::Events);
        let reduced = explore_fully(&search).states;
        search.plan.stored = vec![EMPTY_DISK];
        let unreduced = explore_fully(&search).states;
        assert!(
            reduced < unreduced && unreduced <= 6 * reduced,
            "{bounds:?}: {reduced} of {unreduced} states"
        );
    }
}

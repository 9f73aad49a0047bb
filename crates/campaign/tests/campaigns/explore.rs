//! Tests of exhaustive search on small clusters: bugs are found by their shortest schedules, the
//! correct node passes, and neither thread count nor checkpointing changes the result.

use std::io::Cursor;
use whitewater_campaign::capsule::explored_capsule;
use whitewater_campaign::explore::{
    EndReason, ExploreResult, Limits, Search, SearchCheckpoint, SearchIdentity, estimate_remaining_states,
    explore,
};
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_scenario::plan::{InitialState, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::explore::{Bounds, Choice, Explorer, Granularity};
use whitewater_sim::run::{Runner, Simulation};
use whitewater_systems::whitewater::Whitewater;

pub(crate) const SEARCH_LIMITS: Limits = Limits { threads: 2, memory: 1 << 30 };

fn new_runner() -> Box<dyn Runner> {
    Box::new(Simulation::<Whitewater>::new())
}

/// Creates an exhaustive search of a three-node cluster. Each schedule has at most the given
/// numbers of timeouts, heartbeats, client requests and crashes.
pub(crate) fn new_search(
    bug: Option<&str>,
    [max_timeouts, max_heartbeats, max_requests, max_crashes]: [u8; 4],
    granularity: Granularity,
) -> Search {
    let text =
        r#"{ "version": 1, "name": "explored", "about": "A small cluster.", "nodes": 3, "run_for": "1s" }"#;
    let mut plan = Scenario::parse("explored", text).expect("it is a scenario").plan(1);
    plan.system.bug = bug.map(str::to_owned);
    let bounds = Bounds {
        timeouts: max_timeouts,
        heartbeats: max_heartbeats,
        requests: max_requests,
        crashes: max_crashes,
        copies: None,
    };
    Search { plan, bounds, grain: granularity, most: None, runner: new_runner }
}

fn explore_fully(search: &Search) -> ExploreResult {
    explore(search, SEARCH_LIMITS, None, &mut |_| true).expect("it can be explored").0
}

#[test]
fn exhaustive_search_finds_no_violation_in_correct_raft() {
    for bounds in [[2, 0, 1, 0], [1, 1, 1, 1], [2, 1, 0, 0]] {
        let result = explore_fully(&new_search(None, bounds, Granularity::Changes));
        assert_eq!((result.end, result.violations.len()), (EndReason::Complete, 0), "{bounds:?}");
        assert!(result.states > 500, "{bounds:?}: {result:?}");
    }
}

/// Each row gives a planted bug, the search bounds, the property that the bug violates, and the
/// number of events in the bug's shortest failing schedule.
#[test]
fn search_finds_shortest_failing_schedule_of_each_bug() {
    for (bug, bounds, property, event_count) in [
        ("votes-twice", [2, 0, 0, 0], Property::ElectionSafety, 6),
        ("n3.votes-twice", [2, 0, 0, 0], Property::ElectionSafety, 6),
        ("forgets-vote", [2, 0, 0, 1], Property::ElectionSafety, 7),
        ("votes-without-log-check", [2, 0, 0, 0], Property::LeaderCompleteness, 8),
        ("half-is-a-majority-of-votes", [2, 0, 0, 0], Property::ElectionSafety, 2),
        ("counts-refusals", [2, 0, 0, 0], Property::ElectionSafety, 6),
    ] {
        let all_events_result = explore_fully(&new_search(Some(bug), bounds, Granularity::Events));
        assert_eq!(
            (all_events_result.end, all_events_result.depth()),
            (EndReason::Violated, event_count),
            "{bug}"
        );
        let properties: Vec<Property> =
            all_events_result.violations.iter().map(|violation| violation.finding.property).collect();
        assert!(properties.contains(&property), "{bug}: {properties:?}");
        let changes_only_result = explore_fully(&new_search(Some(bug), bounds, Granularity::Changes));
        assert!(
            changes_only_result.end == EndReason::Violated && changes_only_result.depth() <= event_count,
            "{bug}: {changes_only_result:?}"
        );
        for violation in all_events_result.violations.iter().chain(&changes_only_result.violations) {
            let property = violation.finding.property;
            let failure_capsule = explored_capsule(
                &violation.plan,
                property,
                new_runner,
                "It was found.",
                &Exemptions::default(),
            );
            let (text, step) =
                failure_capsule.unwrap_or_else(|| panic!("{bug}: the scenario does not violate {property}"));
            let capsule_scenario = Scenario::parse("capsule", &text).expect("it is a scenario");
            assert_eq!(
                (
                    capsule_scenario.recorded_failure().map(|recorded_failure| recorded_failure.step),
                    capsule_scenario.plan(1).nodes
                ),
                (Some(step), 3),
                "{bug}"
            );
        }
    }
}

/// The reduced search skips events that change no state, does not count message copies, and merges
/// symmetric nodes. It must find a violation exactly when the searches over all events do.
#[test]
fn state_space_reductions_hide_no_bug() {
    for bug in
        ["votes-twice", "never-stores-vote", "counts-stale-votes", "takes-any-term", "votes-by-index-only"]
    {
        let is_violated_per_search =
            [(Granularity::Changes, None), (Granularity::Events, None), (Granularity::Events, Some(1))].map(
                |(granularity, max_message_copies)| {
                    let mut search = new_search(Some(bug), [2, 0, 0, 1], granularity);
                    (search.bounds.copies, search.most) = (max_message_copies, Some(9));
                    explore_fully(&search).end == EndReason::Violated
                },
            );
        assert!(
            is_violated_per_search.iter().all(|is_violated| *is_violated == is_violated_per_search[0]),
            "{bug}: {is_violated_per_search:?}"
        );
    }
}

#[test]
fn search_result_is_independent_of_threads_and_checkpoints() {
    for bug in [None, Some("forgets-vote")] {
        let search = new_search(bug, [2, 0, 0, 1], Granularity::Changes);
        let uninterrupted_result = explore_fully(&search);
        let single_threaded_result =
            explore(&search, Limits { threads: 1, ..SEARCH_LIMITS }, None, &mut |_| true).expect("it can").0;
        assert_eq!(comparable_fields(&single_threaded_result), comparable_fields(&uninterrupted_result));
        let (search_identity, mut checkpoint) = (SearchIdentity::of(&search, 0), None);
        let resumed_result = loop {
            let (partial_result, saved_checkpoint) =
                explore(&search, SEARCH_LIMITS, checkpoint, &mut |_| false).expect("it can");
            let Some(saved_checkpoint) = saved_checkpoint else { break partial_result };
            let mut checkpoint_bytes = Vec::new();
            saved_checkpoint
                .write_for(search_identity, &mut checkpoint_bytes)
                .expect("memory can be written");
            checkpoint = Some(
                SearchCheckpoint::read_for(search_identity, &mut Cursor::new(&checkpoint_bytes))
                    .unwrap()
                    .expect("nothing has changed"),
            );
        };
        assert_eq!(comparable_fields(&resumed_result), comparable_fields(&uninterrupted_result));
    }
}

#[test]
fn checkpoint_of_a_different_search_is_rejected() {
    let (search, mut checkpoint_bytes) = (new_search(None, [2, 0, 0, 0], Granularity::Changes), Vec::new());
    let (_, saved_checkpoint) = explore(&search, SEARCH_LIMITS, None, &mut |_| false).expect("it can");
    saved_checkpoint
        .expect("it was stopped")
        .write(&search, &mut checkpoint_bytes)
        .expect("memory can be written");
    for checkpoint_bytes in
        [&checkpoint_bytes[..], b"whitewater exploration 1, version 0.1.0, 0123456789abcdef\n"]
    {
        let checkpoint =
            SearchCheckpoint::read(&search, &mut Cursor::new(checkpoint_bytes)).expect("it opens");
        let (resumed_result, _) =
            explore(&search, SEARCH_LIMITS, Some(checkpoint), &mut |_| true).expect("it can");
        assert_eq!(comparable_fields(&resumed_result), comparable_fields(&explore_fully(&search)));
    }
    let other_search = Search { bounds: Bounds { copies: Some(3), ..search.bounds }, ..search };
    let error = SearchCheckpoint::read(&other_search, &mut Cursor::new(&checkpoint_bytes))
        .expect_err("it has other bounds");
    assert!(error.to_string().contains("a different cluster, bounds or system"), "{error}");
}

fn comparable_fields(result: &ExploreResult) -> (EndReason, Vec<u64>, u64, Vec<String>) {
    let violations = result.violations.iter().map(|violation| format!("{violation:?}")).collect();
    (result.end, result.levels.clone(), result.steps, violations)
}

#[test]
fn search_stops_at_depth_and_memory_limits() {
    let mut search = new_search(None, [2, 0, 1, 1], Granularity::Events);
    search.most = Some(4);
    let result = explore_fully(&search);
    assert_eq!((result.end, result.depth()), (EndReason::Longest, 4));
    let tiny_memory_limits = Limits { memory: 1, ..SEARCH_LIMITS };
    let (result, saved_checkpoint) =
        explore(&search, tiny_memory_limits, None, &mut |_| true).expect("it can");
    assert!(result.end == EndReason::Memory && saved_checkpoint.is_some());
}

/// Progress output shows an estimate of the states left to explore. Once the breadth-first search has
/// passed the depth with the most states, the estimate must be within a factor of three.
#[test]
fn estimate_of_states_left_is_within_3x_once_search_passes_its_peak() {
    let result = explore_fully(&new_search(None, [2, 1, 1, 0], Granularity::Changes));
    let states_per_depth = &result.levels;
    let peak_depth = states_per_depth
        .iter()
        .enumerate()
        .max_by_key(|(_, state_count)| **state_count)
        .map_or(0, |(depth, _)| depth);
    assert_eq!(estimate_remaining_states(&states_per_depth[..4]), None, "it is too soon to say");
    for depths_done in peak_depth + 1..states_per_depth.len() - 4 {
        let actual_remaining = states_per_depth[depths_done..].iter().sum::<u64>();
        let estimate =
            estimate_remaining_states(&states_per_depth[..depths_done]).expect("the end is in sight");
        assert!(
            estimate / 3 <= actual_remaining && actual_remaining <= 3 * estimate + 100,
            "after {depths_done} levels: {estimate}, not {actual_remaining}"
        );
    }
}

/// An empty initial disk. Tests add it to a plan to disable symmetry reduction, which is off whenever
/// a plan specifies disk contents.
const EMPTY_DISK: InitialState = InitialState { nodes: 1, term: 0, log: Vec::new() };

/// The brute-force reference: tries every schedule, without state caching or symmetry reduction.
/// Returns the minimum number of events that lead to a violation, up to `max_events`.
fn brute_force_min_events(search: &Search, max_events: usize) -> Option<usize> {
    let plan = Plan { stored: vec![EMPTY_DISK], ..search.plan.clone() };
    let simulation = Simulation::<Whitewater>::new();
    let explorer = simulation.explorer(&plan, search.bounds, Granularity::Events);
    let mut explorer = explorer.expect("it is supported").expect("it can be explored");
    (0..=max_events)
        .find(|schedule_length| can_reach_violation(explorer.as_mut(), &mut Vec::new(), *schedule_length))
}

fn can_reach_violation(
    explorer: &mut dyn Explorer,
    schedule: &mut Vec<Choice>,
    remaining_events: usize,
) -> bool {
    explorer.go(0, schedule);
    if remaining_events == 0 {
        return explorer.judge().expect("it can be judged").is_some();
    }
    let mut choices = Vec::new();
    explorer.look_ahead(&mut |choice, _| choices.push(choice)).expect("few messages are on their way");
    choices.into_iter().any(|choice| {
        schedule.push(choice);
        let is_violated = can_reach_violation(explorer, schedule, remaining_events - 1);
        schedule.pop();
        is_violated
    })
}

#[test]
fn search_with_state_caching_matches_brute_force() {
    for (bug, nodes, bounds, expected_length) in [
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
        let shortest_length = (result.end == EndReason::Violated).then(|| result.depth());
        assert_eq!(
            (shortest_length, brute_force_min_events(&search, 7)),
            (expected_length, expected_length),
            "{bug:?} {bounds:?}"
        );
    }
}

/// Three nodes have six permutations, so symmetry reduction merges at most six states into one.
#[test]
fn symmetry_reduction_merges_at_most_six_states_of_three_nodes() {
    for bounds in [[1, 0, 0, 1], [1, 0, 1, 0]] {
        let mut search = new_search(None, bounds, Granularity::Events);
        let states_with_symmetry = explore_fully(&search).states;
        search.plan.stored = vec![EMPTY_DISK];
        let states_without_symmetry = explore_fully(&search).states;
        assert!(
            states_with_symmetry < states_without_symmetry
                && states_without_symmetry <= 6 * states_with_symmetry,
            "{bounds:?}: {states_with_symmetry} of {states_without_symmetry} states"
        );
    }
}

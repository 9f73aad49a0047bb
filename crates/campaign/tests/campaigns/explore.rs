//! Every schedule of a small cluster: that mistakes are found by their shortest schedules, that the paper's node holds, and
//! that threads and breaks change nothing.

use std::io::Cursor;
use whitewater_campaign::capsule::explored_capsule;
use whitewater_campaign::explore::{End, Explored, Identity, Limits, Saved, Search, explore, left};
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Plan, Stored};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::explore::{Bounds, Choice, Explorer, Grain};
use whitewater_sim::run::{Runner, Simulation};
use whitewater_systems::whitewater::Whitewater;

pub(crate) const LIMITS: Limits = Limits { threads: 2, memory: 1 << 30 };

fn runner() -> Box<dyn Runner> {
    Box::new(Simulation::<Whitewater>::new())
}

/// Three servers with at most this many timeouts, heartbeats, requests and crashes.
pub(crate) fn search(
    bug: Option<&str>,
    [timeouts, heartbeats, requests, crashes]: [u8; 4],
    grain: Grain,
) -> Search {
    let text =
        r#"{ "version": 1, "name": "explored", "about": "A small cluster.", "nodes": 3, "run_for": "1s" }"#;
    let mut plan = Scenario::parse("explored", text).expect("it is a scenario").plan(1);
    plan.system.bug = bug.map(str::to_owned);
    let bounds = Bounds { timeouts, heartbeats, requests, crashes, copies: None };
    Search { plan, bounds, grain, most: None, runner }
}

fn found(search: &Search) -> Explored {
    explore(search, LIMITS, None, &mut |_| true).expect("it can be explored").0
}

#[test]
fn the_paper_s_node_holds_in_every_schedule() {
    for bounds in [[2, 0, 1, 0], [1, 1, 1, 1], [2, 1, 0, 0]] {
        let explored = found(&search(None, bounds, Grain::Changes));
        assert_eq!((explored.end, explored.violations.len()), (End::Complete, 0), "{bounds:?}");
        assert!(explored.states > 500, "{bounds:?}: {explored:?}");
    }
}

/// Each with the number of events of the shortest schedule.
#[test]
fn mistakes_are_found_by_their_shortest_schedules() {
    for (bug, bounds, property, events) in [
        ("votes-twice", [2, 0, 0, 0], Property::ElectionSafety, 6),
        ("n3.votes-twice", [2, 0, 0, 0], Property::ElectionSafety, 6),
        ("forgets-vote", [2, 0, 0, 1], Property::ElectionSafety, 7),
        ("votes-without-log-check", [2, 0, 0, 0], Property::LeaderCompleteness, 8),
        ("half-is-a-majority-of-votes", [2, 0, 0, 0], Property::ElectionSafety, 2),
        ("counts-refusals", [2, 0, 0, 0], Property::ElectionSafety, 6),
    ] {
        let shortest = found(&search(Some(bug), bounds, Grain::Events));
        assert_eq!((shortest.end, shortest.length()), (End::Violated, events), "{bug}");
        let properties: Vec<Property> = shortest.violations.iter().map(|one| one.finding.property).collect();
        assert!(properties.contains(&property), "{bug}: {properties:?}");
        let quick = found(&search(Some(bug), bounds, Grain::Changes));
        assert!(quick.end == End::Violated && quick.length() <= events, "{bug}: {quick:?}");
        for violation in shortest.violations.iter().chain(&quick.violations) {
            let property = violation.finding.property;
            let capsule = explored_capsule(&violation.plan, property, runner, "It was found.");
            let (text, step) =
                capsule.unwrap_or_else(|| panic!("{bug}: the scenario does not violate {property}"));
            let read = Scenario::parse("capsule", &text).expect("it is a scenario");
            assert_eq!((read.found().map(|found| found.step), read.plan(1).nodes), (Some(step), 3), "{bug}");
        }
    }
}

/// Events that change nothing, messages that come once, and equal servers are what the quick search leaves out.
#[test]
fn what_is_left_out_hides_no_mistake() {
    for bug in
        ["votes-twice", "never-stores-vote", "counts-stale-votes", "takes-any-term", "votes-by-index-only"]
    {
        let verdicts = [(Grain::Changes, None), (Grain::Events, None), (Grain::Events, Some(1))].map(
            |(grain, copies)| {
                let mut search = search(Some(bug), [2, 0, 0, 1], grain);
                (search.bounds.copies, search.most) = (copies, Some(9));
                found(&search).end == End::Violated
            },
        );
        assert!(verdicts.iter().all(|violated| *violated == verdicts[0]), "{bug}: {verdicts:?}");
    }
}

#[test]
fn threads_and_breaks_change_nothing() {
    for bug in [None, Some("forgets-vote")] {
        let search = search(bug, [2, 0, 0, 1], Grain::Changes);
        let whole = found(&search);
        let alone = explore(&search, Limits { threads: 1, ..LIMITS }, None, &mut |_| true).expect("it can").0;
        assert_eq!(told(&alone), told(&whole));
        let (identity, mut from) = (Identity::of(&search, 0), None);
        let in_parts = loop {
            let (part, rest) = explore(&search, LIMITS, from, &mut |_| false).expect("it can");
            let Some(rest) = rest else { break part };
            let mut file = Vec::new();
            rest.write_for(identity, &mut file).expect("memory can be written");
            from = Some(
                Saved::read_for(identity, &mut Cursor::new(&file)).unwrap().expect("nothing has changed"),
            );
        };
        assert_eq!(told(&in_parts), told(&whole));
    }
}

#[test]
fn a_checkpoint_opens_only_for_its_own_search() {
    let (search, mut file) = (search(None, [2, 0, 0, 0], Grain::Changes), Vec::new());
    let (_, rest) = explore(&search, LIMITS, None, &mut |_| false).expect("it can");
    rest.expect("it was stopped").write(&search, &mut file).expect("memory can be written");
    for file in [&file[..], b"whitewater exploration 1, version 0.1.0, 0123456789abcdef\n"] {
        let from = Saved::read(&search, &mut Cursor::new(file)).expect("it opens");
        let (resumed, _) = explore(&search, LIMITS, Some(from), &mut |_| true).expect("it can");
        assert_eq!(told(&resumed), told(&found(&search)));
    }
    let other = Search { bounds: Bounds { copies: Some(3), ..search.bounds }, ..search };
    let refusal = Saved::read(&other, &mut Cursor::new(&file)).expect_err("it has other bounds");
    assert!(refusal.to_string().contains("a different cluster, bounds or system"), "{refusal}");
}

fn told(explored: &Explored) -> (End, Vec<u64>, u64, Vec<String>) {
    let violations = explored.violations.iter().map(|violation| format!("{violation:?}")).collect();
    (explored.end, explored.levels.clone(), explored.steps, violations)
}

#[test]
fn limits_end_an_exploration() {
    let mut search = search(None, [2, 0, 1, 1], Grain::Events);
    search.most = Some(4);
    let explored = found(&search);
    assert_eq!((explored.end, explored.length()), (End::Longest, 4));
    let little = Limits { memory: 1, ..LIMITS };
    let (explored, rest) = explore(&search, little, None, &mut |_| true).expect("it can");
    assert!(explored.end == End::Memory && rest.is_some());
}

/// The guess is for people who wait: from the middle on it is within a factor of three.
#[test]
fn what_is_left_can_be_guessed_from_the_middle_on() {
    let explored = found(&search(None, [2, 1, 1, 0], Grain::Changes));
    let levels = &explored.levels;
    let peak = levels.iter().enumerate().max_by_key(|(_, states)| **states).map_or(0, |(level, _)| level);
    assert_eq!(left(&levels[..4]), None, "it is too soon to say");
    for seen in peak + 1..levels.len() - 4 {
        let truth = levels[seen..].iter().sum::<u64>();
        let guess = left(&levels[..seen]).expect("the end is in sight");
        assert!(guess / 3 <= truth && truth <= 3 * guess + 100, "after {seen} levels: {guess}, not {truth}");
    }
}

/// An empty disk. Servers are not taken for alike where a plan says what a disk holds.
const EMPTY: Stored = Stored { nodes: 1, term: 0, log: Vec::new() };

/// The slow obvious way: every schedule by itself. No state is known from another schedule, and no two servers are alike.
/// Returns the least number of events that end in a violation, up to `most`.
fn by_every_schedule(search: &Search, most: usize) -> Option<usize> {
    let plan = Plan { stored: vec![EMPTY], ..search.plan.clone() };
    let simulation = Simulation::<Whitewater>::new();
    let explorer = simulation.explorer(&plan, search.bounds, Grain::Events);
    let mut explorer = explorer.expect("it is supported").expect("it can be explored");
    (0..=most).find(|length| is_violated_after(explorer.as_mut(), &mut Vec::new(), *length))
}

fn is_violated_after(explorer: &mut dyn Explorer, way: &mut Vec<Choice>, events: usize) -> bool {
    explorer.go(0, way);
    if events == 0 {
        return explorer.judge().expect("it can be judged").is_some();
    }
    let mut choices = Vec::new();
    explorer.look_ahead(&mut |choice, _| choices.push(choice)).expect("few messages are on their way");
    choices.into_iter().any(|choice| {
        way.push(choice);
        let is_violated = is_violated_after(explorer, way, events - 1);
        way.pop();
        is_violated
    })
}

#[test]
fn known_states_hide_no_mistake() {
    for (bug, nodes, bounds, length) in [
        (None, 3, [1, 0, 1, 0], None),
        (None, 2, [2, 0, 2, 0], None),
        (Some("votes-twice"), 3, [2, 0, 0, 0], Some(6)),
        (Some("forgets-vote"), 3, [2, 0, 0, 1], Some(7)),
        (Some("half-is-a-majority-of-copies"), 2, [1, 0, 1, 1], Some(4)),
        (Some("half-is-a-majority-of-copies"), 3, [2, 0, 0, 0], Some(6)),
        (Some("counts-refusals"), 2, [2, 0, 0, 0], Some(6)),
    ] {
        let mut search = search(bug, bounds, Grain::Events);
        (search.plan.nodes, search.bounds.copies) = (nodes, Some(0));
        let explored = found(&search);
        let shortest = (explored.end == End::Violated).then(|| explored.length());
        assert_eq!((shortest, by_every_schedule(&search, 7)), (length, length), "{bug:?} {bounds:?}");
    }
}

/// Three servers have six orders, so no state stands for more than six.
#[test]
fn equal_servers_are_taken_for_one_only_until_they_act() {
    for bounds in [[1, 0, 0, 1], [1, 0, 1, 0]] {
        let mut search = search(None, bounds, Grain::Events);
        let few = found(&search).states;
        search.plan.stored = vec![EMPTY];
        let all = found(&search).states;
        assert!(few < all && all <= 6 * few, "{bounds:?}: {few} of {all} states");
    }
}

//! Validates the simulator against the election analysis in chapter 9 of the thesis: the expected
//! time of the first timeout, and the probability of a split vote.
//!
//! Both results are exact when all election timers start together, latency is constant, and disks take
//! no time. The tests therefore simulate a freshly started cluster with those properties. A measured
//! frequency must be within three standard errors of the prediction.

use whitewater_check::observe::Role;
use whitewater_scenario::measure::Measure;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{Keep, RecordKind};
use whitewater_sim::verdict::Verdict;
use whitewater_systems::whitewater::Whitewater;

const MS: u64 = 1_000_000;

/// The minimum election timeout. The range above it is the unit of time in the analysis.
const MIN_TIMEOUT: u64 = 1_000 * MS;
const TIMEOUT_RANGE: u64 = 1_000 * MS;

/// The number of elections sampled per measurement.
const ELECTIONS: u64 = 10_000;

/// A cluster in which only the first `live_nodes` nodes are running, with a latency of `latency_ms`.
fn cluster(nodes: u64, live_nodes: u64, latency_ms: u64) -> Scenario {
    let crash = |node| format!(r#"{{ "at": "0s", "do": {{ "crash": {{ "node": "n{node}" }} }} }}"#);
    let crashes: Vec<String> = (live_nodes + 1..=nodes).map(crash).collect();
    let text = format!(
        r#"{{ "version": 1, "name": "election", "about": "One election.", "nodes": {nodes}, "run_for": "60s",
            "election_timeout": ["1s", "2s"], "heartbeat": "500ms",
            "network": {{ "latency": "{latency_ms}ms" }}, "disk": {{ "sync": "0s" }},
            "timeline": [{}], "measure": ["election_time"] }}"#,
        crashes.join(", ")
    );
    Scenario::parse("election.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

/// Runs the first `max_events` events of each seed.
fn run_elections(scenario: &Scenario, max_events: u64, keep: Keep) -> impl Iterator<Item = Verdict> {
    let mut simulation = Simulation::<Whitewater>::new();
    let settings = Settings { checks: false, keep, max_events, ..Settings::default() };
    (1..=ELECTIONS).map(move |seed| {
        simulation.run(scenario.plan(seed), &settings).expect("our node has all that is asked for")
    })
}

/// Whether the first term elected no leader. A winner in the first term was a candidate for one round
/// trip; a later winner needs at least one more timeout.
fn was_split(verdict: &Verdict, latency: u64) -> bool {
    let (measure, values) = &verdict.measures[0];
    assert_eq!(*measure, Measure::ElectionTime);
    match values.min() {
        Some(time) if time < MIN_TIMEOUT => {
            assert_eq!(time, 2 * latency, "seed {}: a vote takes a round trip", verdict.seed);
            false
        }
        Some(_) => true,
        None => {
            let (time, first_term_end) = (verdict.time, MIN_TIMEOUT + TIMEOUT_RANGE / 2);
            assert!(time > first_term_end, "seed {}: the first term is not over at {time}", verdict.seed);
            true
        }
    }
}

/// The probability of a split vote (thesis chapter 9) when `live_nodes` of `nodes` are running, with `latency`
/// as a fraction of the timeout range. A split needs enough candidates that none can win a majority,
/// and all but the first must time out before they hear from the first.
fn split_vote_probability(nodes: u64, live_nodes: u64, latency: f64) -> f64 {
    let candidates = live_nodes - nodes / 2 + 1;
    let probability_of_exactly = |k: u64| {
        let combinations =
            (0..k).fold(1.0, |combinations, i| combinations * (live_nodes - i) as f64 / (i + 1) as f64);
        combinations * latency.powi(k as i32) * (1.0 - latency).powi((live_nodes - k) as i32)
    };
    (candidates - 1..=live_nodes).map(probability_of_exactly).sum()
}

/// Cluster size, live nodes, latency in thousandths of the range, and the published split probability.
const PUBLISHED_SPLIT_RATES: [(u64, u64, u64, f64); 7] = [
    (5, 4, 10, 0.0006),
    (5, 4, 100, 0.0523),
    (5, 4, 200, 0.1808),
    (5, 3, 200, 0.488),
    (9, 5, 200, 0.672),
    (9, 6, 200, 0.345),
    (7, 6, 200, 0.099),
];

#[test]
fn split_vote_formula_matches_published_values() {
    for (nodes, live_nodes, latency, published) in PUBLISHED_SPLIT_RATES {
        let exact = split_vote_probability(nodes, live_nodes, latency as f64 / 1_000.0);
        assert!(
            (exact - published).abs() <= 0.000_51,
            "{live_nodes} of {nodes}, {latency}: {exact}, not {published}"
        );
    }
}

/// Enough events for all messages of a split first term, or all votes of a successful one, to arrive.
const MAX_EVENTS: u64 = 250;

#[test]
fn split_vote_rate_matches_thesis() {
    for (nodes, live_nodes, latency, _) in PUBLISHED_SPLIT_RATES {
        let scenario = cluster(nodes, live_nodes, latency);
        let is_split = |verdict: &Verdict| was_split(verdict, latency * MS);
        let splits = run_elections(&scenario, MAX_EVENTS, Keep::Nothing).filter(is_split).count() as f64;
        let probability = split_vote_probability(nodes, live_nodes, latency as f64 / 1_000.0);
        let measured = splits / ELECTIONS as f64;
        let standard_error = (probability * (1.0 - probability) / ELECTIONS as f64).sqrt();
        assert!(
            (measured - probability).abs() <= 3.0 * standard_error,
            "{live_nodes} of {nodes}, latency {latency}: {measured}, not {probability} within three times {standard_error}"
        );
    }
}

/// The earliest of n timeouts is expected at 1 / (n + 1) of the range above the minimum, with the
/// variance of the minimum of n uniform samples.
#[test]
fn mean_first_timeout_matches_thesis() {
    for (nodes, live_nodes) in [(5, 2), (5, 3), (5, 4), (5, 5), (9, 8)] {
        let scenario = cluster(nodes, live_nodes, 100);
        let first_timeout = |verdict: Verdict| {
            let starts_election = |kind| kind == RecordKind::Became(Role::Candidate);
            let first =
                verdict.trace.iter().find(|record| starts_election(record.what)).expect("somebody times out");
            (first.time - MIN_TIMEOUT) as f64 / TIMEOUT_RANGE as f64
        };
        let mean = run_elections(&scenario, 20, Keep::All).map(first_timeout).sum::<f64>() / ELECTIONS as f64;
        let node_count = live_nodes as f64;
        let expected = 1.0 / (node_count + 1.0);
        let standard_error =
            (node_count / ((node_count + 1.0).powi(2) * (node_count + 2.0)) / ELECTIONS as f64).sqrt();
        assert!(
            (mean - expected).abs() <= 3.0 * standard_error,
            "{live_nodes} of {nodes}: {mean}, not {expected} within three times {standard_error}"
        );
    }
}

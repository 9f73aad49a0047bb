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
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::Verdict;
use whitewater_systems::whitewater::Whitewater;

const MS: u64 = 1_000_000;

/// The minimum election timeout, and the width of the random range above that minimum. The thesis
/// expresses all times as fractions of the range's width.
const MIN_ELECTION_TIMEOUT: u64 = 1_000 * MS;
const ELECTION_TIMEOUT_RANGE: u64 = 1_000 * MS;

/// The number of elections sampled per measurement.
const SAMPLED_ELECTIONS: u64 = 10_000;

/// A cluster in which only the first `live_nodes` nodes are running, with a latency of `latency_ms`.
fn election_scenario(cluster_size: u64, live_nodes: u64, latency_ms: u64) -> Scenario {
    let crash_json = |node| format!(r#"{{ "at": "0s", "do": {{ "crash": {{ "node": "n{node}" }} }} }}"#);
    let crash_actions: Vec<String> = (live_nodes + 1..=cluster_size).map(crash_json).collect();
    let scenario_json = format!(
        r#"{{ "version": 1, "name": "election", "about": "One election.", "nodes": {cluster_size}, "run_for": "60s",
            "election_timeout": ["1s", "2s"], "heartbeat": "500ms",
            "network": {{ "latency": "{latency_ms}ms" }}, "disk": {{ "sync": "0s" }},
            "timeline": [{}], "measure": ["election_time"] }}"#,
        crash_actions.join(", ")
    );
    Scenario::parse("election.json", &scenario_json).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

/// Runs the first `max_events` events of each seed.
fn run_elections(
    scenario: &Scenario,
    max_events: u64,
    trace_level: TraceRetention,
) -> impl Iterator<Item = Verdict> {
    let mut simulation = Simulation::<Whitewater>::new();
    let settings = Settings { checks: false, keep: trace_level, max_events, ..Settings::default() };
    (1..=SAMPLED_ELECTIONS).map(move |seed| {
        simulation.run(scenario.plan(seed), &settings).expect("our node has all that is asked for")
    })
}

/// Whether the first term ended without a leader. An election won in the first term takes exactly one
/// round trip, whereas an election won in a later term takes at least one more election timeout.
fn had_split_vote(verdict: &Verdict, latency_nanos: u64) -> bool {
    let (measure, election_times) =
        verdict.measures.histograms.first_key_value().expect("the scenario has a measure");
    assert_eq!(*measure, Measure::ElectionTime);
    match election_times.min() {
        Some(election_time) if election_time < MIN_ELECTION_TIMEOUT => {
            assert_eq!(election_time, 2 * latency_nanos, "seed {}: a vote takes a round trip", verdict.seed);
            false
        }
        Some(_) => true,
        None => {
            let (end_time, first_term_end) =
                (verdict.time, MIN_ELECTION_TIMEOUT + ELECTION_TIMEOUT_RANGE / 2);
            assert!(
                end_time > first_term_end,
                "seed {}: the first term is not over at {end_time}",
                verdict.seed
            );
            true
        }
    }
}

/// The probability of a split vote (thesis chapter 9) when `live_nodes` of `cluster_size` nodes are
/// running. `latency_fraction` is the latency as a fraction of the timeout range. A split vote needs
/// so many candidates that none can win a majority, and each of them must time out before the first
/// candidate's vote request arrives.
fn split_vote_probability(cluster_size: u64, live_nodes: u64, latency_fraction: f64) -> f64 {
    let min_candidates = live_nodes - cluster_size / 2 + 1;
    let probability_of_exactly = |timeout_count: u64| {
        let combinations = (0..timeout_count)
            .fold(1.0, |combinations, i| combinations * (live_nodes - i) as f64 / (i + 1) as f64);
        combinations
            * latency_fraction.powi(timeout_count as i32)
            * (1.0 - latency_fraction).powi((live_nodes - timeout_count) as i32)
    };
    (min_candidates - 1..=live_nodes).map(probability_of_exactly).sum()
}

/// The split vote probabilities published in the thesis. Each row holds the cluster size, the number of
/// live nodes, the latency in thousandths of the election timeout range, and the probability.
const PUBLISHED_SPLIT_VOTE_RATES: [(u64, u64, u64, f64); 7] = [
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
    for (cluster_size, live_nodes, latency_permille, published_rate) in PUBLISHED_SPLIT_VOTE_RATES {
        let computed_rate =
            split_vote_probability(cluster_size, live_nodes, latency_permille as f64 / 1_000.0);
        assert!(
            (computed_rate - published_rate).abs() <= 0.000_51,
            "{live_nodes} of {cluster_size}, {latency_permille}: {computed_rate}, not {published_rate}"
        );
    }
}

/// The number of events to simulate per election. The limit lets every message of the first term arrive
/// if the vote splits, and every vote arrive if a candidate wins.
const MAX_EVENTS_PER_ELECTION: u64 = 250;

#[test]
fn split_vote_rate_matches_the_raft_thesis() {
    for (cluster_size, live_nodes, latency_ms, _) in PUBLISHED_SPLIT_VOTE_RATES {
        let scenario = election_scenario(cluster_size, live_nodes, latency_ms);
        let is_split_vote = |verdict: &Verdict| had_split_vote(verdict, latency_ms * MS);
        let split_vote_count = run_elections(&scenario, MAX_EVENTS_PER_ELECTION, TraceRetention::Nothing)
            .filter(is_split_vote)
            .count() as f64;
        let probability = split_vote_probability(cluster_size, live_nodes, latency_ms as f64 / 1_000.0);
        let measured_rate = split_vote_count / SAMPLED_ELECTIONS as f64;
        let standard_error = (probability * (1.0 - probability) / SAMPLED_ELECTIONS as f64).sqrt();
        assert!(
            (measured_rate - probability).abs() <= 3.0 * standard_error,
            "{live_nodes} of {cluster_size}, latency {latency_ms}: {measured_rate}, not {probability} within three times {standard_error}"
        );
    }
}

/// The earliest of n uniformly random election timeouts is expected at 1 / (n + 1) of the timeout range
/// above the minimum. The tolerance uses the variance of the minimum of n uniform samples.
#[test]
fn mean_time_to_first_election_timeout_matches_the_raft_thesis() {
    for (cluster_size, live_nodes) in [(5, 2), (5, 3), (5, 4), (5, 5), (9, 8)] {
        let scenario = election_scenario(cluster_size, live_nodes, 100);
        let first_timeout_fraction = |verdict: Verdict| {
            let starts_election = |kind| kind == RecordKind::Became(Role::Candidate);
            let first_candidacy =
                verdict.trace.iter().find(|record| starts_election(record.what)).expect("somebody times out");
            (first_candidacy.time - MIN_ELECTION_TIMEOUT) as f64 / ELECTION_TIMEOUT_RANGE as f64
        };
        let measured_mean =
            run_elections(&scenario, 20, TraceRetention::All).map(first_timeout_fraction).sum::<f64>()
                / SAMPLED_ELECTIONS as f64;
        let node_count = live_nodes as f64;
        let expected_mean = 1.0 / (node_count + 1.0);
        let standard_error =
            (node_count / ((node_count + 1.0).powi(2) * (node_count + 2.0)) / SAMPLED_ELECTIONS as f64)
                .sqrt();
        assert!(
            (measured_mean - expected_mean).abs() <= 3.0 * standard_error,
            "{live_nodes} of {cluster_size}: {measured_mean}, not {expected_mean} within three times {standard_error}"
        );
    }
}

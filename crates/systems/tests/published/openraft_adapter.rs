//! The options of the adapters for openraft.

use crate::runner_for;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Verdict;

const SYSTEMS: [&str; 2] = ["openraft", "openraft-0-10"];

/// Runs a scenario in which `SYSTEM` stands for the system's name.
fn run(system: &str, text: &str, seed: u64) -> Verdict {
    let scenario = Scenario::parse("openraft.json", &text.replace("SYSTEM", system));
    let plan = scenario.unwrap_or_else(|errors| panic!("{}", errors[0])).plan(seed);
    runner_for(system).run(plan, &Settings::default()).expect("the system can run it")
}

#[track_caller]
fn assert_passes(system: &str, text: &str, seed: u64) -> Verdict {
    let verdict = run(system, text, seed);
    assert_eq!((verdict.failures().next(), verdict.unmet().next()), (None, None), "{system}, seed {seed}");
    verdict
}

/// n4 joins after the log was purged, so only a snapshot can give it the configuration and the state.
const SCENARIO: &str = r#"{ "version": 1, "name": "all-features", "nodes": 4, "run_for": "6s",
    "system": { "SYSTEM": { "members": 3, "read_index": 1, "snapshot_every": 5, "snapshot_pieces": 3 } },
    "network": { "latency": "2ms", "loss": 0.02, "duplicate": 0.02 },
    "clients": [{ "count": 4, "every": "50ms", "reads": 0.5 }],
    "timeline": [
        { "at": "1s", "id": "join", "do": { "members": { "voters": ["n1", "n2", "n3", "n4"] } } },
        { "at": "3s", "do": { "crash": { "node": "leader" } }, "for": "5ms" },
        { "at": "4s", "do": { "crash": { "node": "n4" } }, "for": "500ms" }],
    "expect": [{ "eventually": "completed(join)" }, { "eventually": "n4.applied >= 50" }, { "committed_at_least": 50 }] }"#;

#[test]
fn snapshots_membership_changes_and_reads_pass_deterministically() {
    for (system, seed_count) in [("openraft", 10), ("openraft-0-10", 3)] {
        for seed in 1..=seed_count {
            let digest = assert_passes(system, SCENARIO, seed).digest;
            assert_eq!(run(system, SCENARIO, seed).digest, digest, "{system}, seed {seed}");
        }
    }
}

/// Without `loosen-follower-log-revert` or `allow_log_reversion`, the leader fails an assertion.
#[test]
fn leader_repairs_a_wiped_follower() {
    let text = r#"{ "version": 1, "name": "wiped", "nodes": 3, "run_for": "2s", "beyond_raft": true,
        "system": { "SYSTEM": { "recover_wiped": 1 } },
        "timeline": [{ "at": "1s", "do": { "wipe": { "node": "follower" } }, "for": "10ms" }],
        "expect": [{ "before_recovery": "logs equal" }] }"#;
    for system in SYSTEMS {
        assert_passes(system, text, 1);
    }
}

/// n1 wins alone, before any reply has shown a vote. In 0.9, it resumes that term after the others have elected a leader.
#[test]
fn leader_that_resumes_its_term_needs_no_votes_of_later_members() {
    let text = r#"{ "version": 1, "name": "resumed-term", "nodes": 3, "run_for": "4s",
        "system": { "SYSTEM": { "members": 1 } },
        "timeline": [
            { "at": "100ms", "do": { "members": { "voters": ["n1", "n2", "n3"] } } },
            { "at": "1s", "do": { "crash": { "node": "n1" } }, "for": "2s" }] }"#;
    for system in SYSTEMS {
        assert_passes(system, text, 1);
    }
}

/// An election would take longer than the 100 ms between the two transfers.
#[test]
fn openraft_0_10_transfers_leadership_while_it_serves_lease_reads() {
    let text = r#"{ "version": 1, "name": "transfer", "nodes": 3, "run_for": "1500ms",
        "system": { "SYSTEM": { "members": 1, "lease_reads": 1, "single_changes": 1 } },
        "network": { "latency": "1ms" },
        "clients": [{ "count": 2, "every": "50ms", "reads": 0.5 }],
        "timeline": [
            { "at": "100ms", "do": { "members": { "voters": ["n1", "n2"] } } },
            { "at": "1s", "id": "there", "do": { "transfer": { "to": "n2" } } },
            { "at": "1100ms", "id": "back", "do": { "transfer": { "to": "n1" } } }],
        "expect": [{ "eventually": "completed(there)" }, { "eventually": "completed(back)" }] }"#;
    for seed in 1..=3 {
        assert_passes("openraft-0-10", text, seed);
    }
}

/// Without the order of its stream, a request that overtakes another would look like a follower that has lost its log.
#[test]
fn openraft_0_10_pipelines_over_a_network_that_reorders() {
    let text = r#"{ "version": 1, "name": "pipeline", "nodes": 3, "run_for": "700ms",
        "system": { "SYSTEM": { "entries_per_append": 1 } },
        "network": { "latency": { "uniform": ["100us", "10ms"] }, "duplicate": 0.05 },
        "clients": [{ "count": 4, "every": "20ms", "reads": 0.0 }],
        "expect": [{ "committed_at_least": 10 }] }"#;
    for seed in 1..=4 {
        assert_passes("openraft-0-10", text, seed);
    }
}

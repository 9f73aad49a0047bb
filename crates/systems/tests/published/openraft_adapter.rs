//! The options of the adapter for openraft.

use crate::runner_for;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;

/// n4 joins after the log was purged, so only a snapshot can give it the configuration and the state.
const SCENARIO: &str = r#"{ "version": 1, "name": "all-features", "nodes": 4, "run_for": "6s",
    "system": { "openraft": { "members": 3, "read_index": 1, "snapshot_every": 5, "snapshot_pieces": 3 } },
    "network": { "latency": "2ms", "loss": 0.02, "duplicate": 0.02 },
    "clients": [{ "count": 4, "every": "50ms", "reads": 0.5 }],
    "timeline": [
        { "at": "1s", "id": "join", "do": { "members": { "voters": ["n1", "n2", "n3", "n4"] } } },
        { "at": "3s", "do": { "crash": { "node": "leader" } }, "for": "5ms" },
        { "at": "4s", "do": { "crash": { "node": "n4" } }, "for": "500ms" }],
    "expect": [{ "eventually": "completed(join)" }, { "eventually": "n4.applied >= 50" }, { "committed_at_least": 50 }] }"#;

#[test]
fn snapshots_membership_changes_and_reads_pass_deterministically() {
    let scenario =
        Scenario::parse("all-features.json", SCENARIO).unwrap_or_else(|errors| panic!("{}", errors[0]));
    for seed in 1..=10 {
        let run = || runner_for("openraft").run(scenario.plan(seed), &Settings::default()).unwrap();
        let verdict = run();
        assert_eq!((verdict.failures().next(), verdict.unmet().next()), (None, None), "seed {seed}");
        assert_eq!(run().digest, verdict.digest, "seed {seed}");
    }
}

/// Without `loosen-follower-log-revert`, the leader fails an assertion.
#[test]
fn leader_repairs_a_wiped_follower() {
    let text = r#"{ "version": 1, "name": "wiped", "nodes": 3, "run_for": "2s", "beyond_raft": true,
        "system": { "openraft": { "recover_wiped": 1 } },
        "timeline": [{ "at": "1s", "do": { "wipe": { "node": "follower" } }, "for": "10ms" }],
        "expect": [{ "before_recovery": "logs equal" }] }"#;
    let plan = Scenario::parse("wiped.json", text).unwrap().plan(1);
    let verdict = runner_for("openraft").run(plan, &Settings::default()).unwrap();
    assert_eq!((verdict.failures().next(), verdict.unmet().next()), (None, None));
}

/// n1 wins alone, before any reply has shown a vote. It resumes that term after the others have elected a leader.
#[test]
fn leader_that_resumes_its_term_needs_no_votes_of_later_members() {
    let text = r#"{ "version": 1, "name": "resumed-term", "nodes": 3, "run_for": "4s",
        "system": { "openraft": { "members": 1 } },
        "timeline": [
            { "at": "100ms", "do": { "members": { "voters": ["n1", "n2", "n3"] } } },
            { "at": "1s", "do": { "crash": { "node": "n1" } }, "for": "2s" }] }"#;
    let plan = Scenario::parse("resumed-term.json", text).unwrap().plan(1);
    assert_eq!(runner_for("openraft").run(plan, &Settings::default()).unwrap().failures().next(), None);
}

//! Minimal regression tests for bugs in the simulator itself.

use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::{Outcome, RecoveryOutcome, Verdict};
use whitewater_systems::whitewater::Whitewater;

fn run_scenario(json_fields: &str, seed: u64) -> Verdict {
    let scenario_json = format!(r#"{{ "version": 1, "name": "find", "about": "A find.", {json_fields} }}"#);
    let scenario =
        Scenario::parse("find.json", &scenario_json).unwrap_or_else(|errors| panic!("{}", errors[0]));
    let mut simulation = Simulation::<Whitewater>::new();
    simulation.run(scenario.plan(seed), &Settings::default()).expect("it is our node")
}

/// n3 has truncated its in-memory log and is blocked on an fsync when the scenario evaluates the
/// `logs equal` predicate, which reads every node's log.
#[test]
fn scenario_predicates_do_not_read_the_log_of_a_node_blocked_on_fsync() {
    let verdict = run_scenario(
        r#""nodes": 3, "run_for": "1s", "network": { "latency": "1ms" }, "disk": { "sync": "10ms" },
        "system": { "whitewater": { "entries_per_append": 1 } },
        "start": [{ "node": ["n1", "n2"], "term": 2, "log": [1, 1, 1] },
            { "node": "n3", "term": 2, "log": [1, 1, 2, 2] }],
        "timeline": [{ "at": "1ms", "do": { "pause": { "node": "n3" } } },
            { "at": "2ms", "do": { "timeout": { "node": "n1" } } },
            { "at": "115ms", "note": "In the middle of the sync." },
            { "at": "100ms", "do": { "resume": { "node": "n3" } } }],
        "expect": [{ "sometimes": "logs equal" }]"#,
        1,
    );
    assert_eq!(verdict.outcome(), Outcome::Held, "{:?}", verdict.expected);
}

#[test]
fn expectations_are_evaluated_immediately_after_a_random_fault() {
    let verdict = run_scenario(
        r#""nodes": 3, "run_for": "3s", "expect": [{ "never": "count(down) == 3" }],
        "chaos": [{ "every": "500ms", "pick": [{ "do": { "crash": { "node": "all" } }, "for": "50ms" }] }]"#,
        1,
    );
    assert_eq!(verdict.outcome(), Outcome::Unmet, "{:?}", verdict.expected);
}

/// The node crashes with a thousand fsyncs pending, which must not delay it after the restart.
#[test]
fn restarted_node_does_not_wait_for_pre_crash_fsyncs() {
    for seed in 1..=5 {
        let verdict = run_scenario(
            r#""nodes": 1, "run_for": "2s", "network": { "latency": "1ms" }, "disk": { "sync": "10ms" },
            "timeline": [{ "at": "1s", "do": { "request": { "node": "n1", "count": 1000 } } },
                { "at": "1001ms", "do": { "crash": { "node": "n1" } } },
                { "at": "1002ms", "do": { "restart": { "node": "n1" } } }]"#,
            seed,
        );
        assert!(verdict.time < 3_000_000_000, "seed {seed} took until {} ns to settle", verdict.time);
    }
}

fn run_with_action(action_json: &str, seed: u64) -> Verdict {
    let json_fields = format!(
        r#""nodes": 3, "run_for": "2s", "network": {{ "latency": "1ms" }}, "disk": {{ "sync": "1ms" }},
        "beyond_raft": true, "clients": [{{ "count": 1, "every": "50ms" }}],
        "timeline": [{{ "at": "1s", {action_json} }}]"#
    );
    run_scenario(&json_fields, seed)
}

/// The liveness check does not require a permanently disabled node to catch up, or to be part of a
/// quorum.
#[test]
fn permanent_fault_on_one_node_does_not_stall_the_cluster() {
    for fault in ["pause", "stall_disk", "fail_disk", "fill_disk"] {
        let action_json = format!(r#""do": {{ "{fault}": {{ "node": "n3" }} }}, "standing": true"#);
        for seed in 1..=20 {
            let verdict = run_with_action(&action_json, seed);
            let recovery_and_outcome = (verdict.settling, verdict.outcome());
            assert_eq!(
                recovery_and_outcome,
                (RecoveryOutcome::Settled, Outcome::Held),
                "{fault}, seed {seed}: {:?}",
                verdict.expected
            );
        }
    }
}

/// If the network drops every AppendEntries or every vote reply, a lack of progress is not a liveness
/// failure.
#[test]
fn permanent_drop_of_essential_messages_is_not_a_stall() {
    for message_kind in ["append_entries", "request_vote_reply"] {
        let action_json = format!(r#""do": {{ "drop": {{ "kind": "{message_kind}" }} }}, "standing": true"#);
        let verdict = run_with_action(&action_json, 1);
        assert!(verdict.settling != RecoveryOutcome::Stalled, "{message_kind}: {:?}", verdict.expected);
        assert!(verdict.outcome() != Outcome::Violated, "{message_kind}: {:?}", verdict.violations().next());
    }
}

/// A leader does not resend entries that a follower has acknowledged (§5.3), so a follower whose disk was
/// wiped may never catch up. Losing a disk is outside Raft's fault model, so the run must not count as
/// stalled.
#[test]
fn wiped_follower_is_not_required_to_catch_up() {
    let action_json = r#""do": { "wipe": { "node": "follower" } } },
        { "at": "1100ms", "do": { "restart": { "node": "crashed" } }"#;
    for seed in 1..=20 {
        let verdict = run_with_action(action_json, seed);
        assert!(verdict.settling != RecoveryOutcome::Stalled, "seed {seed}: {:?}", verdict.expected);
        assert!(verdict.outcome() != Outcome::Violated, "seed {seed}: {:?}", verdict.violations().next());
    }
}

//! Minimal regression tests for bugs in the simulator itself.

use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::{Outcome, RecoveryOutcome, Verdict};
use whitewater_systems::whitewater::Whitewater;

fn run(body: &str, seed: u64) -> Verdict {
    let text = format!(r#"{{ "version": 1, "name": "find", "about": "A find.", {body} }}"#);
    let scenario = Scenario::parse("find.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0]));
    let mut simulation = Simulation::<Whitewater>::new();
    simulation.run(scenario.plan(seed), &Settings::default()).expect("it is our node")
}

/// n3 has truncated its in-memory log and is blocked on fsync while a predicate reads all logs.
#[test]
fn predicates_do_not_read_a_log_in_the_middle_of_a_step() {
    let verdict = run(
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
fn expectations_see_chaos_faults_before_the_next_step() {
    let verdict = run(
        r#""nodes": 3, "run_for": "3s", "expect": [{ "never": "count(down) == 3" }],
        "chaos": [{ "every": "500ms", "pick": [{ "do": { "crash": { "node": "all" } }, "for": "50ms" }] }]"#,
        1,
    );
    assert_eq!(verdict.outcome(), Outcome::Unmet, "{:?}", verdict.expected);
}

/// A thousand fsyncs are pending when the node crashes.
#[test]
fn restarted_node_does_not_wait_for_pre_crash_fsyncs() {
    for seed in 1..=5 {
        let verdict = run(
            r#""nodes": 1, "run_for": "2s", "network": { "latency": "1ms" }, "disk": { "sync": "10ms" },
            "timeline": [{ "at": "1s", "do": { "request": { "node": "n1", "count": 1000 } } },
                { "at": "1001ms", "do": { "crash": { "node": "n1" } } },
                { "at": "1002ms", "do": { "restart": { "node": "n1" } } }]"#,
            seed,
        );
        assert!(verdict.time < 3_000_000_000, "seed {seed} took until {} ns to settle", verdict.time);
    }
}

fn run_with_action(action: &str, seed: u64) -> Verdict {
    let body = format!(
        r#""nodes": 3, "run_for": "2s", "network": {{ "latency": "1ms" }}, "disk": {{ "sync": "1ms" }},
        "beyond_raft": true, "clients": [{{ "count": 1, "every": "50ms" }}],
        "timeline": [{{ "at": "1s", {action} }}]"#
    );
    run(&body, seed)
}

/// A node that the scenario disables permanently need not catch up, and is not counted on for a quorum.
#[test]
fn permanent_fault_on_one_node_does_not_stall_the_cluster() {
    for fault in ["pause", "stall_disk", "fail_disk", "fill_disk"] {
        let action = format!(r#""do": {{ "{fault}": {{ "node": "n3" }} }}, "standing": true"#);
        for seed in 1..=20 {
            let verdict = run_with_action(&action, seed);
            let result = (verdict.settling, verdict.outcome());
            assert_eq!(
                result,
                (RecoveryOutcome::Settled, Outcome::Held),
                "{fault}, seed {seed}: {:?}",
                verdict.expected
            );
        }
    }
}

/// If every AppendEntries or every vote is dropped, a lack of progress is not a stall.
#[test]
fn permanent_drop_of_essential_messages_is_not_a_stall() {
    for kind in ["append_entries", "request_vote_reply"] {
        let action = format!(r#""do": {{ "drop": {{ "kind": "{kind}" }} }}, "standing": true"#);
        let verdict = run_with_action(&action, 1);
        assert!(verdict.settling != RecoveryOutcome::Stalled, "{kind}: {:?}", verdict.expected);
        assert!(verdict.outcome() != Outcome::Violated, "{kind}: {:?}", verdict.violations().next());
    }
}

/// A leader does not resend entries that a follower has acknowledged (§5.3), so a wiped follower may
/// never catch up. That is outside Raft's fault model, so it is not a stall.
#[test]
fn wiped_follower_is_not_required_to_catch_up() {
    let action = r#""do": { "wipe": { "node": "follower" } } },
        { "at": "1100ms", "do": { "restart": { "node": "crashed" } }"#;
    for seed in 1..=20 {
        let verdict = run_with_action(action, seed);
        assert!(verdict.settling != RecoveryOutcome::Stalled, "seed {seed}: {:?}", verdict.expected);
        assert!(verdict.outcome() != Outcome::Violated, "seed {seed}: {:?}", verdict.violations().next());
    }
}

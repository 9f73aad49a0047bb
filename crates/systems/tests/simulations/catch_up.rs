//! Tests that a follower in the built-in Raft catches up under client load, and also after its disk is
//! wiped if the `recover_wiped` option is on.

use crate::runs::run_plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::{Outcome, Verdict};

/// Runs three nodes under client load, without the fault-free recovery phase at the end. The scenario
/// expects n3 to commit most of the roughly 400 entries.
fn run_under_load(options_json: &str, faults_json: &str) -> Verdict {
    let scenario_json = format!(
        r#"{{ "version": 1, "name": "catch-up", "about": "n3 falls behind.", "nodes": 3, "run_for": "4s",
            "settle": false, "beyond_raft": true, "system": {{ "whitewater": {{ {options_json} }} }},
            "network": {{ "latency": "1ms" }}, "disk": {{ "sync": "100us" }},
            "clients": [{{ "count": 1, "every": "10ms" }}],
            "timeline": [{{ "at": "1ms", "do": {{ "timeout": {{ "node": "n1" }} }} }}, {faults_json}],
            "expect": [{{ "finally": "n3.commit > 385" }}] }}"#
    );
    let scenario =
        Scenario::parse("catch-up.json", &scenario_json).unwrap_or_else(|errors| panic!("{}", errors[0]));
    run_plan(scenario.plan(1), &Settings::default())
}

#[test]
fn follower_catches_up_when_leader_takes_snapshots_faster_than_it_sends_them() {
    let verdict = run_under_load(
        r#""snapshot_every": 4, "snapshot_pieces": 6, "pre_vote": 1"#,
        r#"{ "at": "50ms", "do": { "crash": { "node": "n3" } }, "for": "500ms" },
           { "at": "50ms", "do": { "delay": { "kind": "install_snapshot", "takes": "90ms" } } }"#,
    );
    assert_eq!(verdict.outcome(), Outcome::Held, "{:?}", verdict.expected);
}

#[test]
fn wiped_follower_catches_up_only_if_wipe_recovery_is_enabled() {
    let wipe_and_restart_n3 = r#"{ "at": "1s", "do": { "wipe": { "node": "n3" } } },
                  { "at": "1100ms", "do": { "restart": { "node": "n3" } } }"#;
    assert_eq!(run_under_load("", wipe_and_restart_n3).unmet().count(), 1);
    let verdict = run_under_load(r#""recover_wiped": 1"#, wipe_and_restart_n3);
    assert_eq!((verdict.outcome(), verdict.violations().next()), (Outcome::Held, None));
}

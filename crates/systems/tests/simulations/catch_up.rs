//! Followers of the built-in node catch up under load, and after a wipe if `recover_wiped` is on.

use crate::runs::run;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::{Outcome, Verdict};

/// Runs three nodes under load, without a settle phase. n3 must commit most of the 400 or so entries.
fn run_under_load(options: &str, faults: &str) -> Verdict {
    let text = format!(
        r#"{{ "version": 1, "name": "catch-up", "about": "n3 falls behind.", "nodes": 3, "run_for": "4s",
            "settle": false, "beyond_raft": true, "system": {{ "whitewater": {{ {options} }} }},
            "network": {{ "latency": "1ms" }}, "disk": {{ "sync": "100us" }},
            "clients": [{{ "count": 1, "every": "10ms" }}],
            "timeline": [{{ "at": "1ms", "do": {{ "timeout": {{ "node": "n1" }} }} }}, {faults}],
            "expect": [{{ "finally": "n3.commit > 385" }}] }}"#
    );
    let scenario = Scenario::parse("catch-up.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0]));
    run(scenario.plan(1), &Settings::default())
}

#[test]
fn follower_catches_up_when_snapshots_outpace_their_transfer() {
    let verdict = run_under_load(
        r#""snapshot_every": 4, "snapshot_pieces": 6, "pre_vote": 1"#,
        r#"{ "at": "50ms", "do": { "crash": { "node": "n3" } }, "for": "500ms" },
           { "at": "50ms", "do": { "delay": { "kind": "install_snapshot", "takes": "90ms" } } }"#,
    );
    assert_eq!(verdict.outcome(), Outcome::Held, "{:?}", verdict.expected);
}

#[test]
fn wiped_follower_catches_up_only_with_recover_wiped() {
    let wipe = r#"{ "at": "1s", "do": { "wipe": { "node": "n3" } } },
                  { "at": "1100ms", "do": { "restart": { "node": "n3" } } }"#;
    assert_eq!(run_under_load("", wipe).unmet().count(), 1);
    let verdict = run_under_load(r#""recover_wiped": 1"#, wipe);
    assert_eq!((verdict.outcome(), verdict.violations().next()), (Outcome::Held, None));
}

//! Explanations of unmet expectations, and of what the recovery check did.

use crate::why::{assert_consistent, parse_scenario, render_lines};
use whitewater_campaign::internal::explain_single_run;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Outcome;
use whitewater_systems::SYSTEMS;

const ELECT_N1: &str = r#"{ "at": "10ms", "do": { "timeout": { "node": "n1" } } }"#;
const LEADER_DOWN: &str = r#"{ "at": "10ms", "do": { "timeout": { "node": "n1" } } },
    { "at": "300ms", "do": { "crash": { "node": "n1" } }, "for": "600ms" }"#;
const QUORUM_DOWN: &str = r#"{ "at": "10ms", "do": { "timeout": { "node": "n1" } } },
    { "at": "300ms", "do": { "crash": { "node": ["n2", "n3"] } }, "for": "400ms" }"#;
const LATE_START: &str = r#"{ "at": "0s", "do": { "isolate": { "node": ["n1", "n2"] } }, "for": "500ms" }"#;

/// Explains one seed on a system. `None` if it meets the expectation.
fn explain(system: &str, timeline: &str, expectation: &str, seed: u64) -> Option<String> {
    let scenario = parse_scenario(&format!(
        r#"{{ "version": 1, "name": "unmet", "about": "Misses an expectation.", "nodes": 3, "run_for": "1s",
             "system": "{system}", "network": {{ "latency": "1ms" }}, "clients": [{{ "count": 1, "every": "50ms" }}],
             "measure": ["unavailability", "commit_latency", "election_time", "failover_time"],
             "timeline": [{timeline}], "expect": [{expectation}] }}"#
    ));
    let entry = SYSTEMS.iter().find(|entry| entry.name == system).expect("it is listed");
    let (verdict, explanation) =
        explain_single_run((entry.runner)().as_mut(), scenario.plan(seed), &Settings::default(), true)
            .expect("it runs");
    assert_consistent(expectation, &verdict, &explanation);
    (verdict.outcome() == Outcome::Unmet).then(|| render_lines(&explanation).join("\n"))
}

fn bound_expectation(measure: &str) -> String {
    format!(r#"{{ "measured": {{ "what": "{measure}", "percent": 100, "at_most": "1ms" }} }}"#)
}

#[test]
fn each_kind_of_unmet_expectation_is_explained_without_blame() {
    let table: [(&str, String, &[&str]); 10] = [
        (
            QUORUM_DOWN,
            bound_expectation("unavailability"),
            &["n2 crashes", "no client receives a reply for", "n1 is leader"],
        ),
        (QUORUM_DOWN, bound_expectation("commit_latency"), &["n3 crashes", "the slowest request"]),
        (
            QUORUM_DOWN,
            r#"{ "committed_at_least": 100 }"#.into(),
            &["n2 crashes", "no client receives a reply"],
        ),
        (
            LEADER_DOWN,
            bound_expectation("failover_time"),
            &["n1 crashes", "the longest wait for a new leader"],
        ),
        (
            LATE_START,
            bound_expectation("election_time"),
            &["a partition isolates", "the longest wait for a new leader"],
        ),
        (LATE_START, r#"{ "leader_within": "400ms" }"#.into(), &["a partition isolates", "becomes leader"]),
        (LEADER_DOWN, r#"{ "never": "term > 1" }"#.into(), &["n1 crashes", "`term > 1` becomes true"]),
        (ELECT_N1, r#"{ "finally": "term > 99" }"#.into(), &["`term > 99` was not true at any time"]),
        (
            LEADER_DOWN,
            r#"{ "before_recovery": "n1.role == leader" }"#.into(),
            &["n1 crashes", "becomes false"],
        ),
        (ELECT_N1, r#"{ "sometimes": "term > 99" }"#.into(), &["n1 becomes leader of term 1"]),
    ];
    for system in ["whitewater", "noraft"] {
        for (timeline, expectation, required) in &table {
            let text = explain(system, timeline, expectation, 1)
                .unwrap_or_else(|| panic!("{system} meets {expectation}"));
            let is_complete = required.iter().all(|part| text.contains(part));
            assert!(is_complete && !text.contains(" breaks"), "{system}, {expectation}:\n{text}");
        }
    }
}

#[test]
fn unmet_finally_expectation_cites_crash_by_recovery_check() {
    let unmet = (1..=8)
        .filter_map(|seed| explain("whitewater", ELECT_N1, r#"{ "finally": "n1.role == leader" }"#, seed));
    let texts: Vec<String> = unmet.collect();
    assert!(!texts.is_empty());
    for text in texts {
        assert!(text.contains("n1 is crashed by the recovery check while leader"), "{text}");
        assert!(text.contains("becomes false; it was true when fault injection ended"), "{text}");
    }
}

#[test]
fn follower_that_falls_behind_under_load_is_shown_with_its_rate() {
    let scenario = parse_scenario(
        r#"{ "version": 1, "name": "slow", "about": "Writes arrive faster than they are replicated.", "nodes": 3,
             "run_for": "2s", "system": { "whitewater": { "entries_per_append": 1 } }, "network": { "latency": "20ms" },
             "clients": [{ "count": 1, "every": "5ms", "reads": 0, "timeout": "10s" }], "measure": ["commit_latency"],
             "timeline": [{ "at": "10ms", "do": { "timeout": { "node": "n1" } } }],
             "expect": [{ "measured": { "what": "commit_latency", "percent": 100, "at_most": "200ms" } }] }"#,
    );
    let (_, explanation) =
        explain_single_run((SYSTEMS[0].runner)().as_mut(), scenario.plan(1), &Settings::default(), false)
            .expect("it runs");
    let text = render_lines(&explanation).join("\n");
    assert!(text.contains("entries behind n1 and falling back") && !text.contains(" breaks"), "{text}");
}

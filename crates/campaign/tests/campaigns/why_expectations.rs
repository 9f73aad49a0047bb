//! Tests of the explanations for unmet scenario expectations, including those caused by the crash
//! that the final recovery (liveness) check injects.

use crate::why::{assert_consistent_with_trace, parse_scenario, render_lines};
use whitewater_campaign::why::run_and_explain_plan;
use whitewater_scenario::plan::Plan;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Outcome;
use whitewater_systems::SYSTEMS;

const ELECT_N1_TIMELINE: &str = r#"{ "at": "10ms", "do": { "timeout": { "node": "n1" } } }"#;
const LEADER_DOWN_TIMELINE: &str = r#"{ "at": "10ms", "do": { "timeout": { "node": "n1" } } },
    { "at": "300ms", "do": { "crash": { "node": "n1" } }, "for": "600ms" }"#;
const QUORUM_DOWN_TIMELINE: &str = r#"{ "at": "10ms", "do": { "timeout": { "node": "n1" } } },
    { "at": "300ms", "do": { "crash": { "node": ["n2", "n3"] } }, "for": "400ms" }"#;
const INITIAL_PARTITION_TIMELINE: &str =
    r#"{ "at": "0s", "do": { "isolate": { "node": ["n1", "n2"] } }, "for": "500ms" }"#;

/// Runs one seed on the named system and returns the explanation of the unmet expectation, or `None`
/// if the run's outcome is not an unmet expectation.
fn explain_if_unmet(system: &str, timeline: &str, expectation: &str, seed: u64) -> Option<String> {
    let scenario = parse_scenario(&format!(
        r#"{{ "version": 1, "name": "unmet", "about": "Misses an expectation.", "nodes": 3, "run_for": "1s",
             "system": "{system}", "network": {{ "latency": "1ms" }}, "clients": [{{ "count": 1, "every": "50ms" }}],
             "measure": ["unavailability", "commit_latency", "election_time", "failover_time"],
             "timeline": [{timeline}], "expect": [{expectation}] }}"#
    ));
    let system_entry = SYSTEMS.iter().find(|system_entry| system_entry.name == system).expect("it is listed");
    // With a fixed seed, this one run must meet every expectation.
    let plan = Plan { free: false, ..scenario.plan(seed) };
    let (verdict, explanation) =
        run_and_explain_plan((system_entry.runner)().as_mut(), plan, &Settings::default()).expect("it runs");
    assert_consistent_with_trace(expectation, &verdict, &explanation);
    (verdict.outcome() == Outcome::Unmet).then(|| render_lines(&explanation).join("\n"))
}

fn max_1ms_expectation(metric_name: &str) -> String {
    format!(r#"{{ "measured": {{ "what": "{metric_name}", "percent": 100, "at_most": "1ms" }} }}"#)
}

#[test]
fn unmet_expectations_are_explained_without_marking_any_step_faulty() {
    let table: [(&str, String, &[&str]); 10] = [
        (
            QUORUM_DOWN_TIMELINE,
            max_1ms_expectation("unavailability"),
            &["n2 crashes", "a client waits and no write is acknowledged for", "n1 is leader"],
        ),
        (QUORUM_DOWN_TIMELINE, max_1ms_expectation("commit_latency"), &["n3 crashes", "the slowest request"]),
        (
            QUORUM_DOWN_TIMELINE,
            r#"{ "committed_at_least": 100 }"#.into(),
            &["n2 crashes", "no write is acknowledged"],
        ),
        (
            LEADER_DOWN_TIMELINE,
            max_1ms_expectation("failover_time"),
            &["n1 crashes", "the longest wait for a new leader"],
        ),
        (
            INITIAL_PARTITION_TIMELINE,
            max_1ms_expectation("election_time"),
            &["a partition isolates", "the longest wait for a new leader"],
        ),
        (
            INITIAL_PARTITION_TIMELINE,
            r#"{ "leader_within": "400ms" }"#.into(),
            &["a partition isolates", "becomes leader"],
        ),
        (
            LEADER_DOWN_TIMELINE,
            r#"{ "never": "term > 1" }"#.into(),
            &["n1 crashes", "`term > 1` becomes true"],
        ),
        (
            ELECT_N1_TIMELINE,
            r#"{ "finally": "term > 99" }"#.into(),
            &["`term > 99` was not true at any time"],
        ),
        (
            LEADER_DOWN_TIMELINE,
            r#"{ "before_recovery": "n1.role == leader" }"#.into(),
            &["n1 crashes", "becomes false"],
        ),
        (ELECT_N1_TIMELINE, r#"{ "sometimes": "term > 99" }"#.into(), &["n1 becomes leader of term 1"]),
    ];
    for system in ["whitewater", "noraft"] {
        for (timeline, expectation, required_phrases) in &table {
            let text = explain_if_unmet(system, timeline, expectation, 1)
                .unwrap_or_else(|| panic!("{system} meets {expectation}"));
            let has_all_phrases = required_phrases.iter().all(|phrase| text.contains(phrase));
            assert!(has_all_phrases && !text.contains(" breaks"), "{system}, {expectation}:\n{text}");
        }
    }
}

#[test]
fn explanation_shows_when_recovery_check_crash_fails_an_expectation() {
    let unmet_explanations = (1..=8).filter_map(|seed| {
        explain_if_unmet("whitewater", ELECT_N1_TIMELINE, r#"{ "finally": "n1.role == leader" }"#, seed)
    });
    let explanation_texts: Vec<String> = unmet_explanations.collect();
    assert!(!explanation_texts.is_empty());
    for text in explanation_texts {
        assert!(text.contains("n1 is crashed by the recovery check while leader"), "{text}");
        assert!(text.contains("becomes false; it was true when fault injection ended"), "{text}");
    }
}

#[test]
fn explanation_reports_follower_that_falls_behind_under_load() {
    let scenario = parse_scenario(
        r#"{ "version": 1, "name": "slow", "about": "Writes arrive faster than they are replicated.", "nodes": 3,
             "run_for": "2s", "system": { "whitewater": { "entries_per_append": 1 } }, "network": { "latency": "20ms" },
             "clients": [{ "count": 1, "every": "5ms", "reads": 0, "timeout": "10s" }], "measure": ["commit_latency"],
             "timeline": [{ "at": "10ms", "do": { "timeout": { "node": "n1" } } }],
             "expect": [{ "measured": { "what": "commit_latency", "percent": 100, "at_most": "200ms" } }] }"#,
    );
    let (_, explanation) =
        run_and_explain_plan((SYSTEMS[0].runner)().as_mut(), scenario.plan(1), &Settings::default())
            .expect("it runs");
    let text = render_lines(&explanation).join("\n");
    assert!(
        text.contains("entries behind n1 and falling further behind") && !text.contains(" breaks"),
        "{text}"
    );
    assert!(!text.contains("a partition dropped"), "{text}");
}

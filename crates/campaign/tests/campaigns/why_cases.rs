//! Schedules taken from public bug reports, with the text that each explanation must and must not
//! contain.

use crate::why::{explain_seed, load_scenario, parse_scenario, render_lines};
use whitewater_sim::verdict::Outcome;

/// A schedule, its planted bug, and the required and forbidden text of its explanation.
struct ExplanationCase {
    name: &'static str,
    bug: Option<&'static str>,
    schedule_json: &'static str,
    required_phrases: &'static [&'static str],
    forbidden_phrases: &'static [&'static str],
}

const EXPLANATION_CASES: &[ExplanationCase] = &[
    ExplanationCase {
        name: "an entry of an old leader arrives after the vote for a new one",
        bug: Some("heeds-old-leaders"),
        schedule_json: r#""nodes": 3, "run_for": "1s", "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "when": "n1.commit >= 1", "after": "60ms", "do": { "isolate": { "node": "n1" } }, "for": "20ms" },
            { "when": "n1.commit >= 1", "after": "5ms", "do": { "request": { "node": "n1" } } },
            { "when": "n1.last >= 2", "after": "16ms", "do": { "hold": { "from": "n1", "to": "n2", "kind": "append_entries", "term": 1 } } },
            { "when": "n1.last >= 2", "do": { "drop": { "from": "n1", "to": "n3", "kind": "append_entries", "term": 1 } } },
            { "at": "200ms", "do": { "timeout": { "node": "n3" } } },
            { "when": "n3.role == leader", "do": { "drop": { "from": "n3", "to": "n2", "kind": "append_entries" } }, "for": "50ms" },
            { "when": "n3.role == leader", "after": "5ms", "do": "release" } ],
            "expect": [{ "finally": "logs equal" }]"#,
        required_phrases: &[
            "n2 accepts n1's AppendEntries (term 1, entry 2), although it is in term 2 breaks §5.1",
        ],
        forbidden_phrases: &["n3 sends n2 prevLogIndex"],
    },
    ExplanationCase {
        name: "a leader of an old term keeps a server from standing for election",
        bug: Some("resets-timer-on-any-rpc"),
        schedule_json: r#""nodes": 3, "run_for": "1s", "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "when": "n1.commit >= 1", "after": "60ms", "do": { "isolate": { "node": "n1", "one_way": "in" } }, "standing": true },
            { "when": "n1.commit >= 1", "after": "70ms", "do": { "timeout": { "node": "n2" } } },
            { "when": "n2.role == leader", "after": "100ms", "do": { "crash": { "node": "n2" } }, "for": "500ms" } ]"#,
        required_phrases: &[
            "n2 has started no election since the faults ended §5.2",
            "n3 has started no election since the faults ended §5.2",
            "n3 resets its election timer on n1's heartbeat (term 1, prevLogIndex 1), although it is in term 2 \
             (240 such resets on n2 and n3 since the faults ended) breaks §5.2",
        ],
        forbidden_phrases: &["commitIndex is 1 breaks"],
    },
    ExplanationCase {
        name: "an entry stays where the leader sends another one",
        bug: Some("keeps-conflicting-entries"),
        schedule_json: r#""nodes": 3, "run_for": "600ms", "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "at": "30ms", "do": { "request": { "node": "n1", "count": 2 } } },
            { "at": "100ms", "do": { "isolate": { "node": "n1" } }, "for": "200ms" },
            { "at": "110ms", "do": { "request": { "node": "n1" } } },
            { "at": "120ms", "do": { "timeout": { "node": "n2" } } },
            { "at": "150ms", "do": { "request": { "node": "n2", "count": 2 } } } ]"#,
        required_phrases: &[
            "n1 accepts entry 4 (term 2) from n2 but keeps its conflicting entry 4 (term 1) breaks §5.3",
        ],
        forbidden_phrases: &["beyond its commitIndex"],
    },
    ExplanationCase {
        name: "the run ends during the fsync of a copy's entries",
        bug: Some("appends-blindly"),
        schedule_json: r#""nodes": 2, "run_for": "27ms", "settle": false,
            "disk": { "sync": "3ms", "crash_leaves": "all" }, "timeline": [
            { "at": "0s", "do": { "duplicate": { "kind": "append_entries", "nth": 1, "takes": "8ms" } } },
            { "at": "9ms", "do": { "timeout": { "node": "n1" } } },
            { "at": "26ms", "do": { "request": { "node": "n1" } } } ]"#,
        required_phrases: &[
            "n2 writes entry 2 on n1's AppendEntries (term 1, entry 1), which ends at index 1 breaks",
        ],
        forbidden_phrases: &["as leader breaks"],
    },
    ExplanationCase {
        name: "a follower stays behind on a link with spare capacity",
        bug: Some("next-index-stuck"),
        schedule_json: r#""nodes": 3, "run_for": "1s", "capacity": { "link_rate": "10MiB/s" },
            "clients": [{ "count": 1, "every": "50ms" }], "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "at": "100ms", "do": { "crash": { "node": "n3" } }, "for": "800ms" },
            { "at": "800ms", "do": { "timeout": { "node": "n2" } } } ]"#,
        required_phrases: &["instead of lowering nextIndex breaks §5.3"],
        forbidden_phrases: &["(copy "],
    },
    ExplanationCase {
        name: "a message comes twice",
        bug: Some("appends-blindly"),
        schedule_json: r#""nodes": 3, "run_for": "200ms", "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "at": "10ms", "do": { "duplicate": { "kind": "append_entries", "to": "n2", "nth": 1, "takes": "5ms" } } },
            { "when": "n1.commit >= 1", "after": "20ms", "do": { "request": { "node": "n1", "count": 2 } } } ]"#,
        required_phrases: &[
            "n1's AppendEntries to n2 is duplicated",
            "n2 appends n1's entry 1 (term 1, no-op) at index 2, although it already has it breaks §5.3",
        ],
        forbidden_phrases: &["but its own log has"],
    },
    ExplanationCase {
        name: "a leader hears nobody for good",
        bug: None,
        schedule_json: r#""nodes": 3, "run_for": "1s", "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "at": "100ms", "do": { "isolate": { "node": "n1", "one_way": "in" } }, "standing": true } ],
            "expect": [{ "committed_at_least": 1000 }]"#,
        required_phrases: &["a partition blocks all messages to n1", "n1 is leader of term 1"],
        forbidden_phrases: &[" breaks ", "term 2"],
    },
    ExplanationCase {
        name: "a leader hears nobody for good, and cannot be replaced",
        bug: None,
        schedule_json: r#""nodes": 3, "run_for": "1s", "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "at": "100ms", "do": { "isolate": { "node": "n1", "one_way": "in" } }, "standing": true },
            { "at": "200ms", "do": { "crash": { "node": "n3" } }, "standing": true } ],
            "expect": [{ "committed_at_least": 1000 }]"#,
        required_phrases: &["a partition blocks messages to n1 from n2 and n3", "and it last acked index 2"],
        forbidden_phrases: &[" breaks "],
    },
    ExplanationCase {
        name: "acknowledged before the disk has it",
        bug: Some("forgets-log"),
        schedule_json: r#""nodes": 3, "run_for": "1s", "disk": { "sync": "20ms", "crash_leaves": "nothing" }, "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "at": "200ms", "do": { "request": { "node": "n1", "count": 4 } } },
            { "at": "206ms", "do": { "crash": { "node": "n3" } }, "for": "100ms" } ]"#,
        required_phrases: &["n3 acks entry 2 to n1 before persisting it breaks figure 2"],
        forbidden_phrases: &[],
    },
];

#[test]
fn explanations_of_reported_bugs_blame_only_the_faulty_step() {
    for ExplanationCase { name, bug, schedule_json, required_phrases, forbidden_phrases } in EXPLANATION_CASES
    {
        let scenario = parse_scenario(&format!(
            r#"{{ "version": 1, "name": "case", "about": "{name}.", "seed": 1, "network": {{ "latency": "1ms" }}, {schedule_json} }}"#
        ));
        let (verdict, explanation) = explain_seed(&scenario, *bug, 1);
        assert_ne!(verdict.outcome(), Outcome::Held, "{name}");
        let explanation_text = render_lines(&explanation).join("\n");
        required_phrases.iter().for_each(|phrase| {
            assert!(explanation_text.contains(phrase), "{name}: no line says `{phrase}`\n{explanation_text}")
        });
        forbidden_phrases.iter().for_each(|phrase| {
            assert!(!explanation_text.contains(phrase), "{name}: `{phrase}` is false\n{explanation_text}")
        });
    }
}

/// Delayed vote requests and repeated forced elections are correct behaviour. The runs fail only
/// because the expectation is impossible to meet.
#[test]
fn unmet_expectation_of_a_correct_cluster_blames_no_step() {
    for timeline in [
        r#"{ "at": "10ms", "do": { "timeout": { "node": "n1" } } },
           { "at": "100ms", "do": { "delay": { "kind": "request_vote", "to": "n3", "takes": "20ms" } }, "standing": true }"#,
        r#"{ "at": "10ms", "do": { "timeout": { "node": "n1" } } }, { "at": "50ms", "do": { "timeout": { "node": "n2" } } },
           { "at": "90ms", "do": { "timeout": { "node": "n3" } } }"#,
    ] {
        let scenario = parse_scenario(&format!(
            r#"{{ "version": 1, "name": "fine", "about": "Nothing is wrong.", "nodes": 5, "seed": 1, "run_for": "500ms",
                 "network": {{ "latency": "1ms" }}, "timeline": [{timeline}], "expect": [{{ "finally": "term > 1000" }}] }}"#
        ));
        let (verdict, explanation) = explain_seed(&scenario, None, 1);
        assert_eq!(verdict.outcome(), Outcome::Unmet);
        let explanation_text = render_lines(&explanation).join("\n");
        assert!(
            explanation_text.ends_with("was not true at any time so far")
                && !explanation_text.contains(" breaks"),
            "{explanation_text}"
        );
    }
}

/// The lease holder's clock runs at half speed, while the `lease_drift` setting allows no drift. The
/// read is really stale, but the node followed the protocol, so no step may be marked as faulty.
#[test]
fn stale_read_from_excess_clock_drift_blames_no_step() {
    let (verdict, explanation) = explain_seed(&load_scenario("leadership/stale-lease"), None, 1);
    assert!(verdict.violations().next().is_some());
    assert!(explanation.lines.iter().all(|line| !line.broken), "{:#?}", render_lines(&explanation));
    assert!(
        render_lines(&explanation)
            .iter()
            .any(|line| line.contains("clock drift exceeds what its lease allows"))
    );
}

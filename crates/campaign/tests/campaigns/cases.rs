//! Schedules that public bug reports tell of, and what the explanation of each must say and must not.

use crate::why::{made_up, scenario, text, told};
use whitewater_sim::verdict::Outcome;

/// A schedule, the bug that is planted, what a line must say, and what no line may.
struct Case {
    name: &'static str,
    bug: Option<&'static str>,
    schedule: &'static str,
    says: &'static [&'static str],
    never: &'static [&'static str],
}

const CASES: &[Case] = &[
    Case {
        name: "an entry of an old leader arrives after the vote for a new one",
        bug: Some("heeds-old-leaders"),
        schedule: r#""nodes": 3, "run_for": "1s", "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "when": "n1.commit >= 1", "after": "60ms", "do": { "isolate": { "node": "n1" } }, "for": "20ms" },
            { "when": "n1.commit >= 1", "after": "5ms", "do": { "request": { "node": "n1" } } },
            { "when": "n1.last >= 2", "after": "16ms", "do": { "hold": { "from": "n1", "to": "n2", "kind": "append_entries", "term": 1 } } },
            { "when": "n1.last >= 2", "do": { "drop": { "from": "n1", "to": "n3", "kind": "append_entries", "term": 1 } } },
            { "at": "200ms", "do": { "timeout": { "node": "n3" } } },
            { "when": "n3.role == leader", "do": { "drop": { "from": "n3", "to": "n2", "kind": "append_entries" } }, "for": "50ms" },
            { "when": "n3.role == leader", "after": "5ms", "do": "release" } ],
            "expect": [{ "finally": "logs equal" }]"#,
        says: &["n2 accepts n1's AppendEntries (term 1, entry 2), although it is in term 2 breaks §5.1"],
        never: &["n3 sends n2 prevLogIndex"],
    },
    Case {
        name: "a leader of an old term keeps a server from standing for election",
        bug: Some("resets-timer-on-any-rpc"),
        schedule: r#""nodes": 3, "run_for": "1s", "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "when": "n1.commit >= 1", "after": "60ms", "do": { "isolate": { "node": "n1", "one_way": "in" } }, "standing": true },
            { "when": "n1.commit >= 1", "after": "70ms", "do": { "timeout": { "node": "n2" } } },
            { "when": "n2.role == leader", "after": "100ms", "do": { "crash": { "node": "n2" } }, "for": "500ms" } ]"#,
        says: &[
            "n2 has started no election since the faults ended §5.2",
            "n3 has started no election since the faults ended §5.2",
            "n3 resets its election timer on n1's heartbeat (term 1, prevLogIndex 1), although it is in term 2 breaks §5.2",
        ],
        never: &["commitIndex is 1 breaks"],
    },
    Case {
        name: "an entry stays where the leader sends another one",
        bug: Some("keeps-conflicting-entries"),
        schedule: r#""nodes": 3, "run_for": "600ms", "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "at": "30ms", "do": { "request": { "node": "n1", "count": 2 } } },
            { "at": "100ms", "do": { "isolate": { "node": "n1" } }, "for": "200ms" },
            { "at": "110ms", "do": { "request": { "node": "n1" } } },
            { "at": "120ms", "do": { "timeout": { "node": "n2" } } },
            { "at": "150ms", "do": { "request": { "node": "n2", "count": 2 } } } ]"#,
        says: &["n1 accepts entry 4 (term 2) from n2 but keeps its conflicting entry 4 (term 1) breaks §5.3"],
        never: &["beyond its commitIndex"],
    },
    Case {
        name: "a message comes twice",
        bug: Some("appends-blindly"),
        schedule: r#""nodes": 3, "run_for": "200ms", "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "at": "10ms", "do": { "duplicate": { "kind": "append_entries", "to": "n2", "nth": 1, "takes": "5ms" } } },
            { "when": "n1.commit >= 1", "after": "20ms", "do": { "request": { "node": "n1", "count": 2 } } } ]"#,
        says: &[
            "n1's AppendEntries to n2 is duplicated",
            "n2 appends n1's entry 1 (term 1, no-op) at index 2, although it already has it breaks §5.3",
        ],
        never: &["but its own log has"],
    },
    Case {
        name: "a leader hears nobody for good",
        bug: None,
        schedule: r#""nodes": 3, "run_for": "1s", "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "at": "100ms", "do": { "isolate": { "node": "n1", "one_way": "in" } }, "standing": true } ],
            "expect": [{ "committed_at_least": 1000 }]"#,
        says: &["a partition blocks messages to n1 from n2 and n3", "and it last acked index 2"],
        never: &[" breaks "],
    },
    Case {
        name: "acknowledged before the disk has it",
        bug: Some("forgets-log"),
        schedule: r#""nodes": 3, "run_for": "1s", "disk": { "sync": "20ms", "crash_leaves": "nothing" }, "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "at": "200ms", "do": { "request": { "node": "n1", "count": 4 } } },
            { "at": "206ms", "do": { "crash": { "node": "n3" } }, "for": "100ms" } ]"#,
        says: &["n3 acks entry 2 to n1 before persisting it breaks figure 2"],
        never: &[],
    },
];

#[test]
fn a_story_names_who_broke_the_rule_and_nobody_else() {
    for Case { name, bug, schedule, says, never } in CASES {
        let scenario = made_up(&format!(
            r#"{{ "version": 1, "name": "case", "about": "{name}.", "seed": 1, "network": {{ "latency": "1ms" }}, {schedule} }}"#
        ));
        let (verdict, story) = told(&scenario, *bug, 1);
        assert_ne!(verdict.outcome(), Outcome::Held, "{name}");
        let told = text(&story).join("\n");
        says.iter().for_each(|says| assert!(told.contains(says), "{name}: nobody says `{says}`\n{told}"));
        never.iter().for_each(|never| assert!(!told.contains(never), "{name}: `{never}` is false\n{told}"));
    }
}

/// Requests for votes, candidates of one term, and leaders that are made to stand again: all of it is as it should be, and
/// only the expectation cannot be met.
#[test]
fn unmet_expectation_of_a_correct_cluster_blames_no_step() {
    for timeline in [
        r#"{ "at": "10ms", "do": { "timeout": { "node": "n1" } } },
           { "at": "100ms", "do": { "delay": { "kind": "request_vote", "to": "n3", "takes": "20ms" } }, "standing": true }"#,
        r#"{ "at": "10ms", "do": { "timeout": { "node": "n1" } } }, { "at": "50ms", "do": { "timeout": { "node": "n2" } } },
           { "at": "90ms", "do": { "timeout": { "node": "n3" } } }"#,
    ] {
        let scenario = made_up(&format!(
            r#"{{ "version": 1, "name": "fine", "about": "Nothing is wrong.", "nodes": 5, "seed": 1, "run_for": "500ms",
                 "network": {{ "latency": "1ms" }}, "timeline": [{timeline}], "expect": [{{ "finally": "term > 1000" }}] }}"#
        ));
        let (verdict, story) = told(&scenario, None, 1);
        assert_eq!(verdict.outcome(), Outcome::Unmet);
        let told = text(&story).join("\n");
        assert!(told.ends_with("was not true at any time so far") && !told.contains(" breaks"), "{told}");
    }
}

/// The clock of a leader with a lease goes at half its rate, and `lease_drift` allows for nothing. The stale read is real, but
/// the node has kept to every rule.
#[test]
fn a_lease_that_the_clocks_outran_is_no_mistake_of_the_node() {
    let (verdict, story) = told(&scenario("leadership/stale-lease"), None, 1);
    assert!(verdict.found().next().is_some());
    assert!(story.lines.iter().all(|line| !line.broken), "{:#?}", text(&story));
    assert!(text(&story).iter().any(|line| line.contains("clock drift exceeds what its lease allows")));
}

//! Tests the coverage markers for rare events, and the action that elects a node after one.

use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::{Outcome, Verdict};
use whitewater_systems::SYSTEMS;

/// Runs five nodes, of which n1 leads first.
fn run(options: &str, timeline: &str, expectation: &str, seed: u64) -> Verdict {
    let text = format!(
        r#"{{"version": 1, "name": "rare", "about": "x", "nodes": 5, "run_for": "2s",
            "network": {{"latency": "1ms"}}, "disk": {{"sync": "100us"}}, "system": {{"whitewater": {{{options}}}}},
            "timeline": [{{"at": "1ms", "do": {{"timeout": {{"node": "n1"}}}}}}, {timeline}], "expect": [{expectation}]}}"#
    );
    let plan = Scenario::parse("rare.json", &text).expect("it is a scenario").plan(seed);
    let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
    (SYSTEMS[0].runner)().run(plan, &settings).expect("it runs")
}

/// Asserts that `marker` is counted with the timeline `rare`, and not with the timeline `ordinary`.
fn assert_counts_only(marker: &str, options: &str, rare: &str, ordinary: &str) {
    for (timeline, predicate) in [(rare, marker), (ordinary, &format!("not {marker}"))] {
        let verdict = run(options, timeline, &format!(r#"{{"finally": "{predicate}"}}"#), 1);
        assert_eq!(verdict.outcome(), Outcome::Held, "{predicate}");
    }
}

const CRASH_INSIDE_STEP: &str =
    r#"{"at": "100ms", "do": {"crash": {"node": "n4", "after_effects": 1}}, "for": "60ms"}"#;
const CRASH_BETWEEN_STEPS: &str = r#"{"at": "100ms", "do": {"crash": {"node": "n4"}}, "for": "60ms"}"#;

#[test]
fn crash_is_rare_only_inside_a_step() {
    assert_counts_only("crash_inside_step", "", CRASH_INSIDE_STEP, CRASH_BETWEEN_STEPS);
}

#[test]
fn truncation_is_rare_only_if_it_removes_a_configuration() {
    let timeline = |action: &str| {
        format!(
            r#"{{"at": "100ms", "do": {{"isolate": {{"node": "n1"}}}}, "for": "1s"}}, {{"at": "101ms", "do": {action}}}"#
        )
    };
    let removal = timeline(r#"{"remove": {"node": "n5", "ask": "n1"}}"#);
    assert_counts_only(
        "configuration_truncated",
        r#""members": 5"#,
        &removal,
        &timeline(r#"{"request": {"node": "n1"}}"#),
    );
}

#[test]
fn install_is_rare_only_inside_the_log() {
    let writes = (0..40).map(|number| {
        format!(r#"{{"at": "{}us", "do": {{"request": {{"node": "n1"}}}}}}"#, 101_000 + 500 * number)
    });
    let writes = Vec::from_iter(writes).join(", ");
    let timeline =
        |filter: &str| format!(r#"{{"at": "100ms", "do": {{"drop": {filter}}}, "for": "100ms"}}, {writes}"#);
    let (lost_acks, lost_entries) = (timeline(r#"{"from": "n3"}"#), timeline(r#"{"to": "n3"}"#));
    assert_counts_only("install_inside_log", r#""snapshot_every": 8"#, &lost_acks, &lost_entries);
}

#[test]
fn node_is_elected_only_after_a_rare_event() {
    for (seed, options) in (1..=10).zip(["", r#""pre_vote": 1"#].into_iter().cycle()) {
        let leaders = |crash: &str| {
            let timeline = format!(r#"{crash}, {{"at": "500ms", "do": "elect_after_rare_event"}}"#);
            let trace = run(options, &timeline, "", seed).trace;
            let faults = trace.iter().take_while(|record| record.what != RecordKind::Settling);
            let elections = faults.filter(|record| record.what == RecordKind::Became(Role::Leader));
            Vec::from_iter(elections.map(|record| record.node))
        };
        assert_eq!(leaders(CRASH_INSIDE_STEP), [NodeId(0), NodeId(3)], "seed {seed}");
        assert_eq!(leaders(CRASH_BETWEEN_STEPS), [NodeId(0)], "seed {seed}");
    }
}

/// The default profile gives a program about 70 runs of this scenario, so the situation must be common.
#[test]
fn election_often_follows_a_snapshot_under_a_later_configuration() {
    let scenario = crate::runs::load_scenario("campaign/pending-changes.json");
    let has_situation = |seed: &u64| {
        let mut plan = scenario.plan(*seed);
        // Without the requests, only configurations follow a leader's first entry.
        plan.chaos.remove(0);
        let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
        let mut trace = crate::runs::run_plan(plan, &settings).trace;
        let kinds = [
            RecordKind::Wrote,
            RecordKind::WroteSnapshot,
            RecordKind::Restored,
            RecordKind::Became(Role::Candidate),
        ];
        trace.retain(|record| {
            record.node == NodeId(2)
                && kinds.contains(&record.what)
                && (record.what != RecordKind::Wrote || record.b > 0)
        });
        trace.windows(4).any(|records| {
            records.iter().map(|record| record.what).eq(kinds)
                && records[0].a + records[0].b > records[1].a + 1
        })
    };
    let count = (1..=200).filter(has_situation).count();
    assert!(count >= 10, "{count}");
}

//! Tests that a long run forgets its old history, and that this changes no result.

use allocation_counter::measure;
use std::sync::Arc;
use whitewater_check::property::Property;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{RunMonitor, Runner, Settings, Simulation};
use whitewater_sim::verdict::{Outcome, Verdict};
use whitewater_systems::whitewater::Whitewater;

/// 500 requests per second. Forgetting begins after about 20 seconds.
const WRITERS: &str = r#""clients": [{ "count": 5, "every": "10ms", "reads": 0, "timeout": "100ms" }]"#;
const MIXED: &str = r#""clients": [{ "count": 5, "every": "10ms", "reads": 0.3, "timeout": "100ms" }]"#;
const READERS: &str = r#""clients": [{ "count": 5, "every": "10ms", "reads": 1, "timeout": "100ms" }]"#;
const CLOSED_LOOP: &str = r#""clients": [{ "count": 5, "think": "2ms", "reads": 0.3, "timeout": "100ms" }]"#;

const CHAOS: &str = r#""chaos": [{ "every": "5s", "pick": [
    { "do": { "crash": { "node": "random" } }, "for": "700ms" },
    { "do": { "isolate": { "node": "leader" } }, "for": "700ms" },
    { "do": { "stall_disk": { "node": "random" } }, "for": "700ms" } ] }]"#;

fn scenario(seconds: u64, options: &str, fields: &str) -> Scenario {
    let json = format!(
        r#"{{ "version": 1, "name": "long", "nodes": 3, "run_for": "{seconds}s", "measure": ["commit_latency"],
            "system": {{ "whitewater": {{ "snapshot_every": 200, {options} }} }}, {fields} }}"#
    );
    Scenario::parse("long", &json).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

/// Returns the verdict, and how often the run was started.
fn run(scenario: &Scenario, settings: &Settings) -> (Verdict, u64) {
    let (mut simulation, monitor) = (Simulation::<Whitewater>::new(), Arc::new(RunMonitor::default()));
    simulation.show(Arc::clone(&monitor));
    (simulation.run(scenario.plan(1), settings).expect("the node has every option"), monitor.runs())
}

/// Like [`run`], and asserts that a run which keeps its whole history has the same result.
fn run_and_compare(scenario: &Scenario) -> (Verdict, u64) {
    let (verdict, start_count) = run(scenario, &Settings::default());
    let (reference, _) = run(scenario, &Settings { history: true, ..Settings::default() });
    assert_eq!(format!("{verdict:?}"), format!("{:?}", Verdict { history: None, ..reference }));
    (verdict, start_count)
}

#[test]
fn memory_does_not_grow_with_the_length_of_a_run() {
    let features = r#""pre_vote": 1, "check_quorum": 1, "read_index": 1"#;
    for (options, fields) in [
        ("", WRITERS.to_owned()),
        (features, READERS.to_owned()),
        (features, format!(r#"{CLOSED_LOOP}, {CHAOS}, "network": {{ "latency": "2ms", "in_order": true }}"#)),
    ] {
        let [short_run_bytes, long_run_bytes] = [80, 240].map(|seconds| {
            let scenario = scenario(seconds, options, &fields);
            let allocations = measure(|| {
                let (verdict, start_count) = run(&scenario, &Settings::default());
                assert_eq!((verdict.outcome(), start_count), (Outcome::Held, 1), "{fields}");
            });
            allocations.bytes_max
        });
        assert!(long_run_bytes < short_run_bytes * 5 / 4, "{short_run_bytes}, {long_run_bytes}: {fields}");
    }
}

#[test]
fn faults_and_old_configurations_need_no_forgotten_history() {
    let fields = format!(
        r#"{MIXED}, {CHAOS}, "network": {{ "latency": "2ms", "loss": 0.01 }},
        "expect": [{{ "committed_at_least": 20000 }}],
        "timeline": [{{ "at": "1s", "do": {{ "add": {{ "node": "n3", "ask": "leader" }} }} }}]"#
    );
    let (verdict, start_count) = run_and_compare(&scenario(60, r#""members": 2"#, &fields));
    assert_eq!((verdict.outcome(), start_count), (Outcome::Held, 1));
}

#[test]
fn bugs_that_act_late_in_a_run_are_caught() {
    let faults = r#""timeline": [
        { "at": "40s", "do": { "isolate": { "node": "leader" } }, "for": "1s" },
        { "at": "42s", "do": { "stall_disk": { "node": "leader" } }, "for": "1s" },
        { "at": "44s", "do": { "isolate": { "node": "leader", "one_way": "in" } }, "for": "1s" } ]"#;
    for (bug, property) in
        [("reads-locally", Property::LogOrder), ("applies-retry-twice", Property::ExactlyOnce)]
    {
        let scenario = scenario(50, &format!(r#""bug": "{bug}""#), &format!("{MIXED}, {faults}"));
        let (verdict, _) = run_and_compare(&scenario);
        let violation = verdict.failures().next().expect("the bug is caught");
        assert_eq!((violation.property, violation.at.time >= 40_000_000_000), (property, true), "{bug}");
    }
}

#[test]
fn restoring_backups_from_before_the_forgotten_entries_is_caught() {
    let fields = format!(
        r#"{WRITERS}, "beyond_raft": true, "timeline": [
        {{ "at": "1s", "do": {{ "backup": {{ "node": "n1" }} }} }},
        {{ "at": "1s", "do": {{ "backup": {{ "node": "n2" }} }} }},
        {{ "at": "40s", "do": {{ "restore": {{ "node": "n1" }} }}, "for": "10ms" }},
        {{ "at": "40s", "do": {{ "restore": {{ "node": "n2" }} }}, "for": "10ms" }} ]"#
    );
    let (verdict, start_count) = run_and_compare(&scenario(45, "", &fields));
    assert_eq!((verdict.outcome(), start_count), (Outcome::Violated, 2));
}

#[test]
fn messages_about_forgotten_entries_are_still_checked() {
    let fields = format!(
        r#"{WRITERS}, "timeline": [
        {{ "at": "1s", "do": {{ "delay": {{ "kind": "append_entries", "takes": "40s" }} }}, "for": "20ms" }} ]"#
    );
    let (verdict, start_count) = run_and_compare(&scenario(45, "", &fields));
    assert_eq!((verdict.outcome(), start_count), (Outcome::Held, 2));
}

#[test]
fn run_at_the_event_limit_neither_passes_nor_blames_the_system() {
    let (verdict, _) =
        run(&scenario(45, "", WRITERS), &Settings { max_events: 5_000, ..Settings::default() });
    assert_eq!((verdict.outcome(), verdict.failures().count()), (Outcome::Unmet, 0));
    let sentence = verdict.unmet().next().expect("the run did not end").sentence();
    assert!(sentence.starts_with("simulator limit reached: 5000 events"), "{sentence}");
}

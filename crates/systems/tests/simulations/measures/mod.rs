//! Tests that the measures are what the trace shows, and that they do not depend on what the nodes are called.

#[expect(clippy::wildcard_enum_match_arm, reason = "few kinds of records matter to a measure")]
mod reference;

use crate::runs::run_plan;
use std::collections::BTreeMap;
use whitewater_check::types::NodeId;
use whitewater_scenario::draws::{Key, KeyPurpose};
use whitewater_scenario::measure::{Histogram, Measure};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{Record, RecordKind, TraceRetention};
use whitewater_sim::verdict::Verdict;

const MS: u64 = 1_000_000;

fn parse(text: &str) -> Scenario {
    Scenario::parse("a.json", text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

/// Faults of every sort begin after the first election, and many outlast the clients' patience or the run.
fn stormy_scenario(system: &str, clients: &str, loss: f64, other_fault: &str) -> Scenario {
    parse(&format!(
        r#"{{ version: 1, name: "a", nodes: {{ one_of: [3, 5] }}, run_for: "6s", settle: false, system: {system},
        network: {{ loss: {{ one_of: [0, {loss}] }} }}, outage_threshold: "120ms",
        clients: [{{ count: 2, {clients}, reads: {{ one_of: [0, 0.5, 1] }} }}],
        chaos: [{{ every: {{ uniform: ["900ms", "1500ms"] }}, pick: [
            {{ do: {{ crash: {{ node: "leader" }} }}, for: {{ uniform: ["100ms", "2s"] }} }},
            {{ do: {{ crash: {{ node: "all" }} }}, for: {{ uniform: ["100ms", "2s"] }} }},
            {{ do: {{ pause: {{ node: "leader" }} }}, for: {{ uniform: ["50ms", "1s"] }} }},
            {{ do: {{ isolate: {{ node: "random" }} }}, for: {{ uniform: ["100ms", "2s"] }} }},
            {{ do: {{ isolate: {{ node: "leader", one_way: "in" }} }}, for: {{ uniform: ["100ms", "2s"] }} }},
            {{ do: {other_fault} }}] }}],
        measure: ["downtime", "longest_outage", "leader_changes", "election_time", "failover_time", "replacement_time",
            "commit_latency", "unavailability", "throughput", "terms", "unanswered_requests", "messages_per_request"] }}"#
    ))
}

/// Returns the samples of each measure.
fn assert_equals_reference(plan: &Plan, verdict: &Verdict, case: &str) -> BTreeMap<&'static str, Vec<u64>> {
    let measured = &verdict.measures.histograms;
    let expected = reference::samples(plan, verdict, 120 * MS, true);
    assert_eq!(measured.len(), expected.len());
    for (measure, histogram) in measured {
        let (samples, mut expected_histogram) = (&expected[measure.name()], Histogram::default());
        samples.iter().for_each(|sample| expected_histogram.add(*sample));
        let totals = (histogram.count(), histogram.sum(), histogram.max());
        assert!(*histogram == expected_histogram, "{measure} of {case}: {totals:?}, not {samples:?}");
    }
    expected
}

#[test]
fn every_measure_equals_a_slow_computation_from_the_trace() {
    let settings = Settings { keep: TraceRetention::All, history: true, ..Settings::default() };
    let with_features = "{ whitewater: { pre_vote: true, check_quorum: true, read_index: true } }";
    let (transfer, timeout) = (r#"{ transfer: { node: "leader" } }"#, r#"{ timeout: { node: "follower" } }"#);
    let mut longest_latency = 0;
    for (system, pace, fault) in [
        (r#""whitewater""#, "every", timeout),
        (r#""whitewater""#, "think", transfer),
        (with_features, "every", transfer),
        (r#""noraft""#, "think", timeout),
    ] {
        let clients = format!(r#"{pace}: {{ uniform: ["40ms", "200ms"] }}, timeout: "130ms""#);
        let scenario = stormy_scenario(system, &clients, 0.03, fault);
        for seed in 1..=40 {
            let verdict = run_plan(scenario.plan(seed), &settings);
            let untraced_verdict =
                run_plan(scenario.plan(seed), &Settings { checks: false, ..Settings::default() });
            let [measured, untraced] = [&verdict, &untraced_verdict].map(|run| &run.measures.histograms);
            assert_eq!(measured, untraced, "{system} {pace} {seed}");
            let expected =
                assert_equals_reference(&scenario.plan(seed), &verdict, &format!("{system} {pace} {seed}"));
            longest_latency = expected["commit_latency"].iter().copied().fold(longest_latency, u64::max);
        }
    }
    assert!(longest_latency > 1_500 * MS, "no request outlasted its client's patience");
}

#[test]
fn measures_are_right_when_clients_keep_old_requests_and_abandon_later_ones() {
    let settings = Settings { keep: TraceRetention::All, history: true, ..Settings::default() };
    let system = "{ whitewater: { pre_vote: true, check_quorum: true, read_index: true } }";
    let clients = r#"every: { exponential: { mean: "150ms" } }, timeout: "15ms""#;
    let scenario = stormy_scenario(system, clients, 0.2, r#"{ transfer: { node: "leader" } }"#);
    for seed in 1..=1_000 {
        let plan = scenario.plan(seed);
        let verdict = run_plan(plan.clone(), &settings);
        // Only a missing retry shows that a client gave up after ten timeouts, so the run must last for one more.
        let is_undecided = |record: &Record| {
            record.what == RecordKind::Asked && (plan.run_for - record.time) / plan.clients[0].timeout == 10
        };
        if !verdict.trace.iter().any(is_undecided) {
            assert_equals_reference(&plan, &verdict, &format!("seed {seed}"));
        }
    }
}

/// The mean and the standard error of the longest outage, in milliseconds, with these names for the nodes.
fn longest_outage(timeline: &str, names: &[NodeId], pace: &str) -> (f64, f64) {
    let timeline = ["A", "B", "C"]
        .iter()
        .zip(names)
        .fold(timeline.to_owned(), |text, (role, name)| text.replace(role, &format!("\"{name}\"")));
    let scenario = parse(&format!(
        r#"{{ version: 1, name: "a", nodes: 5, run_for: "4s", settle: false, measure: ["longest_outage"],
        clients: [{{ count: 1, {pace}: "50ms", reads: 0 }}], timeline: [{timeline}] }}"#
    ));
    let measure = Measure::from_name("longest_outage").expect("it is a measure");
    let values = Vec::from_iter((1..=40).map(|seed| {
        let verdict = run_plan(scenario.plan(seed), &Settings::default());
        verdict.measures.histograms[&measure].sum() as f64 / 1e6
    }));
    let mean = values.iter().sum::<f64>() / 40.0;
    (mean, (values.iter().map(|value| (value - mean).powi(2)).sum::<f64>() / 39.0 / 40.0).sqrt())
}

#[test]
fn renaming_the_nodes_does_not_change_the_outage() {
    let faults =
        ["{ partition: { groups: [[A, B]] } }", "{ crash: { node: [A, B] } }", "{ pause: { node: [A, C] } }"];
    for (case, fault) in faults.iter().enumerate() {
        let timeline =
            format!(r#"{{ at: "0s", do: {{ timeout: {{ node: A }} }} }}, {{ at: "1s", do: {fault} }}"#);
        for pace in ["think", "every"] {
            let mut names = [0, 1, 2, 3, 4].map(NodeId);
            let (mean, error) = longest_outage(&timeline, &names, pace);
            assert!(mean < 1_000.0, "{fault}, {pace}: {mean} ms");
            for trial in 0..4 {
                let key = Key::new(case as u64, KeyPurpose::Scenario, trial);
                names.sort_by_key(|node| key.draw(node.0.into()));
                let (other_mean, other_error) = longest_outage(&timeline, &names, pace);
                assert!(
                    (mean - other_mean).abs() <= 4.0 * error.hypot(other_error),
                    "{fault}, {pace}, {names:?}: {mean}, {other_mean}"
                );
            }
        }
    }
}

//! Tests restarts with other options on the built-in Raft and on its service API.

use crate::runs::run_plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::{Outcome, Verdict};

const SYSTEM_NAMES: [&str; 2] = ["whitewater", "whitewater-service"];

fn run(system: &str, seed: u64, actions: &str) -> Verdict {
    let text = format!(
        r#"{{ version: 1, name: "a", about: "A.", nodes: 3, run_for: "4s", system: "{system}",
              clients: [{{ count: 2, every: "40ms", reads: 0.5, timeout: "200ms" }}], {actions} }}"#
    );
    let scenario = Scenario::parse("a.json", &text).unwrap_or_else(|errors| panic!("{}", errors[0]));
    let verdict =
        run_plan(scenario.plan(seed), &Settings { keep: TraceRetention::All, ..Settings::default() });
    assert_eq!(verdict.outcome(), Outcome::Held, "{system}, seed {seed}: {:?}", verdict.violations().next());
    verdict
}

#[test]
fn only_the_restarted_node_uses_the_new_option() {
    let timeline =
        r#"timeline: [{ at: "1s", do: { restart: { node: "n2", options: { snapshot_every: 5 } } } }]"#;
    for system in SYSTEM_NAMES {
        let verdict = run(system, 1, timeline);
        let first_snapshot = verdict.trace.iter().find(|record| record.what == RecordKind::WroteSnapshot);
        assert!(first_snapshot.is_some_and(|record| record.node.0 == 1 && record.time >= 1_000_000_000));
    }
}

#[test]
fn checks_follow_features_that_restarts_turn_on_and_off() {
    let restart = |name, value| {
        format!(r#"{{ do: {{ restart: {{ node: "random", options: {{ {name}: {value} }} }} }} }}"#)
    };
    let choices = ["pre_vote", "check_quorum", "read_index"].map(|name| [restart(name, 0), restart(name, 1)]);
    let chaos = format!(r#"chaos: [{{ every: "200ms", pick: [{}] }}]"#, choices.as_flattened().join(", "));
    for system in SYSTEM_NAMES {
        (1..=30).for_each(|seed| _ = run(system, seed, &chaos));
    }
}

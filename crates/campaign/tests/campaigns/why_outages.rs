//! The parts of an outage are no longer than their causes allow, and a window has the same parts as the whole run.

#[path = "../../../systems/tests/generated/generator.rs"]
mod generator;
#[path = "../../../systems/tests/generated/sample.rs"]
mod sample;

use crate::why::parse_scenario;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngSeed, TestRunner};
use serde_json::{Value, json};
use whitewater_campaign::record_window;
use whitewater_campaign::recording::record;
use whitewater_campaign::why::{Explanation, explain};
use whitewater_scenario::measure::Measure;
use whitewater_scenario::plan::Plan;
use whitewater_sim::TraceWindow;
use whitewater_sim::run::Settings;

/// Each part of the longest outage, with its length in milliseconds.
type Parts = Vec<(u64, String)>;

fn parts_of(explanation: &Explanation) -> Option<Parts> {
    let line = explanation.lines.iter().find(|line| line.text.starts_with("from here on, a client waits"))?;
    let parts = line.text.split_once(": ")?.1.split(", ").filter_map(|part| {
        let (time, cause) = part.split_once(' ')?;
        Some((time.replace(['.', 'm', 's'], "").parse().ok()?, cause.to_owned()))
    });
    Some(parts.collect())
}

/// Returns the parts of the file's longest outage from the whole run, and from a window around it.
fn outage_of(file: &Value) -> Option<(Parts, Option<Parts>)> {
    let mut file = file.clone();
    file["expect"] = json!([{ "measured": { "what": "longest_outage", "at_most": "1ms" } }]);
    if !generator::is_accepted(&file) {
        return None;
    }
    let plan = Plan { free: false, ..parse_scenario(&file.to_string()).plan(file["seed"].as_u64()?) };
    let settings = Settings { max_events: 100_000, outline: true, ..Settings::default() };
    let mut runner = generator::runner_for(&plan);
    let mut verdict = runner.run(plan.clone(), &settings).ok()?;
    let outage = verdict.details.periods.longest.get(&Measure::Unavailability)?;
    let (_, whole) = record(runner.as_mut(), plan.clone(), &settings).ok()?;
    let explanation = explain(&whole, &verdict);
    // The Raft is correct, unless the file goes beyond its assumptions, or a habit of a product stalls it.
    if verdict.failures().next().is_none() {
        let blamed = explanation.lines.iter().find(|line| line.broken && !line.text.contains("tick_timer"));
        assert_eq!(blamed, None, "{file}");
    }
    let parts = parts_of(&explanation)?;
    let margin = 10 * plan.timing.election_timeout_max;
    let window = TraceWindow {
        first_time: outage.start.saturating_sub(margin),
        focus: outage.start,
        steps_after_focus: 100_000,
        last_time: outage.end + margin,
        first_step: u32::MAX,
        forgets: true,
    };
    let window = record_window(runner.as_mut(), &plan, &settings, &mut verdict, window).ok()?;
    Some((parts, parts_of(&explain(&window, &verdict))))
}

/// Every way to keep a node from taking part.
fn faults_of(node: &str) -> Vec<Value> {
    let mut faults = Vec::from_iter(
        ["crash", "pause", "isolate", "clog", "stall_disk"].map(|name| json!({ name: { "node": node } })),
    );
    for side in ["from", "to"] {
        faults.extend(["drop", "hold"].map(|name| json!({ name: { side: node } })));
        faults.push(json!({ "delay": { side: node, "takes": "20s" } }));
    }
    faults.push(json!({ "slow_link": { "node": node, "loss": 1.0 } }));
    faults
}

/// Under a constant delay, messages keep arriving, so only the fault itself shows why a commit takes long.
#[test]
fn time_on_a_slowed_link_does_not_go_to_the_leader() {
    let faults = [
        json!({ "delay": { "takes": "100ms" } }),
        json!({ "delay": { "to": "leader", "takes": "250ms" } }),
        json!({ "slow_link": { "node": "leader", "latency": "100ms" } }),
    ];
    for (seed, fault) in faults.iter().cycle().take(9).enumerate() {
        let file = json!({
            "version": 1, "name": "outage", "nodes": 3, "seed": seed, "run_for": "5s", "outage_threshold": "100ms",
            "clients": [{ "count": 1, "every": "500ms", "reads": 0, "timeout": "1s" }],
            "timeline": [{ "at": "2s", "do": fault, "for": "2s" }]
        });
        let (parts, _) = outage_of(&file).unwrap_or_else(|| panic!("no outage in {file}"));
        assert!(
            parts.iter().all(|(time, cause)| *time < 50 || !cause.contains("commit or apply")),
            "{file}: {parts:?}"
        );
    }
}

/// One node fails long before the window, and another for two seconds. Only that time can lack a quorum, and it cannot go
/// to an election timer, to a leader that works, or to the client.
#[test]
fn no_part_is_longer_than_its_cause_allows() {
    let pairs = faults_of("n1")
        .into_iter()
        .flat_map(|early| faults_of("n2").into_iter().map(move |late| (early.clone(), late)));
    let mut findings = Vec::new();
    for (seed, (early, late)) in pairs.enumerate() {
        let file = json!({
            "version": 1, "name": "outage", "nodes": 3, "seed": seed, "run_for": "9s", "settle": false,
            "pre_vote": seed % 5 < 3, "check_quorum": true,
            "clients": [{ "count": 1, "every": "200ms", "reads": 0, "timeout": "300ms" }],
            "timeline": [{ "at": "0s", "do": early, "for": "9s" }, { "at": "5s", "do": late, "for": "2s" }]
        });
        let Some((parts, in_window)) = outage_of(&file) else {
            findings.push(format!("no outage in {file}"));
            continue;
        };
        let total = |words: &[&str]| -> u64 {
            parts
                .iter()
                .filter(|(_, cause)| words.iter().any(|word| cause.contains(word)))
                .map(|(time, _)| time)
                .sum()
        };
        let is_plausible = total(&["without a quorum"]) <= 2_000
            && total(&["election timeout"]) <= 3 * 300
            && total(&["idle leader", "commit or apply", "to answer"]) <= 1_000;
        if !is_plausible || in_window.as_ref() != Some(&parts) {
            findings.push(format!("{seed}: {early}, {late}: {parts:?}, in the window {in_window:?}"));
        }
    }
    assert!(findings.is_empty(), "{}", findings.join("\n"));
}

#[test]
fn window_of_a_generated_scenario_has_the_parts_of_the_whole_run() {
    let results = sample::judge_all(300, |number| {
        let mut runner = TestRunner::new(Config { rng_seed: RngSeed::Fixed(number), ..Config::default() });
        outage_of(&generator::scenario_files(0).new_tree(&mut runner).expect("no file is rejected").current())
    });
    let outages =
        Vec::from_iter(results.iter().filter_map(|(number, outage)| Some((number, outage.as_ref()?))));
    assert!(outages.len() >= results.len() / 20, "only {} outages", outages.len());
    let different =
        Vec::from_iter(outages.iter().filter(|(_, (whole, window))| window.as_ref() != Some(whole)));
    assert!(different.is_empty(), "{different:?}");
}

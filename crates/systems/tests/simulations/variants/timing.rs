//! Bad timing excuses every stall of a correct Raft, and a fault that does not matter excuses no stall of a faulty one.
//!
//! `SCENARIOS=5000` sets how many files each test writes, and `FIRST_SCENARIO` the number of the first.

use super::catalog::{ALL, Variant};
use super::node::VariantSystem;
use super::{run_and_describe_failure, with_variants};
use crate::generator::runner_for;
use crate::sample::judge_all;
use serde_json::{Value, json};
use whitewater_check::property::Property;
use whitewater_scenario::draws::mix;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::verdict::Verdict;
use whitewater_systems::whitewater::bugs::BUGS;

struct Dice(u64);

impl Dice {
    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        self.0 = mix(self.0, 1);
        choices[self.0 as usize % choices.len()].clone()
    }

    fn millis(&mut self, choices: &[u64]) -> String {
        format!("{}ms", self.pick(choices))
    }

    fn node(&mut self, node_count: u8) -> String {
        format!("n{}", self.pick(&Vec::from_iter(1..=node_count)))
    }

    /// A distribution with about one of these medians.
    fn latency(&mut self, medians: &[u64]) -> Value {
        let median = self.pick(medians);
        let p99 = self.millis(&[3 * median, 20 * median, 100 * median]);
        self.pick(&[
            json!(format!("{median}ms")),
            json!(format!("1ms-{}ms", 2 * median)),
            json!({ "exponential": { "mean": format!("{}ms", median * 14 / 10 + 1) } }),
            json!({ "lognormal": { "median": format!("{median}ms"), "p99": p99 } }),
        ])
    }

    fn timing_fault(&mut self, node_count: u8, is_ordered: bool) -> Value {
        let node = self.node(node_count);
        let mut messages = self.pick(&[json!({ "from": node }), json!({ "to": node }), json!({})]);
        messages["takes"] = self.millis(&[20, 35, 60, 70, 100, 140, 200, 290, 400, 1500]).into();
        if self.pick(&[false, false, true]) {
            let kinds = ["append_entries", "append_entries_reply", "request_vote", "request_vote_reply"];
            messages["kind"] = self.pick(&kinds).into();
        }
        let faults = [
            json!({ "drift": { "node": node, "rate": self.pick(&[0.1, 0.3, 0.9, 2.0, 4.0, 10.0]) } }),
            json!({ "delay": messages }),
            json!({ "delay": messages }),
            json!({ "isolate": { "node": node, "one_way": self.pick(&["in", "out"]) } }),
            json!({ "duplicate": messages }),
        ];
        // An ordered connection duplicates nothing.
        self.pick(&faults[..faults.len() - usize::from(is_ordered)])
    }
}

fn standing(time: &str, fault: Value) -> Value {
    json!({ "at": time, "do": fault, "standing": true })
}

fn plan_of(file: &Value, seed: u64) -> Plan {
    let scenario = Scenario::parse("timing.json", &file.to_string());
    scenario.unwrap_or_else(|error| panic!("{error:?}\n{file}")).plan(seed)
}

/// Runs the built-in Raft if the file plants a bug in it, and otherwise the Raft with variants.
fn run(file: &Value, seed: u64) -> Option<Verdict> {
    let plan = plan_of(file, seed);
    let mut runner: Box<dyn Runner> = if plan.system.bug.is_some() {
        runner_for(&plan)
    } else {
        Box::new(Simulation::<VariantSystem>::new())
    };
    runner.run(plan, &Settings::default()).ok()
}

fn file_with_random_timing(dice: &mut Dice) -> Value {
    let node_count = dice.pick(&[2, 3, 3, 4, 5]);
    let is_ordered = dice.pick(&[false, false, false, true, true]);
    let timeline = Vec::from_iter(
        (0..dice.pick(&[0, 1, 1, 2, 3]))
            .map(|_| standing(&dice.millis(&[0, 500]), dice.timing_fault(node_count, is_ordered))),
    );
    json!({
        "version": 1, "name": "timing", "nodes": node_count, "run_for": "1s",
        "network": {
            "latency": dice.latency(&[2, 10, 25, 33, 36, 50, 80]),
            "in_order": is_ordered,
            "asymmetry": dice.pick(&[0.0, 0.0, 0.9]),
        },
        "system": { "whitewater": { "pre_vote": dice.pick(&[0, 1]), "check_quorum": dice.pick(&[0, 1]) } },
        "disk": { "sync": dice.latency(&[1, 1, 10, 30, 50, 68]) },
        "clients": [{ "count": 1, "every": "100ms-200ms" }], "timeline": timeline,
        "clock": { "drift": dice.pick(&[0.0, 0.0, 0.1, 0.5]) },
    })
}

#[track_caller]
fn assert_no_findings(findings: impl IntoIterator<Item = (u64, Option<String>)>) {
    let describe =
        |(number, finding): (u64, Option<String>)| Some(format!("scenario {number}: {}\n", finding?));
    let report = String::from_iter(findings.into_iter().filter_map(describe));
    assert!(report.is_empty(), "\n{report}");
}

#[test]
fn built_in_raft_fails_under_no_timing() {
    assert_no_findings(judge_all(300, |number| {
        let file = file_with_random_timing(&mut Dice(number));
        let plan = plan_of(&file, number);
        let verdict = runner_for(&plan).run(plan, &Settings::default()).expect("the plan is supported");
        verdict.failures().next().map(|failure| format!("{}\n{file}", failure.facts[0].text))
    }));
}

#[test]
fn correct_variants_fail_under_no_timing() {
    assert_no_findings(judge_all(150, |number| {
        let mut dice = Dice(!number);
        let file = file_with_random_timing(&mut dice);
        let variants: [Variant; 1] = [dice.pick(ALL)];
        let failure = run_and_describe_failure(with_variants(plan_of(&file, number), &variants), &variants);
        failure.map(|failure| format!("{failure}\n{file}"))
    }));
}

#[test]
fn messages_that_queue_on_an_ordered_link_are_bad_timing() {
    let file = json!({
        "version": 1, "name": "long-tail", "nodes": 5, "run_for": "1s", "clients": [{ "count": 1, "every": "100ms-200ms" }],
        "network": { "latency": { "lognormal": { "median": "25ms", "p99": "2500ms" } }, "in_order": true },
    });
    let verdicts = Vec::from_iter((1..=3).map(|seed| run(&file, seed).expect("the plan is supported")));
    assert!(verdicts.iter().all(|verdict| verdict.failures().next().is_none()));
    let mut excuses = verdicts.iter().filter_map(Verdict::liveness_skip_reason);
    assert!(excuses.any(|excuse| excuse.starts_with("bad timing: a round trip takes")));
}

/// Five nodes with good timing and a bug that may stall them.
fn file_with_bug(dice: &mut Dice) -> Value {
    let bugs = Vec::from_iter(BUGS.iter().filter(|bug| bug.properties.contains(&Property::Progress)));
    let planted_bug = json!({ "bug": dice.pick(&bugs).name });
    let mut options =
        dice.pick(&[planted_bug, json!({ "vote_deadline": 1 }), json!({ "omits_own_vote": 1 })]);
    options["pre_vote"] = dice.pick(&[0, 1]).into();
    json!({
        "version": 1, "name": "stall", "nodes": 5, "run_for": "2s", "system": { "whitewater": options },
        "network": { "latency": dice.pick(&["1ms-3ms", "10ms-20ms", "30ms"]) }, "clients": [{ "count": 1, "every": "100ms" }],
        "timeline": [
            { "at": "500ms", "do": { "crash": { "node": "n1" } }, "for": "700ms" },
            { "at": "1300ms", "do": { "crash": { "node": "all" } }, "for": "690ms" },
        ],
    })
}

/// A fault that is too mild to matter, or one of a single node, which a quorum of the others does not need.
fn harmless_fault(dice: &mut Dice) -> Value {
    let node = dice.node(5);
    let takes = dice.millis(&[100, 200, 320, 1500]);
    let mild_rate = dice.pick(&[0.95, 0.9999, 1.0001, 1.05]);
    let rate = dice.pick(&[0.1, 0.5, 2.0, 10.0]);
    dice.pick(&[
        json!({ "drift": { "node": node, "rate": mild_rate } }),
        json!({ "delay": { "from": node, "kind": "append_entries", "takes": "31ms" } }),
        json!({ "duplicate": { "takes": "31ms" } }),
        json!({ "drift": { "node": node, "rate": rate } }),
        json!({ "delay": { "from": node, "takes": takes } }),
        json!({ "delay": { "to": node, "takes": takes } }),
    ])
}

#[test]
fn harmless_fault_excuses_no_stall() {
    let results = judge_all(300, |number| {
        let mut dice = Dice(number);
        let mut file = file_with_bug(&mut dice);
        run(&file, number)?.stalled?;
        let timeline = file["timeline"].as_array_mut().expect("every file has a timeline");
        timeline.push(standing("1980ms", harmless_fault(&mut dice)));
        // The fault shifts the schedule, so the bug may not strike. If it does, nothing may excuse that.
        let verdict = run(&file, number).expect("the plan is supported");
        let excuse = verdict.liveness_skip_reason().filter(|_| verdict.failures().next().is_none());
        // A node with a fast clock can disrupt a correct Raft too, and is then not harmless.
        let mut without_bug = file.clone();
        without_bug["system"]["whitewater"] = json!({ "pre_vote": file["system"]["whitewater"]["pre_vote"] });
        let is_harmless = || {
            (1..=20)
                .filter_map(|seed| run(&without_bug, seed))
                .all(|verdict| verdict.liveness_skip_reason().is_none())
        };
        Some(excuse.filter(|_| is_harmless()).map(|excuse| format!("{excuse}\n{file}")))
    });
    assert!(results.values().flatten().count() >= results.len() / 5, "too few runs stall");
    assert_no_findings(results.into_iter().map(|(number, finding)| (number, finding.flatten())));
}

#[test]
fn harmless_fault_hides_no_request_that_never_completes() {
    let results = judge_all(100, |number| {
        let mut dice = Dice(number);
        let bug = dice.pick(&["drops_reads", "ignores_transfers"]);
        let filter = json!({ "drop": { "kind": "request_vote", "from": dice.node(5) } });
        let timing_fault = harmless_fault(&mut dice);
        let fault = dice.pick(&[filter, timing_fault.clone(), timing_fault]);
        let mut file = json!({
            "version": 1, "name": "probe", "nodes": 5, "run_for": "2s", "system": { "whitewater": { bug: 1, "pre_vote": 1 } },
            "clients": [{ "count": 2, "every": "50ms" }],
            "timeline": [{ "at": "1500ms", "do": { "transfer": { "to": "follower" } } }],
        });
        run(&file, number)?.stalled?;
        file["timeline"].as_array_mut().expect("it has a timeline").push(standing("1980ms", fault));
        let verdict = run(&file, number).expect("the plan is supported");
        Some(verdict.stalled.is_none().then(|| format!("the run passes\n{file}")))
    });
    assert!(results.values().flatten().count() >= results.len() / 2, "too few runs stall");
    assert_no_findings(results.into_iter().map(|(number, finding)| (number, finding.flatten())));
}

#[test]
fn transfer_is_probed_although_its_target_wins_a_later_election() {
    // Only two nodes can follow the crashed leader, so the target does in about half of the seeds.
    let file = json!({
        "version": 1, "name": "late", "nodes": 3, "run_for": "3s",
        "system": { "whitewater": { "ignores_transfers": 1, "pre_vote": 1 } },
        "timeline": [
            { "at": "1s", "do": { "transfer": { "to": "follower" } } },
            { "at": "2s", "do": { "crash": { "node": "leader" } }, "for": "500ms" },
        ],
    });
    let passes = |seed: &u64| run(&file, *seed).expect("the plan is supported").stalled.is_none();
    assert_eq!(Vec::from_iter((1..=20).filter(passes)), [0; 0]);
}

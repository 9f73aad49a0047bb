//! Gives generated scenarios, with planted bugs and random expectations, to every command, and compares what they say.
//!
//! `SCENARIOS=5000` sets how many files are tried, and `FIRST_SCENARIO` the number of the first. `WHITEWATER` names another
//! build of the command.

/// Returns a finding of this kind unless the two values are equal.
macro_rules! require_equal {
    ($left:expr, $right:expr, $kind:expr) => {{
        let (left, right) = ($left, $right);
        if left != right {
            return Err(($kind.to_string(), format!("{left:?} against {right:?}")));
        }
    }};
}

mod case;
#[path = "../../../../systems/tests/generated/generator.rs"]
mod generator;
mod oracles;
#[path = "../../../../systems/tests/generated/sample.rs"]
mod sample;
mod saved;

use case::Case;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngSeed, TestRunner};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use whitewater_scenario::draws::mix;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_systems::whitewater::bugs::BUGS;

const SAMPLE_SIZE: u64 = 6;

fn generate(number: u64) -> Value {
    let mut runner = TestRunner::new(Config { rng_seed: RngSeed::Fixed(number), ..Config::default() });
    let mut file =
        generator::scenario_files(number % 4).new_tree(&mut runner).expect("no file is rejected").current();
    // `run` compares variants and `fuzz` lists them, so they have an oracle of their own.
    file.as_object_mut().expect("a scenario is an object").remove("variants");
    if mix(number, 0).is_multiple_of(3) || !file["system"]["whitewater"].is_object() {
        return file;
    }
    // Most bugs need a feature that the file may lack.
    let with_bug = |attempt| {
        let mut planted = file.clone();
        planted["system"]["whitewater"]["bug"] = json!(BUGS[mix(number, attempt) as usize % BUGS.len()].name);
        Some(planted).filter(generator::is_accepted)
    };
    // Most runs also miss a given bug, and a violation gives the commands more to disagree on.
    let candidates = || (1..10).filter_map(with_bug);
    candidates().find(violates_a_property).or_else(|| candidates().next()).unwrap_or(file)
}

fn violates_a_property(file: &Value) -> bool {
    let scenario = Scenario::parse("generated.json", &file.to_string()).expect("the file is valid");
    let plan = scenario.plan(file["seed"].as_u64().expect("every file has a seed"));
    let settings = Settings { max_events: 50_000, ..Settings::default() };
    generator::runner_for(&plan).run(plan, &settings).is_ok_and(|verdict| verdict.failures().next().is_some())
}

#[test]
#[expect(clippy::print_stdout, reason = "a long run shows each finding at once")]
#[ignore = "slow"]
fn all_commands_agree_on_generated_scenarios() {
    let results = sample::judge_all(SAMPLE_SIZE, |number| {
        let case = Case::new(generate(number));
        let findings = Vec::from_iter(oracles::ALL.iter().filter_map(|check| check(&case).err()));
        for (kind, details) in &findings {
            println!("scenario {number}: {kind}: {details}\n  {}", case.file);
        }
        (case.campaign.exit, findings)
    });
    let (mut counts, mut exit_codes) = (BTreeMap::<_, u32>::new(), BTreeMap::<_, u32>::new());
    for (exit, findings) in results.into_values() {
        *exit_codes.entry(exit).or_default() += 1;
        for (kind, _) in findings {
            *counts.entry(kind).or_default() += 1;
        }
    }
    println!("scenarios by exit code: {exit_codes:?}");
    assert!(counts.is_empty(), "{counts:#?}");
}

//! Tests of the panic message that `Trial::assert_holds` gives for each kind of failure.

use std::fs;
use std::panic::catch_unwind;
use std::path::Path;
use std::process::Command;
use whitewater_campaign::test_api::{SEEDS_ENV_VAR, Trial};
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_sim::run::Settings;
use whitewater_systems::SYSTEMS;

/// Writes a scenario file with the given extra JSON fields, and returns its path.
fn write_scenario(name: &str, extra_fields: &str) -> String {
    let text = format!(
        r#"{{ "version": 1, "name": "{name}", "about": "For a test.", "nodes": 3, "run_for": "1s",
        "network": {{ "latency": {{ "uniform": ["1ms", "40ms"] }}, "loss": 0.2, "duplicate": 0.3, "reorder": 0.3 }},
        "clients": [{{ "count": 2, "think": "20ms", "keys": 2, "reads": 0.2, "timeout": "200ms" }}], {extra_fields} }}"#
    );
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}-{}.json", std::process::id()));
    fs::write(&path, text).expect("the story can be written");
    path.to_string_lossy().into_owned()
}

const CAPSULE_DIR: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/capsules");

/// Runs the scenario with 60 seeds through `Trial::assert_holds`. Returns the panic message, or an
/// empty string if all runs passed.
fn failure_message(scenario_name_or_path: &str) -> String {
    let runner = SYSTEMS[0].runner;
    let trial = Trial::new(SYSTEMS[0].name, runner, scenario_name_or_path)
        .seeds(1..=60)
        .capsules(CAPSULE_DIR)
        .command("mine");
    match catch_unwind(|| trial.assert_holds()) {
        Ok(summary) => {
            assert_eq!(summary.held, 60, "a trial that held has run every seed");
            String::new()
        }
        Err(panic_payload) => *panic_payload.downcast::<String>().expect("the message is made to measure"),
    }
}

/// Do not rename: `non_numeric_seeds_environment_variable_is_rejected` runs this test by name in a
/// subprocess.
#[test]
fn passing_trial_does_not_panic() {
    let path = write_scenario("holds", r#""expect": [{ "committed_at_least": 1 }]"#);
    // On this network, some seeds commit no client command in the first second.
    fs::write(&path, fs::read_to_string(&path).unwrap().replace(r#""1s""#, r#""3s""#)).unwrap();
    assert_eq!(failure_message(&path), "");
    assert_eq!(failure_message("campaign/small"), "", "a built-in scenario needs no file");
}

#[test]
fn violation_message_ends_with_command_that_reproduces_the_failure() {
    let path = write_scenario("violates", r#""system": { "whitewater": { "bug": "truncates-matching" } }"#);
    let message = failure_message(&path);
    let last_line = message.lines().last().unwrap_or_default();
    let capsule_path =
        last_line.strip_prefix("reproduce: mine replay ").unwrap_or_else(|| panic!("{message}"));
    assert!(capsule_path.starts_with(CAPSULE_DIR), "{message}");
    let text = fs::read_to_string(capsule_path).expect("the capsule is there");
    let capsule_scenario =
        Scenario::parse(capsule_path, &text).unwrap_or_else(|errors| panic!("{}", errors[0]));
    let recorded_failure = capsule_scenario.recorded_failure().expect("it says what was found");
    let Seeds::Fixed(seed) = capsule_scenario.seeds() else { panic!("a capsule is one run") };
    let verdict =
        (SYSTEMS[0].runner)().run(capsule_scenario.plan(seed), &Settings::default()).expect("it runs");
    assert_eq!(
        (verdict.digest, verdict.violations().next().map(|finding| finding.property)),
        (recorded_failure.digest, Some(recorded_failure.property))
    );
    assert!((1..=60).contains(&seed) && message.contains(&format!("seed {seed}\n    step ")), "{message}");
    assert!(message.contains("of 60 seeds violate a property"), "{message}");
}

#[test]
fn liveness_failure_message_includes_replay_command() {
    let message = failure_message(&write_scenario(
        "stalls",
        r#""system": { "whitewater": { "bug": "waits-for-everybody" } }"#,
    ));
    let last_line = message.lines().last().unwrap_or_default();
    assert!(last_line.starts_with(&format!("reproduce: mine replay {CAPSULE_DIR}/progress-")), "{message}");
}

#[test]
fn unmet_expectation_is_reported_with_count_and_first_seed() {
    let message =
        failure_message(&write_scenario("unmet", r#""expect": [{ "committed_at_least": 1000000 }]"#));
    assert!(
        message.contains("60 of 60 seeds miss an expectation") && message.contains(", seed 1\n"),
        "{message}"
    );
    assert!(message.contains(&format!("reproduce: mine replay {CAPSULE_DIR}/expectation-")), "{message}");
}

#[test]
fn trial_fails_if_no_run_reaches_an_expected_condition() {
    let message = failure_message(&write_scenario("unseen", r#""expect": [{ "sometimes": "term > 1000" }]"#));
    assert!(message.contains("no run met `sometimes term > 1000`"), "{message}");
    assert!(message.ends_with("--seeds 1..60\n"), "{message}");
}

#[test]
fn invalid_scenario_fails_trial_with_descriptive_message() {
    let message =
        failure_message(&write_scenario("refused", r#""system": { "noraft": { "bug": "no-such-bug" } }"#));
    assert!(message.contains("no bug `no-such-bug`"), "{message}");
    assert!(failure_message("no/such/file.json").starts_with("no/such/file.json: "), "the path comes first");
}

#[test]
fn non_numeric_seeds_environment_variable_is_rejected() {
    let mut command = Command::new(std::env::current_exe().expect("this test has a file"));
    command.args(["--exact", "assert::passing_trial_does_not_panic"]).env(SEEDS_ENV_VAR, "many");
    let output = String::from_utf8(command.output().expect("it starts").stdout).expect("it is text");
    assert!(
        output.contains("WHITEWATER_SEEDS is") && output.contains("such as WHITEWATER_SEEDS=5000"),
        "{output}"
    );
}

#[test]
fn trial_builder_matches_struct_literal() {
    let runner = SYSTEMS[0].runner;
    let trial_from_literal = Trial {
        system: "mine",
        runner,
        scenario: "first.json",
        seeds: 3..=4,
        capsules: "kept",
        command: "cargo run --bin mine --",
    };
    let trial_from_builder = Trial::new("mine", runner, "first.json").seeds(3..=4).capsules("kept");
    assert_eq!(
        format!("{:?}", trial_from_builder.command("cargo run --bin mine --")),
        format!("{trial_from_literal:?}")
    );
}

#[test]
fn failing_variant_and_fault_without_effect_fail_a_trial() {
    let variants = r#""variants": { "unsafe": { "bug": "truncates-matching" } }"#;
    assert!(failure_message(&write_scenario("variant", variants)).contains("seeds violate a property"));
    let idle = r#""timeline": [{ "at": "500ms", "do": { "restart": { "node": "n1" } } }]"#;
    assert!(failure_message(&write_scenario("idle", idle)).contains("had no effect in any run"));
}

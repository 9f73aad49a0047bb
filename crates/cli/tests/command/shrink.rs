//! Tests of `whitewater shrink`, which minimizes a capsule (saved failing run) in place, and of
//! inputs that cannot be shrunk.

use crate::common::{FAULT_FREE_JSON, cli_command, path_str, stderr, stdout, temp_dir_with, whitewater};
use crate::replay::figure_8_failure;
use serde_json::Value;
use std::fs;
use std::path::PathBuf;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;

/// CLI arguments that limit shrinking to 100,000 simulated steps, which is enough to shorten the
/// failing run of Figure 8 a little.
const SHRINK_BUDGET_ARGS: [&str; 4] = ["--budget", "100000", "-j", "2"];

/// Saves a failing run of Figure 8 to a temporary folder named `test_name`, and returns the file's
/// path.
fn write_failing_run(test_name: &str) -> PathBuf {
    figure_8_failure(Settings::default()).write(test_name, |_| ())
}

#[test]
#[ignore = "slow"]
fn shrunk_run_is_shorter_and_violates_the_same_property() {
    let capsule_file = write_failing_run("shrink-smaller");
    let read_failure = || {
        let text = fs::read_to_string(&capsule_file).expect("it is there");
        Scenario::parse("capsule.json", &text)
            .expect("it is right")
            .recorded_failure()
            .cloned()
            .expect("it is a capsule")
    };
    let original_failure = read_failure();
    let output = whitewater(&[&["shrink", path_str(&capsule_file)], &SHRINK_BUDGET_ARGS[..]].concat());
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let shrunk_failure = read_failure();
    let original_run = shrunk_failure.shrunk_from.expect("it says what it was");
    assert_eq!(
        (shrunk_failure.property, original_run.steps),
        (original_failure.property, original_failure.step)
    );
    assert!(shrunk_failure.step < original_failure.step, "{} {}", original_failure.step, shrunk_failure.step);
    let printed = stdout(&output);
    let expected_prefix = format!("  Shrunk: {} -> {} steps, ", original_failure.step, shrunk_failure.step);
    assert!(
        printed.starts_with(&expected_prefix) && printed.contains("\n  The violation needs: "),
        "{printed}"
    );
    let replay_line = format!("\n  whitewater replay {}\n", path_str(&capsule_file));
    assert!(printed.ends_with(&replay_line), "{printed}");
    let replay_output = whitewater(&["replay", path_str(&capsule_file)]);
    assert_eq!(replay_output.status.code(), Some(1), "{}{}", stdout(&replay_output), stderr(&replay_output));
}

#[test]
#[ignore = "slow"]
fn shrink_reports_sizes_as_json() {
    let capsule_file = write_failing_run("shrink-json");
    let output = whitewater(
        &[&["shrink", path_str(&capsule_file), "--format", "json"], &SHRINK_BUDGET_ARGS[..]].concat(),
    );
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let document: Value = serde_json::from_str(&stdout(&output)).expect("it is JSON");
    assert_eq!(document["format"], "whitewater/shrink");
    assert_eq!(
        (&document["capsule"], &document["exit"]),
        (&Value::from(path_str(&capsule_file)), &Value::from(0))
    );
    let step_count =
        |size_field: &str| document["shrunk"][size_field]["steps"].as_u64().expect("it is a number");
    assert!(0 < step_count("to") && step_count("to") < step_count("from"), "{document}");
}

#[test]
#[ignore = "slow"]
fn shrink_exits_with_2_if_its_input_is_not_a_failing_run() {
    let folder = temp_dir_with("shrink-none", &[("calm.json", FAULT_FREE_JSON), ("broken.json", "{")]);
    let shrink_error = |name: &str| {
        let file = folder.join(name);
        let output = whitewater(&["shrink", path_str(&file)]);
        assert_eq!((output.status.code(), stdout(&output)), (Some(2), String::new()), "{name}");
        stderr(&output)
    };
    let errors = shrink_error("calm.json");
    assert!(errors.contains("calm.json: seed 1 passes, so there is nothing to shrink"), "{errors}");
    assert!(shrink_error("broken.json").contains("broken.json"));
    assert!(shrink_error("missing.json").contains("missing.json"));
}

#[test]
#[ignore = "slow"]
fn saved_failure_that_does_not_reproduce_is_not_shrunk() {
    let capsule_file = write_failing_run("shrink-fixed");
    let original_json = fs::read_to_string(&capsule_file).expect("it is there");
    let digest = original_json.split_once(r#""digest": "0x"#).expect("it has one").1[..16].to_owned();
    for (pattern, replacement) in
        [(r#""bug": "commits-older-term""#, r#""bug": "forgets-log""#), (&digest, "0123456789abcdef")]
    {
        let modified_json = original_json.replace(pattern, replacement);
        assert_ne!(modified_json, original_json);
        fs::write(&capsule_file, &modified_json).expect("it can be written");
        let output = whitewater(&[&["shrink", path_str(&capsule_file)], &SHRINK_BUDGET_ARGS[..]].concat());
        assert_eq!(output.status.code(), Some(5), "{}", stderr(&output));
        assert!(stderr(&output).contains("the failure does not reproduce"), "{}", stderr(&output));
        assert_eq!(
            fs::read_to_string(&capsule_file).expect("it is there"),
            modified_json,
            "it is left alone"
        );
    }
}

#[test]
#[ignore = "slow"]
fn saved_failure_file_is_not_rewritten_if_it_does_not_shrink() {
    let capsule_file = write_failing_run("shrink-again");
    let shrink_with_budget = |budget: &str| {
        let output = whitewater(&["shrink", path_str(&capsule_file), "--budget", budget]);
        assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
        (fs::read_to_string(&capsule_file).expect("it is there"), stdout(&output), stderr(&output))
    };
    let (shrunk_json, _, _) = shrink_with_budget("3000000");
    let json_with_user_comment = shrunk_json + "// A note of somebody who has read it.\n";
    fs::write(&capsule_file, &json_with_user_comment).expect("it can be written");
    let (json_after, printed, warnings) = shrink_with_budget("1");
    assert_eq!(json_after, json_with_user_comment, "it was written again");
    let size_line =
        printed.lines().find_map(|line| line.trim().strip_prefix("Shrunk: ")).expect("it says how small");
    let (size_before, size_after) = size_line.split_once(" -> ").expect("it says from what");
    assert!(size_after.starts_with(&format!("{size_before} steps,")), "{printed}");
    assert!(printed.contains("needs"), "{printed}");
    assert!(warnings.contains("stopped after 1 step; a larger --budget"), "{warnings}");
}

#[test]
#[ignore = "slow"]
#[cfg(target_os = "linux")]
fn shrink_exits_with_74_if_it_cannot_write_the_shrunk_run() {
    let file = write_failing_run("shrink-unwritable");
    let args = [&["shrink", path_str(&file)], &SHRINK_BUDGET_ARGS[..]].concat();
    let output = crate::common::command_with_ulimit("-f 0", &args).output().expect("the command starts");
    assert_eq!(output.status.code(), Some(74), "{}", stderr(&output));
    assert!(stderr(&output).starts_with(&format!("error: {}: ", file.display())), "{}", stderr(&output));
}

#[test]
#[ignore = "slow"]
fn shrunk_file_says_that_the_network_still_reorders_messages_at_random() {
    let folder = temp_dir_with("shrink-random-network", &[]);
    let command_line =
        "shrink campaign/default --bug heartbeats-truncate --seed 3 --budget 25000 -j1 -o small.json";
    let output =
        cli_command(&command_line.split(' ').collect::<Vec<_>>()).current_dir(&folder).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let shrunk_json = fs::read_to_string(folder.join("small.json")).unwrap();
    assert!(
        shrunk_json.contains("reorders messages at random") && !shrunk_json.contains("is needed"),
        "{shrunk_json}"
    );
}

#[test]
#[ignore = "slow"]
fn shrinking_a_scenario_writes_a_new_file_and_keeps_the_original() {
    let folder = temp_dir_with("shrink-scenario", &[("calm.json", FAULT_FREE_JSON)]);
    let run_cli = |command_line: &str| {
        cli_command(&command_line.split(' ').collect::<Vec<_>>())
            .current_dir(&folder)
            .output()
            .expect("it starts")
    };
    let shrink_command = "shrink calm.json --seed 7 --bug forgets-vote --set nodes=5 --budget 3000 -j1";
    for capsule_path in ["reports/shrunk/calm-seed-7.json", "reports/shrunk/calm-seed-7-2.json"] {
        let output = run_cli(shrink_command);
        assert!(output.status.success() && stdout(&output).contains(capsule_path), "{output:?}");
        let scenario =
            Scenario::parse(capsule_path, &fs::read_to_string(folder.join(capsule_path)).unwrap()).unwrap();
        let original_run = scenario.recorded_failure().unwrap().shrunk_from.as_ref().unwrap();
        assert_eq!((original_run.seed, original_run.nodes), (7, 5));
        assert_eq!(run_cli(&format!("replay {capsule_path}")).status.code(), Some(1));
        assert_eq!(run_cli(&format!("replay {capsule_path} --seed 8")).status.code(), Some(2));
    }
    assert_eq!(run_cli(&format!("{shrink_command} -o ./calm.json")).status.code(), Some(2));
    assert_eq!(fs::read_to_string(folder.join("calm.json")).unwrap(), FAULT_FREE_JSON);
}

#[cfg(unix)]
#[test]
#[ignore = "slow"]
fn shrinking_keeps_the_message_of_a_panic() {
    let folder = temp_dir_with("shrink-panics", &[("calm.json", FAULT_FREE_JSON)]);
    let program = format!("sh '{}/tests/command/program.sh' twofold", env!("CARGO_MANIFEST_DIR"));
    let args = ["shrink", "calm.json", "--seed", "1", "--budget", "10000", "-j1", "-o", "small.json"];
    let output = cli_command(&args).args(["--program", &program]).current_dir(&folder).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let shrunk_json = fs::read_to_string(folder.join("small.json")).unwrap();
    assert!(shrunk_json.contains("shrunk_from") && shrunk_json.contains("too late"), "{shrunk_json}");
}

//! Tests of `whitewater test`, which runs the standard scenario suite: run budgets, adapting the
//! scenarios to the system under test, sharding, and what the suite requires in order to pass.

use super::fake_system::{FakeRunner, TempProject, assert_formats_agree};
use crate::common::{FAULT_FREE_JSON, cli_command, path_str, stderr, stdout, temp_dir, temp_dir_with};
use crate::exit_codes::passing_verdict;
use serde_json::Value;
use std::path::Path;
use std::process::Output;
use whitewater_scenario::measure::{Histogram, Measure, Measurements};
use whitewater_scenario::plan::Plan;
use whitewater_sim::verdict::{RecoveryOutcome, Verdict};
use whitewater_systems::SYSTEMS;

fn run_cli(folder: &Path, command_line: &str) -> Output {
    cli_command(&command_line.split(' ').collect::<Vec<_>>()).current_dir(folder).output().expect("it starts")
}

fn run_json(folder: &Path, command_line: &str) -> Value {
    let output = run_cli(folder, &format!("{command_line} --format json"));
    let mut json: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    json["env"].take();
    json
}

#[test]
#[ignore = "slow"]
fn merged_shards_equal_an_unsharded_run() {
    for (bug_flag, expected_code) in [("", 0), (" --bug forgets-vote", 1)] {
        let folder = temp_dir("suite-shards");
        // The default profile stops at its first failure, unless it runs as a shard.
        let profile = if expected_code == 0 { "default" } else { "ci" };
        let command_line = format!(
            "test --no-project --profile {profile} -k small -k reads --budget 100000 --no-shrink{bug_flag}"
        );
        for shard in 1..=2 {
            run_cli(&folder, &format!("{command_line} -j3 --shard {shard}/2 --report-dir shards/{shard}"));
        }
        let unsharded_json = run_json(&folder, &format!("{command_line} -j1"));
        assert_eq!(unsharded_json["exit"], expected_code);
        assert_eq!(run_json(&folder, "merge shards --report-dir merged"), unsharded_json);
        let markdown = std::fs::read_to_string(folder.join("merged/latest/summary.md")).unwrap();
        assert!(
            markdown.contains("tested: 2 scenarios") && markdown.contains("without --only"),
            "{markdown}"
        );
        run_cli(&folder, &format!("{command_line} --profile ci --shard 2/2 --report-dir shards/2"));
        assert_eq!(run_cli(&folder, "merge shards").status.code(), Some(2));
    }
}

#[test]
#[ignore = "slow"]
fn suite_scenarios_are_adapted_to_the_features_that_a_system_supports() {
    let folder = temp_dir("suite-fitted");
    let json = run_json(&folder, "test --system noraft --budget 1 -k snapshots -k late -k mixed -k leases");
    assert_eq!((&json["result"]["runs"]["passed"], &json["exit"]), (&5.into(), &0.into()));
    let notes = json["result"]["notes"].to_string();
    assert!(notes.contains("snapshot_every=0..10") && notes.contains("Ability::Transfer"), "{notes}");
    let rerun_json = run_json(&folder, "run suite/snapshots --system noraft --seed 1");
    let scenario =
        json["scenarios"].as_array().unwrap().iter().find(|scenario| scenario["file"] == "suite/snapshots");
    assert_eq!(rerun_json["scenarios"][0]["digest"].as_str().unwrap(), scenario.unwrap()["digest"]);
}

#[test]
#[ignore = "slow"]
fn test_profile_determines_the_seeds_and_scenarios_that_run() {
    let project_toml = "scenarios = ['own']\n[options]\nentries_per_append = [3, 5]\n\
                   [profile.default]\nbudget = 20000\n[profile.mine]\nseeds = 'new'\nskip = ['reads']";
    // The suite has calm scenarios too, which `-k` must not select.
    let fault_free_json = FAULT_FREE_JSON.replace("calm", "quiet");
    let folder = temp_dir_with(
        "suite-profiles",
        &[("whitewater.toml", project_toml), ("own/quiet.json", &fault_free_json)],
    );
    for (profile, runs_text) in [("default", "2 runs passed"), ("ci", "20 runs passed")] {
        let output = run_cli(&folder, &format!("test -k quiet -v --profile {profile}"));
        for expected in [runs_text, "entries_per_append=3..5", "PASSED"] {
            assert!(stdout(&output).contains(expected), "{expected}: {output:?}");
        }
    }
    let command_line = "test -k quiet -k reads --profile mine";
    let random_seed_json = run_json(&folder, command_line);
    let seed = random_seed_json["suite"]["first_seed"].as_str().unwrap();
    assert_ne!(seed, "1");
    let gaps = random_seed_json["suite"]["not_tested"].as_array().unwrap();
    assert!(gaps.iter().any(|gap| gap["what"] == "suite/reads"), "{gaps:?}");
    assert_eq!(run_json(&folder, &format!("{command_line} --first-seed {seed}")), random_seed_json);
    for unmet in [r#""leader_within": "1ms""#, r#""sometimes": "term > 99""#] {
        let scenario = fault_free_json.replace(r#""leader_within": "2s""#, unmet);
        std::fs::write(folder.join("own/quiet.json"), scenario).unwrap();
        assert_eq!(run_cli(&folder, "test -k quiet").status.code(), Some(3), "{unmet}");
    }
}

#[test]
#[ignore = "slow"]
fn suite_fails_on_invalid_flags_or_when_no_scenario_is_selected() {
    let folder = temp_dir_with("suite-errors", &[("typo/whitewater.toml", "[profile.ci]\nskip = ['smal']")]);
    for (subfolder, command_line, expected_code, expected_error) in [
        ("", "test --no-project --profile cj", 2, "available: ci, default, nightly"),
        ("", "test --no-project --profile nightly --shard 1/2", 2, "--first-seed"),
        ("", "test --budget 0", 2, "positive"),
        ("", "test --bug forgets-vot", 2, "forgets-vote"),
        ("", "test", 2, "--system whitewater"),
        ("", "test --no-project -k nothing", 4, "nothing ran"),
        ("typo", "test", 2, "did you mean `small`?"),
    ] {
        let output = run_cli(&folder.join(subfolder), command_line);
        assert!(
            output.status.code() == Some(expected_code) && stderr(&output).contains(expected_error),
            "{output:?}"
        );
    }
}

fn verdict_with(
    plan: &Plan,
    commits: u64,
    recovery_outcome: RecoveryOutcome,
    read_throughput: u64,
) -> Verdict {
    let mut throughput = Histogram::default();
    throughput.add(read_throughput);
    Verdict {
        commits,
        settling: recovery_outcome,
        measures: Measurements { histograms: [(Measure::Throughput, throughput)].into(), details: None },
        ..passing_verdict(plan)
    }
}

#[test]
#[ignore = "slow"]
fn suite_passes_only_with_commits_reads_and_a_liveness_check() {
    let assert_suite_result = |runner, expected_code, expected_text: &str| {
        let project = TempProject { new_runner: runner, ..TempProject::new("suite-evidence", &["unused"]) };
        let command_line = "test --system fake -k reads --budget 1";
        let (code, result) =
            assert_formats_agree(|format| project.run(&format!("{command_line} --report-dir @/r {format}")));
        assert!(code == expected_code && result["text"].to_string().contains(expected_text), "{result}");
        assert!(result["notes"].to_string().contains("accepts any option"), "{result}");
        for shard in 1..=2 {
            project.run(&format!("{command_line} --shard {shard}/2 --report-dir @/shards/{shard}"));
        }
        assert_eq!(project.merge("").0, expected_code);
    };
    assert_suite_result(
        || Box::new(FakeRunner(|plan| Ok(verdict_with(plan, 1, RecoveryOutcome::Settled, 9)))),
        0,
        "PASSED",
    );
    assert_suite_result(
        || Box::new(FakeRunner(|plan| Ok(verdict_with(plan, 0, RecoveryOutcome::Settled, 9)))),
        3,
        "no client operation",
    );
    assert_suite_result(
        || Box::new(FakeRunner(|plan| Ok(verdict_with(plan, 1, RecoveryOutcome::Impossible, 9)))),
        3,
        "no run passed",
    );
    assert_suite_result(
        || Box::new(FakeRunner(|plan| Ok(verdict_with(plan, 1, RecoveryOutcome::Settled, 0)))),
        3,
        "reads do not complete",
    );
}

#[test]
#[ignore = "slow"]
fn failing_suite_run_from_a_rust_test_panics_with_the_failure_report() {
    let folder = temp_dir("suite-function");
    let args = ["-q", "-k", "small", "--budget", "50000", "--no-shrink", "--report-dir", path_str(&folder)];
    whitewater_cli::assert_suite(SYSTEMS[0], &args);
    // Run as a shard. An unsharded run would save regression files into this crate's source folder.
    let buggy_args = [&args[..], &["--bug", "forgets-vote", "--shard", "1/2"]].concat();
    let panic_payload =
        std::panic::catch_unwind(|| whitewater_cli::assert_suite(SYSTEMS[0], &buggy_args)).unwrap_err();
    let message = panic_payload.downcast_ref::<String>().unwrap();
    assert!(message.contains("persist_before_send") && message.contains("cargo run -- replay"), "{message}");
}

#[test]
#[ignore = "slow"]
fn failure_under_command_line_overrides_is_not_saved_as_a_regression() {
    let folder = temp_dir("suite-selection");
    let command_line = "test --no-project -k small --budget 100000 --no-shrink";
    let seed_range_of = |command_line: &str| run_json(&folder, command_line)["scenarios"][0]["seeds"].take();
    assert_eq!(seed_range_of(&format!("{command_line} --set nodes=5")), seed_range_of(command_line));
    assert_eq!(run_json(&folder, &format!("{command_line} --set network.latency=2s --fail-fast"))["exit"], 3);
    assert!(!folder.join("whitewater-regressions").exists());
    let typo_output = run_cli(&folder, &format!("{command_line} -k tpyo"));
    assert!(
        typo_output.status.code() == Some(2) && stderr(&typo_output).contains("tpyo matches no"),
        "{typo_output:?}"
    );
}

#[test]
#[ignore = "slow"]
fn suite_performance_bounds_apply_only_to_the_default_configuration() {
    for (project_toml, extra_args, has_bounds) in [
        ("", "", true),
        ("[options]\ncheck_quorum = true", "", false),
        ("[assume]\nordered_links = true", "", false),
        ("", " --set network.latency=20ms", false),
    ] {
        let folder = temp_dir_with("suite-bounds", &[("whitewater.toml", project_toml)]);
        let run_output = stdout(&run_cli(&folder, &format!("run suite/liveness -v{extra_args}")));
        assert_eq!(
            run_output.contains("expect failover time"),
            has_bounds,
            "{project_toml}{extra_args}: {run_output}"
        );
        if !has_bounds {
            let test_output =
                stdout(&run_cli(&folder, &format!("test -v -k liveness --budget 1{extra_args}")));
            assert!(
                test_output.contains("not tested: performance bounds") && test_output.contains("PASSED"),
                "{test_output}"
            );
        }
    }
}

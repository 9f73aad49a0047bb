//! Tests that a campaign's overall result depends only on the outcomes of its runs, and that all
//! subcommands and output formats report the same result.

use crate::campaigns::fake_system::{TempProject, assert_formats_agree};
use crate::common::{FAULT_FREE_JSON, cli_command, path_str, stdout, temp_dir_with, unwrapped, whitewater};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};
use std::process::Stdio;

/// Generates scenario names for the fake system. The last six letters of a name tell it what result
/// to return for seeds 1 to 6, mostly a pass or a skip.
fn scripted_scenario_name() -> impl Strategy<Value = String> {
    prop_oneof![3 => "a-[pse]{6}", 4 => "b-([ps]|[pe]|[psvuld]){6}", 1 => "c-s{3}[sp]{3}", 1 => "refused-s{6}"]
}

/// The reference model. Computes the expected exit code and run counts for the first `seeds` seeds
/// from the outcome letters in the scenario names.
fn expected_result(scenario_names: &[String], seed_count: usize) -> (u8, Value) {
    let outcome_letters: String =
        scenario_names.iter().map(|name| &name[name.len() - 6..][..seed_count]).collect();
    let count_outcomes =
        |letter_set: &str| outcome_letters.chars().filter(|letter| letter_set.contains(*letter)).count();
    let exit_code = [("v", 1), ("ulds", 3)]
        .into_iter()
        .find(|(letter_set, _)| count_outcomes(letter_set) > 0)
        .map_or(0, |(_, exit_code)| exit_code);
    let (passed, failed, skipped) = (count_outcomes("pe"), count_outcomes("vul"), count_outcomes("s"));
    (
        exit_code,
        json!({ "passed": passed, "failed": failed, "skipped": skipped,
        "undecided": count_outcomes("d"), "excused": count_outcomes("e"), "interrupted": 0 }),
    )
}

fn sorted_unique(mut scenario_names: Vec<String>) -> Vec<String> {
    scenario_names.sort();
    scenario_names.dedup();
    scenario_names
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 32, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default()
    })]

    #[test]
    #[ignore = "slow"]
    fn all_subcommands_and_output_formats_report_the_same_result(scenario_names in vec(scripted_scenario_name(), 1..4), seed_count in 1..=6_usize, shard_count in 2..4) {
        let scenario_names = sorted_unique(scenario_names);
        let (project, expected) = (TempProject::new("results-agree", &scenario_names), expected_result(&scenario_names, seed_count));
        let code_and_counts = |(exit_code, result): (u8, Value)| (exit_code, result["runs"].clone());
        let run_result = assert_formats_agree(|format| project.run(&format!("run @/scenarios --seeds {seed_count} {format}")));
        prop_assert_eq!(&code_and_counts(run_result), &expected);
        let mut has_failed = false;
        for shard in 1..=shard_count {
            let (exit_code, _) = project.fuzz(&format!("shards/{shard}"), &format!("--seeds {seed_count} --shard {shard}/{shard_count}"));
            has_failed |= matches!(exit_code, 1 | 3);
            prop_assert!(shard == shard_count || matches!(project.merge("").0, 1 | 3), "a shard is missing");
        }
        prop_assert_eq!(has_failed, matches!(expected.0, 1 | 3));
        prop_assert_eq!(&code_and_counts(assert_formats_agree(|format| project.merge(format))), &expected);
        project.fuzz("whole", &format!("--seeds {seed_count}"));
        prop_assert_eq!(project.read_file("whole/latest/summary.json"), project.read_file("merged/latest/summary.json"));
        prop_assert_eq!(project.read_file("whole/latest/summary.md").contains("PASSED fake"), expected.0 == 0);
        let fuzz_result = assert_formats_agree(|format| project.fuzz("whole", &format!("--seeds {seed_count} --resume {format}")));
        prop_assert_eq!(&code_and_counts(fuzz_result), &expected);
    }

    #[test]
    #[ignore = "slow"]
    fn adding_seeds_or_scenarios_never_hides_a_failure(failing_name in "x-[ps][vuld][pse]{4}", more_names in vec(scripted_scenario_name(), 3)) {
        let project = TempProject::new("results-monotonic", &[failing_name]);
        let mut worst_code = 3;
        for (seed_count, name) in [2, 4, 6].into_iter().zip(more_names) {
            let (exit_code, _) = project.run(&format!("run @/scenarios --seeds {seed_count}"));
            prop_assert!(exit_code == worst_code || exit_code == 1, "exit {} after {}", exit_code, worst_code);
            worst_code = exit_code;
            project.add_scenario(&name);
        }
    }
}

#[test]
#[ignore = "slow"]
fn skipped_seed_does_not_disable_an_expectation_over_all_seeds() {
    let project = TempProject::new("results-pooled", &["a-nns", "b-ppp"]);
    assert_eq!(
        assert_formats_agree(|format| project.run(&format!("run @/scenarios --seeds 3 {format}"))).0,
        3
    );
    for shard in 1..=2 {
        let (exit_code, text) =
            project.fuzz(&format!("shards/{shard}"), &format!("--seeds 3 --shard {shard}/2"));
        // The first shard has the seed that the system refuses.
        assert_eq!(exit_code, if shard == 1 { 3 } else { 0 }, "{text}");
        assert!(text.contains("too few runs to check `sometimes seen`"), "{text}");
    }
    let (exit_code, result) = assert_formats_agree(|format| project.merge(format));
    assert_eq!((exit_code, &result["status"]), (3, &json!("unmet")), "{result}");
    assert_eq!(result["runs"]["skipped"], 1, "{result}");
}

#[test]
#[ignore = "slow"]
fn condition_that_no_run_reaches_fails_once_merged_shards_have_enough_runs() {
    let project = TempProject::new("results-min-runs", &["a-nnnn"]);
    for (seed_count, expected_status) in [(3, "incomplete"), (4, "unmet")] {
        let flags = format!("--seeds {seed_count} --set min_runs=4");
        let run_result =
            assert_formats_agree(|format| project.run(&format!("run @/scenarios {flags} {format}")));
        for shard in 1..=2 {
            assert_eq!(project.fuzz(&format!("shards/{shard}"), &format!("{flags} --shard {shard}/2")).0, 0);
        }
        for (exit_code, result) in [run_result, assert_formats_agree(|format| project.merge(format))] {
            assert_eq!((exit_code, &result["status"]), (3, &json!(expected_status)), "{result}");
            assert_eq!(result["items"].to_string().contains("takes 4 runs"), seed_count == 3, "{result}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn interrupted_or_incomplete_campaign_never_reports_a_pass() {
    let mut project = TempProject::new("results-incomplete", &["a-p"]);
    project.fuzz("shards/1", "--seeds 6 --shard 1/2");
    let (exit_code, result) = assert_formats_agree(|format| project.merge(format));
    assert_eq!(
        (exit_code, &result["status"], &result["runs"]["interrupted"]),
        (3, &json!("incomplete"), &json!(3))
    );
    project.stop_requested = true.into();
    assert_eq!(assert_formats_agree(|format| project.run(&format!("run @/scenarios {format}"))).0, 130);
    assert_eq!(assert_formats_agree(|format| project.fuzz("timed", &format!("--for 9m {format}"))).0, 130);
}

#[test]
#[ignore = "slow"]
fn skipped_liveness_checks_are_counted_in_runs_and_merged_shards() {
    let scenario = r#"{ "version": 1, "name": "lost", "about": "A test.", "nodes": 3, "run_for": "2s", "timeline": [
        { "at": "0s", "do": { "drop": { "kind": "TimeoutNow" } }, "standing": true },
        { "at": "1s", "do": { "transfer": { "to": "follower" } } }] }"#;
    let folder = temp_dir_with("results-probes", &[("lost.json", scenario)]);
    let run_cli = |command_line: &str| {
        let output =
            cli_command(&Vec::from_iter(command_line.split(' '))).current_dir(&folder).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    assert!(
        unwrapped(&run_cli("run lost.json"))
            .contains("recovery partly checked: leadership transfer did not complete, and no probe could")
    );
    for shard in 1..=2 {
        run_cli(&format!("fuzz lost.json --seeds 4 --shard {shard}/2 --report-dir shards/{shard}"));
    }
    assert!(run_cli("merge shards/1 shards/2").contains("0 failed; recovery partly checked in 4 runs"));
    let expected_line = "recovery partly checked in 4 runs, such as seed 1 of lost.json: leadership transfer did not complete";
    for command_line in ["merge shards/1 shards/2", "run lost.json --seeds 4", "fuzz lost.json --seeds 4"] {
        assert!(run_cli(&format!("{command_line} -v")).contains(expected_line), "{command_line}");
    }
    let merged_json: Value = serde_json::from_str(&run_cli("merge shards/1 shards/2 --format json")).unwrap();
    assert_eq!(merged_json["result"]["runs"]["unprobed"], 4);
}

#[test]
#[ignore = "slow"]
fn a_closed_pipe_does_not_hide_a_later_failure() {
    let failing_json = FAULT_FREE_JSON.replace(r#""leader_within": "2s""#, r#""leader_within": "1ms""#);
    let long_running_json = FAULT_FREE_JSON.replace("\"3s\"", "\"5m\"");
    let folder = temp_dir_with(
        "results-pipe",
        &[("a.json", FAULT_FREE_JSON), ("b.json", &long_running_json), ("c.json", &failing_json)],
    );
    let mut child = cli_command(&["run", path_str(&folder), "-j1"]).stdout(Stdio::piped()).spawn().unwrap();
    drop(child.stdout.take());
    assert_eq!(child.wait().unwrap().code(), Some(3));
}

#[test]
#[ignore = "slow"]
fn output_names_the_default_system() {
    for subcommand in ["run", "why"] {
        assert!(stdout(&whitewater(&[subcommand, "election/first-leader", "-q"])).contains("built-in Raft"));
    }
}

//! The overall result depends only on the runs, and all commands and output formats agree on it.

use crate::campaigns::fake_system::{Project, assert_formats_agree};
use crate::common::{CALM_JSON, cli_command, path_str, stdout, temp_dir_with, whitewater};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};
use std::process::Stdio;

/// Generates scenario names that script six seeds, most of which pass or are skipped.
fn scenario_name() -> impl Strategy<Value = String> {
    prop_oneof![3 => "a-[pse]{6}", 4 => "b-([ps]|[pe]|[psvuld]){6}", 1 => "c-s{3}[sp]{3}", 1 => "refused-s{6}"]
}

/// The reference model: computes the exit code and run counts of the first `seeds` seeds from the
/// letters in the names.
fn expected_result(names: &[String], seeds: usize) -> (u8, Value) {
    let letters: String = names.iter().map(|name| &name[name.len() - 6..][..seeds]).collect();
    let count = |letter_set: &str| letters.chars().filter(|letter| letter_set.contains(*letter)).count();
    let code = [("v", 1), ("uld", 3), ("pe", 0)]
        .into_iter()
        .find(|(letter_set, _)| count(letter_set) > 0)
        .map_or(4, |(_, code)| code);
    let (passed, failed, skipped) = (count("pe"), count("vul"), count("s"));
    (
        code,
        json!({ "passed": passed, "failed": failed, "skipped": skipped,
        "undecided": count("d"), "excused": count("e"), "interrupted": 0 }),
    )
}

fn sorted_unique(mut names: Vec<String>) -> Vec<String> {
    names.sort();
    names.dedup();
    names
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 32, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default()
    })]

    #[test]
    fn all_commands_and_formats_agree(names in vec(scenario_name(), 1..4), seeds in 1..=6_usize, shard_count in 2..4) {
        let names = sorted_unique(names);
        let (project, expected) = (Project::new("results-agree", &names), expected_result(&names, seeds));
        let counts = |(code, result): (u8, Value)| (code, result["runs"].clone());
        let run = assert_formats_agree(|format| project.run(&format!("run @/scenarios --seeds {seeds} {format}")));
        prop_assert_eq!(&counts(run), &expected);
        let mut has_failed = false;
        for shard in 1..=shard_count {
            let (code, _) = project.fuzz(&format!("shards/{shard}"), &format!("--seeds {seeds} --shard {shard}/{shard_count}"));
            has_failed |= matches!(code, 1 | 3);
            prop_assert!(shard == shard_count || matches!(project.merge("").0, 1 | 3), "a shard is missing");
        }
        prop_assert_eq!(has_failed, matches!(expected.0, 1 | 3));
        prop_assert_eq!(&counts(assert_formats_agree(|format| project.merge(format))), &expected);
        project.fuzz("whole", &format!("--seeds {seeds}"));
        prop_assert_eq!(project.read("whole/latest/summary.json"), project.read("merged/latest/summary.json"));
        prop_assert_eq!(project.read("whole/latest/summary.md").contains("PASSED fake"), expected.0 == 0);
        let fuzz = assert_formats_agree(|format| project.fuzz("whole", &format!("--seeds {seeds} --resume {format}")));
        prop_assert_eq!(&counts(fuzz), &expected);
    }

    #[test]
    fn more_seeds_scenarios_and_skips_never_hide_a_failure(first in "x-[ps][vuld][pse]{4}", more_names in vec(scenario_name(), 3)) {
        let project = Project::new("results-monotonic", &[first]);
        let mut worst = 3;
        for (seeds, name) in [2, 4, 6].into_iter().zip(more_names) {
            let (code, _) = project.run(&format!("run @/scenarios --seeds {seeds}"));
            prop_assert!(code == worst || code == 1, "exit {} after {}", code, worst);
            worst = code;
            project.add_scenario(&name);
        }
    }
}

#[test]
fn skipped_seed_does_not_disable_a_campaign_wide_expectation() {
    let project = Project::new("results-pooled", &["a-nns", "b-ppp"]);
    assert_eq!(
        assert_formats_agree(|format| project.run(&format!("run @/scenarios --seeds 3 {format}"))).0,
        3
    );
    for shard in 1..=2 {
        let (code, text) = project.fuzz(&format!("shards/{shard}"), &format!("--seeds 3 --shard {shard}/2"));
        assert!(code == 0 && text.contains("1 expectation over all seeds not checked"), "{text}");
    }
    let (code, result) = assert_formats_agree(|format| project.merge(format));
    assert_eq!((code, &result["notes"][0]), (3, &json!("skipped 1 run of a-nns: not seed 3")));
}

#[test]
fn a_missed_goal_fails_once_all_shards_together_have_enough_runs() {
    let project = Project::new("results-min-runs", &["a-nnnn"]);
    for (seeds, expected) in [(3, 0), (4, 3)] {
        let flags = format!("--seeds {seeds} --set min_runs=4");
        let run = assert_formats_agree(|format| project.run(&format!("run @/scenarios {flags} {format}")));
        for shard in 1..=2 {
            assert_eq!(project.fuzz(&format!("shards/{shard}"), &format!("{flags} --shard {shard}/2")).0, 0);
        }
        for (code, result) in [run, assert_formats_agree(|format| project.merge(format))] {
            let is_noted = result["notes"].to_string().contains("(needs 4 runs): `sometimes seen`");
            assert_eq!((code, is_noted), (expected, expected == 0), "{result}");
        }
    }
}

#[test]
fn interrupted_or_incomplete_campaign_never_reports_a_pass() {
    let mut project = Project::new("results-incomplete", &["a-p"]);
    project.fuzz("shards/1", "--seeds 6 --shard 1/2");
    let (code, result) = assert_formats_agree(|format| project.merge(format));
    assert_eq!(
        (code, &result["status"], &result["runs"]["interrupted"]),
        (3, &json!("incomplete"), &json!(3))
    );
    project.stop = true.into();
    assert_eq!(assert_formats_agree(|format| project.run(&format!("run @/scenarios {format}"))).0, 130);
    assert_eq!(assert_formats_agree(|format| project.fuzz("timed", &format!("--for 9m {format}"))).0, 130);
}

#[test]
fn omitted_probes_are_counted_in_runs_and_merged_shards() {
    let scenario = r#"{ "version": 1, "name": "lost", "about": "A test.", "nodes": 3, "run_for": "2s", "timeline": [
        { "at": "0s", "do": { "drop": { "kind": "TimeoutNow" } }, "standing": true },
        { "at": "1s", "do": { "transfer": { "to": "follower" } } }] }"#;
    let folder = temp_dir_with("results-probes", &[("lost.json", scenario)]);
    let call = |line: &str| {
        let output = cli_command(&Vec::from_iter(line.split(' '))).current_dir(&folder).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    assert!(call("run lost.json").contains("not probed: leadership transfer did not complete"));
    for shard in 1..=2 {
        call(&format!("fuzz lost.json --seeds 4 --shard {shard}/2 --report-dir shards/{shard}"));
    }
    assert!(call("merge shards/1 shards/2").contains("0 failed; liveness probe omitted in 4 runs"));
    let line = "not probed in 4 runs, such as seed 1 of lost.json: leadership transfer did not complete";
    for command in ["merge shards/1 shards/2", "run lost.json --seeds 4", "fuzz lost.json --seeds 4"] {
        assert!(call(&format!("{command} -v")).contains(line), "{command}");
    }
    let merged: Value = serde_json::from_str(&call("merge shards/1 shards/2 --format json")).unwrap();
    assert_eq!(merged["result"]["runs"]["unprobed"], 4);
}

#[test]
fn a_closed_pipe_does_not_hide_a_later_failure() {
    let unmet = CALM_JSON.replace(r#""leader_within": "2s""#, r#""leader_within": "1ms""#);
    let slow = CALM_JSON.replace("\"3s\"", "\"5m\"");
    let folder =
        temp_dir_with("results-pipe", &[("a.json", CALM_JSON), ("b.json", &slow), ("c.json", &unmet)]);
    let mut child = cli_command(&["run", path_str(&folder), "-j1"]).stdout(Stdio::piped()).spawn().unwrap();
    drop(child.stdout.take());
    assert_eq!(child.wait().unwrap().code(), Some(3));
}

#[test]
fn output_names_the_default_system() {
    for command in ["run", "why"] {
        assert!(stdout(&whitewater(&[command, "election/first-leader", "-q"])).contains("built-in Raft"));
    }
}

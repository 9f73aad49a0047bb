//! Tests that failures listed as known in the project file are counted, and do not mask other
//! failures.

use super::{assert_contains, assert_exit, text_after_prefix};
use crate::common::{FAULT_FREE_JSON, temp_dir_with};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};

const FORGETS_VOTE_ARGS: &str = "campaign/small --bug forgets-vote";

fn create_project(name: &str) -> PathBuf {
    temp_dir_with(name, &[("whitewater.toml", "system = 'whitewater'\n"), ("calm.json", FAULT_FREE_JSON)])
}

/// Appends the `[[known_failure]]` tables that `report` suggests to the project file.
fn add_suggested_known_failures(folder: &Path, report: &str) {
    let known_failure_lines = report.lines().skip_while(|line| !line.contains("[[known_failure]]"));
    let known_failure_lines: Vec<&str> =
        known_failure_lines.take_while(|line| line.starts_with("  ")).collect();
    let file = folder.join("whitewater.toml");
    let project_toml = fs::read_to_string(&file).expect("the project exists");
    fs::write(file, project_toml + &known_failure_lines.join("\n") + "\n").expect("it can be written");
}

#[test]
#[ignore = "slow"]
fn known_failures_are_counted_but_do_not_fail_the_campaign() {
    let folder = create_project("known-pasted");
    let fuzz_command = format!("fuzz {FORGETS_VOTE_ARGS} --seeds 323..326 --no-shrink");
    add_suggested_known_failures(&folder, &assert_exit(1, &folder, &format!("{fuzz_command} -v")));
    let text = assert_exit(0, &folder, &format!("{fuzz_command} --fail-fast"));
    assert_contains(&text, "0 runs passed, 0 failed, 4 with known failures");
    assert_contains(&text, "known failure ended 1 run, such as seed 326 of campaign/small");
    assert!(!text.contains("no longer reproduces"), "{text}");
    for shard in 1..=2 {
        assert_exit(0, &folder, &format!("{fuzz_command} --shard {shard}/2 --report-dir shards/{shard}"));
    }
    let json_result_of = |command_line: &str| {
        assert_exit(0, &folder, &format!("{command_line} --format json -o out"));
        serde_json::from_slice::<Value>(&fs::read(folder.join("out")).unwrap()).unwrap()["result"].take()
    };
    let merged_result = json_result_of("merge shards --report-dir merged");
    assert_eq!(merged_result["runs"]["known"], 4);
    assert_eq!(merged_result, json_result_of(&format!("run {FORGETS_VOTE_ARGS} --seeds 323..326")));
    let resume_command = format!("{fuzz_command} --resume --report-dir resumed");
    assert_exit(0, &folder, &resume_command);
    assert_eq!(merged_result, json_result_of(&resume_command));
    assert_contains(
        &assert_exit(1, &folder, &format!("{resume_command} --no-known-failures")),
        "the known failures differ",
    );
    assert_exit(1, &folder, &format!("{fuzz_command} --shard 2/2 --report-dir shards/2 --no-known-failures"));
    assert_contains(&assert_exit(2, &folder, "merge shards"), "the known failures differ");
    let strict_output =
        assert_exit(1, &folder, &format!("run {FORGETS_VOTE_ARGS} --seed 326 --no-known-failures"));
    assert_exit(1, &folder, text_after_prefix(&strict_output, "  whitewater "));
    assert_contains(
        &assert_exit(0, &folder, "run campaign/small --seed 326"),
        "note: 6 known failures did not occur",
    );
}

#[test]
#[ignore = "slow"]
fn a_known_failure_hides_no_other_failure_of_the_same_run() {
    let folder = create_project("known-others");
    add_suggested_known_failures(&folder, &assert_exit(1, &folder, "run calm.json --bug forgets-vote -v"));
    assert_exit(0, &folder, "run calm.json --bug forgets-vote");
    for (expected_code, run_args, heading) in [
        (1, "campaign/small --seed 326 --bug forgets-vote", "(election_safety"),
        (1, "calm.json --seed 1 --bug forgets-log", "(persist_before_send"),
        (3, "calm.json --seed 1 --bug forgets-vote --set settle_within=1ms", "(progress"),
        (
            3,
            r#"calm.json --seed 1 --bug forgets-vote --set 'expect=[{"leader_within":"1ms"}]'"#,
            "expectation not met",
        ),
    ] {
        let _ = fs::remove_dir_all(folder.join("reports"));
        let command_line = format!("fuzz {run_args} --no-shrink");
        let text = assert_exit(expected_code, &folder, &command_line);
        assert_contains(&text, "known failure in 1 run");
        assert_contains(text_after_prefix(&text, "FAIL "), heading);
        add_suggested_known_failures(
            &folder,
            &assert_exit(expected_code, &folder, &format!("run {run_args} -v")),
        );
        assert_exit(0, &folder, &format!("run {run_args}"));
        // Replaying the saved failing run must still fail, although the project file now lists the
        // failure as known.
        assert_exit(expected_code, &folder, text_after_prefix(&text, "  whitewater "));
    }
}

#[test]
#[ignore = "slow"]
fn known_violation_does_not_mask_the_same_violation_by_another_bug() {
    let folder = create_project("known-safety");
    add_suggested_known_failures(
        &folder,
        &assert_exit(1, &folder, &format!("run {FORGETS_VOTE_ARGS} --seed 326 -v")),
    );
    let text = assert_exit(1, &folder, "run campaign/small --bug votes-twice --seeds 20");
    assert_contains(text_after_prefix(&text, "FAIL "), "(election_safety");
}

#[cfg(unix)]
#[test]
#[ignore = "slow"]
fn panic_listed_as_a_known_failure_is_matched_by_its_message() {
    // A fake node program. Node 1 panics when its timer fires. Any other node declares itself leader
    // of term 1 when its timer fires.
    let node_script = r#"while read -r line; do case "$line" in
        '{"hello"'*) echo '{"name":"a"}' ;;
        '{"start"'*) echo '{"effects":["set_election_timer"]}' ;;
        '{"timer":{"node":1,'*) echo '{"panic":"no '$1' 17"}' ;;
        '{"timer"'*) echo '{"state":{"role":"leader","term":1,"commit_index":0,"last_applied":0}}' ;;
        *) echo '{}' ;; esac; done"#;
    let folder = temp_dir_with("known-panic", &[("a.sh", node_script), ("calm.json", FAULT_FREE_JSON)]);
    let run_and_assert_exit = |expected_code, extra_args: &str| {
        assert_exit(expected_code, &folder, &format!("run calm.json {extra_args}"))
    };
    let known_failure_args = "--seed 1 --known-failure 'panicked: no entry #'";
    assert_contains(
        &run_and_assert_exit(0, &format!("{known_failure_args} --program 'sh a.sh entry'")),
        "1 with known failures",
    );
    assert_contains(
        &run_and_assert_exit(1, &format!("{known_failure_args} --program 'sh a.sh snapshot'")),
        known_failure_args.trim_start_matches("--seed 1"),
    );
    assert_contains(
        text_after_prefix(&run_and_assert_exit(1, "--seeds 12 --program 'sh a.sh entry'"), "FAIL "),
        "(election_safety",
    );
}

//! Tests of `whitewater zoo`, which measures how quickly fuzzing detects each planted bug: its
//! reports, their independence of the thread count, and its exit codes.

mod checked_in_report;

use crate::common::{
    FAULT_FREE_JSON, SCENARIOS_DIR, path_str, stderr, stdout, temp_dir, temp_dir_with, whitewater,
};
use serde_json::Value;
use std::fs;

fn campaigns_dir() -> String {
    format!("{SCENARIOS_DIR}/campaign")
}

#[test]
#[ignore = "slow"]
fn zoo_report_is_identical_for_any_thread_count() {
    let run_bug_zoo = |threads: &str| {
        let folder = temp_dir(&format!("zoo-{threads}"));
        let args = ["zoo", "--bug", "truncates-matching", "--campaigns", "3", "--seeds", "20", "--no-shrink"];
        let extra_args = [
            "--scenarios",
            &campaigns_dir(),
            "-j",
            threads,
            "--format",
            "json",
            "--report-dir",
            path_str(&folder),
        ];
        let output = whitewater(&[&args[..], &extra_args].concat());
        assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
        let mut json: Value = serde_json::from_str(&stdout(&output)).expect("it is one document");
        assert_eq!(json["env"]["threads"].to_string(), threads);
        json["env"] = Value::Null;
        json["command"] = Value::Null;
        let saved_report = fs::read_to_string(folder.join("zoo.md")).expect("the report is kept");
        let table_rows: Vec<String> =
            saved_report.lines().filter(|line| line.starts_with('|')).map(str::to_owned).collect();
        assert!(folder.join("zoo.json").exists());
        (json, table_rows)
    };
    let (json, table_rows) = run_bug_zoo("1");
    assert_eq!(json["bugs"][0]["bug"], "truncates-matching");
    assert_eq!((&json["bugs"][0]["well"], &json["bugs"][0]["first"]["missed"]), (&true.into(), &0.into()));
    assert_eq!(json["bugs"][0]["shrunk"], Value::Null);
    assert!(table_rows.len() == 9 && table_rows[2].starts_with("| truncates-matching |"), "{table_rows:?}");
    assert!(
        table_rows[5].starts_with("| truncates-matching | - | - |"),
        "nothing was shrunk: {table_rows:?}"
    );
    assert_eq!(run_bug_zoo("2"), (json, table_rows));
}

#[test]
#[ignore = "slow"]
fn unwritable_report_dir_exits_with_74_before_running() {
    let folder = temp_dir_with("zoo-no-folder", &[("taken", "")]);
    let unwritable_dir = folder.join("taken").join("reports");
    let output =
        whitewater(&["zoo", "--scenarios", &campaigns_dir(), "--report-dir", path_str(&unwritable_dir)]);
    assert_eq!((output.status.code(), stdout(&output).as_str()), (Some(74), ""));
    let expected_prefix = format!("error: cannot write {}: ", unwritable_dir.display());
    assert!(stderr(&output).starts_with(&expected_prefix), "{}", stderr(&output));
}

#[test]
#[ignore = "slow"]
fn planted_bug_report_gives_the_size_of_the_shrunk_failing_run() {
    let folder = temp_dir("zoo-shrunk").join("not").join("yet");
    let args = ["zoo", "--bug", "half-is-a-majority-of-votes", "--campaigns", "1", "--seeds", "3"];
    let output = whitewater(
        &[&args[..], &["--scenarios", &campaigns_dir(), "-q", "--report-dir", path_str(&folder)]].concat(),
    );
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let saved_report = fs::read_to_string(folder.join("zoo.json")).expect("the report is kept");
    let json: Value = serde_json::from_str(&saved_report).expect("it is one document");
    let shrunk_run = &json["bugs"][0]["shrunk"];
    assert_eq!(
        (&shrunk_run["seed"], &shrunk_run["property"]),
        (&"2".into(), &"election_safety".into()),
        "{shrunk_run}"
    );
    let step_count = |size_field: &str| shrunk_run[size_field]["steps"].as_u64().expect("it is a number");
    assert!(step_count("to") <= 30 && step_count("from") > step_count("to"), "{shrunk_run}");
    let step_counts = format!("{} -> {}", step_count("from"), step_count("to"));
    assert!(stdout(&output).replace(',', "").contains(&step_counts), "{}", stdout(&output));
    let saved_report = fs::read_to_string(folder.join("zoo.md")).expect("the report is kept");
    assert!(saved_report.replace(',', "").contains(&format!("| {step_counts} |")), "{saved_report}");
}

#[test]
#[ignore = "slow"]
fn undetected_planted_bug_exits_with_3() {
    let fault_free_files =
        ["small.json", "snapshots.json", "default.json", "liveness.json"].map(|name| (name, FAULT_FREE_JSON));
    let folder = temp_dir_with("zoo-calm", &fault_free_files);
    let output = whitewater(&[
        "zoo",
        "--bug",
        "forgets-sessions-with-the-leader",
        "--campaigns",
        "2",
        "--seeds",
        "3",
        "--scenarios",
        path_str(&folder),
    ]);
    assert_eq!(output.status.code(), Some(3), "{}", stderr(&output));
    assert!(stdout(&output).lines().nth(1).is_some_and(|line| line.starts_with("FAIL forgets-sessions")));
}

#[test]
#[ignore = "slow"]
fn invalid_zoo_arguments_exit_with_2() {
    let output = whitewater(&["zoo", "--bug", "forget-vote"]);
    assert_eq!(output.status.code(), Some(2));
    assert_eq!(
        stderr(&output),
        "error: unknown bug `forget-vote`; did you mean `forgets-vote`? see `whitewater list bugs`\n"
    );
    let empty_dir = temp_dir("zoo-nowhere");
    let output = whitewater(&["zoo", "--scenarios", path_str(&empty_dir)]);
    assert_eq!(output.status.code(), Some(2), "{}", stderr(&output));
    let output = whitewater(&["zoo", "--campaigns", "0"]);
    assert_eq!(output.status.code(), Some(2));
}

#[test]
#[ignore = "slow"]
fn stopping_at_first_detection_finds_the_same_violation_in_fewer_runs() {
    let bug_result_with = |extra_args: &str| {
        let command_line = format!(
            "zoo --bug forgets-vote --campaigns 1 --no-shrink --stories 0 --format json {extra_args}"
        );
        let output = whitewater(&command_line.split_whitespace().collect::<Vec<_>>());
        assert_eq!(output.status.code(), Some(0));
        serde_json::from_slice::<Value>(&output.stdout).unwrap()["bugs"][0].take()
    };
    let (full_result, first_only_result) = (bug_result_with(""), bug_result_with("--first-only"));
    assert_eq!((full_result["runs"].as_u64(), first_only_result["runs"].as_u64()), (Some(232), Some(1)));
    assert!(
        full_result["early"].is_object() && full_result["early"] == first_only_result["early"],
        "{first_only_result}"
    );
}

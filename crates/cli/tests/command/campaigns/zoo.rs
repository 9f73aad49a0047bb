//! `zoo`: detection of planted bugs, independence of the thread count, and exit codes.

mod committed;

use crate::common::{CALM_JSON, SCENARIOS, path_str, stderr, stdout, temp_dir, temp_dir_with, whitewater};
use serde_json::Value;
use std::fs;

fn campaigns_dir() -> String {
    format!("{SCENARIOS}/campaign")
}

#[test]
fn zoo_detects_a_bug_with_the_same_report_for_any_thread_count() {
    let run_zoo = |threads: &str| {
        let folder = temp_dir(&format!("zoo-{threads}"));
        let args = ["zoo", "--bug", "truncates-matching", "--campaigns", "3", "--seeds", "20", "--no-shrink"];
        let rest = [
            "--scenarios",
            &campaigns_dir(),
            "-j",
            threads,
            "--format",
            "json",
            "--report-dir",
            path_str(&folder),
        ];
        let output = whitewater(&[&args[..], &rest].concat());
        assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
        let mut json: Value = serde_json::from_str(&stdout(&output)).expect("it is one document");
        assert_eq!(json["env"]["threads"].to_string(), threads);
        json["env"] = Value::Null;
        json["command"] = Value::Null;
        let saved = fs::read_to_string(folder.join("zoo.md")).expect("the report is kept");
        let rows: Vec<String> =
            saved.lines().filter(|line| line.starts_with('|')).map(str::to_owned).collect();
        assert!(folder.join("zoo.json").exists());
        (json, rows)
    };
    let (json, rows) = run_zoo("1");
    assert_eq!(json["bugs"][0]["bug"], "truncates-matching");
    assert_eq!((&json["bugs"][0]["well"], &json["bugs"][0]["first"]["missed"]), (&true.into(), &0.into()));
    assert_eq!(json["bugs"][0]["shrunk"], Value::Null);
    assert!(rows.len() == 9 && rows[2].starts_with("| truncates-matching |"), "{rows:?}");
    assert!(rows[5].starts_with("| truncates-matching | - | - |"), "nothing was shrunk: {rows:?}");
    assert_eq!(run_zoo("2"), (json, rows));
}

#[test]
fn unwritable_report_dir_exits_with_74_before_running() {
    let folder = temp_dir_with("zoo-no-folder", &[("taken", "")]);
    let unwritable = folder.join("taken").join("reports");
    let output = whitewater(&["zoo", "--scenarios", &campaigns_dir(), "--report-dir", path_str(&unwritable)]);
    assert_eq!((output.status.code(), stdout(&output).as_str()), (Some(74), ""));
    let prefix = format!("error: cannot write {}: ", unwritable.display());
    assert!(stderr(&output).starts_with(&prefix), "{}", stderr(&output));
}

#[test]
fn zoo_shrinks_the_failing_run_and_reports_its_size() {
    let folder = temp_dir("zoo-shrunk").join("not").join("yet");
    let args = ["zoo", "--bug", "half-is-a-majority-of-votes", "--campaigns", "1", "--seeds", "3"];
    let output = whitewater(
        &[&args[..], &["--scenarios", &campaigns_dir(), "-q", "--report-dir", path_str(&folder)]].concat(),
    );
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let saved = fs::read_to_string(folder.join("zoo.json")).expect("the report is kept");
    let json: Value = serde_json::from_str(&saved).expect("it is one document");
    let shrunk = &json["bugs"][0]["shrunk"];
    assert_eq!((&shrunk["seed"], &shrunk["property"]), (&"1".into(), &"election_safety".into()), "{shrunk}");
    let steps = |size: &str| shrunk[size]["steps"].as_u64().expect("it is a number");
    assert!(steps("to") <= 30 && steps("from") > steps("to"), "{shrunk}");
    let step_counts = format!("{} -> {}", steps("from"), steps("to"));
    assert!(stdout(&output).replace(',', "").contains(&step_counts), "{}", stdout(&output));
    let saved = fs::read_to_string(folder.join("zoo.md")).expect("the report is kept");
    assert!(saved.replace(',', "").contains(&format!("| {step_counts} |")), "{saved}");
}

#[test]
fn undetected_bug_exits_with_3() {
    let calm =
        ["small.json", "snapshots.json", "default.json", "liveness.json"].map(|name| (name, CALM_JSON));
    let folder = temp_dir_with("zoo-calm", &calm);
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
fn invalid_zoo_arguments_exit_with_2() {
    let output = whitewater(&["zoo", "--bug", "forget-vote"]);
    assert_eq!(output.status.code(), Some(2));
    assert_eq!(
        stderr(&output),
        "error: unknown bug `forget-vote`; did you mean `forgets-vote`? see `whitewater list bugs`\n"
    );
    let empty = temp_dir("zoo-nowhere");
    let output = whitewater(&["zoo", "--scenarios", path_str(&empty)]);
    assert_eq!(output.status.code(), Some(2), "{}", stderr(&output));
    let output = whitewater(&["zoo", "--campaigns", "0"]);
    assert_eq!(output.status.code(), Some(2));
}

#[test]
fn first_only_finds_the_same_violation_with_fewer_runs() {
    let row = |extra: &str| {
        let line =
            format!("zoo --bug forgets-vote --campaigns 1 --no-shrink --stories 0 --format json {extra}");
        let output = whitewater(&line.split_whitespace().collect::<Vec<_>>());
        assert_eq!(output.status.code(), Some(0));
        serde_json::from_slice::<Value>(&output.stdout).unwrap()["bugs"][0].take()
    };
    let (full, first) = (row(""), row("--first-only"));
    assert_eq!((full["runs"].as_u64(), first["runs"].as_u64()), (Some(152), Some(1)));
    assert!(full["early"].is_object() && full["early"] == first["early"], "{first}");
}

//! A sample of each kind of stored file, as commit 8aa84867 wrote it. Never write these again with a later build.
//!
//! `campaigns/regression_evidence.rs` has the regression tests of clusters, `machine` and `store` have the capsules of
//! components, and `tests/kv` has the node's files.

use crate::common::temp_dir;
use crate::measures::run_in;
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};

fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let path = entry.unwrap().path();
        let copy = to.join(path.file_name().unwrap());
        if path.is_dir() {
            copy_folder(&path, &copy);
        } else {
            fs::copy(path, copy).unwrap();
        }
    }
}

/// A copy of the samples, which the commands may change.
fn samples(test_name: &str) -> PathBuf {
    let folder = temp_dir(&format!("released-{test_name}"));
    copy_folder(Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released_files")), &folder);
    folder
}

#[track_caller]
fn expect(expected_code: i32, folder: &Path, line: &str) -> (String, String) {
    let (code, text, errors) = run_in(folder, line);
    assert_eq!(code, expected_code, "{line}\n{text}{errors}");
    (text, errors)
}

#[track_caller]
fn expect_result(expected_code: i32, folder: &Path, line: &str) -> Value {
    let (text, _) = expect(expected_code, folder, &format!("{line} --format json"));
    serde_json::from_str::<Value>(&text).unwrap()["result"].take()
}

#[test]
fn baseline_is_compared() {
    let folder = samples("baseline").join("baseline");
    let test = "test -k my-failover --budget 100000 --no-shrink";
    assert_eq!(expect_result(0, &folder, test)["baseline"]["compared"], json!(["my-failover"]));
    let result = expect_result(3, &folder, &format!("{test} --bug redirects-to-itself"));
    assert_eq!(result["baseline"]["worse"][0]["scenario"], "my-failover");
}

#[test]
fn known_failures_match_and_their_regression_fails_until_the_bug_is_fixed() {
    let folder = samples("known").join("known-failures");
    let regressions = "test --regressions --no-known-failures";
    assert_eq!(
        expect_result(1, &folder, &format!("{regressions} --bug counts-stale-votes"))["regressions"]["failed"],
        1
    );
    let test = "test -k leases --budget 100000 --no-shrink --bug counts-stale-votes";
    assert_eq!(expect_result(0, &folder, test)["runs"]["known"], 1);
    assert_eq!(expect_result(0, &folder, regressions)["regressions"]["passed"], 1);
}

#[test]
fn shards_merge_and_have_pages_and_their_capsules_replay() {
    let folder = samples("shards");
    let runs = &expect_result(1, &folder, "merge shards --no-project")["runs"];
    assert_eq!([&runs["passed"], &runs["failed"]], [2, 2]);
    let (page, _) = expect(0, &folder, "report shards/1 --no-project -o -");
    assert!(page.contains("<h1>leader-in-minority: 2 runs with bug votes-twice</h1>"));
    expect(1, &folder, "replay shards/1/failures/election-safety-d167c7e8.json --no-project");
}

#[test]
fn history_is_judged() {
    let (text, _) = expect(0, &samples("history"), "judge history.ndjson");
    assert!(text.contains("20 operations on 4 keys"), "{text}");
}

/// No other executable can verify a checkpoint.
#[test]
fn checkpoints_restart_their_searches_and_say_so() {
    let folder = samples("checkpoints");
    let explore = "explore --no-project --timeouts 1 --crashes 1 --requests 1 --save explore.checkpoint";
    let (_, errors) = expect(0, &folder, explore);
    assert!(errors.contains("restarting the search"), "{errors}");
    let fuzz = "fuzz first-leader --no-project --seeds 2 --resume --report-dir interrupted";
    let (_, errors) = expect(0, &folder, fuzz);
    let reason = errors.lines().find(|line| line.contains("starting from the first seed")).expect(&errors);
    assert!(
        reason.ends_with("differ") || reason.ends_with("differs") || reason.contains("changed"),
        "{reason}"
    );
}

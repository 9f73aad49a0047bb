//! Known failures are counted, and do not mask other failures.

use super::{assert_exit, assert_has, line_after};
use crate::common::{CALM_JSON, temp_dir_with};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};

const FORGETS_VOTE: &str = "campaign/small --bug forgets-vote";

fn create_project(name: &str) -> PathBuf {
    temp_dir_with(name, &[("whitewater.toml", "system = 'whitewater'\n"), ("calm.json", CALM_JSON)])
}

/// Pastes the entries that a report suggests into the project file.
fn paste_suggested_entries(folder: &Path, report: &str) {
    let entries = report.lines().skip_while(|line| !line.contains("[[known_failure]]"));
    let entries: Vec<&str> = entries.take_while(|line| line.starts_with("  ")).collect();
    let file = folder.join("whitewater.toml");
    let before = fs::read_to_string(&file).expect("the project exists");
    fs::write(file, before + &entries.join("\n") + "\n").expect("it can be written");
}

#[test]
fn known_failures_pass_are_counted_and_are_reported_once_fixed() {
    let folder = create_project("known-pasted");
    let fuzz = format!("fuzz {FORGETS_VOTE} --seeds 149..152 --no-shrink");
    paste_suggested_entries(&folder, &assert_exit(1, &folder, &fuzz));
    let text = assert_exit(0, &folder, &format!("{fuzz} --fail-fast"));
    assert_has(&text, "0 runs passed, 0 failed, 4 with known failures");
    assert_has(&text, "known failure ended 1 run, such as seed 152 of campaign/small");
    assert!(!text.contains("no longer reproduces"), "{text}");
    for n in 1..=2 {
        assert_exit(0, &folder, &format!("{fuzz} --shard {n}/2 --report-dir shards/{n}"));
    }
    let result = |line: &str| {
        assert_exit(0, &folder, &format!("{line} --format json -o out"));
        serde_json::from_slice::<Value>(&fs::read(folder.join("out")).unwrap()).unwrap()["result"].take()
    };
    let merged = result("merge shards --report-dir merged");
    assert_eq!(merged["runs"]["known"], 4);
    assert_eq!(merged, result(&format!("run {FORGETS_VOTE} --seeds 149..152")));
    let resume = format!("{fuzz} --resume --report-dir resumed");
    assert_exit(0, &folder, &resume);
    assert_eq!(merged, result(&resume));
    assert_has(
        &assert_exit(1, &folder, &format!("{resume} --no-known-failures")),
        "the known failures differ",
    );
    assert_exit(1, &folder, &format!("{fuzz} --shard 2/2 --report-dir shards/2 --no-known-failures"));
    assert_has(&assert_exit(2, &folder, "merge shards"), "the known failures differ");
    let strict = assert_exit(1, &folder, &format!("run {FORGETS_VOTE} --seed 152 --no-known-failures"));
    assert_exit(1, &folder, line_after(&strict, "  whitewater "));
    assert_has(&assert_exit(0, &folder, "run campaign/small --seed 152"), "known failure did not occur");
}

#[test]
fn a_known_failure_hides_no_other_failure_of_the_same_run() {
    let folder = create_project("known-others");
    paste_suggested_entries(&folder, &assert_exit(1, &folder, "run calm.json --bug forgets-vote"));
    assert_exit(0, &folder, "run calm.json --bug forgets-vote");
    for (code, run, heading) in [
        (1, "campaign/small --seed 152 --bug forgets-vote", "(election_safety"),
        (1, "calm.json --seed 1 --bug forgets-log", "(persist_before_send"),
        (3, "calm.json --seed 1 --bug forgets-vote --set settle_within=1ms", "(progress"),
        (
            3,
            r#"calm.json --seed 1 --bug forgets-vote --set 'expect=[{"leader_within":"1ms"}]'"#,
            "expectation not met",
        ),
    ] {
        let _ = fs::remove_dir_all(folder.join("reports"));
        let line = format!("fuzz {run} --no-shrink");
        let text = assert_exit(code, &folder, &line);
        assert_has(&text, "known failure in 1 run");
        assert_has(line_after(&text, "FAIL "), heading);
        paste_suggested_entries(&folder, &text);
        assert_exit(0, &folder, &format!("run {run}"));
        // The capsule does not depend on the project file.
        assert_exit(code, &folder, line_after(&text, "  whitewater "));
    }
}

#[test]
fn known_violation_does_not_mask_the_same_violation_by_another_bug() {
    let folder = create_project("known-safety");
    paste_suggested_entries(&folder, &assert_exit(1, &folder, &format!("run {FORGETS_VOTE} --seed 152")));
    let text = assert_exit(1, &folder, "run campaign/small --bug votes-twice --seeds 20");
    assert_has(line_after(&text, "FAIL "), "(election_safety");
}

#[cfg(unix)]
#[test]
fn known_panic_matches_by_message_and_ranks_below_safety_violations() {
    // If node 1 times out first it panics. The others appoint themselves leader of term 1.
    let program = r#"while read -r line; do case "$line" in
        '{"hello"'*) echo '{"name":"a"}' ;;
        '{"start"'*) echo '{"effects":["set_election_timer"]}' ;;
        '{"timer":{"node":1,'*) echo '{"panic":"no '$1' 17"}' ;;
        '{"timer"'*) echo '{"state":{"role":"leader","term":1,"commit_index":0,"last_applied":0}}' ;;
        *) echo '{}' ;; esac; done"#;
    let folder = temp_dir_with("known-panic", &[("a.sh", program), ("calm.json", CALM_JSON)]);
    let run = |code, extra: &str| assert_exit(code, &folder, &format!("run calm.json {extra}"));
    let known = "--seed 1 --known-failure 'panicked: no entry #'";
    assert_has(&run(0, &format!("{known} --program 'sh a.sh entry'")), "1 with known failures");
    assert_has(
        &run(1, &format!("{known} --program 'sh a.sh snapshot'")),
        known.trim_start_matches("--seed 1"),
    );
    assert_has(line_after(&run(1, "--seeds 12 --program 'sh a.sh entry'"), "FAIL "), "(election_safety");
}

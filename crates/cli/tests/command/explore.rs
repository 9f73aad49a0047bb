//! `explore`: exhaustive search of a small cluster's schedules, with text and JSON output.

use crate::common::{cli_command, path_str, stderr, stdout, temp_dir, temp_dir_with, whitewater};
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::time::Duration;

fn explore(folder: &Path, extra: &[&str]) -> std::process::Output {
    whitewater(&[&["explore", "--progress", "none", "--report-dir", path_str(folder)], extra].concat())
}

#[test]
fn passing_search_reports_bounds_coverage_and_unmodelled_features() {
    let output = explore(&temp_dir("explore-holds"), &["--crashes", "0", "--requests", "0"]);
    assert_eq!((output.status.code(), stderr(&output)), (Some(0), String::new()));
    let printed = stdout(&output);
    for expected in [
        "Explored built-in Raft: 3 nodes with at most 2 election timeouts.",
        "2 elections won, commit index 2, 0 writes acknowledged",
        "Not modelled:\n  heartbeats",
        "Passed: every schedule is safe (1,308 states, ",
    ] {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
}

#[test]
fn violation_is_saved_as_a_replayable_capsule() {
    let folder = temp_dir("explore-violated");
    let output = explore(&folder, &["--bug", "votes-twice", "--crashes", "0", "--format", "json"]);
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
    let document: Value = serde_json::from_slice(&output.stdout).expect("it is one document");
    assert_eq!(
        (&document["outcome"], &document["length"], &document["exit"]),
        (&"violated".into(), &6.into(), &1.into())
    );
    let capsule = document["violations"][0]["capsule"].as_str().expect("it has a capsule");
    let replayed = whitewater(&["replay", capsule]);
    assert_eq!(replayed.status.code(), Some(1), "{}", stderr(&replayed));
    let output = explore(&folder, &["--bug", "votes-twice", "--crashes", "0"]);
    let printed = stdout(&output);
    for expected in [
        "built-in Raft (bug: votes-twice)",
        "Counterexample found after 6 events",
        "FAIL two leaders in one term (election_safety, §5.2)",
        "its second vote  breaks §5.2",
        "\n  whitewater replay ",
    ] {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
}

#[test]
fn stopped_search_resumes_from_its_checkpoint() {
    let folder = temp_dir("explore-stopped");
    let file = folder.join("half-way");
    let bounds = ["--crashes", "0", "--heartbeats", "1", "--save", path_str(&file)];
    let stopped = explore(&folder, &[&bounds[..], &["--for", "1ms"]].concat());
    assert_eq!((stopped.status.code(), file.exists()), (Some(3), true), "{}", stderr(&stopped));
    assert!(stdout(&stopped).contains("Incomplete: stopped after "), "{}", stdout(&stopped));
    let mismatched = explore(&folder, &["--save", path_str(&file)]);
    assert_eq!(mismatched.status.code(), Some(2));
    assert!(stderr(&mismatched).contains("a different cluster, bounds or system"), "{}", stderr(&mismatched));
    let resumed = explore(&folder, &bounds);
    assert_eq!((resumed.status.code(), file.exists()), (Some(0), false), "{}", stderr(&resumed));
    assert!(
        stdout(&resumed).contains("329,216 states") && stdout(&resumed).contains("resumed"),
        "{}",
        stdout(&resumed)
    );
}

#[test]
fn other_clusters_and_systems_can_be_explored() {
    let scenario = r#"{ "version": 1, "name": "pair", "about": "Two servers.", "nodes": 2, "run_for": "1s",
        "system": { "noraft": {} } }"#;
    let folder = temp_dir_with("explore-others", &[("pair.json", scenario)]);
    let file = folder.join("pair.json");
    let output = explore(&folder, &[path_str(&file), "--timeouts", "1"]);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let printed = stdout(&output);
    assert!(printed.contains("noraft: 2 nodes") && printed.contains("1 write acknowledged"), "{printed}");
    let invalid = explore(&folder, &["--memory", "much"]);
    assert_eq!(invalid.status.code(), Some(2));
    assert!(stderr(&invalid).contains("500MB or 8GB"), "{}", stderr(&invalid));
}

/// A program in which only n1 sets a timer. When it fires, the program runs the script `on-timer`.
const PROGRAM: &str = r#"echo start >>starts
while read -r line; do case $line in
    '{"hello"'*) echo '{"name":"toy"}' ;;
    '{"start":{"node":1'*) echo '{"effects":["set_election_timer"]}' ;;
    '{"timer"'*) . ./on-timer ;;
    *) echo '{}' ;;
esac; done"#;

/// A timer handler that becomes leader. It captures a snapshot under a name that is valid only once
/// per run.
const BECOME_LEADER: &str = r#"echo '{"effects":[{"capture":"first"}],'\
'"state":{"role":"leader","term":1,"commit_index":0,"last_applied":0}}'"#;

/// Explores [`PROGRAM`], and returns the JSON result and stderr.
fn explore_program(folder: &Path, on_timer: &str, extra: &[&str]) -> (Value, String) {
    fs::write(folder.join("toy.sh"), PROGRAM).expect("the folder is writable");
    fs::write(folder.join("on-timer"), on_timer).expect("the folder is writable");
    let mut command =
        cli_command(&["explore", "-j1", "--timeouts", "1", "--nodes", "2", "--format", "ndjson"]);
    let output =
        command.args(["--program", "sh toy.sh"]).args(extra).current_dir(folder).output().expect("it starts");
    let result: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    assert_eq!(result["exit"], output.status.code().expect("it exits"));
    (result, stderr(&output))
}

#[test]
fn a_program_passes_only_if_it_elects_a_leader() {
    let folder = temp_dir("explore-program");
    let (result, _) = explore_program(&folder, BECOME_LEADER, &[]);
    assert!(result["exit"] == 0 && result["reached"]["elections"] == 1, "{result}");
    assert_eq!(result["program"], "sh toy.sh");
    assert_eq!(result["not_modelled"][0], "duplicate messages (see --copies)");
    let (result, _) = explore_program(&folder, "echo {}", &[]);
    assert!(result["exit"] == 3 && result["outcome"] == "no_leader", "{result}");
}

#[test]
fn search_stops_when_the_external_program_first_exits() {
    let folder = temp_dir("explore-dies");
    let (result, _) = explore_program(&folder, "exit 1", &[]);
    assert!(result["exit"] == 1 && result["violations"][0]["property"] == "panicked", "{result}");
    assert!(fs::read_to_string(folder.join("starts")).unwrap().lines().count() <= 5);
}

#[test]
fn a_checkpoint_that_cannot_be_verified_restarts_the_search() {
    let folder = temp_dir("explore-changed");
    let (result, _) = explore_program(&folder, BECOME_LEADER, &["--save", "save", "--memory", "1MB"]);
    assert!(result["exit"] == 3 && result["outcome"] == "out_of_memory", "{result}");
    let saved = fs::read(folder.join("save")).unwrap();
    for (file, reason) in [
        (&saved[..], "behaviour of the system has changed"),
        (&saved[..saved.len() - 9], "damaged"),
        (b"whitewater exploration 1, version 0.1.0, 0123456789abcdef\n", "another version"),
    ] {
        fs::write(folder.join("save"), file).unwrap();
        let (result, warnings) = explore_program(&folder, "exit 1", &["--save", "save"]);
        assert!(result["exit"] == 1 && result["resumed"] == false, "{result}");
        assert!(warnings.contains(reason) && warnings.contains("restarting the search"), "{warnings}");
    }
}

#[test]
fn killed_search_resumes_and_bad_checkpoint_path_fails_early() {
    let folder = temp_dir("explore-killed");
    let long_search = |file| {
        let mut command = cli_command(&["explore", "-j1", "--timeouts", "9", "--save", file]);
        command.args(["--progress", "none"]).current_dir(&folder);
        command
    };
    let refused = long_search("missing/save").args(["--for", "1s"]).output().unwrap();
    assert_eq!((refused.status.code(), stdout(&refused)), (Some(74), String::new()));
    let mut child = long_search("save").args(["--for", "2m"]).spawn().unwrap();
    while !folder.join("save").exists() && child.try_wait().unwrap().is_none() {
        std::thread::sleep(Duration::from_millis(20));
    }
    child.kill().unwrap();
    assert_ne!(child.wait().unwrap().code(), Some(3), "the search ended before its first checkpoint");
    let resumed = long_search("save").args(["--for", "1ms"]).output().unwrap();
    assert!(stdout(&resumed).contains("resumed from a checkpoint"), "{resumed:?}");
}

#[test]
fn shorter_capsule_is_kept_while_it_still_reproduces() {
    let folder = temp_dir("explore-smaller");
    let capsule = |bug| {
        let output = explore(&folder, &["--bug", bug, "--crashes", "0", "--format", "json"]);
        let result: Value = serde_json::from_slice(&output.stdout).unwrap();
        result["violations"][0]["capsule"].as_str().unwrap().to_owned()
    };
    let file = capsule("half-is-a-majority-of-votes");
    let shortest = fs::read_to_string(&file).unwrap();
    assert_ne!(capsule("votes-twice"), file);
    assert_eq!(fs::read_to_string(&file).unwrap(), shortest);
    fs::write(&file, shortest.replace("half-is-a-majority-of-votes", "reads-locally")).unwrap();
    assert_eq!(capsule("votes-twice"), file);
}

//! Tests of `whitewater explore`, which exhaustively searches the schedules of a small cluster.

use crate::common::{cli_command, path_str, stderr, stdout, temp_dir, temp_dir_with, whitewater};
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::time::Duration;

fn run_explore(folder: &Path, extra_args: &[&str]) -> std::process::Output {
    whitewater(&[&["explore", "--progress", "none", "--report-dir", path_str(folder)], extra_args].concat())
}

#[test]
#[ignore = "slow"]
fn passing_exhaustive_search_prints_its_bounds_and_coverage() {
    let output = run_explore(&temp_dir("explore-holds"), &["--crashes", "0", "--requests", "0"]);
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
#[ignore = "slow"]
fn counterexample_is_saved_and_can_be_replayed() {
    let folder = temp_dir("explore-violated");
    let output = run_explore(&folder, &["--bug", "votes-twice", "--crashes", "0", "--format", "json"]);
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
    let document: Value = serde_json::from_slice(&output.stdout).expect("it is one document");
    assert_eq!(
        (&document["outcome"], &document["length"], &document["exit"]),
        (&"violated".into(), &6.into(), &1.into())
    );
    let capsule_path = document["violations"][0]["capsule"].as_str().expect("it has a capsule");
    let replay_output = whitewater(&["replay", capsule_path]);
    assert_eq!(replay_output.status.code(), Some(1), "{}", stderr(&replay_output));
    let output = run_explore(&folder, &["--bug", "votes-twice", "--crashes", "0"]);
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
#[ignore = "slow"]
fn stopped_search_resumes_from_its_checkpoint() {
    let folder = temp_dir("explore-stopped");
    let checkpoint_file = folder.join("half-way");
    let search_args = ["--crashes", "0", "--heartbeats", "1", "--save", path_str(&checkpoint_file)];
    let stopped_output = run_explore(&folder, &[&search_args[..], &["--for", "1ms"]].concat());
    assert_eq!(
        (stopped_output.status.code(), checkpoint_file.exists()),
        (Some(3), true),
        "{}",
        stderr(&stopped_output)
    );
    assert!(stdout(&stopped_output).contains("Incomplete: stopped after "), "{}", stdout(&stopped_output));
    let other_bounds_output = run_explore(&folder, &["--save", path_str(&checkpoint_file)]);
    assert_eq!(other_bounds_output.status.code(), Some(2));
    assert!(
        stderr(&other_bounds_output).contains("a different cluster, bounds or system"),
        "{}",
        stderr(&other_bounds_output)
    );
    let resumed_output = run_explore(&folder, &search_args);
    assert_eq!(
        (resumed_output.status.code(), checkpoint_file.exists()),
        (Some(0), false),
        "{}",
        stderr(&resumed_output)
    );
    assert!(
        stdout(&resumed_output).contains("329,216 states") && stdout(&resumed_output).contains("resumed"),
        "{}",
        stdout(&resumed_output)
    );
}

#[test]
#[ignore = "slow"]
fn exhaustive_search_takes_cluster_size_and_system_from_a_scenario_file() {
    let scenario = r#"{ "version": 1, "name": "pair", "about": "Two servers.", "nodes": 2, "run_for": "1s",
        "system": { "noraft": {} } }"#;
    let folder = temp_dir_with("explore-others", &[("pair.json", scenario)]);
    let file = folder.join("pair.json");
    let output = run_explore(&folder, &[path_str(&file), "--timeouts", "1"]);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    let printed = stdout(&output);
    assert!(printed.contains("noraft: 2 nodes") && printed.contains("1 write acknowledged"), "{printed}");
    let invalid_output = run_explore(&folder, &["--memory", "much"]);
    assert_eq!(invalid_output.status.code(), Some(2));
    assert!(stderr(&invalid_output).contains("500MB or 8GB"), "{}", stderr(&invalid_output));
}

/// A fake node program in which only n1 sets an election timer. When the timer fires, the program
/// runs the shell script in the file "on-timer".
const NODE_SCRIPT: &str = r#"echo start >>starts
while read -r line; do case $line in
    '{"hello"'*) echo '{"name":"toy"}' ;;
    '{"start":{"node":1'*) echo '{"effects":["set_election_timer"]}' ;;
    '{"timer"'*) . ./on-timer ;;
    *) echo '{}' ;;
esac; done"#;

/// An election timer handler with which the node declares itself leader. It also takes a snapshot
/// named "first". A snapshot name may be used only once per run.
const BECOME_LEADER_SCRIPT: &str = r#"echo '{"effects":[{"capture":"first"}],'\
'"state":{"role":"leader","term":1,"commit_index":0,"last_applied":0}}'"#;

/// Runs an exhaustive search of [`NODE_SCRIPT`] with `timer_handler` as its timer handler. Returns the JSON
/// result and stderr.
fn explore_program(folder: &Path, timer_handler: &str, extra_args: &[&str]) -> (Value, String) {
    fs::write(folder.join("toy.sh"), NODE_SCRIPT).expect("the folder is writable");
    fs::write(folder.join("on-timer"), timer_handler).expect("the folder is writable");
    let mut command =
        cli_command(&["explore", "-j1", "--timeouts", "1", "--nodes", "2", "--format", "ndjson"]);
    let output = command
        .args(["--program", "sh toy.sh"])
        .args(extra_args)
        .current_dir(folder)
        .output()
        .expect("it starts");
    let result: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    assert_eq!(result["exit"], output.status.code().expect("it exits"));
    (result, stderr(&output))
}

#[test]
#[ignore = "slow"]
fn exhaustive_search_of_an_external_program_fails_if_no_leader_is_elected() {
    let folder = temp_dir("explore-program");
    let (result, _) = explore_program(&folder, BECOME_LEADER_SCRIPT, &[]);
    assert!(result["exit"] == 0 && result["reached"]["elections"] == 1, "{result}");
    assert_eq!(result["program"], "sh toy.sh");
    assert_eq!(result["not_modelled"][0], "duplicate messages (see --copies)");
    let (result, _) = explore_program(&folder, "echo {}", &[]);
    assert!(result["exit"] == 3 && result["outcome"] == "no_leader", "{result}");
}

#[test]
#[ignore = "slow"]
fn search_stops_when_the_external_program_first_exits() {
    let folder = temp_dir("explore-dies");
    let (result, _) = explore_program(&folder, "exit 1", &[]);
    assert!(result["exit"] == 1 && result["violations"][0]["property"] == "panicked", "{result}");
    assert!(fs::read_to_string(folder.join("starts")).unwrap().lines().count() <= 5);
}

#[test]
#[ignore = "slow"]
fn a_checkpoint_that_cannot_be_verified_restarts_the_search() {
    let folder = temp_dir("explore-changed");
    let (result, _) = explore_program(&folder, BECOME_LEADER_SCRIPT, &["--save", "save", "--memory", "1MB"]);
    assert!(result["exit"] == 3 && result["outcome"] == "out_of_memory", "{result}");
    let saved_checkpoint = fs::read(folder.join("save")).unwrap();
    for (checkpoint, reason) in [
        (&saved_checkpoint[..], "behaviour of the system has changed"),
        (&saved_checkpoint[..saved_checkpoint.len() - 9], "damaged"),
        (b"whitewater exploration 1, version 0.1.0, 0123456789abcdef\n", "another version"),
    ] {
        fs::write(folder.join("save"), checkpoint).unwrap();
        let (result, warnings) = explore_program(&folder, "exit 1", &["--save", "save"]);
        assert!(result["exit"] == 1 && result["resumed"] == false, "{result}");
        assert!(warnings.contains(reason) && warnings.contains("restarting the search"), "{warnings}");
    }
}

#[test]
#[ignore = "slow"]
fn killed_search_resumes_from_its_periodic_checkpoint() {
    let folder = temp_dir("explore-killed");
    let long_search_command = |checkpoint_file| {
        let mut command = cli_command(&["explore", "-j1", "--timeouts", "9", "--save", checkpoint_file]);
        command.args(["--progress", "none"]).current_dir(&folder);
        command
    };
    let bad_path_output = long_search_command("missing/save").args(["--for", "1s"]).output().unwrap();
    assert_eq!((bad_path_output.status.code(), stdout(&bad_path_output)), (Some(74), String::new()));
    let mut child = long_search_command("save").args(["--for", "2m"]).spawn().unwrap();
    while !folder.join("save").exists() && child.try_wait().unwrap().is_none() {
        std::thread::sleep(Duration::from_millis(20));
    }
    child.kill().unwrap();
    assert_ne!(child.wait().unwrap().code(), Some(3), "the search ended before its first checkpoint");
    let resumed_output = long_search_command("save").args(["--for", "1ms"]).output().unwrap();
    assert!(stdout(&resumed_output).contains("resumed from a checkpoint"), "{resumed_output:?}");
}

#[test]
#[ignore = "slow"]
fn shorter_saved_counterexample_is_kept_while_it_still_reproduces() {
    let folder = temp_dir("explore-smaller");
    let saved_failure_for = |bug| {
        let output = run_explore(&folder, &["--bug", bug, "--crashes", "0", "--format", "json"]);
        let result: Value = serde_json::from_slice(&output.stdout).unwrap();
        result["violations"][0]["capsule"].as_str().unwrap().to_owned()
    };
    let file = saved_failure_for("half-is-a-majority-of-votes");
    let shortest_json = fs::read_to_string(&file).unwrap();
    assert_ne!(saved_failure_for("votes-twice"), file);
    assert_eq!(fs::read_to_string(&file).unwrap(), shortest_json);
    fs::write(&file, shortest_json.replace("half-is-a-majority-of-votes", "reads-locally")).unwrap();
    assert_eq!(saved_failure_for("votes-twice"), file);
}

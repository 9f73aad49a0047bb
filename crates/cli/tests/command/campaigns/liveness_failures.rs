//! Tests of liveness failures. A run that stops making progress is saved and shrunk like any other
//! failing run, but the exit code is 3 instead of 1.

use crate::common::{
    SCENARIOS_DIR, path_str, stderr, stdout, temp_dir, temp_dir_with, unwrapped, whitewater,
};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};

/// Arguments that select a seed range and a planted bug for which four runs stop making progress. Without the
/// waiver, three of them would first fail for a silent leader.
const LIVENESS_BUG_ARGS: [&str; 6] =
    ["--seeds", "1..26", "--bug", "gives-up-on-followers", "--waive", "stays_with_leader"];

const FAILURE_HEADING: &str = "FAIL cluster did not make progress (progress, §5.6)";

/// Fuzzes `campaign/small`. Returns the exit code and stdout.
fn fuzz_small_scenario(report_dir: &Path, extra_args: &[&str]) -> (Option<i32>, String) {
    let scenario_path = format!("{SCENARIOS_DIR}/campaign/small.json");
    let output =
        whitewater(&[&["fuzz", &scenario_path, "--report-dir", path_str(report_dir)], extra_args].concat());
    (output.status.code(), stdout(&output))
}

/// Returns the path of the only capsule (saved failing run) in the report folder.
fn only_saved_failure(report_dir: &Path) -> PathBuf {
    let files = fs::read_dir(report_dir.join("failures")).expect("there are failures").flatten();
    let mut files: Vec<PathBuf> = files.map(|file| file.path()).collect();
    assert_eq!(files.len(), 1, "{files:?}");
    files.remove(0)
}

#[test]
#[ignore = "slow"]
fn liveness_failure_is_shrunk_and_saved_for_replay() {
    let report_dir = temp_dir("stalls-fuzz");
    let (exit_code, printed) = fuzz_small_scenario(&report_dir, &[&LIVENESS_BUG_ARGS[..], &["-v"]].concat());
    assert_eq!(exit_code, Some(3), "{printed}");
    assert!(printed.contains(&format!("\n{FAILURE_HEADING}, 4 runs\n")), "{printed}");
    assert!(printed.contains("\n  Shrunk: ") && printed.contains("-> 1 fault"), "{printed}");
    assert_eq!(printed.matches("did not recover").count(), 1, "{printed}");
    assert!(!printed.contains("expectation not met"), "the kind says more:\n{printed}");
    let capsule_file = only_saved_failure(&report_dir);
    assert!(printed.contains(&format!("\n  whitewater replay {}\n", path_str(&capsule_file))), "{printed}");

    let replay_output = whitewater(&["replay", path_str(&capsule_file), "--exec", "g violation"]);
    assert_eq!(replay_output.status.code(), Some(3), "{}{}", stdout(&replay_output), stderr(&replay_output));
    let replay_text = stdout(&replay_output);
    assert!(
        replay_text.contains("Reproduced: progress after step ")
            && replay_text.contains(&format!("  {FAILURE_HEADING}\n")),
        "{replay_text}"
    );
    let why_output = whitewater(&["why", path_str(&capsule_file)]);
    assert_eq!(why_output.status.code(), Some(3));
    assert!(
        stdout(&why_output).contains("fault injection ends (running: n1 and n2)"),
        "{}",
        stdout(&why_output)
    );
    let run_output = whitewater(&["run", path_str(&capsule_file)]);
    assert_eq!(run_output.status.code(), Some(0), "{}", stdout(&run_output));
    assert!(stdout(&run_output).contains("violates progress, as expected"), "{}", stdout(&run_output));

    let mut scenario: Value = serde_json::from_str(&fs::read_to_string(&capsule_file).unwrap()).unwrap();
    scenario.as_object_mut().unwrap().remove("found");
    scenario["expect"] = serde_json::json!([{ "violates": "progress" }]);
    let expects_violation_file = report_dir.join("expected.json");
    fs::write(&expects_violation_file, scenario.to_string()).unwrap();
    let explanation = stdout(&whitewater(&["why", path_str(&expects_violation_file)]));
    assert!(
        explanation.contains(&format!(")\n{FAILURE_HEADING}\n"))
            && explanation.contains("fault injection ends"),
        "it is explained as well: {explanation}"
    );

    let (exit_code, printed) =
        fuzz_small_scenario(&report_dir, &[&["--seeds", "1"], &LIVENESS_BUG_ARGS[2..]].concat());
    assert_eq!(exit_code, Some(3), "it fails as ever: {printed}");
    let fixed_json = fs::read_to_string(&capsule_file)
        .expect("it is there")
        .replace(", \"bug\": \"gives-up-on-followers\"", "");
    fs::write(&capsule_file, fixed_json).expect("it can be written");
    assert_eq!(whitewater(&["replay", path_str(&capsule_file)]).status.code(), Some(5));
    assert_eq!(
        whitewater(&["run", path_str(&capsule_file)]).status.code(),
        Some(3),
        "nothing is violated any more"
    );
}

#[test]
#[ignore = "slow"]
fn end_of_run_expectation_is_not_checked_after_a_liveness_failure() {
    let report_dir = temp_dir("stalls-finally");
    let finally_args = ["--no-shrink", "--set", r#"expect=[{"finally": "logs equal"}]"#];
    let (exit_code, printed) =
        fuzz_small_scenario(&report_dir, &[&LIVENESS_BUG_ARGS[..], &finally_args].concat());
    assert_eq!(exit_code, Some(3), "{printed}");
    assert!(printed.contains(&format!("\n{FAILURE_HEADING}, 4 runs\n")), "{printed}");
    assert!(
        !printed.contains("logs equal") && !printed.contains("expectation not met"),
        "it is told once:\n{printed}"
    );
}

#[test]
#[ignore = "slow"]
fn liveness_failure_appears_in_json_and_junit_reports() {
    let report_dir = temp_dir("stalls-json");
    let (exit_code, printed) = fuzz_small_scenario(
        &report_dir,
        &[&LIVENESS_BUG_ARGS[..], &["--no-shrink", "--format", "json"]].concat(),
    );
    assert_eq!(exit_code, Some(3), "{printed}");
    let document: Value = serde_json::from_str(&printed).expect("it is JSON");
    let failure_kinds = document["kinds"].as_array().expect("there are kinds");
    assert_eq!(failure_kinds.len(), 1, "{failure_kinds:?}");
    assert_eq!((&failure_kinds[0]["property"], &failure_kinds[0]["runs"]), (&"progress".into(), &4.into()));
    let junit = fs::read_to_string(report_dir.join("latest/junit.xml")).expect("it is there");
    assert!(junit.contains("unmet") && junit.contains("progress"), "{junit}");
    let output = whitewater(&["shrink", path_str(&only_saved_failure(&report_dir)), "--budget", "500000"]);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    assert!(stdout(&output).contains("  Shrunk: "), "{}", stdout(&output));
}

#[test]
#[ignore = "slow"]
fn fuzzing_finds_the_membership_change_deadlock_in_the_noraft_library() {
    let report_dir = temp_dir("stalls-noraft");
    let fuzz_args = ["fuzz", "campaign/membership", "--system", "noraft", "--seeds", "295..295", "-v"];
    let output = whitewater(&[&fuzz_args[..], &["--report-dir", path_str(&report_dir)]].concat());
    let printed = stdout(&output);
    assert_eq!(output.status.code(), Some(3), "{printed}");
    for expected in
        ["5 -> 2 nodes", "(voters {n2}), which removes it", "steps down", "still uses joint voters"]
    {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
    // Long event descriptions wrap in the output. Join their continuation lines.
    let unwrapped_text = printed.replace(&format!("\n{:20}", ""), "");
    let blamed_step_lines: Vec<&str> =
        unwrapped_text.lines().filter(|line| line.contains("breaks")).collect();
    assert!(
        matches!(blamed_step_lines[..], [line] if line.contains("times out and starts no election")),
        "{printed}"
    );
}

/// After a node's disk is wiped, the leader's match index for that node still covers the lost
/// entries, so the leader never resends them.
#[test]
#[ignore = "slow"]
fn wiped_node_that_never_catches_up_is_not_a_liveness_failure() {
    let scenario = r#"{ "version": 1, "name": "emptied", "about": "n3 loses its disk and comes back.",
        "beyond_raft": true, "nodes": 3, "seed": 1, "seeds": "fixed", "run_for": "2s", "network": { "latency": "1ms" },
        "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "when": "n1.role == leader", "after": "10ms", "do": { "request": { "node": "n1", "count": 10 } } },
            { "when": "n3.commit >= 11", "after": "10ms", "do": { "wipe": { "node": "n3" } } },
            { "at": "300ms", "do": { "restart": { "node": "n3" } } }] }"#;
    let file = temp_dir_with("stalls-emptied", &[("emptied.json", scenario)]).join("emptied.json");
    let output = whitewater(&["run", path_str(&file)]);
    let printed = stdout(&output);
    assert_eq!(output.status.code(), Some(0), "{printed}");
    let expected_note = "a wipe erased the log of n3, and a leader need not resend acknowledged entries; \
                  leader n1 completes new requests but n3 did not catch up";
    assert!(unwrapped(&printed).contains(expected_note), "{printed}");
}

#[test]
#[ignore = "slow"]
fn explanation_of_a_stall_names_the_links_that_still_drop_messages() {
    let scenario = r#"{
        "version": 1, "name": "mute", "about": "No message from n3 arrives.", "nodes": 3, "run_for": "1s",
        "clients": [{ "count": 1, "every": "50ms" }],
        "timeline": [{ "at": "0s", "do": { "drop": { "from": "n3" } }, "standing": true }]
    }"#;
    let file = temp_dir_with("stalls-lasting-drop", &[("mute.json", scenario)]).join("mute.json");
    let printed = stdout(&whitewater(&["why", path_str(&file), "--bug", "waits-for-everybody"]));
    assert!(printed.contains("the scenario keeps dropping messages from n3 to n1"), "{printed}");
}

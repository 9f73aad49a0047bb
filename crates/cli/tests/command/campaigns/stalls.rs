//! Liveness failures: they produce a capsule like any other failure, but exit with 3.

use crate::common::{SCENARIOS, path_str, stderr, stdout, temp_dir, temp_dir_with, whitewater};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};

/// Seeds and a planted bug with which four runs stall.
const STALL_ARGS: [&str; 4] = ["--seeds", "1..26", "--bug", "gives-up-on-followers"];

const HEADING: &str = "FAIL cluster did not make progress (progress, §5.6)";

/// Fuzzes `campaign/small`. Returns the exit code and stdout.
fn fuzz(reports: &Path, extra: &[&str]) -> (Option<i32>, String) {
    let small = format!("{SCENARIOS}/campaign/small.json");
    let output = whitewater(&[&["fuzz", &small, "--report-dir", path_str(reports)], extra].concat());
    (output.status.code(), stdout(&output))
}

/// The path of the campaign's only capsule.
fn only_capsule(reports: &Path) -> PathBuf {
    let files = fs::read_dir(reports.join("failures")).expect("there are failures").flatten();
    let mut files: Vec<PathBuf> = files.map(|file| file.path()).collect();
    assert_eq!(files.len(), 1, "{files:?}");
    files.remove(0)
}

#[test]
fn liveness_failure_is_shrunk_and_saved_as_a_capsule() {
    let reports = temp_dir("stalls-fuzz");
    let (exit, printed) = fuzz(&reports, &[&STALL_ARGS[..], &["-v"]].concat());
    assert_eq!(exit, Some(3), "{printed}");
    assert!(printed.contains(&format!("\n{HEADING}, 4 runs\n")), "{printed}");
    assert!(printed.contains("\n  Shrunk: ") && printed.contains("-> 1 fault"), "{printed}");
    assert_eq!(printed.matches("did not recover").count(), 1, "{printed}");
    assert!(!printed.contains("expectation not met"), "the kind says more:\n{printed}");
    let capsule = only_capsule(&reports);
    assert!(printed.contains(&format!("\n  whitewater replay {}\n", path_str(&capsule))), "{printed}");

    let replay = whitewater(&["replay", path_str(&capsule), "--exec", "g violation"]);
    assert_eq!(replay.status.code(), Some(3), "{}{}", stdout(&replay), stderr(&replay));
    let replayed = stdout(&replay);
    assert!(
        replayed.contains("Reproduced: progress at step ") && replayed.contains(&format!("  {HEADING}\n")),
        "{replayed}"
    );
    let why_output = whitewater(&["why", path_str(&capsule)]);
    assert_eq!(why_output.status.code(), Some(3));
    assert!(
        stdout(&why_output).contains("fault injection ends (running: n1, n2 and n3)"),
        "{}",
        stdout(&why_output)
    );
    let run = whitewater(&["run", path_str(&capsule)]);
    assert_eq!(run.status.code(), Some(0), "{}", stdout(&run));
    assert!(stdout(&run).contains("violates progress, as expected"), "{}", stdout(&run));

    let mut scenario: Value = serde_json::from_str(&fs::read_to_string(&capsule).unwrap()).unwrap();
    scenario.as_object_mut().unwrap().remove("found");
    scenario["expect"] = serde_json::json!([{ "violates": "progress" }]);
    let expected = reports.join("expected.json");
    fs::write(&expected, scenario.to_string()).unwrap();
    let explanation = stdout(&whitewater(&["why", path_str(&expected)]));
    assert!(
        explanation.contains(&format!(")\n{HEADING}\n")) && explanation.contains("fault injection ends"),
        "it is explained as well: {explanation}"
    );

    let (exit, printed) = fuzz(&reports, &["--seeds", "1", STALL_ARGS[2], STALL_ARGS[3]]);
    assert_eq!(exit, Some(3), "it fails as ever: {printed}");
    let without_bug = fs::read_to_string(&capsule)
        .expect("it is there")
        .replace(", \"bug\": \"gives-up-on-followers\"", "");
    fs::write(&capsule, without_bug).expect("it can be written");
    assert_eq!(whitewater(&["replay", path_str(&capsule)]).status.code(), Some(5));
    assert_eq!(
        whitewater(&["run", path_str(&capsule)]).status.code(),
        Some(3),
        "nothing is violated any more"
    );
}

#[test]
fn finally_expectation_is_not_checked_when_the_cluster_stalls() {
    let reports = temp_dir("stalls-finally");
    let finally = ["--no-shrink", "--set", r#"expect=[{"finally": "logs equal"}]"#];
    let (exit, printed) = fuzz(&reports, &[&STALL_ARGS[..], &finally].concat());
    assert_eq!(exit, Some(3), "{printed}");
    assert!(printed.contains(&format!("\n{HEADING}, 4 runs\n")), "{printed}");
    assert!(
        !printed.contains("logs equal") && !printed.contains("expectation not met"),
        "it is told once:\n{printed}"
    );
}

#[test]
fn liveness_failure_appears_in_json_and_junit_and_can_be_shrunk() {
    let reports = temp_dir("stalls-json");
    let (exit, printed) = fuzz(&reports, &[&STALL_ARGS[..], &["--no-shrink", "--format", "json"]].concat());
    assert_eq!(exit, Some(3), "{printed}");
    let document: Value = serde_json::from_str(&printed).expect("it is JSON");
    let kinds = document["kinds"].as_array().expect("there are kinds");
    assert_eq!(kinds.len(), 1, "{kinds:?}");
    assert_eq!((&kinds[0]["property"], &kinds[0]["runs"]), (&"progress".into(), &4.into()));
    let junit = fs::read_to_string(reports.join("latest/junit.xml")).expect("it is there");
    assert!(junit.contains("unmet") && junit.contains("progress"), "{junit}");
    let output = whitewater(&["shrink", path_str(&only_capsule(&reports)), "--budget", "500000"]);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    assert!(stdout(&output).contains("  Shrunk: "), "{}", stdout(&output));
}

#[test]
fn the_membership_deadlock_of_noraft_is_found_shrunk_and_explained() {
    let reports = temp_dir("stalls-noraft");
    let campaign = ["fuzz", "campaign/membership", "--system", "noraft", "--seeds", "295..295", "-v"];
    let output = whitewater(&[&campaign[..], &["--report-dir", path_str(&reports)]].concat());
    let printed = stdout(&output);
    assert_eq!(output.status.code(), Some(3), "{printed}");
    for expected in
        ["5 -> 2 nodes", "(voters {n1}), which removes it", "steps down", "still uses joint voters"]
    {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
    // Join the continuation lines of wrapped events.
    let rows = printed.replace(&format!("\n{:20}", ""), "");
    let blamed: Vec<&str> = rows.lines().filter(|line| line.contains("breaks")).collect();
    assert!(matches!(blamed[..], [line] if line.contains("times out and starts no election")), "{printed}");
}

/// The leader believes that the wiped node still has every entry, and never resends them.
#[test]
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
    let note = "a wipe erased the log of n3, and a leader need not resend acknowledged entries; \
                  leader n1 completes new requests but n3 did not catch up";
    assert!(printed.contains(note), "{printed}");
}

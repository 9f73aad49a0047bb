//! A cluster that does not get on: a failure with a capsule like any other, only that it ends with 3.

use crate::common::{SCENARIOS, folder, folder_with, stderr, stdout, text, whitewater};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};

/// A bug that stalls four of these runs.
const CAMPAIGN: [&str; 4] = ["--seeds", "1..26", "--bug", "gives-up-on-followers"];

const HEADING: &str = "FAIL cluster did not make progress (progress, §5.6)";

/// Fuzzes the small campaign with the bug; gives the exit and the results.
fn fuzz(reports: &Path, more: &[&str]) -> (Option<i32>, String) {
    let small = format!("{SCENARIOS}/campaign/small.json");
    let output = whitewater(&[&["fuzz", &small, "--report-dir", text(reports)], more].concat());
    (output.status.code(), stdout(&output))
}

/// The only capsule of a campaign.
fn capsule(reports: &Path) -> PathBuf {
    let files = fs::read_dir(reports.join("failures")).expect("there are failures").flatten();
    let mut files: Vec<PathBuf> = files.map(|file| file.path()).collect();
    assert_eq!(files.len(), 1, "{files:?}");
    files.remove(0)
}

#[test]
fn a_stall_is_a_kind_of_failure_with_a_capsule_that_is_made_smaller() {
    let reports = folder("stalls-fuzz");
    let (exit, said) = fuzz(&reports, &[&CAMPAIGN[..], &["-v"]].concat());
    assert_eq!(exit, Some(3), "{said}");
    assert!(said.contains(&format!("\n{HEADING}, 4 runs\n")), "{said}");
    assert!(said.contains("\n  Shrunk: ") && said.contains("-> 1 fault"), "{said}");
    assert_eq!(said.matches("did not recover").count(), 1, "{said}");
    assert!(!said.contains("expectation not met"), "the kind says more:\n{said}");
    let capsule = capsule(&reports);
    assert!(said.contains(&format!("\n  whitewater replay {}\n", text(&capsule))), "{said}");

    let again = whitewater(&["replay", text(&capsule), "--exec", "g violation"]);
    assert_eq!(again.status.code(), Some(3), "{}{}", stdout(&again), stderr(&again));
    let told = stdout(&again);
    assert!(
        told.contains("Reproduced: progress at step ") && told.contains(&format!("  {HEADING}\n")),
        "{told}"
    );
    let why = whitewater(&["why", text(&capsule)]);
    assert_eq!(why.status.code(), Some(3));
    assert!(stdout(&why).contains("fault injection ends (running: n1, n2 and n3)"), "{}", stdout(&why));
    let run = whitewater(&["run", text(&capsule)]);
    assert_eq!(run.status.code(), Some(0), "{}", stdout(&run));
    assert!(stdout(&run).contains("violates progress, as expected"), "{}", stdout(&run));

    let mut scenario: Value = serde_json::from_str(&fs::read_to_string(&capsule).unwrap()).unwrap();
    scenario.as_object_mut().unwrap().remove("found");
    scenario["expect"] = serde_json::json!([{ "violates": "progress" }]);
    let expected = reports.join("expected.json");
    fs::write(&expected, scenario.to_string()).unwrap();
    let why = stdout(&whitewater(&["why", text(&expected)]));
    assert!(
        why.contains(&format!(")\n{HEADING}\n")) && why.contains("fault injection ends"),
        "it is explained as well: {why}"
    );

    let (exit, said) = fuzz(&reports, &["--seeds", "1", CAMPAIGN[2], CAMPAIGN[3]]);
    assert_eq!(exit, Some(3), "it fails as ever: {said}");
    let mended = fs::read_to_string(&capsule)
        .expect("it is there")
        .replace(", \"bug\": \"gives-up-on-followers\"", "");
    fs::write(&capsule, mended).expect("it can be written");
    assert_eq!(whitewater(&["replay", text(&capsule)]).status.code(), Some(5));
    assert_eq!(whitewater(&["run", text(&capsule)]).status.code(), Some(3), "nothing is violated any more");
}

#[test]
fn what_a_cluster_should_have_settled_to_is_not_judged_when_it_stalls() {
    let reports = folder("stalls-finally");
    let finally = ["--no-shrink", "--set", r#"expect=[{"finally": "logs equal"}]"#];
    let (exit, said) = fuzz(&reports, &[&CAMPAIGN[..], &finally].concat());
    assert_eq!(exit, Some(3), "{said}");
    assert!(said.contains(&format!("\n{HEADING}, 4 runs\n")), "{said}");
    assert!(
        !said.contains("logs equal") && !said.contains("expectation not met"),
        "it is told once:\n{said}"
    );
}

#[test]
fn programs_are_told_of_a_stall_as_of_any_kind() {
    let reports = folder("stalls-json");
    let (exit, said) = fuzz(&reports, &[&CAMPAIGN[..], &["--no-shrink", "--format", "json"]].concat());
    assert_eq!(exit, Some(3), "{said}");
    let told: Value = serde_json::from_str(&said).expect("it is JSON");
    let kinds = told["kinds"].as_array().expect("there are kinds");
    assert_eq!(kinds.len(), 1, "{kinds:?}");
    assert_eq!((&kinds[0]["property"], &kinds[0]["runs"]), (&"progress".into(), &4.into()));
    let junit = fs::read_to_string(reports.join("latest/junit.xml")).expect("it is there");
    assert!(junit.contains("unmet") && junit.contains("progress"), "{junit}");
    let output = whitewater(&["shrink", text(&capsule(&reports)), "--budget", "500000"]);
    assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    assert!(stdout(&output).contains("  Shrunk: "), "{}", stdout(&output));
}

#[test]
fn the_membership_deadlock_of_noraft_is_found_shrunk_and_explained() {
    let reports = folder("stalls-noraft");
    let campaign = ["fuzz", "campaign/membership", "--system", "noraft", "--seeds", "295..295", "-v"];
    let output = whitewater(&[&campaign[..], &["--report-dir", text(&reports)]].concat());
    let said = stdout(&output);
    assert_eq!(output.status.code(), Some(3), "{said}");
    for part in ["5 -> 2 nodes", "(voters {n1}), which removes it", "steps down", "still uses joint voters"] {
        assert!(said.contains(part), "{part}: {said}");
    }
    // A wrapped event continues below its column.
    let rows = said.replace(&format!("\n{:20}", ""), "");
    let blamed: Vec<&str> = rows.lines().filter(|line| line.contains("breaks")).collect();
    assert!(matches!(blamed[..], [line] if line.contains("times out and starts no election")), "{said}");
}

/// The leader believes that the emptied server holds everything, and never sends it again.
#[test]
fn a_cluster_that_goes_on_without_an_emptied_disk_is_not_said_to_stand_still() {
    let story = r#"{ "version": 1, "name": "emptied", "about": "n3 loses its disk and comes back.",
        "beyond_raft": true, "nodes": 3, "seed": 1, "seeds": "fixed", "run_for": "2s", "network": { "latency": "1ms" },
        "timeline": [
            { "at": "10ms", "do": { "timeout": { "node": "n1" } } },
            { "when": "n1.role == leader", "after": "10ms", "do": { "request": { "node": "n1", "count": 10 } } },
            { "when": "n3.commit >= 11", "after": "10ms", "do": { "wipe": { "node": "n3" } } },
            { "at": "300ms", "do": { "restart": { "node": "n3" } } }] }"#;
    let file = folder_with("stalls-emptied", &[("emptied.json", story)]).join("emptied.json");
    let output = whitewater(&["run", text(&file)]);
    let said = stdout(&output);
    assert_eq!(output.status.code(), Some(0), "{said}");
    let remark = "a wipe erased the log of n3, and a leader need not resend acknowledged entries; \
                  leader n1 completes new requests but n3 did not catch up";
    assert!(said.contains(remark), "{said}");
}

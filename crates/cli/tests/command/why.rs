//! `why`: explaining a capsule, a capsule that does not reproduce, and a run of a scenario.

use crate::common::{SCENARIOS, path_str, stderr, stdout, temp_dir, temp_dir_with, whitewater};
use crate::replay::figure_8_capsule;
use serde_json::Value;
use whitewater_sim::run::Settings;

/// The marker on the blamed step of Figure 8.
const BLAME_MARKER: &str = "breaks §5.4.2";

#[test]
fn why_explains_a_capsule_and_ends_with_the_replay_command() {
    let capsule = figure_8_capsule(Settings::default()).write("why", |_| ());
    let output = whitewater(&["why", path_str(&capsule)]);
    let printed = stdout(&output);
    assert_eq!((output.status.code(), stderr(&output)), (Some(1), String::new()), "{printed}");
    assert!(
        printed.starts_with("System: built-in Raft (bug: commits-older-term)\nFAIL leader is missing")
            && printed.contains("\n  step  time  node  event\n")
            && printed.contains(BLAME_MARKER),
        "{printed}"
    );
    assert!(printed.lines().count() <= 20, "{printed}");
    let last_line = printed.lines().last().unwrap();
    assert!(last_line.starts_with("  whitewater replay "), "{last_line}");
}

#[test]
fn why_reports_first_that_a_capsule_does_not_reproduce() {
    let capsule = figure_8_capsule(Settings::default()).write("why-other", |found| found.digest ^= 1);
    let output = whitewater(&["why", path_str(&capsule)]);
    let printed = stdout(&output);
    assert_eq!(output.status.code(), Some(5), "{printed}");
    assert!(
        printed.starts_with("Not reproduced: this run differs from the recorded one")
            && printed.contains(BLAME_MARKER)
    );
    for flags in [["--seed", "3"], ["--set", "nodes=5"]] {
        let output = whitewater(&[&["why", path_str(&capsule)], &flags[..]].concat());
        assert_eq!(output.status.code(), Some(2));
        assert!(stderr(&output).contains("a capsule records one run"), "{}", stderr(&output));
    }
}

#[test]
fn why_explains_a_run_of_a_scenario() {
    let figure_8 = format!("{SCENARIOS}/paper/figure-8.json");
    let json = whitewater(&["why", &figure_8, "--bug", "commits-older-term", "--format", "json"]);
    assert_eq!(json.status.code(), Some(1));
    let document: Value = serde_json::from_str(&stdout(&json)).expect("it is JSON");
    assert_eq!(
        (&document["format"], &document["property"]),
        (&"whitewater/why".into(), &"leader_completeness".into())
    );
    let is_blamed =
        |line: &&Value| line["broken"] == true && line["section"] == "§5.4.2" && line["node"] == "n1";
    assert_eq!(
        document["why"].as_array().expect("there are lines").iter().filter(is_blamed).count(),
        1,
        "{document}"
    );
    let passing = whitewater(&["why", &figure_8]);
    assert_eq!(passing.status.code(), Some(0));
    assert!(
        stdout(&passing).starts_with("System: built-in Raft\nSeed 8 passed: no violation in "),
        "{}",
        stdout(&passing)
    );
    let unknown = whitewater(&["why", &figure_8, "--system", "nobodys"]);
    assert_eq!(unknown.status.code(), Some(2));
    assert!(stderr(&unknown).contains("unknown system `nobodys`"), "{}", stderr(&unknown));
}

#[test]
fn why_applies_set_overrides_and_prints_them_in_the_rerun_command() {
    let small = format!("{SCENARIOS}/campaign/small.json");
    let args = ["why", &small, "--bug", "half-is-a-majority-of-votes", "--seed", "3", "--set", "nodes=4"];
    let (output, without_set) = (whitewater(&args), whitewater(&args[..6]));
    assert_eq!(output.status.code(), Some(1), "{}", stdout(&output));
    assert_ne!(stdout(&output), stdout(&without_set), "{}", stderr(&output));
    let last_line = stdout(&output).lines().last().unwrap().to_owned();
    assert!(last_line.contains(" --set nodes=4") && last_line.contains(" --seed 3"), "{last_line}");
}

#[test]
fn fuzz_why_and_replay_agree_on_steps_and_why_lists_required_faults() {
    let reports = temp_dir("why-needs");
    let small = format!("{SCENARIOS}/campaign/small.json");
    let bug = ["--bug", "truncates-matching"];
    let fuzz_args = ["--seeds", "6..6", "--report-dir", path_str(&reports)];
    let printed = stdout(&whitewater(&[&["fuzz", &small], &bug[..], &fuzz_args[..]].concat()));
    let step_rows = |text: &str| -> Vec<String> {
        let rows = text.lines().skip_while(|line| !line.ends_with("node  event")).skip(1);
        rows.take_while(|line| line.starts_with("   ")).map(str::to_owned).collect()
    };
    assert!(printed.contains("(acknowledged_means_kept") && step_rows(&printed).len() >= 3, "{printed}");
    let replay_args =
        printed.lines().rev().find_map(|line| line.strip_prefix("  whitewater replay ")).expect(&printed);
    let capsule = replay_args.trim_end_matches(" --trace short");
    let [why, replay] = ["why", "replay"].map(|command| stdout(&whitewater(&[command, capsule])));
    assert_eq!([step_rows(&why), step_rows(&replay)], [step_rows(&printed), step_rows(&printed)]);
    let json = stdout(&whitewater(&["why", capsule, "--format", "json"]));
    let document: Value = serde_json::from_str(&json).expect("it is JSON");
    let required_faults = document["needs"].as_array().expect("it was tried");
    assert!(
        required_faults.len() == 1
            && why.contains(&format!("needs: {}\n", required_faults[0].as_str().unwrap())),
        "{json}"
    );
}

#[test]
fn missed_bound_fails_in_why_and_the_debugger_as_in_run() {
    let scenario = r#"{ "version": 1, "name": "outage", "about": "Both followers are down for a while.", "nodes": 3,
        "run_for": "2s", "clients": [{ "count": 1, "every": "50ms" }], "measure": ["unavailability"],
        "timeline": [{ "at": "1s", "do": { "crash": { "node": ["n2", "n3"] } }, "for": "500ms" }],
        "expect": [{ "measured": { "what": "unavailability", "percent": 100, "at_most": "200ms" } }] }"#;
    let file = temp_dir_with("why-bound", &[("outage.json", scenario)]).join("outage.json");
    assert_eq!(whitewater(&["run", path_str(&file), "--seed", "1"]).status.code(), Some(3));
    for command in [&["why"][..], &["replay", "--exec", "why"]] {
        let output = whitewater(&[command, &[path_str(&file), "--seed", "1"]].concat());
        let printed = stdout(&output);
        assert_eq!(output.status.code(), Some(3), "{printed}");
        assert!(
            printed.contains("expected unavailability p100") && printed.contains("no client receives"),
            "{printed}"
        );
    }
}

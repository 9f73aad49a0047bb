//! Tests of `whitewater why`, which explains a failure step by step. Its input is either a capsule
//! (saved failing run) or a scenario.

use crate::common::{SCENARIOS_DIR, path_str, stderr, stdout, temp_dir, temp_dir_with, whitewater};
use crate::replay::figure_8_failure;
use serde_json::Value;
use whitewater_sim::run::Settings;

/// The text with which the explanation of Figure 8 labels the step that breaks the commit rule.
const BROKEN_RULE_LABEL: &str = "breaks §5.4.2";

#[test]
#[ignore = "slow"]
fn explanation_of_a_saved_failure_ends_with_the_replay_command() {
    let capsule_file = figure_8_failure(Settings::default()).write("why", |_| ());
    let output = whitewater(&["why", path_str(&capsule_file)]);
    let printed = stdout(&output);
    assert_eq!((output.status.code(), stderr(&output)), (Some(1), String::new()), "{printed}");
    assert!(
        printed.starts_with("System: built-in Raft (bug: commits-older-term)\nFAIL leader is missing")
            && printed.contains("\n  step  time  node  event\n")
            && printed.contains(BROKEN_RULE_LABEL),
        "{printed}"
    );
    assert!(printed.lines().count() <= 20, "{printed}");
    let last_line = printed.lines().last().unwrap();
    assert!(last_line.starts_with("  whitewater replay "), "{last_line}");
}

#[test]
#[ignore = "slow"]
fn explanation_starts_with_a_warning_if_the_failure_does_not_reproduce() {
    let capsule_file =
        figure_8_failure(Settings::default()).write("why-other", |failure| failure.digest ^= 1);
    let output = whitewater(&["why", path_str(&capsule_file)]);
    let printed = stdout(&output);
    assert_eq!(output.status.code(), Some(5), "{printed}");
    assert!(
        printed.starts_with("Not reproduced: this run differs from the recorded one")
            && printed.contains(BROKEN_RULE_LABEL)
    );
    for flags in [["--seed", "3"], ["--set", "nodes=5"]] {
        let output = whitewater(&[&["why", path_str(&capsule_file)], &flags[..]].concat());
        assert_eq!(output.status.code(), Some(2));
        assert!(stderr(&output).contains("a capsule records one run"), "{}", stderr(&output));
    }
}

#[test]
#[ignore = "slow"]
fn explanation_of_figure_8_identifies_the_step_that_breaks_the_commit_rule() {
    let figure_8 = format!("{SCENARIOS_DIR}/paper/figure-8.json");
    let json_output = whitewater(&["why", &figure_8, "--bug", "commits-older-term", "--format", "json"]);
    assert_eq!(json_output.status.code(), Some(1));
    let document: Value = serde_json::from_str(&stdout(&json_output)).expect("it is JSON");
    assert_eq!(
        (&document["format"], &document["property"]),
        (&"whitewater/why".into(), &"leader_completeness".into())
    );
    let breaks_commit_rule =
        |line: &&Value| line["broken"] == true && line["section"] == "§5.4.2" && line["node"] == "n1";
    assert_eq!(
        document["why"].as_array().expect("there are lines").iter().filter(breaks_commit_rule).count(),
        1,
        "{document}"
    );
    let passing_output = whitewater(&["why", &figure_8]);
    assert_eq!(passing_output.status.code(), Some(0));
    assert!(
        stdout(&passing_output).starts_with("System: built-in Raft\nSeed 8 passed: no violation in "),
        "{}",
        stdout(&passing_output)
    );
    let unknown_system_output = whitewater(&["why", &figure_8, "--system", "nobodys"]);
    assert_eq!(unknown_system_output.status.code(), Some(2));
    assert!(
        stderr(&unknown_system_output).contains("unknown system `nobodys`"),
        "{}",
        stderr(&unknown_system_output)
    );
}

#[test]
#[ignore = "slow"]
fn explanation_applies_scenario_overrides_given_on_the_command_line() {
    let scenario_path = format!("{SCENARIOS_DIR}/campaign/small.json");
    let args =
        ["why", &scenario_path, "--bug", "half-is-a-majority-of-votes", "--seed", "3", "--set", "nodes=4"];
    let (output, output_without_override) = (whitewater(&args), whitewater(&args[..6]));
    assert_eq!(output.status.code(), Some(1), "{}", stdout(&output));
    assert_ne!(stdout(&output), stdout(&output_without_override), "{}", stderr(&output));
    let last_line = stdout(&output).lines().last().unwrap().to_owned();
    assert!(last_line.contains(" --set nodes=4") && last_line.contains(" --seed 3"), "{last_line}");
}

#[test]
#[ignore = "slow"]
fn all_subcommands_explain_a_failure_with_the_same_steps() {
    let report_dir = temp_dir("why-needs");
    let scenario_path = format!("{SCENARIOS_DIR}/campaign/small.json");
    let bug_args = ["--bug", "truncates-matching"];
    let fuzz_args = ["--seeds", "6..6", "--report-dir", path_str(&report_dir)];
    let printed = stdout(&whitewater(&[&["fuzz", &scenario_path], &bug_args[..], &fuzz_args[..]].concat()));
    let step_rows = |text: &str| -> Vec<String> {
        let rows = text.lines().skip_while(|line| !line.ends_with("node  event")).skip(1);
        rows.take_while(|line| line.starts_with("   ")).map(str::to_owned).collect()
    };
    assert!(printed.contains("(acknowledged_means_kept") && step_rows(&printed).len() >= 3, "{printed}");
    let replay_args =
        printed.lines().rev().find_map(|line| line.strip_prefix("  whitewater replay ")).expect(&printed);
    let capsule_file = replay_args.trim_end_matches(" --trace short");
    let [why_text, replay_text] =
        ["why", "replay"].map(|subcommand| stdout(&whitewater(&[subcommand, capsule_file])));
    assert_eq!([step_rows(&why_text), step_rows(&replay_text)], [step_rows(&printed), step_rows(&printed)]);
    let json = stdout(&whitewater(&["why", capsule_file, "--format", "json"]));
    let document: Value = serde_json::from_str(&json).expect("it is JSON");
    let required_faults = document["needs"].as_array().expect("it was tried");
    assert!(
        required_faults.len() == 1
            && why_text.contains(&format!("needs: {}\n", required_faults[0].as_str().unwrap())),
        "{json}"
    );
}

#[test]
#[ignore = "slow"]
fn exceeded_performance_bound_also_fails_when_explained_or_debugged() {
    let scenario = r#"{ "version": 1, "name": "outage", "about": "Both followers are down for a while.", "nodes": 3,
        "run_for": "2s", "clients": [{ "count": 1, "every": "50ms" }], "measure": ["unavailability"],
        "timeline": [{ "at": "1s", "do": { "crash": { "node": ["n2", "n3"] } }, "for": "500ms" }],
        "expect": [{ "measured": { "what": "unavailability", "percent": 100, "at_most": "200ms" } }] }"#;
    let file = temp_dir_with("why-bound", &[("outage.json", scenario)]).join("outage.json");
    assert_eq!(whitewater(&["run", path_str(&file), "--seed", "1"]).status.code(), Some(3));
    for subcommand in [&["why"][..], &["replay", "--exec", "why"]] {
        let output = whitewater(&[subcommand, &[path_str(&file), "--seed", "1"]].concat());
        let printed = stdout(&output);
        assert_eq!(output.status.code(), Some(3), "{printed}");
        assert!(
            printed.contains("expected max unavailability") && printed.contains("no write is acknowledged"),
            "{printed}"
        );
    }
}

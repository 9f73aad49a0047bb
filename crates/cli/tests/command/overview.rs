//! Tests of what `run` shows of a single run, and of what a passing campaign says about itself.

use crate::common::{SCENARIOS_DIR, cli_command, path_str, stderr, stdout, temp_dir, whitewater};
use serde_json::Value;
use whitewater_report::format::format_number;

fn run(args: &[&str]) -> String {
    stdout(&whitewater(&[&["run"], args].concat()))
}

fn assert_fits_screen(text: &str) {
    let rows: usize = text.lines().map(|line| line.chars().count().div_ceil(80).max(1)).sum();
    let mut overview = text
        .lines()
        .take_while(|line| !line.is_empty() && !line.starts_with("note: ") && !line.starts_with("PASSED"));
    assert!(rows <= 24 && overview.all(|line| line.is_ascii() && line.len() <= 80), "{text}");
}

/// The cells of a node's lane, before and during the recovery check.
fn lane<'a>(text: &'a str, node: &str) -> (&'a str, &'a str) {
    let line = text.lines().find(|line| line.starts_with(&format!("{node} "))).expect("the node has a lane");
    line[8..69].split_once('|').expect("the recovery check ran")
}

#[test]
fn overview_of_every_built_in_scenario_fits_the_screen() {
    for scenario in whitewater_built_in::ALL {
        let text = run(&[scenario.name]);
        assert!(
            text.starts_with("PASS ") && text.contains("\ncommits ") && text.contains("Log Matching"),
            "{text}"
        );
        assert_fits_screen(&text);
    }
}

#[test]
fn lanes_show_each_fault_at_its_time_on_any_system() {
    let timeline = r#"timeline=[{"at": "10ms", "do": {"timeout": {"node": "n1"}}},
        {"at": "1s", "do": {"partition": {"groups": [["leader", "n2"]]}}, "for": "1s"},
        {"at": "3s", "do": {"crash": {"node": "n2"}}, "for": "1ms"},
        {"at": "4s", "do": {"pause": {"node": "n2"}}, "for": "100ms"}]"#;
    for system in ["whitewater", "noraft"] {
        let text = run(&["leader-in-minority", "--system", system, "--set", timeline]);
        let (leader, follower) = (lane(&text, "n1").0, lane(&text, "n2").0);
        assert_eq!(&leader[..20], "1=========##########", "{text}");
        assert_eq!(
            (&follower[9..20], &follower[30..32], &follower[40..41]),
            ("-~~~~~~~~~~", "x-", "p"),
            "{text}"
        );
        assert!(
            text.contains("partition into n1 n2 | n3 n4 n5 for 1s") && text.contains("n1 still leads term 1"),
            "{text}"
        );
    }
}

#[test]
fn crashes_of_the_recovery_check_are_not_shown_as_the_scenarios() {
    let text = run(&["split-brain"]);
    let (scenario, recovery) = lane(&text, "n4");
    assert!(!scenario.contains('x') && recovery.contains('x'), "{text}");
    assert!(
        text.contains("recovery check: simulator crashes n4 n5;") && text.matches("crash").count() == 1,
        "{text}"
    );
    assert!(
        run(&["split-brain", "--set", "settle=false", "--set", "expect=[]"])
            .contains("turns the recovery check off")
    );
}

#[test]
fn large_clusters_and_long_runs_keep_what_matters() {
    for (args, expected) in [
        (&["split-brain", "--set", "nodes=63"][..], " like it"),
        (&["split-brain", "--set", "run_for=60m", "--set", "clients=[]", "--set", "expect=[]"], "...1h|"),
        (&["campaign/small", "--seed", "2", "--set", "run_for=2m"], "longest gap in commits"),
    ] {
        let text = run(args);
        assert!(text.contains(expected) && text.contains("=##"), "{text}");
        assert_fits_screen(&text);
    }
}

#[test]
fn waived_property_is_not_listed_as_checked() {
    let text = run(&["split-brain", "--waive", "leader_append_only"]).replace("\n        ", " ");
    assert!(
        text.contains("Log Matching, State Machine Safety") && text.contains("waived: Leader Append-Only"),
        "{text}"
    );
}

#[test]
fn failure_follows_the_lanes_and_stays_on_the_screen() {
    let text = run(&["split-brain", "--set", r#"expect=[{"always": "term < 2"}]"#]);
    assert!(lane(&text, "n1").0.contains('#') && text.contains("(term is 2)"), "{text}");
    assert_fits_screen(&text);
}

#[test]
fn quiet_output_and_many_seeds_have_no_overview() {
    assert_eq!(
        [&["-q"][..], &["--seeds", "2"]].map(|args| run(&[&["split-brain"], args].concat()).lines().count()),
        [1, 2]
    );
}

#[test]
fn passing_campaign_states_its_totals_without_a_warning_in_this_repository() {
    let reports = temp_dir("campaign-totals");
    let fuzz = |args: &[&str]| {
        let mut command =
            cli_command(&["fuzz", "split-brain", "--seeds", "3", "--report-dir", path_str(&reports)]);
        command.args(args).current_dir(format!("{SCENARIOS_DIR}/..")).output().unwrap()
    };
    let (output, document) = (fuzz(&[]), fuzz(&["--format", "json"]));
    let steps = serde_json::from_slice::<Value>(&document.stdout).unwrap()["scenarios"][0]["total"]["steps"]
        .as_u64()
        .unwrap();
    let text = stdout(&output);
    assert!(
        text.contains(" 6 partitions.") && text.contains(&format!(" in {} steps.", format_number(steps))),
        "{text}"
    );
    assert!(!stderr(&output).contains("warning"), "{output:?}");
    assert_eq!(stdout(&fuzz(&["-q"])).lines().count(), 1);
}

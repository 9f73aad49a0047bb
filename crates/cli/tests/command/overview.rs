//! Tests of what `run` shows of a single run, and of what a passing campaign says about itself.

use crate::common::{SCENARIOS_DIR, cli_command, path_str, stderr, stdout, temp_dir, unwrapped, whitewater};
use serde_json::Value;
use std::sync::atomic::{AtomicU32, Ordering};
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
#[ignore = "slow"]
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

/// Runs three nodes for 5 s, so that a column is 100 ms. n1 is the first leader.
fn run_with(system: &str, fields: &str, timeline: &str, args: &[&str]) -> String {
    static FILE_COUNT: AtomicU32 = AtomicU32::new(0);
    let number = FILE_COUNT.fetch_add(1, Ordering::Relaxed);
    let path = temp_dir(&format!("overview-{number}")).join("a.json");
    let text = format!(
        r#"{{"version": 1, "name": "a", "nodes": 3, "run_for": "5s", "system": {system}, {fields}
            "clients": [{{"count": 2, "every": "20ms", "reads": 0}}],
            "timeline": [{{"at": "0s", "do": {{"timeout": {{"node": "n1"}}}}}}, {timeline}]}}"#
    );
    std::fs::write(&path, text).expect("the folder can be written");
    let output = whitewater(&[&["run", path_str(&path)], args].concat());
    // With some options, the first timeout has no effect.
    assert!(output.status.success() || stdout(&output).contains("UNDECIDED timeline[0]"), "{output:?}");
    stdout(&output)
}

const BUILT_IN: &str = r#""whitewater""#;

#[test]
fn every_kind_of_fault_is_drawn_whether_scripted_or_random() {
    // The action, whether it lasts, its lane, and its mark.
    for (action, lasts, label, mark) in [
        (r#"{"crash": {"node": "n3"}}"#, true, "n3", 'x'),
        (r#"{"pause": {"node": "n3"}}"#, true, "n3", 'p'),
        (r#"{"isolate": {"node": "n3", "one_way": "out"}}"#, true, "n3", '~'),
        (r#"{"clog": {"node": "n3"}}"#, true, "n3", 'h'),
        (r#"{"stall_disk": {"node": "n3"}}"#, true, "n3", 'd'),
        (r#"{"drop": {"from": "n3"}}"#, true, "faults", '/'),
        (r#"{"drop": {"from": "leader", "to": "follower", "nth": 1}}"#, false, "faults", '/'),
        (r#"{"hold": {"from": "n3"}}"#, true, "faults", 'h'),
        (r#"{"delay": {"to": "n3", "takes": "30ms"}}"#, true, "faults", '>'),
        (r#"{"straggle": {"kind": "append_entries", "to": "n3"}}"#, true, "faults", '>'),
        (r#"{"duplicate": {"to": "n3", "takes": "9ms"}}"#, true, "faults", '&'),
        (r#"{"throttle": {"node": "n3", "link_rate": "1MB/s"}}"#, true, "faults", 's'),
        (r#"{"drift": {"node": "n3", "rate": 1.1}}"#, true, "faults", 'k'),
        (r#"{"jump": {"node": "n3", "by": "1s"}}"#, false, "faults", 'k'),
        (r#"{"timeout": {"node": "n3"}}"#, false, "faults", 't'),
        (r#"{"damage": {"node": "n3"}}"#, false, "faults", 'w'),
        (r#"{"wipe": {"node": "n3"}}"#, false, "faults", 'w'),
    ] {
        let fields =
            if mark == 's' { r#""capacity": {"link_rate": "10MB/s"},"# } else { r#""beyond_raft": true,"# };
        let entry = format!(r#""do": {action}{}"#, if lasts { r#", "for": "1s""# } else { "" });
        let chaos = format!(r#"{fields} "chaos": [{{"every": "3s", "pick": [{{{entry}}}]}}],"#);
        let scripted = run_with(BUILT_IN, fields, &format!(r#"{{"at": "3s", {entry}}}"#), &[]);
        for text in [scripted, run_with(BUILT_IN, &chaos, "", &[])] {
            let cells = lane(&text, label).0;
            let columns = (cells.find(mark), cells.rfind(mark));
            assert_eq!(columns, (Some(30), Some(if lasts { 39 } else { 30 })), "{action}\n{text}");
            let key = text.split_once("\nkey ").expect("there is a key").1;
            assert!(key.contains(&format!(" {mark} ")), "{action}\n{text}");
            assert_fits_screen(&text);
        }
    }
}

#[test]
fn release_ends_holds_and_clogs_and_recovery_ends_all_but_standing_faults() {
    let timeline = r#"{"at": "1s", "do": {"clog": {"node": "n3"}}}, {"at": "1s", "do": {"hold": {"from": "n3"}}},
        {"at": "1100ms", "do": "release"}, {"at": "4s", "do": {"duplicate": {"takes": "1ms"}}}"#;
    let text = run_with(BUILT_IN, "", timeline, &[]);
    let (faults, recovery) = lane(&text, "faults");
    assert_eq!((lane(&text, "n3").0.rfind('h'), faults.rfind('h')), (Some(10), Some(10)), "{text}");
    assert_eq!((&faults[39..], recovery.trim()), (" &&&&&&&&&&", ""), "{text}");
    let text = run_with(
        BUILT_IN,
        "",
        r#"{"at": "4s", "do": {"duplicate": {"takes": "1ms"}}, "standing": true}"#,
        &[],
    );
    assert_eq!(lane(&text, "faults").1, "&&&&&&&&&&", "{text}");
}

#[test]
fn recurring_random_fault_is_drawn_each_time_and_listed_once() {
    let chaos = r#""chaos": [{"every": "900ms", "pick": [{"do": {"drop": {"to": "n3"}}, "for": "100ms"}]}],"#;
    for system in [BUILT_IN, r#""noraft""#] {
        let text = run_with(system, chaos, "", &[]);
        assert_eq!(lane(&text, "faults").0.split_whitespace().count(), 5, "{text}");
        assert!(text.contains("drop all to n3, 5 times until 4.6s"), "{text}");
    }
}

#[test]
fn outage_is_drawn_at_its_time_even_if_it_is_shorter_than_a_column() {
    let timeline = r#"{"at": "2s", "do": {"pause": {"node": "all"}}, "for": "1500ms"}"#;
    let text = run_with(BUILT_IN, "", timeline, &[]);
    assert!(
        lane(&text, "outages").0[20..35] == "!".repeat(15) && text.contains("! writes unavailable"),
        "{text}"
    );
    // A column is now 4 s, and has commits before and after the outage.
    let timeline = r#"{"at": "101s", "do": {"pause": {"node": "all"}}, "for": "1500ms"}"#;
    let text =
        run_with(BUILT_IN, "", timeline, &["--set", "run_for=200s", "--set", "clients[0].every=200ms"]);
    assert_eq!(
        (lane(&text, "outages").0.find('!'), &lane(&text, "commits").0[25..26]),
        (Some(25), "+"),
        "{text}"
    );
    assert!(text.contains("outage of 1."), "{text}");
}

#[test]
fn quiet_run_has_no_lane_for_faults_or_outages() {
    let text = run_with(BUILT_IN, "", "", &[]);
    assert!(!text.contains("\nfaults ") && !text.contains("outage"), "{text}");
}

#[test]
fn check_quorum_is_off_with_members_only_if_the_scenario_says_so() {
    let isolation = r#"{"at": "1s", "do": {"isolate": {"node": "n1"}}}"#;
    for (options, steps_down) in [("", true), (r#", "check_quorum": false"#, false)] {
        let text = run_with(&format!(r#"{{"whitewater": {{"members": 3{options}}}}}"#), "", isolation, &[]);
        assert_eq!(
            (text.contains("n1 steps down"), text.contains("check_quorum=0")),
            (steps_down, !steps_down),
            "{text}"
        );
    }
}

#[test]
fn disruption_by_removed_nodes_is_simulated_and_excuses_a_stall() {
    let timeline = r#"{"at": "900ms", "do": {"isolate": {"node": ["n5", "n6", "n7"]}}, "for": "1s"},
        {"at": "1s", "do": {"remove": {"node": ["n5", "n6", "n7"]}}}"#;
    let args = ["--set", "nodes=7", "--set", "network.latency=90ms"];
    for check_quorum in [false, true] {
        let system = format!(r#"{{"whitewater": {{"members": 7, "check_quorum": {check_quorum}}}}}"#);
        let text = run_with(&system, "", timeline, &args);
        assert_eq!(unwrapped(&text).contains("excused: without CheckQuorum"), !check_quorum, "{text}");
    }
}

#[test]
fn learners_are_promoted_without_check_quorum() {
    let args = ["campaign/missed-changes", "--seed", "8", "--set", "system.whitewater.check_quorum=false"];
    assert!(run(&args).starts_with("PASS "));
}

#[test]
fn heading_and_drawn_values_give_the_options_in_force() {
    for (system, args, expected) in [
        (
            r#"{"whitewater": {"lease_reads": 1, "read_index": 0}}"#,
            &[][..],
            "read_index=1 (implied, overrides 0)",
        ),
        (
            r#"{"whitewater": {"lease_reads": 1, "n2": {"check_quorum": 0}}}"#,
            &[],
            "n2.check_quorum=1 (implied",
        ),
        (r#"{"whitewater": {"pre_vote": 0, "n2": {"pre_vote": 1}}}"#, &[], " pre_vote=0)"),
        (r#"{"whitewater-service": {"members": 3, "check_quorum": 0}}"#, &[], "check_quorum=1 (implied"),
        (
            r#"{"whitewater": {"members": 3, "check_quorum": {"one_of": [0, 0]}}}"#,
            &["-v"],
            "check_quorum = 1",
        ),
    ] {
        let text = run_with(system, "", "", args);
        assert!(text.contains(expected), "{text}");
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
        (&["campaign/small", "--seed", "2", "--set", "run_for=2m"], "longest outage"),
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

#[test]
fn words_in_a_note_do_not_change_the_listed_fault() {
    let timeline =
        r#"timeline=[{"at": "1s", "do": {"crash": {"node": "n2"}}, "for": "1s", "note": "Wait for it."}]"#;
    let text = run(&["leader-in-minority", "--set", timeline]);
    assert!(text.contains("crash n2 for 1") && !text.contains("Wait for 1"), "{text}");
}

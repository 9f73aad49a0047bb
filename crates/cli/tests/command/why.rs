//! `why` from outside: of a capsule, of one that is another run, and of a scenario.

use crate::common::{SCENARIOS, folder, folder_with, stderr, stdout, text, whitewater};
use crate::replay::made;
use serde_json::Value;
use whitewater_sim::run::Settings;

/// The rule that figure 8 breaks, as a line says it.
const BROKEN: &str = "breaks §5.4.2";

#[test]
fn a_capsule_tells_its_story_and_ends_in_the_line_to_paste() {
    let capsule = made(Settings::default()).file("why", |_| ());
    let output = whitewater(&["why", text(&capsule)]);
    let said = stdout(&output);
    assert_eq!((output.status.code(), stderr(&output)), (Some(1), String::new()), "{said}");
    assert!(
        said.starts_with("System: built-in Raft (bug: commits-older-term)\nFAIL leader is missing")
            && said.contains("\n  step  time  node  event\n")
            && said.contains(BROKEN),
        "{said}"
    );
    assert!(said.lines().count() <= 20, "{said}");
    let last = said.lines().last().unwrap();
    assert!(last.starts_with("  whitewater replay "), "{last}");
}

#[test]
fn of_a_capsule_that_is_another_run_now_that_is_said_first() {
    let capsule = made(Settings::default()).file("why-other", |found| found.digest ^= 1);
    let output = whitewater(&["why", text(&capsule)]);
    let said = stdout(&output);
    assert_eq!(output.status.code(), Some(5), "{said}");
    assert!(
        said.starts_with("Not reproduced: this run differs from the recorded one") && said.contains(BROKEN)
    );
    for other in [["--seed", "3"], ["--set", "nodes=5"]] {
        let output = whitewater(&[&["why", text(&capsule)], &other[..]].concat());
        assert_eq!(output.status.code(), Some(2));
        assert!(stderr(&output).contains("a capsule records one run"), "{}", stderr(&output));
    }
}

#[test]
fn a_run_of_a_scenario_is_looked_into_as_well() {
    let figure = format!("{SCENARIOS}/paper/figure-8.json");
    let json = whitewater(&["why", &figure, "--bug", "commits-older-term", "--format", "json"]);
    assert_eq!(json.status.code(), Some(1));
    let told: Value = serde_json::from_str(&stdout(&json)).expect("it is JSON");
    assert_eq!(
        (&told["format"], &told["property"]),
        (&"whitewater/why".into(), &"leader_completeness".into())
    );
    let broken =
        |line: &&Value| line["broken"] == true && line["section"] == "§5.4.2" && line["node"] == "n1";
    assert_eq!(told["why"].as_array().expect("there are lines").iter().filter(broken).count(), 1, "{told}");
    let holds = whitewater(&["why", &figure]);
    assert_eq!(holds.status.code(), Some(0));
    assert!(
        stdout(&holds).starts_with("System: built-in Raft\nSeed 8 passed: no violation in "),
        "{}",
        stdout(&holds)
    );
    let unknown = whitewater(&["why", &figure, "--system", "nobodys"]);
    assert_eq!(unknown.status.code(), Some(2));
    assert!(stderr(&unknown).contains("unknown system `nobodys`"), "{}", stderr(&unknown));
}

#[test]
fn a_run_with_other_values_has_them_in_its_story_and_in_the_line_to_paste() {
    let small = format!("{SCENARIOS}/campaign/small.json");
    let asked = ["why", &small, "--bug", "half-is-a-majority-of-votes", "--seed", "3", "--set", "nodes=4"];
    let (output, plain) = (whitewater(&asked), whitewater(&asked[..6]));
    assert_eq!(output.status.code(), Some(1), "{}", stdout(&output));
    assert_ne!(stdout(&output), stdout(&plain), "{}", stderr(&output));
    let last = stdout(&output).lines().last().unwrap().to_owned();
    assert!(last.contains(" --set nodes=4") && last.contains(" --seed 3"), "{last}");
}

#[test]
fn a_kind_of_failure_is_told_with_what_it_needs_and_so_is_its_capsule() {
    let reports = folder("why-needs");
    let small = format!("{SCENARIOS}/campaign/small.json");
    let bug = ["--bug", "truncates-matching"];
    let which = ["--seeds", "6..6", "--report-dir", text(&reports)];
    let said = stdout(&whitewater(&[&["fuzz", &small], &bug[..], &which[..]].concat()));
    let table = |text: &str| -> Vec<String> {
        let rows = text.lines().skip_while(|line| !line.ends_with("node  event")).skip(1);
        rows.take_while(|line| line.starts_with("   ")).map(str::to_owned).collect()
    };
    assert!(said.contains("(acknowledged_means_kept") && table(&said).len() >= 3, "{said}");
    let paste = said.lines().rev().find_map(|line| line.strip_prefix("  whitewater replay ")).expect(&said);
    let capsule = paste.trim_end_matches(" --trace short");
    let [why, replay] = ["why", "replay"].map(|command| stdout(&whitewater(&[command, capsule])));
    assert_eq!([table(&why), table(&replay)], [table(&said), table(&said)]);
    let json = stdout(&whitewater(&["why", capsule, "--format", "json"]));
    let told: Value = serde_json::from_str(&json).expect("it is JSON");
    let needs = told["needs"].as_array().expect("it was tried");
    assert!(needs.len() == 1 && why.contains(&format!("needs: {}\n", needs[0].as_str().unwrap())), "{json}");
}

#[test]
fn missed_bound_fails_in_why_and_the_debugger_as_in_run() {
    let scenario = r#"{ "version": 1, "name": "outage", "about": "Both followers are down for a while.", "nodes": 3,
        "run_for": "2s", "clients": [{ "count": 1, "every": "50ms" }], "measure": ["unavailability"],
        "timeline": [{ "at": "1s", "do": { "crash": { "node": ["n2", "n3"] } }, "for": "500ms" }],
        "expect": [{ "measured": { "what": "unavailability", "percent": 100, "at_most": "200ms" } }] }"#;
    let file = folder_with("why-bound", &[("outage.json", scenario)]).join("outage.json");
    assert_eq!(whitewater(&["run", text(&file), "--seed", "1"]).status.code(), Some(3));
    for command in [&["why"][..], &["replay", "--exec", "why"]] {
        let output = whitewater(&[command, &[text(&file), "--seed", "1"]].concat());
        let said = stdout(&output);
        assert_eq!(output.status.code(), Some(3), "{said}");
        assert!(
            said.contains("expected unavailability p100") && said.contains("no client receives"),
            "{said}"
        );
    }
}

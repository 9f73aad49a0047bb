//! Conditions on membership, other nodes and requests: in triggers, expectations, capsules and the debugger.

use crate::common::{path_str, stdout, temp_dir_with, whitewater};
use std::fs;
use std::path::PathBuf;

/// Writes a scenario with three voters led by n1, and the non-member n4.
fn write_scenario(test: &str, timeline: &str, extra_fields: &str) -> PathBuf {
    let file = format!(
        r#"{{ version: 1, name: "a", about: "A.", nodes: 4, seed: 1, run_for: "2s", network: {{ latency: "2ms" }},
        system: {{ whitewater: {{ members: 3 }} }},
        timeline: [{{ at: "10ms", do: {{ timeout: {{ node: "n1" }} }} }}, {timeline}], {extra_fields} }}"#
    );
    temp_dir_with(test, &[("a.json", &file)]).join("a.json")
}

fn run_cli(args: &[&str]) -> (Option<i32>, String) {
    let output = whitewater(args);
    (output.status.code(), stdout(&output))
}

#[test]
fn a_request_completes_only_if_it_takes_effect() {
    let read = r#"request: { node: "n1", client: 1, what: { get: 0 } }"#;
    for (action, crashed, completes) in [
        (read, r#""n4""#, true),
        (read, r#""n1""#, false),
        (r#"request: { node: ["n1", "n2"] }"#, r#""n2""#, false),
        (r#"request: { node: "n2", client: 1, what: { put: 0 } }"#, r#""n4""#, false),
        (r#"transfer: { to: "n2" }"#, r#""n4""#, true),
        (r#"transfer: { to: "n1" }"#, r#""n4""#, true),
        (r#"transfer: { to: "n2" }"#, r#""n2""#, false),
        (r#"add: { node: "n4" }"#, r#""n3""#, true),
        (r#"add: { node: "n4", ask: "n2" }"#, r#""n3""#, false),
        (r#"replace_disk: { node: "n3" }"#, r#""n3""#, true),
    ] {
        let timeline = format!(
            r#"{{ at: "200ms", do: {{ crash: {{ node: {crashed} }} }} }}, {{ id: "it", at: "210ms", do: {{ {action} }} }}"#
        );
        let file =
            write_scenario("conditions-complete", &timeline, r#"expect: [{ finally: "completed(it)" }]"#);
        let (code, printed) = run_cli(&["run", path_str(&file)]);
        assert_eq!(code, Some(if completes { 0 } else { 3 }), "{action}: {printed}");
        assert_eq!(printed.contains("but `it` did not complete"), !completes, "{action}: {printed}");
    }
}

#[test]
fn refused_request_counts_as_answered_but_lost_request_does_not() {
    let timeline = r#"{ id: "refused", at: "200ms", do: { request: { node: "n2", client: 1, what: { get: 0 } } } },
        { when: "answered(refused)", do: { crash: { node: "n2" } } },
        { id: "lost", at: "205ms", do: { request: { node: "n2", client: 2, what: { get: 0 } } } }"#;
    let expect = r#"expect: [{ finally: "completed(refused) or answered(lost)" }]"#;
    let (_, printed) = run_cli(&["run", path_str(&write_scenario("conditions-refused", timeline, expect))]);
    assert!(printed.contains("a node refused it, `lost` was not answered"), "{printed}");
}

/// Runs two actions, of which the second has the ID `it`.
fn run_pair(test: &str, first: &str, second: &str, finally: &str) -> (Option<i32>, String) {
    let timeline =
        format!(r#"{{ at: "200ms", do: {{ {first} }} }}, {{ id: "it", at: "300ms", do: {{ {second} }} }}"#);
    run_cli(&[
        "run",
        "-v",
        path_str(&write_scenario(test, &timeline, &format!(r#"expect: [{{ finally: "{finally}" }}]"#))),
    ])
}

#[test]
fn an_incomplete_admin_request_reports_why() {
    let (crash, replace) = (r#"crash: { node: "n2" }"#, r#"replace_disk: { node: "n3" }"#);
    for (first, second, reason) in [
        (crash, r#"add: { node: "n4", ask: "n3" }"#, "a node refused it"),
        (crash, r#"transfer: { to: "n4" }"#, "a node refused it"),
        (crash, r#"transfer: { to: "n2" }"#, "the leader aborted it"),
        (crash, r#"remove: { node: ["n1", "n2", "n3"] }"#, "without voters"),
        (crash, replace, "n3 was being removed"),
    ] {
        let (code, printed) = run_pair("conditions-why", first, second, "completed(it)");
        assert!(code == Some(3) && printed.contains(reason), "{second}: {printed}");
    }
}

#[test]
fn a_refused_transfer_does_not_complete_when_its_target_wins_an_election() {
    let timeline = r#"{ id: "it", at: "200ms", do: { transfer: { node: "n3", to: "n2" } } },
        { when: "answered(it)", do: { crash: { node: "n1" } } },
        { at: "205ms", do: { drop: { kind: "request_vote", from: "n3" } } }"#;
    let expect = r#"expect: [{ finally: "answered(it) and not completed(it)" }]"#;
    let (code, printed) =
        run_cli(&["run", path_str(&write_scenario("conditions-transfer", timeline, expect))]);
    assert_eq!(code, Some(0), "{printed}");
}

#[test]
fn replacing_a_disk_clears_its_faults() {
    for fault in ["fail_disk", "fill_disk", "stall_disk", "damage"] {
        let timeline = format!(
            r#"{{ at: "200ms", do: {{ {fault}: {{ node: "n3" }} }} }},
            {{ id: "it", at: "300ms", do: {{ replace_disk: {{ node: "n3" }} }} }}"#
        );
        let expect = r#"min_runs: 1, expect: [{ sometimes: "completed(it) and n3.commit >= n1.commit" }]"#;
        let (code, printed) =
            run_cli(&["run", "-v", path_str(&write_scenario("conditions-disk", &timeline, expect))]);
        assert!(code == Some(0) && printed.contains("wipe 1"), "{fault}: {printed}");
    }
}

#[test]
fn a_recorded_disk_swap_never_wipes_a_member() {
    for (removed, wipes) in [("n3", true), ("n2", false)] {
        let timeline = format!(
            r#"{{ at: "200ms", do: {{ remove: {{ node: "{removed}" }} }} }},
            {{ at: "1s", do: {{ swap_disk: {{ node: "n3" }} }} }}"#
        );
        let (code, printed) =
            run_cli(&["run", "-v", path_str(&write_scenario("conditions-swap", &timeline, ""))]);
        assert_eq!((code, printed.contains("wipe 1")), (Some(0), wipes), "{printed}");
    }
}

#[test]
fn single_run_fails_a_sometimes_expectation_only_with_min_runs_1() {
    let file = write_scenario("conditions-single", "", r#"expect: [{ sometimes: "joint" }]"#);
    let (code, printed) = run_cli(&["run", path_str(&file)]);
    assert!(code == Some(0) && printed.contains("min_runs=1): `sometimes joint`"), "{printed}");
    assert_eq!(run_cli(&["run", path_str(&file), "--set", "min_runs=1"]).0, Some(3));
}

#[test]
fn a_misspelt_message_kind_gets_a_warning() {
    for (kind, warns) in [("Prevote", true), ("ApendEntries", true), ("PreVote", false), ("Gossip", false)] {
        let timeline = format!(r#"{{ at: "1s", do: {{ straggle: {{ kind: "{kind}" }} }}, for: "1ms" }}"#);
        let output = whitewater(&["run", path_str(&write_scenario("conditions-kind", &timeline, ""))]);
        assert!(output.status.success(), "{kind}");
        assert_eq!(String::from_utf8_lossy(&output.stderr).contains("did you mean"), warns, "{kind}");
    }
}

#[test]
fn replacing_disks_never_empties_a_quorum_of_an_old_configuration() {
    let timeline = r#"{ at: "1ms", do: { crash: { node: "n2" } }, for: "500ms" },
        { at: "100ms", do: { replace: { node: "n2", with: "n4" } } },
        { at: "400ms", do: { partition: { groups: [["n2", "n3"]] } } },
        { at: "410ms", do: { replace_disk: { node: "n3" } } }"#;
    let expect = r#"expect: [{ never: "count(leaders) > 1" }]"#;
    let (code, printed) = run_cli(&["run", path_str(&write_scenario("conditions-quorum", timeline, expect))]);
    assert_eq!(code, Some(0), "{printed}");
}

#[test]
fn conditions_trigger_actions_and_survive_in_a_capsule() {
    let file = write_scenario(
        "conditions-capsule",
        r#"{ id: "join", at: "200ms", do: { add: { node: "n4", learner: true } } },
           { when: "completed(join) and n4.commit >= n1.commit", do: { add: { node: "n4" } } }"#,
        r#"chaos: [{ when: "count(voters) == 4", pick: [{ do: { crash: { node: "n3" } } }] }],
           expect: [{ never: "count(down) > 0 and n4.role != voter" }, { sometimes: "count(voters) == 1" },
                    { never: "count(up) < count(voters)" }]"#,
    );
    let reports = file.with_file_name("reports");
    let (code, printed) =
        run_cli(&["fuzz", path_str(&file), "--seeds", "1", "--report-dir", path_str(&reports)]);
    assert!(code == Some(3) && printed.contains("`count(up) < count(voters)` never to be true"), "{printed}");
    let capsule = fs::read_dir(reports.join("failures")).unwrap().next().unwrap().unwrap().path();
    let script = "b n4.role == learner; b completed(jion); b term > 9; c; breaks; delete 1; breaks";
    let (code, printed) = run_cli(&["replay", path_str(&capsule), "--exec", script]);
    assert!(code == Some(3) && printed.starts_with("Reproduced"), "{printed}");
    assert!(printed.contains("no timeline entry has the ID `jion`"), "{printed}");
    assert!(printed.contains("breakpoint 1: n4.role == learner\n"), "{printed}");
    assert_eq!(printed.matches("n4.role == learner   1 hit").count(), 2, "{printed}");
    let (_, printed) = run_cli(&["run", path_str(&capsule)]);
    assert!(!printed.contains("n4.role != voter") && !printed.contains("== 1"), "{printed}");
}

#[test]
fn a_node_that_is_wiped_after_its_removal_may_vote_again() {
    let timeline = |removed: &str| {
        format!(
            r#"{{ at: "100ms", do: {{ isolate: {{ node: "n3" }} }}, for: "400ms" }},
            {{ at: "110ms", do: {{ remove: {{ node: "{removed}" }} }} }},
            {{ when: "n3.term == 2", after: "5ms", do: {{ wipe: {{ node: "n3" }} }} }},
            {{ at: "500ms", do: {{ restart: {{ node: "n3" }} }} }}, {{ at: "510ms", do: {{ add: {{ node: "n3" }} }} }},
            {{ at: "1s", do: {{ transfer: {{ to: "n2" }} }} }}"#
        )
    };
    let run = |removed| {
        run_cli(&[
            "run",
            path_str(&write_scenario("conditions-wipe", &timeline(removed), "beyond_raft: true")),
        ])
    };
    let (code, printed) = run("n3");
    assert!(code == Some(0) && !printed.contains("skipped"), "{printed}");
    let (code, printed) = run("n4");
    assert!(code == Some(1) && printed.contains("one_vote_a_term"), "{printed}");
}

//! Tests of scenario conditions (boolean expressions about membership, nodes and requests), as used
//! in fault triggers, expectations, capsules (saved failing runs) and debugger breakpoints.

use crate::common::{path_str, stderr, stdout, temp_dir_with, unwrapped, whitewater};
use std::fs;
use std::path::PathBuf;

/// Writes a scenario in which n1 leads a cluster of three voters and n4 starts as a non-member.
/// Returns the path of the scenario file.
fn write_scenario(test_name: &str, timeline: &str, extra_fields: &str) -> PathBuf {
    let scenario_json = format!(
        r#"{{ version: 1, name: "a", nodes: 4, seed: 1, run_for: "2s", network: {{ latency: "2ms" }},
        system: {{ whitewater: {{ members: 3 }} }},
        timeline: [{{ at: "10ms", do: {{ timeout: {{ node: "n1" }} }} }}, {timeline}], {extra_fields} }}"#
    );
    temp_dir_with(test_name, &[("a.json", &scenario_json)]).join("a.json")
}

fn run_cli(args: &[&str]) -> (Option<i32>, String) {
    let output = whitewater(args);
    (output.status.code(), stdout(&output))
}

#[test]
#[ignore = "slow"]
fn client_or_admin_request_counts_as_completed_only_if_it_takes_effect() {
    let read_request = r#"request: { node: "n1", client: 1, what: { get: 0 } }"#;
    for (action, crashed_node, should_complete) in [
        (read_request, r#""n4""#, true),
        (read_request, r#""n1""#, false),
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
            r#"{{ at: "200ms", do: {{ crash: {{ node: {crashed_node} }} }} }}, {{ id: "it", at: "210ms", do: {{ {action} }} }}"#
        );
        let file =
            write_scenario("conditions-complete", &timeline, r#"expect: [{ finally: "completed(it)" }]"#);
        let (exit_code, printed) = run_cli(&["run", path_str(&file)]);
        // A transfer to the leader completes, but tests nothing.
        let is_idle = action == r#"transfer: { to: "n1" }"#;
        assert_eq!(exit_code, Some(if should_complete && !is_idle { 0 } else { 3 }), "{action}: {printed}");
        assert!(!is_idle || printed.contains("1 run passed, 0 failed; 1 item undecided"), "{printed}");
        assert_eq!(printed.contains("but `it` did not complete"), !should_complete, "{action}: {printed}");
    }
}

#[test]
#[ignore = "slow"]
fn refused_request_counts_as_answered_but_lost_request_does_not() {
    let timeline = r#"{ id: "refused", at: "200ms", do: { request: { node: "n2", client: 1, what: { get: 0 } } } },
        { when: "answered(refused)", do: { crash: { node: "n2" } } },
        { id: "lost", at: "205ms", do: { request: { node: "n2", client: 2, what: { get: 0 } } } }"#;
    let expect_field = r#"expect: [{ finally: "completed(refused) or answered(lost)" }]"#;
    let (_, printed) =
        run_cli(&["run", path_str(&write_scenario("conditions-refused", timeline, expect_field))]);
    assert!(printed.contains("a node refused it, `lost` was not answered"), "{printed}");
}

/// Runs a scenario with two timeline actions, and expects the condition `finally` to hold at the
/// end. The condition can refer to the second action by the ID "it".
fn run_two_actions(
    test_name: &str,
    first_action: &str,
    second_action: &str,
    final_condition: &str,
) -> (Option<i32>, String) {
    let timeline = format!(
        r#"{{ at: "200ms", do: {{ {first_action} }} }}, {{ id: "it", at: "300ms", do: {{ {second_action} }} }}"#
    );
    run_cli(&[
        "run",
        "-v",
        path_str(&write_scenario(
            test_name,
            &timeline,
            &format!(r#"expect: [{{ finally: "{final_condition}" }}]"#),
        )),
    ])
}

#[test]
#[ignore = "slow"]
fn output_explains_why_an_admin_request_did_not_complete() {
    let (crash, replace_disk) = (r#"crash: { node: "n2" }"#, r#"replace_disk: { node: "n3" }"#);
    for (first_action, second_action, reason) in [
        (crash, r#"add: { node: "n4", ask: "n3" }"#, "a node refused it"),
        (crash, r#"transfer: { to: "n4" }"#, "a node refused it"),
        (crash, r#"transfer: { to: "n2" }"#, "the leader aborted it"),
        (crash, r#"remove: { node: ["n1", "n2", "n3"] }"#, "without voters"),
        (crash, replace_disk, "n3 was being removed"),
    ] {
        let (exit_code, printed) =
            run_two_actions("conditions-why", first_action, second_action, "completed(it)");
        assert!(exit_code == Some(3) && printed.contains(reason), "{second_action}: {printed}");
    }
}

#[test]
#[ignore = "slow"]
fn refused_leadership_transfer_stays_incomplete_even_if_target_is_elected() {
    let timeline = r#"{ id: "it", at: "200ms", do: { transfer: { node: "n3", to: "n2" } } },
        { when: "answered(it)", do: { crash: { node: "n1" } } },
        { at: "205ms", do: { drop: { kind: "request_vote", from: "n3" } } }"#;
    let expect_field = r#"expect: [{ finally: "answered(it) and not completed(it)" }]"#;
    let (exit_code, printed) =
        run_cli(&["run", path_str(&write_scenario("conditions-transfer", timeline, expect_field))]);
    assert_eq!(exit_code, Some(0), "{printed}");
}

#[test]
#[ignore = "slow"]
fn replacing_a_disk_clears_its_faults() {
    for fault in ["fail_disk", "fill_disk", "stall_disk", "damage"] {
        let timeline = format!(
            r#"{{ at: "200ms", do: {{ {fault}: {{ node: "n3" }} }} }},
            {{ id: "it", at: "300ms", do: {{ replace_disk: {{ node: "n3" }} }} }}"#
        );
        let expect_field =
            r#"min_runs: 1, expect: [{ sometimes: "completed(it) and n3.commit >= n1.commit" }]"#;
        let (exit_code, printed) =
            run_cli(&["run", "-v", path_str(&write_scenario("conditions-disk", &timeline, expect_field))]);
        assert!(exit_code == Some(0) && printed.contains("replace_disk 1"), "{fault}: {printed}");
    }
}

#[test]
#[ignore = "slow"]
fn disk_swap_wipes_a_node_only_after_its_removal_from_the_cluster() {
    for (removed_node, should_wipe) in [("n3", true), ("n2", false)] {
        let timeline = format!(
            r#"{{ at: "200ms", do: {{ remove: {{ node: "{removed_node}" }} }} }},
            {{ at: "1s", do: {{ swap_disk: {{ node: "n3" }} }} }}"#
        );
        let (exit_code, printed) =
            run_cli(&["run", "-v", path_str(&write_scenario("conditions-swap", &timeline, ""))]);
        let expected = (Some(if should_wipe { 0 } else { 3 }), should_wipe);
        assert_eq!((exit_code, printed.contains("swap_disk 1")), expected, "{printed}");
        assert_eq!(printed.contains("the node was not safely removed"), !should_wipe, "{printed}");
    }
}

#[test]
#[ignore = "slow"]
fn condition_that_no_run_reaches_fails_only_after_the_minimum_run_count() {
    let file = write_scenario("conditions-single", "", r#"expect: [{ sometimes: "joint" }]"#);
    let (exit_code, printed) = run_cli(&["run", path_str(&file)]);
    assert!(
        exit_code == Some(0) && printed.contains("`sometimes joint`; run with --seeds 2 or more"),
        "{printed}"
    );
    assert_eq!(run_cli(&["run", path_str(&file), "--set", "min_runs=1"]).0, Some(3));
}

#[test]
#[ignore = "slow"]
fn a_misspelt_message_kind_gets_a_warning() {
    for (message_kind, should_warn) in
        [("Prevote", true), ("ApendEntries", true), ("PreVote", false), ("Gossip", false)]
    {
        let timeline =
            format!(r#"{{ at: "1s", do: {{ straggle: {{ kind: "{message_kind}" }} }}, for: "1ms" }}"#);
        let output = whitewater(&["run", path_str(&write_scenario("conditions-kind", &timeline, ""))]);
        // No message of any of these kinds is sent in that millisecond.
        assert_eq!(output.status.code(), Some(3), "{message_kind}");
        assert!(stdout(&output).contains("UNDECIDED timeline[1] of a"), "{message_kind}");
        assert_eq!(
            String::from_utf8_lossy(&output.stderr).contains("did you mean"),
            should_warn,
            "{message_kind}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn disk_replacement_never_wipes_a_quorum_of_an_old_configuration() {
    let timeline = r#"{ at: "1ms", do: { crash: { node: "n2" } }, for: "500ms" },
        { at: "100ms", do: { replace: { node: "n2", with: "n4" } } },
        { at: "400ms", do: { partition: { groups: [["n2", "n3"]] } } },
        { at: "410ms", do: { replace_disk: { node: "n3" } } }"#;
    let expect_field = r#"expect: [{ never: "count(leaders) > 1" }]"#;
    let (exit_code, printed) =
        run_cli(&["run", path_str(&write_scenario("conditions-quorum", timeline, expect_field))]);
    assert_eq!(exit_code, Some(0), "{printed}");
}

#[test]
#[ignore = "slow"]
fn condition_triggered_faults_are_reproduced_from_a_saved_failure() {
    let file = write_scenario(
        "conditions-capsule",
        r#"{ id: "join", at: "200ms", do: { add: { node: "n4", learner: true } } },
           { when: "completed(join) and n4.commit >= n1.commit", do: { add: { node: "n4" } } }"#,
        r#"chaos: [{ when: "count(voters) == 4", pick: [{ do: { crash: { node: "n3" } } }] }],
           expect: [{ never: "count(down) > 0 and n4.role != voter" }, { sometimes: "count(voters) == 1" },
                    { never: "count(up) < count(voters)" }]"#,
    );
    let report_dir = file.with_file_name("reports");
    let (exit_code, printed) =
        run_cli(&["fuzz", path_str(&file), "--seeds", "1", "--report-dir", path_str(&report_dir)]);
    assert!(
        exit_code == Some(3) && printed.contains("`count(up) < count(voters)` never to be true"),
        "{printed}"
    );
    let capsule_file = fs::read_dir(report_dir.join("failures")).unwrap().next().unwrap().unwrap().path();
    let debugger_script = "b n4.role == learner; b completed(jion); b term > 9; c; breaks; delete 1; breaks";
    let (exit_code, printed) = run_cli(&["replay", path_str(&capsule_file), "--exec", debugger_script]);
    assert!(exit_code == Some(3) && printed.starts_with("Reproduced"), "{printed}");
    assert!(printed.contains("no timeline entry has the ID `jion`"), "{printed}");
    assert!(printed.contains("breakpoint 1: n4.role == learner\n"), "{printed}");
    assert_eq!(printed.matches("n4.role == learner   1 hit").count(), 2, "{printed}");
    let (_, printed) = run_cli(&["run", path_str(&capsule_file)]);
    assert!(!printed.contains("n4.role != voter") && !printed.contains("== 1"), "{printed}");
}

#[test]
#[ignore = "slow"]
fn a_node_that_is_wiped_after_its_removal_may_vote_again() {
    let removal_timeline = |removed_node: &str| {
        format!(
            r#"{{ at: "100ms", do: {{ isolate: {{ node: "n3" }} }}, for: "400ms" }},
            {{ at: "110ms", do: {{ remove: {{ node: "{removed_node}" }} }} }},
            {{ when: "n3.term == 2", after: "5ms", do: {{ wipe: {{ node: "n3" }} }} }},
            {{ at: "500ms", do: {{ restart: {{ node: "n3" }} }} }}, {{ at: "510ms", do: {{ add: {{ node: "n3" }} }} }},
            {{ at: "1s", do: {{ transfer: {{ to: "n2" }} }} }}"#
        )
    };
    let run_node_removal = |removed_node| {
        run_cli(&[
            "run",
            path_str(&write_scenario(
                "conditions-wipe",
                &removal_timeline(removed_node),
                "beyond_raft: true",
            )),
        ])
    };
    let (exit_code, printed) = run_node_removal("n3");
    assert!(exit_code == Some(0) && !printed.contains("skipped"), "{printed}");
    let (exit_code, printed) = run_node_removal("n4");
    assert!(exit_code == Some(1) && printed.contains("one_vote_a_term"), "{printed}");
}

#[test]
#[ignore = "slow"]
fn always_and_eventually_fail_a_single_run_and_say_why() {
    let crash = r#"{ after: "490ms", do: { crash: { node: "n2" } }, for: "1ms" }"#;
    let cut =
        r#"{ at: "1s", do: { isolate: { node: "n2" } } }, { after: "1ms", do: { request: { node: "n1" } } }"#;
    let lasting_cut = cut.replacen("} },", "}, standing: true },", 1);
    for (timeline, expectation, expected_code, expected_text) in [
        (crash, r#"always: "count(up) >= 3""#, 0, "true throughout run_for"),
        (crash, r#"always: "count(up) == 4""#, 3, "false at 500.0ms (count(up) is 3)"),
        (crash, r#"always: "n2.term < 9""#, 3, "(n2 is down)"),
        (crash, r#"always: "leader elected""#, 3, "is false from the start"),
        // The recovery check crashes the leader, which is not the scenario's doing.
        (crash, r#"always: "term <= 1""#, 0, "true throughout run_for"),
        (crash, r#"eventually: "n1.role == leader""#, 0, "true at 2.000s"),
        (crash, r#"eventually: "count(down) == 1""#, 3, "It was true at 500.0ms"),
        (crash, r#"eventually: "term > 1""#, 3, "false at 2.000s (term is 1)"),
        (crash, r#"eventually: "leader != n1""#, 3, "false at 2.000s"),
        (crash, r#"eventually: "leader == n1""#, 0, "(n1 leads)"),
        (
            r#"{ at: "1s", do: { crash: { node: "all" } } }"#,
            r#"eventually: "term == 0""#,
            3,
            "to end up true",
        ),
        (cut, r#"eventually: "logs equal and leader elected""#, 0, "once faults ended"),
        // The logs are equal at the start, and when the fault begins.
        (&lasting_cut, r#"eventually: "logs equal""#, 3, "to end up true"),
    ] {
        let file = write_scenario("conditions-temporal", timeline, &format!("expect: [{{ {expectation} }}]"));
        let (exit_code, printed) = run_cli(&["run", path_str(&file)]);
        assert!(
            exit_code == Some(expected_code) && unwrapped(&printed).contains(expected_text),
            "{expectation}: {printed}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn capsule_keeps_roles_in_groups_relative_times_and_always() {
    let timeline =
        r#"{ after: "0s", do: { partition: { groups: [["leader", "n4"]] } } }, { after: "1s", do: "heal" }"#;
    let file = write_scenario("conditions-roles", timeline, r#"expect: [{ always: "count(leaders) < 2" }]"#);
    let reports = file.with_file_name("reports");
    let (exit_code, printed) = run_cli(&[
        "fuzz",
        path_str(&file),
        "--seeds",
        "2",
        "--no-shrink",
        "--report-dir",
        path_str(&reports),
    ]);
    assert_eq!(exit_code, Some(3), "{printed}");
    let capsule = fs::read_dir(reports.join("failures")).unwrap().next().unwrap().unwrap().path();
    let text = fs::read_to_string(&capsule).unwrap();
    assert!(text.contains(r#"["leader", "n4"]"#) && !text.contains("\"when\""), "{text}");
    let (_, printed) = run_cli(&["replay", path_str(&capsule)]);
    assert!(printed.contains("count(leaders) is 2"), "{printed}");
}

#[test]
#[ignore = "slow"]
fn partition_whose_roles_cannot_be_filled_is_refused() {
    for (groups, expected) in [
        (r#"["leader", ["leader", "n2"]]"#, "`leader` is listed twice"),
        (r#"[["n1", "n2", "follower"], ["random", "random"]]"#, "need 5 nodes"),
        (r#"["n1", "followers"]"#, "needs `leader`"),
        (r#"["rest"]"#, "nothing is partitioned"),
        (r#"[["leeder"]]"#, "did you mean `leader`"),
    ] {
        let file = write_scenario(
            "conditions-groups",
            &format!(r#"{{ at: "1s", do: {{ partition: {{ groups: {groups} }} }} }}"#),
            "",
        );
        let output = whitewater(&["run", path_str(&file)]);
        assert!(output.status.code() == Some(2) && stderr(&output).contains(expected), "{output:?}");
    }
}

#[test]
#[ignore = "slow"]
fn natural_guesses_are_answered_with_the_right_spelling() {
    for (timeline, fields, expected) in [
        (r#"{ every: "1s", do: "ring" }"#, "", r#""chaos": ["#),
        (r#"{ at: "1s", do: { transfer_leadership: { to: "n2" } } }"#, "", "did you mean `transfer`"),
        (r#"{ at: "1s", do: { crash: { node: ["follower", "follower"] } } }"#, "", r#"add "as": {"#),
        ("", r#"disk: { sync: 2 }"#, "add a unit"),
        ("", r#"expect: [{ eventually: "committed > 3" }]"#, "did you mean `commit`"),
        ("", r#"expect: [{ eventually: "follower.commit > 3" }]"#, r#"add "as": "slow""#),
    ] {
        let output = whitewater(&["run", path_str(&write_scenario("conditions-guesses", timeline, fields))]);
        assert!(stderr(&output).contains(expected), "{output:?}");
    }
}

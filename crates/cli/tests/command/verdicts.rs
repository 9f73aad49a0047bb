//! Examples of what the commands must agree on, and of what an explanation must name.

use crate::common::{cli_command, stderr, stdout, temp_dir_with, unwrapped};
use serde_json::Value;
use std::path::PathBuf;

const CLIENT: &str = r#""clients": [{ "count": 1, "every": "50ms" }]"#;

/// The leader hears nothing for three seconds. Seed 147 has a long outage.
const DEAF_LEADER: &str = r#""run_for": "6s", "clients": [{ "count": 1, "every": "50ms" }], "measure": ["longest_outage"],
    "system": { "whitewater": { "check_quorum": true } },
    "timeline": [{ "at": "1s", "do": { "isolate": { "node": "leader", "one_way": "in" } }, "for": "3s" }]"#;

/// A folder with the file `a.json`.
pub(crate) struct Folder(PathBuf);

impl Folder {
    pub(crate) fn new(name: &str, fields: &str) -> Self {
        let nodes = if fields.contains(r#""nodes""#) { "" } else { r#""nodes": 3,"# };
        let text = format!(r#"{{ "version": 1, "name": "a", {nodes} {fields} }}"#);
        Self(temp_dir_with(&format!("verdicts-{name}"), &[("a.json", &text)]))
    }

    /// Returns both streams, with their lines joined.
    #[track_caller]
    pub(crate) fn expect(&self, exit_code: i32, arguments: &str, parts: &[&str]) -> String {
        let arguments = shlex::split(arguments).expect("the quotes match");
        let output =
            cli_command(&[]).args(&arguments).current_dir(&self.0).output().expect("the command starts");
        let text = unwrapped(&(stdout(&output) + &stderr(&output)));
        assert_eq!(output.status.code(), Some(exit_code), "{arguments:?}: {text}");
        for part in parts {
            assert!(text.contains(part), "{arguments:?} lacks `{part}`: {text}");
        }
        text
    }

    fn json(&self, arguments: &str) -> Value {
        let output = cli_command(&[])
            .args(shlex::split(arguments).expect("the quotes match"))
            .current_dir(&self.0)
            .output()
            .expect("the command starts");
        serde_json::from_slice(&output.stdout).expect("the output is JSON")
    }
}

fn bound(what: &str, percent: u8, at_most: &str) -> String {
    format!(r#"{{ "measured": {{ "what": "{what}", "percent": {percent}, "at_most": "{at_most}" }} }}"#)
}

#[test]
fn leader_that_crashes_in_the_step_that_elects_it_has_led() {
    let folder = Folder::new(
        "crash-while-winning",
        r#""nodes": 5, "run_for": "100ms", "network": { "latency": "4ms" }, "disk": { "sync": "500us" }, "timeline": [
            { "at": "1ms", "do": { "partition": { "groups": [["n1", "n2", "n3"], ["n4", "n5"]] } } },
            { "at": "10ms", "do": [{ "timeout": { "node": "n1" } }, { "timeout": { "node": "n4" } }] },
            { "at": "16ms", "do": { "crash": { "node": "n4", "after_effects": 20 } } }]"#,
    );
    let parts = ["election_safety", "n4 becomes leader of term 1 with only 2 of 5 votes", "breaks §5.2"];
    folder.expect(1, "run a.json --bug n4.half-is-a-majority-of-votes", &parts);
}

#[test]
fn predicate_does_not_read_a_starting_node_as_empty() {
    let logs = r#""run_for": "1s", "timeline": [{ "at": "0s", "do": { "isolate": { "node": "n3" } } }],
        "start": [{ "node": ["n1", "n2"], "term": 3, "log": [1, 3] }, { "node": "n3", "term": 2, "log": [1, 2] }]"#;
    let restart = r#""run_for": "3s", "snapshot_every": 10, "capacity": { "restore_time": "200ms" },
        "clients": [{ "count": 2, "every": "50ms" }], "timeline": [{ "at": "2s", "do": { "crash": { "node": "n1" } }, "for": "100ms" }]"#;
    for (fields, predicate) in [
        (logs, "logs equal"),
        (logs, "count(up) == 3 and n3.last == 0"),
        (logs, "n2.term == 0"),
        (restart, "crashes and n1.term == 0"),
        (restart, "crashes and n1.last == 0"),
    ] {
        let folder =
            Folder::new("starting", &format!(r#"{fields}, "expect": [{{ "never": "{predicate}" }}]"#));
        folder.expect(0, "run a.json --seed 1", &[]);
    }
}

#[test]
fn pass_names_a_safe_departure_from_figure_2_once() {
    let folder = Folder::new("departure", r#""run_for": "1s""#);
    let text = folder.expect(0, "fuzz suite/refused-candidates --seeds 3 --set tick_timer=true", &[]);
    assert_eq!(text.matches("resets its election timer when it refuses a vote").count(), 1, "{text}");
    let text = folder.expect(0, "fuzz suite/refused-candidates --seeds 3", &[]);
    assert!(!text.contains("figure 2"), "{text}");
}

#[test]
fn replay_takes_a_scenario_and_a_seed() {
    let folder = Folder::new("replay", r#""run_for": "1s", "variants": { "lossy": { "loss": 0.5 } }"#);
    folder.expect(
        1,
        "replay leader-in-minority --seed 18 --bug votes-twice",
        &["two leaders", "breaks §5.2"],
    );
    folder.expect(1, "replay leader-in-minority --seed 18 --bug votes-twice --stop early", &["voted twice"]);
    folder.expect(0, "replay a.json --seed 3", &["PASS a seed 3", "1 run passed"]);
    folder.expect(2, "replay a.json", &["replay a.json --seed N"]);
}

#[test]
fn stall_that_leaves_out_one_result_drops_no_other() {
    let (latency, downtime) = (bound("commit_latency", 50, "10s"), bound("downtime", 90, "10ms"));
    let fields = format!(
        r#""run_for": "2s", "settle_within": "10ms", {CLIENT}, "measure": ["downtime", "commit_latency"],
        "timeline": [{{ "at": "1s", "do": {{ "crash": {{ "node": "all" }} }} }}],
        "expect": [{{ "violates": "progress" }}, {{ "finally": "logs equal" }}, {latency}, {downtime}]"#
    );
    let parts = [
        "expected downtime p90",
        "not checked in 5 runs of a, which ended before it was due: `finally logs equal`",
    ];
    Folder::new("dropped", &fields).expect(3, "fuzz a.json --seeds 5", &parts);
}

#[test]
fn expectations_are_listed_in_the_order_of_the_file() {
    let fields = format!(
        r#""run_for": "1s", {CLIENT}, "measure": ["downtime"],
        "expect": [{}, {{ "always": "term < 50" }}, {{ "never": "term >= 50" }}]"#,
        bound("downtime", 100, "1s")
    );
    let scenario = &Folder::new("order", &fields).json("run a.json --format json")["scenarios"][0];
    for list in [&scenario["expectations"], &scenario["run"]["expected"]] {
        let first_words =
            list.as_array().unwrap().iter().map(|result| result["what"].as_str().unwrap().split(' ').next());
        assert!(first_words.flatten().eq(["downtime", "always", "never"]), "{list}");
    }
}

#[test]
fn undecided_bound_is_named_in_every_format_and_a_missed_one_fails_again() {
    let fields = format!(
        r#""run_for": "3s", {CLIENT}, "measure": ["commit_latency"], "expect": [{}],
        "chaos": [{{ "every": "1s", "pick": [{{ "do": {{ "crash": {{ "node": "all" }} }}, "for": "500ms" }}] }}]"#,
        bound("commit_latency", 99, "50ms")
    );
    let folder = Folder::new("undecided", &fields);
    for command in ["human", "json", "ndjson", "junit", "github", "csv", "markdown"]
        .map(|format| format!("run --format {format}"))
    {
        folder.expect(3, &format!("{command} a.json --seeds 3"), &["deciding that takes 20 runs"]);
    }
    folder.expect(3, "report a.json --seeds 3 -o -", &["deciding that takes 20 runs"]);
    folder.expect(0, "run a.json", &["not checked in a (needs 20 runs)"]);
    folder.expect(0, "why a.json", &["judged only over many seeds"]);
    folder.expect(3, "run a.json --seeds 20", &["worst is seed", "run a.json --seeds 1..20 FAILED"]);
}

#[test]
fn stalls_and_missed_expectations_are_both_reported() {
    let folder = Folder::new("both", r#""run_for": "2s", "expect": [{ "leader_within": "100ms" }]"#);
    let command = "run a.json --bug votes-once-and-for-all --seeds 3..20";
    folder.expect(
        3,
        command,
        &["cluster did not make progress", "Not met in 18 runs (first seed 3): first leader within"],
    );
    folder.expect(
        3,
        &format!("{command} --format junit"),
        &["(progress)", "expectation not met: leader within"],
    );
    assert_eq!(
        folder.json("why a.json --bug votes-once-and-for-all --seed 4 --format json")["property"],
        "progress"
    );
}

#[test]
fn shard_leaves_a_percentile_to_merge_and_warns_of_random_seeds() {
    let fields = format!(r#"{DEAF_LEADER}, "expect": [{}]"#, bound("longest_outage", 50, "1ms"));
    let folder = Folder::new("shards", &fields);
    for shard in [1, 2] {
        let command = format!("fuzz a.json --seeds 5 --shard {shard}/2 --for 1h --report-dir s/{shard}");
        folder.expect(0, &command, &["`merge` the shards"]);
    }
    folder.expect(3, "merge s", &["expectation over all seeds not met, 5 runs"]);
    folder.expect(0, "fuzz a.json --seeds new --shard 1/500", &["`merge` will refuse the shards"]);
}

#[test]
fn run_beyond_a_bound_on_the_max_fails_and_is_explained() {
    let fields = format!(r#"{DEAF_LEADER}, "expect": [{}]"#, bound("longest_outage", 100, "1500ms"));
    let folder = Folder::new("max", &fields);
    folder.expect(
        3,
        "fuzz a.json --seeds 145..149",
        &["4 runs passed, 1 failed", "replay reports/failures/"],
    );
    folder.expect(3, "run a.json --seeds 145..149 --format junit", &["1 of 5 runs"]);
    folder.expect(
        3,
        "why a.json --seed 147",
        &["waiting for an election timeout", "in 5 failed elections", "n1 becomes candidate"],
    );
}

#[test]
fn eventually_ignores_an_unrelated_node_and_the_recovery_checks_own_doing() {
    let fields = format!(
        r#""nodes": 5, "run_for": "3s", {CLIENT}, "expect": [{{ "eventually": "leader == n1" }}],
        "timeline": [{{ "at": "0s", "do": {{ "timeout": {{ "node": "n1" }} }} }},
            {{ "at": "1s", "do": {{ "isolate": {{ "node": "n4" }} }} }}, {{ "at": "1s", "do": {{ "crash": {{ "node": "n5" }} }} }}]"#
    );
    Folder::new("unrelated", &fields).expect(0, "run a.json --seeds 10", &[]);
    for condition in ["commit >= 2", "crashes"] {
        let fields = format!(r#""run_for": "1s", "expect": [{{ "eventually": "{condition}" }}]"#);
        Folder::new("own-doing", &fields).expect(3, "run a.json", &["was false at 1.000s"]);
    }
}

#[test]
fn skipped_seed_is_no_pass_and_asks_for_no_more_runs() {
    let fields = format!(
        r#""run_for": "1s", "expect": [{}], "system": {{ "whitewater": {{ "read_index": {{ "one_of": [true, true, false] }} }} }}"#,
        bound("election_time", 50, "1s")
    );
    let folder = Folder::new("skipped-seed", &fields);
    for (command, exit_code) in [("run", 3), ("replay", 4)] {
        let arguments = format!("{command} a.json --seed 2 --system noraft");
        let text = folder.expect(exit_code, &arguments, &["every scenario was skipped"]);
        assert!(!text.contains("too few runs"), "{text}");
    }
}

#[test]
fn failed_variant_is_never_the_best() {
    let command = "run leader-in-minority --vary nodes=3,5 --seeds 20 --format json";
    let variants = &Folder::new("best", r#""run_for": "1s""#).json(command)["comparison"]["variants"];
    assert!(
        variants[0].to_string().contains("FAIL") && !variants[0].to_string().contains(r#""best":true"#),
        "{variants}"
    );
}

#[test]
fn gaps_between_requests_that_succeed_are_no_downtime() {
    let fields = r#""preset": "etcd", "run_for": "12s", "measure": ["downtime", "longest_outage"],
        "clients": [{ "count": 1, "every": "200ms", "reads": 0, "timeout": "5s", "node": "n2" }],
        "timeline": [{ "at": "0s", "do": { "timeout": { "node": "n1" } } }, { "at": "5s", "do": { "kill": { "node": "n1" } } }]"#;
    Folder::new("gaps", fields).expect(0, "run a.json", &["1 in all"]);
}

#[test]
fn debugger_shows_the_state_of_a_step_that_waits_for_its_disk() {
    let fields = r#""run_for": "1s", "network": { "latency": "1ms" }, "timeline": [
        { "at": "0s", "do": { "timeout": { "node": "n1" } } }, { "at": "20ms", "do": { "isolate": { "node": "n1" } }, "for": "55ms" },
        { "at": "21ms", "do": { "request": { "node": "n1" } } }, { "at": "25ms", "do": { "timeout": { "node": "n3" } } }]"#;
    let command = "replay a.json --bug commits-past-new-entries --exec 'g violation; p'";
    Folder::new("mid-step", fields).expect(1, command, &["n1 follower term 2 commit 2 applied 2"]);
}

#[test]
fn commit_without_any_ack_is_blamed_after_a_pre_vote() {
    let fields =
        r#""preset": "etcd", "run_for": "5s", "clients": [{ "count": 2, "every": "50ms", "reads": 0 }]"#;
    Folder::new("no-ack", fields).expect(
        1,
        "why a.json --bug half-is-a-majority-of-copies",
        &["breaks §5.3"],
    );
}

#[test]
#[ignore = "slow"]
fn regressions_after_a_failed_test_get_no_advice_on_folders() {
    let folder = Folder::new("regressions", r#""run_for": "1s""#);
    folder.expect(1, "test --bug forgets-vote --fail-fast", &[]);
    assert!(!folder.expect(0, "test --no-project --regressions", &[]).contains("an earlier campaign"));
}

#[test]
#[ignore = "slow"]
fn failure_late_in_a_long_run_is_saved_and_explained_from_a_window() {
    let fields = r#""run_for": "3h", "clients": [{ "count": 10, "every": "1s", "reads": 0.8, "keys": 1 }],
        "timeline": [{ "at": "2h", "do": { "isolate": { "node": "leader" } }, "for": "30s" }]"#;
    let folder = Folder::new("late", fields);
    let parts = ["only the time from here", "a partition", "breaks"];
    folder.expect(1, "why a.json --bug reads-locally", &parts);
    folder.expect(1, "fuzz a.json --bug reads-locally --seeds 1 --no-shrink", &["reports/failures/"]);
    folder.expect(1, "replay --trace none", &["Reproduced: linearizability"]);
}

const WRITERS: &str = r#""run_for": "3s", "clients": [{ "count": 2, "every": "50ms", "reads": 0 }]"#;

#[test]
fn outage_names_the_fault_and_what_it_blocked() {
    for (number, (time, fault, cause)) in [
        ("1s", r#""isolate": { "node": "leader", "one_way": "in" }"#, "with a leader that gets no replies"),
        ("0s", r#""stall_disk": { "node": "all" }"#, "without a quorum"),
        ("1s", r#""drop": { "kind": "append_entries_reply" }"#, "the scenario drops AppendEntries"),
        ("0s", r#""straggle": { "kind": "request_vote", "takes": "2s" }"#, "the scenario delays RequestVote"),
    ]
    .into_iter()
    .enumerate()
    {
        let fields = format!(
            r#"{WRITERS}, "timeline": [{{ "at": "{time}", "do": {{ {fault} }}, "for": "1500ms" }}],
            "measure": ["downtime"], "expect": [{{ "measured": {{ "what": "downtime", "at_most": "10ms" }} }}]"#
        );
        Folder::new(&format!("outage-{number}"), &fields).expect(3, "why a.json --seed 1", &[cause]);
    }
}

#[test]
fn passing_run_names_its_gaps_in_every_command() {
    let fields = format!(
        r#"{WRITERS}, "timeline": [{{ "at": "200ms", "do": {{ "crash": {{ "node": "majority" }} }} }}],
        "expect": [{{ "committed_at_least": 50 }}, {{ "finally": "term > 0" }}]"#
    );
    let case = Folder::new("named-gaps", &fields);
    case.expect(0, "run a.json", &["before the recovery check"]);
    case.expect(0, "why a.json --seed 1", &["met only during the recovery check"]);
    let none_in_time = "--set timeline[0].at=0s --set expect[0].committed_at_least=1";
    for shard in 1..=2 {
        let command =
            format!("fuzz a.json --seeds 6 --shard {shard}/2 --report-dir s/{shard} {none_in_time}");
        case.expect(0, &command, &["met only during the recovery check in 3 runs"]);
    }
    case.expect(0, "merge s", &["met only during the recovery check in 6 runs"]);
    assert!(!case.expect(0, "fuzz a.json --seeds 6 --set timeline=[]", &[]).contains("met only"));
    let stall = r#"a.json --seed 1 --bug waits-for-everybody --waive progress --set 'timeline[0].do.crash.node=n1'
        --set 'timeline[0].standing=true' --set 'expect[0].committed_at_least=0'"#;
    for command in ["why", "export ndjson -o a.ndjson"] {
        case.expect(0, &format!("{command} {stall}"), &["progress", "before it was due: `finally term > 0`"]);
    }
}

#[test]
fn condition_that_the_recovery_check_makes_true_is_not_called_never_true() {
    let fields = r#""run_for": "2s", "clients": [{ "count": 1, "every": "100ms", "reads": 0 }],
        "timeline": [{ "at": "1s", "do": { "crash": { "node": "all" } } }], "expect": [{ "eventually": "commit >= 14" }]"#;
    Folder::new("late-truth", fields).expect(
        3,
        "run a.json",
        &["(commit is 13)", "not true at any time so far"],
    );
}

#[test]
fn expected_violation_is_no_failure_beside_an_unexpected_one() {
    let fields = r#""nodes": 5, "run_for": "3s", "bug": "counts-refusals", "expect": [{ "violates": "election_safety" }],
        "timeline": [{ "at": "1s", "do": { "isolate": { "node": "follower" } }, "for": "1s" }]"#;
    let folder = Folder::new("expected", &format!("{CLIENT}, {fields}"));
    assert!(
        folder.json("run a.json --seeds 40 --format json")["scenarios"][0]["found"]
            .to_string()
            .contains("election_safety")
    );
    let report = folder.expect(1, "run a.json --seeds 40 --format junit", &["(leader_completeness)"]);
    assert!(!report.contains("(election_safety)"), "{report}");
}

#[test]
fn invariants_of_a_run_with_an_expected_violation_are_not_counted() {
    let fields =
        r#""nodes": 5, "run_for": "3s", "bug": "votes-twice", "expect": [{ "violates": "election_safety" }]"#;
    let result = Folder::new("expected-invariants", fields).json("run a.json --seeds 40 --format json");
    let found = result["scenarios"][0]["found"].as_array().expect("it is a list");
    let runs_with = |property| {
        found.iter().find(|found| found["property"] == property).and_then(|found| found["runs"].as_u64())
    };
    let (passed, failed) =
        (runs_with("election_safety").unwrap_or(0), runs_with("one_vote_a_term").unwrap_or(0));
    assert!(passed > 0 && result["result"]["runs"]["passed"] == passed, "{result}");
    assert_eq!(result["scenarios"][0]["runs"]["violated"].as_u64().unwrap_or(0), failed, "{result}");
}

#[test]
fn campaign_names_the_recovery_that_it_did_not_check() {
    let fields = format!(
        r#"{CLIENT}, "run_for": "2s", "timeline": [{{ "at": "1s", "standing": true, "do": {{ "crash": {{ "node": "n1" }} }} }}]"#
    );
    let folder = Folder::new("unchecked-recovery", &fields);
    folder.expect(
        0,
        "run a.json --seeds 3 -v",
        &["recovery partly checked in 3 runs", "no quorum without it"],
    );
    let output = folder.expect(0, "run a.json --seeds 3 --set nodes=5", &[]);
    assert!(!output.contains("recovery"), "{output}");
    for command in ["run a.json --format junit", "fuzz a.json"] {
        folder.expect(
            0,
            &format!("{command} --seeds 3 --set settle=false"),
            &["recovery not checked in a, where"],
        );
    }
}

#[test]
fn lone_candidate_has_equal_logs_while_it_persists_its_vote() {
    let fields = r#""run_for": "2s", "disk": { "sync": "100ms" }, "expect": [{ "finally": "logs equal" }],
        "timeline": [{ "at": "1s", "standing": true, "do": { "crash": { "node": ["n1", "n2"] } } }]"#;
    Folder::new("lone-candidate", fields).expect(0, "run a.json --seeds 20", &[]);
}

#[test]
fn outage_names_a_refusing_leader_and_a_slow_disk() {
    let scenario = |name, entries| {
        let bound = r#"{ "measured": { "what": "longest_outage", "at_most": "200ms" } }"#;
        let start = r#"{ "at": "0s", "do": { "timeout": { "node": "n1" } } }"#;
        Folder::new(
            name,
            &format!(r#"{CLIENT}, "run_for": "3s", "timeline": [{start}, {entries}], "expect": [{bound}]"#),
        )
    };
    let transfer = r#"{ "at": "1s", "do": [{ "crash": { "node": "n2" } }, { "transfer": { "to": "n2" } }] }"#;
    scenario("refusals", transfer).expect(3, "why a.json", &["with a leader that refuses requests"]);
    let slow_disk = scenario(
        "slow-disk",
        r#"{ "at": "1s", "do": { "slow_disk": { "node": "all", "sync": "1s" } }, "for": "1s" }"#,
    );
    slow_disk.expect(3, "why a.json", &["slows the fsyncs of n1, n2, n3"]);
    slow_disk.expect(3, "run a.json --seeds 2 --format markdown -o a.md", &[]);
    let markdown = std::fs::read_to_string(slow_disk.0.join("a.md")).expect("it was written");
    assert!(markdown.contains("2 failed") && markdown.contains("whitewater run a.json --seed"), "{markdown}");
    let shard = slow_disk.expect(3, "fuzz a.json --seeds 4 --shard 1/2 --no-shrink", &[]);
    assert!(!shard.contains("too few runs"), "{shard}");
}

#[test]
fn commands_for_one_run_show_the_variant_that_fails() {
    let fields = format!(
        r#"{CLIENT}, "run_for": "2s", "variants": {{ "clean": {{}}, "slow": {{ "latency": "20ms" }} }}, "expect": [{}]"#,
        bound("commit_latency", 50, "50ms")
    );
    let folder = Folder::new("variants", &fields);
    for command in ["replay", "replay --pause-at 3", "why"] {
        folder.expect(3, &format!("{command} a.json --seed 1"), &["showing the variant `slow`"]);
        folder.expect(0, &format!("{command} a.json --seed 1 --set variant=clean"), &[]);
    }
    folder.expect(3, "replay a.json --seed 1", &["--set variant=slow"]);
}

#[test]
fn crashes_of_the_recovery_check_decide_no_expectation() {
    let start = r#"{ "at": "0s", "do": { "timeout": { "node": "n1" } } }"#;
    let fields = format!(
        r#""nodes": 5, "run_for": "2s", "timeline": [{start}, {{ "at": "1s", "do": {{ "crash": {{ "node": "n5" }} }} }}],
        "chaos": [{{ "every": "500ms", "pick": [{{ "do": {{ "pause": {{ "node": "n4" }} }}, "for": "1ms" }}] }}]"#
    );
    let folder = Folder::new("settled", &fields);
    let expecting = |predicate| format!(r#"a.json --set 'expect=[{{"eventually":"{predicate}"}}]'"#);
    folder.expect(0, &format!("run {} --seeds 40", expecting("term == 1")), &[]);
    folder.expect(3, &format!("run {} --seeds 40", expecting("term >= 2")), &["0 runs passed"]);
    for seed in 1..=4 {
        let text =
            folder.expect(3, &format!("why {} --seed {seed}", expecting("term >= 2")), &["was not true"]);
        assert!(!text.contains("of term 2"), "{text}");
    }
    let note = "`eventually` was met only after the faults ended in 5 runs";
    folder.expect(0, &format!("fuzz {} --seeds 5", expecting("count(down) == 0")), &[note]);
    // An entry that is on its way at the end of `run_for` is no reason for the note.
    let text = folder.expect(0, "fuzz leader-in-minority --seeds 20", &[]);
    assert!(!text.contains("note:"), "{text}");
}

#[test]
fn standing_delay_excuses_only_a_stall_that_ends_with_it() {
    let fields = r#""run_for": "3s", "timeline": [{ "at": "1s", "do": { "delay": { "takes": "400ms" } }, "standing": true }]"#;
    let folder = Folder::new("control", fields);
    let text = folder.expect(0, "run a.json --seeds 10", &["recovery not checked in 10 runs"]);
    assert!(text.contains("prevents it); RECOVERY NEVER CHECKED in a"), "{text}");
    folder.expect(
        3,
        "run a.json --seeds 10 --bug votes-once-and-for-all",
        &["0 runs passed", "this control run ended each `delay`"],
    );
}

#[test]
fn run_that_breaks_an_invariant_gets_its_control_too() {
    let fields = standing(&[r#"{ "duplicate": { "kind": "request_vote", "takes": "9ms" } }"#]);
    let text =
        Folder::new("invariant", &fields).expect(1, "run a.json --seeds 5 --bug heartbeats-too-slow", &[]);
    assert!(!text.contains("NEVER CHECKED"), "{text}");
}

#[test]
fn stall_that_needs_bad_timing_passes_with_a_note_about_its_cause() {
    let fields = standing(&[r#"{ "drop": { "to": "n3" } }"#, r#"{ "delay": { "takes": "70ms" } }"#]);
    Folder::new("deaf-rival", &fields).expect(
        0,
        "run a.json --seeds 20 --bug resets-timer-on-any-rpc",
        &["recovery not checked", "resets its election timer when it refuses a vote"],
    );
}

fn standing(actions: &[&str]) -> String {
    let entries =
        actions.iter().map(|action| format!(r#"{{ "at": "500ms", "do": {action}, "standing": true }}"#));
    format!(r#""run_for": "1s", {CLIENT}, "timeline": [{}]"#, Vec::from_iter(entries).join(", "))
}

#[test]
fn standing_drop_excuses_only_a_stall_that_ends_with_it() {
    let fields = r#""run_for": "1s", "timeline": [
        { "at": "0s", "do": { "drop": { "kind": "request_vote", "term": 2 } }, "standing": true },
        { "at": "400ms", "do": { "crash": { "node": "leader" } }, "for": "550ms" }]"#;
    let folder = Folder::new("drop-control", fields);
    folder.expect(0, "run a.json --seeds 20", &[]);
    let text = folder.expect(3, "run a.json --seeds 20 --bug votes-once-and-for-all", &["0 runs passed"]);
    assert!(!text.contains("recovery not checked"), "{text}");
}

#[test]
fn fast_clock_excuses_a_stall_although_its_vote_requests_are_dropped() {
    for rate in [3, 4, 10] {
        let drift = format!(r#"{{ "drift": {{ "node": "n1", "rate": {rate} }} }}"#);
        let fields = standing(&[r#"{ "drop": { "from": "n1", "kind": "request_vote" } }"#, &drift]);
        Folder::new("fast-and-mute", &fields).expect(0, "run a.json --seeds 20", &[]);
    }
}

#[test]
fn only_a_filter_that_spares_the_leader_is_named_for_that() {
    let folder = Folder::new("spares-leader", &standing(&[r#"{ "drop": { "kind": "request_vote" } }"#]));
    let text = folder.expect(0, "run a.json -v", &["message filter may block"]);
    assert!(!text.contains("no effect"), "{text}");
    let fields =
        standing(&[r#"{ "isolate": { "node": "follower" } }"#, r#"{ "delay": { "takes": "2ms" } }"#]);
    Folder::new("harmless-filter", &fields).expect(0, "run a.json -v", &["leaves no quorum without it"]);
}

#[test]
fn random_end_of_a_link_is_not_the_other_end() {
    let fields = r#""run_for": "1s", "timeline": [
        { "at": "100ms", "do": { "delay": { "from": "random", "to": "n2", "takes": "20ms" } } },
        { "at": "200ms", "do": { "isolate": { "node": "random", "peer": "n2" } } }]"#;
    Folder::new("random-end", fields).expect(0, "run a.json --seeds 30", &[]);
}

#[test]
fn plain_scenario_among_the_regressions_is_judged_as_by_run() {
    let outage = bound("longest_outage", 100, "1ms");
    let median = bound("commit_latency", 50, "1ms");
    let never = r#"{ "sometimes": "count(down) == 1" }"#;
    for (expectation, fields, exit_code) in [
        (&outage[..], "", 3),
        (&median, "", 3),
        (&median, r#""min_runs": 5,"#, 0),
        (never, r#""min_runs": 1,"#, 3),
        (never, "", 0),
    ] {
        let folder = Folder::new(
            "plain",
            &format!(r#""run_for": "1s", {CLIENT}, {fields} "expect": [{expectation}]"#),
        );
        let regressions = folder.0.join("whitewater-regressions");
        std::fs::create_dir_all(&regressions).unwrap();
        std::fs::copy(folder.0.join("a.json"), regressions.join("a.json")).unwrap();
        folder.expect(exit_code, "run a.json", &[]);
        let text = folder.expect(exit_code, "test --no-project --regressions", &[]);
        assert!(!text.contains("violates"), "{text}");
    }
}

#[test]
fn sometimes_changes_no_bound() {
    let fields = r#""run_for": "6s", "seed": 1, "seeds": "fixed", "clients": [{ "count": 1, "think": "20ms", "timeout": "100ms" }],
        "timeline": [{ "at": "1s", "do": { "crash": { "node": ["n1", "n2"] } }, "for": "4s" }],
        "expect": [{ "measured": { "what": "longest_outage", "at_most": "2s" } }, { "sometimes": "count(down) == 2" }]"#;
    Folder::new("bound-and-sometimes", fields).expect(3, "run a.json", &[]);
}

#[test]
fn last_line_of_a_pass_counts_what_never_happened() {
    let folder = Folder::new(
        "never-happened",
        r#""run_for": "1s", "expect": [{ "sometimes": "count(leaders) == 3" }]"#,
    );
    folder.expect(0, "run a.json", &["0 failed; 1 `sometimes` expectation never happened"]);
}

#[test]
fn expected_stale_read_may_show_in_the_history() {
    let fields = r#""run_for": "4s", "lease_reads": true, "clients": [{ "count": 3, "every": "20ms", "reads": 0.5 }],
        "timeline": [{ "when": "leader elected", "after": "500ms",
            "do": [{ "drift": { "node": "leader", "rate": 0.1 } }, { "isolate": { "node": "leader" } }] }]"#;
    let folder = Folder::new("stale-read", fields);
    folder.expect(1, "run a.json --seed 4", &["not linearizable"]);
    folder.expect(0, r#"run a.json --seeds 10 --set 'expect=[{"violates":"fresh_reads"}]'"#, &[]);
}

#[test]
fn cut_of_one_link_counts_as_a_partition() {
    let fields = format!(
        r#"{CLIENT}, "run_for": "2s", "pre_vote": true, "expect": [{{ "sometimes": "commit_in_partition" }}],
        "timeline": [{{ "at": "1s", "do": {{ "isolate": {{ "node": "n1", "peer": "n2" }} }}, "standing": true }}]"#
    );
    let folder = Folder::new("link-cut", &fields);
    folder.expect(0, "run a.json --seeds 5", &[]);
    let events = folder.expect(0, "export ndjson a.json", &[]);
    assert_eq!(
        events.matches(r#""cut_links":[["n1","n2"],["n2","n1"]]"#).count(),
        2,
        "at the cut and at the check"
    );
}

#[test]
fn missed_expectation_is_saved_and_retried_as_one() {
    let folder = Folder::new("missed", r#""run_for": "1s", "expect": [{ "always": "term < 1" }]"#);
    folder.expect(3, "fuzz a.json --seeds 1", &["failures/expectation-"]);
    let text =
        folder.expect(3, "fuzz a.json --seeds 1 --format github", &["expectation not met: still reproduces"]);
    assert!(!text.contains("progress"), "{text}");
}

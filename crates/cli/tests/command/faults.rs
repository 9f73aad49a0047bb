//! Tests of what the command says about faults that overlap or do nothing, and about the stalls that faults cause.

use crate::common::{cli_command, stderr, stdout, temp_dir_with, unwrapped};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};

const WRITERS: &str = r#"clients: [{ count: 2, every: "50ms", reads: 0 }]"#;
const IDLE_RESTART: &str = r#"timeline: [{ at: "1s", do: { restart: { node: "n1" } } }]"#;

/// A folder with `a.json`, a scenario of three nodes and five seconds.
fn folder_with(name: &str, fields: &str) -> PathBuf {
    let text = format!(r#"{{ version: 1, name: "a", nodes: 3, run_for: "5s", {fields} }}"#);
    temp_dir_with(&format!("faults-{name}"), &[("a.json", &text)])
}

/// Runs a command, checks its exit code, and returns all of its output on one line.
#[track_caller]
fn output_of(folder: &Path, command: &str, exit_code: i32) -> String {
    let output = cli_command(&Vec::from_iter(command.split(' '))).current_dir(folder).output().unwrap();
    let text = stdout(&output) + &stderr(&output);
    assert_eq!(output.status.code(), Some(exit_code), "{command}: {text}");
    unwrapped(&text)
}

#[track_caller]
fn assert_says(text: &str, phrases: &[&str]) {
    assert!(phrases.iter().all(|phrase| text.contains(phrase)), "{phrases:?} in {text}");
}

#[test]
fn short_fault_ends_a_long_one_only_without_compose_faults() {
    for action in ["stall_disk", "pause", "fail_disk", "fill_disk"] {
        let fields = format!(
            r#"{WRITERS}, measure: ["downtime"], expect: [{{ measured: {{ what: "downtime", at_most: "2s" }} }}],
            timeline: [{{ at: "1s", do: {{ {action}: {{ node: "all" }} }}, for: "3s" }},
                {{ at: "1100ms", do: {{ {action}: {{ node: "all" }} }}, for: "100ms" }}]"#
        );
        let folder = folder_with(action, &fields);
        assert_says(&output_of(&folder, "run a.json", 3), &["expected max downtime at most 2.000s"]);
        let text = output_of(&folder, "run a.json --set expect=[]", 3);
        assert_says(&text, &["UNDECIDED timeline[1] of a it had no effect"]);
        output_of(&folder, "replay a.json --seed 1 --set compose_faults=false", 0);
    }
}

#[test]
fn trace_blames_no_partition_for_a_broken_connection() {
    let trace_of = |name: &str, action: &str| {
        let fields = format!(
            r#"network: {{ in_order: true }}, timeline: [{{ at: "1s", do: {{ {name}: {action} }}, for: "500ms" }}]"#
        );
        let text = output_of(&folder_with(&format!("ordered-{name}"), &fields), "run a.json --trace full", 0);
        text.split_once("faults end").expect("the trace reaches the recovery check").0.to_owned()
    };
    let crash = trace_of("crash", r#"{ node: "follower" }"#);
    assert!(crash.contains("(lost: link down)") && !crash.contains("partitioned"), "{crash}");
    let drop = trace_of("drop", "{}");
    assert!(drop.matches("(dropped by the scenario)").count() > 10, "{drop}");
}

#[test]
fn capsule_that_needs_an_early_end_still_replays_and_shrinks() {
    let capsule = include_str!("early-end-capsule.json");
    let folder = temp_dir_with("faults-capsule", &[("a.json", capsule)]);
    output_of(&folder, "replay a.json", 1);
    output_of(&folder, "run a.json --set compose_faults=true", 3);
    output_of(&folder, "shrink a.json -o small.json", 0);
    output_of(&folder, "replay small.json", 1);
}

#[test]
fn overview_says_what_each_entry_did() {
    let timeline = r#"timeline: [
        { at: "0s", do: { pause: { node: "leader" } }, for: "1ms" },
        { at: "1s", do: { drop: { kind: "Heartbeat" } }, for: "1s" },
        { at: "2s", do: { hold: { kind: "append_entries", nth: 2 } } },
        { at: "3s", do: "heal" },
        { at: "4s", do: { crash: { node: "n1" } }, for: "6s" }]"#;
    let text = output_of(&folder_with("overview", timeline), "run a.json -v", 3);
    assert_says(
        &text,
        &["(late, due at 0s)", "for 1s (no effect)", "(matched 1 message)", "(cut short at 5s)"],
    );
    assert_says(
        &text,
        &["(no effect; `hold` continues)", "carried append_entries, append_entries_reply;", " 3 faults"],
    );
    assert!(!text.contains("messages dropped"), "{text}");
}

#[test]
fn entry_without_effect_is_undecided_in_every_format() {
    let folder = folder_with("formats", IDLE_RESTART);
    for format in ["human", "json", "ndjson", "junit", "github", "csv", "markdown"] {
        let commands = ["run a.json", "run a.json --vary pre_vote=0,1", "fuzz a.json"];
        for command in &commands[..if ["csv", "markdown"].contains(&format) { 2 } else { 3 }] {
            let text = output_of(&folder, &format!("{command} --seeds 2 --format {format}"), 3);
            assert_says(&text, &["had no effect in any run", "stop"]);
        }
    }
}

#[test]
fn only_merged_shards_name_a_fault_and_only_if_it_had_no_effect_in_any_run() {
    let fields = r#"timeline: [{ at: "1s", do: { timeout: { node: "n1" } } }],
        chaos: [{ every: "30s", pick: [{ do: { crash: { node: "leader" } }, for: "1s" }] }]"#;
    let folder = folder_with("shards", fields);
    for shard in 1..=2 {
        let text =
            output_of(&folder, &format!("fuzz a.json --seeds 30 --shard {shard}/2 --report-dir s{shard}"), 0);
        assert!(!text.contains("no effect"), "{text}");
    }
    for command in ["merge s1 s2", "fuzz a.json --seeds 30"] {
        let text = output_of(&folder, command, 3);
        assert_says(&text, &["chaos[0] of a it had no effect"]);
        assert!(!text.contains("timeline[0]"), "{text}");
    }
    let text = output_of(&folder, "fuzz a.json --seeds 30 --set chaos=[]", 0);
    assert_says(&text, &[" 0 crashes", "recovery check added 30 crashes"]);
}

#[test]
fn fault_of_links_has_an_effect_only_while_they_can_carry_messages() {
    let actions = [
        r#"isolate: { node: "n1" }"#,
        r#"isolate: { node: "n1", one_way: "in" }"#,
        r#"partition: { groups: [["n1"], ["n2", "n3"]] }"#,
        r#"clog: { node: "n1" }"#,
        r#"slow_link: { node: "n1", latency: "20ms" }"#,
        r#"flap: { node: "n1", every: "30ms" }"#,
        r#"flap: { node: "n1", peer: "n2", every: "30ms" }"#,
        r#"swizzle: { node: "n1" }"#,
    ];
    let crash = r#"{ at: "1s", do: { crash: { node: "n1" } }, for: "1s" }"#;
    for action in actions {
        for (timing, reason) in [
            (r#"at: "1500ms", for: "200ms""#, Some("the node was down")),
            (r#"at: "1500ms", for: "2s""#, None),
            (r#"at: "5s", for: "1s""#, Some("`run_for` ended")),
        ] {
            let fields = format!("timeline: [{crash}, {{ {timing}, do: {{ {action} }} }}]");
            let text = output_of(&folder_with("links", &fields), "run a.json", reason.map_or(0, |_| 3));
            assert_says(&text, reason.as_slice());
        }
    }
}

#[test]
fn built_in_scenarios_give_no_warning() {
    let text = output_of(&folder_with("built-in", ""), "run built-in", 0);
    assert!(!text.contains("no effect"), "{text}");
}

#[test]
fn correct_raft_recovers_beside_a_deposed_leader_and_with_forwarding() {
    let split = r#"timeline: [{ at: "1s", do: { partition: { groups: [["leader", "follower"]] } }, standing: true }]"#;
    for (fields, options) in [
        (split, "--set nodes=5"),
        (split, "--set nodes=5 --system noraft"),
        ("", "--set forward=1 --set snapshot_every=5 --set run_for=2s"),
        (WRITERS, "--set n2.forward=1 --set run_for=1s"),
    ] {
        let text =
            output_of(&folder_with("recovers", fields), &format!("run a.json --seeds 100 {options}"), 0);
        assert!(!text.contains("not checked"), "{text}");
    }
}

#[test]
fn stages_after_an_excuse_still_find_a_bug() {
    let dropped_entries = r#"{ drop: { kind: "append_entries", from: "leader" } }, standing: true"#;
    for (fault, setting) in [
        (r#"{ wipe: { node: "follower" } }, for: "200ms""#, "beyond_raft=true"),
        (r#"{ isolate: { node: "leader", one_way: "in" } }, standing: true"#, "check_quorum=0"),
        (dropped_entries, "lease_reads=1"),
    ] {
        let folder =
            folder_with("excuses", &format!(r#"{WRITERS}, timeline: [{{ at: "2s", do: {fault} }}]"#));
        let command = format!("run a.json --seeds 10 --set {setting}");
        assert_says(&output_of(&folder, &command, 0), &["recovery not checked in 10 runs"]);
        output_of(&folder, &format!("{command} --bug votes-once-and-for-all"), 3);
    }
}

#[test]
fn stall_under_a_node_that_keeps_winning_is_named() {
    let fields = r#"preset: "consul",
        timeline: [{ at: "0s", do: { drop: { kind: "append_entries_reply", to: "n1" } }, standing: true }]"#;
    let text = output_of(&folder_with("winner", fields), "run a.json --seed 10 --set run_for=20s", 3);
    assert!(text.contains("n1 gets no acknowledgements") && !text.contains("settle_within"), "{text}");
}

#[test]
fn transfer_whose_only_running_recipient_is_its_target_has_no_effect() {
    let timeline = r#"timeline: [{ at: "1s", do: { crash: { node: "n1" } } },
        { at: "2s", do: { transfer: { node: ["n1", "n2"], to: "n2" } } }]"#;
    assert_says(&output_of(&folder_with("own-target", timeline), "run a.json", 3), &["hand over to itself"]);
}

#[test]
fn slow_clock_excuses_no_stall_in_which_nobody_wins() {
    let timeline = r#"timeline: [{ at: "1s", do: { drift: { node: "n1", rate: 0.3 } }, standing: true }]"#;
    let folder = folder_with("slow-clock", &format!("{WRITERS}, {timeline}"));
    output_of(&folder, "run a.json --seeds 10", 0);
    output_of(&folder, "run a.json --bug votes-once-and-for-all", 3);
}

#[test]
fn fast_candidate_that_hears_no_vote_is_named_as_the_excuse() {
    let timeline = r#"system: { whitewater: { check_quorum: true } },
        timeline: [{ at: "0s", do: { drift: { node: "n1", rate: 2.4 } }, standing: true },
        { at: "0s", do: { drop: { to: "n1" } }, standing: true }]"#;
    let output = output_of(&folder_with("deaf-candidate", timeline), "run a.json --seed 10", 0);
    assert_says(&output, &["bad timing: a standing `drift` changes the timeouts of n1"]);
}

#[test]
fn heartbeats_for_a_paused_node_are_no_storm() {
    let folder =
        folder_with("long-pause", r#"timeline: [{ at: "1s", do: { pause: { node: "follower" } } }]"#);
    assert_says(
        &output_of(&folder, "fuzz a.json --seeds 1 --no-shrink --set run_for=20000s", 3),
        &["wait for paused nodes"],
    );
}

#[test]
#[ignore = "slow"]
fn heartbeats_that_wait_for_a_fault_are_no_storm() {
    let actions = [
        r#"hold: { from: "follower" }"#,
        r#"clog: { node: "follower" }"#,
        r#"stall_disk: { node: "follower" }"#,
    ];
    for (number, action) in actions.iter().enumerate() {
        // The write makes the stalled disk block its node.
        let fields = format!(
            r#"heartbeat: "5ms", timeline: [{{ at: "1s", do: {{ {action} }} }}, {{ at: "1001ms", do: {{ request: {{ node: "leader" }} }} }}]"#
        );
        let folder = folder_with(&format!("long-wait-{number}"), &fields);
        let text = output_of(&folder, "fuzz a.json --seeds 1 --no-shrink --set run_for=2000s", 3);
        assert!(text.contains("messages wait for a `hold`") && !text.contains("storm"), "{action}: {text}");
    }
}

#[test]
fn output_names_a_failover_that_a_filter_rules_out() {
    let timeline = r#"timeline: [{ at: "1s", do: { drop: { kind: "request_vote" } }, standing: true }]"#;
    let folder = folder_with("no-failover", timeline);
    assert_says(&output_of(&folder, "run a.json", 0), &["the leader was not crashed"]);
}

#[test]
fn overview_marks_an_unfinished_disk_replacement() {
    let fields = r#"system: { whitewater: { members: 3 } }, timeline: [{ at: "4999ms", do: { replace_disk: { node: "n1" } } }]"#;
    assert_says(&output_of(&folder_with("replacement", fields), "run a.json", 0), &["cut short on n1 at 5s"]);
}

#[test]
fn timer_of_one_node_is_refused_with_a_pointer_to_drift() {
    for option in ["election_timeout: '1s-2s'", "election_timeout: 1000", "heartbeat: '1s'", "heartbeat: 50"]
    {
        let folder = folder_with("own-timer", &format!("system: {{ whitewater: {{ n3: {{ {option} }} }} }}"));
        assert_says(&output_of(&folder, "run a.json", 2), &["all nodes share", "drift"]);
    }
}

#[test]
fn markdown_fence_in_a_project_file_is_named() {
    for text in ["```toml\nscenarios = []\n```\n", "Here it is:\n\n```\nscenarios = []\n```\n"] {
        let folder = temp_dir_with("faults-fence", &[("whitewater.toml", text)]);
        assert_says(&output_of(&folder, "check", 2), &["this is a Markdown code fence"]);
    }
}

#[test]
fn only_the_entry_that_blocked_the_others_is_said_to_have_never_run() {
    let timeline = r#"timeline: [{ when: "term > 9", do: ["ring", "heal"] }, { after: "1ms", do: "ring" }]"#;
    let text = output_of(&folder_with("blocked", timeline), "run a.json", 3);
    assert_eq!(text.matches("never ran").count(), 1, "{text}");
    assert_says(&text, &["timeline action 1 never ran", "actions 2 to 3 were waiting for it"]);
}

#[test]
fn explanation_calls_a_fault_by_its_own_name() {
    for (action, phrase) in
        [("restore", "disk is restored from a backup"), ("kill", "n1 is killed"), ("stop", "n1 is stopped")]
    {
        let fields = format!(
            r#"{WRITERS}, beyond_raft: true, expect: [{{ eventually: "term > 9 within 1s of fault" }}], timeline: [
                {{ at: "1s", do: {{ backup: {{ node: "n1" }} }} }},
                {{ at: "3s", id: "fault", do: {{ {action}: {{ node: "n1" }} }}, for: "100ms" }}]"#
        );
        let text = output_of(&folder_with("own-name", &fields), "run a.json -v", 3);
        assert!(text.contains(phrase) && !text.contains("wiped") && !text.contains("a wipe"), "{text}");
    }
}

#[test]
fn fault_is_counted_under_its_own_name() {
    for (name, arguments) in [
        ("throttle", "node: 'n1', link_rate: '1MB/s'"),
        ("slow_link", "node: 'n1', latency: '5ms'"),
        ("slow_disk", "node: 'n1', sync: '5ms'"),
        ("kill", "node: 'n1'"),
        ("stop", "node: 'n1'"),
        ("cut_quorum", "node: 'n1'"),
        ("drop", "kind: 'append_entries'"),
        ("straggle", "kind: 'append_entries'"),
    ] {
        let fields = format!(
            "capacity: {{ link_rate: '9MB/s' }}, timeline: [{{ at: '1s', do: {{ {name}: {{ {arguments} }} }}, for: '99ms' }}]"
        );
        let folder = folder_with("counts", &fields);
        for command in ["run a.json -v", "fuzz a.json --seeds 1 -v"] {
            let text = output_of(&folder, command, 0);
            assert_eq!(text.matches(&format!(" {name} 1 ")).count(), 2, "{text}");
        }
    }
}

#[test]
fn explanation_gives_each_fault_its_own_filter() {
    let fields = format!(
        r#"{WRITERS}, timeline: [{{ at: "0s", do: {{ drop: {{ from: "n2" }} }}, standing: true }},
            {{ at: "0s", do: {{ drop: {{ kind: "append_entries_reply", from: "n3" }} }}, standing: true }},
            {{ at: "0s", do: {{ timeout: {{ node: "n1" }} }} }}]"#
    );
    let text =
        output_of(&folder_with("filters", &fields), "why a.json --set nodes=5 --bug waits-for-everybody", 3);
    assert_says(&text, &["keeps dropping AppendEntries reply messages from n3 to", "; messages from n2 to"]);
    for (fault, phrase) in [
        ("drop: { kind: 'append_entries', term: 1 }", "drops AppendEntries messages of term 1 for"),
        ("slow_link: { node: 'n1', one_way: 'out', latency: '99ms' }", "loses messages from n1 for"),
    ] {
        let fields = format!(
            r#"{WRITERS}, expect: [{{ measured: {{ what: "commit_latency", percent: 100, at_most: "90ms" }} }}],
            timeline: [{{ at: "0s", do: {{ timeout: {{ node: "n1" }} }} }}, {{ at: "1s", do: {{ {fault} }}, for: "1s" }}]"#
        );
        assert_says(&output_of(&folder_with("filter", &fields), "why a.json", 3), &[phrase]);
    }
}

#[test]
fn run_that_stops_before_its_expected_violation_names_the_waiver() {
    let fields = r#"beyond_raft: true, expect: [{ violates: "leader_completeness" }], timeline: [
        { at: "0s", do: { timeout: { node: "n1" } } },
        { at: "300ms", do: { isolate: { node: "n3" } } },
        { at: "310ms", id: "w", do: { request: { node: "n1", client: 1, what: { put: 0 } } } },
        { when: "completed(w)", do: [{ wipe: { node: "n2" } }, { crash: { node: "n1" } }, "heal", { restart: { node: "n2" } }] }]"#;
    let folder = folder_with("amnesia", fields);
    let waiver = "--waive acknowledged_means_kept";
    for command in ["run a.json", "fuzz a.json --seeds 1 --no-shrink"] {
        assert_says(&output_of(&folder, command, 1), &[waiver]);
    }
    output_of(&folder, &format!("run a.json {waiver}"), 0);
}

#[test]
fn timeout_has_an_effect_only_if_it_starts_an_election() {
    let timeout = r#"{ at: "0s", do: { timeout: { node: "n1" } } }"#;
    let folder = folder_with("ignored-timeout", &format!("timeline: [{timeout}]"));
    assert_says(
        &output_of(&folder, "run a.json --set lease_reads=1", 3),
        &["(no effect)", "started no election"],
    );
    assert!(!output_of(&folder, "run a.json --set pre_vote=1", 0).contains("no effect"));
    // The node reads its inbox in order, so a heartbeat from before the timeout cancels it.
    for (time, exit, remark) in [("1s", 0, "to resume)"), ("1200ms", 3, "to resume; no effect)")] {
        let fields = format!(
            r#"timeline: [{timeout}, {{ at: "1s", do: {{ pause: {{ node: "n2" }} }}, for: "220ms" }},
                {{ at: "{time}", do: {{ timeout: {{ node: "n2" }} }} }}]"#
        );
        assert_says(&output_of(&folder_with("queued-timeout", &fields), "run a.json -v", exit), &[remark]);
    }
}

#[test]
fn overview_says_what_an_entry_waited_for() {
    for (obstacle, action, remark) in [
        (
            "delay: { kind: 'append_entries_reply', from: 'n3', nth: 1, takes: '1500ms' }",
            "replace_disk: { node: 'n3' }",
            "(waited until 2.6s for n3's messages in flight)",
        ),
        (
            "pause: { node: 'n2' }",
            "replace_disk: { node: 'n3' }",
            "waited in vain for n3's removal to commit",
        ),
        ("pause: { node: 'n1' }", "transfer: { node: 'n1', to: 'n2' }", "(waited for n1 to resume)"),
        ("stall_disk: { node: 'n2' }", "snapshot: { node: 'n2' }", "(waited for n2's stalled disk)"),
        ("pause: { node: 'n3' }", "stop: { node: 'n1' }", "for another leader)"),
    ] {
        let fields = format!(
            r#"{WRITERS}, members: 3, timeline: [{{ at: "0s", do: {{ timeout: {{ node: "n1" }} }} }},
                {{ at: "1s", do: {{ {obstacle} }} }}, {{ at: "1100ms", do: {{ {action} }} }}]"#
        );
        assert_says(&output_of(&folder_with("waits", &fields), "run a.json -v", 0), &[remark]);
    }
}

#[test]
fn action_that_its_node_never_handles_has_waited_in_vain() {
    let crash = r#", for: "1s" }, { at: "1500ms", do: { crash: { node: "n2" } }, for: "100ms" }"#;
    for (obstacle, remark) in [("pause", "n2 to resume"), ("stall_disk", "n2's stalled disk")] {
        for ending in [", standing: true }", crash] {
            let fields = format!(
                r#"{WRITERS}, timeline: [{{ at: "0s", do: {{ timeout: {{ node: "n1" }} }} }},
                    {{ at: "1200ms", do: {{ snapshot: {{ node: "n2" }} }} }},
                    {{ at: "1s", do: {{ {obstacle}: {{ node: "n2" }} }} {ending}]"#
            );
            let text = output_of(&folder_with("in-vain", &fields), "run a.json -v", 0);
            assert_says(&text, &[&format!("(waited in vain for {remark})")]);
        }
    }
}

#[test]
fn election_completes_no_transfer_that_the_leader_has_not_received() {
    for ending in ["standing: true", "for: '1s'"] {
        // One of the two targets wins the election.
        for target in ["n2", "n3"] {
            let fields = format!(
                r#"timeline: [{{ at: "0s", do: {{ timeout: {{ node: "n1" }} }} }},
                    {{ at: "1s", do: {{ pause: {{ node: "n1" }} }}, {ending} }},
                    {{ at: "1050ms", do: {{ transfer: {{ node: "n1", to: "{target}" }} }}, id: "t" }}],
                expect: [{{ never: "completed(t)" }}]"#
            );
            output_of(&folder_with("unreceived-transfer", &fields), "fuzz a.json --seeds 5", 0);
        }
    }
}

#[test]
fn capsule_keeps_its_heading_although_its_run_violates_more() {
    let folder = folder_with("heading", WRITERS);
    output_of(&folder, "fuzz a.json --seed 1 --no-shrink --bug half-is-a-majority-of-copies", 1);
    let capsule = fs::read_dir(folder.join("reports/failures")).unwrap().next().unwrap().unwrap().path();
    // Shrinking an invariant's violation can give such a capsule, because it stops each run there.
    let text = fs::read_to_string(capsule).unwrap().replace("acknowledged_means_kept", "commit_durability");
    let mut capsule: Value = serde_json::from_str(&text).unwrap();
    let run = output_of(&folder, "run a.json --seed 1 --bug half-is-a-majority-of-copies", 1);
    let step = run.split_once("Also at step ").and_then(|(_, rest)| rest.split_once(':')).unwrap().0;
    capsule["found"]["step"] = step.parse::<u64>().unwrap().into();
    fs::write(folder.join("b.json"), capsule.to_string()).unwrap();
    for command in ["why", "replay"] {
        let text = output_of(&folder, &format!("{command} b.json"), 1);
        assert_says(&text, &["FAIL committed entry not durable", ": acknowledged operation is not durable"]);
    }
}

#[test]
fn advice_on_accepting_is_one_sentence_of_a_campaign_without_a_panic() {
    let folder = folder_with("accept", "");
    fs::write(folder.join("whitewater.toml"), "system = 'whitewater'\n").unwrap();
    let text = output_of(&folder, "fuzz a.json --seeds 1 --no-shrink --bug forgets-vote", 1);
    assert!(text.contains("add -v for their") && !text.contains("cause = "), "{text}");
    assert!(!output_of(&folder, "run a.json --bug forgets-vote", 1).contains("To accept"));
    assert_says(&output_of(&folder, "run a.json --bug forgets-vote -v", 1), &["cause = "]);
    if cfg!(unix) {
        let script = r#"while read -r line; do case "$line" in
            '{"hello"'*) echo '{"name":"a"}' ;; *) echo '{"panic":"TypeError"}' ;; esac; done"#;
        fs::write(folder.join("a.sh"), script).unwrap();
        fs::write(folder.join("whitewater.toml"), "program = 'sh a.sh'\n").unwrap();
        let text = output_of(&folder, "fuzz a.json --seeds 1 --no-shrink --report-dir panic", 1);
        assert!(text.contains("TypeError") && !text.contains("To accept"), "{text}");
    }
}

#[test]
fn missed_expectation_of_the_suite_is_put_in_words_and_has_steps() {
    let lost = r#"chaos=[{"every":"1ms","pick":[{"do":{"drop":{"kind":"TimeoutNow"}},"for":"2ms"}]}]"#;
    let text =
        output_of(&folder_with("suite", ""), &format!("fuzz suite/busy-transfer --seeds 1 --set {lost}"), 3);
    assert_says(&text, &["Leadership must move to a healthy follower", "is asked to transfer leadership"]);
    assert!(!text.contains("expected `leader"), "{text}");
}

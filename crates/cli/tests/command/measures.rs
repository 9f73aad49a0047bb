//! Tests that the requested measures are printed, and that their bounds neither flatter nor invent.

use crate::common::{cli_command, stderr, stdout, temp_dir_with, unwrapped, whitewater};
use serde_json::Value;
use std::path::{Path, PathBuf};

/// Writes a scenario of three nodes with these further fields to `a.json` in a new folder.
pub(crate) fn folder_with(name: &str, fields: &str) -> PathBuf {
    temp_dir_with(
        name,
        &[("a.json", &format!(r#"{{ version: 1, name: "a", nodes: 3, run_for: "8s", {fields} }}"#))],
    )
}

/// Runs a command line in `folder`, and returns its exit code, its results and its messages.
pub(crate) fn run_in(folder: &Path, line: &str) -> (i32, String, String) {
    let words = shlex::split(line.trim().trim_start_matches("whitewater ")).unwrap();
    let output =
        cli_command(&Vec::from_iter(words.iter().map(String::as_str))).current_dir(folder).output().unwrap();
    (output.status.code().unwrap(), stdout(&output), stderr(&output))
}

fn bounded(measure: &str, limit: &str) -> String {
    format!(
        r#"measure: ["{measure}"], expect: [{{ measured: {{ what: "{measure}", percent: 100, at_most: {limit} }} }}]"#
    )
}

#[test]
fn lasting_loss_of_quorum_misses_every_bound_beyond_the_clients_patience() {
    for (pace, start) in [("think", "1s"), ("every", "1s"), ("think", "0s")] {
        for measure in ["commit_latency", "unavailability", "downtime", "longest_outage"] {
            let fields = format!(
                r#"clients: [{{ count: 1, {pace}: "300ms" }}], timeline: [{{ at: "{start}", do: {{ crash: {{ node: ["n1", "n2"] }} }} }}], {}"#,
                bounded(measure, r#""6s""#)
            );
            let (code, text, _) = run_in(&folder_with("measures-no-quorum", &fields), "run a.json");
            assert_eq!(code, 3, "{pace} {start} {measure}: {text}");
        }
    }
}

#[test]
fn healthy_cluster_meets_a_bound_of_zero_although_its_first_election_is_slow() {
    for (measure, limit) in [
        ("unavailability", r#""0s""#),
        ("downtime", r#""0s""#),
        ("leader_changes", "0"),
        ("commit_latency", r#""150ms""#),
    ] {
        let fields = format!(
            r#"election_timeout: ["2s", "4s"], clients: [{{ count: 1, every: "200ms" }}],
            timeline: [{{ at: "0s", do: {{ crash: {{ node: "n1" }} }}, for: "100ms" }}], {}"#,
            bounded(measure, limit)
        );
        let (code, text, _) = run_in(&folder_with("measures-healthy", &fields), "run a.json");
        assert_eq!(code, 0, "{measure}: {text}");
    }
}

#[test]
fn first_election_counts_if_faults_prevent_it() {
    let fields = format!(
        r#"clients: [{{ count: 1, think: "50ms" }}], timeline: [{{ at: "0s", do: {{ isolate: {{ node: "all" }} }}, for: "3s" }}], {}"#,
        bounded("downtime", r#""2900ms""#)
    );
    assert_eq!(run_in(&folder_with("measures-late-start", &fields), "run a.json").0, 3);
}

#[test]
fn bound_on_outages_is_not_met_without_clients() {
    for measure in ["unavailability", "downtime", "longest_outage"] {
        let (code, text, _) =
            run_in(&folder_with("measures-no-clients", &bounded(measure, r#""1s""#)), "run a.json");
        assert!(code == 3 && text.contains("it needs `clients`"), "{measure}: {text}");
    }
}

const CRASH: &str = r#"clients: [{ count: 1, every: "100ms" }], election_timeout: ["500ms", "1s"],
    timeline: [{ at: "3s", do: { crash: { node: "leader" } } }], measure: ["downtime", "leader_changes"],
    expect: [{ measured: { what: "downtime", at_most: "200ms" } }]"#;

/// The same scenario with a bound that only all runs together can miss.
fn crash_with_pooled_bound() -> String {
    CRASH.replace("at_most", "percent: 90, at_most")
}

#[test]
fn missed_bound_names_the_worst_seed_and_its_command_reproduces_the_value() {
    let folder = folder_with("measures-worst-seed", &crash_with_pooled_bound());
    let downtime = |seed| {
        let json: Value =
            serde_json::from_str(&run_in(&folder, &format!("run a.json --seed {seed} --format json")).1)
                .unwrap();
        json["scenarios"][0]["measures"][0]["greatest"].as_u64().unwrap()
    };
    let worst_seed = (1..=6).max_by_key(|seed| downtime(*seed)).unwrap();
    for command in ["run", "fuzz"] {
        let (code, text, _) = run_in(&folder, &format!("{command} a.json --seeds 6"));
        assert!(code == 3 && unwrapped(&text).contains("leader changes 1 1 1 1 1 6"), "{text}");
        let value = text
            .lines()
            .find_map(|line| line.trim().strip_prefix(&format!("worst is seed {worst_seed}, with ")))
            .expect(&text);
        let (value, command) = value.trim_start_matches("a p90 of ").split_once(": ").expect(&text);
        let (code, replay, _) = run_in(&folder, &format!("{command} --set min_runs=1"));
        assert!(code == 3 && replay.contains(&format!("measured {value}")), "{replay}");
    }
}

#[test]
fn run_that_misses_a_bound_prints_its_trace() {
    let (code, text, _) = run_in(&folder_with("measures-trace", CRASH), "run a.json --trace full");
    assert!(code == 3 && text.contains("RequestVote"), "{text}");
}

#[test]
fn page_and_explanation_of_a_missed_bound_give_the_measured_outage() {
    let folder = folder_with("measures-explained", CRASH);
    let json: Value = serde_json::from_str(&run_in(&folder, "run a.json --format json").1).unwrap();
    let millis = json["scenarios"][0]["measures"][0]["greatest"].as_u64().unwrap() / 1_000_000;
    for command in ["why a.json", "report a.json -o -"] {
        let text = unwrapped(&run_in(&folder, command).1).replace(',', "");
        let length = text.split("a client waits and no write is acknowledged for ").nth(1).expect(command);
        let shown: f64 = length
            .split(|character: char| character != '.' && !character.is_ascii_digit())
            .next()
            .unwrap()
            .parse()
            .unwrap();
        assert!((shown - millis as f64).abs() <= 1.0, "{command}: {shown} for {millis} ms");
    }
}

#[test]
fn merged_shards_have_the_measures_and_the_bounds_of_the_whole_campaign() {
    let folder = folder_with("measures-shards", &crash_with_pooled_bound());
    for shard in [1, 2] {
        assert_eq!(
            run_in(&folder, &format!("fuzz a.json --seeds 6 --shard {shard}/2 --report-dir shards/{shard}"))
                .0,
            0
        );
    }
    let (whole, merged) =
        (run_in(&folder, "fuzz a.json --seeds 6"), run_in(&folder, "merge shards --report-dir merged"));
    assert_eq!((merged.0, merged.1), (3, whole.1));
}

#[test]
fn measure_without_a_bound_is_not_shown_as_an_expectation() {
    let fields = r#"capacity: { link_rate: "1MB/s" }, clients: [{ count: 1, every: "100ms" }], measure: ["link_bytes", "catch_up_time"]"#;
    let folder = folder_with("measures-capacity", fields);
    for options in ["", "-v", "--seeds 2", "--seeds 2 -v"] {
        let (code, text, _) = run_in(&folder, &format!("run a.json {options}"));
        assert!(
            code == 0 && text.contains("link bytes") && text.contains("KB") && !text.contains("expect"),
            "{text}"
        );
    }
}

#[test]
fn crowded_overview_keeps_the_requested_measures() {
    let text = stdout(&whitewater(&["run", "measure/failover"]));
    assert!(
        ["failover time: p50", "unavailability: p50", "throughput: "].iter().all(|part| text.contains(part)),
        "{text}"
    );
}

#[test]
fn every_measure_that_a_scenario_accepts_is_listed() {
    let schema: Value = serde_json::from_str(&stdout(&whitewater(&["schema", "scenarios"]))).unwrap();
    let accepted = schema["$defs"]["Measure"]["oneOf"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|measure| measure["const"].as_str());
    let list = stdout(&whitewater(&["list", "measures"]));
    assert_eq!(
        Vec::from_iter(list.lines().filter_map(|line| line.split(' ').next())),
        Vec::from_iter(accepted)
    );
    assert_eq!(list.lines().count(), 19);
}

#[test]
fn bound_is_judged_exactly_although_percentiles_are_estimates() {
    // Most requests take exactly 20ms, and the others wait for a failover.
    let cluster = r#"network: { latency: "5ms" }, disk: { sync: "0ms" }, clients: [{ count: 1, every: "100ms", reads: 0 }],
        timeline: [{ at: "2s", do: { crash: { node: "leader" } } }], measure: ["commit_latency"]"#;
    for (limit, expected_code) in [
        (r#"at_most: "20ms""#, 0),
        (r#"at_most: "19999us""#, 3),
        (r#"at_least: "20ms""#, 0),
        (r#"at_least: "20001us""#, 3),
    ] {
        let fields = format!(r#"{cluster}, expect: [{{ measured: {{ what: "commit_latency", {limit} }} }}]"#);
        let (code, text, _) = run_in(&folder_with("measures-exact", &fields), "run a.json --seeds 5");
        assert_eq!(code, expected_code, "{limit}: {text}");
        assert!(text.contains("commit latency  20ms"), "{text}");
    }
}

#[test]
fn start_up_counts_only_if_a_fault_delays_it() {
    for (fault, duration, expected_code) in [
        (r#"drop: { kind: "request_vote" }"#, "3s", 3),
        (r#"drop: { kind: "request_vote_reply" }"#, "3s", 3),
        (r#"pause: { node: "all" }"#, "3s", 3),
        (r#"pause: { node: "all" }"#, "1ms", 0),
    ] {
        let fields = format!(
            r#"election_timeout: ["1s", "2s"], clients: [{{ count: 1, every: "200ms" }}],
            timeline: [{{ at: "10ms", do: {{ {fault} }}, for: "{duration}" }}], {}"#,
            bounded("downtime", r#""100ms""#)
        );
        let (code, text, _) = run_in(&folder_with("measures-start-up", &fields), "run a.json");
        assert_eq!(code, expected_code, "{fault} for {duration}: {text}");
    }
}

#[test]
fn only_voter_wins_its_elections_at_once_whatever_other_nodes_do() {
    let crash = r#"{ at: "4s", do: { crash: { node: "n1" } }, for: "1s" }"#;
    let lose_others = r#"{ at: "0s", do: { crash: { node: ["n2", "n3"] } } }"#;
    let remove_others = r#"{ at: "1s", do: { members: { voters: ["n1"] } } }"#;
    for (members, first_action) in [(1, lose_others), (3, remove_others)] {
        let fields = format!(
            r#"system: {{ whitewater: {{ members: {members} }} }}, timeline: [{first_action}, {crash}], {}"#,
            bounded("election_time", r#""100ms""#)
        );
        let (code, text, messages) = run_in(&folder_with("measures-only-voter", &fields), "run a.json");
        assert!(code == 0 && !messages.contains("nothing can be committed"), "{text}{messages}");
    }
}

#[test]
fn pass_says_that_late_replies_can_hide_an_outage() {
    for (settings, client, warns) in [
        (r#"client_retries: "round_robin""#, r#"timeout: "50ms""#, true),
        (r#"client_retries: "next_node""#, r#"timeout: "50ms""#, true),
        (r#"client_retries: "backoff""#, r#"timeout: "50ms", node: "n1""#, true),
        (r#"client_retries: "backoff""#, r#"timeout: "50ms""#, false),
        (r#"client_retries: "next_node""#, r#"timeout: "5s""#, false),
        (r#"preset: "etcd""#, r#"timeout: "50ms""#, false),
    ] {
        let fields = format!(
            r#"{settings}, latency: "40ms", settle: false, measure: ["commit_latency"], clients: [{{ count: 1, every: "200ms", {client} }}]"#
        );
        let (code, text, _) = run_in(&folder_with("measures-late-reply", &fields), "run a.json");
        assert_eq!((code, text.contains("accepts a late reply")), (0, warns), "{fields}: {text}");
    }
}

#[test]
fn pass_says_that_runs_without_a_request_are_not_measured() {
    for (every, warns) in [("20s", true), ("1s", false)] {
        let fields =
            format!(r#"clients: [{{ count: 1, every: "{every}" }}], {}"#, bounded("downtime", r#""1s""#));
        let folder = folder_with("measures-no-request", &fields);
        for command in ["run a.json", "fuzz a.json", "run a.json --vary pre_vote=false,true"] {
            let (code, text, _) = run_in(&folder, &format!("{command} --seeds 10"));
            assert_eq!((code, text.contains("some runs sent no request")), (0, warns), "{command}: {text}");
        }
    }
}

#[test]
fn pass_says_that_an_outage_between_requests_is_not_counted() {
    for measure in ["unavailability", "downtime", "longest_outage"] {
        // Frequent requests see the outage that rare ones miss.
        for (think, expected) in [("50ms", 3), ("5s", 0)] {
            let fields = format!(
                r#"clients: [{{ count: 1, think: "{think}" }}], {},
                timeline: [{{ at: "7s", do: {{ crash: {{ node: ["n1", "n2"] }} }}, for: "500ms" }}]"#,
                bounded(measure, r#""300ms""#)
            );
            let folder = folder_with("measures-between-requests", &fields);
            for command in ["run --seed 1", "fuzz --seeds 2", "run --seeds 2 --vary pre_vote=false,true"] {
                let (code, text, _) = run_in(&folder, &format!("{command} a.json"));
                assert_eq!(code, expected, "{command}: {text}");
                assert!(code != 0 || unwrapped(&text).contains("between requests"), "{command}: {text}");
            }
        }
    }
}

#[test]
fn transfer_measures_agree_with_the_completion_of_each_transfer() {
    // The second target is down, and the run ends during the last transfer.
    let fields = r#"settle: false, measure: ["transfer_time", "failed_transfers"], timeline: [
        { at: "1s", as: { a: "follower", b: "follower" }, id: "first", do: { transfer: { to: "a" } } },
        { at: "2s", do: { crash: { node: "b" } }, for: "2s" },
        { at: "3s", id: "second", do: { transfer: { to: "b" } } },
        { at: "7999500us", do: { transfer: {} } }],
        expect: [{ finally: "completed(first) and not completed(second)" }]"#;
    let folder = folder_with("measures-transfers", fields);
    let (code, json, _) = run_in(&folder, "run a.json --seeds 5 --format json");
    assert_eq!(code, 0, "{json}");
    let json: Value = serde_json::from_str(&json).unwrap();
    let runs = json["scenarios"][0]["per_seed"].as_array().unwrap();
    assert_eq!(runs.len(), 5);
    for run in runs {
        assert_eq!([&run["failed_transfers"], &run["transfer_time_p50"]], [1, 500_000], "{run}");
        let time = run["transfer_time_max"].as_u64().unwrap();
        for (limit, expected_code) in [(time, 0), (time - 1, 3)] {
            let expect = format!(r#"expect=[{{"finally": "completed(first) within {limit}ns"}}]"#);
            let line = format!("run a.json --seed {} --set '{expect}'", run["seed"]);
            assert_eq!(run_in(&folder, &line).0, expected_code, "{line}");
        }
    }
}

#[test]
fn scripted_request_is_unanswered_if_it_is_refused_lost_or_late() {
    let ask = |node| {
        format!(r#"{{ at: "2s", do: {{ request: {{ node: "{node}", client: 1, what: {{ put: 0 }} }} }} }}"#)
    };
    let pause = |time| {
        format!(r#"{{ at: "1999ms", as: "slow", do: {{ pause: {{ node: "all" }} }}, for: "{time}" }}"#)
    };
    let cut = r#"{ at: "1999ms", do: { isolate: { node: "leader" } } }"#;
    for (timeline, expected) in [
        (ask("leader"), 0),
        (ask("follower"), 1),
        (format!("{}, {}", pause("40ms"), ask("leader")), 0),
        (format!("{}, {}", pause("600ms"), ask("leader")), 1),
        (format!("{cut}, {}", ask("leader")), 1),
    ] {
        let fields = format!(r#"measure: ["unanswered_requests"], timeline: [{timeline}]"#);
        let (_, text, errors) = run_in(&folder_with("measures-unanswered", &fields), "run a.json");
        assert!(text.contains(&format!("unanswered requests: {expected}")), "{timeline}: {text}{errors}");
    }
}

#[test]
fn values_of_each_seed_are_those_of_running_it_alone() {
    let fields = r#"clients: [{ count: 1, every: "100ms" }], timeline: [{ at: "2s", do: { crash: { node: "leader" } } }],
        measure: ["commit_latency", "throughput", "terms", "messages_per_request"]"#;
    let folder = folder_with("measures-per-seed", fields);
    let scenario =
        |line: &str| serde_json::from_str::<Value>(&run_in(&folder, line).1).unwrap()["scenarios"][0].take();
    let campaign = scenario("fuzz a.json --seeds 4 --format json");
    for seed in 1..=4 {
        let (values, alone) =
            (&campaign["per_seed"][seed - 1], scenario(&format!("run a.json --seed {seed} --format json")));
        assert_eq!(values["seed"], seed.to_string());
        for measure in alone["measures"].as_array().unwrap() {
            let name = measure["measure"].as_str().unwrap();
            if name == "commit_latency" {
                assert_eq!(
                    [&values["commit_latency_p90"], &values["commit_latency_max"]],
                    [&measure["p90"], &measure["greatest"]]
                );
            } else {
                assert_eq!(values[name], measure["greatest"], "{name}");
            }
        }
    }
}

#[test]
fn missed_bound_on_messages_is_explained_by_their_kinds() {
    let fields = |limit| {
        format!(r#"clients: [{{ count: 1, every: "100ms" }}], {}"#, bounded("messages_per_request", limit))
    };
    assert_eq!(run_in(&folder_with("measures-messages", &fields("30")), "run a.json").0, 0);
    let (code, text, _) = run_in(&folder_with("measures-messages", &fields("2.5")), "why a.json");
    assert!(
        code == 3 && text.contains("at most 2.5") && unwrapped(&text).contains(" AppendEntries with "),
        "{text}"
    );
}

#[test]
fn missed_bound_on_transfers_is_explained_by_the_one_that_missed_it() {
    let timeline = r#"timeline: [{ at: "1s", do: { transfer: {} } },
        { at: "2s", as: { down: "follower" }, do: { crash: { node: "down" } } }, { at: "3s", do: { transfer: { to: "down" } } }]"#;
    for (measure, limit, line) in [
        ("transfer_time", "'1ms'", "1.000s - the longest transfer time begins here"),
        ("failed_transfers", "0", "3.000s - the first transfer that fails begins here"),
    ] {
        let fields = format!("{timeline}, {}", bounded(measure, limit));
        let (code, text, _) = run_in(&folder_with("measures-slow-transfer", &fields), "why a.json");
        assert!(code == 3 && unwrapped(&text).contains(line), "{text}");
    }
}

#[test]
fn missed_bound_on_time_is_explained_by_what_the_nodes_did_meanwhile() {
    let slow_disks = r#"clients: [{ count: 1, every: "100ms", reads: 0, timeout: "10s" }], timeline: [
        { at: "1s", do: { kill: { node: "leader" } } }, { at: "1s", do: { slow_disk: { node: "all", sync: "1s" } }, for: "1100ms" }]"#;
    let lost_read = r#"timeline: [{ at: "1s", do: { request: { node: "leader", client: 1, what: { put: 0 } } } },
        { at: "2s", do: { request: { node: "follower", client: 2, what: { get: 0 } } } }]"#;
    let restart = r#"clients: [{ count: 1, every: "20ms", reads: 0 }], timeline: [{ at: "1ms", do: { timeout: { node: "n1" } } },
        { at: "1s", do: { isolate: { node: "n3" } }, for: "100ms" }]"#;
    let removal = r#"members: 3, timeline: [{ at: "1s", do: { remove: { node: "follower" } } }]"#;
    for (fields, measure, limit, lines) in [
        (slow_disks, "longest_outage", "'500ms'", ["waiting for fsyncs", "has meanwhile sent"]),
        (
            lost_read,
            "unanswered_requests",
            "0",
            ["a read (c2#1), which is refused and not sent again", "as follower, and refuses it at once"],
        ),
        (restart, "apply_lag", "'50ms'", ["n3 has not applied an entry", "n1 has meanwhile sent"]),
        (
            removal,
            "change_time",
            "'1us'",
            ["1.000s - the slowest membership change begins", "AppendEntries with"],
        ),
    ] {
        let fields = format!("{fields}, {}", bounded(measure, limit));
        let (code, text, errors) = run_in(&folder_with("measures-meanwhile", &fields), "why a.json");
        assert!(code == 3 && lines.iter().all(|line| unwrapped(&text).contains(line)), "{text}{errors}");
    }
}

#[test]
fn lags_and_changes_count_for_as_long_as_they_really_last() {
    let isolation =
        r#"{ at: "1ms", do: { timeout: { node: "n1" } } }, { at: "1s", do: { isolate: { node: "n3" } } }"#;
    let then = |action: &str| format!(r#"{isolation}, {{ at: "2s", do: {{ {action}: {{ node: "n3" }} }} }}"#);
    let reversal =
        r#"{ at: "1s", do: { add: { node: "n4" } } }, { at: "1001ms", do: { remove: { node: "n4" } } }"#;
    let refusal = r#"{ at: "1s", do: { add: { node: "n4", ask: "follower" } } }, { at: "7s", do: { add: { node: "n4" } } }"#;
    for (timeline, measure, percent, exit_code) in [
        (isolation, "apply_lag", 90, 3),
        (&then("crash"), "apply_lag", 100, 3),
        (&then("remove"), "apply_lag", 100, 3),
        (reversal, "change_time", 100, 3),
        (refusal, "change_time", 100, 0),
    ] {
        let file = format!(
            r#"{{ version: 1, name: "a", nodes: 4, members: 3, run_for: "8s", network: {{ latency: "5ms" }},
            clients: [{{ count: 2, every: "50ms" }}], timeline: [{timeline}],
            expect: [{{ measured: {{ what: "{measure}", percent: {percent}, at_most: "200ms" }} }}] }}"#
        );
        let (code, text, errors) =
            run_in(&temp_dir_with("measures-lags", &[("a.json", &file)]), "run a.json --seed 1");
        assert_eq!(code, exit_code, "{timeline}: {text}{errors}");
    }
}

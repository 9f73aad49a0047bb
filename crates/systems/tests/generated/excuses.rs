//! An excuse needs a control: standing faults under which the correct Raft recovers in every seed excuse no planted bug,
//! unless they make the timing bad.

use crate::generator::{is_accepted, runner_for, standing_fault_file};
use crate::{Finding, sample};
use serde_json::{Value, json};
use whitewater_check::property::Property;
use whitewater_scenario::draws::mix;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::{RecoveryOutcome, Verdict};
use whitewater_systems::whitewater::bugs::BUGS;

const SAMPLE_SIZE: u64 = 100;
const BUGS_PER_FILE: u64 = 6;
const CONTROL_SEEDS: u64 = 100;

fn runs(file: &Value, seeds: impl Iterator<Item = u64>) -> impl Iterator<Item = Verdict> {
    runs_with(file, seeds, Settings::default())
}

fn runs_with(
    file: &Value,
    seeds: impl Iterator<Item = u64>,
    settings: Settings,
) -> impl Iterator<Item = Verdict> {
    let scenario = Scenario::parse("generated.json", &file.to_string()).expect("the file is valid");
    let mut runner = runner_for(&scenario.plan(1));
    seeds.map(move |seed| runner.run(scenario.plan(seed), &settings).expect("the system accepts the file"))
}

/// Returns true if the correct Raft recovers in every seed.
fn recovers(file: &Value, seed_count: u64) -> Result<bool, Finding> {
    for verdict in runs(file, 1..=seed_count) {
        require!(
            verdict.stalled.is_none(),
            "a correct Raft stalls",
            "seed {}: {:?}\n{file}",
            verdict.seed,
            verdict.stalled
        );
        if verdict.settling != RecoveryOutcome::Settled {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns the number of runs in which a bug stalled.
fn judge(number: u64) -> Result<u64, Finding> {
    let file = standing_fault_file(number);
    if !is_accepted(&file) || !recovers(&file, 3)? {
        return Ok(0);
    }
    let bugs = Vec::from_iter(BUGS.iter().filter(|bug| bug.properties.contains(&Property::Progress)));
    let planted_files = (0..10 * BUGS_PER_FILE).map(|attempt| {
        let mut planted = file.clone();
        planted["system"]["whitewater"]["bug"] = bugs[mix(number, attempt) as usize % bugs.len()].name.into();
        planted
    });
    let mut stall_count = 0;
    for (seed, planted) in (1..=BUGS_PER_FILE).zip(planted_files.filter(is_accepted)) {
        let verdict = runs(&planted, seed..=seed).next().expect("one seed gives one run");
        stall_count += u64::from(verdict.stalled.is_some());
        // A bug that is found anyway is not hidden.
        let excuse = verdict.liveness_skip_reason().filter(|_| verdict.failures().next().is_none());
        // Raft promises nothing under bad timing. The simulator checks itself that the bug recovers without it.
        let is_about_timing =
            |excuse: &&str| excuse.starts_with("bad timing") || excuse.contains("a long delay");
        if let Some(excuse) = excuse.filter(|excuse| !is_about_timing(excuse)) {
            // The control must also elect a leader under the faults. A leader from before them proves nothing about that.
            let mut failover = file.clone();
            let crash = json!({ "at": "1990ms", "do": { "crash": { "node": "all" } }, "for": "1ms" });
            failover["timeline"].as_array_mut().expect("every file has a timeline").push(crash);
            require!(
                !(recovers(&file, CONTROL_SEEDS)? && recovers(&failover, CONTROL_SEEDS)?),
                "a bug is excused",
                "seed {seed}: {excuse}\n{planted}"
            );
            break;
        }
    }
    Ok(stall_count)
}

#[test]
fn faults_that_a_correct_raft_survives_excuse_no_bug() {
    let results = sample::judge_all(SAMPLE_SIZE, judge);
    let describe = |(number, result): (&u64, &Result<u64, Finding>)| {
        result
            .as_ref()
            .err()
            .map(|finding| format!("scenario {number}: {}: {}\n", finding.kind, finding.details))
    };
    let report = String::from_iter(results.iter().filter_map(describe));
    assert!(report.is_empty(), "\n{report}");
    // The test is empty unless some bug stalls. A short sample may have none, so this goes on beyond it.
    let has_stall = |result: &Result<u64, Finding>| result.as_ref().is_ok_and(|stall_count| *stall_count > 0);
    assert!(
        results.values().any(has_stall) || (0..SAMPLE_SIZE).any(|number| has_stall(&judge(number))),
        "no planted bug stalls"
    );
}

/// A file in which n1 leads first, and the recovery check begins with an election.
fn contested_election(node_count: u8, standing_faults: [Value; 2]) -> Value {
    let mut timeline = vec![
        json!({ "at": "1ms", "do": { "timeout": { "node": "n1" } } }),
        json!({ "at": "1980ms", "do": { "crash": { "node": "all" } }, "for": "1ms" }),
    ];
    timeline.extend(standing_faults.map(|fault| json!({ "at": "1s", "do": fault, "standing": true })));
    json!({
        "version": 1, "name": "contested", "nodes": node_count, "run_for": "2s",
        "clients": [{ "count": 1, "every": "200ms" }], "timeline": timeline,
    })
}

/// The grammar seldom writes a node that cannot win but keeps trying, so this sweeps the delays around each limit.
#[test]
#[ignore = "slow"]
fn correct_raft_fails_under_no_delay_that_favours_a_rival() {
    let mut files = Vec::new();
    for delay in (40..=180).step_by(20).map(|millis| format!("{millis}ms")) {
        for (node, rate) in [("n1", 0.2), ("n1", 0.8), ("n2", 1.01), ("n2", 1.5), ("n2", 2.5)] {
            let drift = json!({ "drift": { "node": node, "rate": rate } });
            let mut file = contested_election(
                2,
                [drift, json!({ "delay": { "kind": "request_vote", "takes": delay } })],
            );
            // Only n1 gets the writes of this time, so n2 cannot win.
            let isolation = json!({ "at": "600ms", "do": { "isolate": { "node": "n2" } }, "for": "1390ms" });
            file["timeline"].as_array_mut().expect("every file has a timeline").push(isolation);
            files.push(file);
        }
        for deafness in [
            json!({ "delay": { "to": "n1", "takes": "368ms" } }),
            json!({ "drop": { "to": "n1" } }),
            json!({ "drop": { "to": "n3", "kind": "append_entries" } }),
        ] {
            for (node_count, max_timeout) in [(3, "200ms"), (5, "300ms")] {
                let mut file = contested_election(
                    node_count,
                    [deafness.clone(), json!({ "delay": { "takes": delay } })],
                );
                file["election_timeout"] = json!(["150ms", max_timeout]);
                files.push(file);
            }
        }
    }
    files.retain(|file| runs(file, 1..=10).any(|verdict| verdict.failures().next().is_some()));
    assert!(files.is_empty(), "{}", Value::from(files));
}

/// A leader's lease runs on its own clock, so a fast clock shortens the round trip that it can wait for.
#[test]
fn correct_raft_fails_under_no_delay_that_outlasts_a_fast_lease() {
    let mut files = Vec::new();
    for delay in (10..=130).step_by(10).map(|millis| format!("{millis}ms")) {
        for (node, rate) in [("all", 0.5), ("all", 1.1), ("all", 2.0), ("all", 4.0), ("n2", 2.0)] {
            let drift = json!({ "drift": { "node": node, "rate": rate } });
            let mut file =
                contested_election(3, [drift, json!({ "delay": { "from": "n1", "takes": delay } })]);
            file["heartbeat"] = json!("10ms");
            file["system"] = json!({ "whitewater": { "check_quorum": true, "leader_lease": 50 } });
            files.push(file);
        }
    }
    files.retain(|file| runs(file, 1..=5).any(|verdict| verdict.failures().next().is_some()));
    assert!(files.is_empty(), "{}", Value::from(files));
}

#[test]
#[ignore = "slow"]
fn correct_raft_fails_under_no_delay_of_the_only_node_that_can_commit() {
    let mut files = Vec::from_iter((20..=200).step_by(5).map(|millis| {
        let deafness = json!({ "drop": { "to": "n2", "kind": "append_entries_reply" } });
        let mut file = contested_election(
            3,
            [deafness, json!({ "delay": { "from": "n3", "takes": format!("{millis}ms") } })],
        );
        file["election_timeout"] = json!(["150ms", "180ms"]);
        file["latency"] = json!("25ms");
        file["system"] = json!({ "whitewater": { "check_quorum": true, "pre_vote": true } });
        file
    }));
    files.retain(|file| runs(file, 1..=5).any(|verdict| verdict.failures().next().is_some()));
    assert!(files.is_empty(), "{}", Value::from(files));
}

#[test]
fn correct_raft_fails_with_no_range_of_timeouts_that_keeps_splitting_votes() {
    let mut files = Vec::new();
    for max_timeout in ["150001us", "151ms", "155ms"] {
        for (node_count, latency) in [(2, "1ms"), (2, "30ms"), (4, "10ms"), (4, "30ms")] {
            files.push(json!({
                "version": 1, "name": "narrow", "nodes": node_count, "run_for": "1s", "latency": latency,
                "election_timeout": ["150ms", max_timeout],
            }));
        }
    }
    files.retain(|file| runs(file, 1..=10).any(|verdict| verdict.failures().next().is_some()));
    assert!(files.is_empty(), "{}", Value::from(files));
}

#[test]
fn standing_straggle_excuses_only_a_stall_that_ends_with_it() {
    let straggle =
        json!({ "at": "0s", "do": { "straggle": { "kind": "request_vote_reply" } }, "standing": true });
    for (options, stalls) in [(json!({}), false), (json!({ "bug": "votes-once-and-for-all" }), true)] {
        let file = json!({
            "version": 1, "name": "straggle", "nodes": 3, "run_for": "3s", "timeline": [straggle],
            "system": { "whitewater": options },
        });
        assert_eq!(runs(&file, 1..=10).any(|verdict| verdict.stalled.is_some()), stalls, "{file}");
    }
}

#[test]
fn no_control_run_waits_for_a_quorum_whose_disks_have_stalled() {
    let file = json!({
        "version": 1, "name": "stalled", "nodes": 4, "run_for": "3s", "heartbeat": "23ms",
        "capacity": { "apply_time": "200us" }, "clients": [{ "count": 2, "every": "50ms" }],
        "timeline": [
            { "at": "2s", "do": { "delay": { "takes": "123ms", "to": ["n3", "n4"] } }, "standing": true },
            { "at": "2400ms", "do": { "stall_disk": { "node": ["n1", "n2", "n3"] } }, "standing": true },
        ],
    });
    assert!(runs(&file, 1..=5).all(|verdict| verdict.settling == RecoveryOutcome::Impossible));
}

#[test]
fn isolated_node_excuses_no_stall_of_the_others() {
    let standing = |action: Value| json!({ "at": "0s", "do": action, "standing": true });
    let is_isolated = standing(json!({ "isolate": { "node": "n5" } }));
    let fast_clock = json!([
        is_isolated,
        standing(json!({ "drift": { "node": "n5", "rate": 10 } })),
        standing(json!({ "delay": { "takes": "20ms" } })),
    ]);
    let removal = json!([
        is_isolated,
        { "at": "700ms", "do": { "remove": { "node": "n5" } } },
        { "at": "1500ms", "do": { "crash": { "node": "follower" } }, "for": "1500ms" },
        { "at": "2500ms", "do": { "crash": { "node": "leader" } }, "for": "300ms" },
    ]);
    for (timeline, options) in [
        (fast_clock, json!({ "bug": "same-timeout-for-all", "check_quorum": true, "pre_vote": true })),
        (removal, json!({ "bug": "next-index-stuck", "check_quorum": false, "members": 5 })),
    ] {
        let file = json!({
            "version": 1, "name": "bystander", "nodes": 5, "run_for": "4s", "timeline": timeline,
            "system": { "whitewater": options }, "clients": [{ "count": 1, "every": "50ms" }],
        });
        let verdicts = Vec::from_iter(runs(&file, 1..=20));
        assert!(verdicts.iter().any(|verdict| verdict.stalled.is_some()), "{file}");
        assert_eq!(verdicts.iter().find_map(Verdict::liveness_skip_reason), None, "{file}");
    }
}

/// A cut makes TCP retransmit, and a filter that blocks the retransmissions makes it back off for minutes.
#[test]
fn control_run_does_not_wait_for_the_backoff_that_a_filter_has_caused() {
    let mut files = Vec::new();
    for filter in [json!({ "hold": {} }), json!({ "hold": { "from": "n1" } }), json!({ "drop": {} })] {
        for (preset, node_count) in [("etcd", 2), ("etcd", 3), ("consul", 3)] {
            for start in ["6s", "17s"] {
                let cut = json!({ "at": "5s", "do": { "isolate": { "node": "all" } } });
                files.push(json!({
                    "version": 1, "name": "backoff", "preset": preset, "nodes": node_count, "run_for": "18s",
                    "timeline": [cut, { "at": start, "do": filter, "standing": true }],
                }));
            }
        }
    }
    files.retain(|file| runs(file, 1..=3).any(|verdict| verdict.failures().next().is_some()));
    assert!(files.is_empty(), "{}", Value::from(files));
}

/// The commands try a limit first, and take a run that stays below it for the whole one.
#[test]
fn limit_of_events_never_turns_a_failure_into_a_shorter_run() {
    let hold = json!({ "at": "1s", "do": { "hold": {} }, "standing": true });
    let crash = json!({ "every": "1s", "pick": [{ "do": { "crash": { "node": "n3" } }, "for": "1s" }] });
    let mut compared_count = 0;
    for bug in BUGS.iter().filter(|bug| bug.properties.contains(&Property::Progress)) {
        // The first file may need a control run, and the second a run in which no node is kept down.
        for (timeline, chaos) in [(json!([hold]), json!([])), (json!([]), json!([crash]))] {
            let file = json!({
                "version": 1, "name": "limited", "seed": 1, "nodes": 3, "run_for": "2s", "timeline": timeline,
                "chaos": chaos, "system": { "whitewater": { "bug": bug.name } },
                "clients": [{ "count": 1, "every": "200ms" }], "expect": [{ "eventually": "term > 1000" }],
            });
            if !is_accepted(&file) {
                continue;
            }
            for whole in runs(&file, 1..=3) {
                for max_events in [whole.events / 2, whole.events - 1, whole.events + 1] {
                    let settings = Settings { max_events, ..Settings::default() };
                    let run = runs_with(&file, whole.seed..=whole.seed, settings).next().expect("one run");
                    let is_whole = (run.digest, &run.expected) == (whole.digest, &whole.expected);
                    assert!(is_whole || run.events >= max_events, "seed {}, {max_events}: {file}", run.seed);
                    compared_count += 1;
                }
            }
        }
    }
    assert!(compared_count > 100, "{compared_count}");
}

/// On an ordered connection, everything waits behind a delayed message, also after the fault has ended.
#[test]
fn recovery_check_waits_for_connections_that_a_delayed_message_blocks() {
    let slow_followers =
        json!({ "at": "1100ms", "do": { "delay": { "from": "follower", "takes": "8s" } }, "standing": true });
    let mut failures = Vec::new();
    for takes in ["5s", "9s", "14s", "60s"] {
        for action in [
            json!({ "delay": { "takes": takes } }),
            json!({ "delay": { "takes": takes, "to": "follower" } }),
            json!({ "delay": { "takes": takes, "kind": "append_entries_reply" } }),
            json!({ "straggle": { "takes": takes } }),
        ] {
            let fault = json!({ "at": "1s", "do": action, "for": "1s" });
            for (key, value, timeline) in [
                ("network", json!({ "in_order": true }), json!([fault])),
                ("network", json!({ "in_order": true }), json!([fault, slow_followers])),
                ("preset", json!("etcd"), json!([fault])),
            ] {
                let file = json!({
                    "version": 1, "name": "blocked", "nodes": 3, "run_for": "4s", key: value,
                    "clients": [{ "count": 1, "every": "200ms" }], "timeline": timeline,
                });
                let has_standing_fault = file["timeline"].get(1).is_some();
                let is_wrong = |verdict: &Verdict| {
                    verdict.stalled.is_some()
                        || !has_standing_fault && verdict.settling != RecoveryOutcome::Settled
                };
                let failure = runs(&file, 1..=3).find(is_wrong);
                failures.extend(failure.map(|verdict| format!("seed {}: {file}", verdict.seed)));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn blocked_connection_excuses_no_bug() {
    let file = json!({
        "version": 1, "name": "blocked", "nodes": 3, "run_for": "4s", "network": { "in_order": true },
        "system": { "whitewater": { "bug": "next-index-stuck" } }, "clients": [{ "count": 2, "every": "100ms" }],
        "timeline": [{ "at": "1s", "do": { "delay": { "takes": "20s" } }, "for": "1s" }],
    });
    let verdicts = Vec::from_iter(runs(&file, 1..=10));
    assert!(verdicts.iter().any(|verdict| verdict.stalled.is_some()));
    assert_eq!(verdicts.iter().find_map(Verdict::liveness_skip_reason), None);
}

/// The leader's own connections are clear, so the stages pass. The target of the repeated transfer gets too few votes.
#[test]
fn probe_that_a_blocked_connection_defeats_is_excused_by_name() {
    let followers = ["n2", "n3", "n4", "n5"];
    let delay = json!({ "delay": { "from": followers, "to": followers, "takes": "20s" } });
    let file = json!({
        "version": 1, "name": "blocked", "nodes": 5, "run_for": "4s", "network": { "in_order": true },
        "clients": [{ "count": 1, "every": "200ms" }],
        "timeline": [
            { "at": "1ms", "do": { "timeout": { "node": "n1" } } },
            { "at": "1s", "do": delay, "for": "2s" },
            { "at": "1500ms", "do": { "transfer": { "to": "n2" } } },
        ],
    });
    let verdicts = Vec::from_iter(runs(&file, 1..=20));
    assert!(verdicts.iter().all(|verdict| verdict.failures().next().is_none()));
    let mut reasons = verdicts.iter().filter_map(Verdict::liveness_skip_reason);
    assert!(reasons.any(|reason| reason.contains("blocked an ordered connection during a probe")));
}

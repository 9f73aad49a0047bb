//! Tests of the liveness check during membership changes, and of the scenario expectations that are
//! evaluated at the end of a run.

use crate::runs::{load_scenario, run_plan};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::{Outcome, RecoveryOutcome, Verdict};

fn parse_plan(scenario_json: &str) -> Plan {
    Scenario::parse("liveness.json", scenario_json).unwrap_or_else(|errors| panic!("{}", errors[0])).plan(1)
}

fn run_with_fields(json_fields: &str) -> Verdict {
    let scenario_json = format!(
        r#"{{ "version": 1, "name": "a", "about": "A test.", "nodes": 3, "run_for": "5s", {json_fields} }}"#
    );
    run_plan(parse_plan(&scenario_json), &Settings::default())
}

fn recovery_outcome_on(system: &str, plan: &Plan) -> RecoveryOutcome {
    run_plan(Plan { system: plan.system.for_system(system), ..plan.clone() }, &Settings::default()).settling
}

#[test]
fn membership_change_deadlocks_noraft_but_not_the_built_in_raft() {
    let scenario_json = include_str!("../found/noraft-removed-leader.json");
    let unrelated_crash =
        r#""timeline": [{ "at": "0s", "do": { "crash": { "node": "n3" } }, "standing": true },"#;
    let json_with_crash =
        scenario_json.replace(r#""nodes": 2"#, r#""nodes": 3"#).replace(r#""timeline": ["#, unrelated_crash);
    for plan in [
        parse_plan(scenario_json),
        parse_plan(&json_with_crash),
        load_scenario("campaign/membership.json").plan(295),
    ] {
        assert_eq!(recovery_outcome_on("noraft", &plan), RecoveryOutcome::Stalled);
        assert_eq!(recovery_outcome_on("whitewater", &plan), RecoveryOutcome::Settled);
    }
}

#[test]
fn skipped_liveness_check_names_the_configuration_without_a_quorum() {
    for (system, snapshot_every) in [("whitewater", 0), ("whitewater", 1), ("noraft", 0), ("noraft", 1)] {
        for (crash_time, expected_text) in
            [("0s", "joint voters {n1} -> {n1, n2}"), ("2s", "no quorum of voters {n1, n2} is")]
        {
            let verdict = run_with_fields(&format!(
                r#""system": {{ "{system}": {{ "members": 1, "snapshot_every": {snapshot_every} }} }},
                "timeline": [
                    {{ "at": "1s", "do": {{ "add": {{ "node": "n2" }} }} }},
                    {{ "at": "{crash_time}", "do": {{ "crash": {{ "node": "n2" }} }}, "standing": true }}]"#
            ));
            let skip_reason = verdict.liveness_skip_reason().unwrap_or_default();
            assert!(
                skip_reason.contains(expected_text) && skip_reason.ends_with(": n2 is down"),
                "{system}: {skip_reason}"
            );
        }
    }
}

#[test]
fn writes_sent_by_the_liveness_check_do_not_count_as_client_commits() {
    for (min_commits, expected_outcome) in [(1, Outcome::Held), (2, Outcome::Unmet)] {
        let verdict = run_with_fields(&format!(
            r#""timeline": [{{ "at": "1s", "do": {{ "request": {{ "node": "leader" }} }} }}],
            "expect": [{{ "committed_at_least": {min_commits} }}]"#
        ));
        assert!(verdict.commits > 1);
        assert_eq!(verdict.outcome(), expected_outcome);
    }
}

#[test]
fn outage_that_lasts_until_the_run_ends_is_measured_as_unavailability() {
    let verdict = run_with_fields(
        r#""settle": false, "clients": [{ "count": 1, "every": "20ms" }], "measure": ["unavailability"],
        "timeline": [{ "at": "2s", "do": { "crash": { "node": "all" } } }]"#,
    );
    assert!(verdict.measures.histograms.values().next().unwrap().quantile(100) > Some(2_500_000_000));
}

#[test]
fn correct_systems_do_not_stall_under_permanent_drops_or_delays() {
    for (fault, may_skip_liveness) in [
        (r#""drop": { "kind": "PreVote" }"#, false),
        (r#""drop": { "kind": "install_snapshot" }"#, false),
        (r#""drop": { "kind": "request_vote" }"#, false),
        (r#""delay": { "kind": "append_entries_reply", "takes": "160ms" }"#, false),
        (r#""delay": { "to": "n3", "takes": "10s" }"#, true),
        (r#""delay": { "from": "n3", "takes": "10s" }"#, true),
        (r#""delay": { "takes": "1s" }"#, true),
    ] {
        for system in ["whitewater", "noraft"] {
            let verdict = run_with_fields(&format!(
                r#""system": {{ "{system}": {{}} }}, "clients": [{{ "count": 1, "every": "100ms" }}],
                "timeline": [{{ "at": "1s", "do": {{ {fault} }}, "standing": true }}]"#
            ));
            let is_liveness_skipped = may_skip_liveness
                && verdict.liveness_skip_reason().is_some_and(|reason| reason.contains("long delay"));
            assert!(verdict.settling == RecoveryOutcome::Settled || is_liveness_skipped, "{system}, {fault}");
        }
    }
}

#[test]
fn split_votes_on_a_slow_link_are_not_a_stall() {
    let count_stalls = |recovery_timeout_json: &str| {
        let scenario_json = format!(
            r#"{{ "version": 1, "name": "slow", "about": "Two distant voters.", "nodes": 2, "run_for": "1ms",
                "election_timeout": ["150ms", "200ms"], {recovery_timeout_json}
                "network": {{ "latency": "1ms", "links": [{{ "to": "n2", "latency": "120ms" }}] }} }}"#
        );
        let scenario = Scenario::parse("slow.json", &scenario_json).unwrap();
        let verdicts = (1..=200).map(|seed| run_plan(scenario.plan(seed), &Settings::default()));
        // A stage that runs out of time is excused here, because the timing is bad.
        verdicts
            .filter(|verdict| {
                (verdict.outcome(), verdict.settling) != (Outcome::Held, RecoveryOutcome::Settled)
            })
            .count()
    };
    assert!(count_stalls(r#""settle_within": "4s","#) > 0, "20 election timeouts are sometimes too few");
    assert_eq!(count_stalls(""), 0);
}

#[test]
fn default_recovery_timeout_suffices_when_a_voter_has_an_old_configuration() {
    let plan = load_scenario("campaign/combined.json").plan(35_727);
    let short_timeout_plan =
        Plan { settle_within: Some(80 * plan.timing.election_timeout_max), ..plan.clone() };
    assert_eq!(run_plan(short_timeout_plan, &Settings::default()).settling, RecoveryOutcome::Stalled);
    assert_eq!(run_plan(plan, &Settings::default()).settling, RecoveryOutcome::Settled);
}

#[test]
fn pre_recovery_expectation_is_evaluated_before_liveness_check_crashes_leader() {
    let unmet_message = |expectation_kind: &str, node: &str, seed| {
        let scenario_json = format!(
            r#"{{ "version": 1, "name": "a", "about": "A test.", "nodes": 3, "run_for": "1s",
            "timeline": [{{ "at": "1ms", "do": {{ "timeout": {{ "node": "n1" }} }} }}],
            "expect": [{{ "{expectation_kind}": "{node}.role == leader" }}] }}"#
        );
        let verdict = run_plan(Plan { seed, ..parse_plan(&scenario_json) }, &Settings::default());
        verdict.unmet().next().map(|unmet_expectation| unmet_expectation.sentence())
    };
    let failure_message = (1..=8).find_map(|seed| unmet_message("finally", "n1", seed)).unwrap();
    assert!(
        failure_message.contains("crashed leader n1") && failure_message.contains("`before_recovery`"),
        "{failure_message}"
    );
    assert_eq!((1..=8).find_map(|seed| unmet_message("before_recovery", "n1", seed)), None);
    assert!(
        unmet_message("before_recovery", "n2", 1)
            .unwrap()
            .contains("before the recovery check, but it was false")
    );
}

#[test]
fn writes_to_a_deposed_leader_are_no_load_for_its_successor() {
    for fault in ["isolate", "pause", "clog"] {
        let verdict = run_with_fields(&format!(
            r#"clients: [{{ count: 1, every: "50ms", timeout: "20s" }}],
               timeline: [{{ at: "4s", do: {{ {fault}: {{ node: "leader" }} }}, standing: true }}]"#
        ));
        assert_eq!(verdict.settling, RecoveryOutcome::Settled, "{fault}: {:?}", verdict.stalled);
    }
}

#[test]
fn excuses_apply_in_a_scenario_with_capacity() {
    for (action, excuse) in [
        (r#"{ wipe: { node: "follower" } }"#, "a wipe erased"),
        (r#"{ crash: { node: ["n1", "n2"] } }, standing: true"#, "no quorum"),
        (r#"{ pause: { node: ["n1", "n2"] } }, standing: true"#, "no quorum"),
    ] {
        let verdict = run_with_fields(&format!(
            r#"beyond_raft: true, capacity: {{ link_rate: "100MB/s" }}, clients: [{{ count: 1, every: "50ms" }}],
               timeline: [{{ at: "1s", do: {action} }}]"#
        ));
        assert!(
            verdict.liveness_skip_reason().is_some_and(|reason| reason.contains(excuse)),
            "{:?}",
            verdict.expected
        );
        assert_eq!(verdict.omitted_probe(), None, "{action}");
    }
}

#[test]
fn a_fault_that_lets_a_deaf_node_take_every_vote_is_an_excuse() {
    let slow_rival = r#"system: "whitewater-service", clients: [{ count: 1, every: { uniform: ["10ms", "150ms"] } }], timeline: [
        { at: "609ms", do: { partition: { groups: [["leader", "follower"]] } } },
        { at: "566ms", do: { drop: { kind: "append_entries_reply", to: "random" } }, standing: true },
        { at: "2677ms", do: { drift: { node: "n1", rate: 0.1 } }, standing: true }]"#;
    let repeated_requests = r#"timeline: [
        { at: "0s", do: [{ clog: { node: "n1", one_way: "in" } }, { duplicate: { from: "n1", takes: "140ms" } }], standing: true },
        { at: "1ms", do: { timeout: { node: "n1" } } }]"#;
    for (fields, seeds, fault) in
        [(slow_rival, 308..309, "`drift`"), (repeated_requests, 1..21, "`duplicate`")]
    {
        let text = format!(r#"{{ version: 1, name: "deaf", nodes: 3, run_for: "3s", {fields} }}"#);
        let scenario = Scenario::parse("deaf.json", &text).unwrap();
        let verdicts: Vec<_> =
            seeds.map(|seed| run_plan(scenario.plan(seed), &Settings::default())).collect();
        assert!(verdicts.iter().all(|verdict| verdict.outcome() == Outcome::Held), "{fault}");
        assert!(
            verdicts
                .iter()
                .any(|verdict| verdict.liveness_skip_reason().is_some_and(|reason| reason.contains(fault))),
            "{fault}"
        );
    }
}

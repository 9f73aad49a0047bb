//! Liveness during membership changes, and expectations at the end of a run.

use crate::runs::{load, run};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::{Outcome, RecoveryOutcome, Verdict};

fn parse(text: &str) -> Plan {
    Scenario::parse("liveness.json", text).unwrap_or_else(|errors| panic!("{}", errors[0])).plan(1)
}

fn run_with(fields: &str) -> Verdict {
    let text = format!(
        r#"{{ "version": 1, "name": "a", "about": "A test.", "nodes": 3, "run_for": "5s", {fields} }}"#
    );
    run(parse(&text), &Settings::default())
}

fn settling_on(system: &str, plan: &Plan) -> RecoveryOutcome {
    run(Plan { system: plan.system.for_system(system), ..plan.clone() }, &Settings::default()).settling
}

#[test]
fn noraft_deadlocks_where_the_built_in_node_recovers() {
    let scenario = include_str!("../found/noraft-removed-leader.json");
    let unrelated_crash =
        r#""timeline": [{ "at": "0s", "do": { "crash": { "node": "n3" } }, "standing": true },"#;
    let with_fault =
        scenario.replace(r#""nodes": 2"#, r#""nodes": 3"#).replace(r#""timeline": ["#, unrelated_crash);
    for plan in [parse(scenario), parse(&with_fault), load("campaign/membership.json").plan(295)] {
        assert_eq!(settling_on("noraft", &plan), RecoveryOutcome::Stalled);
        assert_eq!(settling_on("whitewater", &plan), RecoveryOutcome::Settled);
    }
}

#[test]
fn excused_stall_names_the_configuration_without_a_quorum() {
    for (system, snapshot_every) in [("whitewater", 0), ("whitewater", 1), ("noraft", 0), ("noraft", 1)] {
        for (crash_time, expected_text) in
            [("0s", "joint voters {n1} -> {n1, n2}"), ("2s", "no quorum of voters {n1, n2} is")]
        {
            let verdict = run_with(&format!(
                r#""system": {{ "{system}": {{ "members": 1, "snapshot_every": {snapshot_every} }} }},
                "timeline": [
                    {{ "at": "1s", "do": {{ "add": {{ "node": "n2" }} }} }},
                    {{ "at": "{crash_time}", "do": {{ "crash": {{ "node": "n2" }} }}, "standing": true }}]"#
            ));
            let excuse = verdict.liveness_skip_reason().unwrap_or_default();
            assert!(excuse.contains(expected_text) && excuse.ends_with(": n2 is down"), "{system}: {excuse}");
        }
    }
}

#[test]
fn settle_phase_requests_do_not_count_as_client_commits() {
    for (min_commits, outcome) in [(1, Outcome::Held), (2, Outcome::Unmet)] {
        let verdict = run_with(&format!(
            r#""timeline": [{{ "at": "1s", "do": {{ "request": {{ "node": "leader" }} }} }}],
            "expect": [{{ "committed_at_least": {min_commits} }}]"#
        ));
        assert!(verdict.commits > 1);
        assert_eq!(verdict.outcome(), outcome);
    }
}

#[test]
fn outage_until_end_of_run_is_measured_without_settle_phase() {
    let verdict = run_with(
        r#""settle": false, "clients": [{ "count": 1, "every": "20ms" }], "measure": ["unavailability"],
        "timeline": [{ "at": "2s", "do": { "crash": { "node": "all" } } }]"#,
    );
    assert!(verdict.measures[0].1.quantile(100) > Some(2_500_000_000));
}

#[test]
fn correct_systems_do_not_stall_under_permanent_drops_or_delays() {
    for (fault, may_be_excused) in [
        (r#""drop": { "kind": "PreVote" }"#, false),
        (r#""drop": { "kind": "install_snapshot" }"#, false),
        (r#""drop": { "kind": "request_vote" }"#, false),
        (r#""delay": { "kind": "append_entries_reply", "takes": "160ms" }"#, false),
        (r#""delay": { "to": "n3", "takes": "10s" }"#, true),
        (r#""delay": { "from": "n3", "takes": "10s" }"#, true),
        (r#""delay": { "takes": "1s" }"#, true),
    ] {
        for system in ["whitewater", "noraft"] {
            let verdict = run_with(&format!(
                r#""system": {{ "{system}": {{}} }}, "clients": [{{ "count": 1, "every": "100ms" }}],
                "timeline": [{{ "at": "1s", "do": {{ {fault} }}, "standing": true }}]"#
            ));
            let is_excused = may_be_excused
                && verdict.liveness_skip_reason().is_some_and(|reason| reason.contains("long delay"));
            assert!(verdict.settling == RecoveryOutcome::Settled || is_excused, "{system}, {fault}");
        }
    }
}

#[test]
fn split_votes_on_a_slow_link_are_not_a_stall() {
    let count_stalls = |limit: &str| {
        let text = format!(
            r#"{{ "version": 1, "name": "slow", "about": "Two distant voters.", "nodes": 2, "run_for": "1ms",
                "election_timeout": ["150ms", "200ms"], {limit}
                "network": {{ "latency": "1ms", "links": [{{ "to": "n2", "latency": "120ms" }}] }} }}"#
        );
        let scenario = Scenario::parse("slow.json", &text).unwrap();
        let outcomes = (1..=200).map(|seed| run(scenario.plan(seed), &Settings::default()).outcome());
        outcomes.filter(|outcome| *outcome != Outcome::Held).count()
    };
    assert!(count_stalls(r#""settle_within": "4s","#) > 0, "20 election timeouts are sometimes too few");
    assert_eq!(count_stalls(""), 0);
}

#[test]
fn settle_limit_lets_candidate_overtake_voter_with_old_config() {
    let plan = load("campaign/combined.json").plan(35_727);
    let short_limit = Plan { settle_within: Some(80 * plan.timing.election_timeout_max), ..plan.clone() };
    assert_eq!(run(short_limit, &Settings::default()).settling, RecoveryOutcome::Stalled);
    assert_eq!(run(plan, &Settings::default()).settling, RecoveryOutcome::Settled);
}

#[test]
fn before_recovery_sees_the_leader_that_the_recovery_check_crashes() {
    let run_seed = |quantifier: &str, node: &str, seed| {
        let text = format!(
            r#"{{ "version": 1, "name": "a", "about": "A test.", "nodes": 3, "run_for": "1s",
            "timeline": [{{ "at": "1ms", "do": {{ "timeout": {{ "node": "n1" }} }} }}],
            "expect": [{{ "{quantifier}": "{node}.role == leader" }}] }}"#
        );
        let verdict = run(Plan { seed, ..parse(&text) }, &Settings::default());
        verdict.unmet().next().map(|unmet| unmet.sentence())
    };
    let sentence = (1..=8).find_map(|seed| run_seed("finally", "n1", seed)).unwrap();
    assert!(sentence.contains("crashed leader n1") && sentence.contains("`before_recovery`"), "{sentence}");
    assert_eq!((1..=8).find_map(|seed| run_seed("before_recovery", "n1", seed)), None);
    assert!(
        run_seed("before_recovery", "n2", 1).unwrap().contains("before the recovery check, but it was false")
    );
}

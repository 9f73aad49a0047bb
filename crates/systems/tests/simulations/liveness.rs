//! Liveness during membership changes, and expectations at the end of a run.

use crate::runs::{load, run};
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::{Outcome, Settling, Verdict};

fn parse(text: &str) -> Plan {
    Scenario::parse("liveness.json", text).unwrap_or_else(|errors| panic!("{}", errors[0])).plan(1)
}

fn run_with(fields: &str) -> Verdict {
    let text = format!(
        r#"{{ "version": 1, "name": "a", "about": "A test.", "nodes": 3, "run_for": "5s", {fields} }}"#
    );
    run(parse(&text), &Settings::default())
}

fn settling(system: &str, plan: &Plan) -> Settling {
    run(Plan { system: plan.system.moved_to(system), ..plan.clone() }, &Settings::default()).settling
}

#[test]
fn noraft_deadlocks_where_the_built_in_node_recovers() {
    let scenario = include_str!("../found/noraft-removed-leader.json");
    let unrelated = r#""timeline": [{ "at": "0s", "do": { "crash": { "node": "n3" } }, "standing": true },"#;
    let with_fault =
        scenario.replace(r#""nodes": 2"#, r#""nodes": 3"#).replace(r#""timeline": ["#, unrelated);
    for plan in [parse(scenario), parse(&with_fault), load("campaign/membership.json").plan(295)] {
        assert_eq!(settling("noraft", &plan), Settling::Stalled);
        assert_eq!(settling("whitewater", &plan), Settling::Settled);
    }
}

#[test]
fn an_excuse_names_the_configurations_in_the_logs() {
    for (system, snapshots) in [("whitewater", 0), ("whitewater", 1), ("noraft", 0), ("noraft", 1)] {
        for (crash, needed) in
            [("0s", "joint voters {n1} -> {n1, n2}"), ("2s", "no quorum of voters {n1, n2} is")]
        {
            let verdict = run_with(&format!(
                r#""system": {{ "{system}": {{ "members": 1, "snapshot_every": {snapshots} }} }},
                "timeline": [
                    {{ "at": "1s", "do": {{ "add": {{ "node": "n2" }} }} }},
                    {{ "at": "{crash}", "do": {{ "crash": {{ "node": "n2" }} }}, "standing": true }}]"#
            ));
            let excuse = verdict.excuse().unwrap_or_default();
            assert!(excuse.contains(needed) && excuse.ends_with(": n2 is down"), "{system}: {excuse}");
        }
    }
}

#[test]
fn requests_of_the_settle_phase_are_not_client_commits() {
    for (least, outcome) in [(1, Outcome::Held), (2, Outcome::Unmet)] {
        let verdict = run_with(&format!(
            r#""timeline": [{{ "at": "1s", "do": {{ "request": {{ "node": "leader" }} }} }}],
            "expect": [{{ "committed_at_least": {least} }}]"#
        ));
        assert!(verdict.commits > 1);
        assert_eq!(verdict.outcome(), outcome);
    }
}

#[test]
fn an_outage_that_lasts_to_the_end_is_measured_without_a_settle_phase() {
    let verdict = run_with(
        r#""settle": false, "clients": [{ "count": 1, "every": "20ms" }], "measure": ["unavailability"],
        "timeline": [{ "at": "2s", "do": { "crash": { "node": "all" } } }]"#,
    );
    assert!(verdict.measures[0].1.quantile(100) > Some(2_500_000_000));
}

#[test]
fn correct_systems_do_not_stall_under_standing_interceptions() {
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
            let is_excused = may_be_excused && verdict.excuse().is_some_and(|why| why.contains("long delay"));
            assert!(verdict.settling == Settling::Settled || is_excused, "{system}, {fault}");
        }
    }
}

#[test]
fn split_votes_on_a_slow_link_are_not_a_stall() {
    let stalls = |limit: &str| {
        let text = format!(
            r#"{{ "version": 1, "name": "slow", "about": "Two distant voters.", "nodes": 2, "run_for": "1ms",
                "election_timeout": ["150ms", "200ms"], {limit}
                "network": {{ "latency": "1ms", "links": [{{ "to": "n2", "latency": "120ms" }}] }} }}"#
        );
        let scenario = Scenario::parse("slow.json", &text).unwrap();
        let outcomes = (1..=200).map(|seed| run(scenario.plan(seed), &Settings::default()).outcome());
        outcomes.filter(|outcome| *outcome != Outcome::Held).count()
    };
    assert!(stalls(r#""settle_within": "4s","#) > 0, "20 election timeouts are sometimes too few");
    assert_eq!(stalls(""), 0);
}

#[test]
fn a_candidate_has_time_to_overtake_a_voter_with_an_old_configuration() {
    let plan = load("campaign/combined.json").plan(35_727);
    let hurried = Plan { settle_within: Some(80 * plan.timing.election_timeout_max), ..plan.clone() };
    assert_eq!(run(hurried, &Settings::default()).settling, Settling::Stalled);
    assert_eq!(run(plan, &Settings::default()).settling, Settling::Settled);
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

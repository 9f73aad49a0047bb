//! Runs the scenarios in `scenarios/leadership` with and without PreVote and CheckQuorum.

use crate::runs::{load_scenario, run_plan};
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::{RecoveryOutcome, Verdict};

/// Runs a scenario from `scenarios/leadership` with only the given system options switched on.
fn run_with_options(scenario_name: &str, options: &[&str]) -> Verdict {
    let mut plan = load_scenario(&format!("leadership/{scenario_name}.json")).plan(1);
    plan.system.options = options.iter().map(|option| ((*option).to_owned(), 1)).collect();
    run_plan(plan, &Settings::default())
}

/// Without CheckQuorum, Raft cannot replace a leader that can send but not receive. The simulator
/// therefore skips the liveness check, and reports the reason.
#[test]
fn stall_under_a_leader_that_cannot_receive_is_tolerated_without_check_quorum() {
    let verdict = run_with_options("deaf-leader", &[]);
    assert_eq!((verdict.settling, verdict.violations().next()), (RecoveryOutcome::Impossible, None));
    let mentions_check_quorum =
        |result_text: &str| result_text.contains("only a leader with CheckQuorum steps down");
    assert!(
        verdict
            .expected
            .iter()
            .any(|expectation| expectation.held && mentions_check_quorum(&expectation.measured)),
        "{:?}",
        verdict.expected
    );

    assert_eq!(run_with_options("deaf-leader", &["check_quorum"]).settling, RecoveryOutcome::Settled);
}

/// The scenario expects the term to stay below a bound, which holds only if the partitioned node has not
/// raised the term.
#[test]
fn only_pre_vote_keeps_rejoining_node_from_raising_the_term() {
    let unmet_expectation_count =
        |options| run_with_options("returning-node-pre-vote", options).unmet().count();
    assert_eq!((unmet_expectation_count(&[]), unmet_expectation_count(&["pre_vote"])), (1, 0));
}

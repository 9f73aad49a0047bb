//! Runs the scenarios in `scenarios/leadership` with and without PreVote and CheckQuorum.

use crate::runs::{load, run};
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::{RecoveryOutcome, Verdict};

/// Runs the scenario with only these options enabled.
fn run_with_options(file: &str, options: &[&str]) -> Verdict {
    let mut plan = load(&format!("leadership/{file}.json")).plan(1);
    plan.system.options = options.iter().map(|option| ((*option).to_owned(), 1)).collect();
    run(plan, &Settings::default())
}

/// Without CheckQuorum, Raft cannot recover from this, so the run is excused and reports the reason.
#[test]
fn leader_that_cannot_receive_is_excused_without_check_quorum() {
    let verdict = run_with_options("deaf-leader", &[]);
    assert_eq!((verdict.settling, verdict.violations().next()), (RecoveryOutcome::Impossible, None));
    let mentions_check_quorum =
        |measured: &str| measured.contains("only a leader with CheckQuorum steps down");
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

/// The expectation bounds the term. It passes only if the partitioned node has not raised the term.
#[test]
fn only_pre_vote_keeps_rejoining_node_from_raising_the_term() {
    let unmet = |options| run_with_options("returning-node-pre-vote", options).unmet().count();
    assert_eq!((unmet(&[]), unmet(&["pre_vote"])), (1, 0));
}

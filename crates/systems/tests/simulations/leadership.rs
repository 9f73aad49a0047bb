//! What PreVote and CheckQuorum are for: scenarios of `scenarios/leadership`, with and without them.

use crate::runs::{load, run};
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::{Settling, Verdict};

/// Runs the scenario with these settings and no others.
fn with(file: &str, options: &[&str]) -> Verdict {
    let mut plan = load(&format!("leadership/{file}.json")).plan(1);
    plan.system.options = options.iter().map(|option| ((*option).to_owned(), 1)).collect();
    run(plan, &Settings::default())
}

/// Without CheckQuorum, Raft has no way out of this, so it is no fault of the node. The run says why.
#[test]
fn a_deaf_leader_is_no_stall_unless_it_could_step_down() {
    let deaf = with("deaf-leader", &[]);
    assert_eq!((deaf.settling, deaf.found().next()), (Settling::Impossible, None));
    let explained = |measured: &str| measured.contains("only a leader with CheckQuorum steps down");
    assert!(deaf.expected.iter().any(|one| one.held && explained(&one.measured)), "{:?}", deaf.expected);

    assert_eq!(with("deaf-leader", &["check_quorum"]).settling, Settling::Settled);
}

/// The expectation bounds the term. It holds only if a node that was cut off has not raised it.
#[test]
fn only_pre_vote_keeps_a_returning_node_from_raising_the_term() {
    let unmet = |options| with("returning-node-pre-vote", options).unmet().count();
    assert_eq!((unmet(&[]), unmet(&["pre_vote"])), (1, 0));
}

//! PreVote (thesis §9.6): preventing disruptions when a server rejoins the cluster.

use super::{extension_message, start_follower};
use crate::common::{TestServer, append_entries, request_vote, vote_reply};
use whitewater_raft::{Extension, Features, Role};

fn with_pre_vote(features: &mut Features) {
    features.pre_vote = true;
}

const PRE_VOTE_REQUEST: Extension = Extension::PreVote { last_log_index: 2, last_log_term: 1 };

fn pre_vote_reply(request_term: u64, granted: bool) -> Extension {
    Extension::PreVoteReply { asked_in: request_term, granted }
}

#[test]
fn node_wins_pre_vote_before_incrementing_its_term() {
    let mut n1 = start_follower(5, &[1, 1], with_pre_vote);
    n1.election_timeout();
    assert_eq!((n1.node.role(), n1.node.current_term()), (Role::Follower, 1));
    assert_eq!(n1.sent_messages().first().unwrap(), "-> n2 PreVote@1 last=2@1");
    n1.receive(2, extension_message(1, pre_vote_reply(1, true)));
    n1.receive(2, extension_message(1, pre_vote_reply(1, true)));
    n1.receive(3, extension_message(1, pre_vote_reply(1, false)));
    n1.receive(4, extension_message(1, pre_vote_reply(0, true)));
    assert_eq!(n1.node.current_term(), 1, "one pre-vote of another node is no majority of five");
    n1.receive(5, extension_message(1, pre_vote_reply(1, true)));
    assert_eq!((n1.node.role(), n1.node.current_term()), (Role::Candidate, 2));
    assert_eq!(n1.sent_messages().first().unwrap(), "-> n2 RequestVote@2 last=2@1");
}

#[test]
fn handling_pre_vote_request_leaves_voter_state_unchanged() {
    for term in [0, 1, 7] {
        let mut n1 = start_follower(3, &[1, 1], with_pre_vote);
        let state_before = n1.node.state().clone();
        n1.receive(2, extension_message(term, PRE_VOTE_REQUEST));
        assert_eq!(*n1.node.state(), state_before);
        let granted = term > 0;
        assert_eq!(
            n1.effects(),
            [format!("-> n2 PreVoteReply {{ asked_in: {term}, granted: {granted} }}@1")]
        );
    }
}

#[test]
fn pre_vote_is_refused_if_candidate_log_is_stale() {
    let mut n1 = start_follower(3, &[1, 2], with_pre_vote);
    n1.receive(2, extension_message(2, PRE_VOTE_REQUEST));
    assert_eq!(n1.effects(), ["-> n2 PreVoteReply { asked_in: 2, granted: false }@2"]);
}

#[test]
fn node_with_active_leader_refuses_pre_vote() {
    let mut n1 = start_follower(3, &[1, 1], with_pre_vote);
    n1.node.set_clock(1_000);
    n1.receive(3, append_entries(1, (2, 1), &[], 0));
    for (now, granted) in [(1_149, false), (1_150, true)] {
        n1.node.set_clock(now);
        n1.receive(2, extension_message(1, PRE_VOTE_REQUEST));
        assert_eq!(n1.effects(), [format!("-> n2 PreVoteReply {{ asked_in: 1, granted: {granted} }}@1")]);
    }
}

/// During a rolling upgrade, a node that has PreVote disabled and never sets its clock can still
/// receive pre-vote requests.
#[test]
fn node_without_clock_refuses_pre_vote_until_election_timeout() {
    let mut n1 = start_follower(3, &[1, 1], |_| ());
    let grants_pre_vote = |n1: &mut TestServer| {
        n1.receive(2, extension_message(n1.node.current_term(), PRE_VOTE_REQUEST));
        n1.effects().last().is_some_and(|effect| effect.contains("granted: true"))
    };
    assert!(grants_pre_vote(&mut n1), "it has heard nobody");
    n1.receive(3, append_entries(1, (2, 1), &[], 0));
    assert!(!grants_pre_vote(&mut n1), "it follows n3");
    n1.election_timeout();
    assert!(grants_pre_vote(&mut n1), "it stands itself");
}

#[test]
fn node_adopts_higher_term_from_pre_vote_refusal() {
    let mut n1 = start_follower(3, &[1, 1], with_pre_vote);
    n1.election_timeout();
    n1.receive(2, extension_message(4, pre_vote_reply(1, false)));
    assert_eq!(n1.node.current_term(), 4);
    n1.election_timeout();
    n1.receive(2, extension_message(4, pre_vote_reply(4, true)));
    assert_eq!((n1.node.role(), n1.node.current_term()), (Role::Candidate, 5));
}

#[test]
fn append_from_leader_cancels_pre_vote_round() {
    let mut n1 = start_follower(3, &[1, 1], with_pre_vote);
    n1.election_timeout();
    n1.receive(3, append_entries(1, (2, 1), &[], 0));
    n1.receive(2, extension_message(1, pre_vote_reply(1, true)));
    assert_eq!((n1.node.role(), n1.node.current_term()), (Role::Follower, 1), "it has found a leader");
}

/// An unsolicited reply may answer a pre-vote request sent before a crash. Since then, the node may
/// have acknowledged a leader whose lease relies on this node not starting an election.
#[test]
fn unsolicited_pre_vote_replies_are_ignored() {
    let mut n1 = start_follower(3, &[1, 1], with_pre_vote);
    n1.receive(2, extension_message(1, pre_vote_reply(1, true)));
    n1.receive(3, extension_message(1, pre_vote_reply(1, true)));
    assert_eq!((n1.node.role(), n1.node.current_term()), (Role::Follower, 1));
}

#[test]
fn timed_out_candidate_returns_to_pre_vote() {
    let mut n1 = start_follower(3, &[1, 1], with_pre_vote);
    n1.election_timeout();
    n1.receive(2, extension_message(1, pre_vote_reply(1, true)));
    assert_eq!(n1.node.current_term(), 2);
    n1.election_timeout();
    assert_eq!((n1.node.role(), n1.node.current_term()), (Role::Follower, 2));
    n1.receive(2, vote_reply(2, true));
    assert_eq!(n1.node.role(), Role::Follower, "the election is over");
    n1.receive(3, request_vote(3, 2, 1));
    assert_eq!(n1.node.current_term(), 3, "a RequestVote means a real election");
}

#[test]
fn single_node_with_pre_vote_elects_itself() {
    let mut n1 = start_follower(1, &[], with_pre_vote);
    n1.election_timeout();
    assert_eq!(n1.node.role(), Role::Leader);
}

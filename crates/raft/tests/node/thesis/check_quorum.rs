//! CheckQuorum: a leader without a quorum steps down (thesis §6.2), and a node with an active
//! leader ignores candidates (thesis §4.2.3).

use super::{MAX_ELECTION_TIMEOUT, extension_message, start_follower, start_leader};
use crate::common::{append_accepted, append_entries, request_vote, vote_reply};
use whitewater_raft::{Extension, Features, Role};

fn with_check_quorum(features: &mut Features) {
    features.check_quorum = true;
}

#[test]
fn leader_steps_down_without_recent_contact_with_quorum() {
    let mut n1 = start_leader(5, with_check_quorum);
    n1.node.set_clock(MAX_ELECTION_TIMEOUT + 100);
    n1.receive(2, append_accepted(1, 1));
    n1.receive(2, append_accepted(1, 1));
    n1.receive(4, append_accepted(1, 1));
    n1.node.set_clock(MAX_ELECTION_TIMEOUT + 399);
    n1.heartbeat_timeout();
    assert_eq!(n1.node.role(), Role::Leader, "it has heard n2 and n4 299 ago");
    n1.receive(5, append_accepted(1, 1));
    n1.node.set_clock(MAX_ELECTION_TIMEOUT + 400);
    n1.heartbeat_timeout();
    assert_eq!((n1.node.role(), n1.node.current_term()), (Role::Follower, 1), "n5 alone is not enough");
    assert_eq!(n1.effects(), ["cancel heartbeat", "set election (SteppedDown)"]);
}

#[test]
fn pre_vote_request_does_not_count_as_quorum_contact() {
    let mut n1 = start_leader(3, with_check_quorum);
    n1.node.set_clock(MAX_ELECTION_TIMEOUT + 299);
    n1.receive(2, extension_message(1, Extension::PreVote { last_log_index: 1, last_log_term: 1 }));
    n1.node.set_clock(MAX_ELECTION_TIMEOUT + 300);
    n1.heartbeat_timeout();
    assert_eq!(n1.node.role(), Role::Follower);
}

#[test]
fn leader_without_quorum_steps_down_on_client_request() {
    let mut n1 = start_leader(3, with_check_quorum);
    n1.node.set_clock(MAX_ELECTION_TIMEOUT + 300);
    assert!(n1.propose("x").is_err(), "the next heartbeat may be far");
    assert_eq!(n1.node.role(), Role::Follower);
}

#[test]
fn isolated_leader_stays_leader_if_check_quorum_is_disabled() {
    let mut n1 = start_leader(5, |_| {});
    n1.node.set_clock(MAX_ELECTION_TIMEOUT * 100);
    n1.heartbeat_timeout();
    assert_eq!(n1.node.role(), Role::Leader);
}

#[test]
fn follower_with_active_leader_ignores_vote_requests() {
    let mut n1 = start_follower(3, &[1], with_check_quorum);
    n1.node.set_clock(1_000);
    n1.receive(2, append_entries(1, (1, 1), &[], 0));
    n1.node.set_clock(1_149);
    n1.receive(3, request_vote(2, 9, 1));
    assert_eq!((n1.effects().len(), n1.node.current_term()), (0, 1));
    n1.receive(3, request_vote(0, 9, 1));
    assert_eq!(n1.effects(), ["-> n3 Vote@1 refused"], "a candidate of an old term learns the newer one");
    n1.node.set_clock(1_150);
    n1.receive(3, request_vote(2, 9, 1));
    assert_eq!(n1.sent_messages(), ["-> n3 Vote@2 granted"]);
}

#[test]
fn follower_keeps_ignoring_vote_requests_after_term_change() {
    let mut n1 = start_follower(3, &[1], with_check_quorum);
    n1.node.set_clock(1_000);
    n1.receive(2, append_entries(1, (1, 1), &[], 0));
    n1.receive(3, vote_reply(2, false));
    assert_eq!(n1.node.current_term(), 2);
    n1.receive(3, request_vote(2, 9, 1));
    assert!(n1.effects().is_empty(), "the leader of term 1 may have a lease");
}

#[test]
fn follower_with_active_leader_does_not_start_election() {
    let mut n1 = start_follower(3, &[1], with_check_quorum);
    n1.node.set_clock(1_000);
    n1.receive(2, append_entries(1, (1, 1), &[], 0));
    n1.election_timeout();
    assert_eq!(
        (n1.node.role(), n1.effects()),
        (Role::Follower, vec!["set election (HeardLeader)".to_owned()])
    );
    n1.node.set_clock(1_150);
    n1.election_timeout();
    assert_eq!(n1.node.role(), Role::Candidate);
}

#[test]
fn leader_with_active_quorum_ignores_vote_requests() {
    let mut n1 = start_leader(3, with_check_quorum);
    n1.node.set_clock(MAX_ELECTION_TIMEOUT + 149);
    n1.receive(3, request_vote(9, 9, 1));
    assert_eq!(n1.node.role(), Role::Leader);
    n1.node.set_clock(MAX_ELECTION_TIMEOUT + 150);
    n1.receive(3, request_vote(9, 9, 1));
    assert_eq!((n1.node.role(), n1.node.current_term()), (Role::Follower, 9));
}

#[test]
fn vote_for_leadership_transfer_is_granted_despite_active_leader() {
    let mut n1 = start_follower(3, &[1], with_check_quorum);
    n1.receive(2, append_entries(1, (1, 1), &[], 0));
    n1.receive(3, extension_message(2, Extension::TransferVote { last_log_index: 1, last_log_term: 1 }));
    assert_eq!(n1.sent_messages(), ["-> n3 Vote@2 granted"]);
}

//! Leadership transfer (thesis §3.10).

use super::{MAX_ELECTION_TIMEOUT, extension_message, start_follower, start_leader};
use crate::common::{Effect, TestServer, append_accepted, append_entries, node_id};
use whitewater_raft::{Entry, Extension, Features, Index, MembershipError, NodeSet, Refused, Role};

#[test]
fn up_to_date_transfer_target_is_sent_timeout_now_immediately() {
    let mut n1 = start_leader(3, |_| {});
    n1.receive(2, append_accepted(1, 1));
    assert!(n1.step(|node, sink| node.transfer(node_id(2), sink)));
    assert_eq!(n1.effects(), ["-> n2 TimeoutNow@1"]);
}

#[test]
fn leader_refuses_requests_while_transfer_target_catches_up() {
    let mut n1 = start_leader(3, |_| {});
    assert!(n1.step(|node, sink| node.transfer(node_id(3), sink)));
    assert!(n1.effects().is_empty());
    assert_eq!(n1.propose("x"), Err(Refused::NotLeader { hint: Some(node_id(3)) }));
    n1.receive(2, append_accepted(1, 1));
    assert!(n1.sent_messages().is_empty(), "n2 is not the target");
    n1.receive(3, append_accepted(1, 1));
    assert_eq!(n1.sent_messages(), ["-> n3 TimeoutNow@1"]);
}

#[test]
fn invalid_leadership_transfer_requests_are_refused() {
    let mut n1 = start_leader(3, |_| {});
    for (to, is_accepted) in [(1, false), (4, false), (2, true), (3, false)] {
        assert_eq!(n1.step(|node, sink| node.transfer(node_id(to), sink)), is_accepted, "to n{to}");
    }
    let mut n1 = start_follower(3, &[1], |_| {});
    assert!(!n1.step(|node, sink| node.transfer(node_id(2), sink)));
}

#[test]
fn leadership_transfer_is_aborted_after_an_election_timeout() {
    let mut n1 = start_leader(3, |_| {});
    n1.receive(2, append_accepted(1, 1));
    n1.step(|node, sink| node.transfer(node_id(2), sink));
    n1.node.set_clock(MAX_ELECTION_TIMEOUT + 299);
    n1.heartbeat_timeout();
    assert!(n1.sent_messages().contains(&"-> n2 TimeoutNow@1".to_owned()), "the order may be lost");
    n1.node.set_clock(MAX_ELECTION_TIMEOUT + 300);
    n1.heartbeat_timeout();
    assert!(n1.effects().contains(&"transferred n2 false".to_owned()));
    assert!(n1.propose("x").is_ok());
}

#[test]
fn transfer_target_starts_an_election_at_once_and_takes_over() {
    let configure = |features: &mut Features| {
        (features.pre_vote, features.check_quorum) = (true, true);
    };
    let mut n1 = start_follower(3, &[1], configure);
    n1.receive(2, append_entries(1, (1, 1), &[], 0));
    n1.receive(2, extension_message(0, Extension::TimeoutNow));
    assert_eq!(n1.node.role(), Role::Follower, "an order of an old term does not count");
    n1.receive(2, extension_message(1, Extension::TimeoutNow));
    assert_eq!((n1.node.role(), n1.node.current_term()), (Role::Candidate, 2));
    assert_eq!(
        n1.sent_messages().first().unwrap(),
        "-> n2 TransferVote { last_log_index: 1, last_log_term: 1 }@2"
    );

    let mut n1 = start_leader(3, configure);
    n1.receive(2, append_accepted(1, 1));
    n1.step(|node, sink| node.transfer(node_id(2), sink));
    let vote_request = Extension::TransferVote { last_log_index: 1, last_log_term: n1.node.current_term() };
    n1.receive(2, extension_message(n1.node.current_term() + 1, vote_request));
    assert_eq!(n1.node.role(), Role::Follower);
    assert_eq!(transfer_outcome(&n1), None, "n2 may still lose");
    n1.receive(2, append_entries(2, (1, 1), &[], 0));
    assert_eq!(transfer_outcome(&n1), Some(true));
}

/// Whether the leadership transfer to n2 succeeded, if the node reported an outcome while handling
/// its last event.
fn transfer_outcome(server: &TestServer) -> Option<bool> {
    [true, false]
        .into_iter()
        .find(|succeeded| server.sink.effects.contains(&Effect::TransferFinished(node_id(2), *succeeded)))
}

#[test]
fn leadership_transfer_does_not_succeed_just_because_leader_steps_down() {
    let transfer_ending_events: [fn(&mut TestServer); 3] = [
        TestServer::election_timeout,
        |n1| n1.receive(3, append_entries(2, (1, 1), &[], 0)),
        |n1| n1.receive(3, extension_message(2, Extension::TimeoutNow)),
    ];
    for ending_event in transfer_ending_events {
        let mut n1 = start_leader(3, |features| (features.pre_vote, features.check_quorum) = (true, true));
        n1.step(|node, sink| node.transfer(node_id(2), sink));
        n1.node.set_clock(2 * MAX_ELECTION_TIMEOUT);
        n1.heartbeat_timeout();
        assert_eq!((n1.node.role(), transfer_outcome(&n1)), (Role::Follower, None));
        ending_event(&mut n1);
        assert_eq!(transfer_outcome(&n1), Some(false));
        n1.receive(2, append_entries(5, (1, 1), &[], 0));
        assert_eq!(transfer_outcome(&n1), None, "a transfer has one outcome");
    }
}

fn with_membership_changes(features: &mut Features) {
    (features.check_quorum, features.members) = (true, true);
}

fn remove_n3(server: &mut TestServer) -> Result<Index, MembershipError> {
    server.step(|node, sink| {
        node.change_members([node_id(1), node_id(2)].into_iter().collect(), NodeSet::default(), sink)
    })
}

#[test]
fn leadership_transfer_waits_until_target_has_the_final_configuration() {
    let mut n1 = start_leader(3, with_membership_changes);
    n1.receive(2, append_accepted(1, 1));
    assert_eq!(remove_n3(&mut n1), Ok(2));
    n1.finish_sync();
    assert!(n1.step(|node, sink| node.transfer(node_id(2), sink)));
    for (index, expected) in [(2, false), (3, true)] {
        n1.receive(2, append_accepted(1, index));
        assert_eq!(n1.sent_messages().contains(&"-> n2 TimeoutNow@1".to_owned()), expected, "index {index}");
    }
}

#[test]
fn membership_change_is_rejected_during_leadership_transfer() {
    let mut n1 = start_leader(3, with_membership_changes);
    n1.receive(2, append_accepted(1, 1));
    n1.step(|node, sink| node.transfer(node_id(2), sink));
    assert_eq!(remove_n3(&mut n1), Err(MembershipError::TooEarly));
    n1.node.set_clock(2 * MAX_ELECTION_TIMEOUT);
    n1.receive(2, append_accepted(1, 1));
    n1.heartbeat_timeout();
    assert_eq!(remove_n3(&mut n1), Ok(2));
}

#[test]
fn only_a_voter_starts_an_election_on_timeout_now_message() {
    for (members, expected) in [
        ("members 1 2", Role::Candidate),
        ("members 2 3 learning 1", Role::Follower),
        ("members 2 3", Role::Follower),
    ] {
        for commit_index in [1, 2] {
            let mut n1 = start_follower(3, &[1], with_membership_changes);
            let entry = Entry { term: 1, command: Some(members.to_owned()) };
            n1.receive(2, append_entries(1, (1, 1), &[entry], commit_index));
            n1.receive(2, extension_message(1, Extension::TimeoutNow));
            assert_eq!(n1.node.role(), expected, "{members}, commit index {commit_index}");
        }
    }
}

//! Leadership transfer (thesis §3.10).

use super::common::{Effect, Server, accepted, append, n};
use super::{MAX_TIMEOUT, extension, follower, leader};
use whitewater_raft::{Entry, Extension, Features, Index, MembershipError, NodeSet, Refused, Role};

#[test]
fn up_to_date_target_is_sent_timeout_now_immediately() {
    let mut n1 = leader(3, |_| {});
    n1.receive(2, accepted(1, 1));
    assert!(n1.step(|node, sink| node.transfer(n(2), sink)));
    assert_eq!(n1.effects(), ["-> n2 TimeoutNow@1"]);
}

#[test]
fn leader_refuses_requests_while_transfer_target_catches_up() {
    let mut n1 = leader(3, |_| {});
    assert!(n1.step(|node, sink| node.transfer(n(3), sink)));
    assert!(n1.effects().is_empty());
    assert_eq!(n1.request("x"), Err(Refused::NotLeader { hint: Some(n(3)) }));
    n1.receive(2, accepted(1, 1));
    assert!(n1.sent().is_empty(), "n2 is not the target");
    n1.receive(3, accepted(1, 1));
    assert_eq!(n1.sent(), ["-> n3 TimeoutNow@1"]);
}

#[test]
fn transfer_requires_leader_another_voter_and_no_pending_transfer() {
    let mut n1 = leader(3, |_| {});
    for (to, is_accepted) in [(1, false), (4, false), (2, true), (3, false)] {
        assert_eq!(n1.step(|node, sink| node.transfer(n(to), sink)), is_accepted, "to n{to}");
    }
    let mut n1 = follower(3, &[1], |_| {});
    assert!(!n1.step(|node, sink| node.transfer(n(2), sink)));
}

#[test]
fn transfer_is_aborted_after_an_election_timeout() {
    let mut n1 = leader(3, |_| {});
    n1.receive(2, accepted(1, 1));
    n1.step(|node, sink| node.transfer(n(2), sink));
    n1.node.set_clock(MAX_TIMEOUT + 299);
    n1.heartbeat();
    assert!(n1.sent().contains(&"-> n2 TimeoutNow@1".to_owned()), "the order may be lost");
    n1.node.set_clock(MAX_TIMEOUT + 300);
    n1.heartbeat();
    assert!(n1.effects().contains(&"transferred n2 false".to_owned()));
    assert!(n1.request("x").is_ok());
}

#[test]
fn target_starts_election_at_once_and_old_leader_steps_down() {
    let configure = |features: &mut Features| {
        (features.pre_vote, features.check_quorum) = (true, true);
    };
    let mut n1 = follower(3, &[1], configure);
    n1.receive(2, append(1, (1, 1), &[], 0));
    n1.receive(2, extension(0, Extension::TimeoutNow));
    assert_eq!(n1.node.role(), Role::Follower, "an order of an old term does not count");
    n1.receive(2, extension(1, Extension::TimeoutNow));
    assert_eq!((n1.node.role(), n1.node.current_term()), (Role::Candidate, 2));
    assert_eq!(n1.sent().first().unwrap(), "-> n2 TransferVote { last_log_index: 1, last_log_term: 1 }@2");

    let mut n1 = leader(3, configure);
    n1.receive(2, accepted(1, 1));
    n1.step(|node, sink| node.transfer(n(2), sink));
    let vote = Extension::TransferVote { last_log_index: 1, last_log_term: n1.node.current_term() };
    n1.receive(2, extension(n1.node.current_term() + 1, vote));
    assert_eq!(n1.node.role(), Role::Follower);
    assert_eq!(transfer_outcome(&n1), None, "n2 may still lose");
    n1.receive(2, append(2, (1, 1), &[], 0));
    assert_eq!(transfer_outcome(&n1), Some(true));
}

/// The outcome of the transfer to n2 that the last step reported.
fn transfer_outcome(server: &Server) -> Option<bool> {
    [true, false]
        .into_iter()
        .find(|succeeded| server.sink.effects.contains(&Effect::Transferred(n(2), *succeeded)))
}

#[test]
fn a_step_down_is_not_a_completed_transfer() {
    let endings: [fn(&mut Server); 3] = [
        Server::timeout,
        |n1| n1.receive(3, append(2, (1, 1), &[], 0)),
        |n1| n1.receive(3, extension(2, Extension::TimeoutNow)),
    ];
    for ending in endings {
        let mut n1 = leader(3, |features| (features.pre_vote, features.check_quorum) = (true, true));
        n1.step(|node, sink| node.transfer(n(2), sink));
        n1.node.set_clock(2 * MAX_TIMEOUT);
        n1.heartbeat();
        assert_eq!((n1.node.role(), transfer_outcome(&n1)), (Role::Follower, None));
        ending(&mut n1);
        assert_eq!(transfer_outcome(&n1), Some(false));
        n1.receive(2, append(5, (1, 1), &[], 0));
        assert_eq!(transfer_outcome(&n1), None, "a transfer has one outcome");
    }
}

fn with_members(features: &mut Features) {
    (features.check_quorum, features.members) = (true, true);
}

fn remove_n3(server: &mut Server) -> Result<Index, MembershipError> {
    server
        .step(|node, sink| node.change_members([n(1), n(2)].into_iter().collect(), NodeSet::default(), sink))
}

#[test]
fn timeout_now_waits_until_the_target_has_the_final_configuration() {
    let mut n1 = leader(3, with_members);
    n1.receive(2, accepted(1, 1));
    assert_eq!(remove_n3(&mut n1), Ok(2));
    n1.finish_sync();
    assert!(n1.step(|node, sink| node.transfer(n(2), sink)));
    for (index, expected) in [(2, false), (3, true)] {
        n1.receive(2, accepted(1, index));
        assert_eq!(n1.sent().contains(&"-> n2 TimeoutNow@1".to_owned()), expected, "index {index}");
    }
}

#[test]
fn a_membership_change_waits_for_a_transfer() {
    let mut n1 = leader(3, with_members);
    n1.receive(2, accepted(1, 1));
    n1.step(|node, sink| node.transfer(n(2), sink));
    assert_eq!(remove_n3(&mut n1), Err(MembershipError::TooEarly));
    n1.node.set_clock(2 * MAX_TIMEOUT);
    n1.receive(2, accepted(1, 1));
    n1.heartbeat();
    assert_eq!(remove_n3(&mut n1), Ok(2));
}

#[test]
fn only_a_voter_obeys_timeout_now() {
    for (members, expected) in [
        ("members 1 2", Role::Candidate),
        ("members 2 3 learning 1", Role::Follower),
        ("members 2 3", Role::Follower),
    ] {
        for commit_index in [1, 2] {
            let mut n1 = follower(3, &[1], with_members);
            let entry = Entry { term: 1, command: Some(members.to_owned()) };
            n1.receive(2, append(1, (1, 1), &[entry], commit_index));
            n1.receive(2, extension(1, Extension::TimeoutNow));
            assert_eq!(n1.node.role(), expected, "{members}, commit index {commit_index}");
        }
    }
}

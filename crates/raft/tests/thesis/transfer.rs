//! §3.10, leadership transfer.

use super::common::{Effect, Server, accepted, append, n};
use super::{MAX, extension, follower, leader};
use whitewater_raft::{Entry, Extension, Features, Index, NodeSet, Refused, Role, Unchanged};

#[test]
fn a_target_that_is_up_to_date_is_told_at_once() {
    let mut n1 = leader(3, |_| {});
    n1.receive(2, accepted(1, 1));
    assert!(n1.step(|node, out| node.transfer(n(2), out)));
    assert_eq!(n1.did(), ["-> n2 TimeoutNow@1"]);
}

#[test]
fn a_target_is_caught_up_first_and_requests_are_refused_meanwhile() {
    let mut n1 = leader(3, |_| {});
    assert!(n1.step(|node, out| node.transfer(n(3), out)));
    assert!(n1.did().is_empty());
    assert_eq!(n1.request("x"), Err(Refused::NotLeader { hint: Some(n(3)) }));
    n1.receive(2, accepted(1, 1));
    assert!(n1.sent().is_empty(), "n2 is not the target");
    n1.receive(3, accepted(1, 1));
    assert_eq!(n1.sent(), ["-> n3 TimeoutNow@1"]);
}

#[test]
fn only_a_leader_can_hand_over_and_only_to_another_voter_and_one_at_a_time() {
    let mut n1 = leader(3, |_| {});
    for (to, can) in [(1, false), (4, false), (2, true), (3, false)] {
        assert_eq!(n1.step(|node, out| node.transfer(n(to), out)), can, "to n{to}");
    }
    let mut n1 = follower(3, &[1], |_| {});
    assert!(!n1.step(|node, out| node.transfer(n(2), out)));
}

#[test]
fn a_transfer_that_takes_an_election_timeout_is_given_up() {
    let mut n1 = leader(3, |_| {});
    n1.receive(2, accepted(1, 1));
    n1.step(|node, out| node.transfer(n(2), out));
    n1.node.set_clock(MAX + 299);
    n1.heartbeat();
    assert!(n1.sent().contains(&"-> n2 TimeoutNow@1".to_owned()), "the order may be lost");
    n1.node.set_clock(MAX + 300);
    n1.heartbeat();
    assert!(n1.did().contains(&"transferred n2 false".to_owned()));
    assert!(n1.request("x").is_ok());
}

#[test]
fn the_target_stands_at_once_and_the_old_leader_gives_way() {
    let all = |features: &mut Features| {
        (features.pre_vote, features.check_quorum) = (true, true);
    };
    let mut n1 = follower(3, &[1], all);
    n1.receive(2, append(1, (1, 1), &[], 0));
    n1.receive(2, extension(0, Extension::TimeoutNow));
    assert_eq!(n1.node.role(), Role::Follower, "an order of an old term does not count");
    n1.receive(2, extension(1, Extension::TimeoutNow));
    assert_eq!((n1.node.role(), n1.node.current_term()), (Role::Candidate, 2));
    assert_eq!(n1.sent().first().unwrap(), "-> n2 TransferVote { last_log_index: 1, last_log_term: 1 }@2");

    let mut n1 = leader(3, all);
    n1.receive(2, accepted(1, 1));
    n1.step(|node, out| node.transfer(n(2), out));
    let vote = Extension::TransferVote { last_log_index: 1, last_log_term: n1.node.current_term() };
    n1.receive(2, extension(n1.node.current_term() + 1, vote));
    assert_eq!(n1.node.role(), Role::Follower);
    assert_eq!(outcome(&n1), None, "n2 may still lose");
    n1.receive(2, append(2, (1, 1), &[], 0));
    assert_eq!(outcome(&n1), Some(true));
}

/// The outcome of the transfer to n2 that the last step reported.
fn outcome(server: &Server) -> Option<bool> {
    [true, false].into_iter().find(|done| server.out.effects.contains(&Effect::Transferred(n(2), *done)))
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
        n1.step(|node, out| node.transfer(n(2), out));
        n1.node.set_clock(2 * MAX);
        n1.heartbeat();
        assert_eq!((n1.node.role(), outcome(&n1)), (Role::Follower, None));
        ending(&mut n1);
        assert_eq!(outcome(&n1), Some(false));
        n1.receive(2, append(5, (1, 1), &[], 0));
        assert_eq!(outcome(&n1), None, "a transfer has one outcome");
    }
}

fn with_members(features: &mut Features) {
    (features.check_quorum, features.members) = (true, true);
}

fn remove_n3(server: &mut Server) -> Result<Index, Unchanged> {
    server.step(|node, out| node.change_members([n(1), n(2)].into_iter().collect(), NodeSet::default(), out))
}

#[test]
fn timeout_now_waits_until_the_target_has_the_final_configuration() {
    let mut n1 = leader(3, with_members);
    n1.receive(2, accepted(1, 1));
    assert_eq!(remove_n3(&mut n1), Ok(2));
    n1.durable();
    assert!(n1.step(|node, out| node.transfer(n(2), out)));
    for (index, expected) in [(2, false), (3, true)] {
        n1.receive(2, accepted(1, index));
        assert_eq!(n1.sent().contains(&"-> n2 TimeoutNow@1".to_owned()), expected, "index {index}");
    }
}

#[test]
fn a_membership_change_waits_for_a_transfer() {
    let mut n1 = leader(3, with_members);
    n1.receive(2, accepted(1, 1));
    n1.step(|node, out| node.transfer(n(2), out));
    assert_eq!(remove_n3(&mut n1), Err(Unchanged::TooEarly));
    n1.node.set_clock(2 * MAX);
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

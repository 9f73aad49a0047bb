//! Tests the rules for pre-votes, votes and leadership transfer. A node must not vote for a
//! candidate with a stale log, or while it has an active leader. A leader must not send TimeoutNow
//! to a follower that has not caught up.

use crate::harness::{Harness, append_entries, entries, request_vote, violation_lines, vote_reply};
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Role};
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;

/// A cluster in which n1 and n2 are followers in term 3, with the same two durable entries.
fn cluster_with_two_followers() -> Harness {
    let mut harness = Harness::new(3);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 0), (3, 1)]);
        harness.persist_term(n, 3, None);
        harness.set_role(n, Role::Follower, 3);
    }
    harness
}

/// Node `from` sends node `to` a message of type `name` in term 3. The checker then observes
/// `from`.
fn send_named_message(harness: &mut Harness, (from, to): (u8, u8), name: &str, granted: Option<bool>) {
    let kind = Kind::Named(MessageName::new(name).expect("the name is short"));
    harness.send(from, to, MessageInfo { kind, term: 3, granted, ..MessageInfo::default() });
    harness.finish_step(from);
}

#[test]
fn pre_vote_granted_to_stale_log_is_rejected() {
    let mut harness = cluster_with_two_followers();
    send_named_message(&mut harness, (1, 2), "PreVote", None);
    assert!(!harness.checks.was_checked(Property::PreVoteByTheRule));
    send_named_message(&mut harness, (2, 1), "PreVoteReply", Some(true));
    harness.set_log(2, 3, &[(3, 2)]);
    send_named_message(&mut harness, (2, 1), "PreVoteReply", Some(false));
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::PreVoteByTheRule));
    send_named_message(&mut harness, (2, 1), "PreVoteReply", Some(true));
    let finding = harness.assert_only_violation(Property::PreVoteByTheRule);
    let expected_lines = [
        "n1 requested a pre-vote with last entry 2 (term 3)",
        "n2 granted n1 a pre-vote although its own log is more up to date: last entry 3 (term 3)",
    ];
    assert_eq!(violation_lines(finding), expected_lines);
}

#[test]
fn pre_vote_log_check_is_skipped_if_requester_log_is_unknown() {
    let mut harness = cluster_with_two_followers();
    let kind = Kind::Named(MessageName::new("PreVote").unwrap());
    harness.send(1, 2, MessageInfo { kind, term: 3, ..MessageInfo::default() });
    harness.crash(1);
    harness.set_log(2, 3, &[(3, 2)]);
    send_named_message(&mut harness, (2, 1), "PreVoteReply", Some(true));
    harness.assert_no_violation();
}

#[test]
fn pre_vote_granted_despite_active_leader_is_rejected() {
    let mut harness = cluster_with_two_followers();
    let set_election_timeout =
        |harness: &mut Harness, timeout| harness.checks.set_min_election_timeout(NodeId(1), timeout);
    set_election_timeout(&mut harness, u64::MAX);
    send_named_message(&mut harness, (1, 2), "PreVote", None);
    harness.receive(2, 3, append_entries(2, 2, 0));
    send_named_message(&mut harness, (2, 1), "PreVoteReply", Some(true));
    harness.assert_no_violation();
    harness.receive(2, 3, append_entries(3, 2, 0));
    send_named_message(&mut harness, (2, 3), "PreVoteReply", Some(true));
    harness.assert_no_violation();
    set_election_timeout(&mut harness, 1);
    harness.receive(2, 3, append_entries(3, 2, 0));
    send_named_message(&mut harness, (2, 1), "PreVoteReply", Some(true));
    harness.assert_no_violation();
    set_election_timeout(&mut harness, u64::MAX);
    harness.receive(2, 3, append_entries(3, 2, 0));
    send_named_message(&mut harness, (2, 1), "PreVoteReply", Some(true));
    let finding = harness.assert_only_violation(Property::PreVoteByTheRule);
    assert_eq!(violation_lines(finding)[0], "n2 heard from n3, leader of term 3");
    assert!(
        violation_lines(finding)[1].starts_with("n2 granted n1 a pre-vote "),
        "{:?}",
        violation_lines(finding)
    );
}

/// Some Raft implementations hold back replies until their disk has synced.
#[test]
fn delayed_pre_vote_reply_is_checked_against_state_at_request() {
    let mut harness = cluster_with_two_followers();
    harness.checks.set_min_election_timeout(NodeId(1), u64::MAX);
    send_named_message(&mut harness, (1, 2), "PreVote", None);
    let kind = Kind::Named(MessageName::new("PreVote").expect("the name is short"));
    let at = harness.next_event_at(2);
    harness.checks.on_receive(at, NodeId(0), &MessageInfo { kind, term: 3, ..MessageInfo::default() });
    harness.checks.on_step(at, &harness.nodes[1]);
    harness.receive(2, 3, append_entries(3, 2, 0));
    harness.finish_step(2);
    send_named_message(&mut harness, (2, 1), "PreVoteReply", Some(true));
    harness.assert_no_violation();
}

#[test]
fn leadership_transfer_to_lagging_follower_is_rejected() {
    let mut harness = cluster_with_two_followers();
    harness.elect(1, 4, &[1, 2]);
    send_named_message(&mut harness, (1, 2), "TimeoutNow", None);
    assert!(!harness.checks.was_checked(Property::TransferByTheRule), "n1 does not show what it knows of n2");
    harness.node(1).peer_progress = vec![None, Some((2, 3)), Some((1, 2))];
    send_named_message(&mut harness, (1, 2), "TimeoutNow", None);
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::TransferByTheRule));
    send_named_message(&mut harness, (1, 3), "TimeoutNow", None);
    let finding = harness.assert_only_violation(Property::TransferByTheRule);
    let expected_text = "n1 sent TimeoutNow to n3 before it had caught up (matchIndex 1)";
    assert_eq!(violation_lines(finding)[1], expected_text);
}

#[test]
fn every_timeout_now_of_a_step_is_judged_in_that_step() {
    let mut harness = cluster_with_two_followers();
    let kind = Kind::Named(MessageName::new("TimeoutNow").expect("the name is short"));
    let timeout_now = MessageInfo { kind, term: 3, ..MessageInfo::default() };
    harness.send(1, 2, timeout_now);
    harness.send(1, 3, timeout_now);
    harness.finish_step(1);
    harness.elect(1, 4, &[1, 2]);
    harness.node(1).peer_progress = vec![None, Some((2, 3)), Some((1, 2))];
    send_named_message(&mut harness, (1, 2), "TimeoutNow", None);
    harness.assert_no_violation();

    let timeout_now = MessageInfo { term: 4, ..timeout_now };
    harness.send(1, 2, timeout_now);
    harness.send(1, 3, timeout_now);
    harness.finish_step(1);
    harness.assert_only_violation(Property::TransferByTheRule);
}

#[test]
fn election_triggered_by_timeout_now_message_from_old_term_is_rejected() {
    let handle_timeout_now = |follower_term: u64, starts_election: bool| {
        let mut harness = cluster_with_two_followers();
        harness.persist_term(2, follower_term, None);
        harness.set_role(2, Role::Follower, follower_term);
        let kind = Kind::Named(MessageName::new("TimeoutNow").expect("the name is short"));
        harness.receive(2, 1, MessageInfo { kind, term: 3, ..MessageInfo::default() });
        if starts_election {
            harness.persist_term(2, follower_term + 1, Some(2));
            harness.node(2).role = Role::Candidate;
            harness.node(2).term = follower_term + 1;
        }
        harness.finish_step(2);
        harness
    };
    handle_timeout_now(3, true).assert_no_violation();
    handle_timeout_now(5, false).assert_no_violation();
    let harness = handle_timeout_now(5, true);
    let finding = harness.assert_only_violation(Property::TransferByTheRule);
    assert_eq!(
        violation_lines(finding),
        ["n2 started an election for term 6 on a stale TimeoutNow from n1 (term 3)"]
    );
}

/// Node n2 receives a heartbeat from leader n3 in term 3. The callback `before_vote` then runs,
/// after which n2 votes for n1 in term 4. Leader stickiness is disabled if `stickiness_survives_restart` is
/// `None`.
fn vote_after_heartbeat(
    stickiness_survives_restart: Option<bool>,
    before_vote: impl FnOnce(&mut Harness),
) -> Harness {
    let mut harness = cluster_with_two_followers();
    harness.checks.set_min_election_timeout(NodeId(1), u64::MAX);
    stickiness_survives_restart
        .into_iter()
        .for_each(|survives_restart| harness.checks.enable_leader_stickiness(NodeId(1), survives_restart));
    harness.receive(2, 3, append_entries(3, 2, 0));
    before_vote(&mut harness);
    harness.receive(2, 1, request_vote(4));
    harness.persist_term(2, 4, Some(1));
    harness.node(2).term = 4;
    harness.send(2, 1, vote_reply(4, true));
    harness.finish_step(2);
    harness
}

#[test]
fn vote_despite_active_leader_violates_leader_stickiness() {
    let harness = vote_after_heartbeat(Some(false), |_| ());
    let finding = harness.assert_only_violation(Property::StaysWithLeader);
    assert_eq!(violation_lines(finding)[0], "n2 heard from n3, leader of term 3");
    assert!(violation_lines(finding)[1].starts_with("n2 voted for n1 "), "{:?}", violation_lines(finding));
}

#[test]
fn leader_stickiness_allows_vote_after_timeout_or_leadership_transfer() {
    vote_after_heartbeat(None, |_| ()).assert_no_violation();
    let start_transfer = |harness: &mut Harness| {
        harness.persist_term(3, 3, None);
        send_named_message(harness, (3, 1), "TimeoutNow", None);
    };
    vote_after_heartbeat(Some(false), start_transfer).assert_no_violation();
    vote_after_heartbeat(Some(false), |harness| harness.checks.set_min_election_timeout(NodeId(1), 1))
        .assert_no_violation();
    vote_after_heartbeat(Some(false), |harness| harness.checks.on_election_timeout(NodeId(1)))
        .assert_no_violation();
    let enter_candidates_term = |harness: &mut Harness| {
        harness.node(2).term = 4;
        harness.persist_term(2, 4, Some(1));
        harness.finish_step(2);
        harness.receive(2, 3, append_entries(4, 2, 0));
    };
    vote_after_heartbeat(Some(false), enter_candidates_term).assert_no_violation();
}

/// A restarted node must wait before it votes only if leases are in use.
#[test]
fn leader_stickiness_survives_restart_only_with_leases() {
    for survives_restart in [true, false] {
        let harness = vote_after_heartbeat(Some(survives_restart), |harness| {
            harness.crash(2);
            harness.restart(2, 3, entries(&[(1, 0), (3, 1)]));
            harness.checks.enable_leader_stickiness(NodeId(1), survives_restart);
        });
        assert!(harness.checks.was_checked(Property::StaysWithLeader));
        if survives_restart {
            harness.assert_only_violation(Property::StaysWithLeader);
        } else {
            harness.assert_no_violation();
        }
    }
}

//! Rules for pre-votes, votes and leadership transfer. The checkers reject a vote for a stale log
//! or against an active leader, and a TimeoutNow to a node that has not caught up.

use crate::harness::{Harness, append, entries, fact_texts, granted, request_vote};
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Role};
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;

/// n1 and n2 are in term 3 and hold two entries.
fn followers() -> Harness {
    let mut harness = Harness::new(3);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 0), (3, 1)]);
        harness.persist_term(n, 3, None);
        harness.set_role(n, Role::Follower, 3);
    }
    harness
}

/// A node sends a message with this name, and ends its step.
fn send_named(harness: &mut Harness, (from, to): (u8, u8), name: &str, granted: Option<bool>) {
    let kind = Kind::Named(MessageName::new(name).expect("the name is short"));
    harness.send(from, to, MessageInfo { kind, term: 3, granted, ..MessageInfo::default() });
    harness.step(from);
}

#[test]
fn pre_vote_granted_to_stale_log_is_rejected() {
    let mut harness = followers();
    send_named(&mut harness, (1, 2), "PreVote", None);
    assert!(!harness.checks.observed(Property::PreVoteByTheRule));
    send_named(&mut harness, (2, 1), "PreVoteReply", Some(true));
    harness.set_log(2, 3, &[(3, 2)]);
    send_named(&mut harness, (2, 1), "PreVoteReply", Some(false));
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::PreVoteByTheRule));
    send_named(&mut harness, (2, 1), "PreVoteReply", Some(true));
    let finding = harness.assert_only(Property::PreVoteByTheRule);
    let expected_facts = [
        "n1 requested a pre-vote with last entry 2 (term 3)",
        "n2 granted n1 a pre-vote although its own log is more up to date: last entry 3 (term 3)",
    ];
    assert_eq!(fact_texts(finding), expected_facts);
}

#[test]
fn pre_vote_log_check_is_skipped_if_requester_log_is_unknown() {
    let mut harness = followers();
    let kind = Kind::Named(MessageName::new("PreVote").unwrap());
    harness.send(1, 2, MessageInfo { kind, term: 3, ..MessageInfo::default() });
    harness.crash(1);
    harness.set_log(2, 3, &[(3, 2)]);
    send_named(&mut harness, (2, 1), "PreVoteReply", Some(true));
    harness.assert_no_violation();
}

#[test]
fn pre_vote_granted_despite_active_leader_is_rejected() {
    let mut harness = followers();
    let set_leader_timeout =
        |harness: &mut Harness, timeout| harness.checks.set_min_election_timeout(NodeId(1), timeout);
    set_leader_timeout(&mut harness, u64::MAX);
    send_named(&mut harness, (1, 2), "PreVote", None);
    harness.receive(2, 3, append(2, 2, 0));
    send_named(&mut harness, (2, 1), "PreVoteReply", Some(true));
    harness.assert_no_violation();
    harness.receive(2, 3, append(3, 2, 0));
    send_named(&mut harness, (2, 3), "PreVoteReply", Some(true));
    harness.assert_no_violation();
    set_leader_timeout(&mut harness, 1);
    harness.receive(2, 3, append(3, 2, 0));
    send_named(&mut harness, (2, 1), "PreVoteReply", Some(true));
    harness.assert_no_violation();
    set_leader_timeout(&mut harness, u64::MAX);
    harness.receive(2, 3, append(3, 2, 0));
    send_named(&mut harness, (2, 1), "PreVoteReply", Some(true));
    let finding = harness.assert_only(Property::PreVoteByTheRule);
    assert_eq!(fact_texts(finding)[0], "n2 heard from n3, leader of term 3");
    assert!(fact_texts(finding)[1].starts_with("n2 granted n1 a pre-vote "), "{:?}", fact_texts(finding));
}

/// Some systems delay replies until their disk has synced.
#[test]
fn delayed_pre_vote_reply_is_checked_against_state_at_request() {
    let mut harness = followers();
    harness.checks.set_min_election_timeout(NodeId(1), u64::MAX);
    send_named(&mut harness, (1, 2), "PreVote", None);
    let kind = Kind::Named(MessageName::new("PreVote").expect("the name is short"));
    let at = harness.next_step(2);
    harness.checks.received(at, NodeId(0), &MessageInfo { kind, term: 3, ..MessageInfo::default() });
    harness.checks.stepped(at, &harness.nodes[1]);
    harness.receive(2, 3, append(3, 2, 0));
    harness.step(2);
    send_named(&mut harness, (2, 1), "PreVoteReply", Some(true));
    harness.assert_no_violation();
}

#[test]
fn timeout_now_to_lagging_target_is_rejected() {
    let mut harness = followers();
    harness.elect(1, 4, &[1, 2]);
    send_named(&mut harness, (1, 2), "TimeoutNow", None);
    assert!(!harness.checks.observed(Property::TransferByTheRule), "n1 does not show what it knows of n2");
    harness.node(1).progress = vec![None, Some((2, 3)), Some((1, 2))];
    send_named(&mut harness, (1, 2), "TimeoutNow", None);
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::TransferByTheRule));
    send_named(&mut harness, (1, 3), "TimeoutNow", None);
    let finding = harness.assert_only(Property::TransferByTheRule);
    let expected = "n1 sent TimeoutNow to n3 before it had caught up (matchIndex 1)";
    assert_eq!(fact_texts(finding)[1], expected);
}

#[test]
fn election_started_on_stale_timeout_now_is_rejected() {
    let after_timeout_now = |follower_term: u64, starts_election: bool| {
        let mut harness = followers();
        harness.persist_term(2, follower_term, None);
        harness.set_role(2, Role::Follower, follower_term);
        let kind = Kind::Named(MessageName::new("TimeoutNow").expect("the name is short"));
        harness.receive(2, 1, MessageInfo { kind, term: 3, ..MessageInfo::default() });
        if starts_election {
            harness.persist_term(2, follower_term + 1, Some(2));
            harness.node(2).role = Role::Candidate;
            harness.node(2).term = follower_term + 1;
        }
        harness.step(2);
        harness
    };
    after_timeout_now(3, true).assert_no_violation();
    after_timeout_now(5, false).assert_no_violation();
    let harness = after_timeout_now(5, true);
    let finding = harness.assert_only(Property::TransferByTheRule);
    assert_eq!(
        fact_texts(finding),
        ["n2 started an election for term 6 on a stale TimeoutNow from n1 (term 3)"]
    );
}

/// n2 hears from leader n3 in term 3, `between` runs, and then n2 votes for n1 in term 4.
fn votes_after(stickiness: Option<bool>, between: impl FnOnce(&mut Harness)) -> Harness {
    let mut harness = followers();
    harness.checks.set_min_election_timeout(NodeId(1), u64::MAX);
    stickiness
        .into_iter()
        .for_each(|survives_restart| harness.checks.enable_leader_stickiness(NodeId(1), survives_restart));
    harness.receive(2, 3, append(3, 2, 0));
    between(&mut harness);
    harness.receive(2, 1, request_vote(4));
    harness.persist_term(2, 4, Some(1));
    harness.node(2).term = 4;
    harness.send(2, 1, granted(4, true));
    harness.step(2);
    harness
}

#[test]
fn vote_despite_active_leader_violates_leader_stickiness() {
    let harness = votes_after(Some(false), |_| ());
    let finding = harness.assert_only(Property::StaysWithLeader);
    assert_eq!(fact_texts(finding)[0], "n2 heard from n3, leader of term 3");
    assert!(fact_texts(finding)[1].starts_with("n2 voted for n1 "), "{:?}", fact_texts(finding));
}

#[test]
fn leader_stickiness_allows_votes_that_endanger_no_lease() {
    votes_after(None, |_| ()).assert_no_violation();
    let start_transfer = |harness: &mut Harness| {
        harness.persist_term(3, 3, None);
        send_named(harness, (3, 1), "TimeoutNow", None);
    };
    votes_after(Some(false), start_transfer).assert_no_violation();
    votes_after(Some(false), |harness| harness.checks.set_min_election_timeout(NodeId(1), 1))
        .assert_no_violation();
    votes_after(Some(false), |harness| harness.checks.on_election_timeout(NodeId(1))).assert_no_violation();
    let enter_same_term = |harness: &mut Harness| {
        harness.node(2).term = 4;
        harness.persist_term(2, 4, Some(1));
        harness.step(2);
        harness.receive(2, 3, append(4, 2, 0));
    };
    votes_after(Some(false), enter_same_term).assert_no_violation();
}

/// A restarted node must wait before it votes only if leases are in use.
#[test]
fn leader_stickiness_survives_restart_only_with_leases() {
    for survives_restart in [true, false] {
        let harness = votes_after(Some(survives_restart), |harness| {
            harness.crash(2);
            harness.restart(2, 3, entries(&[(1, 0), (3, 1)]));
            harness.checks.enable_leader_stickiness(NodeId(1), survives_restart);
        });
        assert!(harness.checks.observed(Property::StaysWithLeader));
        if survives_restart {
            harness.assert_only(Property::StaysWithLeader);
        } else {
            harness.assert_no_violation();
        }
    }
}

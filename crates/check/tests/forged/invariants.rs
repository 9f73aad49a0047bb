//! Each protocol invariant's checker rejects a forged trace and accepts a similar valid one.

use crate::harness::{FakeNode, Harness, append, append_ack, entries, fact_texts, granted, request_vote};
use whitewater_check::observe::{Kind, MessageInfo, Role};
use whitewater_check::property::Property;

#[test]
fn election_quorum_check_rejects_vote_counted_twice() {
    let mut harness = Harness::new(5);
    harness.gather_votes(1, 2, &[2]);
    harness.send(2, 1, granted(2, true));
    harness.set_role(1, Role::Leader, 2);
    let finding = harness.assert_only(Property::ElectedByAQuorum);
    assert_eq!(
        fact_texts(finding),
        [
            "n1 has votes for term 2 only from {n1, n2}",
            "n1 became leader of term 2, which requires 3 of 5 votes"
        ]
    );
}

#[test]
fn election_quorum_check_rejects_votes_from_earlier_term() {
    let mut harness = Harness::new(3);
    harness.gather_votes(1, 1, &[2]);
    harness.persist_term(1, 2, Some(1));
    harness.set_role(1, Role::Candidate, 2);
    harness.set_role(1, Role::Leader, 2);
    harness.assert_only(Property::ElectedByAQuorum);
}

#[test]
fn election_quorum_check_rejects_half_of_even_cluster() {
    let mut harness = Harness::new(4);
    harness.elect(1, 1, &[2]);
    harness.assert_only(Property::ElectedByAQuorum);
}

#[test]
fn election_quorum_check_does_not_count_refused_votes() {
    let mut harness = Harness::new(3);
    harness.gather_votes(1, 1, &[]);
    harness.persist_term(2, 1, None);
    harness.send(2, 1, granted(1, false));
    harness.set_role(1, Role::Leader, 1);
    harness.assert_only(Property::ElectedByAQuorum);
}

#[test]
fn election_quorum_check_accepts_majority_and_single_node() {
    let mut harness = Harness::new(5);
    harness.elect(1, 1, &[2, 3]);
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::ElectedByAQuorum));
    let mut single_node = Harness::new(1);
    single_node.elect(1, 1, &[]);
    single_node.assert_no_violation();
    assert!(single_node.checks.observed(Property::ElectedByAQuorum));
}

#[test]
fn election_quorum_check_is_skipped_if_votes_are_not_reported() {
    let mut harness = Harness::new(3);
    harness.persist_term(2, 1, Some(1));
    harness.send(2, 1, MessageInfo { kind: Kind::Other, term: 1, ..MessageInfo::default() });
    harness.set_role(1, Role::Leader, 1);
    harness.assert_no_violation();
    assert!(!harness.checks.observed(Property::ElectedByAQuorum));
    assert!(harness.checks.observed(Property::ElectionSafety));
}

#[test]
fn commit_durability_rejects_counting_an_unsynced_entry() {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    harness.set_durable_log(2, 1, &[(1, 0)]);
    harness.set_log(1, 1, &[(1, 0)]);
    harness.commit(1, 1);
    let finding = harness.assert_only(Property::CommitDurability);
    assert_eq!(fact_texts(finding), ["n1 committed index 1", "entry 1 is durable on 1 of 3 voters"]);
}

#[test]
fn commit_durability_does_not_count_conflicting_entries() {
    let mut harness = Harness::new(3);
    harness.elect(1, 2, &[2]);
    harness.set_durable_log(2, 1, &[(1, 5), (1, 6)]);
    harness.set_durable_log(1, 1, &[(2, 0), (2, 1)]);
    harness.commit(1, 2);
    harness.assert_only(Property::CommitDurability);
}

#[test]
fn commit_durability_rejects_follower_committing_unreplicated_entry() {
    let mut harness = Harness::new(3);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 0)]);
    }
    harness.set_durable_log(3, 1, &[(2, 0)]);
    harness.commit(1, 1);
    harness.assert_no_violation();
    harness.commit(3, 1);
    harness.assert_only(Property::CommitDurability);
}

#[test]
fn commit_durability_rejects_truncating_a_committed_entry() {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 0), (1, 1)]);
    }
    harness.commit(1, 2);
    harness.persist_log(2, 2, &entries(&[(1, 1), (1, 2)]));
    harness.assert_no_violation();
    harness.persist_log(2, 2, &[]);
    assert_eq!(
        fact_texts(harness.assert_only(Property::CommitDurability)),
        [
            "n1 committed index 2 while it was durable on a quorum",
            "n2's durable log was truncated or overwritten from index 2, leaving entry 2 on 1 of 3 voters"
        ]
    );
}

#[test]
fn commit_durability_accepts_a_majority_and_late_followers() {
    let mut harness = Harness::new(5);
    harness.elect(1, 1, &[2, 3]);
    for n in [1, 2, 3] {
        harness.set_durable_log(n, 1, &[(1, 0), (1, 1)]);
    }
    harness.commit(1, 1);
    harness.commit(1, 2);
    harness.set_log(4, 1, &[(1, 0), (1, 1)]);
    harness.commit(4, 2);
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::CommitDurability));
}

#[test]
fn commit_rule_rejects_committing_old_term_entry_by_counting() {
    let mut harness = Harness::new(3);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 1)]);
    }
    harness.elect(1, 3, &[2]);
    harness.commit(1, 1);
    let finding = harness.assert_only(Property::CommittedByTheRule);
    assert_eq!(
        fact_texts(finding),
        ["n1's commitIndex was 0", "n1, leader of term 3, advanced commitIndex to entry 1 (term 1)"]
    );
}

#[test]
fn commit_rule_accepts_indirect_and_follower_commits() {
    let mut harness = Harness::new(3);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 1)]);
    }
    harness.elect(1, 3, &[2]);
    for n in [1, 2] {
        harness.set_durable_log(n, 2, &[(3, 0)]);
    }
    harness.commit(1, 2);
    harness.commit(2, 1);
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::CommittedByTheRule));
}

#[test]
fn one_vote_a_term_rejects_votes_for_two_candidates() {
    let mut harness = Harness::new(3);
    harness.persist_term(3, 2, Some(1));
    harness.send(3, 1, granted(2, true));
    harness.persist_term(3, 2, Some(2));
    harness.send(3, 2, granted(2, true));
    let finding = harness.assert_only(Property::OneVoteATerm);
    assert_eq!(fact_texts(finding), ["n3 voted for n1 in term 2", "n3 voted for n2 in term 2"]);
}

/// noraft stores the leader in its vote field, and then grants that leader's late vote request.
#[test]
fn one_vote_a_term_accepts_a_late_grant_to_the_leader_of_the_term() {
    let mut harness = Harness::new(5);
    harness.persist_term(5, 2, Some(4));
    harness.send(5, 4, granted(2, true));
    harness.elect(1, 2, &[2, 3]);
    harness.persist_term(5, 2, Some(1));
    harness.send(5, 1, granted(2, true));
    harness.assert_no_violation();
    harness.send(5, 3, granted(2, true));
    harness.assert_violated(Property::OneVoteATerm);
}

#[test]
fn one_vote_a_term_rejects_candidate_voting_again_after_restart() {
    let mut harness = Harness::new(3);
    harness.persist_term(1, 2, Some(1));
    harness.send(1, 2, request_vote(2));
    harness.crash(1);
    harness.persist_term(1, 2, Some(3));
    harness.restart(1, 2, vec![]);
    harness.send(1, 3, granted(2, true));
    harness.assert_only(Property::OneVoteATerm);
}

#[test]
fn one_vote_a_term_accepts_repeats_refusals_and_new_terms() {
    let mut harness = Harness::new(3);
    harness.persist_term(3, 2, Some(1));
    harness.send(3, 1, granted(2, true));
    harness.send(3, 1, granted(2, true));
    harness.send(3, 2, granted(2, false));
    harness.persist_term(3, 3, Some(2));
    harness.send(3, 2, granted(3, true));
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::OneVoteATerm));
}

#[test]
fn term_decrease_without_restart_is_rejected() {
    let mut harness = Harness::new(3);
    harness.set_role(1, Role::Follower, 4);
    harness.set_role(1, Role::Follower, 3);
    assert_eq!(fact_texts(harness.assert_only(Property::TermsGoUp)), ["n1 is in term 4", "n1 is in term 3"]);
}

#[test]
fn restart_below_persisted_term_is_rejected() {
    let mut harness = Harness::new(3);
    harness.persist_term(1, 4, None);
    harness.crash(1);
    harness.restart(1, 3, vec![]);
    assert_eq!(
        fact_texts(harness.assert_only(Property::TermsGoUp)),
        ["n1 persisted term 4 before it restarted", "n1 is in term 3"]
    );
}

#[test]
fn restart_below_previously_sent_term_is_rejected() {
    let mut harness = Harness::new(3);
    harness.send(1, 2, append(4, 0, 0));
    harness.crash(1);
    harness.restart(1, 0, vec![]);
    assert_eq!(
        fact_texts(harness.assert_violated(Property::TermsGoUp))[0],
        "n1 sent a message with term 4 before it restarted"
    );
}

#[test]
fn restart_may_lose_unsynced_term_that_was_never_sent() {
    let mut harness = Harness::new(3);
    harness.persist_term(1, 4, None);
    harness.set_role(1, Role::Follower, 9);
    harness.crash(1);
    harness.restart(1, 4, vec![]);
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::TermsGoUp));
}

#[test]
fn persist_before_send_rejects_unpersisted_term() {
    let mut harness = Harness::new(3);
    harness.persist_term(1, 2, None);
    harness.send(1, 2, append(3, 0, 0));
    let finding = harness.assert_only(Property::PersistBeforeSend);
    assert_eq!(
        fact_texts(finding),
        ["n1 has persisted term 2 and no vote", "n1 sent AppendEntries with term 3 to n2"]
    );
}

#[test]
fn persist_before_send_rejects_unpersisted_vote_and_counted_self_vote() {
    for message in [granted(2, true), request_vote(2)] {
        let mut harness = Harness::new(3);
        harness.persist_term(1, 2, None);
        harness.send(1, 2, message);
        if message.kind == Kind::RequestVote {
            harness.set_role(1, Role::Leader, 2);
        }
        harness.assert_only(Property::PersistBeforeSend);
    }
}

#[test]
fn persist_before_send_rejects_ack_before_sync() {
    let mut harness = Harness::new(3);
    harness.persist_term(2, 1, None);
    harness.send(2, 1, append_ack(1, 1));
    harness.set_durable_log(2, 1, &[(1, 0)]);
    let finding = harness.assert_only(Property::PersistBeforeSend);
    assert_eq!(fact_texts(finding), ["n2 has not persisted entry 1", "n2 acknowledged entry 1 to n1"]);
}

#[test]
fn persist_before_send_rejects_ack_of_entry_that_differs_on_disk() {
    let mut harness = Harness::new(3);
    harness.persist_term(2, 2, None);
    harness.set_durable_log(2, 1, &[(1, 0), (1, 1)]);
    harness.send(2, 1, append_ack(2, 2));
    harness.set_log(2, 2, &[(2, 5)]);
    harness.assert_only(Property::PersistBeforeSend);
}

#[test]
fn persist_before_send_accepts_sync_then_send_in_one_step() {
    let mut harness = Harness::new(3);
    harness.persist_term(2, 3, Some(1));
    harness.send(2, 1, granted(3, true));
    harness.persist_log(2, 1, &entries(&[(1, 0), (3, 1)]));
    harness.send(2, 1, append_ack(3, 2));
    harness.send(2, 1, append_ack(3, 0));
    harness.set_log(2, 1, &[(1, 0), (3, 1)]);
    harness.send(2, 1, append_ack(2, 1));
    harness.persist_term(2, 4, None);
    harness.send(2, 1, granted(3, true));
    harness.step(2);
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::PersistBeforeSend));
}

#[test]
fn persist_before_send_ignores_ack_in_step_interrupted_by_crash() {
    let mut harness = Harness::new(3);
    harness.persist_term(2, 1, None);
    harness.send(2, 1, append_ack(1, 1));
    harness.crash(2);
    harness.restart(2, 1, vec![]);
    harness.assert_no_violation();
}

#[test]
fn monotonicity_rejects_decreasing_commit_or_applied_index() {
    let mut harness = Harness::new(1);
    harness.set_durable_log(1, 1, &[(0, 1), (0, 2)]);
    (harness.node(1).commit, harness.node(1).applied) = (2, 2);
    harness.step(1);
    harness.assert_no_violation();
    harness.node(1).applied = 1;
    harness.step(1);
    assert_eq!(
        fact_texts(harness.assert_only(Property::Monotonicity)),
        ["n1's lastApplied is 2", "n1's lastApplied is 1"]
    );
    harness.commit(1, 1);
    assert_eq!(harness.checks.findings().early()[0].count, 2);
}

#[test]
fn monotonicity_rejects_applied_past_commit_and_commit_past_log() {
    let mut harness = Harness::new(1);
    harness.set_durable_log(1, 1, &[(0, 1), (0, 2)]);
    harness.node(1).applied = 1;
    harness.step(1);
    let finding = harness.assert_only(Property::Monotonicity);
    assert_eq!(fact_texts(finding), ["n1's commitIndex is 0", "n1's lastApplied is 1"]);

    let mut harness = Harness::new(1);
    harness.commit(1, 1);
    let finding = harness.assert_only(Property::Monotonicity);
    assert_eq!(fact_texts(finding), ["n1's last log index is 0", "n1's commitIndex is 1"]);
}

#[test]
fn monotonicity_rejects_match_index_decreasing_or_reaching_next_index() {
    let leader_with_progress = |progress| {
        let mut harness = Harness::new(3);
        harness.elect(1, 1, &[2]);
        harness.node(1).progress = vec![None, Some((3, 4)), None];
        harness.receive(1, 2, append_ack(1, 3));
        harness.step(1);
        harness.assert_no_violation();
        harness.node(1).progress[1] = Some(progress);
        harness
    };
    for (progress, expected_facts) in [
        (
            (2, 4),
            [
                "n1, leader of term 1, has matchIndex 3 for n2",
                "n1, leader of term 1, has matchIndex 2 for n2",
            ],
        ),
        (
            (3, 3),
            [
                "n1, leader of term 1, has matchIndex 3 for n2",
                "n1, leader of term 1, has nextIndex 3 for n2; it must exceed matchIndex",
            ],
        ),
    ] {
        let mut harness = leader_with_progress(progress);
        harness.step(1);
        harness.assert_no_violation();
        harness.send(1, 2, append(1, 0, 0));
        harness.step(1);
        assert_eq!(fact_texts(harness.assert_only(Property::Monotonicity)), expected_facts);
        let mut audited = leader_with_progress(progress);
        audited.audit();
        assert_eq!(fact_texts(audited.assert_only(Property::Monotonicity)), expected_facts);
    }
}

#[test]
fn monotonicity_allows_reset_on_reelection_and_restart() {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    harness.node(1).progress = vec![None, Some((3, 4)), None];
    harness.receive(1, 2, append_ack(1, 3));
    harness.step(1);
    harness.set_role(1, Role::Follower, 2);
    harness.node(1).progress[1] = Some((0, 9));
    harness.elect(1, 3, &[2]);
    harness.receive(1, 2, append_ack(3, 0));
    harness.step(1);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(3, 0)]);
    }
    harness.commit(1, 1);
    harness.crash(1);
    harness.restart(1, 3, entries(&[(3, 0)]));
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::Monotonicity));
}

/// A single node can become leader in the step in which it starts, with a snapshot that covers
/// entries of earlier terms.
#[test]
fn commit_rule_accepts_snapshot_entries_when_node_starts_as_leader() {
    let mut harness = Harness::new(1);
    harness.set_durable_log(1, 1, &[(1, 1), (1, 2)]);
    harness.commit(1, 2);
    harness.crash(1);
    let log = entries(&[(1, 1), (1, 2)]);
    *harness.node(1) = FakeNode {
        role: Role::Leader,
        term: 2,
        commit: 2,
        applied: 2,
        snapshot: (2, 1),
        log,
        ..FakeNode::default()
    };
    harness.start(1);
    harness.step(1);
    assert!(
        harness
            .checks
            .findings()
            .early()
            .iter()
            .all(|invariant| invariant.finding.property != Property::CommittedByTheRule)
    );
}

//! Tests the checkers of Raft's protocol invariants. Each checker must reject a handwritten faulty
//! trace and accept a similar valid trace.

use crate::harness::{
    FakeNode, Harness, append_ack, append_entries, entries, request_vote, violation_lines, vote_reply,
};
use whitewater_check::observe::{Kind, MessageInfo, Role};
use whitewater_check::property::Property;

#[test]
fn election_that_counts_a_vote_twice_is_rejected() {
    let mut harness = Harness::new(5);
    harness.gather_votes(1, 2, &[2]);
    harness.send(2, 1, vote_reply(2, true));
    harness.set_role(1, Role::Leader, 2);
    let finding = harness.assert_only_violation(Property::ElectedByAQuorum);
    assert_eq!(
        violation_lines(finding),
        [
            "n1 has votes for term 2 only from {n1, n2}",
            "n1 became leader of term 2, which requires 3 of 5 votes"
        ]
    );
}

#[test]
fn election_with_votes_from_earlier_term_is_rejected() {
    let mut harness = Harness::new(3);
    harness.gather_votes(1, 1, &[2]);
    harness.persist_term(1, 2, Some(1));
    harness.set_role(1, Role::Candidate, 2);
    harness.set_role(1, Role::Leader, 2);
    harness.assert_only_violation(Property::ElectedByAQuorum);
}

#[test]
fn election_by_exactly_half_of_the_voters_is_rejected() {
    let mut harness = Harness::new(4);
    harness.elect(1, 1, &[2]);
    harness.assert_only_violation(Property::ElectedByAQuorum);
}

#[test]
fn refused_votes_do_not_count_towards_election_quorum() {
    let mut harness = Harness::new(3);
    harness.gather_votes(1, 1, &[]);
    harness.persist_term(2, 1, None);
    harness.send(2, 1, vote_reply(1, false));
    harness.set_role(1, Role::Leader, 1);
    harness.assert_only_violation(Property::ElectedByAQuorum);
}

#[test]
fn election_by_majority_is_accepted_including_in_single_node_cluster() {
    let mut harness = Harness::new(5);
    harness.elect(1, 1, &[2, 3]);
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::ElectedByAQuorum));
    let mut single_node = Harness::new(1);
    single_node.elect(1, 1, &[]);
    single_node.assert_no_violation();
    assert!(single_node.checks.was_checked(Property::ElectedByAQuorum));
}

#[test]
fn election_quorum_check_is_skipped_if_votes_are_not_reported() {
    let mut harness = Harness::new(3);
    harness.persist_term(2, 1, Some(1));
    harness.send(2, 1, MessageInfo { kind: Kind::Other, term: 1, ..MessageInfo::default() });
    harness.set_role(1, Role::Leader, 1);
    harness.assert_no_violation();
    assert!(!harness.checks.was_checked(Property::ElectedByAQuorum));
    assert!(harness.checks.was_checked(Property::ElectionSafety));
}

#[test]
fn commit_that_counts_an_unsynced_entry_is_rejected() {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    harness.set_durable_log(2, 1, &[(1, 0)]);
    harness.set_log(1, 1, &[(1, 0)]);
    harness.commit(1, 1);
    let finding = harness.assert_only_violation(Property::CommitDurability);
    assert_eq!(violation_lines(finding), ["n1 committed index 1", "entry 1 is durable on 1 of 3 voters"]);
}

#[test]
fn conflicting_entries_do_not_count_towards_commit_quorum() {
    let mut harness = Harness::new(3);
    harness.elect(1, 2, &[2]);
    harness.set_durable_log(2, 1, &[(1, 5), (1, 6)]);
    harness.set_durable_log(1, 1, &[(2, 0), (2, 1)]);
    harness.commit(1, 2);
    harness.assert_only_violation(Property::CommitDurability);
}

#[test]
fn follower_committing_an_unreplicated_entry_is_rejected() {
    let mut harness = Harness::new(3);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 0)]);
    }
    harness.set_durable_log(3, 1, &[(2, 0)]);
    harness.commit(1, 1);
    harness.assert_no_violation();
    harness.commit(3, 1);
    harness.assert_only_violation(Property::CommitDurability);
}

#[test]
fn truncating_a_committed_entry_is_rejected() {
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
        violation_lines(harness.assert_only_violation(Property::CommitDurability)),
        [
            "n1 committed index 2 while it was durable on a quorum",
            "n2's durable log was truncated or overwritten from index 2, leaving entry 2 on 1 of 3 voters"
        ]
    );
}

#[test]
fn follower_may_commit_unsynced_entries_that_are_durable_on_a_majority() {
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
    assert!(harness.checks.was_checked(Property::CommitDurability));
}

#[test]
fn committing_old_term_entry_by_counting_replicas_is_rejected() {
    let mut harness = Harness::new(3);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 1)]);
    }
    harness.elect(1, 3, &[2]);
    harness.commit(1, 1);
    let finding = harness.assert_only_violation(Property::CommittedByTheRule);
    assert_eq!(
        violation_lines(finding),
        ["n1's commitIndex was 0", "n1, leader of term 3, advanced commitIndex to entry 1 (term 1)"]
    );
}

#[test]
fn old_term_entry_may_commit_together_with_current_term_entry() {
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
    assert!(harness.checks.was_checked(Property::CommittedByTheRule));
}

#[test]
fn voting_for_two_candidates_in_one_term_is_rejected() {
    let mut harness = Harness::new(3);
    harness.persist_term(3, 2, Some(1));
    harness.send(3, 1, vote_reply(2, true));
    harness.persist_term(3, 2, Some(2));
    harness.send(3, 2, vote_reply(2, true));
    let finding = harness.assert_only_violation(Property::OneVoteATerm);
    assert_eq!(violation_lines(finding), ["n3 voted for n1 in term 2", "n3 voted for n2 in term 2"]);
}

/// The noraft library stores the current leader in `votedFor`, and so grants a delayed RequestVote
/// from that leader even after voting for another candidate.
#[test]
fn second_vote_in_a_term_is_accepted_only_for_the_elected_leader() {
    let mut harness = Harness::new(5);
    harness.persist_term(5, 2, Some(4));
    harness.send(5, 4, vote_reply(2, true));
    harness.elect(1, 2, &[2, 3]);
    harness.persist_term(5, 2, Some(1));
    harness.send(5, 1, vote_reply(2, true));
    harness.assert_no_violation();
    harness.send(5, 3, vote_reply(2, true));
    harness.assert_violated(Property::OneVoteATerm);
}

#[test]
fn candidate_voting_again_in_same_term_after_restart_is_rejected() {
    let mut harness = Harness::new(3);
    harness.persist_term(1, 2, Some(1));
    harness.send(1, 2, request_vote(2));
    harness.crash(1);
    harness.persist_term(1, 2, Some(3));
    harness.restart(1, 2, vec![]);
    harness.send(1, 3, vote_reply(2, true));
    harness.assert_only_violation(Property::OneVoteATerm);
}

#[test]
fn repeated_refused_and_next_term_votes_are_not_double_votes() {
    let mut harness = Harness::new(3);
    harness.persist_term(3, 2, Some(1));
    harness.send(3, 1, vote_reply(2, true));
    harness.send(3, 1, vote_reply(2, true));
    harness.send(3, 2, vote_reply(2, false));
    harness.persist_term(3, 3, Some(2));
    harness.send(3, 2, vote_reply(3, true));
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::OneVoteATerm));
}

#[test]
fn term_decrease_without_restart_is_rejected() {
    let mut harness = Harness::new(3);
    harness.set_role(1, Role::Follower, 4);
    harness.set_role(1, Role::Follower, 3);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::TermsGoUp)),
        ["n1 is in term 4", "n1 is in term 3"]
    );
}

#[test]
fn restart_below_persisted_term_is_rejected() {
    let mut harness = Harness::new(3);
    harness.persist_term(1, 4, None);
    harness.crash(1);
    harness.restart(1, 3, vec![]);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::TermsGoUp)),
        ["n1 persisted term 4 before it restarted", "n1 is in term 3"]
    );
}

#[test]
fn restart_below_previously_sent_term_is_rejected() {
    let mut harness = Harness::new(3);
    harness.send(1, 2, append_entries(4, 0, 0));
    harness.crash(1);
    harness.restart(1, 0, vec![]);
    assert_eq!(
        violation_lines(harness.assert_violated(Property::TermsGoUp))[0],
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
    assert!(harness.checks.was_checked(Property::TermsGoUp));
}

#[test]
fn sending_message_before_persisting_its_term_is_rejected() {
    let mut harness = Harness::new(3);
    harness.persist_term(1, 2, None);
    harness.send(1, 2, append_entries(3, 0, 0));
    let finding = harness.assert_only_violation(Property::PersistBeforeSend);
    assert_eq!(
        violation_lines(finding),
        ["n1 has persisted term 2 and no vote", "n1 sent AppendEntries with term 3 to n2"]
    );
}

#[test]
fn using_a_vote_before_persisting_it_is_rejected() {
    for message in [vote_reply(2, true), request_vote(2)] {
        let mut harness = Harness::new(3);
        harness.persist_term(1, 2, None);
        harness.send(1, 2, message);
        if message.kind == Kind::RequestVote {
            harness.set_role(1, Role::Leader, 2);
        }
        harness.assert_only_violation(Property::PersistBeforeSend);
    }
}

#[test]
fn acknowledging_entry_before_fsync_is_rejected() {
    let mut harness = Harness::new(3);
    harness.persist_term(2, 1, None);
    harness.send(2, 1, append_ack(1, 1));
    harness.set_durable_log(2, 1, &[(1, 0)]);
    let finding = harness.assert_only_violation(Property::PersistBeforeSend);
    assert_eq!(violation_lines(finding), ["n2 has not persisted entry 1", "n2 acknowledged entry 1 to n1"]);
}

#[test]
fn acknowledging_entry_that_differs_on_disk_is_rejected() {
    let mut harness = Harness::new(3);
    harness.persist_term(2, 2, None);
    harness.set_durable_log(2, 1, &[(1, 0), (1, 1)]);
    harness.send(2, 1, append_ack(2, 2));
    harness.set_log(2, 2, &[(2, 5)]);
    harness.assert_only_violation(Property::PersistBeforeSend);
}

#[test]
fn sending_replies_after_fsync_is_accepted() {
    let mut harness = Harness::new(3);
    harness.persist_term(2, 3, Some(1));
    harness.send(2, 1, vote_reply(3, true));
    harness.persist_log(2, 1, &entries(&[(1, 0), (3, 1)]));
    harness.send(2, 1, append_ack(3, 2));
    harness.send(2, 1, append_ack(3, 0));
    harness.set_log(2, 1, &[(1, 0), (3, 1)]);
    harness.send(2, 1, append_ack(2, 1));
    harness.persist_term(2, 4, None);
    harness.send(2, 1, vote_reply(3, true));
    harness.finish_step(2);
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::PersistBeforeSend));
}

#[test]
fn append_ack_is_not_checked_if_node_crashes_in_same_step() {
    let mut harness = Harness::new(3);
    harness.persist_term(2, 1, None);
    harness.send(2, 1, append_ack(1, 1));
    harness.crash(2);
    harness.restart(2, 1, vec![]);
    harness.assert_no_violation();
}

#[test]
fn decreasing_commit_or_applied_index_is_rejected() {
    let mut harness = Harness::new(1);
    harness.set_durable_log(1, 1, &[(0, 1), (0, 2)]);
    (harness.node(1).commit_index, harness.node(1).last_applied) = (2, 2);
    harness.finish_step(1);
    harness.assert_no_violation();
    harness.node(1).last_applied = 1;
    harness.finish_step(1);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::Monotonicity)),
        ["n1's lastApplied is 2", "n1's lastApplied is 1"]
    );
    harness.commit(1, 1);
    assert_eq!(harness.checks.findings().invariant_violations()[0].count, 2);
}

#[test]
fn applied_commit_and_last_log_indexes_must_be_in_order() {
    let mut harness = Harness::new(1);
    harness.set_durable_log(1, 1, &[(0, 1), (0, 2)]);
    harness.node(1).last_applied = 1;
    harness.finish_step(1);
    let finding = harness.assert_only_violation(Property::Monotonicity);
    assert_eq!(violation_lines(finding), ["n1's commitIndex is 0", "n1's lastApplied is 1"]);

    let mut harness = Harness::new(1);
    harness.commit(1, 1);
    let finding = harness.assert_only_violation(Property::Monotonicity);
    assert_eq!(violation_lines(finding), ["n1's last log index is 0", "n1's commitIndex is 1"]);
}

#[test]
fn reply_must_not_advance_match_index_to_an_entry_of_a_later_term() {
    for (reply_term, index, is_violation) in [(1, 2, true), (3, 2, false), (1, 1, false)] {
        let mut harness = Harness::new(3);
        harness.set_durable_log(1, 1, &[(1, 1)]);
        harness.elect(1, 3, &[2]);
        harness.set_durable_log(1, 2, &[(3, 2)]);
        harness.finish_step(1);
        harness.receive(1, 2, append_ack(reply_term, index));
        // The step that receives the reply also ends with the new progress.
        harness.current_step -= 1;
        harness.node(1).peer_progress = vec![None, Some((index, 3)), None];
        harness.finish_step(1);
        let violation = harness.checks.findings().violation_of(Property::Monotonicity);
        assert_eq!(violation.is_some(), is_violation, "term {reply_term}, index {index}");
    }
}

#[test]
fn match_index_must_not_decrease_or_reach_next_index() {
    let leader_with_progress = |match_and_next_index| {
        let mut harness = Harness::new(3);
        harness.elect(1, 1, &[2]);
        harness.node(1).peer_progress = vec![None, Some((3, 4)), None];
        harness.receive(1, 2, append_ack(1, 3));
        harness.finish_step(1);
        harness.assert_no_violation();
        harness.node(1).peer_progress[1] = Some(match_and_next_index);
        harness
    };
    for (match_and_next_index, expected_lines) in [
        (
            (2, 4),
            [
                "n1, leader of term 1, has matchIndex 3 for n2",
                "n1, leader of term 1, has matchIndex 2 for n2",
            ],
        ),
        (
            (4, 4),
            [
                "n1, leader of term 1, has matchIndex 4 for n2",
                "n1, leader of term 1, has nextIndex 4 for n2; it must exceed matchIndex",
            ],
        ),
    ] {
        let mut harness = leader_with_progress(match_and_next_index);
        harness.finish_step(1);
        harness.assert_no_violation();
        harness.send(1, 2, append_entries(1, 0, 0));
        harness.finish_step(1);
        assert_eq!(violation_lines(harness.assert_only_violation(Property::Monotonicity)), expected_lines);
        let mut rechecked_harness = leader_with_progress(match_and_next_index);
        rechecked_harness.recheck_full_logs();
        assert_eq!(
            violation_lines(rechecked_harness.assert_only_violation(Property::Monotonicity)),
            expected_lines
        );
    }
    // A late rejection may lower nextIndex to any index (figure 2).
    let mut harness = leader_with_progress((3, 1));
    harness.send(1, 2, append_entries(1, 0, 0));
    harness.finish_step(1);
    harness.assert_no_violation();
}

#[test]
fn volatile_indexes_may_reset_on_reelection_or_restart() {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    harness.node(1).peer_progress = vec![None, Some((3, 4)), None];
    harness.receive(1, 2, append_ack(1, 3));
    harness.finish_step(1);
    harness.set_role(1, Role::Follower, 2);
    harness.node(1).peer_progress[1] = Some((0, 9));
    harness.elect(1, 3, &[2]);
    harness.receive(1, 2, append_ack(3, 0));
    harness.finish_step(1);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(3, 0)]);
    }
    harness.commit(1, 1);
    harness.crash(1);
    harness.restart(1, 3, entries(&[(3, 0)]));
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::Monotonicity));
}

/// In a single-node cluster, the node can become leader immediately at startup, with a snapshot
/// that covers entries of earlier terms.
#[test]
fn node_starting_as_leader_may_treat_old_term_snapshot_as_committed() {
    let mut harness = Harness::new(1);
    harness.set_durable_log(1, 1, &[(1, 1), (1, 2)]);
    harness.commit(1, 2);
    harness.crash(1);
    let log = entries(&[(1, 1), (1, 2)]);
    *harness.node(1) = FakeNode {
        role: Role::Leader,
        term: 2,
        commit_index: 2,
        last_applied: 2,
        last_included: (2, 1),
        log,
        ..FakeNode::default()
    };
    harness.start(1);
    harness.finish_step(1);
    assert!(
        harness
            .checks
            .findings()
            .invariant_violations()
            .iter()
            .all(|violation| violation.finding.property != Property::CommittedByTheRule)
    );
}

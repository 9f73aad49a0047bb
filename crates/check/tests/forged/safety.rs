//! Tests the checkers of Raft's safety properties (Figure 3). Each checker must reject a
//! handwritten faulty trace and accept a similar valid trace.

use crate::harness::{Harness, entries, violation_lines};
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::At;

/// A cluster in which n1 is leader of term 1, and two entries of that term (a no-op and a client
/// command) are durable on n1 and n2.
fn replicated_cluster() -> Harness {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 0), (1, 1)]);
    }
    harness.assert_no_violation();
    harness
}

#[test]
fn election_safety_rejects_two_leaders_in_one_term() {
    let mut harness = Harness::new(3);
    harness.elect(1, 3, &[2]);
    harness.set_role(3, Role::Leader, 3);
    assert_eq!(
        violation_lines(harness.assert_violated(Property::ElectionSafety)),
        ["n1 is leader of term 3", "n3 is leader of term 3"]
    );
}

#[test]
fn election_safety_remembers_leaders_of_past_terms() {
    let mut harness = Harness::new(5);
    harness.elect(1, 3, &[2, 4]);
    harness.crash(1);
    harness.restart(1, 3, vec![]);
    harness.elect(2, 4, &[3, 4]);
    harness.assert_no_violation();
    harness.set_role(5, Role::Leader, 3);
    harness.assert_violated(Property::ElectionSafety);
}

#[test]
fn election_safety_accepts_terms_won_out_of_order() {
    let mut harness = Harness::new(3);
    harness.gather_votes(1, 5, &[2]);
    harness.elect(3, 6, &[2]);
    harness.set_role(1, Role::Leader, 5);
    harness.set_role(1, Role::Leader, 5);
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::ElectionSafety));
}

#[test]
fn leader_append_only_rejects_removing_last_entry() {
    let mut harness = replicated_cluster();
    harness.set_log(1, 2, &[]);
    let finding = harness.assert_only_violation(Property::LeaderAppendOnly);
    assert_eq!(
        violation_lines(finding),
        [
            "n1 is leader of term 1 with last log index 2",
            "n1 removed or overwrote its entries from index 2 while still leader"
        ]
    );
}

#[test]
fn leader_append_only_rejects_overwriting_an_entry() {
    let mut harness = replicated_cluster();
    harness.set_log(1, 2, &[(1, 9)]);
    harness.assert_only_violation(Property::LeaderAppendOnly);
}

#[test]
fn leader_append_only_accepts_rewriting_identical_entries() {
    let mut harness = replicated_cluster();
    harness.set_log(1, 1, &[(1, 0), (1, 1), (1, 2)]);
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::LeaderAppendOnly));
}

#[test]
fn leader_append_only_lets_followers_overwrite_their_entries() {
    let mut harness = replicated_cluster();
    harness.elect(3, 2, &[2]);
    harness.set_log(2, 2, &[(2, 7)]);
    harness.elect(1, 3, &[2]);
    harness.assert_no_violation();
}

#[test]
fn log_matching_rejects_different_commands_at_same_index_and_term() {
    let mut harness = replicated_cluster();
    harness.set_log(3, 1, &[(1, 0), (1, 2)]);
    let finding = harness.assert_only_violation(Property::LogMatching);
    assert_eq!(
        violation_lines(finding),
        ["n1 has c1#1 at index 2 (term 1)", "n3 has c1#2 at index 2 (term 1)"]
    );
    assert!(finding.facts[0].at.step < finding.facts[1].at.step);
}

#[test]
fn log_matching_rejects_same_entry_after_different_prefix() {
    let mut harness = Harness::new(3);
    harness.set_log(1, 1, &[(1, 0), (2, 1)]);
    harness.set_log(2, 1, &[(2, 0), (2, 1)]);
    let finding = harness.assert_only_violation(Property::LogMatching);
    assert_eq!(
        violation_lines(finding),
        [
            "n1 has c1#1 at index 2 (term 2)",
            "n2 has c1#1 at index 2 (term 2), but its earlier entries differ"
        ]
    );
}

#[test]
fn log_matching_detects_conflict_with_already_overwritten_entry() {
    let mut harness = Harness::new(3);
    harness.set_log(1, 1, &[(1, 1)]);
    harness.set_log(1, 1, &[(3, 2)]);
    harness.set_log(2, 1, &[(2, 3)]);
    harness.assert_no_violation();
    harness.set_log(3, 1, &[(1, 4)]);
    harness.assert_only_violation(Property::LogMatching);
}

#[test]
fn log_matching_accepts_different_terms_at_an_index() {
    let mut harness = Harness::new(3);
    harness.set_log(1, 1, &[(1, 1), (1, 2)]);
    harness.set_log(2, 1, &[(2, 3), (2, 4)]);
    harness.set_log(3, 1, &[(1, 1), (3, 5)]);
    harness.set_log(1, 2, &[(3, 5)]);
    harness.set_log(2, 1, &[(1, 1), (3, 5)]);
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::LogMatching));
}

#[test]
fn log_matching_checks_entries_first_seen_at_restart() {
    let mut harness = replicated_cluster();
    harness.persist_log(3, 1, &entries(&[(1, 0), (1, 5)]));
    harness.crash(3);
    harness.restart(3, 0, entries(&[(1, 0), (1, 5)]));
    harness.assert_only_violation(Property::LogMatching);
}

#[test]
fn leader_completeness_rejects_leader_missing_committed_entry() {
    let mut harness = replicated_cluster();
    harness.commit(1, 2);
    harness.elect(3, 2, &[2]);
    let finding = harness.assert_only_violation(Property::LeaderCompleteness);
    assert_eq!(
        violation_lines(finding),
        [
            "n1 committed index 2 in term 1",
            "n3 is leader of term 2 without committed entry 2 (its log is too short)"
        ]
    );
}

#[test]
fn leader_completeness_rejects_leader_with_conflicting_entry() {
    let mut harness = replicated_cluster();
    harness.commit(1, 2);
    harness.set_log(3, 1, &[(1, 0), (2, 4)]);
    harness.elect(3, 3, &[2]);
    let finding = harness.assert_only_violation(Property::LeaderCompleteness);
    assert_eq!(
        violation_lines(finding)[1],
        "n3 is leader of term 3 without committed entry 2 (its log conflicts)"
    );
}

#[test]
fn leader_must_hold_entry_that_older_term_commits_after_its_election() {
    let mut harness = replicated_cluster();
    harness.elect(3, 2, &[2]);
    harness.assert_no_violation();
    harness.commit(1, 2);
    let finding = harness.assert_only_violation(Property::LeaderCompleteness);
    assert_eq!(
        violation_lines(finding),
        [
            "n3 is leader of term 2 without committed entry 2 (its log is too short)",
            "n1 committed index 2 in term 1"
        ]
    );
}

#[test]
fn leader_completeness_accepts_leader_with_all_committed_entries() {
    let mut harness = replicated_cluster();
    harness.commit(1, 2);
    harness.elect(2, 2, &[3]);
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::LeaderCompleteness));
}

/// A candidate of term 5 pauses with its votes in flight. Another leader is elected in term 6 and
/// commits. The candidate resumes and wins term 5 without those entries, which Raft allows.
#[test]
fn delayed_election_winner_may_lack_entries_committed_in_newer_term() {
    let mut harness = Harness::new(5);
    harness.gather_votes(1, 5, &[2, 3]);
    harness.elect(4, 6, &[2, 3]);
    for n in [4, 2, 3] {
        harness.set_durable_log(n, 1, &[(6, 0), (6, 1)]);
    }
    harness.commit(4, 2);
    harness.set_role(1, Role::Leader, 5);
    harness.commit(2, 2);
    harness.assert_no_violation();
}

/// A paused candidate wins term 5 late. Entries were committed in term 4, so the new leader must
/// have those entries.
#[test]
fn delayed_election_winner_must_have_entries_committed_in_older_term() {
    let mut harness = Harness::new(5);
    harness.elect(4, 4, &[2, 3]);
    for n in [4, 2, 3] {
        harness.set_durable_log(n, 1, &[(4, 0), (4, 1)]);
    }
    harness.gather_votes(1, 5, &[2, 3]);
    harness.commit(4, 2);
    harness.set_role(1, Role::Leader, 5);
    harness.assert_only_violation(Property::LeaderCompleteness);
}

/// A leader of term 5 must have the entries committed in term 4, but not those committed in term 6.
/// A leader of term 7 must have the entries committed in both terms.
#[test]
fn leader_completeness_tracks_highest_commit_per_term() {
    let mut harness = Harness::new(5);
    harness.elect(4, 4, &[2, 3]);
    for n in [1, 2, 3, 4] {
        harness.set_durable_log(n, 1, &[(4, 0)]);
    }
    harness.commit(4, 1);
    harness.gather_votes(1, 5, &[2, 3]);
    harness.elect(4, 6, &[2, 3]);
    for n in [2, 3, 4] {
        harness.set_durable_log(n, 2, &[(6, 0)]);
    }
    harness.commit(4, 2);
    harness.set_role(1, Role::Leader, 5);
    harness.assert_no_violation();
    harness.elect(1, 7, &[2, 3]);
    harness.assert_only_violation(Property::LeaderCompleteness);
}

#[test]
fn election_after_two_conflicting_commits_violates_leader_completeness() {
    let mut harness = Harness::new(3);
    harness.set_durable_log(1, 1, &[(1, 1)]);
    harness.set_durable_log(2, 1, &[(2, 2)]);
    harness.commit(1, 1);
    harness.commit(2, 1);
    assert_eq!(harness.checks.findings().safety_violation(), None);
    harness.elect(1, 5, &[3]);
    harness.assert_violated(Property::LeaderCompleteness);
}

#[test]
fn state_machine_safety_rejects_different_commands_at_one_index() {
    let mut harness = Harness::new(3);
    harness.apply(1, 1, 1, 11);
    harness.apply(1, 2, 2, 12);
    harness.apply(2, 1, 1, 11);
    harness.assert_no_violation();
    harness.apply(2, 2, 3, 12);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::StateMachineSafety)),
        ["n1 applied c1#2 at index 2", "n2 applied c1#3 at index 2"]
    );
}

#[test]
fn state_machine_safety_rejects_different_states_after_same_command() {
    let mut harness = Harness::new(3);
    harness.apply(1, 1, 1, 0x11);
    harness.apply(2, 1, 1, 0x12);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::StateMachineSafety)),
        [
            "n1 applied c1#1 at index 1 (state hash 0000000000000011)",
            "n2 applied c1#1 at index 1 (state hash 0000000000000012)"
        ]
    );
}

#[test]
fn state_machine_safety_rejects_skipped_index() {
    let mut harness = Harness::new(3);
    harness.apply(1, 1, 1, 11);
    let step_after_apply = harness.next_event_at(1);
    harness.apply(1, 3, 3, 13);
    let finding = harness.assert_only_violation(Property::StateMachineSafety);
    assert_eq!(
        violation_lines(finding),
        ["n1 had applied entries up to index 1", "n1 applied c1#3 at index 3"]
    );
    assert_eq!(
        finding.facts[0].at,
        At { time: step_after_apply.time - 1000, step: step_after_apply.step - 1, ..step_after_apply }
    );
}

#[test]
fn skipping_an_index_while_reapplying_entries_is_rejected() {
    let mut harness = Harness::new(3);
    (1..=4).for_each(|index| harness.apply(1, index, index, 10 + index));
    let at = harness.next_event_at(2);
    harness.checks.on_reapply(at, 1..=2);
    harness.apply(2, 3, 3, 13);
    harness.assert_no_violation();
    let at = harness.next_event_at(3);
    harness.checks.on_reapply(at, 2..=4);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::StateMachineSafety)),
        ["n3 had applied entries up to index 0", "n3 applied c1#2 at index 2"]
    );
}

#[test]
fn state_machine_safety_rejects_entry_applied_twice() {
    let mut harness = Harness::new(3);
    harness.apply(1, 1, 1, 11);
    harness.apply(1, 1, 1, 11);
    harness.assert_only_violation(Property::StateMachineSafety);
}

#[test]
fn state_machine_safety_accepts_reapplying_after_crash() {
    let mut harness = Harness::new(3);
    for n in [1, 2] {
        harness.apply(n, 1, 0, 10);
        harness.apply(n, 2, 2, 12);
    }
    harness.crash(1);
    harness.apply(1, 1, 0, 10);
    harness.apply(1, 2, 2, 12);
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::StateMachineSafety));
}

#[test]
fn only_the_first_safety_violation_is_kept() {
    let mut harness = Harness::new(3);
    harness.apply(1, 2, 1, 11);
    harness.set_role(1, Role::Leader, 1);
    harness.set_role(2, Role::Leader, 1);
    assert_eq!(harness.checks.findings().safety_violation().unwrap().property, Property::StateMachineSafety);
}

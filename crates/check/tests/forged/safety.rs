//! Each safety property's checker rejects a forged trace and accepts a similar valid one.

use crate::harness::{Harness, entries, fact_texts};
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::At;

/// n1 leads term 1. A no-op and command c1#1, both of term 1, are durable on n1 and n2.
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
        fact_texts(harness.assert_violated(Property::ElectionSafety)),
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
fn election_safety_accepts_one_leader_a_term_in_any_order() {
    let mut harness = Harness::new(3);
    harness.gather_votes(1, 5, &[2]);
    harness.elect(3, 6, &[2]);
    harness.set_role(1, Role::Leader, 5);
    harness.set_role(1, Role::Leader, 5);
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::ElectionSafety));
}

#[test]
fn leader_append_only_rejects_removing_last_entry() {
    let mut harness = replicated_cluster();
    harness.set_log(1, 2, &[]);
    let finding = harness.assert_only(Property::LeaderAppendOnly);
    assert_eq!(
        fact_texts(finding),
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
    harness.assert_only(Property::LeaderAppendOnly);
}

#[test]
fn leader_append_only_accepts_unchanged_entries_reported_as_changed() {
    let mut harness = replicated_cluster();
    harness.set_log(1, 1, &[(1, 0), (1, 1), (1, 2)]);
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::LeaderAppendOnly));
}

#[test]
fn leader_append_only_lets_followers_and_new_leaders_change_their_logs() {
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
    let finding = harness.assert_only(Property::LogMatching);
    assert_eq!(fact_texts(finding), ["n1 has c1#1 at index 2 (term 1)", "n3 has c1#2 at index 2 (term 1)"]);
    assert!(finding.facts[0].at.step < finding.facts[1].at.step);
}

#[test]
fn log_matching_rejects_same_entry_after_different_prefix() {
    let mut harness = Harness::new(3);
    harness.set_log(1, 1, &[(1, 0), (2, 1)]);
    harness.set_log(2, 1, &[(2, 0), (2, 1)]);
    let finding = harness.assert_only(Property::LogMatching);
    assert_eq!(
        fact_texts(finding),
        [
            "n1 has c1#1 at index 2 (term 2)",
            "n2 has c1#1 at index 2 (term 2), but its earlier entries differ"
        ]
    );
}

#[test]
fn log_matching_remembers_entries_that_were_overwritten_since() {
    let mut harness = Harness::new(3);
    harness.set_log(1, 1, &[(1, 1)]);
    harness.set_log(1, 1, &[(3, 2)]);
    harness.set_log(2, 1, &[(2, 3)]);
    harness.assert_no_violation();
    harness.set_log(3, 1, &[(1, 4)]);
    harness.assert_only(Property::LogMatching);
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
    assert!(harness.checks.observed(Property::LogMatching));
}

#[test]
fn log_matching_checks_entries_first_seen_at_restart() {
    let mut harness = replicated_cluster();
    harness.persist_log(3, 1, &entries(&[(1, 0), (1, 5)]));
    harness.crash(3);
    harness.restart(3, 0, entries(&[(1, 0), (1, 5)]));
    harness.assert_only(Property::LogMatching);
}

#[test]
fn leader_completeness_rejects_leader_missing_committed_entry() {
    let mut harness = replicated_cluster();
    harness.commit(1, 2);
    harness.elect(3, 2, &[2]);
    let finding = harness.assert_only(Property::LeaderCompleteness);
    assert_eq!(
        fact_texts(finding),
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
    let finding = harness.assert_only(Property::LeaderCompleteness);
    assert_eq!(
        fact_texts(finding)[1],
        "n3 is leader of term 3 without committed entry 2 (its log conflicts)"
    );
}

#[test]
fn leader_completeness_checks_lower_term_commit_made_after_election() {
    let mut harness = replicated_cluster();
    harness.elect(3, 2, &[2]);
    harness.assert_no_violation();
    harness.commit(1, 2);
    let finding = harness.assert_only(Property::LeaderCompleteness);
    assert_eq!(
        fact_texts(finding),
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
    assert!(harness.checks.observed(Property::LeaderCompleteness));
}

/// A candidate of term 5 pauses with its votes in flight. Another leader is elected in term 6 and
/// commits. The candidate resumes and wins term 5 without those entries, which Raft allows.
#[test]
fn leader_completeness_accepts_late_winner_missing_newer_term_commit() {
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

/// A paused candidate wins term 5 late. The commit happened in term 4, so it must have the entries.
#[test]
fn leader_completeness_rejects_late_winner_missing_older_term_commit() {
    let mut harness = Harness::new(5);
    harness.elect(4, 4, &[2, 3]);
    for n in [4, 2, 3] {
        harness.set_durable_log(n, 1, &[(4, 0), (4, 1)]);
    }
    harness.gather_votes(1, 5, &[2, 3]);
    harness.commit(4, 2);
    harness.set_role(1, Role::Leader, 5);
    harness.assert_only(Property::LeaderCompleteness);
}

/// A leader of term 5 needs the commits of term 4 but not those of term 6. A leader of term 7
/// needs both.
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
    harness.assert_only(Property::LeaderCompleteness);
}

#[test]
fn leader_completeness_requires_both_of_two_conflicting_commits() {
    let mut harness = Harness::new(3);
    harness.set_durable_log(1, 1, &[(1, 1)]);
    harness.set_durable_log(2, 1, &[(2, 2)]);
    harness.commit(1, 1);
    harness.commit(2, 1);
    assert_eq!(harness.checks.findings().outcome(), None);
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
        fact_texts(harness.assert_only(Property::StateMachineSafety)),
        ["n1 applied c1#2 at index 2", "n2 applied c1#3 at index 2"]
    );
}

#[test]
fn state_machine_safety_rejects_different_states_after_same_command() {
    let mut harness = Harness::new(3);
    harness.apply(1, 1, 1, 0x11);
    harness.apply(2, 1, 1, 0x12);
    assert_eq!(
        fact_texts(harness.assert_only(Property::StateMachineSafety)),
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
    let next_step = harness.next_step(1);
    harness.apply(1, 3, 3, 13);
    let finding = harness.assert_only(Property::StateMachineSafety);
    assert_eq!(fact_texts(finding), ["n1 had applied entries up to index 1", "n1 applied c1#3 at index 3"]);
    assert_eq!(
        finding.facts[0].at,
        At { time: next_step.time - 1000, step: next_step.step - 1, ..next_step }
    );
}

#[test]
fn state_machine_safety_rejects_skipped_index_in_reapplied_range() {
    let mut harness = Harness::new(3);
    (1..=4).for_each(|index| harness.apply(1, index, index, 10 + index));
    let at = harness.next_step(2);
    harness.checks.applied_again(at, 1..=2);
    harness.apply(2, 3, 3, 13);
    harness.assert_no_violation();
    let at = harness.next_step(3);
    harness.checks.applied_again(at, 2..=4);
    assert_eq!(
        fact_texts(harness.assert_only(Property::StateMachineSafety)),
        ["n3 had applied entries up to index 0", "n3 applied c1#2 at index 2"]
    );
}

#[test]
fn state_machine_safety_rejects_entry_applied_twice() {
    let mut harness = Harness::new(3);
    harness.apply(1, 1, 1, 11);
    harness.apply(1, 1, 1, 11);
    harness.assert_only(Property::StateMachineSafety);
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
    assert!(harness.checks.observed(Property::StateMachineSafety));
}

#[test]
fn only_the_first_safety_violation_is_kept() {
    let mut harness = Harness::new(3);
    harness.apply(1, 2, 1, 11);
    harness.set_role(1, Role::Leader, 1);
    harness.set_role(2, Role::Leader, 1);
    assert_eq!(harness.checks.findings().outcome().unwrap().property, Property::StateMachineSafety);
}

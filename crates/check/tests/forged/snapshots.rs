//! Tests the snapshot checks. Every snapshot must cover a log prefix that some node really has.

use crate::harness::{Harness, append_ack, entries, entry, violation_lines};
use whitewater_check::markers::Marker;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Observe, Role};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index, NodeId, Term};

const LEADER_LOG: [(Term, u64); 4] = [(1, 1), (1, 2), (1, 3), (1, 4)];

/// A snapshot's last included index and term, and log entries as (term, command serial) pairs.
type SnapshotAndLog = ((Index, Term), &'static [(Term, u64)]);

/// A three-node cluster in which n1 and n2 have the same four durable entries. Leader n1 has
/// committed and applied the first three.
pub(crate) fn committed_cluster() -> Harness {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &LEADER_LOG);
    }
    (1..=3).for_each(|index| harness.apply(1, index, index, 100 + index));
    (harness.node(1).commit_index, harness.node(1).last_applied) = (3, 3);
    harness.finish_step(1);
    harness
}

/// The checker's copies of node `n`'s durable log and in-memory log, in that order.
fn tracked_logs(harness: &Harness, n: u8) -> [Vec<Entry>; 2] {
    let node = NodeId(n - 1);
    [
        (1..).map_while(|index| harness.checks.entry_on_disk(node, index)).collect(),
        (1..).map_while(|index| harness.checks.entry_in_memory(node, index)).collect(),
    ]
}

#[test]
fn checker_still_tracks_log_entries_after_compaction() {
    let mut harness = committed_cluster();
    harness.compact(1, 3);
    harness.persist_snapshot(1, (3, 1), &LEADER_LOG[3..]);
    harness.set_durable_log(1, 5, &[(1, 5)]);
    harness.node(1).first_changed_index = Some(1);
    harness.finish_step(1);
    harness.recheck_full_logs();
    assert_eq!(harness.checks.markers().count(Marker::Truncated), 0);
    assert_eq!(
        tracked_logs(&harness, 1),
        [(); 2].map(|()| entries(&[(1, 1), (1, 2), (1, 3), (1, 4), (1, 5)]))
    );
    harness.assert_no_violation();
}

#[test]
fn durable_and_in_memory_logs_are_tracked_separately() {
    let mut harness = committed_cluster();
    harness.set_log(2, 4, &[(2, 9)]);
    harness.persist_snapshot(3, (4, 1), &[]);
    assert_eq!(tracked_logs(&harness, 2), [entries(&LEADER_LOG), entries(&[(1, 1), (1, 2), (1, 3), (2, 9)])]);
    assert_eq!(tracked_logs(&harness, 3), [entries(&LEADER_LOG), vec![]]);
    assert_eq!(harness.checks.entry_on_disk(NodeId(2), 0), None);
    harness.assert_no_violation();
}

#[test]
fn installed_snapshot_may_replace_shorter_or_conflicting_log() {
    for (follower_log, truncation_count) in
        [(&[(1, 1)][..], 0), (&[(1, 1), (1, 2), (0, 8), (0, 9), (0, 10)], 1)]
    {
        let mut harness = committed_cluster();
        harness.set_durable_log(3, 1, follower_log);
        harness.persist_snapshot(3, (4, 1), &[]);
        harness.install_snapshot(3, &LEADER_LOG);
        harness.set_durable_log(3, 5, &[(1, 5)]);
        harness.set_log(1, 5, &[(1, 5)]);
        harness.recheck_full_logs();
        assert_eq!(harness.checks.markers().count(Marker::Truncated), truncation_count);
        assert_eq!(
            tracked_logs(&harness, 3),
            [(); 2].map(|()| entries(&[(1, 1), (1, 2), (1, 3), (1, 4), (1, 5)]))
        );
        harness.assert_no_violation();
    }
}

#[test]
fn log_matching_applies_to_entries_after_installed_snapshot() {
    let mut harness = committed_cluster();
    harness.set_log(3, 1, &[(0, 9)]);
    harness.install_snapshot(3, &LEADER_LOG[..2]);
    harness.set_log(3, 3, &[(1, 3), (1, 9)]);
    let finding = harness.assert_only_violation(Property::LogMatching);
    assert_eq!(
        violation_lines(finding),
        ["n1 has c1#4 at index 4 (term 1)", "n3 has c1#9 at index 4 (term 1)"]
    );
}

#[test]
fn leader_installing_conflicting_snapshot_violates_append_only() {
    let mut harness = committed_cluster();
    harness.set_log(3, 1, &LEADER_LOG);
    harness.set_log(2, 5, &[(1, 5)]);
    harness.elect(3, 2, &[2]);
    harness.set_log(3, 5, &[(2, 9)]);
    harness.install_snapshot(3, &[(1, 1), (1, 2), (1, 3), (1, 4), (1, 5)]);
    let finding = harness.assert_only_violation(Property::LeaderAppendOnly);
    assert_eq!(
        violation_lines(finding)[1],
        "n3 removed or overwrote its entries from index 5 while still leader"
    );
}

#[test]
fn in_memory_snapshot_that_matches_no_nodes_log_is_rejected() {
    for last_included in [(4, 2), (5, 1), (1, 0), (2, 9)] {
        let mut harness = committed_cluster();
        harness.node(3).log = vec![entry(0, 0); last_included.0 as usize];
        (harness.node(3).last_included, harness.node(3).first_changed_index) = (last_included, Some(1));
        harness.finish_step(3);
        let finding = harness.assert_only_violation(Property::Audit);
        let expected =
            format!("n3 has a snapshot ending at entry {} (term {})", last_included.0, last_included.1);
        assert_eq!(violation_lines(finding), [&expected, "no log has an entry with that index and term"]);
        assert_eq!(tracked_logs(&harness, 3)[1], [], "what is in it nobody knows");
        harness.set_log(3, last_included.0 + 1, &[(2, 8), (2, 9)]);
        harness.commit(3, last_included.0 + 1);
        harness.recheck_full_logs();
    }
}

#[test]
fn durable_snapshot_that_matches_no_nodes_log_is_rejected() {
    for last_included in [(4, 2), (5, 1), (1, 0), (2, 9)] {
        let mut harness = committed_cluster();
        harness.persist_snapshot(2, last_included, &[(1, 9)]);
        let finding = harness.assert_only_violation(Property::Audit);
        assert_eq!(
            violation_lines(finding)[0],
            format!("n2 has a snapshot ending at entry {} (term {})", last_included.0, last_included.1)
        );
        assert_eq!(tracked_logs(&harness, 2)[0], entries(&LEADER_LOG));
    }
}

#[test]
fn snapshot_of_entry_overwritten_on_all_nodes_is_rejected() {
    let mut harness = committed_cluster();
    harness.set_durable_log(1, 4, &[(2, 9)]);
    harness.persist_snapshot(3, (4, 1), &[]);
    harness.assert_violated(Property::LeaderAppendOnly);
    assert!(harness.checks.findings().invariant_violations().is_empty(), "n2 has it");
    harness.set_durable_log(2, 4, &[(2, 9)]);
    harness.persist_log(3, 4, &entries(&[(2, 9)]));
    harness.persist_snapshot(3, (4, 1), &[]);
    harness.assert_violated(Property::Audit);
}

#[test]
fn older_snapshot_is_accepted_only_if_it_matches_a_known_log() {
    for (last_included, is_valid) in [((2, 1), true), ((0, 0), true), ((2, 7), false)] {
        let mut harness = committed_cluster();
        harness.compact(1, 3);
        (harness.node(1).last_included, harness.node(1).first_changed_index) =
            (last_included, Some(last_included.0 + 1));
        harness.finish_step(1);
        harness.recheck_full_logs();
        match is_valid {
            true => harness.assert_no_violation(),
            false => drop(harness.assert_only_violation(Property::Audit)),
        }
    }
}

#[test]
fn leader_changing_term_of_its_snapshot_violates_append_only() {
    let mut harness = committed_cluster();
    harness.set_log(2, 3, &[(2, 8)]);
    harness.compact(1, 3);
    (harness.node(1).last_included, harness.node(1).first_changed_index) = ((3, 2), Some(4));
    harness.finish_step(1);
    harness.assert_violated(Property::LeaderAppendOnly);
}

#[test]
fn persisting_snapshot_must_keep_later_committed_entries() {
    for (log_suffix, keeps_later_entry) in
        [(&LEADER_LOG[3..], true), (&[], false), (&[(1, 9)], false), (&[(1, 9), (1, 5)], false)]
    {
        let mut harness = committed_cluster();
        harness.commit(1, 4);
        harness.assert_no_violation();
        harness.persist_snapshot(2, (3, 1), log_suffix);
        match keeps_later_entry {
            true => harness.assert_no_violation(),
            false => assert_eq!(
                violation_lines(harness.assert_only_violation(Property::CommitDurability))[1],
                "n2's durable log was truncated or overwritten from index 4, leaving entry 4 on 1 of 3 voters"
            ),
        }
    }
}

#[test]
fn persisting_snapshot_must_keep_later_acknowledged_writes() {
    for (log_suffix, keeps_later_entry) in [(&LEADER_LOG[3..], true), (&[], false)] {
        let mut harness = committed_cluster();
        let command = harness.invoke(1, Operation::Put { key: 1, value: 4 });
        harness.apply_with_result(1, 4, command, 0, 104);
        harness.reply(1, command, 0);
        harness.persist_snapshot(2, (3, 1), log_suffix);
        harness.crash(2);
        match keeps_later_entry {
            true => harness.assert_no_violation(),
            false => drop(harness.assert_only_violation(Property::AcknowledgedMeansKept)),
        }
    }
}

/// The disk write contains only the snapshot, yet it also removes the entries after the snapshot.
#[test]
fn snapshot_that_drops_later_committed_entries_is_rejected() {
    let mut harness = committed_cluster();
    let at = harness.next_event_at(2);
    harness.checks.on_durable_snapshot(at, (2, 1), None, &entries(&LEADER_LOG[2..]));
    harness.assert_no_violation();
    harness.checks.on_durable_snapshot(at, (2, 1), None, &[]);
    harness.assert_only_violation(Property::CommitDurability);
}

#[test]
fn durable_snapshot_counts_as_replica_of_entries_it_covers() {
    let mut harness = committed_cluster();
    harness.wipe_disk(2);
    harness.assert_only_violation(Property::CommitDurability);
    let mut harness = committed_cluster();
    harness.persist_snapshot(3, (4, 1), &[]);
    harness.wipe_disk(2);
    harness.commit(1, 4);
    harness.assert_no_violation();
}

#[test]
fn installed_snapshot_must_be_durable_before_ack() {
    for is_durable in [true, false] {
        let mut harness = committed_cluster();
        harness.persist_term(3, 1, None);
        if is_durable {
            harness.persist_snapshot(3, (4, 1), &[]);
        }
        harness.send(3, 1, append_ack(1, 4));
        harness.install_snapshot(3, &LEADER_LOG);
        match is_durable {
            true => harness.assert_no_violation(),
            false => drop(harness.assert_only_violation(Property::PersistBeforeSend)),
        }
    }
}

#[test]
fn leader_with_only_a_snapshot_must_cover_committed_entries() {
    for (index, covers_commits) in [(4, true), (3, true), (2, false)] {
        let mut harness = committed_cluster();
        harness.persist_snapshot(3, (index, 1), &[]);
        harness.install_snapshot(3, &LEADER_LOG[..index as usize]);
        harness.elect(3, 2, &[2]);
        assert_eq!(harness.node(3).snapshot(), (harness.node(3).look().last_index, 1));
        match covers_commits {
            true => harness.assert_no_violation(),
            false => {
                let finding = harness.assert_only_violation(Property::LeaderCompleteness);
                assert_eq!(
                    violation_lines(finding)[1],
                    "n3 is leader of term 2 without committed entry 3 (its log is too short)"
                );
            }
        }
    }
}

#[test]
fn leader_with_conflicting_snapshot_violates_leader_completeness() {
    let mut harness = committed_cluster();
    harness.set_log(2, 3, &[(2, 8)]);
    harness.install_snapshot(3, &[(1, 1), (1, 2), (2, 8)]);
    harness.elect(3, 3, &[2]);
    let finding = harness.assert_only_violation(Property::LeaderCompleteness);
    assert_eq!(
        violation_lines(finding)[1],
        "n3 is leader of term 3 without committed entry 3 (its log conflicts)"
    );
}

#[test]
fn old_term_commit_is_detected_even_if_entry_is_compacted_immediately() {
    for (term, is_valid) in [(1, true), (2, false)] {
        let mut harness = committed_cluster();
        harness.set_role(1, Role::Follower, 1);
        harness.elect(1, 2, &[3]);
        harness.set_role(1, Role::Leader, term);
        harness.node(1).commit_index = 4;
        harness.compact(1, 4);
        let actual_lines =
            harness.checks.findings().violation_of(Property::CommittedByTheRule).map(violation_lines);
        let expected_lines =
            vec!["n1's commitIndex was 3", "n1, leader of term 2, advanced commitIndex to entry 4 (term 1)"];
        assert_eq!(actual_lines, (!is_valid).then_some(expected_lines));
    }
}

#[test]
fn audit_detects_unreported_snapshot_that_matches_no_nodes_log() {
    for (term, is_valid) in [(1, true), (7, false)] {
        let mut harness = committed_cluster();
        harness.node(1).last_included = (3, term);
        harness.finish_step(1);
        harness.assert_no_violation();
        harness.recheck_full_logs();
        assert_eq!(harness.checks.findings().violation_of(Property::Audit).is_none(), is_valid);
    }
}

#[test]
fn snapshot_entries_count_as_committed_despite_lower_commit_index() {
    for (snapshot, is_valid) in [((3, 1), true), ((2, 1), false)] {
        let mut harness = committed_cluster();
        harness.persist_snapshot(2, snapshot, &LEADER_LOG[snapshot.0 as usize..]);
        harness.crash(2);
        harness.node(2).log = entries(&LEADER_LOG);
        harness.restore_snapshot(2, 3, 3, 103);
        let node = harness.node(2);
        (node.last_included, node.last_applied, node.commit_index) = (snapshot, 3, 0);
        harness.start(2);
        assert_eq!(harness.checks.findings().violation_of(Property::Monotonicity).is_none(), is_valid);
    }
}

#[test]
fn single_node_may_replace_entry_lost_in_crash_and_compact_immediately() {
    let mut harness = Harness::new(1);
    harness.elect(1, 1, &[]);
    harness.set_log(1, 1, &[(1, 1)]);
    harness.crash(1);
    harness.restart(1, 1, Vec::new());
    harness.elect(1, 2, &[]);
    let log = entries(&[(2, 2)]);
    harness.persist_log(1, 1, &log);
    harness.apply(1, 1, 2, 101);
    harness.persist_snapshot(1, (1, 2), &[]);
    let node = harness.node(1);
    (node.log, node.first_changed_index, node.last_included) = (log, Some(2), (1, 2));
    (node.commit_index, node.last_applied) = (1, 1);
    harness.finish_step(1);
    harness.assert_no_violation();
}

#[test]
fn single_node_may_append_commit_and_compact_in_one_step() {
    for (persisted_count, is_valid) in [(2, true), (1, false)] {
        let log = entries(&[(1, 1), (1, 2)]);
        let mut harness = Harness::new(1);
        harness.elect(1, 1, &[]);
        harness.persist_log(1, 1, &log[..persisted_count]);
        (1..=2).for_each(|index| harness.apply(1, index, index, 100 + index));
        harness.persist_snapshot(1, (2, 1), &[]);
        let node = harness.node(1);
        (node.log, node.first_changed_index, node.last_included) = (log, Some(3), (2, 1));
        (node.commit_index, node.last_applied) = (2, 2);
        harness.finish_step(1);
        assert_eq!(harness.checks.findings().violation_of(Property::Audit).is_none(), is_valid);
        if is_valid {
            harness.set_durable_log(1, 3, &[(1, 3)]);
            harness.crash(1);
            harness.node(1).commit_index = 2;
            harness.restore_snapshot(1, 2, 2, 102);
            harness.start(1);
            harness.commit(1, 3);
            harness.assert_no_violation();
        }
    }
}

#[test]
fn configuration_that_is_compacted_in_its_own_step_is_not_taken_for_a_no_op() {
    let members = Membership::with_first_voters(1);
    let log = [None, members.to_command()].map(|command| Entry { term: 1, command });
    let mut harness = Harness::new(1);
    harness.elect(1, 1, &[]);
    harness.persist_log(1, 1, &log);
    harness.persist_snapshot(1, (2, 1), &[]);
    let node = harness.node(1);
    (node.log, node.first_changed_index, node.last_included) = (log.to_vec(), Some(3), (2, 1));
    node.members = Some(members);
    harness.finish_step(1);
    assert_eq!([1, 2].map(|index| harness.checks.entry_in_memory(NodeId(0), index)), log.map(Some));
}

#[test]
fn log_checks_continue_after_append_and_compaction_in_one_step() {
    let mut harness = committed_cluster();
    let log = [&LEADER_LOG[..], &[(1, 5), (1, 6)]].concat();
    [1, 2].into_iter().for_each(|n| harness.persist_log(n, 5, &entries(&log[4..])));
    (4..=6).for_each(|index| harness.apply(1, index, index, 100 + index));
    for n in [1, 3] {
        harness.persist_snapshot(n, (6, 1), &[]);
        harness.install_snapshot(n, &log);
    }
    harness.assert_no_violation();
    harness.set_log(1, 7, &[(1, 7)]);
    harness.set_log(3, 7, &[(1, 8)]);
    harness.assert_only_violation(Property::LogMatching);
}

#[test]
fn restart_with_durable_snapshot_and_suffix_is_accepted() {
    let mut harness = committed_cluster();
    harness.persist_snapshot(3, (3, 1), &[(1, 4), (1, 5)]);
    harness.crash(3);
    harness.node(3).log = entries(&[(1, 1), (1, 2), (1, 3), (1, 4), (1, 5)]);
    harness.node(3).last_included = (3, 1);
    harness.start(3);
    harness.assert_no_violation();
    assert_eq!(tracked_logs(&harness, 3)[0], tracked_logs(&harness, 3)[1]);
}

#[test]
fn restart_with_snapshot_that_differs_from_disk_is_rejected() {
    let cases: [SnapshotAndLog; 5] = [
        ((0, 0), &[]),
        ((2, 1), &LEADER_LOG[..2]),
        ((4, 1), &LEADER_LOG),
        ((3, 2), &[(1, 1), (1, 2), (2, 3)]),
        ((3, 1), &[(1, 1), (1, 2), (1, 3), (2, 4)]),
    ];
    for (snapshot, log) in cases {
        let mut harness = committed_cluster();
        harness.set_log(2, 3, &[(2, 3)]);
        harness.persist_snapshot(3, (3, 1), &[]);
        harness.crash(3);
        (harness.node(3).last_included, harness.node(3).log) = (snapshot, entries(log));
        harness.start(3);
        harness.assert_violated(Property::Audit);
    }
}

#[test]
fn implausible_snapshot_index_is_reported_and_ignored() {
    for index in [1 << 23, 1 << 60, Index::MAX - 1, Index::MAX] {
        for (reported_last_index, first_changed_index) in
            [(4, None), (4, Some(1)), (index, None), (index, Some(index))]
        {
            let mut harness = committed_cluster();
            harness.persist_snapshot(2, (index, 1), &LEADER_LOG);
            harness.assert_only_violation(Property::Audit);
            let node = harness.node(2);
            (node.last_included, node.last_index_override, node.first_changed_index) =
                ((index, 1), Some(reported_last_index), first_changed_index);
            node.commit_index = 1;
            harness.finish_step(2);
            harness.recheck_full_logs();
            harness.crash(2);
            harness.start(2);
            harness.restore_snapshot(2, index, index, 1);
            harness.apply(2, 1, 1, 101);
            harness.recheck_full_logs();
            assert_eq!(tracked_logs(&harness, 2)[0], entries(&LEADER_LOG), "and its disk is what it was");
        }
    }
}

#[test]
fn log_change_reported_below_snapshot_index_is_accepted() {
    for first_changed_index in [0, 1, 3] {
        let mut harness = committed_cluster();
        harness.compact(1, 3);
        harness.set_log(1, 4, &[(1, 4), (1, 5)]);
        harness.node(1).first_changed_index = Some(first_changed_index);
        harness.finish_step(1);
        harness.recheck_full_logs();
        harness.assert_no_violation();
    }
}

#[test]
fn last_index_below_snapshot_index_is_rejected() {
    for (reported_last_index, first_changed_index) in
        [(0, None), (2, None), (2, Some(1)), (2, Some(3)), (0, Some(0))]
    {
        let mut harness = committed_cluster();
        harness.node(2).last_index_override = Some(reported_last_index);
        (harness.node(2).last_included, harness.node(2).first_changed_index) = ((3, 1), first_changed_index);
        harness.finish_step(2);
        harness.recheck_full_logs();
        harness.assert_only_violation(Property::Audit);
    }
}

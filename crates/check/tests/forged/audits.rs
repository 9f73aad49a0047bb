//! Tests the full log check (`Property::Audit`), which rereads each node's whole log to find changes
//! that the node did not report. Also tests that a restarted node's log is compared with its disk.

use crate::harness::{Harness, entries, entry, violation_lines};
use whitewater_check::property::Property;

/// Three nodes with the same two durable entries.
fn replicated_cluster() -> Harness {
    let mut harness = Harness::new(3);
    for n in [1, 2, 3] {
        harness.set_durable_log(n, 1, &[(1, 1), (1, 2)]);
    }
    harness.commit(1, 2);
    harness
}

#[test]
fn full_log_check_passes_for_correct_cluster() {
    let mut harness = replicated_cluster();
    harness.set_log(2, 3, &[(2, 3)]);
    harness.set_log(3, 3, &[(3, 4)]);
    assert!(harness.checks.was_checked(Property::Audit));
    harness.recheck_full_logs();
    harness.assert_no_violation();
}

#[test]
fn full_log_check_detects_unreported_log_change() {
    let mut harness = replicated_cluster();
    harness.node(2).log[1] = entry(2, 9);
    harness.finish_step(2);
    harness.assert_no_violation();
    harness.recheck_full_logs();
    let finding = harness.assert_only_violation(Property::Audit);
    assert_eq!(
        violation_lines(finding),
        [
            "n2 did not report a change to its log at index 2 (check changed_from)",
            "n2 has c1#9 at index 2 (term 2)"
        ]
    );
}

#[test]
fn full_log_check_detects_change_below_the_reported_index() {
    let mut harness = replicated_cluster();
    harness.node(2).log = entries(&[(1, 1), (2, 7), (2, 8)]);
    harness.node(2).first_changed_index = Some(3);
    harness.finish_step(2);
    harness.recheck_full_logs();
    harness.assert_only_violation(Property::Audit);
}

#[test]
fn full_log_check_detects_overwrite_that_breaks_log_matching() {
    let mut harness = replicated_cluster();
    harness.node(2).log[1] = entry(1, 9);
    harness.recheck_full_logs();
    harness.assert_violated(Property::Audit);
    assert_eq!(
        violation_lines(harness.assert_violated(Property::LogMatching)),
        ["n2 has c1#9 at index 2 (term 1)", "n1 has c1#2 at index 2 (term 1)"]
    );
}

#[test]
fn full_log_check_detects_equal_entries_after_different_prefixes() {
    let mut harness = replicated_cluster();
    harness.node(2).log[0] = entry(0, 1);
    harness.recheck_full_logs();
    harness.assert_violated(Property::LogMatching);
}

#[test]
fn unreported_log_length_change_is_detected_in_same_step() {
    for log in [&[(1, 1)][..], &[(1, 1), (1, 2), (1, 3)]] {
        let mut harness = replicated_cluster();
        harness.node(2).log = entries(log);
        harness.finish_step(2);
        harness.assert_only_violation(Property::Audit);
    }
}

#[test]
fn full_log_check_skips_entries_that_a_node_is_still_changing() {
    let mut harness = replicated_cluster();
    let fake_node = harness.node(2);
    (fake_node.log[1], fake_node.first_changed_index) = (entry(2, 9), Some(2));
    fake_node.log.push(entry(2, 10));
    harness.recheck_full_logs();
    harness.assert_no_violation();
}

#[test]
fn full_log_check_skips_crashed_nodes() {
    let mut harness = replicated_cluster();
    harness.crash(2);
    harness.node(2).log.clear();
    harness.recheck_full_logs();
    harness.assert_no_violation();
}

#[test]
fn full_log_check_verifies_that_committed_entries_are_durable() {
    let mut harness = Harness::new(3);
    harness.set_log(1, 1, &[(1, 1)]);
    harness.commit(1, 1);
    harness.recheck_full_logs();
    let violations = harness.checks.findings().invariant_violations();
    assert_eq!((violations[0].finding.property, violations[0].count), (Property::CommitDurability, 2));
}

#[test]
fn restart_with_the_durable_log_is_accepted() {
    let mut harness = replicated_cluster();
    harness.set_log(2, 3, &[(1, 3), (1, 4)]);
    harness.persist_log(2, 3, &entries(&[(1, 3)]));
    harness.crash(2);
    harness.restart(2, 0, entries(&[(1, 1), (1, 2), (1, 3)]));
    harness.set_log(2, 4, &[(2, 5)]);
    harness.recheck_full_logs();
    harness.assert_no_violation();
}

#[test]
fn restart_with_log_that_differs_from_disk_is_rejected() {
    for log in [&[(1, 1)][..], &[(1, 1), (1, 2), (1, 3)], &[(1, 1), (1, 2), (2, 5)]] {
        let mut harness = replicated_cluster();
        harness.persist_log(2, 3, &entries(&[(1, 6)]));
        harness.crash(2);
        harness.restart(2, 0, entries(log));
        harness.assert_violated(Property::Audit);
    }
}

#[test]
fn node_may_modify_log_at_startup_if_it_reports_the_modification() {
    let mut harness = replicated_cluster();
    harness.crash(2);
    harness.node(2).log = entries(&[(1, 1), (2, 7)]);
    harness.node(2).first_changed_index = Some(2);
    harness.start(2);
    harness.assert_no_violation();
}

/// A run may end while a newly elected leader is blocked on its disk. The full log check then sees
/// the leader's reset match indexes before the checker has observed the new term.
#[test]
fn full_log_check_lets_match_index_decrease_only_in_a_new_term() {
    let mut harness = replicated_cluster();
    harness.elect(1, 2, &[2]);
    harness.node(1).peer_progress = vec![None, Some((2, 3)), None];
    harness.recheck_full_logs();
    (harness.node(1).term, harness.node(1).peer_progress) = (3, vec![None, Some((0, 3)), None]);
    harness.recheck_full_logs();
    harness.assert_no_violation();
    harness.node(1).term = 2;
    harness.recheck_full_logs();
    harness.assert_violated(Property::Monotonicity);
}

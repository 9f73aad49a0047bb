//! Tests that a written or restored snapshot must contain the state machine's state as of the
//! snapshot's last included index.

use crate::harness::violation_lines;
use crate::snapshots::committed_cluster;
use whitewater_check::checks::StateMachineState;
use whitewater_check::property::Property;
use whitewater_check::types::Index;

#[test]
fn node_may_continue_applying_after_restored_snapshot() {
    let mut harness = committed_cluster();
    harness.restore_snapshot(2, 3, 3, 103);
    harness.apply(2, 4, 4, 104);
    harness.apply(1, 4, 4, 104);
    harness.crash(2);
    harness.restore_snapshot(2, 4, 4, 104);
    assert!(harness.checks.was_checked(Property::StateMachineSafety));
    harness.assert_no_violation();
}

#[test]
fn restored_snapshot_with_wrong_applied_index_is_rejected() {
    for applied_index in [0, 2, 4, 1 << 60, Index::MAX] {
        let mut harness = committed_cluster();
        harness.restore_snapshot(2, 3, applied_index, 100 + applied_index % 8);
        let finding = harness.assert_only_violation(Property::StateMachineSafety);
        let expected = format!("the snapshot contains the state at index {applied_index}");
        assert_eq!(violation_lines(finding), ["n2 restored a snapshot with last index 3", &expected]);
    }
}

#[test]
fn restored_snapshot_with_wrong_state_hash_is_rejected() {
    let mut harness = committed_cluster();
    harness.restore_snapshot(2, 3, 3, 7);
    let finding = harness.assert_only_violation(Property::StateMachineSafety);
    let hash_mismatch_text =
        "n1's state hash at index 3 was 0000000000000067, but the snapshot's is 0000000000000007";
    assert_eq!(violation_lines(finding), [hash_mismatch_text, "n2 restored a snapshot with last index 3"]);
}

#[test]
fn first_apply_after_restore_must_follow_snapshot_index() {
    for index in [1, 3, 5] {
        let mut harness = committed_cluster();
        (4..=5).for_each(|index| harness.apply(1, index, index, 100 + index));
        harness.restore_snapshot(2, 3, 3, 103);
        harness.apply(2, index, index, 100 + index);
        let finding = harness.assert_only_violation(Property::StateMachineSafety);
        assert_eq!(violation_lines(finding)[0], "n2 had applied entries up to index 3");
    }
}

#[test]
fn crash_discards_state_restored_from_snapshot() {
    let mut harness = committed_cluster();
    harness.restore_snapshot(2, 3, 3, 103);
    harness.crash(2);
    harness.apply(2, 4, 4, 104);
    harness.assert_only_violation(Property::StateMachineSafety);
}

#[test]
fn snapshot_state_is_checked_when_written() {
    let hash_mismatch_text =
        "n1's state hash at index 3 was 0000000000000067, but the snapshot's is 0000000000000063";
    let index_mismatch_text = "the snapshot contains the state at index 2";
    for (applied_index, hash, error_text) in
        [(3, 103, None), (2, 102, Some(index_mismatch_text)), (3, 99, Some(hash_mismatch_text))]
    {
        let mut harness = committed_cluster();
        let at = harness.next_event_at(2);
        harness.checks.on_snapshot_write(at, 3, StateMachineState { applied: applied_index, hash });
        let actual_lines = harness
            .checks
            .findings()
            .violation_of(Property::StateMachineSafety)
            .map(violation_lines)
            .unwrap_or_default();
        let expected_lines = error_text
            .map_or(Vec::new(), |error_text| vec!["n2 wrote a snapshot with last index 3", error_text]);
        assert!(
            actual_lines.len() == expected_lines.len()
                && expected_lines.iter().all(|text| actual_lines.contains(text)),
            "{actual_lines:?}"
        );
        if error_text.is_none() {
            harness.apply(2, 1, 1, 101);
            harness.assert_no_violation();
        }
    }
}

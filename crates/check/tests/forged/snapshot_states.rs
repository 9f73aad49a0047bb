//! A snapshot that is written or restored must contain the state at its last index.

use crate::harness::fact_texts;
use crate::snapshots::committed_cluster;
use whitewater_check::checks::State;
use whitewater_check::property::Property;
use whitewater_check::types::Index;

#[test]
fn node_may_continue_applying_after_restored_snapshot() {
    let mut harness = committed_cluster();
    harness.restore(2, 3, 3, 103);
    harness.apply(2, 4, 4, 104);
    harness.apply(1, 4, 4, 104);
    harness.crash(2);
    harness.restore(2, 4, 4, 104);
    assert!(harness.checks.observed(Property::StateMachineSafety));
    harness.assert_no_violation();
}

#[test]
fn restored_state_with_wrong_applied_index_is_rejected() {
    for applied in [0, 2, 4, 1 << 60, Index::MAX] {
        let mut harness = committed_cluster();
        harness.restore(2, 3, applied, 100 + applied % 8);
        let finding = harness.assert_only(Property::StateMachineSafety);
        let expected = format!("the snapshot contains the state at index {applied}");
        assert_eq!(fact_texts(finding), ["n2 restored a snapshot with last index 3", &expected]);
    }
}

#[test]
fn restored_state_with_wrong_hash_is_rejected() {
    let mut harness = committed_cluster();
    harness.restore(2, 3, 3, 7);
    let finding = harness.assert_only(Property::StateMachineSafety);
    let hash_mismatch =
        "n1's state hash at index 3 was 0000000000000067, but the snapshot's is 0000000000000007";
    assert_eq!(fact_texts(finding), [hash_mismatch, "n2 restored a snapshot with last index 3"]);
}

#[test]
fn first_apply_after_restore_must_follow_snapshot_index() {
    for index in [1, 3, 5] {
        let mut harness = committed_cluster();
        (4..=5).for_each(|index| harness.apply(1, index, index, 100 + index));
        harness.restore(2, 3, 3, 103);
        harness.apply(2, index, index, 100 + index);
        let finding = harness.assert_only(Property::StateMachineSafety);
        assert_eq!(fact_texts(finding)[0], "n2 had applied entries up to index 3");
    }
}

#[test]
fn crash_discards_restored_state() {
    let mut harness = committed_cluster();
    harness.restore(2, 3, 3, 103);
    harness.crash(2);
    harness.apply(2, 4, 4, 104);
    harness.assert_only(Property::StateMachineSafety);
}

#[test]
fn snapshot_state_is_checked_when_written() {
    let hash_mismatch =
        "n1's state hash at index 3 was 0000000000000067, but the snapshot's is 0000000000000063";
    let index_mismatch = "the snapshot contains the state at index 2";
    for (applied, hash, fact) in
        [(3, 103, None), (2, 102, Some(index_mismatch)), (3, 99, Some(hash_mismatch))]
    {
        let mut harness = committed_cluster();
        let at = harness.next_step(2);
        harness.checks.wrote_snapshot(at, 3, State { applied, hash });
        let actual =
            harness.checks.findings().of(Property::StateMachineSafety).map(fact_texts).unwrap_or_default();
        let expected = fact.map_or(Vec::new(), |fact| vec!["n2 wrote a snapshot with last index 3", fact]);
        assert!(
            actual.len() == expected.len() && expected.iter().all(|text| actual.contains(text)),
            "{actual:?}"
        );
        if fact.is_none() {
            harness.apply(2, 1, 1, 101);
            harness.assert_no_violation();
        }
    }
}

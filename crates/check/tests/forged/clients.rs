//! Client-visible properties: each checker rejects a forged trace and accepts a similar valid one.

use crate::harness::{Harness, entry, fact_texts};
use whitewater_check::linearize::HistoryVerdict;
use whitewater_check::operation::{Operation, Value};
use whitewater_check::property::Property;
use whitewater_check::types::Command;

const SEARCH_BUDGET: u64 = 10_000;

fn get() -> Operation {
    Operation::Get { key: 2 }
}

/// The unique value of command number `serial` of the first client.
fn value_of(serial: u64) -> Value {
    Command::new(0, serial).word()
}

fn put(serial: u64) -> Operation {
    Operation::Put { key: 2, value: value_of(serial) }
}

/// Client 1 has written its first value to k2 at index 1, and received the reply.
fn after_one_write() -> Harness {
    let mut harness = Harness::new(3);
    let command = harness.invoke(1, put(1));
    harness.apply_with(1, 1, command, 0, 11);
    harness.reply(1, command, 0);
    harness.assert_no_violation();
    harness
}

#[test]
fn linearizability_rejects_stale_read() {
    let mut harness = after_one_write();
    let read = harness.invoke(2, get());
    harness.reply_at(3, read, 0, 0);
    let finding = harness.assert_only(Property::Linearizability);
    assert_eq!(
        fact_texts(finding),
        [
            "stale read: the read was served at index 0, but began after c1#1 (put k2 = c1#1) \
             completed at index 1",
            "c2#1 (get k2) returned 0 from n3"
        ]
    );
    assert!(finding.facts[0].at.step < finding.facts[1].at.step);
    assert!(matches!(harness.checks.check_history(SEARCH_BUDGET), HistoryVerdict::Illegal { key: 2, .. }));
}

#[test]
fn linearizability_accepts_old_value_for_read_concurrent_with_write() {
    let mut harness = Harness::new(3);
    let (write, read) = (harness.invoke(1, put(1)), harness.invoke(2, get()));
    harness.apply_with(1, 1, write, 0, 11);
    harness.reply(1, write, 0);
    harness.reply_at(3, read, 0, 0);
    let read = harness.invoke(2, get());
    harness.reply_at(2, read, value_of(1), 1);
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::Linearizability));
    assert_eq!(harness.checks.check_history(SEARCH_BUDGET), HistoryVerdict::Legal);
}

#[test]
fn linearizability_rejects_read_older_than_earlier_read() {
    let mut harness = Harness::new(3);
    let write = harness.invoke(1, put(1));
    harness.apply_with(1, 1, write, 0, 11);
    let read = harness.invoke(2, get());
    harness.reply_at(1, read, value_of(1), 1);
    harness.assert_no_violation();
    let read = harness.invoke(3, get());
    harness.reply_at(2, read, 0, 0);
    let finding = harness.assert_only(Property::Linearizability);
    assert_eq!(
        fact_texts(finding)[0],
        "stale read: the read was served at index 0, but began after c2#1 (get k2) \
             completed at index 1"
    );
}

#[test]
fn log_order_rejects_read_at_stale_index_even_if_value_is_current() {
    let mut harness = after_one_write();
    let other_write = harness.invoke(1, Operation::Put { key: 3, value: value_of(2) });
    harness.apply_with(1, 2, other_write, 0, 12);
    harness.reply(1, other_write, 0);
    let read = harness.invoke(2, get());
    harness.reply_at(3, read, value_of(1), 1);
    let finding = harness.assert_only(Property::LogOrder);
    assert_eq!(
        fact_texts(finding),
        [
            "stale read: the read was served at index 1, but began after c1#2 (put k3 = c1#2) \
             completed at index 2",
            "c2#1 (get k2) returned c1#1 from n3"
        ]
    );
    assert_eq!(harness.checks.check_history(SEARCH_BUDGET), HistoryVerdict::Legal);
}

/// n1 applies and commits a second write, to k3. Its client has no reply yet.
fn commit_second_write(harness: &mut Harness) {
    let other_write = harness.invoke(1, Operation::Put { key: 3, value: value_of(2) });
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 1), (1, 2)]);
    }
    harness.apply_with(1, 2, other_write, 0, 12);
    harness.commit(1, 2);
}

#[test]
fn fresh_reads_rejects_read_that_misses_unacknowledged_commit() {
    let mut harness = after_one_write();
    commit_second_write(&mut harness);
    let read = harness.invoke(2, get());
    harness.reply_at(3, read, value_of(1), 1);
    assert_eq!(
        fact_texts(harness.assert_only(Property::FreshReads)),
        [
            "n1 committed index 2 before read c2#1 began",
            "stale read: n3 served c2#1 from its local state at index 1"
        ]
    );
}

#[test]
fn fresh_reads_allows_missing_a_commit_made_after_read_began() {
    let mut harness = after_one_write();
    let read = harness.invoke(2, get());
    commit_second_write(&mut harness);
    harness.reply_at(3, read, value_of(1), 1);
    let read = harness.invoke(2, get());
    harness.reply_at(1, read, value_of(1), 2);
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::FreshReads));
}

#[test]
fn fresh_reads_is_not_observed_when_reads_go_through_the_log() {
    let mut harness = after_one_write();
    let read = harness.invoke(2, get());
    harness.apply_with(1, 2, read, value_of(1), 11);
    harness.reply(1, read, value_of(1));
    harness.assert_no_violation();
    assert!(!harness.checks.observed(Property::FreshReads));
}

#[test]
fn lost_write_violates_log_order_and_then_linearizability_on_read() {
    let mut harness = Harness::new(3);
    let write = harness.invoke(1, put(1));
    harness.reply(1, write, 0);
    let finding = harness.assert_only(Property::LogOrder);
    assert_eq!(
        fact_texts(finding),
        [
            "possible lost write: c1#1 (put k2 = c1#1) completed before any node applied it",
            "c1#1 (put k2 = c1#1) was acknowledged by n1"
        ]
    );
    let read = harness.invoke(2, get());
    harness.apply_with(1, 1, read, 0, 0);
    harness.reply(1, read, 0);
    let finding = harness.assert_violated(Property::Linearizability);
    assert_eq!(
        fact_texts(finding),
        ["c1#1 (put k2 = c1#1) was acknowledged by n1", "c2#1 (get k2) returned 0 from n1"]
    );
}

#[test]
fn linearizability_rejects_reordered_writes_of_one_client() {
    let mut harness = Harness::new(3);
    let first = harness.invoke(1, put(1));
    harness.reply(1, first, 0);
    let second = harness.invoke(1, put(2));
    harness.apply_with(1, 1, second, 0, 12);
    harness.apply_with(1, 2, first, 0, 11);
    harness.reply(1, second, 0);
    assert_eq!(harness.checks.findings().outcome(), None);
    let read = harness.invoke(1, get());
    harness.apply_with(1, 3, read, value_of(1), 11);
    harness.reply(1, read, value_of(1));
    harness.assert_violated(Property::Linearizability);
}

#[test]
fn linearizability_rejects_result_that_contradicts_the_log() {
    let mut harness = after_one_write();
    let cas = harness.invoke(2, Operation::CompareAndSet { key: 2, expected: 0, value: value_of(9) });
    harness.apply_with(1, 2, cas, 0, 12);
    harness.reply(1, cas, 0);
    assert_eq!(
        fact_texts(harness.assert_only(Property::Linearizability)),
        [
            "wrong result: c2#1 (cas k2 0 -> c1#9) must return c1#1 at index 2",
            "c2#1 (cas k2 0 -> c1#9) returned 0 from n1"
        ]
    );
}

#[test]
fn linearizability_rejects_read_of_unwritten_value() {
    let mut harness = after_one_write();
    let read = harness.invoke(2, get());
    harness.reply_at(2, read, value_of(7), 1);
    assert_eq!(
        fact_texts(harness.assert_only(Property::Linearizability)),
        [
            "wrong value read: k2 is c1#1 at index 1, where the read was served",
            "c2#1 (get k2) returned c1#7 from n2"
        ]
    );
}

#[test]
fn linearizability_rejects_command_that_no_client_sent() {
    let mut harness = after_one_write();
    harness.apply_with(2, 1, Command::new(0, 1), 0, 11);
    harness.apply_with(2, 2, Command::new(4, 1), 0, 12);
    assert_eq!(
        fact_texts(harness.assert_only(Property::Linearizability)),
        ["no client sent c5#1", "n2 applied c5#1"]
    );
    let mut harness = after_one_write();
    harness.reply(2, Command::new(0, 2), 0);
    assert_eq!(fact_texts(harness.assert_only(Property::Linearizability))[1], "n2 replied to c1#2");
}

#[test]
fn linearizability_rejects_read_at_unapplied_index() {
    let mut harness = after_one_write();
    let read = harness.invoke(2, get());
    harness.reply_at(2, read, value_of(7), u64::MAX);
    assert_eq!(
        fact_texts(harness.assert_only(Property::Linearizability))[0],
        format!("the read was served at index {}, which no node had applied", u64::MAX)
    );
    let next = harness.invoke(1, put(2));
    harness.apply_with(1, 2, next, 0, 12);
    harness.reply(1, next, 0);
    assert_eq!(harness.checks.history().get(next).unwrap().bound, 1, "nobody may be told about the future");
}

#[test]
fn log_order_rejects_write_acknowledged_without_log_entry() {
    let mut harness = Harness::new(3);
    let write = harness.invoke(1, put(1));
    harness.reply_at(1, write, 0, 0);
    harness.assert_only(Property::LogOrder);
    assert_eq!(harness.checks.history().get(write).unwrap().answer.unwrap().read_at, None);
}

/// An operation without a reply may take effect late, or never.
#[test]
fn linearizability_allows_pending_operations_to_apply_late_or_never() {
    let mut harness = after_one_write();
    let (applied_late, never_applied) = (harness.invoke(2, put(5)), harness.invoke(3, put(6)));
    for (client, index, result, hash) in [(1, 2, value_of(1), 11), (4, 4, value_of(5), 15)] {
        let read = harness.invoke(client, get());
        harness.apply_with(1, index, read, result, hash);
        harness.reply(1, read, result);
        if index == 2 {
            harness.apply_with(1, 3, applied_late, 0, 15);
        }
    }
    harness.assert_no_violation();
    assert_eq!(harness.checks.check_history(SEARCH_BUDGET), HistoryVerdict::Legal);
    let recorded = |command| harness.checks.history().get(command).unwrap();
    assert!(recorded(applied_late).effect.is_some() && recorded(never_applied).effect.is_none());
}

#[test]
fn linearizability_ignores_second_reply_to_same_command() {
    let mut harness = after_one_write();
    harness.reply(2, Command::new(0, 1), 77);
    harness.assert_no_violation();
}

#[test]
fn exactly_once_rejects_retry_that_changes_state_again() {
    let mut harness = Harness::new(3);
    let append = harness.invoke(1, Operation::Append { key: 2, value: 5 });
    harness.apply_with(1, 1, append, 5, 11);
    harness.assert_no_violation();
    harness.apply_with(2, 1, append, 5, 11);
    harness.apply_with(2, 2, append, 5, 12);
    assert_eq!(
        fact_texts(harness.assert_only(Property::ExactlyOnce)),
        [
            "n1 applied c1#1 at index 1 with result c1#5",
            "n2 applied c1#1 at index 2 with result c1#5; the duplicate changed the state again"
        ]
    );
}

#[test]
fn exactly_once_rejects_retry_with_different_result() {
    let mut harness = after_one_write();
    harness.apply_with(1, 2, Command::new(0, 1), value_of(1), 11);
    assert_eq!(
        fact_texts(harness.assert_only(Property::ExactlyOnce)),
        ["n1 applied c1#1 at index 1 with result 0", "n1 applied c1#1 at index 2 with result c1#1"]
    );
}

#[test]
fn exactly_once_accepts_deduplicated_retries_and_replay_after_crash() {
    let mut harness = Harness::new(3);
    let command = harness.invoke(1, put(1));
    harness.apply_with(1, 1, command, 0, 11);
    harness.apply_with(1, 2, command, 0, 11);
    harness.crash(1);
    for index in 1..=3 {
        harness.apply_with(1, index, command, 0, 11);
    }
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::ExactlyOnce));
}

#[test]
fn state_machine_safety_rejects_different_results_for_equal_states() {
    let mut harness = after_one_write();
    harness.apply_with(2, 1, Command::new(0, 1), 8, 11);
    assert_eq!(
        fact_texts(harness.assert_only(Property::StateMachineSafety)),
        ["n1 applied c1#1 at index 1 with result 0", "n2 applied c1#1 at index 1 with result c1#8"]
    );
}

/// Leader n1 has acknowledged c1#1 at index 2. The entry is in the memory of n1 and n2, and
/// durable on `disks`.
fn after_acknowledged_write(disks: &[u8], commit: bool) -> Harness {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    for n in [1, 2] {
        if disks.contains(&n) {
            harness.persist_log(n, 1, &[entry(1, 0), entry(1, 1)]);
        }
        harness.set_log(n, 1, &[(1, 0), (1, 1)]);
    }
    if commit {
        harness.commit(1, 2);
    }
    harness.apply(1, 1, 0, 10);
    harness.apply(1, 2, 1, 11);
    harness.reply(1, Command::new(0, 1), 0);
    harness
}

#[test]
fn acknowledged_write_on_only_one_disk_is_reported_at_crash() {
    for commit in [true, false] {
        let mut harness = after_acknowledged_write(&[2], commit);
        assert_eq!(harness.checks.findings().outcome(), None);
        harness.crash(1);
        assert_eq!(
            fact_texts(harness.assert_violated(Property::AcknowledgedMeansKept)),
            ["n1 acknowledged c1#1 (index 2) to the client", "entry 2 is durable on 1 of 3 voters"]
        );
    }
}

#[test]
fn wipe_that_leaves_acknowledged_write_below_quorum_is_reported() {
    for commit in [true, false] {
        let mut harness = after_acknowledged_write(&[1, 2], commit);
        harness.crash(1);
        harness.assert_no_violation();
        harness.wipe(1);
        let finding = harness.assert_violated(Property::AcknowledgedMeansKept);
        assert_eq!(fact_texts(finding)[1], "entry 2 is durable on 1 of 3 voters");
    }
}

#[test]
fn durability_check_uses_highest_acknowledged_index() {
    let mut harness = after_acknowledged_write(&[1, 2], true);
    harness.apply(1, 3, 2, 12);
    harness.reply(1, Command::new(0, 2), 0);
    harness.crash(3);
    assert_eq!(
        fact_texts(harness.assert_only(Property::AcknowledgedMeansKept)),
        ["n1 acknowledged c1#2 (index 3) to the client", "entry 3 is durable on 0 of 3 voters"]
    );
}

#[test]
fn acknowledged_write_overwritten_on_disk_is_reported_at_audit() {
    let mut harness = after_acknowledged_write(&[1, 2], true);
    harness.persist_log(2, 2, &[entry(2, 4)]);
    assert_eq!(harness.checks.findings().outcome(), None);
    harness.audit();
    harness.assert_violated(Property::AcknowledgedMeansKept);
}

#[test]
fn acknowledged_write_on_quorum_of_crashed_nodes_is_accepted() {
    let mut harness = after_acknowledged_write(&[1, 2], true);
    for n in [1, 2, 3] {
        harness.crash(n);
    }
    harness.wipe(3);
    harness.audit();
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::AcknowledgedMeansKept));
}

#[test]
fn acknowledged_means_kept_is_not_observed_before_first_reply() {
    let mut harness = Harness::new(3);
    harness.set_log(1, 1, &[(1, 1)]);
    harness.crash(1);
    harness.audit();
    assert!(!harness.checks.observed(Property::AcknowledgedMeansKept));
}

#[test]
fn wiped_node_may_restart_with_empty_state() {
    let mut harness = Harness::new(3);
    harness.elect(1, 4, &[2]);
    harness.set_durable_log(2, 1, &[(4, 0)]);
    harness.crash(2);
    harness.wipe(2);
    harness.restart(2, 0, vec![]);
    harness.audit();
    harness.assert_no_violation();
}

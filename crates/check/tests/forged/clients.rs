//! Tests the checkers of client-visible properties. Each checker must reject a handwritten faulty
//! trace and accept a similar valid trace.

use crate::harness::{Harness, entry, violation_lines};
use whitewater_check::linearize::HistoryVerdict;
use whitewater_check::operation::{Operation, Value};
use whitewater_check::property::Property;
use whitewater_check::types::Command;

const LINEARIZABILITY_SEARCH_BUDGET: u64 = 10_000;

fn get_operation() -> Operation {
    Operation::Get { key: 2 }
}

/// The unique value that client 1 writes in its command with sequence number `serial`.
fn value_written_by(serial: u64) -> Value {
    Command::new(0, serial).word()
}

fn put_operation(serial: u64) -> Operation {
    Operation::Put { key: 2, value: value_written_by(serial) }
}

/// A cluster in which client 1 has written key 2 at log index 1 and received the reply.
fn cluster_after_one_write() -> Harness {
    let mut harness = Harness::new(3);
    let command = harness.invoke(1, put_operation(1));
    harness.apply_with_result(1, 1, command, 0, 11);
    harness.reply(1, command, 0);
    harness.assert_no_violation();
    harness
}

#[test]
fn linearizability_rejects_stale_read() {
    let mut harness = cluster_after_one_write();
    let read = harness.invoke(2, get_operation());
    harness.reply_to_local_read(3, read, 0, 0);
    let finding = harness.assert_only_violation(Property::Linearizability);
    assert_eq!(
        violation_lines(finding),
        [
            "stale read: the read was served at index 0, but began after c1#1 (put k2 = c1#1) \
             completed at index 1",
            "c2#1 (get k2) returned 0 from n3"
        ]
    );
    assert!(finding.facts[0].at.step < finding.facts[1].at.step);
    assert!(matches!(
        harness.checks.check_history(LINEARIZABILITY_SEARCH_BUDGET),
        HistoryVerdict::Illegal { key: 2, .. }
    ));
}

#[test]
fn linearizability_accepts_old_value_for_read_concurrent_with_write() {
    let mut harness = Harness::new(3);
    let (write, read) = (harness.invoke(1, put_operation(1)), harness.invoke(2, get_operation()));
    harness.apply_with_result(1, 1, write, 0, 11);
    harness.reply(1, write, 0);
    harness.reply_to_local_read(3, read, 0, 0);
    let read = harness.invoke(2, get_operation());
    harness.reply_to_local_read(2, read, value_written_by(1), 1);
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::Linearizability));
    assert_eq!(harness.checks.check_history(LINEARIZABILITY_SEARCH_BUDGET), HistoryVerdict::Legal);
}

#[test]
fn linearizability_rejects_read_older_than_earlier_read() {
    let mut harness = Harness::new(3);
    let write = harness.invoke(1, put_operation(1));
    harness.apply_with_result(1, 1, write, 0, 11);
    let read = harness.invoke(2, get_operation());
    harness.reply_to_local_read(1, read, value_written_by(1), 1);
    harness.assert_no_violation();
    let read = harness.invoke(3, get_operation());
    harness.reply_to_local_read(2, read, 0, 0);
    let finding = harness.assert_only_violation(Property::Linearizability);
    assert_eq!(
        violation_lines(finding)[0],
        "stale read: the read was served at index 0, but began after c2#1 (get k2) \
             completed at index 1"
    );
}

#[test]
fn read_at_stale_log_index_is_reported_even_if_value_is_current() {
    let mut harness = cluster_after_one_write();
    let other_write = harness.invoke(1, Operation::Put { key: 3, value: value_written_by(2) });
    harness.apply_with_result(1, 2, other_write, 0, 12);
    harness.reply(1, other_write, 0);
    let read = harness.invoke(2, get_operation());
    harness.reply_to_local_read(3, read, value_written_by(1), 1);
    let finding = harness.assert_only_violation(Property::LogOrder);
    assert_eq!(
        violation_lines(finding),
        [
            "stale read: the read was served at index 1, but began after c1#2 (put k3 = c1#2) \
             completed at index 2",
            "c2#1 (get k2) returned c1#1 from n3"
        ]
    );
    assert_eq!(harness.checks.check_history(LINEARIZABILITY_SEARCH_BUDGET), HistoryVerdict::Legal);
}

/// Makes n1 apply and commit a second write, to key 3, without replying to the client.
fn commit_second_write(harness: &mut Harness) {
    let other_write = harness.invoke(1, Operation::Put { key: 3, value: value_written_by(2) });
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 1), (1, 2)]);
    }
    harness.apply_with_result(1, 2, other_write, 0, 12);
    harness.commit(1, 2);
}

#[test]
fn read_that_misses_committed_but_unacknowledged_write_is_stale() {
    let mut harness = cluster_after_one_write();
    commit_second_write(&mut harness);
    let read = harness.invoke(2, get_operation());
    harness.reply_to_local_read(3, read, value_written_by(1), 1);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::FreshReads)),
        [
            "n1 committed index 2 before read c2#1 began",
            "stale read: n3 served c2#1 from its local state at index 1"
        ]
    );
}

#[test]
fn read_may_miss_write_committed_after_the_read_began() {
    let mut harness = cluster_after_one_write();
    let read = harness.invoke(2, get_operation());
    commit_second_write(&mut harness);
    harness.reply_to_local_read(3, read, value_written_by(1), 1);
    let read = harness.invoke(2, get_operation());
    harness.reply_to_local_read(1, read, value_written_by(1), 2);
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::FreshReads));
}

#[test]
fn stale_read_check_does_not_apply_to_reads_through_the_log() {
    let mut harness = cluster_after_one_write();
    let read = harness.invoke(2, get_operation());
    harness.apply_with_result(1, 2, read, value_written_by(1), 11);
    harness.reply(1, read, value_written_by(1));
    harness.assert_no_violation();
    assert!(!harness.checks.was_checked(Property::FreshReads));
}

#[test]
fn lost_write_violates_linearizability_once_a_read_misses_it() {
    let mut harness = Harness::new(3);
    let write = harness.invoke(1, put_operation(1));
    harness.reply(1, write, 0);
    let finding = harness.assert_only_violation(Property::LogOrder);
    assert_eq!(
        violation_lines(finding),
        [
            "possible lost write: c1#1 (put k2 = c1#1) completed before any node applied it",
            "c1#1 (put k2 = c1#1) was acknowledged by n1"
        ]
    );
    let read = harness.invoke(2, get_operation());
    harness.apply_with_result(1, 1, read, 0, 0);
    harness.reply(1, read, 0);
    let finding = harness.assert_violated(Property::Linearizability);
    assert_eq!(
        violation_lines(finding),
        ["c1#1 (put k2 = c1#1) was acknowledged by n1", "c2#1 (get k2) returned 0 from n1"]
    );
}

#[test]
fn linearizability_rejects_reordered_writes_of_one_client() {
    let mut harness = Harness::new(3);
    let first_write = harness.invoke(1, put_operation(1));
    harness.reply(1, first_write, 0);
    let second_write = harness.invoke(1, put_operation(2));
    harness.apply_with_result(1, 1, second_write, 0, 12);
    harness.apply_with_result(1, 2, first_write, 0, 11);
    harness.reply(1, second_write, 0);
    assert_eq!(harness.checks.findings().safety_violation(), None);
    let read = harness.invoke(1, get_operation());
    harness.apply_with_result(1, 3, read, value_written_by(1), 11);
    harness.reply(1, read, value_written_by(1));
    harness.assert_violated(Property::Linearizability);
}

#[test]
fn linearizability_rejects_result_that_contradicts_the_log() {
    let mut harness = cluster_after_one_write();
    let cas = harness.invoke(2, Operation::CompareAndSet { key: 2, expected: 0, value: value_written_by(9) });
    harness.apply_with_result(1, 2, cas, 0, 12);
    harness.reply(1, cas, 0);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::Linearizability)),
        [
            "wrong result: c2#1 (cas k2 0 -> c1#9) must return c1#1 at index 2",
            "c2#1 (cas k2 0 -> c1#9) returned 0 from n1"
        ]
    );
}

#[test]
fn linearizability_rejects_read_of_unwritten_value() {
    let mut harness = cluster_after_one_write();
    let read = harness.invoke(2, get_operation());
    harness.reply_to_local_read(2, read, value_written_by(7), 1);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::Linearizability)),
        [
            "wrong value read: k2 is c1#1 at index 1, where the read was served",
            "c2#1 (get k2) returned c1#7 from n2"
        ]
    );
}

#[test]
fn linearizability_rejects_command_that_no_client_sent() {
    let mut harness = cluster_after_one_write();
    harness.apply_with_result(2, 1, Command::new(0, 1), 0, 11);
    harness.apply_with_result(2, 2, Command::new(4, 1), 0, 12);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::Linearizability)),
        ["no client sent c5#1", "n2 applied c5#1"]
    );
    let mut harness = cluster_after_one_write();
    harness.reply(2, Command::new(0, 2), 0);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::Linearizability))[1],
        "n2 replied to c1#2"
    );
}

#[test]
fn linearizability_rejects_read_at_unapplied_index() {
    let mut harness = cluster_after_one_write();
    let read = harness.invoke(2, get_operation());
    harness.reply_to_local_read(2, read, value_written_by(7), u64::MAX);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::Linearizability))[0],
        format!("the read was served at index {}, which no node had applied", u64::MAX)
    );
    let next_write = harness.invoke(1, put_operation(2));
    harness.apply_with_result(1, 2, next_write, 0, 12);
    harness.reply(1, next_write, 0);
    assert_eq!(
        harness.checks.history().get(next_write).unwrap().bound,
        1,
        "the bound must not exceed the applied index"
    );
}

#[test]
fn write_acknowledged_without_log_entry_is_reported() {
    let mut harness = Harness::new(3);
    let write = harness.invoke(1, put_operation(1));
    harness.reply_to_local_read(1, write, 0, 0);
    harness.assert_only_violation(Property::LogOrder);
    assert_eq!(harness.checks.history().get(write).unwrap().answer.unwrap().read_at, None);
}

/// An operation without a reply may take effect late, or never.
#[test]
fn linearizability_allows_pending_operations_to_apply_late_or_never() {
    let mut harness = cluster_after_one_write();
    let (late_write, unapplied_write) =
        (harness.invoke(2, put_operation(5)), harness.invoke(3, put_operation(6)));
    for (client, index, result, hash) in [(1, 2, value_written_by(1), 11), (4, 4, value_written_by(5), 15)] {
        let read = harness.invoke(client, get_operation());
        harness.apply_with_result(1, index, read, result, hash);
        harness.reply(1, read, result);
        if index == 2 {
            harness.apply_with_result(1, 3, late_write, 0, 15);
        }
    }
    harness.assert_no_violation();
    assert_eq!(harness.checks.check_history(LINEARIZABILITY_SEARCH_BUDGET), HistoryVerdict::Legal);
    let history_record = |command| harness.checks.history().get(command).unwrap();
    assert!(history_record(late_write).effect.is_some() && history_record(unapplied_write).effect.is_none());
}

#[test]
fn linearizability_ignores_second_reply_to_same_command() {
    let mut harness = cluster_after_one_write();
    harness.reply(2, Command::new(0, 1), 77);
    harness.assert_no_violation();
}

#[test]
fn retry_that_changes_state_again_violates_exactly_once_semantics() {
    let mut harness = Harness::new(3);
    let append = harness.invoke(1, Operation::Append { key: 2, value: 5 });
    harness.apply_with_result(1, 1, append, 5, 11);
    harness.assert_no_violation();
    harness.apply_with_result(2, 1, append, 5, 11);
    harness.apply_with_result(2, 2, append, 5, 12);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::ExactlyOnce)),
        [
            "n1 applied c1#1 at index 1 with result c1#5",
            "n2 applied c1#1 at index 2 with result c1#5; the duplicate changed the state again"
        ]
    );
}

#[test]
fn retry_with_different_result_violates_exactly_once_semantics() {
    let mut harness = cluster_after_one_write();
    harness.apply_with_result(1, 2, Command::new(0, 1), value_written_by(1), 11);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::ExactlyOnce)),
        ["n1 applied c1#1 at index 1 with result 0", "n1 applied c1#1 at index 2 with result c1#1"]
    );
}

#[test]
fn deduplicated_retries_are_accepted_even_when_replayed_after_crash() {
    let mut harness = Harness::new(3);
    let command = harness.invoke(1, put_operation(1));
    harness.apply_with_result(1, 1, command, 0, 11);
    harness.apply_with_result(1, 2, command, 0, 11);
    harness.crash(1);
    for index in 1..=3 {
        harness.apply_with_result(1, index, command, 0, 11);
    }
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::ExactlyOnce));
}

#[test]
fn state_machine_safety_rejects_different_results_for_equal_states() {
    let mut harness = cluster_after_one_write();
    harness.apply_with_result(2, 1, Command::new(0, 1), 8, 11);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::StateMachineSafety)),
        ["n1 applied c1#1 at index 1 with result 0", "n2 applied c1#1 at index 1 with result c1#8"]
    );
}

/// A cluster whose leader n1 has acknowledged a client write at log index 2. The entry is in the
/// in-memory logs of n1 and n2, and durable on the nodes listed in `durable_on`.
fn cluster_with_acknowledged_write(durable_on: &[u8], advances_commit: bool) -> Harness {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    for n in [1, 2] {
        if durable_on.contains(&n) {
            harness.persist_log(n, 1, &[entry(1, 0), entry(1, 1)]);
        }
        harness.set_log(n, 1, &[(1, 0), (1, 1)]);
    }
    if advances_commit {
        harness.commit(1, 2);
    }
    harness.apply(1, 1, 0, 10);
    harness.apply(1, 2, 1, 11);
    harness.reply(1, Command::new(0, 1), 0);
    harness
}

#[test]
fn acknowledged_write_on_only_one_disk_is_reported_at_crash() {
    for advances_commit in [true, false] {
        let mut harness = cluster_with_acknowledged_write(&[2], advances_commit);
        assert_eq!(harness.checks.findings().safety_violation(), None);
        harness.crash(1);
        assert_eq!(
            violation_lines(harness.assert_violated(Property::AcknowledgedMeansKept)),
            ["n1 acknowledged c1#1 (index 2) to the client", "entry 2 is durable on 1 of 3 voters"]
        );
    }
}

#[test]
fn disk_wipe_that_leaves_acknowledged_write_below_quorum_is_reported() {
    for advances_commit in [true, false] {
        let mut harness = cluster_with_acknowledged_write(&[1, 2], advances_commit);
        harness.crash(1);
        harness.assert_no_violation();
        harness.wipe_disk(1);
        let finding = harness.assert_violated(Property::AcknowledgedMeansKept);
        assert_eq!(violation_lines(finding)[1], "entry 2 is durable on 1 of 3 voters");
    }
}

#[test]
fn durability_check_uses_highest_acknowledged_index() {
    let mut harness = cluster_with_acknowledged_write(&[1, 2], true);
    harness.apply(1, 3, 2, 12);
    harness.reply(1, Command::new(0, 2), 0);
    harness.crash(3);
    assert_eq!(
        violation_lines(harness.assert_only_violation(Property::AcknowledgedMeansKept)),
        ["n1 acknowledged c1#2 (index 3) to the client", "entry 3 is durable on 0 of 3 voters"]
    );
}

#[test]
fn full_log_check_reports_acknowledged_write_overwritten_on_disk() {
    let mut harness = cluster_with_acknowledged_write(&[1, 2], true);
    harness.persist_log(2, 2, &[entry(2, 4)]);
    assert_eq!(harness.checks.findings().safety_violation(), None);
    harness.recheck_full_logs();
    harness.assert_violated(Property::AcknowledgedMeansKept);
}

#[test]
fn acknowledged_write_on_quorum_of_crashed_nodes_is_accepted() {
    let mut harness = cluster_with_acknowledged_write(&[1, 2], true);
    for n in [1, 2, 3] {
        harness.crash(n);
    }
    harness.wipe_disk(3);
    harness.recheck_full_logs();
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::AcknowledgedMeansKept));
}

#[test]
fn write_durability_check_does_not_run_before_first_client_reply() {
    let mut harness = Harness::new(3);
    harness.set_log(1, 1, &[(1, 1)]);
    harness.crash(1);
    harness.recheck_full_logs();
    assert!(!harness.checks.was_checked(Property::AcknowledgedMeansKept));
}

#[test]
fn wiped_node_may_restart_with_empty_state() {
    let mut harness = Harness::new(3);
    harness.elect(1, 4, &[2]);
    harness.set_durable_log(2, 1, &[(4, 0)]);
    harness.crash(2);
    harness.wipe_disk(2);
    harness.restart(2, 0, vec![]);
    harness.recheck_full_logs();
    harness.assert_no_violation();
}

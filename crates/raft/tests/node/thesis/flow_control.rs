//! Flow control (thesis §10.2): limits on what is in flight to one follower, resends, and retained entries.

use super::{MAX_ELECTION_TIMEOUT, start_leader};
use crate::common::{Command, TestServer, append_accepted, append_rejected};
use whitewater_raft::Entry;

fn append_entry_counts(sent_messages: &[String], to: &str) -> Vec<usize> {
    let entry_count = |line: &String| {
        let entries_text =
            line.strip_prefix(&format!("-> {to} AppendEntries"))?.split(['[', ']']).nth(1)?.to_owned();
        Some(entries_text.split_whitespace().count())
    };
    sent_messages.iter().filter_map(entry_count).collect()
}

#[test]
fn entries_in_flight_never_exceed_the_limit() {
    let mut n1 = start_leader(3, |features| features.max_in_flight = 6);
    n1.receive(2, append_accepted(1, 1));
    let mut in_flight_count = 0;
    for request_number in 0..40 {
        n1.propose(&format!("x{request_number}")).unwrap();
        in_flight_count += append_entry_counts(&n1.sent_messages(), "n2").iter().sum::<usize>();
    }
    assert!((1..=6).contains(&in_flight_count), "{in_flight_count}");
    n1.receive(2, append_accepted(1, 1 + in_flight_count as u64));
    assert_eq!(append_entry_counts(&n1.sent_messages(), "n2"), [6]);
}

#[test]
fn heartbeat_resends_lost_entries_despite_in_flight_limit() {
    let mut n1 = start_leader(3, |features| features.max_in_flight = 6);
    n1.receive(2, append_accepted(1, 1));
    (0..40).for_each(|request_number| assert!(n1.propose(&format!("x{request_number}")).is_ok()));
    n1.heartbeat_timeout();
    assert_eq!(append_entry_counts(&n1.sent_messages(), "n2"), [6]);
}

const ENTRY_BYTES: u64 = size_of::<Entry<Command>>() as u64;

/// Commits `count` more entries with n2, and compacts the log.
fn commit_and_compact(leader: &mut TestServer, count: usize) {
    for _ in 0..count {
        let index = leader.propose("x").unwrap();
        leader.finish_sync();
        leader.receive(2, append_accepted(1, index));
    }
    leader.compact();
}

/// A leader that retains at most ten entries, and has just sent n3 its snapshot at index 21.
fn leader_that_sends_a_snapshot() -> TestServer {
    let mut n1 = start_leader(3, |features| {
        (features.flow_control, features.max_retained_bytes) = (true, 10 * ENTRY_BYTES)
    });
    commit_and_compact(&mut n1, 20);
    n1.heartbeat_timeout();
    assert!(has_sent_snapshot(&n1));
    n1
}

fn has_sent_snapshot(leader: &TestServer) -> bool {
    leader.sent_messages().iter().any(|line| line.starts_with("-> n3 InstallSnapshot"))
}

#[test]
fn entries_are_resent_at_once_after_a_rejection_and_never_after_silence() {
    let mut n1 = start_leader(3, |features| {
        (features.flow_control, features.max_bytes_in_flight) = (true, 5 * ENTRY_BYTES)
    });
    n1.receive(2, append_accepted(1, 1));
    (0..40).for_each(|_| assert!(n1.propose("x").is_ok()));
    n1.heartbeat_timeout();
    assert_eq!(append_entry_counts(&n1.sent_messages(), "n2"), [0]);
    n1.node.set_clock(10 * MAX_ELECTION_TIMEOUT);
    n1.heartbeat_timeout();
    assert_eq!(append_entry_counts(&n1.sent_messages(), "n2"), [0]);
    n1.receive(2, append_rejected(1, 6, 2, None));
    assert_eq!(append_entry_counts(&n1.sent_messages(), "n2"), [40]);
}

#[test]
fn entries_that_overtook_others_are_resent_once_for_each_acknowledgement() {
    let mut n1 = start_leader(3, |features| features.flow_control = true);
    n1.receive(2, append_accepted(1, 1));
    for _ in 0..5 {
        n1.propose("x").unwrap();
    }
    n1.receive(2, append_accepted(1, 2));
    for expected in [&[4][..], &[]] {
        n1.receive(2, append_rejected(1, 2, 2, None));
        assert_eq!(append_entry_counts(&n1.sent_messages(), "n2"), expected);
    }
}

#[test]
fn rejection_is_confirmed_unless_the_link_has_kept_its_order() {
    let mut n1 = start_leader(3, |features| features.flow_control = true);
    n1.receive(2, append_accepted(1, 1));
    let reject_first_of_two = |n1: &mut TestServer, first| {
        for _ in 0..2 {
            n1.propose("x").unwrap();
            n1.heartbeat_timeout();
        }
        n1.receive(2, append_rejected(1, first, first, None));
        append_entry_counts(&n1.sent_messages(), "n2")
    };
    assert_eq!(reject_first_of_two(&mut n1, 2), [0], "nothing is known about the link");
    // The message is really lost, so only its copy is acknowledged.
    n1.receive(2, append_rejected(1, 2, 2, None));
    assert_eq!(append_entry_counts(&n1.sent_messages(), "n2"), [2]);
    n1.receive(2, append_accepted(1, 3));
    assert_eq!(reject_first_of_two(&mut n1, 4), [2], "the link has kept its order");
    // This one was only late.
    n1.receive(2, append_accepted(1, 4));
    n1.receive(2, append_accepted(1, 5));
    assert_eq!(reject_first_of_two(&mut n1, 6), [0], "the link has reordered");
}

#[test]
fn late_acknowledgement_of_earlier_entries_is_no_sign_of_reordering() {
    let mut n1 = start_leader(3, |features| features.flow_control = true);
    n1.receive(2, append_accepted(1, 1));
    let send = |n1: &mut TestServer, count| {
        for _ in 0..count {
            n1.propose("x").unwrap();
            n1.heartbeat_timeout();
        }
    };
    // Entry 3 is lost, and the follower still syncs entry 2 when it rejects a heartbeat.
    send(&mut n1, 3);
    n1.heartbeat_timeout();
    n1.receive(2, append_rejected(1, 3, 3, None));
    assert_eq!(append_entry_counts(&n1.sent_messages(), "n2"), [0], "the leader asks again");
    n1.receive(2, append_accepted(1, 2));
    n1.heartbeat_timeout();
    n1.heartbeat_timeout();
    n1.receive(2, append_rejected(1, 3, 3, None));
    n1.receive(2, append_rejected(1, 3, 3, None));
    assert_eq!(append_entry_counts(&n1.sent_messages(), "n2"), [2], "the loss is confirmed");
    n1.receive(2, append_accepted(1, 4));
    send(&mut n1, 2);
    n1.receive(2, append_rejected(1, 5, 5, None));
    assert_eq!(append_entry_counts(&n1.sent_messages(), "n2"), [2], "the link has kept its order");
}

#[test]
fn first_rejection_of_a_small_flight_is_not_confirmed() {
    let mut n1 = start_leader(3, |features| {
        features.flow_control = true;
        features.max_bytes_in_flight = 1_000 * ENTRY_BYTES;
    });
    n1.receive(2, append_accepted(1, 1));
    for _ in 0..2 {
        n1.propose("x").unwrap();
        n1.heartbeat_timeout();
    }
    n1.receive(2, append_rejected(1, 2, 2, None));
    assert_eq!(append_entry_counts(&n1.sent_messages(), "n2"), [2]);
}

#[test]
fn a_snapshot_is_resent_with_backoff_and_only_to_a_follower_that_replies() {
    for (replies, expected) in [(true, &[3, 6, 12, 24, 48][..]), (false, &[])] {
        let mut n1 = leader_that_sends_a_snapshot();
        let resends = Vec::from_iter((1..=70).filter(|heartbeat| {
            n1.node.set_clock(MAX_ELECTION_TIMEOUT + 50 * heartbeat);
            if replies {
                n1.receive(3, append_rejected(1, 21, 1, None));
            }
            n1.heartbeat_timeout();
            has_sent_snapshot(&n1)
        }));
        assert_eq!(resends, expected);
    }
}

#[test]
fn entries_after_a_snapshot_are_retained_for_a_silent_follower_up_to_the_limit() {
    for (count, expected) in [(5, &[10][..]), (6, &[])] {
        let mut n1 = leader_that_sends_a_snapshot();
        n1.node.set_clock(100 * MAX_ELECTION_TIMEOUT);
        commit_and_compact(&mut n1, 5);
        commit_and_compact(&mut n1, count);
        assert_eq!(n1.node.log().snapshot().last_index, n1.node.log().last_index());
        n1.receive(3, append_accepted(1, 21));
        assert_eq!(append_entry_counts(&n1.sent_messages(), "n3"), expected);
        assert_eq!(has_sent_snapshot(&n1), expected.is_empty());
    }
}

//! Flow control (thesis §10.2): a limit on the entries in flight to one follower.

use super::common::append_accepted;
use super::start_leader;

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

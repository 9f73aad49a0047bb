//! Flow control (thesis §10.2): a limit on the entries in flight to one follower.

use super::common::accepted;
use super::leader;

fn entries_sent(sent: &[String], to: &str) -> Vec<usize> {
    let entry_count = |line: &String| {
        let list = line.strip_prefix(&format!("-> {to} AppendEntries"))?.split(['[', ']']).nth(1)?.to_owned();
        Some(list.split_whitespace().count())
    };
    sent.iter().filter_map(entry_count).collect()
}

#[test]
fn entries_in_flight_never_exceed_the_limit() {
    let mut n1 = leader(3, |features| features.max_in_flight = 6);
    n1.receive(2, accepted(1, 1));
    let mut in_flight = 0;
    for request in 0..40 {
        n1.request(&format!("x{request}")).unwrap();
        in_flight += entries_sent(&n1.sent(), "n2").iter().sum::<usize>();
    }
    assert!((1..=6).contains(&in_flight), "{in_flight}");
    n1.receive(2, accepted(1, 1 + in_flight as u64));
    assert_eq!(entries_sent(&n1.sent(), "n2"), [6]);
}

#[test]
fn heartbeat_resends_lost_entries_despite_in_flight_limit() {
    let mut n1 = leader(3, |features| features.max_in_flight = 6);
    n1.receive(2, accepted(1, 1));
    (0..40).for_each(|request| assert!(n1.request(&format!("x{request}")).is_ok()));
    n1.heartbeat();
    assert_eq!(entries_sent(&n1.sent(), "n2"), [6]);
}

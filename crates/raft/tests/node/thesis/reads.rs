//! ReadIndex reads (thesis §6.4) and lease reads (thesis §6.4.1).

use super::{MAX_ELECTION_TIMEOUT, MIN_ELECTION_TIMEOUT, extension_message, start_follower, start_leader};
use crate::common::{TestServer, append_accepted, node_id, vote_reply};
use whitewater_raft::{Extension, Features, Refused};

fn request_read(server: &mut TestServer, read_id: u64) {
    server.step(|node, sink| node.read(read_id, sink)).unwrap();
}

fn ack_heartbeat(server: &mut TestServer, from: u8, round: u64) {
    server.receive(from, extension_message(1, Extension::HeartbeatReply { round }));
}

#[test]
fn read_waits_for_majority_to_confirm_leadership() {
    let mut n1 = start_leader(5, |_| {});
    n1.receive(2, append_accepted(1, 1));
    n1.receive(3, append_accepted(1, 1));
    request_read(&mut n1, 7);
    assert_eq!(n1.effects()[0], "-> n2 Heartbeat { round: 1 }@1");
    ack_heartbeat(&mut n1, 2, 1);
    ack_heartbeat(&mut n1, 2, 1);
    assert!(n1.effects().is_empty(), "n2 counts once");
    ack_heartbeat(&mut n1, 3, 1);
    assert_eq!(n1.effects(), ["read 7 Ok(1)"]);
}

#[test]
fn read_waits_until_leader_commits_an_entry_in_its_own_term() {
    let mut n1 = start_leader(3, |_| {});
    request_read(&mut n1, 7);
    ack_heartbeat(&mut n1, 2, 1);
    assert!(n1.effects().is_empty());
    n1.receive(2, append_accepted(1, 1));
    assert!(n1.effects().contains(&"read 7 Ok(1)".to_owned()));
}

#[test]
fn ack_of_earlier_heartbeat_round_does_not_confirm_later_read() {
    let mut n1 = start_leader(3, |_| {});
    n1.receive(2, append_accepted(1, 1));
    request_read(&mut n1, 7);
    request_read(&mut n1, 8);
    assert!(n1.effects().is_empty(), "8 waits for the next question");
    ack_heartbeat(&mut n1, 2, 1);
    assert_eq!(n1.effects()[0], "read 7 Ok(1)");
    assert_eq!(n1.sent_messages()[0], "-> n2 Heartbeat { round: 2 }@1");
    ack_heartbeat(&mut n1, 3, 1);
    assert!(n1.effects().is_empty());
    ack_heartbeat(&mut n1, 3, 2);
    assert_eq!(n1.effects(), ["read 8 Ok(1)"]);
}

#[test]
fn read_confirmation_is_resent_on_heartbeat_timeout() {
    let mut n1 = start_leader(3, |_| {});
    request_read(&mut n1, 7);
    n1.heartbeat_timeout();
    assert!(n1.sent_messages().contains(&"-> n3 Heartbeat { round: 1 }@1".to_owned()));
}

/// Client writes normally reset the heartbeat timer. If they did so while a read is pending, a
/// steady stream of writes would delay resending that read's heartbeats indefinitely.
#[test]
fn client_writes_do_not_reset_heartbeat_timer_while_read_is_pending() {
    let mut n1 = start_leader(3, |_| {});
    let write_resets_timer = |n1: &mut TestServer| {
        n1.receive(2, append_accepted(1, n1.node.state().log.last_index()));
        n1.receive(3, append_accepted(1, n1.node.state().log.last_index()));
        n1.propose("x").unwrap();
        n1.effects().iter().any(|effect| effect.contains("set heartbeat"))
    };
    assert!(write_resets_timer(&mut n1));
    request_read(&mut n1, 7);
    assert!(!write_resets_timer(&mut n1));
}

#[test]
fn pending_reads_fail_when_leader_steps_down() {
    let mut n1 = start_leader(3, |_| {});
    request_read(&mut n1, 7);
    n1.receive(3, vote_reply(5, false));
    assert!(n1.effects().contains(&"read 7 Err(NotLeader { hint: None })".to_owned()));
    let read_result = n1.step(|node, sink| node.read(8, sink));
    assert_eq!(read_result, Err(Refused::NotLeader { hint: None }));
}

#[test]
fn follower_confirms_leadership_only_for_the_current_terms_leader() {
    let mut n1 = start_follower(3, &[1], |_| {});
    n1.receive(2, extension_message(1, Extension::Heartbeat { round: 4 }));
    assert_eq!(n1.sent_messages(), ["-> n2 HeartbeatReply { round: 4 }@1"]);
    assert_eq!(n1.node.leader_hint(), Some(node_id(2)));
    n1.receive(3, extension_message(0, Extension::Heartbeat { round: 4 }));
    assert!(n1.sent_messages()[0].starts_with("-> n3 Rejected@1"), "{:?}", n1.sent_messages());
}

fn with_lease_reads(features: &mut Features) {
    (features.check_quorum, features.lease_drift) = (true, Some(50));
}

/// A leader with a lease from a heartbeat round that it started at time `MAX_ELECTION_TIMEOUT`.
fn leader_with_lease() -> TestServer {
    let mut n1 = start_leader(3, with_lease_reads);
    n1.receive(2, append_accepted(1, 1));
    request_read(&mut n1, 1);
    n1.node.set_clock(MAX_ELECTION_TIMEOUT + 40);
    ack_heartbeat(&mut n1, 2, 1);
    n1
}

#[test]
fn lease_runs_from_heartbeat_send_time_and_is_shortened_by_clock_drift() {
    let mut n1 = leader_with_lease();
    n1.node.set_clock(MAX_ELECTION_TIMEOUT + 99);
    request_read(&mut n1, 2);
    assert_eq!(n1.effects(), ["read 2 Ok(1)"]);
    n1.node.set_clock(MAX_ELECTION_TIMEOUT + 100);
    request_read(&mut n1, 3);
    assert_eq!(n1.sent_messages().len(), 2, "150 of the fastest clock may be 100 of this one");
}

#[test]
fn leadership_transfer_disables_leases_for_the_term() {
    let mut n1 = leader_with_lease();
    n1.step(|node, sink| node.transfer(node_id(2), sink));
    request_read(&mut n1, 2);
    ack_heartbeat(&mut n1, 2, 2);
    assert_eq!(n1.effects(), ["read 2 Ok(1)"]);
    request_read(&mut n1, 3);
    assert_eq!(n1.sent_messages().len(), 2);
}

#[test]
fn restarted_node_ignores_vote_requests_while_a_lease_may_be_active() {
    let mut n1 = start_follower(3, &[1], with_lease_reads);
    n1.receive(2, crate::common::request_vote(2, 1, 1));
    assert!(n1.effects().is_empty());
    n1.node.set_clock(MIN_ELECTION_TIMEOUT);
    n1.receive(2, crate::common::request_vote(2, 1, 1));
    assert_eq!(n1.sent_messages(), ["-> n2 Vote@2 granted"]);
}

#[test]
fn single_node_serves_read_immediately() {
    let mut n1 = start_leader(1, |_| {});
    request_read(&mut n1, 7);
    assert_eq!(n1.effects(), ["read 7 Ok(1)"]);
}

//! Tests log replication (§5.3): AppendEntries on the follower, and progress tracking on the leader.

use whitewater_raft::{Index, Mode, Progress, Term};

use crate::common::{TestServer, append_accepted, append_entries, append_rejected, no_ops, node_id};

/// Sends one AppendEntries to a follower whose log has the terms in `log`. Returns the terms of the
/// follower's resulting log, and the follower's reply.
fn append_to_follower(log: &[Term], prev_entry: (Index, Term), new_terms: &[Term]) -> (Vec<Term>, String) {
    let mut server = TestServer::with_log_and_term(3, log, 9);
    server.receive(2, append_entries(9, prev_entry, &no_ops(new_terms), 0));
    (server.log_terms(), server.sent_messages()[0]["-> n2 ".len()..].to_owned())
}

#[test]
fn leader_appends_client_command_and_replicates_it_to_all_followers() {
    let mut leader = TestServer::leader(3, &[]);
    leader.receive(2, append_accepted(1, 1));
    leader.receive(3, append_accepted(1, 1));
    assert_eq!(leader.propose("x"), Ok(2));
    let expected = [
        "write log[2..]=[1:x]",
        "sync_async 2",
        "-> n2 AppendEntries@1 prev=1@1 [1:x] commit=1",
        "-> n3 AppendEntries@1 prev=1@1 [1:x] commit=1",
        "set heartbeat (Leading)",
    ];
    assert_eq!(leader.effects(), expected);
}

#[test]
fn heartbeat_timer_resets_only_if_all_followers_were_sent_entries() {
    let mut leader = TestServer::leader(3, &[]);
    leader.receive(2, append_accepted(1, 1));
    leader.propose("x").unwrap();
    assert_eq!(leader.sent_messages(), ["-> n2 AppendEntries@1 prev=1@1 [1:x] commit=1"]);
    assert!(
        !leader.effects().contains(&"set heartbeat (Leading)".to_owned()),
        "n3 still waits to hear something"
    );
}

#[test]
fn follower_rejects_append_with_mismatched_previous_entry() {
    for (log, prev_entry, reply) in [
        (vec![1, 2], (3, 3), "Rejected@9 prev=3 conflict=3@-"),
        (vec![1, 2], (2, 1), "Rejected@9 prev=2 conflict=2@2"),
        (vec![1, 2, 2, 2], (4, 3), "Rejected@9 prev=4 conflict=2@2"),
        (vec![], (1, 1), "Rejected@9 prev=1 conflict=1@-"),
    ] {
        assert_eq!(
            append_to_follower(&log, prev_entry, &[3]),
            (log.clone(), reply.to_owned()),
            "log {log:?}, prev {prev_entry:?}"
        );
    }
}

#[test]
fn follower_accepts_append_with_matching_previous_entry() {
    for (log, prev_entry, new_terms, expected, match_index) in [
        (vec![], (0, 0), vec![1], vec![1], 1),
        (vec![1, 2], (2, 2), vec![3], vec![1, 2, 3], 3),
        (vec![1, 2], (2, 2), vec![3, 3, 4], vec![1, 2, 3, 3, 4], 5),
        (vec![1, 2], (2, 2), vec![], vec![1, 2], 2),
    ] {
        assert_eq!(
            append_to_follower(&log, prev_entry, &new_terms),
            (expected, format!("Accepted@9 match={match_index}"))
        );
    }
}

#[test]
fn a_conflicting_entry_is_deleted_with_all_that_follow_it() {
    for (log, prev_entry, new_terms, expected) in [
        (vec![1, 2], (1, 1), vec![3, 4], vec![1, 3, 4]),
        (vec![1, 2], (0, 0), vec![3, 4], vec![3, 4]),
        (vec![1, 1, 2, 2, 2], (1, 1), vec![1, 3], vec![1, 1, 3]),
        (vec![1, 1, 2, 2, 2], (2, 1), vec![3], vec![1, 1, 3]),
    ] {
        assert_eq!(
            append_to_follower(&log, prev_entry, &new_terms).0,
            expected,
            "{log:?} after {prev_entry:?} {new_terms:?}"
        );
    }
}

#[test]
fn append_of_existing_entries_does_not_truncate_log() {
    for (log, prev_entry, new_terms) in [
        (vec![1, 1, 2, 2], (0, 0), vec![1, 1]),
        (vec![1, 1, 2, 2], (1, 1), vec![1]),
        (vec![1, 1, 2, 2], (2, 1), vec![2, 2]),
        (vec![1, 1, 2, 2], (1, 1), vec![]),
    ] {
        let (terms, reply) = append_to_follower(&log, prev_entry, &new_terms);
        assert_eq!(terms, log, "a short or late request deletes nothing");
        assert_eq!(reply, format!("Accepted@9 match={}", prev_entry.0 + new_terms.len() as Index));
    }
}

#[test]
fn follower_acks_the_last_entry_of_the_request_not_of_its_own_log() {
    let (_, reply) = append_to_follower(&[1, 1, 1, 1, 1], (1, 1), &[1]);
    assert_eq!(reply, "Accepted@9 match=2");
}

#[test]
fn duplicate_append_entries_causes_no_disk_write() {
    let mut server = TestServer::with_log(3, &[]);
    let entries = no_ops(&[1, 1]);
    server.receive(2, append_entries(1, (0, 0), &entries, 0));
    server.receive(2, append_entries(1, (0, 0), &entries, 0));
    assert_eq!(server.effects(), ["set election (HeardLeader)", "-> n2 Accepted@1 match=2"]);
}

#[test]
fn new_leader_probes_from_its_log_end_with_match_index_zero() {
    let mut leader = TestServer::leader(3, &[1, 1, 2]);
    for peer in [2, 3] {
        let progress = leader.node.progress(node_id(peer)).unwrap();
        assert_eq!((progress.next_index, progress.match_index, progress.mode), (4, 0, Mode::Probe));
    }
    leader.heartbeat_timeout();
    assert_eq!(leader.sent_messages()[0], "-> n2 AppendEntries@3 prev=3@2 [] commit=0");
}

#[test]
fn probing_leader_sends_entries_once_its_empty_heartbeat_is_acked() {
    let mut leader = TestServer::leader(3, &[1, 1, 1]);
    leader.receive(2, append_rejected(2, 3, 2, None));
    leader.heartbeat_timeout();
    assert_eq!(leader.sent_messages()[0], "-> n2 AppendEntries@2 prev=1@1 [] commit=0");
    leader.receive(2, append_accepted(2, 1));
    assert_eq!(leader.sent_messages(), ["-> n2 AppendEntries@2 prev=1@1 [1 1 2] commit=0"]);
}

#[test]
fn leader_retries_rejected_append_immediately_from_lower_next_index() {
    let mut leader = TestServer::leader(3, &[1, 1, 1]);
    leader.receive(2, append_rejected(2, 3, 2, None));
    assert_eq!(leader.sent_messages(), ["-> n2 AppendEntries@2 prev=1@1 [1 1 2] commit=0"]);
    leader.receive(2, append_rejected(2, 1, 1, None));
    assert_eq!(leader.sent_messages(), ["-> n2 AppendEntries@2 prev=0@0 [1 1 1 2] commit=0"]);
}

#[test]
fn leader_backtracks_past_whole_conflicting_term_on_one_rejection() {
    let mut leader = TestServer::leader(3, &[1, 4, 4, 5, 5, 6, 6]);
    leader.receive(2, append_rejected(7, 7, 2, Some(3)));
    assert_eq!(leader.node.progress(node_id(2)).unwrap().next_index, 2, "the leader has nothing of term 3");
    leader.receive(3, append_rejected(7, 7, 2, Some(4)));
    assert_eq!(leader.node.progress(node_id(3)).unwrap().next_index, 4, "the logs may agree up to 3");
}

#[test]
fn rejection_lowers_next_index_even_if_hint_is_too_high() {
    for conflict_index in [0, 3, 4, 99, Index::MAX] {
        let mut leader = TestServer::leader(3, &[1, 1, 1]);
        leader.receive(2, append_rejected(2, 3, conflict_index, None));
        let progress = leader.node.progress(node_id(2)).unwrap();
        assert!((1..=3).contains(&progress.next_index), "hint {conflict_index}: {progress:?}");
    }
}

#[test]
fn successful_append_advances_next_index_and_match_index() {
    let mut leader = TestServer::leader(3, &[1, 1]);
    leader.receive(2, append_accepted(2, 3));
    let progress = leader.node.progress(node_id(2)).unwrap();
    assert_eq!((progress.next_index, progress.match_index, progress.mode), (4, 3, Mode::Replicate));
}

#[test]
fn stale_append_replies_do_not_lower_match_index_or_next_index() {
    let mut leader = TestServer::leader(3, &[1, 1, 1]);
    for reply in [
        append_accepted(2, 4),
        append_accepted(2, 2),
        append_rejected(2, 3, 1, None),
        append_rejected(2, 4, 1, None),
    ] {
        leader.receive(2, reply);
        let progress = leader.node.progress(node_id(2)).unwrap();
        assert_eq!((progress.match_index, progress.next_index), (4, 5));
        assert_eq!(progress.mode, Mode::Replicate, "old news tears no stream");
    }
}

#[test]
fn probing_leader_ignores_rejection_of_earlier_probe() {
    let mut leader = TestServer::leader(3, &[1, 1, 1, 1]);
    leader.receive(2, append_rejected(2, 4, 3, None));
    let progress_before = *leader.node.progress(node_id(2)).unwrap();
    leader.receive(2, append_rejected(2, 4, 1, None));
    assert!(leader.effects().is_empty(), "a repeated rejection is old news");
    assert_eq!(*leader.node.progress(node_id(2)).unwrap(), progress_before);
}

#[test]
fn stale_ack_raises_match_index_without_ending_probe_mode() {
    let mut leader = TestServer::leader(3, &[1, 1, 1, 1]);
    leader.receive(2, append_rejected(2, 4, 3, None));
    leader.receive(2, append_accepted(2, 1));
    assert!(leader.effects().is_empty(), "{:?}", leader.effects());
    let progress = leader.node.progress(node_id(2)).unwrap();
    assert_eq!((progress.match_index, progress.next_index, progress.mode), (1, 3, Mode::Probe));
}

#[test]
fn leader_withholds_new_entries_until_it_knows_where_the_logs_match() {
    let mut leader = TestServer::leader(3, &[]);
    leader.propose("x").unwrap();
    assert_eq!(leader.sent_messages(), [""; 0]);
    leader.receive(2, append_accepted(1, 1));
    assert_eq!(leader.sent_messages(), ["-> n2 AppendEntries@1 prev=1@1 [1:x] commit=1"]);
}

#[test]
fn leader_sends_first_entry_at_once_then_batches_until_ack() {
    let mut leader = TestServer::leader(2, &[]);
    leader.receive(2, append_accepted(1, 1));
    leader.propose("x").unwrap();
    assert_eq!(leader.sent_messages(), ["-> n2 AppendEntries@1 prev=1@1 [1:x] commit=1"]);
    for command in ["y", "z"] {
        leader.propose(command).unwrap();
        assert_eq!(leader.sent_messages(), [""; 0]);
    }
    leader.receive(2, append_accepted(1, 2));
    assert_eq!(leader.sent_messages(), ["-> n2 AppendEntries@1 prev=2@1 [1:y 1:z] commit=1"]);
}

#[test]
fn heartbeat_resends_unacknowledged_entries() {
    let mut leader = TestServer::leader(2, &[]);
    leader.receive(2, append_accepted(1, 1));
    leader.propose("x").unwrap();
    leader.propose("y").unwrap();
    leader.heartbeat_timeout();
    assert_eq!(leader.sent_messages(), ["-> n2 AppendEntries@1 prev=1@1 [1:x 1:y] commit=1"]);
    leader.receive(2, append_accepted(1, 3));
    leader.heartbeat_timeout();
    assert_eq!(leader.sent_messages(), ["-> n2 AppendEntries@1 prev=3@1 [] commit=1"]);
}

#[test]
fn leader_waits_for_larger_batches_when_more_entries_are_in_flight() {
    let replicating_progress = |next_index| Progress { next_index, match_index: 10, mode: Mode::Replicate };
    let last_index_to_send_at = |next_index, batch_size| {
        (1..200).find(|last_index| replicating_progress(next_index).is_ready(*last_index, batch_size))
    };
    assert_eq!(last_index_to_send_at(11, 8), Some(11), "nothing is on its way");
    for (next_index, batch_size, last_index) in
        [(12, 8, 15), (12, 2, 13), (12, 1, 12), (14, 1, 14), (26, 8, 29)]
    {
        assert_eq!(
            last_index_to_send_at(next_index, batch_size),
            Some(last_index),
            "four entries, or a full message: {next_index}, {batch_size}"
        );
    }
    for (next_index, last_index) in [(27, 31), (51, 61), (91, 111)] {
        assert_eq!(
            last_index_to_send_at(next_index, 64),
            Some(last_index),
            "more than a quarter of what is on its way"
        );
    }
    for (next_index, batch_size) in [(15, 1), (19, 2), (43, 8)] {
        assert_eq!(
            last_index_to_send_at(next_index, batch_size),
            None,
            "four full messages are on their way: {next_index}, {batch_size}"
        );
    }
    let probing_progress = Progress { mode: Mode::Probe, ..replicating_progress(11) };
    assert!(!probing_progress.is_ready(99, 1), "nothing follows a question");
}

#[test]
fn rejected_append_makes_leader_probe_from_followers_conflict_index() {
    let mut leader = TestServer::leader(2, &[]);
    leader.receive(2, append_accepted(1, 1));
    for command in ["x", "y", "z"] {
        leader.propose(command).unwrap();
    }
    leader.receive(2, append_rejected(1, 3, 2, None));
    assert_eq!(leader.sent_messages(), ["-> n2 AppendEntries@1 prev=1@1 [1:x 1:y 1:z] commit=1"]);
    assert_eq!(leader.node.progress(node_id(2)).unwrap().mode, Mode::Probe);
}

#[test]
fn a_leader_only_appends_to_its_own_log() {
    let mut leader = TestServer::leader(3, &[1, 1]);
    leader.propose("x").unwrap();
    let terms_before = leader.log_terms();
    leader.receive(2, append_rejected(2, 2, 1, Some(7)));
    leader.receive(3, append_entries(2, (0, 0), &no_ops(&[9]), 0));
    leader.receive(3, append_entries(1, (0, 0), &no_ops(&[9]), 0));
    assert_eq!(leader.log_terms(), terms_before);
}

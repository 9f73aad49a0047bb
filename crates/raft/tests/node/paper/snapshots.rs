//! Log compaction and InstallSnapshot (§7, figure 13).

use whitewater_raft::{Config, Entry, HardState, Index, Mode, Role, Rules, Snapshot, Stored, Term};

use crate::common::{
    Command, TestServer, append_accepted, append_entries, append_rejected, config, install_snapshot, no_ops,
    node_id, request_vote, snapshot, vote_reply,
};

/// Starts node n1 of a three-node cluster in `current_term`. The node takes a snapshot every
/// `snapshot_interval` applied entries.
fn compacting_follower(snapshot_interval: u64, terms: &[Term], current_term: Term) -> TestServer {
    let hard_state = HardState { current_term, voted_for: None };
    let stored_state = Stored { hard_state, entries: no_ops(terms), ..Stored::default() };
    TestServer::start(
        Config { snapshot_every: snapshot_interval, ..config(1, 3) },
        Rules::PAPER,
        stored_state,
    )
}

/// Starts node n1 of a three-node cluster in term 9. Its snapshot covers three no-ops of terms 1, 1
/// and 2, and is followed by one no-op for each element of `terms`.
fn follower_with_snapshot(terms: &[Term]) -> TestServer {
    let hard_state = HardState { current_term: 9, voted_for: None };
    let stored_state = Stored { hard_state, snapshot: snapshot(3, 2, 112), entries: no_ops(terms) };
    TestServer::start(config(1, 3), Rules::PAPER, stored_state)
}

/// Starts n1 as leader of a three-node cluster in term 3. The leader's snapshot covers its whole
/// log: four no-ops of terms 1, 1, 2 and 3. Follower n2 has acknowledged all four entries.
fn leader_with_snapshot() -> TestServer {
    let mut leader = compacting_follower(4, &[1, 1, 2], 2);
    leader.election_timeout();
    leader.receive(2, vote_reply(3, true));
    leader.finish_sync();
    leader.receive(2, append_accepted(3, 4));
    assert_eq!((leader.node.role(), *leader.node.log().snapshot()), (Role::Leader, snapshot(4, 3, 1123)));
    leader
}

fn command_entry(term: Term, command: &str) -> Entry<Command> {
    Entry { term, command: Some(command.to_owned()) }
}

/// The snapshot's last index, and the terms of the entries after it.
fn snapshot_index_and_terms(server: &TestServer) -> (Index, Vec<Term>) {
    (server.node.log().snapshot().last_index, server.log_terms())
}

// Taking a snapshot.

#[test]
fn snapshot_is_taken_when_applied_entries_reach_threshold() {
    let mut server = compacting_follower(3, &[1, 1, 2, 2], 2);
    server.receive(2, append_entries(2, (4, 2), &[], 2));
    assert_eq!(
        server.effects(),
        ["set election (HeardLeader)", "apply 1 1", "apply 2 1", "-> n2 Accepted@2 match=4"]
    );
    server.receive(2, append_entries(2, (4, 2), &[], 3));
    let expected = [
        "set election (HeardLeader)",
        "apply 3 2",
        "-> n2 Accepted@2 match=4",
        "snapshot 112",
        "write snapshot=3@2:112",
    ];
    assert_eq!(server.effects(), expected);
    assert_eq!(snapshot_index_and_terms(&server), (3, vec![2]));
}

#[test]
fn snapshot_threshold_counts_from_previous_snapshot() {
    let mut server = compacting_follower(2, &[1, 1, 1, 1, 1], 1);
    for (leader_commit, snapshot_index) in [(1, 0), (2, 2), (3, 2), (5, 5)] {
        server.receive(2, append_entries(1, (5, 1), &[], leader_commit));
        assert_eq!(server.node.log().snapshot().last_index, snapshot_index, "commit {leader_commit}");
    }
    assert_eq!((server.node.log().last_index(), server.node.log().last_term()), (5, 1));
}

#[test]
fn explicit_compaction_snapshots_all_applied_entries() {
    let mut server = compacting_follower(50, &[1, 1, 2, 2], 2);
    server.compact();
    assert!(server.effects().is_empty(), "it has applied nothing");
    server.receive(2, append_entries(2, (4, 2), &[], 3));
    server.compact();
    assert_eq!(server.effects(), ["snapshot 112", "write snapshot=3@2:112"]);
    assert_eq!(snapshot_index_and_terms(&server), (3, vec![2]));
    server.compact();
    assert!(server.effects().is_empty(), "there is nothing new");
}

#[test]
fn no_snapshot_is_taken_when_compaction_is_disabled() {
    let mut server = TestServer::with_log(3, &[1; 50]);
    server.receive(2, append_entries(1, (50, 1), &[], 50));
    assert_eq!(snapshot_index_and_terms(&server), (0, vec![1; 50]));
}

#[test]
fn entries_are_written_before_the_snapshot_that_covers_them() {
    let mut server = compacting_follower(2, &[1], 1);
    server.receive(2, append_entries(1, (1, 1), &[command_entry(1, "x"), command_entry(1, "y")], 2));
    let expected = [
        "set election (HeardLeader)",
        "apply 1 1",
        "apply 2 1:x",
        "write log[2..]=[1:x 1:y]",
        "sync",
        "-> n2 Accepted@1 match=3",
    ];
    assert_eq!(server.effects()[..6], expected);
    assert!(
        server.effects()[6].starts_with("snapshot ")
            && server.effects()[7].starts_with("write snapshot=2@1:")
    );
    assert_eq!(snapshot_index_and_terms(&server), (2, vec![1]));
}

#[test]
fn crash_before_local_snapshot_is_synced_keeps_the_entries() {
    let mut server = compacting_follower(2, &[1, 1, 2], 2);
    server.receive(2, append_entries(2, (3, 2), &[], 3));
    assert_eq!(server.effects().last().unwrap(), "write snapshot=3@2:112");
    let mut disk = server.sink.disk.clone();
    disk.crash(0);
    assert_eq!(
        (disk.durable_state.snapshot, disk.durable_state.entries),
        (Snapshot::default(), no_ops(&[1, 1, 2]))
    );
    server.sink.disk.crash(1);
    assert_eq!(
        (server.sink.disk.durable_state.snapshot, server.sink.disk.durable_state.entries),
        (snapshot(3, 2, 112), vec![])
    );
}

#[test]
fn leader_takes_snapshot_after_a_commit_by_follower_ack_or_by_its_own_fsync() {
    let mut leader = compacting_follower(1, &[], 0);
    leader.election_timeout();
    leader.receive(2, vote_reply(1, true));
    leader.receive(2, append_accepted(1, 1));
    assert_eq!(leader.effects(), [""; 0], "one durable copy of three");
    leader.finish_sync();
    assert_eq!(leader.effects(), ["apply 1 1", "snapshot 1", "write snapshot=1@1:1"]);
    leader.propose("x").unwrap();
    leader.finish_sync();
    leader.receive(2, append_accepted(1, 2));
    assert_eq!(leader.effects()[..2], ["apply 2 1:x", "reply 2 x"]);
    assert_eq!(snapshot_index_and_terms(&leader), (2, vec![]));
}

#[test]
#[should_panic(expected = "a log must hold 1 applied entry, not 0")]
fn snapshot_threshold_of_zero_panics() {
    compacting_follower(0, &[], 0);
}

// Elections and appends after compaction.

#[test]
fn voter_compares_candidate_log_with_last_snapshot_entry() {
    for (last_index, last_term, is_granted) in
        [(3, 2, true), (4, 2, true), (1, 3, true), (2, 2, false), (9, 1, false)]
    {
        let mut server = follower_with_snapshot(&[]);
        server.receive(2, request_vote(10, last_index, last_term));
        assert_eq!(server.node.voted_for() == Some(node_id(2)), is_granted, "{last_index}@{last_term}");
    }
}

#[test]
fn request_vote_carries_last_snapshot_entry_if_log_is_empty() {
    let mut server = follower_with_snapshot(&[]);
    server.election_timeout();
    assert_eq!(server.sent_messages()[0], "-> n2 RequestVote@10 last=3@2");
}

#[test]
fn an_append_right_after_the_snapshot_is_checked_against_its_last_term() {
    let mut server = follower_with_snapshot(&[]);
    server.receive(2, append_entries(9, (3, 2), &no_ops(&[9]), 0));
    assert_eq!(
        (snapshot_index_and_terms(&server), server.sent_messages()),
        ((3, vec![9]), vec!["-> n2 Accepted@9 match=4".to_owned()])
    );
    let mut server = follower_with_snapshot(&[2]);
    server.receive(2, append_entries(9, (3, 1), &no_ops(&[9]), 0));
    assert_eq!((snapshot_index_and_terms(&server), server.sent_messages().len()), ((3, vec![2]), 1));
    assert!(server.sent_messages()[0].starts_with("-> n2 Rejected@9 prev=3"));
}

#[test]
fn append_of_already_compacted_entries_is_acknowledged_without_a_write() {
    for (prev_entry, new_terms, match_index) in
        [((0, 0), vec![], 0), ((0, 0), vec![1, 1], 2), ((2, 1), vec![2], 3)]
    {
        let mut server = follower_with_snapshot(&[5]);
        server.receive(2, append_entries(9, prev_entry, &no_ops(&new_terms), 1));
        let expected =
            ["set election (HeardLeader)".to_owned(), format!("-> n2 Accepted@9 match={match_index}")];
        assert_eq!(server.effects(), expected, "prev {prev_entry:?}, {new_terms:?}");
        assert_eq!((snapshot_index_and_terms(&server), server.node.commit_index()), ((3, vec![5]), 3));
    }
}

#[test]
fn append_that_overlaps_the_snapshot_writes_only_later_entries() {
    for (existing_terms, prev_entry, new_terms, expected_write) in [
        (vec![], (0, 0), vec![1, 1, 2, 9], "write log[4..]=[9]"),
        (vec![], (2, 1), vec![2, 8, 9], "write log[4..]=[8 9]"),
        (vec![5], (1, 1), vec![1, 2, 5, 9], "write log[5..]=[9]"),
        (vec![5, 5], (1, 1), vec![1, 2, 9], "write log[4..]=[9]"),
    ] {
        let mut server = follower_with_snapshot(&existing_terms);
        server.receive(2, append_entries(9, prev_entry, &no_ops(&new_terms), 0));
        let match_index = prev_entry.0 + new_terms.len() as Index;
        assert_eq!(
            server.effects()[1..],
            [expected_write, "sync", &format!("-> n2 Accepted@9 match={match_index}")]
        );
    }
}

// Restarting from a snapshot.

#[test]
fn node_restores_snapshot_first_on_start() {
    let server = follower_with_snapshot(&[2, 3]);
    assert_eq!(server.effects(), ["restore 3@2:112", "set election (Started)"]);
    assert_eq!((server.node.commit_index(), server.node.last_applied()), (3, 3));
    assert_eq!((snapshot_index_and_terms(&server), server.node.durable_index()), ((3, vec![2, 3]), 5));
}

#[test]
fn node_without_snapshot_does_not_restore_state_machine_on_start() {
    assert_eq!(TestServer::with_log(3, &[1]).effects(), ["set election (Started)"]);
}

#[test]
fn entries_after_restored_snapshot_are_applied_once_committed() {
    let mut server = follower_with_snapshot(&[2, 3]);
    server.receive(2, append_entries(9, (5, 3), &[], 5));
    assert_eq!(server.effects()[1..3], ["apply 4 2", "apply 5 3"]);
}

// A leader sends its snapshot.

#[test]
fn follower_that_needs_compacted_entry_is_sent_snapshot() {
    let mut leader = leader_with_snapshot();
    leader.receive(3, append_rejected(3, 3, 1, None));
    assert_eq!(leader.sent_messages(), ["-> n3 InstallSnapshot@3 4@3:1123"]);
    leader.heartbeat_timeout();
    assert_eq!(leader.sent_messages()[1], "-> n3 InstallSnapshot@3 4@3:1123", "a heartbeat repeats it");
}

#[test]
fn a_follower_that_needs_the_first_entry_after_the_snapshot_is_sent_entries() {
    let mut leader = leader_with_snapshot();
    leader.propose("x").unwrap();
    leader.receive(3, append_rejected(3, 3, 1, None));
    leader.receive(3, append_accepted(3, 4));
    assert_eq!(leader.sent_messages(), ["-> n3 AppendEntries@3 prev=4@3 [3:x] commit=4"]);
}

#[test]
fn replication_resumes_after_snapshot_is_accepted() {
    let mut leader = leader_with_snapshot();
    leader.receive(3, append_rejected(3, 3, 1, None));
    leader.receive(3, append_accepted(3, 4));
    assert_eq!(leader.effects(), [""; 0], "there is nothing behind it");
    let progress = leader.node.progress(node_id(3)).unwrap();
    assert_eq!((progress.match_index, progress.next_index, progress.mode), (4, 5, Mode::Replicate));
    leader.propose("x").unwrap();
    assert_eq!(leader.sent_messages()[1], "-> n3 AppendEntries@3 prev=4@3 [3:x] commit=4");
}

#[test]
fn sending_snapshot_moves_followers_next_index_past_the_snapshot() {
    let mut leader = leader_with_snapshot();
    leader.receive(3, append_accepted(3, 3));
    leader.heartbeat_timeout();
    assert_eq!(
        leader.sent_messages()[1],
        "-> n3 InstallSnapshot@3 4@3:1123",
        "n3 has not acknowledged index 4"
    );
    assert_eq!(leader.node.progress(node_id(3)).unwrap().next_index, 5);
}

#[test]
fn snapshot_ack_counts_only_for_the_entries_it_covers() {
    let mut leader = leader_with_snapshot();
    leader.propose("x").unwrap();
    leader.finish_sync();
    leader.receive(3, append_accepted(3, 4));
    assert_eq!(leader.node.commit_index(), 4);
    leader.receive(3, append_accepted(3, 5));
    assert_eq!(leader.node.commit_index(), 5);
}

// A follower installs a snapshot.

#[test]
fn follower_persists_and_restores_snapshot_before_acknowledging_it() {
    let mut server = TestServer::with_log_and_term(3, &[1], 1);
    server.receive(2, install_snapshot(4, snapshot(3, 2, 112)));
    let expected = [
        "set election (HeardLeader)",
        "write term=4 vote=- snapshot=3@2:112 log[4..]=[]",
        "sync",
        "restore 3@2:112",
        "-> n2 Accepted@4 match=3",
    ];
    assert_eq!(server.effects(), expected);
    assert_eq!((server.node.commit_index(), server.node.last_applied()), (3, 3));
    assert_eq!((snapshot_index_and_terms(&server), server.node.durable_index()), ((3, vec![]), 3));
    assert_eq!(server.node.leader_hint(), Some(node_id(2)));
}

#[test]
fn installing_snapshot_keeps_log_suffix_if_last_included_entry_matches() {
    let mut server = TestServer::with_log_and_term(3, &[1, 1, 2, 2, 3], 9);
    server.receive(2, install_snapshot(9, snapshot(3, 2, 112)));
    assert_eq!(server.effects()[1..3], ["write snapshot=3@2:112", "sync"], "no entry is cut from the disk");
    assert_eq!((snapshot_index_and_terms(&server), server.node.durable_index()), ((3, vec![2, 3]), 5));
    server.receive(2, append_entries(9, (5, 3), &[], 5));
    assert_eq!(server.effects()[1..3], ["apply 4 2", "apply 5 3"]);
}

#[test]
fn installing_snapshot_discards_log_if_last_included_entry_differs() {
    for terms in [vec![1, 1, 1, 1, 1], vec![1, 1, 3, 3], vec![1, 1], vec![]] {
        let mut server = TestServer::with_log_and_term(3, &terms, 9);
        server.receive(2, install_snapshot(9, snapshot(3, 2, 112)));
        assert_eq!(server.effects()[1], "write snapshot=3@2:112 log[4..]=[]", "{terms:?}");
        assert_eq!(
            (snapshot_index_and_terms(&server), server.node.durable_index()),
            ((3, vec![]), 3),
            "{terms:?}"
        );
    }
}

#[test]
fn snapshot_at_or_below_commit_index_is_acknowledged_but_not_installed() {
    for last_index in [1, 2, 3] {
        let mut server = TestServer::with_log_and_term(3, &[1, 1, 2, 2], 2);
        server.receive(2, append_entries(2, (4, 2), &[], 3));
        server.receive(2, install_snapshot(2, snapshot(last_index, 1, 7)));
        let expected =
            ["set election (HeardLeader)".to_owned(), format!("-> n2 Accepted@2 match={last_index}")];
        assert_eq!(server.effects(), expected);
        assert_eq!(
            (snapshot_index_and_terms(&server), server.node.last_applied()),
            ((0, vec![1, 1, 2, 2]), 3)
        );
    }
}

#[test]
fn snapshot_beyond_commit_index_is_installed_even_if_log_has_its_entries() {
    let mut server = TestServer::with_log_and_term(3, &[1, 1, 2, 2], 2);
    server.receive(2, append_entries(2, (4, 2), &[], 2));
    server.receive(2, install_snapshot(2, snapshot(3, 2, 112)));
    assert_eq!(server.effects()[3], "restore 3@2:112");
    assert_eq!((snapshot_index_and_terms(&server), server.node.commit_index()), ((3, vec![2]), 3));
}

#[test]
fn a_snapshot_that_arrives_twice_is_installed_once() {
    let mut server = TestServer::with_log_and_term(3, &[], 2);
    server.receive(2, install_snapshot(2, snapshot(3, 2, 112)));
    server.receive(2, install_snapshot(2, snapshot(3, 2, 112)));
    assert_eq!(server.effects(), ["set election (HeardLeader)", "-> n2 Accepted@2 match=3"]);
}

#[test]
fn follower_persists_a_new_term_before_acking_an_outdated_snapshot() {
    let mut server = follower_with_snapshot(&[]);
    server.receive(2, install_snapshot(10, snapshot(2, 1, 11)));
    assert_eq!(server.effects()[1..], ["write term=10 vote=-", "sync", "-> n2 Accepted@10 match=2"]);
}

#[test]
fn snapshot_from_stale_term_is_rejected_without_timer_reset() {
    let mut server = TestServer::with_log_and_term(3, &[1], 5);
    server.receive(2, install_snapshot(4, snapshot(3, 2, 112)));
    assert_eq!(server.effects(), ["-> n2 Rejected@5 prev=3 conflict=2@-"]);
    assert_eq!(snapshot_index_and_terms(&server), (0, vec![1]));
}

#[test]
fn candidate_steps_down_on_snapshot_from_leader_of_its_term() {
    let mut server = TestServer::candidate(3, &[1]);
    server.receive(2, install_snapshot(2, snapshot(3, 1, 111)));
    assert_eq!((server.node.role(), server.node.leader_hint()), (Role::Follower, Some(node_id(2))));
    assert_eq!(server.node.voted_for(), Some(node_id(1)), "the vote of this term is not forgotten");
}

#[test]
fn a_leader_ignores_a_snapshot_of_its_own_term() {
    let mut leader = leader_with_snapshot();
    leader.receive(2, install_snapshot(3, snapshot(9, 3, 9)));
    assert_eq!(leader.effects(), [""; 0]);
    assert_eq!((leader.node.role(), snapshot_index_and_terms(&leader)), (Role::Leader, (4, vec![])));
}

#[test]
fn new_leader_can_send_a_snapshot_that_it_installed() {
    let mut server = TestServer::with_log_and_term(3, &[], 2);
    server.receive(2, install_snapshot(2, snapshot(3, 2, 112)));
    server.election_timeout();
    server.receive(2, vote_reply(3, true));
    assert_eq!(server.sent_messages()[0], "-> n2 AppendEntries@3 prev=3@2 [3] commit=3");
    server.receive(3, append_rejected(3, 3, 1, None));
    assert_eq!(server.sent_messages(), ["-> n3 InstallSnapshot@3 3@2:112"]);
}

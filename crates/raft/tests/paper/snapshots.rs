//! Log compaction and InstallSnapshot (§7, figure 13).

use whitewater_raft::{Config, Entry, HardState, Index, Mode, Role, Rules, Snapshot, Stored, Term};

use crate::common::{
    Command, Server, accepted, append, config, install_snapshot, n, no_ops, rejected, request_vote, snapshot,
    vote_reply,
};

/// Starts n1 of three nodes in the given term. It takes a snapshot every `snapshot_every` entries.
fn compacting_follower(snapshot_every: u64, terms: &[Term], current_term: Term) -> Server {
    let hard_state = HardState { current_term, voted_for: None };
    let stored = Stored { hard_state, entries: no_ops(terms), ..Stored::default() };
    Server::start(Config { snapshot_every, ..config(1, 3) }, Rules::PAPER, stored)
}

/// Starts n1 of three nodes in term 9, with a snapshot of no-ops of terms 1, 1 and 2.
fn follower_with_snapshot(terms: &[Term]) -> Server {
    let hard_state = HardState { current_term: 9, voted_for: None };
    let stored = Stored { hard_state, snapshot: snapshot(3, 2, 112), entries: no_ops(terms) };
    Server::start(config(1, 3), Rules::PAPER, stored)
}

/// Starts n1 as leader of three nodes in term 3. Its snapshot covers entries of terms 1, 1 and 2
/// and its own no-op. n2 has all four.
fn leader_with_snapshot() -> Server {
    let mut leader = compacting_follower(4, &[1, 1, 2], 2);
    leader.timeout();
    leader.receive(2, vote_reply(3, true));
    leader.finish_sync();
    leader.receive(2, accepted(3, 4));
    assert_eq!((leader.node.role(), *leader.node.log().snapshot()), (Role::Leader, snapshot(4, 3, 1123)));
    leader
}

fn command(term: Term, command: &str) -> Entry<Command> {
    Entry { term, command: Some(command.to_owned()) }
}

/// The snapshot's last index, and the terms of the entries after it.
fn log_state(server: &Server) -> (Index, Vec<Term>) {
    (server.node.log().snapshot().last_index, server.log_terms())
}

// Taking a snapshot.

#[test]
fn snapshot_is_taken_when_applied_entries_reach_threshold() {
    let mut server = compacting_follower(3, &[1, 1, 2, 2], 2);
    server.receive(2, append(2, (4, 2), &[], 2));
    assert_eq!(
        server.effects(),
        ["set election (HeardLeader)", "apply 1 1", "apply 2 1", "-> n2 Accepted@2 match=4"]
    );
    server.receive(2, append(2, (4, 2), &[], 3));
    let expected = [
        "set election (HeardLeader)",
        "apply 3 2",
        "-> n2 Accepted@2 match=4",
        "snapshot 112",
        "write snapshot=3@2:112",
    ];
    assert_eq!(server.effects(), expected);
    assert_eq!(log_state(&server), (3, vec![2]));
}

#[test]
fn snapshot_threshold_counts_from_previous_snapshot() {
    let mut server = compacting_follower(2, &[1, 1, 1, 1, 1], 1);
    for (leader_commit, snapshot_index) in [(1, 0), (2, 2), (3, 2), (5, 5)] {
        server.receive(2, append(1, (5, 1), &[], leader_commit));
        assert_eq!(server.node.log().snapshot().last_index, snapshot_index, "commit {leader_commit}");
    }
    assert_eq!((server.node.log().last_index(), server.node.log().last_term()), (5, 1));
}

#[test]
fn explicit_compaction_snapshots_all_applied_entries() {
    let mut server = compacting_follower(50, &[1, 1, 2, 2], 2);
    server.compact();
    assert!(server.effects().is_empty(), "it has applied nothing");
    server.receive(2, append(2, (4, 2), &[], 3));
    server.compact();
    assert_eq!(server.effects(), ["snapshot 112", "write snapshot=3@2:112"]);
    assert_eq!(log_state(&server), (3, vec![2]));
    server.compact();
    assert!(server.effects().is_empty(), "there is nothing new");
}

#[test]
fn no_snapshot_is_taken_when_compaction_is_disabled() {
    let mut server = Server::with_log(3, &[1; 50]);
    server.receive(2, append(1, (50, 1), &[], 50));
    assert_eq!(log_state(&server), (0, vec![1; 50]));
}

#[test]
fn entries_are_written_before_the_snapshot_that_covers_them() {
    let mut server = compacting_follower(2, &[1], 1);
    server.receive(2, append(1, (1, 1), &[command(1, "x"), command(1, "y")], 2));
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
    assert_eq!(log_state(&server), (2, vec![1]));
}

#[test]
fn crash_before_local_snapshot_is_synced_keeps_the_entries() {
    let mut server = compacting_follower(2, &[1, 1, 2], 2);
    server.receive(2, append(2, (3, 2), &[], 3));
    assert_eq!(server.effects().last().unwrap(), "write snapshot=3@2:112");
    let mut disk = server.sink.disk.clone();
    disk.crash(0);
    assert_eq!((disk.durable.snapshot, disk.durable.entries), (Snapshot::default(), no_ops(&[1, 1, 2])));
    server.sink.disk.crash(1);
    assert_eq!(
        (server.sink.disk.durable.snapshot, server.sink.disk.durable.entries),
        (snapshot(3, 2, 112), vec![])
    );
}

#[test]
fn leader_snapshots_after_commit_by_ack_or_by_local_sync() {
    let mut leader = compacting_follower(1, &[], 0);
    leader.timeout();
    leader.receive(2, vote_reply(1, true));
    leader.receive(2, accepted(1, 1));
    assert_eq!(leader.effects(), [""; 0], "one durable copy of three");
    leader.finish_sync();
    assert_eq!(leader.effects(), ["apply 1 1", "snapshot 1", "write snapshot=1@1:1"]);
    leader.request("x").unwrap();
    leader.finish_sync();
    leader.receive(2, accepted(1, 2));
    assert_eq!(leader.effects()[..2], ["apply 2 1:x", "reply 2 x"]);
    assert_eq!(log_state(&leader), (2, vec![]));
}

#[test]
#[should_panic(expected = "a log must hold 1 applied entry, not 0")]
fn snapshot_threshold_of_zero_panics() {
    compacting_follower(0, &[], 0);
}

// Elections and appends after compaction.

#[test]
fn voter_compares_candidate_log_with_last_snapshot_entry() {
    for (last_index, last_term, granted) in
        [(3, 2, true), (4, 2, true), (1, 3, true), (2, 2, false), (9, 1, false)]
    {
        let mut server = follower_with_snapshot(&[]);
        server.receive(2, request_vote(10, last_index, last_term));
        assert_eq!(server.node.voted_for() == Some(n(2)), granted, "{last_index}@{last_term}");
    }
}

#[test]
fn request_vote_carries_last_snapshot_entry_if_log_is_empty() {
    let mut server = follower_with_snapshot(&[]);
    server.timeout();
    assert_eq!(server.sent()[0], "-> n2 RequestVote@10 last=3@2");
}

#[test]
fn an_append_right_after_the_snapshot_is_checked_against_its_last_term() {
    let mut server = follower_with_snapshot(&[]);
    server.receive(2, append(9, (3, 2), &no_ops(&[9]), 0));
    assert_eq!(
        (log_state(&server), server.sent()),
        ((3, vec![9]), vec!["-> n2 Accepted@9 match=4".to_owned()])
    );
    let mut server = follower_with_snapshot(&[2]);
    server.receive(2, append(9, (3, 1), &no_ops(&[9]), 0));
    assert_eq!((log_state(&server), server.sent().len()), ((3, vec![2]), 1));
    assert!(server.sent()[0].starts_with("-> n2 Rejected@9 prev=3"));
}

#[test]
fn an_append_that_the_snapshot_covers_is_accepted_and_changes_nothing() {
    for (prev, new_terms, match_index) in [((0, 0), vec![], 0), ((0, 0), vec![1, 1], 2), ((2, 1), vec![2], 3)]
    {
        let mut server = follower_with_snapshot(&[5]);
        server.receive(2, append(9, prev, &no_ops(&new_terms), 1));
        let expected =
            ["set election (HeardLeader)".to_owned(), format!("-> n2 Accepted@9 match={match_index}")];
        assert_eq!(server.effects(), expected, "prev {prev:?}, {new_terms:?}");
        assert_eq!((log_state(&server), server.node.commit_index()), ((3, vec![5]), 3));
    }
}

#[test]
fn append_overlapping_snapshot_writes_only_the_remainder() {
    for (existing, prev, new_terms, expected_write) in [
        (vec![], (0, 0), vec![1, 1, 2, 9], "write log[4..]=[9]"),
        (vec![], (2, 1), vec![2, 8, 9], "write log[4..]=[8 9]"),
        (vec![5], (1, 1), vec![1, 2, 5, 9], "write log[5..]=[9]"),
        (vec![5, 5], (1, 1), vec![1, 2, 9], "write log[4..]=[9]"),
    ] {
        let mut server = follower_with_snapshot(&existing);
        server.receive(2, append(9, prev, &no_ops(&new_terms), 0));
        let match_index = prev.0 + new_terms.len() as Index;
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
    assert_eq!((log_state(&server), server.node.durable_index()), ((3, vec![2, 3]), 5));
}

#[test]
fn a_server_without_a_snapshot_restores_nothing() {
    assert_eq!(Server::with_log(3, &[1]).effects(), ["set election (Started)"]);
}

#[test]
fn entries_after_restored_snapshot_are_applied_once_committed() {
    let mut server = follower_with_snapshot(&[2, 3]);
    server.receive(2, append(9, (5, 3), &[], 5));
    assert_eq!(server.effects()[1..3], ["apply 4 2", "apply 5 3"]);
}

// A leader sends its snapshot.

#[test]
fn follower_that_needs_compacted_entry_is_sent_snapshot() {
    let mut leader = leader_with_snapshot();
    leader.receive(3, rejected(3, 3, 1, None));
    assert_eq!(leader.sent(), ["-> n3 InstallSnapshot@3 4@3:1123"]);
    leader.heartbeat();
    assert_eq!(leader.sent()[1], "-> n3 InstallSnapshot@3 4@3:1123", "a heartbeat repeats it");
}

#[test]
fn a_follower_that_needs_the_first_entry_after_the_snapshot_is_sent_entries() {
    let mut leader = leader_with_snapshot();
    leader.request("x").unwrap();
    leader.receive(3, rejected(3, 3, 1, None));
    leader.receive(3, accepted(3, 4));
    assert_eq!(leader.sent(), ["-> n3 AppendEntries@3 prev=4@3 [3:x] commit=4"]);
}

#[test]
fn replication_resumes_after_snapshot_is_accepted() {
    let mut leader = leader_with_snapshot();
    leader.receive(3, rejected(3, 3, 1, None));
    leader.receive(3, accepted(3, 4));
    assert_eq!(leader.effects(), [""; 0], "there is nothing behind it");
    let progress = leader.node.progress(n(3)).unwrap();
    assert_eq!((progress.match_index, progress.next_index, progress.mode), (4, 5, Mode::Replicate));
    leader.request("x").unwrap();
    assert_eq!(leader.sent()[1], "-> n3 AppendEntries@3 prev=4@3 [3:x] commit=4");
}

#[test]
fn lagging_follower_is_sent_snapshot_and_next_index_skips_past_it() {
    let mut leader = leader_with_snapshot();
    leader.receive(3, accepted(3, 3));
    leader.heartbeat();
    assert_eq!(leader.sent()[1], "-> n3 InstallSnapshot@3 4@3:1123", "n3 has not acknowledged index 4");
    assert_eq!(leader.node.progress(n(3)).unwrap().next_index, 5);
}

#[test]
fn snapshot_ack_counts_only_for_the_entries_it_covers() {
    let mut leader = leader_with_snapshot();
    leader.request("x").unwrap();
    leader.finish_sync();
    leader.receive(3, accepted(3, 4));
    assert_eq!(leader.node.commit_index(), 4);
    leader.receive(3, accepted(3, 5));
    assert_eq!(leader.node.commit_index(), 5);
}

// A follower installs a snapshot.

#[test]
fn follower_writes_syncs_restores_and_then_acks_snapshot() {
    let mut server = Server::at_term(3, &[1], 1);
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
    assert_eq!((log_state(&server), server.node.durable_index()), ((3, vec![]), 3));
    assert_eq!(server.node.leader_hint(), Some(n(2)));
}

#[test]
fn install_keeps_log_suffix_if_last_snapshot_entry_matches() {
    let mut server = Server::at_term(3, &[1, 1, 2, 2, 3], 9);
    server.receive(2, install_snapshot(9, snapshot(3, 2, 112)));
    assert_eq!(server.effects()[1..3], ["write snapshot=3@2:112", "sync"], "no entry is cut from the disk");
    assert_eq!((log_state(&server), server.node.durable_index()), ((3, vec![2, 3]), 5));
    server.receive(2, append(9, (5, 3), &[], 5));
    assert_eq!(server.effects()[1..3], ["apply 4 2", "apply 5 3"]);
}

#[test]
fn install_discards_log_if_last_snapshot_entry_does_not_match() {
    for terms in [vec![1, 1, 1, 1, 1], vec![1, 1, 3, 3], vec![1, 1], vec![]] {
        let mut server = Server::at_term(3, &terms, 9);
        server.receive(2, install_snapshot(9, snapshot(3, 2, 112)));
        assert_eq!(server.effects()[1], "write snapshot=3@2:112 log[4..]=[]", "{terms:?}");
        assert_eq!((log_state(&server), server.node.durable_index()), ((3, vec![]), 3), "{terms:?}");
    }
}

#[test]
fn an_old_snapshot_changes_nothing_and_is_acknowledged() {
    for last_index in [1, 2, 3] {
        let mut server = Server::at_term(3, &[1, 1, 2, 2], 2);
        server.receive(2, append(2, (4, 2), &[], 3));
        server.receive(2, install_snapshot(2, snapshot(last_index, 1, 7)));
        let expected =
            ["set election (HeardLeader)".to_owned(), format!("-> n2 Accepted@2 match={last_index}")];
        assert_eq!(server.effects(), expected);
        assert_eq!((log_state(&server), server.node.last_applied()), ((0, vec![1, 1, 2, 2]), 3));
    }
}

#[test]
fn snapshot_beyond_commit_index_is_installed_even_if_log_has_it() {
    let mut server = Server::at_term(3, &[1, 1, 2, 2], 2);
    server.receive(2, append(2, (4, 2), &[], 2));
    server.receive(2, install_snapshot(2, snapshot(3, 2, 112)));
    assert_eq!(server.effects()[3], "restore 3@2:112");
    assert_eq!((log_state(&server), server.node.commit_index()), ((3, vec![2]), 3));
}

#[test]
fn a_snapshot_that_arrives_twice_is_installed_once() {
    let mut server = Server::at_term(3, &[], 2);
    server.receive(2, install_snapshot(2, snapshot(3, 2, 112)));
    server.receive(2, install_snapshot(2, snapshot(3, 2, 112)));
    assert_eq!(server.effects(), ["set election (HeardLeader)", "-> n2 Accepted@2 match=3"]);
}

#[test]
fn stale_snapshot_in_new_term_is_acked_after_term_is_durable() {
    let mut server = follower_with_snapshot(&[]);
    server.receive(2, install_snapshot(10, snapshot(2, 1, 11)));
    assert_eq!(server.effects()[1..], ["write term=10 vote=-", "sync", "-> n2 Accepted@10 match=2"]);
}

#[test]
fn snapshot_from_stale_term_is_rejected_without_timer_reset() {
    let mut server = Server::at_term(3, &[1], 5);
    server.receive(2, install_snapshot(4, snapshot(3, 2, 112)));
    assert_eq!(server.effects(), ["-> n2 Rejected@5 prev=3 conflict=2@-"]);
    assert_eq!(log_state(&server), (0, vec![1]));
}

#[test]
fn candidate_steps_down_on_snapshot_from_leader_of_its_term() {
    let mut server = Server::candidate(3, &[1]);
    server.receive(2, install_snapshot(2, snapshot(3, 1, 111)));
    assert_eq!((server.node.role(), server.node.leader_hint()), (Role::Follower, Some(n(2))));
    assert_eq!(server.node.voted_for(), Some(n(1)), "the vote of this term is not forgotten");
}

#[test]
fn a_leader_ignores_a_snapshot_of_its_own_term() {
    let mut leader = leader_with_snapshot();
    leader.receive(2, install_snapshot(3, snapshot(9, 3, 9)));
    assert_eq!(leader.effects(), [""; 0]);
    assert_eq!((leader.node.role(), log_state(&leader)), (Role::Leader, (4, vec![])));
}

#[test]
fn new_leader_can_send_a_snapshot_that_it_installed() {
    let mut server = Server::at_term(3, &[], 2);
    server.receive(2, install_snapshot(2, snapshot(3, 2, 112)));
    server.timeout();
    server.receive(2, vote_reply(3, true));
    assert_eq!(server.sent()[0], "-> n2 AppendEntries@3 prev=3@2 [3] commit=3");
    server.receive(3, rejected(3, 3, 1, None));
    assert_eq!(server.sent(), ["-> n3 InstallSnapshot@3 3@2:112"]);
}

//! Tests when entries commit: figure 2's rules for commitIndex, §5.3 and §5.4.2.

use crate::common::{TestServer, append_accepted, append_entries, no_ops, node_id};

#[test]
fn entry_commits_once_replicated_on_a_majority() {
    for (voter_count, ack_count, is_committed) in [
        (1, 0, true),
        (2, 0, false),
        (2, 1, true),
        (3, 1, true),
        (4, 1, false),
        (4, 2, true),
        (5, 1, false),
        (5, 2, true),
    ] {
        let mut leader = TestServer::leader(voter_count, &[]);
        for peer in 2..2 + ack_count {
            leader.receive(peer, append_accepted(1, 1));
        }
        let expected = u64::from(is_committed);
        assert_eq!(leader.node.commit_index(), expected, "{ack_count} of {voter_count}");
    }
}

#[test]
fn duplicate_append_ack_counts_once_towards_commit() {
    let mut leader = TestServer::leader(5, &[]);
    leader.receive(2, append_accepted(1, 1));
    leader.receive(2, append_accepted(1, 1));
    assert_eq!(leader.node.commit_index(), 0);
}

#[test]
fn a_committed_entry_is_applied_and_its_client_answered() {
    let mut leader = TestServer::leader(3, &[]);
    leader.receive(2, append_accepted(1, 1));
    assert_eq!(leader.effects(), ["apply 1 1"]);
    leader.propose("x").unwrap();
    leader.finish_sync();
    leader.receive(2, append_accepted(1, 2));
    assert_eq!(leader.effects(), ["apply 2 1:x", "reply 2 x"]);
}

#[test]
fn committing_an_entry_commits_all_preceding_entries() {
    let mut leader = TestServer::leader(3, &[1, 1, 2]);
    leader.receive(2, append_accepted(3, 4));
    assert_eq!(leader.effects(), ["apply 1 1", "apply 2 1", "apply 3 2", "apply 4 3"]);
}

#[test]
fn entries_of_earlier_terms_are_not_committed_by_counting_replicas() {
    let mut leader = TestServer::leader(3, &[1, 1, 2]);
    for peer in [2, 3] {
        leader.receive(peer, append_accepted(3, 3));
        assert_eq!(leader.node.commit_index(), 0, "everybody holds index 3, but it is of term 2");
    }
    leader.receive(2, append_accepted(3, 4));
    assert_eq!(leader.node.commit_index(), 4);
}

#[test]
fn leader_does_not_reply_to_clients_of_earlier_leaders() {
    let mut server = TestServer::with_log(3, &[]);
    let entry = whitewater_raft::Entry { term: 1, command: Some("old".to_owned()) };
    server.receive(2, append_entries(1, (0, 0), &[entry], 0));
    server.election_timeout();
    server.receive(3, crate::common::vote_reply(2, true));
    server.finish_sync();
    server.receive(3, append_accepted(2, 2));
    assert_eq!(server.effects(), ["apply 1 1:old", "apply 2 2"]);
}

#[test]
fn follower_applies_committed_entries_without_replying_to_client() {
    let mut server = TestServer::with_log(3, &[]);
    let entries = [whitewater_raft::Entry { term: 1, command: Some("x".to_owned()) }];
    server.receive(2, append_entries(1, (0, 0), &entries, 0));
    assert_eq!(server.node.commit_index(), 0);
    server.receive(2, append_entries(1, (1, 1), &[], 1));
    assert_eq!(server.effects(), ["set election (HeardLeader)", "apply 1 1:x", "-> n2 Accepted@1 match=1"]);
}

#[test]
fn follower_commit_index_is_capped_at_last_new_entry() {
    for (prev_entry, new_terms, leader_commit, expected) in [
        ((2, 1), vec![], 9, 2),
        ((1, 1), vec![1], 9, 2),
        ((0, 0), vec![], 9, 0),
        ((4, 1), vec![9], 9, 5),
        ((4, 1), vec![9], 3, 3),
        ((4, 1), vec![9, 9], 6, 6),
    ] {
        let mut server = TestServer::with_log_and_term(3, &[1, 1, 1, 1], 9);
        server.receive(2, append_entries(9, prev_entry, &no_ops(&new_terms), leader_commit));
        assert_eq!(
            server.node.commit_index(),
            expected,
            "prev {prev_entry:?}, {new_terms:?}, leader {leader_commit}"
        );
        assert_eq!(server.node.last_applied(), expected);
    }
}

#[test]
fn lower_leader_commit_does_not_lower_commit_index() {
    let mut server = TestServer::with_log_and_term(3, &[1, 1, 1], 2);
    server.receive(2, append_entries(2, (3, 1), &[], 3));
    server.receive(2, append_entries(2, (3, 1), &[], 1));
    assert_eq!((server.node.commit_index(), server.node.last_applied()), (3, 3));
}

#[test]
fn rejected_append_does_not_advance_commit_index() {
    let mut server = TestServer::with_log_and_term(3, &[1, 1, 1], 2);
    server.receive(2, append_entries(2, (3, 2), &[], 3));
    assert_eq!(server.node.commit_index(), 0);
}

#[test]
fn commit_index_follows_majority_not_highest_ack() {
    let mut leader = TestServer::leader(5, &[]);
    for command in ["a", "b", "c"] {
        leader.propose(command).unwrap();
        leader.finish_sync();
    }
    leader.receive(2, append_accepted(1, 4));
    leader.receive(3, append_accepted(1, 2));
    assert_eq!(leader.node.commit_index(), 2);
    leader.receive(4, append_accepted(1, 3));
    assert_eq!(leader.node.commit_index(), 3);
}

#[test]
fn the_leaders_heartbeat_carries_its_commit_index() {
    let mut leader = TestServer::leader(3, &[]);
    leader.receive(2, append_accepted(1, 1));
    leader.heartbeat_timeout();
    assert_eq!(leader.sent_messages()[0], "-> n2 AppendEntries@1 prev=1@1 [] commit=1");
    assert_eq!(leader.node.progress(node_id(2)).unwrap().match_index, 1);
}

#[test]
fn single_node_cluster_commits_once_entry_is_durable() {
    let mut server = TestServer::with_log(1, &[]);
    server.election_timeout();
    assert_eq!(server.node.commit_index(), 0);
    server.finish_sync();
    assert_eq!(server.effects(), ["apply 1 1"]);
    assert_eq!(server.propose("x"), Ok(2));
    server.finish_sync();
    assert_eq!(server.effects(), ["apply 2 1:x", "reply 2 x"]);
}

//! Tests that invalid messages, faulty `Rules` overrides and invalid configurations do not corrupt
//! a node's state.

use whitewater_raft::{BackUp, Config, Index, NodeId, Role, Rules, Stored, Term};

use crate::common::{
    Command, TestServer, append_accepted, append_entries, append_rejected, install_snapshot, no_ops, node_id,
    request_vote, snapshot, vote_reply,
};

const HUGE_INDEX: Index = Index::MAX;
const HUGE_TERM: Term = 1 << 60;

#[test]
fn messages_from_unknown_nodes_are_ignored() {
    let mut server = TestServer::candidate(3, &[1]);
    let install_message = install_snapshot(HUGE_TERM, snapshot(9, 9, 9));
    for message in [
        vote_reply(HUGE_TERM, true),
        request_vote(HUGE_TERM, 9, 9),
        append_entries(HUGE_TERM, (0, 0), &[], 0),
        append_accepted(2, 1),
        install_message,
    ] {
        server.receive(9, message);
        assert!(server.effects().is_empty());
    }
    assert_eq!((server.node.role(), server.node.current_term()), (Role::Candidate, 2));
}

#[test]
fn messages_from_self_are_ignored() {
    let mut server = TestServer::candidate(3, &[1]);
    server.receive(1, vote_reply(2, true));
    server.receive(1, append_entries(2, (0, 0), &no_ops(&[2]), 1));
    server.receive(1, install_snapshot(2, snapshot(9, 2, 9)));
    assert_eq!((server.node.role(), server.log_terms()), (Role::Candidate, vec![1]));
}

#[test]
fn append_past_end_of_log_leaves_no_gap() {
    for prev_entry in [(2, 1), (3, 0), (HUGE_INDEX, 1), (HUGE_INDEX - 1, 0)] {
        let mut server = TestServer::with_log(3, &[1]);
        server.receive(2, append_entries(1, prev_entry, &no_ops(&[1, 1]), HUGE_INDEX));
        assert_eq!((server.log_terms(), server.node.commit_index()), (vec![1], 0));
    }
}

/// The test overrides `Rules` to skip the AppendEntries consistency check. The node must still
/// reject entries that would leave a gap in its log.
#[test]
fn log_has_no_gap_even_without_consistency_check() {
    let stored_state = Stored { entries: no_ops(&[1]), ..Stored::default() };
    let rules = Rules::<Command> { previous_matches: |_| true, ..Rules::PAPER };
    let mut server = TestServer::start(crate::common::config(1, 3), rules, stored_state);
    server.receive(2, append_entries(1, (5, 1), &no_ops(&[1]), 0));
    assert_eq!(server.sent_messages(), ["-> n2 Rejected@1 prev=5 conflict=2@-"]);
    server.receive(2, append_entries(1, (1, 7), &no_ops(&[1]), 0));
    assert_eq!(server.sent_messages(), ["-> n2 Accepted@1 match=2"]);
}

/// A correct leader never truncates its log. If a `Rules` override makes the leader do so, the
/// durable index must drop accordingly.
#[test]
fn truncating_leader_log_lowers_durable_index() {
    let stored_state = Stored { entries: no_ops(&[0, 0, 0]), ..Stored::default() };
    let rules = Rules { back_up: |_| BackUp { next_index: 1, cut_log_to: Some(1) }, ..Rules::PAPER };
    let mut server = TestServer::start(crate::common::config(1, 3), rules, stored_state);
    server.election_timeout();
    server.receive(2, vote_reply(1, true));
    server.receive(2, append_rejected(1, 3, 1, None));
    assert_eq!(server.effects()[..2], ["write log[2..]=[]", "sync_async 1"]);
    assert_eq!((server.log_terms(), server.node.durable_index()), (vec![0], 1));
    assert!(server.finish_sync(), "the no-op at 4 was written, and cut");
    assert_eq!(server.node.durable_index(), 1);
}

#[test]
fn an_acknowledgement_of_entries_that_do_not_exist_is_ignored() {
    for index in [3, HUGE_INDEX] {
        let mut leader = TestServer::leader(3, &[1]);
        leader.receive(2, append_accepted(2, index));
        assert!(leader.effects().is_empty());
        assert_eq!(
            (leader.node.commit_index(), leader.node.progress(node_id(2)).unwrap().match_index),
            (0, 0)
        );
    }
}

#[test]
fn malformed_append_rejection_keeps_next_index_within_log() {
    for prev_log_index in [0, 1, 2, HUGE_INDEX] {
        for conflict_index in [0, 1, 5, HUGE_INDEX] {
            for conflict_term in [None, Some(0), Some(1), Some(HUGE_TERM)] {
                let mut leader = TestServer::leader(3, &[1, 1]);
                leader.receive(2, append_rejected(2, prev_log_index, conflict_index, conflict_term));
                let progress = *leader.node.progress(node_id(2)).unwrap();
                assert!(
                    (1..=4).contains(&progress.next_index),
                    "{prev_log_index} {conflict_index} {conflict_term:?}: {progress:?}"
                );
                leader.heartbeat_timeout();
                assert_eq!(leader.sent_messages().len(), 2);
            }
        }
    }
}

#[test]
fn unsolicited_fsync_completion_has_no_effect() {
    let mut server = TestServer::with_log(3, &[1]);
    server.step(|node, sink| node.durable(1, sink));
    assert!(server.effects().is_empty());
    assert_eq!(server.node.durable_index(), 1);
}

#[test]
#[should_panic(expected = "n4 is not among the voters [NodeId(0), NodeId(1), NodeId(2)]")]
fn starting_a_node_that_is_not_a_voter_panics() {
    let config = Config { id: node_id(4), ..crate::common::config(1, 3) };
    let _ = TestServer::start(config, Rules::PAPER, Stored::default());
}

#[test]
fn voter_list_may_be_unsorted_and_contain_duplicates() {
    let voters = vec![NodeId(2), NodeId(0), NodeId(1), NodeId(0)];
    let config = Config { voters, ..crate::common::config(1, 3) };
    let mut server = TestServer::start(config, Rules::PAPER, Stored::default());
    server.election_timeout();
    assert_eq!(server.sent_messages(), ["-> n2 RequestVote@1 last=0@0", "-> n3 RequestVote@1 last=0@0"]);
    server.receive(3, vote_reply(1, true));
    assert_eq!(server.node.role(), Role::Leader);
}

/// A node enables its invariant checks only under `Rules::PAPER`, which it recognises by comparing
/// function pointers. That comparison must also work when the rules come from another crate.
#[test]
#[cfg(debug_assertions)]
fn invariant_checks_are_enabled_for_unmodified_raft_rules() {
    let leader = TestServer::leader(3, &[1]);
    assert!(format!("{:?}", leader.node).contains("InvariantChecker { is_enabled: true"));
}

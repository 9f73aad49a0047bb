//! Invalid messages, rules and configurations must not corrupt a node's state.

use whitewater_raft::{BackUp, Config, Index, NodeId, Role, Rules, Stored, Term};

use crate::common::{
    Command, Server, accepted, append, install_snapshot, n, no_ops, rejected, request_vote, snapshot,
    vote_reply,
};

const HUGE_INDEX: Index = Index::MAX;
const HUGE_TERM: Term = 1 << 60;

#[test]
fn messages_from_unknown_nodes_are_ignored() {
    let mut server = Server::candidate(3, &[1]);
    let install_message = install_snapshot(HUGE_TERM, snapshot(9, 9, 9));
    for message in [
        vote_reply(HUGE_TERM, true),
        request_vote(HUGE_TERM, 9, 9),
        append(HUGE_TERM, (0, 0), &[], 0),
        accepted(2, 1),
        install_message,
    ] {
        server.receive(9, message);
        assert!(server.effects().is_empty());
    }
    assert_eq!((server.node.role(), server.node.current_term()), (Role::Candidate, 2));
}

#[test]
fn messages_from_self_are_ignored() {
    let mut server = Server::candidate(3, &[1]);
    server.receive(1, vote_reply(2, true));
    server.receive(1, append(2, (0, 0), &no_ops(&[2]), 1));
    server.receive(1, install_snapshot(2, snapshot(9, 2, 9)));
    assert_eq!((server.node.role(), server.log_terms()), (Role::Candidate, vec![1]));
}

#[test]
fn append_past_end_of_log_leaves_no_gap() {
    for prev in [(2, 1), (3, 0), (HUGE_INDEX, 1), (HUGE_INDEX - 1, 0)] {
        let mut server = Server::with_log(3, &[1]);
        server.receive(2, append(1, prev, &no_ops(&[1, 1]), HUGE_INDEX));
        assert_eq!((server.log_terms(), server.node.commit_index()), (vec![1], 0));
    }
}

/// These rules skip the log consistency check. The node itself still keeps its log free of gaps.
#[test]
fn log_has_no_gap_even_without_consistency_check() {
    let stored = Stored { entries: no_ops(&[1]), ..Stored::default() };
    let rules = Rules::<Command> { previous_matches: |_| true, ..Rules::PAPER };
    let mut server = Server::start(crate::common::config(1, 3), rules, stored);
    server.receive(2, append(1, (5, 1), &no_ops(&[1]), 0));
    assert_eq!(server.sent(), ["-> n2 Rejected@1 prev=5 conflict=2@-"]);
    server.receive(2, append(1, (1, 7), &no_ops(&[1]), 0));
    assert_eq!(server.sent(), ["-> n2 Accepted@1 match=2"]);
}

/// The paper's rules never truncate a leader's log. If custom rules do, the durable index must
/// stay correct.
#[test]
fn truncating_leader_log_lowers_durable_index() {
    let stored = Stored { entries: no_ops(&[0, 0, 0]), ..Stored::default() };
    let rules = Rules { back_up: |_| BackUp { next_index: 1, cut_log_to: Some(1) }, ..Rules::PAPER };
    let mut server = Server::start(crate::common::config(1, 3), rules, stored);
    server.timeout();
    server.receive(2, vote_reply(1, true));
    server.receive(2, rejected(1, 3, 1, None));
    assert_eq!(server.effects()[..2], ["write log[2..]=[]", "sync_async 1"]);
    assert_eq!((server.log_terms(), server.node.durable_index()), (vec![0], 1));
    assert!(server.finish_sync(), "the no-op at 4 was written, and cut");
    assert_eq!(server.node.durable_index(), 1);
}

#[test]
fn an_acknowledgement_of_entries_that_do_not_exist_is_ignored() {
    for index in [3, HUGE_INDEX] {
        let mut leader = Server::leader(3, &[1]);
        leader.receive(2, accepted(2, index));
        assert!(leader.effects().is_empty());
        assert_eq!((leader.node.commit_index(), leader.node.progress(n(2)).unwrap().match_index), (0, 0));
    }
}

#[test]
fn arbitrary_rejection_keeps_next_index_within_log() {
    for prev in [0, 1, 2, HUGE_INDEX] {
        for index in [0, 1, 5, HUGE_INDEX] {
            for term in [None, Some(0), Some(1), Some(HUGE_TERM)] {
                let mut leader = Server::leader(3, &[1, 1]);
                leader.receive(2, rejected(2, prev, index, term));
                let progress = *leader.node.progress(n(2)).unwrap();
                assert!((1..=4).contains(&progress.next_index), "{prev} {index} {term:?}: {progress:?}");
                leader.heartbeat();
                assert_eq!(leader.sent().len(), 2);
            }
        }
    }
}

#[test]
fn unsolicited_sync_completion_has_no_effect() {
    let mut server = Server::with_log(3, &[1]);
    server.step(|node, sink| node.durable(1, sink));
    assert!(server.effects().is_empty());
    assert_eq!(server.node.durable_index(), 1);
}

#[test]
#[should_panic(expected = "n4 is not among the voters [NodeId(0), NodeId(1), NodeId(2)]")]
fn starting_a_node_that_is_not_a_voter_panics() {
    let config = Config { id: n(4), ..crate::common::config(1, 3) };
    let _ = Server::start(config, Rules::PAPER, Stored::default());
}

#[test]
fn voter_list_may_be_unsorted_and_contain_duplicates() {
    let voters = vec![NodeId(2), NodeId(0), NodeId(1), NodeId(0)];
    let config = Config { voters, ..crate::common::config(1, 3) };
    let mut server = Server::start(config, Rules::PAPER, Stored::default());
    server.timeout();
    assert_eq!(server.sent(), ["-> n2 RequestVote@1 last=0@0", "-> n3 RequestVote@1 last=0@0"]);
    server.receive(3, vote_reply(1, true));
    assert_eq!(server.node.role(), Role::Leader);
}

/// The node recognises the paper's rules by function addresses, which must also work from another crate.
#[test]
#[cfg(debug_assertions)]
fn invariant_checks_are_on_under_the_papers_rules() {
    let leader = Server::leader(3, &[1]);
    assert!(format!("{:?}", leader.node).contains("Invariants { is_enabled: true"));
}

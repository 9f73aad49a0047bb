//! Bugs in raft-consensus 0.4.0, reproduced by sending single messages to its consensus module.

use raft_consensus::consensus::Consensus;
use raft_consensus::handler::CollectHandler;
use raft_consensus::message::{
    AppendEntriesRequest, AppendEntriesResponse, ConsensusTimeout, PeerMessage, RequestVoteResponse,
};
use raft_consensus::persistent_log::{Log, MemLog};
use raft_consensus::state_machine::ChannelStateMachine;
use raft_consensus::{Entry, LogIndex, ServerId, Term};
use std::sync::mpsc::Receiver;

struct TestServer {
    raft: Consensus<MemLog, ChannelStateMachine>,
    output_collector: CollectHandler,
    applied_commands: Receiver<Vec<u8>>,
}

impl TestServer {
    /// Creates node 1 of a three-node cluster, in term 1 and with `entry_count` log entries from term 1.
    fn with_entries(entry_count: u64) -> Self {
        let mut log = MemLog::new();
        log.set_current_term(Term(1)).expect("it is in memory");
        let entries = (1..=entry_count).map(|_| (Term(1), &b"x"[..]));
        log.append_entries(LogIndex(1), entries).expect("it is in memory");
        let (state_machine, applied_commands) = ChannelStateMachine::new();
        let raft = Consensus::new(ServerId(1), vec![ServerId(2), ServerId(3)], log, state_machine);
        Self {
            raft: raft.expect("the log can be read"),
            output_collector: CollectHandler::new(),
            applied_commands,
        }
    }

    /// Delivers a message from node 2 and returns the reply.
    fn receive(&mut self, message: impl Into<PeerMessage>) -> Option<PeerMessage> {
        self.output_collector.clear();
        self.raft
            .apply_peer_message(&mut self.output_collector, ServerId(2), message.into())
            .expect("it is valid");
        self.output_collector.peer_messages.get(&ServerId(2))?.first().cloned()
    }
}

fn append_entries_request(
    term: u64,
    prev_log_index: u64,
    entry_count: usize,
    leader_commit: u64,
) -> AppendEntriesRequest {
    AppendEntriesRequest {
        term: Term(term),
        prev_log_index: LogIndex(prev_log_index),
        prev_log_term: Term(u64::from(prev_log_index > 0)),
        leader_commit: LogIndex(leader_commit),
        entries: vec![Entry::new(Term(1), b"x".to_vec()); entry_count],
    }
}

fn success_reply(term: u64, match_index: u64) -> PeerMessage {
    AppendEntriesResponse::Success(Term(term), LogIndex(match_index)).into()
}

#[test]
fn leader_wrongly_commits_an_entry_from_an_earlier_term() {
    let mut server = TestServer::with_entries(1);
    server
        .raft
        .apply_timeout(&mut server.output_collector, ConsensusTimeout::Election)
        .expect("it can stand");
    server.receive(RequestVoteResponse::Granted(Term(2)));
    assert!(server.applied_commands.try_recv().is_err());
    server.receive(AppendEntriesResponse::Success(Term(2), LogIndex(1)));
    assert!(server.applied_commands.try_recv().is_ok(), "it has committed the entry of term 1 in term 2");
}

#[test]
fn heartbeat_does_not_advance_follower_commit_index() {
    let mut server = TestServer::with_entries(0);
    server.receive(append_entries_request(1, 0, 1, 0));
    assert_eq!(server.receive(append_entries_request(1, 1, 0, 1)), Some(success_reply(1, 1)));
    assert!(server.applied_commands.try_recv().is_err(), "the entry is committed, and it was not applied");
}

#[test]
fn follower_acknowledges_entries_never_matched_against_the_leader() {
    let mut server = TestServer::with_entries(3);
    assert_eq!(server.receive(append_entries_request(2, 0, 0, 0)), Some(success_reply(2, 3)));
}

#[test]
fn stale_append_entries_truncates_log_after_restart() {
    let mut server = TestServer::with_entries(3);
    assert_eq!(
        server.receive(append_entries_request(1, 0, 1, 0)),
        Some(success_reply(1, 1)),
        "two entries are gone"
    );
}

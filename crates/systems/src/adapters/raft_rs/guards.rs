//! Precautions that the library needs, although its documentation does not ask for them.
//!
//! Each avoids a finding of `reports/found/raft-rs.md`, which would otherwise hide new failures of its kind. The option
//! `guards` turns them on.

use crate::adapters::raft_rs::options::{DEFAULT_WINDOW, Options, SMALL_WINDOW};
use crate::adapters::raft_rs::translate::to_sim_id;
use crate::adapters::raft_rs::{SNAPSHOT_TIMEOUT_TICKS, Server};
use raft::eraftpb::{Message, MessageType};
use raft::{INVALID_INDEX, ProgressState, StateRole};

impl Options {
    /// The highest limit on messages in flight. If many small messages are reordered, each rejection resends them all.
    pub(super) fn max_window(&self) -> usize {
        let has_small_messages = self.entries_per_append.is_some_and(|count| count <= 4);
        if self.is.guards && has_small_messages { SMALL_WINDOW } else { DEFAULT_WINDOW }
    }
}

impl Server {
    /// Whether a leader takes no request and sends nothing yet. A sole voter leads before its term is durable.
    pub(super) fn awaits_durable_term(&self) -> bool {
        let raft = &self.node.raft;
        self.options.is.guards && raft.state == StateRole::Leader && self.pipeline.durable_term < raft.term
    }

    /// Whether a message is not sent. `batch_append` adds entries to an empty message that they do not follow.
    pub(super) fn withholds(&self, message: &Message) -> bool {
        self.options.is.guards
            && message.msg_type == MessageType::MsgAppend
            && message.entries.first().is_some_and(|entry| entry.index != message.index + 1)
    }

    /// Whether the node must not start an election. The library panics if it looks for entries that a snapshot has
    /// replaced, or wins with entries that are not durable.
    pub(super) fn refuses_election(&self) -> bool {
        let raft = &self.node.raft;
        let log = &self.node.raft.raft_log;
        let wins_at_once = || {
            let members = self.members();
            to_sim_id(raft.id).is_some_and(|node| members.voters | members.outgoing == node.bit())
        };
        self.options.is.guards
            && raft.state != StateRole::Leader
            && (log.applied < self.node.store().snapshot.last_index
                || log.persisted < log.last_index() && wins_at_once())
    }

    /// Whether a message that has arrived is treated as lost.
    pub(super) fn ignores(&mut self, message: &Message) -> bool {
        let kind = message.msg_type;
        self.options.is.guards
            && (kind == MessageType::MsgTimeoutNow && self.refuses_election()
                || kind == MessageType::MsgPropose && self.awaits_durable_term()
                // While a request is pending, the library replaces its log even with an older snapshot.
                || kind == MessageType::MsgSnapshot
                    && message.get_snapshot().get_metadata().index < self.node.raft.pending_request_snapshot
                // Replies to the first copy of a read would confirm the second.
                || kind == MessageType::MsgReadIndex && self.requests.is_duplicate_read(message))
    }

    /// Whether the node answers this vote request without regard to priorities. A refusal in term 0 panics, and one of a
    /// candidate with a later but shorter log can leave nobody electable.
    pub(super) fn distrusts_priority(&self, request: &Message) -> bool {
        let raft = &self.node.raft;
        self.options.is.guards && (raft.term == 0 || request.log_term > raft.raft_log.last_term())
    }

    /// Gives up requested snapshots after a while. The follower takes no entries meanwhile, so the leader may never commit
    /// the index that it asks for.
    pub(super) fn expire_snapshot_requests(&mut self) {
        if !self.options.is.guards || !self.tick_count.is_multiple_of(SNAPSHOT_TIMEOUT_TICKS) {
            return;
        }
        self.node.raft.pending_request_snapshot = INVALID_INDEX;
        for (_, progress) in self.node.raft.mut_prs().iter_mut() {
            if progress.state != ProgressState::Snapshot {
                progress.pending_request_snapshot = INVALID_INDEX;
            }
        }
    }
}

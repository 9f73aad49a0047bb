//! Owned Raft messages with their sender and recipient, for sending over a network.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::message::{Body, Extension, Message, Verdict};
use crate::service::snapshots::SnapshotChunk;
use crate::service::storage::{LogEntry, Payload};
use crate::types::{Index, NodeId, Snapshot, Term};

/// A message from one node to another. The network may lose, delay, reorder or duplicate it, but not change it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Envelope<C> {
    from: NodeId,
    to: NodeId,
    term: Term,
    content: OwnedBody<C>,
    /// The snapshot data, if the message is an InstallSnapshot or a chunk.
    pub(super) chunk: Option<Box<SnapshotChunk>>,
}

/// An owned version of [`Body`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
enum OwnedBody<C> {
    RequestVote {
        last_log_index: Index,
        last_log_term: Term,
    },
    RequestVoteReply {
        granted: bool,
    },
    AppendEntries {
        prev_log_index: Index,
        prev_log_term: Term,
        entries: Vec<LogEntry<C>>,
        leader_commit: Index,
    },
    AppendEntriesReply(Verdict),
    InstallSnapshot(Snapshot),
    Extension(Extension),
}

impl<C: Clone> Envelope<C> {
    pub(super) fn new(
        from: NodeId,
        to: NodeId,
        message: Message<'_, Payload<C>>,
        chunk: Option<Box<SnapshotChunk>>,
    ) -> Self {
        let content = match message.body {
            Body::RequestVote { last_log_index, last_log_term } => {
                OwnedBody::RequestVote { last_log_index, last_log_term }
            }
            Body::RequestVoteReply { granted } => OwnedBody::RequestVoteReply { granted },
            Body::AppendEntries { prev_log_index, prev_log_term, entries, leader_commit } => {
                OwnedBody::AppendEntries {
                    prev_log_index,
                    prev_log_term,
                    entries: entries.to_vec(),
                    leader_commit,
                }
            }
            Body::AppendEntriesReply(verdict) => OwnedBody::AppendEntriesReply(verdict),
            Body::InstallSnapshot(snapshot) => OwnedBody::InstallSnapshot(snapshot),
            Body::Extension(extension) => OwnedBody::Extension(extension),
        };
        Self { from, to, term: message.term, content, chunk }
    }
}

impl<C> Envelope<C> {
    /// The sender.
    #[must_use]
    pub fn from(&self) -> NodeId {
        self.from
    }

    /// The recipient of the message.
    #[must_use]
    pub fn to(&self) -> NodeId {
        self.to
    }

    /// The Raft message inside, for logging and metrics.
    #[must_use]
    pub fn message(&self) -> Message<'_, Payload<C>> {
        let body = match self.content {
            OwnedBody::RequestVote { last_log_index, last_log_term } => {
                Body::RequestVote { last_log_index, last_log_term }
            }
            OwnedBody::RequestVoteReply { granted } => Body::RequestVoteReply { granted },
            OwnedBody::AppendEntries { prev_log_index, prev_log_term, ref entries, leader_commit } => {
                Body::AppendEntries { prev_log_index, prev_log_term, entries, leader_commit }
            }
            OwnedBody::AppendEntriesReply(verdict) => Body::AppendEntriesReply(verdict),
            OwnedBody::InstallSnapshot(snapshot) => Body::InstallSnapshot(snapshot),
            OwnedBody::Extension(extension) => Body::Extension(extension),
        };
        Message { term: self.term, body }
    }
}

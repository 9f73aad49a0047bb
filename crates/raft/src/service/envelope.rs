//! Owned Raft messages with their sender and recipient, for sending over a network.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::message::{Body, Extension, Message, Verdict};
use crate::service::identity::cluster_id::ClusterId;
use crate::service::identity::stamp::Stamp;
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
    content: Content<C>,
    /// The snapshot data, if the message is an InstallSnapshot or a chunk.
    pub(super) chunk: Option<Box<SnapshotChunk>>,
}

/// An owned version of [`Body`], which can carry a stamp. Every message has one, but the serialized form
/// requires it to be the last variant and not a field of the envelope.
type Content<C> = OwnedBody<C, Box<(Stamp, OwnedBody<C, NoStamp>)>>;

/// Has no values, so that stamps cannot be nested.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
enum NoStamp {}

#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
enum OwnedBody<C, S> {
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
    Stamped(S),
}

impl<C: Clone, S> From<Body<'_, Payload<C>>> for OwnedBody<C, S> {
    fn from(body: Body<'_, Payload<C>>) -> Self {
        match body {
            Body::RequestVote { last_log_index, last_log_term } => {
                Self::RequestVote { last_log_index, last_log_term }
            }
            Body::RequestVoteReply { granted } => Self::RequestVoteReply { granted },
            Body::AppendEntries { prev_log_index, prev_log_term, entries, leader_commit } => {
                Self::AppendEntries {
                    prev_log_index,
                    prev_log_term,
                    entries: entries.to_vec(),
                    leader_commit,
                }
            }
            Body::AppendEntriesReply(verdict) => Self::AppendEntriesReply(verdict),
            Body::InstallSnapshot(snapshot) => Self::InstallSnapshot(snapshot),
            Body::Extension(extension) => Self::Extension(extension),
        }
    }
}

impl<C, S> OwnedBody<C, S> {
    /// Borrows the body. `unwrap_stamped` does so for one that carries a stamp.
    fn borrow<'a>(
        &'a self,
        unwrap_stamped: impl FnOnce(&'a S) -> Body<'a, Payload<C>>,
    ) -> Body<'a, Payload<C>> {
        match *self {
            Self::RequestVote { last_log_index, last_log_term } => {
                Body::RequestVote { last_log_index, last_log_term }
            }
            Self::RequestVoteReply { granted } => Body::RequestVoteReply { granted },
            Self::AppendEntries { prev_log_index, prev_log_term, ref entries, leader_commit } => {
                Body::AppendEntries { prev_log_index, prev_log_term, entries, leader_commit }
            }
            Self::AppendEntriesReply(verdict) => Body::AppendEntriesReply(verdict),
            Self::InstallSnapshot(snapshot) => Body::InstallSnapshot(snapshot),
            Self::Extension(extension) => Body::Extension(extension),
            Self::Stamped(ref stamped) => unwrap_stamped(stamped),
        }
    }
}

impl<C: Clone> Envelope<C> {
    pub(super) fn new(
        (from, to): (NodeId, NodeId),
        message: Message<'_, Payload<C>>,
        stamp: Stamp,
        chunk: Option<Box<SnapshotChunk>>,
    ) -> Self {
        let content = OwnedBody::Stamped(Box::new((stamp, message.body.into())));
        Self { from, to, term: message.term, content, chunk }
    }

    /// Adds the entries of `next` to this AppendEntries, if it continues this one. `room_from` gives the max number
    /// of entries in a message that starts at an index. Returns false if `next` must be sent by itself.
    pub(super) fn extend(
        &mut self,
        next: &Message<'_, Payload<C>>,
        room_from: impl FnOnce(Index) -> usize,
    ) -> bool {
        let Body::AppendEntries {
            prev_log_index: next_prev_index,
            entries: next_entries,
            leader_commit: next_commit,
            ..
        } = next.body
        else {
            return false;
        };
        let OwnedBody::Stamped(stamped) = &mut self.content else { return false };
        let OwnedBody::AppendEntries { prev_log_index, ref mut entries, ref mut leader_commit, .. } =
            stamped.1
        else {
            return false;
        };
        // Within a term, a leader's log only grows, so both messages are parts of the same log.
        let is_merged = self.term == next.term
            && prev_log_index + entries.len() as Index == next_prev_index
            && entries.len() + next_entries.len() <= room_from(prev_log_index + 1);
        if is_merged {
            entries.extend_from_slice(next_entries);
            *leader_commit = next_commit;
        }
        is_merged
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
        let body = self.content.borrow(|stamped| stamped.1.borrow(|no_stamp| match *no_stamp {}));
        Message { term: self.term, body }
    }

    /// The cluster of the sender, if it has an ID.
    #[must_use]
    pub fn cluster(&self) -> Option<ClusterId> {
        self.stamp()?.cluster
    }

    /// Turns an AppendEntries into a heartbeat. Returns false if the message had no entries.
    pub(super) fn remove_entries(&mut self) -> bool {
        if let OwnedBody::Stamped(stamped) = &mut self.content
            && let OwnedBody::AppendEntries { entries, .. } = &mut stamped.1
        {
            return !core::mem::take(entries).is_empty();
        }
        false
    }

    pub(super) fn stamp_mut(&mut self) -> Option<&mut Stamp> {
        if let OwnedBody::Stamped(stamped) = &mut self.content { Some(&mut stamped.0) } else { None }
    }

    pub(super) fn stamp(&self) -> Option<&Stamp> {
        if let OwnedBody::Stamped(stamped) = &self.content { Some(&stamped.0) } else { None }
    }
}

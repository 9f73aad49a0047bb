//! The messages between nodes: the two RPCs of figure 2, as two requests and two replies, and the request of figure 13.
//! Its reply is that of AppendEntries.
//!
//! A message borrows its entries from the sender's log, so sending copies nothing. A driver that keeps a message must
//! copy the entries. A message contains neither its sender nor its receiver; the driver passes the sender to
//! [`Node::receive`](crate::node::Node::receive).

use crate::types::{Entry, Index, Snapshot, Term};

/// A message: the sender's term, which every message carries (§5.1), and its content.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct Message<'a, C> {
    /// The current term of the sender when it sent the message.
    pub term: Term,
    /// The request or the reply.
    pub body: Body<'a, C>,
}

/// The content of a message.
#[derive(Debug, PartialEq, Eq, Hash)]
pub enum Body<'a, C> {
    /// A candidate asks for a vote (§5.2).
    RequestVote {
        /// The index of the candidate's last entry, 0 for an empty log (§5.4.1).
        last_log_index: Index,
        /// The term of the candidate's last entry, 0 for an empty log (§5.4.1).
        last_log_term: Term,
    },
    /// The reply to RequestVote.
    RequestVoteReply {
        /// Whether the receiver gets the sender's vote in the message's term.
        granted: bool,
    },
    /// A leader replicates its log; without entries, this is a heartbeat (§5.2, §5.3).
    AppendEntries {
        /// The index of the entry just before the new ones.
        prev_log_index: Index,
        /// The term of the entry at `prev_log_index`; 0 if there is none.
        prev_log_term: Term,
        /// The entries from `prev_log_index + 1` on.
        entries: &'a [Entry<C>],
        /// The leader's commit index.
        leader_commit: Index,
    },
    /// A leader sends its snapshot, because it has compacted entries that the receiver needs (§7). A
    /// snapshot that is too large for one message is sent in chunks, as [`Extension::Piece`].
    InstallSnapshot(Snapshot),
    /// The reply to AppendEntries and to InstallSnapshot.
    AppendEntriesReply(Verdict),
    /// A message that belongs to one of the optional [`Features`](crate::features::Features).
    Extension(Extension),
}

impl<C> Body<'_, C> {
    /// The term and index of the candidate's last entry, if this is a vote or pre-vote request. The
    /// greater pair is the more up-to-date log (§5.4.1).
    #[must_use]
    pub fn candidate_log(&self) -> Option<(Term, Index)> {
        match *self {
            Self::RequestVote { last_log_index, last_log_term }
            | Self::Extension(Extension::PreVote { last_log_index, last_log_term })
            | Self::Extension(Extension::TransferVote { last_log_index, last_log_term }) => {
                Some((last_log_term, last_log_index))
            }
            Self::RequestVoteReply { .. }
            | Self::AppendEntries { .. }
            | Self::InstallSnapshot(_)
            | Self::AppendEntriesReply(_)
            | Self::Extension(_) => None,
        }
    }

    /// Returns true for replies to a leader, which prove that messages pass in both directions. A vote
    /// request is no such proof: a candidate may reach the leader without receiving its messages.
    pub(crate) fn is_reply_to_leader(&self) -> bool {
        matches!(
            self,
            Self::AppendEntriesReply(_)
                | Self::Extension(
                    Extension::HeartbeatReply { .. }
                        | Extension::PieceReply { .. }
                        | Extension::MatchLost { .. }
                )
        )
    }

    pub(crate) fn is_reply(&self) -> bool {
        self.is_reply_to_leader()
            || matches!(self, Self::RequestVoteReply { .. } | Self::Extension(Extension::PreVoteReply { .. }))
    }
}

/// The messages that the paper's basic algorithm does not have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Extension {
    /// A node asks whether it would get the receiver's vote in the term after its own (thesis §9.6).
    PreVote {
        /// The index of the sender's last entry.
        last_log_index: Index,
        /// The term of the sender's last entry.
        last_log_term: Term,
    },
    /// The reply to PreVote. Granting a pre-vote does not oblige the sender to grant the real vote.
    PreVoteReply {
        /// The term of the PreVote that this answers. The message itself carries the term of its sender.
        asked_in: Term,
        /// Whether the receiver would get the sender's vote.
        granted: bool,
    },
    /// A leader tells the transfer target to start an election immediately (thesis §3.10).
    TimeoutNow,
    /// A RequestVote from a transfer target. Voters handle it even if they have an active leader
    /// (thesis §4.2.3). The reply is a RequestVoteReply.
    TransferVote {
        /// The index of the candidate's last entry.
        last_log_index: Index,
        /// The term of the candidate's last entry.
        last_log_term: Term,
    },
    /// A leader confirms its leadership before it serves reads (thesis §6.4).
    Heartbeat {
        /// The sequence number of the heartbeat round. All nodes receive the same one.
        round: u64,
    },
    /// The reply to Heartbeat: the sender acknowledges the leader.
    HeartbeatReply {
        /// The round of the Heartbeat that this answers.
        round: u64,
    },
    /// A snapshot chunk (figure 13), for a snapshot that is too large for one message.
    Piece {
        /// The metadata of the whole snapshot. The driver carries the chunk's data.
        snapshot: Snapshot,
        /// The chunk index, from 0.
        piece: u32,
        /// The total number of chunks.
        pieces: u32,
    },
    /// The reply to a chunk of an incomplete snapshot. The last chunk gets an AppendEntriesReply.
    PieceReply {
        /// The last index of the snapshot.
        last_index: Index,
        /// The number of chunks of this snapshot that the follower has received so far.
        arrived: u32,
    },
    /// A leader asks whether the receiver still has an entry that it has acknowledged. See
    /// [`recover_wiped`](crate::features::Features::recover_wiped).
    MatchCheck {
        /// The leader's matchIndex for the receiver.
        match_index: Index,
        /// The term of the leader's entry at `match_index`.
        match_term: Term,
    },
    /// The reply to a MatchCheck from a follower that has lost the entry. A follower that still has
    /// the entry does not reply.
    MatchLost {
        /// The `match_index` of the MatchCheck that this answers.
        match_index: Index,
    },
    /// Nodes of the [service API](crate::service) compare what they know of each other's storage. The
    /// content is in the envelope, and a [`Node`](crate::node::Node) ignores the message.
    StorageCheck,
}

/// The result in a follower's reply to AppendEntries or InstallSnapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Verdict {
    /// The follower's log agrees with the leader's log up to an index, and is durable up to there.
    Accepted {
        /// The last index of the request: `prev_log_index` plus the number of entries, or the last index of the
        /// snapshot.
        match_index: Index,
    },
    /// The request had a stale term, or the follower's log lacks the leader's entry at `prev_log_index`.
    Rejected {
        /// Identifies the rejected request: its `prev_log_index`, or the last index of its snapshot.
        prev_log_index: Index,
        /// The term of the follower's entry at `prev_log_index`; `None` if it has no entry there.
        conflict_term: Option<Term>,
        /// The first index of `conflict_term` in the follower's log. If there is none, the index after its last entry.
        conflict_index: Index,
    },
}

// Written by hand, because a derive would require `C: Copy`. A message holds only a reference to commands.
impl<C> Clone for Message<'_, C> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<C> Copy for Message<'_, C> {}

impl<C> Clone for Body<'_, C> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<C> Copy for Body<'_, C> {}

//! The message fields that the trace records.

use whitewater_check::observe::Kind;
use whitewater_check::types::{Index, NodeId};

/// A message in the trace, from the point of view of the node that the trace record belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TracedMessage {
    /// The kind of the message.
    pub kind: Kind,
    /// The receiver of an outgoing message, or the sender of an incoming message.
    pub peer: NodeId,
    /// The message's term, or 0 if the message has no term.
    pub term: u32,
    /// The fields that are specific to the message's kind.
    pub payload: Payload,
}

/// The fields of a message that depend on its kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Payload {
    /// A request for a vote.
    RequestVote,
    /// A reply to RequestVote. `granted` is `None` if the system under test does not report whether the
    /// vote was granted.
    RequestVoteReply { granted: Option<bool> },
    /// An AppendEntries request with `entries` entries after `prev_log_index`. A heartbeat has 0
    /// entries.
    AppendEntries { prev_log_index: u32, entries: u32 },
    /// A reply to AppendEntries. `success` is `None` if the system under test does not report success
    /// or failure.
    AppendEntriesReply { success: Option<bool>, match_index: u32 },
    /// A snapshot up to `last_index`. `piece` counts chunks from 1, and is 0 for a whole snapshot.
    InstallSnapshot { last_index: u32, piece: u32 },
    /// Any other message, with the log `index` and the `count` of entries or chunks that its system reports.
    Other { index: u32, count: u32 },
}

impl Payload {
    /// Returns true for an AppendEntries without entries.
    #[must_use]
    pub fn is_heartbeat(self) -> bool {
        matches!(self, Self::AppendEntries { entries: 0, .. })
    }

    /// The last log index that the message carries or acknowledges.
    pub(super) fn last_index(self) -> Index {
        match self {
            Self::RequestVote | Self::RequestVoteReply { .. } => 0,
            Self::AppendEntries { prev_log_index: index, entries: count } | Self::Other { index, count } => {
                Index::from(index) + Index::from(count)
            }
            Self::AppendEntriesReply { match_index, .. } => match_index.into(),
            Self::InstallSnapshot { last_index, .. } => last_index.into(),
        }
    }
}

//! The message fields that the trace records.

use whitewater_check::observe::Kind;
use whitewater_check::types::{Index, NodeId};

/// A message, as seen by the node of its record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TracedMessage {
    /// Its kind.
    pub kind: Kind,
    /// The node at the other end.
    pub peer: NodeId,
    /// Its term, or 0 if it has none.
    pub term: u32,
    /// The fields that depend on its kind.
    pub payload: Payload,
}

/// The fields of a message that depend on its kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Payload {
    /// A request for a vote.
    RequestVote,
    /// The reply to it. `granted` is `None` if the system does not report it.
    RequestVoteReply { granted: Option<bool> },
    /// This number of `entries` after `prev_log_index`. A heartbeat has none.
    AppendEntries { prev_log_index: u32, entries: u32 },
    /// The reply to it. `success` is `None` if the system does not report it.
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

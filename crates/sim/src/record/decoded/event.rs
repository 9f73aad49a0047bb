//! The events of a trace, with named fields.

use crate::contract_types::Transferred;
use crate::record::decoded::message::{Payload, TracedMessage};
use crate::record::decoded::partial_write::PartialWrite;
use crate::record::decoded::partition::Partition;
use crate::record::trace::DiskState;
use std::fmt;
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Command, Index, NodeId};
use whitewater_scenario::plan::Direction;
use whitewater_scenario::plan::Release;

/// A decoded trace record. The time, step, cause and node are not repeated here: read them from the
/// `Record`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum TraceEvent {
    /// The process started. Its log ends at `last_index`, and its snapshot ends at `snapshot_index`. It has a
    /// `release` only in an upgrade test.
    Started { term: u32, last_index: u32, snapshot_index: u32, release: Option<Release> },
    /// The election timer fired.
    ElectionTimeout,
    /// The interval timer fired if `timer` is `None`; otherwise the custom timer with that ID fired.
    Interval { timer: Option<u32> },
    /// A message arrived.
    Received { message: TracedMessage },
    /// A message was sent.
    Sent { message: TracedMessage },
    /// An outgoing message was lost at random.
    Lost { message: TracedMessage },
    /// An outgoing message was lost because its link was cut, or its connection was broken.
    Cut { message: TracedMessage },
    /// An incoming message was lost because its link was cut while the message was in flight.
    Severed { message: TracedMessage },
    /// A scenario action dropped an outgoing message.
    Dropped { message: TracedMessage },
    /// A scenario action held back an outgoing message.
    Held { message: TracedMessage },
    /// An incoming message was lost because the process was down.
    Missed { message: TracedMessage },
    /// The node wrote to disk; the write is not durable yet. `term` is the written term, or 0 if
    /// unchanged. If `from` is set, the write replaces the log from that index on with `entries`
    /// entries, so a write of 0 entries truncates the log.
    Wrote { term: u32, from: Option<u32>, entries: u32 },
    /// The node wrote a snapshot to disk; the write is not durable yet. The snapshot replaces the log
    /// up to `last_index`, and holds the state machine as of index `applied`.
    WroteSnapshot { last_term: u32, last_index: u32, applied: u32 },
    /// The node restored its state machine from a snapshot. The snapshot ends at `last_index`, and
    /// holds the state machine as of index `applied`.
    Restored { last_index: u32, applied: u32 },
    /// A blocking sync started.
    Syncing,
    /// An fsync made `records` disk records durable.
    Synced { records: u32 },
    /// An asynchronous sync finished.
    Durable,
    /// The entry at `index` was applied.
    Applied { index: u32, request: Option<RequestId> },
    /// A client request arrived at the node.
    Requested { request: RequestId },
    /// The node answered a request that was committed or read at `index`.
    Replied { request: RequestId, index: u32 },
    /// The node rejected a client request.
    Refused { request: RequestId },
    /// A client sent a request for the first time.
    Asked { request: RequestId },
    /// A client retried a request.
    AskedAgain { request: RequestId },
    /// The network lost a client request.
    RequestLost { request: RequestId },
    /// The answer to a request was lost.
    AnswerLost { request: RequestId },
    /// A client received the answer to a request.
    Answered { request: RequestId },
    /// The `role` or the `term` changed. The log ends at `last_index`.
    Became { role: Role, term: u32, last_index: u32 },
    /// The commit index advanced from index `from` to `commit_index`, while the node was in `term`.
    Committed { term: u32, from: u32, commit_index: u32 },
    /// The log in memory, which ended at `from`, was truncated after `last_index`.
    Truncated { last_index: u32, from: u32 },
    /// The process crashed. Of the unsynced disk writes, `survived` were kept and `lost` were lost.
    Crashed { survived: u32, lost: u32 },
    /// A crash left a write of `entries` entries incomplete. The first `readable` entries are on disk,
    /// the last of them only in part.
    Torn { readable: u32, entries: u32 },
    /// The process was paused.
    Paused,
    /// The process resumed.
    Resumed,
    /// A write or a sync returned an error.
    Failed,
    /// The process stopped by itself.
    Halted,
    /// The process did not start, because its disk is damaged.
    DidNotStart,
    /// The condition of the node's disk changed to `state`.
    Disk { state: DiskState },
    /// The node's links are stalled: messages in the given `direction` are held back.
    Clogged { direction: Direction },
    /// The node's links are no longer stalled.
    Unclogged,
    /// The node's clock rate was set to `parts_per_million` of virtual time. If `ahead_ms` is not 0,
    /// the clock also jumped forward by that many milliseconds.
    ClockRate { parts_per_million: u32, ahead_ms: u32 },
    /// A partition began. Partitions that were already active stay active.
    Partitioned { partition: Partition },
    /// A partition ended, and `remaining` partitions stay active. `ended` is the ended partition's
    /// position among the active partitions, oldest first, or `None` if an action ended all partitions.
    Healed { ended: Option<u32>, remaining: u32 },
    /// Held-back messages were released; `messages` is their number.
    Released { messages: u32 },
    /// The timeline action with this `number`, counted from 1, was executed.
    Act { number: u32 },
    /// The recovery phase began, with `remaining` permanent partitions.
    Settling { remaining: u32 },
    /// An administrator asked the node to transfer leadership.
    TransferAsked { to: NodeId },
    /// The node reported the `outcome` of a leadership transfer.
    TransferEnded { to: NodeId, outcome: Transferred },
    /// An administrator asked for a membership change.
    ChangeAsked { members: Membership },
    /// The node committed a membership change.
    MembersChanged { members: Membership },
    /// The node refused a membership change.
    ChangeRefused,
    /// An administrator asked the node to take a snapshot.
    SnapshotAsked,
    /// The disk was replaced with a backup, which holds `term` and a log up to `last_index`.
    BackupRestored { term: u32, last_index: u32 },
    /// A crash interrupted a disk write, of which the `part` is durable. The `Crashed` event that follows
    /// counts the write as lost.
    PartialWrite { part: PartialWrite },
}

#[expect(clippy::wildcard_enum_match_arm, reason = "each method selects the events that have a field")]
impl TraceEvent {
    /// The message that the event is about.
    #[must_use]
    pub fn message(self) -> Option<TracedMessage> {
        match self {
            Self::Received { message }
            | Self::Sent { message }
            | Self::Lost { message }
            | Self::Cut { message }
            | Self::Severed { message }
            | Self::Dropped { message }
            | Self::Held { message }
            | Self::Missed { message } => Some(message),
            _ => None,
        }
    }

    /// The payload of the event's message.
    #[must_use]
    pub fn payload(self) -> Option<Payload> {
        self.message().map(|message| message.payload)
    }

    /// The client request that the event is about.
    #[must_use]
    pub fn request(self) -> Option<RequestId> {
        match self {
            Self::Requested { request }
            | Self::Refused { request }
            | Self::Asked { request }
            | Self::AskedAgain { request }
            | Self::RequestLost { request }
            | Self::AnswerLost { request }
            | Self::Answered { request }
            | Self::Replied { request, .. } => Some(request),
            Self::Applied { request, .. } => request,
            _ => None,
        }
    }

    /// Returns true if the event is about the request with this command.
    #[must_use]
    pub fn concerns_command(self, command: Command) -> bool {
        self.request()
            .is_some_and(|id| id.client == command.client() + 1 && u64::from(id.serial) == command.serial())
    }

    /// Returns the event's `index` or `last_index`, or the last log index that the event's message
    /// carries or acknowledges. Returns 0 for all other events.
    #[must_use]
    pub fn log_index(self) -> Index {
        match self {
            Self::Applied { index, .. } | Self::Replied { index, .. } => index.into(),
            Self::Started { last_index, .. }
            | Self::WroteSnapshot { last_index, .. }
            | Self::Restored { last_index, .. }
            | Self::Became { last_index, .. }
            | Self::Truncated { last_index, .. } => last_index.into(),
            _ => self.payload().map_or(0, Payload::last_index),
        }
    }

    /// If the event ends partitions, returns the number of partitions that remain active.
    #[must_use]
    pub fn remaining_partitions(self) -> Option<u32> {
        match self {
            Self::Healed { remaining, .. } | Self::Settling { remaining } => Some(remaining),
            _ => None,
        }
    }
}

/// Identifies a client request. Displayed as `c1#17`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub struct RequestId {
    /// The client, counted from 1.
    pub client: u32,
    /// The request's serial number within the client's session.
    pub serial: u32,
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "c{}#{}", self.client, self.serial)
    }
}

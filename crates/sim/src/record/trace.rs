//! The trace: what happened in a run, in records of 32 bytes.
//!
//! A run keeps trace records only if the run's settings request a trace, and records are formatted
//! as text only when they are shown. To see what led to a failure, run the same seed again with
//! tracing enabled: the same seed gives the same run.

use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_scenario::plan::Direction;

pub use crate::record::node_log::{LogLine, NodeLog};

/// The kind of a trace record. Each variant documents how it uses the record's `a` and `b` fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordKind {
    /// The process started from its disk, with a log up to index `a`. A snapshot covered the first `b` entries.
    /// `peer` encodes its release.
    Started,
    /// The election timer fired.
    ElectionTimeout,
    /// The interval timer fired.
    Interval,
    /// A message of the given kind arrived from `peer`.
    Received(Kind),
    /// A client request arrived. `a` is the client and `b` is the request's serial number.
    Requested,
    /// A background (non-blocking) fsync finished.
    Durable,
    /// A message of the given kind was sent to `peer`, and the network scheduled its delivery.
    Sent(Kind),
    /// A message to `peer` was lost at random.
    Lost(Kind),
    /// A message to `peer` was lost because the link was cut, or its connection was broken.
    Cut(Kind),
    /// A message from `peer` was lost because the link was cut at the message's arrival time.
    Severed(Kind),
    /// A message to `peer` was dropped by a scenario action.
    Dropped(Kind),
    /// A message to `peer` was held back by a scenario action.
    Held(Kind),
    /// A message from `peer` was lost because the receiving process was down.
    Missed(Kind),
    /// The node wrote `b` entries to disk, starting at index `a`. The entries are not durable yet.
    Wrote,
    /// The node wrote a snapshot of the log up to index `a` to disk. The snapshot is not durable yet.
    /// `term` is the term of the entry at `a`, and `b` is the applied index of the snapshot's state.
    WroteSnapshot,
    /// The state machine was restored from a snapshot of the log up to index `a`. The state includes everything up to
    /// index `b`.
    Restored,
    /// A blocking sync started.
    Syncing,
    /// An fsync made `a` disk records durable.
    Synced,
    /// The node applied the entry whose log index is stored in `term`. The entry holds request `b` of
    /// client `a`; `a` and `b` are 0 for an entry without a client request.
    Applied,
    /// The node answered request `b` of client `a`. `term` holds the log index at which the request was
    /// committed or, for a read that bypassed the log, the node's applied index.
    Replied,
    /// Request `b` of client `a` was refused.
    Refused,
    /// The node's role or term changed. Holds the new role.
    Became(Role),
    /// The commit index rose from `a` to `b`.
    Committed,
    /// The log, which ended at index `b`, was truncated after index `a`.
    Truncated,
    /// The process crashed. Of the unsynced disk records, `a` survived and `b` were lost.
    Crashed,
    /// A fault paused the process.
    Paused,
    /// The process continued after a pause.
    Resumed,
    /// A partition of the given shape began. `a` and `b` are the low and high halves of the bitmask of
    /// the nodes that define the shape. `term` encodes the groups, and `peer` encodes the cluster size.
    Partitioned(PartitionShape),
    /// The `b`th active partition (counted from 1) ended, or all partitions ended if `b` is 0. `a` is
    /// the number of partitions that remain active.
    Healed,
    /// Messages that a fault was holding back were released. `a` is their number.
    Released,
    /// Timeline action `a`, counted from 1, was executed.
    Act,
    /// Fault injection ended and the recovery phase began. `a` permanent partitions remain active.
    Settling,
    /// A crash left a disk record of `b` entries incomplete. The first `a` entries are readable, the
    /// last of them only in part. If `term` is not 0, the disk record is a partial write instead, which
    /// [`Record::event`] decodes.
    Torn,
    /// A write or a sync returned an error.
    Failed,
    /// The process stopped by itself.
    Halted,
    /// The process did not start: its disk holds damaged records.
    DidNotStart,
    /// The disk of the node changed to this state. If `b` is 1, the wiped disk was filled from a backup
    /// with term `term` and last index `a`.
    Disk(DiskState),
    /// The node's links are stalled: messages in the given direction are held back.
    Clogged(Direction),
    /// The node's links are no longer stalled.
    Unclogged,
    /// The node's clock rate was set to `a` parts per million of virtual time.
    ClockRate,
    /// Client `a` sent its request `b` to the node for the first time.
    Asked,
    /// Client `a` sent its request `b` to the node again.
    AskedAgain,
    /// Request `b` of client `a` was lost in flight to the node.
    RequestLost,
    /// The response to request `b` of client `a` was lost in flight from the node.
    AnswerLost,
    /// Client `a` received the answer to its request `b` from the node.
    Answered,
}

impl RecordKind {
    /// The kind of the message that a record is about. `None` for a record that is not about a message.
    #[must_use]
    pub fn message(self) -> Option<Kind> {
        #[expect(
            clippy::wildcard_enum_match_arm,
            reason = "only these kinds of trace records are about messages"
        )]
        match self {
            Self::Received(kind) | Self::Sent(kind) | Self::Lost(kind) | Self::Cut(kind) => Some(kind),
            Self::Severed(kind) | Self::Dropped(kind) | Self::Held(kind) | Self::Missed(kind) => Some(kind),
            _ => None,
        }
    }
}

/// The condition of a node's disk, as the trace records it when a disk fault begins or ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskState {
    /// The disk is healthy.
    Works,
    /// The disk is stalled, so no fsync finishes.
    Stalled,
    /// Writes and syncs fail.
    Failing,
    /// The disk is full, so writes fail.
    Full,
    /// Synced records are damaged.
    Damaged,
    /// All data on the disk was erased.
    Wiped,
}

/// The topology of a network partition. "Listed" nodes are those in the trace record's bitmask.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionShape {
    /// Each listed node is cut off from all other nodes.
    Isolated,
    /// The listed nodes can send, but receive nothing from other nodes.
    Deaf,
    /// The listed nodes can receive, but their messages reach no other node.
    Mute,
    /// The nodes are split into groups. Only nodes in the same group reach each other.
    Groups,
    /// Two halves of the cluster are connected only through the listed node.
    Bridge,
    /// Each node reaches only its neighbours.
    Ring,
}

/// One record of the trace. [`Record::event`] decodes its details.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Record {
    /// Virtual time in nanoseconds.
    pub time: u64,
    /// The step in which the event happened. For an event between steps, the preceding step.
    pub step: u32,
    /// The step that caused the event, such as the step that sent the message or set the timer. 0 if
    /// there is no such step.
    pub cause: u32,
    /// The term of the message or of the node, unless [`RecordKind`] says otherwise.
    pub term: u32,
    /// The first kind-specific value. Each variant of [`RecordKind`] documents its meaning.
    pub a: u32,
    /// The second kind-specific value. Each variant of [`RecordKind`] documents its meaning.
    pub b: u32,
    /// The node at which the event happened.
    pub node: NodeId,
    /// The other node, if the record is about a message.
    pub peer: NodeId,
    /// The kind of record.
    pub what: RecordKind,
}

/// The value of `Record::b` for a reply if the system under test does not report success or
/// failure. Otherwise `b` is 1 for success and 0 for failure.
pub(crate) const REPLY_RESULT_UNKNOWN: u64 = 2;

impl Record {
    /// Whether a reply grants the vote or accepts the entries. `None` if the record is not about a
    /// reply, or if the system under test does not report the result.
    #[must_use]
    pub fn granted(&self) -> Option<bool> {
        let is_reply = matches!(self.what.message(), Some(Kind::RequestVoteReply | Kind::AppendEntriesReply));
        (is_reply && u64::from(self.b) != REPLY_RESULT_UNKNOWN).then_some(self.b == 1)
    }
}

/// How much of the trace is kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TraceRetention {
    /// Keep no trace records.
    #[default]
    Nothing,
    /// Keep all trace records.
    All,
}

/// The kind-specific fields of a trace record. Most kinds leave some of the fields at 0.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RecordDetail {
    pub cause_step: u32,
    pub peer: NodeId,
    pub term: Term,
    pub a: Index,
    pub b: Index,
}

pub(super) fn saturate_to_u32(value: u64) -> u32 {
    value.min(u64::from(u32::MAX)) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trace_record_occupies_32_bytes() {
        assert_eq!(size_of::<Record>(), 32);
    }
}

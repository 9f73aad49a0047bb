//! The trace: what happened in a run, in records of 32 bytes.
//!
//! A run keeps records only if its settings ask for them, and they become text only when they are shown. To see what
//! led to a failure, run the same seed again with a trace: equal seeds give equal runs.

use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{At, Index, NodeId, Term};
use whitewater_scenario::plan::Direction;

pub use crate::record::node_log::{LogLine, NodeLog};

#[doc(hidden)]
pub use crate::compat::trace::*;

/// The kind of a trace record. Each variant documents how it uses the record's `a` and `b` fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordKind {
    /// The process started from its disk, with a log up to index `a`. A snapshot covered the first `b` entries.
    Started,
    /// The election timer fired.
    ElectionTimeout,
    /// The interval timer fired.
    Interval,
    /// A message of `kind` arrived from `peer`.
    Received(Kind),
    /// Request `b` of client `a` arrived.
    Requested,
    /// An asynchronous sync finished.
    Durable,
    /// A message of `kind` was sent to `peer` and will arrive.
    Sent(Kind),
    /// A message to `peer` was lost at random.
    Lost(Kind),
    /// A message to `peer` was lost because the link was cut.
    Cut(Kind),
    /// A message from `peer` was lost because the link was cut when it arrived.
    Severed(Kind),
    /// A message to `peer` was dropped by a scenario action.
    Dropped(Kind),
    /// A message to `peer` was held by a scenario action.
    Held(Kind),
    /// A message from `peer` was lost because the process was down when it arrived.
    Missed(Kind),
    /// `b` entries from index `a` on were written to the disk. They are not durable yet.
    Wrote,
    /// A snapshot of the log up to index `a` was written to the disk. It is not durable yet. The term is that of the
    /// entry at `a`, and the state includes everything up to index `b`.
    WroteSnapshot,
    /// The state machine was restored from a snapshot of the log up to index `a`. The state includes everything up to
    /// index `b`.
    Restored,
    /// A blocking sync started.
    Syncing,
    /// `a` records became durable.
    Synced,
    /// The entry at the index in `term` was applied: request `b` of client `a`. Both are 0 for an entry without a
    /// request.
    Applied,
    /// Request `b` of client `a` was answered. `term` is the index at which it was committed, or up to which a read
    /// without the log saw the state.
    Replied,
    /// Request `b` of client `a` was refused.
    Refused,
    /// The role or the term changed. This is the role now.
    Became(Role),
    /// The commit index rose from `a` to `b`.
    Committed,
    /// The log was truncated after index `a`. It had `b` entries.
    Truncated,
    /// The process crashed. Of its unsynced records `a` survived and `b` were lost.
    Crashed,
    /// A fault paused the process.
    Paused,
    /// The process continued after a pause.
    Resumed,
    /// Links were cut in this shape. `a` and `b` are the nodes that the shape names, as the low and the high bits.
    /// `term` and `peer` encode the groups and the size of the cluster.
    Partitioned(Shape),
    /// Active partition `b`, counted from 1, ended, or all of them if `b` is 0. `a` remain active.
    Healed,
    /// `a` held messages were released.
    Released,
    /// Timeline action `a`, counted from 1, was executed.
    Act,
    /// The recovery phase began. `a` partitions remain active.
    Settling,
    /// The crash tore a record: `a` of its `b` entries can be read, the last one only in part.
    Torn,
    /// A write or a sync returned an error.
    Failed,
    /// The process stopped by itself.
    Halted,
    /// The process did not start: its disk holds damaged records.
    DidNotStart,
    /// The disk of the node changed to this state.
    Disk(DiskState),
    /// Messages of the node are held in this direction.
    Clogged(Direction),
    /// The node's messages are no longer held.
    Unclogged,
    /// From now on the clock runs at `a` parts per million of virtual time.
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

/// The state of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskState {
    /// The disk is healthy.
    Works,
    /// It is stalled: no sync finishes.
    Stalled,
    /// Writes and syncs fail.
    Failing,
    /// It is full: writes fail.
    Full,
    /// Synced records are damaged.
    Damaged,
    /// It was emptied.
    Wiped,
}

/// The shape of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// Each of these nodes is cut off from all other nodes.
    Isolated,
    /// These nodes receive nothing from other nodes.
    Deaf,
    /// Other nodes receive nothing from these nodes.
    Mute,
    /// These nodes are in groups. Only nodes of the same group reach each other.
    Groups,
    /// Two halves of the cluster are connected only through this node.
    Bridge,
    /// Each node reaches only its neighbours.
    Ring,
}

/// One record of the trace. [`Record::event`] decodes its details.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Record {
    /// Virtual time in nanoseconds.
    pub time: u64,
    /// The step in which it happened, or the last step before it.
    pub step: u32,
    /// The step that caused it, such as the one that sent the message or set the timer. 0 if there is none.
    pub cause: u32,
    /// The term of the message or of the node, unless [`RecordKind`] says otherwise.
    pub term: u32,
    /// A first detail; see [`RecordKind`].
    pub a: u32,
    /// A second detail; see [`RecordKind`].
    pub b: u32,
    /// The node to which it happened.
    pub node: NodeId,
    /// The other node, if the record is about a message.
    pub peer: NodeId,
    /// The kind of record.
    pub what: RecordKind,
}

/// The value of `b` in a reply whose system does not report success or failure. Otherwise `b` is 1
/// for success and 0 for failure.
pub(crate) const GRANTED_UNKNOWN: u64 = 2;

impl Record {
    /// Whether a reply grants the vote or accepts the entries. `None` if the system does not report
    /// it, or if the record is not a reply.
    #[must_use]
    pub fn granted(&self) -> Option<bool> {
        let is_reply = matches!(self.what.message(), Some(Kind::RequestVoteReply | Kind::AppendEntriesReply));
        (is_reply && u64::from(self.b) != GRANTED_UNKNOWN).then_some(self.b == 1)
    }
}

/// How much of the trace is kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Keep {
    /// Nothing.
    #[default]
    Nothing,
    /// Everything.
    All,
}

/// The trace of one run.
#[derive(Debug, Default)]
pub(crate) struct Trace {
    retention: Keep,
    records: Vec<Record>,
}

impl Trace {
    /// Clears the records, keeping their allocation, and sets the retention for the next run.
    pub(crate) fn reset(&mut self, retention: Keep) {
        self.retention = retention;
        self.records.clear();
    }

    /// Changes the retention and returns the previous one. `Keep::Nothing` also clears the records.
    pub(crate) fn set_retention(&mut self, retention: Keep) -> Keep {
        if retention == Keep::Nothing {
            self.records.clear();
        }
        std::mem::replace(&mut self.retention, retention)
    }

    /// Returns true if records are kept.
    pub(crate) fn is_enabled(&self) -> bool {
        self.retention != Keep::Nothing
    }

    /// Adds a record of something that happened at `at`.
    #[inline(always)]
    pub(crate) fn record(&mut self, at: At, kind: RecordKind, detail: Detail) {
        if self.retention == Keep::Nothing {
            return;
        }
        let Detail { cause, peer, term, a, b } = detail;
        self.records.push(Record {
            time: at.time,
            step: at.step,
            cause,
            term: saturate_to_u32(term),
            a: saturate_to_u32(a),
            b: saturate_to_u32(b),
            node: at.node,
            peer,
            what: kind,
        });
    }

    /// The records so far, oldest first.
    pub(crate) fn records(&self) -> &[Record] {
        &self.records
    }
}

/// The details of a record. Most kinds leave some of them empty.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Detail {
    pub cause: u32,
    pub peer: NodeId,
    pub term: Term,
    pub a: Index,
    pub b: Index,
}

fn saturate_to_u32(value: u64) -> u32 {
    value.min(u64::from(u32::MAX)) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add_record(trace: &mut Trace, step: u32) {
        trace.record(At { time: 0, step, node: NodeId(0) }, RecordKind::Applied, Detail::default());
    }

    #[test]
    fn a_record_is_32_bytes() {
        assert_eq!(size_of::<Record>(), 32);
    }

    #[test]
    fn trace_keeps_records_only_when_enabled() {
        let mut trace = Trace::default();
        for (retention, expected) in [(Keep::All, vec![1, 2, 3]), (Keep::Nothing, vec![])] {
            trace.reset(retention);
            (1..=3).for_each(|step| add_record(&mut trace, step));
            assert_eq!(trace.records().iter().map(|record| record.step).collect::<Vec<_>>(), expected);
        }
    }
}

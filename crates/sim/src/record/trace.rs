//! The trace: what happened in a run, in records of 32 bytes.
//!
//! A run keeps records only if its settings ask for them, and they become text only when they are shown. To see what
//! led to a failure, run the same seed again with a trace: equal seeds give equal runs.

use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{At, Index, NodeId, Term};
use whitewater_scenario::plan::Direction;

pub use crate::record::node_log::{LogLine, NodeLog};

/// What a record is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum What {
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
    /// A message to `peer` was lost by chance.
    Lost(Kind),
    /// A message to `peer` was lost because the link was cut.
    Cut(Kind),
    /// A message from `peer` was lost because the link was cut when it arrived.
    Severed(Kind),
    /// A message to `peer` was dropped by an act.
    Dropped(Kind),
    /// A message to `peer` was held by an act.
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
    /// Partition `b` of those in force ended, counted from 1, or all if `b` is 0. `a` stay in force.
    Healed,
    /// `a` messages that were held are on their way again.
    Released,
    /// Act `a` of the timeline, counted from 1, was done.
    Act,
    /// The settle phase began. `a` partitions stay in force.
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
    /// They are no longer held.
    Unclogged,
    /// From now on the clock runs at `a` parts per million of virtual time.
    ClockRate,
    /// Client `a` sent its request `b` to the node for the first time.
    Asked,
    /// Client `a` sent its request `b` to the node again.
    AskedAgain,
    /// Request `b` of client `a` was lost on its way to the node.
    RequestLost,
    /// The answer to request `b` of client `a` was lost on its way from the node.
    AnswerLost,
    /// Client `a` received the answer to its request `b` from the node.
    Answered,
}

impl What {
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
    /// It works.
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
    /// The term of the message or of the node, unless [`What`] says otherwise.
    pub term: u32,
    /// A first detail; see [`What`].
    pub a: u32,
    /// A second detail; see [`What`].
    pub b: u32,
    /// The node to which it happened.
    pub node: NodeId,
    /// The other node, if the record is about a message.
    pub peer: NodeId,
    /// What happened.
    pub what: What,
}

/// The value of `b` for a reply if its system does not tell whether it grants or accepts. Otherwise 1 is yes and 0 is
/// no.
pub(crate) const UNTOLD: u64 = 2;

impl Record {
    /// For a reply: whether it grants the vote or accepts the entries. `None` if its system does not tell, and for a
    /// record that is not about a reply.
    #[must_use]
    pub fn granted(&self) -> Option<bool> {
        let is_reply = matches!(self.what.message(), Some(Kind::RequestVoteReply | Kind::AppendEntriesReply));
        (is_reply && u64::from(self.b) != UNTOLD).then_some(self.b == 1)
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
    keep: Keep,
    records: Vec<Record>,
}

impl Trace {
    /// Removes all records but not their memory. The next run keeps this much.
    pub(crate) fn reset(&mut self, keep: Keep) {
        self.keep = keep;
        self.records.clear();
    }

    /// Keeps this much from now on. `Keep::Nothing` also removes all records. Returns the setting until now.
    pub(crate) fn keep(&mut self, keep: Keep) -> Keep {
        if keep == Keep::Nothing {
            self.records.clear();
        }
        std::mem::replace(&mut self.keep, keep)
    }

    /// Returns true if records are kept.
    pub(crate) fn is_on(&self) -> bool {
        self.keep != Keep::Nothing
    }

    /// Adds a record of something that happened at `at`.
    #[inline(always)]
    pub(crate) fn note(&mut self, at: At, what: What, detail: Detail) {
        if self.keep == Keep::Nothing {
            return;
        }
        let Detail { cause, peer, term, a, b } = detail;
        self.records.push(Record {
            time: at.time,
            step: at.step,
            cause,
            term: narrow(term),
            a: narrow(a),
            b: narrow(b),
            node: at.node,
            peer,
            what,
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

fn narrow(value: u64) -> u32 {
    value.min(u64::from(u32::MAX)) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    fn note(trace: &mut Trace, step: u32) {
        trace.note(At { time: 0, step, node: NodeId(0) }, What::Applied, Detail::default());
    }

    #[test]
    fn a_record_is_32_bytes() {
        assert_eq!(size_of::<Record>(), 32);
    }

    #[test]
    fn a_trace_keeps_everything_or_nothing() {
        let mut trace = Trace::default();
        for (keep, kept) in [(Keep::All, vec![1, 2, 3]), (Keep::Nothing, vec![])] {
            trace.reset(keep);
            (1..=3).for_each(|step| note(&mut trace, step));
            assert_eq!(trace.records().iter().map(|record| record.step).collect::<Vec<_>>(), kept);
        }
    }
}

//! The trace of a run with an index: finds the records of a step, the event that began it, and where a message was sent
//! and received.
//!
//! The records of one step need not be adjacent, because other nodes keep running while a node waits
//! for its disk.

use crate::causes::steps;
use std::collections::{BTreeMap, VecDeque};
use whitewater_check::observe::Kind;
use whitewater_check::types::NodeId;
use whitewater_sim::decoded::Payload;
use whitewater_sim::trace::{Record, RecordKind};

pub use crate::causes::steps::begins_step;

#[doc(hidden)]
pub use crate::compat::recording_indexed_trace::*;

/// A trace and its index.
#[derive(Clone, Debug, Default)]
pub struct IndexedTrace {
    records: Vec<Record>,
    /// The step and the position of every record, sorted.
    by_step: Vec<(u32, u32)>,
}

/// The trace positions at which a message was sent and received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessagePath {
    /// The position of the send record.
    pub sent: usize,
    /// The position of the receive record. `None` if the message was lost or its receiver was down.
    pub arrived: Option<usize>,
}

impl IndexedTrace {
    /// Builds the index of a trace.
    #[must_use]
    pub fn new(records: Vec<Record>) -> Self {
        let indexed = (0..).zip(&records);
        let mut by_step: Vec<(u32, u32)> = indexed.map(|(pos, record)| (record.step, pos)).collect();
        by_step.sort_unstable();
        Self { records, by_step }
    }

    /// Every record, in chronological order.
    #[must_use]
    pub fn records(&self) -> &[Record] {
        &self.records
    }

    /// The records of a step, and those of its node until its next step, with their positions.
    pub fn step_records(&self, step: u32) -> impl Iterator<Item = (usize, &Record)> {
        let from = self.by_step.partition_point(|(other_step, _)| *other_step < step);
        let in_step = self.by_step[from..].iter().take_while(move |(other_step, _)| *other_step == step);
        in_step.map(|(_, pos)| (*pos as usize, &self.records[*pos as usize]))
    }

    /// The event that began a step, with its position. `None` if the trace has no such step.
    #[must_use]
    pub fn step_start(&self, step: u32) -> Option<(usize, &Record)> {
        steps::step_start(&self.records, step).map(|pos| (pos, &self.records[pos]))
    }

    /// The event that began a step, the event that caused it, and so on back to an event without a cause. Each comes
    /// with its position.
    pub fn causes(&self, step: u32) -> impl Iterator<Item = (usize, &Record)> {
        steps::causes(&self.records, step)
    }

    /// The last step that a node began before a position of the trace. 0 if there is none.
    #[must_use]
    pub fn last_step(&self, node: NodeId, pos: usize) -> u32 {
        let mut before = self.records[..pos.min(self.records.len())].iter().rev();
        let is_step_start = |record: &&Record| record.node == node && begins_step(record.what);
        before.find(is_step_start).map_or(0, |record| record.step)
    }

    /// The position at which the message received at `arrival` was sent. `None` if that record is not a
    /// message arrival.
    #[must_use]
    pub fn send_pos(&self, arrival: usize) -> Option<usize> {
        let record = self.records.get(arrival)?;
        let kind = received_kind(record.what)?;
        let is_match = |(pos, sent): &(usize, &Record)| {
            *pos < arrival
                && sent_kind(sent.what).is_some_and(|(other_kind, _)| other_kind == kind)
                && is_same_message(sent, record)
        };
        self.step_records(record.cause).filter(is_match).last().map(|(pos, _)| pos)
    }

    /// Every message of the run, in send order. Each copy of a duplicated message has its own path.
    #[must_use]
    pub fn message_paths(&self) -> Vec<MessagePath> {
        let mut paths: Vec<MessagePath> = Vec::new();
        let mut in_flight: BTreeMap<MessageKey, VecDeque<usize>> = BTreeMap::new();
        let mut delivered: BTreeMap<MessageKey, usize> = BTreeMap::new();
        for (pos, record) in self.records.iter().enumerate() {
            if let Some((kind, can_arrive)) = sent_kind(record.what).filter(|_| is_sent(record)) {
                if can_arrive {
                    in_flight.entry(message_key(record, kind, true)).or_default().push_back(paths.len());
                }
                paths.push(MessagePath { sent: pos, arrived: None });
            } else if let Some(kind) = received_kind(record.what) {
                let key = message_key(record, kind, false);
                if let Some(i) = in_flight.get_mut(&key).and_then(VecDeque::pop_front) {
                    paths[i].arrived = Some(pos);
                    delivered.insert(key, paths[i].sent);
                } else if let Some(sent) = delivered.get(&key) {
                    paths.push(MessagePath { sent: *sent, arrived: Some(pos) });
                }
            }
        }
        paths.sort_by_key(|path| (path.sent, path.arrived));
        paths
    }
}

/// What identifies a message: the step that sent it, sender, receiver, kind, term and payload.
type MessageKey = (u32, NodeId, NodeId, Kind, u32, Option<Payload>);

fn message_key(record: &Record, kind: Kind, is_send: bool) -> MessageKey {
    let Record { node, peer, step, cause, term, .. } = *record;
    let payload = record.event().payload();
    match is_send {
        true => (step, node, peer, kind, term, payload),
        false => (cause, peer, node, kind, term, payload),
    }
}

/// Returns true if both records are about the same message.
fn is_same_message(sent: &Record, arrival: &Record) -> bool {
    let same_link = sent.node == arrival.peer && sent.peer == arrival.node;
    same_link && (sent.term, sent.event().payload()) == (arrival.term, arrival.event().payload())
}

/// For a send record: the message kind, and whether the message can still arrive. Otherwise `None`.
#[must_use]
pub fn sent_kind(record_kind: RecordKind) -> Option<(Kind, bool)> {
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these records are about sending")]
    match record_kind {
        RecordKind::Sent(kind) | RecordKind::Held(kind) => Some((kind, true)),
        RecordKind::Lost(kind) | RecordKind::Cut(kind) | RecordKind::Dropped(kind) => Some((kind, false)),
        _ => None,
    }
}

/// Returns true if the record is a send to another node. Responses to admin requests do not count.
#[must_use]
pub fn is_sent(record: &Record) -> bool {
    sent_kind(record.what).is_some() && record.event().message().is_some()
}

/// For a receive record: the message kind. Otherwise `None`.
#[must_use]
pub fn received_kind(record_kind: RecordKind) -> Option<Kind> {
    if let RecordKind::Received(kind) = record_kind { Some(kind) } else { None }
}

/// Returns true if the record sends a message with this standard name, delivered or not.
pub(crate) fn sends(record: &Record, name: &str) -> bool {
    sent_kind(record.what).is_some_and(|(kind, _)| kind.standard_name() == name)
}

/// Returns true if the record is the arrival of a message with this standard name.
pub(crate) fn receives(record: &Record, name: &str) -> bool {
    received_kind(record.what).is_some_and(|kind| kind.standard_name() == name)
}

/// Returns true for a positive reply. The trace stores the result of a PreVoteReply as its count.
pub(crate) fn is_granted(record: &Record) -> bool {
    let is_pre_vote = record.what.message().is_some_and(|kind| kind.standard_name() == "PreVoteReply");
    record.granted() == Some(true)
        || is_pre_vote && matches!(record.event().payload(), Some(Payload::Other { count: 1, .. }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(step: u32, cause: u32, node: u8, peer: u8, record_kind: RecordKind) -> Record {
        Record {
            time: 0,
            step,
            cause,
            term: 1,
            a: 0,
            b: 1,
            node: NodeId(node),
            peer: NodeId(peer),
            what: record_kind,
        }
    }

    #[test]
    fn indexed_trace_links_sends_to_arrivals_including_duplicates() {
        let request_vote = Kind::RequestVote;
        let trace = IndexedTrace::new(vec![
            record(1, 0, 0, 0, RecordKind::ElectionTimeout),
            record(1, 1, 0, 1, RecordKind::Sent(request_vote)),
            record(1, 1, 0, 2, RecordKind::Lost(request_vote)),
            record(2, 0, 1, 1, RecordKind::Interval),
            record(3, 1, 1, 0, RecordKind::Received(request_vote)),
            record(1, 0, 0, 0, RecordKind::Crashed),
            record(4, 1, 1, 0, RecordKind::Received(request_vote)),
        ]);
        assert_eq!((trace.send_pos(4), trace.send_pos(6), trace.send_pos(3)), (Some(1), Some(1), None));
        let paths: Vec<_> = trace.message_paths().iter().map(|path| (path.sent, path.arrived)).collect();
        assert_eq!(paths, [(1, Some(4)), (1, Some(6)), (2, None)], "the message came twice");
        assert_eq!(trace.step_records(1).map(|(pos, _)| pos).collect::<Vec<_>>(), [0, 1, 2, 5]);
        assert_eq!(trace.step_start(1).map(|(pos, _)| pos), Some(0));
        assert_eq!((trace.last_step(NodeId(1), 4), trace.last_step(NodeId(1), 5)), (2, 3));
    }
}

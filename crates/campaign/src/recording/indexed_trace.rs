//! An index over the trace of a run. Looks up the records of a step, the event that began a step,
//! and the send and arrival of each message.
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

/// The trace of a run, with an index for looking up records by step number.
#[derive(Clone, Debug, Default)]
pub struct IndexedTrace {
    records: Vec<Record>,
    /// A `(step, trace position)` pair for every record, sorted.
    positions_by_step: Vec<(u32, u32)>,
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
        let numbered_records = (0..).zip(&records);
        let mut positions_by_step: Vec<(u32, u32)> =
            numbered_records.map(|(pos, record)| (record.step, pos)).collect();
        positions_by_step.sort_unstable();
        Self { records, positions_by_step }
    }

    /// Every record, in chronological order.
    #[must_use]
    pub fn records(&self) -> &[Record] {
        &self.records
    }

    /// Iterates over the records that carry this step number, with their trace positions. These are the
    /// records of the step itself, and any later records of the same node before the node's next step.
    pub fn step_records(&self, step: u32) -> impl Iterator<Item = (usize, &Record)> {
        let first_match = self.positions_by_step.partition_point(|(other_step, _)| *other_step < step);
        let step_positions = self.positions_by_step[first_match..]
            .iter()
            .take_while(move |(other_step, _)| *other_step == step);
        step_positions.map(|(_, pos)| (*pos as usize, &self.records[*pos as usize]))
    }

    /// Returns the trace position and the record of the event that began `step`, or `None` if the trace
    /// has no such step.
    #[must_use]
    pub fn step_start(&self, step: u32) -> Option<(usize, &Record)> {
        steps::step_start_pos(&self.records, step).map(|pos| (pos, &self.records[pos]))
    }

    /// Iterates backwards over the causal chain of `step`: the event that began the step, then the
    /// event that began the causing step, and so on until an event has no cause. Yields each event with
    /// its trace position.
    pub fn causes(&self, step: u32) -> impl Iterator<Item = (usize, &Record)> {
        steps::causal_chain(&self.records, step)
    }

    /// Returns the number of the last step that `node` began before trace position `pos`, or 0 if there
    /// is none.
    #[must_use]
    pub fn last_step(&self, node: NodeId, pos: usize) -> u32 {
        let mut earlier_records = self.records[..pos.min(self.records.len())].iter().rev();
        let is_step_start = |record: &&Record| record.node == node && begins_step(record.what);
        earlier_records.find(is_step_start).map_or(0, |record| record.step)
    }

    /// Returns the trace position at which a message was sent, given the position of its arrival.
    /// Returns `None` if the record at `arrival_pos` is not a message arrival.
    #[must_use]
    pub fn send_pos(&self, arrival_pos: usize) -> Option<usize> {
        let record = self.records.get(arrival_pos)?;
        let kind = received_kind(record.what)?;
        let is_matching_send = |(pos, send_record): &(usize, &Record)| {
            *pos < arrival_pos
                && sent_kind(send_record.what).is_some_and(|(other_kind, _)| other_kind == kind)
                && is_same_message(send_record, record)
        };
        self.step_records(record.cause).filter(is_matching_send).last().map(|(pos, _)| pos)
    }

    /// Returns the send and arrival positions of every message in the run, in send order. A duplicated
    /// message appears once for each copy that arrived.
    #[must_use]
    pub fn message_paths(&self) -> Vec<MessagePath> {
        let mut paths: Vec<MessagePath> = Vec::new();
        let mut in_flight_paths: BTreeMap<MessageKey, VecDeque<usize>> = BTreeMap::new();
        let mut delivered_send_positions: BTreeMap<MessageKey, usize> = BTreeMap::new();
        for (pos, record) in self.records.iter().enumerate() {
            if let Some((kind, can_arrive)) = sent_kind(record.what).filter(|_| is_sent(record)) {
                if can_arrive {
                    in_flight_paths
                        .entry(message_key(record, kind, true))
                        .or_default()
                        .push_back(paths.len());
                }
                paths.push(MessagePath { sent: pos, arrived: None });
            } else if let Some(kind) = received_kind(record.what) {
                let key = message_key(record, kind, false);
                if let Some(i) = in_flight_paths.get_mut(&key).and_then(VecDeque::pop_front) {
                    paths[i].arrived = Some(pos);
                    delivered_send_positions.insert(key, paths[i].sent);
                } else if let Some(send_pos) = delivered_send_positions.get(&key) {
                    paths.push(MessagePath { sent: *send_pos, arrived: Some(pos) });
                }
            }
        }
        paths.sort_by_key(|path| (path.sent, path.arrived));
        paths
    }
}

/// Identifies a message by its sending step, sender, receiver, kind, term and payload.
type MessageKey = (u32, NodeId, NodeId, Kind, u32, Option<Payload>);

fn message_key(record: &Record, kind: Kind, is_send: bool) -> MessageKey {
    let Record { node, peer, step, cause: cause_step, term, .. } = *record;
    let payload = record.event().payload();
    match is_send {
        true => (step, node, peer, kind, term, payload),
        false => (cause_step, peer, node, kind, term, payload),
    }
}

/// Returns true if a send record and an arrival record agree on sender, receiver, term and payload.
fn is_same_message(send_record: &Record, arrival_record: &Record) -> bool {
    let same_link = send_record.node == arrival_record.peer && send_record.peer == arrival_record.node;
    same_link
        && (send_record.term, send_record.event().payload())
            == (arrival_record.term, arrival_record.event().payload())
}

/// If `record_kind` is a message send, returns the message kind and whether the message can still
/// arrive (false if the network dropped it). Returns `None` for other records.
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

/// If `record_kind` is a message arrival, returns the message kind. Returns `None` for other
/// records.
#[must_use]
pub fn received_kind(record_kind: RecordKind) -> Option<Kind> {
    if let RecordKind::Received(kind) = record_kind { Some(kind) } else { None }
}

/// Returns true if `record` is the send of a message called `message_name`, such as "AppendEntries",
/// whether or not the message was delivered.
pub(crate) fn is_send_of(record: &Record, message_name: &str) -> bool {
    sent_kind(record.what).is_some_and(|(kind, _)| kind.standard_name() == message_name)
}

/// Returns true if `record` is the arrival of a message called `message_name`, such as "AppendEntries".
pub(crate) fn is_receipt_of(record: &Record, message_name: &str) -> bool {
    received_kind(record.what).is_some_and(|kind| kind.standard_name() == message_name)
}

/// Returns true if `record` is a reply that grants a vote or reports success. A PreVoteReply has no
/// such flag in the trace: its payload has a `count` of 1 if the pre-vote is granted.
pub(crate) fn is_positive_reply(record: &Record) -> bool {
    let is_pre_vote = record.what.message().is_some_and(|kind| kind.standard_name() == "PreVoteReply");
    record.granted() == Some(true)
        || is_pre_vote && matches!(record.event().payload(), Some(Payload::Other { count: 1, .. }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trace_record(step: u32, cause_step: u32, node: u8, peer: u8, record_kind: RecordKind) -> Record {
        Record {
            time: 0,
            step,
            cause: cause_step,
            term: 1,
            a: 0,
            b: 1,
            node: NodeId(node),
            peer: NodeId(peer),
            what: record_kind,
        }
    }

    #[test]
    fn duplicated_message_links_both_arrivals_to_the_same_send() {
        let request_vote = Kind::RequestVote;
        let trace = IndexedTrace::new(vec![
            trace_record(1, 0, 0, 0, RecordKind::ElectionTimeout),
            trace_record(1, 1, 0, 1, RecordKind::Sent(request_vote)),
            trace_record(1, 1, 0, 2, RecordKind::Lost(request_vote)),
            trace_record(2, 0, 1, 1, RecordKind::Interval),
            trace_record(3, 1, 1, 0, RecordKind::Received(request_vote)),
            trace_record(1, 0, 0, 0, RecordKind::Crashed),
            trace_record(4, 1, 1, 0, RecordKind::Received(request_vote)),
        ]);
        assert_eq!((trace.send_pos(4), trace.send_pos(6), trace.send_pos(3)), (Some(1), Some(1), None));
        let paths: Vec<_> = trace.message_paths().iter().map(|path| (path.sent, path.arrived)).collect();
        assert_eq!(paths, [(1, Some(4)), (1, Some(6)), (2, None)], "the message came twice");
        assert_eq!(trace.step_records(1).map(|(pos, _)| pos).collect::<Vec<_>>(), [0, 1, 2, 5]);
        assert_eq!(trace.step_start(1).map(|(pos, _)| pos), Some(0));
        assert_eq!((trace.last_step(NodeId(1), 4), trace.last_step(NodeId(1), 5)), (2, 3));
    }
}

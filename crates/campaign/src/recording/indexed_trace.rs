//! An index over the trace of a run. Looks up the records of a step, the event that began a step,
//! and the send and arrival of each message.
//!
//! The records of one step need not be adjacent, because other nodes keep running while a node waits
//! for its disk.

use crate::causes::steps;
use std::collections::BTreeSet;
use whitewater_check::observe::Kind;
use whitewater_check::types::NodeId;
use whitewater_sim::decoded::Payload;
use whitewater_sim::trace::{Record, RecordKind};

pub use crate::causes::steps::begins_step;

/// The trace of a run, with an index for looking up records by step number.
#[derive(Clone, Debug, Default)]
pub struct IndexedTrace {
    records: Vec<Record>,
    /// The trace position of every record, sorted by step number.
    positions_by_step: Vec<u32>,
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
        Self { positions_by_step: sort_positions_by_step(&records), records }
    }

    pub(super) fn into_records(self) -> Vec<Record> {
        self.records
    }

    /// Every record, in chronological order.
    #[must_use]
    pub fn records(&self) -> &[Record] {
        &self.records
    }

    /// Iterates over the records that carry this step number, with their trace positions. These are the
    /// records of the step itself, and any later records of the same node before the node's next step.
    pub fn step_records(&self, step: u32) -> impl Iterator<Item = (usize, &Record)> {
        let first_match =
            self.positions_by_step.partition_point(|pos| self.records[*pos as usize].step < step);
        let later_records = self.positions_by_step[first_match..]
            .iter()
            .map(|pos| (*pos as usize, &self.records[*pos as usize]));
        later_records.take_while(move |(_, record)| record.step == step)
    }

    /// Returns the trace position and the record of the event that began `step`, or `None` if the trace
    /// has no such step.
    #[must_use]
    pub fn step_start(&self, step: u32) -> Option<(usize, &Record)> {
        // A search without the index would scan over long steps, such as a restart that applies the whole log.
        self.step_records(step).find(|(_, record)| begins_step(record.what))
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
        let mut in_flight_paths: BTreeSet<(MessageKey, usize)> = BTreeSet::new();
        for (pos, record) in self.records.iter().enumerate() {
            if let Some((kind, can_arrive)) = sent_kind(record.what).filter(|_| is_sent(record)) {
                if can_arrive {
                    in_flight_paths.insert((message_key(record, kind, true), paths.len()));
                }
                paths.push(MessagePath { sent: pos, arrived: None });
            } else if let Some(kind) = received_kind(record.what) {
                let key = message_key(record, kind, false);
                if let Some(&(_, i)) = in_flight_paths.range((key, 0)..=(key, usize::MAX)).next() {
                    in_flight_paths.remove(&(key, i));
                    paths[i].arrived = Some(pos);
                } else if let Some(send_pos) = self.send_pos_of_duplicate(key, pos) {
                    paths.push(MessagePath { sent: send_pos, arrived: Some(pos) });
                }
            }
        }
        paths.sort_unstable_by_key(|path| (path.sent, path.arrived));
        paths
    }

    /// Returns the position of the last send of the message `key` before `arrival_pos` that was not lost.
    fn send_pos_of_duplicate(&self, key: MessageKey, arrival_pos: usize) -> Option<usize> {
        let is_matching_send = |(_, record): &(usize, &Record)| {
            let send = sent_kind(record.what).filter(|(_, can_arrive)| *can_arrive && is_sent(record));
            send.is_some_and(|(kind, _)| message_key(record, kind, true) == key)
        };
        let earlier_records =
            self.step_records(self.records[arrival_pos].cause).take_while(|(pos, _)| *pos < arrival_pos);
        earlier_records.filter(is_matching_send).last().map(|(pos, _)| pos)
    }
}

/// Returns the positions of all records, ordered by step and then by position. This is a counting sort.
fn sort_positions_by_step(records: &[Record]) -> Vec<u32> {
    // A whole trace has more records than steps. In a part of one, the higher steps share the last bucket.
    let last_bucket = records.iter().map(|record| record.step as usize).max().unwrap_or(0).min(records.len());
    let bucket_of = |record: &Record| (record.step as usize).min(last_bucket);
    let mut next_slots = vec![0_u32; last_bucket + 2];
    records.iter().for_each(|record| next_slots[bucket_of(record) + 1] += 1);
    (1..=last_bucket).for_each(|bucket| next_slots[bucket] += next_slots[bucket - 1]);
    let last_bucket_start = next_slots[last_bucket] as usize;
    let mut positions = vec![0; records.len()];
    for (pos, record) in (0..).zip(records) {
        let slot = &mut next_slots[bucket_of(record)];
        positions[*slot as usize] = pos;
        *slot += 1;
    }
    positions[last_bucket_start..].sort_by_key(|pos| records[*pos as usize].step);
    positions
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

/// Returns true for the kinds of messages that answer another.
pub(crate) fn is_reply_kind(kind: Kind) -> bool {
    matches!(kind, Kind::RequestVoteReply | Kind::AppendEntriesReply)
        || kind.standard_name().ends_with("Reply")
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
    fn positions_are_sorted_by_step_even_in_a_part_of_a_trace() {
        let records = [u32::MAX, 2, 90, 0, 2, 90].map(|step| trace_record(step, 0, 0, 0, RecordKind::Wrote));
        assert_eq!(sort_positions_by_step(&records), [3, 1, 4, 2, 5, 0]);
        assert!(sort_positions_by_step(&[]).is_empty());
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

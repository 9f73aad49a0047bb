//! Tracks each message from when it is sent until it is delivered or lost.
//!
//! A recording pairs each send with its arrival. This module adds what sequence diagrams also need:
//! why a message was not delivered, whether it is a duplicate, and whether a later message overtook it.

use std::collections::{BTreeMap, VecDeque};
use whitewater_campaign::recording::indexed_trace::{IndexedTrace, MessagePath, sent_kind};
use whitewater_check::observe::Kind;
use whitewater_check::types::NodeId;
use whitewater_sim::trace::{Record, RecordKind};

/// The delivery outcome of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Delivery {
    /// The message was delivered.
    Arrived,
    /// The network dropped the message at random.
    Lost,
    /// The link was already cut, or its connection broken, when the message was sent.
    Cut,
    /// A scenario action dropped the message.
    Dropped,
    /// A partition cut the link while the message was in flight.
    Severed,
    /// The receiving node was down when the message arrived.
    Missed,
    /// The message was still in flight when the run ended.
    Flying,
}

/// The path of one message from sender to receiver. Each copy of a duplicated message has its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageTrip {
    /// The trace index of the record in which the message was sent.
    pub sent: usize,
    /// The trace index of the record in which the message was delivered or dropped. Equals `sent` if
    /// the trace has no such later record.
    pub end: usize,
    /// The delivery outcome.
    pub fate: Delivery,
    /// Whether this is a duplicate of a message that has already arrived.
    pub copy: bool,
    /// Whether a message that was sent later on the same link arrived first.
    pub late: bool,
}

/// Returns all messages of a run with their delivery outcomes, in the order in which they were sent.
#[must_use]
pub fn message_trips(trace: &IndexedTrace) -> Vec<MessageTrip> {
    let records = trace.records();
    let mut dropped_messages = DroppedMessages::from_records(records);
    let mut previous_send_index = None;
    let to_trip = |MessagePath { sent: send_index, arrived: arrival_index }| {
        let is_duplicate = previous_send_index.replace(send_index) == Some(send_index);
        let (end_index, delivery) = match arrival_index {
            Some(end_index) => (end_index, Delivery::Arrived),
            None => dropped_messages.take_drop_outcome(records, send_index),
        };
        MessageTrip { sent: send_index, end: end_index, fate: delivery, copy: is_duplicate, late: false }
    };
    let mut trips: Vec<MessageTrip> = trace.message_paths().into_iter().map(to_trip).collect();
    mark_overtaken(records, &mut trips);
    trips
}

/// The trace index and cause of each message that was dropped in flight or at a crashed receiver.
struct DroppedMessages(BTreeMap<MessageKey, VecDeque<(usize, Delivery)>>);

/// Identifies a message by its sending step, sender, receiver, kind and term.
type MessageKey = (u32, NodeId, NodeId, Kind, u32);

impl DroppedMessages {
    fn from_records(records: &[Record]) -> Self {
        let mut dropped_messages: BTreeMap<_, VecDeque<_>> = BTreeMap::new();
        for (index, record) in records.iter().enumerate() {
            #[expect(
                clippy::wildcard_enum_match_arm,
                reason = "among all kinds of record, only these end a message"
            )]
            let (kind, delivery) = match record.what {
                RecordKind::Severed(kind) => (kind, Delivery::Severed),
                RecordKind::Missed(kind) => (kind, Delivery::Missed),
                _ => continue,
            };
            let key = (record.cause, record.peer, record.node, kind, record.term);
            dropped_messages.entry(key).or_default().push_back((index, delivery));
        }
        Self(dropped_messages)
    }

    /// Finds why the message sent at trace index `send_index` was not delivered. Returns the trace
    /// index at which the message was dropped (or `send_index` if there is none), and the reason.
    fn take_drop_outcome(&mut self, records: &[Record], send_index: usize) -> (usize, Delivery) {
        let record = &records[send_index];
        #[expect(clippy::wildcard_enum_match_arm, reason = "all other messages are still on their way")]
        match record.what {
            RecordKind::Lost(_) => (send_index, Delivery::Lost),
            RecordKind::Cut(_) => (send_index, Delivery::Cut),
            RecordKind::Dropped(_) => (send_index, Delivery::Dropped),
            record_kind => {
                let kind = sent_kind(record_kind).map_or(Kind::Other, |(kind, _)| kind);
                let key = (record.step, record.node, record.peer, kind, record.term);
                let drop_index_and_cause = self.0.get_mut(&key).and_then(VecDeque::pop_front);
                drop_index_and_cause.unwrap_or((send_index, Delivery::Flying))
            }
        }
    }
}

/// Marks messages that were overtaken by a later one on the same link.
fn mark_overtaken(records: &[Record], trips: &mut [MessageTrip]) {
    let mut arrivals: Vec<usize> = (0..trips.len()).filter(|&i| trips[i].fate == Delivery::Arrived).collect();
    arrivals.sort_unstable_by_key(|&i| trips[i].end);
    let mut latest_send_by_link: BTreeMap<(NodeId, NodeId), usize> = BTreeMap::new();
    for i in arrivals {
        let MessageTrip { sent: send_index, copy: is_duplicate, .. } = trips[i];
        let latest_send =
            latest_send_by_link.entry((records[send_index].node, records[send_index].peer)).or_default();
        trips[i].late = !is_duplicate && send_index < *latest_send;
        *latest_send = send_index.max(*latest_send);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trace_record(step: u32, cause_step: u32, node: u8, peer: u8, kind: RecordKind) -> Record {
        Record {
            time: 0,
            step,
            cause: cause_step,
            term: 1,
            a: 0,
            b: step.max(cause_step),
            node: NodeId(node),
            peer: NodeId(peer),
            what: kind,
        }
    }

    #[test]
    fn messages_are_classified_by_delivery_outcome() {
        let kind = Kind::AppendEntries;
        let send_record = |step, peer, record_kind| trace_record(step, 0, 0, peer, record_kind);
        let arrival_record = |cause_step, node, record_kind| Record {
            step: 9,
            b: cause_step,
            ..trace_record(9, cause_step, node, 0, record_kind)
        };
        let records = vec![
            send_record(1, 1, RecordKind::Sent(kind)),
            send_record(2, 1, RecordKind::Sent(kind)),
            send_record(2, 2, RecordKind::Lost(kind)),
            send_record(3, 2, RecordKind::Cut(kind)),
            send_record(4, 2, RecordKind::Dropped(kind)),
            send_record(5, 2, RecordKind::Held(kind)),
            send_record(6, 2, RecordKind::Sent(kind)),
            send_record(7, 2, RecordKind::Sent(kind)),
            arrival_record(2, 1, RecordKind::Received(kind)),
            arrival_record(1, 1, RecordKind::Received(kind)),
            arrival_record(2, 1, RecordKind::Received(kind)),
            arrival_record(6, 2, RecordKind::Severed(kind)),
            arrival_record(7, 2, RecordKind::Missed(kind)),
        ];
        let actual: Vec<_> = message_trips(&IndexedTrace::new(records))
            .iter()
            .map(|trip| (trip.sent, trip.end, trip.fate, trip.copy, trip.late))
            .collect();
        let expected = [
            (0, 9, Delivery::Arrived, false, true),
            (1, 8, Delivery::Arrived, false, false),
            (1, 10, Delivery::Arrived, true, false),
            (2, 2, Delivery::Lost, false, false),
            (3, 3, Delivery::Cut, false, false),
            (4, 4, Delivery::Dropped, false, false),
            (5, 5, Delivery::Flying, false, false),
            (6, 11, Delivery::Severed, false, false),
            (7, 12, Delivery::Missed, false, false),
        ];
        assert_eq!(actual, expected);
    }
}

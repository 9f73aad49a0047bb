//! Tracks each message from when it is sent until it is delivered or lost.
//!
//! This adds what diagrams need to the message paths of a recording: why a message was not delivered,
//! whether it is a duplicate, and whether a later message overtook it.

use std::collections::{BTreeMap, VecDeque};
use whitewater_campaign::recording::indexed_trace::{IndexedTrace, MessagePath, sent_kind};
use whitewater_check::observe::Kind;
use whitewater_check::types::NodeId;
use whitewater_sim::trace::{Record, RecordKind};

#[doc(hidden)]
pub use crate::compat::messages::*;

/// The delivery outcome of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Delivery {
    /// The message was delivered.
    Arrived,
    /// It was lost at random.
    Lost,
    /// Its link was already cut when it was sent.
    Cut,
    /// A scenario action dropped it.
    Dropped,
    /// Its link was cut while it was in flight.
    Severed,
    /// Its receiver was down.
    Missed,
    /// It was still in flight when the run ended.
    Flying,
}

/// A message, or one copy of a duplicated message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageTrip {
    /// The trace index of the record that sent it.
    pub sent: usize,
    /// The trace index of the record that delivered or dropped it. Equals `sent` if there is none.
    pub end: usize,
    /// The delivery outcome.
    pub fate: Delivery,
    /// Whether it is the second copy of a message that has already arrived.
    pub copy: bool,
    /// Whether a message that was sent later on the same link arrived first.
    pub late: bool,
}

/// All messages of a run, in the order of sending.
#[must_use]
pub fn message_trips(trace: &IndexedTrace) -> Vec<MessageTrip> {
    let records = trace.records();
    let mut drops = DropIndex::from_records(records);
    let mut last_sent = None;
    let mut trips: Vec<MessageTrip> = Vec::new();
    for MessagePath { sent, arrived } in trace.message_paths() {
        let is_duplicate = last_sent.replace(sent) == Some(sent);
        let (end, delivery) = match arrived {
            Some(end) => (end, Delivery::Arrived),
            None => drops.take(records, sent),
        };
        trips.push(MessageTrip { sent, end, fate: delivery, copy: is_duplicate, late: false });
    }
    mark_late(records, &mut trips);
    trips
}

/// The trace index and cause of each message that was dropped in flight or at a crashed receiver.
struct DropIndex(BTreeMap<MessageKey, VecDeque<(usize, Delivery)>>);

/// What identifies a message: the step that sent it, sender, receiver, kind and term.
type MessageKey = (u32, NodeId, NodeId, Kind, u32);

impl DropIndex {
    fn from_records(records: &[Record]) -> Self {
        let mut drops: BTreeMap<_, VecDeque<_>> = BTreeMap::new();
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
            drops.entry(key).or_default().push_back((index, delivery));
        }
        Self(drops)
    }

    /// Returns the end index and outcome of the undelivered message sent at trace index `sent`.
    fn take(&mut self, records: &[Record], sent: usize) -> (usize, Delivery) {
        let record = &records[sent];
        #[expect(clippy::wildcard_enum_match_arm, reason = "all other messages are still on their way")]
        match record.what {
            RecordKind::Lost(_) => (sent, Delivery::Lost),
            RecordKind::Cut(_) => (sent, Delivery::Cut),
            RecordKind::Dropped(_) => (sent, Delivery::Dropped),
            what => {
                let kind = sent_kind(what).map_or(Kind::Other, |(kind, _)| kind);
                let key = (record.step, record.node, record.peer, kind, record.term);
                let end = self.0.get_mut(&key).and_then(VecDeque::pop_front);
                end.unwrap_or((sent, Delivery::Flying))
            }
        }
    }
}

/// Marks messages that were overtaken by a later one on the same link.
fn mark_late(records: &[Record], trips: &mut [MessageTrip]) {
    let mut arrivals: Vec<usize> = (0..trips.len()).filter(|&i| trips[i].fate == Delivery::Arrived).collect();
    arrivals.sort_unstable_by_key(|&i| trips[i].end);
    let mut newest: BTreeMap<(NodeId, NodeId), usize> = BTreeMap::new();
    for i in arrivals {
        let MessageTrip { sent, copy: is_duplicate, .. } = trips[i];
        let newest = newest.entry((records[sent].node, records[sent].peer)).or_default();
        trips[i].late = !is_duplicate && sent < *newest;
        *newest = sent.max(*newest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(step: u32, cause: u32, node: u8, peer: u8, what: RecordKind) -> Record {
        Record {
            time: 0,
            step,
            cause,
            term: 1,
            a: 0,
            b: step.max(cause),
            node: NodeId(node),
            peer: NodeId(peer),
            what,
        }
    }

    #[test]
    fn messages_are_classified_by_delivery_outcome() {
        let kind = Kind::AppendEntries;
        let send = |step, peer, what| record(step, 0, 0, peer, what);
        let end = |cause, node, what| Record { step: 9, b: cause, ..record(9, cause, node, 0, what) };
        let records = vec![
            send(1, 1, RecordKind::Sent(kind)),
            send(2, 1, RecordKind::Sent(kind)),
            send(2, 2, RecordKind::Lost(kind)),
            send(3, 2, RecordKind::Cut(kind)),
            send(4, 2, RecordKind::Dropped(kind)),
            send(5, 2, RecordKind::Held(kind)),
            send(6, 2, RecordKind::Sent(kind)),
            send(7, 2, RecordKind::Sent(kind)),
            end(2, 1, RecordKind::Received(kind)),
            end(1, 1, RecordKind::Received(kind)),
            end(2, 1, RecordKind::Received(kind)),
            end(6, 2, RecordKind::Severed(kind)),
            end(7, 2, RecordKind::Missed(kind)),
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

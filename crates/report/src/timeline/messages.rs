//! Follows each message from its sending to its end.
//!
//! This adds details that a picture needs to the arrows of a film: why a message did not arrive, whether it is a
//! duplicate, and whether a later message overtook it.

use std::collections::{BTreeMap, VecDeque};
use whitewater_campaign::film::tape::{Arrow, Tape, left};
use whitewater_check::observe::Kind;
use whitewater_check::types::NodeId;
use whitewater_sim::trace::{Record, What};

/// What happened to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    /// It arrived.
    Arrived,
    /// It was lost at random.
    Lost,
    /// Its link was already cut when it was sent.
    Cut,
    /// An act dropped it.
    Dropped,
    /// Its link was cut while it was on its way.
    Severed,
    /// Its receiver was down.
    Missed,
    /// The run ended before it arrived.
    Flying,
}

/// A message, or one copy of a duplicated message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flight {
    /// The position in the trace of the record of its sending.
    pub sent: usize,
    /// The position of the record of its end. If there is no such record, the position of its sending.
    pub end: usize,
    /// What happened to it.
    pub fate: Fate,
    /// Whether it is the second copy of a message that has already arrived.
    pub copy: bool,
    /// Whether a message that was sent later on the same link arrived first.
    pub late: bool,
}

/// All messages of a run, in the order of sending.
#[must_use]
pub fn flights(tape: &Tape) -> Vec<Flight> {
    let records = tape.records();
    let mut ends = Ends::of(records);
    let mut last_sent = None;
    let mut flights: Vec<Flight> = Vec::new();
    for Arrow { sent, arrived } in tape.arrows() {
        let copy = last_sent.replace(sent) == Some(sent);
        let (end, fate) = match arrived {
            Some(end) => (end, Fate::Arrived),
            None => ends.take(records, sent),
        };
        flights.push(Flight { sent, end, fate, copy, late: false });
    }
    mark_late(records, &mut flights);
    flights
}

/// The ends of messages that did not arrive at a process.
struct Ends(BTreeMap<Key, VecDeque<(usize, Fate)>>);

/// What identifies a message: the step that sent it, sender, receiver, kind and term.
type Key = (u32, NodeId, NodeId, Kind, u32);

impl Ends {
    fn of(records: &[Record]) -> Self {
        let mut ends: BTreeMap<_, VecDeque<_>> = BTreeMap::new();
        for (place, record) in records.iter().enumerate() {
            #[expect(
                clippy::wildcard_enum_match_arm,
                reason = "among all kinds of record, only these end a message"
            )]
            let (kind, fate) = match record.what {
                What::Severed(kind) => (kind, Fate::Severed),
                What::Missed(kind) => (kind, Fate::Missed),
                _ => continue,
            };
            let key = (record.cause, record.peer, record.node, kind, record.term);
            ends.entry(key).or_default().push_back((place, fate));
        }
        Self(ends)
    }

    /// Returns what happened to a message that was sent at this position and did not arrive.
    fn take(&mut self, records: &[Record], sent: usize) -> (usize, Fate) {
        let record = &records[sent];
        #[expect(clippy::wildcard_enum_match_arm, reason = "all other messages are still on their way")]
        match record.what {
            What::Lost(_) => (sent, Fate::Lost),
            What::Cut(_) => (sent, Fate::Cut),
            What::Dropped(_) => (sent, Fate::Dropped),
            what => {
                let kind = left(what).map_or(Kind::Other, |(kind, _)| kind);
                let key = (record.step, record.node, record.peer, kind, record.term);
                let end = self.0.get_mut(&key).and_then(VecDeque::pop_front);
                end.unwrap_or((sent, Fate::Flying))
            }
        }
    }
}

/// Marks messages that were overtaken by a later one on the same link.
fn mark_late(records: &[Record], flights: &mut [Flight]) {
    let mut arrivals: Vec<usize> = (0..flights.len()).filter(|&i| flights[i].fate == Fate::Arrived).collect();
    arrivals.sort_unstable_by_key(|&i| flights[i].end);
    let mut newest: BTreeMap<(NodeId, NodeId), usize> = BTreeMap::new();
    for i in arrivals {
        let Flight { sent, copy, .. } = flights[i];
        let newest = newest.entry((records[sent].node, records[sent].peer)).or_default();
        flights[i].late = !copy && sent < *newest;
        *newest = sent.max(*newest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(step: u32, cause: u32, node: u8, peer: u8, what: What) -> Record {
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
    fn what_becomes_of_messages_is_told_apart() {
        let kind = Kind::AppendEntries;
        let send = |step, peer, what| record(step, 0, 0, peer, what);
        let end = |cause, node, what| Record { step: 9, b: cause, ..record(9, cause, node, 0, what) };
        let records = vec![
            send(1, 1, What::Sent(kind)),
            send(2, 1, What::Sent(kind)),
            send(2, 2, What::Lost(kind)),
            send(3, 2, What::Cut(kind)),
            send(4, 2, What::Dropped(kind)),
            send(5, 2, What::Held(kind)),
            send(6, 2, What::Sent(kind)),
            send(7, 2, What::Sent(kind)),
            end(2, 1, What::Received(kind)),
            end(1, 1, What::Received(kind)),
            end(2, 1, What::Received(kind)),
            end(6, 2, What::Severed(kind)),
            end(7, 2, What::Missed(kind)),
        ];
        let seen: Vec<_> = flights(&Tape::new(records))
            .iter()
            .map(|flight| (flight.sent, flight.end, flight.fate, flight.copy, flight.late))
            .collect();
        let expected = [
            (0, 9, Fate::Arrived, false, true),
            (1, 8, Fate::Arrived, false, false),
            (1, 10, Fate::Arrived, true, false),
            (2, 2, Fate::Lost, false, false),
            (3, 3, Fate::Cut, false, false),
            (4, 4, Fate::Dropped, false, false),
            (5, 5, Fate::Flying, false, false),
            (6, 11, Fate::Severed, false, false),
            (7, 12, Fate::Missed, false, false),
        ];
        assert_eq!(seen, expected);
    }
}

//! The trace of a run with an index: finds the records of a step, the event that began it, and where a message was sent
//! and received.
//!
//! The records of one step need not be next to each other, because a node may wait for its disk while other nodes go
//! on.

use crate::causes::steps;
use std::collections::{BTreeMap, VecDeque};
use whitewater_check::observe::Kind;
use whitewater_check::types::NodeId;
use whitewater_sim::decoded::Payload;
use whitewater_sim::trace::{Record, What};

pub use crate::causes::steps::begins_step;

/// A trace and its index.
#[derive(Clone, Debug, Default)]
pub struct Tape {
    records: Vec<Record>,
    /// The step and the position of every record, sorted.
    by_step: Vec<(u32, u32)>,
}

/// A message: where it was sent and where it arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrow {
    /// The position of the record of its sending.
    pub sent: usize,
    /// The position of the record of its arrival. `None` if the message was lost or its receiver was down.
    pub arrived: Option<usize>,
}

impl Tape {
    /// Builds the index of a trace.
    #[must_use]
    pub fn new(records: Vec<Record>) -> Self {
        let places = (0..).zip(&records);
        let mut by_step: Vec<(u32, u32)> = places.map(|(place, record)| (record.step, place)).collect();
        by_step.sort_unstable();
        Self { records, by_step }
    }

    /// Every record, in the order in which things happened.
    #[must_use]
    pub fn records(&self) -> &[Record] {
        &self.records
    }

    /// The records of a step, and those of its node until its next step, with their positions.
    pub fn of_step(&self, step: u32) -> impl Iterator<Item = (usize, &Record)> {
        let from = self.by_step.partition_point(|(of, _)| *of < step);
        let own = self.by_step[from..].iter().take_while(move |(of, _)| *of == step);
        own.map(|(_, place)| (*place as usize, &self.records[*place as usize]))
    }

    /// The event that began a step, with its position. `None` if the trace has no such step.
    #[must_use]
    pub fn event(&self, step: u32) -> Option<(usize, &Record)> {
        steps::event(&self.records, step).map(|place| (place, &self.records[place]))
    }

    /// The event that began a step, the event that caused it, and so on back to an event without a cause. Each comes
    /// with its position.
    pub fn causes(&self, step: u32) -> impl Iterator<Item = (usize, &Record)> {
        steps::causes(&self.records, step)
    }

    /// The last step that a node began before a position of the trace. 0 if there is none.
    #[must_use]
    pub fn last_step(&self, node: NodeId, place: usize) -> u32 {
        let mut before = self.records[..place.min(self.records.len())].iter().rev();
        let own = |record: &&Record| record.node == node && begins_step(record.what);
        before.find(own).map_or(0, |record| record.step)
    }

    /// The position at which a message was sent, for the position of its arrival. `None` if no message arrived there.
    #[must_use]
    pub fn sender(&self, arrival: usize) -> Option<usize> {
        let record = self.records.get(arrival)?;
        let kind = arrived(record.what)?;
        let same = |(place, sent): &(usize, &Record)| {
            *place < arrival && left(sent.what).is_some_and(|(of, _)| of == kind) && is_of(sent, record)
        };
        self.of_step(record.cause).filter(same).last().map(|(place, _)| place)
    }

    /// Every message of the run, in the order of sending. The second copy of a duplicated message has an arrow of its
    /// own.
    #[must_use]
    pub fn arrows(&self) -> Vec<Arrow> {
        let mut arrows: Vec<Arrow> = Vec::new();
        let mut flying: BTreeMap<Key, VecDeque<usize>> = BTreeMap::new();
        let mut seen: BTreeMap<Key, usize> = BTreeMap::new();
        for (place, record) in self.records.iter().enumerate() {
            if let Some((kind, flies)) = left(record.what).filter(|_| is_sent(record)) {
                if flies {
                    flying.entry(key(record, kind, true)).or_default().push_back(arrows.len());
                }
                arrows.push(Arrow { sent: place, arrived: None });
            } else if let Some(kind) = arrived(record.what) {
                let key = key(record, kind, false);
                if let Some(arrow) = flying.get_mut(&key).and_then(VecDeque::pop_front) {
                    arrows[arrow].arrived = Some(place);
                    seen.insert(key, arrows[arrow].sent);
                } else if let Some(sent) = seen.get(&key) {
                    arrows.push(Arrow { sent: *sent, arrived: Some(place) });
                }
            }
        }
        arrows.sort_by_key(|arrow| (arrow.sent, arrow.arrived));
        arrows
    }
}

/// What identifies a message: the step that sent it, sender, receiver, kind, term and payload.
type Key = (u32, NodeId, NodeId, Kind, u32, Option<Payload>);

fn key(record: &Record, kind: Kind, leaves: bool) -> Key {
    let Record { node, peer, step, cause, term, .. } = *record;
    let payload = record.event().payload();
    match leaves {
        true => (step, node, peer, kind, term, payload),
        false => (cause, peer, node, kind, term, payload),
    }
}

/// Returns true if both records are about the same message.
fn is_of(sent: &Record, arrival: &Record) -> bool {
    let ends = sent.node == arrival.peer && sent.peer == arrival.node;
    ends && (sent.term, sent.event().payload()) == (arrival.term, arrival.event().payload())
}

/// The kind of the message that a record says was sent, and true if it can arrive. `None` for other records.
#[must_use]
pub fn left(what: What) -> Option<(Kind, bool)> {
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these records are about sending")]
    match what {
        What::Sent(kind) | What::Held(kind) => Some((kind, true)),
        What::Lost(kind) | What::Cut(kind) | What::Dropped(kind) => Some((kind, false)),
        _ => None,
    }
}

/// Returns true if a record says that a message was sent to another node. What a node reports to an administrator is
/// not such a message.
#[must_use]
pub fn is_sent(record: &Record) -> bool {
    left(record.what).is_some() && record.event().message().is_some()
}

/// The kind of the message that a record says has arrived. `None` for other records.
#[must_use]
pub fn arrived(what: What) -> Option<Kind> {
    if let What::Received(kind) = what { Some(kind) } else { None }
}

/// Returns true if the record is the sending of a message with this standard name, whatever became of it.
pub(crate) fn sends(record: &Record, name: &str) -> bool {
    left(record.what).is_some_and(|(kind, _)| kind.standard_name() == name)
}

/// Returns true if the record is the arrival of a message with this standard name.
pub(crate) fn receives(record: &Record, name: &str) -> bool {
    arrived(record.what).is_some_and(|kind| kind.standard_name() == name)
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

    fn record(step: u32, cause: u32, node: u8, peer: u8, what: What) -> Record {
        Record { time: 0, step, cause, term: 1, a: 0, b: 1, node: NodeId(node), peer: NodeId(peer), what }
    }

    #[test]
    fn messages_are_followed_both_ways() {
        let vote = Kind::RequestVote;
        let tape = Tape::new(vec![
            record(1, 0, 0, 0, What::ElectionTimeout),
            record(1, 1, 0, 1, What::Sent(vote)),
            record(1, 1, 0, 2, What::Lost(vote)),
            record(2, 0, 1, 1, What::Interval),
            record(3, 1, 1, 0, What::Received(vote)),
            record(1, 0, 0, 0, What::Crashed),
            record(4, 1, 1, 0, What::Received(vote)),
        ]);
        assert_eq!((tape.sender(4), tape.sender(6), tape.sender(3)), (Some(1), Some(1), None));
        let arrows: Vec<_> = tape.arrows().iter().map(|arrow| (arrow.sent, arrow.arrived)).collect();
        assert_eq!(arrows, [(1, Some(4)), (1, Some(6)), (2, None)], "the message came twice");
        assert_eq!(tape.of_step(1).map(|(place, _)| place).collect::<Vec<_>>(), [0, 1, 2, 5]);
        assert_eq!(tape.event(1).map(|(place, _)| place), Some(0));
        assert_eq!((tape.last_step(NodeId(1), 4), tape.last_step(NodeId(1), 5)), (2, 3));
    }
}

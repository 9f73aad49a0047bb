//! Adds the partitions and the lost, delayed and duplicated messages that affected the steps of an explanation.

use crate::recording::tape::{arrived, begins_step};
use crate::why::format::{commas, kind, list, message, millis, nodes};
use crate::why::priority::Priority;
use crate::why::slice::{Slice, Told, Topic};
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_sim::decoded::{LinkState, Partition};
use whitewater_sim::trace::{Record, Shape, What};

impl Slice<'_> {
    /// Adds the network faults behind these lines, which are in time order.
    pub(super) fn network_faults(&mut self, lines: &[Told]) {
        let mut losses = BTreeSet::new();
        let mut leaders = 0;
        for told in lines {
            let node = told.line.at.node;
            if !begins_step(self.record(told.place).what) {
                continue;
            }
            let leads = |moment| self.film.frame(node, moment).role == Role::Leader;
            if told.topic == Topic::Election {
                // Why the new leader no longer heard from its predecessors.
                let by_leader = |place: &usize| {
                    failed_link(self.record(*place)).is_some_and(|(from, _)| {
                        self.film.frame(from, self.film.after(*place)).role == Role::Leader
                    })
                };
                losses
                    .extend(self.undelivered(leaders, node.bit(), told.place).into_iter().filter(by_leader));
                leaders |= node.bit();
            } else if leads(self.film.before(told.place)) {
                leaders |= node.bit();
                if told.topic == Topic::Read || told.line.broken && self.timed {
                    // Why the leader was out of touch.
                    losses.extend(self.undelivered(node.bit(), u64::MAX, told.place));
                    losses.extend(self.undelivered(u64::MAX, node.bit(), told.place));
                }
            }
            if told.line.broken {
                self.late_message(told.place);
            }
        }
        self.losses(losses);
    }

    /// The messages from `senders` to `receivers` that were lost or held since the last delivery on their link.
    pub(super) fn undelivered(&self, senders: u64, receivers: u64, until: usize) -> Vec<usize> {
        let mut delivered = [0_u64; NodeId::MAX];
        let mut lost = Vec::new();
        for (place, record) in self.records(0, until).rev() {
            if arrived(record.what).is_some() && record.event().message().is_some() {
                delivered[record.node.slot()] |= record.peer.bit();
            } else if let Some((from, to)) = failed_link(record)
                && senders & !delivered[to.slot()] & from.bit() != 0
                && receivers & to.bit() != 0
            {
                lost.push(place);
            }
        }
        lost
    }

    /// Adds one line for each partition that cut these messages, and one for each sender of the others.
    pub(super) fn losses(&mut self, places: BTreeSet<usize>) {
        let mut cut = BTreeMap::new();
        let mut dropped: BTreeMap<(NodeId, &str), Vec<usize>> = BTreeMap::new();
        for place in places {
            let record = self.record(place);
            let Some(link) = failed_link(record) else { continue };
            if matches!(record.what, What::Cut(_) | What::Severed(_)) {
                cut.entry(link).or_insert(place);
            } else {
                let fate = if matches!(record.what, What::Held(_)) { "delayed" } else { "dropped" };
                dropped.entry((link.0, fate)).or_default().push(place);
            }
        }
        for (link, place) in cut {
            let mut links = LinkState::after(&self.film.tape().records()[..place]);
            let cause =
                links.partitions().find(|(_, partition)| partition.cut_links().any(|cut| cut == link));
            let Some((start, partition)) = cause else { continue };
            let healed = self.records(place, usize::MAX).find(|(place, record)| {
                links.apply(*place, record);
                links.partitions().all(|(other, _)| other != start)
            });
            let length =
                healed.map(|(_, end)| format!(" for {}", millis(end.time - self.record(start).time)));
            self.fault(start, describe(partition) + &length.unwrap_or_default());
        }
        for ((from, fate), places) in dropped {
            let to = nodes(places.iter().fold(0, |set, place| set | self.record(*place).peer.bit()));
            let first = self.record(places[0]);
            let text = match places.len() {
                1 => format!("{from}'s {} to {to} is {fate}", message(first)),
                count => format!("{from}'s messages to {to} are {fate} ({count} messages)"),
            };
            self.tell_of(Priority::LOST_MESSAGE, places[0], "", (Topic::Network, text));
        }
    }

    /// Adds the sending of the message that arrives here, if it is a duplicate, was overtaken by a later one, or
    /// took longer than an election timeout.
    fn late_message(&mut self, arrival: usize) {
        let tape = self.film.tape();
        let Some(sent) = tape.sender(arrival) else { return };
        let record = self.record(arrival);
        let (from, to) = (record.peer, record.node);
        let on_link = self.records(sent, arrival).filter(|(_, other)| (other.peer, other.node) == (from, to));
        let earlier: Vec<usize> = on_link.filter_map(|(place, _)| tape.sender(place)).collect();
        let delay = record.time - self.record(sent).time;
        let is_twin = |other: &Record| other == self.record(sent);
        let sent_once = tape.of_step(record.cause).filter(|(_, other)| is_twin(other)).count() == 1;
        let fate = if sent_once && earlier.contains(&sent) {
            "is duplicated".to_owned()
        } else if earlier.iter().any(|other| *other > sent) {
            "is delayed and arrives out of order".to_owned()
        } else if delay > self.film.patience() {
            format!("is delayed by {}", millis(delay))
        } else {
            return;
        };
        self.tell_of(
            Priority::LATE_MESSAGE,
            sent,
            "",
            (Topic::Network, format!("{from}'s {} to {to} {fate}", kind(record))),
        );
    }
}

/// The sender and the receiver of a message that the network did not deliver.
#[expect(clippy::wildcard_enum_match_arm, reason = "only these records are about such messages")]
fn failed_link(record: &Record) -> Option<(NodeId, NodeId)> {
    match record.what {
        What::Lost(_) | What::Cut(_) | What::Dropped(_) | What::Held(_) => Some((record.node, record.peer)),
        What::Severed(_) => Some((record.peer, record.node)),
        _ => None,
    }
}

pub(super) fn describe(partition: Partition) -> String {
    let named = nodes(partition.nodes);
    match partition.shape {
        Shape::Isolated => format!("a partition isolates {named}"),
        Shape::Deaf => format!("a partition blocks all messages to {named}"),
        Shape::Mute => format!("a partition blocks all messages from {named}"),
        Shape::Groups => {
            let groups = partition.groups().into_iter().map(|group| format!("{{{}}}", commas(group)));
            format!("a partition separates {}", list(groups))
        }
        Shape::Bridge => format!("a partition leaves two halves connected only through {named}"),
        Shape::Ring => "a partition leaves each node connected only to its neighbours".to_owned(),
    }
}

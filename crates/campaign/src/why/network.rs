//! Adds the partitions and the lost, delayed and duplicated messages that affected the steps of an explanation.

use crate::recording::indexed_trace::{begins_step, received_kind};
use crate::why::explainer::{Explainer, RankedLine, Topic};
use crate::why::format::{
    comma_separated, format_message, format_millis, format_nodes, join_list, message_name,
};
use crate::why::priority::Priority;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_sim::decoded::{LinkState, Partition};
use whitewater_sim::trace::{Record, RecordKind, Shape};

impl Explainer<'_> {
    /// Adds the network faults behind these lines, which are in time order.
    pub(super) fn add_network_faults(&mut self, lines: &[RankedLine]) {
        let mut losses = BTreeSet::new();
        let mut leaders = 0;
        for ranked in lines {
            let node = ranked.line.at.node;
            if !begins_step(self.record(ranked.pos).what) {
                continue;
            }
            let is_leader = |moment| self.recording.state(node, moment).role == Role::Leader;
            if ranked.topic == Topic::Election {
                // Lost messages explain why the new leader stopped hearing from earlier leaders.
                let by_leader = |pos: &usize| {
                    failed_link(self.record(*pos)).is_some_and(|(from, _)| {
                        self.recording.state(from, self.recording.moment_after(*pos)).role == Role::Leader
                    })
                };
                losses
                    .extend(self.undelivered(leaders, node.bit(), ranked.pos).into_iter().filter(by_leader));
                leaders |= node.bit();
            } else if is_leader(self.recording.moment_before(ranked.pos)) {
                leaders |= node.bit();
                if ranked.topic == Topic::Read || ranked.line.broken && self.depends_on_clocks {
                    // Lost messages in either direction explain why the leader was cut off.
                    losses.extend(self.undelivered(node.bit(), u64::MAX, ranked.pos));
                    losses.extend(self.undelivered(u64::MAX, node.bit(), ranked.pos));
                }
            }
            if ranked.line.broken {
                self.add_late_message(ranked.pos);
            }
        }
        self.add_message_losses(losses);
    }

    /// The messages from `senders` to `receivers` that were lost or held since the last delivery on their link.
    pub(super) fn undelivered(&self, senders: u64, receivers: u64, until: usize) -> Vec<usize> {
        let mut delivered = [0_u64; NodeId::MAX];
        let mut lost = Vec::new();
        for (pos, record) in self.records(0, until).rev() {
            if received_kind(record.what).is_some() && record.event().message().is_some() {
                delivered[record.node.slot()] |= record.peer.bit();
            } else if let Some((from, to)) = failed_link(record)
                && senders & !delivered[to.slot()] & from.bit() != 0
                && receivers & to.bit() != 0
            {
                lost.push(pos);
            }
        }
        lost
    }

    /// Adds one line for each partition that cut these messages, and one for each sender of the others.
    pub(super) fn add_message_losses(&mut self, positions: BTreeSet<usize>) {
        let mut cut_links = BTreeMap::new();
        let mut dropped: BTreeMap<(NodeId, &str), Vec<usize>> = BTreeMap::new();
        for pos in positions {
            let record = self.record(pos);
            let Some(link) = failed_link(record) else { continue };
            if matches!(record.what, RecordKind::Cut(_) | RecordKind::Severed(_)) {
                cut_links.entry(link).or_insert(pos);
            } else {
                let outcome = if matches!(record.what, RecordKind::Held(_)) { "delayed" } else { "dropped" };
                dropped.entry((link.0, outcome)).or_default().push(pos);
            }
        }
        for (link, pos) in cut_links {
            let mut links = LinkState::after(&self.recording.trace().records()[..pos]);
            let cause = links
                .partitions()
                .find(|(_, partition)| partition.cut_links().any(|other_link| other_link == link));
            let Some((start, partition)) = cause else { continue };
            let healed = self.records(pos, usize::MAX).find(|(pos, record)| {
                links.apply(*pos, record);
                links.partitions().all(|(other, _)| other != start)
            });
            let duration =
                healed.map(|(_, end)| format!(" for {}", format_millis(end.time - self.record(start).time)));
            self.add_fault(start, describe_partition(partition) + &duration.unwrap_or_default());
        }
        for ((from, outcome), positions) in dropped {
            let to = format_nodes(positions.iter().fold(0, |set, pos| set | self.record(*pos).peer.bit()));
            let first = self.record(positions[0]);
            let text = match positions.len() {
                1 => format!("{from}'s {} to {to} is {outcome}", format_message(first)),
                count => format!("{from}'s messages to {to} are {outcome} ({count} messages)"),
            };
            self.add_line(Priority::LOST_MESSAGE, positions[0], "", (Topic::Network, text));
        }
    }

    /// Adds a line at the send of the message that arrives at this position, if it is a duplicate, was
    /// overtaken by a later one, or took longer than an election timeout.
    fn add_late_message(&mut self, arrival: usize) {
        let trace = self.recording.trace();
        let Some(send_pos) = trace.send_pos(arrival) else { return };
        let record = self.record(arrival);
        let (from, to) = (record.peer, record.node);
        let on_link =
            self.records(send_pos, arrival).filter(|(_, other)| (other.peer, other.node) == (from, to));
        let delivered_sends: Vec<usize> = on_link.filter_map(|(pos, _)| trace.send_pos(pos)).collect();
        let delay = record.time - self.record(send_pos).time;
        let is_identical = |other: &Record| other == self.record(send_pos);
        let sent_once =
            trace.step_records(record.cause).filter(|(_, other)| is_identical(other)).count() == 1;
        let outcome = if sent_once && delivered_sends.contains(&send_pos) {
            "is duplicated".to_owned()
        } else if delivered_sends.iter().any(|other| *other > send_pos) {
            "is delayed and arrives out of order".to_owned()
        } else if delay > self.recording.election_timeout_min() {
            format!("is delayed by {}", format_millis(delay))
        } else {
            return;
        };
        self.add_line(
            Priority::LATE_MESSAGE,
            send_pos,
            "",
            (Topic::Network, format!("{from}'s {} to {to} {outcome}", message_name(record))),
        );
    }
}

/// The sender and the receiver of a message that the network did not deliver.
#[expect(clippy::wildcard_enum_match_arm, reason = "only these records are about such messages")]
fn failed_link(record: &Record) -> Option<(NodeId, NodeId)> {
    match record.what {
        RecordKind::Lost(_) | RecordKind::Cut(_) | RecordKind::Dropped(_) | RecordKind::Held(_) => {
            Some((record.node, record.peer))
        }
        RecordKind::Severed(_) => Some((record.peer, record.node)),
        _ => None,
    }
}

pub(super) fn describe_partition(partition: Partition) -> String {
    let names = format_nodes(partition.nodes);
    match partition.shape {
        Shape::Isolated => format!("a partition isolates {names}"),
        Shape::Deaf => format!("a partition blocks all messages to {names}"),
        Shape::Mute => format!("a partition blocks all messages from {names}"),
        Shape::Groups => {
            let groups =
                partition.groups().into_iter().map(|group| format!("{{{}}}", comma_separated(group)));
            format!("a partition separates {}", join_list(groups))
        }
        Shape::Bridge => format!("a partition leaves two halves connected only through {names}"),
        Shape::Ring => "a partition leaves each node connected only to its neighbours".to_owned(),
    }
}

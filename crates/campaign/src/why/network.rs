//! Adds the partitions and the lost, delayed and duplicated messages that affected the steps of an explanation.

use crate::recording::indexed_trace::{begins_step, received_kind};
use crate::why::explainer::{Explainer, LineTopic, RankedLine};
use crate::why::format::{format_millis, format_node_list, format_nodes, join_list, message_name};
use crate::why::priority::Priority;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Interference;
use whitewater_sim::decoded::{LinkState, Partition};
use whitewater_sim::trace::{PartitionShape, Record, RecordKind};
use whitewater_sim::{FaultEffect, FaultedMessages};

impl Explainer<'_> {
    /// Adds explanation lines for the network faults that affected the steps in `lines`, which must be
    /// in time order.
    pub(super) fn add_network_fault_lines(&mut self, lines: &[RankedLine]) {
        let mut lost_positions = BTreeSet::new();
        let mut leader_mask = 0;
        for ranked_line in lines {
            let node = ranked_line.line.at.node;
            if !begins_step(self.record_at(ranked_line.trace_pos).what) {
                continue;
            }
            let is_leader = |frame| self.recording.state(node, frame).role == Role::Leader;
            if ranked_line.topic == LineTopic::Election {
                // Lost messages explain why the new leader stopped hearing from earlier leaders.
                let is_sent_by_leader = |pos: &usize| {
                    undelivered_endpoints(self.record_at(*pos)).is_some_and(|(sender, _)| {
                        self.recording.state(sender, self.recording.frame_after(*pos)).role == Role::Leader
                    })
                };
                lost_positions.extend(
                    self.undelivered_positions(leader_mask, node.bit(), ranked_line.trace_pos)
                        .into_iter()
                        .filter(is_sent_by_leader),
                );
                leader_mask |= node.bit();
            } else if is_leader(self.recording.frame_before(ranked_line.trace_pos)) {
                leader_mask |= node.bit();
                if ranked_line.topic == LineTopic::Read || ranked_line.line.broken && self.depends_on_clocks {
                    // Messages lost to or from this leader explain why it was cut off from the cluster.
                    lost_positions.extend(self.undelivered_positions(
                        node.bit(),
                        u64::MAX,
                        ranked_line.trace_pos,
                    ));
                    lost_positions.extend(self.undelivered_positions(
                        u64::MAX,
                        node.bit(),
                        ranked_line.trace_pos,
                    ));
                }
            }
            if ranked_line.line.broken {
                self.add_late_message_line(ranked_line.trace_pos);
            }
        }
        self.add_message_loss_lines(lost_positions);
    }

    /// Returns the trace positions, before `end_pos`, of the messages from `sender_mask` to `receiver_mask` that
    /// were lost or held back since the last successful delivery on the same link.
    pub(super) fn undelivered_positions(
        &self,
        sender_mask: u64,
        receiver_mask: u64,
        end_pos: usize,
    ) -> Vec<usize> {
        let mut heard_from_by_node = [0_u64; NodeId::MAX];
        let mut lost_positions = Vec::new();
        for (pos, record) in self.records(0, end_pos).rev() {
            if received_kind(record.what).is_some() && record.event().message().is_some() {
                heard_from_by_node[record.node.slot()] |= record.peer.bit();
            } else if let Some((sender, receiver)) = undelivered_endpoints(record)
                && sender_mask & !heard_from_by_node[receiver.slot()] & sender.bit() != 0
                && receiver_mask & receiver.bit() != 0
            {
                lost_positions.push(pos);
            }
        }
        lost_positions
    }

    /// Explains the undelivered messages at the given trace positions. Adds one line for each partition
    /// that blocked messages, and one line for each sender whose messages were dropped or delayed for
    /// another reason.
    pub(super) fn add_message_loss_lines(&mut self, positions: BTreeSet<usize>) {
        let mut cut_links = BTreeMap::new();
        let (mut link_state, mut applied_up_to) = (LinkState::after_records(&[]), 0);
        let mut undelivered_by_sender: BTreeMap<(NodeId, &str, String), Vec<usize>> = BTreeMap::new();
        for pos in positions {
            let record = self.record_at(pos);
            let Some(link) = undelivered_endpoints(record) else { continue };
            for (pos, record) in self.records(applied_up_to, pos) {
                link_state.apply(pos, record);
            }
            applied_up_to = pos;
            let is_cut = matches!(record.what, RecordKind::Cut(_) | RecordKind::Severed(_));
            // Over TCP, a partition holds messages back instead.
            let is_held_by_cut = matches!(record.what, RecordKind::Held(_))
                && link_state
                    .partitions()
                    .any(|(_, partition)| partition.cut_links().any(|other| other == link));
            if is_cut || is_held_by_cut {
                cut_links.entry(link).or_insert(pos);
            } else {
                let fault_text =
                    if matches!(record.what, RecordKind::Held(_)) { "delayed" } else { "dropped" };
                let messages = self.describe_filtered_messages(record);
                undelivered_by_sender.entry((link.0, fault_text, messages)).or_default().push(pos);
            }
        }
        for (link, pos) in cut_links {
            let mut link_state = LinkState::after_records(&self.recording.trace().records()[..pos]);
            let blocking_partition = link_state
                .partitions()
                .find(|(_, partition)| partition.cut_links().any(|other_link| other_link == link));
            let Some((partition_pos, partition)) = blocking_partition else { continue };
            let heal_record = self.records(pos, usize::MAX).find(|(pos, record)| {
                link_state.apply(*pos, record);
                link_state.partitions().all(|(other_pos, _)| other_pos != partition_pos)
            });
            let duration_clause = heal_record.map(|(_, healing_record)| {
                format!(" for {}", format_millis(healing_record.time - self.record_at(partition_pos).time))
            });
            self.add_fault_line(
                partition_pos,
                describe_partition(partition) + &duration_clause.unwrap_or_default(),
            );
        }
        for ((sender, fault_text, messages), positions) in undelivered_by_sender {
            let receiver_names = format_nodes(
                positions.iter().fold(0, |node_mask, pos| node_mask | self.record_at(*pos).peer.bit()),
            );
            let first_message = self.record_at(positions[0]);
            let text = match positions.len() {
                1 => format!(
                    "{sender}'s {} to {receiver_names} is {fault_text}",
                    self.fields.format_message(first_message)
                ),
                message_count => format!(
                    "{sender}'s {messages} to {receiver_names} are {fault_text} ({message_count} messages)"
                ),
            };
            self.add_line(Priority::LOST_MESSAGE, positions[0], "", (LineTopic::Network, text));
        }
    }

    /// Names the messages that share the fate of this dropped or held one: `RequestVote messages` if the scenario's filter
    /// has a kind. Without a filter, the kinds would only show what the node happened to send.
    pub(super) fn describe_filtered_messages(&self, record: &Record) -> String {
        let filters = self.recording.periods.faults.iter().filter_map(|fault| {
            let messages = match (&fault.effect, record.what) {
                (FaultEffect::Intercept(messages, Interference::Drop), RecordKind::Dropped(_))
                | (FaultEffect::Intercept(messages, Interference::Hold), RecordKind::Held(_))
                | (FaultEffect::Straggle(messages, _), RecordKind::Dropped(_)) => messages,
                _ => return None,
            };
            let is_selected = (fault.start..=fault.end).contains(&record.time)
                && messages.from & record.node.bit() != 0
                && messages.to & record.peer.bit() != 0
                && messages.kind.is_none_or(|kind| record.what.message() == Some(kind))
                && messages.term.is_none_or(|term| term == u64::from(record.term));
            is_selected.then_some(messages)
        });
        let widest = filters.min_by_key(|messages| (messages.kind.is_some(), messages.term.is_some()));
        widest.map_or_else(|| "messages".to_owned(), |messages| describe_filter(messages, "messages"))
    }

    /// Adds an explanation line if the message that arrives at trace position `arrival_pos` was duplicated,
    /// reordered, or delayed by more than an election timeout. The line is placed where the message was
    /// sent.
    fn add_late_message_line(&mut self, arrival_pos: usize) {
        let trace = self.recording.trace();
        let Some(send_pos) = trace.send_pos(arrival_pos) else { return };
        let record = self.record_at(arrival_pos);
        let (sender, receiver) = (record.peer, record.node);
        let link_records = self
            .records(send_pos, arrival_pos)
            .filter(|(_, other_record)| (other_record.peer, other_record.node) == (sender, receiver));
        let delivered_send_positions: Vec<usize> =
            link_records.filter_map(|(pos, _)| trace.send_pos(pos)).collect();
        let delay = record.time - self.record_at(send_pos).time;
        let is_identical = |other_record: &Record| other_record == self.record_at(send_pos);
        let was_sent_once =
            trace.step_records(record.cause).filter(|(_, other_record)| is_identical(other_record)).count()
                == 1;
        let fault_text = if was_sent_once && delivered_send_positions.contains(&send_pos) {
            "is duplicated".to_owned()
        } else if delivered_send_positions.iter().any(|other_pos| *other_pos > send_pos) {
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
            (LineTopic::Network, format!("{sender}'s {} to {receiver} {fault_text}", message_name(record))),
        );
    }
}

/// If `record` is about a message that the network lost or held back, returns the message's sender
/// and receiver.
#[expect(clippy::wildcard_enum_match_arm, reason = "only these records are about such messages")]
fn undelivered_endpoints(record: &Record) -> Option<(NodeId, NodeId)> {
    match record.what {
        RecordKind::Lost(_) | RecordKind::Cut(_) | RecordKind::Dropped(_) | RecordKind::Held(_) => {
            Some((record.node, record.peer))
        }
        RecordKind::Severed(_) => Some((record.peer, record.node)),
        _ => None,
    }
}

/// Puts the kind and the term that a filter selects around `noun`.
pub(super) fn describe_filter(messages: &FaultedMessages, noun: &str) -> String {
    let kind = messages.kind.map_or_else(String::new, |kind| format!("{} ", kind.name()));
    let term = messages.term.map_or_else(String::new, |term| format!(" of term {term}"));
    format!("{kind}{noun}{term}")
}

pub(super) fn describe_partition(partition: Partition) -> String {
    let node_names = format_nodes(partition.nodes);
    match partition.shape {
        PartitionShape::Isolated => format!("a partition isolates {node_names}"),
        PartitionShape::Deaf => format!("a partition blocks all messages to {node_names}"),
        PartitionShape::Mute => format!("a partition blocks all messages from {node_names}"),
        PartitionShape::Groups => {
            let groups =
                partition.groups().into_iter().map(|group| format!("{{{}}}", format_node_list(group)));
            format!("a partition separates {}", join_list(groups))
        }
        PartitionShape::Bridge => {
            format!("a partition leaves two halves connected only through {node_names}")
        }
        PartitionShape::Ring => "a partition leaves each node connected only to its neighbours".to_owned(),
    }
}

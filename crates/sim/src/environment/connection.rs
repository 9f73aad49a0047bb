//! TCP-like connections that deliver the messages between two nodes in order.
//!
//! A scenario enables them with `"in_order": true`. Random loss then becomes delay, and each
//! message waits for its predecessors. If a message still cannot be delivered, because of a cut
//! link, a crash or a drop action, the connection breaks and all later messages are lost too. The
//! nodes then try to reconnect every heartbeat interval, and succeed once both are up and mutually
//! reachable. Messages in flight on the old connection are lost, and both nodes are notified.
//! Under a preset, `sockets` handles cuts and loss instead.

use crate::environment::Environment;
use crate::environment::node_messages::{DeliveryDecision, Envelope};
use crate::environment::slowdowns::Loss;
use crate::environment::sockets::{self, Sockets};
use crate::net::intercept::HeldMessage;
use crate::net::tcp::Transport;
use crate::queue::event::ScheduledEvent;
use crate::record::trace::RecordKind;
use whitewater_check::observe::Kind;
use whitewater_check::types::{Nanos, NodeId};

/// One direction of a connection.
#[derive(Clone, Copy, Debug, Default)]
struct Channel {
    /// The sequence number of the last message sent.
    last_sent_sequence: u32,
    /// All messages up to this sequence number have been delivered or lost.
    delivered_or_lost_up_to: u32,
    /// The arrival time of the last message sent. Later messages must not arrive before this time.
    last_arrival_time: Nanos,
}

/// The TCP-like connections between all pairs of nodes. Empty unless the scenario enables in-order
/// delivery.
#[derive(Debug, Default)]
pub(crate) struct Connections {
    /// For each node, a bitmask of the peers that the node is connected to.
    connected_peers: Vec<u64>,
    /// One channel per (sender, receiver) pair, grouped by sender.
    channels: Vec<Channel>,
    pub sockets: Sockets,
}

impl Connections {
    /// Resets all connections. With `in_order`, every node starts connected to all others.
    pub(crate) fn reset(&mut self, node_count: usize, in_order: bool) {
        self.connected_peers.clear();
        self.channels.clear();
        self.sockets.clear();
        if in_order {
            self.connected_peers.resize(node_count, u64::MAX);
            self.channels.resize(node_count * node_count, Channel::default());
        }
    }

    /// Returns true if the run uses ordered connections.
    #[inline]
    pub(crate) fn are_enabled(&self) -> bool {
        !self.connected_peers.is_empty()
    }

    /// Returns true if message number `sequence` was dropped because its connection broke.
    #[inline]
    pub(crate) fn is_message_lost(&self, from: NodeId, to: NodeId, sequence: u32) -> bool {
        self.are_enabled() && sequence <= self.channels[self.channel_index(from, to)].delivered_or_lost_up_to
    }

    /// When the last message that has been sent so far arrives. Later ones on its connection wait behind it.
    pub(crate) fn last_arrival_time(&self) -> Nanos {
        self.channels.iter().map(|channel| channel.last_arrival_time).max().unwrap_or(0)
    }

    /// How `from` uses TCP, if it does and is connected to `to`.
    #[inline(never)]
    pub(super) fn transport(&self, from: NodeId, to: NodeId) -> Option<Transport> {
        self.sockets.transport_of(from).filter(|_| from != to && self.is_connected(from, to))
    }

    /// What a slow link does to a message that has no socket.
    pub(super) fn loss(&self) -> Loss {
        if self.are_enabled() { Loss::Delays } else { Loss::Final }
    }

    fn channel_index(&self, from: NodeId, to: NodeId) -> usize {
        from.slot() * self.connected_peers.len() + to.slot()
    }

    fn channel_mut(&mut self, from: NodeId, to: NodeId) -> &mut Channel {
        let index = self.channel_index(from, to);
        &mut self.channels[index]
    }

    pub(super) fn is_connected(&self, a: NodeId, b: NodeId) -> bool {
        self.connected_peers[a.slot()] & b.bit() != 0
    }

    /// Returns when a message that is due at `time` arrives, given that it must not overtake earlier
    /// messages on the same channel.
    fn reserve_arrival_time(&mut self, from: NodeId, to: NodeId, time: Nanos) -> Nanos {
        let channel = self.channel_mut(from, to);
        channel.last_arrival_time = channel.last_arrival_time.max(time);
        channel.last_arrival_time
    }

    /// Drops all messages in flight from `from` to `to`.
    fn drop_in_flight(&mut self, from: NodeId, to: NodeId) {
        let channel = self.channel_mut(from, to);
        channel.delivered_or_lost_up_to = channel.last_sent_sequence;
    }
}

impl Environment {
    /// Adjusts the network's decision about an outgoing message for an in-order connection: the message
    /// cannot overtake earlier ones or be duplicated, and losing it breaks the connection.
    #[cold]
    pub(super) fn send_in_order(
        &mut self,
        (from, to): (NodeId, NodeId),
        sequence: u32,
        kind: Kind,
        (record_kind, delay, delivery): (RecordKind, Nanos, DeliveryDecision),
    ) -> (RecordKind, Nanos, DeliveryDecision) {
        self.connections.channel_mut(from, to).last_sent_sequence = sequence;
        if !self.connections.is_connected(from, to) {
            // The filter that drops this message may be all that keeps the connection down.
            let is_filtered = matches!(record_kind, RecordKind::Dropped(_));
            return (
                if is_filtered { record_kind } else { RecordKind::Cut(kind) },
                0,
                DeliveryDecision::Dropped,
            );
        }
        match delivery {
            // An ordered connection cannot skip a message, so a lost message breaks the connection.
            DeliveryDecision::Dropped => self.disconnect(from, to),
            DeliveryDecision::Held => {}
            DeliveryDecision::InFlight { .. } => {
                let arrival_time =
                    self.connections.reserve_arrival_time(from, to, self.now.saturating_add(delay));
                // An ordered connection never delivers duplicates.
                return (
                    record_kind,
                    arrival_time - self.now,
                    DeliveryDecision::InFlight { duplicate_delay: None },
                );
            }
        }
        (record_kind, delay, delivery)
    }

    /// Returns true if the message is the next one due on its connection. Otherwise postpones the
    /// message until the earlier messages have arrived.
    #[cold]
    pub(crate) fn accept_or_postpone(&mut self, message_slot: u32) -> bool {
        let Envelope { from, to, sequence, .. } = self.messages[message_slot];
        let channel = self.connections.channel_mut(from, to);
        if sequence == channel.delivered_or_lost_up_to + 1 {
            channel.delivered_or_lost_up_to = sequence;
            return !self.connections.sockets.are_in_use() || sockets::admit(self, message_slot);
        }
        let (delivered_or_lost_up_to, messages) = (channel.delivered_or_lost_up_to, &self.messages);
        let is_earlier_message = |other_slot: u32| {
            let other_envelope = &messages[other_slot];
            (other_envelope.from, other_envelope.to) == (from, to)
                && (delivered_or_lost_up_to + 1..sequence).contains(&other_envelope.sequence)
        };
        // If no scripted fault is holding back an earlier message, all earlier messages are in the event
        // queue, so requeue this message after them.
        if !self.interceptor.hold_behind_earlier_message(message_slot, is_earlier_message) {
            // A released message can also be ahead of one that its link is still transmitting.
            let link_due_at =
                self.capacity.is_modelled.then(|| self.capacity.link(from, to).pipe.due_at()).flatten();
            let retry_time = link_due_at
                .map_or(self.now, |due_at| due_at.min(self.now.saturating_add(self.timing.heartbeat)));
            let arrival_time = self.connections.reserve_arrival_time(from, to, self.now).max(retry_time);
            self.queue.push(arrival_time, ScheduledEvent::DeliverMessage(message_slot).pack());
        }
        false
    }

    /// Schedules the delivery of messages that a scripted fault was holding back and has released.
    pub(crate) fn schedule_released_messages(&mut self, mut released_messages: Vec<HeldMessage>) {
        if self.connections.are_enabled() {
            // The loop below assigns arrival times in list order, so sort the messages into send order.
            released_messages.sort_by_key(|held_message| self.messages[held_message.slot].sequence);
        }
        for HeldMessage { slot, delay, .. } in released_messages {
            self.schedule_arrival(slot, delay);
        }
    }

    /// Schedules a message to arrive after `delay`, or after the earlier ones of its connection.
    #[inline]
    pub(super) fn schedule_arrival(&mut self, slot: u32, delay: Nanos) {
        let mut arrival_time = self.now.saturating_add(delay);
        if self.connections.are_enabled() {
            let Envelope { from, to, .. } = self.messages[slot];
            arrival_time = self.connections.reserve_arrival_time(from, to, arrival_time);
        }
        self.queue.push(arrival_time, ScheduledEvent::DeliverMessage(slot).pack());
    }

    /// Breaks a connection because a message has reached a cut link or a crashed node. All later
    /// messages on the connection are lost, too.
    pub(super) fn break_connection(&mut self, from: NodeId, to: NodeId) {
        if self.connections.are_enabled() {
            self.connections.drop_in_flight(from, to);
            self.disconnect(from, to);
        }
    }

    /// Breaks all connections of a crashing node. Messages in flight to the node are lost, even if the
    /// node restarts before they would arrive.
    pub(crate) fn disconnect_all(&mut self, node: NodeId) {
        self.connections.sockets.on_crash(node);
        for peer in (0..self.connections.connected_peers.len() as u8).map(NodeId).filter(|peer| *peer != node)
        {
            self.connections.drop_in_flight(peer, node);
            self.disconnect(node, peer);
        }
    }

    /// Breaks the connection between two nodes, and schedules a reconnection attempt one heartbeat
    /// interval later.
    fn disconnect(&mut self, a: NodeId, b: NodeId) {
        // A connection that is already down has a reconnection attempt scheduled.
        if self.connections.is_connected(a, b) {
            self.connections.connected_peers[a.slot()] &= !b.bit();
            self.connections.connected_peers[b.slot()] &= !a.bit();
            sockets::replace_between(self, a, b);
            self.schedule(self.timing.heartbeat, ScheduledEvent::Reconnect(a, b));
        }
    }

    /// Reconnects two nodes. Returns false if either node is down or the link between them is blocked.
    pub(crate) fn try_reconnect(&mut self, a: NodeId, b: NodeId) -> bool {
        let is_running = |node: NodeId| self.processes[node.slot()].is_up;
        if !is_running(a)
            || !is_running(b)
            || !self.network.are_connected(a, b)
            || self.interceptor.block_connection(a, b)
        {
            return false;
        }
        if self.capacity.is_modelled {
            self.discard_queues_between(a, b);
        }
        self.connections.connected_peers[a.slot()] |= b.bit();
        self.connections.connected_peers[b.slot()] |= a.bit();
        // Messages sent on the old connection must not arrive on the new one.
        self.connections.drop_in_flight(a, b);
        self.connections.drop_in_flight(b, a);
        sockets::replace_between(self, a, b);
        true
    }
}

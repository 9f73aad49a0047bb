//! TCP-like connections that deliver the messages between two nodes in order.
//!
//! A scenario enables them with `"in_order": true`. Random loss then becomes delay, and each
//! message waits for its predecessors. If a message still cannot be delivered, because of a cut
//! link, a crash or a drop action, the connection breaks and all later messages are lost too. The
//! nodes then try to reconnect every heartbeat interval, and succeed once both are up and mutually
//! reachable. Messages in flight on the old connection are lost, and both nodes are notified.

use crate::environment::Environment;
use crate::environment::node_messages::{Delivery, Envelope};
use crate::net::intercept::HeldMessage;
use crate::queue::event::ScheduledEvent;
use crate::record::trace::RecordKind;
use whitewater_check::observe::Kind;
use whitewater_check::types::{Nanos, NodeId};

/// One direction of a connection.
#[derive(Clone, Copy, Debug, Default)]
struct Channel {
    /// The sequence number of the last message sent.
    last_sent: u32,
    /// All messages up to this sequence number have been delivered or lost.
    last_resolved: u32,
    /// When the last message arrives. Later ones arrive no earlier.
    last_arrival: Nanos,
}

/// The connections of a cluster. If its links do not keep order, there are none.
#[derive(Debug, Default)]
pub(crate) struct Connections {
    /// For each node, a bitmask of the peers it is connected to.
    connected_peers: Vec<u64>,
    /// One per (sender, receiver) pair, grouped by sender.
    channels: Vec<Channel>,
}

impl Connections {
    /// Resets all connections. With `in_order`, every node starts connected to all others.
    pub(crate) fn reset(&mut self, nodes: usize, in_order: bool) {
        self.connected_peers.clear();
        self.channels.clear();
        if in_order {
            self.connected_peers.resize(nodes, u64::MAX);
            self.channels.resize(nodes * nodes, Channel::default());
        }
    }

    /// Returns true if the run uses ordered connections.
    #[inline]
    pub(crate) fn are_enabled(&self) -> bool {
        !self.connected_peers.is_empty()
    }

    /// Returns true if a message that is about to arrive was lost with its connection.
    #[inline]
    pub(crate) fn is_lost(&self, from: NodeId, to: NodeId, sequence: u32) -> bool {
        self.are_enabled() && sequence <= self.channels[self.channel_index(from, to)].last_resolved
    }

    fn channel_index(&self, from: NodeId, to: NodeId) -> usize {
        from.slot() * self.connected_peers.len() + to.slot()
    }

    fn channel_mut(&mut self, from: NodeId, to: NodeId) -> &mut Channel {
        let index = self.channel_index(from, to);
        &mut self.channels[index]
    }

    fn is_up(&self, a: NodeId, b: NodeId) -> bool {
        self.connected_peers[a.slot()] & b.bit() != 0
    }

    /// Returns the arrival time of a message due at `time`, delayed until its predecessors arrive.
    fn reserve_arrival(&mut self, from: NodeId, to: NodeId, time: Nanos) -> Nanos {
        let channel = self.channel_mut(from, to);
        channel.last_arrival = channel.last_arrival.max(time);
        channel.last_arrival
    }

    /// Drops all messages in flight from `from` to `to`.
    fn drop_in_flight(&mut self, from: NodeId, to: NodeId) {
        let channel = self.channel_mut(from, to);
        channel.last_resolved = channel.last_sent;
    }
}

impl Environment {
    /// Adjusts the outcome of a send (`record_kind`, `delay`, `delivery`) for an ordered connection.
    #[cold]
    pub(super) fn send_in_order(
        &mut self,
        (from, to): (NodeId, NodeId),
        sequence: u32,
        kind: Kind,
        (record_kind, delay, delivery): (RecordKind, Nanos, Delivery),
    ) -> (RecordKind, Nanos, Delivery) {
        self.connections.channel_mut(from, to).last_sent = sequence;
        if !self.connections.is_up(from, to) {
            return (RecordKind::Cut(kind), 0, Delivery::Dropped);
        }
        match delivery {
            // An ordered connection cannot skip a message, so losing one breaks it.
            Delivery::Dropped => self.disconnect(from, to),
            Delivery::Held => {}
            Delivery::InFlight { .. } => {
                let arrival = self.connections.reserve_arrival(from, to, self.now.saturating_add(delay));
                // An ordered connection never delivers duplicates.
                return (record_kind, arrival - self.now, Delivery::InFlight { duplicate_delay: None });
            }
        }
        (record_kind, delay, delivery)
    }

    /// Returns true if the message is next in order. Otherwise defers it behind its predecessors.
    #[cold]
    pub(crate) fn arrives_in_order(&mut self, slot: u32) -> bool {
        let Envelope { from, to, sequence, .. } = self.messages[slot];
        let channel = self.connections.channel_mut(from, to);
        if sequence == channel.last_resolved + 1 {
            channel.last_resolved = sequence;
            return true;
        }
        let (last_resolved, messages) = (channel.last_resolved, &self.messages);
        let is_before = |other: u32| {
            let other = &messages[other];
            (other.from, other.to) == (from, to) && (last_resolved + 1..sequence).contains(&other.sequence)
        };
        // If no predecessor is held, they are all in the event queue: requeue this message behind them.
        if !self.interceptor.hold_behind(slot, is_before) {
            let arrival = self.connections.reserve_arrival(from, to, self.now);
            self.queue.push(arrival, ScheduledEvent::Deliver(slot).pack());
        }
        false
    }

    /// Schedules the delivery of messages that an interception has released.
    pub(crate) fn schedule_released(&mut self, mut released: Vec<HeldMessage>) {
        if self.connections.are_enabled() {
            // Arrival times are reserved in this order, so it must be the send order.
            released.sort_by_key(|held| self.messages[held.slot].sequence);
        }
        for HeldMessage { slot, delay, .. } in released {
            let mut arrival = self.now.saturating_add(delay);
            if self.connections.are_enabled() {
                let Envelope { from, to, .. } = self.messages[slot];
                arrival = self.connections.reserve_arrival(from, to, arrival);
            }
            self.queue.push(arrival, ScheduledEvent::Deliver(slot).pack());
        }
    }

    /// Breaks a connection because a message has reached a cut link or a process that is down. What was sent after that
    /// message is lost, too.
    pub(super) fn break_connection(&mut self, from: NodeId, to: NodeId) {
        if self.connections.are_enabled() {
            self.connections.drop_in_flight(from, to);
            self.disconnect(from, to);
        }
    }

    /// Breaks all connections of a crashing node. Messages in flight to it are lost, even if it
    /// restarts before they would arrive.
    pub(crate) fn disconnect_all(&mut self, node: NodeId) {
        for peer in (0..self.connections.connected_peers.len() as u8).map(NodeId).filter(|peer| *peer != node)
        {
            self.connections.drop_in_flight(peer, node);
            self.disconnect(node, peer);
        }
    }

    /// Breaks a connection. The nodes try to connect again after a while.
    fn disconnect(&mut self, a: NodeId, b: NodeId) {
        // A connection that is already down has a reconnection attempt scheduled.
        if self.connections.is_up(a, b) {
            self.connections.connected_peers[a.slot()] &= !b.bit();
            self.connections.connected_peers[b.slot()] &= !a.bit();
            self.schedule(self.timing.heartbeat, ScheduledEvent::Connect(a, b));
        }
    }

    /// Connects two nodes again. Returns false if that is not possible now.
    pub(crate) fn connect(&mut self, a: NodeId, b: NodeId) -> bool {
        let is_running = |node: NodeId| self.processes[node.slot()].up;
        let blocked = self.interceptor.blocks(a, b) || self.interceptor.blocks(b, a);
        if !is_running(a) || !is_running(b) || blocked || !self.network.are_connected(a, b) {
            return false;
        }
        self.connections.connected_peers[a.slot()] |= b.bit();
        self.connections.connected_peers[b.slot()] |= a.bit();
        // Messages sent on the old connection must not arrive on the new one.
        self.connections.drop_in_flight(a, b);
        self.connections.drop_in_flight(b, a);
        true
    }
}

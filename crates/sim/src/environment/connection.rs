//! Connections: what keeps the messages between two nodes in order, as TCP does.
//!
//! A scenario asks for them with `"in_order": true`. The network then delays what it would lose by chance, and each
//! message waits for those before it. If a message cannot get through all the same, because of a cut, a crash or an act
//! that drops it, the connection breaks: everything sent after it is lost, too. From then on the two nodes try again
//! at the interval of heartbeats. When both run and reach each other, they have a new connection. What was still on its
//! way in the old one is lost, and both replicas hear of it.

use crate::environment::Environment;
use crate::environment::flight::{Envelope, Way};
use crate::net::intercept::Held;
use crate::queue::event::Scheduled;
use crate::record::trace::What;
use whitewater_check::observe::Kind;
use whitewater_check::types::{Nanos, NodeId};

/// One direction of a connection.
#[derive(Clone, Copy, Debug, Default)]
struct Lane {
    /// The number of the last message that was sent.
    sent: u32,
    /// The messages up to this number have arrived or are lost.
    done: u32,
    /// When the last message arrives. Later ones arrive no earlier.
    busy_until: Nanos,
}

/// The connections of a cluster. If its links do not keep order, there are none.
#[derive(Debug, Default)]
pub(crate) struct Connections {
    /// For each node, the peers that it is connected to, as bits.
    up: Vec<u64>,
    /// For each sender, its lanes to all receivers.
    lanes: Vec<Lane>,
}

impl Connections {
    /// Starts over. With `in_order`, each of `nodes` nodes is connected to all others.
    pub(crate) fn reset(&mut self, nodes: usize, in_order: bool) {
        self.up.clear();
        self.lanes.clear();
        if in_order {
            self.up.resize(nodes, u64::MAX);
            self.lanes.resize(nodes * nodes, Lane::default());
        }
    }

    /// Returns true if nodes talk over connections.
    #[inline]
    pub(crate) fn exist(&self) -> bool {
        !self.up.is_empty()
    }

    /// Returns true if a message that is about to arrive was lost with its connection.
    #[inline]
    pub(crate) fn lost(&self, from: NodeId, to: NodeId, number: u32) -> bool {
        self.exist() && number <= self.lanes[self.lane(from, to)].done
    }

    fn lane(&self, from: NodeId, to: NodeId) -> usize {
        from.slot() * self.up.len() + to.slot()
    }

    fn lane_mut(&mut self, from: NodeId, to: NodeId) -> &mut Lane {
        let lane = self.lane(from, to);
        &mut self.lanes[lane]
    }

    fn is_up(&self, a: NodeId, b: NodeId) -> bool {
        self.up[a.slot()] & b.bit() != 0
    }

    /// Returns the time at which a message arrives that would arrive at `time` if it were alone.
    fn arrival(&mut self, from: NodeId, to: NodeId, time: Nanos) -> Nanos {
        let lane = self.lane_mut(from, to);
        lane.busy_until = lane.busy_until.max(time);
        lane.busy_until
    }

    /// Loses everything that is on its way from one node to another.
    fn lose(&mut self, from: NodeId, to: NodeId) {
        let lane = self.lane_mut(from, to);
        lane.done = lane.sent;
    }
}

impl Environment {
    /// What becomes of a message that is sent over a connection, if `what`, `delay` and `way` would become of it alone.
    #[cold]
    pub(super) fn send_in_order(
        &mut self,
        (from, to): (NodeId, NodeId),
        number: u32,
        kind: Kind,
        (what, delay, way): (What, Nanos, Way),
    ) -> (What, Nanos, Way) {
        self.connections.lane_mut(from, to).sent = number;
        if !self.connections.is_up(from, to) {
            return (What::Cut(kind), 0, Way::Ended);
        }
        match way {
            Way::Ended => self.disconnect(from, to),
            Way::Held => {}
            Way::Flies { .. } => {
                let arrival = self.connections.arrival(from, to, self.now.saturating_add(delay));
                return (what, arrival - self.now, Way::Flies { copy: None });
            }
        }
        (what, delay, way)
    }

    /// Lets a message arrive, unless it has to wait for an earlier one. Returns true if it arrives.
    #[cold]
    pub(crate) fn arrives_in_order(&mut self, slot: u32) -> bool {
        let Envelope { from, to, number, .. } = self.messages[slot];
        let lane = self.connections.lane_mut(from, to);
        if number == lane.done + 1 {
            lane.done = number;
            return true;
        }
        let (done, messages) = (lane.done, &self.messages);
        let is_before = |other: u32| {
            let other = &messages[other];
            (other.from, other.to) == (from, to) && (done + 1..number).contains(&other.number)
        };
        if !self.interceptor.hold_behind(slot, is_before) {
            let arrival = self.connections.arrival(from, to, self.now);
            self.queue.push(arrival, Scheduled::Deliver(slot).word());
        }
        false
    }

    /// Lets messages continue that were held.
    pub(crate) fn let_go(&mut self, mut released: Vec<Held>) {
        if self.connections.exist() {
            released.sort_by_key(|held| self.messages[held.slot].number);
        }
        for Held { slot, delay, .. } in released {
            let mut arrival = self.now.saturating_add(delay);
            if self.connections.exist() {
                let Envelope { from, to, .. } = self.messages[slot];
                arrival = self.connections.arrival(from, to, arrival);
            }
            self.queue.push(arrival, Scheduled::Deliver(slot).word());
        }
    }

    /// Breaks a connection because a message has reached a cut link or a process that is down. What was sent after that
    /// message is lost, too.
    pub(super) fn break_behind(&mut self, from: NodeId, to: NodeId) {
        if self.connections.exist() {
            self.connections.lose(from, to);
            self.disconnect(from, to);
        }
    }

    /// Breaks all connections of a node that crashes. What is on its way to the node is lost, even if the node is back
    /// before it would arrive.
    pub(crate) fn disconnect_all(&mut self, node: NodeId) {
        for peer in (0..self.connections.up.len() as u8).map(NodeId).filter(|peer| *peer != node) {
            self.connections.lose(peer, node);
            self.disconnect(node, peer);
        }
    }

    /// Breaks a connection. The nodes try to connect again after a while.
    fn disconnect(&mut self, a: NodeId, b: NodeId) {
        if self.connections.is_up(a, b) {
            self.connections.up[a.slot()] &= !b.bit();
            self.connections.up[b.slot()] &= !a.bit();
            self.schedule(self.timing.heartbeat, Scheduled::Connect(a, b));
        }
    }

    /// Connects two nodes again. Returns false if that is not possible now.
    pub(crate) fn connect(&mut self, a: NodeId, b: NodeId) -> bool {
        let up = |node: NodeId| self.processes[node.slot()].up;
        let blocked = self.interceptor.blocks(a, b) || self.interceptor.blocks(b, a);
        if !up(a) || !up(b) || blocked || !self.network.hear_each_other(a, b) {
            return false;
        }
        self.connections.up[a.slot()] |= b.bit();
        self.connections.up[b.slot()] |= a.bit();
        self.connections.lose(a, b);
        self.connections.lose(b, a);
        true
    }
}

//! What the built-in Raft needs from the simulator to imitate a product. None of it is part of the stable API.

use crate::environment::sockets;
use crate::net::tcp::Transport;
use crate::node::process::Shutdown;
use crate::replica::Replica;
use crate::replica::effects::Effects;
use whitewater_check::types::{Command, Nanos, NodeId};

impl<R: Replica> Effects<'_, R> {
    /// Makes [`Effects::set_election_timer`] use this timeout from now on, and not a random one.
    #[doc(hidden)]
    pub fn choose_election_timeout(&mut self, timeout: Nanos) {
        self.environment.processes[self.node.slot()].chosen_election_timeout = Some(timeout);
    }

    /// How long an fsync of another file on this node's disk takes, if it starts when the node's clock reads `start`.
    #[doc(hidden)]
    #[must_use]
    pub fn unrelated_sync_latency(&self, start: Nanos) -> Nanos {
        let environment = &*self.environment;
        let start = environment.now.saturating_add(start).saturating_sub(self.clock());
        let random_bits =
            (environment.processes[self.node.slot()].disk_rng_key.subkey(0).draw(start) >> 32) as u32;
        environment.slowdowns.sync_latency(self.node.bit(), start, &environment.sync_latency, random_bits)
    }

    /// The number of the attempt that the client of `command` is making, if it cancels each attempt when it makes the
    /// next. A server learns of that when the connection closes.
    #[doc(hidden)]
    #[must_use]
    pub fn cancellable_attempt(&self, command: Command) -> Option<u32> {
        self.environment.clients.cancellable_attempt(command)
    }

    /// Makes another node's answer to this read reach the client through this node, which forwards the read.
    #[doc(hidden)]
    pub fn relay_answer(&mut self, command: Command) {
        self.environment.clients.set_relay(command, self.node);
    }

    /// Sends this node's messages over TCP until it crashes, if the scenario's network is `in_order`.
    #[doc(hidden)]
    pub fn use_tcp(&mut self, transport: Transport) {
        sockets::open(self.environment, self.node, transport);
    }

    /// Returns true if `peer` runs, and this node could connect to it.
    #[doc(hidden)]
    #[must_use]
    pub fn is_reachable(&self, peer: NodeId) -> bool {
        self.environment.processes[peer.slot()].is_up
            && self.environment.network.are_connected(self.node, peer)
    }

    /// Returns true if a call to `peer` fails at once, because its machine answers but its process has exited.
    #[doc(hidden)]
    #[must_use]
    pub fn is_connection_refused(&self, peer: NodeId) -> bool {
        let environment = &*self.environment;
        environment.processes[peer.slot()].shutdown == Shutdown::Exited
            && environment.network.are_connected(self.node, peer)
    }
}

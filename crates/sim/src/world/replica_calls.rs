//! Delivers events that a `Replica` handles in optional methods: reconnections, leadership
//! transfers, snapshot requests and membership changes.

use crate::effects::Effects;
use crate::replica::{Replica, System};
use crate::world::World;
use whitewater_check::membership::Membership;
use whitewater_check::types::{At, Command, NodeId};

impl<S: System> World<S> {
    /// Runs `handler` on the node's replica, within a step.
    #[cold]
    pub(crate) fn call_replica(
        &mut self,
        node: NodeId,
        handler: impl FnOnce(&mut S::Replica, &mut Effects<'_, S::Replica>),
    ) {
        let replica = self.replicas[node.slot()].as_mut().expect("only a running node takes a step");
        // While `is_in_system_code` is set, a panic is attributed to the node instead of the simulator.
        self.is_in_system_code = true;
        handler(replica, &mut Effects::new(&mut self.environment, &mut self.payloads, node));
        self.is_in_system_code = false;
    }

    /// Notifies the node that its connection to `peer` is re-established.
    pub(crate) fn notify_reconnected(&mut self, at: At, peer: NodeId) {
        self.environment.record_reconnection(at, peer);
        self.call_replica(at.node, |replica, effects| replica.reconnected(peer, effects));
    }

    /// Delivers a leadership transfer request.
    pub(crate) fn deliver_transfer_request(&mut self, at: At, to: NodeId) {
        self.environment.record_transfer_request(at, to);
        self.admin_requests.record_transfer_received(at.node, to);
        self.call_replica(at.node, |replica, effects| replica.transfer(to, effects));
    }

    /// Delivers a snapshot request.
    pub(crate) fn deliver_snapshot_request(&mut self, at: At) {
        self.environment.record_snapshot_request(at);
        self.call_replica(at.node, |replica, effects| replica.take_snapshot(effects));
    }

    /// Delivers a membership change request, with the target membership encoded in `command`.
    pub(crate) fn deliver_membership_request(&mut self, at: At, command: Command) {
        self.environment.record_membership_request(at, command);
        let target_members = Membership::from_command(command).unwrap_or_default();
        self.call_replica(at.node, |replica, effects| replica.change_members(target_members, effects));
    }
}

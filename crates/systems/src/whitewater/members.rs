//! Converts the node's configurations to and from the simulator's memberships and log commands.

use crate::whitewater::Server;
use whitewater_check::membership::Membership;
use whitewater_check::types::Command;
use whitewater_raft::members::{Members, NodeSet};
use whitewater_raft::types as raft;
use whitewater_sim::contract_types::StateName;
use whitewater_sim::effects::Effects;

/// Converts the node's configuration to the simulator's type.
pub(super) fn to_membership(members: &Members) -> Membership {
    let to_bitmask = |nodes: NodeSet| nodes.iter().fold(0, |mask, node| mask | 1 << node.0);
    let Members { voters, outgoing, learners } = *members;
    Membership { voters: to_bitmask(voters), outgoing: to_bitmask(outgoing), learners: to_bitmask(learners) }
}

pub(super) fn to_node_set(mask: u64) -> NodeSet {
    (0..64).map(raft::NodeId).filter(|node| mask >> node.0 & 1 == 1).collect()
}

/// The inverse of [`to_membership`].
pub(super) fn from_membership(membership: Membership) -> Members {
    let Membership { voters, outgoing, learners } = membership;
    Members { voters: to_node_set(voters), outgoing: to_node_set(outgoing), learners: to_node_set(learners) }
}

/// Decodes a configuration from a command; `None` for a client command.
pub(super) fn decode_members(command: Command) -> Option<Members> {
    Membership::from_command(command).map(from_membership)
}

/// Encodes a configuration as a command.
pub(super) fn encode_members(members: &Members) -> Option<Command> {
    to_membership(members).to_command()
}

/// The cluster configuration that the simulator stores alongside the snapshot's state, if any.
pub(super) fn snapshot_members(snapshot: &raft::Snapshot, effects: &Effects<'_, Server>) -> Option<Members> {
    Membership::from_bytes(effects.attached(StateName(snapshot.state))).map(from_membership)
}

//! Changes of the members: the node's configurations as those of the world, and as commands in the log.

use crate::whitewater::Server;
use whitewater_check::membership::Membership;
use whitewater_check::types::Command;
use whitewater_raft::members::{Members, NodeSet};
use whitewater_raft::types as raft;
use whitewater_sim::effects::Effects;
use whitewater_sim::words::StateName;

/// The node's configuration, as the world knows it.
pub(super) fn shown(members: &Members) -> Membership {
    let bits = |set: NodeSet| set.iter().fold(0, |bits, node| bits | 1 << node.0);
    let Members { voters, outgoing, learners } = *members;
    Membership { voters: bits(voters), outgoing: bits(outgoing), learners: bits(learners) }
}

pub(super) fn set_of(bits: u64) -> NodeSet {
    (0..64).map(raft::NodeId).filter(|node| bits >> node.0 & 1 == 1).collect()
}

/// Reverses [`shown`].
pub(super) fn members(shown: Membership) -> Members {
    let Membership { voters, outgoing, learners } = shown;
    Members { voters: set_of(voters), outgoing: set_of(outgoing), learners: set_of(learners) }
}

/// The configuration that a command stands for.
pub(super) fn members_in(command: Command) -> Option<Members> {
    Membership::of(command).map(members)
}

/// The command that stands for a configuration.
pub(super) fn command_for(members: &Members) -> Option<Command> {
    shown(members).to_command()
}

/// The members that were kept with the state of a snapshot.
pub(super) fn members_of(snapshot: &raft::Snapshot, effects: &Effects<'_, Server>) -> Option<Members> {
    Membership::of_bytes(effects.attached(StateName(snapshot.state))).map(members)
}

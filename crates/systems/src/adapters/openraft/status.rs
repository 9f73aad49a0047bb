//! The part of a node's state that only openraft's core knows.

use super::io::IoState;
use super::members::to_sim_members;
use super::runtime::Instant;
use super::{to_sim_index, to_sim_term};
use openraft::entry::RaftPayload;
use openraft::{RaftState, ServerState};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, Term};

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct NodeStatus {
    pub(super) role: Role,
    pub(super) term: Term,
    pub(super) commit_index: Index,
    pub(super) members: Membership,
}

pub(super) fn node_status(state: &RaftState<u64, openraft::EmptyNode, Instant>) -> NodeStatus {
    let role = match state.server_state {
        ServerState::Leader => Role::Leader,
        ServerState::Candidate => Role::Candidate,
        ServerState::Learner | ServerState::Follower | ServerState::Shutdown => Role::Follower,
    };
    NodeStatus {
        role,
        term: to_sim_term(&state.vote_ref().leader_id),
        commit_index: to_sim_index(state.committed),
        members: to_sim_members(state.membership_state.effective().membership()),
    }
}

/// The status that follows from what the node `id` has stored. Up to 0.9.24, the core answers no question while it waits for
/// its replication tasks to end.
pub(super) fn stored_status(io: &IoState, id: u64) -> NodeStatus {
    let vote = io.vote.unwrap_or_default();
    let role = match (vote.leader_id.node_id == id, vote.committed) {
        (true, true) => Role::Leader,
        (true, false) => Role::Candidate,
        (false, _) => Role::Follower,
    };
    let unapplied = &io.log[io.position(to_sim_index(io.applied.log_id))..];
    let members = unapplied.iter().rev().find_map(RaftPayload::get_membership);
    NodeStatus {
        role,
        term: to_sim_term(&vote.leader_id),
        commit_index: to_sim_index(io.applied.log_id),
        members: to_sim_members(members.unwrap_or(io.applied.members.membership())),
    }
}

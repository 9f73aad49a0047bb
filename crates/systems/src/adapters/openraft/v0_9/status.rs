//! Asks the core of openraft 0.9 for its status.

use super::Raft;
use super::convert::{to_sim_index, to_sim_members, to_sim_term};
use super::executor::Executor;
use super::io::NodeIo;
use super::server::{NodeStatus, to_role};
use openraft::entry::RaftPayload;
use std::cell::Cell;
use std::rc::Rc;
use whitewater_check::observe::Role;

pub(super) fn read(raft: &Raft, io: &NodeIo, executor: &Executor) -> NodeStatus {
    let answer = Rc::new(Cell::new(None));
    let core_answer = Rc::clone(&answer);
    raft.external_request(move |state| {
        core_answer.set(Some(NodeStatus {
            role: to_role(state.server_state),
            term: to_sim_term(&state.vote_ref().leader_id),
            commit_index: to_sim_index(state.committed),
            members: to_sim_members(state.membership_state.effective().membership()),
        }));
    });
    executor.run();
    answer.get().unwrap_or_else(|| stored_status(io))
}

/// The status that follows from what the node has stored. Up to 0.9.24, the core answers no question while it waits for
/// its replication tasks to end.
fn stored_status(io: &NodeIo) -> NodeStatus {
    let state = io.state.borrow();
    let vote = state.vote.unwrap_or_default();
    let role = match (vote.leader_id.node_id == io.node_id, vote.committed) {
        (true, true) => Role::Leader,
        (true, false) => Role::Candidate,
        (false, _) => Role::Follower,
    };
    let unapplied = &state.log[state.position(to_sim_index(state.applied.log_id))..];
    let members = unapplied.iter().rev().find_map(RaftPayload::get_membership);
    NodeStatus {
        role,
        term: to_sim_term(&vote.leader_id),
        commit_index: to_sim_index(state.commit.max(state.applied.log_id)),
        members: to_sim_members(members.unwrap_or(state.applied.members.membership())),
    }
}

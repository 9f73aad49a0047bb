//! Membership changes in openraft: new nodes become learners, voters change through joint consensus, and learners leave.

use super::io::{IoRequest, SimulatedIo, Types};
use openraft::{ChangeMembers, EmptyNode, Raft};
use std::collections::BTreeSet;
use whitewater_check::membership::Membership;
use whitewater_scenario::text::nodes_in_mask;

type RaftMembership = openraft::Membership<u64, EmptyNode>;

/// Makes the calls that lead from `current` to `target`, and reports the result. After an error, the simulator asks again.
pub(super) async fn change(raft: Raft<Types>, io: SimulatedIo, mut current: Membership, target: Membership) {
    loop {
        let keeps_old_voters = (current.voters | current.outgoing) & target.learners != 0;
        let Ok(response) = raft.change_membership(next_change(current, target), keeps_old_voters).await
        else {
            return io.enqueue(IoRequest::ChangeFailed(target));
        };
        current = to_sim_members(&response.membership.expect("the entry is a configuration"));
        if current == target {
            return io.enqueue(IoRequest::MembersChanged(target));
        }
    }
}

fn next_change(current: Membership, target: Membership) -> ChangeMembers<u64, EmptyNode> {
    let missing = to_ids(target.all_nodes() & !current.all_nodes());
    if current.is_joint() {
        // A new leader leaves it to the application to finish its predecessor's change.
        ChangeMembers::ReplaceAllVoters(to_ids(current.voters))
    } else if !missing.is_empty() {
        ChangeMembers::AddNodes(missing.into_iter().map(|id| (id, EmptyNode {})).collect())
    } else if current.voters != target.voters {
        ChangeMembers::ReplaceAllVoters(to_ids(target.voters))
    } else {
        // Even with nothing to remove, this commits an entry, and so confirms that the node still leads.
        ChangeMembers::RemoveNodes(to_ids(current.learners & !target.learners))
    }
}

pub(super) fn to_sim_members(members: &RaftMembership) -> Membership {
    let add = |mask: u64, id: u64| mask | 1 << id;
    let mut voter_sets = members.get_joint_config().iter().rev().map(|ids| ids.iter().copied().fold(0, add));
    Membership {
        voters: voter_sets.next().unwrap_or(0),
        outgoing: voter_sets.next().unwrap_or(0),
        learners: members.learner_ids().fold(0, add),
    }
}

pub(super) fn to_raft_members(members: Membership) -> RaftMembership {
    let voter_sets = [members.outgoing, members.voters].into_iter().filter(|mask| *mask != 0);
    RaftMembership::new(voter_sets.map(to_ids).collect(), to_ids(members.all_nodes()))
}

pub(super) fn to_ids(mask: u64) -> BTreeSet<u64> {
    nodes_in_mask(mask).map(|node| node.0.into()).collect()
}

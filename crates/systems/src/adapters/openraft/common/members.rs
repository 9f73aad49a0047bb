//! Membership changes in openraft: new nodes become learners, then the voters change, and then learners leave.

use super::convert::{to_ids, to_sim_members};
use super::io::{IoRequest, SimulatedIo};
use super::openraft::{ChangeMembers, EmptyNode};
use super::{Raft, calls};
use whitewater_check::membership::Membership;

/// Makes the calls that lead from `current` to `target`, and reports the result. After an error, the simulator asks again.
pub(super) async fn change(raft: Raft, io: SimulatedIo, mut current: Membership, target: Membership) {
    loop {
        let Some(next) = take_step(&raft, &io, current, target).await else {
            return io.enqueue(IoRequest::ChangeFailed(target));
        };
        if next == target {
            return io.enqueue(IoRequest::MembersChanged(target));
        }
        current = next;
    }
}

/// Returns the configuration that the step has committed.
async fn take_step(
    raft: &Raft,
    io: &SimulatedIo,
    current: Membership,
    target: Membership,
) -> Option<Membership> {
    let missing = to_ids(target.all_nodes() & !current.all_nodes());
    let keeps_old_voters = (current.voters | current.outgoing) & target.learners != 0;
    let result = if current.is_joint() {
        // A new leader leaves it to the application to finish its predecessor's change.
        raft.change_membership(to_ids(current.voters), keeps_old_voters).await
    } else if let (Some(&id), 1) = (missing.first(), missing.len()) {
        raft.add_learner(id, EmptyNode {}, false).await
    } else if !missing.is_empty() {
        let nodes = missing.into_iter().map(|id| (id, EmptyNode {})).collect();
        raft.change_membership(ChangeMembers::AddNodes(nodes), keeps_old_voters).await
    } else if current.voters != target.voters {
        calls::change_voters(raft, io, current, target, keeps_old_voters).await
    } else {
        // Even with nothing to remove, this commits an entry, and so confirms that the node still leads.
        let removed = to_ids(current.learners & !target.learners);
        raft.change_membership(ChangeMembers::RemoveNodes(removed), keeps_old_voters).await
    };
    Some(to_sim_members(&result.ok()?.membership.expect("the entry is a configuration")))
}

/// The narrowest request for a joint change from the voters `current` to the voters `target`.
pub(super) fn voter_change(current: u64, target: u64) -> ChangeMembers<u64, EmptyNode> {
    match (target & !current, current & !target) {
        (added, 0) => ChangeMembers::AddVoterIds(to_ids(added)),
        (0, removed) => ChangeMembers::RemoveVoters(to_ids(removed)),
        _ => ChangeMembers::ReplaceAllVoters(to_ids(target)),
    }
}

//! PreVote (thesis §9.6): what a node does while it handles or awaits a pre-vote.

use crate::checks::Checks;
use crate::finding::statement::Changed;
use crate::observe::Role;
use crate::types::NodeId;

impl Checks {
    /// Returns true if the node's unfinished step may be handling a pre-vote request. The simulator must
    /// then report disk writes and timer resets with [`Checks::changed_in_pre_vote`].
    #[must_use]
    #[inline]
    pub fn handles_pre_vote(&self, node: NodeId) -> bool {
        self.features.has_pending(node)
    }

    /// Records that the node wrote a different term or vote, or reset its election timer, while handling a
    /// pre-vote request.
    pub fn changed_in_pre_vote(&mut self, node: NodeId, changed: Changed) {
        self.features.pre_vote.record_change(node, changed);
    }

    /// The node starts a non-blocking fsync. A follower that does so may hold messages back until it ends.
    #[inline]
    pub fn syncs_in_background(&mut self, node: NodeId) {
        if self.nodes.last[node.slot()].state.role == Role::Follower {
            self.claim_checks.pre_votes.mark_deferring(node);
        }
    }
}

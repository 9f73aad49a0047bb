//! PreVote (thesis §9.6): records a node's side effects while it handles or requests a pre-vote.

use crate::checks::Checks;
use crate::finding::statement::Changed;
use crate::observe::Role;
use crate::types::NodeId;

impl Checks {
    /// Returns true if the node's unfinished step may be handling a pre-vote request. The simulator must
    /// then report disk writes and timer resets with [`Checks::on_pre_vote_side_effect`].
    #[must_use]
    #[inline]
    pub fn may_be_handling_pre_vote(&self, node: NodeId) -> bool {
        self.election_features.has_deferred_checks(node)
    }

    /// Records that the node wrote a different term or vote, or reset its election timer, while handling a
    /// pre-vote request.
    pub fn on_pre_vote_side_effect(&mut self, node: NodeId, side_effect: Changed) {
        self.election_features.pre_vote_side_effects.record_side_effect(node, side_effect);
    }

    /// Records that the node starts a non-blocking fsync. A follower may hold back its messages until
    /// the fsync completes.
    #[inline]
    pub fn on_background_sync(&mut self, node: NodeId) {
        if self.nodes.last_observed[node.slot()].state.role == Role::Follower {
            self.deferred.pre_vote_quorum.on_follower_background_fsync(node);
        }
    }
}

//! PreVote (thesis §9.6): what a node does while it handles or awaits a pre-vote.

use crate::checks::Checks;
use crate::finding::statement::Changed;
use crate::observe::Role;
use crate::types::NodeId;

impl Checks {
    /// Returns true if the unfinished step of the node may handle a request for a pre-vote. Then the world must report
    /// with [`Checks::changed_in_pre_vote`] what only the world can see.
    #[must_use]
    #[inline]
    pub fn handles_pre_vote(&self, node: NodeId) -> bool {
        self.features.concern(node)
    }

    /// In a step that handles a request for a pre-vote, the node wrote another term or vote, or started its election
    /// timer anew.
    pub fn changed_in_pre_vote(&mut self, node: NodeId, changed: Changed) {
        self.features.pre_vote.did(node, changed);
    }

    /// The node starts a non-blocking fsync. A follower that does so may hold messages back until it ends.
    #[inline]
    pub fn syncs_in_background(&mut self, node: NodeId) {
        if self.nodes.last[node.slot()].look.role == Role::Follower {
            self.extensions.pre_votes.defers_messages(node);
        }
    }
}

//! Leadership transfer (thesis §3.10): the request, and the outcome that the node reports.

use crate::checkers::transfer::completed_transfers::ReportedTransferOutcome;
use crate::checks::Checks;
use crate::checks::deferred::DeferredCheck;
use crate::types::{At, NodeId};

impl Checks {
    /// Records a request to the node to transfer leadership.
    pub fn on_transfer_request(&mut self, at: At, target: NodeId) {
        self.deferred.transfers.on_request(
            at.node,
            target,
            self.nodes.last_observed[at.node.slot()].state.term,
        );
        self.election_features
            .stickiness
            .on_transfer_request(at.node, self.nodes.last_observed[at.node.slot()].state.term);
        self.figure_2.on_transfer(self.nodes.last_observed[at.node.slot()].state.term);
        // The target starts its election without a pre-vote.
        self.deferred.pre_vote_quorum.mark_transfer_target(target);
        // Watch incoming messages from now on, because the target's messages as leader may be the only sign
        // that it was elected.
        self.deferred.tracks_deliveries = true;
    }

    /// Records the outcome that the node reports for a leadership transfer.
    pub fn on_transfer_end(&mut self, at: At, target: NodeId, outcome: ReportedTransferOutcome) {
        self.defer_check(at, DeferredCheck::TransferOutcome(target, outcome));
    }
}

//! Leadership transfer (thesis §3.10): the request, and the outcome that the node reports.

use crate::checkers::transfer::completed_transfers::TransferClaim;
use crate::checks::Checks;
use crate::checks::claims::Claim;
use crate::types::{At, NodeId};

impl Checks {
    /// Records a request to the node to transfer leadership.
    pub fn transfer_requested(&mut self, at: At, to: NodeId) {
        self.claim_checks.transfers.on_request(at.node, to, self.nodes.last[at.node.slot()].state.term);
        // The target starts its election without a pre-vote.
        self.claim_checks.pre_votes.mark_transfer_target(to);
        // The target's election may show only in the messages that it sends as leader.
        self.claim_checks.tracks_messages = true;
    }

    /// The node reports the outcome of a leadership transfer.
    pub fn transfer_ended(&mut self, at: At, to: NodeId, claim: TransferClaim) {
        self.defer_claim(at, Claim::Transfer(to, claim));
    }
}

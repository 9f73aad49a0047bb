//! Reads that bypass the log (thesis §6.4): which nodes serve them, and which nodes back a lease.

use crate::checks::Checks;
use crate::checks::claims::{Claim, ClaimCheckers};
use crate::types::{At, Command, NodeId, Term};

impl Checks {
    /// The node is configured to serve reads by ReadIndex, or from a lease. Call this before the run starts.
    pub fn serves_reads(&mut self, node: NodeId, has_lease: bool) {
        let ClaimCheckers { reads, read_index, leases, tracks_messages, .. } = &mut self.claim_checks;
        reads.enable();
        *tracks_messages = true;
        *(if has_lease { leases } else { read_index }) |= node.bit();
    }

    /// The node serves a read without the log. `has_leases`: the system declares that it has leases.
    pub fn served_read(&mut self, at: At, command: Command, has_leases: bool) {
        let ClaimCheckers { read_index, leases, .. } = self.claim_checks;
        // Reads are checked at the end of the step, when the node's configuration is visible.
        if self.nodes.leaders & (read_index | leases) & at.node.bit() != 0 {
            self.defer_claim(
                at,
                Claim::Read { command, has_lease: has_leases || leases & at.node.bit() != 0 },
            );
        } else if read_index & at.node.bit() != 0 && leases == 0 && !has_leases {
            // With leases in the cluster, the leader could have confirmed this read without any message.
            self.defer_claim(at, Claim::FollowerRead(command));
        }
    }

    /// Ends the node's support for the leases of earlier leaders, because it votes for `candidate` in `term`.
    pub(super) fn revoke_lease_promises(&mut self, at: At, candidate: NodeId, term: Term) {
        if self.claim_checks.reads.is_enabled() {
            for leader in self.nodes.leaders_above(0) {
                // A vote threatens only the leases of leaders in earlier terms.
                if leader != candidate && self.nodes.last[leader.slot()].state.term < term {
                    self.claim_checks.reads.revoke_promise(at, leader);
                }
            }
        }
    }
}

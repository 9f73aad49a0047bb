//! Reads that bypass the log (thesis §6.4): which nodes serve them, and which votes end a leader's
//! lease.

use crate::checks::Checks;
use crate::checks::deferred::{DeferredCheck, DeferredCheckers};
use crate::types::{At, Command, NodeId, Term};

impl Checks {
    /// Declares that the node serves reads with ReadIndex or from a lease. Call this before the run
    /// starts.
    pub fn enable_read_checks(&mut self, node: NodeId, has_lease: bool) {
        let DeferredCheckers { read_quorum, read_index_nodes, lease_nodes, tracks_deliveries, .. } =
            &mut self.deferred;
        read_quorum.enable();
        *tracks_deliveries = true;
        *(if has_lease { lease_nodes } else { read_index_nodes }) |= node.bit();
    }

    /// Records that the node served a read that bypassed the log. `system_has_leases` is true if the system
    /// under test declares that it uses leases.
    pub fn on_read_served(&mut self, at: At, command: Command, system_has_leases: bool) {
        let DeferredCheckers { read_index_nodes, lease_nodes, .. } = self.deferred;
        // Reads are checked at the end of the step, when the node's configuration is visible.
        if self.nodes.leader_mask & (read_index_nodes | lease_nodes) & at.node.bit() != 0 {
            self.defer_check(
                at,
                DeferredCheck::LeaderRead {
                    command,
                    has_lease: system_has_leases || lease_nodes & at.node.bit() != 0,
                },
            );
        } else if read_index_nodes & at.node.bit() != 0 && lease_nodes == 0 && !system_has_leases {
            // Check a follower read only in a cluster without leases. A leader with a lease could have
            // confirmed the read without exchanging any message.
            self.defer_check(at, DeferredCheck::FollowerRead(command));
        }
    }

    /// Records that the node no longer counts towards the leases of earlier leaders, because it votes
    /// for `candidate` in `term`.
    pub(super) fn revoke_lease_grants(&mut self, at: At, candidate: NodeId, term: Term) {
        if self.deferred.read_quorum.is_enabled() {
            for leader in self.nodes.leaders_above_term(0) {
                // A vote threatens only the leases of leaders in earlier terms.
                if leader != candidate && self.nodes.last_observed[leader.slot()].state.term < term {
                    self.deferred.read_quorum.revoke_lease_grant(at, leader);
                }
            }
        }
    }
}

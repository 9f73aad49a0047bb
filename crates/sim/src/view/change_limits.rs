//! Keeps membership requests within what the system under test declares that it can do.

use crate::replica::UnsupportedChange;
use crate::view::ClusterView;
use whitewater_check::membership::Membership;
use whitewater_check::types::NodeId;

impl ClusterView<'_> {
    /// The configuration to request from `node` on the way from `current` to `target`. `None` if its system
    /// cannot get there.
    pub(crate) fn supported_request(
        &self,
        node: NodeId,
        current: Membership,
        target: Membership,
    ) -> Option<Membership> {
        if (1..self.declarations.min_nodes().into()).contains(&target.voters.count_ones()) {
            return None;
        }
        let newcomers = target.all_nodes() & !current.all_nodes();
        let mut request = target;
        for change in self.declarations.unsupported_changes(node) {
            let affected_nodes = match change {
                UnsupportedChange::AddLearner => target.learners & !current.learners,
                UnsupportedChange::Demote => target.learners & current.voters,
                UnsupportedChange::ReuseId => {
                    newcomers & self.membership.committed_configs.past_and_present_members()
                }
                UnsupportedChange::AddVoter => {
                    // The retry of the request promotes the new learners, and makes its other changes.
                    if newcomers & target.voters != 0 {
                        request = Membership {
                            voters: current.voters,
                            outgoing: 0,
                            learners: current.learners | newcomers,
                        };
                    }
                    0
                }
            };
            if affected_nodes != 0 {
                return None;
            }
        }
        Some(request)
    }

    /// Returns true if every node's system could change the committed configuration to `target`.
    pub(crate) fn is_supported_change(&self, target: Membership) -> bool {
        let current = self.membership.committed_configs.members();
        self.nodes().all(|node| self.supported_request(node, current, target).is_some())
    }
}

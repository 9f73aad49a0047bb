//! Decides whether a set of nodes forms a quorum, using the quorum sizes that the system under test
//! declares.

use crate::recording::FrameIndex;
use crate::why::explainer::Explainer;
use whitewater_check::membership::Membership;
use whitewater_check::types::NodeId;

/// The operation for which a quorum is needed. Flexible quorums may use a different size for each.
#[derive(Clone, Copy, Debug)]
pub(super) enum QuorumKind {
    Election,
    Commit,
    /// A leader confirms, before serving a read, that no other leader has been elected.
    Read,
}

impl Explainer<'_> {
    pub(super) fn is_quorum(&self, quorum_kind: QuorumKind, members: Membership, node_mask: u64) -> bool {
        let quorum_sizes = &self.recording.quorum_sizes;
        match quorum_kind {
            QuorumKind::Election => quorum_sizes.is_election_quorum(members, node_mask),
            QuorumKind::Commit => quorum_sizes.is_commit_quorum(members, node_mask),
            // A system whose commit quorum is larger than a majority may still confirm reads with a simple
            // majority.
            QuorumKind::Read => {
                quorum_sizes.is_commit_quorum(members, node_mask) || members.has_quorum(node_mask)
            }
        }
    }

    /// Returns the cluster configuration under which `node` counted a quorum in the step that ended at
    /// `frame`. If the step changed the configuration, returns the old configuration if
    /// `counted_mask` is a quorum in it, and the new one otherwise.
    pub(super) fn config_for_counting_quorum(
        &self,
        quorum_kind: QuorumKind,
        node: NodeId,
        frame: FrameIndex,
        counted_mask: u64,
    ) -> Membership {
        let [config_before, config_after] =
            [frame.saturating_sub(1), frame].map(|frame| self.recording.state(node, frame).members);
        if self.is_quorum(quorum_kind, config_before, counted_mask) { config_before } else { config_after }
    }
}

//! Decides whether nodes are a quorum, by the sizes that the system declares.

use crate::recording::Moment;
use crate::why::explainer::Explainer;
use whitewater_check::membership::Membership;
use whitewater_check::types::NodeId;

/// What a quorum is needed for.
#[derive(Clone, Copy, Debug)]
pub(super) enum QuorumKind {
    Election,
    Commit,
    /// Confirming that no other leader has been elected.
    Read,
}

impl Explainer<'_> {
    pub(super) fn is_quorum(&self, quorum: QuorumKind, members: Membership, nodes: u64) -> bool {
        let sizes = &self.recording.quorum_sizes;
        match quorum {
            QuorumKind::Election => sizes.elects(members, nodes),
            QuorumKind::Commit => sizes.commits(members, nodes),
            // A system with a large commit quorum may confirm reads with a majority.
            QuorumKind::Read => sizes.commits(members, nodes) || members.has_quorum(nodes),
        }
    }

    /// The configuration in which a node counted a quorum, in the step that ended at this moment. If
    /// the step changed the configuration, the one that favours the node.
    pub(super) fn counting_config(
        &self,
        quorum: QuorumKind,
        node: NodeId,
        moment: Moment,
        counted: u64,
    ) -> Membership {
        let [before, after] =
            [moment.saturating_sub(1), moment].map(|moment| self.recording.state(node, moment).members);
        if self.is_quorum(quorum, before, counted) { before } else { after }
    }
}

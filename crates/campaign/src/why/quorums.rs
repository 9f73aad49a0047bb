//! Decides whether nodes are a quorum, by the sizes that the system declares.

use crate::recording::Moment;
use crate::why::slice::Slice;
use whitewater_check::membership::Membership;
use whitewater_check::types::NodeId;

/// What a quorum is needed for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Quorum {
    Election,
    Commit,
    /// Confirming that no other leader has been elected.
    Read,
}

impl Slice<'_> {
    pub(super) fn is_quorum(&self, quorum: Quorum, members: Membership, nodes: u64) -> bool {
        let sizes = &self.film.quorum_sizes;
        match quorum {
            Quorum::Election => sizes.elects(members, nodes),
            Quorum::Commit => sizes.commits(members, nodes),
            // A system with a large commit quorum may confirm reads with a majority.
            Quorum::Read => sizes.commits(members, nodes) || members.has_quorum(nodes),
        }
    }

    /// The configuration in which a node counted, in the step that ended at this moment. If the step changed it, the
    /// one that favours the node.
    pub(super) fn members(&self, quorum: Quorum, node: NodeId, moment: Moment, counted: u64) -> Membership {
        let [before, after] =
            [moment.saturating_sub(1), moment].map(|moment| self.film.frame(node, moment).members);
        if self.is_quorum(quorum, before, counted) { before } else { after }
    }
}

//! The state of figure 2, in one place, so that the rules can read it.
//!
//! The fields are public because a rule may read all of them. A rule gets a shared reference; only the node changes the
//! state. `disk.rs` knows which part of it is durable.

use alloc::vec::Vec;

use crate::log::Log;
use crate::members::Members;
use crate::progress::Progress;
use crate::types::{HardState, Index, NodeId, Role, Term};

/// Everything that a node knows about itself and the other nodes (figure 2).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct State<C> {
    /// The id of this node.
    pub id: NodeId,
    /// This node and all members, including learners, sorted. A node's position in this list is called
    /// its slot. `members` says which nodes vote: all of them, if the membership never changes.
    pub voters: Vec<NodeId>,
    /// The configuration that this node uses (§6).
    pub members: Members,
    /// The log index of the configuration in `members`. 0 for the initial configuration.
    pub members_since: Index,
    /// The latest term that this node has seen.
    pub current_term: Term,
    /// The candidate that received this node's vote in the current term.
    pub voted_for: Option<NodeId>,
    /// The role in the current term.
    pub role: Role,
    /// The leader of the current term, if it is known.
    pub leader: Option<NodeId>,
    /// The node's Raft log.
    pub log: Log<C>,
    /// The highest index known to be committed. It never decreases.
    pub commit_index: Index,
    /// The highest index that was passed to the state machine. It never exceeds `commit_index`.
    pub last_applied: Index,
    /// The votes that were counted since this node last became a candidate, its own first.
    pub votes: Vec<NodeId>,
    /// The replication progress of each node, in the order of `voters`. Valid only on a leader. The
    /// leader's own element holds the match index that it counts for itself.
    pub progress: Vec<Progress>,
}

impl<C> State<C> {
    /// The position of a node in `voters`; `None` if it is not a member. If the nodes are numbered from
    /// 0 without gaps, the position equals the node ID, and no search is needed.
    #[must_use]
    #[inline]
    pub fn slot(&self, node: NodeId) -> Option<usize> {
        let slot = usize::from(node.0);
        if self.voters.get(slot) == Some(&node) { Some(slot) } else { self.voters.binary_search(&node).ok() }
    }

    /// The other nodes that vote.
    pub(crate) fn voting_peers(&self) -> impl Iterator<Item = NodeId> {
        let is_voting_peer = |node: &NodeId| *node != self.id && self.members.is_voter(*node);
        self.voters.iter().copied().filter(is_voting_peer)
    }

    /// The replication progress of a peer. `None` if this node is not the leader, or if `peer` is not
    /// another member.
    #[must_use]
    pub fn progress(&self, peer: NodeId) -> Option<&Progress> {
        let has_progress = self.role == Role::Leader && peer != self.id;
        if has_progress { self.slot(peer).map(|slot| &self.progress[slot]) } else { None }
    }

    /// The term and the vote, which must survive a crash together with the log.
    #[must_use]
    pub fn hard_state(&self) -> HardState {
        HardState { current_term: self.current_term, voted_for: self.voted_for }
    }
}

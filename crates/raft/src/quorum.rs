//! Quorum arithmetic. Raft's safety depends on it: any two majorities of a cluster have a node in common.
//!
//! These are pure functions on numbers. A rule decides which quorum is needed.

use crate::types::{Index, NodeId};

/// The smallest number of nodes that is more than half of the voters (§5.2, §5.3). Without voters, the result has no
/// meaning.
#[must_use]
pub fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

/// Returns true if there are enough votes for a quorum. Duplicate votes are not removed here: a vote is checked before
/// it is added.
#[must_use]
pub fn has_quorum(votes: &[NodeId], quorum: usize) -> bool {
    votes.len() >= quorum
}

/// The highest index above `min_index` that at least `quorum` nodes hold; `min_index` if there is none (§5.3).
///
/// The iterator yields each node's match index. An index that no node holds is never returned, even
/// for a quorum of 0. Each pass moves up to the next match index, as long as a quorum holds it. This
/// usually takes one pass if nothing has changed, and two otherwise.
#[must_use]
pub fn quorum_index(
    match_indexes: impl Iterator<Item = Index> + Clone,
    quorum: usize,
    min_index: Index,
) -> Index {
    let mut highest_quorum_index = min_index;
    loop {
        let (mut nodes_above, mut next_index_to_try) = (0, Index::MAX);
        for index in match_indexes.clone().filter(|index| *index > highest_quorum_index) {
            nodes_above += 1;
            next_index_to_try = next_index_to_try.min(index);
        }
        if nodes_above < quorum.max(1) {
            return highest_quorum_index;
        }
        highest_quorum_index = next_index_to_try;
    }
}

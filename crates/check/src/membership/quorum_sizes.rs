//! The sizes of election quorums and commit quorums.
//!
//! Raft needs only that an election quorum overlaps every other quorum. Majorities are the usual choice, but half
//! of an even number of voters may commit, for example.

use crate::membership::Membership;
use crate::types::{NodeId, majority};
use std::fmt;

/// The quorum sizes for each number of voters. They are majorities unless [`QuorumSizes::with`] sets others.
///
/// ```
/// # use whitewater_check::membership::QuorumSizes;
/// let sizes = QuorumSizes::default().with(4, 3, 2).unwrap();
/// assert_eq!((sizes.election(4), sizes.commit(4), sizes.commit(5)), (3, 2, 3));
/// ```
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct QuorumSizes {
    election_sizes: SizeByVoterCount,
    commit_sizes: SizeByVoterCount,
}

/// A quorum size for each possible number of voters, indexed by that number.
type SizeByVoterCount = [u8; u64::BITS as usize + 1];

impl Default for QuorumSizes {
    fn default() -> Self {
        let majorities = std::array::from_fn(|voter_count| majority(voter_count as u32) as u8);
        Self { election_sizes: majorities, commit_sizes: majorities }
    }
}

impl fmt::Debug for QuorumSizes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all_sizes = (1..=u64::BITS)
            .map(|voter_count| (voter_count, (self.election(voter_count), self.commit(voter_count))));
        f.debug_map()
            .entries(
                all_sizes
                    .filter(|&(voter_count, sizes)| sizes != (majority(voter_count), majority(voter_count))),
            )
            .finish()
    }
}

impl QuorumSizes {
    /// Sets the election and commit quorum sizes for configurations with this many voters.
    ///
    /// # Errors
    ///
    /// If a size is out of range, or if an election quorum can miss another election or commit quorum.
    pub fn with(mut self, voters: u32, election: u32, commit: u32) -> Result<Self, InvalidQuorumSizes> {
        let problem = if !(1..=NodeId::MAX as u32).contains(&voters) {
            format!("a cluster has 1 to {} voters", NodeId::MAX)
        } else if [election, commit].iter().any(|size| !(1..=voters).contains(size)) {
            format!("each size must be from 1 to {voters}")
        } else if 2 * election <= voters {
            format!("two leaders could be elected in one term; elect with at least {}", majority(voters))
        } else if election + commit <= voters {
            let min_commit_size = voters + 1 - election;
            format!(
                "a leader could be elected without a committed entry; commit with at least {min_commit_size}"
            )
        } else {
            (self.election_sizes[voters as usize], self.commit_sizes[voters as usize]) =
                (election as u8, commit as u8);
            return Ok(self);
        };
        Err(InvalidQuorumSizes(format!("{election} of {voters} voters elect and {commit} commit: {problem}")))
    }

    /// The election quorum size for a configuration with this many voters.
    #[must_use]
    pub fn election(&self, voter_count: u32) -> u32 {
        self.election_sizes.get(voter_count as usize).map_or(majority(voter_count), |size| (*size).into())
    }

    /// The commit quorum size for a configuration with this many voters.
    #[must_use]
    pub fn commit(&self, voter_count: u32) -> u32 {
        self.commit_sizes.get(voter_count as usize).map_or(majority(voter_count), |size| (*size).into())
    }

    /// Returns true if the votes of this set of nodes elect a leader.
    #[must_use]
    #[inline]
    pub fn is_election_quorum(&self, members: Membership, node_mask: u64) -> bool {
        voter_set_lacking_quorum(&self.election_sizes, members, node_mask).is_none()
    }

    /// Returns true if an entry that is durable on this set of nodes may be committed.
    #[must_use]
    #[inline]
    pub fn is_commit_quorum(&self, members: Membership, node_mask: u64) -> bool {
        voter_set_lacking_quorum(&self.commit_sizes, members, node_mask).is_none()
    }

    /// Returns true if this set of nodes can both elect a leader and commit.
    #[doc(hidden)]
    #[must_use]
    pub fn can_elect_and_commit(&self, members: Membership, node_mask: u64) -> bool {
        self.is_election_quorum(members, node_mask) && self.is_commit_quorum(members, node_mask)
    }

    /// Returns true if every election quorum includes one of the given nodes. In a joint configuration,
    /// that must hold for both voter sets.
    #[doc(hidden)]
    #[must_use]
    pub fn blocks_elections(&self, members: Membership, node_mask: u64) -> bool {
        let overlaps_every_quorum =
            |voters: u64| (voters & !node_mask).count_ones() < self.election(voters.count_ones());
        // Outside joint consensus there are no old voters, and the empty voter set always passes this test.
        overlaps_every_quorum(members.voters) && overlaps_every_quorum(members.outgoing)
    }

    /// The voter set in which these nodes lack an election quorum; the new voters if there is none.
    pub(crate) fn voter_set_lacking_election_quorum(&self, members: Membership, node_mask: u64) -> u64 {
        voter_set_lacking_quorum(&self.election_sizes, members, node_mask).unwrap_or(members.voters)
    }

    /// The voter set in which these nodes lack a commit quorum; the new voters if there is none.
    pub(crate) fn voter_set_lacking_commit_quorum(&self, members: Membership, node_mask: u64) -> u64 {
        voter_set_lacking_quorum(&self.commit_sizes, members, node_mask).unwrap_or(members.voters)
    }
}

/// The first voter set of `members` in which the nodes in `node_mask` are not a quorum, if any.
#[inline]
fn voter_set_lacking_quorum(sizes: &SizeByVoterCount, members: Membership, node_mask: u64) -> Option<u64> {
    let lacks_quorum =
        |voters: u64| (node_mask & voters).count_ones() < sizes[voters.count_ones() as usize].into();
    if lacks_quorum(members.voters) {
        Some(members.voters)
    } else {
        (members.is_joint() && lacks_quorum(members.outgoing)).then_some(members.outgoing)
    }
}

/// The error that [`QuorumSizes::with`] returns for invalid or unsafe quorum sizes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidQuorumSizes(String);

impl fmt::Display for InvalidQuorumSizes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for InvalidQuorumSizes {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_accepted_only_if_quorums_always_overlap() {
        for voter_count in 1..=6_u32 {
            for (election_size, commit_size) in
                (1..=voter_count).flat_map(|a| (1..=voter_count).map(move |b| (a, b)))
            {
                let can_be_disjoint = (0..=voter_count).any(|partition_size| {
                    partition_size >= election_size
                        && voter_count - partition_size >= election_size.min(commit_size)
                });
                let sizes = QuorumSizes::default().with(voter_count, election_size, commit_size);
                assert_eq!(
                    sizes.is_err(),
                    can_be_disjoint,
                    "{election_size} and {commit_size} of {voter_count}"
                );
            }
        }
        for (voter_count, election_size, commit_size) in
            [(0, 1, 1), (65, 40, 40), (3, 4, 2), (3, 3, 0), (3, u32::MAX, 2)]
        {
            assert!(QuorumSizes::default().with(voter_count, election_size, commit_size).is_err());
        }
    }

    #[test]
    fn default_quorum_is_majority_of_both_voter_sets() {
        let (sizes, members) =
            (QuorumSizes::default(), Membership { voters: 0b11110, outgoing: 0b111, learners: 0 });
        for node_mask in 0..32 {
            assert_eq!(sizes.is_election_quorum(members, node_mask), members.has_quorum(node_mask));
            assert_eq!(sizes.is_commit_quorum(members, node_mask), members.has_quorum(node_mask));
        }
    }

    #[test]
    fn fewer_nodes_can_prevent_an_election_when_its_quorum_is_larger() {
        let five_voters = Membership::with_first_voters(5);
        assert!(!QuorumSizes::default().blocks_elections(five_voters, 0b11));
        assert!(QuorumSizes::default().with(5, 4, 2).unwrap().blocks_elections(five_voters, 0b11));
        assert!(QuorumSizes::default().blocks_elections(Membership::with_first_voters(4), 0b11));
    }
}

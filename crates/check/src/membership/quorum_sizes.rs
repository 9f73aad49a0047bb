//! How many voters elect a leader, and how many commit an entry.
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
    election: Table,
    commit: Table,
}

/// A size for each number of nodes that a set can hold.
type Table = [u8; u64::BITS as usize + 1];

impl Default for QuorumSizes {
    fn default() -> Self {
        let majorities = std::array::from_fn(|voters| majority(voters as u32) as u8);
        Self { election: majorities, commit: majorities }
    }
}

impl fmt::Debug for QuorumSizes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = (1..=u64::BITS).map(|voters| (voters, (self.election(voters), self.commit(voters))));
        f.debug_map()
            .entries(all.filter(|&(voters, sizes)| sizes != (majority(voters), majority(voters))))
            .finish()
    }
}

impl QuorumSizes {
    /// Sets the sizes for configurations with this many voters.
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
            let min = voters + 1 - election;
            format!("a leader could be elected without a committed entry; commit with at least {min}")
        } else {
            (self.election[voters as usize], self.commit[voters as usize]) = (election as u8, commit as u8);
            return Ok(self);
        };
        Err(InvalidQuorumSizes(format!("{election} of {voters} voters elect and {commit} commit: {problem}")))
    }

    /// How many of this many voters elect a leader.
    #[must_use]
    pub fn election(&self, voters: u32) -> u32 {
        self.election.get(voters as usize).map_or(majority(voters), |size| (*size).into())
    }

    /// How many of this many voters commit an entry.
    #[must_use]
    pub fn commit(&self, voters: u32) -> u32 {
        self.commit.get(voters as usize).map_or(majority(voters), |size| (*size).into())
    }

    /// Returns true if the votes of this set of nodes elect a leader.
    #[must_use]
    #[inline]
    pub fn elects(&self, members: Membership, nodes: u64) -> bool {
        set_without_quorum(&self.election, members, nodes).is_none()
    }

    /// Returns true if an entry that is durable on this set of nodes may be committed.
    #[must_use]
    #[inline]
    pub fn commits(&self, members: Membership, nodes: u64) -> bool {
        set_without_quorum(&self.commit, members, nodes).is_none()
    }

    /// Returns true if this set of nodes can both elect a leader and commit.
    #[doc(hidden)]
    #[must_use]
    pub fn makes_progress(&self, members: Membership, nodes: u64) -> bool {
        self.elects(members, nodes) && self.commits(members, nodes)
    }

    /// Returns true if no leader can be elected without one of `nodes`, by either voter set of a joint
    /// configuration.
    #[doc(hidden)]
    #[must_use]
    pub fn blocks_elections(&self, members: Membership, nodes: u64) -> bool {
        let blocks = |voters: u64| (voters & !nodes).count_ones() < self.election(voters.count_ones());
        // Without a joint configuration `outgoing` is empty, which always counts as blocked.
        blocks(members.voters) && blocks(members.outgoing)
    }

    /// The voter set in which these nodes lack an election quorum; the new voters if there is none.
    pub(crate) fn set_without_election(&self, members: Membership, nodes: u64) -> u64 {
        set_without_quorum(&self.election, members, nodes).unwrap_or(members.voters)
    }

    /// The voter set in which these nodes lack a commit quorum; the new voters if there is none.
    pub(crate) fn set_without_commit(&self, members: Membership, nodes: u64) -> u64 {
        set_without_quorum(&self.commit, members, nodes).unwrap_or(members.voters)
    }
}

/// The first voter set of a configuration in which `nodes` are not a quorum.
#[inline]
fn set_without_quorum(sizes: &Table, members: Membership, nodes: u64) -> Option<u64> {
    let lacks = |voters: u64| (nodes & voters).count_ones() < sizes[voters.count_ones() as usize].into();
    if lacks(members.voters) {
        Some(members.voters)
    } else {
        (members.is_joint() && lacks(members.outgoing)).then_some(members.outgoing)
    }
}

/// Why [`QuorumSizes::with`] rejected a declaration.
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
        for voters in 1..=6_u32 {
            for (election, commit) in (1..=voters).flat_map(|a| (1..=voters).map(move |b| (a, b))) {
                let can_split =
                    (0..=voters).any(|side| side >= election && voters - side >= election.min(commit));
                let sizes = QuorumSizes::default().with(voters, election, commit);
                assert_eq!(sizes.is_err(), can_split, "{election} and {commit} of {voters}");
            }
        }
        for (voters, election, commit) in [(0, 1, 1), (65, 40, 40), (3, 4, 2), (3, 3, 0), (3, u32::MAX, 2)] {
            assert!(QuorumSizes::default().with(voters, election, commit).is_err());
        }
    }

    #[test]
    fn default_quorum_is_majority_of_both_voter_sets() {
        let (sizes, members) =
            (QuorumSizes::default(), Membership { voters: 0b11110, outgoing: 0b111, learners: 0 });
        for nodes in 0..32 {
            assert_eq!(sizes.elects(members, nodes), members.has_quorum(nodes));
            assert_eq!(sizes.commits(members, nodes), members.has_quorum(nodes));
        }
    }

    #[test]
    fn larger_election_quorum_is_blocked_by_fewer_nodes() {
        let five = Membership::of_first(5);
        assert!(!QuorumSizes::default().blocks_elections(five, 0b11));
        assert!(QuorumSizes::default().with(5, 4, 2).unwrap().blocks_elections(five, 0b11));
        assert!(QuorumSizes::default().blocks_elections(Membership::of_first(4), 0b11));
    }
}

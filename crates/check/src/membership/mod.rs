//! Cluster configurations and their quorums (§6).
//!
//! A quorum is a majority of the voters. During joint consensus, it needs a majority of both the old and
//! the new voters. Learners receive the log but do not count (thesis §4.2.1).

mod quorum_sizes;

pub use quorum_sizes::{InvalidQuorumSizes, QuorumSizes};

use crate::types::{Command, NodeId, majority};
use std::fmt;

/// A cluster configuration. Each field is a bitmask of nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Membership {
    /// The voting nodes. In a joint configuration, these are the new voters.
    pub voters: u64,
    /// In a joint configuration, the old voters. Otherwise empty.
    pub outgoing: u64,
    /// The nodes that receive the log and do not vote.
    pub learners: u64,
}

impl Membership {
    /// The max cluster size with membership changes, limited by what fits into a [`Command`].
    pub const MAX_NODES: usize = 21;

    /// The bit that marks a command as an encoded configuration.
    const CONFIG_FLAG: u64 = 1 << 63;

    /// Creates a configuration in which the first `voter_count` nodes are voters.
    #[must_use]
    pub fn with_first_voters(voter_count: u32) -> Self {
        Self { voters: u64::MAX >> (u64::BITS - voter_count), ..Self::default() }
    }

    /// Returns true for a joint configuration, in which a quorum also needs a majority of the old
    /// voters.
    #[must_use]
    pub fn is_joint(self) -> bool {
        self.outgoing != 0
    }

    /// A bitmask of all nodes that receive the log: old and new voters, and learners.
    #[must_use]
    pub fn all_nodes(self) -> u64 {
        self.voters | self.outgoing | self.learners
    }

    /// Returns true if these nodes are a quorum.
    #[must_use]
    #[inline]
    pub fn has_quorum(self, node_mask: u64) -> bool {
        let has_majority = |voters: u64| (node_mask & voters).count_ones() >= majority(voters.count_ones());
        has_majority(self.voters) && (self.outgoing == 0 || has_majority(self.outgoing))
    }

    /// Returns the voter set, new or old, in which the given nodes are not a majority. If they are a
    /// majority of both, returns the old voters of a joint configuration, and otherwise the only voter
    /// set.
    #[must_use]
    pub fn set_without_majority(self, node_mask: u64) -> u64 {
        let has_new_majority = Self { outgoing: 0, ..self }.has_quorum(node_mask);
        if has_new_majority && self.is_joint() { self.outgoing } else { self.voters }
    }

    /// Encodes this configuration as a log command, which systems append and clients never send. `None` if
    /// there are no voters, or if a node is beyond [`Membership::MAX_NODES`].
    #[must_use]
    pub fn to_command(self) -> Option<Command> {
        let Self { voters, outgoing: old_voters, learners } = self;
        let is_encodable = voters != 0 && self.all_nodes() >> Self::MAX_NODES == 0;
        let word =
            Self::CONFIG_FLAG | learners << (2 * Self::MAX_NODES) | old_voters << Self::MAX_NODES | voters;
        Command::from_word(word).filter(|_| is_encodable)
    }

    /// Decodes the configuration in a command; `None` for a client command.
    #[must_use]
    #[inline]
    pub fn from_command(command: Command) -> Option<Self> {
        let word = command.word();
        if word & Self::CONFIG_FLAG == 0 { None } else { Some(Self::decode(word)) }
    }

    /// Encodes this configuration as bytes, for storing with a snapshot.
    #[must_use]
    pub fn to_bytes(self) -> Option<[u8; 8]> {
        self.to_command().map(|command| command.word().to_le_bytes())
    }

    /// Decodes the output of [`Membership::to_bytes`]; `None` if the bytes are not a configuration.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let word = u64::from_le_bytes(bytes.try_into().ok()?);
        Command::from_word(word).and_then(Self::from_command)
    }

    fn decode(word: u64) -> Self {
        let decode_node_set =
            |position: usize| word >> (position * Self::MAX_NODES) & ((1 << Self::MAX_NODES) - 1);
        Self { voters: decode_node_set(0), outgoing: decode_node_set(1), learners: decode_node_set(2) }
    }
}

impl fmt::Display for Membership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_joint() {
            write!(f, "joint voters {} -> {}", DisplayNodeSet(self.outgoing), DisplayNodeSet(self.voters))?;
        } else {
            write!(f, "voters {}", DisplayNodeSet(self.voters))?;
        }
        if self.learners != 0 {
            write!(f, ", learners {}", DisplayNodeSet(self.learners))?;
        }
        Ok(())
    }
}

/// A set of nodes as text: `{n1, n3}`.
pub(crate) struct DisplayNodeSet(pub(crate) u64);

impl fmt::Display for DisplayNodeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        let mut separator = "";
        for node in (0..64).map(NodeId).filter(|node| self.0 & node.bit() != 0) {
            write!(f, "{separator}{node}")?;
            separator = ", ";
        }
        f.write_str("}")
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match Membership::from_command(*self) {
            Some(members) => write!(f, "config {members}"),
            None => write!(f, "c{}#{}", self.client() + 1, self.serial()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn arbitrary_membership() -> impl Strategy<Value = Membership> {
        let node_set = || 0..1_u64 << Membership::MAX_NODES;
        (node_set(), node_set(), node_set()).prop_map(|(voters, outgoing, learners)| Membership {
            voters: voters | 1,
            outgoing,
            learners: learners & !voters & !1,
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn configuration_round_trips_through_command_and_bytes(members in arbitrary_membership()) {
            let command = members.to_command().expect("it has voters");
            prop_assert_eq!(Membership::from_command(command), Some(members));
            prop_assert_eq!(members.to_bytes().and_then(|bytes| Membership::from_bytes(&bytes)), Some(members));
        }

        /// Any two quorums of a configuration share a node, and swapping the two voter sets changes nothing.
        #[test]
        fn any_two_quorums_overlap(members in arbitrary_membership(), a: u64, b: u64) {
            let swapped = Membership { voters: members.outgoing, outgoing: members.voters, ..members };
            if members.is_joint() {
                prop_assert_eq!(members.has_quorum(a), swapped.has_quorum(a));
            }
            prop_assert!(!(members.has_quorum(a) && members.has_quorum(b)) || a & b != 0);
        }
    }

    #[test]
    fn client_commands_do_not_decode_and_invalid_configurations_do_not_encode() {
        assert_eq!(Membership::from_command(Command::new(7, 3)), None);
        assert_eq!(Membership::default().to_command(), None);
        assert_eq!(Membership { voters: 1 << 21, ..Membership::default() }.to_command(), None);
    }

    #[test]
    fn joint_quorum_needs_both_majorities() {
        let members = Membership { voters: 0b11100, outgoing: 0b00111, learners: 0b100000 };
        assert!(members.has_quorum(0b01110));
        assert!(!members.has_quorum(0b111100), "one of the old voters is not enough");
        assert_eq!(members.set_without_majority(0b111100), 0b00111);
        assert_eq!(members.to_string(), "joint voters {n1, n2, n3} -> {n3, n4, n5}, learners {n6}");
        assert!(Membership::with_first_voters(63).has_quorum(u64::MAX >> 1));
    }

    #[test]
    fn node_set_displays_as_list() {
        assert_eq!(DisplayNodeSet(0).to_string(), "{}");
        assert_eq!(DisplayNodeSet(0b101).to_string(), "{n1, n3}");
        assert_eq!(DisplayNodeSet(1 << 63).to_string(), "{n64}");
    }
}

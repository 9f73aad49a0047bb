//! Who belongs to the cluster, and who counts in a quorum (§6).
//!
//! A majority decides. While the cluster goes over from one set of voters to another (joint consensus), a majority of
//! both sets is needed. Learners receive the log and count for nothing (thesis §4.2.1).

mod quorum_sizes;

pub use quorum_sizes::{InvalidQuorumSizes, QuorumSizes};

use crate::types::{Command, NodeId, majority};
use std::fmt;

/// A configuration of the cluster. The fields are sets of nodes, as bits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Membership {
    /// The nodes that vote. In a joint configuration, the new ones.
    pub voters: u64,
    /// In a joint configuration, the old voters. Otherwise empty.
    pub outgoing: u64,
    /// The nodes that receive the log and do not vote.
    pub learners: u64,
}

impl Membership {
    /// How many machines a cluster may have that changes its members: a [`Command`] has room for so many.
    pub const MAX_NODES: usize = 21;

    /// The mark of a command that stands for a configuration.
    const MARK: u64 = 1 << 63;

    /// The first `count` nodes, all of which vote.
    #[must_use]
    pub fn of_first(count: u32) -> Self {
        Self { voters: u64::MAX >> (u64::BITS - count), ..Self::default() }
    }

    /// Returns true if a majority of the old voters is needed as well.
    #[must_use]
    pub fn is_joint(self) -> bool {
        self.outgoing != 0
    }

    /// The nodes that receive the log, as a set.
    #[must_use]
    pub fn everybody(self) -> u64 {
        self.voters | self.outgoing | self.learners
    }

    /// Returns true if these nodes are a quorum.
    #[must_use]
    #[inline]
    pub fn has_quorum(self, nodes: u64) -> bool {
        let has_majority = |half: u64| (nodes & half).count_ones() >= majority(half.count_ones());
        has_majority(self.voters) && (self.outgoing == 0 || has_majority(self.outgoing))
    }

    /// The half that lacks a majority of these nodes, as a set; the voters if neither does.
    #[must_use]
    pub fn weaker_half(self, nodes: u64) -> u64 {
        let voters_agree = Self { outgoing: 0, ..self }.has_quorum(nodes);
        if voters_agree && self.is_joint() { self.outgoing } else { self.voters }
    }

    /// The command that stands for this configuration in a log. Systems put it there, and no client asks for it. `None`
    /// if there are no voters, or if a node is beyond [`Membership::MAX_NODES`].
    #[must_use]
    pub fn to_command(self) -> Option<Command> {
        let Self { voters, outgoing, learners } = self;
        let fits = voters != 0 && self.everybody() >> Self::MAX_NODES == 0;
        let word = Self::MARK | learners << (2 * Self::MAX_NODES) | outgoing << Self::MAX_NODES | voters;
        Command::from_word(word).filter(|_| fits)
    }

    /// The configuration that a command stands for; `None` for the command of a client.
    #[must_use]
    #[inline]
    pub fn of(command: Command) -> Option<Self> {
        let word = command.word();
        if word & Self::MARK == 0 { None } else { Some(Self::read(word)) }
    }

    /// The same command as bytes: what is kept with the state of a snapshot.
    #[must_use]
    pub fn to_bytes(self) -> Option<[u8; 8]> {
        self.to_command().map(|command| command.word().to_le_bytes())
    }

    /// Reverses [`Membership::to_bytes`].
    #[must_use]
    pub fn of_bytes(bytes: &[u8]) -> Option<Self> {
        let word = u64::from_le_bytes(bytes.try_into().ok()?);
        Command::from_word(word).and_then(Self::of)
    }

    fn read(word: u64) -> Self {
        let set = |place: usize| word >> (place * Self::MAX_NODES) & ((1 << Self::MAX_NODES) - 1);
        Self { voters: set(0), outgoing: set(1), learners: set(2) }
    }
}

impl fmt::Display for Membership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_joint() {
            write!(f, "joint voters {} -> {}", Members(self.outgoing), Members(self.voters))?;
        } else {
            write!(f, "voters {}", Members(self.voters))?;
        }
        if self.learners != 0 {
            write!(f, ", learners {}", Members(self.learners))?;
        }
        Ok(())
    }
}

/// A set of nodes as text: `{n1, n3}`.
pub(crate) struct Members(pub(crate) u64);

impl fmt::Display for Members {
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
        match Membership::of(*self) {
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

    fn membership() -> impl Strategy<Value = Membership> {
        let set = || 0..1_u64 << Membership::MAX_NODES;
        (set(), set(), set()).prop_map(|(voters, outgoing, learners)| Membership {
            voters: voters | 1,
            outgoing,
            learners: learners & !voters & !1,
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_configuration_survives_as_a_command(members in membership()) {
            let command = members.to_command().expect("it has voters");
            prop_assert_eq!(Membership::of(command), Some(members));
            prop_assert_eq!(members.to_bytes().and_then(|bytes| Membership::of_bytes(&bytes)), Some(members));
        }

        /// Two quorums of one configuration have a node in common, and the order of the halves is of no importance.
        #[test]
        fn quorums_overlap(members in membership(), one: u64, other: u64) {
            let swapped = Membership { voters: members.outgoing, outgoing: members.voters, ..members };
            if members.is_joint() {
                prop_assert_eq!(members.has_quorum(one), swapped.has_quorum(one));
            }
            prop_assert!(!(members.has_quorum(one) && members.has_quorum(other)) || one & other != 0);
        }
    }

    #[test]
    fn a_client_does_not_ask_for_configurations() {
        assert_eq!(Membership::of(Command::new(7, 3)), None);
        assert_eq!(Membership::default().to_command(), None);
        assert_eq!(Membership { voters: 1 << 21, ..Membership::default() }.to_command(), None);
    }

    #[test]
    fn both_halves_count_while_the_configuration_is_joint() {
        let members = Membership { voters: 0b11100, outgoing: 0b00111, learners: 0b100000 };
        assert!(members.has_quorum(0b01110));
        assert!(!members.has_quorum(0b111100), "one of the old voters is not enough");
        assert_eq!(members.weaker_half(0b111100), 0b00111);
        assert_eq!(members.to_string(), "joint voters {n1, n2, n3} -> {n3, n4, n5}, learners {n6}");
        assert!(Membership::of_first(63).has_quorum(u64::MAX >> 1));
    }

    #[test]
    fn sets_read_as_lists() {
        assert_eq!(Members(0).to_string(), "{}");
        assert_eq!(Members(0b101).to_string(), "{n1, n3}");
        assert_eq!(Members(1 << 63).to_string(), "{n64}");
    }
}

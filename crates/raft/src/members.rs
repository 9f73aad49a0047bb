//! The members of the cluster (§6), and which configuration a node has to use.
//!
//! A configuration is a log entry. A node uses the latest one in its log, committed or not, and
//! reverts to the previous one if that entry is truncated.

use alloc::vec::Vec;
use core::fmt;

use crate::types::{Index, NodeId};

/// The number of bits in each `u64` of the [`NodeSet`] bitmap. Each bit stands for one node.
const WORD_BITS: u8 = u64::BITS as u8;

/// A set of nodes.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct NodeSet([u64; 4]);

impl NodeSet {
    /// Returns true if the node is in the set.
    #[must_use]
    pub fn contains(&self, node: NodeId) -> bool {
        self.0[usize::from(node.0 / WORD_BITS)] >> (node.0 % WORD_BITS) & 1 == 1
    }

    /// The number of nodes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }

    /// Returns true if there is no node in the set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Iterates over the nodes in ascending ID order.
    pub fn iter(mut self) -> impl Iterator<Item = NodeId> {
        core::iter::from_fn(move || {
            let word_index = self.0.iter().position(|word| *word != 0)?;
            let bit = self.0[word_index].trailing_zeros() as usize;
            // Clear the lowest set bit, which is the node being returned.
            self.0[word_index] &= self.0[word_index] - 1;
            u8::try_from(usize::from(WORD_BITS) * word_index + bit).ok().map(NodeId)
        })
    }

    /// The nodes that are in either set.
    #[must_use]
    pub fn union(mut self, other: Self) -> Self {
        self.0.iter_mut().zip(other.0).for_each(|(word, other)| *word |= other);
        self
    }
}

impl FromIterator<NodeId> for NodeSet {
    fn from_iter<T: IntoIterator<Item = NodeId>>(nodes: T) -> Self {
        let mut set = Self::default();
        nodes
            .into_iter()
            .for_each(|node| set.0[usize::from(node.0 / WORD_BITS)] |= 1 << (node.0 % WORD_BITS));
        set
    }
}

impl fmt::Debug for NodeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}

/// Lists the nodes, as in `n1, n3`.
impl fmt::Display for NodeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.iter().enumerate().try_for_each(|(i, node)| write!(f, "{}{node}", if i > 0 { ", " } else { "" }))
    }
}

/// A cluster configuration: the voters and the learners.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Members {
    /// The nodes that vote. In a joint configuration, the new ones.
    pub voters: NodeSet,
    /// In a joint configuration, the old voters. Otherwise empty.
    pub outgoing: NodeSet,
    /// The nodes that receive the log and do not vote (thesis §4.2.1). A demoted voter may be elected until it knows that its
    /// demotion is committed, which it forgets at a restart unless its snapshot covers that.
    pub learners: NodeSet,
}

impl Members {
    /// A configuration in which all these nodes vote.
    #[must_use]
    pub fn of(voters: &[NodeId]) -> Self {
        Self { voters: voters.iter().copied().collect(), ..Self::default() }
    }

    /// Returns true for a joint configuration, which needs a majority of both the old and the new voters.
    #[must_use]
    pub fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Returns true if the node is a voter in the new or the outgoing configuration.
    #[must_use]
    pub fn is_voter(&self, node: NodeId) -> bool {
        self.voters.contains(node) || self.outgoing.contains(node)
    }

    /// All nodes that receive the log.
    #[must_use]
    pub fn all_nodes(&self) -> NodeSet {
        self.voters.union(self.outgoing).union(self.learners)
    }
}

/// Lists the voters and the learners, as in `voters {n1, n2}, learners {}`.
impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "voters {{{}}}, learners {{{}}}", self.voters, self.learners)?;
        if self.is_joint() { write!(f, ", outgoing voters {{{}}}", self.outgoing) } else { Ok(()) }
    }
}

/// A configuration with its log index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct IndexedMembers {
    /// The log index of the configuration entry, or the last index of the snapshot that holds the
    /// configuration. 0 for the initial configuration.
    pub index: Index,
    /// The voters and learners of the configuration.
    pub members: Members,
}

/// The configurations that a node may need: the initial configuration or that of its snapshot,
/// followed by all configurations in its log.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct ConfigHistory(Vec<IndexedMembers>);

impl ConfigHistory {
    /// Sets the oldest configuration: the initial one, or that of the snapshot. Truncating the log never
    /// rolls it back. Later configurations are kept.
    pub(crate) fn set_oldest_config(&mut self, base: IndexedMembers) {
        self.0.retain(|config| config.index > base.index);
        self.0.insert(0, base);
    }

    pub(crate) fn push(&mut self, config: IndexedMembers) {
        self.0.push(config);
    }

    /// Removes the configurations at or after this index.
    pub(crate) fn truncate(&mut self, from_index: Index) {
        self.0.retain(|config| config.index < from_index);
    }

    /// The configuration in effect at an index, and all later ones.
    pub(crate) fn configs_in_effect_from(&self, index: Index) -> &[IndexedMembers] {
        let count_up_to_index = self.0.iter().take_while(|config| config.index <= index).count();
        &self.0[count_up_to_index.saturating_sub(1)..]
    }

    /// All configurations, in log order.
    pub(crate) fn all(&self) -> &[IndexedMembers] {
        &self.0
    }
}

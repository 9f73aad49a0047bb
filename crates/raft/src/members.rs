//! The members of the cluster (§6), and which configuration a node has to use.
//!
//! A configuration is an entry of the log. A node uses the latest one in its log, whether it is committed or not, and goes
//! back to the one before if the entry is removed.

use alloc::vec::Vec;
use core::fmt;

use crate::types::{Index, NodeId};

/// The nodes in one word of a [`NodeSet`].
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

    /// The nodes, in order.
    pub fn iter(mut self) -> impl Iterator<Item = NodeId> {
        core::iter::from_fn(move || {
            let place = self.0.iter().position(|word| *word != 0)?;
            let bit = self.0[place].trailing_zeros() as usize;
            self.0[place] &= self.0[place] - 1;
            u8::try_from(usize::from(WORD_BITS) * place + bit).ok().map(NodeId)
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

/// A configuration: who belongs to the cluster, and who votes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Members {
    /// The nodes that vote. In a joint configuration, the new ones.
    pub voters: NodeSet,
    /// In a joint configuration, the old voters. Otherwise empty.
    pub outgoing: NodeSet,
    /// The nodes that receive the log and do not vote (thesis §4.2.1).
    pub learners: NodeSet,
}

impl Members {
    /// A configuration in which all these nodes vote.
    #[must_use]
    pub fn of(voters: &[NodeId]) -> Self {
        Self { voters: voters.iter().copied().collect(), ..Self::default() }
    }

    /// Returns true if both the old and the new voters decide.
    #[must_use]
    pub fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Returns true if the node votes.
    #[must_use]
    pub fn votes(&self, node: NodeId) -> bool {
        self.voters.contains(node) || self.outgoing.contains(node)
    }

    /// All nodes that receive the log.
    #[must_use]
    pub fn everybody(&self) -> NodeSet {
        self.voters.union(self.outgoing).union(self.learners)
    }
}

/// A configuration, and where it is in the log.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Placed {
    /// The index of its entry, or of the snapshot that holds it. 0 for the configuration that the cluster began with.
    pub index: Index,
    /// The configuration.
    pub members: Members,
}

/// The configurations that a node may have to use: the one that its snapshot or its start has given, and all in its log.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct History(Vec<Placed>);

impl History {
    /// Begins with a configuration that cannot be taken back. The later ones stay.
    pub(crate) fn begin_with(&mut self, first: Placed) {
        self.0.retain(|placed| placed.index > first.index);
        self.0.insert(0, first);
    }

    pub(crate) fn push(&mut self, placed: Placed) {
        self.0.push(placed);
    }

    /// The entries from this index on are gone.
    pub(crate) fn truncate(&mut self, from: Index) {
        self.0.retain(|placed| placed.index < from);
    }

    /// The configuration that was in force at an index, and all later ones.
    pub(crate) fn since(&self, index: Index) -> &[Placed] {
        let later = self.0.iter().take_while(|placed| placed.index <= index).count();
        &self.0[later.saturating_sub(1)..]
    }

    /// All configurations.
    pub(crate) fn all(&self) -> &[Placed] {
        &self.0
    }
}

//! Basic types that all modules share: terms, indexes, node ids, entries, roles, and the content of a disk.

use alloc::vec::Vec;
use core::fmt;

/// A term (§5.1): Raft's logical clock. 0 is the term before the first election; no entry carries it.
pub type Term = u64;

/// A position in the log. The first entry has index 1 (figure 2); 0 is the position before it.
pub type Index = u64;

/// The id of a node, counted from 0 and displayed from 1: `NodeId(0)` prints as `n1`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct NodeId(pub u8);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", u16::from(self.0) + 1)
    }
}

/// One entry of the log (§5.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Entry<C> {
    /// The term of the leader that created the entry. It never changes.
    pub term: Term,
    /// The command for the state machine. `None` is the no-op that a leader appends first in its term (§8).
    pub command: Option<C>,
}

/// The current term and vote, which a node must persist together with its log (figure 2).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct HardState {
    /// The latest term that the node has seen. It never decreases.
    pub current_term: Term,
    /// The candidate that received this node's vote in `current_term`. It is set at most once in a term.
    pub voted_for: Option<NodeId>,
}

/// The role of a node (§5.1, figure 4).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// Responds to requests from candidates and leaders.
    Follower,
    /// Requests votes in a term that it has started.
    Candidate,
    /// Orders the commands of clients. A term has at most one leader.
    Leader,
}

/// The configuration of a node, given at its start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// The id of this node; it must be among the voters.
    pub id: NodeId,
    /// All nodes of the cluster, this one included, in any order.
    pub voters: Vec<NodeId>,
    /// The largest number of entries in one AppendEntries; at least 1.
    pub entries_per_append: usize,
    /// A node takes a snapshot when its log holds this many applied entries (§7); at least 1. Use
    /// `u64::MAX` to keep the whole log.
    pub snapshot_every: u64,
}

/// Why a node refused a client's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Refused {
    /// Only the leader accepts requests (§8).
    NotLeader {
        /// The leader of the current term, if this node knows it.
        hint: Option<NodeId>,
    },
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotLeader { hint: Some(node) } => write!(f, "this node is not the leader; try {node}"),
            Self::NotLeader { hint: None } => {
                f.write_str("this node is not the leader and knows of none; retry later")
            }
        }
    }
}

impl core::error::Error for Refused {}

/// The metadata of a snapshot (§7), which replaces all log entries up to its last index. The driver
/// stores the data; the node knows only its identifier.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Snapshot {
    /// The last index that the snapshot covers. 0 is the state before any entry, with which every node begins.
    pub last_index: Index,
    /// The term of the entry at `last_index`.
    pub last_term: Term,
    /// The identifier of the snapshot data, as returned by [`Effects::snapshot`](crate::effects::Effects::snapshot).
    pub state: u64,
}

/// The content of the disk when a node starts. The default is an empty disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stored<C> {
    /// The hard state that was written last.
    pub hard_state: HardState,
    /// The snapshot that was written last; the default if there is none.
    pub snapshot: Snapshot,
    /// The entries after the snapshot.
    pub entries: Vec<Entry<C>>,
}

impl<C> Default for Stored<C> {
    fn default() -> Self {
        Self { hard_state: HardState::default(), snapshot: Snapshot::default(), entries: Vec::new() }
    }
}

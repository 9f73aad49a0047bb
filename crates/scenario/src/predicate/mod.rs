//! Predicates about a cluster, for `when`, `finally`, `sometimes` and `never` in a scenario.
//!
//! ```text
//! either    = both { "or" both }
//! both      = denial { "and" denial }
//! denial    = "not" denial | "(" either ")" | fact
//! fact      = "leader" "elected" | "logs" "equal" | "joint"
//!           | quantity [ offset ] compare ( quantity | number ) [ offset ]
//!           | node "." "role" ("==" | "!=") role
//!           | ("completed" | "answered") "(" id ")" [ "within" duration ]
//!           | marker                                it was seen in this run
//! quantity  = "count" "(" group ")"
//!           | field                                 the highest among the live nodes
//!           | ( node | "leader" ) "." field
//! offset    = ("+" | "-") number
//! group     = "leaders" | "candidates" | "followers" | "up" | "down" | "voters" | "learners" | "outsiders"
//! field     = "term" | "commit" | "applied" | "last"
//! compare   = "==" | "!=" | ">=" | "<=" | ">" | "<"
//! role      = "leader" | "candidate" | "follower" | "voter" | "learner" | "outsider"
//! node      = "n1" .. "n63"
//! ```
//!
//! A crashed node has no memory, so no comparison about it holds, not even `!=`. A predicate may be evaluated after
//! every step, so [`Predicate::holds`] allocates nothing. Predicates see a cluster only as a [`ClusterView`].
//!
//! [`Condition`] represents the whole grammar. [`Predicate`] lacks membership, requests, and comparisons with
//! anything but a number.

mod aspects;
mod condition;
mod display;
mod parse;

pub use crate::syntax::lexer::SyntaxError;
pub use crate::syntax::suggest::nearest;
pub use aspects::Aspects;
pub use condition::Condition;

use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, Nanos, NodeId, Term};

#[doc(hidden)]
pub use crate::compat::predicate::*;

/// The state of a node that predicates can read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct NodeView {
    /// Whether the process is up, which includes paused. If it is down, no other field is read.
    pub up: bool,
    /// The role of the node.
    pub role: Role,
    /// Its current term.
    pub term: Term,
    /// The highest index that the node knows to be committed.
    pub commit_index: Index,
    /// The highest index that it has applied.
    pub last_applied: Index,
    /// The index of its last log entry.
    pub last_index: Index,
}

/// The state of a cluster that predicates can read.
pub trait ClusterView {
    /// The number of nodes.
    fn nodes(&self) -> usize;

    /// The node at this 0-based index.
    fn node(&self, slot: usize) -> NodeView;

    /// Returns true if at least one node is up and all live nodes have the same log.
    fn logs_equal(&self) -> bool;

    /// The number of times a marker occurred in this run. `index` refers to the parser's marker list.
    fn marker(&self, index: usize) -> u64;

    /// The latest committed configuration. By default all nodes are voters.
    fn committed_configuration(&self) -> Membership {
        Membership::of_first(self.nodes() as u32)
    }

    /// Why the request of the timeline entry `id` has not completed, if that is known.
    fn obstacle(&self, _id: &str) -> Option<String> {
        None
    }

    /// Like [`ClusterView::completion_time`], but a refusal, redirect or abort counts too.
    fn response_time(&self, id: &str) -> Option<Nanos> {
        self.completion_time(id)
    }

    /// How long the request of the timeline entry `id` took; `None` until it has completed.
    fn completion_time(&self, id: &str) -> Option<Nanos> {
        let _ = id;
        None
    }
}

/// A set of nodes that can be counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Group {
    /// Live leaders. Two nodes can lead at the same time, in different terms.
    Leaders,
    /// Live candidates.
    Candidates,
    /// Live followers.
    Followers,
    /// Live nodes.
    Up,
    /// Crashed nodes.
    Down,
}

/// A numeric field of a node's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Field {
    /// Its current term.
    Term,
    /// Its commit index.
    Commit,
    /// Its last applied index.
    Applied,
    /// The index of its last log entry.
    Last,
}

/// A comparison operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CompareOp {
    /// `==`
    Equal,
    /// `!=`
    NotEqual,
    /// `>=`
    AtLeast,
    /// `<=`
    AtMost,
    /// `>`
    Above,
    /// `<`
    Below,
}

/// A condition on the current state of the cluster.
///
/// [`Predicate::parse`] parses it, and `Display` prints it with normalized spacing.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Predicate {
    /// A live node is the leader.
    LeaderElected,
    /// At least one node is up and all live nodes have the same log.
    LogsEqual,
    /// A marker occurred in this run.
    Marker {
        /// Its index in the marker list given to the parser.
        index: usize,
        /// Its name.
        name: &'static str,
    },
    /// Compares the number of nodes in a group.
    Count(Group, CompareOp, u64),
    /// Compares the highest value among the live nodes, or 0 if there are none.
    Highest(Field, CompareOp, u64),
    /// Compares a value of one node.
    OfNode(NodeId, Field, CompareOp, u64),
    /// The node is up and has this role.
    Plays(NodeId, Role),
    /// The node is up and does not have this role.
    PlaysNot(NodeId, Role),
    /// The negation of a predicate.
    Not(Box<Predicate>),
    /// All of these hold. There are at least two.
    All(Vec<Predicate>),
    /// At least one of these holds. There are at least two.
    Any(Vec<Predicate>),
}

impl Predicate {
    /// Returns true if the predicate holds in this cluster now.
    #[must_use]
    pub fn holds(&self, cluster: &impl ClusterView) -> bool {
        match self {
            Self::LeaderElected => live_nodes(cluster).any(|node| node.role == Role::Leader),
            Self::LogsEqual => cluster.logs_equal(),
            Self::Marker { index, .. } => cluster.marker(*index) > 0,
            Self::Count(group, compare, bound) => compare.holds(group.count(cluster), *bound),
            Self::Highest(field, compare, bound) => compare.holds(field.max_over_live_nodes(cluster), *bound),
            Self::OfNode(node, field, compare, bound) => {
                live_node(cluster, *node).is_some_and(|node| compare.holds(field.value_of(node), *bound))
            }
            Self::Plays(node, role) => live_node(cluster, *node).is_some_and(|node| node.role == *role),
            Self::PlaysNot(node, role) => live_node(cluster, *node).is_some_and(|node| node.role != *role),
            Self::Not(inner) => !inner.holds(cluster),
            Self::All(parts) => parts.iter().all(|part| part.holds(cluster)),
            Self::Any(parts) => parts.iter().any(|part| part.holds(cluster)),
        }
    }

    /// Returns true if the predicate depends on a marker. Markers are counted only by the checkers.
    #[must_use]
    pub fn reads_markers(&self) -> bool {
        self.dependencies().intersects(Aspects::MARKERS)
    }

    /// The highest node that the predicate names, if any.
    #[must_use]
    pub fn highest_node(&self) -> Option<NodeId> {
        match self {
            Self::OfNode(node, ..) | Self::Plays(node, _) | Self::PlaysNot(node, _) => Some(*node),
            Self::Not(inner) => inner.highest_node(),
            Self::All(parts) | Self::Any(parts) => parts.iter().filter_map(Self::highest_node).max(),
            Self::LeaderElected
            | Self::LogsEqual
            | Self::Marker { .. }
            | Self::Count(..)
            | Self::Highest(..) => None,
        }
    }
}

fn nodes(cluster: &impl ClusterView) -> impl Iterator<Item = NodeView> {
    (0..cluster.nodes()).map(|slot| cluster.node(slot))
}

fn live_nodes(cluster: &impl ClusterView) -> impl Iterator<Item = NodeView> {
    nodes(cluster).filter(|node| node.up)
}

fn live_node(cluster: &impl ClusterView, node: NodeId) -> Option<NodeView> {
    (node.slot() < cluster.nodes()).then(|| cluster.node(node.slot())).filter(|node| node.up)
}

impl Group {
    fn count(self, cluster: &impl ClusterView) -> u64 {
        nodes(cluster).filter(|&node| self.contains(node)).count() as u64
    }

    fn contains(self, node: NodeView) -> bool {
        match self {
            Self::Leaders => node.up && node.role == Role::Leader,
            Self::Candidates => node.up && node.role == Role::Candidate,
            Self::Followers => node.up && node.role == Role::Follower,
            Self::Up => node.up,
            Self::Down => !node.up,
        }
    }
}

impl Field {
    fn max_over_live_nodes(self, cluster: &impl ClusterView) -> u64 {
        live_nodes(cluster).map(|node| self.value_of(node)).max().unwrap_or(0)
    }

    fn value_of(self, node: NodeView) -> u64 {
        match self {
            Self::Term => node.term,
            Self::Commit => node.commit_index,
            Self::Applied => node.last_applied,
            Self::Last => node.last_index,
        }
    }
}

impl CompareOp {
    fn holds<T: Copy + Ord>(self, a: T, b: T) -> bool {
        match self {
            Self::Equal => a == b,
            Self::NotEqual => a != b,
            Self::AtLeast => a >= b,
            Self::AtMost => a <= b,
            Self::Above => a > b,
            Self::Below => a < b,
        }
    }
}

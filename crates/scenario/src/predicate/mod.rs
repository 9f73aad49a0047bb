//! Predicates about a cluster, for `when`, `finally`, `sometimes` and `never` in a scenario.
//!
//! ```text
//! condition = either [ "within" duration "of" id ]
//! either    = both { "or" both }
//! both      = denial { "and" denial }
//! denial    = "not" denial | "(" either ")" | fact
//! fact      = "leader" "elected" | "logs" "equal" | "joint"
//!           | quantity [ offset ] compare ( quantity | number ) [ offset ]
//!           | "leader" ("==" | "!=") node           the live leader of the highest term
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
//! node      = "n1" .. "n63" | name
//! ```
//!
//! A crashed node has no volatile state, so every comparison involving that node is false, even `!=`.
//! A fact about a name that no node has yet is neither true nor false, and so is its negation.
//! A predicate may be evaluated after every step, so [`Condition::holds`] does not allocate.
//! Predicates read the cluster only through [`ClusterView`].

mod condition;
mod dependencies;
mod display;
pub(crate) mod parse;

pub(crate) use parse::DEADLINE;

pub use crate::syntax::lexer::SyntaxError;
pub use crate::syntax::suggest::closest_match;
pub use condition::{Condition, MemberRole, NodeTest, Operand, Quantity, RequestOutcome};
pub use dependencies::StateDependencies;

use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, Nanos, NodeId, Term};

/// The state of a node that predicates can read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct NodeView {
    /// Whether the node's process is up. A paused process counts as up. If false, the other fields are
    /// ignored.
    pub up: bool,
    /// The role of the node.
    pub role: Role,
    /// The node's current term.
    pub term: Term,
    /// The highest index that the node knows to be committed.
    pub commit_index: Index,
    /// The highest log index that the node has applied to its state machine.
    pub last_applied: Index,
    /// The index of the node's last log entry.
    pub last_index: Index,
}

/// The state of a cluster that predicates can read.
pub trait ClusterView {
    /// The number of nodes.
    fn nodes(&self) -> usize;

    /// The node at this 0-based index.
    fn node(&self, node_index: usize) -> NodeView;

    /// Returns true if at least one node is up and all live nodes have the same log.
    fn logs_equal(&self) -> bool;

    /// The number of times a coverage marker (an event of interest) has occurred in this run. `marker_index` is
    /// the marker's position in the list of marker names that was passed to the parser.
    fn marker(&self, marker_index: usize) -> u64;

    /// The latest committed configuration. By default all nodes are voters.
    fn committed_configuration(&self) -> Membership {
        Membership::with_first_voters(self.nodes() as u32)
    }

    /// The node that the scenario has given this name, once it has.
    fn named_node(&self, _name: &str) -> Option<NodeId> {
        None
    }

    /// Returns the reason why the request made by the timeline entry with this ID has not completed, or
    /// `None` if the reason is unknown.
    fn obstacle(&self, _entry_id: &str) -> Option<String> {
        None
    }

    /// How long the request made by the timeline entry `entry_id` waited for any response. Unlike
    /// [`ClusterView::completion_time`], a refusal, redirect or abort also counts.
    fn response_time(&self, entry_id: &str) -> Option<Nanos> {
        self.completion_time(entry_id)
    }

    /// How long the request made by the timeline entry `entry_id` took to complete, or `None` if the request
    /// has not completed yet.
    fn completion_time(&self, entry_id: &str) -> Option<Nanos> {
        let _ = entry_id;
        None
    }
}

/// The nodes that a `count(...)` predicate counts, as in `count(leaders) > 1`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum NodeGroup {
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
pub enum NodeField {
    /// The node's current term.
    Term,
    /// The node's commit index.
    Commit,
    /// The node's last applied index.
    Applied,
    /// The index of the node's last log entry.
    Last,
}

/// A comparison operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CompareOp {
    /// Equal to (`==`).
    Equal,
    /// Not equal to (`!=`).
    NotEqual,
    /// Greater than or equal to (`>=`).
    AtLeast,
    /// Less than or equal to (`<=`).
    AtMost,
    /// Greater than (`>`).
    Above,
    /// Less than (`<`).
    Below,
}

fn all_nodes(cluster: &impl ClusterView) -> impl Iterator<Item = NodeView> {
    (0..cluster.nodes()).map(|node_index| cluster.node(node_index))
}

fn live_nodes(cluster: &impl ClusterView) -> impl Iterator<Item = NodeView> {
    all_nodes(cluster).filter(|node| node.up)
}

fn live_node(cluster: &impl ClusterView, node: NodeId) -> Option<NodeView> {
    (node.slot() < cluster.nodes()).then(|| cluster.node(node.slot())).filter(|node| node.up)
}

impl NodeGroup {
    fn count_nodes(self, cluster: &impl ClusterView) -> u64 {
        all_nodes(cluster).filter(|&node| self.contains(node)).count() as u64
    }

    #[inline]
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

impl NodeField {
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

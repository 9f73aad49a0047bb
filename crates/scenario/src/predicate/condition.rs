//! The syntax tree of a predicate, and its evaluation.

use crate::predicate::{ClusterView, CompareOp, NodeField, NodeGroup, live_node, live_nodes};
use whitewater_check::observe::Role;
use whitewater_check::types::{Nanos, NodeId};

/// A condition on the current state of the cluster.
///
/// [`Condition::parse`] parses one, and `Display` prints it with normalized spacing. Stored files have that text as the key of an
/// expectation, so it must not change.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Condition {
    /// A live node is the leader.
    LeaderElected,
    /// At least one node is up, and all live nodes have the same log.
    LogsEqual,
    /// The committed configuration is a joint one.
    InJointConsensus,
    /// A coverage marker (an event of interest, such as a log truncation) has occurred in this run.
    Marker {
        /// Its position in the list of names that was passed to the parser.
        index: usize,
        /// Its name.
        name: &'static str,
    },
    /// Compares two numbers, as in `n3.commit >= 10`.
    Comparison(Operand, CompareOp, Operand),
    /// Tests a node, as in `n2.role != leader`.
    OfNode {
        /// The node.
        node: NodeId,
        /// What is asked about it.
        test: NodeTest,
        /// Whether the operator is `!=`.
        is_negated: bool,
    },
    /// Tests the node that has a name from `as`.
    OfNamedNode {
        /// The name.
        name: String,
        /// What is asked about it.
        test: NodeTest,
        /// Whether the operator is `!=`.
        is_negated: bool,
    },
    /// The request of a timeline entry has ended.
    RequestFinished {
        /// How it must have ended.
        outcome: RequestOutcome,
        /// The entry's ID.
        id: String,
        /// How long it may have taken.
        time_limit: Option<Nanos>,
    },
    /// The negation of a condition.
    Not(Box<Self>),
    /// All of two or more conditions hold.
    All(Vec<Self>),
    /// One of two or more conditions holds.
    Any(Vec<Self>),
    /// `CONDITION within LIMIT of ID`. Only the whole condition can have a deadline, and whoever watches it keeps the time.
    Deadline {
        /// What must become true.
        inner: Box<Self>,
        /// How soon after the entry.
        limit: Nanos,
        /// The entry's ID.
        id: String,
    },
}

/// What a condition can ask about one node, apart from its numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum NodeTest {
    /// It is up, and has this role.
    Role(Role),
    /// It has this role in the committed configuration.
    MemberRole(MemberRole),
    /// It is the live leader of the highest term.
    Leads,
}

/// What a condition requires of a scripted request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RequestOutcome {
    /// It has succeeded.
    Completed,
    /// It has any response, even a refusal.
    Answered,
}

/// One side of a comparison.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Operand {
    /// The number that it reads.
    pub quantity: Quantity,
    /// What it adds to that.
    pub offset: i128,
}

/// A number that a comparison can use.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Quantity {
    /// A constant.
    Number(u64),
    /// The number of nodes in a group.
    NodeCount(NodeGroup),
    /// The number of nodes with a role in the committed configuration.
    MemberCount(MemberRole),
    /// A field's highest value among the live nodes, or 0 if no node is up.
    MaxOverLiveNodes(NodeField),
    /// A field of one node.
    FieldOfNode(NodeId, NodeField),
    /// A field of the live leader of the highest term.
    FieldOfLeader(NodeField),
    /// A field of the node that has a name from `as`.
    FieldOfNamedNode(String, NodeField),
}

/// The role of a node in the committed configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MemberRole {
    /// It votes in the new or the outgoing configuration.
    Voter,
    /// It receives the log, but does not vote.
    Learner,
    /// It is not in the configuration.
    NonMember,
}

impl Condition {
    /// Holds in every state. A timeline entry that has only `after` waits for it.
    pub const ALWAYS: Self = Self::compare(Quantity::NodeCount(NodeGroup::Up), CompareOp::AtLeast, 0);

    pub(crate) const NEVER: Self = Self::compare(Quantity::NodeCount(NodeGroup::Up), CompareOp::Below, 0);

    /// Compares a quantity with a constant.
    #[must_use]
    pub const fn compare(quantity: Quantity, operator: CompareOp, number: u64) -> Self {
        let constant = Operand { quantity: Quantity::Number(number), offset: 0 };
        Self::Comparison(Operand { quantity, offset: 0 }, operator, constant)
    }

    /// Returns true if the condition holds in the cluster's current state. Does not allocate.
    #[must_use]
    pub fn holds(&self, cluster: &impl ClusterView) -> bool {
        self.truth(cluster) == Some(true)
    }

    /// The condition that holds whenever this one is false. Neither holds while it depends on a name that no node has yet.
    #[must_use]
    pub fn negation(&self) -> Self {
        Self::Not(Box::new(self.clone()))
    }

    /// For `CONDITION within LIMIT of ID`: the condition, the limit and the ID.
    #[must_use]
    pub fn deadline(&self) -> Option<(&Self, Nanos, &str)> {
        if let Self::Deadline { inner, limit, id } = self { Some((inner, *limit, id)) } else { None }
    }

    pub(crate) fn without_deadline(&self) -> &Self {
        self.deadline().map_or(self, |(inner, ..)| inner)
    }

    /// The names from `as` that the condition mentions.
    #[must_use]
    pub fn node_names(&self) -> Vec<&str> {
        let mut names = Vec::new();
        self.visit(&mut |part| names.extend(part.direct_names()));
        names
    }

    /// Returns true if the condition skips the term or the log of a node that is down, and so may hide that it lags.
    #[must_use]
    pub fn reads_terms_or_logs(&self) -> bool {
        let is_field = |quantity: &Quantity| {
            !matches!(quantity, Quantity::Number(_) | Quantity::NodeCount(_) | Quantity::MemberCount(_))
        };
        self.has_part(|part| *part == Self::LogsEqual || part.quantities().any(is_field))
    }

    /// Returns true if the condition is about the configuration, or about the progress of a request.
    #[must_use]
    pub fn reads_members_or_requests(&self) -> bool {
        self.depends_on_membership() || self.has_part(|part| matches!(part, Self::RequestFinished { .. }))
    }

    /// Returns true if the condition depends on the committed configuration.
    pub(crate) fn depends_on_membership(&self) -> bool {
        self.has_part(|part| {
            matches!(
                part,
                Self::InJointConsensus
                    | Self::OfNode { test: NodeTest::MemberRole(_), .. }
                    | Self::OfNamedNode { test: NodeTest::MemberRole(_), .. }
            ) || part.quantities().any(|quantity| matches!(quantity, Quantity::MemberCount(_)))
        })
    }

    /// Returns true if the condition only compares the state of numbered nodes with constants. A result then does not list the
    /// values that it read.
    #[must_use]
    pub fn is_simple(&self) -> bool {
        use Quantity::{FieldOfNode, MaxOverLiveNodes, NodeCount, Number};
        !self.has_part(|part| {
            !matches!(
                part,
                Self::LeaderElected
                    | Self::LogsEqual
                    | Self::Marker { .. }
                    | Self::OfNode { test: NodeTest::Role(_), .. }
                    | Self::Comparison(
                        Operand { quantity: NodeCount(_) | MaxOverLiveNodes(_) | FieldOfNode(..), offset: 0 },
                        _,
                        Operand { quantity: Number(_), offset: 0 }
                    )
                    | Self::Not(_)
                    | Self::All(_)
                    | Self::Any(_)
            )
        })
    }

    fn has_part(&self, is_match: impl Fn(&Self) -> bool) -> bool {
        let mut has_match = false;
        self.visit(&mut |part| has_match |= is_match(part));
        has_match
    }

    /// The highest node ID that the condition mentions, or `None` if it mentions no node.
    #[must_use]
    pub fn highest_node(&self) -> Option<NodeId> {
        let mut highest = None;
        self.visit(&mut |part| {
            let tested = if let Self::OfNode { node, .. } = part { Some(*node) } else { None };
            highest = highest.max(tested).max(part.quantities().filter_map(Quantity::named_node).max());
        });
        highest
    }

    /// The IDs of the timeline entries that the condition refers to.
    #[must_use]
    pub fn timeline_entry_ids(&self) -> Vec<&str> {
        let mut entry_ids = Vec::new();
        self.visit(&mut |part| {
            if let Self::RequestFinished { id, .. } | Self::Deadline { id, .. } = part {
                entry_ids.push(id.as_str());
            }
        });
        entry_ids
    }

    /// Replaces each request or deadline whose ID is not in `known_ids` with a condition that is always false.
    pub(crate) fn replace_unknown_ids(&mut self, known_ids: &[&str]) {
        match self {
            Self::RequestFinished { id, .. } | Self::Deadline { id, .. }
                if !known_ids.contains(&id.as_str()) =>
            {
                *self = Self::NEVER;
            }
            Self::Not(inner) | Self::Deadline { inner, .. } => inner.replace_unknown_ids(known_ids),
            Self::All(operands) | Self::Any(operands) => {
                for operand in operands {
                    operand.replace_unknown_ids(known_ids);
                }
            }
            Self::LeaderElected
            | Self::LogsEqual
            | Self::InJointConsensus
            | Self::Marker { .. }
            | Self::Comparison(..)
            | Self::OfNode { .. }
            | Self::OfNamedNode { .. }
            | Self::RequestFinished { .. } => {}
        }
    }

    /// `None` if the answer depends on a name that no node has yet.
    fn truth(&self, cluster: &impl ClusterView) -> Option<bool> {
        Some(match self {
            Self::LeaderElected => live_nodes(cluster).any(|node| node.role == Role::Leader),
            Self::LogsEqual => cluster.logs_equal(),
            Self::InJointConsensus => cluster.committed_configuration().is_joint(),
            Self::Marker { index, .. } => cluster.marker(*index) > 0,
            Self::Comparison(left, operator, right) => match left
                .evaluate(cluster)
                .zip(right.evaluate(cluster))
            {
                Some((left, right)) => operator.holds(left, right),
                None if self.direct_names().any(|name| cluster.named_node(name).is_none()) => return None,
                None => false,
            },
            Self::OfNode { node, test, is_negated } => test.holds(*node, *is_negated, cluster),
            Self::OfNamedNode { name, test, is_negated } => {
                test.holds(cluster.named_node(name)?, *is_negated, cluster)
            }
            Self::RequestFinished { outcome, id, time_limit } => outcome
                .request_latency(id, cluster)
                .is_some_and(|elapsed| time_limit.is_none_or(|max_latency| elapsed <= max_latency)),
            Self::Deadline { inner, .. } => inner.truth(cluster)?,
            Self::Not(inner) => !inner.truth(cluster)?,
            Self::All(operands) => !Self::is_any(false, operands, cluster)?,
            Self::Any(operands) => Self::is_any(true, operands, cluster)?,
        })
    }

    /// Whether one of the operands has this truth value.
    fn is_any(value: bool, operands: &[Self], cluster: &impl ClusterView) -> Option<bool> {
        let mut answer = Some(false);
        for operand in operands {
            match operand.truth(cluster) {
                Some(truth) if truth == value => return Some(true),
                Some(_) => {}
                None => answer = None,
            }
        }
        answer
    }

    /// The two sides of a comparison; nothing for any other condition.
    pub(super) fn quantities(&self) -> impl Iterator<Item = &Quantity> {
        let sides = if let Self::Comparison(left, _, right) = self { Some([left, right]) } else { None };
        sides.into_iter().flatten().map(|side| &side.quantity)
    }

    /// The names that this condition mentions outside its parts.
    pub(super) fn direct_names(&self) -> impl Iterator<Item = &str> {
        let tested = if let Self::OfNamedNode { name, .. } = self { Some(name.as_str()) } else { None };
        self.quantities().filter_map(Quantity::name).chain(tested)
    }

    /// Calls `visitor` on this condition and each of its parts, in pre-order.
    pub(super) fn visit<'a>(&'a self, visitor: &mut impl FnMut(&'a Self)) {
        visitor(self);
        if let Self::Not(inner) | Self::Deadline { inner, .. } = self {
            inner.visit(visitor);
        } else if let Self::All(operands) | Self::Any(operands) = self {
            for operand in operands {
                operand.visit(visitor);
            }
        }
    }
}

impl NodeTest {
    /// A node that is down has no role, and a cluster may have no leader. Neither `==` nor `!=` holds then.
    fn holds(self, node: NodeId, is_negated: bool, cluster: &impl ClusterView) -> bool {
        let is_equal = match self {
            Self::Role(role) => live_node(cluster, node).map(|state| state.role == role),
            Self::MemberRole(role) => Some(MemberRole::of_node(node, cluster) == role),
            Self::Leads => leader(cluster).map(|leader| leader == node),
        };
        is_equal == Some(!is_negated)
    }
}

impl RequestOutcome {
    pub(super) fn request_latency(self, id: &str, cluster: &impl ClusterView) -> Option<Nanos> {
        match self {
            Self::Completed => cluster.completion_time(id),
            Self::Answered => cluster.response_time(id),
        }
    }
}

impl Operand {
    fn evaluate(&self, cluster: &impl ClusterView) -> Option<i128> {
        Some(i128::from(self.quantity.evaluate(cluster)?) + self.offset)
    }
}

impl Quantity {
    /// Returns the quantity's current value. Returns `None` if the quantity refers to a node that is
    /// down, or to the leader when there is none.
    pub(super) fn evaluate(&self, cluster: &impl ClusterView) -> Option<u64> {
        Some(match *self {
            Self::Number(number) => number,
            Self::NodeCount(group) => group.count_nodes(cluster),
            Self::MemberCount(role) => {
                let nodes = (0..cluster.nodes() as u8).map(NodeId);
                nodes.filter(|node| MemberRole::of_node(*node, cluster) == role).count() as u64
            }
            Self::MaxOverLiveNodes(field) => field.max_over_live_nodes(cluster),
            Self::FieldOfNode(node, field) => field.value_of(live_node(cluster, node)?),
            Self::FieldOfNamedNode(ref name, field) => {
                field.value_of(live_node(cluster, cluster.named_node(name)?)?)
            }
            Self::FieldOfLeader(field) => field.value_of(cluster.node(leader(cluster)?.slot())),
        })
    }

    pub(super) fn name(&self) -> Option<&str> {
        if let Self::FieldOfNamedNode(name, _) = self { Some(name) } else { None }
    }

    pub(super) fn named_node(&self) -> Option<NodeId> {
        if let Self::FieldOfNode(node, _) = *self { Some(node) } else { None }
    }
}

/// The live leader of the highest term.
pub(super) fn leader(cluster: &impl ClusterView) -> Option<NodeId> {
    let nodes = (0..cluster.nodes()).map(|slot| (NodeId(slot as u8), cluster.node(slot)));
    let leaders = nodes.filter(|(_, state)| state.up && state.role == Role::Leader);
    leaders.max_by_key(|(_, state)| state.term).map(|(node, _)| node)
}

impl MemberRole {
    pub(super) fn of_node(node: NodeId, cluster: &impl ClusterView) -> Self {
        let configuration = cluster.committed_configuration();
        if (configuration.voters | configuration.outgoing) & node.bit() != 0 {
            Self::Voter
        } else if configuration.learners & node.bit() != 0 {
            Self::Learner
        } else {
            Self::NonMember
        }
    }
}

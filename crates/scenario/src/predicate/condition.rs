//! [`Condition`]: the whole predicate language, of which [`Predicate`] represents a fixed subset.

use crate::predicate::{Aspects, ClusterView, CompareOp, Field, Group, Predicate, live_node, live_nodes};
use whitewater_check::observe::Role;
use whitewater_check::types::{Nanos, NodeId};

/// Any predicate that a scenario can state. Unlike [`Predicate`] it is opaque, so the language can grow.
///
/// [`Condition::parse`] parses it, and `Display` prints it with normalized spacing.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Condition(pub(super) Expression);

/// The syntax tree of a condition. Anything that a [`Predicate`] can represent is stored as
/// `Basic`, so equal texts give equal values.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Expression {
    Basic(Predicate),
    Comparison(Operand, CompareOp, Operand),
    Member { node: NodeId, role: MemberRole, negated: bool },
    Joint,
    Completed { outcome: RequestOutcome, id: String, within: Option<Nanos> },
    Not(Box<Self>),
    All(Vec<Self>),
    Any(Vec<Self>),
}

/// Whether a request must have completed, or only received a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum RequestOutcome {
    Completed,
    Answered,
}

/// One side of a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Operand {
    pub quantity: Quantity,
    pub offset: i128,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Quantity {
    Number(u64),
    Count(Group),
    Members(MemberRole),
    Highest(Field),
    OfNode(NodeId, Field),
    OfLeader(Field),
}

/// The role of a node in the committed configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum MemberRole {
    Voter,
    Learner,
    Outsider,
}

impl From<Predicate> for Condition {
    fn from(predicate: Predicate) -> Self {
        Self(Expression::Basic(predicate))
    }
}

impl Condition {
    /// The same condition as a [`Predicate`], if that type can represent it.
    #[must_use]
    pub fn as_predicate(&self) -> Option<&Predicate> {
        self.0.as_predicate()
    }

    /// Returns true if the condition holds in this cluster now. Does not allocate.
    #[must_use]
    pub fn holds(&self, cluster: &impl ClusterView) -> bool {
        self.0.holds(cluster)
    }

    /// The cluster state that the result depends on.
    #[must_use]
    pub fn dependencies(&self) -> Aspects {
        let mut aspects = Aspects::NOTHING;
        self.0.visit(&mut |part| {
            aspects |= part.as_predicate().map_or(Aspects::ROLES | Aspects::NUMBERS, Predicate::dependencies);
        });
        aspects
    }

    /// The highest node that the condition names, if any.
    #[must_use]
    pub fn highest_node(&self) -> Option<NodeId> {
        let mut highest = None;
        self.0.visit(&mut |part| highest = highest.max(part.direct_node()));
        highest
    }

    /// The IDs of the timeline entries that the condition refers to.
    #[must_use]
    pub fn ids(&self) -> Vec<&str> {
        let mut ids = Vec::new();
        self.0.visit(&mut |part| {
            if let Expression::Completed { id, .. } = part {
                ids.push(id.as_str());
            }
        });
        ids
    }

    /// Returns true if the condition reads the committed configuration.
    pub(crate) fn reads_configuration(&self) -> bool {
        let counts_members = |side: &Operand| matches!(side.quantity, Quantity::Members(_));
        let mut found = false;
        self.0.visit(&mut |part| {
            found |= matches!(part, Expression::Member { .. } | Expression::Joint)
                || matches!(part, Expression::Comparison(left, _, right) if counts_members(left) || counts_members(right));
        });
        found
    }

    /// Replaces references to any entries but `ids` by a predicate that is never true.
    pub(crate) fn restrict_to(&mut self, ids: &[&str]) {
        self.0.restrict_to(ids);
    }
}

impl Expression {
    pub(super) fn comparison(left: Operand, compare: CompareOp, right: Operand) -> Self {
        let general = Self::Comparison(left, compare, right);
        let (0, 0, Quantity::Number(number)) = (left.offset, right.offset, right.quantity) else {
            return general;
        };
        match left.quantity {
            Quantity::Count(group) => Self::Basic(Predicate::Count(group, compare, number)),
            Quantity::Highest(field) => Self::Basic(Predicate::Highest(field, compare, number)),
            Quantity::OfNode(node, field) => Self::Basic(Predicate::OfNode(node, field, compare, number)),
            Quantity::Number(_) | Quantity::Members(_) | Quantity::OfLeader(_) => general,
        }
    }

    pub(super) fn negated(self) -> Self {
        let Self::Basic(predicate) = self else { return Self::Not(Box::new(self)) };
        Self::Basic(Predicate::Not(Box::new(predicate)))
    }

    pub(super) fn all(parts: Vec<Self>) -> Self {
        Self::as_predicates(&parts)
            .map_or(Self::All(parts), |predicates| Self::Basic(Predicate::All(predicates)))
    }

    pub(super) fn any(parts: Vec<Self>) -> Self {
        Self::as_predicates(&parts)
            .map_or(Self::Any(parts), |predicates| Self::Basic(Predicate::Any(predicates)))
    }

    fn as_predicates(parts: &[Self]) -> Option<Vec<Predicate>> {
        parts.iter().map(|part| part.as_predicate().cloned()).collect()
    }

    fn as_predicate(&self) -> Option<&Predicate> {
        if let Self::Basic(predicate) = self { Some(predicate) } else { None }
    }

    fn holds(&self, cluster: &impl ClusterView) -> bool {
        match self {
            Self::Basic(predicate) => predicate.holds(cluster),
            Self::Comparison(left, compare, right) => {
                left.value(cluster).zip(right.value(cluster)).is_some_and(|(a, b)| compare.holds(a, b))
            }
            Self::Member { node, role, negated } => {
                (MemberRole::of_node(*node, cluster) == *role) != *negated
            }
            Self::Joint => cluster.committed_configuration().is_joint(),
            Self::Completed { outcome, id, within } => outcome
                .latency(id, cluster)
                .is_some_and(|elapsed| within.is_none_or(|limit| elapsed <= limit)),
            Self::Not(inner) => !inner.holds(cluster),
            Self::All(parts) => parts.iter().all(|part| part.holds(cluster)),
            Self::Any(parts) => parts.iter().any(|part| part.holds(cluster)),
        }
    }

    /// Calls `visitor` on this expression and each subexpression, in pre-order.
    pub(super) fn visit<'a>(&'a self, visitor: &mut impl FnMut(&'a Self)) {
        visitor(self);
        if let Self::Not(inner) = self {
            inner.visit(visitor);
        } else if let Self::All(parts) | Self::Any(parts) = self {
            parts.iter().for_each(|part| part.visit(visitor));
        }
    }

    fn direct_node(&self) -> Option<NodeId> {
        match self {
            Self::Basic(predicate) => predicate.highest_node(),
            Self::Comparison(left, _, right) => left.quantity.node().max(right.quantity.node()),
            Self::Member { node, .. } => Some(*node),
            Self::Joint | Self::Completed { .. } | Self::Not(_) | Self::All(_) | Self::Any(_) => None,
        }
    }

    fn restrict_to(&mut self, ids: &[&str]) {
        match self {
            Self::Completed { id, .. } if !ids.contains(&id.as_str()) => {
                *self = Self::Basic(Predicate::Count(Group::Up, CompareOp::Below, 0));
            }
            Self::Not(inner) => inner.restrict_to(ids),
            Self::All(parts) | Self::Any(parts) => parts.iter_mut().for_each(|part| part.restrict_to(ids)),
            Self::Basic(_)
            | Self::Comparison(..)
            | Self::Member { .. }
            | Self::Joint
            | Self::Completed { .. } => {}
        }
    }
}

impl RequestOutcome {
    pub(super) fn latency(self, id: &str, cluster: &impl ClusterView) -> Option<Nanos> {
        match self {
            Self::Completed => cluster.completion_time(id),
            Self::Answered => cluster.response_time(id),
        }
    }
}

impl Operand {
    fn value(self, cluster: &impl ClusterView) -> Option<i128> {
        Some(i128::from(self.quantity.value(cluster)?) + self.offset)
    }
}

impl Quantity {
    /// The current value; `None` if the node is down, or there is no leader.
    pub(super) fn value(self, cluster: &impl ClusterView) -> Option<u64> {
        Some(match self {
            Self::Number(number) => number,
            Self::Count(group) => group.count(cluster),
            Self::Members(role) => {
                let nodes = (0..cluster.nodes() as u8).map(NodeId);
                nodes.filter(|node| MemberRole::of_node(*node, cluster) == role).count() as u64
            }
            Self::Highest(field) => field.max_over_live_nodes(cluster),
            Self::OfNode(node, field) => field.value_of(live_node(cluster, node)?),
            Self::OfLeader(field) => field.value_of(
                live_nodes(cluster).filter(|node| node.role == Role::Leader).max_by_key(|node| node.term)?,
            ),
        })
    }

    pub(super) fn node(self) -> Option<NodeId> {
        if let Self::OfNode(node, _) = self { Some(node) } else { None }
    }
}

impl MemberRole {
    pub(super) fn of_node(node: NodeId, cluster: &impl ClusterView) -> Self {
        let members = cluster.committed_configuration();
        if (members.voters | members.outgoing) & node.bit() != 0 {
            Self::Voter
        } else if members.learners & node.bit() != 0 {
            Self::Learner
        } else {
            Self::Outsider
        }
    }
}

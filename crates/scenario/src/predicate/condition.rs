//! [`Condition`]: the whole predicate language, of which [`Predicate`] represents a fixed subset.

use crate::predicate::{Aspects, ClusterView, Compare, Field, Group, Predicate, alive, live};
use whitewater_check::observe::Role;
use whitewater_check::types::{Nanos, NodeId};

/// Any predicate that a scenario can state. Unlike [`Predicate`] it is opaque, so the language can grow.
///
/// [`Condition::parse`] reads it from text, and its `Display` is that text with regular spacing.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Condition(pub(super) Expression);

/// Whatever a [`Predicate`] can represent is a `Basic`, so equal texts give equal values.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Expression {
    Basic(Predicate),
    Comparison(Operand, Compare, Operand),
    Member { node: NodeId, role: MemberRole, negated: bool },
    Joint,
    Completed { verb: Verb, id: String, within: Option<Nanos> },
    Not(Box<Self>),
    All(Vec<Self>),
    Any(Vec<Self>),
}

/// What is expected of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Verb {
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
        self.0.basic()
    }

    /// Returns true if the condition holds in this cluster now. Does not allocate.
    #[must_use]
    pub fn holds(&self, cluster: &impl ClusterView) -> bool {
        self.0.holds(cluster)
    }

    /// What must change for the result to change.
    #[must_use]
    pub fn reads(&self) -> Aspects {
        let mut reads = Aspects::NOTHING;
        self.0.visit(&mut |part| {
            reads |= part.basic().map_or(Aspects::ROLES | Aspects::NUMBERS, Predicate::reads);
        });
        reads
    }

    /// The highest node that the condition names, if any.
    #[must_use]
    pub fn highest_node(&self) -> Option<NodeId> {
        let mut highest = None;
        self.0.visit(&mut |part| highest = highest.max(part.own_node()));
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
        let counts = |side: &Operand| matches!(side.quantity, Quantity::Members(_));
        let mut reads = false;
        self.0.visit(&mut |part| {
            reads |= matches!(part, Expression::Member { .. } | Expression::Joint)
                || matches!(part, Expression::Comparison(left, _, right) if counts(left) || counts(right));
        });
        reads
    }

    /// Replaces references to any entries but `ids` by a predicate that is never true.
    pub(crate) fn restrict_to(&mut self, ids: &[&str]) {
        self.0.restrict_to(ids);
    }
}

impl Expression {
    pub(super) fn comparison(left: Operand, compare: Compare, right: Operand) -> Self {
        let general = Self::Comparison(left, compare, right);
        let (0, 0, Quantity::Number(n)) = (left.offset, right.offset, right.quantity) else { return general };
        match left.quantity {
            Quantity::Count(group) => Self::Basic(Predicate::Count(group, compare, n)),
            Quantity::Highest(field) => Self::Basic(Predicate::Highest(field, compare, n)),
            Quantity::OfNode(node, field) => Self::Basic(Predicate::OfNode(node, field, compare, n)),
            Quantity::Number(_) | Quantity::Members(_) | Quantity::OfLeader(_) => general,
        }
    }

    pub(super) fn negated(self) -> Self {
        let Self::Basic(predicate) = self else { return Self::Not(Box::new(self)) };
        Self::Basic(Predicate::Not(Box::new(predicate)))
    }

    pub(super) fn all(parts: Vec<Self>) -> Self {
        Self::basics(&parts).map_or(Self::All(parts), |all| Self::Basic(Predicate::All(all)))
    }

    pub(super) fn any(parts: Vec<Self>) -> Self {
        Self::basics(&parts).map_or(Self::Any(parts), |any| Self::Basic(Predicate::Any(any)))
    }

    fn basics(parts: &[Self]) -> Option<Vec<Predicate>> {
        parts.iter().map(|part| part.basic().cloned()).collect()
    }

    fn basic(&self) -> Option<&Predicate> {
        if let Self::Basic(predicate) = self { Some(predicate) } else { None }
    }

    fn holds(&self, cluster: &impl ClusterView) -> bool {
        match self {
            Self::Basic(predicate) => predicate.holds(cluster),
            Self::Comparison(left, compare, right) => {
                left.value(cluster).zip(right.value(cluster)).is_some_and(|(a, b)| compare.holds(a, b))
            }
            Self::Member { node, role, negated } => (MemberRole::of(*node, cluster) == *role) != *negated,
            Self::Joint => cluster.committed_configuration().is_joint(),
            Self::Completed { verb, id, within } => {
                verb.time(id, cluster).is_some_and(|took| within.is_none_or(|limit| took <= limit))
            }
            Self::Not(other) => !other.holds(cluster),
            Self::All(all) => all.iter().all(|one| one.holds(cluster)),
            Self::Any(any) => any.iter().any(|one| one.holds(cluster)),
        }
    }

    /// Calls `visitor` with this expression and all that it contains.
    pub(super) fn visit<'a>(&'a self, visitor: &mut impl FnMut(&'a Self)) {
        visitor(self);
        if let Self::Not(other) = self {
            other.visit(visitor);
        } else if let Self::All(parts) | Self::Any(parts) = self {
            parts.iter().for_each(|part| part.visit(visitor));
        }
    }

    fn own_node(&self) -> Option<NodeId> {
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
                *self = Self::Basic(Predicate::Count(Group::Up, Compare::Below, 0));
            }
            Self::Not(other) => other.restrict_to(ids),
            Self::All(parts) | Self::Any(parts) => parts.iter_mut().for_each(|part| part.restrict_to(ids)),
            Self::Basic(_)
            | Self::Comparison(..)
            | Self::Member { .. }
            | Self::Joint
            | Self::Completed { .. } => {}
        }
    }
}

impl Verb {
    pub(super) fn time(self, id: &str, cluster: &impl ClusterView) -> Option<Nanos> {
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
                nodes.filter(|node| MemberRole::of(*node, cluster) == role).count() as u64
            }
            Self::Highest(field) => field.highest(cluster),
            Self::OfNode(node, field) => field.of(alive(cluster, node)?),
            Self::OfLeader(field) => field
                .of(live(cluster).filter(|node| node.role == Role::Leader).max_by_key(|node| node.term)?),
        })
    }

    pub(super) fn node(self) -> Option<NodeId> {
        if let Self::OfNode(node, _) = self { Some(node) } else { None }
    }
}

impl MemberRole {
    pub(super) fn of(node: NodeId, cluster: &impl ClusterView) -> Self {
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

//! [`Condition`], which represents any expression of the predicate language. [`Predicate`] represents
//! only a fixed subset of that language.

use crate::predicate::{
    ALWAYS_FALSE, ClusterView, CompareOp, NodeField, NodeGroup, Predicate, StateDependencies, live_node,
};
use whitewater_check::observe::Role;
use whitewater_check::types::{Nanos, NodeId};

/// Any condition on the cluster that a scenario file can express. Unlike [`Predicate`], this type
/// hides its variants, so the language can grow without breaking the API.
///
/// [`Condition::parse`] parses a condition, and `Display` prints one with normalized spacing.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Condition(pub(super) Expression);

/// The syntax tree of a condition. Any expression that a [`Predicate`] can represent is always stored
/// as `SimplePredicate`. Each expression thus has only one representation, and trees can be compared with `==`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Expression {
    SimplePredicate(Predicate),
    Comparison(Operand, CompareOp, Operand),
    HasMemberRole { node: NodeId, role: MemberRole, is_negated: bool },
    IsLeader { node: NodeId, is_negated: bool },
    InJointConsensus,
    RequestFinished { outcome: RequestOutcome, id: String, time_limit: Option<Nanos> },
    Not(Box<Self>),
    All(Vec<Self>),
    Any(Vec<Self>),
    OfNamedNode { name: String, test: NodeTest, is_negated: bool },
    // Only the whole condition can have a deadline, and whoever watches the condition keeps the time.
    Deadline { inner: Box<Self>, limit: Nanos, id: String },
}

/// What a condition can ask about one node, apart from its numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum NodeTest {
    Role(Role),
    MemberRole(MemberRole),
    Leads,
}

impl NodeTest {
    pub(super) fn of(self, node: NodeId, is_negated: bool) -> Expression {
        match self {
            Self::Role(role) if is_negated => Expression::SimplePredicate(Predicate::PlaysNot(node, role)),
            Self::Role(role) => Expression::SimplePredicate(Predicate::Plays(node, role)),
            Self::MemberRole(role) => Expression::HasMemberRole { node, role, is_negated },
            Self::Leads => Expression::IsLeader { node, is_negated },
        }
    }
}

/// What a condition requires of a scripted request: completion (`completed(ID)`), or any response,
/// including a refusal (`answered(ID)`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum RequestOutcome {
    Completed,
    Answered,
}

/// One side of a comparison.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Operand {
    pub quantity: Quantity,
    pub offset: i128,
}

/// A number that a comparison can use: a constant, a node count, or a field of a node's state.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Quantity {
    Number(u64),
    NodeCount(NodeGroup),
    MemberCount(MemberRole),
    MaxOverLiveNodes(NodeField),
    FieldOfNode(NodeId, NodeField),
    FieldOfLeader(NodeField),
    FieldOfNamedNode(String, NodeField),
}

/// The role of a node in the committed configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum MemberRole {
    Voter,
    Learner,
    NonMember,
}

impl From<Predicate> for Condition {
    fn from(predicate: Predicate) -> Self {
        Self(Expression::SimplePredicate(predicate))
    }
}

impl Condition {
    /// Returns the condition as a [`Predicate`], or `None` if `Predicate` cannot represent it.
    #[must_use]
    pub fn as_predicate(&self) -> Option<&Predicate> {
        self.0.as_predicate()
    }

    /// Returns true if the condition holds in the cluster's current state. Does not allocate.
    #[must_use]
    pub fn holds(&self, cluster: &impl ClusterView) -> bool {
        self.0.truth(cluster) == Some(true)
    }

    /// The condition that holds whenever this one is false.
    pub(crate) fn negation(&self) -> Self {
        Self(self.0.clone().negate())
    }

    /// The ID and the time limit of `within LIMIT of ID`.
    pub(crate) fn deadline(&self) -> Option<(&str, Nanos)> {
        if let Expression::Deadline { id, limit, .. } = &self.0 { Some((id, *limit)) } else { None }
    }

    pub(crate) fn without_deadline(&self) -> Self {
        if let Expression::Deadline { inner, .. } = &self.0 { Self((**inner).clone()) } else { self.clone() }
    }

    /// The names from `as` that the condition mentions.
    pub(crate) fn node_names(&self) -> Vec<&str> {
        let mut names = Vec::new();
        self.0.visit(&mut |subexpression| names.extend(subexpression.direct_names()));
        names
    }

    /// The kinds of cluster state that the condition depends on.
    #[must_use]
    pub fn dependencies(&self) -> StateDependencies {
        let mut dependencies = StateDependencies::NOTHING;
        self.0.visit(&mut |subexpression| {
            dependencies |= subexpression.as_predicate().map_or(
                StateDependencies::ROLES | StateDependencies::TERMS_AND_LOGS,
                Predicate::dependencies,
            );
        });
        dependencies
    }

    pub(crate) fn reads_terms_or_logs(&self) -> bool {
        self.has_subexpression(|subexpression| match subexpression {
            Expression::SimplePredicate(predicate) => {
                predicate.dependencies().intersects(StateDependencies::TERMS_AND_LOGS)
            }
            Expression::Comparison(left, _, right) => [left, right].iter().any(|operand| {
                !matches!(
                    operand.quantity,
                    Quantity::Number(_) | Quantity::NodeCount(_) | Quantity::MemberCount(_)
                )
            }),
            Expression::OfNamedNode { .. }
            | Expression::HasMemberRole { .. }
            | Expression::IsLeader { .. }
            | Expression::InJointConsensus
            | Expression::RequestFinished { .. }
            | Expression::Deadline { .. }
            | Expression::Not(_)
            | Expression::All(_)
            | Expression::Any(_) => false,
        })
    }

    pub(crate) fn reads_members_or_requests(&self) -> bool {
        self.has_subexpression(|subexpression| match subexpression {
            Expression::HasMemberRole { .. }
            | Expression::InJointConsensus
            | Expression::RequestFinished { .. } => true,
            Expression::OfNamedNode { test, .. } => matches!(test, NodeTest::MemberRole(_)),
            Expression::Comparison(left, _, right) => {
                [left, right].iter().any(|operand| matches!(operand.quantity, Quantity::MemberCount(_)))
            }
            Expression::SimplePredicate(_)
            | Expression::IsLeader { .. }
            | Expression::Deadline { .. }
            | Expression::Not(_)
            | Expression::All(_)
            | Expression::Any(_) => false,
        })
    }

    fn has_subexpression(&self, is_match: impl Fn(&Expression) -> bool) -> bool {
        let mut has_match = false;
        self.0.visit(&mut |subexpression| has_match |= is_match(subexpression));
        has_match
    }

    /// The highest node ID that the condition mentions, or `None` if it mentions no node.
    #[must_use]
    pub fn highest_node(&self) -> Option<NodeId> {
        let mut highest_node = None;
        self.0
            .visit(&mut |subexpression| highest_node = highest_node.max(subexpression.highest_direct_node()));
        highest_node
    }

    /// The IDs of the timeline entries that the condition refers to.
    #[must_use]
    pub fn timeline_entry_ids(&self) -> Vec<&str> {
        let mut entry_ids = Vec::new();
        self.0.visit(&mut |subexpression| {
            if let Expression::RequestFinished { id, .. } | Expression::Deadline { id, .. } = subexpression {
                entry_ids.push(id.as_str());
            }
        });
        entry_ids
    }

    /// Returns true if the condition depends on the committed cluster membership.
    pub(crate) fn depends_on_membership(&self) -> bool {
        let counts_members = |operand: &Operand| matches!(operand.quantity, Quantity::MemberCount(_));
        let mut reads_membership = false;
        self.0.visit(&mut |subexpression| {
            reads_membership |= matches!(subexpression, Expression::HasMemberRole { .. } | Expression::InJointConsensus)
                || matches!(subexpression, Expression::OfNamedNode { test: NodeTest::MemberRole(_), .. })
                || matches!(subexpression, Expression::Comparison(left, _, right) if counts_members(left) || counts_members(right));
        });
        reads_membership
    }

    /// Replaces each request or deadline whose ID is not in `known_ids` with a predicate that is
    /// always false.
    pub(crate) fn replace_unknown_ids(&mut self, known_ids: &[&str]) {
        self.0.replace_unknown_ids(known_ids);
    }
}

impl Expression {
    pub(super) fn comparison(left: Operand, operator: CompareOp, right: Operand) -> Self {
        let general_comparison = Self::Comparison(left.clone(), operator, right.clone());
        let (0, 0, Quantity::Number(number)) = (left.offset, right.offset, right.quantity) else {
            return general_comparison;
        };
        match left.quantity {
            Quantity::NodeCount(group) => Self::SimplePredicate(Predicate::Count(group, operator, number)),
            Quantity::MaxOverLiveNodes(field) => {
                Self::SimplePredicate(Predicate::Highest(field, operator, number))
            }
            Quantity::FieldOfNode(node, field) => {
                Self::SimplePredicate(Predicate::OfNode(node, field, operator, number))
            }
            Quantity::Number(_)
            | Quantity::MemberCount(_)
            | Quantity::FieldOfLeader(_)
            | Quantity::FieldOfNamedNode(..) => general_comparison,
        }
    }

    pub(super) fn negate(self) -> Self {
        let Self::SimplePredicate(predicate) = self else { return Self::Not(Box::new(self)) };
        Self::SimplePredicate(Predicate::Not(Box::new(predicate)))
    }

    pub(super) fn all_of(operands: Vec<Self>) -> Self {
        Self::as_predicates(&operands)
            .map_or(Self::All(operands), |predicates| Self::SimplePredicate(Predicate::All(predicates)))
    }

    pub(super) fn any_of(operands: Vec<Self>) -> Self {
        Self::as_predicates(&operands)
            .map_or(Self::Any(operands), |predicates| Self::SimplePredicate(Predicate::Any(predicates)))
    }

    fn as_predicates(operands: &[Self]) -> Option<Vec<Predicate>> {
        operands.iter().map(|subexpression| subexpression.as_predicate().cloned()).collect()
    }

    fn as_predicate(&self) -> Option<&Predicate> {
        if let Self::SimplePredicate(predicate) = self { Some(predicate) } else { None }
    }

    /// `None` if the answer depends on a name that no node has yet.
    fn truth(&self, cluster: &impl ClusterView) -> Option<bool> {
        Some(match self {
            Self::SimplePredicate(predicate) => predicate.holds(cluster),
            Self::Comparison(..) if self.direct_names().any(|name| cluster.named_node(name).is_none()) => {
                return None;
            }
            Self::Comparison(left, operator, right) => {
                left.evaluate(cluster).zip(right.evaluate(cluster)).is_some_and(|(a, b)| operator.holds(a, b))
            }
            Self::HasMemberRole { node, role, is_negated } => {
                (MemberRole::of_node(*node, cluster) == *role) != *is_negated
            }
            Self::IsLeader { node, is_negated } => {
                leader(cluster).is_some_and(|leader| (leader == *node) != *is_negated)
            }
            Self::InJointConsensus => cluster.committed_configuration().is_joint(),
            Self::RequestFinished { outcome, id, time_limit } => outcome
                .request_latency(id, cluster)
                .is_some_and(|elapsed| time_limit.is_none_or(|max_latency| elapsed <= max_latency)),
            Self::OfNamedNode { name, test, is_negated } => {
                test.of(cluster.named_node(name)?, *is_negated).truth(cluster)?
            }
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

    /// The names that this expression mentions outside its subexpressions.
    pub(super) fn direct_names(&self) -> impl Iterator<Item = &str> {
        let names = if let Self::Comparison(left, _, right) = self {
            [left.quantity.name(), right.quantity.name()]
        } else if let Self::OfNamedNode { name, .. } = self {
            [Some(name.as_str()), None]
        } else {
            [None, None]
        };
        names.into_iter().flatten()
    }

    /// Calls `visitor` on this expression and each subexpression, in pre-order.
    pub(super) fn visit<'a>(&'a self, visitor: &mut impl FnMut(&'a Self)) {
        visitor(self);
        if let Self::Not(inner) | Self::Deadline { inner, .. } = self {
            inner.visit(visitor);
        } else if let Self::All(operands) | Self::Any(operands) = self {
            operands.iter().for_each(|subexpression| subexpression.visit(visitor));
        }
    }

    /// The highest node ID that this expression mentions, ignoring the operands of `Not`, `All` and
    /// `Any`.
    fn highest_direct_node(&self) -> Option<NodeId> {
        match self {
            Self::SimplePredicate(predicate) => predicate.highest_node(),
            Self::Comparison(left, _, right) => left.quantity.named_node().max(right.quantity.named_node()),
            Self::HasMemberRole { node, .. } | Self::IsLeader { node, .. } => Some(*node),
            Self::InJointConsensus
            | Self::RequestFinished { .. }
            | Self::OfNamedNode { .. }
            | Self::Deadline { .. }
            | Self::Not(_)
            | Self::All(_)
            | Self::Any(_) => None,
        }
    }

    fn replace_unknown_ids(&mut self, known_ids: &[&str]) {
        match self {
            Self::RequestFinished { id, .. } | Self::Deadline { id, .. }
                if !known_ids.contains(&id.as_str()) =>
            {
                *self = Self::SimplePredicate(ALWAYS_FALSE);
            }
            Self::Not(inner) | Self::Deadline { inner, .. } => inner.replace_unknown_ids(known_ids),
            Self::All(operands) | Self::Any(operands) => {
                operands.iter_mut().for_each(|subexpression| subexpression.replace_unknown_ids(known_ids))
            }
            Self::SimplePredicate(_)
            | Self::Comparison(..)
            | Self::OfNamedNode { .. }
            | Self::HasMemberRole { .. }
            | Self::IsLeader { .. }
            | Self::InJointConsensus
            | Self::RequestFinished { .. } => {}
        }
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

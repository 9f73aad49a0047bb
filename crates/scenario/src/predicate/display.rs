//! Formats predicates, and defines their keywords.
//!
//! The parser uses the same keyword tables, so every formatted predicate can be parsed again.

use crate::duration::DisplayDuration;
use crate::predicate::condition::{
    Condition, MemberRole, NodeTest, Operand, Quantity, RequestOutcome, leader,
};
use crate::predicate::{ClusterView, CompareOp, NodeField, NodeGroup, live_node};
use crate::text::format_duration;
use std::fmt;
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;

/// The keyword for each node group.
pub(crate) const GROUP_KEYWORDS: [(&str, NodeGroup); 5] = [
    ("leaders", NodeGroup::Leaders),
    ("candidates", NodeGroup::Candidates),
    ("followers", NodeGroup::Followers),
    ("up", NodeGroup::Up),
    ("down", NodeGroup::Down),
];

/// The keyword for each numeric field of a node's state, as in `n1.commit`.
pub(crate) const FIELD_KEYWORDS: [(&str, NodeField); 4] = [
    ("term", NodeField::Term),
    ("commit", NodeField::Commit),
    ("applied", NodeField::Applied),
    ("last", NodeField::Last),
];

/// The symbol for each comparison operator.
pub(crate) const OPERATORS: [(&str, CompareOp); 6] = [
    ("==", CompareOp::Equal),
    ("!=", CompareOp::NotEqual),
    (">=", CompareOp::AtLeast),
    ("<=", CompareOp::AtMost),
    (">", CompareOp::Above),
    ("<", CompareOp::Below),
];

/// The keyword for each Raft role.
pub(crate) const ROLE_KEYWORDS: [(&str, Role); 3] =
    [("leader", Role::Leader), ("candidate", Role::Candidate), ("follower", Role::Follower)];

/// The keyword for each role that a node can have in the cluster membership.
pub(super) const MEMBER_ROLE_KEYWORDS: [(&str, MemberRole); 3] =
    [("voter", MemberRole::Voter), ("learner", MemberRole::Learner), ("outsider", MemberRole::NonMember)];

/// The plural keywords for configuration roles, as used in `count(...)`.
pub(super) const MEMBER_GROUP_KEYWORDS: [(&str, MemberRole); 3] =
    [("voters", MemberRole::Voter), ("learners", MemberRole::Learner), ("outsiders", MemberRole::NonMember)];

fn keyword_for<T: PartialEq>(keyword_table: &[(&'static str, T)], value: &T) -> &'static str {
    keyword_table.iter().find(|(_, candidate)| candidate == value).map_or("?", |(name, _)| name)
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LeaderElected => f.write_str("leader elected"),
            Self::LogsEqual => f.write_str("logs equal"),
            Self::Marker { name, .. } => f.write_str(name),
            Self::Comparison(left, operator, right) => {
                write!(f, "{left} {} {right}", keyword_for(&OPERATORS, operator))
            }
            Self::OfNode { node, test, is_negated } => test.write(f, node, *is_negated),
            Self::OfNamedNode { name, test, is_negated } => test.write(f, name, *is_negated),
            Self::Deadline { inner, limit, id } => {
                write!(f, "{inner} within {} of {id}", DisplayDuration(*limit))
            }
            Self::InJointConsensus => f.write_str("joint"),
            Self::RequestFinished { outcome, id, time_limit: None } => write!(f, "{outcome}({id})"),
            Self::RequestFinished { outcome, id, time_limit: Some(time_limit) } => {
                write!(f, "{outcome}({id}) within {}", DisplayDuration(*time_limit))
            }
            Self::Not(inner) => {
                f.write_str("not ")?;
                inner.write_as_operand(f)
            }
            Self::All(operands) => write_joined(f, operands, " and "),
            Self::Any(operands) => write_joined(f, operands, " or "),
        }
    }
}

impl NodeTest {
    fn write(self, f: &mut fmt::Formatter<'_>, node: &dyn fmt::Display, is_negated: bool) -> fmt::Result {
        let operator = if is_negated { "!=" } else { "==" };
        let role = match self {
            Self::Leads => return write!(f, "leader {operator} {node}"),
            Self::Role(role) => keyword_for(&ROLE_KEYWORDS, &role),
            Self::MemberRole(role) => keyword_for(&MEMBER_ROLE_KEYWORDS, &role),
        };
        write!(f, "{node}.role {operator} {role}")
    }

    fn describe_value(self, node: NodeId, cluster: &impl ClusterView) -> String {
        let role = match (self, live_node(cluster, node)) {
            (Self::Leads, _) => {
                return leader(cluster)
                    .map_or("there is no leader".to_owned(), |node| format!("{node} leads"));
            }
            (Self::Role(_), None) => return format!("{node} is down"),
            (Self::Role(_), Some(state)) => keyword_for(&ROLE_KEYWORDS, &state.role),
            (Self::MemberRole(_), _) => {
                keyword_for(&MEMBER_ROLE_KEYWORDS, &MemberRole::of_node(node, cluster))
            }
        };
        format!("{node}.role is {role}")
    }
}

impl fmt::Display for RequestOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Completed => "completed",
            Self::Answered => "answered",
        })
    }
}

impl fmt::Display for Operand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.offset {
            0 => write!(f, "{}", self.quantity),
            1.. => write!(f, "{} + {}", self.quantity, self.offset),
            _ => write!(f, "{} - {}", self.quantity, -self.offset),
        }
    }
}

impl fmt::Display for Quantity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => write!(f, "{number}"),
            Self::NodeCount(group) => write!(f, "count({})", keyword_for(&GROUP_KEYWORDS, group)),
            Self::MemberCount(role) => write!(f, "count({})", keyword_for(&MEMBER_GROUP_KEYWORDS, role)),
            Self::MaxOverLiveNodes(field) => f.write_str(keyword_for(&FIELD_KEYWORDS, field)),
            Self::FieldOfNode(node, field) => write!(f, "{node}.{}", keyword_for(&FIELD_KEYWORDS, field)),
            Self::FieldOfNamedNode(name, field) => {
                write!(f, "{name}.{}", keyword_for(&FIELD_KEYWORDS, field))
            }
            Self::FieldOfLeader(field) => write!(f, "leader.{}", keyword_for(&FIELD_KEYWORDS, field)),
        }
    }
}

impl Condition {
    /// Describes the current values that the condition reads, for a failure message: `n3.commit is 4`.
    #[must_use]
    pub fn describe_values(&self, cluster: &impl ClusterView) -> Vec<String> {
        let mut descriptions = Vec::new();
        self.visit(&mut |part| {
            let names = part.direct_names().map(|name| describe_name(name, cluster));
            for description in names.chain(part.describe_direct_values(cluster)) {
                if !descriptions.contains(&description) {
                    descriptions.push(description);
                }
            }
        });
        descriptions
    }
}

fn describe_name(name: &str, cluster: &impl ClusterView) -> String {
    cluster
        .named_node(name)
        .map_or_else(|| format!("no node is named {name} yet"), |node| format!("{name} is {node}"))
}

impl Quantity {
    fn describe_value(&self, cluster: &impl ClusterView) -> String {
        match (self.evaluate(cluster), self.named_node().or_else(|| cluster.named_node(self.name()?))) {
            (Some(value), _) => format!("{self} is {value}"),
            (None, Some(node)) => format!("{node} is down"),
            (None, None) => {
                self.name().map_or("there is no leader".to_owned(), |name| describe_name(name, cluster))
            }
        }
    }
}

impl Condition {
    fn describe_direct_values(&self, cluster: &impl ClusterView) -> Vec<String> {
        match self {
            Self::LeaderElected | Self::LogsEqual | Self::InJointConsensus | Self::Marker { .. } => {
                vec![format!("`{self}` is {}", self.holds(cluster))]
            }
            Self::Comparison(..) => self
                .quantities()
                .filter(|quantity| !matches!(quantity, Quantity::Number(_)))
                .map(|quantity| quantity.describe_value(cluster))
                .collect(),
            Self::OfNode { node, test, .. } => vec![test.describe_value(*node, cluster)],
            Self::RequestFinished { outcome, id, .. } => {
                vec![match (outcome.request_latency(id, cluster), cluster.obstacle(id)) {
                    (Some(elapsed), _) => format!("`{id}` took {}", format_duration(elapsed)),
                    (None, Some(reason)) => format!("`{id}` did not complete: {reason}"),
                    (None, None) if *outcome == RequestOutcome::Answered => {
                        format!("`{id}` was not answered")
                    }
                    (None, None) if cluster.response_time(id).is_some() => {
                        format!("`{id}` did not complete: a node refused it")
                    }
                    (None, None) => format!("`{id}` did not complete"),
                }]
            }
            Self::OfNamedNode { name, test, .. } => {
                Vec::from_iter(cluster.named_node(name).map(|node| test.describe_value(node, cluster)))
            }
            Self::Deadline { .. } | Self::Not(_) | Self::All(_) | Self::Any(_) => Vec::new(),
        }
    }

    /// Writes an operand of `and`, `or` or `not`, in parentheses if it has an `and` or an `or` itself.
    fn write_as_operand(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if matches!(self, Self::All(_) | Self::Any(_)) { write!(f, "({self})") } else { write!(f, "{self}") }
    }
}

fn write_joined(f: &mut fmt::Formatter<'_>, operands: &[Condition], separator: &str) -> fmt::Result {
    for (index, operand) in operands.iter().enumerate() {
        if index > 0 {
            f.write_str(separator)?;
        }
        operand.write_as_operand(f)?;
    }
    Ok(())
}

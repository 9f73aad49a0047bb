//! Formats predicates, and defines their keywords.
//!
//! The parser uses the same keyword tables, so every formatted predicate can be parsed again.

use crate::duration::DisplayDuration;
use crate::predicate::condition::{Condition, Expression, MemberRole, Operand, Quantity, RequestOutcome};
use crate::predicate::{ClusterView, CompareOp, Field, Group, Predicate};
use crate::text::format_duration;
use std::fmt;
use whitewater_check::observe::Role;

/// The keyword for each node group.
pub(crate) const GROUPS: [(&str, Group); 5] = [
    ("leaders", Group::Leaders),
    ("candidates", Group::Candidates),
    ("followers", Group::Followers),
    ("up", Group::Up),
    ("down", Group::Down),
];

/// The keyword for each node field.
pub(crate) const FIELDS: [(&str, Field); 4] =
    [("term", Field::Term), ("commit", Field::Commit), ("applied", Field::Applied), ("last", Field::Last)];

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
pub(crate) const ROLES: [(&str, Role); 3] =
    [("leader", Role::Leader), ("candidate", Role::Candidate), ("follower", Role::Follower)];

/// The keyword for each role in a configuration.
pub(super) const MEMBER_ROLES: [(&str, MemberRole); 3] =
    [("voter", MemberRole::Voter), ("learner", MemberRole::Learner), ("outsider", MemberRole::Outsider)];

/// The plural keywords for configuration roles, as used in `count(...)`.
pub(super) const MEMBER_GROUPS: [(&str, MemberRole); 3] =
    [("voters", MemberRole::Voter), ("learners", MemberRole::Learner), ("outsiders", MemberRole::Outsider)];

fn keyword<T: PartialEq>(table: &[(&'static str, T)], value: &T) -> &'static str {
    table.iter().find(|(_, other)| other == value).map_or("?", |(name, _)| name)
}

impl fmt::Display for Predicate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LeaderElected => f.write_str("leader elected"),
            Self::LogsEqual => f.write_str("logs equal"),
            Self::Marker { name, .. } => f.write_str(name),
            Self::Count(group, compare, bound) => {
                write!(f, "count({}) {} {bound}", keyword(&GROUPS, group), keyword(&OPERATORS, compare))
            }
            Self::Highest(field, compare, bound) => {
                write!(f, "{} {} {bound}", keyword(&FIELDS, field), keyword(&OPERATORS, compare))
            }
            Self::OfNode(node, field, compare, bound) => {
                write!(f, "{node}.{} {} {bound}", keyword(&FIELDS, field), keyword(&OPERATORS, compare))
            }
            Self::Plays(node, role) => write!(f, "{node}.role == {}", keyword(&ROLES, role)),
            Self::PlaysNot(node, role) => write!(f, "{node}.role != {}", keyword(&ROLES, role)),
            Self::Not(inner) => {
                f.write_str("not ")?;
                inner.write_nested(f)
            }
            Self::All(parts) => write_joined(f, parts, " and "),
            Self::Any(parts) => write_joined(f, parts, " or "),
        }
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl fmt::Display for Expression {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Basic(predicate) => write!(f, "{predicate}"),
            Self::Comparison(left, compare, right) => {
                write!(f, "{left} {} {right}", keyword(&OPERATORS, compare))
            }
            Self::Member { node, role, negated } => {
                write!(
                    f,
                    "{node}.role {} {}",
                    if *negated { "!=" } else { "==" },
                    keyword(&MEMBER_ROLES, role)
                )
            }
            Self::Joint => f.write_str("joint"),
            Self::Completed { outcome, id, within: None } => write!(f, "{outcome}({id})"),
            Self::Completed { outcome, id, within: Some(limit) } => {
                write!(f, "{outcome}({id}) within {}", DisplayDuration(*limit))
            }
            Self::Not(inner) => {
                f.write_str("not ")?;
                inner.write_nested(f)
            }
            Self::All(parts) => write_joined(f, parts, " and "),
            Self::Any(parts) => write_joined(f, parts, " or "),
        }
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
            Self::Count(group) => write!(f, "count({})", keyword(&GROUPS, group)),
            Self::Members(role) => write!(f, "count({})", keyword(&MEMBER_GROUPS, role)),
            Self::Highest(field) => f.write_str(keyword(&FIELDS, field)),
            Self::OfNode(node, field) => write!(f, "{node}.{}", keyword(&FIELDS, field)),
            Self::OfLeader(field) => write!(f, "leader.{}", keyword(&FIELDS, field)),
        }
    }
}

impl Condition {
    /// Describes the current values that the condition reads, for a failure message: `n3.commit is 4`.
    #[must_use]
    pub fn describe_values(&self, cluster: &impl ClusterView) -> Vec<String> {
        let mut values = Vec::new();
        self.0.visit(&mut |part| {
            for value in part.direct_values(cluster) {
                if !values.contains(&value) {
                    values.push(value);
                }
            }
        });
        values
    }
}

impl Expression {
    fn direct_values(&self, cluster: &impl ClusterView) -> Vec<String> {
        let describe = |quantity: Quantity| match (quantity.value(cluster), quantity.node()) {
            (Some(value), _) => format!("{quantity} is {value}"),
            (None, Some(node)) => format!("{node} is down"),
            (None, None) => "there is no leader".to_owned(),
        };
        match self {
            Self::Basic(predicate) => vec![format!("`{predicate}` is {}", predicate.holds(cluster))],
            Self::Comparison(left, _, right) => {
                let sides = [left.quantity, right.quantity].into_iter();
                sides.filter(|side| !matches!(side, Quantity::Number(_))).map(describe).collect()
            }
            Self::Member { node, .. } => {
                vec![format!(
                    "{node}.role is {}",
                    keyword(&MEMBER_ROLES, &MemberRole::of_node(*node, cluster))
                )]
            }
            Self::Joint => vec![format!("`joint` is {}", cluster.committed_configuration().is_joint())],
            Self::Completed { outcome, id, .. } => {
                vec![match (outcome.latency(id, cluster), cluster.obstacle(id)) {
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
            Self::Not(_) | Self::All(_) | Self::Any(_) => Vec::new(),
        }
    }
}

/// An operand of `and`, `or` or `not`.
trait Subexpression: fmt::Display {
    fn is_compound(&self) -> bool;

    /// Writes the operand, in parentheses if it is an `and` or an `or`.
    fn write_nested(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_compound() { write!(f, "({self})") } else { write!(f, "{self}") }
    }
}

impl Subexpression for Predicate {
    fn is_compound(&self) -> bool {
        matches!(self, Self::All(_) | Self::Any(_))
    }
}

impl Subexpression for Expression {
    fn is_compound(&self) -> bool {
        matches!(self, Self::All(_) | Self::Any(_) | Self::Basic(Predicate::All(_) | Predicate::Any(_)))
    }
}

fn write_joined(f: &mut fmt::Formatter<'_>, parts: &[impl Subexpression], separator: &str) -> fmt::Result {
    for (index, part) in parts.iter().enumerate() {
        if index > 0 {
            f.write_str(separator)?;
        }
        part.write_nested(f)?;
    }
    Ok(())
}

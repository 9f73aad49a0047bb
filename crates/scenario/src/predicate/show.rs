//! Predicates as text, and the words for their parts.
//!
//! The parser uses the same tables, so it can read every predicate that is printed.

use crate::duration::Shown;
use crate::predicate::condition::{Condition, Expression, MemberRole, Operand, Quantity, Verb};
use crate::predicate::{ClusterView, Compare, Field, Group, Predicate};
use crate::text::span;
use std::fmt;
use whitewater_check::observe::Role;

/// The groups by name.
pub(crate) const GROUPS: [(&str, Group); 5] = [
    ("leaders", Group::Leaders),
    ("candidates", Group::Candidates),
    ("followers", Group::Followers),
    ("up", Group::Up),
    ("down", Group::Down),
];

/// The fields by name.
pub(crate) const FIELDS: [(&str, Field); 4] =
    [("term", Field::Term), ("commit", Field::Commit), ("applied", Field::Applied), ("last", Field::Last)];

/// The comparisons by symbol.
pub(crate) const COMPARES: [(&str, Compare); 6] = [
    ("==", Compare::Equal),
    ("!=", Compare::NotEqual),
    (">=", Compare::AtLeast),
    ("<=", Compare::AtMost),
    (">", Compare::Above),
    ("<", Compare::Below),
];

/// The roles by name.
pub(crate) const ROLES: [(&str, Role); 3] =
    [("leader", Role::Leader), ("candidate", Role::Candidate), ("follower", Role::Follower)];

/// The roles in a configuration by name.
pub(super) const MEMBER_ROLES: [(&str, MemberRole); 3] =
    [("voter", MemberRole::Voter), ("learner", MemberRole::Learner), ("outsider", MemberRole::Outsider)];

/// The same as groups to count.
pub(super) const MEMBER_GROUPS: [(&str, MemberRole); 3] =
    [("voters", MemberRole::Voter), ("learners", MemberRole::Learner), ("outsiders", MemberRole::Outsider)];

fn word<T: PartialEq>(table: &[(&'static str, T)], value: &T) -> &'static str {
    table.iter().find(|(_, other)| other == value).map_or("?", |(word, _)| word)
}

impl fmt::Display for Predicate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LeaderElected => f.write_str("leader elected"),
            Self::LogsEqual => f.write_str("logs equal"),
            Self::Marker { name, .. } => f.write_str(name),
            Self::Count(group, compare, n) => {
                write!(f, "count({}) {} {n}", word(&GROUPS, group), word(&COMPARES, compare))
            }
            Self::Highest(field, compare, n) => {
                write!(f, "{} {} {n}", word(&FIELDS, field), word(&COMPARES, compare))
            }
            Self::OfNode(node, field, compare, n) => {
                write!(f, "{node}.{} {} {n}", word(&FIELDS, field), word(&COMPARES, compare))
            }
            Self::Plays(node, role) => write!(f, "{node}.role == {}", word(&ROLES, role)),
            Self::PlaysNot(node, role) => write!(f, "{node}.role != {}", word(&ROLES, role)),
            Self::Not(other) => {
                f.write_str("not ")?;
                other.part(f)
            }
            Self::All(all) => joined(f, all, " and "),
            Self::Any(any) => joined(f, any, " or "),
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
                write!(f, "{left} {} {right}", word(&COMPARES, compare))
            }
            Self::Member { node, role, negated } => {
                write!(f, "{node}.role {} {}", if *negated { "!=" } else { "==" }, word(&MEMBER_ROLES, role))
            }
            Self::Joint => f.write_str("joint"),
            Self::Completed { verb, id, within: None } => write!(f, "{verb}({id})"),
            Self::Completed { verb, id, within: Some(limit) } => {
                write!(f, "{verb}({id}) within {}", Shown(*limit))
            }
            Self::Not(other) => {
                f.write_str("not ")?;
                other.part(f)
            }
            Self::All(all) => joined(f, all, " and "),
            Self::Any(any) => joined(f, any, " or "),
        }
    }
}

impl fmt::Display for Verb {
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
            Self::Count(group) => write!(f, "count({})", word(&GROUPS, group)),
            Self::Members(role) => write!(f, "count({})", word(&MEMBER_GROUPS, role)),
            Self::Highest(field) => f.write_str(word(&FIELDS, field)),
            Self::OfNode(node, field) => write!(f, "{node}.{}", word(&FIELDS, field)),
            Self::OfLeader(field) => write!(f, "leader.{}", word(&FIELDS, field)),
        }
    }
}

impl Condition {
    /// The current values of what the condition reads, for a failure message: `n3.commit is 4`.
    #[must_use]
    pub fn values(&self, cluster: &impl ClusterView) -> Vec<String> {
        let mut values = Vec::new();
        self.0.visit(&mut |part| {
            for value in part.own_values(cluster) {
                if !values.contains(&value) {
                    values.push(value);
                }
            }
        });
        values
    }
}

impl Expression {
    fn own_values(&self, cluster: &impl ClusterView) -> Vec<String> {
        let value = |quantity: Quantity| match (quantity.value(cluster), quantity.node()) {
            (Some(value), _) => format!("{quantity} is {value}"),
            (None, Some(node)) => format!("{node} is down"),
            (None, None) => "there is no leader".to_owned(),
        };
        match self {
            Self::Basic(predicate) => vec![format!("`{predicate}` is {}", predicate.holds(cluster))],
            Self::Comparison(left, _, right) => {
                let sides = [left.quantity, right.quantity].into_iter();
                sides.filter(|side| !matches!(side, Quantity::Number(_))).map(value).collect()
            }
            Self::Member { node, .. } => {
                vec![format!("{node}.role is {}", word(&MEMBER_ROLES, &MemberRole::of(*node, cluster)))]
            }
            Self::Joint => vec![format!("`joint` is {}", cluster.committed_configuration().is_joint())],
            Self::Completed { verb, id, .. } => vec![match (verb.time(id, cluster), cluster.obstacle(id)) {
                (Some(took), _) => format!("`{id}` took {}", span(took)),
                (None, Some(why)) => format!("`{id}` did not complete: {why}"),
                (None, None) if *verb == Verb::Answered => format!("`{id}` was not answered"),
                (None, None) if cluster.response_time(id).is_some() => {
                    format!("`{id}` did not complete: a node refused it")
                }
                (None, None) => format!("`{id}` did not complete"),
            }],
            Self::Not(_) | Self::All(_) | Self::Any(_) => Vec::new(),
        }
    }
}

/// A part of a longer predicate.
trait Part: fmt::Display {
    fn is_list(&self) -> bool;

    /// Writes the part; a list is in parentheses.
    fn part(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_list() { write!(f, "({self})") } else { write!(f, "{self}") }
    }
}

impl Part for Predicate {
    fn is_list(&self) -> bool {
        matches!(self, Self::All(_) | Self::Any(_))
    }
}

impl Part for Expression {
    fn is_list(&self) -> bool {
        matches!(self, Self::All(_) | Self::Any(_) | Self::Basic(Predicate::All(_) | Predicate::Any(_)))
    }
}

fn joined(f: &mut fmt::Formatter<'_>, parts: &[impl Part], between: &str) -> fmt::Result {
    for (n, part) in parts.iter().enumerate() {
        if n > 0 {
            f.write_str(between)?;
        }
        part.part(f)?;
    }
    Ok(())
}

//! Tracks which cluster state a predicate depends on, so that the simulator re-evaluates the
//! predicate only when that state changes.

use crate::predicate::{Condition, NodeTest, Quantity};
use std::ops::{BitOr, BitOrAssign};

/// A bit set of the kinds of cluster state that a predicate can depend on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StateDependencies(u8);

impl StateDependencies {
    /// The empty set.
    pub const NOTHING: Self = Self(0);
    /// Which nodes are up, and their roles.
    pub const ROLES: Self = Self(1);
    /// Terms, indexes and logs.
    pub const TERMS_AND_LOGS: Self = Self(2);
    /// Which coverage markers (events counted during a run) have occurred.
    pub const COVERAGE_MARKERS: Self = Self(4);
    /// Every kind of cluster state.
    pub const ALL: Self = Self(7);

    /// Returns true if the two sets overlap.
    #[must_use]
    pub fn intersects(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }
}

impl BitOr for StateDependencies {
    type Output = Self;

    #[inline]
    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitOrAssign for StateDependencies {
    #[inline]
    fn bitor_assign(&mut self, other: Self) {
        *self = *self | other;
    }
}

impl Condition {
    /// The kinds of cluster state that the condition depends on. Most conditions also depend on which
    /// nodes are up, so callers must treat a crash or restart as a change to every kind of state.
    #[must_use]
    pub fn dependencies(&self) -> StateDependencies {
        let mut dependencies = StateDependencies::NOTHING;
        self.visit(&mut |part| {
            dependencies |= match part {
                Self::Marker { .. } => StateDependencies::COVERAGE_MARKERS,
                Self::LeaderElected | Self::OfNode { test: NodeTest::Role(_), .. } => {
                    StateDependencies::ROLES
                }
                Self::LogsEqual => StateDependencies::TERMS_AND_LOGS,
                Self::Comparison(left, _, right) => {
                    left.quantity.dependencies() | right.quantity.dependencies()
                }
                Self::InJointConsensus
                | Self::OfNode { .. }
                | Self::OfNamedNode { .. }
                | Self::RequestFinished { .. }
                | Self::Deadline { .. } => StateDependencies::ROLES | StateDependencies::TERMS_AND_LOGS,
                Self::Not(_) | Self::All(_) | Self::Any(_) => StateDependencies::NOTHING,
            };
        });
        dependencies
    }
}

impl Quantity {
    fn dependencies(&self) -> StateDependencies {
        match self {
            Self::Number(_) => StateDependencies::NOTHING,
            Self::NodeCount(_) => StateDependencies::ROLES,
            Self::MaxOverLiveNodes(_) | Self::FieldOfNode(..) => StateDependencies::TERMS_AND_LOGS,
            Self::MemberCount(_) | Self::FieldOfLeader(_) | Self::FieldOfNamedNode(..) => {
                StateDependencies::ROLES | StateDependencies::TERMS_AND_LOGS
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compound_predicate_depends_on_state_read_by_any_operand() {
        let dependencies_of = |text: &str| Condition::parse(text, &["truncated"]).unwrap().dependencies();
        assert_eq!(dependencies_of("count(leaders) > 1"), StateDependencies::ROLES);
        assert_eq!(dependencies_of("n1.role != leader and leader elected"), StateDependencies::ROLES);
        assert_eq!(dependencies_of("not n1.commit > 3"), StateDependencies::TERMS_AND_LOGS);
        assert_eq!(
            dependencies_of("truncated or logs equal"),
            StateDependencies::COVERAGE_MARKERS | StateDependencies::TERMS_AND_LOGS
        );
        assert!(!dependencies_of("term > 3").intersects(dependencies_of("truncated")));
    }
}

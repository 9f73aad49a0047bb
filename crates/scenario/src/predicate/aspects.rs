//! The cluster state that a predicate depends on. It is re-evaluated only when that state changes.

use crate::predicate::Predicate;
use std::ops::{BitOr, BitOrAssign};

/// A bit set of the kinds of cluster state that a predicate can depend on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Aspects(u8);

impl Aspects {
    /// The empty set.
    pub const NOTHING: Self = Self(0);
    /// Which nodes are up, and their roles.
    pub const ROLES: Self = Self(1);
    /// Terms, indexes and logs.
    pub const NUMBERS: Self = Self(2);
    /// Which markers have occurred.
    pub const MARKERS: Self = Self(4);
    /// All of these.
    pub const ALL: Self = Self(7);

    /// Returns true if the two sets overlap.
    #[must_use]
    pub fn intersects(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }
}

impl BitOr for Aspects {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitOrAssign for Aspects {
    fn bitor_assign(&mut self, other: Self) {
        *self = *self | other;
    }
}

impl Predicate {
    /// The state that the predicate depends on. Most predicates also depend on which nodes are up, so
    /// a crash or restart counts as a change of every aspect.
    #[must_use]
    pub fn dependencies(&self) -> Aspects {
        match self {
            Self::Marker { .. } => Aspects::MARKERS,
            Self::LeaderElected | Self::Count(..) | Self::Plays(..) | Self::PlaysNot(..) => Aspects::ROLES,
            Self::LogsEqual | Self::Highest(..) | Self::OfNode(..) => Aspects::NUMBERS,
            Self::Not(inner) => inner.dependencies(),
            Self::All(parts) | Self::Any(parts) => {
                parts.iter().fold(Aspects::NOTHING, |union, part| union | part.dependencies())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn predicate_dependencies_are_the_union_of_its_parts() {
        let dependencies = |text: &str| Predicate::parse(text, &["truncated"]).unwrap().dependencies();
        assert_eq!(dependencies("count(leaders) > 1"), Aspects::ROLES);
        assert_eq!(dependencies("n1.role != leader and leader elected"), Aspects::ROLES);
        assert_eq!(dependencies("not n1.commit > 3"), Aspects::NUMBERS);
        assert_eq!(dependencies("truncated or logs equal"), Aspects::MARKERS | Aspects::NUMBERS);
        assert!(!dependencies("term > 3").intersects(dependencies("truncated")));
    }
}

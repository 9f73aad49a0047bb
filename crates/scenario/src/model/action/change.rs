//! Changes of the members of a cluster (§6), as an administrator wants them.

use crate::model::action::{Target, aimed};
use crate::text::names;
use whitewater_check::membership::Membership;

/// Who is to belong to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Change {
    /// These nodes vote from now on.
    Add(Target),
    /// These nodes receive the log from now on, and do not vote.
    Learn(Target),
    /// These nodes no longer belong to the cluster.
    Remove(Target),
    /// The first nodes leave, and the second ones vote in their place.
    Replace(Target, Target),
    /// Exactly these voters and learners, as bits.
    Set(u64, u64),
}

impl Change {
    /// The nodes that the change names or describes: those that leave or change their part, and those that take a place.
    #[must_use]
    pub fn targets(&self) -> Vec<Target> {
        match *self {
            Self::Add(target) | Self::Learn(target) | Self::Remove(target) => vec![target],
            Self::Replace(out, into) => vec![out, into],
            Self::Set(voters, learners) => vec![Target::Nodes(voters | learners)],
        }
    }

    /// The same change with other targets. `to` returns `None` if a target is gone; then so is the change.
    #[must_use]
    pub fn aimed_at(&self, to: impl Fn(Target) -> Option<Target>) -> Option<Self> {
        let set = |nodes: u64| match to(Target::Nodes(nodes)) {
            Some(Target::Nodes(nodes)) => nodes,
            _ => 0,
        };
        Some(match *self {
            Self::Add(target) => Self::Add(to(target)?),
            Self::Learn(target) => Self::Learn(to(target)?),
            Self::Remove(target) => Self::Remove(to(target)?),
            Self::Replace(out, into) => Self::Replace(to(out)?, to(into)?),
            Self::Set(voters, learners) => {
                Self::Set(Some(set(voters)).filter(|set| *set != 0)?, set(learners))
            }
        })
    }

    /// The members after this change, if they are these before it. Only named nodes count.
    #[must_use]
    pub fn of(&self, now: Membership) -> Membership {
        let named = |target: Target| if let Target::Nodes(nodes) = target { nodes } else { 0 };
        let (out, voters, learners) = match *self {
            Self::Add(target) => (0, named(target), 0),
            Self::Learn(target) => (0, 0, named(target)),
            Self::Remove(target) => (named(target), 0, 0),
            Self::Replace(out, into) => (named(out), named(into), 0),
            Self::Set(voters, learners) => (u64::MAX, voters, learners),
        };
        Membership {
            voters: now.voters & !out & !learners | voters,
            outgoing: 0,
            learners: now.learners & !out & !voters | learners,
        }
    }

    /// The change as part of a sentence: `add n4`.
    pub(crate) fn describe(&self) -> String {
        let whom = |target: &Target| aimed(*target, 0);
        let set = |nodes: &u64| format!("{{{}}}", names(*nodes).replace(' ', ", "));
        match self {
            Self::Add(target) => format!("add {}", whom(target)),
            Self::Learn(target) => format!("add {} as a learner", whom(target)),
            Self::Remove(target) => format!("remove {}", whom(target)),
            Self::Replace(out, into) => format!("replace {} with {}", whom(out), whom(into)),
            Self::Set(voters, 0) => format!("change the configuration to voters {}", set(voters)),
            Self::Set(voters, learners) => {
                format!("change the configuration to voters {}, learners {}", set(voters), set(learners))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_moves_nodes_between_the_voters_and_the_learners() {
        let now = Membership { voters: 0b00111, outgoing: 0, learners: 0b01000 };
        let nodes = |set| Target::Nodes(set);
        for (change, voters, learners) in [
            (Change::Add(nodes(0b11000)), 0b11111, 0),
            (Change::Learn(nodes(0b00001)), 0b00110, 0b01001),
            (Change::Remove(nodes(0b01001)), 0b00110, 0),
            (Change::Replace(nodes(0b00001), nodes(0b10000)), 0b10110, 0b01000),
            (Change::Set(0b00001, 0b00010), 0b00001, 0b00010),
        ] {
            assert_eq!(change.of(now), Membership { voters, outgoing: 0, learners }, "{change:?}");
        }
    }
}

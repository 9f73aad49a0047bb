//! Membership changes (§6) that an admin request can ask for.

use crate::model::action::{Target, describe_target};
use crate::text::node_names;
use whitewater_check::membership::Membership;

/// A requested change to the cluster's configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MembershipChange {
    /// Add these nodes as voters.
    Add(Target),
    /// Add these nodes as learners, which replicate the log but do not vote.
    Learn(Target),
    /// Remove these nodes from the configuration.
    Remove(Target),
    /// Remove the first target and add the second as voters.
    Replace(Target, Target),
    /// Set the configuration to exactly these voters and learners, as bitmasks.
    Set(u64, u64),
}

impl MembershipChange {
    /// The targets that the change removes, adds, promotes or demotes.
    #[must_use]
    pub fn targets(&self) -> Vec<Target> {
        match *self {
            Self::Add(target) | Self::Learn(target) | Self::Remove(target) => vec![target],
            Self::Replace(removed, added) => vec![removed, added],
            Self::Set(voters, learners) => vec![Target::Nodes(voters | learners)],
        }
    }

    /// Maps each target through `remap`. Returns `None` if `remap` drops a target that the change needs.
    #[must_use]
    pub fn map_targets(&self, remap: impl Fn(Target) -> Option<Target>) -> Option<Self> {
        let remap_set = |nodes: u64| match remap(Target::Nodes(nodes)) {
            Some(Target::Nodes(nodes)) => nodes,
            _ => 0,
        };
        Some(match *self {
            Self::Add(target) => Self::Add(remap(target)?),
            Self::Learn(target) => Self::Learn(remap(target)?),
            Self::Remove(target) => Self::Remove(remap(target)?),
            Self::Replace(removed, added) => Self::Replace(remap(removed)?, remap(added)?),
            Self::Set(voters, learners) => {
                Self::Set(Some(remap_set(voters)).filter(|mask| *mask != 0)?, remap_set(learners))
            }
        })
    }

    /// Returns the configuration after applying the change to `current`. Role targets are ignored.
    #[must_use]
    pub fn apply_to(&self, current: Membership) -> Membership {
        let named_nodes = |target: Target| if let Target::Nodes(nodes) = target { nodes } else { 0 };
        let (removed, voters, learners) = match *self {
            Self::Add(target) => (0, named_nodes(target), 0),
            Self::Learn(target) => (0, 0, named_nodes(target)),
            Self::Remove(target) => (named_nodes(target), 0, 0),
            Self::Replace(removed, added) => (named_nodes(removed), named_nodes(added), 0),
            Self::Set(voters, learners) => (u64::MAX, voters, learners),
        };
        Membership {
            voters: current.voters & !removed & !learners | voters,
            outgoing: 0,
            learners: current.learners & !removed & !voters | learners,
        }
    }

    /// Describes the change as a verb phrase, such as `add n4`.
    pub(crate) fn describe(&self) -> String {
        let describe = |target: &Target| describe_target(*target, 0);
        let format_set = |nodes: &u64| format!("{{{}}}", node_names(*nodes).replace(' ', ", "));
        match self {
            Self::Add(target) => format!("add {}", describe(target)),
            Self::Learn(target) => format!("add {} as a learner", describe(target)),
            Self::Remove(target) => format!("remove {}", describe(target)),
            Self::Replace(removed, added) => {
                format!("replace {} with {}", describe(removed), describe(added))
            }
            Self::Set(voters, 0) => format!("change the configuration to voters {}", format_set(voters)),
            Self::Set(voters, learners) => {
                format!(
                    "change the configuration to voters {}, learners {}",
                    format_set(voters),
                    format_set(learners)
                )
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn apply_to_updates_voters_and_learners() {
        let current = Membership { voters: 0b00111, outgoing: 0, learners: 0b01000 };
        let nodes = |mask| Target::Nodes(mask);
        for (change, voters, learners) in [
            (MembershipChange::Add(nodes(0b11000)), 0b11111, 0),
            (MembershipChange::Learn(nodes(0b00001)), 0b00110, 0b01001),
            (MembershipChange::Remove(nodes(0b01001)), 0b00110, 0),
            (MembershipChange::Replace(nodes(0b00001), nodes(0b10000)), 0b10110, 0b01000),
            (MembershipChange::Set(0b00001, 0b00010), 0b00001, 0b00010),
        ] {
            assert_eq!(change.apply_to(current), Membership { voters, outgoing: 0, learners }, "{change:?}");
        }
    }
}

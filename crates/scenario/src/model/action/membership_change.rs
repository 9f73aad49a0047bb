//! Membership changes (§6) that an admin request can ask for.

use crate::model::action::Target;
use crate::model::action::node_names::{NodeNames, TargetField};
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
    /// The nodes that the membership change removes, adds, promotes or demotes.
    #[must_use]
    pub fn targets(&self) -> Vec<Target> {
        match *self {
            Self::Add(target) | Self::Learn(target) | Self::Remove(target) => vec![target],
            Self::Replace(removed_target, added_target) => vec![removed_target, added_target],
            Self::Set(voters, learners) => vec![Target::Nodes(voters | learners)],
        }
    }

    /// Replaces each target of the membership change with the result of `remap`. Returns `None` if
    /// `remap` returns `None` for a required target. Only the learners of `Set` are optional.
    #[must_use]
    pub fn map_targets(&self, remap: impl Fn(Target) -> Option<Target>) -> Option<Self> {
        let remap_node_mask = |node_mask: u64| match remap(Target::Nodes(node_mask)) {
            Some(Target::Nodes(node_mask)) => node_mask,
            _ => 0,
        };
        Some(match *self {
            Self::Add(target) => Self::Add(remap(target)?),
            Self::Learn(target) => Self::Learn(remap(target)?),
            Self::Remove(target) => Self::Remove(remap(target)?),
            Self::Replace(removed_target, added_target) => {
                Self::Replace(remap(removed_target)?, remap(added_target)?)
            }
            Self::Set(voters, learners) => {
                Self::Set(Some(remap_node_mask(voters)).filter(|mask| *mask != 0)?, remap_node_mask(learners))
            }
        })
    }

    /// Returns the configuration that results from applying the membership change to `current_members`. Targets
    /// that are given by role, such as the leader, are ignored.
    #[must_use]
    pub fn apply_to(&self, current_members: Membership) -> Membership {
        let node_mask_of = |target: Target| if let Target::Nodes(nodes) = target { nodes } else { 0 };
        let (removed_nodes, voters, learners) = match *self {
            Self::Add(target) => (0, node_mask_of(target), 0),
            Self::Learn(target) => (0, 0, node_mask_of(target)),
            Self::Remove(target) => (node_mask_of(target), 0, 0),
            Self::Replace(removed_target, added_target) => {
                (node_mask_of(removed_target), node_mask_of(added_target), 0)
            }
            Self::Set(voters, learners) => (u64::MAX, voters, learners),
        };
        Membership {
            voters: current_members.voters & !removed_nodes & !learners | voters,
            outgoing: 0,
            learners: current_members.learners & !removed_nodes & !voters | learners,
        }
    }

    /// Describes the membership change as a verb phrase, such as `add n4`.
    pub(crate) fn describe(&self, names: &NodeNames) -> String {
        let target_name = |target: &Target| names.label(TargetField::Node, *target, 0);
        let format_node_set = |node_mask: &u64| format!("{{{}}}", node_names(*node_mask).replace(' ', ", "));
        match self {
            Self::Add(target) => format!("add {}", target_name(target)),
            Self::Learn(target) => format!("add {} as a learner", target_name(target)),
            Self::Remove(target) => format!("remove {}", target_name(target)),
            Self::Replace(removed_target, added_target) => {
                format!(
                    "replace {} with {}",
                    target_name(removed_target),
                    names.label(TargetField::With, *added_target, 0)
                )
            }
            Self::Set(voters, 0) => format!("change the configuration to voters {}", format_node_set(voters)),
            Self::Set(voters, learners) => {
                format!(
                    "change the configuration to voters {}, learners {}",
                    format_node_set(voters),
                    format_node_set(learners)
                )
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn membership_change_updates_voters_and_learners() {
        let current_members = Membership { voters: 0b00111, outgoing: 0, learners: 0b01000 };
        let nodes_target = |mask| Target::Nodes(mask);
        for (membership_change, voters, learners) in [
            (MembershipChange::Add(nodes_target(0b11000)), 0b11111, 0),
            (MembershipChange::Learn(nodes_target(0b00001)), 0b00110, 0b01001),
            (MembershipChange::Remove(nodes_target(0b01001)), 0b00110, 0),
            (MembershipChange::Replace(nodes_target(0b00001), nodes_target(0b10000)), 0b10110, 0b01000),
            (MembershipChange::Set(0b00001, 0b00010), 0b00001, 0b00010),
        ] {
            assert_eq!(
                membership_change.apply_to(current_members),
                Membership { voters, outgoing: 0, learners },
                "{membership_change:?}"
            );
        }
    }
}

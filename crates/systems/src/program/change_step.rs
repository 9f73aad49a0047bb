//! Splits a membership change into changes of one node, for a program that declares `change_steps`.

use crate::program::convert::encode_node;
use crate::program::protocol::{ChangeStep, StepKind};
use whitewater_check::membership::Membership;
use whitewater_check::types::NodeId;
use whitewater_scenario::text::nodes_in_mask;

/// The next change on the way from `current` to `target`. Additions come first, so that voters always remain.
/// `leader` comes last, because it cannot continue the change once it is no voter.
pub(super) fn next_step(current: Membership, target: Membership, leader: NodeId) -> Option<ChangeStep> {
    let members = current.voters | current.learners;
    let steps = [
        (StepKind::AddLearner, target.learners & !members),
        (StepKind::Promote, target.voters & current.learners),
        (StepKind::AddVoter, target.voters & !members),
        (StepKind::Demote, target.learners & current.voters),
        (StepKind::Remove, members & !target.all_nodes()),
    ];
    let all_steps =
        steps.into_iter().flat_map(|(kind, mask)| nodes_in_mask(mask).map(move |node| (kind, node)));
    let (kind, node) =
        all_steps.min_by_key(|(_, node)| *node == leader && current.voters & node.bit() != 0)?;
    Some(ChangeStep { kind, node: encode_node(node) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_add_before_they_remove_and_change_the_leader_last() {
        let mut current = Membership { voters: 0b111, outgoing: 0, learners: 0b11_000 };
        let target = Membership { voters: 0b0_101_000, outgoing: 0, learners: 0b1_000_001 };
        let mut steps = Vec::new();
        while let Some(ChangeStep { kind, node }) = next_step(current, target, NodeId(0)) {
            let bit = NodeId(node - 1).bit();
            current.voters = current.voters & !bit | target.voters & bit;
            current.learners = current.learners & !bit | target.learners & bit;
            steps.push(format!("{kind:?} {node}"));
        }
        assert_eq!(
            steps.join(", "),
            "AddLearner 7, Promote 4, AddVoter 6, Remove 2, Remove 3, Remove 5, Demote 1"
        );
    }
}

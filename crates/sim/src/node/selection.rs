//! Random choices among nodes.

use whitewater_check::types::NodeId;
use whitewater_scenario::draws::Key;
use whitewater_scenario::plan::Target;

/// Selects `count` random nodes from the bitmask `eligible_nodes`. Each node gets an independent random
/// number, and the nodes with the lowest numbers are selected.
pub(crate) fn pick_random_nodes(eligible_nodes: u64, count: u8, key: Key) -> u64 {
    let mut selected_nodes = eligible_nodes;
    // Each random number depends on the node's ID, so adding or removing one eligible node does not
    // change the order of the others.
    for _ in usize::from(count)..eligible_nodes.count_ones() as usize {
        let nodes = (0..NodeId::MAX as u8).map(NodeId).filter(|node| selected_nodes & node.bit() != 0);
        let Some(excluded_node) = nodes.max_by_key(|node| key.draw(u64::from(node.0))) else { break };
        selected_nodes &= !excluded_node.bit();
    }
    if count == 0 { 0 } else { selected_nodes }
}

/// Narrow targets choose first, so that `random` never takes the node that `leader` needs.
pub(crate) fn turn_of(target: Target) -> u8 {
    match target {
        Target::Nodes(_) => 0,
        Target::Leader | Target::Follower | Target::Candidate | Target::Crashed => 1,
        Target::Member | Target::Outsider | Target::Learner => 2,
        Target::Random => 3,
        Target::Minority | Target::Majority => 4,
        Target::All => 5,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::draws::KeyPurpose;

    #[test]
    fn random_node_selection_picks_the_requested_number_of_eligible_nodes() {
        let mut ever_selected_mask = 0;
        for seed in 0..200 {
            let selected_nodes = pick_random_nodes(0b11011, 2, Key::new(seed, KeyPurpose::Nemesis, 0));
            assert_eq!((selected_nodes.count_ones(), selected_nodes & !0b11011), (2, 0));
            ever_selected_mask |= selected_nodes;
        }
        assert_eq!(ever_selected_mask, 0b11011);
        let key = Key::new(1, KeyPurpose::Nemesis, 0);
        assert_eq!(
            (pick_random_nodes(0b1, 3, key), pick_random_nodes(0b1, 0, key), pick_random_nodes(0, 1, key)),
            (0b1, 0, 0)
        );
    }
}

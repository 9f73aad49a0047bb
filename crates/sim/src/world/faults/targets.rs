//! Resolves an action's target, such as `leader`, to concrete nodes at the time the action runs.

use crate::environment::Environment;
use crate::node::process::{Process, running_nodes};
use crate::replica::System;
use crate::world::World;
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::draws::Key;
use whitewater_scenario::plan::Target;

impl<S: System> World<S> {
    /// Returns a bitmask of the live nodes that `target` selects, or `None` if it selects no live node.
    pub(crate) fn select_live_nodes(&self, target: Target, key: Key) -> Option<u64> {
        let nodes = self.select_nodes(target, key)? & self.live_nodes();
        (nodes != 0).then_some(nodes)
    }

    /// Returns a bitmask of the nodes that `target` currently selects, or `None` if it selects no node.
    pub(crate) fn select_nodes(&self, target: Target, key: Key) -> Option<u64> {
        let (eligible_nodes, count) = self.matching_nodes_and_count(target);
        let selected_nodes = pick_random_nodes(eligible_nodes, count, key);
        (selected_nodes != 0).then_some(selected_nodes)
    }

    /// Returns a bitmask of the nodes that match `target`, and the number of those nodes to select.
    pub(crate) fn matching_nodes_and_count(&self, target: Target) -> (u64, u8) {
        let node_count = self.plan.nodes;
        let all_nodes = self.nodes().fold(0, |mask, node| mask | node.bit());
        let members = self.current_members();
        // Minority and majority sizes count voters only, not learners or non-members.
        let voter_count = members.voters.count_ones() as u8;
        let majority_size = voter_count / 2 + 1;
        match target {
            Target::Leader => (self.leader().map_or(0, NodeId::bit), 1),
            Target::Follower => (self.live_nodes_in_role(Role::Follower) & members.voters, 1),
            Target::Candidate => (self.live_nodes_in_role(Role::Candidate), 1),
            Target::Random => (self.live_nodes(), 1),
            Target::Minority => (members.voters, voter_count.saturating_sub(majority_size)),
            Target::Majority => (members.voters, majority_size),
            Target::Crashed => (all_nodes & !self.live_nodes(), node_count),
            Target::All => (all_nodes, node_count),
            Target::Nodes(mask) => (mask & all_nodes, node_count),
            Target::Member => (members.voters, 1),
            Target::Outsider => (all_nodes & !members.all_nodes(), 1),
            Target::Learner => (members.learners, 1),
        }
    }

    /// The live leader of the highest term.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        let Environment { observations, processes, .. } = &self.environment;
        let is_leader = |(observation, process): &(&Observation, &Process)| {
            process.is_up && observation.role == Role::Leader
        };
        let leaders = observations
            .iter()
            .zip(processes)
            .zip((0..).map(NodeId))
            .filter(|(node_state, _)| is_leader(node_state));
        // A deposed leader may not know of its successor yet, so several nodes can claim the role.
        leaders.max_by_key(|((observation, _), _)| observation.term).map(|(_, node)| node)
    }

    /// Returns a bitmask of the nodes that are up.
    pub(crate) fn live_nodes(&self) -> u64 {
        running_nodes(&self.environment.processes)
    }

    fn live_nodes_in_role(&self, role: Role) -> u64 {
        self.live_nodes() & self.nodes_where(|node| self.environment.observations[node.slot()].role == role)
    }

    /// Returns a bitmask of the nodes for which `predicate` returns true.
    pub(crate) fn nodes_where(&self, predicate: impl Fn(NodeId) -> bool) -> u64 {
        self.nodes().filter(|&node| predicate(node)).fold(0, |mask, node| mask | node.bit())
    }
}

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

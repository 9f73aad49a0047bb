//! Resolves an action's target, such as `leader`, to concrete nodes at the time the action runs.

use crate::node::selection::pick_random_nodes;
use crate::replica::System;
use crate::world::World;
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_scenario::draws::Key;
use whitewater_scenario::plan::Target;

impl<S: System> World<S> {
    /// Returns a bitmask of the live nodes that `target` selects, or `None` if it selects no live node.
    pub(crate) fn select_live_nodes(&self, target: Target, key: Key) -> Option<u64> {
        let nodes = self.select_nodes(target, key)? & self.view().live_nodes();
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
        let members = self.view().current_members();
        // Minority and majority sizes count voters only, not learners or non-members.
        let voter_count = members.voters.count_ones() as u8;
        let majority_size = voter_count / 2 + 1;
        match target {
            Target::Leader => (self.view().leader().map_or(0, NodeId::bit), 1),
            Target::Follower => (self.live_nodes_in_role(Role::Follower) & members.voters, 1),
            Target::Candidate => (self.live_nodes_in_role(Role::Candidate), 1),
            Target::Random => (self.view().live_nodes(), 1),
            Target::Minority => (members.voters, voter_count.saturating_sub(majority_size)),
            Target::Majority => (members.voters, majority_size),
            Target::Crashed => (all_nodes & !self.view().live_nodes(), node_count),
            Target::All => (all_nodes, node_count),
            Target::Nodes(mask) => (mask & all_nodes, node_count),
            Target::Member => (members.voters, 1),
            Target::Outsider => (all_nodes & !members.all_nodes(), 1),
            Target::Learner => (members.learners, 1),
        }
    }

    fn live_nodes_in_role(&self, role: Role) -> u64 {
        self.view().live_nodes()
            & self.view().nodes_where(|node| self.environment.observations[node.slot()].role == role)
    }
}

//! Resolves an action's target, such as `leader`, to nodes at the time the action is due.

use crate::environment::Environment;
use crate::node::process::{Process, running_nodes};
use crate::replica::System;
use crate::world::World;
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::draws::Key;
use whitewater_scenario::plan::Target;

impl<S: System> World<S> {
    /// Bitmask of the live nodes that `target` selects; `None` if there are none.
    pub(crate) fn select_live_nodes(&self, target: Target, key: Key) -> Option<u64> {
        let nodes = self.select_nodes(target, key)? & self.live_nodes();
        (nodes != 0).then_some(nodes)
    }

    /// Bitmask of the nodes that `target` selects now; `None` if there are none.
    pub(crate) fn select_nodes(&self, target: Target, key: Key) -> Option<u64> {
        let (candidates, count) = self.candidates_for(target);
        let set = draw_nodes(candidates, count, key);
        (set != 0).then_some(set)
    }

    /// Bitmask of the candidate nodes for `target`, and how many of them to select.
    pub(crate) fn candidates_for(&self, target: Target) -> (u64, u8) {
        let nodes = self.plan.nodes;
        let all_nodes = self.nodes().fold(0, |set, node| set | node.bit());
        let members = self.current_members();
        // Quorums are counted over voters only, so learners and non-members do not affect these sizes.
        let voters = members.voters.count_ones() as u8;
        let majority = voters / 2 + 1;
        match target {
            Target::Leader => (self.leader().map_or(0, NodeId::bit), 1),
            Target::Follower => (self.in_role(Role::Follower) & members.voters, 1),
            Target::Candidate => (self.in_role(Role::Candidate), 1),
            Target::Random => (self.live_nodes(), 1),
            Target::Minority => (members.voters, voters.saturating_sub(majority)),
            Target::Majority => (members.voters, majority),
            Target::Crashed => (all_nodes & !self.live_nodes(), nodes),
            Target::All => (all_nodes, nodes),
            Target::Nodes(set) => (set & all_nodes, nodes),
            Target::Member => (members.voters, 1),
            Target::Outsider => (all_nodes & !members.all_nodes(), 1),
            Target::Learner => (members.learners, 1),
        }
    }

    /// The live leader of the highest term.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        let Environment { observations, processes, .. } = &self.environment;
        let is_leader = |(observation, process): &(&Observation, &Process)| {
            process.up && observation.role == Role::Leader
        };
        let leaders =
            observations.iter().zip(processes).zip((0..).map(NodeId)).filter(|(state, _)| is_leader(state));
        // A deposed leader may not know of its successor yet, so several nodes can claim the role.
        leaders.max_by_key(|((observation, _), _)| observation.term).map(|(_, node)| node)
    }

    /// The live nodes, as bits.
    pub(crate) fn live_nodes(&self) -> u64 {
        running_nodes(&self.environment.processes)
    }

    fn in_role(&self, role: Role) -> u64 {
        self.live_nodes() & self.node_set(|node| self.environment.observations[node.slot()].role == role)
    }

    /// The nodes for which `predicate` returns true, as bits.
    pub(crate) fn node_set(&self, predicate: impl Fn(NodeId) -> bool) -> u64 {
        self.nodes().filter(|&node| predicate(node)).fold(0, |set, node| set | node.bit())
    }
}

/// Selects `count` random nodes from `candidates`: those with the lowest of independent per-node draws.
pub(crate) fn draw_nodes(candidates: u64, count: u8, key: Key) -> u64 {
    let mut remaining = candidates;
    // Draws are keyed by node, so one more or fewer candidate does not reshuffle the others.
    for _ in usize::from(count)..candidates.count_ones() as usize {
        let nodes = (0..NodeId::MAX as u8).map(NodeId).filter(|node| remaining & node.bit() != 0);
        let Some(excluded) = nodes.max_by_key(|node| key.draw(u64::from(node.0))) else { break };
        remaining &= !excluded.bit();
    }
    if count == 0 { 0 } else { remaining }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::draws::Purpose;

    #[test]
    fn draw_nodes_returns_requested_count_and_covers_all_candidates() {
        let mut reached = 0;
        for seed in 0..200 {
            let set = draw_nodes(0b11011, 2, Key::new(seed, Purpose::Nemesis, 0));
            assert_eq!((set.count_ones(), set & !0b11011), (2, 0));
            reached |= set;
        }
        assert_eq!(reached, 0b11011);
        let key = Key::new(1, Purpose::Nemesis, 0);
        assert_eq!((draw_nodes(0b1, 3, key), draw_nodes(0b1, 0, key), draw_nodes(0, 1, key)), (0b1, 0, 0));
    }
}

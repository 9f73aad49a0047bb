//! Targets: finds the nodes that an act is about, at the time when it is due.

use crate::environment::Environment;
use crate::node::process::{Process, live};
use crate::replica::System;
use crate::world::World;
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::chance::Key;
use whitewater_scenario::plan::Target;

impl<S: System> World<S> {
    /// The live nodes among those that a target means; `None` if there are none.
    pub(crate) fn pick_live(&self, target: Target, luck: Key) -> Option<u64> {
        let nodes = self.pick(target, luck)? & self.live();
        (nodes != 0).then_some(nodes)
    }

    /// The nodes that a target means now, as bits; `None` if there are none.
    pub(crate) fn pick(&self, target: Target, luck: Key) -> Option<u64> {
        let (from, count) = self.choice(target);
        let set = draw_some(from, count, luck);
        (set != 0).then_some(set)
    }

    /// The nodes that a target may mean now, as bits, and how many of them it means.
    pub(crate) fn choice(&self, target: Target) -> (u64, u8) {
        let nodes = self.plan.nodes;
        let everybody = self.nodes().fold(0, |set, node| set | node.bit());
        let members = self.members();
        let voters = members.voters.count_ones() as u8;
        let majority = voters / 2 + 1;
        match target {
            Target::Leader => (self.leader().map_or(0, NodeId::bit), 1),
            Target::Follower => (self.in_role(Role::Follower) & members.voters, 1),
            Target::Candidate => (self.in_role(Role::Candidate), 1),
            Target::Random => (self.live(), 1),
            Target::Minority => (members.voters, voters.saturating_sub(majority)),
            Target::Majority => (members.voters, majority),
            Target::Crashed => (everybody & !self.live(), nodes),
            Target::All => (everybody, nodes),
            Target::Nodes(set) => (set & everybody, nodes),
            Target::Member => (members.voters, 1),
            Target::Outsider => (everybody & !members.everybody(), 1),
            Target::Learner => (members.learners, 1),
        }
    }

    /// The live leader of the highest term.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        let Environment { looks, processes, .. } = &self.environment;
        let leads = |(look, process): &(&Observation, &Process)| process.up && look.role == Role::Leader;
        let led = looks.iter().zip(processes).zip((0..).map(NodeId)).filter(|(both, _)| leads(both));
        led.max_by_key(|((look, _), _)| look.term).map(|(_, node)| node)
    }

    /// The live nodes, as bits.
    pub(crate) fn live(&self) -> u64 {
        live(&self.environment.processes)
    }

    fn in_role(&self, role: Role) -> u64 {
        self.live() & self.node_set(|node| self.environment.looks[node.slot()].role == role)
    }

    /// The nodes for which `member` returns true, as bits.
    pub(crate) fn node_set(&self, member: impl Fn(NodeId) -> bool) -> u64 {
        self.nodes().filter(|&node| member(node)).fold(0, |set, node| set | node.bit())
    }
}

/// Draws `count` of the nodes in `from`. Each node's draw has an address of its own, and the nodes with the lowest
/// draws are taken.
pub(crate) fn draw_some(from: u64, count: u8, luck: Key) -> u64 {
    let mut left = from;
    for _ in usize::from(count)..from.count_ones() as usize {
        let highest = (0..NodeId::MAX as u8).map(NodeId).filter(|node| left & node.bit() != 0);
        let Some(out) = highest.max_by_key(|node| luck.draw(u64::from(node.0))) else { break };
        left &= !out.bit();
    }
    if count == 0 { 0 } else { left }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::chance::Purpose;

    #[test]
    fn drawn_sets_have_the_size_asked_for_and_reach_every_node() {
        let mut reached = 0;
        for seed in 0..200 {
            let set = draw_some(0b11011, 2, Key::new(seed, Purpose::Nemesis, 0));
            assert_eq!((set.count_ones(), set & !0b11011), (2, 0));
            reached |= set;
        }
        assert_eq!(reached, 0b11011);
        let luck = Key::new(1, Purpose::Nemesis, 0);
        assert_eq!((draw_some(0b1, 3, luck), draw_some(0b1, 0, luck), draw_some(0, 1, luck)), (0b1, 0, 0));
    }
}

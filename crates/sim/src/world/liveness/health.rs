//! The simulator's view of a recovering cluster: which nodes are healthy, which are connected, and
//! whether they contain a quorum.

use crate::net::intercept::BlockingCriteria;
use crate::node::disk::DiskCondition;
use crate::replica::System;
use crate::world::World;
use crate::world::liveness::quorum::connected_quorum;
use whitewater_check::types::NodeId;
use whitewater_scenario::text::nodes_in_mask;

/// Formats a set of nodes: `n1` for one, `{n1, n2}` for several.
pub(super) fn node_list(nodes: u64) -> String {
    let names = nodes_in_mask(nodes).map(|node| node.to_string()).collect::<Vec<_>>().join(", ");
    if nodes.is_power_of_two() { names } else { format!("{{{names}}}") }
}

impl<S: System> World<S> {
    /// The injected fault that keeps a node from working, as text to follow its name. A node that has halted
    /// of its own accord has none.
    pub(crate) fn fault_of(&self, node: NodeId) -> Option<&'static str> {
        let process = &self.environment.processes[node.slot()];
        let is_kept_down = self.recovery.is_some_and(|recovery| recovery.kept_down & node.bit() != 0);
        Some(match process.disk.condition {
            // Being down counts only if the simulator caused it. Otherwise a node could excuse a stall by
            // halting.
            _ if !process.up && process.disk.damaged => "has a damaged disk",
            _ if !process.up && is_kept_down => "is down",
            _ if process.paused => "is paused",
            _ if process.disk.stalled => "has a stalled disk",
            DiskCondition::Full => "has a full disk",
            DiskCondition::Failing => "has a failing disk",
            DiskCondition::Healthy => return None,
        })
    }

    /// The nodes without an injected fault.
    pub(crate) fn healthy_nodes(&self) -> u64 {
        self.node_set(|node| self.fault_of(node).is_none())
    }

    /// Describes the faults of nodes, and of the links between healthy nodes.
    pub(crate) fn remaining_faults(&self) -> Vec<String> {
        let healthy = self.healthy_nodes();
        let node_faults = self.nodes().filter_map(|node| Some(format!("{node} {}", self.fault_of(node)?)));
        let (mut faults, criteria): (Vec<_>, _) = (node_faults.collect(), self.blocking_criteria());
        for from in nodes_in_mask(healthy) {
            let blocked = healthy & self.node_set(|to| !self.reaches(from, to, criteria));
            let slow = self.node_set(|to| self.is_slow(from, to));
            for (nodes, cause) in [(blocked & !slow, ""), (blocked & slow, " by a long delay")] {
                if nodes != 0 {
                    faults.push(format!("messages from {from} to {} are blocked{cause}", node_list(nodes)));
                }
            }
        }
        faults
    }

    /// Raft guarantees progress only if a round trip is shorter than the election timeout (§5.6).
    fn blocking_criteria(&self) -> BlockingCriteria {
        BlockingCriteria {
            max_round_trip: self.plan.timing.election_timeout_min,
            include_votes: true,
            predicted: false,
        }
    }

    /// Returns true if messages from one node to another are delayed for so long that they count as blocked.
    fn is_slow(&self, from: NodeId, to: NodeId) -> bool {
        self.environment.interceptor.long_delay(from, to, self.blocking_criteria()).is_some()
    }

    fn reaches(&self, from: NodeId, to: NodeId, criteria: BlockingCriteria) -> bool {
        let environment = &self.environment;
        from == to
            || !environment.network.is_cut(from, to) && !environment.interceptor.severs(from, to, criteria)
    }

    /// Returns true if at least some messages pass between two nodes in each direction, however late.
    pub(crate) fn can_exchange_messages(&self, a: NodeId, b: NodeId) -> bool {
        let interceptor = &self.environment.interceptor;
        self.environment.network.are_connected(a, b) && !interceptor.blocks(a, b) && !interceptor.blocks(b, a)
    }

    /// `leader`, and the nodes whose links to it carry entries and their acknowledgements.
    pub(crate) fn linked_to(&self, leader: NodeId) -> u64 {
        // An established leader needs no votes, so blocked vote messages do not matter here.
        let criteria = BlockingCriteria { include_votes: false, ..self.blocking_criteria() };
        let severed = |a, b| self.environment.interceptor.severs(a, b, criteria);
        let linked = self.node_set(|node| {
            self.environment.network.are_connected(leader, node)
                && !severed(leader, node)
                && !severed(node, leader)
        });
        linked | leader.bit()
    }

    /// Returns true if `leader` is linked to enough of `nodes` to commit.
    pub(crate) fn can_commit_with(&self, leader: NodeId, nodes: u64) -> bool {
        let needed = self.configurations_of(leader).unwrap_or([self.membership.committed.members(); 2]);
        needed.iter().all(|members| self.membership.sizes.commits(*members, nodes & self.linked_to(leader)))
    }

    /// The largest fully connected subset of `nodes` that can elect a leader and commit; empty if none can.
    pub(crate) fn quorum_among(&self, nodes: u64) -> u64 {
        self.quorum_under(self.blocking_criteria(), nodes)
    }

    /// Returns true if `nodes` would still contain a quorum once they send votes and entries to each other.
    pub(crate) fn would_have_quorum(&self, nodes: u64) -> bool {
        self.quorum_under(BlockingCriteria { predicted: true, ..self.blocking_criteria() }, nodes) != 0
    }

    fn quorum_under(&self, criteria: BlockingCriteria, nodes: u64) -> u64 {
        let connected = |a, b| self.reaches(a, b, criteria) && self.reaches(b, a, criteria);
        let sizes = &self.membership.sizes;
        // With a fixed configuration, the most up-to-date node of any quorum can win its votes.
        if self.membership.initial_members.is_none() {
            return connected_quorum(&[self.membership.committed.members()], sizes, nodes, connected);
        }
        // Otherwise each candidate has its own configuration, and needs voters that accept its log
        // (§5.4.1).
        let quorums = nodes_in_mask(nodes).filter_map(|candidate| {
            let voters = nodes
                & self.eligible_voters_for(candidate)
                & self.node_set(|node| connected(candidate, node));
            let quorum = connected_quorum(&self.configurations_of(candidate)?, sizes, voters, connected);
            (quorum != 0).then_some(quorum | candidate.bit())
        });
        quorums.max_by_key(|quorum| quorum.count_ones()).unwrap_or(0)
    }
}

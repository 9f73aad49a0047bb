//! The simulator's view of a recovering cluster: which nodes are healthy, which are connected, and
//! whether they contain a quorum.

use crate::net::intercept::LinkBlockingCriteria;
use crate::node::disk::DiskCondition;
use crate::view::ClusterView;
use crate::view::quorum::find_connected_quorum;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::text::nodes_in_mask;

/// Formats a bitmask of nodes: `n1` for one node, `{n1, n2}` for several.
pub(crate) fn format_node_set(nodes: u64) -> String {
    let names = nodes_in_mask(nodes).map(|node| node.to_string()).collect::<Vec<_>>().join(", ");
    if nodes.is_power_of_two() { names } else { format!("{{{names}}}") }
}

impl ClusterView<'_> {
    /// Describes the injected fault that keeps `node` from working, as a phrase such as "is paused".
    /// Returns `None` if there is no such fault, even if the node has halted by itself.
    #[inline]
    pub(crate) fn describe_node_fault(&self, node: NodeId) -> Option<&'static str> {
        self.describe_lost_state(node).or_else(|| self.describe_process_fault(node))
    }

    /// Like [`Self::describe_node_fault`], but ignores any loss of state.
    #[inline]
    pub(crate) fn describe_process_fault(&self, node: NodeId) -> Option<&'static str> {
        let process = &self.environment.processes[node.slot()];
        let is_kept_down = self.recovery.is_some_and(|recovery| recovery.kept_down_nodes & node.bit() != 0);
        Some(match process.disk.condition {
            // A stopped node counts as faulty only if the simulator stopped it. Otherwise a buggy node
            // could avoid a liveness violation by halting.
            _ if !process.is_up && process.disk.is_corrupted => "has a damaged disk",
            _ if !process.is_up && is_kept_down => "is down",
            _ if !process.is_up
                && process.disk.last_index() == 0
                && self.disk_wipes.iter().any(|wipe| wipe.node == node) =>
            {
                "has halted after a wipe"
            }
            _ if process.is_paused => "is paused",
            _ if process.disk.is_stalled => "has a stalled disk",
            DiskCondition::Full => "has a full disk",
            DiskCondition::Failing => "has a failing disk",
            DiskCondition::Healthy => return None,
        })
    }

    /// Returns a bitmask of the nodes that no injected fault affects.
    pub(crate) fn healthy_nodes(&self) -> u64 {
        self.nodes_where(|node| self.describe_node_fault(node).is_none())
    }

    /// Describes each injected fault that is still active on a node or on a link between healthy nodes.
    pub(crate) fn describe_remaining_faults(&self) -> Vec<String> {
        let healthy_nodes = self.healthy_nodes();
        let node_faults =
            self.nodes().filter_map(|node| Some(format!("{node} {}", self.describe_node_fault(node)?)));
        let (mut faults, criteria): (Vec<_>, _) = (node_faults.collect(), self.link_blocking_criteria());
        for from in nodes_in_mask(healthy_nodes) {
            let blocked_peers = healthy_nodes & self.nodes_where(|to| !self.can_reach(from, to, criteria));
            let slow_peers = self.nodes_where(|to| self.is_link_too_slow(from, to));
            for (nodes, cause_text) in
                [(blocked_peers & !slow_peers, ""), (blocked_peers & slow_peers, " by a long delay")]
            {
                if nodes != 0 {
                    faults.push(format!(
                        "messages from {from} to {} are blocked{cause_text}",
                        format_node_set(nodes)
                    ));
                }
            }
        }
        faults
    }

    /// The criteria for treating a link as blocked. A delay blocks it if every election would time out before a reply (§5.6).
    fn link_blocking_criteria(&self) -> LinkBlockingCriteria<'_> {
        let mut max_round_trip = self.plan.timing.election_timeout_max;
        // Only if every clock is slow does any leader have more time. This runs often, and matters only with scripted faults.
        if !self.environment.interceptor.is_idle() {
            let timeouts = self.nodes().map(|node| self.on_clock_of(node, max_round_trip));
            max_round_trip = timeouts.min().unwrap_or(0).max(max_round_trip);
        }
        LinkBlockingCriteria {
            max_round_trip,
            is_ordered: self.environment.connections.are_enabled(),
            include_votes: true,
            states: &self.environment.observations,
            block_before_first_match: false,
        }
    }

    /// A mean round trip with its fsync, on the slowest link that a standing `delay` does not block.
    pub(crate) fn round_trip(&self) -> Nanos {
        let (interceptor, mean) = (&self.environment.interceptor, self.environment.mean_round_trip());
        if interceptor.is_idle() {
            return mean;
        }
        let criteria =
            LinkBlockingCriteria { block_before_first_match: true, ..self.link_blocking_criteria() };
        let delay = |from, to| interceptor.round_trip_delay(from, to, criteria);
        let delays =
            self.nodes().flat_map(|a| (0..a.0).map(NodeId).map(move |b| delay(a, b).max(delay(b, a))));
        mean + delays.filter(|delay| *delay < criteria.max_round_trip).max().unwrap_or(0)
    }

    /// Returns true if messages from one node to another are delayed for so long that they count as blocked.
    pub(crate) fn is_link_too_slow(&self, from: NodeId, to: NodeId) -> bool {
        self.environment.interceptor.has_excessive_delay(from, to, self.link_blocking_criteria())
    }

    fn can_reach(&self, from: NodeId, to: NodeId, criteria: LinkBlockingCriteria<'_>) -> bool {
        let environment = &self.environment;
        from == to
            || !environment.network.is_cut(from, to)
                && !environment.interceptor.makes_link_unusable(from, to, criteria)
    }

    /// Returns true if the messages that Raft needs pass between two nodes in each direction, however late.
    pub(crate) fn are_connected_despite_delays(&self, a: NodeId, b: NodeId) -> bool {
        let criteria = LinkBlockingCriteria { max_round_trip: Nanos::MAX, ..self.link_blocking_criteria() };
        self.can_reach(a, b, criteria) && self.can_reach(b, a, criteria)
    }

    /// Returns true if at least some messages pass between two nodes in each direction, however late.
    pub(crate) fn can_exchange_messages(&self, a: NodeId, b: NodeId) -> bool {
        self.can_send_any_message(a, b) && self.can_send_any_message(b, a)
    }

    pub(crate) fn can_send_any_message(&self, from: NodeId, to: NodeId) -> bool {
        !self.environment.network.is_cut(from, to)
            && !self.environment.interceptor.blocks_all_messages(from, to)
    }

    /// Returns a bitmask of `leader` and the nodes that can receive its entries and acknowledge them.
    pub(crate) fn nodes_connected_to_leader(&self, leader: NodeId) -> u64 {
        // An established leader needs no votes, so blocked vote messages do not matter here.
        let criteria = LinkBlockingCriteria { include_votes: false, ..self.link_blocking_criteria() };
        let is_blocked = |a, b| self.environment.interceptor.makes_link_unusable(a, b, criteria);
        let connected_nodes = self.nodes_where(|node| {
            self.environment.network.are_connected(leader, node)
                && !is_blocked(leader, node)
                && !is_blocked(node, leader)
        });
        connected_nodes | leader.bit()
    }

    /// Returns true if the members of `nodes` that are connected to `leader` form a commit quorum.
    pub(crate) fn can_commit_with(&self, leader: NodeId, nodes: u64) -> bool {
        let (required_configs, _) = self.configs_and_duty_of(leader);
        required_configs.iter().all(|members| {
            self.membership
                .quorum_sizes
                .is_commit_quorum(*members, nodes & self.nodes_connected_to_leader(leader))
        })
    }

    /// Returns a bitmask of the largest fully connected subset of `nodes` that can elect a leader and
    /// commit entries, or 0 if no subset can.
    pub(crate) fn largest_connected_quorum(&self, nodes: u64) -> u64 {
        self.largest_quorum_with_criteria(self.link_blocking_criteria(), nodes)
    }

    /// Returns true if the running nodes without a fault contain a quorum that can exchange messages, however late.
    pub(crate) fn has_quorum_despite_faults(&self) -> bool {
        let (members, nodes) =
            (self.membership.committed_configs.members(), self.healthy_nodes() & self.live_nodes());
        let are_connected = |a, b| a == b || self.can_exchange_messages(a, b);
        find_connected_quorum(&[members], &self.membership.quorum_sizes, nodes, are_connected) != 0
            && self.has_quorum_despite_interceptions(nodes)
    }

    /// Returns true if `nodes` contain a quorum that no partition divides.
    pub(crate) fn has_quorum_despite_partitions(&self, nodes: u64) -> bool {
        let members = self.membership.committed_configs.members();
        let are_connected = |a, b| self.environment.network.are_connected(a, b);
        find_connected_quorum(&[members], &self.membership.quorum_sizes, nodes, are_connected) != 0
    }

    /// Returns true if `nodes` contain a connected quorum. Every message interception rule that would
    /// block votes or entries counts as blocking its link, even if the rule has matched no message yet.
    pub(crate) fn has_quorum_despite_interceptions(&self, nodes: u64) -> bool {
        self.largest_quorum_with_criteria(
            LinkBlockingCriteria { block_before_first_match: true, ..self.link_blocking_criteria() },
            nodes,
        ) != 0
    }

    fn largest_quorum_with_criteria(&self, criteria: LinkBlockingCriteria<'_>, nodes: u64) -> u64 {
        let are_connected = |a, b| self.can_reach(a, b, criteria) && self.can_reach(b, a, criteria);
        let quorum_sizes = &self.membership.quorum_sizes;
        // Without membership changes, the most up-to-date node in any quorum can win that quorum's votes.
        if self.membership.initial_members.is_none() {
            return find_connected_quorum(
                &[self.membership.committed_configs.members()],
                quorum_sizes,
                nodes,
                are_connected,
            );
        }
        // With membership changes, each candidate may use a different configuration, and needs voters
        // whose logs are no more up to date than its own (§5.4.1).
        let quorums = nodes_in_mask(nodes).filter_map(|candidate| {
            let voters = nodes
                & self.eligible_voters_for(candidate)
                & self.nodes_where(|node| are_connected(candidate, node));
            let quorum = find_connected_quorum(
                &self.quorum_configs_for(candidate)?,
                quorum_sizes,
                voters,
                are_connected,
            );
            (quorum != 0).then_some(quorum | candidate.bit())
        });
        quorums.max_by_key(|quorum| quorum.count_ones()).unwrap_or(0)
    }

    /// Describes the loss of state that keeps `node` from working, if there is one.
    #[inline]
    fn describe_lost_state(&self, node: NodeId) -> Option<&'static str> {
        let lost_state = &self.environment.lost_state;
        if lost_state.outdated_nodes & node.bit() != 0 {
            return Some("has an outdated disk");
        }
        // A wiped learner may continue as a new node, but need not. If it is promoted before it has a
        // log, it cannot tell itself from a wiped voter.
        let is_voter =
            || self.configs_in_use().any(|members| (members.voters | members.outgoing) & node.bit() != 0);
        let is_lost = lost_state.wiped_voters & node.bit() != 0
            || lost_state.is_tracking()
                && self.environment.empty_replacements() & node.bit() != 0
                && ((lost_state.wiped_learners | lost_state.misled_nodes) & node.bit() != 0 || is_voter());
        is_lost.then_some("has lost its disk")
    }
}

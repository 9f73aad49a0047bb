//! Decides which configuration to use when checking whether a set of nodes is a quorum.
//!
//! Nodes may have different configurations during a membership change. A node's decision is checked
//! against its own active configuration (§6). Without membership changes, all nodes share one
//! configuration.

use crate::membership::{Membership, QuorumSizes};
use crate::types::{Index, NodeId};

/// The active and committed configurations of the cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct QuorumTracker {
    /// Whether membership changes are enabled.
    pub(crate) has_dynamic_membership: bool,
    pub(crate) sizes: QuorumSizes,
    /// The configuration in which the most recently committed entry was durable on a quorum.
    last_commit_config: Membership,
    /// The last configuration in the committed log. Nodes fall back to it if later, uncommitted
    /// configuration entries are truncated.
    committed_config: Membership,
    /// The second-to-last configuration in the committed log.
    previous_committed_config: Membership,
    /// For each node, its configurations after and before its last observed step.
    active_configs: Vec<[Membership; 2]>,
    /// The configurations seen in any log, with their indexes, if membership changes are enabled.
    /// Configurations older than the last two committed ones are dropped.
    known_configs: Vec<(Index, Membership)>,
    /// The log indexes of the last two committed configurations, the later one first.
    committed_config_indexes: [Index; 2],
    /// The initial configuration, if membership changes are enabled.
    pub(crate) initial_config: Membership,
    /// A bitmask of the nodes whose disks have been wiped, and which may not know the initial configuration.
    pub(crate) wiped_nodes: u64,
    /// A bitmask of the nodes that have crashed, and have not finished a step since.
    pub(crate) restarting_nodes: u64,
}

impl QuorumTracker {
    /// Resets to a fixed configuration in which all nodes vote.
    pub(crate) fn reset(&mut self, node_count: u32) {
        (self.has_dynamic_membership, self.sizes) = (false, QuorumSizes::default());
        self.last_commit_config = Membership::with_first_voters(node_count);
        (self.committed_config, self.previous_committed_config) =
            (self.last_commit_config, Membership::default());
        self.active_configs.clear();
        self.active_configs.resize(node_count as usize, [self.last_commit_config; 2]);
        self.known_configs.clear();
        self.restarting_nodes = 0;
        (self.committed_config_indexes, self.wiped_nodes) = ([0; 2], 0);
    }

    /// Enables membership changes and sets the initial configuration. Nodes outside it start with an
    /// empty configuration.
    pub(crate) fn set_initial_config(&mut self, initial_config: Membership) {
        (self.has_dynamic_membership, self.last_commit_config, self.committed_config) =
            (true, initial_config, initial_config);
        self.known_configs.push((0, initial_config));
        self.initial_config = initial_config;
        for (node, node_configs) in (0..).map(NodeId).zip(&mut self.active_configs) {
            let is_member = initial_config.all_nodes() & node.bit() != 0;
            *node_configs = [if is_member { initial_config } else { Membership::default() }; 2];
        }
    }

    /// Records a configuration entry, which nodes may use for counting quorums from then on.
    pub(crate) fn record_config(&mut self, index: Index, members: Membership) {
        // Lagging nodes report old configuration entries again. Do not re-add a configuration that was
        // dropped.
        if index >= self.committed_config_indexes[1] && !self.known_configs.contains(&(index, members)) {
            self.known_configs.push((index, members));
        }
    }

    /// Records the active configuration of a node whose log ends at `last_index`. If no known log entry
    /// holds that configuration, it is recorded at `last_index`.
    pub(crate) fn record_active_config(&mut self, last_index: Index, members: Membership) {
        if self.known_configs.iter().all(|indexed_config| indexed_config.1 != members) {
            self.record_config(last_index, members);
        }
    }

    /// Records a committed configuration.
    pub(crate) fn record_committed_config(&mut self, index: Index, members: Membership) {
        (self.previous_committed_config, self.committed_config) = (self.committed_config, members);
        self.committed_config_indexes = [index, self.committed_config_indexes[0]];
        // Keep the previous configuration too: a node may still use it until it learns of this commit.
        let oldest_kept_index = self.committed_config_indexes[1];
        self.known_configs.retain(|indexed_config| indexed_config.0 >= oldest_kept_index);
    }

    /// The log index of the last committed configuration.
    pub(crate) fn committed_config_index(&self) -> Index {
        self.committed_config_indexes[0]
    }

    /// Records a node's observed configuration, and returns its previous one.
    pub(crate) fn update_active_config(&mut self, node: NodeId, current_config: Membership) -> Membership {
        let node_configs = &mut self.active_configs[node.slot()];
        *node_configs = [current_config, node_configs[0]];
        node_configs[1]
    }

    /// Returns true if these votes elect the node.
    #[inline]
    pub(crate) fn is_election_quorum(&self, node: NodeId, votes: u64) -> bool {
        // The step that elected the node may also have changed its configuration, so accept either the old
        // or the new configuration.
        self.configs_around_step(node).any(|members| self.sizes.is_election_quorum(*members, votes))
    }

    /// A node that uses only committed configurations forgets that the last one is committed when it crashes. If it was the
    /// only voter before, its first step can win, commit, and adopt that configuration again, so no step shows the earlier one.
    fn config_at_restart(&self, node: NodeId) -> Option<&Membership> {
        let previous = &self.previous_committed_config;
        (self.restarting_nodes & node.bit() != 0
            && previous.voters | previous.outgoing == node.bit()
            && !self.sizes.is_election_quorum(self.committed_config, !node.bit()))
        .then_some(previous)
    }

    /// The node's configurations after and before its last observed step.
    pub(crate) fn configs_around_step(&self, node: NodeId) -> impl Iterator<Item = &Membership> {
        self.active_configs[node.slot()].iter().chain(self.config_at_restart(node))
    }

    /// The node's active configuration.
    pub(crate) fn active_config(&self, node: NodeId) -> Membership {
        self.active_configs[node.slot()][0]
    }

    /// Returns true if the nodes in `durable_nodes` are a commit quorum for the node that reports the
    /// commit. Remembers the configuration in which they are, so that if a disk later loses the entry,
    /// the remaining copies are counted in that same configuration.
    #[inline]
    pub(crate) fn accept_commit_quorum(&mut self, node: NodeId, is_leader: bool, durable_nodes: u64) -> bool {
        if self.has_dynamic_membership {
            self.try_select_commit_config(node, is_leader, durable_nodes)
        } else {
            self.sizes.is_commit_quorum(self.last_commit_config, durable_nodes)
        }
    }

    /// Looks for a configuration in which the nodes in `durable_nodes` are a commit quorum. A leader must use
    /// its own configuration. If a follower is the first to report a commit, the leader's configuration
    /// is unknown: the leader may still be in the step that committed the entry, or may have crashed in
    /// that step.
    ///
    /// The last configuration among the committed entries also counts: a leader may decide a commit,
    /// append a membership change, and only then publish the commit index.
    #[inline(never)]
    fn try_select_commit_config(&mut self, node: NodeId, is_leader: bool, durable_nodes: u64) -> bool {
        let other_configs = self
            .known_configs
            .iter()
            .rev()
            .map(|indexed_config| &indexed_config.1)
            .chain(self.active_configs.iter().flatten())
            .filter(|_| !is_leader);
        let mut candidate_configs =
            self.configs_around_step(node).chain(other_configs).chain([&self.committed_config]);
        let quorum_config =
            candidate_configs.find(|members| self.sizes.is_commit_quorum(**members, durable_nodes)).copied();
        drop(candidate_configs);
        self.last_commit_config = quorum_config.unwrap_or(self.last_commit_config);
        quorum_config.is_some()
    }

    /// Returns true if the only voter commits a non-joint membership change at `index`, and every
    /// election quorum of the new configuration includes that voter. Later losses of the entry are then
    /// checked against the old configuration.
    #[cold]
    pub(crate) fn accept_sole_voter_commit(
        &mut self,
        node: NodeId,
        index: Index,
        durable_nodes: u64,
    ) -> bool {
        let is_safe = index == self.committed_config_indexes[0]
            && self.previous_committed_config.voters | self.previous_committed_config.outgoing == node.bit()
            && self.committed_config.outgoing == 0
            && durable_nodes & node.bit() != 0
            && !self.sizes.is_election_quorum(self.committed_config, !node.bit());
        if is_safe {
            self.last_commit_config = self.previous_committed_config;
        }
        is_safe
    }

    /// Returns true if a committed entry that these nodes hold is still durable on a quorum.
    #[inline]
    pub(crate) fn is_still_durable(&self, durable_nodes: u64) -> bool {
        self.sizes.is_commit_quorum(self.last_commit_config, durable_nodes)
            || self.has_dynamic_membership
                // After a membership change, a quorum of the new configuration may hold the entry instead.
                && (self.sizes.is_commit_quorum(self.committed_config, durable_nodes)
                    // Nodes that have been removed need not keep their entries.
                    || self.sizes.is_commit_quorum(self.last_commit_config, durable_nodes | !self.committed_config.all_nodes()))
    }

    /// Returns true if the nodes in `node_mask` are a commit quorum in any configuration that this
    /// tracker still remembers.
    #[inline]
    pub(crate) fn is_quorum_in_any_config(&self, node_mask: u64) -> bool {
        self.is_still_durable(node_mask)
            || self.known_configs.iter().any(|(_, members)| self.sizes.is_commit_quorum(*members, node_mask))
    }

    /// Returns true if these nodes are a quorum in a configuration that some node uses, or used before its last step.
    pub(crate) fn is_quorum_in_active_config(&self, node_mask: u64) -> bool {
        self.active_configs.iter().flatten().any(|members| self.sizes.is_commit_quorum(*members, node_mask))
    }

    /// Returns how many of these nodes are voters, and the total number of voters, for reporting a
    /// missing quorum.
    pub(crate) fn count_voters(&self, node_mask: u64) -> (usize, usize) {
        self.count_voters_in(self.last_commit_config, node_mask)
    }

    /// Like [`QuorumTracker::count_voters`], but uses the node's own configuration if the node is leader.
    pub(crate) fn count_voters_for_node(
        &self,
        node: NodeId,
        is_leader: bool,
        node_mask: u64,
    ) -> (usize, usize) {
        self.count_voters_in(
            if is_leader { self.active_config(node) } else { self.last_commit_config },
            node_mask,
        )
    }

    fn count_voters_in(&self, members: Membership, node_mask: u64) -> (usize, usize) {
        let voters = self.sizes.voter_set_lacking_commit_quorum(members, node_mask);
        ((node_mask & voters).count_ones() as usize, voters.count_ones() as usize)
    }
}

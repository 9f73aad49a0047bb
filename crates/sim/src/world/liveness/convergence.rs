//! Decides which nodes must replicate the leader's log during the recovery phase, and whether those
//! nodes have caught up with the leader.

use crate::replica::System;
use crate::world::World;
use crate::world::liveness::allowances::Allowance;
use crate::world::liveness::stage::RecoveryStage;
use whitewater_check::observe::Observe;
use whitewater_check::types::{Index, NodeId, Term};

/// After this many consecutive committed no-ops, assume that the leader appends no-ops on its own
/// and may never stop.
const MIN_NO_OP_STREAK: Index = 3;

/// The start of a no-op streak: a stretch of the log in which one leader has committed only entries
/// without a client command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct NoOpStreakStart {
    /// The number of applied client commands, and the leader's term. A change in either ends the streak.
    command_count_and_term: (u64, Term),
    /// The highest index that any node had applied when the streak began.
    applied_index: Index,
}

impl<S: System> World<S> {
    /// Returns the start of the current no-op streak, given the previously known start.
    pub(super) fn no_op_streak_start(&self, previous: NoOpStreakStart) -> NoOpStreakStart {
        let counters = &self.environment.counters;
        let command_count_and_term = (counters.commits, self.leader_and_term().map_or(0, |(_, term)| term));
        // A new client command or a new leader begins a new no-op streak.
        if command_count_and_term == previous.command_count_and_term {
            previous
        } else {
            NoOpStreakStart { command_count_and_term, applied_index: counters.max_applied_index }
        }
    }

    /// Returns true if there is a leader with a quorum, and all of the leader's required followers have
    /// caught up.
    pub(super) fn has_converged(&self) -> bool {
        let Some(leader) = self.leader() else { return false };
        // While a backlog drains, the leader itself is behind. Finding its followers would cost far more than this.
        let is_required = || {
            self.membership.committed_configs.members().all_nodes() & leader.bit() != 0
                && self.describe_node_fault(leader).is_none()
        };
        if !self.has_caught_up(leader, leader) && is_required() {
            return false;
        }
        let followers = self.required_followers(leader);
        // A node that is blocked on a sync has an unfinished step, so its observation is out of date.
        let is_observation_current = |node: NodeId| {
            !self.environment.processes[node.slot()].is_blocked_on_sync
                || self.allows(Allowance::EndlessNoOps(node))
        };
        let is_converged = |node: NodeId| {
            followers & node.bit() == 0 || is_observation_current(node) && self.has_caught_up(node, leader)
        };
        // A node behind a slow or partly blocked link is not required to catch up, but counts toward the
        // quorum if it has caught up.
        let is_reachable_and_caught_up =
            |node| self.can_exchange_messages(leader, node) && self.has_caught_up(node, leader);
        let has_quorum = |nodes| {
            self.membership.quorum_sizes.is_commit_quorum(self.membership.committed_configs.members(), nodes)
        };
        self.nodes().all(is_converged)
            && has_quorum(followers | self.healthy_nodes() & self.nodes_where(is_reachable_and_caught_up))
    }

    /// Returns a bitmask of the nodes that must catch up: the healthy members connected to the leader,
    /// and the leader itself. Members are the nodes in the committed configuration or in the leader's,
    /// so a leader cannot exempt a committed member by dropping that member from its own configuration.
    pub(super) fn required_followers(&self, leader: NodeId) -> u64 {
        let members = self.membership.committed_configs.members().all_nodes()
            | self.membership_of_node(leader).all_nodes();
        // The last recovery stage restarts halted nodes, so a member that is down is no longer exempt.
        let expected_nodes = if self.recovery_stage() == Some(RecoveryStage::AllNodesUp) {
            members
        } else {
            members & self.live_nodes()
        };
        expected_nodes & self.healthy_nodes() & self.nodes_connected_to_leader(leader)
    }

    /// Returns a bitmask of the required followers that have not caught up with `leader`.
    pub(crate) fn lagging_nodes(&self, leader: NodeId) -> u64 {
        self.required_followers(leader) & self.nodes_where(|node| !self.has_caught_up(node, leader))
    }

    /// Returns true if `node` has applied its whole log and the same commands as the leader. Less is
    /// required if the leader cannot commit its last entries yet, or keeps appending no-ops.
    fn has_caught_up(&self, node: NodeId, leader: NodeId) -> bool {
        let (observation, leader_observation) =
            (&self.environment.observations[node.slot()], &self.environment.observations[leader.slot()]);
        if !self.environment.processes[node.slot()].is_up {
            return false;
        }
        // A leader that appends no no-op cannot commit entries from earlier terms until a client writes
        // (§5.4.2). The follower then needs only the entries that are already committed.
        if self.recovery_stage() == Some(RecoveryStage::Idle)
            && self.allows(Allowance::NoInitialEntry(leader))
        {
            return observation.last_applied >= leader_observation.commit_index;
        }
        observation.last_index == observation.last_applied
            && self.environment.state_machines.have_same_state(node, leader)
            || self.allows(Allowance::EndlessNoOps(node))
    }

    /// Returns true if the leader keeps appending no-ops, and `node` has applied every client command
    /// and at least one of the no-ops. Under such a leader, a follower learns of each commit only with
    /// the next entry, so the follower never applies its whole log.
    pub(super) fn is_applying_no_op_streak(&self, node: NodeId) -> bool {
        let Some(NoOpStreakStart { applied_index: streak_start_index, .. }) =
            self.recovery.as_ref().map(|recovery| recovery.no_op_streak_start)
        else {
            return false;
        };
        self.environment.counters.max_applied_index >= streak_start_index + MIN_NO_OP_STREAK
            && self.environment.observations[node.slot()].last_applied > streak_start_index
    }

    /// Returns true if the log of `leader` does not end with an entry of `term`.
    pub(super) fn lacks_entry_from_own_term(&self, leader: NodeId, term: Term) -> bool {
        let replica = self.replicas[leader.slot()].as_ref();
        replica.is_some_and(|replica| replica.term(replica.look().last_index) != Some(term))
    }
}

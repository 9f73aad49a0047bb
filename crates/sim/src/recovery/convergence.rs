//! Decides which nodes must replicate the leader's log during the recovery phase, and whether those
//! nodes have caught up with the leader.

use crate::recovery::Recovery;
use crate::recovery::allowances::Allowance;
use crate::recovery::stage::RecoveryStage;
use crate::view::ClusterView;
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

impl Recovery {
    /// Returns true if there is a leader with a quorum, and all of the leader's required followers have
    /// caught up.
    pub(super) fn has_converged(&self, view: &ClusterView<'_>) -> bool {
        let Some(leader) = view.leader() else { return false };
        // While a backlog drains, the leader itself is behind. Finding its followers would cost far more than this.
        let is_required = || {
            view.membership.committed_configs.members().all_nodes() & leader.bit() != 0
                && view.describe_node_fault(leader).is_none()
        };
        if !self.has_caught_up(view, leader, leader) && is_required() {
            return false;
        }
        let followers = view.required_followers(leader);
        // A node that is blocked on a sync has an unfinished step, so its observation is out of date.
        let is_observation_current = |node: NodeId| {
            !view.environment.processes[node.slot()].is_blocked_on_sync
                || self.allows(view, Allowance::EndlessNoOps(node))
        };
        let is_converged = |node: NodeId| {
            followers & node.bit() == 0
                || is_observation_current(node) && self.has_caught_up(view, node, leader)
        };
        // A node behind a slow or partly blocked link is not required to catch up, but counts toward the
        // quorum if it has caught up.
        let is_reachable_and_caught_up =
            |node| view.can_exchange_messages(leader, node) && self.has_caught_up(view, node, leader);
        let has_quorum = |nodes| {
            view.membership.quorum_sizes.is_commit_quorum(view.membership.committed_configs.members(), nodes)
        };
        view.nodes().all(is_converged)
            && has_quorum(followers | view.healthy_nodes() & view.nodes_where(is_reachable_and_caught_up))
    }

    /// Returns a bitmask of the required followers that have not caught up with `leader`.
    pub(crate) fn lagging_nodes(&self, view: &ClusterView<'_>, leader: NodeId) -> u64 {
        view.required_followers(leader) & view.nodes_where(|node| !self.has_caught_up(view, node, leader))
    }

    /// Returns true if `node` has applied its whole log and the same commands as the leader. Less is
    /// required if the leader cannot commit its last entries yet, or keeps appending no-ops.
    fn has_caught_up(&self, view: &ClusterView<'_>, node: NodeId, leader: NodeId) -> bool {
        let (observation, leader_observation) =
            (&view.environment.observations[node.slot()], &view.environment.observations[leader.slot()]);
        if !view.environment.processes[node.slot()].is_up {
            return false;
        }
        // A leader that appends no no-op cannot commit entries from earlier terms until a client writes
        // (§5.4.2). The follower then needs only the entries that are already committed.
        if self.stage == RecoveryStage::Idle && self.allows(view, Allowance::NoInitialEntry(leader)) {
            // After a restart, its commitIndex may be 0 (figure 2), although it reports that of its snapshot.
            let may_announce_none = view
                .replica(leader)
                .is_some_and(|replica| replica.snapshot().0 >= leader_observation.commit_index);
            let reached_index =
                if may_announce_none { observation.last_index } else { observation.last_applied };
            return reached_index >= leader_observation.commit_index;
        }
        observation.last_index == observation.last_applied
            && view.environment.state_machines.have_same_state(node, leader)
            || self.allows(view, Allowance::EndlessNoOps(node))
    }

    /// Returns true if the leader keeps appending no-ops, and `node` has applied every client command
    /// and at least one of the no-ops. Under such a leader, a follower learns of each commit only with
    /// the next entry, so the follower never applies its whole log.
    pub(super) fn is_applying_no_op_streak(&self, view: &ClusterView<'_>, node: NodeId) -> bool {
        let streak_start_index = self.no_op_streak_start.applied_index;
        view.environment.counters.max_applied_index >= streak_start_index + MIN_NO_OP_STREAK
            && view.environment.observations[node.slot()].last_applied > streak_start_index
    }
}

/// Returns the start of the current no-op streak, given the previously known start.
pub(super) fn no_op_streak_start(view: &ClusterView<'_>, previous: NoOpStreakStart) -> NoOpStreakStart {
    let counters = &view.environment.counters;
    let command_count_and_term = (counters.commits, view.leader_and_term().map_or(0, |(_, term)| term));
    // A new client command or a new leader begins a new no-op streak.
    if command_count_and_term == previous.command_count_and_term {
        previous
    } else {
        NoOpStreakStart { command_count_and_term, applied_index: counters.max_applied_index }
    }
}

//! Decides which nodes must follow the leader, and whether they have caught up with it.

use crate::replica::System;
use crate::world::World;
use crate::world::liveness::stage::Stage;
use whitewater_check::observe::Observe;
use whitewater_check::types::{Index, NodeId, Term};

/// A leader that commits this many no-ops in a row generates them itself, and may never stop.
const NO_OP_STREAK: Index = 3;

/// The point after which one leader has committed only entries without a command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct LastCommand {
    /// The number of applied commands, and the leader's term.
    key: (u64, Term),
    /// The highest applied index when `key` last changed.
    index: Index,
}

impl<S: System> World<S> {
    /// Updates `last` after a change in the cluster.
    pub(super) fn track_last_command(&self, last: LastCommand) -> LastCommand {
        let counters = &self.environment.counters;
        let key = (counters.commits, self.leader_and_term().map_or(0, |(_, term)| term));
        // A new command or a new leader starts the streak of no-ops again.
        if key == last.key { last } else { LastCommand { key, index: counters.max_applied } }
    }

    /// Returns true if there is a leader with a quorum, and the nodes that must follow it have caught up.
    pub(super) fn has_converged(&self) -> bool {
        let Some(leader) = self.leader() else { return false };
        let followers = self.required_followers(leader);
        // A node that is blocked on a sync has an unfinished step, so its observation is out of date.
        let is_idle =
            |node: NodeId| !self.environment.processes[node.slot()].blocked || self.follows_no_ops(node);
        let is_converged =
            |node: NodeId| followers & node.bit() == 0 || is_idle(node) && self.has_caught_up(node, leader);
        // A node behind a slow or partly blocked link need not catch up, but it counts if it does.
        let keeps_up = |node| self.can_exchange_messages(leader, node) && self.has_caught_up(node, leader);
        let has_quorum = |nodes| self.membership.sizes.commits(self.membership.committed.members(), nodes);
        self.nodes().all(is_converged)
            && has_quorum(followers | self.healthy_nodes() & self.node_set(keeps_up))
    }

    /// The healthy members that are linked to the leader, including itself. The leader's own configuration
    /// can add to the committed members, but cannot exempt one.
    pub(super) fn required_followers(&self, leader: NodeId) -> u64 {
        let members =
            self.membership.committed.members().all_nodes() | self.membership_at(leader).all_nodes();
        // A node that halts is restarted for the last stage, and must stay up then.
        let present =
            if self.stage() == Some(Stage::Complete) { members } else { members & self.live_nodes() };
        present & self.healthy_nodes() & self.linked_to(leader)
    }

    /// The nodes that must follow the leader and have not caught up with it.
    pub(crate) fn lagging_nodes(&self, leader: NodeId) -> u64 {
        self.required_followers(leader) & self.node_set(|node| !self.has_caught_up(node, leader))
    }

    /// Returns true if a node has applied its whole log and the same commands as the leader, or all that it can.
    fn has_caught_up(&self, node: NodeId, leader: NodeId) -> bool {
        let (observation, leader_state) =
            (&self.environment.observations[node.slot()], &self.environment.observations[leader.slot()]);
        if !self.environment.processes[node.slot()].up {
            return false;
        }
        // Until it gets a write, a leader without a no-op may not commit the entries that it inherited (§5.4.2).
        if self.stage() == Some(Stage::Idle) && self.lacks_own_entry(leader, leader_state.term) {
            return observation.last_index >= leader_state.commit_index;
        }
        observation.last_index == observation.last_applied && self.environment.states.agree(node, leader)
            || self.follows_no_ops(node)
    }

    /// Returns true if the leader keeps appending no-ops, and the node has applied every command and some of them.
    /// Followers learn of each commit only with the next entry then, so they never reach the end of their logs.
    fn follows_no_ops(&self, node: NodeId) -> bool {
        let Some(LastCommand { index, .. }) = self.recovery.as_ref().map(|recovery| recovery.last_command)
        else {
            return false;
        };
        self.environment.counters.max_applied >= index + NO_OP_STREAK
            && self.environment.observations[node.slot()].last_applied > index
    }

    /// Returns true if the log of `leader` does not end with an entry of `term`.
    pub(super) fn lacks_own_entry(&self, leader: NodeId, term: Term) -> bool {
        let replica = self.replicas[leader.slot()].as_ref();
        replica.is_some_and(|replica| replica.term(replica.look().last_index) != Some(term))
    }
}

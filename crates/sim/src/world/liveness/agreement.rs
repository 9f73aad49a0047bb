//! Decides which nodes must follow the leader, and whether they have caught up with it.

use crate::replica::System;
use crate::world::World;
use crate::world::liveness::stage::Stage;
use whitewater_check::observe::Observe;
use whitewater_check::types::{Index, NodeId, Term};

/// A leader that commits this many entries in a row without a command appends them by itself, and may never stop.
const ENDLESS_NO_OPS: Index = 3;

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
        let tally = &self.environment.tally;
        let key = (tally.commits, self.leader_and_term().map_or(0, |(_, term)| term));
        if key == last.key { last } else { LastCommand { key, index: tally.applied } }
    }

    /// Returns true if there is a leader with a quorum, and the nodes that must follow it have caught up.
    pub(super) fn agree(&self) -> bool {
        let Some(leader) = self.leader() else { return false };
        let followers = self.must_follow(leader);
        let is_idle =
            |node: NodeId| !self.environment.processes[node.slot()].blocked || self.follows_no_ops(node);
        let agrees =
            |node: NodeId| followers & node.bit() == 0 || is_idle(node) && self.has_caught_up(node, leader);
        // A node behind a slow or partly blocked link need not catch up, but it counts if it does.
        let keeps_up = |node| self.exchange_messages(leader, node) && self.has_caught_up(node, leader);
        let has_quorum = |nodes| self.roster.sizes.commits(self.roster.committed.members(), nodes);
        self.nodes().all(agrees) && has_quorum(followers | self.healthy() & self.node_set(keeps_up))
    }

    /// The healthy members that are linked to the leader, including itself. The leader's own configuration
    /// can add to the committed members, but cannot exempt one.
    pub(super) fn must_follow(&self, leader: NodeId) -> u64 {
        let members = self.roster.committed.members().everybody() | self.membership_at(leader).everybody();
        // A node that halts is restarted for the last stage, and must stay up then.
        let present = if self.stage() == Some(Stage::Complete) { members } else { members & self.live() };
        present & self.healthy() & self.linked_to(leader)
    }

    /// The nodes that must follow the leader and have not caught up with it.
    pub(crate) fn lagging(&self, leader: NodeId) -> u64 {
        self.must_follow(leader) & self.node_set(|node| !self.has_caught_up(node, leader))
    }

    /// Returns true if a node has applied its whole log and the same commands as the leader, or all that it can.
    fn has_caught_up(&self, node: NodeId, leader: NodeId) -> bool {
        let (look, leading) = (&self.environment.looks[node.slot()], &self.environment.looks[leader.slot()]);
        if !self.environment.processes[node.slot()].up {
            return false;
        }
        // Until it gets a write, a leader without a no-op may not commit the entries that it inherited (§5.4.2).
        if self.stage() == Some(Stage::Idle) && self.lacks_own_entry(leader, leading.term) {
            return look.last_index >= leading.commit_index;
        }
        look.last_index == look.last_applied && self.environment.states.agree(node, leader)
            || self.follows_no_ops(node)
    }

    /// Returns true if the leader keeps appending no-ops, and the node has applied every command and some of them.
    /// Followers learn of each commit only with the next entry then, so they never reach the end of their logs.
    fn follows_no_ops(&self, node: NodeId) -> bool {
        let Some(LastCommand { index, .. }) = self.settle.as_ref().map(|settle| settle.last_command) else {
            return false;
        };
        self.environment.tally.applied >= index + ENDLESS_NO_OPS
            && self.environment.looks[node.slot()].last_applied > index
    }

    /// Returns true if the log of `leader` does not end with an entry of `term`.
    pub(super) fn lacks_own_entry(&self, leader: NodeId, term: Term) -> bool {
        let replica = self.replicas[leader.slot()].as_ref();
        replica.is_some_and(|replica| replica.term(replica.look().last_index) != Some(term))
    }
}

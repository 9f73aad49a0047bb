//! A node's observed state before and after a step, which is the input of the checkers.
//!
//! An observed step holds only the change to the log, never a whole log.

use crate::observe::{Observation, Role};
use crate::state::commits::CommitAdvance;
use crate::state::logs::LogChange;
use crate::types::{At, NodeId, Term};

/// The state that the checker last read from a node, kept for comparison after its next step.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LastObservation {
    /// The last observation since the node started, or the default before its first one.
    pub(crate) state: Observation,
    /// When the node first had this state.
    pub(crate) at: At,
    /// The node's highest commit index that was within its log. A commit index beyond the log is
    /// ignored.
    pub(crate) valid_commit_index: u64,
}

/// The last observation of every node, and the set of leaders.
#[derive(Clone, Debug, Default)]
pub(crate) struct ObservedNodes {
    pub(crate) last_observed: Vec<LastObservation>,
    /// A bitmask of the running nodes whose role is leader.
    pub(crate) leader_mask: u64,
    /// A bitmask of the running nodes that have been observed since they started.
    pub(crate) running_mask: u64,
    /// A bitmask of the nodes that have started at least once.
    pub(crate) started_mask: u64,
}

impl ObservedNodes {
    /// Resets everything for a new run with this many nodes.
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.last_observed.clear();
        self.last_observed.resize(node_count, LastObservation::default());
        (self.leader_mask, self.running_mask, self.started_mask) = (0, 0, 0);
    }

    /// Forgets a node's last observation, because the node crashed or starts again.
    pub(crate) fn clear_observation(&mut self, node: NodeId) {
        self.last_observed[node.slot()] = LastObservation::default();
        self.leader_mask &= !node.bit();
        self.running_mask &= !node.bit();
    }

    /// Stores the state after `step` as the node's last observation.
    #[inline]
    pub(crate) fn record_step(&mut self, step: &ObservedStep) {
        let last_observed = &mut self.last_observed[step.at.node.slot()];
        last_observed.state = Observation { changed_from: None, ..step.after };
        last_observed.at = step.at;
        last_observed.valid_commit_index =
            step.commit.map_or(last_observed.valid_commit_index, |commit| commit.index);
        let node_bit = step.at.node.bit();
        self.running_mask |= node_bit;
        self.started_mask |= node_bit;
        self.leader_mask =
            if step.is_leader() { self.leader_mask | node_bit } else { self.leader_mask & !node_bit };
    }

    /// The live leaders of terms higher than `term`.
    pub(crate) fn leaders_above_term(&self, term: Term) -> impl Iterator<Item = NodeId> {
        let mut remaining_leaders = self.leader_mask;
        std::iter::from_fn(move || {
            let node = NodeId(remaining_leaders.trailing_zeros() as u8);
            remaining_leaders &= remaining_leaders.checked_sub(1)?;
            Some(node)
        })
        .filter(move |node| self.last_observed[node.slot()].state.term > term)
    }
}

/// The state of a node before and after a step.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ObservedStep {
    /// The node, step number and virtual time of this step.
    pub(crate) at: At,
    /// The node's state before the step; the default state in its first step after a start.
    pub(crate) before: Observation,
    /// When the node first had the state `before`.
    pub(crate) before_state_since: At,
    /// The observation after the step.
    pub(crate) after: Observation,
    /// How the log really changed, which may differ from what the replica reported.
    pub(crate) log_change: Option<LogChange>,
    /// The advance of the commit index, if it advanced to an entry that is in the log.
    pub(crate) commit: Option<CommitAdvance>,
}

impl ObservedStep {
    /// Returns true if the node is leader now.
    pub(crate) fn is_leader(&self) -> bool {
        self.after.role == Role::Leader
    }

    /// Returns true if the node is leader now and was leader of the same term before.
    pub(crate) fn stayed_leader(&self) -> bool {
        self.is_leader() && self.before.role == Role::Leader && self.before.term == self.after.term
    }

    /// Returns true if the node became leader of its term in this step.
    pub(crate) fn became_leader(&self) -> bool {
        self.is_leader() && !self.stayed_leader()
    }
}

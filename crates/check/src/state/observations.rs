//! An observation of a node together with the one before it: the input of the checkers after each step.
//!
//! It holds only the difference between the two, never a whole log.

use crate::observe::{Observation, Role};
use crate::state::commits::Commit;
use crate::state::logs::LogChange;
use crate::types::{At, NodeId, Term};

/// The state kept for a node between two observations.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LastObservation {
    /// The last observation since the node started, or the default before its first one.
    pub(crate) state: Observation,
    /// When the node first had this state.
    pub(crate) at: At,
    /// The highest commit index that was accepted: the node's log reached that far.
    pub(crate) committed: u64,
}

/// The last observation of every node, and the set of leaders.
#[derive(Clone, Debug, Default)]
pub(crate) struct Nodes {
    pub(crate) last: Vec<LastObservation>,
    /// The nodes that are up and whose role is leader, as a set.
    pub(crate) leaders: u64,
    /// The nodes that are up and have been observed, as a set.
    pub(crate) up: u64,
    /// The nodes that have started at least once, as a set.
    pub(crate) started: u64,
}

impl Nodes {
    /// Resets everything for a new run with this many nodes.
    pub(crate) fn reset(&mut self, voters: usize) {
        self.last.clear();
        self.last.resize(voters, LastObservation::default());
        (self.leaders, self.up, self.started) = (0, 0, 0);
    }

    /// Forgets a node's last observation, because the node crashed or starts again.
    pub(crate) fn forget(&mut self, node: NodeId) {
        self.last[node.slot()] = LastObservation::default();
        self.leaders &= !node.bit();
        self.up &= !node.bit();
    }

    /// Stores this observation as the node's last one.
    #[inline]
    pub(crate) fn record(&mut self, step: &ObservedStep) {
        let last = &mut self.last[step.at.node.slot()];
        last.state = Observation { changed_from: None, ..step.after };
        last.at = step.at;
        last.committed = step.commit.map_or(last.committed, |commit| commit.index);
        let bit = step.at.node.bit();
        self.up |= bit;
        self.started |= bit;
        self.leaders = if step.is_leader() { self.leaders | bit } else { self.leaders & !bit };
    }

    /// The live leaders of terms higher than `term`.
    pub(crate) fn leaders_above(&self, term: Term) -> impl Iterator<Item = NodeId> {
        let mut remaining = self.leaders;
        std::iter::from_fn(move || {
            let node = NodeId(remaining.trailing_zeros() as u8);
            remaining &= remaining.checked_sub(1)?;
            Some(node)
        })
        .filter(move |node| self.last[node.slot()].state.term > term)
    }
}

/// The state of a node before and after a step.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ObservedStep {
    /// The step that was observed.
    pub(crate) at: At,
    /// The observation before; the default at the first observation after a start.
    pub(crate) before: Observation,
    /// When the node first had the state `before`.
    pub(crate) before_at: At,
    /// The observation after the step.
    pub(crate) after: Observation,
    /// How the log really changed, which may differ from what the replica reported.
    pub(crate) change: Option<LogChange>,
    /// The advance of the commit index, if it advanced to an entry that is in the log.
    pub(crate) commit: Option<Commit>,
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

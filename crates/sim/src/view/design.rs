//! Records the design choices that nodes have shown, as evidence for the allowances of the recovery check.

use whitewater_check::membership::Membership;
use whitewater_check::observe::{Observation, Observe, Role};
use whitewater_check::types::{Entry, NodeId};

/// What the nodes have shown about their design in this run, as bitmasks of nodes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ObservedDesign {
    appends_no_op: u64,
    adopts_on_append: u64,
}

impl ObservedDesign {
    pub(crate) fn appends_no_op(self, node: NodeId) -> bool {
        self.appends_no_op & node.bit() != 0
    }

    /// Until this is known, the node may use its previous configuration until it applies the next one.
    pub(crate) fn adopts_on_append(self, node: NodeId) -> bool {
        self.adopts_on_append & node.bit() != 0
    }

    /// Records whether a new leader has begun its term with a no-op.
    #[cold]
    pub(crate) fn on_election(&mut self, node: NodeId, replica: &impl Observe, state: &Observation) {
        // A faulty node may report an index beyond its log, so read only an entry that this step has appended.
        let has_appended_one =
            state.changed_from == Some(state.last_index) && state.last_index > replica.snapshot().0;
        // Some leaders append one only to finish a membership change. A sole voter commits that change in the same step.
        let may_be_changing_members = || {
            let mut uncommitted = state.commit_index.max(replica.snapshot().0) + 1..state.last_index;
            let is_config = |index| replica.entry(index).command.and_then(Membership::from_command).is_some();
            replica.membership().is_some_and(|members| {
                members.is_joint() || state.commit_index >= state.last_index || uncommitted.any(is_config)
            })
        };
        if has_appended_one
            && replica.entry(state.last_index) == (Entry { term: state.term, command: None })
            && !may_be_changing_members()
        {
            self.appends_no_op |= node.bit();
        }
    }

    /// Records that a node uses a configuration that no node has committed.
    pub(crate) fn on_uncommitted_config(&mut self, node: NodeId, role: Role) {
        // What a leader does with its own entry does not show what followers do.
        self.adopts_on_append |= if role == Role::Follower { u64::MAX } else { node.bit() };
    }
}

//! Membership changes in raft-rs: joint consensus, which the crate exits automatically, and
//! single-server changes.
//!
//! The crate activates a configuration when it is applied, and its entries contain deltas. The
//! simulator's log stores the complete resulting configuration instead. That configuration travels
//! in the entry's context field, so the adapter can always reconstruct the delta.

use crate::adapters::raft_rs::Server;
use crate::adapters::raft_rs::translate::{to_raft_id, to_sim_id};
use raft::eraftpb::{
    ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2, ConfState, Entry as TheirEntry,
};
use raft::{INVALID_ID, StateRole};
use whitewater_check::membership::Membership;
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::effects::Effects;

impl Server {
    /// The crate's active membership.
    pub(super) fn members(&self) -> Membership {
        to_membership(&self.node.raft.prs().conf().to_conf_state())
    }

    /// Proposes the target membership. The crate drops the proposal if its applied index lags behind.
    pub(super) fn propose_membership(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        let (current, raft) = (self.members(), &self.node.raft);
        if raft.state != StateRole::Leader || current.is_joint() || raft.has_pending_conf() {
            return effects.change_refused();
        }
        if current == target {
            return effects.members_changed(target);
        }
        let is_single_change =
            (current.voters ^ target.voters | current.learners ^ target.learners).count_ones() == 1;
        let outgoing = if is_single_change && self.single_changes { 0 } else { current.voters };
        let next = Membership { outgoing, ..target };
        let context = next.to_bytes().map_or_else(Vec::new, Vec::from);
        if self.node.propose_conf_change(context, conf_change(current, next)).is_err() {
            return effects.change_refused();
        }
        self.pending_membership = Some(target);
        self.process_ready(effects);
    }

    /// Reports the pending membership change once it is applied.
    pub(super) fn report_membership_change(&mut self, effects: &mut Effects<'_, Self>) {
        let Some(target) = self.pending_membership else { return };
        if self.members() == target {
            self.pending_membership = None;
            effects.members_changed(target);
        } else if self.node.raft.state != StateRole::Leader {
            self.pending_membership = None;
        }
    }

    /// Whether the leader must take a new snapshot because a member is missing from the current one. A
    /// node rejects a snapshot whose configuration does not include it.
    pub(super) fn snapshot_lacks_member(&self) -> bool {
        let (raft, store) = (&self.node.raft, self.node.store());
        let index = store.snapshot.last_index;
        let snapshot_members = store.members_at(index).all_nodes();
        let mut members = raft.prs().iter().filter_map(|(id, _)| to_sim_id(*id));
        index > 0 && raft.state == StateRole::Leader && members.any(|node| snapshot_members & node.bit() == 0)
    }

    /// Applies the configuration in an entry.
    pub(super) fn apply_conf_entry(&mut self, entry: &TheirEntry) {
        let current = self.members();
        let next = members_after(entry, current);
        let state = self
            .node
            .apply_conf_change(&conf_change(current, next))
            .expect("raft-rs rejected a membership change");
        debug_assert_eq!(to_membership(&state), next, "from {current}");
        // The crate leaves it to the application to stop a removed or demoted leader (issue 373 of raft-rs).
        let raft = &mut self.node.raft;
        if self.steps_down_on_removal && raft.state == StateRole::Leader && !raft.promotable() {
            raft.become_follower(raft.term, INVALID_ID);
        }
    }
}

/// The membership after a configuration entry. An empty context means leaving joint consensus.
pub(super) fn members_after(entry: &TheirEntry, previous: Membership) -> Membership {
    Membership::from_bytes(&entry.context).unwrap_or(Membership { outgoing: 0, ..previous })
}

/// Builds the delta from the current configuration to the next.
fn conf_change(current: Membership, next: Membership) -> ConfChangeV2 {
    let mut change = ConfChangeV2::default();
    if current.is_joint() {
        return change;
    }
    let nodes_by_change_type = [
        (next.voters & !current.voters, ConfChangeType::AddNode),
        (next.learners & !current.learners, ConfChangeType::AddLearnerNode),
        (current.all_nodes() & !(next.voters | next.learners), ConfChangeType::RemoveNode),
    ];
    let singles = nodes_by_change_type.into_iter().flat_map(|(nodes, change_type)| {
        nodes_in_mask(nodes).map(move |node| {
            let mut single = ConfChangeSingle { node_id: to_raft_id(node), ..ConfChangeSingle::default() };
            single.set_change_type(change_type);
            single
        })
    });
    change.set_changes(singles.collect::<Vec<_>>().into());
    let transition =
        if next.is_joint() { ConfChangeTransition::Implicit } else { ConfChangeTransition::Auto };
    change.set_transition(transition);
    change
}

/// Converts a raft-rs configuration to the simulator's type. A voter being demoted to learner still
/// votes while the configuration is joint.
pub(super) fn to_membership(state: &ConfState) -> Membership {
    let to_bitmask = |nodes: &[u64]| {
        nodes.iter().filter_map(|node| to_sim_id(*node)).fold(0, |mask, node| mask | node.bit())
    };
    Membership {
        voters: to_bitmask(&state.voters),
        outgoing: to_bitmask(&state.voters_outgoing),
        learners: to_bitmask(&state.learners) | to_bitmask(&state.learners_next),
    }
}

/// The inverse of [`to_membership`].
pub(super) fn to_conf_state(members: Membership) -> ConfState {
    let to_ids = |mask: u64| nodes_in_mask(mask).map(to_raft_id).collect::<Vec<_>>();
    let mut state = ConfState::default();
    state.set_voters(to_ids(members.voters));
    state.set_voters_outgoing(to_ids(members.outgoing));
    state.set_learners(to_ids(members.learners & !members.outgoing));
    state.set_learners_next(to_ids(members.learners & members.outgoing));
    state.auto_leave = members.is_joint();
    state
}

//! Membership changes in raft-rs: joint consensus, and single-server changes.
//!
//! The crate activates a configuration when its entry is applied, and the entry contains only a
//! delta. The simulator's log stores the complete resulting configuration instead. The adapter
//! puts the complete configuration in the entry's context field, and derives the delta from it.

use crate::adapters::raft_rs::Server;
use crate::adapters::raft_rs::translate::{to_raft_id, to_sim_id};
use raft::eraftpb::{
    ConfChange, ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2, ConfState,
    Entry as LibraryEntry,
};
use raft::{INVALID_ID, StateRole};
use whitewater_check::membership::Membership;
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::effects::Effects;

impl Server {
    /// The membership that is currently active in raft-rs.
    pub(super) fn members(&self) -> Membership {
        to_membership(&self.node.raft.prs().conf().to_conf_state())
    }

    /// Proposes the target membership. The crate turns a change into a no-op while another is in progress.
    pub(super) fn propose_membership(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        let current = self.members();
        let raft = &self.node.raft;
        let is_early = current.is_joint() || raft.has_pending_conf();
        // A request for the present voters and learners is no change, and the crate would take it for leaving.
        let is_reached = Membership { outgoing: 0, ..current } == target;
        let is_leading = raft.state == StateRole::Leader && !self.awaits_durable_term();
        if !is_leading || is_early && (is_reached || !self.options.is.any_change) {
            return effects.change_refused();
        }
        if is_reached {
            return effects.members_changed(target);
        }
        if self.propose_change(current, target).is_ok() && !is_early {
            self.pending_membership = Some(target);
        } else {
            effects.change_refused();
        }
        self.process_ready(effects);
    }

    fn propose_change(&mut self, current: Membership, target: Membership) -> raft::Result<()> {
        let changed_nodes = current.voters ^ target.voters | current.learners ^ target.learners;
        let is_single = changed_nodes.count_ones() == 1 && self.options.is.single_changes;
        let next = Membership { outgoing: if is_single { 0 } else { current.voters }, ..target };
        let context = next.to_bytes().map_or_else(Vec::new, Vec::from);
        let change = self.conf_change_between(Membership { outgoing: 0, ..current }, next);
        match change.get_changes() {
            [single] if is_single && self.options.is.v1_changes => {
                let change_type = single.change_type;
                let node_id = single.node_id;
                self.node.propose_conf_change(
                    context,
                    ConfChange { change_type, node_id, ..ConfChange::default() },
                )
            }
            _ => self.node.propose_conf_change(context, change),
        }
    }

    /// With `manual_leave`, proposes the final configuration if that is due, and returns true if it did.
    pub(super) fn leave_joint_configuration(&mut self) -> bool {
        let raft = &self.node.raft;
        self.options.is.manual_leave
            && raft.state == StateRole::Leader
            && !raft.has_pending_conf()
            && self.members().is_joint()
            && self.node.propose_conf_change(Vec::new(), ConfChangeV2::default()).is_ok()
    }

    /// Reports the pending membership change once it is applied.
    pub(super) fn report_membership_change(&mut self, effects: &mut Effects<'_, Self>) {
        let Some(target_members) = self.pending_membership else { return };
        if self.members() == target_members {
            self.pending_membership = None;
            effects.members_changed(target_members);
        } else if self.node.raft.state != StateRole::Leader {
            self.pending_membership = None;
        }
    }

    /// Whether this node is the leader and its latest snapshot lacks a current member. The leader
    /// then needs a new snapshot, because a node rejects a snapshot that does not list it as a member.
    pub(super) fn snapshot_lacks_member(&self) -> bool {
        let (raft, store) = (&self.node.raft, self.node.store());
        let snapshot_index = store.snapshot.last_index;
        let snapshot_member_mask = store.members_at(snapshot_index).all_nodes();
        let mut members = raft.prs().iter().filter_map(|(id, _)| to_sim_id(*id));
        snapshot_index > 0
            && raft.state == StateRole::Leader
            && members.any(|node| snapshot_member_mask & node.bit() == 0)
    }

    /// Activates the configuration in a committed membership change entry.
    pub(super) fn apply_conf_entry(&mut self, entry: &LibraryEntry) {
        let current_members = self.members();
        let next_members = members_after_entry(entry, current_members);
        let change = self.conf_change_between(current_members, next_members);
        let conf_state = self.node.apply_conf_change(&change).expect("raft-rs rejected a membership change");
        debug_assert_eq!(to_membership(&conf_state), next_members, "from {current_members}");
        // The crate leaves it to the application to stop a removed or demoted leader (issue 373 of raft-rs).
        let raft = &mut self.node.raft;
        if self.options.is.step_down && raft.state == StateRole::Leader && !raft.promotable() {
            raft.become_follower(raft.term, INVALID_ID);
        }
    }

    /// Builds the delta from the current configuration to the next.
    fn conf_change_between(&self, current_members: Membership, next_members: Membership) -> ConfChangeV2 {
        let mut conf_change_v2 = ConfChangeV2::default();
        if current_members.is_joint() {
            return conf_change_v2;
        }
        let nodes_by_change_type = [
            (next_members.voters & !current_members.voters, ConfChangeType::AddNode),
            (next_members.learners & !current_members.learners, ConfChangeType::AddLearnerNode),
            (
                current_members.all_nodes() & !(next_members.voters | next_members.learners),
                ConfChangeType::RemoveNode,
            ),
        ];
        let single_changes = nodes_by_change_type.into_iter().flat_map(|(node_mask, change_type)| {
            nodes_in_mask(node_mask).map(move |node| {
                let mut single_change =
                    ConfChangeSingle { node_id: to_raft_id(node), ..ConfChangeSingle::default() };
                single_change.set_change_type(change_type);
                single_change
            })
        });
        conf_change_v2.set_changes(single_changes.collect::<Vec<_>>().into());
        conf_change_v2.set_transition(match (next_members.is_joint(), self.options.is.manual_leave) {
            (false, _) => ConfChangeTransition::Auto,
            (true, false) => ConfChangeTransition::Implicit,
            (true, true) => ConfChangeTransition::Explicit,
        });
        conf_change_v2
    }
}

/// The membership after a configuration entry. An empty context means leaving joint consensus.
pub(super) fn members_after_entry(entry: &LibraryEntry, previous_members: Membership) -> Membership {
    Membership::from_bytes(&entry.context).unwrap_or(Membership { outgoing: 0, ..previous_members })
}

/// Converts a raft-rs configuration to the simulator's type. A voter being demoted to learner still
/// votes while the configuration is joint.
pub(super) fn to_membership(conf_state: &ConfState) -> Membership {
    let to_bitmask = |nodes: &[u64]| {
        nodes.iter().filter_map(|node| to_sim_id(*node)).fold(0, |mask, node| mask | node.bit())
    };
    Membership {
        voters: to_bitmask(&conf_state.voters),
        outgoing: to_bitmask(&conf_state.voters_outgoing),
        learners: to_bitmask(&conf_state.learners) | to_bitmask(&conf_state.learners_next),
    }
}

/// The inverse of [`to_membership`].
pub(super) fn to_conf_state(members: Membership, leaves_automatically: bool) -> ConfState {
    let to_ids = |mask: u64| nodes_in_mask(mask).map(to_raft_id).collect::<Vec<_>>();
    let mut conf_state = ConfState::default();
    conf_state.set_voters(to_ids(members.voters));
    conf_state.set_voters_outgoing(to_ids(members.outgoing));
    conf_state.set_learners(to_ids(members.learners & !members.outgoing));
    conf_state.set_learners_next(to_ids(members.learners & members.outgoing));
    conf_state.auto_leave = members.is_joint() && leaves_automatically;
    conf_state
}

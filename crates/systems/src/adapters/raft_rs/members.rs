//! Changes of the members in raft-rs: joint consensus, which the crate leaves by itself, and changes of one voter.
//!
//! The crate uses a configuration when it is applied, and each of its entries holds a change. In the log of the world it is a
//! whole configuration: the one that follows from the change. The crate sends it along as the context of the entry. So the
//! adapter can say at any time which change an entry stands for.

use crate::adapters::raft_rs::Server;
use crate::adapters::raft_rs::translate::{ours, theirs};
use raft::eraftpb::{
    ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2, ConfState, Entry as TheirEntry,
};
use raft::{INVALID_ID, StateRole};
use whitewater_check::membership::Membership;
use whitewater_scenario::text::nodes_of;
use whitewater_sim::effects::Effects;

impl Server {
    /// The members that the crate uses.
    pub(super) fn members(&self) -> Membership {
        shown(&self.node.raft.prs().conf().to_conf_state())
    }

    /// Proposes the wanted members. The crate drops the proposal if it has applied less than it must.
    pub(super) fn want(&mut self, wanted: Membership, effects: &mut Effects<'_, Self>) {
        let (now, raft) = (self.members(), &self.node.raft);
        if raft.state != StateRole::Leader || now.is_joint() || raft.has_pending_conf() {
            return effects.change_refused();
        }
        if now == wanted {
            return effects.members_changed(wanted);
        }
        let is_single = (now.voters ^ wanted.voters | now.learners ^ wanted.learners).count_ones() == 1;
        let outgoing = if is_single && self.single_changes { 0 } else { now.voters };
        let next = Membership { outgoing, ..wanted };
        let context = next.to_bytes().map_or_else(Vec::new, Vec::from);
        if self.node.propose_conf_change(context, change(now, next)).is_err() {
            return effects.change_refused();
        }
        self.wanted = Some(wanted);
        self.carry_out(effects);
    }

    /// Reports the wanted members when they are applied.
    pub(super) fn tell_members(&mut self, effects: &mut Effects<'_, Self>) {
        let Some(wanted) = self.wanted else { return };
        if self.members() == wanted {
            self.wanted = None;
            effects.members_changed(wanted);
        } else if self.node.raft.state != StateRole::Leader {
            self.wanted = None;
        }
    }

    /// Whether a leader must renew its snapshot: a node rejects a snapshot that does not list it.
    pub(super) fn snapshot_lacks_member(&self) -> bool {
        let (raft, store) = (&self.node.raft, self.node.store());
        let index = store.snapshot.last_index;
        let listed = store.members_at(index).everybody();
        let mut members = raft.prs().iter().filter_map(|(id, _)| ours(*id));
        index > 0 && raft.state == StateRole::Leader && members.any(|node| listed & node.bit() == 0)
    }

    /// Applies the configuration in an entry.
    pub(super) fn apply_members(&mut self, entry: &TheirEntry) {
        let now = self.members();
        let next = members_after(entry, now);
        let state =
            self.node.apply_conf_change(&change(now, next)).expect("raft-rs rejected a membership change");
        debug_assert_eq!(shown(&state), next, "from {now}");
        // The crate leaves it to the application to stop a removed or demoted leader (issue 373 of raft-rs).
        let raft = &mut self.node.raft;
        if self.steps_down && raft.state == StateRole::Leader && !raft.promotable() {
            raft.become_follower(raft.term, INVALID_ID);
        }
    }
}

/// The members after an entry that changes them. An entry without a context leaves the joint configuration.
pub(super) fn members_after(entry: &TheirEntry, before: Membership) -> Membership {
    Membership::of_bytes(&entry.context).unwrap_or(Membership { outgoing: 0, ..before })
}

/// The change that leads from one configuration to the next.
fn change(now: Membership, next: Membership) -> ConfChangeV2 {
    let mut change = ConfChangeV2::default();
    if now.is_joint() {
        return change;
    }
    let kinds = [
        (next.voters & !now.voters, ConfChangeType::AddNode),
        (next.learners & !now.learners, ConfChangeType::AddLearnerNode),
        (now.everybody() & !(next.voters | next.learners), ConfChangeType::RemoveNode),
    ];
    let singles = kinds.into_iter().flat_map(|(nodes, kind)| {
        nodes_of(nodes).map(move |node| {
            let mut single = ConfChangeSingle { node_id: theirs(node), ..ConfChangeSingle::default() };
            single.set_change_type(kind);
            single
        })
    });
    change.set_changes(singles.collect::<Vec<_>>().into());
    let transition =
        if next.is_joint() { ConfChangeTransition::Implicit } else { ConfChangeTransition::Auto };
    change.set_transition(transition);
    change
}

/// A configuration of the crate, as the world knows it. A voter that is to learn still votes while the configuration is
/// joint.
pub(super) fn shown(state: &ConfState) -> Membership {
    let set =
        |nodes: &[u64]| nodes.iter().filter_map(|node| ours(*node)).fold(0, |set, node| set | node.bit());
    Membership {
        voters: set(&state.voters),
        outgoing: set(&state.voters_outgoing),
        learners: set(&state.learners) | set(&state.learners_next),
    }
}

/// Reverses [`shown`].
pub(super) fn state_of(members: Membership) -> ConfState {
    let ids = |set: u64| nodes_of(set).map(theirs).collect::<Vec<_>>();
    let mut state = ConfState::default();
    state.set_voters(ids(members.voters));
    state.set_voters_outgoing(ids(members.outgoing));
    state.set_learners(ids(members.learners & !members.outgoing));
    state.set_learners_next(ids(members.learners & members.outgoing));
    state.auto_leave = members.is_joint();
    state
}

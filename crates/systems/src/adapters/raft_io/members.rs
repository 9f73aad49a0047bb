//! Single-server membership changes in raft-io.
//!
//! The crate cannot start a node that is not yet a member. The adapter starts such a node with a
//! configuration that contains only the initial voters, so that the node waits for a leader.

use crate::adapters::raft_io::{Server, to_raft_id, to_sim_id};
use raft_io::{Event, LogEntry, RaftLog};
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Entry, Index};
use whitewater_sim::effects::Effects;

impl Server {
    /// The node's current membership.
    pub(super) fn members(&self) -> Membership {
        Membership {
            voters: to_bitmask(self.raft.members()),
            outgoing: 0,
            learners: to_bitmask(self.raft.learners()),
        }
    }

    /// Proposes the first single-server change from the current membership towards the target.
    pub(super) fn propose_membership(&mut self, target_members: Membership, effects: &mut Effects<'_, Self>) {
        if let Some(change_event) = next_membership_event(self.members(), target_members) {
            match self.raft.step(change_event) {
                Ok(actions) => _ = self.process_actions(actions, effects),
                Err(_) => return effects.change_refused(),
            }
        }
        self.pending_membership = Some(target_members);
        self.report_membership_change(effects);
    }

    /// Reports the pending membership change once it is committed. Call after every step while a
    /// change is pending.
    pub(super) fn report_membership_change(&mut self, effects: &mut Effects<'_, Self>) {
        let Some(target_members) = self.pending_membership else { return };
        let log = self.raft.log();
        let is_config_entry = |index: Index| log.entry(index).is_some_and(|entry| entry.members().is_some());
        let is_committed = !(self.raft.commit_index() + 1..=log.last_index()).any(is_config_entry);
        let is_change_complete = self.members() == target_members && is_committed;
        if is_change_complete {
            effects.members_changed(target_members);
        }
        if is_change_complete || !self.raft.is_leader() {
            self.pending_membership = None;
        }
    }
}

/// The next single-server change that moves `current_members` towards `target_members`.
fn next_membership_event(current_members: Membership, target_members: Membership) -> Option<Event> {
    let lowest_id = |mask: u64| (mask != 0).then(|| 1 + u64::from(mask.trailing_zeros()));
    let new_voter_mask = target_members.voters & !current_members.voters;
    let removed_mask = current_members.all_nodes() & !target_members.all_nodes()
        | current_members.voters & target_members.learners;
    let new_learner_mask = target_members.learners & !current_members.all_nodes();
    lowest_id(new_voter_mask & current_members.learners)
        .map(Event::PromoteLearner)
        .or_else(|| lowest_id(new_voter_mask).map(Event::AddServer))
        .or_else(|| lowest_id(removed_mask).map(Event::RemoveServer))
        .or_else(|| lowest_id(new_learner_mask).map(Event::AddLearner))
}

fn to_bitmask(ids: &[u64]) -> u64 {
    ids.iter().fold(0, |mask, id| mask | to_sim_id(*id).bit())
}

fn to_node_ids(mask: u64) -> Vec<u64> {
    whitewater_scenario::text::nodes_in_mask(mask).map(to_raft_id).collect()
}

/// Encodes a configuration entry as a command for the simulated disk.
pub(super) fn membership_command(entry: &LogEntry) -> Option<Command> {
    let (voters, learners) = (to_bitmask(&entry.members()?), to_bitmask(&entry.learners()?));
    Membership { voters, outgoing: 0, learners }.to_command()
}

/// Converts an entry from the simulated disk to a raft-io configuration entry. Returns `None` if
/// the entry does not encode a membership.
pub(super) fn to_config_entry(index: Index, entry: &Entry) -> Option<LogEntry> {
    let members = Membership::from_command(entry.command?)?;
    Some(LogEntry::config_with_learners(
        entry.term,
        index,
        &to_node_ids(members.voters),
        &to_node_ids(members.learners),
    ))
}

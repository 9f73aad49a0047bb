//! Single-server membership changes in raft-io.
//!
//! The crate cannot start a node that is not yet a member. The adapter starts such a node with a
//! configuration that excludes it, so that it waits for a leader.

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
    pub(super) fn propose_membership(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        if let Some(change) = next_change(self.members(), target) {
            match self.raft.step(change) {
                Ok(actions) => _ = self.process_actions(actions, effects),
                Err(_) => return effects.change_refused(),
            }
        }
        self.pending_membership = Some(target);
        self.report_membership_change(effects);
    }

    /// Reports the pending membership change once it is committed. Call after every step while a
    /// change is pending.
    pub(super) fn report_membership_change(&mut self, effects: &mut Effects<'_, Self>) {
        let Some(target) = self.pending_membership else { return };
        let log = self.raft.log();
        let is_config_entry = |index: Index| log.entry(index).is_some_and(|entry| entry.members().is_some());
        let is_committed = !(self.raft.commit_index() + 1..=log.last_index()).any(is_config_entry);
        let is_done = self.members() == target && is_committed;
        if is_done {
            effects.members_changed(target);
        }
        if is_done || !self.raft.is_leader() {
            self.pending_membership = None;
        }
    }
}

/// The next single-server change that moves `current` towards `target`.
fn next_change(current: Membership, target: Membership) -> Option<Event> {
    let lowest_id = |mask: u64| (mask != 0).then(|| 1 + u64::from(mask.trailing_zeros()));
    let new_voters = target.voters & !current.voters;
    let removed = current.all_nodes() & !target.all_nodes() | current.voters & target.learners;
    let new_learners = target.learners & !current.all_nodes();
    lowest_id(new_voters & current.learners)
        .map(Event::PromoteLearner)
        .or_else(|| lowest_id(new_voters).map(Event::AddServer))
        .or_else(|| lowest_id(removed).map(Event::RemoveServer))
        .or_else(|| lowest_id(new_learners).map(Event::AddLearner))
}

fn to_bitmask(ids: &[u64]) -> u64 {
    ids.iter().fold(0, |mask, id| mask | to_sim_id(*id).bit())
}

fn node_ids(mask: u64) -> Vec<u64> {
    whitewater_scenario::text::nodes_in_mask(mask).map(to_raft_id).collect()
}

/// Encodes a configuration entry as a command for the simulated disk.
pub(super) fn membership_command(entry: &LogEntry) -> Option<Command> {
    let (voters, learners) = (to_bitmask(&entry.members()?), to_bitmask(&entry.learners()?));
    Membership { voters, outgoing: 0, learners }.to_command()
}

/// Decodes an entry from the simulated disk into the crate's configuration entry, if it is one.
pub(super) fn to_config_entry(index: Index, to_config_entry: &Entry) -> Option<LogEntry> {
    let members = Membership::from_command(to_config_entry.command?)?;
    Some(LogEntry::config_with_learners(
        to_config_entry.term,
        index,
        &node_ids(members.voters),
        &node_ids(members.learners),
    ))
}

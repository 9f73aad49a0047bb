//! Changes of the members in raft-io: one server at a time.
//!
//! The crate has no way to start a server that is not a member yet. Such a server begins with a configuration that it does
//! not belong to, so that it waits for a leader.

use crate::adapters::raft_io::{Server, node, theirs};
use raft_io::{Event, LogEntry, RaftLog};
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Entry, Index};
use whitewater_sim::effects::Effects;

impl Server {
    /// The members that the node uses.
    pub(super) fn members(&self) -> Membership {
        Membership { voters: set(self.raft.members()), outgoing: 0, learners: set(self.raft.learners()) }
    }

    /// Takes the first step from the present members to the wanted ones.
    pub(super) fn want(&mut self, wanted: Membership, effects: &mut Effects<'_, Self>) {
        if let Some(step) = next_step(self.members(), wanted) {
            match self.raft.step(step) {
                Ok(actions) => _ = self.carry_out(actions, effects),
                Err(_) => return effects.change_refused(),
            }
        }
        self.wanted = Some(wanted);
        self.tell_members(effects);
    }

    /// Reports the wanted members when they are committed. Must be called after each step while some are wanted.
    pub(super) fn tell_members(&mut self, effects: &mut Effects<'_, Self>) {
        let Some(wanted) = self.wanted else { return };
        let log = self.raft.log();
        let is_change = |index: Index| log.entry(index).is_some_and(|entry| entry.members().is_some());
        let is_settled = !(self.raft.commit_index() + 1..=log.last_index()).any(is_change);
        let is_done = self.members() == wanted && is_settled;
        if is_done {
            effects.members_changed(wanted);
        }
        if is_done || !self.raft.is_leader() {
            self.wanted = None;
        }
    }
}

/// The change of one server that leads from one configuration towards another.
fn next_step(now: Membership, wanted: Membership) -> Option<Event> {
    let first = |set: u64| (set != 0).then(|| 1 + u64::from(set.trailing_zeros()));
    let joins = wanted.voters & !now.voters;
    let leaves = now.everybody() & !wanted.everybody() | now.voters & wanted.learners;
    let learns = wanted.learners & !now.everybody();
    first(joins & now.learners)
        .map(Event::PromoteLearner)
        .or_else(|| first(joins).map(Event::AddServer))
        .or_else(|| first(leaves).map(Event::RemoveServer))
        .or_else(|| first(learns).map(Event::AddLearner))
}

fn set(ids: &[u64]) -> u64 {
    ids.iter().fold(0, |set, id| set | node(*id).bit())
}

fn ids(set: u64) -> Vec<u64> {
    whitewater_scenario::text::nodes_of(set).map(theirs).collect()
}

/// The entry of a configuration, for the world's disk.
pub(super) fn command_in(entry: &LogEntry) -> Option<Command> {
    let (voters, learners) = (set(&entry.members()?), set(&entry.learners()?));
    Membership { voters, outgoing: 0, learners }.to_command()
}

/// The crate's entry for a configuration that the world's disk holds.
pub(super) fn entry(index: Index, entry: &Entry) -> Option<LogEntry> {
    let members = Membership::of(entry.command?)?;
    Some(LogEntry::config_with_learners(entry.term, index, &ids(members.voters), &ids(members.learners)))
}

//! Builds and reads the votes, log IDs and entries of openraft 0.10.

use super::convert::{LEADER, NODES};
use super::spec::{CommandOf, ConfigOf, OpenraftSpec};
use openraft_0_10::entry::RaftEntry;
use openraft_0_10::type_config::alias;
use openraft_0_10::vote::{RaftLeaderId, RaftVote};
use std::fmt::Debug;
use whitewater_machine::openraft_0_10::values;

pub(super) type EntryOf<S> = alias::EntryOf<ConfigOf<S>>;
pub(super) type LogIdOf<S> = alias::LogIdOf<ConfigOf<S>>;
pub(super) type VoteOf<S> = alias::VoteOf<ConfigOf<S>>;

pub(super) fn vote<S: OpenraftSpec>(term: u64, node: u8, committed: bool) -> VoteOf<S> {
    RaftVote::from_leader_id(RaftLeaderId::new(term.into(), S::node_id(node)), committed)
}

pub(super) fn vote_term<S: OpenraftSpec>(vote: &VoteOf<S>) -> u64 {
    let leader = vote.leader_id();
    values::term::<S::Config>(leader.node_id(), &LogIdOf::<S>::new(leader.to_committed(), 0))
}

/// Returns true for what a new store may return in place of `None`.
pub(super) fn is_initial<S: OpenraftSpec>(vote: &VoteOf<S>) -> bool {
    vote_term::<S>(vote) == 0 && !vote.is_committed()
}

pub(super) fn log_id<S: OpenraftSpec>(term: u64, index: u64) -> LogIdOf<S> {
    values::log_id::<S::Config>(S::node_id(LEADER), term, index)
}

pub(super) fn term<S: OpenraftSpec>(id: &LogIdOf<S>) -> u64 {
    values::term::<S::Config>(&S::node_id(LEADER), id)
}

pub(super) fn command_entry<S: OpenraftSpec>(id: LogIdOf<S>, command: CommandOf<S>) -> EntryOf<S> {
    RaftEntry::new_normal(id, command)
}

pub(super) fn membership_entry<S: OpenraftSpec>(id: LogIdOf<S>) -> EntryOf<S> {
    S::membership_entry(id, NODES.map(|number| (S::node_id(number), S::node(number))).collect())
}

pub(super) fn id_of<S: OpenraftSpec>(entry: &EntryOf<S>) -> LogIdOf<S> {
    entry.log_id()
}

pub(super) fn command_in<S: OpenraftSpec>(entry: &EntryOf<S>) -> Option<&CommandOf<S>> {
    S::command_in(entry)
}

pub(super) fn membership_in<S: OpenraftSpec>(entry: &EntryOf<S>) -> Option<impl PartialEq + Debug + use<S>> {
    values::membership_in::<S::Config>(entry)
}

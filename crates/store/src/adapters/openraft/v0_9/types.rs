//! Builds and reads the votes, log IDs and entries of openraft 0.9.

use super::convert::{LEADER, NODES};
use super::spec::{CommandOf, NodeIdOf, NodeOf, OpenraftSpec};
use openraft::entry::{RaftEntry, RaftPayload};
use openraft::{CommittedLeaderId, EntryPayload, LogId, Membership, Vote};
use std::collections::BTreeMap;

pub(super) type EntryOf<S> = openraft::Entry<<S as OpenraftSpec>::Config>;
pub(super) type LogIdOf<S> = LogId<NodeIdOf<S>>;
pub(super) type VoteOf<S> = Vote<NodeIdOf<S>>;

pub(super) fn vote<S: OpenraftSpec>(term: u64, node: u8, committed: bool) -> VoteOf<S> {
    Vote { committed, ..Vote::new(term, S::node_id(node)) }
}

pub(super) fn vote_term<S: OpenraftSpec>(vote: &VoteOf<S>) -> u64 {
    vote.leader_id.term
}

/// Returns true for what a new store may return in place of `None`.
pub(super) fn is_initial<S: OpenraftSpec>(vote: &VoteOf<S>) -> bool {
    *vote == Vote::default()
}

pub(super) fn log_id<S: OpenraftSpec>(term: u64, index: u64) -> LogIdOf<S> {
    // `Raft::initialize` writes index 0 before there is a leader.
    let leader = if index == 0 { Default::default() } else { S::node_id(LEADER) };
    LogId::new(CommittedLeaderId::new(term, leader), index)
}

pub(super) fn term<S: OpenraftSpec>(id: &LogIdOf<S>) -> u64 {
    id.leader_id.term
}

pub(super) fn command_entry<S: OpenraftSpec>(log_id: LogIdOf<S>, command: CommandOf<S>) -> EntryOf<S> {
    openraft::Entry { log_id, payload: EntryPayload::Normal(command) }
}

pub(super) fn membership_entry<S: OpenraftSpec>(id: LogIdOf<S>) -> EntryOf<S> {
    let nodes: BTreeMap<_, _> = NODES.map(|number| (S::node_id(number), S::node(number))).collect();
    RaftEntry::new_membership(id, Membership::new(vec![nodes.keys().cloned().collect()], nodes))
}

pub(super) fn id_of<S: OpenraftSpec>(entry: &EntryOf<S>) -> LogIdOf<S> {
    entry.log_id.clone()
}

pub(super) fn command_in<S: OpenraftSpec>(entry: &EntryOf<S>) -> Option<&CommandOf<S>> {
    if let EntryPayload::Normal(command) = &entry.payload { Some(command) } else { None }
}

pub(super) fn membership_in<S: OpenraftSpec>(
    entry: &EntryOf<S>,
) -> Option<&Membership<NodeIdOf<S>, NodeOf<S>>> {
    entry.get_membership()
}

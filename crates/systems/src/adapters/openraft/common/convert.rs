//! Converts between openraft's log IDs, entries and configurations, and those of the simulator.

use super::openraft::EntryPayload;
use super::{LeaderId, LogEntry, LogId, RaftMembership, new_membership};
use std::collections::BTreeSet;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Entry, Index, Term};
use whitewater_scenario::text::nodes_in_mask;

pub(super) fn to_sim_entry(entry: &LogEntry) -> Entry {
    let command = match &entry.payload {
        EntryPayload::Normal(word) => Command::from_word(*word),
        EntryPayload::Membership(members) if entry.log_id.index > 0 => to_sim_members(members).to_command(),
        EntryPayload::Blank | EntryPayload::Membership(_) => None,
    };
    Entry { term: to_sim_term(&entry.log_id.leader_id), command }
}

pub(super) fn to_log_entry(index: Index, entry: &Entry, initial_members: Membership) -> LogEntry {
    let to_payload = |members| EntryPayload::Membership(to_raft_members(members));
    let payload = match entry.command {
        Some(command) => {
            Membership::from_command(command).map_or(EntryPayload::Normal(command.word()), to_payload)
        }
        None if index == 1 => to_payload(initial_members),
        None => EntryPayload::Blank,
    };
    LogEntry { log_id: to_log_id(index, entry.term), payload }
}

pub(super) fn to_log_id(index: Index, term: Term) -> LogId {
    LogId::new(to_leader_id(term), index - 1)
}

pub(super) fn to_sim_index(log_id: Option<LogId>) -> Index {
    log_id.map_or(0, |log_id| log_id.index + 1)
}

/// The index and the term of an entry, or zeros for the start of the log.
pub(super) fn to_sim_position(log_id: Option<LogId>) -> (Index, Term) {
    (to_sim_index(log_id), log_id.map_or(0, |log_id| to_sim_term(&log_id.leader_id)))
}

pub(super) fn to_sim_term(leader: &LeaderId) -> Term {
    leader.term << 8 | leader.node_id
}

pub(super) fn to_leader_id(term: Term) -> LeaderId {
    LeaderId { term: term >> 8, node_id: term & 0xff }
}

pub(super) fn to_sim_members(members: &RaftMembership) -> Membership {
    let add = |mask: u64, id: u64| mask | 1 << id;
    let mut voter_sets = members.get_joint_config().iter().rev().map(|ids| ids.iter().copied().fold(0, add));
    let voters = voter_sets.next().unwrap_or(0);
    let outgoing = voter_sets.next().unwrap_or(0);
    let nodes = members.nodes().map(|(id, _)| *id).fold(0, add);
    Membership { voters, outgoing, learners: nodes & !(voters | outgoing) }
}

pub(super) fn to_raft_members(members: Membership) -> RaftMembership {
    let voter_sets = [members.outgoing, members.voters].into_iter().filter(|mask| *mask != 0);
    new_membership(voter_sets.map(to_ids).collect(), to_ids(members.all_nodes()))
}

pub(super) fn to_ids(mask: u64) -> BTreeSet<u64> {
    nodes_in_mask(mask).map(|node| node.0.into()).collect()
}

pub(super) fn to_words<const N: usize>(bytes: &[u8]) -> [u64; N] {
    std::array::from_fn(|position| u64::from_le_bytes(bytes.as_chunks().0[position]))
}

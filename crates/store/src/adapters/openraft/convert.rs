//! Converts votes and entries between Whitewater's form and openraft's.
//!
//! In openraft every vote names a node, and votes only grow, even within a term. So a term without a vote is
//! a vote for node 1, and a vote for Whitewater's node `n` is a committed vote for node `n + 1`. That is the
//! greater one with and without openraft's feature `single-term-leader`.

use super::spec::{NodeIdOf, NodeOf, OpenraftSpec};
use crate::client::store::BoxError;
use crate::protocol::Entry;
use openraft::{CommittedLeaderId, EntryPayload, LogId, Membership, Vote};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

pub(super) type EntryOf<S> = openraft::Entry<<S as OpenraftSpec>::Config>;
pub(super) type LogIdOf<S> = LogId<NodeIdOf<S>>;
type VoteOf<S> = Vote<NodeIdOf<S>>;

const NODES: RangeInclusive<u8> = 1..=4;

/// The leader of every term. It is the lowest node, so that no log ID is ahead of its term's vote.
const LEADER: u8 = 1;

/// One entry in this many that have no data is a membership. The others are blank.
const MEMBERSHIP_PERIOD: u64 = 2;

pub(super) fn vote<S: OpenraftSpec>(term: u64, vote: u64) -> Result<VoteOf<S>, BoxError> {
    let node = S::node_id((vote + 1).try_into()?);
    Ok(if vote == 0 { Vote::new(term, node) } else { Vote::new_committed(term, node) })
}

/// Reverses [`vote`]. A store may clear `committed` at a restart, which costs only an election.
pub(super) fn term_and_vote<S: OpenraftSpec>(vote: Option<VoteOf<S>>) -> Result<(u64, u64), BoxError> {
    let Some(vote) = vote.filter(|vote| *vote != Vote::default()) else { return Ok((0, 0)) };
    let number = NODES.into_iter().find(|&number| vote.leader_id.voted_for() == Some(S::node_id(number)));
    let number = number.ok_or_else(|| format!("`read_vote` returns {vote}, which was never saved"))?;
    Ok((vote.leader_id.term, u64::from(number) - 1))
}

pub(super) fn log_id<S: OpenraftSpec>(term: u64, index: u64) -> LogIdOf<S> {
    // `Raft::initialize` writes index 0 before there is a leader.
    let leader = if index == 0 { Default::default() } else { S::node_id(LEADER) };
    LogId::new(CommittedLeaderId::new(term, leader), index)
}

/// Returns true if [`log_id`] can produce this ID.
pub(super) fn is_possible<S: OpenraftSpec>(id: &LogIdOf<S>) -> bool {
    *id == log_id::<S>(id.leader_id.term, id.index) && (id.index == 0) == (id.leader_id.term == 0)
}

fn membership<S: OpenraftSpec>() -> Membership<NodeIdOf<S>, NodeOf<S>> {
    let nodes: BTreeMap<_, _> = NODES.map(|number| (S::node_id(number), S::node(number))).collect();
    Membership::new(vec![nodes.keys().cloned().collect()], nodes)
}

pub(super) fn to_openraft<S: OpenraftSpec>(entry: &Entry) -> EntryOf<S> {
    let payload = match (entry.data.as_str(), entry.index % MEMBERSHIP_PERIOD) {
        ("", 0) => EntryPayload::Membership(membership::<S>()),
        ("", _) => EntryPayload::Blank,
        (text, _) => EntryPayload::Normal(S::command(text.to_owned())),
    };
    openraft::Entry { log_id: log_id::<S>(entry.term, entry.index), payload }
}

/// Reverses [`to_openraft`]. Damage outside the text becomes data that was never written.
pub(super) fn from_openraft<S: OpenraftSpec>(entry: &EntryOf<S>) -> Entry {
    let id = &entry.log_id;
    let is_membership_index = id.index.is_multiple_of(MEMBERSHIP_PERIOD);
    let data = match &entry.payload {
        _ if !is_possible::<S>(id) => format!("damaged log ID: {id}"),
        EntryPayload::Normal(command) => match S::text(command) {
            text if text.is_empty() => "damaged payload: an empty command".to_owned(),
            text => text,
        },
        EntryPayload::Blank if !is_membership_index => String::new(),
        EntryPayload::Membership(found) if is_membership_index && *found == membership::<S>() => {
            String::new()
        }
        EntryPayload::Blank => "damaged payload: blank".to_owned(),
        EntryPayload::Membership(found) => format!("damaged payload: {found:?}"),
    };
    Entry::new(id.index, id.leader_id.term, data)
}

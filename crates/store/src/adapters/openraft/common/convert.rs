//! Converts votes and entries between Whitewater's form and openraft's.
//!
//! In openraft every vote names a node, and votes only grow, even within a term. So a term without a vote is
//! a vote for node 1, and a vote for Whitewater's node `n` is a committed vote for node `n + 1`. That is the
//! greater one whether or not a term can have several leaders.

use super::openraft::entry::RaftEntry;
use super::spec::OpenraftSpec;
use super::types::{self, EntryOf, LogIdOf, VoteOf, log_id, membership_entry, membership_in};
use crate::client::store::BoxError;
use crate::protocol::Entry;
use std::ops::RangeInclusive;

pub(super) const NODES: RangeInclusive<u8> = 1..=4;

/// The leader of every term. It is the lowest node, so that no log ID is ahead of its term's vote.
pub(super) const LEADER: u8 = 1;

/// One entry in this many that have no data is a membership. The others are blank.
const MEMBERSHIP_PERIOD: u64 = 2;

pub(super) fn vote<S: OpenraftSpec>(term: u64, vote: u64) -> Result<VoteOf<S>, BoxError> {
    Ok(types::vote::<S>(term, (vote + 1).try_into()?, vote != 0))
}

/// Reverses [`vote`]. A store may clear `committed` at a restart, which costs only an election.
pub(super) fn term_and_vote<S: OpenraftSpec>(vote: Option<VoteOf<S>>) -> Result<(u64, u64), BoxError> {
    let Some(vote) = vote.filter(|vote| !types::is_initial::<S>(vote)) else { return Ok((0, 0)) };
    let term = types::vote_term::<S>(&vote);
    let is_for =
        |&node: &u8| [false, true].map(|committed| types::vote::<S>(term, node, committed)).contains(&vote);
    let number = NODES.into_iter().find(is_for);
    let number = number.ok_or_else(|| format!("`read_vote` returns {vote}, which was never saved"))?;
    Ok((term, u64::from(number) - 1))
}

/// Returns true if [`log_id`] can produce this ID.
pub(super) fn is_possible<S: OpenraftSpec>(id: &LogIdOf<S>) -> bool {
    let term = types::term::<S>(id);
    *id == log_id::<S>(term, id.index) && (id.index == 0) == (term == 0)
}

pub(super) fn to_openraft<S: OpenraftSpec>(entry: &Entry) -> EntryOf<S> {
    let id = log_id::<S>(entry.term, entry.index);
    match (entry.data.as_str(), entry.index % MEMBERSHIP_PERIOD) {
        ("", 0) => membership_entry::<S>(id),
        ("", _) => RaftEntry::new_blank(id),
        (text, _) => types::command_entry::<S>(id, S::command(text.to_owned())),
    }
}

/// Reverses [`to_openraft`]. Damage outside the text becomes data that was never written.
pub(super) fn from_openraft<S: OpenraftSpec>(entry: &EntryOf<S>) -> Entry {
    let id = types::id_of::<S>(entry);
    let without_data = Entry::new(id.index, types::term::<S>(&id), "");
    let data = match (types::command_in::<S>(entry).map(S::text), membership_in::<S>(entry)) {
        _ if !is_possible::<S>(&id) => format!("damaged log ID: {id}"),
        (Some(text), None) if text.is_empty() => "damaged payload: an empty command".to_owned(),
        (Some(text), None) => text,
        (None, found) if found == membership_in::<S>(&to_openraft::<S>(&without_data)) => String::new(),
        (None, None) => "damaged payload: blank".to_owned(),
        (_, Some(found)) => format!("damaged payload: {found:?}"),
    };
    Entry::new(id.index, without_data.term, data)
}

//! The decisions about the members of the cluster. `§6` is the extended paper; the others are sections of Ongaro's thesis.

use super::may_read;
use crate::members::{Members, NodeSet, Placed};
use crate::progress::Progress;
use crate::state::State;
use crate::types::Index;

/// §4.1: a leader begins a change only when the one before is committed. It must also have committed an entry of its own
/// term. Without this, two leaders can change the same configuration in different ways, and then two majorities need not
/// have a node in common. The thesis does not have this condition; its author added it in 2015.
#[must_use]
pub fn may_change<C>(state: &State<C>) -> bool {
    !state.members.is_joint() && state.members_since <= state.commit_index && may_read(state)
}

/// §4.2.1: a learner may vote when it has everything that is committed. Otherwise the cluster might have to wait for it.
#[must_use]
pub fn has_caught_up(learner: &Progress, commit_index: Index) -> bool {
    learner.match_index >= commit_index
}

/// §6: a majority of the voters decides. While the configuration is joint, a majority of the old voters is needed as well.
#[must_use]
pub fn electorates(members: &Members) -> [NodeSet; 2] {
    [members.voters, members.outgoing]
}

/// §6: the new configuration follows when the joint one is committed. From then on, no majority of the old voters can decide
/// alone.
#[must_use]
pub fn leaves_joint<C>(state: &State<C>) -> bool {
    state.members_since <= state.commit_index
}

/// §6: a leader that is not a member of the new configuration steps down when this is committed. Until then it leads, and
/// does not count itself.
#[must_use]
pub fn retires<C>(state: &State<C>) -> bool {
    !state.members.votes(state.id) && state.members_since <= state.commit_index
}

/// §6: a configuration is taken back if its entry is removed from the log.
#[must_use]
pub fn takes_back<C>(_state: &State<C>, _from: Index) -> bool {
    true
}

/// §6: a node uses the latest configuration in its log, whether it is committed or not.
#[must_use]
pub fn in_force<C>(_state: &State<C>, known: &[Placed]) -> Placed {
    known.last().copied().unwrap_or_default()
}

/// §4.2.2: a node stands for election if it votes in the last configuration that it knows to be committed, or in a later one.
/// A node that is being removed may still be needed until this is committed.
#[must_use]
pub fn may_stand<C>(state: &State<C>, since_commit: &[Placed]) -> bool {
    since_commit.iter().any(|placed| placed.members.votes(state.id))
}

/// thesis §4.1: until the final configuration is committed, a new leader may overwrite it.
pub(super) fn change_is_complete<C>(state: &State<C>) -> bool {
    state.members_since <= state.commit_index && !state.members.is_joint()
}

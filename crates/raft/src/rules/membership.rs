//! The rules for membership changes. §6 refers to the extended paper, other sections to Ongaro's thesis.

use super::may_read;
use crate::members::{IndexedMembers, Members, NodeSet};
use crate::progress::Progress;
use crate::state::State;
use crate::types::Index;

/// §4.1: a leader starts a change only when the previous one is committed, and when it has committed an
/// entry of its own term. Otherwise two leaders could change the same configuration in different ways,
/// with disjoint majorities. The second condition is not in the thesis; its author added it in 2015.
#[must_use]
pub fn may_change<C>(state: &State<C>) -> bool {
    // `may_read` is true once the leader has committed an entry of its own term.
    !state.members.is_joint() && state.members_since <= state.commit_index && may_read(state)
}

/// §4.2.1: a learner may be promoted when it has all committed entries. Otherwise it could stall commits.
#[must_use]
pub fn has_caught_up(learner_progress: &Progress, commit_index: Index) -> bool {
    learner_progress.match_index >= commit_index
}

/// §6: the voter sets that each need a majority: the voters and, in a joint configuration, the old voters.
#[must_use]
pub fn electorates(members: &Members) -> [NodeSet; 2] {
    [members.voters, members.outgoing]
}

/// §6: the leader appends the new configuration when the joint one is committed. From then on, the old
/// voters cannot form a quorum on their own.
#[must_use]
pub fn leaves_joint<C>(state: &State<C>) -> bool {
    state.members_since <= state.commit_index
}

/// §6: a leader that is not a voter in the new configuration steps down when that is committed. Until
/// then it keeps leading, but does not count itself in quorums.
#[must_use]
pub fn retires<C>(state: &State<C>) -> bool {
    !state.members.is_voter(state.id) && state.members_since <= state.commit_index
}

/// §6: a configuration is rolled back if its entry is removed from the log.
#[must_use]
pub fn takes_back<C>(_state: &State<C>, _from_index: Index) -> bool {
    true
}

/// §6: a node uses the latest configuration in its log, whether it is committed or not.
#[must_use]
pub fn in_force<C>(_state: &State<C>, configs: &[IndexedMembers]) -> IndexedMembers {
    configs.last().copied().unwrap_or_default()
}

/// §4.2.2: a node may start an election if it is a voter in the last committed configuration or in a
/// later one. A node that is being removed may still be needed until its removal is committed.
#[must_use]
pub fn may_stand<C>(state: &State<C>, configs_since_commit: &[IndexedMembers]) -> bool {
    configs_since_commit.iter().any(|config| config.members.is_voter(state.id))
}

/// A membership change is complete once its final (non-joint) configuration is committed. Until
/// then, a new leader may overwrite that configuration (thesis §4.1).
pub(super) fn change_is_complete<C>(state: &State<C>) -> bool {
    state.members_since <= state.commit_index && !state.members.is_joint()
}

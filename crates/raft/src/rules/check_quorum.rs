//! The rules of CheckQuorum and leader stickiness. Sections are those of Ongaro's thesis.

use super::View;
use crate::features::Time;
use crate::message::Body;
use crate::quorum;

/// §4.2.3: a node that hears a leader neither enters the term of a candidate nor votes for it. If the leader itself has
/// told the candidate to stand, it sends another message. A candidate of an old term gets its answer.
#[must_use]
pub fn ignores_candidate<C>(view: &View<'_, C>, hears_leader: bool) -> bool {
    let asks = matches!(view.message.body, Body::RequestVote { .. });
    asks && view.message.term >= view.state.current_term && hears_leader
}

/// §6.2: a leader hears a node that has sent something within its patience.
#[must_use]
pub fn is_in_touch(heard: Time, now: Time, patience: Time) -> bool {
    now.saturating_sub(heard) < patience
}

/// §6.2: a leader needs a majority to go on.
#[must_use]
pub fn leads_on(in_touch: usize, voters: usize) -> bool {
    in_touch >= quorum::majority(voters)
}

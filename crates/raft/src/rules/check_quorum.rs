//! The rules of CheckQuorum, and of ignoring vote requests while a leader is active. Section numbers
//! refer to Ongaro's thesis.

use super::View;
use crate::features::Time;
use crate::message::Body;
use crate::quorum;

/// §4.2.3: a node with an active leader neither adopts a candidate's term nor votes for it. A transfer
/// target uses a different message, so it is exempt. A stale candidate still gets its rejection.
#[must_use]
pub fn ignores_candidate<C>(view: &View<'_, C>, has_active_leader: bool) -> bool {
    let is_vote_request = matches!(view.message.body, Body::RequestVote { .. });
    is_vote_request && view.message.term >= view.state.current_term && has_active_leader
}

/// §6.2: a peer is active if the leader has heard from it within the timeout.
#[must_use]
pub fn is_in_touch(last_contact: Time, now: Time, timeout: Time) -> bool {
    now.saturating_sub(last_contact) < timeout
}

/// §6.2, CheckQuorum: a leader remains leader only while a majority is active.
#[must_use]
pub fn leads_on(active_voter_count: usize, voter_count: usize) -> bool {
    active_voter_count >= quorum::majority(voter_count)
}

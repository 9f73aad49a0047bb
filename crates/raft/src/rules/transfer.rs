//! The rules of leadership transfer. Sections are those of Ongaro's thesis.

use super::View;
use crate::features::Time;
use crate::progress::Progress;
use crate::types::Index;

/// §3.10: the target has the whole log of the leader. A node that lacks entries could not be elected.
#[must_use]
pub fn may_take_over(target: &Progress, last_index: Index) -> bool {
    target.match_index == last_index
}

/// §3.10: a transfer that takes longer than an election timeout has failed.
#[must_use]
pub fn gives_transfer_up(waited: Time, election_timeout_max: Time) -> bool {
    waited >= election_timeout_max
}

/// §3.10: only the leader of the present term can tell a node to stand for election.
#[must_use]
pub fn obeys_timeout_now<C>(view: &View<'_, C>) -> bool {
    view.message.term == view.state.current_term
}

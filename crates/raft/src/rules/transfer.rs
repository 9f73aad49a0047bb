//! The rules of leadership transfer. Section numbers refer to Ongaro's thesis.

use super::View;
use crate::features::Time;
use crate::progress::Progress;
use crate::types::Index;

/// §3.10: the transfer target must have the leader's whole log, or it might not be elected.
#[must_use]
pub fn may_take_over(target_progress: &Progress, last_index: Index) -> bool {
    target_progress.match_index == last_index
}

/// §3.10: a transfer that takes longer than an election timeout has failed.
#[must_use]
pub fn gives_transfer_up(elapsed: Time, election_timeout_max: Time) -> bool {
    elapsed >= election_timeout_max
}

/// §3.10: a TimeoutNow is valid only if it is from the leader of the current term.
#[must_use]
pub fn obeys_timeout_now<C>(view: &View<'_, C>) -> bool {
    view.message.term == view.state.current_term
}

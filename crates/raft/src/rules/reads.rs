//! The rules of ReadIndex and lease reads. Section numbers refer to Ongaro's thesis.

use super::View;
use crate::features::{Features, Lease, Time};
use crate::members::{Members, NodeSet};
use crate::message::{Body, Extension};
use crate::state::State;
use crate::types::NodeId;

/// The denominator for clock drift, which is given in percent.
const PERCENT: u64 = 100;

/// §6.4.1: a restarted node assumes recent leader contact if leases are enabled. It may have confirmed
/// a lease before the crash, so it ignores vote requests until that lease must have expired.
#[must_use]
pub fn heard_before(features: &Features) -> bool {
    features.lease_drift.is_some()
}

/// §6.4: a leader may serve reads only after it has committed an entry of its own term. Until then,
/// it does not know which entries of earlier terms are committed.
#[must_use]
pub fn may_read<C>(state: &State<C>) -> bool {
    state.log.term_at(state.commit_index) == Some(state.current_term)
}

/// §6.4: a reply confirms leadership only for the latest round, which was sent after its reads arrived.
#[must_use]
pub fn confirms<C>(view: &View<'_, C>, latest_round: u64) -> bool {
    let Body::Extension(Extension::HeartbeatReply { round }) = view.message.body else { return false };
    round == latest_round && view.message.term == view.state.current_term
}

/// §6.4.1: returns when a lease expires. Each node that acknowledged the round ignores vote requests for
/// the min election timeout, but its clock may run faster than the leader's, and it may have replied
/// immediately. After a transfer attempt there is no lease, because the target's requests are exempt.
#[must_use]
pub fn lease_until(lease: &Lease) -> Time {
    // Shorten the lease by the max drift, so that it expires before the fastest follower's timeout.
    let duration = lease.election_timeout_min.saturating_mul(PERCENT) / (PERCENT + u64::from(lease.drift));
    if lease.transferred { 0 } else { lease.asked_at.saturating_add(duration) }
}

/// thesis §6.4: a read quorum must intersect every election quorum, so only voters count.
pub(super) fn counts_for_reads(_members: &Members, voters: NodeSet, node: NodeId) -> bool {
    voters.contains(node)
}

/// A lease starts when the heartbeat was first sent, not when it was resent, because a reply may
/// answer any copy of the heartbeat (thesis §6.4.1).
pub(super) fn round_start(first_sent_at: Time, _resent_at: Time) -> Time {
    first_sent_at
}

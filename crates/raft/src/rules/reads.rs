//! The rules of ReadIndex and lease reads. Sections are those of Ongaro's thesis.

use super::View;
use crate::features::{Features, Lease, Time};
use crate::members::{Members, NodeSet};
use crate::message::{Body, Extension};
use crate::state::State;
use crate::types::NodeId;

/// Clock drift is given in percent.
const PERCENT: u64 = 100;

/// §6.4.1: a leader may have a lease that depends on this node, which no longer knows it. So the node waits until the
/// lease must be over.
#[must_use]
pub fn heard_before(features: &Features) -> bool {
    features.lease_drift.is_some()
}

/// §6.4: a new leader does not know which entries of earlier terms are committed until it has committed one of its own.
#[must_use]
pub fn may_read<C>(state: &State<C>) -> bool {
    state.log.term_at(state.commit_index) == Some(state.current_term)
}

/// §6.4: the reply answers the latest question, which was sent after the reads had arrived that wait for it.
#[must_use]
pub fn confirms<C>(view: &View<'_, C>, latest: u64) -> bool {
    let Body::Extension(Extension::HeartbeatReply { round }) = view.message.body else { return false };
    round == latest && view.message.term == view.state.current_term
}

/// §6.4.1: each node that has confirmed the leader ignores candidates for the shortest election timeout. Its clock may run
/// faster than the leader's, and it may have answered at once. A leader that has tried to hand over has no lease, because
/// the candidate that it has named is not ignored.
#[must_use]
pub fn lease_until(lease: &Lease) -> Time {
    let length = lease.election_timeout_min.saturating_mul(PERCENT) / (PERCENT + u64::from(lease.drift));
    if lease.transferred { 0 } else { lease.asked_at.saturating_add(length) }
}

/// thesis §6.4: a read quorum must intersect every election quorum, so only voters count.
pub(super) fn counts_for_reads(_members: &Members, voters: NodeSet, node: NodeId) -> bool {
    voters.contains(node)
}

/// thesis §6.4.1: a reply may answer any copy of the heartbeat, so the lease starts with the first.
pub(super) fn round_start(first_sent: Time, _resent: Time) -> Time {
    first_sent
}

//! Decides whether a problem has lasted too long to be bad luck.

use crate::recording::FrameIndex;
use crate::why::explainer::Explainer;
use whitewater_check::observe::Role;
use whitewater_check::types::Nanos;
use whitewater_sim::verdict::EarlyEnd;

/// A duration, in multiples of the minimum election timeout. A leadership transfer that takes
/// longer counts as stuck, and a leader that lasts longer counts as stable.
pub(super) const STALL_ELECTION_TIMEOUTS: Nanos = 20;

/// How often something must fail before the explanation blames a step for it. The first and the last
/// failure must also be more than this many election timeouts apart.
pub(super) const MIN_FAILED_ATTEMPTS: usize = 5;
const MIN_FAILURES_IN_STORM: usize = 1_000;

impl Explainer<'_> {
    /// Given the trace positions of repeated failures, returns the first position if there are at least
    /// `MIN_FAILED_ATTEMPTS` failures and they span more than that many election timeouts. A message storm ends the run
    /// sooner than that, so there the number decides.
    pub(super) fn first_of_sustained_failures(&self, positions: &[usize]) -> Option<usize> {
        let first_pos = *positions.first()?;
        let last_pos = *positions.last()?;
        let time_span = self.record_at(last_pos).time - self.record_at(first_pos).time;
        (positions.len() >= MIN_FAILED_ATTEMPTS
            && time_span > self.recording.election_timeout_min().saturating_mul(MIN_FAILED_ATTEMPTS as u64)
            || positions.len() >= MIN_FAILURES_IN_STORM && self.is_storm())
        .then_some(first_pos)
    }

    /// Returns true if no node is leader at any time from `since_frame` to the end of the run.
    pub(super) fn is_leaderless(&self, since_frame: FrameIndex) -> bool {
        self.node_ids().all(|node| {
            self.recording
                .history(node)
                .first_frame_where(since_frame, |state| state.up && state.role == Role::Leader)
                .is_none()
        })
    }

    pub(super) fn is_storm(&self) -> bool {
        self.verdict.early_end() == Some(EarlyEnd::MessageStorm)
    }
}

//! A liveness probe that checks that CheckQuorum deposes no leader of a healthy cluster. Such a cluster still
//! completes every request, but has an outage for each needless election.

use super::attempt::{ProbeRetryState, ProbeStatus};
use crate::monitors::step_down::Resignations;
use crate::recovery::Recovery;
use crate::recovery::allowances::Allowance;
use crate::view::ClusterView;
use whitewater_check::finding::Stall;
use whitewater_check::types::Nanos;

/// A slow reply can cost one leader its quorum, so the probe fails only after this many resignations in a row.
const RESIGNATIONS_TO_FAIL: u32 = 4;

#[derive(Clone, Copy, Debug)]
pub(super) struct StabilityProbe {
    resignations_at_start: u32,
}

impl Recovery {
    /// Returns a probe, at most once in a run, if a leader has stepped down while it could reach a quorum.
    pub(super) fn stability_probe_if_needed(&mut self, resignations: Resignations) -> Option<StabilityProbe> {
        let is_needed =
            resignations.count > 0 && !std::mem::replace(&mut self.probes.has_probed_stability, true);
        is_needed.then_some(StabilityProbe { resignations_at_start: resignations.count })
    }

    pub(super) fn poll_stability_probe(
        &mut self,
        view: &ClusterView<'_>,
        resignations: Resignations,
        probe: StabilityProbe,
        attempts: &ProbeRetryState,
    ) -> ProbeStatus {
        let (now, title) = (view.environment.now, Stall::UnstableLeader.title());
        let time_as_leader = now - view.environment.counters.last_election_at.max(attempts.start.time);
        let leader = view.leader().and_then(|leader| view.replica(leader));
        let has_failed = resignations.count - probe.resignations_at_start >= RESIGNATIONS_TO_FAIL;
        if has_failed && !self.allows(view, Allowance::SlowRoundTrips) {
            let message = format!(
                "{title}: {RESIGNATIONS_TO_FAIL} times in a row, an idle leader stepped down on its own timer, although it could reach a quorum"
            );
            return ProbeStatus::Failed {
                kind: Stall::UnstableLeader,
                request: None,
                node: attempts.start.node,
                message,
                cause: title.to_owned(),
            };
        }
        let tenure = resignations.last_tenure;
        let has_outlasted = |limit: Nanos| time_as_leader > limit.saturating_add(tenure);
        if leader.is_some_and(|leader| leader.leads_unheard().is_none_or(has_outlasted)) {
            return ProbeStatus::Finished;
        }
        // The time that the probe must wait for resignations does not count against its limit.
        let waiting_time = tenure * u64::from(RESIGNATIONS_TO_FAIL);
        if has_failed || attempts.has_expired(now.saturating_sub(waiting_time).max(attempts.start.time)) {
            self.probes.record_skipped_probe(Stall::UnstableLeader);
            return ProbeStatus::Finished;
        }
        ProbeStatus::Pending
    }
}

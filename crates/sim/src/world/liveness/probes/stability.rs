//! A liveness probe that checks that CheckQuorum deposes no leader of a healthy cluster. Such a cluster still
//! completes every request, but has an outage for each needless election.

use super::attempt::{ProbeRetryState, ProbeStatus};
use crate::replica::System;
use crate::world::World;
use crate::world::liveness::allowances::Allowance;
use crate::world::liveness::stall::Stall;
use whitewater_check::observe::Observe;
use whitewater_check::types::{Nanos, NodeId};

/// A slow reply can cost one leader its quorum, so the probe fails only after this many resignations in a row.
const RESIGNATIONS_TO_FAIL: u32 = 4;

/// A leader that resigns after more than this many maximum election timeouts may rotate by design.
const MAX_TENURE_ELECTION_TIMEOUTS: Nanos = 20;

#[derive(Clone, Copy, Debug)]
pub(super) struct StabilityProbe {
    resignations_at_start: u32,
}

impl<S: System> World<S> {
    /// Records that a leader with CheckQuorum has stepped down on one of its timers.
    #[cold]
    pub(in crate::world::liveness) fn on_resignation(&mut self, node: NodeId) {
        if self.membership_of_node(node).voters & node.bit() != 0 && self.can_serve_requests(node) {
            self.probes.resignation_count += 1;
            let tenure = self.environment.now - self.environment.counters.last_election_at;
            let may_rotate = tenure > self.election_timeouts_to_nanos(MAX_TENURE_ELECTION_TIMEOUTS);
            self.probes.last_tenure = if may_rotate { 0 } else { tenure };
        }
    }

    /// Returns a probe, at most once in a run, if a leader has stepped down while it could reach a quorum.
    pub(super) fn stability_probe_if_needed(&mut self) -> Option<StabilityProbe> {
        let is_needed = self.probes.resignation_count > 0
            && !std::mem::replace(&mut self.probes.has_probed_stability, true);
        is_needed.then_some(StabilityProbe { resignations_at_start: self.probes.resignation_count })
    }

    pub(super) fn poll_stability_probe(
        &mut self,
        probe: StabilityProbe,
        attempts: &ProbeRetryState,
    ) -> ProbeStatus {
        let (now, title) = (self.environment.now, Stall::UnstableLeader.title());
        let time_as_leader = now - self.environment.counters.last_election_at.max(attempts.start.time);
        let leader = self.leader().and_then(|leader| self.replicas[leader.slot()].as_ref());
        let has_failed = self.probes.resignation_count - probe.resignations_at_start >= RESIGNATIONS_TO_FAIL;
        if has_failed && !self.allows(Allowance::SlowRoundTrips) {
            let message = format!(
                "{title}: {RESIGNATIONS_TO_FAIL} times in a row, an idle leader stepped down on its own timer, although it could reach a quorum"
            );
            return ProbeStatus::Failed { node: attempts.start.node, message, cause: title.to_owned() };
        }
        let tenure = self.probes.last_tenure;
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

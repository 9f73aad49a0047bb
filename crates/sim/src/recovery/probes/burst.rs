//! A liveness probe that sends concurrent requests, each only once, and requires a response to every one.
//!
//! Clients retry, so a cluster that loses some of its requests still completes them all. A correct cluster can
//! lose one too, such as during an election. So the probe fails only if several bursts lose requests under
//! a stable leader. The first burst is as large as the run's own, so that it shows a limit on pending requests.

use super::attempt::{ProbeRetryState, ProbeStatus};
use crate::clients::BurstRequest;
use crate::recovery::Recovery;
use crate::recovery::allowances::{Allowance, LOAD_SHEDDING_REASON, REQUESTS_PER_KIND};
use crate::recovery::controls::Controls;
use crate::view::ClusterView;
use whitewater_check::finding::Stall;
use whitewater_check::types::{Command, Nanos, NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;

/// The most reads, and the most writes, that the leader gets in the first burst.
const MAX_REQUESTS_PER_KIND: usize = 32;

const MAX_BURSTS: u64 = 12;
const LOSSY_BURSTS_TO_FAIL: u64 = 3;

/// A request counts as lost after this many maximum election timeouts without any response, plus two round trips
/// for each request of the burst. `settle_within` can extend this.
const LOSS_ELECTION_TIMEOUTS: Nanos = 5;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct BurstProbe {
    /// The leader and its term when the current burst was sent. `None` between bursts.
    leader: Option<(NodeId, Term)>,
    open_request_count: usize,
    last_response_at: Nanos,
    lossy_burst_count: u64,
    /// Whether to send all bursts, because the leader has left several requests open and may lose only a few.
    is_thorough: bool,
    /// How many more reads, and writes, the leader gets in the next burst than the other nodes.
    extra_leader_requests: usize,
}

impl Recovery {
    /// Returns a probe, at most once in a run, if a member has left a request without a response.
    pub(super) fn burst_probe_if_needed(
        &mut self,
        view: &ClusterView<'_>,
        leader: NodeId,
    ) -> Option<BurstProbe> {
        let open_requests = |node: NodeId| {
            view.environment
                .clients
                .request_tracker
                .open_request_count(node, &view.environment.observations[node.slot()])
        };
        let is_needed = !self.probes.has_sent_burst
            && nodes_in_mask(self.burst_recipients(view, leader)).any(|node| open_requests(node) > 0);
        let is_thorough = u64::from(open_requests(leader)) >= LOSSY_BURSTS_TO_FAIL;
        let peak_count = view.environment.clients.request_tracker.peak_request_count(leader) as usize;
        let extra_leader_requests = match open_requests(leader) {
            0 => 0,
            _ => peak_count.min(MAX_REQUESTS_PER_KIND).saturating_sub(REQUESTS_PER_KIND),
        };
        self.probes.has_sent_burst |= is_needed;
        is_needed.then(|| BurstProbe { is_thorough, extra_leader_requests, ..BurstProbe::default() })
    }

    pub(super) fn burst_recipients(&self, view: &ClusterView<'_>, leader: NodeId) -> u64 {
        view.nodes_available_to(leader)
            & view.membership.committed_configs.members().all_nodes()
            & view.nodes_where(|node| node == leader || !self.allows(view, Allowance::SilentFollower(node)))
    }

    pub(super) fn poll_burst_probe(
        &mut self,
        cluster: &mut dyn Controls,
        probe: &mut BurstProbe,
        attempts: &mut ProbeRetryState,
    ) -> ProbeStatus {
        let Some((leader, _)) = probe.leader else { return self.send_burst(cluster, probe, attempts) };
        let view = &cluster.view();
        let (now, burst) = (view.environment.now, &view.environment.clients.request_tracker.burst);
        let open_requests = || burst.iter().filter(|sent| !sent.has_response);
        let open_request_count = open_requests().count();
        if std::mem::replace(&mut probe.open_request_count, open_request_count) != open_request_count {
            probe.last_response_at = now;
        }
        let service_time = view.environment.mean_round_trip().saturating_mul(2 * burst.len() as u64);
        let patience = view
            .election_timeouts_to_nanos(LOSS_ELECTION_TIMEOUTS)
            .saturating_add(service_time)
            .max(view.plan.settle_within.unwrap_or(0));
        if open_request_count > 0 && now - probe.last_response_at < patience {
            return ProbeStatus::Pending;
        }
        // Followers may leave all writes to the client's retry. The read probe covers a node that answers no read.
        let is_served_kind = |open: &&BurstRequest| {
            let is_alike = |other: &BurstRequest| {
                other.request.to != leader && other.request.read_only == open.request.read_only
            };
            open.request.to == leader || burst.iter().any(|other| other.has_response && is_alike(other))
        };
        let is_answerable = |open: &&BurstRequest| {
            !self.allows(view, Allowance::SkippedWrites(open.request.to))
                || open.request.read_only && !has_log_entry(view, open.request.command)
        };
        let lost_request =
            open_requests().filter(is_answerable).find(is_served_kind).map(|open| open.request);
        let has_stable_leader = probe.leader.take() == view.leader_and_term();
        if lost_request.is_some_and(|request| self.allows(view, Allowance::LoadShedding(request.to))) {
            // This note replaces any other, because it is shown even without `-v`.
            self.probes.first_skipped_check =
                has_stable_leader.then_some(LOAD_SHEDDING_REASON).or(self.probes.first_skipped_check);
            return ProbeStatus::Pending;
        }
        probe.lossy_burst_count += u64::from(lost_request.is_some() && has_stable_leader);
        match lost_request {
            None if probe.lossy_burst_count == 0
                && (!probe.is_thorough || attempts.attempt_count == MAX_BURSTS) =>
            {
                ProbeStatus::Finished
            }
            Some(request) if probe.lossy_burst_count == LOSSY_BURSTS_TO_FAIL => {
                let (node, title) = (request.to, Stall::LostRequest.title());
                let kind = if request.read_only { "read" } else { "write" };
                let role = if node == leader { "leader" } else { "follower" };
                let message = format!(
                    "{title}: {role} {node} neither answered nor rejected {kind} {}, one of {} concurrent requests; \
                     {LOSSY_BURSTS_TO_FAIL} of {} such bursts lost requests without a fault or an election",
                    request.command,
                    burst.len(),
                    attempts.attempt_count
                );
                ProbeStatus::Failed {
                    kind: Stall::LostRequest,
                    request: Some(request.command),
                    node,
                    message,
                    cause: format!("{title}; {kind} at a {role}"),
                }
            }
            None | Some(_) => ProbeStatus::Pending,
        }
    }

    fn send_burst(
        &mut self,
        cluster: &mut dyn Controls,
        probe: &mut BurstProbe,
        attempts: &mut ProbeRetryState,
    ) -> ProbeStatus {
        let view = &cluster.view();
        // A new leader may drop reads until it has committed in its term.
        let leader = view.leader().filter(|leader| {
            view.is_working_leader(*leader) && !self.allows(view, Allowance::BlockedRequests(*leader))
        });
        if attempts.attempt_count == MAX_BURSTS
            || leader.is_none() && attempts.has_expired(view.environment.now)
        {
            self.probes.record_skipped_probe(Stall::LostRequest);
            return ProbeStatus::Finished;
        }
        let Some(leader) = leader else { return ProbeStatus::Pending };
        (probe.leader, probe.last_response_at) = (view.leader_and_term(), view.environment.now);
        attempts.attempt_count += 1;
        let mut requests = Vec::new();
        for node in nodes_in_mask(self.burst_recipients(view, leader)) {
            let extra_count =
                if node == leader { std::mem::take(&mut probe.extra_leader_requests) } else { 0 };
            for is_read in std::iter::repeat_n([true, false], REQUESTS_PER_KIND + extra_count).flatten() {
                requests.push((node, is_read));
            }
        }
        cluster.send_burst(&requests);
        ProbeStatus::Pending
    }
}

/// Returns true if `command` went through the log, as a read does without ReadIndex.
fn has_log_entry(view: &ClusterView<'_>, command: Command) -> bool {
    let checks = &view.environment.checks;
    let indexes = (checks.first_retained_index().max(1)..=checks.last_applied()).rev();
    indexes.filter_map(|index| checks.first_applied(index)).any(|entry| entry.command == Some(command))
}

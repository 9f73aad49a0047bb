//! A liveness probe that sends concurrent requests, each only once, and requires a response to every one.
//!
//! Clients retry, so a cluster that loses some of its requests still completes them all. A correct cluster can
//! lose one too, such as during an election. So the probe fails only if several bursts lose requests under
//! a stable leader.

use super::attempt::{ProbeRetryState, ProbeStatus};
use crate::clients::BurstRequest;
use crate::replica::System;
use crate::world::World;
use crate::world::liveness::allowances::Allowance;
use crate::world::liveness::stall::Stall;
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;

/// How many reads, and how many writes, each node gets in a burst.
const REQUESTS_PER_KIND: usize = 3;

const MAX_BURSTS: u64 = 8;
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
}

impl<S: System> World<S> {
    /// Returns a probe, at most once in a run, if a member has left a request without a response.
    pub(super) fn burst_probe_if_needed(&mut self, leader: NodeId) -> Option<BurstProbe> {
        let has_open_request = |node: NodeId| {
            self.environment
                .clients
                .request_tracker
                .has_open_request(node, &self.environment.observations[node.slot()])
        };
        let is_needed =
            !self.probes.has_sent_burst && nodes_in_mask(self.burst_recipients(leader)).any(has_open_request);
        self.probes.has_sent_burst |= is_needed;
        is_needed.then(BurstProbe::default)
    }

    fn burst_recipients(&self, leader: NodeId) -> u64 {
        self.nodes_available_to(leader)
            & self.membership.committed_configs.members().all_nodes()
            & self.nodes_where(|node| node == leader || !self.allows(Allowance::SilentFollower(node)))
    }

    pub(super) fn poll_burst_probe(
        &mut self,
        probe: &mut BurstProbe,
        attempts: &mut ProbeRetryState,
    ) -> ProbeStatus {
        let Some((leader, _)) = probe.leader else { return self.send_burst(probe, attempts) };
        let (now, burst) = (self.environment.now, &self.environment.clients.request_tracker.burst);
        let open_requests = || burst.iter().filter(|sent| !sent.has_response);
        let open_request_count = open_requests().count();
        if std::mem::replace(&mut probe.open_request_count, open_request_count) != open_request_count {
            probe.last_response_at = now;
        }
        let service_time = self.environment.mean_round_trip().saturating_mul(2 * burst.len() as u64);
        let patience = self
            .election_timeouts_to_nanos(LOSS_ELECTION_TIMEOUTS)
            .saturating_add(service_time)
            .max(self.plan.settle_within.unwrap_or(0));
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
        let lost_request = open_requests().find(is_served_kind).map(|open| open.request);
        let has_stable_leader = probe.leader.take() == self.leader_and_term();
        probe.lossy_burst_count += u64::from(lost_request.is_some() && has_stable_leader);
        match lost_request {
            None if probe.lossy_burst_count == 0 => ProbeStatus::Finished,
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
                ProbeStatus::Failed { node, message, cause: format!("{title}; {kind} at a {role}") }
            }
            None | Some(_) => ProbeStatus::Pending,
        }
    }

    fn send_burst(&mut self, probe: &mut BurstProbe, attempts: &mut ProbeRetryState) -> ProbeStatus {
        // A new leader may drop reads until it has committed in its term.
        let leader = self.leader().filter(|leader| {
            self.is_working_leader(*leader) && !self.allows(Allowance::BlockedRequests(*leader))
        });
        if attempts.attempt_count == MAX_BURSTS
            || leader.is_none() && attempts.has_expired(self.environment.now)
        {
            self.probes.record_skipped_probe(Stall::LostRequest);
            return ProbeStatus::Finished;
        }
        let Some(leader) = leader else { return ProbeStatus::Pending };
        (probe.leader, probe.last_response_at) = (self.leader_and_term(), self.environment.now);
        attempts.attempt_count += 1;
        self.environment.clients.request_tracker.burst.clear();
        for node in nodes_in_mask(self.burst_recipients(leader)) {
            for is_read in [[true, false]; REQUESTS_PER_KIND].into_iter().flatten() {
                let environment = &mut self.environment;
                let operation = environment.clients.start_probe_request(
                    node,
                    is_read,
                    environment.now,
                    &environment.keys,
                );
                environment
                    .clients
                    .request_tracker
                    .burst
                    .push(BurstRequest { request: operation.request, has_response: false });
                environment.record_invocation(&operation);
                environment.send_request(operation.request);
            }
        }
        ProbeStatus::Pending
    }
}

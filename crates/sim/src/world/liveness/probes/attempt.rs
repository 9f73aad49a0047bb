//! Retry and deadline handling shared by all liveness probes. A probe is a test that the simulator
//! runs on the recovered cluster, such as retrying an unfinished leadership transfer.

use crate::replica::{Ability, System};
use crate::world::World;
use crate::world::faults::PermanentFaults;
use crate::world::liveness::stall::Stall;
use whitewater_check::types::{At, Nanos, NodeId, Term};
use whitewater_scenario::text::format_duration;

/// The interval between a probe's attempts, in maximum election timeouts. A leader aborts a
/// leadership transfer after one election timeout, so the previous attempt has ended by then.
const RETRY_INTERVAL_ELECTION_TIMEOUTS: Nanos = 2;

/// The result of polling a liveness probe.
pub(super) enum ProbeStatus {
    Pending,
    Finished,
    Failed {
        /// The node that the failure is attributed to.
        node: NodeId,
        message: String,
        /// A stable description that identifies the failure across seeds and scenarios.
        cause: String,
    },
}

/// Says whether the system mostly refused or accepted a probe's requests. The text becomes part of
/// the failure cause.
pub(super) fn describe_responses(refusal_count: u64, request_count: u64) -> &'static str {
    if 2 * refusal_count >= request_count { "requests are refused" } else { "requests are accepted" }
}

/// The timeout and retry state of one liveness probe.
#[derive(Clone, Copy, Debug)]
pub(super) struct ProbeRetryState {
    /// The time and step at which the probe started, and the node that was leader then.
    pub start: At,
    /// That leader's term.
    pub term: Term,
    timeout: Nanos,
    next_attempt_at: Nanos,
    pub attempt_count: u64,
}

impl ProbeRetryState {
    pub(super) fn has_expired(&self, now: Nanos) -> bool {
        now - self.start.time >= self.timeout
    }

    /// Builds the status of a probe that timed out. The failure cause is the title of `stall_kind` followed
    /// by `cause_suffix`, and `detail` completes the message for the user.
    pub(super) fn timeout_failure(
        &self,
        stall_kind: Stall,
        node: NodeId,
        cause_suffix: &str,
        detail: &str,
    ) -> ProbeStatus {
        let message = format!("{} within {}: {detail}", stall_kind.title(), format_duration(self.timeout));
        ProbeStatus::Failed { node, message, cause: format!("{}; {cause_suffix}", stall_kind.title()) }
    }
}

impl<S: System> World<S> {
    pub(super) fn new_probe_attempts(&self, leader: NodeId) -> ProbeRetryState {
        let start = At { time: self.environment.now, step: self.environment.step_count, node: leader };
        // The scenario's recovery time limit may lengthen the probe's timeout but not shorten it, because
        // a probe needs time for several attempts.
        let timeout =
            self.default_stage_timeout(self.backlog_size()).max(self.plan.settle_within.unwrap_or(0));
        let term = self.environment.observations[leader.slot()].term;
        ProbeRetryState { start, term, timeout, next_attempt_at: start.time, attempt_count: 0 }
    }

    /// If an attempt is due and there is a leader, counts the attempt and returns the leader.
    pub(super) fn start_attempt_if_due(&mut self, attempts: &mut ProbeRetryState) -> Option<NodeId> {
        let now = self.environment.now;
        let (leader, term) = self.leader_and_term().filter(|_| now >= attempts.next_attempt_at)?;
        // Reads and membership changes wait for a commit in the leader's term. Not every implementation
        // appends a no-op on election, so send a write if the leader has no entry from its term.
        if self.lacks_entry_from_own_term(leader, term) {
            self.send_test_write();
        }
        attempts.next_attempt_at = now.saturating_add(
            self.plan.timing.election_timeout_max.saturating_mul(RETRY_INTERVAL_ELECTION_TIMEOUTS),
        );
        attempts.attempt_count += 1;
        Some(leader)
    }

    /// Returns a bitmask of the nodes that a liveness probe may rely on: nodes that are up, have no
    /// injected fault, and are not missing entries after a disk wipe.
    pub(super) fn available_nodes(&self) -> u64 {
        self.live_nodes() & self.healthy_nodes() & !self.nodes_wiped_since_term(0)
    }

    /// The available nodes whose links to and from `node` no lasting fault touches. The simulator cannot tell which
    /// messages a system needs to serve a request, so any such fault might block it.
    pub(in crate::world::liveness) fn nodes_available_to(&self, node: NodeId) -> u64 {
        let (network, interceptor) = (&self.environment.network, &self.environment.interceptor);
        self.available_nodes()
            & self.nodes_where(|peer| {
                peer == node
                    || network.are_connected(node, peer)
                        && !interceptor.may_affect_link(node, peer)
                        && !interceptor.may_affect_link(peer, node)
            })
    }

    /// Returns true if `node` as leader would have a quorum of available nodes, and no clock drifts permanently.
    pub(in crate::world::liveness) fn can_serve_requests(&self, node: NodeId) -> bool {
        PermanentFaults::from_follow_ups(&self.timeline.permanent_faults).drifting_clocks == 0
            && self.can_commit_with(node, self.nodes_available_to(node))
    }

    /// The nodes that are available to `leader` and support `ability`.
    pub(super) fn available_nodes_with(&self, leader: NodeId, ability: Ability) -> u64 {
        self.nodes_available_to(leader)
            & self.nodes_where(|node| self.systems.for_node(node).abilities().contains(&ability))
    }
}

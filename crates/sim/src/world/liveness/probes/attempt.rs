//! The retries and the deadline of a probe.

use crate::replica::{Ability, System};
use crate::world::World;
use crate::world::liveness::stall::Stall;
use whitewater_check::types::{At, Nanos, NodeId};
use whitewater_scenario::text::format_duration;

/// The time between attempts, in maximum election timeouts. A leader aborts a transfer after one.
const RETRY_TIMEOUTS: Nanos = 2;

/// The result of polling a probe.
pub(super) enum ProbeStatus {
    Pending,
    Finished,
    Failed {
        /// The node concerned.
        node: NodeId,
        message: String,
        /// What identifies the failure across seeds and scenarios.
        cause: String,
    },
}

/// How the system responded to requests, for the cause of a failed probe.
pub(super) fn describe_responses(refused: u64, requests: u64) -> &'static str {
    if 2 * refused >= requests { "requests are refused" } else { "requests are accepted" }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Attempts {
    /// The start of the probe, and the leader at that time.
    pub start: At,
    timeout: Nanos,
    next_attempt_at: Nanos,
    pub count: u64,
}

impl Attempts {
    pub(super) fn has_expired(&self, now: Nanos) -> bool {
        now - self.start.time >= self.timeout
    }

    /// `cause_suffix` is the part of the cause that follows the kind of stall.
    pub(super) fn failed(&self, stall: Stall, node: NodeId, cause_suffix: &str, detail: &str) -> ProbeStatus {
        let message = format!("{} within {}: {detail}", stall.title(), format_duration(self.timeout));
        ProbeStatus::Failed { node, message, cause: format!("{}; {cause_suffix}", stall.title()) }
    }
}

impl<S: System> World<S> {
    pub(super) fn new_attempts(&self, leader: NodeId) -> Attempts {
        let start = At { time: self.environment.now, step: self.environment.steps, node: leader };
        // A scenario's limit can only lengthen a probe, which needs time for several attempts.
        let timeout = self.default_stage_timeout(self.backlog()).max(self.plan.settle_within.unwrap_or(0));
        Attempts { start, timeout, next_attempt_at: start.time, count: 0 }
    }

    /// If an attempt is due and there is a leader, counts the attempt and returns the leader.
    pub(super) fn next_attempt(&mut self, attempts: &mut Attempts) -> Option<NodeId> {
        let now = self.environment.now;
        let (leader, term) = self.leader_and_term().filter(|_| now >= attempts.next_attempt_at)?;
        // Reads and changes wait for a commit in the leader's term, and not every Raft appends a no-op.
        if self.lacks_own_entry(leader, term) {
            self.send_probe_write();
        }
        attempts.next_attempt_at =
            now.saturating_add(self.plan.timing.election_timeout_max.saturating_mul(RETRY_TIMEOUTS));
        attempts.count += 1;
        Some(leader)
    }

    /// The nodes that a probe may depend on: up, healthy, and not missing entries after a wipe.
    pub(super) fn available_nodes(&self) -> u64 {
        self.live_nodes() & self.healthy_nodes() & !self.wiped_since(0)
    }

    /// The available nodes that support `ability`.
    pub(super) fn available_with(&self, ability: Ability) -> u64 {
        self.available_nodes()
            & self.node_set(|node| self.systems.for_node(node).abilities().contains(&ability))
    }
}

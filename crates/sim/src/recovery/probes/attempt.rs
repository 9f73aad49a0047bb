//! Retry and deadline handling shared by all liveness probes. A probe is a test that the simulator
//! runs on the recovered cluster, such as retrying an unfinished leadership transfer.

use crate::recovery::controls::Controls;
use crate::recovery::time_limits::default_stage_timeout;
use crate::view::ClusterView;
use whitewater_check::finding::Stall;
use whitewater_check::types::{At, Command, Nanos, NodeId, Term};
use whitewater_scenario::text::format_duration;

/// The interval between a probe's attempts, in maximum election timeouts. A leader aborts a
/// leadership transfer after one election timeout, so the previous attempt has ended by then.
const RETRY_INTERVAL_ELECTION_TIMEOUTS: Nanos = 2;

/// The result of polling a liveness probe.
pub(super) enum ProbeStatus {
    Pending,
    Finished,
    Failed {
        kind: Stall,
        /// The node that the failure is attributed to.
        node: NodeId,
        /// The request that got no timely response, if the failure is about one.
        request: Option<Command>,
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
        ProbeStatus::Failed {
            kind: stall_kind,
            request: None,
            node,
            message,
            cause: format!("{}; {cause_suffix}", stall_kind.title()),
        }
    }
}

pub(super) fn new_probe_attempts(view: &ClusterView<'_>, leader: NodeId) -> ProbeRetryState {
    let start = At { time: view.environment.now, step: view.environment.step_count, node: leader };
    // The scenario's recovery time limit may lengthen the probe's timeout but not shorten it, because
    // a probe needs time for several attempts.
    let timeout = default_stage_timeout(view, view.environment.backlog_size())
        .max(view.plan.settle_within.unwrap_or(0));
    let term = view.environment.observations[leader.slot()].term;
    ProbeRetryState { start, term, timeout, next_attempt_at: start.time, attempt_count: 0 }
}

/// If an attempt is due and there is a leader, counts the attempt and returns the leader.
pub(super) fn start_attempt_if_due(
    cluster: &mut dyn Controls,
    attempts: &mut ProbeRetryState,
) -> Option<NodeId> {
    let view = &cluster.view();
    let now = view.environment.now;
    let (leader, term) = view.leader_and_term().filter(|_| now >= attempts.next_attempt_at)?;
    attempts.next_attempt_at = now.saturating_add(
        view.plan.timing.election_timeout_max.saturating_mul(RETRY_INTERVAL_ELECTION_TIMEOUTS),
    );
    attempts.attempt_count += 1;
    // Reads and membership changes wait for a commit in the leader's term. Not every implementation
    // appends a no-op on election, so send a write if the leader has no entry from its term.
    if view.lacks_entry_from_own_term(leader, term) {
        cluster.send_test_write();
    }
    Some(leader)
}

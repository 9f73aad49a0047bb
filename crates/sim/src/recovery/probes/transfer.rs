//! A liveness probe that checks that leadership can be transferred to an up-to-date voter
//! (thesis §3.10).

use super::attempt::{ProbeRetryState, ProbeStatus, describe_responses};
use crate::recovery::Recovery;
use crate::recovery::allowances::Allowance;
use crate::recovery::controls::Controls;
use crate::recovery::probes::attempt::start_attempt_if_due;
use crate::replica::Ability;
use crate::view::ClusterView;
use whitewater_check::finding::Stall;
use whitewater_check::types::{NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;

/// How often the probe tries a transfer that may be too slow to succeed.
const MAX_SLOW_ATTEMPTS: u64 = 4;

/// A healthy leader may abort a transfer that was pending before the probe, or one with a slow message, but not this many.
const ABORTS_TO_FAIL: u64 = 4;

#[derive(Clone, Copy, Debug)]
pub(super) struct TransferProbe {
    target: NodeId,
    /// The number of leadership transfers that were refused in the run before the probe started.
    refusals_at_start: u64,
    refusals_at_last_attempt: u64,
    aborts_at_start: u64,
}

impl Recovery {
    pub(super) fn poll_transfer_probe(
        &mut self,
        cluster: &mut dyn Controls,
        probe: &mut TransferProbe,
        attempts: &mut ProbeRetryState,
    ) -> ProbeStatus {
        let view = &cluster.view();
        if let Some((node, term)) = view.leader_and_term().filter(|(leader, _)| *leader == probe.target) {
            let abort_count =
                view.environment.counters.admin_request_counts.transfers.gave_up - probe.aborts_at_start;
            // Other elections in between would explain the aborts.
            if abort_count < ABORTS_TO_FAIL
                || term > attempts.term + 1
                || self.allows(view, Allowance::SlowRoundTrips)
            {
                return ProbeStatus::Finished;
            }
            let title = Stall::Transfer.title();
            let message = format!(
                "{title} without retries: the leader aborted {abort_count} transfers to {node}, which was up to date and connected"
            );
            return ProbeStatus::Failed {
                kind: Stall::Transfer,
                request: None,
                node,
                message,
                cause: format!("{title}; requests are aborted"),
            };
        }
        // A leader that prefers another node may have handed over again since the last poll.
        if attempts.attempt_count > 0 && view.admin_requests.has_elected_last_target(attempts.start.time) {
            return ProbeStatus::Finished;
        }
        let refusal_count = view.environment.counters.admin_request_counts.transfers.refused;
        let last_index = |node: NodeId| view.environment.observations[node.slot()].last_index;
        // A leader that keeps appending no-ops may rightly abort a transfer to a target that lags.
        if view.leader().is_some_and(|leader| last_index(leader) != last_index(probe.target)) {
            probe.aborts_at_start = view.environment.counters.admin_request_counts.transfers.gave_up;
        }
        let has_expired = attempts.has_expired(view.environment.now);
        if (has_expired || attempts.attempt_count > MAX_SLOW_ATTEMPTS)
            && self.allows(view, Allowance::SlowRoundTrips)
        {
            self.probes.record_skipped_probe(Stall::Transfer);
            return ProbeStatus::Finished;
        }
        if has_expired {
            let detail = format!(
                "voter {} is up and connected, but did not become leader ({} requests, {} refused)",
                probe.target,
                attempts.attempt_count,
                refusal_count - probe.refusals_at_start
            );
            let response_summary =
                describe_responses(refusal_count - probe.refusals_at_start, attempts.attempt_count);
            return attempts.timeout_failure(Stall::Transfer, probe.target, response_summary, &detail);
        }
        if let Some(leader) = start_attempt_if_due(cluster, attempts) {
            // A system may reject particular targets, for example by priority. After a refusal, try the
            // next voter.
            let first_node_id = probe.target.0 + u8::from(refusal_count > probe.refusals_at_last_attempt);
            let Some(target) = pick_transfer_target(&cluster.view(), leader, first_node_id) else {
                self.probes.record_skipped_probe(Stall::Transfer);
                return ProbeStatus::Finished;
            };
            (probe.target, probe.refusals_at_last_attempt) = (target, refusal_count);
            cluster.transfer(leader, target);
        }
        ProbeStatus::Pending
    }
}

/// Returns a probe if the last valid leadership transfer was requested in term `min_term` or later and
/// did not complete.
pub(super) fn transfer_probe_if_needed(
    view: &ClusterView<'_>,
    min_term: Term,
    leader: NodeId,
) -> Option<TransferProbe> {
    let (target, _) = view.admin_requests.unfinished_transfer.filter(|(_, term)| *term >= min_term)?;
    let target = pick_transfer_target(view, leader, target.0)?;
    let refusal_count = view.environment.counters.admin_request_counts.transfers.refused;
    Some(TransferProbe {
        target,
        refusals_at_start: refusal_count,
        refusals_at_last_attempt: refusal_count,
        aborts_at_start: view.environment.counters.admin_request_counts.transfers.gave_up,
    })
}

/// Returns the first voter to which `leader` can transfer leadership, searching from node ID
/// `first_node_id` and wrapping around.
fn pick_transfer_target(view: &ClusterView<'_>, leader: NodeId, first_node_id: u8) -> Option<NodeId> {
    let transfer_capable_nodes = view.available_nodes_with(leader, Ability::Transfer);
    let targets = transfer_capable_nodes & view.membership.committed_configs.members().voters & !leader.bit();
    let members = view.membership.committed_configs.members();
    nodes_in_mask(targets)
        .filter(|target| {
            view.membership.quorum_sizes.is_election_quorum(members, view.nodes_available_to(*target))
        })
        // The wrapping subtraction sorts nodes below `first_node_id` last.
        .min_by_key(|node| node.0.wrapping_sub(first_node_id))
        .filter(|_| transfer_capable_nodes & leader.bit() != 0)
}

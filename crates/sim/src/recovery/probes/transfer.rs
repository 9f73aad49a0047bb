//! A liveness probe that checks that leadership can be transferred to an up-to-date voter
//! (thesis §3.10).

use super::attempt::{ProbeRetryState, ProbeStatus, describe_responses};
use crate::recovery::Recovery;
use crate::recovery::allowances::Allowance;
use crate::recovery::controls::Controls;
use crate::recovery::probes::attempt::start_attempt_if_due;
use crate::recovery::stage::RecoveryStage;
use crate::replica::Ability;
use crate::view::ClusterView;
use whitewater_check::finding::Stall;
use whitewater_check::types::NodeId;
use whitewater_scenario::text::nodes_in_mask;

/// How often the probe tries a transfer that may be too slow to succeed.
const MAX_SLOW_ATTEMPTS: u64 = 4;

/// A healthy leader may abort a transfer that was pending before the probe, or one with a slow message, but not this many.
const ABORTS_TO_FAIL: u64 = 4;

#[derive(Clone, Copy, Debug)]
pub(super) struct TransferProbe {
    target: NodeId,
    /// A bitmask of the targets so far.
    tried_targets: u64,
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
            return self.time_out_transfer_probe(probe, attempts, refusal_count - probe.refusals_at_start);
        }
        if let Some(leader) = start_attempt_if_due(cluster, attempts) {
            // A system may reject particular targets, for example by priority. After a refusal, try the
            // next voter.
            let first_node_id = probe.target.0 + u8::from(refusal_count > probe.refusals_at_last_attempt);
            let Some(target) = pick_transfer_target(&cluster.view(), leader, first_node_id) else {
                self.probes.record_skipped_probe(Stall::Transfer);
                return ProbeStatus::Finished;
            };
            probe.target = target;
            probe.tried_targets |= target.bit();
            probe.refusals_at_last_attempt = refusal_count;
            cluster.transfer(leader, target);
        }
        ProbeStatus::Pending
    }

    fn time_out_transfer_probe(
        &mut self,
        probe: &TransferProbe,
        attempts: &ProbeRetryState,
        refusal_count: u64,
    ) -> ProbeStatus {
        let TransferProbe { target, tried_targets, .. } = *probe;
        let attempt_count = attempts.attempt_count;
        // A leader may rightly refuse one node, such as a witness. But a saved stall must keep failing.
        if refusal_count >= attempt_count && tried_targets.is_power_of_two() && self.saved_stall.is_none() {
            if self.stage == RecoveryStage::AllNodesUp {
                self.probes.record_skipped_probe(Stall::Transfer);
            } else {
                // The last stage may bring back another target.
                self.probes.refused_transfer_target = Some(target);
            }
            return ProbeStatus::Finished;
        }
        let detail = format!(
            "voter {target} is up and connected, but did not become leader ({attempt_count} requests, {refusal_count} refused)"
        );
        attempts.timeout_failure(
            Stall::Transfer,
            target,
            describe_responses(refusal_count, attempt_count),
            &detail,
        )
    }
}

/// Returns a probe that repeats an unfinished transfer to `target`, if some voter can take over.
pub(super) fn transfer_probe(
    view: &ClusterView<'_>,
    target: NodeId,
    leader: NodeId,
) -> Option<TransferProbe> {
    let target = pick_transfer_target(view, leader, target.0)?;
    let refusal_count = view.environment.counters.admin_request_counts.transfers.refused;
    Some(TransferProbe {
        target,
        tried_targets: 0,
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

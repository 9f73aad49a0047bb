//! A liveness probe that checks that the cluster leaves a joint configuration and can commit a
//! membership change.
//!
//! A system may refuse changes that it does not support, such as adding a learner or removing the
//! leader. The system must then accept the addition or removal of some other single voter.

use super::attempt::{ProbeRetryState, ProbeStatus, describe_responses};
use crate::recovery::Recovery;
use crate::recovery::allowances::Allowance;
use crate::recovery::controls::Controls;
use crate::recovery::probes::attempt::start_attempt_if_due;
use crate::replica::Ability;
use crate::view::ClusterView;
use whitewater_check::finding::Stall;
use whitewater_check::membership::Membership;
use whitewater_check::types::{NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;

/// A membership change counts as unsupported after this many refusals with no accepted request.
const MAX_REFUSALS_PER_CHANGE: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ChangeProbeKind {
    LeaveJointConfig,
    /// The probe retries a membership change that the scenario requested.
    ScenarioChange,
    /// The probe adds or removes any single voter, because the system refuses the scenario's change.
    FallbackChange,
    /// The probe adds or removes a single node, because the scenario's change involves one that is unavailable.
    DegradedChange,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct MembershipChangeProbe {
    probe_kind: ChangeProbeKind,
    target_config: Membership,
    /// The number of membership changes that were refused in the run before the probe started.
    refusals_at_start: u64,
    requests: ChangeRequestCounts,
}

impl MembershipChangeProbe {
    /// Returns true if the probe stands for a request of the scenario.
    pub(super) fn retries_request(&self) -> bool {
        self.probe_kind != ChangeProbeKind::LeaveJointConfig
    }
}

/// Counts the probe's requests since the target configuration or the committed configuration last
/// changed.
#[derive(Clone, Copy, Debug)]
struct ChangeRequestCounts {
    committed_config: Membership,
    request_count: u64,
    refusals_at_start: u64,
}

impl Recovery {
    /// Returns a probe for the latest unfinished membership change requested in term `min_term` or later.
    pub(super) fn membership_change_probe(
        &self,
        view: &ClusterView<'_>,
        min_term: Term,
        leader: NodeId,
        is_last_stage: bool,
    ) -> Option<MembershipChangeProbe> {
        let (committed_config, capable_nodes) = (
            view.membership.committed_configs.members(),
            view.available_nodes_with(leader, Ability::Members),
        );
        let target_configs = || {
            let configs = view
                .admin_requests
                .unfinished_changes(min_term)
                .map(|request| request.change.apply_to(committed_config));
            configs.filter(|config| {
                config.voters != 0 && view.is_supported_change(*config) && *config != committed_config
            })
        };
        // Require every node involved to be available, so that a probe failure must be a system bug.
        let is_feasible =
            |config: &Membership| (config.all_nodes() | committed_config.all_nodes()) & !capable_nodes == 0;
        let (probe_kind, target_config) = match target_configs().find(is_feasible) {
            Some(config) => (ChangeProbeKind::ScenarioChange, config),
            // Until the last stage, the missing node may still return.
            None if is_last_stage
                && target_configs().next().is_some()
                && self.allows(view, Allowance::DegradedCluster(leader)) =>
            {
                (
                    ChangeProbeKind::DegradedChange,
                    config_without_lost_member(view, leader).or_else(|| fallback_config(view, leader, 0))?,
                )
            }
            None => return None,
        };
        Some(new_change_probe(view, probe_kind, target_config))
    }

    pub(super) fn poll_membership_change_probe(
        &mut self,
        cluster: &mut dyn Controls,
        probe: &mut MembershipChangeProbe,
        attempts: &mut ProbeRetryState,
    ) -> ProbeStatus {
        let view = &cluster.view();
        let committed_config = view.membership.committed_configs.members();
        let has_new_config =
            !committed_config.is_joint() && committed_config != probe.requests.committed_config;
        // A probe that retries the scenario's change must reach that exact configuration. Other probes
        // pass once any new configuration that is not joint commits.
        if committed_config == probe.target_config
            || has_new_config && probe.probe_kind != ChangeProbeKind::ScenarioChange
        {
            return ProbeStatus::Finished;
        }
        // A system that changes one node at a time (thesis §4.1) has committed an intermediate
        // configuration, so start counting requests and refusals again.
        if has_new_config {
            probe.requests = new_request_counts(view);
        }
        let refusal_count = view.environment.counters.admin_request_counts.changes.refused;
        if attempts.has_expired(view.environment.now) {
            let stall_kind = if committed_config.is_joint() { Stall::Joint } else { Stall::Change };
            let detail = format!(
                "the committed configuration is still {committed_config} after {} requests ({} refused); the last \
                 was for {}",
                attempts.attempt_count,
                refusal_count - probe.refusals_at_start,
                probe.target_config
            );
            let response_summary =
                describe_responses(refusal_count - probe.refusals_at_start, attempts.attempt_count);
            return attempts.timeout_failure(
                stall_kind,
                view.leader().unwrap_or(attempts.start.node),
                response_summary,
                &detail,
            );
        }
        let Some(leader) = start_attempt_if_due(cluster, attempts) else { return ProbeStatus::Pending };
        let view = &cluster.view();
        let ChangeRequestCounts { request_count, refusals_at_start, .. } = probe.requests;
        // If every request was refused, the system may not support this membership change, so try
        // another. A system may never refuse to leave a joint configuration.
        if request_count >= MAX_REFUSALS_PER_CHANGE
            && refusal_count - refusals_at_start >= request_count
            && !committed_config.is_joint()
        {
            // A system may refuse every change while it waits for a node that is unavailable.
            let Some(target_config) =
                fallback_config(view, leader, attempts.attempt_count / MAX_REFUSALS_PER_CHANGE)
                    .filter(|_| probe.probe_kind != ChangeProbeKind::DegradedChange)
            else {
                self.probes.record_skipped_probe(Stall::Change);
                return ProbeStatus::Finished;
            };
            (probe.probe_kind, probe.target_config, probe.requests) =
                (ChangeProbeKind::FallbackChange, target_config, new_request_counts(view));
        }
        probe.requests.request_count += 1;
        cluster.change_members(leader, probe.target_config);
        ProbeStatus::Pending
    }
}

/// Returns a probe if the committed configuration is joint. The probe requests the new
/// configuration again, because after a leader change a system may wait for the administrator to do
/// so.
pub(super) fn joint_config_probe(view: &ClusterView<'_>) -> Option<MembershipChangeProbe> {
    let committed_config =
        Some(view.membership.committed_configs.members()).filter(|members| members.is_joint())?;
    Some(new_change_probe(
        view,
        ChangeProbeKind::LeaveJointConfig,
        Membership { outgoing: 0, ..committed_config },
    ))
}

/// Returns the committed configuration without one of the members that are unavailable to `leader`.
fn config_without_lost_member(view: &ClusterView<'_>, leader: NodeId) -> Option<Membership> {
    let members = view.membership.committed_configs.members();
    let kept_nodes = !nodes_in_mask(members.all_nodes() & !view.nodes_available_to(leader)).next()?.bit();
    let config = Membership {
        voters: members.voters & kept_nodes,
        outgoing: 0,
        learners: members.learners & kept_nodes,
    };
    is_feasible_config(view, leader, config).then_some(config)
}

fn is_feasible_config(view: &ClusterView<'_>, leader: NodeId, config: Membership) -> bool {
    let (sizes, nodes) = (&view.membership.quorum_sizes, view.available_nodes_with(leader, Ability::Members));
    config.voters != 0
        && view.is_supported_change(config)
        && sizes.is_commit_quorum(config, nodes)
        && sizes.is_election_quorum(config, nodes)
}

fn new_change_probe(
    view: &ClusterView<'_>,
    probe_kind: ChangeProbeKind,
    target_config: Membership,
) -> MembershipChangeProbe {
    let request_counts = new_request_counts(view);
    MembershipChangeProbe {
        probe_kind,
        target_config,
        refusals_at_start: request_counts.refusals_at_start,
        requests: request_counts,
    }
}

fn new_request_counts(view: &ClusterView<'_>) -> ChangeRequestCounts {
    let refusals_at_start = view.environment.counters.admin_request_counts.changes.refused;
    ChangeRequestCounts {
        committed_config: view.membership.committed_configs.members(),
        request_count: 0,
        refusals_at_start,
    }
}

/// Returns the committed configuration with one voter added or removed. Successive values of
/// `round` select successive nodes.
fn fallback_config(view: &ClusterView<'_>, leader: NodeId, round: u64) -> Option<Membership> {
    let Membership { voters, learners, .. } = view.membership.committed_configs.members();
    // Do not remove the leader, because a system may refuse that, and do not remove the only voter.
    let toggle = |node: NodeId| Membership {
        voters: voters ^ node.bit(),
        outgoing: 0,
        learners: learners & !node.bit(),
    };
    let nodes = view.available_nodes_with(leader, Ability::Members)
        & view.nodes_where(|node| node != leader && is_feasible_config(view, leader, toggle(node)));
    let node = nodes_in_mask(nodes).nth(round.checked_rem(u64::from(nodes.count_ones()))? as usize)?;
    Some(toggle(node))
}

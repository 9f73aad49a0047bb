//! A liveness probe that checks that the cluster leaves a joint configuration and can commit a
//! membership change.
//!
//! A system may refuse changes that it does not support, such as adding a learner or removing the
//! leader. The system must then accept the addition or removal of some other single voter.

use super::attempt::{ProbeRetryState, ProbeStatus, describe_responses};
use crate::replica::{Ability, System};
use crate::world::World;
use crate::world::liveness::allowances::Allowance;
use crate::world::liveness::stall::Stall;
use whitewater_check::membership::Membership;
use whitewater_check::types::{NodeId, Term};
use whitewater_scenario::plan::MembershipChange;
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

/// Counts the probe's requests since the target configuration or the committed configuration last
/// changed.
#[derive(Clone, Copy, Debug)]
struct ChangeRequestCounts {
    committed_config: Membership,
    request_count: u64,
    refusals_at_start: u64,
}

impl<S: System> World<S> {
    /// Returns a probe if the committed configuration is joint. The probe requests the new
    /// configuration again, because after a leader change a system may wait for the administrator to do
    /// so.
    pub(super) fn joint_config_probe(&self) -> Option<MembershipChangeProbe> {
        let committed_config =
            Some(self.membership.committed_configs.members()).filter(|members| members.is_joint())?;
        Some(self.new_change_probe(
            ChangeProbeKind::LeaveJointConfig,
            Membership { outgoing: 0, ..committed_config },
        ))
    }

    /// Returns a probe for the latest unfinished membership change requested in term `min_term` or later.
    pub(super) fn membership_change_probe(
        &mut self,
        min_term: Term,
        leader: NodeId,
        is_last_stage: bool,
    ) -> Option<MembershipChangeProbe> {
        let (committed_config, capable_nodes) = (
            self.membership.committed_configs.members(),
            self.available_nodes_with(leader, Ability::Members),
        );
        let target_configs = || {
            let configs = self
                .admin_requests
                .unfinished_changes(min_term)
                .map(|request| request.change.apply_to(committed_config));
            configs.filter(|config| {
                config.voters != 0 && self.is_supported_change(*config) && *config != committed_config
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
                && self.allows(Allowance::DegradedCluster(leader)) =>
            {
                (
                    ChangeProbeKind::DegradedChange,
                    self.config_without_lost_member(leader).or_else(|| self.fallback_config(leader, 0))?,
                )
            }
            None => return None,
        };
        // Probe at most one membership change per run.
        self.admin_requests.has_probed_membership_change = true;
        Some(self.new_change_probe(probe_kind, target_config))
    }

    /// Returns the committed configuration without one of the members that are unavailable to `leader`.
    fn config_without_lost_member(&self, leader: NodeId) -> Option<Membership> {
        let members = self.membership.committed_configs.members();
        let kept_nodes = !nodes_in_mask(members.all_nodes() & !self.nodes_available_to(leader)).next()?.bit();
        let config = Membership {
            voters: members.voters & kept_nodes,
            outgoing: 0,
            learners: members.learners & kept_nodes,
        };
        self.is_feasible_config(leader, config).then_some(config)
    }

    fn is_feasible_config(&self, leader: NodeId, config: Membership) -> bool {
        let (sizes, nodes) =
            (&self.membership.quorum_sizes, self.available_nodes_with(leader, Ability::Members));
        config.voters != 0
            && self.is_supported_change(config)
            && sizes.is_commit_quorum(config, nodes)
            && sizes.is_election_quorum(config, nodes)
    }

    fn new_change_probe(
        &self,
        probe_kind: ChangeProbeKind,
        target_config: Membership,
    ) -> MembershipChangeProbe {
        let request_counts = self.new_request_counts();
        MembershipChangeProbe {
            probe_kind,
            target_config,
            refusals_at_start: request_counts.refusals_at_start,
            requests: request_counts,
        }
    }

    fn new_request_counts(&self) -> ChangeRequestCounts {
        let refusals_at_start = self.environment.counters.admin_request_counts.changes.refused;
        ChangeRequestCounts {
            committed_config: self.membership.committed_configs.members(),
            request_count: 0,
            refusals_at_start,
        }
    }

    pub(super) fn poll_membership_change_probe(
        &mut self,
        probe: &mut MembershipChangeProbe,
        attempts: &mut ProbeRetryState,
    ) -> ProbeStatus {
        let committed_config = self.membership.committed_configs.members();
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
            probe.requests = self.new_request_counts();
        }
        let refusal_count = self.environment.counters.admin_request_counts.changes.refused;
        if attempts.has_expired(self.environment.now) {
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
                self.leader().unwrap_or(attempts.start.node),
                response_summary,
                &detail,
            );
        }
        let Some(leader) = self.start_attempt_if_due(attempts) else { return ProbeStatus::Pending };
        let ChangeRequestCounts { request_count, refusals_at_start, .. } = probe.requests;
        // If every request was refused, the system may not support this membership change, so try
        // another. A system may never refuse to leave a joint configuration.
        if request_count >= MAX_REFUSALS_PER_CHANGE
            && refusal_count - refusals_at_start >= request_count
            && !committed_config.is_joint()
        {
            // A system may refuse every change while it waits for a node that is unavailable.
            let Some(target_config) = self
                .fallback_config(leader, attempts.attempt_count / MAX_REFUSALS_PER_CHANGE)
                .filter(|_| probe.probe_kind != ChangeProbeKind::DegradedChange)
            else {
                self.probes.record_skipped_probe(Stall::Change);
                return ProbeStatus::Finished;
            };
            (probe.probe_kind, probe.target_config, probe.requests) =
                (ChangeProbeKind::FallbackChange, target_config, self.new_request_counts());
        }
        probe.requests.request_count += 1;
        self.request_membership_change(
            leader,
            MembershipChange::Set(probe.target_config.voters, probe.target_config.learners),
        );
        ProbeStatus::Pending
    }

    /// Returns the committed configuration with one voter added or removed. Successive values of
    /// `round` select successive nodes.
    fn fallback_config(&self, leader: NodeId, round: u64) -> Option<Membership> {
        let Membership { voters, learners, .. } = self.membership.committed_configs.members();
        // Do not remove the leader, because a system may refuse that, and do not remove the only voter.
        let toggle = |node: NodeId| Membership {
            voters: voters ^ node.bit(),
            outgoing: 0,
            learners: learners & !node.bit(),
        };
        let nodes = self.available_nodes_with(leader, Ability::Members)
            & self.nodes_where(|node| node != leader && self.is_feasible_config(leader, toggle(node)));
        let node = nodes_in_mask(nodes).nth(round.checked_rem(u64::from(nodes.count_ones()))? as usize)?;
        Some(toggle(node))
    }
}

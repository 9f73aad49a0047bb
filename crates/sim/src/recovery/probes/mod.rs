//! Liveness probes: extra recovery stages that retry a run's unfinished requests on a healthy
//! cluster.
//!
//! A fault may legitimately lose a read, a leadership transfer or a membership change, so an
//! unfinished request is not a violation until the retry also fails. A run without unfinished
//! requests needs no probes.

mod attempt;
mod burst;
mod catch_up;
mod membership_change;
mod read;
mod stability;
mod starved_read;
mod transfer;

use crate::monitors::lag::Suspects;
use crate::record::admin_requests::AdminCounts;
use crate::recovery::Recovery;
use crate::recovery::allowances::Allowance;
use crate::recovery::controls::{Controls, Milestone};
use crate::recovery::probes::attempt::new_probe_attempts;
use crate::recovery::probes::catch_up::poll_catch_up;
use crate::recovery::probes::membership_change::joint_config_probe;
use crate::recovery::probes::starved_read::poll_starved_read_probe;
use crate::recovery::probes::transfer::transfer_probe;
use crate::view::ClusterView;
use attempt::{ProbeRetryState, ProbeStatus};
use burst::BurstProbe;
use catch_up::CatchUpProbe;
use membership_change::MembershipChangeProbe;
use read::ReadProbe;
use stability::StabilityProbe;
use starved_read::StarvedReadProbe;
use transfer::TransferProbe;
use whitewater_check::finding::{Finding, Stall};
use whitewater_check::types::{At, Nanos, NodeId, Term};

/// The number of times that the active probe is polled per maximum election timeout.
const POLLS_PER_ELECTION_TIMEOUT: Nanos = 8;

#[derive(Clone, Copy, Debug)]
enum LivenessProbe {
    MembershipChange(MembershipChangeProbe),
    Read(ReadProbe),
    Burst(BurstProbe),
    Stability(StabilityProbe),
    Transfer(TransferProbe),
    StarvedRead(StarvedReadProbe),
    CatchUp(CatchUpProbe),
}

/// The state of a run's liveness probes. At most one probe is active at a time.
#[derive(Debug, Default)]
pub(crate) struct LivenessProbeState {
    active_probe: Option<(LivenessProbe, ProbeRetryState)>,
    next_poll_at: Nanos,
    pub suspects: Suspects,
    has_sent_burst: bool,
    has_probed_stability: bool,
    /// The only target that an earlier probe could offer, if the leader has refused it. The last stage probes again.
    refused_transfer_target: Option<NodeId>,
    /// Whether a lasting fault has defeated a probe. Its request is then not probed again.
    is_defeated: bool,
    /// The admin request counters, saved before the first probe sent any request.
    pub saved_admin_counts: Option<AdminCounts>,
    pub failure: Option<ProbeFailure>,
    /// Describes the first liveness probe or recovery stage that was needed but could not run.
    pub first_skipped_check: Option<&'static str>,
    /// Whether only a lasting fault kept the check from crashing the leader.
    pub lacks_spare_node: bool,
}

/// The liveness violation that a failed probe found, and a stable identifier of its cause.
#[derive(Debug)]
pub(crate) struct ProbeFailure {
    pub kind: Stall,
    pub finding: Finding,
    pub cause: String,
}

impl LivenessProbeState {
    pub(crate) fn is_active(&self) -> bool {
        self.active_probe.is_some()
    }

    fn record_skipped_probe(&mut self, stall_kind: Stall) {
        self.first_skipped_check.get_or_insert(stall_kind.title());
    }
}

impl Recovery {
    /// Starts the next liveness probe, or prepares for it. Returns false if no probe is needed.
    ///
    /// Before the last recovery stage, only requests from the current term are retried. Those must be
    /// retried early, because stage 4 crashes the leader and would hide a leader that is stuck.
    pub(crate) fn start_probe(&mut self, cluster: &mut dyn Controls, is_last_stage: bool) -> bool {
        assert!(!self.probes.is_active(), "only one probe runs at a time");
        let view = &cluster.view();
        let Some((leader, term)) = view.leader_and_term() else { return false };
        // Probes change the leader and the membership, which must not meet the scenario's expectations for it. Save
        // their results first, or postpone those probes to the last stage.
        if is_last_stage {
            cluster.announce(Milestone::FinalState);
        }
        let may_administer = is_last_stage || !cluster.has_fragile_expectations();
        let view = &cluster.view();
        let min_term = if is_last_stage { 0 } else { term };
        let mut probe = None;
        if !self.probes.is_defeated && !self.allows(view, Allowance::BlockedRequests(leader)) {
            probe = joint_config_probe(view)
                .filter(|_| may_administer)
                .map(LivenessProbe::MembershipChange)
                .or_else(|| {
                    self.read_probe_if_needed(view, view.nodes_available_to(leader), min_term, term)
                        .map(LivenessProbe::Read)
                })
                .or_else(|| self.burst_probe_if_needed(view, leader).map(LivenessProbe::Burst))
                .or_else(|| {
                    self.stability_probe_if_needed(cluster.resignations()).map(LivenessProbe::Stability)
                })
                .or_else(|| {
                    self.membership_change_probe(view, min_term, leader, is_last_stage)
                        .filter(|_| may_administer)
                        .map(LivenessProbe::MembershipChange)
                })
                .or_else(|| {
                    let unfinished =
                        view.admin_requests.unfinished_transfer.filter(|(_, term)| *term >= min_term);
                    let refused = self.probes.refused_transfer_target.filter(|_| is_last_stage);
                    transfer_probe(view, unfinished.map(|(target, _)| target).or(refused)?, leader)
                        .filter(|_| may_administer)
                        .map(LivenessProbe::Transfer)
                });
            if is_last_stage {
                probe = probe.or_else(|| {
                    self.start_starved_read_probe(cluster, leader).map(LivenessProbe::StarvedRead)
                });
            }
        }
        // The catch-up probe crashes a node, which could hide a stall from a later stage, so it runs last.
        if is_last_stage {
            probe = probe.or_else(|| self.start_catch_up_probe(cluster).map(LivenessProbe::CatchUp));
        }
        let Some(probe) = probe else {
            if self.may_need_blocked_probe(cluster, leader, term) && self.unblock_probe(cluster) {
                return true;
            }
            // Record any unfinished request that could not be retried, so that the user sees it was not checked.
            if is_last_stage && let Some(stall_kind) = self.unfinished_request_kind(&cluster.view(), term) {
                self.probes.record_skipped_probe(stall_kind);
            }
            return false;
        };
        self.prepare_probe(cluster);
        // Each unfinished request is probed only once.
        if matches!(probe, LivenessProbe::Transfer(_)) {
            cluster.announce(Milestone::ProbesTransfer);
            self.probes.refused_transfer_target = None;
        } else if matches!(probe, LivenessProbe::MembershipChange(change) if change.retries_request()) {
            cluster.announce(Milestone::ProbesChange);
        }
        let view = &cluster.view();
        // Save the admin request counters, so that the final counts can exclude the probes' requests.
        self.probes.saved_admin_counts.get_or_insert(view.environment.counters.admin_request_counts);
        self.probes.active_probe = Some((probe, new_probe_attempts(view, leader)));
        self.poll_probe_after(cluster, 0);
        true
    }

    /// Returns true if a lasting fault limits the probes, and the run has left something for one of them to decide.
    fn may_need_blocked_probe(&self, cluster: &dyn Controls, leader: NodeId, term: Term) -> bool {
        let view = &cluster.view();
        let is_blocked = self.allows(view, Allowance::BlockedRequests(leader));
        if !is_blocked && view.nodes_available_to(leader) == view.available_nodes() {
            return false;
        }
        let leader_state = &view.environment.observations[leader.slot()];
        let has_suspect_leader =
            view.environment.clients.request_tracker.open_request_count(leader, leader_state) > 0
                || cluster.resignations().count > 0
                || self.probes.suspects.reader.is_some();
        is_blocked && has_suspect_leader || self.unfinished_request_kind(view, term).is_some()
    }

    /// Returns the kind of a read, transfer or membership change that is unfinished but cannot be retried.
    fn unfinished_request_kind(&self, view: &ClusterView<'_>, term: Term) -> Option<Stall> {
        let committed_config = view.membership.committed_configs.members();
        let mut target_configs = view
            .admin_requests
            .unfinished_changes(0)
            .map(|request| request.change.apply_to(committed_config));
        [
            (Stall::Joint, committed_config.is_joint()),
            (Stall::Read, self.read_probe_if_needed(view, view.available_nodes(), 0, term).is_some()),
            (Stall::Change, target_configs.any(|config| config.voters != 0 && config != committed_config)),
            (
                Stall::Transfer,
                (view.admin_requests.unfinished_transfer.is_some()
                    || self.probes.refused_transfer_target.is_some())
                    && committed_config.voters.count_ones() > 1,
            ),
        ]
        .into_iter()
        .find_map(|(stall_kind, is_unfinished)| is_unfinished.then_some(stall_kind))
    }

    /// Returns true if the leader has changed since the probe began, in a cluster with a lasting link fault. The
    /// nodes that the probe chose may be out of the new leader's reach.
    fn has_lost_probed_leader(&self, view: &ClusterView<'_>, attempts: &ProbeRetryState) -> bool {
        view.leader_and_term() != Some((attempts.start.node, attempts.term))
            && view.leader().is_none_or(|leader| self.allows(view, Allowance::DegradedCluster(leader)))
            && view.nodes().any(|node| view.nodes_available_to(node) != view.available_nodes())
    }

    fn poll_probe_after(&mut self, cluster: &mut dyn Controls, delay: Nanos) {
        let view = &cluster.view();
        self.probes.next_poll_at = view.environment.now.saturating_add(delay);
        cluster.set_timer(delay);
    }

    /// Polls the active liveness probe, if its next poll is due.
    pub(crate) fn poll_probe(&mut self, cluster: &mut dyn Controls) {
        let view = &cluster.view();
        // Ignore `PhaseEnd` events that earlier stages left in the queue, which arrive before the poll is
        // due.
        let is_due = view.environment.now >= self.probes.next_poll_at;
        let Some((mut probe, mut attempts)) = self.probes.active_probe.take_if(|_| is_due) else { return };
        let status = match &mut probe {
            LivenessProbe::MembershipChange(probe) => {
                self.poll_membership_change_probe(cluster, probe, &mut attempts)
            }
            LivenessProbe::Read(probe) => self.poll_read_probe(cluster, probe, &mut attempts),
            LivenessProbe::Burst(probe) => self.poll_burst_probe(cluster, probe, &mut attempts),
            LivenessProbe::Stability(probe) => {
                self.poll_stability_probe(view, cluster.resignations(), *probe, &attempts)
            }
            LivenessProbe::Transfer(probe) => self.poll_transfer_probe(cluster, probe, &mut attempts),
            LivenessProbe::StarvedRead(probe) => poll_starved_read_probe(cluster, probe, &attempts),
            LivenessProbe::CatchUp(probe) => poll_catch_up(cluster, probe, &attempts),
        };
        let view = &cluster.view();
        match status {
            ProbeStatus::Pending => {
                self.probes.active_probe = Some((probe, attempts));
                let delay = (view.plan.timing.election_timeout_max / POLLS_PER_ELECTION_TIMEOUT).max(1);
                self.poll_probe_after(cluster, delay);
            }
            ProbeStatus::Finished => self.repeat_stage(cluster),
            ProbeStatus::Failed { kind, node, request, message, cause } => {
                let at = At { node, ..attempts.start };
                let message = message + &self.control.describe_failure().unwrap_or_default();
                let finding = Finding::of_stalled_request(kind, request, at, message);
                if !matches!(probe, LivenessProbe::Burst(_) | LivenessProbe::CatchUp(_))
                    && self.has_lost_probed_leader(view, &attempts)
                {
                    self.probes.is_defeated = true;
                    self.probes.record_skipped_probe(kind);
                    return self.repeat_stage(cluster);
                }
                self.probes.failure = Some(ProbeFailure { kind, finding, cause });
                self.fail_probe(view);
            }
        }
    }
}

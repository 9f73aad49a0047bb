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

use crate::queue::event::ScheduledEvent;
use crate::record::admin_requests::AdminCounts;
use crate::replica::System;
use crate::verdict::ExpectationResult;
use crate::world::World;
use crate::world::liveness::allowances::Allowance;
use crate::world::liveness::stall::Stall;
use attempt::{ProbeRetryState, ProbeStatus};
use burst::BurstProbe;
use catch_up::{CatchUpProbe, LagMonitor};
use membership_change::MembershipChangeProbe;
use read::ReadProbe;
use stability::StabilityProbe;
use starved_read::{StarvedReadProbe, SuspectReader};
use transfer::TransferProbe;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::Property;
use whitewater_check::types::{At, Nanos, Term};
use whitewater_scenario::predicate::Predicate;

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
    lag_monitor: LagMonitor,
    suspect_reader: Option<SuspectReader>,
    has_sent_burst: bool,
    /// How often a leader has stepped down on a timer while it could reach a quorum.
    resignation_count: u32,
    /// For how long the last of them had led.
    last_tenure: Nanos,
    has_probed_stability: bool,
    /// Whether a lasting fault has defeated a probe. Its request is then not probed again.
    is_defeated: bool,
    /// The admin request counters, saved before the first probe sent any request.
    saved_admin_counts: Option<AdminCounts>,
    /// The results of the end-of-run (`finally`) expectations, by expectation index. They are saved
    /// before the probes of the last recovery stage change the cluster.
    saved_end_of_run_results: Vec<(usize, ExpectationResult)>,
    pub failure: Option<ProbeFailure>,
    /// Describes the first liveness probe or recovery stage that was needed but could not run.
    pub first_skipped_check: Option<&'static str>,
}

/// The liveness violation that a failed probe found, and a stable identifier of its cause.
#[derive(Debug)]
pub(crate) struct ProbeFailure {
    pub finding: Finding,
    pub cause: String,
}

impl LivenessProbeState {
    /// Returns the result of an expectation, if the result was saved before the probes ran.
    pub(crate) fn result_before_probes(&self, expectation_index: usize) -> Option<&ExpectationResult> {
        self.saved_end_of_run_results
            .iter()
            .find(|(saved_index, _)| *saved_index == expectation_index)
            .map(|(_, result)| result)
    }

    pub(crate) fn is_active(&self) -> bool {
        self.active_probe.is_some()
    }

    fn record_skipped_probe(&mut self, stall_kind: Stall) {
        self.first_skipped_check.get_or_insert(stall_kind.title());
    }
}

impl<S: System> World<S> {
    /// Starts the next liveness probe. Returns false if no probe is needed.
    ///
    /// Before the last recovery stage, only requests from the current term are retried. Those must be
    /// retried early, because stage 4 crashes the leader and would hide a leader that is stuck.
    pub(crate) fn start_probe(&mut self, is_last_stage: bool) -> bool {
        let Some((leader, term)) = self.leader_and_term() else { return false };
        let mut end_of_run_expectations = self
            .expectation_watcher
            .expectations
            .iter()
            .filter(|expectation| expectation.depends_on_final_state());
        // Probes change the leader, the membership and the log, which must not affect end-of-run
        // (`finally`) expectations. Save their results first, or postpone the probes to the last stage.
        if is_last_stage {
            self.probes.saved_end_of_run_results = end_of_run_expectations
                .map(|expectation| (expectation.expectation_index, self.condition_result(expectation)))
                .collect();
        } else if end_of_run_expectations
            .any(|expectation| !matches!(expectation.condition.as_predicate(), Some(Predicate::LogsEqual)))
        {
            return false;
        }
        let min_term = if is_last_stage { 0 } else { term };
        let mut probe = None;
        if !self.probes.is_defeated && !self.allows(Allowance::BlockedRequests(leader)) {
            probe = self
                .joint_config_probe()
                .map(LivenessProbe::MembershipChange)
                .or_else(|| {
                    self.read_probe_if_needed(self.nodes_available_to(leader), min_term, term)
                        .map(LivenessProbe::Read)
                })
                .or_else(|| self.burst_probe_if_needed(leader).map(LivenessProbe::Burst))
                .or_else(|| self.stability_probe_if_needed().map(LivenessProbe::Stability))
                .or_else(|| {
                    self.membership_change_probe(min_term, leader, is_last_stage)
                        .map(LivenessProbe::MembershipChange)
                })
                .or_else(|| self.transfer_probe_if_needed(min_term, leader).map(LivenessProbe::Transfer));
            if is_last_stage {
                probe =
                    probe.or_else(|| self.start_starved_read_probe(leader).map(LivenessProbe::StarvedRead));
            }
        }
        // The catch-up probe crashes a node, which could hide a stall from a later stage, so it runs last.
        if is_last_stage {
            probe = probe.or_else(|| self.start_catch_up_probe().map(LivenessProbe::CatchUp));
        }
        let Some(probe) = probe else {
            // Record any unfinished request that could not be retried, so that the user sees it was not checked.
            if is_last_stage && let Some(stall_kind) = self.unfinished_request_kind(term) {
                self.probes.record_skipped_probe(stall_kind);
            }
            return false;
        };
        // Save the admin request counters, so that the final counts can exclude the probes' requests.
        self.probes.saved_admin_counts.get_or_insert(self.environment.counters.admin_request_counts);
        self.probes.active_probe = Some((probe, self.new_probe_attempts(leader)));
        self.poll_probe_after(0);
        true
    }

    /// Returns the kind of a read, transfer or membership change that is unfinished but cannot be retried.
    fn unfinished_request_kind(&self, term: Term) -> Option<Stall> {
        let committed_config = self.membership.committed_configs.members();
        let mut target_configs = self
            .admin_requests
            .unfinished_changes(0)
            .map(|request| request.change.apply_to(committed_config));
        [
            (Stall::Joint, committed_config.is_joint()),
            (Stall::Read, self.read_probe_if_needed(self.available_nodes(), 0, term).is_some()),
            (Stall::Change, target_configs.any(|config| config.voters != 0 && config != committed_config)),
            (
                Stall::Transfer,
                self.admin_requests.unfinished_transfer.is_some() && committed_config.voters.count_ones() > 1,
            ),
        ]
        .into_iter()
        .find_map(|(stall_kind, is_unfinished)| is_unfinished.then_some(stall_kind))
    }

    /// Returns true if the leader has changed since the probe began, in a cluster with a lasting link fault. The
    /// nodes that the probe chose may be out of the new leader's reach.
    fn has_lost_probed_leader(&self, attempts: &ProbeRetryState) -> bool {
        self.leader_and_term() != Some((attempts.start.node, attempts.term))
            && self.leader().is_none_or(|leader| self.allows(Allowance::DegradedCluster(leader)))
            && self.nodes().any(|node| self.nodes_available_to(node) != self.available_nodes())
    }

    fn poll_probe_after(&mut self, delay: Nanos) {
        self.probes.next_poll_at = self.environment.now.saturating_add(delay);
        self.environment.schedule(delay, ScheduledEvent::PhaseEnd);
    }

    /// Polls the active liveness probe, if its next poll is due.
    pub(crate) fn poll_probe(&mut self) {
        // Ignore `PhaseEnd` events that earlier stages left in the queue, which arrive before the poll is
        // due.
        let is_due = self.environment.now >= self.probes.next_poll_at;
        let Some((mut probe, mut attempts)) = self.probes.active_probe.take_if(|_| is_due) else { return };
        let status = match &mut probe {
            LivenessProbe::MembershipChange(probe) => self.poll_membership_change_probe(probe, &mut attempts),
            LivenessProbe::Read(probe) => self.poll_read_probe(probe, &mut attempts),
            LivenessProbe::Burst(probe) => self.poll_burst_probe(probe, &mut attempts),
            LivenessProbe::Stability(probe) => self.poll_stability_probe(*probe, &attempts),
            LivenessProbe::Transfer(probe) => self.poll_transfer_probe(probe, &mut attempts),
            LivenessProbe::StarvedRead(probe) => self.poll_starved_read_probe(probe, &attempts),
            LivenessProbe::CatchUp(probe) => self.poll_catch_up(probe, &attempts),
        };
        match status {
            ProbeStatus::Pending => {
                self.probes.active_probe = Some((probe, attempts));
                self.poll_probe_after(
                    (self.plan.timing.election_timeout_max / POLLS_PER_ELECTION_TIMEOUT).max(1),
                );
            }
            ProbeStatus::Finished => self.repeat_stage(),
            ProbeStatus::Failed { node, message, cause } => {
                let at = At { node, ..attempts.start };
                let finding =
                    Finding { property: Property::Progress, at, facts: vec![Fact::new(at, message)] };
                if !matches!(probe, LivenessProbe::Burst(_) | LivenessProbe::CatchUp(_))
                    && self.has_lost_probed_leader(&attempts)
                {
                    self.probes.is_defeated = true;
                    self.probes.record_skipped_probe(Stall::from_finding(&finding));
                    return self.repeat_stage();
                }
                self.probes.failure = Some(ProbeFailure { finding, cause });
                self.fail_stage();
            }
        }
    }

    /// Resets the admin request counters to their values before the probes, so that they count only the
    /// scenario's requests.
    pub(crate) fn restore_admin_counts(&mut self) {
        if let Some(admin_counts) = self.probes.saved_admin_counts {
            self.environment.counters.admin_request_counts = admin_counts;
        }
    }
}

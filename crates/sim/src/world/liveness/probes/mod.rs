//! Probes: extra recovery stages that retry, on a healthy cluster, what the run left unfinished.
//!
//! A fault may legitimately lose a read, a transfer or a membership change, so an unfinished request is only
//! a reason to probe. A run that leaves nothing unfinished has no probes.

mod attempt;
mod catch_up;
mod change;
mod read;
mod transfer;

use crate::queue::event::ScheduledEvent;
use crate::record::admin_requests::AdminCounts;
use crate::replica::System;
use crate::verdict::ExpectationResult;
use crate::world::World;
use crate::world::faults::PermanentFaults;
use crate::world::liveness::stall::Stall;
use attempt::{Attempts, ProbeStatus};
use catch_up::{CatchUpProbe, LagMonitor};
use change::ChangeProbe;
use read::ReadProbe;
use transfer::TransferProbe;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::Property;
use whitewater_check::types::{At, Nanos, Term};
use whitewater_scenario::plan::Quantifier;
use whitewater_scenario::predicate::Predicate;

/// How often a probe is polled within the maximum election timeout.
const POLLS_PER_TIMEOUT: Nanos = 8;

#[derive(Clone, Copy, Debug)]
enum Probe {
    Change(ChangeProbe),
    Read(ReadProbe),
    Transfer(TransferProbe),
    CatchUp(CatchUpProbe),
}

/// The probes of a run. At most one is active.
#[derive(Debug, Default)]
pub(crate) struct Probes {
    active: Option<(Probe, Attempts)>,
    next_poll: Nanos,
    lag: LagMonitor,
    /// The counts of admin requests before the first probe.
    admin_counts: Option<AdminCounts>,
    /// The results of `finally` before the probes of the last stage, by the number of the expectation.
    finally_results: Vec<(usize, ExpectationResult)>,
    pub failure: Option<ProbeFailure>,
    /// What was left unchecked by the first probe or stage that was needed but could not run.
    pub omitted: Option<&'static str>,
}

/// A probe that failed.
#[derive(Debug)]
pub(crate) struct ProbeFailure {
    pub finding: Finding,
    pub cause: String,
}

impl Probes {
    /// The result of an expectation, if it was measured before the probes.
    pub(crate) fn result_before_probes(&self, index: usize) -> Option<&ExpectationResult> {
        self.finally_results.iter().find(|(result_index, _)| *result_index == index).map(|(_, result)| result)
    }

    pub(crate) fn is_active(&self) -> bool {
        self.active.is_some()
    }

    fn omit(&mut self, kind: Stall) {
        self.omitted.get_or_insert(kind.title());
    }
}

impl<S: System> World<S> {
    /// Starts the next probe. Returns false if none is needed.
    ///
    /// Before the last stage, it considers only requests of the current term: a leader that is stuck would
    /// be repaired by the crash in stage 4.
    pub(crate) fn start_probe(&mut self, is_last_stage: bool) -> bool {
        let Some((leader, term)) = self.leader_and_term() else { return false };
        let mut final_checks = self
            .watch
            .expectations
            .iter()
            .filter(|expectation| expectation.quantifier == Quantifier::Finally);
        // Probes change the leader, the members and the log, which `finally` conditions must not see.
        if is_last_stage {
            self.probes.finally_results = final_checks
                .map(|expectation| (expectation.index, self.condition_result(expectation)))
                .collect();
        } else if final_checks
            .any(|expectation| !matches!(expectation.condition.as_predicate(), Some(Predicate::LogsEqual)))
        {
            return false;
        }
        let since = if is_last_stage { 0 } else { term };
        let mut probe = None;
        if self.can_probe_requests() {
            probe = self
                .joint_probe()
                .map(Probe::Change)
                .or_else(|| self.read_probe(since, term).map(Probe::Read))
                .or_else(|| self.change_probe(since).map(Probe::Change))
                .or_else(|| self.transfer_probe(since, leader).map(Probe::Transfer));
        }
        // This probe crashes a node, which could hide a stall from a later stage.
        if is_last_stage {
            probe = probe.or_else(|| self.catch_up_probe().map(Probe::CatchUp));
        }
        let Some(probe) = probe else {
            // Report what was left unchecked, so that the run does not silently pass.
            if is_last_stage && let Some(kind) = self.unprobed_request(term) {
                self.probes.omit(kind);
            }
            return false;
        };
        // Saved so that the probes' own requests do not appear in the scenario's counts.
        self.probes.admin_counts.get_or_insert(self.environment.counters.admin_counts);
        self.probes.active = Some((probe, self.new_attempts(leader)));
        self.poll_after(0);
        true
    }

    /// The kind of a request that is still unfinished when no further probe can start.
    fn unprobed_request(&self, term: Term) -> Option<Stall> {
        let committed = self.membership.committed.members();
        let mut desired =
            self.requests.unfinished_changes(0).map(|request| request.change.apply_to(committed));
        [
            (Stall::Joint, committed.is_joint()),
            (Stall::Read, self.read_probe(0, term).is_some()),
            (Stall::Change, desired.any(|desired| desired.voters != 0 && desired != committed)),
            (
                Stall::Transfer,
                self.requests.unfinished_transfer.is_some() && committed.voters.count_ones() > 1,
            ),
        ]
        .into_iter()
        .find_map(|(kind, is_unfinished)| is_unfinished.then_some(kind))
    }

    /// Returns false if a link or clock has a permanent fault. Requests may use messages that only the
    /// system knows, so any such fault might block them.
    fn can_probe_requests(&self) -> bool {
        let PermanentFaults { cuts, interceptions, drifting, .. } =
            PermanentFaults::from_follow_ups(&self.timeline.permanent);
        cuts.is_empty() && interceptions.is_empty() && drifting == 0
    }

    fn poll_after(&mut self, delay: Nanos) {
        self.probes.next_poll = self.environment.now.saturating_add(delay);
        self.environment.schedule(delay, ScheduledEvent::PhaseEnd);
    }

    /// Advances the active probe, if that is due.
    pub(crate) fn poll_probe(&mut self) {
        // Earlier stages may have left `PhaseEnd` events in the queue, which are not polls of this probe.
        let is_due = self.environment.now >= self.probes.next_poll;
        let Some((mut probe, mut attempts)) = self.probes.active.take_if(|_| is_due) else { return };
        let status = match &mut probe {
            Probe::Change(probe) => self.poll_change(probe, &mut attempts),
            Probe::Read(probe) => self.poll_read(probe, &mut attempts),
            Probe::Transfer(probe) => self.poll_transfer(probe, &mut attempts),
            Probe::CatchUp(probe) => self.poll_catch_up(probe, &attempts),
        };
        match status {
            ProbeStatus::Pending => {
                self.probes.active = Some((probe, attempts));
                self.poll_after((self.plan.timing.election_timeout_max / POLLS_PER_TIMEOUT).max(1));
            }
            ProbeStatus::Finished => self.repeat_stage(),
            ProbeStatus::Failed { node, message, cause } => {
                let at = At { node, ..attempts.start };
                let finding =
                    Finding { property: Property::Progress, at, facts: vec![Fact::new(at, message)] };
                self.probes.failure = Some(ProbeFailure { finding, cause });
                self.fail_stage();
            }
        }
    }

    /// Restores the counts of admin requests to those of the scenario.
    pub(crate) fn restore_admin_counts(&mut self) {
        if let Some(admin_counts) = self.probes.admin_counts {
            self.environment.counters.admin_counts = admin_counts;
        }
    }
}

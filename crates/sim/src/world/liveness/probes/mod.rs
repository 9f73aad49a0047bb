//! Probes: extra stages of the settle phase that repeat, on a healthy cluster, what the run left unfinished.
//!
//! A fault may legitimately lose a read, a transfer or a membership change, so an unfinished request is only
//! a reason to probe. A run that leaves nothing unfinished has no probes.

mod attempt;
mod catch_up;
mod change;
mod read;
mod transfer;

use crate::queue::event::Scheduled;
use crate::record::admin_requests::Orders;
use crate::replica::System;
use crate::verdict::Measured;
use crate::world::World;
use crate::world::faults::Standing;
use crate::world::liveness::stall::Stall;
use attempt::{Attempts, Status};
use catch_up::{CatchUpProbe, LagWatch};
use change::ChangeProbe;
use read::ReadProbe;
use transfer::TransferProbe;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::Property;
use whitewater_check::types::{At, Nanos, Term};
use whitewater_scenario::plan::Quantifier;
use whitewater_scenario::predicate::Predicate;

/// How often a probe is polled within the maximum election timeout.
const POLLS: Nanos = 8;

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
    lag: LagWatch,
    /// The counts of admin requests before the first probe.
    orders: Option<Orders>,
    /// The results of `finally` before the probes of the last stage, by the number of the expectation.
    finally: Vec<(usize, Measured)>,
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
    pub(crate) fn measured_before(&self, number: usize) -> Option<&Measured> {
        self.finally.iter().find(|(own, _)| *own == number).map(|(_, measured)| measured)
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
        let mut finally = self.watch.expected.iter().filter(|one| one.quantifier == Quantifier::Finally);
        // Probes change the leader, the members and the log, which `finally` must not see.
        if is_last_stage {
            self.probes.finally = finally.map(|one| (one.number, self.measure_condition(one))).collect();
        } else if finally.any(|one| !matches!(one.condition.as_predicate(), Some(Predicate::LogsEqual))) {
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
        if is_last_stage {
            probe = probe.or_else(|| self.catch_up_probe().map(Probe::CatchUp));
        }
        let Some(probe) = probe else {
            if is_last_stage && let Some(kind) = self.unprobed_request(term) {
                self.probes.omit(kind);
            }
            return false;
        };
        self.probes.orders.get_or_insert(self.environment.tally.orders);
        self.probes.active = Some((probe, self.new_attempts(leader)));
        self.poll_after(0);
        true
    }

    /// The kind of a request that is still unfinished when no further probe can start.
    fn unprobed_request(&self, term: Term) -> Option<Stall> {
        let committed = self.roster.committed.members();
        let mut wanted = self.requests.unfinished_changes(0).map(|request| request.change.of(committed));
        [
            (Stall::Joint, committed.is_joint()),
            (Stall::Read, self.read_probe(0, term).is_some()),
            (Stall::Change, wanted.any(|wanted| wanted.voters != 0 && wanted != committed)),
            (
                Stall::Transfer,
                self.requests.unfinished_transfer.is_some() && committed.voters.count_ones() > 1,
            ),
        ]
        .into_iter()
        .find_map(|(kind, is_unfinished)| is_unfinished.then_some(kind))
    }

    /// Requests use messages that only the system knows, so any standing fault of a link or a clock might
    /// prevent them.
    fn can_probe_requests(&self) -> bool {
        let Standing { cuts, interceptions, drifting, .. } = Standing::of(&self.timeline.standing);
        cuts.is_empty() && interceptions.is_empty() && drifting == 0
    }

    fn poll_after(&mut self, delay: Nanos) {
        self.probes.next_poll = self.environment.now.saturating_add(delay);
        self.environment.schedule(delay, Scheduled::End);
    }

    /// Advances the active probe, if that is due.
    pub(crate) fn poll_probe(&mut self) {
        let is_due = self.environment.now >= self.probes.next_poll;
        let Some((mut probe, mut attempts)) = self.probes.active.take_if(|_| is_due) else { return };
        let status = match &mut probe {
            Probe::Change(probe) => self.poll_change(probe, &mut attempts),
            Probe::Read(probe) => self.poll_read(probe, &mut attempts),
            Probe::Transfer(probe) => self.poll_transfer(probe, &mut attempts),
            Probe::CatchUp(probe) => self.poll_catch_up(probe, &attempts),
        };
        match status {
            Status::Pending => {
                self.probes.active = Some((probe, attempts));
                self.poll_after((self.plan.timing.election_timeout_max / POLLS).max(1));
            }
            Status::Finished => self.repeat_stage(),
            Status::Failed { node, message, cause } => {
                let at = At { node, ..attempts.began };
                let finding =
                    Finding { property: Property::Progress, at, facts: vec![Fact::new(at, message)] };
                self.probes.failure = Some(ProbeFailure { finding, cause });
                self.fail_stage();
            }
        }
    }

    /// Restores the counts of admin requests to those of the scenario.
    pub(crate) fn discount_probes(&mut self) {
        if let Some(orders) = self.probes.orders {
            self.environment.tally.orders = orders;
        }
    }
}

//! How a replica's process ends, and where the next one continues.

use super::Replica;
use crate::declarations::Exclusion;
use crate::engine::host::Ending;
use crate::engine::outcome::{EventKind, Symptom};
use crate::engine::session::{CallOptions, RunResult};
use crate::protocol::{CallKind, Response};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Shutdown {
    Clean,
    KilledBetweenCalls,
    /// The machine has already saved the crash image.
    KilledInCall,
    /// The process is gone, and the folder has what the next one finds.
    Done,
}

impl Replica<'_, '_, '_> {
    /// Restarts the replica if its last call has ended it. Returns true if so.
    pub(super) fn restart_if_down(&mut self, response: &Response, fault: CallOptions) -> RunResult<bool> {
        let (call, index) = (self.session.last_call(), self.session.replica.index);
        let shutdown = if response.crashed {
            self.session.evidence.crashes += 1;
            self.session.record(EventKind::Crashed { call, index, point: fault.crash_at });
            Shutdown::KilledInCall
        } else if response.interrupted {
            self.session.evidence.interrupts += 1;
            self.session.record(EventKind::Interrupted { call, point: fault.interrupt_at.unwrap_or(0) });
            Shutdown::Clean
        } else if let Some(message) = &response.error {
            // Stopping is a correct response to an I/O error.
            let dir = self.session.with_sandbox(|sandbox| Ok(sandbox.replica_dir().join("")))?;
            let message = message.lines().next().unwrap_or_default().replace(&*dir.to_string_lossy(), "");
            self.session.record_with_detail(EventKind::Halted, &message);
            self.session.end_process();
            self.session.end_recording(Ending::Exit)?;
            Shutdown::Done
        } else {
            return Ok(false);
        };
        self.restart(shutdown, self.session.replica.is_old, 0).map(|()| true)
    }

    pub(super) fn restart_between_calls(&mut self, clean: bool, is_old: bool, crash_at: u32) -> RunResult {
        let is_clean = clean && self.session.declarations().closes;
        if is_clean {
            self.write_snapshot_unless(Exclusion::AbandonedSnapshots)?;
        }
        self.restart(if is_clean { Shutdown::Clean } else { Shutdown::KilledBetweenCalls }, is_old, crash_at)
    }

    pub(super) fn roll_back(&mut self, clean: bool) -> RunResult {
        let is_possible = !self.session.replica.is_old
            && self.session.all_declarations().last().is_some_and(|new_build| new_build.rollbacks)
            && self.log.is_before_end_of_upgrade(self.horizon.max(self.applied))
            && self.latest_snapshot.as_ref().is_none_or(|snapshot| self.can_reach_old_build(snapshot));
        if is_possible { self.restart_between_calls(clean, true, 0) } else { Ok(()) }
    }

    pub(super) fn lose_power(&mut self, point: u32, loss: u32) -> RunResult {
        if !self.session.replica.is_recorded {
            return Ok(());
        }
        let loss = if self.allows(Exclusion::PowerFailures) { loss } else { 0 };
        let last_call = self.session.last_call();
        self.session.stop()?;
        let report = self.session.end_recording(Ending::Crash { point, loss })?;
        // The library never learns the result of a call that is cut short.
        let call = report.is_inside_call.then_some(last_call);
        self.is_restoring |= call == Some(CallKind::Restore);
        if matches!(call, Some(CallKind::Snapshot | CallKind::Persist)) {
            self.latest_snapshot = self.previous_snapshot.take();
        }
        self.session.evidence.crashes += u64::from(report.is_inside_call);
        self.session.evidence.power_failures += u64::from(loss > 0);
        self.session
            .record_with_detail(EventKind::Cut { call, loses_power: loss > 0 }, &report.last_operation);
        for operation in &report.lost_operations {
            self.session.record_with_detail(EventKind::Lost, operation);
        }
        self.restart(Shutdown::Done, self.session.replica.is_old, 0)
    }

    /// `is_old` selects the build that starts.
    fn restart(&mut self, shutdown: Shutdown, is_old: bool, crash_at: u32) -> RunResult {
        let last_given = self.horizon.max(self.applied);
        let is_killed = shutdown == Shutdown::KilledBetweenCalls && self.session.declarations().durable;
        // An index may lag because the restore is not stored yet. Only a kill right after it shows that it was.
        let index_lag = self.index_lag.take().filter(|_| {
            is_killed
                && self.session.last_call() == CallKind::Restore
                && self.session.evidence.live_indexes > 0
                && !self.session.replica.is_old
        });
        let keeps_files = self.shut_down(shutdown)?;
        let changes_build = std::mem::replace(&mut self.session.replica.is_old, is_old) != is_old;
        // Only files can carry the other build's state across the restart. A restore sets this again.
        self.session.replica.follows_upgrade =
            keeps_files && (self.session.replica.follows_upgrade || changes_build);
        self.session.evidence.upgrades += u64::from(changes_build && !is_old);
        self.session.evidence.rollbacks += u64::from(changes_build && is_old);
        self.session.evidence.restarts += 1;
        self.horizon = if keeps_files { last_given } else { 0 };
        (self.pending_snapshot, self.is_leader) = (None, false);
        self.set_applied(0);
        let is_clean = shutdown == Shutdown::Clean;
        let event = |applied| EventKind::Restarted { is_clean, is_killed, changes_build, applied };
        let fault = CallOptions { crash_at, ..CallOptions::default() };
        let response = self.session.start(event(None), fault)?;
        // Some libraries never ask for the stored index, so the machine must skip entries by itself.
        let resume_index = response.applied.filter(|_| !self.session.declarations().replays);
        self.session.amend_event(event(resume_index));
        self.index_at_start = resume_index;
        if self.restart_if_down(&response, fault)? {
            return Ok(());
        }
        let has_state = |state: &String| keeps_files && !self.reference().initial_state().matches(state);
        self.session.evidence.restarts_with_state +=
            u64::from(response.state.as_ref().is_some_and(has_state));
        let last_given = self.log.index_at(last_given);
        if let Some(reported) = response.applied.filter(|reported| *reported > last_given) {
            return Err(self.session.fail(Symptom::AppliedIndex { reported, last_given }));
        }
        if let Some((lag, stored)) = index_lag.zip(resume_index).filter(|(lag, stored)| *stored >= lag.end) {
            return Err(self.session.fail(Symptom::StaleIndex { reported: lag.start, stored }));
        }
        self.session.evidence.restarts_with_index += u64::from(resume_index > Some(0));
        self.set_applied(self.log.entries.partition_point(|entry| Some(entry.index) <= resume_index));
        match self.latest_snapshot.clone().filter(|snapshot| snapshot.position > self.applied) {
            Some(snapshot) if !keeps_files || self.is_restoring || self.allows(Exclusion::RestoreAtStart) => {
                return self.restore(snapshot, CallOptions::default());
            }
            // The entries that the snapshot covers are gone from the log.
            Some(snapshot) => {
                self.set_applied(snapshot.position);
                self.session.record(EventKind::SkippedRestore { index: self.session.replica.index });
            }
            None => {}
        }
        self.compare_state(response)
    }

    /// Ends the replica's process. Returns true if files survive it.
    fn shut_down(&mut self, shutdown: Shutdown) -> RunResult<bool> {
        if !self.session.declarations().durable {
            return Ok(false);
        }
        // Even a killed replica is stopped, to free its locks. The image undoes whatever that writes.
        match shutdown {
            Shutdown::Clean => {
                self.session.stop()?;
                self.session.end_recording(Ending::Exit)?;
            }
            Shutdown::KilledBetweenCalls if self.session.replica.is_recorded => {
                self.session.stop()?;
                self.session.end_recording(Ending::Crash { point: 0, loss: 0 })?;
            }
            Shutdown::KilledBetweenCalls | Shutdown::KilledInCall => {
                if shutdown == Shutdown::KilledBetweenCalls {
                    self.session.with_sandbox(|sandbox| sandbox.save_image())?;
                }
                self.session.stop()?;
                self.session.with_sandbox(|sandbox| sandbox.load_image())?;
            }
            Shutdown::Done => {}
        }
        self.session.evidence.restarts_with_files +=
            u64::from(self.session.with_sandbox(|sandbox| Ok(sandbox.has_files()))?);
        Ok(true)
    }
}

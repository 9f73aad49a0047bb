//! Runs the steps of a replica other than the reference, and compares it with the reference.
//!
//! A position is a number of entries from the start of the log.

mod restarts;
mod snapshots;

use crate::declarations::Exclusion;
use crate::engine::host::Ending;
use crate::engine::outcome::{EventKind, Symptom};
use crate::engine::reference::{Log, Reference};
use crate::engine::script::{Action, MAX_BATCH, Step};
use crate::engine::session::{CallOptions, RunResult, START_TIME_MS, Session};
use crate::protocol::{Bytes, Call, Response};
use std::borrow::Cow;
use std::ops::Range;
use std::rc::Rc;

/// A persisted snapshot.
pub(super) struct StoredSnapshot {
    /// `None` if no step refers to it.
    number: Option<u32>,
    source: u8,
    position: usize,
    /// See [`Replica::horizon`].
    horizon: usize,
    is_from_old_build: bool,
    follows_upgrade: bool,
    data: Bytes,
}

/// A snapshot that has begun.
struct PendingSnapshot {
    position: usize,
    /// The bytes and their horizon, once the machine has produced them.
    content: Option<(Bytes, usize)>,
}

pub(super) struct Replica<'r, 's, 'h> {
    session: &'r mut Session<'s, 'h>,
    log: &'r Log,
    snapshots: &'r mut Vec<Rc<StoredSnapshot>>,
    node: u8,
    /// The position up to which Raft considers entries applied.
    applied: usize,
    /// The state may already contain the effects of entries up to this position: those that were on disk
    /// before a restart, or that a late snapshot captured. That is correct if applying them again is
    /// harmless, so comparisons wait until the replica has caught up with it.
    horizon: usize,
    pending_snapshot: Option<PendingSnapshot>,
    latest_snapshot: Option<Rc<StoredSnapshot>>,
    /// The latest snapshot before the last call of `snapshot` or `persist`, which a power failure may cut short.
    previous_snapshot: Option<Rc<StoredSnapshot>>,
    /// Whether a restore of the latest snapshot has begun and not succeeded.
    is_restoring: bool,
    /// The applied index that the process reported when it started.
    index_at_start: Option<u64>,
    /// From the applied index that the last restore reported to its snapshot's, if the first was lower.
    index_lag: Option<Range<u64>>,
    is_leader: bool,
    /// The fault that the previous step has set for this one.
    next_fault: CallOptions,
}

impl<'r, 's, 'h> Replica<'r, 's, 'h> {
    /// Runs all steps of one node. `first_step` is the position of the first in the script.
    pub(super) fn run(
        session: &'r mut Session<'s, 'h>,
        log: &'r Log,
        snapshots: &'r mut Vec<Rc<StoredSnapshot>>,
        steps: &[Step],
        first_step: usize,
    ) -> RunResult {
        let setup = &steps[..steps.iter().take_while(|step| step.action.is_setup()).count()];
        let has_setup = |action: Action| setup.iter().any(|step| step.action == action);
        // Without entries that the old build applies, there is no old reference to compare with.
        let is_old = has_setup(Action::RunOldBuild) && !log.reference(true).results.is_empty();
        let node = steps[0].node;
        session.current_step = first_step + setup.len().saturating_sub(1);
        session.create_replica(node, is_old)?;
        if has_setup(Action::OtherTimeZone) {
            session.move_to_other_zone();
        }
        session.replica.is_recorded =
            session.declarations().durable && steps.iter().any(|step| step.action.needs_recorder());
        let mut replica = Self {
            session,
            log,
            snapshots,
            node,
            applied: 0,
            horizon: 0,
            pending_snapshot: None,
            latest_snapshot: None,
            previous_snapshot: None,
            is_restoring: false,
            index_at_start: None,
            index_lag: None,
            is_leader: false,
            next_fault: CallOptions::default(),
        };
        replica.start_first(setup)?;
        for (position, step) in (first_step..).zip(steps).skip(setup.len()) {
            replica.session.current_step = position;
            replica.perform(&step.action)?;
        }
        replica.session.stop()?;
        replica.session.end_recording(Ending::Exit).map(|_| ())
    }

    fn start_first(&mut self, setup: &[Step]) -> RunResult {
        let mut fault = CallOptions::default();
        for step in setup {
            if let Action::CrashInFirstStart { at } = step.action {
                fault.crash_at = at;
            }
            self.perform(&step.action)?;
        }
        let response = self.session.start(EventKind::Started, fault)?;
        self.index_at_start = response.applied;
        if self.restart_if_down(&response, fault)? { Ok(()) } else { self.compare_state(response) }
    }

    fn perform(&mut self, action: &Action) -> RunResult {
        let fault = std::mem::take(&mut self.next_fault);
        match *action {
            Action::Apply { up_to, batch, crash_at } => {
                return self.catch_up(up_to, batch, CallOptions { crash_at, ..fault });
            }
            Action::Snapshot => return self.begin_snapshot(fault),
            Action::Persist { snapshot } => return self.persist(snapshot, fault),
            Action::Install { snapshot, crash_at } => {
                return self.install(snapshot, CallOptions { crash_at, ..fault });
            }
            Action::Restart { clean, upgrade, crash_at } => {
                return self.restart_between_calls(clean, self.session.replica.is_old && !upgrade, crash_at);
            }
            Action::Rollback { clean } => return self.roll_back(clean),
            Action::PowerFailure { point, loss } => return self.lose_power(point, loss),
            Action::ChangeLeadership => return self.change_leadership(),
            Action::Crash { at } => self.next_fault.crash_at = at,
            Action::Interrupt { at } => self.next_fault.interrupt_at = Some(at),
            Action::StreamError { at } => self.next_fault.stream_error_at = Some(at),
            Action::FullDisk { at, brief } => self.session.plan_full_disk(at, brief),
            Action::Wait { ms } if self.allows(Exclusion::ClockSkew) => self.session.wait(ms),
            Action::Sleep => self.session.sleep(),
            Action::Wait { .. }
            | Action::Commit(_)
            | Action::RunOldBuild
            | Action::OtherTimeZone
            | Action::CrashInFirstStart { .. } => {}
        }
        Ok(())
    }

    fn reference(&self) -> &'r Reference {
        self.log.reference(self.session.replica.is_old)
    }

    fn allows(&self, exclusion: Exclusion) -> bool {
        self.session.allows(exclusion)
    }

    fn set_applied(&mut self, position: usize) {
        (self.applied, self.session.replica.index) = (position, self.log.index_at(position));
        if !self.allows(Exclusion::ClockSkew) {
            let last_entry = self.log.entries[..position].last();
            self.session.replica.now_ms = last_entry.map_or(START_TIME_MS, |entry| entry.time_ms);
        }
    }

    fn catch_up(&mut self, up_to: u64, batch: bool, fault: CallOptions) -> RunResult {
        // An old build's reference ends where the commands begin that wait for the end of the upgrade.
        let target = self.log.position_of_script_index(up_to).min(self.reference().results.len());
        if self.applied < target {
            self.write_snapshot_unless(Exclusion::ApplyDuringSnapshot)?;
        }
        let max_count = if batch && self.allows(Exclusion::Batches) { MAX_BATCH } else { 1 };
        let has_clock_skew = self.allows(Exclusion::ClockSkew);
        while self.applied < target {
            let entries = &self.log.entries[self.applied..target.min(self.applied + max_count)];
            // A call has only one time.
            let count =
                entries.partition_point(|entry| has_clock_skew || entry.time_ms == entries[0].time_ms);
            if self.applied + count == target {
                return self.apply(target, fault);
            }
            self.apply(self.applied + count, CallOptions::default())?;
        }
        Ok(())
    }

    /// Applies the entries up to the position `end` in one call.
    fn apply(&mut self, end: usize, fault: CallOptions) -> RunResult {
        let (start, entries) = (self.applied, &self.log.entries[self.applied..end]);
        self.set_applied(end);
        let (first, last) = (entries[0].index, self.session.replica.index);
        self.session.record(EventKind::Applied { first, last, count: entries.len() });
        let options = CallOptions { skips_state: self.reference().states[end].is_none(), ..fault };
        let mut response = self.session.call(Call::Apply { entries: Cow::Borrowed(entries) }, options)?;
        if self.restart_if_down(&response, fault)? {
            return Ok(());
        }
        let results =
            Some(std::mem::take(&mut response.results)).filter(|results| results.len() == entries.len());
        let results = self.session.required(results, "one of `results` for each entry")?;
        let without_result = std::mem::take(&mut response.without_result);
        self.compare_state(response)?;
        // A replica may tell its own clients about a failed write, as long as its state stays right.
        if self.session.replica.has_full_disk {
            return Ok(());
        }
        // No client waits for the result of an entry that is applied again.
        for (position, found) in (start..).zip(results).filter(|(position, _)| *position >= self.horizon) {
            let expected = &self.reference().results[position];
            if !without_result.contains(&self.log.entries[position].index) && !expected.matches(&found) {
                self.session.replica.index = self.log.entries[position].index;
                return Err(self
                    .session
                    .fail(Symptom::Result { expected: expected.as_str().to_owned(), found }));
            }
        }
        Ok(())
    }

    fn change_leadership(&mut self) -> RunResult {
        if !self.session.declarations().leadership {
            return Ok(());
        }
        self.is_leader = !self.is_leader;
        self.session.evidence.leadership_changes += 1;
        self.session.record(EventKind::ChangedLeadership { is_leader: self.is_leader });
        let response = self.session.call(Call::Lead { leader: self.is_leader }, CallOptions::default())?;
        if self.restart_if_down(&response, CallOptions::default())? {
            Ok(())
        } else {
            self.compare_state(response)
        }
    }

    fn compare_state(&mut self, mut response: Response) -> RunResult {
        // In a long log, the reference has reported only some of its states.
        let Some(expected) = &self.reference().states[self.applied] else { return Ok(()) };
        let found = self.session.required(response.state.take(), "`state`")?;
        match (expected.matches(&found), self.applied >= self.horizon) {
            (true, true) => self.session.check_invariant(&mut response),
            (false, true) => {
                Err(self.session.fail(Symptom::State { expected: expected.as_str().to_owned(), found }))
            }
            (is_equal, false) => {
                self.session.evidence.runs_ahead |= u64::from(!is_equal);
                Ok(())
            }
        }
    }
}

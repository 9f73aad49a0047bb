//! Runs the steps of a replica other than the reference, and compares it with the reference.
//!
//! A position is a number of entries from the start of the log.

use crate::engine::outcome::{EventKind, Symptom};
use crate::engine::reference::{Log, Reference};
use crate::engine::script::{Action, Step};
use crate::engine::session::{RunResult, Session};
use crate::protocol::{Bytes, Call, CallKind, Response};
use std::borrow::Cow;
use std::rc::Rc;

/// A persisted snapshot.
pub(super) struct StoredSnapshot {
    number: u32,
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
    /// The bytes and their horizon, if the machine produced them at once.
    content: Option<(Bytes, usize)>,
}

/// How a replica's process ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shutdown {
    Clean,
    KilledBetweenCalls,
    /// The machine has already saved the crash image.
    KilledInCall,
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
        // Without old entries, there is no old reference to compare with.
        let is_old = steps[0].action == Action::RunOldBuild && !log.reference(true).states.is_empty();
        let node = steps[0].node;
        session.current_step = first_step;
        let response = session.start_replica(node, is_old)?;
        let (pending_snapshot, latest_snapshot) = (None, None);
        let mut replica =
            Self { session, log, snapshots, node, applied: 0, horizon: 0, pending_snapshot, latest_snapshot };
        replica.compare_state(response)?;
        for (position, step) in (first_step..).zip(steps) {
            replica.session.current_step = position;
            replica.perform(&step.action)?;
        }
        replica.session.stop()
    }

    fn perform(&mut self, action: &Action) -> RunResult {
        match *action {
            Action::Apply { up_to, batch, crash_at } => return self.catch_up(up_to, batch, crash_at),
            Action::Snapshot => return self.begin_snapshot(),
            Action::Persist { snapshot } => return self.persist(snapshot),
            Action::Install { snapshot, crash_at } => return self.install(snapshot, crash_at),
            Action::Restart { clean, upgrade, crash_at } => {
                let is_clean = clean && self.session.declarations().closes;
                let shutdown = if is_clean { Shutdown::Clean } else { Shutdown::KilledBetweenCalls };
                return self.restart(shutdown, upgrade, crash_at);
            }
            Action::Wait { ms } => self.session.wait(ms),
            Action::Sleep => self.session.sleep(),
            Action::Commit(_) | Action::RunOldBuild => {}
        }
        Ok(())
    }

    fn reference(&self) -> &'r Reference {
        self.log.reference(self.session.replica.is_old)
    }

    fn set_applied(&mut self, position: usize) {
        (self.applied, self.session.replica.index) = (position, self.log.index_at(position));
    }

    fn catch_up(&mut self, up_to: u64, batch: bool, crash_at: u32) -> RunResult {
        // An old build's reference ends where the new build's commands begin.
        let target = self.log.position_of_script_index(up_to).min(self.reference().results.len());
        let first_end = if batch { target.max(self.applied + 1) } else { self.applied + 1 };
        (first_end..=target).try_for_each(|end| self.apply(end, if end == target { crash_at } else { 0 }))
    }

    /// Applies the entries up to the position `end` in one call.
    fn apply(&mut self, end: usize, crash_at: u32) -> RunResult {
        let (start, entries) = (self.applied, &self.log.entries[self.applied..end]);
        self.set_applied(end);
        let (first, last) = (entries[0].index, self.session.replica.index);
        self.session.record(EventKind::Applied { first, last, count: entries.len() });
        let mut response = self.session.call(Call::Apply { entries: Cow::Borrowed(entries) }, crash_at)?;
        if response.crashed {
            return self.crash(CallKind::Apply, crash_at);
        }
        let results =
            Some(std::mem::take(&mut response.results)).filter(|results| results.len() == entries.len());
        let results = self.session.required(results, "one of `results` for each entry")?;
        self.compare_state(response)?;
        // No client waits for the result of an entry that is applied again.
        for (position, found) in (start..).zip(results).filter(|(position, _)| *position >= self.horizon) {
            let expected = &self.reference().results[position];
            if !expected.matches(&found) {
                self.session.replica.index = self.log.entries[position].index;
                return Err(self
                    .session
                    .fail(Symptom::Result { expected: expected.as_str().to_owned(), found }));
            }
        }
        Ok(())
    }

    fn compare_state(&mut self, mut response: Response) -> RunResult {
        let found = self.session.required(response.state.take(), "`state`")?;
        let expected = &self.reference().states[self.applied];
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

    fn begin_snapshot(&mut self) -> RunResult {
        // Raft has nothing to compact before the first entry.
        if self.applied == 0 || self.session.declarations().no_snapshots {
            return Ok(());
        }
        self.pending_snapshot = None;
        self.session.record(EventKind::BeganSnapshot { index: self.session.replica.index });
        let mut response = self.session.call(Call::Snapshot, 0)?;
        if !self.is_declined(&mut response) {
            let content = response.data.map(|data| (data, self.horizon.max(self.applied)));
            self.pending_snapshot = Some(PendingSnapshot { position: self.applied, content });
        }
        Ok(())
    }

    fn is_declined(&mut self, response: &mut Response) -> bool {
        let Some(reason) = response.declined.take() else { return false };
        self.session.evidence.declined_snapshots += 1;
        self.session.evidence.declined_reason = Some(reason);
        true
    }

    fn persist(&mut self, number: u32) -> RunResult {
        let Some(PendingSnapshot { position, content }) = self.pending_snapshot.take() else { return Ok(()) };
        let is_late = content.is_none() && self.applied > position;
        self.session.record(EventKind::Persisted { index: self.log.index_at(position), is_late });
        let (data, horizon) = match content {
            Some(content) => content,
            None => {
                let mut response = self.session.call(Call::Persist, 0)?;
                if self.is_declined(&mut response) {
                    return Ok(());
                }
                (
                    self.session.required(response.data, "`data` or `declined`")?,
                    self.horizon.max(self.applied),
                )
            }
        };
        let (is_from_old_build, follows_upgrade) =
            (self.session.replica.is_old, self.session.replica.follows_upgrade);
        let snapshot = StoredSnapshot {
            number,
            source: self.node,
            position,
            horizon,
            is_from_old_build,
            follows_upgrade,
            data,
        };
        let snapshot = Rc::new(snapshot);
        // A snapshot that was installed meanwhile is newer, and stays the one to restart from.
        if self.latest_snapshot.as_ref().is_none_or(|latest| latest.position <= position) {
            self.latest_snapshot = Some(Rc::clone(&snapshot));
        }
        self.snapshots.push(snapshot);
        self.session.evidence.snapshots += 1;
        Ok(())
    }

    fn install(&mut self, number: u32, crash_at: u32) -> RunResult {
        let is_installable = |snapshot: &&Rc<StoredSnapshot>| {
            // Downgrades are not tested, so an old build never receives a new build's snapshot.
            let is_readable = snapshot.is_from_old_build || !self.session.replica.is_old;
            snapshot.number == number && snapshot.position > self.applied && is_readable
        };
        let snapshot = self.snapshots.iter().find(is_installable).cloned();
        snapshot.map_or(Ok(()), |snapshot| self.restore(snapshot, crash_at))
    }

    fn restore(&mut self, snapshot: Rc<StoredSnapshot>, crash_at: u32) -> RunResult {
        let StoredSnapshot { source, position, is_from_old_build, .. } = *snapshot;
        let is_over_state = self.applied.max(self.horizon) > 0;
        let is_upgrade = is_from_old_build && !self.session.replica.is_old;
        self.session.replica.follows_upgrade |= is_upgrade || snapshot.follows_upgrade;
        self.session.evidence.upgrades += u64::from(is_upgrade && source != self.node);
        self.session.evidence.restores += 1;
        self.session.evidence.nonempty_restores +=
            u64::from(self.reference().first_change.is_some_and(|first| first <= position));
        self.horizon = self.horizon.max(snapshot.horizon);
        self.set_applied(position);
        // Raft stores a snapshot before it restores it, so a crash in the restore leads to it again.
        self.latest_snapshot = Some(Rc::clone(&snapshot));
        let (index, term) = (self.session.replica.index, self.log.entries[position - 1].term);
        self.session.record(EventKind::Restored { index, source, is_from_old_build, is_over_state });
        let response = self
            .session
            .call(Call::Restore { index, term, data: Cow::Borrowed(&snapshot.data) }, crash_at)?;
        if response.crashed { self.crash(CallKind::Restore, crash_at) } else { self.compare_state(response) }
    }

    fn crash(&mut self, call: CallKind, point: u32) -> RunResult {
        self.session.evidence.crashes += 1;
        self.session.record(EventKind::Crashed { call, index: self.session.replica.index, point });
        self.restart(Shutdown::KilledInCall, false, 0)
    }

    fn restart(&mut self, shutdown: Shutdown, upgrade: bool, crash_at: u32) -> RunResult {
        let last_given = self.horizon.max(self.applied);
        let keeps_files = self.shut_down(shutdown)?;
        let is_upgrade = upgrade && self.session.replica.is_old;
        self.session.replica.is_old &= !is_upgrade;
        // Only files can carry the old build's state across the restart. A restore sets this again.
        self.session.replica.follows_upgrade =
            keeps_files && (self.session.replica.follows_upgrade || is_upgrade);
        self.session.evidence.upgrades += u64::from(is_upgrade);
        self.session.evidence.restarts += 1;
        (self.horizon, self.pending_snapshot) = (if keeps_files { last_given } else { 0 }, None);
        self.set_applied(0);
        let event =
            |applied| EventKind::Restarted { is_clean: shutdown == Shutdown::Clean, is_upgrade, applied };
        let response = self.session.start(event(None), crash_at)?;
        self.session.amend_event(event(response.applied));
        if response.crashed {
            return self.crash(CallKind::Start, crash_at);
        }
        let has_state = |state: &String| keeps_files && !self.reference().states[0].matches(state);
        self.session.evidence.restarts_with_state +=
            u64::from(response.state.as_ref().is_some_and(has_state));
        if let Some(reported) = response.applied {
            let last_given = self.log.index_at(last_given);
            if reported > last_given {
                return Err(self.session.fail(Symptom::AppliedIndex { reported, last_given }));
            }
            self.set_applied(self.log.entries.partition_point(|entry| entry.index <= reported));
        }
        match self.latest_snapshot.clone().filter(|snapshot| snapshot.position > self.applied) {
            Some(snapshot) => self.restore(snapshot, 0),
            None => self.compare_state(response),
        }
    }

    /// Ends the replica's process. Returns true if files survive it.
    fn shut_down(&mut self, shutdown: Shutdown) -> RunResult<bool> {
        if !self.session.declarations().durable {
            return Ok(false);
        }
        // Even a killed replica is stopped, to free its locks. The image undoes whatever that writes.
        if shutdown == Shutdown::KilledBetweenCalls {
            self.session.with_sandbox(|sandbox| sandbox.save_image())?;
        }
        self.session.stop()?;
        if shutdown != Shutdown::Clean {
            self.session.with_sandbox(|sandbox| sandbox.load_image())?;
        }
        self.session.evidence.restarts_with_files +=
            u64::from(self.session.with_sandbox(|sandbox| Ok(sandbox.has_files()))?);
        Ok(true)
    }
}

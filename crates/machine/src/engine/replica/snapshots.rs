//! How a replica takes, persists and restores snapshots.

use super::{PendingSnapshot, Replica, StoredSnapshot};
use crate::declarations::Exclusion;
use crate::engine::outcome::{EventKind, Symptom};
use crate::engine::session::{CallOptions, RunResult};
use crate::protocol::{Call, CallKind};
use std::borrow::Cow;
use std::rc::Rc;

/// A machine that declines a snapshot after each of this many entries is taken to do so for good.
const MAX_DECLINES: usize = 250;

/// The simulated time between those attempts, for a machine that limits the rate of its snapshots.
const RETRY_INTERVAL_MS: u64 = 60_000;

impl Replica<'_, '_, '_> {
    pub(super) fn begin_snapshot(&mut self, fault: CallOptions) -> RunResult {
        self.write_snapshot_unless(Exclusion::AbandonedSnapshots)?;
        // Raft has nothing to compact before the first entry.
        if self.applied == 0 || self.session.declarations().no_snapshots {
            return Ok(());
        }
        if self.pending_snapshot.is_some() {
            self.session.record(EventKind::AbandonedSnapshot);
        }
        let declined = self.capture(fault)?;
        self.retry_if_declined(declined)
    }

    pub(super) fn persist(&mut self, number: u32, fault: CallOptions) -> RunResult {
        let declined = self.write_pending(fault)?;
        self.store_pending(Some(number));
        self.retry_if_declined(declined)
    }

    /// Has the machine write a pending snapshot now, if its library would not let the next call come first.
    pub(super) fn write_snapshot_unless(&mut self, exclusion: Exclusion) -> RunResult {
        let is_unwritten = self.pending_snapshot.as_ref().is_some_and(|pending| pending.content.is_none());
        if is_unwritten && !self.allows(exclusion) {
            self.write_pending(CallOptions::default())?;
        }
        Ok(())
    }

    fn capture(&mut self, fault: CallOptions) -> RunResult<Option<String>> {
        self.session.record(EventKind::BeganSnapshot { index: self.session.replica.index });
        self.ask_for_data(Call::Snapshot, self.applied, fault)
    }

    fn write_pending(&mut self, fault: CallOptions) -> RunResult<Option<String>> {
        let Some(PendingSnapshot { position, ref content }) = self.pending_snapshot else { return Ok(None) };
        let is_late = content.is_none() && self.applied > position;
        self.session.record(EventKind::Persisted { index: self.log.index_at(position), is_late });
        if content.is_some() { Ok(None) } else { self.ask_for_data(Call::Persist, position, fault) }
    }

    /// Makes a call that may produce the snapshot of `position`. Returns why the machine declined, unless a fault
    /// explains that.
    fn ask_for_data(
        &mut self,
        call: Call<'_>,
        position: usize,
        fault: CallOptions,
    ) -> RunResult<Option<String>> {
        let is_persist = call.kind() == CallKind::Persist;
        self.previous_snapshot.clone_from(&self.latest_snapshot);
        let mut response = self.session.call(call, fault)?;
        let has_succeeded = response.declined.is_none() && response.error.is_none() && !response.crashed;
        let content = response.data.take().map(|data| (data, self.horizon.max(self.applied)));
        if has_succeeded && response.stream_failed {
            return Err(self.session.fail(Symptom::IgnoredStreamError));
        } else if has_succeeded && is_persist {
            self.session.required(content.as_ref(), "`data` or `declined`")?;
        }
        // Some machines answer with the index that they read at their start, which no restore has to change.
        let has_advanced = self.index_at_start.zip(response.applied).is_some_and(|(start, now)| now > start);
        self.session.evidence.live_indexes += u64::from(has_advanced && !self.session.replica.is_old);
        self.pending_snapshot = has_succeeded.then_some(PendingSnapshot { position, content });
        // A library keeps a snapshot that succeeds during a shutdown, so that must be complete too.
        if response.interrupted {
            self.store_pending(None);
        }
        let has_fault = response.stream_failed || self.session.replica.has_full_disk;
        if self.restart_if_down(&response, fault)? || has_fault || has_succeeded {
            return Ok(None);
        }
        self.session.evidence.declined_snapshots += 1;
        self.session.evidence.declined_reason.clone_from(&response.declined);
        Ok(response.declined)
    }

    fn store_pending(&mut self, number: Option<u32>) {
        let Some(PendingSnapshot { position, content: Some((data, horizon)) }) = self.pending_snapshot.take()
        else {
            return;
        };
        let (replica, evidence) = (&self.session.replica, &mut self.session.evidence);
        evidence.snapshots += 1;
        evidence.largest_snapshot = evidence.largest_snapshot.max(data.0.len() as u64);
        let snapshot = Rc::new(StoredSnapshot {
            number,
            source: self.node,
            position,
            horizon,
            is_from_old_build: replica.is_old,
            follows_upgrade: replica.follows_upgrade,
            data,
        });
        // A snapshot that was installed meanwhile is newer, and stays the one to restart from.
        if self.latest_snapshot.as_ref().is_none_or(|latest| latest.position <= position) {
            (self.latest_snapshot, self.is_restoring) = (Some(Rc::clone(&snapshot)), false);
        }
        self.snapshots.push(snapshot);
    }

    /// Tries again after each further entry, as a library does, if the log is long enough to tell a passing
    /// condition from a permanent one.
    fn retry_if_declined(&mut self, declined: Option<String>) -> RunResult {
        let has_room = self.applied + MAX_DECLINES <= self.reference().results.len();
        // A machine that has never taken a snapshot may simply have none, which the campaign reports.
        let Some(mut reason) = declined.filter(|_| has_room && self.session.evidence.snapshots > 0) else {
            return Ok(());
        };
        let event_count = self.session.events.len();
        for _ in 0..MAX_DECLINES {
            self.session.replica.now_ms += RETRY_INTERVAL_MS;
            self.apply(self.applied + 1, CallOptions::default())?;
            let declined =
                self.capture(CallOptions::default())?.or(self.write_pending(CallOptions::default())?);
            self.store_pending(None);
            let Some(new_reason) = declined else { return Ok(()) };
            reason = new_reason;
        }
        self.session.events.truncate(event_count);
        self.session.record(EventKind::KeptDeclining { count: MAX_DECLINES });
        Err(self.session.fail(Symptom::Declines(reason)))
    }

    pub(super) fn install(&mut self, number: u32, fault: CallOptions) -> RunResult {
        let is_installable = |snapshot: &&Rc<StoredSnapshot>| {
            let is_readable = !self.session.replica.is_old || self.can_reach_old_build(snapshot);
            snapshot.number == Some(number) && snapshot.position > self.applied && is_readable
        };
        let Some(snapshot) = self.snapshots.iter().find(is_installable).cloned() else { return Ok(()) };
        self.write_snapshot_unless(Exclusion::RestoreDuringSnapshot)?;
        self.is_restoring = true;
        self.restore(snapshot, fault)
    }

    /// Returns true if the snapshot can exist while some node still runs the old build.
    pub(super) fn can_reach_old_build(&self, snapshot: &StoredSnapshot) -> bool {
        snapshot.is_from_old_build
            || self.log.is_before_end_of_upgrade(snapshot.horizon)
                && self.allows(Exclusion::SnapshotsForOldBuild)
    }

    pub(super) fn restore(&mut self, snapshot: Rc<StoredSnapshot>, mut fault: CallOptions) -> RunResult {
        let StoredSnapshot { source, position, is_from_old_build, .. } = *snapshot;
        let (applied_before, may_continue) =
            (self.applied, fault.stream_error_at.is_some_and(|at| at.is_multiple_of(2)));
        let is_over_state = self.applied.max(self.horizon) > 0;
        let is_upgrade = is_from_old_build && !self.session.replica.is_old;
        self.session.replica.follows_upgrade |=
            is_from_old_build != self.session.replica.is_old || snapshot.follows_upgrade;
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
        fault.stream_error_at =
            fault.stream_error_at.and_then(|at| at.checked_rem(snapshot.data.0.len() as u64));
        let call =
            Call::Restore { index, term, data: Cow::Borrowed(&snapshot.data), again: !self.is_restoring };
        let response = self.session.call(call, fault)?;
        self.index_lag = response.applied.map(|reported| reported..index).filter(|lag| !lag.is_empty());
        let has_reported_error = response.stream_failed && response.declined.is_some();
        self.is_restoring = response.crashed || response.error.is_some() || has_reported_error;
        if self.restart_if_down(&response, fault)? {
            Ok(())
        } else if has_reported_error && may_continue && self.session.declarations().survives_failed_restore {
            // The next leader may still have the entries, and send those instead.
            self.set_applied(applied_before);
            self.session.record(EventKind::GaveUpRestore);
            Ok(())
        } else if has_reported_error {
            // The leader sends the snapshot again.
            self.restore(snapshot, CallOptions::default())
        } else {
            self.compare_state(response)
        }
    }
}

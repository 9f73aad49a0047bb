//! Keeps the log within its limits: takes snapshots, in the background if there are files, and applies backpressure.

use alloc::format;
use alloc::vec::Vec;
use core::time::Duration;

use crate::members::Members;
use crate::service::Raft;
use crate::service::envelope::Envelope;
use crate::service::error::Error;
use crate::service::log_sizes::ENTRY_OVERHEAD_BYTES;
use crate::service::output::Output;
use crate::service::snapshot_files::SnapshotFile;
use crate::service::snapshots::{NO_FILES, SnapshotChunk};
use crate::service::state_machine::StateMachine;
use crate::service::storage::Storage;
use crate::service::task::{Task, TaskResult, Work};
use crate::types::{Index, Role, Snapshot, Term};

/// A snapshot that a task writes, or has written and that has not replaced the log yet.
#[derive(Debug)]
pub(super) struct BackgroundSnapshot {
    last_index: Index,
    last_term: Term,
    members: Members,
    file: SnapshotFile,
    is_written: bool,
}

impl<M: StateMachine, S: Storage<M::Command>> Raft<M, S> {
    /// Replaces all applied entries by a snapshot. With [snapshot files](Storage::snapshot_files), this only starts
    /// one, unless one is in progress.
    ///
    /// # Errors
    ///
    /// [`Error::ClockWentBack`], or a [fatal](Error::is_fatal) error.
    pub fn compact(&mut self, now: Duration) -> Result<(), Error> {
        self.step(now, Self::start_snapshot)
    }

    /// Takes the result of a [`Task`].
    ///
    /// # Errors
    ///
    /// [`Error::Storage`] if the task has failed.
    pub fn finish_task(&mut self, now: Duration, TaskResult(result): TaskResult) -> Result<(), Error> {
        self.step(now, |raft| match (result, &mut raft.background_snapshot) {
            (Err(error), _) => raft.driver.stop(Error::Storage(error)),
            (Ok(Some(file)), Some(snapshot)) if snapshot.file.number == file.number => {
                (snapshot.file, snapshot.is_written) = (file, true);
            }
            (Ok(_), _) => {}
        })
    }

    /// Returns an error if a leader has no room for `command`.
    #[inline]
    pub(super) fn check_room_for(&self, command: &M::Command) -> Result<(), Error> {
        let (bytes, max_bytes) = (M::command_bytes(command) as u64, self.settings.max_message_bytes);
        if bytes.saturating_add(ENTRY_OVERHEAD_BYTES) > max_bytes {
            return Err(Error::Invalid(format!(
                "the command has {bytes} bytes; with {ENTRY_OVERHEAD_BYTES} bytes of overhead, that exceeds max_message_bytes ({max_bytes})"
            )));
        }
        // The limits may be exceeded by one command, so that any command fits once the log has drained.
        let is_full = self.is_log_full()
            || self.driver.log_sizes.bytes_after(self.node.commit_index())
                >= self.settings.max_uncommitted_bytes;
        if is_full && self.node.role() == Role::Leader { Err(Error::Overloaded) } else { Ok(()) }
    }

    #[inline]
    fn is_log_full(&self) -> bool {
        self.driver.log_sizes.bytes_after(0) >= self.settings.max_log_bytes
    }

    /// Refuses new entries while the log is full and a snapshot will make room. Returns false if the whole message
    /// must be dropped.
    #[inline]
    pub(super) fn throttle(&mut self, envelope: &mut Envelope<M::Command>) -> bool {
        if self.background_snapshot.is_none() || !self.is_log_full() || !envelope.remove_entries() {
            return true;
        }
        // The rest still serves as a heartbeat. The leader answers each reply by resending, so limit the replies.
        let timers = &self.driver.timers;
        let is_due = timers.now >= self.next_throttled_reply;
        if is_due {
            self.next_throttled_reply = timers.now.saturating_add(timers.heartbeat_interval / 2);
        }
        is_due
    }

    /// Stores a finished snapshot, starts one that is due, and deletes unused files.
    #[inline]
    pub(super) fn advance_compaction(&mut self) {
        if self.background_snapshot.as_ref().is_some_and(|snapshot| snapshot.is_written) {
            self.store_background_snapshot();
        }
        let (last_applied, log) = (self.node.last_applied(), self.node.log());
        let is_due = last_applied - log.snapshot().last_index >= self.settings.snapshot_every
            || self.driver.log_sizes.bytes_up_to(last_applied) > self.settings.max_log_bytes / 2;
        if is_due {
            self.start_snapshot();
        }
        if self.driver.snapshots.has_garbage {
            self.delete_unused_files();
        }
    }

    fn start_snapshot(&mut self) {
        if !self.driver.snapshots.has_files() {
            return self.node.compact(&mut self.driver);
        }
        let (last_index, log) = (self.node.last_applied(), self.node.log());
        if self.background_snapshot.is_some() || last_index == log.snapshot().last_index {
            return;
        }
        // A joining node may not know the configuration yet, and a snapshot must include it (§7).
        let Some((last_term, members)) = log.term_at(last_index).zip(self.node.members_at(last_index)) else {
            return;
        };
        self.driver.run_unless_stopped(|driver| {
            let file = driver.snapshots.create_file().map_err(Error::Storage)?;
            self.background_snapshot =
                Some(BackgroundSnapshot { last_index, last_term, members, file, is_written: false });
            let work = Work::Write(driver.state_machine.freeze(), file);
            driver.outputs.push_back(new_task::<M>(&driver.persistence.storage, work)?);
            Ok(())
        });
    }

    fn store_background_snapshot(&mut self) {
        let Some(BackgroundSnapshot { last_index, last_term, members, file, .. }) = self.background_snapshot
        else {
            return;
        };
        // A snapshot from the leader has overtaken this one.
        if last_index <= self.node.log().snapshot().last_index {
            self.background_snapshot = None;
            self.driver.snapshots.has_garbage = true;
        } else {
            self.background_snapshot = None;
            self.driver.snapshots.current_chunk = Some(SnapshotChunk { members, data: Vec::new() });
            self.driver.snapshots.current_file = Some(file);
            self.node.compact_to(
                Snapshot { last_index, last_term, state: file.checksum.0 },
                members,
                &mut self.driver,
            );
        }
    }

    fn delete_unused_files(&mut self) {
        let file_in_progress = self.background_snapshot.as_ref().map(|snapshot| snapshot.file.number);
        self.driver.run_unless_stopped(|driver| {
            driver.snapshots.has_garbage = false;
            let mut numbers = driver.snapshots.unused_files().map_err(Error::Storage)?;
            numbers.retain(|number| Some(*number) != file_in_progress);
            // Deleting a large file can take longer than a heartbeat.
            if !numbers.is_empty() {
                driver.outputs.push_back(new_task::<M>(&driver.persistence.storage, Work::Delete(numbers))?);
            }
            Ok(())
        });
    }
}

fn new_task<M: StateMachine>(
    storage: &impl Storage<M::Command>,
    work: Work,
) -> Result<Output<M::Command, M::Output>, Error> {
    let files = storage.snapshot_files().ok_or_else(|| Error::Storage(NO_FILES.into()))?;
    Ok(Output::Task(Task { files, work }))
}

//! Keeps the log within its limits: takes snapshots, in the background if there are files, and applies backpressure.

use alloc::format;
use alloc::vec::Vec;
use core::time::Duration;

use crate::features::Time;
use crate::members::Members;
use crate::service::Raft;
use crate::service::envelope::Envelope;
use crate::service::error::Error;
use crate::service::log_sizes::ENTRY_OVERHEAD_BYTES;
use crate::service::output::{Event, Output};
use crate::service::snapshot_files::SnapshotFile;
use crate::service::snapshots::{NO_FILES, SnapshotChunk};
use crate::service::state_machine::StateMachine;
use crate::service::storage::Storage;
use crate::service::task::{Outcome, Task, TaskResult, Work};
use crate::service::ticket::Ticket;
use crate::types::{Index, Role, Snapshot, Term};

/// After this many lost tasks in a row, a node with a full log stops, so that another can lead.
const MAX_LOST_TASKS: u32 = 6;

/// A snapshot that a task writes, or has written and that has not replaced the log yet.
#[derive(Debug)]
pub(super) struct BackgroundSnapshot {
    last_index: Index,
    last_term: Term,
    members: Members,
    file: SnapshotFile,
    is_written: bool,
    ticket: Ticket,
    pub(super) started_at: Time,
    /// How many tasks in a row were lost before this one.
    lost_task_count: u32,
}

impl<M: StateMachine, S: Storage<M::Command>> Raft<M, S> {
    /// Replaces all applied entries by a snapshot. With [snapshot files](Storage::snapshot_files), this only starts
    /// one, unless one is in progress. Unlike after an automatic snapshot, a leader keeps none of the entries for a
    /// follower that is down.
    ///
    /// # Errors
    ///
    /// [`Error::ClockWentBack`], or a [fatal](Error::is_fatal) error.
    pub fn compact(&mut self, now: Duration) -> Result<(), Error> {
        self.step(now, |raft| {
            raft.node.release_applied_entries();
            raft.start_snapshot();
        })
    }

    /// Takes the result of a [`Task`]. `now` may be earlier than in a previous call, as when a worker reads the clock
    /// and then waits for the node's lock.
    ///
    /// # Errors
    ///
    /// [`Error::Storage`] if the task has failed.
    pub fn finish_task(&mut self, now: Duration, TaskResult(outcome): TaskResult) -> Result<(), Error> {
        let now = now.max(Duration::from_nanos(self.driver.timers.now));
        self.step(now, |raft| {
            let result = match (outcome, &mut raft.background_snapshot) {
                (Outcome::Write(result, ticket), Some(snapshot)) if snapshot.ticket.matches(&ticket) => {
                    result.map(|file| (snapshot.file, snapshot.is_written) = (file, true))
                }
                // The task is from another node or an earlier run, whose file may have the same number.
                (Outcome::Write(..), _) => Ok(()),
                (Outcome::Delete(result), _) => result,
            };
            result.unwrap_or_else(|error| raft.driver.stop(Error::Storage(error)));
        })
    }

    /// Starts the snapshot again if its task has panicked, or the task or its result was dropped.
    #[inline]
    fn replace_lost_task(&mut self) {
        let (timers, is_task_lost) = (&self.driver.timers, self.settings.rules.is_task_lost);
        let Some(lost) = self.background_snapshot.take_if(|snapshot| {
            // Freezing the state can be costly, so back off in case every task is lost.
            let delay = timers.heartbeat_interval << snapshot.lost_task_count;
            !snapshot.is_written
                && timers.now - snapshot.started_at >= delay
                && is_task_lost(snapshot.ticket.is_abandoned())
        }) else {
            return;
        };
        let lost_task_count = MAX_LOST_TASKS.min(lost.lost_task_count + 1);
        if lost_task_count == MAX_LOST_TASKS && self.is_log_full() {
            let reason = format!(
                "the log is full, and the last {MAX_LOST_TASKS} snapshot tasks panicked or were dropped; \
                 run each `Output::Task`, and pass its result to `finish_task`"
            );
            return self.driver.stop(Error::Storage(reason.into()));
        }
        self.driver.report(Event::SnapshotTaskLost);
        self.driver.snapshots.discard_local_file();
        self.start_snapshot();
        self.background_snapshot.iter_mut().for_each(|snapshot| snapshot.lost_task_count = lost_task_count);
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
                >= self.settings.max_uncommitted_bytes
            || self.settings.rules.waits_for_transfers
                && self.node.snapshot_transfers.in_flight().next().is_some();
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
        self.replace_lost_task();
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
        if self.is_founding() {
            return;
        }
        if !self.driver.snapshots.has_files() {
            return self.node.snapshot_applied_entries(&mut self.driver);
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
            // A snapshot that was replaced earlier in this step must not keep its room on the disk.
            driver.drop_unused_snapshots(&self.node);
            let file = driver.snapshots.create_local_file().map_err(Error::Storage)?;
            let ticket = Ticket::default();
            let work = Work::Write {
                state: driver.state_machine.freeze(),
                file,
                buffer_bytes: self.settings.rules.write_buffer_bytes,
                ticket: ticket.clone(),
            };
            self.background_snapshot = Some(BackgroundSnapshot {
                last_index,
                last_term,
                members,
                file,
                is_written: false,
                ticket,
                started_at: driver.timers.now,
                lost_task_count: 0,
            });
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
            self.driver.snapshots.discard_local_file();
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
        self.driver.run_unless_stopped(|driver| {
            driver.snapshots.has_garbage = false;
            let numbers = driver.snapshots.unused_files().map_err(Error::Storage)?;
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

//! Slow work that the service runs for the node on another thread.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;

use crate::service::error::BoxError;
use crate::service::snapshot_files::{SnapshotFile, SnapshotFiles};
use crate::service::stream::FrozenState;
use crate::service::ticket::Ticket;

/// Writes a snapshot or deletes old ones. [Run](Self::run) it on another thread, and pass the result to
/// [`Raft::finish_task`](crate::service::Raft::finish_task). Tasks may run in any order, and at once. Let them end
/// before the same process starts the node again.
///
/// If a task panics, or it or its result is dropped, the node repeats the work in a later task.
#[must_use = "the log is not compacted until the task has run"]
pub struct Task {
    pub(super) files: Box<dyn SnapshotFiles>,
    pub(super) work: Work,
}

#[derive(Debug)]
pub(super) enum Work {
    Write { state: FrozenState, file: SnapshotFile, buffer_bytes: usize, ticket: Ticket },
    Delete(Vec<u64>),
}

/// The result of a [`Task`].
#[derive(Debug)]
#[must_use = "pass it to `Raft::finish_task`"]
pub struct TaskResult(pub(super) Outcome);

#[derive(Debug)]
pub(super) enum Outcome {
    Write(Result<SnapshotFile, BoxError>, Ticket),
    Delete(Result<(), BoxError>),
}

impl Task {
    /// Does the work, which blocks for as long as it takes to write the whole state.
    pub fn run(mut self) -> TaskResult {
        TaskResult(match self.work {
            Work::Write { state, file, buffer_bytes, ticket } => {
                Outcome::Write(state.into_file(&mut *self.files, file, buffer_bytes), ticket)
            }
            Work::Delete(numbers) => {
                Outcome::Delete(numbers.into_iter().try_for_each(|file| self.files.delete(file)))
            }
        })
    }
}

impl fmt::Debug for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Task").field(&self.work).finish()
    }
}

//! What a replica knows about its surroundings: its ID, its folder and its clock.

use crate::folder::copy_folder;
use crate::protocol::{Crash, Request};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

/// The environment of one replica. Clones share it, so a machine can keep one.
#[derive(Clone, Debug)]
pub struct Env {
    node: u64,
    dir: Option<PathBuf>,
    current_call: Arc<Mutex<CurrentCall>>,
}

#[derive(Debug, Default)]
struct CurrentCall {
    now_ms: u64,
    /// The requested crash, whose `at` counts down to it.
    crash: Option<Crash>,
    has_crashed: bool,
    /// The number of crash points until a clean shutdown begins.
    points_until_stop: Option<u32>,
    without_result: Vec<u64>,
    #[cfg(any(feature = "openraft", feature = "openraft-0-10"))]
    restores_again: bool,
}

impl Env {
    pub(crate) fn new(node: u8, dir: Option<PathBuf>) -> Self {
        Self { node: node.into(), dir, current_call: Arc::default() }
    }

    /// The ID of the node, from 1 to 3.
    #[must_use]
    pub fn node(&self) -> u64 {
        self.node
    }

    /// The folder for the replica's files. It is empty at first, and survives restarts.
    ///
    /// # Panics
    ///
    /// If the machine does not set [`DURABLE`](crate::Machine::DURABLE).
    #[must_use]
    #[track_caller]
    pub fn dir(&self) -> &Path {
        self.dir.as_deref().expect("only a durable machine has a folder; set `const DURABLE: bool = true`")
    }

    /// The replica's simulated clock, for a machine that takes its clock as a dependency.
    #[must_use]
    pub fn now(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_millis(self.lock().now_ms)
    }

    /// Marks a moment between two writes at which the replica may be killed. The call returns, but the
    /// replica then restarts with the files as they were at this moment.
    ///
    /// # Panics
    ///
    /// If the replica's files cannot be copied.
    pub fn crash_point(&self) {
        let mut call = self.lock();
        call.points_until_stop = call.points_until_stop.map(|count| count.saturating_sub(1));
        let is_due = |crash: &mut Crash| {
            crash.at = crash.at.saturating_sub(1);
            crash.at == 0
        };
        if let Some(crash) = call.crash.take_if(is_due) {
            copy_folder(self.dir(), &crash.dir).expect("cannot copy the replica's files");
            call.has_crashed = true;
        }
    }

    /// Returns true once a clean shutdown has begun, which happens just before a call or at one of its crash points.
    /// The call may then end early or fail, and the machine is dropped after it. Needs
    /// [`INTERRUPTIBLE`](crate::Machine::INTERRUPTIBLE).
    #[must_use]
    pub fn is_stopping(&self) -> bool {
        self.lock().points_until_stop == Some(0)
    }

    /// Returns true if the call restores a snapshot that the replica took or installed before it restarted.
    #[cfg(any(feature = "openraft", feature = "openraft-0-10"))]
    pub(crate) fn restores_again(&self) -> bool {
        self.lock().restores_again
    }

    /// Records that the machine applies this entry in a way that has no result.
    #[cfg(feature = "openraft-0-10")]
    pub(crate) fn omit_result(&self, index: u64) {
        self.lock().without_result.push(index);
    }

    pub(crate) fn take_omitted_results(&self) -> Vec<u64> {
        std::mem::take(&mut self.lock().without_result)
    }

    pub(crate) fn begin_call(&self, request: &Request<'_>) {
        *self.lock() = CurrentCall {
            now_ms: request.now_ms,
            crash: request.crash.clone(),
            has_crashed: false,
            without_result: Vec::new(),
            points_until_stop: request.interrupt_at.map(|point| point.saturating_sub(1)),
            #[cfg(any(feature = "openraft", feature = "openraft-0-10"))]
            restores_again: matches!(request.call, crate::protocol::Call::Restore { again: true, .. }),
        };
    }

    /// Returns true if the call reached its crash point.
    pub(crate) fn end_call(&self) -> bool {
        let mut call = self.lock();
        call.crash = None;
        call.has_crashed
    }

    fn lock(&self) -> MutexGuard<'_, CurrentCall> {
        self.current_call.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

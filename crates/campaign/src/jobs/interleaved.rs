//! Interleaves several runs on one thread, so that less time is spent waiting for the system.
//!
//! A failure of the system's process aborts all of them. The caller then repeats each run alone, to
//! find the one that causes the failure.

use std::cell::Cell;
use std::rc::Rc;
use whitewater_sim::interleave::{Failure, Interleaver, Session};
use whitewater_sim::run::Runner;

/// The runs in progress. Each has a key `K`, and yields a `T`.
pub(crate) struct Interleaved<K, T> {
    /// `None` if the system cannot interleave runs, or has failed to.
    session: Option<Box<dyn Session>>,
    slots: Vec<Slot<K, T>>,
}

/// The runs that were in progress when the system's process failed.
pub(crate) struct AbortedRuns<K, T> {
    pub(crate) keys: Vec<K>,
    /// Their results, starting with the run that hit the failure. Empty after a timeout, because the
    /// process may only have been slow.
    pub(crate) results: Vec<T>,
}

struct Slot<K, T> {
    /// `None` if the slot is free.
    key: Option<K>,
    cell: Rc<TaskCell<T>>,
}

/// Shared with a task, which stores its result here and returns its runner for reuse.
struct TaskCell<T> {
    runner: Cell<Option<Box<dyn Runner>>>,
    result: Cell<Option<T>>,
}

impl<K, T: 'static> Interleaved<K, T> {
    /// Allows up to `limit` concurrent runs. Interleaving is disabled if fewer than two are possible.
    pub(crate) fn new(interleaver: Option<&dyn Interleaver>, limit: usize) -> Self {
        let limit = interleaver.map_or(0, |interleaver| interleaver.limit().min(limit));
        let new_slot = |_| Slot {
            key: None,
            cell: Rc::new(TaskCell { runner: Cell::new(None), result: Cell::new(None) }),
        };
        Self {
            session: interleaver.filter(|_| limit > 1).map(Interleaver::open),
            slots: (0..limit).map(new_slot).collect(),
        }
    }

    /// Returns true if another run can be started.
    pub(crate) fn has_free_slot(&self) -> bool {
        self.session.is_some() && self.slots.iter().any(|slot| slot.key.is_none())
    }

    /// The key of any run in progress.
    pub(crate) fn any_running(&self) -> Option<&K> {
        self.slots.iter().find_map(|slot| slot.key.as_ref())
    }

    /// Starts a run. There must be a free slot.
    pub(crate) fn start(
        &mut self,
        key: K,
        new_runner: impl FnOnce() -> Box<dyn Runner>,
        run: impl FnOnce(&mut dyn Runner) -> T + 'static,
    ) {
        let free_slot = self.slots.iter_mut().enumerate().find(|(_, slot)| slot.key.is_none());
        let ((index, slot), session) =
            free_slot.zip(self.session.as_mut()).expect("the caller has checked for room");
        slot.key = Some(key);
        let (cell, mut runner) = (Rc::clone(&slot.cell), slot.cell.runner.take().unwrap_or_else(new_runner));
        let task = move || {
            cell.result.set(Some(run(runner.as_mut())));
            cell.runner.set(Some(runner));
        };
        session.start(index, Box::new(task));
    }

    /// Drives the runs until one ends, and returns its key and result. Returns `None` if none is in
    /// progress. After an error, no further run can be started.
    pub(crate) fn wait(&mut self) -> Option<Result<(K, T), AbortedRuns<K, T>>> {
        self.any_running()?;
        let results = match self.session.as_mut()?.wait() {
            Ok(index) => {
                let slot = &mut self.slots[index];
                return slot.key.take().zip(slot.cell.result.take()).map(Ok);
            }
            Err(Failure::Broke(failed_slot)) => {
                self.slots.swap(0, failed_slot);
                self.slots.iter().filter_map(|slot| slot.cell.result.take()).collect()
            }
            Err(Failure::TimedOut | _) => Vec::new(),
        };
        self.session = None;
        Some(Err(AbortedRuns { keys: self.slots.drain(..).filter_map(|slot| slot.key).collect(), results }))
    }
}

//! Keeps several runs in progress on one thread, for a system that waits less that way.
//!
//! A failure of the system's process ends all of them. The caller repeats them alone, to find the run that causes it.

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
pub(crate) struct Aborted<K, T> {
    pub(crate) keys: Vec<K>,
    /// Their results, which describe the failure, the most direct first. Empty if the process may only have been slow.
    pub(crate) witnesses: Vec<T>,
}

struct Slot<K, T> {
    /// `None` if the slot is free.
    key: Option<K>,
    lane: Rc<Lane<T>>,
}

/// Where a task takes its runner from, and leaves it with the result.
struct Lane<T> {
    runner: Cell<Option<Box<dyn Runner>>>,
    result: Cell<Option<T>>,
}

impl<K, T: 'static> Interleaved<K, T> {
    /// Allows up to `limit` runs at a time, or none if the system could not take two.
    pub(crate) fn new(interleaver: Option<&dyn Interleaver>, limit: usize) -> Self {
        let limit = interleaver.map_or(0, |interleaver| interleaver.limit().min(limit));
        let slot =
            |_| Slot { key: None, lane: Rc::new(Lane { runner: Cell::new(None), result: Cell::new(None) }) };
        Self {
            session: interleaver.filter(|_| limit > 1).map(Interleaver::open),
            slots: (0..limit).map(slot).collect(),
        }
    }

    /// Returns true if another run can be started.
    pub(crate) fn has_room(&self) -> bool {
        self.session.is_some() && self.slots.iter().any(|slot| slot.key.is_none())
    }

    /// A run that is in progress, if there is one.
    pub(crate) fn any(&self) -> Option<&K> {
        self.slots.iter().find_map(|slot| slot.key.as_ref())
    }

    /// Starts a run. There must be room for it.
    pub(crate) fn start(
        &mut self,
        key: K,
        new_runner: impl FnOnce() -> Box<dyn Runner>,
        run: impl FnOnce(&mut dyn Runner) -> T + 'static,
    ) {
        let free = self.slots.iter_mut().enumerate().find(|(_, slot)| slot.key.is_none());
        let ((number, slot), session) =
            free.zip(self.session.as_mut()).expect("the caller has checked for room");
        slot.key = Some(key);
        let (lane, mut runner) = (Rc::clone(&slot.lane), slot.lane.runner.take().unwrap_or_else(new_runner));
        let task = move || {
            lane.result.set(Some(run(runner.as_mut())));
            lane.runner.set(Some(runner));
        };
        session.start(number, Box::new(task));
    }

    /// Continues until a run ends, and returns its key and its result. Returns `None` if none is in progress.
    /// After an error, there is no room for further runs.
    pub(crate) fn wait(&mut self) -> Option<Result<(K, T), Aborted<K, T>>> {
        self.any()?;
        let witnesses = match self.session.as_mut()?.wait() {
            Ok(number) => {
                let slot = &mut self.slots[number];
                return slot.key.take().zip(slot.lane.result.take()).map(Ok);
            }
            Err(Failure::Broke(first)) => {
                self.slots.swap(0, first);
                self.slots.iter().filter_map(|slot| slot.lane.result.take()).collect()
            }
            Err(Failure::TimedOut | _) => Vec::new(),
        };
        self.session = None;
        Some(Err(Aborted { keys: self.slots.drain(..).filter_map(|slot| slot.key).collect(), witnesses }))
    }
}

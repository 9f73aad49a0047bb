//! Interleaves several runs on one thread, so that less time is spent waiting for the external
//! process of the system under test.
//!
//! If that process fails, all runs in progress are aborted. The caller then repeats each aborted run
//! on its own, to find the run that causes the failure.

use std::cell::Cell;
use std::rc::Rc;
use whitewater_sim::interleave::{Interleaver, Session, SessionFailure};
use whitewater_sim::run::Runner;

/// The runs in progress on one thread. Each run has an ID of type `K`, chosen by the caller, and
/// produces a result of type `T`.
pub(crate) struct InterleavedRuns<K, T> {
    /// The session that interleaves the runs. `None` if the system does not support interleaving, or if
    /// the session has failed.
    session: Option<Box<dyn Session>>,
    run_slots: Vec<RunSlot<K, T>>,
}

/// The runs that were in progress when the system's process failed.
pub(crate) struct AbortedRuns<K, T> {
    pub(crate) run_ids: Vec<K>,
    /// The results of the aborted runs, starting with the run that hit the failure. Empty after a
    /// timeout, because the process may only have been slow.
    pub(crate) results: Vec<T>,
}

struct RunSlot<K, T> {
    /// Identifies the run that occupies this slot. `None` if the slot is free.
    run_id: Option<K>,
    shared_state: Rc<SharedRunState<T>>,
}

/// State shared with the task that executes a run. When the run ends, the task stores its result
/// here and hands back its runner for reuse.
struct SharedRunState<T> {
    runner: Cell<Option<Box<dyn Runner>>>,
    result: Cell<Option<T>>,
}

impl<K, T: 'static> InterleavedRuns<K, T> {
    /// Allows up to `max_runs` concurrent runs. Interleaving is disabled if fewer than two are possible.
    pub(crate) fn new(interleaver: Option<&dyn Interleaver>, max_runs: usize) -> Self {
        let max_runs = interleaver.map_or(0, |interleaver| interleaver.limit().min(max_runs));
        let new_slot = |_| RunSlot {
            run_id: None,
            shared_state: Rc::new(SharedRunState { runner: Cell::new(None), result: Cell::new(None) }),
        };
        Self {
            session: interleaver.filter(|_| max_runs > 1).map(Interleaver::open),
            run_slots: (0..max_runs).map(new_slot).collect(),
        }
    }

    /// Makes later runs use another process than the earlier ones. None may be in progress.
    pub(crate) fn use_new_process(&mut self) {
        assert_eq!(self.running_count(), 0, "a run cannot move to another process");
        if let Some(session) = &mut self.session {
            session.end_process();
        }
    }

    /// Returns true if another run can be started.
    pub(crate) fn can_start_run(&self) -> bool {
        self.session.is_some() && self.run_slots.iter().any(|run_slot| run_slot.run_id.is_none())
    }

    pub(crate) fn running_count(&self) -> usize {
        self.run_slots.iter().filter(|run_slot| run_slot.run_id.is_some()).count()
    }

    /// Returns the ID of any one run in progress, or `None` if no run is in progress.
    pub(crate) fn any_running_id(&self) -> Option<&K> {
        self.run_slots.iter().find_map(|run_slot| run_slot.run_id.as_ref())
    }

    /// Starts a run. The caller must first check [`Self::can_start_run`].
    pub(crate) fn start(
        &mut self,
        run_id: K,
        new_runner: impl FnOnce() -> Box<dyn Runner>,
        execute_run: impl FnOnce(&mut dyn Runner) -> T + 'static,
    ) {
        let free_slot = self.run_slots.iter_mut().enumerate().find(|(_, run_slot)| run_slot.run_id.is_none());
        let ((slot_index, run_slot), session) =
            free_slot.zip(self.session.as_mut()).expect("the caller has checked for room");
        run_slot.run_id = Some(run_id);
        let (shared_state, mut runner) = (
            Rc::clone(&run_slot.shared_state),
            run_slot.shared_state.runner.take().unwrap_or_else(new_runner),
        );
        let task = move || {
            shared_state.result.set(Some(execute_run(runner.as_mut())));
            shared_state.runner.set(Some(runner));
        };
        session.start(slot_index, Box::new(task));
    }

    /// Advances all runs until one ends, and returns its ID and result. Returns `None` if none is in
    /// progress. After an error, no further run can be started.
    pub(crate) fn wait_for_next_result(&mut self) -> Option<Result<(K, T), AbortedRuns<K, T>>> {
        self.any_running_id()?;
        let results = match self.session.as_mut()?.wait() {
            Ok(slot_index) => {
                let run_slot = &mut self.run_slots[slot_index];
                return run_slot.run_id.take().zip(run_slot.shared_state.result.take()).map(Ok);
            }
            Err(SessionFailure::Broke(failed_slot_index)) => {
                self.run_slots.swap(0, failed_slot_index);
                self.run_slots.iter().filter_map(|run_slot| run_slot.shared_state.result.take()).collect()
            }
            Err(SessionFailure::TimedOut | _) => Vec::new(),
        };
        self.session = None;
        Some(Err(AbortedRuns {
            run_ids: self.run_slots.drain(..).filter_map(|run_slot| run_slot.run_id).collect(),
            results,
        }))
    }
}

//! Stops a campaign at its first failure, with the same result for any number of threads.
//!
//! Runs finish in any order but are recorded in the order in which they started. Runs that started after the
//! first failing one are discarded.

use crate::runner::worker::lock_ignoring_poison;
use std::collections::BTreeMap;
use std::sync::{Condvar, Mutex, PoisonError};

/// The maximum number of runs that have started but are not yet recorded. This bounds the memory used
/// for buffered results while an earlier run hangs.
const MAX_UNRECORDED_RUNS: u64 = 4_096;

/// Buffers finished runs so that they are recorded in start order, up to the first failing run.
pub(super) struct FailFastBuffer<T> {
    state: Mutex<BufferState<T>>,
    run_may_start: Condvar,
}

struct BufferState<T> {
    started_count: u64,
    recorded_count: u64,
    /// Finished runs that cannot be recorded until an earlier run finishes, keyed by start order.
    buffered_runs: BTreeMap<u64, T>,
    /// Whether a finished run has failed, so that any run that starts now would be discarded.
    has_failure: bool,
    is_closed: bool,
}

impl<T> FailFastBuffer<T> {
    /// Creates an empty buffer. If `is_closed` is true, no run can start.
    pub(super) fn new(is_closed: bool) -> Self {
        let state = BufferState {
            started_count: 0,
            recorded_count: 0,
            buffered_runs: BTreeMap::new(),
            has_failure: false,
            is_closed,
        };
        Self { state: Mutex::new(state), run_may_start: Condvar::new() }
    }

    /// Obtains the next run from `take_next_run` and returns it with its sequence number.
    ///
    /// If [`MAX_UNRECORDED_RUNS`] runs are outstanding, blocks if `may_block` is true and otherwise returns
    /// `None`. A thread with unfinished runs must not block, because it could wait for its own runs.
    pub(super) fn start_run<R>(
        &self,
        may_block: bool,
        take_next_run: impl FnOnce() -> Option<R>,
    ) -> Option<(u64, R)> {
        let too_many_unrecorded = |state: &BufferState<T>| {
            !state.is_closed && state.started_count - state.recorded_count >= MAX_UNRECORDED_RUNS
        };
        let guard = self
            .run_may_start
            .wait_while(lock_ignoring_poison(&self.state), |state| may_block && too_many_unrecorded(state));
        let mut state = guard.unwrap_or_else(PoisonError::into_inner);
        // If `may_block` is false, the limit on unrecorded runs can still be reached here.
        if state.is_closed || state.has_failure || too_many_unrecorded(&state) {
            return None;
        }
        // Take the run under the lock, so that sequence numbers follow the order of the seed queue.
        let sequence_number_and_run = (state.started_count, take_next_run()?);
        state.started_count += 1;
        Some(sequence_number_and_run)
    }

    /// Lets no more runs start, since they would only slow down those that the failed run waits for.
    pub(super) fn expect_failure(&self) {
        lock_ignoring_poison(&self.state).has_failure = true;
    }

    /// Returns true if no more runs will start.
    pub(super) fn is_stopping(&self) -> bool {
        let state = lock_ignoring_poison(&self.state);
        state.is_closed || state.has_failure
    }

    /// Buffers a finished run, then passes every buffered run whose predecessors are all recorded to
    /// `record_run`, in start order. `record_run` returns true if the run failed.
    pub(super) fn finish_run(&self, sequence_number: u64, run: T, mut record_run: impl FnMut(T) -> bool) {
        let state = &mut *lock_ignoring_poison(&self.state);
        state.buffered_runs.insert(sequence_number, run);
        while !state.is_closed
            && let Some(run) = state.buffered_runs.remove(&state.recorded_count)
        {
            state.recorded_count += 1;
            // A failed run closes the buffer, which discards all runs that started after it.
            state.is_closed = record_run(run);
        }
        // Wake the threads blocked in `start_run`: either more runs may start, or the buffer has closed.
        self.run_may_start.notify_all();
    }

    /// Closes the buffer, so that no more runs are started or recorded. A thread that abandons a started
    /// run must call this, or other threads would wait for that run forever.
    pub(super) fn close(&self) {
        lock_ignoring_poison(&self.state).is_closed = true;
        self.run_may_start.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_are_recorded_in_order_up_to_the_first_failure() {
        for finish_order in [[0, 1, 2, 3, 4], [4, 3, 2, 1, 0], [3, 0, 2, 4, 1]] {
            let (buffer, mut recorded_runs) = (FailFastBuffer::new(false), Vec::new());
            for sequence_number in 0..5 {
                assert_eq!(buffer.start_run(true, || Some(())), Some((sequence_number, ())));
            }
            for sequence_number in finish_order {
                buffer.finish_run(sequence_number, sequence_number, |run| {
                    recorded_runs.push(run);
                    run == 2 || run == 3
                });
            }
            assert_eq!((recorded_runs, buffer.start_run(true, || Some(()))), (vec![0, 1, 2], None));
        }
    }

    #[test]
    fn no_run_starts_while_a_failure_waits_for_an_earlier_run() {
        let buffer = FailFastBuffer::new(false);
        let mut recorded_runs = Vec::new();
        let try_start = || buffer.start_run(true, || Some(())).is_some();
        assert!(try_start() && try_start());
        buffer.expect_failure();
        for run in [1, 0] {
            assert!(!try_start());
            buffer.finish_run(run, run, |run| {
                recorded_runs.push(run);
                run == 1
            });
        }
        assert_eq!(recorded_runs, [0, 1]);
    }

    #[test]
    fn no_run_starts_while_too_many_earlier_runs_are_unrecorded() {
        let buffer = FailFastBuffer::new(false);
        let try_start = || buffer.start_run(false, || Some(()));
        assert_eq!(std::iter::from_fn(try_start).count() as u64, MAX_UNRECORDED_RUNS);
        buffer.finish_run(0, (), |()| false);
        assert_eq!((try_start(), try_start()), (Some((MAX_UNRECORDED_RUNS, ())), None));
    }
}

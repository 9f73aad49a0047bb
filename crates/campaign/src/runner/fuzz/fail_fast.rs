//! Stops a campaign at its first failure, with the same result for any number of threads.
//!
//! Runs finish in any order but are recorded in the order in which they started. Runs that started after the
//! first failing one are discarded.

use crate::runner::worker::locked;
use std::collections::BTreeMap;
use std::sync::{Condvar, Mutex, PoisonError};

/// How many runs may be started but not yet recorded. This bounds the memory while one run hangs.
const MAX_UNRECORDED_RUNS: u64 = 4_096;

/// A reorder buffer for finished runs.
pub(super) struct FailFast<T> {
    state: Mutex<State<T>>,
    advanced: Condvar,
}

struct State<T> {
    started: u64,
    recorded: u64,
    /// Finished runs that wait for an earlier one, by ticket.
    waiting: BTreeMap<u64, T>,
    closed: bool,
}

impl<T> FailFast<T> {
    /// Creates an empty buffer. If `closed` is true, no run can start.
    pub(super) fn new(closed: bool) -> Self {
        let state = State { started: 0, recorded: 0, waiting: BTreeMap::new(), closed };
        Self { state: Mutex::new(state), advanced: Condvar::new() }
    }

    /// Takes the next run with `take`, and returns it with its ticket. If the window is full, this blocks or
    /// returns `None`: a thread that holds tickets must not wait for their runs.
    pub(super) fn start<R>(&self, may_block: bool, take: impl FnOnce() -> Option<R>) -> Option<(u64, R)> {
        let is_full =
            |state: &State<T>| !state.closed && state.started - state.recorded >= MAX_UNRECORDED_RUNS;
        let guard = self.advanced.wait_while(locked(&self.state), |state| may_block && is_full(state));
        let mut state = guard.unwrap_or_else(PoisonError::into_inner);
        // The window can still be full here if the caller may not block.
        if state.closed || is_full(&state) {
            return None;
        }
        // Take the run under the lock, so that tickets follow the order of the seed queue.
        let run = (state.started, take()?);
        state.started += 1;
        Some(run)
    }

    /// Adds a finished run, then passes all runs that are next in ticket order to `record`, which
    /// returns true if the run failed.
    pub(super) fn finish(&self, ticket: u64, run: T, mut record: impl FnMut(T) -> bool) {
        let state = &mut *locked(&self.state);
        state.waiting.insert(ticket, run);
        while !state.closed
            && let Some(run) = state.waiting.remove(&state.recorded)
        {
            state.recorded += 1;
            // A failure closes the buffer, which discards all runs with later tickets.
            state.closed = record(run);
        }
        // Recording frees room in the window, and closing must release the blocked threads.
        self.advanced.notify_all();
    }

    /// Starts and records no more runs. A thread that abandons its ticket must call this.
    pub(super) fn close(&self) {
        locked(&self.state).closed = true;
        self.advanced.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_are_recorded_in_order_up_to_the_first_failure() {
        for order in [[0, 1, 2, 3, 4], [4, 3, 2, 1, 0], [3, 0, 2, 4, 1]] {
            let (buffer, mut recorded) = (FailFast::new(false), Vec::new());
            for ticket in 0..5 {
                assert_eq!(buffer.start(true, || Some(())), Some((ticket, ())));
            }
            for ticket in order {
                buffer.finish(ticket, ticket, |run| {
                    recorded.push(run);
                    run == 2 || run == 3
                });
            }
            assert_eq!((recorded, buffer.start(true, || Some(()))), (vec![0, 1, 2], None));
        }
    }

    #[test]
    fn non_blocking_start_returns_none_when_window_is_full() {
        let buffer = FailFast::new(false);
        let start = || buffer.start(false, || Some(()));
        assert_eq!(std::iter::from_fn(start).count() as u64, MAX_UNRECORDED_RUNS);
        buffer.finish(0, (), |()| false);
        assert_eq!((start(), start()), (Some((MAX_UNRECORDED_RUNS, ())), None));
    }
}

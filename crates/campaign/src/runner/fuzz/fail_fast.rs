//! Stops a campaign at its first failure, with the same result for any number of threads.
//!
//! Runs finish in any order but are recorded in the order in which they started. Runs that started after the
//! first failing one are discarded.

use crate::runner::worker::locked;
use std::collections::BTreeMap;
use std::sync::{Condvar, Mutex, PoisonError};

/// How many runs may be started but not yet recorded. This bounds the memory while one run hangs.
const WINDOW: u64 = 4_096;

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
    /// With `closed`, no run starts.
    pub(super) fn new(closed: bool) -> Self {
        let state = State { started: 0, recorded: 0, waiting: BTreeMap::new(), closed };
        Self { state: Mutex::new(state), advanced: Condvar::new() }
    }

    /// Takes the next runs with `take`, and returns them with the first of their consecutive tickets. Blocks while
    /// the window is full.
    pub(super) fn start<R>(&self, take: impl FnOnce() -> Vec<R>) -> Option<(u64, Vec<R>)> {
        let is_full = |state: &mut State<T>| !state.closed && state.started - state.recorded >= WINDOW;
        let mut state =
            self.advanced.wait_while(locked(&self.state), is_full).unwrap_or_else(PoisonError::into_inner);
        if state.closed {
            return None;
        }
        let (ticket, runs) = (state.started, take());
        state.started += runs.len() as u64;
        Some((ticket, runs))
    }

    /// Adds a finished run, and passes each run whose turn has come to `record`, which returns whether it failed.
    pub(super) fn finish(&self, ticket: u64, run: T, mut record: impl FnMut(T) -> bool) {
        let state = &mut *locked(&self.state);
        state.waiting.insert(ticket, run);
        while !state.closed
            && let Some(run) = state.waiting.remove(&state.recorded)
        {
            state.recorded += 1;
            state.closed = record(run);
        }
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
            for (ticket, count) in [(0, 1), (1, 3), (4, 1)] {
                assert_eq!(buffer.start(|| vec![(); count]), Some((ticket, vec![(); count])));
            }
            for ticket in order {
                buffer.finish(ticket, ticket, |run| {
                    recorded.push(run);
                    run == 2 || run == 3
                });
            }
            assert_eq!((recorded, buffer.start(|| vec![()])), (vec![0, 1, 2], None));
        }
    }
}

//! Tracks the runs of a campaign that have left the seed queue and have no result yet.

use std::collections::VecDeque;

/// A job index and a seed.
type RunId = (usize, u64);

pub(super) struct OpenRuns {
    started: Vec<RunId>,
    /// The unfinished runs of the interrupted campaign that have not started again.
    waiting: VecDeque<RunId>,
}

impl OpenRuns {
    pub(super) fn new(waiting: Vec<RunId>) -> Self {
        Self { started: Vec::new(), waiting: waiting.into() }
    }

    /// Starts a waiting run, or else a new one.
    pub(super) fn start(&mut self, take_new_run: impl FnOnce() -> Option<RunId>) -> Option<RunId> {
        self.waiting.pop_front().or_else(take_new_run).inspect(|run| self.started.push(*run))
    }

    pub(super) fn to_vec(&self) -> Vec<RunId> {
        self.started.iter().chain(&self.waiting).copied().collect()
    }

    pub(super) fn finish(&mut self, run: RunId) {
        self.started.retain(|started_run| *started_run != run);
    }
}

//! Resumes a campaign that was interrupted while runs were in progress.
//!
//! Runs finish out of order, so cancelling them leaves gaps among the finished seeds. Waiting for them instead could take
//! longer than a job scheduler allows after SIGTERM. A checkpoint therefore lists the gaps, and they are run first.

use crate::runner::fuzz::shared::SharedState;
use crate::runner::fuzz::{Fuzz, FuzzListener, FuzzOptions, Job, Results, ResumeState};
use crate::runner::worker::lock_ignoring_poison;
use std::sync::Arc;

/// Everything that a campaign needs to continue where it stopped.
#[derive(Clone, Debug, Default)]
pub struct Resumption {
    /// The results of the lowest seeds of each job, except `unfinished_runs`.
    pub finished: ResumeState,
    /// The job index and seed of each run that was started but has no result, in start order.
    pub unfinished_runs: Vec<(usize, u64)>,
}

impl Resumption {
    /// Captures a campaign whose threads have all ended.
    #[must_use]
    pub fn of(campaign: &Fuzz) -> Self {
        let Results { summaries, groups, .. } = campaign.partial_results();
        let unfinished_runs = lock_ignoring_poison(&campaign.shared_state.open_runs).to_vec();
        Self { finished: ResumeState { summaries, groups }, unfinished_runs }
    }

    /// Continues the campaign, like [`Fuzz::resume`] or [`Fuzz::fail_fast`].
    #[must_use]
    pub fn start(
        self,
        jobs: Vec<Job>,
        options: FuzzOptions,
        listener: Arc<dyn FuzzListener>,
        is_fail_fast: bool,
    ) -> Fuzz {
        Fuzz::start_workers(SharedState::new(
            jobs,
            options,
            listener,
            self.finished,
            self.unfinished_runs,
            is_fail_fast,
        ))
    }
}

//! A campaign on many threads that writes a capsule as soon as a run fails.
//!
//! The threads work in the background; the caller polls their progress, because only the caller has a clock. A step
//! that never returns blocks its own thread only.
//!
//! | subject | module |
//! |---|---|
//! | what one thread does with a seed, and with a failure | `thread` |
//! | shared state, and merging the results | `shared` |
//! | stopping at the first failure | `fail_fast` |

mod fail_fast;
mod shared;
mod thread;

pub use crate::runner::exemptions::{CauseCounts, CauseLog, Occurrences};

use crate::failures::group::FailureGroup;
use crate::jobs::batch::{Batch, Overrides, RunnerFactory};
use crate::jobs::seeds::SeedRange;
use crate::jobs::shard::Shard;
use crate::runner::fuzz::shared::SharedState;
use crate::runner::fuzz::thread::run_worker;
use crate::runner::summary::Summary;
use std::collections::BTreeMap;
use std::io;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::{JoinHandle, spawn};
use whitewater_check::property::Property;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;

#[doc(hidden)]
pub use crate::compat::fuzz::*;

/// One scenario of a campaign.
#[derive(Clone, Debug)]
pub struct Job {
    /// The scenario.
    pub scenario: Scenario,
    /// The path of the scenario file, as the user gave it.
    pub file: String,
    /// All seeds of the scenario, including those of other shards.
    pub seeds: SeedRange,
    /// The user's overrides for each plan.
    pub overrides: Overrides,
    /// Creates runners for the system that the plan names.
    pub runner: RunnerFactory,
    /// The path from a capsule to the schema, for editors.
    pub schema: Option<String>,
}

impl Job {
    /// The same data as a [`Batch`].
    #[must_use]
    pub fn batch(&self) -> Batch<'_> {
        let Self { scenario, seeds, overrides, runner, .. } = self;
        Batch { scenario, seeds: *seeds, overrides, runner: *runner }
    }

    /// A deprecated alias of [`Job::batch`].
    #[deprecated(note = "use `batch`")]
    #[must_use]
    pub fn leg(&self) -> Batch<'_> {
        self.batch()
    }
}

/// The options of a fuzzing campaign.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FuzzOptions {
    /// The settings of each run.
    pub settings: Settings,
    /// The number of threads.
    pub threads: usize,
    /// The shard that is run here.
    pub shard: Shard,
    /// The maximum number of failing seeds listed per scenario, lowest first.
    pub named: usize,
}

/// Receives the capsules and events of a running campaign.
pub trait FuzzListener: Send + Sync {
    /// Atomically stores a capsule under `name`, replacing any older capsule of that name. Returns its
    /// path.
    ///
    /// # Errors
    ///
    /// Returns an error if the capsule cannot be written.
    fn capsule(&self, name: &str, text: &str) -> io::Result<String>;

    /// Called when a thread starts the run of a seed.
    fn begins(&self, thread: usize, job: &Job, seed: u64);

    /// Called when a run has failed, with a group that holds this run only.
    fn failed(&self, failure: &FailureGroup);
}

/// The run that a worker thread is executing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WorkerStatus {
    /// The index of the job.
    pub job: usize,
    /// The seed.
    pub seed: u64,
    /// The heartbeat: the number of runs that the thread has started, and the number of events that
    /// the current run has handled. If neither changes, the thread is stuck.
    pub pulse: (u64, u64),
}

/// The progress of a campaign.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The number of finished runs.
    pub done: u128,
    /// The number of runs in total.
    pub total: u128,
    /// The total virtual time of all runs, in nanoseconds.
    pub time: u64,
    /// The number of runs with an unmet expectation. Stalls are counted per property instead.
    pub unmet: u64,
    /// For each violated property, the number of runs.
    pub found: BTreeMap<Property, u64>,
}

/// The results of a campaign.
#[derive(Debug)]
pub struct Results {
    /// One summary for each job.
    pub summaries: Vec<Summary>,
    /// The groups of failures, ordered by job, property and causal trail.
    pub groups: Vec<FailureGroup>,
    /// For each job, the seeds from the first to the last that was run. `None` if no seed was run. If
    /// [`Fuzz::fail_fast`] cut a job short, this includes its next seed.
    pub taken: Vec<Option<SeedRange>>,
    /// The first error that occurred while writing a capsule.
    pub trouble: Option<String>,
}

impl Results {
    /// Returns true if a run failed or was nondeterministic.
    #[must_use]
    pub fn has_failed_run(&self) -> bool {
        has_failed_run(&self.summaries)
    }
}

fn has_failed_run(summaries: &[Summary]) -> bool {
    summaries.iter().any(|summary| summary.violated > 0 || summary.unmet > 0 || summary.differing > 0)
}

/// The results of an interrupted campaign, from which it can be resumed.
#[derive(Clone, Debug, Default)]
pub struct ResumeState {
    /// One summary for each job. Its runs are the first ones of the shard.
    pub summaries: Vec<Summary>,
    /// The groups of failures.
    pub groups: Vec<FailureGroup>,
}

/// A campaign that is running.
#[derive(Debug)]
pub struct Fuzz {
    shared: Arc<SharedState>,
    threads: Vec<JoinHandle<()>>,
}

impl Fuzz {
    /// Starts a campaign. When all threads have ended, the thread that called this function is unparked.
    #[must_use]
    pub fn start(jobs: Vec<Job>, options: FuzzOptions, listener: Arc<dyn FuzzListener>) -> Self {
        Self::resume(jobs, options, listener, ResumeState::default())
    }

    /// Resumes a campaign. The result is the same as if it had never been interrupted. Capsules
    /// are written again, because the earlier process may not have finished them.
    #[must_use]
    pub fn resume(
        jobs: Vec<Job>,
        options: FuzzOptions,
        listener: Arc<dyn FuzzListener>,
        resume_state: ResumeState,
    ) -> Self {
        Self::launch(SharedState::new(jobs, options, listener, resume_state, false))
    }

    /// Like [`Fuzz::resume`], but stops at the first run that fails, in the order in which one thread would run
    /// them. The results do not depend on the number of threads.
    #[must_use]
    pub fn fail_fast(
        jobs: Vec<Job>,
        options: FuzzOptions,
        listener: Arc<dyn FuzzListener>,
        resume_state: ResumeState,
    ) -> Self {
        Self::launch(SharedState::new(jobs, options, listener, resume_state, true))
    }

    fn launch(shared: SharedState) -> Self {
        let shared = Arc::new(shared);
        let threads = spawn_workers(&shared);
        Self { shared, threads }
    }

    /// Restarts the workers after [`Fuzz::stop`]. All threads must have ended.
    ///
    /// # Panics
    ///
    /// If a thread of the campaign has panicked, as [`Fuzz::results`].
    pub fn restart_workers(&mut self) {
        join_workers(std::mem::take(&mut self.threads));
        self.shared.reset_for_restart();
        self.threads = spawn_workers(&self.shared);
    }

    /// Returns true if every thread has ended.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.shared.is_finished()
    }

    /// Stops the campaign after the current runs.
    pub fn stop(&self) {
        self.shared.stopped.store(true, Ordering::Relaxed);
    }

    /// Stops the campaign and cancels the runs in progress, which are not counted.
    pub fn cancel(&self) {
        self.stop();
        self.shared.cancel_runs();
    }

    /// The progress so far.
    #[must_use]
    pub fn progress(&self) -> Progress {
        self.shared.progress()
    }

    /// The causes of the failures since the start or resume. The handle outlives the campaign.
    #[must_use]
    pub fn causes(&self) -> CauseLog {
        self.shared.causes.clone()
    }

    /// The current run of each worker thread.
    #[must_use]
    pub fn worker_statuses(&self) -> Vec<Option<WorkerStatus>> {
        self.shared.worker_statuses()
    }

    /// Returns the results so far. Threads that are still running are not joined.
    ///
    /// # Panics
    ///
    /// If a thread of the campaign has panicked, this panics with the same message. That is always a bug in Whitewater,
    /// because a panic of the system under test is caught.
    #[must_use]
    pub fn results(self) -> Results {
        // A thread that is stuck in a step would block the join forever.
        if self.is_finished() {
            join_workers(self.threads);
        }
        self.shared.results()
    }

    /// The results so far. They cover a contiguous prefix of the seeds only while no thread is running.
    #[must_use]
    pub fn partial_results(&self) -> Results {
        self.shared.results()
    }
}

fn spawn_workers(shared: &Arc<SharedState>) -> Vec<JoinHandle<()>> {
    let spawn_worker = |index| {
        let shared = Arc::clone(shared);
        spawn(move || run_worker(index, &shared))
    };
    (0..shared.threads.len()).map(spawn_worker).collect()
}

fn join_workers(threads: Vec<JoinHandle<()>>) {
    for thread in threads {
        thread.join().unwrap_or_else(|panic| resume_unwind(panic));
    }
}

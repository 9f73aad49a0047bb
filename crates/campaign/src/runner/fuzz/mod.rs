//! Runs a fuzzing campaign on many threads, and writes a capsule (saved failing run) as soon as a run
//! fails.
//!
//! The worker threads run in the background. This crate has no clock, so the caller polls their
//! progress. A simulation step that never returns blocks only its own thread.
//!
//! | subject | module |
//! |---|---|
//! | running seeds and recording failures on one worker thread | `thread` |
//! | shared state, and merging the results | `shared` |
//! | stopping at the first failure | `fail_fast` |
//! | which runs are repeated to test determinism | `repeats` |

mod fail_fast;
mod open_runs;
mod repeats;
pub(crate) mod resume;
mod shared;
mod thread;

pub use crate::runner::exemptions::{CauseCounts, CauseLog, CauseOccurrences};

use crate::failures::group::FailureGroup;
use crate::jobs::batch::{Batch, Overrides, RunnerFactory};
use crate::jobs::seeds::SeedRange;
use crate::jobs::shard::Shard;
use crate::runner::fuzz::shared::SharedState;
use crate::runner::fuzz::thread::run_worker;
use crate::runner::worker::lock_ignoring_poison;
use crate::summary::Summary;
use std::collections::BTreeMap;
use std::io;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::{JoinHandle, spawn};
use whitewater_check::property::Property;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;

/// One scenario of a fuzzing campaign, with its seeds and the system to run it on.
#[derive(Clone, Debug)]
pub struct Job {
    /// The scenario that is run once for each seed.
    pub scenario: Scenario,
    /// The path of the scenario file, as the user gave it.
    pub file: String,
    /// All seeds of the scenario, including those of other shards.
    pub seeds: SeedRange,
    /// The user's overrides for each plan.
    pub overrides: Overrides,
    /// Creates runners for the system that the plan names.
    pub runner: RunnerFactory,
    /// The path from a saved failure file to the scenario JSON schema, for editors.
    pub schema: Option<String>,
    /// The steps of a typical run, in a campaign that means to run all its seeds. Short runs then start first, and the
    /// repetition of the first seed, which tests determinism, waits until all runs have ended.
    pub estimated_steps: Option<u64>,
}

impl Job {
    /// The cost of one run, relative to those of the campaign's other jobs.
    #[must_use]
    pub fn cost_per_run(&self) -> u64 {
        self.estimated_steps.unwrap_or(1)
    }

    /// Borrows the job's scenario, seeds, overrides and runner factory as a [`Batch`].
    #[must_use]
    pub fn batch(&self) -> Batch<'_> {
        let Self { scenario, seeds, overrides, runner, .. } = self;
        Batch { scenario, seeds: *seeds, overrides, runner: *runner }
    }
}

/// The options of a fuzzing campaign.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FuzzOptions {
    /// The settings of each run.
    pub settings: Settings,
    /// The number of threads.
    pub threads: usize,
    /// The shard of the seeds that this process runs.
    pub shard: Shard,
    /// The maximum number of failing seeds listed per scenario, lowest first.
    pub named: usize,
}

/// Receives the events of a running campaign, and stores its capsules (saved failing runs).
pub trait FuzzListener: Send + Sync {
    /// Atomically stores a capsule (saved failing run) under `name`, replacing any older file of that
    /// name. Returns the path of the file.
    ///
    /// # Errors
    ///
    /// Returns an error if the capsule cannot be written.
    fn capsule(&self, name: &str, text: &str) -> io::Result<String>;

    /// Called when a thread starts the run of a seed.
    fn begins(&self, thread: usize, job: &Job, seed: u64);

    /// Called when a run has failed. `failure` is a failure group that contains only that run.
    fn failed(&self, failure: &FailureGroup);
}

/// The run that a worker thread is executing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WorkerStatus {
    /// The index of the run's scenario in the campaign's list of jobs.
    pub job: usize,
    /// The seed that the thread is running.
    pub seed: u64,
    /// Two progress counters: the runs that the thread has started, and the events that the current run
    /// has handled. If neither changes for a while, the thread is stuck.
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
    /// The number of runs with an unmet expectation. Stalled runs are excluded; they are counted in
    /// `found` under the `progress` property.
    pub unmet: u64,
    /// For each violated property, the number of runs.
    pub found: BTreeMap<Property, u64>,
}

/// The progress of a campaign in simulated events. The runs of two scenarios can differ a hundredfold in cost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Work {
    /// The events of the finished runs.
    pub done: u128,
    /// An estimate for the other runs. `None` until each scenario has finished one.
    pub remaining: Option<u128>,
}

/// The results of a campaign.
#[derive(Debug)]
pub struct Results {
    /// One summary for each job.
    pub summaries: Vec<Summary>,
    /// The groups of similar failures, ordered by job, violated property and causal event kinds.
    pub groups: Vec<FailureGroup>,
    /// For each job, the range of seeds that were run, or `None` if no seed was run. If
    /// [`Fuzz::fail_fast`] stopped a job early, the range also includes the job's next unrun seed, so that
    /// the job is reported as incomplete.
    pub taken: Vec<Option<SeedRange>>,
    /// The first error that occurred while writing a capsule (saved failing run).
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
    /// One summary for each job. Each summary must cover the lowest seeds of the shard, without gaps.
    pub summaries: Vec<Summary>,
    /// The groups of failures.
    pub groups: Vec<FailureGroup>,
}

/// A handle to a running fuzzing campaign.
#[derive(Debug)]
pub struct Fuzz {
    shared_state: Arc<SharedState>,
    worker_handles: Vec<JoinHandle<()>>,
}

impl Fuzz {
    /// Starts a campaign. When all threads have ended, the thread that called this function is unparked.
    #[must_use]
    pub fn start(jobs: Vec<Job>, options: FuzzOptions, listener: Arc<dyn FuzzListener>) -> Self {
        Self::resume(jobs, options, listener, ResumeState::default())
    }

    /// Resumes an interrupted campaign, with the same result as an uninterrupted one. The capsules (saved
    /// failing runs) are written again, because the interrupted process may not have finished them.
    #[must_use]
    pub fn resume(
        jobs: Vec<Job>,
        options: FuzzOptions,
        listener: Arc<dyn FuzzListener>,
        resume_state: ResumeState,
    ) -> Self {
        Self::start_workers(SharedState::new(jobs, options, listener, resume_state, Vec::new(), false))
    }

    /// Like [`Fuzz::resume`], but stops at the first failing run. "First" refers to the order in which a
    /// single thread would execute the runs, so the results do not depend on the number of threads.
    #[must_use]
    pub fn fail_fast(
        jobs: Vec<Job>,
        options: FuzzOptions,
        listener: Arc<dyn FuzzListener>,
        resume_state: ResumeState,
    ) -> Self {
        Self::start_workers(SharedState::new(jobs, options, listener, resume_state, Vec::new(), true))
    }

    fn start_workers(shared_state: SharedState) -> Self {
        let shared_state = Arc::new(shared_state);
        let worker_handles = spawn_workers(&shared_state);
        Self { shared_state, worker_handles }
    }

    /// Restarts the workers after [`Fuzz::stop`]. All threads must have ended.
    ///
    /// # Panics
    ///
    /// If a worker thread has panicked, this function panics with the same message.
    pub fn restart_workers(&mut self) {
        join_workers(std::mem::take(&mut self.worker_handles));
        self.shared_state.reset_for_restart();
        self.worker_handles = spawn_workers(&self.shared_state);
    }

    /// Returns true if every thread has ended.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.shared_state.is_finished()
    }

    /// Stops the campaign after the current runs.
    pub fn stop(&self) {
        self.shared_state.is_stopped.store(true, Ordering::Relaxed);
    }

    /// Stops the campaign and cancels the runs in progress, which are not counted.
    pub fn cancel(&self) {
        self.stop();
        self.shared_state.cancel_runs();
    }

    /// The progress so far.
    #[must_use]
    pub fn progress(&self) -> Progress {
        self.shared_state.progress()
    }

    /// The work so far.
    #[must_use]
    pub fn work(&self) -> Work {
        self.shared_state.work()
    }

    /// Returns a handle to the counts of failure causes since the campaign was started or resumed. The
    /// handle stays valid after the campaign ends.
    #[must_use]
    pub fn causes(&self) -> CauseLog {
        self.shared_state.cause_log.clone()
    }

    /// The current run of each worker thread.
    #[must_use]
    pub fn worker_statuses(&self) -> Vec<Option<WorkerStatus>> {
        self.shared_state.worker_statuses()
    }

    /// Returns the results so far. Threads that are still running are not joined.
    ///
    /// # Panics
    ///
    /// If a worker thread has panicked, this function panics with the same message. Such a panic is always
    /// a bug in Whitewater, because panics of the system under test are caught.
    #[must_use]
    pub fn results(self) -> Results {
        // A thread that is stuck in a step would block the join forever.
        if self.is_finished() {
            join_workers(self.worker_handles);
        }
        let mut results = self.shared_state.results();
        // How far the threads ran ahead of a first failure must not show in the results.
        if self.shared_state.fail_fast_buffer.is_none() || !results.has_failed_run() {
            lock_ignoring_poison(&self.shared_state.late_repeats).add_to(&mut results.summaries);
        }
        results
    }

    /// Returns the results so far, without the repetitions that follow the last run. While workers are running, the seeds that the results cover may have
    /// gaps.
    #[must_use]
    pub fn partial_results(&self) -> Results {
        self.shared_state.results()
    }
}

fn spawn_workers(shared_state: &Arc<SharedState>) -> Vec<JoinHandle<()>> {
    let spawn_worker = |thread_index| {
        let shared_state = Arc::clone(shared_state);
        spawn(move || run_worker(thread_index, &shared_state))
    };
    (0..shared_state.thread_states.len()).map(spawn_worker).collect()
}

fn join_workers(worker_handles: Vec<JoinHandle<()>>) {
    for thread in worker_handles {
        thread.join().unwrap_or_else(|panic| resume_unwind(panic));
    }
}

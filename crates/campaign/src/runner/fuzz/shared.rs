//! The state shared by a campaign's threads: the remaining runs, failure groups and results.
//!
//! Each thread accumulates its own results, which are merged in a fixed order. The results
//! therefore do not depend on the number of threads.

use crate::failures::group::{FailureGroup, FailureGroups};
use crate::jobs::schedule::SeedQueue;
use crate::runner::exemptions::CauseLog;
use crate::runner::finished::FinishedRun;
use crate::runner::fuzz::fail_fast::FailFast;
use crate::runner::fuzz::{
    FuzzListener, FuzzOptions, Job, Progress, Results, ResumeState, WorkerStatus, has_failed_run,
};
use crate::runner::summary::Summary;
use crate::runner::worker::locked;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, Thread};
use whitewater_sim::internal::ExpectationKind;
use whitewater_sim::run::RunMonitor;

/// The state that all threads share.
pub(super) struct SharedState {
    pub(super) jobs: Vec<Job>,
    pub(super) options: FuzzOptions,
    pub(super) listener: Arc<dyn FuzzListener>,
    /// The remaining runs.
    pub(super) queue: Mutex<SeedQueue>,
    /// Set if the campaign stops at its first failure.
    pub(super) fail_fast: Option<FailFast<FinishedRun>>,
    /// For each job, the number of seeds that the system refused.
    pub(super) skipped: Mutex<Vec<u64>>,
    /// For each job, its groups of failures.
    pub(super) groups: Mutex<Vec<FailureGroups>>,
    /// The groups from the interrupted campaign, with their job indexes. Their capsules are rewritten.
    pub(super) resumed_groups: Mutex<Vec<(usize, FailureGroup)>>,
    pub(super) causes: CauseLog,
    /// One for each thread.
    pub(super) threads: Vec<ThreadState>,
    /// When set, no thread takes another seed.
    pub(super) stopped: AtomicBool,
    /// The first error that occurred while writing a capsule.
    pub(super) capsule_error: Mutex<Option<String>>,
    /// The number of threads that have not ended.
    active_workers: AtomicUsize,
    /// The thread that started the campaign.
    parent_thread: Thread,
}

/// The state that one thread writes and other threads read.
pub(super) struct ThreadState {
    /// For each job, the results of this thread.
    pub(super) summaries: Mutex<Vec<Summary>>,
    /// How many runs the thread has started, and the job and the seed of the current run.
    pub(super) current_run: Mutex<Option<(u64, usize, u64)>>,
    /// The progress of the current run.
    pub(super) monitor: Arc<RunMonitor>,
    /// The number of finished runs.
    pub(super) runs_done: AtomicU64,
    /// Virtual time of these runs in nanoseconds.
    pub(super) virtual_time: AtomicU64,
    /// The number of runs with an unmet expectation and no stall.
    pub(super) unmet_runs: AtomicU64,
}

impl SharedState {
    pub(super) fn new(
        jobs: Vec<Job>,
        options: FuzzOptions,
        listener: Arc<dyn FuzzListener>,
        resume_state: ResumeState,
        fail_fast: bool,
    ) -> Self {
        let new_state = |_| ThreadState {
            summaries: Mutex::new(empty_summaries(&jobs)),
            current_run: Mutex::default(),
            monitor: Arc::default(),
            runs_done: AtomicU64::default(),
            virtual_time: AtomicU64::default(),
            unmet_runs: AtomicU64::default(),
        };
        let thread_count = options.threads.max(1);
        let threads: Vec<ThreadState> = (0..thread_count).map(new_state).collect();
        let mut queue = SeedQueue::new(jobs.iter().map(|job| job.seeds), options.shard);
        let mut skipped = vec![0; jobs.len()];
        for (job, summary) in resume_state.summaries.iter().enumerate() {
            skipped[job] = u64::try_from(summary.skipped_of(jobs[job].seeds)).unwrap_or(u64::MAX);
            // Rejected seeds were taken from the queue too, although they do not count as runs.
            queue.skip(job, summary.totals.runs.saturating_add(skipped[job]));
            // All threads' results are merged in the end, so any thread can hold the resumed totals.
            threads[0].add_resumed(job, summary, options.named);
        }
        queue.restore_round_robin();
        let job = |group: &FailureGroup| jobs.iter().position(|job| job.file == group.scenario);
        let resumed_groups =
            resume_state.groups.into_iter().filter_map(|group| Some((job(&group)?, group))).collect();
        Self {
            threads,
            queue: Mutex::new(queue),
            // If the interrupted campaign had already failed, no further run may start.
            fail_fast: fail_fast.then(|| FailFast::new(has_failed_run(&resume_state.summaries))),
            skipped: Mutex::new(skipped),
            resumed_groups: Mutex::new(resumed_groups),
            groups: Mutex::new(vec![FailureGroups::default(); jobs.len()]),
            jobs,
            options,
            listener,
            stopped: AtomicBool::new(false),
            capsule_error: Mutex::default(),
            causes: CauseLog::default(),
            active_workers: AtomicUsize::new(thread_count),
            parent_thread: thread::current(),
        }
    }

    /// Resets the state for a new set of worker threads. No thread may be running.
    pub(super) fn reset_for_restart(&self) {
        self.stopped.store(false, Ordering::Relaxed);
        self.active_workers.store(self.threads.len(), Ordering::Release);
    }

    /// Cancels the runs in progress. They are not recorded.
    pub(super) fn cancel_runs(&self) {
        self.threads.iter().for_each(|thread| thread.monitor.cancel());
    }

    /// The seed queue advanced through each job's first unrecorded run. Unlike the live queue, it does
    /// not depend on how far the threads ran ahead of a failure, and it leaves each truncated job
    /// incomplete.
    fn truncated_queue(&self, summaries: &[Summary]) -> SeedQueue {
        let mut queue = SeedQueue::new(self.jobs.iter().map(|job| job.seeds), self.options.shard);
        for (job, (summary, skipped)) in summaries.iter().zip(locked(&self.skipped).iter()).enumerate() {
            let done = summary.totals.runs.saturating_add(*skipped);
            let has_more = self.options.shard.seed(self.jobs[job].seeds, done).is_some();
            queue.skip(job, done.saturating_add(has_more.into()));
        }
        queue
    }

    /// Called once by each thread when it ends. The last one unparks the thread that started the campaign.
    pub(super) fn on_thread_exit(&self) {
        // Release ordering publishes this thread's results to whoever sees `is_finished`.
        if self.active_workers.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.parent_thread.unpark();
        }
    }

    /// Returns true if every thread has ended.
    pub(super) fn is_finished(&self) -> bool {
        self.active_workers.load(Ordering::Acquire) == 0
    }

    /// The progress so far.
    pub(super) fn progress(&self) -> Progress {
        let mut progress = Progress { total: locked(&self.queue).total(), ..Progress::default() };
        progress.done = locked(&self.skipped).iter().copied().map(u128::from).sum();
        for thread in &self.threads {
            progress.done += u128::from(thread.runs_done.load(Ordering::Relaxed));
            progress.time += thread.virtual_time.load(Ordering::Relaxed);
            progress.unmet += thread.unmet_runs.load(Ordering::Relaxed);
        }
        for group in locked(&self.groups).iter().flat_map(FailureGroups::iter) {
            // These are grouped under `progress` but violate no property, and are counted above.
            if group.is_unmet_expectation() {
                continue;
            }
            *progress.found.entry(group.property).or_default() += group.runs;
        }
        progress
    }

    /// The current run of each worker thread.
    pub(super) fn worker_statuses(&self) -> Vec<Option<WorkerStatus>> {
        let status = |thread: &ThreadState| {
            let (runs_started, job, seed) = (*locked(&thread.current_run))?;
            Some(WorkerStatus {
                job,
                seed,
                pulse: (runs_started + thread.monitor.runs(), thread.monitor.events()),
            })
        };
        self.threads.iter().map(status).collect()
    }

    /// The results so far.
    pub(super) fn results(&self) -> Results {
        let mut summaries = empty_summaries(&self.jobs);
        for thread in &self.threads {
            for (summary, partial) in summaries.iter_mut().zip(locked(&thread.summaries).iter()) {
                summary.merge(partial, self.options.named);
            }
        }
        for (summary, &skipped) in summaries.iter_mut().zip(locked(&self.skipped).iter()) {
            summary.skip_runs(skipped.into());
            // Report failure groups instead: they have more detail and the same form for any seed count.
            (summary.violation, summary.only) = (None, None);
        }
        // With fail-fast, the live queue includes runs that were started but never recorded.
        let queue = match self.fail_fast.is_some() && (has_failed_run(&summaries) || !self.is_finished()) {
            true => self.truncated_queue(&summaries),
            false => locked(&self.queue).clone(),
        };
        Results {
            summaries,
            groups: locked(&self.groups).iter().flat_map(FailureGroups::iter).cloned().collect(),
            taken: (0..self.jobs.len()).map(|job| queue.taken_seeds(job)).collect(),
            trouble: locked(&self.capsule_error).clone(),
        }
    }
}

impl ThreadState {
    /// Adds the results of the interrupted campaign.
    fn add_resumed(&self, job: usize, summary: &Summary, max_failing: usize) {
        locked(&self.summaries)[job].merge(summary, max_failing);
        self.runs_done.fetch_add(summary.totals.runs, Ordering::Relaxed);
        self.virtual_time.fetch_add(summary.totals.time, Ordering::Relaxed);
        let stalled = summary.unmet_runs(ExpectationKind::Recovery);
        self.unmet_runs.fetch_add(summary.unmet.saturating_sub(stalled), Ordering::Relaxed);
    }
}

impl fmt::Debug for SharedState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared")
            .field("how", &self.options)
            .field("jobs", &self.jobs.len())
            .finish_non_exhaustive()
    }
}

/// An empty summary for each job.
fn empty_summaries(jobs: &[Job]) -> Vec<Summary> {
    jobs.iter().map(|job| Summary::for_batch(&job.batch())).collect()
}

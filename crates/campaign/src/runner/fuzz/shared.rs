//! The state shared by a campaign's threads: the remaining runs, failure groups and results.
//!
//! Each thread accumulates its own results, and these are merged in a fixed order. The merged results
//! therefore do not depend on the number of threads.

use crate::failures::group::{FailureGroup, FailureGroups};
use crate::jobs::schedule::SeedQueue;
use crate::jobs::shard::Shard;
use crate::runner::exemptions::CauseLog;
use crate::runner::finished::FinishedRun;
use crate::runner::fuzz::fail_fast::FailFastBuffer;
use crate::runner::fuzz::open_runs::OpenRuns;
use crate::runner::fuzz::repeats::{LateRepeat, LateRepeats, Repetition};
use crate::runner::fuzz::{
    FuzzListener, FuzzOptions, Job, Progress, Results, ResumeState, Work, WorkerStatus, has_failed_run,
};
use crate::runner::worker::lock_ignoring_poison;
use crate::summary::Summary;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, Thread};
use whitewater_sim::run::RunMonitor;
use whitewater_sim::verdict::ExpectationKind;

/// The state that all threads share.
pub(super) struct SharedState {
    pub(super) jobs: Vec<Job>,
    pub(super) options: FuzzOptions,
    pub(super) listener: Arc<dyn FuzzListener>,
    /// The remaining runs.
    pub(super) seed_queue: Mutex<SeedQueue>,
    pub(super) open_runs: Mutex<OpenRuns>,
    pub(super) late_repeats: Mutex<LateRepeats>,
    /// The buffer that records runs in start order. `Some` only if the campaign stops at its first failure.
    pub(super) fail_fast_buffer: Option<FailFastBuffer<FinishedRun>>,
    /// For each job, the number of seeds that the system refused.
    pub(super) rejected_seed_counts: Mutex<Vec<u64>>,
    /// For each job, its groups of failures.
    pub(super) failure_groups: Mutex<Vec<FailureGroups>>,
    /// The failure groups of the interrupted campaign, with their job indexes. Workers rerun each group's
    /// example seed to write its saved failure file again.
    pub(super) groups_to_restore: Mutex<Vec<(usize, FailureGroup)>>,
    pub(super) cause_log: CauseLog,
    /// The state of each worker thread, by thread index.
    pub(super) thread_states: Vec<ThreadState>,
    /// When set, no thread takes another seed.
    pub(super) is_stopped: AtomicBool,
    /// The first error that occurred while writing a capsule (saved failing run).
    pub(super) first_save_error: Mutex<Option<String>>,
    /// The number of threads that have not ended.
    active_worker_count: AtomicUsize,
    /// The thread that started the campaign.
    parent_thread: Thread,
}

/// The progress and results of one worker thread. That thread writes them, and other threads read them.
pub(super) struct ThreadState {
    /// For each job, the results of this thread.
    pub(super) summaries: Mutex<Vec<Summary>>,
    /// How many runs the thread has started, and the job and the seed of the current run.
    pub(super) current_run: Mutex<Option<(u64, usize, u64)>>,
    /// Lets other threads read the progress of this thread's current run, and cancel the run.
    pub(super) monitor: Arc<RunMonitor>,
    /// The number of finished runs.
    pub(super) runs_done: AtomicU64,
    /// The total virtual time of this thread's finished runs, in nanoseconds.
    pub(super) total_virtual_time: AtomicU64,
    /// The number of runs with an unmet expectation and no stall.
    pub(super) unmet_expectation_runs: AtomicU64,
}

impl SharedState {
    pub(super) fn new(
        jobs: Vec<Job>,
        options: FuzzOptions,
        listener: Arc<dyn FuzzListener>,
        resume_state: ResumeState,
        unfinished_runs: Vec<(usize, u64)>,
        is_fail_fast: bool,
    ) -> Self {
        let new_thread_state = |_| ThreadState {
            summaries: Mutex::new(empty_summaries(&jobs)),
            current_run: Mutex::default(),
            monitor: Arc::default(),
            runs_done: AtomicU64::default(),
            total_virtual_time: AtomicU64::default(),
            unmet_expectation_runs: AtomicU64::default(),
        };
        let thread_count = options.threads.max(1);
        let thread_states: Vec<ThreadState> = (0..thread_count).map(new_thread_state).collect();
        let mut seed_queue = new_queue(&jobs, options.shard);
        let mut late_repeats = LateRepeats::default();
        let mut rejected_seed_counts = vec![0; jobs.len()];
        for (job_index, summary) in resume_state.summaries.iter().enumerate() {
            rejected_seed_counts[job_index] =
                u64::try_from(summary.skipped_of(jobs[job_index].seeds)).unwrap_or(u64::MAX);
            // Seeds that the system rejected do not count as runs, but the resumed campaign must skip
            // them too.
            seed_queue.skip(job_index, summary.totals.runs.saturating_add(rejected_seed_counts[job_index]));
            // Store the interrupted campaign's totals in one thread's results. Any thread will do,
            // because all threads' results are merged at the end.
            thread_states[0].add_resumed_summary(job_index, summary, options.named);
            let job = &jobs[job_index];
            if summary.totals.runs > 0
                && let Some(seed) = options.shard.seed(job.seeds, 0)
                && Repetition::of(job, seed) == Repetition::Late
                && !unfinished_runs.contains(&(job_index, seed))
            {
                late_repeats.waiting.push(LateRepeat { job_index, first_digest: None });
            }
        }
        // The interrupted campaign took these seeds from the queue too.
        unfinished_runs.iter().for_each(|(job_index, _)| seed_queue.skip(*job_index, 1));
        let find_job_index =
            |group: &FailureGroup| jobs.iter().position(|candidate| candidate.file == group.scenario);
        let groups_to_restore = resume_state
            .groups
            .into_iter()
            .filter_map(|group| Some((find_job_index(&group)?, group)))
            .collect();
        Self {
            thread_states,
            seed_queue: Mutex::new(seed_queue),
            open_runs: Mutex::new(OpenRuns::new(unfinished_runs)),
            late_repeats: Mutex::new(late_repeats),
            // If the interrupted campaign had already failed, no further run may start.
            fail_fast_buffer: is_fail_fast
                .then(|| FailFastBuffer::new(has_failed_run(&resume_state.summaries))),
            rejected_seed_counts: Mutex::new(rejected_seed_counts),
            groups_to_restore: Mutex::new(groups_to_restore),
            failure_groups: Mutex::new(vec![FailureGroups::default(); jobs.len()]),
            jobs,
            options,
            listener,
            is_stopped: AtomicBool::new(false),
            first_save_error: Mutex::default(),
            cause_log: CauseLog::default(),
            active_worker_count: AtomicUsize::new(thread_count),
            parent_thread: thread::current(),
        }
    }

    /// Resets the state for a new set of worker threads. No thread may be running.
    pub(super) fn reset_for_restart(&self) {
        self.is_stopped.store(false, Ordering::Relaxed);
        self.active_worker_count.store(self.thread_states.len(), Ordering::Release);
    }

    /// Cancels the runs in progress. Cancelled runs are not added to the results.
    pub(super) fn cancel_runs(&self) {
        self.thread_states.iter().for_each(|thread_state| thread_state.monitor.cancel());
    }

    /// Builds a seed queue in which each job's recorded seeds, plus its next seed if it has one, are taken.
    ///
    /// Unlike the live queue, this queue does not depend on how far the threads ran ahead of a failure.
    /// The extra seed makes a job that was cut short show as incomplete.
    fn rebuild_queue_from_results(&self, summaries: &[Summary]) -> SeedQueue {
        let mut seed_queue = new_queue(&self.jobs, self.options.shard);
        for (job_index, (summary, rejected_count)) in
            summaries.iter().zip(lock_ignoring_poison(&self.rejected_seed_counts).iter()).enumerate()
        {
            let finished_seed_count = summary.totals.runs.saturating_add(*rejected_count);
            let has_more_seeds =
                self.options.shard.seed(self.jobs[job_index].seeds, finished_seed_count).is_some();
            seed_queue.skip(job_index, finished_seed_count.saturating_add(has_more_seeds.into()));
        }
        seed_queue
    }

    /// Called once by each worker thread when it ends. The last worker to end unparks the thread that
    /// started the campaign.
    pub(super) fn on_thread_exit(&self) {
        // Release ordering publishes this thread's results to whoever sees `is_finished`.
        if self.active_worker_count.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.parent_thread.unpark();
        }
    }

    /// Returns true if every thread has ended.
    pub(super) fn is_finished(&self) -> bool {
        self.active_worker_count.load(Ordering::Acquire) == 0
    }

    /// The progress so far.
    pub(super) fn progress(&self) -> Progress {
        let mut progress =
            Progress { total: lock_ignoring_poison(&self.seed_queue).total(), ..Progress::default() };
        progress.done =
            lock_ignoring_poison(&self.rejected_seed_counts).iter().copied().map(u128::from).sum();
        for thread_state in &self.thread_states {
            progress.done += u128::from(thread_state.runs_done.load(Ordering::Relaxed));
            progress.time += thread_state.total_virtual_time.load(Ordering::Relaxed);
            progress.unmet += thread_state.unmet_expectation_runs.load(Ordering::Relaxed);
        }
        for group in lock_ignoring_poison(&self.failure_groups).iter().flat_map(FailureGroups::iter) {
            // Skip the failure groups of unmet scenario expectations. They are filed under the
            // `progress` property without violating it, and `progress.unmet` already counts their runs.
            if group.is_unmet_expectation() {
                continue;
            }
            *progress.found.entry(group.property).or_default() += group.runs;
        }
        progress
    }

    /// The events of the finished runs, and an estimate of those still to come.
    pub(super) fn work(&self) -> Work {
        let rejected_counts = lock_ignoring_poison(&self.rejected_seed_counts).clone();
        let mut totals = vec![(0_u128, 0_u128); self.jobs.len()];
        for thread_state in &self.thread_states {
            for ((runs, events), summary) in
                totals.iter_mut().zip(lock_ignoring_poison(&thread_state.summaries).iter())
            {
                *runs += u128::from(summary.totals.runs);
                *events += u128::from(summary.totals.events);
            }
        }
        let remaining =
            self.jobs.iter().zip(&totals).zip(rejected_counts).map(|((job, &(runs, events)), rejected)| {
                let remaining_runs =
                    self.options.shard.count(job.seeds).saturating_sub(runs + u128::from(rejected));
                // A job whose seeds the system rejects costs nothing.
                if remaining_runs == 0 || runs == 0 && rejected > 0 {
                    return Some(0);
                }
                (remaining_runs * events).checked_div(runs)
            });
        Work { remaining: remaining.sum(), done: totals.iter().map(|(_, events)| events).sum() }
    }

    /// The current run of each worker thread.
    pub(super) fn worker_statuses(&self) -> Vec<Option<WorkerStatus>> {
        let worker_status = |thread_state: &ThreadState| {
            let (runs_started, job_index, seed) = (*lock_ignoring_poison(&thread_state.current_run))?;
            Some(WorkerStatus {
                job: job_index,
                seed,
                pulse: (runs_started + thread_state.monitor.runs(), thread_state.monitor.events()),
            })
        };
        self.thread_states.iter().map(worker_status).collect()
    }

    /// The results so far.
    pub(super) fn results(&self) -> Results {
        let mut summaries = empty_summaries(&self.jobs);
        for thread_state in &self.thread_states {
            for (summary, thread_summary) in
                summaries.iter_mut().zip(lock_ignoring_poison(&thread_state.summaries).iter())
            {
                summary.merge(thread_summary, self.options.named);
            }
        }
        for (summary, &rejected_count) in
            summaries.iter_mut().zip(lock_ignoring_poison(&self.rejected_seed_counts).iter())
        {
            summary.skip_runs(rejected_count.into());
            // Drop the summary's example runs. A fuzzing campaign reports failure groups instead, which
            // have more detail and the same form for any number of seeds.
            (summary.violation, summary.only) = (None, None);
        }
        // With fail-fast, the shared seed queue has also handed out runs whose results were discarded, so
        // derive the seeds that were run from the results instead.
        let seed_queue =
            match self.fail_fast_buffer.is_some() && (has_failed_run(&summaries) || !self.is_finished()) {
                true => self.rebuild_queue_from_results(&summaries),
                false => lock_ignoring_poison(&self.seed_queue).clone(),
            };
        Results {
            summaries,
            groups: lock_ignoring_poison(&self.failure_groups)
                .iter()
                .flat_map(FailureGroups::iter)
                .cloned()
                .collect(),
            taken: (0..self.jobs.len()).map(|job_index| seed_queue.taken_seeds(job_index)).collect(),
            trouble: lock_ignoring_poison(&self.first_save_error).clone(),
        }
    }
}

impl ThreadState {
    /// Adds to this thread's totals the results that one job had before the campaign was interrupted.
    fn add_resumed_summary(&self, job_index: usize, summary: &Summary, max_failing_seeds: usize) {
        lock_ignoring_poison(&self.summaries)[job_index].merge(summary, max_failing_seeds);
        self.runs_done.fetch_add(summary.totals.runs, Ordering::Relaxed);
        self.total_virtual_time.fetch_add(summary.totals.time, Ordering::Relaxed);
        let stalled_runs = summary.runs_failing_expectation(ExpectationKind::Recovery);
        self.unmet_expectation_runs.fetch_add(summary.unmet.saturating_sub(stalled_runs), Ordering::Relaxed);
    }
}

impl fmt::Debug for SharedState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SharedState")
            .field("how", &self.options)
            .field("jobs", &self.jobs.len())
            .finish_non_exhaustive()
    }
}

fn new_queue(jobs: &[Job], shard: Shard) -> SeedQueue {
    SeedQueue::new(jobs.iter().map(|job| (job.seeds, job.cost_per_run())), shard)
}

/// An empty summary for each job.
fn empty_summaries(jobs: &[Job]) -> Vec<Summary> {
    jobs.iter().map(|job| Summary::for_batch(&job.batch())).collect()
}

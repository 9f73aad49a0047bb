//! What the threads of a campaign share: the runs that are left, the groups of failures, and the results so far.
//!
//! Each thread adds up its own results, and the sums are merged in a fixed order. So the results do not depend on the
//! number of threads.

use crate::failures::group::{Group, Groups};
use crate::jobs::schedule::Turns;
use crate::runner::exemptions::CauseLog;
use crate::runner::finished::Finished;
use crate::runner::fuzz::fail_fast::FailFast;
use crate::runner::fuzz::{Begun, How, Job, Post, Progress, Records, Results, has_failed_run};
use crate::runner::summary::Summary;
use crate::runner::worker::locked;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, Thread};
use whitewater_sim::internal::ExpectationKind;
use whitewater_sim::run::Pulse;

/// The state that all threads share.
pub(super) struct Shared {
    pub(super) jobs: Vec<Job>,
    pub(super) how: How,
    pub(super) records: Arc<dyn Records>,
    /// The runs that are left.
    pub(super) turns: Mutex<Turns>,
    /// Set if the campaign stops at its first failure.
    pub(super) fail_fast: Option<FailFast<Finished>>,
    /// For each job, the number of seeds that the system refused.
    pub(super) skipped: Mutex<Vec<u64>>,
    /// For each job, its groups of failures.
    pub(super) groups: Mutex<Vec<Groups>>,
    /// The groups of an earlier process, each with its job. Their capsules have to be written again.
    pub(super) known: Mutex<Vec<(usize, Group)>>,
    pub(super) causes: CauseLog,
    /// One for each thread.
    pub(super) threads: Vec<ThreadState>,
    /// Raised when no thread is to take another seed.
    pub(super) stopped: AtomicBool,
    /// The first error of a capsule that could not be written.
    pub(super) trouble: Mutex<Option<String>>,
    /// The number of threads that have not ended.
    working: AtomicUsize,
    /// The thread that started the campaign.
    starter: Thread,
}

/// The state that one thread writes and other threads read.
pub(super) struct ThreadState {
    /// For each job, the results of this thread.
    pub(super) summaries: Mutex<Vec<Summary>>,
    /// How many runs the thread has started, and the job and the seed of the current run.
    pub(super) post: Mutex<Option<(u64, usize, u64)>>,
    /// The progress of the current run.
    pub(super) pulse: Arc<Pulse>,
    /// The number of finished runs.
    pub(super) done: AtomicU64,
    /// Virtual time of these runs in nanoseconds.
    pub(super) time: AtomicU64,
    /// The number of runs with an unmet expectation and no stall.
    pub(super) unmet: AtomicU64,
}

impl Shared {
    pub(super) fn new(
        jobs: Vec<Job>,
        how: How,
        records: Arc<dyn Records>,
        begun: Begun,
        fail_fast: bool,
    ) -> Self {
        let state = |_| ThreadState {
            summaries: Mutex::new(empty_summaries(&jobs)),
            post: Mutex::default(),
            pulse: Arc::default(),
            done: AtomicU64::default(),
            time: AtomicU64::default(),
            unmet: AtomicU64::default(),
        };
        let count = how.threads.max(1);
        let threads: Vec<ThreadState> = (0..count).map(state).collect();
        let mut turns = Turns::new(jobs.iter().map(|job| job.seeds), how.shard);
        let mut skipped = vec![0; jobs.len()];
        for (job, summary) in begun.summaries.iter().enumerate() {
            skipped[job] = u64::try_from(summary.skipped_of(jobs[job].seeds)).unwrap_or(u64::MAX);
            turns.skip(job, summary.totals.runs.saturating_add(skipped[job]));
            threads[0].go_on_from(job, summary, how.named);
        }
        turns.restore_turn();
        let job = |group: &Group| jobs.iter().position(|job| job.file == group.scenario);
        let known = begun.groups.into_iter().filter_map(|group| Some((job(&group)?, group))).collect();
        Self {
            threads,
            turns: Mutex::new(turns),
            fail_fast: fail_fast.then(|| FailFast::new(has_failed_run(&begun.summaries))),
            skipped: Mutex::new(skipped),
            known: Mutex::new(known),
            groups: Mutex::new(vec![Groups::default(); jobs.len()]),
            jobs,
            how,
            records,
            stopped: AtomicBool::new(false),
            trouble: Mutex::default(),
            causes: CauseLog::default(),
            working: AtomicUsize::new(count),
            starter: thread::current(),
        }
    }

    /// Prepares for the next threads. No thread may be running.
    pub(super) fn go_on(&self) {
        self.stopped.store(false, Ordering::Relaxed);
        self.working.store(self.threads.len(), Ordering::Release);
    }

    /// Ends the runs in progress. They are not recorded.
    pub(super) fn abandon_runs(&self) {
        self.threads.iter().for_each(|thread| thread.pulse.leave());
    }

    /// The schedule up to the first run of each job that was not recorded. Unlike `turns`, it does not depend on
    /// how far the threads ran ahead of a failure, and it leaves each job that was cut short incomplete.
    fn cut_short(&self, summaries: &[Summary]) -> Turns {
        let mut turns = Turns::new(self.jobs.iter().map(|job| job.seeds), self.how.shard);
        for (job, (summary, skipped)) in summaries.iter().zip(locked(&self.skipped).iter()).enumerate() {
            let done = summary.totals.runs.saturating_add(*skipped);
            let has_more = self.how.shard.seed(self.jobs[job].seeds, done).is_some();
            turns.skip(job, done.saturating_add(has_more.into()));
        }
        turns
    }

    /// Called once by each thread when it ends. The last one unparks the thread that started the campaign.
    pub(super) fn thread_ends(&self) {
        if self.working.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.starter.unpark();
        }
    }

    /// Returns true if every thread has ended.
    pub(super) fn is_over(&self) -> bool {
        self.working.load(Ordering::Acquire) == 0
    }

    /// The progress so far.
    pub(super) fn progress(&self) -> Progress {
        let mut progress = Progress { total: locked(&self.turns).total(), ..Progress::default() };
        progress.done = locked(&self.skipped).iter().copied().map(u128::from).sum();
        for thread in &self.threads {
            progress.done += u128::from(thread.done.load(Ordering::Relaxed));
            progress.time += thread.time.load(Ordering::Relaxed);
            progress.unmet += thread.unmet.load(Ordering::Relaxed);
        }
        for group in locked(&self.groups).iter().flat_map(Groups::iter) {
            // These are filed under `progress`, but violate no property. `unmet` has counted them.
            if group.is_unmet_expectation() {
                continue;
            }
            *progress.found.entry(group.property).or_default() += group.runs;
        }
        progress
    }

    /// For each thread, the run that it works on.
    pub(super) fn posts(&self) -> Vec<Option<Post>> {
        let post = |thread: &ThreadState| {
            let (begun, job, seed) = (*locked(&thread.post))?;
            Some(Post { job, seed, pulse: (begun + thread.pulse.runs(), thread.pulse.events()) })
        };
        self.threads.iter().map(post).collect()
    }

    /// The results so far.
    pub(super) fn results(&self) -> Results {
        let mut summaries = empty_summaries(&self.jobs);
        for thread in &self.threads {
            for (summary, theirs) in summaries.iter_mut().zip(locked(&thread.summaries).iter()) {
                summary.merge(theirs, self.how.named);
            }
        }
        for (summary, &skipped) in summaries.iter_mut().zip(locked(&self.skipped).iter()) {
            summary.skip_runs(skipped.into());
            // The groups say more, and they look the same for one seed and for many.
            (summary.violation, summary.only) = (None, None);
        }
        let turns = match self.fail_fast.is_some() && (has_failed_run(&summaries) || !self.is_over()) {
            true => self.cut_short(&summaries),
            false => locked(&self.turns).clone(),
        };
        Results {
            summaries,
            groups: locked(&self.groups).iter().flat_map(Groups::iter).cloned().collect(),
            taken: (0..self.jobs.len()).map(|job| turns.taken(job)).collect(),
            trouble: locked(&self.trouble).clone(),
        }
    }
}

impl ThreadState {
    /// Adds the runs of an earlier process.
    fn go_on_from(&self, job: usize, summary: &Summary, named: usize) {
        locked(&self.summaries)[job].merge(summary, named);
        self.done.fetch_add(summary.totals.runs, Ordering::Relaxed);
        self.time.fetch_add(summary.totals.time, Ordering::Relaxed);
        let stalled = summary.unmet_runs(ExpectationKind::Recovery);
        self.unmet.fetch_add(summary.unmet.saturating_sub(stalled), Ordering::Relaxed);
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared")
            .field("how", &self.how)
            .field("jobs", &self.jobs.len())
            .finish_non_exhaustive()
    }
}

/// For each job, the summary of no run.
fn empty_summaries(jobs: &[Job]) -> Vec<Summary> {
    jobs.iter().map(|job| Summary::of_batch(&job.batch())).collect()
}

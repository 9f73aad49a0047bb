//! A campaign on many threads that writes a capsule as soon as a run fails.
//!
//! The threads work in the background; the caller polls their progress, because only the caller has a clock. A step
//! that never returns blocks its own thread only.
//!
//! | what | file |
//! |---|---|
//! | what one thread does with a seed, and with a failure | `thread` |
//! | what the threads share, and how the results are added up | `shared` |
//! | stopping at the first failure | `fail_fast` |

mod fail_fast;
mod shared;
mod thread;

pub use crate::runner::exemptions::{CauseCounts, CauseLog, Occurrences};

use crate::failures::group::Group;
use crate::jobs::batch::{Batch, MakeRunner, Overrides};
use crate::jobs::seeds::SeedRange;
use crate::jobs::shard::Shard;
use crate::runner::fuzz::shared::Shared;
use crate::runner::fuzz::thread::work;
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

/// One scenario of a campaign.
#[derive(Clone, Debug)]
pub struct Job {
    /// The scenario.
    pub scenario: Scenario,
    /// The path of the scenario file, as the user gave it.
    pub file: String,
    /// All seeds of the scenario, including those of other shards.
    pub seeds: SeedRange,
    /// What the user changes in the plan.
    pub overrides: Overrides,
    /// Makes runners of the system that the plan names.
    pub runner: MakeRunner,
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

    /// The former name of [`Job::batch`].
    #[deprecated(note = "use `batch`")]
    #[must_use]
    pub fn leg(&self) -> Batch<'_> {
        self.batch()
    }
}

/// The settings of a campaign.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct How {
    /// The settings of each run.
    pub settings: Settings,
    /// The number of threads.
    pub threads: usize,
    /// The shard that is run here.
    pub shard: Shard,
    /// How many failing seeds of each scenario are listed, lowest first.
    pub named: usize,
}

/// Receives what a campaign reports while it runs.
pub trait Records: Send + Sync {
    /// Stores the text of a capsule under a name and replaces an older capsule of that name. The file must be complete
    /// or absent. Returns where it is.
    ///
    /// # Errors
    ///
    /// Returns an error if the capsule cannot be written.
    fn capsule(&self, name: &str, text: &str) -> io::Result<String>;

    /// Called when a thread starts the run of a seed.
    fn begins(&self, thread: usize, job: &Job, seed: u64);

    /// Called when a run has failed, with a group that holds this run only.
    fn failed(&self, failure: &Group);
}

/// The run that a thread works on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Post {
    /// The index of the job.
    pub job: usize,
    /// The seed.
    pub seed: u64,
    /// How many runs the thread has started, and how many events the current run has handled. If neither changes, the
    /// thread makes no progress.
    pub pulse: (u64, u64),
}

/// The progress of a campaign.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The number of finished runs.
    pub done: u128,
    /// The number of runs in total.
    pub total: u128,
    /// Virtual time of all runs in nanoseconds.
    pub time: u64,
    /// The number of runs with an unmet expectation. A stall is in `found` instead.
    pub unmet: u64,
    /// For each violated property, the number of runs.
    pub found: BTreeMap<Property, u64>,
}

/// The results of a campaign.
#[derive(Debug)]
pub struct Results {
    /// One summary for each job.
    pub summaries: Vec<Summary>,
    /// The groups of failures, by job, property and trail.
    pub groups: Vec<Group>,
    /// For each job, the seeds from the first to the last that was run. `None` if no seed was run. If
    /// [`Fuzz::fail_fast`] cut a job short, this includes its next seed.
    pub taken: Vec<Option<SeedRange>>,
    /// The error of a capsule that could not be written.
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

/// The results of an interrupted campaign.
#[derive(Clone, Debug, Default)]
pub struct Begun {
    /// One summary for each job. Its runs are the first ones of the shard.
    pub summaries: Vec<Summary>,
    /// The groups of failures.
    pub groups: Vec<Group>,
}

/// A campaign that is running.
#[derive(Debug)]
pub struct Fuzz {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
}

impl Fuzz {
    /// Starts a campaign. When all threads have ended, the thread that called this function is unparked.
    #[must_use]
    pub fn start(jobs: Vec<Job>, how: How, records: Arc<dyn Records>) -> Self {
        Self::resume(jobs, how, records, Begun::default())
    }

    /// Resumes a campaign. The result is the same as if it had never been interrupted. Capsules
    /// are written again, because the earlier process may not have finished them.
    #[must_use]
    pub fn resume(jobs: Vec<Job>, how: How, records: Arc<dyn Records>, begun: Begun) -> Self {
        Self::launch(Shared::new(jobs, how, records, begun, false))
    }

    /// Like [`Fuzz::resume`], but stops at the first run that fails, in the order in which one thread would run
    /// them. The results do not depend on the number of threads.
    #[must_use]
    pub fn fail_fast(jobs: Vec<Job>, how: How, records: Arc<dyn Records>, begun: Begun) -> Self {
        Self::launch(Shared::new(jobs, how, records, begun, true))
    }

    fn launch(shared: Shared) -> Self {
        let shared = Arc::new(shared);
        let threads = begin(&shared);
        Self { shared, threads }
    }

    /// Continues after [`Fuzz::stop`], when every thread has ended.
    ///
    /// # Panics
    ///
    /// If a thread of the campaign has panicked, as [`Fuzz::results`].
    pub fn go_on(&mut self) {
        join(std::mem::take(&mut self.threads));
        self.shared.go_on();
        self.threads = begin(&self.shared);
    }

    /// Returns true if every thread has ended.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.shared.is_over()
    }

    /// Stops the campaign after the current runs.
    pub fn stop(&self) {
        self.shared.stopped.store(true, Ordering::Relaxed);
    }

    /// Stops the campaign and the current runs. The current runs do not count.
    pub fn leave(&self) {
        self.stop();
        self.shared.abandon_runs();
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

    /// For each thread, the run that it works on.
    #[must_use]
    pub fn posts(&self) -> Vec<Option<Post>> {
        self.shared.posts()
    }

    /// Returns the results so far. Threads that are still running are not joined.
    ///
    /// # Panics
    ///
    /// If a thread of the campaign has panicked, this panics with the same message. That is always a bug in Whitewater,
    /// because a panic of the system under test is caught.
    #[must_use]
    pub fn results(self) -> Results {
        if self.is_over() {
            join(self.threads);
        }
        self.shared.results()
    }

    /// The results so far. They are those of the first seeds only while no thread runs.
    #[must_use]
    pub fn so_far(&self) -> Results {
        self.shared.results()
    }
}

fn begin(shared: &Arc<Shared>) -> Vec<JoinHandle<()>> {
    let start = |number| {
        let shared = Arc::clone(shared);
        spawn(move || work(number, &shared))
    };
    (0..shared.threads.len()).map(start).collect()
}

fn join(threads: Vec<JoinHandle<()>>) {
    for thread in threads {
        thread.join().unwrap_or_else(|panic| resume_unwind(panic));
    }
}

//! One thread of a campaign: takes seeds and runs each of them once or twice.
//!
//! [`run`](mod@crate::runner::run) and [`fuzz`](crate::runner::fuzz) both use it, and start their threads themselves. The threads of
//! `run` borrow the scenarios of its caller, so they must end before it returns. The threads of `fuzz` own everything,
//! so the campaign can end although a run never does.

use crate::jobs::batch::Batch;
use crate::runner::determinism::run_twice;
use crate::runner::finished::Finished;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use whitewater_sim::run::{Pulse, Runner, Settings};

/// One thread of a campaign.
pub(crate) struct Worker<'a> {
    settings: Settings,
    /// Shows the progress of the current run to other threads, which may also end it.
    pulse: Arc<Pulse>,
    /// Raised when no thread of the campaign is to take another seed.
    stopped: &'a AtomicBool,
    /// For each system a runner, which reuses the memory of its last run.
    runners: BTreeMap<String, Box<dyn Runner>>,
}

impl<'a> Worker<'a> {
    pub(crate) fn new(settings: Settings, pulse: Arc<Pulse>, stopped: &'a AtomicBool) -> Self {
        Self { settings, pulse, stopped, runners: BTreeMap::new() }
    }

    /// Takes the next run with `take`. Returns `None` if none is left or the campaign was stopped.
    pub(crate) fn next<T>(&self, take: impl FnOnce() -> Option<T>) -> Option<T> {
        if self.stopped.load(Ordering::Relaxed) { None } else { take() }
    }

    /// Runs a seed. With `twice` it runs the seed again on a new runner and returns the difference, if there is one.
    pub(crate) fn run(&mut self, job: usize, batch: &Batch<'_>, seed: u64, twice: bool) -> Finished {
        let plan = batch.plan(seed);
        let make = || new_runner(batch, &self.pulse);
        let runner = self.runners.entry(plan.system.name.clone()).or_insert_with(make).as_mut();
        // Scenarios share the runner, but not their exemptions.
        runner.exempt(batch.scenario.exemptions());
        let result = match twice {
            true => run_twice(plan, &self.settings, runner, make().as_mut()),
            false => runner.run(plan, &self.settings).map(|verdict| (verdict, None)),
        };
        match result {
            Ok((mut verdict, difference)) => {
                verdict.ladder = Vec::new();
                Finished::new(job, seed, Ok((verdict, difference)), runner)
            }
            // The runner may still hold the counts of its previous run.
            Err(why) => Finished::refused(job, seed, why),
        }
    }

    /// Returns true if another thread has ended the current run. Its result means nothing then.
    pub(crate) fn is_left(&self) -> bool {
        self.pulse.is_left()
    }

    /// Makes a runner that has not run anything yet.
    pub(crate) fn new_runner(&self, batch: &Batch<'_>) -> Box<dyn Runner> {
        new_runner(batch, &self.pulse)
    }
}

impl Drop for Worker<'_> {
    /// If this thread panics, the other threads stop.
    fn drop(&mut self) {
        if thread::panicking() {
            self.stopped.store(true, Ordering::Relaxed);
        }
    }
}

fn new_runner(batch: &Batch<'_>, pulse: &Arc<Pulse>) -> Box<dyn Runner> {
    let mut runner = batch.new_runner();
    runner.show(Arc::clone(pulse));
    runner
}

/// Takes a lock. A poisoned lock is safe to use here, because no thread leaves its data half changed.
pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

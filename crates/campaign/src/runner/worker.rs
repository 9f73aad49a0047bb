//! The part of a worker thread that takes seeds and runs each seed, twice if determinism is checked.
//!
//! Both [`run`](mod@crate::runner::run) and [`fuzz`](crate::runner::fuzz) use this module, but spawn
//! their own threads. The threads of `run` borrow the caller's scenarios, so they must end before
//! `run` returns. The threads of `fuzz` own their data, so the campaign can end even if a run hangs.

use crate::determinism::repeat_run;
use crate::jobs::batch::Batch;
use crate::runner::finished::FinishedRun;
use crate::seed::{PreparedSeed, SeedRequest};
use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use whitewater_scenario::plan::EXTERNAL_SYSTEM;
use whitewater_sim::run::{RunMonitor, Runner, Settings};

/// How a run is repeated to check that it is deterministic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Repeats {
    None,
    Once,
    /// A program runs the seed a third time, because its hash seed or its addresses may differ only between processes.
    AlsoInNewProcess,
}

/// One thread of a campaign.
pub(crate) struct Worker<'a> {
    settings: Settings,
    /// Lets other threads read the progress of the current run and cancel the run.
    monitor: Arc<RunMonitor>,
    /// When set, no thread of the campaign takes another seed.
    is_stopped: &'a AtomicBool,
    /// One cached runner per system, so that a run reuses the allocations of the previous one.
    runners_by_system: BTreeMap<String, Box<dyn Runner>>,
}

impl<'a> Worker<'a> {
    pub(crate) fn new(settings: Settings, monitor: Arc<RunMonitor>, is_stopped: &'a AtomicBool) -> Self {
        Self { settings, monitor, is_stopped, runners_by_system: BTreeMap::new() }
    }

    /// Takes the next run with `take_next_run`. Returns `None` if none is left or the campaign was stopped.
    pub(crate) fn next_run<T>(&self, take_next_run: impl FnOnce() -> Option<T>) -> Option<T> {
        if self.is_stopped.load(Ordering::Relaxed) { None } else { take_next_run() }
    }

    /// Runs a seed, and records in the result whether its repetitions differ.
    pub(crate) fn run(
        &mut self,
        job_index: usize,
        batch: &Batch<'_>,
        seed: u64,
        repeats: Repeats,
    ) -> FinishedRun {
        let prepared_seed = PreparedSeed::new(batch, seed);
        let is_program = prepared_seed.plan.system.name == EXTERNAL_SYSTEM;
        let make_runner = || new_runner(batch, &self.monitor);
        let runner =
            self.runners_by_system.entry(prepared_seed.plan.system.name.clone()).or_insert_with(make_runner);
        let settings = Settings { ladder: repeats != Repeats::None, ..self.settings };
        let request = SeedRequest { settings, ..SeedRequest::default() };
        let mut run = match prepared_seed.run_with_controls(runner.as_mut(), batch, request) {
            Ok(run) => FinishedRun::new(job_index, run.into_verdict()),
            Err(reason) => return FinishedRun::rejected(job_index, seed, reason),
        };
        if repeats != Repeats::None
            && let Ok((verdict, difference)) = &mut run.result
        {
            let repeat = |runner: &mut dyn Runner| {
                if let Some(releases) = &verdict.details.releases {
                    let old_causes = releases.old_release_causes.clone();
                    runner.exempt(&batch.scenario.exemptions().clone().with_old_release_causes(old_causes));
                }
                repeat_run(verdict, batch.plan(seed), &settings, runner)
            };
            // The new runner replaces the old one, because the buffers of both would double the memory of a long run.
            *runner = make_runner();
            let mut result = repeat(runner.as_mut());
            if repeats == Repeats::AlsoInNewProcess && is_program && matches!(result, Ok(None)) {
                // Each thread has its own process of the program.
                result = thread::scope(|scope| scope.spawn(|| repeat(make_runner().as_mut())).join())
                    .unwrap_or_else(|panic| resume_unwind(panic));
            }
            match result {
                Ok(found_difference) => *difference = found_difference,
                Err(reason) => return FinishedRun::rejected(job_index, seed, reason),
            }
            // The per-step digests are only needed to compare the two runs.
            verdict.ladder = Vec::new();
        }
        run
    }

    /// Returns true if another thread has cancelled the current run, whose result is then invalid.
    pub(crate) fn is_cancelled(&self) -> bool {
        self.monitor.is_cancelled()
    }

    /// Creates a runner with no state from earlier runs.
    pub(crate) fn new_runner(&self, batch: &Batch<'_>) -> Box<dyn Runner> {
        new_runner(batch, &self.monitor)
    }
}

impl Drop for Worker<'_> {
    /// Stops the whole campaign if this worker is dropped because its thread is panicking.
    fn drop(&mut self) {
        if thread::panicking() {
            self.is_stopped.store(true, Ordering::Relaxed);
        }
    }
}

fn new_runner(batch: &Batch<'_>, monitor: &Arc<RunMonitor>) -> Box<dyn Runner> {
    let mut runner = batch.new_runner();
    runner.show(Arc::clone(monitor));
    runner
}

/// Locks a mutex, ignoring poisoning. This is safe because no thread leaves the data inconsistent.
pub(crate) fn lock_ignoring_poison<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

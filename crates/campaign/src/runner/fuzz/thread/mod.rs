//! One thread of a campaign: takes seeds and runs them, alone or interleaved.

mod recording;

use crate::jobs::batch::Batch;
use crate::jobs::interleaved::{AbortedRuns, Interleaved};
use crate::runner::determinism::Difference;
use crate::runner::finished::FinishedRun;
use crate::runner::fuzz::shared::{SharedState, ThreadState};
use crate::runner::worker::{Worker, locked};
use std::sync::Arc;
use whitewater_scenario::draws::mix;
use whitewater_sim::run::Runner;

/// One in this many runs is repeated to check determinism.
const DETERMINISM_CHECK_INTERVAL: u64 = 100;

/// A salt that makes the sampling of repeated runs independent of all other random draws.
const SAMPLING_SALT: u64 = 0x7361_6d70_6c65;

/// Runs seeds until none is left or the campaign is stopped.
pub(super) fn run_worker(index: usize, shared: &SharedState) {
    let state = &shared.threads[index];
    let worker = Worker::new(shared.options.settings, Arc::clone(&state.monitor), &shared.stopped);
    let interleaved = new_interleaved(shared);
    let mut thread = FuzzThread { index, shared, state, worker, interleaved, runs_started: 0 };
    // Resumed groups count as done, so stopping the campaign does not interrupt this loop.
    let next_resumed_group = || locked(&shared.resumed_groups).pop();
    while let Some((job, group)) = next_resumed_group() {
        thread.restore_group(job, group);
    }
    while thread.run_next_seed().is_some() {}
}

/// Interleaves runs if all jobs use the same system, and it supports that. A thread takes no more than its share of
/// the seeds at once, so that a short campaign uses all threads.
fn new_interleaved(shared: &SharedState) -> Interleaved<RunAssignment, FinishedRun> {
    let mut interleavers = shared.jobs.iter().map(|job| (job.runner)().interleaver());
    let first = interleavers.next().flatten();
    let first = first.filter(|first| {
        interleavers.all(|interleaver| interleaver.is_some_and(|other| std::ptr::addr_eq(other, *first)))
    });
    let share = locked(&shared.queue).total().div_ceil(shared.threads.len() as u128);
    Interleaved::new(first, usize::try_from(share).unwrap_or(usize::MAX))
}

/// A run that a thread has taken.
#[derive(Clone, Copy)]
struct RunAssignment {
    /// The run's position in start order. Only used with fail-fast.
    ticket: u64,
    job: usize,
    seed: u64,
}

struct FuzzThread<'a> {
    index: usize,
    shared: &'a SharedState,
    state: &'a ThreadState,
    worker: Worker<'a>,
    interleaved: Interleaved<RunAssignment, FinishedRun>,
    runs_started: u64,
}

impl FuzzThread<'_> {
    /// Completes and records one run. Returns `None` if none is left or the run was cancelled.
    fn run_next_seed(&mut self) -> Option<()> {
        // Fill every slot before waiting, so that the runs overlap as much as possible.
        while self.interleaved.has_free_slot()
            && let Some(assignment) = self.next_assignment()
        {
            self.start_interleaved(assignment);
        }
        let (assignment, interleaved_run) = match self.interleaved.any_running().copied() {
            // Nothing is interleaved, so `complete` runs the next seed alone.
            None => (self.next_assignment()?, None),
            Some(RunAssignment { job, seed, .. }) => {
                self.shared.listener.begins(self.index, &self.shared.jobs[job], seed);
                match self.with_status(job, seed, |thread| thread.interleaved.wait())? {
                    Ok((assignment, run)) => (assignment, Some(run)),
                    Err(aborted) => return self.rerun_aborted(aborted),
                }
            }
        };
        let run = self.complete(assignment, interleaved_run)?;
        self.finish(assignment, run);
        Some(())
    }

    /// Reruns, one at a time, the runs that were aborted by a process failure. If none reproduces it,
    /// the failure still counts: one aborted run keeps its original result and is reported as
    /// nondeterministic.
    fn rerun_aborted(
        &mut self,
        AbortedRuns { mut keys, results }: AbortedRuns<RunAssignment, FinishedRun>,
    ) -> Option<()> {
        let mut failed_run = results.into_iter().find(FinishedRun::has_panicked);
        let is_run_of = |assignment: &RunAssignment, run: &FinishedRun| {
            (run.job, run.seed) == (assignment.job, assignment.seed)
        };
        // Rerun the failed run last: by then it is known whether another run reproduces the failure.
        keys.sort_by_key(|assignment| failed_run.as_ref().is_some_and(|run| is_run_of(assignment, run)));
        for assignment in keys {
            let solo_run = self.complete(assignment, None)?;
            // A solo run reproduced a failure, so the interleaved one is no longer needed as evidence.
            failed_run.take_if(|_| solo_run.has_panicked());
            self.finish(
                assignment,
                failed_run.take_if(|run| is_run_of(&assignment, run)).unwrap_or(solo_run),
            );
        }
        Some(())
    }

    /// Records a run. With fail-fast, buffers it and records all runs that are next in start order.
    fn finish(&mut self, assignment: RunAssignment, run: FinishedRun) {
        let shared = self.shared;
        match &shared.fail_fast {
            None => _ = self.record(run),
            Some(buffer) => buffer.finish(assignment.ticket, run, |run| {
                let failed = self.record(run);
                if failed {
                    // The runs still in progress have later tickets and would be discarded anyway.
                    shared.cancel_runs();
                }
                failed
            }),
        }
    }

    fn next_assignment(&self) -> Option<RunAssignment> {
        let take = || locked(&self.shared.queue).take();
        let (ticket, (job, seed)) = self.worker.next_run(|| match &self.shared.fail_fast {
            None => Some((0, take()?)),
            // Block only if this thread has no run in progress: the window may be waiting for one.
            Some(buffer) => buffer.start(self.interleaved.any_running().is_none(), take),
        })?;
        Some(RunAssignment { ticket, job, seed })
    }

    /// Starts an interleaved run.
    fn start_interleaved(&mut self, assignment: RunAssignment) {
        let (RunAssignment { job, seed, .. }, settings) = (assignment, self.shared.options.settings);
        let batch = self.shared.jobs[job].batch();
        let (plan, exemptions) = (batch.plan(seed), batch.scenario.exemptions().clone());
        let run = move |runner: &mut dyn Runner| {
            runner.exempt(&exemptions);
            let result = runner.run(plan, &settings).map(|verdict| (verdict, None));
            FinishedRun::new(job, seed, result, runner)
        };
        self.interleaved.start(assignment, || self.worker.new_runner(&batch), run);
    }

    /// Returns a seed's interleaved result, or runs the seed alone if there is none or it is selected
    /// for a determinism check. Returns `None` if the run was cancelled.
    fn complete(
        &mut self,
        RunAssignment { job, seed, .. }: RunAssignment,
        interleaved_run: Option<FinishedRun>,
    ) -> Option<FinishedRun> {
        if self.worker.is_cancelled() {
            return None;
        }
        let must_repeat = is_determinism_checked(&self.shared.jobs[job].batch(), seed);
        if !must_repeat && interleaved_run.is_some() {
            return interleaved_run;
        }
        // Without an interleaved digest to compare with, a determinism check needs two solo runs.
        let Some(interleaved_digest) = interleaved_run.as_ref().and_then(FinishedRun::digest) else {
            return self.run_alone(job, seed, must_repeat);
        };
        let solo_run = self.run_alone(job, seed, false)?;
        let Some(solo_digest) = solo_run.digest().filter(|solo_digest| *solo_digest != interleaved_digest)
        else {
            return Some(solo_run);
        };
        // Runs that interfere are reported as nondeterministic. Two solo runs may also locate the step.
        let mut repeated_run = self.run_alone(job, seed, true)?;
        if let Ok((_, difference)) = &mut repeated_run.result {
            difference.get_or_insert(Difference {
                seed,
                step: None,
                digests: (interleaved_digest, solo_digest),
            });
        }
        Some(repeated_run)
    }

    /// Runs a seed alone. Returns `None` if the run was cancelled.
    fn run_alone(&mut self, job: usize, seed: u64, twice: bool) -> Option<FinishedRun> {
        let shared = self.shared;
        let batch = shared.jobs[job].batch();
        // The count is part of the heartbeat, which tells the watchdog that the thread is not stuck.
        self.runs_started += 1;
        let run = self.with_status(job, seed, |thread| {
            shared.listener.begins(thread.index, &shared.jobs[job], seed);
            thread.worker.run(job, &batch, seed, twice)
        });
        (!self.worker.is_cancelled()).then_some(run)
    }

    /// Publishes the current seed to the caller's watchdog while `work` runs.
    fn with_status<T>(&mut self, job: usize, seed: u64, work: impl FnOnce(&mut Self) -> T) -> T {
        *locked(&self.state.current_run) = Some((self.runs_started, job, seed));
        let result = work(self);
        *locked(&self.state.current_run) = None;
        result
    }
}

impl Drop for FuzzThread<'_> {
    fn drop(&mut self) {
        // This thread's tickets will never finish, so release the threads that wait for them.
        if let Some(buffer) = &self.shared.fail_fast
            && (self.worker.is_cancelled() || std::thread::panicking())
        {
            buffer.close();
        }
        self.shared.on_thread_exit();
    }
}

/// Returns true if this run is done twice: the first run of each scenario, and one in a hundred others, selected by
/// seed.
fn is_determinism_checked(batch: &Batch<'_>, seed: u64) -> bool {
    seed == batch.seeds.first() || mix(seed, SAMPLING_SALT).is_multiple_of(DETERMINISM_CHECK_INTERVAL)
}

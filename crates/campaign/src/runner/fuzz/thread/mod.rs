//! One worker thread of a fuzzing campaign. It takes seeds from the shared queue and runs them, either
//! one at a time or interleaved.

mod recording;

use crate::determinism::Difference;
use crate::jobs::interleaved::{AbortedRuns, InterleavedRuns};
use crate::runner::finished::FinishedRun;
use crate::runner::fuzz::fail_fast::FailFastBuffer;
use crate::runner::fuzz::repeats::{LateRepeat, Repetition};
use crate::runner::fuzz::shared::{SharedState, ThreadState};
use crate::runner::worker::{Repeats, Worker, lock_ignoring_poison};
use crate::seed::upgrade_controls::needs_controls;
use crate::seed::{Keep, PreparedSeed, SeedRequest, SeedRun};
use std::sync::Arc;
use whitewater_sim::run::Runner;

/// Runs seeds until none is left or the campaign is stopped.
pub(super) fn run_worker(thread_index: usize, shared: &SharedState) {
    let thread_state = &shared.thread_states[thread_index];
    let worker = Worker::new(shared.options.settings, Arc::clone(&thread_state.monitor), &shared.is_stopped);
    let interleaved_runs = new_interleaved_runs(shared);
    let mut thread = FuzzThread {
        thread_index,
        shared,
        thread_state,
        worker,
        interleaved_runs,
        runs_started: 0,
        completed_count: 0,
    };
    // Restore every failure group of the interrupted campaign, even if this campaign is stopped
    // meanwhile, because the runs in those groups already count as finished.
    let next_resumed_group = || lock_ignoring_poison(&shared.groups_to_restore).pop();
    while let Some((job_index, group)) = next_resumed_group() {
        thread.restore_failure_group(job_index, group);
    }
    while thread.run_next_seed(FuzzThread::claim_new_seed).is_some() {}
    // A cancelled thread has runs in progress, and after a first failure no repetition would count.
    if thread.worker.is_cancelled()
        || shared.fail_fast_buffer.as_ref().is_some_and(FailFastBuffer::is_stopping)
    {
        return;
    }
    // Some nondeterminism shows only between processes, such as an order that depends on the seed of a hash function.
    thread.interleaved_runs.use_new_process();
    while thread.run_next_seed(FuzzThread::claim_late_repeat).is_some() {}
}

/// Creates a thread's set of interleaved runs. Interleaving is enabled only if all jobs use the same
/// system and that system supports it. A thread runs at most its equal share of the seeds at once, so
/// that a short campaign still uses all threads.
fn new_interleaved_runs(shared: &SharedState) -> InterleavedRuns<ClaimedSeed, FinishedRun> {
    let mut interleavers = shared.jobs.iter().map(|job| (job.runner)().interleaver());
    let first_interleaver = interleavers.next().flatten();
    let interleaver_in_common = first_interleaver.filter(|first_interleaver| {
        interleavers
            .all(|interleaver| interleaver.is_some_and(|other| std::ptr::addr_eq(other, *first_interleaver)))
    });
    let runs_per_thread =
        lock_ignoring_poison(&shared.seed_queue).total().div_ceil(shared.thread_states.len() as u128);
    InterleavedRuns::new(interleaver_in_common, usize::try_from(runs_per_thread).unwrap_or(usize::MAX))
}

/// The job and seed of a run that a worker thread has taken from the queue.
#[derive(Clone, Copy)]
struct ClaimedSeed {
    job_index: usize,
    seed: u64,
    purpose: Purpose,
}

#[derive(Clone, Copy)]
enum Purpose {
    /// The number is the run's position in start order, and matters only with fail-fast.
    FirstRun {
        sequence_number: u64,
    },
    Repeat {
        first_digest: Option<u64>,
    },
}

struct FuzzThread<'a> {
    thread_index: usize,
    shared: &'a SharedState,
    thread_state: &'a ThreadState,
    worker: Worker<'a>,
    interleaved_runs: InterleavedRuns<ClaimedSeed, FinishedRun>,
    runs_started: u64,
    completed_count: usize,
}

impl FuzzThread<'_> {
    /// Completes and records one run. Returns `None` if none is left or the run was cancelled.
    fn run_next_seed(&mut self, claim_seed: fn(&Self) -> Option<ClaimedSeed>) -> Option<()> {
        // Start as many interleaved runs as possible before waiting, so that they overlap.
        while self.interleaved_runs.can_start_run()
            && self.may_overlap_another_run()
            && let Some(claimed_seed) = claim_seed(self)
        {
            self.start_interleaved(claimed_seed);
        }
        let (claimed_seed, interleaved_run) = match self.interleaved_runs.any_running_id().copied() {
            // No interleaved run is in progress, so `run_or_verify_seed` runs the next seed on its own.
            None => (claim_seed(self)?, None),
            Some(ClaimedSeed { job_index, seed, .. }) => {
                self.shared.listener.begins(self.thread_index, &self.shared.jobs[job_index], seed);
                match self.with_seed_monitored(job_index, seed, |thread| {
                    thread.interleaved_runs.wait_for_next_result()
                })? {
                    Ok((claimed_seed, run)) => (claimed_seed, Some(run)),
                    Err(aborted_runs) => return self.rerun_aborted(aborted_runs),
                }
            }
        };
        let run = self.run_or_verify_seed(claimed_seed, interleaved_run)?;
        self.submit_run(claimed_seed, run);
        self.completed_count += 1;
        Some(())
    }

    /// With fail-fast, a failure discards the runs beside it, which may be as slow as it is. So a thread starts with
    /// few, and adds one for each run that it completes.
    fn may_overlap_another_run(&self) -> bool {
        self.shared.fail_fast_buffer.is_none()
            || self.interleaved_runs.running_count() <= self.completed_count + 1
    }

    /// Reruns, one at a time, the interleaved runs that were aborted when the system's process failed.
    ///
    /// If no rerun reproduces the process failure, the failure still counts: the run that hit it keeps its
    /// original result and is reported as nondeterministic.
    fn rerun_aborted(
        &mut self,
        AbortedRuns { run_ids: mut claimed_seeds, results }: AbortedRuns<ClaimedSeed, FinishedRun>,
    ) -> Option<()> {
        let mut failed_run = results.into_iter().find(FinishedRun::has_panicked);
        let is_run_of_seed = |claimed_seed: &ClaimedSeed, run: &FinishedRun| {
            (run.job_index, run.seed) == (claimed_seed.job_index, claimed_seed.seed)
        };
        // Rerun last the run during which the system's process failed. By then it is known whether one
        // of the other aborted runs reproduces that failure.
        claimed_seeds.sort_by_key(|claimed_seed| {
            failed_run.as_ref().is_some_and(|run| is_run_of_seed(claimed_seed, run))
        });
        for claimed_seed in claimed_seeds {
            let standalone_run = self.run_or_verify_seed(claimed_seed, None)?;
            // If this rerun makes the system's process fail too, report this reproducible failure and
            // discard the one that occurred while runs were interleaved.
            failed_run.take_if(|_| standalone_run.has_panicked());
            self.submit_run(
                claimed_seed,
                failed_run.take_if(|run| is_run_of_seed(&claimed_seed, run)).unwrap_or(standalone_run),
            );
        }
        Some(())
    }

    /// Adds a finished run to the results. With fail-fast, the run is buffered until all runs that
    /// started earlier have been added.
    fn submit_run(&mut self, claimed_seed: ClaimedSeed, run: FinishedRun) {
        let shared = self.shared;
        let sequence_number = match claimed_seed.purpose {
            Purpose::FirstRun { sequence_number } => sequence_number,
            Purpose::Repeat { first_digest } => return self.add_late_repeat(&run, first_digest),
        };
        let Some(fail_fast_buffer) = &shared.fail_fast_buffer else {
            self.add_run_to_results(run);
            return;
        };
        if run.has_failed() {
            fail_fast_buffer.expect_failure();
        }
        fail_fast_buffer.finish_run(sequence_number, run, |run| {
            let has_failed = self.add_run_to_results(run);
            if has_failed {
                // The runs still in progress started after the failed run, so their results
                // would be discarded anyway.
                shared.cancel_runs();
            }
            has_failed
        });
    }

    fn claim_new_seed(&self) -> Option<ClaimedSeed> {
        let take_seed = || {
            lock_ignoring_poison(&self.shared.open_runs)
                .start(|| lock_ignoring_poison(&self.shared.seed_queue).take())
        };
        let (sequence_number, (job_index, seed)) =
            self.worker.next_run(|| match &self.shared.fail_fast_buffer {
                None => Some((0, take_seed()?)),
                // Block only if this thread has no run in progress. Otherwise the buffer could be waiting
                // for one of this thread's runs, which would deadlock.
                Some(fail_fast_buffer) => {
                    fail_fast_buffer.start_run(self.interleaved_runs.any_running_id().is_none(), take_seed)
                }
            })?;
        Some(ClaimedSeed { job_index, seed, purpose: Purpose::FirstRun { sequence_number } })
    }

    fn claim_late_repeat(&self) -> Option<ClaimedSeed> {
        let LateRepeat { job_index, first_digest } =
            self.worker.next_run(|| lock_ignoring_poison(&self.shared.late_repeats).waiting.pop())?;
        let seed = self.shared.jobs[job_index].seeds.first();
        Some(ClaimedSeed { job_index, seed, purpose: Purpose::Repeat { first_digest } })
    }

    fn add_late_repeat(&mut self, run: &FinishedRun, first_digest: Option<u64>) {
        // A seed that the system rejects has not run before either.
        let Ok((_, mut difference)) = run.result else { return };
        if let Some(digests) = first_digest.zip(run.digest()).filter(|(first, second)| first != second) {
            let Some(located) = self.locate_difference(run.job_index, run.seed, digests) else { return };
            difference = located.result.ok().and_then(|(_, difference)| difference);
        }
        lock_ignoring_poison(&self.shared.late_repeats).finished.push((run.job_index, difference));
    }

    /// Starts an interleaved run.
    fn start_interleaved(&mut self, claimed_seed: ClaimedSeed) {
        let (ClaimedSeed { job_index, seed, .. }, settings) = (claimed_seed, self.shared.options.settings);
        let batch = self.shared.jobs[job_index].batch();
        let prepared_seed = PreparedSeed::new(&batch, seed);
        let execute_run = move |runner: &mut dyn Runner| match prepared_seed
            .run(runner, SeedRequest::new(settings, Keep::Verdict))
            .map(SeedRun::into_verdict)
        {
            Ok(verdict) => FinishedRun::new(job_index, verdict),
            Err(reason) => FinishedRun::rejected(job_index, seed, reason),
        };
        self.interleaved_runs.start(claimed_seed, || self.worker.new_runner(&batch), execute_run);
    }

    /// Returns the result to record for a seed. That is `interleaved_run`, unless it is `None`, it needs control runs, or the seed
    /// is sampled for a determinism check; in those cases the seed is run without interleaving. Returns
    /// `None` if the run was cancelled.
    fn run_or_verify_seed(
        &mut self,
        ClaimedSeed { job_index, seed, purpose }: ClaimedSeed,
        interleaved_run: Option<FinishedRun>,
    ) -> Option<FinishedRun> {
        if self.worker.is_cancelled() {
            return None;
        }
        let batch = self.shared.jobs[job_index].batch();
        let needs_determinism_check = match purpose {
            Purpose::FirstRun { .. } => {
                Repetition::of(&self.shared.jobs[job_index], seed) == Repetition::AtOnce
            }
            Purpose::Repeat { first_digest } => first_digest.is_none(),
        };
        let is_final = |run: &FinishedRun| {
            !run.result
                .as_ref()
                .is_ok_and(|(verdict, _)| needs_controls(verdict, batch.scenario.exemptions()))
        };
        if !needs_determinism_check && interleaved_run.as_ref().is_some_and(is_final) {
            return interleaved_run;
        }
        // If there is no digest from an interleaved run to compare with, a determinism check has to run
        // the seed twice.
        let Some(interleaved_digest) = interleaved_run.as_ref().and_then(FinishedRun::digest) else {
            return self.run_without_interleaving(job_index, seed, needs_determinism_check);
        };
        let standalone_run = self.run_without_interleaving(job_index, seed, false)?;
        let Some(standalone_digest) =
            standalone_run.digest().filter(|standalone_digest| *standalone_digest != interleaved_digest)
        else {
            return Some(standalone_run);
        };
        self.locate_difference(job_index, seed, (interleaved_digest, standalone_digest))
    }

    /// Runs a seed that gave two different digests twice more, because comparing those runs may locate the diverging step.
    /// The result is nondeterministic even if they agree. Returns `None` if the run was cancelled.
    fn locate_difference(&mut self, job_index: usize, seed: u64, digests: (u64, u64)) -> Option<FinishedRun> {
        let mut repeated_run = self.run_without_interleaving(job_index, seed, true)?;
        if let Ok((_, difference)) = &mut repeated_run.result {
            difference.get_or_insert(Difference { seed, step: None, digests });
        }
        Some(repeated_run)
    }

    /// Runs a seed without interleaving. Returns `None` if the run was cancelled.
    fn run_without_interleaving(
        &mut self,
        job_index: usize,
        seed: u64,
        run_twice: bool,
    ) -> Option<FinishedRun> {
        let shared = self.shared;
        let batch = shared.jobs[job_index].batch();
        // The caller's watchdog reads this counter to see that the thread is not stuck.
        self.runs_started += 1;
        let run = self.with_seed_monitored(job_index, seed, |thread| {
            shared.listener.begins(thread.thread_index, &shared.jobs[job_index], seed);
            thread.worker.run(job_index, &batch, seed, if run_twice { Repeats::Once } else { Repeats::None })
        });
        (!self.worker.is_cancelled()).then_some(run)
    }

    /// Calls `action` while publishing the current seed, so that the watchdog thread can name the seed
    /// if the run hangs.
    fn with_seed_monitored<T>(
        &mut self,
        job_index: usize,
        seed: u64,
        action: impl FnOnce(&mut Self) -> T,
    ) -> T {
        *lock_ignoring_poison(&self.thread_state.current_run) = Some((self.runs_started, job_index, seed));
        let result = action(self);
        *lock_ignoring_poison(&self.thread_state.current_run) = None;
        result
    }
}

impl Drop for FuzzThread<'_> {
    fn drop(&mut self) {
        // The runs that this thread started will never finish, so close the fail-fast buffer to wake the
        // threads that wait for those runs.
        if let Some(fail_fast_buffer) = &self.shared.fail_fast_buffer
            && (self.worker.is_cancelled() || std::thread::panicking())
        {
            fail_fast_buffer.close();
        }
        self.shared.on_thread_exit();
    }
}

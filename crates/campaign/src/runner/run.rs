//! Runs a fixed set of seeds on many threads. Each thread takes the next run until none is left.
//!
//! The threads share the scheduler, and send their results over a channel to the caller of [`run()`].

use crate::determinism::Difference;
use crate::jobs::batch::Batch;
use crate::jobs::schedule::SeedQueue;
use crate::jobs::seeds::SeedRange;
use crate::jobs::shard::Shard;
use crate::runner::exemptions::{CauseCounts, CauseLog};
use crate::runner::finished::FinishedRun;
use crate::runner::worker::{Repeats, Worker, lock_ignoring_poison};
use crate::summary::Summary;
use crate::why::run_and_explain;
use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;
use whitewater_check::types::Nanos;
use whitewater_sim::memory;
use whitewater_sim::run::{RunMonitor, Settings};
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::{EarlyEnd, Outcome, Verdict};

/// The maximum number of finished runs that can wait in the channel to the thread that aggregates them.
const MAX_PENDING_RESULTS: usize = 256;

/// How often the abort flag is polled.
const ABORT_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The options for running a fixed set of seeds. These options do not affect which failures are found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunOptions {
    /// The settings of each run.
    pub settings: Settings,
    /// Whether to check determinism by running each seed twice and comparing the runs.
    pub twice: bool,
    /// Whether to explain the reported failures, which requires rerunning them.
    pub tells_why: bool,
    /// The number of threads.
    pub threads: usize,
}

/// A progress event for the caller.
#[derive(Debug)]
pub enum RunEvent<'a> {
    /// A run has ended.
    Run {
        /// The number of finished runs.
        done: u128,
        /// The number of runs in total.
        total: u128,
        /// The number of runs with a violation, an unmet expectation or a determinism failure.
        failed: u64,
    },
    /// A batch is complete: all its runs, and those of all earlier batches, have ended. Holds the index
    /// of the batch and its summary.
    Leg(usize, &'a Summary),
}

/// Runs every batch and returns a summary of each. Setting `abort` ends the campaign, and the runs
/// in progress are not counted.
///
/// # Panics
///
/// If a worker thread has panicked, this function panics with the same message. Such a panic is always
/// a bug in Whitewater, because panics of the system under test are caught.
pub fn run(
    batches: &[Batch<'_>],
    options: &RunOptions,
    abort: &AtomicBool,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Vec<Summary> {
    run_with_progress(batches, options, abort, on_event, &mut |_, _| {}).0
}

/// Like [`run()`], and also counts the causes of the failures, including known ones.
/// While no run ends, `on_wait` is called ten times per second with the virtual time and the
/// `run_for` of the run that has the most time left.
pub fn run_with_progress(
    batches: &[Batch<'_>],
    options: &RunOptions,
    abort: &AtomicBool,
    on_event: &mut dyn FnMut(RunEvent<'_>),
    on_wait: &mut dyn FnMut(Nanos, Nanos),
) -> (Vec<Summary>, CauseCounts) {
    run_batches(batches, options, abort, on_event, RunOrder::ByBatch, on_wait)
}

/// Like [`run_with_progress`], but runs one seed of each batch in turn. After an abort, all batches have the results of
/// equally many seeds, from their first one on. `on_verdict` sees each counted run with the index of its batch.
pub fn run_in_rounds(
    batches: &[Batch<'_>],
    options: &RunOptions,
    abort: &AtomicBool,
    on_event: &mut dyn FnMut(RunEvent<'_>),
    on_verdict: &mut dyn FnMut(usize, &Verdict),
    on_wait: &mut dyn FnMut(Nanos, Nanos),
) -> (Vec<Summary>, CauseCounts) {
    run_batches(batches, options, abort, on_event, RunOrder::InRounds(on_verdict), on_wait)
}

/// The order in which seeds run, and are counted.
enum RunOrder<'a> {
    /// One batch after another, so that results can be printed early.
    ByBatch,
    /// One seed of each batch in turn. Only whole rounds count, and the callback sees their runs.
    InRounds(&'a mut dyn FnMut(usize, &Verdict)),
}

fn run_batches(
    batches: &[Batch<'_>],
    options: &RunOptions,
    abort: &AtomicBool,
    on_event: &mut dyn FnMut(RunEvent<'_>),
    order: RunOrder<'_>,
    on_wait: &mut dyn FnMut(Nanos, Nanos),
) -> (Vec<Summary>, CauseCounts) {
    let cause_log = CauseLog::default();
    let seed_queue = Mutex::new(SeedQueue::new(batches.iter().map(|batch| (batch.seeds, 1)), Shard::WHOLE));
    let take =
        if matches!(order, RunOrder::ByBatch) { SeedQueue::take_in_scenario_order } else { SeedQueue::take };
    let next_seed = || take(&mut lock_ignoring_poison(&seed_queue));
    let (result_sender, result_receiver) = sync_channel(MAX_PENDING_RESULTS);
    thread::scope(|scope| {
        let monitors: Vec<Arc<RunMonitor>> = (0..options.threads.max(1)).map(|_| Arc::default()).collect();
        let spawn_worker = |monitor: &Arc<RunMonitor>| {
            let (next_seed, result_sender, monitor) =
                (&next_seed, result_sender.clone(), Arc::clone(monitor));
            scope.spawn(move || {
                let worker = Worker::new(options.settings, monitor, abort);
                run_worker(worker, batches, next_seed, options, &result_sender)
            })
        };
        let workers: Vec<_> = monitors.iter().map(spawn_worker).collect();
        // Drop the original sender, so that the channel disconnects when the last worker exits.
        drop(result_sender);
        let finished_runs = ResultStream { receiver: result_receiver, abort, monitors: &monitors, on_wait };
        let summaries = match order {
            RunOrder::ByBatch => collect_summaries(batches, options, finished_runs, &cause_log, on_event),
            RunOrder::InRounds(on_verdict) => {
                let counted_runs = whole_rounds(batches, finished_runs).inspect(|run| {
                    if let Ok((verdict, _)) = &run.result {
                        on_verdict(run.job_index, verdict);
                    }
                });
                collect_summaries(batches, options, counted_runs, &cause_log, on_event)
            }
        };
        for worker in workers {
            worker.join().unwrap_or_else(|panic| resume_unwind(panic));
        }
        (summaries, cause_log.counts())
    })
}

/// Holds each run back until all runs of its round and of the earlier rounds have ended.
fn whole_rounds(
    batches: &[Batch<'_>],
    runs: impl Iterator<Item = FinishedRun>,
) -> impl Iterator<Item = FinishedRun> {
    let (mut waiting_runs, mut round) = (BTreeMap::<u128, Vec<FinishedRun>>::new(), 1);
    runs.flat_map(move |run| {
        let run_round = batches[run.job_index].seeds.up_to(run.seed).map_or(0, SeedRange::count);
        waiting_runs.entry(run_round).or_default().push(run);
        let round_size = |round| batches.iter().filter(|batch| batch.seeds.count() >= round).count();
        let mut counted_runs = Vec::new();
        while waiting_runs.get(&round).is_some_and(|runs| runs.len() == round_size(round)) {
            counted_runs.extend(waiting_runs.remove(&round).into_iter().flatten());
            round += 1;
        }
        counted_runs
    })
}

/// The loop of a worker thread: executes runs and sends their results until none is left.
fn run_worker(
    mut worker: Worker<'_>,
    batches: &[Batch<'_>],
    next_seed: &dyn Fn() -> Option<(usize, u64)>,
    options: &RunOptions,
    result_sender: &SyncSender<FinishedRun>,
) {
    while let Some((batch_index, seed)) = worker.next_run(next_seed) {
        let batch = &batches[batch_index];
        let keep_trace = options.settings.keep == TraceRetention::All && batch.seeds.count() == 1;
        let repeats = match options.twice {
            false => Repeats::None,
            // Starting a process can take longer than many runs.
            true if seed == batch.seeds.first() => Repeats::AlsoInNewProcess,
            true => Repeats::Once,
        };
        let mut run = worker.run(batch_index, batch, seed, repeats);
        // Discard the trace of a passing run, unless the batch has a single seed and the trace was
        // requested.
        if let Ok((verdict, _)) = &mut run.result
            && verdict.outcome() == Outcome::Held
            && !keep_trace
        {
            verdict.trace = Vec::new();
        }
        // Stop if the run was cancelled, which makes its result invalid, or if the receiver is gone.
        if worker.is_cancelled() || result_sender.send(run).is_err() {
            return;
        }
    }
}

/// Yields the workers' results as they arrive. Cancels the runs in progress when `abort` is set.
struct ResultStream<'a> {
    receiver: Receiver<FinishedRun>,
    abort: &'a AtomicBool,
    monitors: &'a [Arc<RunMonitor>],
    on_wait: &'a mut dyn FnMut(Nanos, Nanos),
}

impl Iterator for ResultStream<'_> {
    type Item = FinishedRun;

    fn next(&mut self) -> Option<FinishedRun> {
        loop {
            if self.abort.load(Ordering::Relaxed) {
                self.monitors.iter().for_each(|monitor| monitor.cancel());
            }
            match self.receiver.recv_timeout(ABORT_POLL_INTERVAL) {
                Ok(run) => return Some(run),
                Err(RecvTimeoutError::Timeout) => {
                    let times = self.monitors.iter().map(|monitor| monitor.simulated_time());
                    let slowest =
                        times.max_by_key(|&(time, run_for)| (run_for.saturating_sub(time), run_for));
                    let (time, run_for) = slowest.unwrap_or_default();
                    (self.on_wait)(time, run_for);
                }
                Err(RecvTimeoutError::Disconnected) => return None,
            }
        }
    }
}

/// Aggregates the results and reports each completed batch, in batch order.
fn collect_summaries(
    batches: &[Batch<'_>],
    options: &RunOptions,
    finished_runs: impl Iterator<Item = FinishedRun>,
    cause_log: &CauseLog,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Vec<Summary> {
    let mut summaries: Vec<Summary> = batches.iter().map(Summary::for_batch).collect();
    let total_runs = batches.iter().map(|batch| batch.seeds.count()).sum();
    let (mut finished_count, mut failed_count) = (0, 0);
    let mut remaining_runs: Vec<u128> = batches.iter().map(|batch| batch.seeds.count()).collect();
    let mut skipped_runs = vec![0; batches.len()];
    let mut next_batch_to_report = 0;
    for run in finished_runs {
        let batch_index = run.job_index;
        skipped_runs[batch_index] += u128::from(run.result.is_err());
        failed_count += u64::from(run.add_to_summary(
            &mut summaries[batch_index],
            batches[batch_index].scenario,
            cause_log,
        ));
        finished_count += 1;
        on_event(RunEvent::Run { done: finished_count, total: total_runs, failed: failed_count });
        remaining_runs[batch_index] -= 1;
        // Batches can finish out of order. Each is held back until all earlier ones are reported.
        while remaining_runs.get(next_batch_to_report) == Some(&0) {
            summaries[next_batch_to_report].skip_runs(skipped_runs[next_batch_to_report]);
            explain_failures(&batches[next_batch_to_report], options, &mut summaries[next_batch_to_report]);
            on_event(RunEvent::Leg(next_batch_to_report, &summaries[next_batch_to_report]));
            next_batch_to_report += 1;
        }
    }
    // After an abort, finalize the batches that were never completed.
    for ((batch, summary), skipped_count) in
        batches.iter().zip(&mut summaries).zip(skipped_runs).skip(next_batch_to_report)
    {
        summary.skip_runs(skipped_count);
        explain_failures(batch, options, summary);
    }
    summaries
}

/// Reruns the failures that the summary reports, to get their traces and explanations. If a rerun
/// differs from the original run, the summary records a determinism failure.
fn explain_failures(batch: &Batch<'_>, options: &RunOptions, summary: &mut Summary) {
    if !options.tells_why {
        return;
    }
    let mut determinism_failures = Vec::new();
    for failed_run in [&mut summary.violation, &mut summary.missed].into_iter().flatten() {
        // An explanation would look for the cause in the system, which has done nothing wrong.
        let has_reached_limit = failed_run.early_end().is_some_and(EarlyEnd::is_limit);
        if has_reached_limit && failed_run.failures().next().is_none() {
            continue;
        }
        let Ok((rerun, explanation)) = run_and_explain(batch, failed_run.seed, &options.settings) else {
            continue;
        };
        // Use the explanation only if the rerun reproduced the original run exactly.
        if rerun.digest == failed_run.digest {
            failed_run.trace = rerun.trace;
            _ = summary.explanations.insert(failed_run.seed, explanation);
        } else if !memory::ran_out_of_memory(failed_run) {
            let digests = (failed_run.digest, rerun.digest);
            determinism_failures.push(Difference { seed: failed_run.seed, step: None, digests });
        }
    }
    determinism_failures.into_iter().for_each(|difference| summary.add_difference(difference));
}

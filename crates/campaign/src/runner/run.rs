//! Runs a fixed set of seeds on many threads. Each thread takes the next run until none is left.
//!
//! The threads share the scheduler, and send their results over a channel to the caller of [`run()`].

use crate::jobs::batch::Batch;
use crate::jobs::schedule::SeedQueue;
use crate::jobs::shard::Shard;
use crate::runner::determinism::Difference;
use crate::runner::exemptions::{CauseCounts, CauseLog};
use crate::runner::finished::FinishedRun;
use crate::runner::summary::Summary;
use crate::runner::worker::{Worker, lock_ignoring_poison};
use crate::why::{Explanation, Line, run_and_explain};
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread;
use std::time::Duration;
use whitewater_check::types::{At, Nanos, NodeId};
use whitewater_sim::internal::{EarlyEnd, RunDetails, memory};
use whitewater_sim::run::{RunMonitor, Settings};
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::{Outcome, Verdict};

#[doc(hidden)]
pub use crate::compat::run::*;

/// The maximum number of events in a failing run that is explained automatically. Explaining a run
/// of this size takes a few seconds and a gigabyte of memory.
const MAX_EVENTS_FOR_EXPLANATION: u64 = 4_000_000;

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
    run_with_causes(batches, options, abort, on_event).0
}

/// Like [`run()`], and also counts the causes of the failures, including known ones.
///
/// # Panics
///
/// If a worker thread has panicked, this function panics with the same message.
pub fn run_with_causes(
    batches: &[Batch<'_>],
    options: &RunOptions,
    abort: &AtomicBool,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> (Vec<Summary>, CauseCounts) {
    run_batches(batches, options, abort, on_event, &mut |_, _| {}, &mut |_, _| {}, None)
}

pub(crate) fn run_batches(
    batches: &[Batch<'_>],
    options: &RunOptions,
    abort: &AtomicBool,
    on_event: &mut dyn FnMut(RunEvent<'_>),
    on_verdict: &mut dyn FnMut(usize, &Verdict),
    on_wait: &mut dyn FnMut(Nanos, Nanos),
    outline: Option<&OnceLock<RunDetails>>,
) -> (Vec<Summary>, CauseCounts) {
    let cause_log = CauseLog::default();
    let seed_queue = Mutex::new(SeedQueue::new(batches.iter().map(|batch| batch.seeds), Shard::WHOLE));
    let (result_sender, result_receiver) = sync_channel(MAX_PENDING_RESULTS);
    thread::scope(|scope| {
        let monitors: Vec<Arc<RunMonitor>> = (0..options.threads.max(1)).map(|_| Arc::default()).collect();
        let spawn_worker = |monitor: &Arc<RunMonitor>| {
            let (seed_queue, result_sender, monitor) =
                (&seed_queue, result_sender.clone(), Arc::clone(monitor));
            scope.spawn(move || {
                let mut worker = Worker::new(options.settings, monitor, abort);
                worker.outline = outline;
                run_worker(worker, batches, seed_queue, options, &result_sender)
            })
        };
        let workers: Vec<_> = monitors.iter().map(spawn_worker).collect();
        // Drop the original sender, so that the channel disconnects when the last worker exits.
        drop(result_sender);
        let finished_runs = ResultStream { receiver: result_receiver, abort, monitors: &monitors, on_wait };
        let finished_runs = finished_runs.inspect(|run| {
            if let Ok((verdict, _)) = &run.result {
                on_verdict(run.job_index, verdict);
            }
        });
        let summaries = collect_summaries(batches, options, finished_runs, &cause_log, on_event);
        for worker in workers {
            worker.join().unwrap_or_else(|panic| resume_unwind(panic));
        }
        (summaries, cause_log.counts())
    })
}

/// The loop of a worker thread: executes runs and sends their results until none is left.
fn run_worker(
    mut worker: Worker<'_>,
    batches: &[Batch<'_>],
    seed_queue: &Mutex<SeedQueue>,
    options: &RunOptions,
    result_sender: &SyncSender<FinishedRun>,
) {
    while let Some((batch_index, seed)) =
        worker.next_run(|| lock_ignoring_poison(seed_queue).take_in_scenario_order())
    {
        let batch = &batches[batch_index];
        let keep_trace = options.settings.keep == TraceRetention::All && batch.seeds.count() == 1;
        let mut run = worker.run(batch_index, batch, seed, options.twice);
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

/// Reruns the failures that the summary reports, to get their full traces and explanations. If a rerun
/// differs from the original run, the summary records a determinism failure.
fn explain_failures(batch: &Batch<'_>, options: &RunOptions, summary: &mut Summary) {
    if !options.tells_why {
        return;
    }
    let mut determinism_failures = Vec::new();
    for failed_run in [&mut summary.violation, &mut summary.missed].into_iter().flatten() {
        // An explanation would look for the cause in the system, which has done nothing wrong.
        let has_reached_limit = EarlyEnd::of_run(failed_run).is_some_and(EarlyEnd::is_limit);
        if has_reached_limit && failed_run.failures().next().is_none() {
            continue;
        }
        if failed_run.events > MAX_EVENTS_FOR_EXPLANATION {
            _ = summary.stories.insert(failed_run.seed, run_too_long_notice(failed_run));
            continue;
        }
        let Ok((rerun, explanation)) = run_and_explain(batch, failed_run.seed, &options.settings) else {
            continue;
        };
        // Use the explanation only if the rerun reproduced the original run exactly.
        if rerun.digest == failed_run.digest {
            failed_run.trace = rerun.trace;
            _ = summary.stories.insert(failed_run.seed, explanation);
        } else if !memory::ran_out_of_memory(failed_run) {
            let digests = (failed_run.digest, rerun.digest);
            determinism_failures.push(Difference { seed: failed_run.seed, step: None, digests });
        }
    }
    determinism_failures.into_iter().for_each(|difference| summary.add_difference(difference));
}

/// The notice shown instead of an explanation for a run with too many events.
fn run_too_long_notice(verdict: &Verdict) -> Explanation {
    let text = format!(
        "not explained, because the run has {} events; `why` explains it, with more time and memory",
        verdict.events
    );
    let end_of_run = At { time: verdict.time, step: verdict.steps, node: NodeId(0) };
    Explanation { lines: vec![Line { at: end_of_run, text, section: "".into(), broken: false }], needs: None }
}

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
use crate::runner::worker::{Worker, locked};
use crate::why::{Explanation, Line, run_and_explain};
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;
use whitewater_check::types::{At, NodeId};
use whitewater_sim::internal::memory;
use whitewater_sim::run::{RunMonitor, Settings};
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::{Outcome, Verdict};

#[doc(hidden)]
pub use crate::compat::run::*;

/// The maximum number of events in a failing run that is explained automatically. Explaining a run
/// of this size takes a few seconds and a gigabyte of memory.
const MAX_EXPLAINED_EVENTS: u64 = 4_000_000;

/// The maximum number of finished runs queued for the collector.
const MAX_PENDING_RESULTS: usize = 256;

/// How often the abort flag is polled.
const ABORT_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The options of a campaign. They do not affect what the runs find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunOptions {
    /// The settings of each run.
    pub settings: Settings,
    /// Whether each run is done twice and compared.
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
        /// The number of runs with a violation, an unmet expectation or a difference.
        failed: u64,
    },
    /// A batch is complete: all its runs, and those of all earlier batches, have ended.
    Leg(usize, &'a Summary),
}

/// Runs every batch and returns a summary of each. Setting `abort` ends the campaign, and the runs
/// in progress are not counted.
///
/// # Panics
///
/// If a worker thread has panicked, this panics with the same message. That is always a bug in Whitewater, because a
/// panic of the system under test is caught.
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
/// As [`run()`].
pub fn run_with_causes(
    batches: &[Batch<'_>],
    options: &RunOptions,
    abort: &AtomicBool,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> (Vec<Summary>, CauseCounts) {
    let causes = CauseLog::default();
    let queue = Mutex::new(SeedQueue::new(batches.iter().map(|batch| batch.seeds), Shard::WHOLE));
    let (sender, results) = sync_channel(MAX_PENDING_RESULTS);
    thread::scope(|scope| {
        let monitors: Vec<Arc<RunMonitor>> = (0..options.threads.max(1)).map(|_| Arc::default()).collect();
        let spawn = |monitor: &Arc<RunMonitor>| {
            let (queue, sender, monitor) = (&queue, sender.clone(), Arc::clone(monitor));
            scope.spawn(move || {
                run_worker(Worker::new(options.settings, monitor, abort), batches, queue, options, &sender)
            })
        };
        let workers: Vec<_> = monitors.iter().map(spawn).collect();
        // Without this, the channel would not disconnect when the last worker exits.
        drop(sender);
        let results = ResultStream { receiver: results, abort, monitors: &monitors };
        let summaries = collect(batches, options, results, &causes, on_event);
        for worker in workers {
            worker.join().unwrap_or_else(|panic| resume_unwind(panic));
        }
        (summaries, causes.counts())
    })
}

/// The loop of a worker thread: executes runs and sends their results until none is left.
fn run_worker(
    mut worker: Worker<'_>,
    batches: &[Batch<'_>],
    queue: &Mutex<SeedQueue>,
    options: &RunOptions,
    sender: &SyncSender<FinishedRun>,
) {
    while let Some((index, seed)) = worker.next_run(|| locked(queue).take_sequentially()) {
        let batch = &batches[index];
        let keep_trace = options.settings.keep == Keep::All && batch.seeds.count() == 1;
        let mut run = worker.run(index, batch, seed, options.twice);
        // The trace of a passing run is only shown if it is the only run.
        if let Ok((verdict, _)) = &mut run.result
            && verdict.outcome() == Outcome::Held
            && !keep_trace
        {
            verdict.trace = Vec::new();
        }
        // A cancelled run has no valid result, and a failed send means that the collector is gone.
        if worker.is_cancelled() || sender.send(run).is_err() {
            return;
        }
    }
}

/// Yields the workers' results as they arrive. Cancels the runs in progress when `abort` is set.
struct ResultStream<'a> {
    receiver: Receiver<FinishedRun>,
    abort: &'a AtomicBool,
    monitors: &'a [Arc<RunMonitor>],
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
                // The timeout only serves to poll `abort` while all runs are still in progress.
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return None,
            }
        }
    }
}

/// Aggregates the results and reports each completed batch, in batch order.
fn collect(
    batches: &[Batch<'_>],
    options: &RunOptions,
    results: ResultStream<'_>,
    cause_log: &CauseLog,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Vec<Summary> {
    let mut summaries: Vec<Summary> = batches.iter().map(Summary::for_batch).collect();
    let total = batches.iter().map(|batch| batch.seeds.count()).sum();
    let (mut done, mut failed) = (0, 0);
    let mut remaining: Vec<u128> = batches.iter().map(|batch| batch.seeds.count()).collect();
    let mut skipped = vec![0; batches.len()];
    let mut reported = 0;
    for run in results {
        let batch = run.job;
        skipped[batch] += u128::from(run.result.is_err());
        failed += u64::from(run.add_to(&mut summaries[batch], batches[batch].scenario, cause_log));
        done += 1;
        on_event(RunEvent::Run { done, total, failed });
        remaining[batch] -= 1;
        // Batches can finish out of order. Each is held back until all earlier ones are reported.
        while remaining.get(reported) == Some(&0) {
            summaries[reported].skip_runs(skipped[reported]);
            explain_failures(&batches[reported], options, &mut summaries[reported]);
            on_event(RunEvent::Leg(reported, &summaries[reported]));
            reported += 1;
        }
    }
    // After an abort, finalize the batches that were never completed.
    for ((batch, summary), skipped) in batches.iter().zip(&mut summaries).zip(skipped).skip(reported) {
        summary.skip_runs(skipped);
        explain_failures(batch, options, summary);
    }
    summaries
}

/// Reruns the reported failures to get their full traces and explanations. If a rerun differs from
/// the original run, the summary records the difference.
fn explain_failures(batch: &Batch<'_>, options: &RunOptions, summary: &mut Summary) {
    if !options.tells_why {
        return;
    }
    let mut differences = Vec::new();
    for failure in [&mut summary.violation, &mut summary.missed].into_iter().flatten() {
        if failure.events > MAX_EXPLAINED_EVENTS {
            _ = summary.stories.insert(failure.seed, too_long_notice(failure));
            continue;
        }
        let Ok((rerun, explanation)) = run_and_explain(batch, failure.seed, &options.settings) else {
            continue;
        };
        // The explanation describes the reported failure only if the rerun is the same run.
        if rerun.digest == failure.digest {
            failure.trace = rerun.trace;
            _ = summary.stories.insert(failure.seed, explanation);
        } else if !memory::ran_out_of_memory(failure) {
            let digests = (failure.digest, rerun.digest);
            differences.push(Difference { seed: failure.seed, step: None, digests });
        }
    }
    differences.into_iter().for_each(|difference| summary.add_difference(difference));
}

/// The notice shown instead of an explanation for a run with too many events.
fn too_long_notice(verdict: &Verdict) -> Explanation {
    let text = format!(
        "not explained, because the run has {} events; `why` explains it, with more time and memory",
        verdict.events
    );
    let at = At { time: verdict.time, step: verdict.steps, node: NodeId(0) };
    Explanation { lines: vec![Line { at, text, section: "".into(), broken: false }], needs: None }
}

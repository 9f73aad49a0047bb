//! Runs a fixed set of seeds on many threads. Each thread takes the next run until none is left.
//!
//! The threads share the scheduler, and send their results over a channel to the caller of [`run()`].

use crate::jobs::batch::Batch;
use crate::jobs::schedule::Turns;
use crate::jobs::shard::Shard;
use crate::runner::determinism::Difference;
use crate::runner::exemptions::{CauseCounts, CauseLog};
use crate::runner::finished::Finished;
use crate::runner::summary::Summary;
use crate::runner::worker::{Worker, locked};
use crate::why::{Line, Story, filmed};
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;
use whitewater_check::types::{At, NodeId};
use whitewater_sim::internal::memory;
use whitewater_sim::run::{Pulse, Settings};
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::{Outcome, Verdict};

/// The largest number of events of a failing run that is explained without being asked for. Such a run takes some
/// seconds and a gigabyte of memory.
const FILMED: u64 = 4_000_000;

/// The largest number of finished runs that wait to be added up.
const BACKLOG: usize = 256;

/// How often the abort flag is polled.
const TICK: Duration = Duration::from_millis(100);

/// The settings of a campaign. They do not change what the runs find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct How {
    /// The settings of each run.
    pub settings: Settings,
    /// Whether each run is done twice and compared.
    pub twice: bool,
    /// Whether the failures that are shown are run once more to explain them.
    pub tells_why: bool,
    /// The number of threads.
    pub threads: usize,
}

/// A progress message to the caller.
#[derive(Debug)]
pub enum News<'a> {
    /// A run has ended.
    Run {
        /// The number of finished runs.
        done: u128,
        /// The number of runs in total.
        total: u128,
        /// The number of runs with a violation, an unmet expectation or a difference.
        failed: u64,
    },
    /// All runs of this batch, and of all batches before it, have ended.
    Leg(usize, &'a Summary),
}

/// Runs every batch and returns a summary of each. Raising `abort` ends the campaign; the runs that are under way then do
/// not count.
///
/// # Panics
///
/// If a worker thread has panicked, this panics with the same message. That is always a bug in Whitewater, because a
/// panic of the system under test is caught.
pub fn run(
    batches: &[Batch<'_>],
    how: &How,
    abort: &AtomicBool,
    watch: &mut dyn FnMut(News<'_>),
) -> Vec<Summary> {
    run_with_causes(batches, how, abort, watch).0
}

/// Like [`run()`], and also counts the causes of the failures, including known ones.
///
/// # Panics
///
/// As [`run()`].
pub fn run_with_causes(
    batches: &[Batch<'_>],
    how: &How,
    abort: &AtomicBool,
    watch: &mut dyn FnMut(News<'_>),
) -> (Vec<Summary>, CauseCounts) {
    let causes = CauseLog::default();
    let turns = Mutex::new(Turns::new(batches.iter().map(|batch| batch.seeds), Shard::WHOLE));
    let (sender, results) = sync_channel(BACKLOG);
    thread::scope(|scope| {
        let pulses: Vec<Arc<Pulse>> = (0..how.threads.max(1)).map(|_| Arc::default()).collect();
        let spawn = |pulse: &Arc<Pulse>| {
            let (turns, sender, pulse) = (&turns, sender.clone(), Arc::clone(pulse));
            scope.spawn(move || work(Worker::new(how.settings, pulse, abort), batches, turns, how, &sender))
        };
        let workers: Vec<_> = pulses.iter().map(spawn).collect();
        drop(sender);
        let results = Results { results, abort, pulses: &pulses };
        let summaries = collect(batches, how, results, &causes, watch);
        for worker in workers {
            worker.join().unwrap_or_else(|panic| resume_unwind(panic));
        }
        (summaries, causes.counts())
    })
}

/// One thread: does runs and sends their results until no run is left.
fn work(
    mut worker: Worker<'_>,
    batches: &[Batch<'_>],
    turns: &Mutex<Turns>,
    how: &How,
    sender: &SyncSender<Finished>,
) {
    while let Some((number, seed)) = worker.next(|| locked(turns).take_sequentially()) {
        let batch = &batches[number];
        let is_shown = how.settings.keep == Keep::All && batch.seeds.count() == 1;
        let mut run = worker.run(number, batch, seed, how.twice);
        // The trace of a passing run is only shown if it is the only run.
        if let Ok((verdict, _)) = &mut run.result
            && verdict.outcome() == Outcome::Held
            && !is_shown
        {
            verdict.trace = Vec::new();
        }
        if worker.is_left() || sender.send(run).is_err() {
            return;
        }
    }
}

/// The results of the workers, as they arrive. When `abort` is raised, it also ends the runs that are under way.
struct Results<'a> {
    results: Receiver<Finished>,
    abort: &'a AtomicBool,
    pulses: &'a [Arc<Pulse>],
}

impl Iterator for Results<'_> {
    type Item = Finished;

    fn next(&mut self) -> Option<Finished> {
        loop {
            if self.abort.load(Ordering::Relaxed) {
                self.pulses.iter().for_each(|pulse| pulse.leave());
            }
            match self.results.recv_timeout(TICK) {
                Ok(done) => return Some(done),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return None,
            }
        }
    }
}

/// Adds up the results, and reports each batch in the order of the batches.
fn collect(
    batches: &[Batch<'_>],
    how: &How,
    results: Results<'_>,
    log: &CauseLog,
    watch: &mut dyn FnMut(News<'_>),
) -> Vec<Summary> {
    let mut summaries: Vec<Summary> = batches.iter().map(Summary::of_batch).collect();
    let total = batches.iter().map(|batch| batch.seeds.count()).sum();
    let (mut done, mut failed) = (0, 0);
    let mut left: Vec<u128> = batches.iter().map(|batch| batch.seeds.count()).collect();
    let mut skipped = vec![0; batches.len()];
    let mut told = 0;
    for run in results {
        let batch = run.job;
        skipped[batch] += u128::from(run.result.is_err());
        failed += u64::from(run.add_to(&mut summaries[batch], batches[batch].scenario, log));
        done += 1;
        watch(News::Run { done, total, failed });
        left[batch] -= 1;
        while left.get(told) == Some(&0) {
            summaries[told].skip_runs(skipped[told]);
            look_again(&batches[told], how, &mut summaries[told]);
            watch(News::Leg(told, &summaries[told]));
            told += 1;
        }
    }
    for ((batch, summary), skipped) in batches.iter().zip(&mut summaries).zip(skipped).skip(told) {
        summary.skip_runs(skipped);
        look_again(batch, how, summary);
    }
    summaries
}

/// Runs the failures that are shown once more, for their full traces and their explanations. If a second run differs
/// from the first, the summary records the difference.
fn look_again(batch: &Batch<'_>, how: &How, summary: &mut Summary) {
    if !how.tells_why {
        return;
    }
    let mut differences = Vec::new();
    for failure in [&mut summary.violation, &mut summary.missed].into_iter().flatten() {
        if failure.events > FILMED {
            _ = summary.stories.insert(failure.seed, too_long(failure));
            continue;
        }
        let Ok((again, story)) = filmed(batch, failure.seed, &how.settings) else { continue };
        if again.digest == failure.digest {
            failure.trace = again.trace;
            _ = summary.stories.insert(failure.seed, story);
        } else if !memory::ran_out(failure) {
            let digests = (failure.digest, again.digest);
            differences.push(Difference { seed: failure.seed, step: None, digests });
        }
    }
    differences.into_iter().for_each(|difference| summary.add_difference(difference));
}

/// The text in place of an explanation, for a run with too many events.
fn too_long(verdict: &Verdict) -> Story {
    let text = format!(
        "not explained, because the run has {} events; `why` explains it, with more time and memory",
        verdict.events
    );
    let at = At { time: verdict.time, step: verdict.steps, node: NodeId(0) };
    Story { lines: vec![Line { at, text, section: "".into(), broken: false }], needs: None }
}

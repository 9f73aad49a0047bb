//! One thread of a campaign: takes seeds and runs them, alone or interleaved.

mod recording;

use crate::jobs::batch::Batch;
use crate::jobs::interleaved::{Aborted, Interleaved};
use crate::runner::determinism::Difference;
use crate::runner::finished::Finished;
use crate::runner::fuzz::shared::{Shared, ThreadState};
use crate::runner::worker::{Worker, locked};
use std::sync::Arc;
use whitewater_scenario::chance::mix;
use whitewater_sim::run::Runner;

/// One run in this many is done twice.
const REPEATED: u64 = 100;

/// Keeps the draw that selects these runs apart from all other draws.
const SAMPLE: u64 = 0x7361_6d70_6c65;

/// Runs seeds until none is left or the campaign is stopped.
pub(super) fn work(number: usize, shared: &Shared) {
    let state = &shared.threads[number];
    let worker = Worker::new(shared.how.settings, Arc::clone(&state.pulse), &shared.stopped);
    let interleaved = interleaved(shared);
    let mut thread = Thread { number, shared, state, worker, interleaved, begun: 0 };
    // These count as done, so they are not interrupted when the campaign is stopped.
    let known = || locked(&shared.known).pop();
    while let Some((job, group)) = known() {
        thread.catch_again(job, group);
    }
    while thread.run_next_seed().is_some() {}
}

/// Interleaves runs if all jobs use the same system, and it supports that. A thread takes no more than its share of
/// the seeds at once, so that a short campaign uses all threads.
fn interleaved(shared: &Shared) -> Interleaved<Turn, Finished> {
    let mut all = shared.jobs.iter().map(|job| (job.runner)().interleaver());
    let first = all.next().flatten();
    let first = first.filter(|first| all.all(|it| it.is_some_and(|other| std::ptr::addr_eq(other, *first))));
    let share = locked(&shared.turns).total().div_ceil(shared.threads.len() as u128);
    Interleaved::new(first, usize::try_from(share).unwrap_or(usize::MAX))
}

/// A run that a thread has taken.
#[derive(Clone, Copy)]
struct Turn {
    /// Its position among all runs, if the campaign stops at its first failure.
    ticket: u64,
    job: usize,
    seed: u64,
}

struct Thread<'a> {
    number: usize,
    shared: &'a Shared,
    state: &'a ThreadState,
    worker: Worker<'a>,
    interleaved: Interleaved<Turn, Finished>,
    /// How many runs it has started.
    begun: u64,
}

impl Thread<'_> {
    /// Completes a run and records it. Returns `None` if there was none, or it was abandoned.
    fn run_next_seed(&mut self) -> Option<()> {
        while self.interleaved.has_room()
            && let Some(turn) = self.take()
        {
            self.start(turn);
        }
        let (turn, interleaved) = match self.interleaved.any().copied() {
            None => (self.take()?, None),
            Some(Turn { job, seed, .. }) => {
                self.shared.records.begins(self.number, &self.shared.jobs[job], seed);
                match self.watched(job, seed, |thread| thread.interleaved.wait())? {
                    Ok((turn, run)) => (turn, Some(run)),
                    Err(aborted) => return self.repeat_alone(aborted),
                }
            }
        };
        let run = self.complete(turn, interleaved)?;
        self.finish(turn, run);
        Some(())
    }

    /// Repeats the runs that a failed process hosted. If none of them makes it fail again, the failure still counts:
    /// one run that it ended is recorded as it was, and then shows as nondeterministic.
    fn repeat_alone(&mut self, Aborted { mut keys, witnesses }: Aborted<Turn, Finished>) -> Option<()> {
        let mut witness = witnesses.into_iter().find(Finished::has_panicked);
        let is_witness = |turn: &Turn, run: &Finished| (run.job, run.seed) == (turn.job, turn.seed);
        keys.sort_by_key(|turn| witness.as_ref().is_some_and(|run| is_witness(turn, run)));
        for turn in keys {
            let alone = self.complete(turn, None)?;
            witness.take_if(|_| alone.has_panicked());
            self.finish(turn, witness.take_if(|run| is_witness(&turn, run)).unwrap_or(alone));
        }
        Some(())
    }

    /// Records a run, or with `fail_fast` every run whose turn has come.
    fn finish(&mut self, turn: Turn, run: Finished) {
        let shared = self.shared;
        match &shared.fail_fast {
            None => _ = self.record(run),
            Some(buffer) => buffer.finish(turn.ticket, run, |run| {
                let failed = self.record(run);
                if failed {
                    shared.abandon_runs();
                }
                failed
            }),
        }
    }

    fn take(&self) -> Option<Turn> {
        let take = || locked(&self.shared.turns).take();
        let (ticket, (job, seed)) = self.worker.next(|| match &self.shared.fail_fast {
            None => Some((0, take()?)),
            Some(buffer) => buffer.start(self.interleaved.any().is_none(), take),
        })?;
        Some(Turn { ticket, job, seed })
    }

    /// Starts an interleaved run.
    fn start(&mut self, turn: Turn) {
        let (Turn { job, seed, .. }, settings) = (turn, self.shared.how.settings);
        let batch = self.shared.jobs[job].batch();
        let (plan, exemptions) = (batch.plan(seed), batch.scenario.exemptions().clone());
        let run = move |runner: &mut dyn Runner| {
            runner.exempt(&exemptions);
            let result = runner.run(plan, &settings).map(|verdict| (verdict, None));
            Finished::new(job, seed, result, runner)
        };
        self.interleaved.start(turn, || self.worker.new_runner(&batch), run);
    }

    /// Returns the `interleaved` run of a seed, or runs it alone. Returns `None` if the run was abandoned.
    fn complete(&mut self, Turn { job, seed, .. }: Turn, interleaved: Option<Finished>) -> Option<Finished> {
        if self.worker.is_left() {
            return None;
        }
        let is_repeated = is_repeated(&self.shared.jobs[job].batch(), seed);
        if !is_repeated && interleaved.is_some() {
            return interleaved;
        }
        let Some(first) = interleaved.as_ref().and_then(Finished::digest) else {
            return self.run(job, seed, is_repeated);
        };
        let alone = self.run(job, seed, false)?;
        let Some(second) = alone.digest().filter(|second| *second != first) else { return Some(alone) };
        // Runs that affect each other show up as nondeterminism. Two runs alone may show the step, too.
        let mut twice = self.run(job, seed, true)?;
        if let Ok((_, difference)) = &mut twice.result {
            difference.get_or_insert(Difference { seed, step: None, digests: (first, second) });
        }
        Some(twice)
    }

    /// Runs a seed alone. Returns `None` if the run was abandoned.
    fn run(&mut self, job: usize, seed: u64, twice: bool) -> Option<Finished> {
        let shared = self.shared;
        let batch = shared.jobs[job].batch();
        self.begun += 1;
        let run = self.watched(job, seed, |thread| {
            shared.records.begins(thread.number, &shared.jobs[job], seed);
            thread.worker.run(job, &batch, seed, twice)
        });
        (!self.worker.is_left()).then_some(run)
    }

    /// Shows the caller's watchdog which seed `work` is running.
    fn watched<T>(&mut self, job: usize, seed: u64, work: impl FnOnce(&mut Self) -> T) -> T {
        *locked(&self.state.post) = Some((self.begun, job, seed));
        let result = work(self);
        *locked(&self.state.post) = None;
        result
    }
}

impl Drop for Thread<'_> {
    fn drop(&mut self) {
        if let Some(buffer) = &self.shared.fail_fast
            && (self.worker.is_left() || std::thread::panicking())
        {
            buffer.close();
        }
        self.shared.thread_ends();
    }
}

/// Returns true if this run is done twice: the first run of each scenario, and one in a hundred others, selected by
/// seed.
fn is_repeated(batch: &Batch<'_>, seed: u64) -> bool {
    seed == batch.seeds.first() || mix(seed, SAMPLE).is_multiple_of(REPEATED)
}

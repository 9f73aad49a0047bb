//! Runs several seeds at once, for a system that waits less that way.
//!
//! This is only a shortcut. A seed without a result here is run alone, and so is every seed after a failure of the
//! system's process, whose message then belongs to one run.

use crate::jobs::batch::Batch;
use crate::runner::fuzz::shared::Finished;
use crate::runner::worker::Worker;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use whitewater_sim::interleave::{Interleaver, Task};
use whitewater_sim::run::{Runner, Settings};

/// Runs differ in length, so a slot takes up to this many in turn. Otherwise most slots would wait for the longest.
const RUNS_PER_SLOT: usize = 6;

/// Results are recorded only when all runs of a group have ended, so a slot takes several only within this many events.
const EVENTS_PER_GROUP: u64 = 200_000;

/// Where a task leaves its result.
type Lane = Rc<Cell<Option<Finished>>>;

/// The interleaved runs of one thread.
pub(super) struct Interleaved {
    /// `None` if the system cannot interleave runs, or has failed to.
    interleaver: Option<&'static dyn Interleaver>,
    /// The runners that no task is using.
    runners: Rc<RefCell<Vec<Box<dyn Runner>>>>,
    /// How many seeds to take next. It starts low, so that a short campaign uses all threads.
    size: usize,
    /// The mean length of the last group's runs.
    events_per_run: u64,
}

impl Interleaved {
    /// Interleaves runs if all these batches use the same system, and it supports that.
    pub(super) fn new<'a>(mut batches: impl Iterator<Item = Batch<'a>>) -> Self {
        let of = |batch: Batch<'_>| (batch.runner)().interleaver();
        let first = batches.next().and_then(of);
        let is_same = |first: &&dyn Interleaver| {
            batches.all(|batch| of(batch).is_some_and(|other| std::ptr::addr_eq(other, *first)))
        };
        Self { interleaver: first.filter(is_same), runners: Rc::default(), size: 0, events_per_run: 0 }
    }

    /// How many seeds the next call of [`Interleaved::run`] should get.
    pub(super) fn next_size(&mut self) -> usize {
        let Some(slots) = self.interleaver.map(Interleaver::limit) else { return 1 };
        let affordable = (EVENTS_PER_GROUP / self.events_per_run.max(1)) as usize;
        self.size = affordable.clamp(slots, slots * RUNS_PER_SLOT).min(self.size * 2).max(1);
        self.size
    }

    /// Runs each job with its seed. Returns the results in the same order, or none at all.
    pub(super) fn run<'a>(
        &mut self,
        runs: impl ExactSizeIterator<Item = (usize, Batch<'a>, u64)>,
        worker: &Worker<'_>,
        settings: Settings,
    ) -> Vec<Finished> {
        let Some(interleaver) = self.interleaver.filter(|_| runs.len() > 1) else { return Vec::new() };
        let prepare = |(job, batch, seed): (usize, Batch<'_>, u64)| {
            if self.runners.borrow().len() < interleaver.limit() {
                self.runners.borrow_mut().push(worker.new_runner(&batch));
            }
            let (plan, exemptions, lane) =
                (batch.plan(seed), batch.scenario.exemptions().clone(), Lane::default());
            let task: Task = Box::new({
                let (lane, runners) = (Rc::clone(&lane), Rc::clone(&self.runners));
                move || {
                    let Some(mut runner) = runners.borrow_mut().pop() else { return };
                    runner.exempt(&exemptions);
                    let result = runner.run(plan, &settings).map(|verdict| (verdict, None));
                    lane.set(Some(Finished {
                        job,
                        seed,
                        result,
                        orders: runner.orders(),
                        causes: runner.causes(),
                    }));
                    runners.borrow_mut().push(runner);
                }
            });
            (task, lane)
        };
        let (tasks, lanes): (Vec<Task>, Vec<Lane>) = runs.map(prepare).unzip();
        if !interleaver.interleave(tasks) {
            self.interleaver = None;
            return Vec::new();
        }
        let finished: Vec<_> = lanes.iter().map_while(|lane| lane.take()).collect();
        let events =
            finished.iter().filter_map(|run| run.result.as_ref().ok()).map(|(verdict, _)| verdict.events);
        self.events_per_run = events.sum::<u64>() / lanes.len() as u64;
        finished
    }
}

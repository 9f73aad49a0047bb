//! Runs several seeds at once, for a system that waits less that way.
//!
//! This is only a shortcut. A seed without a result here is run alone, and so is every seed after a failure of the
//! system's process, whose message then belongs to one run.

use crate::jobs::batch::Batch;
use crate::runner::fuzz::shared::Finished;
use crate::runner::worker::Worker;
use std::cell::RefCell;
use std::rc::Rc;
use whitewater_sim::interleave::{Interleaver, Task};
use whitewater_sim::run::{Runner, Settings};

/// Where a task leaves its runner and its result.
type Lane = Rc<RefCell<Option<(Box<dyn Runner>, Finished)>>>;

/// The interleaved runs of one thread.
pub(super) struct Interleaved {
    /// `None` if the system cannot interleave runs, or has failed to.
    interleaver: Option<&'static dyn Interleaver>,
    runners: Vec<Box<dyn Runner>>,
    /// How many seeds to take next. It starts low, so that a short campaign uses all threads.
    size: usize,
}

impl Interleaved {
    /// Interleaves runs if all these batches use the same system, and it supports that.
    pub(super) fn new<'a>(mut batches: impl Iterator<Item = Batch<'a>>) -> Self {
        let of = |batch: Batch<'_>| (batch.runner)().interleaver();
        let first = batches.next().and_then(of);
        let is_same = |first: &&dyn Interleaver| {
            batches.all(|batch| of(batch).is_some_and(|other| std::ptr::addr_eq(other, *first)))
        };
        Self { interleaver: first.filter(is_same), runners: Vec::new(), size: 0 }
    }

    /// How many seeds the next call of [`Interleaved::run`] should get.
    pub(super) fn next_size(&mut self) -> usize {
        self.size = self.interleaver.map_or(1, |interleaver| interleaver.limit().min(self.size * 2).max(1));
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
            let mut runner = self.runners.pop().unwrap_or_else(|| worker.new_runner(&batch));
            runner.exempt(batch.scenario.exemptions());
            let (plan, lane) = (batch.plan(seed), Lane::default());
            let task: Task = Box::new({
                let lane = Rc::clone(&lane);
                move || {
                    let result = runner.run(plan, &settings).map(|verdict| (verdict, None));
                    let run =
                        Finished { job, seed, result, orders: runner.orders(), causes: runner.causes() };
                    lane.replace(Some((runner, run)));
                }
            });
            (task, lane)
        };
        let (tasks, lanes): (Vec<Task>, Vec<Lane>) = runs.map(prepare).unzip();
        if !interleaver.interleave(tasks) {
            self.interleaver = None;
            return Vec::new();
        }
        let (runners, finished): (Vec<_>, Vec<_>) = lanes.iter().filter_map(|lane| lane.take()).unzip();
        self.runners.extend(runners);
        finished
    }
}

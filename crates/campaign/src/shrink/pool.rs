//! Runs candidates in parallel and returns the first acceptable one, in candidate order.
//!
//! Each thread keeps its runners to reuse their allocations. The result does not depend on the
//! number of threads: every candidate before the returned one has been rejected, and only these
//! runs count towards the budget.

use crate::jobs::batch::RunnerFactory;
use crate::jobs::interleaved::Interleaved;
use crate::shrink::FailingCase;
use crate::shrink::candidate::{CandidateResult, FailurePoint, TargetFailure, cost, cost_without_steps};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Plan;
use whitewater_sim::run::Runner;

/// The maximum number of candidates per thread before the threads synchronize.
const MAX_BATCH_PER_THREAD: usize = 64;

/// Waking a thread is only worthwhile if there are at least this many candidates for it.
const MIN_CANDIDATES_PER_THREAD: usize = 4;

/// Slack added to a candidate's event limit, which is scaled from the current run.
const EXTRA_EVENTS: u64 = 40;

/// An accepted candidate: it reproduces the failure below its cost bound.
#[derive(Clone, Debug)]
pub(super) struct Winner {
    /// Its index among the candidates.
    pub index: usize,
    pub plan: Plan,
    /// Where its run reproduces the failure.
    pub failure: FailurePoint,
    /// The work that was done before it was tried.
    pub spent_before: u64,
}

/// A candidate, and the cost that it must stay below.
pub(super) type BoundedPlan = (Plan, u64);

/// A candidate with its cost bound and event limit.
struct Attempt {
    plan: Plan,
    max_cost: u64,
    max_events: u64,
    /// A hash of the plan and of whether the causal trail must match.
    key: u64,
}

impl Attempt {
    /// Limits the run to the events it can have and still be accepted. `current` provides the ratio of
    /// events to steps.
    fn new((plan, max_cost): BoundedPlan, target: &TargetFailure, current: FailurePoint) -> Self {
        // A run with more steps would exceed the cost bound. Also cap its growth over the current run.
        let steps =
            max_cost.saturating_sub(cost_without_steps(&plan)).min(u64::from(current.step) * 5 / 4 + 150);
        let max_events = steps * current.events / u64::from(current.step) * 9 / 8 + EXTRA_EVENTS;
        let mut hasher = DefaultHasher::new();
        (&plan, target.trail.is_some()).hash(&mut hasher);
        Self { plan, max_cost, max_events, key: hasher.finish() }
    }

    fn is_accepted(&self, failure: FailurePoint) -> bool {
        cost(&self.plan, failure) < self.max_cost
    }
}

/// The rejected candidates, by key: their event limit, and where they reproduced the failure.
#[derive(Default)]
struct RejectionCache(BTreeMap<u64, (u64, Option<FailurePoint>)>);

impl RejectionCache {
    fn rejects(&self, attempt: &Attempt) -> bool {
        self.0.get(&attempt.key).is_some_and(|(max_events, failure)| match failure {
            Some(failure) => !attempt.is_accepted(*failure),
            // A higher event limit might still reach the failure, so only an equal or lower one is known.
            None => *max_events >= attempt.max_events,
        })
    }
}

/// Candidates that are tried together.
struct AttemptBatch {
    /// Each attempt, and whether it has to be run.
    attempts: Vec<(Attempt, bool)>,
    target: TargetFailure,
    next_index: AtomicUsize,
    /// The lowest index accepted so far.
    first_accepted: AtomicUsize,
    results: Mutex<Vec<Option<CandidateResult>>>,
}

impl AttemptBatch {
    /// Claims the next candidate that has to be run and can still be the first accepted one.
    fn claim_next(&self) -> Option<usize> {
        let indexes = std::iter::repeat_with(|| self.next_index.fetch_add(1, Ordering::Relaxed));
        let can_win = |index: &usize| {
            *index < self.attempts.len() && *index <= self.first_accepted.load(Ordering::Relaxed)
        };
        indexes.take_while(can_win).find(|index| self.attempts[*index].1)
    }

    fn run_attempt(&self, index: usize, runner: &mut dyn Runner) -> CandidateResult {
        let (attempt, _) = &self.attempts[index];
        self.target.run_candidate(runner, &attempt.plan, attempt.max_events)
    }

    fn record(&self, index: usize, result: CandidateResult) {
        if result.failure.is_some_and(|failure| self.attempts[index].0.is_accepted(failure)) {
            // Later candidates can no longer win, so other threads stop claiming them.
            self.first_accepted.fetch_min(index, Ordering::Relaxed);
        }
        self.results.lock().unwrap_or_else(PoisonError::into_inner)[index] = Some(result);
    }
}

/// The runners on which one thread runs candidates.
struct Worker {
    make_runner: RunnerFactory,
    exemptions: Exemptions,
    runner: Box<dyn Runner>,
    interleaved: Interleaved<usize, CandidateResult>,
}

impl Worker {
    fn new(make_runner: RunnerFactory, exemptions: Exemptions, interleaves: bool) -> Self {
        let runner = new_runner(make_runner, &exemptions);
        let interleaved = Interleaved::new(runner.interleaver().filter(|_| interleaves), usize::MAX);
        Self { make_runner, exemptions, runner, interleaved }
    }

    fn run_batch(&mut self, batch: &Arc<AttemptBatch>) {
        loop {
            // A single candidate has nothing to overlap with, so it runs on the plain runner.
            while batch.attempts.len() > 1
                && self.interleaved.has_free_slot()
                && let Some(index) = batch.claim_next()
            {
                let batch = Arc::clone(batch);
                let run = move |runner: &mut dyn Runner| batch.run_attempt(index, runner);
                self.interleaved.start(index, || new_runner(self.make_runner, &self.exemptions), run);
            }
            let solo_indexes = match self.interleaved.wait() {
                Some(Ok((index, result))) => {
                    batch.record(index, result);
                    continue;
                }
                // The shared process failed, so rerun its candidates one at a time.
                Some(Err(aborted)) => aborted.keys,
                None => match batch.claim_next() {
                    Some(index) => vec![index],
                    None => return,
                },
            };
            solo_indexes
                .into_iter()
                .for_each(|index| batch.record(index, batch.run_attempt(index, self.runner.as_mut())));
        }
    }
}

/// A worker thread other than the calling thread.
struct HelperThread {
    jobs: Sender<Arc<AttemptBatch>>,
    done: Receiver<()>,
    thread: JoinHandle<()>,
}

/// The threads that try candidates.
pub(super) struct Pool<'a> {
    worker: Worker,
    helpers: Vec<HelperThread>,
    /// When set, no more candidates are tried.
    abort: &'a AtomicBool,
    rejections: RejectionCache,
    /// The work counted against the budget so far, in steps.
    pub spent: u64,
}

impl<'a> Pool<'a> {
    /// A pool of `threads` threads, including the calling thread.
    pub(super) fn new(
        case: &FailingCase,
        exemptions: &Exemptions,
        threads: usize,
        abort: &'a AtomicBool,
    ) -> Self {
        // Do not interleave when shrinking a panic: a process that exits or hangs aborts all its runs.
        let (make_runner, interleaves) = (case.runner, case.property != Property::Panicked);
        let helpers =
            (1..threads.max(1)).map(|_| spawn_helper(make_runner, exemptions.clone(), interleaves)).collect();
        Self {
            worker: Worker::new(make_runner, exemptions.clone(), interleaves),
            helpers,
            abort,
            rejections: RejectionCache::default(),
            spent: 0,
        }
    }

    /// Returns true if the budget is spent or the work was aborted.
    pub(super) fn is_exhausted(&self, budget: u64) -> bool {
        self.spent >= budget || self.abort.load(Ordering::Relaxed)
    }

    /// The runner of the calling thread.
    pub(super) fn runner(&mut self) -> &mut dyn Runner {
        self.worker.runner.as_mut()
    }

    /// Returns the first candidate that reproduces the failure below its cost bound. Returns `None` if
    /// there is none, the budget runs out, or shrinking is aborted. `current` is the run to beat.
    pub(super) fn first_accepted(
        &mut self,
        candidates: &mut dyn Iterator<Item = BoundedPlan>,
        target: &TargetFailure,
        current: FailurePoint,
        budget: u64,
    ) -> Option<Winner> {
        let mut attempts = candidates.map(|candidate| Attempt::new(candidate, target, current));
        let (mut offset, mut batch_size) = (0, 1);
        while !self.is_exhausted(budget) {
            // Most passes succeed at once or not for a long time, so the first candidates are tried alone.
            let count = if self.helpers.is_empty() && !self.worker.interleaved.has_free_slot() {
                1
            } else {
                batch_size
            };
            let batch: Vec<Attempt> = attempts.by_ref().take(count).collect();
            if batch.is_empty() {
                return None;
            }
            let tried = batch.len();
            if let Some(winner) = self.try_batch(batch, target, budget) {
                return Some(Winner { index: offset + winner.index, ..winner });
            }
            offset += tried;
            // The batch grows with the number of rejections, which bounds the work wasted after a winner.
            batch_size = (offset / 2).clamp(1, MAX_BATCH_PER_THREAD * (1 + self.helpers.len()));
        }
        None
    }

    fn try_batch(&mut self, attempts: Vec<Attempt>, target: &TargetFailure, budget: u64) -> Option<Winner> {
        let mark_if_new = |attempt| {
            let is_new = !self.rejections.rejects(&attempt);
            (attempt, is_new)
        };
        let attempts: Vec<_> = attempts.into_iter().map(mark_if_new).collect();
        let helpers = &self.helpers[..self.helpers.len().min(attempts.len() / MIN_CANDIDATES_PER_THREAD)];
        let results = Mutex::new(vec![None; attempts.len()]);
        let (next_index, first_accepted) = (AtomicUsize::new(0), AtomicUsize::new(usize::MAX));
        let batch =
            Arc::new(AttemptBatch { attempts, target: target.clone(), next_index, first_accepted, results });
        for helper in helpers {
            helper.jobs.send(Arc::clone(&batch)).expect("a helper waits for jobs as long as the pool lives");
        }
        self.worker.run_batch(&batch);
        for helper in helpers {
            helper.done.recv().expect("a helper panics only over a mistake of this program");
        }
        let results = std::mem::take(&mut *batch.results.lock().unwrap_or_else(PoisonError::into_inner));
        // Charge the results in candidate order, exactly as a single thread would have.
        for (index, ((attempt, _), result)) in batch.attempts.iter().zip(results).enumerate() {
            let spent_before = self.spent;
            if spent_before >= budget {
                return None;
            }
            // Recheck the cache: a single thread would have seen the rejections earlier in this batch.
            let Some(CandidateResult { failure, work }) =
                result.filter(|_| !self.rejections.rejects(attempt))
            else {
                // Charge for a skipped candidate too, so that an endless stream of them exhausts the budget.
                self.spent += 1;
                continue;
            };
            self.spent += work;
            if let Some(failure) = failure.filter(|failure| attempt.is_accepted(*failure)) {
                return Some(Winner { index, plan: attempt.plan.clone(), failure, spent_before });
            }
            self.rejections.0.insert(attempt.key, (attempt.max_events, failure));
        }
        None
    }
}

impl Drop for Pool<'_> {
    fn drop(&mut self) {
        for HelperThread { jobs, done, thread } in self.helpers.drain(..) {
            // Closing the channels ends the helper's loop, so that the join returns.
            drop((jobs, done));
            // The panic of a helper was already reported when its batch ended.
            _ = thread.join();
        }
    }
}

/// A runner that applies these waivers and known failures.
pub(super) fn new_runner(make_runner: RunnerFactory, exemptions: &Exemptions) -> Box<dyn Runner> {
    let mut runner = make_runner();
    runner.exempt(exemptions);
    runner
}

fn spawn_helper(make_runner: RunnerFactory, exemptions: Exemptions, interleaves: bool) -> HelperThread {
    let (jobs, inbox) = channel::<Arc<AttemptBatch>>();
    let (done_sender, done) = channel();
    let thread = thread::spawn(move || {
        let mut worker = Worker::new(make_runner, exemptions, interleaves);
        for batch in inbox {
            worker.run_batch(&batch);
            drop(batch);
            if done_sender.send(()).is_err() {
                return;
            }
        }
    });
    HelperThread { jobs, done, thread }
}

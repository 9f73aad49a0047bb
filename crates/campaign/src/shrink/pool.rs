//! Runs the shrinker's candidate plans in parallel and returns the first acceptable plan, in candidate
//! order.
//!
//! Each thread keeps its runners, to reuse their allocations. The result does not depend on the
//! number of threads: all candidates before the returned one were rejected, and runs of later
//! candidates are not charged to the budget.

use crate::jobs::batch::RunnerFactory;
use crate::jobs::interleaved::InterleavedRuns;
use crate::shrink::FailingCase;
use crate::shrink::candidate::{CandidateResult, FailurePoint, TargetFailure, cost_without_steps, plan_cost};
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

/// The maximum number of candidate plans per thread in one batch. The threads synchronize after each
/// batch.
const MAX_BATCH_PER_THREAD: usize = 64;

/// The minimum number of candidate plans per helper thread. With fewer, waking the thread is not
/// worthwhile.
const MIN_CANDIDATES_PER_THREAD: usize = 4;

/// The number of events added to a candidate run's event limit, which is otherwise estimated from the
/// current failing run.
const EVENT_LIMIT_MARGIN: u64 = 40;

/// A candidate plan that reproduces the failure and costs less than its limit.
#[derive(Clone, Debug)]
pub(super) struct AcceptedCandidate {
    /// The position of the plan in the sequence of candidates.
    pub candidate_index: usize,
    pub plan: Plan,
    /// The point at which the plan's run reproduces the failure.
    pub failure_point: FailurePoint,
    /// The shrinking work, in simulation steps, that was done before this plan was tried.
    pub work_spent_before: u64,
}

/// A candidate plan and the cost limit that the plan must stay below to be accepted.
pub(super) type PlanWithCostLimit = (Plan, u64);

/// A candidate plan that is ready to run, with its cost limit and its limit on simulator events.
struct PreparedCandidate {
    plan: Plan,
    max_cost: u64,
    max_events: u64,
    /// The key in the cache of rejected candidates: a hash of the plan, and of whether the violation must be
    /// caused by the same kinds of events as the original one.
    cache_key: u64,
}

impl PreparedCandidate {
    /// Prepares a candidate plan to run, with an event limit that ends the run once it is too long to be
    /// accepted. The ratio of events to steps is estimated from `current_failure_point`, the current failing run.
    fn new(
        (plan, max_cost): PlanWithCostLimit,
        target_failure: &TargetFailure,
        current_failure_point: FailurePoint,
    ) -> Self {
        // Limit the candidate's run to the steps that an acceptable plan can have, and to only slightly
        // more steps than the current failing run takes.
        let max_steps = max_cost
            .saturating_sub(cost_without_steps(&plan))
            .min(u64::from(current_failure_point.step) * 5 / 4 + 150);
        let max_events =
            max_steps * current_failure_point.event_count / u64::from(current_failure_point.step) * 9 / 8
                + EVENT_LIMIT_MARGIN;
        let mut hasher = DefaultHasher::new();
        (&plan, target_failure.cause_labels.is_some()).hash(&mut hasher);
        Self { plan, max_cost, max_events, cache_key: hasher.finish() }
    }

    fn is_below_cost_limit(&self, failure_point: FailurePoint) -> bool {
        plan_cost(&self.plan, failure_point) < self.max_cost
    }
}

/// A cache of rejected candidate plans, keyed by plan hash. Each value holds the event limit of the run
/// and the point at which the run reproduced the failure, if it did.
#[derive(Default)]
struct RejectedPlanCache(BTreeMap<u64, (u64, Option<FailurePoint>)>);

impl RejectedPlanCache {
    fn is_known_rejected(&self, candidate_run: &PreparedCandidate) -> bool {
        self.0.get(&candidate_run.cache_key).is_some_and(|(max_events, failure_point)| match failure_point {
            Some(failure_point) => !candidate_run.is_below_cost_limit(*failure_point),
            // The earlier run of this plan did not reach the failure within its event limit. Rerunning
            // the plan is useful only with a higher limit.
            None => *max_events >= candidate_run.max_events,
        })
    }
}

/// A batch of candidate plans that the threads run in parallel.
struct CandidateBatch {
    /// Each candidate, with a flag that is false if the candidate is already known to be rejected.
    candidate_runs: Vec<(PreparedCandidate, bool)>,
    target_failure: TargetFailure,
    next_index: AtomicUsize,
    /// The lowest index of a candidate accepted so far. `usize::MAX` if none was accepted.
    first_accepted_index: AtomicUsize,
    results: Mutex<Vec<Option<CandidateResult>>>,
}

impl CandidateBatch {
    /// Claims the next candidate that must be run. Returns `None` if none is left, or if an earlier
    /// candidate has already been accepted.
    fn claim_next(&self) -> Option<usize> {
        let indexes = std::iter::repeat_with(|| self.next_index.fetch_add(1, Ordering::Relaxed));
        let can_be_first_accepted = |index: &usize| {
            *index < self.candidate_runs.len() && *index <= self.first_accepted_index.load(Ordering::Relaxed)
        };
        indexes.take_while(can_be_first_accepted).find(|index| self.candidate_runs[*index].1)
    }

    fn run_candidate_at(&self, index: usize, runner: &mut dyn Runner) -> CandidateResult {
        let (candidate_run, _) = &self.candidate_runs[index];
        self.target_failure.run_candidate(runner, &candidate_run.plan, candidate_run.max_events)
    }

    fn record_result(&self, index: usize, result: CandidateResult) {
        if result
            .failure_point
            .is_some_and(|failure_point| self.candidate_runs[index].0.is_below_cost_limit(failure_point))
        {
            // Only the first accepted candidate is used, so stop the other threads from claiming later ones.
            self.first_accepted_index.fetch_min(index, Ordering::Relaxed);
        }
        self.results.lock().unwrap_or_else(PoisonError::into_inner)[index] = Some(result);
    }
}

/// The runners on which one thread runs candidates.
struct Worker {
    make_runner: RunnerFactory,
    exemptions: Exemptions,
    runner: Box<dyn Runner>,
    interleaved_runs: InterleavedRuns<usize, CandidateResult>,
}

impl Worker {
    fn new(make_runner: RunnerFactory, exemptions: Exemptions, allow_interleaving: bool) -> Self {
        let runner = new_runner(make_runner, &exemptions);
        let interleaved_runs =
            InterleavedRuns::new(runner.interleaver().filter(|_| allow_interleaving), usize::MAX);
        Self { make_runner, exemptions, runner, interleaved_runs }
    }

    fn run_batch(&mut self, batch: &Arc<CandidateBatch>) {
        loop {
            // Interleave only if the batch has several candidates. A single candidate runs directly.
            while batch.candidate_runs.len() > 1
                && self.interleaved_runs.can_start_run()
                && let Some(index) = batch.claim_next()
            {
                let batch = Arc::clone(batch);
                let execute_run = move |runner: &mut dyn Runner| batch.run_candidate_at(index, runner);
                self.interleaved_runs.start(
                    index,
                    || new_runner(self.make_runner, &self.exemptions),
                    execute_run,
                );
            }
            let indexes_to_run_alone = match self.interleaved_runs.wait_for_next_result() {
                Some(Ok((index, result))) => {
                    batch.record_result(index, result);
                    continue;
                }
                // The process shared by the interleaved runs failed, so rerun those candidates one at a time.
                Some(Err(aborted_runs)) => aborted_runs.run_ids,
                None => match batch.claim_next() {
                    Some(index) => vec![index],
                    None => return,
                },
            };
            indexes_to_run_alone.into_iter().for_each(|index| {
                batch.record_result(index, batch.run_candidate_at(index, self.runner.as_mut()))
            });
        }
    }
}

/// A worker thread other than the calling thread.
struct HelperThread {
    batch_sender: Sender<Arc<CandidateBatch>>,
    done_receiver: Receiver<()>,
    thread: JoinHandle<()>,
}

/// A pool of threads that run the shrinker's candidate plans.
pub(super) struct RunnerPool<'a> {
    worker: Worker,
    helper_threads: Vec<HelperThread>,
    /// When set, no more candidates are tried.
    abort: &'a AtomicBool,
    rejected_plans: RejectedPlanCache,
    /// The number of simulation steps that have been charged to the shrink budget so far.
    pub work_spent: u64,
}

impl<'a> RunnerPool<'a> {
    /// A pool of `thread_count` threads, including the calling thread.
    pub(super) fn new(
        failing_case: &FailingCase,
        exemptions: &Exemptions,
        thread_count: usize,
        abort: &'a AtomicBool,
    ) -> Self {
        // Do not interleave runs when shrinking a panic, because a process that exits or hangs aborts all
        // the runs that share it.
        let (make_runner, allow_interleaving) =
            (failing_case.runner, failing_case.property != Property::Panicked);
        let helper_threads = (1..thread_count.max(1))
            .map(|_| spawn_helper(make_runner, exemptions.clone(), allow_interleaving))
            .collect();
        Self {
            worker: Worker::new(make_runner, exemptions.clone(), allow_interleaving),
            helper_threads,
            abort,
            rejected_plans: RejectedPlanCache::default(),
            work_spent: 0,
        }
    }

    /// Returns true if the budget is spent or the work was aborted.
    pub(super) fn is_out_of_work(&self, work_limit: u64) -> bool {
        self.work_spent >= work_limit || self.abort.load(Ordering::Relaxed)
    }

    /// The runner of the calling thread.
    pub(super) fn runner(&mut self) -> &mut dyn Runner {
        self.worker.runner.as_mut()
    }

    /// Returns the first candidate plan that reproduces the failure and costs less than its limit. Returns
    /// `None` if there is no such plan, the budget runs out, or shrinking is aborted. `current_failure_point` is the
    /// failure point of the current plan, from which the event limits are estimated.
    pub(super) fn find_first_accepted(
        &mut self,
        candidates: &mut dyn Iterator<Item = PlanWithCostLimit>,
        target_failure: &TargetFailure,
        current_failure_point: FailurePoint,
        work_limit: u64,
    ) -> Option<AcceptedCandidate> {
        let mut candidate_runs = candidates
            .map(|candidate| PreparedCandidate::new(candidate, target_failure, current_failure_point));
        let (mut tried_count, mut batch_size) = (0, 1);
        while !self.is_out_of_work(work_limit) {
            // Batches start at size 1, because a pass usually succeeds either at once or only after many
            // candidates. Without helper threads or interleaving, a larger batch has no benefit.
            let next_batch_size =
                if self.helper_threads.is_empty() && !self.worker.interleaved_runs.can_start_run() {
                    1
                } else {
                    batch_size
                };
            let batch: Vec<PreparedCandidate> = candidate_runs.by_ref().take(next_batch_size).collect();
            if batch.is_empty() {
                return None;
            }
            let batch_len = batch.len();
            if let Some(accepted) = self.try_batch(batch, target_failure, work_limit) {
                return Some(AcceptedCandidate {
                    candidate_index: tried_count + accepted.candidate_index,
                    ..accepted
                });
            }
            tried_count += batch_len;
            // Grow the batch with the number of rejected candidates. This bounds the share of work wasted
            // on candidates that follow the accepted one.
            batch_size = (tried_count / 2).clamp(1, MAX_BATCH_PER_THREAD * (1 + self.helper_threads.len()));
        }
        None
    }

    fn try_batch(
        &mut self,
        candidate_runs: Vec<PreparedCandidate>,
        target_failure: &TargetFailure,
        work_limit: u64,
    ) -> Option<AcceptedCandidate> {
        let with_needs_run_flag = |candidate_run| {
            let needs_run = !self.rejected_plans.is_known_rejected(&candidate_run);
            (candidate_run, needs_run)
        };
        let candidate_runs: Vec<_> = candidate_runs.into_iter().map(with_needs_run_flag).collect();
        let helper_threads = &self.helper_threads
            [..self.helper_threads.len().min(candidate_runs.len() / MIN_CANDIDATES_PER_THREAD)];
        let results = Mutex::new(vec![None; candidate_runs.len()]);
        let (next_index, first_accepted_index) = (AtomicUsize::new(0), AtomicUsize::new(usize::MAX));
        let batch = Arc::new(CandidateBatch {
            candidate_runs,
            target_failure: target_failure.clone(),
            next_index,
            first_accepted_index,
            results,
        });
        for helper in helper_threads {
            helper
                .batch_sender
                .send(Arc::clone(&batch))
                .expect("a helper waits for jobs as long as the pool lives");
        }
        self.worker.run_batch(&batch);
        for helper in helper_threads {
            helper.done_receiver.recv().expect("a helper panics only because of a bug in Whitewater");
        }
        let results = std::mem::take(&mut *batch.results.lock().unwrap_or_else(PoisonError::into_inner));
        // Charge each run to the budget in candidate order, exactly as a single thread would have.
        for (index, ((candidate_run, _), result)) in batch.candidate_runs.iter().zip(results).enumerate() {
            let work_spent_before = self.work_spent;
            if work_spent_before >= work_limit {
                return None;
            }
            // Check the rejection cache again: a single thread would have skipped a plan that was rejected
            // earlier in this batch.
            let Some(CandidateResult { failure_point, budget_used }) =
                result.filter(|_| !self.rejected_plans.is_known_rejected(candidate_run))
            else {
                // Charge one step for a skipped candidate, so that an endless stream of skipped candidates
                // still exhausts the budget.
                self.work_spent += 1;
                continue;
            };
            self.work_spent += budget_used;
            if let Some(failure_point) =
                failure_point.filter(|failure_point| candidate_run.is_below_cost_limit(*failure_point))
            {
                return Some(AcceptedCandidate {
                    candidate_index: index,
                    plan: candidate_run.plan.clone(),
                    failure_point,
                    work_spent_before,
                });
            }
            self.rejected_plans.0.insert(candidate_run.cache_key, (candidate_run.max_events, failure_point));
        }
        None
    }
}

impl Drop for RunnerPool<'_> {
    fn drop(&mut self) {
        for HelperThread { batch_sender, done_receiver, thread } in self.helper_threads.drain(..) {
            // Closing the channels ends the helper's loop, so that the join returns.
            drop((batch_sender, done_receiver));
            // The panic of a helper was already reported when its batch ended.
            _ = thread.join();
        }
    }
}

/// Creates a runner that applies the given waived properties and known failures.
pub(super) fn new_runner(make_runner: RunnerFactory, exemptions: &Exemptions) -> Box<dyn Runner> {
    let mut runner = make_runner();
    // A smaller plan must not stall for a reason that has an excuse.
    runner.exempt(&exemptions.clone().with_saved_stall(None));
    runner
}

fn spawn_helper(
    make_runner: RunnerFactory,
    exemptions: Exemptions,
    allow_interleaving: bool,
) -> HelperThread {
    let (batch_sender, batch_receiver) = channel::<Arc<CandidateBatch>>();
    let (done_sender, done_receiver) = channel();
    let thread = thread::spawn(move || {
        let mut worker = Worker::new(make_runner, exemptions, allow_interleaving);
        for batch in batch_receiver {
            worker.run_batch(&batch);
            drop(batch);
            if done_sender.send(()).is_err() {
                return;
            }
        }
    });
    HelperThread { batch_sender, done_receiver, thread }
}

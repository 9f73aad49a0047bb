//! Tries candidates on all threads and returns the first one, in their order, that meets the conditions.
//!
//! Each thread keeps its runners and reuses the memory of their last runs. The result does not depend on the number of
//! threads: every candidate before the returned one has been tried and has failed the conditions, and only these runs
//! count towards the budget.

use crate::jobs::batch::MakeRunner;
use crate::jobs::interleaved::Interleaved;
use crate::shrink::Case;
use crate::shrink::candidate::{Goal, Observation, Sighting, cost, cost_without_steps};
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

/// The largest number of candidates for each thread before all threads wait for each other.
const BATCH: usize = 64;

/// Waking a thread pays only if there are this many candidates for it.
const MIN_SHARE: usize = 4;

/// The events that a candidate may have in addition to its share of those of the current run.
const SPARE_EVENTS: u64 = 40;

/// A candidate that meets the conditions.
#[derive(Clone, Debug)]
pub(super) struct Hit {
    /// Its position among the candidates.
    pub place: usize,
    /// Its plan.
    pub plan: Plan,
    /// Where it shows the failure.
    pub seen: Sighting,
    /// The work that was done before it was tried.
    pub spent_before: u64,
}

/// A candidate, and the cost that it must stay below.
pub(super) type Bounded = (Plan, u64);

/// A candidate with its conditions.
struct Attempt {
    plan: Plan,
    below: u64,
    max_events: u64,
    /// Identifies the plan and the goal.
    key: u64,
}

impl Attempt {
    /// Limits the run to the events that it can have if it is to win. `current` gives the events per step.
    fn new((plan, below): Bounded, goal: &Goal, current: Sighting) -> Self {
        let steps =
            below.saturating_sub(cost_without_steps(&plan)).min(u64::from(current.step) * 5 / 4 + 150);
        let max_events = steps * current.events / u64::from(current.step) * 9 / 8 + SPARE_EVENTS;
        let mut hasher = DefaultHasher::new();
        (&plan, goal.trail.is_some()).hash(&mut hasher);
        Self { plan, below, max_events, key: hasher.finish() }
    }

    fn is_won_by(&self, seen: Sighting) -> bool {
        cost(&self.plan, seen) < self.below
    }
}

/// What is known of the candidates that lost, by their keys: their event limit, and where they showed the failure.
#[derive(Default)]
struct Losses(BTreeMap<u64, (u64, Option<Sighting>)>);

impl Losses {
    fn predict(&self, attempt: &Attempt) -> bool {
        self.0.get(&attempt.key).is_some_and(|(max_events, seen)| match seen {
            Some(seen) => !attempt.is_won_by(*seen),
            None => *max_events >= attempt.max_events,
        })
    }
}

/// Candidates that are tried together.
struct Batch {
    /// Each with whether it has to be run.
    attempts: Vec<(Attempt, bool)>,
    goal: Goal,
    next: AtomicUsize,
    /// The lowest position so far that meets the conditions.
    first: AtomicUsize,
    looks: Mutex<Vec<Option<Observation>>>,
}

impl Batch {
    /// The position of the next candidate that has to be run and can still be the first to win.
    fn take(&self) -> Option<usize> {
        let places = std::iter::repeat_with(|| self.next.fetch_add(1, Ordering::Relaxed));
        let is_open =
            |place: &usize| *place < self.attempts.len() && *place <= self.first.load(Ordering::Relaxed);
        places.take_while(is_open).find(|place| self.attempts[*place].1)
    }

    fn look(&self, place: usize, runner: &mut dyn Runner) -> Observation {
        let (attempt, _) = &self.attempts[place];
        self.goal.look(runner, &attempt.plan, attempt.max_events)
    }

    fn record(&self, place: usize, look: Observation) {
        if look.seen.is_some_and(|seen| self.attempts[place].0.is_won_by(seen)) {
            self.first.fetch_min(place, Ordering::Relaxed);
        }
        self.looks.lock().unwrap_or_else(PoisonError::into_inner)[place] = Some(look);
    }
}

/// What one thread runs candidates on.
struct Worker {
    make: MakeRunner,
    exemptions: Exemptions,
    runner: Box<dyn Runner>,
    interleaved: Interleaved<usize, Observation>,
}

impl Worker {
    fn new(make: MakeRunner, exemptions: Exemptions, interleaves: bool) -> Self {
        let runner = new_runner(make, &exemptions);
        let interleaved = Interleaved::new(runner.interleaver().filter(|_| interleaves), usize::MAX);
        Self { make, exemptions, runner, interleaved }
    }

    fn work(&mut self, batch: &Arc<Batch>) {
        loop {
            while batch.attempts.len() > 1
                && self.interleaved.has_room()
                && let Some(place) = batch.take()
            {
                let batch = Arc::clone(batch);
                let run = move |runner: &mut dyn Runner| batch.look(place, runner);
                self.interleaved.start(place, || new_runner(self.make, &self.exemptions), run);
            }
            let alone = match self.interleaved.wait() {
                Some(Ok((place, look))) => {
                    batch.record(place, look);
                    continue;
                }
                Some(Err(aborted)) => aborted.keys,
                None => match batch.take() {
                    Some(place) => vec![place],
                    None => return,
                },
            };
            alone.into_iter().for_each(|place| batch.record(place, batch.look(place, self.runner.as_mut())));
        }
    }
}

/// An additional thread.
struct Helper {
    jobs: Sender<Arc<Batch>>,
    done: Receiver<()>,
    thread: JoinHandle<()>,
}

/// The threads that try candidates.
pub(super) struct Pool<'a> {
    worker: Worker,
    helpers: Vec<Helper>,
    /// Raised when no more candidates are to be tried.
    abort: &'a AtomicBool,
    losses: Losses,
    /// The cost of all runs that count, in steps.
    pub spent: u64,
}

impl<'a> Pool<'a> {
    /// A pool of `threads` threads, including the calling thread.
    pub(super) fn new(case: &Case, exemptions: &Exemptions, threads: usize, abort: &'a AtomicBool) -> Self {
        // A process that exits or hangs takes its other runs with it.
        let (make, interleaves) = (case.runner, case.property != Property::Panicked);
        let helpers = (1..threads.max(1)).map(|_| helper(make, exemptions.clone(), interleaves)).collect();
        Self {
            worker: Worker::new(make, exemptions.clone(), interleaves),
            helpers,
            abort,
            losses: Losses::default(),
            spent: 0,
        }
    }

    /// Returns true if the budget is spent or the work was aborted.
    pub(super) fn is_over(&self, budget: u64) -> bool {
        self.spent >= budget || self.abort.load(Ordering::Relaxed)
    }

    /// The runner of the calling thread.
    pub(super) fn runner(&mut self) -> &mut dyn Runner {
        self.worker.runner.as_mut()
    }

    /// Returns the first candidate that shows the failure below its bound. Returns `None` if there is none, or the
    /// budget is spent or the work aborted first. `current` is the run that the candidates compete with.
    pub(super) fn first(
        &mut self,
        candidates: &mut dyn Iterator<Item = Bounded>,
        goal: &Goal,
        current: Sighting,
        budget: u64,
    ) -> Option<Hit> {
        let mut attempts = candidates.map(|candidate| Attempt::new(candidate, goal, current));
        let (mut before, mut size) = (0, 1);
        while !self.is_over(budget) {
            // Most passes succeed at once or not for a long time, so the first candidates are tried alone.
            let count = if self.helpers.is_empty() && !self.worker.interleaved.has_room() { 1 } else { size };
            let batch: Vec<Attempt> = attempts.by_ref().take(count).collect();
            if batch.is_empty() {
                return None;
            }
            let tried = batch.len();
            if let Some(hit) = self.try_all(batch, goal, budget) {
                return Some(Hit { place: before + hit.place, ..hit });
            }
            before += tried;
            size = (before / 2).clamp(1, BATCH * (1 + self.helpers.len()));
        }
        None
    }

    fn try_all(&mut self, attempts: Vec<Attempt>, goal: &Goal, budget: u64) -> Option<Hit> {
        let with_need = |attempt| {
            let is_new = !self.losses.predict(&attempt);
            (attempt, is_new)
        };
        let attempts: Vec<_> = attempts.into_iter().map(with_need).collect();
        let helpers = &self.helpers[..self.helpers.len().min(attempts.len() / MIN_SHARE)];
        let looks = Mutex::new(vec![None; attempts.len()]);
        let (next, first) = (AtomicUsize::new(0), AtomicUsize::new(usize::MAX));
        let batch = Arc::new(Batch { attempts, goal: goal.clone(), next, first, looks });
        for helper in helpers {
            helper.jobs.send(Arc::clone(&batch)).expect("a helper waits for jobs as long as the pool lives");
        }
        self.worker.work(&batch);
        for helper in helpers {
            helper.done.recv().expect("a helper panics only over a mistake of this program");
        }
        let looks = std::mem::take(&mut *batch.looks.lock().unwrap_or_else(PoisonError::into_inner));
        for (place, ((attempt, _), look)) in batch.attempts.iter().zip(looks).enumerate() {
            let spent_before = self.spent;
            if spent_before >= budget {
                return None;
            }
            // A single thread would also know the losses earlier in this batch.
            let Some(Observation { seen, work }) = look.filter(|_| !self.losses.predict(attempt)) else {
                self.spent += 1;
                continue;
            };
            self.spent += work;
            if let Some(seen) = seen.filter(|seen| attempt.is_won_by(*seen)) {
                return Some(Hit { place, plan: attempt.plan.clone(), seen, spent_before });
            }
            self.losses.0.insert(attempt.key, (attempt.max_events, seen));
        }
        None
    }
}

impl Drop for Pool<'_> {
    fn drop(&mut self) {
        for Helper { jobs, done, thread } in self.helpers.drain(..) {
            drop((jobs, done));
            // The panic of a helper was already reported when its batch ended.
            _ = thread.join();
        }
    }
}

/// A runner that applies these waivers and known failures.
pub(super) fn new_runner(make: MakeRunner, exemptions: &Exemptions) -> Box<dyn Runner> {
    let mut runner = make();
    runner.exempt(exemptions);
    runner
}

fn helper(make: MakeRunner, exemptions: Exemptions, interleaves: bool) -> Helper {
    let (jobs, inbox) = channel::<Arc<Batch>>();
    let (tell, done) = channel();
    let thread = thread::spawn(move || {
        let mut worker = Worker::new(make, exemptions, interleaves);
        for batch in inbox {
            worker.work(&batch);
            drop(batch);
            if tell.send(()).is_err() {
                return;
            }
        }
    });
    Helper { jobs, done, thread }
}

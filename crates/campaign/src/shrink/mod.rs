//! Shrinking: reduces a failing run to a minimal, non-random plan that fails in the same way.
//!
//! These passes run in `rounds` until they stop making progress (`effort`):
//!
//! 1. Generate short random plans, in case one fails in the same way (`random_plans`).
//! 2. While the plan is long, search for a seed that fails sooner (`reseed`). Script its random
//!    events as actions (`scripted`), remove actions by kind and by delta debugging (`stages`,
//!    `ddmin`), and simplify the rest (`simplify`, `initial_state`).
//! 3. Try small random mutations, also of the plan without its per-message faults (`annealing`).
//!
//! At checkpoints, each fault is removed in turn to prove that the remaining ones are needed
//! (`needed_faults`).
//!
//! A candidate is accepted only if it violates the same property with the same kind of causal trail
//! (`candidate`). Candidates run in parallel (`pool`); the thread count does not affect the result.

mod annealing;
mod candidate;
mod ddmin;
mod effort;
mod initial_state;
mod needed_faults;
mod pool;
mod random_plans;
mod reseed;
mod rounds;
mod scripted;
mod simplify;
mod stages;

use crate::causes::trail::trail;
use crate::jobs::batch::RunnerFactory;
pub use crate::shrink::candidate::count_faults;
use crate::shrink::candidate::{FailurePoint, TargetFailure, cost, is_fault, run_work};
use crate::shrink::effort::{WorkBudget, next_checkpoint};
use crate::shrink::needed_faults::CheckedCandidate;
pub use crate::shrink::needed_faults::{needed_faults, needed_faults_of_capsule, needed_faults_with};
use crate::shrink::pool::{BoundedPlan, Pool};
use crate::shrink::scripted::time_of;
use std::sync::atomic::AtomicBool;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::{Action, Plan};
use whitewater_sim::run::Settings;
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::Verdict;

#[doc(hidden)]
pub use crate::compat::shrink::*;

const MS: Nanos = 1_000_000;

/// A delay is short if an election timeout is at least this many times as long. A short delay does not prevent an
/// election (§5.6).
const SHORT_DELAY_DIVISOR: Nanos = 10;

/// A failing run to shrink.
#[derive(Clone, Debug)]
pub struct FailingCase {
    /// The plan of the failing run.
    pub plan: Plan,
    /// The violated property.
    pub property: Property,
    /// Creates runners for the system under test.
    pub runner: RunnerFactory,
}

/// The limits of shrinking.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShrinkOptions {
    /// The maximum work, in steps, including cluster startup and linearizability searches. Shrinking
    /// ends sooner if it stops making progress. A larger budget never gives a costlier plan.
    pub budget: u64,
    /// The number of threads. It does not change the result.
    pub threads: usize,
}

/// The size of a failing run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunSize {
    /// The step at which the violation is detected.
    pub steps: u32,
    /// The number of faults before the violation.
    pub faults: usize,
    /// The number of nodes.
    pub nodes: u8,
}

/// The result of shrinking.
#[derive(Clone, Debug)]
pub struct ShrinkResult {
    /// The smallest plan that fails the same way.
    pub plan: Plan,
    /// The size of the original run.
    pub from: RunSize,
    /// The size of the run of the smallest plan.
    pub to: RunSize,
    /// The positions in the timeline of the remaining faults, if each was proven to be needed. Otherwise empty.
    pub needs: Vec<usize>,
    /// The work of the search, in steps.
    pub spent: u64,
}

/// Shrinks a failing run. Periodically calls `on_improved` with the smallest plan so far. Setting `abort`
/// stops early with that plan. Returns `None` if the plan does not violate the property.
pub fn shrink(
    case: &FailingCase,
    options: &ShrinkOptions,
    abort: &AtomicBool,
    on_improved: &mut dyn FnMut(&Plan),
) -> Option<ShrinkResult> {
    shrink_with(case, &Exemptions::default(), options, abort, on_improved)
}

/// Like [`shrink`], with waivers and known failures, so that a new failure does not shrink into a known one.
pub fn shrink_with(
    case: &FailingCase,
    exemptions: &Exemptions,
    options: &ShrinkOptions,
    abort: &AtomicBool,
    on_improved: &mut dyn FnMut(&Plan),
) -> Option<ShrinkResult> {
    let mut pool = Pool::new(case, exemptions, options.threads, abort);
    let is_panic = case.property == Property::Panicked;
    // A run that expects a violation reports no causes.
    let first_plan = if is_panic { case.plan.clone().without_expectations() } else { case.plan.clone() };
    let verdict = pool.run(
        &first_plan,
        &Settings { story: true, keep: Keep::All, ..TargetFailure::settings_for(case.property) },
    )?;
    let panic =
        pool.runner().causes().into_iter().find(|cause| is_panic && cause.property() == case.property);
    let finding = verdict.failure_of(case.property)?;
    let target =
        TargetFailure { property: case.property, trail: Some(trail(&verdict.trace, finding)), panic };
    let failure = FailurePoint::new(finding, &verdict);
    let faults = verdict.story.as_ref().map_or(0, |log| {
        log.acts.iter().filter(|entry| is_fault(entry) && time_of(entry) <= failure.time).count()
    });
    let action_kinds = random_plans::action_kinds(verdict.story.as_deref());
    let from = RunSize { steps: failure.step, faults, nodes: case.plan.nodes };
    let plan = case.plan.clone().without_expectations();
    let plan = Plan { measures: Vec::new(), free: false, drawn: Vec::new(), ..plan };
    let current = Candidate { cost: cost(&plan, failure), plan, failure };
    let mut shrinker = Shrinker {
        pool,
        target,
        original: current.plan.clone(),
        seeded: current.clone(),
        // The maximum cost marks that no candidate has been accepted yet.
        best: Candidate { cost: u64::MAX, ..current.clone() },
        current,
        less_random: None,
        ddmin_passes: 0,
        next_reseed: 0,
        action_kinds,
        budget: WorkBudget::new(options.budget),
        pass_limit: u64::MAX,
        next_check: Some(next_checkpoint(0)),
        result: None,
        on_improved,
    };
    shrinker.run_rounds();
    let spent = shrinker.pool.spent;
    let CheckedCandidate { candidate: best, needed_faults } = shrinker.finish();
    // While the plan still draws random faults, the faults in its timeline are not all faults.
    let faults = if best.plan.chaos.is_empty() { count_faults(&best.plan) } else { from.faults };
    let to = RunSize { steps: best.failure.step, faults, nodes: best.plan.nodes };
    Some(ShrinkResult { from, to, needs: needed_faults, spent, plan: best.plan })
}

/// A plan that reproduces the failure.
#[derive(Clone, Debug)]
struct Candidate {
    plan: Plan,
    failure: FailurePoint,
    cost: u64,
}

impl Candidate {
    /// Creates a candidate, dropping the actions after the failure.
    fn new(mut plan: Plan, failure: FailurePoint) -> Self {
        // An entry that waits for a condition has no known time, so it may have fired before the failure.
        plan.timeline.retain(|entry| time_of(entry) <= failure.time || time_of(entry) == Nanos::MAX);
        // A failure that is only detected at the end of the run must be detected at the new end, too.
        plan.run_for = plan.run_for.min((failure.time / MS + 1) * MS);
        Self { cost: cost(&plan, failure), plan, failure }
    }
}

/// The state shared by all shrinking passes.
struct Shrinker<'a> {
    pool: Pool<'a>,
    target: TargetFailure,
    current: Candidate,
    /// The candidate with the lowest cost so far.
    best: Candidate,
    /// A candidate with fewer random parts than the best one, but a higher cost.
    less_random: Option<Candidate>,
    /// The plan of the failing run.
    original: Plan,
    /// The shortest run that still draws its faults and requests from the scenario.
    seeded: Candidate,
    /// How many times delta debugging has been applied to such a run.
    ddmin_passes: u64,
    /// The index of the next scenario variation to try when reseeding.
    next_reseed: u64,
    /// One example of each kind of action in the failing run. New actions are derived from them.
    action_kinds: Vec<Action>,
    budget: WorkBudget,
    /// The amount of work at which the current pass ends.
    pass_limit: u64,
    /// The checkpoint at which the faults of the best plan are checked, unless that has been done.
    next_check: Option<u64>,
    /// The cheapest plan of any checkpoint.
    result: Option<CheckedCandidate>,
    on_improved: &'a mut dyn FnMut(&Plan),
}

impl ShrinkOptions {
    /// Returns true if a search that did this much work was ended by the budget.
    #[must_use]
    pub fn is_exhausted_by(&self, spent: u64) -> bool {
        spent >= WorkBudget::new(self.budget).limit()
    }
}

impl ShrinkResult {
    /// The size by which results are compared: steps and nodes, 12 for each fault, 2 for each other action, and
    /// more for what is still random or on the disks at the start.
    #[must_use]
    pub fn cost(&self) -> u64 {
        cost(&self.plan, FailurePoint { step: self.to.steps, time: self.plan.run_for, events: 0 })
    }

    /// Returns true if each remaining fault was proven to be needed.
    #[must_use]
    pub fn needs_every_fault(&self) -> bool {
        self.plan.chaos.is_empty() && self.needs.len() == count_faults(&self.plan)
    }
}

impl Shrinker<'_> {
    /// Returns true if the current pass has used up its share of work, or shrinking has ended.
    fn is_exhausted(&self) -> bool {
        self.pool.is_exhausted(self.work_limit())
    }

    fn work_limit(&self) -> u64 {
        self.pass_limit.min(self.budget.limit())
    }

    /// Runs a pass with a limit on its work.
    fn with_budget(&mut self, max_work: u64, pass: impl FnOnce(&mut Self)) {
        let outer_limit = self.pass_limit;
        // A nested pass may not exceed the limit of the pass that contains it.
        self.pass_limit = outer_limit.min(self.pool.spent.saturating_add(max_work));
        pass(self);
        self.pass_limit = outer_limit;
    }

    /// Returns true if the failure is only detected at the end of the run.
    fn fails_at_end(&self) -> bool {
        self.current.failure.time >= self.current.plan.run_for
    }

    /// Returns true if a delay is too short to cause the stall, or if the failure is not a stall.
    fn is_short_delay(&self, time: Nanos) -> bool {
        !self.target.is_stall() || time * SHORT_DELAY_DIVISOR <= self.current.plan.timing.election_timeout_min
    }

    /// Accepts the first candidate that reproduces the failure and costs less than `max_cost`. Returns its
    /// index.
    fn accept_first(&mut self, candidates: &mut dyn Iterator<Item = Plan>, max_cost: u64) -> Option<usize> {
        self.accept_first_bounded(&mut candidates.map(|plan| (plan, max_cost)))
    }

    /// Accepts the first candidate that reproduces the failure and costs less than its own bound.
    /// Returns its index.
    fn accept_first_bounded(&mut self, candidates: &mut dyn Iterator<Item = BoundedPlan>) -> Option<usize> {
        if self.is_exhausted() {
            return None;
        }
        let winner =
            self.pool.first_accepted(candidates, &self.target, self.current.failure, self.work_limit())?;
        self.current = Candidate::new(winner.plan, winner.failure);
        // Some passes accept a costlier plan, so the current plan is not always the best.
        if self.current.cost < self.best.cost {
            // A smaller budget would have stopped at that checkpoint with the previous best plan, so check
            // that plan before replacing it.
            if self.next_check.is_some_and(|checkpoint| checkpoint <= winner.spent_before) {
                self.checkpoint();
            }
            self.best = self.current.clone();
            self.next_check = Some(next_checkpoint(winner.spent_before));
            self.budget.record_improvement(self.best.cost, winner.spent_before);
        }
        Some(winner.index)
    }

    /// Runs the current plan and records its events as actions.
    fn record_actions(&mut self) -> Option<Verdict> {
        let settings = self.target.settings(self.current.failure.events * 2 + 1_000);
        let plan = self.current.plan.clone();
        self.pool.run(&plan, &Settings { story: true, ..settings })
    }
}

impl Pool<'_> {
    fn run(&mut self, plan: &Plan, settings: &Settings) -> Option<Verdict> {
        let verdict = self.runner().run(plan.clone(), settings).ok()?;
        self.spent += run_work(plan, Some(&verdict));
        Some(verdict)
    }
}

impl TargetFailure {
    /// The settings for a run that looks for any violation of this property.
    fn settings_for(property: Property) -> Settings {
        Self { property, trail: None, panic: None }.settings(Settings::default().max_events)
    }
}

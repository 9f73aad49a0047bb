//! Shrinking: reduces a failing run to a minimal, non-random plan that fails in the same way.
//!
//! The module `rounds` repeats these passes until `effort` finds that they no longer make progress:
//!
//! 1. Generate short random plans, in case one fails in the same way (`random_plans`).
//! 2. While the run is long, search for a seed that fails sooner (`reseed`). Convert the run's random
//!    events to explicit actions (`scripted`), remove actions by kind and by delta debugging
//!    (`stages`, `ddmin`), and simplify the rest (`simplify`, `initial_state`).
//! 3. Try small random mutations of the plan, with and without its faults on individual messages
//!    (`annealing`).
//!
//! At fixed amounts of work (checkpoints), each fault is removed in turn to prove that the remaining
//! faults are needed (`needed_faults`).
//!
//! A candidate plan is accepted only if it violates the same property through the same kinds of
//! events (`candidate`). Candidates run in parallel (`pool`), but the number of threads does not
//! affect the result.

mod annealing;
mod candidate;
pub(crate) mod ddmin;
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
use crate::shrink::candidate::{FailurePoint, TargetFailure, budget_used_by_run, is_fault, plan_cost};
use crate::shrink::effort::{WorkBudget, next_stopping_point};
use crate::shrink::needed_faults::FaultCheckedCandidate;
pub use crate::shrink::needed_faults::{needed_faults, needed_faults_of_capsule, needed_faults_with};
use crate::shrink::pool::{PlanWithCostLimit, RunnerPool};
use crate::shrink::scripted::scheduled_time;
use std::sync::atomic::AtomicBool;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::{Action, DEFAULT_OUTAGE_THRESHOLD, Plan};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{Record, TraceRetention};
use whitewater_sim::verdict::Verdict;

const MS: Nanos = 1_000_000;

/// The shortest `run_for` of a scenario. A shorter plan cannot be saved, although a stall may need no time for faults.
const MIN_RUN_FOR: Nanos = MS;

/// A delay counts as short if the minimum election timeout is at least this many times longer. Such a
/// delay cannot prevent an election (§5.6).
const TIMEOUT_TO_DELAY_RATIO: Nanos = 10;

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
    /// The maximum work, in simulation steps, including cluster startup and linearizability searches.
    /// Shrinking ends sooner if it stops making progress. A larger budget never gives a worse result.
    pub budget: u64,
    /// The number of threads. The shrunk plan does not depend on this number.
    pub threads: usize,
}

/// How long and complex a failing run is: its numbers of steps, faults and nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailingRunSize {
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
    pub from: FailingRunSize,
    /// The size of the run of the smallest plan.
    pub to: FailingRunSize,
    /// The positions in the timeline of the remaining faults, if each was proven to be needed. Otherwise empty.
    pub needs: Vec<usize>,
    /// The work that shrinking used, in simulation steps.
    pub spent: u64,
}

/// Shrinks a failing run. Periodically calls `on_smaller_plan` with the smallest plan so far. Setting `abort`
/// stops early with that plan. Returns `None` if the plan does not violate the property.
pub fn shrink(
    failing_case: &FailingCase,
    options: &ShrinkOptions,
    abort: &AtomicBool,
    on_smaller_plan: &mut dyn FnMut(&Plan),
) -> Option<ShrinkResult> {
    shrink_with(failing_case, &Exemptions::default(), options, abort, on_smaller_plan)
}

/// Like [`shrink`], but applies waived properties and known failures, so that a new failure does not
/// shrink into a known one.
pub fn shrink_with(
    failing_case: &FailingCase,
    exemptions: &Exemptions,
    options: &ShrinkOptions,
    abort: &AtomicBool,
    on_smaller_plan: &mut dyn FnMut(&Plan),
) -> Option<ShrinkResult> {
    let mut runner_pool = RunnerPool::new(failing_case, exemptions, options.threads, abort);
    let is_panic = failing_case.property == Property::Panicked;
    // To identify a panic by its cause, run without expectations: the runner reports no failure causes
    // for a run that expects a violation.
    let initial_plan =
        if is_panic { failing_case.plan.clone().without_expectations() } else { failing_case.plan.clone() };
    let settings = TargetFailure::settings_for_property(failing_case.property);
    let verdict = runner_pool
        .run(&initial_plan, &Settings { action_log: true, keep: TraceRetention::All, ..settings })?;
    // With other timings or options, a cluster can fall behind for quite another reason.
    let keeps_cause =
        is_panic || failing_case.property == Property::Progress && failing_case.plan.capacity.is_some();
    let cause = verdict
        .details
        .causes
        .iter()
        .find(|cause| keeps_cause && cause.property() == failing_case.property)
        .cloned();
    let violation = verdict.failure_of(failing_case.property)?;
    let target_failure = TargetFailure {
        property: failing_case.property,
        cause_labels: Some(trail(&verdict.trace, violation)),
        cause,
        may_mix_releases: candidate::has_mixed_releases(&verdict),
    };
    let failure_point = FailurePoint::new(violation, &verdict);
    let fault_count = count_injected_faults(&verdict, failure_point.time);
    let action_templates = random_plans::action_templates(verdict.action_log.as_deref());
    let original_size =
        FailingRunSize { steps: failure_point.step, faults: fault_count, nodes: failing_case.plan.nodes };
    let plan = first_candidate_plan(&failing_case.plan, &verdict);
    let current = Candidate { cost: plan_cost(&plan, failure_point), plan, failure_point };
    let mut shrinker = Shrinker {
        runner_pool,
        target_failure,
        original_plan: current.plan.clone(),
        shortest_random_run: current.clone(),
        // Start with the maximum cost, as a sentinel for "the shrinker has not accepted any plan yet".
        best: Candidate { cost: u64::MAX, ..current.clone() },
        current,
        less_random_candidate: None,
        ddmin_pass_count: 0,
        next_variation_index: 0,
        action_templates,
        budget: WorkBudget::new(options.budget),
        pass_work_limit: u64::MAX,
        fault_check_work_threshold: Some(next_stopping_point(0)),
        best_fault_checked: None,
        on_smaller_plan,
    };
    shrinker.run_rounds();
    let work_spent = shrinker.runner_pool.work_spent;
    let FaultCheckedCandidate { candidate: best, needed_faults } = shrinker.finish();
    // If the shrunk plan still injects faults at random, its timeline does not list all of them, so
    // report the fault count of the original run.
    let fault_count =
        if best.plan.chaos.is_empty() { count_faults(&best.plan) } else { original_size.faults };
    let shrunk_size =
        FailingRunSize { steps: best.failure_point.step, faults: fault_count, nodes: best.plan.nodes };
    Some(ShrinkResult {
        from: original_size,
        to: shrunk_size,
        needs: needed_faults,
        spent: work_spent,
        plan: best.plan,
    })
}

/// Counts the faults that the run injected up to `time`.
fn count_injected_faults(verdict: &Verdict, time: Nanos) -> usize {
    verdict.action_log.as_ref().map_or(0, |action_log| {
        action_log
            .actions
            .iter()
            .filter(|timeline_entry| is_fault(timeline_entry) && scheduled_time(timeline_entry) <= time)
            .count()
    })
}

/// The failing plan without its expectations and measures.
fn first_candidate_plan(failing_plan: &Plan, verdict: &Verdict) -> Plan {
    let mut plan = failing_plan.clone().without_expectations();
    // A run without a partial record is the same without the mode, and must not shrink into a failure that needs one.
    plan.disk.partial_writes = verdict.trace.iter().any(is_partial_write);
    Plan {
        measures: Vec::new(),
        outage_threshold: DEFAULT_OUTAGE_THRESHOLD,
        free: false,
        drawn: Vec::new(),
        ..plan
    }
}

fn is_partial_write(record: &Record) -> bool {
    matches!(record.event(), TraceEvent::PartialWrite { .. })
}

/// A plan that reproduces the failure.
#[derive(Clone, Debug)]
struct Candidate {
    plan: Plan,
    failure_point: FailurePoint,
    cost: u64,
}

impl Candidate {
    /// Creates a candidate, dropping the actions after the failure.
    fn new(mut plan: Plan, failure_point: FailurePoint) -> Self {
        // Keep the timeline entries that wait for a condition. Their time is unknown, so they may have
        // fired before the failure.
        plan.timeline.retain(|timeline_entry| {
            scheduled_time(timeline_entry) <= failure_point.time
                || scheduled_time(timeline_entry) == Nanos::MAX
        });
        // Shorten the run to just after the failure, but never lengthen it, because some failures are
        // detected only when the run ends.
        plan.run_for = plan.run_for.min((failure_point.time / MS + 1) * MS);
        Self { cost: plan_cost(&plan, failure_point), plan, failure_point }
    }
}

/// The state shared by all shrinking passes.
struct Shrinker<'a> {
    runner_pool: RunnerPool<'a>,
    target_failure: TargetFailure,
    current: Candidate,
    /// The smallest failing plan so far: the one with the lowest cost.
    best: Candidate,
    /// A failing plan that is larger than `best` but has fewer sources of randomness. It is a second
    /// starting point for simulated annealing.
    less_random_candidate: Option<Candidate>,
    /// The plan of the failing run.
    original_plan: Plan,
    /// The shortest failing run whose faults and client requests are still generated at random from a seed.
    shortest_random_run: Candidate,
    /// The number of times that delta debugging has been applied to a run with randomly generated faults.
    ddmin_pass_count: u64,
    /// The index of the next scenario variation to try in the search for a seed that fails sooner.
    next_variation_index: u64,
    /// One example of each kind of action in the original failing run. Mutations use these examples as
    /// templates for new actions.
    action_templates: Vec<Action>,
    budget: WorkBudget,
    /// The total amount of work, in simulation steps, at which the current shrinking pass ends.
    pass_work_limit: u64,
    /// The total shrinking work, in simulation steps, after which each fault of the best plan is tested
    /// for being needed to reproduce the failure. `None` if the best plan has already been tested.
    fault_check_work_threshold: Option<u64>,
    /// The cheapest plan whose faults were each removed in turn to verify that the failure needs them.
    /// This is the result of shrinking.
    best_fault_checked: Option<FaultCheckedCandidate>,
    on_smaller_plan: &'a mut dyn FnMut(&Plan),
}

impl ShrinkOptions {
    /// Returns true if shrinking that used `work_spent` steps of work stopped because the budget ran out.
    #[must_use]
    pub fn is_exhausted_by(&self, work_spent: u64) -> bool {
        work_spent >= WorkBudget::new(self.budget).work_limit()
    }
}

impl ShrinkResult {
    /// The size by which shrunk runs are compared: 1 for each step and each node, 12 for each fault and 2 for
    /// each other action, plus penalties for remaining randomness and for initial disk contents.
    #[must_use]
    pub fn cost(&self) -> u64 {
        plan_cost(&self.plan, FailurePoint { step: self.to.steps, time: self.plan.run_for, event_count: 0 })
    }

    /// Returns true if each remaining fault was proven to be needed.
    #[must_use]
    pub fn needs_every_fault(&self) -> bool {
        self.plan.chaos.is_empty() && self.needs.len() == count_faults(&self.plan)
    }
}

impl Shrinker<'_> {
    /// Returns true if the current shrinking pass has used up its share of the simulation step budget,
    /// or shrinking has ended.
    fn is_out_of_work(&self) -> bool {
        self.runner_pool.is_out_of_work(self.work_limit())
    }

    fn work_limit(&self) -> u64 {
        self.pass_work_limit.min(self.budget.work_limit())
    }

    /// Runs a shrinking pass with a limit on the number of steps that it may simulate.
    fn run_with_work_limit(&mut self, max_work: u64, run_pass: impl FnOnce(&mut Self)) {
        let outer_work_limit = self.pass_work_limit;
        // A nested pass may not exceed the limit of the pass that contains it.
        self.pass_work_limit = outer_work_limit.min(self.runner_pool.work_spent.saturating_add(max_work));
        run_pass(self);
        self.pass_work_limit = outer_work_limit;
    }

    /// Returns true if the failure is only detected at the end of the run.
    fn fails_at_end_of_run(&self) -> bool {
        self.current.failure_point.time >= self.current.plan.run_for
    }

    /// Returns true if a delay is acceptable in a shrunk plan. For a stall, the delay must be too short to
    /// cause the stall by itself. For other failures, any delay is acceptable.
    fn is_acceptable_delay(&self, delay: Nanos) -> bool {
        !self.target_failure.is_stall()
            || delay * TIMEOUT_TO_DELAY_RATIO <= self.current.plan.timing.election_timeout_min
    }

    /// Makes the first candidate plan that reproduces the failure and costs less than `max_cost` the current
    /// plan. Returns the position of that plan among the candidates.
    fn accept_first_cheaper(
        &mut self,
        candidates: &mut dyn Iterator<Item = Plan>,
        max_cost: u64,
    ) -> Option<usize> {
        self.accept_first_within_limit(&mut candidates.map(|plan| (plan, max_cost)))
    }

    /// Like `accept_first_cheaper`, but each candidate plan is paired with its own cost limit.
    fn accept_first_within_limit(
        &mut self,
        candidates: &mut dyn Iterator<Item = PlanWithCostLimit>,
    ) -> Option<usize> {
        if self.is_out_of_work() {
            return None;
        }
        let accepted = self.runner_pool.find_first_accepted(
            candidates,
            &self.target_failure,
            self.current.failure_point,
            self.work_limit(),
        )?;
        self.current = Candidate::new(accepted.plan, accepted.failure_point);
        // Some shrinking passes accept a larger plan as an intermediate result, so the current plan is
        // not always the smallest so far.
        if self.current.cost < self.best.cost {
            // A larger budget must never give a worse result. If shrinking with a smaller budget would
            // have stopped by now, it would have returned the previous best plan, so check which of
            // that plan's faults are needed before replacing it.
            if self
                .fault_check_work_threshold
                .is_some_and(|work_threshold| work_threshold <= accepted.work_spent_before)
            {
                self.check_best_plan_faults();
            }
            self.best = self.current.clone();
            self.fault_check_work_threshold = Some(next_stopping_point(accepted.work_spent_before));
            self.budget.record_improvement(self.best.cost, accepted.work_spent_before);
        }
        Some(accepted.candidate_index)
    }

    /// Runs the current plan and returns a verdict with an action log: the run's faults, timeouts,
    /// requests and messages, listed as actions that a plan can repeat.
    fn run_with_action_log(&mut self) -> Option<Verdict> {
        let settings = self.target_failure.run_settings(self.current.failure_point.event_count * 2 + 1_000);
        let plan = self.current.plan.clone();
        self.runner_pool.run(&plan, &Settings { action_log: true, ..settings })
    }
}

impl RunnerPool<'_> {
    fn run(&mut self, plan: &Plan, settings: &Settings) -> Option<Verdict> {
        let verdict = self.runner().run(plan.clone(), settings).ok()?;
        self.work_spent += budget_used_by_run(plan, Some(&verdict));
        Some(verdict)
    }
}

impl TargetFailure {
    /// The settings for a run that looks for any violation of this property.
    fn settings_for_property(property: Property) -> Settings {
        Self { property, cause_labels: None, cause: None, may_mix_releases: true }
            .run_settings(Settings::default().max_events)
    }
}

//! Runs a candidate plan for the shrinker, decides whether it reproduces the failure, and computes the
//! plan's cost.
//!
//! A failure is reproduced if the same property is violated and the chain of events that caused the
//! violation has the same kinds of events. A panic must also have the same cause. The cost measures how
//! hard the run is to read: it is a weighted sum of faults, other actions and steps, in which faults
//! weigh most.

use crate::causes::trail::trail;
use crate::shrink::initial_state::has_reachable_initial_state;
use crate::shrink::scripted::scheduled_time;
use std::panic::{AssertUnwindSafe, catch_unwind};
use whitewater_check::exemptions::Cause;
use whitewater_check::finding::Finding;
use whitewater_check::property::{Property, PropertyClass};
use whitewater_check::types::Nanos;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{Action, ClockPlan, CrashMode, InitialState, Plan, TimelineEntry};
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::Verdict;

/// How much each fault adds to a plan's cost. One simulation step adds 1, and any other action adds
/// `ACTION_COST`.
const FAULT_COST: u64 = 12;
const ACTION_COST: u64 = 2;

/// The work charged to the shrink budget for creating a cluster, in simulation steps.
pub(super) const STARTUP_COST_IN_STEPS: u64 = 25;

/// Loading this many log entries from a node's initial disk is charged to the shrink budget as one
/// simulation step.
const LOG_ENTRIES_PER_WORK_UNIT: u64 = 8;

/// The work charged to the shrink budget for one linearizability search, in simulation steps per client
/// operation.
const LINEARIZABILITY_WORK_PER_OP: u64 = 8;

/// The maximum number of linearizability searches per run that are charged to the shrink budget.
const MAX_CHARGED_LINEARIZABILITY_SEARCHES: u64 = 16;

/// The failure that every plan accepted by the shrinker must reproduce.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TargetFailure {
    /// The violated property.
    pub property: Property,
    /// The kinds of the events that caused the violation, latest first. `None` if any violation of the
    /// property is accepted.
    pub cause_labels: Option<Vec<&'static str>>,
    /// The cause of a panic or of a failed capacity check. `None` for other failures, or if the runner reports none.
    pub cause: Option<Cause>,
    /// Whether nodes of two releases may run together. A product need not support that, so shrinking must not begin it.
    pub may_mix_releases: bool,
}

/// The point in a candidate's run at which the failure is detected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FailurePoint {
    pub step: u32,
    pub time: Nanos,
    /// The number of events that the simulator processed in the run, including those that no node handled.
    pub event_count: u64,
}

impl FailurePoint {
    /// The point at which `violation` was detected. The event count is that of the whole run.
    pub(super) fn new(violation: &Finding, verdict: &Verdict) -> Self {
        Self { step: violation.at.step.max(1), time: violation.at.time, event_count: verdict.events }
    }
}

/// The result of running a candidate: a simplified plan that the shrinker is trying out.
#[derive(Clone, Copy, Debug)]
pub(super) struct CandidateResult {
    /// Where the failure was detected, if the candidate reproduces it.
    pub failure_point: Option<FailurePoint>,
    /// The work that the run used from the shrink budget, in simulation steps.
    pub budget_used: u64,
}

/// Returns true if a timeline entry counts as a fault. A forced election timeout does not count:
/// timers never expire by themselves in a shrunk plan, so timeout actions are needed to drive the run.
pub(super) fn is_fault(timeline_entry: &TimelineEntry) -> bool {
    timeline_entry.action.is_fault() && !matches!(timeline_entry.action, Action::Timeout(_))
}

/// The number of faults in the timeline of a plan.
#[must_use]
pub fn count_faults(plan: &Plan) -> usize {
    plan.timeline.iter().filter(|timeline_entry| is_fault(timeline_entry)).count()
}

/// The cost that the shrinker minimizes: a measure, in simulation steps, of how hard the plan's failing
/// run is to read.
pub(super) fn plan_cost(plan: &Plan, failure_point: FailurePoint) -> u64 {
    cost_of_actions_until(plan, failure_point.time) + u64::from(failure_point.step)
}

/// A plan's cost (the size that the shrinker minimizes) before the plan is run: counts all of its
/// actions, but no simulation steps.
pub(super) fn cost_without_steps(plan: &Plan) -> u64 {
    cost_of_actions_until(plan, plan.run_for)
}

fn cost_of_actions_until(plan: &Plan, time: Nanos) -> u64 {
    // Actions scheduled after the failure do not count toward the plan's size, because the shrinker
    // drops them when it accepts the plan.
    let actions_before_failure =
        plan.timeline.iter().filter(|timeline_entry| scheduled_time(timeline_entry) <= time);
    let action_cost =
        |timeline_entry: &TimelineEntry| if is_fault(timeline_entry) { FAULT_COST } else { ACTION_COST };
    actions_before_failure.map(action_cost).sum::<u64>()
        + initial_state_cost(plan)
        + randomness_cost(plan)
        + u64::from(plan.nodes)
}

/// The amount that the nodes' initial disk contents add to the size that the shrinker minimizes, in
/// simulation steps. Longer logs and higher terms add more.
fn initial_state_cost(plan: &Plan) -> u64 {
    let bit_length = |number: u64| u64::from(u64::BITS - number.leading_zeros());
    let disk_cost = |initial_state: &InitialState| {
        ACTION_COST
            + u64::from(initial_state.nodes.count_ones())
            + bit_length(initial_state.term)
            + bit_length(initial_state.log.len() as u64)
    };
    plan.stored.iter().map(disk_cost).sum()
}

/// The work that a run uses from the shrink budget, in simulation steps. `verdict` is `None` for a run
/// that did not start.
pub(super) fn budget_used_by_run(plan: &Plan, verdict: Option<&Verdict>) -> u64 {
    let steps = verdict.map_or(0, |verdict| u64::from(verdict.steps));
    // Actions that intercept messages slow the run down, because the simulator compares every message
    // with each of their filters. Count that against the shrink budget.
    let message_filter_count = plan
        .timeline
        .iter()
        .filter(|timeline_entry| timeline_entry.action.message_selector().is_some())
        .count() as u64;
    let log_entry_count = |initial_state: &InitialState| {
        u64::from(initial_state.nodes.count_ones()) * initial_state.log.len() as u64
    };
    let initial_log_entries = plan.stored.iter().map(log_entry_count).sum::<u64>();
    STARTUP_COST_IN_STEPS
        + steps
        + steps * message_filter_count / 128
        + initial_log_entries / LOG_ENTRIES_PER_WORK_UNIT
        + verdict.map_or(0, linearizability_work)
}

/// Estimates the work of a run's linearizability searches, in simulation steps. The checker starts one
/// search for each client response that does not match the order of the log.
fn linearizability_work(verdict: &Verdict) -> u64 {
    let log_order_violation = verdict
        .invariant_violations
        .iter()
        .find(|violation| violation.finding.property == Property::LogOrder);
    log_order_violation.map_or(0, |log_order_violation| {
        log_order_violation.count.min(MAX_CHARGED_LINEARIZABILITY_SEARCHES)
            * verdict.commits
            * LINEARIZABILITY_WORK_PER_OP
    })
}

/// The amount that a plan's sources of randomness add to its cost. 0 if the plan has no randomness.
pub(super) fn randomness_cost(plan: &Plan) -> u64 {
    let is_random = |distribution: &Distribution| u64::from(distribution.min() < distribution.max());
    let network = &plan.network;
    let link_latencies = network.links.iter().map(|(_, _, link)| &link.latency).chain([&network.all.latency]);
    let network_randomness = link_latencies.map(is_random).max().unwrap_or(0);
    let random_generator_count = u64::from(!plan.clients.is_empty()) + u64::from(!plan.chaos.is_empty());
    let disk_randomness = is_random(&plan.disk.sync)
        + u64::from(matches!(plan.disk.crash_leaves, CrashMode::Some | CrashMode::Any));
    let clock_randomness = u64::from(plan.clock != ClockPlan::default());
    // Weight the sources of randomness so that the shrinker removes random clients and faults first.
    random_generator_count * 300 + network_randomness * 110 + disk_randomness * 30 + clock_randomness * 20
}

pub(super) fn has_mixed_releases(verdict: &Verdict) -> bool {
    verdict.details.releases.as_ref().is_some_and(|releases| releases.has_mixed)
}

impl TargetFailure {
    /// The settings for running a candidate for at most `max_events` events.
    pub(super) fn run_settings(&self, max_events: u64) -> Settings {
        // A protocol invariant violation does not end a run by default, so stop at it explicitly.
        let stop_on_property =
            Some(self.property).filter(|property| property.class() == PropertyClass::Early);
        // Record the trace only if it is needed to compare the events that caused the violation, because
        // recording slows the run.
        let needs_trace = self.cause_labels.as_ref().is_some_and(|cause_labels| !cause_labels.is_empty())
            && !self.is_stall();
        let trace_retention = if needs_trace { TraceRetention::All } else { TraceRetention::Nothing };
        Settings { keep: trace_retention, until: stop_on_property, max_events, ..Settings::default() }
    }

    pub(super) fn run_candidate(
        &self,
        runner: &mut dyn Runner,
        plan: &Plan,
        max_events: u64,
    ) -> CandidateResult {
        // Reject initial disk contents that no Raft execution could produce, because a failure from such
        // a state would not show a bug.
        if !has_reachable_initial_state(plan) {
            return CandidateResult { failure_point: None, budget_used: STARTUP_COST_IN_STEPS };
        }
        // A generated plan may cause a panic outside the system under test. Such a panic does not
        // reproduce the failure.
        let run_plan = AssertUnwindSafe(|| runner.run(plan.clone(), &self.run_settings(max_events)));
        match catch_unwind(run_plan) {
            Ok(Ok(verdict)) => {
                let budget_used = budget_used_by_run(plan, Some(&verdict));
                // Compare panic causes too: all panics violate the same property, but panics with
                // different messages may be different bugs.
                let is_same_cause =
                    self.cause.as_ref().is_none_or(|cause| verdict.details.causes.contains(cause));
                let is_supported = self.may_mix_releases || !has_mixed_releases(&verdict);
                CandidateResult {
                    failure_point: self
                        .find_reproduction(&verdict, plan.run_for)
                        .filter(|_| is_same_cause && is_supported),
                    budget_used,
                }
            }
            Ok(Err(_)) | Err(_) => {
                CandidateResult { failure_point: None, budget_used: budget_used_by_run(plan, None) }
            }
        }
    }

    /// Returns true if the failure is a stall: the cluster does not recover after the faults end.
    pub(super) fn is_stall(&self) -> bool {
        self.property == Property::Progress
    }

    /// Returns the point at which a run reproduces this failure, if it does. The violation must be
    /// detected no later than `faults_end_at`, when fault injection stops. That limit does not apply to
    /// a liveness failure, or if any violation of the property is accepted.
    pub(super) fn find_reproduction(&self, verdict: &Verdict, faults_end_at: Nanos) -> Option<FailurePoint> {
        let violation = verdict.failure_of(self.property)?;
        let has_same_causes =
            |expected_causes: &Vec<&str>| *expected_causes == trail(&verdict.trace, violation);
        let is_within_time_limit =
            self.is_stall() || self.cause_labels.is_none() || violation.at.time <= faults_end_at;
        let is_same_failure = is_within_time_limit && self.cause_labels.as_ref().is_none_or(has_same_causes);
        is_same_failure.then(|| FailurePoint::new(violation, verdict))
    }
}

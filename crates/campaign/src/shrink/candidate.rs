//! Runs a candidate plan, decides whether it reproduces the failure, and computes its cost.
//!
//! A failure is the same if it violates the same property with the same kind of causal trail and,
//! for a panic, has the same cause. The cost measures how hard the run is to read: it counts
//! faults, other actions and steps, and faults weigh most.

use crate::causes::trail::trail;
use crate::shrink::initial_state::is_reachable_state;
use crate::shrink::scripted::time_of;
use std::panic::{AssertUnwindSafe, catch_unwind};
use whitewater_check::exemptions::Cause;
use whitewater_check::finding::Finding;
use whitewater_check::property::{Class, Property};
use whitewater_check::types::Nanos;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{Action, ClockPlan, CrashMode, InitialState, Plan, TimelineEntry};
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::Verdict;

/// The cost of a fault, and of any other action, in steps.
const FAULT_COST: u64 = 12;
const ACTION_COST: u64 = 2;

/// The work to create a cluster, in steps.
pub(super) const RUN_OVERHEAD: u64 = 25;

/// Starting a node with this many log entries on disk counts as one step of work.
const ENTRIES_PER_STEP: u64 = 8;

/// The work of one linearizability search, in steps per operation.
const SEARCH_WORK_PER_OP: u64 = 8;

/// The maximum number of linearizability searches per run that count as expensive.
const MAX_LONG_SEARCHES: u64 = 16;

/// The failure that candidates must reproduce.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TargetFailure {
    /// The violated property.
    pub property: Property,
    /// The causal trail, latest first. `None` if any trail is accepted.
    pub trail: Option<Vec<&'static str>>,
    /// The cause of the panic, if the failure is one and the runner reports causes.
    pub panic: Option<Cause>,
}

/// The point in a candidate's run at which the failure is detected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FailurePoint {
    pub step: u32,
    pub time: Nanos,
    /// The number of events up to then, including events that are not steps.
    pub events: u64,
}

impl FailurePoint {
    /// The point at which `finding` was detected. The event count is that of the whole run.
    pub(super) fn new(finding: &Finding, verdict: &Verdict) -> Self {
        Self { step: finding.at.step.max(1), time: finding.at.time, events: verdict.events }
    }
}

/// The result of running a candidate.
#[derive(Clone, Copy, Debug)]
pub(super) struct CandidateResult {
    /// Where the failure was detected, if the candidate reproduces it.
    pub failure: Option<FailurePoint>,
    /// The work of the run, in steps.
    pub work: u64,
}

/// Returns true if an action is a fault. An election timeout is not, even an early one: timers do
/// not expire by themselves in a shrunk plan, so timeout actions drive the run.
pub(super) fn is_fault(entry: &TimelineEntry) -> bool {
    entry.act.is_fault() && !matches!(entry.act, Action::Timeout(_))
}

/// The number of faults in the timeline of a plan.
#[must_use]
pub fn count_faults(plan: &Plan) -> usize {
    plan.timeline.iter().filter(|entry| is_fault(entry)).count()
}

/// The cost of a plan, in steps: a measure of how hard its failing run is to read.
pub(super) fn cost(plan: &Plan, failure: FailurePoint) -> u64 {
    cost_until(plan, failure.time) + u64::from(failure.step)
}

/// The cost of a plan excluding its steps, assuming that the failure follows its last action.
pub(super) fn cost_without_steps(plan: &Plan) -> u64 {
    cost_until(plan, plan.run_for)
}

fn cost_until(plan: &Plan, time: Nanos) -> u64 {
    // Actions after the failure are dropped from an accepted plan, so they cost nothing.
    let entries = plan.timeline.iter().filter(|entry| time_of(entry) <= time);
    let weight = |entry: &TimelineEntry| if is_fault(entry) { FAULT_COST } else { ACTION_COST };
    entries.map(weight).sum::<u64>()
        + initial_state_cost(plan)
        + randomness_cost(plan)
        + u64::from(plan.nodes)
}

/// The cost of the initial disk contents, in steps. Longer logs and higher terms cost more.
fn initial_state_cost(plan: &Plan) -> u64 {
    let bit_length = |number: u64| u64::from(u64::BITS - number.leading_zeros());
    let stored_cost = |stored: &InitialState| {
        ACTION_COST
            + u64::from(stored.nodes.count_ones())
            + bit_length(stored.term)
            + bit_length(stored.log.len() as u64)
    };
    plan.stored.iter().map(stored_cost).sum()
}

/// The work of a run, in steps. `verdict` is `None` for a run that did not start.
pub(super) fn run_work(plan: &Plan, verdict: Option<&Verdict>) -> u64 {
    let steps = verdict.map_or(0, |verdict| u64::from(verdict.steps));
    // Every message is compared with every action that selects messages.
    let selector_count = plan.timeline.iter().filter(|entry| entry.act.messages().is_some()).count() as u64;
    let entry_count = |stored: &InitialState| u64::from(stored.nodes.count_ones()) * stored.log.len() as u64;
    let stored_entries = plan.stored.iter().map(entry_count).sum::<u64>();
    RUN_OVERHEAD
        + steps
        + steps * selector_count / 128
        + stored_entries / ENTRIES_PER_STEP
        + verdict.map_or(0, linearizability_work)
}

/// The work of the linearizability searches, one per response that does not match the log order.
fn linearizability_work(verdict: &Verdict) -> u64 {
    let mismatch = verdict.early.iter().find(|violation| violation.finding.property == Property::LogOrder);
    mismatch
        .map_or(0, |mismatch| mismatch.count.min(MAX_LONG_SEARCHES) * verdict.commits * SEARCH_WORK_PER_OP)
}

/// The cost of the random parts of a plan, in steps. 0 if nothing is random.
pub(super) fn randomness_cost(plan: &Plan) -> u64 {
    let is_random = |distribution: &Distribution| u64::from(distribution.min() < distribution.max());
    let network = &plan.network;
    let links = network.links.iter().map(|(_, _, link)| &link.latency).chain([&network.all.latency]);
    let random_network = links.map(is_random).max().unwrap_or(0);
    let generators = u64::from(!plan.clients.is_empty()) + u64::from(!plan.chaos.is_empty());
    let random_disks = is_random(&plan.disk.sync)
        + u64::from(matches!(plan.disk.crash_leaves, CrashMode::Some | CrashMode::Any));
    let random_clocks = u64::from(plan.clock != ClockPlan::default());
    // Weight the sources of randomness so that the shrinker removes clients and chaos first.
    generators * 300 + random_network * 110 + random_disks * 30 + random_clocks * 20
}

impl TargetFailure {
    /// The settings for running a candidate for at most `max_events` events.
    pub(super) fn settings(&self, max_events: u64) -> Settings {
        // A protocol invariant violation does not end a run by default, so stop at it explicitly.
        let stop_on = Some(self.property).filter(|property| property.class() == Class::Early);
        // The trace is only needed to compute a causal trail, and recording it slows the run.
        let needs_trace = self.trail.as_ref().is_some_and(|trail| !trail.is_empty()) && !self.is_stall();
        let keep = if needs_trace { Keep::All } else { Keep::Nothing };
        Settings { keep, until: stop_on, max_events, ..Settings::default() }
    }

    pub(super) fn run_candidate(
        &self,
        runner: &mut dyn Runner,
        plan: &Plan,
        max_events: u64,
    ) -> CandidateResult {
        // No Raft execution produces these initial disks, so a failure would prove nothing.
        if !is_reachable_state(plan) {
            return CandidateResult { failure: None, work: RUN_OVERHEAD };
        }
        // A generated plan may panic outside the system under test. That does not count as a failure.
        let run = AssertUnwindSafe(|| runner.run(plan.clone(), &self.settings(max_events)));
        match catch_unwind(run) {
            Ok(Ok(verdict)) => {
                let work = run_work(plan, Some(&verdict));
                // All panics share one property, although each message may be a different bug.
                let is_same_panic = self.panic.as_ref().is_none_or(|cause| runner.causes().contains(cause));
                CandidateResult {
                    failure: self.find_in(&verdict, plan.run_for).filter(|_| is_same_panic),
                    work,
                }
            }
            Ok(Err(_)) | Err(_) => CandidateResult { failure: None, work: run_work(plan, None) },
        }
    }

    /// Returns true if the failure is a stall: the cluster does not recover after the faults end.
    pub(super) fn is_stall(&self) -> bool {
        self.property == Property::Progress
    }

    /// Returns where a run reproduces the failure. It must be detected before the settle phase, unless
    /// it is a stall or any trail is accepted.
    pub(super) fn find_in(&self, verdict: &Verdict, end: Nanos) -> Option<FailurePoint> {
        let finding = verdict.failure_of(self.property)?;
        let has_same_trail = |expected: &Vec<&str>| *expected == trail(&verdict.trace, finding);
        let in_time = self.is_stall() || self.trail.is_none() || finding.at.time <= end;
        let is_same = in_time && self.trail.as_ref().is_none_or(has_same_trail);
        is_same.then(|| FailurePoint::new(finding, verdict))
    }
}

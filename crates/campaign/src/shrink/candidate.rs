//! Runs a candidate and decides if it shows the same failure, and how much it costs a reader.
//!
//! It is the same failure if the same property is violated with the same kind of causal trail, and a panic has the same
//! cause. The cost counts faults, other acts and steps. Faults count most.

use crate::causes::trail::trail;
use crate::shrink::initial_state::is_possible;
use crate::shrink::scripted::time_of;
use std::panic::{AssertUnwindSafe, catch_unwind};
use whitewater_check::exemptions::Cause;
use whitewater_check::finding::Finding;
use whitewater_check::property::{Class, Property};
use whitewater_check::types::Nanos;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{Act, ClockPlan, CrashLeaves, Plan, Stored, TimelineAct};
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::Verdict;

/// The cost of a fault, and of any other act, in steps.
const FAULT: u64 = 12;
const ACT: u64 = 2;

/// The work to create a cluster, in steps.
pub(super) const RUN: u64 = 25;

/// To start a node with this many entries on its disk is as much work as a step.
const ENTRIES: u64 = 8;

/// The work of a search for an order of the operations, in steps for each operation.
const SEARCH: u64 = 8;

/// At most this many searches of a run take long.
const LONG_SEARCHES: u64 = 16;

/// The failure to look for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Goal {
    /// The violated property.
    pub property: Property,
    /// The causal trail, latest first. `None` if any trail will do.
    pub trail: Option<Vec<&'static str>>,
    /// The cause of the panic, if the failure is one and the runner reports causes.
    pub panic: Option<Cause>,
}

/// The point at which a candidate shows the failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Sighting {
    /// The step that shows it.
    pub step: u32,
    /// The virtual time.
    pub time: Nanos,
    /// The number of events up to then, including events that are not steps.
    pub events: u64,
}

impl Sighting {
    /// The point at which a run showed `finding`, with the events of the whole run.
    pub(super) fn of(finding: &Finding, verdict: &Verdict) -> Self {
        Self { step: finding.at.step.max(1), time: finding.at.time, events: verdict.events }
    }
}

/// The result of a candidate.
#[derive(Clone, Copy, Debug)]
pub(super) struct Observation {
    /// Where it shows the failure, if it does.
    pub seen: Option<Sighting>,
    /// The cost of the run, in steps.
    pub work: u64,
}

/// Returns true if an act is a fault. An election timeout is not a fault, even an early one: timers do not expire by
/// themselves in a shrunk plan, so these acts drive the run.
pub(super) fn is_fault(act: &TimelineAct) -> bool {
    act.act.does_harm() && !matches!(act.act, Act::Timeout(_))
}

/// The number of faults in the timeline of a plan.
#[must_use]
pub fn faults(plan: &Plan) -> usize {
    plan.timeline.iter().filter(|act| is_fault(act)).count()
}

/// The cost of a plan for a reader, in steps.
pub(super) fn cost(plan: &Plan, seen: Sighting) -> u64 {
    cost_until(plan, seen.time) + u64::from(seen.step)
}

/// The cost of a plan apart from its steps, if the failure shows after its last act.
pub(super) fn cost_without_steps(plan: &Plan) -> u64 {
    cost_until(plan, plan.run_for)
}

fn cost_until(plan: &Plan, time: Nanos) -> u64 {
    let acts = plan.timeline.iter().filter(|act| time_of(act) <= time);
    let weight = |act: &TimelineAct| if is_fault(act) { FAULT } else { ACT };
    acts.map(weight).sum::<u64>() + history(plan) + luck(plan) + u64::from(plan.nodes)
}

/// The cost of what disks hold at the start, in steps. Long logs and large terms cost more than others.
fn history(plan: &Plan) -> u64 {
    let digits = |number: u64| u64::from(u64::BITS - number.leading_zeros());
    let held = |stored: &Stored| {
        ACT + u64::from(stored.nodes.count_ones()) + digits(stored.term) + digits(stored.log.len() as u64)
    };
    plan.stored.iter().map(held).sum()
}

/// How much work a run is, in steps. `None` stands for a run that did not begin.
pub(super) fn work(plan: &Plan, verdict: Option<&Verdict>) -> u64 {
    let steps = verdict.map_or(0, |verdict| u64::from(verdict.steps));
    // Every message is compared with every act that selects messages.
    let picks = plan.timeline.iter().filter(|act| act.act.messages().is_some()).count() as u64;
    let held = |stored: &Stored| u64::from(stored.nodes.count_ones()) * stored.log.len() as u64;
    let stored = plan.stored.iter().map(held).sum::<u64>();
    RUN + steps + steps * picks / 128 + stored / ENTRIES + verdict.map_or(0, searches)
}

/// The work to search for an order of all operations, after each answer that does not fit the log.
fn searches(verdict: &Verdict) -> u64 {
    let unfit = verdict.early.iter().find(|early| early.finding.property == Property::LogOrder);
    unfit.map_or(0, |unfit| unfit.count.min(LONG_SEARCHES) * verdict.commits * SEARCH)
}

/// The cost of the random parts of a plan, in steps. 0 if nothing is random.
pub(super) fn luck(plan: &Plan) -> u64 {
    let varies = |times: &Distribution| u64::from(times.min() < times.max());
    let network = &plan.network;
    let links = network.links.iter().map(|(_, _, link)| &link.latency).chain([&network.all.latency]);
    let messages = links.map(varies).max().unwrap_or(0);
    let somebody = u64::from(!plan.clients.is_empty()) + u64::from(!plan.chaos.is_empty());
    let disks = varies(&plan.disk.sync)
        + u64::from(matches!(plan.disk.crash_leaves, CrashLeaves::Some | CrashLeaves::Any));
    let clocks = u64::from(plan.clock != ClockPlan::default());
    somebody * 300 + messages * 110 + disks * 30 + clocks * 20
}

impl Goal {
    /// The settings for the run of a candidate, which ends after `max_events` events at the latest.
    pub(super) fn settings(&self, max_events: u64) -> Settings {
        let until = Some(self.property).filter(|property| property.class() == Class::Early);
        let has_trail = self.trail.as_ref().is_some_and(|trail| !trail.is_empty()) && !self.is_stall();
        let keep = if has_trail { Keep::All } else { Keep::Nothing };
        Settings { keep, until, max_events, ..Settings::default() }
    }

    /// Runs a candidate.
    pub(super) fn look(&self, runner: &mut dyn Runner, plan: &Plan, max_events: u64) -> Observation {
        if !is_possible(plan) {
            return Observation { seen: None, work: RUN };
        }
        // A made-up plan may cause a panic outside the system under test. Such a candidate does not count as a failure.
        let run = AssertUnwindSafe(|| runner.run(plan.clone(), &self.settings(max_events)));
        match catch_unwind(run) {
            Ok(Ok(verdict)) => {
                let work = work(plan, Some(&verdict));
                // All panics share one property, although each message may be a different bug.
                let is_same_panic = self.panic.as_ref().is_none_or(|cause| runner.causes().contains(cause));
                Observation { seen: self.seen_in(&verdict, plan.run_for).filter(|_| is_same_panic), work }
            }
            Ok(Err(_)) | Err(_) => Observation { seen: None, work: work(plan, None) },
        }
    }

    /// Returns true if the failure is that the cluster does not settle.
    pub(super) fn is_stall(&self) -> bool {
        self.property == Property::Progress
    }

    /// Returns where a run shows the failure. The failure must appear before the cluster is made to settle, unless the
    /// failure is that it does not settle, or any trail will do.
    pub(super) fn seen_in(&self, verdict: &Verdict, end: Nanos) -> Option<Sighting> {
        let finding = verdict.found_of(self.property)?;
        let same = |wanted: &Vec<&str>| *wanted == trail(&verdict.trace, finding);
        let in_time = self.is_stall() || self.trail.is_none() || finding.at.time <= end;
        let is_same = in_time && self.trail.as_ref().is_none_or(same);
        is_same.then(|| Sighting::of(finding, verdict))
    }
}

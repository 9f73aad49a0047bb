//! Shrinking: turns a failing run into the smallest plan that fails in the same way, without random events.
//!
//! 1. Make up short plans, in the hope that one fails in the same way (`random_plans`).
//! 2. If none does, write out every random event as an act (`scripted`), leave out acts in halves and smaller parts
//!    (`ddmin`), and simplify the rest: fewer nodes and terms, shorter times, constant delays (`simplify`), less on disks
//!    at the start (`initial_state`).
//! 3. Try small random changes (`search`). While the plan stays long, repeat the steps above in another order.
//! 4. Leave out each fault in turn, which proves that every remaining fault is needed (`needed_faults`).
//!
//! A candidate counts only if it violates the same property with the same kind of causal trail (`candidate`). All threads
//! try candidates at the same time (`pool`); their number does not change the result.

mod candidate;
mod ddmin;
mod initial_state;
mod needed_faults;
mod pool;
mod random_plans;
mod scripted;
mod search;
mod simplify;
mod stages;

use crate::causes::trail::trail;
use crate::jobs::batch::MakeRunner;
pub use crate::shrink::candidate::faults;
use crate::shrink::candidate::{Goal, Sighting, cost, is_fault, work};
pub use crate::shrink::needed_faults::{needs, needs_with};
use crate::shrink::pool::{Bounded, Pool, Terms};
use crate::shrink::scripted::time_of;
use std::sync::atomic::AtomicBool;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_check::types::Nanos;
use whitewater_sim::plan::{Act, Plan};
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Verdict;

const MS: Nanos = 1_000_000;

/// A delay is short if an election timeout is at least this many times as long. A short delay does not prevent an
/// election (§5.6).
const SHORT: Nanos = 10;

/// If the best plan costs more than this, in steps, new plans are made up.
const LONG: u64 = 90;

/// A failing run that is to be made smaller.
#[derive(Clone, Debug)]
pub struct Case {
    /// The plan of the failing run.
    pub plan: Plan,
    /// The violated property.
    pub property: Property,
    /// Makes runners of the system.
    pub runner: MakeRunner,
}

/// The limits of shrinking.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct How {
    /// The most work, in steps. It is work, too, to start a cluster, and to search for an order of its operations.
    pub budget: u64,
    /// The number of threads. It does not change the result.
    pub threads: usize,
}

/// The size of a failing run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    /// The step that shows the violation.
    pub steps: u32,
    /// The number of faults before the violation.
    pub faults: usize,
    /// The number of nodes.
    pub nodes: u8,
}

/// The result of shrinking.
#[derive(Clone, Debug)]
pub struct Shrunk {
    /// The smallest plan that fails the same way.
    pub plan: Plan,
    /// The size of the original run.
    pub from: Size,
    /// The size of the run of the smallest plan.
    pub to: Size,
    /// The positions in the timeline of the remaining faults, if each was proven to be needed. Otherwise empty.
    pub needs: Vec<usize>,
    /// The work that was done, in steps.
    pub spent: u64,
}

/// Makes a failing run smaller. Calls `keep` with the smallest plan so far, several times. Raising `abort` ends the
/// work with that plan. Returns `None` if the plan does not violate the property.
pub fn shrink(case: &Case, how: &How, abort: &AtomicBool, keep: &mut dyn FnMut(&Plan)) -> Option<Shrunk> {
    shrink_with(case, &Exemptions::default(), how, abort, keep)
}

/// Like [`shrink`], with waivers and known failures, so that a new failure does not shrink into a known one.
pub fn shrink_with(
    case: &Case,
    exemptions: &Exemptions,
    how: &How,
    abort: &AtomicBool,
    keep: &mut dyn FnMut(&Plan),
) -> Option<Shrunk> {
    let mut pool = Pool::new(case.runner, exemptions, how.threads, abort);
    let first = pool.run(&case.plan, &Settings { story: true, ..Goal::all_of(case.property) })?;
    let finding = first.found_of(case.property)?;
    let goal = Goal { property: case.property, trail: Some(trail(&first.trace, finding)) };
    let seen = Sighting::of(finding, &first);
    let faults = first.story.as_ref().map_or(0, |story| {
        story.acts.iter().filter(|act| is_fault(act) && time_of(act) <= seen.time).count()
    });
    let palette = random_plans::palette(first.story.as_deref());
    let from = Size { steps: seen.step, faults, nodes: case.plan.nodes };
    let plan = Plan { measures: Vec::new(), free: false, ..case.plan.clone().without_expectations() };
    let now = Candidate { plan, seen, cost: u64::MAX };
    let mut shrinker = Shrinker {
        pool,
        goal,
        best: now.clone(),
        now,
        spare: None,
        told: None,
        descents: 0,
        palette,
        budget: how.budget,
        keep,
    };
    let needs = shrinker.shrink(&first);
    let Shrinker { pool, best, .. } = shrinker;
    // While the plan still draws random faults, the faults in its timeline are not all faults.
    let faults = if best.plan.chaos.is_empty() { candidate::faults(&best.plan) } else { from.faults };
    let to = Size { steps: best.seen.step, faults, nodes: best.plan.nodes };
    Some(Shrunk { from, to, needs, spent: pool.spent, plan: best.plan })
}

/// A plan that shows the failure.
#[derive(Clone, Debug)]
struct Candidate {
    plan: Plan,
    seen: Sighting,
    cost: u64,
}

/// The state of the work.
struct Shrinker<'a> {
    pool: Pool<'a>,
    goal: Goal,
    /// The current candidate.
    now: Candidate,
    /// The candidate with the lowest cost so far.
    best: Candidate,
    /// A candidate with fewer random parts than the best one, but a higher cost.
    spare: Option<Candidate>,
    /// The recorded run with its events written out, before it was taken apart.
    told: Option<Candidate>,
    /// How many times it was taken apart.
    descents: u64,
    /// The kinds of acts in the failing run. New acts are made from them.
    palette: Vec<Act>,
    budget: u64,
    keep: &'a mut dyn FnMut(&Plan),
}

impl Shrunk {
    /// Returns true if each remaining fault was proven to be needed.
    #[must_use]
    pub fn needs_every_fault(&self) -> bool {
        self.plan.chaos.is_empty() && self.needs.len() == faults(&self.plan)
    }
}

impl Shrinker<'_> {
    /// Returns true if the budget is spent or the work was aborted.
    fn is_over(&self) -> bool {
        self.pool.is_over(self.budget)
    }

    /// Returns true if the failure only shows at the end of the run.
    fn is_seen_at_end(&self) -> bool {
        self.now.seen.time >= self.now.plan.run_for
    }

    /// Returns true if a delay of this length cannot be the reason why a cluster does not settle.
    fn is_short(&self, time: Nanos) -> bool {
        !self.goal.is_stall() || time * SHORT <= self.now.plan.timing.election_timeout_min
    }

    /// The rest of the budget, in steps.
    fn left(&self) -> u64 {
        self.budget.saturating_sub(self.pool.spent)
    }

    /// The conditions that a candidate must meet.
    fn terms(&self) -> Terms {
        let max_events = self.now.seen.events * 5 / 4 + 300;
        Terms { goal: self.goal.clone(), max_events }
    }

    /// Takes the first candidate that shows the failure and costs less than `below`. Returns its position.
    fn take(&mut self, candidates: &mut dyn Iterator<Item = Plan>, below: u64) -> Option<usize> {
        self.take_below(&mut candidates.map(|plan| (plan, below)))
    }

    /// Takes the first candidate that shows the failure and costs less than its own bound. Returns its position.
    fn take_below(&mut self, candidates: &mut dyn Iterator<Item = Bounded>) -> Option<usize> {
        if self.is_over() {
            return None;
        }
        let hit = self.pool.first(candidates, &self.terms(), self.budget)?;
        self.adopt(hit.plan, hit.seen);
        Some(hit.place)
    }

    /// Makes a failing plan the current candidate, and removes the acts after the failure.
    fn adopt(&mut self, mut plan: Plan, seen: Sighting) {
        plan.timeline.retain(|act| time_of(act) <= seen.time || time_of(act) == Nanos::MAX);
        // If the failure only shows at the end of the run, it must show at the new end, too.
        plan.run_for = plan.run_for.min((seen.time / MS + 1) * MS);
        let cost = cost(&plan, seen);
        self.now = Candidate { plan, seen, cost };
        if cost < self.best.cost {
            self.best = self.now.clone();
        }
    }

    /// Runs the current plan and records its events as acts.
    fn story(&mut self) -> Option<Verdict> {
        let settings = self.goal.settings(self.now.seen.events * 2 + 1_000);
        let plan = self.now.plan.clone();
        self.pool.run(&plan, &Settings { story: true, ..settings })
    }
}

impl Pool<'_> {
    fn run(&mut self, plan: &Plan, settings: &Settings) -> Option<Verdict> {
        let verdict = self.runner().run(plan.clone(), settings).ok()?;
        self.spent += work(plan, Some(&verdict));
        Some(verdict)
    }
}

impl Goal {
    /// The settings of a run that must show a property.
    fn all_of(property: Property) -> Settings {
        Self { property, trail: None }.settings(Settings::default().max_events)
    }
}

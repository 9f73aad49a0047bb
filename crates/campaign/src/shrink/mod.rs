//! Shrinking: turns a failing run into the smallest plan that fails in the same way, without random events.
//!
//! It runs these passes in `rounds`, until they stop paying (`effort`):
//!
//! 1. Make up short plans, in the hope that one fails in the same way (`random_plans`).
//! 2. While the plan is long, look for a seed that fails sooner (`reseed`). Write out its random events as acts
//!    (`scripted`), leave out acts by kind and in halves (`stages`, `ddmin`), and simplify the rest (`simplify`,
//!    `initial_state`).
//! 3. Try small random changes, also to the plan without its faults of single messages (`search`).
//!
//! At checkpoints it leaves out each fault in turn, which proves that the remaining ones are needed (`needed_faults`).
//!
//! A candidate counts only if it violates the same property with the same kind of causal trail (`candidate`). All threads
//! try candidates at the same time (`pool`); their number does not change the result.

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
mod search;
mod simplify;
mod stages;

use crate::causes::trail::trail;
use crate::jobs::batch::MakeRunner;
pub use crate::shrink::candidate::faults;
use crate::shrink::candidate::{Goal, Sighting, cost, is_fault, work};
use crate::shrink::effort::{Effort, next_checkpoint};
use crate::shrink::needed_faults::Proven;
pub use crate::shrink::needed_faults::{needs, needs_of_capsule, needs_with};
use crate::shrink::pool::{Bounded, Pool};
use crate::shrink::scripted::time_of;
use std::sync::atomic::AtomicBool;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::{Act, Plan};
use whitewater_sim::run::Settings;
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::Verdict;

const MS: Nanos = 1_000_000;

/// A delay is short if an election timeout is at least this many times as long. A short delay does not prevent an
/// election (§5.6).
const SHORT: Nanos = 10;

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
    /// The most work, in steps, including that of starting clusters and of linearizability searches. Shrinking ends
    /// sooner if it stops making progress. A larger budget never gives a costlier plan.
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
    /// The work of the search, in steps.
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
    let mut pool = Pool::new(case, exemptions, how.threads, abort);
    let is_panic = case.property == Property::Panicked;
    // A run that expects a violation reports no causes.
    let start = if is_panic { case.plan.clone().without_expectations() } else { case.plan.clone() };
    let first =
        pool.run(&start, &Settings { story: true, keep: Keep::All, ..Goal::all_of(case.property) })?;
    let panic =
        pool.runner().causes().into_iter().find(|cause| is_panic && cause.property() == case.property);
    let finding = first.found_of(case.property)?;
    let goal = Goal { property: case.property, trail: Some(trail(&first.trace, finding)), panic };
    let seen = Sighting::of(finding, &first);
    let faults = first.story.as_ref().map_or(0, |story| {
        story.acts.iter().filter(|act| is_fault(act) && time_of(act) <= seen.time).count()
    });
    let palette = random_plans::palette(first.story.as_deref());
    let from = Size { steps: seen.step, faults, nodes: case.plan.nodes };
    let plan = case.plan.clone().without_expectations();
    let plan = Plan { measures: Vec::new(), free: false, drawn: Vec::new(), ..plan };
    let now = Candidate { cost: cost(&plan, seen), plan, seen };
    let mut shrinker = Shrinker {
        pool,
        goal,
        original: now.plan.clone(),
        drawn: now.clone(),
        best: Candidate { cost: u64::MAX, ..now.clone() },
        now,
        spare: None,
        descents: 0,
        reseeds: 0,
        palette,
        effort: Effort::new(how.budget),
        limit: u64::MAX,
        proof_due: Some(next_checkpoint(0)),
        result: None,
        keep,
    };
    shrinker.search();
    let spent = shrinker.pool.spent;
    let Proven { candidate: best, needs } = shrinker.finish();
    // While the plan still draws random faults, the faults in its timeline are not all faults.
    let faults = if best.plan.chaos.is_empty() { candidate::faults(&best.plan) } else { from.faults };
    let to = Size { steps: best.seen.step, faults, nodes: best.plan.nodes };
    Some(Shrunk { from, to, needs, spent, plan: best.plan })
}

/// A plan that shows the failure.
#[derive(Clone, Debug)]
struct Candidate {
    plan: Plan,
    seen: Sighting,
    cost: u64,
}

impl Candidate {
    /// A failing plan without the acts after the failure.
    fn new(mut plan: Plan, seen: Sighting) -> Self {
        plan.timeline.retain(|act| time_of(act) <= seen.time || time_of(act) == Nanos::MAX);
        // If the failure only shows at the end of the run, it must show at the new end, too.
        plan.run_for = plan.run_for.min((seen.time / MS + 1) * MS);
        Self { cost: cost(&plan, seen), plan, seen }
    }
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
    /// The plan of the failing run.
    original: Plan,
    /// The shortest run that still draws its faults and requests from the scenario.
    drawn: Candidate,
    /// How many times such a run was taken apart.
    descents: u64,
    /// The number of the next variation of the scenario.
    reseeds: u64,
    /// The kinds of acts in the failing run. New acts are made from them.
    palette: Vec<Act>,
    effort: Effort,
    /// The amount of work at which the current pass ends.
    limit: u64,
    /// The checkpoint at which the faults of the best plan are checked, unless that has been done.
    proof_due: Option<u64>,
    /// The cheapest plan of any checkpoint.
    result: Option<Proven>,
    keep: &'a mut dyn FnMut(&Plan),
}

impl How {
    /// Returns true if a search that did this much work was ended by the budget.
    #[must_use]
    pub fn is_exhausted_by(&self, spent: u64) -> bool {
        spent >= Effort::new(self.budget).end()
    }
}

impl Shrunk {
    /// The size by which results are compared: steps and nodes, 12 for each fault, 2 for each other action, and
    /// more for what is still random or on the disks at the start.
    #[must_use]
    pub fn cost(&self) -> u64 {
        cost(&self.plan, Sighting { step: self.to.steps, time: self.plan.run_for, events: 0 })
    }

    /// Returns true if each remaining fault was proven to be needed.
    #[must_use]
    pub fn needs_every_fault(&self) -> bool {
        self.plan.chaos.is_empty() && self.needs.len() == faults(&self.plan)
    }
}

impl Shrinker<'_> {
    /// Returns true if the current pass has used its share, or shrinking is over.
    fn is_over(&self) -> bool {
        self.pool.is_over(self.end())
    }

    fn end(&self) -> u64 {
        self.limit.min(self.effort.end())
    }

    /// Runs a pass that may do this much work.
    fn within(&mut self, share: u64, pass: impl FnOnce(&mut Self)) {
        let outer = self.limit;
        self.limit = outer.min(self.pool.spent.saturating_add(share));
        pass(self);
        self.limit = outer;
    }

    /// Returns true if the failure only shows at the end of the run.
    fn is_seen_at_end(&self) -> bool {
        self.now.seen.time >= self.now.plan.run_for
    }

    /// Returns true if a delay of this length cannot be the reason why a cluster does not settle.
    fn is_short(&self, time: Nanos) -> bool {
        !self.goal.is_stall() || time * SHORT <= self.now.plan.timing.election_timeout_min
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
        let hit = self.pool.first(candidates, &self.goal, self.now.seen, self.end())?;
        self.now = Candidate::new(hit.plan, hit.seen);
        if self.now.cost < self.best.cost {
            if self.proof_due.is_some_and(|checkpoint| checkpoint <= hit.spent_before) {
                self.checkpoint();
            }
            self.best = self.now.clone();
            self.proof_due = Some(next_checkpoint(hit.spent_before));
            self.effort.improved(self.best.cost, hit.spent_before);
        }
        Some(hit.place)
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
        Self { property, trail: None, panic: None }.settings(Settings::default().max_events)
    }
}

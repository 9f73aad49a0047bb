//! Proves that every remaining fault is needed: leaves out each one in turn and runs the plan to its end.

use crate::jobs::batch::Batch;
use crate::shrink::candidate::{Goal, Observation, is_fault};
use crate::shrink::pool::new_runner;
use crate::shrink::simplify::usual_settings;
use crate::shrink::{Candidate, Case, Shrinker};
use whitewater_check::exemptions::Exemptions;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::found::Found;
use whitewater_sim::run::Settings;

/// The largest number of events of such a run.
const EVENTS: u64 = 300_000;

/// The proof at a checkpoint may do this much work, plus one part in `PROOF_SHARE` of the work so far.
const PROOF: u64 = 40_000;
const PROOF_SHARE: u64 = 8;

/// A plan whose faults were checked.
#[derive(Clone, Debug)]
pub(super) struct Proven {
    pub candidate: Candidate,
    /// The positions of its faults if each is needed, or nothing if the check did not finish.
    pub needs: Vec<usize>,
}

/// Returns the positions in the timeline of the faults that are needed: the property is not violated without them. Runs
/// the plan once for each fault.
#[must_use]
pub fn needs(case: &Case) -> Vec<usize> {
    needs_with(case, &Exemptions::default())
}

/// Like [`needs`], with waivers and known failures.
#[must_use]
pub fn needs_with(case: &Case, exemptions: &Exemptions) -> Vec<usize> {
    let mut runner = new_runner(case.runner, exemptions);
    let settings = Settings { max_events: EVENTS, ..Settings::default() };
    let mut is_needed = |place: &usize| {
        let run = runner.run(without(&case.plan, &[*place]), &settings);
        run.is_ok_and(|run| run.found_of(case.property).is_none())
    };
    faults(&case.plan).into_iter().filter(|place| is_needed(place)).collect()
}

/// [`needs_with`] for the run of a capsule. `None` if it was not shrunk.
#[must_use]
pub fn needs_of_capsule(found: &Found, batch: &Batch<'_>) -> Option<Vec<usize>> {
    found.shrunk_from.as_ref()?;
    let case = Case { plan: batch.plan(batch.seeds.first()), property: found.property, runner: batch.runner };
    Some(needs_with(&case, batch.scenario.exemptions()))
}

/// The plan without the acts at these positions.
fn without(plan: &Plan, places: &[usize]) -> Plan {
    let stay = (0..).zip(&plan.timeline).filter(|(place, _)| !places.contains(place));
    let timeline = stay.map(|(_, act)| act.clone()).collect();
    Plan { timeline, ..plan.clone() }
}

/// The positions of the faults in the timeline of a plan.
fn faults(plan: &Plan) -> Vec<usize> {
    (0..plan.timeline.len()).filter(|&place| is_fault(&plan.timeline[place])).collect()
}

impl Shrinker<'_> {
    /// Checks the faults of the best plan, and makes it the result if it is still the cheapest then. This does not
    /// affect the search, which may therefore stop here or continue.
    pub(super) fn checkpoint(&mut self) {
        let Some(checkpoint) = self.proof_due.take().filter(|_| self.best.cost < u64::MAX) else { return };
        let proven = self.without_spare_faults(self.best.clone(), PROOF + checkpoint / PROOF_SHARE);
        if self.result.as_ref().is_none_or(|result| proven.candidate.cost < result.candidate.cost) {
            (self.keep)(&proven.candidate.plan);
            self.result = Some(proven);
        }
    }

    /// The result, with default settings where they make no difference.
    pub(super) fn finish(mut self) -> Proven {
        self.checkpoint();
        let mut result = self.result.take().unwrap_or_else(|| Proven {
            candidate: Candidate { plan: self.original.clone(), ..self.drawn.clone() },
            needs: Vec::new(),
        });
        for plan in usual_settings(self.original.seed, self.goal.is_stall()) {
            let Proven { candidate: before, needs } = &result;
            let plan = plan(&before.plan);
            if plan == before.plan || self.pool.is_over(u64::MAX) {
                continue;
            }
            let seen = self.goal.look(self.pool.runner(), &plan, before.seen.events * 2 + 100).seen;
            let candidate = seen.map(|seen| Candidate::new(plan, seen)).filter(|new| new.cost == before.cost);
            let Some(candidate) = candidate else { continue };
            let proven = self.without_spare_faults(candidate, if needs.is_empty() { 0 } else { PROOF });
            if (proven.candidate.cost, &proven.needs) == (before.cost, needs) {
                result = proven;
            }
        }
        result
    }

    /// Leaves out every fault that is not needed, even if the run gets longer, and accepts any way in which the
    /// property is violated. Tries all faults together, each one, and each pair.
    fn without_spare_faults(&mut self, mut candidate: Candidate, mut allowance: u64) -> Proven {
        let goal = Goal { trail: None, ..self.goal.clone() };
        'plans: loop {
            let faults = faults(&candidate.plan);
            let all = Some(faults.clone()).filter(|all| all.len() > 2);
            let each = faults.iter().map(|&place| vec![place]);
            let pairs = (1..).zip(&faults).flat_map(|(next, a)| faults[next..].iter().map(|b| vec![*a, *b]));
            for set in all.into_iter().chain(each).chain(pairs) {
                if allowance == 0 || self.pool.is_over(u64::MAX) {
                    let needs = if set.len() == 2 { faults.clone() } else { Vec::new() };
                    return Proven { candidate, needs };
                }
                let plan = without(&candidate.plan, &set);
                let Observation { seen, work } = goal.look(self.pool.runner(), &plan, EVENTS);
                allowance = allowance.saturating_sub(work);
                if let Some(seen) = seen {
                    candidate = Candidate::new(plan, seen);
                    continue 'plans;
                }
            }
            return Proven { candidate, needs: faults };
        }
    }
}

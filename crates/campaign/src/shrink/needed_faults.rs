//! Proves that every remaining fault is needed, by removing each in turn and rerunning the plan.

use crate::jobs::batch::Batch;
use crate::shrink::candidate::{CandidateResult, TargetFailure, is_fault};
use crate::shrink::pool::new_runner;
use crate::shrink::simplify::default_setting_variations;
use crate::shrink::{Candidate, FailingCase, Shrinker};
use whitewater_check::exemptions::Exemptions;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::run::Settings;

/// The event limit for a run with a fault removed.
const MAX_EVENTS: u64 = 300_000;

/// The check at a checkpoint may do this much work, plus 1/`CHECK_WORK_DIVISOR` of the work so far.
const BASE_CHECK_WORK: u64 = 40_000;
const CHECK_WORK_DIVISOR: u64 = 8;

/// A plan whose faults were checked.
#[derive(Clone, Debug)]
pub(super) struct CheckedCandidate {
    pub candidate: Candidate,
    /// The positions of its faults, all proven to be needed. Empty if the check did not finish.
    pub needed_faults: Vec<usize>,
}

/// Returns the positions in the timeline of the faults that are needed: the property is not violated without them. Runs
/// the plan once for each fault.
#[must_use]
pub fn needed_faults(case: &FailingCase) -> Vec<usize> {
    needed_faults_with(case, &Exemptions::default())
}

/// Like [`needed_faults`], with waivers and known failures.
#[must_use]
pub fn needed_faults_with(case: &FailingCase, exemptions: &Exemptions) -> Vec<usize> {
    let mut runner = new_runner(case.runner, exemptions);
    let settings = Settings { max_events: MAX_EVENTS, ..Settings::default() };
    let mut is_needed = |index: &usize| {
        let run = runner.run(without_entries(&case.plan, &[*index]), &settings);
        run.is_ok_and(|run| run.failure_of(case.property).is_none())
    };
    fault_indexes(&case.plan).into_iter().filter(|index| is_needed(index)).collect()
}

/// [`needed_faults_with`] for the run of a capsule. `None` if it was not shrunk.
#[must_use]
pub fn needed_faults_of_capsule(recorded: &RecordedFailure, batch: &Batch<'_>) -> Option<Vec<usize>> {
    recorded.shrunk_from.as_ref()?;
    let case = FailingCase {
        plan: batch.plan(batch.seeds.first()),
        property: recorded.property,
        runner: batch.runner,
    };
    Some(needed_faults_with(&case, batch.scenario.exemptions()))
}

/// The plan without the timeline entries at these positions.
fn without_entries(plan: &Plan, indexes: &[usize]) -> Plan {
    let kept = (0..).zip(&plan.timeline).filter(|(index, _)| !indexes.contains(index));
    let timeline = kept.map(|(_, entry)| entry.clone()).collect();
    Plan { timeline, ..plan.clone() }
}

/// The positions of the faults in the timeline of a plan.
fn fault_indexes(plan: &Plan) -> Vec<usize> {
    (0..plan.timeline.len()).filter(|&index| is_fault(&plan.timeline[index])).collect()
}

impl Shrinker<'_> {
    /// Removes the best plan's unneeded faults, and stores it as the result if it is the cheapest so
    /// far. This does not affect the search, which may therefore stop here or continue.
    pub(super) fn checkpoint(&mut self) {
        // Skip the check if this plan was already checked, or if no candidate has been accepted yet.
        let Some(checkpoint) = self.next_check.take().filter(|_| self.best.cost < u64::MAX) else { return };
        let checked =
            self.remove_unneeded_faults(self.best.clone(), BASE_CHECK_WORK + checkpoint / CHECK_WORK_DIVISOR);
        if self.result.as_ref().is_none_or(|result| checked.candidate.cost < result.candidate.cost) {
            (self.on_improved)(&checked.candidate.plan);
            self.result = Some(checked);
        }
    }

    /// Returns the result, with default settings restored wherever they make no difference.
    pub(super) fn finish(mut self) -> CheckedCandidate {
        self.checkpoint();
        // Without any accepted candidate, the result is the original plan.
        let mut result = self.result.take().unwrap_or_else(|| CheckedCandidate {
            candidate: Candidate { plan: self.original.clone(), ..self.seeded.clone() },
            needed_faults: Vec::new(),
        });
        for variation in default_setting_variations(self.original.seed, self.target.is_stall()) {
            let CheckedCandidate { candidate: before, needed_faults } = &result;
            let plan = variation(&before.plan);
            // With an unlimited budget, `is_exhausted` only reports an abort.
            if plan == before.plan || self.pool.is_exhausted(u64::MAX) {
                continue;
            }
            let failure =
                self.target.run_candidate(self.pool.runner(), &plan, before.failure.events * 2 + 100).failure;
            let candidate = failure
                .map(|failure| Candidate::new(plan, failure))
                .filter(|candidate| candidate.cost == before.cost);
            let Some(candidate) = candidate else { continue };
            // Other settings can make a fault unnecessary, so repeat the proof if there was one.
            let checked = self.remove_unneeded_faults(
                candidate,
                if needed_faults.is_empty() { 0 } else { BASE_CHECK_WORK },
            );
            if (checked.candidate.cost, &checked.needed_faults) == (before.cost, needed_faults) {
                result = checked;
            }
        }
        result
    }

    /// Removes every unneeded fault, even if the run gets longer, and accepts any violation of the
    /// property. Tries removing all faults together, then each one, then each pair.
    fn remove_unneeded_faults(&mut self, mut candidate: Candidate, mut allowance: u64) -> CheckedCandidate {
        let target = TargetFailure { trail: None, ..self.target.clone() };
        'plans: loop {
            let faults = fault_indexes(&candidate.plan);
            // With one or two faults, the single and pair cases already cover removing all of them.
            let all_faults = Some(faults.clone()).filter(|all_faults| all_faults.len() > 2);
            let singles = faults.iter().map(|&index| vec![index]);
            let pairs = (1..).zip(&faults).flat_map(|(next, a)| faults[next..].iter().map(|b| vec![*a, *b]));
            for removed in all_faults.into_iter().chain(singles).chain(pairs) {
                if allowance == 0 || self.pool.is_exhausted(u64::MAX) {
                    // Pairs come last, so by then every single fault has been shown to be needed.
                    let needed_faults = if removed.len() == 2 { faults.clone() } else { Vec::new() };
                    return CheckedCandidate { candidate, needed_faults };
                }
                let plan = without_entries(&candidate.plan, &removed);
                let CandidateResult { failure, work } =
                    target.run_candidate(self.pool.runner(), &plan, MAX_EVENTS);
                allowance = allowance.saturating_sub(work);
                if let Some(failure) = failure {
                    // The earlier checks were made on another plan, so start them again.
                    candidate = Candidate::new(plan, failure);
                    continue 'plans;
                }
            }
            return CheckedCandidate { candidate, needed_faults: faults };
        }
    }
}

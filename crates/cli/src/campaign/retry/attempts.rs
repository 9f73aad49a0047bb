//! Decides whether a saved failure still occurs. Campaigns and regression tests both use this.
//!
//! A shrunk capsule ends right after its violation and scripts every event, so an unrelated change can make it
//! pass while the bug remains. It counts as no longer reproducing only after every [`Attempt`] has passed.

use crate::campaign::retry::nearby::{is_within_fault_model, variation};
use crate::campaign::retry::rerun::{RerunResult, rerun_with_causes};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::batch::{Overrides, RunnerFactory};
use whitewater_campaign::capsule::single_run;
use whitewater_campaign::fuzz::{CauseCounts, FuzzOptions, Job};
use whitewater_campaign::internal::undecided_runs;
use whitewater_campaign::seeds::SeedRange;
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_check::property::{Class, Property};
use whitewater_report::format::pluralize;
use whitewater_scenario::internal::from_plan;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_scenario::scenario::{Scenario, Seeds};

/// The step budget for variations of a capsule, and the min and max number of variations.
const VARIATION_STEPS: u64 = 6_000;
const VARIATION_COUNT_RANGE: (u64, u64) = (2, 48);

/// The step budget for other seeds of the original run, and the min and max number of seeds.
const SEED_STEPS: u64 = 30_000;
const SEED_COUNT_RANGE: (u64, u64) = (2, 32);

/// A way to reproduce a saved failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Attempt {
    /// Runs the capsule unchanged.
    Recorded,
    /// Runs the capsule for twice as long, and for at least one more election timeout.
    Extended,
    /// The run that found the failure, before shrinking.
    OriginalSeed,
    /// Variations of the capsule, and other seeds of the original run.
    Nearby,
}

/// The combined outcome of the attempts.
#[derive(Default)]
pub(crate) enum Outcome {
    /// No run has failed.
    #[default]
    Passed,
    /// The attempt and job in which a run failed, hung or was nondeterministic.
    Failed(Attempt, Box<(Job, RerunResult)>),
    /// The system or the parser rejected a run, for this reason.
    Rejected(String),
    Interrupted,
}

/// A saved failure, with its plans for the system under test.
pub(crate) struct SavedFailure {
    /// `None` for a scenario that is not a capsule, such as that of a hang.
    pub(crate) failure: Option<RecordedFailure>,
    pub(crate) recorded: Plan,
    pub(crate) original: Option<Plan>,
    pub(crate) runner: RunnerFactory,
    /// The current waivers and known failures, not those of the capsule.
    pub(crate) exemptions: Exemptions,
}

/// The results of the attempts for one saved failure.
#[derive(Default)]
pub(crate) struct AttemptResults {
    pub(crate) outcome: Outcome,
    /// The number of runs and steps of each attempt that was made.
    costs: Vec<(Attempt, u64, u64)>,
    /// The causes of the failures that occurred, known or not.
    causes: Vec<Cause>,
    /// Known failures of other properties that ended a run early, and the number of such runs.
    masking_causes: BTreeSet<Cause>,
    masked_runs: u64,
}

impl AttemptResults {
    /// The causes of the failures that occurred, including the known ones that ended a run.
    pub(crate) fn into_causes(self) -> Vec<Cause> {
        self.causes.into_iter().chain(self.masking_causes).collect()
    }

    /// Explains why the passing runs are inconclusive, if a known failure ended one before the saved
    /// failure could occur.
    pub(crate) fn inconclusive_reason(&self) -> Option<String> {
        let cause = self.masking_causes.first()?;
        let suffix = if self.masking_causes.len() > 1 { ", and others" } else { "" };
        let (masked, runs) = (self.masked_runs.min(self.runs()), pluralize(self.runs(), "run"));
        Some(format!("inconclusive: a known failure ended {masked} of {runs} ({cause}{suffix})"))
    }

    pub(crate) fn runs(&self) -> u64 {
        self.costs.iter().map(|(_, runs, _)| runs).sum()
    }

    /// The number of runs of the length seen in `attempt` that fit into `steps`. An unshrunk capsule has
    /// no separate original run, so the first attempt is the fallback.
    fn runs_within_budget(&self, attempt: Attempt, steps: u64, (min, max): (u64, u64)) -> u64 {
        let steps_per_run =
            self.costs.iter().find(|cost| cost.0 == attempt).or(self.costs.first()).map_or(0, |cost| cost.2);
        (steps / steps_per_run.max(1)).clamp(min, max)
    }
}

/// Runs the attempts in order for each failure, stopping at the first that does not pass.
pub(crate) fn attempt_all(
    failures: &[SavedFailure],
    attempts: &[Attempt],
    options: FuzzOptions,
    stop: &AtomicBool,
) -> Vec<AttemptResults> {
    // Causes are counted for all runs together, so a known failure could be attributed to the wrong capsule.
    if failures.len() > 1 && failures.iter().any(|saved| !saved.exemptions.known_failures().is_empty()) {
        return failures.chunks(1).flat_map(|single| attempt_all(single, attempts, options, stop)).collect();
    }
    let mut results: Vec<AttemptResults> = failures.iter().map(|_| AttemptResults::default()).collect();
    for &attempt in attempts {
        let (mut jobs, mut counts) = (Vec::new(), Vec::new());
        for (saved, result) in failures.iter().zip(&mut results) {
            let new_jobs = saved.jobs(attempt, result).unwrap_or_else(|reason| {
                result.outcome = Outcome::Rejected(reason);
                Vec::new()
            });
            counts.push(new_jobs.len());
            jobs.extend(new_jobs);
        }
        jobs.iter_mut().enumerate().for_each(|(index, job)| job.file = index.to_string());
        // Each thread starts its own copy of an external program.
        let threads =
            if attempt == Attempt::Nearby { options.threads } else { options.threads.min(jobs.len()) };
        let (runs, causes) = rerun_with_causes(&jobs, FuzzOptions { threads, ..options }, stop);
        let mut runs = jobs.into_iter().zip(runs);
        for ((saved, result), count) in
            failures.iter().zip(&mut results).zip(counts).filter(|entry| entry.1 > 0)
        {
            saved.record_results(attempt, runs.by_ref().take(count).collect(), &causes, result);
            if stop.load(Ordering::Relaxed) && matches!(result.outcome, Outcome::Passed) {
                result.outcome = Outcome::Interrupted;
            }
        }
    }
    results
}

impl SavedFailure {
    pub(crate) fn property(&self) -> Option<Property> {
        self.failure.as_ref().map(|failure| failure.property)
    }

    /// Returns true if the test is about the plan's expectations, which are valid only for its original
    /// length and timing.
    fn tests_expectations(&self) -> bool {
        self.failure.as_ref().map_or(self.recorded.has_expectations(), RecordedFailure::is_unmet_expectation)
    }

    /// Returns true if the capsule records an unmet expectation of a scenario that has changed since. Editing
    /// the scenario is one way to correct such a failure, so the old copy must not fail forever.
    pub(crate) fn is_outdated(&self) -> bool {
        self.failure.as_ref().is_some_and(RecordedFailure::is_unmet_expectation)
            && self.original.as_ref().is_some_and(|plan| single_run(plan) != single_run(&self.recorded))
    }

    /// Returns true if the recorded run is the original one.
    fn is_original(&self) -> bool {
        self.original.as_ref().is_some_and(|plan| single_run(plan) == single_run(&self.recorded))
    }

    /// The jobs for an attempt. Empty if it does not apply, or if an earlier attempt did not pass.
    fn jobs(&self, attempt: Attempt, results: &AttemptResults) -> Result<Vec<Job>, String> {
        let plan = &self.recorded;
        let can_vary = !self.tests_expectations() && is_within_fault_model(plan);
        let plan = match attempt {
            _ if !matches!(results.outcome, Outcome::Passed) => None,
            Attempt::Recorded => (!self.is_outdated()).then(|| plan.clone()),
            Attempt::OriginalSeed => self.original.clone().filter(|_| !self.is_original()),
            Attempt::Extended | Attempt::Nearby if !can_vary => None,
            Attempt::Extended => {
                let run_for = plan.run_for.saturating_add(plan.run_for.max(plan.timing.election_timeout_max));
                return Ok(Vec::from_iter(self.job(&Plan { run_for, ..plan.clone() }).ok()));
            }
            Attempt::Nearby => return Ok(self.nearby_jobs(results)),
        };
        plan.iter().map(|plan| self.job(&single_run(plan))).collect()
    }

    fn nearby_jobs(&self, results: &AttemptResults) -> Vec<Job> {
        // A recovery deadline may be valid only for the exact schedule, unless it was written for any seed.
        let is_stall = self.property() == Some(Property::Progress);
        let count = if is_stall {
            0
        } else {
            results.runs_within_budget(Attempt::Recorded, VARIATION_STEPS, VARIATION_COUNT_RANGE)
        };
        let variations = (0..count).filter_map(|index| self.job(&variation(&self.recorded, index)).ok());
        let original =
            self.original.iter().filter(|plan| is_within_fault_model(plan) && (plan.free || !is_stall));
        let other_seeds = original.filter_map(|plan| {
            let count = results.runs_within_budget(Attempt::OriginalSeed, SEED_STEPS, SEED_COUNT_RANGE);
            let first = plan.seed % (u64::MAX - SEED_COUNT_RANGE.1) + 1;
            let job = self.job(&Plan { free: true, ..plan.clone() }).ok()?;
            Some(Job { seeds: SeedRange::new(first, first + count - 1)?, ..job })
        });
        variations.chain(other_seeds).collect()
    }

    fn job(&self, plan: &Plan) -> Result<Job, String> {
        let scenario =
            from_plan(plan, "A run of a saved failure.").map_err(|errors| errors[0].message.clone())?;
        Ok(Job {
            scenario: scenario.with_exemptions(&self.exemptions),
            file: String::new(),
            seeds: SeedRange::single(plan.seed),
            overrides: Overrides::default(),
            runner: self.runner,
            schema: None,
        })
    }

    /// Returns true if a run shows the recorded failure.
    pub(crate) fn shows_same_failure(&self, RerunResult { summary, .. }: &RerunResult) -> bool {
        match self.property() {
            None => false,
            Some(_) if self.tests_expectations() => summary.unmet > 0,
            Some(Property::Progress) => summary.totals.stalled > 0 && summary.unmet > 0,
            Some(property) => summary.found.contains_key(&property),
        }
    }

    fn has_failed(&self, attempt: Attempt, run: &RerunResult) -> bool {
        let summary = &run.summary;
        // A capsule may miss expectations that were meant for another length or for many seeds.
        let is_unmet = match attempt {
            Attempt::Recorded if self.failure.is_some() && !self.is_original() => undecided_runs(summary) > 0,
            Attempt::Recorded | Attempt::OriginalSeed => summary.unmet > 0,
            Attempt::Extended | Attempt::Nearby => false,
        };
        self.shows_same_failure(run) || is_unmet || summary.violated > 0 || summary.differing > 0 || run.hung
    }

    fn record_results(
        &self,
        attempt: Attempt,
        runs: Vec<(Job, RerunResult)>,
        causes: &CauseCounts,
        result: &mut AttemptResults,
    ) {
        let totals = || runs.iter().map(|(_, run)| &run.summary.totals);
        result.costs.push((
            attempt,
            totals().map(|total| total.runs).sum(),
            totals().map(|total| total.steps).sum(),
        ));
        let rejection = runs.iter().find_map(|(_, run)| run.summary.refused.clone());
        let is_unfinished = totals().any(|total| total.runs == 0);
        let failed = runs.into_iter().filter(|(_, run)| self.has_failed(attempt, run));
        let failed = failed.min_by_key(|(_, run)| !self.shows_same_failure(run));
        for (cause, count) in causes.known.iter().filter(|(cause, _)| self.can_be_masked_by(cause)) {
            result.masking_causes.insert(cause.clone());
            result.masked_runs += count.runs;
        }
        for cause in causes.known.keys().chain(causes.new.keys()) {
            let is_relevant = self.property().is_none_or(|property| property == cause.property())
                || failed.iter().any(|(_, run)| run.summary.found.contains_key(&cause.property()));
            if is_relevant
                && (failed.is_some() || self.exemptions.is_known(cause))
                && !result.causes.contains(cause)
            {
                result.causes.push(cause.clone());
            }
        }
        result.outcome = match (failed, rejection) {
            (Some(failed), _) => Outcome::Failed(attempt, Box::new(failed)),
            (None, Some(reason)) => Outcome::Rejected(reason),
            (None, None) if is_unfinished => Outcome::Interrupted,
            (None, None) => Outcome::Passed,
        };
    }

    /// Returns true if a failure with this cause can end a run before the saved failure occurs.
    fn can_be_masked_by(&self, cause: &Cause) -> bool {
        if cause.property() != Property::Progress {
            return cause.property().class() == Class::Outcome;
        }
        // A stall ends only the recovery check, which follows `run_for`.
        self.failure
            .as_ref()
            .and_then(|failure| failure.time)
            .is_some_and(|time| time > self.recorded.run_for)
    }

    /// The waiver or known failure because of which passing runs do not prove the bug fixed, if any.
    pub(crate) fn exemption_reason(&self, result: &AttemptResults) -> Option<String> {
        let is_waived = |property: &Property| {
            self.job(&self.recorded).is_ok_and(|job| job.batch().exemptions().waives(*property))
        };
        let waived =
            self.property().filter(is_waived).map(|property| format!("{} is waived", property.name()));
        waived.or_else(|| (!result.causes.is_empty()).then(|| "known failure".to_owned()))
    }

    fn original_seed(&self) -> u64 {
        self.original.as_ref().unwrap_or(&self.recorded).seed
    }

    /// Describes which run failed, and how. `current` is the property that this run violated.
    pub(crate) fn failure_evidence(
        &self,
        attempt: Attempt,
        run: &RerunResult,
        current: Option<Property>,
    ) -> String {
        let description = match current {
            _ if self.shows_same_failure(run) => "still reproduces".to_owned(),
            Some(property) => format!("now violates {}", property.name()),
            None if run.hung => "a step does not return".to_owned(),
            None if run.summary.differing > 0 => "its run is nondeterministic".to_owned(),
            None => "fails".to_owned(),
        };
        match attempt {
            Attempt::Recorded => description,
            Attempt::Extended => format!("{description} when run past its recorded end"),
            Attempt::OriginalSeed => format!("{description} with its original seed {}", self.original_seed()),
            Attempt::Nearby => format!("{description} in a nearby schedule"),
        }
    }

    /// Describes which runs passed.
    pub(crate) fn pass_evidence(&self, result: &AttemptResults) -> String {
        let seed = self.original_seed();
        if self.is_outdated() {
            return format!("its scenario has changed, and seed {seed} passes now");
        }
        let describe = |&(attempt, runs, _): &(Attempt, u64, u64)| match attempt {
            Attempt::Recorded => "as recorded".to_owned(),
            Attempt::Extended => "past its recorded end".to_owned(),
            Attempt::OriginalSeed => format!("with its original seed {seed}"),
            Attempt::Nearby => format!("in {runs} nearby schedules"),
        };
        let descriptions = match &result.costs.iter().map(describe).collect::<Vec<_>>()[..] {
            [first @ .., last] if first.len() > 1 => format!("{}, and {last}", first.join(", ")),
            short_list => short_list.join(" and "),
        };
        format!("no longer reproduces (run {descriptions})")
    }

    /// Returns the failure and the capsule text of a failed run.
    pub(crate) fn current_capsule(
        &self,
        attempt: Attempt,
        run: &RerunResult,
    ) -> Option<(RecordedFailure, String)> {
        let capsule = Scenario::parse("capsule", run.capsule.as_ref()?).ok()?;
        let shrunk_from = match attempt {
            Attempt::Recorded | Attempt::Extended => {
                self.failure.as_ref().and_then(|failure| failure.shrunk_from.clone())
            }
            Attempt::OriginalSeed | Attempt::Nearby => None,
        };
        let failure = RecordedFailure { shrunk_from, ..capsule.recorded_failure()?.clone() };
        let text = capsule.resolved_text(&default_plan(&capsule), Some(&failure));
        Some((failure, text))
    }
}

/// The plan of a scenario for its own seed, or for seed 1 if it has none.
pub(crate) fn default_plan(scenario: &Scenario) -> Plan {
    match scenario.seeds() {
        Seeds::Fixed(seed) | Seeds::Free(Some(seed)) => scenario.plan(seed),
        Seeds::Free(None) => scenario.plan(1),
    }
}

/// The plan of the current scenario `origin` for the seed that found the failure in `capsule`.
pub(crate) fn original_plan(capsule: &Scenario, origin: &Job) -> Plan {
    origin.batch().plan(
        match (
            origin.scenario.seeds(),
            capsule.recorded_failure().and_then(|found| found.shrunk_from.as_ref()),
        ) {
            (Seeds::Fixed(seed), _) => seed,
            (Seeds::Free(_), Some(source)) => source.seed,
            (Seeds::Free(_), None) => default_plan(capsule).seed,
        },
    )
}

//! Decides whether a saved failure still occurs, for both campaigns and regression tests.
//!
//! A shrunk capsule (saved failing run) scripts every event and ends right after its violation, so
//! an unrelated code change can make it pass while the bug remains. The failure therefore counts
//! as no longer reproducing only after every [`RetryStrategy`] has passed.

use crate::campaign::retry::rerun::{RerunResult, rerun_with_causes};
use crate::campaign::retry::variations::{is_within_fault_model, vary_plan};
use crate::output::progress::ProgressKind;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::batch::{Overrides, RunnerFactory};
use whitewater_campaign::capsule::single_run_plan;
use whitewater_campaign::fuzz::{CauseCounts, FuzzOptions, Job};
use whitewater_campaign::internal::{KIT_CHOICES, undecided_runs, with_options};
use whitewater_campaign::seeds::SeedRange;
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_check::property::{Property, PropertyClass};
use whitewater_report::format::pluralize;
use whitewater_scenario::internal::from_plan;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_systems::program;

/// The total number of simulated steps to spend on timing variations of one saved failing run.
const VARIATION_STEP_BUDGET: u64 = 6_000;
/// The min and max number of timing variations of one saved failing run.
const VARIATION_COUNT_RANGE: (u64, u64) = (2, 48);

/// The total number of simulated steps to spend on rerunning a failure's scenario with other
/// seeds.
const OTHER_SEEDS_STEP_BUDGET: u64 = 30_000;
/// The min and max number of other seeds with which a failure's scenario is rerun.
const OTHER_SEED_COUNT_RANGE: (u64, u64) = (2, 32);

/// A strategy for reproducing a saved failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RetryStrategy {
    /// Replays the saved run unchanged.
    AsRecorded,
    /// Replays the saved run, extended by its own duration or by one election timeout, whichever is
    /// longer.
    ExtendedDuration,
    /// Repeats the unshrunk run that found the failure.
    OriginalSeed,
    /// Runs timing variations of the saved run, and the unshrunk scenario with other seeds.
    NearbySchedules,
}

/// The combined outcome of all retries of one saved failure.
#[derive(Default)]
pub(crate) enum RetryOutcome {
    /// No run has failed.
    #[default]
    Passed,
    /// A run failed, hung or was nondeterministic. Holds the strategy, the job and the job's result.
    Failed(RetryStrategy, Box<(Job, RerunResult)>),
    /// The system under test or the scenario parser rejected a run. Holds the reason.
    Rejected(String),
    Interrupted,
}

/// A failure loaded from a file, with the plans (complete run settings) that retry it on the system
/// under test.
pub(crate) struct SavedFailure {
    /// The recorded violation. `None` if the file is a plain scenario, such as one saved for a hung
    /// run.
    pub(crate) failure: Option<RecordedFailure>,
    pub(crate) recorded_plan: Plan,
    pub(crate) unshrunk_plan: Option<Plan>,
    pub(crate) runner_factory: RunnerFactory,
    /// The waivers and known failures that apply now, rather than those recorded with the failure.
    pub(crate) exemptions: Exemptions,
}

/// The results of all retries of one saved failure.
#[derive(Default)]
pub(crate) struct RetryResults {
    pub(crate) outcome: RetryOutcome,
    /// For each strategy that was tried: the strategy, its number of runs and its number of steps.
    runs_and_steps: Vec<(RetryStrategy, u64, u64)>,
    /// The causes of the failures seen during the retries, including accepted known failures.
    causes: Vec<Cause>,
    /// The accepted known failures that ended a run before the saved failure could occur.
    masking_known_failures: BTreeSet<Cause>,
    /// The number of runs that an accepted known failure ended early.
    ended_early_count: u64,
}

impl RetryResults {
    /// Returns the causes of all failures seen during the retries, including the known failures that
    /// ended a run early.
    pub(crate) fn into_causes(self) -> Vec<Cause> {
        self.causes.into_iter().chain(self.masking_known_failures).collect()
    }

    /// Returns the reason why the passing retries are inconclusive, if an accepted known failure ended
    /// a run before the saved failure could occur.
    pub(crate) fn inconclusive_reason(&self) -> Option<String> {
        let cause = self.masking_known_failures.first()?;
        let suffix = if self.masking_known_failures.len() > 1 { ", and others" } else { "" };
        let (masked_count, runs) =
            (self.ended_early_count.min(self.total_runs()), pluralize(self.total_runs(), "run"));
        Some(format!("inconclusive: a known failure ended {masked_count} of {runs} ({cause}{suffix})"))
    }

    pub(crate) fn total_runs(&self) -> u64 {
        self.runs_and_steps.iter().map(|(_, runs, _)| runs).sum()
    }

    /// Returns how many runs fit into `step_budget` simulated steps, clamped to `min..=max`. The steps
    /// per run are estimated from `strategy`, or from the first strategy tried if that did not run.
    fn runs_within_budget(&self, strategy: RetryStrategy, step_budget: u64, (min, max): (u64, u64)) -> u64 {
        let steps_per_run = self
            .runs_and_steps
            .iter()
            .find(|cost| cost.0 == strategy)
            .or(self.runs_and_steps.first())
            .map_or(0, |cost| cost.2);
        (step_budget / steps_per_run.max(1)).clamp(min, max)
    }
}

/// Retries each saved failure with each strategy in turn, until a strategy does not pass.
pub(crate) fn retry_failures(
    failures: &[SavedFailure],
    strategies: &[RetryStrategy],
    options: FuzzOptions,
    stop_flag: &AtomicBool,
    progress: ProgressKind,
) -> Vec<RetryResults> {
    // Failure causes are counted over all runs of a batch. With known failures configured, retry one
    // saved failure at a time, so that no cause is attributed to the wrong one.
    if failures.len() > 1
        && failures.iter().any(|saved_failure| !saved_failure.exemptions.known_failures().is_empty())
    {
        return failures
            .chunks(1)
            .flat_map(|single_failure| {
                retry_failures(single_failure, strategies, options, stop_flag, progress)
            })
            .collect();
    }
    let mut results: Vec<RetryResults> = failures.iter().map(|_| RetryResults::default()).collect();
    for &strategy in strategies {
        let (mut jobs, mut job_counts) = (Vec::new(), Vec::new());
        for (saved_failure, result) in failures.iter().zip(&mut results) {
            let new_jobs = saved_failure.jobs_for_strategy(strategy, result).unwrap_or_else(|reason| {
                result.outcome = RetryOutcome::Rejected(reason);
                Vec::new()
            });
            job_counts.push(new_jobs.len());
            jobs.extend(new_jobs);
        }
        jobs.iter_mut().enumerate().for_each(|(index, job)| job.file = index.to_string());
        // Each thread starts its own process of an external system, so start no more threads than needed.
        let threads = if strategy == RetryStrategy::NearbySchedules {
            options.threads
        } else {
            options.threads.min(jobs.len())
        };
        let (runs, causes) =
            rerun_with_causes(&jobs, FuzzOptions { threads, ..options }, stop_flag, progress);
        let mut runs = jobs.into_iter().zip(runs);
        for ((saved_failure, result), job_count) in
            failures.iter().zip(&mut results).zip(job_counts).filter(|pair| pair.1 > 0)
        {
            saved_failure.record_results(strategy, runs.by_ref().take(job_count).collect(), &causes, result);
            if stop_flag.load(Ordering::Relaxed) && matches!(result.outcome, RetryOutcome::Passed) {
                result.outcome = RetryOutcome::Interrupted;
            }
        }
    }
    results
}

impl SavedFailure {
    pub(crate) fn property(&self) -> Option<Property> {
        self.failure.as_ref().map(|failure| failure.property)
    }

    /// Returns true if the saved run tests the scenario's `expect` conditions. Those conditions hold
    /// only for the original duration and timing.
    fn tests_expectations(&self) -> bool {
        self.failure
            .as_ref()
            .map_or(self.recorded_plan.has_expectations(), RecordedFailure::is_unmet_expectation)
    }

    /// Returns true if the saved failure is an unmet expectation and its scenario has since been
    /// edited. The edit may be the fix, so the saved copy of the old scenario must not keep failing.
    pub(crate) fn has_outdated_scenario(&self) -> bool {
        self.failure.as_ref().is_some_and(RecordedFailure::is_unmet_expectation)
            && self
                .unshrunk_plan
                .as_ref()
                .is_some_and(|plan| single_run_plan(plan) != single_run_plan(&self.recorded_plan))
    }

    /// Returns true if the saved run was not shrunk, so it is the run that first found the failure.
    fn is_unshrunk_run(&self) -> bool {
        self.unshrunk_plan
            .as_ref()
            .is_some_and(|plan| single_run_plan(plan) == single_run_plan(&self.recorded_plan))
    }

    /// Builds the jobs for one retry strategy. Returns no jobs if the strategy does not apply, or if
    /// an earlier strategy did not pass.
    fn jobs_for_strategy(&self, strategy: RetryStrategy, results: &RetryResults) -> Result<Vec<Job>, String> {
        let plan = &self.recorded_plan;
        let can_vary_schedule = !self.tests_expectations() && is_within_fault_model(plan);
        let plan = match strategy {
            _ if !matches!(results.outcome, RetryOutcome::Passed) => None,
            RetryStrategy::AsRecorded => (!self.has_outdated_scenario()).then(|| plan.clone()),
            RetryStrategy::OriginalSeed => self.unshrunk_plan.clone().filter(|_| !self.is_unshrunk_run()),
            RetryStrategy::ExtendedDuration | RetryStrategy::NearbySchedules if !can_vary_schedule => None,
            RetryStrategy::ExtendedDuration => {
                let run_for = plan.run_for.saturating_add(plan.run_for.max(plan.timing.election_timeout_max));
                return Ok(Vec::from_iter(self.job_for_plan(&Plan { run_for, ..plan.clone() }).ok()));
            }
            RetryStrategy::NearbySchedules => return Ok(self.nearby_schedule_jobs(results)),
        };
        let kinder_plan = plan.as_ref().and_then(without_kit_choices);
        let job_for = |plan: &Plan| match self.failure {
            Some(_) => self.job_for_plan(&single_run_plan(plan)),
            // A plain scenario keeps its bounds, and is judged as `run` would.
            None => self.job_for_plan(plan),
        };
        plan.iter().chain(&kinder_plan).map(job_for).collect()
    }

    fn nearby_schedule_jobs(&self, results: &RetryResults) -> Vec<Job> {
        // The recovery deadline of a liveness failure may hold only for the exact recorded schedule. Such
        // a failure gets no timing variations, and other seeds only if its scenario is valid for any
        // seed.
        let is_liveness_failure = self.property() == Some(Property::Progress);
        let count = if is_liveness_failure {
            0
        } else {
            results.runs_within_budget(
                RetryStrategy::AsRecorded,
                VARIATION_STEP_BUDGET,
                VARIATION_COUNT_RANGE,
            )
        };
        let variations =
            (0..count).filter_map(|index| self.job_for_plan(&vary_plan(&self.recorded_plan, index)).ok());
        let plan_for_other_seeds = self
            .unshrunk_plan
            .iter()
            .filter(|plan| is_within_fault_model(plan) && (plan.free || !is_liveness_failure));
        let other_seed_jobs = plan_for_other_seeds.filter_map(|plan| {
            let count = results.runs_within_budget(
                RetryStrategy::OriginalSeed,
                OTHER_SEEDS_STEP_BUDGET,
                OTHER_SEED_COUNT_RANGE,
            );
            let first_seed = plan.seed % (u64::MAX - OTHER_SEED_COUNT_RANGE.1) + 1;
            let job = self.job_for_plan(&Plan { free: true, ..plan.clone() }).ok()?;
            Some(Job { seeds: SeedRange::new(first_seed, first_seed + count - 1)?, ..job })
        });
        variations.chain(other_seed_jobs).collect()
    }

    fn job_for_plan(&self, plan: &Plan) -> Result<Job, String> {
        let scenario =
            from_plan(plan, "A run of a saved failure.").map_err(|errors| errors[0].message.clone())?;
        Ok(Job {
            scenario: scenario.with_exemptions(&self.exemptions),
            file: String::new(),
            seeds: SeedRange::single(plan.seed),
            overrides: Overrides::default(),
            runner: self.runner_factory,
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

    fn has_failed(&self, strategy: RetryStrategy, run: &RerunResult) -> bool {
        let summary = &run.summary;
        // A shrunk or varied run may miss expectations that were written for another duration or for many
        // seeds, so an unmet expectation counts as a failure only for the original run.
        let has_unmet_expectation = match strategy {
            RetryStrategy::AsRecorded if self.failure.is_some() && !self.is_unshrunk_run() => {
                undecided_runs(summary) > 0
            }
            RetryStrategy::AsRecorded | RetryStrategy::OriginalSeed => summary.unmet > 0,
            RetryStrategy::ExtendedDuration | RetryStrategy::NearbySchedules => false,
        };
        self.shows_same_failure(run)
            || has_unmet_expectation
            || summary.violated > 0
            || summary.differing > 0
            || run.has_hung_run
    }

    fn record_results(
        &self,
        strategy: RetryStrategy,
        runs: Vec<(Job, RerunResult)>,
        causes: &CauseCounts,
        result: &mut RetryResults,
    ) {
        let run_totals = || runs.iter().map(|(_, run)| &run.summary.totals);
        result.runs_and_steps.push((
            strategy,
            run_totals().map(|total| total.runs).sum(),
            run_totals().map(|total| total.steps).sum(),
        ));
        let rejection_reason = runs.iter().find_map(|(_, run)| run.summary.refused.clone());
        let is_unfinished = run_totals().any(|total| total.runs == 0);
        let failed_runs = runs.into_iter().filter(|(_, run)| self.has_failed(strategy, run));
        let failed_run = failed_runs.min_by_key(|(_, run)| !self.shows_same_failure(run));
        for (cause, count) in causes.known.iter().filter(|(cause, _)| self.can_be_masked_by(cause)) {
            result.masking_known_failures.insert(cause.clone());
            result.ended_early_count += count.runs;
        }
        for cause in causes.known.keys().chain(causes.new.keys()) {
            let is_relevant = self.property().is_none_or(|property| property == cause.property())
                || failed_run.iter().any(|(_, run)| run.summary.found.contains_key(&cause.property()));
            if is_relevant
                && (failed_run.is_some() || self.exemptions.is_known(cause))
                && !result.causes.contains(cause)
            {
                result.causes.push(cause.clone());
            }
        }
        result.outcome = match (failed_run, rejection_reason) {
            (Some(failed_run), _) => RetryOutcome::Failed(strategy, Box::new(failed_run)),
            (None, Some(reason)) => RetryOutcome::Rejected(reason),
            (None, None) if is_unfinished => RetryOutcome::Interrupted,
            (None, None) => RetryOutcome::Passed,
        };
    }

    /// Returns true if a failure with this cause can end a run before the saved failure occurs.
    fn can_be_masked_by(&self, cause: &Cause) -> bool {
        if cause.property() != Property::Progress {
            return cause.property().class() == PropertyClass::Outcome;
        }
        // A liveness failure ends the run during the recovery phase, which starts after `run_for`. It can
        // therefore mask only a failure that was recorded in that phase.
        self.failure
            .as_ref()
            .and_then(|failure| failure.time)
            .is_some_and(|time| time > self.recorded_plan.run_for)
    }

    /// Returns why passing retries do not prove the bug fixed, if the property is waived or the
    /// failure is accepted as a known failure.
    pub(crate) fn exemption_reason(&self, result: &RetryResults) -> Option<String> {
        let is_waived = |property: &Property| {
            self.job_for_plan(&self.recorded_plan).is_ok_and(|job| job.batch().exemptions().waives(*property))
        };
        let waiver_reason =
            self.property().filter(is_waived).map(|property| format!("{} is waived", property.name()));
        waiver_reason.or_else(|| (!result.causes.is_empty()).then(|| "known failure".to_owned()))
    }

    fn original_seed(&self) -> u64 {
        self.unshrunk_plan.as_ref().unwrap_or(&self.recorded_plan).seed
    }

    /// Describes which retry failed, and how. `violated_property` is the property that the retry violated.
    pub(crate) fn describe_failed_retry(
        &self,
        strategy: RetryStrategy,
        run: &RerunResult,
        violated_property: Option<Property>,
    ) -> String {
        let description = match violated_property {
            _ if self.shows_same_failure(run) => "still reproduces".to_owned(),
            Some(Property::Progress) if run.summary.totals.stalled == 0 => "misses an expectation".to_owned(),
            Some(property) => format!("now violates {}", property.name()),
            None if run.has_hung_run => "a step does not return".to_owned(),
            None if run.summary.differing > 0 => "its run is nondeterministic".to_owned(),
            None => "fails".to_owned(),
        };
        match strategy {
            RetryStrategy::AsRecorded => description,
            RetryStrategy::ExtendedDuration => format!("{description} when run past its recorded end"),
            RetryStrategy::OriginalSeed => {
                format!("{description} with its original seed {}", self.original_seed())
            }
            RetryStrategy::NearbySchedules => format!("{description} in a nearby schedule"),
        }
    }

    /// Describes the retries that passed, for the report.
    pub(crate) fn describe_passed_retries(&self, result: &RetryResults) -> String {
        let seed = self.original_seed();
        if self.has_outdated_scenario() {
            return format!("its scenario has changed, and seed {seed} passes now");
        }
        let describe = |&(strategy, runs, _): &(RetryStrategy, u64, u64)| match strategy {
            RetryStrategy::AsRecorded => "as recorded".to_owned(),
            RetryStrategy::ExtendedDuration => "past its recorded end".to_owned(),
            RetryStrategy::OriginalSeed => format!("with its original seed {seed}"),
            RetryStrategy::NearbySchedules => format!("in {runs} nearby schedules"),
        };
        let descriptions = match &result.runs_and_steps.iter().map(describe).collect::<Vec<_>>()[..] {
            [all_but_last @ .., last] if all_but_last.len() > 1 => {
                format!("{}, and {last}", all_but_last.join(", "))
            }
            one_or_two => one_or_two.join(" and "),
        };
        format!("no longer reproduces (run {descriptions})")
    }

    /// Returns the failure of a failed retry, and the text of a capsule (replayable file) for that
    /// retry.
    pub(crate) fn capsule_of_failed_run(
        &self,
        strategy: RetryStrategy,
        run: &RerunResult,
    ) -> Option<(RecordedFailure, String)> {
        let capsule = Scenario::parse("capsule", run.capsule_text.as_ref()?).ok()?;
        let shrunk_from = match strategy {
            RetryStrategy::AsRecorded | RetryStrategy::ExtendedDuration => {
                self.failure.as_ref().and_then(|failure| failure.shrunk_from.clone())
            }
            RetryStrategy::OriginalSeed | RetryStrategy::NearbySchedules => None,
        };
        let failure = RecordedFailure { shrunk_from, ..capsule.recorded_failure()?.clone() };
        let text = capsule.resolved_text(&default_plan(&capsule), Some(&failure));
        Some((failure, text))
    }
}

/// A plan that names no choice of its kit may have been saved by a kit that drew none. This is the run that it had then.
fn without_kit_choices(plan: &Plan) -> Option<Plan> {
    let is_declared = |name: &&str| program::declared_options().iter().any(|option| option == name);
    let names = Vec::from_iter(KIT_CHOICES.iter().map(|choice| choice.name).filter(is_declared));
    let names_none = names.iter().all(|name| !plan.system.options.contains_key(*name));
    (plan.system.name == program::NAME && !names.is_empty() && names_none)
        .then(|| with_options(plan, names, 0))
}

/// Returns the run plan of a scenario, using the seed in the scenario file, or seed 1 by default.
pub(crate) fn default_plan(scenario: &Scenario) -> Plan {
    match scenario.seeds() {
        Seeds::Fixed(seed) | Seeds::Free(Some(seed)) => scenario.plan(seed),
        Seeds::Free(None) => scenario.plan(1),
    }
}

/// Returns the plan that runs the current scenario of `scenario_job` with the seed that first found the
/// failure saved in `capsule`.
pub(crate) fn plan_for_original_seed(capsule: &Scenario, scenario_job: &Job) -> Plan {
    scenario_job.batch().plan(
        match (
            scenario_job.scenario.seeds(),
            capsule.recorded_failure().and_then(|failure| failure.shrunk_from.as_ref()),
        ) {
            (Seeds::Fixed(seed), _) => seed,
            (Seeds::Free(_), Some(original_run)) => original_run.seed,
            (Seeds::Free(_), None) => default_plan(capsule).seed,
        },
    )
}

//! The result of one run of the `run` or `fuzz` command, and how to add it to a scenario's summary.

use crate::determinism::Difference;
use crate::runner::effects::ActionEffects;
use crate::runner::exemptions::CauseLog;
use crate::summary::Summary;
use whitewater_check::exemptions::Cause;
use whitewater_check::internal::departures::Departures;
use whitewater_check::internal::exercised::ExercisedChecks;
use whitewater_check::property::Property;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::admin_requests::AdminCounts;
use whitewater_sim::internal::RunDetails;
use whitewater_sim::internal::UncaughtErrors;
use whitewater_sim::internal::{has_late_commits, has_late_condition, memory};
use whitewater_sim::replica::Unsupported;
use whitewater_sim::verdict::{Outcome, Verdict};

/// The result of a run that has finished but has not yet been added to a summary.
pub(crate) struct FinishedRun {
    /// The position of the run's scenario in the campaign's list of jobs or batches.
    pub(crate) job_index: usize,
    pub(crate) seed: u64,
    pub(crate) result: Result<(Verdict, Option<Difference>), Unsupported>,
    admin_request_counts: AdminCounts,
    failure_causes: Vec<Cause>,
    departures: Departures,
    uncaught_errors: Option<UncaughtErrors>,
    effects: ActionEffects,
    /// The optional checks that the run exercised.
    exercised_checks: Option<ExercisedChecks>,
}

impl FinishedRun {
    /// Combines the result of a run with the statistics and failure causes that its runner collected.
    pub(crate) fn new(job_index: usize, verdict: Verdict, details: &RunDetails) -> Self {
        let late_commit_runs = has_late_commits(&verdict).into();
        let late_condition_runs = has_late_condition(&verdict).into();
        Self {
            job_index,
            seed: verdict.seed,
            result: Ok((verdict, None)),
            admin_request_counts: details.admin_counts,
            failure_causes: details.causes.clone(),
            departures: details.departures,
            uncaught_errors: details.uncaught_errors.clone(),
            effects: ActionEffects {
                late_commit_runs,
                late_condition_runs,
                ..ActionEffects::of_run(&details.periods.actions)
            },
            exercised_checks: details.exercised_checks,
        }
    }

    /// Creates the result for a seed that did not run, because the system does not support its plan.
    pub(crate) fn rejected(job_index: usize, seed: u64, reason: Unsupported) -> Self {
        Self {
            job_index,
            seed,
            result: Err(reason),
            admin_request_counts: AdminCounts::default(),
            failure_causes: Vec::new(),
            departures: Departures::default(),
            uncaught_errors: None,
            effects: ActionEffects::default(),
            exercised_checks: None,
        }
    }

    /// Returns true if the run failed or was nondeterministic. A run that the system rejected does not count as failed.
    pub(crate) fn has_failed(&self) -> bool {
        self.result
            .as_ref()
            .is_ok_and(|(verdict, difference)| verdict.outcome() != Outcome::Held || difference.is_some())
    }

    /// Adds the run to the summary of its scenario, and its failure causes to `cause_log`. Returns true if it failed.
    pub(crate) fn add_to_summary(
        self,
        summary: &mut Summary,
        scenario: &Scenario,
        cause_log: &CauseLog,
    ) -> bool {
        let has_failed = self.has_failed();
        let (verdict, difference) = match self.result {
            Ok(result) => result,
            Err(Unsupported(reason)) => {
                summary.record_rejection(reason);
                return false;
            }
        };
        cause_log.add(scenario, &verdict, self.failure_causes, self.departures);
        if let Some(errors) = self.uncaught_errors {
            cause_log.add_uncaught_errors(scenario, verdict.seed, errors);
        }
        cause_log.add_exercised_checks(self.exercised_checks);
        cause_log.add_effects(scenario, &self.effects);
        summary.add(verdict);
        summary.orders.merge(&self.admin_request_counts);
        difference.into_iter().for_each(|difference| summary.add_difference(difference));
        has_failed
    }

    /// The run's final trace digest. `None` if the system rejected the run, or if the run exhausted
    /// memory, which makes its digest unrepeatable.
    pub(crate) fn digest(&self) -> Option<u64> {
        let (verdict, _) = self.result.as_ref().ok()?;
        (!memory::ran_out_of_memory(verdict)).then_some(verdict.digest)
    }

    /// Returns true if the system panicked or its process failed, even if that is a known failure.
    pub(crate) fn has_panicked(&self) -> bool {
        self.failure_causes.iter().any(|cause| cause.property() == Property::Panicked)
    }
}

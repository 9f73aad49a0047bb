//! The result of one run of the `run` or `fuzz` command, and how to add it to a scenario's summary.

use crate::determinism::Difference;
use crate::runner::exemptions::CauseLog;
use crate::summary::Summary;
use whitewater_check::property::Property;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::memory;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::verdict::{Outcome, Verdict};

/// The result of a run that has finished but has not yet been added to a summary.
pub(crate) struct FinishedRun {
    /// The position of the run's scenario in the campaign's list of jobs or batches.
    pub(crate) job_index: usize,
    pub(crate) seed: u64,
    pub(crate) result: Result<(Verdict, Option<Difference>), Unsupported>,
}

impl FinishedRun {
    pub(crate) fn new(job_index: usize, verdict: Verdict) -> Self {
        Self { job_index, seed: verdict.seed, result: Ok((verdict, None)) }
    }

    /// Creates the result for a seed that did not run, because the system does not support its plan.
    pub(crate) fn rejected(job_index: usize, seed: u64, reason: Unsupported) -> Self {
        Self { job_index, seed, result: Err(reason) }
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
        cause_log.add(scenario, &verdict);
        summary.add(verdict);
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
        self.result.as_ref().is_ok_and(|(verdict, _)| {
            let old_causes =
                verdict.details.releases.iter().flat_map(|releases| &releases.old_release_causes);
            verdict
                .details
                .causes
                .iter()
                .chain(old_causes)
                .any(|cause| cause.property() == Property::Panicked)
        })
    }
}

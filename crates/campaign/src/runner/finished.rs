//! A finished run of `run` or `fuzz`, and how it is added to a summary.

use crate::runner::determinism::Difference;
use crate::runner::exemptions::CauseLog;
use crate::runner::summary::Summary;
use whitewater_check::exemptions::Cause;
use whitewater_check::internal::exercised::Exercised;
use whitewater_check::property::Property;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::admin_requests::AdminCounts;
use whitewater_sim::internal::memory;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Runner;
use whitewater_sim::verdict::{Outcome, Verdict};

/// A run that has finished but is not recorded yet.
pub(crate) struct FinishedRun {
    /// The index of its job or batch.
    pub(crate) job: usize,
    pub(crate) seed: u64,
    pub(crate) result: Result<(Verdict, Option<Difference>), Unsupported>,
    admin_counts: AdminCounts,
    causes: Vec<Cause>,
    /// The optional checks that the run exercised.
    pub(crate) exercised: Option<Exercised>,
}

impl FinishedRun {
    /// The run that `runner` has just finished.
    pub(crate) fn new(
        job: usize,
        seed: u64,
        result: Result<(Verdict, Option<Difference>), Unsupported>,
        runner: &dyn Runner,
    ) -> Self {
        Self {
            job,
            seed,
            result,
            admin_counts: runner.orders(),
            causes: runner.causes(),
            exercised: runner.exercised(),
        }
    }

    /// A run that the system refused.
    pub(crate) fn refused(job: usize, seed: u64, reason: Unsupported) -> Self {
        Self {
            job,
            seed,
            result: Err(reason),
            admin_counts: AdminCounts::default(),
            causes: Vec::new(),
            exercised: None,
        }
    }

    /// Adds the run to the summary of its scenario, and its causes to `log`. Returns true if it failed or was
    /// nondeterministic. A refused run has not failed.
    pub(crate) fn add_to(self, summary: &mut Summary, scenario: &Scenario, log: &CauseLog) -> bool {
        let (verdict, difference) = match self.result {
            Ok(result) => result,
            Err(Unsupported(reason)) => {
                summary.record_rejection(reason);
                return false;
            }
        };
        let failed = verdict.outcome() != Outcome::Held || difference.is_some();
        log.add(scenario, &verdict, self.causes);
        summary.add(verdict);
        summary.orders.merge(&self.admin_counts);
        difference.into_iter().for_each(|difference| summary.add_difference(difference));
        failed
    }

    /// The run's digest. `None` if the system rejected the run, or if it ran out of memory and so
    /// cannot be compared.
    pub(crate) fn digest(&self) -> Option<u64> {
        let (verdict, _) = self.result.as_ref().ok()?;
        (!memory::ran_out_of_memory(verdict)).then_some(verdict.digest)
    }

    /// Returns true if the system panicked or its process failed, even as a known failure.
    pub(crate) fn has_panicked(&self) -> bool {
        self.causes.iter().any(|cause| cause.property() == Property::Panicked)
    }
}

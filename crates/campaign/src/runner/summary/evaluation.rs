//! Evaluates the expectations that apply to all seeds together, unless there are too few runs for a
//! conclusive result.
//!
//! Evaluation does not modify the summary, so a resumed or merged campaign can be evaluated again on
//! all of its runs.

use crate::runner::summary::{ScenarioStatus, Summary};
use whitewater_scenario::internal::{MeasureBound, Measurements};
use whitewater_scenario::plan::Bound;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::verdict::ExpectationResult;

/// A view of a [`Summary`] that takes into account the minimum number of runs (`min_runs`) that the
/// scenario requires before a statistical expectation can fail.
#[derive(Clone, Copy, Debug)]
pub struct Evaluation<'a> {
    summary: &'a Summary,
    has_enough_runs: bool,
    single_run_can_fail: bool,
}

impl Summary {
    /// Evaluates the summary as the CLI reports it. If there are fewer runs than the scenario's `min_runs`,
    /// a missed statistical expectation is inconclusive and does not fail the scenario.
    #[must_use]
    pub fn evaluate(&self, scenario: &Scenario) -> Evaluation<'_> {
        Evaluation {
            single_run_can_fail: scenario.single_run_can_fail(),
            ..Evaluation::new(self, scenario.min_runs())
        }
    }

    /// Like [`Summary::evaluate`], but a missed expectation fails the scenario even with too few runs. This
    /// is for callers that cannot report a result as inconclusive.
    pub(crate) fn evaluate_strictly(&self, scenario: &Scenario) -> Evaluation<'_> {
        Evaluation { has_enough_runs: true, ..self.evaluate(scenario) }
    }
}

impl<'a> Evaluation<'a> {
    pub(super) fn new(summary: &'a Summary, min_runs: u64) -> Self {
        Self { summary, has_enough_runs: summary.totals.runs >= min_runs, single_run_can_fail: false }
    }

    /// The conditions that the scenario expects to hold in at least one run (`sometimes`), but that
    /// held in none, and that therefore fail the scenario.
    pub fn never_met(self) -> impl Iterator<Item = &'a str> {
        self.summary
            .unmet_sometimes_expectations()
            .filter(move |_| self.can_conclude_never_met() && self.has_enough_runs)
    }

    /// The unmet `sometimes` expectations that are not evaluated, because the campaign is incomplete
    /// or has only one run.
    pub fn unevaluated(self) -> impl Iterator<Item = &'a str> {
        self.summary.unmet_sometimes_expectations().filter(move |_| !self.can_conclude_never_met())
    }

    fn can_conclude_never_met(self) -> bool {
        // In an incomplete campaign, a missing run might still meet a `sometimes` expectation. A campaign
        // of one run can fail such an expectation only if the scenario allows that.
        self.summary.is_complete() && (self.summary.wanted > 1 || self.single_run_can_fail)
    }

    /// Like [`Summary::bound_results`], but leaves out an unmet quantile bound if there were too few
    /// runs to be sure.
    pub fn bound_results(self) -> impl Iterator<Item = (usize, ExpectationResult)> {
        self.summary.bound_results().filter(move |(expectation_index, bound_result)| {
            bound_result.held || self.is_miss_conclusive(*expectation_index)
        })
    }

    /// The missed expectations that have too few runs to be conclusive, with their measured values.
    pub fn inconclusive(self) -> impl Iterator<Item = String> {
        let unmet_sometimes = self.summary.never_met().filter(move |_| !self.has_enough_runs);
        let unmet_quantile_bounds =
            self.summary.bound_results().filter(move |(expectation_index, bound_result)| {
                !bound_result.held && !self.is_miss_conclusive(*expectation_index)
            });
        let unmet_quantile_bounds = unmet_quantile_bounds
            .map(|(_, bound_result)| format!("`{}`, so far {}", bound_result.what, bound_result.measured));
        unmet_sometimes
            .map(|expectation_text| format!("`{expectation_text}`, so far never"))
            .chain(unmet_quantile_bounds)
    }

    /// Returns true if missing this quantile bound fails the scenario. That requires enough runs, except
    /// for an upper bound on the maximum or a lower bound on the minimum: more runs cannot undo such a miss.
    fn is_miss_conclusive(self, expectation_index: usize) -> bool {
        let MeasureBound { measure, percent, bound } = self.summary.pooled_bounds()[&expectation_index];
        let measurements = Measurements::new(&self.summary.measures);
        let has_samples =
            measurements.histograms.get(&measure).is_some_and(|histogram| histogram.count() > 0);
        self.has_enough_runs
            || has_samples && matches!((percent, bound), (100, Bound::AtMost(_)) | (0, Bound::AtLeast(_)))
    }

    /// The result of the scenario.
    #[must_use]
    pub fn status(self) -> ScenarioStatus {
        let summary = self.summary;
        // Report nondeterminism first, because nondeterministic runs make every other result unreliable.
        if summary.differing > 0 {
            ScenarioStatus::Differs
        } else if summary.violated > 0 {
            ScenarioStatus::Violated
        } else if summary.refused.is_some() && summary.totals.runs == 0 {
            // Report the scenario as unsupported by the system only if none of its seeds could run.
            ScenarioStatus::Refused
        } else if summary.unmet > 0
            || self.never_met().next().is_some()
            || self.bound_results().any(|(_, bound_result)| !bound_result.held)
        {
            ScenarioStatus::Unmet
        } else if summary.is_complete() {
            ScenarioStatus::Held
        } else {
            ScenarioStatus::Unfinished
        }
    }
}

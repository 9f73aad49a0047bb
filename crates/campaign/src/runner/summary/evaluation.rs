//! Evaluates the expectations over all seeds, unless there are too few runs to be conclusive.
//!
//! The summary is not modified, so a resumed or merged campaign is evaluated on all of its runs.

use crate::runner::summary::{QuantileBound, ScenarioStatus, Summary};
use whitewater_scenario::plan::Bound;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::verdict::ExpectationResult;

/// A summary evaluated against the `min_runs` of its scenario.
#[derive(Clone, Copy, Debug)]
pub struct Evaluation<'a> {
    summary: &'a Summary,
    has_enough_runs: bool,
    checks_single_run: bool,
}

impl Summary {
    /// The result as commands report it: with too few runs, a statistical expectation cannot fail.
    #[must_use]
    pub fn evaluate(&self, scenario: &Scenario) -> Evaluation<'_> {
        Evaluation {
            checks_single_run: scenario.single_run_can_fail(),
            ..Evaluation::new(self, scenario.min_runs())
        }
    }

    /// The result for a caller that cannot print notes: a miss fails even with too few runs.
    pub(crate) fn evaluate_strictly(&self, scenario: &Scenario) -> Evaluation<'_> {
        Evaluation { has_enough_runs: true, ..self.evaluate(scenario) }
    }
}

impl<'a> Evaluation<'a> {
    pub(super) fn new(summary: &'a Summary, min_runs: u64) -> Self {
        Self { summary, has_enough_runs: summary.totals.runs >= min_runs, checks_single_run: false }
    }

    /// The `sometimes` expectations that fail the scenario.
    pub fn never_met(self) -> impl Iterator<Item = &'a str> {
        self.summary.not_yet_met().filter(move |_| self.checks_sometimes() && self.has_enough_runs)
    }

    /// The unmet `sometimes` expectations that are not evaluated, because the campaign is incomplete
    /// or has only one run.
    pub fn unevaluated(self) -> impl Iterator<Item = &'a str> {
        self.summary.not_yet_met().filter(move |_| !self.checks_sometimes())
    }

    fn checks_sometimes(self) -> bool {
        // A missing run might still meet the expectation, and one run counts only if the scenario says so.
        self.summary.is_complete() && (self.summary.wanted > 1 || self.checks_single_run)
    }

    /// The results of [`Summary::bound_results`], without the inconclusive misses.
    pub fn bound_results(self) -> impl Iterator<Item = (usize, ExpectationResult)> {
        self.summary.bound_results().filter(move |(index, bound)| bound.held || self.is_conclusive(*index))
    }

    /// The missed expectations that have too few runs to be conclusive, with their measured values.
    pub fn inconclusive(self) -> impl Iterator<Item = String> {
        let never_met = self.summary.never_met().filter(move |_| !self.has_enough_runs);
        let bounds = self
            .summary
            .bound_results()
            .filter(move |(index, bound)| !bound.held && !self.is_conclusive(*index));
        let bounds = bounds.map(|(_, bound)| format!("`{}`, so far {}", bound.what, bound.measured));
        never_met.map(|text| format!("`{text}`, so far never")).chain(bounds)
    }

    /// Whether a miss of this bound counts. A missed maximum or minimum always does, because more runs
    /// cannot undo it.
    fn is_conclusive(self, index: usize) -> bool {
        let QuantileBound { measure, percent, bound } = self.summary.bounds[&index];
        let has_samples = self.summary.measures.get(&measure).is_some_and(|values| values.count() > 0);
        self.has_enough_runs
            || has_samples && matches!((percent, bound), (100, Bound::AtMost(_)) | (0, Bound::AtLeast(_)))
    }

    /// The result of the scenario.
    #[must_use]
    pub fn status(self) -> ScenarioStatus {
        let summary = self.summary;
        // Nondeterminism comes first, because it makes every other result unreliable.
        if summary.differing > 0 {
            ScenarioStatus::Differs
        } else if summary.violated > 0 {
            ScenarioStatus::Violated
        } else if summary.refused.is_some() && summary.totals.runs == 0 {
            // A scenario counts as refused only if none of its seeds could run.
            ScenarioStatus::Refused
        } else if summary.unmet > 0
            || self.never_met().next().is_some()
            || self.bound_results().any(|(_, bound)| !bound.held)
        {
            ScenarioStatus::Unmet
        } else if summary.is_complete() {
            ScenarioStatus::Held
        } else {
            ScenarioStatus::Unfinished
        }
    }
}

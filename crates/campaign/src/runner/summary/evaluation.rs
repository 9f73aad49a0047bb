//! The judge: decides which expectations fail a scenario. A command that shows one seed asks it too, for a campaign of one.
//!
//! Evaluation does not modify the summary, so a resumed or merged campaign can be evaluated again on
//! all of its runs.

use crate::jobs::seeds::SeedRange;
use crate::runner::summary::{ScenarioStatus, Summary};
use whitewater_scenario::internal::{Claim, Measurements, ScenarioExt};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::internal::{claim_key, has_value_beyond};
use whitewater_sim::verdict::{ExpectationResult, Outcome, Verdict};

/// Judges a run as the only one of its scenario. Afterwards, its outcome is that of the scenario, and its results are in
/// the scenario's order.
pub(crate) fn judge_alone(scenario: &Scenario, verdict: &mut Verdict) {
    let (mut summary, plan) = (Summary::new(SeedRange::single(verdict.seed)), scenario.plan(verdict.seed));
    let claims = scenario.claims(&plan);
    // The capsule of a violation or a stall fixes its seed, but keeps the expectations that were written for many seeds.
    if scenario.recorded_failure().is_some_and(|failure| !failure.is_unmet_expectation()) {
        let measurements = Measurements::of_run(&verdict.measures);
        let is_conclusive =
            |claim: &Claim| matches!(claim, Claim::Bound(bound) if has_value_beyond(*bound, &measurements));
        let keys = Vec::from_iter(
            claims.iter().filter(|claim| claim.spans_seeds() && !is_conclusive(claim)).map(claim_key),
        );
        verdict.expected.iter_mut().for_each(|result| result.over_seeds |= keys.contains(&result.what));
    }
    summary.declare(claims, plan.free);
    summary.sort_results(verdict);
    // A violation ends the run early, which says nothing about its expectations.
    if verdict.outcome() == Outcome::Violated {
        return;
    }
    summary.totals.runs = 1;
    summary.count_results(verdict);
    summary.measures.extend(verdict.measures.iter().cloned());
    let evaluation = summary.evaluate(scenario);
    let missed_bounds =
        evaluation.bound_results().filter(|(_, result)| !result.held).map(|(_, result)| result.what);
    let missed = Vec::from_iter(evaluation.never_met().map(str::to_owned).chain(missed_bounds));
    for result in verdict.expected.iter_mut().filter(|result| !result.held && missed.contains(&result.what)) {
        result.over_seeds = false;
    }
}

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
        let bound = self.summary.pooled_bounds()[&expectation_index];
        self.has_enough_runs || has_value_beyond(bound, &Measurements::new(&self.summary.measures))
    }

    /// The expectations that fail the scenario although no run has failed because of them. A bound has its position and
    /// its result over all runs.
    pub(crate) fn overall_misses(self) -> impl Iterator<Item = (String, Option<(usize, ExpectationResult)>)> {
        let bounds = self.bound_results().filter(|(_, result)| !result.held);
        let misses = self.never_met().map(|key| (key.to_owned(), None));
        let misses =
            misses.chain(bounds.map(|(position, result)| (result.what.clone(), Some((position, result)))));
        misses.filter(move |(key, _)| !self.summary.missed_by.contains_key(key))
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
        } else if summary.unmet > 0 || self.overall_misses().next().is_some() {
            ScenarioStatus::Unmet
        } else if summary.is_complete() {
            ScenarioStatus::Held
        } else {
            ScenarioStatus::Unfinished
        }
    }
}

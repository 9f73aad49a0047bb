//! The judge: decides which expectations fail a scenario. A command that shows one seed asks it too, for a campaign of one.
//!
//! Evaluation does not modify the summary, so a resumed or merged campaign can be evaluated again on
//! all of its runs.

use crate::jobs::seeds::SeedRange;
use crate::summary::{ExpectationCounts, ScenarioStatus, Summary};
use whitewater_scenario::measure::MeasureBound;
use whitewater_scenario::plan::Claim;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::verdict::{ExpectationKey, ExpectationResult, Outcome, Verdict};
use whitewater_sim::{check_measure_bound, has_value_beyond};

/// Judges a run as the only one of its scenario. Afterwards, its outcome is that of the scenario, and its results are in
/// the scenario's order.
pub(crate) fn judge_alone(scenario: &Scenario, verdict: &mut Verdict) {
    let mut summary = Summary::new(SeedRange::single(verdict.seed));
    let plan = scenario.plan(verdict.seed);
    let claims = &plan.expect;
    // The capsule of a violation or a stall fixes its seed, but keeps the expectations that were written for many seeds.
    if scenario.recorded_failure().is_some_and(|failure| !failure.is_unmet_expectation()) {
        let measurements = &verdict.measures;
        let is_conclusive =
            |claim: &Claim| matches!(claim, Claim::Bound(bound) if has_value_beyond(*bound, measurements));
        let keys = Vec::from_iter(
            claims
                .iter()
                .filter(|claim| claim.spans_seeds() && !is_conclusive(claim))
                .map(ExpectationKey::of),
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
    summary.measures.clone_from(&verdict.measures);
    // The run's own results say whether it misses the others.
    let misses = summary.evaluate(scenario).with_status(ExpectationStatus::Missed);
    let overall_misses = misses.filter(|miss| miss.is_unmet_sometimes() || miss.result.is_some());
    let missed = Vec::from_iter(overall_misses.map(|miss| miss.key));
    for result in verdict.expected.iter_mut().filter(|result| !result.held && missed.contains(&&result.what))
    {
        result.over_seeds = false;
    }
}

/// What the runs of a scenario say about one expectation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpectationStatus {
    /// No further run of the campaign can miss it.
    Met,
    /// It fails the scenario.
    Missed,
    /// All runs together have missed it, but they are fewer than `min_runs`.
    Inconclusive,
    /// It needs runs that have not ended, or no run has reached it.
    NotEvaluated,
}

/// An expectation with its status.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct EvaluatedExpectation<'a> {
    /// Its position in the scenario.
    pub position: usize,
    /// The key of its results.
    pub key: &'a ExpectationKey,
    /// The results of the single runs.
    pub counts: &'a ExpectationCounts,
    /// What they amount to.
    pub status: ExpectationStatus,
    /// The bound, if it is one that applies to all runs together.
    pub bound: Option<MeasureBound>,
    /// The result of that bound, once all runs have ended.
    pub result: Option<ExpectationResult>,
}

impl EvaluatedExpectation<'_> {
    /// Returns true for a `sometimes` that the runs so far have not met.
    #[must_use]
    pub fn is_unmet_sometimes(&self) -> bool {
        self.counts.over_seeds && self.bound.is_none() && self.counts.met == 0 && self.counts.unmet > 0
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
    pub(crate) fn new(summary: &'a Summary, min_runs: u64) -> Self {
        Self { summary, has_enough_runs: summary.totals.runs >= min_runs, single_run_can_fail: false }
    }

    /// Every expectation, in the scenario's order.
    pub fn expectations(self) -> impl Iterator<Item = EvaluatedExpectation<'a>> {
        let bounds = &self.summary.bounds;
        self.summary.expectations.iter().map(move |((position, key), counts)| {
            let bound = bounds.get(position).copied().filter(|bound| ExpectationKey::from(*bound) == *key);
            let measurements = &self.summary.measures;
            let result = bound
                .filter(|_| self.summary.is_complete())
                .map(|bound| check_measure_bound(bound, measurements, true));
            let status = match bound.zip(result.as_ref()) {
                Some((_, result)) if result.held => ExpectationStatus::Met,
                // More runs cannot undo a value beyond a bound on the max or the min.
                Some((bound, _)) if self.has_enough_runs || has_value_beyond(bound, measurements) => {
                    ExpectationStatus::Missed
                }
                Some(_) => ExpectationStatus::Inconclusive,
                None if bound.is_some() && self.summary.missed_by.contains_key(key) => {
                    ExpectationStatus::Missed
                }
                None if bound.is_some() => ExpectationStatus::NotEvaluated,
                None => self.status_from_counts(counts),
            };
            EvaluatedExpectation { position: *position, key, counts, status, bound, result }
        })
    }

    fn status_from_counts(self, counts: &ExpectationCounts) -> ExpectationStatus {
        let is_complete = self.summary.is_complete();
        if counts.met > 0 && (counts.over_seeds || counts.unmet == 0 && is_complete) {
            ExpectationStatus::Met
        } else if counts.unmet == 0 {
            ExpectationStatus::NotEvaluated
        } else if !counts.over_seeds {
            ExpectationStatus::Missed
        } else if !is_complete || self.summary.wanted == 1 && !self.single_run_can_fail {
            // A missing run might still meet a `sometimes`. A single run misses one only if the scenario allows that.
            ExpectationStatus::NotEvaluated
        } else if self.has_enough_runs {
            ExpectationStatus::Missed
        } else {
            ExpectationStatus::Inconclusive
        }
    }

    pub(crate) fn with_status(
        self,
        status: ExpectationStatus,
    ) -> impl Iterator<Item = EvaluatedExpectation<'a>> {
        self.expectations().filter(move |expectation| expectation.status == status)
    }

    /// The conditions that the scenario expects to hold in at least one run (`sometimes`), but that
    /// held in none, and that therefore fail the scenario.
    pub fn never_met(self) -> impl Iterator<Item = &'a ExpectationKey> {
        self.with_status(ExpectationStatus::Missed)
            .filter(EvaluatedExpectation::is_unmet_sometimes)
            .map(|expectation| expectation.key)
    }

    /// Like [`Summary::bound_results`], but leaves out an unmet quantile bound if there were too few
    /// runs to be sure.
    pub fn bound_results(self) -> impl Iterator<Item = (usize, ExpectationResult)> {
        let decided =
            self.expectations().filter(|expectation| expectation.status != ExpectationStatus::Inconclusive);
        decided.filter_map(|expectation| Some((expectation.position, expectation.result?)))
    }

    /// The expectations that fail the scenario although no run has failed because of them. A bound comes with its result
    /// over all runs.
    pub fn overall_misses(
        self,
    ) -> impl Iterator<Item = (ExpectationKey, Option<(MeasureBound, ExpectationResult)>)> {
        let bounds =
            self.with_status(ExpectationStatus::Missed).filter_map(|miss| miss.bound.zip(miss.result));
        let misses = self.never_met().map(|key| (key.to_owned(), None));
        let misses = misses.chain(bounds.map(|(bound, result)| (result.what.clone(), Some((bound, result)))));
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

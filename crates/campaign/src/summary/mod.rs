//! The summary of many runs of one scenario.
//!
//! The summary does not depend on the order in which verdicts are added, because it keeps only sums,
//! minimums, maximums, and the results of the lowest seed.

pub(crate) mod effects;
pub(crate) mod evaluation;
mod expectations;
mod totals;

pub use evaluation::Evaluation;
pub(crate) use evaluation::judge_alone;
pub use totals::{PerRunHistograms, Totals};

use crate::determinism::Difference;
use crate::explanation::Explanation;
use crate::jobs::batch::Batch;
use crate::jobs::seeds::SeedRange;
use crate::summary::effects::ActionEffects;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::property::{Property, PropertyClass};
use whitewater_scenario::draws::mix;
use whitewater_scenario::measure::{MeasureBound, Measurements};
use whitewater_scenario::plan::Plan;
use whitewater_sim::admin_requests::AdminCounts;
use whitewater_sim::check_measure_bound;
use whitewater_sim::verdict::{ExpectationKey, ExpectationKind, ExpectationResult, Outcome, Verdict};

/// The result of a scenario over all its runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScenarioStatus {
    /// Passed: every run passed, and the expectations over all runs were met.
    Held,
    /// An expectation was not met.
    Unmet,
    /// A property was violated.
    Violated,
    /// Nondeterministic: two runs of one seed differ.
    Differs,
    /// The system refused every seed that was tried.
    Refused,
    /// Some requested runs were not executed, and all executed runs passed.
    Unfinished,
}

/// The number of runs that met one of the scenario's expectations, and the number that did not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectationCounts {
    /// Whether the expectation applies to all runs together rather than to each run.
    pub over_seeds: bool,
    /// The number of runs that met the expectation.
    pub met: u64,
    /// The number of runs that did not meet the expectation.
    pub unmet: u64,
    /// The lowest seed whose run met the expectation.
    pub first_met: Option<u64>,
    /// The lowest seed whose run did not meet the expectation.
    pub first_unmet: Option<u64>,
}

/// The number of runs with a given failure, and the lowest seed of those runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunCount {
    /// The number of runs.
    pub runs: u64,
    /// The lowest seed of the runs with this failure.
    pub seed: u64,
}

impl RunCount {
    /// Adds this count to the one stored under `key` in `counts`, keeping the lower of the two seeds.
    fn merge_into<K: Ord>(self, counts: &mut BTreeMap<K, Self>, key: K) {
        let count = counts.entry(key).or_insert(Self { runs: 0, seed: self.seed });
        *count = Self { runs: count.runs + self.runs, seed: count.seed.min(self.seed) };
    }
}

/// The results of one scenario over its seeds.
#[derive(Clone, Debug)]
pub struct Summary {
    /// The number of requested runs, excluding those whose seeds the system rejected. See
    /// [`Summary::skip_runs`].
    pub wanted: u128,
    /// The number of runs that passed.
    pub held: u64,
    /// The number of runs with an unmet expectation.
    pub unmet: u64,
    /// The number of runs that violated a property which the scenario does not expect to be violated.
    pub violated: u64,
    /// The reason why the system rejected the scenario or some of its seeds. `None` if it rejected none.
    pub refused: Option<String>,
    /// The smallest and the largest cluster size among the runs.
    pub nodes: (u8, u8),
    /// Sums over all runs.
    pub totals: Totals,
    /// The counts of admin requests, such as membership changes, in all runs.
    pub admin_counts: AdminCounts,
    /// What the actions did. `None` without runs, and in the reports of some releases.
    pub effects: Option<ActionEffects>,
    /// Histograms of the number of steps and of commits per run.
    pub per_run: PerRunHistograms,
    /// A digest of all runs. For a single run, that run's trace digest. Otherwise, the wrapping sum of a
    /// hash of each run's seed and digest.
    pub digest: u64,
    /// How often each expectation was met, keyed by the expectation's position in the scenario and its text.
    pub expectations: BTreeMap<(usize, ExpectationKey), ExpectationCounts>,
    /// All measured values of all runs.
    pub measures: Measurements,
    /// The quantile bounds that apply to the measurements of all runs together, keyed by the position of
    /// the expectation in the scenario.
    pub bounds: BTreeMap<usize, MeasureBound>,
    /// The violated safety properties and protocol invariants, whether expected or not. With several seeds, it leaves
    /// out those that only come with an expected violation.
    pub found: BTreeMap<Property, RunCount>,
    /// The properties that could not be observed, and so were not checked, in any of the runs.
    pub not_observed: Vec<Property>,
    /// The properties that the system or the user has waived, and that are therefore not checked. Waived
    /// properties are not listed in `not_observed`.
    pub waived: Vec<Property>,
    /// The verdict of an example run with a violation. A safety violation is preferred to a panic, and a
    /// panic to a protocol invariant violation. Ties go to the lowest seed.
    pub violation: Option<Box<Verdict>>,
    /// The result of the lowest seed that stalled or, if none did, that missed an expectation without a violation.
    pub missed: Option<Box<Verdict>>,
    /// For each expectation, keyed by its text, the runs that missed the expectation but had no violation.
    pub missed_by: BTreeMap<ExpectationKey, RunCount>,
    /// The explanations of the reported failures, by seed.
    pub explanations: BTreeMap<u64, Explanation>,
    /// The number of seeds that were nondeterministic: two runs with the same seed differed.
    pub differing: u64,
    /// The determinism failure with the lowest seed, if any.
    pub difference: Option<Difference>,
    /// The number of seeds that were run twice to check determinism.
    pub repeated: u64,
    /// The lowest failing seeds, up to the limit passed to [`Summary::add_failing`].
    pub failing: BTreeSet<u64>,
    /// The full result of the single run, if only one run was requested.
    pub only: Option<Box<Verdict>>,
}

impl Summary {
    /// An empty summary for the runs of a batch.
    #[must_use]
    pub fn for_batch(batch: &Batch<'_>) -> Self {
        let (mut summary, plan) = (Self::new(batch.seeds), batch.plan(batch.seeds.first()));
        summary.declare(&plan.expect, plan.free);
        summary.waive(&Vec::from_iter(batch.exemptions().waived_properties()));
        summary
    }

    /// An empty summary for runs of the scenario that produced `plan`. Unless the scenario has a fixed
    /// seed, its quantile bounds apply to the measurements of all runs together.
    #[must_use]
    pub fn for_plan(seeds: SeedRange, plan: &Plan) -> Self {
        let mut summary = Self::new(seeds);
        summary.declare(&plan.expect, plan.free);
        summary
    }

    /// An empty summary.
    #[must_use]
    pub fn new(seeds: SeedRange) -> Self {
        Self {
            wanted: seeds.count(),
            held: 0,
            unmet: 0,
            violated: 0,
            refused: None,
            nodes: (u8::MAX, 0),
            totals: Totals::default(),
            admin_counts: AdminCounts::default(),
            effects: None,
            per_run: PerRunHistograms::default(),
            digest: 0,
            expectations: BTreeMap::new(),
            measures: Measurements::default(),
            bounds: BTreeMap::new(),
            found: BTreeMap::new(),
            not_observed: Vec::new(),
            waived: Vec::new(),
            violation: None,
            missed: None,
            missed_by: BTreeMap::new(),
            explanations: BTreeMap::new(),
            differing: 0,
            difference: None,
            repeated: 0,
            failing: BTreeSet::new(),
            only: None,
        }
    }

    /// Adds the verdict of a run.
    pub fn add(&mut self, verdict: Verdict) {
        let outcome = verdict.outcome();
        match outcome {
            Outcome::Held => self.held += 1,
            Outcome::Unmet => self.unmet += 1,
            Outcome::Violated => self.violated += 1,
        }
        self.nodes = (self.nodes.0.min(verdict.nodes), self.nodes.1.max(verdict.nodes));
        self.intersect_unobserved_properties(&verdict.not_observed);
        self.totals.merge(&Totals::from_verdict(&verdict));
        self.admin_counts.merge(&verdict.details.admin_counts);
        self.effects.get_or_insert_default().merge(&ActionEffects::of_run(&verdict));
        self.per_run.add(&verdict);
        // Combine the runs' digests by addition, so that the result does not depend on the order in
        // which runs finish.
        self.digest = match self.wanted {
            1 => verdict.digest,
            _ => self.digest.wrapping_add(mix(verdict.seed, verdict.digest)),
        };
        self.count_results(&verdict);
        self.measures.merge(&verdict.measures);
        self.record_violations(&verdict);
        if outcome == Outcome::Unmet {
            self.record_unmet_expectations(&verdict);
        }
        self.keep_worst_run(outcome, verdict);
    }

    /// Records a determinism failure: two runs with the same seed differed.
    pub fn add_difference(&mut self, difference: Difference) {
        self.differing += 1;
        if self.difference.is_none_or(|lowest_seed_difference| difference.seed < lowest_seed_difference.seed)
        {
            self.difference = Some(difference);
        }
    }

    /// Records a failing seed. Keeps only the `max_failing_seeds` lowest seeds.
    pub fn add_failing(&mut self, seed: u64, max_failing_seeds: usize) {
        self.failing.insert(seed);
        while self.failing.len() > max_failing_seeds {
            self.failing.pop_last();
        }
    }

    /// Adds the results of other runs of the same scenario. Both summaries must belong to the same set of requested
    /// runs.
    pub fn merge(&mut self, other: &Self, max_failing_seeds: usize) {
        self.held += other.held;
        self.unmet += other.unmet;
        self.violated += other.violated;
        other.refused.iter().for_each(|reason| self.record_rejection(reason.clone()));
        self.nodes = (self.nodes.0.min(other.nodes.0), self.nodes.1.max(other.nodes.1));
        // A summary without runs lists no unobserved properties. Skip it, because intersecting with its
        // empty list would wrongly clear this summary's list.
        if other.totals.runs > 0 {
            self.intersect_unobserved_properties(&other.not_observed);
        }
        self.totals.merge(&other.totals);
        self.admin_counts.merge(&other.admin_counts);
        if let Some(effects) = &other.effects {
            self.effects.get_or_insert_default().merge(effects);
        }
        self.per_run.merge(&other.per_run);
        self.digest = self.digest.wrapping_add(other.digest);
        self.add_counts(
            other.expectations.iter().map(|((position, key), counts)| (*position, key, counts.clone())),
        );
        self.measures.merge(&other.measures);
        other.found.iter().for_each(|(property, count)| count.merge_into(&mut self.found, *property));
        other.missed_by.iter().for_each(|(expectation_text, count)| {
            count.merge_into(&mut self.missed_by, expectation_text.clone())
        });
        self.waive(&other.waived);
        other.violation.iter().for_each(|verdict| keep_most_severe(&mut self.violation, verdict));
        other.missed.iter().for_each(|verdict| keep_most_severe(&mut self.missed, verdict));
        other
            .explanations
            .iter()
            .for_each(|(seed, explanation)| _ = self.explanations.insert(*seed, explanation.clone()));
        self.differing += other.differing;
        let differences = self.difference.into_iter().chain(other.difference);
        self.difference = differences.min_by_key(|difference| difference.seed);
        self.repeated += other.repeated;
        other.failing.iter().for_each(|&seed| self.add_failing(seed, max_failing_seeds));
        self.only = self.only.take().or_else(|| other.only.clone());
    }

    /// Records properties that are waived and therefore not checked.
    pub fn waive(&mut self, properties: &[Property]) {
        extend_sorted(&mut self.waived, properties);
        self.not_observed.retain(|property| !self.waived.contains(property));
    }

    /// Records that the system refused the scenario, or one of its seeds.
    pub fn record_rejection(&mut self, reason: String) {
        // Keep the reason that sorts first, so that the result does not depend on the order of the runs.
        self.refused = self.refused.take().into_iter().chain([reason]).min();
    }

    /// Removes `rejected_count` runs from the requested total, because the system rejected their seeds.
    /// Expectations over all seeds are then evaluated on the other runs. Call this after the last
    /// verdict was added.
    pub fn skip_runs(&mut self, rejected_count: u128) {
        self.wanted = self.wanted.saturating_sub(rejected_count);
    }

    /// The number of the requested `seeds` that were skipped because the system rejected them.
    #[must_use]
    pub fn skipped_of(&self, seeds: SeedRange) -> u128 {
        if self.refused.is_some() { seeds.count().saturating_sub(self.wanted) } else { 0 }
    }

    /// The number of runs that had to skip a liveness check: retrying an unfinished request after the
    /// cluster has recovered.
    #[must_use]
    pub fn omitted_probes(&self) -> u64 {
        let skipped_liveness_checks = self
            .expectations
            .iter()
            .filter(|((_, expectation_text), _)| expectation_text.kind() == ExpectationKind::ProbeOmitted);
        skipped_liveness_checks.map(|(_, counts)| counts.met).sum()
    }

    /// The number of runs that did not meet the expectation of this kind.
    pub(crate) fn runs_failing_expectation(&self, kind: ExpectationKind) -> u64 {
        let matching_expectation =
            self.missed_by.iter().find(|(expectation_text, _)| expectation_text.kind() == kind);
        matching_expectation.map_or(0, |(_, count)| count.runs)
    }

    /// Returns true if all requested runs are done, and there was at least one.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.totals.runs > 0 && u128::from(self.totals.runs) == self.wanted
    }

    /// The `sometimes` expectations that no run met. They are evaluated only when all runs are done,
    /// and never for a single seed.
    pub fn never_met(&self) -> impl Iterator<Item = &ExpectationKey> {
        Evaluation::new(self, 0).never_met()
    }

    /// Evaluates each quantile bound on the measurements of all runs together. Yields the position of the
    /// bound's expectation and the result. Yields nothing until all runs are done.
    pub fn bound_results(&self) -> impl Iterator<Item = (usize, ExpectationResult)> {
        let bounds = self.bounds.iter().filter(|_| self.is_complete());
        bounds.map(|(index, bound)| (*index, check_measure_bound(*bound, &self.measures, true)))
    }

    /// The status of the scenario, regardless of whether there are enough runs for its statistical
    /// expectations. [`Summary::evaluate`] takes that minimum into account.
    #[must_use]
    pub fn status(&self) -> ScenarioStatus {
        Evaluation::new(self, 0).status()
    }

    fn record_violations(&mut self, verdict: &Verdict) {
        let expected = || verdict.expected.iter().filter(|result| result.held).map(|result| result.kind());
        // The invariants that an expected violation breaks on its way fail no run, and must not add to the runs that do.
        let skips_invariants =
            self.wanted > 1 && expected().any(|kind| matches!(kind, ExpectationKind::Violation(_)));
        let is_counted = |property: Property| {
            !skips_invariants
                || property.class() != PropertyClass::Early
                || expected().any(|kind| kind == ExpectationKind::Violation(property))
        };
        for failure in verdict.violations().filter(|failure| is_counted(failure.property)) {
            RunCount { runs: 1, seed: verdict.seed }.merge_into(&mut self.found, failure.property);
        }
    }

    fn record_unmet_expectations(&mut self, verdict: &Verdict) {
        // A stall has one result for each of its facts.
        for key in BTreeSet::from_iter(verdict.unmet().map(|result| &result.what)) {
            RunCount { runs: 1, seed: verdict.seed }.merge_into(&mut self.missed_by, key.clone());
        }
    }

    /// Keeps a property in the list of those that no run observed (`not_observed`) only if it is in
    /// `properties`, the ones that the new runs did not observe either. Must be called before those
    /// runs are added to `totals`.
    fn intersect_unobserved_properties(&mut self, properties: &[Property]) {
        // The first runs initialize the set of unobserved properties. Later runs can only remove from it.
        if self.totals.runs == 0 {
            extend_sorted(&mut self.not_observed, properties);
        }
        self.not_observed.retain(|property| properties.contains(property) && !self.waived.contains(property));
    }

    /// Stores the verdict as the example of a failed run if it is the most severe one with its outcome.
    /// If only one run was requested, also stores the verdict in `only`.
    fn keep_worst_run(&mut self, outcome: Outcome, mut verdict: Verdict) {
        if outcome != Outcome::Held || self.wanted == 1 {
            self.sort_results(&mut verdict);
        }
        let example_verdict = match outcome {
            Outcome::Held => None,
            Outcome::Unmet => Some(&mut self.missed),
            Outcome::Violated => Some(&mut self.violation),
        };
        example_verdict.into_iter().for_each(|example_verdict| keep_most_severe(example_verdict, &verdict));
        if self.wanted == 1 {
            self.only = Some(Box::new(verdict));
        }
    }

    /// The number of runs in which the linearizability search did not finish.
    #[must_use]
    pub fn undecided_runs(&self) -> u64 {
        self.runs_failing_expectation(ExpectationKind::SearchFinishes)
    }
}

/// Adds properties to a list, keeping it sorted and free of duplicates.
fn extend_sorted(sorted_properties: &mut Vec<Property>, properties: &[Property]) {
    sorted_properties.extend(properties);
    sorted_properties.sort_unstable();
    sorted_properties.dedup();
}

/// Replaces `most_severe_verdict` with `verdict` if `verdict` is more severe. Safety violations rank
/// first, then panics, then stalls, then other failures. Ties go to the lowest seed.
fn keep_most_severe(most_severe_verdict: &mut Option<Box<Verdict>>, verdict: &Verdict) {
    let severity_rank = |verdict: &Verdict| {
        let property = verdict.violation.as_ref().map(|failure| failure.property);
        let has_stalled = verdict.outcome() == Outcome::Unmet
            && verdict.unmet().any(|result| result.what.kind() == ExpectationKind::Recovery);
        (property.is_none(), property == Some(Property::Panicked), !has_stalled, verdict.seed)
    };
    if most_severe_verdict
        .as_ref()
        .is_none_or(|most_severe_verdict| severity_rank(verdict) < severity_rank(most_severe_verdict))
    {
        *most_severe_verdict = Some(Box::new(verdict.clone()));
    }
}

//! The summary of many runs of one scenario.
//!
//! Verdicts can be added in any order: the summary only keeps sums, minimums, maximums, and the
//! results of the lowest seed.

mod evaluation;
mod totals;

pub use evaluation::Evaluation;
pub use totals::{PerRunHistograms, Totals};

use crate::jobs::batch::Batch;
use crate::jobs::seeds::SeedRange;
use crate::runner::determinism::Difference;
use crate::why::Explanation;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::property::Property;
use whitewater_scenario::draws::mix;
use whitewater_scenario::measure::{Histogram, Measure};
use whitewater_scenario::plan::{Bound, Expect, Plan};
use whitewater_sim::admin_requests::AdminCounts;
use whitewater_sim::expectations::check_bound;
use whitewater_sim::internal::ExpectationKind;
use whitewater_sim::verdict::{ExpectationResult, Outcome, Verdict};

#[doc(hidden)]
pub use crate::compat::summary::*;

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
    /// Some runs are missing, and the others passed.
    Unfinished,
}

/// How often an expectation was met.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectationCounts {
    /// Whether the expectation applies to all runs together rather than to each run.
    pub over_seeds: bool,
    /// The number of runs that met it.
    pub met: u64,
    /// The number of runs that did not.
    pub unmet: u64,
    /// The lowest seed that met it.
    pub first_met: Option<u64>,
    /// The lowest seed that did not meet it.
    pub first_unmet: Option<u64>,
}

impl ExpectationCounts {
    /// Adds the results of other runs for the same expectation.
    fn merge(&mut self, other: &Self) {
        let min_seed = |a: Option<u64>, b: Option<u64>| a.into_iter().chain(b).min();
        self.met += other.met;
        self.unmet += other.unmet;
        self.first_met = min_seed(self.first_met, other.first_met);
        self.first_unmet = min_seed(self.first_unmet, other.first_unmet);
    }
}

/// The number of runs with a given failure, and the lowest seed among them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunCount {
    /// The number of runs.
    pub runs: u64,
    /// The lowest seed among them.
    pub seed: u64,
}

impl RunCount {
    /// Adds this count to the map entry for a key.
    fn add_to<K: Ord>(self, counts: &mut BTreeMap<K, Self>, key: K) {
        let count = counts.entry(key).or_insert(Self { runs: 0, seed: self.seed });
        *count = Self { runs: count.runs + self.runs, seed: count.seed.min(self.seed) };
    }
}

/// A bound on a quantile of a measured value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuantileBound {
    /// What is measured.
    pub measure: Measure,
    /// The quantile.
    pub percent: u8,
    /// Its bound.
    pub bound: Bound,
}

/// The results of one scenario over its seeds.
#[derive(Clone, Debug)]
pub struct Summary {
    /// The number of requested runs, minus those that [`Summary::skip_runs`] removed.
    pub wanted: u128,
    /// The number of runs that passed.
    pub held: u64,
    /// The number of runs with an unmet expectation.
    pub unmet: u64,
    /// The number of runs that violated a property which the scenario does not expect to be violated.
    pub violated: u64,
    /// Why the system refused the scenario or some of its seeds, if it did.
    pub refused: Option<String>,
    /// The lowest and the highest number of nodes.
    pub nodes: (u8, u8),
    /// Sums over all runs.
    pub totals: Totals,
    /// The admin request counts of all runs. They are not part of a verdict, so the caller that adds a
    /// verdict must add them too.
    pub orders: AdminCounts,
    /// Values of each run, as histograms.
    pub per_run: PerRunHistograms,
    /// The combined digest: the run's digest if there is only one, otherwise a sum of hashes of
    /// (seed, digest).
    pub digest: u64,
    /// The expectations, by their position in the scenario and their text.
    pub expectations: BTreeMap<(usize, String), ExpectationCounts>,
    /// All measured values of all runs.
    pub measures: BTreeMap<Measure, Histogram>,
    /// The bounds on measurements pooled over all runs, by the position of the expectation.
    pub bounds: BTreeMap<usize, QuantileBound>,
    /// The violated safety properties and protocol invariants, whether expected or not.
    pub found: BTreeMap<Property, RunCount>,
    /// The properties that no run observed.
    pub not_observed: Vec<Property>,
    /// The properties that the system or the user waives. They are not among `not_observed`.
    pub waived: Vec<Property>,
    /// The verdict on the lowest seed that violated a safety property, or else panicked, or else violated a
    /// protocol invariant.
    pub violation: Option<Box<Verdict>>,
    /// The verdict on the lowest seed with an unmet expectation and no violation.
    pub missed: Option<Box<Verdict>>,
    /// For each expectation, by its text: the runs without a violation that did not meet it.
    pub missed_by: BTreeMap<String, RunCount>,
    /// The explanations of the reported failures, by seed.
    pub stories: BTreeMap<u64, Explanation>,
    /// The number of seeds whose two runs differ.
    pub differing: u64,
    /// The lowest seed whose two runs differ.
    pub difference: Option<Difference>,
    /// The number of runs that were done twice and compared.
    pub repeated: u64,
    /// The lowest failing seeds, up to the requested number.
    pub failing: BTreeSet<u64>,
    /// The verdict, if only one run was requested.
    pub only: Option<Box<Verdict>>,
}

impl Summary {
    /// An empty summary for the runs of a batch.
    #[must_use]
    pub fn for_batch(batch: &Batch<'_>) -> Self {
        let mut summary = Self::for_plan(batch.seeds, &batch.plan(batch.seeds.first()));
        summary.waive(&Vec::from_iter(batch.exemptions().waived()));
        summary
    }

    /// An empty summary for runs of plans like this one. If there are many seeds, bounds on quantiles apply to the
    /// values of all runs together.
    #[must_use]
    pub fn for_plan(seeds: SeedRange, plan: &Plan) -> Self {
        let to_bound = |(index, expect): (usize, &Expect)| match *expect {
            Expect::Measured { measure, percent, bound } => {
                Some((index, QuantileBound { measure, percent, bound }))
            }
            Expect::Violates(_)
            | Expect::LeaderWithin(_)
            | Expect::CommittedAtLeast(_)
            | Expect::Finally(_)
            | Expect::Sometimes(_)
            | Expect::Never(_) => None,
        };
        let bounds = plan.expect.iter().enumerate().filter_map(to_bound);
        // With a fixed seed there is nothing to pool: the run's own verdict checks the bounds.
        Self { bounds: bounds.filter(|_| plan.free).collect(), ..Self::new(seeds) }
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
            orders: AdminCounts::default(),
            per_run: PerRunHistograms::default(),
            digest: 0,
            expectations: BTreeMap::new(),
            measures: BTreeMap::new(),
            bounds: BTreeMap::new(),
            found: BTreeMap::new(),
            not_observed: Vec::new(),
            waived: Vec::new(),
            violation: None,
            missed: None,
            missed_by: BTreeMap::new(),
            stories: BTreeMap::new(),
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
        self.intersect_unobserved(&verdict.not_observed);
        self.totals.merge(&Totals::from_verdict(&verdict));
        self.per_run.add(&verdict);
        // Addition is commutative, so the digest does not depend on the order in which runs finish.
        self.digest = match self.wanted {
            1 => verdict.digest,
            _ => self.digest.wrapping_add(mix(verdict.seed, verdict.digest)),
        };
        for (index, expected) in verdict.expected.iter().enumerate() {
            self.record_expectation(index, expected, verdict.seed);
        }
        for (measure, values) in &verdict.measures {
            self.measures.entry(*measure).or_default().merge(values);
        }
        self.record_violations(&verdict);
        if outcome == Outcome::Unmet {
            self.record_misses(&verdict);
        }
        self.keep_example(outcome, verdict);
    }

    /// Records that two runs of one seed differ.
    pub fn add_difference(&mut self, difference: Difference) {
        self.differing += 1;
        if self.difference.is_none_or(|lowest| difference.seed < lowest.seed) {
            self.difference = Some(difference);
        }
    }

    /// Records a failing seed. Keeps only the `max` lowest seeds.
    pub fn add_failing(&mut self, seed: u64, max: usize) {
        self.failing.insert(seed);
        while self.failing.len() > max {
            self.failing.pop_last();
        }
    }

    /// Adds the results of other runs of the same scenario. Both summaries must belong to the same set of requested
    /// runs.
    pub fn merge(&mut self, other: &Self, max_failing: usize) {
        self.held += other.held;
        self.unmet += other.unmet;
        self.violated += other.violated;
        other.refused.iter().for_each(|reason| self.record_rejection(reason.clone()));
        self.nodes = (self.nodes.0.min(other.nodes.0), self.nodes.1.max(other.nodes.1));
        // An empty summary lists no unobserved properties and would wrongly clear the intersection.
        if other.totals.runs > 0 {
            self.intersect_unobserved(&other.not_observed);
        }
        self.totals.merge(&other.totals);
        self.orders.merge(&other.orders);
        self.per_run.merge(&other.per_run);
        self.digest = self.digest.wrapping_add(other.digest);
        for (key, counts) in &other.expectations {
            match self.expectations.get_mut(key) {
                Some(existing) => existing.merge(counts),
                None => _ = self.expectations.insert(key.clone(), counts.clone()),
            }
        }
        for (measure, values) in &other.measures {
            self.measures.entry(*measure).or_default().merge(values);
        }
        other.found.iter().for_each(|(property, count)| count.add_to(&mut self.found, *property));
        other.missed_by.iter().for_each(|(text, count)| count.add_to(&mut self.missed_by, text.clone()));
        self.waive(&other.waived);
        other.violation.iter().for_each(|verdict| keep_most_severe(&mut self.violation, verdict));
        other.missed.iter().for_each(|verdict| keep_most_severe(&mut self.missed, verdict));
        other
            .stories
            .iter()
            .for_each(|(seed, explanation)| _ = self.stories.insert(*seed, explanation.clone()));
        self.differing += other.differing;
        let differences = self.difference.into_iter().chain(other.difference);
        self.difference = differences.min_by_key(|difference| difference.seed);
        self.repeated += other.repeated;
        other.failing.iter().for_each(|&seed| self.add_failing(seed, max_failing));
        self.only = self.only.take().or_else(|| other.only.clone());
    }

    /// Records properties that are waived and therefore not checked.
    pub fn waive(&mut self, properties: &[Property]) {
        extend_sorted(&mut self.waived, properties);
        self.not_observed.retain(|property| !self.waived.contains(property));
    }

    /// Records that the system refused the scenario, or one of its seeds.
    pub fn record_rejection(&mut self, reason: String) {
        // The smallest reason is kept, so that the order of the runs does not matter.
        self.refused = self.refused.take().into_iter().chain([reason]).min();
    }

    /// Removes `count` runs from the requested total, because the system rejected their seeds.
    /// Expectations over all seeds are then evaluated on the other runs. Call this after the last
    /// verdict was added.
    pub fn skip_runs(&mut self, count: u128) {
        self.wanted = self.wanted.saturating_sub(count);
    }

    /// How many of the requested `seeds` [`Summary::skip_runs`] has removed.
    #[must_use]
    pub fn skipped_of(&self, seeds: SeedRange) -> u128 {
        if self.refused.is_some() { seeds.count().saturating_sub(self.wanted) } else { 0 }
    }

    /// The number of runs in which a liveness probe was needed but could not run.
    #[must_use]
    pub fn omitted_probes(&self) -> u64 {
        let omitted = self
            .expectations
            .iter()
            .filter(|((_, text), _)| ExpectationKind::of(text) == ExpectationKind::ProbeOmitted);
        omitted.map(|(_, counts)| counts.met).sum()
    }

    /// The number of runs that did not meet the expectation of this kind.
    pub(crate) fn unmet_runs(&self, kind: ExpectationKind<'_>) -> u64 {
        let unmet = self.missed_by.iter().find(|(key, _)| ExpectationKind::of(key) == kind);
        unmet.map_or(0, |(_, count)| count.runs)
    }

    /// Returns true if all requested runs are done, and there was at least one.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.totals.runs > 0 && u128::from(self.totals.runs) == self.wanted
    }

    /// The `sometimes` expectations that no run met. They are evaluated only when all runs are done,
    /// and never for a single seed.
    pub fn never_met(&self) -> impl Iterator<Item = &str> {
        let is_evaluated = self.is_complete() && self.wanted > 1;
        self.not_yet_met().filter(move |_| is_evaluated)
    }

    /// The `sometimes` expectations that no run has met so far.
    fn not_yet_met(&self) -> impl Iterator<Item = &str> {
        let is_never_met = |index: &usize, counts: &ExpectationCounts| {
            // Quantile bounds also span all seeds, but `bound_results` evaluates them.
            counts.over_seeds && counts.met == 0 && !self.bounds.contains_key(index)
        };
        let never_met =
            self.expectations.iter().filter(move |((index, _), counts)| is_never_met(index, counts));
        never_met.map(|((_, text), _)| text.as_str())
    }

    /// The result of each bound on pooled measurements, with the position of its expectation. Empty
    /// until all runs are done.
    pub fn bound_results(&self) -> impl Iterator<Item = (usize, ExpectationResult)> {
        let empty = Histogram::default();
        let evaluate = move |(&index, bound): (&usize, &QuantileBound)| {
            let values = self.measures.get(&bound.measure).unwrap_or(&empty);
            (index, check_bound(bound.measure, bound.percent, bound.bound, values, true))
        };
        self.bounds.iter().filter(|_| self.is_complete()).map(evaluate)
    }

    /// The status of the scenario, ignoring `min_runs`. See [`Summary::evaluate`].
    #[must_use]
    pub fn status(&self) -> ScenarioStatus {
        Evaluation::new(self, 0).status()
    }

    fn record_expectation(&mut self, index: usize, expected: &ExpectationResult, seed: u64) {
        let empty = ExpectationCounts {
            over_seeds: expected.over_seeds,
            met: 0,
            unmet: 0,
            first_met: None,
            first_unmet: None,
        };
        let expectation = self.expectations.entry((index, expected.what.clone())).or_insert(empty);
        let (count, first_seed) = match expected.held {
            true => (&mut expectation.met, &mut expectation.first_met),
            false => (&mut expectation.unmet, &mut expectation.first_unmet),
        };
        *count += 1;
        *first_seed = Some(first_seed.map_or(seed, |first_seed| first_seed.min(seed)));
    }

    fn record_violations(&mut self, verdict: &Verdict) {
        for finding in verdict.violations() {
            RunCount { runs: 1, seed: verdict.seed }.add_to(&mut self.found, finding.property);
        }
    }

    fn record_misses(&mut self, verdict: &Verdict) {
        for expected in verdict.unmet() {
            RunCount { runs: 1, seed: verdict.seed }.add_to(&mut self.missed_by, expected.what.clone());
        }
    }

    /// Keeps only the properties that the new runs did not observe either. Call this before counting
    /// those runs.
    fn intersect_unobserved(&mut self, properties: &[Property]) {
        // The first runs initialize the set. Later runs can only shrink it.
        if self.totals.runs == 0 {
            extend_sorted(&mut self.not_observed, properties);
        }
        self.not_observed.retain(|property| properties.contains(property) && !self.waived.contains(property));
    }

    /// Keeps the verdict if it is the only one, or ranks first among those with its outcome.
    fn keep_example(&mut self, outcome: Outcome, verdict: Verdict) {
        let slot = match outcome {
            Outcome::Held => None,
            Outcome::Unmet => Some(&mut self.missed),
            Outcome::Violated => Some(&mut self.violation),
        };
        slot.into_iter().for_each(|slot| keep_most_severe(slot, &verdict));
        if self.wanted == 1 {
            self.only = Some(Box::new(verdict));
        }
    }
}

/// Adds properties to a list, keeping it sorted and free of duplicates.
fn extend_sorted(list: &mut Vec<Property>, properties: &[Property]) {
    list.extend(properties);
    list.sort_unstable();
    list.dedup();
}

/// Keeps the verdict that ranks first: safety violations, then panics, then the lowest seed.
fn keep_most_severe(kept: &mut Option<Box<Verdict>>, verdict: &Verdict) {
    let rank = |verdict: &Verdict| {
        let property = verdict.violation.as_ref().map(|finding| finding.property);
        (property.is_none(), property == Some(Property::Panicked), verdict.seed)
    };
    if kept.as_ref().is_none_or(|kept| rank(verdict) < rank(kept)) {
        *kept = Some(Box::new(verdict.clone()));
    }
}

//! The summary of many runs of one scenario.
//!
//! Verdicts can be added in any order: the summary keeps sums, minimums and maximums, and results of the lowest seed.

mod judged;
mod totals;

pub use judged::Judged;
pub use totals::{PerRun, Totals};

use crate::jobs::batch::Batch;
use crate::jobs::seeds::SeedRange;
use crate::runner::determinism::Difference;
use crate::why::Story;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::property::Property;
use whitewater_scenario::chance::mix;
use whitewater_scenario::measure::{Histogram, Measure};
use whitewater_scenario::plan::{Bound, Expect, Plan};
use whitewater_sim::administered::Orders;
use whitewater_sim::expectations::bounded;
use whitewater_sim::internal::ExpectationKind;
use whitewater_sim::verdict::{Measured, Outcome, Verdict};

/// The result of a scenario over all its runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// Every run held, and so did the expectations on all runs together.
    Held,
    /// An expectation was not met.
    Unmet,
    /// A property was violated.
    Violated,
    /// Two runs of one seed differ.
    Differs,
    /// The system refused every seed that was tried.
    Refused,
    /// Some runs are missing, and the others held.
    Unfinished,
}

/// How often an expectation was met.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expectation {
    /// Whether the expectation is about all runs together and not about each run.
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

impl Expectation {
    /// Adds the results of other runs for the same expectation.
    fn merge(&mut self, other: &Self) {
        let lower = |mine: Option<u64>, theirs: Option<u64>| mine.into_iter().chain(theirs).min();
        self.met += other.met;
        self.unmet += other.unmet;
        self.first_met = lower(self.first_met, other.first_met);
        self.first_unmet = lower(self.first_unmet, other.first_unmet);
    }
}

/// The number of runs in which something was found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Found {
    /// The number of runs.
    pub runs: u64,
    /// The lowest seed among them.
    pub seed: u64,
}

impl Found {
    /// Adds this to the counts in `all`.
    fn add_to<K: Ord>(self, all: &mut BTreeMap<K, Self>, what: K) {
        let found = all.entry(what).or_insert(Self { runs: 0, seed: self.seed });
        *found = Self { runs: found.runs + self.runs, seed: found.seed.min(self.seed) };
    }
}

/// A bound on a quantile of a measured value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit {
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
    /// The number of runs that were asked for, without those that [`Summary::skip_runs`] removed.
    pub wanted: u128,
    /// The number of runs that held.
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
    /// What administrators asked for in all runs. A verdict does not count them, so whoever adds it adds them, too.
    pub orders: Orders,
    /// Values of each run, as histograms.
    pub per_run: PerRun,
    /// One number for all digests: the digest of the run if there is only one, otherwise a sum over (seed, digest).
    pub digest: u64,
    /// The expectations, by their position in the scenario and their text.
    pub expectations: BTreeMap<(usize, String), Expectation>,
    /// All measured values of all runs.
    pub measures: BTreeMap<Measure, Histogram>,
    /// The bounds on what all runs together measured, by the position of the expectation.
    pub bounds: BTreeMap<usize, Limit>,
    /// The violated properties: expected or not, outcome or early.
    pub found: BTreeMap<Property, Found>,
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
    pub missed_by: BTreeMap<String, Found>,
    /// The explanations of runs that are shown, by seed, where there are any.
    pub stories: BTreeMap<u64, Story>,
    /// The number of seeds whose two runs differ.
    pub differing: u64,
    /// The lowest seed whose two runs differ.
    pub difference: Option<Difference>,
    /// The number of runs that were done twice and compared.
    pub repeated: u64,
    /// The lowest seeds whose runs did not hold, up to the requested number.
    pub failing: BTreeSet<u64>,
    /// The verdict, if only one run was asked for.
    pub only: Option<Box<Verdict>>,
}

impl Summary {
    /// An empty summary for the runs of a batch.
    #[must_use]
    pub fn of_batch(batch: &Batch<'_>) -> Self {
        let mut summary = Self::of_plan(batch.seeds, &batch.plan(batch.seeds.first()));
        summary.waive(&Vec::from_iter(batch.exemptions().waived()));
        summary
    }

    /// An empty summary for runs of plans like this one. If there are many seeds, bounds on quantiles apply to the
    /// values of all runs together.
    #[must_use]
    pub fn of_plan(seeds: SeedRange, plan: &Plan) -> Self {
        let limit = |(place, expect): (usize, &Expect)| match *expect {
            Expect::Measured { measure, percent, bound } => Some((place, Limit { measure, percent, bound })),
            Expect::Violates(_)
            | Expect::LeaderWithin(_)
            | Expect::CommittedAtLeast(_)
            | Expect::Finally(_)
            | Expect::Sometimes(_)
            | Expect::Never(_) => None,
        };
        let limits = plan.expect.iter().enumerate().filter_map(limit);
        Self { bounds: limits.filter(|_| plan.free).collect(), ..Self::new(seeds) }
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
            orders: Orders::default(),
            per_run: PerRun::default(),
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
        self.keep_unobserved(&verdict.not_observed);
        self.totals.merge(&Totals::of(&verdict));
        self.per_run.add(&verdict);
        self.digest = match self.wanted {
            1 => verdict.digest,
            _ => self.digest.wrapping_add(mix(verdict.seed, verdict.digest)),
        };
        for (place, expected) in verdict.expected.iter().enumerate() {
            self.expect(place, expected, verdict.seed);
        }
        for (measure, values) in &verdict.measures {
            self.measures.entry(*measure).or_default().merge(values);
        }
        self.find(&verdict);
        if outcome == Outcome::Unmet {
            self.miss(&verdict);
        }
        self.keep(outcome, verdict);
    }

    /// Records that two runs of one seed differ.
    pub fn add_difference(&mut self, difference: Difference) {
        self.differing += 1;
        if self.difference.is_none_or(|lowest| difference.seed < lowest.seed) {
            self.difference = Some(difference);
        }
    }

    /// Records a seed whose run did not hold. Keeps only the `most` lowest seeds.
    pub fn add_failing(&mut self, seed: u64, most: usize) {
        self.failing.insert(seed);
        while self.failing.len() > most {
            self.failing.pop_last();
        }
    }

    /// Adds the results of other runs of the same scenario. Both summaries must belong to the same set of requested
    /// runs.
    pub fn merge(&mut self, other: &Self, most_failing: usize) {
        self.held += other.held;
        self.unmet += other.unmet;
        self.violated += other.violated;
        other.refused.iter().for_each(|why| self.refuse(why.clone()));
        self.nodes = (self.nodes.0.min(other.nodes.0), self.nodes.1.max(other.nodes.1));
        if other.totals.runs > 0 {
            self.keep_unobserved(&other.not_observed);
        }
        self.totals.merge(&other.totals);
        self.orders.merge(&other.orders);
        self.per_run.merge(&other.per_run);
        self.digest = self.digest.wrapping_add(other.digest);
        for (what, theirs) in &other.expectations {
            match self.expectations.get_mut(what) {
                Some(mine) => mine.merge(theirs),
                None => _ = self.expectations.insert(what.clone(), theirs.clone()),
            }
        }
        for (measure, values) in &other.measures {
            self.measures.entry(*measure).or_default().merge(values);
        }
        other.found.iter().for_each(|(property, found)| found.add_to(&mut self.found, *property));
        other.missed_by.iter().for_each(|(what, found)| found.add_to(&mut self.missed_by, what.clone()));
        self.waive(&other.waived);
        other.violation.iter().for_each(|verdict| keep_first(&mut self.violation, verdict));
        other.missed.iter().for_each(|verdict| keep_first(&mut self.missed, verdict));
        other.stories.iter().for_each(|(seed, story)| _ = self.stories.insert(*seed, story.clone()));
        self.differing += other.differing;
        let differences = self.difference.into_iter().chain(other.difference);
        self.difference = differences.min_by_key(|difference| difference.seed);
        self.repeated += other.repeated;
        other.failing.iter().for_each(|&seed| self.add_failing(seed, most_failing));
        self.only = self.only.take().or_else(|| other.only.clone());
    }

    /// Records properties that the system does not promise.
    pub fn waive(&mut self, properties: &[Property]) {
        add_new(&mut self.waived, properties);
        self.not_observed.retain(|property| !self.waived.contains(property));
    }

    /// Records that the system refused the scenario, or one of its seeds.
    pub fn refuse(&mut self, why: String) {
        // The smallest reason is kept, so that the order of the runs does not matter.
        self.refused = self.refused.take().into_iter().chain([why]).min();
    }

    /// Stops waiting for this many runs, because the system refused their seeds. Expectations over all seeds are then
    /// judged on the other runs. Call this after the last verdict was added.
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
            .filter(|((_, what), _)| ExpectationKind::of(what) == ExpectationKind::ProbeOmitted);
        omitted.map(|(_, counts)| counts.met).sum()
    }

    /// The number of runs that did not meet the expectation of this kind.
    pub(crate) fn unmet_runs(&self, kind: ExpectationKind<'_>) -> u64 {
        let unmet = self.missed_by.iter().find(|(key, _)| ExpectationKind::of(key) == kind);
        unmet.map_or(0, |(_, found)| found.runs)
    }

    /// Returns true if all requested runs are done, and there was at least one.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.totals.runs > 0 && u128::from(self.totals.runs) == self.wanted
    }

    /// The expectations that at least one run had to meet, and that no run met. They are judged only when all runs are
    /// done, and never for a single seed.
    pub fn never_met(&self) -> impl Iterator<Item = &str> {
        let judged = self.is_complete() && self.wanted > 1;
        self.not_yet_met().filter(move |_| judged)
    }

    /// The `sometimes` expectations that no run has met so far.
    fn not_yet_met(&self) -> impl Iterator<Item = &str> {
        let never = |place: &usize, fared: &Expectation| {
            fared.over_seeds && fared.met == 0 && !self.bounds.contains_key(place)
        };
        let all = self.expectations.iter().filter(move |((place, _), fared)| never(place, fared));
        all.map(|((_, what), _)| what.as_str())
    }

    /// The bounds on what all runs together measured, each with the position of its expectation and the result. They
    /// are judged only when all runs are done.
    pub fn bounded(&self) -> impl Iterator<Item = (usize, Measured)> {
        let none = Histogram::default();
        let judge = move |(&place, limit): (&usize, &Limit)| {
            let values = self.measures.get(&limit.measure).unwrap_or(&none);
            (place, bounded(limit.measure, limit.percent, limit.bound, values, true))
        };
        self.bounds.iter().filter(|_| self.is_complete()).map(judge)
    }

    /// The result of the scenario, however few runs there were. See [`Summary::judged`].
    #[must_use]
    pub fn standing(&self) -> Standing {
        Judged::new(self, 0).standing()
    }

    fn expect(&mut self, place: usize, expected: &Measured, seed: u64) {
        let fresh = Expectation {
            over_seeds: expected.over_seeds,
            met: 0,
            unmet: 0,
            first_met: None,
            first_unmet: None,
        };
        let expectation = self.expectations.entry((place, expected.what.clone())).or_insert(fresh);
        let (count, first) = match expected.held {
            true => (&mut expectation.met, &mut expectation.first_met),
            false => (&mut expectation.unmet, &mut expectation.first_unmet),
        };
        *count += 1;
        *first = Some(first.map_or(seed, |first| first.min(seed)));
    }

    fn find(&mut self, verdict: &Verdict) {
        for finding in verdict.found() {
            Found { runs: 1, seed: verdict.seed }.add_to(&mut self.found, finding.property);
        }
    }

    fn miss(&mut self, verdict: &Verdict) {
        for expected in verdict.unmet() {
            Found { runs: 1, seed: verdict.seed }.add_to(&mut self.missed_by, expected.what.clone());
        }
    }

    /// Keeps the properties that further runs did not observe either. Call this before counting those runs.
    fn keep_unobserved(&mut self, properties: &[Property]) {
        if self.totals.runs == 0 {
            add_new(&mut self.not_observed, properties);
        }
        self.not_observed.retain(|property| properties.contains(property) && !self.waived.contains(property));
    }

    /// Keeps the verdict if it is the only one, or the first of its kind.
    fn keep(&mut self, outcome: Outcome, verdict: Verdict) {
        let place = match outcome {
            Outcome::Held => None,
            Outcome::Unmet => Some(&mut self.missed),
            Outcome::Violated => Some(&mut self.violation),
        };
        place.into_iter().for_each(|place| keep_first(place, &verdict));
        if self.wanted == 1 {
            self.only = Some(Box::new(verdict));
        }
    }
}

/// Adds the properties that are not in the list yet, and keeps its order.
fn add_new(list: &mut Vec<Property>, properties: &[Property]) {
    list.extend(properties);
    list.sort_unstable();
    list.dedup();
}

/// Keeps the verdict that ranks first: safety violations, then panics, then the lowest seed.
fn keep_first(kept: &mut Option<Box<Verdict>>, verdict: &Verdict) {
    let rank = |verdict: &Verdict| {
        let worst = verdict.violation.as_ref().map(|finding| finding.property);
        (worst.is_none(), worst == Some(Property::Panicked), verdict.seed)
    };
    if kept.as_ref().is_none_or(|kept| rank(verdict) < rank(kept)) {
        *kept = Some(Box::new(verdict.clone()));
    }
}

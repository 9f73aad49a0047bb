//! Measures how many seeds it takes to find a planted bug. It runs many campaigns with different seeds, so that the
//! result has a distribution.
//!
//! A bug that breaks a property is found by the first run that violates this property, or that stalls although progress
//! was possible. A bug that only makes a cluster slower does not show in a single run. For such a bug, a campaign is
//! judged as a whole, by its stalls and its bounds, and it grows until the bug shows.
//!
//! Runs count in the order of their seeds, so the result does not depend on the number of threads.

use crate::jobs::batch::Batch;
use crate::jobs::seeds::SeedRange;
use crate::planted_bugs::blame_check::{Honesty, honest};
use crate::planted_bugs::scan::scan;
use crate::runner::summary::Summary;
use std::ops::Range;
use std::sync::atomic::AtomicBool;
use whitewater_check::property::{Class, Property};
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::Verdict;

/// The sizes at which a campaign is judged as a whole, in seeds.
pub const SIZES: [u64; 5] = [20, 50, 100, 200, 300];

/// The settings of a search. The number of threads does not change the result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hunting {
    /// The number of campaigns.
    pub campaigns: u64,
    /// The largest number of seeds of a campaign.
    pub seeds: u64,
    /// The number of threads.
    pub threads: usize,
}

/// What counts as finding the bug.
#[derive(Clone, Copy, Debug)]
pub enum Quarry<'a> {
    /// One of these properties is violated.
    Violation(&'a [Property]),
    /// The runs of a campaign, taken together, are slower than the scenario allows.
    Delay,
}

/// What a campaign found, and when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sighting {
    /// The number of seeds that it took.
    pub seeds: u64,
    /// The name of the violated property, or the text of the unmet expectation.
    pub what: String,
}

/// The result of one campaign.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Caught {
    /// The first violation of an early property.
    pub early: Option<Sighting>,
    /// The first violation of an outcome, or the size at which the campaign as a whole showed the bug.
    pub outcome: Option<Sighting>,
    /// The number of runs.
    pub runs: u64,
}

impl Caught {
    /// The first of the two sightings. If both are from the same run, the outcome. `None` if the campaign found
    /// nothing.
    #[must_use]
    pub fn first(&self) -> Option<&Sighting> {
        self.outcome.iter().chain(&self.early).min_by_key(|sighting| sighting.seeds)
    }
}

/// The results of all campaigns of a search, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bag {
    /// The results, one for each campaign.
    pub campaigns: Vec<Caught>,
}

/// Selects what to look at in the result of a campaign: its first sighting, or one kind of sighting.
pub type Lens = fn(&Caught) -> Option<&Sighting>;

impl Bag {
    /// The number of campaigns that found nothing.
    #[must_use]
    pub fn missed(&self, lens: Lens) -> usize {
        self.campaigns.iter().filter(|caught| lens(caught).is_none()).count()
    }

    /// The number of seeds that was enough for `percent` percent of the campaigns. `None` if fewer campaigns found
    /// something.
    #[must_use]
    pub fn quantile(&self, lens: Lens, percent: usize) -> Option<u64> {
        let mut seeds: Vec<u64> = self.campaigns.iter().filter_map(lens).map(|seen| seen.seeds).collect();
        seeds.sort_unstable();
        let rank = (self.campaigns.len() * percent).div_ceil(100).max(1);
        seeds.get(rank - 1).copied()
    }

    /// What most campaigns found. If several are equal, the first by name. `None` if no campaign found anything.
    #[must_use]
    pub fn mostly(&self, lens: Lens) -> Option<&str> {
        let names: Vec<&str> =
            self.campaigns.iter().filter_map(lens).map(|seen| seen.what.as_str()).collect();
        let count = |name: &str| names.iter().filter(|other| **other == name).count();
        names.iter().copied().max_by(|a, b| count(a).cmp(&count(b)).then(b.cmp(a)))
    }

    /// The number of runs in all campaigns.
    #[must_use]
    pub fn runs(&self) -> u64 {
        self.campaigns.iter().map(|caught| caught.runs).sum()
    }
}

/// Searches for a bug in as many campaigns as `how` says. The seeds of the batch are not used. Raising `abort` ends each
/// campaign after its current run.
///
/// # Panics
///
/// Panics if the system refuses the batch, or if a worker thread has panicked.
pub fn hunt(batch: &Batch<'_>, quarry: Quarry<'_>, how: &Hunting, abort: &AtomicBool) -> Bag {
    hunt_until(batch, quarry, how, abort, |caught, properties, _| has_every_class(caught, properties))
}

/// Like [`hunt`], but a campaign ends at its first sighting. [`Caught::first`] is the same for both.
///
/// # Panics
///
/// As [`hunt`] does.
pub fn hunt_first(batch: &Batch<'_>, quarry: Quarry<'_>, how: &Hunting, abort: &AtomicBool) -> Bag {
    hunt_until(batch, quarry, how, abort, |caught, _, _| caught.first().is_some())
}

/// Like [`hunt`], but a campaign that has simulated `steps` steps ends if it has a sighting, or if no bug is planted.
/// [`Caught::first`] is the same for both if there is a bug.
///
/// # Panics
///
/// As [`hunt`] does.
pub fn hunt_within(
    batch: &Batch<'_>,
    quarry: Quarry<'_>,
    how: &Hunting,
    steps: u64,
    abort: &AtomicBool,
) -> Bag {
    let is_control = batch.plan(1).system.bug.is_none();
    hunt_until(batch, quarry, how, abort, |caught, properties, done| {
        has_every_class(caught, properties) || done >= steps && (is_control || caught.first().is_some())
    })
}

fn hunt_until(
    batch: &Batch<'_>,
    quarry: Quarry<'_>,
    how: &Hunting,
    abort: &AtomicBool,
    is_done: impl Fn(&Caught, &[Property], u64) -> bool + Sync,
) -> Bag {
    let runs = match quarry {
        Quarry::Violation(_) => how.seeds,
        Quarry::Delay => SIZES.into_iter().rfind(|size| *size <= how.seeds).unwrap_or(0),
    };
    let worker = || {
        let mut runner = (batch.runner)();
        move |seed| run(runner.as_mut(), batch.plan(seed))
    };
    let fold = |(caught, verdicts, steps): &mut (Caught, Vec<Verdict>, u64), seed, result| {
        let verdict = accepted(result);
        caught.runs += 1;
        match quarry {
            Quarry::Violation(properties) => {
                note(caught, properties, &verdict);
                *steps += u64::from(verdict.steps);
                is_done(caught, properties, *steps)
            }
            Quarry::Delay => {
                verdicts.push(verdict);
                if SIZES.contains(&caught.runs) {
                    let what = delayed(&summary(batch, seed, verdicts));
                    caught.outcome = what.map(|what| Sighting { seeds: caught.runs, what });
                }
                let is_over = caught.outcome.is_some() || caught.runs == runs;
                if is_over {
                    // The state of a campaign lives until all campaigns have ended.
                    *verdicts = Vec::new();
                }
                is_over
            }
        }
    };
    let seeds = (0..how.campaigns).map(|campaign| first_seeds(how, campaign, runs));
    let campaigns =
        scan(seeds, how.threads, abort, worker, fold).into_iter().map(|(caught, ..)| caught).collect();
    Bag { campaigns }
}

/// Counts the campaigns that found nothing because the bug changed none of their runs. There it was not tried, which is not
/// the same as not caught. A run is compared with the one that is correct from its first step on.
///
/// # Panics
///
/// As [`hunt`] does.
#[must_use]
pub fn untried(batch: &Batch<'_>, bag: &Bag, honesty: Honesty, how: &Hunting, abort: &AtomicBool) -> usize {
    let missed = (0..how.campaigns).zip(&bag.campaigns).filter(|(_, caught)| caught.first().is_none());
    let seeds = missed.map(|(campaign, caught)| first_seeds(how, campaign, caught.runs));
    let worker = || {
        let mut runner = (batch.runner)();
        move |seed| {
            let plan = batch.plan(seed);
            let correct = honest(&plan, honesty, (0, None));
            Ok(run(runner.as_mut(), plan)?.digest != run(runner.as_mut(), correct)?.digest)
        }
    };
    let fold = |changed: &mut bool, _, differs| {
        *changed = accepted(differs);
        *changed
    };
    scan(seeds, how.threads, abort, worker, fold).into_iter().filter(|changed| !changed).count()
}

/// The first `count` seeds of a campaign.
fn first_seeds(how: &Hunting, campaign: u64, count: u64) -> Range<u64> {
    let first = campaign * how.seeds + 1;
    first..first.saturating_add(count)
}

fn run(runner: &mut dyn Runner, plan: Plan) -> Result<Verdict, Unsupported> {
    runner.run(plan, &Settings { keep: Keep::Nothing, ..Settings::default() })
}

/// Unwraps the result of a run that counts. A refused seed past the end of its campaign never gets here.
fn accepted<T>(result: Result<T, Unsupported>) -> T {
    result.unwrap_or_else(|refusal| panic!("the hunt cannot begin: {refusal}"))
}

/// Returns true if each class of these properties, early and outcome, was violated.
fn has_every_class(caught: &Caught, properties: &[Property]) -> bool {
    properties.iter().all(|property| match property.class() {
        Class::Outcome => caught.outcome.is_some(),
        Class::Early => caught.early.is_some(),
    })
}

/// The summary of consecutive runs that end with the seed `last`.
fn summary(batch: &Batch<'_>, last: u64, verdicts: &[Verdict]) -> Summary {
    let first = last + 1 - verdicts.len() as u64;
    let range = SeedRange::new(first, last).expect("a size is not zero");
    let mut summary = Summary::of_plan(range, &batch.plan(first));
    verdicts.iter().for_each(|verdict| summary.add(verdict.clone()));
    summary
}

/// Records what a run violated, if it is the first violation of its class.
fn note(caught: &mut Caught, properties: &[Property], verdict: &Verdict) {
    let seeds = caught.runs;
    for property in verdict.failures().map(|finding| finding.property) {
        let place = match property.class() {
            Class::Outcome => &mut caught.outcome,
            Class::Early => &mut caught.early,
        };
        if properties.contains(&property) {
            place.get_or_insert(Sighting { seeds, what: property.name().to_owned() });
        }
    }
}

/// What a campaign as a whole failed to meet, if anything: a run that stalled, then an expectation, then a bound over
/// all runs.
fn delayed(summary: &Summary) -> Option<String> {
    let stalled = (summary.totals.stalled > 0).then(|| Property::Progress.name().to_owned());
    let unmet = || {
        let mut all = summary.expectations.iter().filter(|(_, fared)| !fared.over_seeds && fared.unmet > 0);
        all.next().map(|((_, what), _)| what.clone())
    };
    let late = || summary.bounded().find(|(_, bound)| !bound.held).map(|(_, bound)| bound.what);
    stalled.or_else(unmet).or_else(late)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bag(seeds: &[Option<u64>]) -> Bag {
        let sighting = |seeds| Sighting { seeds, what: format!("p{}", seeds % 2) };
        let caught = |seeds: &Option<u64>| Caught { outcome: seeds.map(sighting), ..Caught::default() };
        Bag { campaigns: seeds.iter().map(caught).collect() }
    }

    #[test]
    fn campaigns_that_saw_nothing_stand_behind_all_others() {
        let bag = bag(&[Some(9), None, Some(1), Some(4)]);
        let quantile = |percent| bag.quantile(Caught::first, percent);
        assert_eq!([1, 25, 50, 75, 76].map(quantile), [Some(1), Some(1), Some(4), Some(9), None]);
        assert_eq!((bag.missed(Caught::first), bag.missed(|caught| caught.early.as_ref())), (1, 4));
        assert_eq!(bag.mostly(Caught::first), Some("p1"));
        assert_eq!(Bag::default().quantile(Caught::first, 50), None);
    }

    #[test]
    fn whatever_came_first_counts_and_of_two_at_once_the_outcome() {
        let seen = |seeds, what: &str| Some(Sighting { seeds, what: what.to_owned() });
        let first = |early, outcome| Caught { early, outcome, runs: 9 }.first().map(|seen| seen.what.clone());
        assert_eq!(first(seen(2, "early"), seen(5, "outcome")).as_deref(), Some("early"));
        assert_eq!(first(seen(5, "early"), seen(5, "outcome")).as_deref(), Some("outcome"));
        assert_eq!(first(None, None), None);
    }
}

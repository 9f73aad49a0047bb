//! Finds the smallest run that shows a planted bug: takes the failing run with the lowest seed of a search and shrinks
//! it.
//!
//! A run that violates an outcome says more than one that only violates an early property, so it is preferred even if
//! it was found later. A bug that only makes a cluster slower does not show in a single run, so there is no smallest
//! run for it.

use crate::jobs::batch::Batch;
use crate::planted_bugs::zoo::{Bag, Lens};
use crate::shrink::{Case, How, Size, shrink};
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_check::property::Property;
use whitewater_sim::run::Settings;

/// The smallest run of a bug, compared with the original run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Smallest {
    /// The seed of the original run.
    pub seed: u64,
    /// The violated property.
    pub property: Property,
    /// The size of the original run.
    pub from: Size,
    /// The size of the smallest run.
    pub to: Size,
}

/// Shrinks the run that best shows what a search found. `seeds` is the number of seeds of each campaign in that search;
/// the seeds of the batch are not used. Returns `None` if no single run shows the bug, or `abort` is raised before the
/// end.
#[must_use]
pub fn smallest(batch: &Batch<'_>, bag: &Bag, seeds: u64, how: &How, abort: &AtomicBool) -> Option<Smallest> {
    let is_whole = || !abort.load(Ordering::Relaxed);
    let (seed, property) = lowest(bag, seeds).filter(|_| is_whole())?;
    let seed = if property == Property::Progress { first_to_stall(batch, seed, seeds)? } else { seed };
    let case = Case { plan: batch.plan(seed), property, runner: batch.runner };
    let shrunk = shrink(&case, how, abort, &mut |_| ())?;
    is_whole().then_some(Smallest { seed, property, from: shrunk.from, to: shrunk.to })
}

/// The lowest seed that violated an outcome, or else the lowest that violated an early property, with that property.
fn lowest(bag: &Bag, seeds: u64) -> Option<(u64, Property)> {
    let lenses: [Lens; 2] = [|caught| caught.outcome.as_ref(), |caught| caught.early.as_ref()];
    let shown = |lens: Lens| {
        let mut campaigns = (0..).zip(&bag.campaigns);
        campaigns.find_map(|(campaign, caught)| {
            let seen = lens(caught)?;
            // An unmet expectation of a whole campaign is not a property.
            Some((campaign * seeds + seen.seeds, seen.what.parse().ok()?))
        })
    };
    lenses.into_iter().find_map(shown)
}

/// The lowest seed that stalls in the campaign that ends with seed `last` and has `seeds` seeds. A campaign that is
/// judged as a whole only records that some run has stalled, so this searches for it.
fn first_to_stall(batch: &Batch<'_>, last: u64, seeds: u64) -> Option<u64> {
    let mut runner = (batch.runner)();
    (last - (last - 1) % seeds..=last).find(|seed| {
        let run = runner.run(batch.plan(*seed), &Settings::default());
        run.is_ok_and(|run| run.stalled.is_some())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::planted_bugs::zoo::{Caught, Sighting};

    fn bag(campaigns: &[[Option<(u64, &str)>; 2]]) -> Bag {
        let sighting = |(seeds, what): (u64, &str)| Sighting { seeds, what: what.to_owned() };
        let caught = |[early, outcome]: &[Option<(u64, &str)>; 2]| Caught {
            early: early.map(sighting),
            outcome: outcome.map(sighting),
            runs: 9,
        };
        Bag { campaigns: campaigns.iter().map(caught).collect() }
    }

    #[test]
    fn an_outcome_is_told_before_whatever_came_earlier_and_of_several_the_lowest_seed() {
        let early = Some((2, "monotonicity"));
        let hunt =
            bag(&[[early, None], [early, Some((7, "log_matching"))], [early, Some((1, "log_matching"))]]);
        assert_eq!(lowest(&hunt, 10), Some((17, Property::LogMatching)));
        assert_eq!(lowest(&bag(&[[None; 2], [early, None]]), 10), Some((12, Property::Monotonicity)));
    }

    #[test]
    fn what_no_single_run_shows_is_not_told() {
        let late = [None, Some((20, "election time p50 at most 1ms"))];
        assert_eq!(lowest(&bag(&[late]), 300), None);
        assert_eq!(
            lowest(&bag(&[late, [None, Some((20, "progress"))]]), 300),
            Some((320, Property::Progress))
        );
        assert_eq!(lowest(&Bag::default(), 300), None);
    }
}

//! Finds the smallest run that exposes a planted bug, by shrinking the lowest failing seed.
//!
//! A safety violation is stronger evidence than a protocol invariant violation, so it is preferred
//! even if it was found later. A bug that only slows the cluster down does not show in a single
//! run, so it has no smallest run.

use crate::jobs::batch::Batch;
use crate::planted_bugs::zoo::{DetectionResults, DetectionSelector};
use crate::shrink::{FailingCase, RunSize, ShrinkOptions, shrink};
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_check::property::Property;
use whitewater_sim::run::Settings;

#[doc(hidden)]
pub use crate::compat::smallest::*;

/// The smallest run of a bug, compared with the original run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SmallestRun {
    /// The seed of the original run.
    pub seed: u64,
    /// The violated property.
    pub property: Property,
    /// The size of the original run.
    pub from: RunSize,
    /// The size of the smallest run.
    pub to: RunSize,
}

/// Shrinks the run that best exposes the detected bug. `seeds` is the number of seeds per campaign;
/// the batch's own seeds are ignored. Returns `None` if no single run exposes the bug, or if
/// `abort` is set before shrinking finishes.
#[must_use]
pub fn shrink_first_failure(
    batch: &Batch<'_>,
    results: &DetectionResults,
    seeds: u64,
    options: &ShrinkOptions,
    abort: &AtomicBool,
) -> Option<SmallestRun> {
    let not_aborted = || !abort.load(Ordering::Relaxed);
    let (seed, property) = lowest_failing_seed(results, seeds).filter(|_| not_aborted())?;
    let seed = if property == Property::Progress { first_to_stall(batch, seed, seeds)? } else { seed };
    let case = FailingCase { plan: batch.plan(seed), property, runner: batch.runner };
    let shrunk = shrink(&case, options, abort, &mut |_| ())?;
    not_aborted().then_some(SmallestRun { seed, property, from: shrunk.from, to: shrunk.to })
}

/// The lowest seed with a safety violation, or else with a protocol invariant violation, and the
/// violated property.
fn lowest_failing_seed(results: &DetectionResults, seeds: u64) -> Option<(u64, Property)> {
    let selectors: [DetectionSelector; 2] =
        [|result| result.outcome.as_ref(), |result| result.early.as_ref()];
    let first_failure = |selector: DetectionSelector| {
        let mut campaigns = (0..).zip(&results.campaigns);
        campaigns.find_map(|(campaign, result)| {
            let detection = selector(result)?;
            // An unmet expectation of a whole campaign is not a property.
            Some((campaign * seeds + detection.seeds, detection.what.parse().ok()?))
        })
    };
    selectors.into_iter().find_map(first_failure)
}

/// Searches for the lowest stalling seed in the campaign of `seeds` seeds that ends at `last_seed`. A
/// campaign that is evaluated as a whole does not record which run stalled.
fn first_to_stall(batch: &Batch<'_>, last_seed: u64, seeds: u64) -> Option<u64> {
    let mut runner = (batch.runner)();
    (last_seed - (last_seed - 1) % seeds..=last_seed).find(|seed| {
        let run = runner.run(batch.plan(*seed), &Settings::default());
        run.is_ok_and(|run| run.stalled.is_some())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::planted_bugs::zoo::{CampaignResult, Detection};

    fn detection_results(campaigns: &[[Option<(u64, &str)>; 2]]) -> DetectionResults {
        let to_detection = |(seeds, name): (u64, &str)| Detection { seeds, what: name.to_owned() };
        let to_result = |[early, outcome]: &[Option<(u64, &str)>; 2]| CampaignResult {
            early: early.map(to_detection),
            outcome: outcome.map(to_detection),
            runs: 9,
        };
        DetectionResults { campaigns: campaigns.iter().map(to_result).collect() }
    }

    #[test]
    fn lowest_failing_seed_prefers_safety_over_invariant_violations() {
        let invariant = Some((2, "monotonicity"));
        let results = detection_results(&[
            [invariant, None],
            [invariant, Some((7, "log_matching"))],
            [invariant, Some((1, "log_matching"))],
        ]);
        assert_eq!(lowest_failing_seed(&results, 10), Some((17, Property::LogMatching)));
        assert_eq!(
            lowest_failing_seed(&detection_results(&[[None; 2], [invariant, None]]), 10),
            Some((12, Property::Monotonicity))
        );
    }

    #[test]
    fn lowest_failing_seed_ignores_campaign_wide_expectations() {
        let missed_bound = [None, Some((20, "election time p50 at most 1ms"))];
        assert_eq!(lowest_failing_seed(&detection_results(&[missed_bound]), 300), None);
        assert_eq!(
            lowest_failing_seed(&detection_results(&[missed_bound, [None, Some((20, "progress"))]]), 300),
            Some((320, Property::Progress))
        );
        assert_eq!(lowest_failing_seed(&DetectionResults::default(), 300), None);
    }
}

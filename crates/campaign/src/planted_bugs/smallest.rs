//! Finds the smallest run that exposes an injected bug, by shrinking the run of the lowest failing
//! seed.
//!
//! A safety violation demonstrates a bug better than a protocol invariant violation, so a seed with a
//! safety violation is preferred even if it is higher. A bug that only slows the cluster down does
//! not show in a single run, so such a bug has no smallest run.

use crate::jobs::batch::Batch;
use crate::planted_bugs::zoo::{DetectionResults, DetectionSelector};
use crate::shrink::{FailingCase, FailingRunSize, ShrinkOptions, shrink};
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_check::property::Property;
use whitewater_sim::run::Settings;

/// The size of the smallest run found that exposes a bug, and of the run that it was shrunk from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SmallestRun {
    /// The seed of the original run.
    pub seed: u64,
    /// The violated property.
    pub property: Property,
    /// The size of the original run.
    pub from: FailingRunSize,
    /// The size of the smallest run.
    pub to: FailingRunSize,
}

/// Shrinks the run that best exposes the detected bug. `seeds` is the number of seeds per campaign;
/// the batch's own seeds are ignored. Returns `None` if no single run exposes the bug, or if
/// `abort` is set before shrinking finishes.
#[must_use]
pub fn shrink_first_failure(
    batch: &Batch<'_>,
    results: &DetectionResults,
    seeds_per_campaign: u64,
    options: &ShrinkOptions,
    abort: &AtomicBool,
) -> Option<SmallestRun> {
    let not_aborted = || !abort.load(Ordering::Relaxed);
    let (seed, property) = lowest_failing_seed(results, seeds_per_campaign).filter(|_| not_aborted())?;
    let seed = if property == Property::Progress {
        first_stalling_seed(batch, seed, seeds_per_campaign)?
    } else {
        seed
    };
    let failing_case = FailingCase { plan: batch.plan(seed), property, runner: batch.runner };
    let shrink_result = shrink(&failing_case, options, abort, &mut |_| ())?;
    not_aborted().then_some(SmallestRun { seed, property, from: shrink_result.from, to: shrink_result.to })
}

/// The lowest seed with a safety violation, or else with a protocol invariant violation, and the
/// violated property.
fn lowest_failing_seed(results: &DetectionResults, seeds_per_campaign: u64) -> Option<(u64, Property)> {
    let detection_selectors: [DetectionSelector; 2] =
        [|result| result.outcome.as_ref(), |result| result.early.as_ref()];
    let first_failure = |selector: DetectionSelector| {
        let mut campaigns = (0..).zip(&results.campaigns);
        campaigns.find_map(|(campaign_index, result)| {
            let detection = selector(result)?;
            // A bug can also be detected by a statistical expectation that fails over all runs
            // together. No single run shows such a failure, so skip it: its text does not parse as a
            // property name.
            Some((campaign_index * seeds_per_campaign + detection.seeds, detection.what.parse().ok()?))
        })
    };
    detection_selectors.into_iter().find_map(first_failure)
}

/// Reruns the seeds of the campaign that contains `last_seed`, up to `last_seed`, and returns the
/// lowest seed that stalls. The rerun is needed because a campaign that is evaluated on its aggregate
/// results does not record which run stalled.
fn first_stalling_seed(batch: &Batch<'_>, last_seed: u64, seeds_per_campaign: u64) -> Option<u64> {
    let mut runner = (batch.runner)();
    (last_seed - (last_seed - 1) % seeds_per_campaign..=last_seed).find(|seed| {
        let run_result = runner.run(batch.plan(*seed), &Settings::default());
        run_result.is_ok_and(|run_result| run_result.stalled.is_some())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::planted_bugs::zoo::{CampaignResult, Detection};

    fn detection_results(campaigns: &[[Option<(u64, &str)>; 2]]) -> DetectionResults {
        let to_detection = |(seed_count, failure_name): (u64, &str)| Detection {
            seeds: seed_count,
            what: failure_name.to_owned(),
        };
        let to_campaign_result =
            |[invariant_violation, safety_violation]: &[Option<(u64, &str)>; 2]| CampaignResult {
                early: invariant_violation.map(to_detection),
                outcome: safety_violation.map(to_detection),
                runs: 9,
            };
        DetectionResults { campaigns: campaigns.iter().map(to_campaign_result).collect() }
    }

    #[test]
    fn seed_with_safety_violation_is_shrunk_in_preference_to_invariant_violation() {
        let invariant_detection = Some((2, "monotonicity"));
        let results = detection_results(&[
            [invariant_detection, None],
            [invariant_detection, Some((7, "log_matching"))],
            [invariant_detection, Some((1, "log_matching"))],
        ]);
        assert_eq!(lowest_failing_seed(&results, 10), Some((17, Property::LogMatching)));
        assert_eq!(
            lowest_failing_seed(&detection_results(&[[None; 2], [invariant_detection, None]]), 10),
            Some((12, Property::Monotonicity))
        );
    }

    #[test]
    fn no_seed_is_shrunk_for_a_bug_that_only_raises_latency() {
        let too_slow_campaign = [None, Some((20, "election time p50 at most 1ms"))];
        assert_eq!(lowest_failing_seed(&detection_results(&[too_slow_campaign]), 300), None);
        assert_eq!(
            lowest_failing_seed(
                &detection_results(&[too_slow_campaign, [None, Some((20, "progress"))]]),
                300
            ),
            Some((320, Property::Progress))
        );
        assert_eq!(lowest_failing_seed(&DetectionResults::default(), 300), None);
    }
}

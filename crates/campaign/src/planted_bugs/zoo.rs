//! Measures how many seeds it takes to find a planted bug. It runs many campaigns with different seeds, so that the
//! result has a distribution.
//!
//! A bug that breaks a property is detected by the first run that violates it, or that stalls
//! although progress was possible. A bug that only slows the cluster down does not show in a single
//! run. For such a bug, a campaign is evaluated as a whole, on its stalls and bounds, and grows
//! until the bug shows.
//!
//! Runs count in the order of their seeds, so the result does not depend on the number of threads.

use crate::jobs::batch::Batch;
use crate::jobs::seeds::SeedRange;
use crate::planted_bugs::blame_check::{BugFixOptions, with_bug_fixed};
use crate::planted_bugs::scan::run_campaigns;
use crate::runner::summary::Summary;
use std::ops::Range;
use std::sync::atomic::AtomicBool;
use whitewater_check::property::{Class, Property};
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::Verdict;

#[doc(hidden)]
pub use crate::compat::zoo::*;

/// The campaign sizes, in seeds, at which a campaign is evaluated as a whole.
pub const EVALUATION_SIZES: [u64; 5] = [20, 50, 100, 200, 300];

/// The options of a detection measurement. The number of threads does not affect the result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DetectionOptions {
    /// The number of campaigns.
    pub campaigns: u64,
    /// The maximum number of seeds per campaign.
    pub seeds: u64,
    /// The number of threads.
    pub threads: usize,
}

/// What counts as detecting the bug.
#[derive(Clone, Copy, Debug)]
pub enum DetectionGoal<'a> {
    /// One of these properties is violated.
    Violation(&'a [Property]),
    /// The runs of a campaign, taken together, are slower than the scenario allows.
    Delay,
}

/// A detection of the bug: what failed, and after how many seeds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Detection {
    /// The number of seeds run up to the detection.
    pub seeds: u64,
    /// The name of the violated property, or the text of the unmet expectation.
    pub what: String,
}

/// The result of one campaign.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CampaignResult {
    /// The first protocol invariant violation.
    pub early: Option<Detection>,
    /// The first safety violation, or the size at which the campaign as a whole exposed the bug.
    pub outcome: Option<Detection>,
    /// The number of runs.
    pub runs: u64,
}

impl CampaignResult {
    /// The earlier of the two detections, or the safety violation if both are from the same run. `None`
    /// if the campaign detected nothing.
    #[must_use]
    pub fn first(&self) -> Option<&Detection> {
        self.outcome.iter().chain(&self.early).min_by_key(|detection| detection.seeds)
    }
}

/// The results of all campaigns for one bug, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DetectionResults {
    /// The results, one for each campaign.
    pub campaigns: Vec<CampaignResult>,
}

/// Selects a detection from a campaign's result: the first one, or the one of a given class.
pub type DetectionSelector = fn(&CampaignResult) -> Option<&Detection>;

impl DetectionResults {
    /// The number of campaigns that found nothing.
    #[must_use]
    pub fn missed(&self, selector: DetectionSelector) -> usize {
        self.campaigns.iter().filter(|result| selector(result).is_none()).count()
    }

    /// The number of seeds within which `percent` percent of the campaigns detected the bug. `None` if
    /// too few campaigns detected it.
    #[must_use]
    pub fn quantile(&self, selector: DetectionSelector, percent: usize) -> Option<u64> {
        let mut seeds: Vec<u64> =
            self.campaigns.iter().filter_map(selector).map(|detection| detection.seeds).collect();
        seeds.sort_unstable();
        let rank = (self.campaigns.len() * percent).div_ceil(100).max(1);
        seeds.get(rank - 1).copied()
    }

    /// The most commonly detected failure, with ties broken by name. `None` if nothing was detected.
    #[must_use]
    pub fn most_common(&self, selector: DetectionSelector) -> Option<&str> {
        let names: Vec<&str> =
            self.campaigns.iter().filter_map(selector).map(|detection| detection.what.as_str()).collect();
        let count = |name: &str| names.iter().filter(|other| **other == name).count();
        names.iter().copied().max_by(|a, b| count(a).cmp(&count(b)).then(b.cmp(a)))
    }

    /// The number of runs in all campaigns.
    #[must_use]
    pub fn runs(&self) -> u64 {
        self.campaigns.iter().map(|result| result.runs).sum()
    }
}

/// Runs the configured number of campaigns to detect a bug. The batch's own seeds are ignored.
/// Setting `abort` ends each campaign after its current run.
///
/// # Panics
///
/// Panics if the system refuses the batch, or if a worker thread has panicked.
pub fn measure_detection(
    batch: &Batch<'_>,
    goal: DetectionGoal<'_>,
    options: &DetectionOptions,
    abort: &AtomicBool,
) -> DetectionResults {
    measure_until(batch, goal, options, abort, |result, properties, _| has_every_class(result, properties))
}

/// Like [`measure_detection`], but a campaign ends at its first detection. [`CampaignResult::first`] is unaffected.
///
/// # Panics
///
/// As [`measure_detection`] does.
pub fn measure_first_detection(
    batch: &Batch<'_>,
    goal: DetectionGoal<'_>,
    options: &DetectionOptions,
    abort: &AtomicBool,
) -> DetectionResults {
    measure_until(batch, goal, options, abort, |result, _, _| result.first().is_some())
}

/// Like [`measure_detection`], but after `steps` simulated steps a campaign ends once it has a detection, or at
/// once if no bug is planted. If a bug is planted, [`CampaignResult::first`] is unaffected.
///
/// # Panics
///
/// As [`measure_detection`] does.
pub fn measure_detection_within(
    batch: &Batch<'_>,
    goal: DetectionGoal<'_>,
    options: &DetectionOptions,
    steps: u64,
    abort: &AtomicBool,
) -> DetectionResults {
    let is_control = batch.plan(1).system.bug.is_none();
    measure_until(batch, goal, options, abort, |result, properties, steps_done| {
        has_every_class(result, properties) || steps_done >= steps && (is_control || result.first().is_some())
    })
}

fn measure_until(
    batch: &Batch<'_>,
    goal: DetectionGoal<'_>,
    options: &DetectionOptions,
    abort: &AtomicBool,
    is_done: impl Fn(&CampaignResult, &[Property], u64) -> bool + Sync,
) -> DetectionResults {
    let max_runs = match goal {
        DetectionGoal::Violation(_) => options.seeds,
        DetectionGoal::Delay => {
            EVALUATION_SIZES.into_iter().rfind(|size| *size <= options.seeds).unwrap_or(0)
        }
    };
    let worker = || {
        let mut runner = (batch.runner)();
        move |seed| run_untraced(runner.as_mut(), batch.plan(seed))
    };
    let fold = |(result, verdicts, steps): &mut (CampaignResult, Vec<Verdict>, u64), seed, outcome| {
        let verdict = expect_supported(outcome);
        result.runs += 1;
        match goal {
            DetectionGoal::Violation(properties) => {
                record_detections(result, properties, &verdict);
                *steps += u64::from(verdict.steps);
                is_done(result, properties, *steps)
            }
            DetectionGoal::Delay => {
                verdicts.push(verdict);
                if EVALUATION_SIZES.contains(&result.runs) {
                    let failure = campaign_failure(&summarize(batch, seed, verdicts));
                    result.outcome = failure.map(|failure| Detection { seeds: result.runs, what: failure });
                }
                let is_over = result.outcome.is_some() || result.runs == max_runs;
                if is_over {
                    // Free the verdicts now: a campaign's state lives until all campaigns have ended.
                    *verdicts = Vec::new();
                }
                is_over
            }
        }
    };
    let seeds = (0..options.campaigns).map(|campaign| first_seeds(options, campaign, max_runs));
    let campaigns = run_campaigns(seeds, options.threads, abort, worker, fold)
        .into_iter()
        .map(|(result, ..)| result)
        .collect();
    DetectionResults { campaigns }
}

/// Counts the campaigns that detected nothing because the bug never affected any of their runs, as
/// opposed to triggering undetected. Each run is compared with the same run with the bug disabled.
///
/// # Panics
///
/// As [`measure_detection`] does.
#[must_use]
pub fn count_untriggered(
    batch: &Batch<'_>,
    results: &DetectionResults,
    fix_options: BugFixOptions,
    options: &DetectionOptions,
    abort: &AtomicBool,
) -> usize {
    let missed =
        (0..options.campaigns).zip(&results.campaigns).filter(|(_, result)| result.first().is_none());
    let seeds = missed.map(|(campaign, result)| first_seeds(options, campaign, result.runs));
    let worker = || {
        let mut runner = (batch.runner)();
        move |seed| {
            let plan = batch.plan(seed);
            let correct = with_bug_fixed(&plan, fix_options, (0, None));
            Ok(run_untraced(runner.as_mut(), plan)?.digest != run_untraced(runner.as_mut(), correct)?.digest)
        }
    };
    let fold = |changed: &mut bool, _, differs| {
        *changed = expect_supported(differs);
        *changed
    };
    run_campaigns(seeds, options.threads, abort, worker, fold).into_iter().filter(|changed| !changed).count()
}

/// The first `count` seeds of a campaign.
fn first_seeds(options: &DetectionOptions, campaign: u64, count: u64) -> Range<u64> {
    let first = campaign * options.seeds + 1;
    first..first.saturating_add(count)
}

fn run_untraced(runner: &mut dyn Runner, plan: Plan) -> Result<Verdict, Unsupported> {
    runner.run(plan, &Settings { keep: Keep::Nothing, ..Settings::default() })
}

/// Unwraps the result of a counted run. Unsupported seeds past a campaign's end never get here.
fn expect_supported<T>(result: Result<T, Unsupported>) -> T {
    result.unwrap_or_else(|error| panic!("the hunt cannot begin: {error}"))
}

/// Returns true if a violation was detected for each class (safety, invariant) of these properties.
fn has_every_class(result: &CampaignResult, properties: &[Property]) -> bool {
    properties.iter().all(|property| match property.class() {
        Class::Outcome => result.outcome.is_some(),
        Class::Early => result.early.is_some(),
    })
}

/// The summary of consecutive runs that end with the seed `last`.
fn summarize(batch: &Batch<'_>, last: u64, verdicts: &[Verdict]) -> Summary {
    let first = last + 1 - verdicts.len() as u64;
    let range = SeedRange::new(first, last).expect("a size is not zero");
    let mut summary = Summary::for_plan(range, &batch.plan(first));
    verdicts.iter().for_each(|verdict| summary.add(verdict.clone()));
    summary
}

/// Records what a run violated, if it is the first violation of its class.
fn record_detections(result: &mut CampaignResult, properties: &[Property], verdict: &Verdict) {
    let seeds = result.runs;
    for property in verdict.failures().map(|finding| finding.property) {
        let slot = match property.class() {
            Class::Outcome => &mut result.outcome,
            Class::Early => &mut result.early,
        };
        if properties.contains(&property) {
            slot.get_or_insert(Detection { seeds, what: property.name().to_owned() });
        }
    }
}

/// Why the campaign as a whole failed, if it did. Checks for a stalled run, then for an unmet
/// expectation, then for a missed bound over all runs.
fn campaign_failure(summary: &Summary) -> Option<String> {
    let stalled = (summary.totals.stalled > 0).then(|| Property::Progress.name().to_owned());
    let unmet = || {
        let mut unmet =
            summary.expectations.iter().filter(|(_, counts)| !counts.over_seeds && counts.unmet > 0);
        unmet.next().map(|((_, text), _)| text.clone())
    };
    let missed_bound = || summary.bound_results().find(|(_, bound)| !bound.held).map(|(_, bound)| bound.what);
    stalled.or_else(unmet).or_else(missed_bound)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn results_with(seeds: &[Option<u64>]) -> DetectionResults {
        let detection = |seeds| Detection { seeds, what: format!("p{}", seeds % 2) };
        let to_result = |seeds: &Option<u64>| CampaignResult {
            outcome: seeds.map(detection),
            ..CampaignResult::default()
        };
        DetectionResults { campaigns: seeds.iter().map(to_result).collect() }
    }

    #[test]
    fn quantile_ranks_campaigns_without_detection_last() {
        let results = results_with(&[Some(9), None, Some(1), Some(4)]);
        let quantile = |percent| results.quantile(CampaignResult::first, percent);
        assert_eq!([1, 25, 50, 75, 76].map(quantile), [Some(1), Some(1), Some(4), Some(9), None]);
        assert_eq!(
            (results.missed(CampaignResult::first), results.missed(|result| result.early.as_ref())),
            (1, 4)
        );
        assert_eq!(results.most_common(CampaignResult::first), Some("p1"));
        assert_eq!(DetectionResults::default().quantile(CampaignResult::first, 50), None);
    }

    #[test]
    fn first_detection_is_earliest_and_safety_wins_ties() {
        let detection = |seeds, what: &str| Some(Detection { seeds, what: what.to_owned() });
        let first_detected = |early, outcome| {
            CampaignResult { early, outcome, runs: 9 }.first().map(|detection| detection.what.clone())
        };
        assert_eq!(first_detected(detection(2, "early"), detection(5, "outcome")).as_deref(), Some("early"));
        assert_eq!(
            first_detected(detection(5, "early"), detection(5, "outcome")).as_deref(),
            Some("outcome")
        );
        assert_eq!(first_detected(None, None), None);
    }
}

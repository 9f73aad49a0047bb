//! Measures how many seeds it takes to detect an injected bug. Many campaigns are run, each with
//! different seeds, to obtain a distribution.
//!
//! A bug that breaks a property is detected by the first run that violates the property, or that
//! stalls although progress was possible. A bug that only slows the cluster down does not show in a
//! single run. For such a bug, the runs of a campaign are evaluated together against the scenario's
//! expectations and statistical bounds, and more seeds are added until that evaluation fails.
//!
//! Runs are counted in seed order, so the result does not depend on the number of threads.

use crate::jobs::batch::Batch;
use crate::jobs::seeds::SeedRange;
use crate::planted_bugs::blame_check::{BugFixOptions, with_bug_disabled};
use crate::planted_bugs::scan::run_campaigns_in_parallel;
use crate::summary::Summary;
use crate::summary::evaluation::{Evaluation, ExpectationStatus};
use std::ops::Range;
use std::sync::atomic::AtomicBool;
use whitewater_check::property::{Property, PropertyClass};
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::Verdict;

/// The numbers of seeds after which the runs of a campaign are evaluated together, to detect a bug
/// that only slows the cluster down.
pub const EVALUATION_SIZES: [u64; 5] = [20, 50, 100, 200, 300];

/// Options for measuring how many seeds it takes to detect a bug. The number of threads does not
/// affect the result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DetectionOptions {
    /// The number of independent searches for the bug, each on its own range of seeds.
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
    /// The number of seeds that the campaign had run when it detected the bug.
    pub seeds: u64,
    /// The name of the violated property, or the text of the unmet expectation.
    pub what: String,
}

/// The result of one campaign.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CampaignResult {
    /// The campaign's first violation of a protocol invariant (an internal rule of Raft), if any.
    pub early: Option<Detection>,
    /// The first safety violation. For a bug that only slows the cluster down, the first failed
    /// evaluation of the campaign's aggregate results.
    pub outcome: Option<Detection>,
    /// The number of seeds that the campaign ran before it ended.
    pub runs: u64,
}

impl CampaignResult {
    /// The campaign's earliest detection of the bug. If one run violated both a safety property and a
    /// protocol invariant, returns the safety violation. `None` if the campaign detected nothing.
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

/// A function that selects one detection from a campaign's result: the earliest one, the safety
/// violation or the protocol invariant violation.
pub type DetectionSelector = fn(&CampaignResult) -> Option<&Detection>;

impl DetectionResults {
    /// The number of campaigns for which `selector` finds no detection of the bug.
    #[must_use]
    pub fn missed_campaign_count(&self, selector: DetectionSelector) -> usize {
        self.campaigns.iter().filter(|result| selector(result).is_none()).count()
    }

    /// The number of seeds within which `percent` percent of the campaigns detected the bug. `None` if
    /// too few campaigns detected it.
    #[must_use]
    pub fn quantile(&self, selector: DetectionSelector, percent: usize) -> Option<u64> {
        let mut seeds_to_detection: Vec<u64> =
            self.campaigns.iter().filter_map(selector).map(|detection| detection.seeds).collect();
        seeds_to_detection.sort_unstable();
        let rank = (self.campaigns.len() * percent).div_ceil(100).max(1);
        seeds_to_detection.get(rank - 1).copied()
    }

    /// The most commonly detected failure, with ties broken by name. `None` if nothing was detected.
    #[must_use]
    pub fn most_common(&self, selector: DetectionSelector) -> Option<&str> {
        let failure_names: Vec<&str> =
            self.campaigns.iter().filter_map(selector).map(|detection| detection.what.as_str()).collect();
        let count_occurrences =
            |name: &str| failure_names.iter().filter(|other_name| **other_name == name).count();
        failure_names
            .iter()
            .copied()
            .max_by(|a, b| count_occurrences(a).cmp(&count_occurrences(b)).then(b.cmp(a)))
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
    detection_goal: DetectionGoal<'_>,
    options: &DetectionOptions,
    abort: &AtomicBool,
) -> DetectionResults {
    run_campaigns_until(batch, detection_goal, options, abort, |result, properties, _| {
        found_all_violation_kinds(result, properties)
    })
}

/// Like [`measure_detection`], but each campaign ends as soon as it first detects the bug. This is
/// faster, and [`CampaignResult::first`] has the same value.
///
/// # Panics
///
/// Panics if the system rejects the batch, or if a worker thread has panicked.
pub fn measure_first_detection(
    batch: &Batch<'_>,
    detection_goal: DetectionGoal<'_>,
    options: &DetectionOptions,
    abort: &AtomicBool,
) -> DetectionResults {
    run_campaigns_until(batch, detection_goal, options, abort, |result, _, _| result.first().is_some())
}

/// Like [`measure_detection`], with a budget of `step_budget` simulated steps per campaign.
///
/// A campaign that has used its budget ends as soon as it has detected the bug, so
/// [`CampaignResult::first`] has the same value as without a budget. If no bug is injected, the
/// campaign ends as soon as the budget is used.
///
/// # Panics
///
/// Panics if the system rejects the batch, or if a worker thread has panicked.
pub fn measure_detection_within(
    batch: &Batch<'_>,
    detection_goal: DetectionGoal<'_>,
    options: &DetectionOptions,
    step_budget: u64,
    abort: &AtomicBool,
) -> DetectionResults {
    let has_no_injected_bug = batch.plan(1).system.bug.is_none();
    run_campaigns_until(batch, detection_goal, options, abort, |result, properties, steps_done| {
        found_all_violation_kinds(result, properties)
            || steps_done >= step_budget && (has_no_injected_bug || result.first().is_some())
    })
}

fn run_campaigns_until(
    batch: &Batch<'_>,
    detection_goal: DetectionGoal<'_>,
    options: &DetectionOptions,
    abort: &AtomicBool,
    is_done: impl Fn(&CampaignResult, &[Property], u64) -> bool + Sync,
) -> DetectionResults {
    let max_runs = match detection_goal {
        DetectionGoal::Violation(_) => options.seeds,
        DetectionGoal::Delay => {
            EVALUATION_SIZES.into_iter().rfind(|campaign_size| *campaign_size <= options.seeds).unwrap_or(0)
        }
    };
    let make_worker = || {
        let mut runner = (batch.runner)();
        move |seed| run_untraced(runner.as_mut(), batch.plan(seed))
    };
    let accumulate_result = |(result, verdicts, steps_done): &mut (CampaignResult, Vec<Verdict>, u64),
                             seed,
                             run_result| {
        let verdict = expect_supported(run_result);
        result.runs += 1;
        match detection_goal {
            DetectionGoal::Violation(properties) => {
                record_detections(result, properties, &verdict);
                *steps_done += u64::from(verdict.steps);
                is_done(result, properties, *steps_done)
            }
            DetectionGoal::Delay => {
                verdicts.push(verdict);
                if EVALUATION_SIZES.contains(&result.runs) {
                    let failure = first_failure_across_runs(&summarize(batch, seed, verdicts));
                    result.outcome = failure.map(|failure| Detection { seeds: result.runs, what: failure });
                }
                let is_campaign_over = result.outcome.is_some() || result.runs == max_runs;
                if is_campaign_over {
                    // Free the stored run results now, because this campaign's state stays in memory
                    // until all campaigns have ended.
                    *verdicts = Vec::new();
                }
                is_campaign_over
            }
        }
    };
    let seed_ranges =
        (0..options.campaigns).map(|campaign_index| campaign_seed_range(options, campaign_index, max_runs));
    let campaigns =
        run_campaigns_in_parallel(seed_ranges, options.threads, abort, make_worker, accumulate_result)
            .into_iter()
            .map(|(result, ..)| result)
            .collect();
    DetectionResults { campaigns }
}

/// Counts the campaigns that detected nothing because the injected bug never changed any of their
/// runs. Campaigns in which the bug was triggered but went undetected are not counted. To tell the two
/// apart, each run is compared with the same run with the bug disabled.
///
/// # Panics
///
/// Panics if the system rejects the batch, or if a worker thread has panicked.
#[must_use]
pub fn count_untriggered(
    batch: &Batch<'_>,
    results: &DetectionResults,
    fix_options: BugFixOptions,
    options: &DetectionOptions,
    abort: &AtomicBool,
) -> usize {
    let missed_campaigns =
        (0..options.campaigns).zip(&results.campaigns).filter(|(_, result)| result.first().is_none());
    let seed_ranges = missed_campaigns
        .map(|(campaign_index, result)| campaign_seed_range(options, campaign_index, result.runs));
    let make_worker = || {
        let mut runner = (batch.runner)();
        move |seed| {
            let plan = batch.plan(seed);
            let bug_free_plan = with_bug_disabled(&plan, fix_options, (0, None));
            Ok(run_untraced(runner.as_mut(), plan)?.digest
                != run_untraced(runner.as_mut(), bug_free_plan)?.digest)
        }
    };
    let accumulate_result = |bug_changed_a_run: &mut bool, _, digests_differ| {
        *bug_changed_a_run = expect_supported(digests_differ);
        *bug_changed_a_run
    };
    run_campaigns_in_parallel(seed_ranges, options.threads, abort, make_worker, accumulate_result)
        .into_iter()
        .filter(|bug_changed_a_run| !bug_changed_a_run)
        .count()
}

/// The first `seed_count` seeds of a campaign.
fn campaign_seed_range(options: &DetectionOptions, campaign_index: u64, seed_count: u64) -> Range<u64> {
    let first_seed = campaign_index * options.seeds + 1;
    first_seed..first_seed.saturating_add(seed_count)
}

fn run_untraced(runner: &mut dyn Runner, plan: Plan) -> Result<Verdict, Unsupported> {
    runner.run(plan, &Settings { keep: TraceRetention::Nothing, ..Settings::default() })
}

/// Returns the result of a run, and panics if the system rejected the run. Results for seeds after
/// the end of a campaign are discarded earlier, so they cannot cause this panic.
fn expect_supported<T>(result: Result<T, Unsupported>) -> T {
    result.unwrap_or_else(|error| panic!("the hunt cannot begin: {error}"))
}

/// Returns true if the campaign has detected a violation of each kind (safety property, protocol
/// invariant) that occurs among `properties`.
fn found_all_violation_kinds(result: &CampaignResult, properties: &[Property]) -> bool {
    properties.iter().all(|property| match property.class() {
        PropertyClass::Outcome => result.outcome.is_some(),
        PropertyClass::Early => result.early.is_some(),
    })
}

/// The summary of consecutive runs that end with the seed `last_seed`.
fn summarize(batch: &Batch<'_>, last_seed: u64, verdicts: &[Verdict]) -> Summary {
    let first_seed = last_seed + 1 - verdicts.len() as u64;
    let range = SeedRange::new(first_seed, last_seed).expect("a size is not zero");
    let mut summary = Summary::for_plan(range, &batch.plan(first_seed));
    verdicts.iter().for_each(|verdict| summary.add(verdict.clone()));
    summary
}

/// Records the run's violations of `properties` in the campaign result. Only the campaign's first
/// safety violation and first protocol invariant violation are kept.
fn record_detections(result: &mut CampaignResult, properties: &[Property], verdict: &Verdict) {
    let seed_count = result.runs;
    for property in verdict.failures().map(|failure| failure.property) {
        let first_detection = match property.class() {
            PropertyClass::Outcome => &mut result.outcome,
            PropertyClass::Early => &mut result.early,
        };
        if properties.contains(&property) {
            first_detection.get_or_insert(Detection { seeds: seed_count, what: property.name().to_owned() });
        }
    }
}

/// Returns the name of the first check that a campaign's aggregate results fail, if any. The order is:
/// stalled runs, unmet per-run expectations, then statistical bounds over all runs.
fn first_failure_across_runs(summary: &Summary) -> Option<String> {
    let stall_failure = (summary.totals.stalled > 0).then(|| Property::Progress.name().to_owned());
    let misses = Evaluation::new(summary, 0).with_status(ExpectationStatus::Missed);
    let first_miss =
        misses.filter(|miss| !miss.is_unmet_sometimes()).min_by_key(|miss| miss.counts.over_seeds);
    stall_failure.or(first_miss.map(|miss| miss.key.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn results_detected_after(seeds_to_detection: &[Option<u64>]) -> DetectionResults {
        let make_detection =
            |seed_count| Detection { seeds: seed_count, what: format!("p{}", seed_count % 2) };
        let to_campaign_result = |seed_count: &Option<u64>| CampaignResult {
            outcome: seed_count.map(make_detection),
            ..CampaignResult::default()
        };
        DetectionResults { campaigns: seeds_to_detection.iter().map(to_campaign_result).collect() }
    }

    #[test]
    fn quantile_ranks_campaigns_that_missed_the_bug_last() {
        let results = results_detected_after(&[Some(9), None, Some(1), Some(4)]);
        let quantile = |percent| results.quantile(CampaignResult::first, percent);
        assert_eq!([1, 25, 50, 75, 76].map(quantile), [Some(1), Some(1), Some(4), Some(9), None]);
        assert_eq!(
            (
                results.missed_campaign_count(CampaignResult::first),
                results.missed_campaign_count(|result| result.early.as_ref())
            ),
            (1, 4)
        );
        assert_eq!(results.most_common(CampaignResult::first), Some("p1"));
        assert_eq!(DetectionResults::default().quantile(CampaignResult::first, 50), None);
    }

    #[test]
    fn earliest_bug_detection_is_reported_with_safety_violations_winning_ties() {
        let make_detection = |seed_count, failure_name: &str| {
            Some(Detection { seeds: seed_count, what: failure_name.to_owned() })
        };
        let first_detected = |invariant_violation, safety_violation| {
            CampaignResult { early: invariant_violation, outcome: safety_violation, runs: 9 }
                .first()
                .map(|detection| detection.what.clone())
        };
        assert_eq!(
            first_detected(make_detection(2, "early"), make_detection(5, "outcome")).as_deref(),
            Some("early")
        );
        assert_eq!(
            first_detected(make_detection(5, "early"), make_detection(5, "outcome")).as_deref(),
            Some("outcome")
        );
        assert_eq!(first_detected(None, None), None);
    }
}

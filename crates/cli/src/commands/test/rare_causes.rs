//! Searches further seeds for the causes of failures that one test meets only now and then, so that a recording lists them too.
//!
//! The causes that have occurred only once estimate how many are still unseen (Good-Turing).

use crate::campaign::retry::rerun::rerun_with_causes;
use crate::output::progress::ProgressKind;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::fuzz::{CauseCounts, FuzzOptions, Job};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::summary::Totals;
use whitewater_check::exemptions::Cause;
use whitewater_report::format::pluralize;
use whitewater_report::test_report::TestReport;
use whitewater_scenario::scenario::Seeds;

/// The search has at most this many rounds, each with this part of the steps of the test.
const MAX_ROUNDS: usize = 4;
const ROUND_SHARE: f64 = 0.8;

/// A scenario without rare causes counts as having this many, because its first one may be yet to come.
const MIN_RARITY: f64 = 0.05;

/// A scenario that can run with other seeds.
struct SearchedScenario {
    job: Job,
    in_test: Totals,
    /// The test and the search together.
    in_all: Totals,
}

pub(super) struct CauseSearch {
    scenarios: Vec<SearchedScenario>,
    /// The causes of the test and of the search together.
    pub(super) causes: CauseCounts,
    /// The runs of the search that failed in a way that has no cause.
    unlistable_runs: u64,
}

impl CauseSearch {
    /// Returns `None` if the cluster had no failure in the test, or has no other seeds.
    pub(super) fn new(report: &TestReport, jobs: Vec<Job>) -> Option<Self> {
        let results = report.record.results();
        let with_totals = |job: Job| {
            let (_, summary) = results.iter().find(|(subject, _)| subject.id() == job.file)?;
            let has_more_seeds = matches!(job.scenario.seeds(), Seeds::Free(_)) && summary.totals.steps > 0;
            has_more_seeds.then_some(SearchedScenario {
                job,
                in_test: summary.totals,
                in_all: summary.totals,
            })
        };
        let scenarios = Vec::from_iter(jobs.into_iter().filter_map(with_totals));
        (!scenarios.is_empty() && !report.causes.by_scenario.is_empty()).then(|| Self {
            scenarios,
            causes: report.causes.clone(),
            unlistable_runs: 0,
        })
    }

    /// Runs rounds until every cause has occurred twice. An interruption keeps what has been found.
    pub(super) fn run(&mut self, options: FuzzOptions, stop_flag: &AtomicBool, progress: ProgressKind) {
        for _ in 0..MAX_ROUNDS {
            let (positions, jobs): (Vec<usize>, Vec<Job>) = self.next_jobs().into_iter().unzip();
            let (results, causes) = rerun_with_causes(&jobs, options, stop_flag, progress);
            self.causes.merge(&causes);
            for (position, result) in positions.into_iter().zip(&results) {
                self.scenarios[position].in_all.merge(&result.summary.totals);
                self.unlistable_runs +=
                    result.summary.violated + result.summary.unmet + u64::from(result.has_hung_run);
            }
            // A hung run ends its round early, and the next round would begin with the same seed.
            let was_cut_short =
                stop_flag.load(Ordering::Relaxed) || results.iter().any(|result| result.has_hung_run);
            if was_cut_short || self.expected_new_causes() == 0.0 {
                break;
            }
        }
    }

    /// Divides a round among the scenarios. What a scenario can still surprise with falls as its runs grow, so the best share
    /// is proportional to the root of its cost times its rare causes.
    fn next_jobs(&self) -> Vec<(usize, Job)> {
        let weight = |scenario: &SearchedScenario| {
            let rarity: f64 =
                self.runs_by_cause(scenario).map(|(here, all)| here as f64 / (all as f64).powi(2)).sum();
            (scenario.in_test.steps as f64 * (rarity + MIN_RARITY)).sqrt()
        };
        let steps_per_weight = ROUND_SHARE * self.sum(|scenario| scenario.in_test.steps) as f64
            / self.scenarios.iter().map(weight).sum::<f64>();
        let next_job = |scenario: &SearchedScenario| {
            let Totals { runs, steps, .. } = scenario.in_all;
            let count = (weight(scenario) * steps_per_weight * runs as f64 / steps as f64).round() as u64;
            let first = scenario.job.seeds.first().checked_add(runs)?;
            let seeds = SeedRange::new(first, first.checked_add(count.checked_sub(1)?)?)?;
            Some(Job { seeds, ..scenario.job.clone() })
        };
        self.scenarios
            .iter()
            .enumerate()
            .filter_map(|(position, scenario)| Some((position, next_job(scenario)?)))
            .collect()
    }

    /// For each cause that a scenario has had, the number of its runs there and in all scenarios.
    fn runs_by_cause(&self, scenario: &SearchedScenario) -> impl Iterator<Item = (u64, u64)> {
        let mut totals: BTreeMap<&Cause, u64> = BTreeMap::new();
        for ((_, cause), runs) in &self.causes.by_scenario {
            *totals.entry(cause).or_default() += runs;
        }
        let own =
            self.causes.by_scenario.iter().filter(|((name, _), _)| name == scenario.job.scenario.name());
        own.map(move |((_, cause), runs)| (*runs, totals[cause]))
    }

    /// How many unlisted causes a test with other seeds would meet, on average.
    fn expected_new_causes(&self) -> f64 {
        let of_scenario = |scenario: &SearchedScenario| {
            let single_count = self.runs_by_cause(scenario).filter(|(_, all)| *all == 1).count();
            single_count as f64 * scenario.in_test.runs as f64 / scenario.in_all.runs as f64
        };
        self.scenarios.iter().map(of_scenario).sum()
    }

    fn sum(&self, count: impl Fn(&SearchedScenario) -> u64) -> u64 {
        self.scenarios.iter().map(count).sum()
    }

    /// Says whether the list is likely to be incomplete.
    pub(super) fn describe(&self) -> String {
        let runs = pluralize(self.sum(|scenario| scenario.in_all.runs - scenario.in_test.runs), "more run");
        let mut text = if self.expected_new_causes() > 0.0 {
            format!(
                "After {runs}, some causes have occurred only once, so your bugs probably fail in further ways. To list \
                 those too, record with a larger --profile or --budget"
            )
        } else {
            format!("After {runs}, every cause has occurred at least twice")
        };
        if self.unlistable_runs > 0 {
            text += &format!(
                "\nwarning: {} of those runs failed in a way that cannot be listed",
                self.unlistable_runs
            );
        }
        text
    }
}

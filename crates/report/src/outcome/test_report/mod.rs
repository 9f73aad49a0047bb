//! Derives the overall result of the `run`, `fuzz` and `merge` commands from their simulation runs.
//!
//! The exit code and every output format take the result from the items of [`TestReport`], so they cannot disagree.

mod advice;
mod baseline;
pub(crate) mod component;
pub(crate) mod conclusion;
mod exemptions;
mod frequency;
mod observed;
mod old_release;
mod parts;
mod problems;
mod regressions;
mod scenario_items;
pub(crate) mod suite;
pub(crate) mod suite_version;
mod text;

pub use crate::outcome::status::Status;
pub(crate) use conclusion::Conclusion;
pub use frequency::is_absence_significant;
pub use regressions::{Regression, RegressionStatus, Regressions};
pub use suite::Suite;

use crate::baseline::comparison::BaselineComparison;
use crate::outcome::identity::Identity;
use crate::outcome::items::{Item, ItemKind, ItemPlace};
use crate::outcome::record::{Record, Shards};
use crate::sections::totals::{sum_totals, totals_of_scenarios};
use crate::subject::Subject;
use crate::text::styled::StyledText;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use whitewater_campaign::Advice;
use whitewater_campaign::fuzz::CauseCounts;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::Summary;
use whitewater_check::exemptions::Exemptions;
use whitewater_components::ComponentResults;

/// The results of a CLI command, with everything that decides whether the command passed.
#[derive(Clone, Debug)]
pub struct TestReport {
    /// The raw results: the scenarios, their run summaries and the failure groups.
    pub record: Record,
    /// Whether the command was stopped, or has not finished yet.
    pub interrupted: bool,
    /// Whether `--fail-fast` stopped the campaign.
    pub failed_fast: bool,
    /// The campaign's fingerprint, used to verify that reports belong to the same campaign. Only the
    /// reports of shards and checkpoints have one.
    pub identity: Option<Identity>,
    /// The outcome of retrying each saved failure, keyed by file name: a description of the run that
    /// reproduced the failure, or of the runs that passed.
    pub evidence: BTreeMap<String, String>,
    /// The seed that originally found the failure in each explained capsule (saved failing run), keyed
    /// by path. It differs from the failure group's seed if a previously saved capsule was used instead
    /// of the group's own run. Empty in a report that was loaded from JSON.
    pub capsule_seeds: BTreeMap<String, u64>,
    /// The profile, step budget and first seed of `whitewater test`. `None` for other commands.
    pub(crate) suite: Option<Suite>,
    /// The results of the user's state machine and log store, as far as the campaign ran them.
    pub(crate) components: Vec<ComponentResults>,
    /// The parts of the project that the campaign left out. A suite lists them among its own gaps instead.
    pub(crate) not_tested: Vec<suite::CoverageGap>,
    /// The results of the regression tests. Only `whitewater test` has them.
    pub regressions: Option<Regressions>,
    /// The number of failing runs per failure cause, with known and new failures counted separately.
    pub causes: CauseCounts,
    /// The waivers and known failures of runs that belong to no scenario, such as regression tests.
    pub exemptions: Exemptions,
    /// Whether the text output suggests `[[known_failure]]` entries for `whitewater.toml` that would
    /// accept the failures.
    pub suggests_known_failures: bool,
    /// What further runs have shown about the failures.
    pub advice: Advice,
    /// For each scenario, the number of seeds skipped because the system does not support them.
    pub(crate) skipped_runs: Vec<u128>,
    /// The shard of the campaign that this command was asked to run, or `Shard::WHOLE`.
    pub(crate) assigned_shard: Shard,
    /// Whether the command is `run`, whose user may ask for a single seed of a scenario that is written for many.
    pub(crate) is_of_run_command: bool,
    /// In a checkpoint: the job index and seed of each run that was in progress.
    pub(crate) cancelled_runs: Vec<(usize, u64)>,
    /// Computed when it is first needed, which is never before all runs are in the report.
    pub(crate) baseline_comparison: OnceLock<BaselineComparison>,
}

impl TestReport {
    /// Creates the report for these results. The seed range of each [`Subject`] (scenario under test)
    /// must be the range that the user requested.
    #[must_use]
    pub fn new(mut record: Record) -> Self {
        let assigned_shard = record.shards.single_shard().unwrap_or(Shard::WHOLE);
        let count_skipped = |(subject, summary): (&Subject, &mut Summary)| {
            // If the system does not support the scenario at all, no seed was tried. Count every seed as
            // skipped.
            if summary.refused.is_some() && summary.skipped_of(subject.seeds) == 0 {
                summary.skip_runs(
                    assigned_shard.count(subject.seeds).saturating_sub(summary.totals.runs.into()),
                );
            }
            summary.skipped_of(subject.seeds)
        };
        let skipped_runs = record.subjects.iter().zip(&mut record.summaries).map(count_skipped).collect();
        Self::with_skipped_runs(record, skipped_runs)
    }

    /// Creates the report for scenarios that were run without a campaign output directory.
    #[must_use]
    pub fn of_scenarios(subjects: Vec<Subject>, summaries: Vec<Summary>) -> Self {
        let (groups, retried_failures, hung_runs) = Default::default();
        let shards = Shards::from_shard(Shard::WHOLE);
        let report = Self::new(Record {
            subjects,
            summaries,
            groups,
            earlier: retried_failures,
            hung: hung_runs,
            shards,
            named: 0,
            timed: false,
        });
        Self { is_of_run_command: true, ..report }
    }

    /// Creates a report with the given number of skipped runs for each scenario.
    pub(crate) fn with_skipped_runs(record: Record, skipped_runs: Vec<u128>) -> Self {
        let assigned_shard = record.shards.single_shard().unwrap_or(Shard::WHOLE);
        let evidence = BTreeMap::new();
        Self {
            capsule_seeds: BTreeMap::new(),
            causes: CauseCounts::default(),
            exemptions: Exemptions::default(),
            suggests_known_failures: false,
            advice: Advice::default(),
            record,
            interrupted: false,
            failed_fast: false,
            identity: None,
            regressions: None,
            suite: None,
            components: Vec::new(),
            not_tested: Vec::new(),
            is_of_run_command: false,
            cancelled_runs: Vec::new(),
            baseline_comparison: OnceLock::new(),
            evidence,
            skipped_runs,
            assigned_shard,
        }
    }

    /// Narrows each scenario's seed range to the seeds that a time-limited (`--for`) campaign started.
    /// Every scenario that the system supports is still required to run at least once.
    pub fn limit_to_started_seeds(&mut self, started_ranges: impl IntoIterator<Item = Option<SeedRange>>) {
        self.components.iter_mut().for_each(ComponentResults::limit_to_started_runs);
        let Record { subjects, summaries, .. } = &mut self.record;
        let scenarios = subjects.iter_mut().zip(summaries).zip(&mut self.skipped_runs);
        for (((subject, summary), skipped_runs), started_seed_range) in scenarios.zip(started_ranges) {
            (summary.wanted, *skipped_runs) = match started_seed_range {
                // The other shards' seeds are wanted too, or this shard would judge what is expected of all seeds.
                Some(seeds) if summary.totals.runs > 0 => {
                    let all_shards =
                        self.assigned_shard.count(seeds) * u128::from(self.assigned_shard.total());
                    (all_shards.min(subject.seeds.count()).saturating_sub(*skipped_runs), *skipped_runs)
                }
                Some(seeds) => {
                    (self.assigned_shard.count(seeds).saturating_sub(*skipped_runs), *skipped_runs)
                }
                None if summary.refused.is_some() => (0, 0),
                None => (self.assigned_shard.count(subject.seeds).min(1), 0),
            };
            subject.seeds = started_seed_range.unwrap_or(SeedRange::single(subject.seeds.first()));
        }
    }

    /// Lists everything that the user asked for, each with its verdict.
    pub(crate) fn items(&self) -> Vec<Item> {
        let mut items = Vec::from_iter(self.parts().into_iter().flat_map(|part| part.items(self)));
        items.extend(self.known_failure_items());
        items.extend(self.baseline_items());
        items.extend(
            self.incomplete_testing_failure()
                .map(|problem| ItemKind::Command.named(problem.title.clone()).with_problem(problem)),
        );
        items
    }

    /// Returns the command's overall status, which is the worst of any item.
    #[must_use]
    pub fn status(&self) -> Status {
        self.items().iter().map(|item| item.status).fold(Status::Passed, Status::max)
    }

    /// The scenario of a cluster to which an item belongs.
    pub(crate) fn subject_of(&self, item: &Item) -> Option<&Subject> {
        match item.place {
            ItemPlace::Scenario(position) => Some(&self.record.subjects[position]),
            ItemPlace::Component(_) | ItemPlace::Command => None,
        }
    }

    fn has_only_regressions(&self) -> bool {
        self.record.subjects.is_empty()
            && self.regressions.as_ref().is_some_and(|regressions| regressions.only)
    }

    /// Returns, for each scenario, the number of requested runs that neither finished nor were skipped.
    pub(crate) fn unfinished_runs(&self) -> impl Iterator<Item = u128> {
        self.record.results().into_iter().zip(&self.skipped_runs).map(
            |((subject, summary), &skipped_runs)| {
                let has_only_own_seeds =
                    self.assigned_shard == Shard::WHOLE || self.record.timed && summary.totals.runs == 0;
                let requested_run_count = match has_only_own_seeds {
                    true => summary.wanted,
                    false => self.assigned_shard.count(subject.seeds).saturating_sub(skipped_runs),
                };
                requested_run_count.saturating_sub(summary.totals.runs.into())
            },
        )
    }

    /// Formats the totals over all runs of a report.
    #[must_use]
    pub fn totals_text(&self) -> StyledText {
        totals_of_scenarios(&sum_totals(&self.record.summaries), &self.record.subjects)
    }
}

impl From<Record> for TestReport {
    /// Creates the report for a finished campaign. If the campaign had a time limit, the seed range of
    /// each scenario must cover only the seeds that were started.
    fn from(record: Record) -> Self {
        if !record.timed {
            return Self::new(record);
        }
        let skipped_runs = vec![0; record.subjects.len()];
        let mut report = Self::with_skipped_runs(record, skipped_runs);
        for (subject, summary) in report.record.subjects.iter().zip(&mut report.record.summaries) {
            if summary.totals.runs == 0 {
                summary.wanted =
                    report.assigned_shard.count(subject.seeds).min(summary.refused.is_none().into());
            }
        }
        report
    }
}

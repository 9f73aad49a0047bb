//! Derives the result of `run`, `fuzz` and `merge` from the runs that happened.
//!
//! The exit code and every output format take the result from [`TestReport`], so they cannot disagree.

pub(crate) mod conclusion;
mod exemptions;
mod frequency;
mod observed;
mod problems;
mod regressions;
pub(crate) mod suite;
mod text;

pub use crate::outcome::status::Status;
pub(crate) use conclusion::Conclusion;
pub use regressions::{Regression, RegressionStatus, Regressions};
pub use suite::Suite;

use crate::outcome::identity::Identity;
use crate::outcome::record::{Record, Shards};
use crate::sections::totals::Tally;
use crate::subject::Subject;
use std::collections::BTreeMap;
use whitewater_campaign::fuzz::CauseCounts;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::Summary;
use whitewater_check::exemptions::Exemptions;

/// The results of a command, with everything that decides whether it passed.
#[derive(Clone, Debug)]
pub struct TestReport {
    /// The results of the runs.
    pub record: Record,
    /// Whether the command was stopped, or has not finished yet.
    pub interrupted: bool,
    /// Whether `--fail-fast` stopped the campaign.
    pub failed_fast: bool,
    /// The fingerprint of the campaign. Only shards and checkpoints have one.
    pub identity: Option<Identity>,
    /// For each saved failure, by file name: the run that reproduces it, or the runs that passed.
    pub evidence: BTreeMap<String, String>,
    /// For each explained capsule, by path: the seed that found the failure. This differs from the
    /// group's seed if a saved capsule replaced its run. Empty in a restored report.
    #[doc(hidden)]
    pub capsule_seeds: BTreeMap<String, u64>,
    /// The suite settings, if the command was `whitewater test`.
    pub(crate) suite: Option<Suite>,
    /// The results of the regression tests. Only `whitewater test` has them.
    pub regressions: Option<Regressions>,
    /// How often each cause of failure occurred.
    pub causes: CauseCounts,
    /// The waivers and known failures of runs that belong to no scenario, such as regression tests.
    pub exemptions: Exemptions,
    /// Whether the text includes the entries of the project file that would accept the failures.
    pub suggests_known_failures: bool,
    /// For each scenario, the number of seeds skipped because the system does not support them.
    pub(crate) skipped: Vec<u128>,
    /// The shard of the campaign that the command had to run.
    pub(crate) scope: Shard,
}

impl TestReport {
    /// Creates the report for these results. Each subject must hold the seeds that were requested.
    #[must_use]
    pub fn new(mut record: Record) -> Self {
        let scope = record.shards.single_shard().unwrap_or(Shard::WHOLE);
        let skipped = |(subject, summary): (&Subject, &mut Summary)| {
            // A scenario that is unsupported as a whole never tried a seed, so count them all as skipped.
            if summary.refused.is_some() && summary.skipped_of(subject.seeds) == 0 {
                summary.skip_runs(scope.count(subject.seeds).saturating_sub(summary.totals.runs.into()));
            }
            summary.skipped_of(subject.seeds)
        };
        let skipped = record.subjects.iter().zip(&mut record.summaries).map(skipped).collect();
        Self::with_skipped(record, skipped)
    }

    /// The report on scenarios that were run without a campaign folder.
    #[must_use]
    pub fn of_scenarios(subjects: Vec<Subject>, summaries: Vec<Summary>) -> Self {
        let (groups, retried, hung) = Default::default();
        let shards = Shards::one(Shard::WHOLE);
        Self::new(Record {
            subjects,
            summaries,
            groups,
            earlier: retried,
            hung,
            shards,
            named: 0,
            timed: false,
        })
    }

    /// Creates a report with the given number of skipped runs for each scenario.
    pub(crate) fn with_skipped(record: Record, skipped: Vec<u128>) -> Self {
        let scope = record.shards.single_shard().unwrap_or(Shard::WHOLE);
        let evidence = BTreeMap::new();
        Self {
            capsule_seeds: BTreeMap::new(),
            causes: CauseCounts::default(),
            exemptions: Exemptions::default(),
            suggests_known_failures: false,
            record,
            interrupted: false,
            failed_fast: false,
            identity: None,
            regressions: None,
            suite: None,
            evidence,
            skipped,
            scope,
        }
    }

    /// Restricts a time-limited campaign to the seeds that it started, given per scenario. Every
    /// scenario that the system supports still requires one run.
    pub fn limit_to(&mut self, started: impl IntoIterator<Item = Option<SeedRange>>) {
        let Record { subjects, summaries, .. } = &mut self.record;
        let scenarios = subjects.iter_mut().zip(summaries).zip(&mut self.skipped);
        for (((subject, summary), skipped), started) in scenarios.zip(started) {
            (summary.wanted, *skipped) = match started {
                Some(seeds) => (self.scope.count(seeds).saturating_sub(*skipped), *skipped),
                None if summary.refused.is_some() => (0, 0),
                None => (self.scope.count(subject.seeds).min(1), 0),
            };
            subject.seeds = started.unwrap_or(SeedRange::single(subject.seeds.first()));
        }
    }

    /// The overall result.
    #[must_use]
    pub fn status(&self) -> Status {
        self.problems().iter().map(|problem| problem.status).fold(self.status_of_scenarios(), Status::max)
    }

    fn status_of_scenarios(&self) -> Status {
        if self.has_only_regressions() {
            Status::Passed
        } else {
            Status::of_scenarios(&Tally::of_results(&self.record.results()))
        }
    }

    fn has_only_regressions(&self) -> bool {
        self.record.subjects.is_empty()
            && self.regressions.as_ref().is_some_and(|regressions| regressions.only)
    }

    /// For each scenario, the runs in the scope of the command that were neither finished nor skipped.
    pub(crate) fn unfinished_runs(&self) -> impl Iterator<Item = u128> {
        self.record.results().into_iter().zip(&self.skipped).map(|((subject, summary), &skipped)| {
            let expected = match self.record.timed || self.scope == Shard::WHOLE {
                true => summary.wanted,
                false => self.scope.count(subject.seeds).saturating_sub(skipped),
            };
            expected.saturating_sub(summary.totals.runs.into())
        })
    }
}

impl From<Record> for TestReport {
    /// The report on a finished record. If it had a time limit, its subjects have the seeds that it reached.
    fn from(record: Record) -> Self {
        if !record.timed {
            return Self::new(record);
        }
        let skipped = vec![0; record.subjects.len()];
        let mut report = Self::with_skipped(record, skipped);
        for (subject, summary) in report.record.subjects.iter().zip(&mut report.record.summaries) {
            if summary.totals.runs == 0 {
                summary.wanted = report.scope.count(subject.seeds).min(summary.refused.is_none().into());
            }
        }
        report
    }
}

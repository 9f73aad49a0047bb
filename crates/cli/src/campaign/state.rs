//! Tracks a campaign's system identity, saved failures and checkpoint, and builds its reports.

use crate::args::GlobalArgs;
use crate::campaign::checkpoint;
use crate::campaign::identity;
use crate::campaign::retry::saved_failures::{RetriedCapsule, retry};
use crate::error::Error;
use crate::input::batches::ScenarioRow;
use crate::output::capsule_store::{CapsuleStore, ProtectedCapsule, file_name};
use crate::output::eprint;
use crate::output::report_folder::ReportFolder;
use std::cell::OnceCell;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::fuzz::{CauseCounts, CauseLog, FuzzOptions, Job, Results, ResumeState};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::Summary;
use whitewater_report::identity::Identity;
use whitewater_report::record::{Record, Shards};
use whitewater_report::test_report::{Suite, TestReport};

/// The state of a campaign, apart from the results of its runs.
pub(crate) struct CampaignState<'a> {
    /// One job for each scenario that the system can run.
    jobs: &'a [Job],
    options: FuzzOptions,
    stop: &'a AtomicBool,
    empty_record: Record,
    file_identity: Identity,
    /// The digest of the reference runs. Computed lazily, because a short unsharded campaign does not need it.
    behaviour_digest: OnceCell<Option<u64>>,
    /// The failures that were saved before the campaign first started.
    saved: Vec<RetriedCapsule>,
    /// The failures saved since the campaign first started, mostly by the resumed campaign itself.
    saved_since: Vec<RetriedCapsule>,
    /// The folder for checkpoints. Reset to `None` after a write error.
    folder: Option<ReportFolder>,
    has_checkpoint: bool,
    pub(crate) suite: Option<Suite>,
    /// The causes of the failures in this process, known or not.
    pub(crate) causes: CauseLog,
    /// The failure causes loaded from the checkpoint.
    resumed_causes: CauseCounts,
}

impl<'a> CampaignState<'a> {
    /// Creates the state of a campaign that has not started.
    pub(crate) fn new(
        rows: &[ScenarioRow<'_>],
        jobs: &'a [Job],
        options: FuzzOptions,
        is_timed: bool,
        common: &GlobalArgs,
        stop: &'a AtomicBool,
    ) -> Self {
        let summary = |row: &ScenarioRow<'_>| {
            row.batch.as_ref().map_or_else(|reason| row.skipped_summary(reason), Summary::for_batch)
        };
        let empty_record = Record {
            subjects: rows.iter().map(|row| row.subject.clone()).collect(),
            summaries: rows.iter().map(summary).collect(),
            groups: Vec::new(),
            earlier: Vec::new(),
            hung: Vec::new(),
            shards: Shards::one(options.shard),
            named: options.named,
            timed: is_timed,
        };
        let file_identity = identity::from_files(&empty_record.subjects, common);
        let (behaviour_digest, saved, saved_since) = Default::default();
        Self {
            jobs,
            options,
            stop,
            empty_record,
            file_identity,
            behaviour_digest,
            saved,
            saved_since,
            folder: None,
            has_checkpoint: false,
            suite: None,
            causes: CauseLog::default(),
            resumed_causes: CauseCounts::default(),
        }
    }

    /// Retries the saved failures and protects their capsules. With `resume`, returns the completed runs.
    pub(crate) fn prepare(
        &mut self,
        store: &mut CapsuleStore,
        resume: bool,
        program: &str,
    ) -> Result<Option<ResumeState>, Error> {
        self.folder = Some(store.folder.clone());
        if self.options.shard != Shard::WHOLE {
            self.measure_behaviour();
        }
        // A suite has regression tests instead, and needs saved failures only to verify a checkpoint.
        if self.suite.is_none() || resume {
            self.saved = retry(&store.folder, self.jobs, self.options, self.stop)?;
        }
        let resume_state = if resume { self.resume(&store.folder, program) } else { None };
        for (saved, is_provisional) in [(&self.saved, false), (&self.saved_since, true)] {
            let protect = |retried: &RetriedCapsule| {
                Some((
                    retried.result.capsule.clone(),
                    ProtectedCapsule { is_provisional, ..retried.protected.clone()? },
                ))
            };
            store.protected.extend(saved.iter().filter_map(protect));
        }
        Ok(resume_state)
    }

    fn resume(&mut self, folder: &ReportFolder, program: &str) -> Option<ResumeState> {
        self.measure_behaviour();
        // An interrupt during verification must not discard the checkpoint.
        if self.stop.load(Ordering::Relaxed) {
            return None;
        }
        let Some(restored) = checkpoint::load(folder, &self.build_report(&[], &[]), &self.saved, program)
        else {
            self.write_checkpoint(&[], &[], false);
            return None;
        };
        self.has_checkpoint = true;
        self.resumed_causes = restored.causes;
        let restored = restored.record;
        let was_saved = |retried: &RetriedCapsule| {
            restored.earlier.iter().any(|previous| previous.capsule == retried.result.capsule)
        };
        (self.saved, self.saved_since) = std::mem::take(&mut self.saved).into_iter().partition(was_saved);
        let summaries = restored
            .summaries
            .into_iter()
            .zip(self.runnable())
            .filter_map(|(summary, is_runnable)| is_runnable.then_some(summary));
        Some(ResumeState { summaries: summaries.collect(), groups: restored.groups })
    }

    /// Writes a checkpoint. A campaign that finishes before its first one gets none.
    pub(crate) fn write_checkpoint(
        &mut self,
        summaries: &[Summary],
        groups: &[FailureGroup],
        is_finished: bool,
    ) {
        let Some(folder) = self.folder.as_ref().filter(|_| self.has_checkpoint || !is_finished) else {
            return;
        };
        self.measure_behaviour();
        let mut report = self.build_report(summaries, groups);
        report.interrupted = !is_finished;
        self.has_checkpoint = true;
        if let Err(error) = checkpoint::save(folder, &report) {
            eprint(format_args!("warning: cannot write the checkpoint for --resume: {error}"));
            self.folder = None;
        }
    }

    /// The report that replaces the previous one while the campaign runs.
    pub(crate) fn initial_report(&self) -> TestReport {
        self.finalize_report(self.build_report(&[], &[]), &[], true)
    }

    /// Builds the final report from these results.
    pub(crate) fn finish(mut self, results: &Results) -> TestReport {
        if self.jobs.is_empty() {
            self.measure_behaviour();
        }
        let new_capsules: Vec<String> =
            results.groups.iter().filter_map(|group| group.capsule.as_ref().map(file_name)).collect();
        self.saved.extend(
            self.saved_since.drain(..).filter(|retried| !new_capsules.contains(&retried.result.capsule)),
        );
        let report = self.build_report(&results.summaries, &results.groups);
        self.finalize_report(report, &results.taken, self.stop.load(Ordering::Relaxed))
    }

    /// Prepares a report for output. `started_seeds` has the seeds that each job has started.
    fn finalize_report(
        &self,
        mut report: TestReport,
        started_seeds: &[Option<SeedRange>],
        interrupted: bool,
    ) -> TestReport {
        if self.empty_record.timed {
            let mut started_seeds = started_seeds.iter();
            report.limit_to(
                self.runnable().map(|is_runnable| if is_runnable { *started_seeds.next()? } else { None }),
            );
        }
        // Only shard reports include the identity, so an unsharded report does not depend on the build.
        report.identity = report.identity.filter(|_| self.options.shard != Shard::WHOLE);
        report.interrupted = interrupted;
        report
    }

    /// Builds a report from these, possibly partial, job results.
    fn build_report(&self, summaries: &[Summary], groups: &[FailureGroup]) -> TestReport {
        let retried_failures = self.saved.iter().map(|retried| retried.result.clone()).collect();
        let mut record =
            Record { groups: groups.to_vec(), earlier: retried_failures, ..self.empty_record.clone() };
        let runnable = record.summaries.iter_mut().filter(|summary| summary.refused.is_none());
        runnable.zip(summaries).for_each(|(slot, summary)| slot.clone_from(summary));
        let mut report = TestReport::new(record);
        self.suite.iter().for_each(|suite| report.set_suite(suite.clone()));
        report.causes = self.resumed_causes.clone();
        report.causes.merge(&self.causes.counts());
        self.saved
            .iter()
            .flat_map(|retried| &retried.causes)
            .for_each(|cause| report.causes.add_saved(cause.clone()));
        let evidence =
            |retried: &RetriedCapsule| Some((retried.result.capsule.clone(), retried.evidence.clone()?));
        report.evidence = self.saved.iter().filter_map(evidence).collect();
        report.identity =
            Some(self.file_identity.clone().with_behaviour(self.behaviour_digest.get().copied().flatten()));
        report
    }

    /// For each scenario, whether it has a job.
    fn runnable(&self) -> impl Iterator<Item = bool> {
        self.empty_record.summaries.iter().map(|summary| summary.refused.is_none())
    }

    fn measure_behaviour(&self) {
        self.behaviour_digest.get_or_init(|| identity::behaviour_digest(self.jobs, self.options, self.stop));
    }
}

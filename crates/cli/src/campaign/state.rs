//! Builds a campaign's reports, and tracks what they need besides the run results: the fingerprint
//! of the system under test, the retried saved failures and the checkpoint.

use crate::args::GlobalArgs;
use crate::campaign::checkpoint;
use crate::campaign::identity;
use crate::campaign::retry::saved_failures::{RetriedCapsule, retry_saved_failures};
use crate::error::CliError;
use crate::input::batches::PreparedScenario;
use crate::output::capsule_store::{CapsuleStore, ProtectedCapsule, file_name};
use crate::output::eprint;
use crate::output::report_folder::ReportFolder;
use std::cell::OnceCell;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::fuzz::{CauseCounts, CauseLog, FuzzOptions, Job, Results, ResumeState};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::internal::Resumption;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::Summary;
use whitewater_report::format::pluralize;
use whitewater_report::identity::Identity;
use whitewater_report::internal::TestReportExt;
use whitewater_report::record::{Record, Shards};
use whitewater_report::test_report::{Suite, TestReport};
use whitewater_report::totals::sum_totals;

/// The state of a campaign, apart from the results of its runs.
pub(crate) struct CampaignState<'a> {
    /// One job for each scenario that the system can run.
    jobs: &'a [Job],
    options: FuzzOptions,
    stop_flag: &'a AtomicBool,
    record_template: Record,
    file_checksums: Identity,
    /// The combined digest of a few short runs, which fingerprints the behaviour of the system under
    /// test. Computed lazily, because only checkpoints and shard reports need it.
    reference_runs_digest: OnceCell<Option<u64>>,
    /// The retry results of the failures that were saved before the campaign first started.
    retried_capsules: Vec<RetriedCapsule>,
    /// When resuming: the retry results of the failures saved after the campaign first started, mostly
    /// by the interrupted campaign itself.
    capsules_saved_since_start: Vec<RetriedCapsule>,
    /// The folder for checkpoints. Reset to `None` after a write error.
    checkpoint_folder: Option<ReportFolder>,
    has_checkpoint: bool,
    pub(crate) suite: Option<Suite>,
    /// The causes of the failures found by this process, including accepted known failures.
    pub(crate) causes: CauseLog,
    /// The failure causes loaded from the checkpoint.
    resumed_causes: CauseCounts,
}

impl<'a> CampaignState<'a> {
    /// Creates the state of a campaign that has not started.
    pub(crate) fn new(
        scenario_rows: &[PreparedScenario<'_>],
        jobs: &'a [Job],
        options: FuzzOptions,
        has_time_limit: bool,
        global_args: &GlobalArgs,
        stop_flag: &'a AtomicBool,
    ) -> Self {
        let initial_summary = |row: &PreparedScenario<'_>| {
            row.batch.as_ref().map_or_else(|reason| row.skipped_summary(reason), Summary::for_batch)
        };
        let record_template = Record {
            subjects: scenario_rows.iter().map(|row| row.scenario_info.clone()).collect(),
            summaries: scenario_rows.iter().map(initial_summary).collect(),
            groups: Vec::new(),
            earlier: Vec::new(),
            hung: Vec::new(),
            shards: Shards::from_shard(options.shard),
            named: options.named,
            timed: has_time_limit,
        };
        let file_checksums = identity::from_files(&record_template.subjects, global_args);
        let (reference_runs_digest, retried_capsules, capsules_saved_since_start) = Default::default();
        Self {
            jobs,
            options,
            stop_flag,
            record_template,
            file_checksums,
            reference_runs_digest,
            retried_capsules,
            capsules_saved_since_start,
            checkpoint_folder: None,
            has_checkpoint: false,
            suite: None,
            causes: CauseLog::default(),
            resumed_causes: CauseCounts::default(),
        }
    }

    /// Retries the saved failures and protects their files from being overwritten. If `resume` is set,
    /// returns the results of the runs that the checkpoint records as completed.
    pub(crate) fn prepare_to_run(
        &mut self,
        store: &mut CapsuleStore,
        resume: bool,
        program: &str,
    ) -> Result<Option<Resumption>, CliError> {
        self.checkpoint_folder = Some(store.folder.clone());
        if self.options.shard != Shard::WHOLE {
            self.compute_reference_digest();
        }
        // `whitewater test` runs regression tests instead, so it retries saved failures only to verify a
        // checkpoint.
        if self.suite.is_none() || resume {
            self.retried_capsules =
                retry_saved_failures(&store.folder, self.jobs, self.options, self.stop_flag)?;
        }
        let resume_state = if resume { self.resume(&store.folder, program) } else { None };
        for (capsules, compare_after_shrinking) in
            [(&self.retried_capsules, false), (&self.capsules_saved_since_start, true)]
        {
            let overwrite_protection = |capsule: &RetriedCapsule| {
                Some((
                    capsule.result.capsule.clone(),
                    ProtectedCapsule { compare_after_shrinking, ..capsule.overwrite_protection.clone()? },
                ))
            };
            store.protected_capsules.extend(capsules.iter().filter_map(overwrite_protection));
        }
        Ok(resume_state)
    }

    fn resume(&mut self, folder: &ReportFolder, program: &str) -> Option<Resumption> {
        self.compute_reference_digest();
        // If the user interrupted the retries that verify the checkpoint, keep the checkpoint.
        if self.stop_flag.load(Ordering::Relaxed) {
            eprint(
                "note: interrupted before the checkpoint was read; it is unchanged, and its runs are not counted below",
            );
            self.checkpoint_folder = None;
            return None;
        }
        let Some(mut checkpoint_report) =
            checkpoint::load(folder, &self.build_report(&[], &[]), &self.retried_capsules, program)
        else {
            self.write_checkpoint(&Resumption::default(), false);
            return None;
        };
        self.has_checkpoint = true;
        let mut unfinished_runs = std::mem::take(checkpoint_report.cancelled_runs());
        unfinished_runs.retain(|(job_index, _)| *job_index < self.jobs.len());
        self.resumed_causes = checkpoint_report.causes;
        let checkpoint_record = checkpoint_report.record;
        let is_in_checkpoint = |capsule: &RetriedCapsule| {
            checkpoint_record
                .earlier
                .iter()
                .any(|earlier_failure| earlier_failure.capsule == capsule.result.capsule)
        };
        (self.retried_capsules, self.capsules_saved_since_start) =
            std::mem::take(&mut self.retried_capsules).into_iter().partition(is_in_checkpoint);
        let summaries = checkpoint_record
            .summaries
            .into_iter()
            .zip(self.runnable_flags())
            .filter_map(|(summary, is_runnable)| is_runnable.then_some(summary));
        let finished = ResumeState { summaries: summaries.collect(), groups: checkpoint_record.groups };
        Some(Resumption { finished, unfinished_runs })
    }

    /// Writes the checkpoint of an interrupted campaign, and says how to resume it.
    pub(crate) fn write_last_checkpoint(&mut self, progress: &Resumption) {
        let runs = sum_totals(&progress.finished.summaries).runs;
        // A campaign that achieved nothing must not replace an earlier checkpoint.
        if runs == 0 {
            return;
        }
        self.write_checkpoint(progress, false);
        if self.checkpoint_folder.is_some() {
            eprint(format_args!(
                "note: saved a checkpoint after {}; to continue, repeat the command with --resume",
                pluralize(runs, "run")
            ));
        }
    }

    /// Writes a checkpoint. If the campaign has finished and has no checkpoint yet, writes nothing.
    pub(crate) fn write_checkpoint(&mut self, progress: &Resumption, is_finished: bool) {
        let Some(folder) = self.checkpoint_folder.as_ref().filter(|_| self.has_checkpoint || !is_finished)
        else {
            return;
        };
        // A checkpoint without the digest could not be resumed, so these few runs ignore the first Ctrl-C.
        self.reference_runs_digest.get_or_init(|| {
            identity::reference_runs_digest(self.jobs, self.options, &AtomicBool::new(false))
        });
        let mut report = self.build_report(&progress.finished.summaries, &progress.finished.groups);
        report.cancelled_runs().clone_from(&progress.unfinished_runs);
        report.interrupted = !is_finished;
        self.has_checkpoint = true;
        if let Err(error) = checkpoint::save(folder, &report) {
            eprint(format_args!("warning: cannot write the checkpoint for --resume: {error}"));
            self.checkpoint_folder = None;
        }
    }

    /// Returns an empty report, marked as interrupted, that replaces the previous campaign's report
    /// while this campaign runs.
    pub(crate) fn initial_report(&self) -> TestReport {
        self.finalize_report(self.build_report(&[], &[]), &[], true)
    }

    /// Builds the final report from these results.
    pub(crate) fn finish(mut self, results: &Results) -> TestReport {
        if self.jobs.is_empty() {
            self.compute_reference_digest();
        }
        let new_capsule_names: Vec<String> =
            results.groups.iter().filter_map(|group| group.capsule.as_ref().map(file_name)).collect();
        self.retried_capsules.extend(
            self.capsules_saved_since_start
                .drain(..)
                .filter(|capsule| !new_capsule_names.contains(&capsule.result.capsule)),
        );
        let report = self.build_report(&results.summaries, &results.groups);
        self.finalize_report(report, &results.taken, self.stop_flag.load(Ordering::Relaxed))
    }

    /// Prepares a report for output. `started_seeds` has the seeds that each job has started.
    fn finalize_report(
        &self,
        mut report: TestReport,
        started_seeds: &[Option<SeedRange>],
        interrupted: bool,
    ) -> TestReport {
        if self.record_template.timed {
            let mut started_seeds = started_seeds.iter();
            report.limit_to_started_seeds(
                self.runnable_flags()
                    .map(|is_runnable| if is_runnable { *started_seeds.next()? } else { None }),
            );
        }
        // Keep the fingerprint of the system under test only in a shard's report, where `merge` needs it.
        // An unsharded report is then identical for every build.
        report.identity = report.identity.filter(|_| self.options.shard != Shard::WHOLE);
        report.interrupted = interrupted;
        report
    }

    /// Builds a report from job summaries and failure groups, which may be partial.
    fn build_report(&self, summaries: &[Summary], groups: &[FailureGroup]) -> TestReport {
        let retried_failures = self.retried_capsules.iter().map(|capsule| capsule.result.clone()).collect();
        let mut record =
            Record { groups: groups.to_vec(), earlier: retried_failures, ..self.record_template.clone() };
        let runnable_summaries = record.summaries.iter_mut().filter(|summary| summary.refused.is_none());
        runnable_summaries.zip(summaries).for_each(|(target, summary)| target.clone_from(summary));
        let mut report = TestReport::new(record);
        self.suite.iter().for_each(|suite| report.set_suite(suite.clone()));
        report.causes = self.resumed_causes.clone();
        report.causes.merge(&self.causes.counts());
        self.retried_capsules
            .iter()
            .flat_map(|capsule| &capsule.causes)
            .for_each(|cause| report.causes.add_saved(cause.clone()));
        let name_and_description = |capsule: &RetriedCapsule| {
            Some((capsule.result.capsule.clone(), capsule.retry_description.clone()?))
        };
        report.evidence = self.retried_capsules.iter().filter_map(name_and_description).collect();
        report.identity = Some(
            self.file_checksums
                .clone()
                .with_behaviour_digest(self.reference_runs_digest.get().copied().flatten()),
        );
        report
    }

    /// Yields, for each scenario, whether the system under test can run it.
    fn runnable_flags(&self) -> impl Iterator<Item = bool> {
        self.record_template.summaries.iter().map(|summary| summary.refused.is_none())
    }

    fn compute_reference_digest(&self) {
        self.reference_runs_digest
            .get_or_init(|| identity::reference_runs_digest(self.jobs, self.options, self.stop_flag));
    }
}

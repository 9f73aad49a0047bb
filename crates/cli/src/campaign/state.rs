//! Collects the results of a campaign's parts, and builds its reports. It also tracks the fingerprint
//! of the system under test, the retried saved failures and the checkpoint.

use crate::args::{FuzzArgs, GlobalArgs};
use crate::campaign::retry::regressions::RegressionResults;
use crate::campaign::retry::saved_failures::{RetriedCapsule, retry_saved_failures};
use crate::campaign::{checkpoint, identity};
use crate::error::CliError;
use crate::files::paths::file_name;
use crate::input::batches::PreparedScenario;
use crate::output::capsule_store::{CapsuleStore, ProtectedCapsule};
use crate::output::eprint;
use crate::output::report_folder::ReportFolder;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::fuzz::{CauseCounts, FuzzOptions, Job, ResumeState};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::Summary;
use whitewater_campaign::{Advice, Resumption};
use whitewater_check::exemptions::Exemptions;
use whitewater_components::{ComponentKind, ComponentResults};
use whitewater_report::failure_groups::HungRun;
use whitewater_report::format::pluralize;
use whitewater_report::identity::Identity;
use whitewater_report::record::{Record, Shards};
use whitewater_report::test_report::{Suite, TestReport};
use whitewater_report::totals::sum_totals;

/// The final results of the cluster.
#[derive(Default)]
pub(super) struct ClusterEnd {
    pub(super) summaries: Vec<Summary>,
    pub(super) groups: Vec<FailureGroup>,
    /// The seeds that each job has started.
    pub(super) started_seeds: Vec<Option<SeedRange>>,
    pub(super) causes: CauseCounts,
    pub(super) hung: Vec<HungRun>,
    pub(super) capsule_seeds: BTreeMap<String, u64>,
    pub(super) advice: Advice,
}

/// The state of a campaign.
pub(crate) struct CampaignState<'a> {
    /// One job for each scenario that the system can run.
    jobs: &'a [Job],
    options: FuzzOptions,
    /// Whether the report is meant for `merge`, even if it is the only shard.
    is_shard: bool,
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
    program: &'a str,
    pub(super) suite: Option<Suite>,
    pub(super) untested_parts: Vec<(String, String)>,
    /// The known failures of the components.
    pub(super) exemptions: Exemptions,
    pub(super) regressions: Option<RegressionResults>,
    /// The results of each component, with the causes of the failures that this process found.
    pub(super) components: Vec<(ComponentResults, CauseCounts)>,
    /// The same for the cluster, as of the last time that none of its threads was running.
    pub(super) cluster: (Resumption, CauseCounts),
    pub(super) cluster_end: Option<ClusterEnd>,
    /// The failure causes loaded from the checkpoint.
    resumed_causes: CauseCounts,
}

impl<'a> CampaignState<'a> {
    /// Creates the state of a campaign that has not started.
    pub(crate) fn new(
        scenario_rows: &[PreparedScenario<'_>],
        jobs: &'a [Job],
        options: FuzzOptions,
        args: &FuzzArgs,
        global_args: &GlobalArgs,
        program: &'a str,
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
            timed: args.limit.is_some(),
        };
        let file_checksums = identity::from_files(&record_template.subjects, global_args);
        let (reference_runs_digest, retried_capsules, capsules_saved_since_start) = Default::default();
        Self {
            jobs,
            options,
            is_shard: args.shard.is_some(),
            stop_flag,
            record_template,
            file_checksums,
            reference_runs_digest,
            retried_capsules,
            capsules_saved_since_start,
            checkpoint_folder: None,
            has_checkpoint: false,
            suite: None,
            program,
            untested_parts: Vec::new(),
            exemptions: args.runs.changes.exemptions.effective_exemptions(),
            regressions: None,
            components: Vec::new(),
            cluster: Default::default(),
            cluster_end: None,
            resumed_causes: CauseCounts::default(),
        }
    }

    pub(super) fn component(&mut self, kind: ComponentKind) -> &mut (ComponentResults, CauseCounts) {
        self.components
            .iter_mut()
            .find(|(results, _)| results.kind() == kind)
            .expect("every part is registered")
    }

    /// The number of runs that a checkpoint would contain.
    pub(super) fn finished_runs(&self) -> u64 {
        let component_runs = self.components.iter().map(|(results, _)| results.total_runs().finished());
        component_runs.fold(sum_totals(&self.cluster.0.finished.summaries).runs, u64::saturating_add)
    }

    /// Turns on checkpoints, and retries the cluster's saved failures.
    pub(super) fn prepare_to_run(&mut self, folder: &ReportFolder, resume: bool) -> Result<(), CliError> {
        self.checkpoint_folder = Some(folder.clone());
        if self.options.shard != Shard::WHOLE {
            self.compute_reference_digest();
        }
        // `whitewater test` runs regression tests instead, so it retries saved failures only to verify a
        // checkpoint.
        if (self.suite.is_none() || resume) && !self.record_template.subjects.is_empty() {
            self.retried_capsules = retry_saved_failures(folder, self.jobs, self.options, self.stop_flag)?;
        }
        Ok(())
    }

    /// Protects the files of the retried failures from being overwritten.
    pub(super) fn protect_capsules(&self, store: &mut CapsuleStore) {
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
    }

    /// Reads the checkpoint. An error says why it does not belong to this campaign.
    pub(super) fn load_checkpoint(&self, folder: &ReportFolder) -> Result<TestReport, String> {
        self.compute_reference_digest();
        checkpoint::load(folder, &self.build_report(&[], &[]), &self.retried_capsules, self.program)
    }

    /// Takes the results of a verified checkpoint. Otherwise says why there are none, and returns false.
    pub(super) fn resume(&mut self, folder: &ReportFolder, checkpoint: Result<TestReport, String>) -> bool {
        // If the user interrupted the retries that verify the checkpoint, keep the checkpoint.
        if self.stop_flag.load(Ordering::Relaxed) {
            eprint(
                "note: interrupted before the checkpoint was read; it is unchanged, and its runs are not counted below",
            );
            self.checkpoint_folder = None;
            return false;
        }
        let mut checkpoint_report = match checkpoint {
            Ok(report) => report,
            Err(reason) => {
                let file = folder.checkpoint_file();
                eprint(format_args!(
                    "note: starting from the first seed, not from {}: {reason}",
                    file.display()
                ));
                self.write_checkpoint(false);
                return false;
            }
        };
        // Shrinking may have replaced a capsule after the checkpoint was written.
        checkpoint_report.map_component_capsules(|path| Path::new(path).exists().then(|| path.to_owned()));
        for results in checkpoint_report.components() {
            let resumed_runs = Some(results.total_runs().finished()).filter(|runs| *runs > 0);
            self.component(results.kind()).0 = ComponentResults { resumed_runs, ..results.clone() };
        }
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
        self.cluster.0 = Resumption { finished, unfinished_runs };
        true
    }

    /// Writes the checkpoint of an interrupted campaign, and says how to resume it.
    pub(crate) fn write_last_checkpoint(&mut self) {
        let runs = self.finished_runs();
        // A campaign that achieved nothing must not replace an earlier checkpoint.
        if runs == 0 {
            return;
        }
        self.write_checkpoint(false);
        if self.checkpoint_folder.is_some() {
            eprint(format_args!(
                "note: saved a checkpoint after {}; to continue, repeat the command with --resume",
                pluralize(runs, "run")
            ));
        }
    }

    /// Writes a checkpoint. If the campaign has finished and has no checkpoint yet, writes nothing.
    pub(crate) fn write_checkpoint(&mut self, is_finished: bool) {
        let Some(folder) = self.checkpoint_folder.as_ref().filter(|_| self.has_checkpoint || !is_finished)
        else {
            return;
        };
        // A checkpoint without the digest could not be resumed, so these few runs ignore the first Ctrl-C.
        self.reference_runs_digest.get_or_init(|| {
            identity::reference_runs_digest(self.jobs, self.options, &AtomicBool::new(false))
        });
        let (progress, _) = &self.cluster;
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

    /// Builds the final report.
    pub(crate) fn finish(mut self) -> TestReport {
        // With `--fail-fast`, the cluster may not have started.
        let results = self.cluster_end.take().unwrap_or_default();
        self.cluster.1 = results.causes;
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
        let mut report = self.build_report(&results.summaries, &results.groups);
        (report.record.hung, report.capsule_seeds) = (results.hung, results.capsule_seeds);
        report.advice = results.advice;
        self.regressions.take().into_iter().for_each(|regressions| regressions.add_to_report(&mut report));
        self.finalize_report(report, &results.started_seeds, self.stop_flag.load(Ordering::Relaxed))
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
        report.identity = report.identity.filter(|_| self.is_shard);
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
        report.causes.merge(&self.cluster.1);
        for (results, causes) in &self.components {
            report.add_component(results.clone(), self.program);
            report.causes.merge(causes);
            report.exemptions = self.exemptions.clone();
        }
        self.untested_parts.iter().for_each(|(what, remedy)| report.add_untested_part(what, remedy));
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

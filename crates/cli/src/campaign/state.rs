//! What a campaign knows besides its runs: its identity, its saved failures and its checkpoint. Builds its reports.

use crate::args::Common;
use crate::campaign::checkpoint;
use crate::campaign::identity;
use crate::campaign::retry::saved_failures::{Retried, retry};
use crate::error::Error;
use crate::input::batches::Row;
use crate::output::capsule_store::{CapsuleStore, Protected, file_name};
use crate::output::report_folder::Folder;
use crate::output::say;
use std::cell::OnceCell;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::fuzz::{Begun, CauseCounts, CauseLog, How, Job, Results};
use whitewater_campaign::group::Group;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::Summary;
use whitewater_report::identity::Identity;
use whitewater_report::record::{Record, Shards};
use whitewater_report::result::{Suite, TestReport};

/// A campaign without its runs.
pub(crate) struct CampaignState<'a> {
    /// One for each scenario that the system can run.
    jobs: &'a [Job],
    how: How,
    stop: &'a AtomicBool,
    blank: Record,
    files: Identity,
    /// Measured on first use, because a short campaign on one machine does not need it.
    behaviour: OnceCell<Option<u64>>,
    /// The failures that were saved before the campaign first started.
    saved: Vec<Retried>,
    /// The failures that were saved after that. Most are those of the resumed campaign itself.
    saved_since: Vec<Retried>,
    /// Where checkpoints are written, while that works.
    folder: Option<Folder>,
    has_checkpoint: bool,
    pub(crate) suite: Option<Suite>,
    /// The causes of the failures in this process, known or not.
    pub(crate) causes: CauseLog,
    /// Those in the checkpoint that was resumed.
    resumed_causes: CauseCounts,
}

impl<'a> CampaignState<'a> {
    /// A campaign that has not run anything.
    pub(crate) fn new(
        rows: &[Row<'_>],
        jobs: &'a [Job],
        how: How,
        timed: bool,
        common: &Common,
        stop: &'a AtomicBool,
    ) -> Self {
        let summary =
            |row: &Row<'_>| row.batch.as_ref().map_or_else(|why| row.refused(why), Summary::of_batch);
        let blank = Record {
            subjects: rows.iter().map(|row| row.subject.clone()).collect(),
            summaries: rows.iter().map(summary).collect(),
            groups: Vec::new(),
            earlier: Vec::new(),
            hung: Vec::new(),
            shards: Shards::one(how.shard),
            named: how.named,
            timed,
        };
        let files = identity::of_files(&blank.subjects, common);
        let (behaviour, saved, saved_since) = Default::default();
        Self {
            jobs,
            how,
            stop,
            blank,
            files,
            behaviour,
            saved,
            saved_since,
            folder: None,
            has_checkpoint: false,
            suite: None,
            causes: CauseLog::default(),
            resumed_causes: CauseCounts::default(),
        }
    }

    /// Retries the saved failures and protects their capsules. With `resume`, returns the runs that are done already.
    pub(crate) fn prepare(
        &mut self,
        store: &mut CapsuleStore,
        resume: bool,
        program: &str,
    ) -> Result<Option<Begun>, Error> {
        self.folder = Some(store.folder.clone());
        if self.how.shard != Shard::WHOLE {
            self.measure_behaviour();
        }
        // A suite has its regressions instead, and needs these only to verify a checkpoint.
        if self.suite.is_none() || resume {
            self.saved = retry(&store.folder, self.jobs, self.how, self.stop)?;
        }
        let begun = if resume { self.resume(&store.folder, program) } else { None };
        for (saved, is_provisional) in [(&self.saved, false), (&self.saved_since, true)] {
            let protect = |one: &Retried| {
                Some((one.result.capsule.clone(), Protected { is_provisional, ..one.protected.clone()? }))
            };
            store.protected.extend(saved.iter().filter_map(protect));
        }
        Ok(begun)
    }

    fn resume(&mut self, folder: &Folder, program: &str) -> Option<Begun> {
        self.measure_behaviour();
        // A signal during the verification must not cost the checkpoint.
        if self.stop.load(Ordering::Relaxed) {
            return None;
        }
        let Some(done) = checkpoint::load(folder, &self.so_far(&[], &[]), &self.saved, program) else {
            self.checkpoint(&[], &[], false);
            return None;
        };
        self.has_checkpoint = true;
        self.resumed_causes = done.causes;
        let done = done.record;
        let was_saved = |one: &Retried| done.earlier.iter().any(|known| known.capsule == one.result.capsule);
        (self.saved, self.saved_since) = std::mem::take(&mut self.saved).into_iter().partition(was_saved);
        let summaries = done
            .summaries
            .into_iter()
            .zip(self.runnable())
            .filter_map(|(summary, runs)| runs.then_some(summary));
        Some(Begun { summaries: summaries.collect(), groups: done.groups })
    }

    /// Writes a checkpoint. A campaign that finishes before its first one gets none.
    pub(crate) fn checkpoint(&mut self, summaries: &[Summary], groups: &[Group], is_finished: bool) {
        let Some(folder) = self.folder.as_ref().filter(|_| self.has_checkpoint || !is_finished) else {
            return;
        };
        self.measure_behaviour();
        let mut report = self.so_far(summaries, groups);
        report.interrupted = !is_finished;
        self.has_checkpoint = true;
        if let Err(error) = checkpoint::save(folder, &report) {
            say(format_args!("warning: cannot write the checkpoint for --resume: {error}"));
            self.folder = None;
        }
    }

    /// The report that replaces the previous one while the campaign runs.
    pub(crate) fn started(&self) -> TestReport {
        self.published(self.so_far(&[], &[]), &[], true)
    }

    /// The report on these results.
    pub(crate) fn finish(mut self, results: &Results) -> TestReport {
        if self.jobs.is_empty() {
            self.measure_behaviour();
        }
        let found: Vec<String> =
            results.groups.iter().filter_map(|group| group.capsule.as_ref().map(file_name)).collect();
        self.saved.extend(self.saved_since.drain(..).filter(|one| !found.contains(&one.result.capsule)));
        let report = self.so_far(&results.summaries, &results.groups);
        self.published(report, &results.taken, self.stop.load(Ordering::Relaxed))
    }

    /// `taken` has the seeds that each job has started.
    fn published(
        &self,
        mut report: TestReport,
        taken: &[Option<SeedRange>],
        interrupted: bool,
    ) -> TestReport {
        if self.blank.timed {
            let mut taken = taken.iter();
            report.limit_to(self.runnable().map(|runs| if runs { *taken.next()? } else { None }));
        }
        // The report of a whole campaign does not depend on the build.
        report.identity = report.identity.filter(|_| self.how.shard != Shard::WHOLE);
        report.interrupted = interrupted;
        report
    }

    /// The campaign with these results of its jobs.
    fn so_far(&self, summaries: &[Summary], groups: &[Group]) -> TestReport {
        let earlier = self.saved.iter().map(|one| one.result.clone()).collect();
        let mut record = Record { groups: groups.to_vec(), earlier, ..self.blank.clone() };
        let runnable = record.summaries.iter_mut().filter(|summary| summary.refused.is_none());
        runnable.zip(summaries).for_each(|(blank, summary)| blank.clone_from(summary));
        let mut report = TestReport::new(record);
        self.suite.iter().for_each(|suite| report.set_suite(suite.clone()));
        report.causes = self.resumed_causes.clone();
        report.causes.merge(&self.causes.counts());
        self.saved
            .iter()
            .flat_map(|one| &one.causes)
            .for_each(|cause| report.causes.add_saved(cause.clone()));
        let evidence = |one: &Retried| Some((one.result.capsule.clone(), one.evidence.clone()?));
        report.evidence = self.saved.iter().filter_map(evidence).collect();
        report.identity = Some(self.files.clone().with_behaviour(self.behaviour.get().copied().flatten()));
        report
    }

    /// For each scenario, whether it has a job.
    fn runnable(&self) -> impl Iterator<Item = bool> {
        self.blank.summaries.iter().map(|summary| summary.refused.is_none())
    }

    fn measure_behaviour(&self) {
        self.behaviour.get_or_init(|| identity::behaviour(self.jobs, self.how, self.stop));
    }
}

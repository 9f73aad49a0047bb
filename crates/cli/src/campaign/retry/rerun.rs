//! Runs a few seeds outside a campaign. Detects hung runs as a campaign does, but writes no file.

use crate::campaign::watchdog::supervise;
use crate::output::progress::{CampaignProgress, ProgressKind};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};
use whitewater_campaign::fuzz::{CauseCounts, Fuzz, FuzzListener, FuzzOptions, Job};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::Summary;
use whitewater_check::property::Property;
use whitewater_sim::run::Settings;

/// The result of rerunning all seeds of one job.
pub(crate) struct RerunResult {
    pub(crate) summary: Summary,
    pub(crate) has_hung_run: bool,
    /// The lowest seed whose run hung.
    pub(crate) hung_seed: Option<u64>,
    /// The text of the capsule (replayable file) of a failed run, if any. A safety violation is
    /// preferred to a liveness failure or an unmet expectation.
    pub(crate) capsule_text: Option<String>,
}

/// Keeps capsules (saved failing runs) in memory. A capsule's position in the list serves as its
/// path.
#[derive(Default)]
struct InMemoryCapsules(Mutex<Vec<String>>);

impl FuzzListener for InMemoryCapsules {
    fn capsule(&self, _: &str, text: &str) -> std::io::Result<String> {
        let mut capsule_texts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        capsule_texts.push(text.to_owned());
        Ok((capsule_texts.len() - 1).to_string())
    }

    fn begins(&self, _: usize, _: &Job, _: u64) {}

    fn failed(&self, _: &FailureGroup) {}
}

/// Runs all seeds of each job. Every job must have a distinct `file`, which identifies its
/// failures.
pub(crate) fn rerun(jobs: &[Job], options: FuzzOptions, stop_flag: &AtomicBool) -> Vec<RerunResult> {
    rerun_with_causes(jobs, options, stop_flag, ProgressKind::Silent).0
}

/// Like [`rerun`], but also returns how often each failure cause occurred.
pub(crate) fn rerun_with_causes(
    jobs: &[Job],
    options: FuzzOptions,
    stop_flag: &AtomicBool,
    progress: ProgressKind,
) -> (Vec<RerunResult>, CauseCounts) {
    if jobs.is_empty() {
        return Default::default();
    }
    let options = FuzzOptions {
        shard: Shard::WHOLE,
        settings: Settings { stop_early: false, ..options.settings },
        ..options
    };
    let capsule_store = Arc::new(InMemoryCapsules::default());
    let campaign = Fuzz::start(jobs.to_vec(), options, capsule_store.clone());
    let causes = campaign.causes();
    let (results, hung_workers) =
        supervise(campaign, stop_flag, None, CampaignProgress::for_reruns(progress), &mut ());
    let capsule_texts = capsule_store.0.lock().unwrap_or_else(PoisonError::into_inner);
    let find_capsule_text = |job: &Job| {
        let groups = results.groups.iter().filter(|group| group.scenario == job.file);
        let group = groups
            .min_by_key(|group| (group.property == Property::Progress, group.is_unmet_expectation()))?;
        capsule_texts.get(group.capsule.as_ref()?.parse::<usize>().ok()?).cloned()
    };
    let build_result = |(job_index, summary)| RerunResult {
        summary,
        has_hung_run: hung_workers.iter().any(|worker| worker.job == job_index),
        hung_seed: hung_workers
            .iter()
            .filter(|worker| worker.job == job_index)
            .map(|worker| worker.seed)
            .min(),
        capsule_text: find_capsule_text(&jobs[job_index]),
    };
    (results.summaries.into_iter().enumerate().map(build_result).collect(), causes.counts())
}

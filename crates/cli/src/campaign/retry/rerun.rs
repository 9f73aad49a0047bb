//! Runs a few seeds outside a campaign, under the same watchdog, without writing any file.

use crate::campaign::watchdog::supervise;
use crate::output::progress::CampaignProgress;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};
use whitewater_campaign::fuzz::{CauseCounts, Fuzz, FuzzListener, FuzzOptions, Job};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::Summary;
use whitewater_check::property::Property;
use whitewater_sim::run::Settings;

/// The result of one job.
pub(crate) struct RerunResult {
    pub(crate) summary: Summary,
    /// Whether a run hung.
    pub(crate) hung: bool,
    /// The seed of a run that hung.
    pub(crate) hung_seed: Option<u64>,
    /// The text of a capsule, if a run failed. A violation takes precedence.
    pub(crate) capsule: Option<String>,
}

/// Stores capsules in memory, using each capsule's index as its path.
#[derive(Default)]
struct InMemoryRecords(Mutex<Vec<String>>);

impl FuzzListener for InMemoryRecords {
    fn capsule(&self, _: &str, text: &str) -> std::io::Result<String> {
        let mut texts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        texts.push(text.to_owned());
        Ok((texts.len() - 1).to_string())
    }

    fn begins(&self, _: usize, _: &Job, _: u64) {}

    fn failed(&self, _: &FailureGroup) {}
}

/// Runs all seeds of these jobs, whose `file`s must differ.
pub(crate) fn rerun(jobs: &[Job], options: FuzzOptions, stop: &AtomicBool) -> Vec<RerunResult> {
    rerun_with_causes(jobs, options, stop).0
}

/// Like [`rerun`], with the counts of the causes of all failures.
pub(crate) fn rerun_with_causes(
    jobs: &[Job],
    options: FuzzOptions,
    stop: &AtomicBool,
) -> (Vec<RerunResult>, CauseCounts) {
    if jobs.is_empty() {
        return Default::default();
    }
    let options = FuzzOptions {
        shard: Shard::WHOLE,
        settings: Settings { stop_early: false, ..options.settings },
        ..options
    };
    let records = Arc::new(InMemoryRecords::default());
    let campaign = Fuzz::start(jobs.to_vec(), options, records.clone());
    let causes = campaign.causes();
    let (results, hung) = supervise(campaign, stop, None, CampaignProgress::silent(), &mut ());
    let texts = records.0.lock().unwrap_or_else(PoisonError::into_inner);
    let capsule = |job: &Job| {
        let groups = results.groups.iter().filter(|group| group.scenario == job.file);
        let group = groups
            .min_by_key(|group| (group.property == Property::Progress, group.is_unmet_expectation()))?;
        texts.get(group.capsule.as_ref()?.parse::<usize>().ok()?).cloned()
    };
    let rerun = |(index, summary)| RerunResult {
        summary,
        hung: hung.iter().any(|worker| worker.job == index),
        hung_seed: hung.iter().filter(|worker| worker.job == index).map(|worker| worker.seed).min(),
        capsule: capsule(&jobs[index]),
    };
    (results.summaries.into_iter().enumerate().map(rerun).collect(), causes.counts())
}

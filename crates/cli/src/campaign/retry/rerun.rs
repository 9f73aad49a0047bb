//! Runs a few seeds beside a campaign, under the same watchdog, without writing any file.

use crate::campaign::watchdog::hunt;
use crate::output::progress::Pace;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};
use whitewater_campaign::fuzz::{CauseCounts, Fuzz, How, Job, Records};
use whitewater_campaign::group::Group;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::Summary;
use whitewater_check::property::Property;
use whitewater_sim::run::Settings;

/// The result of one job.
pub(crate) struct Rerun {
    pub(crate) summary: Summary,
    /// Whether a step did not return.
    pub(crate) hung: bool,
    /// The seed of a run that hung.
    pub(crate) hung_seed: Option<u64>,
    /// The text of a capsule, if a run failed. A violation takes precedence.
    pub(crate) capsule: Option<String>,
}

/// Keeps capsules in memory. The place of a capsule is its index.
#[derive(Default)]
struct InMemory(Mutex<Vec<String>>);

impl Records for InMemory {
    fn capsule(&self, _: &str, text: &str) -> std::io::Result<String> {
        let mut texts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        texts.push(text.to_owned());
        Ok((texts.len() - 1).to_string())
    }

    fn begins(&self, _: usize, _: &Job, _: u64) {}

    fn failed(&self, _: &Group) {}
}

/// Runs all seeds of these jobs, whose `file`s must differ.
pub(crate) fn rerun(jobs: &[Job], how: How, stop: &AtomicBool) -> Vec<Rerun> {
    rerun_with_causes(jobs, how, stop).0
}

/// Like [`rerun`], with the counts of the causes of all failures.
pub(crate) fn rerun_with_causes(jobs: &[Job], how: How, stop: &AtomicBool) -> (Vec<Rerun>, CauseCounts) {
    if jobs.is_empty() {
        return Default::default();
    }
    let how = How { shard: Shard::WHOLE, settings: Settings { stop_early: false, ..how.settings }, ..how };
    let memory = Arc::new(InMemory::default());
    let campaign = Fuzz::start(jobs.to_vec(), how, memory.clone());
    let causes = campaign.causes();
    let (results, hung) = hunt(campaign, stop, None, Pace::silent(), &mut ());
    let texts = memory.0.lock().unwrap_or_else(PoisonError::into_inner);
    let capsule = |job: &Job| {
        let groups = results.groups.iter().filter(|group| group.scenario == job.file);
        let group = groups
            .min_by_key(|group| (group.property == Property::Progress, group.is_unmet_expectation()))?;
        texts.get(group.capsule.as_ref()?.parse::<usize>().ok()?).cloned()
    };
    let rerun = |(place, summary)| Rerun {
        summary,
        hung: hung.iter().any(|post| post.job == place),
        hung_seed: hung.iter().filter(|post| post.job == place).map(|post| post.seed).min(),
        capsule: capsule(&jobs[place]),
    };
    (results.summaries.into_iter().enumerate().map(rerun).collect(), causes.counts())
}

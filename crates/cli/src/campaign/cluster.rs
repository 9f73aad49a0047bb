//! The cluster as a part of a campaign. It has its own threads and watchdog, and shrinks and explains its failures.

use crate::campaign::files::CampaignFiles;
use crate::campaign::part::{Part, PartContext};
use crate::campaign::shrink::shrink_failure_group;
use crate::campaign::state::{CampaignState, ClusterEnd};
use crate::campaign::watchdog::{WatchdogHooks, supervise};
use crate::input::batches::PreparedScenario;
use crate::output::campaign::NdjsonStream;
use crate::output::eprint;
use crate::output::progress::CampaignProgress;
use crate::output::report_folder::relative_schema_path;
use crate::replay::capsule::{advise_on_capsules, explain_capsule};
use crate::replay::stored_report::capsule_seeds;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};
use whitewater_campaign::capsule::violation_messages;
use whitewater_campaign::fuzz::{Fuzz as Fuzzer, Job, Results, WorkerStatus};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::{Advice, Resumption};
use whitewater_report::test_report::Suite;
use whitewater_sim::verdict::EarlyEnd;
use whitewater_systems::SystemEntry;

pub(super) struct ClusterPart<'a> {
    pub(super) scenario_rows: &'a [PreparedScenario<'a>],
    pub(super) jobs: &'a [Job],
    /// The line that is printed when the runs start.
    pub(super) plan: Option<String>,
    pub(super) is_suite: bool,
    pub(super) program: &'a str,
    pub(super) systems: &'a [SystemEntry],
    pub(super) stop_flag: &'a AtomicBool,
}

impl Part for ClusterPart<'_> {
    fn has_seeds(&self) -> bool {
        !self.scenario_rows.is_empty()
    }

    fn run(
        &mut self,
        time_limit: Option<Duration>,
        context: &mut PartContext<'_>,
        stream: &mut NdjsonStream<'_>,
    ) -> bool {
        let PartContext { args, global_args, options, stop_flag, ref mut state, ref mut files } = *context;
        self.plan.iter().filter(|_| !global_args.quiet).for_each(eprint);
        let (listener, failure_receiver) = files.create_listener(self.scenario_rows);
        let campaign = state.cluster.0.clone().start(self.jobs.to_vec(), options, listener, args.fail_fast);
        let (causes, deadline) = (campaign.causes(), time_limit.map(|limit| Instant::now() + limit));
        let mut progress =
            CampaignProgress::new(campaign.progress(), campaign.work(), time_limit, global_args);
        progress.names_capsules = !self.is_suite;
        progress.suggests_fail_fast = !args.fail_fast;
        let mut observer = ClusterObserver { failure_receiver, stream, state, rows: self.scenario_rows };
        let (mut results, mut hung_workers) =
            supervise(campaign, stop_flag, deadline, progress, &mut observer);
        // The cluster is the last part, and a kill during shrinking must not cost the runs.
        if hung_workers.is_empty() && !stop_flag.load(Ordering::Relaxed) {
            state.write_checkpoint(true);
        }
        if args.fail_fast {
            hung_workers =
                first_hung_worker(hung_workers, &results, self.jobs, options.shard).into_iter().collect();
        }
        self.shrink_and_explain(&mut results, files, options.threads, !args.no_shrink);
        let has_failed = results.has_failed_run();
        state.cluster_end = Some(ClusterEnd {
            advice: self.advice(&results.groups),
            capsule_seeds: capsule_seeds(&results.groups),
            hung: hung_workers
                .iter()
                .map(|worker| files.save_hung_run(&self.jobs[worker.job], worker))
                .collect(),
            causes: causes.counts(),
            summaries: results.summaries,
            groups: results.groups,
            started_seeds: results.taken,
        });
        has_failed
    }
}

impl ClusterPart<'_> {
    /// Shrinks and explains the failures. In the scenario suite of `whitewater test`, one bug can fail
    /// dozens of scenarios, so only the most severe failure is shrunk, and one failure per property is
    /// explained.
    fn shrink_and_explain(
        &self,
        results: &mut Results,
        files: &mut CampaignFiles,
        threads: usize,
        shrinks: bool,
    ) {
        let Self { program, systems, stop_flag, .. } = *self;
        let groups = &mut results.groups;
        let representative_group_indexes = Suite::example_indexes(groups);
        let most_severe_index = representative_group_indexes.first().copied();
        let (groups_to_shrink, groups_to_explain) = match self.is_suite {
            true if most_severe_index.is_none() => {
                let example =
                    groups.iter().position(is_storm).or_else(|| groups.iter().position(is_of_suite));
                (Vec::new(), Vec::from_iter(example))
            }
            true => (Vec::from_iter(most_severe_index), representative_group_indexes),
            false => ((0..groups.len()).collect(), (0..groups.len()).collect()),
        };
        let mut error = results.trouble.take();
        // Shrink the most severe failure first, in case the user interrupts the shrinking.
        let shrink_order = most_severe_index
            .into_iter()
            .chain(groups_to_shrink.into_iter().filter(|index| Some(*index) != most_severe_index));
        for (position, index) in shrink_order.enumerate().filter(|_| shrinks) {
            let shrink_error =
                shrink_failure_group(&mut groups[index], position == 0, program, systems, threads, stop_flag)
                    .err();
            error = error.or(shrink_error.map(|shrink_error| shrink_error.to_string()));
        }
        files.ok_or_record_error(error.map_or(Ok(()), |error| Err(std::io::Error::other(error))));
        files.write(|store| groups.iter_mut().try_for_each(|group| store.keep_smaller_capsule(group)));
        groups_to_explain.into_iter().for_each(|index| self.explain_failure_group(&mut groups[index]));
    }

    /// Examines the failures that were explained.
    fn advice(&self, groups: &[FailureGroup]) -> Advice {
        let explained_groups = groups.iter().filter(|group| {
            !group.explanation.lines.is_empty() && !is_storm(group) && !group.is_unmet_expectation()
        });
        let capsules = explained_groups.filter_map(|group| group.capsule.as_ref().map(Path::new));
        advise_on_capsules(capsules, self.program, self.systems).unwrap_or_default()
    }

    fn explain_failure_group(&self, group: &mut FailureGroup) {
        let is_storm = is_storm(group);
        let should_explain = (is_storm || is_of_suite(group) || !group.is_unmet_expectation())
            && !self.stop_flag.load(Ordering::Relaxed);
        let capsule = group.capsule.as_ref().filter(|_| should_explain);
        let explained_run =
            capsule.and_then(|capsule| explain_capsule(capsule.as_ref(), self.program, self.systems));
        let Some((verdict, explanation)) = explained_run else { return };
        // The violation details in the report must come from the run that was explained.
        if !is_storm && !group.is_unmet_expectation() {
            group.facts = verdict.failure_of(group.property).map_or_else(Vec::new, violation_messages);
        }
        group.explanation = explanation;
    }
}

/// A message storm is saved as an unmet expectation, but a node is at fault.
fn is_storm(group: &FailureGroup) -> bool {
    group.unmet.iter().any(|result| result.early_end() == Some(EarlyEnd::MessageStorm))
}

/// The user has not written the suite's expectations, so only the steps show why one is not met.
fn is_of_suite(group: &FailureGroup) -> bool {
    group.scenario.starts_with("suite/")
}

/// Returns the hung worker whose run comes first in schedule order, where a single-threaded
/// `--fail-fast` campaign would have stopped. Returns `None` if a failure was recorded, because
/// all runs scheduled before that failure have then finished.
fn first_hung_worker(
    hung_workers: Vec<WorkerStatus>,
    results: &Results,
    jobs: &[Job],
    shard: Shard,
) -> Option<WorkerStatus> {
    let schedule_order = |worker: &WorkerStatus| {
        let job = &jobs[worker.job];
        let cost =
            job.seeds.up_to(worker.seed).map(|seeds| shard.count(seeds) * u128::from(job.cost_per_run()));
        (cost, worker.job)
    };
    hung_workers.into_iter().min_by_key(schedule_order).filter(|_| !results.has_failed_run())
}

/// Builds a fuzzing job for each scenario that the system under test supports.
pub(crate) fn build_jobs(scenario_rows: &[PreparedScenario<'_>], report_dir: &Path) -> Vec<Job> {
    let failures_dir = report_dir.join("failures");
    let build_job = |row: &PreparedScenario<'_>| {
        let batch = row.batch.as_ref().ok()?;
        let subject = &row.scenario_info;
        let schema = subject.scenario.schema();
        Some(Job {
            scenario: subject.scenario.clone(),
            file: subject.id(),
            seeds: batch.seeds,
            overrides: batch.overrides.clone(),
            runner: batch.runner,
            schema: schema
                .and_then(|schema| relative_schema_path(&failures_dir, subject.file.as_ref(), schema)),
            estimated_steps: None,
        })
    };
    scenario_rows.iter().filter_map(build_job).collect()
}

/// Streams failures and writes checkpoints while the campaign runs.
struct ClusterObserver<'a, 's, 'c> {
    failure_receiver: Receiver<FailureGroup>,
    stream: &'a mut NdjsonStream<'s>,
    state: &'a mut CampaignState<'c>,
    rows: &'a [PreparedScenario<'a>],
}

impl WatchdogHooks for ClusterObserver<'_, '_, '_> {
    fn on_tick(&mut self, progress: &mut CampaignProgress) {
        for failure in self.failure_receiver.try_iter() {
            self.stream.report_failure(&failure);
            let subject =
                self.rows.iter().map(|row| &row.scenario_info).find(|row| row.id() == failure.scenario);
            progress.record_failure(&failure, subject.map(|subject| subject.rerun_command(failure.seed, "")));
        }
    }

    fn on_end(&mut self, campaign: &Fuzzer) {
        self.state.cluster = (Resumption::of(campaign), campaign.causes().counts());
    }

    fn on_checkpoint(&mut self, campaign: &Fuzzer) {
        self.on_end(campaign);
        self.state.write_checkpoint(false);
    }
}

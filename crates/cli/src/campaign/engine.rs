//! Runs a campaign for `fuzz` and `test`: progress, checkpoints, shrinking, reports and the exit code.

use crate::args::choices::StopCondition;
use crate::args::{FuzzArgs, GlobalArgs};
use crate::campaign::files::CampaignFiles;
use crate::campaign::retry::attempts::default_plan;
use crate::campaign::shrink::shrink_failure_group;
use crate::campaign::state::CampaignState;
use crate::campaign::watchdog::{WatchdogHooks, supervise};
use crate::error::CliError;
use crate::exit::Exit;
use crate::files::read_generated_file;
use crate::input::batches::PreparedScenario;
use crate::output::campaign::{CampaignOutput, NdjsonStream, report_environment};
use crate::output::progress::CampaignProgress;
use crate::output::report_folder::relative_schema_path;
use crate::output::{Output, eprint, print_error};
use crate::replay::capsule::explain_capsule;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Receiver;
use std::time::Instant;
use whitewater_campaign::capsule::violation_messages;
use whitewater_campaign::fuzz::{Fuzz as Fuzzer, FuzzOptions, Job, Results, WorkerStatus};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::internal::Resumption;
use whitewater_campaign::shard::Shard;
use whitewater_report::format::pluralize;
use whitewater_report::test_report::{Suite, TestReport};
use whitewater_report::totals::sum_totals;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::TraceRetention;
use whitewater_systems::SystemEntry;

/// The max number of events that one run of a campaign may simulate. It stops runaway runs, and
/// is many times what the longest scenario needs.
const MAX_EVENTS_PER_RUN: u64 = 50_000_000;

/// Callbacks that a command runs before and after its campaign.
pub(crate) trait CampaignHooks {
    /// Called before the campaign's runs, after the previous report has been invalidated. Returns true
    /// if the hook itself found a failure.
    fn before_campaign(&mut self, _options: FuzzOptions) -> bool;

    /// Called with the final report, before it is written.
    fn after_campaign(&mut self, _report: &mut TestReport) -> Result<(), CliError> {
        Ok(())
    }
}

/// Lets a closure serve as the `before_campaign` hook. Such a hook never reports a failure.
impl<F: FnMut(FuzzOptions)> CampaignHooks for F {
    fn before_campaign(&mut self, options: FuzzOptions) -> bool {
        self(options);
        false
    }
}

/// A campaign that is ready to run.
pub(crate) struct Campaign<'a> {
    pub(crate) args: &'a FuzzArgs,
    /// The scenarios, each with its seeds.
    pub(crate) scenario_rows: &'a [PreparedScenario<'a>],
    pub(crate) suite: Option<Suite>,
    pub(crate) global_args: &'a GlobalArgs,
    pub(crate) program: &'a str,
    pub(crate) systems: &'a [SystemEntry],
    pub(crate) stop_flag: &'a AtomicBool,
}

impl Campaign<'_> {
    /// Runs the campaign and prints its report. Returns an error if it cannot start.
    pub(crate) fn run(&self, hooks: &mut dyn CampaignHooks) -> Result<Exit, CliError> {
        let Self { args, scenario_rows, global_args, program, stop_flag, .. } = *self;
        let (start_time, threads, format) =
            (Instant::now(), args.runs.threads.count(), args.runs.results.format);
        let mut output = Output::open(args.runs.results.output.as_deref(), global_args.color)?;
        let (options, jobs) =
            (fuzz_options(args, threads), build_jobs(scenario_rows, &args.folder.report_dir));
        let mut files = CampaignFiles::open(args, threads);
        let mut state =
            CampaignState::new(scenario_rows, &jobs, options, args.limit.is_some(), global_args, stop_flag);
        state.suite.clone_from(&self.suite);
        // If this process is killed, the previous report must not be mistaken for this campaign's.
        files.write(|store| {
            store.folder.write_report(&state.initial_report(), &report_environment(threads, start_time))
        });
        let should_skip_runs = hooks.before_campaign(options) && args.fail_fast;
        let store = files.store.as_mut().filter(|_| !should_skip_runs && !scenario_rows.is_empty());
        let resume_state =
            store.map_or(Ok(None), |store| state.prepare_to_run(store, args.resume, program))?;
        if let (Some(resume_state), false) = (&resume_state, global_args.quiet) {
            eprint(format_args!(
                "resuming after {}",
                pluralize(sum_totals(&resume_state.finished.summaries).runs, "run")
            ));
        }
        let ndjson_stream = NdjsonStream::begin(
            scenario_rows.iter().map(|row| &row.scenario_info).collect(),
            format,
            &mut output,
        );
        let (listener, failure_receiver) = files.create_listener(scenario_rows);
        let pending_jobs = if should_skip_runs { Vec::new() } else { jobs.clone() };
        let campaign =
            resume_state.unwrap_or_default().start(pending_jobs, options, listener, args.fail_fast);
        state.causes = campaign.causes();
        let deadline = args.limit.map(|limit| Instant::now() + limit);
        let mut progress = CampaignProgress::new(campaign.progress(), args.limit, global_args);
        progress.names_capsules = self.suite.is_none();
        let mut observer = CampaignObserver { failure_receiver, ndjson_stream, state, final_progress: None };
        let (mut results, mut hung_workers) =
            supervise(campaign, stop_flag, deadline, progress, &mut observer);
        if args.fail_fast {
            hung_workers =
                first_hung_worker(hung_workers, &results, &jobs, options.shard).into_iter().collect();
        }
        if let Some(progress) =
            observer.final_progress.as_ref().filter(|_| !stop_flag.load(Ordering::Relaxed))
        {
            observer.state.write_checkpoint(progress, true);
        }
        self.shrink_and_explain(&mut results, &mut files, threads);
        // An interruption during shrinking must not cost the runs either.
        if let Some(progress) = observer.final_progress.filter(|_| stop_flag.load(Ordering::Relaxed)) {
            observer.state.write_last_checkpoint(&progress);
        }
        let mut report = observer.state.finish(&results);
        report.capsule_seeds = results.groups.iter().filter_map(capsule_path_and_seed).collect();
        report.failed_fast = should_skip_runs || (args.fail_fast && results.has_failed_run());
        report.suggests_known_failures = global_args.project.is_some();
        report.record.hung =
            hung_workers.iter().map(|worker| files.save_hung_run(&jobs[worker.job], worker)).collect();
        // An error in the hook must not stop the campaign's results from being printed.
        let error = hooks.after_campaign(&mut report).err().map(print_error);
        let env = report_environment(threads, start_time);
        files.write(|store| store.folder.write_report(&report, &env));
        let exit = files.error_exit_code.or(error).unwrap_or_else(|| report.status().into());
        CampaignOutput { report: &report, global_args, format, exit_code: exit, env }.print(output)?;
        Ok(exit)
    }

    /// Shrinks and explains the failures. In the scenario suite of `whitewater test`, one bug can fail
    /// dozens of scenarios, so only the most severe failure is shrunk, and one failure per property is
    /// explained.
    fn shrink_and_explain(&self, results: &mut Results, files: &mut CampaignFiles, threads: usize) {
        let Self { program, systems, stop_flag, .. } = *self;
        let groups = &mut results.groups;
        let representative_group_indexes = Suite::example_indexes(groups);
        let most_severe_index = representative_group_indexes.first().copied();
        let (groups_to_shrink, groups_to_explain) = match self.suite {
            Some(_) => (Vec::from_iter(most_severe_index), representative_group_indexes),
            None => ((0..groups.len()).collect(), (0..groups.len()).collect()),
        };
        let mut error = results.trouble.take();
        // Shrink the most severe failure first, in case the user interrupts the shrinking.
        let shrink_order = most_severe_index
            .into_iter()
            .chain(groups_to_shrink.into_iter().filter(|index| Some(*index) != most_severe_index));
        for (position, index) in shrink_order.enumerate().filter(|_| !self.args.no_shrink) {
            let shrink_error =
                shrink_failure_group(&mut groups[index], position == 0, program, systems, threads, stop_flag)
                    .err();
            error = error.or(shrink_error.map(|shrink_error| shrink_error.to_string()));
        }
        files.ok_or_record_error(error.map_or(Ok(()), |error| Err(std::io::Error::other(error))));
        files.write(|store| groups.iter_mut().try_for_each(|group| store.keep_smaller_capsule(group)));
        groups_to_explain.into_iter().for_each(|index| self.explain_failure_group(&mut groups[index]));
    }

    fn explain_failure_group(&self, group: &mut FailureGroup) {
        let should_explain = !group.is_unmet_expectation() && !self.stop_flag.load(Ordering::Relaxed);
        let capsule = group.capsule.as_ref().filter(|_| should_explain);
        let explained_run =
            capsule.and_then(|capsule| explain_capsule(capsule.as_ref(), self.program, self.systems));
        let Some((verdict, explanation)) = explained_run else { return };
        // The violation details in the report must come from the run that was explained.
        group.facts = verdict.failure_of(group.property).map_or_else(Vec::new, violation_messages);
        group.story = explanation;
    }
}

/// Returns the path of the group's capsule (saved failing run) and the seed that first hit the
/// failure. Returns `None` if the group has no explanation.
fn capsule_path_and_seed(group: &FailureGroup) -> Option<(String, u64)> {
    let path = group.capsule.clone().filter(|_| !group.story.lines.is_empty())?;
    let capsule = Scenario::parse(&path, &read_generated_file(path.as_ref()).ok()?).ok()?;
    let seed = capsule
        .recorded_failure()?
        .shrunk_from
        .as_ref()
        .map_or_else(|| default_plan(&capsule).seed, |original_run| original_run.seed);
    Some((path, seed))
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
        (jobs[worker.job].seeds.up_to(worker.seed).map(|seeds| shard.count(seeds)), worker.job)
    };
    hung_workers.into_iter().min_by_key(schedule_order).filter(|_| !results.has_failed_run())
}

fn fuzz_options(fuzz_args: &FuzzArgs, threads: usize) -> FuzzOptions {
    let stop_early = fuzz_args.runs.stop == StopCondition::Early;
    let settings = Settings {
        keep: TraceRetention::Nothing,
        stop_early,
        max_events: MAX_EVENTS_PER_RUN,
        ..Settings::default()
    };
    FuzzOptions {
        settings,
        threads,
        shard: fuzz_args.shard.unwrap_or(Shard::WHOLE),
        named: fuzz_args.keep_going,
    }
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
            file: subject.file.clone(),
            seeds: batch.seeds,
            overrides: batch.overrides.clone(),
            runner: batch.runner,
            schema: schema
                .and_then(|schema| relative_schema_path(&failures_dir, subject.file.as_ref(), schema)),
        })
    };
    scenario_rows.iter().filter_map(build_job).collect()
}

/// Streams failures and writes checkpoints while the campaign runs.
struct CampaignObserver<'a> {
    failure_receiver: Receiver<FailureGroup>,
    ndjson_stream: NdjsonStream<'a>,
    state: CampaignState<'a>,
    /// `None` while a worker is running, which a hung one does forever.
    final_progress: Option<Resumption>,
}

impl WatchdogHooks for CampaignObserver<'_> {
    fn on_tick(&mut self, progress: &mut CampaignProgress) {
        for failure in self.failure_receiver.try_iter() {
            self.ndjson_stream.report_failure(&failure);
            progress.record_failure(&failure);
        }
    }

    fn on_end(&mut self, campaign: &Fuzzer) {
        self.final_progress = Some(Resumption::of(campaign));
    }

    fn on_checkpoint(&mut self, campaign: &Fuzzer) {
        self.state.write_checkpoint(&Resumption::of(campaign), false);
    }
}

//! Runs a campaign for `fuzz` and `test`: progress, checkpoints, shrinking, reports and the exit code.

use crate::args::choices::StopAt;
use crate::args::{Fuzz, GlobalArgs};
use crate::campaign::files::CampaignFiles;
use crate::campaign::retry::attempts::default_plan;
use crate::campaign::shrink::shrink_group;
use crate::campaign::state::CampaignState;
use crate::campaign::watchdog::{WatchdogHooks, supervise};
use crate::error::Error;
use crate::exit::Exit;
use crate::files::read_generated;
use crate::input::batches::ScenarioRow;
use crate::output::campaign::{CampaignOutput, LiveOutput, run_env};
use crate::output::progress::CampaignProgress;
use crate::output::report_folder::relative_schema_path;
use crate::output::{Output, eprint, print_error};
use crate::replay::capsule::explain_capsule;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Receiver;
use std::time::Instant;
use whitewater_campaign::capsule::fact_texts;
use whitewater_campaign::fuzz::{Fuzz as Fuzzer, FuzzOptions, Job, Results, WorkerStatus};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::shard::Shard;
use whitewater_report::format::pluralize;
use whitewater_report::test_report::{Suite, TestReport};
use whitewater_report::totals::sum;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::Keep;
use whitewater_systems::SystemEntry;

/// The event limit of one run in a campaign, many times what the longest scenario needs.
const MAX_EVENTS: u64 = 50_000_000;

/// Callbacks that a command runs before and after its campaign.
pub(crate) trait Hooks {
    /// Called once the previous report is invalidated. Returns true if it found a failure.
    fn before(&mut self, _options: FuzzOptions) -> bool;

    /// Called with the final report, before it is written.
    fn after(&mut self, _report: &mut TestReport) -> Result<(), Error> {
        Ok(())
    }
}

/// A closure acts as the `before` hook.
impl<F: FnMut(FuzzOptions)> Hooks for F {
    fn before(&mut self, options: FuzzOptions) -> bool {
        self(options);
        false
    }
}

/// A campaign that is ready to run.
pub(crate) struct Campaign<'a> {
    pub(crate) args: &'a Fuzz,
    /// The scenarios, each with its seeds.
    pub(crate) rows: &'a [ScenarioRow<'a>],
    pub(crate) suite: Option<Suite>,
    pub(crate) common: &'a GlobalArgs,
    pub(crate) program: &'a str,
    pub(crate) systems: &'a [SystemEntry],
    pub(crate) stop: &'a AtomicBool,
}

impl Campaign<'_> {
    /// Runs the campaign and prints its report. Returns an error if it cannot start.
    pub(crate) fn run(&self, hooks: &mut dyn Hooks) -> Result<Exit, Error> {
        let Self { args, rows, common, program, stop, .. } = *self;
        let (started, threads, format) =
            (Instant::now(), args.runs.threads.count(), args.runs.results.format);
        let mut output = Output::open(args.runs.results.output.as_deref(), common.color)?;
        let (options, jobs) = (fuzz_options(args, threads), build_jobs(rows, &args.folder.report_dir));
        let mut files = CampaignFiles::open(args, threads);
        let mut state = CampaignState::new(rows, &jobs, options, args.limit.is_some(), common, stop);
        state.suite.clone_from(&self.suite);
        // If this process is killed, the previous report must not be mistaken for this campaign's.
        files.write(|store| store.folder.write_report(&state.initial_report(), &run_env(threads, started)));
        let skips_runs = hooks.before(options) && args.fail_fast;
        let store = files.store.as_mut().filter(|_| !skips_runs && !rows.is_empty());
        let resume_state = store.map_or(Ok(None), |store| state.prepare(store, args.resume, program))?;
        if let (Some(resume_state), false) = (&resume_state, common.quiet) {
            eprint(format_args!("resuming after {}", pluralize(sum(&resume_state.summaries).runs, "run")));
        }
        let stream = LiveOutput::begin(rows.iter().map(|row| &row.subject).collect(), format, &mut output);
        let (records, failures) = files.records(rows);
        let start = if args.fail_fast { Fuzzer::fail_fast } else { Fuzzer::resume };
        let pending = if skips_runs { Vec::new() } else { jobs.clone() };
        let campaign = start(pending, options, records, resume_state.unwrap_or_default());
        state.causes = campaign.causes();
        let deadline = args.limit.map(|limit| Instant::now() + limit);
        let progress = CampaignProgress::new(campaign.progress(), args.limit, common);
        let mut observer = CampaignObserver { failures, stream, state };
        let (mut results, mut hung) = supervise(campaign, stop, deadline, progress, &mut observer);
        if args.fail_fast {
            hung = first_hang(hung, &results, &jobs, options.shard).into_iter().collect();
        }
        if hung.is_empty() && !stop.load(Ordering::Relaxed) {
            observer.state.write_checkpoint(&results.summaries, &results.groups, true);
        }
        self.shrink_and_explain(&mut results, &mut files, threads);
        let mut report = observer.state.finish(&results);
        report.capsule_seeds = results.groups.iter().filter_map(capsule_seed).collect();
        report.failed_fast = skips_runs || (args.fail_fast && results.has_failed_run());
        report.suggests_known_failures = common.project.is_some();
        report.record.hung =
            hung.iter().map(|worker| files.save_hung_run(&jobs[worker.job], worker)).collect();
        // The results are still printed after an error.
        let error = hooks.after(&mut report).err().map(print_error);
        let env = run_env(threads, started);
        files.write(|store| store.folder.write_report(&report, &env));
        let exit = files.error.or(error).unwrap_or_else(|| report.status().into());
        CampaignOutput { report: &report, common, format, exit, env }.print(output)?;
        Ok(exit)
    }

    /// Shrinks and explains the failures. One bug can fail dozens of a suite's scenarios, so a suite
    /// shrinks only its worst failure, and explains one failure per property.
    fn shrink_and_explain(&self, results: &mut Results, files: &mut CampaignFiles, threads: usize) {
        let Self { program, systems, stop, .. } = *self;
        let groups = &mut results.groups;
        let examples = Suite::example_indexes(groups);
        let worst = examples.first().copied();
        let (to_shrink, to_explain) = match self.suite {
            Some(_) => (Vec::from_iter(worst), examples),
            None => ((0..groups.len()).collect(), (0..groups.len()).collect()),
        };
        let mut error = results.trouble.take();
        // The worst comes first, so that it is done if the user interrupts.
        let order = worst.into_iter().chain(to_shrink.into_iter().filter(|index| Some(*index) != worst));
        for (position, index) in order.enumerate().filter(|_| !self.args.no_shrink) {
            let failure =
                shrink_group(&mut groups[index], position == 0, program, systems, threads, stop).err();
            error = error.or(failure.map(|failure| failure.to_string()));
        }
        files.ok_or_report(error.map_or(Ok(()), |error| Err(std::io::Error::other(error))));
        files.write(|store| groups.iter_mut().try_for_each(|group| store.keep_smaller(group)));
        to_explain.into_iter().for_each(|index| self.explain(&mut groups[index]));
    }

    fn explain(&self, group: &mut FailureGroup) {
        let should_explain = !group.is_unmet_expectation() && !self.stop.load(Ordering::Relaxed);
        let capsule = group.capsule.as_ref().filter(|_| should_explain);
        let explained =
            capsule.and_then(|capsule| explain_capsule(capsule.as_ref(), self.program, self.systems));
        let Some((verdict, explanation)) = explained else { return };
        // The violation details in the report must come from the run that was explained.
        group.facts = verdict.failure_of(group.property).map_or_else(Vec::new, fact_texts);
        group.story = explanation;
    }
}

/// The path of a group's explained capsule, and the seed that found its failure.
fn capsule_seed(group: &FailureGroup) -> Option<(String, u64)> {
    let path = group.capsule.clone().filter(|_| !group.story.lines.is_empty())?;
    let capsule = Scenario::parse(&path, &read_generated(path.as_ref()).ok()?).ok()?;
    let seed = capsule
        .recorded_failure()?
        .shrunk_from
        .as_ref()
        .map_or_else(|| default_plan(&capsule).seed, |source| source.seed);
    Some((path, seed))
}

/// The hang at which a single thread would have stopped with `--fail-fast`. If a failure was recorded, every
/// run before it has finished, so there is none.
fn first_hang(
    hung: Vec<WorkerStatus>,
    results: &Results,
    jobs: &[Job],
    shard: Shard,
) -> Option<WorkerStatus> {
    let schedule_order = |worker: &WorkerStatus| {
        (jobs[worker.job].seeds.up_to(worker.seed).map(|seeds| shard.count(seeds)), worker.job)
    };
    hung.into_iter().min_by_key(schedule_order).filter(|_| !results.has_failed_run())
}

fn fuzz_options(fuzz: &Fuzz, threads: usize) -> FuzzOptions {
    let stop_early = fuzz.runs.stop == StopAt::Early;
    let settings =
        Settings { keep: Keep::Nothing, stop_early, max_events: MAX_EVENTS, ..Settings::default() };
    FuzzOptions { settings, threads, shard: fuzz.shard.unwrap_or(Shard::WHOLE), named: fuzz.keep_going }
}

/// Builds a job for each row that the system can run.
pub(crate) fn build_jobs(rows: &[ScenarioRow<'_>], report_dir: &Path) -> Vec<Job> {
    let failures = report_dir.join("failures");
    let job = |row: &ScenarioRow<'_>| {
        let batch = row.batch.as_ref().ok()?;
        let subject = &row.subject;
        let schema = subject.scenario.schema();
        Some(Job {
            scenario: subject.scenario.clone(),
            file: subject.file.clone(),
            seeds: batch.seeds,
            overrides: batch.overrides.clone(),
            runner: batch.runner,
            schema: schema.and_then(|schema| relative_schema_path(&failures, subject.file.as_ref(), schema)),
        })
    };
    rows.iter().filter_map(job).collect()
}

/// Streams failures and writes checkpoints while the campaign runs.
struct CampaignObserver<'a> {
    failures: Receiver<FailureGroup>,
    stream: LiveOutput<'a>,
    state: CampaignState<'a>,
}

impl WatchdogHooks for CampaignObserver<'_> {
    fn on_tick(&mut self, progress: &mut CampaignProgress) {
        for failure in self.failures.try_iter() {
            self.stream.report_failure(&failure);
            progress.record_failure(&failure);
        }
    }

    fn on_checkpoint(&mut self, partial: &Results) {
        self.state.write_checkpoint(&partial.summaries, &partial.groups, false);
    }
}

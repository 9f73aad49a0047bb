//! The driver of `fuzz` and `test`. It runs the parts of a campaign in turn, and owns the time limit, `--fail-fast`,
//! checkpoints, the report folder and the exit code.

use crate::args::choices::StopCondition;
use crate::args::{FuzzArgs, GlobalArgs};
use crate::campaign::cluster::{ClusterPart, build_jobs};
use crate::campaign::files::CampaignFiles;
use crate::campaign::part::{Part, PartContext};
use crate::campaign::state::CampaignState;
use crate::error::CliError;
use crate::exit::Exit;
use crate::input::batches::PreparedScenario;
use crate::input::limitations::declared_gaps;
use crate::output::campaign::{CampaignOutput, NdjsonStream, report_environment};
use crate::output::replaced::{Predecessor, warn_of_replaced};
use crate::output::{Output, eprint, print_error};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use whitewater_campaign::fuzz::{FuzzOptions, Job};
use whitewater_campaign::shard::Shard;
use whitewater_report::format::pluralize;
use whitewater_report::test_report::{Suite, TestReport};
use whitewater_sim::run::Settings;
use whitewater_systems::SystemEntry;

/// A campaign that is ready to run.
pub(crate) struct Campaign<'a> {
    pub(crate) args: &'a FuzzArgs,
    /// The scenarios, each with its seeds.
    pub(crate) scenario_rows: &'a [PreparedScenario<'a>],
    /// Gives [`Job::estimated_steps`].
    pub(crate) estimate_steps: &'a dyn Fn(&Job) -> Option<u64>,
    pub(crate) suite: Option<Suite>,
    /// The parts of the project that are left out, each with a remedy.
    pub(crate) untested_parts: Vec<(String, String)>,
    /// The line that is printed when the cluster's runs start.
    pub(crate) cluster_plan: Option<String>,
    /// False for a recording, which needs all its runs in one command.
    pub(crate) can_resume: bool,
    pub(crate) global_args: &'a GlobalArgs,
    pub(crate) program: &'a str,
    pub(crate) systems: &'a [SystemEntry],
    pub(crate) stop_flag: &'a AtomicBool,
}

impl Campaign<'_> {
    /// Runs `first_parts` and then the cluster, passes the report to `save`, and prints it. Returns an error if the
    /// campaign cannot start.
    pub(crate) fn run(
        self,
        first_parts: Vec<&mut dyn Part>,
        save: impl FnOnce(&TestReport) -> Result<(), CliError>,
    ) -> Result<Exit, CliError> {
        let Self { args, scenario_rows, global_args, program, systems, stop_flag, .. } = self;
        let (start_time, threads, format) =
            (Instant::now(), args.runs.threads.count(), args.runs.results.format);
        let mut output = Output::open(args.runs.results.output.as_deref(), global_args.color)?;
        let options = fuzz_options(args);
        let mut jobs = build_jobs(scenario_rows, &args.folder.report_dir);
        for job in &mut jobs {
            job.estimated_steps = (self.estimate_steps)(job);
        }
        let mut cluster = ClusterPart {
            scenario_rows,
            jobs: &jobs,
            plan: self.cluster_plan,
            is_suite: self.suite.is_some(),
            program,
            systems,
            stop_flag,
        };
        let mut parts = Vec::from_iter(first_parts.into_iter().map(|part| part as &mut dyn Part));
        parts.push(&mut cluster);

        let mut files = CampaignFiles::open(args, threads);
        let mut state =
            CampaignState::new(scenario_rows, &jobs, options, args, global_args, program, stop_flag);
        (state.suite, state.untested_parts) = (self.suite, self.untested_parts);
        state.untested_parts.extend(declared_gaps(scenario_rows));
        parts.iter().for_each(|part| part.register(&mut state));
        // If this process is killed, the previous report must not be mistaken for this campaign's.
        let kept_at_start = files.write(|store| {
            let env = report_environment(threads, start_time);
            store.folder.write_report(&state.initial_report(), &env, Predecessor::Earlier)
        });
        let mut context = PartContext { args, global_args, options, stop_flag, state, files };
        if parts.iter().any(|part| part.has_seeds()) {
            prepare(&mut parts, &mut context)?;
        }
        let mut stream = NdjsonStream::begin(
            scenario_rows.iter().map(|row| &row.scenario_info).collect(),
            format,
            &mut output,
        );
        let failed_fast = run_parts(&mut parts, &mut context, &mut stream);

        let PartContext { mut state, mut files, .. } = context;
        if self.can_resume && stop_flag.load(Ordering::Relaxed) {
            state.write_last_checkpoint();
        }
        let mut report = state.finish();
        report.failed_fast = failed_fast;
        report.suggests_known_failures =
            global_args.project.as_ref().is_some_and(|project| project.file.exists());
        // An error here must not stop the campaign's results from being printed.
        let error = save(&report).err().map(print_error);
        let env = report_environment(threads, start_time);
        let kept_at_end = files.write(|store| store.folder.write_report(&report, &env, Predecessor::Own));
        // Testing the regressions is the usual next step after a campaign has failed, and needs no folder of its own.
        let tests_only_regressions = report.regressions.as_ref().is_some_and(|regressions| regressions.only);
        let kept_at_start = kept_at_start.filter(|_| !tests_only_regressions);
        warn_of_replaced(kept_at_start.into_iter().chain(kept_at_end).flatten());
        let exit = files.error_exit_code.or(error).unwrap_or_else(|| report.status().into());
        CampaignOutput { report: &report, global_args, format, exit_code: exit, env }.print(output)?;
        Ok(exit)
    }
}

/// Retries the saved failures, and with `--resume` takes the results of a checkpoint that every part accepts.
fn prepare(parts: &mut [&mut dyn Part], context: &mut PartContext<'_>) -> Result<(), CliError> {
    let Some(folder) = context.files.store.as_ref().map(|store| store.folder.clone()) else { return Ok(()) };
    context.state.prepare_to_run(&folder, context.args.resume)?;
    if context.args.resume {
        let checkpoint = context.state.load_checkpoint(&folder).and_then(|checkpoint| {
            parts.iter_mut().try_for_each(|part| part.verify(&checkpoint, context))?;
            Ok(checkpoint)
        });
        if context.state.resume(&folder, checkpoint) && !context.global_args.quiet {
            eprint(format_args!("resuming after {}", pluralize(context.state.finished_runs(), "run")));
        }
    }
    context.files.store.iter_mut().for_each(|store| context.state.protect_capsules(store));
    Ok(())
}

/// Returns true if `--fail-fast` stopped the campaign.
fn run_parts(
    parts: &mut [&mut dyn Part],
    context: &mut PartContext<'_>,
    stream: &mut NdjsonStream<'_>,
) -> bool {
    let mut remaining_time = context.args.limit;
    let mut remaining_parts = parts.iter().filter(|part| part.has_seeds()).count() as u32;
    for part in parts {
        let start_time = Instant::now();
        let share = remaining_time.filter(|_| part.has_seeds()).map(|time| time / remaining_parts);
        if part.run(share, context, stream) && context.args.fail_fast {
            return true;
        }
        // A part that ends early leaves its time to the later ones. One that shrinks a failure takes none of theirs.
        if let Some((time, share)) = remaining_time.as_mut().zip(share) {
            *time -= start_time.elapsed().min(share);
            remaining_parts -= 1;
        }
    }
    false
}

pub(crate) fn fuzz_options(fuzz_args: &FuzzArgs) -> FuzzOptions {
    let stop_early = fuzz_args.runs.stop == StopCondition::Early;
    let settings = Settings { stop_early, ..Settings::default() };
    FuzzOptions {
        settings,
        threads: fuzz_args.runs.threads.count(),
        shard: fuzz_args.shard.unwrap_or(Shard::WHOLE),
        named: fuzz_args.keep_going,
    }
}

//! `explore`: tries every schedule of a small cluster up to a bound.
//!
//! The first search counts only events that change a node's state, which keeps the state space
//! small. If it finds a violation, a second search counts every event, and so finds the shortest
//! schedule.

mod checkpoint;
mod counterexample;
mod progress;

use crate::args::choices::OutputFormat;
use crate::args::{ExploreArgs, GlobalArgs};
use crate::commands::explore::checkpoint::CheckpointFile;
use crate::commands::explore::counterexample::{explain_counterexample, save_capsule};
use crate::error::CliError;
use crate::exit::Exit;
use crate::input::load::{LoadedScenario, load_file, load_text};
use crate::input::overrides::ScenarioOverrides;
use crate::input::single_run;
use crate::input::systems::unsupported_message;
use crate::output::campaign::report_environment;
use crate::output::progress::{ProgressDisplay, ProgressKind};
use crate::output::report_folder::ReportFolder;
use crate::output::{Output, print_error, write_error};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use whitewater_campaign::batch::Batch;
use whitewater_campaign::explore::{EndReason, Limits, Outcome, Search, SearchCheckpoint, explore_with};
use whitewater_check::exemptions::Exemptions;
use whitewater_report::explore::{Counterexample, Report};
use whitewater_sim::explore::{Bounds, Granularity};
use whitewater_sim::replica::Unsupported;
use whitewater_systems::SystemEntry;

/// The cluster that is explored if no scenario is named.
const DEFAULT_CLUSTER_SCENARIO: &str =
    r#"{ "version": 1, "name": "explored", "about": "A small cluster.", "nodes": 3, "run_for": "1s" }"#;

/// The maximum number of states to visit when searching for the shortest counterexample.
const MAX_SHORTEST_SEARCH_STATES: u64 = 20_000_000;

/// Runs the `whitewater explore` subcommand.
pub(crate) fn explore(
    args: &ExploreArgs,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
    stop_flag: &AtomicBool,
) -> Result<Exit, CliError> {
    let start_time = Instant::now();
    let scenario = load_cluster_scenario(args, systems)?;
    let overrides = args.changes.overrides();
    let batch = single_run::prepare_run(
        &scenario,
        single_run::select_seed(&scenario, None),
        &overrides,
        program,
        systems,
    )?;
    let mut output = Output::open(args.results.output.as_deref(), global_args.color)?;
    let report_dir = args.folder.report_dir.display().to_string();
    let folder =
        ReportFolder::open(&args.folder.report_dir).map_err(|error| write_error(&report_dir, &error))?;
    let exemptions = &batch.exemptions().without_known_failures();
    let search = build_search(args, &batch);
    let program_command = global_args.program.as_deref();
    let opened_checkpoint = args
        .save
        .as_deref()
        .map(|file| CheckpointFile::open(file, &search, exemptions, global_args))
        .transpose()?;
    let (checkpoint, resume_from) = opened_checkpoint.unzip();
    let to_usage_error =
        |reason| single_run::usage_error(&scenario, &unsupported_message(reason, &batch, program));
    // Start the `--for` clock only after verifying the checkpoint. Otherwise verification could use
    // up a short time limit, and the search would never advance.
    let session = SearchSession { args, global_args, exemptions, stop_flag, start_time: Instant::now() };
    let (outcome, was_resumed) =
        session.run_or_resume(&search, resume_from.flatten(), checkpoint.as_ref()).map_err(to_usage_error)?;
    // The result of the search is still printed if its checkpoint cannot be written.
    let save_result =
        checkpoint.map_or(Ok(()), |checkpoint| checkpoint.finish(outcome.rest.as_ref())).map_err(print_error);
    let (granularity, outcome) = session.shorten_counterexample(&search, outcome);
    let search_result = &outcome.explored;
    let counterexamples = search_result
        .violations
        .iter()
        .map(|violation| save_capsule(violation, batch.runner, exemptions, &folder));
    let counterexamples = counterexamples.collect::<Result<Vec<Counterexample>, CliError>>()?;
    let exit = match save_result {
        Err(exit) => exit,
        Ok(()) if stop_flag.load(Ordering::Relaxed) => Exit::Interrupted,
        Ok(()) if search_result.end == EndReason::Violated => Exit::Violated,
        Ok(()) if outcome.passed() => Exit::Held,
        Ok(()) => Exit::Unmet,
    };
    let env = report_environment(args.threads.count(), start_time);
    let (plan, bounds) = (&search.plan, search.bounds);
    let report = Report {
        plan,
        bounds,
        grain: granularity,
        explored: search_result,
        shown: &counterexamples,
        env: &env,
    };
    let report = report.with_outcome(&outcome, program_command, was_resumed).with_waivers(exemptions);
    match args.results.format {
        OutputFormat::Human => {
            output.write_styled(&report.render());
            for (violation, counterexample) in search_result.violations.iter().zip(&counterexamples) {
                output.write_styled(&explain_counterexample(violation, counterexample, program, systems));
            }
        }
        OutputFormat::Json => output.write_text(&report.document(exit.code())),
        OutputFormat::Ndjson => output.write_text(&report.line(exit.code())),
    }
    output.finish()?;
    Ok(exit)
}

/// The context shared by all searches of one `explore` command.
struct SearchSession<'a> {
    args: &'a ExploreArgs,
    global_args: &'a GlobalArgs,
    exemptions: &'a Exemptions,
    stop_flag: &'a AtomicBool,
    start_time: Instant,
}

impl SearchSession<'_> {
    /// Runs a search until it ends, is stopped, or has found `max_states` states.
    fn run(
        &self,
        search: &Search,
        resume_from: Option<SearchCheckpoint>,
        checkpoint: Option<&CheckpointFile<'_>>,
        max_states: u64,
    ) -> Result<Outcome, Unsupported> {
        let Self { args, global_args, exemptions, stop_flag, start_time } = *self;
        let limits = Limits { threads: args.threads.count(), memory: args.memory };
        let should_stop = || {
            stop_flag.load(Ordering::Relaxed) || args.limit.is_some_and(|limit| start_time.elapsed() >= limit)
        };
        let should_pause = || should_stop() || checkpoint.is_some_and(CheckpointFile::is_due);
        let mut progress_bar = ProgressDisplay::new(ProgressKind::from_args(global_args));
        explore_with(
            search,
            exemptions,
            limits,
            resume_from,
            &should_pause,
            &mut |search_result, search_state| {
                let elapsed = start_time.elapsed();
                let done_permille = progress::estimate_done_permille(search_result, search.most);
                progress_bar.update(elapsed, done_permille, || {
                    progress::status_line(search_result, done_permille, elapsed)
                });
                checkpoint.inspect(|checkpoint| checkpoint.write_if_due(search_state));
                search_result.states < max_states && !should_stop()
            },
        )
    }

    /// Runs the first search. Also returns whether it resumed from a checkpoint.
    fn run_or_resume(
        &self,
        search: &Search,
        resume_from: Option<SearchCheckpoint>,
        checkpoint: Option<&CheckpointFile<'_>>,
    ) -> Result<(Outcome, bool), Unsupported> {
        if let (Some(_), Some(checkpoint_file)) = (&resume_from, checkpoint) {
            // A resumed search replays each stored schedule before extending it. If the replay reaches a
            // different state than the stored one, the checkpoint is invalid and the search restarts.
            match self.run(search, resume_from, checkpoint, u64::MAX) {
                Ok(outcome) => return Ok((outcome, true)),
                Err(reason) => checkpoint_file.warn_search_restarts(reason),
            }
        }
        Ok((self.run(search, None, checkpoint, u64::MAX)?, false))
    }

    /// If the main search found a violation, searches again for the shortest counterexample. Returns
    /// which events the reported search counted as steps, and that search's outcome.
    fn shorten_counterexample(&self, search: &Search, first_outcome: Outcome) -> (Granularity, Outcome) {
        if first_outcome.explored.end == EndReason::Violated
            && first_outcome.explored.repeats
            && search.grain == Granularity::Changes
            && let Ok(shortest_outcome) = self.run(
                &Search { grain: Granularity::Events, ..search.clone() },
                None,
                None,
                MAX_SHORTEST_SEARCH_STATES,
            )
            && shortest_outcome.explored.end == EndReason::Violated
        {
            return (Granularity::Events, shortest_outcome);
        }
        (search.grain, first_outcome)
    }
}

/// Loads the scenario that defines the cluster, with the overrides applied.
fn load_cluster_scenario(args: &ExploreArgs, systems: &[SystemEntry]) -> Result<LoadedScenario, CliError> {
    let mut override_args = args.changes.clone();
    override_args.settings.extend(args.nodes.map(|nodes| format!("nodes={nodes}")));
    let overrides = ScenarioOverrides::from_args(&override_args, systems)?;
    match &args.scenario {
        Some(file) => load_file(file, Some(&overrides)),
        None => load_text("explored", DEFAULT_CLUSTER_SCENARIO, &overrides),
    }
}

fn build_search(args: &ExploreArgs, batch: &Batch<'_>) -> Search {
    let ExploreArgs { timeouts, heartbeats, requests, crashes, copies, .. } = *args;
    Search {
        plan: batch.plan(batch.seeds.first()),
        bounds: Bounds { timeouts, heartbeats, requests, crashes, copies },
        grain: if args.steps.is_some() || copies.is_some() {
            Granularity::Events
        } else {
            Granularity::Changes
        },
        most: args.steps.map(usize::from),
        runner: batch.runner,
    }
}

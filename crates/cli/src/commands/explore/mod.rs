//! `explore`: tries every schedule of a small cluster up to a bound.
//!
//! The first search counts only events that change a node, because that has the fewest states. If it finds a
//! violation, a second one counts every event, and so finds the shortest schedule.

mod checkpoint;
mod counterexample;
mod progress;

use crate::args::choices::Format;
use crate::args::{Explore, GlobalArgs};
use crate::commands::explore::checkpoint::Checkpoint;
use crate::commands::explore::counterexample::{explain_counterexample, save_capsule};
use crate::error::Error;
use crate::exit::Exit;
use crate::input::load::{LoadedScenario, load_file, load_text};
use crate::input::overrides::ScenarioOverrides;
use crate::input::single_run;
use crate::input::systems::unsupported_message;
use crate::output::campaign::run_env;
use crate::output::progress::{ProgressDisplay, ProgressKind};
use crate::output::report_folder::ReportFolder;
use crate::output::{Output, print_error, report_write_error};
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
const DEFAULT_CLUSTER: &str =
    r#"{ "version": 1, "name": "explored", "about": "A small cluster.", "nodes": 3, "run_for": "1s" }"#;

/// The maximum number of states to visit when searching for the shortest counterexample.
const MAX_SHORTEN_STATES: u64 = 20_000_000;

/// Runs the command `explore`.
pub(crate) fn explore(
    explore: &Explore,
    common: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
    stop: &AtomicBool,
) -> Result<Exit, Error> {
    let started = Instant::now();
    let loaded = load_cluster(explore, systems)?;
    let overrides = explore.changes.overrides();
    let batch = single_run::batch(&loaded, single_run::seed(&loaded, None), &overrides, program, systems)?;
    let mut output = Output::open(explore.results.output.as_deref(), common.color)?;
    let report_dir = explore.folder.report_dir.display().to_string();
    let folder = ReportFolder::open(&explore.folder.report_dir)
        .map_err(|error| report_write_error(&report_dir, &error))?;
    let exemptions = &batch.exemptions().strict();
    let search = build_search(explore, &batch);
    let command = common.program.as_deref();
    let opened = explore
        .save
        .as_deref()
        .map(|file| Checkpoint::open(file, &search, exemptions, common))
        .transpose()?;
    let (checkpoint, resume_from) = opened.unzip();
    let reject = |reason| single_run::usage_error(&loaded, &unsupported_message(reason, &batch, program));
    // Verifying a checkpoint does not count towards `--for`, or a short limit would allow no progress.
    let session = Session { explore, common, exemptions, stop, started: Instant::now() };
    let (outcome, resumed) =
        session.resume(&search, resume_from.flatten(), checkpoint.as_ref()).map_err(reject)?;
    // The result of the search is still printed if its checkpoint cannot be written.
    let save_result =
        checkpoint.map_or(Ok(()), |checkpoint| checkpoint.finish(outcome.rest.as_ref())).map_err(print_error);
    let (granularity, outcome) = session.shorten(&search, outcome);
    let explored = &outcome.explored;
    let capsules = explored
        .violations
        .iter()
        .map(|violation| save_capsule(violation, batch.runner, exemptions, &folder));
    let capsules = capsules.collect::<Result<Vec<Counterexample>, Error>>()?;
    let exit = match save_result {
        Err(exit) => exit,
        Ok(()) if stop.load(Ordering::Relaxed) => Exit::Interrupted,
        Ok(()) if explored.end == EndReason::Violated => Exit::Violated,
        Ok(()) if outcome.passed() => Exit::Held,
        Ok(()) => Exit::Unmet,
    };
    let env = run_env(explore.threads.count(), started);
    let (plan, bounds) = (&search.plan, search.bounds);
    let report = Report { plan, bounds, grain: granularity, explored, shown: &capsules, env: &env };
    let report = report.full(&outcome, command, resumed).with_waivers(exemptions);
    match explore.results.format {
        Format::Human => {
            output.write_styled(&report.render());
            for (violation, capsule) in explored.violations.iter().zip(&capsules) {
                output.write_styled(&explain_counterexample(violation, capsule, program, systems));
            }
        }
        Format::Json => output.text(&report.document(exit.code())),
        Format::Ndjson => output.text(&report.line(exit.code())),
    }
    output.finish()?;
    Ok(exit)
}

/// The context shared by all searches of one `explore` command.
struct Session<'a> {
    explore: &'a Explore,
    common: &'a GlobalArgs,
    exemptions: &'a Exemptions,
    stop: &'a AtomicBool,
    started: Instant,
}

impl Session<'_> {
    /// Runs a search until it ends, is stopped, or has `max_states` states.
    fn run(
        &self,
        search: &Search,
        resume_from: Option<SearchCheckpoint>,
        checkpoint: Option<&Checkpoint<'_>>,
        max_states: u64,
    ) -> Result<Outcome, Unsupported> {
        let Self { explore, common, exemptions, stop, started } = *self;
        let limits = Limits { threads: explore.threads.count(), memory: explore.memory };
        let should_stop =
            || stop.load(Ordering::Relaxed) || explore.limit.is_some_and(|limit| started.elapsed() >= limit);
        let pause = || should_stop() || checkpoint.is_some_and(Checkpoint::is_due);
        let mut progress_bar = ProgressDisplay::new(ProgressKind::from_args(common));
        explore_with(search, exemptions, limits, resume_from, &pause, &mut |explored, position| {
            let elapsed = started.elapsed();
            let permille = progress::permille(explored, search.most);
            progress_bar.update(elapsed, permille, || progress::status_line(explored, permille, elapsed));
            checkpoint.inspect(|checkpoint| checkpoint.write_if_due(position));
            explored.states < max_states && !should_stop()
        })
    }

    /// Runs the first search. Also returns whether it resumed from a checkpoint.
    fn resume(
        &self,
        search: &Search,
        resume_from: Option<SearchCheckpoint>,
        checkpoint: Option<&Checkpoint<'_>>,
    ) -> Result<(Outcome, bool), Unsupported> {
        if let (Some(_), Some(writer)) = (&resume_from, checkpoint) {
            // The search replays each stored schedule that it extends, and fails if one reaches another state.
            match self.run(search, resume_from, checkpoint, u64::MAX) {
                Ok(outcome) => return Ok((outcome, true)),
                Err(reason) => writer.warn_of_restart(reason),
            }
        }
        Ok((self.run(search, None, checkpoint, u64::MAX)?, false))
    }

    /// Searches for a shorter counterexample. Also returns the granularity of the resulting search.
    fn shorten(&self, search: &Search, first_outcome: Outcome) -> (Granularity, Outcome) {
        if first_outcome.explored.end == EndReason::Violated
            && first_outcome.explored.repeats
            && search.grain == Granularity::Changes
            && let Ok(shortest) = self.run(
                &Search { grain: Granularity::Events, ..search.clone() },
                None,
                None,
                MAX_SHORTEN_STATES,
            )
            && shortest.explored.end == EndReason::Violated
        {
            return (Granularity::Events, shortest);
        }
        (search.grain, first_outcome)
    }
}

/// Loads the scenario that defines the cluster, with the overrides applied.
fn load_cluster(explore: &Explore, systems: &[SystemEntry]) -> Result<LoadedScenario, Error> {
    let mut changes = explore.changes.clone();
    changes.settings.extend(explore.nodes.map(|nodes| format!("nodes={nodes}")));
    let values = ScenarioOverrides::from_args(&changes, systems)?;
    match &explore.scenario {
        Some(file) => load_file(file, Some(&values)),
        None => load_text("explored", DEFAULT_CLUSTER, &values),
    }
}

fn build_search(explore: &Explore, batch: &Batch<'_>) -> Search {
    let Explore { timeouts, heartbeats, requests, crashes, copies, .. } = *explore;
    Search {
        plan: batch.plan(batch.seeds.first()),
        bounds: Bounds { timeouts, heartbeats, requests, crashes, copies },
        grain: if explore.steps.is_some() || copies.is_some() {
            Granularity::Events
        } else {
            Granularity::Changes
        },
        most: explore.steps.map(usize::from),
        runner: batch.runner,
    }
}

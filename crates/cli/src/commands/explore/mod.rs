//! `explore`: tries every schedule of a small cluster up to a bound.
//!
//! The first search counts only events that change a node, because that has the fewest states. If it finds a
//! violation, a second one counts every event, and so finds the shortest schedule.

mod checkpoint;
mod counterexample;
mod progress;

use crate::args::choices::Format;
use crate::args::{Common, Explore};
use crate::commands::explore::checkpoint::Checkpoint;
use crate::commands::explore::counterexample::{explained, keep};
use crate::error::Error;
use crate::exit::Exit;
use crate::input::load::{Loaded, load_file, load_text};
use crate::input::overrides::Values;
use crate::input::single_run;
use crate::input::systems::told;
use crate::output::campaign::env;
use crate::output::progress::{Display, Form};
use crate::output::report_folder::Folder;
use crate::output::{Output, print_error, verdict_on};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use whitewater_campaign::batch::Batch;
use whitewater_campaign::explore::{End, Limits, Outcome, Saved, Search, explore_with};
use whitewater_check::exemptions::Exemptions;
use whitewater_report::explored::{Report, Shown};
use whitewater_sim::explore::{Bounds, Grain};
use whitewater_sim::replica::Unsupported;
use whitewater_systems::Listed;

/// The cluster that is explored if no scenario is named.
const CLUSTER: &str =
    r#"{ "version": 1, "name": "explored", "about": "A small cluster.", "nodes": 3, "run_for": "1s" }"#;

/// How many states are visited in search of the shortest schedule.
const MOST: u64 = 20_000_000;

/// Runs the command `explore`.
pub(crate) fn explore(
    explore: &Explore,
    common: &Common,
    program: &str,
    systems: &[Listed],
    stop: &AtomicBool,
) -> Result<Exit, Error> {
    let began = Instant::now();
    let loaded = cluster(explore, systems)?;
    let overrides = explore.changes.overrides();
    let batch = single_run::batch(&loaded, single_run::seed(&loaded, None), &overrides, program, systems)?;
    let mut output = Output::open(explore.results.output.as_deref(), common.color)?;
    let place = explore.folder.report_dir.display().to_string();
    let folder = Folder::open(&explore.folder.report_dir).map_err(|error| verdict_on(&place, &error))?;
    let exemptions = &batch.exemptions().strict();
    let search = search(explore, &batch);
    let command = common.program.as_deref();
    let opened = explore
        .save
        .as_deref()
        .map(|file| Checkpoint::open(file, &search, exemptions, common))
        .transpose()?;
    let (checkpoint, from) = opened.unzip();
    let refuse = |refusal| single_run::refuse(&loaded, &told(refusal, &batch, program));
    // Verifying a checkpoint does not count towards `--for`, or a short limit would allow no progress.
    let session = Session { explore, common, exemptions, stop, began: Instant::now() };
    let (outcome, resumed) = session.resume(&search, from.flatten(), checkpoint.as_ref()).map_err(refuse)?;
    // The result of the search is still printed if its checkpoint cannot be written.
    let saved =
        checkpoint.map_or(Ok(()), |checkpoint| checkpoint.finish(outcome.rest.as_ref())).map_err(print_error);
    let (grain, outcome) = session.shorten(&search, outcome);
    let explored = &outcome.explored;
    let shown =
        explored.violations.iter().map(|violation| keep(violation, batch.runner, exemptions, &folder));
    let shown = shown.collect::<Result<Vec<Shown>, Error>>()?;
    let exit = match saved {
        Err(exit) => exit,
        Ok(()) if stop.load(Ordering::Relaxed) => Exit::Interrupted,
        Ok(()) if explored.end == End::Violated => Exit::Violated,
        Ok(()) if outcome.passed() => Exit::Held,
        Ok(()) => Exit::Unmet,
    };
    let env = env(explore.threads.count(), began);
    let (plan, bounds) = (&search.plan, search.bounds);
    let report = Report { plan, bounds, grain, explored, shown: &shown, env: &env };
    let report = report.full(&outcome, command, resumed).waiving(exemptions);
    match explore.results.format {
        Format::Human => {
            output.page(&report.page());
            for (violation, shown) in explored.violations.iter().zip(&shown) {
                output.page(&explained(violation, shown, program, systems));
            }
        }
        Format::Json => output.text(&report.document(exit.code())),
        Format::Ndjson => output.text(&report.line(exit.code())),
    }
    output.finish()?;
    Ok(exit)
}

/// What the searches of one command share.
struct Session<'a> {
    explore: &'a Explore,
    common: &'a Common,
    exemptions: &'a Exemptions,
    stop: &'a AtomicBool,
    began: Instant,
}

impl Session<'_> {
    /// Runs a search until it ends, is stopped, or has `max_states` states.
    fn run(
        &self,
        search: &Search,
        from: Option<Saved>,
        checkpoint: Option<&Checkpoint<'_>>,
        max_states: u64,
    ) -> Result<Outcome, Unsupported> {
        let Self { explore, common, exemptions, stop, began } = *self;
        let limits = Limits { threads: explore.threads.count(), memory: explore.memory };
        let is_over =
            || stop.load(Ordering::Relaxed) || explore.limit.is_some_and(|limit| began.elapsed() >= limit);
        let pause = || is_over() || checkpoint.is_some_and(Checkpoint::is_due);
        let mut display = Display::new(Form::of(common));
        explore_with(search, exemptions, limits, from, &pause, &mut |explored, position| {
            let elapsed = began.elapsed();
            let permille = progress::permille(explored, search.most);
            display.tell(elapsed, permille, || progress::line(explored, permille, elapsed));
            checkpoint.inspect(|checkpoint| checkpoint.write_if_due(position));
            explored.states < max_states && !is_over()
        })
    }

    /// Runs the first search. Also returns whether its result rests on a checkpoint.
    fn resume(
        &self,
        search: &Search,
        from: Option<Saved>,
        checkpoint: Option<&Checkpoint<'_>>,
    ) -> Result<(Outcome, bool), Unsupported> {
        if let (Some(_), Some(file)) = (&from, checkpoint) {
            // The search replays each stored schedule that it extends, and fails if one ends elsewhere.
            match self.run(search, from, checkpoint, u64::MAX) {
                Ok(outcome) => return Ok((outcome, true)),
                Err(refusal) => file.warn_of_restart(refusal),
            }
        }
        Ok((self.run(search, None, checkpoint, u64::MAX)?, false))
    }

    /// Looks for a shorter counterexample. Also returns what counts as a choice in the result.
    fn shorten(&self, search: &Search, first: Outcome) -> (Grain, Outcome) {
        if first.explored.end == End::Violated
            && first.explored.repeats
            && search.grain == Grain::Changes
            && let Ok(shortest) =
                self.run(&Search { grain: Grain::Events, ..search.clone() }, None, None, MOST)
            && shortest.explored.end == End::Violated
        {
            return (Grain::Events, shortest);
        }
        (search.grain, first)
    }
}

/// The scenario of the cluster.
fn cluster(explore: &Explore, systems: &[Listed]) -> Result<Loaded, Error> {
    let mut changes = explore.changes.clone();
    changes.settings.extend(explore.nodes.map(|nodes| format!("nodes={nodes}")));
    let values = Values::for_changes(&changes, systems)?;
    match &explore.scenario {
        Some(file) => load_file(file, Some(&values)),
        None => load_text("explored", CLUSTER, &values),
    }
}

fn search(explore: &Explore, batch: &Batch<'_>) -> Search {
    let Explore { timeouts, heartbeats, requests, crashes, copies, .. } = *explore;
    Search {
        plan: batch.plan(batch.seeds.first()),
        bounds: Bounds { timeouts, heartbeats, requests, crashes, copies },
        grain: if explore.steps.is_some() || copies.is_some() { Grain::Events } else { Grain::Changes },
        most: explore.steps.map(usize::from),
        runner: batch.runner,
    }
}

//! `try_test`: runs scenarios and prints the result of each.

pub(crate) mod event_files;
pub(crate) mod printer;

use crate::args::choices::{StopAt, Trace};
use crate::args::{GlobalArgs, Run};
use crate::commands::run::event_files::Exports;
use crate::commands::run::printer::Printer;
use crate::error::Error;
use crate::exit::Exit;
use crate::input::batches::{DEFAULT_SEED_COUNT, ScenarioRow, build_rows, load_scenarios, requested_seeds};
use crate::output::campaign::run_env;
use crate::output::progress::Progress;
use crate::output::{Output, eprint, print_early, print_error};
use crate::replay::node_logs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use whitewater_campaign::batch::Batch;
use whitewater_campaign::fuzz::CauseCounts;
use whitewater_campaign::run::{RunEvent, RunOptions, run_with_causes};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::summary::Summary;
use whitewater_report::run_json::CommandSummary;
use whitewater_report::subject::{CommandOptions, announcement};
use whitewater_report::test_report::TestReport;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::Keep;
use whitewater_systems::SystemEntry;

/// Runs the command `run`.
pub(crate) fn try_test(
    run: &Run,
    common: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
    stop: &AtomicBool,
) -> Result<Exit, Error> {
    let started = Instant::now();
    let command_options = CommandOptions { judge: run.judge, ..run.runs.command_options(program) };
    // Random seeds are announced even after an error in the scenarios.
    let loaded = load_scenarios(&run.runs, common, program, systems).map_err(print_early);
    let seeds =
        run.seed.map(SeedRange::single).or_else(|| requested_seeds(run.seeds, Some(DEFAULT_SEED_COUNT)));
    let loaded = loaded?;
    let rows = build_rows(&loaded, seeds, &command_options, systems)?;
    let exports = Exports::open(run, &rows)?;
    let output = Output::open(run.runs.results.output.as_deref(), common.color)?;
    let mut printer = Printer::new(&rows, run, common, output);
    let explains = run.trace != Some(Trace::None);
    let options = RunOptions {
        settings: run_settings(run),
        twice: run.twice,
        tells_why: explains,
        threads: run.runs.threads.count(),
    };
    if !common.quiet {
        note_hidden_traces(run, &rows);
    }
    let (summaries, causes) = run_batches(&rows, &options, common, stop, &mut printer);
    if !common.quiet && run.trace.is_none() && run.events.is_none() && run.seeds.is_none() {
        node_logs::note_hidden_lines();
    }
    let exported = exports.write(&rows, &summaries, &options.settings);
    let mut report =
        TestReport::of_scenarios(rows.iter().map(|row| row.subject.clone()).collect(), summaries);
    report.causes = causes;
    report.suggests_known_failures = common.project.is_some() || common.verbose;
    report.interrupted = stop.load(Ordering::Relaxed);
    let exit = exported.map_or_else(print_error, |()| report.status().into());
    let run_end =
        CommandSummary::from_report(&report, run.twice, exit.code(), run_env(options.threads, started));
    printer.finish(&report, run_end).map(|()| exit)
}

fn run_settings(run: &Run) -> Settings {
    let traced = run.events.is_some() || matches!(run.trace, Some(Trace::Short | Trace::Full));
    let keep = if traced { Keep::All } else { Keep::Nothing };
    let (stop_early, history) = (run.runs.stop == StopAt::Early, run.history.is_some());
    Settings { keep, stop_early, history, judge: run.judge, ..Settings::default() }
}

/// Prints the reason why a requested trace is not shown.
fn note_hidden_traces(run: &Run, rows: &[ScenarioRow<'_>]) {
    let wants_trace = matches!(run.trace, Some(Trace::Short | Trace::Full));
    if wants_trace && rows.iter().any(|row| row.subject.seeds.count() > 1) {
        eprint("note: --trace needs a single seed; with many, only failures show a trace");
    }
}

/// Runs all rows that can be run. Prints each as soon as it and all rows before it have ended.
fn run_batches(
    rows: &[ScenarioRow<'_>],
    options: &RunOptions,
    common: &GlobalArgs,
    stop: &AtomicBool,
    printer: &mut Printer<'_>,
) -> (Vec<Summary>, CauseCounts) {
    let batches: Vec<Batch<'_>> = rows.iter().filter_map(|row| row.batch.as_ref().ok().copied()).collect();
    let total: u128 = batches.iter().map(|batch| batch.seeds.count()).sum();
    if let Some(batch) = batches.iter().find(|batch| batch.seeds.count() > 1)
        && !common.quiet
    {
        let subjects: Vec<_> = rows.iter().filter(|row| row.batch.is_ok()).map(|row| &row.subject).collect();
        eprint(format_args!("{}, {}", announcement(&subjects), batch.seeds));
    }
    let mut progress = Progress::new(total, common);
    let (summaries, causes) = run_with_causes(&batches, options, stop, &mut |event| match event {
        RunEvent::Run { done, total, failed } => progress.update(done, total, failed),
        RunEvent::Leg(_, summary) => {
            progress.suspend(|| printer.print_batch(summary));
            // A closed pipe does not stop the runs, because the exit code must still be accurate.
            if printer.has_failed() {
                stop.store(true, Ordering::Relaxed);
            }
        }
    });
    drop(progress);
    let mut summaries = summaries.into_iter();
    let summary = |row: &ScenarioRow<'_>| match &row.batch {
        Ok(_) => summaries.next().expect("every batch has a summary"),
        Err(reason) => row.skipped_summary(reason),
    };
    (rows.iter().map(summary).collect(), causes)
}

//! Runs loaded scenarios and prints the result of each, for `run` and for `replay` with a seed.

pub(crate) mod event_files;
pub(crate) mod printer;
mod table;

use crate::args::choices::{RunFormat, StopCondition, TraceDetail};
use crate::args::{GlobalArgs, RunCommandArgs};
use crate::comparison::ComparisonRequest;
use crate::error::CliError;
use crate::exit::Exit;
use crate::input::batches::{PreparedScenario, prepare_scenarios};
use crate::input::limitations::declared_gaps;
use crate::input::load::LoadedScenario;
use crate::input::variants::with_variants;
use crate::output::campaign::report_environment;
use crate::output::progress::RunProgress;
use crate::output::{Output, eprint, print_error};
use crate::replay::node_logs;
use crate::run::event_files::RunExportFiles;
use crate::run::printer::ResultPrinter;
use crate::run::table::print_comparison;
use std::cell::RefCell;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use whitewater_campaign::batch::Batch;
use whitewater_campaign::fuzz::CauseCounts;
use whitewater_campaign::run::{RunEvent, RunOptions, run_with_progress};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::summary::Summary;
use whitewater_campaign::{Advice, advise};
use whitewater_report::run_json::CommandSummary;
use whitewater_report::subject::{CommandOptions, start_message};
use whitewater_report::test_report::TestReport;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::TraceRetention;
use whitewater_systems::SystemEntry;

/// Runs scenarios that are already loaded, and prints their results.
pub(crate) fn run_loaded(
    scenarios: &[LoadedScenario],
    seeds: Option<SeedRange>,
    args: &RunCommandArgs,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
    stop_flag: &AtomicBool,
) -> Result<Exit, CliError> {
    let start_time = Instant::now();
    let command_options = CommandOptions { judge: args.judge, ..args.runs.command_options(program) };
    let options = RunOptions {
        settings: run_settings(args),
        twice: args.twice,
        tells_why: args.trace != Some(TraceDetail::None),
        threads: args.runs.threads.count(),
    };
    if let Some(base) = compared_scenario(args, scenarios)? {
        let output = Output::open(args.runs.results.output.as_deref(), global_args.color)?;
        let request = ComparisonRequest {
            changes: &args.runs.changes,
            base,
            varied: &args.vary,
            seeds,
            command_options,
            options,
        };
        return print_comparison(
            &request.run(global_args, systems, stop_flag)?,
            args,
            global_args,
            output,
            start_time,
        );
    }
    let scenarios = with_variants(scenarios.to_vec(), &args.runs.changes, program, systems)?;
    let rows = prepare_scenarios(&scenarios, seeds, &command_options, systems)?;
    let export_files = RunExportFiles::open(args, &rows)?;
    let output = Output::open(args.runs.results.output.as_deref(), global_args.color)?;
    let shows_overview = shows_overview(args, global_args, &rows);
    let mut printer = ResultPrinter::new(&rows, args, global_args, output, shows_overview);
    if !global_args.quiet {
        print_hidden_trace_note(args, &rows);
    }
    let (summaries, causes) = run_batches(&rows, &options, global_args, stop_flag, &mut printer);
    if !global_args.quiet && args.trace.is_none() && args.events.is_none() && args.seeds.is_none() {
        node_logs::print_hidden_stderr_note();
    }
    let export_result = export_files.write(&rows, &summaries, &options.settings);
    let advice = advise_on_runs(&rows, &summaries, &options.settings);
    let mut report =
        TestReport::of_scenarios(rows.iter().map(|row| row.scenario_info.clone()).collect(), summaries);
    report.causes = causes;
    report.advice = advice;
    for (what, remedy) in declared_gaps(&rows) {
        report.add_untested_part(&what, &remedy);
    }
    report.interrupted = stop_flag.load(Ordering::Relaxed);
    let exit = export_result.map_or_else(print_error, |()| report.status().into());
    let command_summary = CommandSummary::from_report(
        &report,
        args.twice,
        exit.code(),
        report_environment(options.threads, start_time),
    );
    printer.finish(&report, command_summary).map(|()| exit)
}

/// Examines the violations that were explained.
fn advise_on_runs(rows: &[PreparedScenario<'_>], summaries: &[Summary], settings: &Settings) -> Advice {
    let runs = rows
        .iter()
        .zip(summaries)
        .filter(|(_, summary)| summary.violated > 0)
        .filter_map(|(row, summary)| Some((row.batch.as_ref().ok()?, summary)))
        .flat_map(|(batch, summary)| summary.explanations.keys().map(move |seed| (batch, *seed)));
    advise(&Vec::from_iter(runs), settings)
}

/// The scenario whose variants are to be compared, if the command is a comparison.
fn compared_scenario<'a>(
    args: &RunCommandArgs,
    scenarios: &'a [LoadedScenario],
) -> Result<Option<&'a LoadedScenario>, CliError> {
    let is_requested = !args.vary.is_empty() || args.runs.results.format.is_table();
    match scenarios {
        [scenario] if !is_requested && scenario.scenario.variants().is_empty() => Ok(None),
        [_] if args.events.is_some() || args.history.is_some() => {
            Err(CliError::usage("--events and --history need a single run, not a comparison")
                .with_help("choose one variant with --set, such as --set variant=NAME"))
        }
        [scenario] => Ok(Some(scenario)),
        _ if is_requested => {
            Err(CliError::usage(format!("a comparison takes one scenario, not {}", scenarios.len()))
                .with_help("name one file; its `variants` or --vary give the rows"))
        }
        _ => Ok(None),
    }
}

/// Returns true if a person asked for one run, and did not choose another view of it with `--trace`.
fn shows_overview(args: &RunCommandArgs, global_args: &GlobalArgs, rows: &[PreparedScenario<'_>]) -> bool {
    matches!(rows, [row] if row.scenario_info.seeds.count() == 1)
        && args.runs.results.format == RunFormat::Human
        && args.trace.is_none()
        && !global_args.quiet
}

fn run_settings(args: &RunCommandArgs) -> Settings {
    let needs_trace =
        args.events.is_some() || matches!(args.trace, Some(TraceDetail::Short | TraceDetail::Full));
    let retention = if needs_trace { TraceRetention::All } else { TraceRetention::Nothing };
    let (stop_early, records_history) = (args.runs.stop == StopCondition::Early, args.history.is_some());
    Settings {
        keep: retention,
        stop_early,
        history: records_history,
        judge: args.judge,
        ..Settings::default()
    }
}

/// Prints a note if `--trace` is combined with several seeds, where only failing runs show a
/// trace.
fn print_hidden_trace_note(args: &RunCommandArgs, rows: &[PreparedScenario<'_>]) {
    let wants_trace = matches!(args.trace, Some(TraceDetail::Short | TraceDetail::Full));
    if wants_trace && rows.iter().any(|row| row.scenario_info.seeds.count() > 1) {
        eprint("note: --trace needs a single seed; with many, only failures show a trace");
    }
}

/// Runs every scenario that the system supports. Prints the results in order, each as soon as that
/// scenario and all earlier ones have finished.
fn run_batches(
    rows: &[PreparedScenario<'_>],
    options: &RunOptions,
    global_args: &GlobalArgs,
    stop_flag: &AtomicBool,
    printer: &mut ResultPrinter<'_>,
) -> (Vec<Summary>, CauseCounts) {
    let batches: Vec<Batch<'_>> = rows.iter().filter_map(|row| row.batch.as_ref().ok().copied()).collect();
    let total_runs: u128 = batches.iter().map(|batch| batch.seeds.count()).sum();
    if let Some(batch) = batches.iter().find(|batch| batch.seeds.count() > 1)
        && !global_args.quiet
    {
        let runnable_scenarios: Vec<_> =
            rows.iter().filter(|row| row.batch.is_ok()).map(|row| &row.scenario_info).collect();
        eprint(format_args!("{}, {}", start_message(&runnable_scenarios), batch.seeds));
    }
    let progress = RefCell::new(RunProgress::new(total_runs, global_args));
    let settings = Settings { outline: printer.shows_overview, ..options.settings };
    let options = &RunOptions { settings, ..*options };
    let mut on_event = |event: RunEvent<'_>| match event {
        RunEvent::Run { done: finished_runs, total, failed: failed_runs } => {
            progress.borrow_mut().update(finished_runs, total, failed_runs)
        }
        RunEvent::Leg(_, summary) => {
            progress.borrow().suspend(|| printer.print_next_result(summary));
            // Stop on an output error. A closed pipe does not count as an error: the runs continue, so that
            // the exit code is accurate.
            if printer.has_write_error() {
                stop_flag.store(true, Ordering::Relaxed);
            }
        }
    };
    let on_wait = &mut |time, run_for| progress.borrow_mut().update_simulated_time(time, run_for);
    let (summaries, causes) = run_with_progress(&batches, options, stop_flag, &mut on_event, on_wait);
    drop(progress);
    let mut summaries = summaries.into_iter();
    let summary_of = |row: &PreparedScenario<'_>| match &row.batch {
        Ok(_) => summaries.next().expect("every batch has a summary"),
        Err(reason) => row.skipped_summary(reason),
    };
    (rows.iter().map(summary_of).collect(), causes)
}

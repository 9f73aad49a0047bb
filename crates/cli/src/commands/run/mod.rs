//! `run`: runs scenarios and prints the result of each.

pub(crate) mod event_files;
pub(crate) mod printer;

use crate::args::choices::{Stop, Trace};
use crate::args::{Common, Run};
use crate::commands::run::event_files::Exports;
use crate::commands::run::printer::Printer;
use crate::error::Error;
use crate::exit::Exit;
use crate::input::batches::{Row, SEEDS, prepare, rows, seeds_of};
use crate::output::campaign::env;
use crate::output::progress::Progress;
use crate::output::{Output, print_early, print_error, say};
use crate::replay::node_logs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;
use whitewater_campaign::batch::Batch;
use whitewater_campaign::fuzz::CauseCounts;
use whitewater_campaign::run::{How, News, run_with_causes};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::summary::Summary;
use whitewater_report::json::End;
use whitewater_report::result::TestReport;
use whitewater_report::subject::{Asked, announcement};
use whitewater_sim::run::Settings;
use whitewater_sim::trace::Keep;
use whitewater_systems::Listed;

/// Runs the command `run`.
pub(crate) fn run(
    run: &Run,
    common: &Common,
    program: &str,
    systems: &[Listed],
    stop: &AtomicBool,
) -> Result<Exit, Error> {
    let began = Instant::now();
    let asked = Asked { judge: run.judge, ..run.runs.asked(program) };
    // Random seeds are announced even after an error in the scenarios.
    let loaded = prepare(&run.runs, common, program, systems).map_err(print_early);
    let seeds = run.seed.map(SeedRange::one).or_else(|| seeds_of(run.seeds, Some(SEEDS)));
    let loaded = loaded?;
    let rows = rows(&loaded, seeds, &asked, systems)?;
    let exports = Exports::open(run, &rows)?;
    let output = Output::open(run.runs.results.output.as_deref(), common.color)?;
    let mut printer = Printer::new(&rows, run, common, output);
    let tells_why = run.trace != Some(Trace::None);
    let how = How { settings: settings(run), twice: run.twice, tells_why, threads: run.runs.threads.count() };
    if !common.quiet {
        note_on_traces(run, &rows);
    }
    let (summaries, causes) = race(&rows, &how, common, stop, &mut printer);
    if !common.quiet && run.trace.is_none() && run.events.is_none() && run.seeds.is_none() {
        node_logs::note_hidden_lines();
    }
    let exported = exports.write(&rows, &summaries, &how.settings);
    let mut report =
        TestReport::of_scenarios(rows.iter().map(|row| row.subject.clone()).collect(), summaries);
    report.causes = causes;
    report.suggests_known_failures = common.project.is_some() || common.verbose;
    report.interrupted = stop.load(Ordering::Relaxed);
    let exit = exported.map_or_else(print_error, |()| report.status().into());
    let end = End::of(&report, run.twice, exit.code(), env(how.threads, began));
    printer.finish(&report, end).map(|()| exit)
}

fn settings(run: &Run) -> Settings {
    let traced = run.events.is_some() || matches!(run.trace, Some(Trace::Short | Trace::Full));
    let keep = if traced { Keep::All } else { Keep::Nothing };
    let (stop_early, history) = (run.runs.stop == Stop::Early, run.history.is_some());
    Settings { keep, stop_early, history, judge: run.judge, ..Settings::default() }
}

/// Prints the reason why a requested trace is not shown.
fn note_on_traces(run: &Run, rows: &[Row<'_>]) {
    let asked = matches!(run.trace, Some(Trace::Short | Trace::Full));
    if asked && rows.iter().any(|row| row.subject.seeds.count() > 1) {
        say("note: --trace needs a single seed; with many, only failures show a trace");
    }
}

/// Runs all rows that can be run. Prints each as soon as it and all rows before it have ended.
fn race(
    rows: &[Row<'_>],
    how: &How,
    common: &Common,
    stop: &AtomicBool,
    printer: &mut Printer<'_>,
) -> (Vec<Summary>, CauseCounts) {
    let batches: Vec<Batch<'_>> = rows.iter().filter_map(|row| row.batch.as_ref().ok().copied()).collect();
    let total: u128 = batches.iter().map(|batch| batch.seeds.count()).sum();
    if let Some(batch) = batches.iter().find(|batch| batch.seeds.count() > 1)
        && !common.quiet
    {
        let subjects: Vec<_> = rows.iter().filter(|row| row.batch.is_ok()).map(|row| &row.subject).collect();
        say(format_args!("{}, {}", announcement(&subjects), batch.seeds));
    }
    let mut progress = Progress::new(total, common);
    let (run, causes) = run_with_causes(&batches, how, stop, &mut |news| match news {
        News::Run { done, total, failed } => progress.update(done, total, failed),
        News::Leg(_, summary) => {
            progress.aside(|| printer.batch(summary));
            // After a closed pipe the runs continue, because the exit code still has to be true.
            if printer.has_failed() {
                stop.store(true, Ordering::Relaxed);
            }
        }
    });
    drop(progress);
    let mut run = run.into_iter();
    let summary = |row: &Row<'_>| match &row.batch {
        Ok(_) => run.next().expect("every batch has a summary"),
        Err(why) => row.refused(why),
    };
    (rows.iter().map(summary).collect(), causes)
}

//! Prints the results of `run` for a comparison.

use crate::args::choices::{RunFormat, select_trace_mode};
use crate::args::{GlobalArgs, RunCommandArgs};
use crate::comparison::ComparedRuns;
use crate::error::CliError;
use crate::exit::Exit;
use crate::output::Output;
use crate::output::campaign::{finish_report, report_environment};
use crate::run::printer::final_summary;
use std::time::Instant;
use whitewater_report::Comparison;
use whitewater_report::junit;
use whitewater_report::run_json::{CommandSummary, end_line, scenario_line};
use whitewater_report::scenario::{Verbosity, scenario_result};
use whitewater_report::scenario_line::Columns;
use whitewater_sim::trace::NodeLog;

/// Prints the table and the failures in the requested format.
pub(super) fn print_comparison(
    runs: &ComparedRuns,
    args: &RunCommandArgs,
    global_args: &GlobalArgs,
    mut output: Output,
    start_time: Instant,
) -> Result<Exit, CliError> {
    let (comparison, report, format) = (runs.comparison(), &runs.report, args.runs.results.format);
    let trace_mode = select_trace_mode(args.trace, global_args.verbose);
    let environment = report_environment(args.runs.threads.count(), start_time);
    let totals = CommandSummary::from_report(report, args.twice, runs.exit().code(), environment);
    let results = report.record.results();
    match format {
        RunFormat::Human => {
            let verbosity = Verbosity::from_flags(global_args.quiet, global_args.verbose, results.len());
            let columns = Columns::of(&report.record.subjects);
            for (subject, summary) in results.iter().filter(|_| verbosity == Verbosity::Verbose) {
                output.write_styled(&scenario_result(subject, summary, columns, trace_mode, verbosity));
            }
            output.write_styled(&comparison.to_text());
            output.write_styled(&final_summary(report, args.twice, trace_mode, verbosity, &|_, _| {
                NodeLog::default()
            }));
        }
        RunFormat::Json => output.write_text(&comparison.to_json(trace_mode, totals)),
        RunFormat::Ndjson => {
            results.iter().for_each(|(subject, summary)| {
                output.write_text(&scenario_line(subject, summary, trace_mode))
            });
            output.write_text(&(comparison.to_json_line() + &end_line(totals)));
        }
        RunFormat::Junit => output.write_text(&junit::report(report)),
        RunFormat::Github => output.write_text(&global_args.github.format_report(report)),
        RunFormat::Csv => output.write_text(&comparison.to_csv()),
        RunFormat::Markdown => {
            output.write_text(&comparison.to_markdown());
            output.write_text(&Comparison::markdown_remarks(&report.remarks()));
            if let Some(text) = runs.failure_text() {
                // Unlike a fenced block, an indented one cannot be ended by its content.
                output.write_text(&format!("\nFailures:\n\n    {}\n", text.replace('\n', "\n    ")));
            }
        }
    }
    if format.is_table() {
        runs.print_failures();
    }
    finish_report(output, format, &global_args.github, report).map(|()| runs.exit())
}

//! Prints the results of `run`: a line for each scenario, in order, as soon as it ends; then the failures.

use crate::args::choices::{RunFormat, select_trace_mode};
use crate::args::{GithubEnv, GlobalArgs, RunCommandArgs};
use crate::error::CliError;
use crate::input::batches::PreparedScenario;
use crate::output::Output;
use crate::output::campaign::finish_report;
use crate::replay::node_logs::collect_node_logs;
use whitewater_campaign::summary::Summary;
use whitewater_report::RunOverview;
use whitewater_report::admin_requests::admin_request_totals;
use whitewater_report::failure::{TraceMode, failure_sections_with_logs};
use whitewater_report::junit;
use whitewater_report::run_json::{CommandSummary, Document, end_line, scenario_line};
use whitewater_report::scenario::{Verbosity, scenario_result_with_logs};
use whitewater_report::scenario_line::Columns;
use whitewater_report::styled::StyledText;
use whitewater_report::subject::Subject;
use whitewater_report::test_report::TestReport;
use whitewater_report::totals::determinism_summary;
use whitewater_report::trace::LogSource;
use whitewater_sim::trace::NodeLog;
use whitewater_sim::verdict::Verdict;

/// Prints the result of each scenario, in the order in which the scenarios were given.
pub(crate) struct ResultPrinter<'a> {
    rows: &'a [PreparedScenario<'a>],
    columns: Columns,
    trace_mode: TraceMode,
    verbosity: Verbosity,
    format: RunFormat,
    output: Output,
    github: &'a GithubEnv,
    /// The number of scenarios whose result has been printed so far.
    printed_count: usize,
    /// Whether the only run gets an overview.
    pub(super) shows_overview: bool,
}

impl<'a> ResultPrinter<'a> {
    pub(crate) fn new(
        rows: &'a [PreparedScenario<'a>],
        args: &RunCommandArgs,
        global_args: &'a GlobalArgs,
        output: Output,
        shows_overview: bool,
    ) -> Self {
        let trace_mode = select_trace_mode(args.trace, global_args.verbose);
        let verbosity = Verbosity::from_flags(global_args.quiet, global_args.verbose, rows.len());
        let columns = Columns::of(rows.iter().map(|row| &row.scenario_info));
        Self {
            rows,
            columns,
            trace_mode,
            verbosity,
            format: args.runs.results.format,
            output,
            github: &global_args.github,
            printed_count: 0,
            shows_overview,
        }
    }

    /// Prints the result of the next scenario that ran, preceded by any skipped scenarios before it.
    pub(crate) fn print_next_result(&mut self, summary: &Summary) {
        while let Err(reason) = &self.rows[self.printed_count].batch {
            let skipped_summary = self.rows[self.printed_count].skipped_summary(reason);
            self.print_row(&skipped_summary);
        }
        self.print_row(summary);
    }

    /// Returns true if the output could not be written.
    pub(crate) fn has_write_error(&self) -> bool {
        self.output.has_write_error()
    }

    fn overview<'s>(&self, summary: &'s Summary) -> Option<RunOverview<'s>>
    where
        'a: 's,
    {
        RunOverview::new(&self.rows.first()?.scenario_info, summary).filter(|_| self.shows_overview)
    }

    fn print_row(&mut self, summary: &Summary) {
        let scenario_info = &self.rows[self.printed_count].scenario_info;
        self.printed_count += 1;
        match self.format {
            // The overview starts with the result line. It is printed last, when the room for it is known.
            RunFormat::Human if self.verbosity != Verbosity::Verbose && self.overview(summary).is_some() => {}
            RunFormat::Human => {
                self.output.write_styled(&scenario_result_with_logs(
                    scenario_info,
                    summary,
                    self.columns,
                    self.trace_mode,
                    self.verbosity,
                    &node_log_collector(self.rows),
                ));
            }
            RunFormat::Json | RunFormat::Junit | RunFormat::Github | RunFormat::Csv | RunFormat::Markdown => {
            }
            RunFormat::Ndjson => {
                self.output.write_text(&scenario_line(scenario_info, summary, self.trace_mode))
            }
        }
    }

    /// Prints the remaining results and the final summary.
    pub(crate) fn finish(
        mut self,
        report: &TestReport,
        command_summary: CommandSummary,
    ) -> Result<(), CliError> {
        for summary in &report.record.summaries[self.printed_count..] {
            self.print_row(summary);
        }
        let results = report.record.results();
        match self.format {
            RunFormat::Human => {
                let logs = node_log_collector(self.rows);
                let ending =
                    final_summary(report, command_summary.twice, self.trace_mode, self.verbosity, &logs);
                if let Some(overview) = results.first().and_then(|(_, summary)| self.overview(summary)) {
                    self.output.write_styled(&match self.verbosity == Verbosity::Verbose {
                        true => overview.in_detail(),
                        false => overview.on_screen_with(&ending),
                    });
                }
                self.output.write_styled(&ending);
            }
            RunFormat::Json => {
                self.output.write_text(&Document::new(&results, self.trace_mode, command_summary).to_json())
            }
            RunFormat::Ndjson => self.output.write_text(&end_line(command_summary)),
            RunFormat::Junit => self.output.write_text(&junit::report(report)),
            RunFormat::Github => self.output.write_text(&self.github.format_report(report)),
            RunFormat::Csv | RunFormat::Markdown => {
                unreachable!("these formats make the command a comparison")
            }
        }
        finish_report(self.output, self.format, self.github, report)
    }
}

/// Returns a function that collects the nodes' log output for a run of any of these scenarios.
fn node_log_collector(rows: &[PreparedScenario<'_>]) -> impl Fn(&Subject, &Verdict) -> NodeLog {
    |scenario_info, verdict| {
        let row = rows.iter().find(|row| row.scenario_info.id() == scenario_info.id());
        let batch = row.and_then(|row| row.batch.as_ref().ok());
        batch.map_or_else(NodeLog::default, |batch| {
            collect_node_logs(batch, verdict, scenario_info.asked.stop_early)
        })
    }
}

pub(super) fn final_summary(
    report: &TestReport,
    checked_determinism: bool,
    trace_mode: TraceMode,
    verbosity: Verbosity,
    logs: LogSource<'_>,
) -> StyledText {
    let summaries = &report.record.summaries;
    let mut text = StyledText::new();
    if verbosity == Verbosity::Verbose {
        text.append(report.totals_text())
            .append(admin_request_totals(summaries))
            .append(report.omitted_probe_lines());
    }
    if checked_determinism && verbosity > Verbosity::Quiet {
        text.append(determinism_summary(summaries));
    }
    text.append(failure_sections_with_logs(&report.record.results(), trace_mode, logs))
        .append(report.suggested_known_failures(verbosity == Verbosity::Verbose))
        .append(report.closing_lines());
    text
}

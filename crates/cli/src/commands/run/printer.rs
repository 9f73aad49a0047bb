//! Prints the results of `run`: a line for each scenario, in order, as soon as it ends; then the failures.

use crate::args::choices::{RunFormat, trace_detail};
use crate::args::{GithubEnv, GlobalArgs, Run};
use crate::error::Error;
use crate::input::batches::ScenarioRow;
use crate::output::Output;
use crate::output::campaign::finish_report;
use crate::replay::node_logs::collect_logs;
use whitewater_campaign::summary::Summary;
use whitewater_report::admin_requests::admin_request_totals;
use whitewater_report::failure::{TraceMode, failure_sections_with_logs};
use whitewater_report::internal::TestReportExt;
use whitewater_report::junit;
use whitewater_report::run_json::{CommandSummary, Document, end_line, scenario_line};
use whitewater_report::scenario::{Verbosity, result_with_logs};
use whitewater_report::scenario_line::Columns;
use whitewater_report::styled::StyledText;
use whitewater_report::subject::Subject;
use whitewater_report::test_report::TestReport;
use whitewater_report::totals::{determinism_summary, sum, totals_text};
use whitewater_report::trace::LogSource;
use whitewater_sim::trace::NodeLog;
use whitewater_sim::verdict::Verdict;

/// Prints results in order.
pub(crate) struct Printer<'a> {
    rows: &'a [ScenarioRow<'a>],
    columns: Columns,
    detail: TraceMode,
    verbosity: Verbosity,
    format: RunFormat,
    output: Output,
    github: &'a GithubEnv,
    /// The number of rows printed so far.
    printed: usize,
}

impl<'a> Printer<'a> {
    pub(crate) fn new(
        rows: &'a [ScenarioRow<'a>],
        run: &Run,
        common: &'a GlobalArgs,
        output: Output,
    ) -> Self {
        let detail = trace_detail(run.trace, common.verbose);
        let verbosity = Verbosity::from_flags(common.quiet, common.verbose, rows.len());
        let columns = Columns::of(rows.iter().map(|row| &row.subject));
        Self {
            rows,
            columns,
            detail,
            verbosity,
            format: run.runs.results.format,
            output,
            github: &common.github,
            printed: 0,
        }
    }

    /// Prints the result of the next batch. Before it, prints the rows that cannot be run.
    pub(crate) fn print_batch(&mut self, summary: &Summary) {
        while let Err(reason) = &self.rows[self.printed].batch {
            let skipped = self.rows[self.printed].skipped_summary(reason);
            self.print_row(&skipped);
        }
        self.print_row(summary);
    }

    /// Returns true if the output could not be written.
    pub(crate) fn has_failed(&self) -> bool {
        self.output.has_failed()
    }

    fn print_row(&mut self, summary: &Summary) {
        let subject = &self.rows[self.printed].subject;
        self.printed += 1;
        match self.format {
            RunFormat::Human => {
                self.output.write_styled(&result_with_logs(
                    subject,
                    summary,
                    self.columns,
                    self.detail,
                    self.verbosity,
                    &log_source(self.rows),
                ));
            }
            RunFormat::Json | RunFormat::Junit | RunFormat::Github => {}
            RunFormat::Ndjson => self.output.text(&scenario_line(subject, summary, self.detail)),
        }
    }

    /// Prints the remaining results and the final summary.
    pub(crate) fn finish(mut self, report: &TestReport, end: CommandSummary) -> Result<(), Error> {
        for summary in &report.record.summaries[self.printed..] {
            self.print_row(summary);
        }
        let results = report.record.results();
        match self.format {
            RunFormat::Human => self.output.write_styled(&final_summary(
                report,
                end.twice,
                self.detail,
                self.verbosity,
                &log_source(self.rows),
            )),
            RunFormat::Json => self.output.text(&Document::new(&results, self.detail, end).to_json()),
            RunFormat::Ndjson => self.output.text(&end_line(end)),
            RunFormat::Junit => self.output.text(&junit::report(report)),
            RunFormat::Github => self.output.text(&self.github.document(report)),
        }
        finish_report(self.output, self.format, self.github, report)
    }
}

/// Returns a function that collects the node logs for any run of these rows.
fn log_source(rows: &[ScenarioRow<'_>]) -> impl Fn(&Subject, &Verdict) -> NodeLog {
    |subject, verdict| {
        let row = rows.iter().find(|row| row.subject.file == subject.file);
        let batch = row.and_then(|row| row.batch.as_ref().ok());
        batch.map_or_else(NodeLog::default, |batch| collect_logs(batch, verdict, subject.asked.stop_early))
    }
}

fn final_summary(
    report: &TestReport,
    twice: bool,
    detail: TraceMode,
    verbosity: Verbosity,
    logs: LogSource<'_>,
) -> StyledText {
    let summaries = &report.record.summaries;
    let mut text = StyledText::new();
    if verbosity == Verbosity::Verbose {
        text.append(totals_text(&sum(summaries)))
            .append(admin_request_totals(summaries))
            .append(report.omitted_probe_lines());
    }
    if twice && verbosity > Verbosity::Quiet {
        text.append(determinism_summary(summaries));
    }
    text.append(report.suggested_known_failures(verbosity == Verbosity::Verbose));
    text.append(failure_sections_with_logs(&report.record.results(), detail, logs))
        .append(report.closing_lines());
    text
}

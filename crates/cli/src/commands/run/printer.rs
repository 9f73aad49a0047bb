//! Prints the results of `run`: a line for each scenario, in order, as soon as it ends; then the failures.

use crate::args::choices::{RunFormat, shown};
use crate::args::{Common, Github, Run};
use crate::error::Error;
use crate::input::batches::Row;
use crate::output::Output;
use crate::output::campaign::finish_report;
use crate::replay::node_logs::log_of;
use whitewater_campaign::summary::Summary;
use whitewater_report::administered::administered;
use whitewater_report::entry::{Talk, result_with_logs};
use whitewater_report::failure::{Shown, all_blocks_with_logs};
use whitewater_report::internal::TestReportExt;
use whitewater_report::json::{Document, End, end_line, scenario_line};
use whitewater_report::junit;
use whitewater_report::line::Columns;
use whitewater_report::page::Page;
use whitewater_report::result::TestReport;
use whitewater_report::subject::Subject;
use whitewater_report::totals::{repeated, seen, sum};
use whitewater_report::trace::LogSource;
use whitewater_sim::trace::NodeLog;
use whitewater_sim::verdict::Verdict;

/// Prints results in order.
pub(crate) struct Printer<'a> {
    rows: &'a [Row<'a>],
    columns: Columns,
    shown: Shown,
    talk: Talk,
    format: RunFormat,
    output: Output,
    github: &'a Github,
    /// The number of rows that are printed.
    printed: usize,
}

impl<'a> Printer<'a> {
    /// A printer for these rows.
    pub(crate) fn new(rows: &'a [Row<'a>], run: &Run, common: &'a Common, output: Output) -> Self {
        let shown = shown(run.trace, common.verbose);
        let talk = Talk::of(common.quiet, common.verbose, rows.len());
        let columns = Columns::of(rows.iter().map(|row| &row.subject));
        Self {
            rows,
            columns,
            shown,
            talk,
            format: run.runs.results.format,
            output,
            github: &common.github,
            printed: 0,
        }
    }

    /// Prints the result of the next batch. Before it, prints the rows that cannot be run.
    pub(crate) fn batch(&mut self, summary: &Summary) {
        while let Err(why) = &self.rows[self.printed].batch {
            let refused = self.rows[self.printed].refused(why);
            self.row(&refused);
        }
        self.row(summary);
    }

    /// Returns true if the output could not be written.
    pub(crate) fn has_failed(&self) -> bool {
        self.output.has_failed()
    }

    fn row(&mut self, summary: &Summary) {
        let subject = &self.rows[self.printed].subject;
        self.printed += 1;
        match self.format {
            RunFormat::Human => {
                self.output.page(&result_with_logs(
                    subject,
                    summary,
                    self.columns,
                    self.shown,
                    self.talk,
                    &logs(self.rows),
                ));
            }
            RunFormat::Json | RunFormat::Junit | RunFormat::Github => {}
            RunFormat::Ndjson => self.output.text(&scenario_line(subject, summary, self.shown)),
        }
    }

    /// Prints the remaining results and the end.
    pub(crate) fn finish(mut self, report: &TestReport, end: End) -> Result<(), Error> {
        for summary in &report.record.summaries[self.printed..] {
            self.row(summary);
        }
        let results = report.record.results();
        match self.format {
            RunFormat::Human => {
                self.output.page(&last_lines(report, end.twice, self.shown, self.talk, &logs(self.rows)))
            }
            RunFormat::Json => self.output.text(&Document::new(&results, self.shown, end).text()),
            RunFormat::Ndjson => self.output.text(&end_line(end)),
            RunFormat::Junit => self.output.text(&junit::report(report)),
            RunFormat::Github => self.output.text(&self.github.document(report)),
        }
        finish_report(self.output, self.format, self.github, report)
    }
}

/// Finds the log lines of any run of these rows.
fn logs(rows: &[Row<'_>]) -> impl Fn(&Subject, &Verdict) -> NodeLog {
    |subject, verdict| {
        let row = rows.iter().find(|row| row.subject.file == subject.file);
        let batch = row.and_then(|row| row.batch.as_ref().ok());
        batch.map_or_else(NodeLog::default, |batch| log_of(batch, verdict, subject.asked.stop_early))
    }
}

fn last_lines(report: &TestReport, twice: bool, shown: Shown, talk: Talk, logs: LogSource<'_>) -> Page {
    let summaries = &report.record.summaries;
    let mut page = Page::new();
    if talk == Talk::Verbose {
        page.append(seen(&sum(summaries)))
            .append(administered(summaries))
            .append(report.omitted_probe_lines());
    }
    if twice && talk > Talk::Quiet {
        page.append(repeated(summaries));
    }
    page.append(report.suggested_known_failures(talk == Talk::Verbose));
    page.append(all_blocks_with_logs(&report.record.results(), shown, logs)).append(report.closing_lines());
    page
}

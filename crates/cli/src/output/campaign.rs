//! Prints the results of a campaign in the requested format.

use crate::args::choices::RunFormat;
use crate::args::{Common, Github};
use crate::error::Error;
use crate::exit::Exit;
use crate::output::{Output, print_early};
use std::time::Instant;
use whitewater_campaign::group::Group;
use whitewater_report::campaign::Failed;
use whitewater_report::entry::Talk;
use whitewater_report::json::{End, Env};
use whitewater_report::result::TestReport;
use whitewater_report::subject::Subject;
use whitewater_report::{campaign, junit};

/// The results of a campaign, and how to write them.
pub(crate) struct Told<'a> {
    /// The results.
    pub(crate) report: &'a TestReport,
    /// The options that all commands share.
    pub(crate) common: &'a Common,
    /// The format for standard output.
    pub(crate) format: RunFormat,
    /// The exit code of the command.
    pub(crate) exit: Exit,
    /// The values that depend on the machine and the time.
    pub(crate) env: Env,
}

impl Told<'_> {
    /// Writes the results to standard output, or to the requested file.
    ///
    /// # Errors
    ///
    /// Returns an error if that fails.
    pub(crate) fn print(&self, mut output: Output) -> Result<(), Error> {
        match self.format {
            RunFormat::Human => {
                let talk =
                    Talk::of(self.common.quiet, self.common.verbose, self.report.record.subjects.len());
                output.page(&self.report.page(talk));
            }
            RunFormat::Json => output.text(&self.report.document(self.exit.code(), Some(self.env.clone()))),
            RunFormat::Ndjson => self.lines().for_each(|line| output.text(&line)),
            RunFormat::Junit => output.text(&junit::report(self.report)),
            RunFormat::Github => output.text(&self.common.github.document(self.report)),
        }
        finish_report(output, self.format, &self.common.github, self.report)
    }

    /// The lines of JSON after those of [`Live`]: one for each scenario, one for each group of failures, and the end.
    fn lines(&self) -> impl Iterator<Item = String> {
        let results = self.report.record.results().into_iter();
        let scenarios = results.map(|(subject, summary)| campaign::scenario_line(subject, summary));
        let kinds = self.report.record.groups.iter().map(campaign::kind_line);
        let end = End::of(self.report, false, self.exit.code(), self.env.clone());
        scenarios.chain(kinds).chain([campaign::end_line(end)])
    }
}

/// Ends the output of a report, and passes the report to GitHub Actions even if that output failed.
pub(crate) fn finish_report(
    output: Output,
    format: RunFormat,
    github: &Github,
    report: &TestReport,
) -> Result<(), Error> {
    let taken = format != RunFormat::Human && output.is_standard();
    let written = output.finish_result();
    // Both errors are printed, and the first decides the exit code.
    written.and(github.tell(taken, report).map_err(print_early))
}

/// Writes lines of JSON while a campaign runs, if that is the requested format.
pub(crate) struct Live<'a> {
    subjects: Vec<&'a Subject>,
    output: Option<&'a mut Output>,
}

impl<'a> Live<'a> {
    /// Writes the line about what will run.
    pub(crate) fn begin(subjects: Vec<&'a Subject>, format: RunFormat, output: &'a mut Output) -> Self {
        let mut output = Some(output).filter(|_| format == RunFormat::Ndjson);
        let begin = || campaign::begin_line(subjects.iter().copied());
        output.iter_mut().for_each(|output| output.text(&begin()));
        Self { subjects, output }
    }

    /// Writes the line about a failure.
    pub(crate) fn failed(&mut self, failure: &Group) {
        let subject = self.subjects.iter().find(|subject| subject.file == failure.scenario);
        if let (Some(output), Some(subject)) = (&mut self.output, subject) {
            let Group { seed, property, step, .. } = *failure;
            let capsule = failure.capsule.as_deref();
            output.text(&campaign::failed_line(Failed { subject, seed, property, step, capsule }));
        }
    }
}

/// The values that depend on the machine and the time.
pub(crate) fn env(threads: usize, began: Instant) -> Env {
    let elapsed_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
    Env { version: env!("CARGO_PKG_VERSION"), threads, elapsed_ms }
}

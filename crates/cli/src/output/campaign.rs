//! Prints the results of a campaign in the requested format.

use crate::args::choices::RunFormat;
use crate::args::{GithubEnv, GlobalArgs};
use crate::error::Error;
use crate::exit::Exit;
use crate::output::{Output, print_early};
use std::time::Instant;
use whitewater_campaign::group::FailureGroup;
use whitewater_report::campaign_lines::FailedRun;
use whitewater_report::run_json::{CommandSummary, Env};
use whitewater_report::scenario::Verbosity;
use whitewater_report::subject::Subject;
use whitewater_report::test_report::TestReport;
use whitewater_report::{campaign_lines, junit};

/// The results of a campaign, and how to write them.
pub(crate) struct CampaignOutput<'a> {
    /// The results.
    pub(crate) report: &'a TestReport,
    /// The options that all commands share.
    pub(crate) common: &'a GlobalArgs,
    /// The format for standard output.
    pub(crate) format: RunFormat,
    /// The exit code of the command.
    pub(crate) exit: Exit,
    /// The values that depend on the machine and the time.
    pub(crate) env: Env,
}

impl CampaignOutput<'_> {
    /// Writes the results to standard output, or to the requested file.
    ///
    /// # Errors
    ///
    /// Returns an error if that fails.
    pub(crate) fn print(&self, mut output: Output) -> Result<(), Error> {
        match self.format {
            RunFormat::Human => {
                let verbosity = Verbosity::from_flags(
                    self.common.quiet,
                    self.common.verbose,
                    self.report.record.subjects.len(),
                );
                output.write_styled(&self.report.render(verbosity));
            }
            RunFormat::Json => output.text(&self.report.document(self.exit.code(), Some(self.env.clone()))),
            RunFormat::Ndjson => self.ndjson_lines().for_each(|line| output.text(&line)),
            RunFormat::Junit => output.text(&junit::report(self.report)),
            RunFormat::Github => output.text(&self.common.github.document(self.report)),
        }
        finish_report(output, self.format, &self.common.github, self.report)
    }

    /// The lines of JSON after those of [`LiveOutput`]: one for each scenario, one for each group of failures, and the end.
    fn ndjson_lines(&self) -> impl Iterator<Item = String> {
        let results = self.report.record.results().into_iter();
        let scenarios = results.map(|(subject, summary)| campaign_lines::scenario_line(subject, summary));
        let groups = self.report.record.groups.iter().map(campaign_lines::group_line);
        let end = CommandSummary::from_report(self.report, false, self.exit.code(), self.env.clone());
        scenarios.chain(groups).chain([campaign_lines::end_line(end)])
    }
}

/// Ends the output of a report, and passes the report to GitHub Actions even if that output failed.
pub(crate) fn finish_report(
    output: Output,
    format: RunFormat,
    github: &GithubEnv,
    report: &TestReport,
) -> Result<(), Error> {
    let stdout_is_structured = format != RunFormat::Human && output.is_stdout();
    let written = output.finish_result();
    // Both errors are printed, and the first decides the exit code.
    written.and(github.publish(stdout_is_structured, report).map_err(print_early))
}

/// Streams NDJSON lines while a campaign runs, if that is the requested format.
pub(crate) struct LiveOutput<'a> {
    subjects: Vec<&'a Subject>,
    output: Option<&'a mut Output>,
}

impl<'a> LiveOutput<'a> {
    /// Writes the opening line, which lists the scenarios.
    pub(crate) fn begin(subjects: Vec<&'a Subject>, format: RunFormat, output: &'a mut Output) -> Self {
        let mut output = Some(output).filter(|_| format == RunFormat::Ndjson);
        let header = || campaign_lines::begin_line(subjects.iter().copied());
        output.iter_mut().for_each(|output| output.text(&header()));
        Self { subjects, output }
    }

    /// Writes the line about a failure.
    pub(crate) fn report_failure(&mut self, failure: &FailureGroup) {
        let subject = self.subjects.iter().find(|subject| subject.file == failure.scenario);
        if let (Some(output), Some(subject)) = (&mut self.output, subject) {
            let FailureGroup { seed, property, step, .. } = *failure;
            let capsule = failure.capsule.as_deref();
            output.text(&campaign_lines::failed_line(FailedRun { subject, seed, property, step, capsule }));
        }
    }
}

/// Collects the machine-dependent values of a report: version, threads and elapsed time.
pub(crate) fn run_env(threads: usize, started: Instant) -> Env {
    let elapsed_ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
    Env { version: env!("CARGO_PKG_VERSION"), threads, elapsed_ms }
}

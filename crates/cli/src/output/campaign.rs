//! Prints the results of a campaign in the requested format.

use crate::args::choices::RunFormat;
use crate::args::{GithubEnv, GlobalArgs};
use crate::error::CliError;
use crate::exit::Exit;
use crate::output::{Output, print_and_silence};
use std::time::Instant;
use whitewater_campaign::group::FailureGroup;
use whitewater_report::campaign_lines::{FailedRun, component_line};
use whitewater_report::run_json::{CommandSummary, Env};
use whitewater_report::scenario::Verbosity;
use whitewater_report::subject::Subject;
use whitewater_report::test_report::TestReport;
use whitewater_report::{campaign_lines, junit};

/// The results of a campaign, and how to write them.
pub(crate) struct CampaignOutput<'a> {
    pub(crate) report: &'a TestReport,
    pub(crate) global_args: &'a GlobalArgs,
    /// The format for standard output.
    pub(crate) format: RunFormat,
    /// The exit code of the command.
    pub(crate) exit_code: Exit,
    /// The report values that vary between invocations: version, thread count and elapsed time.
    pub(crate) env: Env,
}

impl CampaignOutput<'_> {
    /// Writes the results to standard output, or to the requested file.
    ///
    /// # Errors
    ///
    /// Returns an error if the results cannot be written.
    pub(crate) fn print(&self, mut output: Output) -> Result<(), CliError> {
        match self.format {
            RunFormat::Human => {
                let verbosity = Verbosity::from_flags(
                    self.global_args.quiet,
                    self.global_args.verbose,
                    self.report.record.subjects.len(),
                );
                output.write_styled(&self.report.render(verbosity));
            }
            RunFormat::Json => {
                output.write_text(&self.report.document(self.exit_code.code(), Some(self.env.clone())))
            }
            RunFormat::Ndjson => self.ndjson_lines().for_each(|line| output.write_text(&line)),
            RunFormat::Junit => output.write_text(&junit::report(self.report)),
            RunFormat::Github => output.write_text(&self.global_args.github.format_report(self.report)),
            RunFormat::Csv | RunFormat::Markdown => unreachable!("only `run` accepts these formats"),
        }
        finish_report(output, self.format, &self.global_args.github, self.report)
    }

    /// Returns the NDJSON lines that follow the streamed lines of [`NdjsonStream`]: one per scenario,
    /// one per failure group, one per component, and a final summary line.
    fn ndjson_lines(&self) -> impl Iterator<Item = String> {
        let results = self.report.record.results().into_iter();
        let scenario_lines =
            results.map(|(scenario_info, summary)| campaign_lines::scenario_line(scenario_info, summary));
        let group_lines = self.report.record.groups.iter().map(campaign_lines::group_line);
        let command_summary =
            CommandSummary::from_report(self.report, false, self.exit_code.code(), self.env.clone());
        let component_lines = self.report.components().iter().map(component_line);
        scenario_lines
            .chain(group_lines)
            .chain(component_lines)
            .chain([campaign_lines::end_line(command_summary)])
    }
}

/// Finishes writing a report, then publishes the report to GitHub Actions, even if the writing
/// failed.
pub(crate) fn finish_report(
    output: Output,
    format: RunFormat,
    github: &GithubEnv,
    report: &TestReport,
) -> Result<(), CliError> {
    let stdout_is_structured = format != RunFormat::Human && output.is_stdout();
    let write_result = output.finish_or_delete();
    // If writing and publishing both fail, both errors are printed, and the write error decides the
    // exit code.
    write_result.and(github.publish(stdout_is_structured, report).map_err(print_and_silence))
}

/// Streams NDJSON lines while a campaign runs, if that is the requested format.
pub(crate) struct NdjsonStream<'a> {
    scenarios: Vec<&'a Subject>,
    output: Option<&'a mut Output>,
}

impl<'a> NdjsonStream<'a> {
    /// Writes the opening line, which lists the scenarios.
    pub(crate) fn begin(scenarios: Vec<&'a Subject>, format: RunFormat, output: &'a mut Output) -> Self {
        let mut output = (format == RunFormat::Ndjson).then_some(output);
        let header_line = || campaign_lines::begin_line(scenarios.iter().copied());
        output.iter_mut().for_each(|output| output.write_text(&header_line()));
        Self { scenarios, output }
    }

    /// Writes the NDJSON line that announces a failed run.
    pub(crate) fn report_failure(&mut self, failure: &FailureGroup) {
        let scenario_info =
            self.scenarios.iter().find(|scenario_info| scenario_info.id() == failure.scenario);
        if let (Some(output), Some(scenario_info)) = (&mut self.output, scenario_info) {
            let FailureGroup { seed, property, step, .. } = *failure;
            let capsule = failure.capsule.as_deref();
            output.write_text(&campaign_lines::failed_line(FailedRun {
                subject: scenario_info,
                seed,
                property,
                step,
                capsule,
            }));
        }
    }
}

/// Collects the machine-dependent values of a report: version, threads and elapsed time.
pub(crate) fn report_environment(threads: usize, start_time: Instant) -> Env {
    let elapsed_ms = u64::try_from(start_time.elapsed().as_millis()).unwrap_or(u64::MAX);
    Env { version: env!("CARGO_PKG_VERSION"), threads, elapsed_ms }
}

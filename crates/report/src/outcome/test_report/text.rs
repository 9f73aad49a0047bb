//! The text output of a campaign.

use crate::outcome::record::Record;
use crate::outcome::test_report::conclusion::TestReportExt;
use crate::outcome::test_report::{Regressions, TestReport};
use crate::sections::admin_requests::admin_request_totals;
use crate::sections::component;
use crate::sections::failure::TraceMode;
use crate::sections::failure_groups::{
    self, RetriedFailure, RetryResult, determinism_summary, failing_seeds, failure_sections, saved_failures,
};
use crate::sections::headline::{Severity, join_by_severity};
use crate::sections::scenario::{Verbosity, scenario_result};
use crate::sections::scenario_line::Columns;
use crate::sections::totals::{sum_totals, totals_text};
use crate::text::styled::StyledText;

impl TestReport {
    /// Formats what was tested, the failures (worst last) and the result.
    #[must_use]
    pub fn render(&self, verbosity: Verbosity) -> StyledText {
        let Record { subjects, summaries, groups, earlier: retried_failures, hung: hung_runs, .. } =
            &self.record;
        let (program, results, verbose) =
            (self.record.command_prefix(), self.record.results(), verbosity == Verbosity::Verbose);
        let is_in_failure_group = |failure: &RetriedFailure| {
            failure.fate == RetryResult::Fails
                && groups.iter().any(|group| group.capsule.as_ref() == Some(&failure.path))
        };
        let listed_failures: Vec<RetriedFailure> = retried_failures
            .iter()
            .filter(|failure| verbose || !is_in_failure_group(failure))
            .cloned()
            .collect();
        let mut output = saved_failures(program, &listed_failures, &self.evidence);
        if let Some(regressions) = self
            .regressions
            .as_ref()
            .filter(|regressions| verbose || regressions.only && verbosity != Verbosity::Quiet)
        {
            output.append(regressions.passed_lines(verbose));
        }
        let columns = Columns::of(subjects);
        // A suite has dozens of scenarios, so print no line for those that pass. The coverage summary at
        // the end accounts for them.
        let verbosity = if self.suite.is_some() && !verbose { Verbosity::Quiet } else { verbosity };
        for (subject, summary) in &results {
            output.append(scenario_result(subject, summary, columns, TraceMode::Nothing, verbosity));
            if verbose {
                output.append(failing_seeds(summary));
            }
        }
        if verbose && !self.has_only_regressions() && !self.has_only_components() {
            output
                .append(totals_text(&sum_totals(summaries)))
                .append(admin_request_totals(summaries))
                .append(determinism_summary(summaries));
            output.append(self.omitted_probe_lines());
        }
        output.append(self.suggested_known_failures(verbose));
        let mut sections = failure_sections(&results, groups, retried_failures, &self.capsule_seeds, verbose);
        sections.extend(
            hung_runs
                .chunks(1)
                .map(|hung_run| (Severity::Panic, failure_groups::hung_run_sections(program, hung_run))),
        );
        sections.extend(self.over_limit_failure_sections());
        sections
            .extend(self.components.iter().flat_map(|results| component::failure_sections(results, verbose)));
        sections.splice(..0, self.regressions.iter().flat_map(Regressions::failure_sections));
        output.append(join_by_severity(sections)).append(self.closing_lines());
        output
    }
}

//! The text output of a campaign.

use crate::outcome::record::Record;
use crate::outcome::test_report::conclusion::TestReportExt;
use crate::outcome::test_report::{Regressions, TestReport};
use crate::sections::admin_requests::admin_request_totals;
use crate::sections::failure::TraceMode;
use crate::sections::failure_groups::{
    self, RetriedFailure, RetryResult, determinism_summary, failing_seeds, failure_sections, saved_failures,
};
use crate::sections::headline::{Severity, worst_last};
use crate::sections::scenario::{Verbosity, result};
use crate::sections::scenario_line::Columns;
use crate::sections::totals::{sum, totals_text};
use crate::text::styled::StyledText;

impl TestReport {
    /// Formats what was tested, the failures (worst last) and the result.
    #[must_use]
    pub fn render(&self, verbosity: Verbosity) -> StyledText {
        let Record { subjects, summaries, groups, earlier: retried, hung, .. } = &self.record;
        let (program, results, verbose) =
            (self.record.command_prefix(), self.record.results(), verbosity == Verbosity::Verbose);
        let is_found_again = |failure: &RetriedFailure| {
            failure.fate == RetryResult::Fails
                && groups.iter().any(|group| group.capsule.as_ref() == Some(&failure.path))
        };
        let saved: Vec<RetriedFailure> =
            retried.iter().filter(|failure| verbose || !is_found_again(failure)).cloned().collect();
        let mut output = saved_failures(program, &saved, &self.evidence);
        if let Some(regressions) = self
            .regressions
            .as_ref()
            .filter(|regressions| verbose || regressions.only && verbosity != Verbosity::Quiet)
        {
            output.append(regressions.passed_lines(verbose));
        }
        let columns = Columns::of(subjects);
        // A suite has dozens of scenarios, which its closing lines summarise.
        let verbosity = if self.suite.is_some() && !verbose { Verbosity::Quiet } else { verbosity };
        for (subject, summary) in &results {
            output.append(result(subject, summary, columns, TraceMode::Nothing, verbosity));
            if verbose {
                output.append(failing_seeds(summary));
            }
        }
        if verbose && !self.has_only_regressions() {
            output
                .append(totals_text(&sum(summaries)))
                .append(admin_request_totals(summaries))
                .append(determinism_summary(summaries));
            output.append(self.omitted_probe_lines());
        }
        output.append(self.suggested_known_failures(verbose));
        let mut failures = failure_sections(&results, groups, retried, &self.capsule_seeds, verbose);
        failures.extend(hung.chunks(1).map(|run| (Severity::Panic, failure_groups::hung(program, run))));
        failures.extend(self.frequency_failures());
        failures.splice(..0, self.regressions.iter().flat_map(Regressions::failure_sections));
        output.append(worst_last(failures)).append(self.closing_lines());
        output
    }
}

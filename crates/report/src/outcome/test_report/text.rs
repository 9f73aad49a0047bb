//! The text output of a campaign.

use crate::outcome::record::Record;
use crate::outcome::test_report::conclusion::TestReportExt;
use crate::outcome::test_report::{Regressions, Status, TestReport};
use crate::sections::activity::activity_lines;
use crate::sections::admin_requests::admin_request_totals;
use crate::sections::component;
use crate::sections::failure::TraceMode;
use crate::sections::failure_groups::{
    self, RetriedFailure, RetryResult, determinism_summary, failing_seeds, failure_sections, saved_failures,
};
use crate::sections::headline::{FailureSection, Severity, join_by_severity};
use crate::sections::scenario::{Verbosity, scenario_result};
use crate::sections::scenario_line::Columns;
use crate::sections::totals::{sum_totals, totals_of_scenarios};
use crate::text::styled::StyledText;
use std::slice;
use whitewater_campaign::internal::recovery_crashes;

impl TestReport {
    /// Formats what was tested, the failures (worst last) and the result.
    #[must_use]
    pub fn render(&self, verbosity: Verbosity) -> StyledText {
        let Record { subjects, summaries, earlier: retried_failures, .. } = &self.record;
        let (results, verbose) = (self.record.results(), verbosity == Verbosity::Verbose);
        let not_reproduced = retried_failures.iter().filter(|failure| failure.fate != RetryResult::Fails);
        let not_reproduced = Vec::from_iter(not_reproduced.cloned());
        let mut output = saved_failures(self.record.command_prefix(), &not_reproduced, &self.evidence);
        if let Some(regressions) = self
            .regressions
            .as_ref()
            .filter(|regressions| verbose || regressions.only && verbosity != Verbosity::Quiet)
        {
            output.append(regressions.passed_lines(verbose));
        }
        let columns = Columns::of(subjects);
        let is_quiet = verbosity == Verbosity::Quiet;
        // A suite has dozens of scenarios, so print no line for those that pass. The coverage summary at
        // the end accounts for them.
        let verbosity = if self.suite.is_some() && !verbose { Verbosity::Quiet } else { verbosity };
        for (subject, summary) in &results {
            output.append(scenario_result(subject, summary, columns, TraceMode::Nothing, verbosity));
            if verbose {
                output.append(failing_seeds(summary));
            }
        }
        if verbose && !subjects.is_empty() {
            output
                .append(totals_of_scenarios(&sum_totals(summaries), subjects))
                .append(admin_request_totals(summaries))
                .append(determinism_summary(summaries));
            output.append(self.omitted_probe_lines());
        }
        let sections = self.failure_sections(verbose);
        if self.status() == Status::Passed && !is_quiet {
            output.append(activity_lines(summaries, recovery_crashes(&self.causes)));
        }
        // What is untested does not matter until the failure is fixed.
        if verbose || sections.is_empty() {
            output.append(self.coverage_lines());
        }
        // The failure must stay on the screen, so the notes precede it.
        output.append(self.note_lines()).append(join_by_severity(sections));
        output.append(self.suggested_known_failures(verbose)).append(self.result_line());
        output
    }

    /// Lists all failures. Among those of equal severity, a later one is printed later.
    pub(super) fn failure_sections(&self, verbose: bool) -> Vec<FailureSection> {
        let Record { groups, earlier: retried_failures, hung: hung_runs, .. } = &self.record;
        let program = self.record.command_prefix();
        let is_in_failure_group = |failure: &RetriedFailure| {
            groups.iter().any(|group| group.capsule.as_ref() == Some(&failure.path))
        };
        let reproduced_failures = retried_failures.iter().filter(|failure| {
            failure.fate == RetryResult::Fails && (verbose || !is_in_failure_group(failure))
        });
        let mut sections = Vec::from_iter(reproduced_failures.map(|failure| FailureSection {
            severity: Severity::from_property(failure.property),
            text: saved_failures(program, slice::from_ref(failure), &self.evidence),
            capsule: Some(failure.path.clone()),
        }));
        sections.extend(self.regressions.iter().flat_map(Regressions::failure_sections));
        let results = self.record.results();
        sections.extend(failure_sections(&results, groups, retried_failures, &self.capsule_seeds, verbose));
        let hung_run_section = |run| (Severity::Panic, failure_groups::hung_run_sections(program, run));
        sections.extend(hung_runs.chunks(1).map(hung_run_section).map(FailureSection::from));
        sections.extend(self.baseline_failure_sections().map(FailureSection::from));
        sections.extend(self.over_limit_failure_sections().map(FailureSection::from));
        sections
            .extend(self.components.iter().flat_map(|results| component::failure_sections(results, verbose)));
        sections
    }
}

//! The text output of a campaign.

use crate::outcome::items::{ItemKind, ItemVerdict};
use crate::outcome::record::Record;
use crate::outcome::test_report::{Regressions, Status, TestReport};
use crate::sections::activity::activity_lines;
use crate::sections::admin_requests::admin_request_totals;
use crate::sections::component;
use crate::sections::failure::TraceMode;
use crate::sections::failure_groups::{
    self, RetriedFailure, RetryResult, determinism_summary, failing_seeds, failure_sections, saved_failures,
};
use crate::sections::headline::{FailureSection, Severity, detail_line, join_by_severity, replay_line};
use crate::sections::scenario::{Verbosity, scenario_result};
use crate::sections::scenario_line::Columns;
use crate::sections::totals::{sum_totals, totals_of_scenarios};
use crate::text::format::{pluralize, printable};
use crate::text::styled::{Style, StyledText};
use std::slice;

impl TestReport {
    /// Formats what was tested, the failures (worst last) and the result.
    #[must_use]
    pub fn render(&self, verbosity: Verbosity) -> StyledText {
        let Record { subjects, summaries, earlier: retried_failures, .. } = &self.record;
        let (results, verbose) = (self.record.results(), verbosity == Verbosity::Verbose);
        let not_reproduced = retried_failures.iter().filter(|failure| failure.fate != RetryResult::Fails);
        let not_reproduced = Vec::from_iter(not_reproduced.cloned());
        let mut output = saved_failures(self.record.command_prefix(), &not_reproduced, &self.evidence);
        if let Some(regressions) = self.regressions.as_ref().filter(|_| verbose) {
            output.append(regressions.passed_lines());
        }
        let columns = Columns::of(subjects);
        let is_quiet = verbosity == Verbosity::Quiet;
        // A suite has dozens of scenarios, so print no line for those that pass. The coverage summary at
        // the end accounts for them.
        for (subject, summary) in results.iter().filter(|_| verbose || self.suite.is_none()) {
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
            output.append(self.omitted_probe_lines()).append(self.set_aside_lines());
        }
        let sections = self.failure_sections(verbose);
        // Only `test` has regressions, if only an empty list of them.
        if self.regressions.is_some() && !verbose && sections.is_empty() {
            output.append(self.brief_coverage_lines());
        } else {
            if self.status() == Status::Passed && !is_quiet {
                output.append(activity_lines(summaries));
            }
            // What is untested does not matter until the failure is fixed.
            if verbose || sections.is_empty() {
                output.append(self.coverage_lines());
            }
            // The failure must stay on the screen, so the notes precede it.
            output.append(self.note_lines());
        }
        output.append(self.undecided_sections(verbose)).append(join_by_severity(sections));
        output.append(self.suggested_known_failures(verbose)).append(self.result_line());
        output
    }

    /// Says what each part has tested, and counts what else `-v` would print.
    fn brief_coverage_lines(&self) -> StyledText {
        let mut output = StyledText::new();
        let mut tested = Vec::new();
        // A part's first line has its totals.
        tested
            .extend(self.parts().into_iter().filter_map(|part| part.coverage_lines(self).into_iter().next()));
        tested.extend(self.upgrade_coverage_line());
        tested.extend(self.baseline_coverage_line());
        // The result line counts these runs with the known failures, which the user has not listed.
        let old_release_note = self.old_release_note();
        let shown_notes = usize::from(old_release_note.is_some());
        tested.extend(old_release_note.map(|note| ("note", note)));
        for (label, line) in &tested {
            output.add(Style::Notice, format!("{label}: ")).plain(line).end_line();
        }
        let lines = self.coverage_summary_lines();
        let set_aside = self.items().iter().filter(|item| item.verdict == ItemVerdict::SetAside).count();
        let gaps = lines.iter().filter(|(label, _)| label.starts_with("not ")).count();
        let warnings = lines.iter().filter(|(label, _)| *label == "warning").count() + self.warnings().len();
        let notes = self.notes().len() - lines.len() - shown_notes;
        let counts = [
            (set_aside, format!("{} set aside", pluralize(set_aside as u64, "item"))),
            (gaps, format!("{} in the coverage", pluralize(gaps as u64, "gap"))),
            (warnings, pluralize(warnings as u64, "warning")),
            (notes, pluralize(notes as u64, "note")),
        ];
        let counts = Vec::from_iter(counts.into_iter().filter(|(count, _)| *count > 0).map(|(_, text)| text));
        if !counts.is_empty() {
            output.add(Style::Notice, "-v lists: ").plain(counts.join(", ")).end_line();
        }
        output
    }

    /// Names the items that are set aside, and that no line or note above or below names.
    fn set_aside_lines(&self) -> StyledText {
        let mut output = StyledText::new();
        for item in self.items().iter().filter(|item| item.verdict == ItemVerdict::SetAside) {
            if matches!(
                item.kind,
                ItemKind::Expectation | ItemKind::Fault | ItemKind::Feature | ItemKind::BaselineMeasure
            ) {
                let line = printable(&format!("{}: {}", item.name, item.message));
                output.add(Style::Notice, "set aside: ").plain(line).end_line();
            }
        }
        output
    }

    /// Says of each undecided item why it is so, and what settles it.
    pub(crate) fn undecided_sections(&self, verbose: bool) -> StyledText {
        const MAX_SHOWN_ITEMS: usize = 4;
        let mut output = StyledText::new();
        let items = self.undecided_items();
        let shown = if verbose { items.len() } else { items.len().min(MAX_SHOWN_ITEMS) };
        for problem in items[..shown].iter().flat_map(|item| &item.problems) {
            output.add(Style::Bad, "UNDECIDED ").add(Style::Strong, printable(&problem.title)).end_line();
            for line in &problem.details {
                output.append(detail_line(printable(line)));
            }
            if let Some(command) = &problem.replay_command {
                output.append(replay_line(command));
            }
        }
        if shown < items.len() {
            let others = pluralize((items.len() - shown) as u64, "more item");
            output.add(Style::Bad, "UNDECIDED ").plain(format!("{others}, which -v lists")).end_line();
        }
        output
    }

    /// Lists all failures. Among those of equal severity, a later one is printed later.
    pub(crate) fn failure_sections(&self, verbose: bool) -> Vec<FailureSection> {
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

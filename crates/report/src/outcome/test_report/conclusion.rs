//! The overall conclusion that every output format shows: the status, the system under test, the run
//! counts, and notes on what was not checked.

use crate::encoding::exemptions::WaiverJson;
use crate::outcome::items::{Item, ItemJson, ItemKind, ItemVerdict};
use crate::outcome::test_report::advice::advice_notes;
use crate::outcome::test_report::baseline::BaselineJson;
use crate::outcome::test_report::component::component_notes;
use crate::outcome::test_report::exemptions::KnownFailureResult;
use crate::outcome::test_report::parts::{PartRuns, saturating_sum};
use crate::outcome::test_report::regressions::RegressionCounts;
use crate::outcome::test_report::scenario_items::ScenarioResult;
use crate::outcome::test_report::suite::CoverageGap;
use crate::outcome::test_report::{Regressions, Status, TestReport};
use crate::sections::failure_groups::RetryResult;
use crate::sections::headline::FailureSection;
use crate::sections::no_effect::no_effect_warnings;
use crate::sections::preset::validation_notes;
use crate::sections::scenario_line::expected_violation_note;
use crate::sections::unchecked::{
    LATE_COMMITS_NOTE, LATE_CONDITION_NOTE, STALE_READS_NOTE, describe_partial_check,
};
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize};
use crate::text::styled::{Style, StyledText};
use serde::Serialize;
use std::collections::BTreeSet;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::{ExpectationCounts, ScenarioStatus, Summary};
use whitewater_campaign::{EvaluatedExpectation, ExpectationStatus};
use whitewater_sim::DESIGN_REASONS;
use whitewater_sim::verdict::ExpectationKind;

/// The overall conclusion of a test command, serialized as the JSON field `result`.
#[derive(Debug, Serialize)]
pub(crate) struct Conclusion {
    status: &'static str,
    systems: BTreeSet<String>,
    runs: RunCounts,
    #[serde(skip_serializing_if = "Option::is_none")]
    regressions: Option<RegressionCounts>,
    /// The overall result as one line of text.
    pub(crate) text: String,
    items: Vec<ItemJson>,
    /// Notes on the checks and features that the runs did not cover.
    pub(crate) notes: Vec<String>,
    /// The actions that had no effect in any run.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) warnings: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    waivers: Vec<WaiverJson>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    known_failures: Vec<KnownFailureResult>,
    #[serde(skip_serializing_if = "Option::is_none")]
    baseline: Option<BaselineJson>,
}

/// The number of runs with each result. Every requested run is counted in exactly one of `passed`,
/// `failed`, `known`, `undecided`, `skipped` and `interrupted`.
#[derive(Debug, Serialize)]
struct RunCounts {
    passed: u64,
    failed: u64,
    /// The number of runs whose only failures are on the list of known (tolerated) failures.
    #[serde(skip_serializing_if = "Option::is_none")]
    known: Option<u64>,
    undecided: u64,
    skipped: u64,
    interrupted: u64,
    /// The number of runs whose liveness check was skipped. All other checks of these runs still applied.
    excused: u64,
    /// The number of runs that ended with a pending client request that the liveness check could not
    /// retry.
    #[serde(skip_serializing_if = "Option::is_none")]
    unprobed: Option<u64>,
}

/// Formats `count` with `describe`, or returns `None` if the count is 0.
fn describe_if_nonzero(count: u64, describe: impl FnOnce(u64) -> String) -> Option<String> {
    (count > 0).then(|| describe(count))
}

impl TestReport {
    /// Formats the last lines of the text output: notes on what was not checked, then the overall result.
    #[must_use]
    pub fn closing_lines(&self) -> StyledText {
        let mut output = self.coverage_lines();
        output.append(self.note_lines()).append(self.undecided_sections(false)).append(self.result_line());
        output
    }

    pub(super) fn coverage_summary_lines(&self) -> Vec<(&'static str, String)> {
        let mut lines = Vec::from_iter(self.parts().into_iter().flat_map(|part| part.coverage_lines(self)));
        lines.extend(self.filtered_components_line());
        lines.extend(self.not_tested.iter().map(CoverageGap::line));
        lines
    }

    pub(super) fn coverage_lines(&self) -> StyledText {
        let mut output = StyledText::new();
        for (label, line) in self.coverage_summary_lines() {
            output.add(Style::Notice, format!("{label}: ")).plain(line).end_line();
        }
        output
    }

    pub(super) fn note_lines(&self) -> StyledText {
        let mut output = StyledText::new();
        for note in self.notes().into_iter().skip(self.coverage_summary_lines().len()) {
            output.add(Style::Notice, "note: ").plain(note).end_line();
        }
        for warning in self.warnings() {
            output.add(Style::Notice, "warning: ").plain(warning).end_line();
        }
        output
    }

    pub(super) fn result_line(&self) -> StyledText {
        let style = if self.status() == Status::Passed { Style::Good } else { Style::Bad };
        let mut output = StyledText::new();
        output.add(style, self.conclusion().text).end_line();
        output
    }

    pub(crate) fn conclusion(&self) -> Conclusion {
        let (status, run_counts, mut labels) = (self.status(), self.run_counts(), Vec::new());
        for label in self.parts().into_iter().flat_map(|part| part.labels(self)) {
            if !labels.contains(&label) {
                labels.push(label);
            }
        }
        let mut system_labels = Vec::from_iter(labels.iter().map(|label| label.text.clone()));
        system_labels
            .extend((self.assigned_shard != Shard::WHOLE).then(|| format!("shard {}", self.assigned_shard)));
        let regressions = self
            .regressions
            .as_ref()
            .filter(|regressions| regressions.only || regressions.total > 0)
            .map(Regressions::counts);
        let mut count_texts = Vec::from_iter((!self.has_only_regressions()).then(|| run_counts.render()));
        count_texts.extend(regressions.as_ref().map(RegressionCounts::render));
        let mut text = format!("{} {}: {}", status.label(), system_labels.join(", "), count_texts.join("; "));
        self.result_line_details(&run_counts).for_each(|detail| text += &format!("; {detail}"));
        let systems = labels.into_iter().map(|label| label.name).collect();
        Conclusion {
            status: status.name(),
            systems,
            runs: run_counts,
            regressions,
            text,
            items: self.items().into_iter().map(ItemJson::from).collect(),
            notes: self.notes(),
            warnings: self.warnings(),
            waivers: self.waivers().iter().map(WaiverJson::from_waiver).collect(),
            known_failures: self.known_failure_results(),
            baseline: self.baseline_json(),
        }
    }

    /// The scenarios whose results may be taken for those of a product. The suite only tests a preset for correctness.
    fn predictions(&self) -> &[Subject] {
        if self.suite.is_none() { &self.record.subjects } else { &[] }
    }

    fn run_counts(&self) -> RunCounts {
        let counts = Vec::from_iter(self.parts().into_iter().filter_map(|part| part.run_counts(self)));
        let sum =
            |count_of: fn(&PartRuns) -> u64| saturating_sum(counts.iter().map(|runs| count_of(runs).into()));
        RunCounts {
            passed: sum(|runs| runs.passed),
            known: Some(sum(|runs| runs.known)).filter(|runs| *runs > 0),
            failed: sum(|runs| runs.failed),
            undecided: sum(|runs| runs.undecided),
            skipped: sum(|runs| runs.skipped),
            interrupted: sum(|runs| runs.unfinished),
            excused: self.sum_over_scenarios(|summary| summary.totals.impossible),
            unprobed: Some(self.sum_over_scenarios(Summary::omitted_probes)).filter(|runs| *runs > 0),
        }
    }

    /// Returns the details that the command's final result line prints after the run counts.
    fn result_line_details(&self, runs: &RunCounts) -> impl Iterator<Item = String> {
        let count_unmet_expectations = |(subject, summary): &(&Subject, &Summary)| {
            summary.evaluate(&subject.scenario).overall_misses().count() as u64
        };
        let results = self.record.results();
        let passed_scenarios = results.iter().filter(|(subject, summary)| {
            summary.evaluate(&subject.scenario).status() == ScenarioStatus::Held
        });
        let expected_violation_count =
            passed_scenarios.filter(|(subject, _)| expected_violation_note(subject).is_some()).count() as u64;
        let reproduced_failure_count = self.record.still_violated_properties().count() as u64;
        // A pass must not hide these. After a failure or an interruption, the notes suffice.
        let has_passed = self.status() == Status::Passed;
        let count_open_misses = |is_counted: fn(&EvaluatedExpectation<'_>) -> bool| {
            let open = self.open_expectations().into_iter().filter(|(_, it)| has_passed && is_counted(it));
            open.count() as u64
        };
        let undecided = self.undecided_items().len() as u64;
        // The suite has faults that are meant to leave no quorum, so every test has such runs.
        let recovery_gaps = self.recovery_gaps(runs).filter(|_| self.suite.is_none());
        let details = [
            self.regressions.as_ref().and_then(Regressions::limitations),
            self.never_checked_recovery(),
            describe_if_nonzero(self.sum_over_scenarios(|summary| summary.differing), |n| {
                pluralize(n, "nondeterministic run")
            }),
            describe_if_nonzero(results.iter().map(count_unmet_expectations).sum(), |n| {
                format!("{} over all seeds not met", pluralize(n, "expectation"))
            }),
            describe_if_nonzero(count_open_misses(|it| it.is_unmet_sometimes()), |n| {
                format!("{} never happened (too few runs to fail)", pluralize(n, "`sometimes` expectation"))
            }),
            describe_if_nonzero(count_open_misses(|it| it.result.is_some()), |n| {
                format!("{} missed (too few runs to fail)", pluralize(n, "bound"))
            }),
            describe_if_nonzero(expected_violation_count, |n| {
                format!("{} passed with an expected violation", pluralize(n, "scenario"))
            }),
            describe_if_nonzero(reproduced_failure_count, |n| {
                format!("{} reproduced", pluralize(n, "saved failure"))
            }),
            describe_if_nonzero(self.too_frequent_known_failures().count() as u64, |n| {
                format!("{} more frequent than recorded", pluralize(n, "known failure"))
            }),
            describe_if_nonzero(undecided, |n| format!("{} undecided", pluralize(n, "item"))),
            self.incomplete_testing_failure().map(|incomplete_item| incomplete_item.details.concat()),
        ];
        let details = recovery_gaps.chain(details.into_iter().flatten());
        details.chain(self.baseline_details()).chain(self.exemption_summary_parts())
    }

    fn recovery_gaps(&self, runs: &RunCounts) -> impl Iterator<Item = String> + use<> {
        let excused = describe_if_nonzero(runs.excused, |n| {
            format!(
                "recovery not checked in {} (a lasting fault or bad timing prevents it)",
                pluralize(n, "run")
            )
        });
        let partial = runs
            .unprobed
            .map(|n| format!("recovery partly checked in {} (-v says why)", pluralize(n, "run")));
        excused.into_iter().chain(partial)
    }

    /// The expectations that these runs have not decided, and need not.
    fn open_expectations(&self) -> Vec<(ScenarioResult<'_>, EvaluatedExpectation<'_>)> {
        let mut open = Vec::new();
        for result in self.scenario_results() {
            let evaluation = result.summary.evaluate(&result.subject.scenario);
            // No run is left to finish, and the scenario's own line says why it was skipped.
            if evaluation.status() == ScenarioStatus::Refused {
                continue;
            }
            let is_open = |it: &EvaluatedExpectation<'_>| {
                matches!(it.status, ExpectationStatus::Inconclusive | ExpectationStatus::NotEvaluated)
                    && result.may_leave_open(it)
            };
            open.extend(evaluation.expectations().filter(is_open).map(|expectation| (result, expectation)));
        }
        open
    }

    /// The undecided items that the result line does not describe.
    pub(super) fn undecided_items(&self) -> Vec<Item> {
        let mut items = self.items();
        items.retain(|item| {
            item.verdict == ItemVerdict::Undecided
                && item.kind != ItemKind::Command
                && !item.problems.is_empty()
        });
        items
    }

    /// Names the scenarios in which every run was excused.
    fn never_checked_recovery(&self) -> Option<String> {
        let mut results = self.record.results();
        results.retain(|(_, summary)| {
            summary.totals.impossible > 0 && summary.totals.impossible == summary.totals.runs
        });
        match &results[..] {
            [] => None,
            [(subject, _)] => Some(format!("RECOVERY NEVER CHECKED in {}", subject.name)),
            [(subject, _), others @ ..] => Some(format!(
                "RECOVERY NEVER CHECKED in {} and {}",
                subject.name,
                pluralize(others.len() as u64, "other scenario")
            )),
        }
    }

    /// Returns notes that list the checks and runs that were skipped. A scenario that was skipped
    /// entirely has its own output line, so it gets no note.
    pub(super) fn notes(&self) -> Vec<String> {
        let mut notes: Vec<String> =
            self.coverage_summary_lines().iter().map(|(label, line)| format!("{label}: {line}")).collect();
        notes.extend(self.recovery_gaps(&self.run_counts()).filter(|_| self.suite.is_some()));
        notes.extend(DESIGN_REASONS.iter().filter_map(|reason| self.skipped_liveness_check_note(reason)));
        notes.extend(self.disabled_recovery_note());
        notes.extend(self.departure_notes());
        notes.extend(self.uncaught_error_note());
        notes.extend(self.old_release_note());
        notes.extend(self.unchecked_rule_notes());
        notes.extend(validation_notes(self.predictions()));
        notes.extend(advice_notes(self.advice));
        notes.extend(self.components.iter().flat_map(component_notes));
        notes.extend(self.exemption_notes());
        for (result, &skipped_runs) in self.scenario_results().zip(&self.skipped_runs) {
            notes.extend(self.scenario_notes(result, skipped_runs));
        }
        notes.extend(
            (self.record.timed && !self.failed_fast)
                .then(|| "only seeds that started within --for were run".to_owned()),
        );
        if self.record.subjects.iter().all(|subject| self.assigned_shard.count(subject.seeds) == 0)
            && self.regressions.iter().all(|regressions| regressions.results.is_empty())
            && self.components.iter().all(|results| results.total_runs().wanted == 0)
            && self.assigned_shard != Shard::WHOLE
        {
            notes.push("nothing was tested: this shard has no seeds".to_owned());
        }
        notes.extend(self.regressions.iter().flat_map(Regressions::notes));
        notes.extend(self.open_expectation_notes());
        let skipped_saved_failures =
            self.record.earlier.iter().filter(|failure| matches!(failure.fate, RetryResult::Refused(_)));
        notes.extend(describe_if_nonzero(skipped_saved_failures.count() as u64, |n| {
            format!("skipped {}", pluralize(n, "saved failure"))
        }));
        notes.extend(self.baseline_notes());
        notes
    }

    fn scenario_notes(&self, result: ScenarioResult<'_>, skipped_runs: u128) -> Vec<String> {
        let ScenarioResult { subject, summary, .. } = result;
        let mut notes = Vec::new();
        let skip_reasons = summary
            .refused
            .iter()
            .filter(|_| summary.status() != ScenarioStatus::Refused && !subject.is_required);
        notes.extend(skip_reasons.map(|reason| {
            format!("skipped {} of {}: {reason}", pluralize(skipped_runs, "run"), subject.name)
        }));
        // The whole suite has other scenarios for reads.
        if self.suite.as_ref().is_none_or(|suite| suite.is_filtered())
            && subject.scenario.plan(subject.seeds.first()).allow_stale_reads
        {
            notes.push(format!("in {}, {STALE_READS_NOTE}", subject.name));
        }
        if let Some(effects) = &summary.effects {
            for (note, runs) in [
                (LATE_COMMITS_NOTE, effects.late_commit_runs),
                (LATE_CONDITION_NOTE, effects.late_condition_runs),
            ] {
                notes.extend(describe_if_nonzero(runs, |runs| {
                    format!("{note} in {} of {}", pluralize(runs, "run"), subject.name)
                }));
            }
        }
        // Only a condition has a time at which it is due. One that a failure has cut short needs no mention.
        let passed_without =
            |counts: &ExpectationCounts| summary.held.saturating_sub(counts.met + counts.unmet);
        for ((_, key), counts) in &summary.expectations {
            if passed_without(counts) > 0
                && (counts.met > 0 || !subject.requires_expectations() || result.has_ended_early())
                && matches!(key.kind(), ExpectationKind::Condition(..))
            {
                let runs = pluralize(passed_without(counts), "run");
                notes.push(format!(
                    "not checked in {runs} of {}, which ended before it was due: `{key}`",
                    subject.name
                ));
            }
        }
        notes
    }

    /// The overview of a single run shows that it has no recovery check, but a campaign has no overview.
    fn disabled_recovery_note(&self) -> Option<String> {
        let mut subjects = self.executed_scenarios().filter(|(subject, summary)| {
            summary.wanted > 1 && !subject.scenario.plan(subject.seeds.first()).settles
        });
        let (first, _) = subjects.next()?;
        let place = match subjects.count() {
            0 => first.name.clone(),
            others => format!("{} and {}", first.name, pluralize(others as u64, "other scenario")),
        };
        Some(format!("recovery not checked in {place}, where `settle` is false"))
    }

    fn skipped_liveness_check_note(&self, reason: &str) -> Option<String> {
        let skip_occurrences = self.causes.omitted_probes.get(reason)?;
        let example = self.example_run(skip_occurrences)?;
        // With a single run, the scenario's result line already gives the reason.
        let has_many_runs = self.record.summaries.iter().any(|summary| summary.wanted > 1);
        has_many_runs.then(|| {
            format!(
                "recovery partly checked in {}, such as {example}: {}",
                pluralize(skip_occurrences.runs, "run"),
                describe_partial_check(reason)
            )
        })
    }

    /// Names the expectations over many seeds that stay open, because too few runs finished or this is only one shard.
    fn open_expectation_notes(&self) -> Vec<String> {
        const MAX_LISTED_EXPECTATIONS: usize = 3;
        let mut notes = Vec::new();
        let mut names = Vec::new();
        let mut has_unfinished_runs = false;
        let mut needed_seeds = 2;
        let has_one_scenario = self.record.subjects.len() == 1;
        for (ScenarioResult { subject, summary, .. }, expectation) in self.open_expectations() {
            let min_runs = subject.scenario.min_runs();
            if expectation.status == ExpectationStatus::Inconclusive {
                let value = expectation.result.map_or("never".to_owned(), |result| result.measured);
                notes.push(format!(
                    "not checked in {} (needs {}): `{}`, so far {value}",
                    subject.name,
                    pluralize(min_runs, "run"),
                    expectation.key
                ));
            } else if expectation.is_unmet_sometimes() || expectation.bound.is_some() {
                let place = if has_one_scenario { String::new() } else { format!(" in {}", subject.name) };
                names.push(format!("`{}`{place}", expectation.key));
                has_unfinished_runs |= !summary.is_complete();
                needed_seeds = needed_seeds.max(min_runs);
            }
        }
        let remedy = match (self.assigned_shard == Shard::WHOLE, has_unfinished_runs) {
            (false, _) => "`merge` the shards".to_owned(),
            (true, true) => "let every run finish".to_owned(),
            (true, false) => format!("run with --seeds {needed_seeds} or more"),
        };
        let expectations = match names.len() {
            0 => return notes,
            1..=MAX_LISTED_EXPECTATIONS => names.join(", "),
            count => format!("{count} expectations, such as {} (-v lists them)", names[0]),
        };
        notes.push(format!("too few runs to check {expectations}; {remedy}"));
        notes
    }
}

impl RunCounts {
    fn render(&self) -> String {
        let mut text =
            format!("{} passed, {} failed", pluralize(self.passed, "run"), format_number(self.failed));
        for (count, label) in [
            (self.known.unwrap_or(0), "with known failures"),
            (self.undecided, "undecided"),
            (self.skipped, "skipped"),
            (self.interrupted, "unfinished"),
        ] {
            text.extend(describe_if_nonzero(count, |count| format!(", {} {label}", format_number(count))));
        }
        text
    }
}

impl TestReport {
    /// Describes the entries and chaos rules that had no effect in any run.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let refusals = self.predictions().iter().filter_map(|subject| {
            let reason = subject.scenario.refusal_by_product(subject.seeds.first())?;
            Some(format!("{}: {reason}", subject.name))
        });
        let mut warnings = Vec::from_iter(refusals);
        warnings.dedup();
        for (subject, summary) in self.record.results() {
            // An action may have had its effect in another shard, or in a run whose effects were not saved.
            if let Some(effects) = &summary.effects
                && effects.runs >= summary.totals.runs
                && (self.record.shards.are_complete() || summary.is_complete() && !self.record.timed)
            {
                warnings.extend(no_effect_warnings(subject, effects));
            }
        }
        warnings
    }

    /// Records that the campaign left out a part of the project.
    pub fn add_untested_part(&mut self, what: &str, remedy: &str) {
        match &mut self.suite {
            Some(suite) => suite.add_coverage_gap(what, remedy),
            None => self.not_tested.push(CoverageGap { what: what.to_owned(), remedy: remedy.to_owned() }),
        }
    }

    /// The notes and warnings that come with the result, each with its label, for a format that shows only a table.
    #[must_use]
    pub fn remarks(&self) -> Vec<(&'static str, String)> {
        let details = Vec::from_iter(self.result_line_details(&self.run_counts()));
        let notes = self.notes().into_iter().chain(details).map(|note| ("note", note));
        notes.chain(self.warnings().into_iter().map(|warning| ("warning", warning))).collect()
    }

    /// In a checkpoint: the job index and seed of each run that was in progress.
    pub fn cancelled_runs(&mut self) -> &mut Vec<(usize, u64)> {
        &mut self.cancelled_runs
    }

    /// The failure with which the text output ends.
    #[must_use]
    pub fn worst_failure(&self) -> Option<FailureSection> {
        self.failure_sections(false).into_iter().max_by_key(|section| section.severity)
    }

    /// Formats one line for each reason why runs skipped part of the liveness check. The
    /// `DESIGN_REASONS` are left out, because the report's notes already include them.
    #[must_use]
    pub fn omitted_probe_lines(&self) -> StyledText {
        let mut output = StyledText::new();
        let reasons =
            self.causes.omitted_probes.keys().filter(|reason| !DESIGN_REASONS.contains(&reason.as_str()));
        reasons
            .filter_map(|reason| self.skipped_liveness_check_note(reason))
            .for_each(|line| _ = output.plain(line).end_line());
        output
    }
}

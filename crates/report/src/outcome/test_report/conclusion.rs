//! The conclusion that every format shows: the status, the system, the counts of runs, and what was not checked.

use crate::encoding::exemptions::WaiverJson;
use crate::outcome::test_report::exemptions::KnownFailureResult;
use crate::outcome::test_report::regressions::RegressionCounts;
use crate::outcome::test_report::{Regressions, Status, TestReport};
use crate::sections::failure_groups::RetryResult;
use crate::sections::scenario_line::expected_violation;
use crate::subject::{Subject, SystemUnderTest};
use crate::text::format::{format_number, pluralize};
use crate::text::styled::{Style, StyledText};
use serde::Serialize;
use std::collections::BTreeSet;
use whitewater_campaign::internal::undecided_runs;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::{ScenarioStatus, Summary};
use whitewater_scenario::plan::CrashMode;
use whitewater_sim::internal::SILENT_LEADER;

/// The conclusion of a command. In JSON it is the field `result`.
#[derive(Debug, Serialize)]
pub(crate) struct Conclusion {
    status: &'static str,
    systems: BTreeSet<String>,
    runs: RunCounts,
    #[serde(skip_serializing_if = "Option::is_none")]
    regressions: Option<RegressionCounts>,
    /// The result as one line.
    pub(crate) text: String,
    /// What was not checked.
    pub(crate) notes: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    waivers: Vec<WaiverJson>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    known_failures: Vec<KnownFailureResult>,
}

/// The runs by result. Each requested run is in exactly one of the first six counts.
#[derive(Debug, Serialize)]
struct RunCounts {
    passed: u64,
    failed: u64,
    /// Runs that had known failures and no others.
    #[serde(skip_serializing_if = "Option::is_none")]
    known: Option<u64>,
    undecided: u64,
    skipped: u64,
    interrupted: u64,
    /// Runs whose liveness check was skipped. Their other checks passed or failed as usual.
    excused: u64,
    /// Runs that ended with a pending request that no liveness probe could retry.
    #[serde(skip_serializing_if = "Option::is_none")]
    unprobed: Option<u64>,
}

/// Sums the counts, saturating at `u64::MAX`, the largest number that JSON readers accept.
fn saturating_sum(counts: impl Iterator<Item = u128>) -> u64 {
    u64::try_from(counts.fold(0, u128::saturating_add)).unwrap_or(u64::MAX)
}

/// The text for a count, unless it is 0.
fn unless_zero(count: u64, text: impl FnOnce(u64) -> String) -> Option<String> {
    (count > 0).then(|| text(count))
}

impl TestReport {
    /// The last lines of the text output: what was not checked, and the result.
    #[must_use]
    pub fn closing_lines(&self) -> StyledText {
        let Conclusion { text, notes, .. } = self.conclusion();
        let mut output = StyledText::new();
        let coverage = self.coverage_lines();
        for (label, line) in &coverage {
            output.add(Style::Notice, format!("{label}: ")).plain(line).end_line();
        }
        for note in notes.into_iter().skip(coverage.len()) {
            output.add(Style::Notice, "note: ").plain(note).end_line();
        }
        let style = if self.status() == Status::Passed { Style::Good } else { Style::Bad };
        output.add(style, text).end_line();
        output
    }

    pub(crate) fn conclusion(&self) -> Conclusion {
        let (status, runs, tested) = (self.status(), self.run_counts(), self.tested_systems());
        let mut names: Vec<String> = tested.iter().map(SystemUnderTest::to_string).collect();
        names.extend((self.scope != Shard::WHOLE).then(|| format!("shard {}", self.scope)));
        let regressions = self
            .regressions
            .as_ref()
            .filter(|regressions| regressions.only || regressions.total > 0)
            .map(Regressions::counts);
        let mut counts = Vec::from_iter((!self.has_only_regressions()).then(|| runs.render()));
        counts.extend(regressions.as_ref().map(RegressionCounts::render));
        let mut text = format!("{} {}: {}", status.label(), names.join(", "), counts.join("; "));
        self.result_details(&runs).for_each(|detail| text += &format!("; {detail}"));
        let systems = tested.into_iter().map(|tested| tested.system).collect();
        Conclusion {
            status: status.name(),
            systems,
            runs,
            regressions,
            text,
            notes: self.notes(),
            waivers: self.waivers().iter().map(WaiverJson::from_waiver).collect(),
            known_failures: self.known_results(),
        }
    }

    /// Returns the systems that ran or, if none did, those that were requested.
    fn tested_systems(&self) -> Vec<SystemUnderTest> {
        if self.has_only_regressions() {
            return self.regressions.iter().map(Regressions::tested_system).collect();
        }
        let nothing_ran = self.total(|summary| summary.totals.runs) == 0;
        let ran =
            self.record.results().into_iter().filter(|(_, summary)| nothing_ran || summary.totals.runs > 0);
        SystemUnderTest::distinct(ran.map(|(subject, _)| subject))
    }

    fn total(&self, count: impl Fn(&Summary) -> u64) -> u64 {
        saturating_sum(self.record.summaries.iter().map(|summary| count(summary).into()))
    }

    fn run_counts(&self) -> RunCounts {
        let undecided = self.total(undecided_runs);
        let hung = self.record.hung.len() as u64;
        let not_passed = self.total(|summary| summary.violated.saturating_add(summary.unmet));
        RunCounts {
            passed: self.total(|summary| summary.held).saturating_sub(self.causes.known_runs),
            known: Some(self.causes.known_runs).filter(|runs| *runs > 0),
            failed: not_passed.saturating_add(hung).saturating_sub(undecided),
            undecided,
            skipped: saturating_sum(self.skipped.iter().copied()),
            interrupted: saturating_sum(self.unfinished_runs()).saturating_sub(hung),
            excused: self.total(|summary| summary.totals.impossible),
            unprobed: Some(self.total(Summary::omitted_probes)).filter(|runs| *runs > 0),
        }
    }

    /// Returns the parts of the result line that follow the run counts.
    fn result_details(&self, runs: &RunCounts) -> impl Iterator<Item = String> {
        let unmet_cross_seed = |(subject, summary): &(&Subject, &Summary)| {
            let checks = summary.evaluate(&subject.scenario);
            (checks.never_met().count() + checks.bound_results().filter(|(_, bound)| !bound.held).count())
                as u64
        };
        let results = self.record.results();
        let passed = results.iter().filter(|(subject, summary)| {
            summary.evaluate(&subject.scenario).status() == ScenarioStatus::Held
        });
        let expected = passed.filter(|(subject, _)| expected_violation(subject).is_some()).count() as u64;
        let saved = self.record.still_violated().count() as u64;
        let details = [
            unless_zero(runs.excused, |n| format!("liveness check skipped in {}", pluralize(n, "run"))),
            runs.unprobed.map(|n| format!("liveness probe omitted in {}", pluralize(n, "run"))),
            unless_zero(self.total(|summary| summary.differing), |n| pluralize(n, "nondeterministic run")),
            unless_zero(results.iter().map(unmet_cross_seed).sum(), |n| {
                format!("{} over all seeds not met", pluralize(n, "expectation"))
            }),
            unless_zero(expected, |n| {
                format!("{} passed with an expected violation", pluralize(n, "scenario"))
            }),
            unless_zero(saved, |n| format!("{} reproduced", pluralize(n, "saved failure"))),
            unless_zero(self.too_frequent().count() as u64, |n| {
                format!("{} more frequent than recorded", pluralize(n, "known failure"))
            }),
            self.unchecked_remark(),
            self.incompleteness().map(|shortfall| shortfall.facts.concat()),
        ];
        details.into_iter().flatten().chain(self.waiver_remarks())
    }

    /// Returns notes on what was not checked. A scenario that was skipped entirely has its own line, so
    /// it gets no note.
    fn notes(&self) -> Vec<String> {
        let mut notes: Vec<String> =
            self.coverage_lines().iter().map(|(label, line)| format!("{label}: {line}")).collect();
        notes.extend(self.omitted_probe_note(SILENT_LEADER));
        notes.extend(self.write_order_note());
        notes.extend(self.exemption_notes());
        for ((subject, summary), &skipped) in self.record.results().into_iter().zip(&self.skipped) {
            let reason = summary.refused.iter().filter(|_| summary.status() != ScenarioStatus::Refused);
            notes.extend(reason.map(|reason| {
                format!("skipped {} of {}: {reason}", pluralize(skipped, "run"), subject.name)
            }));
            let min_runs = pluralize(subject.scenario.min_runs(), "run");
            let inconclusive = summary.evaluate(&subject.scenario).inconclusive();
            notes.extend(inconclusive.map(|expectation| {
                format!("not checked in {} (needs {min_runs}): {expectation}", subject.name)
            }));
        }
        notes.extend(
            (self.record.timed && !self.failed_fast)
                .then(|| "only seeds that started within --for were run".to_owned()),
        );
        if self.record.subjects.iter().all(|subject| self.scope.count(subject.seeds) == 0)
            && self.regressions.iter().all(|regressions| regressions.results.is_empty())
            && self.scope != Shard::WHOLE
        {
            notes.push("nothing was tested: this shard has no seeds".to_owned());
        }
        notes.extend(self.regressions.iter().flat_map(Regressions::notes));
        notes.extend(self.undecided_note());
        let saved =
            self.record.earlier.iter().filter(|failure| matches!(failure.fate, RetryResult::Refused(_)));
        notes.extend(unless_zero(saved.count() as u64, |n| {
            format!("skipped {}", pluralize(n, "saved failure"))
        }));
        notes
    }

    fn omitted_probe_note(&self, reason: &str) -> Option<String> {
        let count = self.causes.omitted_probes.get(reason)?;
        let example = self.example_run(count)?;
        // With a single run, the scenario's result line already gives the reason.
        let has_many_runs = self.record.summaries.iter().any(|summary| summary.wanted > 1);
        has_many_runs
            .then(|| format!("not probed in {}, such as {example}: {reason}", pluralize(count.runs, "run")))
    }

    /// Names the assumption that a correct Raft needs if it fails only where unsynced writes are reordered.
    fn write_order_note(&self) -> Option<String> {
        let mut failed = self.record.results();
        failed.retain(|(_, summary)| summary.violated > 0);
        let reorders_writes = |(subject, _): &(&Subject, &Summary)| {
            subject.scenario.plan(subject.seeds.first()).disk.crash_leaves == CrashMode::Any
        };
        (!failed.is_empty() && failed.iter().all(reorders_writes)).then(|| {
            "every violation is in a scenario whose disks reorder unsynced writes; if your storage keeps their \
             order, set `ordered_writes = true` under [assume] in whitewater.toml"
                .to_owned()
        })
    }

    /// Returns a note that lists the expectations over all seeds that these runs cannot decide.
    fn undecided_note(&self) -> Option<String> {
        const MAX_LISTED: usize = 3;
        let (mut names, mut is_unfinished) = (Vec::new(), false);
        for (subject, summary) in self.record.results() {
            let bounds = summary
                .expectations
                .keys()
                .filter(|(index, _)| !summary.is_complete() && summary.bounds.contains_key(index));
            for expectation in
                summary.evaluate(&subject.scenario).unevaluated().chain(bounds.map(|(_, what)| what.as_str()))
            {
                names.push(format!("`{expectation}` in {}", subject.name));
                is_unfinished |= !summary.is_complete();
            }
        }
        let reason = match (self.scope == Shard::WHOLE, is_unfinished) {
            (false, _) => "needs `merge`",
            (true, true) => "some runs did not finish",
            (true, false) => "needs more seeds, or --set min_runs=1",
        };
        let listed = names[..names.len().min(MAX_LISTED)].join(", ");
        let ellipsis = if names.len() > MAX_LISTED { ", ..." } else { "" };
        unless_zero(names.len() as u64, |n| {
            format!(
                "{} over all seeds not checked ({reason}): {listed}{ellipsis}",
                pluralize(n, "expectation")
            )
        })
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
            text.extend(unless_zero(count, |count| format!(", {} {label}", format_number(count))));
        }
        text
    }
}

/// The methods of a [`TestReport`] that only the command uses.
pub trait TestReportExt {
    /// Formats one line per reason why runs omitted a liveness stage or probe. A silent leader is
    /// reported in the notes instead.
    #[must_use]
    fn omitted_probe_lines(&self) -> StyledText;
}

impl TestReportExt for TestReport {
    fn omitted_probe_lines(&self) -> StyledText {
        let mut output = StyledText::new();
        let reasons = self.causes.omitted_probes.keys().filter(|reason| *reason != SILENT_LEADER);
        reasons
            .filter_map(|reason| self.omitted_probe_note(reason))
            .for_each(|line| _ = output.plain(line).end_line());
        output
    }
}

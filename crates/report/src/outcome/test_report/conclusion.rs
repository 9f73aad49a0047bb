//! The conclusion that every format shows: the status, the system, the counts of runs, and what was not checked.

use crate::encoding::exemptions::WaiverJson;
use crate::outcome::test_report::exemptions::KnownResult;
use crate::outcome::test_report::regressions::RegressionCounts;
use crate::outcome::test_report::{Regressions, Status, TestReport};
use crate::sections::failure_groups::Fate;
use crate::sections::scenario_line::expected_violation;
use crate::subject::{Subject, Tested};
use crate::text::format::{counted, grouped};
use crate::text::styled::{Page, Style};
use serde::Serialize;
use std::collections::BTreeSet;
use whitewater_campaign::internal::undecided_runs;
use whitewater_campaign::shard::Shard;
use whitewater_campaign::summary::{Standing, Summary};
use whitewater_scenario::plan::CrashLeaves;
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
    known_failures: Vec<KnownResult>,
}

/// Each requested run is in exactly one of the first six counts.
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
    /// Runs whose cluster did not have to recover. Their other checks passed or failed as usual.
    excused: u64,
    /// Runs that left a request unfinished which no probe could repeat.
    #[serde(skip_serializing_if = "Option::is_none")]
    unprobed: Option<u64>,
}

/// A sum that stops at the largest number that JSON readers accept.
fn sum(counts: impl Iterator<Item = u128>) -> u64 {
    u64::try_from(counts.fold(0, u128::saturating_add)).unwrap_or(u64::MAX)
}

/// The text for a count, unless it is 0.
fn unless_zero(count: u64, text: impl FnOnce(u64) -> String) -> Option<String> {
    (count > 0).then(|| text(count))
}

impl TestReport {
    /// The last lines of the text output: what was not checked, and the result.
    #[must_use]
    pub fn closing_lines(&self) -> Page {
        let Conclusion { text, notes, .. } = self.conclusion();
        let mut page = Page::new();
        let coverage = self.coverage();
        for (label, line) in &coverage {
            page.add(Style::Notice, format!("{label}: ")).plain(line).end_line();
        }
        for note in notes.into_iter().skip(coverage.len()) {
            page.add(Style::Notice, "note: ").plain(note).end_line();
        }
        let style = if self.status() == Status::Passed { Style::Good } else { Style::Bad };
        page.add(style, text).end_line();
        page
    }

    pub(crate) fn conclusion(&self) -> Conclusion {
        let (status, runs, tested) = (self.status(), self.run_counts(), self.tested());
        let mut names: Vec<String> = tested.iter().map(Tested::to_string).collect();
        names.extend((self.scope != Shard::WHOLE).then(|| format!("shard {}", self.scope)));
        let regressions =
            self.regressions.as_ref().filter(|all| all.only || all.total > 0).map(Regressions::counts);
        let mut counts = Vec::from_iter((!self.has_only_regressions()).then(|| runs.text()));
        counts.extend(regressions.as_ref().map(RegressionCounts::text));
        let mut text = format!("{} {}: {}", status.label(), names.join(", "), counts.join("; "));
        self.remarks(&runs).for_each(|remark| text += &format!("; {remark}"));
        let systems = tested.into_iter().map(|tested| tested.system).collect();
        Conclusion {
            status: status.name(),
            systems,
            runs,
            regressions,
            text,
            notes: self.notes(),
            waivers: self.waivers().iter().map(WaiverJson::of).collect(),
            known_failures: self.known_results(),
        }
    }

    /// The systems that ran, or were to run if nothing did.
    fn tested(&self) -> Vec<Tested> {
        if self.has_only_regressions() {
            return self.regressions.iter().map(Regressions::tested).collect();
        }
        let nothing_ran = self.total(|summary| summary.totals.runs) == 0;
        let ran =
            self.record.results().into_iter().filter(|(_, summary)| nothing_ran || summary.totals.runs > 0);
        Tested::all(ran.map(|(subject, _)| subject))
    }

    fn total(&self, count: impl Fn(&Summary) -> u64) -> u64 {
        sum(self.record.summaries.iter().map(|summary| count(summary).into()))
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
            skipped: sum(self.skipped.iter().copied()),
            interrupted: sum(self.unfinished()).saturating_sub(hung),
            excused: self.total(|summary| summary.totals.impossible),
            unprobed: Some(self.total(Summary::omitted_probes)).filter(|runs| *runs > 0),
        }
    }

    /// What the result depends on besides the counts of runs.
    fn remarks(&self, runs: &RunCounts) -> impl Iterator<Item = String> {
        let pooled = |(subject, summary): &(&Subject, &Summary)| {
            let judged = summary.judged(&subject.scenario);
            (judged.never_met().count() + judged.bounded().filter(|(_, bound)| !bound.held).count()) as u64
        };
        let results = self.record.results();
        let passed = results
            .iter()
            .filter(|(subject, summary)| summary.judged(&subject.scenario).standing() == Standing::Held);
        let expected = passed.filter(|(subject, _)| expected_violation(subject).is_some()).count() as u64;
        let saved = self.record.still_violated().count() as u64;
        let remarks = [
            unless_zero(runs.excused, |n| format!("liveness check skipped in {}", counted(n, "run"))),
            runs.unprobed.map(|n| format!("liveness probe omitted in {}", counted(n, "run"))),
            unless_zero(self.total(|summary| summary.differing), |n| counted(n, "nondeterministic run")),
            unless_zero(results.iter().map(pooled).sum(), |n| {
                format!("{} over all seeds not met", counted(n, "expectation"))
            }),
            unless_zero(expected, |n| {
                format!("{} passed with an expected violation", counted(n, "scenario"))
            }),
            unless_zero(saved, |n| format!("{} reproduced", counted(n, "saved failure"))),
            unless_zero(self.too_frequent().count() as u64, |n| {
                format!("{} more frequent than recorded", counted(n, "known failure"))
            }),
            self.unchecked_remark(),
            self.shortfall().map(|shortfall| shortfall.facts.concat()),
        ];
        remarks.into_iter().flatten().chain(self.waiver_remarks())
    }

    /// What was not checked. A scenario that was skipped as a whole has its own line already.
    fn notes(&self) -> Vec<String> {
        let mut notes: Vec<String> =
            self.coverage().iter().map(|(label, line)| format!("{label}: {line}")).collect();
        notes.extend(self.omitted_for(SILENT_LEADER));
        notes.extend(self.write_order_note());
        notes.extend(self.exemption_notes());
        for ((subject, summary), &skipped) in self.record.results().into_iter().zip(&self.skipped) {
            let why = summary.refused.iter().filter(|_| summary.standing() != Standing::Refused);
            notes.extend(
                why.map(|why| format!("skipped {} of {}: {why}", counted(skipped, "run"), subject.name)),
            );
            let needs = counted(subject.scenario.min_runs(), "run");
            let missed = summary.judged(&subject.scenario).inconclusive();
            notes.extend(
                missed.map(|what| format!("not checked in {} (needs {needs}): {what}", subject.name)),
            );
        }
        notes.extend(
            (self.record.timed && !self.failed_fast)
                .then(|| "only seeds that started within --for were run".to_owned()),
        );
        if self.record.subjects.iter().all(|subject| self.scope.count(subject.seeds) == 0)
            && self.regressions.iter().all(|all| all.results.is_empty())
            && self.scope != Shard::WHOLE
        {
            notes.push("nothing was tested: this shard has no seeds".to_owned());
        }
        notes.extend(self.regressions.iter().flat_map(Regressions::notes));
        notes.extend(self.unjudged_note());
        let saved = self.record.earlier.iter().filter(|one| matches!(one.fate, Fate::Refused(_)));
        notes.extend(unless_zero(saved.count() as u64, |n| {
            format!("skipped {}", counted(n, "saved failure"))
        }));
        notes
    }

    fn omitted_for(&self, reason: &str) -> Option<String> {
        let count = self.causes.omitted_probes.get(reason)?;
        let example = self.example_of(count)?;
        // The line of a scenario with a single run gives the reason itself.
        let has_many_runs = self.record.summaries.iter().any(|summary| summary.wanted > 1);
        has_many_runs
            .then(|| format!("not probed in {}, such as {example}: {reason}", counted(count.runs, "run")))
    }

    /// Names the assumption that a correct Raft needs if it fails only where unsynced writes are reordered.
    fn write_order_note(&self) -> Option<String> {
        let mut failed = self.record.results();
        failed.retain(|(_, summary)| summary.violated > 0);
        let reorders_writes = |(subject, _): &(&Subject, &Summary)| {
            subject.scenario.plan(subject.seeds.first()).disk.crash_leaves == CrashLeaves::Any
        };
        (!failed.is_empty() && failed.iter().all(reorders_writes)).then(|| {
            "every violation is in a scenario whose disks reorder unsynced writes; if your storage keeps their \
             order, set `ordered_writes = true` under [assume] in whitewater.toml"
                .to_owned()
        })
    }

    /// Names the expectations over all seeds that these runs neither meet nor miss.
    fn unjudged_note(&self) -> Option<String> {
        const MAX_NAMED: usize = 3;
        let (mut names, mut is_unfinished) = (Vec::new(), false);
        for (subject, summary) in self.record.results() {
            let bounds = summary
                .expectations
                .keys()
                .filter(|(place, _)| !summary.is_complete() && summary.bounds.contains_key(place));
            for what in
                summary.judged(&subject.scenario).unjudged().chain(bounds.map(|(_, what)| what.as_str()))
            {
                names.push(format!("`{what}` in {}", subject.name));
                is_unfinished |= !summary.is_complete();
            }
        }
        let reason = match (self.scope == Shard::WHOLE, is_unfinished) {
            (false, _) => "needs `merge`",
            (true, true) => "some runs did not finish",
            (true, false) => "needs more seeds, or --set min_runs=1",
        };
        let named = names[..names.len().min(MAX_NAMED)].join(", ");
        let more = if names.len() > MAX_NAMED { ", ..." } else { "" };
        unless_zero(names.len() as u64, |n| {
            format!("{} over all seeds not checked ({reason}): {named}{more}", counted(n, "expectation"))
        })
    }
}

impl RunCounts {
    fn text(&self) -> String {
        let mut text = format!("{} passed, {} failed", counted(self.passed, "run"), grouped(self.failed));
        for (count, what) in [
            (self.known.unwrap_or(0), "with known failures"),
            (self.undecided, "undecided"),
            (self.skipped, "skipped"),
            (self.interrupted, "unfinished"),
        ] {
            text.extend(unless_zero(count, |count| format!(", {} {what}", grouped(count))));
        }
        text
    }
}

/// The methods of a [`TestReport`] that only the command uses.
pub trait TestReportExt {
    /// One line for each reason why runs omitted a liveness stage or probe, except the one that has a note.
    #[must_use]
    fn omitted_probe_lines(&self) -> Page;
}

impl TestReportExt for TestReport {
    fn omitted_probe_lines(&self) -> Page {
        let mut page = Page::new();
        let reasons = self.causes.omitted_probes.keys().filter(|reason| *reason != SILENT_LEADER);
        reasons
            .filter_map(|reason| self.omitted_for(reason))
            .for_each(|line| _ = page.plain(line).end_line());
        page
    }
}

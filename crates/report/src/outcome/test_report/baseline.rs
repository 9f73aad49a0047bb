//! What a result says about its comparison with a baseline.

use crate::baseline::comparison::{BaselineComparison, Change, Gap};
use crate::baseline::rule::{MIN_FACTOR, MIN_SEEDS};
use crate::encoding::big_numbers::DecimalString;
use crate::outcome::failure_items::FailureItem;
use crate::outcome::items::{Item, ItemKind};
use crate::outcome::test_report::{Status, TestReport};
use crate::sections::headline::{Severity, detail_line, fail_line, replay_line};
use crate::sections::measures::{format_short, unit_name};
use crate::subject::shell_quote;
use crate::text::format::{format_number, pluralize, printable};
use crate::text::styled::StyledText;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_scenario::plan::EXTERNAL_SYSTEM;

/// The JSON field `result.baseline`.
#[derive(Debug, Serialize)]
pub(super) struct BaselineJson {
    compared: BTreeSet<String>,
    worse: Vec<ChangeJson>,
    better: Vec<ChangeJson>,
    not_compared: Vec<GapJson>,
}

#[derive(Debug, Serialize)]
struct ChangeJson {
    scenario: String,
    measure: String,
    unit: &'static str,
    baseline: u64,
    now: u64,
    seed: DecimalString,
    #[serde(skip_serializing_if = "Option::is_none")]
    why: Option<String>,
}

#[derive(Debug, Serialize)]
struct GapJson {
    scenario: String,
    reason: String,
}

impl TestReport {
    /// `None` without a baseline, and while runs are missing: the first seeds to finish are no fair sample.
    fn baseline_comparison(&self) -> Option<&BaselineComparison> {
        let suite = self.suite.as_ref()?;
        let has_all_runs = !self.interrupted && !self.failed_fast && self.record.shards.are_complete();
        let baseline = suite.baseline.as_ref().filter(|_| has_all_runs)?;
        let compare =
            || BaselineComparison::new(baseline, &self.record.results(), &self.causes, suite.is_filtered());
        Some(self.baseline_comparison.get_or_init(compare))
    }

    pub(super) fn baseline_items(&self) -> Vec<Item> {
        let to_item = |problem: FailureItem| {
            ItemKind::BaselineMeasure.named(problem.title.clone()).with_problem(problem)
        };
        self.baseline_failures().into_iter().map(to_item).collect()
    }

    /// One item for each scenario that is worse, with the largest change last.
    fn baseline_failures(&self) -> Vec<FailureItem> {
        let mut items: Vec<FailureItem> = Vec::new();
        for change in self.baseline_comparison().iter().flat_map(|comparison| comparison.worse.iter().rev()) {
            let title = format!("{} is worse than the baseline", printable(&change.scenario));
            if let Some(item) = items.iter_mut().find(|item| item.title == title) {
                item.details.push(describe_change(change));
            } else {
                items.push(FailureItem {
                    example_run: format!("seed {}", change.seed),
                    replay_command: Some(change.command.clone()),
                    ..FailureItem::new(Status::Unmet, title, describe_change(change))
                });
            }
        }
        items.reverse();
        items
    }

    pub(super) fn baseline_failure_sections(&self) -> impl Iterator<Item = (Severity, StyledText)> {
        self.baseline_failures().into_iter().map(|item| {
            let mut text = fail_line(&item.title, "by the median over seeds");
            for line in item.details {
                text.append(detail_line(line));
            }
            text.append(replay_line(&item.replay_command.expect("every change has a command")));
            (Severity::Expectation, text)
        })
    }

    pub(super) fn baseline_coverage_line(&self) -> Option<(&'static str, String)> {
        let comparison = self.baseline_comparison().filter(|comparison| comparison.statistic_count > 0)?;
        let text = format!(
            "{} of {} against the baseline; one that is less than {MIN_FACTOR} times worse passes",
            pluralize(comparison.statistic_count, "measure"),
            pluralize(comparison.scenarios.len() as u64, "scenario"),
        );
        Some(("tested", text))
    }

    pub(super) fn baseline_notes(&self) -> Vec<String> {
        let Some(comparison) = self.baseline_comparison() else { return Vec::new() };
        // Each system has a baseline of its own.
        let system = self.record.subjects.first().and_then(|subject| subject.asked.overrides.system.as_ref());
        let system = system
            .filter(|name| *name != EXTERNAL_SYSTEM)
            .map(|name| format!(" --system {}", shell_quote(name)));
        let record = self.record_command("--record-baseline") + &system.unwrap_or_default();
        let mut scenarios_by_gap = BTreeMap::<&Gap, Vec<String>>::new();
        for (scenario, gap) in &comparison.gaps {
            scenarios_by_gap.entry(gap).or_default().push(printable(scenario));
        }
        let mut notes = Vec::from_iter(scenarios_by_gap.into_iter().map(|(gap, scenarios)| {
            let remedy = match gap {
                Gap::FixedSeed => "set `seeds` to \"free\"".to_owned(),
                Gap::Variants => "give each variant a scenario of its own".to_owned(),
                Gap::TooFewSeeds if self.record.timed => "raise --for".to_owned(),
                Gap::TooFewSeeds => "use a larger --profile or --budget".to_owned(),
                Gap::EndedEarly { .. } => "fix that failure".to_owned(),
                Gap::TooFewValues { .. } => {
                    "make every seed have a value, or measure something else".to_owned()
                }
                Gap::NotRecorded
                | Gap::NotRun
                | Gap::Changed
                | Gap::OptionsChanged { .. }
                | Gap::MeasureNotRecorded(_)
                | Gap::NotMeasured(_) => format!("if that is intended, run `{record}`"),
            };
            format!(
                "not compared with the baseline ({}): {}; {remedy}",
                describe_gap(gap),
                scenarios.join(", ")
            )
        }));
        if let Some((largest, others)) = comparison.better.split_last() {
            let others = match others.len() as u64 {
                0 => String::new(),
                count => format!(", and {}", pluralize(count, "other measure")),
            };
            // Recording would also accept what is worse.
            let advice = if comparison.worse.is_empty() {
                format!("; to keep the gain, run `{record}`")
            } else {
                String::new()
            };
            let scenario = printable(&largest.scenario);
            notes.push(format!(
                "better than the baseline: {scenario}, {}{others}{advice}",
                describe_change(largest)
            ));
        }
        if !comparison.worse.is_empty() {
            notes.push(format!(
                "some measures are worse than the baseline; if that is intended, run `{record}`"
            ));
        }
        notes
    }

    /// What the result line says. A pass must not hide a comparison that was not made.
    pub(super) fn baseline_details(&self) -> Vec<String> {
        let Some(comparison) = self.baseline_comparison() else {
            let has_baseline = self.suite.as_ref().is_some_and(|suite| suite.baseline.is_some());
            let reason = if self.record.shards.of > 1 { " until all shards are merged" } else { "" };
            return Vec::from_iter(has_baseline.then(|| format!("not compared with the baseline{reason}")));
        };
        let mut details = Vec::new();
        let worse = BTreeSet::from_iter(comparison.worse.iter().map(|change| &change.scenario));
        if !worse.is_empty() {
            details.push(format!("{} worse than the baseline", pluralize(worse.len() as u64, "scenario")));
        }
        let with_gaps = BTreeSet::from_iter(comparison.gaps.iter().map(|(scenario, _)| scenario));
        let partly_compared =
            with_gaps.iter().filter(|scenario| comparison.scenarios.contains(**scenario)).count();
        for (count, text) in
            [(with_gaps.len() - partly_compared, "NOT COMPARED"), (partly_compared, "partly compared")]
        {
            if count > 0 {
                details.push(format!("{} {text} with the baseline", pluralize(count as u64, "scenario")));
            }
        }
        details
    }

    pub(super) fn baseline_json(&self) -> Option<BaselineJson> {
        let comparison = self.baseline_comparison()?;
        let change_json = |change: &Change, is_worse: bool| ChangeJson {
            scenario: change.scenario.clone(),
            measure: change.statistic.key(),
            unit: unit_name(change.statistic.measure),
            baseline: change.before,
            now: change.now,
            seed: DecimalString(change.seed),
            why: is_worse.then(|| change.command.clone()),
        };
        let gap_json = |(scenario, gap): &(String, Gap)| GapJson {
            scenario: scenario.clone(),
            reason: describe_gap(gap),
        };
        Some(BaselineJson {
            compared: comparison.scenarios.clone(),
            worse: comparison.worse.iter().map(|change| change_json(change, true)).collect(),
            better: comparison.better.iter().map(|change| change_json(change, false)).collect(),
            not_compared: comparison.gaps.iter().map(gap_json).collect(),
        })
    }
}

fn describe_change(change: &Change) -> String {
    let [before, now] =
        [change.before, change.now].map(|value| format_short(change.statistic.measure, value as f64));
    format!("{}: was {before}, now {now}", change.statistic.key().replace('_', " "))
}

fn describe_gap(gap: &Gap) -> String {
    match gap {
        Gap::NotRecorded => "new since the recording".to_owned(),
        Gap::NotRun => "recorded, but removed, skipped or no longer supported by the system".to_owned(),
        Gap::Changed => "the scenario, or a setting from the project file or --set, has changed".to_owned(),
        Gap::OptionsChanged { before, now } => {
            format!("the options were `{}`, and are now `{}`", printable(before), printable(now))
        }
        Gap::FixedSeed => "a fixed seed gives only one value".to_owned(),
        Gap::Variants => "`test` does not run `variants`".to_owned(),
        Gap::TooFewSeeds => format!("fewer than {MIN_SEEDS} seeds ran"),
        Gap::EndedEarly { ended, runs } => {
            format!(
                "a failure ended {} of {} before they were measured",
                format_number(*ended),
                pluralize(*runs, "run")
            )
        }
        Gap::MeasureNotRecorded(measure) => format!("`{}` is new since the recording", measure.name()),
        Gap::NotMeasured(measure) => format!("`{}` is no longer measured", measure.name()),
        Gap::TooFewValues { measure, before, now } => format!(
            "`{}` had a value in {} and now has one in {now}, but needs {MIN_SEEDS}",
            measure.name(),
            pluralize(*before as u64, "seed")
        ),
    }
}

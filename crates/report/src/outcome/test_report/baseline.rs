//! What a result says about its comparison with a baseline.

use crate::baseline::comparison::{BaselineComparison, Change, Gap};
use crate::baseline::rule::{MIN_FACTOR, MIN_SEEDS};
use crate::baseline::{Baseline, Pace};
use crate::encoding::big_numbers::DecimalString;
use crate::outcome::failure_items::FailureItem;
use crate::outcome::items::{Item, ItemKind, Request};
use crate::outcome::test_report::{Status, TestReport};
use crate::sections::headline::{Severity, detail_line, fail_line, replay_line};
use crate::sections::measures::{format_short, unit_name};
use crate::subject::shell_quote;
use crate::text::format::{format_number, pluralize, printable};
use crate::text::styled::StyledText;
use serde::Serialize;
use std::collections::BTreeSet;
use whitewater_campaign::shard::Shard;
use whitewater_scenario::measure::{Measure, Statistic};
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
        let has_stopped_early = self.interrupted || self.failed_fast || !self.record.hung.is_empty();
        let has_all_runs = !has_stopped_early && self.record.shards.are_complete();
        let baseline = suite.baseline.as_ref().filter(|_| has_all_runs)?;
        let compare =
            || BaselineComparison::new(baseline, &self.record.results(), &suite.left_out_of_baseline);
        Some(self.baseline_comparison.get_or_init(compare))
    }

    /// One item for each measure that was compared, and for each reason why a scenario or a measure was not.
    pub(super) fn baseline_items(&self) -> Vec<Item> {
        let Some(comparison) = self.baseline_comparison() else {
            // Runs that are missing for any other reason have an item of their own.
            let waits_for_merge = self.has_baseline() && self.assigned_shard != Shard::WHOLE;
            let request = ItemKind::BaselineMeasure.named("the baseline");
            return Vec::from_iter(
                waits_for_merge.then(|| request.set_aside("`merge` compares all shards with it")),
            );
        };
        let measure_item = |(scenario, statistic): &(String, Statistic)| {
            let request = request_for(scenario, Some(&statistic.key()));
            let is_its_change =
                |change: &&Change| change.scenario == *scenario && change.statistic == *statistic;
            if let Some(change) = comparison.worse.iter().find(is_its_change) {
                return request.with_problem(worse_problem(change));
            }
            let gain = comparison.better.iter().find(is_its_change).map(describe_change);
            request.passed(gain.unwrap_or_else(|| "not clearly worse".to_owned()))
        };
        let gap_items = comparison.gaps.iter().map(|(scenario, gap)| self.gap_item(scenario, gap));
        comparison.compared.iter().map(measure_item).chain(gap_items).collect()
    }

    fn gap_item(&self, scenario: &str, gap: &Gap) -> Item {
        let request = request_for(scenario, gap.measure().map(Measure::name));
        let reason = describe_gap(gap);
        let has_settings =
            self.record.subjects.first().is_some_and(|subject| !subject.asked.settings.is_empty());
        match gap {
            Gap::LeftOut | Gap::KnownFailure { .. } => request.set_aside(reason),
            Gap::TooFewSeeds => request.undecided(format!("{reason}; raise --for"), None),
            Gap::EndedEarly { .. } => request.undecided(format!("{reason}; fix that failure"), None),
            Gap::Changed if has_settings => request.undecided(format!("{reason}; run without --set"), None),
            Gap::NotRecorded
            | Gap::NotRun
            | Gap::NoLongerTakesPart
            | Gap::Changed
            | Gap::ScaledClock
            | Gap::MeasureNotRecorded(_)
            | Gap::NotMeasured(_)
            | Gap::TooFewValues { .. } => request.undecided(
                format!("{reason}; if that is intended, record again"),
                Some(self.recording_command()),
            ),
        }
    }

    fn has_baseline(&self) -> bool {
        self.suite.as_ref().is_some_and(|suite| suite.baseline.is_some())
    }

    fn recording_command(&self) -> String {
        // Each system has a baseline of its own.
        let system = self.record.subjects.first().and_then(|subject| subject.asked.overrides.system.as_ref());
        let system = system
            .filter(|name| *name != EXTERNAL_SYSTEM)
            .map(|name| format!(" --system {}", shell_quote(name)));
        self.record_command("--record-baseline") + &system.unwrap_or_default()
    }

    /// A line for each measure that gets worse if this report's results, which ran at `pace`, replace those of `baseline`.
    #[must_use]
    pub fn describe_worse_than(&self, baseline: &Baseline, pace: Pace) -> Vec<String> {
        let changes = BaselineComparison::worse_than(baseline, pace, &self.record.results());
        changes
            .iter()
            .map(|change| format!("{}, {}", printable(&change.scenario), describe_change(change)))
            .collect()
    }

    /// One problem for each scenario that is worse, with the main change last.
    fn baseline_failures(&self) -> Vec<FailureItem> {
        let mut problems: Vec<FailureItem> = Vec::new();
        for change in self.baseline_comparison().iter().flat_map(|comparison| comparison.worse.iter().rev()) {
            let problem = worse_problem(change);
            match problems.iter_mut().find(|other| other.title == problem.title) {
                Some(other) => other.details.extend(problem.details),
                None => problems.push(problem),
            }
        }
        problems.reverse();
        problems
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
        let comparison = self.baseline_comparison().filter(|comparison| !comparison.compared.is_empty())?;
        let text = format!(
            "{} of {} against the baseline; one that is less than {MIN_FACTOR} times worse passes",
            pluralize(comparison.compared.len() as u64, "measure"),
            pluralize(comparison.scenarios().len() as u64, "scenario"),
        );
        Some(("tested", text))
    }

    pub(super) fn baseline_notes(&self) -> Vec<String> {
        let Some(comparison) = self.baseline_comparison() else { return Vec::new() };
        let record = self.recording_command();
        let mut notes = Vec::new();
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

    /// What the result line says.
    pub(super) fn baseline_details(&self) -> Option<String> {
        let Some(comparison) = self.baseline_comparison() else {
            let reason = if self.record.shards.of > 1 { " until all shards are merged" } else { "" };
            return self.has_baseline().then(|| format!("not compared with the baseline{reason}"));
        };
        let worse = BTreeSet::from_iter(comparison.worse.iter().map(|change| &change.scenario));
        (!worse.is_empty())
            .then(|| format!("{} worse than the baseline", pluralize(worse.len() as u64, "scenario")))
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
            compared: comparison.scenarios(),
            worse: comparison.worse.iter().map(|change| change_json(change, true)).collect(),
            better: comparison.better.iter().map(|change| change_json(change, false)).collect(),
            not_compared: comparison
                .gaps
                .iter()
                .filter(|(_, gap)| *gap != Gap::LeftOut)
                .map(gap_json)
                .collect(),
        })
    }
}

fn request_for(scenario: &str, measure: Option<&str>) -> Request {
    let measure = measure.map(|name| format!("{name} of ")).unwrap_or_default();
    ItemKind::BaselineMeasure.named(format!("{measure}{} against the baseline", printable(scenario)))
}

fn worse_problem(change: &Change) -> FailureItem {
    let title = format!("{} is worse than the baseline", printable(&change.scenario));
    FailureItem {
        qualifier: format!(": {}", change.statistic.key()),
        example_run: format!("seed {}", change.seed),
        replay_command: Some(change.command.clone()),
        ..FailureItem::new(Status::Unmet, title, describe_change(change))
    }
}

fn describe_change(change: &Change) -> String {
    let [before, now] =
        [change.before, change.now].map(|value| format_short(change.statistic.measure, value as f64));
    format!("{}: was {before}, now {now}", change.statistic.key().replace('_', " "))
}

fn describe_gap(gap: &Gap) -> String {
    let ended_runs = |cause: &str, ended: u64, runs: u64| {
        format!(
            "{cause} ended {} of {} before they were measured",
            format_number(ended),
            pluralize(runs, "run")
        )
    };
    match gap {
        Gap::LeftOut => "left out by --only or `skip`".to_owned(),
        Gap::KnownFailure { ended, runs } => ended_runs("a known failure", *ended, *runs),
        Gap::NotRecorded => "it is new since the recording".to_owned(),
        Gap::NotRun => "it was recorded, but has been removed, or the system can no longer run it".to_owned(),
        Gap::NoLongerTakesPart => "it was recorded, but now has a fixed seed or no measures".to_owned(),
        Gap::Changed => "its load, faults or cluster have changed since the recording".to_owned(),
        Gap::ScaledClock => "it was recorded on a scaled clock, not in the Raft's own seconds".to_owned(),
        Gap::TooFewSeeds => format!("fewer than {MIN_SEEDS} seeds ran"),
        Gap::EndedEarly { ended, runs } => ended_runs("a failure", *ended, *runs),
        Gap::MeasureNotRecorded(measure) => format!("`{}` is new since the recording", measure.name()),
        Gap::NotMeasured(measure) => format!("`{}` is no longer measured", measure.name()),
        Gap::TooFewValues { measure, before, now } => format!(
            "`{}` had a value in {}, and now has one in {now}",
            measure.name(),
            pluralize(*before as u64, "seed")
        ),
    }
}

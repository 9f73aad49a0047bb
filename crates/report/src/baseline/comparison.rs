//! Compares the results of a suite with a baseline.

use crate::baseline::rule::{MIN_SEEDS, is_clearly_higher, median};
use crate::baseline::{
    Baseline, RecordedScenario, describe_options, setup_checksum, takes_part_in_baseline, values_with_seeds,
};
use crate::sections::measures::format_short;
use crate::subject::{Subject, shell_quote};
use serde_json::Value;
use std::collections::BTreeSet;
use whitewater_campaign::fuzz::CauseCounts;
use whitewater_campaign::internal::action_effects;
use whitewater_campaign::summary::Summary;
use whitewater_scenario::internal::{
    CapacityMeasure, MeasureName, Quantity, RunMeasure, ScenarioExt, Statistic, client_settings_of,
};
use whitewater_scenario::measure::Measure;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Seeds;

#[derive(Clone, Debug, Default)]
pub(crate) struct BaselineComparison {
    /// The scenarios of which at least one statistic was compared.
    pub(crate) scenarios: BTreeSet<String>,
    pub(crate) statistic_count: u64,
    /// The largest change is last.
    pub(crate) worse: Vec<Change>,
    pub(crate) better: Vec<Change>,
    pub(crate) gaps: Vec<(String, Gap)>,
}

/// A statistic whose median has clearly changed.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    pub(crate) scenario: String,
    pub(crate) statistic: Statistic,
    pub(crate) before: u64,
    pub(crate) now: u64,
    /// The seed that has the value `now`, and the command that explains its run.
    pub(crate) seed: u64,
    pub(crate) command: String,
}

/// Why a scenario, or a part of it, was not compared.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Gap {
    NotRecorded,
    NotRun,
    Changed,
    OptionsChanged { before: String, now: String },
    FixedSeed,
    Variants,
    TooFewSeeds,
    EndedEarly { ended: u64, runs: u64 },
    MeasureNotRecorded(MeasureName),
    NotMeasured(MeasureName),
    TooFewValues { measure: MeasureName, before: usize, now: usize },
}

impl BaselineComparison {
    /// If `is_filtered`, the user has chosen which scenarios run, so the others are no gaps.
    pub(crate) fn new(
        baseline: &Baseline,
        results: &[(&Subject, &Summary)],
        causes: &CauseCounts,
        is_filtered: bool,
    ) -> Self {
        let mut comparison = Self::default();
        let mut not_run = BTreeSet::from_iter(baseline.scenarios.keys().filter(|_| !is_filtered));
        for &(subject, summary) in results {
            let recorded = baseline.scenarios.get(&subject.name);
            if summary.totals.runs == 0 || recorded.is_none() && !takes_part_in_baseline(subject) {
                continue;
            }
            not_run.remove(&subject.name);
            if !subject.scenario.variants().is_empty() {
                comparison.add_gap(&subject.name, Gap::Variants);
            }
            match comparable(recorded, subject, summary) {
                Ok(recorded) => comparison.compare_scenario(recorded, subject, summary, causes),
                Err(gap) => comparison.add_gap(&subject.name, gap),
            }
        }
        for name in not_run {
            comparison.add_gap(name, Gap::NotRun);
        }
        for changes in [&mut comparison.worse, &mut comparison.better] {
            changes.sort_by(|a, b| a.size().total_cmp(&b.size()));
        }
        comparison
    }

    fn add_gap(&mut self, scenario: &str, gap: Gap) {
        let gap = (scenario.to_owned(), gap);
        // A measure has several statistics.
        if !self.gaps.contains(&gap) {
            self.gaps.push(gap);
        }
    }

    fn compare_scenario(
        &mut self,
        recorded: &RecordedScenario,
        subject: &Subject,
        summary: &Summary,
        causes: &CauseCounts,
    ) {
        let runs = summary.totals.runs;
        let complete_runs =
            action_effects(causes, &subject.scenario).map_or(runs, |effects| effects.complete_runs);
        if complete_runs < runs {
            self.add_gap(&subject.name, Gap::EndedEarly { ended: runs - complete_runs, runs });
        }
        if complete_runs < MIN_SEEDS {
            return;
        }
        let mut current = values_with_seeds(summary);
        for (&statistic, before) in &recorded.measures {
            let measure = statistic.measure;
            match current.remove(&statistic) {
                None => self.add_gap(&subject.name, Gap::NotMeasured(measure)),
                // Such as the failovers of a cluster that keeps its leader.
                Some(now) if now.is_empty() && before.is_empty() => {}
                Some(now) if (now.len().min(before.len()) as u64) < MIN_SEEDS => {
                    self.add_gap(
                        &subject.name,
                        Gap::TooFewValues { measure, before: before.len(), now: now.len() },
                    );
                }
                Some(now) => self.compare_statistic(subject, statistic, before, &now),
            }
        }
        for statistic in current.into_keys() {
            self.add_gap(&subject.name, Gap::MeasureNotRecorded(statistic.measure));
        }
    }

    fn compare_statistic(
        &mut self,
        subject: &Subject,
        statistic: Statistic,
        before: &[u64],
        runs: &[(u64, u64)],
    ) {
        self.scenarios.insert(subject.name.clone());
        self.statistic_count += 1;
        let (now, seed) = median(runs);
        let values = Vec::from_iter(runs.iter().map(|(value, _)| *value));
        let plan = subject.scenario.plan(seed);
        let ceiling = |value| ceiling(statistic.measure, &plan, value);
        let has_risen = is_clearly_higher(&values, before, ceiling);
        if has_risen || is_clearly_higher(before, &values, ceiling) {
            let before = median(before);
            let command = subject.why_command(seed, &bound_option(statistic, before));
            let changes =
                if has_risen == statistic.is_low_worse { &mut self.better } else { &mut self.worse };
            changes.push(Change { scenario: subject.name.clone(), statistic, before, now, seed, command });
        }
    }
}

fn comparable<'a>(
    recorded: Option<&'a RecordedScenario>,
    subject: &Subject,
    summary: &Summary,
) -> Result<&'a RecordedScenario, Gap> {
    // One run cannot tell a regression from a shifted schedule.
    if matches!(subject.scenario.seeds(), Seeds::Fixed(_)) {
        return Err(Gap::FixedSeed);
    }
    let recorded = recorded.ok_or(Gap::NotRecorded)?;
    let options = describe_options(subject);
    if recorded.options != options {
        Err(Gap::OptionsChanged { before: recorded.options.clone(), now: options })
    } else if recorded.checksum != setup_checksum(subject) {
        Err(Gap::Changed)
    } else if summary.totals.runs < MIN_SEEDS {
        Err(Gap::TooFewSeeds)
    } else {
        Ok(recorded)
    }
}

/// The highest true value that a measured one can stand for. Some measures jump although the cluster is hardly slower.
fn ceiling(measure: MeasureName, plan: &Plan, value: u64) -> u64 {
    match measure {
        MeasureName::PerRun(RunMeasure::Downtime) | MeasureName::Basic(Measure::Unavailability) => {
            value.max(client_settings_of(plan).outage_threshold)
        }
        // A node counts as behind only once it lags by this much.
        MeasureName::Capacity(CapacityMeasure::CatchUpTime) => value.max(plan.timing.election_timeout_max),
        // It is rounded down.
        MeasureName::Basic(Measure::Throughput) => value.saturating_add(1),
        MeasureName::PerRun(_)
        | MeasureName::Basic(_)
        | MeasureName::TransferTime
        | MeasureName::Capacity(_) => value,
    }
}

/// The option that makes a run fail if it is worse than `limit`, so that `why` has something to explain.
fn bound_option(statistic: Statistic, limit: u64) -> String {
    let Statistic { measure, percent, is_low_worse } = statistic;
    // One run decides a bound only if that applies to all of its samples.
    let percent = if is_low_worse { percent } else { 100 };
    let limit = format_short(measure, limit as f64);
    let is_number = matches!(measure.quantity(), Quantity::Count | Quantity::Ratio);
    let limit = if is_number { limit } else { Value::from(limit).to_string() };
    let side = if is_low_worse { "at_least" } else { "at_most" };
    let bound = format!(r#"{{"what":"{}","percent":{percent},"{side}":{limit}}}"#, measure.name());
    format!("--set {}", shell_quote(&format!(r#"expect=[{{"measured":{bound}}}]"#)))
}

impl Change {
    /// The factor between the medians. One is added to each, so that a count that was 0 does not outrank everything.
    fn size(&self) -> f64 {
        (self.now.max(self.before) as f64 + 1.0) / (self.now.min(self.before) as f64 + 1.0)
    }
}

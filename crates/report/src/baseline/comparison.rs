//! Compares the results of a suite with a baseline.

use crate::baseline::rule::{MIN_SEEDS, can_tell_apart, is_clearly_higher, median};
use crate::baseline::{
    Baseline, Pace, RecordedScenario, is_suite_scenario, takes_part_in_baseline, values_with_seeds,
};
use crate::sections::measures::format_short;
use crate::subject::{Subject, shell_quote};
use serde_json::Value;
use std::collections::BTreeSet;
use whitewater_campaign::summary::Summary;
use whitewater_scenario::measure::{Measure, Quantity, Statistic};
use whitewater_scenario::plan::Plan;

/// A measure has appeared or vanished if it has a value in this many times as many seeds on one side. A smaller difference
/// may be due to other seeds.
const PRESENCE_FACTOR: usize = 3;

#[derive(Clone, Debug, Default)]
pub(crate) struct BaselineComparison {
    /// Each statistic that was compared, with its scenario.
    pub(crate) compared: Vec<(String, Statistic)>,
    /// The main change is last.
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
    /// A seed that shows the change, and the command that explains its run.
    pub(crate) seed: u64,
    pub(crate) command: String,
}

/// Why a scenario, or a part of it, was not compared.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Gap {
    /// `--only` or `skip` leaves it out.
    LeftOut,
    KnownFailure {
        ended: u64,
        runs: u64,
    },
    NotRecorded,
    NotRun,
    NoLongerTakesPart,
    Changed,
    ScaledClock,
    TooFewSeeds,
    EndedEarly {
        ended: u64,
        runs: u64,
    },
    MeasureNotRecorded(Measure),
    NotMeasured(Measure),
    TooFewValues {
        measure: Measure,
        before: usize,
        now: usize,
    },
}

impl Gap {
    /// `None` if it concerns the whole scenario.
    pub(crate) fn measure(&self) -> Option<Measure> {
        let (Self::MeasureNotRecorded(measure)
        | Self::NotMeasured(measure)
        | Self::TooFewValues { measure, .. }) = self
        else {
            return None;
        };
        Some(*measure)
    }
}

impl BaselineComparison {
    /// `left_out` has the recorded scenarios that the user's filter or profile does not select.
    pub(crate) fn new(baseline: &Baseline, results: &[(&Subject, &Summary)], left_out: &[String]) -> Self {
        let mut comparison = Self::default();
        let mut not_run = BTreeSet::from_iter(baseline.scenarios.keys());
        for &(subject, summary) in results.iter().filter(|(_, summary)| summary.totals.runs > 0) {
            not_run.remove(&subject.name);
            match (baseline.scenarios.get(&subject.name), takes_part_in_baseline(subject)) {
                (Some(recorded), true) => match find_gap(recorded, subject, summary) {
                    None => comparison.compare_scenario(recorded, subject, summary),
                    Some(gap) => comparison.add_gap(&subject.name, gap),
                },
                // The first release also recorded the one value of a fixed seed.
                (Some(recorded), false) if recorded.has_enough_values() => {
                    comparison.add_gap(&subject.name, Gap::NoLongerTakesPart);
                }
                (None, true) if baseline.should_have(subject) => {
                    comparison.add_gap(&subject.name, Gap::NotRecorded)
                }
                (Some(_), false) | (None, _) => {}
            }
        }
        for name in not_run {
            comparison.add_gap(name, if left_out.contains(name) { Gap::LeftOut } else { Gap::NotRun });
        }
        comparison.sort_changes();
        comparison
    }

    /// What gets worse if `results`, which ran at `pace`, replace the values of `baseline`, even in a scenario that has changed.
    pub(crate) fn worse_than(
        baseline: &Baseline,
        pace: Pace,
        results: &[(&Subject, &Summary)],
    ) -> Vec<Change> {
        let mut comparison = Self::default();
        for &(subject, summary) in results {
            let Some(recorded) = baseline.scenarios.get(&subject.name) else { continue };
            comparison.compare_scenario(recorded, subject, summary);
            // The suite lowers its load for a slower system, which changes the rates and the counts.
            if is_suite_scenario(subject) && pace.time_scale != baseline.time_scale {
                comparison.worse.retain(|change| {
                    change.scenario != subject.name || change.statistic.measure.quantity() == Quantity::Time
                });
            }
        }
        comparison.sort_changes();
        comparison.worse
    }

    /// The scenarios of which at least one statistic was compared.
    pub(crate) fn scenarios(&self) -> BTreeSet<String> {
        self.compared.iter().map(|(scenario, _)| scenario.clone()).collect()
    }

    fn sort_changes(&mut self) {
        for changes in [&mut self.worse, &mut self.better] {
            // A slower failover explains the longer outages and latencies, which may have grown by more.
            let is_failover = |change: &Change| change.statistic.measure == Measure::FailoverTime;
            changes.sort_by(|a, b| is_failover(a).cmp(&is_failover(b)).then(a.size().total_cmp(&b.size())));
        }
    }

    fn add_gap(&mut self, scenario: &str, gap: Gap) {
        let gap = (scenario.to_owned(), gap);
        // A measure has several statistics.
        if !self.gaps.contains(&gap) {
            self.gaps.push(gap);
        }
    }

    fn compare_scenario(&mut self, recorded: &RecordedScenario, subject: &Subject, summary: &Summary) {
        let mut current = values_with_seeds(summary);
        for (&statistic, before) in &recorded.measures {
            let measure = statistic.measure;
            let Some(now) = current.remove(&statistic) else {
                self.add_gap(&subject.name, Gap::NotMeasured(measure));
                continue;
            };
            if can_tell_apart(before.len(), now.len()) {
                self.compare_statistic(subject, statistic, before, &now);
            }
            // A measure that few seeds have on both sides, such as the failover time of a stable cluster, cannot be
            // recorded either.
            let fewer = before.len().min(now.len());
            let more = before.len().max(now.len());
            if more as u64 >= MIN_SEEDS && more > PRESENCE_FACTOR * fewer {
                self.add_gap(
                    &subject.name,
                    Gap::TooFewValues { measure, before: before.len(), now: now.len() },
                );
            }
        }
        for (statistic, values) in current {
            if values.len() as u64 >= MIN_SEEDS && !is_suite_scenario(subject) {
                self.add_gap(&subject.name, Gap::MeasureNotRecorded(statistic.measure));
            }
        }
    }

    fn compare_statistic(
        &mut self,
        subject: &Subject,
        statistic: Statistic,
        before: &[u64],
        runs: &[(u64, u64)],
    ) {
        self.compared.push((subject.name.clone(), statistic));
        let (now, seed) = median(runs);
        let values = Vec::from_iter(runs.iter().map(|(value, _)| *value));
        let plan = subject.scenario.plan(seed);
        let ceiling = |value| ceiling(statistic.measure, &plan, value);
        let has_risen = is_clearly_higher(&values, before, ceiling);
        if has_risen || is_clearly_higher(before, &values, ceiling) {
            let (seed, limit) = separate(runs, before, has_risen);
            let command = subject.why_command(seed, &bound_options(statistic, limit));
            let before = median(before);
            let changes =
                if has_risen == statistic.is_low_worse { &mut self.better } else { &mut self.worse };
            changes.push(Change { scenario: subject.name.clone(), statistic, before, now, seed, command });
        }
    }
}

impl Baseline {
    /// Returns false for a scenario that only a newer release runs: one of its suite, or a variant.
    fn should_have(&self, subject: &Subject) -> bool {
        let base = subject.name.rsplit_once(" (").and_then(|(base_name, _)| self.scenarios.get(base_name));
        !is_suite_scenario(subject) && base.is_none_or(|base| base.setup.is_some())
    }
}

impl RecordedScenario {
    fn has_enough_values(&self) -> bool {
        self.measures.values().any(|values| values.len() as u64 >= MIN_SEEDS)
    }
}

/// Why no measure of the scenario can be compared, if that is so.
fn find_gap(recorded: &RecordedScenario, subject: &Subject, summary: &Summary) -> Option<Gap> {
    let runs = summary.totals.runs;
    let complete_runs = summary.effects.as_ref().map_or(runs, |effects| effects.complete_runs);
    let ended = runs - complete_runs;
    if recorded.had_scaled_clock(subject) {
        Some(Gap::ScaledClock)
    } else if !recorded.has_setup_of(subject) {
        Some(Gap::Changed)
    } else if runs < MIN_SEEDS {
        Some(Gap::TooFewSeeds)
    } else if complete_runs >= MIN_SEEDS {
        None
    } else if summary.held == runs {
        Some(Gap::KnownFailure { ended, runs })
    } else {
        Some(Gap::EndedEarly { ended, runs })
    }
}

/// The highest true value that a measured one can stand for. Some measures jump although the cluster is hardly slower.
fn ceiling(measure: Measure, plan: &Plan, value: u64) -> u64 {
    match measure {
        Measure::Downtime | Measure::Unavailability => value.max(plan.outage_threshold),
        // A node counts as behind only once it lags by this much.
        Measure::CatchUpTime => value.max(plan.timing.election_timeout_max),
        // It is rounded down.
        Measure::Throughput => value.saturating_add(1),
        Measure::LongestOutage
        | Measure::LeaderChanges
        | Measure::Terms
        | Measure::UnansweredRequests
        | Measure::MessagesPerRequest
        | Measure::FailedTransfers
        | Measure::ElectionTime
        | Measure::FailoverTime
        | Measure::ReplacementTime
        | Measure::CommitLatency
        | Measure::TransferTime
        | Measure::ChangeTime
        | Measure::ApplyLag
        | Measure::LinkBytes
        | Measure::LinkQueue => value,
    }
}

/// Chooses a typical run of a change, and a limit halfway between its value and all recorded ones. The run then passes once the
/// change is undone, although the baseline does not say which value was that seed's. Both lists are sorted.
fn separate(runs: &[(u64, u64)], before: &[u64], has_risen: bool) -> (u64, u64) {
    let is_beyond = |value: u64, other: u64| if has_risen { value > other } else { value < other };
    let mut runs = runs.to_vec();
    let mut before = before.to_vec();
    if !has_risen {
        runs.reverse();
        before.reverse();
    }
    // An outlier of the baseline may exceed every run, and is then left out.
    let candidates = before.iter().rev().find_map(|&recorded| {
        let upper_half = &runs[(runs.len() - 1) / 2..];
        upper_half.iter().find(|(value, _)| is_beyond(*value, recorded)).map(|run| (*run, recorded))
    });
    let ((value, seed), recorded) = candidates.expect("the medians differ");
    let half = value.abs_diff(recorded) / 2;
    (seed, if has_risen { recorded + half } else { recorded - half })
}

/// The options that make a run fail if it is worse than `limit`, so that `why` has something to explain.
fn bound_options(statistic: Statistic, limit: u64) -> String {
    let Statistic { measure, percent, is_low_worse } = statistic;
    let limit = format_short(measure, limit as f64);
    let is_number = matches!(measure.quantity(), Quantity::Count | Quantity::Ratio);
    let limit = if is_number { limit } else { Value::from(limit).to_string() };
    let side = if is_low_worse { "at_least" } else { "at_most" };
    let bound = format!(r#"{{"what":"{}","percent":{percent},"{side}":{limit}}}"#, measure.name());
    // By default, one run decides a bound only if that applies to all of its samples.
    let min_runs = if statistic == Statistic::extreme_of(measure) { "" } else { " --set min_runs=1" };
    format!("--set {}{min_runs}", shell_quote(&format!(r#"expect=[{{"measured":{bound}}}]"#)))
}

impl Change {
    /// The factor between the medians. One is added to each, so that a count that was 0 does not outrank everything.
    fn size(&self) -> f64 {
        (self.now.max(self.before) as f64 + 1.0) / (self.now.min(self.before) as f64 + 1.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::draws::mix;

    #[test]
    fn limit_fails_the_chosen_run_and_passes_every_recorded_value_that_some_run_exceeds() {
        for trial in 0..200 {
            let sample = |salt, offset: u64| {
                let mut values =
                    Vec::from_iter((0..20).map(|seed| offset + mix(trial + salt, seed) % (3 + trial)));
                values.sort_unstable();
                values
            };
            let low = sample(1_000, 0);
            let high = sample(2_000, median(&low) + 1);
            for (before, now, has_risen) in [(&low, &high, true), (&high, &low, false)] {
                let runs = Vec::from_iter(now.iter().copied().zip(0..));
                let (seed, limit) = separate(&runs, before, has_risen);
                let is_beyond =
                    |value: u64, other: u64| if has_risen { value > other } else { value < other };
                assert!(is_beyond(now[seed as usize], limit), "{before:?} {now:?} {limit}");
                let mut exceeded = before.iter().filter(|old| now.iter().any(|new| is_beyond(*new, **old)));
                assert!(exceeded.all(|old| !is_beyond(*old, limit)), "{before:?} {now:?} {limit}");
            }
        }
    }
}

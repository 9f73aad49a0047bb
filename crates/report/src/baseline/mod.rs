//! A baseline: a system's recorded measures, with which `whitewater test` compares its later versions.
//!
//! | module | job |
//! |---|---|
//! | this one | what is recorded of a scenario |
//! | `file` | `whitewater-baseline.json` |
//! | `setup` | whether a scenario is still the one that was recorded |
//! | `rule` | when one set of values is clearly worse than another |
//! | `comparison` | what has changed in each scenario, and what could not be compared |

pub(crate) mod comparison;
pub(crate) mod file;
pub(crate) mod rule;
mod setup;
mod unique_keys;

use crate::baseline::setup::{setup_checksum, text_checksum};
use crate::sections::measures::format_short;
use crate::subject::{Subject, describe_option_ranges, option_ranges};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use whitewater_campaign::summary::Summary;
use whitewater_scenario::measure::{Measure, Quantity, Statistic};
use whitewater_scenario::parse_measure_value;
use whitewater_scenario::scenario::Seeds;

/// The number of seeds of each scenario that a baseline records, and that a test compares.
pub const BASELINE_SEEDS: u64 = 20;

/// The suite's scenarios then last for days.
pub const MAX_TIME_SCALE: u64 = 10_000;

/// What the names of the suite's scenarios for a baseline begin with.
const SUITE_PREFIX: &str = "suite/baseline-";

/// The recorded measures of one system.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Baseline {
    /// See [`Pace`].
    #[serde(deserialize_with = "file::read_time_scale")]
    time_scale: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    clock_scale: Option<NonZeroU64>,
    scenarios: BTreeMap<String, RecordedScenario>,
}

/// How the suite's scenarios are timed for a system. If that were decided anew for each test, a slower failover would
/// change the scenarios, instead of failing them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pace {
    /// The factor by which their schedules are stretched.
    pub time_scale: u64,
    /// The factor by which the rest of the suite sped up the system's clock at the recording. These scenarios run in real
    /// time instead. `None` if they were recorded on the scaled clock, and so must still run on it.
    pub clock_scale: Option<NonZeroU64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RecordedScenario {
    /// Covers the scenario's text. With a `setup`, that of a scenario of the suite is the text before any fitting.
    checksum: String,
    /// Covers its load and its faults. The first release stored none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    setup: Option<String>,
    /// The options that the system had.
    options: String,
    /// One value for each seed, in ascending order.
    #[serde(with = "file::values")]
    measures: BTreeMap<Statistic, Vec<u64>>,
}

impl Baseline {
    /// A baseline without scenarios.
    #[must_use]
    pub fn new(Pace { time_scale, clock_scale }: Pace) -> Self {
        assert!((1..=MAX_TIME_SCALE).contains(&time_scale), "the time scale is {time_scale}");
        Self { time_scale, clock_scale, scenarios: BTreeMap::new() }
    }

    /// How the suite's scenarios were timed.
    #[must_use]
    pub fn pace(&self) -> Pace {
        Pace { time_scale: self.time_scale, clock_scale: self.clock_scale }
    }

    /// The names of the recorded scenarios.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.scenarios.keys().map(String::as_str)
    }

    /// Drops the scenarios that the suite has changed or removed since the recording. `suite_text` gives the text of one
    /// that it has.
    pub fn drop_outdated(&mut self, suite_text: impl Fn(&str) -> Option<&'static str>) {
        self.scenarios.retain(|name, recorded| {
            let is_current = |text| recorded.setup.is_none() || recorded.checksum == text_checksum(text);
            !name.starts_with(SUITE_PREFIX) || suite_text(name).is_some_and(is_current)
        });
    }

    /// Takes over the scenarios of `other` that `is_kept` selects. Those of the suite need the same pace.
    pub fn keep_from(&mut self, other: &Self, is_kept: impl Fn(&str) -> bool) {
        let has_same_pace = self.pace() == other.pace();
        for (name, recorded) in &other.scenarios {
            if is_kept(name) && (has_same_pace || !name.starts_with(SUITE_PREFIX)) {
                self.scenarios.insert(name.clone(), recorded.clone());
            }
        }
    }

    /// Adds the results of a scenario that [takes part](takes_part_in_baseline), in place of earlier ones. `suite_text` is
    /// its text in the suite, if it is from there.
    pub fn record(&mut self, subject: &Subject, summary: &Summary, suite_text: Option<&str>) {
        let without_seeds = |(statistic, runs): (Statistic, Vec<(u64, u64)>)| {
            (statistic, runs.into_iter().map(|(value, _)| value).collect())
        };
        let recorded = RecordedScenario {
            checksum: text_checksum(suite_text.unwrap_or(subject.scenario.text())),
            setup: Some(setup_checksum(subject)),
            options: describe_options(subject),
            measures: values_with_seeds(summary).into_iter().map(without_seeds).collect(),
        };
        self.scenarios.insert(subject.name.clone(), recorded);
    }
}

/// Returns true for the suite's scenarios that are made for a baseline, and for the user's own that measure something.
/// The suite's other scenarios draw their faults at random, so their measures are mostly noise. One run with a fixed seed
/// cannot tell a regression from a shifted schedule.
#[must_use]
pub fn takes_part_in_baseline(subject: &Subject) -> bool {
    if is_suite_scenario(subject) {
        return subject.file.starts_with(SUITE_PREFIX);
    }
    matches!(subject.scenario.seeds(), Seeds::Free(_))
        && !subject.scenario.plan(subject.seeds.first()).measures.is_empty()
}

fn is_suite_scenario(subject: &Subject) -> bool {
    subject.scenario.name().starts_with("suite-") && subject.file.starts_with("suite/")
}

fn describe_options(subject: &Subject) -> String {
    let options = Vec::from_iter(describe_option_ranges(option_ranges([subject].into_iter())));
    if options.is_empty() { "none".to_owned() } else { options.join(" ") }
}

/// For each statistic, the values of the lowest seeds in ascending order, each with its seed.
pub(crate) fn values_with_seeds(summary: &Summary) -> BTreeMap<Statistic, Vec<(u64, u64)>> {
    let measurements = &summary.measures;
    let runs =
        || measurements.details.iter().flat_map(|details| &details.per_seed).take(BASELINE_SEEDS as usize);
    let values_of = |statistic: Statistic| {
        let measure = statistic.measure;
        // These list only what went wrong, so a run without a sample is the best.
        let value_if_absent = matches!(measure, Measure::Unavailability | Measure::CatchUpTime).then_some(0);
        let mut values = Vec::from_iter(runs().filter_map(|(seed, values)| {
            let value = values.iter().find(|(other, _)| *other == statistic).map(|(_, value)| *value);
            Some((rounded(measure, value.or(value_if_absent)?), *seed))
        }));
        values.sort_unstable();
        (statistic, values)
    };
    measurements.histograms.keys().copied().flat_map(Statistic::per_seed).map(values_of).collect()
}

/// The value as the file has it, so that an unchanged system gives equal values.
fn rounded(measure: Measure, value: u64) -> u64 {
    /// A system can claim any size for its messages, but a larger one cannot be read.
    const MAX_SIZE: u64 = 100_000_000_000_000;
    let value = if measure.quantity() == Quantity::Size { value.min(MAX_SIZE) } else { value };
    parse_measure_value(measure, &format_short(measure, value as f64))
        .expect("no time is longer than `run_for`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounding_keeps_a_value_close_and_changes_it_only_once() {
        const WEEK: u64 = 168 * 3_600 * 1_000_000_000;
        for value in (0..64).flat_map(|shift| [u64::MAX >> shift, 0xa5a5_a5a5_a5a5_a5a5 >> shift, 1 << shift])
        {
            for measure in Measure::ALL
                .into_iter()
                .filter(|measure| value <= WEEK || measure.quantity() == Quantity::Size)
            {
                let once = rounded(measure, value);
                assert_eq!(rounded(measure, once), once, "{measure} {value}");
                assert!(
                    once.abs_diff(value) <= value / 20 || value >> 46 > 0,
                    "{measure}: {value} becomes {once}"
                );
            }
        }
    }
}

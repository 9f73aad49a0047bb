//! A baseline: a system's recorded measures, with which `whitewater test` compares its later versions.
//!
//! | module | job |
//! |---|---|
//! | this one | what is recorded of a scenario |
//! | `file` | `whitewater-baseline.json` |
//! | `rule` | when one set of values is clearly worse than another |
//! | `comparison` | what has changed in each scenario, and what could not be compared |

pub(crate) mod comparison;
pub(crate) mod file;
pub(crate) mod rule;
mod unique_keys;

use crate::encoding::checksum::checksum;
use crate::sections::measures::format_short;
use crate::subject::{Subject, describe_option_ranges, option_ranges};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use whitewater_campaign::summary::Summary;
use whitewater_scenario::internal::{
    CapacityMeasure, MeasureName, Measurements, Quantity, Statistic, capacity_of, client_settings_of,
    parse_measure_value,
};
use whitewater_scenario::measure::Measure;

/// A baseline has so many seeds of each scenario, and is compared with at most as many.
pub const BASELINE_SEEDS: u64 = 20;

/// Longer scenarios would cost too much.
pub const MAX_TIME_SCALE: u64 = 10;

/// The fields of a scenario that do not affect what a run measures.
const DESCRIPTIVE_FIELDS: [&str; 10] = [
    "$schema",
    "about",
    "name",
    "seed",
    "measure",
    "expect",
    "min_runs",
    "variants",
    "waivers",
    "known_failures",
];

/// The recorded measures of one system.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Baseline {
    /// The factor by which the suite's scenarios are stretched for this system. If it were measured anew for each
    /// test, a slower failover would change the scenarios, instead of failing them.
    #[serde(deserialize_with = "file::read_time_scale")]
    time_scale: u64,
    scenarios: BTreeMap<String, RecordedScenario>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RecordedScenario {
    /// Covers the scenario with all settings applied, and so its options too.
    checksum: String,
    /// Tells the reader of a changed checksum whether the options are the reason.
    options: String,
    /// One value for each seed, in ascending order.
    #[serde(with = "file::values")]
    measures: BTreeMap<Statistic, Vec<u64>>,
}

impl Baseline {
    /// A baseline without scenarios.
    #[must_use]
    pub fn new(time_scale: u64) -> Self {
        assert!((1..=MAX_TIME_SCALE).contains(&time_scale), "the time scale is {time_scale}");
        Self { time_scale, scenarios: BTreeMap::new() }
    }

    /// The factor for the durations of the suite's scenarios.
    #[must_use]
    pub fn time_scale(&self) -> u64 {
        self.time_scale
    }

    /// Adds the results of a scenario that [takes part](takes_part_in_baseline), in place of earlier ones.
    pub fn record(&mut self, subject: &Subject, summary: &Summary) {
        let without_seeds = |(statistic, runs): (Statistic, Vec<(u64, u64)>)| {
            (statistic, runs.into_iter().map(|(value, _)| value).collect())
        };
        let recorded = RecordedScenario {
            checksum: setup_checksum(subject),
            options: describe_options(subject),
            measures: values_with_seeds(summary).into_iter().map(without_seeds).collect(),
        };
        self.scenarios.insert(subject.name.clone(), recorded);
    }
}

/// Returns true for the suite's scenarios that are made for a baseline, and for the user's own that measure something.
/// The suite's other scenarios draw their faults at random, so their measures are mostly noise.
#[must_use]
pub fn takes_part_in_baseline(subject: &Subject) -> bool {
    match subject.scenario.name().strip_prefix("suite-").filter(|_| subject.file.starts_with("suite/")) {
        Some(name) => name.starts_with("baseline-"),
        None => {
            let plan = subject.scenario.plan(subject.seeds.first());
            !plan.measures.is_empty()
                || !client_settings_of(&plan).measures.is_empty()
                || capacity_of(&plan).is_some_and(|capacity| !capacity.measures.is_empty())
        }
    }
}

fn setup_checksum(subject: &Subject) -> String {
    let mut json: Value =
        serde_json::from_str(subject.scenario.text()).expect("a scenario's text is plain JSON");
    let fields = json.as_object_mut().expect("a scenario is an object");
    fields.retain(|name, _| !DESCRIPTIVE_FIELDS.contains(&name.as_str()));
    for entry in fields.get_mut("timeline").and_then(Value::as_array_mut).into_iter().flatten() {
        if let Some(entry) = entry.as_object_mut() {
            entry.remove("note");
        }
    }
    spell_out_numbers(&mut json);
    checksum(&json)
}

/// The checksum of a document tells only whole numbers apart.
fn spell_out_numbers(json: &mut Value) {
    match json {
        Value::Number(number) => *json = number.as_f64().unwrap_or_default().to_string().into(),
        Value::Array(items) => items.iter_mut().for_each(spell_out_numbers),
        Value::Object(fields) => fields.values_mut().for_each(spell_out_numbers),
        Value::Null | Value::Bool(_) | Value::String(_) => {}
    }
}

fn describe_options(subject: &Subject) -> String {
    let options = Vec::from_iter(describe_option_ranges(option_ranges([subject].into_iter())));
    if options.is_empty() { "none".to_owned() } else { options.join(" ") }
}

/// For each statistic, the values of the lowest seeds in ascending order, each with its seed.
pub(crate) fn values_with_seeds(summary: &Summary) -> BTreeMap<Statistic, Vec<(u64, u64)>> {
    let measurements = Measurements::new(&summary.measures);
    let runs =
        || measurements.details.iter().flat_map(|details| &details.per_seed).take(BASELINE_SEEDS as usize);
    let values_of = |statistic: Statistic| {
        let measure = statistic.measure;
        // These list only what went wrong, so a run without a sample is the best.
        let value_if_absent = matches!(
            measure,
            MeasureName::Basic(Measure::Unavailability) | MeasureName::Capacity(CapacityMeasure::CatchUpTime)
        )
        .then_some(0);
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
fn rounded(measure: MeasureName, value: u64) -> u64 {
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
            for measure in
                MeasureName::all().filter(|measure| value <= WEEK || measure.quantity() == Quantity::Size)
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

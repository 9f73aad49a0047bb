//! Converts what a campaign knows about its measures, besides their histograms, to and from JSON.

use crate::encoding::big_numbers::DecimalString;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use whitewater_scenario::measure::{Measure, MeasureDetails, RunValue, Statistic};

#[derive(Serialize, Deserialize)]
pub(crate) struct MeasureDetailsJson {
    worst_runs: Vec<WorstRunJson>,
    had_requests: bool,
    longest_start_up_ns: u64,
    #[serde(default)]
    unfinished_outages: u64,
}

#[derive(Serialize, Deserialize)]
struct WorstRunJson {
    measure: String,
    percent: u8,
    /// Whether this is the run with the lowest value, rather than the highest.
    lowest: bool,
    value: u64,
    seed: DecimalString,
}

/// The values of one run, by the key of their statistic.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SeedValuesJson {
    seed: DecimalString,
    #[serde(flatten)]
    values: BTreeMap<String, u64>,
}

impl SeedValuesJson {
    pub(crate) fn list(details: &MeasureDetails) -> Vec<Self> {
        let to_json = |(seed, values): (&u64, &Vec<(Statistic, u64)>)| Self {
            seed: DecimalString(*seed),
            values: values.iter().map(|(statistic, value)| (statistic.key(), *value)).collect(),
        };
        details.per_seed.iter().map(to_json).collect()
    }

    /// Adds the run to `details`. The error is an unknown key.
    pub(crate) fn restore(self, details: &mut MeasureDetails) -> Result<(), String> {
        let mut values = Vec::new();
        for (key, value) in self.values {
            values.push((Statistic::from_key(&key).ok_or(key)?, value));
        }
        values.sort_unstable();
        details.per_seed.insert(self.seed.0, values);
        Ok(())
    }
}

impl MeasureDetailsJson {
    pub(crate) fn new(details: &MeasureDetails) -> Self {
        let worst_runs = details.worst_runs.iter().map(|(statistic, run)| WorstRunJson {
            measure: statistic.measure.name().to_owned(),
            percent: statistic.percent,
            lowest: statistic.is_low_worse,
            value: run.value,
            seed: DecimalString(run.seed),
        });
        Self {
            worst_runs: worst_runs.collect(),
            had_requests: details.had_requests,
            unfinished_outages: details.unfinished_outages,
            longest_start_up_ns: details.longest_start_up,
        }
    }

    /// The details without their histograms and bounds, which the document lists with the others.
    pub(crate) fn restore(
        &self,
        parse_measure: fn(&str) -> Result<Measure, String>,
    ) -> Result<MeasureDetails, String> {
        let mut details = MeasureDetails {
            had_requests: self.had_requests,
            unfinished_outages: self.unfinished_outages,
            longest_start_up: self.longest_start_up_ns,
            ..MeasureDetails::default()
        };
        for run in &self.worst_runs {
            let statistic = Statistic {
                measure: parse_measure(&run.measure)?,
                percent: run.percent,
                is_low_worse: run.lowest,
            };
            details.worst_runs.insert(statistic, RunValue { value: run.value, seed: run.seed.0 });
        }
        Ok(details)
    }
}

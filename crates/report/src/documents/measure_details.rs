//! Converts what a campaign knows about its measures, besides their histograms, to and from JSON.

use crate::encoding::big_numbers::DecimalString;
use serde::{Deserialize, Serialize};
use whitewater_scenario::internal::{MeasureDetails, MeasureName, RunValue, Statistic};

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
        parse_measure: fn(&str) -> Result<MeasureName, String>,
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

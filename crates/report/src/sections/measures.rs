//! Formats performance metrics (measures), such as commit latency: one line of text for each metric,
//! and summary statistics for JSON.

use crate::text::format::pluralize;
use crate::text::styled::{Style, StyledText};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use whitewater_scenario::measure::{Histogram, Measure, Unit};
use whitewater_sim::expectations::format_measure;

/// The summary statistics of one metric, such as commit latency, with the metric's name and unit.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct MeasureStats {
    pub(crate) measure: String,
    #[serde(skip_deserializing)]
    unit: &'static str,
    #[serde(flatten)]
    pub(crate) numbers: HistogramStats,
}

/// The summary statistics of a histogram. For an empty histogram, every field except `count` is
/// `null`. Only the minimum and maximum are deserialized, because the other statistics can be
/// recomputed from the histogram's buckets.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct HistogramStats {
    #[serde(skip_deserializing)]
    count: u64,
    pub(crate) least: Option<u64>,
    #[serde(skip_deserializing)]
    p50: Option<u64>,
    #[serde(skip_deserializing)]
    p90: Option<u64>,
    #[serde(skip_deserializing)]
    p99: Option<u64>,
    pub(crate) greatest: Option<u64>,
    #[serde(skip_deserializing)]
    mean: Option<u64>,
}

impl MeasureStats {
    fn new(measure: Measure, histogram: &Histogram) -> Self {
        Self {
            measure: measure.name().to_owned(),
            unit: match measure.unit() {
                Unit::Nanoseconds => "ns",
                Unit::PerSecond => "per_second",
            },
            numbers: HistogramStats::from_histogram(histogram),
        }
    }
}

impl HistogramStats {
    pub(crate) fn from_histogram(histogram: &Histogram) -> Self {
        Self {
            count: histogram.count(),
            least: histogram.min(),
            p50: histogram.quantile(50),
            p90: histogram.quantile(90),
            p99: histogram.quantile(99),
            greatest: histogram.max(),
            mean: histogram.mean(),
        }
    }
}

/// Returns the summary statistics of every metric.
pub(crate) fn measure_stats(measures: &BTreeMap<Measure, Histogram>) -> Vec<MeasureStats> {
    measures.iter().map(|(measure, histogram)| MeasureStats::new(*measure, histogram)).collect()
}

/// Formats one line of percentiles, maximum and mean for each metric.
pub(crate) fn measure_lines(measures: &BTreeMap<Measure, Histogram>) -> StyledText {
    let measure_name = |measure: &Measure| measure.to_string();
    let name_width = measures.keys().map(|measure| measure_name(measure).chars().count()).max().unwrap_or(0);
    let mut output = StyledText::new();
    for (measure, histogram) in measures {
        output.plain(format!("     {:<name_width$}", measure_name(measure)));
        output.append(stats_text(*measure, histogram)).end_line();
    }
    output
}

fn stats_text(measure: Measure, histogram: &Histogram) -> StyledText {
    let mut output = StyledText::new();
    let quantile = |percent| histogram.quantile(percent);
    for (label, value) in [
        ("p50", quantile(50)),
        ("p90", quantile(90)),
        ("p99", quantile(99)),
        ("max", histogram.max()),
        ("mean", histogram.mean()),
    ] {
        if let Some(value) = value {
            output.add(Style::Dim, format!("  {label} ")).plain(format_measure(measure, value));
        }
    }
    match histogram.count() {
        0 => output.plain("  no samples"),
        count => output.add(Style::Dim, format!("  {}", pluralize(count, "sample"))),
    };
    output
}

#[cfg(test)]
mod tests {
    use super::*;

    fn histogram_of(values: impl IntoIterator<Item = u64>) -> Histogram {
        let mut histogram = Histogram::default();
        values.into_iter().for_each(|value| histogram.add(value));
        histogram
    }

    #[test]
    fn each_metric_is_printed_on_one_line_with_its_unit() {
        let latencies = (1..=100).map(|n| n * 20_000_000);
        let measures = BTreeMap::from([
            (Measure::CommitLatency, histogram_of(latencies)),
            (Measure::Throughput, histogram_of([98])),
            (Measure::Unavailability, histogram_of([])),
        ]);
        let expected = "     \
         commit latency  p50 1.006s  p90 1.811s  p99 1.996s  max 2.000s  mean 1.010s  100 samples
     unavailability  no samples
     throughput      p50 98/s  p90 98/s  p99 98/s  max 98/s  mean 98/s  1 sample
";
        assert_eq!(measure_lines(&measures).to_string(), expected);
    }

    #[test]
    fn empty_histogram_stats_serialize_as_null() {
        let json = serde_json::to_value(MeasureStats::new(Measure::ElectionTime, &histogram_of([]))).unwrap();
        assert_eq!(
            (json["count"].as_u64(), json["p50"].is_null(), json["mean"].is_null()),
            (Some(0), true, true)
        );
        let json =
            serde_json::to_value(MeasureStats::new(Measure::ElectionTime, &histogram_of([7, 9]))).unwrap();
        assert_eq!(
            (json["least"].as_u64(), json["greatest"].as_u64(), json["mean"].as_u64()),
            (Some(7), Some(9), Some(8))
        );
        assert_eq!((json["measure"].as_str(), json["unit"].as_str()), (Some("election_time"), Some("ns")));
    }
}

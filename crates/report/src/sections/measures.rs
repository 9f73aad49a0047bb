//! Formats measurements: one line of text per measure, and summary statistics for JSON.

use crate::text::format::pluralize;
use crate::text::styled::{Style, StyledText};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use whitewater_scenario::measure::{Histogram, Measure, Unit};
use whitewater_sim::expectations::format_measure;

/// The summary statistics of a measure, with its name and unit.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct MeasureStats {
    pub(crate) measure: String,
    #[serde(skip_deserializing)]
    unit: &'static str,
    #[serde(flatten)]
    pub(crate) numbers: HistogramStats,
}

/// The summary statistics of a histogram. If it is empty, all except `count` are `null`. Only the min
/// and max are deserialized, because the others follow from the buckets.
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
    fn new(measure: Measure, values: &Histogram) -> Self {
        Self {
            measure: measure.name().to_owned(),
            unit: match measure.unit() {
                Unit::Nanoseconds => "ns",
                Unit::PerSecond => "per_second",
            },
            numbers: HistogramStats::from_histogram(values),
        }
    }
}

impl HistogramStats {
    pub(crate) fn from_histogram(values: &Histogram) -> Self {
        Self {
            count: values.count(),
            least: values.min(),
            p50: values.quantile(50),
            p90: values.quantile(90),
            p99: values.quantile(99),
            greatest: values.max(),
            mean: values.mean(),
        }
    }
}

/// Returns the summary statistics of all measures.
pub(crate) fn measure_stats(measures: &BTreeMap<Measure, Histogram>) -> Vec<MeasureStats> {
    measures.iter().map(|(measure, values)| MeasureStats::new(*measure, values)).collect()
}

/// All measures as text, one on each line.
pub(crate) fn measure_lines(measures: &BTreeMap<Measure, Histogram>) -> StyledText {
    let name = |measure: &Measure| measure.to_string();
    let width = measures.keys().map(|measure| name(measure).chars().count()).max().unwrap_or(0);
    let mut output = StyledText::new();
    for (measure, values) in measures {
        output.plain(format!("     {:<width$}", name(measure)));
        output.append(stats_text(*measure, values)).end_line();
    }
    output
}

fn stats_text(measure: Measure, values: &Histogram) -> StyledText {
    let mut output = StyledText::new();
    let quantile = |percent| values.quantile(percent);
    for (label, value) in [
        ("p50", quantile(50)),
        ("p90", quantile(90)),
        ("p99", quantile(99)),
        ("max", values.max()),
        ("mean", values.mean()),
    ] {
        if let Some(value) = value {
            output.add(Style::Dim, format!("  {label} ")).plain(format_measure(measure, value));
        }
    }
    match values.count() {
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
    fn each_measure_is_printed_on_one_line_with_its_unit() {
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

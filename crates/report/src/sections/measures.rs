//! Formats the requested measures: as text, and as summary statistics for JSON.

use crate::sections::preset::describe_preset;
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize};
use crate::text::styled::{Style, StyledText};
use crate::text::table::aligned_rows;
use serde::{Deserialize, Serialize};
use whitewater_campaign::summary::Summary;
use whitewater_scenario::draws::Chance;
use whitewater_scenario::measure::{Histogram, Measure, Measurements, Quantity, Statistic};
use whitewater_scenario::plan::{Action, ClientRetries, Plan, TimelineEntry, Trigger};
use whitewater_sim::verdict::ExpectationKind;

const INDENT: &str = "     ";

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
            unit: unit_name(measure),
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

/// The unit of a measure's values in JSON.
pub(crate) fn unit_name(measure: Measure) -> &'static str {
    match measure.quantity() {
        Quantity::Time => "ns",
        Quantity::PerSecond => "per_second",
        Quantity::Size => "bytes",
        Quantity::Count => "count",
        Quantity::Ratio => "thousandths",
    }
}

/// Returns the summary statistics of every metric.
pub(crate) fn measure_stats(summary: &Summary) -> Vec<MeasureStats> {
    summary
        .measures
        .histograms
        .iter()
        .map(|(&measure, histogram)| MeasureStats::new(measure, histogram))
        .collect()
}

/// Formats the measures below a scenario's result line, and says what they leave out.
pub(crate) fn measure_lines(subject: &Subject, summary: &Summary) -> StyledText {
    let mut output = StyledText::new();
    if summary.only.is_some() {
        single_run_phrases(summary)
            .iter()
            .for_each(|phrase| _ = output.plain(format!("{INDENT}{phrase}")).end_line());
    } else {
        output.append(measure_table(&summary.measures));
    }
    for (style, note) in measure_notes(subject, summary) {
        output.add(style, format!("{INDENT}{note}")).end_line();
    }
    output
}

/// One row per measure, over all runs.
fn measure_table(measurements: &Measurements) -> StyledText {
    let mut rows = vec![
        ["measure", "p50", "p90", "p99", "max", "mean", "samples", "worst seed"].map(str::to_owned).to_vec(),
    ];
    for (&measure, histogram) in &measurements.histograms {
        let mut row = vec![measure.to_string()];
        if histogram.count() > 0 {
            let quantiles = [50, 90, 99, 100].into_iter().filter_map(|percent| histogram.quantile(percent));
            row.extend(quantiles.map(|value| format_short(measure, value as f64)));
            row.push(format_short(measure, mean(histogram).unwrap_or_default()));
            row.push(format_number(histogram.count()));
            row.extend(
                measurements.worst_run(Statistic::extreme_of(measure)).map(|run| run.seed.to_string()),
            );
        }
        rows.push(row);
    }
    let mut output = StyledText::new();
    let mut lines = aligned_rows(&rows, 2).into_iter();
    if measurements.histograms.values().any(|histogram| histogram.count() > 0) {
        output.add(Style::Dim, format!("{INDENT}{}", lines.next().unwrap_or_default())).end_line();
    } else {
        lines.next();
    }
    for (line, (&measure, histogram)) in lines.zip(&measurements.histograms) {
        let line = if histogram.count() > 0 {
            line
        } else {
            format!("{measure}: {}", absence(measure, measurements))
        };
        output.plain(format!("{INDENT}{line}")).end_line();
    }
    output
}

/// Describes each measure of the only run.
pub(crate) fn single_run_phrases(summary: &Summary) -> Vec<String> {
    let measurements = &summary.measures;
    let results = Vec::from_iter(summary.only.iter().flat_map(|verdict| &verdict.expected));
    let describe = |(&measure, histogram): (&Measure, &Histogram)| {
        let value = |percent| format_short(measure, histogram.quantile(percent).unwrap_or_default() as f64);
        // The simulator's own text names the node or the link, and says if the value was still growing.
        let described = results.iter().find(|result| result.kind() == ExpectationKind::Measurement(measure));
        let text = match (described, histogram.count()) {
            (Some(result), 0 | 1) => result.measured.clone(),
            (Some(result), _) => format!("max {}", result.measured),
            (None, 0) => absence(measure, measurements).to_owned(),
            (None, 1) => value(100),
            (None, count) if measure == Measure::Unavailability => {
                format!("p50 {}, max {} ({})", value(50), value(100), pluralize(count, "outage"))
            }
            // The 99th percentile of fewer samples is their max.
            (None, count @ ..100) => {
                format!("p50 {}, max {} ({})", value(50), value(100), pluralize(count, "sample"))
            }
            (None, count) => {
                format!(
                    "p50 {}, p99 {}, max {} ({})",
                    value(50),
                    value(99),
                    value(100),
                    pluralize(count, "sample")
                )
            }
        };
        format!("{measure}: {text}")
    };
    measurements.histograms.iter().map(describe).collect()
}

/// Says why a measure has no values.
fn absence(measure: Measure, measurements: &Measurements) -> &'static str {
    if measurements.is_free_of_outages(measure) {
        "no outage"
    } else if is_seen_by_clients(measure)
        && measurements.details.as_ref().is_some_and(|details| !details.had_requests)
    {
        "no samples (it needs `clients`)"
    } else {
        "no samples"
    }
}

fn is_seen_by_clients(measure: Measure) -> bool {
    matches!(
        measure,
        Measure::Downtime | Measure::LongestOutage | Measure::CommitLatency | Measure::Unavailability
    )
}

/// What a reader must know to interpret the measures of outages and latency.
pub(crate) fn measure_notes(subject: &Subject, summary: &Summary) -> Vec<(Style, String)> {
    let measurements = &summary.measures;
    let Some(details) = measurements.details.as_ref().filter(|details| details.had_requests) else {
        return Vec::new();
    };
    let plan = subject.scenario.plan(subject.seeds.first());
    // The overview of a single run names the preset in its heading.
    let preset = describe_preset(&subject.scenario, &plan, &subject.tested_system().system)
        .filter(|_| summary.totals.runs > 1);
    let mut notes = Vec::from_iter(preset.map(|text| (Style::Dim, text)));
    if !measurements.histograms.keys().copied().any(is_seen_by_clients) {
        return notes;
    }
    let has_threshold = [Measure::Downtime, Measure::Unavailability]
        .iter()
        .any(|measure| measurements.histograms.contains_key(measure));
    let threshold = has_threshold.then_some(plan.outage_threshold);
    notes.push((Style::Dim, omissions(threshold, details.longest_start_up, summary.totals.runs)));
    notes.extend(
        measure_warnings(measurements, &plan, threshold, summary.totals.runs <= 1)
            .chain(unmeasured_runs_warning(measurements, summary))
            .map(|text| (Style::Notice, text)),
    );
    notes
}

/// Names the time that the measures leave out.
pub(crate) fn omissions(threshold: Option<u64>, longest_start_up: u64, runs: u64) -> String {
    let up_to = if runs > 1 { "up to " } else { "" };
    let start_up = (longest_start_up > 0)
        .then(|| format!("start-up ({up_to}{})", format_short_time(longest_start_up as f64)));
    let short_outages = threshold
        .filter(|limit| *limit > 0)
        .map(|limit| format!("outages of {} or less", format_short_time(limit as f64)));
    let unseen_outages = "outages between requests".to_owned();
    let parts = Vec::from_iter(start_up.into_iter().chain(short_outages).chain([unseen_outages]));
    format!("not counted: {}", parts.join(", "))
}

/// Names the settings that make the measures show outages which are none, or only a part of one.
pub(crate) fn measure_warnings(
    measurements: &Measurements,
    plan: &Plan,
    threshold: Option<u64>,
    has_overview: bool,
) -> impl Iterator<Item = String> {
    let latencies = measurements.histograms.get(&Measure::CommitLatency);
    // Only then is every request slow, whatever share of them an outage has delayed.
    let all_exceed = |limit: u64| {
        latencies.and_then(|latencies| latencies.quantile(1)).is_some_and(|fastest| fastest > limit)
    };
    let retries = plan.client_retries;
    let is_always_cancelled = retries.takes_nodes_in_turn()
        && plan.clients.iter().map(|group| group.timeout).max().is_some_and(all_exceed);
    let is_always_slow = threshold.is_some_and(all_exceed) && !is_always_cancelled;
    let start_up = measurements.details.as_ref().map_or(0, |details| details.longest_start_up);
    // A fault that lasts for the whole run is a property of the cluster, and is measured after the start-up too.
    let is_during_start_up = |entry: &TimelineEntry| {
        entry.action.is_fault()
            && !matches!(entry.action, Action::Timeout(_))
            && matches!(entry.trigger, Trigger::At(time) if time < start_up && (time > 0 || entry.duration.is_some()))
    };
    let mut links = plan.network.links.iter().map(|(_, _, link)| link).chain([&plan.network.all]);
    let has_tcp = ["tcp_streams", "tcp_pool"].iter().any(|name| plan.system.options.get(*name) == Some(&1));
    let warnings = [
        (
            retries == ClientRetries::OnTimeout,
            "these clients retry only `on_timeout`, which can prolong or hide an outage",
        ),
        (
            is_always_slow,
            "nearly every request waits longer than `outage_threshold`; if that is normal, raise it",
        ),
        (
            plan.timeline.iter().any(is_during_start_up),
            "a fault can begin during the start-up, which is not counted; inject it later",
        ),
        (start_up > plan.run_for / 2, "the start-up, which is not counted, can take most of `run_for`"),
        (
            plan.network.all.is_ordered() && !has_tcp && links.any(|link| link.loss != Chance::NEVER),
            "with `in_order`, `loss` costs no TCP timeout between nodes; `slow_link` models one",
        ),
        (
            is_always_cancelled,
            "nearly every request takes longer than the clients' `timeout`, which cancels it",
        ),
        (
            may_accept_late_reply(measurements, plan),
            "a client accepts a late reply from the node that it retries, which can hide an outage",
        ),
        // The overview of a single run says so itself.
        (
            !has_overview
                && measurements.details.as_ref().is_some_and(|details| details.unfinished_outages > 0),
            "some runs end during an outage, which counts only until the end of `run_for`",
        ),
    ];
    warnings.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text.to_owned())
}

/// Returns true if a client that should cancel its attempts may have timed out. Only a node that forwards requests tells
/// the attempts apart.
fn may_accept_late_reply(measurements: &Measurements, plan: &Plan) -> bool {
    let cancels = plan.client_retries.takes_nodes_in_turn()
        || plan.geography.clients.iter().any(|place| place.node.is_some());
    let latencies = measurements.histograms.get(&Measure::CommitLatency);
    let slowest = latencies.and_then(|latencies| latencies.max());
    cancels
        && plan.system.options.get("forward") != Some(&1)
        && plan.clients.iter().any(|group| slowest.is_none_or(|latency| latency > group.timeout))
}

/// A run without a request has no downtime, so it neither counts in a mean nor misses a campaign's bound.
pub(crate) fn unmeasured_runs_warning(measurements: &Measurements, summary: &Summary) -> Option<String> {
    let per_run = [Measure::Downtime, Measure::LongestOutage]
        .into_iter()
        .find_map(|measure| measurements.histograms.get(&measure))?;
    // A run that ends in a violation may have had no time for a request.
    (per_run.count() > 0 && per_run.count() + summary.violated < summary.totals.runs)
        .then(|| "some runs sent no request, so their outages are not measured; send more often".to_owned())
}

/// The mean, which for a count is rarely a whole number.
pub(crate) fn mean(histogram: &Histogram) -> Option<f64> {
    (histogram.count() > 0).then(|| histogram.sum() as f64 / histogram.count() as f64)
}

/// Formats a value with three significant digits and its unit.
pub(crate) fn format_short(measure: Measure, value: f64) -> String {
    match measure.quantity() {
        Quantity::Time => format_short_time(value),
        Quantity::PerSecond => format!("{}/s", significant_digits(value)),
        Quantity::Size => measure.format_value(value as u64),
        Quantity::Count => significant_digits(value),
        Quantity::Ratio => significant_digits(value / Quantity::RATIO_SCALE as f64),
    }
}

/// Rounds down, as all other printed times do, so that a time has the same digits wherever it appears.
pub(crate) fn format_short_time(nanos: f64) -> String {
    let precision = 10f64.powi((nanos as u64).checked_ilog10().unwrap_or(0) as i32 - 2).clamp(1.0, 1e9);
    let nanos = (nanos / precision).floor() * precision;
    match nanos {
        0.0 => "0s".to_owned(),
        ..1e6 => format!("{}us", significant_digits(nanos / 1e3)),
        ..1e9 => format!("{}ms", significant_digits(nanos / 1e6)),
        _ => format!("{}s", significant_digits(nanos / 1e9)),
    }
}

fn significant_digits(value: f64) -> String {
    let decimals = match value {
        0.0 | 99.95.. => return format!("{value:.0}"),
        9.995.. => 1,
        0.1.. => 2,
        // A rare event must not read as none.
        _ => (1.0 - value.log10().floor()) as usize,
    };
    format!("{value:.decimals$}").trim_end_matches('0').trim_end_matches('.').to_owned()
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
        let measures = [
            (Measure::CommitLatency, histogram_of(latencies)),
            (Measure::Throughput, histogram_of([98])),
            (Measure::Unavailability, histogram_of([])),
        ];
        let expected = "     \
     measure          p50   p90    p99   max   mean  samples  worst seed
     commit latency    1s  1.8s  1.98s    2s  1.01s      100
     unavailability: no outage
     throughput      98/s  98/s   98/s  98/s   98/s        1
";
        assert_eq!(
            measure_table(&Measurements { histograms: measures.into(), details: None }).to_string(),
            expected
        );
    }

    #[test]
    fn short_values_keep_three_digits_and_never_round_to_zero() {
        let times = [0.0, 450e3, 12_340e3, 999_600e3, 5_214e6, 95_040e6, 4_000e9].map(format_short_time);
        assert_eq!(times, ["0s", "450us", "12.3ms", "999ms", "5.21s", "95s", "4000s"]);
        assert_eq!([0.004, 0.25, 10.0, 100.0].map(significant_digits), ["0.004", "0.25", "10", "100"]);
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

//! Writes histograms into the document of a campaign and reads them back, so that histograms of several campaigns can
//! be merged.

use crate::encoding::big_numbers::DecimalString;
use crate::sections::measures::HistogramStats;
use serde::{Deserialize, Serialize};
use whitewater_campaign::summary::PerRunHistograms;
use whitewater_scenario::measure::Histogram;

/// A histogram. Its minimum and maximum are stored elsewhere.
#[derive(Serialize, Deserialize)]
pub(crate) struct HistogramJson {
    sum: DecimalString<u128>,
    buckets: Vec<(DecimalString, u32)>,
}

impl HistogramJson {
    /// Converts a histogram to JSON.
    pub(crate) fn from_histogram(values: &Histogram) -> Self {
        let buckets = values.buckets().map(|(upper_bound, count)| (DecimalString(upper_bound), count));
        Self { sum: DecimalString(values.sum()), buckets: buckets.collect() }
    }

    /// Restores the histogram with this name from its buckets, its minimum and its maximum.
    pub(crate) fn restore(&self, name: &str, stats: &HistogramStats) -> Result<Histogram, String> {
        let buckets = self.buckets.iter().map(|(upper_bound, count)| (upper_bound.0, *count));
        let min_max = (stats.least.unwrap_or_default(), stats.greatest.unwrap_or_default());
        let values = Histogram::from_buckets(buckets, self.sum.0, min_max);
        values.ok_or_else(|| format!("inconsistent histogram `{name}`"))
    }
}

/// The distributions of steps and commits per run, as summary statistics and histograms.
#[derive(Serialize, Deserialize)]
pub(crate) struct PerRunJson {
    steps: DistributionJson,
    commits: DistributionJson,
}

#[derive(Serialize, Deserialize)]
struct DistributionJson {
    #[serde(flatten)]
    numbers: HistogramStats,
    #[serde(flatten)]
    histogram: HistogramJson,
}

impl PerRunJson {
    pub(crate) fn from_per_run(PerRunHistograms { steps, commits }: &PerRunHistograms) -> Self {
        let distribution = |values| DistributionJson {
            numbers: HistogramStats::from_histogram(values),
            histogram: HistogramJson::from_histogram(values),
        };
        Self { steps: distribution(steps), commits: distribution(commits) }
    }

    /// Converts the JSON back, or fails if a histogram is inconsistent.
    pub(crate) fn restore(&self) -> Result<PerRunHistograms, String> {
        let values = |name, distribution: &DistributionJson| {
            distribution.histogram.restore(name, &distribution.numbers)
        };
        Ok(PerRunHistograms {
            steps: values("steps", &self.steps)?,
            commits: values("commits", &self.commits)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn histogram_of(values: &[u64]) -> Histogram {
        let mut histogram = Histogram::default();
        values.iter().for_each(|value| histogram.add(*value));
        histogram
    }

    fn read(text: &str) -> Result<PerRunHistograms, String> {
        serde_json::from_str::<PerRunJson>(text).map_err(|error| error.to_string())?.restore()
    }

    #[test]
    fn per_run_histograms_round_trip_through_json() {
        for (steps, commits) in [(vec![], vec![]), (vec![2_310, 9, 4_000_000_000], vec![0, 0, u64::MAX])] {
            let per_run = PerRunHistograms { steps: histogram_of(&steps), commits: histogram_of(&commits) };
            let text = serde_json::to_string(&PerRunJson::from_per_run(&per_run)).unwrap();
            assert_eq!(read(&text), Ok(per_run), "{text}");
        }
    }

    #[test]
    fn inconsistent_histogram_is_rejected() {
        let valid = r#"{ "least": 1, "greatest": 5, "sum": "6", "buckets": [["1", 1], ["5", 1]] }"#;
        let read_commits = |commits: &str| read(&format!(r#"{{ "steps": {valid}, "commits": {commits} }}"#));
        assert!(read_commits(valid).is_ok());
        for (from, to, expected) in [
            ("\"greatest\": 5", "\"greatest\": 9", "inconsistent histogram `commits`"),
            ("[\"1\", 1], ", "", "inconsistent histogram `commits`"),
            ("\"6\"", "\"six\"", "`six` is not a number"),
            ("\"sum\"", "\"total\"", "missing field `sum`"),
        ] {
            let error = read_commits(&valid.replace(from, to)).unwrap_err();
            assert!(error.starts_with(expected), "{error}");
        }
    }
}

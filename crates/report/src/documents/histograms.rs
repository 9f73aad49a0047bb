//! Converts histograms to and from the JSON of a campaign document, so that the histograms of several
//! shards can be merged.

use crate::encoding::big_numbers::DecimalString;
use crate::sections::measures::HistogramStats;
use serde::{Deserialize, Serialize};
use whitewater_campaign::summary::PerRunHistograms;
use whitewater_scenario::measure::{Histogram, LimitCount, landmarks_of, with_landmarks};

/// The sum and buckets of a histogram. The minimum and maximum are stored in `HistogramStats`.
#[derive(Serialize, Deserialize)]
pub(crate) struct HistogramJson {
    sum: DecimalString<u128>,
    buckets: Vec<(DecimalString, u32)>,
    /// The greatest value of each bucket. Older documents lack it.
    #[serde(default)]
    maxima: Option<Vec<DecimalString>>,
    /// For each bound: a limit, the number of values up to it, and the greatest of those.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    limits: Vec<(DecimalString, u64, DecimalString)>,
}

impl HistogramJson {
    /// Converts a histogram to JSON.
    pub(crate) fn from_histogram(histogram: &Histogram) -> Self {
        let buckets = histogram.buckets().map(|(upper_bound, count)| (DecimalString(upper_bound), count));
        let (maxima, limits) = landmarks_of(histogram);
        let to_json =
            |within: &LimitCount| (DecimalString(within.limit), within.count, DecimalString(within.greatest));
        Self {
            sum: DecimalString(histogram.sum()),
            buckets: buckets.collect(),
            maxima: Some(maxima.into_iter().map(DecimalString).collect()),
            limits: limits.iter().map(to_json).collect(),
        }
    }

    /// Rebuilds the histogram from the stored buckets and from the minimum and maximum in `stats`.
    /// `name` identifies the histogram in the error message.
    pub(crate) fn restore(&self, name: &str, stats: &HistogramStats) -> Result<Histogram, String> {
        let buckets = self.buckets.iter().map(|(upper_bound, count)| (upper_bound.0, *count));
        let min_max = (stats.least.unwrap_or_default(), stats.greatest.unwrap_or_default());
        let mut histogram = Histogram::from_buckets(buckets, self.sum.0, min_max);
        if let Some(maxima) = &self.maxima {
            let maxima = Vec::from_iter(maxima.iter().map(|max| max.0));
            let limits = self.limits.iter().map(|(limit, count, greatest)| LimitCount {
                limit: limit.0,
                count: *count,
                greatest: greatest.0,
            });
            histogram = histogram.and_then(|histogram| with_landmarks(histogram, &maxima, limits.collect()));
        }
        histogram.ok_or_else(|| format!("inconsistent histogram `{name}`"))
    }
}

/// The distributions of steps and commits per run, as summary statistics and histograms.
#[derive(Serialize, Deserialize)]
pub(crate) struct PerRunHistogramsJson {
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

impl PerRunHistogramsJson {
    pub(crate) fn from_histograms(PerRunHistograms { steps, commits }: &PerRunHistograms) -> Self {
        let distribution_json = |histogram| DistributionJson {
            numbers: HistogramStats::from_histogram(histogram),
            histogram: HistogramJson::from_histogram(histogram),
        };
        Self { steps: distribution_json(steps), commits: distribution_json(commits) }
    }

    /// Rebuilds the per-run histograms from JSON. Returns an error if a histogram is inconsistent.
    pub(crate) fn restore(&self) -> Result<PerRunHistograms, String> {
        let restore_histogram = |name, distribution: &DistributionJson| {
            distribution.histogram.restore(name, &distribution.numbers)
        };
        Ok(PerRunHistograms {
            steps: restore_histogram("steps", &self.steps)?,
            commits: restore_histogram("commits", &self.commits)?,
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

    fn parse_histograms(text: &str) -> Result<PerRunHistograms, String> {
        serde_json::from_str::<PerRunHistogramsJson>(text).map_err(|error| error.to_string())?.restore()
    }

    #[test]
    fn per_run_histograms_round_trip_through_json() {
        for (steps, commits) in [(vec![], vec![]), (vec![2_310, 9, 4_000_000_000], vec![0, 0, u64::MAX])] {
            let per_run_histograms =
                PerRunHistograms { steps: histogram_of(&steps), commits: histogram_of(&commits) };
            let text =
                serde_json::to_string(&PerRunHistogramsJson::from_histograms(&per_run_histograms)).unwrap();
            assert_eq!(parse_histograms(&text), Ok(per_run_histograms), "{text}");
        }
    }

    #[test]
    fn inconsistent_histogram_is_rejected() {
        let valid_json = r#"{ "least": 1, "greatest": 5, "sum": "6", "buckets": [["1", 1], ["5", 1]] }"#;
        let parse_commit_histogram = |commits: &str| {
            parse_histograms(&format!(r#"{{ "steps": {valid_json}, "commits": {commits} }}"#))
        };
        assert!(parse_commit_histogram(valid_json).is_ok());
        for (original, replacement, expected_error) in [
            ("\"greatest\": 5", "\"greatest\": 9", "inconsistent histogram `commits`"),
            ("[\"1\", 1], ", "", "inconsistent histogram `commits`"),
            ("\"sum\"", "\"maxima\": [\"1\", \"9\"], \"sum\"", "inconsistent histogram `commits`"),
            ("\"6\"", "\"six\"", "`six` is not a number"),
            ("\"sum\"", "\"total\"", "missing field `sum`"),
        ] {
            let error = parse_commit_histogram(&valid_json.replace(original, replacement)).unwrap_err();
            assert!(error.starts_with(expected_error), "{error}");
        }
    }
}

//! Writes histograms into the document of a campaign and reads them back, so that histograms of several campaigns can
//! be merged.

use crate::encoding::big_numbers::Exact;
use crate::sections::measures::Numbers;
use serde::{Deserialize, Serialize};
use whitewater_campaign::summary::PerRun;
use whitewater_scenario::measure::Histogram;

/// A histogram. Its minimum and maximum are stored elsewhere.
#[derive(Serialize, Deserialize)]
pub(crate) struct HistogramJson {
    sum: Exact<u128>,
    buckets: Vec<(Exact, u32)>,
}

impl HistogramJson {
    /// Converts a histogram to JSON.
    pub(crate) fn of(values: &Histogram) -> Self {
        let buckets = values.buckets().map(|(top, count)| (Exact(top), count));
        Self { sum: Exact(values.sum()), buckets: buckets.collect() }
    }

    /// Restores the histogram with this name from its buckets, its minimum and its maximum.
    pub(crate) fn restored(&self, name: &str, numbers: &Numbers) -> Result<Histogram, String> {
        let buckets = self.buckets.iter().map(|(top, count)| (top.0, *count));
        let ends = (numbers.least.unwrap_or_default(), numbers.greatest.unwrap_or_default());
        let values = Histogram::restored(buckets, self.sum.0, ends);
        values.ok_or_else(|| format!("inconsistent histogram `{name}`"))
    }
}

/// The steps and commits of each run, as a few numbers and as histograms.
#[derive(Serialize, Deserialize)]
pub(crate) struct PerRunJson {
    steps: SpreadJson,
    commits: SpreadJson,
}

#[derive(Serialize, Deserialize)]
struct SpreadJson {
    #[serde(flatten)]
    numbers: Numbers,
    #[serde(flatten)]
    histogram: HistogramJson,
}

impl PerRunJson {
    /// Converts the values to JSON.
    pub(crate) fn of(PerRun { steps, commits }: &PerRun) -> Self {
        let spread =
            |values| SpreadJson { numbers: Numbers::of(values), histogram: HistogramJson::of(values) };
        Self { steps: spread(steps), commits: spread(commits) }
    }

    /// Restores the values.
    pub(crate) fn restored(&self) -> Result<PerRun, String> {
        let values = |name, spread: &SpreadJson| spread.histogram.restored(name, &spread.numbers);
        Ok(PerRun { steps: values("steps", &self.steps)?, commits: values("commits", &self.commits)? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(values: &[u64]) -> Histogram {
        let mut histogram = Histogram::default();
        values.iter().for_each(|value| histogram.add(*value));
        histogram
    }

    fn read(text: &str) -> Result<PerRun, String> {
        serde_json::from_str::<PerRunJson>(text).map_err(|error| error.to_string())?.restored()
    }

    #[test]
    fn what_is_written_is_read_back() {
        for (steps, commits) in [(vec![], vec![]), (vec![2_310, 9, 4_000_000_000], vec![0, 0, u64::MAX])] {
            let per_run = PerRun { steps: of(&steps), commits: of(&commits) };
            let text = serde_json::to_string(&PerRunJson::of(&per_run)).unwrap();
            assert_eq!(read(&text), Ok(per_run), "{text}");
        }
    }

    #[test]
    fn values_that_do_not_fit_together_are_refused() {
        let right = r#"{ "least": 1, "greatest": 5, "sum": "6", "buckets": [["1", 1], ["5", 1]] }"#;
        let with = |wrong: &str| read(&format!(r#"{{ "steps": {right}, "commits": {wrong} }}"#));
        assert!(with(right).is_ok());
        for (from, to, why) in [
            ("\"greatest\": 5", "\"greatest\": 9", "inconsistent histogram `commits`"),
            ("[\"1\", 1], ", "", "inconsistent histogram `commits`"),
            ("\"6\"", "\"six\"", "`six` is not a number"),
            ("\"sum\"", "\"total\"", "missing field `sum`"),
        ] {
            let said = with(&right.replace(from, to)).unwrap_err();
            assert!(said.starts_with(why), "{said}");
        }
    }
}

//! Compares the statistics of a figure in the Raft paper with simulated values. Writes Markdown
//! tables of the statistics, and CSV with every simulated value.

use crate::text::format::{format_number, pluralize};
use std::fmt::Write;

/// Nanoseconds in a millisecond. Tables are in milliseconds.
const NANOS_PER_MS: f64 = 1e6;

/// The times measured in simulated trials, in nanoseconds. Each seed gives one trial.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Samples {
    /// Pairs of seed and value, in the order of the seeds.
    trials: Vec<(u64, u64)>,
    sorted_values: Vec<u64>,
}

impl Samples {
    /// Creates the samples from pairs of seed and value, which must be ordered by seed.
    #[must_use]
    pub fn new(trials: Vec<(u64, u64)>) -> Self {
        let mut sorted_values: Vec<u64> = trials.iter().map(|(_, value)| *value).collect();
        sorted_values.sort_unstable();
        Self { trials, sorted_values }
    }

    /// All values in ascending order, in nanoseconds.
    #[must_use]
    pub fn sorted(&self) -> &[u64] {
        &self.sorted_values
    }

    /// Returns the `percent`-th percentile by the nearest-rank method, in milliseconds.
    ///
    /// # Panics
    ///
    /// Panics if there are no values.
    #[must_use]
    pub fn quantile(&self, percent: usize) -> f64 {
        assert!(!self.sorted_values.is_empty(), "without values there is no quantile");
        let rank = (self.sorted_values.len() * percent).div_ceil(100).max(1);
        self.sorted_values[rank - 1] as f64 / NANOS_PER_MS
    }

    /// The mean, in milliseconds.
    #[must_use]
    pub fn mean(&self) -> f64 {
        self.sorted_values.iter().map(|value| *value as f64).sum::<f64>()
            / NANOS_PER_MS
            / self.sorted_values.len() as f64
    }

    /// Returns the same statistics as [`PublishedStatistics::numbers`], in milliseconds.
    #[must_use]
    pub fn statistics(&self) -> [f64; 7] {
        let [min, p10, median, p90, p99, max] = PUBLISHED_PERCENTILES.map(|percent| self.quantile(percent));
        [min, p10, median, self.mean(), p90, p99, max]
    }
}

/// The published quantiles, in percent.
const PUBLISHED_PERCENTILES: [usize; 6] = [0, 10, 50, 90, 99, 100];

/// The published statistics of one curve in a figure of the Raft paper.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublishedStatistics {
    /// The curve's name, such as its election timeout range.
    pub line: String,
    /// Minimum, 10th percentile, median, mean, 90th percentile, 99th percentile and maximum, in milliseconds. `None` if
    /// a number was not published.
    pub numbers: [Option<u32>; 7],
}

impl PublishedStatistics {
    /// Parses CSV: a header, then lines with a name and seven numbers.
    ///
    /// # Errors
    ///
    /// Returns the first line that does not have this form.
    pub fn parse_csv(csv: &str) -> Result<Vec<Self>, String> {
        let parse_row = |line: &str| {
            Self::parse_line(line).ok_or_else(|| format!("expected a name and 7 numbers, found `{line}`"))
        };
        csv.lines().skip(1).map(parse_row).collect()
    }

    fn parse_line(line: &str) -> Option<Self> {
        let (name, numbers) = line.split_once(',')?;
        let parse_number = |text: &str| match text {
            "" => Some(None),
            text => text.parse().ok().map(Some),
        };
        let numbers: Vec<Option<u32>> = numbers.split(',').map(parse_number).collect::<Option<_>>()?;
        Some(Self { line: name.to_owned(), numbers: numbers.try_into().ok()? })
    }

    /// The median and the mean, in milliseconds.
    #[must_use]
    pub fn median_and_mean(&self) -> [Option<u32>; 2] {
        [self.numbers[2], self.numbers[3]]
    }

    /// The published quantiles: pairs of percent and milliseconds.
    pub fn quantiles(&self) -> impl Iterator<Item = (usize, f64)> {
        let [min, p10, median, _, p90, p99, max] = self.numbers;
        let values = [min, p10, median, p90, p99, max];
        PUBLISHED_PERCENTILES
            .into_iter()
            .zip(values)
            .filter_map(|(percent, value)| Some((percent, f64::from(value?))))
    }
}

/// Returns the relative difference between a simulated and a published value. A result of 0.1
/// means that the simulated value is 10% higher.
#[must_use]
pub fn relative_deviation(simulated_value: f64, published_value: u32) -> f64 {
    simulated_value / f64::from(published_value) - 1.0
}

/// One curve of the figure: its published statistics and the simulated samples.
#[derive(Clone, Copy, Debug)]
pub struct FigureCurve<'a> {
    /// The curve's statistics as published in the paper.
    pub published: &'a PublishedStatistics,
    /// The times that the simulator measured for this curve, one per seed.
    pub values: &'a Samples,
}

/// Formats a Markdown table of the distributions. Each curve has one row of published statistics,
/// followed by one row of simulated statistics.
#[must_use]
pub fn distribution_table(lines: &[FigureCurve<'_>]) -> String {
    let headings = ["election timeout (ms)", "", "min", "p10", "median", "mean", "p90", "p99", "max"];
    let mut text = table_header(&headings);
    for FigureCurve { published, values } in lines {
        let published_cells = published.numbers.map(|number| number.map_or("-".to_owned(), format_integer));
        push_row(
            &mut text,
            [published.line.clone(), "published".to_owned()].into_iter().chain(published_cells),
        );
        let simulated_cells = values.statistics().map(format_rounded);
        let trials_label = pluralize(values.sorted().len() as u64, "trial");
        push_row(&mut text, [trials_label, "simulated".to_owned()].into_iter().chain(simulated_cells));
    }
    text
}

/// Formats a Markdown table of simulated medians and means, with their deviation from the published
/// values. Each element of `rows` is a named table row, and each curve is a column.
#[must_use]
pub fn median_mean_table(rows: &[(&str, Vec<FigureCurve<'_>>)]) -> String {
    let first_row_curves = rows.first().into_iter().flat_map(|(_, lines)| lines);
    let mut headings = vec!["median / mean (ms)".to_owned()];
    headings.extend(first_row_curves.clone().map(|line| line.published.line.clone()));
    let mut text = table_header(&headings.iter().map(String::as_str).collect::<Vec<_>>());
    let published_cells = first_row_curves.map(|line| {
        let [median, mean] =
            line.published.median_and_mean().map(|number| number.map_or("-".to_owned(), format_integer));
        format!("{median} / {mean}")
    });
    push_row(&mut text, ["published".to_owned()].into_iter().chain(published_cells));
    for (name, lines) in rows {
        push_row(&mut text, [(*name).to_owned()].into_iter().chain(lines.iter().map(median_mean_cell)));
    }
    text
}

fn median_mean_cell(line: &FigureCurve<'_>) -> String {
    let simulated_median_mean = [line.values.quantile(50), line.values.mean()];
    let relative_error = |(simulated, published): (f64, Option<u32>)| {
        published.map_or(String::new(), |published| format_percent(relative_deviation(simulated, published)))
    };
    let [median, mean] = line.published.median_and_mean();
    let [median_error, mean_error] =
        [(simulated_median_mean[0], median), (simulated_median_mean[1], mean)].map(relative_error);
    format!(
        "{} / {} ({median_error}, {mean_error})",
        format_rounded(simulated_median_mean[0]),
        format_rounded(simulated_median_mean[1])
    )
}

/// Formats a fraction as a signed percentage with one decimal, such as `-19.6 %`.
fn format_percent(fraction: f64) -> String {
    let tenths_of_percent = (fraction * 1_000.0).round() as i64;
    let sign = if tenths_of_percent < 0 { '-' } else { '+' };
    format!("{sign}{}.{} %", tenths_of_percent.abs() / 10, tenths_of_percent.abs() % 10)
}

/// Formats an integer with thousands separators.
fn format_integer(number: u32) -> String {
    format_number(number)
}

/// Rounds to the nearest integer and formats it with thousands separators.
fn format_rounded(number: f64) -> String {
    format_number(number.round() as u64)
}

fn table_header(cells: &[&str]) -> String {
    let mut text = String::new();
    push_row(&mut text, cells.iter().map(|cell| (*cell).to_owned()));
    push_row(&mut text, cells.iter().map(|_| "---".to_owned()));
    text
}

fn push_row(text: &mut String, cells: impl Iterator<Item = String>) {
    let cells: Vec<String> = cells.collect();
    _ = writeln!(text, "| {} |", cells.join(" | "));
}

/// Formats every simulated value as CSV, ordered by curve and then by seed. `value_heading` is the heading
/// of the value column.
#[must_use]
pub fn csv(lines: &[FigureCurve<'_>], value_heading: &str) -> String {
    let mut text = format!("line,seed,{value_heading}\n");
    for FigureCurve { published, values } in lines {
        for (seed, value) in &values.trials {
            _ = writeln!(text, "{},{seed},{value}", published.line);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn published_fixture() -> Vec<PublishedStatistics> {
        PublishedStatistics::parse_csv("line,least,p10,median,mean,p90,p99,greatest\na-b,1,2,4,5,9,,1100\n")
            .unwrap()
    }

    fn samples_fixture() -> Samples {
        Samples::new((1..=200).map(|seed| (seed, seed * 7 % 201 * 40_000)).collect())
    }

    #[test]
    fn published_statistics_csv_parser_accepts_only_well_formed_rows() {
        let published = published_fixture();
        let quantiles: Vec<(usize, f64)> = published[0].quantiles().collect();
        assert_eq!(quantiles, [(0, 1.0), (10, 2.0), (50, 4.0), (90, 9.0), (100, 1_100.0)]);
        assert_eq!(published[0].median_and_mean(), [Some(4), Some(5)]);
        for malformed_row in ["a", "a,1,2,3", "a,1,2,3,4,5,6,7,8", "a,1,2,3,4,5,6,x", "a,1,2,3,4,5,6,-7"] {
            let text = format!("head\n{malformed_row}\n");
            assert_eq!(
                PublishedStatistics::parse_csv(&text),
                Err(format!("expected a name and 7 numbers, found `{malformed_row}`"))
            );
        }
    }

    #[test]
    fn quantiles_and_mean_match_sorted_samples() {
        let samples = samples_fixture();
        assert_eq!((samples.quantile(0), samples.quantile(50), samples.quantile(100)), (0.04, 4.0, 8.0));
        assert_eq!((samples.quantile(99), samples.sorted().len()), (7.92, 200));
        assert!((samples.mean() - 4.02).abs() < 1e-9, "{}", samples.mean());
    }

    #[test]
    fn tables_show_published_and_simulated_rows() {
        let (published, samples) = (published_fixture(), samples_fixture());
        let line = FigureCurve { published: &published[0], values: &samples };
        let rows: Vec<String> = distribution_table(&[line]).lines().map(str::to_owned).collect();
        assert_eq!(rows[2], "| a-b | published | 1 | 2 | 4 | 5 | 9 | - | 1,100 |");
        assert_eq!(rows[3], "| 200 trials | simulated | 0 | 1 | 4 | 4 | 7 | 8 | 8 |");
        let rows: Vec<String> = median_mean_table(&[("so", vec![line])]).lines().map(str::to_owned).collect();
        assert_eq!(rows[0], "| median / mean (ms) | a-b |");
        assert_eq!(rows[2..], ["| published | 4 / 5 |", "| so | 4 / 4 (+0.0 %, -19.6 %) |"]);
    }

    #[test]
    fn csv_export_lists_every_sample_without_rounding() {
        let (published, samples) = (published_fixture(), Samples::new(vec![(1, 12_345_678), (2, 9)]));
        let line = FigureCurve { published: &published[0], values: &samples };
        assert_eq!(csv(&[line], "time_ns"), "line,seed,time_ns\na-b,1,12345678\na-b,2,9\n");
    }
}

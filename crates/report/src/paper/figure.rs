//! Compares a published figure with simulated values: tables in Markdown, and all values as CSV.

use crate::text::format::{format_number, pluralize};
use std::fmt::Write;

#[doc(hidden)]
pub use crate::compat::figure::*;

/// Nanoseconds in a millisecond. Tables are in milliseconds.
const NANOS_PER_MS: f64 = 1e6;

/// Values of simulated trials, one for each seed, in nanoseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Samples {
    /// Pairs of seed and value, in the order of the seeds.
    trials: Vec<(u64, u64)>,
    sorted: Vec<u64>,
}

impl Samples {
    /// Takes pairs of seed and value, in the order of the seeds.
    #[must_use]
    pub fn new(trials: Vec<(u64, u64)>) -> Self {
        let mut sorted: Vec<u64> = trials.iter().map(|(_, value)| *value).collect();
        sorted.sort_unstable();
        Self { trials, sorted }
    }

    /// All values in ascending order, in nanoseconds.
    #[must_use]
    pub fn sorted(&self) -> &[u64] {
        &self.sorted
    }

    /// The smallest value that at least `percent` percent of the values do not exceed, in milliseconds.
    ///
    /// # Panics
    ///
    /// Panics if there are no values.
    #[must_use]
    pub fn quantile(&self, percent: usize) -> f64 {
        assert!(!self.sorted.is_empty(), "without values there is no quantile");
        let rank = (self.sorted.len() * percent).div_ceil(100).max(1);
        self.sorted[rank - 1] as f64 / NANOS_PER_MS
    }

    /// The mean, in milliseconds.
    #[must_use]
    pub fn mean(&self) -> f64 {
        self.sorted.iter().map(|value| *value as f64).sum::<f64>() / NANOS_PER_MS / self.sorted.len() as f64
    }

    /// Returns the same statistics as [`Published::numbers`], in milliseconds.
    #[must_use]
    pub fn statistics(&self) -> [f64; 7] {
        let [min, p10, median, p90, p99, max] = PERCENTS.map(|percent| self.quantile(percent));
        [min, p10, median, self.mean(), p90, p99, max]
    }
}

/// The published quantiles, in percent.
const PERCENTS: [usize; 6] = [0, 10, 50, 90, 99, 100];

/// The published statistics of one curve of the figure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Published {
    /// The name of the line.
    pub line: String,
    /// Minimum, 10th percentile, median, mean, 90th percentile, 99th percentile and maximum, in milliseconds. `None` if
    /// a number was not published.
    pub numbers: [Option<u32>; 7],
}

impl Published {
    /// Parses CSV: a header, then lines with a name and seven numbers.
    ///
    /// # Errors
    ///
    /// Returns the first line that does not have this form.
    pub fn parse_csv(csv: &str) -> Result<Vec<Self>, String> {
        let line = |line: &str| {
            Self::parse_line(line).ok_or_else(|| format!("expected a name and 7 numbers, found `{line}`"))
        };
        csv.lines().skip(1).map(line).collect()
    }

    fn parse_line(line: &str) -> Option<Self> {
        let (name, numbers) = line.split_once(',')?;
        let number = |text: &str| match text {
            "" => Some(None),
            text => text.parse().ok().map(Some),
        };
        let numbers: Vec<Option<u32>> = numbers.split(',').map(number).collect::<Option<_>>()?;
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
        PERCENTS.into_iter().zip(values).filter_map(|(percent, value)| Some((percent, f64::from(value?))))
    }
}

/// The relative difference of a simulated number from the published one. 0.1 means ten percent above it.
#[must_use]
pub fn deviation(simulated: f64, published: u32) -> f64 {
    simulated / f64::from(published) - 1.0
}

/// One curve of the figure: its published statistics and the simulated samples.
#[derive(Clone, Copy, Debug)]
pub struct Line<'a> {
    /// The published numbers.
    pub published: &'a Published,
    /// The simulated values.
    pub values: &'a Samples,
}

/// A Markdown table with the whole distributions: for each line, the published numbers and below them the simulated
/// ones.
#[must_use]
pub fn distribution_table(lines: &[Line<'_>]) -> String {
    let headings = ["election timeout (ms)", "", "min", "p10", "median", "mean", "p90", "p99", "max"];
    let mut text = table_header(&headings);
    for Line { published, values } in lines {
        let reference = published.numbers.map(|number| number.map_or("-".to_owned(), format_integer));
        push_row(&mut text, [published.line.clone(), "published".to_owned()].into_iter().chain(reference));
        let simulated = values.statistics().map(rounded);
        let trials = pluralize(values.sorted().len() as u64, "trial");
        push_row(&mut text, [trials, "simulated".to_owned()].into_iter().chain(simulated));
    }
    text
}

/// A Markdown table with medians and means: a row for each name and a column for each line, with the difference from
/// the published numbers.
#[must_use]
pub fn median_mean_table(rows: &[(&str, Vec<Line<'_>>)]) -> String {
    let first_row = rows.first().into_iter().flat_map(|(_, lines)| lines);
    let mut headings = vec!["median / mean (ms)".to_owned()];
    headings.extend(first_row.clone().map(|line| line.published.line.clone()));
    let mut text = table_header(&headings.iter().map(String::as_str).collect::<Vec<_>>());
    let published = first_row.map(|line| {
        let [median, mean] =
            line.published.median_and_mean().map(|number| number.map_or("-".to_owned(), format_integer));
        format!("{median} / {mean}")
    });
    push_row(&mut text, ["published".to_owned()].into_iter().chain(published));
    for (name, lines) in rows {
        push_row(&mut text, [(*name).to_owned()].into_iter().chain(lines.iter().map(median_mean_cell)));
    }
    text
}

fn median_mean_cell(line: &Line<'_>) -> String {
    let simulated = [line.values.quantile(50), line.values.mean()];
    let relative_error = |(simulated, published): (f64, Option<u32>)| {
        published.map_or(String::new(), |published| format_percent(deviation(simulated, published)))
    };
    let [median, mean] = line.published.median_and_mean();
    let [median_error, mean_error] = [(simulated[0], median), (simulated[1], mean)].map(relative_error);
    format!("{} / {} ({median_error}, {mean_error})", rounded(simulated[0]), rounded(simulated[1]))
}

/// A fraction as a percentage with its sign.
fn format_percent(fraction: f64) -> String {
    let tenths = (fraction * 1_000.0).round() as i64;
    let sign = if tenths < 0 { '-' } else { '+' };
    format!("{sign}{}.{} %", tenths.abs() / 10, tenths.abs() % 10)
}

/// A whole number with separators between thousands.
fn format_integer(number: u32) -> String {
    format_number(number)
}

/// The nearest whole number, with separators between thousands.
fn rounded(number: f64) -> String {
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

/// Every value of every line as CSV, in the order of the lines and the seeds. `unit` is the name of the last column.
#[must_use]
pub fn csv(lines: &[Line<'_>], unit: &str) -> String {
    let mut text = format!("line,seed,{unit}\n");
    for Line { published, values } in lines {
        for (seed, value) in &values.trials {
            _ = writeln!(text, "{},{seed},{value}", published.line);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn published() -> Vec<Published> {
        Published::parse_csv("line,least,p10,median,mean,p90,p99,greatest\na-b,1,2,4,5,9,,1100\n").unwrap()
    }

    fn values() -> Samples {
        Samples::new((1..=200).map(|seed| (seed, seed * 7 % 201 * 40_000)).collect())
    }

    #[test]
    fn published_csv_parses_and_rejects_malformed_lines() {
        let published = published();
        let quantiles: Vec<(usize, f64)> = published[0].quantiles().collect();
        assert_eq!(quantiles, [(0, 1.0), (10, 2.0), (50, 4.0), (90, 9.0), (100, 1_100.0)]);
        assert_eq!(published[0].median_and_mean(), [Some(4), Some(5)]);
        for malformed in ["a", "a,1,2,3", "a,1,2,3,4,5,6,7,8", "a,1,2,3,4,5,6,x", "a,1,2,3,4,5,6,-7"] {
            let text = format!("head\n{malformed}\n");
            assert_eq!(
                Published::parse_csv(&text),
                Err(format!("expected a name and 7 numbers, found `{malformed}`"))
            );
        }
    }

    #[test]
    fn quantiles_and_mean_match_sorted_samples() {
        let values = values();
        assert_eq!((values.quantile(0), values.quantile(50), values.quantile(100)), (0.04, 4.0, 8.0));
        assert_eq!((values.quantile(99), values.sorted().len()), (7.92, 200));
        assert!((values.mean() - 4.02).abs() < 1e-9, "{}", values.mean());
    }

    #[test]
    fn tables_show_published_and_simulated_rows() {
        let (published, values) = (published(), values());
        let line = Line { published: &published[0], values: &values };
        let rows: Vec<String> = distribution_table(&[line]).lines().map(str::to_owned).collect();
        assert_eq!(rows[2], "| a-b | published | 1 | 2 | 4 | 5 | 9 | - | 1,100 |");
        assert_eq!(rows[3], "| 200 trials | simulated | 0 | 1 | 4 | 4 | 7 | 8 | 8 |");
        let rows: Vec<String> = median_mean_table(&[("so", vec![line])]).lines().map(str::to_owned).collect();
        assert_eq!(rows[0], "| median / mean (ms) | a-b |");
        assert_eq!(rows[2..], ["| published | 4 / 5 |", "| so | 4 / 4 (+0.0 %, -19.6 %) |"]);
    }

    #[test]
    fn csv_lists_every_sample_unrounded() {
        let (published, values) = (published(), Samples::new(vec![(1, 12_345_678), (2, 9)]));
        let line = Line { published: &published[0], values: &values };
        assert_eq!(csv(&[line], "time_ns"), "line,seed,time_ns\na-b,1,12345678\na-b,2,9\n");
    }
}

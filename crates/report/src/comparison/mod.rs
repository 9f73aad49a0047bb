//! Compares the variants of a scenario on the same seeds.
//!
//! | module | job |
//! |---|---|
//! | this one | the values of the table |
//! | `noise` | their uncertainty |
//! | `text` | the table on a terminal, and in Markdown |
//! | `data` | JSON and CSV |
//! | `page` | a web page with each variant's distributions |

mod data;
mod noise;
mod page;
mod text;

use crate::outcome::items::{Item, ItemPlace, ItemVerdict};
use crate::outcome::test_report::{Status, TestReport};
use crate::sections::measures::mean;
use crate::subject::Subject;
use std::collections::BTreeMap;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::summary::Summary;
use whitewater_scenario::VARIANT_PATH;
use whitewater_scenario::measure::{Histogram, Measure, Measurements, Quantity, Statistic};
use whitewater_sim::verdict::Verdict;

const DOWNTIME: Measure = Measure::Downtime;
const LONGEST_OUTAGE: Measure = Measure::LongestOutage;
const LATENCY: Measure = Measure::CommitLatency;
const LEADER_CHANGES: Measure = Measure::LeaderChanges;

/// What every comparison measures.
pub const COMPARED_MEASURES: [Measure; 4] = [DOWNTIME, LONGEST_OUTAGE, LATENCY, LEADER_CHANGES];

const COLUMNS: [Column; 6] = [
    Column { measure: DOWNTIME, percent: None },
    Column { measure: LONGEST_OUTAGE, percent: None },
    Column { measure: LONGEST_OUTAGE, percent: Some(100) },
    Column { measure: LATENCY, percent: Some(50) },
    Column { measure: LATENCY, percent: Some(99) },
    Column { measure: LEADER_CHANGES, percent: None },
];

/// A histogram gives a percentile only to within this fraction.
const PERCENTILE_RESOLUTION: f64 = 1.0 / 64.0;

/// One variant's measures, by group of seeds.
#[derive(Clone, Debug)]
pub struct SeedGroups {
    seeds: SeedRange,
    groups: Vec<BTreeMap<Measure, Histogram>>,
}

impl SeedGroups {
    /// Empty groups for these seeds.
    #[must_use]
    pub fn new(seeds: SeedRange) -> Self {
        Self { seeds, groups: vec![BTreeMap::new(); seeds.count().min(noise::GROUP_COUNT as u128) as usize] }
    }

    /// Adds the measures of a run.
    pub fn add(&mut self, verdict: &Verdict) {
        let position = self.seeds.up_to(verdict.seed).map_or(0, SeedRange::count) % self.groups.len() as u128;
        for (&measure, histogram) in &verdict.measures.histograms {
            self.groups[position as usize].entry(measure).or_default().merge(histogram);
        }
    }
}

/// A variant and its results.
#[derive(Clone, Copy, Debug)]
pub struct Variant<'a> {
    /// Its name in the file, and its value of each path that is varied.
    pub choices: &'a [String],
    /// Its scenario, with the options that select it.
    pub subject: &'a Subject,
    /// Its results over all seeds.
    pub summary: &'a Summary,
    /// Its results by group of seeds.
    pub groups: &'a SeedGroups,
}

impl Variant<'_> {
    fn name(&self, axes: &[String]) -> String {
        let choices = axes.iter().zip(self.choices).map(|(path, value)| match path.as_str() {
            VARIANT_PATH => value.clone(),
            _ => format!("{path}={value}"),
        });
        if axes.is_empty() { self.subject.name.clone() } else { Vec::from_iter(choices).join(" ") }
    }
}

/// The mean of a measure, or one of its percentiles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Column {
    measure: Measure,
    percent: Option<u8>,
}

impl Column {
    fn value(self, histogram: &Histogram) -> Option<f64> {
        self.percent
            .map_or_else(|| mean(histogram), |percent| histogram.quantile(percent).map(|value| value as f64))
    }

    /// The max of a group is no estimate of the max of all runs, so its noise is unknown.
    fn has_noise(self) -> bool {
        self.percent != Some(100)
    }

    fn statistic_name(self) -> String {
        match self.percent {
            None => "mean".to_owned(),
            Some(100) => "max".to_owned(),
            Some(percent) => format!("p{percent}"),
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct Cell {
    value: Option<f64>,
    /// Half the width of the 95% confidence interval.
    margin: Option<f64>,
    /// Whether the value is the best of its column, or within the noise of it. `None` if that cannot be told.
    is_best: Option<bool>,
}

#[derive(Debug)]
struct Row<'a> {
    /// The variant's name, and each varied path with its value.
    name: String,
    variant: Variant<'a>,
    /// The variant's item with the worst status, which gives the row its result.
    worst_item: Item,
    /// Whether the product of its preset cannot be configured like this.
    is_refused: bool,
    measurements: &'a Measurements,
    cells: Vec<Cell>,
}

impl Row<'_> {
    /// The name without the paths, for where a heading gives them.
    fn values_only(&self) -> String {
        if self.variant.choices.is_empty() { self.name.clone() } else { self.variant.choices.join(", ") }
    }

    fn has_failed(&self) -> bool {
        self.worst_item.verdict == ItemVerdict::Failed
    }

    /// Whether a fault or an expectation is undecided. Runs that were interrupted are no problem of the variant.
    fn is_undecided(&self) -> bool {
        self.worst_item.verdict == ItemVerdict::Undecided && !self.worst_item.problems.is_empty()
    }

    /// A variant that has not passed is no candidate: a violation that ends its run early, or a fault without an effect,
    /// would make it look available. The variants of an interrupted comparison have all run the same seeds.
    fn is_comparable(&self) -> bool {
        !self.has_failed() && !self.is_undecided() && !self.is_refused && self.variant.summary.totals.runs > 0
    }

    /// The seed of a failed run. Without one, the seed with the most downtime or, if none has any, the longest outage.
    fn worst_seed(&self) -> Option<u64> {
        let summary = self.variant.summary;
        let nondeterministic = summary.difference.as_ref().map(|difference| difference.seed);
        let failed = summary.violation.as_ref().or(summary.missed.as_ref()).map(|verdict| verdict.seed);
        let worst = |measure| self.measurements.worst_run(Statistic::extreme_of(measure));
        let least_available = worst(DOWNTIME)
            .filter(|run| run.value > 0)
            .or_else(|| worst(LONGEST_OUTAGE))
            .or_else(|| worst(LEADER_CHANGES));
        nondeterministic.or(failed).or(least_available.map(|run| run.seed))
    }

    /// Repeats the worst run. For a failed variant, the command fails too.
    fn replay_command(&self) -> Option<String> {
        let Variant { subject, summary, .. } = self.variant;
        if self.worst_item.status == Status::Unmet && summary.missed.is_none() {
            // No run fails alone an expectation over all seeds.
            return Some(subject.rerun_all_command());
        }
        let options = if summary.difference.is_some() { "--twice" } else { "" };
        self.worst_seed().map(|seed| subject.rerun_command(seed, options))
    }

    fn value(&self, column: Column) -> Option<f64> {
        let value = column.value(self.measurements.histograms.get(&column.measure)?);
        value.or(self.measurements.is_free_of_outages(column.measure).then_some(0.0))
    }

    fn group_values(&self, column: Column) -> impl Iterator<Item = Option<f64>> {
        // No outage is an outage of zero, as in `value`.
        let value_if_empty = (column.measure == Measure::Unavailability).then_some(0.0);
        self.variant
            .groups
            .groups
            .iter()
            .map(move |group| column.value(group.get(&column.measure)?).or(value_if_empty))
    }
}

/// The results of all variants, side by side.
#[derive(Debug)]
pub struct Comparison<'a> {
    /// The scenario's name.
    name: &'a str,
    /// What each of a variant's choices chooses: `variant`, or a path.
    axes: &'a [String],
    /// The usual columns, and then the mean of each other requested measure.
    columns: Vec<Column>,
    rows: Vec<Row<'a>>,
}

impl<'a> Comparison<'a> {
    /// Compares `variants`, which are the scenarios of `report`. There is at least one.
    #[must_use]
    pub fn new(
        name: &'a str,
        axes: &'a [String],
        report: &TestReport,
        variants: impl IntoIterator<Item = Variant<'a>>,
    ) -> Self {
        let items = report.items();
        let worst_item = |position| {
            // Of equal items, this takes the variant's own, which is the first.
            let own_items = items.iter().rev().filter(|item| item.place == ItemPlace::Scenario(position));
            own_items.max_by_key(|item| item.status).expect("each scenario has an item").clone()
        };
        let mut rows = Vec::from_iter(variants.into_iter().enumerate().map(|(position, variant)| Row {
            name: variant.name(axes),
            variant,
            worst_item: worst_item(position),
            is_refused: variant.subject.scenario.refusal_by_product(variant.subject.seeds.first()).is_some(),
            measurements: &variant.summary.measures,
            cells: Vec::new(),
        }));
        let other_measures = Measure::ALL.into_iter().filter(|measure| {
            !COMPARED_MEASURES.contains(measure)
                && rows.iter().any(|row| row.measurements.histograms.contains_key(measure))
        });
        let columns = Vec::from_iter(
            COLUMNS.into_iter().chain(other_measures.map(|measure| Column { measure, percent: None })),
        );
        for &column in &columns {
            let cells = compare_column(&rows, column);
            rows.iter_mut().zip(cells).for_each(|(row, cell)| row.cells.push(cell));
        }
        Self { name, axes, columns, rows }
    }

    fn seeds(&self) -> SeedRange {
        self.rows[0].variant.subject.seeds
    }

    /// The number of seeds that have run, which is lower than requested after an interruption.
    fn run_count(&self) -> u64 {
        self.rows[0].variant.summary.totals.runs
    }
}

fn compare_column(rows: &[Row<'_>], column: Column) -> Vec<Cell> {
    // Costs are signed so that lower is better.
    let sign = if Statistic::extreme_of(column.measure).is_low_worse { -1.0 } else { 1.0 };
    let cost = |row: &Row<'_>| row.value(column).filter(|_| row.is_comparable()).map(|value| sign * value);
    let contenders = Vec::from_iter(rows.iter().filter_map(|row| Some((cost(row)?, row))));
    let best = contenders
        .iter()
        .min_by(|a, b| a.0.total_cmp(&b.0))
        .filter(|_| contenders.len() > 1 && column.has_noise());
    let differences = |row: &Row<'_>, other: &Row<'_>| {
        let pairs = row.group_values(column).zip(other.group_values(column));
        Vec::from_iter(pairs.filter_map(|(value, other_value)| Some(sign * (value? - other_value?))))
    };
    let is_best = |row: &Row<'_>| {
        if row.worst_item.status == Status::Unmet && column.has_noise() {
            return Some(false);
        }
        let (cost, &(_, best_row)) = cost(row).zip(best)?;
        let resolution = if column.percent.is_some() { PERCENTILE_RESOLUTION * cost.abs() } else { 0.0 };
        // The best row may be so noisy that only another one shows this row to be worse.
        let is_worse = contenders.iter().any(|(other_cost, other)| {
            cost - other_cost > resolution
                && noise::is_above_noise(&differences(row, other), contenders.len())
        });
        (differences(row, best_row).len() >= noise::MIN_GROUPS).then_some(!is_worse)
    };
    let margin = |row: &Row<'_>| {
        let values = Vec::from_iter(row.group_values(column).flatten());
        if column.measure.quantity() == Quantity::Count {
            noise::margin_of_count(&values, row.variant.summary.totals.runs)
        } else {
            noise::margin(&values)
        }
    };
    let cell = |row: &Row<'_>| Cell {
        value: row.value(column),
        margin: margin(row).filter(|_| column.has_noise()),
        is_best: is_best(row),
    };
    rows.iter().map(cell).collect()
}

//! The scenarios of a campaign: their runs, and the distributions of their measures.

use crate::baseline::rule::median;
use crate::baseline::values_with_seeds;
use crate::outcome::test_report::TestReport;
use crate::sections::measures::{format_short, mean, unit_name};
use crate::sections::scenario_line::has_failed;
use crate::subject::Subject;
use crate::text::format::{format_number, pluralize};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use whitewater_campaign::summary::Summary;
use whitewater_components::ScenarioResults;
use whitewater_scenario::measure::{Histogram, Statistic};

/// The cells of the table of scenarios: name, seeds, runs and failed runs. A cluster also has means per run.
pub(super) fn scenario_rows(report: &TestReport) -> Vec<Value> {
    let component_rows = report.components.iter().flat_map(|results| {
        results.scenarios.iter().map(|ScenarioResults { scenario, runs }| {
            let seeds = format!("from seed {}", results.first_seed);
            json!([scenario.name(), seeds, runs.finished(), runs.failed])
        })
    });
    let mut results = report.record.results();
    results.sort_by_key(|(subject, summary)| !has_failed(subject, summary));
    let cluster_row = |(subject, summary): (&Subject, &Summary)| {
        let totals = &summary.totals;
        let [steps, commits, faults] = [totals.steps, totals.commits, totals.faults]
            .map(|total| (totals.runs > 0).then(|| (total as f64 / totals.runs as f64).round() as u64));
        let failed = summary.violated.saturating_add(summary.unmet);
        json!([subject.name, subject.seeds(), totals.runs, failed, steps, commits, faults])
    };
    component_rows.chain(results.into_iter().map(cluster_row)).collect()
}

/// The name and the figures of each scenario that has any.
pub(super) fn distributions(report: &TestReport) -> Vec<(&str, Vec<Figure>)> {
    let has_baseline = report.suite.as_ref().is_some_and(|suite| suite.baseline.is_some());
    let results = report.record.results().into_iter();
    let scenarios = results.map(|(subject, summary)| (subject.name.as_str(), figures(summary, has_baseline)));
    scenarios.filter(|(_, figures)| !figures.is_empty()).collect()
}

/// A histogram with its caption. The page only draws it.
#[derive(Serialize)]
pub(super) struct Figure {
    title: String,
    about: &'static str,
    unit: &'static str,
    /// What the bars count: `run` or `sample`.
    noun: &'static str,
    least: u64,
    greatest: u64,
    buckets: Vec<(u64, u32)>,
    /// The value at which a line is drawn, and its label.
    middle: (u64, String),
    caption: Vec<String>,
}

fn figures(summary: &Summary, has_baseline: bool) -> Vec<Figure> {
    let per_run = [
        ("steps per run", "Events handled by all nodes.", &summary.per_run.steps),
        ("commits per run", "Client commands committed and applied.", &summary.per_run.commits),
    ];
    let mut figures = Vec::from_iter(per_run.into_iter().filter_map(|(title, about, histogram)| {
        let figure = Figure::new(histogram, "run", None, |value| format_number(value.round() as u64))?;
        Some(Figure { title: title.to_owned(), about, ..figure })
    }));
    // The terminal prints the medians over seeds only if it compares them with a baseline.
    let seed_values = if has_baseline { values_with_seeds(summary) } else { BTreeMap::new() };
    for (&measure, histogram) in &summary.measures.histograms {
        let format = |value| format_short(measure, value);
        let statistics = Vec::from_iter(Statistic::per_seed(measure));
        let medians = Vec::from_iter(statistics.iter().filter_map(|statistic| {
            let values = seed_values.get(statistic).filter(|values| !values.is_empty())?;
            Some((statistic, median(values).0, values.len() as u64))
        }));
        // With one value per run, a p50 beside the median would be a second definition of the same thing.
        let has_one_value_per_run = statistics.len() == 1;
        let only_median = medians.first().filter(|_| has_one_value_per_run).map(|(_, value, _)| *value);
        let Some(mut figure) = Figure::new(histogram, "sample", only_median, format) else { continue };
        if !has_one_value_per_run {
            figure.caption.extend(medians.iter().map(|(statistic, value, seeds)| {
                let name = statistic.key().replace('_', " ");
                format!("{name}: median {} over {}", format(*value as f64), pluralize(*seeds, "seed"))
            }));
        }
        figures.push(Figure {
            title: measure.to_string(),
            about: measure.description(),
            unit: unit_name(measure),
            ..figure
        });
    }
    figures
}

impl Figure {
    /// An untitled figure of counts, with `median` in place of the p50. `None` if there is no sample.
    fn new(
        histogram: &Histogram,
        noun: &'static str,
        median: Option<u64>,
        format: impl Fn(f64) -> String,
    ) -> Option<Self> {
        let least = histogram.min()?;
        let greatest = histogram.max()?;
        let (name, middle) = median.map_or(("p50", histogram.quantile(50)?), |median| ("median", median));
        let middle_label = format!("{name} {}", format(middle as f64));
        let caption = format!(
            "{}: min {}, {middle_label}, p99 {}, max {}, mean {}",
            pluralize(histogram.count(), noun),
            format(least as f64),
            format(histogram.quantile(99)? as f64),
            format(greatest as f64),
            format(mean(histogram)?),
        );
        Some(Self {
            title: String::new(),
            about: "",
            unit: "count",
            noun,
            least,
            greatest,
            buckets: histogram.buckets().collect(),
            middle: (middle, middle_label),
            caption: vec![caption],
        })
    }
}

//! Draws a comparison as a web page without scripts: the table, and each variant's distribution of each measure.

use crate::ci::markdown::label;
use crate::comparison::{Comparison, Row};
use crate::html::template::fill_template;
use crate::outcome::items::ItemVerdict;
use crate::outcome::test_report::{Status, TestReport};
use crate::sections::failure::{TraceMode, all_failure_sections};
use crate::sections::measures::format_short;
use crate::text::format::{escape_xml, pluralize};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::iter::successors;
use whitewater_scenario::measure::{Group, Histogram, Measure, Quantity};

const STYLESHEET: &str =
    concat!(include_str!("../../page/base.css"), include_str!("../../page/comparison.css"));

/// A bar may not be narrower than a bucket of the histogram, or the chart would show gaps that the data lacks.
const MAX_BARS: usize = 50;

/// The horizontal axis that all variants of a measure share.
struct Axis {
    ticks: Vec<f64>,
    is_logarithmic: bool,
    /// The values at the left and the right edge.
    edges: (f64, f64),
    bar_count: usize,
}

impl Axis {
    fn new(measure: Measure, min: u64, max: u64) -> Self {
        // Latencies range from a round trip to a whole outage.
        if measure == Measure::CommitLatency {
            let (first, last) = (min.max(1_000).ilog10(), max.max(1_000).ilog10() + 1);
            let ticks = Vec::from_iter((first..=last).map(|power| 10_f64.powi(power as i32)));
            return Self {
                edges: (ticks[0], ticks[ticks.len() - 1]),
                ticks,
                is_logarithmic: true,
                bar_count: MAX_BARS,
            };
        }
        let smallest_step = if measure.quantity() == Quantity::Time { 1e3 } else { 1.0 };
        let mut steps = successors(Some(smallest_step), |step| Some(step * 10.0))
            .flat_map(|step| [step, 2.0 * step, 5.0 * step]);
        let step = steps.find(|step| max as f64 <= 6.0 * step).expect("the steps have no end");
        let ticks = Vec::from_iter(
            (0..=(max as f64 / step).ceil().max(1.0) as u32).map(|tick| f64::from(tick) * step),
        );
        let end = ticks[ticks.len() - 1];
        // Each small count gets a bar of its own, centred on its tick.
        let is_discrete = measure.quantity() != Quantity::Time && end < 2.0 * MAX_BARS as f64;
        let (edges, bar_count) =
            if is_discrete { ((-0.5, end + 0.5), end as usize + 1) } else { ((0.0, end), MAX_BARS) };
        Self { ticks, is_logarithmic: false, edges, bar_count }
    }

    /// The position of a value, from 0 at the left edge to 1 at the right.
    fn position(&self, value: f64) -> f64 {
        let scale = |value: f64| if self.is_logarithmic { value.max(1.0).ln() } else { value };
        ((scale(value) - scale(self.edges.0)) / (scale(self.edges.1) - scale(self.edges.0))).clamp(0.0, 1.0)
    }

    fn bars(&self, histogram: &Histogram) -> Vec<u64> {
        let (mut bars, max) = (vec![0; self.bar_count], histogram.max().unwrap_or(0));
        for (upper_bound, count) in histogram.buckets() {
            let bar = (self.position(upper_bound.min(max) as f64) * self.bar_count as f64) as usize;
            bars[bar.min(self.bar_count - 1)] += u64::from(count);
        }
        bars
    }
}

impl Comparison<'_> {
    /// The whole page, as one file.
    #[must_use]
    pub fn to_html(&self, report: &TestReport) -> String {
        let about = escape_xml(self.rows[0].variant.subject.scenario.about());
        let mut body = format!(
            "<h1>{}</h1>\n<p class=\"dim\">{about}</p>\n{}{}",
            escape_xml(&self.title()),
            result_html(report),
            self.table_html()
        );
        body.extend(self.notes().into_iter().map(|(_, note)| format!("<p>{}</p>\n", escape_xml(&note))));
        body.extend(
            report.remarks().iter().map(|(label, text)| format!("<p>{label}: {}</p>\n", escape_xml(text))),
        );
        let measures = BTreeSet::from_iter(self.columns.iter().map(|column| column.measure));
        body += &format!(
            "<main>\n{}</main>\n",
            String::from_iter(measures.into_iter().filter_map(|measure| self.chart_html(measure)))
        );
        body += "<h2>Replay the worst run of each variant</h2>\n";
        let commands = self.rows.iter().filter_map(Row::replay_command);
        body.extend(commands.map(|command| format!("<p><code>{}</code></p>\n", escape_xml(&command))));
        let replacements =
            [("@@TITLE@@", &*escape_xml(&self.title())), ("@@STYLE@@", STYLESHEET), ("@@BODY@@", &body)];
        fill_template(include_str!("../../page/comparison.html"), &replacements)
    }

    fn table_html(&self) -> String {
        let mut html = "<div class=\"scroll\"><table>\n".to_owned();
        for (position, cells) in self.full_table().iter().enumerate() {
            let row = position.checked_sub(1).map(|number| &self.rows[number]);
            let tag = if row.is_none() { "th" } else { "td" };
            let class = if row.is_some_and(|row| row.has_failed() || row.is_undecided()) {
                " class=\"failed\""
            } else {
                ""
            };
            let cells = cells.iter().map(|cell| format!("<{tag}>{}</{tag}>", escape_xml(cell)));
            html += &format!("<tr{class}>{}</tr>\n", String::from_iter(cells));
        }
        html + "</table></div>\n"
    }

    /// One strip per variant. `None` if no variant has a sample.
    fn chart_html(&self, measure: Measure) -> Option<String> {
        let histograms = || self.rows.iter().filter_map(|row| row.measurements.histograms.get(&measure));
        let (min, max) = (
            histograms().filter_map(|values| values.min()).min()?,
            histograms().filter_map(|values| values.max()).max()?,
        );
        let axis = Axis::new(measure, min, max);
        let scale = if axis.is_logarithmic { " The axis is logarithmic." } else { "" };
        let mut html = format!(
            "<figure><h2>{measure}</h2><p class=\"dim\">{}{scale}</p>\n",
            escape_xml(&measure.description().replace('`', ""))
        );
        for (number, row) in self.rows.iter().enumerate() {
            let strip = row
                .measurements
                .histograms
                .get(&measure)
                .map(|histogram| strip_html(measure, &axis, histogram));
            html += &format!(
                "<div class=\"variant\" style=\"color:var(--term-{})\"><b>{}</b>{}</div>\n",
                number % 7 + 1,
                escape_xml(&row.name),
                strip.unwrap_or_default()
            );
        }
        let ticks = axis.ticks.iter().map(|&tick| {
            format!(
                "<span style=\"left:{:.2}%\">{}</span>",
                100.0 * axis.position(tick),
                format_short(measure, tick)
            )
        });
        Some(format!("{html}<div class=\"ticks\">{}</div></figure>\n", String::from_iter(ticks)))
    }
}

/// The result line and the failed and undecided items, as the terminal prints them, and the list of all items.
fn result_html(report: &TestReport) -> String {
    let class = if report.status() == Status::Passed { "finding held" } else { "finding" };
    let line = escape_xml(&report.conclusion().text);
    let mut html = format!("<p id=\"whole\" class=\"{class}\"><strong>{line}</strong></p>\n");
    let mut failures = all_failure_sections(&report.record.results(), TraceMode::Story);
    let failures = failures.append(report.undecided_sections(true)).to_string();
    if !failures.is_empty() {
        let lines = Vec::from_iter(failures.trim().lines().map(escape_xml));
        html += &format!("<pre id=\"failures\">{}</pre>\n", lines.join("\n"));
    }
    let mut items = report.items();
    items.sort_by_key(|item| (Reverse(item.status), item.verdict == ItemVerdict::Passed));
    html += &format!("<details id=\"items\"><summary>{}</summary>\n", pluralize(items.len() as u64, "item"));
    for item in &items {
        let text = escape_xml(&format!("{}: {}", item.name, item.message));
        html += &format!("<p><code>{}</code> {text}</p>\n", label(item));
    }
    html + "</details>\n"
}

/// A variant's histogram, scaled to its highest bar, and its percentiles as text.
fn strip_html(measure: Measure, axis: &Axis, histogram: &Histogram) -> String {
    let noun = if measure.group() == Group::PerRun { "run" } else { "sample" };
    let percentiles = [("p50", 50), ("p99", 99), ("max", 100)].into_iter().filter_map(|(label, percent)| {
        Some(format!("{label} {}, ", format_short(measure, histogram.quantile(percent)? as f64)))
    });
    let mut html = format!(
        "<small>{}{}</small><div class=\"strip\">",
        String::from_iter(percentiles),
        pluralize(histogram.count(), noun)
    );
    html.extend(
        axis.ticks.iter().map(|&tick| format!("<hr style=\"left:{:.2}%\">", 100.0 * axis.position(tick))),
    );
    let bars = axis.bars(histogram);
    let (highest, width) = (bars.iter().copied().max().unwrap_or(0), 100.0 / bars.len() as f64);
    for (bar, &count) in bars.iter().enumerate().filter(|(_, count)| **count > 0) {
        let (left, height) = (bar as f64 * width, 100.0 * count as f64 / highest as f64);
        html += &format!(
            "<i style=\"left:{left:.2}%;width:{width:.2}%;height:{height:.1}%\" title=\"{}\"></i>",
            pluralize(count, noun)
        );
    }
    html + "</div>"
}

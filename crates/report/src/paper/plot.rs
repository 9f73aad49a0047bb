//! Draws cumulative distribution functions as SVG, on a logarithmic time axis.
//!
//! Each curve passes through every simulated value. Published values are drawn as rings next to it.
//! The colours follow the viewer's light or dark scheme, using only CSS that old renderers support.
//! Neighbouring curves also differ in their dash pattern.

use crate::text::format::escape_xml;
use std::fmt::Write;

/// Nanoseconds in a millisecond.
const NANOS_PER_MS: f64 = 1e6;

/// A plot of cumulative distribution functions over time.
#[derive(Clone, Debug)]
pub struct Plot<'a> {
    /// The text above the plot.
    pub title: &'a str,
    /// The text below the time axis.
    pub label: &'a str,
    /// The start and the end of the time axis, in milliseconds.
    pub range_ms: (f64, f64),
    /// The curves, in the order of the legend.
    pub curves: Vec<Curve<'a>>,
}

/// One cumulative distribution curve of a plot.
#[derive(Clone, Debug)]
pub struct Curve<'a> {
    /// The name in the legend.
    pub label: &'a str,
    /// The index of the curve's colour in the palette. Related curves share a colour.
    pub colour: usize,
    /// Whether the curve is drawn solid, dashed or dotted.
    pub dash: LineStyle,
    /// The values in ascending order, in nanoseconds. There must be at least one.
    pub sorted: &'a [u64],
    /// The points from the Raft paper's figure, as (percentile, time in milliseconds).
    pub published: Vec<(usize, f64)>,
}

/// The style of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineStyle {
    /// A solid line.
    Solid,
    /// A dashed line.
    Dashed,
    /// A dotted line.
    Dotted,
}

impl LineStyle {
    fn css_class(self) -> &'static str {
        match self {
            Self::Solid => "",
            Self::Dashed => " dashed",
            Self::Dotted => " dotted",
        }
    }
}

const SVG_WIDTH: f64 = 960.0;
const SVG_HEIGHT: f64 = 430.0;
const PLOT_LEFT: f64 = 64.0;
const PLOT_RIGHT: f64 = 710.0;
const PLOT_TOP: f64 = 46.0;
const PLOT_BOTTOM: f64 = 366.0;

const STYLESHEET: &str = "
  text { font: 12px system-ui, sans-serif; fill: #24292f; }
  .title { font-size: 15px; font-weight: 600; }
  .page { fill: #ffffff; }
  .frame { fill: none; stroke: #57606a; }
  .grid { stroke: #d0d7de; stroke-width: 1; }
  .fine { stroke: #eaeef2; stroke-width: 1; }
  .curve { fill: none; stroke: currentColor; stroke-width: 1.8; stroke-linejoin: round; }
  .dashed { stroke-dasharray: 7 3; }
  .dotted { stroke-dasharray: 2 3; }
  .ring { fill: #ffffff; stroke: currentColor; stroke-width: 1.6; }
  .dot { fill: currentColor; }
  .c0 { color: #b3261e; } .c1 { color: #9a5b00; } .c2 { color: #2e7d32; }
  .c3 { color: #00758f; } .c4 { color: #3949ab; } .c5 { color: #8e24aa; }
  @media (prefers-color-scheme: dark) {
    text { fill: #e6edf3; }
    .page, .ring { fill: #0d1117; }
    .frame { stroke: #8b949e; }
    .grid { stroke: #30363d; }
    .fine { stroke: #1c2128; }
    .c0 { color: #ff8a80; } .c1 { color: #ffb74d; } .c2 { color: #81c784; }
    .c3 { color: #4dd0e1; } .c4 { color: #9fa8da; } .c5 { color: #ce93d8; }
  }
";

/// Draws the plot as an SVG document.
#[must_use]
pub fn svg(plot: &Plot<'_>) -> String {
    let mut text = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {SVG_WIDTH} {SVG_HEIGHT}\" role=\"img\" \
         aria-label=\"{title}\">\n<style>{STYLESHEET}</style>\n\
         <rect class=\"page\" width=\"{SVG_WIDTH}\" height=\"{SVG_HEIGHT}\"/>\n\
         <text class=\"title\" x=\"{PLOT_LEFT}\" y=\"26\">{title}</text>\n",
        title = escape_xml(plot.title)
    );
    draw_axes(plot, &mut text);
    for curve in &plot.curves {
        draw_curve(plot, curve, &mut text);
    }
    draw_legend(plot, &mut text);
    text + "</svg>\n"
}

impl Plot<'_> {
    /// Returns the x coordinate of a time in milliseconds, clamped to the ends of the axis.
    fn x_for_time(&self, ms: f64) -> f64 {
        let (min_ms, max_ms) = self.range_ms;
        let fraction = (ms / min_ms).ln() / (max_ms / min_ms).ln();
        PLOT_LEFT + (PLOT_RIGHT - PLOT_LEFT) * fraction.clamp(0.0, 1.0)
    }

    /// Returns the times that get a label on the axis: 1, 2 and 5 times each power of ten, or only 1
    /// and 3 times if the labels would be too close together.
    fn labelled_tick_times(&self) -> Vec<f64> {
        let (min_ms, max_ms) = self.range_ms;
        let pixels_per_decade = (PLOT_RIGHT - PLOT_LEFT) / (max_ms / min_ms).log10();
        let multipliers: &[f64] = if pixels_per_decade < 200.0 { &[1.0, 3.0] } else { &[1.0, 2.0, 5.0] };
        self.tick_times(multipliers)
    }

    /// Returns each multiplier times each power of ten, limited to the range of the time axis.
    fn tick_times(&self, multipliers: &[f64]) -> Vec<f64> {
        let (min_ms, max_ms) = self.range_ms;
        let powers = (0..8).map(|exponent| 10_f64.powi(exponent));
        powers
            .flat_map(|power| multipliers.iter().map(move |multiplier| multiplier * power))
            .filter(|time| (min_ms..=max_ms).contains(time))
            .collect()
    }
}

/// Returns the y coordinate of a cumulative percentage.
fn y_for_percent(percent: f64) -> f64 {
    PLOT_BOTTOM - (PLOT_BOTTOM - PLOT_TOP) * percent / 100.0
}

fn draw_axes(plot: &Plot<'_>, text: &mut String) {
    for time in plot.tick_times(&[2.0, 3.0, 4.0, 5.0, 6.0, 7.0, 8.0, 9.0]) {
        let x = plot.x_for_time(time);
        _ = writeln!(text, "<path class=\"fine\" d=\"M{x:.1} {PLOT_TOP}V{PLOT_BOTTOM}\"/>");
    }
    for percent in [0, 20, 40, 60, 80, 100] {
        let y = y_for_percent(f64::from(percent));
        _ = writeln!(text, "<path class=\"grid\" d=\"M{PLOT_LEFT} {y:.1}H{PLOT_RIGHT}\"/>");
        let (x, y) = (PLOT_LEFT - 8.0, y + 4.0);
        _ = writeln!(text, "<text x=\"{x:.1}\" y=\"{y:.1}\" text-anchor=\"end\">{percent} %</text>");
    }
    for time in plot.labelled_tick_times() {
        let (x, y) = (plot.x_for_time(time), PLOT_BOTTOM + 18.0);
        _ = writeln!(text, "<path class=\"grid\" d=\"M{x:.1} {PLOT_TOP}V{PLOT_BOTTOM}\"/>");
        let tick_label = time_label(time);
        _ = writeln!(text, "<text x=\"{x:.1}\" y=\"{y:.1}\" text-anchor=\"middle\">{tick_label}</text>");
    }
    let (width, height) = (PLOT_RIGHT - PLOT_LEFT, PLOT_BOTTOM - PLOT_TOP);
    _ = writeln!(
        text,
        "<rect class=\"frame\" x=\"{PLOT_LEFT}\" y=\"{PLOT_TOP}\" width=\"{width}\" height=\"{height}\"/>"
    );
    let (x, y) = ((PLOT_LEFT + PLOT_RIGHT) / 2.0, PLOT_BOTTOM + 42.0);
    let label = escape_xml(plot.label);
    _ = writeln!(text, "<text x=\"{x:.1}\" y=\"{y:.1}\" text-anchor=\"middle\">{label}</text>");
    let y = f64::midpoint(PLOT_TOP, PLOT_BOTTOM);
    _ = writeln!(
        text,
        "<text transform=\"translate(16 {y:.1}) rotate(-90)\" text-anchor=\"middle\">cumulative share of trials</text>"
    );
}

fn time_label(ms: f64) -> String {
    if ms < 1_000.0 { format!("{ms} ms") } else { format!("{} s", ms / 1_000.0) }
}

/// Draws a simulated curve, a dot at its median, and a ring for each published quantile.
fn draw_curve(plot: &Plot<'_>, curve: &Curve<'_>, text: &mut String) {
    let Curve { colour, dash, .. } = curve;
    let path = curve_path(plot, curve.sorted);
    _ = writeln!(text, "<g class=\"c{colour}\">");
    _ = writeln!(text, "<path class=\"curve{}\" d=\"{path}\"/>", dash.css_class());
    for (percent, ms) in &curve.published {
        let (x, y) = (plot.x_for_time(*ms), y_for_percent(*percent as f64));
        let radius = if *percent == 50 { 5.0 } else { 3.2 };
        _ = writeln!(
            text,
            "<circle class=\"ring\" cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"{radius}\"><title>{}: {percent} % published at \
             {ms} ms</title></circle>",
            escape_xml(curve.label)
        );
    }
    let (x, y) = (plot.x_for_time(median_ms(curve.sorted)), y_for_percent(50.0));
    _ = writeln!(text, "<circle class=\"dot\" cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"2.8\"/>\n</g>");
}

/// The median in milliseconds.
fn median_ms(sorted_ns: &[u64]) -> f64 {
    sorted_ns[(sorted_ns.len() - 1) / 2] as f64 / NANOS_PER_MS
}

/// Returns an SVG path through all values, skipping points within a pixel of the previous one.
fn curve_path(plot: &Plot<'_>, sorted_ns: &[u64]) -> String {
    let mut path =
        format!("M{:.1} {:.1}", plot.x_for_time(sorted_ns[0] as f64 / NANOS_PER_MS), y_for_percent(0.0));
    let mut last_point = (f64::MIN, f64::MIN);
    for (rank, value) in (1..).zip(sorted_ns) {
        let point = (
            plot.x_for_time(*value as f64 / NANOS_PER_MS),
            y_for_percent(f64::from(rank) * 100.0 / sorted_ns.len() as f64),
        );
        if (point.0 - last_point.0).abs() + (point.1 - last_point.1).abs() >= 1.0
            || rank as usize == sorted_ns.len()
        {
            _ = write!(path, "L{:.1} {:.1}", point.0, point.1);
            last_point = point;
        }
    }
    path
}

fn draw_legend(plot: &Plot<'_>, text: &mut String) {
    let x = PLOT_RIGHT + 22.0;
    let mut y = PLOT_TOP + 12.0;
    for curve in &plot.curves {
        let (end_x, line_y, Curve { colour, dash, .. }) = (x + 30.0, y - 4.0, curve);
        _ = writeln!(
            text,
            "<path class=\"c{colour} curve{}\" d=\"M{x:.1} {line_y:.1}H{end_x:.1}\"/><text x=\"{:.1}\" y=\"{y:.1}\">{}</text>",
            dash.css_class(),
            end_x + 8.0,
            escape_xml(curve.label)
        );
        y += 22.0;
    }
    y += 10.0;
    for (class, radius, label) in [
        ("dot", 2.8, "simulated median"),
        ("ring", 5.0, "published median"),
        ("ring", 3.2, "other published quantiles"),
    ] {
        let (cx, cy) = (x + 15.0, y - 4.0);
        _ = writeln!(
            text,
            "<circle class=\"c4 {class}\" cx=\"{cx:.1}\" cy=\"{cy:.1}\" r=\"{radius}\"/><text x=\"{:.1}\" y=\"{y:.1}\">{label}</text>",
            x + 38.0
        );
        y += 22.0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_plot(sorted_ns: &[u64]) -> Plot<'_> {
        let curve = Curve {
            label: "a < b",
            colour: 2,
            dash: LineStyle::Dashed,
            sorted: sorted_ns,
            published: vec![(50, 100.0), (100, 5_000.0)],
        };
        Plot { title: "Times & shares", label: "time", range_ms: (10.0, 1_000.0), curves: vec![curve] }
    }

    fn attribute<'a>(node: &roxmltree::Node<'a, 'a>, name: &str) -> &'a str {
        node.attribute(name).unwrap_or_default()
    }

    #[test]
    fn time_axis_is_logarithmic_and_clamps_outliers() {
        let plot = sample_plot(&[1]);
        let middle_x = (PLOT_LEFT + PLOT_RIGHT) / 2.0;
        assert!((plot.x_for_time(100.0) - middle_x).abs() < 1e-9);
        assert_eq!((plot.x_for_time(1.0), plot.x_for_time(9_999.0)), (PLOT_LEFT, PLOT_RIGHT));
        assert_eq!((y_for_percent(0.0), y_for_percent(100.0)), (PLOT_BOTTOM, PLOT_TOP));
        assert_eq!(plot.labelled_tick_times(), [10.0, 20.0, 50.0, 100.0, 200.0, 500.0, 1_000.0]);
        let wide_plot = Plot { range_ms: (50.0, 200_000.0), ..plot };
        assert_eq!(wide_plot.labelled_tick_times()[..4], [100.0, 300.0, 1_000.0, 3_000.0]);
    }

    #[test]
    fn svg_plot_draws_curve_and_published_points_at_correct_coordinates() {
        let sorted_ns = [20_000_000, 50_000_000, 100_000_000, 400_000_000];
        let text = svg(&sample_plot(&sorted_ns));
        let document = roxmltree::Document::parse(&text).unwrap();
        let elements_with_class = |class: &'static str| {
            document.descendants().filter(move |node| attribute(node, "class") == class).collect::<Vec<_>>()
        };
        let rings = elements_with_class("ring");
        assert_eq!(rings.len(), 2, "one for each that was published: {text}");
        assert_eq!((attribute(&rings[0], "cx"), attribute(&rings[0], "cy")), ("387.0", "206.0"));
        assert_eq!((attribute(&rings[1], "cx"), attribute(&rings[1], "cy")), ("710.0", "46.0"));
        let curve = attribute(&elements_with_class("curve dashed")[0], "d");
        assert!(curve.starts_with("M161.2 366.0L161.2 286.0L") && curve.ends_with("L581.5 46.0"), "{curve}");
        assert!(text.contains(">a &lt; b</text>") && text.contains("Times &amp; shares"));
    }

    #[test]
    fn curve_path_skips_overlapping_points_but_keeps_the_last() {
        let samples: Vec<u64> = (0..10_000).map(|n| 50_000_000 + n).collect();
        let path = curve_path(&sample_plot(&samples), &samples);
        assert!(path.matches('L').count() < 400, "{}", path.len());
        assert!(path.ends_with(" 46.0"), "{path}");
    }
}

//! Plots the cost per event as bar charts: one panel per parameter, one bar per value.

use std::fmt::Write;

/// A bar chart of the cost per event at each value of one parameter, relative to the cost at the first
/// value.
#[derive(Debug)]
pub(crate) struct BarChart {
    pub(crate) title: &'static str,
    pub(crate) bars: Vec<(String, f64)>,
}

const CHART_WIDTH: usize = 260;
const CHART_HEIGHT: usize = 200;
const X_AXIS_Y: usize = 150;

/// Renders the bar charts side by side as one SVG image.
pub(crate) fn render_svg(charts: &[BarChart]) -> String {
    let total_width = CHART_WIDTH * charts.len();
    let mut svg = format!(
        r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {total_width} {CHART_HEIGHT}" font-family="sans-serif" font-size="11">
<rect width="{total_width}" height="{CHART_HEIGHT}" fill="white"/>
"#
    );
    for (i, chart) in charts.iter().enumerate() {
        draw_chart(&mut svg, i * CHART_WIDTH, chart);
    }
    svg + "</svg>\n"
}

fn draw_chart(svg: &mut String, left_x: usize, chart: &BarChart) {
    let max_cost = chart.bars.iter().map(|(_, relative_cost)| *relative_cost).fold(1.0, f64::max);
    let bar_spacing = (CHART_WIDTH - 30) / chart.bars.len().max(1);
    let _ = writeln!(svg, r#"<text x="{}" y="16" font-weight="bold">{}</text>"#, left_x + 15, chart.title);
    for (i, (bar_label, relative_cost)) in chart.bars.iter().enumerate() {
        let bar_height = (relative_cost / max_cost * 105.0) as usize;
        let (x, y) = (left_x + 15 + i * bar_spacing, X_AXIS_Y - bar_height);
        let (bar_width, center_x) = (bar_spacing - 6, x + (bar_spacing - 6) / 2);
        let _ = writeln!(
            svg,
            r##"<rect x="{x}" y="{y}" width="{bar_width}" height="{bar_height}" fill="#4a7fb5"/>
<text x="{center_x}" y="{}" text-anchor="middle">{relative_cost:.2}</text>
<text x="{center_x}" y="{}" text-anchor="middle">{bar_label}</text>"##,
            y - 4,
            X_AXIS_Y + 14
        );
    }
    let (axis_start, axis_end) = (left_x + 10, left_x + CHART_WIDTH - 15);
    let _ = writeln!(
        svg,
        r#"<line x1="{axis_start}" y1="{X_AXIS_Y}" x2="{axis_end}" y2="{X_AXIS_Y}" stroke="black"/>"#
    );
}

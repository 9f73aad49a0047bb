//! Plots the cost per event as bar charts: one panel per parameter, one bar per value.

use std::fmt::Write;

/// One bar chart: the cost at each value of a parameter, relative to the first value.
#[derive(Debug)]
pub(crate) struct Panel {
    pub(crate) title: &'static str,
    pub(crate) bars: Vec<(String, f64)>,
}

const WIDTH: usize = 260;
const HEIGHT: usize = 200;
const BASELINE_Y: usize = 150;

/// Renders the panels side by side as one SVG.
pub(crate) fn svg(panels: &[Panel]) -> String {
    let width = WIDTH * panels.len();
    let mut svg = format!(
        r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {HEIGHT}" font-family="sans-serif" font-size="11">
<rect width="{width}" height="{HEIGHT}" fill="white"/>
"#
    );
    for (i, panel) in panels.iter().enumerate() {
        draw_panel(&mut svg, i * WIDTH, panel);
    }
    svg + "</svg>\n"
}

fn draw_panel(svg: &mut String, left: usize, panel: &Panel) {
    let max_cost = panel.bars.iter().map(|(_, cost)| *cost).fold(1.0, f64::max);
    let bar_spacing = (WIDTH - 30) / panel.bars.len().max(1);
    let _ = writeln!(svg, r#"<text x="{}" y="16" font-weight="bold">{}</text>"#, left + 15, panel.title);
    for (i, (name, cost)) in panel.bars.iter().enumerate() {
        let height = (cost / max_cost * 105.0) as usize;
        let (x, y) = (left + 15 + i * bar_spacing, BASELINE_Y - height);
        let (bar_width, center_x) = (bar_spacing - 6, x + (bar_spacing - 6) / 2);
        let _ = writeln!(
            svg,
            r##"<rect x="{x}" y="{y}" width="{bar_width}" height="{height}" fill="#4a7fb5"/>
<text x="{center_x}" y="{}" text-anchor="middle">{cost:.2}</text>
<text x="{center_x}" y="{}" text-anchor="middle">{name}</text>"##,
            y - 4,
            BASELINE_Y + 14
        );
    }
    let (axis_start, axis_end) = (left + 10, left + WIDTH - 15);
    let _ = writeln!(
        svg,
        r#"<line x1="{axis_start}" y1="{BASELINE_Y}" x2="{axis_end}" y2="{BASELINE_Y}" stroke="black"/>"#
    );
}

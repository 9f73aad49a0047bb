//! Draws the steps that led to a violation as an SVG diagram. Each node is a row and each step is a
//! column. Numbered marks refer to the lines of the explanation, which are printed below.

use crate::export::outline::Outline;
use crate::html::RunView;
use crate::text::format::escape_xml;
use crate::timeline::messages::{Delivery, MessageTrip};
use crate::timeline::slice::overwritten;
use whitewater_campaign::recording::indexed_trace::{begins_step, sent_kind};
use whitewater_campaign::recording::{Moment, Recording};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::NodeId;

const LEFT_MARGIN: usize = 46;
const TOP_MARGIN: usize = 26;
const LANE_HEIGHT: usize = 64;
const LINE_HEIGHT: usize = 19;
/// The distance between two marks, in pixels.
const MARK_SPACING: usize = 17;
/// The approximate number of characters that fit into 1,000 pixels.
const CHARS_PER_1000_PX: usize = 145;

const STYLE: &str = "
  text { font: 12px system-ui, sans-serif; fill: #1b1f23 }
  .broken { font-weight: bold; fill: #b3261e } .dim { fill: #5d6670; font-size: 11px }
  .ground { fill: #fff } .down { fill: none; stroke: #888; stroke-dasharray: 3 3 }
  .arrow { stroke-width: 1.5; fill: none } .mark { fill: #fff; stroke: #0b62c4 } .mark.bad { stroke: #b3261e; stroke-width: 2 }
  .t0 { fill: #6b7178; stroke: #6b7178 } .t1 { fill: #0072b2; stroke: #0072b2 } .t2 { fill: #b35900; stroke: #b35900 }
  .t3 { fill: #00795a; stroke: #00795a } .t4 { fill: #a3457a; stroke: #a3457a } .t5 { fill: #7a6200; stroke: #7a6200 }
  .t6 { fill: #5b45b0; stroke: #5b45b0 } .t7 { fill: #007a8a; stroke: #007a8a }
";

/// The picture as SVG. For a run without an explanation, it is an overview of the first key events.
#[must_use]
pub fn picture(run: &RunView<'_>) -> String {
    let outline = Outline::from_run(run);
    let grid = Grid::from_outline(&outline);
    let lanes_bottom = TOP_MARGIN + usize::from(run.film.nodes()) * LANE_HEIGHT;
    let lines = legend(&outline, grid.width);
    let height = lanes_bottom + 14 + lines.len() * LINE_HEIGHT;
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {w} {height}\" width=\"{w}\" height=\"{height}\">\n",
        w = grid.width
    );
    // Screen readers use the title as the name of the picture only if it is the first child element.
    svg += &format!(
        "<title>{}, seed {}, {}</title>\n",
        escape_xml(&run.subject.name),
        run.verdict.seed,
        escape_xml(&run.subject.tested_system().to_string())
    );
    svg += &format!("<style>{STYLE}</style>\n");
    svg += &format!("<rect class=\"ground\" width=\"{}\" height=\"{height}\"/>\n", grid.width);
    (0..run.film.nodes()).map(NodeId).for_each(|node| svg += &grid.lane(run.film, node));
    outline.messages.iter().for_each(|flight| svg += &grid.arrow(run.film, flight));
    svg += &grid.marks(run, &outline);
    for (row, (text, breaks_rule)) in lines.iter().enumerate() {
        let class = if *breaks_rule { " class=\"broken\"" } else { "" };
        svg += &format!(
            "<text x=\"12\" y=\"{}\"{class}>{}</text>\n",
            lanes_bottom + 14 + row * LINE_HEIGHT,
            escape_xml(text)
        );
    }
    svg + "</svg>\n"
}

/// The columns of the picture.
struct Grid {
    /// For each column, the position in the trace at which it begins.
    column_starts: Vec<usize>,
    column_width: usize,
    width: usize,
}

impl Grid {
    fn from_outline(outline: &Outline) -> Self {
        let column_starts: Vec<usize> = outline.trace_indexes.iter().copied().collect();
        let column_width = (1100 / (column_starts.len() + 1)).clamp(42, 90);
        let width = LEFT_MARGIN + column_width * (column_starts.len() + 2);
        Self { column_starts, column_width, width: width.max(760) }
    }

    /// The x coordinate of the column for a position in the trace.
    fn x(&self, index: usize) -> usize {
        LEFT_MARGIN + self.column_starts.partition_point(|start| *start <= index) * self.column_width
    }

    fn y(node: NodeId) -> usize {
        TOP_MARGIN + node.slot() * LANE_HEIGHT + LANE_HEIGHT / 2
    }

    /// Draws the lane of a node. The bar is thin for a follower, thicker for a candidate and thickest
    /// for a leader. Each change of term or role is labelled.
    fn lane(&self, recording: &Recording, node: NodeId) -> String {
        let y = Self::y(node);
        let mut svg = format!("<text x=\"12\" y=\"{}\">{node}</text>\n", y + 4);
        let (mut term, mut moment) = (None, 0);
        for column in 0..=self.column_starts.len() {
            // A step that waits for fsync can end after a later step, but a lane never goes back in time.
            moment = self.moment(recording, column).max(moment);
            let frame = recording.state(node, moment);
            let x = LEFT_MARGIN + column * self.column_width;
            if !frame.up {
                svg += &format!(
                    "<rect class=\"down\" x=\"{x}\" y=\"{}\" width=\"{}\" height=\"12\"/>\n",
                    y - 6,
                    self.column_width
                );
                continue;
            }
            let thickness = [3, 8, 16][frame.role as usize];
            let hue = frame.term % 8;
            svg += &format!(
                "<rect class=\"t{hue}\" x=\"{x}\" y=\"{}\" width=\"{}\" height=\"{thickness}\"/>\n",
                y - thickness / 2,
                self.column_width
            );
            let role = if frame.role == Role::Leader { "leader, " } else { "" };
            if term.replace((frame.term, frame.role)) != Some((frame.term, frame.role)) {
                svg += &format!(
                    "<text class=\"dim\" x=\"{}\" y=\"{}\">{role}term {}</text>\n",
                    x + 3,
                    y + 21,
                    frame.term
                );
            }
        }
        svg
    }

    /// The moment at which the step or fault of a column ended. For column 0, the moment before the first.
    fn moment(&self, recording: &Recording, column: usize) -> Moment {
        let Some(index) = column.checked_sub(1).map(|column| self.column_starts[column]) else {
            return self.column_starts.first().map_or(recording.moments().len().saturating_sub(1), |index| {
                recording.moment_before(*index)
            });
        };
        let record = &recording.trace().records()[index];
        if begins_step(record.what) {
            recording.step_end(record.step, record.node)
        } else {
            recording.moment_after(index)
        }
    }

    fn arrow(&self, recording: &Recording, flight: &MessageTrip) -> String {
        let record = &recording.trace().records()[flight.sent];
        let (x0, y0, y1) = (self.x(flight.sent), Self::y(record.node), Self::y(record.peer));
        let hue = record.term % 8;
        let kind = sent_kind(record.what).map_or(Kind::Other, |(kind, _)| kind);
        let dashes = match (flight.copy, flight.late) {
            (true, _) => " stroke-dasharray=\"2 3\"",
            (false, true) => " stroke-dasharray=\"8 3\"",
            (false, false) => "",
        };
        let (x1, y1, head) = match flight.fate {
            Delivery::Arrived => (self.x(flight.end), y1, arrow_head(kind, y1 > y0)),
            Delivery::Missed | Delivery::Severed => (self.x(flight.end), y1, CROSS),
            Delivery::Lost | Delivery::Cut | Delivery::Dropped | Delivery::Flying => {
                (x0 + self.column_width / 2, (y0 + y1) / 2, CROSS)
            }
        };
        format!(
            "<g class=\"arrow t{hue}\"><path d=\"M{x0} {y0}L{x1} {y1}\"{dashes}/><path transform=\"translate({x1} {y1})\" d=\"{head}\"/></g>\n"
        )
    }

    /// Draws the numbered mark of each explanation line. Marks at the same position are stacked.
    fn marks(&self, run: &RunView<'_>, outline: &Outline) -> String {
        let mut svg = String::new();
        let mut taken: Vec<(usize, usize)> = Vec::new();
        for (number, note) in outline.notes.iter().enumerate() {
            let y = note.node.map_or(TOP_MARGIN / 2, |node| Self::y(node) - 20);
            let (x, y) = free_position(&taken, (self.x(note.index), y));
            taken.push((x, y));
            let class = if note.breaks_rule { " bad" } else { "" };
            svg += &format!("<circle class=\"mark{class}\" cx=\"{x}\" cy=\"{y}\" r=\"8\"/>");
            svg += &format!("<text text-anchor=\"middle\" x=\"{x}\" y=\"{}\">{}</text>\n", y + 4, number + 1);
        }
        for (index, text) in overwritten(run.film, run.verdict) {
            let y = Self::y(run.film.trace().records()[index].node) - 12;
            let x = self.width - 8;
            svg += &format!(
                "<text class=\"broken\" text-anchor=\"end\" x=\"{x}\" y=\"{y}\">✂ {}</text>\n",
                escape_xml(&text)
            );
        }
        svg
    }
}

/// Returns the first unoccupied position at or above `preferred`, moving right when there is no room
/// above.
fn free_position(taken: &[(usize, usize)], preferred: (usize, usize)) -> (usize, usize) {
    let mut position = preferred;
    while taken.contains(&position) {
        position = match position.1.checked_sub(MARK_SPACING) {
            Some(above) => (position.0, above),
            None => (position.0 + MARK_SPACING, preferred.1),
        };
    }
    position
}

const CROSS: &str = "M-4 -4L4 4M4 -4L-4 4";

/// An arrow head that points down or up: closed for a request, open for a reply.
fn arrow_head(kind: Kind, down: bool) -> &'static str {
    match (matches!(kind, Kind::RequestVoteReply | Kind::AppendEntriesReply), down) {
        (false, true) => "M-6 -6L0 0L1 -8Z",
        (false, false) => "M-6 6L0 0L1 8Z",
        (true, true) => "M-6 -6L0 0L1 -8",
        (true, false) => "M-6 6L0 0L1 8",
    }
}

/// Returns the numbered lines of the explanation, wrapped to `width`. The flag is true if the line
/// reports a violated rule.
fn legend(outline: &Outline, width: usize) -> Vec<(String, bool)> {
    let max_chars = (width * CHARS_PER_1000_PX / 1000).max(40);
    let mut lines = Vec::new();
    let notes = (1..)
        .zip(&outline.notes)
        .map(|(number, note)| (format!("{number}. {}", note.text), note.breaks_rule));
    for (text, breaks_rule) in notes.chain(outline.caption.clone().map(|caption| (caption, false))) {
        let mut row = String::new();
        for word in text.trim_end().split(' ') {
            if row.chars().count() + word.chars().count() > max_chars {
                lines.push((std::mem::replace(&mut row, "    ".to_owned()), breaks_rule));
            }
            row += word;
            row.push(' ');
        }
        lines.push((row, breaks_rule));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stacked_marks_do_not_overlap() {
        let mut taken = Vec::new();
        for _ in 0..15 {
            let position = free_position(&taken, (100, 50));
            assert!(!taken.contains(&position));
            taken.push(position);
        }
        assert_eq!(taken[..5], [(100, 50), (100, 33), (100, 16), (117, 50), (117, 33)]);
    }
}

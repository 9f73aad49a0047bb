//! Draws the steps that led to a violation as an SVG diagram. Each node is a row and each step is a
//! column. Numbered badges refer to the lines of the failure explanation, printed below the diagram.

use crate::export::outline::DiagramContent;
use crate::html::RunView;
use crate::text::format::escape_xml;
use crate::timeline::messages::{Delivery, MessageTrip};
use crate::timeline::slice::log_overwrites;
use whitewater_campaign::recording::indexed_trace::{begins_step, sent_kind};
use whitewater_campaign::recording::{FrameIndex, Recording};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::NodeId;

const LEFT_MARGIN: usize = 46;
const TOP_MARGIN: usize = 26;
const LANE_HEIGHT: usize = 64;
const LINE_HEIGHT: usize = 19;
/// The distance between two stacked note badges (numbered circles), in pixels.
const BADGE_SPACING: usize = 17;
/// The approximate number of characters per 1,000 pixels, used to wrap the text below the diagram.
const CHARS_PER_1000_PX: usize = 145;

const STYLESHEET: &str = "
  text { font: 12px system-ui, sans-serif; fill: #1b1f23 }
  .broken { font-weight: bold; fill: #b3261e } .dim { fill: #5d6670; font-size: 11px }
  .ground { fill: #fff } .down { fill: none; stroke: #888; stroke-dasharray: 3 3 }
  .arrow { stroke-width: 1.5; fill: none } .mark { fill: #fff; stroke: #0b62c4 } .mark.bad { stroke: #b3261e; stroke-width: 2 }
  .t0 { fill: #6b7178; stroke: #6b7178 } .t1 { fill: #0072b2; stroke: #0072b2 } .t2 { fill: #b35900; stroke: #b35900 }
  .t3 { fill: #00795a; stroke: #00795a } .t4 { fill: #a3457a; stroke: #a3457a } .t5 { fill: #7a6200; stroke: #7a6200 }
  .t6 { fill: #5b45b0; stroke: #5b45b0 } .t7 { fill: #007a8a; stroke: #007a8a }
";

/// Draws the run as an SVG image. If the run has no failure explanation, the image is an overview of
/// the first faults, elections and commits.
#[must_use]
pub fn picture(run: &RunView<'_>) -> String {
    let outline = DiagramContent::from_run(run);
    let layout = ColumnLayout::from_content(&outline);
    let lanes_bottom = TOP_MARGIN + usize::from(run.recording.nodes()) * LANE_HEIGHT;
    let lines = legend_lines(&outline, layout.width);
    let height = lanes_bottom + 14 + lines.len() * LINE_HEIGHT;
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {w} {height}\" width=\"{w}\" height=\"{height}\">\n",
        w = layout.width
    );
    // Screen readers use `<title>` as the image's name only if it is the first child element.
    svg += &format!(
        "<title>{}, seed {}, {}</title>\n",
        escape_xml(&run.subject.name),
        run.verdict.seed,
        escape_xml(&run.subject.tested_system().to_string())
    );
    svg += &format!("<style>{STYLESHEET}</style>\n");
    svg += &format!("<rect class=\"ground\" width=\"{}\" height=\"{height}\"/>\n", layout.width);
    (0..run.recording.nodes()).map(NodeId).for_each(|node| svg += &layout.draw_lane(run.recording, node));
    outline.messages.iter().for_each(|trip| svg += &layout.draw_arrow(run.recording, trip));
    svg += &layout.draw_note_badges(run, &outline);
    for (row, (text, violates_raft_rule)) in lines.iter().enumerate() {
        let class_attribute = if *violates_raft_rule { " class=\"broken\"" } else { "" };
        svg += &format!(
            "<text x=\"12\" y=\"{}\"{class_attribute}>{}</text>\n",
            lanes_bottom + 14 + row * LINE_HEIGHT,
            escape_xml(text)
        );
    }
    svg + "</svg>\n"
}

/// The horizontal layout of the SVG image, with one column per drawn step or fault.
struct ColumnLayout {
    /// The trace index of the first record of each column.
    column_starts: Vec<usize>,
    column_width: usize,
    width: usize,
}

impl ColumnLayout {
    fn from_content(outline: &DiagramContent) -> Self {
        let column_starts: Vec<usize> = outline.column_start_indexes.iter().copied().collect();
        let column_width = (1100 / (column_starts.len() + 1)).clamp(42, 90);
        let width = LEFT_MARGIN + column_width * (column_starts.len() + 2);
        Self { column_starts, column_width, width: width.max(760) }
    }

    /// Returns the x coordinate of the column that contains the given trace record.
    fn column_x(&self, record_index: usize) -> usize {
        LEFT_MARGIN + self.column_starts.partition_point(|start| *start <= record_index) * self.column_width
    }

    fn lane_y(node: NodeId) -> usize {
        TOP_MARGIN + node.slot() * LANE_HEIGHT + LANE_HEIGHT / 2
    }

    /// Draws the lane of a node. The bar is thin for a follower, thicker for a candidate and thickest
    /// for a leader. Each change of term or role is labelled.
    fn draw_lane(&self, recording: &Recording, node: NodeId) -> String {
        let y = Self::lane_y(node);
        let mut svg = format!("<text x=\"12\" y=\"{}\">{node}</text>\n", y + 4);
        let (mut last_term_and_role, mut frame_index) = (None, 0);
        for column in 0..=self.column_starts.len() {
            // A step that waits for fsync can end after a later step, but a lane never goes back in time.
            frame_index = self.column_end_frame(recording, column).max(frame_index);
            let state = recording.state(node, frame_index);
            let x = LEFT_MARGIN + column * self.column_width;
            if !state.up {
                svg += &format!(
                    "<rect class=\"down\" x=\"{x}\" y=\"{}\" width=\"{}\" height=\"12\"/>\n",
                    y - 6,
                    self.column_width
                );
                continue;
            }
            let bar_thickness = [3, 8, 16][state.role as usize];
            let color_index = state.term % 8;
            svg += &format!(
                "<rect class=\"t{color_index}\" x=\"{x}\" y=\"{}\" width=\"{}\" height=\"{bar_thickness}\"/>\n",
                y - bar_thickness / 2,
                self.column_width
            );
            let role_prefix = if state.role == Role::Leader { "leader, " } else { "" };
            if last_term_and_role.replace((state.term, state.role)) != Some((state.term, state.role)) {
                svg += &format!(
                    "<text class=\"dim\" x=\"{}\" y=\"{}\">{role_prefix}term {}</text>\n",
                    x + 3,
                    y + 21,
                    state.term
                );
            }
        }
        svg
    }

    /// Returns the point in the recording at which the step or fault of `column` ended. Column 0 shows
    /// the initial state, so its point is just before the first drawn step or fault.
    fn column_end_frame(&self, recording: &Recording, column: usize) -> FrameIndex {
        let Some(record_index) = column.checked_sub(1).map(|column| self.column_starts[column]) else {
            return self
                .column_starts
                .first()
                .map_or(recording.frames().len().saturating_sub(1), |record_index| {
                    recording.frame_before(*record_index)
                });
        };
        let record = &recording.trace().records()[record_index];
        if begins_step(record.what) {
            recording.step_end(record.step, record.node)
        } else {
            recording.frame_after(record_index)
        }
    }

    fn draw_arrow(&self, recording: &Recording, trip: &MessageTrip) -> String {
        let record = &recording.trace().records()[trip.sent];
        let (x0, y0, y1) = (self.column_x(trip.sent), Self::lane_y(record.node), Self::lane_y(record.peer));
        let color_index = record.term % 8;
        let kind = sent_kind(record.what).map_or(Kind::Other, |(kind, _)| kind);
        let dash_attribute = match (trip.copy, trip.late) {
            (true, _) => " stroke-dasharray=\"2 3\"",
            (false, true) => " stroke-dasharray=\"8 3\"",
            (false, false) => "",
        };
        let (x1, y1, head_path) = match trip.fate {
            Delivery::Arrived => (self.column_x(trip.end), y1, arrow_head_path(kind, y1 > y0)),
            Delivery::Missed | Delivery::Severed => (self.column_x(trip.end), y1, CROSS_PATH),
            Delivery::Lost | Delivery::Cut | Delivery::Dropped | Delivery::Flying => {
                (x0 + self.column_width / 2, (y0 + y1) / 2, CROSS_PATH)
            }
        };
        format!(
            "<g class=\"arrow t{color_index}\"><path d=\"M{x0} {y0}L{x1} {y1}\"{dash_attribute}/><path transform=\"translate({x1} {y1})\" d=\"{head_path}\"/></g>\n"
        )
    }

    /// Draws a numbered circle for each line of the failure explanation, and a label for each overwritten
    /// log range. Circles that would overlap are stacked.
    fn draw_note_badges(&self, run: &RunView<'_>, outline: &DiagramContent) -> String {
        let mut svg = String::new();
        let mut occupied_positions: Vec<(usize, usize)> = Vec::new();
        for (note_index, note) in outline.notes.iter().enumerate() {
            let y = note.node.map_or(TOP_MARGIN / 2, |node| Self::lane_y(node) - 20);
            let (x, y) = free_badge_position(&occupied_positions, (self.column_x(note.record_index), y));
            occupied_positions.push((x, y));
            let violation_css_class = if note.violates_raft_rule { " bad" } else { "" };
            svg += &format!("<circle class=\"mark{violation_css_class}\" cx=\"{x}\" cy=\"{y}\" r=\"8\"/>");
            svg += &format!(
                "<text text-anchor=\"middle\" x=\"{x}\" y=\"{}\">{}</text>\n",
                y + 4,
                note_index + 1
            );
        }
        for (record_index, text) in log_overwrites(run.recording, run.verdict) {
            let y = Self::lane_y(run.recording.trace().records()[record_index].node) - 12;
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
fn free_badge_position(occupied_positions: &[(usize, usize)], preferred: (usize, usize)) -> (usize, usize) {
    let mut position = preferred;
    while occupied_positions.contains(&position) {
        position = match position.1.checked_sub(BADGE_SPACING) {
            Some(y_above) => (position.0, y_above),
            None => (position.0 + BADGE_SPACING, preferred.1),
        };
    }
    position
}

const CROSS_PATH: &str = "M-4 -4L4 4M4 -4L-4 4";

/// Returns the SVG path of an arrow head that points down or up: closed for a request, open for a
/// reply.
fn arrow_head_path(kind: Kind, points_down: bool) -> &'static str {
    match (matches!(kind, Kind::RequestVoteReply | Kind::AppendEntriesReply), points_down) {
        (false, true) => "M-6 -6L0 0L1 -8Z",
        (false, false) => "M-6 6L0 0L1 8Z",
        (true, true) => "M-6 -6L0 0L1 -8",
        (true, false) => "M-6 6L0 0L1 8",
    }
}

/// Returns the numbered lines of the failure explanation, wrapped to `width` pixels. Each line comes
/// with a flag that is true if the line reports a violation of a Raft rule.
fn legend_lines(outline: &DiagramContent, width: usize) -> Vec<(String, bool)> {
    let max_chars = (width * CHARS_PER_1000_PX / 1000).max(40);
    let mut lines = Vec::new();
    let notes = (1..)
        .zip(&outline.notes)
        .map(|(number, note)| (format!("{number}. {}", note.text), note.violates_raft_rule));
    for (text, violates_raft_rule) in
        notes.chain(outline.overview_caption.clone().map(|caption| (caption, false)))
    {
        let mut row = String::new();
        for word in text.trim_end().split(' ') {
            if row.chars().count() + word.chars().count() > max_chars {
                lines.push((std::mem::replace(&mut row, "    ".to_owned()), violates_raft_rule));
            }
            row += word;
            row.push(' ');
        }
        lines.push((row, violates_raft_rule));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn note_badges_at_same_position_do_not_overlap() {
        let mut occupied_positions = Vec::new();
        for _ in 0..15 {
            let position = free_badge_position(&occupied_positions, (100, 50));
            assert!(!occupied_positions.contains(&position));
            occupied_positions.push(position);
        }
        assert_eq!(occupied_positions[..5], [(100, 50), (100, 33), (100, 16), (117, 50), (117, 33)]);
    }
}

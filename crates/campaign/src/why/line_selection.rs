//! Selects the lines of an explanation: the most important steps, and the faults that affected
//! those steps, in time order.

use crate::why::explainer::{Explainer, LineTopic};
use crate::why::{Line, MAX_LINES};
use std::cmp::Reverse;

/// The number of explanation lines that are kept free for faults, such as crashes and partitions.
const LINES_RESERVED_FOR_FAULTS: usize = 4;

impl Explainer<'_> {
    /// Selects the most important step lines, adds the related faults, and returns the lines in time
    /// order.
    pub(super) fn select_lines(mut self) -> Vec<Line> {
        self.keep_top_lines(MAX_LINES - LINES_RESERVED_FOR_FAULTS);
        let step_lines = self.lines.clone();
        self.add_node_fault_lines(&step_lines);
        self.add_partial_write_line(&step_lines);
        self.add_network_fault_lines(&step_lines);
        self.keep_top_lines(MAX_LINES);
        self.lines.into_iter().map(|ranked_line| ranked_line.line).collect()
    }

    /// Keeps the most important lines, and sorts them by time.
    fn keep_top_lines(&mut self, max_lines: usize) {
        self.lines.sort_by_key(|ranked_line| {
            Reverse((ranked_line.line.broken, ranked_line.importance, ranked_line.trace_pos))
        });
        self.lines.truncate(max_lines);
        self.lines.sort_by_key(|ranked_line| {
            (
                ranked_line.line.at.time,
                ranked_line.topic == LineTopic::FinalState,
                ranked_line.trace_pos,
                ranked_line.topic,
                Reverse(ranked_line.causal_depth),
            )
        });
    }
}

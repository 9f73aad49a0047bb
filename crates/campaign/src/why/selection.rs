//! Chooses the lines of an explanation: the most important steps and the faults behind them, in time order.

use crate::why::explainer::{Explainer, Topic};
use crate::why::{Line, MAX_LINES};
use std::cmp::Reverse;

/// The number of lines that are reserved for faults.
const FAULT_LINES: usize = 4;

impl Explainer<'_> {
    /// The lines of the explanation, in time order.
    pub(super) fn select_lines(mut self) -> Vec<Line> {
        self.keep_top(MAX_LINES - FAULT_LINES);
        let steps = self.lines.clone();
        self.add_node_faults(&steps);
        self.add_network_faults(&steps);
        self.keep_top(MAX_LINES);
        self.lines.into_iter().map(|ranked| ranked.line).collect()
    }

    /// Keeps the most important lines, and sorts them by time.
    fn keep_top(&mut self, count: usize) {
        self.lines.sort_by_key(|ranked| Reverse((ranked.line.broken, ranked.priority, ranked.pos)));
        self.lines.truncate(count);
        self.lines.sort_by_key(|ranked| {
            (ranked.line.at.time, ranked.topic == Topic::End, ranked.pos, ranked.topic, Reverse(ranked.depth))
        });
    }
}

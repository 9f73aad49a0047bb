//! Selects the lines of an explanation: the most important steps, and the faults that affected
//! those steps, in time order.

use crate::why::explainer::{Explainer, LineTopic, RankedLine};
use crate::why::forced_events::{forced_timeouts, last_kit_choice};
use crate::why::format::format_nodes;
use crate::why::priority::Priority;
use crate::why::{Line, MAX_LINES};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The number of explanation lines that are kept free for faults, such as crashes and partitions.
const LINES_RESERVED_FOR_FAULTS: usize = 4;

/// Lines that say the same about at least this many nodes are shown as one.
pub(super) const MIN_FOLDED_LINES: usize = 3;

impl Explainer<'_> {
    /// Selects the most important step lines, adds the related faults, and returns the lines in time
    /// order.
    pub(super) fn select_lines(mut self, max_lines: usize) -> Vec<Line> {
        // The order of steps explains a violation of safety, so each of them keeps its line.
        if self.verdict.stalled.is_some() {
            self.fold_repeated_lines();
        }
        self.keep_top_lines(MAX_LINES - LINES_RESERVED_FOR_FAULTS);
        let step_lines = self.lines.clone();
        self.add_node_fault_lines(&step_lines);
        self.add_partial_write_line(&step_lines);
        self.add_network_fault_lines(&step_lines);
        let blamed = step_lines.iter().find(|ranked_line| ranked_line.line.broken);
        let choice = blamed.and_then(|blamed| last_kit_choice(self.recording, blamed.line.at));
        for (pos, text) in forced_timeouts(self.recording, &step_lines).into_iter().chain(choice) {
            self.add_line(Priority::FORCED_EVENT, pos, "", (LineTopic::StepStart, text));
        }
        self.keep_top_lines(max_lines);
        self.lines.into_iter().map(|ranked_line| ranked_line.line).collect()
    }

    /// Replaces lines that differ only in their node with the last of them, which names the other nodes.
    fn fold_repeated_lines(&mut self) {
        let mut groups: BTreeMap<(String, bool), Vec<RankedLine>> = BTreeMap::new();
        for ranked_line in std::mem::take(&mut self.lines) {
            let Line { at, text, broken, .. } = &ranked_line.line;
            match text.strip_prefix(&format!("{} ", at.node)) {
                Some(predicate) => {
                    groups.entry((predicate.to_owned(), *broken)).or_default().push(ranked_line)
                }
                None => self.lines.push(ranked_line),
            }
        }
        for mut group in groups.into_values() {
            let nodes = group.iter().fold(0, |nodes, ranked_line| nodes | ranked_line.line.at.node.bit());
            if u64::count_ones(nodes) as usize >= MIN_FOLDED_LINES {
                group.sort_by_key(|ranked_line| Reverse(ranked_line.trace_pos));
                group.truncate(1);
                let line = &mut group[0].line;
                line.text += &format!(" (also {})", format_nodes(nodes & !line.at.node.bit()));
            }
            self.lines.append(&mut group);
        }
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

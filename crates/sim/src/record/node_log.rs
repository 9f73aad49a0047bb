//! The diagnostic log lines that nodes print. The lines are stored beside the trace and do not
//! affect the run's digest.

use std::collections::{BTreeMap, VecDeque};
use whitewater_check::membership::Membership;
use whitewater_check::types::{At, Index};
use whitewater_scenario::scenario::is_terminal_control;

/// A log line with more characters than this is truncated.
const MAX_LINE_CHARS: usize = 2_000;

/// If a step logs more lines than this, the step's oldest lines are discarded.
const MAX_LINES_PER_STEP: usize = 200;

/// If a run logs more bytes than this, the run's oldest lines are discarded.
const MAX_LOG_BYTES_PER_RUN: usize = 32 << 20;

/// The estimated memory use of a line besides its text. Counts toward [`MAX_LOG_BYTES_PER_RUN`].
const LINE_OVERHEAD_BYTES: usize = 64;

/// The prefix added to the first line that remains after discarded lines.
const OMITTED_LINES_PREFIX: &str = "[earlier lines omitted] ";

/// One line passed to [`Effects::log`](crate::effects::Effects::log).
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogLine {
    /// The time, step and node at which the line was logged.
    pub at: At,
    /// The position of the trace record that this line follows.
    pub record: usize,
    /// The text, without control characters.
    pub text: String,
    /// The change that the line describes, if the simulator logged it for a write.
    pub staged_value: Option<StagedValue>,
}

/// A change to a named value that the node's next disk record contains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StagedValue {
    /// The value of this name is stored.
    Stored(String),
    /// The value of this name is deleted.
    Deleted(String),
}

/// The log lines of all nodes in one run. The total size is bounded by discarding the oldest lines.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeLog {
    lines: VecDeque<LogLine>,
    total_bytes: usize,
    pub(crate) configurations: BTreeMap<Index, Membership>,
}

impl NodeLog {
    /// The configuration in the committed entry at `index`, for which a trace record has no room.
    #[must_use]
    pub fn configuration_at(&self, index: Index) -> Option<Membership> {
        self.configurations.get(&index).copied()
    }

    /// All lines, oldest first.
    pub fn lines(&self) -> impl Iterator<Item = &LogLine> {
        self.lines.iter()
    }

    /// The lines that directly follow the trace record at this position.
    pub fn lines_after_record(&self, record_position: usize) -> impl Iterator<Item = &LogLine> {
        let first_line_index = self.lines.partition_point(|line| line.record < record_position);
        self.lines.range(first_line_index..).take_while(move |line| line.record == record_position)
    }

    /// Adds each non-blank line of `text`.
    #[cold]
    pub(crate) fn add_lines(&mut self, at: At, record_position: usize, text: &str) {
        for text in text.lines().map(str::trim_end).filter(|line| !line.is_empty()).map(sanitize_line) {
            self.total_bytes += text.len() + LINE_OVERHEAD_BYTES;
            self.lines.push_back(LogLine { at, record: record_position, text, staged_value: None });
            // If this step has exceeded its line limit, discard the step's oldest line and keep the lines of
            // other steps.
            if let Some(oldest_line_index) = self.lines.len().checked_sub(MAX_LINES_PER_STEP + 1)
                && self.lines[oldest_line_index].at.step == at.step
            {
                self.discard_line(oldest_line_index);
            }
            while self.total_bytes > MAX_LOG_BYTES_PER_RUN {
                self.discard_line(0);
            }
        }
    }

    /// Notes that the last line describes a change to the value `name`.
    pub(crate) fn mark_staged_value(&mut self, name: &str, is_stored: bool) {
        let (line, name) = (self.lines.back_mut().expect("a line describes the change"), sanitize_line(name));
        line.staged_value =
            Some(if is_stored { StagedValue::Stored(name) } else { StagedValue::Deleted(name) });
    }

    fn discard_line(&mut self, position: usize) {
        self.total_bytes -=
            self.lines.remove(position).map_or(0, |line| line.text.len() + LINE_OVERHEAD_BYTES);
        if let Some(next_line) =
            self.lines.get_mut(position).filter(|next_line| !next_line.text.starts_with(OMITTED_LINES_PREFIX))
        {
            next_line.text.insert_str(0, OMITTED_LINES_PREFIX);
            self.total_bytes += OMITTED_LINES_PREFIX.len();
        }
    }
}

/// Truncates a line to the maximum length and replaces terminal control characters.
fn sanitize_line(line: &str) -> String {
    let mut chars = line.chars().map(|c| match c {
        '\t' => ' ',
        c if is_terminal_control(c) => char::REPLACEMENT_CHARACTER,
        c => c,
    });
    let mut text: String = chars.by_ref().take(MAX_LINE_CHARS).collect();
    text.extend(chars.next().map(|_| '…'));
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log_in_step(log: &mut NodeLog, step: u32, text: &str) {
        log.add_lines(At { step, ..At::default() }, step as usize, text);
    }

    fn texts_after_record(log: &NodeLog, record_position: usize) -> Vec<&str> {
        log.lines_after_record(record_position).map(|line| line.text.as_str()).collect()
    }

    #[test]
    fn node_log_text_is_stored_as_bounded_printable_lines() {
        let mut log = NodeLog::default();
        log_in_step(&mut log, 1, "a\tb\r\n\n\x1b[2J\u{202e}c");
        log_in_step(&mut log, 2, &"é".repeat(MAX_LINE_CHARS + 1));
        assert_eq!(texts_after_record(&log, 1), ["a b", "\u{fffd}[2J\u{fffd}c"]);
        assert_eq!(texts_after_record(&log, 2), ["é".repeat(MAX_LINE_CHARS) + "…"]);
    }

    #[test]
    fn step_that_logs_too_many_lines_loses_only_its_own_oldest_lines() {
        let mut log = NodeLog::default();
        log_in_step(&mut log, 1, "quiet");
        (1..=500).for_each(|line| log_in_step(&mut log, 2, &line.to_string()));
        let kept_lines = texts_after_record(&log, 2);
        assert_eq!(
            (kept_lines.len(), kept_lines[0], kept_lines[199]),
            (200, "[earlier lines omitted] 301", "500")
        );
        assert_eq!(texts_after_record(&log, 1), ["quiet"]);
    }

    #[test]
    fn node_log_over_its_byte_limit_drops_oldest_lines() {
        let mut log =
            NodeLog { total_bytes: MAX_LOG_BYTES_PER_RUN - 3 * LINE_OVERHEAD_BYTES, ..NodeLog::default() };
        (1..=9).for_each(|step| log_in_step(&mut log, step, &step.to_string()));
        assert!(log.lines().map(|line| &line.text).eq(["[earlier lines omitted] 8", "9"]), "{log:?}");
    }
}

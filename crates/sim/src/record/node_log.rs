//! The diagnostic lines that nodes log. They are kept beside the trace and are not part of the digest.

use std::collections::VecDeque;
use whitewater_check::types::At;
use whitewater_scenario::scenario::is_terminal_control;

/// Longer lines are truncated.
const MAX_LINE_CHARS: usize = 2_000;

/// A step that logs more loses its oldest lines.
const MAX_STEP_LINES: usize = 200;

/// A run that logs more loses its oldest lines.
const MAX_RUN_BYTES: usize = 32 << 20;

/// What a line counts towards [`MAX_RUN_BYTES`] in addition to its text.
const LINE_OVERHEAD: usize = 64;

/// The prefix of a line that follows discarded ones.
const OMITTED: &str = "[earlier lines omitted] ";

/// One line passed to [`Effects::log`](crate::effects::Effects::log).
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogLine {
    /// The time, step and node.
    pub at: At,
    /// The position of the trace record that this line follows.
    pub record: usize,
    /// The text, without control characters.
    pub text: String,
}

/// The log lines of all nodes in one run. Its size is bounded: the newest lines are kept.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeLog {
    lines: VecDeque<LogLine>,
    bytes: usize,
}

impl NodeLog {
    /// All lines, oldest first.
    pub fn lines(&self) -> impl Iterator<Item = &LogLine> {
        self.lines.iter()
    }

    /// The lines that directly follow the trace record at this position.
    pub fn after(&self, record: usize) -> impl Iterator<Item = &LogLine> {
        let first = self.lines.partition_point(|line| line.record < record);
        self.lines.range(first..).take_while(move |line| line.record == record)
    }

    /// Adds each non-blank line of `text`.
    #[cold]
    pub(crate) fn add(&mut self, at: At, record: usize, text: &str) {
        for text in text.lines().map(str::trim_end).filter(|line| !line.is_empty()).map(sanitize) {
            self.bytes += text.len() + LINE_OVERHEAD;
            self.lines.push_back(LogLine { at, record, text });
            // A step over its limit loses its own oldest line, not those of other steps.
            if let Some(oldest) = self.lines.len().checked_sub(MAX_STEP_LINES + 1)
                && self.lines[oldest].at.step == at.step
            {
                self.discard(oldest);
            }
            while self.bytes > MAX_RUN_BYTES {
                self.discard(0);
            }
        }
    }

    fn discard(&mut self, position: usize) {
        self.bytes -= self.lines.remove(position).map_or(0, |line| line.text.len() + LINE_OVERHEAD);
        if let Some(next) = self.lines.get_mut(position).filter(|next| !next.text.starts_with(OMITTED)) {
            next.text.insert_str(0, OMITTED);
            self.bytes += OMITTED.len();
        }
    }
}

/// Truncates a line to the maximum length and replaces terminal control characters.
fn sanitize(line: &str) -> String {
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

    fn add(log: &mut NodeLog, step: u32, text: &str) {
        log.add(At { step, ..At::default() }, step as usize, text);
    }

    fn texts(log: &NodeLog, record: usize) -> Vec<&str> {
        log.after(record).map(|line| line.text.as_str()).collect()
    }

    #[test]
    fn lines_are_split_truncated_and_sanitized() {
        let mut log = NodeLog::default();
        add(&mut log, 1, "a\tb\r\n\n\x1b[2J\u{202e}c");
        add(&mut log, 2, &"é".repeat(MAX_LINE_CHARS + 1));
        assert_eq!(texts(&log, 1), ["a b", "\u{fffd}[2J\u{fffd}c"]);
        assert_eq!(texts(&log, 2), ["é".repeat(MAX_LINE_CHARS) + "…"]);
    }

    #[test]
    fn step_over_line_limit_drops_only_its_own_oldest_lines() {
        let mut log = NodeLog::default();
        add(&mut log, 1, "quiet");
        (1..=500).for_each(|line| add(&mut log, 2, &line.to_string()));
        let kept = texts(&log, 2);
        assert_eq!((kept.len(), kept[0], kept[199]), (200, "[earlier lines omitted] 301", "500"));
        assert_eq!(texts(&log, 1), ["quiet"]);
    }

    #[test]
    fn log_over_byte_limit_drops_oldest_lines() {
        let mut log = NodeLog { bytes: MAX_RUN_BYTES - 3 * LINE_OVERHEAD, ..NodeLog::default() };
        (1..=9).for_each(|step| add(&mut log, step, &step.to_string()));
        assert!(log.lines().map(|line| &line.text).eq(["[earlier lines omitted] 8", "9"]), "{log:?}");
    }
}

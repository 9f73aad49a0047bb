//! Shows the crashes that left part of a disk record (`disk.partial_writes`).

use crate::why::explainer::{Explainer, RankedLine};
use crate::why::priority::Priority;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::RecordKind;

impl Explainer<'_> {
    /// Returns a clause such as `: a partial write stops after entry 7` if the crash at trace position
    /// `crash_pos` left part of a disk record.
    pub(super) fn describe_partial_write(&self, crash_pos: usize) -> Option<String> {
        // The trace has the partial write directly before its crash.
        let TraceEvent::PartialWrite { part } = self.record_at(crash_pos.checked_sub(1)?).event() else {
            return None;
        };
        Some(format!(": a partial write {part}"))
    }

    /// Adds the last crash that left a partial record before the last of `lines`, unless one of them is
    /// such a crash. The record is valid data, so no other line shows that it was ever incomplete.
    pub(super) fn add_partial_write_line(&mut self, lines: &[RankedLine]) {
        let Some(end_pos) = lines.iter().map(|ranked_line| ranked_line.trace_pos + 1).max() else { return };
        let crashes = self.records(0, end_pos).filter(|(pos, record)| {
            record.what == RecordKind::Crashed && self.describe_partial_write(*pos).is_some()
        });
        // Prefer a crash that already has a line, then a crash of a node that has one.
        let most_relevant_crash = crashes.max_by_key(|(pos, record)| {
            let has_line = lines.iter().any(|ranked_line| ranked_line.trace_pos == *pos);
            (has_line, lines.iter().any(|ranked_line| ranked_line.line.at.node == record.node), *pos)
        });
        if let Some((crash_pos, _)) = most_relevant_crash {
            self.add_crash_line(Priority::LAST_CRASH, crash_pos, None);
        }
    }
}

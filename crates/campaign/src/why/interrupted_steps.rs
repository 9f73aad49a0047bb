//! Shows a step that a crash interrupted: what the step wrote, and which of those writes reached the disk.

use crate::why::explainer::{Explainer, LineTopic};
use crate::why::facts::Fact::{Before, Does};
use crate::why::facts::{Act, State, say};
use crate::why::format::join_list;
use crate::why::priority::Priority;
use whitewater_check::types::NodeId;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};

/// A longer list of writes is shortened to its end.
const MAX_LISTED_WRITES: usize = 4;

impl Explainer<'_> {
    /// Shows `node`'s last step before trace position `end_pos` that wrote to disk and was interrupted.
    pub(super) fn show_last_interrupted_step(&mut self, node: NodeId, end_pos: usize) {
        let crashes = self
            .records(0, end_pos)
            .filter(|(_, record)| (record.node, record.what) == (node, RecordKind::Crashed));
        // If the faulty step is known, crashes before the last one are unlikely to matter.
        let mut crashes = crashes.rev().take(if self.has_blamed_step() { 1 } else { usize::MAX });
        let Some((crash_pos, _)) = crashes.find(|(pos, _)| !self.interrupted_writes(*pos).is_empty()) else {
            return;
        };
        self.show_interrupted_step(crash_pos);
        if let Some(start_pos) = self.first_record_pos(node, RecordKind::Started, crash_pos, end_pos) {
            self.show_recovered_state(start_pos);
        }
    }

    /// Shows the writes of the step that the crash at trace position `crash_pos` interrupted, if it has any.
    pub(super) fn show_interrupted_step(&mut self, crash_pos: usize) {
        let Record { node, step, .. } = *self.record_at(crash_pos);
        let writes = self.interrupted_writes(crash_pos);
        let Some((pos, event)) = self.recording.trace().step_start(step).filter(|_| !writes.is_empty())
        else {
            return;
        };
        let text = say!(
            "{node} writes {}{}, and a crash interrupts the step; {}",
            list_writes(&writes),
            self.fields.format_trigger(event),
            self.describe_surviving_writes(&writes, crash_pos)
        );
        self.add_line(Priority::LAST_WRITE, pos, "", text.stating(Does(Act::Record(RecordKind::Crashed))));
    }

    /// Adds a line for the startup at trace position `pos`, with the snapshot and the log that are on disk.
    pub(super) fn show_recovered_state(&mut self, pos: usize) {
        let TraceEvent::Started { last_index, snapshot_index, .. } = self.record_at(pos).event() else {
            return;
        };
        // A line about a recovered entry says more.
        let startup = self.describe_startup(pos);
        if self.lines.iter().any(|ranked_line| {
            ranked_line.trace_pos == pos
                && ranked_line.topic == LineTopic::StepStart
                && ranked_line.line.text != startup
        }) {
            return;
        }
        let snapshot = match snapshot_index {
            0 => say!("no snapshot"),
            index => say!("a snapshot at index {}", Before(State::Snapshot(index.into()))),
        };
        let log = if last_index > snapshot_index {
            format!("entries up to index {last_index}")
        } else {
            "no entries".to_owned()
        };
        let text = say!("{startup}; its disk has {} and {log}", snapshot);
        self.add_line(Priority::RECOVERED_STATE, pos, "", (LineTopic::StepStart, text));
    }

    /// Describes each write of the step that the crash at trace position `crash_pos` interrupted.
    fn interrupted_writes(&self, crash_pos: usize) -> Vec<String> {
        let Record { node, step, .. } = *self.record_at(crash_pos);
        if self.finished_step_end(step, node).is_some() {
            return Vec::new();
        }
        let records = self.recording.trace().step_records(step).take_while(|(pos, _)| *pos < crash_pos);
        records
            .filter(|(_, record)| record.node == node)
            .filter_map(|(pos, _)| self.describe_write(pos))
            .collect()
    }

    fn describe_surviving_writes(&self, writes: &[String], crash_pos: usize) -> String {
        let TraceEvent::Crashed { survived, lost } = self.record_at(crash_pos).event() else {
            unreachable!("the caller passes a crash");
        };
        let (survived, lost) = (survived as usize, lost as usize);
        let previous_record = self.record_at(crash_pos - 1);
        if previous_record.what == RecordKind::Torn {
            return "a write reaches the disk only in part".to_owned();
        }
        // The unsynced writes are the node's last ones. They may include some of earlier steps.
        if !self.recording.crash_keeps_write_order && survived > 0 && lost > 0 {
            return format!("{survived} of its last {} writes reach the disk, in any order", survived + lost);
        }
        match writes.len().saturating_sub(lost) {
            0 => "none of this reaches the disk".to_owned(),
            kept_count if kept_count == writes.len() => "all of this reaches the disk".to_owned(),
            kept_count => format!("the disk gets only {}", list_writes(&writes[..kept_count])),
        }
    }
}

fn list_writes(writes: &[String]) -> String {
    match writes.len().checked_sub(MAX_LISTED_WRITES) {
        Some(omitted_count @ 2..) => {
            format!("{omitted_count} records, then {}", join_list(&writes[omitted_count..]))
        }
        _ => join_list(writes),
    }
}

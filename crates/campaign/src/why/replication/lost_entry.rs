//! Explains why a log no longer holds an entry (§5.3, figure 2). An AppendEntries may remove an
//! entry only if the entry conflicts with one from the leader. A crash may remove an entry only if
//! the entry was not yet durable.

use crate::recording::FrameIndex;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::format::{format_entry, format_optional_entry};
use crate::why::priority::Priority;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_sim::trace::{DiskState, RecordKind};

impl Explainer<'_> {
    /// Explains how `node` lost an entry at `index`. If the violation is about an entry at that index,
    /// follows that entry. Otherwise follows the entry that the node held there at `start_frame`.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these events may remove entries")]
    pub(in crate::why) fn explain_lost_entry(&mut self, node: NodeId, index: Index, start_frame: FrameIndex) {
        let recording = self.recording;
        let investigated_entry = self
            .disputed_entry
            .filter(|(investigated_index, _)| *investigated_index == index)
            .map(|(_, entry)| entry);
        let entry = recording.entry(node, index, start_frame);
        let Some(entry) = investigated_entry.or(entry) else { return };
        let memory_log = &recording.history(node).memory;
        let Some(start_frame) = self.first_frame_with_entry(node, index, entry, start_frame) else {
            return;
        };
        let Some(frame) = memory_log.lost_at(index, entry, start_frame) else { return };
        if !recording.state(node, frame).up {
            return self.explain_entry_lost_in_crash(node, index, entry, frame);
        }
        let Some((pos, event)) = recording.step_event(node, frame) else { return };
        match event.what {
            RecordKind::Received(Kind::AppendEntries) => {
                self.explain_overwrite(node, index, entry, frame, pos)
            }
            RecordKind::Received(Kind::InstallSnapshot) => {
                self.explain_snapshot_truncation(node, index, entry, frame, pos)
            }
            RecordKind::Started => self.explain_entry_lost_in_crash(node, index, entry, frame),
            _ => self.blame_unrequested_truncation(node, index, entry, frame),
        }
    }

    /// Returns the first frame, at or after `start_frame`, at which `node` held `entry` at `index`.
    fn first_frame_with_entry(
        &self,
        node: NodeId,
        index: Index,
        entry: Entry,
        start_frame: FrameIndex,
    ) -> Option<FrameIndex> {
        let memory_log = &self.recording.history(node).memory;
        if memory_log.entry(index, start_frame) == Some(entry) {
            return Some(start_frame);
        }
        let entry_writes = memory_log
            .changes
            .iter()
            .filter(|log_change| log_change.frame > start_frame && log_change.from <= index);
        let mut entry_writes = entry_writes
            .filter(|log_change| log_change.entries.get((index - log_change.from) as usize) == Some(&entry));
        entry_writes.next().map(|log_change| log_change.frame)
    }

    /// Explains an entry that was removed by a leader's AppendEntries.
    fn explain_overwrite(&mut self, node: NodeId, index: Index, entry: Entry, frame: FrameIndex, pos: usize) {
        let Some((leader, send_frame)) = self.sender_and_send_frame(pos) else { return };
        let term = Term::from(self.record_at(pos).term);
        let state_before = self.recording.state(node, frame.saturating_sub(1));
        if state_before.role == Role::Leader && state_before.term == term {
            let text = (
                LineTopic::Log,
                format!(
                    "{node} deletes {} from its own log while leader of term {term}",
                    format_entry(index, entry)
                ),
            );
            return self.blame_step(node, frame, "§5.3", text);
        }
        if let Some(append) = self.append_received_at(pos) {
            self.check_append_rules(&append);
        }
        let text = match self.recording.entry(node, index, frame) {
            Some(new_entry) => {
                format!(
                    "{node} replaces {} with {leader}'s entry from term {}",
                    format_entry(index, entry),
                    new_entry.term
                )
            }
            None => {
                format!("{node} deletes {}{}", format_entry(index, entry), self.describe_trigger(node, frame))
            }
        };
        self.add_step_line(Priority::LOST_ENTRY, node, frame, "§5.3", (LineTopic::Log, text));
        self.queue_explanation(ExplainTask::Election(leader, term));
        self.queue_explanation(ExplainTask::EntryOrigin(leader, index, send_frame));
    }

    /// Explains an entry lost in a crash. After a restart, a node has only what was on its disk.
    fn explain_entry_lost_in_crash(&mut self, node: NodeId, index: Index, entry: Entry, frame: FrameIndex) {
        let recording = self.recording;
        // The recovered log is recorded only when the startup step ends, which may be later than the
        // restart if the step waits for an fsync.
        let restart_frame = recording.history(node).first_frame_where(frame, |state| state.up);
        let restart_frame = restart_frame.map(|start_frame| {
            start_frame.max(recording.step_end(recording.location(node, start_frame).step, node))
        });
        let recovery_frame = restart_frame.unwrap_or(recording.frames().len().saturating_sub(1));
        if restart_frame.is_some_and(|start_frame| recording.entry(node, index, start_frame) == Some(entry)) {
            return self.queue_explanation(ExplainTask::EntryLoss(node, index, recovery_frame));
        }
        let entry_text = format_entry(index, entry);
        let wipe_kind = RecordKind::Disk(DiskState::Wiped);
        let end_pos = recording.trace_len(recovery_frame);
        let wipe_record = self
            .records(recording.trace_len(frame.saturating_sub(1)), end_pos)
            .find(|(_, record)| record.node == node && record.what == wipe_kind);
        let stored_before_crash = recording.stored_entry(node, index, frame.saturating_sub(1));
        if let Some((pos, _)) = wipe_record {
            self.report_disk_wipe(node, pos, end_pos, &entry_text);
        } else if recording.stored_entry(node, index, recovery_frame) == Some(entry) {
            if let Some(start_frame) =
                restart_frame.filter(|start_frame| recording.step_event(node, *start_frame).is_some())
            {
                let recovered_text = format_optional_entry(index, recording.entry(node, index, start_frame));
                self.blame_step(
                    node,
                    start_frame,
                    "figure 2",
                    (
                        LineTopic::StepStart,
                        format!("{node} restarts with {recovered_text}, although {entry_text} is on disk"),
                    ),
                );
            }
        } else if let Some(crash_pos) =
            self.last_record_pos(node, RecordKind::Crashed, 0, recording.trace_len(frame))
        {
            if stored_before_crash == Some(entry) {
                let text = format!(
                    "{node} crashes{}; {entry_text} was durable but is no longer on disk",
                    self.describe_lost_writes(crash_pos)
                );
                self.blame_record(crash_pos, "figure 2", (LineTopic::Crash, text));
            } else {
                self.add_crash_line(
                    Priority::LOST_ENTRY,
                    crash_pos,
                    Some(&format!("{entry_text}, which is not durable")),
                );
            }
        }
    }

    /// Blames a node that deleted a log entry without an AppendEntries or InstallSnapshot telling it
    /// to.
    fn blame_unrequested_truncation(&mut self, node: NodeId, index: Index, entry: Entry, frame: FrameIndex) {
        let state = self.recording.state(node, frame.saturating_sub(1));
        let role_clause = if state.role == Role::Leader { " while leader" } else { "" };
        // A follower may drop a conflicting entry in memory, and save that only with its next write.
        let may_be_late_write =
            self.recording.is_of_program && state.role == Role::Leader && entry.term < state.term;
        let remedy = if may_be_late_write {
            " (only its writes are visible, unless it reports its log in memory; if it had dropped that entry as a \
             follower, report `log`, in Go with `ShowLog`)"
        } else {
            ""
        };
        let text = (
            LineTopic::Log,
            format!(
                "{node} deletes {} from its own log{role_clause}{}{remedy}",
                format_entry(index, entry),
                self.describe_trigger(node, frame)
            ),
        );
        self.blame_step(node, frame, "§5.3", text);
    }
}

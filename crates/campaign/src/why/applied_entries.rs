//! Explains why a node applied an entry (§5.3, figure 2). The entry must be committed, and the node
//! must have applied every earlier entry since it last started.

use crate::recording::FrameIndex;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::facts::Fact::{After, Does};
use crate::why::facts::{Act, State, say};
use crate::why::format::{format_entry, format_entry_range, format_entry_with_command, join_list};
use crate::why::priority::Priority;
use crate::why::replication::append_entries::ReceivedAppend;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// Blames a node whose lastApplied at the end of the run includes entries that never reached its
    /// state machine.
    pub(super) fn check_skipped_applies_at_end(&mut self, node: NodeId, last_frame: FrameIndex) {
        let (state, trace_len) =
            (self.recording.state(node, last_frame), self.recording.trace().records().len());
        let (last_update_pos, applied_index) = self.last_state_machine_update(node, trace_len);
        let Some(step_pos) = self
            .find_step_skipping_entries(node, applied_index, (last_update_pos, trace_len))
            .filter(|_| state.up)
        else {
            return;
        };
        // Some systems advance lastApplied when they hand entries to the state machine, shortly before the
        // apply. Blame the node only if it then sat idle for longer than an election timeout.
        if self.inbox_idle_time(node, self.recording.frame_after(step_pos), last_frame)
            > self.recording.election_timeout_max
        {
            self.blame_skipped_apply(step_pos, applied_index);
        }
    }

    pub(super) fn explain_apply(&mut self, node: NodeId, index: Index, until_frame: FrameIndex) {
        let recording = self.recording;
        let is_apply = |record: &Record| {
            record.node == node && record.what == RecordKind::Applied && record.event().log_index() == index
        };
        let last_apply = self
            .records(0, recording.trace_len(until_frame).max(self.min_search_end_pos(until_frame)))
            .rfind(|(_, record)| is_apply(record));
        let Some((pos, record)) = last_apply else { return };
        let frame = recording.step_end(record.step, node);
        let entry_text = recording
            .entry(node, index, frame)
            .map_or(format!("entry {index}"), |entry| format_entry_with_command(index, entry));
        let start_step = self
            .last_record_pos(node, RecordKind::Started, 0, pos)
            .map_or(0, |start_pos| self.record_at(start_pos).step);
        let step_ended = recording.frames()[frame].ended == Some((record.step, node));
        // A node that persists its commit index may apply at startup what it had committed before.
        let step_pos = recording.trace().step_start(record.step).map_or(pos, |(pos, _)| pos);
        if let Some(out_of_order_pos) = self.find_out_of_order_apply(node, pos) {
            self.explain_out_of_order_apply(out_of_order_pos);
        } else if record.step == start_step && self.highest_commit_index(node, step_pos) < index {
            let text = (
                LineTopic::Apply,
                format!(
                    "{node} applies {entry_text} at startup, before it knows that the entry is committed"
                ),
            );
            self.blame_record(pos, "figure 2", text);
        } else if !step_ended && self.check_conflicting_apply(index, record) {
            self.add_line(
                Priority::ENTRY_APPLIED,
                pos,
                "§5.3",
                (LineTopic::Apply, format!("{node} applies {entry_text}")),
            );
        } else if step_ended
            && let state = recording.state(node, frame)
            && (state.last_index + 1..=state.commit_index).contains(&index)
        {
            let trigger = self.describe_trigger(node, frame);
            let text = format!(
                "{node} commits and applies index {index}{trigger}, although its log ends at index {}",
                state.last_index
            );
            self.blame_record(pos, "§5.3", (LineTopic::Apply, text));
        } else if step_ended
            && recording.state(node, frame).up
            && recording.state(node, frame).commit_index < index
        {
            let text = (
                LineTopic::Apply,
                say!(
                    "{node} applies {entry_text}, beyond its commitIndex {}",
                    After(State::CommitIndex(recording.state(node, frame).commit_index))
                )
                .stating(Does(Act::Applies(index))),
            );
            self.blame_record(pos, "figure 2", text);
        } else {
            self.add_line(
                Priority::ENTRY_APPLIED,
                pos,
                "§5.3",
                (LineTopic::Apply, format!("{node} applies {entry_text}")),
            );
        }
        self.queue_explanation(ExplainTask::Commit(node, index, frame));
    }

    /// Checks an apply in a step that was cut short by the end of the run, so that only the step's
    /// trace records are known. If the node mishandled the AppendEntries that triggered the step, and
    /// so applied an entry that may differ from the leader's, blames the step and returns true.
    fn check_conflicting_apply(&mut self, index: Index, apply_record: &Record) -> bool {
        let Some((event_pos, _)) = self.recording.trace().step_start(apply_record.step) else { return false };
        let Some(append) = self.append_received_at(event_pos) else { return false };
        if self.check_interrupted_append(&append) {
            return true;
        }
        let ReceivedAppend { node, leader, prev_index, last_index, send_frame, frame_before_arrival, .. } =
            append;
        let Some(local_entry) = self.recording.entry(node, index, frame_before_arrival) else {
            return false;
        };
        let leader_entry = self.recording.entry(leader, index, send_frame);
        let apply_event = apply_record.event();
        let applied_local_entry = local_entry
            .command
            .map_or(apply_event.request().is_none(), |command| apply_event.concerns_command(command));
        let is_known_to_match =
            index <= prev_index || index <= self.recording.state(node, frame_before_arrival).commit_index;
        if !applied_local_entry
            || is_known_to_match
            || leader_entry.is_some_and(|leader_entry| leader_entry.command == local_entry.command)
        {
            return false;
        }
        let (paper_section, text) = match leader_entry.filter(|_| index <= last_index) {
            Some(leader_entry) => {
                let text = (
                    LineTopic::Log,
                    format!(
                        "{node} accepts {} from {leader} but keeps its conflicting {}",
                        format_entry(index, leader_entry),
                        format_entry(index, local_entry)
                    ),
                );
                ("§5.3", text)
            }
            None => {
                let text = (
                    LineTopic::Commit,
                    format!(
                        "{node} commits its own {}{}, which only verifies the log up to index {last_index}",
                        format_entry(index, local_entry),
                        self.fields.format_trigger(self.record_at(event_pos))
                    ),
                );
                ("figure 2", text)
            }
        };
        self.blame_record(event_pos, paper_section, text);
        true
    }

    /// Finds the last apply, snapshot restore or startup of `node` before trace position `pos`. Returns
    /// that record's position and the resulting applied index.
    fn last_state_machine_update(&self, node: NodeId, pos: usize) -> (usize, Index) {
        let updates_state_machine =
            |kind| matches!(kind, RecordKind::Applied | RecordKind::Restored | RecordKind::Started);
        match self
            .records(0, pos)
            .rfind(|(_, record)| record.node == node && updates_state_machine(record.what))
        {
            Some((pos, record)) if record.what != RecordKind::Started => (pos, record.event().log_index()),
            start_record => (start_record.map_or(0, |(pos, _)| pos), 0),
        }
    }

    /// Returns the trace position of the first apply that skipped or repeated an index, between
    /// `node`'s last startup and position `pos`.
    fn find_out_of_order_apply(&self, node: NodeId, pos: usize) -> Option<usize> {
        let start_pos = self.last_record_pos(node, RecordKind::Started, 0, pos);
        // If the node started before the recording did, its first recorded apply has nothing to be compared with.
        let mut applied_index = start_pos.map(|_| 0);
        for (pos, record) in
            self.records(start_pos.unwrap_or(0), pos + 1).filter(|(_, record)| record.node == node)
        {
            if record.what == RecordKind::Applied
                && applied_index.is_some_and(|index| record.event().log_index() != index + 1)
            {
                return Some(pos);
            } else if matches!(record.what, RecordKind::Applied | RecordKind::Restored) {
                applied_index = Some(record.event().log_index());
            }
        }
        None
    }

    /// Explains why the apply at trace position `pos` skipped or repeated a log index.
    fn explain_out_of_order_apply(&mut self, pos: usize) {
        let Record { node, step, .. } = *self.record_at(pos);
        let index = self.record_at(pos).event().log_index();
        let (last_update_pos, applied_index) = self.last_state_machine_update(node, pos);
        if index <= applied_index {
            return self.explain_reapply(pos, last_update_pos, applied_index);
        }
        let skipped_entries_text = format_entry_range(applied_index + 1, index - 1);
        let text = (
            LineTopic::Apply,
            format!("{node} applies entry {index} to a state machine that lacks {skipped_entries_text}"),
        );
        if let TraceEvent::Started { snapshot_index: snapshot_index @ 1.., .. } =
            self.record_at(last_update_pos).event()
        {
            self.add_line(Priority::OUT_OF_ORDER_APPLY, pos, "", text);
            self.queue_explanation(ExplainTask::SnapshotWrite(
                node,
                snapshot_index.into(),
                self.recording.frame_before(last_update_pos),
            ));
            let text = format!(
                "{} but does not restore its snapshot at index {snapshot_index}",
                self.describe_startup(last_update_pos)
            );
            return self.blame_record(last_update_pos, "§7", (LineTopic::StepStart, text));
        }
        if self.record_at(last_update_pos).what != RecordKind::Applied {
            self.add_restart_line(node, pos);
        }
        match self
            .find_step_skipping_entries(node, applied_index, (last_update_pos, pos))
            .filter(|skip_pos| self.record_at(*skip_pos).step != step)
        {
            Some(skip_pos) => {
                self.add_line(Priority::OUT_OF_ORDER_APPLY, pos, "", text);
                self.blame_skipped_apply(skip_pos, applied_index);
            }
            None => self.blame_record(pos, "figure 2", text),
        }
    }

    /// Finds the step in which `node`'s lastApplied first exceeded `applied_index`. Returns the step's
    /// trace position, if the step lies within the given range of positions.
    fn find_step_skipping_entries(
        &self,
        node: NodeId,
        applied_index: Index,
        (start_pos, end_pos): (usize, usize),
    ) -> Option<usize> {
        let recording = self.recording;
        let step_end = recording.step_end(self.record_at(start_pos).step, node);
        let frame = recording
            .history(node)
            .first_frame_where(step_end, |state| state.up && state.last_applied > applied_index)?;
        recording.step_event(node, frame).map(|(pos, _)| pos).filter(|pos| *pos < end_pos)
    }

    /// Blames the step at trace position `pos` for advancing lastApplied beyond `applied_index` without
    /// applying the entries in between.
    fn blame_skipped_apply(&mut self, pos: usize, applied_index: Index) {
        let event = self.record_at(pos);
        let (node, frame) = (event.node, self.recording.step_end(event.step, event.node));
        let last_applied = self.recording.state(node, frame).last_applied;
        let skipped_entries_text = match self
            .recording
            .entry(node, last_applied, frame)
            .filter(|_| last_applied == applied_index + 1)
        {
            Some(entry) => format_entry_with_command(last_applied, entry),
            None => format_entry_range(applied_index + 1, last_applied),
        };
        let text = format!(
            "{node} advances lastApplied to {last_applied}{} without applying {skipped_entries_text}",
            self.fields.format_trigger(event)
        );
        self.blame_record(pos, "figure 2", (LineTopic::StepStart, text));
    }

    /// Explains why a node applied an entry (at trace position `pos`) that its state machine had
    /// already contained since position `last_update_pos`.
    fn explain_reapply(&mut self, pos: usize, last_update_pos: usize, applied_index: Index) {
        let (recording, record) = (self.recording, self.record_at(pos));
        let (node, index) = (record.node, record.event().log_index());
        let text = format!(
            "{node} applies entry {index} to a state machine that already has entries up to {applied_index}"
        );
        let step_end = recording.step_end(self.record_at(last_update_pos).step, node);
        let last_applied_regressed_at =
            recording.history(node).first_frame_where(step_end, |state| state.last_applied < applied_index);
        // If an earlier step left lastApplied below the index of the state machine, blame that step instead
        // of the repeated apply.
        match last_applied_regressed_at.filter(|frame| {
            recording.step_event(node, *frame).is_some_and(|(_, event)| event.step < record.step)
        }) {
            Some(frame) if recording.state(node, frame).last_applied + 1 == index => {
                self.add_line(Priority::OUT_OF_ORDER_APPLY, pos, "", (LineTopic::Apply, text));
                let text = format!(
                    "{node} has lastApplied {}{}, although its state machine is at index {applied_index}",
                    index - 1,
                    self.describe_trigger(node, frame)
                );
                self.blame_step(node, frame, "figure 2", text);
            }
            _ => self.blame_record(pos, "figure 2", (LineTopic::Apply, text)),
        }
    }

    /// Returns a lower bound for the end position of a trace search that covers the run up to
    /// `until_frame`. That is `usize::MAX` if `until_frame` is the end of the run, because an
    /// unfinished final step writes trace records after the last recorded state. Otherwise it is 0.
    pub(super) fn min_search_end_pos(&self, until_frame: FrameIndex) -> usize {
        let last_frame = self.recording.frames().len().saturating_sub(1);
        if until_frame >= last_frame { usize::MAX } else { 0 }
    }

    /// Lists the entry that each node holds at `index`. The explanation falls back on this list when no
    /// cause was found.
    pub(super) fn describe_entries_at(&self, index: Index, frame: FrameIndex) -> String {
        let describe_node_entry = |node: NodeId| {
            let entry = self.recording.entry(node, index, frame);
            entry.map(|entry| format!("{} on {node}", format_entry_with_command(index, entry)))
        };
        join_list(self.node_ids().filter_map(describe_node_entry))
    }
}

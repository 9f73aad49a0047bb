//! Explains why a node applied an entry (§5.3, figure 2). The entry must be committed, and the node
//! must have applied every earlier entry since it last started.

use crate::recording::Moment;
use crate::recording::node_history::NodeState;
use crate::why::append_entries::ReceivedAppend;
use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::format::{format_entry, format_full_entry, format_range, format_trigger, join_list};
use crate::why::priority::Priority;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{DiskState, Record, RecordKind};

impl Explainer<'_> {
    /// A node must apply the entries that it knows to be committed (figure 2). Blames a node that has
    /// not done so for longer than an election timeout, although no fault blocks it.
    pub(super) fn check_apply_stall(&mut self, node: NodeId, last_moment: Moment) {
        let recording = self.recording;
        let last_applied = recording.state(node, last_moment).last_applied;
        let is_behind = |state: &NodeState| {
            state.up && state.last_applied == last_applied && state.commit_index > last_applied
        };
        let Some(since) = recording.history(node).true_since(last_moment, is_behind) else { return };
        let is_blocked = recording
            .final_faults(node)
            .is_some_and(|faults| faults.paused || faults.disk == DiskState::Stalled);
        // A node may wait until the entry is durable, and until it has handled the events in its queue.
        let Some(disk_write) = recording.history(node).disk.last_change(last_applied + 1, last_moment) else {
            return;
        };
        let is_ready = !is_blocked && recording.stored_entry(node, last_applied + 1, last_moment).is_some();
        if is_ready
            && self.idle_time(node, since.max(disk_write.moment), last_moment)
                > recording.election_timeout_max
        {
            let text = format!(
                "{node} advances commitIndex to {} but never applies entry {}",
                recording.state(node, since).commit_index,
                last_applied + 1
            );
            self.blame_step(node, since, "figure 2", text);
        }
    }

    /// Reports a node that counts entries as applied at the end of the run, although it never applied them.
    pub(super) fn check_skipped_tail(&mut self, node: NodeId, last_moment: Moment) {
        let (state, end) = (self.recording.state(node, last_moment), self.recording.trace().records().len());
        let (since, applied_index) = self.state_machine_before(node, end);
        let Some(step_pos) = self.find_skipping_step(node, applied_index, (since, end)).filter(|_| state.up)
        else {
            return;
        };
        // A system may report lastApplied when it hands entries to its state machine, shortly before they are applied.
        if self.idle_time(node, self.recording.moment_after(step_pos), last_moment)
            > self.recording.election_timeout_max
        {
            self.blame_skip(step_pos, applied_index);
        }
    }

    pub(super) fn explain_applied(&mut self, node: NodeId, index: Index, until: Moment) {
        let recording = self.recording;
        let is_apply = |record: &Record| {
            record.node == node && record.what == RecordKind::Applied && record.event().log_index() == index
        };
        let apply = self
            .records(0, recording.trace_len(until).max(self.trace_limit(until)))
            .rfind(|(_, record)| is_apply(record));
        let Some((pos, record)) = apply else { return };
        let moment = recording.step_end(record.step, node);
        let entry_text = recording
            .entry(node, index, moment)
            .map_or(format!("entry {index}"), |entry| format_full_entry(index, entry));
        let start_step =
            self.last_record(node, RecordKind::Started, 0, pos).map_or(0, |start| self.record(start).step);
        let step_ended = recording.moments()[moment].ended == Some((record.step, node));
        if let Some(out_of_order_pos) = self.find_out_of_order_apply(node, pos) {
            self.explain_out_of_order_apply(out_of_order_pos);
        } else if record.step == start_step {
            let text = (
                Topic::Apply,
                format!(
                    "{node} applies {entry_text} at startup, before it knows that the entry is committed"
                ),
            );
            self.blame_at(pos, "figure 2", text);
        } else if !step_ended && self.check_conflicting_apply(index, record) {
            self.add_line(
                Priority::APPLY,
                pos,
                "§5.3",
                (Topic::Apply, format!("{node} applies {entry_text}")),
            );
        } else if step_ended
            && recording.state(node, moment).up
            && recording.state(node, moment).commit_index < index
        {
            let text = (
                Topic::Apply,
                format!(
                    "{node} applies {entry_text}, beyond its commitIndex {}",
                    recording.state(node, moment).commit_index
                ),
            );
            self.blame_at(pos, "figure 2", text);
        } else {
            self.add_line(
                Priority::APPLY,
                pos,
                "§5.3",
                (Topic::Apply, format!("{node} applies {entry_text}")),
            );
        }
        self.enqueue(Claim::Committed(node, index, moment));
    }

    /// Checks an incomplete step that ended the run, of which only the effects are known. Returns true
    /// if the node applied a different command than the sending leader has at this index.
    fn check_conflicting_apply(&mut self, index: Index, applied: &Record) -> bool {
        let Some((event_pos, _)) = self.recording.trace().step_start(applied.step) else { return false };
        let Some(received) = self.append_at(event_pos) else { return false };
        if self.check_unfinished_append(&received) {
            return true;
        }
        let ReceivedAppend { node, leader, prev_index, last_index, sent_at, before, .. } = received;
        let Some(local_entry) = self.recording.entry(node, index, before) else { return false };
        let leader_entry = self.recording.entry(leader, index, sent_at);
        let applied = applied.event();
        let is_local =
            local_entry.command.map_or(applied.request().is_none(), |command| applied.is_about(command));
        let is_verified = index <= prev_index || index <= self.recording.state(node, before).commit_index;
        if !is_local
            || is_verified
            || leader_entry.is_some_and(|leader_entry| leader_entry.command == local_entry.command)
        {
            return false;
        }
        let (section, text) = match leader_entry.filter(|_| index <= last_index) {
            Some(leader_entry) => {
                let text = (
                    Topic::Log,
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
                    Topic::Commit,
                    format!(
                        "{node} commits its own {}{}, which only verifies the log up to index {last_index}",
                        format_entry(index, local_entry),
                        format_trigger(self.record(event_pos))
                    ),
                );
                ("figure 2", text)
            }
        };
        self.blame_at(event_pos, section, text);
        true
    }

    /// The position of the last record before `pos` that changed a node's state machine, and the
    /// applied index after it.
    fn state_machine_before(&self, node: NodeId, pos: usize) -> (usize, Index) {
        let sets_state =
            |kind| matches!(kind, RecordKind::Applied | RecordKind::Restored | RecordKind::Started);
        match self.records(0, pos).rfind(|(_, record)| record.node == node && sets_state(record.what)) {
            Some((pos, record)) if record.what != RecordKind::Started => (pos, record.event().log_index()),
            start => (start.map_or(0, |(pos, _)| pos), 0),
        }
    }

    /// The position of the first non-consecutive apply since the node last started, up to `pos`.
    fn find_out_of_order_apply(&self, node: NodeId, pos: usize) -> Option<usize> {
        let start = self.last_record(node, RecordKind::Started, 0, pos).unwrap_or(0);
        let mut applied_index = 0;
        for (pos, record) in self.records(start, pos + 1).filter(|(_, record)| record.node == node) {
            if record.what == RecordKind::Applied && record.event().log_index() != applied_index + 1 {
                return Some(pos);
            } else if matches!(record.what, RecordKind::Applied | RecordKind::Restored) {
                applied_index = record.event().log_index();
            }
        }
        None
    }

    /// Explains why the entry applied at this trace position is not the next one in order.
    fn explain_out_of_order_apply(&mut self, pos: usize) {
        let Record { node, step, .. } = *self.record(pos);
        let index = self.record(pos).event().log_index();
        let (since, applied_index) = self.state_machine_before(node, pos);
        if index <= applied_index {
            return self.explain_reapply(pos, since, applied_index);
        }
        let skipped = format_range(applied_index + 1, index - 1);
        let text =
            (Topic::Apply, format!("{node} applies entry {index} to a state machine that lacks {skipped}"));
        if let TraceEvent::Started { snapshot_index: snapshot @ 1.., .. } = self.record(since).event() {
            self.add_line(Priority::IRREGULAR_APPLY, pos, "", text);
            self.enqueue(Claim::Wrote(node, snapshot.into(), self.recording.moment_before(since)));
            let text = format!(
                "{} but does not restore its snapshot at index {snapshot}",
                self.describe_start(since)
            );
            return self.blame_at(since, "§7", (Topic::Start, text));
        }
        if self.record(since).what != RecordKind::Applied {
            self.add_restart(node, pos);
        }
        match self
            .find_skipping_step(node, applied_index, (since, pos))
            .filter(|skip_pos| self.record(*skip_pos).step != step)
        {
            Some(skip_pos) => {
                self.add_line(Priority::IRREGULAR_APPLY, pos, "", text);
                self.blame_skip(skip_pos, applied_index);
            }
            None => self.blame_at(pos, "figure 2", text),
        }
    }

    /// The start of the step, between two positions, after which a node's lastApplied first exceeded `applied_index`.
    fn find_skipping_step(
        &self,
        node: NodeId,
        applied_index: Index,
        (since, until): (usize, usize),
    ) -> Option<usize> {
        let recording = self.recording;
        let step_end = recording.step_end(self.record(since).step, node);
        let moment = recording
            .history(node)
            .first_where(step_end, |state| state.up && state.last_applied > applied_index)?;
        recording.step_event(node, moment).map(|(pos, _)| pos).filter(|pos| *pos < until)
    }

    /// Blames the step that begins at this position for moving lastApplied past entries after `applied_index`.
    fn blame_skip(&mut self, pos: usize, applied_index: Index) {
        let event = self.record(pos);
        let (node, moment) = (event.node, self.recording.step_end(event.step, event.node));
        let reported_index = self.recording.state(node, moment).last_applied;
        let skipped = match self
            .recording
            .entry(node, reported_index, moment)
            .filter(|_| reported_index == applied_index + 1)
        {
            Some(entry) => format_full_entry(reported_index, entry),
            None => format_range(applied_index + 1, reported_index),
        };
        let text = format!(
            "{node} advances lastApplied to {reported_index}{} without applying {skipped}",
            format_trigger(event)
        );
        self.blame_at(pos, "figure 2", (Topic::Start, text));
    }

    /// Explains an apply at `pos` to a state machine that had already reached that index at `since`.
    fn explain_reapply(&mut self, pos: usize, since: usize, applied_index: Index) {
        let (recording, record) = (self.recording, self.record(pos));
        let (node, index) = (record.node, record.event().log_index());
        let text = format!(
            "{node} applies entry {index} to a state machine that already has entries up to {applied_index}"
        );
        let step_end = recording.step_end(self.record(since).step, node);
        let lag_moment =
            recording.history(node).first_where(step_end, |state| state.last_applied < applied_index);
        // The bug is where lastApplied fell behind the state machine, if an earlier step shows that.
        match lag_moment.filter(|moment| {
            recording.step_event(node, *moment).is_some_and(|(_, event)| event.step < record.step)
        }) {
            Some(moment) if recording.state(node, moment).last_applied + 1 == index => {
                self.add_line(Priority::IRREGULAR_APPLY, pos, "", (Topic::Apply, text));
                let text = format!(
                    "{node} has lastApplied {}{}, although its state machine is at index {applied_index}",
                    index - 1,
                    self.describe_trigger(node, moment)
                );
                self.blame_step(node, moment, "figure 2", text);
            }
            _ => self.blame_at(pos, "figure 2", (Topic::Apply, text)),
        }
    }

    /// A step that ended the run may be incomplete, so at the last moment the whole trace must be
    /// searched. Returns `usize::MAX` then, and 0 otherwise.
    pub(super) fn trace_limit(&self, until: Moment) -> usize {
        let last_moment = self.recording.moments().len().saturating_sub(1);
        if until >= last_moment { usize::MAX } else { 0 }
    }

    /// The entries of all nodes at an index, as text. Used when nothing else is known.
    pub(super) fn describe_entries_at(&self, index: Index, moment: Moment) -> String {
        let describe = |node: NodeId| {
            let entry = self.recording.entry(node, index, moment);
            entry.map(|entry| format!("{} on {node}", format_full_entry(index, entry)))
        };
        join_list(self.node_ids().filter_map(describe))
    }
}

//! Explains how an entry got into a node's log (§5.3): the node received the entry from the leader,
//! appended the entry as leader, or recovered the entry from disk at startup.

use crate::recording::FrameIndex;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::format::{format_entry, format_entry_with_command};
use crate::why::priority::Priority;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{At, Entry, Index, NodeId, Term};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::RecordKind;

/// The number of trace records before a crash that are searched for a torn write caused by the
/// crash.
const TORN_WRITE_LOOKBACK_RECORDS: usize = 4;

impl Explainer<'_> {
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these events bring entries from elsewhere")]
    pub(in crate::why) fn explain_entry_origin(
        &mut self,
        node: NodeId,
        index: Index,
        until_frame: FrameIndex,
    ) {
        let recording = self.recording;
        let Some(entry) = recording.entry(node, index, until_frame) else { return };
        let Some(log_change) = recording.history(node).memory.last_change(index, until_frame) else {
            return;
        };
        let frame = log_change.frame;
        let Some((pos, event)) = recording.step_event(node, frame) else { return };
        match event.what {
            RecordKind::Started => self.explain_recovered_entry(node, index, entry, frame, pos),
            RecordKind::Received(Kind::AppendEntries) => {
                self.explain_replicated_entry(node, index, entry, frame, pos)
            }
            RecordKind::Received(Kind::InstallSnapshot) => {
                self.explain_snapshot_install(node, index, entry, frame, pos)
            }
            _ => self.explain_local_append(node, index, entry, frame),
        }
        // Also check the AppendEntries that the node handled after it got the entry: the node should have
        // replaced the entry if a leader sent a conflicting one.
        self.check_appends_between(node, index, (frame + 1, until_frame));
    }

    /// Explains an entry that the node appended itself.
    fn explain_local_append(&mut self, node: NodeId, index: Index, entry: Entry, frame: FrameIndex) {
        let state = self.recording.state(node, frame);
        if state.role != Role::Leader {
            if let Some((pos, event)) = self.recording.step_event(node, frame)
                && event.what == RecordKind::Requested
                && entry.command.is_some_and(|command| event.event().concerns_command(command))
                && self.recording.state(node, self.recording.frame_before(pos)).role != Role::Leader
            {
                let entry = format_entry_with_command(index, entry);
                let text = format!("{node} appends a client's command as {entry}, although it does not lead");
                return self.blame_record(pos, "§5.3", (LineTopic::Log, text));
            }
            let text = (
                LineTopic::Log,
                format!(
                    "{node} adds {} to its log{}",
                    format_entry_with_command(index, entry),
                    self.describe_trigger(node, frame)
                ),
            );
            return self.add_step_line(Priority::NON_LEADER_LOCAL_APPEND, node, frame, "", text);
        }
        let text =
            (LineTopic::Log, format!("{node} appends {} as leader", format_entry_with_command(index, entry)));
        // Omit the no-op that a leader appends on being elected, because the explanation already shows the
        // election.
        if entry.command.is_some() || self.recording.state(node, frame.saturating_sub(1)).role == Role::Leader
        {
            self.add_step_line(Priority::LEADER_APPEND, node, frame, "§5.3", text);
        }
        self.queue_explanation(ExplainTask::Election(node, state.term));
    }

    /// Explains an entry that the node recovered from its disk.
    fn explain_recovered_entry(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        frame: FrameIndex,
        pos: usize,
    ) {
        let recording = self.recording;
        let snapshot_index = recording.state(node, frame).covered;
        let text = match index <= snapshot_index {
            true => format!("{} with a snapshot at index {snapshot_index}", self.describe_startup(pos)),
            false => {
                format!("{} with {}", self.describe_startup(pos), format_entry_with_command(index, entry))
            }
        };
        let mut records_before_restart = self
            .records(0, pos)
            .rev()
            .take_while(|(_, record)| !(record.node == node && record.what == RecordKind::Started));
        let crash_record = records_before_restart
            .find(|(_, record)| record.node == node && record.what == RecordKind::Crashed);
        let records_around_crash = self.records(
            crash_record.map_or(pos, |(crash_pos, _)| crash_pos.saturating_sub(TORN_WRITE_LOOKBACK_RECORDS)),
            pos,
        );
        let has_torn_write = records_around_crash
            .into_iter()
            .any(|(_, record)| record.node == node && matches!(record.event(), TraceEvent::Torn { .. }));
        if recording.stored_entry(node, index, frame) != Some(entry) {
            let reason =
                if has_torn_write { "recovered from the torn record" } else { "which is not on its disk" };
            let text = (LineTopic::StepStart, format!("{text}, {reason}"));
            return self.blame_step(node, frame, "figure 2", text);
        }
        let Some((crash_pos, _)) = crash_record else {
            return self.add_step_line(
                Priority::RECOVERED_ENTRY,
                node,
                frame,
                "",
                (LineTopic::StepStart, text),
            );
        };
        let frame_before_crash = recording.frame_before(crash_pos);
        let text = text + &self.describe_preceding_entry(node, index, (crash_pos, frame));
        if index <= snapshot_index {
            self.add_step_line(Priority::RECOVERED_ENTRY, node, frame, "§7", (LineTopic::StepStart, text));
            self.queue_explanation(ExplainTask::SnapshotWrite(node, snapshot_index, frame_before_crash));
        } else {
            self.blame_unpersisted_truncation(node, index, entry, frame_before_crash);
            self.add_step_line(Priority::RECOVERED_ENTRY, node, frame, "", (LineTopic::StepStart, text));
        }
        let write_frame = self.last_entry_write_frame(node, index, entry, frame_before_crash);
        // The log never had the entry between two steps, so the step that the crash interrupted wrote it.
        if write_frame.is_none() {
            self.check_unfinished_append(self.record_at(crash_pos).step);
        }
        let in_log_at_crash = recording.entry(node, index, frame_before_crash) == Some(entry);
        let last_in_log_frame = if in_log_at_crash { Some(frame_before_crash) } else { write_frame };
        last_in_log_frame
            .into_iter()
            .for_each(|frame| self.queue_explanation(ExplainTask::EntryOrigin(node, index, frame)));
    }

    /// Explains an entry that is only on the node's disk when the run ends, after the node's step `at`.
    pub(in crate::why) fn explain_entry_left_on_disk(&mut self, at: At, index: Index, entry: Entry) {
        let node = at.node;
        let frame = self.recording.frames().len().saturating_sub(1);
        self.blame_unpersisted_truncation(node, index, entry, frame);
        let text = format!(
            "{node}'s disk has {}, which is not in its log; a restart would load it",
            format_entry_with_command(index, entry)
        );
        let last_step = self.recording.step_end(at.step, node);
        self.add_step_line(
            Priority::VIOLATION_SYMPTOM,
            node,
            last_step,
            "§5.3",
            (LineTopic::FinalState, text),
        );
    }

    fn blame_unpersisted_truncation(&mut self, node: NodeId, index: Index, entry: Entry, until: FrameIndex) {
        if let Some(frame) = self.find_unpersisted_truncation(node, index, entry, until) {
            let text =
                format!("{node} truncates {} in memory but leaves it on disk", format_entry(index, entry));
            self.blame_step(node, frame, "§5.3", (LineTopic::Log, text));
        }
    }

    /// Adds detail for a Log Matching violation. Returns a clause that names the entry just before the
    /// recovered entry at `index`, and adds an explanation line for the log write that the crash
    /// interrupted. Returns an empty string for other violations.
    fn describe_preceding_entry(
        &mut self,
        node: NodeId,
        index: Index,
        (crash_pos, frame): (usize, FrameIndex),
    ) -> String {
        let recording = self.recording;
        let is_log_mismatch = self
            .verdict
            .violations()
            .next()
            .is_some_and(|first_violation| first_violation.property == Property::LogMatching);
        if !is_log_mismatch || index <= recording.state(node, frame).covered.max(1) {
            return String::new();
        }
        self.show_interrupted_step(crash_pos);
        recording.entry(node, index - 1, frame).map_or_else(String::new, |previous_entry| {
            format!(" right after {}", format_entry(index - 1, previous_entry))
        })
    }

    /// Returns the frame at which `node` truncated `entry` from its in-memory log and sent a
    /// successful reply, while the entry remained on disk. The node may have received other entries for
    /// `index` between that frame and the crash.
    fn find_unpersisted_truncation(
        &self,
        node: NodeId,
        index: Index,
        entry: Entry,
        frame_before_crash: FrameIndex,
    ) -> Option<FrameIndex> {
        let recording = self.recording;
        let memory_log = &recording.history(node).memory;
        if memory_log.entry(index, frame_before_crash) == Some(entry)
            || !recording.state(node, frame_before_crash).up
        {
            return None;
        }
        let write_frame = self.last_entry_write_frame(node, index, entry, frame_before_crash)?;
        let frame =
            memory_log.lost_at(index, entry, write_frame).filter(|frame| recording.state(node, *frame).up)?;
        let (step, _) = recording.frames()[frame].ended?;
        let sent_success_reply =
            recording.trace().step_records(step).any(|(_, record)| record.granted() == Some(true));
        (sent_success_reply && recording.stored_entry(node, index, frame) == Some(entry)).then_some(frame)
    }

    /// Returns the last frame, up to `until_frame`, at which `node` wrote `entry` at `index` of its
    /// in-memory log.
    fn last_entry_write_frame(
        &self,
        node: NodeId,
        index: Index,
        entry: Entry,
        until_frame: FrameIndex,
    ) -> Option<FrameIndex> {
        let log_changes = &self.recording.history(node).memory.changes;
        let entry_writes = log_changes
            .iter()
            .rev()
            .filter(|log_change| log_change.frame <= until_frame && log_change.from <= index);
        let mut entry_writes = entry_writes
            .filter(|log_change| log_change.entries.get((index - log_change.from) as usize) == Some(&entry));
        entry_writes.next().map(|log_change| log_change.frame)
    }

    /// Explains an entry that the node received from the leader.
    fn explain_replicated_entry(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        frame: FrameIndex,
        pos: usize,
    ) {
        let Some((leader, send_frame)) = self.sender_and_send_frame(pos) else { return };
        let term = Term::from(self.record_at(pos).term);
        let append = self.append_received_at(pos);
        if let Some(append) = &append {
            self.check_append_rules(append);
        }
        let previous_frame = frame.saturating_sub(1);
        let old_entry = self.recording.entry(node, index, previous_frame);
        if append.map_or(old_entry == Some(entry), |append| index > append.last_index) {
            return if old_entry == Some(entry) {
                self.queue_explanation(ExplainTask::EntryOrigin(node, index, previous_frame))
            };
        }
        match old_entry.filter(|old_entry| *old_entry != entry) {
            Some(old_entry) => {
                let text = (
                    LineTopic::Log,
                    format!(
                        "{node} replaces {} with {leader}'s entry from term {}",
                        format_entry(index, old_entry),
                        entry.term
                    ),
                );
                self.add_step_line(Priority::REPLACED_ENTRY, node, frame, "§5.3", text);
            }
            None => self.add_step_line(
                Priority::FOLLOWER_APPEND,
                node,
                frame,
                "§5.3",
                (
                    LineTopic::Log,
                    format!("{node} appends {} from {leader}", format_entry_with_command(index, entry)),
                ),
            ),
        }
        self.queue_explanation(ExplainTask::Election(leader, term));
        self.queue_explanation(ExplainTask::EntryOrigin(leader, index, send_frame));
    }
}

//! Explains how an entry got into a node's log (§5.3): the node received the entry from the leader,
//! appended the entry as leader, or recovered the entry from disk at startup.

use crate::recording::Moment;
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
        until_time_point: Moment,
    ) {
        let recording = self.recording;
        let Some(entry) = recording.entry(node, index, until_time_point) else { return };
        let Some(log_change) = recording.history(node).memory.last_change(index, until_time_point) else {
            return;
        };
        let time_point = log_change.moment;
        let Some((pos, event)) = recording.step_event(node, time_point) else { return };
        match event.what {
            RecordKind::Started => self.explain_recovered_entry(node, index, entry, time_point, pos),
            RecordKind::Received(Kind::AppendEntries) => {
                self.explain_replicated_entry(node, index, entry, time_point, pos)
            }
            RecordKind::Received(Kind::InstallSnapshot) => {
                self.explain_snapshot_install(node, index, entry, time_point, pos)
            }
            _ => self.explain_local_append(node, index, entry, time_point),
        }
        // Also check the AppendEntries that the node handled after it got the entry: the node should have
        // replaced the entry if a leader sent a conflicting one.
        self.check_appends_between(node, index, (time_point + 1, until_time_point));
    }

    /// Explains an entry that the node appended itself.
    fn explain_local_append(&mut self, node: NodeId, index: Index, entry: Entry, time_point: Moment) {
        let state = self.recording.state(node, time_point);
        if state.role != Role::Leader {
            if let Some((pos, event)) = self.recording.step_event(node, time_point)
                && event.what == RecordKind::Requested
                && entry.command.is_some_and(|command| event.event().concerns_command(command))
                && self.recording.state(node, self.recording.moment_before(pos)).role != Role::Leader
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
                    self.describe_trigger(node, time_point)
                ),
            );
            return self.add_step_line(Priority::NON_LEADER_LOCAL_APPEND, node, time_point, "", text);
        }
        let text =
            (LineTopic::Log, format!("{node} appends {} as leader", format_entry_with_command(index, entry)));
        // Omit the no-op that a leader appends on being elected, because the explanation already shows the
        // election.
        if entry.command.is_some()
            || self.recording.state(node, time_point.saturating_sub(1)).role == Role::Leader
        {
            self.add_step_line(Priority::LEADER_APPEND, node, time_point, "§5.3", text);
        }
        self.queue_explanation(ExplainTask::Election(node, state.term));
    }

    /// Explains an entry that the node recovered from its disk.
    fn explain_recovered_entry(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        time_point: Moment,
        pos: usize,
    ) {
        let recording = self.recording;
        let snapshot_index = recording.state(node, time_point).covered;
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
        if recording.stored_entry(node, index, time_point) != Some(entry) {
            let reason =
                if has_torn_write { "recovered from the torn record" } else { "which is not on its disk" };
            let text = (LineTopic::StepStart, format!("{text}, {reason}"));
            return self.blame_step(node, time_point, "figure 2", text);
        }
        let Some((crash_pos, _)) = crash_record else {
            return self.add_step_line(
                Priority::RECOVERED_ENTRY,
                node,
                time_point,
                "",
                (LineTopic::StepStart, text),
            );
        };
        let time_point_before_crash = recording.moment_before(crash_pos);
        let text = text + &self.describe_preceding_entry(node, index, (crash_pos, time_point));
        if index <= snapshot_index {
            self.add_step_line(
                Priority::RECOVERED_ENTRY,
                node,
                time_point,
                "§7",
                (LineTopic::StepStart, text),
            );
            self.queue_explanation(ExplainTask::SnapshotWrite(node, snapshot_index, time_point_before_crash));
        } else {
            self.blame_unpersisted_truncation(node, index, entry, time_point_before_crash);
            self.add_step_line(Priority::RECOVERED_ENTRY, node, time_point, "", (LineTopic::StepStart, text));
        }
        let write_time_point = self.last_entry_write_time_point(node, index, entry, time_point_before_crash);
        // The log never had the entry between two steps, so the step that the crash interrupted wrote it.
        if write_time_point.is_none() {
            self.check_unfinished_append(self.record_at(crash_pos).step);
        }
        let in_log_at_crash = recording.entry(node, index, time_point_before_crash) == Some(entry);
        let last_in_log_time_point =
            if in_log_at_crash { Some(time_point_before_crash) } else { write_time_point };
        last_in_log_time_point
            .into_iter()
            .for_each(|time_point| self.queue_explanation(ExplainTask::EntryOrigin(node, index, time_point)));
    }

    /// Explains an entry that is only on the node's disk when the run ends, after the node's step `at`.
    pub(in crate::why) fn explain_entry_left_on_disk(&mut self, at: At, index: Index, entry: Entry) {
        let node = at.node;
        let time_point = self.recording.moments().len().saturating_sub(1);
        self.blame_unpersisted_truncation(node, index, entry, time_point);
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

    fn blame_unpersisted_truncation(&mut self, node: NodeId, index: Index, entry: Entry, until: Moment) {
        if let Some(time_point) = self.find_unpersisted_truncation(node, index, entry, until) {
            let text =
                format!("{node} truncates {} in memory but leaves it on disk", format_entry(index, entry));
            self.blame_step(node, time_point, "§5.3", (LineTopic::Log, text));
        }
    }

    /// Adds detail for a Log Matching violation. Returns a clause that names the entry just before the
    /// recovered entry at `index`, and adds an explanation line for the log write that the crash
    /// interrupted. Returns an empty string for other violations.
    fn describe_preceding_entry(
        &mut self,
        node: NodeId,
        index: Index,
        (crash_pos, time_point): (usize, Moment),
    ) -> String {
        let recording = self.recording;
        let is_log_mismatch = self
            .verdict
            .violations()
            .next()
            .is_some_and(|first_violation| first_violation.property == Property::LogMatching);
        if !is_log_mismatch || index <= recording.state(node, time_point).covered.max(1) {
            return String::new();
        }
        self.show_interrupted_step(crash_pos);
        recording.entry(node, index - 1, time_point).map_or_else(String::new, |previous_entry| {
            format!(" right after {}", format_entry(index - 1, previous_entry))
        })
    }

    /// Returns the time point at which `node` truncated `entry` from its in-memory log and sent a
    /// successful reply, while the entry remained on disk. The node may have received other entries for
    /// `index` between that time point and the crash.
    fn find_unpersisted_truncation(
        &self,
        node: NodeId,
        index: Index,
        entry: Entry,
        time_point_before_crash: Moment,
    ) -> Option<Moment> {
        let recording = self.recording;
        let memory_log = &recording.history(node).memory;
        if memory_log.entry(index, time_point_before_crash) == Some(entry)
            || !recording.state(node, time_point_before_crash).up
        {
            return None;
        }
        let write_time_point =
            self.last_entry_write_time_point(node, index, entry, time_point_before_crash)?;
        let time_point = memory_log
            .lost_at(index, entry, write_time_point)
            .filter(|time_point| recording.state(node, *time_point).up)?;
        let (step, _) = recording.moments()[time_point].ended?;
        let sent_success_reply =
            recording.trace().step_records(step).any(|(_, record)| record.granted() == Some(true));
        (sent_success_reply && recording.stored_entry(node, index, time_point) == Some(entry))
            .then_some(time_point)
    }

    /// Returns the last time point, up to `until_time_point`, at which `node` wrote `entry` at `index` of its
    /// in-memory log.
    fn last_entry_write_time_point(
        &self,
        node: NodeId,
        index: Index,
        entry: Entry,
        until_time_point: Moment,
    ) -> Option<Moment> {
        let log_changes = &self.recording.history(node).memory.changes;
        let entry_writes = log_changes
            .iter()
            .rev()
            .filter(|log_change| log_change.moment <= until_time_point && log_change.from <= index);
        let mut entry_writes = entry_writes
            .filter(|log_change| log_change.entries.get((index - log_change.from) as usize) == Some(&entry));
        entry_writes.next().map(|log_change| log_change.moment)
    }

    /// Explains an entry that the node received from the leader.
    fn explain_replicated_entry(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        time_point: Moment,
        pos: usize,
    ) {
        let Some((leader, send_time_point)) = self.sender_and_send_time_point(pos) else { return };
        let term = Term::from(self.record_at(pos).term);
        let append = self.append_received_at(pos);
        if let Some(append) = &append {
            self.check_append_rules(append);
        }
        let previous_time_point = time_point.saturating_sub(1);
        let old_entry = self.recording.entry(node, index, previous_time_point);
        if append.map_or(old_entry == Some(entry), |append| index > append.last_index) {
            return if old_entry == Some(entry) {
                self.queue_explanation(ExplainTask::EntryOrigin(node, index, previous_time_point))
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
                self.add_step_line(Priority::REPLACED_ENTRY, node, time_point, "§5.3", text);
            }
            None => self.add_step_line(
                Priority::FOLLOWER_APPEND,
                node,
                time_point,
                "§5.3",
                (
                    LineTopic::Log,
                    format!("{node} appends {} from {leader}", format_entry_with_command(index, entry)),
                ),
            ),
        }
        self.queue_explanation(ExplainTask::Election(leader, term));
        self.queue_explanation(ExplainTask::EntryOrigin(leader, index, send_time_point));
    }
}

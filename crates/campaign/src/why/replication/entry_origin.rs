//! Explains how an entry got into a node's log (§5.3): the node received the entry from the leader,
//! appended the entry as leader, or recovered the entry from disk at startup.

use crate::recording::Moment;
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::format::{format_entry, format_entry_with_command, format_trigger};
use crate::why::priority::Priority;
use crate::why::replication::append_entries::ReceivedAppend;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::RecordKind;

/// The number of trace records before a crash that are searched for a torn write caused by the
/// crash.
const TORN_WRITE_LOOKBACK_RECORDS: usize = 4;

impl Explainer<'_> {
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these events bring entries from elsewhere")]
    pub(in crate::why) fn explain_entry_origin(&mut self, node: NodeId, index: Index, until_moment: Moment) {
        let recording = self.recording;
        let Some(entry) = recording.entry(node, index, until_moment) else { return };
        let Some(log_change) = recording.history(node).memory.last_change(index, until_moment) else {
            return;
        };
        let moment = log_change.moment;
        let Some((pos, event)) = recording.step_event(node, moment) else { return };
        match event.what {
            RecordKind::Started => self.explain_recovered_entry(node, index, entry, moment, pos),
            RecordKind::Received(Kind::AppendEntries) => {
                self.explain_replicated_entry(node, index, entry, moment, pos)
            }
            RecordKind::Received(Kind::InstallSnapshot) => {
                self.explain_snapshot_install(node, index, entry, moment, pos)
            }
            _ => self.explain_local_append(node, index, entry, moment),
        }
        // Also check the AppendEntries that the node handled after it got the entry: the node should have
        // replaced the entry if a leader sent a conflicting one.
        self.check_appends_between(node, index, (moment + 1, until_moment));
    }

    /// Explains an entry that the node appended itself.
    fn explain_local_append(&mut self, node: NodeId, index: Index, entry: Entry, moment: Moment) {
        let state = self.recording.state(node, moment);
        if state.role != Role::Leader {
            let text = (
                LineTopic::Log,
                format!(
                    "{node} adds {} to its log{}",
                    format_entry_with_command(index, entry),
                    self.describe_trigger(node, moment)
                ),
            );
            return self.add_step_line(Priority::NON_LEADER_LOCAL_APPEND, node, moment, "", text);
        }
        let text =
            (LineTopic::Log, format!("{node} appends {} as leader", format_entry_with_command(index, entry)));
        // Omit the no-op that a leader appends on being elected, because the explanation already shows the
        // election.
        if entry.command.is_some()
            || self.recording.state(node, moment.saturating_sub(1)).role == Role::Leader
        {
            self.add_step_line(Priority::LEADER_APPEND, node, moment, "§5.3", text);
        }
        self.queue_explanation(ExplainTask::Election(node, state.term));
    }

    /// Explains an entry that the node recovered from its disk.
    fn explain_recovered_entry(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        moment: Moment,
        pos: usize,
    ) {
        let recording = self.recording;
        let snapshot_index = recording.state(node, moment).covered;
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
        if recording.stored_entry(node, index, moment) != Some(entry) {
            let reason =
                if has_torn_write { "recovered from the torn record" } else { "which is not on its disk" };
            let text = (LineTopic::StepStart, format!("{text}, {reason}"));
            return self.blame_step(node, moment, "figure 2", text);
        }
        let Some((crash_pos, _)) = crash_record else {
            return self.add_step_line(
                Priority::RECOVERED_ENTRY,
                node,
                moment,
                "",
                (LineTopic::StepStart, text),
            );
        };
        let pre_crash_moment = recording.moment_before(crash_pos);
        let text = text + &self.describe_preceding_entry(node, index, (crash_pos, moment));
        if index <= snapshot_index {
            self.add_step_line(Priority::RECOVERED_ENTRY, node, moment, "§7", (LineTopic::StepStart, text));
            self.queue_explanation(ExplainTask::SnapshotWrite(node, snapshot_index, pre_crash_moment));
        } else {
            if let Some(truncation_moment) =
                self.find_unpersisted_truncation(node, index, entry, pre_crash_moment)
            {
                let entry_text = format_entry(index, entry);
                let text = (
                    LineTopic::Log,
                    format!("{node} truncates {entry_text} in memory but leaves it on disk"),
                );
                self.blame_step(node, truncation_moment, "§5.3", text);
            }
            self.add_step_line(Priority::RECOVERED_ENTRY, node, moment, "", (LineTopic::StepStart, text));
        }
        let write_moment = self.last_entry_write_moment(node, index, entry, pre_crash_moment);
        let in_log_at_crash = recording.entry(node, index, pre_crash_moment) == Some(entry);
        let last_in_log_moment = if in_log_at_crash { Some(pre_crash_moment) } else { write_moment };
        last_in_log_moment
            .into_iter()
            .for_each(|moment| self.queue_explanation(ExplainTask::EntryOrigin(node, index, moment)));
    }

    /// Adds detail for a Log Matching violation. Returns a clause that names the entry just before the
    /// recovered entry at `index`, and adds an explanation line for the log write that the crash
    /// interrupted. Returns an empty string for other violations.
    fn describe_preceding_entry(
        &mut self,
        node: NodeId,
        index: Index,
        (crash_pos, moment): (usize, Moment),
    ) -> String {
        let recording = self.recording;
        let is_log_mismatch = self
            .verdict
            .violations()
            .next()
            .is_some_and(|first_violation| first_violation.property == Property::LogMatching);
        if !is_log_mismatch || index <= recording.state(node, moment).covered.max(1) {
            return String::new();
        }
        let step = self.record_at(crash_pos).step;
        if let Some((pos, event)) = recording.trace().step_start(step)
            && event.what == RecordKind::Received(Kind::AppendEntries)
            && recording.step_event(node, recording.step_end(step, node)).is_none()
            && self.first_record_pos(node, RecordKind::Wrote, pos, crash_pos).is_some()
        {
            self.add_line(
                Priority::INTERRUPTED_WRITE,
                pos,
                "",
                (LineTopic::Log, format!("{node} starts a log write{}", format_trigger(event))),
            );
        }
        recording.entry(node, index - 1, moment).map_or_else(String::new, |previous_entry| {
            format!(" right after {}", format_entry(index - 1, previous_entry))
        })
    }

    /// Returns the moment at which `node` truncated `entry` from its in-memory log and sent a
    /// successful reply, while the entry remained on disk. The node may have received other entries for
    /// `index` between that moment and the crash.
    fn find_unpersisted_truncation(
        &self,
        node: NodeId,
        index: Index,
        entry: Entry,
        pre_crash_moment: Moment,
    ) -> Option<Moment> {
        let recording = self.recording;
        let memory_log = &recording.history(node).memory;
        if memory_log.entry(index, pre_crash_moment) == Some(entry)
            || !recording.state(node, pre_crash_moment).up
        {
            return None;
        }
        let write_moment = self.last_entry_write_moment(node, index, entry, pre_crash_moment)?;
        let moment = memory_log
            .lost_at(index, entry, write_moment)
            .filter(|moment| recording.state(node, *moment).up)?;
        let (step, _) = recording.moments()[moment].ended?;
        let sent_success_reply =
            recording.trace().step_records(step).any(|(_, record)| record.granted() == Some(true));
        (sent_success_reply && recording.stored_entry(node, index, moment) == Some(entry)).then_some(moment)
    }

    /// Returns the last moment, up to `until_moment`, at which `node` wrote `entry` at `index` of its
    /// in-memory log.
    fn last_entry_write_moment(
        &self,
        node: NodeId,
        index: Index,
        entry: Entry,
        until_moment: Moment,
    ) -> Option<Moment> {
        let log_changes = &self.recording.history(node).memory.changes;
        let entry_writes = log_changes
            .iter()
            .rev()
            .filter(|log_change| log_change.moment <= until_moment && log_change.from <= index);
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
        moment: Moment,
        pos: usize,
    ) {
        let Some(append) = self.append_received_at(pos) else { return };
        self.check_append_rules(&append);
        let ReceivedAppend { leader, term, last_index, send_moment, .. } = append;
        let previous_moment = moment.saturating_sub(1);
        let old_entry = self.recording.entry(node, index, previous_moment);
        if index > last_index {
            return if old_entry == Some(entry) {
                self.queue_explanation(ExplainTask::EntryOrigin(node, index, previous_moment))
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
                self.add_step_line(Priority::REPLACED_ENTRY, node, moment, "§5.3", text);
            }
            None => self.add_step_line(
                Priority::FOLLOWER_APPEND,
                node,
                moment,
                "§5.3",
                (
                    LineTopic::Log,
                    format!("{node} appends {} from {leader}", format_entry_with_command(index, entry)),
                ),
            ),
        }
        self.queue_explanation(ExplainTask::Election(leader, term));
        self.queue_explanation(ExplainTask::EntryOrigin(leader, index, send_moment));
    }
}

//! Explains how an entry came into a log (§5.3): from a message of the leader, from the node itself while it was
//! leader, or from its disk when it started.

use crate::recording::Moment;
use crate::why::append_entries::ReceivedAppend;
use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::format::{format_entry, format_full_entry, format_trigger};
use crate::why::priority::Priority;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_sim::trace::RecordKind;

/// How many records before a crash are searched for the torn write that belongs to it.
const TORN_WRITE_LOOKBACK: usize = 4;

impl Explainer<'_> {
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these events bring entries from elsewhere")]
    pub(super) fn explain_entry_origin(&mut self, node: NodeId, index: Index, until: Moment) {
        let recording = self.recording;
        let Some(entry) = recording.entry(node, index, until) else { return };
        let Some(change) = recording.history(node).memory.last_change(index, until) else { return };
        let moment = change.moment;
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
        // A node must replace an entry if the leader sends a different one.
        self.check_appends_between(node, index, (moment + 1, until));
    }

    /// Explains an entry that the node appended itself.
    fn explain_local_append(&mut self, node: NodeId, index: Index, entry: Entry, moment: Moment) {
        let state = self.recording.state(node, moment);
        if state.role != Role::Leader {
            let text = (
                Topic::Log,
                format!(
                    "{node} adds {} to its log{}",
                    format_full_entry(index, entry),
                    self.describe_trigger(node, moment)
                ),
            );
            return self.add_step_line(Priority::UNEXPLAINED_APPEND, node, moment, "", text);
        }
        let text = (Topic::Log, format!("{node} appends {} as leader", format_full_entry(index, entry)));
        // A new leader's no-op is part of its election.
        if entry.command.is_some()
            || self.recording.state(node, moment.saturating_sub(1)).role == Role::Leader
        {
            self.add_step_line(Priority::LEADER_APPEND, node, moment, "§5.3", text);
        }
        self.enqueue(Claim::Led(node, state.term));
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
            true => format!("{} with a snapshot at index {snapshot_index}", self.describe_start(pos)),
            false => format!("{} with {}", self.describe_start(pos), format_full_entry(index, entry)),
        };
        let mut previous_life = self
            .records(0, pos)
            .rev()
            .take_while(|(_, record)| !(record.node == node && record.what == RecordKind::Started));
        let crash =
            previous_life.find(|(_, record)| record.node == node && record.what == RecordKind::Crashed);
        let crash_records =
            self.records(crash.map_or(pos, |(crash, _)| crash.saturating_sub(TORN_WRITE_LOOKBACK)), pos);
        let is_torn = crash_records
            .into_iter()
            .any(|(_, record)| record.node == node && record.what == RecordKind::Torn);
        if recording.stored_entry(node, index, moment) != Some(entry) {
            let reason = if is_torn { "recovered from the torn record" } else { "which is not on its disk" };
            let text = (Topic::Start, format!("{text}, {reason}"));
            return self.blame_step(node, moment, "figure 2", text);
        }
        let Some((crash, _)) = crash else {
            return self.add_step_line(Priority::RECOVERED_ENTRY, node, moment, "", (Topic::Start, text));
        };
        let before_crash = recording.moment_before(crash);
        let text = text + &self.describe_predecessor(node, index, (crash, moment));
        if index <= snapshot_index {
            self.add_step_line(Priority::RECOVERED_ENTRY, node, moment, "§7", (Topic::Start, text));
            self.enqueue(Claim::Wrote(node, snapshot_index, before_crash));
        } else {
            if let Some(removed_at) = self.unpersisted_truncation(node, index, entry, before_crash) {
                let entry_text = format_entry(index, entry);
                let text =
                    (Topic::Log, format!("{node} truncates {entry_text} in memory but leaves it on disk"));
                self.blame_step(node, removed_at, "§5.3", text);
            }
            self.add_step_line(Priority::RECOVERED_ENTRY, node, moment, "", (Topic::Start, text));
        }
        let written_at = self.written_before(node, index, entry, before_crash);
        let held_until_crash = recording.entry(node, index, before_crash) == Some(entry);
        let until = if held_until_crash { Some(before_crash) } else { written_at };
        until.into_iter().for_each(|moment| self.enqueue(Claim::Holds(node, index, moment)));
    }

    /// For a Log Matching violation: describes the entry before the one that a node recovered at this
    /// moment, and reports the AppendEntries that its crash interrupted.
    fn describe_predecessor(
        &mut self,
        node: NodeId,
        index: Index,
        (crash, moment): (usize, Moment),
    ) -> String {
        let recording = self.recording;
        let is_log_mismatch =
            self.verdict.violations().next().is_some_and(|first| first.property == Property::LogMatching);
        if !is_log_mismatch || index <= recording.state(node, moment).covered.max(1) {
            return String::new();
        }
        let step = self.record(crash).step;
        if let Some((pos, event)) = recording.trace().step_start(step)
            && event.what == RecordKind::Received(Kind::AppendEntries)
            && recording.step_event(node, recording.step_end(step, node)).is_none()
            && self.first_record(node, RecordKind::Wrote, pos, crash).is_some()
        {
            self.add_line(
                Priority::INTERRUPTED_WRITE,
                pos,
                "",
                (Topic::Log, format!("{node} starts a log write{}", format_trigger(event))),
            );
        }
        recording.entry(node, index - 1, moment).map_or_else(String::new, |previous| {
            format!(" right after {}", format_entry(index - 1, previous))
        })
    }

    /// Returns the moment at which a node removed an entry from memory and accepted a message, while its disk kept the
    /// entry. The node may have received other entries for this index since.
    fn unpersisted_truncation(
        &self,
        node: NodeId,
        index: Index,
        entry: Entry,
        before_crash: Moment,
    ) -> Option<Moment> {
        let recording = self.recording;
        let memory = &recording.history(node).memory;
        if memory.entry(index, before_crash) == Some(entry) || !recording.state(node, before_crash).up {
            return None;
        }
        let written_at = self.written_before(node, index, entry, before_crash)?;
        let moment =
            memory.lost_at(index, entry, written_at).filter(|moment| recording.state(node, *moment).up)?;
        let (step, _) = recording.moments()[moment].ended?;
        let accepted = recording.trace().step_records(step).any(|(_, record)| record.granted() == Some(true));
        (accepted && recording.stored_entry(node, index, moment) == Some(entry)).then_some(moment)
    }

    /// The last moment, up to `until`, at which the node wrote this entry into its memory at the index.
    fn written_before(&self, node: NodeId, index: Index, entry: Entry, until: Moment) -> Option<Moment> {
        let changes = &self.recording.history(node).memory.changes;
        let writes = changes.iter().rev().filter(|change| change.moment <= until && change.from <= index);
        let mut writes =
            writes.filter(|change| change.entries.get((index - change.from) as usize) == Some(&entry));
        writes.next().map(|change| change.moment)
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
        let Some(received) = self.append_at(pos) else { return };
        self.check_append(&received);
        let ReceivedAppend { leader, term, last_index, sent_at, .. } = received;
        let previous_moment = moment.saturating_sub(1);
        let old_entry = self.recording.entry(node, index, previous_moment);
        if index > last_index {
            return if old_entry == Some(entry) {
                self.enqueue(Claim::Holds(node, index, previous_moment))
            };
        }
        match old_entry.filter(|old_entry| *old_entry != entry) {
            Some(old_entry) => {
                let text = (
                    Topic::Log,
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
                (Topic::Log, format!("{node} appends {} from {leader}", format_full_entry(index, entry))),
            ),
        }
        self.enqueue(Claim::Led(leader, term));
        self.enqueue(Claim::Holds(leader, index, sent_at));
    }
}

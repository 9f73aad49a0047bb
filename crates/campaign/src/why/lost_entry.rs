//! Explains why a log no longer holds an entry (§5.3, figure 2). A message of the leader may remove an entry only if it
//! conflicts with a new one. A crash may remove an entry only if the entry was not durable.

use crate::recording::Moment;
use crate::why::append_entries::ReceivedAppend;
use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::format::{format_entry, format_optional_entry};
use crate::why::priority::Priority;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::{Entry, Index, NodeId};
use whitewater_sim::trace::{DiskState, RecordKind};

impl Explainer<'_> {
    /// Explains how a node lost the contested entry at this index or, if the contested entry is at another index, what
    /// the node held here at the moment `after`.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only these events may remove entries")]
    pub(super) fn explain_lost_entry(&mut self, node: NodeId, index: Index, after: Moment) {
        let recording = self.recording;
        let contested = self
            .contested_entry
            .filter(|(contested_index, _)| *contested_index == index)
            .map(|(_, entry)| entry);
        let entry = recording.entry(node, index, after);
        let Some(entry) = contested.or(entry) else { return };
        let memory = &recording.history(node).memory;
        let Some(after) = self.first_moment_with_entry(node, index, entry, after) else { return };
        let Some(moment) = memory.lost_at(index, entry, after) else { return };
        if !recording.state(node, moment).up {
            return self.explain_crash_loss(node, index, entry, moment);
        }
        let Some((pos, event)) = recording.step_event(node, moment) else { return };
        match event.what {
            RecordKind::Received(Kind::AppendEntries) => {
                self.explain_overwrite(node, index, entry, moment, pos)
            }
            RecordKind::Received(Kind::InstallSnapshot) => {
                self.explain_snapshot_truncation(node, index, entry, moment, pos)
            }
            RecordKind::Started => self.explain_crash_loss(node, index, entry, moment),
            _ => self.blame_local_delete(node, index, entry, moment),
        }
    }

    /// The first moment, from `after` on, at which the node held this entry at the index.
    fn first_moment_with_entry(
        &self,
        node: NodeId,
        index: Index,
        entry: Entry,
        after: Moment,
    ) -> Option<Moment> {
        let memory = &self.recording.history(node).memory;
        if memory.entry(index, after) == Some(entry) {
            return Some(after);
        }
        let writes = memory.changes.iter().filter(|change| change.moment > after && change.from <= index);
        let mut writes =
            writes.filter(|change| change.entries.get((index - change.from) as usize) == Some(&entry));
        writes.next().map(|change| change.moment)
    }

    /// Explains an entry that was removed by a leader's AppendEntries.
    fn explain_overwrite(&mut self, node: NodeId, index: Index, entry: Entry, moment: Moment, pos: usize) {
        let Some(received) = self.append_at(pos) else { return };
        let ReceivedAppend { leader, term, sent_at, .. } = received;
        let before = self.recording.state(node, moment.saturating_sub(1));
        if before.role == Role::Leader && before.term == term {
            let text = (
                Topic::Log,
                format!(
                    "{node} deletes {} from its own log while leader of term {term}",
                    format_entry(index, entry)
                ),
            );
            return self.blame_step(node, moment, "§5.3", text);
        }
        self.check_append(&received);
        let text = match self.recording.entry(node, index, moment) {
            Some(replacement) => {
                format!(
                    "{node} replaces {} with {leader}'s entry from term {}",
                    format_entry(index, entry),
                    replacement.term
                )
            }
            None => format!(
                "{node} deletes {}{}",
                format_entry(index, entry),
                self.describe_trigger(node, moment)
            ),
        };
        self.add_step_line(Priority::LOST_ENTRY, node, moment, "§5.3", (Topic::Log, text));
        self.enqueue(Claim::Led(leader, term));
        self.enqueue(Claim::Holds(leader, index, sent_at));
    }

    /// Explains an entry lost in a crash. After a restart, a node has only what was on its disk.
    fn explain_crash_loss(&mut self, node: NodeId, index: Index, entry: Entry, moment: Moment) {
        let recording = self.recording;
        // A startup step may wait for an fsync, and the log is only visible once the step has ended.
        let restart = recording.history(node).first_where(moment, |state| state.up);
        let restart =
            restart.map(|start| start.max(recording.step_end(recording.location(node, start).step, node)));
        let recovered_at = restart.unwrap_or(recording.moments().len().saturating_sub(1));
        if restart.is_some_and(|start| recording.entry(node, index, start) == Some(entry)) {
            return self.enqueue(Claim::Lost(node, index, recovered_at));
        }
        let entry_text = format_entry(index, entry);
        let wipe_kind = RecordKind::Disk(DiskState::Wiped);
        let until = recording.trace_len(recovered_at);
        let wipe = self
            .records(recording.trace_len(moment.saturating_sub(1)), until)
            .find(|(_, record)| record.node == node && record.what == wipe_kind);
        let durable_before = recording.stored_entry(node, index, moment.saturating_sub(1));
        if let Some((pos, _)) = wipe {
            self.report_disk_wipe(node, pos, until, &entry_text);
        } else if recording.stored_entry(node, index, recovered_at) == Some(entry) {
            if let Some(start) = restart.filter(|start| recording.step_event(node, *start).is_some()) {
                let recovered = format_optional_entry(index, recording.entry(node, index, start));
                self.blame_step(
                    node,
                    start,
                    "figure 2",
                    (
                        Topic::Start,
                        format!("{node} restarts with {recovered}, although {entry_text} is on disk"),
                    ),
                );
            }
        } else if let Some(crash) =
            self.last_record(node, RecordKind::Crashed, 0, recording.trace_len(moment))
        {
            if durable_before == Some(entry) {
                let text = format!(
                    "{node} crashes{}; {entry_text} was durable but is no longer on disk",
                    self.describe_lost_writes(crash)
                );
                self.blame_at(crash, "figure 2", (Topic::Crash, text));
            } else {
                self.add_crash(
                    Priority::LOST_ENTRY,
                    crash,
                    Some(&format!("{entry_text}, which is not durable")),
                );
            }
        }
    }

    /// Blames a node that deleted the entry on its own.
    fn blame_local_delete(&mut self, node: NodeId, index: Index, entry: Entry, moment: Moment) {
        let state = self.recording.state(node, moment.saturating_sub(1));
        let role_note = if state.role == Role::Leader { " while leader" } else { "" };
        let text = (
            Topic::Log,
            format!(
                "{node} deletes {} from its own log{role_note}{}",
                format_entry(index, entry),
                self.describe_trigger(node, moment)
            ),
        );
        self.blame_step(node, moment, "§5.3", text);
    }
}

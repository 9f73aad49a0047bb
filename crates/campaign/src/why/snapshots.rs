//! Explains snapshots (§7). A snapshot may cover only entries that the snapshotting node has
//! applied, and must replace exactly those entries in a log.

use crate::recording::FrameIndex;
use crate::recording::indexed_trace::{is_sent, received_kind, sent_kind};
use crate::why::explainer::{ExplainTask, Explainer, LineTopic};
use crate::why::facts::say;
use crate::why::format::{format_entry, format_optional_entry, format_snapshot, join_list};
use crate::why::message_fields::Message;
use crate::why::priority::Priority;
use crate::why::window::has_start;
use std::collections::BTreeSet;
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};

/// Returns true if the record sends a reply that reports how many snapshot chunks have arrived.
fn is_chunk_reply(record: &Record) -> bool {
    sent_kind(record.what).is_some_and(|(kind, _)| kind.standard_name() == "PieceReply")
}

impl Explainer<'_> {
    /// Explains an entry that the node has because it installed another node's snapshot.
    pub(super) fn explain_snapshot_install(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        frame: FrameIndex,
        pos: usize,
    ) {
        let record = &self.recording.trace().records()[pos];
        let (leader, term) = (record.peer, Term::from(record.term));
        let last_index = self.installed_index(record, frame);
        self.check_snapshot_term(node, pos, frame);
        if index > last_index {
            return self.blame_undiscarded_entries(node, index, entry, frame, pos);
        }
        let text =
            (LineTopic::Snapshot, format!("{node} installs {leader}'s snapshot at index {last_index}"));
        self.add_step_line(Priority::SNAPSHOT_COVERING_ENTRY, node, frame, "§7", text);
        self.queue_explanation(ExplainTask::Election(leader, term));
        if let Some((_, send_frame)) = self.sender_and_send_frame(pos) {
            self.queue_explanation(ExplainTask::EntryOrigin(leader, index, send_frame));
        }
        self.queue_explanation(ExplainTask::SnapshotRestore(node, last_index, frame));
    }

    /// The last index of the snapshot that a node installed from `message`, in the step that ended at `frame`.
    fn installed_index(&self, message: &Record, frame: FrameIndex) -> Index {
        let sent_index = self.fields.read(message).last_index();
        sent_index.unwrap_or_else(|| self.recording.state(message.node, frame).covered)
    }

    /// Blames a node that installed a snapshot sent in an earlier term. The node must ignore such a
    /// message (§5.1).
    fn check_snapshot_term(&mut self, node: NodeId, pos: usize, frame: FrameIndex) {
        let record = &self.recording.trace().records()[pos];
        let current_term = self.recording.state(node, frame.saturating_sub(1)).term;
        if current_term > Term::from(record.term) {
            let text = (
                LineTopic::Snapshot,
                format!(
                    "{node} installs {}'s snapshot from term {}, although it is in term {current_term}",
                    record.peer, record.term
                ),
            );
            self.blame_step(node, frame, "§5.1", text);
        }
    }

    /// Blames a node that kept log entries after an installed snapshot, although its log did not
    /// contain the snapshot's last entry. The node must discard its whole log in that case (§7).
    fn blame_undiscarded_entries(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        frame: FrameIndex,
        pos: usize,
    ) {
        let record = &self.recording.trace().records()[pos];
        let leader = record.peer;
        let last_index = self.installed_index(record, frame);
        let entry_before = self.recording.entry(node, last_index, frame.saturating_sub(1));
        let entry_after = self.recording.entry(node, last_index, frame);
        // A program's log is known from its writes, unless it reports the one in its memory.
        let disk_clause = if self.recording.is_of_program {
            "; the disk keeps entries that memory drops, until a write removes them"
        } else {
            ""
        };
        let text = (
            LineTopic::Snapshot,
            format!(
                "{node} installs {leader}'s snapshot and keeps {} after it, although the \
                 snapshot ends at {} and its log had {}{disk_clause}",
                format_entry(index, entry),
                format_optional_entry(last_index, entry_after),
                format_optional_entry(last_index, entry_before)
            ),
        );
        self.blame_step(node, frame, "§7", text);
    }

    /// Explains an entry that was removed by installing another node's snapshot.
    pub(super) fn explain_snapshot_truncation(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        frame: FrameIndex,
        pos: usize,
    ) {
        let recording = self.recording;
        let record = &recording.trace().records()[pos];
        let leader = record.peer;
        let last_index = self.installed_index(record, frame);
        self.check_snapshot_term(node, pos, frame);
        let previous_frame = frame.saturating_sub(1);
        let action_text = format!(
            "{node} installs {leader}'s snapshot at index {last_index} and deletes {}",
            format_entry(index, entry)
        );
        let commit_index = recording.state(node, previous_frame).commit_index;
        let log_matches =
            recording.entry(node, last_index, previous_frame) == recording.entry(node, last_index, frame);
        if last_index <= commit_index {
            let text = (
                LineTopic::Snapshot,
                format!("{action_text}, although its commitIndex is already {commit_index}"),
            );
            self.blame_step(node, frame, "§7", text);
        } else if index > last_index && log_matches {
            let text = (
                LineTopic::Snapshot,
                format!("{action_text}, although its log matches the snapshot's last entry"),
            );
            self.blame_step(node, frame, "§7", text);
        } else {
            self.add_step_line(Priority::LOST_ENTRY, node, frame, "§7", (LineTopic::Snapshot, action_text));
        }
    }

    /// Explains how `node` restored its state machine from the snapshot at `index`, and where that
    /// snapshot came from.
    pub(super) fn explain_snapshot_restore(&mut self, node: NodeId, index: Index, until_frame: FrameIndex) {
        let is_restore = |record: &Record| {
            record.node == node && record.what == RecordKind::Restored && record.event().log_index() == index
        };
        let end_pos = self.recording.trace_len(until_frame).max(self.min_search_end_pos(until_frame));
        let Some((pos, record)) = self.records(0, end_pos).rfind(|(_, record)| is_restore(record)) else {
            return;
        };
        let event = self.recording.trace().step_start(record.step);
        let is_message =
            |event: &Record| received_kind(event.what).is_some() && AdminEvent::from_record(event).is_none();
        let sender = event.filter(|(_, event)| is_message(event)).map(|(_, event)| event.peer);
        let snapshot_owner_text = sender.map_or("its stored".to_owned(), |sender| format!("{sender}'s"));
        let applied_index = snapshot_state_index(record);
        let mut text = format!("{node} restores {snapshot_owner_text} snapshot at index {index}");
        if applied_index != index {
            text += &format!(", which contains the state at index {applied_index}");
        }
        self.add_line(Priority::SNAPSHOT_RESTORED, pos, "§7", (LineTopic::Snapshot, text));
        self.explain_snapshot_origin(sender.unwrap_or(node), index, pos);
    }

    /// Explains a snapshot at `index` that `node` took or received and wrote to disk. Also checks that
    /// the snapshot contains the state as of that index.
    pub(super) fn explain_snapshot_write(&mut self, node: NodeId, index: Index, until_frame: FrameIndex) {
        let end_pos = self.recording.trace_len(until_frame).max(self.min_search_end_pos(until_frame));
        self.explain_snapshot_origin(node, index, end_pos);
    }

    fn explain_snapshot_origin(&mut self, node: NodeId, index: Index, end_pos: usize) {
        let is_write =
            |record: &Record| record.what == RecordKind::WroteSnapshot && record.event().log_index() == index;
        let is_own_write = |record: &Record| is_write(record) && record.node == node;
        let has_wrong_state = |record: &Record| is_own_write(record) && snapshot_state_index(record) != index;
        let find_last = |predicate: &dyn Fn(&Record) -> bool| {
            self.records(0, end_pos).rfind(|(_, record)| predicate(record))
        };
        let Some((pos, record)) =
            find_last(&has_wrong_state).or_else(|| find_last(&is_own_write)).or_else(|| find_last(&is_write))
        else {
            return;
        };
        let (node, applied_index) = (record.node, snapshot_state_index(record));
        let write = self.snapshot_write_at(pos).expect("the record writes a snapshot");
        let ((arrival_pos, install_event), text) = (write.arrival.unzip(), write.describe());
        if applied_index == index {
            return self.add_line(Priority::SNAPSHOT_WRITTEN, pos, "§7", (LineTopic::Snapshot, text));
        }
        let text = say!("{}, which contains the state at index {applied_index}", text);
        let Some((arrival_pos, sender)) =
            arrival_pos.zip(install_event.map(|install_record| install_record.peer))
        else {
            let text = match applied_index < index && self.last_applied_before(node, pos) >= index {
                true => say!(
                    "{node} compacts its log on disk up to index {index}, while its snapshot still \
                 has the old state at index {applied_index}"
                ),
                false => text,
            };
            return self.blame_record(pos, "§7", (LineTopic::Snapshot, text));
        };
        if let Some((chunk_sender, chunk_numbers)) =
            self.find_mixed_snapshot_chunks(node, applied_index, arrival_pos)
        {
            let chunk_noun = if chunk_numbers.len() == 1 { "chunk" } else { "chunks" };
            let text = (
                LineTopic::Snapshot,
                say!(
                    "{}: it had received {chunk_noun} {} of {chunk_sender}'s snapshot at index {applied_index}",
                    text,
                    join_list(chunk_numbers)
                ),
            );
            return self.blame_record(pos, "figure 13", text);
        }
        self.add_line(Priority::SNAPSHOT_CHUNK, pos, "§7", (LineTopic::Snapshot, text));
        self.explain_wrong_state_from(sender, arrival_pos, pos);
    }

    /// Explains why the snapshot that arrived at `arrival_pos`, and was written at `pos`, has the state of another index.
    fn explain_wrong_state_from(&mut self, sender: NodeId, arrival_pos: usize, pos: usize) {
        let write = self.record_at(pos);
        let (node, index, applied_index) =
            (write.node, write.event().log_index(), snapshot_state_index(write));
        let has_wrong_state = |record: &Record| {
            record.what == RecordKind::WroteSnapshot
                && record.event().log_index() == index
                && record.node == sender
                && snapshot_state_index(record) != index
        };
        // If the node stored another index than the one that was sent, the sender's label is not at fault.
        let sent_index = self.fields.read(self.record_at(arrival_pos)).last_index();
        let send_pos = self
            .recording
            .trace()
            .send_pos(arrival_pos)
            .filter(|_| sent_index.is_none_or(|sent| sent == index));
        match (self.records(0, pos).any(|(_, record)| has_wrong_state(record)), send_pos) {
            (true, _) => self.explain_snapshot_origin(sender, index, pos),
            (false, Some(send_pos)) if self.last_applied_before(sender, send_pos) == applied_index => {
                let text = format!(
                    "{sender} sends {node} a snapshot labelled index {index} that contains its \
                 current state, at index {applied_index}"
                );
                self.blame_record(send_pos, "§7", text);
            }
            (false, Some(send_pos)) => {
                // The trace does not show the state in a message. It must have come from there if the node never had it.
                let had_state = !has_start(self.recording)
                    || self.records(0, pos).any(|(_, record)| {
                        let is_applied =
                            record.what == RecordKind::Applied && record.event().log_index() == applied_index;
                        record.node == node && (is_applied || snapshot_state_index(record) == applied_index)
                    });
                let sent = format!("{sender} sends {node} a snapshot labelled index {index}");
                if had_state {
                    let text =
                        format!("{sent}; either it has the wrong state, or {node} stores its own old one");
                    self.add_line(Priority::VIOLATION_SYMPTOM, send_pos, "§7", text);
                } else if self.records(0, send_pos).any(|(_, record)| {
                    (record.node, record.what) == (sender, RecordKind::WroteSnapshot)
                        && snapshot_state_index(record) == applied_index
                }) {
                    // The step that replaced that snapshot may be at fault, and would look correct in the trace.
                    let text = format!(
                        "{sent} that contains the state of its snapshot at index {applied_index}; \
                         either it kept that state when it replaced the snapshot, or it picks the wrong one"
                    );
                    self.add_line(Priority::UNATTRIBUTED_VIOLATION, send_pos, "§7", text);
                } else {
                    self.blame_record(
                        send_pos,
                        "§7",
                        format!("{sent} that contains the state at index {applied_index}"),
                    );
                }
                self.show_last_snapshot_write(sender, send_pos);
            }
            (false, None) => {}
        }
    }

    /// Detects a snapshot assembled from chunks of two different snapshots. If `node` had received
    /// chunks of the snapshot at `index` before the chunk at trace position `last_chunk_pos`, returns the
    /// sender and the numbers of those earlier chunks.
    fn find_mixed_snapshot_chunks(
        &self,
        node: NodeId,
        index: Index,
        last_chunk_pos: usize,
    ) -> Option<(NodeId, BTreeSet<u32>)> {
        let is_on_node = |record: &Record| record.node == node;
        let chunk_number_of = |record: &Record| match (record.what, self.fields.read(record)) {
            (RecordKind::Received(_), Message::InstallSnapshot { chunk, .. }) => chunk,
            _ => None,
        };
        chunk_number_of(self.record_at(last_chunk_pos))?;
        let start_record = self
            .records(0, last_chunk_pos)
            .rfind(|(_, record)| is_on_node(record) && record.what == RecordKind::Started);
        let start_pos = start_record.map_or(0, |(pos, _)| pos);
        let mut chunks = self
            .records(start_pos, last_chunk_pos)
            .filter(|(_, record)| is_on_node(record) && self.fields.read(record).last_index() == Some(index))
            .filter_map(|(_, record)| Some((record.peer, chunk_number_of(record)?)))
            .peekable();
        let (sender, _) = *chunks.peek()?;
        Some((
            sender,
            chunks.filter(|(peer, _)| *peer == sender).map(|(_, chunk_number)| chunk_number).collect(),
        ))
    }

    /// If `leader`'s last message to `peer` is an InstallSnapshot, adds an explanation line for the
    /// message. Blames the leader if the message skips chunks that the follower has lost, because the
    /// leader must then resend them.
    pub(super) fn check_last_snapshot_send(&mut self, leader: NodeId, peer: NodeId) {
        let is_sent_between = |record: &Record, sender, receiver| {
            is_sent(record) && (record.node, record.peer) == (sender, receiver)
        };
        let last_send =
            self.records(0, usize::MAX).rfind(|(_, record)| is_sent_between(record, leader, peer));
        let Some((pos, send_record)) = last_send else { return };
        let Message::InstallSnapshot { last_index, chunk } = self.fields.read(send_record) else { return };
        let snapshot = format_snapshot(last_index);
        let replies = self
            .records(0, pos)
            .filter(|(_, record)| is_sent_between(record, peer, leader) && is_chunk_reply(record));
        let received_chunk_count = replies.rev().find_map(|(_, reply)| {
            let Message::Custom { index, count } = self.fields.read(reply) else { return None };
            (index? == last_index?).then_some(count)
        });
        match received_chunk_count.zip(chunk).filter(|(received, chunk)| received + 1 < *chunk) {
            Some((received_chunk_count, chunk_number)) => {
                self.add_restart_line(peer, pos);
                let text = format!(
                    "{leader} sends {peer} chunk {chunk_number} of its {snapshot}, \
                 although {peer} reported having {received_chunk_count} chunks"
                );
                self.blame_record(pos, "figure 13", text);
            }
            None => {
                self.add_line(
                    Priority::SNAPSHOT_SENT,
                    pos,
                    "§7",
                    format!("{leader} sends {peer} its {snapshot}"),
                );
            }
        }
    }

    /// Returns the index that `node`'s state machine had reached before trace position `pos`.
    fn last_applied_before(&self, node: NodeId, pos: usize) -> Index {
        let start_pos = self.last_record_pos(node, RecordKind::Started, 0, pos).unwrap_or(0);
        self.applied_index_between(node, start_pos, pos, &[RecordKind::Applied, RecordKind::Restored])
    }

    /// Returns the index of the last snapshot that `node` restored between trace positions `start_pos` and
    /// `pos`, or 0 if there is none.
    pub(super) fn last_restored_index(&self, node: NodeId, start_pos: usize, pos: usize) -> Index {
        let is_restore = |record: &Record| record.node == node && record.what == RecordKind::Restored;
        let restore = self.records(start_pos, pos).rfind(|(_, record)| is_restore(record));
        restore.map_or(0, |(_, record)| record.event().log_index())
    }
}

/// For a trace record of a snapshot write or restore, returns the last applied index that the
/// snapshot's state reflects. Returns 0 for other records.
fn snapshot_state_index(record: &Record) -> Index {
    let (TraceEvent::WroteSnapshot { applied: applied_index, .. }
    | TraceEvent::Restored { applied: applied_index, .. }) = record.event()
    else {
        return 0;
    };
    applied_index.into()
}

//! Explains snapshots (§7). A snapshot covers only entries that its node has applied, and replaces exactly these
//! entries in a log.

use crate::recording::Moment;
use crate::recording::indexed_trace::{is_sent, received_kind, sent_kind};
use crate::why::explainer::{Claim, Explainer, Topic};
use crate::why::format::{format_entry, format_optional_entry, join_list};
use crate::why::priority::Priority;
use std::collections::BTreeSet;
use whitewater_check::observe::Kind;
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::decoded::{Payload, TraceEvent};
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
        moment: Moment,
        pos: usize,
    ) {
        let record = &self.recording.trace().records()[pos];
        let (leader, term, last_index) = (record.peer, Term::from(record.term), record.event().log_index());
        self.check_snapshot_term(node, pos, moment);
        if index > last_index {
            return self.blame_kept_suffix(node, index, entry, moment, pos);
        }
        let text = (Topic::Snapshot, format!("{node} installs {leader}'s snapshot at index {last_index}"));
        self.add_step_line(Priority::COVERING_SNAPSHOT, node, moment, "§7", text);
        self.enqueue(Claim::Led(leader, term));
        if let Some((_, sent_at)) = self.send_moment(pos) {
            self.enqueue(Claim::Holds(leader, index, sent_at));
        }
        self.enqueue(Claim::Restored(node, last_index, moment));
    }

    /// A node must ignore a snapshot from an earlier term (§5.1). Reports a node that does not.
    fn check_snapshot_term(&mut self, node: NodeId, pos: usize, moment: Moment) {
        let record = &self.recording.trace().records()[pos];
        let current_term = self.recording.state(node, moment.saturating_sub(1)).term;
        if current_term > Term::from(record.term) {
            let text = (
                Topic::Snapshot,
                format!(
                    "{node} installs {}'s snapshot from term {}, although it is in term {current_term}",
                    record.peer, record.term
                ),
            );
            self.blame_step(node, moment, "§5.1", text);
        }
    }

    /// Entries after a snapshot may stay only if the log contains the last entry of the snapshot.
    fn blame_kept_suffix(&mut self, node: NodeId, index: Index, entry: Entry, moment: Moment, pos: usize) {
        let record = &self.recording.trace().records()[pos];
        let (leader, last_index) = (record.peer, record.event().log_index());
        let before = self.recording.entry(node, last_index, moment.saturating_sub(1));
        let after = self.recording.entry(node, last_index, moment);
        let text = (
            Topic::Snapshot,
            format!(
                "{node} installs {leader}'s snapshot and keeps {} after it, although the \
                 snapshot ends at {} and its log had {}",
                format_entry(index, entry),
                format_optional_entry(last_index, after),
                format_optional_entry(last_index, before)
            ),
        );
        self.blame_step(node, moment, "§7", text);
    }

    /// Explains an entry that was removed by installing another node's snapshot.
    pub(super) fn explain_snapshot_truncation(
        &mut self,
        node: NodeId,
        index: Index,
        entry: Entry,
        moment: Moment,
        pos: usize,
    ) {
        let recording = self.recording;
        let record = &recording.trace().records()[pos];
        let (leader, last_index) = (record.peer, record.event().log_index());
        self.check_snapshot_term(node, pos, moment);
        let before = moment.saturating_sub(1);
        let action = format!(
            "{node} installs {leader}'s snapshot at index {last_index} and deletes {}",
            format_entry(index, entry)
        );
        let commit_index = recording.state(node, before).commit_index;
        let log_matches =
            recording.entry(node, last_index, before) == recording.entry(node, last_index, moment);
        if last_index <= commit_index {
            let text =
                (Topic::Snapshot, format!("{action}, although its commitIndex is already {commit_index}"));
            self.blame_step(node, moment, "§7", text);
        } else if index > last_index && log_matches {
            let text =
                (Topic::Snapshot, format!("{action}, although its log matches the snapshot's last entry"));
            self.blame_step(node, moment, "§7", text);
        } else {
            self.add_step_line(Priority::LOST_ENTRY, node, moment, "§7", (Topic::Snapshot, action));
        }
    }

    /// Explains the restore of a node's state machine from a snapshot at this index.
    pub(super) fn explain_restore(&mut self, node: NodeId, index: Index, until: Moment) {
        let is_restore = |record: &Record| {
            record.node == node && record.what == RecordKind::Restored && record.event().log_index() == index
        };
        let end = self.recording.trace_len(until).max(self.trace_limit(until));
        let Some((pos, record)) = self.records(0, end).rfind(|(_, record)| is_restore(record)) else {
            return;
        };
        let event = self.recording.trace().step_start(record.step);
        let is_message =
            |event: &Record| received_kind(event.what).is_some() && AdminEvent::of(event).is_none();
        let sender = event.filter(|(_, event)| is_message(event)).map(|(_, event)| event.peer);
        let owner = sender.map_or("its own".to_owned(), |sender| format!("{sender}'s"));
        let applied_index = state_index(record);
        let mut text = format!("{node} restores {owner} snapshot at index {index}");
        if applied_index != index {
            text += &format!(", which contains the state at index {applied_index}");
        }
        self.add_line(Priority::SNAPSHOT_RESTORED, pos, "§7", (Topic::Snapshot, text));
        self.trace_snapshot_origin(sender.unwrap_or(node), index, pos);
    }

    /// Explains a snapshot that the node wrote at this index, whether taken or received, and checks
    /// that it contains the right state.
    pub(super) fn explain_snapshot_write(&mut self, node: NodeId, index: Index, until: Moment) {
        let end = self.recording.trace_len(until).max(self.trace_limit(until));
        self.trace_snapshot_origin(node, index, end);
    }

    fn trace_snapshot_origin(&mut self, node: NodeId, index: Index, until: usize) {
        let is_write =
            |record: &Record| record.what == RecordKind::WroteSnapshot && record.event().log_index() == index;
        let is_own_write = |record: &Record| is_write(record) && record.node == node;
        let has_wrong_state = |record: &Record| is_own_write(record) && state_index(record) != index;
        let find_last = |predicate: &dyn Fn(&Record) -> bool| {
            self.records(0, until).rfind(|(_, record)| predicate(record))
        };
        let Some((pos, record)) =
            find_last(&has_wrong_state).or_else(|| find_last(&is_own_write)).or_else(|| find_last(&is_write))
        else {
            return;
        };
        let (node, applied_index) = (record.node, state_index(record));
        let event = self.recording.trace().step_start(record.step);
        let event = event.filter(|(_, event)| event.what == RecordKind::Received(Kind::InstallSnapshot));
        let (arrival, install) = event.unzip();
        let text = match install {
            Some(event) => format!("{node} installs {}'s snapshot at index {index}", event.peer),
            None => format!("{node} takes a snapshot at index {index}"),
        };
        if applied_index == index {
            return self.add_line(Priority::SNAPSHOT_ORIGIN, pos, "§7", (Topic::Snapshot, text));
        }
        let text = format!("{text}, which contains the state at index {applied_index}");
        let Some((arrival, sender)) = arrival.zip(install.map(|arrival| arrival.peer)) else {
            let text = match applied_index < index && self.applied_before(node, pos) >= index {
                true => format!(
                    "{node} compacts its log on disk up to index {index}, while its snapshot still \
                 has the old state at index {applied_index}"
                ),
                false => text,
            };
            return self.blame_at(pos, "§7", (Topic::Snapshot, text));
        };
        if let Some((chunk_sender, chunks)) = self.foreign_chunks(node, applied_index, arrival) {
            let noun = if chunks.len() == 1 { "chunk" } else { "chunks" };
            let text = (
                Topic::Snapshot,
                format!(
                    "{text}: it had received {noun} {} of {chunk_sender}'s snapshot at index {applied_index}",
                    join_list(chunks)
                ),
            );
            return self.blame_at(pos, "figure 13", text);
        }
        self.add_line(Priority::SNAPSHOT_CHUNK, pos, "§7", (Topic::Snapshot, text));
        let has_wrong_state =
            |record: &Record| is_write(record) && record.node == sender && state_index(record) != index;
        let send_pos = self.recording.trace().send_pos(arrival);
        match (self.records(0, pos).any(|(_, record)| has_wrong_state(record)), send_pos) {
            (true, _) => self.trace_snapshot_origin(sender, index, pos),
            (false, Some(send_pos)) if self.applied_before(sender, send_pos) == applied_index => {
                let text = format!(
                    "{sender} sends {node} a snapshot labelled index {index} that contains its \
                 current state, at index {applied_index}"
                );
                self.blame_at(send_pos, "§7", text);
            }
            (false, _) => {}
        }
    }

    /// Chunks of different snapshots must not be mixed. If the node had received chunks of the snapshot
    /// at `index` before this last chunk of another, returns their sender and their numbers.
    fn foreign_chunks(
        &self,
        node: NodeId,
        index: Index,
        last_chunk: usize,
    ) -> Option<(NodeId, BTreeSet<u32>)> {
        let is_on_node = |record: &Record| record.node == node;
        let chunk_of = |record: &Record| match (record.what, record.event().payload()) {
            (RecordKind::Received(_), Some(Payload::InstallSnapshot { piece: chunk_number @ 1.., .. })) => {
                Some(chunk_number)
            }
            _ => None,
        };
        chunk_of(self.record(last_chunk))?;
        let started = self
            .records(0, last_chunk)
            .rfind(|(_, record)| is_on_node(record) && record.what == RecordKind::Started);
        let since = started.map_or(0, |(pos, _)| pos);
        let mut chunks = self
            .records(since, last_chunk)
            .filter(|(_, record)| is_on_node(record) && record.event().log_index() == index)
            .filter_map(|(_, record)| Some((record.peer, chunk_of(record)?)))
            .peekable();
        let (sender, _) = *chunks.peek()?;
        Some((sender, chunks.filter(|(peer, _)| *peer == sender).map(|(_, chunk)| chunk).collect()))
    }

    /// A leader must restart a snapshot transfer if the follower has lost the first chunks. Checks and
    /// reports the leader's last message to the peer, if it is an InstallSnapshot.
    pub(super) fn check_last_snapshot_send(&mut self, leader: NodeId, peer: NodeId) {
        let is_sent_on =
            |record: &Record, from, to| is_sent(record) && (record.node, record.peer) == (from, to);
        let last_send = self.records(0, usize::MAX).rfind(|(_, record)| is_sent_on(record, leader, peer));
        let Some((pos, sent)) = last_send else { return };
        let Some(Payload::InstallSnapshot { last_index, piece: chunk_number }) = sent.event().payload()
        else {
            return;
        };
        let replies = self
            .records(0, pos)
            .filter(|(_, record)| is_sent_on(record, peer, leader) && is_chunk_reply(record));
        let received_chunks = replies.rev().find_map(|(_, reply)| match reply.event().payload() {
            Some(Payload::Other { index, count }) if index == last_index => Some(count),
            _ => None,
        });
        match received_chunks.filter(|received_chunks| received_chunks + 1 < chunk_number) {
            Some(received_chunks) => {
                self.add_restart(peer, pos);
                let text = format!(
                    "{leader} sends {peer} chunk {chunk_number} of its snapshot at index {last_index}, \
                 although {peer} reported having {received_chunks} chunks"
                );
                self.blame_at(pos, "figure 13", text);
            }
            None => {
                self.add_line(
                    Priority::SNAPSHOT_SENT,
                    pos,
                    "§7",
                    format!("{leader} sends {peer} its snapshot at index {last_index}"),
                );
            }
        }
    }

    /// The last index that a node had applied before this trace position.
    fn applied_before(&self, node: NodeId, pos: usize) -> Index {
        let is_apply = |record: &Record| record.node == node && record.what == RecordKind::Applied;
        let last_apply = self.records(0, pos).rfind(|(_, record)| is_apply(record));
        last_apply.map_or(0, |(_, record)| record.event().log_index())
    }

    /// The last index that a process restored from a snapshot, between its start at `since` and `pos`.
    pub(super) fn restored_before(&self, node: NodeId, since: usize, pos: usize) -> Index {
        let is_restore = |record: &Record| record.node == node && record.what == RecordKind::Restored;
        let restore = self.records(since, pos).rfind(|(_, record)| is_restore(record));
        restore.map_or(0, |(_, record)| record.event().log_index())
    }
}

/// The last index in the state of a snapshot that was written or restored. 0 for other records.
fn state_index(record: &Record) -> Index {
    let (TraceEvent::WroteSnapshot { applied, .. } | TraceEvent::Restored { applied, .. }) = record.event()
    else {
        return 0;
    };
    applied.into()
}

//! Explains a snapshot transfer that never finishes (figure 13).

use crate::recording::indexed_trace::is_receipt_of;
use crate::why::explainer::Explainer;
use crate::why::liveness::duration::MIN_FAILED_ATTEMPTS;
use crate::why::message_fields::Message;
use std::collections::BTreeMap;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_sim::trace::{Record, RecordKind};

impl Explainer<'_> {
    /// Blames the leader or the follower if a snapshot transfer to `node` repeatedly fails to advance.
    /// Only chunks that arrived after the node last accepted log entries are checked.
    pub(super) fn check_endless_snapshot(&mut self, node: NodeId, since_pos: usize) {
        let log_changes = self.recording.history(node).memory.changes.iter().rev();
        let mut log_change_events =
            log_changes.filter_map(|log_change| self.recording.step_event(node, log_change.frame));
        let last_append_pos = log_change_events
            .find(|(_, event)| is_receipt_of(event, "AppendEntries"))
            .map_or(0, |(pos, _)| pos);
        let later_records = self.records(since_pos.max(last_append_pos), usize::MAX);
        let chunk_positions: Vec<usize> = later_records
            .filter(|(_, record)| record.node == node && is_receipt_of(record, "InstallSnapshot"))
            .map(|(pos, _)| pos)
            .collect();
        let mut stalled_chunks_by_node: BTreeMap<NodeId, Vec<(usize, String)>> = BTreeMap::new();
        for (pos, text) in chunk_positions
            .windows(2)
            .filter_map(|adjacent_chunks| self.find_stalled_chunk(adjacent_chunks[0], adjacent_chunks[1]))
        {
            stalled_chunks_by_node.entry(self.record_at(pos).node).or_default().push((pos, text));
        }
        let mut stalled_chunks =
            stalled_chunks_by_node.into_values().max_by_key(Vec::len).unwrap_or_default();
        stalled_chunks.sort();
        let positions: Vec<usize> = stalled_chunks.iter().map(|(pos, _)| *pos).collect();
        if self.first_of_sustained_failures(&positions).is_some() {
            // Even in a correct snapshot transfer, the first few chunks may make no progress, so blame a later
            // chunk.
            let blamed_chunk_index = (MIN_FAILED_ATTEMPTS - 1..stalled_chunks.len())
                .find(|i| self.peer_replied_since_snapshot(positions[*i]));
            let (pos, text) =
                stalled_chunks.swap_remove(blamed_chunk_index.unwrap_or(MIN_FAILED_ATTEMPTS - 1));
            self.blame_record(pos, "figure 13", text);
        }
    }

    /// Returns true if the node of the trace record at `pos` has received an InstallSnapshot reply from
    /// the record's peer since the node last took a snapshot. If so, an unresponsive peer cannot be the
    /// reason for switching to the newer snapshot.
    fn peer_replied_since_snapshot(&self, pos: usize) -> bool {
        let Record { node, peer, .. } = *self.record_at(pos);
        let is_reply = |record: &Record| {
            let request = self.recording.trace().step_start(record.cause);
            record.peer == peer
                && matches!(record.what, RecordKind::Received(_))
                && request.is_some_and(|(_, request)| is_receipt_of(request, "InstallSnapshot"))
        };
        let since_pos = self.last_record_pos(node, RecordKind::WroteSnapshot, 0, pos).unwrap_or(0);
        self.records(since_pos, pos + 1).any(|(_, record)| record.node == node && is_reply(record))
    }

    /// Returns true if `node`'s commitIndex increases within a few election timeouts after trace
    /// position `pos`.
    fn commit_advances_soon(&self, node: NodeId, pos: usize) -> bool {
        let recording = self.recording;
        let frame = self.recording.frame_before(pos);
        let commit_index = recording.state(node, frame).commit_index;
        let deadline = self
            .record_at(pos)
            .time
            .saturating_add(recording.election_timeout_min().saturating_mul(MIN_FAILED_ATTEMPTS as u64));
        recording
            .history(node)
            .first_frame_where(frame, |state| state.commit_index > commit_index)
            .is_some_and(|frame| recording.frames()[frame].time <= deadline)
    }

    /// Compares two snapshot chunks that arrived consecutively at a follower. If the transfer did not
    /// advance from the first to the second, returns the trace position and a description of the step
    /// responsible.
    fn find_stalled_chunk(&self, first_pos: usize, second_pos: usize) -> Option<(usize, String)> {
        let trace = self.recording.trace();
        let record = self.record_at(first_pos);
        let node = record.node;
        let leader = record.peer;
        let send_pos = trace.send_pos(second_pos)?;
        let ((snapshot_index, chunk_number), (next_snapshot_index, next_chunk_number)) =
            (self.chunk_id(record)?, self.chunk_id(self.record_at(second_pos))?);
        let is_installed = self.recording.state(node, self.recording.frame_before(second_pos)).commit_index
            >= snapshot_index;
        // The follower must reject a chunk from an earlier term.
        if Term::from(record.term) < self.recording.state(node, self.recording.frame_before(first_pos)).term {
            return None;
        }
        let next_chunk_text = self.fields.format_message(self.record_at(send_pos));
        if next_snapshot_index != snapshot_index {
            let text = format!(
                "{leader} sends {node} {next_chunk_text}, abandoning its unfinished snapshot at index {snapshot_index}"
            );
            // A leader may switch to a newer snapshot if the follower does not respond, or replies that it has
            // no chunks.
            let has_responded = self.records(trace.send_pos(first_pos)?, send_pos).any(|(_, reply)| {
                (reply.node, reply.peer) == (leader, node)
                    && matches!(reply.what, RecordKind::Received(_))
                    && !matches!(self.fields.read(reply), Message::Custom { index: Some(_), count: 0 })
                    && trace
                        .step_start(reply.cause)
                        .is_some_and(|(_, event)| is_receipt_of(event, "InstallSnapshot"))
            });
            return (has_responded && !is_installed && !self.commit_advances_soon(node, send_pos))
                .then_some((send_pos, text));
        }
        let (arrival_pos, reply) = self.records(first_pos, send_pos).find(|(_, reply)| {
            (reply.node, reply.cause) == (leader, record.step)
                && matches!(reply.what, RecordKind::Received(_))
        })?;
        let is_accepted = if let Message::Custom { count: received_count, .. } = self.fields.read(reply) {
            received_count >= chunk_number
        } else {
            reply.granted()? && self.fields.read(reply).last_index()? >= snapshot_index
        };
        (next_chunk_number <= chunk_number).then(|| match is_accepted {
            true => (
                arrival_pos,
                format!(
                    "{leader} does not advance{}: it next sends {next_chunk_text}",
                    self.fields.format_trigger(reply)
                ),
            ),
            false => (
                first_pos,
                format!("{node} does not acknowledge {leader}'s {}", self.fields.format_message(record)),
            ),
        })
    }

    /// The snapshot index and the chunk number of an InstallSnapshot. A whole snapshot has number 0.
    fn chunk_id(&self, record: &Record) -> Option<(Index, u32)> {
        let Message::InstallSnapshot { last_index, chunk } = self.fields.read(record) else { return None };
        Some((last_index?, chunk.unwrap_or(0)))
    }
}

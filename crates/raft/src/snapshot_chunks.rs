//! Chunked snapshots (§7, figure 13), for states that are too large for one message.
//!
//! The driver determines the number of chunks. The leader sends one, waits for the follower to report
//! how many it has received, and sends the next; with flow control, [several](crate::chunk_window) are in flight. A chunk
//! also acts as a heartbeat, and the heartbeat timer resends a lost one. The follower persists nothing until it has all
//! chunks, so a restart discards them.

use crate::chunk_window::ChunkWindow;
use crate::effects::Effects;
use crate::message::{Body, Extension, Message};
use crate::node::Node;
use crate::progress::PartialSnapshot;
use crate::types::{Index, NodeId, Role, Snapshot};

impl<C: Clone> Node<C> {
    /// §7: sends a snapshot, because the log no longer has the entries that the receiver needs. Any chunks in flight
    /// count as lost.
    pub(crate) fn send_snapshot(&mut self, peer_slot: usize, out: &mut impl Effects<C>) {
        if let Some(link) = self.links.get_mut(peer_slot) {
            link.chunks.rewind(self.now);
        }
        self.send_next_chunks(peer_slot, out);
    }

    fn send_next_chunks(&mut self, peer_slot: usize, out: &mut impl Effects<C>) {
        let preferred_snapshot = self.preferred_snapshot();
        let to = self.state.voters[peer_slot];
        let match_index = self.state.progress[peer_slot].match_index;
        let partial_snapshot = self.snapshot_transfers.snapshot_for(to, match_index, preferred_snapshot);
        let PartialSnapshot { snapshot, arrived: received_chunk_count } = partial_snapshot;
        let chunk_count = out.pieces(&snapshot);
        let is_new_transfer = self.snapshot_in_flight_to(to) != Some(snapshot);
        if let Some(link) = self.links.get_mut(peer_slot).filter(|_| is_new_transfer) {
            link.chunks = ChunkWindow::default();
        }
        // Without flow control, a snapshot that fits in one message needs no transfer state, and entries can follow it.
        if chunk_count > 1 || self.features.flow_control {
            self.snapshot_transfers.record_chunk_sent(to, partial_snapshot, self.features.flow_control);
            self.follower(peer_slot).on_chunk_sent();
        }
        if chunk_count <= 1 {
            self.follower(peer_slot).on_snapshot_sent(snapshot.last_index);
            let body = Body::InstallSnapshot(snapshot);
            return out.send(to, Message { term: self.state.current_term, body });
        }
        let first = received_chunk_count.min(chunk_count - 1);
        let chunks = match self.links.get_mut(peer_slot) {
            Some(link) => {
                link.chunks.take_sendable(first, chunk_count, out.chunks_that_fit(&snapshot), self.now)
            }
            None => first..first + 1,
        };
        for piece in chunks {
            self.send_extension(to, Extension::Piece { snapshot, piece, pieces: chunk_count }, out);
        }
    }

    /// Handles InstallSnapshot with an offset (figure 13): stores the chunk if it is the next one. After
    /// the last chunk, installs the snapshot and replies as for an unchunked one.
    pub(crate) fn receive_chunk(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        (snapshot, chunk_index, chunk_count): (Snapshot, u32, u32),
        out: &mut impl Effects<C>,
    ) {
        self.note_committed_entry(snapshot.last_term, snapshot.last_index);
        // The decision functions in `Rules` only know InstallSnapshot, so present the chunk as one.
        let request = Message { term: message.term, body: Body::InstallSnapshot(snapshot) };
        if !self.accept_leader(from, &request, snapshot.last_index, out) {
            return;
        }
        // If the snapshot is not needed, acknowledge all of it, so that the leader stops sending chunks.
        if (self.rules.install)(&self.rule_view(from, &request)).is_none() {
            return self.install_and_ack_snapshot(from, &request, snapshot, out);
        }
        let incoming = self.snapshot_transfers.incoming;
        let mut received_chunk_count =
            (self.rules.arrived)(&self.rule_view(from, &request), incoming.as_ref());
        // A duplicate or out-of-order chunk is not stored. The reply tells the leader where to resume.
        if chunk_index == received_chunk_count {
            out.keep_piece_of(&snapshot, chunk_index, chunk_count);
            // The driver stores the data under the identifier that came with the first chunk.
            let first_chunk_snapshot =
                incoming.filter(|_| chunk_index > 0).map_or(snapshot, |incoming| incoming.snapshot);
            let snapshot = Snapshot { state: first_chunk_snapshot.state, ..snapshot };
            received_chunk_count += 1;
            if received_chunk_count >= chunk_count {
                self.snapshot_transfers.incoming = None;
                let request = Message { term: message.term, body: Body::InstallSnapshot(snapshot) };
                return self.install_and_ack_snapshot(from, &request, snapshot, out);
            }
            self.snapshot_transfers.incoming =
                Some(PartialSnapshot { snapshot, arrived: received_chunk_count });
        }
        // The chunk need not be durable, but the term in the reply must be.
        self.persist(None, out);
        self.send_extension(
            from,
            Extension::PieceReply { last_index: snapshot.last_index, arrived: received_chunk_count },
            out,
        );
    }

    /// Handles a chunk reply by sending the next chunk. A lower count than expected means that the
    /// follower has restarted or that the reply is stale; the next heartbeat resolves this.
    pub(crate) fn receive_chunk_reply(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        (last_index, received_chunk_count): (Index, u32),
        out: &mut impl Effects<C>,
    ) {
        // Ignore replies to chunks that this node sent in an earlier term.
        if self.state.role != Role::Leader || message.term != self.state.current_term {
            return;
        }
        // A late reply must not restart a snapshot that the follower has acknowledged.
        let needs_snapshot = |peer_slot: &usize| self.state.progress[*peer_slot].match_index < last_index;
        let Some(peer_slot) = self.state.slot(from).filter(needs_snapshot) else { return };
        let partial_snapshot = self.snapshot_transfers.record_chunk_reply(from, self.rules.snapshot_patience);
        // A reply about a different snapshot shows that the follower is alive, but its chunk count does
        // not apply to the snapshot being sent.
        let Some(partial_snapshot) =
            partial_snapshot.filter(|partial_snapshot| partial_snapshot.snapshot.last_index == last_index)
        else {
            return;
        };
        let previous_chunk_count = partial_snapshot.arrived;
        partial_snapshot.arrived = (self.rules.resume_at)(previous_chunk_count, received_chunk_count);
        let arrived = partial_snapshot.arrived;
        let window = self.links.get_mut(peer_slot).map(|link| &mut link.chunks);
        // Send only on progress, or once for each gap. Otherwise each duplicate reply would start another stream of chunks.
        if arrived > previous_chunk_count {
            if let Some(window) = window {
                window.on_progress(arrived, self.now);
            }
            self.send_next_chunks(peer_slot, out);
        } else if arrived == 0 && previous_chunk_count > 0 {
            // The follower needs the snapshot from its first chunk again, so switch to the latest snapshot.
            partial_snapshot.snapshot = *self.state.log.snapshot();
            if let Some(window) = window {
                *window = ChunkWindow::default();
            }
        } else if arrived == previous_chunk_count
            && window.is_some_and(|window| window.on_repeated_reply(arrived, self.now))
        {
            self.send_snapshot(peer_slot, out);
        }
    }
}

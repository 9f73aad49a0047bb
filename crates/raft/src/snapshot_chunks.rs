//! Snapshots in pieces (§7, figure 13), for states that are too large for one message.
//!
//! The driver says in how many pieces a snapshot is sent. The leader sends one, waits until the follower says how many
//! have arrived, and sends the next. A piece is also a heartbeat, and the heartbeat timer repeats one that may be lost.
//! The follower changes nothing on its disk until it has all of them. If it restarts, the pieces are lost.

use crate::effects::Effects;
use crate::message::{Body, Extension, Message};
use crate::node::Node;
use crate::progress::{Mode, Partial};
use crate::types::{Index, NodeId, Role, Snapshot};

impl<C: Clone> Node<C> {
    /// §7: sends a snapshot, because the log no longer has the entries that the receiver needs.
    pub(crate) fn send_snapshot(&mut self, slot: usize, out: &mut impl Effects<C>) {
        let (to, progress) = (self.state.voters[slot], &mut self.state.progress[slot]);
        let next = self.pieces.next_for(to, progress.match_index, *self.state.log.snapshot());
        let Partial { snapshot, arrived } = next;
        let pieces = out.pieces(&snapshot);
        if pieces <= 1 {
            progress.sent(snapshot.last_index);
            let body = Body::InstallSnapshot(snapshot);
            return out.send(to, Message { term: self.state.current_term, body });
        }
        progress.mode = Mode::Probe;
        self.pieces.sent(to, next);
        let piece = arrived.min(pieces - 1);
        self.send_extension(to, Extension::Piece { snapshot, piece, pieces }, out);
    }

    /// Figure 13, InstallSnapshot with an offset: keeps the piece if it is the next one. With the last piece, the follower
    /// installs the snapshot and answers as if it had come in one.
    pub(crate) fn receive_piece(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        (snapshot, piece, pieces): (Snapshot, u32, u32),
        out: &mut impl Effects<C>,
    ) {
        let whole = Message { term: message.term, body: Body::InstallSnapshot(snapshot) };
        if !self.follows(from, &whole, snapshot.last_index, out) {
            return;
        }
        if (self.rules.install)(&self.view(from, &whole)).is_none() {
            return self.take_snapshot_of(from, &whole, snapshot, out);
        }
        let incoming = self.pieces.incoming;
        let mut arrived = (self.rules.arrived)(&self.view(from, &whole), incoming.as_ref());
        if piece == arrived {
            out.keep_piece_of(&snapshot, piece, pieces);
            let first = incoming.filter(|_| piece > 0).map_or(snapshot, |incoming| incoming.snapshot);
            let snapshot = Snapshot { state: first.state, ..snapshot };
            arrived += 1;
            if arrived >= pieces {
                self.pieces.incoming = None;
                let whole = Message { term: message.term, body: Body::InstallSnapshot(snapshot) };
                return self.take_snapshot_of(from, &whole, snapshot, out);
            }
            self.pieces.incoming = Some(Partial { snapshot, arrived });
        }
        self.persist(None, out);
        self.send_extension(from, Extension::PieceReply { last_index: snapshot.last_index, arrived }, out);
    }

    /// The leader sends the next piece. If fewer have arrived than it believed, the receiver has restarted, or the answer
    /// is an old one; the next heartbeat finds out.
    pub(crate) fn receive_piece_reply(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        (last_index, arrived): (Index, u32),
        out: &mut impl Effects<C>,
    ) {
        if self.state.role != Role::Leader || message.term != self.state.current_term {
            return;
        }
        // A late reply must not restart a snapshot that the follower has acknowledged.
        let lacks_it = |slot: &usize| self.state.progress[*slot].match_index < last_index;
        let Some(slot) = self.state.slot(from).filter(lacks_it) else { return };
        let begun = self.pieces.replied(from, self.feature_rules.snapshot_patience);
        let Some(begun) = begun.filter(|begun| begun.snapshot.last_index == last_index) else { return };
        let before = begun.arrived;
        begun.arrived = (self.rules.resume_at)(before, arrived);
        if begun.arrived > before {
            self.send_snapshot(slot, out);
        } else if begun.arrived == 0 && before > 0 {
            // The follower starts over, so it may as well receive the latest snapshot.
            begun.snapshot = *self.state.log.snapshot();
        }
    }
}

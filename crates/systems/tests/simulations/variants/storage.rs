//! Persistence and snapshots, and which messages wait for the disk.

use super::catalog::Variant;
use super::log::Log;
use super::message::{Body, Message, SendTime};
use super::node::{Io, Node};
use whitewater_check::membership::Membership;
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_sim::contract_types::{HardState, Snapshot};

impl Node {
    pub(super) fn persist_vote(&mut self, term: Term, vote: Option<NodeId>, io: &mut Io<'_>) {
        (self.term, self.vote, self.storage.dirty) = (term, vote, true);
        io.write(Some(HardState { term, vote }), None);
    }

    pub(super) fn persist_entries(&mut self, from: Index, entries: &[Entry], io: &mut Io<'_>) {
        self.log.replace_suffix(from, entries);
        self.storage.dirty = true;
        io.write(None, Some((from, entries)));
    }

    pub(super) fn sync(&mut self, io: &mut Io<'_>) {
        if !std::mem::take(&mut self.storage.dirty) {
            return;
        }
        let written = (self.term, self.log.last_index());
        if self.has(Variant::AsyncStorage) {
            self.storage.pending_syncs.push_back((written, vec![]));
            io.sync_async(0);
        } else {
            self.storage.durable = written;
            io.sync();
        }
    }

    pub(super) fn on_sync_complete(&mut self, io: &mut Io<'_>) {
        let (written, messages) = self.storage.pending_syncs.pop_front().expect("a sync is pending");
        self.storage.durable = written;
        for (to, message) in messages {
            io.send(to, &message);
        }
    }

    pub(super) fn send(&mut self, to: NodeId, body: Body, io: &mut Io<'_>) {
        self.reply(to, SendTime { step: io.step(), clock: io.clock() }, body, io);
    }

    pub(super) fn reply(&mut self, to: NodeId, sent_at: SendTime, body: Body, io: &mut Io<'_>) {
        self.sync(io);
        let needs_durability = !self.is_leader()
            && !matches!(body, Body::VoteReply(false) | Body::Rejected { .. } | Body::HeartbeatReply);
        let message = Message { term: self.term, sent_at, body };
        match self.storage.pending_syncs.back_mut() {
            Some((_, waiting)) if needs_durability => waiting.push((to, message)),
            pending => {
                Variant::AsyncStorage.record_deviation_if(
                    pending.is_some_and(|(written, _)| written.0 > self.storage.durable.0),
                );
                io.send(to, &message);
            }
        }
    }

    pub(super) fn capture_snapshot(&self, io: &mut Io<'_>) -> Snapshot {
        let state = io.capture();
        if let Some(bytes) = self.log.configuration(self.applied).1.to_bytes() {
            io.attach(state, &bytes);
        }
        let last_term = self.log.term(self.applied).expect("the last applied entry is in the log");
        Snapshot { last_index: self.applied, last_term, state }
    }

    pub(super) fn compact(&mut self, io: &mut Io<'_>) {
        // A node that is still joining does not know the configuration at its applied index.
        if self.applied == self.snapshot.last_index || self.log.configuration(self.applied).1.voters == 0 {
            return;
        }
        self.snapshot = self.capture_snapshot(io);
        io.write_snapshot(None, self.snapshot, None);
        self.storage.dirty = true;
        self.sync(io);
        let trailing = if self.has(Variant::TrailingLog) { 5 } else { 0 };
        self.log.compact(self.applied.saturating_sub(trailing));
    }

    pub(super) fn install_snapshot(&mut self, snapshot: Snapshot, io: &mut Io<'_>) -> Body {
        let index = snapshot.last_index;
        if index > self.known_commit && !self.log.contains((snapshot.last_term, index)) {
            io.write_snapshot(None, snapshot, Some((index + 1, &[])));
            self.storage.dirty = true;
            self.sync(io);
            self.restore(snapshot, io);
        }
        self.advance_known_commit(index);
        Body::Accepted { index, commit: self.commit }
    }

    pub(super) fn restore(&mut self, snapshot: Snapshot, io: &mut Io<'_>) {
        let index = snapshot.last_index;
        let members =
            Membership::from_bytes(io.attached(snapshot.state)).expect("a snapshot has a configuration");
        io.restore(snapshot);
        self.log = Log::new((snapshot.last_term, index), members);
        (self.snapshot, self.members) = (snapshot, members);
        (self.known_commit, self.commit, self.applied) = (index, index, index);
    }
}

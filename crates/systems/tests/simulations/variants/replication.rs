//! Log replication and commitment.

use super::catalog::Variant;
use super::message::{Body, Message, Position};
use super::node::{Io, Node};
use whitewater_check::types::{Command, Entry, Index, NodeId};

const ENTRIES_PER_APPEND: usize = 32;

impl Node {
    pub(super) fn append(&mut self, command: Option<Command>, io: &mut Io<'_>) {
        self.persist_entries(self.log.last_index() + 1, &[Entry { term: self.term, command }], io);
        self.update_configuration();
        self.sync(io);
        self.peers().for_each(|peer| self.replicate(peer, io));
    }

    pub(super) fn tick(&mut self, io: &mut Io<'_>) {
        if !self.is_leader() {
            return;
        }
        if self.transfer.is_some_and(|(_, deadline)| io.clock() >= deadline) {
            self.end_transfer(None, io);
        }
        if self.options.check_quorum
            && io.clock().abs_diff(self.leader_state.checked_at) >= self.election_timeout.1
        {
            self.leader_state.checked_at = io.clock();
            if !self.members.has_quorum(std::mem::take(&mut self.leader_state.active) | self.id.bit()) {
                return self.step_down(io);
            }
        }
        io.set_interval_timer(self.heartbeat);
        self.broadcast(io);
    }

    pub(super) fn broadcast(&mut self, io: &mut Io<'_>) {
        for peer in self.peers() {
            if self.has(Variant::BareHeartbeats) {
                let commit = self.commit.min(self.leader_state.peers[peer.slot()].match_index);
                self.send(peer, Body::Heartbeat { commit }, io);
            } else {
                self.replicate(peer, io);
            }
        }
    }

    fn replicate(&mut self, to: NodeId, io: &mut Io<'_>) {
        let index = self.leader_state.peers[to.slot()].next_index - 1;
        let Some(term) = self.log.term(index) else {
            let snapshot =
                if self.has(Variant::SnapshotOnDemand) { self.capture_snapshot(io) } else { self.snapshot };
            Variant::SnapshotOnDemand.record_deviation_if(snapshot.last_index > self.snapshot.last_index);
            return self.send(to, Body::InstallSnapshot(snapshot), io);
        };
        Variant::TrailingLog.record_deviation_if(index < self.snapshot.last_index);
        let entries: Vec<_> =
            self.log.entries_after(index).iter().take(ENTRIES_PER_APPEND).copied().collect();
        if self.has(Variant::Pipelining) {
            let peer = &mut self.leader_state.peers[to.slot()];
            Variant::Pipelining
                .record_deviation_if((1..index).contains(&peer.match_index) && !entries.is_empty());
            peer.next_index += entries.len() as Index;
        }
        self.send(to, Body::Append { previous: (term, index), entries, commit: self.commit }, io);
    }

    pub(super) fn handle_append(
        &mut self,
        previous: Position,
        entries: &[Entry],
        commit: Index,
        io: &mut Io<'_>,
    ) -> Body {
        if previous.1 > self.known_commit && !self.log.contains(previous) {
            return Body::Rejected { next: self.known_commit + 1 };
        }
        let is_new = |(index, entry): (Index, &Entry)| {
            index > self.known_commit && !self.log.contains((entry.term, index))
        };
        if let Some(offset) = (previous.1 + 1..).zip(entries).position(is_new) {
            let from = previous.1 + 1 + offset as Index;
            if self.has(Variant::SeparateTruncation) && from <= self.log.last_index() {
                self.persist_entries(from, &[], io);
                Variant::SeparateTruncation
                    .record_deviation_if(self.log.configuration(from).1 != self.members);
                return Body::Rejected { next: from };
            }
            self.persist_entries(from, &entries[offset..], io);
        }
        self.update_configuration();
        let index = previous.1 + entries.len() as Index;
        self.advance_known_commit(commit.min(index));
        Body::Accepted { index, commit: self.commit }
    }

    pub(super) fn handle_reply(&mut self, from: NodeId, reply: &Message, io: &mut Io<'_>) {
        if !self.is_leader() || reply.term != self.term || reply.sent_at.step == 0 {
            return;
        }
        self.leader_state.active |= from.bit();
        let last_index = self.log.last_index();
        let peer = &mut self.leader_state.peers[from.slot()];
        let is_latest = peer.last_acked < Some(reply.sent_at);
        peer.last_acked = peer.last_acked.max(Some(reply.sent_at));
        let mut should_send = is_latest && peer.match_index < last_index;
        if let Body::Accepted { index, commit } = reply.body {
            peer.next_index = peer.next_index.max(index + 1);
            should_send = index > peer.match_index && peer.next_index <= last_index;
            peer.match_index = peer.match_index.max(index);
            if self.has(Variant::CommitFromFollowers) {
                Variant::CommitFromFollowers.record_deviation_if(commit > self.known_commit);
                self.advance_known_commit(commit);
            }
        } else if let Body::Rejected { next } = reply.body {
            peer.next_index = next.max(peer.match_index + 1);
        }
        if should_send {
            self.replicate(from, io);
        }
        self.continue_transfer(from, io);
    }

    pub(super) fn advance_known_commit(&mut self, index: Index) {
        self.known_commit = self.known_commit.max(index);
    }

    pub(super) fn count_replicas(&mut self) {
        if !self.is_leader() {
            return;
        }
        for index in (self.known_commit + 1..=self.log.last_index()).rev() {
            let self_bit = if self.storage.durable >= (self.term, index) { self.id.bit() } else { 0 };
            let replicas = self_bit | self.peers_with(|peer| peer.match_index >= index);
            if index >= self.leader_state.first_index && self.members.has_quorum(replicas) {
                return self.advance_known_commit(index);
            }
            if self.has(Variant::CommitsWhenAllStore)
                && (self.members.voters | self.members.outgoing) & !replicas == 0
            {
                Variant::CommitsWhenAllStore.record_deviation_if(true);
                return self.advance_known_commit(index);
            }
        }
    }

    /// Publishes the commit index and applies entries, or schedules that as background work.
    pub(super) fn publish_commit(&mut self, in_background: bool, io: &mut Io<'_>) {
        if in_background {
            self.apply(io);
        }
        if self.commit < self.known_commit
            && (in_background || !self.is_leader() || !self.has(Variant::DeferredCommit))
        {
            Variant::DeferredCommit.record_deviation_if(
                in_background && self.log.configuration(self.known_commit).1 != self.members,
            );
            self.commit = self.known_commit;
            self.update_configuration();
        }
        if !self.has(Variant::BackgroundApply) {
            self.apply(io);
        }
        if self.applied < self.known_commit && !std::mem::replace(&mut self.has_background_work, true) {
            io.set_timer(0, self.heartbeat / 3);
        }
    }
}

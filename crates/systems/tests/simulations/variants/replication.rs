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
        if !self.leads() {
            return;
        }
        if self.transfer.is_some_and(|(_, deadline)| io.clock() >= deadline) {
            self.end_transfer(None, io);
        }
        if self.options.check_quorum
            && io.clock().abs_diff(self.leadership.checked_at) >= self.election_timeout.1
        {
            self.leadership.checked_at = io.clock();
            if !self.members.has_quorum(std::mem::take(&mut self.leadership.active) | self.id.bit()) {
                return self.step_down(io);
            }
        }
        io.set_interval_timer(self.heartbeat);
        self.broadcast(io);
    }

    pub(super) fn broadcast(&mut self, io: &mut Io<'_>) {
        for peer in self.peers() {
            if self.has(Variant::BareHeartbeats) {
                let commit = self.commit.min(self.leadership.peers[peer.slot()].matched);
                self.send(peer, Body::Heartbeat { commit }, io);
            } else {
                self.replicate(peer, io);
            }
        }
    }

    fn replicate(&mut self, to: NodeId, io: &mut Io<'_>) {
        let index = self.leadership.peers[to.slot()].next - 1;
        let Some(term) = self.log.term(index) else {
            let snapshot = if self.has(Variant::SnapshotOnDemand) { self.capture(io) } else { self.snapshot };
            Variant::SnapshotOnDemand.deviates_if(snapshot.last_index > self.snapshot.last_index);
            return self.send(to, Body::Install(snapshot), io);
        };
        Variant::TrailingLog.deviates_if(index < self.snapshot.last_index);
        let entries: Vec<_> = self.log.after(index).iter().take(ENTRIES_PER_APPEND).copied().collect();
        if self.has(Variant::Pipelining) {
            let peer = &mut self.leadership.peers[to.slot()];
            Variant::Pipelining.deviates_if((1..index).contains(&peer.matched) && !entries.is_empty());
            peer.next += entries.len() as Index;
        }
        self.send(to, Body::Append { previous: (term, index), entries, commit: self.commit }, io);
    }

    pub(super) fn accept(
        &mut self,
        previous: Position,
        entries: &[Entry],
        commit: Index,
        io: &mut Io<'_>,
    ) -> Body {
        if previous.1 > self.decided && !self.log.contains(previous) {
            return Body::Rejected { next: self.decided + 1 };
        }
        let is_new =
            |(index, entry): (Index, &Entry)| index > self.decided && !self.log.contains((entry.term, index));
        if let Some(offset) = (previous.1 + 1..).zip(entries).position(is_new) {
            let from = previous.1 + 1 + offset as Index;
            if self.has(Variant::SeparateTruncation) && from <= self.log.last_index() {
                self.persist_entries(from, &[], io);
                Variant::SeparateTruncation.deviates_if(self.log.configuration(from).1 != self.members);
                return Body::Rejected { next: from };
            }
            self.persist_entries(from, &entries[offset..], io);
        }
        self.update_configuration();
        let index = previous.1 + entries.len() as Index;
        self.decide(commit.min(index));
        Body::Accepted { index, commit: self.commit }
    }

    pub(super) fn track_reply(&mut self, from: NodeId, reply: &Message, io: &mut Io<'_>) {
        if !self.leads() || reply.term != self.term || reply.stamp.step == 0 {
            return;
        }
        self.leadership.active |= from.bit();
        let last = self.log.last_index();
        let peer = &mut self.leadership.peers[from.slot()];
        let is_latest = peer.answered < Some(reply.stamp);
        peer.answered = peer.answered.max(Some(reply.stamp));
        let mut sends = is_latest && peer.matched < last;
        if let Body::Accepted { index, commit } = reply.body {
            peer.next = peer.next.max(index + 1);
            sends = index > peer.matched && peer.next <= last;
            peer.matched = peer.matched.max(index);
            if self.has(Variant::CommitFromFollowers) {
                Variant::CommitFromFollowers.deviates_if(commit > self.decided);
                self.decide(commit);
            }
        } else if let Body::Rejected { next } = reply.body {
            peer.next = next.max(peer.matched + 1);
        }
        if sends {
            self.replicate(from, io);
        }
        self.continue_transfer(from, io);
    }

    pub(super) fn decide(&mut self, index: Index) {
        self.decided = self.decided.max(index);
    }

    pub(super) fn count_replicas(&mut self) {
        if !self.leads() {
            return;
        }
        for index in (self.decided + 1..=self.log.last_index()).rev() {
            let own = if self.storage.durable >= (self.term, index) { self.id.bit() } else { 0 };
            let holders = own | self.peers_with(|peer| peer.matched >= index);
            if index >= self.leadership.first && self.members.has_quorum(holders) {
                return self.decide(index);
            }
            if self.has(Variant::CommitsWhenAllStore)
                && (self.members.voters | self.members.outgoing) & !holders == 0
            {
                Variant::CommitsWhenAllStore.deviates_if(true);
                return self.decide(index);
            }
        }
    }

    /// Publishes the commit index and applies entries, or schedules that as background work.
    pub(super) fn publish(&mut self, in_background: bool, io: &mut Io<'_>) {
        if in_background {
            self.apply(io);
        }
        if self.commit < self.decided
            && (in_background || !self.leads() || !self.has(Variant::DeferredCommit))
        {
            Variant::DeferredCommit
                .deviates_if(in_background && self.log.configuration(self.decided).1 != self.members);
            self.commit = self.decided;
            self.update_configuration();
        }
        if !self.has(Variant::BackgroundApply) {
            self.apply(io);
        }
        if self.applied < self.decided && !std::mem::replace(&mut self.has_background_work, true) {
            io.set_timer(0, self.heartbeat / 3);
        }
    }
}

//! Client writes and reads.

use super::catalog::Variant;
use super::message::Body;
use super::node::{Io, Node, Read};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Observe;
use whitewater_check::types::{Command, NodeId};
use whitewater_sim::contract_types::NotLeader;

impl Node {
    pub(super) fn accepts_entries(&self) -> bool {
        self.leads() && self.transfer.is_none()
    }

    pub(super) fn can_read(&self) -> bool {
        self.leads() && (self.applied >= self.leadership.first || self.has(Variant::ReadsAtInitialEntry))
    }

    pub(super) fn request(&mut self, command: Command, read_only: bool, io: &mut Io<'_>) {
        match self.leader {
            _ if read_only && self.can_read() => self.read(self.id, command, io),
            _ if self.accepts_entries() => {
                self.waiting.insert(command);
                self.append(Some(command), io);
            }
            Some(leader) if read_only && self.has(Variant::FollowerReads) => {
                self.send(leader, Body::ReadIndex(command), io)
            }
            Some(leader) if !read_only && self.has(Variant::ForwardedWrites) => {
                self.waiting.insert(command);
                self.send(leader, Body::Propose(command), io);
            }
            hint => io.refuse(command, NotLeader { hint }),
        }
    }

    pub(super) fn apply(&mut self, io: &mut Io<'_>) {
        for index in self.applied + 1..=self.commit {
            let command = self.entry(index).command.filter(|command| Membership::of(*command).is_none());
            io.apply(index, command);
            let is_waiting = |command: &Command| self.waiting.remove(command);
            if let Some(command) = command.filter(is_waiting)
                && (self.leads() || self.has(Variant::ForwardedWrites))
            {
                Variant::ForwardedWrites.deviates_if(!self.leads());
                io.reply(command, index);
            }
        }
        self.applied = self.commit;
    }

    pub(super) fn read(&mut self, origin: NodeId, command: Command, io: &mut Io<'_>) {
        Variant::ReadsAtInitialEntry.deviates_if(self.commit < self.leadership.first);
        // The applied index suffices if only the leader replies to clients: none has seen a later entry.
        let index = if self.has(Variant::BackgroundApply) { self.applied } else { self.commit };
        let index = index.max(self.leadership.first);
        if origin == self.id && index <= self.applied && self.holds_lease(io) {
            Variant::LeaseFromAppends.deviates_if(true);
            return io.answer(command);
        }
        self.leadership.reads.push(Read { command, origin, index, step: io.step() });
        self.broadcast(io);
    }

    fn holds_lease(&self, io: &Io<'_>) -> bool {
        let Some(drift) = self.options.lease_drift else { return false };
        let length = self.election_timeout.0 * 99 / (100 + drift);
        let bound =
            self.peers_with(|peer| peer.answered.is_some_and(|sent| io.clock() < sent.clock + length));
        !self.leadership.sent_timeout_now && self.members.has_quorum(bound | self.id.bit())
    }

    fn is_confirmed(&self, read: &Read) -> bool {
        let heard =
            self.id.bit() | self.peers_with(|peer| peer.answered.is_some_and(|sent| sent.step >= read.step));
        if self.members.has_quorum(heard) {
            return true;
        }
        let blocks_elections =
            self.has(Variant::HalfConfirmsReads) && !self.is_changing() && !self.members.has_quorum(!heard);
        Variant::HalfConfirmsReads.deviates_if(blocks_elections);
        blocks_elections
    }

    pub(super) fn serve_reads(&mut self, io: &mut Io<'_>) {
        while self.leads() && self.leadership.reads.first().is_some_and(|read| self.is_confirmed(read)) {
            let Read { command, origin, index, .. } = self.leadership.reads.remove(0);
            if origin == self.id {
                self.confirmed_reads.push((command, index));
            } else {
                self.send(origin, Body::ReadIndexReply(command, index), io);
            }
        }
        for (command, _) in self.confirmed_reads.extract_if(.., |(_, index)| *index <= self.applied) {
            Variant::FollowerReads.deviates_if(self.leader.is_some());
            Variant::BackgroundApply.deviates_if(self.applied < self.commit);
            io.answer(command);
        }
    }
}

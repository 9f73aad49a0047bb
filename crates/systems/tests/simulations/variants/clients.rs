//! Client writes and reads.

use super::catalog::Variant;
use super::message::Body;
use super::node::{Io, Node, PendingRead};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Observe;
use whitewater_check::types::{Command, NodeId};
use whitewater_sim::contract_types::NotLeader;

impl Node {
    pub(super) fn accepts_entries(&self) -> bool {
        self.is_leader() && self.transfer.is_none()
    }

    pub(super) fn can_read(&self) -> bool {
        self.is_leader()
            && (self.applied >= self.leader_state.first_index || self.has(Variant::ReadsAtInitialEntry))
    }

    pub(super) fn handle_request(&mut self, command: Command, read_only: bool, io: &mut Io<'_>) {
        match self.leader {
            _ if read_only && self.can_read() => self.read(self.id, command, io),
            _ if self.accepts_entries() => {
                self.pending_commands.insert(command);
                self.append(Some(command), io);
            }
            Some(leader) if read_only && self.has(Variant::FollowerReads) => {
                self.send(leader, Body::ReadIndex(command), io)
            }
            Some(leader) if !read_only && self.has(Variant::ForwardedWrites) => {
                self.pending_commands.insert(command);
                self.send(leader, Body::Propose(command), io);
            }
            hint => io.refuse(command, NotLeader { hint }),
        }
    }

    pub(super) fn apply(&mut self, io: &mut Io<'_>) {
        for index in self.applied + 1..=self.commit {
            let command =
                self.entry(index).command.filter(|command| Membership::from_command(*command).is_none());
            io.apply(index, command);
            let is_waiting = |command: &Command| self.pending_commands.remove(command);
            if let Some(command) = command.filter(is_waiting)
                && (self.is_leader() || self.has(Variant::ForwardedWrites))
            {
                Variant::ForwardedWrites.record_deviation_if(!self.is_leader());
                io.reply(command, index);
            }
        }
        self.applied = self.commit;
    }

    pub(super) fn read(&mut self, origin: NodeId, command: Command, io: &mut Io<'_>) {
        Variant::ReadsAtInitialEntry.record_deviation_if(self.commit < self.leader_state.first_index);
        // The applied index suffices if only the leader replies to clients, because then no client
        // has seen a later entry.
        let index = if self.has(Variant::BackgroundApply) { self.applied } else { self.commit };
        let index = index.max(self.leader_state.first_index);
        if origin == self.id && index <= self.applied && self.holds_lease(io) {
            Variant::LeaseFromAppends.record_deviation_if(true);
            return io.answer(command);
        }
        self.leader_state.reads.push(PendingRead { command, origin, index, step: io.step() });
        self.broadcast(io);
    }

    fn holds_lease(&self, io: &Io<'_>) -> bool {
        let Some(drift) = self.options.lease_drift else { return false };
        let duration = self.election_timeout.0 * 99 / (100 + drift);
        let lease_voters =
            self.peers_with(|peer| peer.last_acked.is_some_and(|sent| io.clock() < sent.clock + duration));
        !self.leader_state.sent_timeout_now && self.members.has_quorum(lease_voters | self.id.bit())
    }

    fn is_confirmed(&self, read: &PendingRead) -> bool {
        let confirmed_by = self.id.bit()
            | self.peers_with(|peer| peer.last_acked.is_some_and(|sent| sent.step >= read.step));
        if self.members.has_quorum(confirmed_by) {
            return true;
        }
        let blocks_elections = self.has(Variant::HalfConfirmsReads)
            && !self.is_changing()
            && !self.members.has_quorum(!confirmed_by);
        Variant::HalfConfirmsReads.record_deviation_if(blocks_elections);
        blocks_elections
    }

    pub(super) fn serve_reads(&mut self, io: &mut Io<'_>) {
        while self.is_leader() && self.leader_state.reads.first().is_some_and(|read| self.is_confirmed(read))
        {
            let PendingRead { command, origin, index, .. } = self.leader_state.reads.remove(0);
            if origin == self.id {
                self.confirmed_reads.push((command, index));
            } else {
                self.send(origin, Body::ReadIndexReply(command, index), io);
            }
        }
        for (command, _) in self.confirmed_reads.extract_if(.., |(_, index)| *index <= self.applied) {
            Variant::FollowerReads.record_deviation_if(self.leader.is_some());
            Variant::BackgroundApply.record_deviation_if(self.applied < self.commit);
            io.answer(command);
        }
    }
}

//! How the Raft node with optional variants handles client writes and reads.

use super::catalog::Variant;
use super::message::Body;
use super::node::{Node, NodeEffects, PendingRead};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Observe;
use whitewater_check::types::{Command, NodeId};
use whitewater_sim::contract_types::NotLeader;

impl Node {
    pub(super) fn accepts_entries(&self) -> bool {
        self.is_leader() && self.pending_transfer.is_none()
    }

    pub(super) fn can_serve_reads(&self) -> bool {
        self.is_leader()
            && (self.applied_index >= self.leader_state.term_start_index
                || self.has_variant(Variant::ReadsAtInitialEntry))
    }

    pub(super) fn handle_request(&mut self, command: Command, read_only: bool, io: &mut NodeEffects<'_>) {
        self.wake(io);
        match self.leader {
            _ if read_only && self.is_leader() && self.options.drops_reads => {}
            _ if read_only && self.can_serve_reads() => self.start_read(self.id, command, io),
            _ if self.accepts_entries() => {
                self.pending_commands.insert(command);
                self.append_entry(Some(command), io);
            }
            Some(leader) if read_only && self.has_variant(Variant::FollowerReads) => {
                self.send(leader, Body::ReadIndex(command), io)
            }
            Some(leader) if !read_only && self.has_variant(Variant::ForwardedWrites) => {
                self.pending_commands.insert(command);
                self.send(leader, Body::Propose(command), io);
            }
            leader_hint => io.refuse(command, NotLeader { hint: leader_hint }),
        }
    }

    pub(super) fn apply_committed(&mut self, io: &mut NodeEffects<'_>) {
        for index in self.applied_index + 1..=self.commit_index {
            let command =
                self.entry(index).command.filter(|command| Membership::from_command(*command).is_none());
            io.apply(index, command);
            let remove_if_pending = |command: &Command| self.pending_commands.remove(command);
            if let Some(command) = command.filter(remove_if_pending)
                && (self.is_leader() || self.has_variant(Variant::ForwardedWrites))
            {
                Variant::ForwardedWrites.record_deviation_if(!self.is_leader());
                io.reply(command, index);
            }
        }
        self.applied_index = self.commit_index;
    }

    pub(super) fn start_read(&mut self, origin_node: NodeId, command: Command, io: &mut NodeEffects<'_>) {
        self.wake(io);
        Variant::ReadsAtInitialEntry
            .record_deviation_if(self.commit_index < self.leader_state.term_start_index);
        // Reading at the applied index is safe if only the leader replies to clients, because then no
        // client has seen the result of a later entry.
        let read_index =
            if self.has_variant(Variant::BackgroundApply) { self.applied_index } else { self.commit_index };
        let read_index = read_index.max(self.leader_state.term_start_index);
        if origin_node == self.id && read_index <= self.applied_index && self.holds_lease(io) {
            Variant::LeaseFromAppends.record_deviation_if(true);
            return io.answer(command);
        }
        self.leader_state.pending_reads.push(PendingRead {
            command,
            origin_node,
            read_index,
            received_at_step: io.step(),
        });
        self.broadcast_heartbeat(io);
    }

    fn holds_lease(&self, io: &NodeEffects<'_>) -> bool {
        let Some(max_drift_percent) = self.options.lease_drift_percent else { return false };
        let lease_duration = self.election_timeout.0 * 99 / (100 + max_drift_percent);
        let recently_acked_peers = self.peers_mask_where(|peer| {
            peer.last_acked_send_time.is_some_and(|send_time| io.clock() < send_time.clock + lease_duration)
        });
        !self.leader_state.sent_timeout_now && self.members.has_quorum(recently_acked_peers | self.id.bit())
    }

    fn is_read_confirmed(&self, pending_read: &PendingRead) -> bool {
        let confirming_nodes = self.id.bit()
            | self.peers_mask_where(|peer| {
                peer.last_acked_send_time
                    .is_some_and(|send_time| send_time.step >= pending_read.received_at_step)
            });
        if self.members.has_quorum(confirming_nodes) {
            return true;
        }
        let others_lack_quorum = self.has_variant(Variant::HalfConfirmsReads)
            && !self.is_changing_membership()
            && !self.members.has_quorum(!confirming_nodes);
        Variant::HalfConfirmsReads.record_deviation_if(others_lack_quorum);
        others_lack_quorum
    }

    pub(super) fn serve_reads(&mut self, io: &mut NodeEffects<'_>) {
        while self.is_leader()
            && self
                .leader_state
                .pending_reads
                .first()
                .is_some_and(|pending_read| self.is_read_confirmed(pending_read))
        {
            let PendingRead { command, origin_node, read_index, .. } =
                self.leader_state.pending_reads.remove(0);
            if origin_node == self.id {
                self.confirmed_reads.push((command, read_index));
            } else {
                self.send(origin_node, Body::ReadIndexReply(command, read_index), io);
            }
        }
        for (command, _) in
            self.confirmed_reads.extract_if(.., |(_, read_index)| *read_index <= self.applied_index)
        {
            Variant::FollowerReads.record_deviation_if(self.leader.is_some());
            Variant::BackgroundApply.record_deviation_if(self.applied_index < self.commit_index);
            io.answer(command);
        }
    }
}

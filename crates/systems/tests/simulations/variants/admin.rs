//! Membership changes and leadership transfers.

use super::catalog::Variant;
use super::message::{Body, Message};
use super::node::{Io, Node};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::contract_types::Transferred;

impl Node {
    pub(super) fn update_configuration(&mut self) {
        let mut members = self.log.configuration(Index::MAX).1;
        if self.has(Variant::ConfigurationOnCommit) {
            // A leader appends a configuration only after it has committed the previous one.
            self.advance_known_commit(
                self.log.configurations.iter().rev().nth(1).map_or(0, |(index, _)| *index),
            );
            let latest = std::mem::replace(&mut members, self.log.configuration(self.known_commit).1);
            Variant::ConfigurationOnCommit.record_deviation_if(members != latest);
        }
        if std::mem::replace(&mut self.members, members) != members && !self.is_leader() {
            (self.role, self.pre_vote_step) = (Role::Follower, None);
        }
    }

    /// Without a leader, nodes must learn from each other that a configuration has taken effect.
    pub(super) fn announce_commit(&self, to: NodeId, up_to: Index, io: &mut Io<'_>) {
        let index = up_to.clamp(self.log.base.1, self.commit);
        if let Some(term) = self.log.term(index).filter(|_| self.has(Variant::ConfigurationOnCommit)) {
            io.send(to, &Message { body: Body::Committed((term, index)), ..Message::default() });
        }
    }

    pub(super) fn is_changing(&self) -> bool {
        self.log.configuration(Index::MAX).0 > self.commit || self.members.is_joint()
    }

    pub(super) fn start_change(&mut self, target: Membership, io: &mut Io<'_>) {
        if !self.accepts_entries() || self.is_changing() || self.leader_state.pending_membership.is_some() {
            return io.change_refused();
        }
        self.leader_state.pending_membership = Some(target);
        if self.log.last_index() < self.leader_state.first_index {
            self.append(None, io);
        }
    }

    pub(super) fn continue_change(&mut self, io: &mut Io<'_>) {
        if !self.is_leader() || self.log.configuration(Index::MAX).0 > self.commit {
            return;
        }
        let has_committed_in_term = self.commit >= self.leader_state.first_index;
        if self
            .leader_state
            .pending_membership
            .take_if(|target| has_committed_in_term && *target == self.members)
            .is_some()
        {
            io.members_changed(self.members);
        }
        if !self.is_voter(self.id) {
            if !self.has(Variant::LearnerLeads) || self.members.learners & self.id.bit() == 0 {
                return self.step_down_after_removal(io);
            }
            Variant::LearnerLeads
                .record_deviation_if(self.commit > self.log.configuration(self.commit).0 + 3);
        }
        if has_committed_in_term && let Some(next) = self.next_configuration() {
            self.append(next.to_command(), io);
        }
    }

    fn next_configuration(&self) -> Option<Membership> {
        let current = self.members;
        if current.is_joint() {
            return Some(Membership { outgoing: 0, ..current });
        }
        let target = self.leader_state.pending_membership?;
        let new_voters = target.voters & !current.all_nodes();
        if self.has(Variant::LearnerFirst) && new_voters != 0 {
            Variant::LearnerFirst.record_deviation_if(true);
            return Some(Membership { learners: current.learners | new_voters, ..current });
        }
        let skips_joint_consensus =
            (target.voters ^ current.voters).count_ones() <= u32::from(self.options.single_changes);
        Some(Membership { outgoing: if skips_joint_consensus { 0 } else { current.voters }, ..target })
    }

    fn step_down_after_removal(&mut self, io: &mut Io<'_>) {
        self.broadcast(io);
        let successor = self.peers().find(|&peer| self.is_voter(peer) && self.is_caught_up(peer));
        if let Some(successor) = successor.filter(|_| self.has(Variant::TransferOnRemoval)) {
            Variant::TransferOnRemoval.record_deviation_if(true);
            self.send(successor, Body::TimeoutNow, io);
        }
        self.step_down(io);
    }

    fn is_caught_up(&self, peer: NodeId) -> bool {
        self.leader_state.peers[peer.slot()].match_index == self.log.last_index()
    }

    pub(super) fn start_transfer(&mut self, to: NodeId, io: &mut Io<'_>) {
        let is_busy =
            !self.accepts_entries() || self.is_changing() || self.leader_state.pending_membership.is_some();
        if is_busy || to == self.id || !self.is_voter(to) {
            return io.transferred(to, Transferred::Refused);
        }
        self.transfer = Some((to, io.clock() + self.election_timeout.1));
        self.continue_transfer(to, io);
    }

    pub(super) fn continue_transfer(&mut self, peer: NodeId, io: &mut Io<'_>) {
        if self.transfer.is_none_or(|(target, _)| target != peer) || !self.is_caught_up(peer) {
            return;
        }
        self.leader_state.sent_timeout_now = true;
        let term = if self.has(Variant::TermlessTimeoutNow) { 0 } else { self.term };
        io.send(peer, &Message { term, body: Body::TimeoutNow, ..Message::default() });
        if self.has(Variant::StepsDownOnTransfer) {
            Variant::StepsDownOnTransfer.record_deviation_if(true);
            self.step_down(io);
        }
    }

    /// Reports the outcome of a pending transfer. `leader` is the new leader, if one is known.
    pub(super) fn end_transfer(&mut self, leader: Option<NodeId>, io: &mut Io<'_>) {
        match self.transfer.take() {
            Some((target, _)) if leader == Some(target) => io.transfer_completed(target),
            Some((target, _)) => io.transferred(target, Transferred::GaveUp),
            None => {}
        }
    }
}

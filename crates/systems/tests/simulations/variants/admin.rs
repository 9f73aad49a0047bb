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
            self.decide(self.log.configurations.iter().rev().nth(1).map_or(0, |(index, _)| *index));
            let latest = std::mem::replace(&mut members, self.log.configuration(self.decided).1);
            Variant::ConfigurationOnCommit.deviates_if(members != latest);
        }
        if std::mem::replace(&mut self.members, members) != members && !self.leads() {
            (self.role, self.poll) = (Role::Follower, None);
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

    pub(super) fn start_change(&mut self, wanted: Membership, io: &mut Io<'_>) {
        if !self.accepts_entries() || self.is_changing() || self.leadership.wanted.is_some() {
            return io.change_refused();
        }
        self.leadership.wanted = Some(wanted);
        if self.log.last_index() < self.leadership.first {
            self.append(None, io);
        }
    }

    pub(super) fn continue_change(&mut self, io: &mut Io<'_>) {
        if !self.leads() || self.log.configuration(Index::MAX).0 > self.commit {
            return;
        }
        let is_established = self.commit >= self.leadership.first;
        if self.leadership.wanted.take_if(|wanted| is_established && *wanted == self.members).is_some() {
            io.members_changed(self.members);
        }
        if !self.is_voter(self.id) {
            if !self.has(Variant::LearnerLeads) || self.members.learners & self.id.bit() == 0 {
                return self.leave(io);
            }
            Variant::LearnerLeads.deviates_if(self.commit > self.log.configuration(self.commit).0 + 3);
        }
        if is_established && let Some(next) = self.next_configuration() {
            self.append(next.to_command(), io);
        }
    }

    fn next_configuration(&self) -> Option<Membership> {
        let now = self.members;
        if now.is_joint() {
            return Some(Membership { outgoing: 0, ..now });
        }
        let wanted = self.leadership.wanted?;
        let new = wanted.voters & !now.everybody();
        if self.has(Variant::LearnerFirst) && new != 0 {
            Variant::LearnerFirst.deviates_if(true);
            return Some(Membership { learners: now.learners | new, ..now });
        }
        let is_direct = (wanted.voters ^ now.voters).count_ones() <= u32::from(self.options.single_changes);
        Some(Membership { outgoing: if is_direct { 0 } else { now.voters }, ..wanted })
    }

    fn leave(&mut self, io: &mut Io<'_>) {
        self.broadcast(io);
        let successor = self.peers().find(|&peer| self.is_voter(peer) && self.is_caught_up(peer));
        if let Some(successor) = successor.filter(|_| self.has(Variant::TransferOnRemoval)) {
            Variant::TransferOnRemoval.deviates_if(true);
            self.send(successor, Body::TimeoutNow, io);
        }
        self.step_down(io);
    }

    fn is_caught_up(&self, peer: NodeId) -> bool {
        self.leadership.peers[peer.slot()].matched == self.log.last_index()
    }

    pub(super) fn start_transfer(&mut self, to: NodeId, io: &mut Io<'_>) {
        let is_busy = !self.accepts_entries() || self.is_changing() || self.leadership.wanted.is_some();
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
        self.leadership.sent_timeout_now = true;
        let term = if self.has(Variant::TermlessTimeoutNow) { 0 } else { self.term };
        io.send(peer, &Message { term, body: Body::TimeoutNow, ..Message::default() });
        if self.has(Variant::StepsDownOnTransfer) {
            Variant::StepsDownOnTransfer.deviates_if(true);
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

//! Membership changes and leadership transfers.

use super::catalog::Variant;
use super::message::{Body, Message};
use super::node::{Node, NodeEffects};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, NodeId};
use whitewater_sim::contract_types::Transferred;

impl Node {
    pub(super) fn update_configuration(&mut self) {
        let mut members = self.log.configuration_at(Index::MAX).1;
        if self.has_variant(Variant::ConfigurationOnCommit) {
            // A leader appends a configuration only after committing the previous configuration, so the
            // second-to-last configuration in the log must be committed.
            self.advance_known_commit_index(
                self.log.configurations.iter().rev().nth(1).map_or(0, |(index, _)| *index),
            );
            let latest_members =
                std::mem::replace(&mut members, self.log.configuration_at(self.known_commit_index).1);
            Variant::ConfigurationOnCommit.record_deviation_if(members != latest_members);
        }
        if std::mem::replace(&mut self.members, members) != members && !self.is_leader() {
            (self.role, self.pre_vote_start_step) = (Role::Follower, None);
        }
    }

    /// Sends this node's commit index, capped at `max_index`, to a peer. If configurations take effect only on
    /// commit and there is no leader, nodes must learn from each other which configuration is committed.
    pub(super) fn announce_commit_index(&self, to: NodeId, max_index: Index, io: &mut NodeEffects<'_>) {
        let index = max_index.clamp(self.log.last_compacted.1, self.commit_index);
        let announces =
            self.has_variant(Variant::ConfigurationOnCommit) || self.has_variant(Variant::CommitIndexInVotes);
        if let Some(term) = self.log.term_at(index).filter(|_| announces) {
            io.send(to, &Message { body: Body::CommitNotice((term, index)), ..Message::default() });
        }
    }

    pub(super) fn is_changing_membership(&self) -> bool {
        self.log.configuration_at(Index::MAX).0 > self.commit_index || self.members.is_joint()
    }

    pub(super) fn start_membership_change(&mut self, target_members: Membership, io: &mut NodeEffects<'_>) {
        if !self.accepts_entries()
            || self.is_changing_membership()
            || self.leader_state.pending_membership.is_some()
        {
            return io.change_refused();
        }
        self.leader_state.pending_membership = Some(target_members);
        if self.log.last_index() < self.leader_state.term_start_index {
            self.append_entry(None, io);
        }
    }

    pub(super) fn advance_membership_change(&mut self, io: &mut NodeEffects<'_>) {
        if !self.is_leader() || self.log.configuration_at(Index::MAX).0 > self.commit_index {
            return;
        }
        let has_committed_in_term = self.commit_index >= self.leader_state.term_start_index;
        if self
            .leader_state
            .pending_membership
            .take_if(|target_members| has_committed_in_term && *target_members == self.members)
            .is_some()
        {
            io.members_changed(self.members);
        }
        if !self.is_voter(self.id) {
            if !self.has_variant(Variant::LearnerLeads) || self.members.learners & self.id.bit() == 0 {
                return self.step_down_after_removal(io);
            }
            Variant::LearnerLeads
                .record_deviation_if(self.commit_index > self.log.configuration_at(self.commit_index).0 + 3);
        }
        if has_committed_in_term && let Some(next_members) = self.next_configuration() {
            self.append_entry(next_members.to_command(), io);
        }
    }

    fn next_configuration(&self) -> Option<Membership> {
        let current_members = self.members;
        if current_members.is_joint() {
            return Some(Membership { outgoing: 0, ..current_members });
        }
        let target_members = self.leader_state.pending_membership?;
        let new_voters = target_members.voters & !current_members.all_nodes();
        if self.has_variant(Variant::LearnerFirst) && new_voters != 0 {
            Variant::LearnerFirst.record_deviation_if(true);
            return Some(Membership { learners: current_members.learners | new_voters, ..current_members });
        }
        let skips_joint_consensus = (target_members.voters ^ current_members.voters).count_ones()
            <= u32::from(self.options.single_server_changes);
        Some(Membership {
            outgoing: if skips_joint_consensus { 0 } else { current_members.voters },
            ..target_members
        })
    }

    fn step_down_after_removal(&mut self, io: &mut NodeEffects<'_>) {
        self.broadcast_heartbeat(io);
        let transfer_target = self.peers().find(|&peer| self.is_voter(peer) && self.is_caught_up(peer));
        if let Some(transfer_target) =
            transfer_target.filter(|_| self.has_variant(Variant::TransferOnRemoval))
        {
            Variant::TransferOnRemoval.record_deviation_if(true);
            self.send(transfer_target, Body::TimeoutNow, io);
        }
        self.step_down(io);
    }

    pub(super) fn is_caught_up(&self, peer: NodeId) -> bool {
        self.leader_state.peer_progress[peer.slot()].match_index == self.log.last_index()
    }

    pub(super) fn can_transfer_to(&self, to: NodeId) -> bool {
        let is_busy = !self.accepts_entries()
            || self.is_changing_membership()
            || self.leader_state.pending_membership.is_some();
        !is_busy && to != self.id && self.is_voter(to)
    }

    pub(super) fn start_leader_transfer(&mut self, to: NodeId, io: &mut NodeEffects<'_>) {
        if self.options.ignores_transfers {
            return;
        }
        if !self.can_transfer_to(to) || to.0 + 1 == self.node_count && self.uses(Variant::Witness) {
            return io.transferred(to, Transferred::Refused);
        }
        self.pending_transfer = Some((to, io.clock() + self.election_timeout.1));
        self.advance_leader_transfer(to, io);
    }

    pub(super) fn advance_leader_transfer(&mut self, peer: NodeId, io: &mut NodeEffects<'_>) {
        if self.pending_transfer.is_none_or(|(transfer_target, _)| transfer_target != peer)
            || !self.is_caught_up(peer)
        {
            return;
        }
        self.send_timeout_now(peer, io);
    }

    pub(super) fn send_timeout_now(&mut self, peer: NodeId, io: &mut NodeEffects<'_>) {
        if self.uses(Variant::AnnouncesResignation) {
            self.step_down(io);
            return self.peers().for_each(|to| self.send(to, Body::Resignation { successor: peer }, io));
        }
        self.leader_state.sent_timeout_now = true;
        let term = if self.has_variant(Variant::TermlessTimeoutNow) { 0 } else { self.term };
        io.send(peer, &Message { term, body: Body::TimeoutNow, ..Message::default() });
        if self.has_variant(Variant::StepsDownOnTransfer) {
            Variant::StepsDownOnTransfer.record_deviation_if(true);
            self.step_down(io);
        }
    }

    /// Reports the outcome of the pending leadership transfer, if there is one. `leader` is the new leader,
    /// if known.
    pub(super) fn end_leader_transfer(&mut self, leader: Option<NodeId>, io: &mut NodeEffects<'_>) {
        match self.pending_transfer.take() {
            Some((transfer_target, _)) if leader == Some(transfer_target) => {
                io.transfer_completed(transfer_target)
            }
            Some((transfer_target, _)) => io.transferred(transfer_target, Transferred::GaveUp),
            None => {}
        }
    }
}

//! CheckQuorum (thesis §6.2), and protection against disruptive candidates (thesis §4.2.3).

use alloc::vec::Vec;

use crate::effects::Effects;
use crate::features::Time;
use crate::members::NodeSet;
use crate::message::{Body, Message};
use crate::node::Node;
use crate::types::{NodeId, Role};

impl<C: Clone> Node<C> {
    /// Returns true if this node has heard from a leader within the min election timeout. A leader
    /// counts itself as active while it is in contact with a quorum.
    pub(crate) fn has_active_leader(&self) -> bool {
        let timeout = self.features.election_timeout_min;
        match self.state.role {
            // Without CheckQuorum, a leader does not track replies, so it always counts as active.
            Role::Leader => !self.features.check_quorum || self.has_active_quorum(timeout),
            // Without PreVote and CheckQuorum the node has no clock, but peers may still request a
            // pre-vote. A known leader then counts as active until the election timer fires.
            Role::Follower | Role::Candidate if !self.features.pre_vote && !self.features.check_quorum => {
                self.state.leader.is_some()
            }
            Role::Follower | Role::Candidate => self
                .last_contact
                .leader_contact_time
                .is_some_and(|last_contact| self.now.saturating_sub(last_contact) < timeout),
        }
    }

    /// Returns true if this leader has heard from a majority, itself included, within the timeout.
    fn has_active_quorum(&self, timeout: Time) -> bool {
        // The leader receives no replies from itself, so it always counts itself as active.
        let is_active = |(member_slot, &last_contact): (usize, &Time)| {
            member_slot == self.own_member_slot
                || (self.rules.is_in_touch)(last_contact, self.now, timeout)
                || self.awaits_slow_message(member_slot, last_contact)
        };
        let active_nodes =
            self.last_contact.voter_reply_times.iter().enumerate().filter(|voter| is_active(*voter));
        if self.has_simple_quorum {
            return (self.rules.leads_on)(active_nodes.count(), self.state.voters.len());
        }
        // Learners do not count, and a joint configuration needs a majority of both voter sets (§6).
        let active_nodes: Vec<NodeId> =
            active_nodes.map(|(member_slot, _)| self.state.voters[member_slot]).collect();
        let count_active =
            |voters: NodeSet| active_nodes.iter().filter(|node| voters.contains(**node)).count();
        self.voter_sets().all(|voters| (self.rules.leads_on)(count_active(voters), voters.len()))
    }

    #[cold]
    fn awaits_slow_message(&self, member_slot: usize, last_contact: Time) -> bool {
        let extra_time = self.extra_quorum_timeout();
        extra_time > 0
            && self.is_catching_up(member_slot)
            && (self.rules.is_in_touch)(
                last_contact,
                self.now,
                self.quorum_timeout().saturating_add(extra_time),
            )
    }

    /// Steps down if this leader has not heard from a majority for an election timeout, so that its
    /// clients retry on another node (thesis §6.2). Returns true if it stepped down.
    pub(crate) fn step_down_if_isolated(&mut self, out: &mut impl Effects<C>) -> bool {
        let is_isolated = self.features.check_quorum && !self.has_active_quorum(self.quorum_timeout());
        if is_isolated {
            if self.peer_slots().any(|slot| self.is_catching_up(slot)) {
                self.wait_longer_next_time();
            }
            self.become_follower(self.state.current_term, None, out);
        }
        is_isolated
    }

    /// Returns true if the message is a vote request that must be ignored because a leader is active
    /// (thesis §4.2.3).
    #[inline]
    pub(crate) fn ignores_vote_request(&self, from: NodeId, message: &Message<'_, C>) -> bool {
        matches!(message.body, Body::RequestVote { .. })
            && (self.rules.ignores_candidate)(
                &self.rule_view(from, message),
                self.has_active_leader() && !self.is_released_by(from) || self.sticks_to_leader(from),
            )
    }
}

impl<C> Node<C> {
    /// On a leader: how long ago `peer` last replied, or was added, or this node was elected.
    pub(crate) fn silence_of(&self, peer: NodeId) -> Option<Time> {
        let last_contact = self.last_contact.voter_reply_times.get(self.state.slot(peer)?)?;
        Some(if peer == self.state.id { 0 } else { self.now.saturating_sub(*last_contact) })
    }
}

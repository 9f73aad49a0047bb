//! Who has heard whom, and when: CheckQuorum (thesis §6.2) and nodes that stay with their leader (§4.2.3).

use alloc::vec::Vec;

use crate::effects::Effects;
use crate::features::Time;
use crate::members::NodeSet;
use crate::message::Message;
use crate::node::Node;
use crate::types::{NodeId, Role};

impl<C: Clone> Node<C> {
    /// Returns true if the node has heard a leader within the shortest election timeout. A leader hears itself, as long
    /// as it hears a majority. A node without features is not told the time, although others may ask it for a pre-vote: it
    /// hears its leader until its election timer has run out.
    pub(crate) fn hears_leader(&self) -> bool {
        let patience = self.features.election_timeout_min;
        match self.state.role {
            Role::Leader => !self.features.check_quorum || self.hears_quorum(patience),
            Role::Follower | Role::Candidate if !self.features.pre_vote && !self.features.check_quorum => {
                self.state.leader.is_some()
            }
            Role::Follower | Role::Candidate => {
                self.contact.leader.is_some_and(|heard| self.now.saturating_sub(heard) < patience)
            }
        }
    }

    /// Returns true if this leader has heard a majority, itself included, within `patience`.
    fn hears_quorum(&self, patience: Time) -> bool {
        let is_near = |(slot, &heard): (usize, &Time)| {
            slot == self.own_slot || (self.rules.is_in_touch)(heard, self.now, patience)
        };
        let near = self.contact.voters.iter().enumerate().filter(|voter| is_near(*voter));
        if self.all_vote {
            return (self.rules.leads_on)(near.count(), self.state.voters.len());
        }
        let near: Vec<NodeId> = near.map(|(slot, _)| self.state.voters[slot]).collect();
        let count = |half: NodeSet| near.iter().filter(|node| half.contains(**node)).count();
        self.halves().all(|half| (self.rules.leads_on)(count(half), half.len()))
    }

    /// thesis §6.2: a leader that hears no majority for an election timeout becomes a follower, so that its clients turn to
    /// another node. Returns true if it does.
    pub(crate) fn steps_down_unheard(&mut self, out: &mut impl Effects<C>) -> bool {
        let is_alone = self.features.check_quorum && !self.hears_quorum(self.features.election_timeout_max);
        if is_alone {
            self.become_follower(self.state.current_term, None, out);
        }
        is_alone
    }

    /// thesis §4.2.3: returns true if a node that hears a leader ignores this message, because it asks for a vote.
    #[cold]
    pub(crate) fn ignores_candidate(&self, from: NodeId, message: &Message<'_, C>) -> bool {
        (self.rules.ignores_candidate)(&self.view(from, message), self.hears_leader())
    }
}

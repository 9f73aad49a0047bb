//! With flow control, lets a message arrive that takes longer than an election timeout, if the quorum needs its receiver.
//!
//! Heartbeats and replies queue behind such a message. So the leader steps down, or the receiver starts an election, and the new
//! term voids the message. That would repeat forever. So each time that either node gives up, it waits twice as long the next
//! time, until the cluster commits again.

use crate::features::{SlowQuorum, Time};
use crate::node::Node;
use crate::progress::Mode;
use crate::types::{NodeId, Role};

impl<C: Clone> Node<C> {
    /// How much longer than usual this node may lead without a quorum, because it waits for a slow message.
    #[doc(hidden)]
    pub fn extra_quorum_timeout(&self) -> Time {
        let SlowQuorum { extra_time, commit_index, .. } = self.slow_quorum;
        if commit_index == self.state.commit_index { extra_time } else { 0 }
    }

    pub(crate) fn wait_longer_next_time(&mut self) {
        self.slow_quorum.extra_time =
            self.extra_quorum_timeout().saturating_mul(2).saturating_add(self.features.election_timeout_max);
        self.slow_quorum.commit_index = self.state.commit_index;
    }

    /// Takes back one doubling if the node that this lagging follower elected has given up and campaigns again. Otherwise a
    /// leader that hears no replies would win every election, because the others wait for it.
    pub(crate) fn note_candidate(&mut self, candidate: NodeId) {
        if self.is_lagging_follower() && self.state.voted_for == Some(candidate) {
            let extra_time = &mut self.slow_quorum.extra_time;
            *extra_time = extra_time.saturating_sub(self.features.election_timeout_max) / 2;
        }
    }

    /// Returns true if this leader has sent the follower a chunk, or entries of an earlier term, and has no acknowledgement.
    /// Either is sent only after a reply, so a leader that hears nothing steps down as soon as ever.
    pub(crate) fn is_catching_up(&self, peer_slot: usize) -> bool {
        let Some(link) = self.links.get(peer_slot) else { return false };
        let progress = &self.state.progress[peer_slot];
        let after = match progress.mode {
            Mode::Probe => progress.prev_log_index(),
            Mode::Replicate => progress.match_index,
        };
        self.snapshot_in_flight_to(self.state.voters[peer_slot]).is_some()
            || link.last_sent > after
                && self.log_after(after).term_at(after + 1).is_some_and(|term| term < self.state.current_term)
    }

    /// Records that this follower has rejected a request of its leader, which will now send what it lacks.
    pub(crate) fn note_lag(&mut self) {
        // With PreVote, the nodes that hear the leader keep this one from starting a term.
        if self.tracks_commits() && !self.features.pre_vote && self.rules.awaits_slow_leader {
            self.slow_quorum.lagging_term = self.state.current_term;
        }
    }

    pub(crate) fn is_lagging_follower(&self) -> bool {
        let term = self.slow_quorum.lagging_term;
        self.state.role == Role::Follower && term > 0 && term == self.state.current_term
    }

    /// Returns true if this follower's leader may only seem silent, because its entries take so long.
    pub(crate) fn awaits_slow_entries(&self) -> bool {
        let extra_time = self.extra_quorum_timeout();
        let max_silence = self.features.election_timeout_max.saturating_add(extra_time);
        extra_time > 0
            && self.is_lagging_follower()
            && self
                .last_contact
                .leader_contact_time
                .is_some_and(|time| self.now.saturating_sub(time) < max_silence)
    }
}

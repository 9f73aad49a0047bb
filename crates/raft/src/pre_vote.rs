//! PreVote (thesis §9.6): a node starts a new term only if a majority would vote for it.
//!
//! A pre-vote request changes no state in its receivers, and the reply is not binding. The requester
//! remains a follower in its current term.

use crate::effects::{Effects, Reason, Timer};
use crate::message::{Extension, Message};
use crate::node::Node;
use crate::types::NodeId;

impl<C: Clone> Node<C> {
    /// Requests pre-votes from all peers. The election timer restarts in case they do not reply.
    pub(crate) fn start_pre_vote(&mut self, out: &mut impl Effects<C>) {
        // A pre-vote does not change the term. Clear the known leader, because pre-vote replies count
        // only while this node knows no leader.
        self.become_follower(self.state.current_term, None, out);
        out.set_timer(Timer::Election, Reason::Campaigning);
        self.granted_pre_votes.clear();
        self.granted_pre_votes.push(self.state.id);
        let log = &self.state.log;
        let (last_log_index, last_log_term) = (log.last_index(), log.last_term());
        self.send_to_voting_peers(Extension::PreVote { last_log_index, last_log_term }, out);
        // In a single-node cluster, the node's own pre-vote is already a quorum.
        self.campaign_if_pre_vote_won(out);
    }

    /// Handles a PreVote. The reply carries the receiver's term, so that a stale node learns it. With the
    /// thesis's rules, the request does not reset the receiver's election timer.
    pub(crate) fn receive_pre_vote(&self, from: NodeId, message: &Message<'_, C>, out: &mut impl Effects<C>) {
        // Nothing is persisted, because a pre-vote changes neither the term nor the vote (thesis §9.6).
        let granted = self.may_grant(message)
            && (self.rules.grant_pre_vote)(
                &self.rule_view(from, message),
                self.has_active_leader() || self.sticks_to_leader(from),
            );
        let reply = Extension::PreVoteReply { asked_in: message.term, granted };
        self.send_extension(from, reply, out);
        self.maybe_reset_election_timer(from, message, false, out);
    }

    /// Counts a pre-vote if this node is still collecting them: it has requested them since it started,
    /// it knows no leader, and its term has not changed.
    pub(crate) fn receive_pre_vote_reply(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        out: &mut impl Effects<C>,
    ) {
        let has_requested_pre_votes = !self.granted_pre_votes.is_empty();
        let is_awaiting_pre_votes = has_requested_pre_votes && (self.rules.awaits_pre_votes)(&self.state);
        if is_awaiting_pre_votes
            && (self.rules.admit_pre_vote)(&self.rule_view(from, message), &self.granted_pre_votes)
        {
            self.granted_pre_votes.push(from);
            self.campaign_if_pre_vote_won(out);
        }
    }

    fn campaign_if_pre_vote_won(&mut self, out: &mut impl Effects<C>) {
        if self.is_quorum(&self.granted_pre_votes, self.rules.election_quorum) {
            // End the pre-vote, so that late replies cannot start a second election.
            self.granted_pre_votes.clear();
            self.campaign(false, out);
        }
    }
}

//! PreVote (thesis §9.6): a node starts a new term only if a majority would vote for it.
//!
//! The question changes nothing in the nodes that answer it, and the answer promises nothing. A node that asks stays a
//! follower in its present term.

use crate::effects::{Effects, Reason, Timer};
use crate::message::{Extension, Message};
use crate::node::Node;
use crate::types::NodeId;

impl<C: Clone> Node<C> {
    /// Asks all other nodes whether they would vote for this one. The election timer starts again, because they may not
    /// answer.
    pub(crate) fn ask_for_pre_votes(&mut self, out: &mut impl Effects<C>) {
        self.become_follower(self.state.current_term, None, out);
        out.set_timer(Timer::Election, Reason::Campaigning);
        self.pre_votes.clear();
        self.pre_votes.push(self.state.id);
        let log = &self.state.log;
        let (last_log_index, last_log_term) = (log.last_index(), log.last_term());
        self.send_to_others(Extension::PreVote { last_log_index, last_log_term }, out);
        self.campaign_if_welcome(out);
    }

    /// Answers a PreVote. The answer carries the receiver's term, so that a node that was left behind learns it. With the
    /// rules of the thesis, the question does not put off the receiver's own election.
    pub(crate) fn receive_pre_vote(&self, from: NodeId, message: &Message<'_, C>, out: &mut impl Effects<C>) {
        let granted = (self.rules.grant_pre_vote)(&self.view(from, message), self.hears_leader());
        let reply = Extension::PreVoteReply { asked_in: message.term, granted };
        self.send_extension(from, reply, out);
        self.put_off_election(from, message, false, out);
    }

    /// Counts a pre-vote, as long as this node waits for them: it has asked since it started, it has no leader, and its
    /// term is still the same.
    pub(crate) fn receive_pre_vote_reply(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        out: &mut impl Effects<C>,
    ) {
        let has_asked = !self.pre_votes.is_empty();
        let waits = has_asked && (self.feature_rules.awaits_pre_votes)(&self.state);
        if waits && (self.rules.admit_pre_vote)(&self.view(from, message), &self.pre_votes) {
            self.pre_votes.push(from);
            self.campaign_if_welcome(out);
        }
    }

    fn campaign_if_welcome(&mut self, out: &mut impl Effects<C>) {
        if self.is_quorum(&self.pre_votes, self.rules.election_quorum) {
            self.pre_votes.clear();
            self.campaign(false, out);
        }
    }
}

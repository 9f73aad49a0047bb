//! Leader election (§5.2, §5.4.1): starting elections, granting votes, and counting them.
//!
//! This code ensures that a term has at most one leader.

use crate::effects::{Effects, Reason, Timer};
use crate::message::{Body, Extension, Message};
use crate::node::Node;
use crate::types::{NodeId, Role};

impl<C: Clone> Node<C> {
    /// Starts an election (§5.2): increments the term, votes for itself, and requests votes. The vote is
    /// durable before any message is sent. The election timer restarts in case of a split vote.
    /// `is_transfer` marks an election that the leader requested with TimeoutNow. Does nothing if this node is not eligible.
    pub(crate) fn campaign(&mut self, is_transfer: bool, out: &mut impl Effects<C>) {
        if !self.may_campaign(is_transfer) {
            return;
        }
        // If this node was transferring leadership, report the transfer as failed: the target has not taken
        // over.
        self.end_transfer(None, out);
        let state = &mut self.state;
        state.current_term += 1;
        state.voted_for = Some(state.id);
        state.role = Role::Candidate;
        state.leader = None;
        state.votes.clear();
        state.votes.push(state.id);
        // The new term and the self-vote must be durable before requesting votes. Otherwise the node
        // could restart and vote for another candidate in this term (§5.2).
        self.persist(None, out);
        out.set_timer(Timer::Election, Reason::Campaigning);
        self.request_votes(is_transfer, out);
        // In a single-node cluster, the node's own vote is already a quorum.
        self.maybe_become_leader(out);
    }

    fn request_votes(&self, is_transfer: bool, out: &mut impl Effects<C>) {
        let state = &self.state;
        let (last_log_index, last_log_term) = (state.log.last_index(), state.log.last_term());
        // Voters ignore a plain RequestVote while a leader is active, so a transfer needs its own
        // message (thesis §4.2.3).
        if is_transfer {
            return self.send_to_voting_peers(Extension::TransferVote { last_log_index, last_log_term }, out);
        }
        let body = Body::RequestVote { last_log_index, last_log_term };
        for peer in state.voting_peers() {
            out.send(peer, Message { term: state.current_term, body });
        }
    }

    /// Handles RequestVote (figure 2). The reply carries the receiver's term, so that a stale candidate
    /// learns the newer one.
    pub(crate) fn receive_request_vote(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        out: &mut impl Effects<C>,
    ) {
        let view = self.rule_view(from, message);
        // Grant at most one vote per term (§5.2), and only to a candidate whose log is at least as
        // up-to-date, so that every leader has all committed entries (§5.4.1).
        let granted =
            (self.rules.grant_vote)(&view) && (self.rules.log_up_to_date)(&view) && self.may_grant(message);
        if granted {
            self.state.voted_for = Some(from);
        }
        // Persist the vote before replying, or a restart could allow a second vote in this term (§5.2).
        self.persist(None, out);
        let body = Body::RequestVoteReply { granted };
        out.send(from, Message { term: self.state.current_term, body });
        self.maybe_reset_election_timer(from, message, granted, out);
    }

    /// §5.2: a candidate becomes leader when a quorum has voted for it.
    pub(crate) fn receive_vote(&mut self, from: NodeId, message: &Message<'_, C>, out: &mut impl Effects<C>) {
        // Replies can be delayed or duplicated, so only count each voter once, and only in this term.
        if (self.rules.admit_vote)(&self.rule_view(from, message)) {
            self.state.votes.push(from);
            self.maybe_become_leader(out);
        }
    }

    fn maybe_become_leader(&mut self, out: &mut impl Effects<C>) {
        if self.is_quorum(&self.state.votes, self.rules.election_quorum) {
            self.become_leader(out);
        }
    }

    /// Resets the election timer if the `resets_timer` rule requires it. A leader has no such timer.
    pub(crate) fn maybe_reset_election_timer(
        &self,
        from: NodeId,
        message: &Message<'_, C>,
        granted: bool,
        out: &mut impl Effects<C>,
    ) {
        let should_reset = (self.rules.resets_timer)(&self.rule_view(from, message), granted);
        if should_reset && self.state.role != Role::Leader {
            let reason = if granted { Reason::GrantedVote } else { Reason::HeardLeader };
            out.set_timer(Timer::Election, reason);
        }
    }
}

//! Leader election (§5.2, §5.4.1): starts a term, gives votes, and counts votes.
//!
//! This code ensures that a term has at most one leader.

use crate::effects::{Effects, Reason, Timer};
use crate::message::{Body, Extension, Message};
use crate::node::Node;
use crate::types::{NodeId, Role};

impl<C: Clone> Node<C> {
    /// §5.2: increases the term, votes for itself, and asks the other nodes. The vote is durable before any message is
    /// sent. The election timer starts again, because an election may have no winner. `in_transfer`: the leader has told
    /// this node to stand.
    pub(crate) fn campaign(&mut self, in_transfer: bool, out: &mut impl Effects<C>) {
        self.end_transfer(None, out);
        let state = &mut self.state;
        state.current_term += 1;
        state.voted_for = Some(state.id);
        state.role = Role::Candidate;
        state.leader = None;
        state.votes.clear();
        state.votes.push(state.id);
        self.persist(None, out);
        out.set_timer(Timer::Election, Reason::Campaigning);
        self.ask_for_votes(in_transfer, out);
        self.lead_if_elected(out);
    }

    fn ask_for_votes(&self, in_transfer: bool, out: &mut impl Effects<C>) {
        let state = &self.state;
        let (last_log_index, last_log_term) = (state.log.last_index(), state.log.last_term());
        if in_transfer {
            return self.send_to_others(Extension::TransferVote { last_log_index, last_log_term }, out);
        }
        let body = Body::RequestVote { last_log_index, last_log_term };
        for peer in state.peers() {
            out.send(peer, Message { term: state.current_term, body });
        }
    }

    /// Figure 2, RequestVote. The answer carries the receiver's term, so that a candidate of an old term learns the
    /// newer one.
    pub(crate) fn receive_request_vote(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        out: &mut impl Effects<C>,
    ) {
        let view = self.view(from, message);
        let granted = (self.rules.grant_vote)(&view) && (self.rules.log_up_to_date)(&view);
        if granted {
            self.state.voted_for = Some(from);
        }
        self.persist(None, out);
        let body = Body::RequestVoteReply { granted };
        out.send(from, Message { term: self.state.current_term, body });
        self.put_off_election(from, message, granted, out);
    }

    /// §5.2: a candidate becomes leader when a quorum has voted for it.
    pub(crate) fn receive_vote(&mut self, from: NodeId, message: &Message<'_, C>, out: &mut impl Effects<C>) {
        if (self.rules.admit_vote)(&self.view(from, message)) {
            self.state.votes.push(from);
            self.lead_if_elected(out);
        }
    }

    fn lead_if_elected(&mut self, out: &mut impl Effects<C>) {
        if self.is_quorum(&self.state.votes, self.rules.election_quorum) {
            self.lead(out);
        }
    }

    /// Restarts the election timer if the rules say so for this request. A leader has no election timer.
    pub(crate) fn put_off_election(
        &self,
        from: NodeId,
        message: &Message<'_, C>,
        granted: bool,
        out: &mut impl Effects<C>,
    ) {
        let resets = (self.rules.resets_timer)(&self.view(from, message), granted);
        if resets && self.state.role != Role::Leader {
            let reason = if granted { Reason::GrantedVote } else { Reason::HeardLeader };
            out.set_timer(Timer::Election, reason);
        }
    }
}

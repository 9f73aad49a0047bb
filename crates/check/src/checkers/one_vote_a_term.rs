//! One vote per term (§5.2): a node votes for at most one candidate in a term, even across restarts.
//!
//! A vote is a granted reply, or a RequestVote that the node sends as candidate. The `votedFor` on
//! a node's disk does not count, because some libraries store the current leader there. Such a
//! library may also grant a delayed RequestVote from that leader. So a vote for the node that
//! already leads the term is not a violation: it cannot elect a second leader.
//!
//! A candidate that is not a voter need not vote for itself.
//!
//! Erasing a granted vote from the disk is a violation too, because it frees the node to vote again.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Kind, MessageInfo};
use crate::property::Property;
use crate::state::by_term::TermMap;
use crate::types::{At, NodeId, Term};

/// Records every node's votes, and checks that no node votes for two candidates in one term.
#[derive(Clone, Debug, Default)]
pub(crate) struct OneVotePerTermChecker {
    /// For each voter, its first vote in each term.
    votes: Vec<TermMap<Vote>>,
}

#[derive(Clone, Copy, Debug)]
struct Vote {
    candidate: NodeId,
    at: At,
}

/// The candidate that a message votes for: the receiver of a granted reply, or the sender of a RequestVote.
#[inline]
pub(crate) fn voted_candidate(at: At, to: NodeId, info: &MessageInfo) -> Option<NodeId> {
    match (info.kind, info.granted) {
        (Kind::RequestVote, _) => Some(at.node),
        (Kind::RequestVoteReply, Some(true)) => Some(to),
        (Kind::RequestVoteReply | Kind::AppendEntries | Kind::AppendEntriesReply, _)
        | (Kind::InstallSnapshot | Kind::Other | Kind::Named(_), _) => None,
    }
}

impl OneVotePerTermChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.votes.resize_with(node_count, TermMap::default);
        self.votes.iter_mut().for_each(TermMap::clear);
    }

    /// Checks the vote in a sent message, if any. `term_leader` returns the known leader of the message's term.
    #[inline]
    pub(crate) fn on_send(
        &mut self,
        at: At,
        to: NodeId,
        info: &MessageInfo,
        term_leader: impl FnOnce() -> Option<NodeId>,
        violations: &mut Findings,
    ) {
        let Some(candidate) = voted_candidate(at, to, info) else { return };
        violations.mark_checked(Property::OneVoteATerm);
        let (voter, term, vote) = (at.node, info.term, Vote { candidate, at });
        let first_vote = *self.votes[voter.slot()].get_or_insert_with(term, || vote);
        // A second vote for the term's established leader cannot elect another leader.
        if first_vote.candidate != candidate && term_leader() != Some(candidate) {
            let vote_evidence =
                |vote: Vote| Evidence::new(vote.at, Statement::Voted { candidate: vote.candidate, term });
            violations
                .report(Property::OneVoteATerm, at, || vec![vote_evidence(first_vote), vote_evidence(vote)]);
        }
    }

    /// Checks a node that erased its durable vote for `candidate` and stayed in `term`. That is safe only
    /// if the vote cannot count: it was never sent, the node abandoned its own election, or another node
    /// is `leader`.
    pub(crate) fn on_vote_erased(
        &mut self,
        at: At,
        term: Term,
        candidate: NodeId,
        leader: Option<NodeId>,
        violations: &mut Findings,
    ) {
        // A vote that was never sent cannot have been counted.
        let Some(vote) = self.votes[at.node.slot()].get(term) else { return };
        if vote.candidate == candidate && leader.map_or(candidate != at.node, |leader| leader == candidate) {
            violations.report(Property::OneVoteATerm, at, || {
                let vote_evidence = Evidence::new(vote.at, Statement::Voted { candidate, term });
                vec![vote_evidence, Evidence::new(at, Statement::DiskHolds { term, vote: None })]
            });
        } else if vote.candidate == at.node && leader.is_some_and(|leader| leader != at.node) {
            // The leader's quorum does not include this node, so another vote of it cannot elect a second one.
            self.votes[at.node.slot()].retain(|vote_term, _| vote_term != term);
        }
    }

    /// Forgets the node's votes for itself in `first_term` and later terms, because the node crashed before
    /// those votes were durable.
    pub(crate) fn forget_self_votes(&mut self, node: NodeId, first_term: Term) {
        self.votes[node.slot()].retain(|term, vote| term < first_term || vote.candidate != node);
    }

    /// Forgets all votes of a node, because a new node reuses its id.
    pub(crate) fn forget_node(&mut self, node: NodeId) {
        self.votes[node.slot()].clear();
    }

    /// Returns true if `voter` has voted in `term`.
    pub(crate) fn has_voted(&self, voter: NodeId, term: Term) -> bool {
        self.votes[voter.slot()].get(term).is_some()
    }
}

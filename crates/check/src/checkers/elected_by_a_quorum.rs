//! Elected by a quorum (§5.2): a leader has votes from a quorum of distinct voters, and each vote
//! was sent in the leader's term.
//!
//! The checker records the votes that it sees in messages. A leader's vote for itself needs no message.
//! If a system does not expose which replies grant votes, this property is not checked.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::membership::Membership;
use crate::observe::{Kind, MessageInfo};
use crate::property::Property;
use crate::state::by_term::TermMap;
use crate::state::observations::ObservedStep;
use crate::state::quorums::QuorumTracker;
use crate::types::{At, NodeId, Term};

/// Tallies the granted votes seen in messages, and checks that each new leader has a quorum of
/// them.
#[derive(Clone, Debug, Default)]
pub(crate) struct ElectionQuorumChecker {
    node_count: u32,
    /// For each candidate and term, the voters that granted the candidate their vote.
    vote_tallies: Vec<TermMap<VoteTally>>,
    /// For each candidate and voter, the term of the latest vote and the step that first sent it.
    first_grant_sent: Vec<(Term, u32)>,
    /// Whether the system under test exposes if a RequestVote reply grants the vote.
    exposes_vote_grants: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct VoteTally {
    /// A bitmask of the nodes that granted their vote.
    voter_mask: u64,
    /// When the most recent vote was sent.
    last_vote_at: At,
    /// Whether the candidate has already won with these votes. A node may resume as leader of the
    /// same term after a restart.
    has_won: bool,
    /// The last step in which it led without a quorum.
    reported_step: Option<u32>,
}

impl ElectionQuorumChecker {
    pub(crate) fn reset(&mut self, node_count: u32) {
        self.node_count = node_count;
        self.exposes_vote_grants = false;
        self.first_grant_sent.clear();
        self.first_grant_sent.resize((node_count as usize).pow(2), (0, 0));
        self.vote_tallies.resize_with(node_count as usize, TermMap::default);
        self.vote_tallies.iter_mut().for_each(TermMap::clear);
    }

    #[inline]
    pub(crate) fn on_send(&mut self, at: At, to: NodeId, info: &MessageInfo) {
        // If the system does not expose whether the reply grants the vote, the reply cannot be tallied.
        if info.kind != Kind::RequestVoteReply || info.granted.is_none() {
            return;
        }
        self.exposes_vote_grants = true;
        if info.granted == Some(true)
            && let Some(tally) = self.vote_tallies.get_mut(to.slot())
        {
            let tally = tally.get_or_insert_with(info.term, VoteTally::default);
            tally.voter_mask |= at.node.bit();
            tally.last_vote_at = at;
            let first_vote =
                &mut self.first_grant_sent[to.slot() * self.node_count as usize + at.node.slot()];
            // Keep the step of the voter's first grant in this term. Otherwise a duplicate grant would make
            // the vote appear to have been sent after the election was won.
            if first_vote.0 != info.term {
                *first_vote = (info.term, at.step);
            }
        }
    }

    /// Returns true if the votes of the other nodes are not enough to elect the node in `term`.
    pub(crate) fn needs_own_vote(&self, at: At, term: Term, quorums: &QuorumTracker) -> bool {
        let votes = self.vote_tallies[at.node.slot()]
            .get(term)
            .map(|tally| tally.voter_mask & !self.late_voters(at, term));
        votes.is_none_or(|votes| !quorums.is_election_quorum(at.node, votes))
    }

    /// Returns a bitmask of the voters that granted their vote after the candidate's step `at` began,
    /// while the candidate was blocked in an fsync. The candidate cannot have counted those votes.
    fn late_voters(&self, at: At, term: Term) -> u64 {
        let candidate_grants =
            &self.first_grant_sent[at.node.slot() * self.node_count as usize..][..self.node_count as usize];
        candidate_grants
            .iter()
            .enumerate()
            .map(|(voter, first_vote)| u64::from(first_vote.0 == term && first_vote.1 > at.step) << voter)
            .sum()
    }

    #[inline]
    pub(crate) fn on_step(
        &mut self,
        step: &ObservedStep,
        quorums: &QuorumTracker,
        violations: &mut Findings,
    ) {
        if step.became_leader() {
            self.check_leader(step.at, step.after.term, (quorums, None), None, violations);
        }
    }

    /// Returns true if the system's replies show which of them grant a vote.
    pub(crate) fn exposes_vote_grants(&self) -> bool {
        self.exposes_vote_grants
    }

    /// Checks a node that leads `term` from the step `at` on. `unobserved_config` is the configuration after that step, if it
    /// has not ended. `unelected_statement` says what the node did, if it does not report that it leads.
    pub(crate) fn check_leader(
        &mut self,
        at: At,
        term: Term,
        (quorums, unobserved_config): (&QuorumTracker, Option<Membership>),
        unelected_statement: Option<Statement>,
        violations: &mut Findings,
    ) {
        // If vote replies do not expose their result, only a single-node cluster can be checked.
        if !(self.exposes_vote_grants || self.node_count == 1) {
            // A sole voter wins before any reply exists, and may resume its term after a restart, with more members.
            if quorums.is_election_quorum(at.node, at.node.bit()) {
                self.vote_tallies[at.node.slot()].get_or_insert_with(term, VoteTally::default).has_won = true;
            }
            return;
        }
        violations.mark_checked(Property::ElectedByAQuorum);
        let node = at.node;
        let late_voter_mask = self.late_voters(at, term);
        let tally = self.vote_tallies[node.slot()].get_or_insert_with(term, VoteTally::default);
        // A candidate's vote for itself needs no message (§5.2).
        let voter_mask = tally.voter_mask & !late_voter_mask | node.bit();
        tally.has_won |= quorums.is_election_quorum(node, voter_mask)
            || unobserved_config.is_some_and(|members| quorums.sizes.is_election_quorum(members, voter_mask));
        // A step that has waited for its disk is checked again when it ends.
        if tally.has_won || tally.reported_step.replace(at.step) == Some(at.step) {
            return;
        }
        let tally = *tally;
        violations.report(Property::ElectedByAQuorum, at, || {
            if let Some(statement) = unelected_statement {
                return vec![Evidence::new(at, statement)];
            }
            // In the violation report, attribute the vote tally to the candidate, not to the last voter.
            let votes_at =
                if tally.voter_mask == 0 || late_voter_mask != 0 { at } else { tally.last_vote_at };
            let voter_count = quorums
                .sizes
                .voter_set_lacking_election_quorum(quorums.active_config(node), voter_mask)
                .count_ones();
            let quorum_statement = Statement::NeedsVotes {
                term,
                quorum: quorums.sizes.election(voter_count),
                voters: voter_count,
            };
            vec![
                Evidence::for_node(node, votes_at, Statement::GrantedBy { term, nodes: voter_mask }),
                Evidence::new(at, quorum_statement),
            ]
        });
    }
}

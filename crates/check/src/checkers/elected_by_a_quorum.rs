//! Elected by a quorum (§5.2): a quorum of distinct voters granted a leader its term, and each of them sent its vote in
//! that term.
//!
//! The checker records the votes that it sees in messages. A leader's vote for itself needs no message.
//! If a system does not expose which replies grant votes, this property is not checked.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Kind, MessageInfo};
use crate::property::Property;
use crate::state::by_term::ByTerm;
use crate::state::observations::ObservedStep;
use crate::state::quorums::Quorums;
use crate::types::{At, NodeId, Term};

/// The votes that were sent.
#[derive(Clone, Debug, Default)]
pub(crate) struct ElectedByAQuorum {
    voters: u32,
    /// For each candidate, by term, the voters that voted for it.
    tallies: Vec<ByTerm<VoteTally>>,
    /// For each candidate and voter, the term of the latest vote and the step that first sent it.
    first_sent: Vec<(Term, u32)>,
    /// Whether the system exposes the result in its vote replies.
    shows_grants: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct VoteTally {
    /// The voters, as a set.
    voter_set: u64,
    /// When the last of them sent its vote.
    at: At,
    /// Whether these votes have elected the node. It may lead the same term again after a restart.
    elected: bool,
}

impl ElectedByAQuorum {
    pub(crate) fn reset(&mut self, voters: u32) {
        self.voters = voters;
        self.shows_grants = false;
        self.first_sent.clear();
        self.first_sent.resize((voters as usize).pow(2), (0, 0));
        self.tallies.resize_with(voters as usize, ByTerm::default);
        self.tallies.iter_mut().for_each(ByTerm::clear);
    }

    #[inline]
    pub(crate) fn on_send(&mut self, at: At, to: NodeId, info: &MessageInfo) {
        // A reply that hides its result can be counted neither as a grant nor as a rejection.
        if info.kind != Kind::RequestVoteReply || info.granted.is_none() {
            return;
        }
        self.shows_grants = true;
        if info.granted == Some(true)
            && let Some(tally) = self.tallies.get_mut(to.slot())
        {
            let tally = tally.get_or_insert_with(info.term, VoteTally::default);
            tally.voter_set |= at.node.bit();
            tally.at = at;
            let first_vote = &mut self.first_sent[to.slot() * self.voters as usize + at.node.slot()];
            // Keep the earliest send: a repeated grant must not make a timely vote look late.
            if first_vote.0 != info.term {
                *first_vote = (info.term, at.step);
            }
        }
    }

    /// Returns true if the votes of the other nodes are not enough to elect the node in `term`.
    pub(crate) fn needs_own_vote(&self, at: At, term: Term, quorums: &Quorums) -> bool {
        let votes =
            self.tallies[at.node.slot()].get(term).map(|tally| tally.voter_set & !self.late_voters(at, term));
        votes.is_none_or(|votes| !quorums.elects(at.node, votes))
    }

    /// The voters whose votes this step cannot have counted, because they were sent while it waited for a sync.
    fn late_voters(&self, at: At, term: Term) -> u64 {
        let row = &self.first_sent[at.node.slot() * self.voters as usize..][..self.voters as usize];
        row.iter()
            .enumerate()
            .map(|(voter, first_vote)| u64::from(first_vote.0 == term && first_vote.1 > at.step) << voter)
            .sum()
    }

    #[inline]
    pub(crate) fn on_step(&mut self, step: &ObservedStep, quorums: &Quorums, findings: &mut Findings) {
        // Without visible vote results, only a single-node cluster can be checked.
        if !step.became_leader() || !(self.shows_grants || self.voters == 1) {
            return;
        }
        findings.observe(Property::ElectedByAQuorum);
        let (node, term) = (step.at.node, step.after.term);
        let late = self.late_voters(step.at, term);
        let tally = self.tallies[node.slot()].get_or_insert_with(term, VoteTally::default);
        // A candidate's vote for itself needs no message (§5.2).
        let voter_set = tally.voter_set & !late | node.bit();
        if tally.elected || quorums.elects(node, voter_set) {
            tally.elected = true;
            return;
        }
        let tally = *tally;
        findings.report(Property::ElectedByAQuorum, step.at, || {
            // The statement is about the candidate, not about the last voter.
            let votes_at = if tally.voter_set == 0 || late != 0 { step.at } else { tally.at };
            let voters = quorums.sizes.set_without_election(quorums.config_of(node), voter_set).count_ones();
            let needs_votes = Statement::NeedsVotes { term, quorum: quorums.sizes.election(voters), voters };
            vec![
                Evidence::about(node, votes_at, Statement::GrantedBy { term, nodes: voter_set }),
                Evidence::new(step.at, needs_votes),
            ]
        });
    }
}

//! Elected by a quorum (§5.2): a quorum of distinct voters granted a leader its term, and each of them sent its vote in
//! that term.
//!
//! The checker remembers the votes in the messages. A leader's vote for itself needs no message. If a system does not
//! show which messages grant votes, this property is not judged.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Kind, MessageInfo};
use crate::property::Property;
use crate::state::by_term::ByTerm;
use crate::state::observations::Seen;
use crate::state::quorums::Quorums;
use crate::types::{At, NodeId, Term};

/// The votes that were sent.
#[derive(Clone, Debug, Default)]
pub(crate) struct ElectedByAQuorum {
    voters: u32,
    /// For each candidate, by term, the voters that voted for it.
    granted_to: Vec<ByTerm<Granted>>,
    /// For each candidate and voter, the term of the latest vote and the step that first sent it.
    first_sent: Vec<(Term, u32)>,
    /// Whether the system shows the content of its vote replies.
    told: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct Granted {
    /// The voters, as a set.
    by: u64,
    /// When the last of them sent its vote.
    at: At,
    /// They have elected the node. It may lead the same term again after a restart.
    elected: bool,
}

impl ElectedByAQuorum {
    pub(crate) fn reset(&mut self, voters: u32) {
        self.voters = voters;
        self.told = false;
        self.first_sent.clear();
        self.first_sent.resize((voters as usize).pow(2), (0, 0));
        self.granted_to.resize_with(voters as usize, ByTerm::default);
        self.granted_to.iter_mut().for_each(ByTerm::clear);
    }

    #[inline]
    pub(crate) fn sent(&mut self, at: At, to: NodeId, brief: &MessageInfo) {
        if brief.kind != Kind::RequestVoteReply || brief.granted.is_none() {
            return;
        }
        self.told = true;
        if brief.granted == Some(true)
            && let Some(granted) = self.granted_to.get_mut(to.slot())
        {
            let granted = granted.get_or_insert_with(brief.term, Granted::default);
            granted.by |= at.node.bit();
            granted.at = at;
            let first = &mut self.first_sent[to.slot() * self.voters as usize + at.node.slot()];
            if first.0 != brief.term {
                *first = (brief.term, at.step);
            }
        }
    }

    /// Returns true if the votes of the other nodes are not enough to elect the node in `term`.
    pub(crate) fn needs_own_vote(&self, at: At, term: Term, quorums: &Quorums) -> bool {
        let votes =
            self.granted_to[at.node.slot()].get(term).map(|granted| granted.by & !self.late(at, term));
        votes.is_none_or(|votes| !quorums.elect(at.node, votes))
    }

    /// The voters whose votes this step cannot have counted, because they were sent while it waited for a sync.
    fn late(&self, at: At, term: Term) -> u64 {
        let row = &self.first_sent[at.node.slot() * self.voters as usize..][..self.voters as usize];
        row.iter()
            .enumerate()
            .map(|(voter, sent)| u64::from(sent.0 == term && sent.1 > at.step) << voter)
            .sum()
    }

    #[inline]
    pub(crate) fn stepped(&mut self, seen: &Seen, quorums: &Quorums, findings: &mut Findings) {
        if !seen.elected() || !(self.told || self.voters == 1) {
            return;
        }
        findings.observe(Property::ElectedByAQuorum);
        let (node, term) = (seen.at.node, seen.now.term);
        let late = self.late(seen.at, term);
        let granted = self.granted_to[node.slot()].get_or_insert_with(term, Granted::default);
        let by = granted.by & !late | node.bit();
        if granted.elected || quorums.elect(node, by) {
            granted.elected = true;
            return;
        }
        let granted = *granted;
        findings.report(Property::ElectedByAQuorum, seen.at, || {
            // The statement is about the candidate, not about the last voter.
            let votes_at = if granted.by == 0 || late != 0 { seen.at } else { granted.at };
            let voters = quorums.sizes.half_without_election(quorums.of(node), by).count_ones();
            let leads = Statement::NeedsVotes { term, quorum: quorums.sizes.election(voters), voters };
            vec![
                Evidence::about(node, votes_at, Statement::GrantedBy { term, nodes: by }),
                Evidence::new(seen.at, leads),
            ]
        });
    }
}

//! Pre-vote by the rule (thesis §9.6): a node grants a pre-vote only to a node that could win its vote, and only if it
//! hears no leader.
//!
//! A pre-vote is a reply called `PreVoteReply` that its system reports as granted. The log of the node that asked must be
//! as up-to-date as the log of the voter (§5.4.1). A request may have been on its way for long, so the checker takes the
//! latest log with which the node has ever asked. `stays_with_leader` knows which nodes hear a leader.

use crate::checkers::stays_with_leader::StaysWithLeader;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::internal::exercised::Check;
use crate::observe::{MessageInfo, Observation, Observe};
use crate::property::Property;
use crate::types::{At, Index, NodeId, Term};

/// What was asked for and granted.
#[derive(Clone, Debug, Default)]
pub(crate) struct PreVoteByTheRule {
    /// The nodes that ask for a pre-vote in their unfinished step, as a set.
    asking: u64,
    /// The pre-votes that were granted in unfinished steps, and to whom.
    granted: Vec<(At, NodeId)>,
    /// For each node, those to which it could grant a pre-vote when it handled their request, as a set.
    may_grant: Vec<u64>,
    /// For each node, the latest log with which it has asked for pre-votes, as the term and the index of the last entry.
    asked: Vec<Option<(At, (Term, Index))>>,
}

impl PreVoteByTheRule {
    pub(crate) fn reset(&mut self, voters: usize) {
        self.asking = 0;
        self.granted.clear();
        self.may_grant.clear();
        self.may_grant.resize(voters, 0);
        self.asked.clear();
        self.asked.resize(voters, None);
    }

    /// A node sends a message that the paper does not have. Returns true if it asks for a pre-vote or grants one.
    pub(crate) fn sent(&mut self, at: At, to: NodeId, brief: &MessageInfo) -> bool {
        let asks = brief.kind.standard_name() == "PreVote";
        let grants = brief.kind.standard_name() == "PreVoteReply" && brief.granted == Some(true);
        if asks {
            self.asking |= at.node.bit();
        } else if grants {
            self.granted.push((at, to));
        }
        asks || grants
    }

    /// The step is over. It handled a request of the node `asked_by`, if that is given.
    pub(crate) fn stepped(
        &mut self,
        at: At,
        now: &Observation,
        asked_by: Option<NodeId>,
        replica: &(impl Observe + ?Sized),
        hearing: &StaysWithLeader,
        findings: &mut Findings,
    ) {
        let log = (replica.term(now.last_index).unwrap_or(0), now.last_index);
        if self.asking & at.node.bit() != 0 {
            self.asking &= !at.node.bit();
            let asked = &mut self.asked[at.node.slot()];
            *asked = asked.filter(|(_, before)| *before >= log).or(Some((at, log)));
        }
        let objection = |to| self.objection(at, now, log, to, hearing);
        // A grant in this step is judged below, at the time when it was sent.
        let may_grant = asked_by.filter(|from| objection(*from).is_none()).map_or(0, NodeId::bit);
        self.may_grant[at.node.slot()] |= may_grant;
        while let Some(place) = self.granted.iter().position(|(granted, _)| granted.node == at.node) {
            let (sent, to) = self.granted.swap_remove(place);
            findings.exercise(Check::PreVoteGrants);
            findings.observe(Property::PreVoteByTheRule);
            // A reply in a later step than its request has waited for the disk. It was decided before.
            let decided_before = asked_by != Some(to) && self.may_grant[at.node.slot()] & to.bit() != 0;
            let objection = self.objection(sent, now, log, to, hearing).filter(|_| !decided_before);
            if let Some(evidence) = objection {
                findings.report(Property::PreVoteByTheRule, at, || evidence.into());
            }
        }
    }

    /// Why a node in this state and with this log must not grant the candidate a pre-vote, if it must not.
    fn objection(
        &self,
        at: At,
        now: &Observation,
        log: (Term, Index),
        candidate: NodeId,
        hearing: &StaysWithLeader,
    ) -> Option<[Evidence; 2]> {
        // A candidate that is still in the step in which it asks has not shown its log yet.
        let is_known = self.asking & candidate.bit() == 0;
        let asked = self.asked[candidate.slot()].filter(|(_, asked)| is_known && *asked < log);
        if let Some((asked_at, asked)) = asked {
            let asks = Statement::AskedWithLog { term: asked.0, index: asked.1 };
            let grants = Statement::PreVotedWithLog { candidate, term: log.0, index: log.1 };
            return Some([Evidence::new(asked_at, asks), Evidence::new(at, grants)]);
        }
        let (heard_at, leader, term) =
            hearing.follows(at, now.term, now.role).filter(|(_, leader, _)| *leader != candidate)?;
        let grants = Statement::PreVotedSoon { candidate, after: at.time - heard_at.time };
        Some([Evidence::new(heard_at, Statement::Heard { leader, term }), Evidence::new(at, grants)])
    }

    /// The node crashed. If it was asking for a pre-vote, nobody has seen with which log, so its voters are not judged by
    /// it.
    pub(crate) fn crashed(&mut self, at: At) {
        if self.asking & at.node.bit() != 0 {
            self.asking &= !at.node.bit();
            self.asked[at.node.slot()] = Some((at, (Term::MAX, Index::MAX)));
        }
        self.may_grant[at.node.slot()] = 0;
        self.granted.retain(|(granted, _)| granted.node != at.node);
    }
}

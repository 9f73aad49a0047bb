//! The pre-vote rule (thesis §9.6): a node grants a pre-vote only to a node that could win its vote,
//! and only if it has no active leader.
//!
//! A pre-vote is a `PreVoteReply` that the system reports as granted. The requester's log must be as
//! up-to-date as the voter's (§5.4.1). A request may have been in flight for a long time, so the checker
//! uses the most up-to-date log with which the node has ever requested a pre-vote. `stays_with_leader`
//! tracks which nodes have an active leader.

use crate::checkers::stays_with_leader::StaysWithLeader;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::internal::exercised::Check;
use crate::observe::{MessageInfo, Observation, Observe};
use crate::property::Property;
use crate::types::{At, Index, NodeId, Term};

/// The pre-vote requests and grants of all nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct PreVoteByTheRule {
    /// The nodes that request a pre-vote in their unfinished step, as a set.
    requesting: u64,
    /// The pre-votes that were granted in unfinished steps, and to whom.
    pending_grants: Vec<(At, NodeId)>,
    /// For each node, those to which it could grant a pre-vote when it handled their request, as a set.
    may_grant: Vec<u64>,
    /// For each node, the term and index of the most up-to-date log with which it has requested pre-votes.
    request_logs: Vec<Option<(At, (Term, Index))>>,
}

impl PreVoteByTheRule {
    pub(crate) fn reset(&mut self, voters: usize) {
        self.requesting = 0;
        self.pending_grants.clear();
        self.may_grant.clear();
        self.may_grant.resize(voters, 0);
        self.request_logs.clear();
        self.request_logs.resize(voters, None);
    }

    /// Records a sent extension message. Returns true if it requests or grants a pre-vote.
    pub(crate) fn on_send(&mut self, at: At, to: NodeId, info: &MessageInfo) -> bool {
        let is_request = info.kind.standard_name() == "PreVote";
        let is_grant = info.kind.standard_name() == "PreVoteReply" && info.granted == Some(true);
        if is_request {
            self.requesting |= at.node.bit();
        } else if is_grant {
            self.pending_grants.push((at, to));
        }
        is_request || is_grant
    }

    /// Checks the pre-votes granted in a finished step. `requester` sent the request that it handled, if any.
    pub(crate) fn on_step(
        &mut self,
        at: At,
        state: &Observation,
        requester: Option<NodeId>,
        replica: &(impl Observe + ?Sized),
        leader_contact: &StaysWithLeader,
        findings: &mut Findings,
    ) {
        let own_log = (replica.term(state.last_index).unwrap_or(0), state.last_index);
        if self.requesting & at.node.bit() != 0 {
            self.requesting &= !at.node.bit();
            let request_log = &mut self.request_logs[at.node.slot()];
            // Keep the most up-to-date log, because a grant may answer any earlier request.
            *request_log = request_log.filter(|(_, before)| *before >= own_log).or(Some((at, own_log)));
        }
        let violation = |to| self.violation(at, state, own_log, to, leader_contact);
        // A grant in this step is checked below, as of the time when it was sent.
        let may_grant = requester.filter(|from| violation(*from).is_none()).map_or(0, NodeId::bit);
        self.may_grant[at.node.slot()] |= may_grant;
        while let Some(position) =
            self.pending_grants.iter().position(|(granted_at, _)| granted_at.node == at.node)
        {
            let (sent_at, to) = self.pending_grants.swap_remove(position);
            findings.exercise(Check::PreVoteGrants);
            findings.observe(Property::PreVoteByTheRule);
            // A reply sent in a later step than its request was waiting for an fsync, so it was
            // decided when the request was handled.
            let decided_before = requester != Some(to) && self.may_grant[at.node.slot()] & to.bit() != 0;
            let violation =
                self.violation(sent_at, state, own_log, to, leader_contact).filter(|_| !decided_before);
            if let Some(evidence) = violation {
                findings.report(Property::PreVoteByTheRule, at, || evidence.into());
            }
        }
    }

    /// Returns evidence if a node with this state and log must not grant the candidate a pre-vote.
    fn violation(
        &self,
        at: At,
        state: &Observation,
        own_log: (Term, Index),
        candidate: NodeId,
        leader_contact: &StaysWithLeader,
    ) -> Option<[Evidence; 2]> {
        // The candidate's log is unknown until the step that sent its request has ended.
        let is_known = self.requesting & candidate.bit() == 0;
        let candidate_log = self.request_logs[candidate.slot()]
            .filter(|(_, candidate_log)| is_known && *candidate_log < own_log);
        if let Some((requested_at, candidate_log)) = candidate_log {
            let request = Statement::AskedWithLog { term: candidate_log.0, index: candidate_log.1 };
            let grant = Statement::PreVotedWithLog { candidate, term: own_log.0, index: own_log.1 };
            return Some([Evidence::new(requested_at, request), Evidence::new(at, grant)]);
        }
        // If the requester is the leader itself, it has stepped down, and no leader can be disrupted.
        let (contact_at, leader, term) = leader_contact
            .acknowledged_leader(at, state.term, state.role)
            .filter(|(_, leader, _)| *leader != candidate)?;
        let grant = Statement::PreVotedSoon { candidate, after: at.time - contact_at.time };
        Some([Evidence::new(contact_at, Statement::Heard { leader, term }), Evidence::new(at, grant)])
    }

    /// Handles a crash. If the node was requesting a pre-vote, its log was never observed, so grants to it
    /// are not checked against that log.
    pub(crate) fn on_crash(&mut self, at: At) {
        if self.requesting & at.node.bit() != 0 {
            self.requesting &= !at.node.bit();
            self.request_logs[at.node.slot()] = Some((at, (Term::MAX, Index::MAX)));
        }
        self.may_grant[at.node.slot()] = 0;
        self.pending_grants.retain(|(granted_at, _)| granted_at.node != at.node);
    }
}

//! The pre-vote rule (thesis §9.6): a node grants a pre-vote only to a node that could win its vote,
//! and only if it has no active leader.
//!
//! A pre-vote is a `PreVoteReply` that the system reports as granted. The requester's log must be
//! at least as up-to-date as the voter's (§5.4.1). A request may have been in flight for a long
//! time, so the checker uses the most up-to-date log with which the requester has ever requested a
//! pre-vote. `stays_with_leader.rs` tracks which nodes have an active leader.

use crate::checkers::stays_with_leader::LeaderStickinessChecker;
use crate::exercised::OptionalCheck;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{MessageInfo, Observation, Observe};
use crate::property::Property;
use crate::types::{At, Index, NodeId, Term};

/// Tracks pre-vote requests and grants, and checks that each grant was allowed.
#[derive(Clone, Debug, Default)]
pub(crate) struct PreVoteGrantChecker {
    /// A bitmask of the nodes that have sent a pre-vote request in their current, unfinished step.
    requesting_nodes: u64,
    /// The pre-votes granted in steps that have not ended yet, each with the candidate that it was sent
    /// to.
    unchecked_grants: Vec<(At, NodeId)>,
    /// For each node, a bitmask of the candidates that were eligible for its pre-vote when it handled
    /// their request.
    eligible_candidates: Vec<u64>,
    /// For each node, the last term and index of the most up-to-date log with which it has requested
    /// pre-votes.
    requester_log_ends: Vec<Option<(At, (Term, Index))>>,
}

impl PreVoteGrantChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.requesting_nodes = 0;
        self.unchecked_grants.clear();
        self.eligible_candidates.clear();
        self.eligible_candidates.resize(node_count, 0);
        self.requester_log_ends.clear();
        self.requester_log_ends.resize(node_count, None);
    }

    /// Records an outgoing message that is not one of Raft's basic RPCs. Returns true if it requests or
    /// grants a pre-vote.
    pub(crate) fn on_send(&mut self, at: At, to: NodeId, info: &MessageInfo) -> bool {
        let is_request = info.kind.standard_name() == "PreVote";
        let is_grant = info.kind.standard_name() == "PreVoteReply" && info.granted == Some(true);
        if is_request {
            self.requesting_nodes |= at.node.bit();
        } else if is_grant {
            self.unchecked_grants.push((at, to));
        }
        is_request || is_grant
    }

    /// Checks the pre-votes that a node granted in the step that just ended. `requester` is the sender
    /// of the pre-vote request that the step handled, if any.
    pub(crate) fn on_step(
        &mut self,
        at: At,
        state: &Observation,
        requester: Option<NodeId>,
        replica: &(impl Observe + ?Sized),
        leader_contacts: &LeaderStickinessChecker,
        violations: &mut Findings,
    ) {
        let own_log_end = (replica.term(state.last_index).unwrap_or(0), state.last_index);
        if self.requesting_nodes & at.node.bit() != 0 {
            self.requesting_nodes &= !at.node.bit();
            let requester_log_end = &mut self.requester_log_ends[at.node.slot()];
            // Keep the most up-to-date log, because a grant may answer any earlier request.
            *requester_log_end = requester_log_end
                .filter(|(_, previous_log_end)| *previous_log_end >= own_log_end)
                .or(Some((at, own_log_end)));
        }
        let violation_for = |to| self.grant_violation(at, state, own_log_end, to, leader_contacts);
        // The node may send its grant in a later step, so remember whether the requester qualifies for
        // a pre-vote now. A grant sent in this step is checked below, as of its send time.
        let eligible_requester_bit =
            requester.filter(|from| violation_for(*from).is_none()).map_or(0, NodeId::bit);
        self.eligible_candidates[at.node.slot()] |= eligible_requester_bit;
        while let Some(position) =
            self.unchecked_grants.iter().position(|(granted_at, _)| granted_at.node == at.node)
        {
            let (sent_at, to) = self.unchecked_grants.swap_remove(position);
            violations.mark_exercised(OptionalCheck::PreVoteGrants);
            violations.mark_checked(Property::PreVoteByTheRule);
            // A grant that is sent in a later step than its request was delayed by an fsync. The node decided
            // on that grant when it handled the request.
            let was_decided_earlier =
                requester != Some(to) && self.eligible_candidates[at.node.slot()] & to.bit() != 0;
            let violation = self
                .grant_violation(sent_at, state, own_log_end, to, leader_contacts)
                .filter(|_| !was_decided_earlier);
            if let Some(evidence) = violation {
                violations.report(Property::PreVoteByTheRule, at, || evidence.into());
            }
        }
    }

    /// Returns the violation, if a node with this state and log must not grant `candidate` a pre-vote.
    fn grant_violation(
        &self,
        at: At,
        state: &Observation,
        own_log_end: (Term, Index),
        candidate: NodeId,
        leader_contacts: &LeaderStickinessChecker,
    ) -> Option<[Evidence; 2]> {
        // The candidate's log is unknown until the step that sent its request has ended.
        let is_log_known = self.requesting_nodes & candidate.bit() == 0;
        let candidate_log_end = self.requester_log_ends[candidate.slot()]
            .filter(|(_, candidate_log_end)| is_log_known && *candidate_log_end < own_log_end);
        if let Some((requested_at, candidate_log_end)) = candidate_log_end {
            let request_statement =
                Statement::AskedWithLog { term: candidate_log_end.0, index: candidate_log_end.1 };
            let grant_statement =
                Statement::PreVotedWithLog { candidate, term: own_log_end.0, index: own_log_end.1 };
            return Some([
                Evidence::new(requested_at, request_statement),
                Evidence::new(at, grant_statement),
            ]);
        }
        if let Some(leadership) = leader_contacts.own_leadership(at) {
            return Some([
                leadership,
                Evidence::new(at, Statement::VotedAsLeader { candidate, is_pre_vote: true }),
            ]);
        }
        // If the requester is the leader itself, it has stepped down, and no leader can be disrupted.
        let (contact_at, leader, term) = leader_contacts
            .acknowledged_leader(at, state.term, state.role)
            .filter(|(_, leader, _)| *leader != candidate)?;
        let grant_statement = Statement::PreVotedSoon { candidate, after: at.time - contact_at.time };
        Some([
            Evidence::new(contact_at, Statement::Heard { leader, term }),
            Evidence::new(at, grant_statement),
        ])
    }

    /// Handles a crash. If the node crashed while requesting a pre-vote, its log was never observed, so
    /// later grants to the node skip the log up-to-date check.
    pub(crate) fn on_crash(&mut self, at: At) {
        if self.requesting_nodes & at.node.bit() != 0 {
            self.requesting_nodes &= !at.node.bit();
            self.requester_log_ends[at.node.slot()] = Some((at, (Term::MAX, Index::MAX)));
        }
        self.eligible_candidates[at.node.slot()] = 0;
        self.unchecked_grants.retain(|(granted_at, _)| granted_at.node != at.node);
    }
}

//! A node that uses PreVote starts an election only with a quorum of pre-votes (thesis §9.6), and
//! discards its pre-votes when it hears from a leader. The target of a leadership transfer needs
//! none.
//!
//! A reply counts if it arrives in the node's current term, whichever request it answers, because
//! etcd does not distinguish pre-vote rounds within a term either.

use crate::checkers::stays_with_leader::LeaderContact;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Kind, MessageInfo, Role};
use crate::property::Property;
use crate::state::observations::ObservedStep;
use crate::state::quorums::QuorumTracker;
use crate::types::{At, NodeId, Term};
use std::mem;

/// Checks that a node which uses PreVote has a quorum of pre-votes before it starts an election.
#[derive(Clone, Debug, Default)]
pub(crate) struct PreVoteQuorumChecker {
    rounds: Vec<PreVoteRound>,
    /// For each node, the highest term that it has received since it started. The proposed terms in
    /// pre-vote messages are ignored.
    highest_received_term: Vec<Term>,
    /// A bitmask of the nodes that have ever requested a pre-vote.
    nodes_using_pre_vote: u64,
    /// A bitmask of the nodes that have started a non-blocking fsync as follower. Such a node may hold
    /// back a pre-vote request until the fsync completes.
    nodes_with_background_fsync: u64,
    /// A bitmask of the leadership transfer targets that have not started an election yet.
    transfer_targets: u64,
    /// Whether the system under test exposes if a pre-vote reply is a grant.
    exposes_pre_vote_grants: bool,
}

/// The pre-vote requests that a node has sent, and the replies it has received, in its current
/// term.
#[derive(Clone, Copy, Debug, Default)]
struct PreVoteRound {
    /// The step in which the node last requested pre-votes.
    request_step: Option<u32>,
    grant_mask: u64,
    /// The step in which the node handled the latest pre-vote reply, and the sender of that reply.
    last_reply: Option<(u32, NodeId)>,
}

impl PreVoteQuorumChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.rounds.clear();
        self.rounds.resize(node_count, PreVoteRound::default());
        self.highest_received_term.clear();
        self.highest_received_term.resize(node_count, 0);
        (
            self.nodes_using_pre_vote,
            self.nodes_with_background_fsync,
            self.transfer_targets,
            self.exposes_pre_vote_grants,
        ) = (0, 0, 0, false);
    }

    pub(crate) fn on_request(&mut self, at: At) {
        self.nodes_using_pre_vote |= at.node.bit();
        self.rounds[at.node.slot()].request_step = Some(at.step);
    }

    pub(crate) fn forget_use_of_pre_vote(&mut self, node: NodeId) {
        self.nodes_using_pre_vote &= !node.bit();
    }

    pub(crate) fn on_follower_background_fsync(&mut self, node: NodeId) {
        self.nodes_with_background_fsync |= node.bit();
    }

    pub(crate) fn mark_transfer_target(&mut self, node: NodeId) {
        self.transfer_targets |= node.bit();
    }

    /// Records that a node has received a message with a term above its own.
    #[cold]
    pub(crate) fn on_higher_term(&mut self, node: NodeId, message: &MessageInfo) {
        // Pre-vote messages may carry a proposed term that no node has entered.
        let is_proposed_term = match message.kind.standard_name() {
            "PreVote" => true,
            "PreVoteReply" => message.granted == Some(true),
            _ => false,
        };
        if !is_proposed_term {
            self.highest_received_term[node.slot()] =
                self.highest_received_term[node.slot()].max(message.term);
        }
    }

    /// Records a PreVote reply that a node in `term` is about to handle.
    pub(crate) fn on_reply(&mut self, at: At, from: NodeId, reply: &MessageInfo, term: Term) {
        self.exposes_pre_vote_grants |= reply.granted.is_some();
        let round = &mut self.rounds[at.node.slot()];
        // A reply whose result is not exposed may be a grant, so count it to avoid a false violation.
        let may_be_grant = reply.granted != Some(false);
        round.grant_mask |= if may_be_grant { from.bit() } else { 0 };
        // A rejection with a higher term makes the pre-candidate adopt that term. That is not the start of
        // an election, so do not record such a reply.
        round.last_reply = (may_be_grant || reply.term <= term).then_some((at.step, from));
    }

    /// Checks a step in which a node's term increased. `handled_message` is the kind of message that the step
    /// handled. `leader_contact` is the node's last contact with an active leader before the step.
    pub(crate) fn on_term_change(
        &mut self,
        observed_step: &ObservedStep,
        handled_message: Option<Kind>,
        leader_contact: Option<LeaderContact>,
        quorums: &QuorumTracker,
        violations: &mut Findings,
    ) {
        let (at, node_bit, term) = (observed_step.at, observed_step.at.node.bit(), observed_step.after.term);
        let PreVoteRound { request_step, grant_mask, last_reply } =
            mem::take(&mut self.rounds[at.node.slot()]);
        // The new term ends the node's pre-vote round. But keep a pre-vote request sent in this very
        // step, because it may belong to the new term's round.
        self.rounds[at.node.slot()].request_step = request_step.filter(|step| *step == at.step);
        // A follower has only adopted another node's term, which needs no pre-votes.
        if observed_step.after.role == Role::Follower {
            return;
        }
        let reply_sender =
            last_reply.filter(|last_reply| last_reply.0 == at.step).map(|last_reply| last_reply.1);
        // A node may adopt a message's term and request pre-votes, either in the same step or while it
        // persists the term. Such a node is still a pre-candidate and has not started an election.
        let is_requesting_pre_votes =
            request_step.is_some_and(|step| step == at.step || reply_sender.is_none());
        if is_requesting_pre_votes
            && !observed_step.is_leader()
            && term <= self.highest_received_term[at.node.slot()]
        {
            self.rounds[at.node.slot()].request_step = request_step;
            return;
        }
        let is_transfer_target = self.transfer_targets & node_bit != 0;
        self.transfer_targets &= !node_bit;
        // An election triggered by a message other than a pre-vote reply needs no pre-votes, because that
        // message may be the system's own form of TimeoutNow.
        let needs_no_pre_votes = reply_sender.is_none() && (handled_message.is_some() || is_transfer_target);
        // Also skip the check if grants are not visible, the node does not use PreVote, or its own vote
        // is a quorum.
        if needs_no_pre_votes
            || !self.exposes_pre_vote_grants
            || self.nodes_using_pre_vote & node_bit == 0
            || quorums.is_election_quorum(at.node, node_bit)
        {
            return;
        }
        violations.mark_checked(Property::PreVoteByTheRule);
        let election_evidence =
            |reason| [Evidence::new(at, Statement::Stood { term }), Evidence::new(at, reason)];
        // A node may have queued its pre-vote request behind an fsync. The request has not been observed
        // then, but the node did not skip PreVote.
        let evidence = if request_step.is_none() && self.nodes_with_background_fsync & node_bit == 0 {
            election_evidence(Statement::SkippedPreVote)
        } else if !quorums.is_election_quorum(at.node, grant_mask | node_bit) {
            election_evidence(Statement::PreVotesFrom {
                nodes: grant_mask | node_bit,
                members: quorums.active_config(at.node),
            })
        } else if let (Some(reply_sender), Some((contact_at, leader, leader_term))) =
            (reply_sender, leader_contact)
            && request_step.is_some_and(|step| step < contact_at.step)
        {
            // The node heard from a leader after requesting pre-votes, which should have ended the round.
            [
                Evidence::new(contact_at, Statement::Heard { leader, term: leader_term }),
                Evidence::new(at, Statement::StoodOnStalePreVote { term, from: reply_sender }),
            ]
        } else {
            return;
        };
        violations.report(Property::PreVoteByTheRule, at, || evidence.into());
    }

    pub(crate) fn on_crash(&mut self, node: NodeId) {
        self.rounds[node.slot()] = PreVoteRound::default();
        self.highest_received_term[node.slot()] = 0;
    }
}

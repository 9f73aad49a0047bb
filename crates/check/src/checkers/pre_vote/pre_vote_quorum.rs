//! A node that uses PreVote starts an election only on a quorum of pre-votes (thesis §9.6), and abandons them
//! when it hears from a leader. The target of a leadership transfer needs none.
//!
//! A reply counts if it arrives in the node's current term, whichever request it answers: etcd cannot tell
//! rounds apart either.

use crate::checkers::stays_with_leader::LeaderContact;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Kind, MessageInfo, Role};
use crate::property::Property;
use crate::state::observations::ObservedStep;
use crate::state::quorums::Quorums;
use crate::types::{At, NodeId, Term};
use std::mem;

/// The pre-votes of all nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct PreVoteQuorum {
    rounds: Vec<Round>,
    /// For each node, the highest term in a message received since it started, ignoring pre-vote terms.
    highest_received_term: Vec<Term>,
    /// The nodes that have requested a pre-vote, as a set.
    pre_vote_nodes: u64,
    /// The nodes that may be holding back a pre-vote request until an fsync ends, as a set.
    deferring: u64,
    /// The transfer targets that have not started an election yet, as a set.
    transfer_targets: u64,
    /// Whether the system exposes which replies are grants.
    shows_grants: bool,
}

/// What a node has requested and received in its current term.
#[derive(Clone, Copy, Debug, Default)]
struct Round {
    /// The step of its latest request.
    requested: Option<u32>,
    granted: u64,
    /// The step in which it handled the latest reply, and the sender.
    reply: Option<(u32, NodeId)>,
}

impl PreVoteQuorum {
    pub(crate) fn reset(&mut self, nodes: usize) {
        self.rounds.clear();
        self.rounds.resize(nodes, Round::default());
        self.highest_received_term.clear();
        self.highest_received_term.resize(nodes, 0);
        (self.pre_vote_nodes, self.deferring, self.transfer_targets, self.shows_grants) = (0, 0, 0, false);
    }

    pub(crate) fn on_request(&mut self, at: At) {
        self.pre_vote_nodes |= at.node.bit();
        self.rounds[at.node.slot()].requested = Some(at.step);
    }

    pub(crate) fn mark_deferring(&mut self, node: NodeId) {
        self.deferring |= node.bit();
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
        self.shows_grants |= reply.granted.is_some();
        let round = &mut self.rounds[at.node.slot()];
        // A reply that hides its result may be a grant, so count it to avoid a false violation.
        let may_grant = reply.granted != Some(false);
        round.granted |= if may_grant { from.bit() } else { 0 };
        // A pre-candidate that adopts the term of a rejection has not started an election.
        round.reply = (may_grant || reply.term <= term).then_some((at.step, from));
    }

    /// Checks a term change in a step that handled `trigger`. `leader` is the node's last contact with an
    /// active leader before the step.
    pub(crate) fn on_term_change(
        &mut self,
        observed: &ObservedStep,
        trigger: Option<Kind>,
        leader: Option<LeaderContact>,
        quorums: &Quorums,
        findings: &mut Findings,
    ) {
        let (at, bit, term) = (observed.at, observed.at.node.bit(), observed.after.term);
        let Round { requested, granted, reply } = mem::take(&mut self.rounds[at.node.slot()]);
        // The request may be for the term after the one that this step entered.
        self.rounds[at.node.slot()].requested = requested.filter(|step| *step == at.step);
        // A follower has only adopted another node's term, which needs no pre-votes.
        if observed.after.role == Role::Follower {
            return;
        }
        let from = reply.filter(|reply| reply.0 == at.step).map(|reply| reply.1);
        // A node may adopt a message's term, and request pre-votes in the same step or while it persists the term.
        // It is then still a pre-candidate.
        let is_requesting = requested.is_some_and(|step| step == at.step || from.is_none());
        if is_requesting && !observed.is_leader() && term <= self.highest_received_term[at.node.slot()] {
            self.rounds[at.node.slot()].requested = requested;
            return;
        }
        let is_target = self.transfer_targets & bit != 0;
        self.transfer_targets &= !bit;
        // Any other message may be the system's own form of TimeoutNow.
        let is_exempt = from.is_none() && (trigger.is_some() || is_target);
        // Also skip the check if grants are not visible, the node does not use PreVote, or its own vote
        // is a quorum.
        if is_exempt || !self.shows_grants || self.pre_vote_nodes & bit == 0 || quorums.elects(at.node, bit) {
            return;
        }
        findings.observe(Property::PreVoteByTheRule);
        let election_evidence =
            |reason| [Evidence::new(at, Statement::Stood { term }), Evidence::new(at, reason)];
        // A request that is held back behind an fsync has not been seen, but was not skipped.
        let evidence = if requested.is_none() && self.deferring & bit == 0 {
            election_evidence(Statement::SkippedPreVote)
        } else if !quorums.elects(at.node, granted | bit) {
            election_evidence(Statement::PreVotesFrom {
                nodes: granted | bit,
                members: quorums.config_of(at.node),
            })
        } else if let (Some(from), Some((contact_at, leader, leader_term))) = (from, leader)
            && requested.is_some_and(|step| step < contact_at.step)
        {
            // The node heard from a leader after requesting pre-votes, which should have ended the round.
            [
                Evidence::new(contact_at, Statement::Heard { leader, term: leader_term }),
                Evidence::new(at, Statement::StoodOnStalePreVote { term, from }),
            ]
        } else {
            return;
        };
        findings.report(Property::PreVoteByTheRule, at, || evidence.into());
    }

    pub(crate) fn on_crash(&mut self, node: NodeId) {
        self.rounds[node.slot()] = Round::default();
        self.highest_received_term[node.slot()] = 0;
    }
}

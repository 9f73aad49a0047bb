//! A node that uses PreVote starts an election only on a quorum of pre-votes (thesis §9.6), and abandons them
//! when it hears from a leader. The target of a leadership transfer needs none.
//!
//! A reply counts if it arrives in the node's current term, whichever request it answers: etcd cannot tell
//! rounds apart either.

use crate::checkers::stays_with_leader::Heard;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Kind, MessageInfo, Role};
use crate::property::Property;
use crate::state::observations::Seen;
use crate::state::quorums::Quorums;
use crate::types::{At, NodeId, Term};
use std::mem;

/// The pre-votes of all nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct PreVoteQuorum {
    rounds: Vec<Round>,
    /// For each node, the highest term that it could adopt from a message since it started.
    offered: Vec<Term>,
    /// The nodes that have requested a pre-vote, as a set.
    users: u64,
    /// The nodes that may have decided on a request that they have not sent yet, as a set.
    deferring: u64,
    /// The transfer targets that have not started an election yet, as a set.
    targets: u64,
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
        self.offered.clear();
        self.offered.resize(nodes, 0);
        (self.users, self.deferring, self.targets, self.shows_grants) = (0, 0, 0, false);
    }

    pub(crate) fn requested(&mut self, at: At) {
        self.users |= at.node.bit();
        self.rounds[at.node.slot()].requested = Some(at.step);
    }

    pub(crate) fn defers_messages(&mut self, node: NodeId) {
        self.deferring |= node.bit();
    }

    pub(crate) fn mark_target(&mut self, node: NodeId) {
        self.targets |= node.bit();
    }

    /// A node receives a message with a term above its own.
    #[cold]
    pub(crate) fn received_higher_term(&mut self, node: NodeId, message: &MessageInfo) {
        // These may carry a term that no node has entered.
        let is_proposed = match message.kind.standard_name() {
            "PreVote" => true,
            "PreVoteReply" => message.granted == Some(true),
            _ => false,
        };
        if !is_proposed {
            self.offered[node.slot()] = self.offered[node.slot()].max(message.term);
        }
    }

    /// A node in `term` is about to handle a reply.
    pub(crate) fn replied(&mut self, at: At, from: NodeId, reply: &MessageInfo, term: Term) {
        self.shows_grants |= reply.granted.is_some();
        let round = &mut self.rounds[at.node.slot()];
        let may_grant = reply.granted != Some(false);
        round.granted |= if may_grant { from.bit() } else { 0 };
        // A pre-candidate that adopts the term of a rejection has not started an election.
        round.reply = (may_grant || reply.term <= term).then_some((at.step, from));
    }

    /// A node's term changed in a step that handled `trigger`. `leader` is its active leader before the step.
    pub(crate) fn entered_term(
        &mut self,
        seen: &Seen,
        trigger: Option<Kind>,
        leader: Option<Heard>,
        quorums: &Quorums,
        findings: &mut Findings,
    ) {
        let (at, bit, term) = (seen.at, seen.at.node.bit(), seen.now.term);
        let Round { requested, granted, reply } = mem::take(&mut self.rounds[at.node.slot()]);
        // The request may be for the term after the one that this step entered.
        self.rounds[at.node.slot()].requested = requested.filter(|step| *step == at.step);
        if seen.now.role == Role::Follower {
            return;
        }
        let from = reply.filter(|reply| reply.0 == at.step).map(|reply| reply.1);
        // A node may adopt a message's term, and request pre-votes in the same step or while it persists the term.
        // It is then still a pre-candidate.
        let is_requesting = requested.is_some_and(|step| step == at.step || from.is_none());
        if is_requesting && !seen.leads() && term <= self.offered[at.node.slot()] {
            self.rounds[at.node.slot()].requested = requested;
            return;
        }
        let is_target = self.targets & bit != 0;
        self.targets &= !bit;
        // Any other message may be the system's own form of TimeoutNow.
        let is_exempt = from.is_none() && (trigger.is_some() || is_target);
        if is_exempt || !self.shows_grants || self.users & bit == 0 || quorums.elect(at.node, bit) {
            return;
        }
        findings.observe(Property::PreVoteByTheRule);
        let stood = |because| [Evidence::new(at, Statement::Stood { term }), Evidence::new(at, because)];
        let evidence = if requested.is_none() && self.deferring & bit == 0 {
            stood(Statement::SkippedPreVote)
        } else if !quorums.elect(at.node, granted | bit) {
            stood(Statement::PreVotesFrom { nodes: granted | bit, members: quorums.of(at.node) })
        } else if let (Some(from), Some((heard_at, leader, of))) = (from, leader)
            && requested.is_some_and(|step| step < heard_at.step)
        {
            [
                Evidence::new(heard_at, Statement::Heard { leader, term: of }),
                Evidence::new(at, Statement::StoodOnStalePreVote { term, from }),
            ]
        } else {
            return;
        };
        findings.report(Property::PreVoteByTheRule, at, || evidence.into());
    }

    pub(crate) fn crashed(&mut self, node: NodeId) {
        self.rounds[node.slot()] = Round::default();
        self.offered[node.slot()] = 0;
    }
}

//! Which leader each node has heard last. This decides two things in an election.
//!
//! - Stays with leader (thesis §4.2.3): a node with CheckQuorum that hears a leader does not vote for a candidate, unless
//!   that leader has told the candidate to stand (§3.10). Leases depend on this.
//! - A node that hears a leader grants no pre-vote; `pre_vote_by_the_rule` judges this.
//!
//! A node hears a leader for the shortest election timeout after each of its messages, by its own clock; the world says
//! how long that is. A node that has entered a newer term since then is not judged.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Kind, MessageInfo, Role};
use crate::property::Property;
use crate::types::{At, Nanos, NodeId, Term};

/// What the nodes have heard.
#[derive(Clone, Debug, Default)]
pub(crate) struct StaysWithLeader {
    /// Whether any node needs this. Before that, nothing is remembered.
    is_in_use: bool,
    /// The orders to stand for election: the nodes, and the terms of the leaders.
    told: Vec<(NodeId, Term)>,
    voters: Vec<Voter>,
}

/// A message of a leader that a node has handled: when, from whom, and in which term.
pub(crate) type Heard = (At, NodeId, Term);

/// What is remembered of a node.
#[derive(Clone, Copy, Debug, Default)]
struct Voter {
    /// The last message of a leader.
    heard: Option<Heard>,
    /// Whether the node has replied to that leader since.
    has_replied: bool,
    /// For how long the node hears a leader after a message, in virtual time. 0 if the world has not said it.
    patience: Nanos,
    /// Whether the node promises to stay with its leader.
    stays: bool,
    /// Whether it keeps this promise when it restarts.
    remembers: bool,
    /// Whether its leases, if enabled, are strict. A message named `Heartbeat` then binds it too.
    has_strict_lease: bool,
    /// The last candidate that has asked while the node heard a leader, with what it had heard.
    asked: Option<(NodeId, Heard)>,
}

impl StaysWithLeader {
    pub(crate) fn reset(&mut self, voters: usize) {
        self.is_in_use = false;
        self.told.clear();
        self.voters.clear();
        self.voters.resize(voters, Voter::default());
    }

    /// Another checker needs to know who hears a leader.
    pub(crate) fn begin(&mut self) {
        self.is_in_use = true;
    }

    /// From now on, the node hears a leader for this long after each message.
    pub(crate) fn has_patience(&mut self, node: NodeId, patience: Nanos) {
        let voter = &mut self.voters[node.slot()];
        voter.heard = voter.heard.filter(|_| patience == voter.patience);
        voter.patience = patience;
    }

    /// For how long the node hears a leader after a message; 0 if the world has not said it.
    pub(crate) fn patience(&self, node: NodeId) -> Nanos {
        self.voters[node.slot()].patience
    }

    /// The node promises to stay with its leader.
    pub(crate) fn promises(&mut self, node: NodeId, remembers: bool) {
        self.is_in_use = true;
        let voter = &mut self.voters[node.slot()];
        (voter.stays, voter.remembers) = (true, remembers);
    }

    pub(crate) fn set_strict_lease(&mut self, node: NodeId, is_strict: bool) {
        self.voters[node.slot()].has_strict_lease = is_strict;
    }

    /// The leader that this node hears now, if there is one in its term.
    pub(crate) fn hears(&self, at: At, term: Term) -> Option<Heard> {
        let Voter { heard, patience, .. } = self.voters[at.node.slot()];
        heard.filter(|(heard_at, _, of)| *of == term && at.time - heard_at.time < patience)
    }

    /// Like [`StaysWithLeader::hears`], except for a candidate that has not replied. It shows no sign of
    /// having handled the message, which may still be queued behind a lost one or an fsync.
    pub(crate) fn follows(&self, at: At, term: Term, role: Role) -> Option<Heard> {
        self.hears(at, term).filter(|_| role != Role::Candidate || self.voters[at.node.slot()].has_replied)
    }

    /// A node replies to an AppendEntries.
    #[inline]
    pub(crate) fn replied(&mut self, node: NodeId, to: NodeId) {
        if self.is_in_use {
            let voter = &mut self.voters[node.slot()];
            voter.has_replied |= voter.heard.is_some_and(|(_, leader, _)| leader == to);
        }
    }

    /// A node is about to handle a message. It knows `term`.
    #[inline]
    pub(crate) fn received(&mut self, at: At, from: NodeId, brief: &MessageInfo, term: Term) {
        if self.is_in_use {
            self.heard(at, from, brief, term);
        }
    }

    #[inline(never)]
    fn heard(&mut self, at: At, from: NodeId, brief: &MessageInfo, term: Term) {
        let voter = &self.voters[at.node.slot()];
        let leads = matches!(brief.kind, Kind::AppendEntries | Kind::InstallSnapshot)
            || voter.remembers && voter.has_strict_lease && brief.kind.standard_name() == "Heartbeat";
        if leads && brief.term >= term {
            let voter = &mut self.voters[at.node.slot()];
            (voter.heard, voter.has_replied) = (Some((at, from, brief.term)), false);
        } else if brief.kind == Kind::RequestVote {
            let is_told = self.told.iter().any(|(node, of)| *node == from && brief.term == of + 1);
            // A candidate of the leader's own term may get again what it got before the election was decided.
            let hears = self
                .hears(at, term)
                .filter(|(_, leader, of)| *leader != from && !is_told && brief.term > *of);
            self.voters[at.node.slot()].asked = hears.map(|heard| (from, heard));
        } else if brief.term == 0 && brief.kind.standard_name() == "TimeoutNow" {
            // In hashicorp/raft this message has no term, so it applies to the receiver's.
            self.tells(at.node, term);
        }
    }

    /// The node's election timer has run out, perhaps too early. If a lease may depend on the node, that is no excuse.
    #[inline]
    pub(crate) fn gives_up(&mut self, node: NodeId) {
        if self.is_in_use {
            let voter = &mut self.voters[node.slot()];
            voter.heard = voter.heard.filter(|_| voter.remembers);
        }
    }

    /// A leader tells a node to stand for election.
    pub(crate) fn tells(&mut self, to: NodeId, term: Term) {
        if !self.told.contains(&(to, term)) {
            self.told.push((to, term));
        }
    }

    /// A node grants its vote.
    pub(crate) fn votes(&mut self, at: At, candidate: NodeId, findings: &mut Findings) {
        let Voter { stays, asked, .. } = self.voters[at.node.slot()];
        if !stays {
            return;
        }
        findings.observe(Property::StaysWithLeader);
        if let Some((_, (heard_at, leader, term))) = asked.filter(|(from, _)| *from == candidate) {
            findings.report(Property::StaysWithLeader, at, || {
                let votes = Statement::VotedSoon { candidate, after: at.time - heard_at.time };
                vec![Evidence::new(heard_at, Statement::Heard { leader, term }), Evidence::new(at, votes)]
            });
        }
    }

    /// The node crashed. It no longer knows what it has heard, but it may still keep its promise.
    pub(crate) fn crashed(&mut self, node: NodeId) {
        let voter = &mut self.voters[node.slot()];
        voter.heard = voter.heard.filter(|_| voter.remembers);
        (voter.stays, voter.asked) = (false, None);
    }
}

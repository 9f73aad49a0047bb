//! Tracks each node's last contact with a leader, for two rules about elections.
//!
//! - Leader stickiness (thesis §4.2.3): with CheckQuorum, a node with an active leader does not vote
//!   for a candidate, unless that leader sent the candidate TimeoutNow (§3.10). Leases depend on this.
//! - A node with an active leader grants no pre-vote; `pre_vote_by_the_rule` checks this.
//!
//! A leader is active for the min election timeout after each of its messages, by the receiver's clock;
//! the simulator supplies that duration. A node that has entered a newer term since is not checked.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Kind, MessageInfo, Role};
use crate::property::Property;
use crate::types::{At, Nanos, NodeId, Term};

/// Each node's last contact with a leader.
#[derive(Clone, Debug, Default)]
pub(crate) struct StaysWithLeader {
    /// Whether any node needs this checker. Nothing is recorded until then.
    is_enabled: bool,
    /// The TimeoutNow messages so far: the target, and the term of the leader.
    timeout_nows: Vec<(NodeId, Term)>,
    voters: Vec<Voter>,
}

/// A message from a leader that a node has handled: the time, the sender and the term.
pub(crate) type LeaderContact = (At, NodeId, Term);

/// The tracked state of one node.
#[derive(Clone, Copy, Debug, Default)]
struct Voter {
    /// The last message from a leader.
    contact: Option<LeaderContact>,
    /// Whether the node has replied to that leader since.
    has_replied: bool,
    /// How long a leader counts as active after a message, in virtual time. 0 if not set.
    timeout: Nanos,
    /// Whether the node promises to ignore candidates while it has an active leader.
    is_sticky: bool,
    /// Whether it keeps this promise when it restarts.
    survives_restart: bool,
    /// Whether its leases, if enabled, are strict. A message named `Heartbeat` then binds it too.
    has_strict_lease: bool,
    /// The last candidate that requested a vote while the node had an active leader, and that contact.
    last_request: Option<(NodeId, LeaderContact)>,
}

impl StaysWithLeader {
    pub(crate) fn reset(&mut self, voters: usize) {
        self.is_enabled = false;
        self.timeout_nows.clear();
        self.voters.clear();
        self.voters.resize(voters, Voter::default());
    }

    /// Starts tracking leader contact, because another checker needs it.
    pub(crate) fn enable(&mut self) {
        self.is_enabled = true;
    }

    /// Sets how long a leader counts as active after each message.
    pub(crate) fn set_timeout(&mut self, node: NodeId, timeout: Nanos) {
        let voter = &mut self.voters[node.slot()];
        // After a change of the clock rate, it is unknown when the last contact expires.
        voter.contact = voter.contact.filter(|_| timeout == voter.timeout);
        voter.timeout = timeout;
    }

    /// How long a leader counts as active after a message; 0 if not set.
    pub(crate) fn timeout(&self, node: NodeId) -> Nanos {
        self.voters[node.slot()].timeout
    }

    /// Records that the node promises to ignore candidates while it has an active leader.
    pub(crate) fn set_sticky(&mut self, node: NodeId, survives_restart: bool) {
        self.is_enabled = true;
        let voter = &mut self.voters[node.slot()];
        (voter.is_sticky, voter.survives_restart) = (true, survives_restart);
    }

    pub(crate) fn set_strict_lease(&mut self, node: NodeId, is_strict: bool) {
        self.voters[node.slot()].has_strict_lease = is_strict;
    }

    /// The node's last contact with the leader of its term, if that leader is still active.
    pub(crate) fn active_leader(&self, at: At, term: Term) -> Option<LeaderContact> {
        let Voter { contact, timeout, .. } = self.voters[at.node.slot()];
        contact.filter(|(contact_at, _, leader_term)| {
            *leader_term == term && at.time - contact_at.time < timeout
        })
    }

    /// Like [`StaysWithLeader::active_leader`], except for a candidate that has not replied. It shows no sign of
    /// having handled the message, which may still be queued behind a lost one or an fsync.
    pub(crate) fn acknowledged_leader(&self, at: At, term: Term, role: Role) -> Option<LeaderContact> {
        self.active_leader(at, term)
            .filter(|_| role != Role::Candidate || self.voters[at.node.slot()].has_replied)
    }

    /// Records a node's reply to an AppendEntries.
    #[inline]
    pub(crate) fn on_reply(&mut self, node: NodeId, to: NodeId) {
        if self.is_enabled {
            let voter = &mut self.voters[node.slot()];
            voter.has_replied |= voter.contact.is_some_and(|(_, leader, _)| leader == to);
        }
    }

    /// Records a message that a node in `term` is about to handle.
    #[inline]
    pub(crate) fn on_receive(&mut self, at: At, from: NodeId, info: &MessageInfo, term: Term) {
        if self.is_enabled {
            self.record_message(at, from, info, term);
        }
    }

    #[inline(never)]
    fn record_message(&mut self, at: At, from: NodeId, info: &MessageInfo, term: Term) {
        let voter = &self.voters[at.node.slot()];
        let is_from_leader = matches!(info.kind, Kind::AppendEntries | Kind::InstallSnapshot)
            || voter.survives_restart && voter.has_strict_lease && info.kind.standard_name() == "Heartbeat";
        // A message from a deposed leader does not count as contact (§5.1).
        if is_from_leader && info.term >= term {
            let voter = &mut self.voters[at.node.slot()];
            (voter.contact, voter.has_replied) = (Some((at, from, info.term)), false);
        } else if info.kind == Kind::RequestVote {
            // A transfer target may be elected despite an active leader, but only for the next term.
            let is_transfer = self
                .timeout_nows
                .iter()
                .any(|(node, leader_term)| *node == from && info.term == leader_term + 1);
            // A candidate of the leader's own term may be granted a vote again that it had received
            // before the election was decided.
            let active = self.active_leader(at, term).filter(|(_, leader, leader_term)| {
                *leader != from && !is_transfer && info.term > *leader_term
            });
            self.voters[at.node.slot()].last_request = active.map(|contact| (from, contact));
        } else if info.term == 0 && info.kind.standard_name() == "TimeoutNow" {
            // In hashicorp/raft this message has no term, so it applies to the receiver's.
            self.record_timeout_now(at.node, term);
        }
    }

    /// Forgets the leader contact when the election timer fires, which may be early. A node whose promise
    /// may support a lease must keep it regardless.
    #[inline]
    pub(crate) fn on_election_timeout(&mut self, node: NodeId) {
        if self.is_enabled {
            let voter = &mut self.voters[node.slot()];
            voter.contact = voter.contact.filter(|_| voter.survives_restart);
        }
    }

    /// Records that a leader has sent TimeoutNow to a node.
    pub(crate) fn record_timeout_now(&mut self, to: NodeId, term: Term) {
        if !self.timeout_nows.contains(&(to, term)) {
            self.timeout_nows.push((to, term));
        }
    }

    /// Checks that a granted vote was not requested while the node had an active leader.
    pub(crate) fn on_vote(&mut self, at: At, candidate: NodeId, findings: &mut Findings) {
        let Voter { is_sticky, last_request, .. } = self.voters[at.node.slot()];
        // Basic Raft may vote at any time. Only a node that declares stickiness is bound by it.
        if !is_sticky {
            return;
        }
        findings.observe(Property::StaysWithLeader);
        if let Some((_, (contact_at, leader, term))) = last_request.filter(|(from, _)| *from == candidate) {
            findings.report(Property::StaysWithLeader, at, || {
                let voted = Statement::VotedSoon { candidate, after: at.time - contact_at.time };
                vec![Evidence::new(contact_at, Statement::Heard { leader, term }), Evidence::new(at, voted)]
            });
        }
    }

    /// Forgets a crashed node's leader contact, unless its promise survives restarts.
    pub(crate) fn on_crash(&mut self, node: NodeId) {
        let voter = &mut self.voters[node.slot()];
        // A lease may outlast the crash of a node that backs it (thesis §6.4.1).
        voter.contact = voter.contact.filter(|_| voter.survives_restart);
        (voter.is_sticky, voter.last_request) = (false, None);
    }
}

//! Tracks each node's last contact with a leader, for two rules about elections.
//!
//! - Leader stickiness (thesis §4.2.3): with CheckQuorum, a node with an active leader does not
//!   vote for a candidate, unless that leader sent the candidate TimeoutNow (§3.10). Leases depend
//!   on this.
//! - A node with an active leader grants no pre-vote; `pre_vote_by_the_rule.rs` checks this.
//!
//! A leader counts as active for the min election timeout after each of its messages, measured by
//! the receiver's clock. The simulator supplies that duration. A node that has since entered a
//! newer term is not checked.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Kind, MessageInfo, Role};
use crate::property::Property;
use crate::types::{At, Nanos, NodeId, Term};

/// Checks that a node does not vote for a candidate shortly after hearing from its leader.
#[derive(Clone, Debug, Default)]
pub(crate) struct LeaderStickinessChecker {
    /// Whether leader contact is tracked. Tracking starts when a node declares stickiness or uses
    /// PreVote.
    is_enabled: bool,
    /// The target and the leader's term of each TimeoutNow message so far.
    transfer_targets: Vec<(NodeId, Term)>,
    voters: Vec<VoterState>,
}

/// A message from a leader that a node has handled: the time, the sender and the term.
pub(crate) type LeaderContact = (At, NodeId, Term);

/// One node's last leader contact and its leader stickiness settings.
#[derive(Clone, Copy, Debug, Default)]
struct VoterState {
    /// The last message from a leader.
    leader_contact: Option<LeaderContact>,
    /// Whether the node has replied to the leader since the leader's last message.
    has_replied_to_leader: bool,
    /// How long a leader counts as active after a message, in virtual time. 0 if not set.
    election_timeout: Nanos,
    /// Whether the node has declared that it ignores candidates while it has an active leader.
    has_leader_stickiness: bool,
    /// Whether the node keeps ignoring candidates after a restart, as leases require.
    sticky_after_restart: bool,
    /// Whether the node's leases follow thesis §6.4.1 exactly. A `Heartbeat` message then also counts
    /// as leader contact.
    has_strict_lease: bool,
    /// The last candidate that requested a vote while the node had an active leader, and the node's
    /// leader contact at that time.
    last_vote_request: Option<(NodeId, LeaderContact)>,
}

impl LeaderStickinessChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.is_enabled = false;
        self.transfer_targets.clear();
        self.voters.clear();
        self.voters.resize(node_count, VoterState::default());
    }

    /// Starts recording when each node last heard from a leader, which the pre-vote checkers need.
    pub(crate) fn enable(&mut self) {
        self.is_enabled = true;
    }

    /// Sets how long a leader counts as active after each message.
    pub(crate) fn set_election_timeout(&mut self, node: NodeId, election_timeout: Nanos) {
        let voter = &mut self.voters[node.slot()];
        // A new timeout means that the clock rate changed. The expiry of the last leader contact is then
        // unknown, so forget the contact.
        voter.leader_contact = voter.leader_contact.filter(|_| election_timeout == voter.election_timeout);
        voter.election_timeout = election_timeout;
    }

    /// How long a leader counts as active after a message; 0 if not set.
    pub(crate) fn election_timeout_of(&self, node: NodeId) -> Nanos {
        self.voters[node.slot()].election_timeout
    }

    /// Records that the node declares leader stickiness: it ignores candidates while it has an active
    /// leader.
    pub(crate) fn enable_stickiness(&mut self, node: NodeId, sticky_after_restart: bool) {
        self.is_enabled = true;
        let voter = &mut self.voters[node.slot()];
        (voter.has_leader_stickiness, voter.sticky_after_restart) = (true, sticky_after_restart);
    }

    pub(crate) fn set_strict_lease(&mut self, node: NodeId, is_strict: bool) {
        self.voters[node.slot()].has_strict_lease = is_strict;
    }

    /// The node's last contact with the leader of its term, if that leader is still active.
    pub(crate) fn active_leader(&self, at: At, term: Term) -> Option<LeaderContact> {
        let VoterState { leader_contact, election_timeout, .. } = self.voters[at.node.slot()];
        leader_contact.filter(|(contact_at, _, leader_term)| {
            *leader_term == term && at.time - contact_at.time < election_timeout
        })
    }

    /// Like [`LeaderStickinessChecker::active_leader`], but returns `None` for a candidate that has not replied
    /// to the leader. Such a candidate may not have processed the leader's message yet: the message may
    /// be queued behind a lost message or an fsync.
    pub(crate) fn acknowledged_leader(&self, at: At, term: Term, role: Role) -> Option<LeaderContact> {
        self.active_leader(at, term)
            .filter(|_| role != Role::Candidate || self.voters[at.node.slot()].has_replied_to_leader)
    }

    /// Records a node's reply to an AppendEntries.
    #[inline]
    pub(crate) fn on_reply(&mut self, node: NodeId, to: NodeId) {
        if self.is_enabled {
            let voter = &mut self.voters[node.slot()];
            voter.has_replied_to_leader |= voter.leader_contact.is_some_and(|(_, leader, _)| leader == to);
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
            || voter.sticky_after_restart
                && voter.has_strict_lease
                && info.kind.standard_name() == "Heartbeat";
        // A message from a deposed leader does not count as contact (§5.1).
        if is_from_leader && info.term >= term {
            let voter = &mut self.voters[at.node.slot()];
            (voter.leader_contact, voter.has_replied_to_leader) = (Some((at, from, info.term)), false);
        } else if info.kind == Kind::RequestVote {
            // A transfer target may be elected despite an active leader, but only for the next term.
            let is_transfer = self
                .transfer_targets
                .iter()
                .any(|(node, leader_term)| *node == from && info.term == leader_term + 1);
            // A RequestVote for the leader's own term is exempt: the node may be repeating a vote that it
            // granted before the election was decided.
            let recent_leader_contact = self.active_leader(at, term).filter(|(_, leader, leader_term)| {
                *leader != from && !is_transfer && info.term > *leader_term
            });
            self.voters[at.node.slot()].last_vote_request =
                recent_leader_contact.map(|leader_contact| (from, leader_contact));
        } else if info.term == 0 && info.kind.standard_name() == "TimeoutNow" {
            // In hashicorp/raft, TimeoutNow carries no term, so use the receiver's term.
            self.record_timeout_now(at.node, term);
        }
    }

    /// Forgets when the node last heard from a leader, because its election timer has fired, possibly
    /// forced early by the simulator. Does not forget it if the leader's lease may depend on this node,
    /// which must then refuse votes for the full timeout.
    #[inline]
    pub(crate) fn on_election_timeout(&mut self, node: NodeId) {
        if self.is_enabled {
            let voter = &mut self.voters[node.slot()];
            voter.leader_contact = voter.leader_contact.filter(|_| voter.sticky_after_restart);
        }
    }

    /// Records that a leader has sent TimeoutNow to a node.
    pub(crate) fn record_timeout_now(&mut self, to: NodeId, term: Term) {
        if !self.transfer_targets.contains(&(to, term)) {
            self.transfer_targets.push((to, term));
        }
    }

    /// Checks that a granted vote was not requested while the node had an active leader.
    pub(crate) fn on_vote(&mut self, at: At, candidate: NodeId, violations: &mut Findings) {
        let VoterState { has_leader_stickiness, last_vote_request, .. } = self.voters[at.node.slot()];
        // In basic Raft a node may vote at any time. Only nodes that declare leader stickiness are checked.
        if !has_leader_stickiness {
            return;
        }
        violations.mark_checked(Property::StaysWithLeader);
        if let Some((_, (contact_at, leader, term))) =
            last_vote_request.filter(|(from, _)| *from == candidate)
        {
            violations.report(Property::StaysWithLeader, at, || {
                let vote_statement = Statement::VotedSoon { candidate, after: at.time - contact_at.time };
                vec![
                    Evidence::new(contact_at, Statement::Heard { leader, term }),
                    Evidence::new(at, vote_statement),
                ]
            });
        }
    }

    /// Forgets a crashed node's leader contact, unless the node stays sticky across restarts.
    pub(crate) fn on_crash(&mut self, node: NodeId) {
        let voter = &mut self.voters[node.slot()];
        // A leader's lease may still depend on this node after the crash (thesis §6.4.1).
        voter.leader_contact = voter.leader_contact.filter(|_| voter.sticky_after_restart);
        (voter.has_leader_stickiness, voter.last_vote_request) = (false, None);
    }
}

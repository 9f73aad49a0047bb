//! Tracks each node's last contact with a leader, for two rules about elections.
//!
//! - Leader stickiness (thesis §4.2.3): with CheckQuorum, a node with an active leader does not
//!   vote for a candidate, unless that leader sent the candidate TimeoutNow (§3.10). Leases depend
//!   on this.
//! - A node with an active leader grants no pre-vote; `pre_vote_by_the_rule.rs` checks this.
//!
//! A leader counts as active for the min election timeout after each of its messages, measured by
//! the receiver's clock. The simulator supplies that duration. A node that has since entered a
//! newer term is not checked, nor is one whose leader has stepped down and then sent it a message of the system's own kind.
//! A leader is its own active leader while a quorum has replied to it within that
//! duration, unless it has begun a transfer.

use crate::exercised::OptionalCheck;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Kind, MessageInfo, Role};
use crate::property::Property;
use crate::state::quorums::QuorumTracker;
use crate::types::{At, Nanos, NodeId, Term};

/// Checks that a node does not vote for a candidate shortly after hearing from its leader.
#[derive(Clone, Debug, Default)]
pub(crate) struct LeaderStickinessChecker {
    /// Whether leader contact is tracked. Tracking starts when a node declares stickiness or uses
    /// PreVote.
    is_enabled: bool,
    /// The TimeoutNow messages so far.
    transfers: Vec<Transfer>,
    voters: Vec<VoterState>,
    /// When each leader last handled a reply from each peer, and its term then. There is one row per leader.
    last_replies: Vec<(At, Term)>,
}

#[derive(Clone, Copy, Debug)]
struct Transfer {
    target: NodeId,
    leader_term: Term,
    /// The first later term that the target has entered. Some designs skip terms.
    next_term: Option<Term>,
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
    /// The candidate and the term of the last vote request, if the node had an active leader, and the evidence for that leader.
    last_vote_request: Option<((NodeId, Term), Evidence)>,
    /// The last step in which the node got a pre-vote request while it was an active leader, and the evidence for that.
    last_pre_vote_as_leader: Option<(u32, Evidence)>,
    /// The last term in which the node was asked to transfer its leadership.
    transfer_term: Term,
    /// The last term in which the node stepped down as leader.
    resigned_term: Term,
}

impl LeaderStickinessChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.is_enabled = false;
        self.transfers.clear();
        self.last_replies.clear();
        self.last_replies.resize(node_count * node_count, Default::default());
        self.voters.clear();
        self.voters.resize(node_count, VoterState::default());
    }

    /// Starts recording when each node last heard from a leader, which the pre-vote checkers need.
    pub(crate) fn enable(&mut self) {
        self.is_enabled = true;
    }

    #[inline]
    pub(crate) fn is_enabled(&self) -> bool {
        self.is_enabled
    }

    /// Sets how long a leader counts as active after each message.
    pub(crate) fn set_election_timeout(&mut self, node: NodeId, election_timeout: Nanos) {
        let voter = &mut self.voters[node.slot()];
        // A new timeout means that the clock rate changed. The expiry of the last leader contact is then
        // unknown, so forget the contact.
        voter.leader_contact = voter.leader_contact.filter(|_| election_timeout == voter.election_timeout);
        voter.election_timeout = election_timeout;
        let node_count = self.voters.len();
        self.last_replies[node.slot() * node_count..][..node_count].fill(Default::default());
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
    pub(crate) fn on_receive(
        &mut self,
        at: At,
        from: NodeId,
        info: &MessageInfo,
        (term, role): (Term, Role),
        quorums: &QuorumTracker,
    ) {
        if self.is_enabled {
            self.record_message(at, from, info, term);
            if role == Role::Leader && from.slot() < self.voters.len() {
                self.record_message_to_leader(at, from, info, term, quorums);
            }
        }
    }

    #[inline(never)]
    fn record_message_to_leader(
        &mut self,
        at: At,
        from: NodeId,
        info: &MessageInfo,
        term: Term,
        quorums: &QuorumTracker,
    ) {
        if info.term == term
            && (info.kind == Kind::AppendEntriesReply || info.kind.standard_name() == "HeartbeatReply")
        {
            self.last_replies[at.node.slot() * self.voters.len() + from.slot()] = (at, term);
        } else if info.kind == Kind::RequestVote {
            // The target of any earlier transfer may still force an election with a late TimeoutNow.
            let may_be_transfer = self.is_transfer(from, info.term);
            self.voters[at.node.slot()].last_vote_request = self
                .quorum_contact(at, term, quorums)
                .filter(|_| !may_be_transfer)
                .map(|evidence| ((from, info.term), evidence));
        } else if info.kind.standard_name() == "PreVote" {
            self.voters[at.node.slot()].last_pre_vote_as_leader =
                self.quorum_contact(at, term, quorums).map(|evidence| (at.step, evidence));
        }
    }

    /// Returns the evidence that the leader of `term` still has its quorum, and is not handing over.
    #[cold]
    fn quorum_contact(&self, at: At, term: Term, quorums: &QuorumTracker) -> Option<Evidence> {
        let (leader, node_count) = (&self.voters[at.node.slot()], self.voters.len());
        let is_transferring = leader.transfer_term == term
            || self.transfers.iter().any(|transfer| transfer.leader_term == term);
        let replies = (0..).map(NodeId).zip(&self.last_replies[at.node.slot() * node_count..][..node_count]);
        let recent_replies = replies.filter(|(_, (reply_at, reply_term))| {
            *reply_term == term && at.time - reply_at.time < leader.election_timeout
        });
        let heard_nodes = recent_replies.clone().fold(at.node.bit(), |mask, (peer, _)| mask | peer.bit());
        let evidence = match recent_replies.max_by_key(|(_, (reply_at, _))| reply_at.step) {
            Some((peer, (reply_at, _))) => Evidence::new(*reply_at, Statement::LastHeard { term, peer }),
            None => Evidence::new(at, Statement::Leads { term }),
        };
        (!is_transferring && quorums.sizes.is_election_quorum(quorums.active_config(at.node), heard_nodes))
            .then_some(evidence)
    }

    /// If the step `at` handles a pre-vote request on an active leader, returns the evidence that it is one.
    pub(crate) fn own_leadership(&self, at: At) -> Option<Evidence> {
        let (step, evidence) = self.voters[at.node.slot()].last_pre_vote_as_leader?;
        (step == at.step).then_some(evidence)
    }

    pub(crate) fn on_transfer_request(&mut self, node: NodeId, term: Term) {
        self.voters[node.slot()].transfer_term = term;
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
            let is_transfer = self.is_transfer(from, info.term);
            // A RequestVote for the leader's own term is exempt: the node may be repeating a vote that it
            // granted before the election was decided.
            let recent_leader_contact = self.active_leader(at, term).filter(|(_, leader, leader_term)| {
                *leader != from && !is_transfer && info.term > *leader_term
            });
            self.voters[at.node.slot()].last_vote_request =
                recent_leader_contact.map(|(contact_at, leader, term)| {
                    ((from, info.term), Evidence::new(contact_at, Statement::Heard { leader, term }))
                });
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

    /// Records that the leader of `term` has stepped down.
    pub(crate) fn on_step_down(&mut self, node: NodeId, term: Term) {
        self.voters[node.slot()].resigned_term = term;
    }

    /// Records a message of the system's own. If its sender no longer leads, it may say so, as KRaft's EndQuorumEpoch does,
    /// and it may name the receiver as its successor.
    pub(crate) fn on_named_message(
        &mut self,
        (node, term): (NodeId, Term),
        from: NodeId,
        kind: Kind,
        runs_as_non_leader: bool,
    ) {
        // The sender may have crashed since it resigned, or may still be in that step.
        let has_resigned = term > 0 && self.voters[from.slot()].resigned_term == term;
        // These have another meaning.
        let is_standard = || {
            matches!(
                kind.standard_name(),
                "PreVote" | "PreVoteReply" | "Heartbeat" | "HeartbeatReply" | "TimeoutNow"
            )
        };
        if !(has_resigned || runs_as_non_leader) || is_standard() {
            return;
        }
        let contact = self.voters[node.slot()].leader_contact.take_if(|(_, leader, _)| *leader == from);
        // An election timer that fires clears the contact, but the node may still follow that leader.
        if let Some(term) = contact.map(|(_, _, term)| term).or(has_resigned.then_some(term)) {
            self.record_timeout_now(node, term);
        }
    }

    /// Records that a leader has sent TimeoutNow to a node.
    pub(crate) fn record_timeout_now(&mut self, to: NodeId, term: Term) {
        if !self.transfers.iter().any(|transfer| (transfer.target, transfer.leader_term) == (to, term)) {
            self.transfers.push(Transfer { target: to, leader_term: term, next_term: None });
        }
    }

    /// Records that a node is in `term`. Its vote requests may show that before its step ends.
    pub(crate) fn on_term(&mut self, node: NodeId, term: Term) {
        for transfer in &mut self.transfers {
            if transfer.target == node && transfer.leader_term < term {
                transfer.next_term.get_or_insert(term);
            }
        }
    }

    /// Returns true if a TimeoutNow may have caused the election of `candidate` for `term`. It allows only one.
    fn is_transfer(&self, candidate: NodeId, term: Term) -> bool {
        self.transfers.iter().any(|transfer| {
            transfer.target == candidate
                && (term.checked_sub(1) == Some(transfer.leader_term) || transfer.next_term == Some(term))
        })
    }

    /// Checks that a granted vote was not requested while the node had an active leader.
    pub(crate) fn on_vote(&mut self, at: At, candidate: NodeId, term: Term, violations: &mut Findings) {
        let VoterState { has_leader_stickiness, last_vote_request, .. } = self.voters[at.node.slot()];
        // In basic Raft a node may vote at any time. Only nodes that declare leader stickiness are checked.
        if !has_leader_stickiness {
            return;
        }
        violations.mark_checked(Property::StaysWithLeader);
        violations.mark_exercised(OptionalCheck::LeaderStickiness);
        // A vote for an earlier term may have waited for an fsync.
        if let Some((_, contact)) =
            last_vote_request.filter(|((from, asked_term), _)| *from == candidate && term >= *asked_term)
        {
            violations.report(Property::StaysWithLeader, at, || {
                let vote_statement = match matches!(contact.says, Statement::Heard { .. }) {
                    true => Statement::VotedSoon { candidate, after: at.time - contact.at.time },
                    false => Statement::VotedAsLeader { candidate, is_pre_vote: false },
                };
                vec![contact, Evidence::new(at, vote_statement)]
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

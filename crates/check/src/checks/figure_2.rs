//! Passes messages and timers to the checkers of figure 2.

use crate::checkers::figure_2::early_election::EarlyElectionChecker;
use crate::checkers::figure_2::later_term::LaterTermChecker;
use crate::checkers::figure_2::requested_vote::RequestedVoteChecker;
use crate::checkers::figure_2::restless_leader;
use crate::checkers::figure_2::silent_leader::SilentLeaderChecker;
use crate::checkers::figure_2::stale_entries::StaleEntriesChecker;
use crate::checkers::figure_2::stubborn_candidate;
use crate::checkers::figure_2::timer_resets::TimerResetChecker;
use crate::exercised::OptionalCheck;
use crate::finding::Findings;
use crate::observe::{Kind, MessageInfo, Observation, Role};
use crate::state::contacts::{Contact, NodeContacts, Request};
use crate::state::observations::{LastObservation, ObservedNodes, ObservedStep};
use crate::state::quorums::QuorumTracker;
use crate::state::timeouts::Timeouts;
use crate::types::{At, Nanos, NodeId, Term};

/// The checkers of figure 2, with the data that they share.
#[derive(Clone, Debug, Default)]
pub(super) struct Figure2Checkers {
    pub(super) timeouts: Timeouts,
    contacts: Vec<NodeContacts>,
    /// A bitmask of the nodes whose next election timeout is forced.
    forced_nodes: u64,
    /// A bitmask of the nodes that declare hibernation.
    pub(super) hibernating_nodes: u64,
    /// The last term in which a leadership transfer began. Its target may start an election at any time.
    transfer_term: Term,
    early_election: EarlyElectionChecker,
    later_term: LaterTermChecker,
    requested_vote: RequestedVoteChecker,
    silent_leader: SilentLeaderChecker,
    pub(super) stale_entries: StaleEntriesChecker,
    pub(super) timer_resets: TimerResetChecker,
}

impl Figure2Checkers {
    pub(super) fn reset(&mut self, node_count: usize) {
        self.timeouts.reset(node_count);
        self.contacts.clear();
        self.contacts.resize(node_count, NodeContacts::default());
        self.forced_nodes = 0;
        self.hibernating_nodes = 0;
        self.transfer_term = 0;
        self.early_election.reset(node_count);
        self.later_term.reset(node_count);
        self.requested_vote.reset(node_count);
        self.silent_leader.reset(node_count);
        self.stale_entries.reset(node_count);
        self.timer_resets.reset(node_count);
    }

    /// Records a message that a node is about to handle.
    #[inline]
    pub(super) fn on_receive(
        &mut self,
        at: At,
        from: NodeId,
        info: &MessageInfo,
        cluster: (&ObservedNodes, &QuorumTracker),
        violations: &mut Findings,
    ) {
        let state = &cluster.0.last_observed[at.node.slot()].state;
        // Nearly every message is one of these two.
        if info.term == state.term && info.kind == Kind::AppendEntriesReply {
            self.silent_leader.on_reply_received(at, from, info.term);
        } else if info.term == state.term && info.kind == Kind::AppendEntries && state.role == Role::Follower
        {
            self.contacts[at.node.slot()].last_request = Request { at, from, term: info.term };
            self.silent_leader.on_request_received(from, at.node);
        } else {
            self.on_receive_other(at, from, info, cluster, violations);
        }
    }

    #[inline(never)]
    fn on_receive_other(
        &mut self,
        at: At,
        from: NodeId,
        info: &MessageInfo,
        (nodes, quorums): (&ObservedNodes, &QuorumTracker),
        violations: &mut Findings,
    ) {
        let state = &nodes.last_observed[at.node.slot()].state;
        // The caller of the checks supplies the sender, so it may be outside the cluster.
        if from.slot() >= self.contacts.len() {
            return;
        }
        let name = info.kind.standard_name();
        let is_from_leader = matches!(name, "AppendEntries" | "InstallSnapshot" | "Heartbeat");
        let is_reply_to_leader = info.kind == Kind::AppendEntriesReply || name == "HeartbeatReply";
        // A leader may ignore a node that is leaving the cluster (thesis §4.2.3).
        if state.role == Role::Leader
            && info.term > state.term
            && (is_from_leader || is_reply_to_leader)
            && quorums.active_config(at.node).voters & from.bit() != 0
        {
            let last_active = self.silent_leader.last_active(at.node);
            self.later_term.on_later_term(at, state.term, last_active, &self.timeouts, violations);
        }
        let contacts = &mut self.contacts[at.node.slot()];
        if is_from_leader && info.term >= state.term {
            // Some systems report a node that requests pre-votes as a candidate.
            if state.role == Role::Candidate && contacts.pre_vote_term != state.term {
                stubborn_candidate::check_candidate(state.term, contacts.contact, violations);
            }
            contacts.last_request = Request { at, from, term: info.term };
            self.silent_leader.on_request_received(from, at.node);
        } else if is_reply_to_leader {
            self.silent_leader.on_reply_received(at, from, info.term);
        } else if info.kind != Kind::RequestVoteReply && name != "PreVoteReply" {
            // Any other message may wake a node that hibernates, or tell it to start an election.
            contacts.contact = Contact::None;
            self.on_receive_disturbance(at, from, info, state);
        }
    }

    fn on_receive_disturbance(&mut self, at: At, from: NodeId, info: &MessageInfo, state: &Observation) {
        if info.kind == Kind::RequestVote {
            self.contacts[at.node.slot()].last_vote_request = Request { at, from, term: info.term };
            self.requested_vote.on_request(at.node, from, info.term);
        } else if info.kind == Kind::AppendEntries && info.term > 0 {
            self.stale_entries.on_stale_request(at, from, info, state.term);
            if state.role == Role::Follower {
                self.timer_resets.on_stale_request(at);
            }
        } else {
            // It may be a heartbeat under a name that the checks do not know.
            self.timer_resets.restart_wait(at.node, at.time);
        }
    }

    /// Records an AppendEntries or an InstallSnapshot.
    #[inline]
    pub(super) fn on_send_request(&mut self, at: At, to: NodeId, term: Term) {
        self.silent_leader.on_request(at, to, term);
    }

    pub(super) fn on_duplicate(&mut self, from: NodeId, to: NodeId, kind: Kind) {
        match kind.standard_name() {
            "AppendEntries" | "InstallSnapshot" | "Heartbeat" => {
                self.silent_leader.expect_extra_reply(from, to)
            }
            "AppendEntries reply" | "HeartbeatReply" => self.silent_leader.expect_extra_reply(to, from),
            _ => {}
        }
    }

    /// Records a reply to a leader's request.
    #[inline]
    pub(super) fn on_send_reply(
        &mut self,
        at: At,
        to: NodeId,
        info: &MessageInfo,
        violations: &mut Findings,
    ) {
        self.silent_leader.on_reply_sent(to, at.node);
        let contacts = &mut self.contacts[at.node.slot()];
        if contacts.last_request.is_answered_by(at, to, info.term) {
            violations.mark_exercised(OptionalCheck::LeaderContact);
            contacts.on_leader_answered(at.time, self.timeouts.min(at.node));
        } else {
            self.stale_entries.on_reply(at, to, info, violations);
        }
    }

    /// Records a reply to RequestVote. Returns true if it grants the last request that the node has received.
    pub(super) fn on_send_vote(
        &mut self,
        at: At,
        to: NodeId,
        info: &MessageInfo,
        role: Role,
        violations: &mut Findings,
    ) -> bool {
        let contacts = &mut self.contacts[at.node.slot()];
        let request = contacts.last_vote_request;
        if info.granted == Some(false) && request.at.step == at.step {
            self.timer_resets.on_refusal(at, contacts.last_request.at.time, role == Role::Follower);
        }
        if info.granted != Some(true) || to.slot() >= self.contacts.len() {
            return false;
        }
        // A repeated grant need not restart the timer.
        let contacts = &mut self.contacts[at.node.slot()];
        if std::mem::replace(&mut contacts.voted_term, info.term) < info.term
            && request.is_answered_by(at, to, info.term)
        {
            contacts.contact = Contact::Vote(request);
        }
        self.timer_resets.restart_wait(at.node, at.time);
        self.requested_vote.on_grant(at, to, info.term, violations)
    }

    /// Records a message that the paper does not define.
    #[inline(never)]
    pub(super) fn on_send_other(
        &mut self,
        at: At,
        to: NodeId,
        info: &MessageInfo,
        cluster: (&ObservedNodes, &QuorumTracker),
        violations: &mut Findings,
    ) {
        let term = cluster.0.last_observed[at.node.slot()].state.term;
        match info.kind.standard_name() {
            "HeartbeatReply" => self.on_send_reply(at, to, info, violations),
            "PreVote" => self.on_send_pre_vote(at, term, cluster, violations),
            "PreVoteReply" => {}
            "TimeoutNow" => self.on_transfer(term),
            "Heartbeat" => self.silent_leader.on_request(at, to, term.max(info.term)),
            // Any other message may serve as a heartbeat.
            _ => self.silent_leader.on_custom_message(at, to, term.max(info.term)),
        }
    }

    fn on_send_pre_vote(
        &mut self,
        at: At,
        term: Term,
        cluster: (&ObservedNodes, &QuorumTracker),
        violations: &mut Findings,
    ) {
        let contact = self.binding_contact(at.node, cluster);
        self.early_election.on_pre_vote(at, term, contact, &self.timeouts, violations);
        self.contacts[at.node.slot()].pre_vote_term = term;
        self.end_wait(at, cluster.1, violations);
    }

    /// Checks why a node requests votes for `term`.
    pub(super) fn on_election(
        &mut self,
        at: At,
        term: Term,
        cluster: (&ObservedNodes, &QuorumTracker),
        waited_until: &dyn Fn(NodeId) -> Nanos,
        violations: &mut Findings,
    ) {
        let state = &cluster.0.last_observed[at.node.slot()].state;
        if state.role == Role::Leader && state.term < term && state.term > self.transfer_term {
            let heard_at = self.silent_leader.all_answered_at(at.node, state.term);
            restless_leader::check_election(at, term, heard_at, &self.timeouts, violations);
        }
        let contact = self.binding_contact(at.node, cluster);
        if let Some(request) = contact.request().filter(|request| request.term < term) {
            self.early_election.on_election(at, term, contact, &self.timeouts, violations);
            if is_leading(request, cluster)
                && cluster.1.active_config(request.from).all_nodes() & at.node.bit() != 0
            {
                let mut waited_until = waited_until(request.from);
                let leader = &cluster.0.last_observed[request.from.slot()];
                // The leader's last change of state may have added this node.
                if cluster.1.has_dynamic_membership {
                    waited_until = waited_until.max(leader.at.time);
                }
                let is_idle = leader.state.last_applied >= leader.state.last_index;
                // A leader may report its committed configuration, and yet contact only the members of a later one.
                let may_be_leaving = cluster.1.has_dynamic_membership && !is_idle;
                // A late request, or a longer log, can keep one follower awake while its leader sleeps.
                if !is_idle || self.hibernating_nodes & request.from.bit() == 0 {
                    let excuses = (waited_until, may_be_leaving);
                    self.silent_leader.on_election((at, term), request, excuses, &self.timeouts, violations);
                }
            }
        }
        self.contacts[at.node.slot()].contact = Contact::None;
        self.end_wait(at, cluster.1, violations);
    }

    /// The node's last contact, unless a transfer or the loss of its leader has freed it to start an election.
    fn binding_contact(&self, node: NodeId, cluster: (&ObservedNodes, &QuorumTracker)) -> Contact {
        match self.contacts[node.slot()].contact {
            Contact::Leader { request, .. } if !is_leading(request, cluster) => Contact::None,
            contact if contact.request().is_some_and(|request| request.term > self.transfer_term) => contact,
            Contact::None | Contact::Vote(_) | Contact::Leader { .. } => Contact::None,
        }
    }

    fn end_wait(&mut self, at: At, quorums: &QuorumTracker, violations: &mut Findings) {
        // A node that is not a voter waits without a timer.
        if !quorums.has_dynamic_membership {
            let heard_at = self.contacts[at.node.slot()].last_request.at.time;
            self.timer_resets.on_timeout(at, heard_at, &self.timeouts, violations);
        }
        self.timer_resets.restart_wait(at.node, at.time);
    }

    pub(super) fn on_role_or_term_change(&mut self, step: &ObservedStep) {
        if step.became_leader() {
            self.silent_leader.on_elected(step.at, step.after.term);
        } else if step.before.role != step.after.role {
            self.timer_resets.restart_wait(step.at.node, step.at.time);
        }
    }

    pub(super) fn on_transfer(&mut self, term: Term) {
        self.transfer_term = self.transfer_term.max(term);
    }

    pub(super) fn force_timeout(&mut self, node: NodeId) {
        self.forced_nodes |= node.bit();
    }

    pub(super) fn on_election_timeout(&mut self, node: NodeId) {
        if self.forced_nodes & node.bit() == 0 {
            self.timeouts.on_election_timer();
        } else {
            self.forced_nodes &= !node.bit();
            self.forget_contact(node);
        }
    }

    /// Forgets since when the node has been waiting for an election timeout.
    pub(super) fn forget_contact(&mut self, node: NodeId) {
        self.contacts[node.slot()].contact = Contact::None;
        self.silent_leader.forget_reply(node);
        self.timer_resets.forget_wait(node);
    }

    pub(super) fn on_crash(&mut self, node: NodeId) {
        self.forget_contact(node);
        self.later_term.on_crash(node);
    }
}

/// Returns true if the sender of `request` leads its term, and is not on its way out of the cluster.
fn is_leading(request: Request, (nodes, quorums): (&ObservedNodes, &QuorumTracker)) -> bool {
    let is_leader = |observed: &LastObservation| {
        (observed.state.role, observed.state.term) == (Role::Leader, request.term)
    };
    nodes.last_observed.get(request.from.slot()).is_some_and(is_leader)
        && quorums.active_config(request.from).voters & request.from.bit() != 0
}

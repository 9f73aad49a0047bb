//! Pre-votes, elections and changes of role.

use super::catalog::Variant;
use super::message::{Body, LogPosition, Message, SendTime};
use super::node::{LeaderState, Node, NodeEffects, PeerProgress};
use super::timers;
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};

impl Node {
    pub(super) fn has_active_leader(&self, io: &NodeEffects<'_>) -> bool {
        self.is_leader()
            || self
                .last_leader_contact
                .is_some_and(|contact_time| io.clock() <= contact_time + self.election_timeout.0)
    }

    pub(super) fn on_election_timeout(&mut self, io: &mut NodeEffects<'_>) {
        if self.is_leader() {
            return;
        }
        self.reset_election_timer(io);
        self.timers.timeout_count += 1;
        if self.has_variant(Variant::SampledTimer) && self.has_active_leader(io)
            || ![Some(self.id), self.leader].contains(&Some(NodeId(0)))
                && self.timers.timeout_count <= 2
                && self.uses(Variant::DecayingPriority)
        {
            return;
        }
        self.campaign(io);
    }

    fn may_campaign(&self) -> bool {
        // A removed node keeps starting elections until its removal is committed, because it may be the
        // only node that can win (thesis §4.2.2).
        let may_be_needed_as_leader = self.log.configuration_at(self.commit_index).1 != self.members
            && self
                .log
                .configurations
                .iter()
                .rev()
                .nth(1)
                .is_some_and(|(_, members)| (members.voters | members.outgoing) & self.id.bit() != 0);
        self.is_voter(self.id) || may_be_needed_as_leader
    }

    pub(super) fn campaign(&mut self, io: &mut NodeEffects<'_>) {
        if self.options.lease_drift_percent.is_some() && self.has_active_leader(io) {
            return;
        }
        (self.leader, self.last_leader_contact) = (None, None);
        self.end_leader_transfer(None, io);
        self.update_configuration();
        if !self.may_campaign() {
            return;
        }
        if !self.options.pre_vote {
            return self.start_election(false, io);
        }
        (self.role, self.pre_vote_start_step, self.votes_mask) =
            (Role::Follower, Some(io.step()), self.id.bit());
        let term = self.term + Term::from(self.has_variant(Variant::FutureTermPreVote));
        let sent_at = SendTime { step: io.step(), clock: 0 };
        for peer in self.peers() {
            self.announce_commit_index(peer, self.log.configuration_at(self.commit_index).0, io);
            io.send(peer, &Message { term, sent_at, body: Body::PreVote(self.log.last_position()) });
        }
    }

    pub(super) fn handle_pre_vote(
        &self,
        from: NodeId,
        request: &Message,
        candidate_last_entry: LogPosition,
        io: &mut NodeEffects<'_>,
    ) {
        let uses_next_term = self.has_variant(Variant::FutureTermPreVote);
        let granted = request.term >= self.term + Term::from(uses_next_term)
            && candidate_last_entry >= self.log.last_position()
            && !self.has_active_leader(io);
        let term = if granted && uses_next_term { request.term } else { self.term };
        Variant::FutureTermPreVote.record_deviation_if(term > self.term);
        io.send(from, &Message { term, sent_at: request.sent_at, body: Body::PreVoteReply(granted) });
    }

    pub(super) fn start_election(&mut self, is_transfer: bool, io: &mut NodeEffects<'_>) {
        self.update_configuration();
        let sends_before_sync =
            self.has_variant(Variant::EarlyVoteRequest) && self.storage.pending_syncs.is_empty();
        (self.role, self.leader, self.pre_vote_start_step, self.votes_mask) =
            (Role::Candidate, None, None, self.id.bit());
        self.refusals_mask = 0;
        let node_count = Term::from(self.node_count);
        let mut term = self.term + 1;
        while term % node_count != Term::from(self.id.0) && self.uses(Variant::UniqueTerms) {
            term += 1;
        }
        self.persist_vote(term, Some(self.id), io);
        self.reset_election_timer(io);
        for peer in self.peers() {
            self.announce_commit_index(peer, self.log.configuration_at(self.commit_index).0, io);
            let body = Body::RequestVote { last_entry: self.log.last_position(), is_transfer };
            if sends_before_sync {
                Variant::EarlyVoteRequest.record_deviation_if(self.storage.has_unsynced_writes);
                io.send(peer, &Message { term: self.term, sent_at: SendTime::default(), body });
            } else {
                self.send(peer, body, io);
            }
        }
        self.sync(io);
        if self.has_variant(Variant::ResendsVoteRequests) {
            io.set_timer(timers::RESEND_VOTE_REQUESTS, self.heartbeat_interval);
        }
    }

    pub(super) fn resend_vote_requests(&mut self, io: &mut NodeEffects<'_>) {
        if self.role != Role::Candidate {
            return;
        }
        for peer in self.peers() {
            if (self.votes_mask | self.refusals_mask) & peer.bit() == 0
                && self.uses(Variant::ResendsVoteRequests)
            {
                self.send(
                    peer,
                    Body::RequestVote { last_entry: self.log.last_position(), is_transfer: false },
                    io,
                );
            }
        }
        io.set_timer(timers::RESEND_VOTE_REQUESTS, self.heartbeat_interval);
    }

    pub(super) fn take_over(&mut self, io: &mut NodeEffects<'_>) {
        let is_due = std::mem::take(&mut self.timers.plans_takeover) && self.leader > Some(self.id);
        if is_due && self.is_voter(self.id) && self.uses(Variant::PriorityTakeover) {
            self.start_election(true, io);
        }
    }

    pub(super) fn handle_vote_request(
        &mut self,
        from: NodeId,
        request: &Message,
        last_entry: LogPosition,
        was_leader: bool,
        io: &mut NodeEffects<'_>,
    ) {
        let is_current_term = request.term == self.term;
        let granted = is_current_term && self.grant_vote(from, last_entry, io);
        if granted || !is_current_term || !self.uses(Variant::SilentRefusals) {
            self.send_with_time(from, request.sent_at, Body::VoteReply(granted), io);
        }
        if was_leader && !self.is_leader() && !granted && self.uses(Variant::CampaignsWhenDeposed) {
            self.campaign(io);
        }
    }

    fn grant_vote(
        &mut self,
        candidate: NodeId,
        candidate_last_entry: LogPosition,
        io: &mut NodeEffects<'_>,
    ) -> bool {
        let granted = self.voted_for.is_none_or(|vote| vote == candidate)
            && candidate_last_entry >= self.log.last_position();
        if granted && (self.voted_for.is_none() || !self.has_variant(Variant::ResendsVoteRequests)) {
            self.persist_vote(self.term, Some(candidate), io);
            self.reset_election_timer(io);
        }
        granted
    }

    pub(super) fn handle_vote_reply(
        &mut self,
        voter: NodeId,
        granted: bool,
        sent_at: SendTime,
        io: &mut NodeEffects<'_>,
    ) {
        if self.options.has_vote_deadline && io.clock() > sent_at.clock + self.heartbeat_interval {
            return;
        }
        if granted { self.add_vote(voter) } else { self.add_refusal(voter, io) }
    }

    pub(super) fn handle_resignation(&mut self, successor: NodeId, io: &mut NodeEffects<'_>) {
        self.leader = None;
        self.last_leader_contact = None;
        self.wake(io);
        if successor == self.id && self.is_voter(self.id) {
            self.start_election(true, io);
        }
    }

    pub(super) fn add_vote(&mut self, voter: NodeId) {
        self.votes_mask |= voter.bit();
    }

    fn add_refusal(&mut self, voter: NodeId, io: &mut NodeEffects<'_>) {
        self.refusals_mask |= voter.bit();
        if !self.members.has_quorum(!self.refusals_mask) && self.uses(Variant::ConcedesElection) {
            self.step_down(io);
            self.reset_election_timer(io);
        }
    }

    pub(super) fn count_votes(&mut self, io: &mut NodeEffects<'_>) {
        if self.pre_vote_start_step.is_some()
            && self.members.has_quorum(self.votes_mask)
            && self.may_campaign()
        {
            self.start_election(false, io);
        }
        let omitted_votes = if self.options.omits_own_vote { self.id.bit() } else { 0 };
        if self.role == Role::Candidate
            && self.storage.durable_position.0 == self.term
            && self.members.has_quorum(self.votes_mask & !omitted_votes)
        {
            self.become_leader(io);
        }
    }

    pub(super) fn become_leader(&mut self, io: &mut NodeEffects<'_>) {
        self.end_leader_transfer(None, io);
        let term_start_index = self.log.last_index() + 1;
        let peer_progress = vec![
            PeerProgress { next_index: term_start_index, ..PeerProgress::default() };
            self.node_count.into()
        ];
        self.leader_state = LeaderState {
            peer_progress,
            term_start_index,
            last_quorum_check: io.clock(),
            ..LeaderState::default()
        };
        (self.role, self.leader) = (Role::Leader, None);
        self.stop_election_timer(io);
        io.set_interval_timer(self.heartbeat_interval);
        if self.has_variant(Variant::ResumesLeadership) {
            Self::keep_values([self.term, Self::kept_values(io)[1]], io);
        }
        let skips_no_op =
            self.has_variant(Variant::NoInitialEntry) || self.has_variant(Variant::CommitsWhenAllStore);
        if skips_no_op && !self.is_changing_membership() {
            Variant::NoInitialEntry.record_deviation_if(self.commit_index + 1 < term_start_index);
            self.broadcast_heartbeat(io);
        } else {
            self.append_entry(None, io);
        }
    }

    pub(super) fn step_down(&mut self, io: &mut NodeEffects<'_>) {
        if self.is_leader() {
            self.reset_election_timer(io);
            // A deposed leader may apply entries before its successor does, whose reads would then be stale.
            if self.has_variant(Variant::BackgroundApply) {
                self.confirmed_reads.clear();
            }
        }
        (self.role, self.leader, self.pre_vote_start_step) = (Role::Follower, None, None);
    }

    pub(super) fn become_follower(&mut self, leader: NodeId, io: &mut NodeEffects<'_>) {
        self.step_down(io);
        (self.leader, self.last_leader_contact) = (Some(leader), Some(io.clock()));
        self.on_leader_contact(io);
        self.end_leader_transfer(self.leader, io);
        if self.has_variant(Variant::VoteRecordsLeader) && self.voted_for != self.leader {
            Variant::VoteRecordsLeader.record_deviation_if(self.voted_for.is_some());
            self.persist_vote(self.term, self.leader, io);
        }
    }
}

//! Pre-votes, elections and changes of role.

use super::catalog::Variant;
use super::message::{Body, Message, Position, Stamp};
use super::node::{Io, Leadership, Node, Peer};
use whitewater_check::observe::Role;
use whitewater_check::types::{NodeId, Term};
use whitewater_sim::contract_types::Timer;

impl Node {
    pub(super) fn hears_leader(&self, io: &Io<'_>) -> bool {
        self.leads() || self.heard_at.is_some_and(|at| io.clock() <= at + self.election_timeout.0)
    }

    pub(super) fn time_out(&mut self, io: &mut Io<'_>) {
        if self.leads() {
            return;
        }
        io.set_election_timer();
        if self.options.lease_drift.is_some() && self.hears_leader(io) {
            return;
        }
        (self.leader, self.heard_at) = (None, None);
        self.end_transfer(None, io);
        self.update_configuration();
        // Until its removal is committed, a node may be the only one that can win (thesis §4.2.2).
        let is_needed = self.log.configuration(self.commit).1 != self.members
            && self
                .log
                .configurations
                .iter()
                .rev()
                .nth(1)
                .is_some_and(|(_, members)| (members.voters | members.outgoing) & self.id.bit() != 0);
        if !self.is_voter(self.id) && !is_needed {
            return;
        }
        if !self.options.pre_vote {
            return self.start_election(false, io);
        }
        (self.role, self.poll, self.votes) = (Role::Follower, Some(io.step()), self.id.bit());
        let term = self.term + Term::from(self.has(Variant::FutureTermPreVote));
        let stamp = Stamp { step: io.step(), clock: 0 };
        for peer in self.peers() {
            self.announce_commit(peer, self.log.configuration(self.commit).0, io);
            io.send(peer, &Message { term, stamp, body: Body::PreVote(self.log.last()) });
        }
    }

    pub(super) fn answer_poll(&self, from: NodeId, request: &Message, last: Position, io: &mut Io<'_>) {
        let is_future = self.has(Variant::FutureTermPreVote);
        let granted = request.term >= self.term + Term::from(is_future)
            && last >= self.log.last()
            && !self.hears_leader(io);
        let term = if granted && is_future { request.term } else { self.term };
        Variant::FutureTermPreVote.deviates_if(term > self.term);
        io.send(from, &Message { term, stamp: request.stamp, body: Body::PreVoteReply(granted) });
    }

    pub(super) fn start_election(&mut self, forced: bool, io: &mut Io<'_>) {
        self.update_configuration();
        let is_early = self.has(Variant::EarlyVoteRequest) && self.storage.syncs.is_empty();
        (self.role, self.leader, self.poll, self.votes) = (Role::Candidate, None, None, self.id.bit());
        self.persist_vote(self.term + 1, Some(self.id), io);
        io.set_election_timer();
        for peer in self.peers() {
            self.announce_commit(peer, self.log.configuration(self.commit).0, io);
            let body = Body::Vote { last: self.log.last(), forced };
            if is_early {
                Variant::EarlyVoteRequest.deviates_if(self.storage.dirty);
                io.send(peer, &Message { term: self.term, stamp: Stamp::default(), body });
            } else {
                self.send(peer, body, io);
            }
        }
        self.sync(io);
    }

    pub(super) fn grant_vote(&mut self, candidate: NodeId, last: Position, io: &mut Io<'_>) -> bool {
        let granted = self.vote.is_none_or(|vote| vote == candidate) && last >= self.log.last();
        if granted {
            self.persist_vote(self.term, Some(candidate), io);
            io.set_election_timer();
        }
        granted
    }

    pub(super) fn add_vote(&mut self, voter: NodeId) {
        self.votes |= voter.bit();
    }

    pub(super) fn count_votes(&mut self, io: &mut Io<'_>) {
        if self.poll.is_some() && self.members.has_quorum(self.votes) {
            self.start_election(false, io);
        }
        if self.role == Role::Candidate
            && self.storage.durable.0 == self.term
            && self.members.has_quorum(self.votes)
        {
            self.become_leader(io);
        }
    }

    pub(super) fn become_leader(&mut self, io: &mut Io<'_>) {
        self.end_transfer(None, io);
        let first = self.log.last_index() + 1;
        let peers = vec![Peer { next: first, ..Peer::default() }; self.nodes.into()];
        self.leadership = Leadership { peers, first, checked_at: io.clock(), ..Leadership::default() };
        (self.role, self.leader) = (Role::Leader, None);
        io.cancel_timer(Timer::Election);
        io.set_interval_timer(self.heartbeat);
        if self.has(Variant::ResumesLeadership) {
            io.keep(&self.term.to_le_bytes());
        }
        let needs_no_entry = self.has(Variant::NoInitialEntry) || self.has(Variant::CommitsWhenAllStore);
        if needs_no_entry && !self.is_changing() {
            Variant::NoInitialEntry.deviates_if(self.commit + 1 < first);
            self.broadcast(io);
        } else {
            self.append(None, io);
        }
    }

    pub(super) fn step_down(&mut self, io: &mut Io<'_>) {
        if self.leads() {
            io.set_election_timer();
        }
        (self.role, self.leader, self.poll) = (Role::Follower, None, None);
    }

    pub(super) fn follow(&mut self, leader: NodeId, io: &mut Io<'_>) {
        self.step_down(io);
        (self.leader, self.heard_at) = (Some(leader), Some(io.clock()));
        io.set_election_timer();
        self.end_transfer(self.leader, io);
        if self.has(Variant::VoteRecordsLeader) && self.vote != self.leader {
            Variant::VoteRecordsLeader.deviates_if(self.vote.is_some());
            self.persist_vote(self.term, self.leader, io);
        }
    }
}

//! Reads without a log entry: ReadIndex (thesis §6.4) and leases (§6.4.1).
//!
//! Before a leader answers a read from its state machine, a majority must confirm that it still leads. Reads that arrive
//! while it waits for this share the next confirmation. A confirmation also begins a lease: for some time after the
//! question was sent, no other node can be elected. With leases, the leader asks with every heartbeat.

use core::mem;

use crate::effects::Effects;
use crate::features::{Lease, Reads};
use crate::message::{Extension, Message};
use crate::node::Node;
use crate::types::{NodeId, Refused, Role};

impl<C: Clone> Node<C> {
    /// A client asks for a read, which `token` names. [`Effects::read`] follows as soon as the driver may answer it from
    /// the state machine, or if this node stops leading before that.
    ///
    /// # Errors
    ///
    /// [`Refused::NotLeader`] if this node is not the leader.
    pub fn read(&mut self, token: u64, out: &mut impl Effects<C>) -> Result<(), Refused> {
        if self.state.role != Role::Leader {
            return Err(Refused::NotLeader { hint: self.state.leader });
        }
        let has_lease = self.reads.lease.is_some_and(|lease| self.now < (self.rules.lease_until)(&lease));
        if has_lease && (self.rules.may_read)(&self.state) {
            out.read(token, Ok(self.state.last_applied));
            return Ok(());
        }
        self.reads.waiting.push((token, self.reads.round + 1));
        if self.reads.confirmed_by.is_empty() {
            self.ask_for_confirmation(out);
        }
        Ok(())
    }

    /// Starts a round: asks all nodes whether this one still leads.
    fn ask_for_confirmation(&mut self, out: &mut impl Effects<C>) {
        self.reads.round += 1;
        self.reads.sent_at = self.now;
        self.reads.confirmed_by.push(self.state.id);
        self.send_round(out);
        self.note_confirmation(out);
    }

    /// Sends the current round to every node whose reply would count.
    fn send_round(&self, out: &mut impl Effects<C>) {
        let members = &self.state.members;
        let voters = members.voters.union(members.outgoing);
        for &node in &self.state.voters {
            if node != self.state.id && (self.feature_rules.counts_for_reads)(members, voters, node) {
                self.send_extension(node, Extension::Heartbeat { round: self.reads.round }, out);
            }
        }
    }

    fn has_read_quorum(&self) -> bool {
        self.halves().all(|voters| {
            let counts =
                |node: &&NodeId| (self.feature_rules.counts_for_reads)(&self.state.members, voters, **node);
            self.reads.confirmed_by.iter().filter(counts).count() >= (self.rules.read_quorum)(voters.len())
        })
    }

    /// A heartbeat is due: repeats the question, because a message may be lost. If no reads wait, renews the lease.
    pub(crate) fn ask_again(&mut self, out: &mut impl Effects<C>) {
        if self.reads.wait() && !self.reads.confirmed_by.is_empty() {
            self.reads.sent_at = (self.feature_rules.round_start)(self.reads.sent_at, self.now);
            self.send_round(out);
        } else if self.features.lease_drift.is_some() {
            self.reads.confirmed_by.clear();
            self.ask_for_confirmation(out);
        }
    }

    /// Answers a leader that asks whether it still leads. The leader of an old term gets a rejection.
    pub(crate) fn receive_heartbeat(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        round: u64,
        out: &mut impl Effects<C>,
    ) {
        if self.follows(from, message, 0, out) {
            self.persist(None, out);
            self.send_extension(from, Extension::HeartbeatReply { round }, out);
        }
    }

    /// The members have changed: begins an open round again, because others decide now.
    pub(crate) fn ask_new_members(&mut self, out: &mut impl Effects<C>) {
        if !self.reads.confirmed_by.is_empty() {
            self.reads.confirmed_by.clear();
            self.ask_for_confirmation(out);
        }
    }

    /// Counts a confirmation.
    pub(crate) fn receive_heartbeat_reply(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        out: &mut impl Effects<C>,
    ) {
        let Reads { round, confirmed_by, .. } = &self.reads;
        let is_open = !confirmed_by.is_empty() && !confirmed_by.contains(&from);
        if is_open && (self.rules.confirms)(&self.view(from, message), *round) {
            self.reads.confirmed_by.push(from);
            self.note_confirmation(out);
        }
    }

    /// Ends the round if a majority has confirmed it.
    fn note_confirmation(&mut self, out: &mut impl Effects<C>) {
        if !self.has_read_quorum() {
            return;
        }
        self.reads.confirmed_by.clear();
        self.reads.confirmed = self.reads.round;
        self.reads.lease = self.features.lease_drift.map(|drift| Lease {
            asked_at: self.reads.sent_at,
            confirmed_at: self.now,
            election_timeout_min: self.features.election_timeout_min,
            drift,
            transferred: self.reads.transferred,
        });
        self.answer_reads(out);
    }

    /// Answers the reads that are confirmed, and asks again for the others.
    pub(crate) fn answer_reads(&mut self, out: &mut impl Effects<C>) {
        if !self.reads.wait() || !(self.rules.may_read)(&self.state) {
            return;
        }
        let (confirmed, index) = (self.reads.confirmed, self.state.last_applied);
        self.reads.waiting.retain(|&(token, round)| {
            let is_done = round <= confirmed;
            if is_done {
                out.read(token, Ok(index));
            }
            !is_done
        });
        if self.reads.wait() && self.reads.confirmed_by.is_empty() {
            self.ask_for_confirmation(out);
        }
    }

    /// This node was elected: no earlier confirmation counts.
    pub(crate) fn begin_reads(&mut self) {
        self.reads.confirmed_by.clear();
        (self.reads.lease, self.reads.transferred) = (None, false);
    }

    /// This node no longer leads: refuses the reads that wait.
    pub(crate) fn refuse_reads(&mut self, hint: Option<NodeId>, out: &mut impl Effects<C>) {
        self.reads.confirmed_by.clear();
        for (token, _) in mem::take(&mut self.reads.waiting) {
            out.read(token, Err(Refused::NotLeader { hint }));
        }
    }
}

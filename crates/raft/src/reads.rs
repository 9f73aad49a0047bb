//! Reads without a log entry: ReadIndex (thesis §6.4) and leases (§6.4.1).
//!
//! Before a leader serves a read from its state machine, a majority must confirm its leadership in a
//! heartbeat round. Reads that arrive during a round share the next one. A confirmed round also
//! starts a lease: for some time after it was sent, no other node can be elected. With leases
//! enabled, the leader starts a round with every heartbeat.

use core::mem;

use crate::effects::Effects;
use crate::features::{Lease, LeaseRound, PendingRead, ReadIndexState, Time};
use crate::members::NodeSet;
use crate::message::{Extension, Message};
use crate::node::Node;
use crate::types::{NodeId, Refused, Role};

impl<C: Clone> Node<C> {
    /// Requests a linearizable read, identified by `token`. [`Effects::read`] follows when the driver may
    /// serve it from the state machine, or when this node steps down first.
    ///
    /// # Errors
    ///
    /// [`Refused::NotLeader`] if this node is not the leader.
    pub fn read(&mut self, token: u64, out: &mut impl Effects<C>) -> Result<(), Refused> {
        self.assert_between_steps();
        if self.state.role != Role::Leader {
            return Err(Refused::NotLeader { hint: self.state.leader });
        }
        // A lease saves the heartbeat round, but the leader must still have committed an entry of its
        // own term (thesis §6.4).
        if self.has_lease() && (self.rules.may_read)(&self.state) {
            out.read(token, Ok(self.state.last_applied));
            return Ok(());
        }
        self.await_round(token, true, out);
        Ok(())
    }

    /// Like [`Node::read`] on a leader, but never relies on a lease. A clock that stops may cost a stale read, and nothing else.
    pub(crate) fn confirm_leadership(&mut self, token: u64, out: &mut impl Effects<C>) {
        debug_assert_eq!(self.state.role, Role::Leader);
        self.await_round(token, false, out);
    }

    fn await_round(&mut self, token: u64, accepts_lease: bool, out: &mut impl Effects<C>) {
        // A heartbeat round in progress was sent before this read arrived, so only the next round can
        // confirm the read.
        self.reads.pending_reads.push(PendingRead { token, round: self.reads.round + 1, accepts_lease });
        // Only one heartbeat round runs at a time. If one is running, the next starts after it.
        if self.reads.confirmed_by.is_empty() {
            self.start_read_round(out);
        }
    }

    fn has_lease(&self) -> bool {
        self.reads.lease.is_some_and(|lease| self.now < (self.rules.lease_until)(&lease))
    }

    /// Starts a heartbeat round to confirm that this node is still the leader.
    fn start_read_round(&mut self, out: &mut impl Effects<C>) {
        self.reads.round += 1;
        self.reads.sent_at = self.now;
        self.reads.confirmed_by.push(self.state.id);
        self.send_read_round(out);
        // In a single-node cluster, the leader alone is a quorum.
        self.maybe_finish_read_round(out);
    }

    /// Sends the current heartbeat round to every peer that counts toward the read quorum.
    fn send_read_round(&self, out: &mut impl Effects<C>) {
        let members = &self.state.members;
        let voters = members.voters.union(members.outgoing);
        for &node in &self.state.voters {
            if node != self.state.id && (self.rules.counts_for_reads)(members, voters, node) {
                self.send_extension(node, Extension::Heartbeat { round: self.reads.round }, out);
            }
        }
    }

    fn is_read_quorum(&self, nodes: NodeSet) -> bool {
        self.voter_sets().all(|voters| {
            let counts_toward_quorum =
                |node: &NodeId| (self.rules.counts_for_reads)(&self.state.members, voters, *node);
            nodes.iter().filter(counts_toward_quorum).count() >= (self.rules.read_quorum)(voters.len())
        })
    }

    /// Called on each heartbeat timeout. Resends the unconfirmed heartbeat round if reads are waiting
    /// for it. Otherwise starts a new round to renew the lease, if leases are enabled.
    pub(crate) fn resend_or_renew_round(&mut self, out: &mut impl Effects<C>) {
        if self.reads.has_pending() && !self.reads.confirmed_by.is_empty() {
            self.reads.sent_at = (self.rules.round_start)(self.reads.sent_at, self.now);
            self.send_read_round(out);
        } else if self.features.lease_drift.is_some() {
            // A new round has a later send time, and so gives a longer lease. An open one counts while it can give any.
            let ReadIndexState { round, sent_at, ref mut confirmed_by, .. } = self.reads;
            if !confirmed_by.is_empty() {
                self.lease_rounds.retain(|open| {
                    self.now.saturating_sub(open.sent_at) < self.features.election_timeout_min
                });
                self.lease_rounds.push(LeaseRound {
                    round,
                    sent_at,
                    confirmed_by: confirmed_by.drain(..).collect(),
                });
            }
            self.start_read_round(out);
        }
    }

    /// Acknowledges a leader's heartbeat round. A leader with a stale term gets a rejection.
    pub(crate) fn receive_heartbeat(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        round: u64,
        out: &mut impl Effects<C>,
    ) {
        // A heartbeat refers to no log entry, so a rejection carries index 0.
        if self.accept_leader(from, message, 0, out) {
            // The reply carries the current term, which may have just changed.
            self.persist(None, out);
            self.send_extension(from, Extension::HeartbeatReply { round }, out);
        }
    }

    /// Restarts an unconfirmed heartbeat round after a membership change, because the quorum has changed.
    pub(crate) fn restart_read_round(&mut self, out: &mut impl Effects<C>) {
        self.lease_rounds.clear();
        if !self.reads.confirmed_by.is_empty() {
            self.reads.confirmed_by.clear();
            self.start_read_round(out);
        }
    }

    /// Counts a follower's acknowledgement of an unconfirmed heartbeat round.
    pub(crate) fn receive_heartbeat_reply(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        out: &mut impl Effects<C>,
    ) {
        let ReadIndexState { round, confirmed_by, .. } = &self.reads;
        // Ignore a reply if no round is open, or if it is a duplicate that would count a node twice.
        let is_new_ack = !confirmed_by.is_empty() && !confirmed_by.contains(&from);
        if is_new_ack && (self.rules.confirms)(&self.rule_view(from, message), *round) {
            self.reads.confirmed_by.push(from);
            self.maybe_finish_read_round(out);
        } else if let Some(position) = self
            .lease_rounds
            .iter()
            .position(|open| (self.rules.confirms)(&self.rule_view(from, message), open.round))
        {
            let open = &mut self.lease_rounds[position];
            open.confirmed_by = open.confirmed_by.union(NodeSet::from_iter([from]));
            let LeaseRound { round, sent_at, confirmed_by } = *open;
            if self.is_read_quorum(confirmed_by) {
                self.confirm_round(round, sent_at, out);
            }
        }
    }

    /// Ends the current heartbeat round if a majority has acknowledged it, which confirms that this node
    /// is still the leader.
    fn maybe_finish_read_round(&mut self, out: &mut impl Effects<C>) {
        if !self.is_read_quorum(self.reads.confirmed_by.iter().copied().collect()) {
            return;
        }
        self.reads.confirmed_by.clear();
        self.confirm_round(self.reads.round, self.reads.sent_at, out);
    }

    fn confirm_round(&mut self, round: u64, sent_at: Time, out: &mut impl Effects<C>) {
        self.reads.confirmed_round = round;
        // An earlier round could only shorten the lease.
        self.lease_rounds.retain(|open| open.round > round);
        // The lease runs from when the round was sent, because a follower may have received it
        // immediately (thesis §6.4.1).
        self.reads.lease = self.features.lease_drift.map(|max_drift_percent| Lease {
            asked_at: sent_at,
            confirmed_at: self.now,
            election_timeout_min: self.features.election_timeout_min,
            drift: max_drift_percent,
            transferred: self.reads.transfer_attempted,
        });
        self.serve_reads(out);
    }

    /// Serves the reads that a lease or an acknowledged heartbeat round covers, and starts a new round for
    /// the remaining reads.
    pub(crate) fn serve_reads(&mut self, out: &mut impl Effects<C>) {
        // A new leader's commit index may be stale until it commits an entry of its term (thesis §6.4).
        if !self.reads.has_pending() || !(self.rules.may_read)(&self.state) {
            return;
        }
        // The leader applies entries as it commits them, so lastApplied has reached the read index.
        let (confirmed_round, read_index) = (self.reads.confirmed_round, self.state.last_applied);
        let has_lease = self.has_lease();
        self.reads.pending_reads.retain(|&PendingRead { token, round, accepts_lease }| {
            let is_confirmed = has_lease && accepts_lease || round <= confirmed_round;
            if is_confirmed {
                out.read(token, Ok(read_index));
            }
            !is_confirmed
        });
        // The remaining reads arrived after the confirmed round was sent, so they need another one.
        if self.reads.has_pending() && self.reads.confirmed_by.is_empty() {
            self.start_read_round(out);
        }
    }

    /// Discards the rounds and the lease of earlier terms. Called when this node is elected.
    pub(crate) fn reset_reads(&mut self) {
        self.reads.confirmed_by.clear();
        (self.reads.lease, self.reads.transfer_attempted) = (None, false);
    }

    /// Fails all pending reads. Called when this node steps down.
    pub(crate) fn reject_pending_reads(&mut self, leader_hint: Option<NodeId>, out: &mut impl Effects<C>) {
        self.reads.confirmed_by.clear();
        self.lease_rounds.clear();
        for PendingRead { token, .. } in mem::take(&mut self.reads.pending_reads) {
            out.read(token, Err(Refused::NotLeader { hint: leader_hint }));
        }
    }
}

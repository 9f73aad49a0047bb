//! Leadership transfer (thesis §3.10): a leader hands over to a node of the administrator's choice.
//!
//! The leader stops accepting requests and brings the target's log up to date. Then it sends TimeoutNow,
//! so that the target starts an election immediately. If no other node has taken over after the max
//! election timeout, the leader accepts requests again.
//!
//! Stepping down does not complete a transfer: the target may lose, or be down. The old leader reports the
//! outcome when it hears the next leader, or when its election timer fires.

use crate::effects::Effects;
use crate::features::LeadershipTransfer;
use crate::message::{Extension, Message};
use crate::node::Node;
use crate::types::{NodeId, Role};

impl<C: Clone> Node<C> {
    /// Starts a leadership transfer to another voter. [`Effects::transferred`] reports the outcome.
    /// Returns false and does nothing if this node is not the leader, `to` is not another voter, or a
    /// transfer is in progress.
    pub fn transfer(&mut self, to: NodeId, out: &mut impl Effects<C>) -> bool {
        self.assert_between_steps();
        // `progress` returns `None` unless this node is the leader and `to` is one of its peers, so this
        // line checks both conditions too.
        let is_voter = self.state.members.voters.contains(to) && self.state.progress(to).is_some();
        let can_transfer = is_voter && self.transfer.is_none();
        if can_transfer {
            self.transfer = Some(LeadershipTransfer { to, started_at: self.now });
            // Leases rely on voters ignoring vote requests while a leader is active. The transfer target's
            // requests are exempt (thesis §4.2.3), so leases become unsafe.
            self.reads.on_transfer_start();
            self.maybe_send_timeout_now(out);
        }
        can_transfer
    }

    /// Sends TimeoutNow if the target's log is up to date. Otherwise replication continues.
    pub(crate) fn maybe_send_timeout_now(&mut self, out: &mut impl Effects<C>) {
        let Some(LeadershipTransfer { to, .. }) = self.transfer else { return };
        // Wait until the leader has left the joint configuration. Leaving appends an entry, and the
        // target could not win the election without that entry.
        if self.state.members.is_joint() {
            return;
        }
        let last_index = self.state.log.last_index();
        let is_target_caught_up = self
            .state
            .progress(to)
            .is_some_and(|target_progress| (self.rules.may_take_over)(target_progress, last_index));
        if is_target_caught_up {
            self.send_extension(to, Extension::TimeoutNow, out);
        }
    }

    /// On each heartbeat, aborts a transfer that has timed out, or resends TimeoutNow in case it was lost.
    pub(crate) fn retry_or_abort_transfer(&mut self, out: &mut impl Effects<C>) {
        let Some(LeadershipTransfer { started_at, .. }) = self.transfer else { return };
        let elapsed = self.now.saturating_sub(started_at);
        // The target may be down, and the leader refuses proposals until it aborts (thesis §3.10).
        if (self.rules.gives_transfer_up)(elapsed, self.features.election_timeout_max) {
            self.end_transfer(None, out);
        } else {
            self.maybe_send_timeout_now(out);
        }
    }

    /// Reports the outcome of the pending transfer, if any. `new_leader` is the node that is known to lead now.
    #[inline]
    pub(crate) fn end_transfer(&mut self, new_leader: Option<NodeId>, out: &mut impl Effects<C>) {
        if let Some(LeadershipTransfer { to, .. }) = self.transfer {
            self.transfer = None;
            out.transferred(to, new_leader == Some(to));
        }
    }

    /// Starts an election without a pre-vote, unless this node has been removed or demoted since the leader
    /// sent the TimeoutNow.
    pub(crate) fn receive_timeout_now(
        &mut self,
        from: NodeId,
        message: &Message<'_, C>,
        out: &mut impl Effects<C>,
    ) {
        let may_start_election =
            self.state.role != Role::Leader && self.state.members.is_voter(self.state.id);
        if may_start_election && (self.rules.obeys_timeout_now)(&self.rule_view(from, message)) {
            self.campaign(true, out);
        }
    }
}

//! Leadership transfer (thesis §3.10): a leader hands over to a node of the administrator's choice.
//!
//! The leader takes no more requests and brings the target's log up to date. Then it tells the target to stand for
//! election at once. If no other node leads after the longest election timeout, it takes requests again.
//!
//! Stepping down does not complete a transfer: the target may lose, or be down. The old leader reports the
//! outcome when it hears the next leader, or when its election timer fires.

use crate::effects::Effects;
use crate::features::Transfer;
use crate::message::{Extension, Message};
use crate::node::Node;
use crate::types::{NodeId, Role};

impl<C: Clone> Node<C> {
    /// Hands leadership over to another voter. [`Effects::transferred`] says how it ended. Returns false, and does
    /// nothing, if this node does not lead, if `to` is not another voter, or if a transfer is under way.
    pub fn transfer(&mut self, to: NodeId, out: &mut impl Effects<C>) -> bool {
        let votes = self.state.members.voters.contains(to) && self.state.progress(to).is_some();
        let can = votes && self.transfer.is_none();
        if can {
            self.transfer = Some(Transfer { to, since: self.now });
            self.reads.transfer_begins();
            self.hand_over(out);
        }
        can
    }

    /// Tells the target to stand for election if its log is up to date. Otherwise the leader goes on sending entries.
    pub(crate) fn hand_over(&mut self, out: &mut impl Effects<C>) {
        let Some(Transfer { to, .. }) = self.transfer else { return };
        // Leaving a joint configuration appends an entry, without which the target could not win.
        if self.state.members.is_joint() {
            return;
        }
        let last_index = self.state.log.last_index();
        let is_ready =
            self.state.progress(to).is_some_and(|target| (self.rules.may_take_over)(target, last_index));
        if is_ready {
            self.send_extension(to, Extension::TimeoutNow, out);
        }
    }

    /// A heartbeat is due: repeats the order, because it may be lost, or gives the transfer up.
    pub(crate) fn continue_transfer(&mut self, out: &mut impl Effects<C>) {
        let Some(Transfer { since, .. }) = self.transfer else { return };
        let waited = self.now.saturating_sub(since);
        if (self.rules.gives_transfer_up)(waited, self.features.election_timeout_max) {
            self.end_transfer(None, out);
        } else {
            self.hand_over(out);
        }
    }

    /// Reports the outcome of the pending transfer, if any. `successor` is the node that is known to lead now.
    #[inline]
    pub(crate) fn end_transfer(&mut self, successor: Option<NodeId>, out: &mut impl Effects<C>) {
        if let Some(Transfer { to, .. }) = self.transfer {
            self.transfer = None;
            out.transferred(to, successor == Some(to));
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
        let is_eligible = self.state.role != Role::Leader && self.state.members.votes(self.state.id);
        if is_eligible && (self.rules.obeys_timeout_now)(&self.view(from, message)) {
            self.campaign(true, out);
        }
    }
}

//! Repairs a follower that has lost acknowledged entries, if `Features::recover_wiped` is on.
//!
//! A rejection at matchIndex does not prove data loss, because it may have been sent before the
//! acknowledgement. So the leader asks again with a MatchCheck message, and resets matchIndex only
//! if the follower confirms that it lacks the entry.

use crate::effects::Effects;
use crate::message::Extension;
use crate::node::Node;
use crate::types::{Index, NodeId, Term};

impl<C: Clone> Node<C> {
    /// Sends a MatchCheck if a follower has rejected the last entry that it acknowledged. If that entry is
    /// neither in the log nor retained, the follower receives a snapshot anyway.
    pub(crate) fn maybe_send_match_check(
        &self,
        peer_slot: usize,
        rejected_index: Index,
        out: &mut impl Effects<C>,
    ) {
        let match_index = self.state.progress[peer_slot].match_index;
        if rejected_index == match_index
            && match_index > 0
            && let Some(match_term) = self.log_after(match_index).term_at(match_index)
        {
            self.send_extension(
                self.state.voters[peer_slot],
                Extension::MatchCheck { match_index, match_term },
                out,
            );
        }
    }

    /// Replies with MatchLost if the current leader asks about an entry that this node lacks.
    pub(crate) fn receive_match_check(
        &mut self,
        from: NodeId,
        term: Term,
        (match_index, match_term): (Index, Term),
        out: &mut impl Effects<C>,
    ) {
        // Only the current leader's check is meaningful: another leader may have replaced the entry.
        if term == self.state.current_term && !self.state.log.matches_term(match_index, match_term) {
            // The reply carries the current term, which may have just changed.
            self.persist(None, out);
            self.send_extension(from, Extension::MatchLost { match_index }, out);
        }
    }

    /// Resets the follower's progress. The next heartbeat probes its log.
    pub(crate) fn receive_match_lost(&mut self, from: NodeId, term: Term, match_index: Index) {
        // A delayed reply must not undo progress that the follower has made since the check.
        let is_current_reply = term == self.state.current_term
            && self.state.progress(from).is_some_and(|progress| progress.match_index == match_index);
        if is_current_reply {
            self.reset_progress(from, match_index);
        }
    }

    /// Forgets what a follower has acknowledged, and probes its log from `last_index` backwards.
    pub(crate) fn reset_progress(&mut self, peer: NodeId, last_index: Index) {
        if let Some(peer_slot) = self.state.slot(peer) {
            self.follower(peer_slot).reset(last_index);
            self.snapshot_transfers.retain_receivers(|node| node != peer);
        }
    }
}

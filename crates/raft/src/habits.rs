//! Habits of production systems that decide their timing: when they sync, send, vote and step down.
//!
//! None of them affects safety. Habits that concern timers and clients belong to the driver.

use crate::effects::Effects;
use crate::features::{Habits, OwedAcknowledgement, Time};
use crate::message::Verdict;
use crate::node::Node;
use crate::progress::Mode;
use crate::types::{Index, NodeId};

impl<C: Clone> Node<C> {
    /// Tells a follower the commit index now, because a client waits there. Does nothing on other nodes than a leader.
    #[doc(hidden)]
    pub fn announce_commit(&mut self, follower: NodeId, out: &mut impl Effects<C>) {
        // A follower that is being probed or needs a snapshot could not use the commit index yet.
        let is_streaming = self.state.progress(follower).is_some_and(|progress| {
            progress.mode == Mode::Replicate && progress.prev_log_index() >= self.last_discarded_index()
        });
        if let Some(slot) = self.state.slot(follower).filter(|_| is_streaming) {
            self.send_entries(slot, 0, out);
        }
    }

    /// The last entry that a leader may send.
    #[inline]
    pub(crate) fn last_sendable_index(&self) -> Index {
        if self.features.habits.syncs_before_sending {
            self.disk.durable_index
        } else {
            self.state.log.last_index()
        }
    }

    /// For how long a peer's reply keeps this leader in office.
    pub(crate) fn quorum_timeout(&self) -> Time {
        let Habits { quorum_timeout, quorum_check_phase, .. } = self.features.habits;
        let Some(timeout) = quorum_timeout else { return self.features.election_timeout_max };
        // A periodic check asks for a reply since the check before the latest one.
        timeout + quorum_check_phase.map_or(0, |phase| self.now.wrapping_add(phase) % timeout.max(1))
    }

    /// Returns true if this node stays with a leader other than `candidate`, however long ago it heard from it.
    pub(crate) fn sticks_to_leader(&self, candidate: NodeId) -> bool {
        self.features.habits.sticky_leader && self.state.leader.is_some_and(|leader| leader != candidate)
    }

    /// Returns true if `candidate` is the very leader that this node stays with. Its candidacy shows that it leads no more.
    pub(crate) fn is_released_by(&self, candidate: NodeId) -> bool {
        self.features.habits.sticky_leader && self.state.leader == Some(candidate)
    }

    /// With group commit, writes a follower's new entries and acknowledges what is durable. The rest is acknowledged
    /// later. The request has changed the log from `changed_from` on, which ended at `old_last_index`.
    #[inline(never)]
    pub(crate) fn acknowledge_when_durable(
        &mut self,
        leader: NodeId,
        match_index: Index,
        (changed_from, old_last_index): (Option<Index>, Index),
        out: &mut impl Effects<C>,
    ) {
        // A reply needs a durable term, and a sync in progress must not vouch for entries that have been replaced.
        let is_plain_append = self.state.hard_state() == self.disk.hard_state
            && changed_from.is_none_or(|index| index > old_last_index);
        match changed_from {
            Some(index) if is_plain_append => self.write_log_from(index, out),
            Some(_) | None => self.persist(changed_from, out),
        }
        let (term, durable_index) = (self.state.current_term, self.disk.durable_index);
        if match_index > durable_index {
            let owed = self.owed_acknowledgement.filter(|owed| owed.term == term);
            let match_index = owed.map_or(match_index, |owed| owed.match_index.max(match_index));
            self.owed_acknowledgement = Some(OwedAcknowledgement { leader, term, match_index });
        }
        // A heartbeat gets its reply at once, so that a slow disk does not look like a lost follower.
        if match_index <= durable_index || changed_from.is_none() {
            self.send_append_reply(
                leader,
                Verdict::Accepted { match_index: match_index.min(durable_index) },
                out,
            );
        }
    }

    /// With group commit, acknowledges what a sync has made durable, and starts the next one.
    #[inline(never)]
    pub(crate) fn continue_group_commit(&mut self, out: &mut impl Effects<C>) {
        let durable_index = self.disk.durable_index;
        // Within its term the verified entries cannot change, so the acknowledgement is still true.
        if let Some(owed) =
            self.owed_acknowledgement.take().filter(|owed| owed.term == self.state.current_term)
        {
            let match_index = owed.match_index.min(durable_index);
            self.send_append_reply(owed.leader, Verdict::Accepted { match_index }, out);
            self.owed_acknowledgement = Some(owed).filter(|owed| owed.match_index > durable_index);
        }
        if self.state.log.last_index() > durable_index {
            self.start_sync(out);
        }
    }
}

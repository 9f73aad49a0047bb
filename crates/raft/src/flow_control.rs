//! Flow control for slow links and slow followers; see [`Features::flow_control`](crate::features::Features).
//!
//! Silence does not show a loss: the data may still be on a slow link, or the follower may be restoring a snapshot.
//! So a heartbeat carries no copy of it. It names the index at which the data ends. A follower that lacks the data
//! rejects that, and only such replies cause a [resend](crate::resends).
//!
//! Compaction waits for no follower, because a full log would stop writes. The entries that a follower still needs
//! move to `retained_log`, up to a limit in bytes. A follower beyond that limit needs a snapshot.

use alloc::vec::Vec;
use core::mem;

use crate::effects::{Effects, Reason, Timer};
use crate::log::Log;
use crate::members::NodeSet;
use crate::message::{Body, Message};
use crate::node::Node;
use crate::progress::Mode;
use crate::types::{Index, NodeId, Role, Snapshot, Term};

impl<C> Node<C> {
    /// The part of the log to read for the entries after `index`.
    #[inline]
    pub(crate) fn log_after(&self, index: Index) -> &Log<C> {
        match &self.retained_log {
            Some(retained_log) if index < self.state.log.snapshot().last_index => retained_log,
            Some(_) | None => &self.state.log,
        }
    }

    /// Whoever asks for a snapshot wants the memory back, even if a silent follower then needs that snapshot.
    pub(crate) fn release_applied_entries(&mut self) {
        if self.features.flow_control {
            self.released_index = self.state.last_applied;
        }
    }

    /// The last index whose entry this node no longer has in memory.
    #[inline]
    pub(crate) fn last_discarded_index(&self) -> Index {
        self.log_after(0).snapshot().last_index
    }
}

impl<C: Clone> Node<C> {
    /// Sends every follower a heartbeat, with only such entries as it has not been sent yet.
    #[inline(never)]
    pub(crate) fn broadcast_paced_heartbeat(&mut self, out: &mut impl Effects<C>) {
        if self.rules.heartbeat_repeats_entries {
            self.rewind_followers();
        }
        if self.retained_log.is_some()
            && self.lowest_needed_index(self.state.log.snapshot().last_index, out).is_none()
        {
            self.retained_log = None;
        }
        for peer_slot in self.peer_slots() {
            let link = &mut self.links[peer_slot];
            link.entries.on_heartbeat();
            let has_advanced = mem::take(&mut link.has_advanced);
            let progress = &self.state.progress[peer_slot];
            if progress.prev_log_index() < self.last_discarded_index() {
                self.send_snapshot_or_heartbeat(peer_slot, out);
            } else if progress.mode == Mode::Probe {
                self.send_entries(peer_slot, 0, out);
            } else {
                self.send_entries_or_heartbeat(peer_slot, has_advanced, out);
            }
        }
        out.set_timer(Timer::Heartbeat, Reason::Leading);
    }

    fn send_entries_or_heartbeat(&mut self, peer_slot: usize, has_advanced: bool, out: &mut impl Effects<C>) {
        let progress = self.state.progress[peer_slot];
        // A message of the backlog with each heartbeat would pile up on a slow link, and keep the heartbeat from arriving.
        let is_held_back = progress.entries_in_flight() > 0 && self.has_backlog(peer_slot, out);
        if progress.next_index <= self.last_sendable_index() && !is_held_back {
            return self.send_batch(peer_slot, out);
        }
        // While a queue of messages keeps arriving, asking for its end could only overtake it.
        let is_draining =
            has_advanced && !self.fits_in_message(progress.match_index, progress.prev_log_index(), out);
        match self.log_after(progress.match_index).term_at(progress.match_index).filter(|_| is_draining) {
            Some(term) => self.send_heartbeat_at(peer_slot, (term, progress.match_index), out),
            None => {
                self.links[peer_slot].last_asked = progress.prev_log_index();
                self.send_entries(peer_slot, 0, out);
            }
        }
    }

    /// Returns true if the follower cannot be sent all that it lacks in one more message.
    pub(crate) fn has_backlog(&self, peer_slot: usize, out: &impl Effects<C>) -> bool {
        let unsent =
            self.last_sendable_index().saturating_sub(self.state.progress[peer_slot].prev_log_index());
        unsent > self.sendable_entries(peer_slot, out) as Index
    }

    pub(crate) fn fits_in_message(&self, after: Index, up_to: Index, out: &impl Effects<C>) -> bool {
        up_to.saturating_sub(after)
            <= out.entries_that_fit(after + 1, self.send_window.entries_per_append) as Index
    }

    /// Asks whether the follower has the entry at `index`, unless that has been discarded.
    pub(crate) fn ask_about(&self, peer_slot: usize, index: Index, out: &mut impl Effects<C>) {
        if let Some(term) = self.log_after(index).term_at(index) {
            self.send_heartbeat_at(peer_slot, (term, index), out);
        }
    }

    fn send_heartbeat_at(
        &self,
        peer_slot: usize,
        (prev_log_term, prev_log_index): (Term, Index),
        out: &mut impl Effects<C>,
    ) {
        let body = Body::AppendEntries {
            prev_log_index,
            prev_log_term,
            entries: &[],
            leader_commit: self.state.commit_index,
        };
        out.send(self.state.voters[peer_slot], Message { term: self.state.current_term, body });
    }

    fn send_snapshot_or_heartbeat(&mut self, peer_slot: usize, out: &mut impl Effects<C>) {
        let peer = self.state.voters[peer_slot];
        let is_copy_due = self.links[peer_slot].chunks.on_heartbeat();
        if self.snapshot_in_flight_to(peer).is_none() {
            // A transfer to a node that is down would hold on to a snapshot and to entries for nothing.
            if self.is_responsive(peer) {
                return self.send_snapshot(peer_slot, out);
            }
        } else if is_copy_due || self.rules.heartbeat_repeats_chunk {
            self.send_snapshot(peer_slot, out);
        }
        // While probing, the leader takes a rejection of this heartbeat as stale. An acceptance replaces a lost
        // acknowledgement of the snapshot.
        self.follower(peer_slot).pause();
        let snapshot = self.snapshot_in_flight_to(peer).unwrap_or(*self.state.log.snapshot());
        self.send_heartbeat_at(peer_slot, (snapshot.last_term, snapshot.last_index), out);
    }

    #[cold]
    pub(crate) fn send_snapshot_unless_in_flight(&mut self, peer_slot: usize, out: &mut impl Effects<C>) {
        let peer = self.state.voters[peer_slot];
        if self.features.flow_control
            && (self.snapshot_in_flight_to(peer).is_some() || !self.is_responsive(peer))
        {
            self.follower(peer_slot).pause();
        } else {
            self.send_snapshot(peer_slot, out);
        }
    }

    /// The snapshot for a new transfer. One that is being sent anyway needs no more disk space.
    pub(crate) fn preferred_snapshot(&self) -> Snapshot {
        let mut snapshots = self.snapshot_transfers.in_flight().map(|(_, snapshot)| snapshot);
        snapshots
            .find(|snapshot| snapshot.last_index >= self.last_discarded_index())
            .unwrap_or(*self.state.log.snapshot())
    }

    /// Replaces entries by this node's own snapshot, but retains those that followers need.
    pub(crate) fn compact_log(&mut self, snapshot: Snapshot, out: &impl Effects<C>) {
        if !self.features.flow_control || self.state.role != Role::Leader {
            return self.state.log.compact_to(snapshot, true);
        }
        self.limit_transfers(snapshot.last_index, out);
        let needed_index = self.lowest_needed_index(snapshot.last_index, out);
        let mut log =
            self.retained_log.take().unwrap_or_else(|| Log::new(*self.state.log.snapshot(), Vec::new()));
        let Some(last_index) = needed_index else { return self.state.log.compact_to(snapshot, true) };
        self.state.log.compact_into(snapshot, &mut log);
        if let Some(last_term) = log.term_at(last_index) {
            log.compact_to(Snapshot { last_index, last_term, ..Snapshot::default() }, true);
            self.retained_log = Some(log);
        }
    }

    /// Lets the transfers of only one snapshot outlast a compaction, because each such snapshot takes disk space.
    fn limit_transfers(&mut self, up_to: Index, out: &impl Effects<C>) {
        let is_useful = |snapshot: &Snapshot| self.can_retain(snapshot.last_index, up_to, out);
        let transfers = || self.snapshot_transfers.in_flight();
        // Even an outdated snapshot is progress, which starting over at each compaction would never make.
        let kept_snapshot = transfers()
            .filter_map(|(peer, snapshot)| {
                (is_useful(&snapshot) || self.is_responsive(peer)).then_some(snapshot)
            })
            .min_by_key(|snapshot| (!is_useful(snapshot), snapshot.last_index));
        let aborted: NodeSet = transfers()
            .filter(|(_, snapshot)| Some(*snapshot) != kept_snapshot)
            .map(|(peer, _)| peer)
            .collect();
        self.snapshot_transfers.retain_receivers(|peer| !aborted.contains(peer));
    }

    /// The lowest index below `up_to` after which a follower needs entries that can be retained.
    fn lowest_needed_index(&self, up_to: Index, out: &impl Effects<C>) -> Option<Index> {
        let followers =
            self.state.voters.iter().zip(&self.state.progress).filter(|(peer, _)| **peer != self.state.id);
        let needed_indexes = followers.flat_map(|(peer, progress)| {
            let is_catching_up = self.snapshot_transfers.sent_to(*peer).is_some();
            let is_active = (self.rules.retains_entries)(is_catching_up, self.is_responsive(*peer));
            let snapshot_index = self.snapshot_in_flight_to(*peer).map(|snapshot| snapshot.last_index);
            // Entries in flight may be lost. While probing, matchIndex says nothing about what is missing.
            let match_index = (progress.mode == Mode::Replicate).then_some(progress.match_index);
            // A silent follower may be gone for good, or only restarting, so it is worth one window of entries.
            let is_close = move |index| {
                !is_catching_up && index >= self.released_index && self.send_window.holds(index, up_to, out)
            };
            let indexes =
                [snapshot_index, match_index, Some(progress.prev_log_index())].into_iter().flatten();
            indexes
                .filter(move |index| self.can_retain(*index, up_to, out) && (is_active || is_close(*index)))
        });
        needed_indexes.min()
    }

    fn can_retain(&self, after: Index, up_to: Index, out: &impl Effects<C>) -> bool {
        (self.last_discarded_index()..up_to).contains(&after)
            && out.log_bytes(after, up_to) <= self.features.max_retained_bytes
    }

    pub(crate) fn snapshot_in_flight_to(&self, peer: NodeId) -> Option<Snapshot> {
        self.snapshot_transfers
            .in_flight()
            .find(|(receiver, _)| *receiver == peer)
            .map(|(_, snapshot)| snapshot)
    }

    fn is_responsive(&self, peer: NodeId) -> bool {
        self.silence_of(peer).is_some_and(|silence| silence <= self.features.election_timeout_max)
    }
}

//! The leader (§5.3, §5.4.2): accepts proposals, replicates its log, and advances the commit index.
//!
//! This code ensures that an entry counts as committed only if every later leader has it.

use crate::effects::{Effects, Reason, Record, Suffix, Timer};
use crate::follower_view::Rejection;
use crate::link::Link;
use crate::message::{Body, Message, Verdict};
use crate::node::Node;
use crate::progress::Mode;
use crate::quorum;
use crate::types::{Entry, Index, Role};

impl<C: Clone> Node<C> {
    /// Becomes leader and resets the progress of all followers (§5.2).
    pub(crate) fn become_leader(&mut self, out: &mut impl Effects<C>) {
        self.state.role = Role::Leader;
        self.state.leader = Some(self.state.id);
        self.reset_followers();
        // Give the followers a full timeout to reply before CheckQuorum can depose the new leader.
        if self.features.tracks_replies() {
            self.last_contact.reset(self.state.voters.len(), self.now);
        }
        self.reset_reads();
        out.cancel_timer(Timer::Election);
        // Committing a no-op of this term also commits the entries of earlier terms (§5.4.2, §8).
        self.append(None, out);
        // Assert leadership immediately, so that no other node starts an election.
        self.broadcast_append(out);
        out.set_timer(Timer::Heartbeat, Reason::Leading);
    }

    /// Sends every follower its missing entries, without waiting for the next heartbeat.
    pub(crate) fn broadcast_append(&mut self, out: &mut impl Effects<C>) {
        for peer_slot in self.peer_slots() {
            self.send_batch(peer_slot, out);
        }
    }

    /// Sends a heartbeat to every follower (§5.2). It resends unacknowledged entries (§5.1), unless the
    /// leader is still probing for where the follower's log matches. Then it carries no entries, which
    /// is cheap if the follower is down.
    pub(crate) fn broadcast_heartbeat(&mut self, out: &mut impl Effects<C>) {
        if self.features.flow_control {
            return self.broadcast_paced_heartbeat(out);
        }
        self.rewind_followers();
        for peer_slot in self.peer_slots() {
            match self.state.progress[peer_slot].mode {
                Mode::Probe => self.send_entries(peer_slot, 0, out),
                Mode::Replicate => self.send_batch(peer_slot, out),
            }
        }
        out.set_timer(Timer::Heartbeat, Reason::Leading);
    }

    /// Appends a command to the log, and sends it to the followers that are ready for a batch (§5.3).
    pub(crate) fn propose<E: Effects<C>>(&mut self, command: C, out: &mut E) -> Index {
        let index = self.append(Some(command), out);
        // Heartbeats are only needed when idle (§5.2), so postpone the next one if every follower was
        // sent entries. Do not postpone it while reads are pending, because the heartbeat timer also
        // resends the ReadIndex confirmation request, or with leases, which that timer renews. And only
        // heartbeats can show that a slow link has become fast.
        if self.send_to_ready_followers(out)
            && !self.reads.has_pending()
            && self.features.lease_drift.is_none()
            && self.links.iter().all(|link| link.entries.max_wait() == 0)
        {
            out.set_timer(Timer::Heartbeat, Reason::Leading);
        }
        index
    }

    /// Sends a batch to each follower that is ready for one. Returns true if all were.
    #[inline(always)]
    pub(crate) fn send_to_ready_followers(&mut self, out: &mut impl Effects<C>) -> bool {
        let mut were_all_ready = true;
        for peer_slot in self.peer_slots() {
            were_all_ready &= self.send_if_ready(peer_slot, out);
        }
        were_all_ready
    }

    /// Appends an entry and starts writing it. It may be sent before it is durable (thesis §10.2.1).
    #[inline(always)]
    pub(crate) fn append(&mut self, command: Option<C>, out: &mut impl Effects<C>) -> Index {
        let term = self.state.current_term;
        let index = self.state.log.append(Entry { term, command });
        self.write_log_from(index, out);
        index
    }

    #[inline(always)]
    pub(crate) fn write_log_from(&mut self, from_index: Index, out: &mut impl Effects<C>) {
        let suffix = Suffix { from: from_index, entries: self.state.log.suffix(from_index) };
        out.write(Record { hard_state: None, snapshot: None, suffix: Some(suffix) });
        self.start_sync(out);
    }

    /// Starts to sync the log in the background. With group commit, that may wait for the sync in progress.
    #[inline]
    pub(crate) fn start_sync(&mut self, out: &mut impl Effects<C>) {
        if !(self.features.habits.group_commit && self.disk.is_syncing()) {
            out.sync_async(self.state.log.last_index());
            self.disk.start_async_sync();
        }
    }

    #[inline(always)]
    pub(crate) fn peer_slots(&self) -> impl Iterator<Item = usize> + use<C> {
        let own_slot = self.own_member_slot;
        (0..self.state.voters.len()).filter(move |slot| *slot != own_slot)
    }

    /// Sends the entries that fit in the window, or a heartbeat if there are none.
    pub(crate) fn send_batch(&mut self, peer_slot: usize, out: &mut impl Effects<C>) {
        self.send_entries(peer_slot, self.sendable_entries(peer_slot, out), out);
    }

    /// The max number of entries that the follower may be sent now.
    #[inline(always)]
    pub(crate) fn sendable_entries(&self, peer_slot: usize, out: &impl Effects<C>) -> usize {
        let progress = &self.state.progress[peer_slot];
        let max_entries = self.send_window.sendable_entries(progress, out);
        match self.links.get(peer_slot).and_then(Link::max_earlier_messages) {
            Some(count) if progress.entries_in_flight() > u64::from(count) * max_entries as u64 => 0,
            Some(_) | None => max_entries,
        }
    }

    /// Sends at most `max_entries` entries from nextIndex on. Sends the snapshot if the log no longer has the entry before
    /// them (§7).
    pub(crate) fn send_entries(&mut self, peer_slot: usize, max_entries: usize, out: &mut impl Effects<C>) {
        let state = &self.state;
        let prev_log_index = state.progress[peer_slot].prev_log_index().min(state.log.last_index());
        let log = self.log_after(prev_log_index);
        // The previous entry has been compacted, so only a snapshot can catch the follower up (§7).
        let Some(prev_log_term) = log.term_at(prev_log_index) else {
            return self.send_snapshot_unless_in_flight(peer_slot, out);
        };
        let mut entries = log.slice(prev_log_index + 1, max_entries);
        if self.features.habits.syncs_before_sending {
            let durable_count = self.disk.durable_index.saturating_sub(prev_log_index);
            entries = &entries[..durable_count.min(entries.len() as Index) as usize];
        }
        let last_sent_index = prev_log_index + entries.len() as Index;
        let body =
            Body::AppendEntries { prev_log_index, prev_log_term, entries, leader_commit: state.commit_index };
        out.send(state.voters[peer_slot], Message { term: state.current_term, body });
        self.follower(peer_slot).on_entries_sent(prev_log_index, last_sent_index);
    }

    /// Handles the reply to an AppendEntries or InstallSnapshot.
    pub(crate) fn receive_append_reply(
        &mut self,
        peer_slot: usize,
        message: &Message<'_, C>,
        verdict: Verdict,
        out: &mut impl Effects<C>,
    ) {
        // A reply from an earlier term describes a log that may have changed since (§5.1).
        if !(self.rules.heeds_answer)(&self.rule_view(self.state.voters[peer_slot], message)) {
            return;
        }
        match verdict {
            Verdict::Accepted { .. } => self.on_append_accepted(peer_slot, message, out),
            Verdict::Rejected { prev_log_index, conflict_index, .. } => {
                if let Some(link) = self.links.get_mut(peer_slot) {
                    link.first_missing = conflict_index;
                }
                self.on_append_rejected(peer_slot, message, prev_log_index, out)
            }
        }
    }

    /// Handles a successful reply (figure 2): updates nextIndex and matchIndex, advances the commit
    /// index, and sends the next batch if the follower needs more.
    fn on_append_accepted(&mut self, peer_slot: usize, message: &Message<'_, C>, out: &mut impl Effects<C>) {
        let match_index = (self.rules.acknowledged)(&self.rule_view(self.state.voters[peer_slot], message));
        let last_index = self.state.log.last_index();
        // No correct follower can acknowledge an index beyond the end of the leader's log.
        if match_index > last_index {
            return;
        }
        let was_probing = self.state.progress[peer_slot].mode == Mode::Probe;
        // A duplicate or reordered reply does not advance matchIndex, so it cannot commit anything.
        let has_advanced = self.follower(peer_slot).on_accepted(match_index, out);
        // The leader waits for its probe's entries. Ask whether they are slow, or their acknowledgement was lost.
        if was_probing && self.state.progress[peer_slot].entries_in_flight() > 0 {
            self.send_entries(peer_slot, 0, out);
        }
        if has_advanced {
            self.advance_commit(out);
            let timeout_heartbeats = self.rules.snapshot_patience;
            self.snapshot_transfers.record_follower_progress(
                self.state.voters[peer_slot],
                match_index,
                self.state.last_applied,
                timeout_heartbeats,
            );
        }
        // The reply frees space in the send window, so send the entries that were held back.
        let has_sent = self.send_if_ready(peer_slot, out);
        // A second batch doubles the data in flight with each round trip, until the window is full. Filling it at once
        // would waste a whole window on each lost or reordered message.
        if has_sent && has_advanced && self.send_window.is_limited() {
            self.send_if_ready(peer_slot, out);
        }
        // If this follower is the target of a leadership transfer, it may now be ready for TimeoutNow
        // (thesis §3.10).
        if self.transfer.is_some_and(|transfer| transfer.to == self.state.voters[peer_slot]) {
            self.maybe_send_timeout_now(out);
        }
    }

    /// Returns true if the follower was ready for a batch.
    #[inline(always)]
    fn send_if_ready(&mut self, peer_slot: usize, out: &mut impl Effects<C>) -> bool {
        let progress = &self.state.progress[peer_slot];
        let sendable_entries = self.sendable_entries(peer_slot, out);
        let is_ready = self.send_window.is_ready(progress, self.last_sendable_index(), sendable_entries);
        if is_ready {
            self.send_entries(peer_slot, sendable_entries, out);
        }
        is_ready
    }

    /// Handles a rejection (figure 2): lowers nextIndex and retries.
    fn on_append_rejected(
        &mut self,
        peer_slot: usize,
        message: &Message<'_, C>,
        prev_log_index: Index,
        out: &mut impl Effects<C>,
    ) {
        // Check first whether the follower has lost its disk. It would then reject an index that it has
        // already acknowledged, and the check below would discard that rejection as stale.
        if self.features.recover_wiped {
            self.maybe_send_match_check(peer_slot, prev_log_index, out);
        }
        // Every heartbeat during a transfer names the end of the snapshot.
        if self.snapshot_in_flight_to(self.state.voters[peer_slot]).is_some()
            && self.links[peer_slot].chunks.on_rejection(self.now, self.features.election_timeout_min)
        {
            self.send_snapshot(peer_slot, out);
        }
        let has_backlog = self.features.flow_control && self.has_backlog(peer_slot, out);
        match self.follower(peer_slot).on_rejected(prev_log_index, has_backlog, out) {
            // Replies can be delayed or duplicated, and a stale rejection must not undo later progress.
            Rejection::Ignored => return,
            Rejection::Unconfirmed => return self.ask_about(peer_slot, prev_log_index, out),
            Rejection::Rewound => return self.send_batch(peer_slot, out),
            Rejection::NeedsProbe => {}
        }
        let backtrack = (self.rules.back_up)(&self.rule_view(self.state.voters[peer_slot], message));
        // Only a planted bug takes this branch: a leader never truncates its own log (§5.3).
        if let Some(last_index) =
            backtrack.cut_log_to.filter(|last_index| *last_index < self.state.log.last_index())
        {
            self.truncate_log(last_index, out);
        }
        // A correct follower's rejection always lowers nextIndex. Otherwise wait for the next heartbeat,
        // because an immediate retry would be rejected again.
        if self.follower(peer_slot).probe_from(backtrack.next_index) {
            self.send_batch(peer_slot, out);
            // Earlier copies have not helped. The original may arrive before the next heartbeat can show that it is only slow.
            if self.links.get(peer_slot).is_some_and(|link| link.entries.backoff() > 0) {
                self.send_entries(peer_slot, 0, out);
            }
        }
    }

    /// Truncates the leader's log, but not below its snapshot. Only a planted bug causes this: under
    /// the paper's rules a leader never removes its entries (§5.3, Leader Append-Only).
    fn truncate_log(&mut self, last_index: Index, out: &mut impl Effects<C>) {
        let last_index = last_index.max(self.state.log.snapshot().last_index);
        self.state.log.truncate(last_index);
        self.disk.truncate(last_index);
        self.write_log_from(last_index + 1, out);
    }

    /// Commits up to the highest index that is durable on a quorum, if the rules allow it (§5.3, §5.4.2).
    pub(crate) fn advance_commit(&mut self, out: &mut impl Effects<C>) {
        // The leader writes in parallel with replication, so it counts only its durable entries
        // (thesis §10.2.1).
        let own_match_index = (self.rules.own_match_index)(&self.state, self.disk.durable_index);
        self.state.progress[self.own_member_slot].match_index = own_match_index;
        let match_indexes = self.state.progress.iter().map(|progress| progress.match_index);
        let index = if self.has_simple_quorum {
            let quorum = (self.rules.commit_quorum)(self.state.voters.len());
            quorum::quorum_index(match_indexes, quorum, self.state.commit_index)
        } else {
            // Learners do not count, and a joint configuration needs a majority of both voter sets (§6).
            self.joint_quorum_index()
        };
        // Only entries of the current term may be committed by counting replicas (§5.4.2, figure 8).
        if index > self.state.commit_index && (self.rules.commits_by_counting)(&self.state, index) {
            self.state.commit_index = index;
            self.apply_committed(out);
            // Reads may be waiting for the first commit of this term (thesis §6.4).
            self.serve_reads(out);
        }
    }
}

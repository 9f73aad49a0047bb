//! Log replication and commitment.

use super::catalog::Variant;
use super::message::{Body, LogPosition, Message};
use super::node::{Node, NodeEffects};
use whitewater_check::types::{Command, Entry, Index, NodeId};

const MAX_ENTRIES_PER_APPEND: usize = 32;

impl Node {
    pub(super) fn append_entry(&mut self, command: Option<Command>, io: &mut NodeEffects<'_>) {
        self.persist_entries(self.log.last_index() + 1, &[Entry { term: self.term, command }], io);
        self.update_configuration();
        self.sync(io);
        self.peers().for_each(|peer| self.replicate_to(peer, io));
    }

    pub(super) fn on_heartbeat_timer(&mut self, io: &mut NodeEffects<'_>) {
        if !self.is_leader() {
            return;
        }
        if self.pending_transfer.is_some_and(|(_, deadline)| io.clock() >= deadline) {
            self.end_leader_transfer(None, io);
        }
        if self.options.check_quorum
            && io.clock().abs_diff(self.leader_state.last_quorum_check) >= self.election_timeout.1
        {
            self.leader_state.last_quorum_check = io.clock();
            if !self
                .members
                .has_quorum(std::mem::take(&mut self.leader_state.active_peers_mask) | self.id.bit())
            {
                return self.step_down(io);
            }
        }
        io.set_interval_timer(self.heartbeat_interval);
        self.broadcast_heartbeat(io);
    }

    pub(super) fn broadcast_heartbeat(&mut self, io: &mut NodeEffects<'_>) {
        for peer in self.peers() {
            if self.has_variant(Variant::BareHeartbeats) {
                let commit_index =
                    self.commit_index.min(self.leader_state.peer_progress[peer.slot()].match_index);
                self.send(peer, Body::Heartbeat { commit_index }, io);
            } else {
                self.replicate_to(peer, io);
            }
        }
    }

    fn replicate_to(&mut self, to: NodeId, io: &mut NodeEffects<'_>) {
        let prev_index = self.leader_state.peer_progress[to.slot()].next_index - 1;
        let Some(prev_term) = self.log.term_at(prev_index) else {
            let snapshot = if self.has_variant(Variant::SnapshotOnDemand) {
                self.capture_snapshot(io)
            } else {
                self.snapshot
            };
            Variant::SnapshotOnDemand.record_deviation_if(snapshot.last_index > self.snapshot.last_index);
            return self.send(to, Body::InstallSnapshot(snapshot), io);
        };
        Variant::TrailingLog.record_deviation_if(prev_index < self.snapshot.last_index);
        let entries: Vec<_> =
            self.log.entries_after(prev_index).iter().take(MAX_ENTRIES_PER_APPEND).copied().collect();
        if self.has_variant(Variant::Pipelining) {
            let progress = &mut self.leader_state.peer_progress[to.slot()];
            Variant::Pipelining
                .record_deviation_if((1..prev_index).contains(&progress.match_index) && !entries.is_empty());
            progress.next_index += entries.len() as Index;
        }
        self.send(
            to,
            Body::AppendEntries {
                prev_entry: (prev_term, prev_index),
                entries,
                commit_index: self.commit_index,
            },
            io,
        );
    }

    pub(super) fn handle_append(
        &mut self,
        prev_entry: LogPosition,
        entries: &[Entry],
        commit_index: Index,
        io: &mut NodeEffects<'_>,
    ) -> Body {
        if prev_entry.1 > self.known_commit_index && !self.log.contains(prev_entry) {
            return Body::AppendRejected { next_index: self.known_commit_index + 1 };
        }
        let is_missing_entry = |(index, entry): (Index, &Entry)| {
            index > self.known_commit_index && !self.log.contains((entry.term, index))
        };
        if let Some(offset) = (prev_entry.1 + 1..).zip(entries).position(is_missing_entry) {
            let first_new_index = prev_entry.1 + 1 + offset as Index;
            if self.has_variant(Variant::SeparateTruncation) && first_new_index <= self.log.last_index() {
                self.persist_entries(first_new_index, &[], io);
                Variant::SeparateTruncation
                    .record_deviation_if(self.log.configuration_at(first_new_index).1 != self.members);
                return Body::AppendRejected { next_index: first_new_index };
            }
            self.persist_entries(first_new_index, &entries[offset..], io);
        }
        self.update_configuration();
        let match_index = prev_entry.1 + entries.len() as Index;
        self.advance_known_commit_index(commit_index.min(match_index));
        Body::AppendAccepted { match_index, commit_index: self.commit_index }
    }

    pub(super) fn handle_reply(&mut self, from: NodeId, reply: &Message, io: &mut NodeEffects<'_>) {
        if !self.is_leader() || reply.term != self.term || reply.sent_at.step == 0 {
            return;
        }
        self.leader_state.active_peers_mask |= from.bit();
        let last_index = self.log.last_index();
        let progress = &mut self.leader_state.peer_progress[from.slot()];
        let is_latest_reply = progress.last_acked_send_time < Some(reply.sent_at);
        progress.last_acked_send_time = progress.last_acked_send_time.max(Some(reply.sent_at));
        let mut should_send = is_latest_reply && progress.match_index < last_index;
        if let Body::AppendAccepted { match_index, commit_index } = reply.body {
            progress.next_index = progress.next_index.max(match_index + 1);
            should_send = match_index > progress.match_index && progress.next_index <= last_index;
            progress.match_index = progress.match_index.max(match_index);
            if self.has_variant(Variant::CommitFromFollowers) {
                Variant::CommitFromFollowers.record_deviation_if(commit_index > self.known_commit_index);
                self.advance_known_commit_index(commit_index);
            }
        } else if let Body::AppendRejected { next_index } = reply.body {
            progress.next_index = next_index.max(progress.match_index + 1);
        }
        if should_send {
            self.replicate_to(from, io);
        }
        self.advance_leader_transfer(from, io);
    }

    pub(super) fn advance_known_commit_index(&mut self, index: Index) {
        self.known_commit_index = self.known_commit_index.max(index);
    }

    pub(super) fn commit_replicated_entries(&mut self) {
        if !self.is_leader() {
            return;
        }
        for index in (self.known_commit_index + 1..=self.log.last_index()).rev() {
            let self_bit =
                if self.storage.durable_position >= (self.term, index) { self.id.bit() } else { 0 };
            let nodes_storing_entry = self_bit | self.peers_mask_where(|peer| peer.match_index >= index);
            if index >= self.leader_state.term_start_index && self.members.has_quorum(nodes_storing_entry) {
                return self.advance_known_commit_index(index);
            }
            if self.has_variant(Variant::CommitsWhenAllStore)
                && (self.members.voters | self.members.outgoing) & !nodes_storing_entry == 0
            {
                Variant::CommitsWhenAllStore.record_deviation_if(true);
                return self.advance_known_commit_index(index);
            }
        }
    }

    /// Raises the reported commit index to the highest index known to be committed, and applies the
    /// committed entries. Some variants defer either action to a background timer.
    pub(super) fn update_commit_index(&mut self, in_background: bool, io: &mut NodeEffects<'_>) {
        if in_background {
            self.apply_committed(io);
        }
        if self.commit_index < self.known_commit_index
            && (in_background || !self.is_leader() || !self.has_variant(Variant::DeferredCommit))
        {
            Variant::DeferredCommit.record_deviation_if(
                in_background && self.log.configuration_at(self.known_commit_index).1 != self.members,
            );
            self.commit_index = self.known_commit_index;
            self.update_configuration();
        }
        if !self.has_variant(Variant::BackgroundApply) {
            self.apply_committed(io);
        }
        if self.applied_index < self.known_commit_index
            && !std::mem::replace(&mut self.has_background_work, true)
        {
            io.set_timer(0, self.heartbeat_interval / 3);
        }
    }
}

//! Disk writes and snapshots of the Raft node with optional variants, and the rule for which messages
//! must wait for an fsync.

use super::catalog::Variant;
use super::log::Log;
use super::message::{Body, Message, SendTime};
use super::node::{Node, NodeEffects};
use whitewater_check::membership::Membership;
use whitewater_check::types::{Entry, Index, NodeId, Term};
use whitewater_sim::contract_types::{HardState, Snapshot};

impl Node {
    pub(super) fn persist_vote(&mut self, term: Term, voted_for: Option<NodeId>, io: &mut NodeEffects<'_>) {
        if term != self.term {
            self.last_accepted = None;
        }
        (self.term, self.voted_for, self.storage.has_unsynced_writes) = (term, voted_for, true);
        io.write(Some(HardState { term, vote: voted_for }), None);
    }

    pub(super) fn persist_entries(&mut self, from_index: Index, entries: &[Entry], io: &mut NodeEffects<'_>) {
        self.log.replace_suffix(from_index, entries);
        self.storage.has_unsynced_writes = true;
        // The kept index must not be durable before the entries that it covers.
        if self.has_variant(Variant::PersistedCommitIndex) && !self.has_variant(Variant::AsyncStorage) {
            let commit_index = self.commit_index.min(self.storage.durable_position.1);
            Self::keep_values([Self::kept_values(io)[0], commit_index], io);
        }
        io.write(None, Some((from_index, entries)));
    }

    pub(super) fn write_bootstrap_entry(&mut self, io: &mut NodeEffects<'_>) {
        Variant::BootstrapEntry.record_deviation_if(true);
        // After a crash between the two writes, the node goes on without the entry.
        self.persist_vote(1, None, io);
        self.sync(io);
        self.persist_entries(1, &[Entry { term: 1, command: None }], io);
    }

    /// The last term that the node has led, and its commit index. Each is 0 without the variant that keeps it.
    pub(super) fn kept_values(io: &NodeEffects<'_>) -> [u64; 2] {
        let (words, _) = io.kept().as_chunks();
        [0, 1].map(|position| words.get(position).copied().map_or(0, u64::from_le_bytes))
    }

    pub(super) fn keep_values(values: [u64; 2], io: &mut NodeEffects<'_>) {
        io.keep(values.map(u64::to_le_bytes).as_flattened());
    }

    pub(super) fn sync(&mut self, io: &mut NodeEffects<'_>) {
        if !std::mem::take(&mut self.storage.has_unsynced_writes) {
            return;
        }
        let written_position = (self.term, self.log.last_index());
        if self.has_variant(Variant::AsyncStorage) {
            self.storage.pending_syncs.push_back((written_position, vec![]));
            io.sync_async(0);
        } else {
            self.storage.durable_position = written_position;
            io.sync();
        }
    }

    pub(super) fn on_sync_complete(&mut self, io: &mut NodeEffects<'_>) {
        let (written_position, waiting_messages) =
            self.storage.pending_syncs.pop_front().expect("a sync is pending");
        self.storage.durable_position = written_position;
        for (to, message) in waiting_messages {
            io.send(to, &message);
        }
    }

    pub(super) fn send(&mut self, to: NodeId, body: Body, io: &mut NodeEffects<'_>) {
        self.send_with_time(to, SendTime { step: io.step(), clock: io.clock() }, body, io);
    }

    pub(super) fn send_with_time(
        &mut self,
        to: NodeId,
        sent_at: SendTime,
        body: Body,
        io: &mut NodeEffects<'_>,
    ) {
        self.sync(io);
        let must_wait_for_sync = !self.is_leader()
            && !matches!(body, Body::VoteReply(false) | Body::AppendRejected { .. } | Body::HeartbeatReply);
        let message = Message { term: self.term, sent_at, body };
        match self.storage.pending_syncs.back_mut() {
            Some((_, waiting_messages)) if must_wait_for_sync => waiting_messages.push((to, message)),
            latest_sync => {
                Variant::AsyncStorage.record_deviation_if(latest_sync.is_some_and(
                    |(written_position, _)| written_position.0 > self.storage.durable_position.0,
                ));
                io.send(to, &message);
            }
        }
    }

    /// A node that is still joining does not know the configuration at its applied index, which a snapshot needs.
    pub(super) fn knows_applied_configuration(&self) -> bool {
        self.log.configuration_at(self.applied_index).1.voters != 0
    }

    pub(super) fn capture_snapshot(&self, io: &mut NodeEffects<'_>) -> Snapshot {
        let captured_state = io.capture();
        if let Some(config_bytes) = self.log.configuration_at(self.applied_index).1.to_bytes() {
            io.attach(captured_state, &config_bytes);
        }
        let last_term = self.log.term_at(self.applied_index).expect("the last applied entry is in the log");
        Snapshot { last_index: self.applied_index, last_term, state: captured_state }
    }

    pub(super) fn compact_log(&mut self, io: &mut NodeEffects<'_>) {
        if self.applied_index == self.snapshot.last_index || !self.knows_applied_configuration() {
            return;
        }
        self.snapshot = self.capture_snapshot(io);
        let suffix = (self.applied_index + 1, self.log.entries_after(self.applied_index));
        io.write_snapshot(None, self.snapshot, self.options.rewrites_log.then_some(suffix));
        self.storage.has_unsynced_writes = true;
        self.sync(io);
        let trailing_entry_count = if self.has_variant(Variant::TrailingLog) { 5 } else { 0 };
        self.log.compact(self.applied_index.saturating_sub(trailing_entry_count));
    }

    pub(super) fn install_snapshot(&mut self, snapshot: Snapshot, io: &mut NodeEffects<'_>) -> Body {
        let snapshot_index = snapshot.last_index;
        if snapshot_index > self.known_commit_index
            && !self.log.contains((snapshot.last_term, snapshot_index))
        {
            io.write_snapshot(None, snapshot, Some((snapshot_index + 1, &[])));
            self.storage.has_unsynced_writes = true;
            self.sync(io);
            self.restore_snapshot(snapshot, io);
        }
        self.advance_known_commit_index(snapshot_index);
        Body::AppendAccepted { match_index: snapshot_index, commit_index: self.commit_index }
    }

    pub(super) fn restore_snapshot(&mut self, snapshot: Snapshot, io: &mut NodeEffects<'_>) {
        let snapshot_index = snapshot.last_index;
        let members =
            Membership::from_bytes(io.attached(snapshot.state)).expect("a snapshot has a configuration");
        io.restore(snapshot);
        self.log = Log::new((snapshot.last_term, snapshot_index), members);
        (self.snapshot, self.members) = (snapshot, members);
        (self.known_commit_index, self.commit_index, self.applied_index) =
            (snapshot_index, snapshot_index, snapshot_index);
    }
}

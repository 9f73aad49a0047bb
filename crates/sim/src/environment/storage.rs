//! Disk writes, snapshots and syncs, and their outcomes.

use crate::contract_types::{HardState, Snapshot, StateName};
use crate::environment::Environment;
use crate::node::disk::DiskCondition;
use crate::node::disk::metadata::MetadataUpdate;
use crate::queue::event::ScheduledEvent;
use crate::record::contents::Content;
use crate::record::trace::{Detail, RecordKind};
use whitewater_check::markers::Marker;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Entry, Index, NodeId, Term};
use whitewater_scenario::plan::CrashMode;
use whitewater_scenario::predicate::Aspects;

impl Environment {
    pub(crate) fn write(
        &mut self,
        node: NodeId,
        hard_state: Option<HardState>,
        suffix: Option<(Index, &[Entry])>,
    ) {
        let process = &mut self.processes[node.slot()];
        // Every unhealthy disk rejects writes, even one that can still sync.
        if process.disk.condition != DiskCondition::Healthy {
            return self.fail_disk_operation(node);
        }
        process.disk.write(hard_state, suffix);
        if self.crash_survival == CrashMode::All {
            self.report_durable_without_sync(node, hard_state, None, suffix);
        }
        let (term, from, count) = self.absorb_record(node, hard_state, suffix);
        self.record(node, RecordKind::Wrote, Detail { term, a: from, b: count, ..Detail::default() });
        if self.contents.is_enabled() {
            self.record_written_content(hard_state, suffix);
        }
    }

    /// Attaches the written hard state and entries to the latest trace record.
    #[cold]
    pub(crate) fn record_written_content(
        &mut self,
        hard_state: Option<HardState>,
        suffix: Option<(Index, &[Entry])>,
    ) {
        let record = self.trace.records().len().saturating_sub(1);
        let suffix = suffix.map(|(from, entries)| (from, entries.to_vec()));
        self.contents.add(Content { record, hard_state, suffix, ..Content::default() });
    }

    /// Adds metadata changes to the next record that `node` writes.
    pub(crate) fn stage(&mut self, node: NodeId, update: MetadataUpdate) {
        self.absorb_bytes(node, update.blob.as_deref().unwrap_or_default());
        for (name, value) in &update.values {
            self.absorb_bytes(node, name.as_bytes());
            // The flag distinguishes a deleted value from an empty one.
            self.digest.absorb(name.len() as u64, u64::from(value.is_some()));
            self.absorb_bytes(node, value.as_deref().unwrap_or_default());
        }
        for (index, entry) in update.retained_entries.iter().flatten() {
            self.digest.absorb(*index, entry.term);
            self.digest.absorb(u64::from(node.0), entry.command.map_or(0, Command::word));
        }
        if self.log.is_some() {
            update
                .describe()
                .for_each(|change| self.record_log(node, &format!("disk: next record {change}")));
        }
        self.processes[node.slot()].disk.stage(update);
    }

    /// Shows in the trace which metadata a starting node finds on its disk.
    pub(crate) fn log_recovered_metadata(&mut self, node: NodeId) {
        if self.log.is_some() {
            for item in self.processes[node.slot()].disk.metadata().describe() {
                self.record_log(node, &format!("disk: recovered {item}"));
            }
        }
    }

    fn absorb_bytes(&mut self, node: NodeId, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            let word = chunk.iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
            self.digest.absorb(u64::from(node.0) << 8 | chunk.len() as u64, word);
        }
    }

    /// Adds a record to the digest. Returns its term, the first index that it replaces, and the number of its entries.
    #[inline]
    fn absorb_record(
        &mut self,
        node: NodeId,
        hard_state: Option<HardState>,
        suffix: Option<(Index, &[Entry])>,
    ) -> (Term, Index, u64) {
        let (from, count) = suffix.map_or((0, 0), |(from, entries)| (from, entries.len() as u64));
        let term = hard_state.map_or(0, |state| state.term);
        let vote = hard_state.and_then(|state| state.vote).map_or(0, |vote| u64::from(vote.0) + 1);
        self.digest.absorb(from << 16 | vote << 8 | u64::from(node.0), term << 24 | count);
        if self.checks.handles_pre_vote(node) && hard_state.is_some() {
            self.check_pre_vote_write(node);
        }
        (term, from, count)
    }

    pub(crate) fn capture(&mut self, node: NodeId, handle: StateName) {
        self.states.capture(node, handle);
        self.mark(Marker::SnapshotTaken);
    }

    pub(crate) fn write_snapshot(
        &mut self,
        node: NodeId,
        hard_state: Option<HardState>,
        snapshot: Snapshot,
        suffix: Option<(Index, &[Entry])>,
    ) {
        let process = &mut self.processes[node.slot()];
        if process.disk.condition != DiskCondition::Healthy {
            return self.fail_disk_operation(node);
        }
        process.disk.write_snapshot(hard_state, snapshot, suffix);
        let Snapshot { last_index, last_term, state: handle } = snapshot;
        let (at, state) = (self.at(node), self.states.snapshot_state(snapshot));
        if self.checks_enabled {
            self.checks.wrote_snapshot(at, last_index, state);
            if let Some(members) = Membership::from_bytes(self.states.attached(handle)) {
                self.checks.wrote_snapshot_members(at, last_index, members);
            }
        }
        if self.crash_survival == CrashMode::All {
            self.report_durable_without_sync(node, hard_state, Some(snapshot), suffix);
        }
        self.absorb_record(node, hard_state, suffix);
        self.digest.absorb(last_index << 8 | u64::from(node.0), last_term << 32 ^ handle.0);
        let detail = Detail { term: last_term, a: last_index, b: state.applied, ..Detail::default() };
        self.record(node, RecordKind::WroteSnapshot, detail);
        if self.contents.is_enabled() {
            self.record_written_content(hard_state, suffix);
        }
    }

    pub(crate) fn restore(&mut self, node: NodeId, snapshot: Snapshot) {
        let at = self.at(node);
        let state = self.states.restore_snapshot(node, snapshot);
        // A node that loads its own snapshot at startup is not installing one.
        if !self.processes[node.slot()].starting {
            self.mark(Marker::SnapshotInstalled);
        }
        if self.checks_enabled {
            self.checks.restored(at, snapshot.last_index, state);
        }
        self.changed_aspects |= Aspects::NUMBERS;
        self.digest.absorb(snapshot.last_index << 8 | u64::from(node.0), state.hash);
        let (a, b) = (snapshot.last_index, state.applied);
        self.record(node, RecordKind::Restored, Detail { a, b, ..Detail::default() });
    }

    pub(crate) fn sync(&mut self, node: NodeId, token: Option<u64>) {
        // Staged metadata reaches the disk only as part of a record, so write an empty one.
        if self.processes[node.slot()].disk.has_staged_metadata() {
            self.write(node, None, None);
        }
        // That write may have failed, which discards the rest of the step, including this sync.
        if self.processes[node.slot()].disk_failed {
            return;
        }
        let process = &mut self.processes[node.slot()];
        if process.disk.condition == DiskCondition::Failing {
            return self.fail_disk_operation(node);
        }
        let key = process.disk_key;
        let finish_time = process.disk.sync(self.now, token, process.step, &self.sync_latency, key);
        // A sync without a token is synchronous: the node handles no events until it finishes.
        process.blocked = token.is_none();
        // The incarnation lets the completion be ignored if the node crashes in the meantime.
        let incarnation = process.incarnation;
        self.queue.push(finish_time, ScheduledEvent::Synced(node, incarnation).pack());
        if token.is_none() {
            self.record(node, RecordKind::Syncing, Detail::default());
        } else {
            self.checks.syncs_in_background(node);
        }
    }

    /// Notes that a write or a sync of `node` has failed. The remaining effects of the step do not happen.
    pub(crate) fn fail_disk_operation(&mut self, node: NodeId) {
        let process = &mut self.processes[node.slot()];
        process.disk_failed = true;
        process.disk.discard_staged_metadata();
    }

    /// Tells the checks that the record just written is durable without a sync, because no crash can lose it.
    #[cold]
    fn report_durable_without_sync(
        &mut self,
        node: NodeId,
        hard_state: Option<HardState>,
        snapshot: Option<Snapshot>,
        suffix: Option<(Index, &[Entry])>,
    ) {
        if !self.checks_enabled {
            return;
        }
        let (at, hard_state) = (self.at(node), hard_state.map(|state| (state.term, state.vote)));
        // Entries that come with a snapshot are reported together with it, below.
        self.checks.durable(at, hard_state, suffix.filter(|_| snapshot.is_none()));
        if let Some(Snapshot { last_index, last_term, .. }) = snapshot {
            let tail = self.processes[node.slot()].disk.written_log();
            self.checks.durable_snapshot(at, (last_index, last_term), suffix, &tail);
        }
    }

    /// Makes the oldest `records` written records of `node` durable.
    pub(crate) fn make_durable(&mut self, node: NodeId, records: usize) {
        let at = self.at(node);
        let disk = &mut self.processes[node.slot()].disk;
        for _ in 0..records {
            let record = disk.persist_next_record();
            // With `CrashMode::All`, the checker was already told at write time.
            if self.checks_enabled && self.crash_survival != CrashMode::All {
                let hard_state = record.hard_state.map(|state| (state.term, state.vote));
                let suffix = disk.replaced_by(&record);
                self.checks.durable(at, hard_state, suffix.filter(|_| !record.has_snapshot));
                if record.has_snapshot {
                    let Snapshot { last_index, last_term, .. } = disk.snapshot();
                    self.checks.durable_snapshot(at, (last_index, last_term), suffix, disk.log());
                }
            }
        }
    }
}

//! Disk writes, snapshots and syncs, and their outcomes.

use crate::contract_types::{HardState, Snapshot, StateName};
use crate::environment::Environment;
use crate::node::disk::DiskCondition;
use crate::node::disk::metadata::MetadataUpdate;
use crate::queue::event::ScheduledEvent;
use crate::record::contents::RecordContent;
use crate::record::trace::{RecordDetail, RecordKind};
use whitewater_check::facts::SimulatorFacts;
use whitewater_check::markers::Marker;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Entry, Index, NodeId, Term};
use whitewater_scenario::plan::CrashMode;
use whitewater_scenario::predicate::StateDependencies;

impl Environment {
    pub(crate) fn write(
        &mut self,
        node: NodeId,
        hard_state: Option<HardState>,
        suffix: Option<(Index, &[Entry])>,
    ) {
        let process = &mut self.processes[node.slot()];
        // Any disk fault makes writes fail, including a fault that still allows fsyncs.
        if process.disk.condition != DiskCondition::Healthy {
            return self.fail_disk_operation(node);
        }
        process.disk.write(hard_state, suffix);
        if self.crash_mode == CrashMode::All {
            self.report_write_as_durable(node, hard_state, None, suffix);
        }
        let (term, first_index, entry_count) = self.add_write_to_digest(node, hard_state, suffix);
        self.trace_node_event(
            node,
            RecordKind::Wrote,
            RecordDetail { term, a: first_index, b: entry_count, ..RecordDetail::default() },
        );
        if self.trace_contents.is_enabled() {
            self.trace_written_data(hard_state, suffix);
        }
    }

    /// Attaches the written hard state and entries to the latest trace record.
    #[cold]
    pub(crate) fn trace_written_data(
        &mut self,
        hard_state: Option<HardState>,
        suffix: Option<(Index, &[Entry])>,
    ) {
        let record_index = self.trace.records().len().saturating_sub(1);
        let suffix = suffix.map(|(first_index, entries)| (first_index, entries.to_vec()));
        self.trace_contents.add(RecordContent {
            record: record_index,
            hard_state,
            suffix,
            ..RecordContent::default()
        });
    }

    /// Buffers metadata changes, so that they reach the disk with the next write of `node`.
    pub(crate) fn stage_metadata(&mut self, node: NodeId, update: MetadataUpdate) {
        self.add_bytes_to_digest(node, update.blob.as_deref().unwrap_or_default());
        for (name, value) in &update.named_values {
            self.add_bytes_to_digest(node, name.as_bytes());
            // The flag distinguishes a deleted value from an empty one.
            self.digest.add_words(name.len() as u64, u64::from(value.is_some()));
            self.add_bytes_to_digest(node, value.as_deref().unwrap_or_default());
        }
        for (index, entry) in update.retained_entries.iter().flatten() {
            self.digest.add_words(*index, entry.term);
            self.digest.add_words(u64::from(node.0), entry.command.map_or(0, Command::word));
        }
        if self.node_log.is_some() {
            // The descriptions of the named values come first.
            let mut named_values = update.named_values.iter();
            for description in update.describe() {
                self.record_node_log_line(node, &format!("disk: next record {description}"));
                if let Some(((name, value), log)) = named_values.next().zip(self.node_log.as_mut()) {
                    log.mark_staged_value(name, value.is_some());
                }
            }
        }
        self.processes[node.slot()].disk.stage_metadata(update);
    }

    /// Adds a node log line for each metadata item that a starting node recovers from its disk.
    pub(crate) fn log_recovered_metadata(&mut self, node: NodeId) {
        if self.node_log.is_some() {
            for description in self.processes[node.slot()].disk.metadata().describe() {
                self.record_node_log_line(node, &format!("disk: recovered {description}"));
            }
        }
    }

    fn add_bytes_to_digest(&mut self, node: NodeId, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            let word = chunk.iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
            self.digest.add_words(u64::from(node.0) << 8 | chunk.len() as u64, word);
        }
    }

    /// Adds a disk write to the run's digest. Returns the written term, the first log index that the
    /// write replaces, and the number of entries written.
    #[inline]
    fn add_write_to_digest(
        &mut self,
        node: NodeId,
        hard_state: Option<HardState>,
        suffix: Option<(Index, &[Entry])>,
    ) -> (Term, Index, u64) {
        let (first_index, entry_count) =
            suffix.map_or((0, 0), |(first_index, entries)| (first_index, entries.len() as u64));
        let term = hard_state.map_or(0, |hard_state| hard_state.term);
        let vote = hard_state.and_then(|hard_state| hard_state.vote).map_or(0, |vote| u64::from(vote.0) + 1);
        self.digest.add_words(first_index << 16 | vote << 8 | u64::from(node.0), term << 24 | entry_count);
        if suffix.is_some() {
            self.checks.on_log_write(self.current_step_of(node));
        }
        if self.checks.may_be_handling_pre_vote(node) && hard_state.is_some() {
            self.check_pre_vote_write(node);
        }
        if self.capacity.is_limited {
            self.capacity.hosts[node.slot()].unsynced_bytes += entry_count * self.capacity.entry_bytes();
        }
        (term, first_index, entry_count)
    }

    /// Checks the entries that a restart of the node would load, at the end of a run.
    pub(crate) fn check_final_disk(&mut self, node: NodeId) {
        let process = &self.processes[node.slot()];
        // What a crash or damage has left behind is for the node to repair when it starts.
        if self.checks_enabled && process.is_up && !process.is_starting && !process.disk.is_corrupted {
            let at = self.current_step_of(node);
            self.checks.on_final_disk(at, process.disk.snapshot().last_index, process.disk.log());
        }
    }

    pub(crate) fn capture_state(&mut self, node: NodeId, handle: StateName, blocks: bool) {
        self.state_machines.capture(node, handle);
        self.count_coverage_marker(Marker::SnapshotTaken);
        if blocks && self.capacity.is_limited {
            self.charge_snapshot(node);
        }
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
        let (at, state) = (self.current_step_of(node), self.state_machines.snapshot_state(snapshot));
        if self.checks_enabled {
            self.checks.on_snapshot_write(at, last_index, state);
            if let Some(members) = Membership::from_bytes(self.state_machines.snapshot_metadata(handle)) {
                self.checks.on_snapshot_config(at, last_index, members);
            }
        }
        if self.crash_mode == CrashMode::All {
            self.report_write_as_durable(node, hard_state, Some(snapshot), suffix);
        }
        self.add_write_to_digest(node, hard_state, suffix);
        self.digest.add_words(last_index << 8 | u64::from(node.0), last_term << 32 ^ handle.0);
        let detail =
            RecordDetail { term: last_term, a: last_index, b: state.applied, ..RecordDetail::default() };
        self.trace_node_event(node, RecordKind::WroteSnapshot, detail);
        if self.trace_contents.is_enabled() {
            self.trace_written_data(hard_state, suffix);
        }
    }

    pub(crate) fn restore_snapshot(&mut self, node: NodeId, snapshot: Snapshot) {
        let at = self.current_step_of(node);
        let state = self.state_machines.restore_snapshot(node, snapshot);
        // Loading a node's own snapshot at startup does not count as a snapshot installation.
        if !self.processes[node.slot()].is_starting {
            self.count_coverage_marker(Marker::SnapshotInstalled);
            self.clients.request_tracker.installed_since_burst |= node.bit();
        }
        if self.checks_enabled {
            self.checks.on_snapshot_restore(at, snapshot.last_index, state);
        }
        self.changed_condition_inputs |= StateDependencies::TERMS_AND_LOGS;
        self.digest.add_words(snapshot.last_index << 8 | u64::from(node.0), state.hash);
        let (last_index, applied_index) = (snapshot.last_index, state.applied);
        self.trace_node_event(
            node,
            RecordKind::Restored,
            RecordDetail { a: last_index, b: applied_index, ..RecordDetail::default() },
        );
        if self.capacity.is_limited {
            self.charge_restore(node, last_index);
        }
    }

    pub(crate) fn sync(&mut self, node: NodeId, sync_token: Option<u64>) {
        // Staged metadata reaches the disk only as part of a disk record, so write an empty record.
        if self.processes[node.slot()].disk.has_staged_metadata() {
            self.write(node, None, None);
        }
        // If the write above failed, the remaining effects of the step are discarded, including this fsync.
        if self.processes[node.slot()].disk_failed_in_step {
            return;
        }
        if self.is_memory_the_disk {
            self.make_all_durable(node);
            // A step that blocked would execute its later writes after its memory was copied.
            if sync_token.is_none() {
                return;
            }
        }
        let process = &mut self.processes[node.slot()];
        if process.disk.condition == DiskCondition::Failing {
            return self.fail_disk_operation(node);
        }
        let rng_key = process.disk_rng_key;
        let latency = |start, bits| self.slowdowns.sync_latency(node.bit(), start, &self.sync_latency, bits);
        let finish_time = process.disk.sync(self.now, sync_token, process.current_step, latency, rng_key);
        // Only asynchronous fsyncs have a token. Otherwise the node handles no events until the fsync ends.
        process.is_blocked_on_sync = sync_token.is_none();
        // The event carries the incarnation (restart count), so that the completion is ignored if the node
        // crashes before the fsync finishes.
        let incarnation = process.incarnation;
        if self.capacity.is_limited {
            self.write_then_sync(node, finish_time - self.now);
        } else {
            self.queue.push(finish_time, ScheduledEvent::SyncCompleted(node, incarnation).pack());
        }
        if sync_token.is_none() {
            self.trace_node_event(node, RecordKind::Syncing, RecordDetail::default());
        } else {
            self.checks.on_background_sync(node);
        }
    }

    /// Marks a write or fsync of `node` as failed. The remaining effects of the step are discarded.
    pub(crate) fn fail_disk_operation(&mut self, node: NodeId) {
        let process = &mut self.processes[node.slot()];
        process.disk_failed_in_step = true;
        process.disk.discard_staged_metadata();
    }

    /// Tells the checker that a write is durable immediately. Used with `CrashMode::All`, in which a
    /// crash keeps even unsynced writes.
    #[cold]
    fn report_write_as_durable(
        &mut self,
        node: NodeId,
        hard_state: Option<HardState>,
        snapshot: Option<Snapshot>,
        suffix: Option<(Index, &[Entry])>,
    ) {
        if !self.checks_enabled {
            return;
        }
        let (at, hard_state) =
            (self.current_step_of(node), hard_state.map(|hard_state| (hard_state.term, hard_state.vote)));
        // Entries written together with a snapshot are reported by `on_durable_snapshot` below.
        self.checks.on_durable(at, hard_state, suffix.filter(|_| snapshot.is_none()));
        if let Some(Snapshot { last_index, last_term, .. }) = snapshot {
            let written_log = self.processes[node.slot()].disk.log_including_unsynced();
            self.checks.on_durable_snapshot(at, (last_index, last_term), suffix, &written_log);
        }
    }

    /// Makes the oldest `record_count` unsynced disk records of `node` durable, and tells the checker.
    pub(crate) fn make_durable(&mut self, node: NodeId, record_count: usize) {
        let at = self.current_step_of(node);
        let disk = &mut self.processes[node.slot()].disk;
        for _ in 0..record_count {
            let record = disk.persist_next_record();
            // With `CrashMode::All`, the checker was already told at write time.
            if self.checks_enabled && self.crash_mode != CrashMode::All {
                let hard_state = record.hard_state.map(|hard_state| (hard_state.term, hard_state.vote));
                let suffix = disk.log_suffix_written_by(&record);
                self.checks.on_durable(at, hard_state, suffix.filter(|_| !record.has_snapshot));
                if record.has_snapshot {
                    let Snapshot { last_index, last_term, .. } = disk.snapshot();
                    self.checks.on_durable_snapshot(at, (last_index, last_term), suffix, disk.log());
                }
            }
        }
        if self.lost_state.is_tracking() {
            self.compare_disk_with_backup(node);
        }
    }
}

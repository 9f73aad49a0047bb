//! A node's disk: which records are durable, which are waiting for an fsync, and which faults can
//! occur.
//!
//! A record (hard state, snapshot, replaced log suffix, or several of these) is atomic, unless the
//! scenario enables [`partial`] writes. Records become durable in write order. A sync makes all
//! earlier records durable after a random latency, and the syncs of one disk run sequentially. A
//! cluster of correct nodes survives every fault in this list except a wipe:
//!
//! - **Power loss** keeps a random prefix of the unsynced records and loses the rest. No other node
//!   knows of the lost records, because a correct node sends nothing that depends on a record until
//!   the record is synced.
//! - **A torn write** leaves part of the first lost record on disk. The record's checksum fails, so
//!   the next start truncates the record, which counts as lost. The node is still shown the record
//!   ([`TornWrite`]), because an incorrect implementation could read and trust it.
//! - **A stall** delays all syncs until the stall ends. A process blocks on a synchronous sync, and
//!   keeps running during an asynchronous one.
//! - **A failing disk** returns errors for writes and syncs, and unsynced records may or may not
//!   survive. **A full disk** returns errors for writes. Either way the node can no longer
//!   guarantee durability and stops. The other nodes form a majority, or nothing is acknowledged.
//! - **Corruption** of synced records is detected by checksum at the next start, and the node then
//!   refuses to start: forgetting a vote or an acknowledged entry is worse than being down. The
//!   node stays down permanently, so the nemesis never corrupts a majority.
//! - **A wipe** leaves an empty disk that looks new. Raft does not tolerate a wipe: the node may
//!   vote twice in a term, and an entry may remain on less than a majority. Neither does it
//!   tolerate a restored backup. Both need `beyond_raft`, or a system that detects the loss.

pub(crate) mod image;
pub(crate) mod metadata;
mod partial;
mod unsynced_log;

use crate::contract_types::{HardState, Snapshot, TornRecord, raise_contract_violation};
use crate::node::disk::metadata::{Metadata, MetadataUpdate};
use crate::queue::fifo::Fifo;
use std::hash::{Hash, Hasher};
use whitewater_check::types::{Entry, Index, Nanos, Term};
use whitewater_scenario::draws::{Key, uniform_between};

/// One disk write. The write's entries, snapshot and metadata are stored in separate queues
/// of `Disk`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DiskRecord {
    /// The hard state, if it is part of the record.
    pub hard_state: Option<HardState>,
    /// Whether the record includes a snapshot, which is queued in `Disk::unsynced_snapshots`.
    pub has_snapshot: bool,
    /// Whether the record includes a metadata update, which is queued in `Disk::unsynced_metadata`.
    pub has_metadata: bool,
    /// The first log index that the record overwrites, and the number of entries written. The entries
    /// are queued in `Disk::unsynced_entries`.
    pub suffix: Option<(Index, usize)>,
}

/// An fsync in progress: the number of records that it makes durable, the caller's token if it is
/// asynchronous, and the step that requested it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PendingSync {
    record_count: usize,
    sync_token: Option<u64>,
    requested_in_step: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CompletedSync {
    /// The caller's token for an asynchronous fsync; `None` for a blocking fsync.
    pub sync_token: Option<u64>,
    /// How many records became durable.
    pub record_count: usize,
    /// The step that asked for the sync.
    pub requested_in_step: u32,
}

/// The readable part of a disk record that was only partly written before a crash. A correct node
/// must discard the record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TornWrite {
    /// The hard state, if it was part of the record.
    pub hard_state: Option<HardState>,
    /// The first log index that the record was to overwrite, and the readable entries. All readable
    /// entries are complete except the last, of which only the term survives. `None` if the record has
    /// a snapshot, because then only the hard state is readable.
    pub suffix: Option<(Index, Vec<Entry>)>,
    /// How many entries the record had.
    pub entry_count: usize,
}

impl TornWrite {
    /// The view of the torn record that is passed to the node.
    pub(crate) fn as_torn_record(&self) -> TornRecord<'_> {
        let suffix = self.suffix.as_ref().map(|(first_index, entries)| (*first_index, entries.as_slice()));
        TornRecord { hard_state: self.hard_state, suffix }
    }
}

/// Whether a disk accepts writes and syncs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum DiskCondition {
    #[default]
    Healthy,
    /// The disk is full, so writes fail.
    Full,
    /// Writes and syncs fail.
    Failing,
}

/// The disk of one node.
#[derive(Debug, Default)]
pub(crate) struct Disk {
    hard_state: HardState,
    snapshot: Snapshot,
    /// The durable entries after the snapshot.
    log: Vec<Entry>,
    /// How many entries at the start of `log` have not changed since the run's observer last saw them.
    unchanged_log_len: usize,
    /// Records written but not yet durable, oldest first. The records' entries are in
    /// `unsynced_entries`.
    unsynced_records: Fifo<DiskRecord>,
    unsynced_entries: Fifo<Entry>,
    unsynced_snapshots: Fifo<Snapshot>,
    /// The system's metadata in three stages: durable, written but unsynced, and staged for the next
    /// record.
    metadata: Box<Metadata>,
    unsynced_metadata: Fifo<MetadataUpdate>,
    staged_metadata: Option<Box<MetadataUpdate>>,
    pending_syncs: Fifo<PendingSync>,
    /// The number of `unsynced_records` that the fsyncs in progress will make durable.
    records_in_pending_syncs: usize,
    /// The snapshot's last index and the log's last index, as they will be once all written records are
    /// durable.
    written_snapshot_index: Index,
    written_last_index: Index,
    last_sync_ends_at: Nanos,
    random_draw_count: u64,
    pub condition: DiskCondition,
    /// Whether the disk is stalled, so that no sync finishes.
    pub is_stalled: bool,
    /// How many fsyncs would have finished by now if the disk were not stalled.
    pub stalled_sync_count: u32,
    /// Whether a corruption fault has damaged the disk's durable data.
    pub is_corrupted: bool,
    /// Whether the disk was ever damaged or wiped.
    pub ever_lost_data: bool,
    /// Whether the disk has replaced the one that the node had at the start of the run.
    pub is_replacement: bool,
    /// The record that the last crash left partly written. Cleared when the node next starts.
    torn_write: Option<TornWrite>,
}

/// Hashes the disk's contents, durable or not.
impl Hash for Disk {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let snapshot_fields = |snapshot: &Snapshot| (snapshot.last_index, snapshot.last_term, snapshot.state);
        (self.hard_state, snapshot_fields(&self.snapshot), &self.log, &self.metadata, &self.staged_metadata)
            .hash(hasher);
        for record in self.unsynced_records.iter() {
            (record.hard_state, record.has_snapshot, record.has_metadata, record.suffix).hash(hasher);
        }
        self.unsynced_entries.iter().for_each(|entry| entry.hash(hasher));
        self.unsynced_snapshots.iter().for_each(|snapshot| snapshot_fields(snapshot).hash(hasher));
        self.unsynced_metadata.iter().for_each(|update| update.hash(hasher));
    }
}

impl Disk {
    /// Resets the disk for another run, keeping its allocations.
    pub(crate) fn reset(&mut self) {
        self.clear();
        self.random_draw_count = 0;
        self.condition = DiskCondition::Healthy;
        (self.is_stalled, self.is_corrupted, self.ever_lost_data) = (false, false, false);
        self.is_replacement = false;
    }

    /// Erases all data, so that the disk looks new.
    pub(crate) fn wipe(&mut self) {
        self.clear();
        (self.ever_lost_data, self.is_replacement) = (true, true);
    }

    fn clear(&mut self) {
        (self.hard_state, self.snapshot) = (HardState::default(), Snapshot::default());
        self.truncate_log(0);
        *self.metadata = Metadata::default();
        self.discard_unsynced();
        self.torn_write = None;
    }

    /// Called when the process starts. Gives each incarnation (each start of the process) its own range
    /// of random draws.
    pub(crate) fn begin_incarnation(&mut self, incarnation: u32) {
        self.random_draw_count = u64::from(incarnation) << 32;
    }

    /// Removes and returns the record that the last crash left partly written, so that only the first
    /// start after the crash sees the record.
    pub(crate) fn take_torn_write(&mut self) -> Option<TornWrite> {
        self.torn_write.take()
    }

    /// Initializes an empty disk with a current term and one no-op entry for each term in `entry_terms`.
    /// Returns the entries.
    pub(crate) fn set_initial_state(&mut self, term: Term, entry_terms: &[Term]) -> &[Entry] {
        self.hard_state = HardState { term, vote: None };
        self.log.extend(entry_terms.iter().map(|&term| Entry { term, command: None }));
        self.written_last_index = self.last_index();
        &self.log
    }

    /// The durable hard state.
    pub(crate) fn hard_state(&self) -> HardState {
        self.hard_state
    }

    /// Returns the most recently written hard state if it differs from the previous hard state. The
    /// last record written must contain a hard state.
    pub(crate) fn hard_state_if_changed(&self) -> Option<HardState> {
        let written_hard_states = self.unsynced_records.iter().filter_map(|record| record.hard_state);
        let (previous, last) =
            written_hard_states.fold((self.hard_state, self.hard_state), |(_, last), next| (last, next));
        (previous != last).then_some(last)
    }

    /// The durable snapshot; the default if there is none.
    pub(crate) fn snapshot(&self) -> Snapshot {
        self.snapshot
    }

    /// The durable log after the snapshot.
    pub(crate) fn log(&self) -> &[Entry] {
        &self.log
    }

    /// How many entries at the start of the durable log have not changed since `mark_log_observed`.
    pub(crate) fn unchanged_log_len(&self) -> usize {
        // A process that panics while it starts never returns the log.
        self.unchanged_log_len.min(self.log.len())
    }

    pub(crate) fn mark_log_observed(&mut self) {
        self.unchanged_log_len = self.log.len();
    }

    #[cold]
    fn truncate_log(&mut self, len: usize) {
        self.log.truncate(len);
        self.unchanged_log_len = self.unchanged_log_len.min(len);
    }

    /// Lends the durable log after the snapshot to a starting process. Nothing may become durable until
    /// `return_log` is called.
    pub(crate) fn take_log(&mut self) -> Vec<Entry> {
        std::mem::take(&mut self.log)
    }

    /// Restores the log that `take_log` removed.
    pub(crate) fn return_log(&mut self, log: Vec<Entry>) {
        self.log = log;
    }

    /// The last index of the durable log.
    pub(crate) fn last_index(&self) -> Index {
        self.snapshot.last_index + self.log.len() as Index
    }

    /// How many records a crash could lose.
    pub(crate) fn unsynced_record_count(&self) -> usize {
        self.unsynced_records.len()
    }

    /// The durable metadata.
    pub(crate) fn metadata(&self) -> &Metadata {
        &self.metadata
    }

    /// Buffers metadata changes, to be written as part of the next disk record.
    pub(crate) fn stage_metadata(&mut self, update: MetadataUpdate) {
        self.staged_metadata.get_or_insert_default().merge(update);
    }

    /// Discards the staged metadata changes. Called when a disk write or fsync fails.
    pub(crate) fn discard_staged_metadata(&mut self) {
        self.staged_metadata = None;
    }

    pub(crate) fn has_staged_metadata(&self) -> bool {
        self.staged_metadata.is_some()
    }

    /// Moves the staged metadata changes to the unsynced queue. Always returns true.
    #[cold]
    fn write_staged_metadata(&mut self) -> bool {
        self.staged_metadata.take().into_iter().for_each(|update| self.unsynced_metadata.push(*update));
        true
    }

    /// Writes one record.
    ///
    /// # Panics
    ///
    /// If the suffix would leave a gap in the log, which is a bug in the system under test.
    pub(crate) fn write(&mut self, hard_state: Option<HardState>, suffix: Option<(Index, &[Entry])>) {
        let suffix = suffix.map(|(first_index, entries)| {
            self.unsynced_entries.extend(entries);
            self.validate_and_track_write(first_index, entries.len())
        });
        let has_metadata = self.staged_metadata.is_some() && self.write_staged_metadata();
        self.unsynced_records.push(DiskRecord { hard_state, has_snapshot: false, has_metadata, suffix });
    }

    /// Writes one record with a snapshot.
    ///
    /// # Panics
    ///
    /// As [`Disk::write`] does.
    pub(crate) fn write_snapshot(
        &mut self,
        hard_state: Option<HardState>,
        snapshot: Snapshot,
        suffix: Option<(Index, &[Entry])>,
    ) {
        let snapshot_index = snapshot.last_index;
        // A snapshot outside the written log replaces the whole log (§7).
        if !(self.written_snapshot_index..=self.written_last_index).contains(&snapshot_index) {
            self.written_last_index = snapshot_index;
        }
        self.written_snapshot_index = snapshot_index;
        self.unsynced_snapshots.push(snapshot);
        let suffix = suffix.map(|(first_index, entries)| {
            entries.iter().for_each(|entry| self.unsynced_entries.push(*entry));
            self.validate_and_track_write(first_index, entries.len())
        });
        let has_metadata = self.staged_metadata.is_some() && self.write_staged_metadata();
        self.unsynced_records.push(DiskRecord { hard_state, has_snapshot: true, has_metadata, suffix });
    }

    /// Validates a write of `entry_count` entries at index `first_index`, and updates the written last index.
    #[inline(always)]
    fn validate_and_track_write(&mut self, first_index: Index, entry_count: usize) -> (Index, usize) {
        let (min_index, max_index) = (self.written_snapshot_index + 1, self.written_last_index + 1);
        // Validate against the log including unsynced entries, because a write may extend entries that are
        // not durable yet.
        if !(min_index..=max_index).contains(&first_index) {
            fail_invalid_log_write(first_index, min_index, max_index);
        }
        self.written_last_index = first_index - 1 + entry_count as Index;
        (first_index, entry_count)
    }

    /// Starts an fsync of everything written so far. Returns the time at which the fsync finishes. `latency`
    /// gives its duration, from its start and random bits.
    pub(crate) fn sync(
        &mut self,
        now: Nanos,
        sync_token: Option<u64>,
        requested_in_step: u32,
        latency: impl FnOnce(Nanos, u32) -> Nanos,
        rng_key: Key,
    ) -> Nanos {
        // Do not count records that an earlier pending fsync covers, because that fsync finishes first.
        let record_count = self.unsynced_records.len() - self.records_in_pending_syncs;
        self.records_in_pending_syncs += record_count;
        self.pending_syncs.push(PendingSync { record_count, sync_token, requested_in_step });
        self.random_draw_count += 1;
        let random_bits = (rng_key.draw(self.random_draw_count) >> 32) as u32;
        // A disk runs fsyncs sequentially, so the new fsync starts when the previous fsync ends.
        let start = self.last_sync_ends_at.max(now);
        self.last_sync_ends_at = start.saturating_add(latency(start, random_bits));
        self.last_sync_ends_at
    }

    /// Returns true if an fsync is pending, or writes fail.
    pub(crate) fn is_busy_or_faulty(&self) -> bool {
        !self.pending_syncs.is_empty() || self.condition != DiskCondition::Healthy
    }

    /// The time until all pending fsyncs have finished.
    pub(crate) fn remaining_sync_time(&self, now: Nanos) -> Nanos {
        self.last_sync_ends_at.saturating_sub(now)
    }

    /// Finishes the oldest pending fsync. The caller must then call `persist_next_record` once for each
    /// record that the fsync covers.
    pub(crate) fn finish_sync(&mut self) -> Option<CompletedSync> {
        let PendingSync { record_count, sync_token, requested_in_step } = self.pending_syncs.pop()?;
        self.records_in_pending_syncs -= record_count;
        Some(CompletedSync { sync_token, record_count, requested_in_step })
    }

    /// Makes the oldest written record durable and returns it.
    pub(crate) fn persist_next_record(&mut self) -> DiskRecord {
        let record = self.unsynced_records.pop().unwrap_or_default();
        if let Some(hard_state) = record.hard_state {
            self.hard_state = hard_state;
        }
        // Persist the snapshot before the entries, because positions in `log` are relative to the
        // snapshot's last index.
        if record.has_snapshot {
            self.persist_next_snapshot();
        }
        if record.has_metadata {
            self.metadata.apply(self.unsynced_metadata.pop().unwrap_or_default());
        }
        if let Some((first_index, entry_count)) = record.suffix {
            let kept_count = (first_index - self.snapshot.last_index) as usize - 1;
            if kept_count < self.log.len() {
                self.truncate_log(kept_count);
            }
            for _ in 0..entry_count {
                self.log.extend(self.unsynced_entries.pop());
            }
        }
        record
    }

    /// Returns the first index and the entries of the log suffix that `record` wrote. `record` must be
    /// the record that most recently became durable.
    pub(crate) fn log_suffix_written_by(&self, record: &DiskRecord) -> Option<(Index, &[Entry])> {
        record.suffix.map(|(first_index, _)| {
            (first_index, &self.log[(first_index - self.snapshot.last_index) as usize - 1..])
        })
    }

    /// Makes the oldest unsynced snapshot durable and compacts the log up to its last index.
    #[inline(never)]
    fn persist_next_snapshot(&mut self) {
        let snapshot = self.unsynced_snapshots.pop().unwrap_or_default();
        match snapshot.last_index.checked_sub(self.snapshot.last_index) {
            Some(compacted_count) if compacted_count <= self.log.len() as Index => {
                self.log.drain(..compacted_count as usize);
            }
            // A snapshot outside the durable log replaces the whole log (§7).
            _ => self.log.clear(),
        }
        (self.snapshot, self.unchanged_log_len) = (snapshot, 0);
    }

    /// Randomly chooses how many of the oldest unsynced records survive a power loss. The caller
    /// persists those records with `persist_next_record`, then drops the others with
    /// `discard_unsynced`.
    pub(crate) fn draw_surviving_record_count(&mut self, rng_key: Key) -> usize {
        self.random_draw_count += 1;
        uniform_between(rng_key.draw(self.random_draw_count), 0, self.unsynced_records.len() as u64) as usize
    }

    /// Simulates a power loss in which any subset of the unsynced records may survive. A record that
    /// would leave a gap in the log is lost too. Returns the number of surviving records; the caller
    /// must call `persist_next_record` that many times.
    #[cold]
    pub(crate) fn drop_random_unsynced(&mut self, rng_key: Key) -> usize {
        self.drop_random_unsynced_after(rng_key, 0)
    }

    /// The number of oldest records that `drop_random_unsynced` would keep before it first drops one.
    #[cold]
    pub(crate) fn count_survivors_in_order(&self, rng_key: Key) -> usize {
        let crash_rng_key = rng_key.subkey(self.random_draw_count + 1);
        (0..self.unsynced_records.len()).take_while(|&i| !is_record_dropped(crash_rng_key, i)).count()
    }

    /// Like `drop_random_unsynced`, with the same draws, after this crash has already persisted
    /// `persisted_count` records.
    #[cold]
    pub(crate) fn drop_random_unsynced_after(&mut self, rng_key: Key, persisted_count: usize) -> usize {
        self.random_draw_count += 1;
        let crash_rng_key = rng_key.subkey(self.random_draw_count);
        let (mut snapshot_index, mut log_last_index) = (self.snapshot.last_index, self.last_index());
        // Rotate each queue once: pop every item, and push the survivors back.
        for i in 0..self.unsynced_records.len() {
            let record = self.unsynced_records.pop().unwrap_or_default();
            let entry_count = record.suffix.map_or(0, |(_, entry_count)| entry_count);
            let entries: Vec<Entry> = (0..entry_count).filter_map(|_| self.unsynced_entries.pop()).collect();
            let snapshot = record.has_snapshot.then(|| self.unsynced_snapshots.pop()).flatten();
            let update = record.has_metadata.then(|| self.unsynced_metadata.pop()).flatten();
            let (mut new_snapshot_index, mut new_last_index) = (snapshot_index, log_last_index);
            if let Some(Snapshot { last_index, .. }) = snapshot {
                new_last_index = if (snapshot_index..=log_last_index).contains(&last_index) {
                    log_last_index
                } else {
                    last_index
                };
                new_snapshot_index = last_index;
            }
            let is_contiguous = record.suffix.is_none_or(|(first_index, _)| {
                (new_snapshot_index + 1..=new_last_index + 1).contains(&first_index)
            });
            // A record whose entries follow those of a lost record is lost too, because the log cannot have
            // gaps.
            if is_record_dropped(crash_rng_key, persisted_count + i) || !is_contiguous {
                continue;
            }
            (snapshot_index, log_last_index) = (
                new_snapshot_index,
                record.suffix.map_or(new_last_index, |(first_index, entry_count)| {
                    first_index - 1 + entry_count as Index
                }),
            );
            self.unsynced_records.push(record);
            self.unsynced_entries.extend(&entries);
            snapshot.into_iter().for_each(|snapshot| self.unsynced_snapshots.push(snapshot));
            update.into_iter().for_each(|update| self.unsynced_metadata.push(update));
        }
        self.unsynced_records.len()
    }

    /// Randomly decides whether the first lost record was partly written (torn). Call this after the
    /// surviving records have been made durable.
    pub(crate) fn draw_torn_write(&mut self, rng_key: Key) -> Option<&TornWrite> {
        self.random_draw_count += 1;
        let crash_rng_key = rng_key.subkey(self.random_draw_count);
        let record = *self.unsynced_records.first()?;
        // Half of all crashes leave the record partly written. In the other half, no part of the record
        // reached the disk.
        self.torn_write = (crash_rng_key.draw(0) & 1 == 1).then(|| {
            let entry_count = record.suffix.map_or(0, |(_, entry_count)| entry_count);
            // At least one entry is incomplete, or the record would not be torn.
            let complete_entry_count =
                uniform_between(crash_rng_key.draw(1), 0, (entry_count as u64).saturating_sub(1)) as usize;
            let readable_entries = self
                .unsynced_entries
                .iter()
                .copied()
                .take(entry_count)
                .enumerate()
                .take(complete_entry_count + 1);
            let truncate_if_partial = |(i, entry): (usize, Entry)| match i < complete_entry_count {
                true => entry,
                false => Entry { command: None, ..entry },
            };
            let collect_readable = || readable_entries.map(truncate_if_partial).collect();
            let suffix = record
                .suffix
                .filter(|_| !record.has_snapshot)
                .map(|(first_index, _)| (first_index, collect_readable()));
            TornWrite { hard_state: record.hard_state, suffix, entry_count }
        });
        self.torn_write.as_ref()
    }

    /// Discards all unsynced records and all syncs in progress.
    pub(crate) fn discard_unsynced(&mut self) {
        self.unsynced_records.clear();
        self.unsynced_entries.clear();
        self.unsynced_snapshots.clear();
        self.unsynced_metadata.clear();
        self.staged_metadata = None;
        self.pending_syncs.clear();
        self.records_in_pending_syncs = 0;
        (self.last_sync_ends_at, self.stalled_sync_count) = (0, 0);
        // After a restart, writes must continue from the durable log, not from the discarded writes.
        (self.written_snapshot_index, self.written_last_index) =
            (self.snapshot.last_index, self.last_index());
    }
}

/// Returns true if a crash that reorders writes drops the unsynced record at this position.
fn is_record_dropped(crash_rng_key: Key, position: usize) -> bool {
    crash_rng_key.draw(position as u64) & 1 == 1
}

/// Fails the step because a log write starts at index `first_index`, which is outside the valid
/// range `min_index..=max_index`.
#[cold]
fn fail_invalid_log_write(first_index: Index, min_index: Index, max_index: Index) -> ! {
    let problem = match first_index {
        0 => "is invalid",
        _ if first_index < min_index => "overlaps the snapshot",
        _ => "leaves a gap",
    };
    raise_contract_violation(format_args!(
        "a log write at index {first_index} {problem}; it must start at an index from {min_index} to {max_index}"
    ))
}

#[cfg(test)]
mod tests;

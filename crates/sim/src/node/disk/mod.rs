//! A node's disk: which records are durable, which still wait for a sync, and which faults can happen.
//!
//! A record (hard state, snapshot, replaced log suffix, or several of these) is atomic. Records
//! become durable in write order. A sync makes all earlier records durable after a random latency,
//! and the syncs of one disk run sequentially. A cluster of correct nodes survives every fault in
//! this list except a wipe:
//!
//! - **Power loss** keeps a random prefix of the unsynced records and loses the rest. No other node
//!   knows of the lost records, because a correct node sends nothing that depends on a record
//!   before its sync has finished.
//! - **A torn write**: the first lost record may be partly on disk. Its checksum fails, so the next
//!   start truncates it and it counts as lost. The node still gets to see it ([`TornWrite`]), because an
//!   incorrect implementation could read and trust it.
//! - **A stall** delays syncs until it ends. The process blocks, or continues without them.
//! - **A failing disk** returns errors for writes and syncs, and unsynced records may or may not
//!   survive. **A full disk** returns errors for writes. Either way the node can no longer
//!   guarantee durability and stops. The other nodes form a majority, or nothing is acknowledged.
//! - **Corruption** of synced records is detected by checksum at the next start, and the node then
//!   refuses to start: forgetting a vote or an acknowledged entry is worse than being down. The
//!   node stays down permanently, so the nemesis never corrupts a majority.
//! - **A wipe** leaves an empty disk that looks new. Raft does not tolerate that: the node may vote
//!   twice in a term, and an entry may remain on less than a majority. Only a scenario that sets
//!   `beyond_raft` can wipe a disk.

pub(crate) mod metadata;
mod written;

use crate::contract_types::{HardState, Snapshot, TornRecord, contract_violation};
use crate::node::disk::metadata::{Metadata, MetadataUpdate};
use crate::queue::fifo::Fifo;
use std::hash::{Hash, Hasher};
use whitewater_check::types::{Entry, Index, Nanos, Term};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::{Key, between};

/// One written record. Its entries and its snapshot are stored separately.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DiskRecord {
    /// The hard state, if it is part of the record.
    pub hard_state: Option<HardState>,
    /// Whether the record contains the next of the written snapshots.
    pub has_snapshot: bool,
    /// Whether the record contains the next of the written metadata updates.
    pub has_metadata: bool,
    /// The index from which the record replaces the log, and how many of the written entries it takes.
    pub suffix: Option<(Index, usize)>,
}

/// A sync in progress: how many records it covers, its token, and the step that requested it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PendingSync {
    records: usize,
    token: Option<u64>,
    step: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CompletedSync {
    /// The token of an asynchronous sync; `None` when the process waits for it.
    pub token: Option<u64>,
    /// How many records became durable.
    pub records: usize,
    /// The step that asked for the sync.
    pub step: u32,
}

/// The readable part of a record torn by a crash. A correct node must discard it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TornWrite {
    /// The hard state, if it was part of the record.
    pub hard_state: Option<HardState>,
    /// The index from which the record was to replace the log, and the entries that can be read: some complete ones,
    /// and of the next one only the term. `None` if the record has a snapshot, because then only the hard state can be
    /// read.
    pub suffix: Option<(Index, Vec<Entry>)>,
    /// How many entries the record had.
    pub entry_count: usize,
}

impl TornWrite {
    /// The view of the torn record that is passed to the node.
    pub(crate) fn record(&self) -> TornRecord<'_> {
        let suffix = self.suffix.as_ref().map(|(from, entries)| (*from, entries.as_slice()));
        TornRecord { hard_state: self.hard_state, suffix }
    }
}

/// Whether a disk accepts writes and syncs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum DiskCondition {
    #[default]
    Healthy,
    /// It is full: writes fail.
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
    /// Records written but not yet durable, oldest first. Their entries are in `unsynced_entries`.
    unsynced_records: Fifo<DiskRecord>,
    unsynced_entries: Fifo<Entry>,
    unsynced_snapshots: Fifo<Snapshot>,
    /// The system's metadata in three stages: durable, written but unsynced, and staged for the next
    /// record.
    metadata: Box<Metadata>,
    unsynced_metadata: Fifo<MetadataUpdate>,
    staged_metadata: Option<Box<MetadataUpdate>>,
    syncs: Fifo<PendingSync>,
    /// How many of `unsynced_records` are covered by a sync that has not finished.
    records_in_sync: usize,
    /// The last index of the snapshot, and the last index of the log, once everything written is durable.
    written_snapshot_index: Index,
    written_last_index: Index,
    busy_until: Nanos,
    draw_count: u64,
    pub condition: DiskCondition,
    /// Whether the disk is stalled, so that no sync finishes.
    pub stalled: bool,
    /// How many syncs would have finished during the stall.
    pub stalled_syncs: u32,
    /// Whether synced records are damaged.
    pub damaged: bool,
    /// Whether the disk was ever damaged or wiped.
    pub ever_lost_data: bool,
    /// The record torn by the last crash, until the next start consumes it.
    torn: Option<TornWrite>,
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
        self.draw_count = 0;
        self.condition = DiskCondition::Healthy;
        (self.stalled, self.damaged, self.ever_lost_data) = (false, false, false);
    }

    /// Empties the disk, which then looks like a new one.
    pub(crate) fn wipe(&mut self) {
        self.clear();
        self.ever_lost_data = true;
    }

    fn clear(&mut self) {
        (self.hard_state, self.snapshot) = (HardState::default(), Snapshot::default());
        self.log.clear();
        *self.metadata = Metadata::default();
        self.discard_unsynced();
        self.torn = None;
    }

    /// Starts incarnation `incarnation` of the process, which gets its own range of random draws.
    pub(crate) fn begin_incarnation(&mut self, incarnation: u32) {
        self.draw_count = u64::from(incarnation) << 32;
    }

    /// Takes the record torn by the last crash, so that only the next start sees it.
    pub(crate) fn take_torn(&mut self) -> Option<TornWrite> {
        self.torn.take()
    }

    /// Fills a new disk with a term and a log. Returns the entries of the log.
    pub(crate) fn preload(&mut self, term: Term, log: &[Term]) -> &[Entry] {
        self.hard_state = HardState { term, vote: None };
        self.log.extend(log.iter().map(|&term| Entry { term, command: None }));
        self.written_last_index = self.last_index();
        &self.log
    }

    /// The durable hard state.
    pub(crate) fn hard_state(&self) -> HardState {
        self.hard_state
    }

    /// The hard state of the last record written, which must have one. `None` if it is unchanged.
    pub(crate) fn changed_hard_state(&self) -> Option<HardState> {
        let written = self.unsynced_records.iter().filter_map(|record| record.hard_state);
        let (before, last) = written.fold((self.hard_state, self.hard_state), |(_, last), next| (last, next));
        (before != last).then_some(last)
    }

    /// The durable snapshot; the default if there is none.
    pub(crate) fn snapshot(&self) -> Snapshot {
        self.snapshot
    }

    /// The durable log after the snapshot.
    pub(crate) fn log(&self) -> &[Entry] {
        &self.log
    }

    /// Lends the durable log after the snapshot to a starting process. Nothing may become durable until
    /// `put_log_back` is called.
    pub(crate) fn take_log(&mut self) -> Vec<Entry> {
        std::mem::take(&mut self.log)
    }

    /// Takes back the log that `take_log` lent.
    pub(crate) fn put_log_back(&mut self, log: Vec<Entry>) {
        self.log = log;
    }

    /// The last index of the durable log.
    pub(crate) fn last_index(&self) -> Index {
        self.snapshot.last_index + self.log.len() as Index
    }

    /// How many records a crash could lose.
    pub(crate) fn unsynced(&self) -> usize {
        self.unsynced_records.len()
    }

    /// The durable metadata.
    pub(crate) fn metadata(&self) -> &Metadata {
        &self.metadata
    }

    /// Adds metadata changes to the next record.
    pub(crate) fn stage(&mut self, update: MetadataUpdate) {
        self.staged_metadata.get_or_insert_default().merge(update);
    }

    /// Discards the staged metadata changes, because their record could not be written.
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
        let suffix = suffix.map(|(from, entries)| {
            self.unsynced_entries.extend(entries);
            self.track_suffix(from, entries.len())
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
        let last = snapshot.last_index;
        // A snapshot outside the written log replaces the whole log (§7).
        if !(self.written_snapshot_index..=self.written_last_index).contains(&last) {
            self.written_last_index = last;
        }
        self.written_snapshot_index = last;
        self.unsynced_snapshots.push(snapshot);
        let suffix = suffix.map(|(from, entries)| {
            entries.iter().for_each(|entry| self.unsynced_entries.push(*entry));
            self.track_suffix(from, entries.len())
        });
        let has_metadata = self.staged_metadata.is_some() && self.write_staged_metadata();
        self.unsynced_records.push(DiskRecord { hard_state, has_snapshot: true, has_metadata, suffix });
    }

    /// Validates a write of `count` entries at index `from`, and updates the written last index.
    #[inline(always)]
    fn track_suffix(&mut self, from: Index, count: usize) -> (Index, usize) {
        let (first, next) = (self.written_snapshot_index + 1, self.written_last_index + 1);
        // Checked against the written log, not the durable one: a write may extend unsynced entries.
        if !(first..=next).contains(&from) {
            reject_write(from, first, next);
        }
        self.written_last_index = from - 1 + count as Index;
        (from, count)
    }

    /// Starts a sync of everything written so far. Returns the time at which it finishes.
    pub(crate) fn sync(
        &mut self,
        now: Nanos,
        token: Option<u64>,
        step: u32,
        latency: &Distribution,
        key: Key,
    ) -> Nanos {
        // Records covered by an earlier pending sync are left to that sync, which finishes first.
        let records = self.unsynced_records.len() - self.records_in_sync;
        self.records_in_sync += records;
        self.syncs.push(PendingSync { records, token, step });
        self.draw_count += 1;
        let latency = latency.sample((key.draw(self.draw_count) >> 32) as u32);
        // The syncs of one disk run sequentially, so this one starts when the previous one ends.
        self.busy_until = self.busy_until.max(now).saturating_add(latency);
        self.busy_until
    }

    /// How long the syncs that were started will still take.
    pub(crate) fn busy_for(&self, now: Nanos) -> Nanos {
        self.busy_until.saturating_sub(now)
    }

    /// Finishes the oldest sync. The caller must call `persist_next_record` once for each of its records.
    pub(crate) fn finish_sync(&mut self) -> Option<CompletedSync> {
        let PendingSync { records, token, step } = self.syncs.pop()?;
        self.records_in_sync -= records;
        Some(CompletedSync { token, records, step })
    }

    /// Makes the oldest written record durable and returns it.
    pub(crate) fn persist_next_record(&mut self) -> DiskRecord {
        let record = self.unsynced_records.pop().unwrap_or_default();
        if let Some(hard_state) = record.hard_state {
            self.hard_state = hard_state;
        }
        // The snapshot goes first, because the suffix's position in `log` is relative to it.
        if record.has_snapshot {
            self.persist_next_snapshot();
        }
        if record.has_metadata {
            self.metadata.apply(self.unsynced_metadata.pop().unwrap_or_default());
        }
        if let Some((from, count)) = record.suffix {
            self.log.truncate((from - self.snapshot.last_index) as usize - 1);
            for _ in 0..count {
                self.log.extend(self.unsynced_entries.pop());
            }
        }
        record
    }

    /// The part of the log that was replaced by `record`, which has just become durable: its first index and its
    /// entries.
    pub(crate) fn replaced_by(&self, record: &DiskRecord) -> Option<(Index, &[Entry])> {
        record.suffix.map(|(from, _)| (from, &self.log[(from - self.snapshot.last_index) as usize - 1..]))
    }

    /// Makes the oldest unsynced snapshot durable and compacts the log up to its last index.
    #[inline(never)]
    fn persist_next_snapshot(&mut self) {
        let snapshot = self.unsynced_snapshots.pop().unwrap_or_default();
        match snapshot.last_index.checked_sub(self.snapshot.last_index) {
            Some(compacted) if compacted <= self.log.len() as Index => {
                self.log.drain(..compacted as usize);
            }
            // A snapshot outside the durable log replaces the whole log (§7).
            _ => self.log.clear(),
        }
        self.snapshot = snapshot;
    }

    /// Draws how many of the unsynced records survive a power loss. The caller makes them durable with
    /// `persist_next_record`, then drops the rest with `discard_unsynced`.
    pub(crate) fn draw_surviving_prefix(&mut self, key: Key) -> usize {
        self.draw_count += 1;
        between(key.draw(self.draw_count), 0, self.unsynced_records.len() as u64) as usize
    }

    /// Loses each unsynced record at random, as in a power loss, and also any record that would then
    /// leave a gap in the log. Returns the number of survivors, which the caller passes to `persist_next_record`.
    #[cold]
    pub(crate) fn lose_random_records(&mut self, key: Key) -> usize {
        self.draw_count += 1;
        let crash_key = key.subkey(self.draw_count);
        let (mut snapshot_index, mut last) = (self.snapshot.last_index, self.last_index());
        // Rotate each queue once: pop every item, and push the survivors back.
        for i in 0..self.unsynced_records.len() {
            let record = self.unsynced_records.pop().unwrap_or_default();
            let count = record.suffix.map_or(0, |(_, count)| count);
            let entries: Vec<Entry> = (0..count).filter_map(|_| self.unsynced_entries.pop()).collect();
            let snapshot = record.has_snapshot.then(|| self.unsynced_snapshots.pop()).flatten();
            let update = record.has_metadata.then(|| self.unsynced_metadata.pop()).flatten();
            let (mut new_snapshot_index, mut new_last_index) = (snapshot_index, last);
            if let Some(Snapshot { last_index, .. }) = snapshot {
                new_last_index =
                    if (snapshot_index..=last).contains(&last_index) { last } else { last_index };
                new_snapshot_index = last_index;
            }
            let is_contiguous = record
                .suffix
                .is_none_or(|(from, _)| (new_snapshot_index + 1..=new_last_index + 1).contains(&from));
            // A record that builds on a lost one is lost too, because the log cannot have gaps.
            if crash_key.draw(i as u64) & 1 == 1 || !is_contiguous {
                continue;
            }
            (snapshot_index, last) = (
                new_snapshot_index,
                record.suffix.map_or(new_last_index, |(from, count)| from - 1 + count as Index),
            );
            self.unsynced_records.push(record);
            self.unsynced_entries.extend(&entries);
            snapshot.into_iter().for_each(|snapshot| self.unsynced_snapshots.push(snapshot));
            update.into_iter().for_each(|update| self.unsynced_metadata.push(update));
        }
        self.unsynced_records.len()
    }

    /// Randomly tears the first lost record. Call this after the survivors have been made durable.
    pub(crate) fn draw_torn_write(&mut self, key: Key) -> Option<&TornWrite> {
        self.draw_count += 1;
        let crash_key = key.subkey(self.draw_count);
        let record = *self.unsynced_records.first()?;
        // Half of all crashes tear the record. In the others, none of it has reached the disk.
        self.torn = (crash_key.draw(0) & 1 == 1).then(|| {
            let count = record.suffix.map_or(0, |(_, count)| count);
            // At least one entry is incomplete, or the record would not be torn.
            let intact_count = between(crash_key.draw(1), 0, (count as u64).saturating_sub(1)) as usize;
            let readable =
                self.unsynced_entries.iter().copied().take(count).enumerate().take(intact_count + 1);
            let tear_entry = |(i, entry): (usize, Entry)| match i < intact_count {
                true => entry,
                false => Entry { command: None, ..entry },
            };
            let readable = || readable.map(tear_entry).collect();
            let suffix = record.suffix.filter(|_| !record.has_snapshot).map(|(from, _)| (from, readable()));
            TornWrite { hard_state: record.hard_state, suffix, entry_count: count }
        });
        self.torn.as_ref()
    }

    /// Discards all unsynced records and all syncs in progress.
    pub(crate) fn discard_unsynced(&mut self) {
        self.unsynced_records.clear();
        self.unsynced_entries.clear();
        self.unsynced_snapshots.clear();
        self.unsynced_metadata.clear();
        self.staged_metadata = None;
        self.syncs.clear();
        self.records_in_sync = 0;
        (self.busy_until, self.stalled_syncs) = (0, 0);
        // The next process must continue from the durable log, not from the lost writes.
        (self.written_snapshot_index, self.written_last_index) =
            (self.snapshot.last_index, self.last_index());
    }
}

/// Fails the step: a log write starts at `from`, outside `first..=next`.
#[cold]
fn reject_write(from: Index, first: Index, next: Index) -> ! {
    let problem = match from {
        0 => "is invalid",
        _ if from < first => "overlaps the snapshot",
        _ => "leaves a gap",
    };
    contract_violation(format_args!(
        "a log write at index {from} {problem}; it must start at an index from {first} to {next}"
    ))
}

#[cfg(test)]
mod tests;

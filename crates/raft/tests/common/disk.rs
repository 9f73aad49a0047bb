//! A test disk that applies write records in order. A crash loses a suffix of the unsynced ones.

use std::collections::VecDeque;

use whitewater_raft::{Entry, HardState, Index, Record, Snapshot, Stored, Suffix};

use super::Command;

/// A record that owns its entries.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct WriteRecord {
    pub(crate) hard_state: Option<HardState>,
    pub(crate) snapshot: Option<Snapshot>,
    pub(crate) suffix: Option<(Index, Vec<Entry<Command>>)>,
}

impl WriteRecord {
    pub(crate) fn new(record: Record<'_, Command>) -> Self {
        let suffix = record.suffix.map(|Suffix { from, entries }| (from, entries.to_vec()));
        Self { hard_state: record.hard_state, snapshot: record.snapshot, suffix }
    }

    /// Applies the record: first the hard state, then the snapshot, then the log suffix.
    pub(crate) fn apply_to(&self, stored: &mut Stored<Command>) {
        stored.hard_state = self.hard_state.unwrap_or(stored.hard_state);
        if let Some(snapshot) = self.snapshot {
            store_snapshot(stored, snapshot);
        }
        if let Some((from, entries)) = &self.suffix {
            let (first, last) = (stored.snapshot.last_index + 1, last_index(stored));
            assert!((first..=last + 1).contains(from), "a record at {from} does not fit {first} to {last}");
            stored.entries.truncate(usize::try_from(from - first).unwrap());
            stored.entries.extend_from_slice(entries);
        }
    }
}

/// The last log index in the stored state, including the snapshot.
pub(crate) fn last_index(stored: &Stored<Command>) -> Index {
    stored.snapshot.last_index + stored.entries.len() as Index
}

/// Replaces the entries up to the snapshot's last index with the snapshot. If it is older than the
/// current snapshot, or past the end of the log, all entries are discarded.
fn store_snapshot(stored: &mut Stored<Command>, snapshot: Snapshot) {
    let covered = snapshot.last_index.checked_sub(stored.snapshot.last_index);
    match covered.map(|covered| usize::try_from(covered).unwrap()) {
        Some(covered) if covered <= stored.entries.len() => drop(stored.entries.drain(..covered)),
        _ => stored.entries.clear(),
    }
    stored.snapshot = snapshot;
}

/// The durable state, the unsynced records that a crash may lose, and the syncs in progress.
#[derive(Clone, Debug, Default)]
pub(crate) struct Disk {
    pub(crate) durable: Stored<Command>,
    pub(crate) unsynced: VecDeque<WriteRecord>,
    records_written: usize,
    pending_syncs: VecDeque<(usize, Index)>,
}

impl Disk {
    pub(crate) fn new(durable: Stored<Command>) -> Self {
        Self { durable, ..Self::default() }
    }

    pub(crate) fn write(&mut self, record: WriteRecord) {
        self.unsynced.push_back(record);
        self.records_written += 1;
    }

    pub(crate) fn sync(&mut self) {
        self.sync_up_to(self.records_written);
    }

    pub(crate) fn sync_async(&mut self, up_to: Index) {
        self.pending_syncs.push_back((self.records_written, up_to));
    }

    fn sync_up_to(&mut self, record_count: usize) {
        while self.records_written - self.unsynced.len() < record_count {
            self.unsynced.pop_front().unwrap().apply_to(&mut self.durable);
        }
    }

    /// Completes the oldest asynchronous sync, and returns the log index that it covers.
    pub(crate) fn finish_sync(&mut self) -> Option<Index> {
        let (record_count, up_to) = self.pending_syncs.pop_front()?;
        self.sync_up_to(record_count);
        Some(up_to)
    }

    /// Simulates power loss. The first few unsynced records reach the disk. Returns how many are lost.
    pub(crate) fn crash(&mut self, surviving_records: usize) -> usize {
        let surviving_records = surviving_records.min(self.unsynced.len());
        self.sync_up_to(self.records_written - self.unsynced.len() + surviving_records);
        let lost = self.unsynced.len();
        *self = Self::new(self.durable.clone());
        lost
    }

    /// The state that the disk will have once all written records are synced.
    pub(crate) fn state_after_sync(&self) -> Stored<Command> {
        let mut stored = self.durable.clone();
        self.unsynced.iter().for_each(|record| record.apply_to(&mut stored));
        stored
    }
}

//! A test disk that applies write records in order. A crash loses the newest unsynced records.

use std::collections::VecDeque;

use whitewater_raft::{Entry, HardState, Index, Record, Snapshot, Stored, Suffix};

use super::Command;

/// An owned copy of a `Record`, which is one disk write requested by the Raft node.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct WriteRecord {
    pub(crate) hard_state: Option<HardState>,
    pub(crate) snapshot: Option<Snapshot>,
    pub(crate) log_suffix: Option<(Index, Vec<Entry<Command>>)>,
}

impl WriteRecord {
    pub(crate) fn new(record: Record<'_, Command>) -> Self {
        let log_suffix =
            record.suffix.map(|Suffix { from: first_index, entries }| (first_index, entries.to_vec()));
        Self { hard_state: record.hard_state, snapshot: record.snapshot, log_suffix }
    }

    /// Applies the record: first the hard state, then the snapshot, then the log suffix.
    pub(crate) fn apply_to(&self, stored_state: &mut Stored<Command>) {
        stored_state.hard_state = self.hard_state.unwrap_or(stored_state.hard_state);
        if let Some(snapshot) = self.snapshot {
            store_snapshot(stored_state, snapshot);
        }
        if let Some((first_index, entries)) = &self.log_suffix {
            let (first_stored_index, last_stored_index) =
                (stored_state.snapshot.last_index + 1, last_log_index(stored_state));
            assert!(
                (first_stored_index..=last_stored_index + 1).contains(first_index),
                "a record at {first_index} does not fit {first_stored_index} to {last_stored_index}"
            );
            stored_state.entries.truncate(usize::try_from(first_index - first_stored_index).unwrap());
            stored_state.entries.extend_from_slice(entries);
        }
    }
}

/// The last log index in the stored state, including the snapshot.
pub(crate) fn last_log_index(stored_state: &Stored<Command>) -> Index {
    stored_state.snapshot.last_index + stored_state.entries.len() as Index
}

/// Replaces the stored entries up to the new snapshot's last index with that snapshot. Discards all
/// entries if the new snapshot is older than the stored one, or ends past the end of the log.
fn store_snapshot(stored_state: &mut Stored<Command>, snapshot: Snapshot) {
    let compacted_entry_count = snapshot.last_index.checked_sub(stored_state.snapshot.last_index);
    match compacted_entry_count.map(|compacted_entry_count| usize::try_from(compacted_entry_count).unwrap()) {
        Some(compacted_entry_count) if compacted_entry_count <= stored_state.entries.len() => {
            drop(stored_state.entries.drain(..compacted_entry_count))
        }
        _ => stored_state.entries.clear(),
    }
    stored_state.snapshot = snapshot;
}

/// An in-memory disk. It tracks the durable state, the unsynced records that a crash may lose, and
/// the fsyncs in progress.
#[derive(Clone, Debug, Default)]
pub(crate) struct TestDisk {
    pub(crate) durable_state: Stored<Command>,
    pub(crate) unsynced_records: VecDeque<WriteRecord>,
    records_written: usize,
    /// The asynchronous fsyncs in progress, oldest first. Each is a pair: the number of records written
    /// before the fsync started, and the last log index that it makes durable.
    pending_syncs: VecDeque<(usize, Index)>,
}

impl TestDisk {
    pub(crate) fn new(durable_state: Stored<Command>) -> Self {
        Self { durable_state, ..Self::default() }
    }

    pub(crate) fn write(&mut self, record: WriteRecord) {
        self.unsynced_records.push_back(record);
        self.records_written += 1;
    }

    pub(crate) fn sync(&mut self) {
        self.sync_first_records(self.records_written);
    }

    pub(crate) fn sync_async(&mut self, last_index: Index) {
        self.pending_syncs.push_back((self.records_written, last_index));
    }

    fn sync_first_records(&mut self, record_count: usize) {
        while self.records_written - self.unsynced_records.len() < record_count {
            self.unsynced_records.pop_front().unwrap().apply_to(&mut self.durable_state);
        }
    }

    /// Completes the oldest asynchronous sync, and returns the log index that it covers.
    pub(crate) fn finish_sync(&mut self) -> Option<Index> {
        let (record_count, last_index) = self.pending_syncs.pop_front()?;
        self.sync_first_records(record_count);
        Some(last_index)
    }

    /// Simulates power loss. Only the first `surviving_record_count` unsynced records reach the disk.
    /// Returns the number of records lost.
    pub(crate) fn crash(&mut self, surviving_record_count: usize) -> usize {
        let surviving_record_count = surviving_record_count.min(self.unsynced_records.len());
        self.sync_first_records(self.records_written - self.unsynced_records.len() + surviving_record_count);
        let lost_record_count = self.unsynced_records.len();
        *self = Self::new(self.durable_state.clone());
        lost_record_count
    }

    /// The state that the disk will have once all written records are synced.
    pub(crate) fn state_after_sync(&self) -> Stored<Command> {
        let mut stored_state = self.durable_state.clone();
        self.unsynced_records.iter().for_each(|record| record.apply_to(&mut stored_state));
        stored_state
    }
}

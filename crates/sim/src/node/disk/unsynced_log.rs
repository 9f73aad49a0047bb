//! The contents of a disk including its unsynced records.

use crate::node::disk::Disk;
use whitewater_check::types::Entry;

impl Disk {
    /// The log after the snapshot, as it will be once every written record is durable.
    pub(crate) fn log_including_unsynced(&self) -> Vec<Entry> {
        // Replay the unsynced records on a scratch disk, so that `self` is not modified.
        let mut scratch_disk = Self { snapshot: self.snapshot, log: self.log.clone(), ..Self::default() };
        self.unsynced_entries.iter().for_each(|entry| scratch_disk.unsynced_entries.push(*entry));
        self.unsynced_snapshots.iter().for_each(|snapshot| scratch_disk.unsynced_snapshots.push(*snapshot));
        for record in self.unsynced_records.iter() {
            scratch_disk.unsynced_records.push(*record);
            scratch_disk.persist_next_record();
        }
        scratch_disk.log
    }
}

//! The contents of a disk including its unsynced records.

use crate::node::disk::Disk;
use whitewater_check::types::Entry;

impl Disk {
    /// The log after the snapshot, as it will be once every written record is durable.
    pub(crate) fn written_log(&self) -> Vec<Entry> {
        // Replay the unsynced records on a scratch disk, so that they stay unsynced on this one.
        let mut copy = Self { snapshot: self.snapshot, log: self.log.clone(), ..Self::default() };
        self.unsynced_entries.iter().for_each(|entry| copy.unsynced_entries.push(*entry));
        self.unsynced_snapshots.iter().for_each(|snapshot| copy.unsynced_snapshots.push(*snapshot));
        for record in self.unsynced_records.iter() {
            copy.unsynced_records.push(*record);
            copy.persist_next_record();
        }
        copy.log
    }
}

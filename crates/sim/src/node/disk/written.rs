//! The contents of a disk including its unsynced records.

use crate::node::disk::Disk;
use whitewater_check::types::Entry;

impl Disk {
    /// The log after the snapshot, as it will be once every written record is durable.
    pub(crate) fn written_log(&self) -> Vec<Entry> {
        let mut copy = Self { snapshot: self.snapshot, log: self.log.clone(), ..Self::default() };
        self.entries.iter().for_each(|entry| copy.entries.push(*entry));
        self.snapshots.iter().for_each(|snapshot| copy.snapshots.push(*snapshot));
        for record in self.written.iter() {
            copy.written.push(*record);
            copy.land();
        }
        copy.log
    }
}

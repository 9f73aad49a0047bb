//! Copies of a disk's durable contents, for `backup` and `restore`.

use crate::contract_types::{HardState, Snapshot};
use crate::node::disk::Disk;
use crate::node::disk::metadata::Metadata;
use whitewater_check::types::Entry;

/// The durable contents of a disk at one time.
#[derive(Clone, Debug)]
pub(crate) struct DiskImage {
    hard_state: HardState,
    snapshot: Snapshot,
    pub log: Vec<Entry>,
    metadata: Metadata,
    is_replacement: bool,
}

impl Disk {
    /// Returns true if nothing is durable on the disk.
    pub(crate) fn is_empty(&self) -> bool {
        self.hard_state == HardState::default()
            && self.last_index() == 0
            && *self.metadata == Metadata::default()
    }

    pub(crate) fn image(&self) -> DiskImage {
        DiskImage {
            hard_state: self.hard_state,
            snapshot: self.snapshot,
            log: self.log.clone(),
            metadata: (*self.metadata).clone(),
            is_replacement: self.is_replacement,
        }
    }

    /// Returns true if the durable term, vote, snapshot and log are those of `image`.
    pub(crate) fn has_raft_state_of(&self, image: &DiskImage) -> bool {
        (self.hard_state, self.snapshot.last_index, &self.log)
            == (image.hard_state, image.snapshot.last_index, &image.log)
    }

    /// Replaces all data with `image`.
    pub(crate) fn restore(&mut self, image: DiskImage) {
        self.wipe();
        (self.hard_state, self.snapshot, self.log) = (image.hard_state, image.snapshot, image.log);
        (*self.metadata, self.is_replacement) = (image.metadata, image.is_replacement);
        // The damaged records are gone, and the next write continues from the restored log.
        self.is_corrupted = false;
        self.discard_unsynced();
    }
}

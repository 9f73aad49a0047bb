//! Tracks what the node has written to its disk, and how much of it is durable.
//!
//! A leader replicates entries while its disk still writes them (thesis §10.2.1), so the log in memory may be ahead of
//! the durable log.

use crate::types::{HardState, Index};

/// The state of the node's disk, as far as the node knows it.
#[derive(Clone, Debug, Hash)]
pub(crate) struct DiskState {
    /// The term and vote that the node most recently wrote to its disk.
    pub(crate) hard_state: HardState,
    /// The last durable index: all entries up to here are durable.
    pub(crate) durable_index: Index,
    /// The number of asynchronous syncs in progress.
    pending_sync_count: u64,
    /// How many of the oldest pending syncs are stale and must be ignored. A sync becomes stale when
    /// a blocking sync or a log truncation follows it, because its index may refer to a replaced entry.
    stale_sync_count: u64,
}

impl DiskState {
    pub(crate) fn new(hard_state: HardState, durable_index: Index) -> Self {
        Self { hard_state, durable_index, pending_sync_count: 0, stale_sync_count: 0 }
    }

    /// Records that a blocking sync has made the log durable up to `last_index`.
    pub(crate) fn record_blocking_sync(&mut self, last_index: Index) {
        self.durable_index = last_index;
        // Mark the pending asynchronous syncs as stale: the blocking sync covers their writes, and the
        // log may have been rewritten since they began.
        self.stale_sync_count = self.pending_sync_count;
    }

    pub(crate) fn is_syncing(&self) -> bool {
        self.pending_sync_count > 0
    }

    pub(crate) fn start_async_sync(&mut self) {
        self.pending_sync_count += 1;
    }

    /// The log was truncated after `last_index`. Nothing after it is durable, and the results of pending syncs are
    /// ignored.
    pub(crate) fn truncate(&mut self, last_index: Index) {
        self.durable_index = self.durable_index.min(last_index);
        self.stale_sync_count = self.pending_sync_count;
    }

    /// Completes the oldest asynchronous sync. Returns true if the durable index advanced.
    pub(crate) fn finish_async_sync(&mut self, synced_index: Index) -> bool {
        self.pending_sync_count = self.pending_sync_count.saturating_sub(1);
        // Syncs complete in order, so the stale ones come first. The entry at `synced_index` may have been
        // replaced since, and must not count as durable.
        if self.stale_sync_count > 0 {
            self.stale_sync_count -= 1;
            return false;
        }
        let has_advanced = synced_index > self.durable_index;
        self.durable_index = self.durable_index.max(synced_index);
        has_advanced
    }
}

//! How much work a cluster may still have to do.

use crate::environment::Environment;
use whitewater_check::types::Index;

impl Environment {
    /// An upper bound on pending work: the entries of the longest log plus the events in the inboxes. That of a paused
    /// node does not count, because it grows for as long as anything waits for it.
    pub(crate) fn backlog_size(&self) -> u64 {
        let queued_events: usize = self
            .processes
            .iter()
            .filter(|process| !process.is_paused)
            .map(|process| process.inbox.len())
            .sum();
        self.max_last_index().saturating_add(queued_events as u64)
    }

    /// The highest last index in any node's memory or on any disk.
    pub(crate) fn max_last_index(&self) -> Index {
        let indexes_in_memory = self.observations.iter().map(|observation| observation.last_index);
        // A crashed node has no in-memory state, but the log on its disk may still have to be replicated.
        let indexes_on_disk = self.processes.iter().map(|process| process.disk.last_index());
        indexes_in_memory.chain(indexes_on_disk).max().unwrap_or(0)
    }
}

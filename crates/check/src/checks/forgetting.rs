//! Forgets the log entries and client operations that a long run no longer needs.
//!
//! What is forgotten affects only the cost of a run, never its result: see [`crate::window`].

use crate::checks::Checks;
use crate::types::{Index, Nanos};

impl Checks {
    /// The lowest index that is not forgotten.
    #[must_use]
    pub fn first_retained_index(&self) -> Index {
        self.commits.prefix_hashes().first_index()
    }

    /// The highest index, at most `max_index`, that was applied before `time`, and that every node has both compacted
    /// and durably stored as it was committed. `None` if there is nothing to forget before it.
    #[must_use]
    pub fn forgettable_index(&self, max_index: Index, time: Nanos) -> Option<Index> {
        let applied_index = self.state_machine_safety.last_index_applied_before(time);
        let known_index = max_index.min(applied_index).min(self.log_matching.last_index());
        let index = self.logs.iter().map(|log| log.compacted_index()).fold(known_index, Index::min);
        if index <= self.first_retained_index() || self.linearizability.needs_whole_history() {
            return None;
        }
        let prefix_hash = self.commits.hash_at(index)?;
        self.logs.iter().all(|log| log.in_memory.hash_at(index) == Some(prefix_hash)).then_some(index)
    }

    /// Forgets the entries before an `index` that [`Checks::forgettable_index`] has returned.
    pub fn forget_entries_before(&mut self, index: Index) {
        // A configuration stays in force however old its entry is, and its prefix hash says which logs hold it.
        let first_index = self.first_retained_index();
        let config_indexes = || self.deferred.config_entries.indexes_in(first_index..index);
        self.commits.forget_before(index, config_indexes());
        for log in &mut self.logs {
            log.in_memory.forget_before(index, config_indexes());
        }
        self.log_matching.forget_before(index);
        self.state_machine_safety.forget_before(index);
        self.linearizability.forget_before(index);
    }

    /// Forgets the operations whose entries are forgotten, and the reads without an entry that completed before
    /// `read_time` or before the forgotten entries were applied.
    pub fn forget_operations(&mut self, read_time: Nanos) {
        if self.linearizability.needs_whole_history() {
            return;
        }
        let index = self.first_retained_index();
        let time = self.state_machine_safety.first_application(index).map_or(0, |entry| entry.at.time);
        self.history.forget(|record| match (record.effect, record.answer) {
            // Until its response arrives, a client retries, so the entry may have a much later duplicate.
            (Some(effect), response) => {
                effect.index < index && response.is_none_or(|response| response.at.time < time)
            }
            (None, Some(response)) => response.at.time < time.max(read_time),
            // An abandoned request may take effect at any time.
            (None, None) => false,
        });
    }

    /// The number of operations that clients have invoked, including the forgotten ones.
    #[must_use]
    pub fn operation_count(&self) -> u64 {
        self.history.operation_count()
    }

    /// The number of operations that are not forgotten.
    #[must_use]
    pub fn retained_operation_count(&self) -> u64 {
        self.history.retained_count()
    }
}

//! Records every configuration entry seen in any log, so that entries can be looked up after
//! compaction.

use crate::membership::Membership;
use crate::state::prefix_hashes::{PrefixHash, PrefixHashes};
use crate::types::{Entry, Index};
use std::ops::Range;

/// A configuration and the index of its entry; 0 for the initial configuration.
pub(crate) type IndexedConfig = (Index, Membership);

/// The configuration entries of all logs.
#[derive(Clone, Debug, Default)]
pub(crate) struct ConfigEntries {
    /// The entries, sorted by log index. An entry's prefix hash identifies the logs that contain it.
    entries: Vec<(Index, PrefixHash, Membership)>,
}

impl ConfigEntries {
    pub(crate) fn reset(&mut self) {
        self.entries.clear();
    }

    /// Returns true if no configuration entry has been recognised in any log. The system under test may
    /// then encode configurations in its own format.
    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Records a log entry if it is a configuration, and returns that configuration.
    #[inline]
    pub(crate) fn record(
        &mut self,
        index: Index,
        entry: Entry,
        prefix_hash: impl FnOnce() -> Option<PrefixHash>,
    ) -> Option<Membership> {
        let members = Membership::from_command(entry.command?)?;
        let (new_entry, insert_position) = ((index, prefix_hash()?, members), self.entry_count_up_to(index));
        // Every replica reports the same entry; store it only once.
        if !self.entries[..insert_position]
            .iter()
            .rev()
            .take_while(|existing| existing.0 == index)
            .any(|existing| *existing == new_entry)
        {
            self.entries.insert(insert_position, new_entry);
        }
        Some(members)
    }

    /// The indexes in `range` at which any log has held a configuration entry, in ascending order.
    pub(crate) fn indexes_in(&self, range: Range<Index>) -> impl Iterator<Item = Index> {
        self.entries.iter().map(|entry| entry.0).filter(move |index| range.contains(index))
    }

    /// Returns true if any log has held an entry with the configuration `members`.
    pub(crate) fn contains(&self, members: Membership) -> bool {
        self.entries.iter().any(|entry| entry.2 == members)
    }

    /// The index and prefix hash of every entry that holds the configuration `members`, latest first.
    pub(crate) fn entries_with_config(
        &self,
        members: Membership,
    ) -> impl Iterator<Item = (Index, PrefixHash)> {
        self.entries.iter().rev().filter(move |entry| entry.2 == members).map(|entry| (entry.0, entry.1))
    }

    /// The last configuration entry of `log` at or before `index`.
    pub(crate) fn last_config_at(&self, log: &PrefixHashes, index: Index) -> Option<IndexedConfig> {
        configs_in_log(&self.entries[..self.entry_count_up_to(index)], log).next_back()
    }

    /// The configuration entries of `log` after `index`.
    pub(crate) fn configs_after(
        &self,
        log: &PrefixHashes,
        index: Index,
    ) -> impl DoubleEndedIterator<Item = IndexedConfig> {
        configs_in_log(&self.entries[self.entry_count_up_to(index)..], log)
    }

    fn entry_count_up_to(&self, index: Index) -> usize {
        match self.entries.last() {
            // Most lookups are at or after the last configuration, and need no binary search.
            Some(last_entry) if last_entry.0 > index => {
                self.entries.partition_point(|entry| entry.0 <= index)
            }
            Some(_) | None => self.entries.len(),
        }
    }
}

fn configs_in_log(
    entries: &[(Index, PrefixHash, Membership)],
    log: &PrefixHashes,
) -> impl DoubleEndedIterator<Item = IndexedConfig> {
    entries.iter().filter(|entry| log.hash_at(entry.0) == Some(entry.1)).map(|entry| (entry.0, entry.2))
}

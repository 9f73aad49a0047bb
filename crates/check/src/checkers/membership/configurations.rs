//! Every configuration entry that any log has held, so that it can be looked up after compaction.

use crate::membership::Membership;
use crate::state::prefix_ids::{PrefixId, PrefixIds};
use crate::types::{Entry, Index};

/// A configuration and the index of its entry; 0 for the initial configuration.
pub(crate) type IndexedConfig = (Index, Membership);

/// The configuration entries of all logs.
#[derive(Clone, Debug, Default)]
pub(crate) struct Configurations {
    /// Sorted by index. The prefix id tells which logs contain the entry.
    entries: Vec<(Index, PrefixId, Membership)>,
}

impl Configurations {
    pub(crate) fn reset(&mut self) {
        self.entries.clear();
    }

    /// Returns true if no log has shown a configuration entry. The system may store them in its own format.
    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Records a log entry if it is a configuration, and returns that configuration.
    #[inline]
    pub(crate) fn record(
        &mut self,
        index: Index,
        entry: Entry,
        id: impl FnOnce() -> Option<PrefixId>,
    ) -> Option<Membership> {
        let members = Membership::from_command(entry.command?)?;
        let (new, end) = ((index, id()?, members), self.count_up_to(index));
        // Every replica reports the same entry; store it only once.
        if !self.entries[..end].iter().rev().take_while(|old| old.0 == index).any(|old| *old == new) {
            self.entries.insert(end, new);
        }
        Some(members)
    }

    /// Returns true if any log has held this configuration.
    pub(crate) fn contains(&self, members: Membership) -> bool {
        self.entries.iter().any(|entry| entry.2 == members)
    }

    /// The entries with this configuration in any log, latest first, each with its prefix id.
    pub(crate) fn entries_with(&self, members: Membership) -> impl Iterator<Item = (Index, PrefixId)> {
        self.entries.iter().rev().filter(move |entry| entry.2 == members).map(|entry| (entry.0, entry.1))
    }

    /// The last configuration entry of `log` at or before `index`.
    pub(crate) fn at(&self, log: &PrefixIds, index: Index) -> Option<IndexedConfig> {
        in_log(&self.entries[..self.count_up_to(index)], log).next_back()
    }

    /// The configuration entries of `log` after `index`.
    pub(crate) fn after(
        &self,
        log: &PrefixIds,
        index: Index,
    ) -> impl DoubleEndedIterator<Item = IndexedConfig> {
        in_log(&self.entries[self.count_up_to(index)..], log)
    }

    fn count_up_to(&self, index: Index) -> usize {
        match self.entries.last() {
            // Most lookups are at or after the last configuration, and need no binary search.
            Some(last) if last.0 > index => self.entries.partition_point(|entry| entry.0 <= index),
            Some(_) | None => self.entries.len(),
        }
    }
}

fn in_log(
    entries: &[(Index, PrefixId, Membership)],
    log: &PrefixIds,
) -> impl DoubleEndedIterator<Item = IndexedConfig> {
    entries.iter().filter(|entry| log.id(entry.0) == Some(entry.1)).map(|entry| (entry.0, entry.2))
}

//! The recorder's copy of one log, against which it finds what has changed.

use crate::recording::FrameIndex;
use crate::recording::node_history::{LogChange, LogHistory};
use whitewater_check::types::{Entry, Index};

#[derive(Debug, Default)]
pub(super) struct MirroredLog {
    /// The entries up to this index are left out, and count as present and unchanged.
    pub(super) base: Index,
    entries: Vec<Entry>,
}

impl MirroredLog {
    pub(super) fn last_index(&self) -> Index {
        self.base + self.entries.len() as Index
    }

    /// Compares the log with the entries that `entry_at` returns, going backwards from index `from_index` - 1
    /// for as long as they differ. Returns the lowest differing index found, or `from_index` if the first
    /// entries compared are equal.
    pub(super) fn first_differing_index(
        &self,
        from_index: Index,
        entry_at: impl Fn(Index) -> Option<Entry>,
    ) -> Index {
        let entry_differs =
            |index: &Index| entry_at(*index) != self.entries.get((index - self.base) as usize - 1).copied();
        from_index - (self.base + 1..from_index).rev().take_while(entry_differs).count() as Index
    }

    /// Replaces everything after index `prefix_len` with `new_entries`. If the log changes as a result, appends the
    /// change to `history`.
    pub(super) fn replace_suffix(
        &mut self,
        prefix_len: Index,
        new_entries: &[Entry],
        frame: FrameIndex,
        history: &mut LogHistory,
    ) {
        let new_entries =
            new_entries.get(self.base.saturating_sub(prefix_len) as usize..).unwrap_or_default();
        let prefix_len = prefix_len.saturating_sub(self.base) as usize;
        let unchanged_count = self.entries[prefix_len..]
            .iter()
            .zip(new_entries)
            .take_while(|(old_entry, new_entry)| old_entry == new_entry)
            .count();
        if unchanged_count == new_entries.len() && self.entries.len() == prefix_len + unchanged_count {
            return;
        }
        self.entries.truncate(prefix_len + unchanged_count);
        let (from, entries) = (self.last_index() + 1, new_entries[unchanged_count..].to_vec());
        self.entries.extend_from_slice(&entries);
        history.changes.push(LogChange { frame, from, entries });
    }
}

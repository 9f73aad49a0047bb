//! The replicated log (§5.3): entries by index. The first index is 1, or the one after the snapshot (§7).
//!
//! This is only the data structure. The rules decide whether a change is allowed.

use alloc::vec::Vec;

use crate::types::{Entry, Index, Snapshot, Term};

/// The log of one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Log<C> {
    snapshot: Snapshot,
    entries: Vec<Entry<C>>,
    changed_from: Option<Index>,
}

impl<C> Log<C> {
    /// Creates a log with a snapshot and the entries after it. All entries count as changed.
    #[must_use]
    pub fn new(snapshot: Snapshot, entries: Vec<Entry<C>>) -> Self {
        let changed_from = if entries.is_empty() { None } else { Some(snapshot.last_index + 1) };
        Self { snapshot, entries, changed_from }
    }

    /// The snapshot that replaced the first entries. It has last index 0 if nothing has been compacted.
    #[must_use]
    pub fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// The index of the last entry. Without entries, the last index of the snapshot; 0 for an empty log.
    #[must_use]
    pub fn last_index(&self) -> Index {
        self.snapshot.last_index + self.entries.len() as Index
    }

    /// The term of the last entry. Without entries, the last term of the snapshot; 0 for an empty log.
    #[must_use]
    pub fn last_term(&self) -> Term {
        self.entries.last().map_or(self.snapshot.last_term, |entry| entry.term)
    }

    /// The entry at `index`; `None` if there is none or if a snapshot replaced it.
    #[must_use]
    pub fn get(&self, index: Index) -> Option<&Entry<C>> {
        // An index at or below the snapshot wraps around to a huge position, so the lookup returns `None`.
        let position = index.wrapping_sub(self.snapshot.last_index).wrapping_sub(1);
        self.entries.get(usize::try_from(position).ok()?)
    }

    /// The term of the entry at `index`, if it is known. The snapshot keeps the term of its last entry, but not those
    /// of the entries before it. Index 0 has term 0 in every log that begins at 1.
    #[must_use]
    pub fn term_at(&self, index: Index) -> Option<Term> {
        // The consistency check for the first entry after the snapshot needs this term (§7).
        if index == self.snapshot.last_index {
            Some(self.snapshot.last_term)
        } else {
            self.get(index).map(|entry| entry.term)
        }
    }

    /// Returns true if a leader's entry with this index and term is in this log. Entries that a snapshot covers are
    /// committed, so every later leader has the same ones (§5.4, §7).
    #[must_use]
    pub fn matches_term(&self, index: Index, term: Term) -> bool {
        index < self.snapshot.last_index || self.term_at(index) == Some(term)
    }

    /// All entries from index `from` on, except those that a snapshot replaced. Empty if the log ends before `from`.
    #[must_use]
    pub fn suffix(&self, from: Index) -> &[Entry<C>] {
        &self.entries[self.vec_position(from)..]
    }

    /// At most `limit` entries from index `from` on.
    #[must_use]
    pub fn slice(&self, from: Index, limit: usize) -> &[Entry<C>] {
        let suffix = self.suffix(from);
        &suffix[..limit.min(suffix.len())]
    }

    /// The index of the first entry of `term` that follows the snapshot; `None` if there is none. Terms
    /// never decrease along a log, so this is a binary search.
    #[must_use]
    pub fn first_index_of(&self, term: Term) -> Option<Index> {
        let entries_before_term = self.entries.partition_point(|entry| entry.term < term) as Index;
        let first_index = self.snapshot.last_index + entries_before_term + 1;
        (self.term_at(first_index) == Some(term)).then_some(first_index)
    }

    /// The last index with `term`, including the last entry of the snapshot; `None` if there is none.
    #[must_use]
    pub fn last_index_of(&self, term: Term) -> Option<Index> {
        let entries_up_to_term = self.entries.partition_point(|entry| entry.term <= term) as Index;
        let last_index = self.snapshot.last_index + entries_up_to_term;
        // Index 0 has term 0, but is not an entry.
        (last_index > 0 && self.term_at(last_index) == Some(term)).then_some(last_index)
    }

    /// The lowest index that has changed since the last [`mark_seen`](Self::mark_seen), so that a checker
    /// can skip unchanged entries. If entries were only removed, this may be one past the end.
    #[doc(hidden)]
    #[must_use]
    pub fn changed_from(&self) -> Option<Index> {
        self.changed_from
    }

    /// Resets change tracking: [`changed_from`](Self::changed_from) reports only later changes.
    #[doc(hidden)]
    pub fn mark_seen(&mut self) {
        self.changed_from = None;
    }

    /// Appends an entry and returns its index.
    pub fn append(&mut self, entry: Entry<C>) -> Index {
        self.entries.push(entry);
        let index = self.last_index();
        self.mark_changed(index);
        index
    }

    /// Writes `entries` to the log from index `from` on. Entries at the same indexes are replaced. Entries after them
    /// are deleted, unless `keep_tail` is true; the paper's rules never set it.
    ///
    /// # Panics
    ///
    /// If `from` would leave a gap, or if a snapshot covers it.
    pub fn splice(&mut self, from: Index, entries: &[Entry<C>], keep_tail: bool)
    where
        C: Clone,
    {
        let last_index = self.last_index();
        let first_index = self.snapshot.last_index + 1;
        assert!(
            (first_index..=last_index + 1).contains(&from),
            "a splice at {from} does not fit a log that begins at {first_index} and ends at {last_index}"
        );
        let position = self.vec_position(from);
        if !keep_tail {
            self.entries.truncate(position);
        }
        let replaced_count = entries.len().min(self.entries.len() - position);
        self.entries[position..position + replaced_count].clone_from_slice(&entries[..replaced_count]);
        self.entries.extend_from_slice(&entries[replaced_count..]);
        self.mark_changed(from);
    }

    /// Deletes all entries after `last_index`.
    pub fn truncate(&mut self, last_index: Index) {
        if last_index < self.last_index() {
            self.entries.truncate(self.vec_position(last_index + 1));
            self.mark_changed(last_index + 1);
        }
    }

    /// Replaces all entries up to the last index of `snapshot` by the snapshot. Later entries stay if `keep_tail` is
    /// true. If the log had another entry at the last index of the snapshot, the later entries count as changed.
    pub fn compact_to(&mut self, snapshot: Snapshot, keep_tail: bool) {
        let compacted_count = snapshot.last_index.checked_sub(self.snapshot.last_index);
        match compacted_count.and_then(|compacted_count| usize::try_from(compacted_count).ok()) {
            Some(compacted_count) if keep_tail && compacted_count <= self.entries.len() => {
                // The log conflicts with the snapshot, so the kept entries follow a different prefix. Mark
                // them as changed, so that the invariant checkers examine them again.
                if self.term_at(snapshot.last_index) != Some(snapshot.last_term) {
                    self.mark_changed(snapshot.last_index + 1);
                }
                self.entries.drain(..compacted_count);
            }
            // Discard the whole log: the caller does not keep the entries after the snapshot, or the
            // snapshot's last index lies outside this log (figure 13).
            _ => {
                self.entries.clear();
                self.mark_changed(snapshot.last_index.saturating_add(1));
            }
        }
        self.snapshot = snapshot;
        // Compacted entries cannot be read, so changes are only reported after the snapshot.
        self.changed_from = self.changed_from.map(|from| from.max(snapshot.last_index.saturating_add(1)));
    }

    /// Compacts the log up to a snapshot of its own entries, and appends those to `retained`.
    pub(crate) fn compact_into(&mut self, snapshot: Snapshot, retained: &mut Self) {
        retained.entries.extend(self.entries.drain(..self.vec_position(snapshot.last_index + 1)));
        self.snapshot = snapshot;
        self.changed_from = self.changed_from.map(|from| from.max(snapshot.last_index + 1));
    }

    fn vec_position(&self, index: Index) -> usize {
        let position = index.saturating_sub(self.snapshot.last_index).saturating_sub(1);
        usize::try_from(position).unwrap_or(usize::MAX).min(self.entries.len())
    }

    fn mark_changed(&mut self, index: Index) {
        self.changed_from = Some(self.changed_from.map_or(index, |from| from.min(index)));
    }
}

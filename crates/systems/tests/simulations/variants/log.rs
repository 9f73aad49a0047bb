//! An in-memory log that also tracks its configuration entries.

use super::message::LogPosition;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Entry, Index, Term};

#[derive(Debug, Default)]
pub(super) struct Log {
    /// The term and index of the last entry that compaction removed from the log.
    pub(super) last_compacted: LogPosition,
    entries: Vec<Entry>,
    /// Each cluster configuration with its log index, in log order. The first is the initial configuration
    /// or comes from a snapshot.
    pub(super) configurations: Vec<(Index, Membership)>,
    pub(super) first_changed_index: Option<Index>,
}

impl Log {
    pub(super) fn new(last_compacted: LogPosition, members: Membership) -> Self {
        Self {
            last_compacted,
            entries: vec![],
            configurations: vec![(last_compacted.1, members)],
            first_changed_index: Some(last_compacted.1 + 1),
        }
    }

    pub(super) fn last_index(&self) -> Index {
        self.last_compacted.1 + self.entries.len() as Index
    }

    pub(super) fn last_position(&self) -> LogPosition {
        (self.entries.last().map_or(self.last_compacted.0, |entry| entry.term), self.last_index())
    }

    pub(super) fn entries_after(&self, index: Index) -> &[Entry] {
        &self.entries[(index - self.last_compacted.1) as usize..]
    }

    pub(super) fn term_at(&self, index: Index) -> Option<Term> {
        match index.checked_sub(self.last_compacted.1)? {
            0 => Some(self.last_compacted.0),
            offset => self.entries.get(offset as usize - 1).map(|entry| entry.term),
        }
    }

    pub(super) fn contains(&self, (term, index): LogPosition) -> bool {
        self.term_at(index) == Some(term)
    }

    /// Returns the log index and membership of the last configuration at or before `index`.
    pub(super) fn configuration_at(&self, index: Index) -> (Index, Membership) {
        *self
            .configurations
            .iter()
            .rfind(|(config_index, _)| *config_index <= index)
            .expect("the index is not compacted")
    }

    pub(super) fn replace_suffix(&mut self, from_index: Index, entries: &[Entry]) {
        self.entries.truncate((from_index - self.last_compacted.1 - 1) as usize);
        self.entries.extend(entries);
        self.configurations.retain(|(index, _)| *index < from_index);
        let new_configurations = (from_index..)
            .zip(entries)
            .filter_map(|(index, entry)| Some((index, Membership::from_command(entry.command?)?)));
        self.configurations.extend(new_configurations);
        self.first_changed_index =
            Some(self.first_changed_index.map_or(from_index, |first_changed| first_changed.min(from_index)));
    }

    pub(super) fn compact(&mut self, index: Index) {
        if let Some(term) = self.term_at(index) {
            self.entries.drain(..(index - self.last_compacted.1) as usize);
            self.last_compacted = (term, index);
        }
    }
}

//! An in-memory log that also tracks its configuration entries.

use super::message::Position;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Entry, Index, Term};

#[derive(Debug, Default)]
pub(super) struct Log {
    /// The last compacted entry.
    pub(super) base: Position,
    entries: Vec<Entry>,
    /// The configurations by index. The first one is the initial one or comes from a snapshot.
    pub(super) configurations: Vec<(Index, Membership)>,
    pub(super) changed_from: Option<Index>,
}

impl Log {
    pub(super) fn new(base: Position, members: Membership) -> Self {
        Self {
            base,
            entries: vec![],
            configurations: vec![(base.1, members)],
            changed_from: Some(base.1 + 1),
        }
    }

    pub(super) fn last_index(&self) -> Index {
        self.base.1 + self.entries.len() as Index
    }

    pub(super) fn last(&self) -> Position {
        (self.entries.last().map_or(self.base.0, |entry| entry.term), self.last_index())
    }

    pub(super) fn entries_after(&self, index: Index) -> &[Entry] {
        &self.entries[(index - self.base.1) as usize..]
    }

    pub(super) fn term(&self, index: Index) -> Option<Term> {
        match index.checked_sub(self.base.1)? {
            0 => Some(self.base.0),
            offset => self.entries.get(offset as usize - 1).map(|entry| entry.term),
        }
    }

    pub(super) fn contains(&self, (term, index): Position) -> bool {
        self.term(index) == Some(term)
    }

    /// The last configuration at or before `index`, and its own index.
    pub(super) fn configuration(&self, index: Index) -> (Index, Membership) {
        *self
            .configurations
            .iter()
            .rfind(|(config_index, _)| *config_index <= index)
            .expect("the index is not compacted")
    }

    pub(super) fn replace_suffix(&mut self, from: Index, entries: &[Entry]) {
        self.entries.truncate((from - self.base.1 - 1) as usize);
        self.entries.extend(entries);
        self.configurations.retain(|(index, _)| *index < from);
        let added = (from..)
            .zip(entries)
            .filter_map(|(index, entry)| Some((index, Membership::from_command(entry.command?)?)));
        self.configurations.extend(added);
        self.changed_from = Some(self.changed_from.map_or(from, |lowest| lowest.min(from)));
    }

    pub(super) fn compact(&mut self, index: Index) {
        if let Some(term) = self.term(index) {
            self.entries.drain(..(index - self.base.1) as usize);
            self.base = (term, index);
        }
    }
}

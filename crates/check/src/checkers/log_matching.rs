//! Log Matching (§5.3): entries with the same index and term are equal, and so are all entries before them.
//!
//! The checker remembers, for each index and term, the first entry that was observed there, with the id of the prefix
//! that ends with it. Most indexes have entries of only one term. So the main table has one row per index, for the
//! highest term, and the rows of lower terms are in a separate map.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::prefix_ids::PrefixId;
use crate::types::{At, Command, Entry, Index, Term};
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// The first observed entry of each index and term, with the id of its prefix.
#[derive(Clone, Debug, Default)]
pub(crate) struct LogMatching {
    /// One row per index, starting with index 1.
    rows: Vec<Row>,
    /// The rows of lower terms.
    older_rows: BTreeMap<(Index, Term), Row>,
    /// The first conflict in the log that is being read: its index, the known row and the new row.
    conflict: Option<(Index, Row, Row)>,
}

/// An entry, and when it was first observed.
#[derive(Clone, Copy, Debug)]
struct Row {
    term: Term,
    command: Option<Command>,
    id: PrefixId,
    at: At,
}

impl LogMatching {
    pub(crate) fn reset(&mut self) {
        self.rows.clear();
        self.older_rows.clear();
        self.conflict = None;
    }

    /// Records that the node's log has `entry` at `index`. The entries of a log are passed in order, so an
    /// index is at most one past the longest log so far. The exception is an entry after a snapshot of an
    /// unknown log, which is ignored.
    #[inline]
    pub(crate) fn on_entry(&mut self, at: At, index: Index, entry: Entry, id: PrefixId) {
        let new = Row { term: entry.term, command: entry.command, id, at };
        let known_len = self.rows.len();
        let Some(row) = self.rows.get_mut(index as usize - 1) else {
            // An entry after a snapshot of an unknown log would leave a gap in the table, so skip it.
            if index as usize - 1 == known_len {
                self.rows.push(new);
            }
            return;
        };
        let first = match new.term.cmp(&row.term) {
            Ordering::Equal => *row,
            Ordering::Less => *self.older_rows.entry((index, new.term)).or_insert(new),
            Ordering::Greater => {
                // Keep the row of the lower term: other nodes may still hold that entry.
                let lower = std::mem::replace(row, new);
                self.older_rows.insert((index, lower.term), lower);
                return;
            }
        };
        // Same index and term, so the whole prefixes must be identical (§5.3).
        if first.id != id {
            self.conflict.get_or_insert((index, first, new));
        }
    }

    /// The highest index that was observed in any log.
    pub(crate) fn last_index(&self) -> Index {
        self.rows.len() as Index
    }

    /// The id of the log that ends with the entry of this index and term; `None` if no log was observed with this
    /// entry.
    pub(crate) fn id(&self, index: Index, term: Term) -> Option<PrefixId> {
        let row = self.rows.get(usize::try_from(index.checked_sub(1)?).ok()?)?;
        if row.term == term { Some(row.id) } else { self.older_rows.get(&(index, term)).map(|row| row.id) }
    }

    /// The last entry of the log that ends at this index and has this id; `None` if no such log was observed.
    pub(crate) fn entry(&self, index: Index, id: PrefixId) -> Option<Entry> {
        let row = self.rows.get(usize::try_from(index.checked_sub(1)?).ok()?)?;
        let older = || self.older_rows.range((index, 0)..=(index, Term::MAX)).map(|(_, row)| row);
        let row = if row.id == id { row } else { older().find(|row| row.id == id)? };
        Some(Entry { term: row.term, command: row.command })
    }

    /// Reports the conflict, if any, found while reading the changed part of a log.
    #[inline]
    pub(crate) fn on_step(&mut self, at: At, findings: &mut Findings) {
        // While all logs are empty, the property has not been tested.
        if !self.rows.is_empty() {
            findings.observe(Property::LogMatching);
        }
        if let Some((index, first, second)) = self.conflict.take() {
            findings.report(Property::LogMatching, at, || evidence(index, first, second));
        }
    }
}

/// The two entries. If they are equal, their prefixes differ.
fn evidence(index: Index, first: Row, second: Row) -> Vec<Evidence> {
    let entry_evidence = |row: Row, prefix_differs| {
        let entry = Entry { term: row.term, command: row.command };
        Evidence::new(row.at, Statement::Holds { index, entry, after_others: prefix_differs })
    };
    vec![entry_evidence(first, false), entry_evidence(second, first.command == second.command)]
}

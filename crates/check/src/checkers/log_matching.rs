//! Log Matching (§5.3): entries with the same index and term are equal, and so are all entries before them.
//!
//! For each index and term, the checker remembers the first entry observed there and the hash of
//! the log prefix that ends with it. Most indexes only ever have entries of one term. So a vector
//! holds the entry with the highest term at each index, and a separate map holds the entries of
//! lower terms.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::property::Property;
use crate::state::prefix_hashes::PrefixHash;
use crate::types::{At, Command, Entry, Index, Term};
use crate::window::Window;
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// Checks Log Matching against the first entry that was observed at each index and term.
#[derive(Clone, Debug, Default)]
pub(crate) struct LogMatchingChecker {
    /// The observed entry with the highest term at each log index, starting at index 1.
    entries: Window<ObservedEntry>,
    /// The observed entries whose term is lower than the highest term seen at their index.
    older_term_entries: BTreeMap<(Index, Term), ObservedEntry>,
    /// The first conflict found in the current step: its index, the known entry and the new entry.
    first_conflict: Option<(Index, ObservedEntry, ObservedEntry)>,
}

/// A log entry, with the hash of its log prefix and the step in which it was first observed.
#[derive(Clone, Copy, Debug)]
struct ObservedEntry {
    term: Term,
    command: Option<Command>,
    prefix_hash: PrefixHash,
    at: At,
}

impl LogMatchingChecker {
    pub(crate) fn reset(&mut self) {
        self.entries.clear();
        self.older_term_entries.clear();
        self.first_conflict = None;
    }

    /// Forgets the entries before `index`, which some log must have reached.
    pub(crate) fn forget_before(&mut self, index: Index) {
        self.entries.forget_before(index - 1);
        self.older_term_entries = self.older_term_entries.split_off(&(index, 0));
    }

    /// Records that a node's log has `entry` at `index`. Entries are passed in log order, so `index` is
    /// at most one past the longest log so far. The exception is an entry that follows a snapshot which
    /// matches no observed log. Such an entry is ignored.
    #[inline]
    pub(crate) fn on_entry(&mut self, at: At, index: Index, entry: Entry, prefix_hash: PrefixHash) {
        let new_entry = ObservedEntry { term: entry.term, command: entry.command, prefix_hash, at };
        let Some(observed) = self.entries.get_mut(index - 1) else {
            // A node may install a snapshot that matches no observed log, so its next entry can lie
            // beyond all known indexes. Skip such an entry, because storing it would leave a gap.
            if index - 1 == self.entries.end() {
                self.entries.push(new_entry);
            }
            return;
        };
        let first_entry = match new_entry.term.cmp(&observed.term) {
            Ordering::Equal => *observed,
            Ordering::Less => *self.older_term_entries.entry((index, new_entry.term)).or_insert(new_entry),
            Ordering::Greater => {
                // Keep the entry of the lower term, because other nodes may still hold it.
                let lower_term_entry = std::mem::replace(observed, new_entry);
                self.older_term_entries.insert((index, lower_term_entry.term), lower_term_entry);
                return;
            }
        };
        // Both entries have the same index and term, so their logs must be identical up to here (§5.3).
        if first_entry.prefix_hash != prefix_hash {
            self.first_conflict.get_or_insert((index, first_entry, new_entry));
        }
    }

    /// Checks an entry that is on a node's disk, but not in its memory.
    pub(crate) fn check_disk_entry(
        &self,
        at: At,
        (index, entry): (Index, Entry),
        prefix_hash: PrefixHash,
        violations: &mut Findings,
    ) {
        if let Some(first) =
            self.first_observed(index, entry.term).filter(|first| first.prefix_hash != prefix_hash)
        {
            let first_entry = Entry { term: first.term, command: first.command };
            violations.report(Property::LogMatching, at, || {
                vec![
                    Evidence::new(
                        first.at,
                        Statement::Holds { index, entry: first_entry, after_others: false },
                    ),
                    Evidence::new(at, Statement::KeptOnDisk { index, entry }),
                ]
            });
        }
    }

    fn first_observed(&self, index: Index, term: Term) -> Option<&ObservedEntry> {
        let observed = self.entries.get(index.checked_sub(1)?)?;
        if observed.term == term { Some(observed) } else { self.older_term_entries.get(&(index, term)) }
    }

    /// The highest index that was observed in any log.
    pub(crate) fn last_index(&self) -> Index {
        self.entries.end()
    }

    /// The hash of the log prefix that ends at this index and term; `None` if no observed log has such
    /// an entry.
    pub(crate) fn prefix_hash_at(&self, index: Index, term: Term) -> Option<PrefixHash> {
        self.first_observed(index, term).map(|observed| observed.prefix_hash)
    }

    /// The last entry of the log prefix with this last index and hash; `None` if it was never observed.
    pub(crate) fn entry(&self, index: Index, prefix_hash: PrefixHash) -> Option<Entry> {
        let observed = self.entries.get(index.checked_sub(1)?)?;
        let older_entries =
            || self.older_term_entries.range((index, 0)..=(index, Term::MAX)).map(|(_, observed)| observed);
        let observed = if observed.prefix_hash == prefix_hash {
            observed
        } else {
            older_entries().find(|observed| observed.prefix_hash == prefix_hash)?
        };
        Some(Entry { term: observed.term, command: observed.command })
    }

    /// Reports the conflict, if any, found while reading the changed part of a log.
    #[inline]
    pub(crate) fn on_step(&mut self, at: At, violations: &mut Findings) {
        // Count Log Matching as checked only once some log has an entry.
        if !self.entries.retained().is_empty() {
            violations.mark_checked(Property::LogMatching);
        }
        if let Some((index, first_entry, second_entry)) = self.first_conflict.take() {
            violations
                .report(Property::LogMatching, at, || conflict_evidence(index, first_entry, second_entry));
        }
    }
}

/// Describes two conflicting entries for the violation report. If both have the same command, the
/// conflict is in the entries before them.
fn conflict_evidence(index: Index, first_entry: ObservedEntry, second_entry: ObservedEntry) -> Vec<Evidence> {
    let entry_evidence = |observed: ObservedEntry, prefix_differs| {
        let entry = Entry { term: observed.term, command: observed.command };
        Evidence::new(observed.at, Statement::Holds { index, entry, after_others: prefix_differs })
    };
    vec![
        entry_evidence(first_entry, false),
        entry_evidence(second_entry, first_entry.command == second_entry.command),
    ]
}

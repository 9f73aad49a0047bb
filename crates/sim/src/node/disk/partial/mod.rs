//! Partial writes (`disk.partial_writes`): a crash interrupts the first record that does not survive
//! whole, and a prefix of that record's steps becomes durable.
//!
//! A store applies a record in this order:
//!
//! 1. the term, then the vote;
//! 2. the snapshot, with the retained entries;
//! 3. the truncation, from the end of the log backwards;
//! 4. the new entries, one by one;
//! 5. the metadata, which may describe the new entries, as a commit index does.
//!
//! A correct Raft survives every prefix. It has sent nothing that depends on the record, the term is
//! never behind the log, and it truncates only entries that conflict with the leader's (§5.3). Three
//! states that it could not survive, or that the checkers could not judge, never occur:
//!
//! - A snapshot that conflicts with the log takes the truncation with it. A real store's recovery
//!   finds the conflict at the snapshot's last index (§7), but this disk compacts that entry away, so
//!   the node could not tell that the remaining entries are stale.
//! - Retained entries change with the snapshot, because in a real store they are the entries that the
//!   compaction leaves in place.
//! - A record that changes the hard state and has a blob or named values is atomic. The values may be
//!   where the node keeps its term and vote, so they cannot follow the hard state that the checkers
//!   see. They may also describe the new entries, so they cannot precede those.

use crate::contract_types::{HardState, Snapshot};
use crate::node::disk::metadata::MetadataUpdate;
use crate::node::disk::{Disk, DiskRecord};
use crate::record::decoded::{PartialWrite, WriteStep};
use whitewater_check::types::Index;
use whitewater_scenario::draws::{Key, address_of, uniform_between};

/// A point at which a crash can interrupt a record: the last step that becomes durable.
#[derive(Clone, Copy, Debug)]
enum Cut {
    Term,
    HardState,
    Snapshot,
    /// The log is truncated from this index on.
    Truncation(Index),
    /// This many of the new entries are appended.
    Entries(usize),
    /// The last step of a record that has one, so never a partial write.
    Metadata,
}

impl Disk {
    /// Randomly decides whether the oldest unsynced record survives a crash in part. If so, replaces
    /// the record by that part, which the caller must persist with `persist_next_record`. Call this
    /// after the earlier records have been made durable.
    ///
    /// The draws depend only on the node's `incarnation`, and do not shift the disk's other draws.
    #[cold]
    pub(crate) fn draw_partial_write(&mut self, rng_key: Key, incarnation: u32) -> Option<PartialWrite> {
        let crash_rng_key = rng_key.subkey(address_of("partial write")).subkey(u64::from(incarnation));
        let record = *self.unsynced_records.first()?;
        let mut cuts = self.cuts_of(&record, crash_rng_key).into_iter().flatten();
        // The last cut is the whole record, so it stands for the outcome that nothing survives. Drawing
        // among cuts, not steps, keeps a long batch from making the states between its parts rare.
        let last_position = cuts.clone().count().checked_sub(1)?;
        let position = uniform_between(crash_rng_key.draw(0), 0, last_position as u64) as usize;
        let cut = cuts.nth(position).filter(|_| position < last_position)?;
        Some(self.cut_oldest_record(record, cut))
    }

    /// Lists, in order, a cut after each part of the oldest unsynced `record` that changes the disk, and
    /// a random cut inside the truncation and inside the entries.
    fn cuts_of(&self, record: &DiskRecord, crash_rng_key: Key) -> [Option<Cut>; 8] {
        let hard_state = record.hard_state.filter(|hard_state| *hard_state != self.hard_state);
        let snapshot = self.unsynced_snapshots.first().filter(|_| record.has_snapshot);
        let update = self.unsynced_metadata.first().filter(|_| record.has_metadata);
        let has_values =
            update.is_some_and(|update| update.blob.is_some() || !update.named_values.is_empty());
        if hard_state.is_some() && has_values {
            return [None; 8];
        }
        let votes_in_new_term = |new: HardState| new.term > self.hard_state.term && new.vote.is_some();
        // Nothing is left to truncate after a snapshot that conflicts with the log.
        let is_log_kept = snapshot.is_none_or(|snapshot| self.log_matches(snapshot));
        let (first_index, entry_count) = record.suffix.unwrap_or((Index::MAX, 0));
        let truncated_count =
            if is_log_kept { (self.last_index() + 1).saturating_sub(first_index) } else { 0 };
        let draw_inside = |address, count: u64| {
            (count > 1).then(|| uniform_between(crash_rng_key.draw(address), 1, count - 1))
        };
        [
            hard_state.is_some_and(votes_in_new_term).then_some(Cut::Term),
            hard_state.map(|_| Cut::HardState),
            snapshot.map(|_| Cut::Snapshot),
            draw_inside(1, truncated_count).map(|kept_count| Cut::Truncation(first_index + kept_count)),
            (truncated_count > 0).then_some(Cut::Truncation(first_index)),
            draw_inside(2, entry_count as u64).map(|kept_count| Cut::Entries(kept_count as usize)),
            (entry_count > 0).then_some(Cut::Entries(entry_count)),
            (has_values || update.is_some() && snapshot.is_none()).then_some(Cut::Metadata),
        ]
    }

    /// Returns true if the durable log, or the durable snapshot, has the last entry of `snapshot`.
    fn log_matches(&self, snapshot: &Snapshot) -> bool {
        let term = match snapshot.last_index.checked_sub(self.snapshot.last_index) {
            None => None,
            Some(0) => Some(self.snapshot.last_term),
            Some(offset) => self.log.get(offset as usize - 1).map(|entry| entry.term),
        };
        term == Some(snapshot.last_term)
    }

    /// Replaces `record`, the oldest unsynced record, by its steps up to `cut`.
    fn cut_oldest_record(&mut self, record: DiskRecord, cut: Cut) -> PartialWrite {
        let snapshot = record.has_snapshot.then(|| self.unsynced_snapshots.first().copied()).flatten();
        let (first_index, entry_count) = record.suffix.unwrap_or_default();
        let (last_step, suffix) = match cut {
            Cut::Term => (WriteStep::Term, None),
            Cut::HardState => (WriteStep::HardState, None),
            Cut::Snapshot => {
                let conflicts = snapshot.is_some_and(|snapshot| !self.log_matches(&snapshot));
                (WriteStep::Snapshot, record.suffix.filter(|_| conflicts).map(|_| (first_index, 0)))
            }
            Cut::Truncation(from_index) => (WriteStep::Truncation, Some((from_index, 0))),
            Cut::Entries(kept_count) => (WriteStep::Entry, Some((first_index, kept_count))),
            Cut::Metadata => unreachable!("a record that has its metadata is whole"),
        };
        let has_snapshot = record.has_snapshot && last_step >= WriteStep::Snapshot;
        if record.has_snapshot && !has_snapshot {
            self.unsynced_snapshots.pop();
        }
        let update = record.has_metadata.then(|| self.unsynced_metadata.pop()).flatten();
        let retained_entries = update.and_then(|update| update.retained_entries).filter(|_| has_snapshot);
        let has_metadata = retained_entries.is_some();
        if has_metadata {
            self.unsynced_metadata
                .push_front(MetadataUpdate { retained_entries, ..MetadataUpdate::default() });
        }
        let kept_count = suffix.map_or(0, |(_, kept_count)| kept_count);
        self.remove_unsynced_entries(kept_count..entry_count);
        let hard_state = record.hard_state.map(|HardState { term, vote }| HardState {
            term,
            vote: vote.filter(|_| last_step > WriteStep::Term),
        });
        self.unsynced_records.pop();
        self.unsynced_records.push_front(DiskRecord { hard_state, has_snapshot, has_metadata, suffix });
        let position = match cut {
            Cut::Term | Cut::HardState => hard_state.map_or(0, |hard_state| hard_state.term),
            Cut::Snapshot => snapshot.map_or(0, |snapshot| snapshot.last_index),
            Cut::Truncation(from_index) => from_index,
            Cut::Entries(_) | Cut::Metadata => first_index + kept_count as Index - 1,
        };
        PartialWrite::new(last_step, position, entry_count - kept_count)
    }

    /// Removes the entries at these positions from the queue of unsynced entries.
    fn remove_unsynced_entries(&mut self, positions: std::ops::Range<usize>) {
        // Rotate the queue once, because the entries of later records may still survive.
        for position in 0..self.unsynced_entries.len() {
            if let Some(entry) = self.unsynced_entries.pop().filter(|_| !positions.contains(&position)) {
                self.unsynced_entries.push(entry);
            }
        }
    }
}

#[cfg(test)]
mod tests;

//! Measures ranges of the log in bytes.

use alloc::vec::Vec;

use crate::service::state_machine::StateMachine;
use crate::service::storage::{LogEntry, Payload};
use crate::types::Index;

/// What every entry counts for besides its command: its index and its term.
pub(super) const ENTRY_OVERHEAD_BYTES: u64 = 16;

/// Mirrors the log, with running totals of the entries' sizes.
#[derive(Debug)]
pub(super) struct LogSizes {
    snapshot_index: Index,
    /// Below `snapshot_index` while a leader retains entries.
    discarded_index: Index,
    /// Element `i` is the total up to index `discarded_index + i`. Only differences are meaningful.
    totals: Vec<u64>,
}

impl LogSizes {
    pub(super) fn new(snapshot_index: Index) -> Self {
        Self { snapshot_index, discarded_index: snapshot_index, totals: alloc::vec![0] }
    }

    /// Replaces the log from index `from` on.
    pub(super) fn replace<M: StateMachine>(&mut self, from: Index, entries: &[LogEntry<M::Command>]) {
        self.totals.truncate(self.position(from.saturating_sub(1)) + 1);
        let mut total = self.total_up_to(Index::MAX);
        self.totals.extend(entries.iter().map(|entry| {
            total += ENTRY_OVERHEAD_BYTES + payload_bytes::<M>(entry.command.as_ref()) as u64;
            total
        }));
    }

    pub(super) fn compact_to(&mut self, snapshot_index: Index) {
        self.snapshot_index = snapshot_index;
        // A snapshot from the leader can end beyond the log.
        if snapshot_index >= self.discarded_index + self.totals.len() as Index {
            self.discard_up_to(snapshot_index);
        }
    }

    #[inline]
    pub(super) fn discard_up_to(&mut self, index: Index) {
        if index > self.discarded_index {
            self.totals.drain(..self.position(index));
            self.discarded_index = index;
        }
    }

    pub(super) fn has_entry(&self, index: Index) -> bool {
        index > self.discarded_index
    }

    /// The size of the entries after `index`.
    pub(super) fn bytes_after(&self, index: Index) -> u64 {
        self.bytes_between(index.max(self.snapshot_index), Index::MAX)
    }

    /// The size of the entries up to `index`.
    pub(super) fn bytes_up_to(&self, index: Index) -> u64 {
        self.bytes_between(self.snapshot_index, index)
    }

    /// The size of a range of entries, including retained ones.
    #[inline]
    pub(super) fn bytes_between(&self, after: Index, up_to: Index) -> u64 {
        self.total_up_to(up_to).saturating_sub(self.total_up_to(after))
    }

    /// See [`Effects::entries_that_fit`](crate::effects::Effects::entries_that_fit).
    #[inline]
    pub(super) fn entries_that_fit(&self, first: Index, max_entries: usize, max_bytes: u64) -> usize {
        let start = self.position(first.saturating_sub(1));
        let limit = self.totals[start].saturating_add(max_bytes);
        let later_totals = &self.totals[start + 1..];
        if later_totals.last().is_none_or(|total| *total <= limit) {
            return max_entries;
        }
        // An entry from a leader with a higher limit must still be sent.
        later_totals.partition_point(|total| *total <= limit).clamp(1, max_entries)
    }

    #[inline]
    fn total_up_to(&self, index: Index) -> u64 {
        self.totals[self.position(index)]
    }

    /// The position of `index` in `totals`, or of the nearest index that the log has.
    #[inline]
    fn position(&self, index: Index) -> usize {
        index.saturating_sub(self.discarded_index).min(self.totals.len() as u64 - 1) as usize
    }
}

fn payload_bytes<M: StateMachine>(payload: Option<&Payload<M::Command>>) -> usize {
    match payload {
        Some(Payload::Command(command)) => M::command_bytes(command),
        Some(Payload::Members(members)) => size_of_val(&**members),
        None => 0,
    }
}

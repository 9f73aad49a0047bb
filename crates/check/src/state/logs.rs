//! The checker's copy of one node's log, stored as prefix hashes: the in-memory log as of the end
//! of the node's last step, and the durable log.
//!
//! The checkers need both to answer two questions: is an acknowledged entry durable, and did a
//! node recover the log that it had? The prefix that both logs share is stored once, so after a
//! restart only the entries beyond it are read again, never the whole log.

use crate::observe::{Observation, Observe};
use crate::state::prefix_hashes::{PrefixHash, PrefixHashes, extend_prefix_hash};
use crate::types::{Entry, Index, Term};
use std::collections::VecDeque;

/// The max number of entries that may change between two observations. A larger change is not read, because
/// a bogus index must not allocate gigabytes.
pub(crate) const MAX_CHANGED_ENTRIES: u64 = 1 << 22;

/// How a node's in-memory log actually changed between two observations, regardless of what the
/// node reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LogChange {
    /// The first index that was added, replaced or removed.
    pub(crate) from_index: Index,
    /// The index of the last entry before the change.
    pub(crate) previous_last_index: Index,
}

impl LogChange {
    /// Returns true if entries were removed or replaced.
    pub(crate) fn removes_entries(self) -> bool {
        self.from_index <= self.previous_last_index
    }
}

/// A node's log in memory and on disk.
#[derive(Clone, Debug, Default)]
pub(crate) struct TrackedLog {
    /// The log in memory as of the last observation. After a crash: as of the last observation before the crash.
    pub(crate) in_memory: PrefixHashes,
    /// The index up to which the in-memory log and the durable log are known to be identical.
    common_index: Index,
    /// The prefix hashes of the durable entries after `common_index`.
    disk_only_hashes: VecDeque<PrefixHash>,
    /// The snapshot in memory at the last observation: the last index that it covers, and the term of that entry.
    snapshot: (Index, Term),
    /// The durable logs that the node has lost in a way that it claims to detect.
    lost_copies: Vec<DurableHashes>,
}

/// The prefix hashes of a durable log, from index 1.
pub(crate) type DurableHashes = Vec<PrefixHash>;

impl TrackedLog {
    /// Removes all entries and keeps the allocations.
    pub(crate) fn clear(&mut self) {
        self.in_memory.clear();
        self.disk_only_hashes.clear();
        self.lost_copies.clear();
        (self.common_index, self.snapshot) = (0, (0, 0));
    }

    /// The index up to which the node has compacted its log in memory, and its disk holds the same entries.
    pub(crate) fn compacted_index(&self) -> Index {
        self.snapshot.0.min(self.common_index)
    }

    /// The index up to which the in-memory log is durable.
    pub(crate) fn shared_index(&self) -> Index {
        self.common_index
    }

    /// Returns true if this was the node's snapshot at its last observation.
    pub(crate) fn has_snapshot(&self, snapshot: (Index, Term)) -> bool {
        self.snapshot == snapshot
    }

    /// Copies the prefix hashes of the durable log, up to `last_index`.
    pub(crate) fn durable_hashes(&self, last_index: Index) -> DurableHashes {
        (1..=last_index).map_while(|index| self.durable_hash_at(index)).collect()
    }

    /// Lets the current durable log count as a copy for the rest of the run, whatever replaces it.
    pub(crate) fn keep_as_lost_copy(&mut self) {
        self.lost_copies.push(self.durable_hashes(Index::MAX));
    }

    /// Replaces the whole durable log.
    pub(crate) fn restore_durable(&mut self, prefix_hashes: &[PrefixHash]) {
        self.replace_disk_suffix(0, prefix_hashes);
        self.extend_shared_prefix();
    }

    /// Returns true if the node counts as holding a durable copy of the log prefix that ends at `index`.
    #[inline]
    pub(crate) fn has_durable_prefix(&self, index: Index, prefix_hash: PrefixHash) -> bool {
        self.durable_hash_at(index) == Some(prefix_hash)
            || self
                .lost_copies
                .iter()
                .any(|hashes| hashes.get((index as usize).wrapping_sub(1)) == Some(&prefix_hash))
    }

    /// Returns true if the node counts as holding some durable entry at `index`.
    pub(crate) fn has_durable_index(&self, index: Index) -> bool {
        self.last_durable_index() >= index
            || self.lost_copies.iter().any(|hashes| hashes.len() as Index >= index)
    }

    /// The index of the last durable entry.
    #[inline]
    pub(crate) fn last_durable_index(&self) -> Index {
        self.common_index + self.disk_only_hashes.len() as Index
    }

    /// The prefix hash of the durable log at `index`; `None` if the durable log is shorter.
    #[inline]
    pub(crate) fn durable_hash_at(&self, index: Index) -> Option<PrefixHash> {
        match index.checked_sub(self.common_index + 1) {
            None => self.in_memory.hash_at(index),
            Some(offset) => self.disk_only_hashes.get(usize::try_from(offset).ok()?).copied(),
        }
    }

    /// Replaces the durable log, starting at `from_index`. Returns true if durable entries were replaced or
    /// removed.
    ///
    /// A write that would leave a gap in the log is ignored.
    #[inline]
    pub(crate) fn write_durable(&mut self, from_index: Index, entries: &[Entry]) -> bool {
        let previous_last_index = self.last_durable_index();
        if from_index == 0 || from_index > previous_last_index + 1 {
            return false;
        }
        self.common_index = self.common_index.min(from_index - 1);
        self.disk_only_hashes.truncate((from_index - 1 - self.common_index) as usize);
        let mut prefix_hash = self.durable_hash_at(from_index - 1).expect("the disk reaches up to there");
        for &entry in entries {
            prefix_hash = extend_prefix_hash(prefix_hash, entry);
            // While the disk agrees with memory, extend the shared prefix instead of storing the hash twice.
            if self.disk_only_hashes.is_empty()
                && self.in_memory.recent_hash_at(self.common_index + 1) == Some(prefix_hash)
            {
                self.common_index += 1;
            } else {
                self.disk_only_hashes.push_back(prefix_hash);
            }
        }
        from_index <= previous_last_index
    }

    /// Returns true if the durable log would end at `last_index` after writing `suffix` (a first
    /// index and its entries). Returns false if the write would leave a gap.
    pub(crate) fn write_would_end_at(&self, suffix: Option<(Index, &[Entry])>, last_index: Index) -> bool {
        match suffix {
            None => self.last_durable_index() == last_index,
            Some((from_index, entries)) => {
                (1..=self.last_durable_index() + 1).contains(&from_index)
                    && from_index - 1 + entries.len() as Index == last_index
            }
        }
    }

    /// Resets the in-memory log to the durable log after a restart. The prefix hashes up to
    /// `common_index` and up to the snapshot come from the disk. Later entries are read from the
    /// replica again.
    pub(crate) fn recover_from_disk(&mut self, snapshot: (Index, Term)) {
        self.in_memory.truncate(self.common_index);
        // Compacted entries cannot be read from the replica, so take their prefix hashes from the disk.
        while self.common_index < snapshot.0
            && let Some(prefix_hash) = self.disk_only_hashes.pop_front()
        {
            self.in_memory.extend([prefix_hash]);
            self.common_index += 1;
        }
        self.snapshot = snapshot;
    }

    /// Records the in-memory snapshot. Returns true if it changed since the last observation.
    pub(crate) fn update_snapshot(&mut self, snapshot: (Index, Term)) -> bool {
        std::mem::replace(&mut self.snapshot, snapshot) != snapshot
    }

    /// Replaces the in-memory log after `keep_up_to` with these prefix hashes. The entries up to `keep_up_to` are
    /// kept.
    pub(crate) fn replace_memory_suffix(&mut self, keep_up_to: Index, prefix_hashes: &[PrefixHash]) {
        self.unshare_entries_after(keep_up_to);
        self.in_memory.truncate(keep_up_to);
        self.in_memory.extend(prefix_hashes.iter().copied());
        self.extend_shared_prefix();
    }

    /// Sets the durable log to the in-memory log up to `keep_up_to`, followed by these prefix hashes, which
    /// must differ from those in memory.
    pub(crate) fn replace_disk_suffix(&mut self, keep_up_to: Index, prefix_hashes: &[PrefixHash]) {
        self.common_index = keep_up_to;
        self.disk_only_hashes.clear();
        self.disk_only_hashes.extend(prefix_hashes);
    }

    /// Reads the changed part of a replica's log, from `from_index` to `last_index`. `from_index` is at most one past the end of the
    /// known log.
    ///
    /// `on_entry` is called with each entry and its prefix hash, starting at the first entry that
    /// really differs.
    pub(crate) fn read_changes(
        &mut self,
        replica: &(impl Observe + ?Sized),
        from_index: Index,
        last_index: Index,
        mut on_entry: impl FnMut(Index, Entry, PrefixHash),
    ) -> Option<LogChange> {
        let snapshot_index = replica.snapshot().0;
        self.pad_memory_log(snapshot_index.min(last_index));
        let previous_last_index = self.in_memory.last_index();
        let mut index = from_index.max(snapshot_index.saturating_add(1));
        // The node may report a first changed index that is too low, so skip the unchanged entries.
        while index <= last_index.min(previous_last_index) {
            let prefix_hash = self.in_memory.hash_with_next_entry(index - 1, replica.entry(index));
            if Some(prefix_hash) != self.in_memory.hash_at(index) {
                break;
            }
            index += 1;
        }
        if index > last_index && last_index == previous_last_index {
            return None;
        }
        let log_change = LogChange { from_index: index, previous_last_index };
        // The disk keeps the old entries until it is overwritten too, so save their prefix hashes first.
        self.unshare_entries_after(index - 1);
        self.in_memory.truncate(index - 1);
        while index <= last_index {
            let entry = replica.entry(index);
            on_entry(index, entry, self.in_memory.push(entry));
            index += 1;
        }
        self.extend_shared_prefix();
        Some(log_change)
    }

    /// Checks the first changed index that a node reports against the length of its log, and determines
    /// the index from which the log must be read.
    #[inline]
    pub(crate) fn validate_reported_change(&self, state: &Observation) -> ReportedLogChange {
        let last_index = self.in_memory.last_index();
        // A log that grew or shrank has changed at the first index that only the longer version has,
        // whatever the node reports.
        let index_past_shorter_log = last_index.min(state.last_index) + 1;
        let reported_first_changed_index = state.changed_from.unwrap_or(Index::MAX).max(1);
        ReportedLogChange {
            from_index: reported_first_changed_index.min(index_past_shorter_log),
            is_consistent_with_length: reported_first_changed_index <= index_past_shorter_log
                || state.last_index == last_index,
            has_plausible_size: state
                .last_index
                .saturating_sub(reported_first_changed_index.min(index_past_shorter_log))
                < MAX_CHANGED_ENTRIES,
        }
    }

    /// Pads the log up to `last_index` with placeholder entries that no other log has. This is needed if a
    /// replica has a snapshot that matches no observed log.
    #[inline]
    fn pad_memory_log(&mut self, last_index: Index) {
        while self.in_memory.last_index() < last_index {
            self.in_memory.push(Entry { term: 0, command: None });
        }
    }

    /// Copies the hashes of the durable entries after `last_index` from the in-memory log to
    /// `disk_only_hashes`. Call this before changing those entries in memory, or their hashes are lost.
    #[inline]
    fn unshare_entries_after(&mut self, last_index: Index) {
        while self.common_index > last_index {
            self.disk_only_hashes.push_front(
                self.in_memory
                    .recent_hash_at(self.common_index)
                    .expect("memory reaches up to where both agree"),
            );
            self.common_index -= 1;
        }
    }

    /// Extends the shared prefix over entries that memory and disk have in common. Call this after memory changes.
    fn extend_shared_prefix(&mut self) {
        while self.disk_only_hashes.front().is_some_and(|prefix_hash| {
            self.in_memory.recent_hash_at(self.common_index + 1) == Some(*prefix_hash)
        }) {
            self.disk_only_hashes.pop_front();
            self.common_index += 1;
        }
    }
}

/// A log change that a node reported, validated against the length of its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReportedLogChange {
    /// The lowest index that must be read.
    pub(crate) from_index: Index,
    /// False if the log's new length proves that it changed below the index that the node reported.
    pub(crate) is_consistent_with_length: bool,
    /// False if implausibly many entries changed, so that reading them could exhaust memory.
    pub(crate) has_plausible_size: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    /// A plain copy of a log, compacted entries included, with which the tests compare `TrackedLog`.
    #[derive(Clone, Debug, Default)]
    struct ReferenceLog {
        entries: Vec<Entry>,
        compacted_count: usize,
    }

    impl Observe for ReferenceLog {
        fn look(&self) -> Observation {
            unreachable!("the log is told what has changed")
        }

        fn entry(&self, index: Index) -> Entry {
            assert!(index as usize > self.compacted_count, "entry {index} was compacted");
            self.entries[index as usize - 1]
        }

        fn snapshot(&self) -> (Index, Term) {
            (
                self.compacted_count as Index,
                self.compacted_count
                    .checked_sub(1)
                    .map_or(0, |last_position| self.entries[last_position].term),
            )
        }

        fn seen(&mut self) {}
    }

    impl ReferenceLog {
        /// Replaces the entries after `from_index`, except for compacted entries. Returns the index of the last
        /// entry that was kept.
        fn replace_suffix(&mut self, from_index: usize, terms: &[u64]) -> usize {
            let kept_count = from_index.min(self.entries.len()).max(self.compacted_count);
            self.entries.truncate(kept_count);
            self.entries.extend(entries_with_terms(terms));
            kept_count
        }

        /// Replaces the whole log by a snapshot of another log, followed by the entries of `suffix_terms`.
        fn install_snapshot(&mut self, terms: &[u64], suffix_terms: &[u64]) {
            self.entries = entries_with_terms(terms).chain(entries_with_terms(suffix_terms)).collect();
            self.compacted_count = terms.len();
        }
    }

    fn entries_with_terms(terms: &[u64]) -> impl Iterator<Item = Entry> {
        terms.iter().map(|&term| Entry { term, command: None })
    }

    fn prefix_hashes_of(log: &[Entry]) -> PrefixHashes {
        let mut hashes = PrefixHashes::default();
        for entry in log {
            hashes.push(*entry);
        }
        hashes
    }

    /// A log event: the in-memory or durable log changes from an index on, a snapshot replaces a prefix or the
    /// whole log, or the node restarts from its disk.
    #[derive(Clone, Debug)]
    enum LogEvent {
        WriteMemory(usize, Vec<u64>),
        WriteDisk(usize, Vec<u64>),
        SyncToDisk(usize),
        CompactMemory(usize),
        PersistSnapshot(Vec<u64>, Vec<u64>),
        InstallSnapshot(Vec<u64>, Vec<u64>),
        Restart,
    }

    fn log_event_strategy() -> impl Strategy<Value = LogEvent> {
        let terms = || prop::collection::vec(1..3_u64, 0..5);
        prop_oneof![
            3 => (0..9_usize, terms()).prop_map(|(from_index, terms)| LogEvent::WriteMemory(from_index, terms)),
            1 => (0..9_usize, terms()).prop_map(|(from_index, terms)| LogEvent::WriteDisk(from_index, terms)),
            3 => (0..9_usize).prop_map(LogEvent::SyncToDisk),
            1 => (0..9_usize).prop_map(LogEvent::CompactMemory),
            1 => (terms(), terms()).prop_map(|(terms, suffix_terms)| LogEvent::PersistSnapshot(terms, suffix_terms)),
            1 => (terms(), terms()).prop_map(|(terms, suffix_terms)| LogEvent::InstallSnapshot(terms, suffix_terms)),
            1 => Just(LogEvent::Restart),
        ]
    }

    /// A [`TrackedLog`] under test, and full copies of the in-memory and durable logs as the reference.
    #[derive(Debug, Default)]
    struct LogFixture {
        log: TrackedLog,
        memory: ReferenceLog,
        disk: ReferenceLog,
    }

    impl LogFixture {
        /// Applies an event to the log and the reference. Returns the index from which to read the in-memory log.
        fn apply(&mut self, event: LogEvent) -> usize {
            let Self { log, memory, disk } = self;
            match event {
                LogEvent::WriteMemory(from_index, terms) => {
                    return memory.replace_suffix(from_index, &terms) + 1;
                }
                LogEvent::WriteDisk(from_index, terms) => {
                    let from_index = disk.replace_suffix(from_index, &terms);
                    log.write_durable(from_index as Index + 1, &disk.entries[from_index..]);
                }
                LogEvent::SyncToDisk(from_index) => {
                    let from_index = from_index
                        .min(disk.entries.len())
                        .min(memory.entries.len())
                        .max(disk.compacted_count);
                    let synced_entries = memory.entries.get(from_index..).unwrap_or_default();
                    disk.entries.truncate(from_index);
                    disk.entries.extend_from_slice(synced_entries);
                    log.write_durable(from_index as Index + 1, synced_entries);
                }
                LogEvent::CompactMemory(last_index) => {
                    memory.compacted_count = last_index.min(memory.entries.len()).max(memory.compacted_count)
                }
                LogEvent::PersistSnapshot(terms, suffix_terms) => self.write_snapshot(&terms, &suffix_terms),
                LogEvent::InstallSnapshot(terms, suffix_terms) => {
                    let snapshot_hashes = prefix_hashes_of(&entries_with_terms(&terms).collect::<Vec<_>>());
                    let from_index =
                        log.in_memory.common_index(&snapshot_hashes, snapshot_hashes.last_index());
                    log.replace_memory_suffix(
                        from_index,
                        snapshot_hashes.hashes_between(from_index, snapshot_hashes.last_index()),
                    );
                    memory.install_snapshot(&terms, &suffix_terms);
                    return memory.compacted_count + 1;
                }
                LogEvent::Restart => {
                    memory.clone_from(disk);
                    log.recover_from_disk(disk.snapshot());
                    return log.in_memory.last_index() as usize + 1;
                }
            }
            self.memory.entries.len() + 1
        }

        /// Persists a snapshot in the same way as `Checks::on_durable_snapshot`.
        fn write_snapshot(&mut self, terms: &[u64], suffix_terms: &[u64]) {
            let snapshot_hashes = prefix_hashes_of(&entries_with_terms(terms).collect::<Vec<_>>());
            let from_index = self.log.in_memory.common_index(&snapshot_hashes, snapshot_hashes.last_index());
            self.log.replace_disk_suffix(
                from_index,
                snapshot_hashes.hashes_between(from_index, snapshot_hashes.last_index()),
            );
            self.disk.install_snapshot(terms, suffix_terms);
            self.log.write_durable(snapshot_hashes.last_index() + 1, &self.disk.entries[terms.len()..]);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 1_000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
        })]

        /// A [`TrackedLog`] must agree with full copies of the in-memory and durable logs, and must never read a
        /// compacted entry.
        #[test]
        fn tracked_log_matches_full_copies_of_memory_and_disk_logs(events in prop::collection::vec(log_event_strategy(), 1..40)) {
            let mut fixture = LogFixture::default();
            for event in events {
                let changed_from = fixture.apply(event);
                let LogFixture { log, memory, disk } = &mut fixture;
                let snapshot_changed = log.snapshot != memory.snapshot();
                prop_assert_eq!(log.update_snapshot(memory.snapshot()), snapshot_changed);
                prop_assert!(!log.update_snapshot(memory.snapshot()), "it is taken note of");
                log.read_changes(&*memory, changed_from as Index, memory.entries.len() as Index, |_, _, _| ());
                let (memory_hashes, disk_hashes) = (prefix_hashes_of(&memory.entries), prefix_hashes_of(&disk.entries));
                prop_assert_eq!(log.in_memory.last_index(), memory_hashes.last_index());
                prop_assert_eq!(log.last_durable_index(), disk_hashes.last_index());
                let common_len = memory.entries.iter().zip(&disk.entries).take_while(|(a, b)| a == b).count();
                prop_assert_eq!(log.common_index, common_len as Index);
                for index in 0..=12 {
                    prop_assert_eq!(log.in_memory.hash_at(index), memory_hashes.hash_at(index), "memory at {}", index);
                    prop_assert_eq!(log.durable_hash_at(index), disk_hashes.hash_at(index), "disk at {}", index);
                }
            }
        }
    }
}

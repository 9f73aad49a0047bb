//! One node's log as prefix ids: the in-memory log as of the last observation, and the durable log.
//!
//! The checkers need both to answer two questions: is an acknowledged entry durable, and did a node recover the log
//! that it had? The part that both logs have in common is stored once, so a restart reads only the entries that were
//! not synced and never the whole log again.

use crate::observe::{Observation, Observe};
use crate::state::prefix_ids::{PrefixId, PrefixIds, extend_id};
use crate::types::{Entry, Index, Term};
use std::collections::VecDeque;

/// The max number of entries that may change between two observations. A larger change is not read, because
/// a bogus index must not allocate gigabytes.
pub(crate) const MAX_CHANGE_LEN: u64 = 1 << 22;

/// How a log in memory really changed between two observations, whatever the replica reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LogChange {
    /// The first index that was added, replaced or removed.
    pub(crate) from: Index,
    /// The index of the last entry before the change.
    pub(crate) last_before: Index,
}

impl LogChange {
    /// Returns true if entries were removed or replaced.
    pub(crate) fn removes_entries(self) -> bool {
        self.from <= self.last_before
    }
}

/// A node's log in memory and on disk.
#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    /// The log in memory as of the last observation. After a crash: as of the last observation before the crash.
    pub(crate) memory: PrefixIds,
    /// Memory and disk hold the same entries up to this index, and each of them was observed in memory.
    common_index: Index,
    /// The ids of the durable entries after `common_index`.
    disk_only: VecDeque<PrefixId>,
    /// The snapshot in memory at the last observation: the last index that it covers, and the term of that entry.
    snapshot: (Index, Term),
}

impl Log {
    /// Removes all entries and keeps the allocations.
    pub(crate) fn clear(&mut self) {
        self.memory.truncate(0);
        self.disk_only.clear();
        (self.common_index, self.snapshot) = (0, (0, 0));
    }

    /// The index of the last durable entry.
    #[inline]
    pub(crate) fn last_durable(&self) -> Index {
        self.common_index + self.disk_only.len() as Index
    }

    /// The id of the durable log up to `index`; `None` after its end.
    #[inline]
    pub(crate) fn durable(&self, index: Index) -> Option<PrefixId> {
        match index.checked_sub(self.common_index + 1) {
            None => self.memory.id(index),
            Some(offset) => self.disk_only.get(usize::try_from(offset).ok()?).copied(),
        }
    }

    /// Replaces the durable log from index `from` on. Returns true if durable entries were replaced or removed.
    ///
    /// Entries that would leave a gap in the log change nothing.
    #[inline]
    pub(crate) fn write_durable(&mut self, from: Index, entries: &[Entry]) -> bool {
        let last_before = self.last_durable();
        if from == 0 || from > last_before + 1 {
            return false;
        }
        self.common_index = self.common_index.min(from - 1);
        self.disk_only.truncate((from - 1 - self.common_index) as usize);
        let mut id = self.durable(from - 1).expect("the disk reaches up to there");
        for &entry in entries {
            id = extend_id(id, entry);
            // While the disk agrees with memory, extend the shared prefix instead of storing the id twice.
            if self.disk_only.is_empty() && self.memory.id(self.common_index + 1) == Some(id) {
                self.common_index += 1;
            } else {
                self.disk_only.push_back(id);
            }
        }
        from <= last_before
    }

    /// Returns true if the disk's log ends at `last` after `suffix` is written. False if `suffix` would leave a gap.
    pub(crate) fn ends_at_after_write(&self, suffix: Option<(Index, &[Entry])>, last: Index) -> bool {
        match suffix {
            None => self.last_durable() == last,
            Some((from, entries)) => {
                (1..=self.last_durable() + 1).contains(&from) && from - 1 + entries.len() as Index == last
            }
        }
    }

    /// Resets the in-memory log to the durable log after a restart. The ids up to `common_index` and up
    /// to the snapshot come from the disk; later entries are read from the replica again.
    pub(crate) fn recover(&mut self, snapshot: (Index, Term)) {
        self.memory.truncate(self.common_index);
        // Compacted entries cannot be read from the replica, so take their ids from the disk.
        while self.common_index < snapshot.0
            && let Some(id) = self.disk_only.pop_front()
        {
            self.memory.extend([id]);
            self.common_index += 1;
        }
        self.snapshot = snapshot;
    }

    /// Records the in-memory snapshot. Returns true if it changed since the last observation.
    pub(crate) fn update_snapshot(&mut self, snapshot: (Index, Term)) -> bool {
        std::mem::replace(&mut self.snapshot, snapshot) != snapshot
    }

    /// Replaces the in-memory log after `from` with these ids. Both the old and the new log contain `from`.
    pub(crate) fn replace_memory(&mut self, from: Index, ids: &[PrefixId]) {
        self.split_after(from);
        self.memory.truncate(from);
        self.memory.extend(ids.iter().copied());
        self.merge_common();
    }

    /// Sets the durable log to the in-memory log up to `from`, followed by these ids, which differ from memory.
    pub(crate) fn replace_disk(&mut self, from: Index, ids: &[PrefixId]) {
        self.common_index = from;
        self.disk_only.clear();
        self.disk_only.extend(ids);
    }

    /// Reads the changed part of a replica's log, from `from` to `last`. `from` is at most one past the end of the
    /// known log.
    ///
    /// `on_entry` is called for every index from the first real difference on, with the entry and its id.
    pub(crate) fn read_changes(
        &mut self,
        replica: &(impl Observe + ?Sized),
        from: Index,
        last: Index,
        mut on_entry: impl FnMut(Index, Entry, PrefixId),
    ) -> Option<LogChange> {
        let snapshot_index = replica.snapshot().0;
        self.pad_to(snapshot_index.min(last));
        let last_before = self.memory.last_index();
        let mut index = from.max(snapshot_index.saturating_add(1));
        // A replica may report too low an index, so skip the entries that did not really change.
        while index <= last.min(last_before) {
            let id = self.memory.id_after(index - 1, replica.entry(index));
            if Some(id) != self.memory.id(index) {
                break;
            }
            index += 1;
        }
        if index > last && last == last_before {
            return None;
        }
        let change = LogChange { from: index, last_before };
        // The disk keeps the old entries until it is written too, so save their ids first.
        self.split_after(index - 1);
        self.memory.truncate(index - 1);
        while index <= last {
            let entry = replica.entry(index);
            on_entry(index, entry, self.memory.push(entry));
            index += 1;
        }
        self.merge_common();
        Some(change)
    }

    /// Validates the change that an observation reports, and returns the index from which to read the log.
    pub(crate) fn reported_change(&self, state: &Observation) -> ReportedChange {
        let last = self.memory.last_index();
        // A change of length implies a change just after the shorter log, whatever was reported.
        let implied_from = last.min(state.last_index) + 1;
        let reported_from = state.changed_from.unwrap_or(Index::MAX).max(1);
        ReportedChange {
            from: reported_from.min(implied_from),
            is_consistent: reported_from <= implied_from || state.last_index == last,
            is_plausible: state.last_index.saturating_sub(reported_from.min(implied_from)) < MAX_CHANGE_LEN,
        }
    }

    /// Pads the log up to `last` with placeholder entries that no other log has. This is needed if a replica has
    /// a snapshot of an unknown log.
    fn pad_to(&mut self, last: Index) {
        while self.memory.last_index() < last {
            self.memory.push(Entry { term: 0, command: None });
        }
    }

    /// Copies the shared ids after `last` to the disk-only part. Call this before the in-memory log changes there.
    fn split_after(&mut self, last: Index) {
        while self.common_index > last {
            self.disk_only.push_front(
                self.memory.id(self.common_index).expect("memory reaches up to where both agree"),
            );
            self.common_index -= 1;
        }
    }

    /// Extends the shared prefix over entries that memory and disk have in common. Call this after memory changes.
    fn merge_common(&mut self) {
        while self.disk_only.front().is_some_and(|id| self.memory.id(self.common_index + 1) == Some(*id)) {
            self.disk_only.pop_front();
            self.common_index += 1;
        }
    }
}

/// The reported change of a log, compared with the length of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReportedChange {
    /// The lowest index that must be read.
    pub(crate) from: Index,
    /// False if the length of the log proves a change below the reported index.
    pub(crate) is_consistent: bool,
    /// False if the change is too large to be read.
    pub(crate) is_plausible: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    /// A log that is stored in full, and the number of its entries that a snapshot covers.
    #[derive(Clone, Debug, Default)]
    struct FullLog {
        log: Vec<Entry>,
        compacted: usize,
    }

    impl Observe for FullLog {
        fn look(&self) -> Observation {
            unreachable!("the log is told what has changed")
        }

        fn entry(&self, index: Index) -> Entry {
            assert!(index as usize > self.compacted, "nobody has [{index}] any more");
            self.log[index as usize - 1]
        }

        fn snapshot(&self) -> (Index, Term) {
            (self.compacted as Index, self.compacted.checked_sub(1).map_or(0, |last| self.log[last].term))
        }

        fn seen(&mut self) {}
    }

    impl FullLog {
        /// Replaces the log after `from`, but no entries that a snapshot covers. Returns the index after which it
        /// changed.
        fn replace(&mut self, from: usize, terms: &[u64]) -> usize {
            let keep = from.min(self.log.len()).max(self.compacted);
            self.log.truncate(keep);
            self.log.extend(entries(terms));
            keep
        }

        /// Replaces the whole log by a snapshot of another log, followed by the entries of `tail`.
        fn install(&mut self, terms: &[u64], tail: &[u64]) {
            self.log = entries(terms).chain(entries(tail)).collect();
            self.compacted = terms.len();
        }
    }

    fn entries(terms: &[u64]) -> impl Iterator<Item = Entry> {
        terms.iter().map(|&term| Entry { term, command: None })
    }

    fn ids(log: &[Entry]) -> PrefixIds {
        let mut prefixes = PrefixIds::default();
        for entry in log {
            prefixes.push(*entry);
        }
        prefixes
    }

    /// A log event: the in-memory or durable log changes from an index on, a snapshot replaces a prefix or the
    /// whole log, or the node restarts from its disk.
    #[derive(Clone, Debug)]
    enum LogEvent {
        Memory(usize, Vec<u64>),
        Disk(usize, Vec<u64>),
        Synced(usize),
        Compacted(usize),
        Snapshot(Vec<u64>, Vec<u64>),
        Installed(Vec<u64>, Vec<u64>),
        Restart,
    }

    fn log_event() -> impl Strategy<Value = LogEvent> {
        let terms = || prop::collection::vec(1..3_u64, 0..5);
        prop_oneof![
            3 => (0..9_usize, terms()).prop_map(|(from, terms)| LogEvent::Memory(from, terms)),
            1 => (0..9_usize, terms()).prop_map(|(from, terms)| LogEvent::Disk(from, terms)),
            3 => (0..9_usize).prop_map(LogEvent::Synced),
            1 => (0..9_usize).prop_map(LogEvent::Compacted),
            1 => (terms(), terms()).prop_map(|(terms, tail)| LogEvent::Snapshot(terms, tail)),
            1 => (terms(), terms()).prop_map(|(terms, tail)| LogEvent::Installed(terms, tail)),
            1 => Just(LogEvent::Restart),
        ]
    }

    /// A [`Log`] under test, and full copies of the in-memory and durable logs as the reference.
    #[derive(Debug, Default)]
    struct Fixture {
        log: Log,
        memory: FullLog,
        disk: FullLog,
    }

    impl Fixture {
        /// Applies an event to the log and the reference. Returns the index from which to read the in-memory log.
        fn apply(&mut self, event: LogEvent) -> usize {
            let Self { log, memory, disk } = self;
            match event {
                LogEvent::Memory(from, terms) => return memory.replace(from, &terms) + 1,
                LogEvent::Disk(from, terms) => {
                    let from = disk.replace(from, &terms);
                    log.write_durable(from as Index + 1, &disk.log[from..]);
                }
                LogEvent::Synced(from) => {
                    let from = from.min(disk.log.len()).min(memory.log.len()).max(disk.compacted);
                    let rest = memory.log.get(from..).unwrap_or_default();
                    disk.log.truncate(from);
                    disk.log.extend_from_slice(rest);
                    log.write_durable(from as Index + 1, rest);
                }
                LogEvent::Compacted(last) => {
                    memory.compacted = last.min(memory.log.len()).max(memory.compacted)
                }
                LogEvent::Snapshot(terms, tail) => self.write_snapshot(&terms, &tail),
                LogEvent::Installed(terms, tail) => {
                    let snapshot_ids = ids(&entries(&terms).collect::<Vec<_>>());
                    let from = log.memory.common_index(&snapshot_ids, snapshot_ids.last_index());
                    log.replace_memory(from, snapshot_ids.between(from, snapshot_ids.last_index()));
                    memory.install(&terms, &tail);
                    return memory.compacted + 1;
                }
                LogEvent::Restart => {
                    memory.clone_from(disk);
                    log.recover(disk.snapshot());
                    return log.memory.last_index() as usize + 1;
                }
            }
            self.memory.log.len() + 1
        }

        /// Puts a snapshot on the disk in the way the checks do.
        fn write_snapshot(&mut self, terms: &[u64], tail: &[u64]) {
            let snapshot_ids = ids(&entries(terms).collect::<Vec<_>>());
            let from = self.log.memory.common_index(&snapshot_ids, snapshot_ids.last_index());
            self.log.replace_disk(from, snapshot_ids.between(from, snapshot_ids.last_index()));
            self.disk.install(terms, tail);
            self.log.write_durable(snapshot_ids.last_index() + 1, &self.disk.log[terms.len()..]);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 1_000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
        })]

        /// A [`Log`] gives the same answers as two complete logs, and it never reads an entry that a snapshot covers.
        #[test]
        fn shared_prefix_log_matches_separate_memory_and_disk_logs(events in prop::collection::vec(log_event(), 1..40)) {
            let mut fixture = Fixture::default();
            for event in events {
                let changed_from = fixture.apply(event);
                let Fixture { log, memory, disk } = &mut fixture;
                let snapshot_changed = log.snapshot != memory.snapshot();
                prop_assert_eq!(log.update_snapshot(memory.snapshot()), snapshot_changed);
                prop_assert!(!log.update_snapshot(memory.snapshot()), "it is taken note of");
                log.read_changes(&*memory, changed_from as Index, memory.log.len() as Index, |_, _, _| ());
                let (in_memory, on_disk) = (ids(&memory.log), ids(&disk.log));
                prop_assert_eq!(log.memory.last_index(), in_memory.last_index());
                prop_assert_eq!(log.last_durable(), on_disk.last_index());
                let common = memory.log.iter().zip(&disk.log).take_while(|(a, b)| a == b).count();
                prop_assert_eq!(log.common_index, common as Index);
                for index in 0..=12 {
                    prop_assert_eq!(log.memory.id(index), in_memory.id(index), "memory at {}", index);
                    prop_assert_eq!(log.durable(index), on_disk.id(index), "disk at {}", index);
                }
            }
        }
    }
}

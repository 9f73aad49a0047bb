//! The log of one node as ids: the log in memory as of the last observation, and the log on disk.
//!
//! The checkers need both to answer two questions: is an acknowledged entry durable, and did a node recover the log
//! that it had? The part that both logs have in common is stored once, so a restart reads only the entries that were
//! not synced and never the whole log again.

use crate::observe::{Observation, Observe};
use crate::state::prefix_ids::{Id, Prefixes, extended};
use crate::types::{Entry, Index, Term};
use std::collections::VecDeque;

/// The largest change of a log between two observations, in entries. The checks do not follow a larger change, because
/// a wrong number must not allocate gigabytes.
pub(crate) const LONGEST_CHANGE: u64 = 1 << 22;

/// How a log in memory really changed between two observations, whatever the replica reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Change {
    /// The first index that was added, replaced or removed.
    pub(crate) from: Index,
    /// The index of the last entry before the change.
    pub(crate) last_before: Index,
}

impl Change {
    /// Returns true if entries were removed or replaced.
    pub(crate) fn removed(self) -> bool {
        self.from <= self.last_before
    }
}

/// A node's log in memory and on disk.
#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    /// The log in memory as of the last observation. After a crash: as of the last observation before the crash.
    pub(crate) memory: Prefixes,
    /// Memory and disk hold the same entries up to this index, and each of them was observed in memory.
    agreed: Index,
    /// The ids of the entries that the disk holds after `agreed`.
    apart: VecDeque<Id>,
    /// The snapshot in memory at the last observation: the last index that it covers, and the term of that entry.
    covered: (Index, Term),
}

impl Log {
    /// Removes all entries and keeps the allocations.
    pub(crate) fn clear(&mut self) {
        self.memory.keep(0);
        self.apart.clear();
        (self.agreed, self.covered) = (0, (0, 0));
    }

    /// The index of the last durable entry.
    #[inline]
    pub(crate) fn last_durable(&self) -> Index {
        self.agreed + self.apart.len() as Index
    }

    /// The id of the durable log up to `index`; `None` after its end.
    #[inline]
    pub(crate) fn durable(&self, index: Index) -> Option<Id> {
        match index.checked_sub(self.agreed + 1) {
            None => self.memory.id(index),
            Some(place) => self.apart.get(usize::try_from(place).ok()?).copied(),
        }
    }

    /// The disk's log from index `from` on is now `entries`. Returns true if durable entries were replaced or removed.
    ///
    /// Entries that would leave a gap in the log change nothing.
    #[inline]
    pub(crate) fn became_durable(&mut self, from: Index, entries: &[Entry]) -> bool {
        let last_before = self.last_durable();
        if from == 0 || from > last_before + 1 {
            return false;
        }
        self.agreed = self.agreed.min(from - 1);
        self.apart.truncate((from - 1 - self.agreed) as usize);
        let mut id = self.durable(from - 1).expect("the disk reaches up to there");
        for &entry in entries {
            id = extended(id, entry);
            if self.apart.is_empty() && self.memory.id(self.agreed + 1) == Some(id) {
                self.agreed += 1;
            } else {
                self.apart.push_back(id);
            }
        }
        from <= last_before
    }

    /// Returns true if the disk's log ends at `last` after `suffix` is written. False if `suffix` would leave a gap.
    pub(crate) fn becomes(&self, suffix: Option<(Index, &[Entry])>, last: Index) -> bool {
        match suffix {
            None => self.last_durable() == last,
            Some((from, entries)) => {
                (1..=self.last_durable() + 1).contains(&from) && from - 1 + entries.len() as Index == last
            }
        }
    }

    /// The node starts again: its memory is what the disk holds. The ids up to `agreed` and up to the snapshot are
    /// taken from the disk; later entries are read from the replica again.
    pub(crate) fn recover(&mut self, covered: (Index, Term)) {
        self.memory.keep(self.agreed);
        while self.agreed < covered.0
            && let Some(id) = self.apart.pop_front()
        {
            self.memory.extend([id]);
            self.agreed += 1;
        }
        self.covered = covered;
    }

    /// Records the snapshot in memory. Returns true if it is not the one of the last observation.
    pub(crate) fn is_covered_anew(&mut self, covered: (Index, Term)) -> bool {
        std::mem::replace(&mut self.covered, covered) != covered
    }

    /// The log in memory after `from` is now the one with these ids. Both the old and the new log contain `from`.
    pub(crate) fn memory_becomes(&mut self, from: Index, ids: &[Id]) {
        self.part(from);
        self.memory.keep(from);
        self.memory.extend(ids.iter().copied());
        self.meet();
    }

    /// The disk's log is now the log in memory up to `from`, followed by these ids, which differ from the memory.
    pub(crate) fn disk_becomes(&mut self, from: Index, ids: &[Id]) {
        self.agreed = from;
        self.apart.clear();
        self.apart.extend(ids);
    }

    /// Reads the changed part of a replica's log, from `from` to `last`. `from` is at most one past the end of the
    /// known log.
    ///
    /// `each` is called for every index from the first real difference on, with the entry and its id.
    pub(crate) fn follow(
        &mut self,
        replica: &(impl Observe + ?Sized),
        from: Index,
        last: Index,
        mut each: impl FnMut(Index, Entry, Id),
    ) -> Option<Change> {
        let covered = replica.snapshot().0;
        self.stand_in(covered.min(last));
        let last_before = self.memory.last_index();
        let mut index = from.max(covered.saturating_add(1));
        while index <= last.min(last_before) {
            let id = self.memory.after(index - 1, replica.entry(index));
            if Some(id) != self.memory.id(index) {
                break;
            }
            index += 1;
        }
        if index > last && last == last_before {
            return None;
        }
        let change = Change { from: index, last_before };
        self.part(index - 1);
        self.memory.keep(index - 1);
        while index <= last {
            let entry = replica.entry(index);
            each(index, entry, self.memory.push(entry));
            index += 1;
        }
        self.meet();
        Some(change)
    }

    /// The index from which the log must be read after this observation, and whether the reported change can be true.
    pub(crate) fn claim(&self, look: &Observation) -> Claim {
        let last = self.memory.last_index();
        let unsaid = last.min(look.last_index) + 1;
        let said = look.changed_from.unwrap_or(Index::MAX).max(1);
        Claim {
            from: said.min(unsaid),
            honest: said <= unsaid || look.last_index == last,
            believable: look.last_index.saturating_sub(said.min(unsaid)) < LONGEST_CHANGE,
        }
    }

    /// Fills the log up to `last` with entries that no other log has. This is needed if a replica has a snapshot and
    /// the checks do not know which log it covers.
    fn stand_in(&mut self, last: Index) {
        while self.memory.last_index() < last {
            self.memory.push(Entry { term: 0, command: None });
        }
    }

    /// Call before memory changes after `last`: copies the ids that only the disk will hold from then on.
    fn part(&mut self, last: Index) {
        while self.agreed > last {
            self.apart
                .push_front(self.memory.id(self.agreed).expect("memory reaches up to where both agree"));
            self.agreed -= 1;
        }
    }

    /// Call after memory has changed: the disk may hold the same entries again.
    fn meet(&mut self) {
        while self.apart.front().is_some_and(|id| self.memory.id(self.agreed + 1) == Some(*id)) {
            self.apart.pop_front();
            self.agreed += 1;
        }
    }
}

/// The reported change of a log, compared with the length of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Claim {
    /// The lowest index that must be read.
    pub(crate) from: Index,
    /// False if the length of the log proves a change below the reported index.
    pub(crate) honest: bool,
    /// False if the change is too large to be followed.
    pub(crate) believable: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    /// A log that is stored in full, and the number of its entries that a snapshot covers.
    #[derive(Clone, Debug, Default)]
    struct Plain {
        log: Vec<Entry>,
        covered: usize,
    }

    impl Observe for Plain {
        fn look(&self) -> Observation {
            unreachable!("the log is told what has changed")
        }

        fn entry(&self, index: Index) -> Entry {
            assert!(index as usize > self.covered, "nobody has [{index}] any more");
            self.log[index as usize - 1]
        }

        fn snapshot(&self) -> (Index, Term) {
            (self.covered as Index, self.covered.checked_sub(1).map_or(0, |last| self.log[last].term))
        }

        fn seen(&mut self) {}
    }

    impl Plain {
        /// Replaces the log after `from`, but no entries that a snapshot covers. Returns the index after which it
        /// changed.
        fn replace(&mut self, from: usize, terms: &[u64]) -> usize {
            let keep = from.min(self.log.len()).max(self.covered);
            self.log.truncate(keep);
            self.log.extend(entries(terms));
            keep
        }

        /// Replaces the whole log by a snapshot of another log, followed by the entries of `tail`.
        fn install(&mut self, terms: &[u64], tail: &[u64]) {
            self.log = entries(terms).chain(entries(tail)).collect();
            self.covered = terms.len();
        }
    }

    fn entries(terms: &[u64]) -> impl Iterator<Item = Entry> {
        terms.iter().map(|&term| Entry { term, command: None })
    }

    fn ids(log: &[Entry]) -> Prefixes {
        let mut prefixes = Prefixes::default();
        for entry in log {
            prefixes.push(*entry);
        }
        prefixes
    }

    /// What can happen to a node: its log in memory or on disk changes from an index on, a snapshot replaces some of
    /// its own entries or the whole log, or the node restarts with what its disk holds.
    #[derive(Clone, Debug)]
    enum Happens {
        Memory(usize, Vec<u64>),
        Disk(usize, Vec<u64>),
        Synced(usize),
        Compacted(usize),
        Snapshot(Vec<u64>, Vec<u64>),
        Installed(Vec<u64>, Vec<u64>),
        Restart,
    }

    fn happens() -> impl Strategy<Value = Happens> {
        let terms = || prop::collection::vec(1..3_u64, 0..5);
        prop_oneof![
            3 => (0..9_usize, terms()).prop_map(|(from, terms)| Happens::Memory(from, terms)),
            1 => (0..9_usize, terms()).prop_map(|(from, terms)| Happens::Disk(from, terms)),
            3 => (0..9_usize).prop_map(Happens::Synced),
            1 => (0..9_usize).prop_map(Happens::Compacted),
            1 => (terms(), terms()).prop_map(|(terms, tail)| Happens::Snapshot(terms, tail)),
            1 => (terms(), terms()).prop_map(|(terms, tail)| Happens::Installed(terms, tail)),
            1 => Just(Happens::Restart),
        ]
    }

    /// The two logs of a node: once in a [`Log`], and once in full.
    #[derive(Debug, Default)]
    struct Both {
        log: Log,
        memory: Plain,
        disk: Plain,
    }

    impl Both {
        /// Applies one event to both. Returns the index from which on the log in memory must be read.
        fn meets(&mut self, one: Happens) -> usize {
            let Self { log, memory, disk } = self;
            match one {
                Happens::Memory(from, terms) => return memory.replace(from, &terms) + 1,
                Happens::Disk(from, terms) => {
                    let from = disk.replace(from, &terms);
                    log.became_durable(from as Index + 1, &disk.log[from..]);
                }
                Happens::Synced(from) => {
                    let from = from.min(disk.log.len()).min(memory.log.len()).max(disk.covered);
                    let rest = memory.log.get(from..).unwrap_or_default();
                    disk.log.truncate(from);
                    disk.log.extend_from_slice(rest);
                    log.became_durable(from as Index + 1, rest);
                }
                Happens::Compacted(last) => memory.covered = last.min(memory.log.len()).max(memory.covered),
                Happens::Snapshot(terms, tail) => self.disk_has_snapshot(&terms, &tail),
                Happens::Installed(terms, tail) => {
                    let named = ids(&entries(&terms).collect::<Vec<_>>());
                    let from = log.memory.common(&named, named.last_index());
                    log.memory_becomes(from, named.between(from, named.last_index()));
                    memory.install(&terms, &tail);
                    return memory.covered + 1;
                }
                Happens::Restart => {
                    memory.clone_from(disk);
                    log.recover(disk.snapshot());
                    return log.memory.last_index() as usize + 1;
                }
            }
            self.memory.log.len() + 1
        }

        /// Puts a snapshot on the disk in the way the checks do.
        fn disk_has_snapshot(&mut self, terms: &[u64], tail: &[u64]) {
            let named = ids(&entries(terms).collect::<Vec<_>>());
            let from = self.log.memory.common(&named, named.last_index());
            self.log.disk_becomes(from, named.between(from, named.last_index()));
            self.disk.install(terms, tail);
            self.log.became_durable(named.last_index() + 1, &self.disk.log[terms.len()..]);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 1_000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
        })]

        /// A [`Log`] gives the same answers as two complete logs, and it never reads an entry that a snapshot covers.
        #[test]
        fn what_is_kept_once_is_known_twice(story in prop::collection::vec(happens(), 1..40)) {
            let mut both = Both::default();
            for one in story {
                let changed = both.meets(one);
                let Both { log, memory, disk } = &mut both;
                let anew = log.covered != memory.snapshot();
                prop_assert_eq!(log.is_covered_anew(memory.snapshot()), anew);
                prop_assert!(!log.is_covered_anew(memory.snapshot()), "it is taken note of");
                log.follow(&*memory, changed as Index, memory.log.len() as Index, |_, _, _| ());
                let (in_memory, on_disk) = (ids(&memory.log), ids(&disk.log));
                prop_assert_eq!(log.memory.last_index(), in_memory.last_index());
                prop_assert_eq!(log.last_durable(), on_disk.last_index());
                let common = memory.log.iter().zip(&disk.log).take_while(|(a, b)| a == b).count();
                prop_assert_eq!(log.agreed, common as Index);
                for index in 0..=12 {
                    prop_assert_eq!(log.memory.id(index), in_memory.id(index), "memory at {}", index);
                    prop_assert_eq!(log.durable(index), on_disk.id(index), "disk at {}", index);
                }
            }
        }
    }
}

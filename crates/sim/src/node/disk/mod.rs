//! A node's disk: which records are durable, which still wait for a sync, and which faults can happen.
//!
//! A record (hard state, snapshot, replaced suffix of the log, or several of these) is atomic. Records become durable
//! in the order in which they were written. A sync makes all earlier records durable once its drawn latency has passed,
//! and syncs of one disk run one after the other. A cluster of correct replicas survives every fault in this list
//! except a wipe:
//!
//! - **Power loss** keeps a drawn prefix of the records that no finished sync covers, and loses the rest. No other node
//!   knows of the lost records, because a correct replica sends nothing that depends on a record before its sync has
//!   finished.
//! - **A torn record**: the first lost record may be partly on the disk. Its checksum does not match, so the next start
//!   cuts it off, and it counts as lost. The replica gets to see it all the same ([`Torn`]), because an incorrect
//!   replica could read it and believe it.
//! - **A stall** delays syncs until it ends. The process waits, or continues without them. It is slow, not wrong.
//! - **A failing disk** answers writes and syncs with errors. Records that were not synced before may or may not be
//!   there. **A full disk** answers writes with errors. In both cases the replica cannot promise anything any more and
//!   stops. The other nodes are still a majority, or no request is acknowledged.
//! - **Damage** to synced records is found by their checksums at the next start, and then the node does not start: a
//!   replica that has forgotten a vote or an entry that it promised is worse than one that is down. The node stays down
//!   for good, so the nemesis never damages a majority.
//! - **A wipe** leaves an empty disk that looks like a new one. Raft does not survive that: the replica may vote twice
//!   in a term, and an entry may remain on less than a majority. Only a scenario that says `beyond_raft` can wipe a
//!   disk.

pub(crate) mod metadata;
mod written;

use crate::contract_types::{HardState, Snapshot, TornRecord, breach};
use crate::node::disk::metadata::{Metadata, Update};
use crate::queue::fifo::Fifo;
use std::hash::{Hash, Hasher};
use whitewater_check::types::{Entry, Index, Nanos, Term};
use whitewater_scenario::chance::{Key, between};
use whitewater_scenario::distribution::Distribution;

/// One written record. Its entries and its snapshot are stored separately.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Record {
    /// The hard state, if it is part of the record.
    pub hard_state: Option<HardState>,
    /// Whether the record contains the next of the written snapshots.
    pub snapshot: bool,
    /// Whether the record contains the next of the written metadata updates.
    pub keeps: bool,
    /// The index from which the record replaces the log, and how many of the written entries it takes.
    pub suffix: Option<(Index, usize)>,
}

/// A sync that has not finished: how many records it covers, the token to report, and the step that asked for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Sync {
    records: usize,
    token: Option<u64>,
    step: u32,
}

/// A sync that has finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Synced {
    /// The token of an asynchronous sync; `None` when the process waits for it.
    pub token: Option<u64>,
    /// How many records became durable.
    pub records: usize,
    /// The step that asked for the sync.
    pub step: u32,
}

/// The readable part of a record that a crash has torn. A replica must not believe it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Torn {
    /// The hard state, if it was part of the record.
    pub hard_state: Option<HardState>,
    /// The index from which the record was to replace the log, and the entries that can be read: some complete ones,
    /// and of the next one only the term. `None` if the record has a snapshot, because then only the hard state can be
    /// read.
    pub suffix: Option<(Index, Vec<Entry>)>,
    /// How many entries the record had.
    pub of: usize,
}

impl Torn {
    /// The record as a replica gets to see it.
    pub(crate) fn record(&self) -> TornRecord<'_> {
        let suffix = self.suffix.as_ref().map(|(from, entries)| (*from, entries.as_slice()));
        TornRecord { hard_state: self.hard_state, suffix }
    }
}

/// Whether a disk accepts writes and syncs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Condition {
    /// It accepts both.
    #[default]
    Works,
    /// It is full: writes fail.
    Full,
    /// Writes and syncs fail.
    Failing,
}

/// The disk of one node.
#[derive(Debug, Default)]
pub(crate) struct Disk {
    hard_state: HardState,
    snapshot: Snapshot,
    /// The durable entries after the snapshot.
    log: Vec<Entry>,
    /// Records that are written and not durable, oldest first. Their entries are in the next queue.
    written: Fifo<Record>,
    entries: Fifo<Entry>,
    snapshots: Fifo<Snapshot>,
    /// What a system keeps besides hard state, log and snapshot: durable, written and not durable, and given for the
    /// next record.
    metadata: Box<Metadata>,
    keeping: Fifo<Update>,
    to_keep: Option<Box<Update>>,
    syncs: Fifo<Sync>,
    /// How many records of `written` are covered by a sync that has not finished.
    covered: usize,
    /// The last index of the snapshot, and the last index of the log, once everything written is durable.
    written_covered: Index,
    written_last: Index,
    busy_until: Nanos,
    drawn: u64,
    /// Whether the disk accepts writes and syncs.
    pub condition: Condition,
    /// Whether the disk is stalled, so that no sync finishes.
    pub stalled: bool,
    /// How many syncs would have finished during the stall.
    pub late: u32,
    /// Whether synced records are damaged.
    pub damaged: bool,
    /// Whether the disk was ever damaged or wiped.
    pub hurt: bool,
    /// What the last crash has torn, until the next start takes it.
    torn: Option<Torn>,
}

/// What the disk holds, durable or not.
impl Hash for Disk {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let covers = |snapshot: &Snapshot| (snapshot.last_index, snapshot.last_term, snapshot.state);
        (self.hard_state, covers(&self.snapshot), &self.log, &self.metadata, &self.to_keep).hash(hasher);
        for record in self.written.iter() {
            (record.hard_state, record.snapshot, record.keeps, record.suffix).hash(hasher);
        }
        self.entries.iter().for_each(|entry| entry.hash(hasher));
        self.snapshots.iter().for_each(|snapshot| covers(snapshot).hash(hasher));
        self.keeping.iter().for_each(|kept| kept.hash(hasher));
    }
}

impl Disk {
    /// Makes the disk a new one for another run. Keeps its memory.
    pub(crate) fn reset(&mut self) {
        self.empty();
        self.drawn = 0;
        self.condition = Condition::Works;
        (self.stalled, self.damaged, self.hurt) = (false, false, false);
    }

    /// Empties the disk, which then looks like a new one.
    pub(crate) fn wipe(&mut self) {
        self.empty();
        self.hurt = true;
    }

    fn empty(&mut self) {
        (self.hard_state, self.snapshot) = (HardState::default(), Snapshot::default());
        self.log.clear();
        *self.metadata = Metadata::default();
        self.forget_unsynced();
        self.torn = None;
    }

    /// Starts the `life`-th life of the process. Its random draws have addresses of their own.
    pub(crate) fn begin_life(&mut self, life: u32) {
        self.drawn = u64::from(life) << 32;
    }

    /// Takes what the last crash has torn. The start that calls this cuts the record off.
    pub(crate) fn take_torn(&mut self) -> Option<Torn> {
        self.torn.take()
    }

    /// Fills a new disk with a term and a log. Returns the entries of the log.
    pub(crate) fn stock(&mut self, term: Term, log: &[Term]) -> &[Entry] {
        self.hard_state = HardState { term, vote: None };
        self.log.extend(log.iter().map(|&term| Entry { term, command: None }));
        self.written_last = self.last_index();
        &self.log
    }

    /// The durable hard state.
    pub(crate) fn hard_state(&self) -> HardState {
        self.hard_state
    }

    /// The hard state of the record that was written last, which must have one. `None` if it repeats the hard state
    /// before it.
    pub(crate) fn new_hard_state(&self) -> Option<HardState> {
        let written = self.written.iter().filter_map(|record| record.hard_state);
        let (before, last) = written.fold((self.hard_state, self.hard_state), |(_, last), next| (last, next));
        (before != last).then_some(last)
    }

    /// The durable snapshot; the default if there is none.
    pub(crate) fn snapshot(&self) -> Snapshot {
        self.snapshot
    }

    /// The durable log after the snapshot.
    pub(crate) fn log(&self) -> &[Entry] {
        &self.log
    }

    /// Lends the durable log after the snapshot to a process that starts. Nothing may become durable before
    /// `put_log_back`.
    pub(crate) fn take_log(&mut self) -> Vec<Entry> {
        std::mem::take(&mut self.log)
    }

    /// Takes back the log that `take_log` lent.
    pub(crate) fn put_log_back(&mut self, log: Vec<Entry>) {
        self.log = log;
    }

    /// The last index of the durable log.
    pub(crate) fn last_index(&self) -> Index {
        self.snapshot.last_index + self.log.len() as Index
    }

    /// How many records a crash could lose.
    pub(crate) fn unsynced(&self) -> usize {
        self.written.len()
    }

    /// The durable metadata.
    pub(crate) fn metadata(&self) -> &Metadata {
        &self.metadata
    }

    /// Adds metadata changes to the next record.
    pub(crate) fn stage(&mut self, update: Update) {
        self.to_keep.get_or_insert_default().merge(update);
    }

    /// Forgets the metadata changes that wait for the next record, because that record could not be written.
    pub(crate) fn keep_no_more(&mut self) {
        self.to_keep = None;
    }

    /// Returns true if metadata changes wait for the next record.
    pub(crate) fn has_to_keep(&self) -> bool {
        self.to_keep.is_some()
    }

    /// Writes the metadata changes that wait. Always returns true.
    #[cold]
    fn keep_now(&mut self) -> bool {
        self.to_keep.take().into_iter().for_each(|update| self.keeping.push(*update));
        true
    }

    /// Writes one record.
    ///
    /// # Panics
    ///
    /// If the suffix would leave a gap in the log. That is a mistake of the system under test.
    pub(crate) fn write(&mut self, hard_state: Option<HardState>, suffix: Option<(Index, &[Entry])>) {
        let suffix = suffix.map(|(from, entries)| {
            self.entries.extend(entries);
            self.put(from, entries.len())
        });
        let keeps = self.to_keep.is_some() && self.keep_now();
        self.written.push(Record { hard_state, snapshot: false, keeps, suffix });
    }

    /// Writes one record with a snapshot.
    ///
    /// # Panics
    ///
    /// As [`Disk::write`] does.
    pub(crate) fn write_snapshot(
        &mut self,
        hard_state: Option<HardState>,
        snapshot: Snapshot,
        suffix: Option<(Index, &[Entry])>,
    ) {
        let last = snapshot.last_index;
        if !(self.written_covered..=self.written_last).contains(&last) {
            self.written_last = last;
        }
        self.written_covered = last;
        self.snapshots.push(snapshot);
        let suffix = suffix.map(|(from, entries)| {
            entries.iter().for_each(|entry| self.entries.push(*entry));
            self.put(from, entries.len())
        });
        let keeps = self.to_keep.is_some() && self.keep_now();
        self.written.push(Record { hard_state, snapshot: true, keeps, suffix });
    }

    /// Notes that `count` entries will replace the log from this index on.
    #[inline(always)]
    fn put(&mut self, from: Index, count: usize) -> (Index, usize) {
        let (first, next) = (self.written_covered + 1, self.written_last + 1);
        if !(first..=next).contains(&from) {
            reject_write(from, first, next);
        }
        self.written_last = from - 1 + count as Index;
        (from, count)
    }

    /// Starts a sync of everything written so far. Returns the time at which it finishes.
    pub(crate) fn sync(
        &mut self,
        now: Nanos,
        token: Option<u64>,
        step: u32,
        latency: &Distribution,
        key: Key,
    ) -> Nanos {
        let records = self.written.len() - self.covered;
        self.covered += records;
        self.syncs.push(Sync { records, token, step });
        self.drawn += 1;
        let latency = latency.sample((key.draw(self.drawn) >> 32) as u32);
        self.busy_until = self.busy_until.max(now).saturating_add(latency);
        self.busy_until
    }

    /// How long the syncs that were started will still take.
    pub(crate) fn busy_for(&self, now: Nanos) -> Nanos {
        self.busy_until.saturating_sub(now)
    }

    /// Finishes the oldest sync. The caller must call `land` once for each of its records.
    pub(crate) fn synced(&mut self) -> Option<Synced> {
        let Sync { records, token, step } = self.syncs.pop()?;
        self.covered -= records;
        Some(Synced { token, records, step })
    }

    /// Makes the oldest written record durable and returns it.
    pub(crate) fn land(&mut self) -> Record {
        let record = self.written.pop().unwrap_or_default();
        if let Some(hard_state) = record.hard_state {
            self.hard_state = hard_state;
        }
        if record.snapshot {
            self.begin_after();
        }
        if record.keeps {
            self.metadata.apply(self.keeping.pop().unwrap_or_default());
        }
        if let Some((from, count)) = record.suffix {
            self.log.truncate((from - self.snapshot.last_index) as usize - 1);
            for _ in 0..count {
                self.log.extend(self.entries.pop());
            }
        }
        record
    }

    /// The part of the log that was replaced by `record`, which has just become durable: its first index and its
    /// entries.
    pub(crate) fn replaced_by(&self, record: &Record) -> Option<(Index, &[Entry])> {
        record.suffix.map(|(from, _)| (from, &self.log[(from - self.snapshot.last_index) as usize - 1..]))
    }

    /// Replaces the log up to the last index of the oldest written snapshot by that snapshot. Later entries stay.
    #[inline(never)]
    fn begin_after(&mut self) {
        let snapshot = self.snapshots.pop().unwrap_or_default();
        match snapshot.last_index.checked_sub(self.snapshot.last_index) {
            Some(covered) if covered <= self.log.len() as Index => {
                self.log.drain(..covered as usize);
            }
            _ => self.log.clear(),
        }
        self.snapshot = snapshot;
    }

    /// Draws how many of the unsynced records survive a power loss. The caller makes them durable with `land`, and then
    /// loses the rest with `forget_unsynced`.
    pub(crate) fn survivors(&mut self, key: Key) -> usize {
        self.drawn += 1;
        between(key.draw(self.drawn), 0, self.written.len() as u64) as usize
    }

    /// Draws for each unsynced record whether it survives a power loss, and loses the others. What would leave a gap in the
    /// log is lost, too. Returns how many are left, for `land`.
    #[cold]
    pub(crate) fn scatter(&mut self, key: Key) -> usize {
        self.drawn += 1;
        let luck = key.subkey(self.drawn);
        let (mut covered, mut last) = (self.snapshot.last_index, self.last_index());
        // Each queue is gone through once: what survives goes behind what is still to come.
        for number in 0..self.written.len() {
            let record = self.written.pop().unwrap_or_default();
            let count = record.suffix.map_or(0, |(_, count)| count);
            let entries: Vec<Entry> = (0..count).filter_map(|_| self.entries.pop()).collect();
            let snapshot = record.snapshot.then(|| self.snapshots.pop()).flatten();
            let kept = record.keeps.then(|| self.keeping.pop()).flatten();
            let (mut covers, mut ends) = (covered, last);
            if let Some(Snapshot { last_index, .. }) = snapshot {
                ends = if (covered..=last).contains(&last_index) { last } else { last_index };
                covers = last_index;
            }
            let fits = record.suffix.is_none_or(|(from, _)| (covers + 1..=ends + 1).contains(&from));
            if luck.draw(number as u64) & 1 == 1 || !fits {
                continue;
            }
            (covered, last) = (covers, record.suffix.map_or(ends, |(from, count)| from - 1 + count as Index));
            self.written.push(record);
            self.entries.extend(&entries);
            snapshot.into_iter().for_each(|snapshot| self.snapshots.push(snapshot));
            kept.into_iter().for_each(|kept| self.keeping.push(kept));
        }
        self.written.len()
    }

    /// Draws whether the first lost record is torn, once the survivors are durable. Returns what was torn.
    pub(crate) fn tear(&mut self, key: Key) -> Option<&Torn> {
        self.drawn += 1;
        let luck = key.subkey(self.drawn);
        let record = *self.written.first()?;
        self.torn = (luck.draw(0) & 1 == 1).then(|| {
            let count = record.suffix.map_or(0, |(_, count)| count);
            let whole = between(luck.draw(1), 0, (count as u64).saturating_sub(1)) as usize;
            let readable = self.entries.iter().copied().take(count).enumerate().take(whole + 1);
            let half = |(n, entry): (usize, Entry)| match n < whole {
                true => entry,
                false => Entry { command: None, ..entry },
            };
            let readable = || readable.map(half).collect();
            let suffix = record.suffix.filter(|_| !record.snapshot).map(|(from, _)| (from, readable()));
            Torn { hard_state: record.hard_state, suffix, of: count }
        });
        self.torn.as_ref()
    }

    /// Loses everything that is written and not durable, and every sync that has not finished.
    pub(crate) fn forget_unsynced(&mut self) {
        self.written.clear();
        self.entries.clear();
        self.snapshots.clear();
        self.keeping.clear();
        self.to_keep = None;
        self.syncs.clear();
        self.covered = 0;
        (self.busy_until, self.late) = (0, 0);
        (self.written_covered, self.written_last) = (self.snapshot.last_index, self.last_index());
    }
}

/// Fails the step: a log write starts at `from`, outside `first..=next`.
#[cold]
fn reject_write(from: Index, first: Index, next: Index) -> ! {
    let problem = match from {
        0 => "is invalid",
        _ if from < first => "overlaps the snapshot",
        _ => "leaves a gap",
    };
    breach(format_args!(
        "a log write at index {from} {problem}; it must start at an index from {first} to {next}"
    ))
}

#[cfg(test)]
mod tests;

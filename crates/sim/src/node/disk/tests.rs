//! Unit tests of the disk, and a comparison with a reference model that replays all its records.

use super::*;
use crate::contract_types::StateName;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::BTreeMap;
use whitewater_check::types::{Command, NodeId};
use whitewater_scenario::draws::Purpose;

const fn entry(term: u64) -> Entry {
    Entry { term, command: None }
}

fn key() -> Key {
    Key::new(1, Purpose::Disk, 0)
}

fn complete_sync(disk: &mut Disk) -> CompletedSync {
    let synced = disk.finish_sync().unwrap();
    for _ in 0..synced.records {
        disk.persist_next_record();
    }
    synced
}

#[test]
fn write_is_durable_only_after_sync_completes() {
    let mut disk = Disk::default();
    disk.write(Some(HardState { term: 3, vote: None }), Some((1, &[entry(3)])));
    let finish_time = disk.sync(10, None, 7, &Distribution::constant(5), key());
    assert_eq!((finish_time, disk.log.as_slice(), disk.hard_state().term), (15, &[][..], 0));
    assert_eq!(complete_sync(&mut disk), CompletedSync { token: None, records: 1, step: 7 });
    assert_eq!((disk.log.as_slice(), disk.hard_state().term), (&[entry(3)][..], 3));
}

#[test]
fn sync_covers_only_earlier_writes() {
    let mut disk = Disk::default();
    disk.write(None, Some((1, &[entry(1)])));
    disk.sync(0, Some(1), 1, &Distribution::constant(5), key());
    disk.write(None, Some((2, &[entry(2)])));
    let finish_time = disk.sync(1, Some(2), 2, &Distribution::constant(5), key());
    assert_eq!(finish_time, 10, "syncs of one disk run one after the other");
    complete_sync(&mut disk);
    assert_eq!(disk.log.as_slice(), [entry(1)]);
    assert_eq!(complete_sync(&mut disk).token, Some(2));
    assert_eq!(disk.log.as_slice(), [entry(1), entry(2)]);
}

#[test]
fn suffix_replacement_is_atomic() {
    let mut disk = Disk::default();
    disk.write(None, Some((1, &[entry(1), entry(1), entry(1)])));
    disk.write(None, Some((2, &[entry(2)])));
    disk.persist_next_record();
    assert_eq!(disk.log.len(), 3);
    disk.persist_next_record();
    assert_eq!(disk.log.as_slice(), [entry(1), entry(2)]);
}

#[test]
fn syncs_aborted_by_crash_do_not_delay_later_syncs() {
    let mut disk = Disk::default();
    disk.write(None, Some((1, &[entry(1)])));
    for _ in 0..100 {
        disk.sync(0, None, 1, &Distribution::constant(5), key());
    }
    disk.discard_unsynced();
    assert_eq!(disk.sync(10, None, 2, &Distribution::constant(5), key()), 15);
}

#[test]
#[should_panic(expected = "write at index 3 leaves a gap; it must start at an index from 1 to 2")]
fn write_that_leaves_a_log_gap_panics() {
    let mut disk = Disk::default();
    disk.write(None, Some((1, &[entry(1)])));
    disk.write(None, Some((3, &[entry(1)])));
}

#[test]
fn torn_write_is_first_lost_record_and_ends_in_partial_entry() {
    let full_entry = |client| Entry { term: 4, command: Some(Command::new(client, 1)) };
    let (mut torn_count, mut lengths) = (0, std::collections::BTreeSet::new());
    for seed in 0..200 {
        let mut disk = Disk::default();
        disk.write(None, Some((1, &[entry(1)])));
        disk.persist_next_record();
        disk.write(None, Some((1, &[full_entry(1), full_entry(2), full_entry(3)])));
        disk.write(None, Some((4, &[full_entry(4)])));
        let Some(TornWrite { suffix: Some((1, entries)), entry_count: 3, .. }) =
            disk.draw_torn_write(Key::new(seed, Purpose::Disk, 0)).cloned()
        else {
            continue;
        };
        torn_count += 1;
        let (last, before) = entries.split_last().unwrap();
        assert_eq!(*last, entry(4));
        assert!(before.iter().zip(1..).all(|(entry, client)| *entry == full_entry(client)));
        lengths.insert(entries.len());
        disk.discard_unsynced();
        assert_eq!(disk.log.as_slice(), [entry(1)], "it counts as lost");
        assert!(disk.take_torn().is_some() && disk.take_torn().is_none());
    }
    assert!((70..130).contains(&torn_count), "{torn_count}");
    assert_eq!(lengths.into_iter().collect::<Vec<_>>(), [1, 2, 3]);
}

#[test]
fn no_torn_write_without_unsynced_records() {
    for seed in 0..50 {
        assert_eq!(Disk::default().draw_torn_write(Key::new(seed, Purpose::Disk, 0)), None);
    }
}

#[test]
fn wipe_clears_log_hard_state_and_unsynced_records() {
    let mut disk = Disk::default();
    disk.write(Some(HardState { term: 3, vote: None }), Some((1, &[entry(3)])));
    disk.persist_next_record();
    disk.write(None, Some((2, &[entry(3)])));
    disk.wipe();
    assert_eq!((disk.last_index(), disk.hard_state(), disk.unsynced()), (0, HardState::default(), 0));
    disk.write(None, Some((1, &[entry(5)])));
}

#[test]
fn crash_can_keep_any_prefix_of_unsynced_records() {
    let mut prefix_seen = [false; 4];
    for seed in 0..100 {
        let mut disk = Disk::default();
        for term in 1..=3 {
            disk.write(None, Some((term, &[entry(term)])));
        }
        let survivors = disk.draw_surviving_prefix(Key::new(seed, Purpose::Disk, 0));
        for _ in 0..survivors {
            disk.persist_next_record();
        }
        disk.discard_unsynced();
        assert_eq!((disk.log.len(), disk.unsynced()), (survivors, 0));
        prefix_seen[survivors] = true;
    }
    assert_eq!(prefix_seen, [true; 4]);
}

/// Includes the case in which the second of three records is lost and the third depends on it.
#[test]
fn out_of_order_record_loss_never_leaves_a_log_gap() {
    let possible_logs = |from: Index| {
        let mut logs = Vec::new();
        for seed in 0..200 {
            let mut disk = Disk::default();
            disk.write(None, Some((1, &[entry(1), entry(1), entry(1)])));
            disk.persist_next_record();
            disk.write(None, Some((from, &[entry(2), entry(2)])));
            disk.write(None, Some((from + 1, &[entry(3)])));
            let survivors = disk.lose_random_records(Key::new(seed, Purpose::Disk, 0));
            (0..survivors).for_each(|_| _ = disk.persist_next_record());
            logs.push(disk.log.iter().map(|entry| entry.term).collect::<Vec<_>>());
        }
        logs.sort();
        logs.dedup();
        logs
    };
    assert_eq!(possible_logs(2), [vec![1, 1, 1], vec![1, 1, 3], vec![1, 2, 2], vec![1, 2, 3]]);
    assert_eq!(possible_logs(4), [vec![1, 1, 1], vec![1, 1, 1, 2, 2], vec![1, 1, 1, 2, 3]]);
}

fn snapshot(last_index: Index) -> Snapshot {
    Snapshot { last_index, last_term: 9, state: StateName(last_index) }
}

#[test]
fn snapshot_compacts_log_once_durable() {
    let mut disk = Disk::default();
    disk.write(None, Some((1, &[entry(1), entry(2), entry(3)])));
    disk.persist_next_record();
    disk.write_snapshot(Some(HardState { term: 3, vote: None }), snapshot(2), None);
    assert_eq!(
        (disk.snapshot(), disk.log(), disk.unsynced()),
        (Snapshot::default(), &[entry(1), entry(2), entry(3)][..], 1)
    );
    disk.persist_next_record();
    assert_eq!((disk.snapshot(), disk.log(), disk.last_index()), (snapshot(2), &[entry(3)][..], 3));
    assert_eq!(disk.hard_state().term, 3);
}

#[test]
#[should_panic(expected = "write at index 2 overlaps the snapshot; it must start at an index from 3 to 4")]
fn write_that_overlaps_the_snapshot_panics() {
    let mut disk = Disk::default();
    disk.write(None, Some((1, &[entry(1), entry(2), entry(3)])));
    disk.write_snapshot(None, snapshot(2), None);
    disk.write(None, Some((2, &[entry(2)])));
}

#[test]
fn torn_snapshot_record_exposes_only_hard_state() {
    let mut torn_count = 0;
    for seed in 0..50 {
        let mut disk = Disk::default();
        let hard_state = Some(HardState { term: 4, vote: Some(NodeId(1)) });
        disk.write_snapshot(hard_state, snapshot(2), Some((3, &[entry(3), entry(3)])));
        let torn_write = disk.draw_torn_write(Key::new(seed, Purpose::Disk, 0));
        torn_count += u32::from(torn_write.is_some());
        assert!(
            torn_write.is_none_or(
                |torn_write| *torn_write == TornWrite { hard_state, suffix: None, entry_count: 2 }
            )
        );
        disk.discard_unsynced();
        assert_eq!((disk.snapshot(), disk.last_index()), (Snapshot::default(), 0), "it counts as lost");
    }
    assert!((10..40).contains(&torn_count), "{torn_count}");
}

/// A record of the reference model: the hard state, the snapshot and the log suffix.
type ModelRecord = (Option<HardState>, Option<Snapshot>, Option<(Index, Vec<Entry>)>);

/// The reference model: a disk that replays all its records whenever its contents are needed.
#[derive(Clone, Debug, Default)]
struct ModelDisk {
    durable: Vec<ModelRecord>,
    written: Vec<ModelRecord>,
    /// How many records each unfinished sync covers beyond the one before it.
    syncs: Vec<usize>,
}

/// The contents of a disk, with the entries by index.
#[derive(Clone, Debug, Default, PartialEq)]
struct DiskContents {
    hard_state: HardState,
    snapshot: Snapshot,
    log: BTreeMap<Index, Entry>,
}

impl DiskContents {
    fn last_index(&self) -> Index {
        self.log.last_key_value().map_or(self.snapshot.last_index, |(&last, _)| last)
    }

    fn apply(&mut self, (hard_state, snapshot, suffix): &ModelRecord) {
        self.hard_state = hard_state.unwrap_or(self.hard_state);
        if let Some(snapshot) = *snapshot {
            let keeps_tail = (self.snapshot.last_index..=self.last_index()).contains(&snapshot.last_index);
            self.log.retain(|&index, _| keeps_tail && index > snapshot.last_index);
            self.snapshot = snapshot;
        }
        if let Some((from, entries)) = suffix {
            self.log.retain(|index, _| index < from);
            self.log.extend((*from..).zip(entries.iter().copied()));
        }
    }
}

fn replay<'a>(records: impl IntoIterator<Item = &'a ModelRecord>) -> DiskContents {
    let mut contents = DiskContents::default();
    records.into_iter().for_each(|record| contents.apply(record));
    contents
}

/// An action on a disk. Indexes are counted from the lowest valid one.
#[derive(Clone, Debug)]
enum DiskOp {
    Write(Option<HardState>, Option<Index>, Option<(Index, Vec<Entry>)>),
    Sync,
    FinishSync,
    Crash,
    /// A crash that any subset of the unsynced records may survive.
    CrashOutOfOrder,
    Wipe,
}

fn disk_op() -> impl Strategy<Value = DiskOp> {
    let hard_state = (1..5_u64).prop_map(|term| HardState { term, vote: None });
    let entries = prop::collection::vec((1..5_u64).prop_map(entry), 0..5);
    let write = (
        prop::option::of(hard_state),
        prop::option::weighted(0.3, 0..12_u64),
        prop::option::of((0..6_u64, entries)),
    );
    prop_oneof![
        8 => write.prop_map(|(hard_state, last, suffix)| DiskOp::Write(hard_state, last, suffix)),
        2 => Just(DiskOp::Sync),
        2 => Just(DiskOp::FinishSync),
        1 => Just(DiskOp::Crash),
        1 => Just(DiskOp::CrashOutOfOrder),
        1 => Just(DiskOp::Wipe),
    ]
}

/// The disk under test and its reference model.
#[derive(Default)]
struct Harness {
    disk: Disk,
    model: ModelDisk,
    snapshot_count: u64,
}

impl Harness {
    fn execute(&mut self, op: DiskOp) {
        match op {
            DiskOp::Write(hard_state, last, suffix) => self.write(hard_state, last, suffix),
            DiskOp::Sync => {
                self.disk.sync(0, None, 0, &Distribution::constant(1), key());
                self.model.syncs.push(self.model.written.len() - self.model.syncs.iter().sum::<usize>());
            }
            DiskOp::FinishSync if self.model.syncs.is_empty() => assert_eq!(self.disk.finish_sync(), None),
            DiskOp::FinishSync => {
                let records = self.model.syncs.remove(0);
                assert_eq!(self.disk.finish_sync().map(|synced| synced.records), Some(records));
                (0..records).for_each(|_| self.persist_next_record());
            }
            DiskOp::Crash => self.crash(),
            DiskOp::CrashOutOfOrder => self.crash_out_of_order(),
            DiskOp::Wipe => {
                self.disk.wipe();
                self.model = ModelDisk::default();
            }
        }
    }

    /// Writes from an index that leaves no gap.
    fn write(
        &mut self,
        hard_state: Option<HardState>,
        last: Option<Index>,
        suffix: Option<(Index, Vec<Entry>)>,
    ) {
        self.snapshot_count += 1;
        let snapshot_at = |last_index| Snapshot {
            last_index,
            last_term: self.snapshot_count,
            state: StateName(self.snapshot_count),
        };
        let mut record = (hard_state, last.map(snapshot_at), None);
        let mut expected = replay(self.model.durable.iter().chain(&self.model.written));
        expected.apply(&record);
        let (first, next) = (expected.snapshot.last_index + 1, expected.last_index() + 1);
        record.2 = suffix.map(|(from, entries)| ((first + from).min(next), entries));
        let suffix = record.2.as_ref().map(|(from, entries)| (*from, &entries[..]));
        match record.1 {
            Some(snapshot) => self.disk.write_snapshot(hard_state, snapshot, suffix),
            None => self.disk.write(hard_state, suffix),
        }
        self.model.written.push(record);
    }

    /// Makes a record durable, and checks that the returned record describes the change of the disk's contents.
    fn persist_next_record(&mut self) {
        let record = self.model.written.remove(0);
        let mut contents = replay(&self.model.durable);
        self.model.durable.push(record);
        let persisted = self.disk.persist_next_record();
        let snapshot = Some(self.disk.snapshot()).filter(|_| persisted.has_snapshot);
        let suffix = self.disk.replaced_by(&persisted).map(|(from, entries)| (from, entries.to_vec()));
        contents.apply(&(persisted.hard_state, snapshot, suffix));
        assert_eq!(contents, replay(&self.model.durable));
    }

    fn crash(&mut self) {
        let survivors = self.disk.draw_surviving_prefix(key());
        assert!(survivors <= self.model.written.len());
        (0..survivors).for_each(|_| self.persist_next_record());
        let lost = self.model.written.first();
        if let Some(torn) = self.disk.draw_torn_write(key()) {
            let (hard_state, snapshot, suffix) = lost.expect("something is lost");
            assert_eq!(
                (torn.hard_state, torn.entry_count),
                (*hard_state, suffix.as_ref().map_or(0, |(_, entries)| entries.len()))
            );
            let readable = suffix.as_ref().filter(|_| snapshot.is_none());
            assert_eq!(torn.suffix.as_ref().map(|(from, _)| from), readable.map(|(from, _)| from));
        }
        self.disk.discard_unsynced();
        self.model.written.clear();
        self.model.syncs.clear();
    }

    fn crash_out_of_order(&mut self) {
        let crash_key = key().subkey(self.disk.draw_count + 1);
        let mut contents = replay(&self.model.durable);
        let records = std::mem::take(&mut self.model.written);
        let survives = |(_, i): &(ModelRecord, u64)| crash_key.draw(*i) & 1 == 0;
        for (record, _) in records.into_iter().zip(0..).filter(survives) {
            let mut after_snapshot = contents.clone();
            after_snapshot.apply(&(record.0, record.1, None));
            let has_gap = |(from, _): &(Index, Vec<Entry>)| {
                *from <= after_snapshot.snapshot.last_index || *from > after_snapshot.last_index() + 1
            };
            if !record.2.as_ref().is_some_and(has_gap) {
                contents.apply(&record);
                self.model.written.push(record);
            }
        }
        let survivors = self.disk.lose_random_records(key());
        assert_eq!(survivors, self.model.written.len());
        (0..survivors).for_each(|_| self.persist_next_record());
        self.disk.discard_unsynced();
        self.model.syncs.clear();
    }

    fn assert_matches_model(&self) {
        let Self { disk, model, .. } = self;
        let contents = replay(&model.durable);
        assert_eq!((disk.hard_state(), disk.snapshot()), (contents.hard_state, contents.snapshot));
        assert_eq!(disk.log(), contents.log.values().copied().collect::<Vec<_>>());
        assert_eq!((disk.last_index(), disk.unsynced()), (contents.last_index(), model.written.len()));
        let expected = replay(model.durable.iter().chain(&model.written));
        assert_eq!(
            (disk.written_snapshot_index, disk.written_last_index),
            (expected.snapshot.last_index, expected.last_index())
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 1_000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default()
    })]

    #[test]
    fn disk_matches_reference_model_under_random_operations(ops in prop::collection::vec(disk_op(), 1..60)) {
        let mut harness = Harness::default();
        for op in ops {
            harness.execute(op);
            harness.assert_matches_model();
        }
    }

    /// A suffix may begin anywhere from the first index after the snapshot to the first index after the log.
    #[test]
    fn suffix_after_snapshot_is_accepted_only_if_contiguous(
        (length, last) in (0..6_u64, 0..9_u64),
        from in 0..12_u64,
    ) {
        let mut disk = Disk::default();
        disk.write(None, Some((1, &vec![entry(1); length as usize])));
        let end = if last <= length { length } else { last };
        let write = std::panic::AssertUnwindSafe(|| disk.write_snapshot(None, snapshot(last), Some((from, &[]))));
        let accepted = std::panic::catch_unwind(write).is_ok();
        prop_assert_eq!(accepted, (last + 1..=end + 1).contains(&from));
    }
}

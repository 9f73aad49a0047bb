//! Unit tests of `Disk`, and a property test that compares `Disk` with a simple reference model.

use super::*;
use crate::contract_types::StateName;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::BTreeMap;
use whitewater_check::types::{Command, NodeId};
use whitewater_scenario::draws::KeyPurpose;

const fn no_op_entry(term: u64) -> Entry {
    Entry { term, command: None }
}

fn disk_rng_key() -> Key {
    Key::new(1, KeyPurpose::Disk, 0)
}

fn complete_sync(disk: &mut Disk) -> CompletedSync {
    let completed_sync = disk.finish_sync().unwrap();
    for _ in 0..completed_sync.record_count {
        disk.persist_next_record();
    }
    completed_sync
}

#[test]
fn write_is_durable_only_after_sync_completes() {
    let mut disk = Disk::default();
    disk.write(Some(HardState { term: 3, vote: None }), Some((1, &[no_op_entry(3)])));
    let finish_time = disk.sync(10, None, 7, |_, _| 5, disk_rng_key());
    assert_eq!((finish_time, disk.log.as_slice(), disk.hard_state().term), (15, &[][..], 0));
    assert_eq!(
        complete_sync(&mut disk),
        CompletedSync { sync_token: None, record_count: 1, requested_in_step: 7 }
    );
    assert_eq!((disk.log.as_slice(), disk.hard_state().term), (&[no_op_entry(3)][..], 3));
}

#[test]
fn fsync_makes_only_earlier_writes_durable() {
    let mut disk = Disk::default();
    disk.write(None, Some((1, &[no_op_entry(1)])));
    disk.sync(0, Some(1), 1, |_, _| 5, disk_rng_key());
    disk.write(None, Some((2, &[no_op_entry(2)])));
    let finish_time = disk.sync(1, Some(2), 2, |_, _| 5, disk_rng_key());
    assert_eq!(finish_time, 10, "syncs of one disk run one after the other");
    complete_sync(&mut disk);
    assert_eq!(disk.log.as_slice(), [no_op_entry(1)]);
    assert_eq!(complete_sync(&mut disk).sync_token, Some(2));
    assert_eq!(disk.log.as_slice(), [no_op_entry(1), no_op_entry(2)]);
}

#[test]
fn log_suffix_is_replaced_atomically() {
    let mut disk = Disk::default();
    disk.write(None, Some((1, &[no_op_entry(1), no_op_entry(1), no_op_entry(1)])));
    disk.write(None, Some((2, &[no_op_entry(2)])));
    disk.persist_next_record();
    assert_eq!(disk.log.len(), 3);
    disk.persist_next_record();
    assert_eq!(disk.log.as_slice(), [no_op_entry(1), no_op_entry(2)]);
}

#[test]
fn syncs_aborted_by_crash_do_not_delay_later_syncs() {
    let mut disk = Disk::default();
    disk.write(None, Some((1, &[no_op_entry(1)])));
    for _ in 0..100 {
        disk.sync(0, None, 1, |_, _| 5, disk_rng_key());
    }
    disk.discard_unsynced();
    assert_eq!(disk.sync(10, None, 2, |_, _| 5, disk_rng_key()), 15);
}

#[test]
#[should_panic(expected = "write at index 3 leaves a gap; it must start at an index from 1 to 2")]
fn write_that_leaves_a_log_gap_panics() {
    let mut disk = Disk::default();
    disk.write(None, Some((1, &[no_op_entry(1)])));
    disk.write(None, Some((3, &[no_op_entry(1)])));
}

#[test]
fn torn_write_exposes_complete_entries_followed_by_one_partial_entry() {
    let entry_with_command = |client| Entry { term: 4, command: Some(Command::new(client, 1)) };
    let (mut torn_write_count, mut readable_entry_counts) = (0, std::collections::BTreeSet::new());
    for seed in 0..200 {
        let mut disk = Disk::default();
        disk.write(None, Some((1, &[no_op_entry(1)])));
        disk.persist_next_record();
        disk.write(None, Some((1, &[entry_with_command(1), entry_with_command(2), entry_with_command(3)])));
        disk.write(None, Some((4, &[entry_with_command(4)])));
        let Some(TornWrite { suffix: Some((1, entries)), entry_count: 3, .. }) =
            disk.draw_torn_write(Key::new(seed, KeyPurpose::Disk, 0)).cloned()
        else {
            continue;
        };
        torn_write_count += 1;
        let (last_entry, complete_entries) = entries.split_last().unwrap();
        assert_eq!(*last_entry, no_op_entry(4));
        assert!(complete_entries.iter().zip(1..).all(|(entry, client)| *entry == entry_with_command(client)));
        readable_entry_counts.insert(entries.len());
        disk.discard_unsynced();
        assert_eq!(disk.log.as_slice(), [no_op_entry(1)], "it counts as lost");
        assert!(disk.take_torn_write().is_some() && disk.take_torn_write().is_none());
    }
    assert!((70..130).contains(&torn_write_count), "{torn_write_count}");
    assert_eq!(readable_entry_counts.into_iter().collect::<Vec<_>>(), [1, 2, 3]);
}

#[test]
fn no_torn_write_without_unsynced_records() {
    for seed in 0..50 {
        assert_eq!(Disk::default().draw_torn_write(Key::new(seed, KeyPurpose::Disk, 0)), None);
    }
}

#[test]
fn wipe_clears_log_hard_state_and_unsynced_records() {
    let mut disk = Disk::default();
    disk.write(Some(HardState { term: 3, vote: None }), Some((1, &[no_op_entry(3)])));
    disk.persist_next_record();
    disk.write(None, Some((2, &[no_op_entry(3)])));
    disk.wipe();
    assert_eq!(
        (disk.last_index(), disk.hard_state(), disk.unsynced_record_count()),
        (0, HardState::default(), 0)
    );
    disk.write(None, Some((1, &[no_op_entry(5)])));
}

#[test]
fn crash_can_keep_any_prefix_of_unsynced_records() {
    let mut survivor_count_seen = [false; 4];
    for seed in 0..100 {
        let mut disk = Disk::default();
        for term in 1..=3 {
            disk.write(None, Some((term, &[no_op_entry(term)])));
        }
        let survivor_count = disk.draw_surviving_record_count(Key::new(seed, KeyPurpose::Disk, 0));
        for _ in 0..survivor_count {
            disk.persist_next_record();
        }
        disk.discard_unsynced();
        assert_eq!((disk.log.len(), disk.unsynced_record_count()), (survivor_count, 0));
        survivor_count_seen[survivor_count] = true;
    }
    assert_eq!(survivor_count_seen, [true; 4]);
}

/// Includes the case in which the second of three writes is lost and the third write extends the
/// lost entries.
#[test]
fn losing_unsynced_writes_out_of_order_never_leaves_a_log_gap() {
    let possible_logs = |first_index: Index| {
        let mut logs = Vec::new();
        for seed in 0..200 {
            let mut disk = Disk::default();
            disk.write(None, Some((1, &[no_op_entry(1), no_op_entry(1), no_op_entry(1)])));
            disk.persist_next_record();
            disk.write(None, Some((first_index, &[no_op_entry(2), no_op_entry(2)])));
            disk.write(None, Some((first_index + 1, &[no_op_entry(3)])));
            let survivor_count = disk.drop_random_unsynced(Key::new(seed, KeyPurpose::Disk, 0));
            (0..survivor_count).for_each(|_| _ = disk.persist_next_record());
            logs.push(disk.log.iter().map(|entry| entry.term).collect::<Vec<_>>());
        }
        logs.sort();
        logs.dedup();
        logs
    };
    assert_eq!(possible_logs(2), [vec![1, 1, 1], vec![1, 1, 3], vec![1, 2, 2], vec![1, 2, 3]]);
    assert_eq!(possible_logs(4), [vec![1, 1, 1], vec![1, 1, 1, 2, 2], vec![1, 1, 1, 2, 3]]);
}

fn snapshot_up_to(last_index: Index) -> Snapshot {
    Snapshot { last_index, last_term: 9, state: StateName(last_index) }
}

#[test]
fn snapshot_compacts_log_once_durable() {
    let mut disk = Disk::default();
    disk.write(None, Some((1, &[no_op_entry(1), no_op_entry(2), no_op_entry(3)])));
    disk.persist_next_record();
    disk.write_snapshot(Some(HardState { term: 3, vote: None }), snapshot_up_to(2), None);
    assert_eq!(
        (disk.snapshot(), disk.log(), disk.unsynced_record_count()),
        (Snapshot::default(), &[no_op_entry(1), no_op_entry(2), no_op_entry(3)][..], 1)
    );
    disk.persist_next_record();
    assert_eq!(
        (disk.snapshot(), disk.log(), disk.last_index()),
        (snapshot_up_to(2), &[no_op_entry(3)][..], 3)
    );
    assert_eq!(disk.hard_state().term, 3);
}

#[test]
#[should_panic(expected = "write at index 2 overlaps the snapshot; it must start at an index from 3 to 4")]
fn write_that_overlaps_the_snapshot_panics() {
    let mut disk = Disk::default();
    disk.write(None, Some((1, &[no_op_entry(1), no_op_entry(2), no_op_entry(3)])));
    disk.write_snapshot(None, snapshot_up_to(2), None);
    disk.write(None, Some((2, &[no_op_entry(2)])));
}

#[test]
fn torn_snapshot_write_leaves_only_hard_state_readable() {
    let mut torn_write_count = 0;
    for seed in 0..50 {
        let mut disk = Disk::default();
        let hard_state = Some(HardState { term: 4, vote: Some(NodeId(1)) });
        disk.write_snapshot(hard_state, snapshot_up_to(2), Some((3, &[no_op_entry(3), no_op_entry(3)])));
        let torn_write = disk.draw_torn_write(Key::new(seed, KeyPurpose::Disk, 0));
        torn_write_count += u32::from(torn_write.is_some());
        assert!(
            torn_write.is_none_or(
                |torn_write| *torn_write == TornWrite { hard_state, suffix: None, entry_count: 2 }
            )
        );
        disk.discard_unsynced();
        assert_eq!((disk.snapshot(), disk.last_index()), (Snapshot::default(), 0), "it counts as lost");
    }
    assert!((10..40).contains(&torn_write_count), "{torn_write_count}");
}

/// A record of the reference model: the hard state, the snapshot and the log suffix.
type ModelRecord = (Option<HardState>, Option<Snapshot>, Option<(Index, Vec<Entry>)>);

/// The reference model: a disk that replays all its records whenever its contents are needed.
#[derive(Clone, Debug, Default)]
struct ModelDisk {
    durable_records: Vec<ModelRecord>,
    unsynced_records: Vec<ModelRecord>,
    /// For each pending fsync, the number of records that it covers and no earlier fsync covers.
    records_per_pending_sync: Vec<usize>,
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
        self.log.last_key_value().map_or(self.snapshot.last_index, |(&last_index, _)| last_index)
    }

    fn apply(&mut self, (hard_state, snapshot, suffix): &ModelRecord) {
        self.hard_state = hard_state.unwrap_or(self.hard_state);
        if let Some(snapshot) = *snapshot {
            let keeps_later_entries =
                (self.snapshot.last_index..=self.last_index()).contains(&snapshot.last_index);
            self.log.retain(|&index, _| keeps_later_entries && index > snapshot.last_index);
            self.snapshot = snapshot;
        }
        if let Some((first_index, entries)) = suffix {
            self.log.retain(|index, _| index < first_index);
            self.log.extend((*first_index..).zip(entries.iter().copied()));
        }
    }
}

fn replay_records<'a>(records: impl IntoIterator<Item = &'a ModelRecord>) -> DiskContents {
    let mut contents = DiskContents::default();
    records.into_iter().for_each(|record| contents.apply(record));
    contents
}

/// An operation on a disk. The start of a write's log suffix is an offset from the lowest valid log
/// index.
#[derive(Clone, Debug)]
enum DiskOp {
    Write(Option<HardState>, Option<Index>, Option<(Index, Vec<Entry>)>),
    Sync,
    FinishSync,
    Crash,
    /// A crash after which any subset of the unsynced records may remain on disk.
    CrashOutOfOrder,
    Wipe,
}

fn disk_op_strategy() -> impl Strategy<Value = DiskOp> {
    let hard_state = (1..5_u64).prop_map(|term| HardState { term, vote: None });
    let entries = prop::collection::vec((1..5_u64).prop_map(no_op_entry), 0..5);
    let write = (
        prop::option::of(hard_state),
        prop::option::weighted(0.3, 0..12_u64),
        prop::option::of((0..6_u64, entries)),
    );
    prop_oneof![
        8 => write.prop_map(|(hard_state, snapshot_index, suffix)| DiskOp::Write(hard_state, snapshot_index, suffix)),
        2 => Just(DiskOp::Sync),
        2 => Just(DiskOp::FinishSync),
        1 => Just(DiskOp::Crash),
        1 => Just(DiskOp::CrashOutOfOrder),
        1 => Just(DiskOp::Wipe),
    ]
}

/// The disk under test and its reference model.
#[derive(Default)]
struct DiskHarness {
    disk: Disk,
    model: ModelDisk,
    snapshot_count: u64,
}

impl DiskHarness {
    fn execute(&mut self, op: DiskOp) {
        match op {
            DiskOp::Write(hard_state, snapshot_index, suffix) => {
                self.write(hard_state, snapshot_index, suffix)
            }
            DiskOp::Sync => {
                self.disk.sync(0, None, 0, |_, _| 1, disk_rng_key());
                self.model.records_per_pending_sync.push(
                    self.model.unsynced_records.len()
                        - self.model.records_per_pending_sync.iter().sum::<usize>(),
                );
            }
            DiskOp::FinishSync if self.model.records_per_pending_sync.is_empty() => {
                assert_eq!(self.disk.finish_sync(), None)
            }
            DiskOp::FinishSync => {
                let record_count = self.model.records_per_pending_sync.remove(0);
                assert_eq!(
                    self.disk.finish_sync().map(|completed_sync| completed_sync.record_count),
                    Some(record_count)
                );
                (0..record_count).for_each(|_| self.persist_next_record());
            }
            DiskOp::Crash => self.crash(),
            DiskOp::CrashOutOfOrder => self.crash_out_of_order(),
            DiskOp::Wipe => {
                self.disk.wipe();
                self.model = ModelDisk::default();
            }
        }
    }

    /// Writes one record to both the disk and the model. Clamps the suffix's first index, so that the
    /// write leaves no gap in the log.
    fn write(
        &mut self,
        hard_state: Option<HardState>,
        snapshot_index: Option<Index>,
        suffix: Option<(Index, Vec<Entry>)>,
    ) {
        self.snapshot_count += 1;
        let snapshot_at = |last_index| Snapshot {
            last_index,
            last_term: self.snapshot_count,
            state: StateName(self.snapshot_count),
        };
        let mut record = (hard_state, snapshot_index.map(snapshot_at), None);
        let mut expected =
            replay_records(self.model.durable_records.iter().chain(&self.model.unsynced_records));
        expected.apply(&record);
        let (min_index, max_index) = (expected.snapshot.last_index + 1, expected.last_index() + 1);
        record.2 = suffix.map(|(offset, entries)| ((min_index + offset).min(max_index), entries));
        let suffix = record.2.as_ref().map(|(first_index, entries)| (*first_index, &entries[..]));
        match record.1 {
            Some(snapshot) => self.disk.write_snapshot(hard_state, snapshot, suffix),
            None => self.disk.write(hard_state, suffix),
        }
        self.model.unsynced_records.push(record);
    }

    /// Makes the oldest unsynced record durable, and checks that the `DiskRecord` returned by the disk
    /// describes the same change as the model's record.
    fn persist_next_record(&mut self) {
        let record = self.model.unsynced_records.remove(0);
        let mut contents = replay_records(&self.model.durable_records);
        self.model.durable_records.push(record);
        let persisted_record = self.disk.persist_next_record();
        let snapshot = persisted_record.has_snapshot.then(|| self.disk.snapshot());
        let suffix = self
            .disk
            .log_suffix_written_by(&persisted_record)
            .map(|(first_index, entries)| (first_index, entries.to_vec()));
        contents.apply(&(persisted_record.hard_state, snapshot, suffix));
        assert_eq!(contents, replay_records(&self.model.durable_records));
    }

    fn crash(&mut self) {
        let survivor_count = self.disk.draw_surviving_record_count(disk_rng_key());
        assert!(survivor_count <= self.model.unsynced_records.len());
        (0..survivor_count).for_each(|_| self.persist_next_record());
        let first_lost_record = self.model.unsynced_records.first();
        if let Some(torn_write) = self.disk.draw_torn_write(disk_rng_key()) {
            let (hard_state, snapshot, suffix) = first_lost_record.expect("something is lost");
            assert_eq!(
                (torn_write.hard_state, torn_write.entry_count),
                (*hard_state, suffix.as_ref().map_or(0, |(_, entries)| entries.len()))
            );
            let readable_suffix = suffix.as_ref().filter(|_| snapshot.is_none());
            assert_eq!(
                torn_write.suffix.as_ref().map(|(first_index, _)| first_index),
                readable_suffix.map(|(first_index, _)| first_index)
            );
        }
        self.disk.discard_unsynced();
        self.model.unsynced_records.clear();
        self.model.records_per_pending_sync.clear();
    }

    fn crash_out_of_order(&mut self) {
        let crash_rng_key = disk_rng_key().subkey(self.disk.random_draw_count + 1);
        let mut contents = replay_records(&self.model.durable_records);
        let records = std::mem::take(&mut self.model.unsynced_records);
        let survives = |(_, i): &(ModelRecord, u64)| crash_rng_key.draw(*i) & 1 == 0;
        for (record, _) in records.into_iter().zip(0..).filter(survives) {
            let mut after_snapshot = contents.clone();
            after_snapshot.apply(&(record.0, record.1, None));
            let has_gap = |(first_index, _): &(Index, Vec<Entry>)| {
                *first_index <= after_snapshot.snapshot.last_index
                    || *first_index > after_snapshot.last_index() + 1
            };
            if !record.2.as_ref().is_some_and(has_gap) {
                contents.apply(&record);
                self.model.unsynced_records.push(record);
            }
        }
        let survivor_count = self.disk.drop_random_unsynced(disk_rng_key());
        assert_eq!(survivor_count, self.model.unsynced_records.len());
        (0..survivor_count).for_each(|_| self.persist_next_record());
        self.disk.discard_unsynced();
        self.model.records_per_pending_sync.clear();
    }

    fn assert_matches_model(&self) {
        let Self { disk, model, .. } = self;
        let contents = replay_records(&model.durable_records);
        assert_eq!((disk.hard_state(), disk.snapshot()), (contents.hard_state, contents.snapshot));
        assert_eq!(disk.log(), contents.log.values().copied().collect::<Vec<_>>());
        assert_eq!(
            (disk.last_index(), disk.unsynced_record_count()),
            (contents.last_index(), model.unsynced_records.len())
        );
        let expected = replay_records(model.durable_records.iter().chain(&model.unsynced_records));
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
    fn disk_matches_reference_model_under_random_operations(ops in prop::collection::vec(disk_op_strategy(), 1..60)) {
        let mut harness = DiskHarness::default();
        for op in ops {
            harness.execute(op);
            harness.assert_matches_model();
        }
    }

    /// A log write may start at any index from just after the snapshot to just after the last log
    /// entry.
    #[test]
    fn entries_written_with_snapshot_must_not_overlap_it_or_leave_a_gap(
        (log_length, snapshot_index) in (0..6_u64, 0..9_u64),
        first_index in 0..12_u64,
    ) {
        let mut disk = Disk::default();
        disk.write(None, Some((1, &vec![no_op_entry(1); log_length as usize])));
        let expected_last_index = if snapshot_index <= log_length { log_length } else { snapshot_index };
        let write = std::panic::AssertUnwindSafe(|| disk.write_snapshot(None, snapshot_up_to(snapshot_index), Some((first_index, &[]))));
        let accepted = std::panic::catch_unwind(write).is_ok();
        prop_assert_eq!(accepted, (snapshot_index + 1..=expected_last_index + 1).contains(&first_index));
    }
}

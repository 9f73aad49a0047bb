//! Lists every state that a partial write can leave, for records of each shape.

use super::*;
use crate::contract_types::StateName;
use std::collections::BTreeSet;
use whitewater_check::types::{Entry, NodeId, Term};
use whitewater_scenario::draws::KeyPurpose;

const VOTE_IN_TERM_3: Option<HardState> = Some(HardState { term: 3, vote: Some(NodeId(1)) });

fn entries(terms: &[Term]) -> Vec<Entry> {
    terms.iter().map(|&term| Entry { term, command: None }).collect()
}

fn snapshot(last_index: Index, last_term: Term) -> Snapshot {
    Snapshot { last_index, last_term, state: StateName(1) }
}

fn rng_key(seed: u64) -> Key {
    Key::new(seed, KeyPurpose::Disk, 0)
}

/// A disk in term 2 whose log has the terms 1, 1, 2, 2.
fn initial_disk() -> Disk {
    let mut disk = Disk::default();
    disk.set_initial_state(2, &[1, 1, 2, 2]);
    disk
}

/// Describes the durable state: the term, the vote, the snapshot, the terms of the log, and metadata.
fn describe(disk: &Disk) -> String {
    let HardState { term, vote } = disk.hard_state();
    let mut parts = vec![format!("t{term}")];
    parts.extend(vote.map(|node| node.to_string()));
    parts.extend((disk.snapshot().last_index > 0).then(|| format!("s{}", disk.snapshot().last_index)));
    parts.push(format!("{:?}", Vec::from_iter(disk.log().iter().map(|entry| entry.term))));
    parts.extend(disk.metadata().describe());
    parts.join(" ")
}

/// Returns each state that a partial write of the record can leave, with its description in the trace.
fn partial_states(write_record: impl Fn(&mut Disk)) -> Vec<String> {
    let partial_state = |seed| {
        let mut disk = initial_disk();
        write_record(&mut disk);
        let part = disk.draw_partial_write(rng_key(seed), 1)?;
        disk.persist_next_record();
        let queue_lengths =
            [disk.unsynced_entries.len(), disk.unsynced_snapshots.len(), disk.unsynced_metadata.len()];
        assert_eq!(queue_lengths, [0; 3], "the rest of the record is gone");
        Some(format!("{}: {part}", describe(&disk)))
    };
    Vec::from_iter((0..200).filter_map(partial_state).collect::<BTreeSet<_>>())
}

fn stage_value(disk: &mut Disk) {
    let named_values = [("commit".to_owned(), Some(b"5".to_vec()))].into();
    disk.stage_metadata(MetadataUpdate { named_values, ..MetadataUpdate::default() });
}

#[test]
fn record_stops_after_any_step_but_its_last() {
    assert_eq!(
        partial_states(|disk| disk.write(VOTE_IN_TERM_3, Some((3, &entries(&[3, 3, 3]))))),
        [
            "t3 [1, 1, 2, 2]: stops after term 3, before its vote, with 3 entries unwritten",
            "t3 n2 [1, 1, 2, 2]: stops after the hard state of term 3, with 3 entries unwritten",
            "t3 n2 [1, 1, 2]: stops after truncating from index 4, with 3 entries unwritten",
            "t3 n2 [1, 1, 3, 3]: stops after entry 4, with 1 entry unwritten",
            "t3 n2 [1, 1, 3]: stops after entry 3, with 2 entries unwritten",
            "t3 n2 [1, 1]: stops after truncating from index 3, with 3 entries unwritten",
        ]
    );
}

#[test]
fn record_with_one_step_is_never_partial() {
    let records: [fn(&mut Disk); 7] = [
        |_| {},
        |disk| disk.write(None, None),
        |disk| disk.write(Some(HardState { term: 3, vote: None }), None),
        |disk| disk.write(Some(HardState { term: 2, vote: Some(NodeId(1)) }), None),
        |disk| disk.write(Some(HardState { term: 2, vote: None }), Some((5, &entries(&[2])))),
        |disk| disk.write(None, Some((4, &[]))),
        |disk| disk.write_snapshot(None, snapshot(2, 1), None),
    ];
    for (position, write_record) in records.into_iter().enumerate() {
        assert_eq!(partial_states(write_record), [""; 0], "record {position}");
    }
}

#[test]
fn snapshot_that_matches_the_log_can_survive_without_the_truncation() {
    assert_eq!(
        partial_states(|disk| disk.write_snapshot(None, snapshot(2, 1), Some((3, &[])))),
        [
            "t2 s2 [2, 2]: stops after the snapshot up to index 2",
            "t2 s2 [2]: stops after truncating from index 4"
        ]
    );
}

#[test]
fn snapshot_that_conflicts_with_the_log_never_precedes_stale_entries() {
    for last_index in [3, 9] {
        let write_record = |disk: &mut Disk| {
            let (hard_state, suffix) = (HardState { term: 3, vote: None }, entries(&[3]));
            disk.write_snapshot(Some(hard_state), snapshot(last_index, 3), Some((last_index + 1, &suffix)));
        };
        assert_eq!(
            partial_states(write_record),
            [
                "t3 [1, 1, 2, 2]: stops after the hard state of term 3, with 1 entry unwritten".to_owned(),
                format!(
                    "t3 s{last_index} []: stops after the snapshot up to index {last_index}, with 1 entry unwritten"
                ),
            ]
        );
    }
}

#[test]
fn values_follow_the_entries_and_retained_entries_accompany_the_snapshot() {
    let write_record = |disk: &mut Disk| {
        stage_value(disk);
        let retained_entries = Some(vec![(2, entries(&[1])[0])]);
        disk.stage_metadata(MetadataUpdate { retained_entries, ..MetadataUpdate::default() });
        disk.write_snapshot(None, snapshot(2, 1), Some((5, &entries(&[2]))));
    };
    assert_eq!(
        partial_states(write_record),
        [
            "t2 s2 [2, 2, 2] retained entry 2: stops after entry 5",
            "t2 s2 [2, 2] retained entry 2: stops after the snapshot up to index 2, with 1 entry unwritten",
        ]
    );
}

#[test]
fn record_with_a_new_hard_state_and_values_is_atomic() {
    let write_record = |disk: &mut Disk| {
        stage_value(disk);
        disk.write(VOTE_IN_TERM_3, Some((3, &entries(&[3, 3]))));
    };
    assert_eq!(partial_states(write_record), [""; 0]);
}

/// The second record continues the first one's entries, and the third has only a value.
#[test]
fn reordering_crash_keeps_later_records_after_a_partial_one_unless_they_leave_a_gap() {
    let mut states = BTreeSet::new();
    for seed in 0..200 {
        let new_disk = || {
            let mut disk = initial_disk();
            disk.write(None, Some((5, &entries(&[3, 4]))));
            disk.write(None, Some((7, &entries(&[5]))));
            stage_value(&mut disk);
            disk.write(None, Some((5 + seed % 2, &entries(&[6]))));
            disk
        };
        let (mut disk, key) = (new_disk(), rng_key(seed));
        let ordered_count = disk.count_survivors_in_order(key);
        (0..ordered_count).for_each(|_| _ = disk.persist_next_record());
        let is_partial = disk.draw_partial_write(key, 1).is_some();
        is_partial.then(|| disk.persist_next_record());
        let later_count = disk.drop_random_unsynced_after(key, ordered_count + usize::from(is_partial));
        (0..later_count).for_each(|_| _ = disk.persist_next_record());
        if is_partial && ordered_count == 0 {
            states.insert(describe(&disk));
        } else if !is_partial {
            let mut atomic_disk = new_disk();
            (0..atomic_disk.drop_random_unsynced(key)).for_each(|_| _ = atomic_disk.persist_next_record());
            assert_eq!(describe(&disk), describe(&atomic_disk), "seed {seed} has the same draws");
        }
    }
    let expected_states =
        [r#"t2 [1, 1, 2, 2, 3, 6] commit = "5""#, "t2 [1, 1, 2, 2, 3]", r#"t2 [1, 1, 2, 2, 6] commit = "5""#];
    assert_eq!(Vec::from_iter(states), expected_states);
}

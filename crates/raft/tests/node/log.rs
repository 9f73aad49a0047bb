//! Tests the log against a simple model: a snapshot and a list of entries with explicit indexes.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_raft::{Entry, Index, Log, Snapshot, Term};

/// A random operation on a log. Its indexes are mapped into the log's valid range, and its terms
/// are given as increments over the previous entry's term.
#[derive(Clone, Debug)]
enum LogOp {
    Append(Term),
    Overwrite { offset: Index, term_increments: Vec<Term>, keeps_suffix: bool },
    Truncate(Index),
    CompactTo { last_index: Index, term_increment: Term, keeps_suffix: bool },
    ClearChangeTracking,
}

fn log_op_strategy() -> impl Strategy<Value = LogOp> {
    prop_oneof![
        3 => (0..3_u64).prop_map(LogOp::Append),
        3 => (0..8_u64, vec(0..3_u64, 0..5), any::<bool>())
            .prop_map(|(offset, term_increments, keeps_suffix)| LogOp::Overwrite { offset, term_increments, keeps_suffix }),
        1 => (0..16_u64).prop_map(LogOp::Truncate),
        2 => (0..16_u64, 0..3_u64, any::<bool>())
            .prop_map(|(last_index, term_increment, keeps_suffix)| LogOp::CompactTo { last_index, term_increment, keeps_suffix }),
        1 => Just(LogOp::ClearChangeTracking),
    ]
}

#[derive(Clone, Debug)]
struct LogModel {
    snapshot: Snapshot,
    entries: Vec<(Index, Entry<u8>)>,
    /// The log indexes that changed since the last `LogOp::ClearChangeTracking`.
    changed_indexes: Vec<Index>,
    /// A counter that gives every entry a distinct command.
    command_counter: u8,
}

impl LogModel {
    fn last_index_and_term(&self) -> (Index, Term) {
        let snapshot_last_entry = (self.snapshot.last_index, self.snapshot.last_term);
        self.entries.last().map_or(snapshot_last_entry, |(index, entry)| (*index, entry.term))
    }

    fn get(&self, index: Index) -> Option<&Entry<u8>> {
        self.entries.iter().find(|(i, _)| *i == index).map(|(_, entry)| entry)
    }

    fn term_at(&self, index: Index) -> Option<Term> {
        let snapshot_term = (index == self.snapshot.last_index).then_some(self.snapshot.last_term);
        snapshot_term.or_else(|| self.get(index).map(|entry| entry.term))
    }

    fn suffix(&self, index: Index) -> Vec<Entry<u8>> {
        self.entries.iter().filter(|(i, _)| *i >= index).map(|(_, entry)| *entry).collect()
    }

    fn new_entries(&mut self, prev_term: Term, term_increments: &[Term]) -> Vec<Entry<u8>> {
        let mut term = prev_term;
        let next_entry = |term_increment: &Term| {
            term += term_increment;
            self.command_counter = self.command_counter.wrapping_add(1);
            Entry { term, command: Some(self.command_counter) }
        };
        term_increments.iter().map(next_entry).collect()
    }

    fn overwrite(&mut self, first_index: Index, entries: &[Entry<u8>], keeps_suffix: bool) {
        let end_index = first_index + entries.len() as Index;
        self.entries.retain(|(i, _)| *i < first_index || keeps_suffix && *i >= end_index);
        self.entries.extend((first_index..).zip(entries.iter().cloned()));
        self.entries.sort_by_key(|(i, _)| *i);
        self.changed_indexes.push(first_index);
    }

    fn truncate(&mut self, last_kept_index: Index) {
        if last_kept_index < self.last_index_and_term().0 {
            self.entries.retain(|(i, _)| *i <= last_kept_index);
            self.changed_indexes.push(last_kept_index + 1);
        }
    }

    /// Replaces the snapshot. Entries after the new snapshot are kept only if `keeps_suffix` is set and
    /// they follow the snapshot without a gap.
    fn compact_to(&mut self, snapshot: Snapshot, keeps_suffix: bool) {
        let is_contiguous =
            (self.snapshot.last_index..=self.last_index_and_term().0).contains(&snapshot.last_index);
        self.entries.retain(|(i, _)| *i > snapshot.last_index && keeps_suffix && is_contiguous);
        if !(keeps_suffix && is_contiguous) {
            self.changed_indexes.push(snapshot.last_index + 1);
        }
        self.snapshot = snapshot;
    }

    fn first_changed_index(&self) -> Option<Index> {
        self.changed_indexes.iter().min().map(|index| *index.max(&(self.snapshot.last_index + 1)))
    }

    fn terms_never_decrease(&self) -> bool {
        let terms = self.entries.iter().map(|(_, entry)| entry.term);
        std::iter::once(self.snapshot.last_term).chain(terms).is_sorted()
    }
}

/// Applies the operation to both the log and the model.
fn apply_op(log: &mut Log<u8>, model: &mut LogModel, op: LogOp) {
    let (last_index, last_term) = model.last_index_and_term();
    match op {
        LogOp::Append(term_increment) => {
            let entry = model.new_entries(last_term, &[term_increment]).remove(0);
            model.overwrite(last_index + 1, std::slice::from_ref(&entry), false);
            assert_eq!(log.append(entry), last_index + 1);
        }
        LogOp::Overwrite { offset, term_increments, keeps_suffix } => {
            let log_start_index = model.snapshot.last_index + 1;
            let first_index = log_start_index + offset % (last_index + 2 - log_start_index);
            let entries =
                model.new_entries(model.term_at(first_index - 1).unwrap_or_default(), &term_increments);
            model.overwrite(first_index, &entries, keeps_suffix);
            log.splice(first_index, &entries, keeps_suffix);
        }
        LogOp::Truncate(last_kept_index) => {
            let last_kept_index = last_kept_index.max(model.snapshot.last_index);
            model.truncate(last_kept_index);
            log.truncate(last_kept_index);
        }
        LogOp::CompactTo { last_index, term_increment, keeps_suffix } => {
            let last_term = model.term_at(last_index).unwrap_or(last_term + term_increment);
            let snapshot = Snapshot { last_index, last_term, state: last_index };
            model.compact_to(snapshot, keeps_suffix);
            log.compact_to(snapshot, keeps_suffix);
        }
        LogOp::ClearChangeTracking => {
            model.changed_indexes.clear();
            log.mark_seen();
        }
    }
}

/// Compares the log with the model at every index, including some out of range.
fn assert_matches_model(log: &Log<u8>, model: &LogModel) -> Result<(), TestCaseError> {
    prop_assert_eq!(log.snapshot(), &model.snapshot);
    prop_assert_eq!((log.last_index(), log.last_term()), model.last_index_and_term());
    prop_assert_eq!(log.changed_from(), model.first_changed_index());
    for index in (0..model.last_index_and_term().0 + 3).chain([Index::MAX]) {
        prop_assert_eq!(log.get(index), model.get(index));
        prop_assert_eq!(log.term_at(index), model.term_at(index));
        prop_assert_eq!(log.suffix(index), model.suffix(index));
        for limit in [0, 1, 2, 9] {
            let expected_slice: Vec<_> = model.suffix(index).into_iter().take(limit).collect();
            prop_assert_eq!(log.slice(index, limit), expected_slice);
        }
        for term in 0..model.last_index_and_term().1 + 2 {
            let expected = index < model.snapshot.last_index || model.term_at(index) == Some(term);
            prop_assert_eq!(log.matches_term(index, term), expected, "{} in {}", index, term);
        }
    }
    Ok(())
}

/// Asserts that the log and the model agree on the first and last index of every term. The log's
/// terms must be non-decreasing.
fn assert_term_bounds_match(log: &Log<u8>, model: &LogModel) -> Result<(), TestCaseError> {
    for term in 0..model.last_index_and_term().1 + 2 {
        let has_term = |index: &Index| model.term_at(*index) == Some(term);
        let (snapshot_index, last_index) = (model.snapshot.last_index, model.last_index_and_term().0);
        prop_assert_eq!(log.first_index_of(term), (snapshot_index + 1..=last_index).find(has_term));
        prop_assert_eq!(log.last_index_of(term), (snapshot_index.max(1)..=last_index).rfind(has_term));
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn log_matches_model_under_random_operations(
        last_index in 0..4_u64,
        term_increments in vec(0..3_u64, 0..8),
        ops in vec(log_op_strategy(), 0..20),
    ) {
        let snapshot = Snapshot { last_index, last_term: last_index.min(1), state: last_index };
        let mut model = LogModel { snapshot, entries: Vec::new(), changed_indexes: Vec::new(), command_counter: 0 };
        let entries = model.new_entries(snapshot.last_term, &term_increments);
        let mut log = Log::new(snapshot, entries.clone());
        model.entries = (last_index + 1..).zip(entries).collect();
        model.changed_indexes.extend(model.entries.first().map(|(index, _)| *index));
        assert_matches_model(&log, &model)?;
        for op in ops {
            apply_op(&mut log, &mut model, op);
            assert_matches_model(&log, &model)?;
            if model.terms_never_decrease() {
                assert_term_bounds_match(&log, &model)?;
            }
        }
    }
}

/// Builds a log with a snapshot up to index 3, followed by entries 4, 5 and 6 of terms 2, 2 and 3.
fn log_with_snapshot_at_3() -> Log<u8> {
    let snapshot = Snapshot { last_index: 3, last_term: 1, state: 0 };
    Log::new(snapshot, [2, 2, 3].map(|term| Entry { term, command: None }).to_vec())
}

#[test]
fn compacted_log_knows_only_the_term_of_last_snapshot_entry() {
    let log = log_with_snapshot_at_3();
    assert_eq!([0, 2, 3, 4].map(|index| log.term_at(index)), [None, None, Some(1), Some(2)]);
    assert_eq!([2, 3, 4].map(|index| log.get(index).is_some()), [false, false, true]);
    assert!(log.matches_term(2, 7) && log.matches_term(3, 1) && !log.matches_term(3, 7));
}

#[test]
fn last_snapshot_entry_can_be_the_last_index_of_a_term_but_not_the_first() {
    let log = log_with_snapshot_at_3();
    assert_eq!((log.first_index_of(1), log.last_index_of(1)), (None, Some(3)));
    assert_eq!((log.first_index_of(2), log.last_index_of(2)), (Some(4), Some(5)));
}

#[test]
#[should_panic(expected = "a splice at 3 does not fit a log that begins at 4 and ends at 6")]
fn overwriting_compacted_entries_panics() {
    log_with_snapshot_at_3().splice(3, &[], false);
}

//! Tests the log against a simple model: a snapshot and a list of entries with explicit indexes.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_raft::{Entry, Index, Log, Snapshot, Term};

/// An operation on a log. Indexes are mapped into the valid range when it is applied, and terms
/// are given as increments over the previous entry's term.
#[derive(Clone, Debug)]
enum LogOp {
    Append(Term),
    Splice { offset: Index, term_increments: Vec<Term>, keep_tail: bool },
    Truncate(Index),
    BeginAfter { last_index: Index, term_increment: Term, keep_tail: bool },
    MarkSeen,
}

fn log_op() -> impl Strategy<Value = LogOp> {
    prop_oneof![
        3 => (0..3_u64).prop_map(LogOp::Append),
        3 => (0..8_u64, vec(0..3_u64, 0..5), any::<bool>())
            .prop_map(|(offset, term_increments, keep_tail)| LogOp::Splice { offset, term_increments, keep_tail }),
        1 => (0..16_u64).prop_map(LogOp::Truncate),
        2 => (0..16_u64, 0..3_u64, any::<bool>())
            .prop_map(|(last_index, term_increment, keep_tail)| LogOp::BeginAfter { last_index, term_increment, keep_tail }),
        1 => Just(LogOp::MarkSeen),
    ]
}

#[derive(Clone, Debug)]
struct Model {
    snapshot: Snapshot,
    entries: Vec<(Index, Entry<u8>)>,
    /// The indexes that changed since the log was last marked as seen.
    changed: Vec<Index>,
    /// A counter that gives every entry a distinct command.
    command: u8,
}

impl Model {
    fn last(&self) -> (Index, Term) {
        let snapshot_end = (self.snapshot.last_index, self.snapshot.last_term);
        self.entries.last().map_or(snapshot_end, |(index, entry)| (*index, entry.term))
    }

    fn get(&self, index: Index) -> Option<&Entry<u8>> {
        self.entries.iter().find(|(i, _)| *i == index).map(|(_, entry)| entry)
    }

    fn term_at(&self, index: Index) -> Option<Term> {
        let last_of_snapshot = (index == self.snapshot.last_index).then_some(self.snapshot.last_term);
        last_of_snapshot.or_else(|| self.get(index).map(|entry| entry.term))
    }

    fn suffix(&self, index: Index) -> Vec<Entry<u8>> {
        self.entries.iter().filter(|(i, _)| *i >= index).map(|(_, entry)| *entry).collect()
    }

    fn new_entries(&mut self, prev_term: Term, term_increments: &[Term]) -> Vec<Entry<u8>> {
        let mut term = prev_term;
        let entry = |term_increment: &Term| {
            term += term_increment;
            self.command = self.command.wrapping_add(1);
            Entry { term, command: Some(self.command) }
        };
        term_increments.iter().map(entry).collect()
    }

    fn splice(&mut self, from: Index, entries: &[Entry<u8>], keep_tail: bool) {
        let end = from + entries.len() as Index;
        self.entries.retain(|(i, _)| *i < from || keep_tail && *i >= end);
        self.entries.extend((from..).zip(entries.iter().cloned()));
        self.entries.sort_by_key(|(i, _)| *i);
        self.changed.push(from);
    }

    fn truncate(&mut self, last: Index) {
        if last < self.last().0 {
            self.entries.retain(|(i, _)| *i <= last);
            self.changed.push(last + 1);
        }
    }

    /// The tail is kept only if there is no gap between it and the snapshot.
    fn begin_after(&mut self, snapshot: Snapshot, keep_tail: bool) {
        let is_contiguous = (self.snapshot.last_index..=self.last().0).contains(&snapshot.last_index);
        self.entries.retain(|(i, _)| *i > snapshot.last_index && keep_tail && is_contiguous);
        if !(keep_tail && is_contiguous) {
            self.changed.push(snapshot.last_index + 1);
        }
        self.snapshot = snapshot;
    }

    fn changed_from(&self) -> Option<Index> {
        self.changed.iter().min().map(|index| *index.max(&(self.snapshot.last_index + 1)))
    }

    fn is_sorted(&self) -> bool {
        let terms = self.entries.iter().map(|(_, entry)| entry.term);
        std::iter::once(self.snapshot.last_term).chain(terms).is_sorted()
    }
}

/// Applies the operation to both the log and the model.
fn apply_op(log: &mut Log<u8>, model: &mut Model, op: LogOp) {
    let (last_index, last_term) = model.last();
    match op {
        LogOp::Append(term_increment) => {
            let entry = model.new_entries(last_term, &[term_increment]).remove(0);
            model.splice(last_index + 1, std::slice::from_ref(&entry), false);
            assert_eq!(log.append(entry), last_index + 1);
        }
        LogOp::Splice { offset, term_increments, keep_tail } => {
            let first = model.snapshot.last_index + 1;
            let from = first + offset % (last_index + 2 - first);
            let entries = model.new_entries(model.term_at(from - 1).unwrap_or_default(), &term_increments);
            model.splice(from, &entries, keep_tail);
            log.splice(from, &entries, keep_tail);
        }
        LogOp::Truncate(last) => {
            let last = last.max(model.snapshot.last_index);
            model.truncate(last);
            log.truncate(last);
        }
        LogOp::BeginAfter { last_index, term_increment, keep_tail } => {
            let last_term = model.term_at(last_index).unwrap_or(last_term + term_increment);
            let snapshot = Snapshot { last_index, last_term, state: last_index };
            model.begin_after(snapshot, keep_tail);
            log.compact_to(snapshot, keep_tail);
        }
        LogOp::MarkSeen => {
            model.changed.clear();
            log.mark_seen();
        }
    }
}

/// Compares the log with the model at every index, including some out of range.
fn assert_matches_model(log: &Log<u8>, model: &Model) -> Result<(), TestCaseError> {
    prop_assert_eq!(log.snapshot(), &model.snapshot);
    prop_assert_eq!((log.last_index(), log.last_term()), model.last());
    prop_assert_eq!(log.changed_from(), model.changed_from());
    for index in (0..model.last().0 + 3).chain([Index::MAX]) {
        prop_assert_eq!(log.get(index), model.get(index));
        prop_assert_eq!(log.term_at(index), model.term_at(index));
        prop_assert_eq!(log.suffix(index), model.suffix(index));
        for limit in [0, 1, 2, 9] {
            let limited: Vec<_> = model.suffix(index).into_iter().take(limit).collect();
            prop_assert_eq!(log.slice(index, limit), limited);
        }
        for term in 0..model.last().1 + 2 {
            let expected = index < model.snapshot.last_index || model.term_at(index) == Some(term);
            prop_assert_eq!(log.matches_term(index, term), expected, "{} in {}", index, term);
        }
    }
    Ok(())
}

/// Compares the first and last index of every term. The terms must be non-decreasing.
fn assert_term_bounds_match(log: &Log<u8>, model: &Model) -> Result<(), TestCaseError> {
    for term in 0..model.last().1 + 2 {
        let has_term = |index: &Index| model.term_at(*index) == Some(term);
        let (first, last) = (model.snapshot.last_index, model.last().0);
        prop_assert_eq!(log.first_index_of(term), (first + 1..=last).find(has_term));
        prop_assert_eq!(log.last_index_of(term), (first.max(1)..=last).rfind(has_term));
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn log_matches_model_under_random_operations(
        last_index in 0..4_u64,
        term_increments in vec(0..3_u64, 0..8),
        ops in vec(log_op(), 0..20),
    ) {
        let snapshot = Snapshot { last_index, last_term: last_index.min(1), state: last_index };
        let mut model = Model { snapshot, entries: Vec::new(), changed: Vec::new(), command: 0 };
        let entries = model.new_entries(snapshot.last_term, &term_increments);
        let mut log = Log::new(snapshot, entries.clone());
        model.entries = (last_index + 1..).zip(entries).collect();
        model.changed.extend(model.entries.first().map(|(index, _)| *index));
        assert_matches_model(&log, &model)?;
        for op in ops {
            apply_op(&mut log, &mut model, op);
            assert_matches_model(&log, &model)?;
            if model.is_sorted() {
                assert_term_bounds_match(&log, &model)?;
            }
        }
    }
}

/// A log with entries at 4, 5 and 6, of the terms 2, 2 and 3.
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
fn snapshot_counts_for_last_index_of_term_but_not_for_first() {
    let log = log_with_snapshot_at_3();
    assert_eq!((log.first_index_of(1), log.last_index_of(1)), (None, Some(3)));
    assert_eq!((log.first_index_of(2), log.last_index_of(2)), (Some(4), Some(5)));
}

#[test]
#[should_panic(expected = "a splice at 3 does not fit a log that begins at 4 and ends at 6")]
fn splice_into_compacted_prefix_panics() {
    log_with_snapshot_at_3().splice(3, &[], false);
}

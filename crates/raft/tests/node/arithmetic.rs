//! Tests the pure components of the Raft core. Quorum arithmetic is tested exhaustively, the log is
//! compared with a simple model, and follower progress is checked against its invariants.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use whitewater_raft::quorum::{has_quorum, majority, quorum_index};
use whitewater_raft::{Entry, Index, Log, Mode, NodeId, Progress, Snapshot, Term};

/// Every vector of `len` log indexes in which each index is less than `index_bound`.
fn all_index_vectors(len: u32, index_bound: Index) -> impl Iterator<Item = Vec<Index>> {
    (0..index_bound.pow(len)).map(move |combination| {
        (0..len).map(|vector_position| combination / index_bound.pow(vector_position) % index_bound).collect()
    })
}

/// A sort-based reference implementation of `quorum_index`. Returns the highest index that `quorum_size`
/// nodes have reached, or `min_index` if that is higher.
fn reference_quorum_index(match_indexes: &[Index], quorum_size: usize, min_index: Index) -> Index {
    let mut sorted = match_indexes.to_vec();
    sorted.sort_unstable_by(|a, b| b.cmp(a));
    sorted[quorum_size - 1].max(min_index)
}

#[test]
fn majority_is_the_smallest_size_at_which_quorums_overlap() {
    for voter_count in 1..=255_usize {
        let quorum_size = majority(voter_count);
        assert!(2 * quorum_size > voter_count, "two majorities of {quorum_size} fit into {voter_count}");
        assert!(2 * (quorum_size - 1) <= voter_count, "{quorum_size} is more than {voter_count} need");
    }
}

#[test]
fn any_two_majorities_of_a_small_cluster_intersect() {
    for voter_count in 1..=7_u32 {
        let is_majority =
            |voter_bitmask: &u32| voter_bitmask.count_ones() as usize >= majority(voter_count as usize);
        let quorums: Vec<u32> = (0..1 << voter_count).filter(is_majority).collect();
        assert!(!quorums.is_empty());
        for a in &quorums {
            assert!(quorums.iter().all(|b| a & b != 0), "{voter_count} voters: {a:b} meets not all");
        }
    }
}

#[test]
fn quorum_index_matches_sorting_reference_for_small_clusters() {
    for voter_count in 1..=5_u32 {
        for match_indexes in all_index_vectors(voter_count, 5) {
            for quorum_size in 1..=voter_count as usize {
                for min_index in 0..6 {
                    let actual = quorum_index(match_indexes.iter().copied(), quorum_size, min_index);
                    assert_eq!(
                        actual,
                        reference_quorum_index(&match_indexes, quorum_size, min_index),
                        "{match_indexes:?}, {quorum_size}, floor {min_index}"
                    );
                }
            }
        }
    }
}

#[test]
fn quorum_index_does_not_depend_on_node_order() {
    for match_indexes in all_index_vectors(4, 4) {
        let reversed = match_indexes.iter().rev().copied();
        assert_eq!(
            quorum_index(match_indexes.iter().copied(), 3, 0),
            quorum_index(reversed, 3, 0),
            "{match_indexes:?}"
        );
    }
}

#[test]
fn raising_a_match_index_never_lowers_the_quorum_index() {
    for match_indexes in all_index_vectors(5, 4) {
        let index_before = quorum_index(match_indexes.iter().copied(), 3, 0);
        for node in 0..5 {
            let mut raised_indexes = match_indexes.clone();
            raised_indexes[node] += 1;
            assert!(
                quorum_index(raised_indexes.iter().copied(), 3, 0) >= index_before,
                "{match_indexes:?} and one more for {node}"
            );
        }
    }
}

#[test]
fn quorum_size_zero_yields_highest_match_index_or_given_lower_bound() {
    assert_eq!(quorum_index([1, 2].into_iter(), 0, 5), 5);
    assert_eq!(quorum_index([1, 2].into_iter(), 0, 0), 2, "but what one server holds is held by somebody");
    assert_eq!(quorum_index(core::iter::empty(), 0, 7), 7);
}

#[test]
fn quorum_is_reached_exactly_when_votes_reach_quorum_size() {
    let votes: Vec<NodeId> = (0..9).map(NodeId).collect();
    for vote_count in 0..9 {
        for quorum_size in 1..9 {
            assert_eq!(has_quorum(&votes[..vote_count], quorum_size), vote_count >= quorum_size);
        }
    }
}

fn log_with_terms(terms: &[Term]) -> Log<u8> {
    Log::new(Snapshot::default(), entries_with_terms(terms))
}

fn entries_with_terms(terms: &[Term]) -> Vec<Entry<u8>> {
    terms.iter().map(|term| Entry { term: *term, command: Some(7) }).collect()
}

#[test]
fn log_index_zero_has_term_zero_and_no_entry() {
    for terms in [vec![], vec![3], vec![1, 2]] {
        let log = log_with_terms(&terms);
        assert_eq!((log.term_at(0), log.get(0)), (Some(0), None));
        assert_eq!(log.term_at(log.last_index() + 1), None);
        assert_eq!(log.term_at(log.last_index()), Some(log.last_term()));
    }
}

#[test]
fn log_slice_respects_limit_and_is_empty_past_the_end() {
    let log = log_with_terms(&[1, 1, 2]);
    assert_eq!(log.slice(2, 1), &entries_with_terms(&[1])[..]);
    assert_eq!(log.slice(2, 9), &entries_with_terms(&[1, 2])[..]);
    assert!(log.slice(4, 9).is_empty() && log.slice(Index::MAX, 9).is_empty());
}

#[test]
#[should_panic(expected = "a splice at 5 does not fit a log that begins at 1 and ends at 3")]
fn writing_entries_past_end_of_log_panics() {
    log_with_terms(&[1, 1, 2]).splice(5, &entries_with_terms(&[3]), false);
}

#[test]
fn log_tracks_lowest_index_changed_since_last_observed() {
    let mut log = log_with_terms(&[1, 1, 2]);
    assert_eq!(log.changed_from(), Some(1));
    log.mark_seen();
    assert_eq!(log.changed_from(), None);
    log.append(Entry { term: 3, command: None });
    assert_eq!(log.changed_from(), Some(4));
    log.splice(2, &entries_with_terms(&[4, 4, 4]), false);
    log.append(Entry { term: 4, command: None });
    assert_eq!(log.changed_from(), Some(2));
    log.mark_seen();
    log.truncate(9);
    assert_eq!(log.changed_from(), None, "nothing was there to take away");
    log.truncate(1);
    assert_eq!(log.changed_from(), Some(2));
}

/// An event that updates a leader's progress for one follower.
#[derive(Clone, Copy, Debug)]
enum ProgressEvent {
    Accepted(Index),
    Rejected { prev_log_index: Index, next_index_hint: Index },
    Sent(Index),
}

fn progress_event_strategy() -> impl Strategy<Value = ProgressEvent> {
    prop_oneof![
        (0..=10_u64).prop_map(ProgressEvent::Accepted),
        (0..=10_u64, 0..=12_u64).prop_map(|(prev_log_index, next_index_hint)| ProgressEvent::Rejected {
            prev_log_index,
            next_index_hint
        }),
        (0..=10_u64).prop_map(ProgressEvent::Sent),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn overwriting_log_entries_matches_vector_model(
        old_terms in vec(1..5_u64, 0..8),
        new_terms in vec(1..5_u64, 0..8),
        position in 0..8_usize,
        keeps_suffix in any::<bool>(),
    ) {
        let position = position.min(old_terms.len());
        let mut log = log_with_terms(&old_terms);
        log.mark_seen();
        log.splice(position as Index + 1, &entries_with_terms(&new_terms), keeps_suffix);
        let kept_suffix = if keeps_suffix { old_terms.get(position + new_terms.len()..).unwrap_or_default() } else { &[] };
        let expected = [&old_terms[..position], &new_terms, kept_suffix].concat();
        prop_assert_eq!(log.suffix(1), &entries_with_terms(&expected)[..]);
        prop_assert_eq!(log.changed_from(), Some(position as Index + 1));
    }

    #[test]
    fn first_and_last_index_of_term_match_linear_scan(mut terms in vec(1..9_u64, 0..20)) {
        terms.sort_unstable();
        let log = log_with_terms(&terms);
        for term in 0..10 {
            let first_index = terms.iter().position(|entry_term| *entry_term == term).map(|position| position as Index + 1);
            let last_index = terms.iter().rposition(|entry_term| *entry_term == term).map(|position| position as Index + 1);
            prop_assert_eq!((log.first_index_of(term), log.last_index_of(term)), (first_index, last_index));
        }
    }

    #[test]
    fn match_index_only_rises_and_next_index_stays_above_it(
        last_index in 0..10_u64,
        events in vec(progress_event_strategy(), 0..30),
    ) {
        let mut progress = Progress::new(last_index);
        for event in events {
            let old_progress = progress;
            match event {
                ProgressEvent::Accepted(index) => prop_assert_eq!(progress.accept(index), index > old_progress.match_index),
                ProgressEvent::Rejected { prev_log_index, next_index_hint } => {
                    if progress.is_current_rejection(prev_log_index) {
                        progress.back_up(next_index_hint.max(progress.match_index + 1));
                        prop_assert_eq!(progress.mode, Mode::Probe);
                    }
                }
                ProgressEvent::Sent(entry_count) => progress.record_sent(progress.prev_log_index() + entry_count),
            }
            prop_assert!(progress.match_index >= old_progress.match_index, "{event:?}: {old_progress:?} to {progress:?}");
            prop_assert!(progress.next_index > progress.match_index, "{event:?}: {old_progress:?} to {progress:?}");
        }
    }
}
